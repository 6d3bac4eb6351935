//! Transactions across several nodes: scripted cases with one producer, and seeded runs with random crashes.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use alloc::{format, string};

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use wire::batch::{BatchBuilder, BatchOptions, Batches};
use wire::error::ErrorCode;
use wire::frame::ResponseHeader;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::*;
use wire::sorted::{SortedMap, SortedSet};
use wire::{Message, Reader, Request, Rope};

use super::lab::TestCluster;
use crate::coordinator::transaction::TransactionState;
use crate::disk::DiskError;
use crate::event::Event;
use crate::io::Listener;
use crate::metadata::CoordinatorTopics;
use crate::testing::{Fault, Op};

const STATE: &str = "__transaction_state";
const DATA: &str = "purchases";

/// A cluster with the coordinator's topic and one for data, both of three replicas.
fn cluster(brokers: i32, state_partitions: i32, data_partitions: i32) -> TestCluster {
    cluster_with(brokers, state_partitions, data_partitions, &[])
}

fn cluster_with(
    brokers: i32,
    state_partitions: i32,
    data_partitions: i32,
    config: &[(&str, &str)],
) -> TestCluster {
    let mut lab = TestCluster::new(brokers, 1, config);
    lab.start_all();
    lab.run_until(20_000, "every node serves", TestCluster::all_running);
    for (name, partitions) in [(STATE, state_partitions), (DATA, data_partitions)] {
        let topic = create_topics_request::CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: brokers.min(3) as i16,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
        let error = call(&mut lab, 1, 7, &request, |r| r.topics[0].error_code);
        assert_eq!(error, Some(0), "{name}");
    }
    lab.run(2_000);
    lab
}

