//! Membership in the consumer protocol of KIP-848 (`ConsumerMembershipManager.java`,
//! `ConsumerHeartbeatRequestManager.java`).
//!
//! The member chooses its id, sends its subscription, and receives its target assignment in heartbeat
//! responses. It then commits, revokes the partitions it loses, adds the new ones, and acknowledges with an
//! immediate heartbeat. A fenced member loses all partitions and rejoins. A member whose application does not
//! poll for `max.poll.interval.ms` leaves, and rejoins at the next poll.
//!
//! An assignment is applied only while the application is in `poll` (`PartitionsAssignedEvent`), so anything
//! the application does between two polls, including a retried commit, has finished by then. A member that
//! was fenced during `commitSync` and gets its partitions back therefore reads their committed offsets after
//! that commit.

use alloc::borrow::Cow;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand_core::Rng as _;
use wire::error::ErrorCode;
use wire::messages::consumer_group_heartbeat_request::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use wire::sans_io::{Instant, Nanos, Now};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ApiKey, Uuid};

use super::super::group::Subscription;
use super::super::{Call, Consumer};
use super::Membership;
use super::classic::Generation;
use super::commit::{CommitPurpose, commit_failed};
use crate::Rng;
use crate::error::ClientError;
use crate::event::{ClientEvent, TopicPartition, WarningKind};
use crate::io::Outputs;
use crate::net::{Completion, Outcome, SendOptions};

/// Special member epochs: joining, leaving, and leaving as a static member that may return.
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
const LEAVE_STATIC_EPOCH: i32 = -2;

/// `MemberState.java` without its transient states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::consumer) enum State {
    /// Not subscribed yet, or left the group.
    Unsubscribed,
    Joining,
    /// The target assignment differs from the current one.
    Reconciling,
    /// An assignment was applied, and the next heartbeat acknowledges it.
    Acknowledging,
    Stable,
    /// Left the group because the application stopped polling.
    Stale,
    /// Stopped by a non-retriable error.
    Fatal,
}

/// Progress of the commit that precedes the next assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ReconcileState {
    Idle,
    /// Offsets are being committed.
    Committing(LocalAssignment),
    /// The commit has succeeded or finally failed.
    Committed(LocalAssignment),
}

/// An assignment with a local epoch, so that receiving the same partitions again also counts as a change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct LocalAssignment {
    epoch: u64,
    partitions: SortedMap<Uuid, SortedSet<i32>>,
}

/// Heartbeat fields that were already sent and can be omitted.
#[derive(Clone, Debug, Default)]
struct SentFields {
    timeout: bool,
    topics: Option<Arc<SortedSet<Arc<str>>>>,
    pattern: Option<Arc<str>>,
    assignor: bool,
    assignment: Option<Option<LocalAssignment>>,
}

/// Kind of a heartbeat request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::consumer) enum HeartbeatKind {
    /// Regular heartbeat, with the member's join count when it was sent.
    Member(u32),
    /// Leaves the group; the member is gone regardless of the response.
    Leave,
}

/// State of a member or prospective member of a KIP-848 group.
#[derive(Clone, Debug)]
pub(in crate::consumer) struct ConsumerMember {
    member: Arc<str>,
    epoch: i32,
    state: State,
    current: Option<LocalAssignment>,
    target: Option<LocalAssignment>,
    reconciling: ReconcileState,
    sent: SentFields,
    in_flight: bool,
    interval: Nanos,
    heartbeat_at: Instant,
    retry_at: Instant,
    failures: u32,
    subscription_changed: bool,
    /// Number of joins so far; responses from an earlier join are ignored.
    joins: u32,
}

impl ConsumerMember {
    pub fn new(rng: &mut Rng) -> ConsumerMember {
        let member = loop {
            let mut bytes = [0; 16];
            rng.fill_bytes(&mut bytes);
            let text = Uuid::from_random(bytes).to_text();
            // A command-line tool would mistake such an id for an option.
            if !text.starts_with('-') {
                break text;
            }
        };
        ConsumerMember {
            member: member.into(),
            epoch: JOIN_EPOCH,
            state: State::Unsubscribed,
            current: None,
            target: None,
            reconciling: ReconcileState::Idle,
            sent: SentFields::default(),
            in_flight: false,
            interval: Nanos::ZERO,
            heartbeat_at: Instant(0),
            retry_at: Instant(0),
            failures: 0,
            subscription_changed: false,
            joins: 0,
        }
    }

