//! The cluster state that the metadata log has committed, and the changes that subscribers receive.

use broker_core::event::{ChangeReason, Event, PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use wire::sorted::{SortedMap, SortedSet};

use super::Observer;
use super::subscriber::{ClusterChange, PartitionUpdate, Subscriber, for_each_subscriber};
use crate::checkers::suite::Nodes;
use crate::world::{ProcId, SimTime, World};

/// The nodes, partitions and rebalances of one cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// Process of each node, by node id.
    pub nodes: SortedMap<i32, ProcId>,
    /// Committed states by topic and partition.
    pub partitions: SortedMap<(String, i32), PartitionState>,
    /// Number of partition changes so far.
    pub partition_changes: u64,
    /// Incremented on every change to `partitions` in a simulated run, including deletions and a new
    /// controller.
    pub partitions_version: u64,
    /// Partitions that had no leader when a change of `min.insync.replicas` cleared their ELR and their last
    /// known leader. Kafka elects no leader for them without an unclean election
    /// (`scenarios/anomalies/A56.json`).
    pub stranded: SortedSet<(String, i32)>,
    /// Groups whose last reported state is `PreparingRebalance`.
    pub rebalancing: SortedSet<String>,
    /// The highest epoch in which a controller was activated, and that controller.
    latest_controller: Option<(i32, ProcId)>,
}

impl ClusterState {
    /// Returns true for a change that a replaced controller reports after its successor has changed the partition again.
    /// A paused controller does that when it resumes and handles the fetches that commit its last records.
    pub(super) fn is_superseded(&self, proc: ProcId, event: &Event) -> bool {
        let Event::PartitionChanged { partition, after, .. } = event else { return false };
        let known = || self.partitions.get(&(partition.topic.to_string(), partition.partition));
        self.latest_controller.is_some_and(|(_, latest)| latest != proc)
            && known().is_some_and(|known| known.partition_epoch > after.partition_epoch)
    }

    fn commit(&mut self, key: (String, i32), state: &PartitionState, reason: ChangeReason) {
        self.partition_changes += 1;
        self.partitions_version += 1;
        if state.leader >= 0 {
            self.stranded.remove(&key);
        } else if reason == ChangeReason::ConfigChange {
            self.stranded.insert(key.clone());
        }
        self.partitions.insert(key, state.clone());
    }

    fn remove_topic(&mut self, topic: &str) {
        self.partitions_version += 1;
        self.partitions.retain(|(name, _), _| name != topic);
        self.stranded.retain(|(name, _)| name != topic);
    }
}

impl Observer {
    /// Records the cluster's current feature levels.
    pub fn features(&mut self, image: &MetadataImage) {
        self.checkers.features(image);
    }

    /// Applies the deletion of a topic or of records that an event of a node implies. Returns true if the event is about
    /// a replica of a deleted topic.
    ///
    /// This precedes [`Subscriber::on_event`], in which the checkers forget the deleted records.
    pub(super) fn apply_deletions(&mut self, node: i32, event: &Event) -> bool {
        let (of_deleted_topic, deleted) = self.checkers.track_incarnation(node, event);
        if let Some(topic) = deleted {
            self.delete_topic(&topic);
        }
        if let Event::LogStartOffsetAdvanced { partition, from, to, expired: true } = event {
            self.on_records_expired(partition, *from, *to);
        }
        of_deleted_topic
    }

    /// Applies an event of a node to [`ClusterState`].
    pub(super) fn apply_metadata(&mut self, at: SimTime, world: &World, proc: ProcId, event: &Event) {
        match event {
            Event::PartitionChanged { partition, after, reason, .. } => {
                let key = (partition.topic.to_string(), partition.partition);
                let before = self.cluster.partitions.get(&key);
                let nodes = Nodes { world, procs: &self.cluster.nodes };
                let update = PartitionUpdate { partition, key: &key, before, after, nodes };
                let change = ClusterChange::Committed(at, update);
                for_each_subscriber!(self, |subscriber| subscriber.on_change(&change));
                self.cluster.commit(key, after, *reason);
            }
            // The previous controller may have ended before it reported its last commits.
            Event::ControllerActivated { epoch, .. } => {
                self.cluster.latest_controller = self.cluster.latest_controller.max(Some((*epoch, proc)));
                if let Some(node) = world.node(proc) {
                    self.load_image(world, node.image());
                }
            }
            Event::GroupStateChanged { group, to: "PreparingRebalance", .. } => {
                self.cluster.rebalancing.insert(group.to_string());
            }
            Event::GroupStateChanged { group, .. } => {
                self.cluster.rebalancing.remove(&**group);
            }
            _ => {}
        }
    }

    fn delete_topic(&mut self, topic: &str) {
        self.cluster.remove_topic(topic);
        let change = ClusterChange::TopicDeleted(topic);
        for_each_subscriber!(self, |subscriber| subscriber.on_change(&change));
    }

    fn load_image(&mut self, world: &World, image: &MetadataImage) {
        self.cluster.partitions_version += 1;
        for deleted in self.checkers.controller_activated(Nodes { world, procs: &self.cluster.nodes }, image)
        {
            self.delete_topic(&deleted);
        }
        for topic in image.topics.iter() {
            for (index, p) in &topic.partitions {
                let state = PartitionState {
                    leader: p.leader,
                    leader_epoch: p.leader_epoch,
                    partition_epoch: p.partition_epoch,
                    replicas: p.replicas.to_vec(),
                    isr: p.isr.to_vec(),
                    elr: p.elr.to_vec(),
                    last_known_elr: p.last_known_elr.to_vec(),
                };
                let partition = TopicPartition { topic: topic.name.clone(), partition: *index };
                let key = (topic.name.to_string(), *index);
                let change = ClusterChange::Loaded(PartitionUpdate {
                    partition: &partition,
                    key: &key,
                    before: self.cluster.partitions.get(&key),
                    after: &state,
                    nodes: Nodes { world, procs: &self.cluster.nodes },
                });
                for_each_subscriber!(self, |subscriber| subscriber.on_change(&change));
                self.cluster.partitions.insert(key, state);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_older_state_from_a_replaced_controller_is_superseded() {
        let state = |partition_epoch| PartitionState {
            leader: 1,
            leader_epoch: 0,
            partition_epoch,
            replicas: vec![1],
            isr: vec![1],
            elr: Vec::new(),
            last_known_elr: Vec::new(),
        };
        let (replaced, active) = (ProcId(0), ProcId(1));
        let mut cluster = ClusterState { latest_controller: Some((2, active)), ..ClusterState::default() };
        cluster.commit(("t".to_owned(), 0), &state(5), ChangeReason::AlterPartition);
        for (proc, epoch, superseded) in [(replaced, 4, true), (replaced, 5, false), (active, 4, false)] {
            let event = Event::PartitionChanged {
                partition: TopicPartition { topic: "t".into(), partition: 0 },
                before: None,
                after: Box::new(state(epoch)),
                reason: ChangeReason::AlterPartition,
            };
            assert_eq!(cluster.is_superseded(proc, &event), superseded, "{proc:?}, partition epoch {epoch}");
        }
    }
}
