//! Test cluster of replica managers with connections and disks, in virtual time. There is no real controller:
//! tests script the metadata, and the harness responds to AlterPartition as a controller would.

mod run;

use alloc::borrow::ToOwned;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use codecs::StdCodecs;
use rand_core::SeedableRng;
use wire::batch::{BatchBuilder, BatchOptions, Batches};
use wire::frame::{RequestHeader, decode_response, encode_request, encode_response};
use wire::messages::alter_partition_response::{PartitionData, TopicData};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    AlterPartitionRequest, AlterPartitionResponse, AssignReplicasToDirsRequest, AssignReplicasToDirsResponse,
    DeleteRecordsRequest, FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest, ProduceRequest,
    ProduceResponse,
};
use wire::records::{
    ConfigRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
};
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Now};
use wire::sorted::SortedMap;
use wire::{ApiKey, ErrorCode, Message, Reader, Request, Rope, Uuid};

use super::super::{ReplicaManager, ReplicaRole, ReplicaView};
use crate::Rng;
use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::io::{Listener, Output, Outputs};
use crate::log::LogDir;
use crate::metadata::{ImageDelta, MetadataImage, TopicIdPartition};
use crate::net::{Call, CallOutcome, Net, Peer, Received, RequestToken};
use crate::testing::{MemDisk, Unsynced};

pub(super) const TOPIC: &str = "purchases";
pub(super) const TOPIC_ID: Uuid = Uuid([7; 16]);
const CONTROLLER: i32 = 100;
const LATENCY_NS: u64 = 1_000_000;
const T0: i64 = 1_700_000_000_000;

/// An endpoint of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Actor {
    Node(i32),
    Controller,
    Client,
}

#[derive(Clone, Debug)]
enum Delivery {
    Accepted,
    Connected,
    Frame(Rope),
    Closed,
    Metadata,
}

/// Behaviour of the mock controller on AlterPartition requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Controller {
    /// Applies the change and publishes it to all brokers.
    Applies,
    /// Returns this error for every partition and changes nothing.
    Rejects(ErrorCode),
    /// Never responds.
    Silent,
}

#[derive(Clone)]
pub(super) struct Broker {
    pub disk: MemDisk,
    pub manager: ReplicaManager,
    net: Net,
    out: Outputs,
    rng: Rng,
    config: NodeConfig,
    image: MetadataImage,
    applied: usize,
    pub up: bool,
    pub stopped: bool,
}

/// Handle of a request that a test has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SentRequest {
    conn: ConnId,
    version: i16,
    at: Instant,
}

/// Broker, partition, and the proposed ISR with broker epochs.
type Proposal = (i32, i32, Vec<(i32, i64)>);

#[derive(Clone)]
pub(super) struct Cluster {
    pub now: Instant,
    brokers: BTreeMap<i32, Broker>,
    queue: BTreeMap<(Instant, u64), (Actor, ConnId, Delivery)>,
    seq: u64,
    /// The other end of each connection.
    ends: BTreeMap<(Actor, ConnId), (Actor, ConnId)>,
    /// Directed links on which frames are dropped.
    cuts: BTreeSet<(Actor, Actor)>,
    next_client: u64,
    replies: BTreeMap<ConnId, (Instant, Option<Rope>)>,
    pub records: Vec<MetadataRecord>,
    image: MetadataImage,
    /// Brokers that receive no metadata updates.
    pub metadata_blocked: BTreeSet<i32>,
    pub controller: Controller,
    /// Every AlterPartition request that arrived: broker, partition, proposed ISR with broker epochs.
    pub proposals: Vec<Proposal>,
    /// Every assignment of a replica to a log directory that arrived: broker, partition, directory.
    pub assignments: Vec<(i32, i32, Uuid)>,
    pub events: Vec<(Instant, i32, Event)>,
    overrides: BTreeMap<String, String>,
    /// Frames that were delivered to brokers.
    pub frames: u64,
    /// If true, every Fetch and Produce takes the general path.
    pub force_general_path: bool,
}

impl Cluster {
    /// Brokers 1 to `n`, running, with no topic.
    pub(super) fn new(n: i32) -> Cluster {
        Cluster::configured(n, &[])
    }