    /// Makes the next poll join if necessary; a member sends the change with its next heartbeat.
    pub fn subscription_changed(&mut self) {
        self.subscription_changed = true;
    }

    /// Returns true if the coordinator has assigned an epoch.
    pub fn is_member(&self) -> bool {
        self.epoch > 0
    }

    /// Returns the member id and, for a member, its epoch.
    pub fn generation_for_commit(&self, _purpose: CommitPurpose) -> Result<Generation, ClientError> {
        let id = if self.is_member() { self.epoch } else { Generation::NO_ID };
        Ok(Generation { id, member: self.member.clone(), protocol: None })
    }

    pub fn on_revocation_commit_completed(&mut self) {
        if let ReconcileState::Committing(resolved) =
            core::mem::replace(&mut self.reconciling, ReconcileState::Idle)
        {
            self.reconciling = ReconcileState::Committed(resolved);
        }
    }

    fn is_inactive(&self) -> bool {
        matches!(self.state, State::Unsubscribed | State::Stale | State::Fatal)
    }

    fn is_reconciled(&self) -> bool {
        self.current == self.target
    }

    fn start_joining(&mut self) {
        self.epoch = JOIN_EPOCH;
        self.state = State::Joining;
        self.joins = self.joins.wrapping_add(1);
        self.in_flight = false;
        self.target = None;
        self.reconciling = ReconcileState::Idle;
        self.retry_at = Instant(0);
        self.failures = 0;
    }

    fn clear_assignment(&mut self) {
        (self.current, self.target) = (None, None);
        self.reconciling = ReconcileState::Idle;
    }
}

impl Consumer {
    fn consumer_member(&mut self) -> &mut ConsumerMember {
        self.group_mut().consumer_member()
    }

    /// Runs the membership part of a poll. Returns true if offsets may be committed.
    pub(super) fn poll_consumer_protocol(&mut self, now: Now, out: &mut Outputs) -> bool {
        // A client-side pattern can be resolved only once there is metadata.
        let is_known = self.pattern.is_none() || self.net.metadata.updates() > 0;
        let membership = self.consumer_member();
        if membership.state == State::Stale {
            membership.start_joining();
        }
        if is_known
            && core::mem::take(&mut membership.subscription_changed)
            && membership.state == State::Unsubscribed
        {
            membership.start_joining();
        }
        self.reconcile(now.mono, true, out);
        true
    }

    /// Sends heartbeats and reconciles the assignment they returned.
    pub(super) fn drive_consumer_protocol(&mut self, now: Instant, out: &mut Outputs) {
        self.reconcile(now, false, out);
        if self.consumer_member().is_inactive() {
            return;
        }
        // Java looks for the coordinator at once, and checks `max.poll.interval.ms` only while it knows one.
        if self.group_mut().lookup.node.is_none() {
            return self.find_coordinator(now, out);
        }

        let group = self.group_mut();
        if group.poll_deadline.is_some_and(|deadline| deadline <= now) {
            group.poll_deadline = None;
            return self.leave_on_poll_timeout(now, out);
        }
        if let Some(deadline) = group.poll_deadline {
            group.wake_at(deadline);
        }
        let membership = group.consumer_member();
        if membership.in_flight {
            return;
        }
        let immediate = matches!(membership.state, State::Joining | State::Acknowledging);
        let due =
            if immediate { membership.retry_at } else { membership.heartbeat_at.max(membership.retry_at) };
        if due > now {
            return group.wake_at(due);
        }
        // Without a connection, the connection event wakes the consumer.
        if let Some(node) = self.coordinator(now, out) {
            let joins = self.consumer_member().joins;
            self.send_consumer_heartbeat(now, node, HeartbeatKind::Member(joins), out);
        }
    }

    // --- heartbeats

