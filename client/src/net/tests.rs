//! Tests of connections: handshake, timeouts, backoff.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use wire::frame::encode_response;
use wire::messages::metadata_response::MetadataResponse;
use wire::messages::produce_request::ProduceRequest;
use wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse, TopicProduceResponse};
use wire::sans_io::{Instant, Nanos};
use wire::{ApiKey, Message};

use crate::Process;
use crate::event::ClientEvent;
use crate::mutant::Mutants;
use crate::testing::{FakeCluster, TOPIC_ID, bootstrap, ms, rng, settings, topic};
use crate::workload::{ProducerClient, ProducerSpec, Rate};

fn producer(config: &[(&str, &str)]) -> Process {
    let spec = ProducerSpec {
        name: "shop".into(),
        bootstrap: bootstrap(),
        topic: topic(),
        rate: Rate { messages: 10, per: Nanos::from_secs(1) },
        count: None,
        keys: 0,
        size: 20,
        template: None,
        partition: Some(0),
        first_message: 0,
        config: settings(config),
        mutants: Mutants::NONE,
    };
    Process::Producer(Box::new(ProducerClient::new(spec, rng(1)).unwrap()))
}

fn warnings(fake: &FakeCluster, text: &str) -> Vec<Instant> {
    let is = |event: &ClientEvent| matches!(event, ClientEvent::Warning { text: warning, .. } if warning.contains(text));
    fake.events.iter().filter(|(_, event)| is(event)).map(|&(at, _)| at).collect()
}

