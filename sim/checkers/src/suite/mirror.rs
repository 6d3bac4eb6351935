//! Tells the checkers of a cluster what mirrors have written to it. [`crate::mirror`] checks those records.

use wire::TopicPartition;

use super::Checkers;
use crate::history::PartitionIndex;

impl Checkers {
    /// Records that a mirror writes to a topic in transactions, of which some may be aborted.
    pub fn on_transactional_mirror(&mut self, partition: &TopicPartition) {
        self.transactions.add_topic(&partition.topic);
    }

    /// Marks records as a mirror's copies, which the final read does not count as a producer's duplicates.
    pub fn set_mirrored(&mut self, partition: &TopicPartition, offsets: impl Iterator<Item = i64>) {
        let at = self.history.partition(&partition.topic, partition.partition);
        let mirrored = self.mirrored.entry(at).or_default();
        for offset in offsets.filter_map(|offset| u32::try_from(offset).ok()) {
            mirrored.add(offset);
        }
    }

    pub(super) fn is_mirrored(&self, at: PartitionIndex, offset: i64) -> bool {
        self.mirrored.get(&at).zip(u32::try_from(offset).ok()).is_some_and(|(all, offset)| all.has(offset))
    }

    /// Returns the log start offset of a partition, and the offset below which retention or compaction may have removed
    /// records.
    pub fn removed_offsets(&self, partition: &TopicPartition) -> (i64, i64) {
        let at = self.history.find(&partition.topic, partition.partition);
        at.map_or((0, 0), |at| (self.history.start(at), self.history.intact_from(at)))
    }
}
