//! Plays a script as the frames of a program and of a cluster with one partition in each topic.
//!
//! A script is a list of acts, separated by semicolons, of which each takes 0.1 s. `2:` selects the second instance,
//! and `db:` another program, which has no delivery.
//! The input `shop-N` is at offset N of `orders-0`, and all inputs have one key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::event::PartitionState;
use checkers::evidence::real_nodes::ReadLog;
use checkers::evidence::settings::Settings;
use checkers::handling::DependencyFault;
use checkers::history::FinalRead;
use checkers::ledger::{Writer, WriterKind};
use checkers::suite::{Checkers, LogState, Settlement};
use checkers::translation::CheckerInput;
use checkers::{Checker, Detail, ExemptionKind, Observation};
use client::WholeRecord;
use codecs::StdCodecs;
use scenario::builtin::Report;
use scenario::program::Delivery;
use wire::batch::{BatchBuilder, BatchOptions};
use wire::frame::{encode_any_request, encode_any_response};
use wire::messages::*;
use wire::sans_io::{ConnId, Nanos};
use wire::{Compression, ErrorCode, Rope, TopicPartition, Uuid};
use world::{ProcEvent, ProcId, ProgramEvent, SimEventKind, SimTime};

use crate::verdict::{DownBroker, Ending, GroupRead, ProgramVerdict, Programs, Situation, Wait};

const STEP: Nanos = Nanos::from_millis(100);
const PROCESSES: [&str; 3] = ["billing", "billing.2", "db"];
const ORDERS: Uuid = Uuid([1; 16]);
const INVOICES: Uuid = Uuid([2; 16]);

/// Builds a message with the given fields, and defaults in the others.
macro_rules! with {
    ($($kind:ident)::+ { $($field:ident: $value:expr),* $(,)? }) => {{
        let mut message = $($kind)::+::default();
        $(message.$field = $value;)*
        message
    }};
}

/// The versions of requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    /// The oldest that have transactions, with names of topics and the classic group protocol.
    Old,
    /// The latest, with topic ids, fetch sessions, compression and KIP-848.
    New,
}

pub struct Lab {
    pub programs: Programs,
    /// They take the cluster for real nodes, of which they know only the responses and the final read.
    checkers: Checkers,
    /// Every frame so far.
    pub events: Vec<SimEventKind>,
    pub reads: Vec<GroupRead>,
    /// The number of times that the wait has asked for the results command.
    pub command_runs: u64,
    /// The topic of `send` and `consume`, which `to` changes. Only the old dialect has other topics than `invoices`.
    topic: String,
    /// The topic of each entry of `log`. All topics share one sequence of offsets.
    topics: Vec<String>,
    dialect: Dialect,
    now: SimTime,
    process: Arc<str>,
    running: BTreeSet<Arc<str>>,
    /// The words that `set` has switched on.
    settings: BTreeSet<String>,
    correlation_id: i32,
    inputs: i64,
    aborted_input: Option<i64>,
    /// The offset at which the final read finds another input than the one that was fetched.
    replaced_input: Option<i64>,
    broker: i32,
    /// The sequence number of the next batch, if it is not its offset.
    sequence: Option<i32>,
    /// The name in the ApiVersions request before each Produce request.
    library: Option<String>,
    /// The result topic. An entry is `None` if its record is aborted or gone.
    log: Vec<Option<WholeRecord>>,
    transaction: Vec<(usize, WholeRecord)>,
    /// The acts that `after` has put off, each with its time from the start of the wait.
    later: Vec<(Nanos, String)>,
}

fn record(offset: i64, value: &str) -> WholeRecord {
    WholeRecord { offset, create_time: Some(0), key: b"k".to_vec(), value: value.into(), headers: Vec::new() }
}

fn checkers() -> Checkers {
    let text = r#"{
        "cluster": { "brokers": 2, "config": { "unclean.leader.election.enable": true } },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "1/s" } } },
        "steps": [{ "wait": "1s" }]
    }"#;
    let file = scenario::parse("test.json".as_ref(), text.to_owned()).unwrap();
    let scenario = file.variant(None).unwrap();
    let mut checkers = Checkers::of_recording(&scenario);
    checkers.settings = Settings::from_scenario(&scenario);
    for (index, name) in (0..).zip(PROCESSES) {
        let writer = Writer { process: name.into(), client: name.into(), kind: WriterKind::Program };
        checkers.ledger.register(ProcId(index), writer);
    }
    checkers
}

