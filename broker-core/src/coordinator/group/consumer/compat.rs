//! Classic-protocol members in a consumer-protocol group.
//!
//! They send JoinGroup and SyncGroup as usual, but the coordinator computes the assignment. They learn of a new
//! assignment through `REBALANCE_IN_PROGRESS`, which makes them rejoin.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use rand_core::Rng as _;
use wire::framing::{decode_versioned_or_later, encode_versioned};
use wire::messages::*;
use wire::records::protocol::consumer_protocol_assignment::TopicPartition;
use wire::records::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use wire::sans_io::Nanos;
use wire::sorted::SortedSet;
use wire::{ErrorCode, Uuid};

use super::super::membership::Sender;
use super::super::rebalance::java_uuid_string;
use super::super::responses::{PendingLeave, respond_join_error, respond_sync};
use super::super::{DeferredEvent, GroupShard};
use super::assignor::Partitions;
use super::heartbeat::{DeferredResponse, MemberChange, check_size, push_replacement};
use super::migration::push_downgrade;
use super::reconcile::Owned;
use super::records::push_group_tombstones;
use super::state::*;
use super::{Cx, PendingWrite};
use crate::metadata::MetadataImage;
use crate::net::RequestToken;

/// The protocol type of consumers.
pub(super) const CONSUMER: &str = "consumer";

/// A JoinGroup waiting for its records to be committed.
#[derive(Clone, Debug)]
pub struct PendingJoin {
    token: RequestToken,
    member: Arc<str>,
    epoch: i32,
    protocol: Arc<str>,
    session_timeout_ms: i32,
    rebalance_timeout_ms: i32,
}

impl PendingJoin {
    fn new(token: RequestToken, request: &JoinGroupRequest<'_>, member: &Member, epoch: i32) -> PendingJoin {
        PendingJoin {
            token,
            member: member.id.clone(),
            epoch,
            protocol: request.protocols.first().map(|p| Arc::from(&*p.name)).unwrap_or_default(),
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: member.rebalance_timeout_ms,
        }
    }
}

/// A SyncGroup waiting for earlier writes to be committed.
#[derive(Clone, Debug)]
pub struct PendingSync {
    token: RequestToken,
    member: Arc<str>,
}

pub(super) fn millis(ms: i32) -> Nanos {
    Nanos::from_millis(ms.max(0) as u64)
}

impl PendingJoin {
    pub(super) fn complete(
        self,
        shard: &mut GroupShard,
        cx: &mut Cx<'_, '_>,
        group: &Arc<str>,
        result: Result<(), ErrorCode>,
    ) {
        if let Err(error) = result {
            return respond_join_error(cx, self.token, &self.member, error);
        }
        let now = cx.now();
        if let Some(known) = shard.consumer.groups.get_mut(group) {
            let (session, sync) =
                (now + millis(self.session_timeout_ms), now + millis(self.rebalance_timeout_ms));
            known.transient.joins.remove(&self.member);
            known.transient.sessions.insert(self.member.clone(), session);
            known.transient.syncs.insert(self.member.clone(), sync);
            shard.consumer.arm(group, session.min(sync));
        }
        let response = JoinGroupResponse {
            generation_id: self.epoch,
            protocol_type: Some(Cow::Borrowed(CONSUMER)),
            protocol_name: Some(Cow::Borrowed(&*self.protocol)),
            member_id: Cow::Borrowed(&*self.member),
            ..JoinGroupResponse::default()
        };
        cx.respond(self.token, &response);
    }
}

impl PendingSync {
    pub(super) fn complete(
        self,
        shard: &mut GroupShard,
        cx: &mut Cx<'_, '_>,
        group: &Arc<str>,
        result: Result<(), ErrorCode>,
    ) {
        let found = result.and_then(|()| {
            let known = shard.consumer.groups.get_mut(group).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
            let member = known.members.get(&self.member).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
            let classic = member.classic.as_ref().ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
            let until = cx.now() + millis(classic.session_timeout_ms);
            known.transient.syncs.remove(&self.member);
            known.transient.sessions.insert(self.member.clone(), until);
            let protocol = classic.protocols.first().map(|(name, _)| name.clone()).unwrap_or_default();
            Ok((protocol, classic_assignment(cx.image, classic, &owned_partitions(&member.assigned)), until))
        });
        let (protocol, assignment, until) = match found {
            Ok(found) => found,
            Err(error) => return respond_sync(cx, self.token, None, Err(error)),
        };
        shard.consumer.arm(group, until);
        let response = SyncGroupResponse {
            protocol_type: Some(Cow::Borrowed(CONSUMER)),
            protocol_name: Some(Cow::Borrowed(&*protocol)),
            assignment: Cow::Borrowed(&assignment),
            ..SyncGroupResponse::default()
        };
        cx.respond(self.token, &response);
    }
}

