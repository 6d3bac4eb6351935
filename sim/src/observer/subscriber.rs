//! The interface between the [`Observer`](super::Observer) and everything that consumes the events of a run.

use broker_core::event::{PartitionState, TopicPartition};
use checkers::suite::Nodes;
use client::ClientEvent;
use history::ClusterState;
use world::{ProcId, SimEvent, SimEventKind, SimTime, World};

use super::{ClientRole, ProcessInfo};
use crate::observer::damage::PartitionKey;

/// A consumer of the events of a run. It never changes the world.
///
/// Most events are traffic: appends, high watermarks, batches and polls. In a simulated run, traffic takes a fast path
/// that skips [`on_event`](Subscriber::on_event), unless some subscriber [`needs_traffic`](Subscriber::needs_traffic).
pub(super) trait Subscriber {
    /// Handles an event. [`ClusterState`] does not include the event yet.
    #[inline(always)]
    fn on_event(&mut self, _event: &Observed<'_>) {}

    /// Handles an event of one of the scenario's clients. Unlike `on_event`, it is called on the fast path too.
    #[inline(always)]
    fn on_client_event(&mut self, _at: SimTime, _client: ClientRole, _event: &ClientEvent) {}

    /// Handles a change of the cluster that was derived from an event. Real nodes produce none.
    #[inline(always)]
    fn on_change(&mut self, _change: &ClusterChange<'_>) {}

    /// Returns true if `on_event` must be called for traffic too.
    #[inline(always)]
    fn needs_traffic(&self) -> bool {
        false
    }
}

/// An event with its context.
pub(super) struct Observed<'a> {
    /// What a process has printed has no passwords here.
    pub sim_event: &'a SimEvent,
    /// The event with its passwords, for expectations and checkers: hiding must not change a verdict.
    pub original: &'a SimEventKind,
    pub proc: ProcId,
    pub process: &'a ProcessInfo,
    /// `None` if the event comes from real nodes, whose state cannot be inspected.
    pub world: Option<&'a World>,
    pub cluster: &'a ClusterState,
    /// True if the event is about a replica of a deleted topic, for which no guarantee holds.
    pub of_deleted_topic: bool,
}

impl Observed<'_> {
    /// Returns true if an event of a node reaches the checkers and [`ClusterState`].
    pub(crate) fn is_checked(&self) -> bool {
        self.world.is_some() && !self.of_deleted_topic
    }
}

/// A change of the partitions of the cluster.
pub(super) enum ClusterChange<'a> {
    /// The controller committed a new state of a partition.
    Committed(SimTime, PartitionUpdate<'a>),
    /// A new controller loaded this state, which its predecessor may have committed without reporting it.
    Loaded(PartitionUpdate<'a>),
    /// A topic was deleted. A new one with the same name may exist already.
    TopicDeleted(&'a str),
}

impl<'a> ClusterChange<'a> {
    /// Returns a change of a partition that no controller has reported, with the state before it.
    pub(super) fn unreported(&self) -> Option<(&PartitionUpdate<'a>, &'a PartitionState)> {
        let ClusterChange::Loaded(update) = self else { return None };
        let before = update.before.filter(|before| before.partition_epoch < update.after.partition_epoch)?;
        Some((update, before))
    }
}

pub(super) struct PartitionUpdate<'a> {
    /// The name of the node that has committed or loaded the state.
    pub controller: &'a str,
    pub partition: &'a TopicPartition,
    pub key: &'a PartitionKey,
    pub before: Option<&'a PartitionState>,
    pub after: &'a PartitionState,
    pub nodes: Nodes<'a>,
}

/// A subscriber that is enabled on request.
impl<S: Subscriber> Subscriber for Option<Box<S>> {
    #[inline(always)]
    fn on_event(&mut self, event: &Observed<'_>) {
        if let Some(subscriber) = self {
            subscriber.on_event(event);
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, at: SimTime, client: ClientRole, event: &ClientEvent) {
        if let Some(subscriber) = self {
            subscriber.on_client_event(at, client, event);
        }
    }

    #[inline(always)]
    fn on_change(&mut self, change: &ClusterChange<'_>) {
        if let Some(subscriber) = self {
            subscriber.on_change(change);
        }
    }

    #[inline(always)]
    fn needs_traffic(&self) -> bool {
        self.as_ref().is_some_and(|subscriber| subscriber.needs_traffic())
    }
}

/// Evaluates an expression for each subscriber of an observer. This is the only list of subscribers.
///
/// A macro keeps the calls statically dispatched and lets them borrow single fields. The order matters in three
/// places: the checkers assign the partition indexes that the statistics use, the film must have an event before
/// its timeline entry, and the EDN history must have the outcomes of messages before the exit of their process.
macro_rules! for_each_subscriber {
    ($observer:ident, |$subscriber:ident| $call:expr) => {
        for_each_subscriber!(@each $subscriber, $call;
            $observer.recorder,
            $observer.recordings,
            $observer.session_log,
            $observer.group_history,
            $observer.milestones,
            $observer.damage,
            $crate::observer::messages::MessageCounter {
                outages: &mut $observer.outages,
                clients: &mut $observer.clients,
                recorder: &mut $observer.recorder,
                export: &mut $observer.export,
            },
            $observer.export,
            $observer.coverage, *$observer.checkers,
            $observer.clients.counter(&mut $observer.checkers),
            $observer.reader_copies,
            $observer.consoles,
            $observer.restarts,
            $observer.outages,
            $crate::observer::translation::FollowerFeed {
                following: &mut $observer.following,
                selected: &$observer.selected,
                clients: &mut $observer.clients,
                checkers: &mut $observer.checkers,
                outages: &mut $observer.outages,
            },
            $observer.mirrors,
            $observer.node_events,
            $observer.node_lives,
            $observer.changes,
            $observer.timeline
        )
    };
    (@each $subscriber:ident, $call:expr; $($each:expr),*) => {{
        $({
            let $subscriber = &mut $each;
            let $subscriber = $crate::observer::subscriber::opaque($subscriber);
            $call;
        })*
    }};
}
pub(super) use for_each_subscriber;

/// Hides a subscriber's inherent methods, which would take precedence over trait methods of the same name.
#[inline(always)]
pub(super) fn opaque(subscriber: &mut impl Subscriber) -> &mut impl Subscriber {
    subscriber
}
