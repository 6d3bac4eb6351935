//! [`ColdSort`]: a stable sort whose code all callers share.

use alloc::vec::Vec;
use core::cmp::Ordering;

/// Stable sorts for code that runs rarely, with the results of `sort_by` and `sort_by_key`.
///
/// The standard library generates about 10 KB of code for each closure that it sorts by. These methods sort
/// indexes through one instantiation instead, at the cost of an allocation and of indirect comparisons.
pub trait ColdSort<T> {
    fn cold_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);

    fn cold_sort_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.cold_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> ColdSort<T> for [T] {
    fn cold_sort_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let partners = swap_partners(self.len(), &|a, b| compare(&self[a], &self[b]));
        for (index, partner) in partners.into_iter().enumerate() {
            self.swap(index, partner);
        }
    }
}

/// Returns the swaps that sort `len` items: for each index in turn, the index to swap it with.
#[inline(never)]
fn swap_partners(len: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|index| compare(index - 1, index).is_le()) {
        return Vec::new();
    }
    let mut order: Vec<usize> = (0..len).collect();
    order.sort_by(|a, b| compare(*a, *b));
    // Each item is known by its original index. These follow the items through the swaps.
    let mut item_at: Vec<usize> = (0..len).collect();
    let mut index_of = item_at.clone();
    for (index, wanted) in order.iter_mut().enumerate() {
        let partner = index_of[*wanted];
        let displaced = item_at[index];
        item_at[partner] = displaced;
        index_of[displaced] = partner;
        *wanted = partner;
    }
    order
}
