//! The classic groups of one partition. Routes JoinGroup, SyncGroup, Heartbeat, LeaveGroup and timeouts to
//! their group and sends the responses; `rebalance` implements the state changes.
//!
//! Follows the classic part of Kafka's `GroupMetadataManager`. A rebalance has two phases: the first lasts
//! until all members have joined or timed out, the second until the leader's assignment is in the log.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::ErrorCode;
use wire::messages::*;
use wire::records::{GroupMetadataKey, GroupMetadataValue};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;

use super::classic::{ClassicGroup, Member, Parked, State};
use super::rebalance::{self, JoinParams};
use super::responses::{
    PendingLeave, emit_assignments, respond_join_error, respond_joined, respond_leave_unknown_group,
    respond_sync,
};
use super::{Cx, DeferredEvent};
use crate::event::Event;
use crate::net::RequestToken;

/// The sender of a request, from its header and connection.
#[derive(Clone, Copy, Debug)]
pub struct Sender<'a> {
    pub token: RequestToken,
    pub client_id: &'a str,
    pub host: &'a str,
}

/// The classic groups of one `__consumer_offsets` partition.
#[derive(Clone, Debug, Default)]
pub struct ClassicGroups {
    groups: BTreeMap<Arc<str>, ClassicGroup>,
    /// Lower bound on the earliest deadline of all groups.
    due: Option<Instant>,
}

impl ClassicGroups {
    // --- queries

    pub fn get(&self, group: &str) -> Option<&ClassicGroup> {
        self.groups.get(group)
    }

    /// Iterates over the groups in id order.
    pub fn iter(&self) -> impl Iterator<Item = &ClassicGroup> {
        self.groups.values()
    }

    pub fn get_mut(&mut self, group: &str) -> Option<&mut ClassicGroup> {
        self.groups.get_mut(group)
    }

    /// Removes a group that was deleted or upgraded.
    pub fn remove(&mut self, group: &str) -> Option<ClassicGroup> {
        self.groups.remove(group)
    }

    /// Inserts a group that was downgraded.
    pub fn insert(&mut self, group: ClassicGroup) {
        if let Some(at) = group.next_due() {
            self.arm(at);
        }
        self.groups.insert(group.id.clone(), group);
    }

    pub fn get_or_create(&mut self, cx: &mut Cx<'_, '_>, group: &str) -> &mut ClassicGroup {
        if !self.groups.contains_key(group) {
            let id: Arc<str> = Arc::from(group);
            self.groups.insert(id.clone(), ClassicGroup::new(id.clone(), cx.now_ms()));
            cx.event(|| Event::GroupStateChanged { group: id, from: None, to: "Empty", generation: 0 });
        }
        self.groups.get_mut(group).expect("the group was inserted above")
    }

    fn arm(&mut self, at: Instant) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    fn rearm(&mut self, group: &str) {
        if let Some(at) = self.groups.get(group).and_then(|g| g.due) {
            self.arm(at);
        }
    }

    // --- JoinGroup

    /// JoinGroup (11).
    pub fn join(&mut self, cx: &mut Cx<'_, '_>, sender: Sender<'_>, request: &JoinGroupRequest<'_>) {
        let join = JoinParams::new(sender.token, sender.client_id, sender.host, request);
        let member: &str = &request.member_id;
        if let Err(error) = self.try_join(cx, &request.group_id, member, &join) {
            respond_join_error(cx, join.token, member, error);
        }
        self.watch_earlier_writes(cx, &request.group_id, join.token);
        self.rearm(&request.group_id);
    }

    fn try_join(
        &mut self,
        cx: &mut Cx<'_, '_>,
        group: &str,
        member: &str,
        join: &JoinParams,
    ) -> Result<(), ErrorCode> {
        let (low, high) = (
            cx.ctx.config.static_number("group.min.session.timeout.ms"),
            cx.ctx.config.static_number("group.max.session.timeout.ms"),
        );
        if !(low..=high).contains(&i64::from(join.session_timeout_ms)) {
            return Err(ErrorCode::INVALID_SESSION_TIMEOUT);
        }
        let group = match member.is_empty() {
            true => {
                let is_new = !self.groups.contains_key(group);
                let group = self.get_or_create(cx, group);
                if is_new {
                    // Persist the group, so that a coordinator that takes over before the first assignment
                    // knows it.
                    rebalance::store_empty(cx, group);
                }
                group
            }
            false => self.groups.get_mut(group).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?,
        };
        rebalance::join(cx, group, member, join)
    }

    // --- SyncGroup

    /// SyncGroup (14).
    pub fn sync(&mut self, cx: &mut Cx<'_, '_>, token: RequestToken, request: &SyncGroupRequest<'_>) {
        let Some(group) = self.groups.get_mut(&*request.group_id) else {
            return respond_sync(cx, token, None, Err(ErrorCode::UNKNOWN_MEMBER_ID));
        };
        rebalance::sync(cx, group, token, request);
        self.watch_earlier_writes(cx, &request.group_id, token);
        self.rearm(&request.group_id);
    }

