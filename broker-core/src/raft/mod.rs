//! The KRaft quorum: one replica of the metadata log (KIP-500, 595, 630, 853, 996, 1166; `KafkaRaftClient`).
//!
//! Voters elect a leader for each epoch, after a pre-vote. Replicas fetch from the leader, which sends
//! records, the point at which their logs diverge, or a snapshot. Records that a majority has are committed.
//! Brokers are observers: they run the same code but never vote.
//!
//! # Contract
//!
//! 1. [`Raft::open`] recovers the state from disk.
//! 2. Peers' requests go to the `handle_*` methods, outcomes of its own requests to [`Raft::handle_outcome`],
//!    completed syncs to [`Raft::synced`], and [`Raft::on_timer`] is called when [`Raft::deadline`] is due.
//!    All of them send requests and responses through the `Ctx`.
//! 3. After each of these, [`Raft::take_signals`] reports committed batches (in order and without gaps),
//!    leader changes, snapshots that replace the state, and fatal errors.
//! 4. The active controller appends through [`Raft::append`], and a signal reports the commit.
//! 5. When [`Raft::snapshot_needed`], the owner of the state writes it with [`Raft::write_snapshot`].
//! 6. [`Raft::shutdown`] gives up leadership; once [`Raft::is_shut_down`], [`Raft::close`] flushes the log.
//!
//! # Durability
//!
//! An epoch, a leader or a vote is durable before it is sent to any peer, and a leader's epoch before its
//! first append. While `quorum-state` is being written, inputs are queued and responses are held back, just
//! as Kafka's single thread blocks. A voter's append is flushed before its next Fetch acknowledges it, and a
//! snapshot before it is used.
//!
//! The leader appends, counts its own log end offset, completes the parked fetches, and then flushes
//! (`KafkaRaftClient.flushLeaderLog`). Inputs wait until that flush has finished, so no Fetch can complete a
//! majority for records that the leader has not synced. Only a quorum of one needs no Fetch: it commits
//! before its flush, and a power loss can lose committed records. Like Kafka, the leader handles one waiting input
//! between two flushes, so on a slow disk the fetches queue up until the quorum elects another leader.

mod accumulator;
mod change_rpc;
mod changes;
mod config;
mod election;
mod fetch;
pub mod format;
mod inspect;
mod leader;
mod log;
mod open;
mod outbox;
mod poll;
pub mod quorum_state_file;
mod records;
mod requests;
mod rpc;
mod signal;
mod snapshot;
mod state;
mod stored;
mod transport;
mod voters;

#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use wire::Codecs;
use wire::error::ErrorCode;
use wire::messages as m;
use wire::records::MetadataRecord;
use wire::sans_io::{Endpoint, Instant, Now};
use wire::sorted::SortedMap;

use crate::Rng;
use crate::ctx::Ctx;
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::{RaftRole, ResignReason};
use crate::io::Outputs;
use crate::log::{Log, LogError};
use crate::net::{CallOutcome, RaftApi as Api, RaftCall, RequestToken};

pub use self::config::RaftConfig;
pub use self::leader::ReplicaProgress;
pub use self::log::PARTITION_DIR;
pub use self::records::decode_record;
pub use self::rpc::METADATA_TOPIC;
pub use self::state::OffsetAndEpoch;
pub use self::voters::{ReplicaKey, VoterHistory, VoterNode, VoterSet};

use self::accumulator::CompletedBatch;
use self::changes::VoterChange;
use self::fetch::ParkedFetch;
use self::log::MetadataLog;
use self::open::{bootstrap_peers, read_election_state, read_voters};
use self::outbox::Effect;
use self::poll::Input;
use self::requests::RequestManager;
use self::rpc::{Request, Response};
pub use self::signal::{AppendError, AppendedAt, OpenError, Signal, SnapshotError};
use self::snapshot::WritingSnapshot;
use self::state::{QuorumState, Role};

/// Maximum time that a shutdown waits for a new leader (`KafkaRaftManager.shutdown`).
const SHUTDOWN_TIMEOUT_MS: u64 = 5_000;
/// Interval of the retention check for old snapshots and segments.
const CLEAN_INTERVAL_MS: u64 = 60_000;
/// The `metadata.version` level of this release, 4.3-IV0, which determines the record versions.
const METADATA_VERSION: i16 = 30;

/// The parts of the node's `Ctx` that a replica uses to handle an input: everything except the connections.
struct Io<'a> {
    now: Now,
    disk: &'a mut dyn Disk,
    codecs: &'a dyn Codecs,
    out: &'a mut Outputs,
    rng: &'a mut Rng,
}

#[derive(Clone, Copy, Debug)]
struct Shutdown {
    deadline: Instant,
    complete: bool,
}

