//! Offset commits (`ConsumerCoordinator.sendOffsetCommitRequest` and its callers).
//!
//! The purpose of a commit decides how a failure is handled. A synchronous commit and the commit on close are
//! retried until their deadline, an auto-commit is soon repeated with newer offsets, and an asynchronous
//! commit is not retried. A member commits with its generation or epoch; a consumer without a subscription
//! commits without either.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use wire::messages::offset_commit_response::OffsetCommitResponse;
use wire::sans_io::{Instant, Nanos};
use wire::{ApiKey, Uuid};

use super::super::group::OffsetAndMetadata;
use super::super::{Call, Consumer};
use super::Membership;
use super::classic::{Generation, JoinPrepare, State};
use crate::error::ClientError;
use crate::event::{ClientEvent, TopicPartition};
use crate::io::Outputs;
use crate::net::{Completion, Outcome, SendOptions};

/// Last version that identifies topics by name.
const LAST_WITH_NAMES: i16 = 9;

/// Reason for a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::consumer) enum CommitPurpose {
    /// `commitSync`.
    Sync,
    /// `commitSync` has timed out while the request was in flight.
    Abandoned,
    /// `commitAsync`.
    Async,
    /// `auto.commit.interval.ms` has elapsed.
    Auto,
    /// A rebalance is about to revoke partitions.
    Prepare,
    /// The consumer is closing.
    Close,
}

impl CommitPurpose {
    /// Returns true if the application did not request the commit.
    fn is_automatic(self) -> bool {
        matches!(self, CommitPurpose::Auto | CommitPurpose::Prepare)
    }
}

/// A commit that is queued or in flight.
#[derive(Clone, Debug)]
pub(in crate::consumer) struct Commit {
    pub purpose: CommitPurpose,
    pub offsets: Vec<(TopicPartition, OffsetAndMetadata)>,
    /// End of retries.
    pub deadline: Instant,
    /// Time from the start of the commit to `deadline`.
    pub timeout: Nanos,
    pub retry_at: Instant,
    pub failures: u32,
    /// Generation with which the request was sent.
    pub sent_generation: Generation,
}

#[derive(Clone, Debug, Default)]
pub(in crate::consumer) struct Commits {
    pub waiting: Vec<Commit>,
    /// Asynchronous commits in flight, automatic ones included.
    pub in_flight: usize,
    /// The time at which `commitSync` times out, while the application is in it.
    sync_deadline: Option<Instant>,
    /// True while an automatic commit (periodic, or before a rebalance) is in progress.
    automatic: bool,
    /// Retry deadline of a failed commit that is blocking a rebalance.
    revocation_deadline: Option<Instant>,
    pub result: Option<Result<(), ClientError>>,
    /// True once an asynchronous commit has found the member fenced; all later polls fail.
    pub fenced: bool,
}

impl Commits {
    /// Returns true while the application is in `commitSync`.
    pub fn is_sync_pending(&self) -> bool {
        self.sync_deadline.is_some()
    }
}

impl Consumer {
    /// Returns the retry deadline of a failed commit that must complete before partitions are revoked.
    pub fn revocation_commit_deadline(&self) -> Option<Instant> {
        self.group.as_ref()?.commits.revocation_deadline
    }

    /// Returns true while a member of a classic group delays its JoinGroup for an automatic commit.
    pub fn is_committing_before_join(&self) -> bool {
        let Some(Membership::Classic(classic)) = self.group.as_ref().map(|group| &group.membership) else {
            return false;
        };
        classic.needs_prepare
            && matches!(classic.prepare, JoinPrepare::Commit { .. } | JoinPrepare::Committing { .. })
    }

    pub(in crate::consumer) fn start_commit(
        &mut self,
        now: Instant,
        purpose: CommitPurpose,
        offsets: Vec<(TopicPartition, OffsetAndMetadata)>,
        out: &mut Outputs,
    ) {
        let timeout = match purpose {
            CommitPurpose::Prepare => self.config.max_poll_interval,
            CommitPurpose::Close => super::close::TIMEOUT.min(self.config.common.request_timeout),
            _ => self.config.api_timeout,
        };
        let commit = Commit {
            purpose,
            offsets,
            deadline: now + timeout,
            timeout,
            retry_at: now,
            failures: 0,
            sent_generation: Generation::none(),
        };
        let group = self.group_mut();
        if purpose == CommitPurpose::Sync {
            group.commits.sync_deadline = Some(commit.deadline);
        }
        let invalid = commit.offsets.iter().find(|(_, offset)| offset.offset < 0);
        if let Some((_, offset)) = invalid {
            let error = ClientError::illegal_argument(format!("Invalid offset: {}", offset.offset));
            return self.complete_commit(now, commit, Err(error), out);
        }
        if commit.offsets.is_empty() {
            return self.complete_commit(now, commit, Ok(()), out);
        }
        group.commits.automatic |= purpose.is_automatic();
        group.commits.waiting.push(commit);
        self.send_commits(now, out);
    }

