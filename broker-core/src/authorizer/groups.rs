//! Checks of the requests about groups and their offsets.

use alloc::boxed::Box;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::acl::Operation::{Delete, Describe, Read};
use wire::acl::ResourceType::{self, Group, Topic, TransactionalId};
use wire::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestGroup;
use wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use wire::messages::*;

use super::check::{Check, CheckResult, Outcome, Refusal, check_each, take_denied};
use super::refusal;
use crate::error::owned;
use crate::metadata::key_type;
use crate::net::Changes;

/// The first version of OffsetCommit and OffsetFetch that identifies topics by id.
const TOPIC_IDS_FROM: i16 = 10;

pub(super) fn find_coordinator(
    check: &mut Check<'_>,
    request: &mut FindCoordinatorRequest<'_>,
) -> CheckResult {
    let kind = match request.key_type {
        key_type::GROUP => Group,
        key_type::TRANSACTION => TransactionalId,
        // The handler refuses other types.
        _ => return Ok(Outcome::Allowed),
    };
    if check.version < 4 {
        return check.require(Describe, kind, &request.key).map(|()| Outcome::Allowed);
    }
    let coordinator_keys =
        take_denied(&mut request.coordinator_keys, |key| check.allows(Describe, kind, key));
    if coordinator_keys.is_empty() {
        return Ok(Outcome::Allowed);
    }
    let denied =
        AnyRequest::FindCoordinator(FindCoordinatorRequest { coordinator_keys, ..Default::default() });
    Ok(Outcome::with_denied(check.refuse_items(&denied, kind)))
}

fn member_of(check: &mut Check<'_>, group: &str) -> CheckResult {
    check.require(Read, Group, group).map(|()| Outcome::Allowed)
}

pub(super) fn join(check: &mut Check<'_>, request: &mut JoinGroupRequest<'_>) -> CheckResult {
    member_of(check, &request.group_id)
}

pub(super) fn sync(check: &mut Check<'_>, request: &mut SyncGroupRequest<'_>) -> CheckResult {
    if check.version >= 5 && (request.protocol_type.is_none() || request.protocol_name.is_none()) {
        return Err(Refusal::Error(ErrorCode::INCONSISTENT_GROUP_PROTOCOL));
    }
    member_of(check, &request.group_id)
}

pub(super) fn heartbeat(check: &mut Check<'_>, request: &mut HeartbeatRequest<'_>) -> CheckResult {
    member_of(check, &request.group_id)
}

pub(super) fn leave(check: &mut Check<'_>, request: &mut LeaveGroupRequest<'_>) -> CheckResult {
    member_of(check, &request.group_id)
}

pub(super) fn consumer_heartbeat(
    check: &mut Check<'_>,
    request: &mut ConsumerGroupHeartbeatRequest<'_>,
) -> CheckResult {
    if !check.config.enables_consumer_protocol(&check.image.features) {
        return Err(Refusal::Error(ErrorCode::UNSUPPORTED_VERSION));
    }
    check.require(Read, Group, &request.group_id)?;
    for topic in request.subscribed_topic_names.iter().flatten() {
        check.require(Describe, Topic, topic)?;
    }
    Ok(Outcome::Allowed)
}

pub(super) fn describe(check: &mut Check<'_>, request: &mut DescribeGroupsRequest<'_>) -> CheckResult {
    Ok(check_each!(
        check,
        Group,
        DescribeGroups(DescribeGroupsRequest { groups } = request),
        |group| check.allows(Describe, Group, group),
        filtered
    ))
}

pub(super) fn describe_consumer_groups(
    check: &mut Check<'_>,
    request: &mut ConsumerGroupDescribeRequest<'_>,
) -> CheckResult {
    if !check.config.enables_consumer_protocol(&check.image.features) {
        return Err(Refusal::Error(ErrorCode::UNSUPPORTED_VERSION));
    }
    Ok(check_each!(
        check,
        Group,
        ConsumerGroupDescribe(ConsumerGroupDescribeRequest { group_ids } = request),
        |group| check.allows(Describe, Group, group),
        filtered
    ))
}

pub(super) fn list(check: &mut Check<'_>, _: &mut ListGroupsRequest<'_>) -> CheckResult {
    Ok(if check.access.allows_on_cluster(Describe) { Outcome::Allowed } else { Outcome::filtered() })
}

