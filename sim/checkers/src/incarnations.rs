//! Distinguishes incarnations of a topic: a topic may be deleted and recreated with the same name (KIP-516).
//!
//! The controller commits a deletion, and the brokers apply it later, one by one. Until then they append to a
//! log that no guarantee covers, and their events must not be attributed to the next topic of that name. The
//! topic id identifies the incarnation, and a broker reports it when it opens a log.
//!
//! A flipped bit can change the id on a broker's disk. That log then belongs to no topic, and the broker sets it aside.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::event::{Event, TopicPartition, Uuid};
use wire::sorted::{SortedMap, SortedSet};

/// The ids of the current and the deleted topics.
#[derive(Clone, Debug, Default)]
pub struct Incarnations {
    current: SortedMap<Arc<str>, Uuid>,
    deleted: SortedSet<Uuid>,
    /// For each broker and partition: the topic id of the log that it opened last.
    held: BTreeMap<(i32, TopicPartition), Uuid>,
    /// The replicas in whose `partition.metadata` a bit has flipped. Their ids say nothing about the topic.
    damaged: BTreeSet<(i32, TopicPartition)>,
}

impl Incarnations {
    /// Records a flipped bit in the file that has a replica's topic id.
    pub(crate) fn id_damaged(&mut self, node: i32, at: TopicPartition) {
        self.damaged.insert((node, at));
    }

    /// Handles an event of a node. Returns the name of a topic if the event shows that it was deleted.
    pub fn on_event(&mut self, node: i32, event: &Event) -> Option<Arc<str>> {
        match event {
            Event::TopicCreated { topic, topic_id, .. } => self.set_current(topic, *topic_id),
            Event::TopicDeleted { topic, topic_id } => {
                self.deleted.insert(*topic_id);
                self.current.remove(topic);
                Some(topic.clone())
            }
            Event::LogOpened { partition, topic_id: Some(id), .. } => {
                let replica = (node, partition.clone());
                let is_damaged = self.damaged.contains(&replica);
                self.held.insert(replica, *id);
                if is_damaged { None } else { self.set_current(&partition.topic, *id) }
            }
            _ => None,
        }
    }

