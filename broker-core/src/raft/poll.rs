//! Main loop of the Raft client (`KafkaRaftClient.poll`): processes one input at a time, and then its
//! consequences.
//!
//! Inputs are queued here while the election state is being written or the leader is flushing its log.

use alloc::format;
use alloc::string::{String, ToString};

use wire::sans_io::Instant;

use super::outbox::Effect;
use super::quorum_state_file::FILE_NAME;
use super::rpc::{Request, Response};
use super::signal::Signal;
use super::state::Role;
use super::{Api, Io, Raft};
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::Event;
use crate::log::SyncOutcome;
use crate::mutant::Mutant;
use crate::net::{RaftCall, RequestToken};

/// An input of a replica.
#[derive(Clone, Debug)]
pub(super) enum Input {
    Request(RequestToken, Request),
    /// `None` if the peer did not respond.
    Response(RaftCall, Option<Response>),
}

impl Raft {
    pub(super) fn on_input(&mut self, io: &mut Io<'_>, input: Input) {
        if self.failed {
            return; // the node is stopping and sends no more responses
        }
        if self.is_blocked() {
            self.queued_inputs.push_back(input);
        } else {
            self.process(io, input);
            self.run_until_blocked(io);
        }
        self.finish_input(io);
    }

    pub(super) fn process_timer(&mut self, io: &mut Io<'_>) {
        if self.failed {
            return;
        }
        if let Err(error) = self.log.on_timer(io.now, io.disk) {
            self.fail(error.to_string());
        }
        self.expire_parked(io);
        self.maybe_clean(io);
        if !self.is_blocked() {
            self.run_until_blocked(io);
        }
        self.finish_input(io);
    }

    pub(super) fn process_synced(
        &mut self,
        io: &mut Io<'_>,
        ticket: Ticket,
        result: Result<(), DiskError>,
    ) -> bool {
        let was_leader_flushing = self.is_leader_flushing();
        let is_ours = if self.election_write == Some(ticket) {
            self.election_write = None;
            if let Err(error) = result {
                self.fail(format!("{FILE_NAME}: {error}"));
            }
            true
        } else if self.on_snapshot_synced(io, ticket, result) {
            true
        } else {
            match self.log.synced(ticket, result) {
                SyncOutcome::UnknownTicket => false,
                SyncOutcome::Failed(error) => {
                    self.fail(format!("{}: {error}", self.log.dir()));
                    true
                }
                SyncOutcome::Waiting | SyncOutcome::Flushed { .. } => true,
            }
        };
        if is_ours && !self.failed && !self.is_blocked() {
            // A poll of Kafka's leader flushes and then handles one message, even if the next batch is due.
            if was_leader_flushing && let Some(input) = self.queued_inputs.pop_front() {
                self.process(io, input);
            }
            self.run_until_blocked(io);
        }
        if is_ours {
            self.finish_input(io);
        }
        is_ours
    }

    /// Polls and processes queued inputs until there is no more work or the replica must wait for the disk.
    pub(super) fn run_until_blocked(&mut self, io: &mut Io<'_>) {
        loop {
            while !self.failed && !self.is_blocked() && self.poll(io) {}
            self.complete_parked(io);
            if !self.failed && !self.is_blocked() && self.is_removed_leader() {
                continue; // a parked fetch committed the leader's removal
            }
            self.persist(io.disk);
            if self.failed || self.is_blocked() {
                return;
            }
            match self.queued_inputs.pop_front() {
                Some(input) => self.process(io, input),
                None => return,
            }
        }
    }

    pub(super) fn process(&mut self, io: &mut Io<'_>, input: Input) {
        match input {
            Input::Request(token, request) => self.dispatch_request(io, token, request),
            Input::Response(call, response) => {
                if !self.requests.is_expected(call.peer, call.call) {
                    return; // the request was sent in an earlier state
                }
                let success = match response {
                    Some(response) => self.dispatch_response(io, call, response),
                    None => {
                        if call.api == Api::ApiVersions {
                            self.on_api_versions_failure(io, call.peer);
                        }
                        false
                    }
                };
                self.requests.on_response(call.peer, call.call, success, io.now.mono);
            }
        }
    }

