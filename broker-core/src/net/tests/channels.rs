//! The channels to other nodes, against peers that the test plays.

use wire::frame::RequestHeader;
use wire::messages::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use wire::{ErrorCode, Reader};

use super::*;
use crate::config::Release;

const HEARTBEAT: Call = Call::Lifecycle(LifecycleCall::Heartbeat);
const ALTER_PARTITION: Call = Call::AlterPartition(AlterPartitionCall::AlterPartition);
const FORWARD: Call = Call::AllocateProducerIds;
const FETCH: Call = Call::Fetcher(FetchCall { leader: 2, fetcher_id: 1, kind: FetchCallKind::Records });
const VERIFY: Call = Call::Verify(VerifyCall { coordinator: 2 });

/// A broker's connections, and a log of what they have done.
struct Bench {
    net: Net,
    out: Outputs,
    ms: u64,
    /// The connection and the header of the last frame.
    last_sent: (ConnId, ApiKey, i16, i32),
    last_conn: ConnId,
    log: Vec<(u64, String)>,
}

impl Bench {
    fn new(seed: u64, settings: &[(&str, &str)]) -> Bench {
        let (mut net, out) = net_with(seed, settings);
        net.set_endpoint(Peer::Broker(2), Endpoint::new("broker-2", 9092));
        net.set_active_controller(Some(101));
        let last_sent = (ConnId(0), ApiKey::Produce, 0, 0);
        Bench { net, out, ms: 0, last_sent, last_conn: ConnId(0), log: Vec::new() }
    }

    fn record(&mut self) {
        for item in self.out.items.drain(..) {
            let text = match item {
                Output::Connect { conn, to } => {
                    self.last_conn = conn;
                    alloc::format!("connect to {}", to.host)
                }
                Output::Send { conn, frame } => {
                    let frame = frame.slice(4, frame.len() - 4);
                    let header = RequestHeader::decode(&mut Reader::new(&frame)).unwrap();
                    self.last_sent = (conn, header.key().unwrap(), header.api_version, header.correlation_id);
                    alloc::format!("{}", self.last_sent.1)
                }
                Output::Close { .. } => "close".into(),
                _ => continue,
            };
            self.log.push((self.ms, text));
        }
        while let Some((_, outcome)) = self.net.next_outcome() {
            self.log.push((self.ms, alloc::format!("{outcome:?}")));
        }
    }

    /// Every channel carries a heartbeat here, since none looks into a request.
    fn call(&mut self, call: Call) {
        let now = at(self.ms);
        let request = BrokerHeartbeatRequest::default();
        match call {
            Call::Fetcher(_) | Call::Verify(_) => {
                self.net.call(now, &mut self.out, Peer::Broker(2), &request, 0, call)
            }
            _ => self.net.call_controller(now, &mut self.out, &request, 0, call),
        }
        self.record();
    }

    fn accept(&mut self) {
        self.net.on_connected(at(self.ms), &mut self.out, self.last_conn);
        self.record();
    }

    fn refuse(&mut self) {
        self.net.on_closed(at(self.ms), &mut self.out, self.last_conn, ConnError::Reset);
        self.record();
    }

    fn respond(&mut self, error: ErrorCode) {
        let (conn, key, version, id) = self.last_sent;
        let error_code = error.0;
        let frame = match key {
            ApiKey::ApiVersions => {
                encode_response(key, version, id, &ApiVersionsResponse { error_code, ..Default::default() })
            }
            _ => encode_response(
                key,
                version,
                id,
                &BrokerHeartbeatResponse { error_code, ..Default::default() },
            ),
        };
        let frame = frame.unwrap();
        let received = self.net.frame(at(self.ms), &mut self.out, conn, &mut frame.slice(4, frame.len() - 4));
        if matches!(received, Received::Response { .. }) {
            self.log.push((self.ms, "Response".into()));
        }
        self.record();
    }

    /// Opens the connection of a channel with one successful request.
    fn warm_up(&mut self, call: Call) {
        self.call(call);
        self.accept();
        while self.log.last().unwrap().1 != "Response" {
            self.respond(ErrorCode::NONE);
        }
        self.log.clear();
    }

    fn run_until(&mut self, end_ms: u64) {
        while let Some(due) = self.net.deadline().filter(|due| *due <= at(end_ms).mono) {
            self.ms = due.0.div_ceil(1_000_000);
            self.net.on_timer(at(self.ms), &mut self.out);
            self.record();
        }
        self.ms = end_ms;
    }

