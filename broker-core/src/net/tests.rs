use alloc::string::{String, ToString};
use alloc::vec::Vec;

use rand_core::SeedableRng as _;
use wire::messages::{ApiVersionsRequest, ApiVersionsResponse, EnvelopeRequest, EnvelopeResponse};
use wire::sorted::SortedMap;

use super::*;

const CALL: Call = Call::Lifecycle(LifecycleCall::Heartbeat);
const SECOND: u64 = 1_000;

fn at(ms: u64) -> Now {
    Now { mono: Instant(0).plus_millis(ms), wall_ms: 0 }
}

fn net() -> (Net, Outputs) {
    net_of_seed(1)
}

fn net_of_seed(seed: u64) -> (Net, Outputs) {
    let given: SortedMap<String, String> = [
        ("process.roles", "broker"),
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://broker-1:9092"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "101@controller-101:9093"),
    ]
    .iter()
    .map(|(k, v)| (k.to_string(), v.to_string()))
    .collect();
    (Net::new(&NodeConfig::parse(&given).unwrap(), &Rng::seed_from_u64(seed)), Outputs::new(100))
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
    net.on_closed(at(10), ConnId(1), ConnError::Closed);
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
    net.on_closed(at(1), ConnId(1), ConnError::Closed);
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
    net.on_closed(at(1), ConnId(1), ConnError::Reset);
    net.respond(&mut out, token(1), &ApiVersionsResponse::default());
    assert_eq!(take_outputs(&mut out), Vec::<String>::new());
    assert!(!net.is_open(&token(1)));
}

fn send_request(net: &mut Net, out: &mut Outputs, ms: u64, to: Peer) {
    let request = ApiVersionsRequest::default();
    net.call(at(ms), out, to, &request, 0, Nanos::from_millis(2 * SECOND), CALL);
}

fn outcomes(net: &mut Net) -> Vec<String> {
    core::iter::from_fn(|| net.next_outcome())
        .map(|(_, outcome)| match outcome {
            CallOutcome::Response { .. } => "answered".into(),
            CallOutcome::TimedOut => "timed out".into(),
            CallOutcome::Disconnected(why) => why.to_string(),
        })
        .collect()
}

fn response_frame(correlation_id: i32) -> Rope {
    let response = ApiVersionsResponse::default();
    let frame = wire::frame::encode_response(ApiKey::ApiVersions, 0, correlation_id, &response).unwrap();
    frame.slice(4, frame.len() - 4)
}

#[test]
fn connection_is_opened_on_demand_and_reused() {
    let (mut net, mut out) = net();
    let peer = Peer::Controller(101);
    send_request(&mut net, &mut out, 0, peer);
    send_request(&mut net, &mut out, 0, peer);
    assert_eq!(take_outputs(&mut out), ["connect 101 controller-101:9093"]);
    net.on_connected(at(1), &mut out, ConnId(101));
    send_request(&mut net, &mut out, 1, peer);
    assert_eq!(take_outputs(&mut out), ["send 101", "send 101", "send 101"]);
    for id in 0..3 {
        let arrived = net.frame(at(2), &mut out, ConnId(101), &mut response_frame(id));
        assert!(matches!(arrived, Received::Response { version: 0, .. }), "{id}");
    }
    assert_eq!(outcomes(&mut net), Vec::<String>::new());
}

#[test]
fn a_wrong_correlation_id_closes_the_connection() {
    let (mut net, mut out) = net();
    send_request(&mut net, &mut out, 0, Peer::Controller(101));
    net.on_connected(at(1), &mut out, ConnId(101));
    take_outputs(&mut out);
    assert!(matches!(net.frame(at(2), &mut out, ConnId(101), &mut response_frame(5)), Received::Nothing));
    assert_eq!(
        take_outputs(&mut out)[0],
        "close 101: Correlation id for response (5) does not match request (0)"
    );
    assert_eq!(outcomes(&mut net), ["connection closed by peer"]);
}

#[test]
fn refused_connection_fails_queued_requests_and_backs_off() {
    let (mut net, mut out) = net();
    let peer = Peer::Controller(101);
    send_request(&mut net, &mut out, 0, peer);
    take_outputs(&mut out);
    net.on_closed(at(1), ConnId(101), ConnError::Refused);
    assert_eq!(outcomes(&mut net), ["connection refused"]);
    send_request(&mut net, &mut out, 1, peer);
    assert_eq!(take_outputs(&mut out), Vec::<String>::new(), "the reconnect backoff delays the request");
    assert!(net.deadline().unwrap() <= at(51).mono);
    net.on_timer(at(51), &mut out);
    assert_eq!(take_outputs(&mut out), ["connect 102 controller-101:9093"]);
}

