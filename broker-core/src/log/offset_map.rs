//! The last offset of each key in the dirty part of a log: Kafka's `SkimpyOffsetMap`.
//!
//! Keys are stored as 128-bit hashes, so entries have a fixed size. As in Kafka, keys with the same hash are
//! treated as equal. The map is allocated up front and never grows, because growing would temporarily double
//! its memory and require one long rehashing step. Its size depends on the dirty section and is at most
//! `log.cleaner.dedupe.buffer.size`.

use alloc::vec;
use alloc::vec::Vec;

/// The hash of a key and its last offset plus one. All zero for an empty slot.
type Slot = [u64; 3];

/// The last offset of each key.
#[derive(Clone, Debug, Default)]
pub(super) struct OffsetMap {
    /// Open addressing with linear probing.
    slots: Vec<Slot>,
    len: usize,
    max_keys: usize,
}

impl OffsetMap {
    /// Size of an entry in bytes, the same as in Kafka.
    pub const ENTRY_SIZE: u64 = size_of::<Slot>() as u64;

    /// Creates a map of at most `buffer` bytes with a load factor in millionths. Allocates less if that
    /// suffices for `key_bound` keys.
    pub fn new(buffer: u64, load_factor: u64, key_bound: u64) -> OffsetMap {
        let in_buffer = usize::try_from(buffer / OffsetMap::ENTRY_SIZE).unwrap_or(usize::MAX).max(1);
        let max_keys = (in_buffer as u128 * u128::from(load_factor.min(1_000_000)) / 1_000_000) as usize;
        // A load of at most two thirds keeps probe sequences short.
        let enough = usize::try_from(key_bound).unwrap_or(usize::MAX).saturating_mul(3) / 2;
        let slots = vec![[0; 3]; in_buffer.min(enough.saturating_add(1))];
        OffsetMap { max_keys: max_keys.clamp(1, slots.len()), slots, len: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns true if `keys` more keys fit.
    pub fn has_room(&self, keys: usize) -> bool {
        keys <= self.max_keys - self.len
    }

    /// Resizes an empty map to hold `keys` keys, ignoring the buffer limit.
    pub fn reserve(&mut self, keys: usize) {
        assert!(self.is_empty(), "only an empty offset map can be resized");
        if self.max_keys < keys {
            *self = OffsetMap { slots: vec![[0; 3]; keys], len: 0, max_keys: keys };
        }
    }

    pub fn put(&mut self, key: &[u8], offset: i64) {
        let (h1, h2) = hash(key);
        let index = self.find(h1, h2).expect("the cleaner stops before the map is full");
        let slot = &mut self.slots[index];
        self.len += usize::from(slot[2] == 0);
        *slot = [h1, h2, (offset + 1) as u64];
    }

    /// The last offset of a key; -1 for none.
    pub fn last_offset(&self, key: &[u8]) -> i64 {
        let (h1, h2) = hash(key);
        self.find(h1, h2).map_or(-1, |index| self.slots[index][2] as i64 - 1)
    }

    /// Returns the slot of a key, or the empty slot where it would be inserted. Returns `None` if the key is
    /// absent and the map is full.
    fn find(&self, h1: u64, h2: u64) -> Option<usize> {
        let count = self.slots.len();
        let first = ((u128::from(h1) * count as u128) >> 64) as usize;
        let is_empty_or_match = |index: &usize| {
            let slot = self.slots[*index];
            slot[2] == 0 || (slot[0], slot[1]) == (h1, h2)
        };
        (first..count).chain(0..first).find(is_empty_or_match)
    }
}

const C1: u64 = 0x87c3_7b91_1142_53d5;
const C2: u64 = 0x4cf5_ad43_2745_937f;

fn fmix64(mut k: u64) -> u64 {
    k ^= k >> 33;
    k = k.wrapping_mul(0xff51_afd7_ed55_8ccd);
    k ^= k >> 33;
    k = k.wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    k ^ (k >> 33)
}

/// MurmurHash3 x64-128 with the seed 0.
fn hash(key: &[u8]) -> (u64, u64) {
    let (mut h1, mut h2) = (0u64, 0u64);
    let k1_of = |word: u64| word.wrapping_mul(C1).rotate_left(31).wrapping_mul(C2);
    let k2_of = |word: u64| word.wrapping_mul(C2).rotate_left(33).wrapping_mul(C1);
    let (blocks, rest) = key.as_chunks::<16>();
    for block in blocks {
        let word = |index: usize| {
            u64::from_le_bytes(block[index..index + 8].try_into().expect("the slice has eight bytes"))
        };
        h1 = (h1 ^ k1_of(word(0))).rotate_left(27).wrapping_add(h2);
        h1 = h1.wrapping_mul(5).wrapping_add(0x52dc_e729);
        h2 = (h2 ^ k2_of(word(8))).rotate_left(31).wrapping_add(h1);
        h2 = h2.wrapping_mul(5).wrapping_add(0x3849_5ab5);
    }
    let mut tail = [0; 16];
    tail[..rest.len()].copy_from_slice(rest);
    let word = |index: usize| {
        u64::from_le_bytes(tail[index..index + 8].try_into().expect("the slice has eight bytes"))
    };
    h2 ^= k2_of(word(8));
    h1 ^= k1_of(word(0));
    h1 ^= key.len() as u64;
    h2 ^= key.len() as u64;
    h1 = h1.wrapping_add(h2);
    h2 = h2.wrapping_add(h1);
    (h1, h2) = (fmix64(h1), fmix64(h2));
    h1 = h1.wrapping_add(h2);
    (h1, h2.wrapping_add(h1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_matches_murmur3() {
        assert_eq!(hash(b""), (0, 0));
        assert_eq!(hash(b"hello"), (0xcbd8_a7b3_41bd_9b02, 0x5b1e_906a_48ae_1d19));
        let long = b"The quick brown fox jumps over the lazy dog";
        assert_eq!(hash(long), (0xe34b_bc7b_bc07_1b6c, 0x7a43_3ca9_c49a_9347));
    }

    #[test]
    fn returns_last_offset_of_each_key() {
        let mut map = OffsetMap::new(1 << 20, 900_000, 100);
        map.put(b"a", 1);
        map.put(b"b", 2);
        map.put(b"a", 3);
        assert_eq!((map.last_offset(b"a"), map.last_offset(b"b"), map.last_offset(b"c")), (3, 2, -1));
        assert_eq!(map.len, 2);
    }

    #[test]
    fn capacity_is_bounded_by_the_buffer() {
        // Inputs: buffer size, load factor, bound on the keys. Expected: capacity in keys, size in bytes.
        let cases = [
            (24_000, 900_000, u64::MAX, 900, 24_000),
            (24_000, 1_000_000, u64::MAX, 1_000, 24_000),
            (24_000, 900_000, 10, 16, 16 * 24),
            (0, 900_000, 10, 1, 24),
            (24_000, 0, 10, 1, 16 * 24),
        ];
        for (buffer, load_factor, key_bound, keys, bytes) in cases {
            let mut map = OffsetMap::new(buffer, load_factor, key_bound);
            assert_eq!(map.slots.len() * 24, bytes, "{buffer} {load_factor} {key_bound}");
            let mut n = 0u64;
            while map.has_room(1) {
                map.put(&n.to_le_bytes(), n as i64);
                n += 1;
            }
            assert_eq!(n, keys, "{buffer} {load_factor} {key_bound}");
            let found = |k: u64| map.last_offset(&k.to_le_bytes());
            assert!((0..n).all(|k| found(k) == k as i64) && (n..2 * n).all(|k| found(k) == -1));
        }
    }

    #[test]
    fn reserve_fits_one_batch_regardless_of_buffer() {
        let mut map = OffsetMap::new(48, 900_000, u64::MAX);
        assert!(map.has_room(1) && !map.has_room(2));
        map.reserve(50);
        (0..50u8).for_each(|k| map.put(&[k], i64::from(k)));
        assert!(!map.has_room(1) && (0..50u8).all(|k| map.last_offset(&[k]) == i64::from(k)));
        assert_eq!(map.last_offset(b"none"), -1);
    }
}