    /// Completes the write of the leader's assignment.
    pub fn on_assignment_stored(
        &mut self,
        cx: &mut Cx<'_, '_>,
        group: &str,
        generation: i32,
        assignments: &SortedMap<Arc<str>, Bytes>,
        result: Result<(), ErrorCode>,
    ) {
        let Some(group) = self.groups.get_mut(group) else { return };
        rebalance::on_assignment_stored(cx, group, generation, assignments, result);
        let id = group.id.clone();
        self.rearm(&id);
    }

    // --- parked requests

    /// Makes a parked JoinGroup or SyncGroup fail if the writes so far do not commit within `offsets.commit.timeout.ms`.
    /// Both are write operations, even without records (`GroupCoordinatorService.joinGroup` and `syncGroup`).
    fn watch_earlier_writes(&self, cx: &mut Cx<'_, '_>, group: &str, token: RequestToken) {
        if cx.ctx.config.release.has_coordinator_runtime {
            cx.after_commit(DeferredEvent::Parked { group: Arc::from(group), token });
        }
    }

    /// Fails a JoinGroup or SyncGroup, if it is still parked.
    pub fn fail_parked_request(
        &mut self,
        cx: &mut Cx<'_, '_>,
        group: &str,
        token: RequestToken,
        error: ErrorCode,
    ) {
        let Some(group) = self.groups.get_mut(group) else { return };
        for member in group.members.values_mut() {
            if member.joining == Some(Parked::Waiting(token)) {
                member.joining = Some(Parked::Failed);
                return respond_join_error(cx, token, "", error);
            }
            if member.syncing == Some(Parked::Waiting(token)) {
                member.syncing = Some(Parked::Failed);
                return respond_sync(cx, token, None, Err(error));
            }
        }
    }

    // --- Heartbeat, LeaveGroup

    /// Handles Heartbeat (12) and returns its error code.
    pub fn heartbeat(&mut self, cx: &mut Cx<'_, '_>, request: &HeartbeatRequest<'_>) -> ErrorCode {
        let Some(group) = self.groups.get_mut(&*request.group_id) else {
            return ErrorCode::UNKNOWN_MEMBER_ID;
        };
        if group.state == State::Dead {
            return ErrorCode::COORDINATOR_NOT_AVAILABLE;
        }
        if let Err(error) = group.check_member(&request.member_id, request.group_instance_id.as_deref()) {
            return error;
        }
        if group.generation != request.generation_id {
            return ErrorCode::ILLEGAL_GENERATION;
        }
        group.renew_session(&request.member_id, cx.now());
        match group.state {
            State::Empty | State::Dead => ErrorCode::UNKNOWN_MEMBER_ID,
            State::PreparingRebalance => ErrorCode::REBALANCE_IN_PROGRESS,
            State::CompletingRebalance | State::Stable => ErrorCode::NONE,
        }
    }

    /// Renews a member's session after an offset commit, which counts as a heartbeat.
    pub fn renew_session(&mut self, cx: &Cx<'_, '_>, group: &str, member: &str) {
        if let Some(group) = self.groups.get_mut(group) {
            group.renew_session(member, cx.now());
        }
    }

    /// LeaveGroup (13).
    pub fn leave(&mut self, cx: &mut Cx<'_, '_>, token: RequestToken, request: &LeaveGroupRequest<'_>) {
        let Some(group) = self.groups.get_mut(&*request.group_id) else {
            return respond_leave_unknown_group(cx, token, request);
        };
        if group.state == State::Dead {
            let error_code = ErrorCode::COORDINATOR_NOT_AVAILABLE.0;
            return cx.respond(token, &LeaveGroupResponse { error_code, ..LeaveGroupResponse::default() });
        }
        let before = group.members.len();
        let mut remove = |member: &str, instance: Option<&str>, reason: Option<&str>| {
            let error =
                rebalance::remove_member(cx, group, member, instance, reason.unwrap_or("the member left"));
            (String::from(member), instance.map(String::from), error)
        };
        let members = match token.version {
            ..3 => alloc::vec![remove(&request.member_id, None, None)],
            _ => (request.members.iter())
                .map(|m| remove(&m.member_id, m.group_instance_id.as_deref(), m.reason.as_deref()))
                .collect(),
        };

        // The response also waits for the record of a group that has become empty.
        rebalance::continue_after_leave(cx, group, group.members.len() < before);
        PendingLeave { token, members }.respond_after_commit(cx);
        self.rearm(&request.group_id);
    }

    // --- timers, loading

    /// Returns a lower bound on the next time to call [`ClassicGroups::on_timer`].
    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    /// Expires sessions, pending member ids and rebalance phases.
    pub fn on_timer(&mut self, cx: &mut Cx<'_, '_>) {
        let now = cx.now();
        self.due = None;
        for group in self.groups.values_mut() {
            if group.due.is_some_and(|due| due <= now) {
                rebalance::expire(cx, group, now);
                group.due = group.next_due();
            }
            if let Some(due) = group.due {
                self.due = Some(self.due.map_or(due, |known| known.min(due)));
            }
        }
    }

