//! The state of one replica in the quorum, and its transitions (`QuorumState`, KIP-595, KIP-996).
//!
//! ```text
//! Unattached  → Prospective (election timeout) | Follower (learnt of the leader) | Unattached (higher epoch)
//! Prospective → Candidate (majority of pre-votes) | Follower, Unattached (lost, timeout)
//! Candidate   → Leader (majority of votes) | Prospective (timeout) | Unattached (higher epoch)
//! Leader      → Resigned (shutdown, lost quorum) | Unattached, Follower (higher epoch)
//! Follower    → Prospective (fetch timeout of a voter) | Unattached, Follower (higher epoch)
//! Resigned    → Unattached (next epoch after the election timeout) | Follower (higher epoch)
//! ```
//!
//! Before Kafka 4.0 there is no pre-vote: each timeout leads straight to Candidate, that of a Candidate after a backoff.
//!
//! The only voter of a quorum starts an election immediately at startup, whatever its previous role.
//! Observers are always Unattached or Follower. The epoch never decreases, a replica votes for at most one
//! replica per epoch, and a leader grants no votes. A change of epoch, leader or vote marks the state dirty:
//! it must be durable before any peer learns of it.

use alloc::boxed::Box;
use alloc::vec::Vec;
use rand_core::Rng as _;
use wire::sans_io::{Instant, Nanos};

use super::leader::LeaderState;
use super::quorum_state_file::ElectionState;
use super::snapshot::FetchingSnapshot;
use super::voters::{ReplicaKey, VoterHistory, VoterSet};
use crate::Rng;
use crate::event::RaftRole;
use crate::mutant::{Mutant, Mutants};

/// A position in the log: an end offset and the epoch of the last record. More up-to-date logs compare
/// greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OffsetAndEpoch {
    /// The epoch of the last record before `offset`.
    pub epoch: i32,
    pub offset: i64,
}

impl OffsetAndEpoch {
    pub fn new(offset: i64, epoch: i32) -> OffsetAndEpoch {
        OffsetAndEpoch { epoch, offset }
    }
}

/// The votes of one election or pre-vote.
#[derive(Clone, Debug)]
pub(super) struct EpochElection {
    votes: Vec<(i32, Option<bool>)>,
}

impl EpochElection {
    /// An election among `voters`, in which `local` votes for itself.
    pub(super) fn new(voters: &VoterSet, local: i32) -> EpochElection {
        let mut election = EpochElection { votes: voters.ids().map(|id| (id, None)).collect() };
        election.record(local, true);
        election
    }

    /// Records a voter's response. Responses of non-voters are ignored.
    pub(super) fn record(&mut self, id: i32, granted: bool) {
        if let Some((_, vote)) = self.votes.iter_mut().find(|(voter, _)| *voter == id) {
            *vote = Some(granted);
        }
    }

    /// Returns true if a majority has granted its vote.
    pub(super) fn is_granted(&self) -> bool {
        self.count(Some(true)) >= self.majority()
    }

    /// Returns true if a majority is no longer reachable.
    pub(super) fn is_rejected(&self) -> bool {
        self.count(Some(true)) + self.count(None) < self.majority()
    }

    /// Returns the voters that have not responded.
    pub(super) fn unrecorded(&self) -> Vec<i32> {
        self.votes.iter().filter(|(_, vote)| vote.is_none()).map(|(id, _)| *id).collect()
    }

    /// Returns the voters that granted their vote, ascending.
    pub(super) fn granting_voters(&self) -> Vec<i32> {
        self.votes.iter().filter(|(_, vote)| *vote == Some(true)).map(|(id, _)| *id).collect()
    }

    fn count(&self, wanted: Option<bool>) -> usize {
        self.votes.iter().filter(|(_, vote)| *vote == wanted).count()
    }

    fn majority(&self) -> usize {
        self.votes.len() / 2 + 1
    }
}

