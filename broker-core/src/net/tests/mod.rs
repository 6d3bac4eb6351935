use alloc::string::{String, ToString};
use alloc::vec::Vec;

use rand_core::SeedableRng as _;
use wire::messages::{ApiVersionsResponse, EnvelopeRequest, EnvelopeResponse};
use wire::sorted::SortedMap;

use super::*;

mod channels;

const SECOND: u64 = 1_000;

fn at(ms: u64) -> Now {
    Now { mono: Instant(0).plus_millis(ms), wall_ms: 0 }
}

fn net() -> (Net, Outputs) {
    net_with(1, &[])
}

fn net_with(seed: u64, settings: &[(&str, &str)]) -> (Net, Outputs) {
    (Net::new(&config_with(settings), &Rng::seed_from_u64(seed)), Outputs::new(100))
}

fn config_with(settings: &[(&str, &str)]) -> NodeConfig {
    let given: SortedMap<String, String> = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://broker-1:9092"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "101@controller-101:9093,102@controller-102:9093"),
    ]
    .iter()
    .chain(settings)
    .map(|(k, v)| (k.to_string(), v.to_string()))
    .collect();
    NodeConfig::parse(&given).unwrap()
}

/// Takes the pending outputs and returns them as text.
fn take_outputs(out: &mut Outputs) -> Vec<String> {
    out.items
        .drain(..)
        .map(|item| match item {
            Output::Connect { conn, to } => alloc::format!("connect {} {to}", conn.0),
            Output::Send { conn, .. } => alloc::format!("send {}", conn.0),
            Output::Pause { conn } => alloc::format!("pause {}", conn.0),
            Output::Resume { conn } => alloc::format!("resume {}", conn.0),
            Output::Close { conn, reason } => alloc::format!("close {}: {reason}", conn.0),
            other => alloc::format!("{other:?}"),
        })
        .collect()
}

fn token(conn: u64) -> RequestToken {
    RequestToken {
        conn: ConnId(conn),
        listener: Listener::Broker,
        key: ApiKey::ApiVersions,
        version: 0,
        correlation_id: 7,
        envelope: None,
    }
}

fn frame(text: &'static str) -> Rope {
    Rope::from(bytes::Bytes::from_static(text.as_bytes()))
}

fn receive(net: &mut Net, out: &mut Outputs, text: &'static str) -> Option<String> {
    match net.frame(at(0), out, ConnId(1), &mut frame(text)) {
        Received::Request { .. } => Some(text.into()),
        Received::Response { .. } => panic!("an inbound connection yields no responses"),
        Received::Nothing => None,
    }
}

fn next(net: &mut Net, out: &mut Outputs) -> Option<String> {
    net.next_request(out).map(|(_, _, f)| String::from_utf8(f.to_bytes().to_vec()).unwrap())
}

#[test]
fn one_request_of_a_connection_is_handled_at_a_time_in_order() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    assert_eq!(receive(&mut net, &mut out, "a").as_deref(), Some("a"));
    assert_eq!(receive(&mut net, &mut out, "b"), None);
    assert_eq!(receive(&mut net, &mut out, "c"), None);
    assert_eq!(next(&mut net, &mut out), None, "the first request has no response yet");
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(take_outputs(&mut out), ["send 1"]);
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("b"));
    assert_eq!(receive(&mut net, &mut out, "d"), None, "request d must not overtake c");
    net.complete_without_response(&mut out, token(1));
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("c"));
    net.complete_without_response(&mut out, token(1));
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("d"));
    assert_eq!(take_outputs(&mut out), Vec::<String>::new());
}

#[test]
fn a_full_queue_pauses_and_an_empty_one_resumes() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    for i in 0..17 {
        assert_eq!(take_outputs(&mut out), Vec::<String>::new(), "request {i}");
        receive(&mut net, &mut out, "x");
    }
    assert_eq!(take_outputs(&mut out), ["pause 1"]);
    for _ in 0..16 {
        net.complete_without_response(&mut out, token(1));
        assert!(next(&mut net, &mut out).is_some());
    }
    assert_eq!(take_outputs(&mut out), ["resume 1"]);
}

#[test]
fn backpressure_pauses_requests_until_responses_drain() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    receive(&mut net, &mut out, "a");
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    net.on_sent(&mut out, ConnId(1), 10 << 20);
    assert_eq!(take_outputs(&mut out), ["send 1", "pause 1"]);
    assert_eq!(receive(&mut net, &mut out, "b"), None);
    net.on_sent(&mut out, ConnId(1), 200 << 10);
    assert_eq!(next(&mut net, &mut out), None);
    net.on_sent(&mut out, ConnId(1), 0);
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("b"));
    assert_eq!(take_outputs(&mut out), ["resume 1"]);
}

/// Gives client `c` a quota of 1,000 bytes per second.
fn set_quota(net: &mut Net, key: &str) {
    let mut image = crate::metadata::ClientQuotasImage::default();
    let entity = alloc::vec![("client-id".into(), Some("c".into()))];
    image.entities.entry(entity).or_default().insert(key.into(), 1_000f64.to_bits());
    net.set_client_quotas(&image);
}

