//! Keeps apart the messages that clients have seen in the newest leader's log, and those of logs that were dropped.
//!
//! The ledger knows offsets, and takes their messages from here. It must not get that of another record at the same offset.

use std::collections::BTreeSet;
use std::ops::Range;

use super::{History, Message, Partition, PartitionIndex, Slots, first_at};

/// The epoch of a dropped record that is not known, so that no leader brings it back.
const NO_EPOCH: i32 = i32::MIN;

impl Partition {
    fn add_dropped(&mut self, record: (i64, Message), epoch: i32) {
        self.dropped.insert(record, epoch);
        if record.0 < self.cleaned {
            self.dropped_and_cleaned.insert(record);
        }
    }
}

impl History {
    /// Records that a new leader lacks the records of `epoch` that clients have seen at these offsets.
    pub(crate) fn dropped(&mut self, at: PartitionIndex, offsets: Range<i64>, epoch: i32) {
        let records: Vec<(i64, Message)> = self.records_in(at, offsets).collect();
        records.into_iter().for_each(|record| self.partitions[at.0].add_dropped(record, epoch));
    }

    /// Records that a message was acknowledged for a record that the newest leader lacks.
    pub(crate) fn acked_dropped(&mut self, at: PartitionIndex, record: (i64, Message), epoch: i32) {
        self.partitions[at.0].add_dropped(record, epoch);
    }

    /// Records that a consumer is getting a record that the newest leader lacks. That leader may have the same message there.
    pub(crate) fn read_dropped(&mut self, at: PartitionIndex, record: (i64, Message), epoch: i32) {
        if self.records_in(at, record.0..record.0 + 1).all(|known| known != record) {
            self.partitions[at.0].add_dropped(record, epoch);
        }
    }

    /// Records that a replica is compacted below `end`. A deposed one may still have dropped records: `has` takes the offset
    /// and the epoch of a record.
    pub(crate) fn replica_cleaned(&mut self, at: PartitionIndex, end: i64, has: impl Fn(i64, i32) -> bool) {
        self.cleaned(at, end);

        let partition = &mut self.partitions[at.0];
        let passed = partition.dropped.range(..first_at(end));
        let held = passed.filter(|((offset, _), epoch)| has(*offset, **epoch));
        partition.dropped_and_cleaned.extend(held.map(|(record, _)| *record));
    }

    /// Handles a new leader whose log ends at `log_end`. `has` takes the offset and the epoch of a record.
    pub(crate) fn follow_leader(&mut self, at: PartitionIndex, log_end: i64, has: impl Fn(i64, i32) -> bool) {
        let partition = &mut self.partitions[at.0];
        // The log has begun again below all that is remembered, as after the loss of every disk.
        if log_end < partition.slots.base {
            partition.slots = Slots { base: log_end, ..Slots::default() };
        }

        partition.dropped.retain(|&(offset, message), epoch| {
            let is_back = *epoch >= 0 && has(offset, *epoch);
            if is_back && let Some(other) = partition.slots.record(offset, message) {
                partition.displaced.insert((offset, other));
            }
            !is_back
        });
    }

    /// Records that the newest leader's record at an offset stands for an acknowledged message that had been dropped.
    pub(crate) fn restored(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.dropped(at, offset..offset + 1, NO_EPOCH);
        self.acked(at, offset, message.client, [message.number].into_iter());
    }

    /// Returns whether clients have seen a dropped record at each of these offsets.
    pub(crate) fn has_seen_all_dropped(&self, at: PartitionIndex, offsets: Range<i64>) -> bool {
        let records = self.partitions[at.0].dropped.range(first_at(offsets.start)..first_at(offsets.end));
        let seen: BTreeSet<i64> = records.map(|((offset, _), _)| *offset).collect();
        seen.len() as i64 == offsets.end - offsets.start
    }

    /// Records that the newest leader has compacted the records below an offset with later ones whose keys are unknown.
    pub(crate) fn replaced_blindly(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.replaced_blindly = partition.replaced_blindly.max(offset);
    }
}
