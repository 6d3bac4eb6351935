//! Cache of the positions of a log's last batches, so that reads at the tail need no index lookup or scan.

use alloc::collections::VecDeque;

use super::batch::BatchMeta;

/// Number of batches cached. Reads near the log end are by far the most frequent.
const CAPACITY: usize = 128;

/// Offsets and file position of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TailBatch {
    pub segment_base: i64,
    pub position: u32,
    pub size: u32,
    base_offset: i64,
    pub last_offset: i64,
}

impl TailBatch {
    pub fn new(segment_base: i64, position: u32, batch: &BatchMeta) -> TailBatch {
        let BatchMeta { size, base_offset, last_offset, .. } = *batch;
        TailBatch { segment_base, position, size, base_offset, last_offset }
    }

    pub fn end(&self) -> u32 {
        self.position + self.size
    }
}

/// The last batches of a log, without gaps between them.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail {
    batches: VecDeque<TailBatch>,
}

impl Tail {
    #[inline]
    pub fn push(&mut self, batch: TailBatch) {
        if self.batches.len() == CAPACITY {
            self.batches.pop_front();
        }
        self.batches.push_back(batch);
    }

    pub fn clear(&mut self) {
        self.batches.clear();
    }

    /// Removes batches whose last offset is at least `offset`.
    pub fn truncate_to(&mut self, offset: i64) {
        while self.batches.back().is_some_and(|last| last.last_offset >= offset) {
            self.batches.pop_back();
        }
    }

    /// Removes batches of segments below `segment_base`.
    pub fn drop_below(&mut self, segment_base: i64) {
        while self.batches.front().is_some_and(|first| first.segment_base < segment_base) {
            self.batches.pop_front();
        }
    }

    /// Returns the last batch if it starts at `offset`.
    #[inline]
    pub fn last_starting_at(&self, offset: i64) -> Option<&TailBatch> {
        self.batches.back().filter(|last| last.base_offset == offset)
    }

    /// Returns the first batch whose last offset is at least `offset`, or `None` if the offset is outside of
    /// the cache.
    pub fn find(&self, offset: i64) -> Option<TailBatch> {
        if offset < self.batches.front()?.base_offset {
            return None;
        }
        let i = self.batches.partition_point(|b| b.last_offset < offset);
        self.batches.get(i).copied()
    }

    /// Returns the end position of the last batch in the segment that ends by `limit` and is below `up_to`,
    /// or `None` if the cache does not go back that far.
    pub fn end_before(&self, segment_base: i64, limit: u32, up_to: i64) -> Option<u32> {
        let after = self
            .batches
            .partition_point(|b| (b.segment_base, b.end()) <= (segment_base, limit) && b.last_offset < up_to);
        let last = self.batches.get(after.checked_sub(1)?)?;
        (last.segment_base == segment_base).then(|| last.end())
    }
}