pub(super) fn delete(check: &mut Check<'_>, request: &mut DeleteGroupsRequest<'_>) -> CheckResult {
    Ok(check_each!(check, Group, DeleteGroups(DeleteGroupsRequest { groups_names } = request), |group| {
        check.allows(Delete, Group, group)
    }))
}

pub(super) fn commit_offsets(check: &mut Check<'_>, request: &mut OffsetCommitRequest<'_>) -> CheckResult {
    check.require(Read, Group, &request.group_id)?;
    Ok(check_each!(check, Topic, OffsetCommit(OffsetCommitRequest { topics } = request), |topic| {
        check.allows_on_topic_or_id(Read, &topic.name, topic.topic_id, TOPIC_IDS_FROM)
    }))
}

pub(super) fn delete_offsets(check: &mut Check<'_>, request: &mut OffsetDeleteRequest<'_>) -> CheckResult {
    check.require(Delete, Group, &request.group_id)?;
    let denied = take_denied(&mut request.topics, |topic| check.allows_on_topic(Read, &topic.name));
    let error_code = ErrorCode::TOPIC_AUTHORIZATION_FAILED.0;
    let topics = denied.iter().map(|topic| OffsetDeleteResponseTopic {
        name: owned(&topic.name),
        partitions: (topic.partitions.iter())
            .map(|p| OffsetDeleteResponsePartition { partition_index: p.partition_index, error_code })
            .collect(),
    });
    let denied = OffsetDeleteResponse { topics: topics.collect(), ..Default::default() };
    Ok(Outcome::with_denied(AnyResponse::OffsetDelete(denied)))
}

pub(super) fn fetch_offsets(check: &mut Check<'_>, request: &mut OffsetFetchRequest<'_>) -> CheckResult {
    if check.version < 8 {
        check.require(Describe, Group, &request.group_id)?;
        let Some(topics) = &mut request.topics else { return Ok(Outcome::filtered()) };
        let denied = take_denied(topics, |topic| check.allows_on_topic(Describe, &topic.name));
        let topics = refusal::offset_fetch_topics(&denied, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        return Ok(Outcome::with_denied(AnyResponse::OffsetFetch(OffsetFetchResponse {
            topics,
            ..Default::default()
        })));
    }
    let denied = take_denied(&mut request.groups, |group| check.allows(Describe, Group, &group.group_id));
    let denied = denied.iter().map(|group| OffsetFetchResponseGroup {
        group_id: owned(&group.group_id),
        error_code: ErrorCode::GROUP_AUTHORIZATION_FAILED.0,
        ..Default::default()
    });
    let mut groups: Vec<_> =
        request.groups.iter_mut().map(|group| take_denied_topics(check, group)).collect();
    groups.extend(denied);
    let mut changes = Changes::default();
    if check.version >= TOPIC_IDS_FROM && request.groups.iter().any(|group| group.topics.is_none()) {
        let hidden =
            check.image.topics.iter().filter(|topic| !check.access.allows(Describe, Topic, &topic.name));
        changes.hidden_topics = hidden.map(|topic| topic.id).collect();
    }
    changes.denied =
        Some(Box::new(AnyResponse::OffsetFetch(OffsetFetchResponse { groups, ..Default::default() })));
    Ok(Outcome::Amended(changes))
}

/// Removes the denied topics from the request for one group, and returns their results.
fn take_denied_topics(
    check: &mut Check<'_>,
    group: &mut OffsetFetchRequestGroup<'_>,
) -> OffsetFetchResponseGroup<'static> {
    let denied = group.topics.as_mut().map(|topics| {
        take_denied(topics, |topic| {
            check.allows_on_topic_or_id(Describe, &topic.name, topic.topic_id, TOPIC_IDS_FROM)
        })
    });
    let partition = |index: &i32| OffsetFetchResponsePartitions {
        partition_index: *index,
        committed_offset: -1,
        error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED.0,
        ..Default::default()
    };
    let topics = denied.iter().flatten().map(|topic| OffsetFetchResponseTopics {
        name: owned(&topic.name),
        topic_id: topic.topic_id,
        partitions: topic.partition_indexes.iter().map(partition).collect(),
    });
    OffsetFetchResponseGroup {
        group_id: owned(&group.group_id),
        topics: topics.collect(),
        ..Default::default()
    }
}