    pub(super) fn maybe_auto_commit(&mut self, now: Instant, out: &mut Outputs) {
        if !self.config.auto_commit {
            return;
        }
        let interval = self.config.auto_commit_interval;
        let group = self.group_mut();
        if group.auto_commit_at > now {
            let at = group.auto_commit_at;
            return group.wake_at(at);
        }
        // With the consumer protocol, at most one auto-commit is in progress, so that none overtakes a retry,
        // and none starts while the coordinator is unknown.
        let modern = matches!(group.membership, Membership::Consumer(_));
        if modern && (group.commits.automatic || group.lookup.node.is_none()) {
            return;
        }
        group.auto_commit_at = now + interval;
        let at = group.auto_commit_at;
        group.wake_at(at);
        // An auto-commit that is still waiting for the coordinator is replaced; in Kafka it would have failed
        // with the connection. Otherwise a consumer that was disconnected for long would send one for each
        // missed interval.
        group.commits.waiting.retain(|waiting| waiting.purpose != CommitPurpose::Auto);
        let offsets = self.all_consumed();
        self.start_commit(now, CommitPurpose::Auto, offsets, out);
    }

    /// Ends a `commitSync` whose request is still in flight after `default.api.timeout.ms`. The request can still succeed.
    pub(super) fn expire_sync_commit(&mut self, now: Instant, out: &mut Outputs) {
        let group = self.group_mut();
        let Some(deadline) = group.commits.sync_deadline else { return };
        if deadline > now {
            return group.wake_at(deadline);
        }

        let sent = self.net.calls_mut().find_map(|call| match call {
            Call::Commit(commit) if commit.purpose == CommitPurpose::Sync => Some(commit),
            _ => None,
        });
        let Some(sent) = sent else { return };
        let commit = Commit::clone(sent);
        sent.purpose = CommitPurpose::Abandoned;

        self.emit_unanswered(&commit, out);
        self.commit_timed_out(now, commit, out);
    }

    fn emit_unanswered(&mut self, commit: &Commit, out: &mut Outputs) {
        let group = self.group_mut().id.clone();
        let offsets = commit.offsets.iter().map(|(partition, offset)| (partition.clone(), offset.offset));
        out.event(|| ClientEvent::CommitUnanswered { group, offsets: offsets.collect() });
    }

    /// Sends the queued commits that can be sent now.
    pub(super) fn send_commits(&mut self, now: Instant, out: &mut Outputs) {
        if self.group_mut().commits.waiting.is_empty() {
            return;
        }
        for commit in core::mem::take(&mut self.group_mut().commits.waiting) {
            if commit.deadline <= now {
                self.commit_timed_out(now, commit, out);
            } else if commit.retry_at > now {
                let group = self.group_mut();
                group.wake_at(commit.retry_at.min(commit.deadline));
                group.commits.waiting.push(commit);
            } else {
                self.send_commit(now, commit, out);
            }
        }
    }

    fn send_commit(&mut self, now: Instant, mut commit: Commit, out: &mut Outputs) {
        if !self.ensure_coordinator_known(now, out) {
            return self.requeue_commit(commit);
        }
        match self.generation_for_commit(commit.purpose) {
            Ok(generation) => commit.sent_generation = generation,
            Err(error) => return self.complete_commit(now, commit, Err(error), out),
        }
        let Some(node) = self.coordinator(now, out) else { return self.requeue_commit(commit) };
        let by_id = matches!(self.group_mut().membership, Membership::Consumer(_));
        let (mut topics, has_ids) = self.commit_topics(&commit.offsets);
        let latest = if by_id && has_ids { i16::MAX } else { LAST_WITH_NAMES };
        let Some(version) = self.net.version(node, ApiKey::OffsetCommit, latest) else {
            let error = ClientError::unsupported_version("The node does not support OFFSET_COMMIT");
            return self.complete_commit(now, commit, Err(error), out);
        };
        for topic in &mut topics {
            match version > LAST_WITH_NAMES {
                true => topic.name = Cow::Borrowed(""),
                false => topic.topic_id = Uuid::ZERO,
            }
        }
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        group.commits.in_flight += 1;
        let id = group.id.clone();
        let is_member = group.subscription.is_some();
        let instance = group.instance.clone().filter(|_| is_member);
        let generation = commit.sent_generation.clone();
        let request = OffsetCommitRequest {
            group_id: Cow::Borrowed(&id),
            generation_id_or_member_epoch: generation.id,
            member_id: Cow::Borrowed(&generation.member),
            group_instance_id: instance.as_deref().map(Cow::Borrowed),
            topics,
            ..OffsetCommitRequest::default()
        };
        let call = Call::Commit(alloc::boxed::Box::new(commit));
        self.net.send(now, node, &request, SendOptions::with_version(version), call, out);
    }

