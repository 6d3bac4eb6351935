//! The partitions of all topics, by name and number.

use std::sync::Arc;

use broker_core::event::TopicPartition;
use wire::same_name;

use super::state::Partition;

/// The topics, sorted by name. Nearly every event concerns the same topic as the previous one.
#[derive(Clone, Debug, Default)]
pub struct Topics {
    all: Vec<(Arc<str>, Vec<Partition>)>,
    /// Index of the most recently used topic.
    recent: usize,
}

impl Topics {
    /// Returns a partition, and adds it if it is new.
    #[inline(always)]
    pub fn partition(&mut self, at: &TopicPartition) -> &mut Partition {
        let contains = |(name, partitions): &(Arc<str>, Vec<Partition>)| {
            same_name(name.as_bytes(), at.topic.as_bytes()) && (at.partition as usize) < partitions.len()
        };
        if !self.all.get(self.recent).is_some_and(contains) {
            self.select(at);
        }
        &mut self.all[self.recent].1[at.partition as usize]
    }

    #[inline(never)]
    fn select(&mut self, at: &TopicPartition) {
        self.recent = self.find(&at.topic).unwrap_or_else(|position| {
            self.all.insert(position, (at.topic.clone(), Vec::new()));
            position
        });
        let partitions = &mut self.all[self.recent].1;
        let index = usize::try_from(at.partition).expect("partition numbers are not negative");
        if index >= partitions.len() {
            partitions.resize_with(index + 1, Partition::default);
        }
    }

    /// Returns the partitions of a topic; empty if the topic is unknown.
    pub fn partitions_of(&self, topic: &str) -> &[Partition] {
        self.find(topic).map_or(&[], |index| &self.all[index].1)
    }

    pub fn remove(&mut self, topic: &str) {
        if let Ok(index) = self.find(topic) {
            self.all.remove(index);
        }
    }

    /// Returns all known partitions.
    pub fn all(&self) -> Vec<TopicPartition> {
        let topic_partitions = |(topic, partitions): &(Arc<str>, Vec<Partition>)| {
            let topic = topic.clone();
            (0..partitions.len()).map(move |i| TopicPartition { topic: topic.clone(), partition: i as i32 })
        };
        self.all.iter().flat_map(topic_partitions).collect()
    }

    /// Returns each topic with its partitions.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[Partition])> {
        self.all.iter().map(|(topic, partitions)| (&**topic, partitions.as_slice()))
    }

    /// Returns the models of all partitions.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut Partition> {
        self.all.iter_mut().flat_map(|(_, partitions)| partitions)
    }

    fn find(&self, topic: &str) -> Result<usize, usize> {
        if self.all.get(self.recent).is_some_and(|(name, _)| same_name(name.as_bytes(), topic.as_bytes())) {
            return Ok(self.recent);
        }
        self.all.binary_search_by(|(name, _)| (**name).cmp(topic))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_keeps_its_own_state() {
        let mut topics = Topics::default();
        let at = |topic: &str, partition| TopicPartition::new(topic, partition);
        for (start, at) in (1..).zip([at("m", 1), at("z", 0), at("a", 0), at("m", 0), at("a", 2)]) {
            topics.partition(&at).log_start = start;
        }
        let known = |topics: &Topics, topic: &str| -> Vec<i64> {
            topics.partitions_of(topic).iter().map(|partition| partition.log_start).collect()
        };
        assert_eq!(known(&topics, "m"), [4, 1]);
        assert_eq!(known(&topics, "a"), [3, 0, 5]);
        assert_eq!((topics.all().len(), topics.values_mut().count()), (6, 6));
        topics.remove("a");
        assert_eq!((known(&topics, "a"), known(&topics, "z")), (vec![], vec![2]));
        assert_eq!(topics.partition(&at("m", 1)).log_start, 1);
    }
}
