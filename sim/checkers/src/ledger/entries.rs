//! The ranges of offsets that were acknowledged.

use std::collections::VecDeque;
use std::ops::Range;

use world::{ProcId, SimTime};

/// Consecutive records that were acknowledged to one writer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub writer: ProcId,
    pub acks: i16,
    pub offsets: Range<i64>,
    /// The time of the acknowledgement, if the batch may be a retry. It then has an entry to itself.
    pub retry_at: Option<SimTime>,
    /// On real nodes: true if the leader has changed since the records were last known to be in its log.
    pub may_be_dropped: bool,
}

impl Entry {
    pub fn new(writer: ProcId, acks: i16, offsets: Range<i64>) -> Entry {
        Entry { writer, acks, offsets, retry_at: None, may_be_dropped: false }
    }

    pub fn len(&self) -> u64 {
        self.offsets.end.abs_diff(self.offsets.start)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the records within `range`, if there are any.
    pub fn part(&self, range: Range<i64>) -> Option<Entry> {
        let offsets = self.offsets.start.max(range.start)..self.offsets.end.min(range.end);
        (!offsets.is_empty()).then_some(Entry { offsets, ..*self })
    }
}

/// Entries in the order of their first offsets. They overlap if an offset was acknowledged twice and no drop was seen.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entries(VecDeque<Entry>);

impl Entries {
    #[inline]
    pub fn add(&mut self, new: Entry) {
        let continues = |last: &Entry| {
            (last.writer, last.acks, last.offsets.end) == (new.writer, new.acks, new.offsets.start)
                && last.retry_at.is_none()
                && new.retry_at.is_none()
                && last.may_be_dropped == new.may_be_dropped
        };
        match self.0.back_mut() {
            Some(last) if continues(last) => last.offsets.end = new.offsets.end,
            Some(last) if last.offsets.start > new.offsets.start => {
                self.0.insert(self.count_below(new.offsets.start), new);
            }
            _ => self.0.push_back(new),
        }
    }

    /// Removes and returns the records within `range`.
    pub fn take(&mut self, range: Range<i64>) -> Vec<Entry> {
        let affected: Vec<Entry> = self.0.drain(..self.count_below(range.end)).collect();
        for kept in [range.end..i64::MAX, 0..range.start] {
            for part in affected.iter().rev().filter_map(|entry| entry.part(kept.clone())) {
                self.0.push_front(part);
            }
        }
        affected.iter().filter_map(|entry| entry.part(range.clone())).collect()
    }

    /// Marks all entries, except those that are known to have been acknowledged after `until`.
    pub fn mark_possibly_dropped(&mut self, until: SimTime) {
        self.0
            .iter_mut()
            .filter(|entry| entry.retry_at <= Some(until))
            .for_each(|entry| entry.may_be_dropped = true);
    }

    pub fn overlaps(&self, range: &Range<i64>) -> bool {
        let last = self.count_below(range.end).checked_sub(1);
        last.is_some_and(|last| self.0[last].offsets.end > range.start)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter()
    }

    fn count_below(&self, offset: i64) -> usize {
        self.0.partition_point(|entry| entry.offsets.start < offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(writer: u32, offsets: Range<i64>) -> Entry {
        Entry::new(ProcId(writer), -1, offsets)
    }

    #[test]
    fn the_batches_of_one_writer_share_an_entry() {
        let mut entries = Entries::default();
        (0..1_000).for_each(|offset| entries.add(entry(0, offset..offset + 1)));
        assert_eq!(entries.0, [entry(0, 0..1_000)]);
    }

    #[test]
    fn taking_a_range_splits_entries_and_keeps_their_order() {
        let mut entries = Entries::default();
        [entry(1, 5..9), entry(0, 0..5), entry(2, 6..12)].into_iter().for_each(|new| entries.add(new));
        assert_eq!(entries.take(3..7), [entry(0, 3..5), entry(1, 5..7), entry(2, 6..7)]);
        assert_eq!(entries.0, [entry(0, 0..3), entry(1, 7..9), entry(2, 7..12)]);
        assert!(entries.overlaps(&(2..4)) && !entries.overlaps(&(3..7)));
    }
}
