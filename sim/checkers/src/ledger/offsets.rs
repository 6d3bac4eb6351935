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

    /// Adds offsets, and returns the number of those that were in the set already.
    #[inline]
    pub fn insert(&mut self, new: Range<i64>) -> u64 {
        match self.0.last_mut() {
            _ if new.is_empty() => 0,
            Some(last) if last.end == new.start => {
                last.end = new.end;
                0
            }
            _ => self.insert_anywhere(new),
        }
    }

    #[inline(never)]
    fn insert_anywhere(&mut self, new: Range<i64>) -> u64 {
        let known = self.count_within(new.clone());
        let touching = self.overlapping(&(new.start - 1..new.end + 1));
        let join = |all: Range<i64>, old: &Range<i64>| all.start.min(old.start)..all.end.max(old.end);
        let joined = self.0[touching.clone()].iter().fold(new, join);
        self.0.splice(touching, [joined]);
        known
    }

    pub fn remove(&mut self, gone: Range<i64>) {
        let hit = self.overlapping(&gone);
        if !hit.is_empty() {
            let rest = [self.0[hit.start].start..gone.start, gone.end..self.0[hit.end - 1].end];
            self.0.splice(hit, rest.into_iter().filter(|range| !range.is_empty()));
        }
    }

    /// Removes the offsets of another set, in time proportional to the ranges that overlap.
    pub fn remove_all(&mut self, other: &Offsets) {
        let mut rest = Vec::new();
        for range in &self.0 {
            let mut start = range.start;
            for gone in other.within(range.clone()) {
                rest.push(start..gone.start);
                start = gone.end;
            }
            rest.push(start..range.end);
        }
        rest.retain(|range| !range.is_empty());
        self.0 = rest;
    }

    pub fn contains(&self, offset: i64) -> bool {
        !self.overlapping(&(offset..offset + 1)).is_empty()
    }

    pub fn count(&self) -> u64 {
        self.0.iter().map(|range| range.end.abs_diff(range.start)).sum()
    }

    pub fn count_within(&self, bounds: Range<i64>) -> u64 {
        self.within(bounds).map(|range| range.end.abs_diff(range.start)).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the offset after the highest one.
    pub fn end(&self) -> Option<i64> {
        self.0.last().map(|last| last.end)
    }

    pub fn ranges(&self) -> impl Iterator<Item = Range<i64>> {
        self.0.iter().cloned()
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

impl FromIterator<Range<i64>> for Offsets {
    fn from_iter<I: IntoIterator<Item = Range<i64>>>(ranges: I) -> Offsets {
        let mut offsets = Offsets::default();
        for range in ranges {
            offsets.insert(range);
        }
        offsets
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