fn error_code(name: &str) -> i16 {
    (1..128).find(|code| ErrorCode::from(*code).name() == name).unwrap_or(0)
}

/// `types` has a letter for each offset: gap, accept, release (`l`), reject or renew (`n`).
fn acknowledgements(first_offset: i64, types: &str) -> share_fetch_request::AcknowledgementBatch {
    let mut acknowledge_types: Vec<i8> = types.chars().map(|it| "galrn".find(it).unwrap() as i8).collect();
    if acknowledge_types.iter().all(|it| *it == acknowledge_types[0]) {
        acknowledge_types.truncate(1);
    }
    let last_offset = first_offset + types.len() as i64 - 1;
    share_fetch_request::AcknowledgementBatch { first_offset, last_offset, acknowledge_types }
}

impl Lab {
    pub fn play(dialect: Dialect, delivery: Delivery, inputs: i64, script: &str) -> Lab {
        let mut lab = Lab {
            programs: Programs::new(
                vec!["shop".to_owned()],
                vec![("billing".to_owned(), Some(delivery)), ("db".to_owned(), None)],
            ),
            checkers: checkers(),
            events: Vec::new(),
            reads: Vec::new(),
            dialect,
            command_runs: 0,
            topic: "invoices".to_owned(),
            topics: Vec::new(),
            now: SimTime::ZERO,
            process: "billing".into(),
            running: BTreeSet::new(),
            settings: BTreeSet::new(),
            correlation_id: 0,
            inputs,
            aborted_input: None,
            replaced_input: None,
            broker: 1,
            sequence: None,
            library: None,
            log: Vec::new(),
            transaction: Vec::new(),
            later: Vec::new(),
        };
        lab.start();
        lab.play_on(script);
        lab
    }

    pub fn play_on(&mut self, script: &str) {
        for act in script.split(';').map(str::trim) {
            let (process, act) = act.strip_prefix("2:").map_or(("billing", act), |act| ("billing.2", act));
            let (process, act) = act.strip_prefix("db:").map_or((process, act), |act| ("db", act));
            self.process = process.into();
            self.now = self.now + STEP;
            self.act(&act.split_whitespace().collect::<Vec<_>>());
        }
    }

    /// Records a report of the HTTP client about an input.
    fn report(&mut self, input: &str, report: impl Fn(u64) -> Report) {
        let message = checkers::history::Message { client: 0, number: input.parse().unwrap() };
        let Programs { shared, journals, .. } = &mut self.programs;
        shared.tick(self.now);
        journals[0].on_http_report(shared, message, &report(message.number.into()));
    }

