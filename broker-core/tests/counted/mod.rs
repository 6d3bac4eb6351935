//! Counts the allocations of two brokers per request, for the allocation benchmark and test.
//!
//! The node's test harness starts a cluster. The leader and the follower are then copied out of it and fed
//! frames one at a time. Only allocations in `Node::handle` count, with all events enabled as in the
//! simulator. Frame bytes are allocated outside.

#[allow(dead_code, reason = "the node's tests use all of it")]
#[path = "../../src/node/tests/lab.rs"]
mod lab;

use std::collections::VecDeque;

use wire::sorted::SortedMap;

use allocation_counter::measure;
use broker_core::io::{Input, Listener, Output, Outputs};
use broker_core::node::Node;
use broker_core::testing::MemDisk;
use codecs::StdCodecs;
use lab::TestCluster;
use wire::batch::{Batch, BatchBuilder, BatchOptions};
use wire::frame::{ResponseHeader, encode_request};
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::*;
use wire::sans_io::{ConnId, Now};
use wire::{Compression, Message, Reader, Request, Rope, Uuid};

/// Maximum number of partitions in a request.
pub const PARTITIONS: i32 = 1_000;
/// Repetitions of each request. Taking the median excludes growth by doubling.
const RUNS: usize = 5;
const PRODUCER: i64 = 7;
const TIMESTAMP: i64 = 1_795_209_600_000;
const TRANSACTIONAL_ID: &str = "shop";

/// Encoding and destination of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchKind {
    /// Label in the output.
    pub name: &'static str,
    /// The topic `pressed` has its own `compression.type`.
    pub topic: &'static str,
    /// The producer's compression.
    pub compression: Compression,
    /// Whether each record has two headers.
    pub headers: bool,
}

const fn kind(name: &'static str, topic: &'static str, compression: Compression, headers: bool) -> BatchKind {
    BatchKind { name, topic, compression, headers }
}

/// One kind of batch for each code path.
pub const KINDS: [BatchKind; 7] = [
    kind("uncompressed", "plain", Compression::None, false),
    kind("with headers", "plain", Compression::None, true),
    kind("gzip", "plain", Compression::Gzip, false),
    kind("snappy", "plain", Compression::Snappy, false),
    kind("lz4", "plain", Compression::Lz4, false),
    kind("zstd", "plain", Compression::Zstd, false),
    kind("with headers, compressed by the broker", "pressed", Compression::None, true),
];

/// Allocations of one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Allocations {
    pub count: u64,
    pub bytes: u64,
}

/// Allocations at each stage of a batch's path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchAllocations {
    /// The leader handles the Produce request and sends the batch to the follower's delayed Fetch.
    pub produce: Allocations,
    /// The follower handles the response, appends, and fetches again.
    pub follower: Allocations,
    /// The leader handles that Fetch, commits the batch, and responds to the producer and the follower.
    pub commit: Allocations,
    /// The leader responds to a consumer's Fetch.
    pub consume: Allocations,
}

/// Allocations at each stage of an offset request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OffsetsAllocations {
    /// The leader handles the request and sends the batch to the follower.
    pub request: Allocations,
    /// The leader handles the follower's next Fetch and responds.
    pub commit: Allocations,
}

/// A running cluster with topics and an open transaction.
pub struct Cluster {
    lab: TestCluster,
    producer: (i64, i16),
}

struct Broker {
    node: Node,
    disk: MemDisk,
    out: Outputs,
}

/// A partition's leader and follower, copied out of the test cluster.
struct Pair {
    now: Now,
    /// The leader, then the follower.
    brokers: [Broker; 2],
    /// Maps each end of a connection between the two brokers to the other end.
    links: SortedMap<(usize, ConnId), (usize, ConnId)>,
    client: ConnId,
    sequence: i32,
    end: i64,
}

