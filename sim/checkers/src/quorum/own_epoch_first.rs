//! `OwnEpochFirst`: a quorum leader advances the high watermark only once it covers a record of the leader's
//! own epoch.
//!
//! See Raft, section 5.4.2 and figure 8: records of an earlier leader may be on a majority and still be
//! overwritten by a future leader. KRaft therefore writes a record at the start of each epoch
//! (`LeaderState.java`).

use crate::{Checker, Observation};
use wire::sorted::SortedMap;

/// The epoch and epoch start offset of each node that is currently a leader.
#[derive(Clone, Debug, Default)]
pub struct LeaderEpochs(SortedMap<i32, (i32, i64)>);

impl LeaderEpochs {
    /// Records that a node won an election.
    pub fn won(&mut self, node: i32, epoch: i32, start_offset: i64) {
        self.0.insert(node, (epoch, start_offset));
    }

    /// Records that a node is no longer the leader.
    pub fn ended(&mut self, node: i32) {
        self.0.remove(&node);
    }

    /// Checks a node's new high watermark.
    pub fn committed(&self, node: i32, high_watermark: i64) -> Option<Observation> {
        let (epoch, start) = self.0.get(&node).filter(|(_, start)| high_watermark <= *start)?;
        Some(Observation::at(
            Checker::OwnEpochFirst,
            high_watermark - 1,
            format!(
                "Node {node} committed metadata below offset {high_watermark} as the leader of epoch {epoch}. The first record of this epoch is at offset {start}."
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use broker_core::event::{Event, RaftRole};

    fn follows(epoch: i32) -> Event {
        Event::RaftRoleChanged { role: RaftRole::Follower, epoch, leader: None }
    }

    #[test]
    fn fires_on_a_leader_that_commits_only_earlier_epochs() {
        assert_eq!(violated(&[(1, won(4, 10)), (1, committed(10))]), ["OwnEpochFirst"]);
        assert_eq!(violated(&[(1, won(4, 10)), (1, committed(8))]), ["OwnEpochFirst"]);
    }

    #[test]
    fn is_silent_on_commits_of_the_own_epoch_and_on_followers() {
        assert_eq!(violated(&[(1, won(4, 10)), (1, committed(11)), (1, committed(14))]), [""; 0]);
        assert_eq!(violated(&[(1, won(4, 10)), (2, committed(9))]), [""; 0]);
        assert_eq!(violated(&[(1, won(4, 10)), (1, follows(5)), (1, committed(9))]), [""; 0]);
    }
}