    pub(super) fn dispatch_request(&mut self, io: &mut Io<'_>, token: RequestToken, request: Request) {
        let response = match request {
            Request::Vote(vote) => self.process_vote(io, &vote),
            Request::BeginQuorumEpoch(begin) => self.process_begin_quorum_epoch(io, &begin),
            Request::EndQuorumEpoch(end) => self.process_end_quorum_epoch(io, &end),
            Request::Fetch(fetch) => match self.process_fetch(io, token, fetch) {
                Some(response) => response,
                None => return,
            },
            Request::FetchSnapshot(fetch) => self.process_fetch_snapshot(io, &fetch),
            Request::DescribeQuorum => self.process_describe_quorum(io),
            Request::AddVoter(add) => match self.process_add_voter(io, token, add) {
                Some(response) => response,
                None => return,
            },
            Request::RemoveVoter(remove) => match self.process_remove_voter(io, token, &remove) {
                Some(response) => response,
                None => return,
            },
            Request::UpdateVoter(update) => self.process_update_voter(io, update),
            Request::ApiVersions => panic!("ApiVersions is handled by the node, not by the Raft client"),
        };
        self.outbox.push(Effect::Reply(token, response));
    }

    /// Handles a response. Returns false if the peer should be backed off.
    pub(super) fn dispatch_response(&mut self, io: &mut Io<'_>, call: RaftCall, response: Response) -> bool {
        match response {
            Response::Rejected(error) => self.on_rejected_request(io, call, error),
            Response::Vote(status, granted) => self.on_vote_response(io, call.peer, status, granted),
            Response::BeginQuorumEpoch(status) => self.on_begin_quorum_epoch_response(io, call.peer, status),
            Response::EndQuorumEpoch(status) => self.on_end_quorum_epoch_response(io, call.peer, status),
            Response::Fetch(status, fetched) => self.on_fetch_response(io, status, fetched),
            Response::FetchSnapshot(status, chunk) => self.on_fetch_snapshot_response(io, status, chunk),
            Response::DescribeQuorum(..) => false,
            Response::AddVoter(error, _) | Response::RemoveVoter(error, _) => {
                self.on_voter_change_response(io, call, error)
            }
            Response::UpdateVoter(status) => self.on_update_voter_response(io, status),
            Response::Versions(versions) => self.on_api_versions_response(io, call.peer, versions),
        }
    }

    /// Performs one action that the current role requires. Returns true if it did and there may be more.
    fn poll(&mut self, io: &mut Io<'_>) -> bool {
        if self.poll_shutdown(io) {
            return false;
        }
        match &self.quorum.role {
            Role::Unattached { .. } => self.poll_unattached(io),
            Role::Prospective { .. } => self.poll_prospective(io),
            Role::Candidate { .. } => self.poll_candidate(io),
            Role::Leader(_) => self.poll_leader(io),
            Role::Follower { .. } => self.poll_follower(io),
            Role::Resigned { .. } => self.poll_resigned(io),
        }
    }

    /// Returns true if the shutdown is complete.
    fn poll_shutdown(&mut self, io: &mut Io<'_>) -> bool {
        let can_stop =
            !self.quorum.is_voter() || self.quorum.is_only_voter() || self.quorum.has_remote_leader();
        let Some(shutdown) = &mut self.shutdown else { return false };
        shutdown.complete |= can_stop || io.now.mono >= shutdown.deadline;
        shutdown.complete
    }

    /// Starts writing the election state if it has changed.
    pub(super) fn persist(&mut self, disk: &mut dyn Disk) {
        if !self.quorum.dirty || self.failed {
            return;
        }
        assert!(
            self.election_write.is_none(),
            "the election state must not change while it is being written"
        );
        let mut state = self.quorum.election_state();
        if self.config.mutants.has(Mutant::VoteNotPersisted) {
            state.voted = None;
        }
        let text = state.to_text(self.quorum.voters.kraft_version());
        let path = format!("{}/{FILE_NAME}", self.log.dir());
        self.election_write = Some(disk.replace(&path, text.into_bytes().into()));
        self.quorum.dirty = false;
    }

