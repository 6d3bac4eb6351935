//! A set of partitions that can take all partitions of a new topic in bulk, with few allocations.

use alloc::collections::BTreeMap;
use wire::Uuid;
use wire::sorted::SortedSet;

use super::partition::TopicIdPartition;

/// Partitions, ordered by topic id and number.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartitionSet(BTreeMap<Uuid, SortedSet<i32>>);

impl PartitionSet {
    /// Adds a partition.
    pub fn insert(&mut self, id: TopicIdPartition) {
        self.insert_all(id.topic_id, [id.partition]);
    }

    /// Adds at least one partition of a topic.
    pub fn insert_all(&mut self, topic_id: Uuid, partitions: impl IntoIterator<Item = i32>) {
        self.0.entry(topic_id).or_default().extend(partitions);
    }

    /// Removes all partitions of a topic.
    pub fn remove_topic(&mut self, topic_id: Uuid) {
        self.0.remove(&topic_id);
    }

    /// Returns each topic with the numbers of its partitions.
    pub fn by_topic(&self) -> impl Iterator<Item = (Uuid, &SortedSet<i32>)> {
        self.0.iter().map(|(topic_id, partitions)| (*topic_id, partitions))
    }

    /// Returns the number of partitions.
    pub fn len(&self) -> usize {
        self.0.values().map(SortedSet::len).sum()
    }

    /// Returns whether there is no partition.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<TopicIdPartition> for PartitionSet {
    fn from_iter<I: IntoIterator<Item = TopicIdPartition>>(ids: I) -> PartitionSet {
        let mut set = PartitionSet::default();
        ids.into_iter().for_each(|id| set.insert(id));
        set
    }
}