    /// Like `new`, with settings for `server.properties`.
    pub(super) fn configured(n: i32, settings: &[(&str, &str)]) -> Cluster {
        let overrides = settings.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect();
        let mut cluster = Cluster {
            now: Instant(1_000_000_000),
            brokers: BTreeMap::new(),
            queue: BTreeMap::new(),
            seq: 0,
            ends: BTreeMap::new(),
            cuts: BTreeSet::new(),
            next_client: 0,
            replies: BTreeMap::new(),
            records: Vec::new(),
            image: MetadataImage::default(),
            metadata_blocked: BTreeSet::new(),
            controller: Controller::Applies,
            proposals: Vec::new(),
            assignments: Vec::new(),
            events: Vec::new(),
            overrides,
            frames: 0,
            force_general_path: false,
        };
        for id in 1..=n {
            let mut disk = MemDisk::new();
            use crate::disk::Disk as _;
            for (at, dir) in cluster.config(id).log_dirs.iter().enumerate() {
                disk.mkdir(dir).unwrap();
                if at > 0 {
                    // Only additional directories get ids, as if the first predated directory ids.
                    let mut dir = LogDir::open(dir, &mut disk).unwrap();
                    dir.write_meta(&mut disk, "cluster", id, Uuid([200 + at as u8; 16]));
                }
            }
            disk.take_synced();
            cluster.register(id);
            cluster.boot(id, disk);
        }
        cluster.run_ms(10);
        cluster
    }

    fn clock(&self) -> Now {
        Now { mono: self.now, wall_ms: T0 + (self.now.0 / 1_000_000) as i64 }
    }

    // --- metadata

    fn register(&mut self, id: i32) {
        let epoch = self.records.len() as i64;
        self.register_in(id, epoch, None);
    }

    /// Registers a broker with a rack.
    pub(super) fn set_rack(&mut self, id: i32, rack: &'static str) {
        let epoch = self.image.broker(id).expect("the broker is registered").epoch;
        self.register_in(id, epoch, Some(rack));
    }

    fn register_in(&mut self, id: i32, epoch: i64, rack: Option<&'static str>) {
        self.publish(MetadataRecord::RegisterBroker(RegisterBrokerRecord {
            broker_id: id,
            broker_epoch: epoch,
            fenced: false,
            rack: rack.map(Into::into),
            end_points: vec![wire::records::register_broker_record::BrokerEndpoint {
                name: "PLAINTEXT".into(),
                host: format!("broker-{id}"),
                port: 9092,
                security_protocol: 0,
            }],
            ..RegisterBrokerRecord::default()
        }));
    }

    /// Commits a record. Brokers receive it after a short delay.
    pub(super) fn publish(&mut self, record: MetadataRecord) {
        let mut delta = ImageDelta::default();
        self.image
            .apply(&record, self.records.len() as i64, &mut delta)
            .expect("the record is valid for the image");
        self.records.push(record);
        let ids: Vec<i32> = self.brokers.keys().copied().collect();
        for id in ids {
            self.schedule(Actor::Node(id), ConnId(0), Delivery::Metadata);
        }
    }

    /// Creates the topic with one partition.
    pub(super) fn create_topic(&mut self, replicas: &[i32], min_isr: i32) {
        self.publish(MetadataRecord::Topic(TopicRecord { name: TOPIC.into(), topic_id: TOPIC_ID }));
        self.set_topic_config("min.insync.replicas", &min_isr.to_string());
        self.add_partition(0, replicas);
        self.run_ms(50);
    }

    pub(super) fn add_partition(&mut self, partition: i32, replicas: &[i32]) {
        self.publish(MetadataRecord::Partition(PartitionRecord {
            partition_id: partition,
            topic_id: TOPIC_ID,
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            leader: replicas[0],
            leader_epoch: 0,
            partition_epoch: 0,
            directories: vec![Uuid::ZERO; replicas.len()],
            ..PartitionRecord::default()
        }));
    }

    pub(super) fn set_topic_config(&mut self, name: &str, value: &str) {
        self.publish(MetadataRecord::Config(ConfigRecord {
            resource_type: 2,
            resource_name: TOPIC.into(),
            name: name.to_owned(),
            value: Some(value.to_owned()),
        }));
    }

