//! Passes the events of nodes to the checkers and to the evidence.

use std::sync::Arc;

use account::ledger::Removal;
use broker_core::event::{ConfigResource, Event, PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use broker_core::node::Node;
use wire::sorted::SortedMap;
use world::{NodeView, ProcId, World};

use super::Checkers;
use crate::evidence::Exemption;
use crate::evidence::min_isr_changes::MIN_ISR;
use crate::quorum::flushed_before_counted::Voter;
use crate::replicas::replication_quorum_superset::LeaderIsr;
use crate::transactions::Branch;
use crate::{Checker, Detail, ExemptionKind, Subject, Violation};

/// A view of the scenario's nodes, by id.
#[derive(Clone, Copy)]
pub struct Nodes<'a> {
    pub world: &'a World,
    /// The process of each node.
    pub procs: &'a SortedMap<i32, ProcId>,
}

impl<'a> Nodes<'a> {
    /// Returns the view of a node if it is running.
    pub fn view(self, id: i32) -> Option<&'a dyn NodeView> {
        self.world.node_view(*self.procs.get(&id)?)
    }

    /// Returns one of Highwater's nodes if it is running.
    pub fn get(self, id: i32) -> Option<&'a Node> {
        self.world.node(*self.procs.get(&id)?)
    }

    /// Returns the brokers whose running process is the registered one.
    fn registered_and_running(self, image: &MetadataImage) -> Vec<i32> {
        let is_running = |id: &i32| {
            let registered = image.broker(*id).map(|known| known.incarnation_id);
            registered.is_some() && registered == self.view(*id).and_then(NodeView::incarnation_id)
        };
        self.procs.keys().copied().filter(is_running).collect()
    }
}

impl Checkers {
    /// Tracks topic incarnations. Returns whether the event [is stale](Checkers::is_stale_event), and the name of a topic
    /// whose deletion it reveals.
    pub fn track_incarnation(&mut self, id: i32, event: &Event) -> (bool, Option<Arc<str>>) {
        if let Event::LogOpened { partition, .. } = event
            && self.incarnations.holds_deleted(id, partition)
        {
            self.deletions.replaced(&partition.topic, self.replicas.clock.now);
        }
        let deleted = self.incarnations.on_event(id, event);
        match &deleted {
            Some(topic) if matches!(event, Event::TopicDeleted { .. }) => self.on_topic_deleted(topic, None),
            Some(topic) => self.on_topic_vanished(topic),
            None => {}
        }

        if let Event::LogOpened { partition, .. } = event
            && self.incarnations.holds_stray(id, partition)
        {
            self.replicas.stray_log_opened(id, partition);
        }
        (self.track_stale_event(id, event), deleted)
    }

    /// Returns whether an event is about a replica of a deleted topic, or one with a damaged topic id.
    #[inline(always)]
    pub fn is_stale_event(&self, id: i32, event: &Event) -> bool {
        self.incarnations.is_stale_event(id, event)
    }

    /// Like [`Checkers::is_stale_event`], and records appends to such a replica.
    #[inline(always)]
    fn track_stale_event(&mut self, id: i32, event: &Event) -> bool {
        let stale = self.incarnations.is_stale_event(id, event);
        if stale && let Event::RecordsAppended { partition, log_end_offset, batches, as_leader, .. } = event {
            self.deletions.appended(partition, *log_end_offset, self.replicas.clock.moment());
            if *as_leader {
                self.on_append_to_deleted_topic(partition, batches);
            }
        }
        stale
    }

    /// Handles a topic that is gone without an event. Either a controller has ended before it reported the deletion, or the
    /// quorum has lost the topic.
    fn on_topic_vanished(&mut self, topic: &Arc<str>) {
        let since = self.replicas.partitions(topic).iter().map(|partition| partition.opened_at).min();
        let metadata_loss =
            self.voters.lost_topic_exemption(topic, since.unwrap_or_default(), &self.replicas.clock);
        self.on_topic_deleted(topic, metadata_loss);
    }