/// A replica's role in its epoch, with the role's own state.
#[derive(Clone, Debug)]
pub(super) enum Role {
    Unattached {
        leader: Option<i32>,
        /// `None` for observers, which never start an election.
        election_deadline: Option<Instant>,
    },
    Prospective {
        leader: Option<i32>,
        election: EpochElection,
        deadline: Instant,
    },
    Candidate {
        election: EpochElection,
        deadline: Instant,
        /// The elections that directly preceded this one. Always 0 with pre-vote.
        retries: u32,
        /// Without pre-vote: the start of the next election, once this one has failed.
        backoff_until: Option<Instant>,
    },
    Leader(Box<LeaderState>),
    Follower {
        leader: i32,
        fetch_deadline: Instant,
        /// True once a fetch from this leader has succeeded. From then on the follower rejects pre-votes.
        has_fetched: bool,
        fetching_snapshot: Option<FetchingSnapshot>,
        /// Next time to request a voter change, if one is needed.
        change_request_at: Instant,
        /// True once this leader has accepted an UpdateRaftVoter from this replica.
        has_updated_leader: bool,
    },
    Resigned {
        /// Voters that have not acknowledged the resignation.
        unacknowledged: Vec<i32>,
        preferred_successors: Vec<ReplicaKey>,
        deadline: Instant,
    },
}

impl Role {
    pub(super) fn kind(&self) -> RaftRole {
        match self {
            Role::Unattached { .. } => RaftRole::Unattached,
            Role::Prospective { .. } => RaftRole::Prospective,
            Role::Candidate { .. } => RaftRole::Candidate,
            Role::Leader(_) => RaftRole::Leader,
            Role::Follower { .. } => RaftRole::Follower,
            Role::Resigned { .. } => RaftRole::Resigned,
        }
    }
}

/// The replica's state in the quorum.
#[derive(Clone, Debug)]
pub(super) struct QuorumState {
    pub(super) local: ReplicaKey,
    pub(super) voters: VoterHistory,
    epoch: i32,
    voted: Option<ReplicaKey>,
    pub(super) role: Role,
    /// `None` for a new leader until a majority has a record of its own epoch.
    pub(super) high_watermark: Option<i64>,
    /// True if the epoch, leader or vote has changed since it was last written.
    pub(super) dirty: bool,
    pub(super) mutants: Mutants,
    pub(super) has_pre_vote: bool,
    election_timeout: Nanos,
    fetch_timeout: Nanos,
}

impl QuorumState {
    /// Creates the initial state from the stored election state and the log's last epoch.
    ///
    /// A former leader starts as Resigned. It cannot vote or lead in that epoch again, so records that it
    /// lost with unflushed data are never rewritten with different content.
    pub(super) fn start(
        local: ReplicaKey,
        voters: VoterHistory,
        timeouts: (Nanos, Nanos),
        stored: Option<ElectionState>,
        log_epoch: i32,
        now: Instant,
        rng: &mut Rng,
    ) -> QuorumState {
        let (election_timeout, fetch_timeout) = timeouts;
        let stored =
            stored.unwrap_or(ElectionState { epoch: 0, leader: None, voted: None, voters: Vec::new() });
        let mut state = QuorumState {
            local,
            voters,
            epoch: stored.epoch.max(log_epoch),
            voted: None,
            role: Role::Unattached { leader: None, election_deadline: None },
            high_watermark: None,
            dirty: true,
            mutants: Mutants::NONE,
            has_pre_vote: true,
            election_timeout,
            fetch_timeout,
        };
        let election_deadline = now + state.random_election_timeout(rng);
        state.role = if stored.epoch < log_epoch {
            Role::Unattached { leader: None, election_deadline: state.unless_observer(election_deadline) }
        } else if stored.leader == Some(local.id) {
            Role::Resigned {
                unacknowledged: state.other_voters(),
                preferred_successors: Vec::new(),
                deadline: election_deadline,
            }
        } else if stored.voted.is_some_and(|voted| voted.matches(local)) && state.is_voter() {
            state.voted = stored.voted;
            let election = EpochElection::new(state.voters.last(), local.id);
            Role::Candidate { election, deadline: election_deadline, retries: 0, backoff_until: None }
        } else if let Some(leader) = stored.leader.filter(|id| state.voters.last().node(*id).is_some()) {
            state.voted = stored.voted;
            state.new_follower(leader, now)
        } else {
            state.voted = stored.voted;
            let leader = stored.leader;
            Role::Unattached { leader, election_deadline: state.unless_observer(election_deadline) }
        };
        state
    }

