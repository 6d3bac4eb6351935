//! `FlushedBeforeCounted`: records that the quorum leader commits are durable on a majority of the voters.
//!
//! In KIP-595, a voter flushes its appends before it fetches again, and the leader finishes its own flush
//! before it handles the next Fetch. Only a leader that is the sole voter commits before its flush. The check
//! runs when the leader commits and covers the running voters; a follower that is down, or has lost its power
//! or disk before, counts as flushed. While the voter set can change (KIP-853), a majority of one voter fewer
//! is enough.

use crate::{Checker, Observation};
use wire::sorted::SortedMap;

/// The current state of a voter's log.
#[derive(Clone, Copy, Debug)]
pub struct Voter {
    pub id: i32,
    /// The log end offset and the flushed offset; `None` if the voter is down.
    pub log: Option<(i64, i64)>,
}

/// The range of offsets that a node's current process has appended.
#[derive(Clone, Debug, Default)]
struct NodeAppends {
    appended: Option<(i64, i64)>,
    /// True if previously flushed records may have been lost.
    unknown: bool,
}

/// The appends of each node.
#[derive(Clone, Debug, Default)]
pub struct Appended(SortedMap<i32, NodeAppends>);

impl Appended {
    /// Records the start of a node's process.
    pub fn started(&mut self, node: i32) {
        self.0.entry(node).or_default().appended = None;
    }

    /// Records that a node lost its power or its disk.
    pub fn disk_lost(&mut self, node: i32) {
        self.0.entry(node).or_default().unknown = true;
    }

    /// Records that a node appended the offsets `from..to`.
    pub fn appended(&mut self, node: i32, from: i64, to: i64) {
        let known = &mut self.0.entry(node).or_default().appended;
        *known = Some((known.map_or(from, |(first, _)| first.min(from)), to));
    }

    /// Checks a commit of the leader. `changing` is true if the voter set may just have changed.
    pub fn committed(
        &self,
        leader: i32,
        high_watermark: i64,
        voters: &[Voter],
        changing: bool,
    ) -> Option<Observation> {
        let count = voters.len() - usize::from(changing && voters.len() > 1);
        if count == 1 && voters.iter().any(|voter| voter.id == leader) {
            return None;
        }
        let needed = count / 2 + 1;
        let (behind, flushed): (Vec<&Voter>, Vec<&Voter>) =
            voters.iter().partition(|voter| match voter.log {
                // The leader appended the last committed record in its own epoch, so earlier disk losses do not
                // matter.
                Some((_, durable)) if voter.id == leader => durable < high_watermark,
                _ => self.lacks(voter, high_watermark),
            });
        if flushed.len() >= needed {
            return None;
        }
        let ids: Vec<i32> = behind.iter().map(|voter| voter.id).collect();
        Some(Observation::at(
            Checker::FlushedBeforeCounted,
            high_watermark - 1,
            format!(
                "Node {leader} committed everything below offset {high_watermark}. Of the voters, {ids:?} had not flushed it, so it was durable on only {} of the {needed} that are needed.",
                flushed.len()
            ),
        ))
    }

    /// Returns true if a voter has definitely not flushed up to `high_watermark`: its log is shorter, or its
    /// current process appended the last of these records and has not flushed it.
    fn lacks(&self, voter: &Voter, high_watermark: i64) -> bool {
        let Some((end, durable)) = voter.log else { return false };
        let Some(NodeAppends { appended, unknown: false }) = self.0.get(&voter.id) else { return false };
        let own = appended.is_some_and(|(from, to)| (from..to).contains(&(high_watermark - 1)));
        end < high_watermark || own && durable < high_watermark
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voter(id: i32, end: i64, durable: i64) -> Voter {
        Voter { id, log: Some((end, durable)) }
    }

    /// Returns the state in which nodes 2 and 3 have appended up to offset 10 since their start.
    fn appended() -> Appended {
        let mut appended = Appended::default();
        for node in [2, 3] {
            appended.started(node);
            appended.appended(node, 4, 10);
        }
        appended
    }

    #[test]
    fn fires_where_only_the_leader_counts() {
        let voters = [voter(1, 10, 4), voter(2, 10, 4), voter(3, 10, 9)];
        assert!(appended().committed(1, 10, &voters, false).is_some());
        let lags = [voter(1, 10, 10), voter(2, 10, 4), voter(3, 8, 8)];
        assert!(appended().committed(1, 10, &lags, false).is_some());
        assert!(appended().committed(9, 10, &[voter(2, 10, 10), voter(3, 10, 4)], false).is_some());
    }

    #[test]
    fn fires_where_the_majority_includes_an_unflushed_leader() {
        let voters = [voter(1, 10, 4), voter(2, 10, 4), voter(3, 10, 10)];
        assert!(appended().committed(1, 10, &voters, false).is_some());
        assert!(appended().committed(1, 10, &voters, true).is_some());
        let mut lost = appended();
        lost.disk_lost(1);
        assert!(lost.committed(1, 10, &voters, false).is_some());
    }

    #[test]
    fn is_silent_where_a_majority_has_flushed() {
        let voters = [voter(1, 10, 10), voter(2, 10, 4), voter(3, 10, 10)];
        assert_eq!(appended().committed(1, 10, &voters, false), None);
        assert_eq!(appended().committed(1, 10, &[voter(1, 10, 0)], false), None);
    }

    #[test]
    fn is_silent_on_voters_that_are_down_restarted_or_lost_their_disk() {
        let down = [voter(1, 10, 10), voter(2, 10, 4), Voter { id: 3, log: None }];
        assert_eq!(appended().committed(1, 10, &down, false), None);
        let voters = [voter(1, 10, 10), voter(2, 10, 4), voter(3, 10, 4)];
        let mut again = appended();
        again.started(2);
        assert_eq!(
            again.committed(1, 10, &voters, false),
            None,
            "a restarted voter recovers its flushed records"
        );
        let mut lost = appended();
        lost.disk_lost(3);
        assert_eq!(lost.committed(1, 10, &voters, false), None);
    }

    #[test]
    fn is_silent_while_a_second_voter_is_added() {
        let voters = [voter(1, 10, 4), voter(2, 10, 4)];
        assert_eq!(appended().committed(1, 10, &voters, true), None);
        assert!(appended().committed(1, 10, &voters, false).is_some());
    }
}
