//! Test harness: a controller with a manually committed metadata log, and brokers that exist only as
//! requests.

use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;
use rand_core::SeedableRng as _;
use wire::codec::{Message, Reader, Request, Writer};
use wire::messages::*;
use wire::records::MetadataRecord;
use wire::sans_io::{ConnId, Now};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Rope, Uuid};

use super::super::*;
use crate::Rng;
use crate::io::{Listener, Output, Outputs};
use crate::metadata::{ImageDelta, PartitionRegistration, TopicIdPartition};
use crate::net::Net;
use crate::testing::MemDisk;

/// A metadata log whose appends fail only if `is_leader` is false.
pub struct FakeLog {
    pub records: Vec<MetadataRecord>,
    pub first_offset: i64,
    pub is_leader: bool,
}

impl FakeLog {
    pub fn next_offset_for_test(&self) -> i64 {
        MetadataLog::next_offset(self)
    }
}

impl MetadataLog for FakeLog {
    fn next_offset(&self) -> i64 {
        self.first_offset + self.records.len() as i64
    }

    fn append(&mut self, _: &mut Ctx<'_>, records: &[MetadataRecord]) -> Result<AppendedAt, AppendError> {
        if !self.is_leader {
            return Err(AppendError::NotLeader);
        }
        let base_offset = self.next_offset();
        self.records.extend_from_slice(records);
        Ok(AppendedAt { base_offset, last_offset: self.next_offset() - 1 })
    }
}

/// Handle to a request whose response may not have arrived yet.
pub struct RequestHandle {
    conn: ConnId,
    version: i16,
}

pub struct Cluster {
    pub controller: Controller,
    pub log: FakeLog,
    pub config: NodeConfig,
    pub net: Net,
    pub out: Outputs,
    pub now: Now,
    rng: Rng,
    disk: MemDisk,
    /// The externally visible image: committed records only.
    pub committed: MetadataImage,
    pub events: Vec<Event>,
    responses: SortedMap<ConnId, Rope>,
    pub broker_epochs: SortedMap<i32, i64>,
    incarnations: u8,
}

pub const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";