    pub(super) fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Returns the leader of the epoch, if known. A resigned leader still counts.
    pub(super) fn leader(&self) -> Option<i32> {
        match &self.role {
            Role::Unattached { leader, .. } | Role::Prospective { leader, .. } => *leader,
            Role::Candidate { .. } => None,
            Role::Leader(_) | Role::Resigned { .. } => Some(self.local.id),
            Role::Follower { leader, .. } => Some(*leader),
        }
    }

    pub(super) fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    pub(super) fn is_voter(&self) -> bool {
        self.voters.last().is_voter(self.local)
    }

    pub(super) fn is_only_voter(&self) -> bool {
        self.voters.last().is_only_voter(self.local)
    }

    pub(super) fn has_remote_leader(&self) -> bool {
        self.leader().is_some_and(|leader| leader != self.local.id)
    }

    /// The other voters' ids.
    pub(super) fn other_voters(&self) -> Vec<i32> {
        self.voters.last().ids().filter(|id| *id != self.local.id).collect()
    }

    /// Returns the state to persist in `quorum-state`.
    pub(super) fn election_state(&self) -> ElectionState {
        ElectionState {
            epoch: self.epoch,
            leader: self.leader(),
            voted: self.voted,
            voters: self.voters.last().ids().collect(),
        }
    }

    /// Returns true if this replica would vote for `candidate`. `up_to_date` is true if the candidate's log
    /// is at least as up to date as ours.
    pub(super) fn can_grant_vote(&self, candidate: ReplicaKey, up_to_date: bool, pre_vote: bool) -> bool {
        match &self.role {
            Role::Leader(_) => false,
            Role::Candidate { .. } | Role::Resigned { .. } => pre_vote && up_to_date,
            Role::Follower { has_fetched, .. } => pre_vote && !has_fetched && up_to_date,
            Role::Unattached { leader, .. } | Role::Prospective { leader, .. } => match self.voted {
                _ if pre_vote => up_to_date,
                Some(_) if self.mutants.has(Mutant::TwoVotes) => up_to_date,
                Some(voted) => voted.matches(candidate),
                None => leader.is_none() && up_to_date,
            },
        }
    }

    /// Votes for `candidate` in this epoch, and restarts the election timeout to give it time to win.
    pub(super) fn grant_vote(&mut self, candidate: ReplicaKey, now: Instant, rng: &mut Rng) {
        assert!(candidate.id != self.local.id, "a replica votes for itself only as a candidate");
        if self.voted.is_some() {
            return; // a repeated request for the same vote
        }
        let timeout = self.random_election_timeout(rng);
        let observer = !self.is_voter();
        match &mut self.role {
            Role::Unattached { election_deadline, .. } => {
                *election_deadline = (!observer).then_some(now + timeout);
            }
            Role::Prospective { deadline, election, .. } => {
                *deadline = now + timeout;
                *election = EpochElection::new(self.voters.last(), self.local.id);
            }
            role => panic!("{:?} must not grant a vote in epoch {}", role.kind(), self.epoch),
        }
        self.voted = Some(candidate);
        self.dirty = true;
    }

    /// Enters a higher epoch whose leader is unknown, or stays in the same epoch after a lost pre-vote.
    pub(super) fn transition_to_unattached(
        &mut self,
        epoch: i32,
        leader: Option<i32>,
        now: Instant,
        rng: &mut Rng,
    ) {
        let same = epoch == self.epoch;
        let prospective = matches!(self.role, Role::Prospective { .. });
        assert!(
            epoch > self.epoch || (same && prospective),
            "{:?} of epoch {} must not become Unattached in epoch {epoch}",
            self.role.kind(),
            self.epoch
        );
        assert!(
            same || leader.is_none_or(|leader| leader == self.local.id),
            "a known leader of a new epoch must be followed, unless it is this replica"
        );
        let fresh = now + self.random_election_timeout(rng);
        let election_deadline = match &self.role {
            _ if !self.is_voter() => None,
            Role::Resigned { .. } if !self.has_pre_vote => Some(fresh),
            Role::Candidate { deadline, .. } | Role::Resigned { deadline, .. } => Some(*deadline),
            Role::Unattached { election_deadline, .. } => Some(election_deadline.unwrap_or(fresh)),
            Role::Prospective { deadline, election, .. } if !election.is_rejected() => Some(*deadline),
            _ => Some(fresh),
        };
        self.enter_epoch(epoch);
        self.role = Role::Unattached { leader, election_deadline };
    }

