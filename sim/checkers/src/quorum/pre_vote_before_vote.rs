//! `PreVoteBeforeVote`: a candidate that requests votes in an epoch received at least one pre-vote in the
//! previous epoch.
//!
//! In KIP-996, a voter that loses contact with its leader first requests pre-votes in its current epoch, and
//! only then starts a new epoch. A voter that returns from a network partition therefore does not depose a
//! leader that the others follow. The check runs when another voter grants its vote, which never happens in a
//! quorum of one. Majorities are left to `ElectionSafety`.

use wire::sorted::{SortedMap, SortedSet};

use crate::{Checker, Observation};

/// The number of epochs kept for each candidate. A vote is for a recent epoch unless the voter was paused;
/// votes for older epochs are not checked.
const KEPT_EPOCHS: usize = 8;

/// For each candidate: the latest epochs in which it received a pre-vote.
#[derive(Clone, Debug, Default)]
pub struct PreVotes(SortedMap<i32, SortedSet<i32>>);

impl PreVotes {
    /// Records a pre-vote for a candidate.
    pub fn pre_vote(&mut self, epoch: i32, candidate: i32) {
        let known = self.0.entry(candidate).or_default();
        known.insert(epoch);
        if known.len() > KEPT_EPOCHS {
            let oldest = *known.iter().next().expect("an epoch was inserted above");
            known.remove(&oldest);
        }
    }

    /// Checks a vote that a voter granted.
    pub fn vote(&self, voter: i32, epoch: i32, candidate: i32) -> Option<Observation> {
        let known = self.0.get(&candidate);
        let has_pre_vote = known.is_some_and(|known| known.contains(&(epoch - 1)));
        let forgotten = known.is_some_and(|known| {
            known.len() == KEPT_EPOCHS && known.first().is_some_and(|first| epoch <= *first)
        });
        (!has_pre_vote && !forgotten).then(|| {
            Observation::new(Checker::PreVoteBeforeVote, format!(
                "Node {voter} voted for node {candidate} in epoch {epoch}, but node {candidate} had received no pre-vote \
                 in epoch {}.",
                epoch - 1
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use broker_core::event::Event;

    fn granted(epoch: i32, candidate: i32, pre_vote: bool) -> Event {
        Event::VoteGranted { epoch, candidate, pre_vote }
    }

    #[test]
    fn fires_on_a_vote_without_pre_vote_in_the_previous_epoch() {
        assert_eq!(violated(&[(3, granted(4, 1, false))]), ["PreVoteBeforeVote"]);
        assert_eq!(violated(&[(3, granted(2, 1, true)), (3, granted(4, 1, false))]), ["PreVoteBeforeVote"]);
        assert_eq!(violated(&[(3, granted(3, 2, true)), (3, granted(4, 1, false))]), ["PreVoteBeforeVote"]);
    }

    #[test]
    fn is_silent_after_a_pre_vote_from_any_voter() {
        assert_eq!(violated(&[(2, granted(3, 1, true)), (3, granted(4, 1, false))]), [""; 0]);
        let again = [
            (2, granted(3, 1, true)),
            (3, granted(4, 1, false)),
            (2, granted(4, 1, true)),
            (3, granted(5, 1, false)),
        ];
        assert_eq!(violated(&again), [""; 0]);
    }

    #[test]
    fn vote_for_a_forgotten_epoch_is_not_checked() {
        let late = |epoch| {
            let mut pre_votes: Vec<_> = (11..19).map(|epoch| (2, granted(epoch, 1, true))).collect();
            pre_votes.push((3, granted(epoch, 1, false)));
            violated(&pre_votes)
        };
        assert_eq!(late(11), [""; 0], "the pre-votes of epoch 10 are no longer tracked");
        assert_eq!(late(12), [""; 0]);
        assert_eq!(late(20), ["PreVoteBeforeVote"]);
    }
}