#[test]
fn request_timeout_closes_the_connection() {
    let (mut net, mut out) = net();
    let peer = Peer::Controller(101);
    send_request(&mut net, &mut out, 0, peer);
    net.on_connected(at(1), &mut out, ConnId(101));
    send_request(&mut net, &mut out, 1_500, peer);
    take_outputs(&mut out);
    assert!(net.deadline().unwrap() <= at(2_000).mono);
    net.on_timer(at(2_000), &mut out);
    assert_eq!(take_outputs(&mut out), ["close 101: a request timed out"]);
    assert_eq!(outcomes(&mut net), ["timed out", "connection timed out"]);
    // Late frames on the closed connection are ignored.
    assert!(matches!(net.frame(at(2_001), &mut out, ConnId(101), &mut response_frame(0)), Received::Nothing));
}

#[test]
fn request_to_unknown_peer_fails_after_a_backoff() {
    let (mut net, mut out) = net();
    let peer = Peer::Broker(9);
    send_request(&mut net, &mut out, 0, peer);
    assert_eq!(outcomes(&mut net), Vec::<String>::new());
    net.on_timer(at(50), &mut out);
    assert_eq!(outcomes(&mut net), ["unknown host"]);
    // If the endpoint becomes known in time, the connection is opened.
    send_request(&mut net, &mut out, 60, peer);
    net.set_endpoint(peer, Endpoint::new("broker-9", 9092));
    net.on_timer(at(110), &mut out);
    assert_eq!(take_outputs(&mut out), ["connect 101 broker-9:9092"]);
}

#[test]
fn connection_attempt_times_out() {
    let (mut net, mut out) = net();
    let request = ApiVersionsRequest::default();
    let minute = Nanos::from_secs(60);
    net.call(at(0), &mut out, Peer::Controller(101), &request, 0, minute, CALL);
    take_outputs(&mut out);
    net.on_timer(at(7_999), &mut out);
    assert_eq!(take_outputs(&mut out), Vec::<String>::new());
    net.on_timer(at(12_000), &mut out);
    assert_eq!(take_outputs(&mut out), ["close 101: a request timed out"]);
    assert_eq!(outcomes(&mut net), ["connection timed out"]);
}

/// Returns the timeout in milliseconds of the attempt to connect that follows `refusals` refused ones.
fn setup_timeout_ms(seed: u64, refusals: u64) -> u64 {
    let (mut net, mut out) = net_of_seed(seed);
    let request = ApiVersionsRequest::default();
    for attempt in 0..=refusals {
        let now = at(attempt * SECOND);
        net.call(now, &mut out, Peer::Controller(101), &request, 0, Nanos::from_secs(60), CALL);
        if attempt < refusals {
            net.on_closed(now, ConnId(101 + attempt), ConnError::Refused);
        }
    }
    take_outputs(&mut out);

    let has_ended = |ms: &u64| {
        net.on_timer(at(refusals * SECOND + ms), &mut out);
        !out.items.is_empty()
    };
    (0..60 * SECOND).step_by(10).find(has_ended).unwrap()
}

/// The ranges are those of Kafka's `ClusterConnectionStates`.
#[test]
fn the_setup_timeout_has_jitter_and_doubles_with_each_failed_attempt() {
    for (refusals, least, most) in [(0, 8_000, 12_000), (1, 16_000, 24_000), (2, 24_000, 30_000)] {
        let timeouts = Vec::from_iter((0..100).map(|seed| setup_timeout_ms(seed, refusals)));
        let low = *timeouts.iter().min().unwrap();
        let high = *timeouts.iter().max().unwrap();
        assert!((least..least + SECOND).contains(&low), "{refusals} refusals: {low}");
        assert!((most - SECOND..=most).contains(&high), "{refusals} refusals: {high}");
    }
}

#[test]
fn a_channel_that_was_given_up_begins_with_the_shortest_setup_timeout() {
    let (mut net, mut out) = net();
    let peer = Peer::Controller(101);
    let request = ApiVersionsRequest::default();
    send_request(&mut net, &mut out, 0, peer);
    net.on_closed(at(1), ConnId(101), ConnError::Refused);
    net.disconnect(at(1), &mut out, peer, ConnClass::Lifecycle);

    net.call(at(1), &mut out, peer, &request, 0, Nanos::from_secs(60), CALL);
    take_outputs(&mut out);
    net.on_timer(at(12_001), &mut out);
    assert_eq!(take_outputs(&mut out), ["close 102: a request timed out"]);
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
