//! Offset requests: OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete.
//!
//! Follows the offset part of Kafka's `KafkaApis` and `GroupCoordinatorService`. [`super::offsets`] stores
//! the offsets.

mod delete;
mod fetch;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::messages::offset_commit_request::OffsetCommitRequestTopic;
use wire::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use wire::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use wire::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use wire::messages::*;
use wire::{ErrorCode, Uuid};

use super::offsets::{Committed, OffsetWriter, intern_metadata, push_offset};
use super::{DeferredEvent, GroupCoordinator, GroupShard};
use crate::coordinator::runtime::{BrokerParts, ShardCx, Transaction};
use crate::event::{Event, TopicPartition};
use crate::log::Verification;
use crate::mutant::Mutant;
use crate::net::RequestToken;
use crate::replica::OffsetsVerified;
pub(super) use delete::respond_offset_delete;
pub use fetch::PendingFetch;

/// Response to an offset commit, held until its records are committed.
#[derive(Clone, Debug)]
pub struct PendingCommit {
    token: RequestToken,
    group: Arc<str>,
    transactional: bool,
    topics: Vec<CommitTopic>,
}

#[derive(Clone, Debug)]
struct CommitTopic {
    name: Arc<str>,
    id: Uuid,
    /// Partition, offset and validation error.
    partitions: Vec<(i32, i64, ErrorCode)>,
}

impl PendingCommit {
    /// Sends the response. Partitions that passed validation get the result of the write.
    pub(super) fn complete(self, cx: &mut ShardCx<'_, '_, DeferredEvent>, result: Result<(), ErrorCode>) {
        let write_error = result.map_or_else(map_write_error, |()| ErrorCode::NONE);
        if write_error.is_none() && !self.transactional {
            cx.event(|| Event::OffsetsCommitted { group: self.group.clone(), offsets: self.offsets() });
        }
        self.respond(cx, write_error);
    }

    fn offsets(&self) -> Vec<(TopicPartition, i64)> {
        let topic_offsets = |topic: &CommitTopic| {
            let name = topic.name.clone();
            let accepted = topic.partitions.iter().filter(|(_, _, error)| error.is_none());
            let named = accepted
                .map(move |(p, offset, _)| (TopicPartition { topic: name.clone(), partition: *p }, *offset));
            named.collect::<Vec<_>>()
        };
        self.topics.iter().flat_map(topic_offsets).collect()
    }

    fn respond(&self, cx: &mut ShardCx<'_, '_, DeferredEvent>, write_error: ErrorCode) {
        let error = |validation_error: ErrorCode| {
            if validation_error.is_none() { write_error.0 } else { validation_error.0 }
        };
        if self.transactional {
            let topics = (self.topics.iter())
                .map(|topic| TxnOffsetCommitResponseTopic {
                    name: Cow::Borrowed(&*topic.name),
                    topic_id: topic.id,
                    partitions: (topic.partitions.iter())
                        .map(|(partition_index, _, validation_error)| TxnOffsetCommitResponsePartition {
                            partition_index: *partition_index,
                            error_code: error(*validation_error),
                        })
                        .collect(),
                })
                .collect();
            let response = TxnOffsetCommitResponse { topics, ..TxnOffsetCommitResponse::default() };
            return cx.respond(self.token, &response);
        }
        let topics = (self.topics.iter())
            .map(|topic| OffsetCommitResponseTopic {
                name: Cow::Borrowed(&*topic.name),
                topic_id: topic.id,
                partitions: (topic.partitions.iter())
                    .map(|(partition_index, _, validation_error)| OffsetCommitResponsePartition {
                        partition_index: *partition_index,
                        error_code: error(*validation_error),
                    })
                    .collect(),
            })
            .collect();
        cx.respond(self.token, &OffsetCommitResponse { topics, ..OffsetCommitResponse::default() });
    }
}

/// Maps the error of an offset write to the one that the client gets.
fn map_write_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::NETWORK_EXCEPTION => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::REQUEST_TIMED_OUT => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR => ErrorCode::NOT_COORDINATOR,
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => {
            ErrorCode::INVALID_COMMIT_OFFSET_SIZE
        }
        other => other,
    }
}

/// Fields shared by OffsetCommit and TxnOffsetCommit.
#[derive(Clone, Copy)]
struct Commit<'a> {
    group: &'a str,
    member: &'a str,
    instance: Option<&'a str>,
    generation: i32,
    transaction: Option<Transaction>,
}

/// The topics of a commit, with the values to write.
type Commits = Vec<(CommitTopic, Vec<Committed>)>;

/// A TxnOffsetCommit whose transaction is being verified.
#[derive(Clone, Debug)]
pub(super) struct UnverifiedCommit {
    token: RequestToken,
    group: String,
    member: String,
    instance: Option<String>,
    generation: i32,
    transaction: Transaction,
    topics: Commits,
}

