//! The state of Highwater's nodes at one moment, read from the nodes themselves.
//!
//! Unlike admin requests, this works with nodes that are paused or cut off, and changes nothing: a request about a group
//! would create `__consumer_offsets`.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::coordinator::group::GroupView;
use broker_core::event::{PartitionState, TopicPartition};
use broker_core::metadata::MetadataImage;
use broker_core::node::Node;
use broker_core::replica::{ReplicaRole, ReplicaView};
use sim::runner::steps::evaluate::{GroupUnavailable, QuorumView};
use wire::messages::MetadataResponse;
use wire::messages::metadata_response::{MetadataResponseBroker, MetadataResponseTopic};
use wire::sorted::SortedMap;

use crate::highwater::HighwaterNodes;
use crate::lock;
use crate::snapshot::{GroupSnapshot, Offsets, Snapshot};

/// The time after which a node is left out. It responds between two inputs, but not while it recovers its logs.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(1);

/// The groups that an inspection reads.
#[derive(Clone, Debug)]
pub(crate) enum Groups {
    Named(Vec<String>),
    All,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Replica {
    is_leader: bool,
    pub offsets: Offsets,
}

#[derive(Debug)]
pub(crate) struct InspectedNode {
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
pub(crate) struct Inspection {
    /// The newest committed metadata.
    pub image: MetadataImage,
    /// The nodes that have responded, by id.
    pub nodes: BTreeMap<i32, InspectedNode>,
}

impl HighwaterNodes {
    /// Reads only the metadata and the quorum.
    pub(crate) fn inspect_metadata(&self) -> Inspection {
        self.inspect(false, Groups::Named(Vec::new()))
    }

    pub(crate) fn inspect(&self, with_replicas: bool, groups: Groups) -> Inspection {
        let read = move |node: &Node| (node.config().node_id, read_node(node, with_replicas, &groups));
        self.combine(self.cluster.inspect(TIMEOUT, read).into_iter().flatten().collect())
    }

    /// Adds the newest metadata to what the nodes have returned.
    pub(crate) fn combine(&self, nodes: BTreeMap<i32, InspectedNode>) -> Inspection {
        // After a power loss, the active controller may have less metadata than was seen before.
        let has_controller = nodes.values().any(|node| node.is_active_controller);
        let mut last = lock(&self.last_image);
        let newest = nodes.values().map(|node| &node.image).max_by_key(|image| image.offset);
        if let Some(newest) = newest.filter(|newest| has_controller || newest.offset > last.offset) {
            last.clone_from(newest);
        }
        Inspection { image: last.clone(), nodes }
    }

    /// Returns the response that a client on this machine would get to a Metadata request, without
    /// partitions.
    pub(crate) fn metadata_response(&self) -> MetadataResponse<'static> {
        let found = self.inspect_metadata();
        let unfenced = self.cluster.nodes().filter(|(node, _)| found.is_unfenced(node.id));
        let brokers = unfenced.map(|(node, ports)| MetadataResponseBroker {
            node_id: node.id,
            host: Cow::Borrowed("localhost"),
            port: ports[0].into(),
            rack: found
                .image
                .broker(node.id)
                .and_then(|broker| Some(broker.rack.as_deref()?.to_owned().into())),
        });
        let brokers: Vec<_> = brokers.collect();
        let topics = found.image.topics.iter().map(|topic| MetadataResponseTopic {
            name: Some(topic.name.to_string().into()),
            topic_id: topic.id,
            ..MetadataResponseTopic::default()
        });
        MetadataResponse {
            controller_id: brokers.first().map_or(-1, |broker| broker.node_id),
            cluster_id: found.nodes.values().next().map(|node| node.cluster_id.clone().into()),
            brokers,
            topics: topics.collect(),
            ..MetadataResponse::default()
        }
    }
}

impl Inspection {
    pub(crate) fn to_snapshot(&self, groups: &[String]) -> Snapshot {
        let partitions = self.partitions();
        let offsets = partitions.keys().filter_map(|(topic, index)| {
            let offsets = self.leader(topic, *index)?;
            Some((TopicPartition::new(topic.as_str(), *index), offsets))
        });
        let group = |name: &String| {
            let (_, view) =
                self.group(name).ok_or_else(|| GroupUnavailable::NoCoordinator { group: name.clone() })?;
            let members = view.members.iter().map(|it| (it.client_id.to_string(), it.partitions.to_vec()));
            Ok(GroupSnapshot {
                state: view.state.to_owned(),
                generation: view.generation,
                members: members.collect(),
                committed: view.committed.clone(),
            })
        };
        Snapshot {
            metadata_offset: None,
            awaits_metadata: false,
            offsets: offsets.collect(),
            partitions: Some(partitions),
            unfenced_brokers: Some(
                self.image.brokers.keys().copied().filter(|id| self.is_unfenced(*id)).collect(),
            ),
            groups: groups.iter().map(|name| (name.clone(), group(name))).collect(),
            quorum: self.quorum().cloned(),
            active_controller: self.active_controller(),
        }
    }