    /// Replaces the current topics with those in a controller's committed metadata. Returns the names of the
    /// deleted ones.
    pub fn refresh<'a>(&mut self, topics: impl Iterator<Item = (&'a Arc<str>, Uuid)>) -> Vec<Arc<str>> {
        let topics: SortedMap<Arc<str>, Uuid> = topics.map(|(name, id)| (name.clone(), id)).collect();
        let lost =
            |(name, id): (&Arc<str>, &Uuid)| (topics.get(name) != Some(id)).then(|| (name.clone(), *id));
        let deleted: Vec<(Arc<str>, Uuid)> = self.current.iter().filter_map(lost).collect();
        self.deleted.extend(deleted.iter().map(|(_, id)| *id));
        self.current = topics;
        deleted.into_iter().map(|(name, _)| name).collect()
    }

    #[inline]
    pub(crate) fn is_deleted(&self, topic_id: Uuid) -> bool {
        !self.deleted.is_empty() && self.deleted.contains(&topic_id)
    }

    /// Returns true if a broker's event concerns a replica of a deleted topic, or one with a damaged id.
    #[inline]
    pub(crate) fn is_stale_event(&self, node: i32, event: &Event) -> bool {
        if self.deleted.is_empty() && self.damaged.is_empty() {
            return false;
        }
        self.holds_stale_log(node, event)
    }

    #[inline(never)]
    fn holds_stale_log(&self, node: i32, event: &Event) -> bool {
        event.replica().is_some_and(|at| self.holds_deleted(node, at) || self.holds_stray(node, at))
    }

    /// Returns true if the log that a broker opened last belongs to a deleted topic.
    pub(crate) fn holds_deleted(&self, node: i32, at: &TopicPartition) -> bool {
        !self.deleted.is_empty()
            && self.held.get(&(node, at.clone())).is_some_and(|id| self.deleted.contains(id))
    }

    /// Returns true if the log that a broker opened last has a damaged id.
    pub(crate) fn holds_stray(&self, node: i32, at: &TopicPartition) -> bool {
        let replica = (node, at.clone());
        self.damaged.contains(&replica) && self.held.get(&replica) != self.current.get(&at.topic)
    }

    /// Returns true if a broker's replica may belong to the current incarnation of its topic.
    pub fn is_current(&self, node: i32, at: &TopicPartition) -> bool {
        let held = self.held.get(&(node, at.clone()));
        held.is_none_or(|id| self.current.get(&at.topic).is_none_or(|current| current == id))
    }

    /// Sets the current id of a topic. Returns its name if this replaces an earlier incarnation.
    fn set_current(&mut self, topic: &Arc<str>, id: Uuid) -> Option<Arc<str>> {
        if self.deleted.contains(&id) || self.current.get(topic) == Some(&id) {
            return None;
        }
        let before = self.current.insert(topic.clone(), id)?;
        self.deleted.insert(before);
        Some(topic.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Uuid = Uuid([1; 16]);
    const SECOND: Uuid = Uuid([2; 16]);

    fn tp() -> TopicPartition {
        TopicPartition::new("orders", 0)
    }

    fn created(topic_id: Uuid) -> Event {
        Event::TopicCreated { topic: "orders".into(), topic_id, partitions: 1 }
    }

    fn opened(topic_id: Uuid) -> Event {
        let (log_start_offset, log_end_offset, epochs) = (0, 0, Vec::new());
        let topic_id = Some(topic_id);
        Event::LogOpened { partition: tp(), topic_id, log_start_offset, log_end_offset, epochs }
    }

    fn flushed() -> Event {
        Event::LogFlushed { partition: tp(), up_to: 7 }
    }

    /// Returns the state with one topic on two brokers.
    fn one_topic() -> Incarnations {
        let mut incarnations = Incarnations::default();
        assert_eq!(incarnations.on_event(101, &created(FIRST)), None);
        for node in [1, 2] {
            assert_eq!(incarnations.on_event(node, &opened(FIRST)), None);
            assert!(!incarnations.is_stale_event(node, &flushed()));
        }
        incarnations
    }

    #[test]
    fn events_belong_to_the_topic_whose_log_was_opened_last() {
        let mut incarnations = one_topic();
        let deleted = Event::TopicDeleted { topic: "orders".into(), topic_id: FIRST };
        assert_eq!(incarnations.on_event(101, &deleted).as_deref(), Some("orders"));
        assert!(incarnations.is_stale_event(1, &flushed()) && incarnations.is_stale_event(2, &flushed()));
        assert_eq!(incarnations.on_event(101, &created(SECOND)), None);
        assert_eq!(incarnations.on_event(1, &opened(SECOND)), None);
        assert!(!incarnations.is_stale_event(1, &flushed()) && incarnations.is_stale_event(2, &flushed()));
        assert!(
            incarnations.is_current(1, &tp())
                && !incarnations.is_current(2, &tp())
                && incarnations.is_current(3, &tp())
        );
        // Broker 2 restarts before it has applied the deletion, and opens the old log.
        assert_eq!(incarnations.on_event(2, &opened(FIRST)), None);
        assert!(incarnations.is_stale_event(2, &flushed()) && incarnations.is_stale_event(2, &opened(FIRST)));
    }

    #[test]
    fn a_damaged_id_deletes_no_topic() {
        let mut incarnations = one_topic();
        incarnations.id_damaged(2, tp());
        assert!(!incarnations.is_stale_event(2, &flushed()));

        assert_eq!(incarnations.on_event(2, &opened(SECOND)), None);
        assert!(!incarnations.is_stale_event(1, &flushed()) && incarnations.is_stale_event(2, &flushed()));

        assert_eq!(incarnations.on_event(2, &opened(FIRST)), None);
        assert!(!incarnations.is_stale_event(2, &flushed()));
    }

    #[test]
    fn deletion_without_an_event_is_detected() {
        let mut incarnations = one_topic();
        assert_eq!(incarnations.on_event(1, &opened(SECOND)).as_deref(), Some("orders"));
        assert!(!incarnations.is_stale_event(1, &flushed()) && incarnations.is_stale_event(2, &flushed()));

        let mut incarnations = one_topic();
        let name: Arc<str> = "orders".into();
        assert_eq!(incarnations.refresh([(&name, FIRST)].into_iter()), [] as [Arc<str>; 0]);
        assert_eq!(incarnations.refresh([(&name, SECOND)].into_iter()), [name]);
        assert_eq!(incarnations.refresh(std::iter::empty()).len(), 1);
        assert!(incarnations.is_stale_event(2, &flushed()));
    }
}
