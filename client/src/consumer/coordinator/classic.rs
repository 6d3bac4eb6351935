//! Membership in the classic protocol: states, rejoin triggers, heartbeats and leaving.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::messages::heartbeat_request::HeartbeatRequest;
use wire::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use wire::sans_io::{Instant, Now};
use wire::sorted::SortedSet;

use super::super::{Call, Consumer};
use super::join::{JoinState, PendingAssignment};
use super::{Membership, MetadataSnapshot};
use crate::error::ClientError;
use crate::event::{ClientEvent, TopicPartition, WarningKind};
use crate::io::Outputs;
use crate::net::{Completion, Outcome, SendOptions};

/// First version of LeaveGroup with a list of members; reasons were added in version 5.
const FIRST_LEAVE_WITH_MEMBERS: i16 = 3;
const FIRST_LEAVE_WITH_REASON: i16 = 5;

/// Generation id, member id and selected assignor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::consumer) struct Generation {
    pub id: i32,
    pub member: Arc<str>,
    pub protocol: Option<Arc<str>>,
}

impl Generation {
    pub const NO_ID: i32 = -1;

    pub fn none() -> Generation {
        Generation { id: Generation::NO_ID, member: "".into(), protocol: None }
    }

    fn is_reset(&self) -> bool {
        self.id == Generation::NO_ID && self.protocol.is_none()
    }
}

/// `AbstractCoordinator.MemberState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::consumer) enum State {
    Unjoined,
    /// JoinGroup is in flight.
    Preparing,
    /// SyncGroup is in flight.
    Completing,
    Stable,
}

impl State {
    fn has_not_joined(self) -> bool {
        matches!(self, State::Unjoined | State::Preparing)
    }
}

/// Progress of the work before JoinGroup (`onJoinPrepare`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::consumer) enum JoinPrepare {
    NotStarted,
    /// Offsets are to be committed at `at`, which may be now.
    Commit {
        at: Instant,
        deadline: Instant,
    },
    /// The commit is in progress.
    Committing {
        deadline: Instant,
    },
    Committed,
}

/// State of a member or prospective member of a classic group.
#[derive(Clone, Debug)]
pub(in crate::consumer) struct ClassicMember {
    pub state: State,
    pub generation: Generation,
    pub cooperative: bool,
    pub rejoin_needed: bool,
    pub rejoin_reason: String,
    pub needs_prepare: bool,
    pub prepare: JoinPrepare,
    pub join_state: JoinState,
    pub join_at: Instant,
    pub pending_assignment: Option<PendingAssignment>,
    pub is_leader: bool,
    /// True if the last JoinGroup response that made this member the leader had `skipAssignment`.
    pub skipped_assignment: bool,
    /// The subscription sent in the last JoinGroup.
    pub joined_topics: Option<Arc<SortedSet<Arc<str>>>>,
    /// All topics of the group; only set on the leader.
    pub group_topics: SortedSet<Arc<str>>,
    /// Metadata on which the leader based its assignment, and the current metadata.
    pub assignment_snapshot: Option<Arc<MetadataSnapshot>>,
    pub snapshot: Option<Arc<MetadataSnapshot>>,
    /// A pattern subscriber rejoins only once the metadata update count exceeds this value.
    pub fresh_after: Option<u64>,
    /// Last assignment and its generation, for sticky assignors.
    pub assigned: Option<(Vec<TopicPartition>, i32)>,
    /// True while Kafka's heartbeat thread would be enabled.
    pub heartbeats_enabled: bool,
    pub heartbeat_at: Instant,
    pub session_deadline: Instant,
    pub heartbeat_failures: u32,
    /// Error that stopped the heartbeats; the next poll returns it.
    pub failed: Option<ClientError>,
}