/// One replica of the metadata log. See the module for its contract.
#[derive(Clone, Debug)]
pub struct Raft {
    config: RaftConfig,
    /// Peers to query for the leader: the other configured voters, or the bootstrap servers, which get
    /// negative ids because their node ids are unknown.
    bootstrap: Vec<i32>,
    /// Endpoints, learned from peers, of leaders that the log does not list yet.
    learned_endpoints: SortedMap<i32, Endpoint>,
    quorum: QuorumState,
    log: MetadataLog,
    requests: RequestManager,
    parked: Vec<ParkedFetch>,
    /// The voter change in progress on this leader.
    change: Option<VoterChange>,
    /// Offset of the voter set in the last emitted event.
    emitted_voters_offset: Option<i64>,
    /// This leader's uncommitted batches, kept to avoid reading them back.
    uncommitted: VecDeque<CompletedBatch>,
    /// Offset at which the next commit signal starts; `None` before the first.
    next_committed: Option<i64>,
    /// The high watermark in the last fetch response that had one.
    leader_high_watermark: Option<i64>,
    last_committed_timestamp: i64,
    signaled_leader: (Option<i32>, i32),
    /// The write of `quorum-state` in progress.
    election_write: Option<Ticket>,
    /// Inputs that arrived during that write, or during the leader's flush.
    queued_inputs: VecDeque<Input>,
    outbox: Vec<Effect>,
    signals: Vec<Signal>,
    snapshot: Option<WritingSnapshot>,
    bytes_since_snapshot: u64,
    snapshot_clock: Instant,
    next_clean: Option<Instant>,
    shutdown: Option<Shutdown>,
    failed: bool,
    deadline: Option<Instant>,
}

impl Raft {
    /// Recovers the metadata log, its snapshots and the election state. The recovered state must be durable
    /// before the replica acts on it, so a sync is in progress on return.
    pub fn open(
        config: RaftConfig,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        rng: &mut Rng,
    ) -> Result<Raft, OpenError> {
        let (mut log, _) = MetadataLog::open(&config, now, disk, codecs)?;
        let local = ReplicaKey::new(config.node_id, config.directory_id);
        let mut voters = VoterHistory::new(config.voters.clone());
        read_voters(&log, &mut voters, disk, codecs)?;
        let stored = read_election_state(log.dir(), disk)?;
        if let Some(stored) = stored.as_ref().filter(|stored| !stored.voters.is_empty()) {
            let configured: Vec<i32> = voters.last().ids().collect();
            if configured != stored.voters {
                return Err(OpenError::OtherVoters { configured, stored: stored.voters.clone() });
            }
        }
        let timeouts = (config.election_timeout, config.fetch_timeout);
        let mut quorum = QuorumState::start(local, voters, timeouts, stored, log.last_epoch(), now.mono, rng);
        quorum.mutants = config.mutants;
        quorum.has_pre_vote = config.has_pre_vote;
        if quorum.is_only_voter() && quorum.role.kind() != RaftRole::Candidate {
            quorum.transition_to_prospective(now.mono, rng); // no other voter to wait for
        }
        if (quorum.is_voter() || config.can_become_voter) && !log.is_flushed() {
            log.flush(now, disk);
        }
        let mut raft = Raft {
            bootstrap: bootstrap_peers(&config),
            learned_endpoints: SortedMap::new(),
            requests: RequestManager::new(config.retry_backoff, config.request_timeout),
            emitted_voters_offset: quorum.voters.last_offset(),
            config,
            quorum,
            log,
            parked: Vec::new(),
            change: None,
            uncommitted: VecDeque::new(),
            next_committed: None,
            leader_high_watermark: None,
            last_committed_timestamp: 0,
            signaled_leader: (None, 0),
            election_write: None,
            queued_inputs: VecDeque::new(),
            outbox: Vec::new(),
            signals: Vec::new(),
            snapshot: None,
            bytes_since_snapshot: 0,
            snapshot_clock: now.mono,
            next_clean: None,
            shutdown: None,
            failed: false,
            deadline: None,
        };
        raft.fire_leader_change();
        raft.persist(disk);
        raft.update_deadline(now.mono);
        Ok(raft)
    }

    // --- requests from peers