    fn requeue_commit(&mut self, commit: Commit) {
        let group = self.group_mut();
        group.wake_at(commit.deadline);
        group.commits.waiting.push(commit);
    }

    /// Returns the generation with which the consumer may commit now.
    fn generation_for_commit(&mut self, purpose: CommitPurpose) -> Result<Generation, ClientError> {
        let group = self.group_mut();
        match &group.membership {
            Membership::None => Ok(Generation::none()),
            Membership::Classic(classic) => match classic.stable_generation() {
                Some(generation) => Ok(generation.clone()),
                None if classic.is_rebalancing() => Err(rebalancing(
                    "Offset commit cannot be completed since the consumer is undergoing a rebalance for auto \
                     partition assignment. You can try completing the rebalance by calling poll() and then retry \
                     the operation.",
                )),
                None => Err(commit_failed(
                    ErrorCode::UNKNOWN_MEMBER_ID,
                    "Offset commit cannot be completed since the consumer is not part of an active group for auto \
                     partition assignment; it is likely that the consumer was kicked out of the group.",
                )),
            },
            Membership::Consumer(modern) => modern.generation_for_commit(purpose),
        }
    }

    fn commit_topics(
        &self,
        offsets: &[(TopicPartition, OffsetAndMetadata)],
    ) -> (Vec<OffsetCommitRequestTopic<'static>>, bool) {
        let mut topics: Vec<OffsetCommitRequestTopic<'static>> = Vec::new();
        let mut has_ids = true;
        for (partition, offset) in offsets {
            let committed = OffsetCommitRequestPartition {
                partition_index: partition.partition,
                committed_offset: offset.offset,
                committed_leader_epoch: offset.leader_epoch.unwrap_or(-1),
                committed_metadata: Some(Cow::Owned(offset.metadata.clone())),
            };
            // Offsets come sorted, so a known topic is the last one.
            if let Some(topic) = topics.iter_mut().rfind(|topic| *topic.name == *partition.topic) {
                topic.partitions.push(committed);
                continue;
            }
            let topic_id = self.topic_id(&partition.topic);
            has_ids &= !topic_id.is_zero();
            topics.push(OffsetCommitRequestTopic {
                name: Cow::Owned(partition.topic.to_string()),
                topic_id,
                partitions: alloc::vec![committed],
            });
        }
        (topics, has_ids)
    }

    // --- responses