impl ClassicMember {
    pub fn new(cooperative: bool) -> ClassicMember {
        ClassicMember {
            state: State::Unjoined,
            generation: Generation::none(),
            cooperative,
            rejoin_needed: true,
            rejoin_reason: String::new(),
            needs_prepare: true,
            prepare: JoinPrepare::NotStarted,
            join_state: JoinState::Idle,
            join_at: Instant(0),
            pending_assignment: None,
            is_leader: false,
            skipped_assignment: false,
            joined_topics: None,
            group_topics: SortedSet::new(),
            assignment_snapshot: None,
            snapshot: None,
            fresh_after: None,
            assigned: None,
            heartbeats_enabled: false,
            heartbeat_at: Instant(0),
            session_deadline: Instant(0),
            heartbeat_failures: 0,
            failed: None,
        }
    }

    /// Returns the generation, unless the member is unjoined or knows of a rebalance.
    pub fn stable_generation(&self) -> Option<&Generation> {
        (self.state == State::Stable).then_some(&self.generation)
    }

    pub fn is_rebalancing(&self) -> bool {
        matches!(self.state, State::Preparing | State::Completing)
    }

    pub fn request_rejoin(&mut self, reason: &str) {
        self.rejoin_reason.clear();
        self.rejoin_reason.push_str(reason);
        self.rejoin_needed = true;
    }

    /// Resets the generation, and the member id too if `reset_member` is set.
    pub fn reset(&mut self, reason: &str, reset_member: bool) {
        self.state = State::Unjoined;
        let member = if reset_member { "".into() } else { self.generation.member.clone() };
        self.generation = Generation { id: Generation::NO_ID, member, protocol: None };
        if self.pending_assignment.take().is_some() {
            // The leader had not sent its assignment yet, so no response is outstanding.
            self.join_state = JoinState::Idle;
        }
        self.request_rejoin(reason);
        self.needs_prepare = true;
    }

    pub fn reset_on_error(&mut self, api: &str, error: ErrorCode) {
        let reason = format!("encountered {} from {api} response", error.name());
        self.reset(&reason, error != ErrorCode::ILLEGAL_GENERATION);
    }

    pub fn generation_was_reset(&self) -> bool {
        self.generation.is_reset()
    }
}

impl Consumer {
    /// Runs the membership part of a poll. Returns true if the member is up to date.
    pub(super) fn poll_classic(&mut self, now: Now, out: &mut Outputs) -> bool {
        if let Some(error) = self.group_mut().classic().failed.take() {
            self.fail(error);
            return false;
        }
        if !self.ensure_coordinator_known(now.mono, out) {
            return false;
        }
        if !self.needs_rejoin() {
            return true;
        }
        if self.pattern.is_some() && !self.pattern_is_fresh() {
            return false;
        }
        self.join_if_needed(now, out)
    }

    /// Returns true once metadata has been refreshed, which a pattern subscriber needs before it rejoins.
    fn pattern_is_fresh(&mut self) -> bool {
        let updates = self.net.metadata.updates();
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        let classic = group.classic();
        if classic.join_state != JoinState::Idle || classic.fresh_after.is_some_and(|after| updates > after) {
            return true;
        }
        if classic.fresh_after.is_none() {
            classic.fresh_after = Some(updates);
            self.net.metadata.request_update();
        }
        false
    }

    /// Returns true if the member must rejoin or is already rejoining.
    pub(super) fn needs_rejoin(&mut self) -> bool {
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        let Membership::Classic(classic) = &mut group.membership else { return false };
        let is_stale = |classic: &ClassicMember| {
            let (Some(assigned), Some(known)) = (&classic.assignment_snapshot, &classic.snapshot) else {
                return false;
            };
            !Arc::ptr_eq(assigned, known) && assigned != known
        };
        let reason = if is_stale(classic) {
            Some("cached metadata has changed")
        } else if classic.joined_topics.as_ref().is_some_and(|joined| differ(joined, &group.topics)) {
            Some("subscription has changed")
        } else {
            None
        };
        if let Some(reason) = reason {
            if !classic.rejoin_needed {
                classic.request_rejoin(reason);
            }
            return true;
        }
        classic.rejoin_needed || classic.join_state != JoinState::Idle
    }

    // --- heartbeats

