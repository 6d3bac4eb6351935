//! Changes a handler's response: hides what the principal may not see, narrows the authorized operations, and adds
//! the results of the items that were denied.

use alloc::boxed::Box;
use alloc::vec::Vec;

use wire::acl::Operation::{Describe, DescribeConfigs};
use wire::acl::{CLUSTER_NAME, ResourceType};
use wire::frame::{ResponseHeader, encode_any_response};
use wire::messages::consumer_group_describe_response::DescribedGroup;
use wire::messages::create_topics_response::CreatableTopicResult;
use wire::messages::{AnyResponse, MetadataResponse, OffsetFetchResponse};
use wire::sorted::SortedSet;
use wire::{EncodeError, ErrorCode, Reader, Rope, Uuid};

use super::RequestToken;
use crate::access::{Access, NO_OPERATIONS};

/// The changes that the response to one request needs.
#[derive(Clone, Debug)]
pub(crate) struct Amendment {
    pub token: RequestToken,
    pub access: Access,
    pub changes: Changes,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Changes {
    /// A response of the same API with the results of the denied items.
    pub denied: Option<Box<AnyResponse<'static>>>,
    /// True if the handler's topics must be dropped. Metadata version 0 cannot request no topic.
    pub only_denied: bool,
    /// The topics that the principal may not describe, for a response that has only their ids.
    pub hidden_topics: SortedSet<Uuid>,
}

impl Amendment {
    /// Amends a response frame that includes its size prefix.
    pub(super) fn apply(mut self, frame: &Rope) -> Result<Rope, EncodeError> {
        let RequestToken { key, version, correlation_id, .. } = self.token;
        let mut reader = Reader::new(frame);
        let decoded = reader
            .skip(4)
            .and_then(|()| ResponseHeader::decode(&mut reader, key, version))
            .and_then(|_| AnyResponse::decode(key, version, &mut reader));
        let mut response = decoded.expect("a node can decode its own responses");
        self.filter(&mut response);
        if let Some(denied) = self.changes.denied.take() {
            merge(&mut response, *denied);
        }
        encode_any_response(version, correlation_id, &response)
    }

    fn filter(&self, response: &mut AnyResponse<'_>) {
        use ResourceType::{Group, Topic, TransactionalId};
        match response {
            AnyResponse::Metadata(response) => self.filter_metadata(response),
            AnyResponse::DescribeTopicPartitions(response) => {
                for topic in &mut response.topics {
                    self.narrow(
                        &mut topic.topic_authorized_operations,
                        Topic,
                        topic.name.as_deref().unwrap_or(""),
                    );
                }
            }
            AnyResponse::CreateTopics(response) if self.token.version >= 5 => {
                response.topics.iter_mut().for_each(|topic| self.filter_created_topic(topic));
            }
            AnyResponse::DescribeCluster(response) => {
                self.narrow_cluster(&mut response.cluster_authorized_operations)
            }
            AnyResponse::ListGroups(response) => {
                response.groups.retain(|group| self.may_see(Group, &group.group_id))
            }
            AnyResponse::DescribeGroups(response) => {
                for group in &mut response.groups {
                    self.narrow(&mut group.authorized_operations, Group, &group.group_id);
                }
            }
            AnyResponse::ConsumerGroupDescribe(response) => {
                response.groups.iter_mut().for_each(|group| self.filter_consumer_group(group));
            }
            AnyResponse::OffsetFetch(response) => self.filter_offsets(response),
            AnyResponse::ListTransactions(response) => {
                response
                    .transaction_states
                    .retain(|state| self.may_see(TransactionalId, &state.transactional_id));
            }
            AnyResponse::DescribeTransactions(response) => {
                for state in &mut response.transaction_states {
                    state.topics.retain(|topic| self.may_see(Topic, &topic.topic));
                }
            }
            _ => {}
        }
    }

    fn may_see(&self, kind: ResourceType, name: &str) -> bool {
        self.access.allows(Describe, kind, name)
    }

    /// Replaces all operations, which handlers report if they were requested, by the allowed ones.
    fn narrow(&self, operations: &mut i32, kind: ResourceType, name: &str) {
        if *operations != NO_OPERATIONS {
            *operations = self.access.operations(kind, name);
        }
    }

