//! ConsumerGroupHeartbeat: joining, staying in and leaving a group, and fencing of expired members.
//!
//! A heartbeat has up to five steps, each of which may produce records: update the member's metadata, resolve
//! its regular expression, bump the group epoch, compute the target assignment, and reconcile the member with
//! its target.

mod change;

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand_core::Rng as _;
use wire::messages::consumer_group_heartbeat_request as heartbeat_request;
use wire::messages::consumer_group_heartbeat_response as heartbeat_response;
use wire::messages::*;
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use wire::{ErrorCode, Uuid};

use super::super::membership::Sender;
use super::super::rebalance::map_append_error;
use super::super::{GroupShard, classic};
use super::assignor::Partitions;
use super::records::*;
use super::state::*;
use super::{Cx, PendingWrite, assignors, session_timeout};
use super::{compat, migration};
use crate::config::GroupSetting;
use crate::coordinator::group::responses::PendingLeave;
use crate::coordinator::runtime::Records;
use crate::net::RequestToken;
pub(super) use change::{ChangeResult, MemberChange};
use change::{all_subscribed_topics, compile};

/// The response to send once a write is committed.
#[derive(Clone, Debug)]
pub enum DeferredResponse {
    /// No request is waiting.
    None,
    Heartbeat {
        token: RequestToken,
        member: Arc<str>,
        epoch: i32,
        /// Heartbeat interval for the member, in milliseconds.
        interval_ms: i32,
        /// The member's assignment, if the response includes it.
        assignment: Option<Partitions>,
    },
    Join(compat::PendingJoin),
    Sync(compat::PendingSync),
    Leave(PendingLeave),
    /// The group was downgraded to the classic protocol, possibly by a JoinGroup.
    Downgraded(Option<compat::PendingJoin>),
}

impl DeferredResponse {
    pub(super) fn complete(
        self,
        shard: &mut GroupShard,
        cx: &mut Cx<'_, '_>,
        group: &Arc<str>,
        result: Result<(), ErrorCode>,
    ) {
        let result = result.map_err(map_append_error);
        match self {
            DeferredResponse::None => {}
            DeferredResponse::Heartbeat { token, member, epoch, interval_ms, assignment } => {
                let mut response = ConsumerGroupHeartbeatResponse::default();
                match result {
                    Err(error) => response.error_code = error.0,
                    Ok(()) => {
                        response.member_id = Some(Cow::Borrowed(&*member));
                        response.member_epoch = epoch;
                        response.heartbeat_interval_ms = interval_ms;
                        response.assignment = assignment.map(|partitions| response_assignment(&partitions));
                    }
                }
                cx.respond(token, &response);
            }
            DeferredResponse::Join(joined) => joined.complete(shard, cx, group, result),
            DeferredResponse::Sync(synced) => synced.complete(shard, cx, group, result),
            DeferredResponse::Leave(left) => left.complete(cx, result),
            DeferredResponse::Downgraded(joined) => shard.on_downgraded(cx, group, joined, result),
        }
    }
}

fn response_assignment(partitions: &Partitions) -> heartbeat_response::Assignment {
    let topic_entry =
        |(topic_id, partitions): (&Uuid, &SortedSet<i32>)| heartbeat_response::TopicPartitions {
            topic_id: *topic_id,
            partitions: partitions.iter().copied().collect(),
        };
    heartbeat_response::Assignment { topic_partitions: partitions.iter().map(topic_entry).collect() }
}

/// Sends the error response to a rejected heartbeat.
pub fn respond_error(cx: &mut Cx<'_, '_>, token: RequestToken, error: &GroupError) {
    let response = ConsumerGroupHeartbeatResponse {
        error_code: error.error.0,
        error_message: Some(Cow::Borrowed(&*error.message)),
        ..ConsumerGroupHeartbeatResponse::default()
    };
    cx.respond(token, &response);
}

fn invalid(message: &str) -> GroupError {
    GroupError::new(ErrorCode::INVALID_REQUEST, message)
}

