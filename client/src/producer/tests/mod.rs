//! Tests of a producer against a scripted cluster.

mod fast_path;
mod idempotence;
mod idle_topics;
mod transactions;
mod wakeups;

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::sans_io::Nanos;

use crate::Process;
use crate::event::{ClientEvent, FailureOutcome};
use crate::mutant::Mutants;
use crate::testing::{FakeCluster, RequestAction, SeenRequest, bootstrap, ms, rng, settings, topic};
use crate::workload::{ProducerClient, ProducerSpec, Rate};

fn spec(config: &[(&str, &str)]) -> ProducerSpec {
    ProducerSpec {
        name: "shop".into(),
        bootstrap: bootstrap(),
        topic: topic(),
        rate: Rate { messages: 100, per: Nanos::from_secs(1) },
        count: Some(10),
        keys: 0,
        size: 20,
        template: None,
        partition: Some(0),
        first_message: 0,
        config: settings(config),
        mutants: Mutants::NONE,
    }
}

fn process(spec: ProducerSpec) -> Process {
    Process::Producer(Box::new(ProducerClient::new(spec, rng(1)).unwrap()))
}

/// Returns a rule that applies the given actions to the first Produce requests and responds normally to the
/// rest.
fn produce_script(produce_script: &'static [RequestAction]) -> Box<dyn FnMut(&SeenRequest) -> RequestAction> {
    let mut next = 0;
    Box::new(move |seen| {
        if seen.key != ApiKey::Produce {
            return RequestAction::Respond;
        }
        next += 1;
        produce_script.get(next - 1).copied().unwrap_or(RequestAction::Respond)
    })
}

fn numbers(values: &[alloc::string::String]) -> Vec<u64> {
    values.iter().map(|value| value.strip_prefix("shop-").unwrap().parse().unwrap()).collect()
}

