//! `OneVotePerEpoch`: a voter votes for at most one candidate in an epoch, even across restarts.
//!
//! Raft's Election Safety depends on this (section 5.2), which is why KRaft persists a vote before it
//! responds (`FileQuorumStateStore`). Pre-votes are not binding (KIP-996).

use crate::{Checker, Detail, Observation};
use wire::sorted::SortedMap;

/// The epoch and candidate of each voter's last vote.
#[derive(Clone, Debug, Default)]
pub struct Votes(SortedMap<i32, (i32, i32)>);

impl Votes {
    /// Checks a vote that a voter granted.
    pub fn granted(&mut self, voter: i32, epoch: i32, candidate: i32) -> Option<Observation> {
        let vote = Detail::Vote { voter, epoch };
        match self.0.insert(voter, (epoch, candidate)) {
            Some((known, other)) if known == epoch && other != candidate => {
                Some(Observation::new(Checker::OneVotePerEpoch, format!(
                    "Node {voter} gave its vote in epoch {epoch} to node {other} and to node {candidate}."
                )).with(vote))
            }
            Some((known, _)) if known > epoch => Some(Observation::new(Checker::OneVotePerEpoch, format!(
                "Node {voter} gave its vote in epoch {epoch} to node {candidate}, after a vote in epoch {known}."
            )).with(vote)),
            _ => None,
        }
    }

    /// Forgets the vote of a voter whose disk was wiped.
    pub(crate) fn forget(&mut self, voter: i32) {
        self.0.remove(&voter);
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use broker_core::event::Event;

    /// Returns the votes of node 3, each preceded by a pre-vote.
    fn with_pre_votes(votes: &[(i32, i32)]) -> Vec<(i32, Event)> {
        let both = |&(epoch, candidate): &(i32, i32)| {
            let vote = |epoch, pre_vote| (3, Event::VoteGranted { epoch, candidate, pre_vote });
            [vote(epoch - 1, true), vote(epoch, false)]
        };
        votes.iter().flat_map(both).collect()
    }

    #[test]
    fn fires_on_a_second_vote_and_on_a_vote_in_an_older_epoch() {
        assert_eq!(violated(&with_pre_votes(&[(4, 1), (4, 2)])), ["OneVotePerEpoch"]);
        assert_eq!(violated(&with_pre_votes(&[(4, 1), (3, 2)])), ["OneVotePerEpoch"]);
    }

    #[test]
    fn is_silent_on_repeated_votes_pre_votes_and_later_epochs() {
        assert_eq!(violated(&with_pre_votes(&[(4, 1), (4, 1), (5, 2)])), [""; 0]);
    }
}