fn owned_partitions(owned: &Owned) -> Partitions {
    owned.iter().map(|(topic, p)| (*topic, p.keys().copied().collect())).collect()
}

/// Encodes an assignment for a classic member, in the version of its subscription.
pub(super) fn classic_assignment(
    image: &MetadataImage,
    classic: &ClassicMemberState,
    partitions: &Partitions,
) -> Bytes {
    let metadata = classic.protocols.first().map(|(_, metadata)| metadata.clone()).unwrap_or_default();
    let subscription_version = metadata.get(..2).map_or(0, |v| i16::from_be_bytes([v[0], v[1]]));
    let version =
        subscription_version.clamp(0, <ConsumerProtocolAssignment as wire::codec::Record>::MAX_VERSION);
    let topic_partitions = |(id, partitions): (&Uuid, &SortedSet<i32>)| {
        let topic = image.topics.topic(*id)?.name.to_string();
        Some(TopicPartition { topic, partitions: partitions.iter().copied().collect() })
    };
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: partitions.iter().filter_map(topic_partitions).collect(),
        user_data: None,
    };
    Bytes::from(
        encode_versioned(&assignment, version)
            .expect("topic names are short enough to be encoded in an assignment"),
    )
}

pub(super) fn subscription(metadata: &[u8]) -> Option<ConsumerProtocolSubscription> {
    decode_versioned_or_later::<ConsumerProtocolSubscription>(metadata)
        .ok()
        .map(|(subscription, _)| subscription)
}

impl GroupShard {
    /// Handles JoinGroup (11) for a consumer-protocol group with members. Returns true if there is no such
    /// group, so that the classic handler must take over.
    pub(in super::super) fn join_is_classic(
        &mut self,
        cx: &mut Cx<'_, '_>,
        sender: Sender<'_>,
        request: &JoinGroupRequest<'_>,
    ) -> bool {
        let Some(group) = self.consumer.get(&request.group_id) else { return true };
        if group.members.is_empty() {
            if request.member_id.is_empty() {
                let mut records = cx.records();
                push_group_tombstones(&mut records, group);
                cx.write(records, DeferredEvent::Expired);
            }
            return true;
        }
        let id = group.id.clone();
        if let Err(error) = self.join_consumer(cx, sender, request, &id) {
            respond_join_error(cx, sender.token, &request.member_id, error.error);
        }
        false
    }