    pub(in crate::consumer) fn on_commit_completed(
        &mut self,
        now: Instant,
        commit: &Commit,
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        self.group_mut().commits.in_flight -= 1;
        let result = match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<OffsetCommitRequest<'_>>(frame) {
                Ok(response) => self.handle_commit_response(now, commit, &response, out),
                Err(error) => {
                    self.net.on_decode_error(now, completion.node, ApiKey::OffsetCommit, &error, out);
                    self.on_coordinator_lost();
                    Err(ClientError::disconnected(ErrorCode::NETWORK_EXCEPTION.message()))
                }
            },
            outcome => {
                self.emit_unanswered(commit, out);
                Err(self.coordinator_disconnected(outcome))
            }
        };
        if let Err(error) = &result {
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::OffsetCommit, error: error.origin() });
        }
        self.complete_commit(now, commit.clone(), result, out);
    }

    fn handle_commit_response(
        &mut self,
        now: Instant,
        commit: &Commit,
        response: &OffsetCommitResponse<'_>,
        out: &mut Outputs,
    ) -> Result<(), ClientError> {
        let mut unauthorized: Vec<String> = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                match ErrorCode(partition.error_code) {
                    ErrorCode::NONE => {}
                    ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
                        let name = topic.name.to_string();
                        if !unauthorized.contains(&name) {
                            unauthorized.push(name);
                        }
                    }
                    error => return Err(self.handle_commit_error(now, commit, error, out)),
                }
            }
        }
        self.on_coordinator_response();
        if unauthorized.is_empty() {
            return Ok(());
        }
        let text = format!("Not authorized to access topics: [{}]", unauthorized.join(", "));
        Err(ClientError::from_code(ErrorCode::TOPIC_AUTHORIZATION_FAILED, Some(&text)))
    }

    fn handle_commit_error(
        &mut self,
        now: Instant,
        commit: &Commit,
        error: ErrorCode,
        out: &mut Outputs,
    ) -> ClientError {
        if let Membership::Consumer(_) = self.group_mut().membership {
            return self.handle_consumer_commit_error(now, error, out);
        }
        let id = self.group_mut().id.clone();
        match error {
            ErrorCode::GROUP_AUTHORIZATION_FAILED => {
                ClientError::from_code(error, Some(&format!("Not authorized to access group: {id}")))
            }
            ErrorCode::OFFSET_METADATA_TOO_LARGE
            | ErrorCode::INVALID_COMMIT_OFFSET_SIZE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => ClientError::from_code(error, None),
            ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::NOT_COORDINATOR
            | ErrorCode::REQUEST_TIMED_OUT => {
                self.mark_coordinator_unknown(now, out);
                ClientError::from_code(error, None)
            }
            ErrorCode::FENCED_INSTANCE_ID
            | ErrorCode::REBALANCE_IN_PROGRESS
            | ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::ILLEGAL_GENERATION => self.handle_commit_membership_error(commit, error),
            _ => ClientError::unexpected("Unexpected error in commit: ", error),
        }
    }

    /// Handles an error which means that the coordinator does not know the member, or not in this generation.
    fn handle_commit_membership_error(&mut self, commit: &Commit, error: ErrorCode) -> ClientError {
        let Membership::Classic(classic) = &mut self.group_mut().membership else {
            return commit_failed(error, COMMIT_FAILED);
        };
        let unchanged = classic.generation == commit.sent_generation;
        let preparing = classic.state == State::Preparing;
        match error {
            ErrorCode::REBALANCE_IN_PROGRESS => {
                classic.request_rejoin("offset commit failed since group is already rebalancing");
                rebalancing(
                    "Offset commit cannot be completed since the consumer group is executing a rebalance at the \
                     moment. You can try completing the rebalance by calling poll() and then retry commit again",
                )
            }
            ErrorCode::FENCED_INSTANCE_ID if unchanged => ClientError::from_code(error, None),
            ErrorCode::FENCED_INSTANCE_ID if preparing => rebalancing(
                "Offset commit cannot be completed since the consumer member's old generation is fenced by its group \
                 instance id, it is possible that this consumer has already participated another rebalance and got a \
                 new generation",
            ),
            ErrorCode::FENCED_INSTANCE_ID => commit_failed(error, COMMIT_FAILED),
            _ if !unchanged && preparing => rebalancing(
                "Offset commit cannot be completed since the consumer member's generation is already stale, meaning \
                 it has already participated another rebalance and got a new generation. You can try completing the \
                 rebalance by calling poll() and then retry commit again",
            ),
            _ => {
                classic.reset_on_error("OFFSET_COMMIT", error);
                commit_failed(error, COMMIT_FAILED)
            }
        }
    }

    fn commit_timed_out(&mut self, now: Instant, commit: Commit, out: &mut Outputs) {
        let offsets: Vec<String> = commit
            .offsets
            .iter()
            .map(|(partition, offset)| format!("{partition}={}", offset.to_text()))
            .collect();
        let error = ClientError::timeout(format!(
            "Timeout of {}ms expired before successfully committing offsets {{{}}}",
            commit.timeout.as_millis(),
            offsets.join(", ")
        ));
        let commit = Commit { deadline: now, ..commit };
        self.complete_commit(now, commit, Err(error), out);
    }

    /// Fails the unsent commits because the coordinator lookup failed. Commits that are retried are queued
    /// again.
    pub(super) fn fail_unsent_commits(&mut self, now: Instant, error: &ClientError, out: &mut Outputs) {
        for commit in core::mem::take(&mut self.group_mut().commits.waiting) {
            self.complete_commit(now, commit, Err(error.clone()), out);
        }
    }

    /// Completes a commit, or schedules its retry.
    fn complete_commit(
        &mut self,
        now: Instant,
        mut commit: Commit,
        result: Result<(), ClientError>,
        out: &mut Outputs,
    ) {
        let backoff = self.config.common.retry_backoff;
        let stale = result.as_ref().is_err_and(|error| self.is_stale_and_has_epoch(error.code));
        let group = self.group.as_ref().expect("only a consumer with a group.id gets here");
        let retriable = result.as_ref().is_err_and(|error| error.code.retriable())
            || stale && commit.purpose == CommitPurpose::Prepare;
        let should_retry = match commit.purpose {
            CommitPurpose::Sync | CommitPurpose::Close => true,
            // In the classic protocol, the rebalance starts the commit again.
            CommitPurpose::Prepare => {
                let gone = (result.as_ref()).is_err_and(|e| e.code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
                !gone && matches!(group.membership, Membership::Consumer(_))
            }
            CommitPurpose::Abandoned | CommitPurpose::Async | CommitPurpose::Auto => false,
        };
        if retriable && should_retry && commit.deadline > now {
            if commit.purpose == CommitPurpose::Prepare {
                // Periodic commits continue meanwhile, so the original offsets may be stale by now.
                commit.offsets = self.all_consumed();
            }
            commit.retry_at = backoff.pause(now, commit.failures, &mut self.rng, &mut self.last_backoff);
            let group = self.group_mut();
            commit.failures = commit.failures.saturating_add(1);
            if commit.purpose == CommitPurpose::Prepare {
                group.commits.revocation_deadline = Some(commit.deadline);
            }
            group.commits.automatic |= commit.purpose.is_automatic();
            group.wake_at(commit.retry_at);
            group.commits.waiting.push(commit);
            return;
        }
        let offsets = commit.offsets.into_iter().map(|(partition, offset)| (partition, offset.offset));
        let offsets: Vec<(TopicPartition, i64)> = offsets.collect();
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        group.commits.automatic &= offsets.is_empty() || !commit.purpose.is_automatic();
        let id = group.id.clone();
        match &result {
            Ok(()) if offsets.is_empty() => {}
            Ok(()) => out.event(|| ClientEvent::OffsetsCommitted { group: id, offsets }),
            Err(_) if commit.purpose == CommitPurpose::Abandoned => {}
            // The commit will be repeated with the offsets consumed by then.
            Err(_) if retriable && matches!(commit.purpose, CommitPurpose::Auto | CommitPurpose::Prepare) => {
            }
            Err(error) => {
                out.event(|| ClientEvent::CommitFailed { group: id, error: error.origin(), offsets });
            }
        }
        let is_fenced = result.as_ref().is_err_and(|error| error.code == ErrorCode::FENCED_INSTANCE_ID);
        match commit.purpose {
            CommitPurpose::Sync => {
                group.commits.sync_deadline = None;
                group.commits.result = Some(result);
            }
            CommitPurpose::Abandoned => {}
            CommitPurpose::Async => group.commits.fenced |= is_fenced,
            CommitPurpose::Auto => {
                group.commits.fenced |= is_fenced;
                if retriable {
                    group.auto_commit_at = now + backoff.initial;
                }
            }
            CommitPurpose::Prepare => self.on_prepare_commit_completed(now, retriable),
            CommitPurpose::Close => self.on_close_commit_completed(),
        }
    }

    fn on_prepare_commit_completed(&mut self, now: Instant, retriable: bool) {
        self.group_mut().commits.revocation_deadline = None;
        let wait = self.config.common.retry_backoff.initial;
        match &mut self.group_mut().membership {
            Membership::Classic(classic) => {
                if let JoinPrepare::Committing { deadline } = classic.prepare {
                    let retry = JoinPrepare::Commit { at: now + wait, deadline };
                    classic.prepare = if retriable { retry } else { JoinPrepare::Committed };
                }
            }
            Membership::Consumer(modern) => modern.on_revocation_commit_completed(),
            Membership::None => {}
        }
    }
}

/// Default message of `CommitFailedException`.
const COMMIT_FAILED: &str = "Commit cannot be completed since the group has already rebalanced and assigned the \
    partitions to another member. This means that the time between subsequent calls to poll() was longer than the \
    configured max.poll.interval.ms, which typically implies that the poll loop is spending too much time message \
    processing. You can address this either by increasing max.poll.interval.ms or by reducing the maximum size of \
    batches returned in poll() with max.poll.records.";

pub(super) fn commit_failed(code: ErrorCode, text: &str) -> ClientError {
    let class = "org.apache.kafka.clients.consumer.CommitFailedException";
    ClientError { code, class, message: text.into(), cause: None, unexpected: None }
}

fn rebalancing(text: &str) -> ClientError {
    ClientError::from_code(ErrorCode::REBALANCE_IN_PROGRESS, Some(text))
}
