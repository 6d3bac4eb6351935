//! Elections: votes and pre-votes, the start and end of a leader's epoch, and the epoch checks common to all
//! responses (KIP-595, KIP-996).

use alloc::format;
use rand_core::Rng as _;
use wire::batch::control_batch;
use wire::error::ErrorCode;
use wire::records::MetadataRecord;

use super::log::MAX_BATCH_BYTES;
use super::records::{kraft_version, leader_change, voters_record};
use super::rpc::{BeginQuorumEpoch, EndQuorumEpoch, LeaderAndEpoch, Request, Response, Vote};
use super::state::Role;
use super::{Api, AppendError, AppendedAt, Io, METADATA_VERSION, Raft};
use crate::event::{Event, ResignReason};
use crate::mutant::Mutant;
use crate::net::RaftCall;

/// The unit of a candidate's backoff without pre-vote, and how often its range doubles at most, as in Kafka 3.9.
const ELECTION_BACKOFF_UNIT_MS: u64 = 100;
const MAX_BACKOFF_DOUBLINGS: u32 = 20;

/// Result of the handling that all responses share.
enum CommonHandling {
    /// The API's own handler must process the response.
    Continue,
    /// Fully handled. The flag is false if the peer should be backed off.
    Handled(bool),
}

/// Request handlers.
impl Raft {
    pub(super) fn process_vote(&mut self, io: &mut Io<'_>, vote: &Vote) -> Response {
        // A candidate's new epoch has had no leader, so its log cannot contain that epoch. A pre-vote uses
        // the replica's current epoch.
        let last_epoch_possible =
            if vote.pre_vote { vote.last.epoch <= vote.epoch } else { vote.last.epoch < vote.epoch };
        if vote.last.offset < 0 || vote.last.epoch < 0 || !last_epoch_possible {
            return Response::Vote(self.status(ErrorCode::INVALID_REQUEST), false);
        }
        if let Some(error) = self.validate_voter_request(vote.replica.id, vote.epoch) {
            return Response::Vote(self.status(error), false);
        }
        if vote.epoch > self.quorum.epoch() {
            self.become_unattached(io, vote.epoch, None);
        }
        if vote.voter.is_some_and(|voter| !voter.matches(self.quorum.local)) {
            return Response::Vote(self.status(ErrorCode::INVALID_VOTER_KEY), false);
        }
        let up_to_date = vote.last >= self.log.end() || self.config.mutants.has(Mutant::VoteForShorterLog);
        let granted = self.quorum.can_grant_vote(vote.replica, up_to_date, vote.pre_vote);
        if granted && !vote.pre_vote {
            self.quorum.grant_vote(vote.replica, io.now.mono, io.rng);
        }
        if granted {
            let (epoch, candidate, pre_vote) = (vote.epoch, vote.replica.id, vote.pre_vote);
            io.out.event(|| Event::VoteGranted { epoch, candidate, pre_vote });
        }
        Response::Vote(self.status(ErrorCode::NONE), granted)
    }

    pub(super) fn process_begin_quorum_epoch(
        &mut self,
        io: &mut Io<'_>,
        begin: &BeginQuorumEpoch,
    ) -> Response {
        if let Some(error) = self.validate_voter_request(begin.leader, begin.epoch) {
            return Response::BeginQuorumEpoch(self.status(error));
        }
        self.maybe_transition(io, Some(begin.leader), begin.epoch);
        let is_for_local = begin.voter.is_none_or(|voter| voter.matches(self.quorum.local));
        let error = if is_for_local { ErrorCode::NONE } else { ErrorCode::INVALID_VOTER_KEY };
        Response::BeginQuorumEpoch(self.status(error))
    }

    pub(super) fn process_end_quorum_epoch(&mut self, io: &mut Io<'_>, end: &EndQuorumEpoch) -> Response {
        if let Some(error) = self.validate_voter_request(end.leader, end.epoch) {
            return Response::EndQuorumEpoch(self.status(error));
        }
        self.maybe_transition(io, Some(end.leader), end.epoch);
        let local = self.quorum.local;
        let backoff_max = self.config.election_backoff_max.as_millis();
        if let Role::Follower { leader, fetch_deadline, .. } = &mut self.quorum.role
            && *leader == end.leader
        {
            let candidates = &end.preferred_candidates;
            let position = candidates.iter().position(|key| key.matches(local)).unwrap_or(candidates.len());
            let backoff = end_epoch_backoff_ms(position, candidates.len(), backoff_max);
            *fetch_deadline = io.now.mono.plus_millis(backoff);
        }
        Response::EndQuorumEpoch(self.status(ErrorCode::NONE))
    }

