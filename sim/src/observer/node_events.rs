//! The events that each node has emitted since the last step, for expectations.

use std::collections::BTreeSet;
use std::sync::Arc;

use wire::TopicPartition;
use wire::sorted::SortedMap;
use world::SimEventKind;

use super::Role;
use super::subscriber::{Observed, Subscriber};
use crate::observer::narrator;

/// A partition and the name of an event. The partition's index comes first, since it decides most comparisons cheaply.
type NamedEvent = (Option<(i32, Arc<str>)>, &'static str);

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

    /// Returns the name of each event of a node, with its partition if it has one.
    pub fn of(&self, node: &str) -> Vec<(String, Option<String>)> {
        let describe = |(partition, name): &NamedEvent| {
            ((*name).to_owned(), partition.as_ref().map(|(index, topic)| format!("{topic}-{index}")))
        };
        self.0.get(node).into_iter().flatten().map(describe).collect()
    }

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