    /// Follows the leader of this or a higher epoch.
    pub(super) fn transition_to_follower(&mut self, epoch: i32, leader: i32, now: Instant) {
        assert!(leader != self.local.id, "a replica must not follow itself");
        assert!(epoch >= self.epoch, "epoch {epoch} is older than {}", self.epoch);
        if epoch == self.epoch {
            let other = self.leader().filter(|known| *known != leader);
            assert!(other.is_none(), "epoch {epoch} has two leaders, {leader} and {other:?}");
            assert!(
                !matches!(self.role, Role::Leader(_) | Role::Resigned { .. } | Role::Follower { .. }),
                "{:?} of epoch {epoch} must not become a follower in the same epoch",
                self.role.kind()
            );
        }
        self.enter_epoch(epoch);
        self.role = self.new_follower(leader, now);
    }

    /// Starts a pre-vote after a timeout. No durable state changes.
    pub(super) fn transition_to_prospective(&mut self, now: Instant, rng: &mut Rng) {
        assert!(self.is_voter(), "an observer must not start a pre-vote");
        let is_only_voter = self.is_only_voter();
        assert!(
            !matches!(self.role, Role::Leader(_) | Role::Prospective { .. })
                && (is_only_voter || !matches!(self.role, Role::Resigned { .. })),
            "{:?} must not become Prospective",
            self.role.kind()
        );
        let leader = self.leader();
        let deadline = now + self.random_election_timeout(rng);
        let election = EpochElection::new(self.voters.last(), self.local.id);
        self.role = Role::Prospective { leader, election, deadline };
    }

    /// Starts an election in the next epoch, after winning the pre-vote if there is one.
    pub(super) fn transition_to_candidate(&mut self, now: Instant, rng: &mut Rng) {
        assert!(self.is_voter(), "an observer must not become a candidate");
        assert!(
            matches!(self.role, Role::Prospective { .. }) || (!self.has_pre_vote && !self.is_leader()),
            "{:?} must not become a candidate",
            self.role.kind()
        );

        let retries = if let Role::Candidate { retries, .. } = self.role { retries + 1 } else { 0 };
        let deadline = now + self.random_election_timeout(rng);
        self.enter_epoch(self.epoch + 1);
        self.voted = Some(self.local);
        let election = EpochElection::new(self.voters.last(), self.local.id);
        self.role = Role::Candidate { election, deadline, retries, backoff_until: None };
    }

    /// Becomes the leader. The high watermark is unknown until a majority has a record of this epoch: only
    /// then is this log known to hold everything that former leaders committed.
    pub(super) fn transition_to_leader(&mut self, epoch_start_offset: i64, now: Instant) {
        let Role::Candidate { election, .. } = &self.role else {
            panic!("{:?} must not become leader of epoch {}", self.role.kind(), self.epoch);
        };
        assert!(election.is_granted(), "cannot lead epoch {} without a majority", self.epoch);
        let mut state = LeaderState::new(
            self.local,
            self.epoch,
            epoch_start_offset,
            election.granting_voters(),
            self.voters.last(),
            self.fetch_timeout,
            now,
        );
        state.mutants = self.mutants;
        self.voted = None;
        self.high_watermark = None;
        self.dirty = true;
        self.role = Role::Leader(Box::new(state));
    }

    /// Resigns as leader. The stored state already records the leadership, so nothing is written.
    pub(super) fn transition_to_resigned(
        &mut self,
        preferred_successors: Vec<ReplicaKey>,
        now: Instant,
        rng: &mut Rng,
    ) {
        assert!(self.is_leader(), "only a leader can resign, not {:?}", self.role.kind());
        self.role = Role::Resigned {
            unacknowledged: self.other_voters(),
            preferred_successors,
            deadline: now + self.random_election_timeout(rng),
        };
        self.high_watermark = None;
    }