/// Sends one request on a new connection. Returns `None` if the broker is down or crashes before responding.
fn call<'a, R: Request<'a>, T>(
    lab: &mut TestCluster,
    broker: i32,
    version: i16,
    request: &R,
    look: impl FnOnce(R::Response<'_>) -> T,
) -> Option<T> {
    let name = format!("broker-{broker}");
    let listens = lab.is_up(&name) && lab.node(&name).listeners().next().is_some();
    if !listens {
        lab.run(100);
        return None;
    }
    let mut client = lab.dial(&name, Listener::Broker);
    lab.send(&mut client, version, request);
    let frame = lab.next_response(&client, 40_000)?;
    let mut reader = Reader::new(&frame);
    ResponseHeader::decode(&mut reader, R::KEY, version).unwrap();
    Some(look(R::Response::decode(&mut reader, version).unwrap()))
}

/// Returns a partition's leader as seen by any live broker.
fn leader(lab: &TestCluster, topic: &str, partition: i32) -> i32 {
    let up = (1..=3).map(|id| format!("broker-{id}")).filter(|name| lab.is_up(name));
    let mut leaders = up.filter_map(|name| {
        let image = lab.node(&name).image();
        Some(image.topics.topic_named(topic)?.partitions.get(&partition)?.leader)
    });
    leaders.rfind(|leader| *leader > 0).unwrap_or(1)
}

fn coordinator(lab: &TestCluster, id: &str) -> i32 {
    let up = (1..=3).map(|n| format!("broker-{n}")).find(|name| lab.is_up(name)).unwrap();
    let mut topics = CoordinatorTopics::default();
    topics.update(lab.node(&up).image());
    leader(lab, STATE, topics.transaction_partition(id).unwrap())
}

/// A producer that uses transaction version 2 and retries like a real client.
#[derive(Clone, Debug)]
struct Producer {
    id: &'static str,
    timeout_ms: i32,
    producer_id: i64,
    epoch: i16,
    sequences: SortedMap<i32, i32>,
    /// Produce version: 12 for transaction version 2, lower for older ones.
    version: i16,
}

impl Producer {
    fn new(id: &'static str) -> Producer {
        let sequences = SortedMap::new();
        Producer { id, timeout_ms: 20_000, producer_id: -1, epoch: -1, sequences, version: 12 }
    }

    fn init_once(&self, lab: &mut TestCluster) -> Result<(i64, i16), ErrorCode> {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.id.into()),
            transaction_timeout_ms: self.timeout_ms,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let to = coordinator(lab, self.id);
        let look = |r: InitProducerIdResponse| match ErrorCode(r.error_code) {
            ErrorCode::NONE => Ok((r.producer_id, r.producer_epoch)),
            error => Err(error),
        };
        call(lab, to, 5, &request, look).unwrap_or(Err(ErrorCode::NETWORK_EXCEPTION))
    }

    /// Retries InitProducerId until it succeeds.
    fn init(&mut self, lab: &mut TestCluster) {
        for _ in 0..600 {
            match self.init_once(lab) {
                Ok((producer_id, epoch)) => {
                    (self.producer_id, self.epoch) = (producer_id, epoch);
                    self.sequences.clear();
                    return;
                }
                Err(
                    ErrorCode::CONCURRENT_TRANSACTIONS
                    | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
                    | ErrorCode::COORDINATOR_NOT_AVAILABLE
                    | ErrorCode::NOT_COORDINATOR
                    | ErrorCode::NETWORK_EXCEPTION,
                ) => lab.run(100),
                Err(error) => panic!("{}: {}", self.id, error.name()),
            }
        }
        panic!("{} has no producer id after a minute", self.id);
    }

    fn produce_once(&self, lab: &mut TestCluster, partition: i32, value: &str) -> Result<i64, ErrorCode> {
        let mut builder = BatchBuilder::new();
        builder.append(1_795_209_600_000, None, Some(value.as_bytes()), &[]);
        let options = BatchOptions {
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            base_sequence: self.sequences.get(&partition).copied().unwrap_or(0),
            transactional: true,
            ..Default::default()
        };
        let records = Some(Rope::from(builder.finish(&codecs::StdCodecs, &options).unwrap()));
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: DATA.into(),
                partition_data: vec![PartitionProduceData { index: partition, records }],
                ..Default::default()
            }],
            transactional_id: Some(self.id.into()),
        };
        let to = leader(lab, DATA, partition);
        let look = |r: ProduceResponse<'_>| {
            let part = &r.responses[0].partition_responses[0];
            match ErrorCode(part.error_code) {
                ErrorCode::NONE => Ok(part.base_offset),
                error => Err(error),
            }
        };
        call(lab, to, self.version, &request, look).unwrap_or(Err(ErrorCode::NETWORK_EXCEPTION))
    }

    /// Retries until the record is appended, or the error requires a new epoch.
    fn produce(&mut self, lab: &mut TestCluster, partition: i32, value: &str) -> Result<i64, ErrorCode> {
        for _ in 0..600 {
            match self.produce_once(lab, partition, value) {
                Ok(offset) => {
                    *self.sequences.entry(partition).or_default() += 1;
                    return Ok(offset);
                }
                Err(
                    ErrorCode::NOT_LEADER_OR_FOLLOWER
                    | ErrorCode::NOT_ENOUGH_REPLICAS
                    | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                    | ErrorCode::REQUEST_TIMED_OUT
                    | ErrorCode::CONCURRENT_TRANSACTIONS
                    | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                    | ErrorCode::NETWORK_EXCEPTION,
                ) => lab.run(50),
                Err(error) => return Err(error),
            }
        }
        Err(ErrorCode::REQUEST_TIMED_OUT)
    }

    fn add_partitions(&self, lab: &mut TestCluster, partitions: &[i32]) {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.into(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![add_partitions_to_txn_request::AddPartitionsToTxnTopic {
                name: DATA.into(),
                partitions: partitions.to_vec(),
            }],
            ..Default::default()
        };
        let to = coordinator(lab, self.id);
        let added = call(lab, to, 3, &request, |r| {
            let results = &r.results_by_topic_v3_and_below[0].results_by_partition;
            results.iter().all(|result| result.partition_error_code == 0)
        });
        assert_eq!(added, Some(true));
    }

    fn end_once(&self, lab: &mut TestCluster, commit: bool) -> Result<(i64, i16), ErrorCode> {
        let request = EndTxnRequest {
            transactional_id: self.id.into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            committed: commit,
        };
        let to = coordinator(lab, self.id);
        let bumps = self.version >= 12;
        let look = |r: EndTxnResponse| match ErrorCode(r.error_code) {
            ErrorCode::NONE if bumps => Ok((r.producer_id, r.producer_epoch)),
            ErrorCode::NONE => Ok((self.producer_id, self.epoch)),
            error => Err(error),
        };
        call(lab, to, if bumps { 5 } else { 4 }, &request, look).unwrap_or(Err(ErrorCode::NETWORK_EXCEPTION))
    }

    fn end(&mut self, lab: &mut TestCluster, commit: bool) -> Result<(), ErrorCode> {
        for _ in 0..600 {
            match self.end_once(lab, commit) {
                Ok((producer_id, epoch)) => {
                    if epoch != self.epoch {
                        self.sequences.clear();
                    }
                    (self.producer_id, self.epoch) = (producer_id, epoch);
                    return Ok(());
                }
                Err(
                    ErrorCode::CONCURRENT_TRANSACTIONS
                    | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
                    | ErrorCode::COORDINATOR_NOT_AVAILABLE
                    | ErrorCode::NOT_COORDINATOR
                    | ErrorCode::NETWORK_EXCEPTION,
                ) => lab.run(50),
                Err(error) => return Err(error),
            }
        }
        Err(ErrorCode::REQUEST_TIMED_OUT)
    }
}

