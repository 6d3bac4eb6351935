//! Updates the state of a cluster of real nodes, which is polled.

use broker_core::event::{PartitionState, TopicPartition};
use wire::sorted::SortedMap;
use world::SimTime;

use super::Observer;
use crate::observer::narrator;

impl Observer {
    /// Replaces the states of all partitions by those that a broker has returned. With `write_timeline`, changes become
    /// timeline entries.
    pub fn on_polled_partitions(
        &mut self,
        now: SimTime,
        partitions: &SortedMap<(String, i32), PartitionState>,
        write_timeline: bool,
    ) {
        self.checkers.retain_real_partitions(|partition| partitions.contains_key(partition));
        self.cluster.partitions_version += 1;
        self.cluster.partitions.retain(|key, _| partitions.contains_key(key));
        for (key, after) in partitions {
            let before = self.cluster.partitions.get(key);
            // This broker may be behind the one that responded last time.
            if before.is_some_and(|before| before == after || before.leader_epoch > after.leader_epoch) {
                continue;
            }
            let partition = TopicPartition::new(key.0.as_str(), key.1);
            self.checkers.on_partition_change(now, &partition, before, after);
            if let Some(before) = before.filter(|_| write_timeline) {
                self.timeline.add_span(now, scenario::ClusterId::FIRST, &partition, [before, after]);
            }
            let entry = before.and_then(|before| {
                narrator::describe_partition_change(&partition.to_string(), before, after)
            });
            if let Some((text, tone)) = entry.filter(|_| write_timeline && !key.0.starts_with("__")) {
                let changes_leader_or_isr =
                    before.is_some_and(|it| (it.leader, &it.isr) != (after.leader, &after.isr));
                let kind = account::EntryKind::Partition { changes_leader_or_isr, cause: None };
                self.add_entry_of_kind(kind, now, "cluster", text, tone);
            }
            self.cluster.partition_changes += 1;
            self.cluster.partitions.insert(key.clone(), after.clone());
        }
    }

    /// Records that retention has deleted the offsets of a partition below `to`.
    pub fn on_records_expired(&mut self, partition: &TopicPartition, to: i64) {
        self.checkers.on_records_expired(partition, to);
    }
}
