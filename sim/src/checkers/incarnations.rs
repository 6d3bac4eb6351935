//! Distinguishes incarnations of a topic: a topic may be deleted and recreated with the same name (KIP-516).
//!
//! The controller commits a deletion, and the brokers apply it later, one by one. Until then they append to a
//! log that no guarantee covers, and their events must not be attributed to the next topic of that name. The
//! topic id identifies the incarnation, and a broker reports it when it opens a log.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::event::{Event, TopicPartition, Uuid};
use wire::sorted::{SortedMap, SortedSet};

/// The ids of the current and the deleted topics.
#[derive(Clone, Debug, Default)]
pub struct Incarnations {
    current: SortedMap<Arc<str>, Uuid>,
    gone: SortedSet<Uuid>,
    /// For each broker and partition: the topic id of the log that it opened last.
    held: BTreeMap<(i32, TopicPartition), Uuid>,
}

impl Incarnations {
    /// Handles an event of a node. Returns the name of a topic if the event shows that it was deleted.
    pub fn hear(&mut self, node: i32, event: &Event) -> Option<Arc<str>> {
        match event {
            Event::TopicCreated { topic, topic_id, .. } => self.is_now(topic, *topic_id),
            Event::TopicDeleted { topic, topic_id } => {
                self.gone.insert(*topic_id);
                self.current.remove(topic);
                Some(topic.clone())
            }
            Event::LogOpened { partition, topic_id: Some(id), .. } => {
                self.held.insert((node, partition.clone()), *id);
                self.is_now(&partition.topic, *id)
            }
            _ => None,
        }
    }

    /// Replaces the current topics with those in a controller's committed metadata. Returns the names of the
    /// deleted ones.
    pub fn refreshed<'a>(&mut self, topics: impl Iterator<Item = (&'a Arc<str>, Uuid)>) -> Vec<Arc<str>> {
        let topics: SortedMap<Arc<str>, Uuid> = topics.map(|(name, id)| (name.clone(), id)).collect();
        let lost =
            |(name, id): (&Arc<str>, &Uuid)| (topics.get(name) != Some(id)).then(|| (name.clone(), *id));
        let gone: Vec<(Arc<str>, Uuid)> = self.current.iter().filter_map(lost).collect();
        self.gone.extend(gone.iter().map(|(_, id)| *id));
        self.current = topics;
        gone.into_iter().map(|(name, _)| name).collect()
    }

    /// Returns true if a broker's event concerns a replica of a deleted topic.
    #[inline]
    pub fn is_past(&self, node: i32, event: &Event) -> bool {
        if self.gone.is_empty() {
            return false;
        }
        self.holds_gone(node, event)
    }

    #[inline(never)]
    fn holds_gone(&self, node: i32, event: &Event) -> bool {
        let Some(replica) = event.replica() else { return false };
        self.held.get(&(node, replica.clone())).is_some_and(|id| self.gone.contains(id))
    }

    /// Returns true if a broker's replica may belong to the current incarnation of its topic.
    pub fn is_present(&self, node: i32, at: &TopicPartition) -> bool {
        let held = self.held.get(&(node, at.clone()));
        held.is_none_or(|id| self.current.get(&at.topic).is_none_or(|current| current == id))
    }

    /// Sets the current id of a topic. Returns its name if this replaces an earlier incarnation.
    fn is_now(&mut self, topic: &Arc<str>, id: Uuid) -> Option<Arc<str>> {
        if self.gone.contains(&id) || self.current.get(topic) == Some(&id) {
            return None;
        }
        let before = self.current.insert(topic.clone(), id)?;
        self.gone.insert(before);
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
    fn begun() -> Incarnations {
        let mut all = Incarnations::default();
        assert_eq!(all.hear(101, &created(FIRST)), None);
        for node in [1, 2] {
            assert_eq!(all.hear(node, &opened(FIRST)), None);
            assert!(!all.is_past(node, &flushed()));
        }
        all
    }

    #[test]
    fn a_broker_speaks_of_the_topic_whose_log_it_opened_last() {
        let mut all = begun();
        let deleted = Event::TopicDeleted { topic: "orders".into(), topic_id: FIRST };
        assert_eq!(all.hear(101, &deleted).as_deref(), Some("orders"));
        assert!(all.is_past(1, &flushed()) && all.is_past(2, &flushed()));
        assert_eq!(all.hear(101, &created(SECOND)), None);
        assert_eq!(all.hear(1, &opened(SECOND)), None);
        assert!(!all.is_past(1, &flushed()) && all.is_past(2, &flushed()));
        assert!(all.is_present(1, &tp()) && !all.is_present(2, &tp()) && all.is_present(3, &tp()));
        // Broker 2 restarts before it has applied the deletion, and opens the old log.
        assert_eq!(all.hear(2, &opened(FIRST)), None);
        assert!(all.is_past(2, &flushed()) && all.is_past(2, &opened(FIRST)));
    }

    #[test]
    fn a_deletion_of_which_nobody_lived_to_tell() {
        let mut all = begun();
        assert_eq!(all.hear(1, &opened(SECOND)).as_deref(), Some("orders"));
        assert!(!all.is_past(1, &flushed()) && all.is_past(2, &flushed()));

        let mut all = begun();
        let name: Arc<str> = "orders".into();
        assert_eq!(all.refreshed([(&name, FIRST)].into_iter()), [] as [Arc<str>; 0]);
        assert_eq!(all.refreshed([(&name, SECOND)].into_iter()), [name]);
        assert_eq!(all.refreshed(std::iter::empty()).len(), 1);
        assert!(all.is_past(2, &flushed()));
    }
}
