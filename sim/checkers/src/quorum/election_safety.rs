//! `ElectionSafety`: there is at most one leader in an epoch, and all nodes agree on it.
//!
//! Raft, figure 3; `NeverTwoLeadersInSameEpoch` of Vanlightly/kafka-tlaplus (kraft/kip_996/kraft_kip_996_properties.tla).

use crate::{Checker, Detail, Observation};
use wire::sorted::SortedMap;

/// The leader of each epoch.
#[derive(Clone, Debug, Default)]
pub struct Leaders(SortedMap<i32, i32>);

impl Leaders {
    /// Records the leader of an epoch, as reported by the leader itself or by another node.
    pub(crate) fn on_leader(&mut self, leader: i32, epoch: i32) -> Option<Observation> {
        match self.0.insert(epoch, leader) {
            Some(other) if other != leader => Some(
                Observation::new(
                    Checker::ElectionSafety,
                    format!("Both node {other} and node {leader} are the leader of epoch {epoch}."),
                )
                .with(Detail::Epoch(epoch)),
            ),
            _ => None,
        }
    }

    /// Returns the newest epoch that has a leader, and that leader.
    pub fn newest(&self) -> Option<(i32, i32)> {
        self.0.last_key_value().map(|(epoch, leader)| (*epoch, *leader))
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use broker_core::event::{Event, RaftRole};

    fn follows(epoch: i32, leader: i32) -> Event {
        Event::RaftRoleChanged { role: RaftRole::Follower, epoch, leader: Some(leader) }
    }

    #[test]
    fn fires_on_two_winners_and_on_two_views() {
        assert_eq!(violated(&[(1, won(1, 0)), (2, won(1, 0))]), ["ElectionSafety"]);
        assert_eq!(violated(&[(1, won(1, 0)), (3, follows(1, 2))]), ["ElectionSafety"]);
    }

    #[test]
    fn is_silent_on_leaders_of_successive_epochs() {
        assert_eq!(
            violated(&[(1, won(1, 0)), (3, follows(1, 1)), (2, won(2, 0)), (3, follows(2, 2))]),
            [""; 0]
        );
    }
}
