//! Checks of the requests about topics. Rights on a name are checked before its existence, so a denial does not
//! reveal whether a topic exists.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use wire::acl::Operation::{Alter, ClusterAction, Create, Delete, Describe, Read};
use wire::acl::ResourceType;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use wire::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic;
use wire::messages::metadata_response::MetadataResponseTopic;
use wire::messages::*;
use wire::topic_name::{self, is_internal};
use wire::{ErrorCode, Uuid};

use super::check::{Check, CheckResult, Outcome, check_each, repeated, take_denied};
use super::refusal;
use crate::api::metadata::invalid_request_errors;
use crate::api::topic_partitions;
use crate::error::{ApiError, owned};
use crate::net::Changes;
use crate::raft::METADATA_TOPIC;

const DENIED: ErrorCode = ErrorCode::TOPIC_AUTHORIZATION_FAILED;

pub(super) fn list_offsets(check: &mut Check<'_>, request: &mut ListOffsetsRequest<'_>) -> CheckResult {
    Ok(check_each!(check, Topic, ListOffsets(ListOffsetsRequest { topics } = request), |topic| {
        check.allows_on_topic(Describe, &topic.name)
    }))
}

pub(super) fn offset_for_leader_epoch(
    check: &mut Check<'_>,
    request: &mut OffsetForLeaderEpochRequest<'_>,
) -> CheckResult {
    if check.access.allows_on_cluster(ClusterAction) {
        return Ok(Outcome::Allowed);
    }
    Ok(check_each!(
        check,
        Topic,
        OffsetForLeaderEpoch(OffsetForLeaderEpochRequest { topics } = request),
        |topic| { check.allows_on_topic(Describe, &topic.topic) }
    ))
}

pub(super) fn delete_records(check: &mut Check<'_>, request: &mut DeleteRecordsRequest<'_>) -> CheckResult {
    Ok(check_each!(check, Topic, DeleteRecords(DeleteRecordsRequest { topics } = request), |topic| {
        check.allows_on_topic(Delete, &topic.name)
    }))
}

pub(super) fn describe_producers(
    check: &mut Check<'_>,
    request: &mut DescribeProducersRequest<'_>,
) -> CheckResult {
    Ok(check_each!(check, Topic, DescribeProducers(DescribeProducersRequest { topics } = request), |topic| {
        !topic_name::is_valid(&topic.name) || check.allows_on_topic(Read, &topic.name)
    }))
}

pub(super) fn metadata(check: &mut Check<'_>, request: &mut MetadataRequest<'_>) -> CheckResult {
    if invalid_request_errors(check.version, request).is_some() {
        return Ok(Outcome::Allowed);
    }
    let creates = request.allow_auto_topic_creation && check.config.lifecycle.auto_create_topics_enable;
    let wants_operations =
        request.include_topic_authorized_operations || request.include_cluster_authorized_operations;
    // Version 0 has no null array, so an empty list requests all topics.
    let Some(topics) = request.topics.as_mut().filter(|topics| check.version > 0 || !topics.is_empty())
    else {
        return Ok(Outcome::filtered());
    };
    // If there is an id, names are ignored.
    if topics.iter().any(|topic| !topic.topic_id.is_zero()) {
        topics.retain(|topic| !topic.topic_id.is_zero());
    }
    let mut denied = Vec::new();
    topics.retain(|topic| {
        let refused = match &topic.name {
            _ if !topic.topic_id.is_zero() => metadata_denial_by_id(check, topic.topic_id),
            Some(name) => metadata_denial_by_name(check, name, creates),
            None => None,
        };
        let is_allowed = refused.is_none();
        denied.extend(refused);
        is_allowed
    });
    if denied.is_empty() && !wants_operations {
        return Ok(Outcome::Allowed);
    }
    denied.sort_by(|a, b| (&a.name, a.topic_id).cmp(&(&b.name, b.topic_id)));
    denied.dedup();
    let denied = AnyResponse::Metadata(MetadataResponse { topics: denied, ..Default::default() });
    Ok(Outcome::Amended(Changes {
        denied: Some(Box::new(denied)),
        only_denied: topics.is_empty(),
        ..Changes::default()
    }))
}

fn metadata_denial_by_id(check: &mut Check<'_>, topic_id: Uuid) -> Option<MetadataResponseTopic<'static>> {
    let is_allowed = check.allows_on_topic_or_id(Describe, "", topic_id, 0);
    (!is_allowed).then(|| MetadataResponseTopic {
        error_code: DENIED.0,
        name: None,
        topic_id,
        ..Default::default()
    })
}

fn metadata_denial_by_name(
    check: &mut Check<'_>,
    name: &str,
    creates: bool,
) -> Option<MetadataResponseTopic<'static>> {
    let may_describe = check.allows_on_topic(Describe, name);
    let is_new = creates && check.image.topics.topic_named(name).is_none();
    if may_describe && (!is_new || may_create(check, name)) {
        return None;
    }
    let is_internal = may_describe && is_internal(name);
    Some(MetadataResponseTopic {
        error_code: DENIED.0,
        name: Some(owned(name)),
        is_internal,
        ..Default::default()
    })
}

fn may_create(check: &mut Check<'_>, topic: &str) -> bool {
    check.access.allows_on_cluster(Create) || check.allows_on_topic(Create, topic)
}

