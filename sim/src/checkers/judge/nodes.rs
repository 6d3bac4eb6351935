//! What nodes tell, and what happens to their processes and disks.

use std::sync::Arc;

use broker_core::event::{Event, PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use broker_core::node::Node;
use wire::sorted::SortedMap;

use super::Judge;
use crate::checkers::quorum::flushed_before_counted::Voter;
use crate::checkers::raise::MIN_ISR;
use crate::checkers::replicas::replication_quorum_superset::LeaderIsr;
use crate::checkers::replicas::was_unclean;
use crate::checkers::{Breach, Checker, Excuse, Subject};
use crate::world::{ProcEvent, ProcId, SimTime, World};

/// The nodes of the scenario, each by its id, as they are now.
#[derive(Clone, Copy)]
pub struct Nodes<'a> {
    /// Where their processes live.
    pub world: &'a World,
    /// Their processes.
    pub procs: &'a SortedMap<i32, ProcId>,
}

impl<'a> Nodes<'a> {
    /// A node, if it runs.
    pub fn get(self, id: i32) -> Option<&'a Node> {
        self.world.node(*self.procs.get(&id)?)
    }

    /// The brokers whose registered process is the one that runs.
    fn registered_and_running(self, image: &MetadataImage) -> Vec<i32> {
        let runs = |id: &i32| {
            let registered = image.broker(*id).map(|known| known.incarnation_id);
            registered.is_some() && registered == self.get(*id).and_then(Node::incarnation_id)
        };
        self.procs.keys().copied().filter(runs).collect()
    }
}

impl Judge {
    /// Whether a node speaks of a topic that is gone, and which one is gone since it spoke.
    pub fn speaks_of(&mut self, id: i32, event: &Event) -> (bool, Option<Arc<str>>) {
        let gone = self.incarnations.hear(id, event);
        if let Some(topic) = &gone {
            self.topic_gone(topic);
        }
        (self.incarnations.is_past(id, event), gone)
    }

    /// A topic was deleted. There may be another one of its name already.
    fn topic_gone(&mut self, topic: &Arc<str>) {
        self.replicas.topic_deleted(topic);
        self.groups.topic_deleted(topic);
        self.positions.topic_deleted(topic, &self.history);
        self.transactions.topic_deleted(topic, &self.history);
        self.history.topic_deleted(topic);
        self.promise.topic_deleted(topic);
    }

    /// Hears that a log has grown, or that its high watermark has moved: only the invariants of replicas care. Whether
    /// one of them is broken.
    #[inline(always)]
    pub fn replication(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) -> bool {
        if !self.unchecked && !self.incarnations.is_past(id, event) {
            self.look_at_settings(nodes);
            self.replicas.hear(id, event);
        }
        self.replicas.is_broken()
    }

