//! Test cluster: a few replicas with their disks, a network with delay and loss, and invariant checks.

mod run;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use codecs::StdCodecs;
use rand_core::{Rng as _, SeedableRng};
use wire::records::{MetadataRecord, TopicRecord};
use wire::sans_io::{ConnId, Endpoint, Instant, Nanos, Now};
use wire::{ApiKey, Uuid};

use super::super::change_rpc::{AddVoter, RemoveVoter, SupportedVersions};
use super::super::open::FIRST_BOOTSTRAP_PEER;
use super::super::*;
use super::wire_format;
use crate::event::{BatchMark, Event};
use crate::io::{Listener, Output};
use crate::mutant::Mutants;
use crate::testing::{MemDisk, Unsynced};

/// Pseudo node id of the operator that requests voter changes.
const OPERATOR: i32 = -1_000;

/// The wall clock when a cluster's monotonic clock is 0.
const WALL_MS: i64 = 1_795_000_000_000;

/// A scheduled action, ordered by time and then by insertion.
#[derive(Clone, Debug)]
enum Action {
    Request { from: i32, incarnation: u32, to: i32, call: RaftCall, request: Request },
    Response { to: i32, incarnation: u32, call: RaftCall, response: Option<Response> },
    Synced { host: i32, incarnation: u32, ticket: Ticket },
    Timer { host: i32, incarnation: u32 },
    Start { host: i32 },
    Append { host: i32 },
}

/// Random faults and delays of a cluster.
#[derive(Clone, Debug)]
pub(super) struct Chaos {
    /// Message latency in microseconds: minimum and maximum jitter.
    pub(super) latency_us: (u64, u64),
    /// Lost messages per thousand.
    pub(super) loss_per_mille: u32,
    /// Sync latency in microseconds: minimum and maximum jitter.
    pub(super) sync_us: (u64, u64),
    /// A host whose syncs take ten seconds.
    pub(super) slow_disk: Option<i32>,
    /// Round-trips messages through their wire format.
    pub(super) through_wire: bool,
}

impl Default for Chaos {
    fn default() -> Chaos {
        Chaos {
            latency_us: (300, 700),
            loss_per_mille: 0,
            sync_us: (100, 2_000),
            slow_disk: None,
            through_wire: false,
        }
    }
}

/// A running process.
pub(super) struct Process {
    pub(super) raft: Raft,
    rng: Rng,
    timer: Option<Instant>,
    /// All records that were signalled, with their offsets.
    pub(super) state: Vec<(i64, MetadataRecord)>,
    pub(super) applied: i64,
    applied_epoch: i32,
    high_watermark: i64,
    /// The last signaled leader and epoch.
    pub(super) leader: (Option<i32>, i32),
    /// The batches of its log.
    log: Vec<BatchMark>,
}

/// A host, whose disk outlives its process.
pub(super) struct Host {
    pub(super) disk: MemDisk,
    pub(super) process: Option<Process>,
    incarnation: u32,
    /// True if records that are only in its page cache count as committed, because it was the leader.
    counted_unflushed: bool,
    /// True if a restart is scheduled.
    starting: bool,
    /// Directory id, which changes with a new disk.
    pub(super) directory_id: Uuid,
}

/// Globally observed history of the run.
#[derive(Default)]
pub(super) struct History {
    /// The winner of each epoch.
    pub(super) winners: BTreeMap<i32, i32>,
    /// Every batch that was ever appended, by offset and epoch.
    batches: BTreeMap<(i64, i32), BatchMark>,
    /// Every committed batch, by its first offset: its last offset, epoch and records.
    pub(super) committed: BTreeMap<i64, (i64, i32, Vec<MetadataRecord>)>,
    /// The candidate that each voter voted for, by epoch and voter.
    votes: BTreeMap<(i32, i32), i32>,
    pub(super) snapshots_written: u32,
    pub(super) snapshots_loaded: u32,
    pub(super) truncations: u32,
    pub(super) messages: u64,
    pub(super) events: Vec<(u64, i32, Event)>,
    pub(super) keep_events: bool,
}

