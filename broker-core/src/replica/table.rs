//! This broker's replicas, indexed by topic and partition number.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::Uuid;

use super::partition::{Partition, PartitionIx};
use super::session::TopicRef;
use crate::hash::LookupMap;

const NONE: u32 = u32::MAX;

/// One topic of which this broker has replicas.
#[derive(Clone, Debug)]
struct Topic {
    name: Arc<str>,
    id: Uuid,
    /// Replica index by partition number, or `NONE`.
    partitions: Vec<u32>,
    replicas: usize,
}

impl Topic {
    fn replica(&self, partition: i32) -> Option<PartitionIx> {
        let ix = *self.partitions.get(usize::try_from(partition).ok()?)?;
        (ix != NONE).then_some(PartitionIx(ix))
    }
}

/// The replicas of this broker.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaTable {
    /// Boxed, because a replica is large and the vector's spare capacity would be too.
    partitions: Vec<Option<Box<Partition>>>,
    free: Vec<u32>,
    topics: Vec<Option<Topic>>,
    free_topics: Vec<u32>,
    by_id: LookupMap<[u8; 16], u32>,
    by_name: LookupMap<Arc<str>, u32>,
}

impl ReplicaTable {
    #[inline]
    pub(super) fn find(&self, topic: TopicRef<'_>, partition: i32) -> Option<PartitionIx> {
        let slot = match topic {
            // Comparing a few ids is faster than hashing one.
            TopicRef::Id(id) if self.topics.len() <= 4 => {
                return self.topics.iter().flatten().find(|topic| topic.id == id)?.replica(partition);
            }
            TopicRef::Id(id) => self.by_id.get(&id.0),
            TopicRef::Name(name) => self.by_name.get(name),
        }?;
        self.topics[*slot as usize].as_ref().expect("an indexed topic slot is occupied").replica(partition)
    }

    pub(super) fn get(&self, ix: PartitionIx) -> &Partition {
        self.try_get(ix).expect("the index refers to a replica in the table")
    }

    pub(super) fn get_mut(&mut self, ix: PartitionIx) -> &mut Partition {
        self.try_get_mut(ix).expect("the index refers to a replica in the table")
    }

    pub(super) fn try_get(&self, ix: PartitionIx) -> Option<&Partition> {
        self.partitions.get(ix.0 as usize)?.as_deref()
    }

    pub(super) fn try_get_mut(&mut self, ix: PartitionIx) -> Option<&mut Partition> {
        self.partitions.get_mut(ix.0 as usize)?.as_deref_mut()
    }

    /// Iterates over all replicas by index.
    pub(super) fn iter(&self) -> impl Iterator<Item = (PartitionIx, &Partition)> {
        self.partitions
            .iter()
            .enumerate()
            .filter_map(|(slot, p)| Some((PartitionIx(slot as u32), p.as_deref()?)))
    }

    /// Returns the indexes of all replicas.
    pub(super) fn indexes(&self) -> Vec<PartitionIx> {
        self.iter().map(|(ix, _)| ix).collect()
    }

    /// Adds a replica, which must not exist yet.
    pub(super) fn insert(&mut self, partition: Partition) -> PartitionIx {
        let (name, id, index) = (partition.topic.clone(), partition.topic_id, partition.index);
        let number = usize::try_from(index).expect("the controller numbers partitions from 0");
        let ix = match self.free.pop() {
            Some(slot) => {
                self.partitions[slot as usize] = Some(Box::new(partition));
                slot
            }
            None => {
                self.partitions.push(Some(Box::new(partition)));
                (self.partitions.len() - 1) as u32
            }
        };
        let topic_slot = match self.by_id.get(&id.0) {
            Some(slot) => *slot,
            None => self.insert_topic(Topic { name: name.clone(), id, partitions: Vec::new(), replicas: 0 }),
        };
        let topic = self.topics[topic_slot as usize].as_mut().expect("the topic was found or inserted above");
        if topic.partitions.len() <= number {
            topic.partitions.resize(number + 1, NONE);
        }
        assert_eq!(topic.partitions[number], NONE, "{name}-{index} is already in the replica table");
        topic.partitions[number] = ix;
        topic.replicas += 1;
        PartitionIx(ix)
    }

    fn insert_topic(&mut self, topic: Topic) -> u32 {
        let (name, id) = (topic.name.clone(), topic.id);
        let slot = match self.free_topics.pop() {
            Some(slot) => {
                self.topics[slot as usize] = Some(topic);
                slot
            }
            None => {
                self.topics.push(Some(topic));
                (self.topics.len() - 1) as u32
            }
        };
        self.by_id.insert(id.0, slot);
        self.by_name.insert(name, slot);
        slot
    }

    pub(super) fn remove(&mut self, ix: PartitionIx) -> Partition {
        let partition =
            self.partitions[ix.0 as usize].take().expect("the index refers to a replica in the table");
        self.free.push(ix.0);
        let slot = self.by_id[&partition.topic_id.0];
        let topic = self.topics[slot as usize].as_mut().expect("an indexed topic slot is occupied");
        topic.partitions[partition.index as usize] = NONE;
        topic.replicas -= 1;
        if topic.replicas == 0 {
            let removed = self.topics[slot as usize].take().expect("the topic was looked up above");
            self.free_topics.push(slot);
            self.by_id.remove(&removed.id.0);
            // A recreated topic may already own the name.
            if self.by_name.get(&removed.name) == Some(&slot) {
                self.by_name.remove(&removed.name);
            }
        }
        *partition
    }
}
