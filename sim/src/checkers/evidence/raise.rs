//! Topics whose `min.insync.replicas` was changed, and whether all brokers have heard of it.
//!
//! The controller keeps replicas eligible by the new value at once (`PartitionChangeBuilder.maybePopulateTargetElr`). A
//! leader commits by the one that its log is configured with (`Partition.isUnderMinIsr`): until its own metadata have got
//! there, which is a matter of milliseconds unless it is cut off, it may commit what an eligible replica does not have.

use std::ops::Range;

use broker_core::metadata::ResourceType;
use broker_core::node::Node;
use wire::sorted::{SortedMap, SortedSet};

use crate::world::SimTime;

/// The setting.
pub const MIN_ISR: &str = "min.insync.replicas";

/// A broker's step takes less, in nanoseconds.
const STEP: u64 = 1_000_000;

/// What was changed while the cluster ran.
#[derive(Clone, Debug, Default)]
pub struct Raise {
    /// By topic: the latest value. The name of the default of all brokers is empty.
    latest: SortedMap<String, Option<String>>,
    /// The nodes that were looked at, each with the last metadata that it had applied.
    looked: Vec<(i32, i64)>,
    /// By topic: the nodes that have another value, or had until this instant: a broker applies partitions before
    /// settings, and what it does then is told when its step is over.
    unheard: SortedMap<String, SortedMap<i32, Option<SimTime>>>,
    /// After this time, a node of `unheard` is removed even if no metadata arrives.
    next_expiry: Option<SimTime>,
    /// By partition: the offsets that were committed meanwhile, and that an eligible replica may not have.
    raced: SortedMap<(String, i32), Range<i64>>,
}

impl Raise {
    /// A topic's value was changed, or that of all brokers, whose name is empty.
    pub fn changed(&mut self, topic: &str, value: Option<&str>) {
        self.latest.insert(topic.to_owned(), value.map(str::to_owned));
        self.looked.clear();
    }

    /// A topic was deleted, and its settings with it. Another one of its name has its own.
    pub fn topic_deleted(&mut self, topic: &str) {
        self.latest.remove(topic);
        self.unheard.remove(topic);
        self.raced.retain(|(raced, _), _| raced != topic);
    }

    /// Looks at what nodes know now.
    pub fn look<'a>(&mut self, at: SimTime, nodes: impl Iterator<Item = (i32, &'a Node)> + Clone) {
        // Most steps of a run bring no metadata to anybody.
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

    /// Whether some node has not heard of a value, or all only just have.
    pub fn is_spreading(&self) -> bool {
        !self.unheard.is_empty()
    }

    /// Whether anything was changed.
    pub fn any(&self) -> bool {
        !self.latest.is_empty()
    }

    /// Something was committed that an eligible replica may not have, from `first` on; all that is committed ends at `end`.
    pub fn raced(&mut self, topic: &str, partition: i32, first: i64, end: i64) {
        let raced = self.raced.entry((topic.to_owned(), partition)).or_insert(first..end);
        *raced = raced.start.min(first)..raced.end.max(end);
    }

    /// Whether a broker has not heard of a topic's value.
    pub fn is_unheard(&self, topic: &str, broker: i32) -> bool {
        [topic, ""].iter().any(|of| self.unheard.get(*of).is_some_and(|nodes| nodes.contains_key(&broker)))
    }

    /// Returns whether the record at an offset was committed by a value that the controller no longer had.
    pub fn has_raced(&self, topic: &str, partition: i32, offset: i64) -> bool {
        self.raced.get(&(topic.to_owned(), partition)).is_some_and(|raced| raced.contains(&offset))
    }
}

/// Who is unaware of a value now, and who was until a moment ago.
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
