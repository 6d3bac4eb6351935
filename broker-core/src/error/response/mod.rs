//! Builds the error response for a request that failed entirely (`AbstractRequest.getErrorResponse`). Some
//! APIs have a top-level error code, others one per requested item.

mod security;

use wire::Uuid;
use wire::messages::alter_client_quotas_request::{EntityData, EntryData};
use wire::messages::*;

use super::{ApiError, owned};

/// Returns the error response for a request, or `None` for APIs that never fail entirely here: all but those
/// of the controller and of security.
pub fn error_response(
    request: &AnyRequest<'_>,
    version: i16,
    error: &ApiError,
) -> Option<AnyResponse<'static>> {
    let (error_code, error_message) = (error.code.0, error.response_message());
    macro_rules! code {
        ($api:ident, $response:ident) => {
            AnyResponse::$api($response { error_code, ..Default::default() })
        };
    }
    macro_rules! code_and_message {
        ($api:ident, $response:ident) => {
            AnyResponse::$api($response { error_code, error_message, ..Default::default() })
        };
    }
    Some(match request {
        AnyRequest::BrokerRegistration(_) => code!(BrokerRegistration, BrokerRegistrationResponse),
        AnyRequest::BrokerHeartbeat(_) => code!(BrokerHeartbeat, BrokerHeartbeatResponse),
        AnyRequest::AllocateProducerIds(_) => code!(AllocateProducerIds, AllocateProducerIdsResponse),
        AnyRequest::AlterPartition(_) => code!(AlterPartition, AlterPartitionResponse),
        AnyRequest::AssignReplicasToDirs(_) => code!(AssignReplicasToDirs, AssignReplicasToDirsResponse),
        // The top-level error code was added in version 1.
        AnyRequest::ElectLeaders(_) if version < 1 => {
            AnyResponse::ElectLeaders(ElectLeadersResponse::default())
        }
        AnyRequest::ElectLeaders(_) => code!(ElectLeaders, ElectLeadersResponse),
        // The error message was added in version 2.
        AnyRequest::DescribeQuorum(_) if version < 2 => code!(DescribeQuorum, DescribeQuorumResponse),
        AnyRequest::DescribeQuorum(_) => code_and_message!(DescribeQuorum, DescribeQuorumResponse),
        AnyRequest::AddRaftVoter(_) => code_and_message!(AddRaftVoter, AddRaftVoterResponse),
        AnyRequest::RemoveRaftVoter(_) => code_and_message!(RemoveRaftVoter, RemoveRaftVoterResponse),
        AnyRequest::ControllerRegistration(_) => {
            code_and_message!(ControllerRegistration, ControllerRegistrationResponse)
        }
        AnyRequest::UnregisterBroker(_) => code_and_message!(UnregisterBroker, UnregisterBrokerResponse),
        AnyRequest::UpdateFeatures(_) => code_and_message!(UpdateFeatures, UpdateFeaturesResponse),
        AnyRequest::AlterPartitionReassignments(_) => {
            code_and_message!(AlterPartitionReassignments, AlterPartitionReassignmentsResponse)
        }
        AnyRequest::ListPartitionReassignments(_) => {
            code_and_message!(ListPartitionReassignments, ListPartitionReassignmentsResponse)
        }
        _ => {
            return per_item_error_response(request, error)
                .or_else(|| security::error_response(request, version, error));
        }
    })
}

/// Builds the response for APIs without a top-level error code: every requested item gets the error.
fn per_item_error_response(request: &AnyRequest<'_>, error: &ApiError) -> Option<AnyResponse<'static>> {
    let error_code = error.code.0;
    Some(match request {
        AnyRequest::CreateTopics(r) => {
            let topics = r.topics.iter().map(|t| create_topics_response::CreatableTopicResult {
                name: owned(&t.name),
                error_code,
                error_message: error.response_message(),
                ..Default::default()
            });
            AnyResponse::CreateTopics(CreateTopicsResponse { topics: topics.collect(), ..Default::default() })
        }
        AnyRequest::DeleteTopics(r) => {
            let by_name = r.topic_names.iter().map(|name| (Some(owned(name)), Uuid::ZERO));
            let by_either = r.topics.iter().map(|t| (t.name.as_deref().map(owned), t.topic_id));
            let topics = by_name.chain(by_either).map(|(name, topic_id)| {
                let error_message = error.response_message();
                delete_topics_response::DeletableTopicResult { name, topic_id, error_code, error_message }
            });
            AnyResponse::DeleteTopics(DeleteTopicsResponse {
                responses: topics.collect(),
                ..Default::default()
            })
        }
        AnyRequest::CreatePartitions(r) => {
            let topics = r.topics.iter().map(|t| create_partitions_response::CreatePartitionsTopicResult {
                name: owned(&t.name),
                error_code,
                error_message: error.response_message(),
            });
            let response = CreatePartitionsResponse { results: topics.collect(), ..Default::default() };
            AnyResponse::CreatePartitions(response)
        }
        AnyRequest::AlterConfigs(r) => {
            let resources =
                r.resources.iter().map(|r| alter_configs_response::AlterConfigsResourceResponse {
                    error_code,
                    error_message: error.response_message(),
                    resource_type: r.resource_type,
                    resource_name: owned(&r.resource_name),
                });
            let response = AlterConfigsResponse { responses: resources.collect(), ..Default::default() };
            AnyResponse::AlterConfigs(response)
        }
        AnyRequest::IncrementalAlterConfigs(r) => {
            let resource = |r: &incremental_alter_configs_request::AlterConfigsResource<'_>| {
                incremental_alter_configs_response::AlterConfigsResourceResponse {
                    error_code,
                    error_message: error.response_message(),
                    resource_type: r.resource_type,
                    resource_name: owned(&r.resource_name),
                }
            };
            let responses = r.resources.iter().map(resource).collect();
            let response = IncrementalAlterConfigsResponse { responses, ..Default::default() };
            AnyResponse::IncrementalAlterConfigs(response)
        }
        AnyRequest::AlterClientQuotas(r) => {
            let entry = |entry| alter_client_quotas_response::EntryData {
                error_code,
                error_message: error.response_message(),
                ..response_entry(entry)
            };
            let entries = r.entries.iter().map(entry).collect();
            AnyResponse::AlterClientQuotas(AlterClientQuotasResponse { entries, ..Default::default() })
        }
        _ => return None,
    })
}

/// Returns the response entry for a request entry, without an error.
pub(crate) fn response_entry(entry: &EntryData<'_>) -> alter_client_quotas_response::EntryData<'static> {
    let part = |part: &EntityData<'_>| alter_client_quotas_response::EntityData {
        entity_type: owned(&part.entity_type),
        entity_name: part.entity_name.as_deref().map(owned),
    };
    alter_client_quotas_response::EntryData {
        entity: entry.entity.iter().map(part).collect(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests;