#[test]
fn every_message_is_acknowledged_with_its_offset() {
    let mut fake = FakeCluster::new(3, 1);
    let mut shop = process(spec(&[]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    let expected: Vec<_> = (0..10).map(|n| (n, n as i64, 0)).collect();
    assert_eq!(fake.acked(), expected);
    assert_eq!(numbers(&fake.partitions[0].values()), (0..10).collect::<Vec<_>>());
    fake.stop(&mut shop);
    assert_eq!(fake.exit, Some(0));
}

#[test]
fn batch_lingers_for_5_ms_and_collects_records() {
    let mut fake = FakeCluster::new(1, 1);
    let rate = Rate { messages: 1000, per: Nanos::from_secs(1) };
    let mut shop = process(ProducerSpec { rate, count: Some(1000), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2000));
    assert_eq!(fake.acked().len(), 1000);
    let batches = fake.count(ApiKey::Produce);
    assert!((95..=210).contains(&batches), "{batches} batches for a second of 1,000 messages");
}

#[test]
fn a_message_waits_for_its_topic_and_fails_after_max_block() {
    let mut fake = FakeCluster::new(1, 1);
    fake.topic_exists = false;
    let mut shop = process(spec(&[("max.block.ms", "2000")]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1900));
    assert!(fake.failed().is_empty());
    fake.run(&mut shop, ms(3000));
    let text = "Topic t not present in metadata after 2000 ms.";
    assert_eq!(fake.failed(), vec![(0, FailureOutcome::Failed, ErrorCode::REQUEST_TIMED_OUT, text.into())]);
    // The application is blocked meanwhile and catches up once the topic exists.
    fake.topic_exists = true;
    fake.run(&mut shop, ms(6000));
    assert_eq!(fake.acked().iter().map(|acked| acked.0).collect::<Vec<_>>(), (1..10).collect::<Vec<_>>());
}

#[test]
fn deleted_topic_blocks_like_an_unknown_one() {
    let mut fake = FakeCluster::new(1, 1);
    let config = [("max.block.ms", "2000"), ("metadata.max.age.ms", "500")];
    let mut shop = process(ProducerSpec { count: None, ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    assert!(fake.acked().len() > 50);
    fake.topic_exists = false;
    fake.run(&mut shop, ms(8000));
    let text = "Topic t not present in metadata after 2000 ms.";
    let blocked: Vec<_> = fake.failed().into_iter().filter(|failed| failed.3 == text).collect();
    assert_eq!(blocked.len(), 3, "each send waits for two seconds, one after the other: {blocked:?}");
}

#[test]
fn rejected_batches_are_retried_with_backoff_and_acknowledged_once() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[
        RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
        RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
        RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
    ]);
    let mut shop = process(ProducerSpec { count: Some(1), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(fake.acked(), vec![(0, 0, 0)]);
    let sent: Vec<u64> = fake
        .seen
        .iter()
        .filter(|seen| seen.key == ApiKey::Produce)
        .map(|seen| seen.at.0 / 1_000_000)
        .collect();
    assert_eq!(sent.len(), 4);
    for (i, term) in [100, 200, 400].into_iter().enumerate() {
        let waited = sent[i + 1] - sent[i];
        assert!((term * 8 / 10..=term * 12 / 10 + 3).contains(&waited), "{waited} ms after attempt {i}");
    }
    let attempts: Vec<u32> = fake
        .events
        .iter()
        .filter_map(|(_, event)| match event {
            ClientEvent::BatchSent { attempt, .. } => Some(*attempt),
            _ => None,
        })
        .collect();
    assert_eq!(attempts, vec![1, 2, 3, 4]);
}

#[test]
fn retry_after_lost_response_duplicates_without_idempotence() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[RequestAction::ApplyAndDisconnect]);
    let config = [("enable.idempotence", "false")];
    let mut shop = process(ProducerSpec { count: Some(1), ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(numbers(&fake.partitions[0].values()), vec![0, 0]);
    assert_eq!(fake.acked(), vec![(0, 1, 0)]);
}

#[test]
fn failure_is_definite_or_indefinite_depending_on_the_attempts() {
    use ErrorCode as E;
    let cases: &[(&[RequestAction], &str, FailureOutcome, ErrorCode)] = &[
        (
            &[RequestAction::Reject(E::INVALID_RECORD)],
            "all",
            FailureOutcome::Failed,
            ErrorCode::INVALID_RECORD,
        ),
        (
            &[RequestAction::Reject(E::NOT_ENOUGH_REPLICAS); 9],
            "all",
            FailureOutcome::Failed,
            ErrorCode::REQUEST_TIMED_OUT,
        ),
        (
            &[RequestAction::ApplyWithError(E::NOT_ENOUGH_REPLICAS_AFTER_APPEND); 9],
            "all",
            FailureOutcome::Indefinite,
            ErrorCode::REQUEST_TIMED_OUT,
        ),
        (
            &[
                RequestAction::ApplyWithError(E::NOT_ENOUGH_REPLICAS_AFTER_APPEND),
                RequestAction::Reject(E::INVALID_RECORD),
            ],
            "all",
            FailureOutcome::Indefinite,
            ErrorCode::INVALID_RECORD,
        ),
        (
            &[RequestAction::Disconnect, RequestAction::Reject(E::INVALID_RECORD)],
            "all",
            FailureOutcome::Indefinite,
            ErrorCode::INVALID_RECORD,
        ),
        (
            &[RequestAction::Reject(E::NOT_LEADER_OR_FOLLOWER), RequestAction::Reject(E::INVALID_RECORD)],
            "1",
            FailureOutcome::Failed,
            ErrorCode::INVALID_RECORD,
        ),
        (
            &[RequestAction::Reject(E::NOT_LEADER_OR_FOLLOWER), RequestAction::Reject(E::INVALID_RECORD)],
            "all",
            FailureOutcome::Indefinite,
            ErrorCode::INVALID_RECORD,
        ),
    ];
    for &(script, acks, outcome, error) in cases {
        let mut fake = FakeCluster::new(1, 1);
        fake.rule = produce_script(script);
        let config = [("delivery.timeout.ms", "1500"), ("request.timeout.ms", "1000"), ("acks", acks)];
        let mut shop = process(ProducerSpec { count: Some(1), ..spec(&config) });
        fake.start(&mut shop);
        fake.run(&mut shop, ms(5000));
        let failed: Vec<_> =
            fake.failed().into_iter().map(|(n, outcome, error, _)| (n, outcome, error)).collect();
        assert_eq!(failed, vec![(0, outcome, error)], "{script:?} with acks={acks}");
        assert!(fake.acked().is_empty());
    }
}

#[test]
fn unsent_batch_expires_as_failed_and_sent_batch_as_indefinite() {
    // The only broker dies before the producer could reach it.
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = process(spec(&[("delivery.timeout.ms", "4000"), ("request.timeout.ms", "1000")]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(35));
    fake.unresponsive.push(1);
    fake.run(&mut shop, ms(20_000));
    let failed = fake.failed();
    let reported: Vec<(u64, FailureOutcome)> = failed.iter().map(|&(n, outcome, ..)| (n, outcome)).collect();
    let acked = fake.acked().len() as u64;
    assert!(acked > 0 && acked < 10, "{acked}");
    assert_eq!(reported.iter().map(|&(n, _)| n).collect::<Vec<_>>(), (acked..10).collect::<Vec<_>>());
    assert!(
        reported.iter().any(|&(_, outcome)| outcome == FailureOutcome::Indefinite),
        "some records were in flight when the broker stopped responding"
    );
    assert!(
        reported.iter().any(|&(_, outcome)| outcome == FailureOutcome::Failed),
        "some records were never sent"
    );
    for (_, _, error, text) in failed {
        assert_eq!(error, ErrorCode::REQUEST_TIMED_OUT);
        assert!(text.contains("record(s) for t-0:40"), "{text}");
        assert!(text.ends_with(
            " ms has passed since batch creation. The request has not been sent, or no server response has been \
             received yet."
        ));
    }
}

#[test]
fn follows_leader_hint_without_backoff() {
    let mut fake = FakeCluster::new(3, 1);
    let mut shop = process(ProducerSpec { count: Some(100), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(500));
    fake.partitions[0].elect(2);
    let before = fake.now;
    fake.run(&mut shop, ms(560));
    let to_new =
        fake.seen.iter().find(|seen| seen.at > before && seen.node == 2 && seen.key == ApiKey::Produce);
    assert!(to_new.is_some(), "a request goes to the new leader within 60 ms");
    fake.run(&mut shop, ms(3000));
    assert_eq!(fake.acked().len(), 100);
    let mut values = numbers(&fake.partitions[0].values());
    values.sort_unstable();
    assert_eq!(values, (0..100).collect::<Vec<_>>(), "no losses and no duplicates");
}

#[test]
fn switches_to_new_leader_after_broker_kill() {
    let mut fake = FakeCluster::new(3, 1);
    let mut shop = process(ProducerSpec { count: Some(1000), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2003));
    fake.kill(1);
    fake.run(&mut shop, ms(8000));
    let before = fake.acked().len();
    assert!(before >= 199, "{before}");
    fake.partitions[0].elect(3);
    fake.run(&mut shop, ms(20_000));
    assert_eq!(fake.acked().len(), 1000);
    assert!(fake.failed().is_empty());
}

#[test]
fn one_request_in_flight_keeps_the_order_over_retries() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[
        RequestAction::Respond,
        RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
        RequestAction::Reject(ErrorCode::NOT_ENOUGH_REPLICAS),
    ]);
    let config = [("max.in.flight.requests.per.connection", "1")];
    let mut shop = process(ProducerSpec { count: Some(100), ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(numbers(&fake.partitions[0].values()), (0..100).collect::<Vec<_>>());
}

#[test]
fn a_batch_that_is_too_large_for_the_broker_is_split() {
    let mut fake = FakeCluster::new(1, 1);
    fake.rule = produce_script(&[RequestAction::Reject(ErrorCode::MESSAGE_TOO_LARGE)]);
    let rate = Rate { messages: 100_000, per: Nanos::from_secs(1) };
    let config = [("batch.size", "800"), ("compression.type", "gzip"), ("linger.ms", "100")];
    let mut shop = process(ProducerSpec { rate, count: Some(40), size: 100, ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(5000));
    assert_eq!(fake.acked().len(), 40);
    let mut values = numbers(&fake.partitions[0].values());
    values.sort_unstable();
    assert_eq!(values, (0..40).collect::<Vec<_>>());
    assert!(fake.failed().is_empty());
}

#[test]
fn records_arrive_intact_with_every_codec() {
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let mut fake = FakeCluster::new(1, 1);
        let mut shop = process(ProducerSpec { count: Some(50), ..spec(&[("compression.type", codec)]) });
        fake.start(&mut shop);
        fake.run(&mut shop, ms(2000));
        assert_eq!(numbers(&fake.partitions[0].values()), (0..50).collect::<Vec<_>>(), "{codec}");
    }
}

#[test]
fn acks_0_counts_as_acknowledged_without_an_offset() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = process(spec(&[("acks", "0")]));
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    assert_eq!(fake.acked().len(), 10);
    assert!(fake.acked().iter().all(|&(_, offset, _)| offset == -1));
    assert_eq!(fake.partitions[0].end(), 10);
}

#[test]
fn keyed_records_are_partitioned_by_murmur2() {
    let mut fake = FakeCluster::new(3, 3);
    let mut shop = process(ProducerSpec { keys: 4, count: Some(40), partition: None, ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2000));
    for (p, partition) in fake.partitions.iter().enumerate() {
        for number in numbers(&partition.values()) {
            let key = alloc::format!("k{}", number % 4);
            assert_eq!(super::partitioner::partition_for_key(key.as_bytes(), 3), p as i32);
        }
    }
    assert_eq!(fake.acked().len(), 40);
}

#[test]
fn round_robin_partitioner_cycles_through_partitions() {
    let class = ("partitioner.class", "org.apache.kafka.clients.producer.RoundRobinPartitioner");
    let mut fake = FakeCluster::new(3, 3);
    let mut shop = process(ProducerSpec { keys: 2, count: Some(12), partition: None, ..spec(&[class]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(2000));
    for (p, partition) in (0..).zip(&fake.partitions) {
        assert_eq!(numbers(&partition.values()), [p, p + 3, p + 6, p + 9], "partition {p}");
    }
}

#[test]
fn keyless_messages_stick_to_a_partition_for_a_batch() {
    let mut fake = FakeCluster::new(3, 3);
    let mut shop = process(ProducerSpec { partition: None, size: 80, count: Some(600), ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(10_000));
    let mut acked = fake.acked();
    acked.sort_unstable();
    // Kafka counts 61 header bytes for each one-record batch, which gives runs of about 110 messages.
    let mut runs = vec![1];
    for pair in acked.windows(2) {
        match pair[0].2 == pair[1].2 {
            true => *runs.last_mut().unwrap() += 1,
            false => runs.push(1),
        }
    }
    assert!(runs.iter().all(|&run| run >= 90), "{runs:?}");
    assert!(runs.len() > 1, "{runs:?}");
}

#[test]
fn full_buffer_blocks_and_then_fails() {
    let mut fake = FakeCluster::new(1, 1);
    let config = [
        ("buffer.memory", "16384"),
        ("batch.size", "8192"),
        ("max.block.ms", "3000"),
        ("delivery.timeout.ms", "60000"),
    ];
    let rate = Rate { messages: 1000, per: Nanos::from_secs(1) };
    let mut shop = process(ProducerSpec { rate, size: 1000, count: None, ..spec(&config) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(200));
    fake.unresponsive.push(1);
    fake.run(&mut shop, ms(4000));
    let failed = fake.failed();
    assert_eq!(failed.len(), 1, "{failed:?}");
    assert_eq!((failed[0].1, failed[0].2), (FailureOutcome::Failed, ErrorCode::REQUEST_TIMED_OUT));
    assert!(
        failed[0]
            .3
            .starts_with("Failed to allocate 8192 bytes within the configured max blocking time 3000 ms."),
        "{}",
        failed[0].3
    );
}

#[test]
fn oversized_record_is_rejected_immediately() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop =
        process(ProducerSpec { size: 2000, count: Some(1), ..spec(&[("max.request.size", "1000")]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(100));
    let failed = fake.failed();
    assert_eq!((failed[0].1, failed[0].2), (FailureOutcome::Failed, ErrorCode::MESSAGE_TOO_LARGE));
    assert!(
        failed[0].3.ends_with(
            "bytes when serialized which is larger than 1000, which is the value of the max.request.size configuration."
        ),
        "{}",
        failed[0].3
    );
}

#[test]
fn stop_flushes_lingering_batches_and_exits() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = process(ProducerSpec { count: None, ..spec(&[("linger.ms", "10000")]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(500));
    assert_eq!(fake.acked().len(), 0);
    fake.stop(&mut shop);
    assert_eq!(fake.exit, None);
    fake.run(&mut shop, ms(600));
    assert_eq!(fake.exit, Some(0));
    assert_eq!(fake.acked().len(), 51);
}

#[test]
fn restarted_producer_continues_its_message_numbers() {
    let mut fake = FakeCluster::new(1, 1);
    let mut shop = process(ProducerSpec { count: Some(30), first_message: 20, ..spec(&[]) });
    fake.start(&mut shop);
    fake.run(&mut shop, ms(1000));
    assert_eq!(numbers(&fake.partitions[0].values()), (20..30).collect::<Vec<_>>());
}

#[test]
fn survives_corrupt_responses() {
    for seed in 0..200 {
        let mut fake = FakeCluster::new(2, 2);
        fake.mangle = Some(rng(seed));
        let mut shop = process(ProducerSpec { partition: None, count: Some(200), ..spec(&[]) });
        fake.start(&mut shop);
        fake.run(&mut shop, ms(3000));
        // Once the responses are intact again, every message gets its outcome.
        fake.mangle = None;
        fake.run(&mut shop, ms(200_000));
        let reported = |fake: &FakeCluster| fake.acked().len() + fake.failed().len();
        if reported(&fake) < 200 {
            // A corrupt response may have set a throttle time of up to 25 days.
            fake.run(&mut shop, ms(26 * 24 * 3_600_000));
        }
        assert_eq!(reported(&fake), 200, "seed {seed}");
    }
}

#[test]
fn output_is_determined_by_the_seed() {
    let run = |seed: u64| {
        let mut fake = FakeCluster::new(3, 3);
        let spec = ProducerSpec { partition: None, count: Some(500), ..spec(&[("batch.size", "300")]) };
        let mut shop = Process::Producer(Box::new(ProducerClient::new(spec, rng(seed)).unwrap()));
        fake.start(&mut shop);
        fake.run(&mut shop, ms(2000));
        fake.kill(2);
        fake.run(&mut shop, ms(3000));
        fake.partitions[1].elect(3);
        // A clone continues exactly like the original.
        let mut clone = shop.clone();
        drop(core::mem::replace(&mut shop, clone.clone()));
        fake.run(&mut clone, ms(10_000));
        fake.trace
    };
    assert_eq!(run(5), run(5));
    assert_ne!(run(5), run(6));
}
