//! State changes of one classic group: joining and replacing members, the two rebalance phases, storing
//! assignments, and leaving or expiring members.
//!
//! Follows the classic part of Kafka's `GroupMetadataManager`. `membership` looks up the group; `responses`
//! sends the responses and events.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use rand_core::Rng as _;
use wire::messages::*;
use wire::records::group::group_metadata_value::MemberMetadata;
use wire::records::{GroupKey, GroupMetadataKey, GroupMetadataValue, GroupValue};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Uuid};

use super::classic::{ClassicGroup, InitialDelay, Member, Parked, State};
use super::responses::{
    emit_assignments, emit_expiry, emit_member_left, respond_join_error, respond_joined, respond_sync,
    transition_to,
};
use super::{Cx, DeferredEvent};
use crate::event::{Event, SESSION_EXPIRED};
use crate::net::RequestToken;

/// The version of GroupMetadataValue that Kafka 4.3 writes.
const GROUP_METADATA_VERSION: i16 = 3;

/// Maximum time that a new member waits for the rebalance to end
/// (`CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT_MS`).
const NEW_MEMBER_JOIN_TIMEOUT: Nanos = Nanos::from_secs(300);

/// Owned copy of a JoinGroup request.
pub(super) struct JoinParams {
    pub(super) instance: Option<Arc<str>>,
    pub(super) protocol_type: Arc<str>,
    pub(super) protocols: Vec<(Arc<str>, Bytes)>,
    pub(super) client_id: Arc<str>,
    pub(super) client_host: Arc<str>,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) session_timeout_ms: i32,
    pub(super) token: RequestToken,
}

impl JoinParams {
    pub(super) fn new(
        token: RequestToken,
        client_id: &str,
        host: &str,
        request: &JoinGroupRequest<'_>,
    ) -> JoinParams {
        let protocols = (request.protocols.iter())
            .map(|p| (Arc::from(&*p.name), Bytes::copy_from_slice(&p.metadata)))
            .collect();
        JoinParams {
            instance: request.group_instance_id.as_deref().map(Arc::from),
            protocol_type: Arc::from(&*request.protocol_type),
            protocols,
            client_id: Arc::from(client_id),
            client_host: Arc::from(format!("/{host}")),
            rebalance_timeout_ms: if token.version >= 1 {
                request.rebalance_timeout_ms
            } else {
                request.session_timeout_ms
            },
            session_timeout_ms: request.session_timeout_ms,
            token,
        }
    }

    fn member(&self, id: Arc<str>, now: Instant) -> Member {
        Member {
            id,
            instance: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            protocols: self.protocols.clone(),
            assignment: Bytes::new(),
            joining: Some(Parked::Waiting(self.token)),
            syncing: None,
            is_new: true,
            session_deadline: now + NEW_MEMBER_JOIN_TIMEOUT,
        }
    }
}

// --- JoinGroup

/// Handles a joining or rejoining member. An empty id means a new member.
pub(super) fn join(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    member: &str,
    join: &JoinParams,
) -> Result<(), ErrorCode> {
    if !may_join(group, member, cx.ctx.config.static_number("group.max.size")) {
        group.remove(member);
        return Err(ErrorCode::GROUP_MAX_SIZE_REACHED);
    }
    if group.state == State::Dead {
        return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
    }
    if !group.supports(&join.protocol_type, &join.protocols) {
        return Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    }
    if member.is_empty() { join_as_new(cx, group, join) } else { join_as_known(cx, group, member, join) }
}

fn may_join(group: &ClassicGroup, member: &str, max_size: i64) -> bool {
    match group.state {
        State::Empty | State::Dead => true,
        State::PreparingRebalance => {
            let awaited = group.members.values().filter(|m| m.joining.is_some()).count() as i64;
            group.members.get(member).is_some_and(|m| m.joining.is_some()) || awaited < max_size
        }
        State::CompletingRebalance | State::Stable => {
            group.members.contains_key(member) || (group.members.len() as i64) < max_size
        }
    }
}

fn new_member_id(cx: &mut Cx<'_, '_>, join: &JoinParams) -> Arc<str> {
    let mut bytes = [0; 16];
    cx.ctx.rng.fill_bytes(&mut bytes);
    let prefix = join.instance.as_ref().unwrap_or(&join.client_id);
    Arc::from(format!("{prefix}-{}", java_uuid_string(&Uuid::from_random(bytes))))
}