    /// Validates a request that only voters send, and returns the error if there is one.
    fn validate_voter_request(&self, id: i32, epoch: i32) -> Option<ErrorCode> {
        if epoch < self.quorum.epoch() {
            Some(ErrorCode::FENCED_LEADER_EPOCH)
        } else if id < 0 || id == self.config.node_id {
            Some(ErrorCode::INVALID_REQUEST)
        } else {
            None
        }
    }

    /// Returns the leader and epoch that every response carries, with `error`.
    pub(super) fn status(&self, error: ErrorCode) -> LeaderAndEpoch {
        LeaderAndEpoch { error, leader: self.quorum.leader(), epoch: self.quorum.epoch() }
    }
}

/// Response handlers.
impl Raft {
    pub(super) fn on_vote_response(
        &mut self,
        io: &mut Io<'_>,
        peer: i32,
        status: LeaderAndEpoch,
        granted: bool,
    ) -> bool {
        if let CommonHandling::Handled(success) = self.handle_common_response(io, Some(peer), status) {
            return success;
        }
        let (Role::Prospective { election, .. } | Role::Candidate { election, .. }) = &mut self.quorum.role
        else {
            return true; // already elected, or superseded
        };
        election.record(peer, granted);
        let (won, lost) = (election.is_granted(), election.is_rejected());
        match &self.quorum.role {
            Role::Prospective { .. } if won => self.become_candidate(io),
            Role::Prospective { .. } if lost => self.lose_pre_vote(io),
            Role::Candidate { .. } if won => self.become_leader(io),
            _ => {} // `poll_candidate` handles a lost election
        }
        true
    }

    pub(super) fn on_begin_quorum_epoch_response(
        &mut self,
        io: &mut Io<'_>,
        peer: i32,
        status: LeaderAndEpoch,
    ) -> bool {
        match self.handle_common_response(io, Some(peer), status) {
            CommonHandling::Handled(success) => success,
            CommonHandling::Continue => true,
        }
    }

    pub(super) fn on_end_quorum_epoch_response(
        &mut self,
        io: &mut Io<'_>,
        peer: i32,
        status: LeaderAndEpoch,
    ) -> bool {
        if let CommonHandling::Handled(success) = self.handle_common_response(io, Some(peer), status) {
            return success;
        }
        if let Role::Resigned { unacknowledged, .. } = &mut self.quorum.role {
            unacknowledged.retain(|id| *id != peer);
        }
        true
    }

