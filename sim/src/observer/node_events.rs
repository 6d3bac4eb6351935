//! The events that conditions name: which of them a node's report amounts to, and which have occurred lately.
//!
//! A name means what the timeline shows. So the changes of a partition are taken from the controller, which commits all
//! of them, and not from its leader, which reports only some.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::event::{ChangeReason, Event, PartitionState};
use scenario::condition::EventFilter;
use wire::TopicPartition;
use wire::sorted::SortedMap;
use world::SimEventKind;

use super::Role;
use super::subscriber::{ClusterChange, Observed, PartitionUpdate, Subscriber};
use crate::observer::narrator;

/// Calls `found` with the name of each row of [`scenario::events::EVENTS`] that a node's event amounts to.
pub(super) fn for_each_name(event: &Event, mut found: impl FnMut(&'static str)) {
    match event {
        Event::PartitionChanged { before: Some(before), after, reason, .. } => {
            names_of_change(before, after).for_each(&mut found);
            if *reason == ChangeReason::UncleanElection {
                found("UncleanElection");
            }
        }
        Event::TransactionStateChanged { to, .. } => {
            found(event.into());
            match *to {
                "CompleteCommit" => found("TransactionCommitted"),
                "CompleteAbort" => found("TransactionAborted"),
                _ => {}
            }
        }
        // The leader repeats what the controller has reported, which would make one change count in two steps.
        Event::IsrShrunk { .. } | Event::IsrExpanded { .. } => {}
        // These come with the creation or deletion of a topic, and the timeline has no entry for them.
        Event::PartitionChanged { before: None, .. } => {}
        Event::ConfigChanged { resource, .. } if resource.is_internal_topic() => {}
        Event::OffsetsRemoved { partitions, .. } if partitions.is_empty() => {}
        _ => found(event.into()),
    }
}

/// Returns the names of the events that lie between two states of a partition.
pub(super) fn names_of_change(
    before: &PartitionState,
    after: &PartitionState,
) -> impl Iterator<Item = &'static str> + use<> {
    let lacks_any = |all: &[i32], of: &[i32]| of.iter().any(|id| !all.contains(id));
    let differ = |one: &[i32], other: &[i32]| lacks_any(one, other) || lacks_any(other, one);

    let has_other_leader = before.leader != after.leader;
    let has_changed = has_other_leader
        || before.leader_epoch != after.leader_epoch
        || before.replicas != after.replicas
        || differ(&before.isr, &after.isr)
        || differ(&before.elr, &after.elr)
        || differ(&before.last_known_elr, &after.last_known_elr);

    let candidates = [
        ("PartitionChanged", has_changed),
        ("LeaderChanged", has_other_leader && after.leader >= 0),
        ("PartitionOffline", has_other_leader && after.leader < 0),
        ("IsrShrunk", lacks_any(&after.isr, &before.isr)),
        ("IsrExpanded", lacks_any(&before.isr, &after.isr)),
        ("ReplicasChanged", before.replicas != after.replicas),
    ];
    candidates.into_iter().filter_map(|(name, has_occurred)| has_occurred.then_some(name))
}

/// An event that a node has reported.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NamedEvent {
    /// The index of a partition comes before its topic, since it decides most comparisons cheaply.
    pub partition: Option<(i32, Arc<str>)>,
    pub name: &'static str,
    /// For a change of a partition, its leaders before and after. The event counts as theirs too.
    pub leaders: Option<[i32; 2]>,
}

impl NamedEvent {
    fn new(name: &'static str, partition: Option<&TopicPartition>, leaders: Option<[i32; 2]>) -> NamedEvent {
        NamedEvent { partition: partition.map(|at| (at.partition, at.topic.clone())), name, leaders }
    }

    pub(crate) fn passes(&self, filter: &EventFilter) -> bool {
        self.partition.as_ref().is_some_and(|(index, topic)| {
            filter.topic == **topic && filter.partition.is_none_or(|wanted| wanted == *index)
        })
    }
}

/// The events since the last call of `clear`, by the name of the node that has reported them.
#[derive(Clone, Debug, Default)]
pub struct NodeEvents(SortedMap<String, BTreeSet<NamedEvent>>);

impl NodeEvents {
    /// Keeps an event, unless it is one of the frequent ones.
    pub fn record(&mut self, node: &str, event: &Event) {
        let Some((_, partition)) = narrator::event_name(event) else { return };
        let leaders = match event {
            Event::PartitionChanged { before: Some(before), after, .. } => {
                Some([before.leader, after.leader])
            }
            _ => None,
        };
        for_each_name(event, |name| self.insert(node, NamedEvent::new(name, partition, leaders)));
    }

    fn insert(&mut self, node: &str, event: NamedEvent) {
        match self.0.get_mut(node) {
            Some(events) => _ = events.insert(event),
            None => _ = self.0.insert(node.to_owned(), BTreeSet::from([event])),
        }
    }

    /// Returns each event with the node that has reported it.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &NamedEvent)> {
        self.0.iter().flat_map(|(node, events)| events.iter().map(move |event| (node.as_str(), event)))
    }

    #[inline]
    pub fn clear(&mut self) {
        self.0.clear();
    }
}

impl Subscriber for NodeEvents {
    fn on_event(&mut self, event: &Observed<'_>) {
        if let (SimEventKind::Node(node_event), Role::Node(_)) = (&event.sim_event.kind, event.process.role) {
            self.record(&event.process.name, node_event);
        }
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        let Some((update, before)) = change.unreported() else { return };
        let PartitionUpdate { controller, partition, after, .. } = *update;
        for name in names_of_change(before, after) {
            self.insert(
                controller,
                NamedEvent::new(name, Some(partition), Some([before.leader, after.leader])),
            );
        }
    }
}