/// Formats a UUID like Java's `UUID.toString`.
pub(super) fn java_uuid_string(id: &Uuid) -> String {
    let mut text = String::with_capacity(36);
    for (index, byte) in id.0.iter().enumerate() {
        if matches!(index, 4 | 6 | 8 | 10) {
            text.push('-');
        }
        text.push_str(&format!("{byte:02x}"));
    }
    text
}

fn join_as_new(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, join: &JoinParams) -> Result<(), ErrorCode> {
    let id = new_member_id(cx, join);
    // The id would fit in neither a response nor the group's record.
    if id.len() > i16::MAX as usize {
        return Err(ErrorCode::UNKNOWN_SERVER_ERROR);
    }
    if let Some(instance) = &join.instance {
        return match group.static_members.get(instance).cloned() {
            Some(old) => replace_static(cx, group, &old, id, join),
            None => {
                add_and_rebalance(cx, group, id, join);
                Ok(())
            }
        };
    }
    // Since version 4, a member without an id is given one and must rejoin with it, so a client that
    // disappears in between leaves no member behind.
    if join.token.version >= 4 {
        let until = cx.now() + Nanos::from_millis(join.session_timeout_ms as u64);
        group.pending_joins.insert(id.clone(), until);
        group.arm(until);
        respond_join_error(cx, join.token, &id, ErrorCode::MEMBER_ID_REQUIRED);
        return Ok(());
    }
    add_and_rebalance(cx, group, id, join);
    Ok(())
}

fn join_as_known(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    member: &str,
    join: &JoinParams,
) -> Result<(), ErrorCode> {
    if group.pending_joins.contains_key(member) {
        if join.instance.is_some() {
            return Err(ErrorCode::UNKNOWN_SERVER_ERROR);
        }
        add_and_rebalance(cx, group, Arc::from(member), join);
        return Ok(());
    }
    group.check_member(member, join.instance.as_deref())?;
    let known = &group.members[member];
    let same = known.matches(&join.protocols);
    let is_leader = group.leader.as_deref() == Some(member);
    match group.state {
        State::PreparingRebalance => update_and_rebalance(cx, group, member, join),
        State::CompletingRebalance if same => {
            let leader = group.leader.clone().unwrap_or_default();
            respond_joined(cx, group, join.token, member, &leader, false);
        }
        State::CompletingRebalance => update_and_rebalance(cx, group, member, join),
        // The leader triggers a new assignment by rejoining.
        State::Stable if is_leader || !same => update_and_rebalance(cx, group, member, join),
        State::Stable => {
            let leader = group.leader.clone().unwrap_or_default();
            respond_joined(cx, group, join.token, member, &leader, false);
        }
        State::Empty | State::Dead => return Err(ErrorCode::UNKNOWN_MEMBER_ID),
    }
    Ok(())
}

fn add_and_rebalance(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, id: Arc<str>, join: &JoinParams) {
    let member = join.member(id.clone(), cx.now());
    group.arm(member.session_deadline);
    if let Some(initial) = &mut group.initial_delay {
        initial.new_member = true;
    }
    group.add(member, &join.protocol_type);
    let name = group.id.clone();
    cx.event(|| Event::GroupMemberJoined {
        group: name,
        member: id,
        client_id: join.client_id.clone(),
        instance: join.instance.clone(),
    });
    rebalance_or_complete(cx, group);
}

fn update_and_rebalance(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, member: &str, join: &JoinParams) {
    let now = cx.now();
    let known = group.members.get_mut(member).expect("the caller checked that the member exists");
    known.protocols = join.protocols.clone();
    known.rebalance_timeout_ms = join.rebalance_timeout_ms;
    known.session_timeout_ms = join.session_timeout_ms;
    if let Some(before) = known.joining.replace(Parked::Waiting(join.token)).and_then(Parked::token) {
        // The member has abandoned its earlier JoinGroup.
        respond_join_error(cx, before, member, ErrorCode::UNKNOWN_MEMBER_ID);
    }
    group.renew_session(member, now);
    rebalance_or_complete(cx, group);
}