pub(super) struct Cluster {
    pub(super) now: Instant,
    sequence: u64,
    queue: BTreeMap<(Instant, u64), Action>,
    pub(super) hosts: BTreeMap<i32, Host>,
    voters: VoterSet,
    pub(super) rng: Rng,
    pub(super) chaos: Chaos,
    /// Directed pairs of hosts whose messages are dropped.
    pub(super) cut: BTreeSet<(i32, i32)>,
    /// The caller waiting for each response, and whether the request is a binding vote.
    calls: BTreeMap<u64, (i32, u32, RaftCall, bool)>,
    next_conn: u64,
    next_name: u64,
    /// Interval of the leader's appends in milliseconds: minimum and maximum jitter.
    pub(super) append_every: Option<(u64, u64)>,
    pub(super) history: History,
    pub(super) has_pre_vote: bool,
    pub(super) adjust: fn(&mut RaftConfig),
    /// True if the voters are in the log instead of the configuration (kraft.version 1).
    dynamic: bool,
    /// Responses received by the operator.
    pub(super) responses: Vec<Response>,
}

impl Cluster {
    /// Creates voters `1..=voters` and observers from 11. No node is started.
    pub(super) fn new(seed: u64, voters: i32, observers: i32) -> Cluster {
        let nodes: Vec<_> =
            (1..=voters).map(|id| (id, Endpoint::new(format!("c{id}").as_str(), 9093))).collect();
        let ids = (1..=voters).chain(11..11 + observers);
        let host = |id: i32| Host {
            directory_id: Uuid([id as u8; 16]),
            disk: MemDisk::manual(),
            process: None,
            incarnation: 0,
            counted_unflushed: false,
            starting: false,
        };
        Cluster {
            now: Instant::default(),
            sequence: 0,
            queue: BTreeMap::new(),
            hosts: ids.map(|id| (id, host(id))).collect(),
            voters: VoterSet::from_static(&Arc::from("CONTROLLER"), &nodes),
            rng: Rng::seed_from_u64(seed),
            chaos: Chaos::default(),
            cut: BTreeSet::new(),
            calls: BTreeMap::new(),
            next_conn: 0,
            next_name: 0,
            append_every: None,
            history: History::default(),
            has_pre_vote: true,
            adjust: |_| {},
            dynamic: false,
            responses: Vec::new(),
        }
    }

    /// Like `new`, but the directories are formatted with a snapshot that holds the initial voters.
    pub(super) fn dynamic(seed: u64, voters: i32, observers: i32) -> Cluster {
        Cluster::growing(seed, voters, 0, observers)
    }

    /// Like `dynamic`, with `more` non-voting controllers numbered after the voters.
    pub(super) fn growing(seed: u64, voters: i32, more: i32, observers: i32) -> Cluster {
        let mut cluster = Cluster::new(seed, voters + more, observers);
        cluster.voters = VoterSet::new(cluster.voters.nodes()[..voters as usize].to_vec());
        let keyed = cluster.voters.nodes().iter().map(|node| VoterNode {
            key: ReplicaKey::new(node.key.id, Uuid([node.key.id as u8; 16])),
            supported_kraft_versions: (0, 1),
            ..node.clone()
        });
        cluster.voters = VoterSet::new(keyed.collect());
        cluster.dynamic = true;
        for id in cluster.hosts.keys().copied().collect::<Vec<_>>() {
            cluster.format(id);
        }
        cluster
    }

