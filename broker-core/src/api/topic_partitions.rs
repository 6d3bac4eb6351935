//! DescribeTopicPartitions (KIP-966): paginated topic descriptions, sorted by name, with eligible leader
//! replicas.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use wire::messages::{DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse};
use wire::sorted::SortedSet;
use wire::topic_name::{self, is_internal};

use super::metadata::offline_replicas;
use super::{TOPIC_OPERATIONS, View};
use crate::metadata::{PartitionRegistration, TopicImage};

/// Handles a DescribeTopicPartitions request.
pub fn handle<'a>(
    view: View<'a>,
    request: &'a DescribeTopicPartitionsRequest<'a>,
) -> DescribeTopicPartitionsResponse<'a> {
    let from = request.cursor.as_ref().map_or("", |c| &*c.topic_name);
    let first_partition = request.cursor.as_ref().map_or(0, |c| c.partition_index);
    let all = request.topics.is_empty();
    let names: SortedSet<&str> =
        request.topics.iter().map(|t| &*t.name).filter(|name| *name >= from).collect();
    if has_invalid_cursor(request) {
        return invalid_request_response(request);
    }
    let limit = request.response_partition_limit.min(view.config.replica.max_request_partitions).max(1);
    let mut page = Page {
        view,
        from,
        first_partition: first_partition as usize,
        remaining: limit as usize,
        response: DescribeTopicPartitionsResponse::default(),
    };
    if all {
        for topic in view.image.topics.iter_by_name_from(from) {
            if !page.add(&topic.name, Some(topic)) {
                break;
            }
        }
    } else {
        for name in names {
            if !page.add(name, view.image.topics.topic_named(name).map(|t| &**t)) {
                break;
            }
        }
    }
    page.response
}

/// Returns true if the cursor has a negative partition, or a topic that is not among the requested ones.
pub(crate) fn has_invalid_cursor(request: &DescribeTopicPartitionsRequest<'_>) -> bool {
    request.cursor.as_ref().is_some_and(|cursor| {
        let is_requested =
            request.topics.is_empty() || request.topics.iter().any(|t| t.name == cursor.topic_name);
        !is_requested || cursor.partition_index < 0
    })
}

/// Builds a response with INVALID_REQUEST for every requested topic.
fn invalid_request_response<'a>(
    request: &'a DescribeTopicPartitionsRequest<'a>,
) -> DescribeTopicPartitionsResponse<'a> {
    let topic = |name: &'a str| DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::INVALID_REQUEST.0,
        name: Some(Cow::Borrowed(name)),
        ..DescribeTopicPartitionsResponseTopic::default()
    };
    DescribeTopicPartitionsResponse {
        topics: request.topics.iter().map(|t| topic(&t.name)).collect(),
        ..DescribeTopicPartitionsResponse::default()
    }
}

struct Page<'a> {
    view: View<'a>,
    from: &'a str,
    first_partition: usize,
    /// Number of partitions that still fit in the response.
    remaining: usize,
    response: DescribeTopicPartitionsResponse<'a>,
}

impl<'a> Page<'a> {
    /// Adds as many of a topic's partitions as fit. Returns false if the page is full.
    fn add(&mut self, name: &'a str, topic: Option<&'a TopicImage>) -> bool {
        if self.remaining == 0 {
            self.response.next_cursor = Some(Cursor { topic_name: name.into(), partition_index: 0 });
            return false;
        }
        let Some(topic) = topic else {
            self.response.topics.push(unknown_topic(name));
            return true;
        };
        let start = if name == self.from { self.first_partition } else { 0 };
        let partition_count = topic.partitions.len();
        let end = partition_count.min(start.saturating_add(self.remaining));
        let described: Vec<_> = topic
            .partitions
            .iter()
            .skip(start)
            .take(end.saturating_sub(start))
            .map(|(&index, p)| partition(self.view, index, p))
            .collect();
        self.remaining -= described.len();
        self.response.topics.push(DescribeTopicPartitionsResponseTopic {
            error_code: ErrorCode::NONE.0,
            name: Some(name.into()),
            topic_id: topic.id,
            is_internal: is_internal(name),
            partitions: described,
            topic_authorized_operations: TOPIC_OPERATIONS,
        });
        if end < partition_count {
            self.response.next_cursor = Some(Cursor { topic_name: name.into(), partition_index: end as i32 });
            return false;
        }
        true
    }
}

fn unknown_topic(name: &str) -> DescribeTopicPartitionsResponseTopic<'_> {
    let error = match topic_name::is_valid(name) {
        true => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        false => ErrorCode::INVALID_TOPIC_EXCEPTION,
    };
    DescribeTopicPartitionsResponseTopic {
        error_code: error.0,
        name: Some(name.into()),
        is_internal: is_internal(name),
        topic_authorized_operations: TOPIC_OPERATIONS,
        ..DescribeTopicPartitionsResponseTopic::default()
    }
}

fn partition(
    view: View<'_>,
    index: i32,
    partition: &PartitionRegistration,
) -> DescribeTopicPartitionsResponsePartition {
    let leader = view.image.broker(partition.leader);
    let reachable = leader.is_some_and(|b| b.listener(view.listener).is_some());
    DescribeTopicPartitionsResponsePartition {
        error_code: ErrorCode::NONE.0,
        partition_index: index,
        leader_id: if reachable { partition.leader } else { -1 },
        leader_epoch: partition.leader_epoch,
        replica_nodes: partition.replicas.to_vec(),
        isr_nodes: partition.isr.to_vec(),
        eligible_leader_replicas: Some(partition.elr().to_vec()),
        last_known_elr: Some(partition.last_known_elr().to_vec()),
        offline_replicas: offline_replicas(view, partition),
    }
}