    pub(super) fn heartbeat(&mut self, now: Instant, out: &mut Outputs) {
        let group = self.group_mut();
        let poll_deadline = group.poll_deadline;
        let classic = group.classic();
        if !classic.heartbeats_enabled {
            return;
        }
        if classic.state.has_not_joined() || classic.failed.is_some() {
            classic.heartbeats_enabled = false;
            return;
        }
        let (session_deadline, heartbeat_at) = (classic.session_deadline, classic.heartbeat_at);
        if !self.ensure_coordinator_known(now, out) {
            return;
        }
        if session_deadline <= now {
            // The session timed out without a response: the coordinator may have moved.
            self.mark_coordinator_unknown(now, out);
            self.group_mut().classic().session_deadline = now + self.config.session_timeout;
            self.ensure_coordinator_known(now, out);
            return;
        }
        if poll_deadline.is_some_and(|deadline| deadline <= now) {
            let text = "consumer poll timeout has expired. This means the time between subsequent calls to poll() \
                        was longer than the configured max.poll.interval.ms, which typically implies that the poll \
                        loop is spending too much time processing messages. You can address this either by \
                        increasing max.poll.interval.ms or by reducing the maximum size of batches returned in \
                        poll() with max.poll.records.";
            out.event(|| ClientEvent::Warning { kind: WarningKind::Other, text: text.into() });
            self.group_mut().poll_deadline = None;
            return self.leave_group(now, "consumer poll timeout has expired.", out);
        }
        if heartbeat_at <= now
            && let Some(node) = self.coordinator(now, out)
        {
            self.send_heartbeat(now, node, out);
        }
        let group = self.group_mut();
        let wakeups = match &group.membership {
            Membership::Classic(classic) => {
                // An overdue heartbeat is waiting for its connection, whose event wakes the consumer.
                let next_heartbeat = Some(classic.heartbeat_at).filter(|&at| at > now);
                [next_heartbeat, Some(classic.session_deadline), poll_deadline]
            }
            _ => [None; 3],
        };
        wakeups.into_iter().flatten().for_each(|at| group.wake_at(at));
    }

    fn send_heartbeat(&mut self, now: Instant, node: i32, out: &mut Outputs) {
        let Some(version) = self.net.version(node, ApiKey::Heartbeat, i16::MAX) else { return };
        let interval = self.config.heartbeat_interval;
        let group = self.group.as_mut().expect("only a consumer with a group.id gets here");
        let (id, instance) = (group.id.clone(), group.instance.clone());
        let classic = group.classic();
        classic.heartbeat_at = now + interval;
        let generation = classic.generation.clone();
        let request = HeartbeatRequest {
            group_id: Cow::Borrowed(&id),
            generation_id: generation.id,
            member_id: Cow::Borrowed(&generation.member),
            group_instance_id: instance.as_deref().map(Cow::Borrowed),
        };
        let call = Call::Heartbeat(generation.clone());
        self.net.send(now, node, &request, SendOptions::with_version(version), call, out);
    }

