//! Counts the changes of each [`Input`] of conditions, so that a condition is evaluated only when it may have changed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use broker_core::coordinator::GROUP_TOPIC;
use broker_core::event::Event;
use client::ClientEvent;
use scenario::condition::Input;
use wire::TopicPartition;
use world::{SimEventKind, SimTime};

use super::ClientRole;
use super::node_events::NodeEvents;
use super::subscriber::{ClusterChange, Observed, Subscriber};

/// The number of moved partitions that is kept. A reader that is further behind measures all partitions again.
const MAX_MOVED: usize = 4_096;

#[derive(Clone, Debug, Default)]
pub struct InputChanges {
    /// The number of waits and invariants that read these counts. Without any, nothing is counted.
    readers: u32,
    counts: [u64; Input::NUMBER],
    /// The partitions whose logs or high watermarks have moved lately, the latest last.
    moved: VecDeque<TopicPartition>,
    moved_count: u64,
    /// The partitions with a batch that was sent again, and is not acknowledged yet.
    resent: BTreeSet<TopicPartition>,
    /// The offset after the highest acknowledged batch of each partition.
    acked_ends: BTreeMap<TopicPartition, i64>,
    /// The events since the invariants were last examined, if one of them is about an event.
    pub(crate) new_events: Option<Box<NodeEvents>>,
    /// The groups that have ever existed, and the `client.id`s that have joined one. These are always collected.
    groups: BTreeSet<Arc<str>>,
    members: BTreeSet<Arc<str>>,
}

impl InputChanges {
    pub(crate) fn add_reader(&mut self) {
        if !self.is_read() {
            self.acked_ends.clear();
        }
        self.readers += 1;
        self.mark(Input::Cluster);
    }

    pub(crate) fn remove_reader(&mut self) {
        self.readers = self.readers.checked_sub(1).expect("each reader is removed once");
    }

    #[inline(always)]
    pub(super) fn is_read(&self) -> bool {
        self.readers > 0
    }

    #[inline(always)]
    pub(crate) fn mark(&mut self, input: Input) {
        self.counts[input as usize] += 1;
    }

    /// Returns a number that grows whenever the input changes.
    #[inline(always)]
    pub(crate) fn version(&self, input: Input) -> u64 {
        self.counts[input as usize]
    }

    /// Returns the partitions that have moved since `cursor` was last passed, or `None` if they are no longer known.
    pub(crate) fn moved_since(
        &self,
        cursor: &mut u64,
    ) -> Option<impl Iterator<Item = &TopicPartition> + use<'_>> {
        let new = self.moved_count - std::mem::replace(cursor, self.moved_count);
        let first = self.moved.len().checked_sub(usize::try_from(new).ok()?)?;
        Some(self.moved.range(first..))
    }

    pub(crate) fn has_seen_group(&self, group: &str) -> bool {
        self.groups.contains(group)
    }

    pub(crate) fn has_seen_member(&self, client_id: &str) -> bool {
        self.members.contains(client_id)
    }

    #[inline(never)]
    pub(super) fn on_node_event(&mut self, event: &Event) {
        match event {
            Event::RecordsAppended { partition, as_leader, .. } => {
                self.mark(Input::Replication);
                self.on_move(partition, *as_leader);
            }
            Event::HighWatermarkAdvanced { partition, as_leader: true, .. } => self.on_move(partition, true),
            Event::HighWatermarkAdvanced { .. } | Event::LogFlushed { .. } => {}
            Event::MetadataAppended { .. } | Event::MetadataCommitted { .. } => self.mark(Input::Nodes),
            Event::OffsetsCommitted { .. } => self.mark(Input::Groups),
            Event::BecameLeader { partition, start_offset, .. } => {
                self.mark(Input::Cluster);
                let may_lack_records = self.acked_ends.get(partition).is_none_or(|end| start_offset < end);
                if may_lack_records && !partition.topic.starts_with("__") {
                    self.mark(Input::WholeLogs);
                }
            }
            // These can be as frequent as messages, and change no field by themselves.
            Event::ProduceRefused { .. }
            | Event::FetchFailed { .. }
            | Event::ClientThrottled { .. }
            | Event::AuthorizationDenied(_)
            | Event::TransactionStateChanged { .. }
            | Event::TransactionMarkerAppended { .. } => self.mark(Input::Events),
            _ => self.mark(Input::Cluster),
        }
    }

    fn on_move(&mut self, partition: &TopicPartition, is_leader: bool) {
        if is_leader {
            self.mark(Input::Offsets);
        }
        if is_leader && &*partition.topic == GROUP_TOPIC {
            self.mark(Input::Groups);
        }

        if self.moved.len() == MAX_MOVED {
            self.moved.pop_front();
        }
        self.moved.push_back(partition.clone());
        self.moved_count += 1;
    }

    #[inline(never)]
    fn count_client_event(&mut self, event: &ClientEvent) {
        match event {
            ClientEvent::MessagesMade { .. } | ClientEvent::BatchSent { .. } => self.mark(Input::Sends),
            ClientEvent::Polled(_) => self.mark(Input::Reads),
            _ => self.mark(Input::Outcomes),
        }

        match event {
            ClientEvent::BatchRetried { partition, .. } => {
                self.resent.insert(partition.clone());
                self.mark(Input::Resends);
            }
            ClientEvent::BatchAcked { partition, base_offset, records, .. } => {
                if self.resent.remove(partition) {
                    self.mark(Input::Resends);
                }
                // With `acks=0`, a batch has no offset.
                let end = if *base_offset < 0 { i64::MAX } else { base_offset + records.len() as i64 };
                match self.acked_ends.get_mut(partition) {
                    Some(known) => *known = end.max(*known),
                    None => _ = self.acked_ends.insert(partition.clone(), end),
                }
            }
            _ => {}
        }
    }
}

impl Subscriber for InputChanges {
    fn on_event(&mut self, event: &Observed<'_>) {
        let kind = &event.sim_event.kind;
        match kind {
            SimEventKind::Node(Event::GroupStateChanged { group, .. }) => {
                _ = self.groups.insert(group.clone())
            }
            SimEventKind::Node(Event::GroupMemberJoined { client_id, .. }) => {
                self.members.insert(client_id.clone());
            }
            _ => {}
        }
        if !self.is_read() {
            return;
        }

        self.new_events.on_event(event);
        match kind {
            SimEventKind::Node(node_event) => self.on_node_event(node_event),
            SimEventKind::Client(client_event) => self.count_client_event(client_event),
            SimEventKind::Proc(_) | SimEventKind::Disk(_) | SimEventKind::BitFlipped { .. } => {
                self.mark(Input::Cluster)
            }
            // The counts of a program come from its frames and its output.
            _ => [Input::Output, Input::Sends, Input::Outcomes, Input::Reads]
                .into_iter()
                .for_each(|it| self.mark(it)),
        }
    }

    fn on_change(&mut self, change: &ClusterChange<'_>) {
        if self.is_read() {
            self.new_events.on_change(change);
        }
    }

    #[inline(always)]
    fn on_client_event(&mut self, _: SimTime, _: ClientRole, event: &ClientEvent) {
        if self.is_read() {
            self.count_client_event(event);
        }
    }
}
