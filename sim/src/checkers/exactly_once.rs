//! `ExactlyOnce`: a group consumes each record in at most one committed transaction.
//!
//! This is the guarantee of KIP-98 and KIP-447 for consume-transform-produce programs: the consumed offsets
//! are committed with the transaction, so no member of the group restarts below them, and a member that the
//! group has evicted cannot commit. Aborted transactions and those with an unknown outcome are ignored.
//!
//! Consumed offsets are stored as ranges: one for each partition, unless markers separate the consumed
//! records.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::event::TopicPartition;

use super::{Checker, Seen};

/// Maximum number of ranges kept for a partition. A consumer that rewinds does not go back far.
const KEPT: usize = 1_000;

/// The offsets that were consumed in committed transactions.
#[derive(Clone, Debug, Default)]
pub struct ExactlyOnce {
    /// For each group and partition: disjoint ranges, as a map from start to end.
    done: BTreeMap<(Arc<str>, TopicPartition), BTreeMap<i64, i64>>,
    /// For each group and partition: the end of the consumed offsets at the time the committed offset
    /// expired.
    expired: BTreeMap<(Arc<str>, TopicPartition), i64>,
}

impl ExactlyOnce {
    /// Records a committed transaction of a member of `group`, which consumed the record just before each of
    /// `offsets`. If an earlier transaction had consumed one of them, returns the partition, the observation,
    /// and whether the group's offsets had expired in between.
    pub fn committed(
        &mut self,
        group: &Arc<str>,
        offsets: &[(TopicPartition, i64)],
    ) -> Option<(TopicPartition, Seen, bool)> {
        let mut broken = None;
        for (partition, next) in offsets {
            let known = self.done.entry((group.clone(), partition.clone())).or_default();
            if add(known, next - 1) || broken.is_some() {
                continue;
            }
            let text = format!(
                "A committed transaction of group {group} consumed offset {} of {partition}. An earlier transaction had already consumed it.",
                next - 1
            );
            let expired =
                self.expired.get(&(group.clone(), partition.clone())).is_some_and(|end| next <= end);
            broken = Some((partition.clone(), Checker::ExactlyOnce.saw_at(next - 1, text), expired));
        }
        broken
    }

    /// Forgets the ranges of a deleted topic.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.done.retain(|(_, partition), _| *partition.topic != *topic);
    }

    /// Records that a group's committed offset for a partition has expired.
    pub fn expired(&mut self, group: &Arc<str>, partition: &TopicPartition) {
        let key = (group.clone(), partition.clone());
        if let Some((_, end)) = self.done.get(&key).and_then(BTreeMap::last_key_value) {
            self.expired.insert(key, *end);
        }
    }

    /// Forgets the ranges of a group, or of all groups if `None`, because their offsets may be reset
    /// arbitrarily.
    pub fn forget(&mut self, group: Option<&Arc<str>>) {
        let stays = |of: &Arc<str>| group.is_some_and(|group| group != of);
        self.done.retain(|(of, _), _| stays(of));
        self.expired.retain(|(of, _), _| stays(of));
    }
}

/// Adds an offset and returns true if it was new.
fn add(ranges: &mut BTreeMap<i64, i64>, offset: i64) -> bool {
    let before = ranges.range(..=offset).next_back().map(|(from, to)| (*from, *to));
    if before.is_some_and(|(_, to)| offset < to) {
        return false;
    }
    let to = ranges.remove(&(offset + 1)).unwrap_or(offset + 1);
    let from = before.filter(|(_, end)| *end == offset).map_or(offset, |(from, _)| from);
    ranges.insert(from, to);
    if ranges.len() > KEPT {
        ranges.pop_first();
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(once: &mut ExactlyOnce, group: &str, offsets: &[i64]) -> bool {
        let of = |offset: &i64| (TopicPartition::new("t", 0), offset + 1);
        let offsets: Vec<_> = offsets.iter().map(of).collect();
        once.committed(&Arc::from(group), &offsets).is_some()
    }

    #[test]
    fn fires_on_an_offset_in_two_transactions_of_a_group() {
        let mut once = ExactlyOnce::default();
        assert!(!commit(&mut once, "g", &[0, 1, 2]));
        assert!(!commit(&mut once, "g", &[5, 6]));
        assert!(!commit(&mut once, "g", &[3, 4]));
        assert!(!commit(&mut once, "other", &[0, 1, 2]));
        for again in [0, 2, 3, 4, 6] {
            assert!(commit(&mut once, "g", &[again]), "{again}");
        }
        assert!(!commit(&mut once, "g", &[7]));
        assert!(commit(&mut once, "g", &[8, 7]));
    }

    #[test]
    fn ranges_grow_together_and_are_forgotten_with_their_topic() {
        let mut once = ExactlyOnce::default();
        for offsets in [[0, 2], [4, 6], [1, 5], [3, 7]] {
            assert!(!commit(&mut once, "g", &offsets));
        }
        assert_eq!(once.done.values().next(), Some(&BTreeMap::from([(0, 8)])));
        once.topic_deleted("u");
        assert!(commit(&mut once, "g", &[0]));
        once.topic_deleted("t");
        assert!(!commit(&mut once, "g", &[0]));
        once.forget(None);
        assert!(!commit(&mut once, "g", &[0]));
    }
}
