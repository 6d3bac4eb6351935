//! [`DueSet`]: what waits for its time.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

/// So many keys are kept without an order.
const FEW: usize = 8;

/// A set whose first key is asked for after every input, and whose keys mostly go before their time has come.
///
/// Usually there are a few, and a short list holds them. There may be any number: the others are in a tree.
#[derive(Clone, Debug)]
pub struct DueSet<K> {
    first: Option<K>,
    few: Vec<K>,
    others: BTreeSet<K>,
}

impl<K> Default for DueSet<K> {
    fn default() -> Self {
        Self { first: None, few: Vec::new(), others: BTreeSet::new() }
    }
}

#[allow(missing_docs, reason = "the methods are those of BTreeSet")]
impl<K: Copy + Ord> DueSet<K> {
    #[inline]
    pub fn first(&self) -> Option<&K> {
        self.first.as_ref()
    }

    #[inline]
    pub fn insert(&mut self, key: K) {
        if self.first.is_none_or(|first| key < first) {
            self.first = Some(key);
        } else if self.few.contains(&key) {
            return;
        }
        if self.few.len() < FEW && self.others.is_empty() {
            self.few.push(key);
        } else {
            self.others.insert(key);
        }
    }

    #[inline]
    pub fn remove(&mut self, key: &K) -> bool {
        match self.few.iter().position(|other| other == key) {
            Some(at) => _ = self.few.swap_remove(at),
            None if self.others.remove(key) => {}
            None => return false,
        }
        if self.first == Some(*key) {
            self.first = self.few.iter().chain(self.others.first()).min().copied();
        }
        true
    }

    pub fn pop_first(&mut self) -> Option<K> {
        self.first.inspect(|first| _ = self.remove(first))
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }
}
