//! Tests of a transactional producer, with an application that handles errors as Kafka's documentation
//! prescribes and a coordinator for transaction versions 1 and 2.

mod careless;
mod luck;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::cell::RefCell;

use wire::batch::Batch;
use wire::drive::{Instant, Now};
use wire::error::ErrorCode;
use wire::frame::encode_response;
use wire::messages::add_offsets_to_txn_response::AddOffsetsToTxnResponse;
use wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnRequest;
use wire::messages::add_partitions_to_txn_response::*;
use wire::messages::end_txn_response::EndTxnResponse;
use wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use wire::messages::init_producer_id_response::InitProducerIdResponse;
use wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use wire::messages::txn_offset_commit_response::*;
use wire::messages::{AddOffsetsToTxnRequest, EndTxnRequest, InitProducerIdRequest};
use wire::sorted::SortedMap;
use wire::{ApiKey, Codecs, Message, Reader, Rope};

use crate::Rng;
use crate::backoff::below;
use crate::config::ProducerConfig;
use crate::consumer::{GroupMetadata, OffsetAndMetadata};
use crate::error::ClientError;
use crate::event::{Made, TopicPartition};
use crate::io::{Input, Outputs};
use crate::metadata::TopicIndex;
use crate::producer::{NewRecord, Producer, SendError, TransactionState};
use crate::testing::{Fake, Fall, Machine, TOPIC, bootstrap, ms, rng, settings};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Doing {
    Init,
    Sending(u32),
    Offsets,
    End {
        commit: bool,
    },
    Done,
    /// A fatal error occurred; the producer would have to be replaced.
    Dead,
}

/// Runs transactions of two records and an offset, and aborts every third.
struct App {
    producer: Producer,
    topic: TopicIndex,
    doing: Doing,
    began: bool,
    count: u64,
    transaction: u64,
    /// Outcome of each transaction as reported to the application.
    told: SortedMap<u64, bool>,
    errors: Vec<ClientError>,
    last_end: Instant,
}

impl App {
    fn new(config: &[(&str, &str)], count: u64) -> App {
        let mut all = vec![("transactional.id", "shop"), ("linger.ms", "0")];
        all.extend_from_slice(config);
        let config = ProducerConfig::parse(&settings(&all)).unwrap();
        let mut producer = Producer::new(config, "shop", bootstrap(), rng(1));
        App {
            topic: producer.topic(TOPIC),
            producer,
            doing: Doing::Init,
            began: false,
            count,
            transaction: 0,
            told: SortedMap::new(),
            errors: Vec::new(),
            last_end: Instant(0),
        }
    }

    fn step(&mut self, now: Now, out: &mut Outputs) -> bool {
        match self.doing {
            Doing::Done | Doing::Dead => false,
            Doing::Sending(sent) => self.send(now, sent, out),
            Doing::Init | Doing::Offsets | Doing::End { .. } => {
                match self.producer.take_transaction_result() {
                    None => return false,
                    Some(Ok(())) => self.succeeded(now),
                    Some(Err(error)) => self.failed(now, error),
                }
                true
            }
        }
    }

    fn send(&mut self, now: Now, sent: u32, out: &mut Outputs) -> bool {
        if !self.began {
            self.producer.begin_transaction().unwrap();
            self.began = true;
        }
        if sent == 2 {
            self.offsets(now);
            return true;
        }
        let value = format!("{}-{sent}", self.transaction);
        let record = NewRecord {
            partition: Some(sent as i32),
            timestamp: now.wall_ms,
            key: None,
            value: Some(value.as_bytes()),
            headers: &[],
            made: Made { number: self.transaction, at: now.mono },
        };
        match self.producer.send(now, self.topic, &record, out) {
            Ok(_) => self.doing = Doing::Sending(sent + 1),
            Err(SendError::Blocked) => return false,
            Err(SendError::Refused(error)) => self.failed(now, error),
        }
        true
    }