/// Replaces a static member that rejoined under a new id. The old id is fenced, and there is no rebalance if
/// nothing changes for the other members (KIP-345).
fn replace_static(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    old: &str,
    id: Arc<str>,
    join: &JoinParams,
) -> Result<(), ErrorCode> {
    let mut member = group.members.get(old).cloned().ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
    let was_leader = group.leader.as_deref() == Some(old);
    if let Some(token) = member.joining.take().and_then(Parked::token) {
        respond_join_error(cx, token, old, ErrorCode::FENCED_INSTANCE_ID);
    }
    if let Some(token) = member.syncing.take().and_then(Parked::token) {
        respond_sync(cx, token, None, Err(ErrorCode::FENCED_INSTANCE_ID));
    }
    let now = cx.now();
    member.id = id.clone();
    member.client_id = join.client_id.clone();
    member.client_host = join.client_host.clone();
    member.rebalance_timeout_ms = join.rebalance_timeout_ms;
    member.session_timeout_ms = join.session_timeout_ms;
    let same = member.matches(&join.protocols);
    member.protocols = join.protocols.clone();
    member.session_deadline = now + Nanos::from_millis(join.session_timeout_ms as u64);
    group.arm(member.session_deadline);
    let position = group.join_order.iter().position(|a| **a == *old);
    group.members.remove(old);
    group.members.insert(id.clone(), member);
    if let Some(index) = position {
        group.join_order[index] = id.clone();
    }
    if group.pending_syncs.remove(old) {
        group.pending_syncs.insert(id.clone());
    }
    group
        .static_members
        .insert(join.instance.clone().expect("a static member has an instance id"), id.clone());
    if was_leader {
        group.leader = Some(id.clone());
    }
    match group.state {
        State::Stable if same || group.select_protocol() == group.protocol => {
            let assignments = group.members.iter().map(|(id, m)| (id.clone(), m.assignment.clone()));
            let assignments: SortedMap<_, _> = assignments.collect();
            let deferred =
                DeferredEvent::StaticStored { group: group.id.clone(), member: id, token: join.token };
            write_group(cx, group, &assignments, deferred);
        }
        State::Stable | State::CompletingRebalance => {
            group.members.get_mut(&id).expect("the member was inserted above").joining =
                Some(Parked::Waiting(join.token));
            prepare_rebalance(cx, group);
        }
        State::PreparingRebalance => {
            group.members.get_mut(&id).expect("the member was inserted above").joining =
                Some(Parked::Waiting(join.token));
            maybe_complete_join(cx, group);
        }
        State::Empty | State::Dead => return Err(ErrorCode::UNKNOWN_MEMBER_ID),
    }
    Ok(())
}

// --- rebalance phases

fn rebalance_or_complete(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    if group.can_rebalance() {
        prepare_rebalance(cx, group);
    } else {
        maybe_complete_join(cx, group);
    }
}

/// Starts the first phase, in which all members must rejoin.
pub(super) fn prepare_rebalance(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    if group.state == State::CompletingRebalance {
        respond_to_parked_syncs(cx, group, Err(ErrorCode::REBALANCE_IN_PROGRESS));
    }
    group.pending_syncs.clear();
    let now = cx.now();
    let first = group.state == State::Empty;
    transition_to(cx, group, State::PreparingRebalance);
    if first {
        let delay = cx.ctx.config.static_number("group.initial.rebalance.delay.ms").max(0);
        let delay = Nanos::from_millis(delay as u64);
        let timeout = group.rebalance_timeout();
        let remaining = Nanos(timeout.0.saturating_sub(delay.0));
        group.initial_delay = Some(InitialDelay { remaining, new_member: false });
        let until = now + delay;
        group.phase_deadline = Some(until);
        group.arm(until);
        if delay == Nanos::ZERO {
            on_phase_timeout(cx, group);
        }
        return;
    }
    group.initial_delay = None;
    let until = now + group.rebalance_timeout();
    group.phase_deadline = Some(until);
    group.arm(until);
    maybe_complete_join(cx, group);
}

fn maybe_complete_join(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    if group.state == State::PreparingRebalance && group.initial_delay.is_none() && group.all_joined() {
        complete_join(cx, group);
    }
}

