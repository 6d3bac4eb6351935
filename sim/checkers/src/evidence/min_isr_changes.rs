//! Tracks changes of `min.insync.replicas` until they have propagated to all brokers.
//!
//! The controller applies the new value to the ELR immediately
//! (`PartitionChangeBuilder.maybePopulateTargetElr`), but a leader commits by the value in its log
//! configuration (`Partition.isUnderMinIsr`). Until the leader's metadata catches up, which takes
//! milliseconds unless it is partitioned, it may commit records that an eligible replica does not have.
//!
//! Every topic may have its own value. So a poll looks only at the topics whose change can still reach a node.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use broker_core::metadata::{MetadataImage, ResourceType};
use wire::sorted::SortedMap;
use world::SimTime;

pub const MIN_ISR: &str = "min.insync.replicas";

const LOWEST_MIN_ISR: i32 = 1;

/// Upper bound on the duration of one broker step, in nanoseconds.
const MAX_STEP_NANOS: u64 = 1_000_000;

/// The changes of `min.insync.replicas` during a run.
#[derive(Clone, Debug, Default)]
pub struct MinIsrChanges {
    /// The latest value for each topic. The empty name denotes the cluster-wide default.
    latest: BTreeMap<Arc<str>, Option<String>>,
    /// The topics that have changed since the last poll.
    unpolled: Vec<Arc<str>>,
    /// The topics that have changed more than once, or were deleted. After the values 2, 1 and 2, a node that has 2 may
    /// still have to apply the 1.
    changed_again: BTreeSet<Arc<str>>,
    /// The nodes at the last poll, each with the metadata offset that it had applied.
    last_polled: Vec<(i32, i64)>,
    /// For each node: the topics for which it has an old value, or had one less than a step ago. No map is empty.
    outdated: BTreeMap<i32, BTreeMap<Arc<str>, OldValue>>,
    /// After this time, a value is removed from `outdated` even if no metadata arrives.
    next_expiry: Option<SimTime>,
    /// For each partition: the offsets that were committed under an old value, and that an eligible replica
    /// may lack.
    raced: SortedMap<(String, i32), Range<i64>>,
}

#[derive(Clone, Debug, Default)]
struct OldValue {
    /// The latest end of the step in which the node has replaced it. A broker applies partition changes before settings,
    /// and emits the resulting events only at the end of its step.
    expires: Option<SimTime>,
    /// True if it may have been lower than a later value.
    may_be_too_low: bool,
}

impl MinIsrChanges {
    /// Records a new value for a topic, or for the cluster-wide default if `topic` is empty.
    pub fn changed(&mut self, topic: &str, value: Option<&str>) {
        let topic: Arc<str> = topic.into();
        if self.latest.insert(topic.clone(), value.map(str::to_owned)).is_some() {
            self.changed_again.insert(topic.clone());
        }
        self.unpolled.push(topic);
    }

    /// Forgets a deleted topic. A new topic of the same name has its own settings.
    pub fn topic_deleted(&mut self, topic: &str) {
        if self.latest.remove(topic).is_some() {
            self.changed_again.insert(topic.into());
        }
        self.outdated.retain(|_, topics| {
            topics.remove(topic);
            !topics.is_empty()
        });
        self.raced.retain(|(raced, _), _| raced != topic);
    }