    /// Elects a leader in a new epoch, with the given ISR.
    pub(super) fn elect(&mut self, leader: i32, isr: &[i32]) {
        self.publish(MetadataRecord::PartitionChange(PartitionChangeRecord {
            partition_id: 0,
            topic_id: TOPIC_ID,
            leader,
            isr: Some(isr.to_vec()),
            ..PartitionChangeRecord::default()
        }));
    }

    /// Changes the ISR without changing the epoch.
    pub(super) fn set_isr(&mut self, isr: &[i32]) {
        self.publish(MetadataRecord::PartitionChange(PartitionChangeRecord {
            partition_id: 0,
            topic_id: TOPIC_ID,
            isr: Some(isr.to_vec()),
            ..PartitionChangeRecord::default()
        }));
    }

    pub(super) fn fence(&mut self, id: i32) {
        let epoch = self.image.broker(id).unwrap().epoch;
        self.publish(MetadataRecord::FenceBroker(wire::records::FenceBrokerRecord { id, epoch }));
    }

    pub(super) fn unfence(&mut self, id: i32) {
        let epoch = self.image.broker(id).unwrap().epoch;
        self.publish(MetadataRecord::UnfenceBroker(wire::records::UnfenceBrokerRecord { id, epoch }));
    }

    /// Applies all committed metadata on a broker in one call.
    pub(super) fn catch_up(&mut self, id: i32) {
        if self.metadata_blocked.contains(&id) {
            return;
        }
        let broker = self.brokers.get_mut(&id).unwrap();
        if !broker.up {
            return;
        }
        let mut delta = ImageDelta::default();
        while broker.applied < self.records.len() {
            let at = broker.applied;
            broker.image.apply(&self.records[at], at as i64, &mut delta).unwrap();
            broker.applied += 1;
        }
        if !delta.is_empty() {
            self.with(id, |manager, ctx, image| manager.on_metadata(ctx, image, &delta));
        }
    }

    // --- brokers

    fn config(&self, id: i32) -> NodeConfig {
        let mut given = SortedMap::from([
            ("node.id".to_string(), id.to_string()),
            ("process.roles".to_string(), "broker".to_string()),
            ("controller.quorum.voters".to_string(), format!("{CONTROLLER}@controller:9093")),
            ("controller.listener.names".to_string(), "CONTROLLER".to_string()),
            (
                "listener.security.protocol.map".to_string(),
                "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT".to_string(),
            ),
            ("listeners".to_string(), format!("PLAINTEXT://broker-{id}:9092")),
            ("log.dirs".to_string(), "data".to_string()),
        ]);
        given.extend(self.overrides.clone());
        NodeConfig::parse(&given).expect("the test configuration is valid")
    }

    fn boot(&mut self, id: i32, mut disk: MemDisk) {
        let config = self.config(id);
        let mut out = Outputs::new(0);
        let dirs: Vec<LogDir> =
            config.log_dirs.iter().filter_map(|path| LogDir::open(path, &mut disk).ok()).collect();
        let mut manager = ReplicaManager::open(&config, dirs, self.clock(), &mut disk, &StdCodecs, &mut out);
        manager.set_broker_epoch(self.image.broker(id).unwrap().epoch);
        let mut net = Net::new(&config, &Rng::seed_from_u64(id as u64));
        net.set_active_controller(Some(CONTROLLER));
        for other in self.image.brokers.keys() {
            net.set_endpoint(Peer::Broker(*other), Endpoint::new(format!("broker-{other}"), 9092));
        }
        let rng = Rng::seed_from_u64(id as u64);
        let broker = Broker {
            disk,
            manager,
            net,
            out,
            rng,
            config,
            image: MetadataImage::default(),
            applied: 0,
            up: true,
            stopped: false,
        };
        self.brokers.insert(id, broker);
        for other in self.brokers.values_mut() {
            other.net.set_endpoint(Peer::Broker(id), Endpoint::new(format!("broker-{id}"), 9092));
        }
        self.catch_up(id);
        self.with(id, |manager, ctx, _| manager.on_metadata_caught_up(ctx));
    }

    pub(super) fn broker(&self, id: i32) -> &Broker {
        &self.brokers[&id]
    }

    pub(super) fn disk_mut(&mut self, id: i32) -> &mut MemDisk {
        &mut self.brokers.get_mut(&id).unwrap().disk
    }