    fn take_log(&mut self) -> Vec<String> {
        self.log.drain(..).map(|(ms, text)| alloc::format!("{ms} {text}")).collect()
    }
}

#[test]
fn a_connection_begins_with_api_versions_and_carries_one_request_at_a_time() {
    let mut bench = Bench::new(1, &[]);
    bench.call(FORWARD);
    bench.call(FORWARD);
    bench.accept();
    assert_eq!(bench.take_log(), ["0 connect to controller-101", "0 ApiVersions"]);

    bench.respond(ErrorCode::NONE);
    assert_eq!(bench.take_log(), ["0 BrokerHeartbeat"]);
    bench.respond(ErrorCode::NONE);
    bench.respond(ErrorCode::NONE);
    assert_eq!(bench.take_log(), ["0 Response", "0 BrokerHeartbeat", "0 Response"]);
}

#[test]
fn an_error_of_api_versions_closes_the_connection() {
    let mut bench = Bench::new(1, &[]);
    bench.call(VERIFY);
    bench.accept();
    bench.respond(ErrorCode::INVALID_REQUEST);
    assert_eq!(bench.take_log(), ["0 connect to broker-2", "0 ApiVersions", "0 close", "0 Disconnected"]);
}

#[test]
fn a_wrong_correlation_id_closes_the_connection() {
    let mut bench = Bench::new(1, &[]);
    bench.warm_up(FETCH);
    bench.call(FETCH);
    bench.last_sent.3 += 1;
    bench.respond(ErrorCode::NONE);
    assert_eq!(bench.take_log(), ["0 BrokerHeartbeat", "0 close", "0 Disconnected"]);
}

#[test]
fn a_channel_keeps_its_controller_until_a_request_fails() {
    let mut bench = Bench::new(1, &[]);
    bench.net.set_active_controller(Some(102));
    bench.call(ALTER_PARTITION);
    bench.accept();
    bench.run_until(31 * SECOND);
    assert_eq!(
        bench.take_log(),
        ["0 connect to controller-101", "0 ApiVersions", "30030 close", "30030 connect to controller-102"]
    );
}

#[test]
fn not_controller_is_repeated_at_the_new_leader() {
    let mut bench = Bench::new(1, &[]);
    bench.warm_up(HEARTBEAT);
    bench.net.set_active_controller(Some(102));
    bench.call(HEARTBEAT);
    bench.respond(ErrorCode::NOT_CONTROLLER);
    bench.accept();
    bench.respond(ErrorCode::NONE);
    bench.respond(ErrorCode::NONE);
    let expected =
        ["0 BrokerHeartbeat", "0 close", "0 connect to controller-102", "0 ApiVersions", "0 BrokerHeartbeat"];
    assert_eq!(bench.take_log(), [&expected[..], &["0 Response"]].concat());
}

#[test]
fn a_request_without_a_controller_ends_at_the_retry_limit() {
    let mut bench = Bench::new(1, &[]);
    bench.net.set_active_controller(None);
    bench.call(FORWARD);
    bench.refuse();
    bench.log.clear();
    bench.run_until(100 * SECOND);
    assert!(matches!(&bench.log[..], [(60_000..60_200, text)] if text == "TimedOut"), "{:?}", bench.log);
}

#[test]
fn a_heartbeat_waits_one_interval_and_before_kafka_4_half_a_session() {
    let mut bench = Bench::new(1, &[("broker.heartbeat.interval.ms", "1000")]);
    bench.warm_up(HEARTBEAT);
    bench.call(HEARTBEAT);
    bench.run_until(10 * SECOND);
    assert_eq!(bench.take_log(), ["0 BrokerHeartbeat", "1001 close", "1001 TimedOut"]);

    let mut config = config_with(&[]);
    config.release = Release::nearest((3, 9));
    assert_eq!(Policy::of(ChannelId::Heartbeat, &config).response_timeout, Nanos::from_millis(4_500));
}

#[test]
fn the_replica_socket_timeout_limits_only_the_wait_for_a_connection() {
    let mut bench = Bench::new(1, &[("replica.socket.timeout.ms", "3000")]);
    bench.warm_up(FETCH);
    bench.call(FETCH);
    bench.run_until(40 * SECOND);
    assert_eq!(bench.take_log(), ["0 BrokerHeartbeat", "30030 close", "30030 Disconnected"]);

    bench.call(FETCH);
    bench.run_until(44 * SECOND);
    assert_eq!(bench.take_log(), ["40000 connect to broker-2", "43003 close", "43003 Disconnected"]);
}