    fn join_consumer(
        &mut self,
        cx: &mut Cx<'_, '_>,
        sender: Sender<'_>,
        request: &JoinGroupRequest<'_>,
        id: &Arc<str>,
    ) -> Result<(), GroupError> {
        let group = &self.consumer.groups[id];
        let unknown = request.member_id.is_empty();
        let member_id = member_id_or_random(cx, request);
        check_join(cx, group, &member_id, request)?;
        if unknown && sender.token.version >= 4 && request.group_instance_id.is_none() {
            // Since version 4, a member without an id is given one and must rejoin with it.
            respond_join_error(cx, sender.token, &member_id, ErrorCode::MEMBER_ID_REQUIRED);
            return Ok(());
        }
        let metadata = request.protocols.first().map(|p| &*p.metadata).unwrap_or_default();
        let inconsistent =
            || GroupError::new(ErrorCode::INCONSISTENT_GROUP_PROTOCOL, "malformed subscription");
        let subscribed = subscription(metadata).ok_or_else(inconsistent)?;
        let mut records = cx.records();
        let mut replaced: Option<Arc<str>> = None;
        let mut replacement: Option<Member> = None;
        let known = match request.group_instance_id.as_deref() {
            None => group.members.get(&member_id),
            Some(instance) if unknown => match group.static_member(instance) {
                None => None,
                Some(old) => {
                    let mut new = old.clone();
                    new.id = member_id.clone();
                    (new.epoch, new.previous_epoch) = (0, 0);
                    replaced = Some(old.id.clone());
                    replacement = Some(new);
                    Some(old)
                }
            },
            Some(instance) => Some(group.current_static_member(&member_id, instance)?),
        };
        let before = replacement.as_ref().or(known);
        let member = member_from_join(before, &member_id, sender, request, &subscribed);
        let mut joined = PendingJoin::new(sender.token, request, &member, group.epoch);
        let removed: Vec<Arc<str>> = replaced.iter().cloned().collect();
        if let Some(old) = &replaced
            && self.may_downgrade(cx, group, &removed)
        {
            push_downgrade(cx, group, &removed, Some((&member, old)), &mut records);
            let response = DeferredResponse::Downgraded(Some(joined));
            let left = alloc::vec![(old.clone(), REPLACED_STATIC_MEMBER)];
            self.write_consumer(
                cx,
                records,
                PendingWrite { group: id.clone(), response, joined: Vec::new(), left },
            );
            return Ok(());
        }
        if let (Some(old), Some(new)) = (known.filter(|_| replaced.is_some()), &replacement) {
            push_replacement(&mut records, group, old, new);
        }
        let is_new = !group.members.contains_key(&member_id);
        let reported = reported(cx.image, &subscribed);
        let change = MemberChange {
            group,
            before,
            replaces: replaced.as_ref(),
            member,
            reported: Some(&reported),
            token: sender.token,
        };
        let outcome = change.apply(cx, &mut records)?;
        joined.epoch = outcome.member.epoch;
        let session = millis(request.session_timeout_ms);
        self.renew_consumer_timers(cx, id, &outcome, Some(session), replaced.as_ref());
        let left = replaced.map(|old| (old, REPLACED_STATIC_MEMBER)).into_iter().collect();
        let joiners = if is_new { alloc::vec![member_id] } else { Vec::new() };
        let pending = PendingWrite {
            group: id.clone(),
            response: DeferredResponse::Join(joined),
            joined: joiners,
            left,
        };
        self.write_consumer(cx, records, pending);
        Ok(())
    }

    /// Handles SyncGroup (14) for a consumer-protocol group. Returns true if there is no such group.
    pub(in super::super) fn sync_is_classic(
        &mut self,
        cx: &mut Cx<'_, '_>,
        token: RequestToken,
        request: &SyncGroupRequest<'_>,
    ) -> bool {
        let Some(group) = self.consumer.get(&request.group_id) else { return true };
        let id = group.id.clone();
        let instance = request.group_instance_id.as_deref();
        let checked =
            check_classic(group, &request.member_id, instance, request.generation_id).and_then(|member| {
                let classic = member.classic.as_ref().expect("check_classic returns only classic members");
                let protocol = classic.protocols.first().map(|(name, _)| &**name).unwrap_or("");
                if request.protocol_type.as_deref().is_some_and(|name| name != CONSUMER)
                    || request.protocol_name.as_deref().is_some_and(|name| name != protocol)
                {
                    return Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
                }
                // A member with partitions to revoke first receives its reduced assignment, and rejoins
                // afterwards.
                let behind = group.target_epoch > member.epoch && member.state != MemberState::Unrevoked;
                Ok((member.id.clone(), behind.then_some(member.rebalance_timeout_ms)))
            });
        match checked {
            Err(error) => respond_sync(cx, token, None, Err(error)),
            Ok((member, Some(timeout_ms))) => {
                self.await_join(cx, &id, &member, timeout_ms);
                respond_sync(cx, token, None, Err(ErrorCode::REBALANCE_IN_PROGRESS));
            }
            Ok((member, None)) => {
                let response = DeferredResponse::Sync(PendingSync { token, member });
                let pending = PendingWrite { group: id, response, joined: Vec::new(), left: Vec::new() };
                let none = cx.records();
                self.write_consumer(cx, none, pending);
            }
        }
        false
    }