impl UnverifiedCommit {
    fn commit(&self) -> Commit<'_> {
        Commit {
            group: &self.group,
            member: &self.member,
            instance: self.instance.as_deref(),
            generation: self.generation,
            transaction: Some(self.transaction),
        }
    }
}

impl GroupShard {
    fn commit(
        &mut self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        token: RequestToken,
        commit: &Commit<'_>,
        topics: Commits,
    ) {
        let checked = self.check_commit(cx, token.version, commit, &topics);
        let mut pending = PendingCommit {
            token,
            group: Arc::from(commit.group),
            transactional: commit.transaction.is_some(),
            topics: Vec::new(),
        };
        if let Err(error) = checked {
            pending.topics = topics.into_iter().map(|(topic, _)| topic).collect();
            return pending.respond(cx, error);
        }
        let mut records = cx.records();
        let mut writer = OffsetWriter::default();
        for (topic, mut values) in topics {
            if commit.transaction.is_some() {
                // Kafka identifies the topics of transactional commits by name only, also in the log.
                values.iter_mut().for_each(|value| value.topic_id = Uuid::ZERO);
            }
            let accepted = topic.partitions.iter().zip(&values);
            for ((partition, _, error), value) in accepted {
                if error.is_none() {
                    push_offset(&mut records, &mut writer, commit.group, &topic.name, *partition, value);
                }
            }
            pending.topics.push(topic);
        }
        if records.is_empty() {
            return pending.respond(cx, ErrorCode::NONE);
        }
        let later = DeferredEvent::Committed(Box::new(pending));
        match commit.transaction {
            Some(transaction) => cx.write_in_transaction(transaction, records, later),
            None => cx.write(records, later),
        }
    }

    fn check_commit(
        &mut self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        version: i16,
        commit: &Commit<'_>,
        topics: &Commits,
    ) -> Result<(), ErrorCode> {
        let transactional = commit.transaction.is_some();
        if let Some(group) = self.consumer.get(commit.group) {
            let partitions = topics.iter().flat_map(|(topic, values)| {
                let all = topic.partitions.iter().zip(values);
                let accepted = all.filter(|((_, _, error), _)| error.is_none());
                accepted.map(|((partition, _, _), value)| (value.topic_id, *partition))
            });
            let identity = (commit.member, commit.generation);
            return group.check_commit(identity, transactional, version, partitions);
        }
        let Some(group) = self.classic.get(commit.group) else {
            if commit.generation >= 0 {
                return Err(match (transactional, version) {
                    (false, 9..) => ErrorCode::GROUP_ID_NOT_FOUND,
                    _ => ErrorCode::ILLEGAL_GENERATION,
                });
            }
            // A consumer with manual assignment gets a group that only holds offsets.
            self.classic.get_or_create(cx, commit.group);
            return Ok(());
        };
        if cx.ctx.config.mutants.has(Mutant::ZombieCommitAccepted) {
            return Ok(());
        }
        group.check_commit(commit.member, commit.instance, commit.generation, transactional)?;
        if !transactional && !commit.member.is_empty() {
            self.classic.renew_session(cx, commit.group, commit.member);
        }
        Ok(())
    }
}

/// Resolves one topic of a commit, by name or by id, and validates its partitions.
fn commit_topic<'t>(
    parts: &BrokerParts<'_, '_>,
    by_id: bool,
    (name, id): (&str, Uuid),
    partitions: impl Iterator<Item = (i32, i64, i32, Option<&'t str>)>,
    expire_timestamp: Option<i64>,
) -> (CommitTopic, Vec<Committed>) {
    let topic = match by_id {
        true => parts.image.topics.topic(id),
        false => parts.image.topics.topic_named(name),
    };
    let unknown = if by_id { ErrorCode::UNKNOWN_TOPIC_ID } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION };
    let limit = parts.ctx.config.static_number("offset.metadata.max.bytes");
    let mut values = Vec::new();
    let mut results = Vec::new();
    for (partition, offset, leader_epoch, metadata) in partitions {
        let metadata = metadata.unwrap_or("");
        let error = match topic {
            None => unknown,
            Some(t) if !t.partitions.contains_key(&partition) => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
            Some(_) if metadata.len() as i64 > limit => ErrorCode::OFFSET_METADATA_TOO_LARGE,
            Some(_) => ErrorCode::NONE,
        };
        results.push((partition, offset, error));
        values.push(Committed {
            offset,
            leader_epoch,
            metadata: intern_metadata(metadata),
            commit_timestamp: parts.ctx.now.wall_ms,
            expire_timestamp,
            topic_id: topic.map_or(id, |t| t.id),
        });
    }
    let name = topic.map_or_else(|| Arc::from(name), |t| t.name.clone());
    (CommitTopic { name, id, partitions: results }, values)
}