/// Handles the expiry of the current phase's deadline.
fn on_phase_timeout(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    let now = cx.now();
    match (group.state, group.initial_delay) {
        (State::PreparingRebalance, Some(initial))
            if initial.new_member && initial.remaining > Nanos::ZERO =>
        {
            let delay = cx.ctx.config.static_number("group.initial.rebalance.delay.ms").max(0);
            let delay = Nanos::from_millis(delay as u64).min(initial.remaining);
            let remaining = Nanos(initial.remaining.0 - delay.0);
            group.initial_delay = Some(InitialDelay { remaining, new_member: false });
            group.phase_deadline = Some(now + delay);
            group.arm(now + delay);
        }
        (State::PreparingRebalance, _) => complete_join(cx, group),
        (State::CompletingRebalance | State::Stable, _) => expire_pending_syncs(cx, group),
        (State::Empty | State::Dead, _) => group.phase_deadline = None,
    }
}

/// Removes the members that joined but never sent SyncGroup.
fn expire_pending_syncs(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    group.phase_deadline = None;
    let missing = core::mem::take(&mut group.pending_syncs);
    if missing.is_empty() {
        return;
    }
    for id in missing {
        if let Some(member) = group.remove(&id) {
            emit_member_left(cx, group, &member, "it did not ask for its assignment");
        }
    }
    prepare_rebalance(cx, group);
}

/// Ends the first phase and starts a new generation with the members that have joined.
fn complete_join(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    group.phase_deadline = None;
    group.initial_delay = None;
    let absent: Vec<Arc<str>> = (group.members.values())
        .filter(|m| m.joining.is_none() && m.instance.is_none())
        .map(|m| m.id.clone())
        .collect();
    for id in absent {
        if let Some(member) = group.remove(&id) {
            emit_member_left(cx, group, &member, "it did not join again");
        }
    }
    if group.members.is_empty() {
        group.generation += 1;
        group.protocol = None;
        group.leader = None;
        transition_to(cx, group, State::Empty);
        emit_assignments(cx, group);
        return store_empty(cx, group);
    }
    if !group.elect_joined_leader() {
        // Only static members are left and none has rejoined: wait for them or for their sessions to expire.
        let until = cx.now() + group.rebalance_timeout();
        group.phase_deadline = Some(until);
        return group.arm(until);
    }
    group.generation += 1;
    group.protocol = group.select_protocol();
    transition_to(cx, group, State::CompletingRebalance);
    group.pending_syncs = group.members.keys().cloned().collect();
    let now = cx.now();
    let until = now + group.rebalance_timeout();
    group.phase_deadline = Some(until);
    group.arm(until);
    let leader = group.leader.clone().expect("a leader was elected above");
    let joined: Vec<(Arc<str>, Option<RequestToken>)> = group
        .members
        .values_mut()
        .map(|m| (m.id.clone(), m.joining.take().and_then(Parked::token)))
        .collect();
    for (id, token) in joined {
        group.members.get_mut(&id).expect("the id was collected from the members above").is_new = false;
        group.renew_session(&id, now);
        if let Some(token) = token {
            respond_joined(cx, group, token, &id, &leader, false);
        }
    }
}

// --- SyncGroup

/// Handles SyncGroup. The leader's request carries the assignments of all members.
pub(super) fn sync(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    token: RequestToken,
    request: &SyncGroupRequest<'_>,
) {
    if let Err(error) = check_sync(group, request) {
        return respond_sync(cx, token, None, Err(error));
    }
    mark_synced(group, &request.member_id);
    if group.state == State::Stable {
        let assignment = group.members[&*request.member_id].assignment.clone();
        return respond_sync(cx, token, Some(group), Ok(&assignment));
    }
    group.members.get_mut(&*request.member_id).expect("check_sync verified that the member exists").syncing =
        Some(Parked::Waiting(token));
    if group.leader.as_deref() == Some(&*request.member_id) {
        store_assignment(cx, group, request);
    }
}

