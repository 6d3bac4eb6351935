//! The responses in which a request, or each of its items, fails (`AbstractRequest.getErrorResponse`).

use alloc::vec::Vec;

use wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use wire::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use wire::messages::offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponseTopic};
use wire::messages::*;
use wire::{ErrorCode, Rope};

use crate::error::response::error_response;
use crate::error::{ApiError, owned};

/// Builds a struct whose other fields have their defaults.
macro_rules! new {
    ($($type:ident)::+ { $($fields:tt)* }) => {{
        #[allow(clippy::needless_update, reason = "some structs have no other field")]
        let value = $($type)::+ { $($fields)*, ..Default::default() };
        value
    }};
}

/// Maps a list of a request to the list of its results.
fn each<T, R>(items: &[T], result: impl FnMut(&T) -> R) -> Vec<R> {
    items.iter().map(result).collect()
}

pub(super) fn response(request: &AnyRequest<'_>, version: i16, error: &ApiError) -> AnyResponse<'static> {
    let response = of_client(request, version, error)
        .or_else(|| of_cluster(request, version, error))
        .or_else(|| error_response(request, version, error));
    response.unwrap_or_else(|| unreachable!("{} is never refused as a whole", request.key()))
}

/// The responses of the APIs of partitions, groups and transactions, and those with only a top-level error.
pub fn of_client(request: &AnyRequest<'_>, version: i16, error: &ApiError) -> Option<AnyResponse<'static>> {
    top_level(request, version, error)
        .or_else(|| of_partitions(request, error.code))
        .or_else(|| of_offsets(request, version, error.code))
        .or_else(|| of_names(request, version, error))
}

/// The responses that have only a top-level error.
fn top_level(request: &AnyRequest<'_>, version: i16, error: &ApiError) -> Option<AnyResponse<'static>> {
    use {AnyRequest as Q, AnyResponse as R};
    let (error_code, error_message) = (error.code.0, error.response_message());
    Some(match request {
        Q::JoinGroup(_) => {
            let protocol_name = (version < 7).then(|| "".into());
            R::JoinGroup(new!(JoinGroupResponse { error_code, generation_id: -1, protocol_name }))
        }
        Q::SyncGroup(_) => R::SyncGroup(new!(SyncGroupResponse { error_code })),
        Q::Heartbeat(_) => R::Heartbeat(new!(HeartbeatResponse { error_code })),
        Q::LeaveGroup(_) => R::LeaveGroup(new!(LeaveGroupResponse { error_code })),
        Q::ConsumerGroupHeartbeat(_) => {
            R::ConsumerGroupHeartbeat(new!(ConsumerGroupHeartbeatResponse { error_code }))
        }
        Q::OffsetDelete(_) => R::OffsetDelete(new!(OffsetDeleteResponse { error_code })),
        Q::InitProducerId(_) => R::InitProducerId(new!(InitProducerIdResponse {
            error_code,
            producer_id: -1,
            producer_epoch: -1
        })),
        Q::AddPartitionsToTxn(_) if version >= 4 => {
            R::AddPartitionsToTxn(new!(AddPartitionsToTxnResponse { error_code }))
        }
        Q::AddOffsetsToTxn(_) => R::AddOffsetsToTxn(new!(AddOffsetsToTxnResponse { error_code })),
        Q::EndTxn(_) => R::EndTxn(new!(EndTxnResponse { error_code })),
        Q::DescribeLogDirs(_) => R::DescribeLogDirs(new!(DescribeLogDirsResponse { error_code })),
        Q::ListConfigResources(_) => R::ListConfigResources(new!(ListConfigResourcesResponse { error_code })),
        Q::DescribeClientQuotas(_) => R::DescribeClientQuotas(new!(DescribeClientQuotasResponse {
            error_code,
            error_message,
            entries: None
        })),
        Q::DescribeCluster(_) => {
            R::DescribeCluster(new!(DescribeClusterResponse { error_code, error_message }))
        }
        Q::Vote(_) => R::Vote(new!(VoteResponse { error_code })),
        Q::BeginQuorumEpoch(_) => R::BeginQuorumEpoch(new!(BeginQuorumEpochResponse { error_code })),
        Q::EndQuorumEpoch(_) => R::EndQuorumEpoch(new!(EndQuorumEpochResponse { error_code })),
        Q::FetchSnapshot(_) => R::FetchSnapshot(new!(FetchSnapshotResponse { error_code })),
        Q::UpdateRaftVoter(_) => R::UpdateRaftVoter(new!(UpdateRaftVoterResponse { error_code })),
        Q::Envelope(_) => R::Envelope(new!(EnvelopeResponse { error_code, response_data: None })),
        _ => return None,
    })
}

/// The responses to requests about the logs of partitions.
fn of_partitions(request: &AnyRequest<'_>, error: ErrorCode) -> Option<AnyResponse<'static>> {
    let error_code = error.0;
    Some(match request {
        AnyRequest::ListOffsets(request) => {
            use list_offsets_response::*;
            let topics = each(&request.topics, |topic| ListOffsetsTopicResponse {
                name: owned(&topic.name),
                partitions: each(&topic.partitions, |p| {
                    new!(ListOffsetsPartitionResponse { partition_index: p.partition_index, error_code })
                }),
            });
            AnyResponse::ListOffsets(new!(ListOffsetsResponse { topics }))
        }
        AnyRequest::OffsetForLeaderEpoch(request) => {
            use offset_for_leader_epoch_response::*;
            let topics = each(&request.topics, |topic| OffsetForLeaderTopicResult {
                topic: owned(&topic.topic),
                partitions: each(&topic.partitions, |p| {
                    new!(EpochEndOffset { partition: p.partition, error_code })
                }),
            });
            AnyResponse::OffsetForLeaderEpoch(new!(OffsetForLeaderEpochResponse { topics }))
        }
        AnyRequest::AlterReplicaLogDirs(request) => {
            use alter_replica_log_dirs_response::*;
            let topics =
                request.dirs.iter().flat_map(|dir| &dir.topics).map(|topic| AlterReplicaLogDirTopicResult {
                    topic_name: owned(&topic.name),
                    partitions: each(&topic.partitions, |&partition_index| {
                        AlterReplicaLogDirPartitionResult { partition_index, error_code }
                    }),
                });
            AnyResponse::AlterReplicaLogDirs(new!(AlterReplicaLogDirsResponse { results: topics.collect() }))
        }
        AnyRequest::DeleteRecords(request) => {
            use delete_records_response::*;
            let topics = each(&request.topics, |topic| DeleteRecordsTopicResult {
                name: owned(&topic.name),
                partitions: each(&topic.partitions, |p| DeleteRecordsPartitionResult {
                    partition_index: p.partition_index,
                    low_watermark: -1,
                    error_code,
                }),
            });
            AnyResponse::DeleteRecords(new!(DeleteRecordsResponse { topics }))
        }
        AnyRequest::DescribeProducers(request) => {
            use describe_producers_response::*;
            let topics = each(&request.topics, |topic| TopicResponse {
                name: owned(&topic.name),
                partitions: each(&topic.partition_indexes, |&partition_index| {
                    new!(PartitionResponse {
                        partition_index,
                        error_code,
                        error_message: Some(error.message().into())
                    })
                }),
            });
            AnyResponse::DescribeProducers(new!(DescribeProducersResponse { topics }))
        }
        AnyRequest::AddPartitionsToTxn(request) => {
            let results_by_topic_v3_and_below = added_partitions(&request.v3_and_below_topics, |_, _| error);
            AnyResponse::AddPartitionsToTxn(new!(AddPartitionsToTxnResponse {
                results_by_topic_v3_and_below
            }))
        }
        AnyRequest::WriteTxnMarkers(request) => {
            use write_txn_markers_response::*;
            let markers = each(&request.markers, |marker| WritableTxnMarkerResult {
                producer_id: marker.producer_id,
                topics: each(&marker.topics, |topic| WritableTxnMarkerTopicResult {
                    name: owned(&topic.name),
                    partitions: each(&topic.partition_indexes, |&partition_index| {
                        WritableTxnMarkerPartitionResult { partition_index, error_code }
                    }),
                }),
            });
            AnyResponse::WriteTxnMarkers(WriteTxnMarkersResponse { markers })
        }
        _ => return None,
    })
}

/// Returns the results of AddPartitionsToTxn, with the error of each topic and partition.
pub(super) fn added_partitions(
    topics: &[AddPartitionsToTxnTopic<'_>],
    error: impl Fn(&str, i32) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult<'static>> {
    each(topics, |topic| AddPartitionsToTxnTopicResult {
        name: owned(&topic.name),
        results_by_partition: each(&topic.partitions, |&partition_index| AddPartitionsToTxnPartitionResult {
            partition_index,
            partition_error_code: error(&topic.name, partition_index).0,
        }),
    })
}

/// The responses to requests about committed offsets.
fn of_offsets(request: &AnyRequest<'_>, version: i16, error: ErrorCode) -> Option<AnyResponse<'static>> {
    let error_code = error.0;
    Some(match request {
        AnyRequest::OffsetCommit(request) => {
            use offset_commit_response::*;
            let topics = each(&request.topics, |topic| OffsetCommitResponseTopic {
                name: owned(&topic.name),
                topic_id: topic.topic_id,
                partitions: each(&topic.partitions, |p| OffsetCommitResponsePartition {
                    partition_index: p.partition_index,
                    error_code,
                }),
            });
            AnyResponse::OffsetCommit(new!(OffsetCommitResponse { topics }))
        }
        AnyRequest::TxnOffsetCommit(request) => {
            use txn_offset_commit_response::*;
            let topics = each(&request.topics, |topic| TxnOffsetCommitResponseTopic {
                name: owned(&topic.name),
                topic_id: topic.topic_id,
                partitions: each(&topic.partitions, |p| TxnOffsetCommitResponsePartition {
                    partition_index: p.partition_index,
                    error_code,
                }),
            });
            AnyResponse::TxnOffsetCommit(new!(TxnOffsetCommitResponse { topics }))
        }
        // The top-level error was added in version 2.
        AnyRequest::OffsetFetch(request) if version < 2 => {
            let topics = offset_fetch_topics(request.topics.as_deref().unwrap_or_default(), error);
            AnyResponse::OffsetFetch(new!(OffsetFetchResponse { topics }))
        }
        AnyRequest::OffsetFetch(_) => AnyResponse::OffsetFetch(new!(OffsetFetchResponse { error_code })),
        _ => return None,
    })
}

/// Returns the results of OffsetFetch up to version 7.
pub(super) fn offset_fetch_topics(
    topics: &[OffsetFetchRequestTopic<'_>],
    error: ErrorCode,
) -> Vec<OffsetFetchResponseTopic<'static>> {
    each(topics, |topic| OffsetFetchResponseTopic {
        name: owned(&topic.name),
        partitions: each(&topic.partition_indexes, |&partition_index| {
            new!(OffsetFetchResponsePartition { partition_index, committed_offset: -1, error_code: error.0 })
        }),
    })
}

/// The responses with one result for each group, transactional id or resource.
fn of_names(request: &AnyRequest<'_>, version: i16, error: &ApiError) -> Option<AnyResponse<'static>> {
    let error_code = error.code.0;
    Some(match request {
        AnyRequest::FindCoordinator(_) if version < 4 => {
            let error_message = Some(error.code.message().into());
            AnyResponse::FindCoordinator(new!(FindCoordinatorResponse {
                error_code,
                error_message,
                node_id: -1,
                port: -1
            }))
        }
        AnyRequest::FindCoordinator(request) => {
            let coordinators = each(&request.coordinator_keys, |key| {
                new!(find_coordinator_response::Coordinator {
                    key: owned(key),
                    error_code,
                    node_id: -1,
                    port: -1
                })
            });
            AnyResponse::FindCoordinator(new!(FindCoordinatorResponse { coordinators }))
        }
        AnyRequest::DescribeGroups(request) => {
            let groups = each(&request.groups, |id| {
                new!(describe_groups_response::DescribedGroup { group_id: owned(id), error_code })
            });
            AnyResponse::DescribeGroups(new!(DescribeGroupsResponse { groups }))
        }
        AnyRequest::ConsumerGroupDescribe(request) => {
            let groups = each(&request.group_ids, |id| {
                new!(consumer_group_describe_response::DescribedGroup { group_id: owned(id), error_code })
            });
            AnyResponse::ConsumerGroupDescribe(new!(ConsumerGroupDescribeResponse { groups }))
        }
        AnyRequest::DeleteGroups(request) => {
            let results = each(&request.groups_names, |id| {
                new!(delete_groups_response::DeletableGroupResult { group_id: owned(id), error_code })
            });
            AnyResponse::DeleteGroups(new!(DeleteGroupsResponse { results }))
        }
        AnyRequest::DescribeTransactions(request) => {
            let transaction_states = each(&request.transactional_ids, |id| {
                new!(describe_transactions_response::TransactionState {
                    transactional_id: owned(id),
                    error_code
                })
            });
            AnyResponse::DescribeTransactions(new!(DescribeTransactionsResponse { transaction_states }))
        }
        AnyRequest::DescribeConfigs(request) => {
            let results = each(&request.resources, |resource| {
                let (resource_type, resource_name) = (resource.resource_type, owned(&resource.resource_name));
                let error_message = error.response_message();
                new!(describe_configs_response::DescribeConfigsResult {
                    error_code,
                    error_message,
                    resource_type,
                    resource_name
                })
            });
            AnyResponse::DescribeConfigs(new!(DescribeConfigsResponse { results }))
        }
        _ => return None,
    })
}

/// The responses to requests that need a right on the cluster, and that repeat the error for each item.
fn of_cluster(request: &AnyRequest<'_>, version: i16, error: &ApiError) -> Option<AnyResponse<'static>> {
    let (error_code, message) = (error.code.0, || error.response_message());
    Some(match request {
        AnyRequest::Fetch(request) => AnyResponse::Fetch(metadata_fetch(request, version, error_code)),
        AnyRequest::ElectLeaders(request) => {
            use elect_leaders_response::*;
            let topics = request.topic_partitions.as_deref().unwrap_or_default();
            let replica_election_results = each(topics, |topic| ReplicaElectionResult {
                topic: owned(&topic.topic),
                partition_result: each(&topic.partitions, |&partition_id| PartitionResult {
                    partition_id,
                    error_code,
                    error_message: message(),
                }),
            });
            let error_code = if version >= 1 { error_code } else { 0 };
            AnyResponse::ElectLeaders(new!(ElectLeadersResponse { error_code, replica_election_results }))
        }
        AnyRequest::AlterPartitionReassignments(request) => {
            use alter_partition_reassignments_response::*;
            let responses = each(&request.topics, |topic| ReassignableTopicResponse {
                name: owned(&topic.name),
                partitions: each(&topic.partitions, |p| ReassignablePartitionResponse {
                    partition_index: p.partition_index,
                    error_code,
                    error_message: message(),
                }),
            });
            let response =
                new!(AlterPartitionReassignmentsResponse { error_code, error_message: message(), responses });
            AnyResponse::AlterPartitionReassignments(response)
        }
        AnyRequest::ListPartitionReassignments(request) => {
            use list_partition_reassignments_response::*;
            let topics =
                each(request.topics.as_deref().unwrap_or_default(), |topic| OngoingTopicReassignment {
                    name: owned(&topic.name),
                    partitions: each(&topic.partition_indexes, |&partition_index| {
                        new!(OngoingPartitionReassignment { partition_index })
                    }),
                });
            let response =
                new!(ListPartitionReassignmentsResponse { error_code, error_message: message(), topics });
            AnyResponse::ListPartitionReassignments(response)
        }
        AnyRequest::DescribeUserScramCredentials(request) => {
            use describe_user_scram_credentials_response::*;
            let results = each(request.users.as_deref().unwrap_or_default(), |_| {
                new!(DescribeUserScramCredentialsResult { error_code, error_message: message() })
            });
            let response =
                new!(DescribeUserScramCredentialsResponse { error_code, error_message: message(), results });
            AnyResponse::DescribeUserScramCredentials(response)
        }
        _ => return None,
    })
}

/// From version 13 on, clients check the top-level error, and the partitions are left out.
fn metadata_fetch(request: &FetchRequest<'_>, version: i16, error_code: i16) -> FetchResponse<'static> {
    use fetch_response::*;
    let topics = if version < 13 { &request.topics[..] } else { &[] };
    let responses = each(topics, |topic| {
        let partitions = each(&topic.partitions, |p| {
            let records = Some(Rope::new());
            new!(PartitionData { partition_index: p.partition, error_code, high_watermark: -1, records })
        });
        new!(FetchableTopicResponse { topic: owned(&topic.topic), partitions })
    });
    new!(FetchResponse { error_code, session_id: request.session_id, responses })
}
