//! The KRaft quorum: one replica of the metadata log (KIP-500, 595, 630, 853, 996, 1166; `KafkaRaftClient`).
//!
//! Voters elect a leader for each epoch, first asking whether they would win (pre-vote); replicas fetch from the
//! leader, which sends them records, the point from which their logs diverge, or a snapshot to begin with; what a
//! majority has is committed. Brokers are observers: they run the same code and never vote.
//!
//! # Contract
//!
//! 1. [`Raft::open`] reads what the disk holds.
//! 2. Requests of peers go into the `handle_*` methods, outcomes of its own requests into [`Raft::handle_outcome`],
//!    finished syncs into [`Raft::synced`], and [`Raft::on_timer`] is called when [`Raft::deadline`] is due. Each of
//!    them answers and asks through the `Ctx`.
//! 3. After each of these, [`Raft::take_signals`] says what happened: what was committed, in order and without gaps;
//!    who leads; which snapshot replaces the state; or that this node must stop.
//! 4. The active controller appends through [`Raft::append`] and learns of the commit by a signal.
//! 5. When [`Raft::snapshot_needed`], the owner of the state writes it with [`Raft::write_snapshot`].
//! 6. [`Raft::shutdown`] gives leadership up; once [`Raft::is_shut_down`], [`Raft::close`] flushes the log.
//!
//! # What waits for the disk
//!
//! An epoch, a leader or a vote is durable before anybody hears of it, and a leader's epoch before its first append:
//! while the file `quorum-state` is being written, inputs wait in a queue and answers are held back, as Kafka's
//! one thread blocks. A voter's append is flushed before its next Fetch tells of it, a snapshot before it is used.
//!
//! The leader appends, counts its own log end, answers the parked fetches, and then flushes
//! (`KafkaRaftClient.flushLeaderLog`). Inputs wait until that flush has finished, so no Fetch can complete a majority
//! for records that the leader has not synced. Only a quorum of one needs no Fetch: it commits before its flush, and a
//! power loss can take committed records from it.

mod accumulator;
mod change_rpc;
mod changes;
mod config;
mod election;
mod fetch;
pub mod format;
mod leader;
mod log;
mod open;
mod outbox;
pub mod quorum_state_file;
mod records;
mod requests;
mod rpc;
mod signal;
mod snapshot;
mod state;
mod stored;
mod transport;
mod turn;
mod voters;

#[cfg(test)]
mod tests;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use wire::Codecs;
use wire::drive::{Endpoint, Instant, Now};
use wire::error::ErrorCode;
use wire::messages as m;
use wire::records::MetadataRecord;
use wire::sorted::SortedMap;

use crate::ctx::{Ctx, Rng};
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::RaftRole;
use crate::io::Outputs;
use crate::log::{Log, LogError};
use crate::net::{CallOutcome, RequestToken};

pub use self::config::RaftConfig;
pub use self::leader::ReplicaProgress;
pub use self::log::PARTITION_DIR;
pub use self::rpc::METADATA_TOPIC;
pub use self::state::OffsetAndEpoch;
pub use self::voters::{ReplicaKey, VoterNode, VoterSet};

use self::accumulator::CompletedBatch;
use self::changes::VoterChange;
use self::fetch::ParkedFetch;
use self::log::MetadataLog;
use self::open::{bootstrap_peers, read_election_state, read_voters};
use self::outbox::Effect;
use self::requests::RequestManager;
use self::rpc::{Request, Response};
pub use self::signal::{AppendError, AppendedAt, OpenError, Signal, SnapshotError};
use self::snapshot::WritingSnapshot;
use self::state::{QuorumState, Role};
use self::turn::Input;
use self::voters::VoterHistory;

/// How long a shutdown waits for another leader (`KafkaRaftManager.shutdown`).
const SHUTDOWN_TIMEOUT_MS: u64 = 5_000;
/// How often old snapshots and segments are looked at.
const CLEAN_INTERVAL_MS: u64 = 60_000;
/// The level of `metadata.version` of this release, 4.3-IV0: records are written in its versions.
const METADATA_VERSION: i16 = 30;

/// A request of the quorum under way: what is kept until its outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftCall {
    peer: i32,
    call: u64,
    api: Api,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(clippy::enum_variant_names, reason = "ApiVersions is what Kafka calls it")]
enum Api {
    Vote,
    BeginQuorumEpoch,
    EndQuorumEpoch,
    Fetch,
    FetchSnapshot,
    ApiVersions,
    AddVoter,
    RemoveVoter,
    UpdateVoter,
}

