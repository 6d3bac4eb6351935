//! Topics and their partitions.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use wire::Uuid;
use wire::sorted::SortedMap;

use super::partition::{PartitionRegistration, TopicIdPartition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    /// A recreated topic gets a new id.
    pub id: Uuid,
    pub partitions: SortedMap<i32, PartitionRegistration>,
}

/// All topics, by id and by name. Clones share the topics, which are copied on write.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TopicsImage {
    by_id: BTreeMap<Uuid, Arc<TopicImage>>,
    by_name: BTreeMap<Arc<str>, Uuid>,
}

impl TopicsImage {
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub fn topic(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.by_id.get(&id)
    }

    pub fn topic_named(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.by_id.get(self.by_name.get(name)?)
    }

    pub fn id_of(&self, name: &str) -> Option<Uuid> {
        self.by_name.get(name).copied()
    }

    pub fn partition(&self, id: TopicIdPartition) -> Option<&PartitionRegistration> {
        self.by_id.get(&id.topic_id)?.partitions.get(&id.partition)
    }

    /// All topics in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.by_id.values()
    }

    /// All topics in the order of their names.
    pub fn iter_by_name(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.by_name.values().map(|id| self.by_id.get(id).expect("every id in by_name is also in by_id"))
    }

    /// Iterates over the topics in name order starting at `name`, for paginated responses.
    pub fn iter_by_name_from<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = &'a Arc<TopicImage>> + use<'a> {
        use core::ops::Bound::{Included, Unbounded};
        let names = self.by_name.range::<str, _>((Included(name), Unbounded));
        names.map(|(_, id)| self.by_id.get(id).expect("every id in by_name is also in by_id"))
    }

    pub(super) fn insert(&mut self, topic: TopicImage) {
        self.by_name.insert(topic.name.clone(), topic.id);
        self.by_id.insert(topic.id, Arc::new(topic));
    }

    pub(super) fn remove(&mut self, id: Uuid) -> Option<Arc<TopicImage>> {
        let topic = self.by_id.remove(&id)?;
        self.by_name.remove(&topic.name);
        Some(topic)
    }

    pub(super) fn topic_mut(&mut self, id: Uuid) -> Option<&mut TopicImage> {
        self.by_id.get_mut(&id).map(Arc::make_mut)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = Uuid> {
        self.by_id.keys().copied()
    }
}