    /// Vote (52): a request for this replica's vote or pre-vote.
    pub fn handle_vote(&mut self, ctx: &mut Ctx<'_>, token: RequestToken, request: &m::VoteRequest<'_>) {
        let request = rpc::read_vote(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// BeginQuorumEpoch (53): a leader announces its election.
    pub fn handle_begin_quorum_epoch(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::BeginQuorumEpochRequest<'_>,
    ) {
        // Only the leader itself can report its endpoint if it became a voter recently.
        let leader = request.topics.first().and_then(|t| t.partitions.first()).map_or(-1, |p| p.leader_id);
        let listener = self.config.listener_name.clone();
        for endpoint in request.leader_endpoints.iter().filter(|endpoint| endpoint.name == *listener) {
            self.learn_endpoint(leader, &endpoint.host, endpoint.port);
        }
        let request = rpc::read_begin_quorum_epoch(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// EndQuorumEpoch (54): a leader resigns.
    pub fn handle_end_quorum_epoch(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::EndQuorumEpochRequest<'_>,
    ) {
        let request = rpc::read_end_quorum_epoch(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// Fetch (1) of the metadata partition.
    pub fn handle_fetch(&mut self, ctx: &mut Ctx<'_>, token: RequestToken, request: &m::FetchRequest<'_>) {
        let request = rpc::read_fetch(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// FetchSnapshot (59).
    pub fn handle_fetch_snapshot(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::FetchSnapshotRequest<'_>,
    ) {
        let request = rpc::read_fetch_snapshot(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// DescribeQuorum (55).
    pub fn handle_describe_quorum(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::DescribeQuorumRequest<'_>,
    ) {
        let request = rpc::read_describe_quorum(request);
        if let Err(error) = request {
            let response = self.writer().describe_quorum_response(token.version, error, None);
            return ctx.net.respond(ctx.out, token, &response);
        }
        self.handle_request(ctx, token, request);
    }

    /// Handles the outcome of a request that this replica sent.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, call: RaftCall, outcome: CallOutcome) {
        let response = match outcome {
            CallOutcome::Response { body, version } => {
                transport::decode_response(call.api, &body, version, &mut |id, host, port| {
                    self.learn_endpoint(id, host, port)
                })
            }
            CallOutcome::TimedOut | CallOutcome::Disconnected => None,
        };
        self.on_input(&mut Io::from_ctx(ctx), Input::Response(call, response));
        self.send_effects(ctx);
    }

    fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: Result<Request, ErrorCode>,
    ) {
        match request {
            Ok(request) => self.on_input(&mut Io::from_ctx(ctx), Input::Request(token, request)),
            Err(error) => self.outbox.push(Effect::Reply(token, Response::Rejected(error))),
        }
        self.send_effects(ctx);
    }

    // --- disk and timers

    /// Handles a completed sync. Returns true if it belonged to this replica.
    pub fn synced(&mut self, ctx: &mut Ctx<'_>, ticket: Ticket, result: Result<(), DiskError>) -> bool {
        let is_ours = self.process_synced(&mut Io::from_ctx(ctx), ticket, result);
        self.send_effects(ctx);
        is_ours
    }

    /// Returns the next time to call [`Raft::on_timer`].
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>) {
        self.process_timer(&mut Io::from_ctx(ctx));
        self.send_effects(ctx);
    }

    // --- controller interface

    /// Appends records of the active controller atomically. They go to the log after the append linger time,
    /// in one batch with any other appends.
    pub fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        records: &[MetadataRecord],
    ) -> Result<AppendedAt, AppendError> {
        let appended = self.accumulate(&Io::from_ctx(ctx), records);
        self.update_deadline(ctx.now.mono);
        appended
    }

    /// Takes the signals since the last call, in order.
    pub fn take_signals(&mut self) -> Vec<Signal> {
        core::mem::take(&mut self.signals)
    }

    /// Returns true if there are signals to take.
    pub fn has_signals(&self) -> bool {
        !self.signals.is_empty()
    }

    /// Resigns the leadership of `epoch` because the controller cannot continue. Does nothing if it is
    /// already lost.
    pub fn resign(&mut self, ctx: &mut Ctx<'_>, epoch: i32) {
        assert!(epoch <= self.quorum.epoch(), "cannot resign from the future epoch {epoch}");
        if self.quorum.is_leader() && self.quorum.epoch() == epoch && !self.is_persisting_election() {
            let mut io = Io::from_ctx(ctx);
            self.become_resigned(&mut io, ResignReason::Requested);
            self.run_until_blocked(&mut io);
        }
        self.send_effects(ctx);
    }

    // --- shutdown

    /// Starts a graceful shutdown: a leader resigns and waits until a new one is known. See
    /// [`Raft::is_shut_down`].
    pub fn shutdown(&mut self, ctx: &mut Ctx<'_>) {
        if self.shutdown.is_none() {
            let deadline = ctx.now.mono.plus_millis(SHUTDOWN_TIMEOUT_MS);
            self.shutdown = Some(Shutdown { deadline, complete: false });
        }
        self.on_timer(ctx);
    }

    /// Returns true once the shutdown has completed, by handover or by timeout.
    pub fn is_shut_down(&self) -> bool {
        self.shutdown.is_some_and(|shutdown| shutdown.complete)
    }

    /// Flushes and closes the log. The process may exit once [`Raft::is_closed`].
    pub fn close(&mut self, ctx: &mut Ctx<'_>) -> Result<(), LogError> {
        self.log.close(ctx.now, ctx.disk, ctx.codecs)
    }

    /// Returns true if no disk operation is pending.
    pub fn is_closed(&self) -> bool {
        self.election_write.is_none() && self.snapshot.is_none() && !self.log.inner().is_flushing()
    }

    // --- inspection

    /// Returns the leader, if known, and the epoch. A resigned leader is still reported.
    pub fn leader_and_epoch(&self) -> (Option<i32>, i32) {
        (self.quorum.leader(), self.quorum.epoch())
    }

    pub fn is_leader(&self) -> bool {
        self.quorum.is_leader()
    }

    pub fn epoch(&self) -> i32 {
        self.quorum.epoch()
    }

    pub fn role(&self) -> RaftRole {
        self.quorum.role.kind()
    }

    /// Returns the high watermark, or `None` while it is unknown.
    pub fn high_watermark(&self) -> Option<i64> {
        self.quorum.high_watermark
    }

    /// Returns the leader's high watermark, if it is known. A follower's own is lower while the follower catches up.
    pub fn leader_high_watermark(&self) -> Option<i64> {
        if self.is_leader() { self.quorum.high_watermark } else { self.leader_high_watermark }
    }

    pub fn log_end_offset(&self) -> i64 {
        self.log.end_offset()
    }

    /// Returns the offset of the next appended record, or the log end offset if this replica is not the
    /// leader.
    pub fn next_append_offset(&self) -> i64 {
        match &self.quorum.role {
            Role::Leader(leader) => leader.accumulator.next_offset(),
            _ => self.log.end_offset(),
        }
    }

    /// The log, for checkers.
    pub fn log(&self) -> &Log {
        self.log.inner()
    }

    pub fn voters(&self) -> &VoterSet {
        self.quorum.voters.last()
    }

    /// Returns each voter's progress, as DescribeQuorum reports it. Empty unless this replica is the leader.
    pub fn voter_progress(&self) -> &[ReplicaProgress] {
        match &self.quorum.role {
            Role::Leader(leader) => leader.voters(),
            _ => &[],
        }
    }

    /// The id of the metadata log directory.
    pub fn directory_id(&self) -> wire::Uuid {
        self.config.directory_id
    }

    /// The level of `kraft.version`.
    pub fn kraft_version(&self) -> i16 {
        self.quorum.voters.kraft_version()
    }

    /// Returns the id of the latest snapshot.
    pub fn latest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.log.latest_snapshot()
    }

    /// Returns the replica that this one voted for in the current epoch.
    pub fn voted(&self) -> Option<ReplicaKey> {
        self.quorum.election_state().voted
    }

    /// Returns true if inputs must wait for the disk: for the election state or for the leader's flush.
    pub fn is_blocked(&self) -> bool {
        self.is_persisting_election() || self.is_leader_flushing()
    }
}

impl Raft {
    fn is_persisting_election(&self) -> bool {
        self.quorum.dirty || self.election_write.is_some()
    }

    fn is_leader_flushing(&self) -> bool {
        matches!(&self.quorum.role, Role::Leader(leader) if leader.epoch_started) && !self.log.is_flushed()
    }

    /// Signals a leader change, if there is one. A node's own leadership is signaled only after the first
    /// batch of its epoch, and therefore after everything committed earlier.
    fn fire_leader_change(&mut self) {
        let current = match &self.quorum.role {
            Role::Resigned { .. } => return,
            Role::Leader(leader)
                if self.next_committed.is_none_or(|next| next <= leader.epoch_start_offset) =>
            {
                return;
            }
            _ => (self.quorum.leader(), self.quorum.epoch()),
        };
        // Unattached may name this replica if it led the epoch and lost that state. It is not the leader now.
        let current =
            (current.0.filter(|leader| *leader != self.config.node_id || self.quorum.is_leader()), current.1);
        let fired = self.signaled_leader;
        if current.1 > fired.1 || (current.0.is_some() && fired.0.is_none()) {
            self.signaled_leader = current;
            self.signals.push(Signal::LeaderChanged { leader: current.0, epoch: current.1 });
        }
    }
}

impl<'a> Io<'a> {
    fn from_ctx<'c>(ctx: &'a mut Ctx<'c>) -> Io<'a> {
        Io { now: ctx.now, disk: &mut *ctx.disk, codecs: ctx.codecs, out: &mut *ctx.out, rng: &mut *ctx.rng }
    }
}