    /// Handles Heartbeat (12) for a consumer-protocol group. Returns the error code, or `None` if there is no
    /// such group.
    pub(in super::super) fn consumer_classic_heartbeat(
        &mut self,
        cx: &mut Cx<'_, '_>,
        request: &HeartbeatRequest<'_>,
    ) -> Option<ErrorCode> {
        let group = self.consumer.get(&request.group_id)?;
        let id = group.id.clone();
        let instance = request.group_instance_id.as_deref();
        let member = match check_classic(group, &request.member_id, instance, request.generation_id) {
            Ok(member) => member,
            Err(error) => return Some(error),
        };
        let classic = member.classic.as_ref().expect("check_classic returns only classic members");
        let is_blocked = || {
            (group.target(&member.id).iter()).any(|(topic, partitions)| {
                let others =
                    |p: &i32| group.owners.get(&(*topic, *p)).is_some_and(|owner| *owner != member.id);
                partitions.iter().any(others)
            })
        };
        let behind = member.epoch < group.target_epoch
            || member.state == MemberState::Unrevoked
            || member.state == MemberState::Unreleased && !is_blocked();
        let (member_id, timeout_ms) = (member.id.clone(), member.rebalance_timeout_ms);
        let until = cx.now() + millis(classic.session_timeout_ms);
        if let Some(group) = self.consumer.groups.get_mut(&id) {
            group.transient.sessions.insert(member_id.clone(), until);
        }
        self.consumer.arm(&id, until);
        if behind {
            self.await_join(cx, &id, &member_id, timeout_ms);
            return Some(ErrorCode::REBALANCE_IN_PROGRESS);
        }
        Some(ErrorCode::NONE)
    }

    fn await_join(&mut self, cx: &Cx<'_, '_>, group: &Arc<str>, member: &Arc<str>, timeout_ms: i32) {
        let until = cx.now() + millis(timeout_ms);
        if let Some(known) = self.consumer.groups.get_mut(group) {
            known.transient.joins.entry(member.clone()).or_insert(until);
        }
        self.consumer.arm(group, until);
    }