    fn offsets(&mut self, now: Now) {
        let group = GroupMetadata { group: "g".into(), generation: 1, member: "m".into(), instance: None };
        let offset = OffsetAndMetadata {
            offset: self.transaction as i64,
            leader_epoch: None,
            metadata: Default::default(),
        };
        self.producer.send_offsets(now.mono, group, vec![(TopicPartition::new("in", 0), offset)]);
        self.doing = Doing::Offsets;
    }

    fn end(&mut self, now: Now, commit: bool) {
        self.producer.end_transaction(now.mono, commit);
        self.doing = Doing::End { commit };
    }

    fn succeeded(&mut self, now: Now) {
        match self.doing {
            Doing::Offsets => self.end(now, self.transaction % 3 != 2),
            Doing::End { commit } => {
                self.told.insert(self.transaction, commit);
                self.last_end = now.mono;
                self.transaction += 1;
                self.next();
            }
            _ => self.next(),
        }
    }

    fn next(&mut self) {
        self.began = false;
        let more = self.transaction < self.count;
        self.doing = if more { Doing::Sending(0) } else { Doing::Done };
    }

    /// Retries a call that timed out, and aborts after an abortable error.
    fn failed(&mut self, now: Now, error: ClientError) {
        let late = error.message.starts_with("Timeout expired after");
        self.errors.push(error);
        match self.doing {
            _ if self.producer.must_abort() => self.end(now, false),
            Doing::Init if late => self.producer.init_transactions(now.mono),
            Doing::Offsets if late => self.offsets(now),
            Doing::End { commit } if late => self.end(now, commit),
            _ => self.doing = Doing::Dead,
        }
    }
}

impl Machine for App {
    fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        if matches!(input, Input::Start) {
            self.producer.init_transactions(now.mono);
        }
        self.producer.handle(now, &input, codecs, out);
        for _ in 0..1000 {
            let moved = self.step(now, out);
            self.producer.drive(now, codecs, out);
            if !moved && !self.producer.has_transaction_result() {
                return;
            }
        }
        panic!("the application does not come to rest: {:?}", self.doing);
    }

    fn deadline(&self) -> Option<Instant> {
        self.producer.next_deadline()
    }
}

/// Scripted treatment of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Luck {
    Good,
    /// Not applied; the response has this error.
    Refused(ErrorCode),
    /// Applied, but the response has this error.
    DoneBut(ErrorCode),
    /// Applied, but there is no response.
    Silence,
}

type Chance = Box<dyn FnMut(ApiKey) -> Luck>;

/// Model of the transaction and group coordinators.
struct Model {
    epoch: i16,
    open: bool,
    joined: Vec<(String, i32)>,
    /// Outcome of each version 2 transaction, by epoch.
    ended: SortedMap<i16, bool>,
    ends: Vec<bool>,
    last: Option<bool>,
    luck: Chance,
    calls: Vec<(ApiKey, i16)>,
}