#[test]
fn a_fetcher_that_is_connected_lets_a_request_wait_for_the_one_before() {
    let mut bench = Bench::new(1, &[("replica.socket.timeout.ms", "3000")]);
    bench.warm_up(FETCH);
    bench.call(FETCH);
    bench.call(FETCH);
    bench.run_until(10 * SECOND);
    bench.respond(ErrorCode::NONE);
    assert_eq!(bench.take_log(), ["0 BrokerHeartbeat", "10000 Response", "10000 BrokerHeartbeat"]);
}

#[test]
fn a_second_request_delays_the_timeout_of_the_first() {
    let mut bench = Bench::new(1, &[]);
    bench.warm_up(VERIFY);
    bench.call(VERIFY);
    bench.run_until(20 * SECOND);
    bench.call(VERIFY);
    bench.run_until(60 * SECOND);
    assert_eq!(
        bench.take_log(),
        ["0 BrokerHeartbeat", "50030 close", "50030 Disconnected", "50030 Disconnected"]
    );
}

#[test]
fn a_request_during_the_reconnect_backoff_fails_at_its_end() {
    let mut bench = Bench::new(1, &[]);
    bench.call(VERIFY);
    bench.refuse();
    bench.call(VERIFY);
    bench.run_until(100);
    bench.call(VERIFY);
    assert_eq!(
        bench.take_log(),
        ["0 connect to broker-2", "0 Disconnected", "51 Disconnected", "100 connect to broker-2"]
    );
}

#[test]
fn a_request_to_an_unknown_peer_fails_after_the_backoff() {
    let mut bench = Bench::new(1, &[]);
    bench.net.remove_endpoint(Peer::Broker(2));
    bench.call(VERIFY);
    bench.run_until(100);
    assert_eq!(bench.take_log(), ["51 Disconnected"]);
}

/// Returns the timeout in milliseconds of the attempt to connect that follows `refusals` refused ones.
fn setup_timeout_ms(call: &Call, seed: u64, refusals: u64) -> u64 {
    let mut bench = Bench::new(seed, &[("request.timeout.ms", "60000")]);
    for attempt in 1..=refusals {
        bench.call(call.clone());
        bench.refuse();
        bench.run_until(attempt * SECOND);
    }
    bench.call(call.clone());
    bench.log.clear();
    bench.run_until(60 * SECOND);
    bench.log[0].0 - refusals * SECOND
}

/// The ranges are those of Kafka's `ClusterConnectionStates`.
#[test]
fn the_setup_timeout_has_jitter_and_doubles_with_each_failed_attempt_except_for_a_fetcher() {
    for (call, refusals, least, most) in [
        (VERIFY, 0, 8_000, 12_100),
        (VERIFY, 1, 16_000, 24_100),
        (VERIFY, 2, 24_000, 30_100),
        (FETCH, 2, 8_000, 12_100),
    ] {
        let timeouts = Vec::from_iter((0..40).map(|seed| setup_timeout_ms(&call, seed, refusals)));
        let low = *timeouts.iter().min().unwrap();
        let high = *timeouts.iter().max().unwrap();
        assert!((least..least + SECOND).contains(&low), "{refusals} refusals: {low}");
        assert!((most - SECOND..=most).contains(&high), "{refusals} refusals: {high}");
    }
}

#[test]
fn a_channel_that_is_shut_down_drops_its_requests() {
    let mut bench = Bench::new(1, &[]);
    bench.call(HEARTBEAT);
    bench.net.shut_down_channel(at(0), &mut bench.out, ChannelId::Heartbeat);
    bench.record();
    bench.run_until(100 * SECOND);
    assert_eq!(bench.take_log(), ["0 connect to controller-101", "0 close"]);
}

#[test]
fn timeouts_of_zero_let_time_pass() {
    let mut bench = Bench::new(1, &[("request.timeout.ms", "0"), ("controller.socket.timeout.ms", "0")]);
    bench.call(FETCH);
    bench.accept();
    bench.call(ALTER_PARTITION);
    bench.run_until(100);
    assert!(bench.take_log().contains(&"1 Disconnected".into()));
}