/// Validates a request independently of the group's state.
fn validate(
    cx: &Cx<'_, '_>,
    version: i16,
    request: &ConsumerGroupHeartbeatRequest<'_>,
) -> Result<(), GroupError> {
    let empty = |text: &Option<Cow<'_, str>>| text.as_ref().is_some_and(|text| text.trim().is_empty());
    // Since version 1, members generate their own ids.
    let needs_id = version >= 1 || request.member_epoch != 0;
    if needs_id && request.member_id.trim().is_empty() {
        return Err(invalid("MemberId can't be empty."));
    }
    if request.group_id.trim().is_empty() {
        return Err(invalid("GroupId can't be empty."));
    }
    if empty(&request.instance_id) {
        return Err(invalid("InstanceId can't be empty."));
    }
    if empty(&request.rack_id) {
        return Err(invalid("RackId can't be empty."));
    }
    match request.member_epoch {
        0 => validate_join(request)?,
        LEAVE_GROUP_STATIC_MEMBER_EPOCH if request.instance_id.is_none() => {
            return Err(invalid("InstanceId can't be null."));
        }
        LEAVE_GROUP_STATIC_MEMBER_EPOCH | LEAVE_GROUP_MEMBER_EPOCH | 1.. => {}
        _ => return Err(invalid("MemberEpoch is invalid.")),
    }
    if let Some(name) = &request.server_assignor {
        let known = assignors(cx.ctx.config);
        if !known.iter().any(|assignor| *assignor.name() == **name) {
            let known: Vec<&str> = known.iter().map(|assignor| assignor.name()).collect();
            let known = known.join(", ");
            let message = format!("ServerAssignor {name} is not supported. Supported assignors: {known}.");
            return Err(GroupError::new(ErrorCode::UNSUPPORTED_ASSIGNOR, message));
        }
    }
    Ok(())
}

fn validate_join(request: &ConsumerGroupHeartbeatRequest<'_>) -> Result<(), GroupError> {
    if request.rebalance_timeout_ms == -1 {
        return Err(invalid("RebalanceTimeoutMs must be provided in first request."));
    }
    if request.topic_partitions.as_ref().is_none_or(|partitions| !partitions.is_empty()) {
        return Err(invalid("TopicPartitions must be empty when (re-)joining."));
    }
    if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() {
        return Err(invalid(
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
        ));
    }
    Ok(())
}

fn may_assign(cx: &Cx<'_, '_>, group: &ConsumerGroup) -> bool {
    let interval =
        GroupSetting::ASSIGNMENT_INTERVAL.effective_ms(cx.ctx.config, &cx.image.configs, &group.id);
    is_time_to_assign(group.target_ms, interval, cx.now_ms())
}

/// Returns true if a new target may be computed after the one at `last_ms`, which is 0 if there was none
/// (`canComputeNextTargetAssignment`). Otherwise the next member request checks again. If the wall clock is
/// set back, nothing is assigned until it has caught up.
pub(super) fn is_time_to_assign(last_ms: i64, interval_ms: i64, now_ms: i64) -> bool {
    last_ms == 0 || interval_ms == 0 || now_ms >= last_ms.saturating_add(interval_ms)
}

/// A decoded heartbeat with its sender and member id.
struct HeartbeatContext<'a> {
    sender: Sender<'a>,
    request: &'a ConsumerGroupHeartbeatRequest<'a>,
    member: Arc<str>,
    reported: Option<Partitions>,
}

impl GroupShard {
    /// ConsumerGroupHeartbeat (68).
    pub(in super::super) fn consumer_heartbeat(
        &mut self,
        cx: &mut Cx<'_, '_>,
        sender: Sender<'_>,
        request: &ConsumerGroupHeartbeatRequest<'_>,
    ) {
        let result = validate(cx, sender.token.version, request).and_then(|()| match request.member_epoch {
            LEAVE_GROUP_MEMBER_EPOCH | LEAVE_GROUP_STATIC_MEMBER_EPOCH => {
                self.consumer_leave(cx, sender.token, request)
            }
            _ => self.consumer_join_or_renew(cx, sender, request),
        });
        if let Err(error) = result {
            respond_error(cx, sender.token, &error);
        }
    }