    fn format(&mut self, id: i32) {
        let host = self.hosts.get_mut(&id).unwrap();
        {
            let options = format::FormatOptions {
                cluster_id: "MkU3OEVBNTcwNTJENDM2Qg".to_string(),
                node_id: id,
                log_dirs: alloc::vec![("data".to_string(), host.directory_id)],
                metadata_dir: "data".to_string(),
                voters: self
                    .voters
                    .node(id)
                    .map(|_| self.voters.clone())
                    .filter(|v| v.is_voter(ReplicaKey::new(id, host.directory_id))),
                records: format::bootstrap_records(crate::config::Release::NEWEST),
                now_ms: WALL_MS,
            };
            format::format(&mut host.disk, &StdCodecs, &options).unwrap();
            host.disk.complete_all();
        }
    }

    fn endpoint(id: i32) -> Endpoint {
        Endpoint::new(format!("c{id}").as_str(), 9093)
    }

    fn config(&self, id: i32) -> RaftConfig {
        let mut config = RaftConfig {
            node_id: id,
            directory_id: self.hosts[&id].directory_id,
            cluster_id: "MkU3OEVBNTcwNTJENDM2Qg".to_string(),
            can_become_voter: id < 11,
            listener_name: Arc::from("CONTROLLER"),
            listeners: alloc::vec![(Arc::from("CONTROLLER"), Cluster::endpoint(id))],
            auto_join: false,
            voters: if self.dynamic { VoterSet::default() } else { self.voters.clone() },
            bootstrap_servers: self.voters.ids().filter_map(|id| self.voters.endpoint(id).cloned()).collect(),
            dir: "data".to_string(),
            segment_bytes: 1 << 30,
            segment_ms: 604_800_000,
            retention_bytes: 100 << 20,
            retention_ms: 604_800_000,
            max_bytes_between_snapshots: 20 << 20,
            max_snapshot_interval: Some(Nanos::from_secs(3_600)),
            election_timeout: Nanos::from_millis(1_000),
            election_backoff_max: Nanos::from_millis(1_000),
            fetch_timeout: Nanos::from_millis(2_000),
            request_timeout: Nanos::from_millis(2_000),
            retry_backoff: Nanos::from_millis(20),
            append_linger: Nanos::from_millis(25),
            fetch_max_bytes: 1 << 20,
            fetch_snapshot_max_bytes: 1 << 20,
            has_pre_vote: self.has_pre_vote,
            observer_has_fetch_timeout: !self.has_pre_vote,
            mutants: Mutants::NONE,
        };
        (self.adjust)(&mut config);
        config
    }

    fn wall(&self) -> Now {
        Now { mono: self.now, wall_ms: WALL_MS + (self.now.0 / 1_000_000) as i64 }
    }

    fn schedule(&mut self, after: Nanos, action: Action) {
        self.sequence += 1;
        self.queue.insert((self.now + after, self.sequence), action);
    }

    fn sample(&mut self, (least, more): (u64, u64)) -> u64 {
        least + if more == 0 { 0 } else { self.rng.next_u64() % more }
    }

    // --- faults and control

    pub(super) fn start(&mut self, id: i32) {
        let (config, now) = (self.config(id), self.wall());
        let seed = self.rng.next_u64();
        let host = self.hosts.get_mut(&id).unwrap();
        assert!(host.process.is_none(), "{id} is already running");
        host.incarnation += 1;
        host.starting = false;
        host.disk.mkdir("data").unwrap();
        let mut rng = Rng::seed_from_u64(seed);
        let raft = Raft::open(config, now, &mut host.disk, &StdCodecs, &mut rng);
        let raft = raft.unwrap_or_else(|error| panic!("{id} failed to open: {error}"));
        let process = Process {
            rng,
            timer: None,
            state: Vec::new(),
            applied: 0,
            applied_epoch: 0,
            high_watermark: 0,
            leader: (None, 0),
            log: batch_marks(&raft, &mut host.disk),
            raft,
        };
        process.raft.check_invariants();
        host.process = Some(process);
        self.process_outputs(id, Vec::new());
    }

    pub(super) fn start_all(&mut self) {
        for id in self.hosts.keys().copied().collect::<Vec<_>>() {
            self.start(id);
        }
    }

