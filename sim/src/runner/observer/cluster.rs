//! What the metadata says: partitions that change, controllers that begin, coordinators that move.

use broker_core::event::{ChangeReason, Event, PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use reports::Tone;

use super::{Nodes, Observer};
use crate::world::{ProcId, SimTime, World};

impl Observer {
    /// Keeps the picture of the cluster as it is committed.
    pub(super) fn metadata_event(
        &mut self,
        at: SimTime,
        world: &World,
        proc: ProcId,
        name: &str,
        event: &Event,
    ) {
        match event {
            Event::PartitionChanged { partition, after, reason, .. } => {
                let key = (partition.topic.to_string(), partition.partition);
                let before = self.partitions.get(&key);
                self.damage.partition_changed(&key, before, after, Nodes { world, procs: &self.nodes });
                self.judge.changed(at, partition, before, after);
                self.partition_changes += 1;
                self.partitions_version += 1;
                if after.leader >= 0 {
                    self.stranded.remove(&key);
                } else if *reason == ChangeReason::ConfigChange {
                    self.stranded.insert(key.clone());
                }
                self.partitions.insert(key, PartitionState::clone(after));
            }
            // What an earlier controller committed with its last breath was told by nobody.
            Event::ControllerActivated { .. } => {
                if let Some(node) = world.node(proc) {
                    self.refresh(world, node.image());
                }
            }
            Event::GroupStateChanged { group, to: "PreparingRebalance", .. } => {
                self.rebalancing.insert(group.to_string());
            }
            Event::GroupStateChanged { group, .. } => {
                self.rebalancing.remove(&**group);
            }
            Event::TransactionStateChanged { transactional_id, producer_id, .. } => {
                self.damage.transaction_changed(*producer_id, transactional_id);
            }
            Event::CoordinatorLoaded { partition, .. } => self.coordinator_moved(at, name, partition),
            _ => {}
        }
    }

    /// The features that the cluster has now.
    pub fn features(&mut self, image: &MetadataImage) {
        self.judge.features(image);
    }

    /// A topic was deleted. There may be another one of its name already.
    pub(super) fn topic_gone(&mut self, topic: &str) {
        self.partitions_version += 1;
        self.partitions.retain(|(t, _), _| t != topic);
        self.stranded.retain(|(t, _)| t != topic);
        if let Some(history) = &mut self.group_history {
            history.topic_deleted(topic);
        }
        let judge = &self.judge;
        self.processing.topic_deleted(|place| judge.topic_of(place) == topic);
    }

    fn refresh(&mut self, world: &World, image: &MetadataImage) {
        self.partitions_version += 1;
        for gone in self.judge.controller_activated(Nodes { world, procs: &self.nodes }, image) {
            self.topic_gone(&gone);
        }
        for topic in image.topics.iter() {
            for (partition, p) in &topic.partitions {
                let state = PartitionState {
                    leader: p.leader,
                    leader_epoch: p.leader_epoch,
                    partition_epoch: p.partition_epoch,
                    replicas: p.replicas.to_vec(),
                    isr: p.isr.to_vec(),
                    elr: p.elr.to_vec(),
                    last_known_elr: p.last_known_elr.to_vec(),
                };
                let at = TopicPartition { topic: topic.name.clone(), partition: *partition };
                self.judge.refreshed(&at, &state);
                let key = (topic.name.to_string(), *partition);
                self.damage.partition_changed(
                    &key,
                    self.partitions.get(&key),
                    &state,
                    Nodes { world, procs: &self.nodes },
                );
                self.partitions.insert(key, state);
            }
        }
    }

    /// A broker begins to answer for groups or transactional ids of the scenario.
    fn coordinator_moved(&mut self, at: SimTime, name: &str, partition: &TopicPartition) {
        let topic = partition.topic.to_string();
        let count = self.partitions.range((topic.clone(), 0)..=(topic, i32::MAX)).len() as i32;
        for text in self.coordinated.by(partition, count) {
            self.tell(at, name, text, Tone::Plain);
        }
    }
}