impl Model {
    fn install(fake: &mut Fake, luck: Chance) -> Rc<RefCell<Model>> {
        let model = Model {
            epoch: -1,
            open: false,
            joined: Vec::new(),
            ended: SortedMap::new(),
            ends: Vec::new(),
            last: None,
            luck,
            calls: Vec::new(),
        };
        let model = Rc::new(RefCell::new(model));
        for key in [
            ApiKey::FindCoordinator,
            ApiKey::InitProducerId,
            ApiKey::AddPartitionsToTxn,
            ApiKey::AddOffsetsToTxn,
            ApiKey::TxnOffsetCommit,
            ApiKey::EndTxn,
        ] {
            let model = model.clone();
            let handler = move |version: i16, correlation: i32, r: &mut Reader<'_>| {
                model.borrow_mut().request(key, version, correlation, r)
            };
            fake.handlers.insert(key, Box::new(handler));
        }
        model
    }

    fn request(&mut self, key: ApiKey, version: i16, correlation: i32, r: &mut Reader<'_>) -> Option<Rope> {
        self.calls.push((key, version));
        let luck = (self.luck)(key);
        let done = |code: ErrorCode| match luck {
            Luck::DoneBut(error) => error.0,
            _ => code.0,
        };
        let refused = match luck {
            Luck::Refused(error) => Some(error),
            _ => None,
        };
        let frame = match key {
            ApiKey::FindCoordinator => {
                let code = refused.map_or_else(|| done(ErrorCode::NONE), |error| error.0);
                let coordinator = Coordinator {
                    key: Cow::Borrowed("shop"),
                    node_id: 1,
                    host: Cow::Borrowed("broker-1"),
                    port: 9092,
                    error_code: code,
                    ..Coordinator::default()
                };
                let response =
                    FindCoordinatorResponse { coordinators: vec![coordinator], ..Default::default() };
                encode_response(key, version, correlation, &response)
            }
            ApiKey::InitProducerId => {
                let request = InitProducerIdRequest::decode(r, version).unwrap();
                let code = refused.unwrap_or_else(|| self.init(&request));
                let (producer_id, producer_epoch) = (1000, self.epoch);
                let response = InitProducerIdResponse {
                    error_code: done(code),
                    producer_id,
                    producer_epoch,
                    ..Default::default()
                };
                encode_response(key, version, correlation, &response)
            }
            ApiKey::AddPartitionsToTxn => {
                let request = AddPartitionsToTxnRequest::decode(r, version).unwrap();
                let code = refused.unwrap_or_else(|| self.add(&request));
                encode_response(key, version, correlation, &added(&request, ErrorCode(done(code))))
            }
            ApiKey::AddOffsetsToTxn => {
                let request = AddOffsetsToTxnRequest::decode(r, version).unwrap();
                let code = refused.unwrap_or_else(|| {
                    self.open |= request.producer_epoch == self.epoch;
                    self.fence(request.producer_epoch)
                });
                let response = AddOffsetsToTxnResponse { error_code: done(code), ..Default::default() };
                encode_response(key, version, correlation, &response)
            }
            ApiKey::TxnOffsetCommit => {
                let request = TxnOffsetCommitRequest::decode(r, version).unwrap();
                assert!(version >= 5 || self.open, "offsets of a group that has not joined");
                let code = refused.unwrap_or_else(|| self.fence(request.producer_epoch));
                let partition =
                    TxnOffsetCommitResponsePartition { partition_index: 0, error_code: done(code) };
                let topic = TxnOffsetCommitResponseTopic {
                    name: Cow::Borrowed("in"),
                    partitions: vec![partition],
                    ..Default::default()
                };
                let response = TxnOffsetCommitResponse { topics: vec![topic], ..Default::default() };
                encode_response(key, version, correlation, &response)
            }
            _ => {
                let request = EndTxnRequest::decode(r, version).unwrap();
                let code = refused.unwrap_or_else(|| self.end(&request, version));
                let new = version >= 5 && code == ErrorCode::NONE;
                let response = EndTxnResponse {
                    error_code: done(code),
                    producer_id: if new { 1000 } else { -1 },
                    producer_epoch: if new { self.epoch } else { -1 },
                    ..Default::default()
                };
                encode_response(key, version, correlation, &response)
            }
        };
        (luck != Luck::Silence).then(|| frame.unwrap())
    }

    fn fence(&self, epoch: i16) -> ErrorCode {
        if epoch == self.epoch { ErrorCode::NONE } else { ErrorCode::INVALID_PRODUCER_EPOCH }
    }

    fn init(&mut self, request: &InitProducerIdRequest<'_>) -> ErrorCode {
        if request.producer_id >= 0 && request.producer_epoch < self.epoch {
            // A retry after a lost response.
            return if request.producer_epoch + 1 == self.epoch {
                ErrorCode::NONE
            } else {
                ErrorCode::PRODUCER_FENCED
            };
        }
        self.epoch += 1;
        (self.open, self.last) = (false, None);
        self.joined.clear();
        ErrorCode::NONE
    }

    fn add(&mut self, request: &AddPartitionsToTxnRequest<'_>) -> ErrorCode {
        for topic in &request.v3_and_below_topics {
            let partitions = topic.partitions.iter().map(|number| (topic.name.to_string(), *number));
            self.joined.extend(partitions);
        }
        self.open = true;
        self.fence(request.v3_and_below_producer_epoch)
    }

    fn end(&mut self, request: &EndTxnRequest<'_>, version: i16) -> ErrorCode {
        if version < 5 {
            let again = !self.open && self.last == Some(request.committed);
            match self.fence(request.producer_epoch) {
                ErrorCode::NONE if again => {}
                ErrorCode::NONE if !self.open => return ErrorCode::INVALID_TXN_STATE,
                ErrorCode::NONE => self.ends.push(request.committed),
                error => return error,
            }
            (self.open, self.last) = (false, Some(request.committed));
            self.joined.clear();
            return ErrorCode::NONE;
        }
        if request.producer_epoch + 1 == self.epoch && self.last == Some(request.committed) {
            return ErrorCode::NONE;
        }
        if request.producer_epoch != self.epoch {
            return ErrorCode::PRODUCER_FENCED;
        }
        self.ended.insert(self.epoch, request.committed);
        self.ends.push(request.committed);
        self.epoch += 1;
        self.last = Some(request.committed);
        ErrorCode::NONE
    }
}