    /// kill -9: written data stays in the page cache.
    pub(super) fn kill(&mut self, id: i32) {
        let host = self.hosts.get_mut(&id).unwrap();
        host.process = None;
        host.disk.crash();
    }

    /// Simulates a power failure. With `spare_committed`, it only kills the process if committed records
    /// could be lost (a single voter commits before its flush).
    pub(super) fn power_off(&mut self, id: i32, unsynced: Unsynced, spare_committed: bool) {
        let host = self.hosts.get_mut(&id).unwrap();
        if spare_committed && host.counted_unflushed {
            return self.kill(id);
        }
        host.process = None;
        host.disk.power_loss(unsynced);
        host.counted_unflushed = false;
    }

    pub(super) fn wipe(&mut self, id: i32) {
        self.hosts.get_mut(&id).unwrap().disk = MemDisk::manual();
    }

    /// A new disk, formatted, with a directory id of its own.
    pub(super) fn replace_disk(&mut self, id: i32) {
        self.wipe(id);
        let host = self.hosts.get_mut(&id).unwrap();
        host.directory_id.0[0] ^= 0x80;
        self.format(id);
    }

    /// Sends an operator's voter change request to a node that considers itself the leader.
    pub(super) fn operator_request(&mut self, id: i32, request: Request) {
        let token = self.token(ApiKey::AddRaftVoter);
        let call = RaftCall { peer: OPERATOR, call: 0, api: Api::AddVoter };
        self.calls.insert(token.conn.0, (OPERATOR, 0, call, false));
        self.with(id, |process, io| process.raft.on_input(io, Input::Request(token, request)));
    }

    pub(super) fn key(&self, id: i32) -> ReplicaKey {
        ReplicaKey::new(id, self.hosts[&id].directory_id)
    }

    pub(super) fn add_voter_request(&self, id: i32) -> Request {
        Request::AddVoter(AddVoter {
            cluster_id: None,
            voter: Some(self.key(id)),
            listeners: alloc::vec![(Arc::from("CONTROLLER"), Cluster::endpoint(id))],
            ack_when_committed: true,
        })
    }

    pub(super) fn remove_voter_request(&self, key: ReplicaKey) -> Request {
        Request::RemoveVoter(RemoveVoter { cluster_id: None, voter: Some(key) })
    }

    fn token(&mut self, key: ApiKey) -> RequestToken {
        self.next_conn += 1;
        RequestToken {
            conn: ConnId(self.next_conn),
            listener: Listener::Controller,
            key,
            version: 0,
            correlation_id: 0,
            envelope: None,
        }
    }

    /// Partitions a host from all others in both directions.
    pub(super) fn isolate(&mut self, id: i32) {
        for other in self.hosts.keys().copied().filter(|other| *other != id) {
            self.cut.insert((id, other));
            self.cut.insert((other, id));
        }
    }

    pub(super) fn start_later(&mut self, id: i32, after: Nanos) {
        let host = self.hosts.get_mut(&id).unwrap();
        if host.process.is_none() && !host.starting {
            host.starting = true;
            self.schedule(after, Action::Start { host: id });
        }
    }

    pub(super) fn shut_down(&mut self, id: i32) {
        self.with(id, |process, io| {
            process.raft.shutdown =
                Some(Shutdown { deadline: io.now.mono.plus_millis(5_000), complete: false });
            process.raft.process_timer(io);
        });
    }

