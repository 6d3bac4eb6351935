//! Checks of the requests about producer ids and transactions.

use alloc::boxed::Box;

use wire::ErrorCode;
use wire::acl::Operation::{Alter, ClusterAction, Describe, IdempotentWrite, Read, TwoPhaseCommit, Write};
use wire::acl::ResourceType::{self, Group, Topic, TransactionalId};
use wire::messages::*;
use wire::sorted::SortedSet;
use wire::topic_name::is_internal;

use super::check::{Check, CheckResult, Outcome, check_each};
use super::refusal;

pub(super) fn init_producer_id(
    check: &mut Check<'_>,
    request: &mut InitProducerIdRequest<'_>,
) -> CheckResult {
    match &request.transactional_id {
        Some(id) => {
            check.require(Write, TransactionalId, id)?;
            if request.enable2_pc {
                check.require(TwoPhaseCommit, TransactionalId, id)?;
            }
        }
        None if check.access.allows_on_any(Write, Topic) => {}
        None => check.require_on_cluster(IdempotentWrite)?,
    }
    Ok(Outcome::Allowed)
}

/// Clients send versions up to 3, and brokers the later ones. No partition is added unless all are allowed.
pub(super) fn add_partitions(
    check: &mut Check<'_>,
    request: &mut AddPartitionsToTxnRequest<'_>,
) -> CheckResult {
    if check.version >= 4 {
        return check.require_on_cluster(ClusterAction).map(|()| Outcome::Allowed);
    }
    check.require(Write, TransactionalId, &request.v3_and_below_transactional_id)?;
    let topics = &request.v3_and_below_topics;
    let names = topics.iter().map(|topic| &*topic.name);
    let denied: SortedSet<&str> =
        names.filter(|name| is_internal(name) || !check.allows_on_topic(Write, name)).collect();
    if denied.is_empty() {
        return Ok(Outcome::Allowed);
    }
    let results_by_topic_v3_and_below =
        refusal::added_partitions(topics, |topic, partition| match check.image.topics.topic_named(topic) {
            _ if denied.contains(topic) => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            Some(topic) if topic.partitions.contains_key(&partition) => ErrorCode::OPERATION_NOT_ATTEMPTED,
            _ => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        });
    let response = AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..Default::default() };
    Ok(Outcome::Answered(Box::new(AnyResponse::AddPartitionsToTxn(response))))
}

pub(super) fn add_offsets(check: &mut Check<'_>, request: &mut AddOffsetsToTxnRequest<'_>) -> CheckResult {
    check.require(Write, TransactionalId, &request.transactional_id)?;
    check.require(Read, Group, &request.group_id).map(|()| Outcome::Allowed)
}

pub(super) fn commit_offsets(check: &mut Check<'_>, request: &mut TxnOffsetCommitRequest<'_>) -> CheckResult {
    const TOPIC_IDS_FROM: i16 = 6;
    check.require(Write, TransactionalId, &request.transactional_id)?;
    check.require(Read, Group, &request.group_id)?;
    Ok(check_each!(check, Topic, TxnOffsetCommit(TxnOffsetCommitRequest { topics } = request), |topic| {
        check.allows_on_topic_or_id(Read, &topic.name, topic.topic_id, TOPIC_IDS_FROM)
    }))
}

pub(super) fn end(check: &mut Check<'_>, request: &mut EndTxnRequest<'_>) -> CheckResult {
    check.require(Write, TransactionalId, &request.transactional_id).map(|()| Outcome::Allowed)
}

/// Alter lets an administrator abort a hanging transaction.
pub(super) fn write_markers(check: &mut Check<'_>, _: &mut WriteTxnMarkersRequest<'_>) -> CheckResult {
    if !check.access.allows_on_cluster(Alter) {
        check.require_on_cluster(ClusterAction)?;
    }
    Ok(Outcome::Allowed)
}

pub(super) fn describe(check: &mut Check<'_>, request: &mut DescribeTransactionsRequest<'_>) -> CheckResult {
    Ok(check_each!(
        check,
        TransactionalId,
        DescribeTransactions(DescribeTransactionsRequest { transactional_ids } = request),
        |id| check.allows(Describe, TransactionalId, id),
        filtered
    ))
}

pub(super) fn list(_: &mut Check<'_>, _: &mut ListTransactionsRequest<'_>) -> CheckResult {
    Ok(Outcome::filtered())
}