    /// Simulates `kill -9`: the page cache survives and connections break.
    pub(super) fn kill(&mut self, id: i32) {
        let broker = self.brokers.get_mut(&id).unwrap();
        broker.up = false;
        broker.disk.crash();
        self.break_connections(id);
    }

    /// Simulates a power loss.
    pub(super) fn power_off(&mut self, id: i32, unsynced: Unsynced) {
        let broker = self.brokers.get_mut(&id).unwrap();
        broker.up = false;
        broker.disk.power_loss(unsynced);
        self.break_connections(id);
    }

    fn break_connections(&mut self, id: i32) {
        let mine: Vec<_> = self.ends.keys().filter(|(actor, _)| *actor == Actor::Node(id)).copied().collect();
        for end in mine {
            let (actor, conn) = self.ends.remove(&end).unwrap();
            self.ends.remove(&(actor, conn));
            self.schedule(actor, conn, Delivery::Closed);
        }
        self.queue.retain(|_, (actor, _, _)| *actor != Actor::Node(id));
    }

    /// Starts and registers a new incarnation.
    pub(super) fn start(&mut self, id: i32) {
        assert!(!self.brokers[&id].up);
        let disk = self.brokers[&id].disk.clone();
        self.register(id);
        self.boot(id, disk);
    }

    /// Shuts a broker down cleanly and waits until everything is durable.
    pub(super) fn stop(&mut self, id: i32) {
        self.with(id, |manager, ctx, _| manager.shutdown(ctx));
        self.run_ms(5);
        assert!(self.brokers[&id].manager.is_shut_down());
        self.kill(id);
    }

    /// Drops frames from one broker to another.
    pub(super) fn cut(&mut self, from: i32, to: i32) {
        self.cuts.insert((Actor::Node(from), Actor::Node(to)));
    }

    pub(super) fn cut_both(&mut self, a: i32, b: i32) {
        self.cut(a, b);
        self.cut(b, a);
    }

    pub(super) fn heal(&mut self) {
        self.cuts.clear();
    }

