//! Follows which records of a source partition have no copy, so that their removal is counted when it happens.
//! Afterwards, the logs no longer show it.

use std::ops::Range;

use crate::ledger::Offsets;

#[derive(Clone, Debug, Default)]
pub struct Backlog {
    /// The source offset at which the mirror continues.
    pub(super) reached: i64,
    /// The offsets that the mirror has passed without a copy.
    pub(super) passed: Offsets,
    /// The offsets of records that were removed without a copy.
    pub(super) missed: Offsets,
    /// The number of such records in deleted topics of the same name.
    missed_earlier: u64,
    is_deleted: bool,
}

impl Backlog {
    /// Returns the number of records that were removed from the source without a copy.
    pub fn missed(&self) -> u64 {
        self.missed_earlier + self.missed.count()
    }

    /// Records that the source has removed `offsets`. Those in `void` had no committed record.
    pub fn removed(&mut self, offsets: Range<i64>, void: &Offsets) {
        self.forget_deleted_topic();
        self.missed.insert(offsets.start.max(self.reached)..offsets.end);
        self.passed.within(offsets.clone()).for_each(|passed| self.missed.insert(passed));
        void.within(offsets).for_each(|void| self.missed.remove(void));
    }

    /// Records that the topic is gone. The mirror may still be writing copies of its records.
    pub fn topic_deleted(&mut self) {
        self.is_deleted = true;
    }

    /// Records that the mirror has gone on without a copy of this record.
    pub fn passed_over(&mut self, origin: i64) {
        self.passed.insert(origin..origin + 1);
    }

    pub(super) fn copied(&mut self, origin: i64) {
        self.reached = self.reached.max(origin + 1);
        self.passed.remove(origin..origin + 1);
        self.missed.remove(origin..origin + 1);
    }

    /// Records that a transaction has stored the position `from`. It has also committed the copies below it, which a
    /// mirror that was killed during the commit has not reported.
    pub(super) fn committed_until(&mut self, from: i64) {
        self.forget_deleted_topic();
        self.missed.remove(self.reached..from);
        self.reached = self.reached.max(from);
    }

    /// Records that `auto.offset.reset` or a truncation has moved the mirror.
    pub(super) fn moved(&mut self, from: i64, to: i64) {
        self.forget_deleted_topic();
        if to < from {
            self.reached = to;
        }
        self.passed.insert(from.max(self.reached)..to);
    }

    /// A new topic of the same name uses the offsets again.
    fn forget_deleted_topic(&mut self) {
        if self.is_deleted {
            *self = Backlog { missed_earlier: self.missed(), ..Backlog::default() };
        }
    }
}