    fn act(&mut self, words: &[&str]) {
        let number = |word: &str| word.parse::<i64>().unwrap();
        match *words {
            ["set", ref settings @ ..] => {
                self.settings.extend(settings.iter().map(|word| (*word).to_owned()))
            }
            ["abort-input", offset] => self.aborted_input = Some(number(offset)),
            ["replace-input", offset] => self.replaced_input = Some(number(offset)),
            ["broker", id] => self.broker = number(id) as i32,
            ["lose-offsets"] => self.checkers.lose_committed_offsets(self.now),
            ["sequence", first] => self.sequence = Some(number(first) as i32),
            ["library", name] => self.library = Some(name.to_owned()),
            ["wait", seconds] => self.now = self.now + Nanos::from_secs(number(seconds) as u64),
            ["after", seconds, ref act @ ..] => {
                self.later.push((Nanos::from_secs(number(seconds) as u64), act.join(" ")))
            }
            ["metadata", "failed", error] => self.failed_metadata(error_code(error)),
            ["metadata", partitions] => self.metadata(number(partitions) as usize),
            ["start", "unconnected"] => self.emit(SimEventKind::Proc(ProcEvent::Started { incarnation: 1 })),
            ["dial", id] => {
                self.emit(SimEventKind::Program(ProgramEvent::Connecting { broker: number(id) as i32 }))
            }
            ["leave-down", id] => {
                let broker = DownBroker { id: number(id) as i32, name: format!("broker-{id}") };
                self.programs.set_down_brokers(vec![broker]);
            }
            ["start"] => self.start(),
            ["kill"] => self.end(ProcEvent::Killed),
            ["exit", code] => self.end(ProcEvent::Exited { code: number(code) as i32 }),
            ["pause"] => self.emit(SimEventKind::Proc(ProcEvent::Paused)),
            ["unpause"] => self.emit(SimEventKind::Proc(ProcEvent::Resumed)),
            ["term"] => self.emit(SimEventKind::Proc(ProcEvent::AskedToStop)),
            ["print", ref text @ ..] => self.emit(SimEventKind::Stdout(text.join(" ") + "\n")),
            ["fetch", from, to] => self.fetch(number(from), number(to)),
            ["acquire", from, to, count] => {
                self.share_fetch(Vec::new(), number(from)..number(to), number(count) as i16)
            }
            ["poll", first, types] => self.share_fetch(vec![acknowledgements(number(first), types)], 0..0, 0),
            ["ack", first, types, fate] => self.share_acknowledge(number(first), types, fate),
            ["send", value] => self.send(value, "acked"),
            ["send", value, fate] => self.send(value, fate),
            ["commit", offset] => self.commit(number(offset), "acked"),
            ["commit", offset, fate] => self.commit(number(offset), fate),
            ["offsets", offset] => self.commit_in_transaction(number(offset)),
            ["end", outcome] => self.end_transaction(outcome),
            ["resume", "failed", error] => {
                let error_code = error_code(error);
                let groups =
                    vec![with!(offset_fetch_response::OffsetFetchResponseGroup { error_code: error_code })];
                self.fetch_offsets(match self.dialect {
                    Dialect::Old => with!(OffsetFetchResponse { error_code: error_code }),
                    Dialect::New => with!(OffsetFetchResponse { groups: groups }),
                });
            }
            ["resume", offset] => self.resume(number(offset)),
            ["latest", offset] => self.latest(number(offset)),
            ["to", topic] => self.topic = topic.to_owned(),
            ["consume"] => _ = self.programs.journals[0].reads.topics.insert(self.topic.as_str().into()),
            ["rows", ref lines @ ..] => {
                let sink = self.programs.journals[0].sinks().len() - 1;
                self.programs.on_results(
                    0,
                    sink,
                    self.now,
                    lines.iter().map(|line| (*line).to_owned()).collect(),
                );
            }
            ["call", body, status] => {
                let Programs { shared, journals, .. } = &mut self.programs;
                shared.tick(self.now);
                journals[0].on_stub_request(shared, "payments", &record(0, body), number(status) as u16)
            }
            ["request", input] => self.report(input, |number| Report::Sent {
                number,
                to: "billing".to_owned(),
                request: Default::default(),
            }),
            ["answer", input, status] => self.report(input, |number| Report::Answered {
                number,
                status: status.parse().unwrap(),
                headers: Vec::new(),
                body: String::new(),
                is_truncated: false,
            }),
            ["lose-commit"] => self.programs.on_intercept(
                &self.process,
                &"db".into(),
                self.now,
                DependencyFault::CommitResponseLost,
            ),
            ["join"] => self.join(),
            ["assign-nothing"] => self.exchange(
                AnyRequest::SyncGroup(SyncGroupRequest::default()),
                Some(AnyResponse::SyncGroup(SyncGroupResponse::default())),
            ),
            ["join", "failed"] => self.exchange(
                AnyRequest::JoinGroup(with!(JoinGroupRequest { rebalance_timeout_ms: 5_000 })),
                None,
            ),
            ["leave"] => self.exchange(AnyRequest::LeaveGroup(LeaveGroupRequest::default()), None),
            _ => panic!("unknown act {words:?}"),
        }
    }

    fn has(&self, setting: &str) -> bool {
        self.settings.contains(setting)
    }