impl Cluster {
    /// A new cluster whose controller has just become active.
    pub fn new(settings: &[(&str, &str)]) -> Cluster {
        let mut given: SortedMap<String, String> = [
            ("process.roles", "controller"),
            ("node.id", "101"),
            ("listeners", "CONTROLLER://controller-101:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "101@controller-101:9093"),
            ("log.dirs", "/data"),
        ]
        .map(|(k, v)| (k.to_string(), v.to_string()))
        .into();
        given.extend(settings.iter().map(|(k, v)| (k.to_string(), v.to_string())));
        let config = NodeConfig::parse(&given).unwrap();
        let mut cluster = Cluster {
            controller: Controller::new(&config, Arc::from(CLUSTER_ID), Vec::new()),
            log: FakeLog { records: Vec::new(), first_offset: 1, is_leader: true },
            net: Net::new(&config, &Rng::seed_from_u64(7)),
            config,
            out: Outputs::new(0),
            now: Now { mono: Instant(0).plus_millis(1000), wall_ms: 1_700_000_000_000 },
            rng: Rng::seed_from_u64(7),
            disk: MemDisk::new(),
            committed: MetadataImage::default(),
            events: Vec::new(),
            responses: SortedMap::new(),
            broker_epochs: SortedMap::new(),
            incarnations: 0,
        };
        cluster.activate(1);
        cluster.commit();
        cluster
    }

    /// With brokers 1 to `n`, all of them unfenced.
    pub fn with_brokers(n: i32, settings: &[(&str, &str)]) -> Cluster {
        let mut cluster = Cluster::new(settings);
        for id in 1..=n {
            cluster.start(id);
        }
        cluster
    }

    fn with<T>(&mut self, f: impl FnOnce(&mut Controller, &mut Ctx<'_>, &mut FakeLog) -> T) -> T {
        let mut ctx = Ctx {
            now: self.now,
            disk: &mut self.disk,
            codecs: &codecs::StdCodecs,
            out: &mut self.out,
            net: &mut self.net,
            rng: &mut self.rng,
            config: &self.config,
            coordinators: Default::default(),
        };
        let result = f(&mut self.controller, &mut ctx, &mut self.log);
        self.controller.check_invariants();
        for output in core::mem::take(&mut self.out.items) {
            match output {
                Output::Event(event) => self.events.push(event),
                Output::Send { conn, frame } => {
                    let payload = frame.slice(4, frame.len() - 4);
                    assert!(self.responses.insert(conn, payload).is_none(), "a request got two responses");
                }
                other => panic!("{other:?}"),
            }
        }
        result
    }

    pub fn activate(&mut self, epoch: i32) {
        let image = self.committed.clone();
        self.with(|controller, ctx, log| controller.activate(ctx, log, &image, epoch));
    }

    pub fn resign(&mut self) {
        self.with(|controller, ctx, _| controller.resign(ctx));
    }

    /// Commits all appended records, after which the committed image equals the controller's.
    pub fn commit(&mut self) {
        let mut delta = ImageDelta::default();
        for offset in self.committed.offset.max(self.log.first_offset - 1) + 1..self.log.next_offset() {
            let record = &self.log.records[(offset - self.log.first_offset) as usize];
            self.committed.apply(record, offset, &mut delta).unwrap();
        }
        let up_to = self.log.next_offset() - 1;
        self.with(|controller, ctx, _| controller.on_commit(ctx, up_to));
        if let Some(image) = self.controller.image() {
            assert_eq!(*image, self.committed, "the controller's image must match the committed records");
        }
    }

    /// Advances time, firing timers and committing their records.
    pub fn advance(&mut self, ms: u64) {
        let end = self.now.mono.plus_millis(ms);
        while let Some(due) = self.controller.deadline().filter(|due| *due <= end) {
            self.now.mono = self.now.mono.max(due);
            self.with(|controller, ctx, log| controller.on_timer(ctx, log));
            self.commit();
        }
        self.now.mono = end;
    }

    /// Advances time while `brokers` send heartbeats.
    pub fn advance_with_heartbeats(&mut self, ms: u64, brokers: &[i32]) {
        for _ in 0..ms / 500 {
            self.advance(500);
            for &id in brokers {
                self.heartbeat(id, |_| {});
            }
        }
    }

    /// Sends a request; the response may be deferred.
    pub fn send<'a, R: Request<'a>>(&mut self, request: &R, version: i16) -> RequestHandle {
        let token = self.token(R::KEY, version);
        self.send_as(token, request)
    }

    /// Sends a request with the given token.
    pub fn send_as<'a, R: Request<'a>>(&mut self, token: RequestToken, request: &R) -> RequestHandle {
        let mut w = Writer::with_capacity(64);
        request.encode(&mut w, token.version).unwrap();
        let bytes = w.into_bytes().unwrap();
        let handled = self.with(|controller, ctx, log| {
            controller.handle_request(ctx, log, token, &mut Reader::from_slice(&bytes))
        });
        handled.unwrap();
        RequestHandle { conn: token.conn, version: token.version }
    }

    /// Sends bytes as a request.
    pub fn handle_bytes(&mut self, key: ApiKey, version: i16, bytes: &[u8]) -> Result<(), DecodeError> {
        let token = self.token(key, version);
        self.with(|controller, ctx, log| {
            controller.handle_request(ctx, log, token, &mut Reader::from_slice(bytes))
        })
    }

    pub fn activate_again(&mut self) {
        if !self.controller.is_active() {
            self.activate(9);
        }
    }

    /// Returns a request token for a new connection.
    pub fn token(&mut self, key: ApiKey, version: i16) -> RequestToken {
        let conn = self.out.next_conn();
        self.net.on_accepted(self.now, conn, Listener::Controller, "10.0.0.1".to_string());
        let _ = self.net.frame(self.now, &mut self.out, conn, &mut Rope::new());
        RequestToken { conn, listener: Listener::Controller, key, version, correlation_id: 1, envelope: None }
    }

    pub fn has_response(&self, handle: &RequestHandle) -> bool {
        self.responses.contains_key(&handle.conn)
    }

    /// Returns the response to a request, which must have arrived.
    pub fn response<R>(&mut self, handle: &RequestHandle) -> R
    where
        R: for<'r> Message<'r>,
    {
        let frame = self.responses.remove(&handle.conn).expect("the request has a response");
        let mut reader = body(&frame);
        let response = R::decode(&mut reader, handle.version).unwrap();
        reader.finish().unwrap();
        response
    }

    /// Passes the response to a request, which must have arrived, to `inspect`.
    pub fn inspect_response<R, T>(
        &mut self,
        handle: &RequestHandle,
        inspect: impl for<'r> FnOnce(&R::Response<'r>) -> T,
    ) -> T
    where
        R: Request<'static>,
    {
        let frame = self.responses.remove(&handle.conn).expect("the request has a response");
        let mut reader = body(&frame);
        let response = R::Response::decode(&mut reader, handle.version).unwrap();
        reader.finish().unwrap();
        inspect(&response)
    }

    // --- brokers

    pub fn registration(&mut self, id: i32, previous_epoch: i64) -> BrokerRegistrationRequest<'static> {
        self.incarnations += 1;
        let feature = |&(name, range): &(&'static str, crate::metadata::FeatureRange)| {
            broker_registration_request::Feature {
                name: name.into(),
                min_supported_version: range.min,
                max_supported_version: range.max,
            }
        };
        BrokerRegistrationRequest {
            broker_id: id,
            cluster_id: CLUSTER_ID.into(),
            incarnation_id: Uuid([self.incarnations; 16]),
            listeners: vec![broker_registration_request::Listener {
                name: "PLAINTEXT".into(),
                host: alloc::format!("broker-{id}").into(),
                port: 9092,
                security_protocol: 0,
            }],
            features: crate::metadata::feature::SUPPORTED.iter().map(feature).collect(),
            log_dirs: vec![directory(id)],
            previous_broker_epoch: previous_epoch,
            ..Default::default()
        }
    }

