//! A scripted cluster for tests: frames in, frames out, virtual time. One topic, `t`; brokers `broker-1:9092` ….
//!
//! The cluster keeps real logs of the batches it accepts and responds like Kafka, unless the test injects
//! faults: a broker may be down or unresponsive, and a rule may reject chosen requests or break their
//! connection.

// Tests and benchmarks include this file by its path, so its modules need explicit paths too.
mod answers;
mod partition;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use codecs::StdCodecs;
use rand_core::SeedableRng as _;
use wire::batch::{BatchBuilder, BatchOptions};
use wire::error::ErrorCode;
use wire::frame::{RequestHeader, encode_response};
use wire::messages::InitProducerIdRequest;
use wire::messages::fetch_request::FetchRequest;
use wire::messages::list_offsets_request::ListOffsetsRequest;
use wire::messages::metadata_request::MetadataRequest;
use wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use wire::messages::produce_request::ProduceRequest;
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Nanos, Now};
use wire::sorted::SortedMap;
use wire::{ApiKey, Codecs, Message, Reader, Rope, Uuid};

use crate::event::{ClientEvent, FailureOutcome, SubmittedMessage};
use crate::io::{Input, Output, Outputs};
use crate::random::below;
use crate::{Process, Rng};
pub use partition::Partition;

pub const TOPIC: &str = "t";
pub const TOPIC_ID: Uuid = Uuid([7; 16]);
const LATENCY: Nanos = Nanos::from_millis(1);
const WALL_AT_START: i64 = 1_767_225_600_000;

/// A partition in a fetch: index, topic id and offset.
type FetchedPartition = (i32, Uuid, i64);

/// Treatment of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestAction {
    /// Apply the request and respond.
    Respond,
    /// Do not apply the request; respond with this error.
    Reject(ErrorCode),
    /// Apply the request, but respond with this error.
    ApplyWithError(ErrorCode),
    /// Apply the request, then break the connection.
    ApplyAndDisconnect,
    /// Break the connection without applying the request.
    Disconnect,
}

/// A received request, as passed to rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeenRequest {
    pub at: Instant,
    pub node: i32,
    pub key: ApiKey,
    pub version: i16,
}

pub trait Machine {
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs);
    fn deadline(&self) -> Option<Instant>;
}

impl Machine for Process {
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        Process::handle(self, now, input, codecs, out);
    }
    fn deadline(&self) -> Option<Instant> {
        Process::deadline(self)
    }
}

enum Due {
    ToBroker {
        conn: ConnId,
        frame: Rope,
    },
    ToClient {
        input: Input,
    },
    Fetch {
        conn: ConnId,
        node: i32,
        version: i16,
        correlation: i32,
        wanted: Vec<FetchedPartition>,
        session: i32,
    },
}

