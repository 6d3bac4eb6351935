//! The events that each node has emitted since the last step, for expectations.

use std::collections::BTreeSet;
use std::sync::Arc;

use scenario::condition::EventFilter;
use wire::TopicPartition;
use wire::sorted::SortedMap;
use world::SimEventKind;

use super::Role;
use super::subscriber::{Observed, Subscriber};
use crate::observer::narrator;

/// The index of a partition comes before its topic, since it decides most comparisons cheaply.
type EventPartition = Option<(i32, Arc<str>)>;
type NamedEvent = (EventPartition, &'static str);

#[derive(Clone, Debug, Default)]
pub struct NodeEvents(SortedMap<String, BTreeSet<NamedEvent>>);

impl NodeEvents {
    pub fn insert(&mut self, node: &str, name: &'static str, partition: Option<&TopicPartition>) {
        let event = (partition.map(|at| (at.partition, at.topic.clone())), name);
        match self.0.get_mut(node) {
            Some(events) => _ = events.insert(event),
            None => _ = self.0.insert(node.to_owned(), BTreeSet::from([event])),
        }
    }

    /// Returns the node and the partition of an event with this name.
    pub(crate) fn find(
        &self,
        is_selected: impl Fn(&str) -> bool,
        name: &str,
        filter: Option<&EventFilter>,
    ) -> Option<(&str, &EventPartition)> {
        let passes = |partition: &EventPartition| match (filter, partition) {
            (None, _) => true,
            (Some(filter), Some((index, topic))) => {
                filter.topic == **topic && filter.partition.is_none_or(|wanted| wanted == *index)
            }
            (Some(_), None) => false,
        };
        self.0.iter().filter(|(node, _)| is_selected(node)).find_map(|(node, events)| {
            let (partition, _) =
                events.iter().find(|(partition, event)| *event == name && passes(partition))?;
            Some((node.as_str(), partition))
        })
    }

    pub(crate) fn names_of(&self, node: &str) -> impl Iterator<Item = &'static str> {
        self.0.get(node).into_iter().flatten().map(|(_, name)| *name)
    }

    #[inline]
    pub fn clear(&mut self) {
        self.0.clear();
    }
}

impl Subscriber for NodeEvents {
    fn on_event(&mut self, event: &Observed<'_>) {
        if let (SimEventKind::Node(node_event), Role::Node(_)) = (&event.sim_event.kind, event.process.role)
            && let Some((name, partition)) = narrator::event_name(node_event)
        {
            self.insert(&event.process.name, name, partition);
        }
    }
}
