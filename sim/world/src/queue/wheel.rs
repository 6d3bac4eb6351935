//! A timing wheel for the next millisecond.
//!
//! Most keys of a large cluster are frames and wake-ups within that time. They come in bursts of thousands, for which a
//! heap needs a dozen comparisons each.

use super::{Key, insert_sorted};

/// A slot covers 256 ns, so that it has only a few keys even in a burst.
const SLOT_BITS: u32 = 8;
const WORD_BITS: u64 = u64::BITS as u64;
const SLOTS: u64 = WORD_BITS * WORD_BITS;
/// The slots that can be in use at once. One word less than all, so that no word has both early and late slots.
const SPAN: u64 = SLOTS - WORD_BITS;
/// An insertion takes linear time, so further keys of a slot are refused.
const SLOT_CAPACITY: usize = 32;
const NO_SLOT: u64 = u64::MAX;

#[derive(Clone, Debug)]
pub(super) struct Wheel {
    /// Indexed by slot number modulo their count. Each is sorted with the earliest key last.
    slots: [Vec<Key>; SLOTS as usize],
    /// One bit for each slot that has keys.
    occupied: [u64; WORD_BITS as usize],
    /// One bit for each word of `occupied` that is not 0.
    occupied_words: u64,
    /// The slot of the earliest key, or [`NO_SLOT`].
    first: u64,
    /// The beginning of the span. No key of the wheel is in an earlier slot.
    start: u64,
}

#[inline(always)]
fn slot_of(key: &Key) -> u64 {
    key.at >> SLOT_BITS
}

impl Wheel {
    pub(super) fn new() -> Wheel {
        let (slots, occupied) = ([const { Vec::new() }; SLOTS as usize], [0; WORD_BITS as usize]);
        Wheel { slots, occupied, occupied_words: 0, first: NO_SLOT, start: 0 }
    }

    /// Returns false if the wheel has no place for the key.
    #[inline(always)]
    pub(super) fn try_push(&mut self, key: Key) -> bool {
        let index = slot_of(&key) % SLOTS;
        let slot = &mut self.slots[index as usize];
        if slot_of(&key).wrapping_sub(self.start) >= SPAN || slot.len() >= SLOT_CAPACITY {
            return false;
        }
        insert_sorted(slot, key);
        self.occupied[(index / WORD_BITS) as usize] |= 1 << (index % WORD_BITS);
        self.occupied_words |= 1 << (index / WORD_BITS);
        self.first = self.first.min(slot_of(&key));
        true
    }

    #[inline(always)]
    pub(super) fn peek(&self) -> Option<&Key> {
        self.slots[(self.first % SLOTS) as usize].last()
    }

    /// Removes the earliest key, unless `other` precedes it. The caller must then remove `other`.
    #[inline(always)]
    pub(super) fn pop_before(&mut self, other: Option<&Key>) -> Option<Key> {
        let slot = &mut self.slots[(self.first % SLOTS) as usize];
        let Some(key) = slot.pop_if(|key| other.is_none_or(|other| key.order() < other.order())) else {
            self.start = self.start.max(slot_of(other?));
            return None;
        };
        self.start = self.first;
        if slot.is_empty() {
            self.leave_first_slot();
        }
        Some(key)
    }

    #[inline(always)]
    fn leave_first_slot(&mut self) {
        let mut word = self.first / WORD_BITS;
        let bits = &mut self.occupied[(word % WORD_BITS) as usize];
        *bits &= !(1 << (self.first % WORD_BITS));
        if *bits == 0 {
            self.occupied_words &= !(1 << (word % WORD_BITS));
            if self.occupied_words == 0 {
                self.first = NO_SLOT;
                return;
            }
            word += u64::from(self.occupied_words.rotate_right(word as u32).trailing_zeros());
        }
        self.first =
            word * WORD_BITS + u64::from(self.occupied[(word % WORD_BITS) as usize].trailing_zeros());
    }

    pub(super) fn len(&self) -> usize {
        self.slots.iter().map(Vec::len).sum()
    }
}
