//! Tracks replicas that were removed from a partition, stayed in the ELR, and were added again.
//!
//! Kafka caps `min.insync.replicas` at the number of replicas of partition 0
//! (`ReplicationControlManager.getTopicEffectiveMinIsr`). If a reassignment leaves another partition with
//! fewer replicas, the removed ones stay in the ELR (`PartitionChangeBuilder.maybePopulateTargetElr`). If one
//! of them becomes a replica again, the controller may elect it before it has replicated anything.

use broker_core::event::PartitionState;
use wire::sorted::{SortedMap, SortedSet};

#[derive(Clone, Debug, Default)]
pub struct ReaddedReplicas {
    /// For each partition: the re-added replicas that are eligible for no other reason.
    eligible: SortedMap<(String, i32), SortedSet<i32>>,
}

impl ReaddedReplicas {
    /// Applies a change of a partition. Returns whether it elects such a replica.
    pub fn on_partition_change(
        &mut self,
        topic: &str,
        partition: i32,
        before: &PartitionState,
        after: &PartitionState,
    ) -> bool {
        let stayed = |id: &&i32| before.elr.contains(id) && !before.replicas.contains(id);
        let readded = after.replicas.iter().filter(|id| after.elr.contains(id)).filter(stayed);
        let mut eligible: SortedSet<i32> = readded.copied().collect();
        if eligible.is_empty() && self.eligible.is_empty() {
            return false;
        }
        let key = (topic.to_owned(), partition);
        eligible.extend(self.eligible.remove(&key).into_iter().flatten());
        let elected = eligible.contains(&after.leader);
        eligible.retain(|id| after.elr.contains(id));
        if !eligible.is_empty() {
            self.eligible.insert(key, eligible);
        }
        elected
    }

    /// Returns the replicas of a partition that are in the ELR only for this reason.
    pub fn eligible(&self, topic: &str, partition: i32) -> impl Iterator<Item = i32> {
        self.eligible.get(&(topic.to_owned(), partition)).into_iter().flatten().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(leader: i32, replicas: &[i32], isr: &[i32], elr: &[i32]) -> PartitionState {
        PartitionState {
            leader,
            leader_epoch: 0,
            partition_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            elr: elr.to_vec(),
            last_known_elr: vec![],
        }
    }

    /// Returns whether broker 2 is eligible for this reason after the changes, and whether one of them elected it.
    fn explained(states: &[PartitionState]) -> (bool, bool) {
        let mut readded = ReaddedReplicas::default();
        let elections =
            states.windows(2).filter(|two| readded.on_partition_change("t", 1, &two[0], &two[1])).count();
        assert_eq!(readded.eligible("t", 0).count(), 0);
        (readded.eligible("t", 1).eq([2]), elections > 0)
    }

    #[test]
    fn only_a_removed_and_readded_replica_is_exempt() {
        let removed = state(1, &[1], &[1], &[2, 3]);
        let back = state(1, &[1, 2], &[1], &[2, 3]);
        assert_eq!(explained(&[removed.clone(), back.clone()]), (true, false));
        assert_eq!(
            explained(&[removed.clone(), back.clone(), state(2, &[1, 2], &[2], &[1, 3])]),
            (false, true)
        );
        // The replica has caught up.
        assert_eq!(explained(&[removed, back, state(1, &[1, 2], &[1, 2], &[])]), (false, false));
        // The broker was never removed as a replica.
        let stayed = [state(1, &[1, 2], &[1], &[2]), state(2, &[1, 2], &[2], &[1])];
        assert_eq!(explained(&stayed), (false, false));
    }
}
