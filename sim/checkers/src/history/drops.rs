//! Keeps apart the messages that clients have seen in the newest leader's log, and those of logs that were dropped.
//!
//! The ledger knows offsets, and takes their messages from here. It must not get that of another record at the same offset.

use std::collections::BTreeSet;
use std::ops::Range;

use super::{History, Message, PartitionIndex, Slots, first_at};

/// The epoch of a dropped record that is not known, so that no leader brings it back.
const NO_EPOCH: i32 = i32::MIN;

impl History {
    /// Records that a new leader lacks the records of `epoch` that clients have seen at these offsets.
    pub(crate) fn dropped(&mut self, at: PartitionIndex, offsets: Range<i64>, epoch: i32) {
        let records: Vec<(i64, Message)> = self.records_in(at, offsets).collect();
        self.partitions[at.0].dropped.extend(records.into_iter().map(|record| (record, epoch)));
    }

    /// Records that a message was acknowledged for a record that the newest leader lacks.
    pub(crate) fn acked_dropped(&mut self, at: PartitionIndex, record: (i64, Message), epoch: i32) {
        self.partitions[at.0].dropped.insert(record, epoch);
    }

    /// Records that a consumer is getting a record that the newest leader lacks. That leader may have the same message there.
    pub(crate) fn read_dropped(&mut self, at: PartitionIndex, record: (i64, Message), epoch: i32) {
        if self.records_in(at, record.0..record.0 + 1).all(|known| known != record) {
            self.partitions[at.0].dropped.insert(record, epoch);
        }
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