    /// Handles the end of a topic. A new topic of the same name may exist already.
    pub(super) fn on_topic_deleted(&mut self, topic: &Arc<str>, metadata_loss: Option<Exemption>) {
        self.inspect_batches_of_commands(|_| true);
        self.close_topic(topic, metadata_loss.as_ref());

        let partitions = self.replicas.partitions(topic);
        let ends = partitions.iter().map(|partition| partition.highest_offset());
        let topic_id = partitions.iter().map(|partition| partition.topic_id).max().unwrap_or_default();
        self.deletions.deleted(topic, topic_id, ends, self.replicas.clock.moment(), metadata_loss);
        self.replicas.topic_deleted(topic);
        self.groups.topic_deleted(topic);
        self.expiries.topic_deleted(topic);
        self.positions.topic_deleted(topic, &self.history);
        self.transactions.topic_deleted(topic, &self.history);
        self.history.topic_deleted(topic);
        self.min_isr_changes.topic_deleted(topic);
        self.settings.topic_deleted(topic);
    }

    /// Fast path for appends and high watermark changes, which only the replica invariants need. Returns true
    /// if one of them is violated.
    #[inline(always)]
    pub fn on_replication_event(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) -> bool {
        if !self.unchecked && !self.track_stale_event(id, event) {
            self.poll_settings(nodes);
            self.replicas.on_event(id, event);
        }
        self.replicas.has_violations()
    }