fn added(request: &AddPartitionsToTxnRequest<'_>, code: ErrorCode) -> AddPartitionsToTxnResponse<'static> {
    let result = |&partition_index: &i32| AddPartitionsToTxnPartitionResult {
        partition_index,
        partition_error_code: code.0,
    };
    let topics = request.v3_and_below_topics.iter().map(|topic| AddPartitionsToTxnTopicResult {
        name: Cow::Owned(topic.name.to_string()),
        results_by_partition: topic.partitions.iter().map(result).collect(),
    });
    AddPartitionsToTxnResponse {
        results_by_topic_v3_and_below: topics.collect(),
        ..AddPartitionsToTxnResponse::default()
    }
}

fn cluster(level: i16) -> Fake {
    let mut fake = Fake::new(2, 2);
    fake.finalized = vec![("transaction.version", level)];
    fake
}

fn good() -> Chance {
    Box::new(|_| Luck::Good)
}

/// Applies the action to the first request of an API and handles all others normally.
fn once(wanted: ApiKey, luck: Luck) -> Chance {
    let mut met = false;
    Box::new(move |key| {
        let now = key == wanted && !met;
        met |= now;
        if now { luck } else { Luck::Good }
    })
}

/// Returns the transactions that wrote under each epoch.
fn writers(fake: &Fake) -> SortedMap<i16, Vec<String>> {
    let mut writers: SortedMap<i16, Vec<String>> = SortedMap::new();
    for partition in &fake.partitions {
        for (batch, value) in partition.log.iter().zip(partition.values()) {
            let header = Batch::parse(batch).unwrap().header;
            assert!(header.is_transactional());
            let transaction = value.split('-').next().unwrap().to_string();
            let all = writers.entry(header.producer_epoch).or_default();
            if !all.contains(&transaction) {
                all.push(transaction);
            }
        }
    }
    writers
}

fn expected(count: u64) -> SortedMap<u64, bool> {
    (0..count).map(|n| (n, n % 3 != 2)).collect()
}

#[test]
fn with_version_2_every_transaction_has_an_epoch_of_its_own() {
    let mut fake = cluster(2);
    let model = Model::install(&mut fake, good());
    let mut app = App::new(&[], 7);
    fake.start(&mut app);
    fake.run(&mut app, ms(5000));
    assert_eq!((app.doing, &app.told), (Doing::Done, &expected(7)));
    assert_eq!(app.producer.transaction_state(), Some(TransactionState::Ready));
    let model = model.borrow();
    assert_eq!(model.ends, [true, true, false, true, true, false, true]);
    assert!(model.calls.iter().all(|(key, _)| *key != ApiKey::AddPartitionsToTxn));
    assert!(
        model.calls.contains(&(ApiKey::EndTxn, 5)) && model.calls.contains(&(ApiKey::TxnOffsetCommit, 5))
    );
    for (epoch, writers) in writers(&fake) {
        assert_eq!(writers, [epoch.to_string()]);
    }
}

#[test]
fn with_version_1_partitions_and_groups_join_by_request() {
    let mut fake = cluster(1);
    let model = Model::install(&mut fake, good());
    let mut app = App::new(&[], 7);
    fake.start(&mut app);
    fake.run(&mut app, ms(5000));
    assert_eq!((app.doing, &app.told), (Doing::Done, &expected(7)));
    let model = model.borrow();
    assert_eq!(model.ends, [true, true, false, true, true, false, true]);
    assert_eq!(writers(&fake).into_keys().collect::<Vec<_>>(), [0], "the epoch stays");
    let count = |key| model.calls.iter().filter(|call| call.0 == key).count();
    assert!(count(ApiKey::AddPartitionsToTxn) >= 7);
    assert_eq!((count(ApiKey::AddOffsetsToTxn), count(ApiKey::EndTxn)), (7, 7));
    let latest = |key| model.calls.iter().filter(|call| call.0 == key).map(|call| call.1).max().unwrap();
    assert_eq!((latest(ApiKey::TxnOffsetCommit), latest(ApiKey::EndTxn)), (4, 4));
    // No record is sent before its partition was added to the transaction.
    let firsts = fake
        .seen
        .iter()
        .filter(|seen| matches!(seen.key, ApiKey::AddPartitionsToTxn | ApiKey::Produce | ApiKey::EndTxn));
    let firsts: Vec<ApiKey> = firsts.map(|seen| seen.key).collect();
    for one in firsts.split(|key| *key == ApiKey::EndTxn).filter(|one| !one.is_empty()) {
        assert_eq!(one[0], ApiKey::AddPartitionsToTxn);
    }
    let produced = fake.seen.iter().filter(|seen| seen.key == ApiKey::Produce);
    assert!(produced.map(|seen| seen.version).max().unwrap() <= 11);
}

/// Effect of an error on the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Then {
    /// None: the request is retried.
    Again,
    /// The transaction is aborted, and the next one proceeds.
    Aborted,
    /// The producer fails permanently.
    Fatal,
}