/// Completes the write of the leader's assignment.
pub(super) fn on_assignment_stored(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    generation: i32,
    assignments: &SortedMap<Arc<str>, Bytes>,
    result: Result<(), ErrorCode>,
) {
    if group.state != State::CompletingRebalance || group.generation != generation {
        return;
    }
    if let Err(error) = result {
        respond_to_parked_syncs(cx, group, Err(map_append_error(error)));
        return prepare_rebalance(cx, group);
    }
    for (id, assignment) in assignments {
        if let Some(member) = group.members.get_mut(id) {
            member.assignment = assignment.clone();
        }
    }
    emit_assignments(cx, group);
    respond_to_parked_syncs(cx, group, Ok(()));
    // Members that have not synced yet get their assignment when they do, but the phase deadline still
    // applies to them.
    transition_to(cx, group, State::Stable);
}

fn respond_to_parked_syncs(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, result: Result<(), ErrorCode>) {
    let now = cx.now();
    let waiting: Vec<(Arc<str>, Option<RequestToken>)> =
        group.members.values_mut().filter_map(|m| Some((m.id.clone(), m.syncing.take()?.token()))).collect();
    for (id, token) in waiting {
        group.renew_session(&id, now);
        let Some(token) = token else { continue };
        let assignment = group.members[&id].assignment.clone();
        respond_sync(cx, token, Some(group), result.map(|()| &assignment));
    }
}

/// Records a member's SyncGroup, and cancels the phase deadline once all members have synced.
fn mark_synced(group: &mut ClassicGroup, member: &str) {
    group.pending_syncs.remove(member);
    if group.pending_syncs.is_empty() {
        group.phase_deadline = None;
    }
}

fn check_sync(group: &ClassicGroup, request: &SyncGroupRequest<'_>) -> Result<(), ErrorCode> {
    if group.state == State::Dead {
        return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
    }
    group.check_member(&request.member_id, request.group_instance_id.as_deref())?;
    if group.generation != request.generation_id {
        return Err(ErrorCode::ILLEGAL_GENERATION);
    }
    let differs = |requested: &Option<Cow<'_, str>>, current: &Option<Arc<str>>| {
        requested
            .as_ref()
            .is_some_and(|requested| current.as_ref().is_none_or(|current| **current != **requested))
    };
    if differs(&request.protocol_type, &group.protocol_type)
        || differs(&request.protocol_name, &group.protocol)
    {
        return Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    }
    match group.state {
        State::Empty | State::Dead => Err(ErrorCode::UNKNOWN_MEMBER_ID),
        State::PreparingRebalance => Err(ErrorCode::REBALANCE_IN_PROGRESS),
        State::CompletingRebalance | State::Stable => Ok(()),
    }
}

/// Writes the leader's assignment to the log before any member gets it. Members that it omits get an empty
/// assignment.
fn store_assignment(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, request: &SyncGroupRequest<'_>) {
    let mut assignments: SortedMap<Arc<str>, Bytes> =
        group.members.keys().map(|id| (id.clone(), Bytes::new())).collect();
    for given in &request.assignments {
        if let Some(assignment) = assignments.get_mut(&*given.member_id) {
            *assignment = Bytes::copy_from_slice(&given.assignment);
        }
    }
    let deferred = DeferredEvent::AssignmentStored {
        group: group.id.clone(),
        generation: group.generation,
        assignments: assignments.clone(),
    };
    write_group(cx, group, &assignments, deferred);
}

/// Persists a group without members, so that the next coordinator knows it.
pub(super) fn store_empty(cx: &mut Cx<'_, '_>, group: &ClassicGroup) {
    let deferred = DeferredEvent::EmptyStored { group: group.id.clone() };
    write_group(cx, group, &SortedMap::new(), deferred);
}

