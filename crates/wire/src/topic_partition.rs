//! A partition, as everybody names it.

use alloc::sync::Arc;
use core::fmt;

/// A topic's name and a partition's number; `purchases-0` when shown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The partition's number.
    pub partition: i32,
}

impl TopicPartition {
    /// From its parts.
    pub fn new(topic: impl Into<Arc<str>>, partition: i32) -> TopicPartition {
        TopicPartition { topic: topic.into(), partition }
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// Whether two names are equal. Most are short, and two words hold them: that takes less than a call of `memcmp`.
#[inline(always)]
pub fn same_name(a: &[u8], b: &[u8]) -> bool {
    #[inline(always)]
    fn same_ends<const N: usize>(a: &[u8], b: &[u8]) -> bool {
        a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
    }
    a.len() == b.len()
        && match a.len() {
            8..=16 => same_ends::<8>(a, b),
            4..8 => same_ends::<4>(a, b),
            _ => a == b,
        }
}

#[cfg(test)]
mod tests {
    use super::same_name;

    #[test]
    fn every_byte_of_a_name_counts() {
        let name = [b'a'; 40];
        for len in 0..name.len() {
            assert!(same_name(&name[..len], &name[..len]) && !same_name(&name[..len], &name[..=len]));
            for place in 0..len {
                let mut other = name;
                other[place] = b'b';
                assert!(!same_name(&name[..len], &other[..len]), "byte {place} of {len}");
            }
        }
    }
}
