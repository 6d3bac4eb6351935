//! Invariants of the metadata quorum: elections and the replicated log. Each invariant has its own module.
//!
//! [`Quorum`] passes each event of a node to the invariants that the event could violate.

pub(crate) mod committed_metadata_never_lost;
pub(crate) mod election_safety;
pub(crate) mod flushed_before_counted;
pub(crate) mod metadata_log_matching;
pub(crate) mod one_vote_per_epoch;
pub(crate) mod own_epoch_first;
pub(crate) mod pre_vote_before_vote;

use broker_core::config::Release;
use broker_core::event::{Event, RaftRole};

use crate::{Observation, Subject, Violation};
use committed_metadata_never_lost::Committed;
use election_safety::Leaders;
use flushed_before_counted::{Appended, Voter};
use metadata_log_matching::Batches;
use one_vote_per_epoch::Votes;
use own_epoch_first::LeaderEpochs;
use pre_vote_before_vote::PreVotes;

/// The invariants of the quorum.
#[derive(Clone, Debug, Default)]
pub struct Quorum {
    leaders: Leaders,
    votes: Votes,
    pre_votes: PreVotes,
    /// True for a release before KIP-996.
    lacks_pre_vote: bool,
    leader_epochs: LeaderEpochs,
    batches: Batches,
    committed: Committed,
    appended: Appended,
    violations: Vec<Violation>,
}

impl Quorum {
    pub fn new(release: &Release) -> Quorum {
        Quorum { lacks_pre_vote: !release.has_pre_vote, ..Quorum::default() }
    }

    /// Handles an event of a node.
    pub fn on_event(&mut self, node: i32, event: &Event) {
        match event {
            Event::MetadataAppended { batches } => {
                for mark in batches {
                    self.appended.appended(node, mark.base_offset, mark.last_offset + 1);
                    let observation = self.batches.appended(node, mark);
                    self.report(observation);
                }
            }
            Event::MetadataTruncated { to, .. } => {
                let observation = self.committed.truncated(node, *to);
                self.report(observation);
            }
            Event::ElectionWon { epoch, start_offset, .. } => {
                let second_leader = self.leaders.on_leader(node, *epoch);
                self.report(second_leader);
                let lost = self.committed.won(node, *epoch, *start_offset);
                self.report(lost);
                self.leader_epochs.won(node, *epoch, *start_offset);
            }
            Event::RaftRoleChanged { role, epoch, leader } => {
                if *role != RaftRole::Leader {
                    self.leader_epochs.ended(node);
                }
                if *role == RaftRole::Candidate {
                    self.committed.became_candidate(node, *epoch);
                }
                let observation = leader.and_then(|leader| self.leaders.on_leader(leader, *epoch));
                self.report(observation);
            }
            Event::VoteGranted { epoch, candidate, pre_vote: false } => {
                let observation = self.votes.granted(node, *epoch, *candidate);
                self.report(observation);
                let without_pre_vote = self.pre_votes.vote(node, *epoch, *candidate);
                self.report(without_pre_vote.filter(|_| !self.lacks_pre_vote));
            }
            Event::VoteGranted { epoch, candidate, pre_vote: true } => {
                self.pre_votes.pre_vote(*epoch, *candidate)
            }
            Event::MetadataCommitted { high_watermark } => {
                let early = self.leader_epochs.committed(node, *high_watermark);
                self.report(early);
                let newest = self.leaders.newest();
                self.committed.advanced(node, *high_watermark, newest);
            }
            _ => {}
        }
    }

    /// Checks a commit of the leader against the voters' flushed offsets. `changing` is true if the voter set
    /// can change.
    pub(crate) fn leader_committed(
        &mut self,
        node: i32,
        high_watermark: i64,
        voters: &[Voter],
        changing: bool,
    ) {
        let early = self.appended.committed(node, high_watermark, voters, changing);
        self.report(early);
    }

    /// Records the start of a node's process.
    pub(crate) fn process_started(&mut self, node: i32) {
        self.appended.started(node);
    }

    /// Records that a node may have lost flushed records.
    pub fn disk_lost(&mut self, node: i32) {
        self.appended.disk_lost(node);
    }

    /// Records that a node may have lost unflushed records, including ones that it knew to be committed.
    /// Other nodes still have those.
    pub fn power_lost(&mut self, node: i32) {
        self.appended.disk_lost(node);
        self.committed.forget(node);
    }

    /// Records that a node's disk was wiped, including its votes and committed records.
    pub fn wiped(&mut self, node: i32) {
        self.appended.disk_lost(node);
        self.votes.forget(node);
        self.committed.forget(node);
    }

    /// Returns true if `take` would return any violations.
    pub fn has_violations(&self) -> bool {
        !self.violations.is_empty()
    }

    /// Returns the violations since the last call.
    pub fn take(&mut self) -> Vec<Violation> {
        std::mem::take(&mut self.violations)
    }

    fn report(&mut self, observation: Option<Observation>) {
        self.violations.extend(observation.map(|observation| observation.on(Subject::Quorum)));
    }
}

/// Event builders for the tests of the invariants.
#[cfg(test)]
mod fixtures {
    use super::*;
    use broker_core::event::BatchMark;

    pub fn won(epoch: i32, start_offset: i64) -> Event {
        Event::ElectionWon { epoch, granting: vec![], start_offset }
    }

    pub fn append(base: i64, epoch: i32, crc: u32) -> Event {
        let (producer_id, producer_epoch, sequence) = (-1, -1, -1);
        let (base_offset, last_offset, size) = (base, base, 80);
        let mark =
            BatchMark { base_offset, last_offset, epoch, size, crc, producer_id, producer_epoch, sequence };
        Event::MetadataAppended { batches: [mark].into_iter().collect() }
    }

    pub fn committed(high_watermark: i64) -> Event {
        Event::MetadataCommitted { high_watermark }
    }

    pub(crate) fn violated(events: &[(i32, Event)]) -> Vec<&'static str> {
        let mut quorum = Quorum::default();
        for (node, event) in events {
            quorum.on_event(*node, event);
        }
        quorum.take().iter().map(|b| b.checker.name()).collect()
    }
}