    /// Handles a response with a top-level error.
    pub(super) fn on_rejected_request(&mut self, io: &mut Io<'_>, call: RaftCall, error: ErrorCode) -> bool {
        let voting = call.api == Api::Vote;
        if voting
            && error == ErrorCode::UNSUPPORTED_VERSION
            && matches!(self.quorum.role, Role::Prospective { .. })
        {
            // At least one voter does not support pre-votes, so go straight to a real election.
            self.become_candidate(io);
            return true;
        }
        let peer = call.peer;
        if error == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
            // Kafka's quorum thread throws here, and its fault handler ends the process.
            self.fail(format!(
                "Received cluster authorization error in response to {:?} from node {peer}: this node's principal must be a super user or have ClusterAction on the cluster",
                call.api
            ));
            return false;
        }
        let hint = match error {
            ErrorCode::INCONSISTENT_CLUSTER_ID => {
                ": its disk is formatted with another cluster id than that of this node"
            }
            _ => "",
        };
        self.warn(io, || format!("{} in the answer of replica {peer} to {:?}{hint}", error.name(), call.api));
        false
    }

    /// Handles what any response can reveal: a higher epoch, a leader, or that the request was stale
    /// (`maybeHandleCommonResponse`).
    ///
    /// `voter` is the sender, if the request was addressed to it as a voter.
    fn handle_common_response(
        &mut self,
        io: &mut Io<'_>,
        voter: Option<i32>,
        status: LeaderAndEpoch,
    ) -> CommonHandling {
        let LeaderAndEpoch { error, leader, epoch } = status;
        let current_epoch = self.quorum.epoch();
        if epoch < current_epoch || error == ErrorCode::UNKNOWN_LEADER_EPOCH {
            self.requests.pause(io.now.mono);
            return CommonHandling::Handled(true);
        }
        let stale = matches!(error, ErrorCode::FENCED_LEADER_EPOCH | ErrorCode::NOT_LEADER_OR_FOLLOWER);
        if epoch > current_epoch || stale {
            if !self.maybe_transition(io, leader, epoch) {
                self.requests.pause(io.now.mono);
            }
            return CommonHandling::Handled(true);
        }
        if leader.is_some() && self.quorum.leader().is_none() {
            // The API's handler still gets the response, so that an observer can find the leader and append
            // in one step.
            let transitioned_role = self.maybe_transition(io, leader, epoch);
            return if transitioned_role && error == ErrorCode::NONE {
                CommonHandling::Continue
            } else {
                CommonHandling::Handled(transitioned_role)
            };
        }
        match error {
            ErrorCode::NONE | ErrorCode::SNAPSHOT_NOT_FOUND | ErrorCode::POSITION_OUT_OF_RANGE => {
                CommonHandling::Continue
            }
            _ => {
                self.warn(io, || match voter {
                    Some(voter) if error == ErrorCode::INVALID_VOTER_KEY => format!(
                        "INVALID_VOTER_KEY: node {voter} has a new directory id, so it is not the voter that the quorum knows"
                    ),
                    _ => format!("{} in a response of epoch {epoch}", error.name()),
                });
                CommonHandling::Handled(false)
            }
        }
    }

    /// Transitions after a peer has reported `leader` for `epoch`, which is at least this replica's. Returns
    /// true if the state changed.
    fn maybe_transition(&mut self, io: &mut Io<'_>, leader: Option<i32>, epoch: i32) -> bool {
        let current_epoch = self.quorum.epoch();
        assert!(
            epoch >= current_epoch,
            "the reported epoch {epoch} must not be below the current epoch {current_epoch}"
        );
        let known = self.quorum.leader();
        if let (Some(leader), Some(known)) = (leader, known)
            && epoch == current_epoch
            && leader != known
        {
            self.fail(format!(
                "Received request or response with leader OptionalInt[{leader}] and epoch {epoch} which is \
                 inconsistent with current leader OptionalInt[{known}] and epoch {current_epoch}"
            ));
            return false;
        }
        if leader == Some(self.config.node_id) {
            // This replica led that epoch and has lost its disk since. It must not vote in it again.
            if epoch > current_epoch {
                self.become_unattached(io, epoch, leader);
            }
            return epoch > current_epoch;
        }
        // An unattached replica may know the leader, and have learned its endpoint only now.
        let unattached = matches!(self.quorum.role, Role::Unattached { .. });
        let leader = leader.filter(|id| self.peer_endpoint(*id).is_some());
        match leader {
            Some(leader) if epoch > current_epoch || known.is_none() || unattached => {
                self.become_follower(io, epoch, leader);
            }
            None if epoch > current_epoch => self.become_unattached(io, epoch, None),
            _ => return false,
        }
        true
    }

    /// Common handling for responses from the leader, which first lets an unattached replica follow a leader
    /// whose endpoint it has just learned. Returns `None` if the API's handler must continue.
    pub(super) fn handle_common_leader_response(
        &mut self,
        io: &mut Io<'_>,
        status: LeaderAndEpoch,
    ) -> Option<bool> {
        let same = status.epoch == self.quorum.epoch() && status.error == ErrorCode::NONE;
        if let (Role::Unattached { leader: Some(known), .. }, Some(leader)) =
            (&self.quorum.role, status.leader)
            && same
            && *known == leader
            && leader != self.config.node_id
            && self.peer_endpoint(leader).is_some()
        {
            self.become_follower(io, status.epoch, leader);
        }
        match self.handle_common_response(io, None, status) {
            CommonHandling::Handled(success) => Some(success),
            CommonHandling::Continue => None,
        }
    }
}

/// Per-role polling.
impl Raft {
    pub(super) fn poll_unattached(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Unattached { election_deadline, .. } = &self.quorum.role else { return false };
        if self.shutdown.is_some() {
            return false;
        }
        if election_deadline.is_some_and(|at| io.now.mono >= at) {
            self.start_election(io);
            return true;
        }
        self.fetch_from_any_peer(io);
        false
    }

    pub(super) fn poll_prospective(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Prospective { deadline, election, .. } = &self.quorum.role else { return false };
        if election.is_granted() {
            self.become_candidate(io); // the only voter
            return true;
        }
        if self.shutdown.is_none() && io.now.mono >= *deadline {
            self.lose_pre_vote(io);
            return true;
        }
        self.send_vote_requests(io, true);
        false
    }