    /// Handles a node's event that does not concern a deleted topic.
    pub fn on_node_event(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) {
        self.poll_settings(nodes);
        if let Event::LogStartOffsetAdvanced { partition, to, expired, .. } = event {
            self.on_log_start(id, partition, *to, *expired);
        }
        if !self.unchecked {
            self.check(nodes, id, event);
        }
        self.follow_commits(nodes, id, event);
        match event {
            Event::ConfigChanged { resource, name, value } => {
                let target = match resource {
                    ConfigResource::Topic(topic) => Some(&**topic),
                    ConfigResource::BrokerDefault => Some(""),
                    ConfigResource::Broker(_) | ConfigResource::Other(_) => None,
                };
                if let Some(target) = target.filter(|_| &**name == MIN_ISR) {
                    self.min_isr_changes.changed(target, value.as_deref());
                    self.polled_generation = None;
                }
                self.settings.changed(resource, name, value.as_deref(), self.replicas.written_topics());
                self.forget_unrecognizable_batches();
            }
            Event::LogStartOffsetAdvanced { partition, to, .. } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.history.log_start(at, *to);
                self.forget_removed(partition, at);
            }
            Event::LogCleaningBegan { partition, up_to: first_dirty }
            | Event::LogCleaned { partition, first_dirty, .. } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                // Look now, because a later cleaning makes the checkers forget these batches.
                self.inspect_batches_of_commands(|other| other == at);
                let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
                let has = |offset, epoch| model.is_some_and(|model| model.replica_has(id, offset, epoch));
                self.history.replica_cleaned(at, *first_dirty, has);
                if matches!(event, Event::LogCleaned { .. }) {
                    self.ledger.book_mut(at).topic.cleaned.insert(id, *first_dirty);
                }
                let (now, at) = (nodes.world.now(), partition);
                self.out_of_isr.on_cleaned(now, &at.topic, at.partition, id, *first_dirty);
            }
            Event::LogTruncated { partition, to, .. } => {
                self.on_log_replaced(id, partition, |start| start.min(*to));
                self.on_truncated(id, partition, *to);
            }
            Event::LogOpened { partition, log_start_offset, log_end_offset, .. } => {
                self.on_log_replaced(id, partition, |_| *log_start_offset);
                self.on_opened(id, partition, *log_end_offset);
            }
            Event::OffsetsCommitted { group, offsets } => {
                for (partition, offset) in offsets {
                    if let Some(at) = self.history.find(&partition.topic, partition.partition) {
                        self.ledger.book_mut(at).readers.committed(group, *offset);
                    }
                }
            }
            Event::TransactionStateChanged { transactional_id, producer_id, .. } => {
                self.transactions.producer(transactional_id, *producer_id);
            }
            Event::TransactionMarkerAppended { partition, producer_id, commit, offset, .. }
                if !partition.topic.starts_with("__") =>
            {
                self.on_marker(id, partition, *producer_id, *offset, *commit);
            }
            _ => {}
        }
    }

    fn on_marker(
        &mut self,
        broker: i32,
        partition: &TopicPartition,
        producer_id: i64,
        offset: i64,
        commits: bool,
    ) {
        let at = self.history.partition(&partition.topic, partition.partition);
        let replica = self.model(at).and_then(|model| model.replicas.get(&broker));
        let epoch = replica.and_then(|replica| replica.leader_epoch).unwrap_or(-1);
        // A deposed leader that has not noticed yet appends markers that it will probably truncate.
        let is_dropped = self.replicas.is_deposed(broker, partition);
        self.transactions.marker(at, producer_id, offset, commits, Branch { epoch, is_dropped });

        if !is_dropped {
            self.decide_removed(at, producer_id, commits);
            self.earlier.transaction_ended(partition, producer_id);
        }
    }

    /// Handles a truncation. After an unclean election, it can take records that have replaced earlier ones.
    fn on_truncated(&mut self, broker: i32, partition: &TopicPartition, to: i64) {
        let Some(at) = self.history.find(&partition.topic, partition.partition) else { return };
        let topic = &mut self.ledger.book_mut(at).topic;
        let Some(cleaned) = topic.cleaned.get_mut(&broker).filter(|cleaned| **cleaned > to) else { return };

        if !self.history.has_seen_all_dropped(at, to..std::mem::replace(cleaned, to)) {
            let replaced = topic.replaced_blindly.get_or_default(broker);
            *replaced = to.max(*replaced);
        }
    }

    /// Handles a log that was opened. A disk fault may have taken what the broker had compacted.
    fn on_opened(&mut self, broker: i32, partition: &TopicPartition, log_end: i64) {
        let Some(at) = self.history.find(&partition.topic, partition.partition) else { return };
        let topic = &mut self.ledger.book_mut(at).topic;
        for offset in
            [topic.cleaned.get_mut(&broker), topic.replaced_blindly.get_mut(&broker)].into_iter().flatten()
        {
            *offset = log_end.min(*offset);
        }
    }

    /// Handles a log that was truncated or opened. `new_start` gives its log start offset from the previous one.
    fn on_log_replaced(
        &mut self,
        broker: i32,
        partition: &TopicPartition,
        new_start: impl FnOnce(i64) -> i64,
    ) {
        let Some(at) = self.history.find(&partition.topic, partition.partition) else { return };
        let (start, _) =
            self.ledger.book_mut(at).topic.log_starts.entry(broker).or_insert((0, Removal::Retention));
        *start = new_start(*start);

        if self.replicas.any_drop {
            self.lose_stranded_without_copy(at);
        }
    }

    /// Passes an event to the invariants of replicas, of the quorum and of groups.
    fn check(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) {
        if let Event::PartitionChanged { partition, after, .. } = event {
            self.check_for_lost_metadata(partition, after);
        }
        self.replicas.on_event(id, event);
        self.voters.on_event(id, event, self.replicas.clock.now);
        self.quorum.on_event(id, event);
        self.expiries.on_event(id, event, &self.replicas.clock);
        match event {
            Event::Started { .. } => {
                self.loading.insert(id);
                self.loaded.remove(&id);
            }
            Event::BecameLeader { partition, .. } => self.on_takeover(partition),
            Event::LogDirOffline { .. } => {
                let view = nodes.view(id);
                let is_open =
                    |at: &TopicPartition| view.is_some_and(|it| it.log(&at.topic, at.partition).is_some());
                self.replicas.log_dir_failed(id, is_open);
            }
            Event::OffsetsCommitted { group, offsets } if self.replicas.is_deposed_coordinator(id, group) => {
                self.groups.committed_late(group, offsets);
            }
            // The current coordinator may still have this member.
            Event::GroupMemberLeft { group, .. } if self.replicas.is_deposed_coordinator(id, group) => {}
            Event::MetadataCommitted { high_watermark } => {
                self.metadata_committed(nodes, id, *high_watermark)
            }
            Event::BrokerRegistered { broker, broker_epoch, .. } => {
                self.registered(nodes, id, *broker, *broker_epoch)
            }
            _ => self.groups.on_event(event),
        }
        for reset in self.groups.take_resets() {
            let verb =
                if reset.kind == ExemptionKind::OffsetsExpired { "expired" } else { "were reset or deleted" };
            let event = format!("The committed offsets of {} {verb}", reset.topic);
            self.reread(reset.group, reset.topic, reset.kind, &event);
        }
    }

    /// Polls which brokers have applied changed settings. Once all have, only a restarted broker can be
    /// outdated again.
    #[inline]
    fn poll_settings(&mut self, nodes: Nodes<'_>) {
        if self.polled_generation == Some(nodes.world.process_generation()) && !self.config_change_pending() {
            return;
        }
        self.poll_settings_slow(nodes);
    }

    #[cold]
    #[inline(never)]
    fn poll_settings_slow(&mut self, nodes: Nodes<'_>) {
        self.polled_generation = Some(nodes.world.process_generation());
        if self.min_isr_changes.has_changes() {
            let running = nodes.procs.keys().filter_map(|id| Some((*id, nodes.view(*id)?.image())));
            self.min_isr_changes.poll(nodes.world.now(), running);
        }
    }

    /// Returns true while a configuration change is propagating, so that any step may change a broker's view
    /// of it.
    pub fn config_change_pending(&self) -> bool {
        self.min_isr_changes.is_propagating()
    }

    /// Returns an exemption if the leader is committing under a `min.insync.replicas` that has since been
    /// raised. An eligible replica may then lack the committed records, and a later loss of them has the same
    /// cause.
    pub(super) fn committed_too_early(&mut self, violation: &Violation) -> Option<Exemption> {
        let Subject::Partition(topic, partition) = &violation.subject else { return None };
        let eligible = violation.checker == Checker::LeaderCandidateCompleteness;
        if !eligible && violation.checker != Checker::ReplicationQuorumSuperset {
            return None;
        }
        // A leader waits for the whole ISR with any value of the setting.
        if eligible
            && let Detail::Replica(node) = violation.detail
            && self.replicas.is_in_isr(node, topic, *partition)
        {
            return None;
        }

        let (leader, end) = self.replicas.leader_and_committed_end(topic, *partition)?;
        // A leader that has restarted lacks every setting until it has metadata, but commits nothing.
        if !self.replicas.acts_as_leader(leader, topic, *partition)
            || !self.min_isr_changes.may_be_too_low(topic, leader)
        {
            return None;
        }
        if let Some(first) = violation.offset.filter(|_| eligible) {
            self.min_isr_changes.raced(topic, *partition, first, end);
        }
        let evidence =
            format!("The leader, broker-{leader}, had not applied the new min.insync.replicas yet.");
        Some(ExemptionKind::MinIsrRaised.because(evidence))
    }

    /// Compares the quorum leader's high watermark with what the voters have flushed.
    fn metadata_committed(&mut self, nodes: Nodes<'_>, id: i32, high_watermark: i64) {
        let Some(raft) = nodes.get(id).map(|node| node.raft()).filter(|raft| raft.is_leader()) else {
            return;
        };
        let voter = |id: i32| Voter {
            id,
            log: nodes.get(id).map(|node| (node.raft().log_end_offset(), node.raft().log().recovery_point())),
        };
        let voters: Vec<Voter> = raft.voters().ids().map(voter).collect();
        if voters.len() == 1 {
            self.voters.committed_alone(high_watermark);
        }
        self.quorum.leader_committed(id, high_watermark, &voters, raft.kraft_version() > 0);
    }

    fn registered(&mut self, nodes: Nodes<'_>, controller: i32, broker: i32, epoch: i64) {
        let Some(image) = nodes.view(controller).map(|node| node.image()) else { return };
        let is_current = image.broker(broker).is_some_and(|known| known.epoch == epoch);
        if is_current && nodes.registered_and_running(image).contains(&broker) {
            self.replicas.on_current_process_registered(broker);
        }
    }

    /// Records the cluster's current features.
    pub fn features(&mut self, image: &MetadataImage) {
        let features = &image.features;
        let now = self.replicas.clock.now;
        self.settings.features(features.elr_enabled(), features.level("transaction.version"), now);
        self.replicas.set_elr_enabled(features.elr_enabled());
    }

    /// Catches up with changes that the previous controller committed without emitting an event. Returns the
    /// deleted topics.
    pub fn controller_activated(&mut self, nodes: Nodes<'_>, image: &MetadataImage) -> Vec<Arc<str>> {
        let topics = image.topics.iter().map(|topic| (&topic.name, topic.id));
        let deleted = self.incarnations.refresh(topics);
        deleted.iter().for_each(|topic| self.on_topic_vanished(topic));
        self.settings.refresh(image, &self.replicas.written_topics().collect::<Vec<_>>());
        for broker in nodes.registered_and_running(image) {
            self.replicas.on_registered_without_event(broker);
        }
        deleted
    }

    /// Applies a partition's state from a new controller's image.
    pub fn refresh_partition(&mut self, at: &TopicPartition, state: &PartitionState) {
        self.check_for_lost_metadata(at, state);
        let known =
            self.replicas.partitions(&at.topic).get(at.partition as usize).and_then(|p| p.state.as_ref());
        if let Some(before) = known.filter(|known| known.partition_epoch < state.partition_epoch).cloned() {
            self.on_partition_change(self.replicas.clock.now, at, Some(&before), state);
        }
        self.replicas.refresh(at, state);
    }

    /// Compares the leaders' ISRs with the controller's if either has changed. Called after all events of a
    /// step have been handled.
    #[inline]
    pub fn compare_isrs(&mut self, nodes: Nodes<'_>) -> bool {
        self.poll_settings(nodes);
        if !self.replicas.has_pending_comparisons() && self.loading.is_empty() {
            return false;
        }
        self.compare_changed_isrs(nodes)
    }

    #[cold]
    #[inline(never)]
    fn compare_changed_isrs(&mut self, nodes: Nodes<'_>) -> bool {
        self.finish_loading(nodes);
        self.replicas.check_metadata(|controller| Some(nodes.view(controller)?.image()));
        let incarnations = &self.incarnations;
        self.replicas.compare(|broker, at| {
            // The leader of a deleted topic is irrelevant to the new topic of that name, whose epochs
            // restart.
            if !incarnations.is_current(broker, at) {
                return None;
            }
            let view = nodes.get(broker)?.replicas()?.partition(&at.topic, at.partition)?;
            let isr = view.isr_state?;
            let mut maximal: Vec<i32> = view.followers.iter().map(|f| f.id).chain([broker]).collect();
            maximal.retain(|id| isr.maximal_contains(*id));
            Some(LeaderIsr {
                leader_epoch: view.leader_epoch,
                committed: isr.committed.to_vec(),
                maximal,
                pending: isr.pending.is_some(),
                min_isr: view.effective_min_isr,
            })
        });
        true
    }

    /// Checks the brokers that have finished loading for missing logs.
    fn finish_loading(&mut self, nodes: Nodes<'_>) {
        let is_loading = |id: i32| nodes.view(id).is_none_or(NodeView::is_loading);
        let loaded: Vec<i32> = self.loading.iter().copied().filter(|id| !is_loading(*id)).collect();
        for id in loaded {
            self.loading.remove(&id);
            self.loaded.insert(id);
            self.replicas.logs_loaded(id);
        }
    }
}