/// Returns the values that a consumer reads from a partition at the given isolation level.
fn read(lab: &mut TestCluster, partition: i32, committed_only: bool) -> Vec<String> {
    let mut values = Vec::new();
    let mut offset = 0;
    loop {
        let request = FetchRequest {
            replica_id: -1,
            max_bytes: i32::MAX,
            isolation_level: i8::from(committed_only),
            session_epoch: -1,
            topics: vec![fetch_request::FetchTopic {
                topic: DATA.into(),
                partitions: vec![fetch_request::FetchPartition {
                    partition,
                    current_leader_epoch: -1,
                    fetch_offset: offset,
                    partition_max_bytes: 400,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let to = leader(lab, DATA, partition);
        let next = call(lab, to, 11, &request, |r| {
            let part = &r.responses[0].partitions[0];
            assert_eq!(ErrorCode(part.error_code), ErrorCode::NONE);
            let mut aborted: Vec<(i64, i64)> =
                part.aborted_transactions.iter().flatten().map(|t| (t.first_offset, t.producer_id)).collect();
            aborted.sort_unstable();
            collect_values(part.records.as_ref().unwrap(), aborted, offset, &mut values)
        });
        let next = next.expect("the leader is up");
        if next == offset {
            return values;
        }
        offset = next;
    }
}

/// Collects values, skipping aborted transactions as a consumer does (`CompletedFetch`). Returns the next
/// offset.
fn collect_values(
    records: &Rope,
    mut aborted: Vec<(i64, i64)>,
    mut offset: i64,
    values: &mut Vec<String>,
) -> i64 {
    let mut inside: SortedSet<i64> = SortedSet::new();
    for batch in Batches::new(records).map_while(Result::ok) {
        let header = batch.header;
        while aborted.first().is_some_and(|(first, _)| *first <= header.last_offset()) {
            inside.insert(aborted.remove(0).1);
        }
        offset = header.next_offset();
        if header.is_control() {
            // The abort marker ends the skipped range.
            inside.remove(&header.producer_id);
            continue;
        }
        if header.is_transactional() && inside.contains(&header.producer_id) {
            continue;
        }
        let records = batch.records(&codecs::StdCodecs, 1 << 20).unwrap();
        for record in &records {
            values.push(string::String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap());
        }
    }
    offset
}

fn states(lab: &TestCluster, id: &str) -> Vec<(&'static str, i16)> {
    let of = |event: &Event| match event {
        Event::TransactionStateChanged { transactional_id, to, producer_epoch, .. }
            if **transactional_id == *id =>
        {
            Some((*to, *producer_epoch))
        }
        _ => None,
    };
    lab.events.iter().filter_map(|(_, _, event)| of(event)).collect()
}

fn state(lab: &TestCluster, id: &str) -> Option<TransactionState> {
    let coordinator = format!("broker-{}", coordinator(lab, id));
    let transactions = lab.node(&coordinator).transactions()?.transactions();
    transactions.filter(|(known, _)| ***known == *id).map(|(_, state)| state).next()
}

#[test]
fn transaction_follows_kafkas_states_and_is_visible_after_commit() {
    let mut lab = cluster(3, 3, 2);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    assert_eq!((producer.producer_id % 1000, producer.epoch), (0, 0));
    producer.produce(&mut lab, 0, "a").unwrap();
    producer.produce(&mut lab, 1, "b").unwrap();
    lab.run(100);
    assert_eq!(read(&mut lab, 0, true), [""; 0]);
    assert_eq!(read(&mut lab, 0, false), ["a"]);
    producer.end(&mut lab, true).unwrap();
    assert_eq!(producer.epoch, 1, "every EndTxn bumps the epoch");
    lab.run(500);
    assert_eq!((read(&mut lab, 0, true), read(&mut lab, 1, true)), (vec!["a".into()], vec!["b".into()]));
    producer.produce(&mut lab, 0, "c").unwrap();
    producer.end(&mut lab, false).unwrap();
    lab.run(500);
    assert_eq!(read(&mut lab, 0, true), ["a"]);
    assert_eq!(read(&mut lab, 0, false), ["a", "c"]);
    let seen: Vec<_> = states(&lab, "shop-tx");
    let want = [
        ("Empty", 0),
        ("Ongoing", 0),
        ("Ongoing", 0),
        ("PrepareCommit", 1),
        ("CompleteCommit", 1),
        ("Ongoing", 1),
        ("PrepareAbort", 2),
        ("CompleteAbort", 2),
    ];
    assert_eq!(seen, want);
    lab.check_invariants();
}

#[test]
fn end_txn_retry_is_recognized_by_its_epoch() {
    let mut lab = cluster(3, 1, 1);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "a").unwrap();
    let before = producer.clone();
    producer.end(&mut lab, true).unwrap();
    lab.run(500);
    assert_eq!(
        before.end_once(&mut lab, true),
        Ok((producer.producer_id, 1)),
        "a retry after a lost response succeeds"
    );
    assert_eq!(before.end_once(&mut lab, false), Err(ErrorCode::INVALID_TXN_STATE));
    assert_eq!(
        producer.end_once(&mut lab, true),
        Err(ErrorCode::INVALID_TXN_STATE),
        "no transaction is open"
    );
    assert_eq!(producer.end_once(&mut lab, false), Ok((producer.producer_id, 2)), "an empty abort");
    lab.run(500);
    assert_eq!(before.produce_once(&mut lab, 0, "late"), Err(ErrorCode::INVALID_PRODUCER_EPOCH));
    let unknown = Producer { producer_id: 77, ..producer.clone() };
    assert_eq!(unknown.end_once(&mut lab, false), Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING));
}

#[test]
fn second_producer_fences_the_first_and_aborts_its_transaction() {
    let mut lab = cluster(3, 1, 1);
    let mut first = Producer::new("shop-tx");
    first.init(&mut lab);
    first.produce(&mut lab, 0, "torn").unwrap();
    let mut second = Producer::new("shop-tx");
    assert_eq!(second.init_once(&mut lab), Err(ErrorCode::CONCURRENT_TRANSACTIONS));
    second.init(&mut lab);
    assert!(second.epoch > first.epoch);
    assert_eq!(first.produce_once(&mut lab, 0, "zombie"), Err(ErrorCode::INVALID_PRODUCER_EPOCH));
    assert_eq!(first.end_once(&mut lab, true), Err(ErrorCode::PRODUCER_FENCED));
    second.produce(&mut lab, 0, "whole").unwrap();
    second.end(&mut lab, true).unwrap();
    lab.run(500);
    assert_eq!(read(&mut lab, 0, true), ["whole"]);
}

#[test]
fn timed_out_transaction_is_aborted_and_its_producer_continues() {
    let mut lab = cluster(3, 1, 1);
    let mut producer = Producer::new("shop-tx");
    producer.timeout_ms = 5_000;
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "slow").unwrap();
    lab.run(4_000);
    assert_eq!(state(&lab, "shop-tx"), Some(TransactionState::Ongoing));
    // The coordinator checks every ten seconds.
    lab.run(12_000);
    assert_eq!(state(&lab, "shop-tx"), Some(TransactionState::CompleteAbort));
    assert_eq!(producer.produce_once(&mut lab, 0, "late"), Err(ErrorCode::INVALID_PRODUCER_EPOCH));
    assert_eq!(producer.end_once(&mut lab, true), Err(ErrorCode::INVALID_TXN_STATE));
    assert_eq!(read(&mut lab, 0, true), [""; 0]);
    producer.end(&mut lab, false).unwrap();
    assert_eq!(producer.epoch, 1, "the coordinator bumped the epoch once");
    producer.produce(&mut lab, 0, "in time").unwrap();
    producer.end(&mut lab, true).unwrap();
    lab.run(500);
    assert_eq!(read(&mut lab, 0, true), ["in time"]);
}

#[test]
fn the_check_for_timeouts_counts_from_the_start_of_the_broker() {
    for idle_ms in [0, 13_000, 26_000] {
        let mut lab = cluster(3, 1, 1);
        let mut producer = Producer { timeout_ms: 1_000, ..Producer::new("shop-tx") };
        producer.init(&mut lab);
        lab.run(idle_ms);
        producer.produce(&mut lab, 0, "slow").unwrap();

        let is_aborted = |lab: &TestCluster| state(lab, "shop-tx") == Some(TransactionState::CompleteAbort);
        lab.run_until(12_000, "the abort", is_aborted);
        let registered = |event: &Event| matches!(event, Event::BrokerRegistered { .. });
        let started = lab.first(0, registered).unwrap().0;
        assert!((lab.ms() - started) % 10_000 < 500, "aborted at {} ms, started at {started} ms", lab.ms());
    }
}

#[test]
fn a_refused_completion_is_written_again_after_the_request_timeout() {
    let mut lab = cluster_with(3, 1, 1, &[("min.insync.replicas", "2")]);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "a").unwrap();
    let set_min_isr = |lab: &mut TestCluster, value: &'static str| {
        let config = incremental_alter_configs_request::AlterableConfig {
            name: "min.insync.replicas".into(),
            config_operation: 0,
            value: Some(value.into()),
        };
        let resource = incremental_alter_configs_request::AlterConfigsResource {
            resource_type: 2,
            resource_name: STATE.into(),
            configs: vec![config],
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let to = coordinator(lab, "shop-tx");
        assert_eq!(call(lab, to, 1, &request, |r| r.responses[0].error_code), Some(0));
    };

    // The marker waits for the dead broker to be fenced, and the ISR is then too small for the completion.
    let decided = |lab: &TestCluster| state(lab, "shop-tx") == Some(TransactionState::PrepareCommit);
    let busy = [coordinator(&lab, "shop-tx"), leader(&lab, DATA, 0)];
    let follower = (1..=3).find(|id| !busy.contains(id)).unwrap();
    set_min_isr(&mut lab, "3");
    let request = EndTxnRequest {
        transactional_id: producer.id.into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.epoch,
        committed: true,
    };
    let mut client = lab.dial(&format!("broker-{}", busy[0]), Listener::Broker);
    lab.send(&mut client, 5, &request);
    lab.run_until(5_000, "the decision is committed", decided);
    lab.kill(&format!("broker-{follower}"));
    lab.run(15_000);

    set_min_isr(&mut lab, "2");
    lab.run(15_000);
    assert!(decided(&lab), "nothing wakes the sender of markers");
    lab.run(15_000);
    assert_eq!(state(&lab, "shop-tx"), Some(TransactionState::CompleteCommit));
}

/// `transaction.partition.verification.enable` affects only older producers. In transaction version 2 a write
/// always adds its partition.
#[test]
fn partitions_are_added_even_with_verification_disabled() {
    let off = [("transaction.partition.verification.enable", "false")];
    let mut lab = cluster_with(3, 1, 2, &off);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "a").unwrap();
    producer.produce(&mut lab, 1, "b").unwrap();
    producer.end(&mut lab, true).unwrap();
    lab.run(500);
    assert_eq!((read(&mut lab, 0, true), read(&mut lab, 1, true)), (vec!["a".into()], vec!["b".into()]));
    let mut older = Producer { version: 11, ..Producer::new("till-tx") };
    older.init(&mut lab);
    assert_eq!(
        older.produce_once(&mut lab, 0, "never added").map(|_| ()),
        Ok(()),
        "verification is disabled"
    );
}