    pub(super) fn poll_candidate(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Candidate { deadline, election, .. } = &self.quorum.role else { return false };
        if election.is_granted() {
            self.become_leader(io); // the only voter, or one that starts with its own vote
            return true;
        }

        if self.shutdown.is_none() {
            let has_timed_out = io.now.mono >= *deadline;
            if !self.config.has_pre_vote && (has_timed_out || election.is_rejected()) {
                return self.poll_election_backoff(io);
            }
            if has_timed_out {
                self.start_election(io);
                return true;
            }
        }
        self.send_vote_requests(io, false);
        false
    }

    /// Without pre-vote, a candidate that has failed waits for a random time, and then tries the next epoch
    /// (`binaryExponentialElectionBackoffMs`).
    fn poll_election_backoff(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Candidate { retries, backoff_until, .. } = &mut self.quorum.role else { return false };
        let until = *backoff_until.get_or_insert_with(|| {
            let units = io.rng.next_u64() % (2 << MAX_BACKOFF_DOUBLINGS.min(*retries));
            let max_ms = self.config.election_backoff_max.as_millis();
            io.now.mono.plus_millis(max_ms.min(units * ELECTION_BACKOFF_UNIT_MS))
        });
        if io.now.mono < until {
            return false;
        }

        self.become_candidate(io);
        true
    }

    pub(super) fn poll_leader(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Leader(leader) = &mut self.quorum.role else { return false };
        if self.shutdown.is_some() {
            self.become_resigned(io, ResignReason::Shutdown);
            return true;
        }
        if leader.is_removed {
            self.become_resigned(io, ResignReason::RemovedFromVoters);
            return true;
        }
        if leader.check_quorum_deadline.is_some_and(|at| io.now.mono >= at) {
            self.become_resigned(io, ResignReason::CheckQuorum);
            return true;
        }
        if !leader.epoch_started && !self.start_epoch(io) {
            return false;
        }
        self.expire_change(io.now.mono);
        let Role::Leader(leader) = &mut self.quorum.role else { return false };
        if leader.accumulator.drain_at().is_some_and(|at| io.now.mono >= at) {
            self.drain_accumulator(io);
            self.flush_leader_log(io);
        }
        if !self.is_leader_flushing() {
            self.send_begin_quorum_epoch(io);
        }
        false
    }

    pub(super) fn poll_resigned(&mut self, io: &mut Io<'_>) -> bool {
        let Role::Resigned { unacknowledged, preferred_successors, deadline } = &self.quorum.role else {
            return false;
        };
        if self.shutdown.is_none() && io.now.mono >= *deadline {
            if self.config.has_pre_vote || !self.quorum.is_voter() {
                self.become_unattached(io, self.quorum.epoch() + 1, None);
            } else {
                self.become_candidate(io);
            }
            return true;
        }
        let end = EndQuorumEpoch {
            leader: self.config.node_id,
            epoch: self.quorum.epoch(),
            preferred_candidates: preferred_successors.clone(),
        };
        for peer in unacknowledged.clone() {
            self.send(io, peer, Request::EndQuorumEpoch(end.clone()));
        }
        false
    }

    fn send_vote_requests(&mut self, io: &mut Io<'_>, pre_vote: bool) {
        let (Role::Prospective { election, .. } | Role::Candidate { election, .. }) = &self.quorum.role
        else {
            return;
        };
        if election.is_rejected() {
            return;
        }
        let last = self.log.end();
        for peer in election.unrecorded() {
            let vote = Vote {
                voter: self.quorum.voters.last().node(peer).map(|node| node.key),
                replica: self.quorum.local,
                epoch: self.quorum.epoch(),
                last,
                pre_vote,
            };
            self.send(io, peer, Request::Vote(vote));
        }
    }

    fn send_begin_quorum_epoch(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leader) = &mut self.quorum.role else { return };
        if leader.begin_quorum_deadline.is_none_or(|at| io.now.mono < at) {
            return;
        }
        for peer in leader.begin_quorum_epoch_targets(io.now.mono) {
            let begin = BeginQuorumEpoch {
                voter: self.quorum.voters.last().node(peer).map(|node| node.key),
                leader: self.config.node_id,
                epoch: self.quorum.epoch(),
            };
            self.send(io, peer, Request::BeginQuorumEpoch(begin));
        }
    }
}

