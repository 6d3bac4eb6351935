//! The state of a cluster that its metadata log has committed.

use broker_core::event::{ChangeReason, Event, PartitionState};
use wire::sorted::{SortedMap, SortedSet};
use world::ProcId;

/// The nodes, partitions and rebalances of one cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// Process of each node, by node id.
    pub nodes: SortedMap<i32, ProcId>,
    /// Committed states by topic and partition.
    pub partitions: SortedMap<(String, i32), PartitionState>,
    /// Number of partition changes so far.
    pub partition_changes: u64,
    /// Incremented on every change to `partitions` in a simulated run, including deletions and a new
    /// controller.
    pub partitions_version: u64,
    /// Partitions that had no leader when a change of `min.insync.replicas` cleared their ELR and their last
    /// known leader. Kafka elects no leader for them without an unclean election
    /// (`scenarios/anomalies/A56.json`).
    pub stranded: SortedSet<(String, i32)>,
    /// Groups whose last reported state is `PreparingRebalance`.
    pub rebalancing: SortedSet<String>,
    /// The highest epoch in which a controller was activated, and that controller.
    latest_controller: Option<(i32, ProcId)>,
}

impl ClusterState {
    /// Returns true for a change that a replaced controller reports after its successor has changed the partition again.
    /// A paused controller does that when it resumes and handles the fetches that commit its last records.
    pub fn is_superseded(&self, proc: ProcId, event: &Event) -> bool {
        let Event::PartitionChanged { partition, after, .. } = event else { return false };
        let known = || self.partitions.get(&(partition.topic.to_string(), partition.partition));
        self.latest_controller.is_some_and(|(_, latest)| latest != proc)
            && known().is_some_and(|known| known.partition_epoch > after.partition_epoch)
    }

    /// Records that a controller was activated. A later report of an earlier epoch is ignored.
    pub fn controller_activated(&mut self, epoch: i32, proc: ProcId) {
        self.latest_controller = self.latest_controller.max(Some((epoch, proc)));
    }

    /// Records a committed state of a partition.
    pub fn commit(&mut self, key: (String, i32), state: &PartitionState, reason: ChangeReason) {
        self.partition_changes += 1;
        self.partitions_version += 1;
        if state.leader >= 0 {
            self.stranded.remove(&key);
        } else if reason == ChangeReason::ConfigChange {
            self.stranded.insert(key.clone());
        }
        self.partitions.insert(key, state.clone());
    }

    pub fn remove_topic(&mut self, topic: &str) {
        self.partitions_version += 1;
        self.partitions.retain(|(name, _), _| name != topic);
        self.stranded.retain(|(name, _)| name != topic);
    }
}

#[cfg(test)]
mod tests {
    use broker_core::event::TopicPartition;

    use super::*;

    #[test]
    fn only_an_older_state_from_a_replaced_controller_is_superseded() {
        let state = |partition_epoch| PartitionState {
            leader: 1,
            leader_epoch: 0,
            partition_epoch,
            replicas: vec![1],
            isr: vec![1],
            elr: Vec::new(),
            last_known_elr: Vec::new(),
        };
        let (replaced, active) = (ProcId(0), ProcId(1));
        let mut cluster = ClusterState { latest_controller: Some((2, active)), ..ClusterState::default() };
        cluster.commit(("t".to_owned(), 0), &state(5), ChangeReason::AlterPartition);
        for (proc, epoch, superseded) in [(replaced, 4, true), (replaced, 5, false), (active, 4, false)] {
            let event = Event::PartitionChanged {
                partition: TopicPartition { topic: "t".into(), partition: 0 },
                before: None,
                after: Box::new(state(epoch)),
                reason: ChangeReason::AlterPartition,
            };
            assert_eq!(cluster.is_superseded(proc, &event), superseded, "{proc:?}, partition epoch {epoch}");
        }
    }
}
