//! Error responses of the APIs of groups and transactions.

use wire::messages::*;

use super::{each, with};

pub(super) fn response<'a>(
    request: &'a AnyRequest<'a>,
    version: i16,
    error_code: i16,
) -> Option<AnyResponse<'a>> {
    macro_rules! code {
        ($api:ident, $response:ident $(, $field:ident: $value:expr)*) => {
            AnyResponse::$api(with!($response { error_code $(, $field: $value)* }))
        };
    }
    Some(match request {
        AnyRequest::JoinGroup(_) => {
            code!(JoinGroup, JoinGroupResponse, protocol_name: (version < 7).then(Default::default))
        }
        AnyRequest::SyncGroup(_) => code!(SyncGroup, SyncGroupResponse),
        AnyRequest::Heartbeat(_) => code!(Heartbeat, HeartbeatResponse),
        AnyRequest::LeaveGroup(_) => code!(LeaveGroup, LeaveGroupResponse),
        AnyRequest::ConsumerGroupHeartbeat(_) => {
            code!(ConsumerGroupHeartbeat, ConsumerGroupHeartbeatResponse)
        }
        AnyRequest::ListGroups(_) => code!(ListGroups, ListGroupsResponse),
        AnyRequest::OffsetDelete(_) => code!(OffsetDelete, OffsetDeleteResponse),
        AnyRequest::InitProducerId(_) => {
            code!(InitProducerId, InitProducerIdResponse, producer_id: -1, producer_epoch: -1)
        }
        AnyRequest::AddOffsetsToTxn(_) => code!(AddOffsetsToTxn, AddOffsetsToTxnResponse),
        AnyRequest::EndTxn(_) => code!(EndTxn, EndTxnResponse),
        AnyRequest::ListTransactions(_) => code!(ListTransactions, ListTransactionsResponse),
        AnyRequest::FindCoordinator(_) if version < 4 => {
            code!(FindCoordinator, FindCoordinatorResponse, node_id: -1, port: -1)
        }
        AnyRequest::AddPartitionsToTxn(_) if version >= 4 => {
            code!(AddPartitionsToTxn, AddPartitionsToTxnResponse)
        }
        AnyRequest::OffsetFetch(r) => AnyResponse::OffsetFetch(offset_fetch(r, version, error_code)),
        _ => return for_each_key(request, error_code).or_else(|| for_each_partition(request, error_code)),
    })
}

/// Responds to the requests that list groups or transactional ids.
fn for_each_key<'a>(request: &'a AnyRequest<'a>, error_code: i16) -> Option<AnyResponse<'a>> {
    Some(match request {
        AnyRequest::FindCoordinator(r) => {
            let coordinators = each(&r.coordinator_keys, |key| {
                with!(find_coordinator_response::Coordinator {
                    key: key.clone(),
                    error_code,
                    node_id: -1,
                    port: -1
                })
            });
            AnyResponse::FindCoordinator(with!(FindCoordinatorResponse { coordinators }))
        }
        AnyRequest::DescribeGroups(r) => {
            let groups = each(&r.groups, |id| {
                with!(describe_groups_response::DescribedGroup { group_id: id.clone(), error_code })
            });
            AnyResponse::DescribeGroups(with!(DescribeGroupsResponse { groups }))
        }
        AnyRequest::ConsumerGroupDescribe(r) => {
            let groups = each(&r.group_ids, |id| {
                with!(consumer_group_describe_response::DescribedGroup { group_id: id.clone(), error_code })
            });
            AnyResponse::ConsumerGroupDescribe(with!(ConsumerGroupDescribeResponse { groups }))
        }
        AnyRequest::DeleteGroups(r) => {
            let results = each(&r.groups_names, |id| {
                with!(delete_groups_response::DeletableGroupResult { group_id: id.clone(), error_code })
            });
            AnyResponse::DeleteGroups(with!(DeleteGroupsResponse { results }))
        }
        AnyRequest::DescribeTransactions(r) => {
            let transaction_states = each(&r.transactional_ids, |id| {
                with!(describe_transactions_response::TransactionState {
                    transactional_id: id.clone(),
                    error_code
                })
            });
            AnyResponse::DescribeTransactions(with!(DescribeTransactionsResponse { transaction_states }))
        }
        _ => return None,
    })
}

/// Responds to the requests that list partitions.
fn for_each_partition<'a>(request: &'a AnyRequest<'a>, error_code: i16) -> Option<AnyResponse<'a>> {
    Some(match request {
        AnyRequest::OffsetCommit(r) => {
            use offset_commit_response::*;
            let topics = each(&r.topics, |topic| OffsetCommitResponseTopic {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                partitions: each(&topic.partitions, |p| OffsetCommitResponsePartition {
                    partition_index: p.partition_index,
                    error_code,
                }),
            });
            AnyResponse::OffsetCommit(with!(OffsetCommitResponse { topics }))
        }
        AnyRequest::TxnOffsetCommit(r) => {
            use txn_offset_commit_response::*;
            let topics = each(&r.topics, |topic| TxnOffsetCommitResponseTopic {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                partitions: each(&topic.partitions, |p| TxnOffsetCommitResponsePartition {
                    partition_index: p.partition_index,
                    error_code,
                }),
            });
            AnyResponse::TxnOffsetCommit(with!(TxnOffsetCommitResponse { topics }))
        }
        AnyRequest::AddPartitionsToTxn(r) => {
            use add_partitions_to_txn_response::*;
            let topics = each(&r.v3_and_below_topics, |topic| AddPartitionsToTxnTopicResult {
                name: topic.name.clone(),
                results_by_partition: each(&topic.partitions, |index| AddPartitionsToTxnPartitionResult {
                    partition_index: *index,
                    partition_error_code: error_code,
                }),
            });
            AnyResponse::AddPartitionsToTxn(with!(AddPartitionsToTxnResponse {
                results_by_topic_v3_and_below: topics
            }))
        }
        _ => return None,
    })
}

/// The error is in each partition in version 1, in the response up to version 7, and then in each group.
fn offset_fetch<'a>(
    request: &'a OffsetFetchRequest<'a>,
    version: i16,
    error_code: i16,
) -> OffsetFetchResponse<'a> {
    use offset_fetch_response::*;
    match version {
        ..2 => {
            let topics =
                each(request.topics.as_deref().unwrap_or_default(), |topic| OffsetFetchResponseTopic {
                    name: topic.name.clone(),
                    partitions: each(&topic.partition_indexes, |index| {
                        with!(OffsetFetchResponsePartition {
                            partition_index: *index,
                            committed_offset: -1,
                            error_code
                        })
                    }),
                });
            with!(OffsetFetchResponse { topics })
        }
        2..8 => with!(OffsetFetchResponse { error_code }),
        8.. => {
            let groups = each(&request.groups, |group| {
                with!(OffsetFetchResponseGroup { group_id: group.group_id.clone(), error_code })
            });
            with!(OffsetFetchResponse { groups })
        }
    }
}