#[test]
fn every_error_has_its_consequence() {
    use ApiKey::*;
    use Then::*;
    const AGAIN: [ErrorCode; 4] = [
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_COORDINATOR,
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::CONCURRENT_TRANSACTIONS,
    ];
    let mut table: Vec<(i16, ApiKey, ErrorCode, Then)> = Vec::new();
    for key in [InitProducerId, TxnOffsetCommit, EndTxn] {
        table.extend(AGAIN.map(|error| (2, key, error, Again)));
        table.extend(
            [ErrorCode::INVALID_PRODUCER_EPOCH, ErrorCode::PRODUCER_FENCED].map(|e| (2, key, e, Fatal)),
        );
        table.push((2, key, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, Fatal));
    }
    for key in [AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit, EndTxn] {
        table.extend(AGAIN.map(|error| (1, key, error, Again)));
        table.extend(
            [ErrorCode::INVALID_PRODUCER_EPOCH, ErrorCode::PRODUCER_FENCED].map(|e| (1, key, e, Fatal)),
        );
        table.push((1, key, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, Fatal));
        table.push((1, key, ErrorCode::TRANSACTION_ABORTABLE, Aborted));
    }
    table.extend([
        (2, FindCoordinator, ErrorCode::COORDINATOR_NOT_AVAILABLE, Again),
        (2, FindCoordinator, ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, Fatal),
        // There is no transaction to abort yet.
        (2, FindCoordinator, ErrorCode::TRANSACTION_ABORTABLE, Fatal),
        (2, InitProducerId, ErrorCode::INVALID_TRANSACTION_TIMEOUT, Fatal),
        (2, TxnOffsetCommit, ErrorCode::TRANSACTION_ABORTABLE, Aborted),
        (2, TxnOffsetCommit, ErrorCode::ILLEGAL_GENERATION, Aborted),
        (2, TxnOffsetCommit, ErrorCode::UNKNOWN_MEMBER_ID, Aborted),
        (2, TxnOffsetCommit, ErrorCode::FENCED_INSTANCE_ID, Aborted),
        (2, TxnOffsetCommit, ErrorCode::GROUP_AUTHORIZATION_FAILED, Aborted),
        (2, TxnOffsetCommit, ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT, Fatal),
        (2, EndTxn, ErrorCode::TRANSACTION_ABORTABLE, Aborted),
        (2, EndTxn, ErrorCode::INVALID_PRODUCER_ID_MAPPING, Fatal),
        (1, EndTxn, ErrorCode::INVALID_PRODUCER_ID_MAPPING, Fatal),
        (1, AddPartitionsToTxn, ErrorCode::INVALID_PRODUCER_ID_MAPPING, Fatal),
        (1, AddOffsetsToTxn, ErrorCode::INVALID_PRODUCER_ID_MAPPING, Fatal),
        (2, TxnOffsetCommit, ErrorCode::INVALID_PRODUCER_ID_MAPPING, Fatal),
        (2, TxnOffsetCommit, ErrorCode::STALE_MEMBER_EPOCH, Fatal),
        (1, AddPartitionsToTxn, ErrorCode::UNKNOWN_PRODUCER_ID, Aborted),
        (1, AddOffsetsToTxn, ErrorCode::UNKNOWN_PRODUCER_ID, Aborted),
        (2, EndTxn, ErrorCode::UNKNOWN_PRODUCER_ID, Aborted),
        (2, EndTxn, ErrorCode::INVALID_TXN_STATE, Fatal),
        (1, AddPartitionsToTxn, ErrorCode::INVALID_TXN_STATE, Fatal),
        (1, AddPartitionsToTxn, ErrorCode::TOPIC_AUTHORIZATION_FAILED, Aborted),
        (1, AddPartitionsToTxn, ErrorCode::INVALID_TOPIC_EXCEPTION, Aborted),
        (1, AddPartitionsToTxn, ErrorCode::OPERATION_NOT_ATTEMPTED, Aborted),
        (1, AddOffsetsToTxn, ErrorCode::GROUP_AUTHORIZATION_FAILED, Aborted),
        (1, AddOffsetsToTxn, ErrorCode::INVALID_TXN_STATE, Fatal),
    ]);
    for (level, key, error, then) in table {
        let mut fake = cluster(level);
        let model = Model::install(&mut fake, once(key, Luck::Refused(error)));
        let mut app = App::new(&[], 2);
        fake.start(&mut app);
        fake.run(&mut app, ms(10_000));
        let what = format!("{key:?} {error:?} with version {level}: {:?} {:?}", app.errors, app.doing);
        let state = app.producer.transaction_state();
        match then {
            Again => {
                assert_eq!((app.doing, app.errors.len()), (Doing::Done, 0), "{what}");
                assert_eq!(model.borrow().ends, [true, true], "{what}");
            }
            Aborted => {
                assert_eq!((app.doing, app.errors.len()), (Doing::Done, 1), "{what}");
                assert_eq!(app.told, SortedMap::from([(0, false), (1, true)]), "{what}");
            }
            Fatal => {
                assert_eq!((app.doing, state), (Doing::Dead, Some(TransactionState::FatalError)), "{what}");
            }
        }
    }
}

