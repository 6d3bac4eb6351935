//! Ordered maps and sets in plain vectors, for what has few entries: up to some thousands.
//!
//! They read like `BTreeMap` and `BTreeSet` of the standard library, and go through their entries in the same order.
//! What differs is the code that a compiler makes for each pair of types: a B-tree takes 15 KB of it, which was a
//! quarter of the whole program, and a search in a vector a few hundred bytes. An entry that is put between others
//! moves those behind it, so a map that grows without end, or from which the first entry is taken again and again, is
//! better off as a `BTreeMap`.

mod due;
mod map;
mod set;

pub use due::DueSet;
pub use map::{Cursor, Entry, Iter, IterMut, SortedMap};
pub use set::SortedSet;

use core::ops::{Bound, Range, RangeBounds};

/// The places of all entries whose keys are within `range`.
fn places<T, Q: Ord + ?Sized>(
    entries: &[T],
    key: impl Fn(&T) -> &Q,
    range: &impl RangeBounds<Q>,
) -> Range<usize> {
    let from = match range.start_bound() {
        Bound::Included(from) => entries.partition_point(|entry| key(entry) < from),
        Bound::Excluded(from) => entries.partition_point(|entry| key(entry) <= from),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(to) => entries.partition_point(|entry| key(entry) <= to),
        Bound::Excluded(to) => entries.partition_point(|entry| key(entry) < to),
        Bound::Unbounded => entries.len(),
    };
    from..to.max(from)
}

#[cfg(test)]
mod tests;