    pub(in crate::consumer) fn on_heartbeat_completed(
        &mut self,
        now: Instant,
        sent: &Generation,
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let result = match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<HeartbeatRequest<'_>>(frame) {
                Ok(response) => {
                    self.handle_heartbeat_response(now, sent, ErrorCode(response.error_code), out)
                }
                Err(error) => {
                    self.net.on_decode_error(now, completion.node, ApiKey::Heartbeat, &error, out);
                    Err(ClientError::disconnected(""))
                }
            },
            outcome => {
                let error = self.coordinator_disconnected(outcome);
                out.event(|| ClientEvent::RequestFailed { api: ApiKey::Heartbeat, error: error.origin() });
                Err(error)
            }
        };
        let backoff = self.config.common.retry_backoff;
        let session = self.config.session_timeout;
        let Some(group) = &mut self.group else { return };
        let Membership::Classic(classic) = &mut group.membership else { return };
        match result {
            Ok(()) => {
                classic.session_deadline = now + session;
                classic.heartbeat_failures = 0;
            }
            Err(error) if error.code == ErrorCode::FENCED_INSTANCE_ID => classic.failed = Some(error),
            // Even a denied heartbeat is retried. The application gets that error from the next lookup or join.
            Err(_) => {
                classic.heartbeat_at = now + backoff.after(classic.heartbeat_failures, &mut self.rng);
                classic.heartbeat_failures = classic.heartbeat_failures.saturating_add(1);
            }
        }
    }

    fn handle_heartbeat_response(
        &mut self,
        now: Instant,
        sent: &Generation,
        error: ErrorCode,
        out: &mut Outputs,
    ) -> Result<(), ClientError> {
        if error == ErrorCode::NONE {
            self.on_coordinator_response();
            return Ok(());
        }
        out.event(|| ClientEvent::RequestFailed { api: ApiKey::Heartbeat, error });
        let classic = self.group_mut().classic();
        let failure = || Err(ClientError::from_code(error, None));
        match error {
            ErrorCode::COORDINATOR_NOT_AVAILABLE | ErrorCode::NOT_COORDINATOR => {
                self.mark_coordinator_unknown(now, out);
                failure()
            }
            // The coordinator received the heartbeat, so the session continues.
            ErrorCode::REBALANCE_IN_PROGRESS => {
                if classic.state == State::Stable {
                    classic.request_rejoin("group is already rebalancing");
                }
                Ok(())
            }
            ErrorCode::ILLEGAL_GENERATION | ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_INSTANCE_ID => {
                if classic.generation != *sent {
                    return Ok(());
                }
                classic.reset_on_error("HEARTBEAT", error);
                failure()
            }
            _ => failure(),
        }
    }

    // --- leaving

    /// Leaves the group unless the member is static, and resets the generation.
    pub(super) fn leave_group(&mut self, now: Instant, reason: &str, out: &mut Outputs) {
        let group = self.group_mut();
        let is_dynamic = group.instance.is_none();
        let classic = group.classic();
        let is_member = classic.state != State::Unjoined && !classic.generation.member.is_empty();
        if is_dynamic
            && is_member
            && let Some(node) = self.coordinator(now, out)
        {
            self.send_leave(now, node, reason, out);
        }
        self.group_mut().classic().reset("consumer pro-actively leaving the group", true);
    }

    fn send_leave(&mut self, now: Instant, node: i32, reason: &str, out: &mut Outputs) {
        let Some(version) = self.net.version(node, ApiKey::LeaveGroup, i16::MAX) else { return };
        let group = self.group_mut();
        let id = group.id.clone();
        let member = group.classic().generation.member.clone();
        let identity = MemberIdentity {
            member_id: Cow::Borrowed(&member),
            group_instance_id: None,
            reason: (version >= FIRST_LEAVE_WITH_REASON).then(|| reason.to_string().into()),
        };
        let mut request = LeaveGroupRequest { group_id: Cow::Borrowed(&id), ..LeaveGroupRequest::default() };
        if version >= FIRST_LEAVE_WITH_MEMBERS {
            request.members = vec![identity];
        } else {
            request.member_id = Cow::Borrowed(&member);
        }
        self.net.send(now, node, &request, SendOptions::with_version(version), Call::Leave, out);
    }

    pub(in crate::consumer) fn on_leave_completed(
        &mut self,
        now: Instant,
        completion: &Completion<Call>,
        out: &mut Outputs,
    ) {
        let error = match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<LeaveGroupRequest<'_>>(frame) {
                Ok(response) => {
                    let member_error = response.members.first().map_or(0, |member| member.error_code);
                    let all = ErrorCode(response.error_code);
                    if all == ErrorCode::NONE { ErrorCode(member_error) } else { all }
                }
                Err(error) => {
                    return self.net.on_decode_error(now, completion.node, ApiKey::LeaveGroup, &error, out);
                }
            },
            outcome => self.coordinator_disconnected(outcome).code,
        };
        if error != ErrorCode::NONE {
            out.event(|| ClientEvent::RequestFailed { api: ApiKey::LeaveGroup, error });
        }
    }
}

fn differ(a: &Arc<SortedSet<Arc<str>>>, b: &Arc<SortedSet<Arc<str>>>) -> bool {
    !Arc::ptr_eq(a, b) && a != b
}