    fn consumer_join_or_renew(
        &mut self,
        cx: &mut Cx<'_, '_>,
        sender: Sender<'_>,
        request: &ConsumerGroupHeartbeatRequest<'_>,
    ) -> Result<(), GroupError> {
        let is_join = request.member_epoch == 0;
        let member: Arc<str> = match request.member_id.is_empty() {
            false => Arc::from(&*request.member_id),
            true => {
                let mut bytes = [0; 16];
                cx.ctx.rng.fill_bytes(&mut bytes);
                Arc::from(format!("{}", Uuid::from_random(bytes)))
            }
        };
        let heartbeat = HeartbeatContext {
            sender,
            request,
            member,
            reported: request.topic_partitions.as_deref().map(partitions),
        };
        let mut records = cx.records();
        let (upgraded, upgrade) = self.consumer_or_upgraded(cx, &request.group_id, is_join, &mut records)?;
        let known = self.consumer.get(&request.group_id);
        let group =
            upgraded.as_ref().or(known).expect("the group either exists or was just created or upgraded");
        check_size(cx, group, &heartbeat.member)?;
        let outcome = heartbeat.apply(cx, group, &mut records)?;
        let is_new = !group.members.contains_key(&heartbeat.member);
        let replaced = request.instance_id.as_deref().and_then(|i| group.static_members.get(i)).cloned();
        let previous =
            known.and_then(|group| group.members.get(&heartbeat.member)).map(|m| m.assigned.clone());
        let id = group.id.clone();
        if upgrade {
            let sessions = migration::classic_sessions(group);
            self.classic.fail_parked_requests(cx, &id, ErrorCode::REBALANCE_IN_PROGRESS);
            self.start_sessions(cx, &id, sessions);
        }
        let mut left = Vec::new();
        if let Some(old) = replaced.filter(|old| *old != heartbeat.member) {
            left.push((old, "another one with its instance id took its place"));
        }
        self.renew_consumer_timers(cx, &id, &outcome, None, left.first().map(|(old, _)| old));
        let assigned: Partitions =
            outcome.member.assigned.iter().map(|(t, p)| (*t, p.keys().copied().collect())).collect();
        let full = is_join
            || request.rebalance_timeout_ms != -1
                && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
                && request.topic_partitions.is_some();
        let changed = previous.as_ref() != Some(&outcome.member.assigned);
        let interval = GroupSetting::HEARTBEAT_INTERVAL.effective_ms(cx.ctx.config, &cx.image.configs, &id);
        let response = DeferredResponse::Heartbeat {
            token: sender.token,
            member: heartbeat.member.clone(),
            epoch: outcome.member.epoch,
            interval_ms: interval as i32,
            assignment: (full || changed).then_some(assigned),
        };
        let joined = if is_new { alloc::vec![heartbeat.member] } else { Vec::new() };
        self.write_consumer(cx, records, PendingWrite { group: id, response, joined, left });
        Ok(())
    }

    /// Renews the timers of a member that made contact. `session` is the session timeout of a classic member.
    pub(super) fn renew_consumer_timers(
        &mut self,
        cx: &Cx<'_, '_>,
        id: &Arc<str>,
        outcome: &ChangeResult,
        session: Option<Nanos>,
        replaced: Option<&Arc<str>>,
    ) {
        let now = cx.now();
        let until = now + session.unwrap_or_else(|| session_timeout(cx.ctx.config, cx.image, id));
        let member = &outcome.member;
        let group = self.consumer.get_or_create(id);
        if let Some(old) = replaced {
            group.transient.cancel_timers(old);
        }
        let mut soonest = until;
        group.transient.stale = false;
        group.transient.sessions.insert(member.id.clone(), until);
        if member.state == MemberState::Unrevoked && member.classic.is_none() {
            let at = now + Nanos::from_millis(member.rebalance_timeout_ms.max(0) as u64);
            let known =
                group.transient.revocations.get(&member.id).filter(|(epoch, _)| *epoch == member.epoch);
            if known.is_none() {
                group.transient.revocations.insert(member.id.clone(), (member.epoch, at));
                soonest = soonest.min(at);
            }
        } else {
            group.transient.revocations.remove(&member.id);
        }
        self.consumer.arm(id, soonest);
    }

    // --- leaving

    fn consumer_leave(
        &mut self,
        cx: &mut Cx<'_, '_>,
        token: RequestToken,
        request: &ConsumerGroupHeartbeatRequest<'_>,
    ) -> Result<(), GroupError> {
        let group = self.consumer_group(&request.group_id)?;
        let member = match request.instance_id.as_deref() {
            None => group.member(&request.member_id)?,
            Some(instance) => group.current_static_member(&request.member_id, instance)?,
        };
        let (id, member_id) = (group.id.clone(), member.id.clone());
        let response = DeferredResponse::Heartbeat {
            token,
            member: member_id.clone(),
            epoch: request.member_epoch,
            interval_ms: 0,
            assignment: None,
        };
        if request.member_epoch != LEAVE_GROUP_STATIC_MEMBER_EPOCH {
            self.fence(cx, &id, alloc::vec![(member_id, "the member left")], response);
            return Ok(());
        }
        let mut inactive = member.clone();
        inactive.epoch = LEAVE_GROUP_STATIC_MEMBER_EPOCH;
        inactive.revoking.clear();
        let mut records = cx.records();
        push_current(&mut records, &id, &inactive);
        self.write_consumer(
            cx,
            records,
            PendingWrite { group: id, response, joined: Vec::new(), left: Vec::new() },
        );
        Ok(())
    }

