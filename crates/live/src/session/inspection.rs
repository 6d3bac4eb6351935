//! The state of the cluster at one moment, read from the nodes themselves.
//!
//! Unlike admin requests, this works with nodes that are paused or cut off, and changes nothing: a request about a group
//! would create `__consumer_offsets`.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::coordinator::group::GroupView;
use broker_core::event::{PartitionState, TopicPartition};
use broker_core::metadata::{MetadataImage, PartitionRegistration, TopicImage};
use broker_core::node::Node;
use broker_core::replica::{ReplicaRole, ReplicaView};
use sim::runner::steps::evaluate::QuorumView;
use wire::sorted::SortedMap;

use super::engine::Engine;
use super::error::StepError;
use crate::lock;

/// The time after which a node is left out. It responds between two inputs, but not while it recovers its logs.
pub(super) const TIMEOUT: Duration = Duration::from_secs(1);

/// The groups that an inspection reads.
#[derive(Clone, Debug)]
pub(super) enum Groups {
    Named(Vec<String>),
    All,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Replica {
    pub is_leader: bool,
    pub log_start: i64,
    pub log_end: i64,
    pub high_watermark: i64,
}

#[derive(Debug)]
pub(super) struct NodeSnapshot {
    pub cluster_id: String,
    pub image: MetadataImage,
    /// Empty unless replicas were asked for.
    pub replicas: BTreeMap<TopicPartition, Replica>,
    /// With the epoch of the coordinator.
    groups: BTreeMap<String, (i32, GroupView)>,
    /// `None` for a broker.
    quorum: Option<QuorumView>,
    is_active_controller: bool,
}

#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// The newest committed metadata.
    pub image: MetadataImage,
    /// The nodes that have responded, by id.
    pub nodes: BTreeMap<i32, NodeSnapshot>,
}

impl Snapshot {
    /// Reads only the metadata and the quorum.
    pub(super) fn of_metadata(engine: &Engine) -> Snapshot {
        Snapshot::take(engine, false, Groups::Named(Vec::new()))
    }

    pub(super) fn take(engine: &Engine, with_replicas: bool, groups: Groups) -> Snapshot {
        let read = move |node: &Node| (node.config().node_id, read_node(node, with_replicas, &groups));
        Snapshot::of_nodes(engine, engine.cluster.inspect(TIMEOUT, read).into_iter().flatten().collect())
    }

    pub(super) fn of_nodes(engine: &Engine, nodes: BTreeMap<i32, NodeSnapshot>) -> Snapshot {
        // After a power loss, the active controller may have less metadata than was seen before.
        let has_controller = nodes.values().any(|node| node.is_active_controller);
        let mut last = lock(&engine.last_image);
        let newest = nodes.values().map(|node| &node.image).max_by_key(|image| image.offset);
        if let Some(newest) = newest.filter(|newest| has_controller || newest.offset > last.offset) {
            last.clone_from(newest);
        }
        Snapshot { image: last.clone(), nodes }
    }

    pub(super) fn partitions(&self) -> SortedMap<(String, i32), PartitionState> {
        let state = |partition: &PartitionRegistration| PartitionState {
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            replicas: partition.replicas.to_vec(),
            isr: partition.isr.to_vec(),
            elr: partition.elr.to_vec(),
            last_known_elr: partition.last_known_elr.to_vec(),
        };
        let topics = self.image.topics.iter();
        topics
            .flat_map(|topic| {
                topic.partitions.iter().map(|(index, p)| ((topic.name.to_string(), *index), state(p)))
            })
            .collect()
    }

    pub(super) fn topic(&self, name: &str) -> Result<&TopicImage, StepError> {
        let topic = self.image.topics.topic_named(name).map(|topic| &**topic);
        topic.ok_or_else(|| StepError::failed(format!("there is no topic {name}: create it first")))
    }

    pub(super) fn is_unfenced(&self, broker: i32) -> bool {
        self.image.broker(broker).is_some_and(|broker| !broker.fenced)
    }

    pub(super) fn replica(&self, broker: i32, topic: &str, partition: i32) -> Option<Replica> {
        self.nodes.get(&broker)?.replicas.get(&TopicPartition::new(topic, partition)).copied()
    }

    /// Returns the replica of the broker that the metadata names as leader, once it has taken that role.
    pub(super) fn leader(&self, topic: &str, partition: i32) -> Option<Replica> {
        let leader = self.image.topics.topic_named(topic)?.partitions.get(&partition)?.leader;
        self.replica(leader, topic, partition).filter(|replica| replica.is_leader)
    }

    pub(super) fn group_ids(&self) -> impl Iterator<Item = &String> {
        self.nodes.values().flat_map(|node| node.groups.keys())
    }

    /// Returns the coordinator with the highest epoch, and its view of a group.
    pub(super) fn group(&self, name: &str) -> Option<(i32, &GroupView)> {
        let views = self.nodes.iter().filter_map(|(id, node)| Some((*id, node.groups.get(name)?)));
        views.max_by_key(|(_, (epoch, _))| *epoch).map(|(id, (_, view))| (id, view))
    }

    /// Returns the view of the leader of the highest epoch, or else that of another controller in this epoch.
    pub(super) fn quorum(&self) -> Option<&QuorumView> {
        let views = self.nodes.values().filter_map(|node| node.quorum.as_ref());
        views.max_by_key(|view| (view.epoch, view.leader))
    }

    pub(super) fn active_controller(&self) -> Option<i32> {
        self.quorum()?.leader.filter(|leader| self.nodes[leader].is_active_controller)
    }
}

pub(super) fn read_node(node: &Node, with_replicas: bool, groups: &Groups) -> NodeSnapshot {
    let replicas = node.replicas().filter(|_| with_replicas).into_iter().flat_map(|all| all.partitions());
    let group = |id: &str| Some((id.to_owned(), node.group(id)?));
    NodeSnapshot {
        cluster_id: node.cluster_id().to_owned(),
        image: node.image().clone(),
        replicas: replicas.filter_map(read_replica).collect(),
        groups: match groups {
            Groups::Named(ids) => ids.iter().filter_map(|id| group(id)).collect(),
            Groups::All => node.group_ids().filter_map(group).collect(),
        },
        quorum: node.controller().map(|_| read_quorum(node)),
        is_active_controller: node.controller().is_some_and(|controller| controller.is_active()),
    }
}

fn read_replica(view: ReplicaView<'_>) -> Option<(TopicPartition, Replica)> {
    let replica = Replica {
        is_leader: view.role == ReplicaRole::Leader,
        log_start: view.log?.log_start_offset(),
        log_end: view.log?.log_end_offset(),
        high_watermark: view.high_watermark,
    };
    Some((TopicPartition::new(view.topic.clone(), view.partition), replica))
}

fn read_quorum(node: &Node) -> QuorumView {
    let (raft, id) = (node.raft(), node.config().node_id);
    let followers = raft.voter_progress().iter().filter(|voter| voter.key.id != id);
    let slowest = followers.map(|voter| voter.end_offset.unwrap_or(0)).fold(raft.log_end_offset(), i64::min);
    QuorumView {
        leader: raft.is_leader().then_some(id),
        epoch: raft.epoch(),
        voters: raft.voters().ids().collect(),
        lag: raft.is_leader().then(|| raft.log_end_offset() - slowest),
    }
}