    /// The replica of the topic's first partition on a broker.
    pub(super) fn replica(&self, id: i32) -> ReplicaView<'_> {
        let mut all = self.brokers[&id].manager.partitions();
        all.find(|r| &**r.topic == TOPIC && r.partition == 0)
            .expect("the broker has a replica of partition 0")
    }

    pub(super) fn end(&self, id: i32) -> i64 {
        self.replica(id).log.unwrap().log_end_offset()
    }

    pub(super) fn high_watermark(&self, id: i32) -> i64 {
        self.replica(id).high_watermark
    }

    /// `offset:value@epoch` for every record of a broker's log.
    pub(super) fn log(&self, id: i32) -> Vec<String> {
        let mut disk = self.brokers[&id].disk.clone();
        let log = self.replica(id).log.unwrap().clone();
        let mut found = Vec::new();
        let mut offset = log.log_start_offset();
        while offset < log.log_end_offset() {
            let data = log.read(&mut disk, offset, i64::MAX, 1 << 20, true).unwrap();
            for batch in Batches::new(&data.records) {
                let batch = batch.unwrap();
                for record in batch.records(&StdCodecs, 1 << 20).unwrap().iter() {
                    let record = record.unwrap();
                    let value = core::str::from_utf8(record.value.unwrap()).unwrap().to_owned();
                    found.push(format!("{}:{value}@{}", record.offset, batch.header.partition_leader_epoch));
                }
                offset = batch.header.next_offset();
            }
        }
        found
    }

    /// Returns the first partition's ISR according to its leader.
    pub(super) fn leader_isr(&self, id: i32) -> Vec<i32> {
        let replica = self.replica(id);
        assert_eq!(replica.role, ReplicaRole::Leader);
        replica.isr.to_vec()
    }

    /// Returns a broker's events, filtered and mapped by `pick`.
    pub(super) fn events_of<T>(&self, id: i32, pick: impl Fn(&Event) -> Option<T>) -> Vec<T> {
        self.events.iter().filter(|(_, node, _)| *node == id).filter_map(|(_, _, e)| pick(e)).collect()
    }

    // --- clients

    /// Sends a request to a broker on a new connection.
    pub(super) fn send_request<'r, R: Request<'r>>(
        &mut self,
        id: i32,
        version: i16,
        request: &R,
    ) -> SentRequest {
        let conn = self.connect(id);
        self.send_request_on(conn, version, request)
    }

    /// A client's connection to a broker.
    pub(super) fn connect(&mut self, id: i32) -> ConnId {
        self.next_client += 1;
        let conn = ConnId(self.next_client);
        let theirs = self.brokers.get_mut(&id).unwrap().out.next_conn();
        self.ends.insert((Actor::Client, conn), (Actor::Node(id), theirs));
        self.ends.insert((Actor::Node(id), theirs), (Actor::Client, conn));
        self.schedule(Actor::Node(id), theirs, Delivery::Accepted);
        conn
    }

    /// Sends a request on an existing connection.
    pub(super) fn send_request_on<'r, R: Request<'r>>(
        &mut self,
        conn: ConnId,
        version: i16,
        request: &R,
    ) -> SentRequest {
        self.replies.remove(&conn);
        let frame = encode_request(version, 1, Some("test"), request).unwrap();
        if let Some(&(actor, theirs)) = self.ends.get(&(Actor::Client, conn)) {
            self.schedule(actor, theirs, Delivery::Frame(frame.slice(4, frame.len() - 4)));
        }
        SentRequest { conn, version, at: self.now }
    }

    /// Returns the body of the response, if one has arrived.
    pub(super) fn reply(&self, sent: SentRequest) -> Option<Rope> {
        self.replies.get(&sent.conn).and_then(|(_, frame)| frame.clone())
    }

    /// Returns the latency of the response in milliseconds.
    pub(super) fn latency_ms(&self, sent: SentRequest) -> u64 {
        self.replies[&sent.conn].0.since(sent.at).as_millis()
    }

    pub(super) fn was_closed(&self, sent: SentRequest) -> bool {
        matches!(self.replies.get(&sent.conn), Some((_, None)))
    }

    /// Sends values to the first partition.
    pub(super) fn produce(&mut self, id: i32, acks: i16, values: &[&str]) -> SentRequest {
        self.produce_within(id, acks, 30_000, values)
    }

    pub(super) fn produce_within(
        &mut self,
        id: i32,
        acks: i16,
        timeout_ms: i32,
        values: &[&str],
    ) -> SentRequest {
        let request = produce_request(acks, timeout_ms, 0, batch(values));
        self.send_request(id, 12, &request)
    }

    /// Returns the error and base offset of a produce response, if one has arrived.
    pub(super) fn produced(&self, sent: SentRequest) -> Option<(ErrorCode, i64)> {
        let frame = self.reply(sent)?;
        let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, sent.version).unwrap();
        let response: ProduceResponse<'_> = response;
        let part = &response.responses[0].partition_responses[0];
        Some((ErrorCode(part.error_code), part.base_offset))
    }

    /// Produces and waits until it is acknowledged.
    pub(super) fn produce_all(&mut self, id: i32, values: &[&str]) -> i64 {
        let sent = self.produce(id, -1, values);
        self.run_ms(600);
        let (error, offset) = self.produced(sent).expect("the produce request is acknowledged");
        assert_eq!(error, ErrorCode::NONE);
        offset
    }
}

/// A client's batch of values.
pub(super) fn batch(values: &[&str]) -> Rope {
    let mut builder = BatchBuilder::new();
    for value in values {
        builder.append(T0, None, Some(value.as_bytes()), &[]);
    }
    Rope::from(builder.finish(&StdCodecs, &BatchOptions::default()).unwrap())
}

/// A client's batch of one record with a key.
pub(super) fn keyed(key: &str) -> Rope {
    let mut builder = BatchBuilder::new();
    builder.append(T0, Some(key.as_bytes()), Some(b"value"), &[]);
    Rope::from(builder.finish(&StdCodecs, &BatchOptions::default()).unwrap())
}

/// A produce request (version 12 and below) for one partition of the topic.
pub(super) fn produce_request(
    acks: i16,
    timeout_ms: i32,
    partition: i32,
    records: Rope,
) -> ProduceRequest<'static> {
    ProduceRequest {
        acks,
        timeout_ms,
        topic_data: vec![TopicProduceData {
            name: TOPIC.into(),
            partition_data: vec![PartitionProduceData { index: partition, records: Some(records) }],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}