    pub fn emit(&mut self, event: SimEventKind) {
        let effects =
            self.programs.on_event(usize::from(&*self.process == "db"), &self.process, self.now, &event);
        let writer = ProcId(PROCESSES.iter().position(|name| **name == *self.process).unwrap() as u32);
        for translated in effects.events {
            translated.report(&mut self.checkers, writer, &self.process, self.now);
        }
        self.reads.extend(effects.reads);
        self.events.push(event);
    }

    fn start(&mut self) {
        self.running.insert(self.process.clone());
        self.emit(SimEventKind::Proc(ProcEvent::Started { incarnation: 1 }));
        self.metadata(1);
    }

    fn metadata(&mut self, partitions: usize) {
        let topic = |name: &'static str, id| {
            let partitions = vec![Default::default(); partitions];
            with!(metadata_response::MetadataResponseTopic {
                name: Some(name.into()),
                topic_id: id,
                partitions: partitions
            })
        };
        let response =
            with!(MetadataResponse { topics: vec![topic("orders", ORDERS), topic("invoices", INVOICES)] });
        self.exchange(
            AnyRequest::Metadata(MetadataRequest::default()),
            Some(AnyResponse::Metadata(response)),
        );
    }

    fn failed_metadata(&mut self, error_code: i16) {
        let asked = with!(metadata_request::MetadataRequestTopic { name: Some("orders".into()) });
        let failed = with!(metadata_response::MetadataResponseTopic {
            name: Some("orders".into()),
            error_code: error_code
        });
        self.exchange(
            AnyRequest::Metadata(with!(MetadataRequest { topics: Some(vec![asked]) })),
            Some(AnyResponse::Metadata(with!(MetadataResponse { topics: vec![failed] }))),
        );
    }

    fn end(&mut self, event: ProcEvent) {
        self.running.remove(&self.process);
        self.transaction.clear();
        self.emit(SimEventKind::Proc(event));
    }

    /// Without a response, the connection is closed.
    fn exchange(&mut self, request: AnyRequest<'_>, response: Option<AnyResponse<'_>>) {
        let versions = request.key().info().versions;
        let version = match (self.dialect, &request) {
            (Dialect::New, _) | (_, AnyRequest::ApiVersions(_)) => versions.max,
            (Dialect::Old, AnyRequest::Produce(_)) => 3,
            (Dialect::Old, _) => versions.min.max(2).min(versions.max),
        };
        self.correlation_id += 1;
        let (conn, unframed) = (ConnId(1), |frame: Rope| frame.slice(4, frame.len() - 4));
        let frame =
            unframed(encode_any_request(version, self.correlation_id, Some("billing"), &request).unwrap());
        self.emit(SimEventKind::Program(ProgramEvent::Request { conn, broker: self.broker, frame }));
        let frame =
            response.map(|response| encode_any_response(version, self.correlation_id, &response).unwrap());
        self.emit(SimEventKind::Program(match frame {
            Some(frame) => ProgramEvent::Response { conn, frame: unframed(frame) },
            None => ProgramEvent::Closed { conn },
        }));
    }

    /// With `set clock`, each record has the time at which it is sent.
    fn timestamp(&self) -> i64 {
        if self.has("clock") { (self.now.0 / 1_000_000) as i64 } else { 0 }
    }

    fn batch(&self, value: &str, options: BatchOptions) -> bytes::Bytes {
        let mut builder = BatchBuilder::new();
        builder.append(self.timestamp(), Some(b"k"), Some(value.as_bytes()), &[]);
        let compression = if self.dialect == Dialect::New { Compression::Lz4 } else { Compression::None };
        builder.finish(&StdCodecs, &BatchOptions { compression, ..options }).unwrap()
    }

    fn fetch(&mut self, from: i64, to: i64) {
        use {fetch_request::*, fetch_response::*};
        let read_committed = !self.has("read-uncommitted");
        let partitions = vec![with!(FetchPartition { fetch_offset: from })];
        let topics =
            vec![with!(FetchTopic { topic: "orders".into(), topic_id: ORDERS, partitions: partitions })];
        let mut request = with!(FetchRequest { isolation_level: read_committed.into(), topics: topics });
        if self.dialect == Dialect::New {
            // The session's second request does not repeat the offset.
            self.exchange(
                AnyRequest::Fetch(request.clone()),
                Some(AnyResponse::Fetch(FetchResponse::default())),
            );
            request.topics.clear();
        }
        let mut records = Rope::new();
        for base_offset in from..to {
            let transactional = self.aborted_input == Some(base_offset);
            let options =
                BatchOptions { base_offset, transactional, producer_id: 9, ..BatchOptions::default() };
            records.push(self.batch(&format!("shop-{base_offset}"), options));
        }
        let aborted = self.aborted_input.filter(|_| read_committed && !self.has("unlisted"));
        let aborted = aborted.map(|first_offset| vec![AbortedTransaction { producer_id: 9, first_offset }]);
        let partitions = vec![with!(PartitionData { records: Some(records), aborted_transactions: aborted })];
        let topic = with!(FetchableTopicResponse {
            topic: "orders".into(),
            topic_id: ORDERS,
            partitions: partitions
        });
        let response = with!(FetchResponse { responses: vec![topic] });
        self.exchange(AnyRequest::Fetch(request), Some(AnyResponse::Fetch(response)));
    }

    /// The response has all inputs, of which it acquires only `offsets`.
    fn share_fetch(
        &mut self,
        batches: Vec<share_fetch_request::AcknowledgementBatch>,
        offsets: std::ops::Range<i64>,
        delivery_count: i16,
    ) {
        use {share_fetch_request::*, share_fetch_response::*};
        let partitions = vec![with!(FetchPartition { acknowledgement_batches: batches })];
        let topics = vec![FetchTopic { topic_id: ORDERS, partitions }];
        let request = with!(ShareFetchRequest { group_id: Some("g".into()), topics: topics });

        let mut records = Rope::new();
        for base_offset in 0..self.inputs {
            records.push(self.batch(
                &format!("shop-{base_offset}"),
                BatchOptions { base_offset, ..BatchOptions::default() },
            ));
        }
        let acquired =
            offsets.map(|at| AcquiredRecords { first_offset: at, last_offset: at, delivery_count });
        let partitions =
            vec![with!(PartitionData { records: Some(records), acquired_records: acquired.collect() })];
        let topics = vec![ShareFetchableTopicResponse { topic_id: ORDERS, partitions }];
        let response = with!(ShareFetchResponse { responses: topics, acquisition_lock_timeout_ms: 60_000 });
        self.exchange(AnyRequest::ShareFetch(request), Some(AnyResponse::ShareFetch(response)));
    }

    fn share_acknowledge(&mut self, first_offset: i64, types: &str, fate: &str) {
        use {share_acknowledge_request::*, share_acknowledge_response::*};
        let share_fetch_request::AcknowledgementBatch { last_offset, acknowledge_types, .. } =
            acknowledgements(first_offset, types);
        let batch = AcknowledgementBatch { first_offset, last_offset, acknowledge_types };
        let partitions = vec![with!(AcknowledgePartition { acknowledgement_batches: vec![batch] })];
        let topics = vec![AcknowledgeTopic { topic_id: ORDERS, partitions }];
        let request = with!(ShareAcknowledgeRequest { group_id: Some("g".into()), topics: topics });

        let partitions = vec![with!(PartitionData { error_code: error_code(fate) })];
        let topics = vec![ShareAcknowledgeTopicResponse { topic_id: ORDERS, partitions }];
        let response = AnyResponse::ShareAcknowledge(with!(ShareAcknowledgeResponse { responses: topics }));
        self.exchange(AnyRequest::ShareAcknowledge(request), (fate != "unanswered").then_some(response));
    }

    /// `fate` is `acked`, `gone` (acknowledged and then lost), `written` or `lost` (without a response), or an error.
    /// With `duplicate`, the batch has the sequence number of the previous one, and is acknowledged with its offset.
    fn send(&mut self, value: &str, fate: &str) {
        use {produce_request::*, produce_response::*};
        let value =
            value.parse::<u32>().map_or_else(|_| value.to_owned(), |n| format!(r#"{{"order":"shop-{n}"}}"#));
        if let Some(name) = self.library.clone() {
            let request = AnyRequest::ApiVersions(with!(ApiVersionsRequest {
                client_software_name: name.into(),
                client_software_version: "1.2".into()
            }));
            self.exchange(request, Some(AnyResponse::ApiVersions(ApiVersionsResponse::default())));
        }
        let (transactional, offset) =
            (self.has("transactional"), self.log.len() - usize::from(fate == "duplicate"));
        let producer_id = if self.has("not-idempotent") { -1 } else { 7 };
        let options = BatchOptions {
            transactional,
            producer_id,
            producer_epoch: BatchOptions::default().producer_epoch + i16::from(self.has("new-epoch")),
            base_sequence: self.sequence.take().unwrap_or(offset as i32),
            ..BatchOptions::default()
        };
        let partition_data =
            vec![with!(PartitionProduceData { records: Some(self.batch(&value, options).into()) })];
        let topic = with!(TopicProduceData {
            name: self.topic.clone().into(),
            topic_id: INVOICES,
            partition_data: partition_data
        });
        let acks = [("acks=0", 0), ("acks=1", 1)]
            .into_iter()
            .find(|(name, _)| self.has(name))
            .map_or(-1, |(_, acks)| acks);
        let transactional_id = transactional.then_some("id".into());
        let request =
            with!(ProduceRequest { acks: acks, transactional_id: transactional_id, topic_data: vec![topic] });
        let written = matches!(fate, "acked" | "written")
            .then(|| WholeRecord { create_time: Some(self.timestamp()), ..record(offset as i64, &value) });
        self.topics.push(self.topic.clone());
        self.log.push(written.clone().filter(|_| !transactional));
        self.transaction.extend(written.filter(|_| transactional).map(|written| (offset, written)));
        let answers = vec![with!(PartitionProduceResponse {
            error_code: error_code(fate),
            base_offset: offset as i64
        })];
        let topic = with!(TopicProduceResponse {
            name: self.topic.clone().into(),
            topic_id: INVOICES,
            partition_responses: answers
        });
        let response = AnyResponse::Produce(with!(ProduceResponse { responses: vec![topic] }));
        self.exchange(
            AnyRequest::Produce(request),
            (!matches!(fate, "written" | "lost")).then_some(response),
        );
    }

    fn commit(&mut self, offset: i64, fate: &str) {
        use {offset_commit_request::*, offset_commit_response::*};
        let partitions = vec![with!(OffsetCommitRequestPartition { committed_offset: offset })];
        let topic = with!(OffsetCommitRequestTopic {
            name: "orders".into(),
            topic_id: ORDERS,
            partitions: partitions
        });
        let request = with!(OffsetCommitRequest { group_id: "g".into(), topics: vec![topic] });
        let partitions = vec![with!(OffsetCommitResponsePartition { error_code: error_code(fate) })];
        let topic = with!(OffsetCommitResponseTopic {
            name: "orders".into(),
            topic_id: ORDERS,
            partitions: partitions
        });
        let response = AnyResponse::OffsetCommit(with!(OffsetCommitResponse { topics: vec![topic] }));
        self.exchange(AnyRequest::OffsetCommit(request), (fate != "unanswered").then_some(response));
    }

    fn commit_in_transaction(&mut self, offset: i64) {
        use {txn_offset_commit_request::*, txn_offset_commit_response::*};
        let partitions = vec![with!(TxnOffsetCommitRequestPartition { committed_offset: offset })];
        let topic = with!(TxnOffsetCommitRequestTopic {
            name: "orders".into(),
            topic_id: ORDERS,
            partitions: partitions
        });
        let request = with!(TxnOffsetCommitRequest {
            transactional_id: "id".into(),
            group_id: "g".into(),
            topics: vec![topic]
        });
        let partitions = vec![TxnOffsetCommitResponsePartition::default()];
        let topic = with!(TxnOffsetCommitResponseTopic {
            name: "orders".into(),
            topic_id: ORDERS,
            partitions: partitions
        });
        let response = with!(TxnOffsetCommitResponse { topics: vec![topic] });
        self.exchange(AnyRequest::TxnOffsetCommit(request), Some(AnyResponse::TxnOffsetCommit(response)));
    }

    /// `outcome` is `commit`, `abort`, or `unanswered` for a commit whose response is lost.
    /// With `overtaken`, the program aborts a transaction that an earlier request has committed.
    fn end_transaction(&mut self, outcome: &str) {
        for (offset, record) in std::mem::take(&mut self.transaction) {
            self.log[offset] = (outcome != "abort").then_some(record);
        }
        let committed = !matches!(outcome, "abort" | "overtaken");
        let request = with!(EndTxnRequest { transactional_id: "id".into(), committed: committed });
        let response = (outcome != "unanswered").then(|| AnyResponse::EndTxn(EndTxnResponse::default()));
        self.exchange(AnyRequest::EndTxn(request), response);
        if outcome == "unanswered" && !self.has("real-nodes") {
            let event = broker_core::event::Event::TransactionStateChanged {
                transactional_id: "id".into(),
                producer_id: 7,
                producer_epoch: BatchOptions::default().producer_epoch,
                from: Some("Ongoing"),
                to: "PrepareCommit",
            };
            self.programs.on_node_event(self.now, &SimEventKind::Node(event));
        }
    }

    fn resume(&mut self, offset: i64) {
        use offset_fetch_response::*;
        let response = if self.dialect == Dialect::Old {
            let partitions = vec![with!(OffsetFetchResponsePartition { committed_offset: offset })];
            with!(OffsetFetchResponse {
                topics: vec![with!(OffsetFetchResponseTopic {
                    name: "orders".into(),
                    partitions: partitions
                })]
            })
        } else {
            let partitions = vec![with!(OffsetFetchResponsePartitions { committed_offset: offset })];
            let topic = with!(OffsetFetchResponseTopics {
                name: "orders".into(),
                topic_id: ORDERS,
                partitions: partitions
            });
            with!(OffsetFetchResponse {
                groups: vec![with!(OffsetFetchResponseGroup { topics: vec![topic] })]
            })
        };
        self.fetch_offsets(response);
    }

    fn fetch_offsets(&mut self, response: OffsetFetchResponse<'static>) {
        let request = match self.dialect {
            Dialect::Old => with!(OffsetFetchRequest { group_id: "g".into() }),
            Dialect::New => {
                let group = with!(offset_fetch_request::OffsetFetchRequestGroup { group_id: "g".into() });
                with!(OffsetFetchRequest { groups: vec![group] })
            }
        };
        self.exchange(AnyRequest::OffsetFetch(request), Some(AnyResponse::OffsetFetch(response)));
    }

    fn latest(&mut self, offset: i64) {
        use {list_offsets_request::*, list_offsets_response::*};
        let partitions = vec![with!(ListOffsetsPartition { timestamp: -1 })];
        let request = with!(ListOffsetsRequest {
            topics: vec![ListOffsetsTopic { name: "orders".into(), partitions }]
        });
        let partitions = vec![with!(ListOffsetsPartitionResponse { offset: offset })];
        let response = with!(ListOffsetsResponse {
            topics: vec![ListOffsetsTopicResponse { name: "orders".into(), partitions }]
        });
        self.exchange(AnyRequest::ListOffsets(request), Some(AnyResponse::ListOffsets(response)));
    }

    /// Joins with a session of 45 s and a poll interval of 5 s, and is assigned the partition.
    fn join(&mut self) {
        use consumer_group_heartbeat_response::{Assignment, TopicPartitions};
        if self.dialect == Dialect::New {
            let request = with!(ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: 5_000 });
            let topic_partitions = vec![TopicPartitions { topic_id: ORDERS, partitions: vec![0] }];
            let response =
                with!(ConsumerGroupHeartbeatResponse { assignment: Some(Assignment { topic_partitions }) });
            let response = AnyResponse::ConsumerGroupHeartbeat(response);
            return self.exchange(AnyRequest::ConsumerGroupHeartbeat(request), Some(response));
        }
        let request = with!(JoinGroupRequest { session_timeout_ms: 45_000, rebalance_timeout_ms: 5_000 });
        self.exchange(AnyRequest::JoinGroup(request), None);
        let assignment = b"\0\0\0\0\0\x01\0\x06orders\0\0\0\x01\0\0\0\0\xff\xff\xff\xff";
        let response = with!(SyncGroupResponse { assignment: assignment[..].into() });
        self.exchange(
            AnyRequest::SyncGroup(SyncGroupRequest::default()),
            Some(AnyResponse::SyncGroup(response)),
        );
    }

    /// Waits as the runner does, with a `within` of 20 s. Returns the ending and the whole seconds that it took.
    pub fn wait(&mut self) -> (Ending, u64) {
        let (healed, is_running) = (self.now, !self.running.is_empty());
        let mut wait = Wait::new(healed, Nanos::from_secs(20));
        loop {
            let mut ends = BTreeMap::from([(TopicPartition::new("orders", 0), self.inputs)]);
            ends.extend(self.has("added-partition").then(|| (TopicPartition::new("orders", 1), 1)));
            let situation = Situation {
                now: self.now,
                ends,
                has_all_ends: true,
                is_available: true,
                is_running,
                awaits_restart: is_running && self.running.is_empty(),
                is_in_crash_loop: self.has("crash-loop"),
            };
            if let Some(ending) = self.programs.poll(0, &mut wait, &situation) {
                self.programs.stop_waiting(0, ending, situation);
                return (ending, self.now.since(healed).0 / 1_000_000_000);
            }
            while self.later.first().is_some_and(|(after, _)| healed + *after <= self.now) {
                let (_, act) = self.later.remove(0);
                self.act(&act.split_whitespace().collect::<Vec<_>>());
            }
            self.command_runs += u64::from(wait.wants_results());
            self.now = self.now + STEP;
        }
    }

    pub fn judge(mut self) -> ProgramVerdict {
        self.wait();
        for offset in (0..self.inputs).filter(|offset| Some(*offset) != self.aborted_input) {
            let value = if Some(offset) == self.replaced_input {
                "other".to_owned()
            } else {
                format!("shop-{offset}")
            };
            self.programs.on_final_record(&TopicPartition::new("orders", 0), &record(offset, &value));
        }
        for record in self.log.iter().flatten() {
            self.programs
                .on_final_record(&TopicPartition::new(&*self.topics[record.offset as usize], 0), record);
        }
        self.close_ledger();
        self.programs.judge(&self.checkers)
    }

    fn close_ledger(&mut self) {
        let topics =
            BTreeSet::from_iter(self.topics.iter().map(String::as_str).chain(["orders", "invoices"]));
        for topic in topics {
            let partition = TopicPartition::new(topic, 0);
            let is_input = topic == "orders";

            let start = i64::from(!is_input && self.has("retention"));
            let end = if is_input { self.inputs } else { self.log.len() as i64 };
            let cleaned = if topic == "invoices" && self.has("compacted") { end } else { 0 };
            let read = FinalRead { start, end, complete: !self.has("unreadable") };
            self.checkers.on_log_read(
                &partition,
                read,
                ReadLog { observed: 0..i64::MAX, cleaned, ..ReadLog::default() },
            );

            if self.has(if is_input { "unclean-input" } else { "unclean" }) {
                let led_by = |leader| PartitionState {
                    leader,
                    leader_epoch: leader,
                    partition_epoch: leader,
                    replicas: vec![1, 2],
                    isr: vec![leader],
                    elr: Vec::new(),
                    last_known_elr: Vec::new(),
                };
                self.checkers.on_partition_change(self.now, &partition, Some(&led_by(1)), &led_by(2));
            }
            if self.has("forgotten") {
                let batch = Observation::new(Checker::ContiguousSequences, String::new())
                    .with(Detail::Batch { broker: 1, producer_id: 7, previous: 0 });
                let exemption = ExemptionKind::UncleanElection.because(String::new());
                self.checkers.add_finding(self.now, batch.on_partition(topic, 0), Some(exemption));
            }
        }

        let writes = self.programs.writes(CheckerInput::new(&mut self.checkers));
        let logs = self.checkers.ledger_partitions().map(|(at, ..)| (at, LogState::Led(None))).collect();
        self.checkers.settle(&Settlement { logs, ..Settlement::default() }, Some(&writes));
    }
}