    fn enter_epoch(&mut self, epoch: i32) {
        assert!(epoch >= self.epoch, "the epoch must not go back from {} to {epoch}", self.epoch);
        if epoch > self.epoch {
            self.epoch = epoch;
            self.voted = None;
        }
        self.dirty = true;
    }

    fn new_follower(&self, leader: i32, now: Instant) -> Role {
        Role::Follower {
            leader,
            fetch_deadline: now + self.fetch_timeout,
            has_fetched: false,
            fetching_snapshot: None,
            change_request_at: now + self.fetch_timeout,
            has_updated_leader: false,
        }
    }

    fn unless_observer(&self, deadline: Instant) -> Option<Instant> {
        self.is_voter().then_some(deadline)
    }

    /// Returns a random duration between one and two election timeouts, in whole milliseconds.
    fn random_election_timeout(&self, rng: &mut Rng) -> Nanos {
        let base = self.election_timeout.as_millis();
        if base == 0 {
            return Nanos::ZERO;
        }
        Nanos::from_millis(base + rng.next_u64() % base)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::sync::Arc;
    use rand_core::SeedableRng;
    use wire::Uuid;
    use wire::sans_io::Endpoint;

    const T: (Nanos, Nanos) = (Nanos::from_millis(1_000), Nanos::from_millis(2_000));

    fn key(id: i32) -> ReplicaKey {
        ReplicaKey::new(id, Uuid([id as u8; 16]))
    }

    fn history(count: i32) -> VoterHistory {
        let nodes: Vec<_> = (1..=count).map(|id| (id, Endpoint::new("c", 9093))).collect();
        VoterHistory::new(VoterSet::from_static(&Arc::from("CONTROLLER"), &nodes))
    }

    fn start(id: i32, stored: Option<ElectionState>, log_epoch: i32) -> QuorumState {
        let mut rng = Rng::seed_from_u64(1);
        QuorumState::start(key(id), history(3), T, stored, log_epoch, Instant::default(), &mut rng)
    }

    fn stored(epoch: i32, leader: Option<i32>, voted: Option<i32>) -> Option<ElectionState> {
        Some(ElectionState { epoch, leader, voted: voted.map(key), voters: Vec::new() })
    }

    #[test]
    fn stored_state_determines_the_initial_role() {
        let cases = [
            // node, stored, epoch of the log, role, epoch, leader, voted
            (1, None, 0, RaftRole::Unattached, 0, None, None),
            (1, stored(4, None, None), 3, RaftRole::Unattached, 4, None, None),
            (1, stored(4, None, Some(2)), 3, RaftRole::Unattached, 4, None, Some(2)),
            (1, stored(4, None, Some(1)), 3, RaftRole::Candidate, 4, None, Some(1)),
            (1, stored(4, Some(1), None), 4, RaftRole::Resigned, 4, Some(1), None),
            (1, stored(4, Some(2), Some(2)), 4, RaftRole::Follower, 4, Some(2), Some(2)),
            // The file is older than the log, so it has no information about the log's epoch.
            (1, stored(4, Some(1), None), 5, RaftRole::Unattached, 5, None, None),
            // The stored leader is no longer a known voter.
            (1, stored(4, Some(9), None), 4, RaftRole::Unattached, 4, Some(9), None),
            (11, stored(4, Some(2), None), 4, RaftRole::Follower, 4, Some(2), None),
        ];
        for (id, stored, log_epoch, role, epoch, leader, voted) in cases {
            let state = start(id, stored.clone(), log_epoch);
            let voted_id = state.election_state().voted.map(|key| key.id);
            let got = (state.role.kind(), state.epoch(), state.leader(), voted_id);
            assert_eq!(got, (role, epoch, leader, voted), "{id} {stored:?} {log_epoch}");
            assert!(state.dirty, "the initial state must be persisted");
        }
    }

    #[test]
    fn votes_are_granted_by_kafkas_rules() {
        // For each state, requests from replica 2: pre-vote up to date, pre-vote behind, vote up to date,
        // vote behind.
        let leader = || {
            let mut state = start(1, stored(4, None, Some(1)), 0);
            if let Role::Candidate { election, .. } = &mut state.role {
                election.record(3, true);
            }
            state.transition_to_leader(0, Instant::default());
            state
        };
        let followed = || {
            let mut state = start(1, stored(4, Some(3), None), 4);
            if let Role::Follower { has_fetched, .. } = &mut state.role {
                *has_fetched = true;
            }
            state
        };
        let prospective = |stored| {
            let mut state = start(1, stored, 0);
            state.transition_to_prospective(Instant::default(), &mut Rng::seed_from_u64(2));
            state
        };
        let (t, f) = (true, false);
        let cases = [
            ("leader", leader(), [f, f, f, f]),
            ("candidate", start(1, stored(4, None, Some(1)), 0), [t, f, f, f]),
            ("resigned", start(1, stored(4, Some(1), None), 0), [t, f, f, f]),
            ("follower that has not fetched", start(1, stored(4, Some(3), None), 4), [t, f, f, f]),
            ("follower that has fetched", followed(), [f, f, f, f]),
            ("unattached", start(1, stored(4, None, None), 0), [t, f, t, f]),
            ("unattached, voted for 2", start(1, stored(4, None, Some(2)), 0), [t, f, t, t]),
            ("unattached, voted for 3", start(1, stored(4, None, Some(3)), 0), [t, f, f, f]),
            ("unattached, knows a leader", start(1, stored(4, Some(9), None), 4), [t, f, f, f]),
            ("prospective", prospective(stored(4, None, None)), [t, f, t, f]),
            ("prospective, voted for 3", prospective(stored(4, None, Some(3))), [t, f, f, f]),
            ("prospective, knows a leader", prospective(stored(4, Some(3), None)), [t, f, f, f]),
        ];
        for (name, state, want) in cases {
            let request_vote = |up_to_date, pre_vote| state.can_grant_vote(key(2), up_to_date, pre_vote);
            let got = [
                request_vote(true, true),
                request_vote(false, true),
                request_vote(true, false),
                request_vote(false, false),
            ];
            assert_eq!(got, want, "{name}");
        }
    }

    #[test]
    fn a_vote_stays_with_its_epoch() {
        let (now, mut rng) = (Instant::default(), Rng::seed_from_u64(3));
        let mut state = start(1, stored(4, None, None), 0);
        state.grant_vote(key(2), now, &mut rng);
        state.transition_to_prospective(now, &mut rng);
        assert_eq!(state.election_state().voted, Some(key(2)), "a timeout does not clear the vote");
        assert!(!state.can_grant_vote(key(3), true, false) && state.can_grant_vote(key(2), false, false));
        state.transition_to_follower(4, 3, now);
        assert_eq!(
            state.election_state().voted,
            Some(key(2)),
            "following another leader does not clear the vote"
        );
        state.transition_to_unattached(5, None, now, &mut rng);
        assert_eq!(state.election_state().voted, None);
        assert!(state.can_grant_vote(key(3), true, false));
    }

    #[test]
    fn an_election_is_won_or_lost_by_majority() {
        for (count, grants, rejects, won, lost) in [
            (1, 0, 0, true, false),
            (3, 0, 1, false, false),
            (3, 1, 0, true, false),
            (3, 0, 2, false, true),
            (4, 1, 1, false, false),
            (4, 2, 1, true, false),
            (4, 1, 2, false, true),
            (5, 2, 2, true, false),
        ] {
            let mut election = EpochElection::new(history(count).last(), 1);
            (2..2 + grants).for_each(|id| election.record(id, true));
            (2 + grants..2 + grants + rejects).for_each(|id| election.record(id, false));
            election.record(99, true);
            assert_eq!(
                (election.is_granted(), election.is_rejected()),
                (won, lost),
                "{count} {grants} {rejects}"
            );
            assert_eq!(election.unrecorded().len() as i32, count - 1 - grants - rejects);
        }
    }
}
