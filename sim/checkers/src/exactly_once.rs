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

use crate::{Checker, Observation};

/// Maximum number of ranges kept for a partition. A consumer that rewinds does not go back far.
const MAX_RANGES: usize = 1_000;

/// The offsets that were consumed in committed transactions.
#[derive(Clone, Debug, Default)]
pub struct ExactlyOnce {
    /// For each group and partition: disjoint ranges, as a map from start to end.
    consumed: BTreeMap<(Arc<str>, TopicPartition), BTreeMap<i64, i64>>,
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
    ) -> Option<(TopicPartition, Observation, bool)> {
        let mut violation = None;
        for (partition, next) in offsets {
            let ranges = self.consumed.entry((group.clone(), partition.clone())).or_default();
            if add(ranges, next - 1) || violation.is_some() {
                continue;
            }
            let text = format!(
                "A committed transaction of group {group} consumed offset {} of {partition}. An earlier transaction had already consumed it.",
                next - 1
            );
            let expired =
                self.expired.get(&(group.clone(), partition.clone())).is_some_and(|end| next <= end);
            violation =
                Some((partition.clone(), Observation::at(Checker::ExactlyOnce, next - 1, text), expired));
        }
        violation
    }

    /// Forgets the ranges of a deleted topic.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.consumed.retain(|(_, partition), _| *partition.topic != *topic);
    }

    /// Records that a group's committed offset for a partition has expired.
    pub fn expired(&mut self, group: &Arc<str>, partition: &TopicPartition) {
        let key = (group.clone(), partition.clone());
        if let Some((_, end)) = self.consumed.get(&key).and_then(BTreeMap::last_key_value) {
            self.expired.insert(key, *end);
        }
    }

    /// Forgets the ranges of a group, or of all groups if `None`, because their offsets may be reset
    /// arbitrarily.
    pub(crate) fn forget(&mut self, group: Option<&Arc<str>>) {
        let keep = |other: &Arc<str>| group.is_some_and(|group| group != other);
        self.consumed.retain(|(other, _), _| keep(other));
        self.expired.retain(|(other, _), _| keep(other));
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
    if ranges.len() > MAX_RANGES {
        ranges.pop_first();
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(checker: &mut ExactlyOnce, group: &str, offsets: &[i64]) -> bool {
        let other = |offset: &i64| (TopicPartition::new("t", 0), offset + 1);
        let offsets: Vec<_> = offsets.iter().map(other).collect();
        checker.committed(&Arc::from(group), &offsets).is_some()
    }

    #[test]
    fn fires_on_an_offset_in_two_transactions_of_a_group() {
        let mut checker = ExactlyOnce::default();
        assert!(!commit(&mut checker, "g", &[0, 1, 2]));
        assert!(!commit(&mut checker, "g", &[5, 6]));
        assert!(!commit(&mut checker, "g", &[3, 4]));
        assert!(!commit(&mut checker, "other", &[0, 1, 2]));
        for again in [0, 2, 3, 4, 6] {
            assert!(commit(&mut checker, "g", &[again]), "{again}");
        }
        assert!(!commit(&mut checker, "g", &[7]));
        assert!(commit(&mut checker, "g", &[8, 7]));
    }

    #[test]
    fn ranges_merge_and_are_dropped_with_their_topic() {
        let mut checker = ExactlyOnce::default();
        for offsets in [[0, 2], [4, 6], [1, 5], [3, 7]] {
            assert!(!commit(&mut checker, "g", &offsets));
        }
        assert_eq!(checker.consumed.values().next(), Some(&BTreeMap::from([(0, 8)])));
        checker.topic_deleted("u");
        assert!(commit(&mut checker, "g", &[0]));
        checker.topic_deleted("t");
        assert!(!commit(&mut checker, "g", &[0]));
        checker.forget(None);
        assert!(!commit(&mut checker, "g", &[0]));
    }
}
