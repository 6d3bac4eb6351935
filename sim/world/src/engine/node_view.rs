//! The state of a running node, as far as every kind of node can show it.

use broker_core::coordinator::group::GroupView;
use broker_core::metadata::MetadataImage;
use broker_core::node::{Node, NodeState};
use broker_core::raft::{ReplicaKey, VoterSet};
use wire::Uuid;

use super::World;
use super::process::Slot;
use crate::ProcId;

/// One replica's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogView<'a> {
    /// The directory on the node's disk.
    pub dir: &'a str,
    pub start: i64,
    pub end: i64,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub active_segment_base: i64,
    /// The leader epoch, if the node leads the partition.
    pub leads_in: Option<i32>,
}

/// One node's part in the metadata quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember<'a> {
    pub epoch: i32,
    pub leader: Option<i32>,
    pub is_leader: bool,
    pub log_end: i64,
    pub directory_id: Uuid,
    pub voters: &'a VoterSet,
    /// True if the voters can change (KIP-853).
    pub is_dynamic: bool,
    /// For a leader: each voter, with the offset of its last fetch.
    pub progress: Vec<(ReplicaKey, i64)>,
}

/// Highwater's nodes answer from their own state. For other nodes, a [`ClusterObserver`](super::observed::ClusterObserver)
/// answers.
pub trait NodeView {
    fn state(&self) -> NodeState;

    /// Returns the committed metadata that has reached the node.
    fn image(&self) -> &MetadataImage;

    /// Returns the id with which this process of a broker registers.
    fn incarnation_id(&self) -> Option<Uuid>;

    /// Returns whether the controller has told this process of a broker its epoch.
    fn is_registered(&self) -> bool;

    fn is_active_controller(&self) -> bool;

    /// Returns whether a broker has yet to open some of the logs on its disk.
    fn is_loading(&self) -> bool;

    fn has_offline_log_dir(&self) -> bool;

    fn quorum_member(&self) -> QuorumMember<'_>;

    fn log(&self, topic: &str, partition: i32) -> Option<LogView<'_>>;

    /// Returns the first offset and the producer id of each open transaction in a log.
    fn open_transactions(&self, topic: &str, partition: i32) -> Vec<(i64, i64)>;

    /// Returns a group and the epoch of its coordinator, if the node is that.
    fn group(&self, id: &str) -> Option<(i32, GroupView)>;

    fn group_ids(&self) -> Vec<&str>;

    /// Returns whether the node coordinates a partition of `__transaction_state`.
    fn coordinates_transactions(&self, partition: i32) -> bool;

    /// Returns the producer ids whose transactions the node coordinates and has not completed.
    fn unfinished_transactions(&self) -> Vec<i64>;
}

impl World {
    /// Returns the view of a running node of any kind.
    #[inline]
    pub fn node_view(&self, proc: ProcId) -> Option<&dyn NodeView> {
        let proc = &self.procs[proc.0 as usize];
        match &proc.slot {
            Slot::Node(node) => Some(&**node),
            Slot::Empty => None,
            _ => proc.observed_as.map(|it| self.observers[it.observer].node(it.node_id)),
        }
    }
}

impl NodeView for Node {
    fn state(&self) -> NodeState {
        Node::state(self)
    }

    fn image(&self) -> &MetadataImage {
        Node::image(self)
    }

    fn incarnation_id(&self) -> Option<Uuid> {
        Node::incarnation_id(self)
    }

    fn is_registered(&self) -> bool {
        self.broker_epoch().is_some_and(|epoch| epoch >= 0)
    }

    fn is_active_controller(&self) -> bool {
        self.controller().is_some_and(|controller| controller.is_active())
    }

    fn is_loading(&self) -> bool {
        self.replicas().is_some_and(|replicas| replicas.is_loading())
    }

    fn has_offline_log_dir(&self) -> bool {
        Node::has_offline_log_dir(self)
    }

    fn quorum_member(&self) -> QuorumMember<'_> {
        let raft = self.raft();
        let (leader, epoch) = raft.leader_and_epoch();
        QuorumMember {
            epoch,
            leader,
            is_leader: raft.is_leader(),
            log_end: raft.log_end_offset(),
            directory_id: raft.directory_id(),
            voters: raft.voters(),
            is_dynamic: raft.kraft_version() > 0,
            progress: raft.voter_progress().iter().map(|it| (it.key, it.end_offset.unwrap_or(0))).collect(),
        }
    }

    fn log(&self, topic: &str, partition: i32) -> Option<LogView<'_>> {
        let replica = self.replicas()?.partition(topic, partition)?;
        let log = replica.log?;
        Some(LogView {
            dir: log.dir(),
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            high_watermark: replica.high_watermark,
            last_stable_offset: log.last_stable_offset(),
            active_segment_base: log.active_segment_base(),
            leads_in: replica.isr_state.map(|_| replica.leader_epoch),
        })
    }

    fn open_transactions(&self, topic: &str, partition: i32) -> Vec<(i64, i64)> {
        let log = self.replicas().and_then(|replicas| replicas.partition(topic, partition)?.log);
        log.map_or_else(Vec::new, |log| log.open_transactions().collect())
    }

    fn group(&self, id: &str) -> Option<(i32, GroupView)> {
        Node::group(self, id)
    }

    fn group_ids(&self) -> Vec<&str> {
        Node::group_ids(self).collect()
    }

    fn coordinates_transactions(&self, partition: i32) -> bool {
        self.transactions().is_some_and(|coordinator| coordinator.coordinates(partition))
    }

    fn unfinished_transactions(&self) -> Vec<i64> {
        self.transactions().map_or_else(Vec::new, |coordinator| coordinator.unfinished().collect())
    }
}
