//! Tracks changes of `min.insync.replicas` until they have propagated to all brokers.
//!
//! The controller applies the new value to the ELR immediately
//! (`PartitionChangeBuilder.maybePopulateTargetElr`), but a leader commits by the value in its log
//! configuration (`Partition.isUnderMinIsr`). Until the leader's metadata catches up, which takes
//! milliseconds unless it is partitioned, it may commit records that an eligible replica does not have.

use std::ops::Range;

use broker_core::metadata::ResourceType;
use broker_core::node::Node;
use wire::sorted::{SortedMap, SortedSet};

use crate::world::SimTime;

pub const MIN_ISR: &str = "min.insync.replicas";

/// Upper bound on the duration of one broker step, in nanoseconds.
const STEP: u64 = 1_000_000;

/// The changes of `min.insync.replicas` during a run.
#[derive(Clone, Debug, Default)]
pub struct Raise {
    /// The latest value for each topic. The empty name denotes the cluster-wide default.
    latest: SortedMap<String, Option<String>>,
    /// The nodes at the last poll, each with the metadata offset that it had applied.
    looked: Vec<(i32, i64)>,
    /// For each topic: the nodes that still have an old value (`None`), or had one until the given time. A
    /// broker applies partition changes before settings, and emits the resulting events only at the end of
    /// its step.
    unheard: SortedMap<String, SortedMap<i32, Option<SimTime>>>,
    /// After this time, a node is removed from `outdated` even if no metadata arrives.
    next_expiry: Option<SimTime>,
    /// For each partition: the offsets that were committed under an old value, and that an eligible replica
    /// may lack.
    raced: SortedMap<(String, i32), Range<i64>>,
}

impl Raise {
    /// Records a new value for a topic, or for the cluster-wide default if `topic` is empty.
    pub fn changed(&mut self, topic: &str, value: Option<&str>) {
        self.latest.insert(topic.to_owned(), value.map(str::to_owned));
        self.looked.clear();
    }

    /// Forgets a deleted topic. A new topic of the same name has its own settings.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.latest.remove(topic);
        self.unheard.remove(topic);
        self.raced.retain(|(raced, _), _| raced != topic);
    }

    /// Checks which nodes have applied the latest values.
    pub fn look<'a>(&mut self, at: SimTime, nodes: impl Iterator<Item = (i32, &'a Node)> + Clone) {
        // Fast path: in most steps, no node applies new metadata.
        let applied = nodes.clone().map(|(id, node)| (id, node.image().offset));
        if applied.clone().eq(self.looked.iter().copied()) && !self.looked.is_empty() {
            if self.next_expiry.is_some_and(|expiry| at > expiry) {
                self.expire(at);
            }
            return;
        }
        self.looked.clear();
        self.looked.extend(applied);
        for (topic, latest) in &self.latest {
            let resource = if topic.is_empty() { ResourceType::Broker } else { ResourceType::Topic };
            let lacks = |node: &Node| {
                let known = node.image().configs.value(resource, topic, MIN_ISR);
                known.map(|value| &**value) != latest.as_deref()
            };
            let unaware: SortedSet<i32> =
                nodes.clone().filter(|(_, node)| lacks(node)).map(|(id, _)| id).collect();
            if !unaware.is_empty() || self.unheard.contains_key(topic) {
                let known = self.unheard.entry(topic.clone()).or_default();
                told(known, at, &unaware);
                if known.is_empty() {
                    self.unheard.remove(topic);
                }
            }
        }
        self.expire(at);
    }

    /// Removes the nodes that applied a value more than a step ago.
    fn expire(&mut self, at: SimTime) {
        self.unheard.retain(|_, nodes| {
            nodes.retain(|_, heard| heard.is_none_or(|heard| at.0 <= heard.0 + STEP));
            !nodes.is_empty()
        });
        let heard = self.unheard.values().flat_map(|nodes| nodes.values().flatten());
        self.next_expiry = heard.min().map(|heard| SimTime(heard.0 + STEP));
    }

    /// Returns true if a node has not applied a value yet, or applied it less than a step ago.
    pub fn is_spreading(&self) -> bool {
        !self.unheard.is_empty()
    }

    /// Returns true if the setting was changed at all.
    pub fn any(&self) -> bool {
        !self.latest.is_empty()
    }

    /// Records that offsets from `first` up to the high watermark `end` were committed although an eligible
    /// replica may lack them.
    pub fn raced(&mut self, topic: &str, partition: i32, first: i64, end: i64) {
        let raced = self.raced.entry((topic.to_owned(), partition)).or_insert(first..end);
        *raced = raced.start.min(first)..raced.end.max(end);
    }

    /// Returns true if a broker has not applied the latest value for a topic.
    pub fn is_unheard(&self, topic: &str, broker: i32) -> bool {
        [topic, ""].iter().any(|of| self.unheard.get(*of).is_some_and(|nodes| nodes.contains_key(&broker)))
    }

    /// Returns true if the record at `offset` was committed under a value that the controller had already
    /// replaced.
    pub fn has_raced(&self, topic: &str, partition: i32, offset: i64) -> bool {
        self.raced.get(&(topic.to_owned(), partition)).is_some_and(|raced| raced.contains(&offset))
    }
}

/// Updates the set of nodes that have an old value now, or had one less than a step ago.
fn told(known: &mut SortedMap<i32, Option<SimTime>>, at: SimTime, unaware: &SortedSet<i32>) {
    known.retain(|node, heard| unaware.contains(node) || at.0 <= heard.get_or_insert(at).0 + STEP);
    known.extend(unaware.iter().map(|node| (*node, None)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_heard_of_it_answers_for_itself_once_its_step_is_over() {
        let mut known = SortedMap::new();
        let mut at = |micros: u64, unaware: &[i32]| {
            told(&mut known, SimTime(micros * 1_000), &unaware.iter().copied().collect());
            known.keys().copied().collect::<Vec<i32>>()
        };
        assert_eq!(at(100, &[1, 2]), [1, 2]);
        assert_eq!(at(200, &[2]), [1, 2], "the step in which it heard of it is told now");
        assert_eq!(at(1_201, &[2]), [2]);
        assert_eq!(at(90_000, &[1]), [1, 2], "another value came");
        assert_eq!(at(92_000, &[]), [1]);
        assert_eq!(at(94_000, &[]), [0; 0]);
    }

    #[test]
    fn nobody_is_asked_for_the_settings_of_a_topic_that_is_gone() {
        let mut raise = Raise::default();
        for topic in ["t", "u"] {
            raise.changed(topic, Some("2"));
            raise.unheard.insert(topic.to_owned(), [(1, None)].into());
        }
        raise.topic_deleted("t");
        assert!(!raise.is_unheard("t", 1) && raise.is_unheard("u", 1));
        raise.topic_deleted("u");
        assert!(!raise.any() && !raise.is_spreading());
    }

    #[test]
    fn only_what_was_committed_too_early_is_explained() {
        let mut raise = Raise::default();
        raise.raced("t", 1, 12, 12);
        raise.raced("t", 1, 12, 15);
        for (partition, offset, explained) in
            [(1, 12, true), (1, 14, true), (1, 11, false), (1, 15, false), (0, 12, false)]
        {
            assert_eq!(raise.has_raced("t", partition, offset), explained, "{partition} {offset}");
        }
    }
}