    pub(super) fn fail(&mut self, reason: String) {
        if !self.failed {
            self.failed = true;
            self.outbox.clear();
            self.queued_inputs.clear();
            self.signals.push(Signal::Fatal { why: reason });
        }
    }

    pub(super) fn warn(&mut self, io: &mut Io<'_>, text: impl FnOnce() -> String) {
        io.out.event(|| Event::Warning { text: text() });
    }

    pub(super) fn finish_input(&mut self, io: &mut Io<'_>) {
        self.update_deadline(io.now.mono);
        self.check_invariants();
    }

    pub(super) fn update_deadline(&mut self, now: Instant) {
        if self.failed {
            self.deadline = None;
            return;
        }
        let parked = self.parked.iter().map(|parked| parked.deadline).min();
        let mut due = Instant::soonest([self.log.deadline(), self.next_clean, parked]);
        if !self.is_blocked() {
            due = Instant::soonest([due, self.role_deadline(now)]);
        }
        self.deadline = due;
    }

    fn role_deadline(&self, now: Instant) -> Option<Instant> {
        let retry = self.requests.next_ready(now);
        if let Some(shutdown) = &self.shutdown {
            return if shutdown.complete {
                None
            } else {
                [Some(shutdown.deadline), retry].into_iter().flatten().min()
            };
        }
        let own = match &self.quorum.role {
            Role::Unattached { election_deadline, .. } => *election_deadline,
            Role::Candidate { backoff_until: Some(until), .. } => Some(*until),
            Role::Prospective { deadline, .. }
            | Role::Candidate { deadline, .. }
            | Role::Resigned { deadline, .. } => Some(*deadline),
            Role::Follower { fetch_deadline, change_request_at, .. } => {
                // An observer remains a follower after its fetch timeout.
                let fetch = Some(*fetch_deadline).filter(|at| *at > now || self.quorum.is_voter());
                let change = Some(*change_request_at).filter(|at| *at > now && self.needs_voter_change());
                Instant::soonest([fetch, change])
            }
            // Starting the epoch waits for the disk, not for a timer, and nothing else happens before it.
            Role::Leader(leader) if !leader.epoch_started => return leader.check_quorum_deadline,
            Role::Leader(leader) => {
                // BeginQuorumEpoch to an unresponsive voter is resent by its own timer, not by the retry
                // backoff.
                return [
                    leader.check_quorum_deadline,
                    leader.begin_quorum_deadline,
                    leader.accumulator.drain_at(),
                    self.change.as_ref().map(|change| change.deadline),
                ]
                .into_iter()
                .flatten()
                .min();
            }
        };
        [own, retry].into_iter().flatten().min()
    }

    /// Checks the invariants that hold after every input.
    pub fn check_invariants(&self) {
        let end = self.log.end_offset();
        assert!(self.log.start_offset() <= end, "the log end offset {end} is below the log start offset");
        assert!(
            self.quorum.high_watermark.is_none_or(|hw| hw <= end),
            "high watermark {:?} is beyond the log end {end}",
            self.quorum.high_watermark
        );
        assert!(
            self.next_committed.is_none_or(|next| next <= self.log.high_watermark()),
            "signalled up to {:?}, beyond the high watermark {}",
            self.next_committed,
            self.log.high_watermark()
        );
        assert!(
            self.log.last_epoch() <= self.quorum.epoch(),
            "the log's last epoch is ahead of the quorum's epoch"
        );
        match &self.quorum.role {
            Role::Leader(leader) => {
                assert!(leader.epoch_start_offset <= end, "the epoch starts beyond the log end {end}");
                assert!(
                    self.quorum.high_watermark.is_none_or(|hw| hw > leader.epoch_start_offset)
                        || self.config.mutants.has(Mutant::MetadataCommittedOfEarlierEpoch),
                    "a leader must not commit before a record of its own epoch"
                );
                if leader.epoch_started {
                    assert!(
                        leader.accumulator.next_offset() >= end,
                        "the accumulator's next offset is below the log end offset"
                    );
                }
            }
            _ => assert!(self.parked.is_empty(), "only a leader may have parked fetches"),
        }
        assert!(
            self.queued_inputs.is_empty() || self.is_blocked() || self.failed,
            "inputs may be queued only while the replica is blocked"
        );
    }
}