fn write_group(
    cx: &mut Cx<'_, '_>,
    group: &ClassicGroup,
    assignments: &SortedMap<Arc<str>, Bytes>,
    deferred: DeferredEvent,
) {
    let mut records = cx.records();
    let key = GroupKey::GroupMetadata(GroupMetadataKey { group: String::from(&*group.id) });
    let text = |text: &Arc<str>| String::from(&**text);
    let protocol = group.protocol.clone().unwrap_or_default();
    let members = (group.members.values())
        .map(|m| MemberMetadata {
            member_id: text(&m.id),
            group_instance_id: m.instance.as_ref().map(text),
            client_id: text(&m.client_id),
            client_host: text(&m.client_host),
            rebalance_timeout: m.rebalance_timeout_ms,
            session_timeout: m.session_timeout_ms,
            subscription: m.metadata(&protocol).to_vec(),
            assignment: assignments.get(&m.id).map(|a| a.to_vec()).unwrap_or_default(),
        })
        .collect();
    let value = GroupValue::GroupMetadata(GroupMetadataValue {
        protocol_type: group.protocol_type.as_ref().map(text).unwrap_or_default(),
        generation: group.generation,
        protocol: group.protocol.as_ref().map(text),
        leader: group.leader.as_ref().map(text),
        current_state_timestamp: group.state_timestamp_ms,
        members,
    });
    let (Ok(key), Ok(value)) = (key.encode(), value.encode(GROUP_METADATA_VERSION)) else {
        unreachable!("strings from a request are short enough to be encoded in a record");
    };
    records.push(&key, Some(&value));
    cx.write(records, deferred);
}

/// Maps an append error to the one that the client gets (`appendGroupMetadataErrorToResponseError`).
pub(super) fn map_append_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::REQUEST_TIMED_OUT => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR => ErrorCode::NOT_COORDINATOR,
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => ErrorCode::UNKNOWN_SERVER_ERROR,
        other => other,
    }
}

// --- leaving

pub(super) fn remove_member(
    cx: &mut Cx<'_, '_>,
    group: &mut ClassicGroup,
    member: &str,
    instance: Option<&str>,
    reason: &str,
) -> ErrorCode {
    let id: Arc<str> = match instance {
        // An administrator may give the instance id alone.
        Some(instance) => match group.static_members.get(instance) {
            None => return ErrorCode::UNKNOWN_MEMBER_ID,
            Some(known) if !member.is_empty() && **known != *member => return ErrorCode::FENCED_INSTANCE_ID,
            Some(known) => known.clone(),
        },
        None => Arc::from(member),
    };
    if group.pending_joins.remove(&id).is_some() {
        return ErrorCode::NONE;
    }
    let Some(mut removed) = group.remove(&id) else { return ErrorCode::UNKNOWN_MEMBER_ID };
    if let Some(token) = removed.joining.take().and_then(Parked::token) {
        respond_join_error(cx, token, &id, ErrorCode::UNKNOWN_MEMBER_ID);
    }
    if let Some(token) = removed.syncing.take().and_then(Parked::token) {
        respond_sync(cx, token, None, Err(ErrorCode::UNKNOWN_MEMBER_ID));
    }
    emit_member_left(cx, group, &removed, reason);
    ErrorCode::NONE
}

/// Continues after a LeaveGroup, which may have removed members or only pending member ids.
pub(super) fn continue_after_leave(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, members_left: bool) {
    if members_left { rebalance_after_leave(cx, group) } else { maybe_complete_join(cx, group) }
}

/// Rebalances the remaining members after one has left.
fn rebalance_after_leave(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup) {
    match group.state {
        State::Stable | State::CompletingRebalance => {
            prepare_rebalance(cx, group);
        }
        State::PreparingRebalance => maybe_complete_join(cx, group),
        State::Empty | State::Dead => {}
    }
}

pub(super) fn expire(cx: &mut Cx<'_, '_>, group: &mut ClassicGroup, now: Instant) {
    let mut left = false;
    let before = group.pending_joins.len();
    group.pending_joins.retain(|_, until| *until > now);
    let pending_expired = group.pending_joins.len() < before;
    let expired: Vec<Arc<str>> = (group.members.values())
        .filter(|m| m.session_deadline <= now && (!m.is_parked() || m.is_new))
        .map(|m| m.id.clone())
        .collect();
    for id in expired {
        emit_expiry(cx, &id, group.members.get(&id).map(Member::session));
        left |= remove_member(cx, group, &id, None, SESSION_EXPIRED).is_none();
    }
    if left {
        rebalance_after_leave(cx, group);
    } else if pending_expired {
        maybe_complete_join(cx, group);
    }
    if group.phase_deadline.is_some_and(|until| until <= now) {
        for member in group.members.values() {
            emit_expiry(cx, &member.id, group.rebalance_timer(member));
        }
        on_phase_timeout(cx, group);
    }
}