#[test]
fn new_coordinator_completes_decided_transactions() {
    let mut lab = cluster(3, 1, 2);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "a").unwrap();
    producer.produce(&mut lab, 1, "b").unwrap();
    let coordinator_before = coordinator(&lab, "shop-tx");
    let request = EndTxnRequest {
        transactional_id: producer.id.into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.epoch,
        committed: true,
    };
    let name = format!("broker-{coordinator_before}");
    let mut client = lab.dial(&name, Listener::Broker);
    lab.send(&mut client, 5, &request);
    let decided =
        |lab: &TestCluster| states(lab, "shop-tx").last().is_some_and(|(to, _)| *to == "PrepareCommit");
    lab.run_until(5_000, "the decision is committed", decided);
    lab.kill(&name);
    lab.run(15_000);
    assert_ne!(coordinator(&lab, "shop-tx"), coordinator_before);
    assert_eq!(state(&lab, "shop-tx"), Some(TransactionState::CompleteCommit));
    assert_eq!((read(&mut lab, 0, true), read(&mut lab, 1, true)), (vec!["a".into()], vec!["b".into()]));
    producer.end(&mut lab, true).unwrap();
    assert_eq!(producer.epoch, 1, "the transaction was ended only once");
}

/// The coordinator loses its log before it can write the completion record, so the next coordinator writes
/// it.
#[test]
fn next_coordinator_completes_after_the_log_is_lost() {
    let mut lab = cluster_with(3, 1, 2, &[("log.dirs", "data/a,data/b"), ("metadata.log.dir", "data/m")]);
    let mut producer = Producer::new("shop-tx");
    producer.init(&mut lab);
    producer.produce(&mut lab, 0, "a").unwrap();
    let before = coordinator(&lab, producer.id);
    let name = format!("broker-{before}");
    producer.end(&mut lab, true).unwrap();
    let (op, error) = (Op::Append, DiskError::Io);
    lab.disk(&name).inject(Fault { op, path_contains: format!("{STATE}-0"), error, times: 1 });
    let failed = |event: &Event| matches!(event, Event::LogDirOffline { .. });
    lab.run_until(5_000, "the directory fails", |lab| lab.first(0, failed).is_some());
    assert_eq!(state(&lab, producer.id), Some(TransactionState::PrepareCommit));
    lab.check_invariants();
    lab.run(15_000);
    assert_ne!(coordinator(&lab, producer.id), before);
    assert_eq!(state(&lab, producer.id), Some(TransactionState::CompleteCommit));
    assert_eq!(read(&mut lab, 0, true), ["a"]);
    lab.check_invariants();
}