    /// Replays the record of a group while its partition is loaded; `None` is its tombstone.
    pub fn replay(&mut self, key: &GroupMetadataKey, value: Option<&GroupMetadataValue>) {
        let Some(value) = value else {
            self.groups.remove(&*key.group);
            return;
        };
        let mut group = ClassicGroup::new(Arc::from(&*key.group), value.current_state_timestamp);
        group.generation = value.generation;
        group.protocol_type = (!value.protocol_type.is_empty()).then(|| Arc::from(&*value.protocol_type));
        group.protocol = value.protocol.as_deref().map(Arc::from);
        group.state = if value.members.is_empty() { State::Empty } else { State::Stable };
        for m in &value.members {
            let member = Member {
                id: Arc::from(&*m.member_id),
                instance: m.group_instance_id.as_deref().map(Arc::from),
                client_id: Arc::from(&*m.client_id),
                client_host: Arc::from(&*m.client_host),
                rebalance_timeout_ms: if m.rebalance_timeout < 0 {
                    m.session_timeout
                } else {
                    m.rebalance_timeout
                },
                session_timeout_ms: m.session_timeout,
                protocols: alloc::vec![(
                    group.protocol.clone().unwrap_or_default(),
                    Bytes::copy_from_slice(&m.subscription)
                )],
                assignment: Bytes::copy_from_slice(&m.assignment),
                joining: None,
                syncing: None,
                is_new: false,
                session_deadline: Instant(u64::MAX),
            };
            group.add(member, &value.protocol_type);
        }
        group.leader = value.leader.as_deref().map(Arc::from).filter(|id| group.members.contains_key(id));
        self.groups.insert(group.id.clone(), group);
    }

    /// Starts all members' session timers once loading is complete.
    pub fn on_loaded(&mut self, cx: &mut Cx<'_, '_>) {
        let now = cx.now();
        for group in self.groups.values_mut() {
            for member in group.members.values_mut() {
                member.session_deadline = now + Nanos::from_millis(member.session_timeout_ms.max(0) as u64);
            }
            group.due = group.next_due();
            emit_assignments(cx, group);
        }
        self.due = self.groups.values().filter_map(|g| g.due).min();
    }

    /// Fails all parked requests with NOT_COORDINATOR after losing the partition.
    pub fn unload(&mut self, cx: &mut Cx<'_, '_>) {
        let groups: Vec<Arc<str>> = self.groups.keys().cloned().collect();
        for group in groups {
            self.fail_parked_requests(cx, &group, ErrorCode::NOT_COORDINATOR);
        }
    }

    /// Fails all parked requests of a group with `error`.
    pub fn fail_parked_requests(&mut self, cx: &mut Cx<'_, '_>, group: &str, error: ErrorCode) {
        let Some(group) = self.groups.get_mut(group) else { return };
        for member in group.members.values_mut() {
            if let Some(token) = member.joining.take().and_then(Parked::token) {
                respond_join_error(cx, token, &member.id, error);
            }
            if let Some(token) = member.syncing.take().and_then(Parked::token) {
                respond_sync(cx, token, None, Err(error));
            }
        }
    }

    /// Starts the session timers of a downgraded group, and optionally a rebalance.
    pub fn on_downgraded(&mut self, cx: &mut Cx<'_, '_>, group: &str, rebalance: bool) {
        let now = cx.now();
        let Some(group) = self.groups.get_mut(group) else { return };
        for member in group.members.values_mut() {
            member.session_deadline = now + Nanos::from_millis(member.session_timeout_ms.max(0) as u64);
        }
        group.due = group.next_due();
        if rebalance && group.can_rebalance() {
            rebalance::prepare_rebalance(cx, group);
        }
        let id = group.id.clone();
        self.rearm(&id);
    }

    /// Completes the write for a static member that rejoined.
    pub fn on_static_member_stored(
        &mut self,
        cx: &mut Cx<'_, '_>,
        group: &str,
        member: &str,
        token: RequestToken,
        result: Result<(), ErrorCode>,
    ) {
        let Some(group) = self.groups.get_mut(group) else {
            return respond_join_error(cx, token, member, ErrorCode::UNKNOWN_MEMBER_ID);
        };
        if let Err(error) = result {
            return respond_join_error(cx, token, member, rebalance::map_append_error(error));
        }
        let is_leader = group.leader.as_deref() == Some(member);
        let leader = group.leader.clone().unwrap_or_default();
        let skip_assignment = token.version >= 9 && is_leader;
        // Before version 9 there is no skip_assignment, so the member must not see itself as the leader or it
        // would assign.
        let leader: &str = if is_leader && token.version < 9 { "" } else { &leader };
        respond_joined(cx, group, token, member, leader, skip_assignment);
    }
}
