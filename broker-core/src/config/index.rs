//! Lookup of settings by name. Opening a log looks up dozens of names that share prefixes, hence a hash
//! table.

use super::ConfigKey;

/// Marks an empty slot.
const EMPTY: u16 = u16::MAX;

/// An open-addressing hash table with `N` slots over a list of settings, built at compile time.
pub(super) struct Index<const N: usize> {
    keys: &'static [ConfigKey],
    slots: [u16; N],
}

impl<const N: usize> Index<N> {
    pub const fn new(keys: &'static [ConfigKey]) -> Index<N> {
        assert!(2 * keys.len() <= N, "the table must be at most half full");
        let (mut slots, mut i) = ([EMPTY; N], 0);
        while i < keys.len() {
            let mut slot = hash(keys[i].name);
            while slots[slot % N] != EMPTY {
                slot += 1;
            }
            slots[slot % N] = i as u16;
            i += 1;
        }
        Index { keys, slots }
    }

    pub fn get(&self, name: &str) -> Option<&'static ConfigKey> {
        let mut candidates =
            (hash(name)..).map_while(|slot| self.keys.get(usize::from(self.slots[slot % N])));
        candidates.find(|key| key.name == name)
    }
}

/// Hashes a name's length and its first and last eight bytes.
const fn hash(name: &str) -> usize {
    let ends = match (name.as_bytes().first_chunk(), name.as_bytes().last_chunk()) {
        (Some(first), Some(last)) => u64::from_le_bytes(*first) ^ u64::from_le_bytes(*last).rotate_left(29),
        _ => 0,
    };
    ((ends ^ name.len() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48) as usize
}

#[cfg(test)]
mod tests {
    use crate::config::{NODE_KEYS, TOPIC_KEYS, node_key, topic_key};

    #[test]
    fn lookup_finds_exactly_the_known_settings() {
        assert!(NODE_KEYS.iter().all(|key| node_key(key.name).is_some_and(|found| found.name == key.name)));
        assert!(TOPIC_KEYS.iter().all(|key| topic_key(key.name).is_some_and(|found| found.name == key.name)));
        for unknown in ["", "node", "log.retention.chock.interval.ms"] {
            assert!(node_key(unknown).is_none() && topic_key(unknown).is_none());
        }
    }
}