/// A producer from before part 2 of KIP-890 adds partitions itself and keeps its epoch.
#[test]
fn an_older_producer_adds_partitions_itself_and_is_verified() {
    let mut lab = cluster(3, 1, 2);
    let mut producer = Producer::new("shop-tx");
    producer.version = 11;
    producer.init(&mut lab);
    for (version, code) in [(11, ErrorCode::TRANSACTION_ABORTABLE), (10, ErrorCode::INVALID_TXN_STATE)] {
        producer.version = version;
        let unknown = producer.produce_once(&mut lab, 0, "not added");
        assert_eq!(unknown, Err(code), "Produce {version} before AddPartitionsToTxn");
    }
    for commit in [true, false] {
        producer.add_partitions(&mut lab, &[0, 1]);
        producer.produce(&mut lab, 0, &format!("first {commit}")).unwrap();
        producer.produce(&mut lab, 1, &format!("second {commit}")).unwrap();
        producer.end(&mut lab, commit).unwrap();
        lab.run(500);
        assert_eq!(producer.epoch, 0, "the epoch is not bumped");
    }
    assert_eq!(
        (read(&mut lab, 0, true), read(&mut lab, 1, true)),
        (vec!["first true".into()], vec!["second true".into()])
    );
    let late = producer.produce_once(&mut lab, 0, "late");
    assert_eq!(late, Err(ErrorCode::INVALID_TXN_STATE), "a late write would leave a hanging transaction");
    assert_eq!(states(&lab, "shop-tx").last(), Some(&("CompleteAbort", 0)));
}