#[test]
fn handshake_selects_the_latest_common_version() {
    let mut fake = FakeCluster::new(1, 1);
    fake.versions.insert(ApiKey::Metadata, (0, 9));
    fake.versions.insert(ApiKey::Produce, (0, 11));
    let mut shop = producer(&[("enable.idempotence", "false")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    let first: Vec<_> = fake.seen.iter().take(2).map(|seen| (seen.key, seen.version)).collect();
    assert_eq!(first, [(ApiKey::ApiVersions, 4), (ApiKey::Metadata, 9)]);
    let produce = fake.seen.iter().find(|seen| seen.key == ApiKey::Produce).unwrap();
    assert_eq!(produce.version, 11);
    assert!(!fake.acked().is_empty());
}

#[test]
fn api_versions_falls_back_to_the_broker_version() {
    let mut fake = FakeCluster::new(1, 1);
    fake.versions.insert(ApiKey::ApiVersions, (0, 2));
    let mut shop = producer(&[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    let requests: Vec<_> = fake.seen.iter().take(3).map(|seen| (seen.key, seen.version)).collect();
    assert_eq!(requests[..2], [(ApiKey::ApiVersions, 4), (ApiKey::ApiVersions, 2)]);
    assert!(!fake.acked().is_empty());
}

#[test]
fn reconnect_backoff_grows_while_connections_are_refused() {
    let mut fake = FakeCluster::new(1, 1);
    fake.down.push(1);
    let mut shop = producer(&[("enable.idempotence", "false")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(20_000));
    let at = warnings(&fake, "could not be established");
    // Each wait combines the reconnect backoff with that of the metadata request that needs the connection.
    let waits: Vec<u64> = at.windows(2).map(|pair| pair[1].since(pair[0]).as_millis()).collect();
    for (waited, term) in waits.iter().zip([100, 200, 400, 800, 1000, 1000]) {
        let bounds = term * 8 / 10..=(term * 12 / 10).min(1000) + 2;
        assert!(bounds.contains(waited), "{waits:?}");
    }
    fake.down.clear();
    fake.run(&mut shop, ms(25_000));
    assert!(fake.acked().len() > 200, "the backlog is delivered after reconnecting");
}

#[test]
fn hanging_connection_setup_times_out() {
    let mut fake = FakeCluster::new(1, 1);
    fake.unresponsive.push(1);
    let mut shop = producer(&[]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(60_000));
    let at = warnings(&fake, "due to socket connection setup timeout");
    assert!(at[0] >= ms(8000) && at[0] <= ms(12_000), "{at:?}");
    let second = at[1].since(at[0]).as_millis();
    assert!((16_000..25_100).contains(&second), "{at:?}");
}

#[test]
fn request_timeout_closes_the_connection() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = producer(&[("request.timeout.ms", "3000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    fake.unresponsive.push(1);
    fake.run(&mut shop, ms(4600));
    let at = warnings(&fake, "Disconnecting from node 1 due to request timeout.");
    // The sixth message, at 1.5 s, is the last one that wakes the sender.
    assert!(at.len() == 1 && at[0] >= ms(4500) && at[0] <= ms(4520), "{at:?}");
}

#[test]
fn respects_max_in_flight() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = producer(&[("max.in.flight.requests.per.connection", "3"), ("linger.ms", "0")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(950));
    fake.unresponsive.push(1);
    let before = fake.events.len();
    fake.run(&mut shop, ms(9000));
    let sent =
        fake.events[before..].iter().filter(|(_, event)| matches!(event, ClientEvent::BatchSent { .. }));
    assert_eq!(sent.count(), 3);
}

#[test]
fn rebootstraps_when_all_brokers_are_gone() {
    let mut fake = FakeCluster::new(2, 1);
    let mut shop = producer(&[("metadata.recovery.rebootstrap.trigger.ms", "2000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    fake.kill(1);
    fake.kill(2);
    fake.run(&mut shop, ms(5000));
    assert!(!warnings(&fake, "Rebootstrapping").is_empty());
    fake.down.clear();
    let before = fake.acked().len();
    fake.run(&mut shop, ms(9000));
    assert!(fake.acked().len() > before + 20);
}

#[test]
fn send_blocks_after_a_rebootstrap_and_the_application_catches_up() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = producer(&[("max.block.ms", "3000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1050));

    fake.kill(1);
    fake.run(&mut shop, ms(8000));
    let failures: Vec<_> = fake.failed().into_iter().map(|(number, _, _, text)| (number, text)).collect();
    let text = "Topic t not present in metadata after 3000 ms.";
    assert_eq!(failures, [(12, text.into()), (13, text.into())]);

    fake.down.clear();
    fake.run(&mut shop, ms(9950));
    assert_eq!(fake.acked().len(), 100 - failures.len());
}

#[test]
fn the_rebootstrap_trigger_does_not_wait_for_a_request_in_flight() {
    let mut fake = FakeCluster::new(1, 1);
    let trigger = ("metadata.recovery.rebootstrap.trigger.ms", "2000");
    let mut shop = producer(&[trigger, ("metadata.max.age.ms", "1000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(950));

    fake.unresponsive.push(1);
    fake.run(&mut shop, ms(5000));
    let at = warnings(&fake, "Rebootstrapping");
    assert!(at.len() == 1 && (ms(3000)..ms(3050)).contains(&at[0]), "{at:?}");
}

#[test]
fn a_broker_can_require_a_rebootstrap() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = producer(&[("metadata.max.age.ms", "1000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(500));

    let handler = |version, correlation, _: &mut wire::Reader<'_>| {
        let error_code = wire::ErrorCode::REBOOTSTRAP_REQUIRED.0;
        let response = MetadataResponse { error_code, ..MetadataResponse::default() };
        Some(encode_response(ApiKey::Metadata, version, correlation, &response).unwrap())
    };
    fake.handlers.insert(ApiKey::Metadata, Box::new(handler));
    fake.run(&mut shop, ms(1500));
    assert_eq!(warnings(&fake, "Rebootstrapping").len(), 1);
}

#[test]
fn a_login_must_end_within_the_setup_timeout() {
    let mut fake = FakeCluster::new(1, 1);
    fake.handlers.insert(ApiKey::ApiVersions, Box::new(|_, _, _| None));
    let login = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="shop" password="secret";"#;
    let mut shop = producer(&[
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", login),
    ]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(13_000));
    assert_eq!(warnings(&fake, "socket connection setup timeout").len(), 1);
}

/// Otherwise its timer would fire in a busy loop.
#[test]
fn no_rebootstrap_timer_if_rebootstrap_is_disabled() {
    let mut fake = FakeCluster::new(2, 1);
    let trigger = ("metadata.recovery.rebootstrap.trigger.ms", "2000");
    let mut shop = producer(&[trigger, ("metadata.recovery.strategy", "none")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    fake.unresponsive.extend([1, 2]);
    fake.run(&mut shop, ms(60_000));
    fake.unresponsive.clear();
    let before = fake.acked().len();
    fake.run(&mut shop, ms(90_000));
    assert!(fake.acked().len() > before);
}

#[test]
fn nothing_is_sent_during_throttle_time() {
    let mut fake = FakeCluster::new(1, 1);
    let mut response_count = 0;
    let handler = move |version, correlation, r: &mut wire::Reader<'_>| {
        ProduceRequest::decode(r, version).unwrap();
        response_count += 1;
        let part =
            PartitionProduceResponse { base_offset: response_count, ..PartitionProduceResponse::default() };
        let topic = TopicProduceResponse {
            topic_id: TOPIC_ID,
            partition_responses: vec![part],
            ..TopicProduceResponse::default()
        };
        // The third response has a throttle time of three seconds.
        let throttle_time_ms = if response_count == 3 { 3000 } else { 0 };
        let response =
            ProduceResponse { responses: vec![topic], throttle_time_ms, ..ProduceResponse::default() };
        Some(encode_response(ApiKey::Produce, version, correlation, &response).unwrap())
    };
    fake.handlers.insert(ApiKey::Produce, Box::new(handler));
    let mut shop = producer(&[("enable.idempotence", "false"), ("metadata.max.age.ms", "1000")]);
    fake.start(&mut shop);
    fake.run(&mut shop, ms(6000));
    let at: Vec<Instant> =
        fake.seen.iter().filter(|seen| seen.key == ApiKey::Produce).map(|seen| seen.at).collect();
    let waited = at[3].since(at[2]).as_millis();
    assert!((3000..3010).contains(&waited), "{waited} ms");
    let between = |seen: &&crate::testing::SeenRequest| seen.at > at[2] && seen.at < at[3];
    assert_eq!(fake.seen.iter().find(between), None, "no other request is sent during the throttle time");
    assert!(at.len() > 15, "sending resumes after the throttle time");
}