    /// Calls `f` on a running process and then executes its outputs.
    pub(super) fn with<T>(&mut self, id: i32, f: impl FnOnce(&mut Process, &mut Io<'_>) -> T) -> T {
        let now = self.wall();
        let host = self.hosts.get_mut(&id).unwrap();
        let process = host.process.as_mut().unwrap_or_else(|| panic!("{id} is not running"));
        let mut out = Outputs::new(0);
        let mut rng = process.rng.clone();
        let mut io = Io { now, disk: &mut host.disk, codecs: &StdCodecs, out: &mut out, rng: &mut rng };
        let result = f(process, &mut io);
        process.rng = rng;
        self.process_outputs(id, out.items);
        result
    }

    /// Appends a record on a node that considers itself the leader, and returns its offsets.
    pub(super) fn append(&mut self, id: i32) -> Result<AppendedAt, AppendError> {
        self.next_name += 1;
        let name = format!("topic-{}", self.next_name);
        let topic_id = Uuid((self.next_name as u128).to_be_bytes());
        let record = MetadataRecord::Topic(TopicRecord { name, topic_id });
        self.with(id, |process, io| {
            let at = process.raft.accumulate(io, &[record]);
            process.raft.update_deadline(io.now.mono);
            at
        })
    }

    // --- inspection

    pub(super) fn raft(&self, id: i32) -> &Raft {
        &self.process(id).raft
    }

    pub(super) fn process(&self, id: i32) -> &Process {
        self.hosts[&id].process.as_ref().unwrap_or_else(|| panic!("{id} is not running"))
    }

    pub(super) fn running(&self) -> impl Iterator<Item = (i32, &Process)> {
        self.hosts.iter().filter_map(|(id, host)| host.process.as_ref().map(|process| (*id, process)))
    }

    /// Returns the node that considers itself the leader in the highest epoch.
    pub(super) fn leader(&self) -> Option<i32> {
        let leaders =
            self.running().filter(|(id, process)| process.leader.0 == Some(*id) && process.raft.is_leader());
        leaders.max_by_key(|(_, process)| process.raft.epoch()).map(|(id, _)| id)
    }

    /// Returns true if all running nodes agree on the leader and have applied its whole log.
    pub(super) fn has_converged(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let end = self.raft(leader).log_end_offset();
        let epoch = self.raft(leader).epoch();
        self.running().all(|(_, process)| process.applied == end && process.leader == (Some(leader), epoch))
    }

    pub(super) fn describe(&self) -> String {
        let mut text = format!("at {} ms", self.now.0 / 1_000_000);
        for (id, host) in &self.hosts {
            match &host.process {
                Some(process) => {
                    let raft = &process.raft;
                    text += &format!(
                        "\n  {id}: {:?} epoch {} leader {:?} log {}..{} hw {:?} applied {} blocked {} deadline {:?}",
                        raft.role(),
                        raft.epoch(),
                        raft.leader_and_epoch().0,
                        raft.log.start_offset(),
                        raft.log_end_offset(),
                        raft.high_watermark(),
                        process.applied,
                        raft.is_blocked(),
                        raft.deadline().map(|at| at.0 / 1_000_000),
                    );
                }
                None => text += &format!("\n  {id}: down"),
            }
        }
        text
    }

    /// Sends a request from an anonymous client, and returns the response if it is immediate.
    pub(super) fn call(&mut self, id: i32, request: Request) -> Option<Response> {
        let token = self.token(ApiKey::Fetch);
        self.with(id, |process, io| {
            process.raft.on_input(io, Input::Request(token, request));
            let mine = |effect: &Effect| matches!(effect, Effect::Reply(t, _) if *t == token);
            let at = process.raft.outbox.iter().position(mine)?;
            match process.raft.outbox.remove(at) {
                Effect::Reply(_, response) => Some(response),
                Effect::Send(..) => None,
            }
        })
    }
}

/// The batches that a log holds when it is opened.
fn batch_marks(raft: &Raft, disk: &mut MemDisk) -> Vec<BatchMark> {
    let mut marks = Vec::new();
    let mut offset = raft.log.start_offset();
    while offset < raft.log_end_offset() {
        let chunk = raft.log.read(disk, offset, raft.log_end_offset(), 1 << 20).unwrap();
        for batch in wire::batch::Batches::new(&chunk) {
            let header = batch.unwrap().header;
            marks.push(BatchMark::from(&header));
            offset = header.next_offset();
        }
    }
    marks
}