/// What a replica may use while it handles an input: the part of the node's `Ctx` below the connections.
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
    /// Whom to ask for the leader: the other voters of the configuration, or its bootstrap servers, whose node ids
    /// nobody knows, under negative numbers.
    bootstrap: Vec<i32>,
    /// Where leaders are that the log does not name yet, as peers told.
    learned: SortedMap<i32, Endpoint>,
    quorum: QuorumState,
    log: MetadataLog,
    requests: RequestManager,
    parked: Vec<ParkedFetch>,
    /// The change of the voters that this leader has taken on.
    change: Option<VoterChange>,
    /// The offset of the voters that were last reported.
    told_voters: Option<i64>,
    /// Own batches that are not committed: their records need not be read again.
    uncommitted: VecDeque<CompletedBatch>,
    /// Where the next signal of a commit begins; absent before the first.
    next_committed: Option<i64>,
    last_committed_timestamp: i64,
    fired_leader: (Option<i32>, i32),
    /// The write of `quorum-state` under way.
    election_write: Option<Ticket>,
    /// Inputs that arrived during that write, or during the leader's flush.
    waiting: VecDeque<Input>,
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
    /// Reads the metadata log, its snapshots and the election state. What it found must be durable before this
    /// replica acts on it, so a sync is under way when it returns.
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
        if quorum.is_only_voter() && quorum.role.kind() != RaftRole::Candidate {
            quorum.transition_to_prospective(now.mono, rng); // there is nobody to wait for
        }
        if (quorum.is_voter() || config.can_become_voter) && !log.is_flushed() {
            log.flush(now, disk);
        }
        let mut raft = Raft {
            bootstrap: bootstrap_peers(&config),
            learned: SortedMap::new(),
            requests: RequestManager::new(config.retry_backoff),
            told_voters: quorum.voters.last_offset(),
            config,
            quorum,
            log,
            parked: Vec::new(),
            change: None,
            uncommitted: VecDeque::new(),
            next_committed: None,
            last_committed_timestamp: 0,
            fired_leader: (None, 0),
            election_write: None,
            waiting: VecDeque::new(),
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

    // --- requests of peers

    /// Vote (52): a candidate asks for this replica's vote, or whether it would get it.
    pub fn handle_vote(&mut self, ctx: &mut Ctx<'_>, token: RequestToken, request: &m::VoteRequest<'_>) {
        let request = rpc::read_vote(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// BeginQuorumEpoch (53): a leader says that it won.
    pub fn handle_begin_quorum_epoch(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: &m::BeginQuorumEpochRequest<'_>,
    ) {
        // A leader that became a voter lately is where nobody says but itself.
        let leader = request.topics.first().and_then(|t| t.partitions.first()).map_or(-1, |p| p.leader_id);
        let listener = self.config.listener_name.clone();
        for at in request.leader_endpoints.iter().filter(|at| at.name == *listener) {
            self.learn_endpoint(leader, &at.host, at.port);
        }
        let request = rpc::read_begin_quorum_epoch(request, &self.config.cluster_id);
        self.handle_request(ctx, token, request);
    }

    /// EndQuorumEpoch (54): a leader gives up.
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
            let response = self.writing().describe_quorum_response(token.version, error, None);
            return ctx.net.respond(ctx.out, token, &response);
        }
        self.handle_request(ctx, token, request);
    }

    /// What became of a request of this replica.
    pub fn handle_outcome(&mut self, ctx: &mut Ctx<'_>, call: RaftCall, outcome: CallOutcome) {
        let answer = match outcome {
            CallOutcome::Answered { body, version } => {
                transport::decode_answer(call.api, &body, version, &mut |id, host, port| {
                    self.learn_endpoint(id, host, port)
                })
            }
            CallOutcome::TimedOut | CallOutcome::Disconnected(_) => None,
        };
        self.take(&mut Io::of(ctx), Input::Answer(call, answer));
        self.send_effects(ctx);
    }

    fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        token: RequestToken,
        request: Result<Request, ErrorCode>,
    ) {
        match request {
            Ok(request) => self.take(&mut Io::of(ctx), Input::Request(token, request)),
            Err(error) => self.outbox.push(Effect::Reply(token, Response::Refused(error))),
        }
        self.send_effects(ctx);
    }

    // --- the disk and the clock

    /// A sync ended. Whether it was one of this replica's.
    pub fn synced(&mut self, ctx: &mut Ctx<'_>, ticket: Ticket, result: Result<(), DiskError>) -> bool {
        let mine = self.take_synced(&mut Io::of(ctx), ticket, result);
        self.send_effects(ctx);
        mine
    }

    /// When [`Raft::on_timer`] is to be called.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Does what is due.
    pub fn on_timer(&mut self, ctx: &mut Ctx<'_>) {
        self.take_timer(&mut Io::of(ctx));
        self.send_effects(ctx);
    }

    // --- the controller

    /// Appends records of the active controller, atomically: all of them are committed or none. They go to the log
    /// when `append.linger` has passed, in one batch with what else was appended meanwhile.
    pub fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        records: &[MetadataRecord],
    ) -> Result<AppendedAt, AppendError> {
        let at = self.accumulate(&Io::of(ctx), records);
        self.update_deadline(ctx.now.mono);
        at
    }

    /// What happened since the last call, in order.
    pub fn take_signals(&mut self) -> Vec<Signal> {
        core::mem::take(&mut self.signals)
    }

    /// Whether [`Raft::take_signals`] has anything to give.
    pub fn has_signals(&self) -> bool {
        !self.signals.is_empty()
    }

    /// Gives leadership of `epoch` up (the controller cannot go on); nothing if it is gone already.
    pub fn resign(&mut self, ctx: &mut Ctx<'_>, epoch: i32) {
        assert!(epoch <= self.quorum.epoch(), "resigns from epoch {epoch}, which is to come");
        if self.quorum.is_leader() && self.quorum.epoch() == epoch && !self.is_persisting_election() {
            let mut io = Io::of(ctx);
            self.become_resigned(&mut io, "the controller asked for it");
            self.proceed(&mut io);
        }
        self.send_effects(ctx);
    }

    // --- shutdown

    /// Begins to leave: a leader resigns and waits until another is known. See [`Raft::is_shut_down`].
    pub fn shutdown(&mut self, ctx: &mut Ctx<'_>) {
        if self.shutdown.is_none() {
            let deadline = ctx.now.mono.plus_millis(SHUTDOWN_TIMEOUT_MS);
            self.shutdown = Some(Shutdown { deadline, complete: false });
        }
        self.on_timer(ctx);
    }

    /// Whether a shutdown has ended, by handing over or by its time-out.
    pub fn is_shut_down(&self) -> bool {
        self.shutdown.is_some_and(|shutdown| shutdown.complete)
    }

    /// Flushes and closes the log. Once [`Raft::is_closed`] the process may end.
    pub fn close(&mut self, ctx: &mut Ctx<'_>) -> Result<(), LogError> {
        self.log.close(ctx.now, ctx.disk, ctx.codecs)
    }

    /// Whether nothing of it waits for the disk.
    pub fn is_closed(&self) -> bool {
        self.election_write.is_none() && self.snapshot.is_none() && !self.log.inner().flushing()
    }

    // --- looking

    /// The leader, if known, and the epoch. A leader that has resigned is still named.
    pub fn leader_and_epoch(&self) -> (Option<i32>, i32) {
        (self.quorum.leader(), self.quorum.epoch())
    }

    /// Whether this replica leads.
    pub fn is_leader(&self) -> bool {
        self.quorum.is_leader()
    }

    /// The epoch.
    pub fn epoch(&self) -> i32 {
        self.quorum.epoch()
    }

    /// What it is.
    pub fn role(&self) -> RaftRole {
        self.quorum.role.kind()
    }

    /// All below is committed; absent while this replica does not know.
    pub fn high_watermark(&self) -> Option<i64> {
        self.quorum.high_watermark
    }

    /// Where the log ends.
    pub fn log_end_offset(&self) -> i64 {
        self.log.end_offset()
    }

    /// The offset that the next appended record will have; the log end offset where nothing can be appended.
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

    /// The voters.
    pub fn voters(&self) -> &VoterSet {
        self.quorum.voters.last()
    }

    /// How far each voter is, as DescribeQuorum reports it; empty unless this replica leads.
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

    /// The snapshot with which the log begins or could begin.
    pub fn latest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.log.latest_snapshot()
    }

    /// For whom this replica voted in its epoch.
    pub fn voted(&self) -> Option<ReplicaKey> {
        self.quorum.election_state().voted
    }

    /// Whether an input would wait for the disk: for the election state, or for the leader's flush.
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

    /// Says who leads, if that is news. Of its own leadership a node hears when it has heard of the first batch of
    /// its epoch, and so of all that was committed before.
    fn fire_leader_change(&mut self) {
        let now = match &self.quorum.role {
            Role::Resigned { .. } => return,
            Role::Leader(leader)
                if self.next_committed.is_none_or(|next| next <= leader.epoch_start_offset) =>
            {
                return;
            }
            _ => (self.quorum.leader(), self.quorum.epoch()),
        };
        // Unattached may name this very replica, if it forgot that it led: it does not lead now.
        let now = (now.0.filter(|leader| *leader != self.config.node_id || self.quorum.is_leader()), now.1);
        let fired = self.fired_leader;
        if now.1 > fired.1 || (now.0.is_some() && fired.0.is_none()) {
            self.fired_leader = now;
            self.signals.push(Signal::LeaderChanged { leader: now.0, epoch: now.1 });
        }
    }
}

impl<'a> Io<'a> {
    fn of<'c>(ctx: &'a mut Ctx<'c>) -> Io<'a> {
        Io { now: ctx.now, disk: &mut *ctx.disk, codecs: ctx.codecs, out: &mut *ctx.out, rng: &mut *ctx.rng }
    }
}
