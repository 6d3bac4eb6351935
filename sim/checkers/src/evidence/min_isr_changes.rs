//! Tracks changes of `min.insync.replicas` until they have propagated to all brokers.
//!
//! The controller applies the new value to the ELR immediately
//! (`PartitionChangeBuilder.maybePopulateTargetElr`), but a leader commits by the value in its log
//! configuration (`Partition.isUnderMinIsr`). Until the leader's metadata catches up, which takes
//! milliseconds unless it is partitioned, it may commit records that an eligible replica does not have.

use std::ops::Range;

use broker_core::metadata::{MetadataImage, ResourceType};
use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

pub const MIN_ISR: &str = "min.insync.replicas";

const LOWEST_MIN_ISR: i32 = 1;

/// Upper bound on the duration of one broker step, in nanoseconds.
const MAX_STEP_NANOS: u64 = 1_000_000;

/// The changes of `min.insync.replicas` during a run.
#[derive(Clone, Debug, Default)]
pub struct MinIsrChanges {
    /// The latest value for each topic. The empty name denotes the cluster-wide default.
    latest: SortedMap<String, Option<String>>,
    /// The nodes at the last poll, each with the metadata offset that it had applied.
    last_polled: Vec<(i32, i64)>,
    /// For each topic: the nodes that still have an old value (`None`), or had one until the given time. A
    /// broker applies partition changes before settings, and emits the resulting events only at the end of
    /// its step.
    outdated: SortedMap<String, SortedMap<i32, Option<SimTime>>>,
    /// The topics and nodes of `outdated` whose old value may have been lower than a later one.
    too_low: SortedSet<(String, i32)>,
    /// After this time, a node is removed from `outdated` even if no metadata arrives.
    next_expiry: Option<SimTime>,
    /// For each partition: the offsets that were committed under an old value, and that an eligible replica
    /// may lack.
    raced: SortedMap<(String, i32), Range<i64>>,
}

impl MinIsrChanges {
    /// Records a new value for a topic, or for the cluster-wide default if `topic` is empty.
    pub fn changed(&mut self, topic: &str, value: Option<&str>) {
        self.latest.insert(topic.to_owned(), value.map(str::to_owned));
        self.last_polled.clear();
    }

    /// Forgets a deleted topic. A new topic of the same name has its own settings.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.latest.remove(topic);
        self.outdated.remove(topic);
        self.too_low.retain(|(other, _)| other != topic);
        self.raced.retain(|(raced, _), _| raced != topic);
    }

    /// Checks which nodes have applied the latest values.
    pub fn poll<'a>(&mut self, at: SimTime, nodes: impl Iterator<Item = (i32, &'a MetadataImage)> + Clone) {
        // Fast path: in most steps, no node applies new metadata.
        let applied = nodes.clone().map(|(id, image)| (id, image.offset));
        if applied.clone().eq(self.last_polled.iter().copied()) && !self.last_polled.is_empty() {
            if self.next_expiry.is_some_and(|expiry| at > expiry) {
                self.expire(at);
            }
            return;
        }
        self.last_polled.clear();
        self.last_polled.extend(applied);
        for (topic, latest) in &self.latest {
            let resource = if topic.is_empty() { ResourceType::Broker } else { ResourceType::Topic };
            let mut unaware = SortedSet::new();
            for (id, image) in nodes.clone() {
                let known = image.configs.value(resource, topic, MIN_ISR).map(|value| &**value);
                if known != latest.as_deref() {
                    unaware.insert(id);
                    if may_be_lower(known, latest.as_deref()) {
                        self.too_low.insert((topic.clone(), id));
                    }
                }
            }

            if !unaware.is_empty() || self.outdated.contains_key(topic) {
                let known = self.outdated.entry(topic.clone()).or_default();
                update_outdated(known, at, &unaware);
                if known.is_empty() {
                    self.outdated.remove(topic);
                }
            }
        }
        self.expire(at);
    }

    /// Removes the nodes that applied a value more than a step ago.
    fn expire(&mut self, at: SimTime) {
        self.outdated.retain(|_, nodes| {
            nodes.retain(|_, applied_at| {
                applied_at.is_none_or(|applied_at| at.0 <= applied_at.0 + MAX_STEP_NANOS)
            });
            !nodes.is_empty()
        });
        self.too_low.retain(|(topic, node)| self.outdated.get(topic).is_some_and(|it| it.contains_key(node)));

        let applied_at = self.outdated.values().flat_map(|nodes| nodes.values().flatten());
        self.next_expiry = applied_at.min().map(|applied_at| SimTime(applied_at.0 + MAX_STEP_NANOS));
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
        [topic, ""].into_iter().any(|resource| self.too_low.contains(&(resource.to_owned(), broker)))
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

/// Updates the set of nodes that have an old value now, or had one less than a step ago.
fn update_outdated(known: &mut SortedMap<i32, Option<SimTime>>, at: SimTime, unaware: &SortedSet<i32>) {
    known.retain(|node, applied_at| {
        unaware.contains(node) || at.0 <= applied_at.get_or_insert(at).0 + MAX_STEP_NANOS
    });
    known.extend(unaware.iter().map(|node| (*node, None)));
}

#[cfg(test)]
mod tests {
    use broker_core::metadata::ImageDelta;
    use wire::records::{ConfigRecord, MetadataRecord};

    use super::*;

    #[test]
    fn broker_is_up_to_date_one_step_after_applying_the_value() {
        let mut known = SortedMap::new();
        let mut at = |micros: u64, unaware: &[i32]| {
            update_outdated(&mut known, SimTime(micros * 1_000), &unaware.iter().copied().collect());
            known.keys().copied().collect::<Vec<i32>>()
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
    fn deleted_topic_is_no_longer_tracked() {
        let mut changes = MinIsrChanges::default();
        for topic in ["t", "u"] {
            changes.changed(topic, Some("2"));
            changes.outdated.insert(topic.to_owned(), [(1, None)].into());
            changes.too_low.insert((topic.to_owned(), 1));
        }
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
