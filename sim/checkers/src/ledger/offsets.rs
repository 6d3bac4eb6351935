//! A set of offsets, stored as ranges.

use std::ops::Range;

/// The ranges are sorted, and do not touch.
#[derive(Clone, Debug, Default)]
pub struct Offsets(Vec<Range<i64>>);

impl Offsets {
    /// Adds what was read next. A reader that has gone back replaces what it had read from there on.
    pub fn push(&mut self, range: Range<i64>) {
        while self.0.pop_if(|last| last.start > range.start).is_some() {}
        match self.0.last_mut() {
            Some(last) if last.end >= range.start => last.end = range.end,
            _ => self.0.push(range),
        }
    }

    pub(crate) fn covers(&self, range: &Range<i64>) -> bool {
        let last = self.0.partition_point(|known| known.start <= range.start).checked_sub(1);
        last.is_some_and(|last| range.end <= self.0[last].end)
    }

    pub fn insert(&mut self, new: Range<i64>) {
        if new.is_empty() {
            return;
        }
        let touching = self.overlapping(&(new.start - 1..new.end + 1));
        let join = |all: Range<i64>, old: &Range<i64>| all.start.min(old.start)..all.end.max(old.end);
        let joined = self.0[touching.clone()].iter().fold(new, join);
        self.0.splice(touching, [joined]);
    }

    pub fn remove(&mut self, gone: Range<i64>) {
        let hit = self.overlapping(&gone);
        if !hit.is_empty() {
            let rest = [self.0[hit.start].start..gone.start, gone.end..self.0[hit.end - 1].end];
            self.0.splice(hit, rest.into_iter().filter(|range| !range.is_empty()));
        }
    }

    pub fn contains(&self, offset: i64) -> bool {
        !self.overlapping(&(offset..offset + 1)).is_empty()
    }

    pub fn count(&self) -> u64 {
        self.0.iter().map(|range| range.end.abs_diff(range.start)).sum()
    }

    /// Returns the intersection with `bounds`.
    pub fn within(&self, bounds: Range<i64>) -> impl Iterator<Item = Range<i64>> {
        let hit = self.0[self.overlapping(&bounds)].iter();
        hit.map(move |range| range.start.max(bounds.start)..range.end.min(bounds.end))
    }

    /// Returns the indexes of the ranges that have an offset of `bounds`.
    fn overlapping(&self, bounds: &Range<i64>) -> Range<usize> {
        if bounds.is_empty() {
            return 0..0;
        }
        let first = self.0.partition_point(|range| range.end <= bounds.start);
        first..self.0.partition_point(|range| range.start < bounds.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_cover_no_gap() {
        let mut offsets = Offsets::default();
        [0..2, 2..4, 5..7, 9..12, 6..8].into_iter().for_each(|range| offsets.push(range));
        assert_eq!([1..4, 3..6, 5..8, 9..10].map(|range| offsets.covers(&range)), [true, false, true, false]);
    }
}