#[test]
fn an_abort_that_cannot_be_done_is_the_producers_last() {
    let mut fake = cluster(2);
    let mut ends = 0;
    let third = move |key| {
        ends += u32::from(key == ApiKey::EndTxn);
        // Every third transaction is aborted.
        let refused = key == ApiKey::EndTxn && ends == 3;
        if refused { Luck::Refused(ErrorCode::TRANSACTION_ABORTABLE) } else { Luck::Good }
    };
    Model::install(&mut fake, Box::new(third));
    let mut app = App::new(&[], 4);
    fake.start(&mut app);
    fake.run(&mut app, ms(10_000));
    assert_eq!(app.doing, Doing::Dead);
    assert_eq!(app.errors[0].message, "Failed to abort transaction");
}

#[test]
fn an_answer_about_offsets_is_none_about_the_abort_that_was_asked_for_meanwhile() {
    for answer in [ErrorCode::NONE, ErrorCode::UNKNOWN_MEMBER_ID] {
        let mut fake = cluster(2);
        let mut commits = 0;
        let luck = move |key| {
            commits += u32::from(key == ApiKey::TxnOffsetCommit);
            let refused = key == ApiKey::TxnOffsetCommit && commits == 2 && answer.is_error();
            if refused { Luck::Refused(answer) } else { Luck::Good }
        };
        let model = Model::install(&mut fake, Box::new(luck));
        // The records of the second transaction are rejected while its offsets are in flight.
        let mut produced = 0;
        fake.rule = Box::new(move |seen| {
            produced += u32::from(seen.key == ApiKey::Produce);
            let refused = seen.key == ApiKey::Produce && produced == 3;
            if refused { Fall::Refuse(ErrorCode::INVALID_RECORD) } else { Fall::Answer }
        });
        let mut app = App::new(&[], 3);
        fake.start(&mut app);
        fake.run(&mut app, ms(10_000));
        assert_eq!((app.doing, app.errors.len()), (Doing::Done, 1), "{answer:?}: {:?}", app.errors);
        assert_eq!(model.borrow().ends, [true, false, false], "{answer:?}");
    }
}