    fn send_consumer_heartbeat(&mut self, now: Instant, node: i32, kind: HeartbeatKind, out: &mut Outputs) {
        let Some(version) = self.net.version(node, ApiKey::ConsumerGroupHeartbeat, i16::MAX) else {
            let error = ClientError::unsupported_version(
                "The cluster doesn't yet support the new consumer group protocol. Set group.protocol=classic to revert \
                 to the classic protocol until the cluster is upgraded.",
            );
            return self.become_fatal(error, out);
        };
        let (rack, assignor) = (self.config.rack.clone(), self.config.remote_assignor.clone());
        let timeout = self.config.max_poll_interval.as_millis().min(i32::MAX as u64) as i32;
        let group = self.group_mut();
        let (id, instance, topics) = (group.id.clone(), group.instance.clone(), group.topics.clone());
        let pattern: Option<Arc<str>> = match &group.subscription {
            Some(Subscription::BrokerPattern(pattern)) => Some(pattern.as_str().into()),
            _ => None,
        };
        let membership = group.consumer_member();
        let is_leaving = kind == HeartbeatKind::Leave;
        let is_joining = !is_leaving && membership.state == State::Joining;
        let member = membership.member.clone();
        let mut request = ConsumerGroupHeartbeatRequest {
            group_id: Cow::Borrowed(&id),
            member_id: Cow::Borrowed(&member),
            member_epoch: membership.epoch,
            instance_id: instance.as_deref().map(Cow::Borrowed),
            rebalance_timeout_ms: -1,
            ..ConsumerGroupHeartbeatRequest::default()
        };
        if !is_leaving {
            let sent = &mut membership.sent;
            if is_joining {
                request.rack_id = rack.as_deref().map(Cow::Borrowed);
            }
            if is_joining || !core::mem::replace(&mut sent.timeout, true) {
                request.rebalance_timeout_ms = timeout;
            }
            if is_joining
                || sent.topics.as_ref().is_none_or(|known| !Arc::ptr_eq(known, &topics) && *known != topics)
            {
                request.subscribed_topic_names =
                    Some(topics.iter().map(|topic| Cow::Borrowed(&**topic)).collect());
                sent.topics = Some(topics.clone());
            }
            if is_joining && pattern.is_some() || sent.pattern != pattern {
                request.subscribed_topic_regex = Some(Cow::Borrowed(pattern.as_deref().unwrap_or("")));
                sent.pattern = pattern.clone();
            }
            if let Some(assignor) = &assignor
                && (is_joining || !core::mem::replace(&mut sent.assignor, true))
            {
                request.server_assignor = Some(Cow::Borrowed(&**assignor));
            }
            if is_joining || sent.assignment.as_ref() != Some(&membership.current) {
                request.topic_partitions = Some(topic_partitions(membership.current.as_ref()));
                sent.assignment = Some(membership.current.clone());
            }
            sent.timeout = true;
            sent.assignor = true;
            if membership.state == State::Acknowledging {
                membership.state =
                    if membership.is_reconciled() { State::Stable } else { State::Reconciling };
            }
            membership.in_flight = true;
            membership.heartbeat_at = now + membership.interval;
        }
        let call = Call::ConsumerHeartbeat(kind);
        self.net.send(now, node, &request, SendOptions::with_version(version), call, out);
    }