impl GroupCoordinator {
    /// OffsetCommit (8).
    pub fn handle_offset_commit(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &OffsetCommitRequest<'_>,
    ) {
        let now_ms = parts.ctx.now.wall_ms;
        let expire = (request.retention_time_ms >= 0).then(|| now_ms + request.retention_time_ms);
        let by_id = token.version >= 10;
        let topics: Commits = (request.topics.iter())
            .map(|topic: &OffsetCommitRequestTopic<'_>| {
                let partitions = topic.partitions.iter().map(|p| {
                    let metadata = p.committed_metadata.as_deref();
                    (p.partition_index, p.committed_offset, p.committed_leader_epoch, metadata)
                });
                commit_topic(parts, by_id, (&topic.name, topic.topic_id), partitions, expire)
            })
            .collect();
        let commit = Commit {
            group: &request.group_id,
            member: &request.member_id,
            instance: request.group_instance_id.as_deref(),
            generation: request.generation_id_or_member_epoch,
            transaction: None,
        };
        self.commit(parts, token, &commit, topics);
    }

    /// TxnOffsetCommit (28). The offsets are written once the group's partition is verified to be in the
    /// transaction, or added to it.
    pub fn handle_txn_offset_commit(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        request: &TxnOffsetCommitRequest<'_>,
    ) {
        let by_id = token.version >= 6;
        let topics: Commits = (request.topics.iter())
            .map(|topic: &TxnOffsetCommitRequestTopic<'_>| {
                let partitions = topic.partitions.iter().map(|p| {
                    let metadata = p.committed_metadata.as_deref();
                    (p.partition_index, p.committed_offset, p.committed_leader_epoch, metadata)
                });
                commit_topic(parts, by_id, (&topic.name, topic.topic_id), partitions, None)
            })
            .collect();
        let mut unverified = UnverifiedCommit {
            token,
            group: request.group_id.to_string(),
            member: request.member_id.to_string(),
            instance: request.group_instance_id.as_deref().map(ToString::to_string),
            generation: request.generation_id_or_member_epoch,
            transaction: Transaction {
                producer_id: request.producer_id,
                producer_epoch: request.producer_epoch,
                verification: Verification::Off,
            },
            topics,
        };
        let number = self.next_request;
        self.next_request += 1;
        let BrokerParts { ctx, image, replicas } = &mut *parts;
        let verified = self.coordinated_partition(ctx, &unverified.group).and_then(|partition| {
            let producer = (request.producer_id, request.producer_epoch);
            let id = &request.transactional_id;
            replicas.verify_offsets(ctx, image, partition, id, producer, token.version, number).transpose()
        });
        match verified {
            Err(error) => self.reject_commit(
                parts,
                &unverified.commit(),
                unverified.token,
                unverified.topics.clone(),
                error,
            ),
            Ok(Some(verification)) => {
                unverified.transaction.verification = verification;
                self.commit(parts, token, &unverified.commit(), unverified.topics.clone());
            }
            Ok(None) => {
                self.verifying.insert(number, unverified);
            }
        }
    }

    /// Resumes a TxnOffsetCommit with the result of its verification.
    pub fn on_offsets_verified(&mut self, parts: &mut BrokerParts<'_, '_>, verified: OffsetsVerified) {
        let Some(mut unverified) = self.verifying.remove(&verified.id) else { return };
        let topics = core::mem::take(&mut unverified.topics);
        match verified.result {
            Err(error) => {
                self.reject_commit(
                    parts,
                    &unverified.commit(),
                    unverified.token,
                    topics,
                    map_write_error(error),
                );
            }
            Ok(verification) => {
                unverified.transaction.verification = verification;
                self.commit(parts, unverified.token, &unverified.commit(), topics);
            }
        }
    }

    fn commit(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        token: RequestToken,
        commit: &Commit<'_>,
        topics: Commits,
    ) {
        match self.coordinated_partition(parts.ctx, commit.group) {
            Ok(partition) => {
                let _ =
                    self.runtime.with(parts, partition, |shard, cx| shard.commit(cx, token, commit, topics));
            }
            Err(error) => self.reject_commit(parts, commit, token, topics, error),
        }
    }

    fn reject_commit(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        commit: &Commit<'_>,
        token: RequestToken,
        topics: Commits,
        error: ErrorCode,
    ) {
        let pending = PendingCommit {
            token,
            group: Arc::from(commit.group),
            transactional: commit.transaction.is_some(),
            topics: topics.into_iter().map(|(topic, _)| topic).collect(),
        };
        let mut writes = Vec::new();
        let mut cx = ShardCx::without_shard(parts, &mut writes);
        pending.respond(&mut cx, error);
    }
}