/// A late marker from before version 2 has its transaction's epoch, and would end the next transaction if
/// that had the same one.
#[test]
fn when_the_cluster_is_raised_to_version_2_an_epoch_stands_between() {
    let mut fake = cluster(1);
    let model = Model::install(&mut fake, good());
    let mut app = App::new(&[], 200);
    fake.start(&mut app);
    fake.run(&mut app, ms(1000));
    fake.finalized = vec![("transaction.version", 2)];
    let before = app.transaction;
    fake.run(&mut app, ms(1500));
    assert!(app.transaction > before);
    assert_eq!(writers(&fake).len(), 1, "who keeps its connections hears of no change");
    let mut broken = false;
    fake.rule = Box::new(move |seen| {
        let breaks = seen.key == ApiKey::Produce && !broken;
        broken |= breaks;
        if breaks { Fall::Break } else { Fall::Answer }
    });
    fake.run(&mut app, ms(20_000));
    assert_eq!((app.doing, &app.errors[..]), (Doing::Done, &[][..]));
    let calls = &model.borrow().calls;
    let last_by_request = calls.iter().rposition(|call| *call == (ApiKey::EndTxn, 4)).unwrap();
    let (older, newer) = calls.split_at(last_by_request + 1);
    assert_eq!(
        newer.iter().find(|call| call.0 != ApiKey::FindCoordinator).unwrap().0,
        ApiKey::InitProducerId
    );
    assert!(older.iter().all(|call| *call != (ApiKey::EndTxn, 5)));
    assert!(newer.iter().all(|call| call.0 != ApiKey::AddPartitionsToTxn));
    let by_request = older.iter().filter(|call| call.0 == ApiKey::EndTxn).count();
    assert_eq!(writers(&fake)[&0].len(), by_request, "all of the older flow, and none of the newer");
}