    /// Registers a new incarnation of a broker. The shutdown counts as clean if `previous_epoch` was its last
    /// epoch.
    pub fn register(&mut self, id: i32, previous_epoch: i64) -> Result<i64, ErrorCode> {
        let request = self.registration(id, previous_epoch);
        let handle = self.send(&request, 4);
        self.commit();
        let response: BrokerRegistrationResponse = self.response(&handle);
        if response.error_code != 0 {
            return Err(ErrorCode(response.error_code));
        }
        self.broker_epochs.insert(id, response.broker_epoch);
        Ok(response.broker_epoch)
    }

    /// Registers a broker and unfences it.
    pub fn start(&mut self, id: i32) {
        self.register(id, -1).unwrap();
        let response = self.heartbeat(id, |_| {});
        assert!(!response.is_fenced, "broker {id} is unfenced");
    }

    /// Sends one heartbeat from a broker that has replayed all committed records.
    pub fn heartbeat(
        &mut self,
        id: i32,
        set: impl FnOnce(&mut BrokerHeartbeatRequest),
    ) -> BrokerHeartbeatResponse {
        let mut request = BrokerHeartbeatRequest {
            broker_id: id,
            broker_epoch: self.broker_epochs[&id],
            current_metadata_offset: self.committed.offset,
            ..Default::default()
        };
        set(&mut request);
        let handle = self.send(&request, 2);
        self.commit();
        self.response(&handle)
    }

    /// SIGTERM: sends heartbeats until the broker may shut down.
    pub fn stop(&mut self, id: i32, others: &[i32]) {
        for _ in 0..4 {
            if self.heartbeat(id, |r| r.want_shut_down = true).should_shut_down {
                return;
            }
            for &other in others {
                self.heartbeat(other, |_| {});
            }
        }
        panic!("broker {id} is never allowed to shut down");
    }

    /// kill -9: the broker stops sending heartbeats and its session expires.
    pub fn kill(&mut self, id: i32) {
        let others: Vec<i32> =
            self.committed.brokers.values().filter(|b| !b.fenced && b.id != id).map(|b| b.id).collect();
        self.advance_with_heartbeats(10_500, &others);
        assert!(self.committed.broker(id).is_none_or(|b| b.fenced), "broker {id} is fenced");
    }

    // --- topics