    /// Checks which of the running nodes have applied the latest values.
    pub fn poll<'a>(&mut self, at: SimTime, nodes: impl Iterator<Item = (i32, &'a MetadataImage)> + Clone) {
        // In most steps, no node applies new metadata.
        let applied = nodes.clone().map(|(id, image)| (id, image.offset));
        if !self.unpolled.is_empty() || !applied.clone().eq(self.last_polled.iter().copied()) {
            let mut before =
                SortedMap::from_iter(std::mem::replace(&mut self.last_polled, applied.collect()));
            for (id, image) in nodes {
                for topic in self.topics_to_compare(id, before.remove(&id), image.offset) {
                    self.compare(at, id, image, topic);
                }
            }
            self.unpolled.clear();

            // The remaining nodes have ended, and their old values with them.
            for id in before.keys() {
                for topic in self.outdated_topics(*id) {
                    self.replaced(at, *id, &topic);
                }
            }
        }

        if self.next_expiry.is_some_and(|expiry| at > expiry) {
            self.expire(at);
        }
    }

    /// Returns the topics that need a look at a node whose metadata offset was `before` at the last poll.
    fn topics_to_compare(&self, node: i32, before: Option<i64>, offset: i64) -> Vec<Arc<str>> {
        match before {
            Some(before) if before == offset => self.unpolled.clone(),
            Some(before) if before < offset => {
                let changed = self.unpolled.iter().chain(&self.changed_again).cloned();
                changed.chain(self.outdated_topics(node)).collect()
            }
            // The node has started, and replays the metadata.
            _ => self.latest.keys().cloned().collect(),
        }
    }

    fn outdated_topics(&self, node: i32) -> Vec<Arc<str>> {
        self.outdated.get(&node).into_iter().flat_map(BTreeMap::keys).cloned().collect()
    }

    fn compare(&mut self, at: SimTime, node: i32, image: &MetadataImage, topic: Arc<str>) {
        let Some(latest) = self.latest.get(&topic).map(Option::as_deref) else { return };
        let resource = if topic.is_empty() { ResourceType::Broker } else { ResourceType::Topic };
        let known = image.configs.value(resource, &topic, MIN_ISR).map(|value| &**value);
        if known == latest {
            return self.replaced(at, node, &topic);
        }

        let old = self.outdated.entry(node).or_default().entry(topic).or_default();
        old.expires = None;
        old.may_be_too_low |= may_be_lower(known, latest);
    }

    /// Records that a node no longer has an old value for a topic.
    fn replaced(&mut self, at: SimTime, node: i32, topic: &str) {
        if let Some(old) = self.outdated.get_mut(&node).and_then(|topics| topics.get_mut(topic)) {
            let expires = *old.expires.get_or_insert(SimTime(at.0 + MAX_STEP_NANOS));
            self.next_expiry = Some(self.next_expiry.map_or(expires, |next| next.min(expires)));
        }
    }

    /// Removes the values that were replaced more than a step ago.
    fn expire(&mut self, at: SimTime) {
        self.outdated.retain(|_, topics| {
            topics.retain(|_, old| old.expires.is_none_or(|expires| at <= expires));
            !topics.is_empty()
        });
        self.next_expiry =
            self.outdated.values().flat_map(BTreeMap::values).filter_map(|old| old.expires).min();
    }

    /// Returns true if a node has not applied a value yet, or applied it less than a step ago.
    pub(crate) fn is_propagating(&self) -> bool {
        !self.outdated.is_empty()
    }

    /// Returns true if the setting was changed at all.
    pub(crate) fn has_changes(&self) -> bool {
        !self.latest.is_empty()
    }

    /// Records that offsets from `first` up to the high watermark `end` were committed although an eligible
    /// replica may lack them.
    pub(crate) fn raced(&mut self, topic: &str, partition: i32, first: i64, end: i64) {
        let raced = self.raced.entry((topic.to_owned(), partition)).or_insert(first..end);
        *raced = raced.start.min(first)..raced.end.max(end);
    }

    /// Returns true if a broker has not applied the latest value for a topic, and may commit under a lower value.
    pub fn may_be_too_low(&self, topic: &str, broker: i32) -> bool {
        let Some(outdated) = self.outdated.get(&broker) else { return false };
        [topic, ""].into_iter().any(|resource| outdated.get(resource).is_some_and(|old| old.may_be_too_low))
    }

    /// Returns true if the record at `offset` was committed under a value that the controller had already
    /// replaced.
    pub(crate) fn has_raced(&self, topic: &str, partition: i32, offset: i64) -> bool {
        self.raced.get(&(topic.to_owned(), partition)).is_some_and(|raced| raced.contains(&offset))
    }
}

