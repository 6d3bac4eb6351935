//! The messages of one partition that one reader has not received yet, each with the start of its wait.

use std::collections::VecDeque;
use std::ops::Range;

use world::SimTime;

/// The length at which neighbouring batches are merged, so that a backlog of any size takes bounded memory.
const MAX_BATCHES: usize = 4_096;
pub(super) const NO_PRODUCER: i64 = -1;

/// Messages that began to wait together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct UnreadBatch {
    pub offsets: Range<i64>,
    /// Less than the number of offsets if batches were merged across a transaction marker.
    pub messages: u64,
    pub since: SimTime,
    pub producer_id: i64,
}

#[derive(Clone, Default)]
pub(super) struct UnreadQueue {
    /// In the order of their offsets, which is also that of their times.
    batches: VecDeque<UnreadBatch>,
    /// The id of each producer that has a transaction marker among the batches, with the offset of its last one.
    markers: Vec<(i64, i64)>,
}

impl UnreadBatch {
    #[inline(always)]
    pub fn new(offsets: Range<i64>, since: SimTime, producer_id: i64) -> UnreadBatch {
        UnreadBatch { messages: (offsets.end - offsets.start) as u64, offsets, since, producer_id }
    }

    /// Removes and returns the part below `offset`.
    fn split(&mut self, offset: i64) -> UnreadBatch {
        assert!(self.offsets.contains(&offset), "a batch is split at one of its offsets");
        // Where the markers of a merged batch lie is unknown, but its last offset is a message.
        let messages = offset.abs_diff(self.offsets.start).min(self.messages.saturating_sub(1));
        let below = UnreadBatch { offsets: self.offsets.start..offset, messages, ..*self };
        self.offsets.start = offset;
        self.messages -= messages;
        below
    }
}

impl UnreadQueue {
    #[inline(always)]
    pub fn oldest(&self) -> Option<&UnreadBatch> {
        self.batches.front()
    }

    pub fn iter(&self) -> impl Iterator<Item = &UnreadBatch> {
        self.batches.iter()
    }

    /// Returns the offset after the last message, or 0 without one.
    pub fn end(&self) -> i64 {
        self.batches.back().map_or(0, |batch| batch.offsets.end)
    }

    #[inline(always)]
    pub fn push(&mut self, batch: UnreadBatch) {
        self.batches.push_back(batch);
        if self.batches.len() > MAX_BATCHES {
            self.thin_out();
        }
    }

    /// Removes the oldest messages below `offset` that began to wait together.
    #[inline(always)]
    pub fn pop_below(&mut self, offset: i64) -> Option<UnreadBatch> {
        let oldest = self.batches.front_mut()?;
        if oldest.offsets.end <= offset {
            return self.batches.pop_front();
        }
        (oldest.offsets.start < offset).then(|| oldest.split(offset))
    }

    /// Removes and returns the messages from `offset` on.
    pub fn truncate(&mut self, offset: i64) -> Vec<UnreadBatch> {
        self.markers.retain(|(_, marker)| *marker < offset);
        let kept = self.batches.partition_point(|batch| batch.offsets.end <= offset);
        let mut removed: Vec<UnreadBatch> = self.batches.drain(kept..).collect();
        if let Some(first) = removed.first_mut().filter(|batch| batch.offsets.start < offset) {
            self.batches.push_back(first.split(offset));
        }
        removed
    }

    /// Notes a producer's transaction marker. Removes and returns the messages that it aborts.
    pub fn end_transaction(&mut self, producer_id: i64, marker: i64, commits: bool) -> Vec<UnreadBatch> {
        let previous =
            self.markers.iter().find(|(id, _)| *id == producer_id).map_or(0, |(_, offset)| *offset);
        let oldest = self.oldest().map_or(marker, |batch| batch.offsets.start);
        self.markers.retain(|(id, offset)| *id != producer_id && *offset > oldest);
        self.markers.push((producer_id, marker));
        if commits {
            return Vec::new();
        }

        let earlier = self.batches.partition_point(|batch| batch.offsets.start < previous);
        let is_aborted =
            |batch: &UnreadBatch| batch.producer_id == producer_id && batch.offsets.end <= marker;
        let (aborted, others): (Vec<_>, Vec<_>) = self.batches.drain(earlier..).partition(is_aborted);
        self.batches.extend(others);
        aborted
    }

    /// Lets no wait begin before `at`.
    pub fn restart(&mut self, at: SimTime) {
        self.batches.iter_mut().for_each(|batch| batch.since = batch.since.max(at));
    }

    /// Merges batches that are close in time, which at least halves their number. A merged batch has the earlier time, so
    /// that no wait becomes shorter.
    #[cold]
    fn thin_out(&mut self) {
        let mut batches = Vec::from(std::mem::take(&mut self.batches));
        let period = batches[batches.len() - 1].since.since(batches[0].since);
        let resolution = period.0 / (MAX_BATCHES as u64 / 2);

        batches.dedup_by(|later, earlier| {
            let is_close = later.since.since(earlier.since).0 <= resolution;
            if is_close {
                earlier.offsets.end = later.offsets.end;
                earlier.messages += later.messages;
                earlier.producer_id = NO_PRODUCER;
            }
            is_close
        });
        self.batches = batches.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_backlog_stays_small_and_shortens_no_wait() {
        const MESSAGES: i64 = 100_000;
        let mut queue = UnreadQueue::default();
        for offset in 0..MESSAGES {
            queue.push(UnreadBatch::new(offset..offset + 1, SimTime(offset as u64), NO_PRODUCER));
            assert!(queue.batches.len() <= MAX_BATCHES);
        }

        for offset in 0..MESSAGES {
            let batch = queue.pop_below(offset + 1).unwrap();
            assert_eq!(batch.messages, 1);
            assert!((0..MESSAGES / 500).contains(&(offset - batch.since.0 as i64)), "{batch:?}");
        }
        assert_eq!(queue.oldest(), None);
    }

    #[test]
    fn an_abort_removes_only_its_own_transaction() {
        let batch = |offsets, producer_id| UnreadBatch::new(offsets, SimTime::ZERO, producer_id);
        let mut queue = UnreadQueue::default();
        queue.push(batch(0..2, 7));
        assert_eq!(queue.end_transaction(7, 2, true), []);
        queue.push(batch(3..5, 7));
        queue.push(batch(5..6, 8));

        assert_eq!(queue.end_transaction(7, 6, false), [batch(3..5, 7)]);
        assert_eq!(queue.truncate(1), [batch(1..2, 7), batch(5..6, 8)]);
        assert_eq!(queue.oldest(), Some(&batch(0..1, 7)));
    }
}