impl Cluster {
    /// Starts two brokers and a controller, creates the topics, and opens a transaction.
    pub fn new() -> Cluster {
        let mut lab = TestCluster::new(2, 1, &[]);
        lab.start_all();
        lab.run_until(20_000, "every node serves", TestCluster::all_running);
        let mut client = lab.dial("broker-1", Listener::Broker);
        let topics = [
            ("plain", 1, None),
            ("pressed", 1, Some("lz4")),
            ("wide", PARTITIONS, None),
            ("__consumer_offsets", 1, None),
            ("__transaction_state", 1, None),
        ];
        for (name, num_partitions, compression) in topics {
            let config = |value: &'static str| CreatableTopicConfig {
                name: "compression.type".into(),
                value: Some(value.into()),
            };
            let topic = CreatableTopic {
                name: name.into(),
                num_partitions,
                replication_factor: if num_partitions == 1 { 2 } else { 1 },
                configs: compression.map(config).into_iter().collect(),
                ..Default::default()
            };
            let request =
                CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
            assert_eq!(lab.call(&mut client, 7, &request, |r| r.topics[0].error_code), 0, "{name}");
        }
        lab.run(2_000);
        let mut cluster = Cluster { lab, producer: (-1, -1) };
        cluster.start_transaction();
        cluster
    }

    fn leader(&self, topic: &str) -> &'static str {
        let image = self.lab.node("broker-1").image();
        let leader = image.topics.topic_named(topic).expect("the topic was created").partitions[&0].leader;
        if leader == 1 { "broker-1" } else { "broker-2" }
    }

    fn id_of(&self, topic: &str) -> Uuid {
        self.lab.node("broker-1").image().topics.topic_named(topic).expect("the topic was created").id
    }

    /// Gets a producer id and makes a first transactional commit, which requires verification with the
    /// coordinator.
    fn start_transaction(&mut self) {
        let coordinator = self.leader("__transaction_state");
        let request = InitProducerIdRequest {
            transactional_id: Some(TRANSACTIONAL_ID.into()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        self.producer = self.retry_until_ok(coordinator, 5, &request, |r: InitProducerIdResponse| {
            (r.error_code == 0).then_some((r.producer_id, r.producer_epoch))
        });
        let (request, group) = (self.txn_offset_commit(1), self.leader("__consumer_offsets"));
        self.retry_until_ok(group, 5, &request, |r: TxnOffsetCommitResponse<'_>| {
            (r.topics[0].partitions[0].error_code == 0).then_some(())
        });
    }

    /// Retries a request until `inspect` accepts its response.
    fn retry_until_ok<'a, R: Request<'a>, T>(
        &mut self,
        to: &str,
        version: i16,
        request: &R,
        inspect: impl Fn(R::Response<'_>) -> Option<T>,
    ) -> T {
        for _ in 0..100 {
            let mut client = self.lab.dial(to, Listener::Broker);
            if let Some(found) = self.lab.call(&mut client, version, request, &inspect) {
                return found;
            }
            self.lab.run(100);
        }
        panic!("{} got no response", R::NAME);
    }

    // --- measurements

    /// Measures a batch of `records` records on its path from the producer to the follower and a consumer.
    pub fn batch(&mut self, kind: &BatchKind, records: i32) -> BatchAllocations {
        let topic = self.id_of(kind.topic);
        let mut pair = self.pair(kind.topic, |pair| pair.produce(topic, kind, 1));
        median(|_| {
            let mut result = pair.produce(topic, kind, records)?;
            result.consume = pair.consume(topic, records);
            Some(result)
        })
    }

    /// Measures an OffsetCommit of `partitions` partitions, each with this metadata.
    pub fn offset_commit(&mut self, partitions: i32, metadata: &'static str) -> OffsetsAllocations {
        let mut request = self.offset_commit_request(partitions);
        for partition in &mut request.topics[0].partitions {
            partition.committed_metadata = Some(metadata.into());
        }
        let accepted = |r: OffsetCommitResponse<'_>| {
            r.topics[0].partitions.iter().filter(|p| p.error_code == 0).count() as i32
        };
        let mut pair = self.pair("__consumer_offsets", |pair| {
            pair.offsets_request(10, &request, accepted).filter(|(_, n)| *n == partitions)
        });
        median(|i| {
            for partition in &mut request.topics[0].partitions {
                partition.committed_offset = i as i64;
            }
            let (result, count) = pair.offsets_request(10, &request, accepted)?;
            assert_eq!(count, partitions);
            Some(result)
        })
    }

    /// Measures a TxnOffsetCommit of `partitions` partitions in an open transaction.
    pub fn txn_commit(&mut self, partitions: i32) -> OffsetsAllocations {
        let request = self.txn_offset_commit(partitions);
        let accepted = |r: TxnOffsetCommitResponse<'_>| {
            r.topics[0].partitions.iter().filter(|p| p.error_code == 0).count() as i32
        };
        let mut pair = self.pair("__consumer_offsets", |pair| {
            pair.offsets_request(5, &request, accepted).filter(|(_, n)| *n == partitions)
        });
        median(|_| pair.offsets_request(5, &request, accepted).map(|(result, _)| result))
    }

    /// Measures an OffsetFetch of `partitions` partitions that have committed offsets.
    pub fn offset_fetch(&mut self, partitions: i32) -> OffsetsAllocations {
        let commit = self.offset_commit_request(partitions);
        let request = OffsetFetchRequest {
            groups: vec![offset_fetch_request::OffsetFetchRequestGroup {
                group_id: "billing".into(),
                member_epoch: -1,
                topics: Some(vec![offset_fetch_request::OffsetFetchRequestTopics {
                    topic_id: self.id_of("wide"),
                    partition_indexes: (0..partitions).collect(),
                    ..Default::default()
                }]),
                ..Default::default()
            }],
            require_stable: true,
            ..Default::default()
        };
        let found = |r: OffsetFetchResponse<'_>| {
            r.groups[0].topics[0].partitions.iter().filter(|p| p.committed_offset == 5).count() as i32
        };
        let mut pair = self.pair("__consumer_offsets", |pair| {
            pair.offsets_request(10, &commit, |_: OffsetCommitResponse<'_>| ())
        });
        median(|_| {
            let (result, count) = pair.offsets_request(10, &request, found)?;
            assert_eq!(count, partitions);
            Some(result)
        })
    }

    fn offset_commit_request(&self, partitions: i32) -> OffsetCommitRequest<'static> {
        let partition = |partition_index| offset_commit_request::OffsetCommitRequestPartition {
            partition_index,
            committed_offset: 5,
            committed_metadata: Some("".into()),
            ..Default::default()
        };
        OffsetCommitRequest {
            group_id: "billing".into(),
            topics: vec![offset_commit_request::OffsetCommitRequestTopic {
                topic_id: self.id_of("wide"),
                partitions: (0..partitions).map(partition).collect(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    fn txn_offset_commit(&self, partitions: i32) -> TxnOffsetCommitRequest<'static> {
        let partition = |partition_index| txn_offset_commit_request::TxnOffsetCommitRequestPartition {
            partition_index,
            committed_offset: 5,
            committed_metadata: Some("".into()),
            ..Default::default()
        };
        TxnOffsetCommitRequest {
            transactional_id: TRANSACTIONAL_ID.into(),
            group_id: "billing-in-transactions".into(),
            producer_id: self.producer.0,
            producer_epoch: self.producer.1,
            topics: vec![txn_offset_commit_request::TxnOffsetCommitRequestTopic {
                name: "wide".into(),
                partitions: (0..partitions).map(partition).collect(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    /// Returns a topic's leader and follower at a moment when the follower's Fetch is parked at the leader,
    /// so that a first request completes without time advancing.
    fn pair<T>(&mut self, topic: &str, first: impl Fn(&mut Pair) -> Option<T>) -> Pair {
        let leader = self.leader(topic);
        let client = self.lab.dial(leader, Listener::Broker).conn_at_node();
        for _ in 0..2_000 {
            let mut pair = self.copy_pair(leader, client);
            if first(&mut pair).is_some() {
                return pair;
            }
            self.lab.run(1);
        }
        panic!("the follower's Fetch for {topic} is never parked");
    }

    /// Copies the leader and the follower in their current state.
    fn copy_pair(&mut self, leader: &'static str, client: ConnId) -> Pair {
        let names = if leader == "broker-1" { ["broker-1", "broker-2"] } else { ["broker-2", "broker-1"] };
        let index = |name: &str| names.iter().position(|n| *n == name);
        let links = (self.lab.links.iter())
            .filter_map(|(here, there)| Some(((index(&here.0)?, here.1), (index(&there.0)?, there.1))))
            .collect();
        let brokers = names.map(|name| {
            let mut out = Outputs::new(1 << 40);
            out.events_wanted = true;
            Broker { node: self.lab.node(name).clone(), disk: self.lab.disk(name).clone(), out }
        });
        Pair { now: self.lab.time(), brokers, links, client, sequence: 0, end: 0 }
    }
}

impl Pair {
    /// Produces a batch with acks=all.
    fn produce(&mut self, topic: Uuid, kind: &BatchKind, records: i32) -> Option<BatchAllocations> {
        let batch = batch(kind, records, self.sequence);
        self.sequence += records;
        let partition = produce_request::PartitionProduceData { index: 0, records: Some(batch) };
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![produce_request::TopicProduceData {
                topic_id: topic,
                partition_data: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        let inspect = |r: ProduceResponse<'_>| {
            let part = &r.responses[0].partition_responses[0];
            assert_eq!(part.error_code, 0, "{kind:?}");
            part.base_offset
        };
        let (steps, base) = self.exchange(13, &request, inspect)?;
        self.end = base + i64::from(records);
        Some(BatchAllocations {
            produce: steps.request,
            follower: steps.follower,
            commit: steps.after,
            ..BatchAllocations::default()
        })
    }

    /// Fetches the last `records` records, which form one batch.
    fn consume(&mut self, topic: Uuid, records: i32) -> Allocations {
        let partition = fetch_request::FetchPartition {
            partition: 0,
            fetch_offset: self.end - i64::from(records),
            partition_max_bytes: 2 << 20,
            ..Default::default()
        };
        let request = FetchRequest {
            replica_id: -1,
            max_wait_ms: 500,
            min_bytes: 1,
            max_bytes: 50 << 20,
            session_epoch: -1,
            topics: vec![fetch_request::FetchTopic {
                topic_id: topic,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        let inspect = |r: FetchResponse<'_>| {
            let fetched = r.responses[0].partitions[0].records.clone().expect("the response has records");
            Batch::parse(&fetched).expect("the records are one complete batch").header.record_count
        };
        let (steps, count) = self.exchange(17, &request, inspect).expect("the fetch completes immediately");
        assert_eq!(count, records);
        steps.request
    }

    /// Sends an offset request to the leader.
    fn offsets_request<'a, R: Request<'a>, T>(
        &mut self,
        version: i16,
        request: &R,
        inspect: impl Fn(R::Response<'_>) -> T,
    ) -> Option<(OffsetsAllocations, T)> {
        let (steps, found) = self.exchange(version, request, inspect)?;
        Some((OffsetsAllocations { request: steps.request, commit: steps.after }, found))
    }

    /// Sends a request and relays frames between the two brokers until both are idle. Returns `None` if there
    /// was no response.
    fn exchange<'a, R: Request<'a>, T>(
        &mut self,
        version: i16,
        request: &R,
        inspect: impl Fn(R::Response<'_>) -> T,
    ) -> Option<(Steps, T)> {
        let frame = encode_request(version, 1, Some("test"), request).expect("the request can be encoded");
        let mut steps = Steps::default();
        let mut answer = None;
        let mut queue = VecDeque::from([(0, self.client, frame)]);
        let mut first = true;
        while let Some((index, conn, frame)) = queue.pop_front() {
            let allocations = self.feed(index, Input::Frame { conn, frame: frame.slice(4, frame.len() - 4) });
            let step = match index {
                _ if core::mem::take(&mut first) => &mut steps.request,
                0 => &mut steps.after,
                _ => &mut steps.follower,
            };
            step.add(allocations);
            for output in self.brokers[index].out.items.drain(..) {
                let Output::Send { conn, frame } = output else { continue };
                if index == 0 && conn == self.client {
                    answer = Some(frame);
                } else if let Some((to, conn)) = self.links.get(&(index, conn)) {
                    queue.push_back((*to, *conn, frame));
                }
            }
        }
        let answer = answer?;
        let answer = answer.slice(4, answer.len() - 4);
        let mut reader = Reader::new(&answer);
        ResponseHeader::decode(&mut reader, R::KEY, version).expect("the response has a valid header");
        Some((
            steps,
            inspect(R::Response::decode(&mut reader, version).expect("the response can be decoded")),
        ))
    }

    /// Returns a broker's allocations for an input and for the syncs that it triggers.
    fn feed(&mut self, index: usize, input: Input) -> Allocations {
        let Pair { now, brokers, .. } = self;
        let Broker { node, disk, out } = &mut brokers[index];
        let mut allocations = Allocations::default();
        allocations.add(counted(|| node.handle(*now, input, disk, out)));
        for (ticket, result) in disk.take_synced() {
            allocations.add(counted(|| node.handle(*now, Input::Synced { ticket, result }, disk, out)));
        }
        allocations
    }
}

/// Allocations at each stage of an exchange.
#[derive(Clone, Copy, Default)]
struct Steps {
    request: Allocations,
    follower: Allocations,
    after: Allocations,
}

impl Allocations {
    fn add(&mut self, other: Allocations) {
        self.count += other.count;
        self.bytes += other.bytes;
    }
}

/// Returns the allocations made by `work`.
fn counted(work: impl FnOnce()) -> Allocations {
    let info = measure(work);
    Allocations { count: info.count_total, bytes: info.bytes_total }
}

/// Returns the median of several runs for each field.
fn median<W: Fields>(mut run: impl FnMut(usize) -> Option<W>) -> W {
    let mut runs: Vec<W> =
        (0..RUNS).map(|i| run(i).expect("both brokers are ready for the request")).collect();
    let mut all = W::default();
    for field in 0..W::COUNT {
        runs.sort_by_key(|result| result.clone().field(field).count);
        *all.field(field) = *runs[RUNS / 2].field(field);
    }
    all
}

trait Fields: Clone + Default {
    const COUNT: usize;
    fn field(&mut self, index: usize) -> &mut Allocations;
}

impl Fields for BatchAllocations {
    const COUNT: usize = 4;
    fn field(&mut self, index: usize) -> &mut Allocations {
        [&mut self.produce, &mut self.follower, &mut self.commit, &mut self.consume][index]
    }
}

impl Fields for OffsetsAllocations {
    const COUNT: usize = 2;
    fn field(&mut self, index: usize) -> &mut Allocations {
        [&mut self.request, &mut self.commit][index]
    }
}

/// A batch of an idempotent producer.
fn batch(kind: &BatchKind, records: i32, base_sequence: i32) -> Rope {
    let headers: [(&str, Option<&[u8]>); 2] = [("trace", Some(b"4711")), ("empty", None)];
    let headers = if kind.headers { &headers[..] } else { &[] };
    let mut builder = BatchBuilder::new();
    for n in 0..records {
        let (key, value) = (format!("key-{n}"), format!("the value of record {n:020}"));
        builder.append(TIMESTAMP, Some(key.as_bytes()), Some(value.as_bytes()), headers);
    }
    let options = BatchOptions {
        compression: kind.compression,
        producer_id: PRODUCER,
        producer_epoch: 0,
        base_sequence,
        ..Default::default()
    };
    Rope::from(builder.finish(&StdCodecs, &options).expect("the batch is within the size limit"))
}
