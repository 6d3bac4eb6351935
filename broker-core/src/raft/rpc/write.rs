//! Conversion of requests and responses to Kafka's messages. Fields that a version lacks are omitted.

use alloc::borrow::Cow;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::sans_io::Endpoint;
use wire::{Uuid, messages as m};

use super::super::voters::{ReplicaKey, VoterSet};
use super::{
    BeginQuorumEpoch, EndQuorumEpoch, Fetch, FetchData, FetchSnapshot, LeaderAndEpoch, METADATA_TOPIC,
    QuorumDescription, ReplicaDescription, SnapshotChunk, Vote,
};

/// Builds Kafka messages from the sender's context.
pub(in crate::raft) struct MessageWriter<'a> {
    pub(in crate::raft) cluster_id: &'a str,
    pub(in crate::raft) voters: &'a VoterSet,
    /// This node's own listeners.
    pub(in crate::raft) local: &'a [(Arc<str>, Endpoint)],
    /// The leader's id and endpoint, whether or not it is a voter.
    pub(in crate::raft) leader_endpoint: Option<(i32, &'a Endpoint)>,
}

impl<'a> MessageWriter<'a> {
    pub(in crate::raft) fn vote(&self, vote: &Vote) -> m::VoteRequest<'a> {
        use m::vote_request::{PartitionData, TopicData};
        m::VoteRequest {
            cluster_id: Some(Cow::Borrowed(self.cluster_id)),
            voter_id: vote.voter.map_or(-1, |key| key.id),
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    replica_epoch: vote.epoch,
                    replica_id: vote.replica.id,
                    replica_directory_id: vote.replica.directory_id,
                    voter_directory_id: vote.voter.map_or(Uuid::ZERO, |key| key.directory_id),
                    last_offset_epoch: vote.last.epoch,
                    last_offset: vote.last.offset,
                    pre_vote: vote.pre_vote,
                }],
            }],
        }
    }

    pub(in crate::raft) fn begin_quorum_epoch(
        &self,
        begin: &BeginQuorumEpoch,
    ) -> m::BeginQuorumEpochRequest<'a> {
        use m::begin_quorum_epoch_request::{LeaderEndpoint, PartitionData, TopicData};
        let listeners = self.local;
        m::BeginQuorumEpochRequest {
            cluster_id: Some(Cow::Borrowed(self.cluster_id)),
            voter_id: begin.voter.map_or(-1, |key| key.id),
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    voter_directory_id: begin.voter.map_or(Uuid::ZERO, |key| key.directory_id),
                    leader_id: begin.leader,
                    leader_epoch: begin.epoch,
                }],
            }],
            leader_endpoints: listeners
                .iter()
                .map(|(name, endpoint)| LeaderEndpoint {
                    name: Cow::Borrowed(name),
                    host: Cow::Borrowed(&endpoint.host),
                    port: endpoint.port,
                })
                .collect(),
        }
    }

    pub(in crate::raft) fn end_quorum_epoch(&self, end: &EndQuorumEpoch) -> m::EndQuorumEpochRequest<'a> {
        use m::end_quorum_epoch_request::{LeaderEndpoint, PartitionData, ReplicaInfo, TopicData};
        let listeners = self.local;
        let candidate =
            |key: &ReplicaKey| ReplicaInfo { candidate_id: key.id, candidate_directory_id: key.directory_id };
        m::EndQuorumEpochRequest {
            cluster_id: Some(Cow::Borrowed(self.cluster_id)),
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    leader_id: end.leader,
                    leader_epoch: end.epoch,
                    preferred_successors: Vec::new(),
                    preferred_candidates: end.preferred_candidates.iter().map(candidate).collect(),
                }],
            }],
            leader_endpoints: listeners
                .iter()
                .map(|(name, endpoint)| LeaderEndpoint {
                    name: Cow::Borrowed(name),
                    host: Cow::Borrowed(&endpoint.host),
                    port: endpoint.port,
                })
                .collect(),
        }
    }

    pub(in crate::raft) fn fetch(&self, fetch: &Fetch) -> m::FetchRequest<'a> {
        use m::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
        m::FetchRequest {
            cluster_id: Some(Cow::Borrowed(self.cluster_id)),
            replica_state: ReplicaState { replica_id: fetch.replica.id, replica_epoch: -1 },
            max_wait_ms: fetch.max_wait_ms,
            max_bytes: fetch.max_bytes,
            topics: vec![FetchTopic {
                topic: Cow::Borrowed(""),
                topic_id: Uuid::METADATA_TOPIC,
                partitions: vec![FetchPartition {
                    partition: 0,
                    current_leader_epoch: fetch.epoch,
                    fetch_offset: fetch.from.offset,
                    last_fetched_epoch: fetch.from.epoch,
                    partition_max_bytes: 0,
                    replica_directory_id: fetch.replica.directory_id,
                    high_watermark: fetch.high_watermark,
                    ..FetchPartition::default()
                }],
            }],
            ..m::FetchRequest::default()
        }
    }

    pub(in crate::raft) fn fetch_snapshot(&self, fetch: &FetchSnapshot) -> m::FetchSnapshotRequest<'a> {
        use m::fetch_snapshot_request::{PartitionSnapshot, SnapshotId, TopicSnapshot};
        m::FetchSnapshotRequest {
            cluster_id: Some(Cow::Borrowed(self.cluster_id)),
            replica_id: fetch.replica.id,
            max_bytes: fetch.max_bytes,
            topics: vec![TopicSnapshot {
                name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionSnapshot {
                    partition: 0,
                    current_leader_epoch: fetch.epoch,
                    snapshot_id: SnapshotId {
                        end_offset: fetch.snapshot.offset,
                        epoch: fetch.snapshot.epoch,
                    },
                    position: fetch.position,
                    replica_directory_id: fetch.replica.directory_id,
                }],
            }],
        }
    }

    // --- responses

    pub(in crate::raft) fn vote_response(
        &self,
        version: i16,
        status: LeaderAndEpoch,
        granted: bool,
    ) -> m::VoteResponse<'a> {
        use m::vote_response::{NodeEndpoint, PartitionData, TopicData};
        m::VoteResponse {
            error_code: 0,
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    error_code: status.error.0,
                    leader_id: status.leader.unwrap_or(-1),
                    leader_epoch: status.epoch,
                    vote_granted: granted,
                }],
            }],
            node_endpoints: self
                .leader_endpoint(version >= 1, status)
                .map(|(node_id, host, port)| NodeEndpoint { node_id, host, port })
                .collect(),
        }
    }

    pub(in crate::raft) fn begin_quorum_epoch_response(
        &self,
        version: i16,
        status: LeaderAndEpoch,
    ) -> m::BeginQuorumEpochResponse<'a> {
        use m::begin_quorum_epoch_response::{NodeEndpoint, PartitionData, TopicData};
        m::BeginQuorumEpochResponse {
            error_code: 0,
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    error_code: status.error.0,
                    leader_id: status.leader.unwrap_or(-1),
                    leader_epoch: status.epoch,
                }],
            }],
            node_endpoints: self
                .leader_endpoint(version >= 1, status)
                .map(|(node_id, host, port)| NodeEndpoint { node_id, host, port })
                .collect(),
        }
    }

    pub(in crate::raft) fn end_quorum_epoch_response(
        &self,
        version: i16,
        status: LeaderAndEpoch,
    ) -> m::EndQuorumEpochResponse<'a> {
        use m::end_quorum_epoch_response::{NodeEndpoint, PartitionData, TopicData};
        m::EndQuorumEpochResponse {
            error_code: 0,
            topics: vec![TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![PartitionData {
                    partition_index: 0,
                    error_code: status.error.0,
                    leader_id: status.leader.unwrap_or(-1),
                    leader_epoch: status.epoch,
                }],
            }],
            node_endpoints: self
                .leader_endpoint(version >= 1, status)
                .map(|(node_id, host, port)| NodeEndpoint { node_id, host, port })
                .collect(),
        }
    }

    pub(in crate::raft) fn fetch_response(
        &self,
        version: i16,
        status: LeaderAndEpoch,
        fetched: &FetchData,
    ) -> m::FetchResponse<'a> {
        use m::fetch_response as r;
        let diverging = fetched.diverging.map_or((-1, -1), |p| (p.epoch, p.offset));
        let snapshot = fetched.snapshot.map_or((-1, -1), |p| (p.epoch, p.offset));
        m::FetchResponse {
            responses: vec![r::FetchableTopicResponse {
                topic: Cow::Borrowed(METADATA_TOPIC),
                topic_id: Uuid::METADATA_TOPIC,
                partitions: vec![r::PartitionData {
                    partition_index: 0,
                    error_code: status.error.0,
                    high_watermark: fetched.high_watermark.unwrap_or(-1),
                    log_start_offset: fetched.log_start_offset,
                    diverging_epoch: r::EpochEndOffset { epoch: diverging.0, end_offset: diverging.1 },
                    current_leader: r::LeaderIdAndEpoch {
                        leader_id: status.leader.unwrap_or(-1),
                        leader_epoch: status.epoch,
                    },
                    snapshot_id: r::SnapshotId { end_offset: snapshot.1, epoch: snapshot.0 },
                    records: Some(fetched.records.clone()),
                    ..r::PartitionData::default()
                }],
            }],
            node_endpoints: self
                .leader_endpoint(version >= 17, status)
                .map(|(node_id, host, port)| r::NodeEndpoint { node_id, host, port: port.into(), rack: None })
                .collect(),
            ..m::FetchResponse::default()
        }
    }

    pub(in crate::raft) fn fetch_snapshot_response(
        &self,
        version: i16,
        status: LeaderAndEpoch,
        chunk: &SnapshotChunk,
    ) -> m::FetchSnapshotResponse<'a> {
        use m::fetch_snapshot_response as r;
        let snapshot = chunk.snapshot.map_or((0, 0), |p| (p.offset, p.epoch));
        m::FetchSnapshotResponse {
            topics: vec![r::TopicSnapshot {
                name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![r::PartitionSnapshot {
                    index: 0,
                    error_code: status.error.0,
                    snapshot_id: r::SnapshotId { end_offset: snapshot.0, epoch: snapshot.1 },
                    current_leader: r::LeaderIdAndEpoch {
                        leader_id: status.leader.unwrap_or(-1),
                        leader_epoch: status.epoch,
                    },
                    size: chunk.size,
                    position: chunk.position,
                    unaligned_records: Some(chunk.bytes.clone()),
                }],
            }],
            node_endpoints: self
                .leader_endpoint(version >= 1, status)
                .map(|(node_id, host, port)| r::NodeEndpoint { node_id, host, port })
                .collect(),
            ..m::FetchSnapshotResponse::default()
        }
    }

    pub(in crate::raft) fn describe_quorum_response(
        &self,
        version: i16,
        error: ErrorCode,
        description: Option<&QuorumDescription>,
    ) -> m::DescribeQuorumResponse<'a> {
        use m::describe_quorum_response as r;
        let replica = |it: &ReplicaDescription| r::ReplicaState {
            replica_id: it.key.id,
            replica_directory_id: if version >= 2 { it.key.directory_id } else { Uuid::ZERO },
            log_end_offset: it.log_end_offset,
            last_fetch_timestamp: it.last_fetch_ms,
            last_caught_up_timestamp: it.last_caught_up_ms,
        };
        let partition = match description {
            Some(it) => r::PartitionData {
                leader_id: it.leader,
                leader_epoch: it.epoch,
                high_watermark: it.high_watermark.unwrap_or(-1),
                current_voters: it.voters.iter().map(replica).collect(),
                observers: it.observers.iter().map(replica).collect(),
                ..r::PartitionData::default()
            },
            None => r::PartitionData {
                error_code: error.0,
                error_message: (version >= 2).then(|| Cow::Borrowed(error.message())),
                ..r::PartitionData::default()
            },
        };
        let listed = version >= 2 && description.is_some();
        m::DescribeQuorumResponse {
            topics: vec![r::TopicData {
                topic_name: Cow::Borrowed(METADATA_TOPIC),
                partitions: vec![partition],
            }],
            nodes: self.voters.nodes().iter().filter(|_| listed).map(describe_node).collect(),
            ..m::DescribeQuorumResponse::default()
        }
    }

    /// Returns the leader's endpoint if the version has a field for it.
    fn leader_endpoint(
        &self,
        has_endpoints: bool,
        status: LeaderAndEpoch,
    ) -> impl Iterator<Item = (i32, Cow<'a, str>, u16)> + use<'a> {
        let leader = status.leader.filter(|_| has_endpoints);
        let endpoint = self.find_leader_endpoint(leader);
        leader
            .zip(endpoint)
            .map(|(id, endpoint)| (id, Cow::Borrowed(&*endpoint.host), endpoint.port))
            .into_iter()
    }

    /// Returns a leader's endpoint, even if it is no longer a voter or the log does not list it yet.
    pub(in crate::raft) fn find_leader_endpoint(&self, leader: Option<i32>) -> Option<&'a Endpoint> {
        let known = self.leader_endpoint.filter(|(id, _)| Some(*id) == leader).map(|(_, endpoint)| endpoint);
        known.or_else(|| self.voters.endpoint(leader?))
    }
}

fn describe_node(node: &super::super::voters::VoterNode) -> m::describe_quorum_response::Node<'_> {
    use m::describe_quorum_response::{Listener, Node};
    Node {
        node_id: node.key.id,
        listeners: node
            .listeners
            .iter()
            .map(|(name, endpoint)| Listener {
                name: Cow::Borrowed(name),
                host: Cow::Borrowed(&endpoint.host),
                port: endpoint.port,
            })
            .collect(),
    }
}