    /// Handles LeaveGroup (13) for a consumer-protocol group. Returns true if there is no such group.
    pub(in super::super) fn leave_is_classic(
        &mut self,
        cx: &mut Cx<'_, '_>,
        token: RequestToken,
        request: &LeaveGroupRequest<'_>,
    ) -> bool {
        let Some(group) = self.consumer.get(&request.group_id) else { return true };
        let id = group.id.clone();
        let identities: Vec<(&str, Option<&str>)> = match token.version {
            ..3 => alloc::vec![(&*request.member_id, None)],
            _ => request.members.iter().map(|m| (&*m.member_id, m.group_instance_id.as_deref())).collect(),
        };
        let mut removed: Vec<(Arc<str>, &'static str)> = Vec::new();
        let mut members = Vec::new();
        for (member, instance) in identities {
            let found = match instance {
                None => group.member(member),
                Some(instance) if member.is_empty() => {
                    let unknown =
                        || GroupError::new(ErrorCode::UNKNOWN_MEMBER_ID, "the instance id is unknown");
                    group.static_member(instance).ok_or_else(unknown)
                }
                Some(instance) => group.current_static_member(member, instance),
            };
            let found = found.map_err(|refusal| refusal.error);
            let error = found.as_ref().err().copied().unwrap_or(ErrorCode::NONE);
            let name = found.as_ref().map_or(member, |m| &*m.id);
            members.push((name.to_string(), instance.map(ToString::to_string), error));
            if let Ok(found) = found
                && !removed.iter().any(|(id, _)| *id == found.id)
            {
                removed.push((found.id.clone(), "the member left"));
            }
        }
        let left = PendingLeave { token, members };
        match removed.is_empty() {
            true => left.respond_after_commit(cx),
            false => self.fence(cx, &id, removed, DeferredResponse::Leave(left)),
        }
        false
    }
}

/// Reason reported when a static member is replaced.
const REPLACED_STATIC_MEMBER: &str = "another one with its instance id took its place";

fn check_join(
    cx: &Cx<'_, '_>,
    group: &ConsumerGroup,
    member: &str,
    request: &JoinGroupRequest<'_>,
) -> Result<(), GroupError> {
    let limit = |name: &str| cx.ctx.config.static_number(name);
    let session = i64::from(request.session_timeout_ms);
    let allowed = limit("group.min.session.timeout.ms")..=limit("group.max.session.timeout.ms");
    if !allowed.contains(&session) {
        return Err(GroupError::new(
            ErrorCode::INVALID_SESSION_TIMEOUT,
            "the session timeout is out of bounds",
        ));
    }
    check_size(cx, group, member)?;
    let all_support = |name: &str| {
        let classic = group.members.values().filter(|m| *m.id != *member).filter_map(|m| m.classic.as_ref());
        classic.into_iter().all(|classic| classic.protocols.iter().any(|(known, _)| **known == *name))
    };
    let supported =
        *request.protocol_type == *CONSUMER && request.protocols.iter().any(|p| all_support(&p.name));
    if !supported {
        let message = format!("Member {member}'s protocols are not supported.");
        return Err(GroupError::new(ErrorCode::INCONSISTENT_GROUP_PROTOCOL, message));
    }
    Ok(())
}

/// Returns the member updated from its JoinGroup request.
fn member_from_join(
    before: Option<&Member>,
    id: &Arc<str>,
    sender: Sender<'_>,
    request: &JoinGroupRequest<'_>,
    subscribed: &ConsumerProtocolSubscription,
) -> Member {
    let mut member = before.cloned().unwrap_or_else(|| Member::new(id.clone()));
    if let Some(instance) = request.group_instance_id.as_deref() {
        member.instance = Some(Arc::from(instance));
    }
    if let Some(rack) = subscribed.rack_id.as_deref().filter(|rack| !rack.is_empty()) {
        member.rack = Some(Arc::from(rack));
    }
    let timeout =
        if sender.token.version >= 1 { request.rebalance_timeout_ms } else { request.session_timeout_ms };
    if timeout != -1 {
        member.rebalance_timeout_ms = timeout;
    }
    let names: SortedSet<Arc<str>> =
        subscribed.topics.iter().map(|topic| Arc::from(topic.as_str())).collect();
    if *member.topics != names {
        member.topics = Arc::new(names);
    }
    member.regex = Arc::from("");
    member.assignor = None;
    member.client_id = Arc::from(sender.client_id);
    member.client_host = Arc::from(format!("/{}", sender.host));
    let protocols = (request.protocols.iter())
        .map(|p| (Arc::from(&*p.name), Bytes::copy_from_slice(&p.metadata)))
        .collect();
    member.classic = Some(ClassicMemberState { session_timeout_ms: request.session_timeout_ms, protocols });
    member
}

/// Returns the owned partitions that a subscription reports.
fn reported(image: &MetadataImage, subscribed: &ConsumerProtocolSubscription) -> Partitions {
    let mut all = Partitions::new();
    for topic in &subscribed.owned_partitions {
        if let Some(id) = image.topics.id_of(&topic.topic) {
            all.entry(id).or_default().extend(&topic.partitions);
        }
    }
    all
}

/// Looks up a classic member and checks that `generation` is its epoch.
fn check_classic<'g>(
    group: &'g ConsumerGroup,
    member: &str,
    instance: Option<&str>,
    generation: i32,
) -> Result<&'g Member, ErrorCode> {
    let known = match instance {
        None => group.member(member),
        Some(instance) => group.current_static_member(member, instance),
    };
    let known = known.map_err(|error| error.error)?;
    if known.classic.is_none() {
        return Err(ErrorCode::UNKNOWN_MEMBER_ID);
    }
    if known.epoch != generation {
        return Err(ErrorCode::ILLEGAL_GENERATION);
    }
    Ok(known)
}

/// Returns the id of a joining member, generating a random one if it has none.
fn member_id_or_random(cx: &mut Cx<'_, '_>, request: &JoinGroupRequest<'_>) -> Arc<str> {
    if !request.member_id.is_empty() {
        return Arc::from(&*request.member_id);
    }
    let mut bytes = [0; 16];
    cx.ctx.rng.fill_bytes(&mut bytes);
    Arc::from(java_uuid_string(&Uuid::from_random(bytes)))
}