    pub(in crate::consumer) fn on_consumer_heartbeat_completed(
        &mut self,
        now: Instant,
        kind: HeartbeatKind,
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let membership = self.consumer_member();
        if kind != HeartbeatKind::Member(membership.joins) {
            return;
        }
        membership.in_flight = false;
        let result = match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<ConsumerGroupHeartbeatRequest<'_>>(frame) {
                Ok(response) => return self.handle_consumer_heartbeat_response(now, &response, out),
                Err(error) => {
                    self.net.on_decode_error(
                        now,
                        completion.node,
                        ApiKey::ConsumerGroupHeartbeat,
                        &error,
                        out,
                    );
                    self.on_coordinator_lost();
                    ErrorCode::NETWORK_EXCEPTION
                }
            },
            outcome => self.coordinator_disconnected(outcome).code,
        };
        out.event(|| ClientEvent::RequestFailed { api: ApiKey::ConsumerGroupHeartbeat, error: result });
        self.schedule_heartbeat_retry(now);
    }

    /// Schedules a full heartbeat, with all fields, after a backoff.
    fn schedule_heartbeat_retry(&mut self, now: Instant) {
        let backoff = self.config.common.retry_backoff;
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        let membership = group.consumer_member();
        membership.sent = SentFields::default();
        membership.heartbeat_at = now;
        membership.retry_at = backoff.pause(now, membership.failures, &mut self.rng, &mut self.last_backoff);
        membership.failures = membership.failures.saturating_add(1);
    }

    fn handle_consumer_heartbeat_response(
        &mut self,
        now: Instant,
        response: &ConsumerGroupHeartbeatResponse<'_>,
        out: &mut Outputs,
    ) {
        let error = ErrorCode(response.error_code);
        if error != ErrorCode::NONE {
            return self.handle_consumer_heartbeat_error(now, error, response.error_message.as_deref(), out);
        }
        self.on_coordinator_response();
        let membership = self.consumer_member();
        let interval = Nanos::from_millis(response.heartbeat_interval_ms.max(0) as u64);
        membership.failures = 0;
        membership.retry_at = now;
        if membership.interval != interval {
            membership.interval = interval;
            membership.heartbeat_at = now + interval;
        }
        // Response to a heartbeat sent before the member left or rejoined.
        if membership.is_inactive() || response.member_epoch < 0 {
            return;
        }
        if let Some(member) = response.member_id.as_deref().filter(|member| !member.is_empty()) {
            membership.member = member.into();
        }
        let epoch_changed =
            core::mem::replace(&mut membership.epoch, response.member_epoch) != response.member_epoch;
        let (epoch, member) = (membership.epoch, membership.member.clone());
        if epoch_changed && epoch > 0 {
            let group = self.group_mut();
            (group.metadata.generation, group.metadata.member) = (epoch, member);
            self.emit_joined(out);
        }
        let Some(assignment) = &response.assignment else {
            let membership = self.consumer_member();
            if membership.state == State::Joining {
                membership.state = State::Stable;
            }
            return;
        };
        let mut partitions = SortedMap::new();
        for topic in &assignment.topic_partitions {
            partitions.insert(topic.topic_id, topic.partitions.iter().copied().collect());
        }
        let membership = self.consumer_member();
        if membership.target.as_ref().is_none_or(|target| target.partitions != partitions) {
            let epoch = membership.target.as_ref().map_or(0, |target| target.epoch + 1);
            membership.target = Some(LocalAssignment { epoch, partitions });
        }
        if !membership.is_reconciled() {
            membership.state = State::Reconciling;
        } else if matches!(membership.state, State::Reconciling | State::Joining) {
            membership.state = State::Stable;
        }
    }

    fn handle_consumer_heartbeat_error(
        &mut self,
        now: Instant,
        error: ErrorCode,
        message: Option<&str>,
        out: &mut Outputs,
    ) {
        out.event(|| ClientEvent::RequestFailed { api: ApiKey::ConsumerGroupHeartbeat, error });
        self.schedule_heartbeat_retry(now);
        match error {
            ErrorCode::NOT_COORDINATOR | ErrorCode::COORDINATOR_NOT_AVAILABLE => {
                self.mark_coordinator_unknown(now, out);
                self.consumer_member().retry_at = now;
            }
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => {}
            // The member stays, in case the application handles the exception.
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => self.fail(ClientError::from_code(error, None)),
            ErrorCode::FENCED_MEMBER_EPOCH | ErrorCode::UNKNOWN_MEMBER_ID => {
                if !self.consumer_member().is_inactive() {
                    self.lose_all_partitions(out);
                    self.consumer_member().start_joining();
                }
            }
            ErrorCode::GROUP_AUTHORIZATION_FAILED => {
                let text = format!("Not authorized to access group: {}", self.group_mut().id);
                self.become_fatal(ClientError::from_code(error, Some(&text)), out);
            }
            ErrorCode::UNSUPPORTED_VERSION => {
                let text = "The cluster doesn't yet support the new consumer group protocol. Set \
                            group.protocol=classic to revert to the classic protocol until the cluster is upgraded.";
                self.become_fatal(ClientError::from_code(error, Some(text)), out);
            }
            _ => self.become_fatal(ClientError::from_code(error, message), out),
        }
    }

    fn become_fatal(&mut self, error: ClientError, out: &mut Outputs) {
        if !self.consumer_member().is_inactive() {
            self.lose_all_partitions(out);
        }
        self.consumer_member().state = State::Fatal;
        self.fail(error);
    }

    fn lose_all_partitions(&mut self, out: &mut Outputs) {
        let owned = self.owned();
        self.revoke(owned, true, out);
        let membership = self.consumer_member();
        membership.clear_assignment();
        membership.epoch = JOIN_EPOCH;
    }

    // --- reconciliation

    /// Moves towards the target assignment as far as is possible now.
    fn reconcile(&mut self, now: Instant, in_poll: bool, out: &mut Outputs) {
        if self.consumer_member().state != State::Reconciling {
            return;
        }
        match core::mem::replace(&mut self.consumer_member().reconciling, ReconcileState::Idle) {
            ReconcileState::Committed(resolved) if in_poll => self.apply_assignment(now, resolved, out),
            waiting @ (ReconcileState::Committing(_) | ReconcileState::Committed(_)) => {
                self.consumer_member().reconciling = waiting
            }
            // A rebalance listener runs in the application's poll, and no assignment is applied before it has
            // run.
            ReconcileState::Idle if !in_poll && self.has_listener() => {}
            ReconcileState::Idle => self.start_reconciling(now, in_poll, out),
        }
    }

    fn start_reconciling(&mut self, now: Instant, in_poll: bool, out: &mut Outputs) {
        let resolved = self.resolve_target();
        let membership = self.consumer_member();
        if membership.current.as_ref().is_some_and(|current| current.partitions == resolved.partitions) {
            // The resolvable part of the target equals the current assignment, so that part can be
            // acknowledged.
            if membership.current.as_ref() != Some(&resolved) {
                membership.current = Some(resolved);
                membership.state = State::Acknowledging;
            }
            return;
        }
        if !in_poll {
            return;
        }
        let assigned = self.named_partitions(&resolved);
        let keys: Vec<_> = self
            .partitions
            .iter()
            .filter(|(_, state)| assigned.binary_search(&state.partition).is_err())
            .map(|(&key, _)| key)
            .collect();
        self.mark_pending_revocation(keys.into_iter());
        if !self.config.auto_commit {
            return self.apply_assignment(now, resolved, out);
        }
        self.consumer_member().reconciling = ReconcileState::Committing(resolved);
        let offsets = self.all_consumed();
        self.start_commit(now, CommitPurpose::Prepare, offsets, out);
        if let ReconcileState::Committed(resolved) = self.consumer_member().reconciling.clone() {
            self.consumer_member().reconciling = ReconcileState::Idle;
            self.apply_assignment(now, resolved, out);
        }
    }

    /// Returns the part of the target whose topic names are known, and requests metadata for the rest.
    fn resolve_target(&mut self) -> LocalAssignment {
        let Some(target) = self.consumer_member().target.clone() else { return LocalAssignment::default() };
        let mut resolved = LocalAssignment { epoch: target.epoch, ..LocalAssignment::default() };
        let mut unknown = Vec::new();
        for (id, partitions) in target.partitions {
            match self.net.metadata.topic_by_id(id) {
                Some(_) => drop(resolved.partitions.insert(id, partitions)),
                None => unknown.push(id),
            }
        }
        if !unknown.is_empty() {
            self.net.metadata.request_ids(&unknown);
        }
        resolved
    }

    fn named_partitions(&self, assignment: &LocalAssignment) -> Vec<TopicPartition> {
        let mut named_partitions = Vec::new();
        for (&id, partitions) in &assignment.partitions {
            let Some(index) = self.net.metadata.topic_by_id(id) else { continue };
            let topic = &self.net.metadata.topic(index).name;
            named_partitions
                .extend(partitions.iter().map(|&p| TopicPartition { topic: topic.clone(), partition: p }));
        }
        named_partitions.sort_unstable();
        named_partitions
    }

    /// Applies `resolved` even if a newer target has arrived: Kafka's consumer also applies the old one
    /// first, then the new one.
    fn apply_assignment(&mut self, now: Instant, resolved: LocalAssignment, out: &mut Outputs) {
        let (assigned, owned) = (self.named_partitions(&resolved), self.owned());
        let is_lost = |partition: &&TopicPartition| assigned.binary_search(partition).is_err();
        let revoked = owned.iter().filter(is_lost).cloned().collect();
        self.revoke(revoked, false, out);
        let added = assigned.into_iter().filter(|partition| owned.binary_search(partition).is_err());
        let added: Vec<_> = added.collect();
        let outdated = self.missing_from_target(&resolved, &added);
        self.add_assigned(added, outdated, out);
        let interval = self.config.auto_commit_interval;
        self.group_mut().auto_commit_at = now + interval;
        let membership = self.consumer_member();
        membership.current = Some(resolved);
        membership.state = State::Acknowledging;
    }

    /// Returns those of `added` that are missing from a newer target.
    fn missing_from_target(
        &mut self,
        resolved: &LocalAssignment,
        added: &[TopicPartition],
    ) -> Vec<TopicPartition> {
        let Some(target) =
            self.consumer_member().target.clone().filter(|target| target.epoch != resolved.epoch)
        else {
            return Vec::new();
        };
        let wanted = self.named_partitions(&target);
        added.iter().filter(|partition| wanted.binary_search(partition).is_err()).cloned().collect()
    }

    // --- leaving

    /// Leaves the group until the next poll, because `max.poll.interval.ms` has expired.
    fn leave_on_poll_timeout(&mut self, now: Instant, out: &mut Outputs) {
        let text = "Consumer poll timeout has expired. This means the time between subsequent calls to poll() was \
                    longer than the configured max.poll.interval.ms, which typically implies that the poll loop is \
                    spending too much time processing messages. You can address this either by increasing \
                    max.poll.interval.ms or by reducing the maximum size of batches returned in poll() with \
                    max.poll.records.";
        out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text: text.into() });
        self.send_leave_heartbeat(now, out);
        self.lose_all_partitions(out);
        let membership = self.consumer_member();
        membership.state = State::Stale;
        membership.sent = SentFields::default();
    }

    fn send_leave_heartbeat(&mut self, now: Instant, out: &mut Outputs) {
        let group = self.group_mut();
        let epoch = if group.instance.is_some() { LEAVE_STATIC_EPOCH } else { LEAVE_EPOCH };
        group.consumer_member().epoch = epoch;
        if let Some(node) = self.coordinator(now, out) {
            self.send_consumer_heartbeat(now, node, HeartbeatKind::Leave, out);
        }
    }

    pub(super) fn leave_consumer_group(&mut self, now: Instant, out: &mut Outputs) {
        let membership = self.consumer_member();
        let (is_inactive, is_lost) = (membership.is_inactive(), !membership.is_member());
        let owned = self.owned();
        self.revoke(owned, is_lost, out);
        if !is_inactive {
            self.send_leave_heartbeat(now, out);
        }
        let membership = self.consumer_member();
        membership.clear_assignment();
        membership.state = State::Unsubscribed;
    }

    // --- commits

    pub(super) fn handle_consumer_commit_error(
        &mut self,
        now: Instant,
        error: ErrorCode,
        out: &mut Outputs,
    ) -> ClientError {
        match error {
            ErrorCode::GROUP_AUTHORIZATION_FAILED => {
                let text = format!("Not authorized to access group: {}", self.group_mut().id);
                ClientError::from_code(error, Some(&text))
            }
            ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::NOT_COORDINATOR
            | ErrorCode::REQUEST_TIMED_OUT => {
                self.mark_coordinator_unknown(now, out);
                ClientError::from_code(error, None)
            }
            ErrorCode::OFFSET_METADATA_TOO_LARGE
            | ErrorCode::INVALID_COMMIT_OFFSET_SIZE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID => ClientError::from_code(error, None),
            ErrorCode::FENCED_INSTANCE_ID => {
                commit_failed(error, "OffsetCommit failed due to group instance id fenced.")
            }
            ErrorCode::UNKNOWN_MEMBER_ID => {
                let text = format!("OffsetCommit failed with unknown member ID. {}", error.message());
                commit_failed(error, &text)
            }
            ErrorCode::STALE_MEMBER_EPOCH => {
                let text = format!("OffsetCommit failed with stale member epoch.{}", error.message());
                commit_failed(error, &text)
            }
            _ => ClientError::unexpected("Unexpected error in commit: ", error),
        }
    }

    /// Returns true if a commit before a revocation failed with a stale epoch and can be retried with the
    /// current one.
    pub(super) fn is_stale_and_has_epoch(&self, error: ErrorCode) -> bool {
        let group = self.group.as_ref().expect("only a consumer with a group.id gets here");
        match &group.membership {
            Membership::Consumer(membership) => {
                error == ErrorCode::STALE_MEMBER_EPOCH && membership.is_member()
            }
            _ => false,
        }
    }
}

fn topic_partitions(assignment: Option<&LocalAssignment>) -> Vec<TopicPartitions> {
    let topic = |(&topic_id, partitions): (&Uuid, &SortedSet<i32>)| TopicPartitions {
        topic_id,
        partitions: partitions.iter().copied().collect(),
    };
    assignment.map_or(Vec::new(), |assignment| assignment.partitions.iter().map(topic).collect())
}
