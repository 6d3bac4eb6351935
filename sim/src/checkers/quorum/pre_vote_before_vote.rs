//! `PreVoteBeforeVote`: a candidate that requests votes in an epoch received at least one pre-vote in the
//! previous epoch.
//!
//! In KIP-996, a voter that loses contact with its leader first requests pre-votes in its current epoch, and
//! only then starts a new epoch. A voter that returns from a network partition therefore does not depose a
//! leader that the others follow. The check runs when another voter grants its vote, which never happens in a
//! quorum of one. Majorities are left to `ElectionSafety`.

use crate::checkers::{Checker, Seen};
use std::collections::{BTreeMap, BTreeSet};

/// The number of epochs kept for each candidate. A vote is for a recent epoch unless the voter was paused;
/// votes for older epochs are not checked.
const KEPT: usize = 8;

/// For each candidate: the latest epochs in which it received a pre-vote.
#[derive(Clone, Debug, Default)]
pub struct PreVotes(BTreeMap<i32, BTreeSet<i32>>);

impl PreVotes {
    /// Records a pre-vote for a candidate.
    pub fn pre_vote(&mut self, epoch: i32, candidate: i32) {
        let known = self.0.entry(candidate).or_default();
        known.insert(epoch);
        if known.len() > KEPT {
            known.pop_first();
        }
    }

    /// Checks a vote that a voter granted.
    pub fn vote(&self, voter: i32, epoch: i32, candidate: i32) -> Option<Seen> {
        let known = self.0.get(&candidate);
        let asked = known.is_some_and(|known| known.contains(&(epoch - 1)));
        let forgotten = known
            .is_some_and(|known| known.len() == KEPT && known.first().is_some_and(|first| epoch <= *first));
        (!asked && !forgotten).then(|| {
            Checker::PreVoteBeforeVote.saw(format!(
                "Node {voter} voted for node {candidate} in epoch {epoch}, but nobody had told node {candidate} in epoch {} \
                 that it could win.",
                epoch - 1
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::by_hand::*;
    use broker_core::event::Event;

    fn told(epoch: i32, candidate: i32, pre_vote: bool) -> Event {
        Event::VoteGranted { epoch, candidate, pre_vote }
    }

    #[test]
    fn fires_on_a_vote_that_nobody_announced_or_only_for_another_epoch() {
        assert_eq!(broken(&[(3, told(4, 1, false))]), ["PreVoteBeforeVote"]);
        assert_eq!(broken(&[(3, told(2, 1, true)), (3, told(4, 1, false))]), ["PreVoteBeforeVote"]);
        assert_eq!(broken(&[(3, told(3, 2, true)), (3, told(4, 1, false))]), ["PreVoteBeforeVote"]);
    }

    #[test]
    fn is_silent_when_somebody_announced_it_be_it_another() {
        assert_eq!(broken(&[(2, told(3, 1, true)), (3, told(4, 1, false))]), [""; 0]);
        let again =
            [(2, told(3, 1, true)), (3, told(4, 1, false)), (2, told(4, 1, true)), (3, told(5, 1, false))];
        assert_eq!(broken(&again), [""; 0]);
    }

    #[test]
    fn a_vote_of_long_ago_is_not_judged() {
        let late = |epoch| {
            let mut told_of: Vec<_> = (11..19).map(|epoch| (2, told(epoch, 1, true))).collect();
            told_of.push((3, told(epoch, 1, false)));
            broken(&told_of)
        };
        assert_eq!(late(11), [""; 0], "whether somebody announced it in epoch 10 is forgotten");
        assert_eq!(late(12), [""; 0]);
        assert_eq!(late(20), ["PreVoteBeforeVote"]);
    }
}
