//! Tells the checkers of a cluster what mirrors have written to it. [`crate::mirror`] checks those records.

use std::ops::Range;

use client::TopicEpoch;
use wire::{TopicPartition, Uuid};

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

    /// Returns the id of the topic that a partition belongs to now, or zero.
    pub fn topic_id_of(&self, partition: &TopicPartition) -> Uuid {
        let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        model.map_or(Uuid::ZERO, |model| model.topic_id)
    }

    /// Returns the id of the last deleted topic of this name, or zero.
    pub fn deleted_topic_id(&self, topic: &str) -> Uuid {
        self.deletions.get(topic).map_or(Uuid::ZERO, |deletion| deletion.topic_id)
    }

    /// Splits the offsets that the newest leader's log has or has had by the epoch of their records.
    pub fn epochs_of(&self, partition: &TopicPartition) -> Vec<(TopicEpoch, Range<i64>)> {
        let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        model.map(|model| model.by_epoch(0..model.leader_log.end)).unwrap_or_default()
    }

    /// Returns the log start offset of a broker's replica.
    pub fn log_start(&self, broker: i32, partition: &TopicPartition) -> i64 {
        let at = self.history.find(&partition.topic, partition.partition);
        at.and_then(|at| self.ledger.book(at)).map_or(0, |book| book.log_start(broker))
    }

    /// Returns the offset below which a broker has the newest leader's records; `i64::MAX` if no leader was seen.
    pub fn held_by(&self, broker: i32, partition: &TopicPartition) -> i64 {
        let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        model.filter(|model| model.newest().is_some()).map_or(i64::MAX, |model| model.held_by(broker))
    }

    /// Returns the offset below which a partition's records count as removed, although a replica may still have them.
    pub fn removed_below(&self, partition: &TopicPartition) -> i64 {
        let at = self.history.find(&partition.topic, partition.partition);
        at.and_then(|at| self.ledger.book(at)).map_or(0, |book| book.topic.removed_below)
    }

    /// Returns the offset below which retention or compaction may have removed records.
    pub fn intact_from(&self, partition: &TopicPartition) -> i64 {
        self.history.find(&partition.topic, partition.partition).map_or(0, |at| self.history.intact_from(at))
    }
}