/// Role transitions and their side effects.
impl Raft {
    pub(super) fn start_election(&mut self, io: &mut Io<'_>) {
        if !self.config.has_pre_vote {
            return self.become_candidate(io);
        }

        self.quorum.transition_to_prospective(io.now.mono, io.rng);
        self.after_transition(io);
        if self.config.mutants.has(Mutant::PreVoteLeftOut) {
            self.become_candidate(io);
        }
    }

    fn become_candidate(&mut self, io: &mut Io<'_>) {
        self.quorum.transition_to_candidate(io.now.mono, io.rng);
        self.after_transition(io);
    }

    fn become_leader(&mut self, io: &mut Io<'_>) {
        let start_offset = self.log.end_offset();
        self.quorum.transition_to_leader(start_offset, io.now.mono);
        if let Role::Leader(leader) = &self.quorum.role {
            let (epoch, granting) = (self.quorum.epoch(), leader.granting_voters.clone());
            io.out.event(|| Event::ElectionWon { epoch, granting, start_offset });
        }
        self.after_transition(io);
    }

    fn become_unattached(&mut self, io: &mut Io<'_>, epoch: i32, leader: Option<i32>) {
        self.quorum.transition_to_unattached(epoch, leader, io.now.mono, io.rng);
        self.after_transition(io);
    }

    fn become_follower(&mut self, io: &mut Io<'_>, epoch: i32, leader: i32) {
        self.quorum.transition_to_follower(epoch, leader, io.now.mono);
        self.after_transition(io);
    }

    pub(super) fn become_resigned(&mut self, io: &mut Io<'_>, reason: ResignReason) {
        let Role::Leader(leader) = &self.quorum.role else {
            panic!("only a leader can resign, not {:?}", self.quorum.role.kind())
        };
        let successors = leader.preferred_successors();
        self.quorum.transition_to_resigned(successors, io.now.mono, io.rng);
        let epoch = self.quorum.epoch();
        io.out.event(|| Event::LeaderResigned { epoch, reason });
        self.after_transition(io);
    }

    /// After a lost pre-vote, follows the known leader again, or else waits for a new one.
    fn lose_pre_vote(&mut self, io: &mut Io<'_>) {
        let (epoch, leader) = (self.quorum.epoch(), self.quorum.leader());
        match leader.filter(|id| *id != self.config.node_id && self.peer_endpoint(*id).is_some()) {
            Some(leader) => self.become_follower(io, epoch, leader),
            None => self.become_unattached(io, epoch, leader),
        }
    }

    /// After a transition, fails the requests parked at a former leader and ignores the responses to earlier
    /// requests.
    fn after_transition(&mut self, io: &mut Io<'_>) {
        if !self.quorum.is_leader() {
            self.end_change(ErrorCode::NOT_LEADER_OR_FOLLOWER, None);
            self.fail_parked_fetches();
            self.uncommitted.clear();
        }
        self.requests.reset_all();
        self.fire_leader_change();
        let (role, epoch, leader) = (self.quorum.role.kind(), self.quorum.epoch(), self.quorum.leader());
        io.out.event(|| Event::RaftRoleChanged { role, epoch, leader });
    }
}

/// The leader's appends.
impl Raft {
    /// Assigns offsets to the records. They go to the log when the linger time has passed.
    pub(super) fn accumulate(
        &mut self,
        io: &Io<'_>,
        records: &[MetadataRecord],
    ) -> Result<AppendedAt, AppendError> {
        let linger = self.config.append_linger;
        let Role::Leader(leader) = &mut self.quorum.role else { return Err(AppendError::NotLeader) };
        if !leader.epoch_started || self.failed || self.shutdown.is_some() {
            return Err(AppendError::NotLeader);
        }
        let version = METADATA_VERSION;
        match leader.accumulator.append(records, version, linger, io.now, io.codecs) {
            Ok(base_offset) => {
                Ok(AppendedAt { base_offset, last_offset: base_offset + records.len() as i64 - 1 })
            }
            Err(too_large) => Err(AppendError::TooLarge { size: too_large.size, limit: MAX_BATCH_BYTES }),
        }
    }