    fn partitions(&self) -> SortedMap<(String, i32), PartitionState> {
        let topics = self.image.topics.iter();
        topics
            .flat_map(|topic| {
                topic.partitions.iter().map(|(index, p)| ((topic.name.to_string(), *index), p.state()))
            })
            .collect()
    }

    pub(crate) fn is_unfenced(&self, broker: i32) -> bool {
        self.image.broker(broker).is_some_and(|broker| !broker.fenced)
    }

    pub(crate) fn replica(&self, broker: i32, topic: &str, partition: i32) -> Option<Replica> {
        self.nodes.get(&broker)?.replicas.get(&TopicPartition::new(topic, partition)).copied()
    }

    /// Returns the offsets of the broker that the metadata names as leader, once it has taken that role.
    pub(crate) fn leader(&self, topic: &str, partition: i32) -> Option<Offsets> {
        let leader = self.image.topics.topic_named(topic)?.partitions.get(&partition)?.leader;
        self.replica(leader, topic, partition)
            .filter(|replica| replica.is_leader)
            .map(|replica| replica.offsets)
    }

    pub(crate) fn group_ids(&self) -> impl Iterator<Item = &String> {
        self.nodes.values().flat_map(|node| node.groups.keys())
    }

    /// Returns the coordinator with the highest epoch, and its view of a group.
    pub(crate) fn group(&self, name: &str) -> Option<(i32, &GroupView)> {
        let views = self.nodes.iter().filter_map(|(id, node)| Some((*id, node.groups.get(name)?)));
        views.max_by_key(|(_, (epoch, _))| *epoch).map(|(id, (_, view))| (id, view))
    }

    /// Returns the view of the leader of the highest epoch, or else that of another controller in this epoch.
    pub(crate) fn quorum(&self) -> Option<&QuorumView> {
        let views = self.nodes.values().filter_map(|node| node.quorum.as_ref());
        views.max_by_key(|view| (view.epoch, view.leader))
    }

    pub(crate) fn active_controller(&self) -> Option<i32> {
        self.quorum()?.leader.filter(|leader| self.nodes[leader].is_active_controller)
    }
}

pub(crate) fn read_node(node: &Node, with_replicas: bool, groups: &Groups) -> InspectedNode {
    // Until a broker has registered, the leaders and ISRs in the metadata refer to its previous process.
    let is_registered = node.broker_epoch().is_some_and(|epoch| epoch >= 0);
    let replicas = node
        .replicas()
        .filter(|_| with_replicas && is_registered)
        .into_iter()
        .flat_map(|all| all.partitions());
    let group = |id: &str| Some((id.to_owned(), node.group(id)?));
    InspectedNode {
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
    let offsets = Offsets {
        log_start: view.log?.log_start_offset(),
        log_end: view.log?.log_end_offset(),
        high_watermark: view.high_watermark,
    };
    let replica = Replica { is_leader: view.role == ReplicaRole::Leader, offsets };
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