/// One transaction: the value written to both partitions, whether it requested a commit, and the acknowledged
/// result.
struct Outcome {
    value: String,
    commit: bool,
    acknowledged: Option<bool>,
}

/// Crashes brokers at random instants; one of them is the coordinator and all are leaders. Afterwards no
/// transaction hangs, each is visible in both partitions or neither, acknowledged commits are visible, and
/// the last stable offset is the log end offset.
fn run_random(seed: u64) {
    let mut lab = cluster(3, 2, 2);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut random_below = move |of: u32| rng.next_u32() % of;
    let mut producer = Producer::new(["shop-tx", "till-tx", "stock-tx"][(seed % 3) as usize]);
    producer.init(&mut lab);
    let mut outcomes: Vec<Outcome> = Vec::new();
    let mut down: Option<(String, u64)> = None;
    for n in 0..12 {
        if let Some((name, since)) = &down
            && lab.ms() > since + 12_000
        {
            restart_if_down(&mut lab, name);
            down = None;
        }
        let value = format!("{n}");
        let commit = random_below(4) > 0;
        let mut acknowledged = None;
        if down.is_none() && random_below(2) == 0 {
            let name = format!("broker-{}", 1 + random_below(3));
            // Within the duration of one transaction, a little over 20 ms here.
            lab.schedule_kill(&name, u64::from(random_below(30_000)));
            down = Some((name, lab.ms()));
        }
        let mut done = producer.produce(&mut lab, 0, &value).map(|_| ());
        if done.is_ok() {
            done = producer.produce(&mut lab, 1, &value).map(|_| ());
        }
        if done.is_ok() {
            done = producer.end(&mut lab, commit);
            acknowledged = Some(done.is_ok());
        }
        outcomes.push(Outcome { value, commit, acknowledged });
        if done.is_err() {
            producer.init(&mut lab);
        }
    }
    if let Some((name, _)) = down {
        restart_if_down(&mut lab, &name);
    }
    lab.run(60_000);
    lab.check_invariants();
    assert_no_hanging_transaction(&lab, seed);
    let seen: Vec<SortedSet<String>> =
        (0..2).map(|partition| read(&mut lab, partition, true).into_iter().collect()).collect();
    for Outcome { value, commit, acknowledged } in outcomes {
        let (first, second) = (seen[0].contains(&value), seen[1].contains(&value));
        assert_eq!(first, second, "seed {seed}: transaction {value} is visible in only one partition");
        match (commit, acknowledged) {
            (true, Some(true)) => assert!(first, "seed {seed}: {value} was committed"),
            (false, _) | (true, None) => assert!(!first, "seed {seed}: {value} was not committed"),
            (true, Some(false)) => {}
        }
    }
}

/// Restarts a killed node, or cancels its kill if that has not happened yet.
fn restart_if_down(lab: &mut TestCluster, name: &str) {
    lab.cancel_kill();
    if !lab.is_up(name) {
        lab.start(name);
    }
}

fn assert_no_hanging_transaction(lab: &TestCluster, seed: u64) {
    for broker in 1..=3 {
        let replicas = lab.node(&format!("broker-{broker}")).replicas().unwrap();
        for view in replicas.partitions().filter(|view| &**view.topic == DATA) {
            let (log, name) = (view.log.unwrap(), format!("{}-{}", view.topic, view.partition));
            let open: Vec<(i64, i64)> = log.open_transactions().collect();
            assert_eq!(open, [], "seed {seed}: {name} of broker {broker} has an open transaction");
            assert_eq!(log.last_stable_offset(), log.log_end_offset(), "seed {seed}: {name} of {broker}");
        }
    }
}

#[test]
fn random_crashes_leave_no_hanging_or_partial_transaction() {
    for seed in 0..40 {
        run_random(seed);
    }
}