    /// Removes members from a group. The remaining members rebalance on their next heartbeats.
    pub(super) fn fence(
        &mut self,
        cx: &mut Cx<'_, '_>,
        id: &Arc<str>,
        removed: Vec<(Arc<str>, &'static str)>,
        response: DeferredResponse,
    ) {
        let Some(group) = self.consumer.groups.get_mut(id) else { return };
        for (member, _) in &removed {
            group.transient.cancel_timers(member);
        }
        let group = &self.consumer.groups[id];
        let leaving: Vec<Arc<str>> = removed.iter().map(|(member, _)| member.clone()).collect();
        let mut records = cx.records();
        if self.may_downgrade(cx, group, &leaving) {
            migration::push_downgrade(cx, group, &leaving, None, &mut records);
            // The departing member also gets its response.
            let pending = PendingWrite { group: id.clone(), response, joined: Vec::new(), left: removed };
            self.write_consumer(cx, records, pending);
            let response = DeferredResponse::Downgraded(None);
            let pending = PendingWrite { group: id.clone(), response, joined: Vec::new(), left: Vec::new() };
            let none = cx.records();
            return self.write_consumer(cx, none, pending);
        }
        for member in &leaving {
            push_member_tombstones(&mut records, id, member);
        }
        let others = || group.members.values().filter(|m| !leaving.contains(&m.id));
        let hash = metadata_hash(cx.image, &all_subscribed_topics(&group.regexes, others()));
        for pattern in group.regexes.keys().filter(|pattern| !others().any(|m| m.regex == **pattern)) {
            push_regex_tombstone(&mut records, id, pattern);
        }
        push_epoch(&mut records, id, group.next_epoch(), hash);
        self.write_consumer(
            cx,
            records,
            PendingWrite { group: id.clone(), response, joined: Vec::new(), left: removed },
        );
    }

    pub(super) fn consumer_group(&self, id: &str) -> Result<&ConsumerGroup, GroupError> {
        let unknown = |message: String| GroupError::new(ErrorCode::GROUP_ID_NOT_FOUND, message);
        match self.consumer.get(id) {
            Some(group) => Ok(group),
            None if self.classic.get(id).is_some() => {
                Err(unknown(format!("Group {id} is not a consumer group.")))
            }
            None => Err(unknown(format!("Group {id} not found."))),
        }
    }

    /// Returns `None` if the consumer-protocol group exists. Otherwise returns a new or upgraded group and
    /// appends its records. The flag is true if a classic group was replaced, whose parked requests need a
    /// response.
    fn consumer_or_upgraded(
        &self,
        cx: &Cx<'_, '_>,
        id: &str,
        is_join: bool,
        records: &mut Records,
    ) -> Result<(Option<ConsumerGroup>, bool), GroupError> {
        if self.consumer.get(id).is_some() {
            return Ok((None, false));
        }
        if !is_join {
            let message = format!("Consumer group {id} not found.");
            let is_classic = self.classic.get(id).is_some();
            return Err(match is_classic {
                true => self.consumer_group(id).expect_err("the id belongs to a classic group"),
                false => GroupError::new(ErrorCode::GROUP_ID_NOT_FOUND, message),
            });
        }
        let Some(classic) = self.classic.get(id) else {
            return Ok((Some(ConsumerGroup::new(Arc::from(id))), false));
        };
        if classic.state == classic::State::Empty && classic.members.is_empty() {
            push_classic_tombstone(records, id);
            return Ok((Some(ConsumerGroup::new(Arc::from(id))), true));
        }
        let group = migration::upgrade(cx, classic)?;
        push_classic_tombstone(records, id);
        push_group(records, &group);
        Ok((Some(group), true))
    }
}

pub(super) fn check_size(cx: &Cx<'_, '_>, group: &ConsumerGroup, member: &str) -> Result<(), GroupError> {
    let limit = cx.ctx.config.static_number("group.consumer.max.size");
    if group.members.len() as i64 >= limit && !group.members.contains_key(member) {
        let message = format!("The consumer group has reached its maximum capacity of {limit} members.");
        return Err(GroupError::new(ErrorCode::GROUP_MAX_SIZE_REACHED, message));
    }
    Ok(())
}

fn partitions(reported: &[heartbeat_request::TopicPartitions]) -> Partitions {
    let mut all = Partitions::new();
    for topic in reported {
        all.entry(topic.topic_id).or_default().extend(&topic.partitions);
    }
    all
}

/// Appends the records that replace a static member. The new member inherits the old one's assignment.
pub(super) fn push_replacement(records: &mut Records, group: &ConsumerGroup, old: &Member, new: &Member) {
    let id = &*group.id;
    push_member_tombstones(records, id, &old.id);
    push_member(records, id, new);
    push_target(records, id, &new.id, &group.target(&old.id));
    push_current(records, id, new);
}

impl HeartbeatContext<'_> {
    /// Appends the records that follow from the heartbeat.
    fn apply(
        &self,
        cx: &Cx<'_, '_>,
        group: &ConsumerGroup,
        records: &mut Records,
    ) -> Result<ChangeResult, GroupError> {
        let epoch = self.request.member_epoch;
        let is_join = epoch == 0;
        let reported = self.reported.as_ref();
        let mut replacement: Option<Member> = None;
        let mut replaces: Option<Arc<str>> = None;
        let known = match self.request.instance_id.as_deref() {
            None if is_join => group.members.get(&self.member),
            None => Some(group.member(&self.member)?),
            Some(instance) if is_join => match group.static_member(instance) {
                None => group.members.get(&self.member),
                Some(old) => {
                    if old.classic.is_none()
                        && old.epoch != LEAVE_GROUP_STATIC_MEMBER_EPOCH
                        && old.id != self.member
                    {
                        return Err(unreleased(&self.member, instance, &old.id));
                    }
                    let mut new = old.clone();
                    new.id = self.member.clone();
                    (new.epoch, new.previous_epoch) = (0, 0);
                    if old.id != new.id || old.epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
                        push_replacement(records, group, old, &new);
                        replaces = Some(old.id.clone());
                        replacement = Some(new);
                    }
                    Some(old)
                }
            },
            Some(instance) => Some(group.current_static_member(&self.member, instance)?),
        };
        let before = replacement.as_ref().or(known);
        if let Some(before) = before {
            before.check_epoch(epoch, reported)?;
        }
        let member = self.updated(before);
        if !member.regex.is_empty() && before.is_none_or(|before| before.regex != member.regex) {
            compile(&member.regex)?;
        }
        let change = MemberChange {
            group,
            before,
            replaces: replaces.as_ref(),
            member,
            reported,
            token: self.sender.token,
        };
        change.apply(cx, records)
    }

    /// Returns the member updated from the request.
    fn updated(&self, before: Option<&Member>) -> Member {
        let request = self.request;
        let mut member = before.cloned().unwrap_or_else(|| Member::new(self.member.clone()));
        let update = |update: &Option<Cow<'_, str>>, field: &mut Option<Arc<str>>| {
            if let Some(update) = update
                && field.as_deref() != Some(&**update)
            {
                *field = Some(Arc::from(&**update));
            }
        };
        update(&request.instance_id, &mut member.instance);
        update(&request.rack_id, &mut member.rack);
        update(&request.server_assignor, &mut member.assignor);
        if request.rebalance_timeout_ms != -1 {
            member.rebalance_timeout_ms = request.rebalance_timeout_ms;
        }
        if let Some(names) = &request.subscribed_topic_names {
            let names: SortedSet<Arc<str>> = names.iter().map(|name| Arc::from(&**name)).collect();
            if *member.topics != names {
                member.topics = Arc::new(names);
            }
        }
        if let Some(regex) = &request.subscribed_topic_regex
            && *member.regex != **regex
        {
            member.regex = Arc::from(&**regex);
        }
        if *member.client_id != *self.sender.client_id {
            member.client_id = Arc::from(self.sender.client_id);
        }
        if member.client_host.strip_prefix('/') != Some(self.sender.host) {
            member.client_host = Arc::from(format!("/{}", self.sender.host));
        }
        member.classic = None;
        member
    }
}

fn unreleased(member: &str, instance: &str, owner: &str) -> GroupError {
    let message = format!(
        "Static member {member} with instance id {instance} cannot join the group because the instance id is owned \
         by {owner} member."
    );
    GroupError::new(ErrorCode::UNRELEASED_INSTANCE_ID, message)
}
