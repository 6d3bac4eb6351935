//! Applies what the metadata log has committed to the state of the cluster, and tells the subscribers.

use broker_core::event::{Event, TopicPartition};
use broker_core::metadata::MetadataImage;
use checkers::suite::Nodes;
use world::{ProcId, SimTime, World};

use super::Observer;
use super::subscriber::{ClusterChange, PartitionUpdate, Subscriber, for_each_subscriber};

impl Observer {
    /// Records the cluster's current feature levels.
    pub fn features(&mut self, image: &MetadataImage) {
        self.checkers.features(image);
    }

    /// Applies the deletion of a topic that an event of a node implies. Returns true if the event is about a replica of a
    /// deleted topic.
    pub(super) fn apply_deletions(&mut self, at: SimTime, node: i32, event: &Event) -> bool {
        let (of_deleted_topic, deleted) = self.checkers.track_incarnation(node, event);
        if let Some(topic) = deleted {
            self.delete_topic(at, &topic);
        }
        of_deleted_topic
    }

    /// Applies an event of a node to [`history::ClusterState`].
    pub(super) fn apply_metadata(&mut self, at: SimTime, world: &World, proc: ProcId, event: &Event) {
        match event {
            Event::PartitionChanged { partition, after, reason, .. } => {
                let key = (partition.topic.to_string(), partition.partition);
                let before = self.cluster.partitions.get(&key);
                let nodes = Nodes { world, procs: &self.cluster.nodes };
                let controller = world.name(proc);
                let update = PartitionUpdate { controller, partition, key: &key, before, after, nodes };
                let change = ClusterChange::Committed(at, update);
                for_each_subscriber!(self, |subscriber| subscriber.on_change(&change));
                self.cluster.commit(key, after, *reason);
            }
            // The previous controller may have ended before it reported its last commits.
            Event::ControllerActivated { epoch, .. } => {
                self.cluster.controller_activated(*epoch, proc);
                if let Some(node) = world.node_view(proc) {
                    self.load_image(world, world.name(proc), node.image());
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

    fn delete_topic(&mut self, at: SimTime, topic: &str) {
        self.outages.on_topic_deleted(at, self.selected, topic);
        self.cluster.remove_topic(topic);
        self.pass_changes_to_mirrors();
        if let Some(mirrors) = &mut self.mirrors {
            mirrors.topic_deleted(self.selected, topic, self.checkers.deleted_topic_id(topic));
        }
        let change = ClusterChange::TopicDeleted(topic);
        for_each_subscriber!(self, |subscriber| subscriber.on_change(&change));
    }

    fn load_image(&mut self, world: &World, controller: &str, image: &MetadataImage) {
        self.cluster.partitions_version += 1;
        for deleted in self.checkers.controller_activated(Nodes { world, procs: &self.cluster.nodes }, image)
        {
            self.delete_topic(world.now(), &deleted);
        }
        for topic in image.topics.iter() {
            for (index, p) in &topic.partitions {
                let state = p.state();
                let partition = TopicPartition { topic: topic.name.clone(), partition: *index };
                let key = (topic.name.to_string(), *index);
                let change = ClusterChange::Loaded(PartitionUpdate {
                    controller,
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