/// Hidden topics are removed before the response is split into pages, so that no cursor names one.
pub(super) fn describe_topic_partitions(
    check: &mut Check<'_>,
    request: &mut DescribeTopicPartitionsRequest<'_>,
) -> CheckResult {
    if topic_partitions::has_invalid_cursor(request) {
        return Ok(Outcome::Allowed);
    }
    let from = request.cursor.as_ref().map_or(String::new(), |cursor| cursor.topic_name.to_string());
    let mut denied = Vec::new();
    if request.topics.is_empty() {
        let names = check.image.topics.iter_by_name_from(&from).map(|topic| &*topic.name);
        let visible = names.filter(|name| check.access.allows(Describe, ResourceType::Topic, name));
        request.topics = visible.map(|name| TopicRequest { name: owned(name) }).collect();
    } else {
        request.topics.retain(|topic| *topic.name >= *from);
        request.topics.sort_by(|a, b| a.name.cmp(&b.name));
        request.topics.dedup();
        denied = take_denied(&mut request.topics, |topic| check.allows_on_topic(Describe, &topic.name));
    }
    let topics = denied.iter().map(|topic| DescribeTopicPartitionsResponseTopic {
        error_code: DENIED.0,
        name: Some(owned(&topic.name)),
        ..Default::default()
    });
    let denied = DescribeTopicPartitionsResponse { topics: topics.collect(), ..Default::default() };
    let denied = AnyResponse::DescribeTopicPartitions(denied);
    let Some(first) = request.topics.first() else { return Ok(Outcome::Answered(Box::new(denied))) };
    if *first.name != *from {
        request.cursor = Some(Cursor { topic_name: first.name.clone(), partition_index: 0 });
    }
    Ok(Outcome::with_denied(denied))
}

// The controller's handlers run even if no topic is left, so that a controller that is not active says so.

pub(super) fn create_topics(check: &mut Check<'_>, request: &mut CreateTopicsRequest<'_>) -> CheckResult {
    let is_repeated = repeated(request.topics.iter().map(|topic| topic.name.clone()).collect());
    let topics = take_denied(&mut request.topics, |topic| {
        is_repeated(&topic.name) || topic.name == METADATA_TOPIC || may_create(check, &topic.name)
    });
    let denied = AnyRequest::CreateTopics(CreateTopicsRequest { topics, ..Default::default() });
    let error = ApiError::new(DENIED, "Authorization failed.");
    Ok(Outcome::with_denied(refusal::response(&denied, check.version, &error)))
}

pub(super) fn create_partitions(
    check: &mut Check<'_>,
    request: &mut CreatePartitionsRequest<'_>,
) -> CheckResult {
    let is_repeated = repeated(request.topics.iter().map(|topic| topic.name.clone()).collect());
    let topics = take_denied(&mut request.topics, |topic| {
        is_repeated(&topic.name) || check.allows_on_topic(Alter, &topic.name)
    });
    let denied = AnyRequest::CreatePartitions(CreatePartitionsRequest { topics, ..Default::default() });
    Ok(Outcome::with_denied(check.refuse_items(&denied, ResourceType::Topic)))
}

pub(super) fn delete_topics(check: &mut Check<'_>, request: &mut DeleteTopicsRequest<'_>) -> CheckResult {
    if !check.config.controller.delete_topic_enable || check.access.allows_on_cluster(Delete) {
        return Ok(Outcome::Allowed);
    }
    let by_name = request.topic_names.iter().map(|name| (Some(name.to_string()), Uuid::ZERO));
    let by_either =
        request.topics.iter().map(|topic| (topic.name.as_deref().map(String::from), topic.topic_id));
    let is_repeated = repeated(by_name.chain(by_either).collect());
    let mut responses = Vec::new();
    let mut keep = |name: Option<&str>, id: Uuid| {
        let refused = match (name, id.is_zero()) {
            _ if is_repeated(&(name.map(String::from), id)) => None,
            (Some(name), true) => deletion_denial_by_name(check, name),
            (None, false) => deletion_denial_by_id(check, id),
            // The handler refuses an entry with both or neither.
            _ => None,
        };
        let is_allowed = refused.is_none();
        responses.extend(refused);
        is_allowed
    };
    request.topic_names.retain(|name| keep(Some(name), Uuid::ZERO));
    request.topics.retain(|topic| keep(topic.name.as_deref(), topic.topic_id));
    Ok(Outcome::with_denied(AnyResponse::DeleteTopics(DeleteTopicsResponse {
        responses,
        ..Default::default()
    })))
}

fn deletion_denial_by_name(check: &mut Check<'_>, name: &str) -> Option<DeletableTopicResult<'static>> {
    let error = match (check.allows_on_topic(Describe, name), check.allows_on_topic(Delete, name)) {
        (true, true) => return None,
        (true, false) if check.image.topics.topic_named(name).is_none() => {
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        }
        _ => DENIED,
    };
    Some(not_deleted(Some(name), Uuid::ZERO, error))
}

fn deletion_denial_by_id(check: &mut Check<'_>, id: Uuid) -> Option<DeletableTopicResult<'static>> {
    let image = check.image;
    // The handler also knows uncommitted topics, whose names cannot be checked here.
    let Some(topic) = image.topics.topic(id) else {
        return Some(not_deleted(None, id, ErrorCode::UNKNOWN_TOPIC_ID));
    };
    if check.allows_on_topic(Delete, &topic.name) {
        return None;
    }
    let name = Some(&*topic.name).filter(|name| check.access.allows(Describe, ResourceType::Topic, name));
    Some(not_deleted(name, id, DENIED))
}

fn not_deleted(name: Option<&str>, topic_id: Uuid, error: ErrorCode) -> DeletableTopicResult<'static> {
    let error_message = Some(error.message().into());
    DeletableTopicResult { name: name.map(owned), topic_id, error_code: error.0, error_message }
}