    pub fn creatable(name: &str, assignments: &[&[i32]]) -> create_topics_request::CreatableTopic<'static> {
        let assignments = assignments.iter().enumerate().map(|(i, brokers)| {
            create_topics_request::CreatableReplicaAssignment {
                partition_index: i as i32,
                broker_ids: brokers.to_vec(),
            }
        });
        create_topics_request::CreatableTopic {
            name: name.to_string().into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            configs: Vec::new(),
        }
    }

    pub fn create(
        &mut self,
        topics: Vec<create_topics_request::CreatableTopic<'_>>,
    ) -> Vec<(ErrorCode, String)> {
        let request = CreateTopicsRequest { topics, timeout_ms: 30_000, validate_only: false };
        let handle = self.send(&request, 7);
        self.commit();
        self.inspect_response::<CreateTopicsRequest<'_>, _>(&handle, |r| {
            let results = r.topics.iter();
            results
                .map(|t| (ErrorCode(t.error_code), t.error_message.as_deref().unwrap_or("").to_string()))
                .collect()
        })
    }

    /// Creates a topic with these replicas, and settings in the form `a=b c=d`.
    pub fn topic(&mut self, name: &str, assignments: &[&[i32]], settings: &str) {
        let mut topic = Cluster::creatable(name, assignments);
        let setting = |word: &str| {
            let (name, value) = word.split_once('=').unwrap();
            let (name, value) = (name.to_string().into(), Some(value.to_string().into()));
            create_topics_request::CreatableTopicConfig { name, value }
        };
        topic.configs = settings.split_whitespace().map(setting).collect();
        let results = self.create(vec![topic]);
        assert_eq!(results, [(ErrorCode::NONE, String::new())]);
    }

    pub fn partition(&self, name: &str, partition_id: i32) -> &PartitionRegistration {
        let topic_id = self.committed.topics.id_of(name).unwrap();
        self.committed.partition(TopicIdPartition { topic_id, partition: partition_id }).unwrap()
    }

    /// Formats a committed partition as `leader 1 epoch 0 isr 1,2,3 elr  last `.
    pub fn show(&self, name: &str, partition_id: i32) -> String {
        let p = self.partition(name, partition_id);
        let list = |ids: &[i32]| ids.iter().map(|r| r.to_string()).collect::<Vec<_>>().join(",");
        let isr = list(&p.isr);
        let elr = list(p.elr());
        let last = list(p.last_known_elr());
        alloc::format!("leader {} epoch {} isr [{isr}] elr [{elr}] last [{last}]", p.leader, p.leader_epoch)
    }

    /// Sends AlterPartition as the partition's leader would.
    pub fn alter_isr(
        &mut self,
        name: &str,
        partition_id: i32,
        isr: &[i32],
    ) -> alter_partition_response::PartitionData {
        let p = self.partition(name, partition_id).clone();
        let topic_id = self.committed.topics.id_of(name).unwrap();
        let member = |&broker_id: &i32| alter_partition_request::BrokerState {
            broker_id,
            broker_epoch: self.broker_epochs[&broker_id],
        };
        let partition = alter_partition_request::PartitionData {
            partition_index: partition_id,
            leader_epoch: p.leader_epoch,
            partition_epoch: p.partition_epoch,
            new_isr_with_epochs: isr.iter().map(member).collect(),
            ..Default::default()
        };
        let request = AlterPartitionRequest {
            broker_id: p.leader,
            broker_epoch: self.broker_epochs[&p.leader],
            topics: vec![alter_partition_request::TopicData { topic_id, partitions: vec![partition] }],
        };
        let handle = self.send(&request, 3);
        self.commit();
        let response: AlterPartitionResponse = self.response(&handle);
        assert_eq!(response.error_code, 0);
        response.topics[0].partitions[0].clone()
    }

    /// Starts a reassignment, or cancels it if `replicas` is `None`.
    pub fn reassign(
        &mut self,
        name: &str,
        partition_id: i32,
        replicas: Option<&[i32]>,
    ) -> Result<(), ErrorCode> {
        let partition = alter_partition_reassignments_request::ReassignablePartition {
            partition_index: partition_id,
            replicas: replicas.map(<[i32]>::to_vec),
        };
        let topic = alter_partition_reassignments_request::ReassignableTopic {
            name: name.to_string().into(),
            partitions: vec![partition],
        };
        let request = AlterPartitionReassignmentsRequest {
            allow_replication_factor_change: true,
            topics: vec![topic],
            ..Default::default()
        };
        let handle = self.send(&request, 1);
        self.commit();
        let code = self.inspect_response::<AlterPartitionReassignmentsRequest<'_>, _>(&handle, |r| {
            ErrorCode(r.responses[0].partitions[0].error_code)
        });
        if code.is_none() { Ok(()) } else { Err(code) }
    }

    /// Partitions that are being reassigned, with their replicas.
    pub fn ongoing(&mut self) -> Vec<(i32, Vec<i32>)> {
        let handle = self.send(&ListPartitionReassignmentsRequest { topics: None, ..Default::default() }, 0);
        self.inspect_response::<ListPartitionReassignmentsRequest<'_>, _>(&handle, |r| {
            let partitions = r.topics.iter().flat_map(|t| &t.partitions);
            partitions.map(|p| (p.partition_index, p.replicas.clone())).collect()
        })
    }

    /// Returns the partition changes since `offset`.
    pub fn changes_since(&self, offset: i64) -> Vec<MetadataRecord> {
        let records = &self.log.records[(offset - self.log.first_offset) as usize..];
        records.iter().filter(|r| r.name() == "PartitionChangeRecord").cloned().collect()
    }

    /// Returns the record types since `offset`, omitting NoOpRecords.
    pub fn kinds_since(&self, offset: i64) -> Vec<&'static str> {
        let records = &self.log.records[(offset - self.log.first_offset) as usize..];
        records.iter().map(MetadataRecord::name).filter(|name| *name != "NoOpRecord").collect()
    }
}

/// Skips the response header. All requests here use flexible versions.
fn body(frame: &Rope) -> Reader<'_> {
    let mut reader = Reader::new(frame);
    assert_eq!(reader.i32().unwrap(), 1, "the correlation id");
    reader.skip_tags().unwrap();
    reader
}

/// The log directory of a broker.
pub fn directory(broker: i32) -> Uuid {
    Uuid([100 + broker as u8; 16])
}