    /// Hears what a node said of something that is there.
    pub fn node_event(&mut self, nodes: Nodes<'_>, id: i32, event: &Event) {
        self.look_at_settings(nodes);
        if !self.unchecked {
            self.replicas.hear(id, event);
            self.quorum.hear(id, event);
            match event {
                Event::OffsetsCommitted { group, offsets }
                    if self.replicas.coordinates_no_more(id, group) =>
                {
                    self.groups.committed_late(group, offsets);
                }
                Event::MetadataCommitted { high_watermark } => {
                    self.metadata_committed(nodes, id, *high_watermark)
                }
                Event::BrokerRegistered { broker, broker_epoch, .. } => {
                    self.registered(nodes, id, *broker, *broker_epoch)
                }
                _ => self.groups.hear(event),
            }
            for anew in self.groups.take_anew() {
                self.promise.begins_anew(&anew.group, &anew.topic, anew.excuse);
            }
        }
        match event {
            Event::ConfigChanged { resource, name, value } => {
                let topic = resource.strip_prefix("topic ");
                let wide = (&**resource == "broker default").then_some("");
                if let Some(whose) = topic.or(wide).filter(|_| &**name == MIN_ISR) {
                    self.promise.raise.changed(whose, value.as_deref());
                    self.asked = None;
                }
                if let Some(topic) = topic {
                    self.promise.setting(Some(topic), name, value.as_deref().unwrap_or(""), false);
                }
            }
            Event::LogStartOffsetAdvanced { partition, to, .. } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.history.log_start(at, *to);
                self.transactions.log_start(at, *to);
            }
            Event::LogCleaningBegan { partition, up_to: first_dirty }
            | Event::LogCleaned { partition, first_dirty, .. } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.history.cleaned(at, *first_dirty);
                let (now, at) = (nodes.world.now(), partition);
                self.promise.absence.cleaned(now, &at.topic, at.partition, id, *first_dirty);
            }
            Event::TransactionStateChanged { transactional_id, producer_id, .. } => {
                self.transactions.producer(transactional_id, *producer_id);
            }
            Event::TransactionMarkerAppended { partition, producer_id, commit, offset, .. }
                // One that does not know yet that it leads no more appends what its log will lose again.
                if !partition.topic.starts_with("__") && !self.replicas.was_succeeded(id, partition) =>
            {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.transactions.marker(at, *producer_id, *offset, *commit);
            }
            _ => {}
        }
    }

    /// The controller committed a partition's state. An election of somebody who was neither in sync nor eligible changes
    /// what is promised, and so does how many replicas there are.
    pub fn changed(
        &mut self,
        at: SimTime,
        partition: &TopicPartition,
        before: Option<&PartitionState>,
        after: &PartitionState,
    ) {
        let topic = &partition.topic;
        self.promise.replicas(topic, after.replicas.len());
        let Some(before) = before else { return };
        self.promise.absence.changed(at, topic, partition.partition, before, after);
        self.promise.returned.changed(topic, partition.partition, before, after);
        if was_unclean(before, after) {
            self.promise.unclean_election(topic);
        }
    }

    /// Which brokers have heard of settings that were changed. Once all have, only one that starts again may not.
    #[inline]
    fn look_at_settings(&mut self, nodes: Nodes<'_>) {
        if self.asked == Some(nodes.world.comings()) && !self.is_asking_around() {
            return;
        }
        self.ask_around(nodes);
    }

    #[cold]
    #[inline(never)]
    fn ask_around(&mut self, nodes: Nodes<'_>) {
        self.asked = Some(nodes.world.comings());
        if self.promise.raise.any() {
            let running = nodes.procs.keys().filter_map(|id| Some((*id, nodes.get(*id)?)));
            self.promise.raise.look(nodes.world.now(), running);
        }
    }

    /// Whether each step may change what brokers know of changed settings: while they hear of one.
    pub fn is_asking_around(&self) -> bool {
        self.promise.raise.is_spreading()
    }

    /// Whether a leader commits by a `min.insync.replicas` that was raised without its knowing. Then an eligible replica
    /// may lack what is committed now, and whatever is lost of that later has the same reason.
    pub(super) fn committed_too_early(&mut self, breach: &Breach) -> Option<Excuse> {
        let Subject::Partition(topic, partition) = &breach.subject else { return None };
        let eligible = breach.checker == Checker::LeaderCandidateCompleteness;
        if !eligible && breach.checker != Checker::ReplicationQuorumSuperset {
            return None;
        }
        let (leader, end) = self.replicas.led(topic, *partition)?;
        if !self.promise.raise.is_unheard(topic, leader) {
            return None;
        }
        if let Some(first) = breach.offset.filter(|_| eligible) {
            self.promise.raise.raced(topic, *partition, first, end);
        }
        Some(Excuse::MinIsrRaised)
    }

    /// What a leader of the quorum commits is compared with what the other voters have flushed.
    fn metadata_committed(&mut self, nodes: Nodes<'_>, id: i32, high_watermark: i64) {
        let Some(raft) = nodes.get(id).map(|node| node.raft()).filter(|raft| raft.is_leader()) else {
            return;
        };
        let voter = |id: i32| Voter {
            id,
            log: nodes.get(id).map(|node| (node.raft().log_end_offset(), node.raft().log().recovery_point())),
        };
        let voters: Vec<Voter> = raft.voters().ids().map(voter).collect();
        self.quorum.leader_committed(id, high_watermark, &voters, raft.kraft_version() > 0);
    }

    fn registered(&mut self, nodes: Nodes<'_>, controller: i32, broker: i32, epoch: i64) {
        let Some(image) = nodes.get(controller).map(|node| node.image()) else { return };
        let this = image.broker(broker).is_some_and(|known| known.epoch == epoch);
        if this && nodes.registered_and_running(image).contains(&broker) {
            self.replicas.own_registration(broker);
        }
    }

    /// The features that the cluster has now.
    pub fn features(&mut self, image: &MetadataImage) {
        let features = &image.features;
        self.promise.features(features.elr_enabled(), features.level("transaction.version"));
        self.replicas.eligible_leader_replicas(features.elr_enabled());
    }

    /// What an earlier controller committed with its last breath was told by nobody: the topics that are gone.
    pub fn controller_activated(&mut self, nodes: Nodes<'_>, image: &MetadataImage) -> Vec<Arc<str>> {
        let topics = image.topics.iter().map(|topic| (&topic.name, topic.id));
        let gone = self.incarnations.refreshed(topics);
        gone.iter().for_each(|topic| self.topic_gone(topic));
        for broker in nodes.registered_and_running(image) {
            self.replicas.registered_unheard(broker);
        }
        gone
    }

    /// A partition's state, as a new controller knows it.
    pub fn refreshed(&mut self, at: &TopicPartition, state: &PartitionState) {
        self.replicas.refreshed(at, state);
    }

    /// Once all that happened is heard, what leaders take to be in sync is asked of them, if anything has changed.
    #[inline]
    pub fn compare_isrs(&mut self, nodes: Nodes<'_>) -> bool {
        self.look_at_settings(nodes);
        if !self.replicas.has_touched() {
            return false;
        }
        self.compare_touched(nodes)
    }

    #[cold]
    #[inline(never)]
    fn compare_touched(&mut self, nodes: Nodes<'_>) -> bool {
        let incarnations = &self.incarnations;
        self.replicas.compare(|broker, at| {
            // Who still leads a topic that is gone says nothing of the next one of its name, whose epochs begin anew.
            if !incarnations.is_present(broker, at) {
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

    /// Something happened to a node's process or disk; `lied`: its host's syncs had said that they were done, and were not.
    pub fn node_process(&mut self, id: i32, event: &ProcEvent, lied: bool) {
        self.replicas.process_event(id, event);
        match event {
            ProcEvent::Running => self.quorum.process_started(id),
            ProcEvent::Killed | ProcEvent::Exited { .. } | ProcEvent::Halted { .. } => {
                self.replicas.process_gone(id);
                self.promise.renumbered.ended(id);
            }
            ProcEvent::PowerLost { .. } => {
                self.replicas.process_gone(id);
                self.promise.renumbered.ended(id);
                self.replicas.disk_lost(id, false);
                self.quorum.power_lost(id);
                self.promise.power_lost(id, lied);
            }
            ProcEvent::Wiped => {
                self.replicas.disk_lost(id, true);
                self.quorum.wiped(id);
                self.promise.wiped(id);
            }
            ProcEvent::Restored { .. } => {
                self.replicas.disk_replaced(id);
                self.quorum.wiped(id);
                self.promise.stale_disk(id);
            }
            _ => {}
        }
    }

    /// A bit of a node's file is no longer what was written.
    pub fn bit_flipped(&mut self, id: i32) {
        self.promise.bit_flipped(id);
        self.replicas.rotten(id);
        self.quorum.disk_lost(id);
    }
}