/// Returns true if `old` may be lower than `new`. `None` means that the value is inherited, and so unknown.
fn may_be_lower(old: Option<&str>, new: Option<&str>) -> bool {
    let number = |value: Option<&str>| value?.trim().parse::<i32>().ok();
    number(old).unwrap_or(LOWEST_MIN_ISR) < number(new).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use broker_core::metadata::ImageDelta;
    use wire::records::{ConfigRecord, MetadataRecord};

    use super::*;

    #[test]
    fn broker_is_up_to_date_one_step_after_applying_the_value() {
        let mut changes = MinIsrChanges::default();
        for value in ["2", "1", "2"] {
            changes.changed("t", Some(value));
        }
        let mut at = |micros: u64, unaware: &[i32]| {
            let images = [1, 2]
                .map(|id| image_with(Some(if unaware.contains(&id) { "1" } else { "2" }), micros as i64));
            changes.poll(SimTime(micros * 1_000), (1..).zip(&images));
            changes.outdated.keys().copied().collect::<Vec<i32>>()
        };
        assert_eq!(at(100, &[1, 2]), [1, 2]);
        assert_eq!(at(200, &[2]), [1, 2], "broker 1 stays outdated for one more step");
        assert_eq!(at(1_201, &[2]), [2]);
        assert_eq!(at(90_000, &[1]), [1, 2], "the value changed again");
        assert_eq!(at(92_000, &[]), [1]);
        assert_eq!(at(94_000, &[]), [0; 0]);
    }

    fn image_with(value: Option<&str>, offset: i64) -> MetadataImage {
        let record = MetadataRecord::Config(ConfigRecord {
            resource_type: ResourceType::Topic as i8,
            resource_name: "t".to_owned(),
            name: MIN_ISR.to_owned(),
            value: value.map(str::to_owned),
        });
        let mut image = MetadataImage::default();
        image.apply(&record, offset, &mut ImageDelta::default()).unwrap();
        image
    }

    #[test]
    fn only_a_value_that_may_have_risen_explains_an_early_commit() {
        for (old, new, explains) in [
            (Some("1"), Some("2"), true),
            (None, Some("2"), true),
            (Some("2"), None, true),
            (Some("10"), Some("9"), false),
            (None, Some("1"), false),
        ] {
            let mut changes = MinIsrChanges::default();
            changes.changed("t", new);
            let mut poll = |steps: u64, image: MetadataImage| {
                changes.poll(SimTime(steps * MAX_STEP_NANOS), [(1, &image)].into_iter());
                changes.may_be_too_low("t", 1)
            };

            assert_eq!(poll(0, image_with(old, 0)), explains, "{old:?} to {new:?}");
            assert_eq!(poll(1, image_with(new, 1)), explains, "{old:?} to {new:?}");
            assert!(!poll(3, image_with(new, 1)), "{old:?} to {new:?}");
        }
    }

    #[test]
    fn a_change_that_has_arrived_is_compared_again_only_after_a_restart() {
        let mut changes = MinIsrChanges::default();
        changes.changed("t", Some("2"));
        changes.poll(SimTime::ZERO, [(1, &image_with(Some("2"), 5))].into_iter());
        assert!(changes.topics_to_compare(1, Some(5), 6).is_empty());

        changes.poll(SimTime::ZERO, [(1, &image_with(None, 0))].into_iter());
        assert!(changes.may_be_too_low("t", 1));
    }

    #[test]
    fn deleted_topic_is_no_longer_tracked() {
        let mut changes = MinIsrChanges::default();
        for topic in ["t", "u"] {
            changes.changed(topic, Some("2"));
        }
        changes.poll(SimTime::ZERO, [(1, &MetadataImage::default())].into_iter());
        changes.topic_deleted("t");
        assert!(!changes.may_be_too_low("t", 1) && changes.may_be_too_low("u", 1));
        changes.topic_deleted("u");
        assert!(!changes.has_changes() && !changes.is_propagating());
    }

    #[test]
    fn only_offsets_committed_under_the_old_value_are_exempt() {
        let mut changes = MinIsrChanges::default();
        changes.raced("t", 1, 12, 12);
        changes.raced("t", 1, 12, 15);
        for (partition, offset, explained) in
            [(1, 12, true), (1, 14, true), (1, 11, false), (1, 15, false), (0, 12, false)]
        {
            assert_eq!(changes.has_raced("t", partition, offset), explained, "{partition} {offset}");
        }
    }
}