    fn narrow_cluster(&self, operations: &mut i32) {
        self.narrow(operations, ResourceType::Cluster, CLUSTER_NAME);
        if *operations != NO_OPERATIONS && !self.access.allows_on_cluster(Describe) {
            *operations = 0;
        }
    }

    fn filter_metadata(&self, response: &mut MetadataResponse<'_>) {
        self.narrow_cluster(&mut response.cluster_authorized_operations);
        response.topics.retain_mut(|topic| match &topic.name {
            _ if self.changes.only_denied => false,
            Some(name) => {
                self.narrow(&mut topic.topic_authorized_operations, ResourceType::Topic, name);
                self.may_see(ResourceType::Topic, name)
            }
            // The result for an unknown id.
            None => {
                topic.topic_authorized_operations = NO_OPERATIONS;
                true
            }
        });
    }

    fn filter_created_topic(&self, topic: &mut CreatableTopicResult<'_>) {
        if topic.error_code == 0 && !self.access.allows(DescribeConfigs, ResourceType::Topic, &topic.name) {
            topic.topic_config_error_code = ErrorCode::TOPIC_AUTHORIZATION_FAILED.0;
            (topic.num_partitions, topic.replication_factor, topic.configs) = (-1, -1, Some(Vec::new()));
        }
    }

    fn filter_consumer_group(&self, group: &mut DescribedGroup<'_>) {
        self.narrow(&mut group.authorized_operations, ResourceType::Group, &group.group_id);
        let assignments =
            group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
        let has_hidden_topic = assignments
            .flat_map(|assignment| &assignment.topic_partitions)
            .any(|topic| !self.may_see(ResourceType::Topic, &topic.topic_name));
        if has_hidden_topic {
            let message = "The group has described topic(s) that the client is not authorized to describe.";
            *group = DescribedGroup {
                group_id: group.group_id.clone(),
                error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED.0,
                error_message: Some(message.into()),
                ..Default::default()
            };
        }
    }

    fn filter_offsets(&self, response: &mut OffsetFetchResponse<'_>) {
        response.topics.retain(|topic| self.may_see(ResourceType::Topic, &topic.name));
        for group in &mut response.groups {
            group.topics.retain(|topic| match self.token.version {
                ..10 => self.may_see(ResourceType::Topic, &topic.name),
                _ => !self.changes.hidden_topics.contains(&topic.topic_id),
            });
        }
    }
}

/// Appends the results of the denied items.
fn merge<'a>(response: &mut AnyResponse<'a>, denied: AnyResponse<'a>) {
    macro_rules! append {
        ($($api:ident.$items:ident),*) => {
            match (response, denied) {
                $((AnyResponse::$api(response), AnyResponse::$api(denied)) => response.$items.extend(denied.$items),)*
                (AnyResponse::OffsetFetch(response), AnyResponse::OffsetFetch(denied)) => merge_offsets(response, denied),
                (AnyResponse::OffsetDelete(response), AnyResponse::OffsetDelete(denied)) => {
                    if response.error_code == 0 {
                        response.topics.extend(denied.topics);
                    }
                }
                (response, _) => unreachable!("the check of {} removes no items", response.key()),
            }
        };
    }
    append!(
        ListOffsets.topics,
        OffsetForLeaderEpoch.topics,
        Metadata.topics,
        DescribeTopicPartitions.topics,
        DeleteRecords.topics,
        DescribeProducers.topics,
        CreateTopics.topics,
        DeleteTopics.responses,
        CreatePartitions.results,
        FindCoordinator.coordinators,
        DescribeGroups.groups,
        ConsumerGroupDescribe.groups,
        DeleteGroups.results,
        OffsetCommit.topics,
        TxnOffsetCommit.topics,
        DescribeTransactions.transaction_states,
        DescribeConfigs.results,
        AlterConfigs.responses,
        IncrementalAlterConfigs.responses
    );
}

/// `denied` has the denied topics of each group of `response`, in the same order, and then the denied groups.
fn merge_offsets<'a>(response: &mut OffsetFetchResponse<'a>, denied: OffsetFetchResponse<'a>) {
    if response.error_code == 0 {
        response.topics.extend(denied.topics);
    }
    let mut denied_groups = denied.groups.into_iter();
    for (group, denied) in response.groups.iter_mut().zip(&mut denied_groups) {
        if group.error_code == 0 {
            group.topics.extend(denied.topics);
        }
    }
    response.groups.extend(denied_groups);
}