#[test]
fn throttled_connection_gets_its_response_and_stays_muted() {
    let (mut net, mut out) = net();
    out.events_wanted = true;
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    receive(&mut net, &mut out, "a");
    assert!(!net.quotas_enabled());
    assert_eq!(net.throttle_produce(at(0).mono, &mut out, token(1)), 0);
    set_quota(&mut net, "producer_byte_rate");
    assert!(net.quotas_enabled());
    assert_eq!(
        net.throttle_produce(at(0).mono, &mut out, token(1)),
        0,
        "no client id was recorded for this request"
    );
    net.set_client(ConnId(1), "c", 12_000);
    assert_eq!(net.throttle_produce(at(0).mono, &mut out, token(1)), 2_000);
    let reported_ms = out.items.pop();
    let first =
        Event::ClientThrottled { client_id: "c".into(), quota: "producer_byte_rate", throttle_ms: 2_000 };
    assert!(matches!(reported_ms, Some(Output::Event(event)) if event == first));
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(take_outputs(&mut out), ["send 1"], "the response is not delayed");
    assert_eq!(receive(&mut net, &mut out, "b"), None);
    assert_eq!(net.deadline(), Some(at(2_000).mono));
    net.on_timer(at(1_999), &mut out);
    assert_eq!(next(&mut net, &mut out), None);
    net.on_timer(at(2_000), &mut out);
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("b"));
    net.complete_without_response(&mut out, token(1));
    assert_eq!(
        receive(&mut net, &mut out, "c").as_deref(),
        Some("c"),
        "the connection is no longer throttled"
    );
}

#[test]
fn throttled_connection_can_disconnect() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    receive(&mut net, &mut out, "a");
    set_quota(&mut net, "consumer_byte_rate");
    net.set_client(ConnId(1), "c", 0);
    assert_eq!(net.max_fetch_bytes(at(0).mono, token(1)), 10_000);
    assert_eq!(net.throttle_fetch(at(0).mono, &mut out, token(1), 10_000), None);
    assert_eq!(net.throttle_fetch(at(0).mono, &mut out, token(1), 1_000), Some(1_000));
    net.complete_without_response(&mut out, token(1));
    net.on_closed(at(10), &mut out, ConnId(1), ConnError::Closed);
    net.on_timer(at(1_000), &mut out);
    assert_eq!(next(&mut net, &mut out), None);
}

#[test]
fn requests_sent_before_disconnect_are_handled_without_responses() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    for text in ["a", "b", "c", "d"] {
        net.frame(at(0), &mut out, ConnId(1), &mut frame(text));
    }
    net.on_closed(at(1), &mut out, ConnId(1), ConnError::Closed);
    assert_eq!(next(&mut net, &mut out), None, "the first request is still being handled");
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("b"));
    net.complete_without_response(&mut out, token(1));
    assert_eq!(next(&mut net, &mut out).as_deref(), Some("c"));
    assert!(net.is_open(&token(1)));
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert!(!net.is_open(&token(1)), "the second lost response reveals that the connection is closed");
    assert_eq!(next(&mut net, &mut out), None);
    assert_eq!(take_outputs(&mut out), [""; 0]);
}

#[test]
fn after_a_reset_the_first_response_drops_the_queued_requests() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    for text in ["a", "b"] {
        net.frame(at(0), &mut out, ConnId(1), &mut frame(text));
    }
    net.on_closed(at(1), &mut out, ConnId(1), ConnError::Reset);
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(next(&mut net, &mut out), None);
}

#[test]
#[should_panic(expected = "got two responses")]
fn second_response_panics() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    receive(&mut net, &mut out, "a");
    net.complete_without_response(&mut out, token(1));
    net.complete_without_response(&mut out, token(1));
}

#[test]
fn enveloped_request_gets_an_envelope_response() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Controller, "10.0.0.7".into());
    let envelope = Some(EnvelopeToken { version: 0, correlation_id: 99 });
    let token = RequestToken { envelope, ..token(1) };
    receive(&mut net, &mut out, "a");
    net.respond(&mut out, token, &ApiVersionsResponse::default());
    receive(&mut net, &mut out, "b");
    assert!(net.fail_envelope(&mut out, token, 41));
    let responses: Vec<(i32, i16, Option<Vec<u8>>)> = out
        .items
        .drain(..)
        .map(|item| {
            let Output::Send { frame, .. } = item else { panic!("{item:?}") };
            let frame = frame.slice(4, frame.len() - 4);
            let (header, body) = wire::frame::decode_response::<EnvelopeRequest<'_>>(&frame, 0).unwrap();
            let EnvelopeResponse { response_data, error_code } = body;
            (header.correlation_id, error_code, response_data.map(|d| d.to_vec()))
        })
        .collect();
    // The inner response starts with the inner correlation id.
    assert_eq!(responses[0], (99, 0, Some([&[0, 0, 0, 7][..], &[0; 6][..]].concat())));
    assert_eq!(responses[1], (99, 41, None));
}

#[test]
fn response_on_closed_connection_is_dropped() {
    let (mut net, mut out) = net();
    net.on_accepted(at(0), ConnId(1), Listener::Broker, "10.0.0.7".into());
    receive(&mut net, &mut out, "a");
    net.on_closed(at(1), &mut out, ConnId(1), ConnError::Closed);
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(take_outputs(&mut out), Vec::<String>::new());
    assert!(!net.is_open(&token(1)));
}

#[test]
fn an_idle_connection_is_closed_and_a_busy_one_is_not() {
    let (mut net, mut out) = net();
    for id in 1..=3 {
        net.on_accepted(at(0), ConnId(id), Listener::Broker, "10.0.0.7".into());
    }
    // Connection 1 is waiting for its response, 2 was used more recently, and 3 is idle.
    receive(&mut net, &mut out, "a");
    net.frame(at(5_000), &mut out, ConnId(2), &mut frame("b"));
    net.complete_without_response(&mut out, token(2));
    net.on_timer(at(600 * SECOND), &mut out);
    assert_eq!(take_outputs(&mut out), ["close 3: idle for connections.max.idle.ms"]);
    net.on_timer(at(605 * SECOND), &mut out);
    assert_eq!(take_outputs(&mut out), ["close 2: idle for connections.max.idle.ms"]);
    assert!(net.is_open(&token(1)));
}