/// Overrides an API: takes version, correlation id and body, and returns a complete response frame, or `None`
/// for no response.
pub type Handler = Box<dyn FnMut(i16, i32, &mut Reader<'_>) -> Option<Rope>>;

/// Chooses the treatment of each request.
pub type Rule = Box<dyn FnMut(&SeenRequest) -> RequestAction>;

/// The cluster, the clock, and a record of the client's outputs.
pub struct FakeCluster {
    pub now: Instant,
    pub partitions: Vec<Partition>,
    pub topic_exists: bool,
    /// Changes when the topic is recreated.
    pub topic_id: Uuid,
    pub down: Vec<i32>,
    /// Brokers that are missing from Metadata responses, even if they still serve clients.
    pub fenced: Vec<i32>,
    /// Brokers that accept nothing and never respond.
    pub unresponsive: Vec<i32>,
    pub brokers: i32,
    pub sessions: bool,
    /// Preferred read replica that leaders return to consumers.
    pub preferred_replica: Option<i32>,
    pub versions: SortedMap<ApiKey, (i16, i16)>,
    /// Finalized features that brokers report.
    pub finalized: Vec<(&'static str, i16)>,
    pub rule: Rule,
    pub handlers: SortedMap<ApiKey, Handler>,
    /// If set, corrupts every third response.
    pub mangle: Option<Rng>,
    pub next_producer_id: i64,
    pub first_producer_epoch: i16,
    /// Whether Produce responses have the log start offset. A leader that has just lost its partition sends -1.
    pub reports_log_start: bool,
    pub seen: Vec<SeenRequest>,
    pub events: Vec<(Instant, ClientEvent)>,
    pub exit: Option<i32>,
    pub stdout: String,
    pub stderr: String,
    /// Digest of all outputs of the client.
    pub trace: Vec<u8>,
    conns: SortedMap<ConnId, i32>,
    due: alloc::collections::BTreeMap<(Instant, u64), Due>,
    next: u64,
    fetch_sessions: SortedMap<i32, SortedMap<i32, (Uuid, i64)>>,
    /// Requests queued behind a parked Fetch, since a broker responds in order.
    held: SortedMap<ConnId, Vec<Rope>>,
    out: Outputs,
}

pub fn rng(seed: u64) -> Rng {
    Rng::seed_from_u64(seed)
}

pub fn bootstrap() -> Vec<Endpoint> {
    vec![Endpoint::new("broker-1", 9092)]
}

pub fn ms(ms: u64) -> Instant {
    Instant(0).plus_millis(ms)
}

impl FakeCluster {
    /// Creates brokers 1, 2, …; partition `p` is led by broker `p % brokers + 1`.
    pub fn new(brokers: i32, partitions: i32) -> FakeCluster {
        let partition = |p: i32| Partition {
            leader: p % brokers + 1,
            epoch: 0,
            log: Vec::new(),
            start: 0,
            epochs: Vec::new(),
            max_message_bytes: usize::MAX,
        };
        FakeCluster {
            now: Instant(0),
            partitions: (0..partitions).map(partition).collect(),
            topic_exists: true,
            topic_id: TOPIC_ID,
            down: Vec::new(),
            fenced: Vec::new(),
            unresponsive: Vec::new(),
            brokers,
            sessions: true,
            preferred_replica: None,
            versions: SortedMap::new(),
            finalized: Vec::new(),
            rule: Box::new(|_| RequestAction::Respond),
            handlers: SortedMap::new(),
            mangle: None,
            next_producer_id: 1000,
            first_producer_epoch: 0,
            reports_log_start: false,
            seen: Vec::new(),
            events: Vec::new(),
            exit: None,
            stdout: String::new(),
            stderr: String::new(),
            trace: Vec::new(),
            conns: SortedMap::new(),
            due: alloc::collections::BTreeMap::new(),
            next: 0,
            fetch_sessions: SortedMap::new(),
            held: SortedMap::new(),
            out: Outputs::new(0),
        }
    }

    /// Appends the values to a partition as one batch in its current epoch.
    pub fn produce(&mut self, partition: usize, values: &[&str]) {
        let mut builder = BatchBuilder::new();
        let now_ms = WALL_AT_START + self.now.0 as i64 / 1_000_000;
        for value in values {
            builder.append(now_ms, None, Some(value.as_bytes()), &[]);
        }
        let batch = builder.finish(&StdCodecs, &BatchOptions::default()).unwrap();
        self.partitions[partition].append(&Rope::from(batch));
    }

    pub fn start(&mut self, machine: &mut dyn Machine) {
        self.input(machine, Input::Start);
    }

    pub fn stop(&mut self, machine: &mut dyn Machine) {
        self.input(machine, Input::Stop);
    }

    /// Advances time to `until`.
    pub fn run(&mut self, machine: &mut dyn Machine, until: Instant) {
        let mut steps = 0;
        loop {
            steps += 1;
            assert!(steps < 1_000_000, "livelock at {:?}: {:?}", self.now, self.seen.last());
            let event = self.due.first_key_value().map(|(&(at, _), _)| at);
            let timer = machine.deadline().map(|at| at.max(self.now));
            match (event, timer) {
                (Some(at), timer) if at <= until && timer.is_none_or(|timer| at <= timer) => {
                    self.now = at;
                    let (_, due) = self.due.pop_first().unwrap();
                    self.deliver(machine, due);
                }
                (_, Some(at)) if at <= until => {
                    self.now = at;
                    self.input(machine, Input::Timer);
                }
                _ => break,
            }
        }
        self.now = until;
    }

    /// Kills a broker, which resets its connections.
    pub fn kill(&mut self, node: i32) {
        self.down.push(node);
        let dead: Vec<ConnId> =
            self.conns.iter().filter(|&(_, &to)| to == node).map(|(&conn, _)| conn).collect();
        for conn in dead {
            self.reset_connection(conn);
        }
    }

    pub fn count(&self, key: ApiKey) -> usize {
        self.seen.iter().filter(|seen| seen.key == key).count()
    }

    /// Returns number, offset and partition of each acknowledged message; `-1` for an unknown offset.
    pub fn acked(&self) -> Vec<(u64, i64, i32)> {
        let mut acked = Vec::new();
        for (_, event) in &self.events {
            if let ClientEvent::BatchAcked { partition, base_offset, records, .. } = event {
                for (i, made) in records.iter().enumerate() {
                    let offset = if *base_offset < 0 { -1 } else { base_offset + i as i64 };
                    acked.push((made.number, offset, partition.partition));
                }
            }
        }
        acked
    }

    pub fn failed(&self) -> Vec<(u64, FailureOutcome, ErrorCode, String)> {
        let mut failed = Vec::new();
        for (_, event) in &self.events {
            if let ClientEvent::BatchFailed { error, message, fate: outcome, records, .. } = event {
                let to_failure = |made: &SubmittedMessage| (made.number, *outcome, *error, message.clone());
                failed.extend(records.iter().map(to_failure));
            }
        }
        failed
    }

    /// Returns offset and message number of each record polled from a partition.
    pub fn polled(&self, partition: i32) -> Vec<(i64, u32)> {
        let mut polled = Vec::new();
        for (_, event) in &self.events {
            if let ClientEvent::Polled(event) = event
                && event.partition.partition == partition
            {
                polled.extend(event.records.iter().map(|record| (record.offset, record.message.number)));
            }
        }
        polled
    }

    pub fn input(&mut self, machine: &mut dyn Machine, input: Input) {
        let wall_ms = WALL_AT_START + self.now.since(Instant(0)).as_millis() as i64;
        machine.handle(Now { mono: self.now, wall_ms }, input, &StdCodecs, &mut self.out);
        for output in core::mem::take(&mut self.out.items) {
            self.trace.extend_from_slice(format!("{:?} {output:?}\n", self.now).as_bytes());
            self.execute(output);
        }
    }

    fn execute(&mut self, output: Output) {
        match output {
            Output::Connect { conn, to, .. } => {
                let node = to.host.strip_prefix("broker-").and_then(|id| id.parse().ok());
                let Some(node) = node.filter(|node| (1..=self.brokers).contains(node)) else {
                    let input = Input::ConnectFailed { conn, reason: ConnError::UnknownHost };
                    return self.schedule(LATENCY, Due::ToClient { input });
                };
                if self.unresponsive.contains(&node) {
                    return;
                }
                let input = if self.down.contains(&node) {
                    Input::ConnectFailed { conn, reason: ConnError::Refused }
                } else {
                    self.conns.insert(conn, node);
                    Input::Connected { conn }
                };
                self.schedule(LATENCY, Due::ToClient { input });
            }
            Output::Send { conn, frame } => self.schedule(LATENCY, Due::ToBroker { conn, frame }),
            Output::Close { conn } => drop(self.conns.remove(&conn)),
            Output::Event(event) => self.events.push((self.now, event)),
            Output::Stdout(text) => self.stdout.push_str(&text),
            Output::StdoutBytes(bytes) => self.stdout.push_str(&bytes.escape_ascii().to_string()),
            Output::Stderr(text) => self.stderr.push_str(&text),
            Output::Exit { code } => self.exit = Some(code),
        }
    }

    fn schedule(&mut self, after: Nanos, due: Due) {
        self.next += 1;
        self.due.insert((self.now + after, self.next), due);
    }

    fn reset_connection(&mut self, conn: ConnId) {
        self.held.remove(&conn);
        if self.conns.remove(&conn).is_some() {
            self.schedule(LATENCY, Due::ToClient { input: Input::Closed { conn, reason: ConnError::Reset } });
        }
    }

    fn deliver(&mut self, machine: &mut dyn Machine, due: Due) {
        match due {
            Due::ToClient { mut input } => {
                if let (Some(rng), Input::Frame { frame, .. }) = (&mut self.mangle, &mut input) {
                    mangle(frame, rng);
                }
                let dead = match &input {
                    Input::Frame { conn, .. } => !self.conns.contains_key(conn),
                    _ => false,
                };
                if !dead {
                    self.input(machine, input);
                }
            }
            Due::ToBroker { conn, frame } => {
                let Some(&node) = self.conns.get(&conn) else { return };
                if let Some(held) = self.held.get_mut(&conn) {
                    held.push(frame);
                } else if !self.unresponsive.contains(&node) {
                    self.request(conn, node, &frame);
                }
            }
            Due::Fetch { conn, node, version, correlation, wanted, session } => {
                let response = self.fetch_response(node, version, &wanted, session);
                self.respond(conn, ApiKey::Fetch, version, correlation, &response);
                for frame in self.held.remove(&conn).unwrap_or_default() {
                    self.deliver(machine, Due::ToBroker { conn, frame });
                }
            }
        }
    }

    fn request(&mut self, conn: ConnId, node: i32, frame: &Rope) {
        let frame = frame.slice(4, frame.len() - 4);
        let mut r = Reader::new(&frame);
        let header = RequestHeader::decode(&mut r).unwrap();
        let (key, version) = (header.key().unwrap(), header.api_version);
        let seen = SeenRequest { at: self.now, node, key, version };
        self.seen.push(seen);
        let action = (self.rule)(&seen);
        if action == RequestAction::Disconnect {
            return self.reset_connection(conn);
        }
        let correlation = header.correlation_id;
        if let Some(handler) = self.handlers.get_mut(&key) {
            if let Some(frame) = handler(version, correlation, &mut r) {
                let frame = frame.slice(4, frame.len() - 4);
                self.schedule(LATENCY, Due::ToClient { input: Input::Frame { conn, frame } });
            }
            return;
        }
        match key {
            ApiKey::ApiVersions => self.api_versions(conn, version, correlation),
            ApiKey::Metadata => {
                let request = MetadataRequest::decode(&mut r, version).unwrap();
                let response = self.metadata(&request, version);
                self.respond_unless(action, conn, key, version, correlation, &response);
            }
            ApiKey::Produce => {
                let request = ProduceRequest::decode(&mut r, version).unwrap();
                r.finish().unwrap();
                let response = self.produce_response(node, &request, version, action);
                if request.acks != 0 {
                    self.respond_unless(action, conn, key, version, correlation, &response);
                }
            }
            ApiKey::InitProducerId => {
                let request = InitProducerIdRequest::decode(&mut r, version).unwrap();
                assert_eq!(request.transactional_id, None);
                let response = self.producer_id(action);
                self.respond_unless(action, conn, key, version, correlation, &response);
            }
            ApiKey::Fetch => {
                let request = FetchRequest::decode(&mut r, version).unwrap();
                self.fetch(conn, node, &request, version, correlation, action);
            }
            ApiKey::ListOffsets => {
                let request = ListOffsetsRequest::decode(&mut r, version).unwrap();
                let response = self.list_offsets(node, &request, action);
                self.respond_unless(action, conn, key, version, correlation, &response);
            }
            ApiKey::OffsetForLeaderEpoch => {
                let request = OffsetForLeaderEpochRequest::decode(&mut r, version).unwrap();
                let response = self.epoch_ends(node, &request);
                self.respond_unless(action, conn, key, version, correlation, &response);
            }
            other => panic!("the scripted broker does not support {other}"),
        }
        if action == RequestAction::ApplyAndDisconnect {
            self.reset_connection(conn);
        }
    }

    fn respond_unless<'a, M: Message<'a>>(
        &mut self,
        action: RequestAction,
        conn: ConnId,
        key: ApiKey,
        version: i16,
        correlation: i32,
        response: &M,
    ) {
        if action != RequestAction::ApplyAndDisconnect {
            self.respond(conn, key, version, correlation, response);
        }
    }

    pub fn respond<'a, M: Message<'a>>(
        &mut self,
        conn: ConnId,
        key: ApiKey,
        version: i16,
        correlation: i32,
        response: &M,
    ) {
        let frame = encode_response(key, version, correlation, response).unwrap();
        let frame = frame.slice(4, frame.len() - 4);
        self.schedule(LATENCY, Due::ToClient { input: Input::Frame { conn, frame } });
    }
}

/// Flips bits in, or truncates, every third frame.
fn mangle(frame: &mut Rope, rng: &mut Rng) {
    let mut bytes = frame.to_bytes().to_vec();
    // Keep the correlation id intact so that the rest of the frame is parsed.
    if below(rng, 3) > 0 || bytes.len() <= 4 {
        return;
    }
    let at = 4 + below(rng, bytes.len() as u64 - 4) as usize;
    match below(rng, 4) {
        0 => bytes.truncate(at),
        1 => bytes[at] = 0xff,
        _ => bytes[at] ^= 1 << below(rng, 8),
    }
    *frame = Rope::from(bytes::Bytes::from(bytes));
}

/// Builds settings from key-value pairs.
pub fn settings(pairs: &[(&str, &str)]) -> SortedMap<String, String> {
    pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
}

/// Returns the topic name in the form that specs take.
pub fn topic() -> Arc<str> {
    TOPIC.into()
}