    /// Appends the first batch of the epoch once the epoch is durable in the log's epoch checkpoint too. It
    /// skips the linger, because nothing can be committed before it. Returns true if it was appended.
    fn start_epoch(&mut self, io: &mut Io<'_>) -> bool {
        let epoch = self.quorum.epoch();
        if self.log.inner().latest_epoch() != Some(epoch) {
            self.log.assign_epoch(io.disk, epoch);
        }
        if !self.log.epochs_durable() {
            return false;
        }
        let Role::Leader(leader) = &self.quorum.role else { panic!("only a leader can start an epoch") };
        let base_offset = leader.epoch_start_offset;
        let voters = self.quorum.voters.last();
        let mut control = alloc::vec![leader_change(self.config.node_id, voters, &leader.granting_voters)];
        // Voters that are only in a bootstrap snapshot must be written to the log, because that snapshot is
        // not replicated. The same goes for the leader's own outdated entry.
        let outdated = self.quorum.voters.last_offset() == Some(-1) || self.is_voter_entry_outdated();
        if self.quorum.voters.kraft_version() >= 1 && outdated {
            control.push(kraft_version(self.quorum.voters.kraft_version()));
            control.push(voters_record(&voters.with(self.local_node())));
        }
        let batch = control_batch(io.codecs, base_offset, epoch, io.now.wall_ms, &control);
        let batch = batch.expect("an uncompressed batch within the size limit can be built");
        for (i, record) in control.iter().enumerate() {
            self.quorum.voters.apply_control_record(base_offset + i as i64, record);
        }
        if let Role::Leader(leader) = &mut self.quorum.role {
            leader.epoch_started = true;
            leader.set_voters(self.quorum.voters.last(), io.now.mono);
            leader.accumulator.on_control_batch_appended(base_offset + control.len() as i64);
        }
        self.append_to_log(io, base_offset, &batch.into());
        self.emit_voters_if_changed(io);
        self.flush_leader_log(io);
        true
    }

    /// Appends the accumulated batches to the log. [`Raft::flush_leader_log`] must follow.
    pub(super) fn drain_accumulator(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leader) = &mut self.quorum.role else {
            panic!("only a leader can drain the accumulator")
        };
        for batch in leader.accumulator.drain(io.codecs) {
            let (base_offset, bytes) = (batch.base_offset, batch.bytes.clone());
            self.uncommitted.push_back(batch);
            self.append_to_log(io, base_offset, &bytes.into());
        }
    }

    pub(super) fn append_to_log(&mut self, io: &mut Io<'_>, base_offset: i64, batch: &wire::Rope) {
        let epoch = self.quorum.epoch();
        match self.log.append_as_leader(io.now, io.disk, io.codecs, batch, epoch) {
            Ok(info) => {
                assert!(
                    info.base_offset == base_offset,
                    "the batch was appended at {} instead of its assigned offset {base_offset}",
                    info.base_offset
                );
                super::fetch::emit_appended(io, batch, base_offset);
            }
            Err(error) => self.fail(format!("the metadata log: {error}")),
        }
    }

    /// Counts the leader's own log end offset towards the high watermark, then flushes. Parked fetches are
    /// completed meanwhile; new inputs wait.
    pub(super) fn flush_leader_log(&mut self, io: &mut Io<'_>) {
        let (end, high_watermark) = (self.log.end_offset(), self.quorum.high_watermark);
        let Role::Leader(leader) = &mut self.quorum.role else { panic!("only a leader can flush as leader") };
        if let Some(high_watermark) = leader.update_local_end_offset(end, high_watermark) {
            self.advance_high_watermark(io, high_watermark);
        }
        self.log.flush(io.now, io.disk);
    }
}

/// Returns how long a follower waits before starting an election after EndQuorumEpoch. The preferred
/// successor does not wait, and each later one waits twice as long as the previous.
fn end_epoch_backoff_ms(position: usize, candidates: usize, backoff_max_ms: u64) -> u64 {
    if position == 0 {
        return 0;
    }
    if position >= candidates {
        return backoff_max_ms;
    }
    let base = backoff_max_ms >> (candidates - 1).min(63);
    base.checked_shl(position as u32 - 1).unwrap_or(backoff_max_ms).min(backoff_max_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_backoff_grows_with_position() {
        let cases =
            [(0, 0, 0), (0, 3, 0), (1, 3, 250), (2, 3, 500), (3, 3, 1_000), (1, 2, 500), (70, 70, 1_000)];
        for (position, candidates, want) in cases {
            assert_eq!(end_epoch_backoff_ms(position, candidates, 1_000), want, "{position} of {candidates}");
        }
    }
}
