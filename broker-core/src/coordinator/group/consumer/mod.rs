//! Consumer-protocol groups (KIP-848): members report their subscription and owned partitions in heartbeats,
//! and the coordinator computes the assignment.
//!
//! [`state`] holds the persisted state and `heartbeat` updates it. [`assignor`] and [`reconcile`] are pure
//! functions. `compat` supports classic members, and `migration` converts groups between the two types. Follows
//! the consumer part of Kafka's `GroupMetadataManager`.
//!
//! Each call produces records, and the state changes only by replaying them. One call therefore makes at most
//! one write per group.

pub mod assignor;
mod compat;
mod heartbeat;
mod migration;
pub mod reconcile;
mod records;
pub mod state;
#[cfg(test)]
mod tests;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::messages::consumer_group_describe_response as described;
use wire::records::{GroupKey, GroupValue};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, Uuid};

use super::inspect::consumer_member_timers;
use super::responses::emit_expiry;
use super::{DeferredEvent, GroupShard};
use crate::config::{GroupSetting, NodeConfig};
use crate::coordinator::runtime::{Records, ShardCx};
use crate::event::{Event, GroupAssignment, SESSION_EXPIRED, TopicPartition};
use crate::metadata::MetadataImage;
use assignor::{Assignor, Partitions};
use reconcile::Owned;
use state::{ConsumerGroup, Member};

use heartbeat::DeferredResponse;

type Cx<'c, 'n> = ShardCx<'c, 'n, DeferredEvent>;

/// Continuation of a write to a consumer-protocol group.
#[derive(Clone, Debug)]
pub struct PendingWrite {
    group: Arc<str>,
    response: DeferredResponse,
    joined: Vec<Arc<str>>,
    left: Vec<(Arc<str>, &'static str)>,
}

pub(super) fn session_timeout(config: &NodeConfig, image: &MetadataImage, group: &str) -> Nanos {
    Nanos::from_millis(GroupSetting::SESSION_TIMEOUT.effective_ms(config, &image.configs, group).max(1) as u64)
}

/// Returns the broker's assignors, the default first.
fn assignors(config: &NodeConfig) -> Vec<Assignor> {
    let names = config.node_value(Default::default(), "group.consumer.assignors").unwrap_or("uniform,range");
    let known: Vec<Assignor> = names.split(',').filter_map(Assignor::from_config).collect();
    if known.is_empty() { alloc::vec![Assignor::Uniform, Assignor::Range] } else { known }
}

/// The consumer-protocol groups of one `__consumer_offsets` partition.
#[derive(Clone, Debug, Default)]
pub struct ConsumerGroups {
    groups: BTreeMap<Arc<str>, ConsumerGroup>,
    /// Lower bound on the earliest deadline of all groups.
    due: Option<Instant>,
}

impl ConsumerGroups {
    pub fn get(&self, group: &str) -> Option<&ConsumerGroup> {
        self.groups.get(group)
    }

    /// Iterates over the groups in id order.
    pub fn iter(&self) -> impl Iterator<Item = &ConsumerGroup> {
        self.groups.values()
    }

    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns a lower bound on the next deadline.
    pub fn deadline(&self) -> Option<Instant> {
        self.due
    }

    fn arm(&mut self, group: &str, at: Instant) {
        if let Some(group) = self.groups.get_mut(group) {
            group.transient.arm(at);
            self.due = Some(self.due.map_or(at, |due| due.min(at)));
        }
    }

    fn get_or_create(&mut self, group: &str) -> &mut ConsumerGroup {
        if !self.groups.contains_key(group) {
            let id: Arc<str> = Arc::from(group);
            self.groups.insert(id.clone(), ConsumerGroup::new(id));
        }
        self.groups.get_mut(group).expect("the group was inserted above")
    }

    /// Replays a record. Returns false if it does not belong to a consumer-protocol group.
    pub fn replay(&mut self, key: &GroupKey, value: Option<&GroupValue>) -> bool {
        macro_rules! value_of {
            ($kind:ident) => {
                match value {
                    None => None,
                    Some(GroupValue::$kind(value)) => Some(value),
                    Some(_) => return true,
                }
            };
        }
        match key {
            GroupKey::ConsumerGroupMetadata(key) => match value_of!(ConsumerGroupMetadata) {
                None => drop(self.groups.remove(&*key.group_id)),
                Some(value) => {
                    let group = self.get_or_create(&key.group_id);
                    (group.epoch, group.metadata_hash) = (value.epoch, value.metadata_hash);
                }
            },
            // Written by Kafka before 4.1, and replaced by the metadata hash since.
            GroupKey::ConsumerGroupPartitionMetadata(_) => {}
            GroupKey::ConsumerGroupMemberMetadata(key) => {
                let value = value_of!(ConsumerGroupMemberMetadata);
                if let Some(group) = self.for_replay(&key.group_id, value.is_some()) {
                    group.replay_member(&key.member_id, value);
                }
            }
            GroupKey::ConsumerGroupTargetAssignmentMetadata(key) => {
                let value = value_of!(ConsumerGroupTargetAssignmentMetadata);
                if let Some(group) = self.for_replay(&key.group_id, value.is_some()) {
                    group.target_epoch = value.map_or(0, |value| value.assignment_epoch);
                    group.target_ms = value.map_or(0, |value| value.assignment_timestamp);
                }
            }
            GroupKey::ConsumerGroupTargetAssignmentMember(key) => {
                let value = value_of!(ConsumerGroupTargetAssignmentMember);
                if let Some(group) = self.for_replay(&key.group_id, value.is_some()) {
                    group.replay_target(&key.member_id, value);
                }
            }
            GroupKey::ConsumerGroupCurrentMemberAssignment(key) => {
                let value = value_of!(ConsumerGroupCurrentMemberAssignment);
                if let Some(group) = self.for_replay(&key.group_id, value.is_some()) {
                    group.replay_current(&key.member_id, value);
                }
            }
            GroupKey::ConsumerGroupRegularExpression(key) => {
                let value = value_of!(ConsumerGroupRegularExpression);
                if let Some(group) = self.for_replay(&key.group_id, value.is_some()) {
                    replay_regex(group, &key.regular_expression, value);
                }
            }
            _ => return false,
        }
        true
    }

    fn for_replay(&mut self, group: &str, create: bool) -> Option<&mut ConsumerGroup> {
        if create { Some(self.get_or_create(group)) } else { self.groups.get_mut(group) }
    }

    /// Starts all members' session timers once loading is complete.
    pub fn on_loaded(&mut self, cx: &mut Cx<'_, '_>) {
        let now = cx.now();
        for group in self.groups.values_mut() {
            let session = session_timeout(cx.ctx.config, cx.image, &group.id);
            for member in group.members.values() {
                // Classic members also get the group's session timeout until they make contact, and a static
                // member that left temporarily must return within it.
                group.transient.sessions.insert(member.id.clone(), now + session);
                if member.state == state::MemberState::Unrevoked {
                    let until = now + Nanos::from_millis(member.rebalance_timeout_ms.max(0) as u64);
                    group.transient.revocations.insert(member.id.clone(), (member.epoch, until));
                }
            }
            group.transient.stale = true;
            group.transient.due = group.transient.next_due();
            group.transient.emitted_state = Some(group.state());
            group.transient.emitted_version = group.version;
            if !group.members.is_empty() {
                emit_assignments(cx, group);
            }
        }
        self.due = self.groups.values().filter_map(|group| group.transient.due).min();
    }

    /// Marks all groups stale after a topic change, so that their next heartbeat checks their subscribed
    /// topics.
    pub fn on_topics_changed(&mut self) {
        for group in self.groups.values_mut() {
            group.transient.stale = true;
        }
    }

    /// Records that the metadata up to `offset` has topics that regular expressions may match.
    pub fn on_topics_created(&mut self, offset: i64) {
        for group in self.groups.values_mut() {
            group.transient.new_topics_offset = offset;
        }
    }
}

fn replay_regex(
    group: &mut ConsumerGroup,
    regex: &str,
    value: Option<&wire::records::ConsumerGroupRegularExpressionValue>,
) {
    match value {
        None => drop(group.regexes.remove(regex)),
        Some(value) => {
            let topics: SortedSet<Arc<str>> =
                value.topics.iter().map(|topic| Arc::from(topic.as_str())).collect();
            let resolved = state::ResolvedRegex {
                topics: Arc::new(topics),
                version: value.version,
                timestamp_ms: value.timestamp,
            };
            group.regexes.insert(Arc::from(regex), resolved);
        }
    }
}

impl GroupShard {
    /// Writes a group's records. `pending` completes when they are committed.
    fn write_consumer(&mut self, cx: &mut Cx<'_, '_>, records: Records, pending: PendingWrite) {
        cx.write(records, DeferredEvent::Consumer(Box::new(pending)));
    }

    /// Completes a write that was committed or has failed.
    pub(super) fn on_consumer_write(
        &mut self,
        cx: &mut Cx<'_, '_>,
        pending: PendingWrite,
        result: Result<(), ErrorCode>,
    ) {
        let PendingWrite { group: id, response, joined, left } = pending;
        match result {
            Ok(()) => self.emit_consumer_events(cx, &id, &joined, &left),
            Err(_) => self.restore_timers(cx, &id),
        }
        response.complete(self, cx, &id, result);
    }

    fn emit_consumer_events(
        &mut self,
        cx: &mut Cx<'_, '_>,
        id: &Arc<str>,
        joined: &[Arc<str>],
        left: &[(Arc<str>, &'static str)],
    ) {
        for (member, reason) in left {
            let (group, member) = (id.clone(), member.clone());
            cx.event(|| Event::GroupMemberLeft { group, member, reason: Arc::from(*reason) });
        }
        let Some(group) = self.consumer.groups.get_mut(id) else { return };
        for member in joined.iter().filter_map(|member| group.members.get(member)) {
            cx.event(|| Event::GroupMemberJoined {
                group: id.clone(),
                member: member.id.clone(),
                client_id: member.client_id.clone(),
                instance: member.instance.clone(),
            });
        }
        let state = group.state();
        if group.transient.emitted_state != Some(state) {
            let (from, generation) = (group.transient.emitted_state.replace(state), group.epoch);
            cx.event(|| Event::GroupStateChanged { group: id.clone(), from, to: state, generation });
        }
        if group.transient.emitted_version != group.version {
            group.transient.emitted_version = group.version;
            emit_assignments(cx, group);
        }
    }

    /// Repairs the timers after a failed write: members that it would have removed remain, and a group that
    /// it would have created does not exist.
    fn restore_timers(&mut self, cx: &mut Cx<'_, '_>, id: &Arc<str>) {
        let Some(group) = self.consumer.groups.get_mut(id) else { return };
        if group.epoch == 0 && group.members.is_empty() {
            self.consumer.groups.remove(id);
            return;
        }
        group.transient.stale = true;
        let until = cx.now() + session_timeout(cx.ctx.config, cx.image, id);
        for member in group.members.keys() {
            group.transient.sessions.entry(member.clone()).or_insert(until);
        }
        let members = &group.members;
        group.transient.sessions.retain(|member, _| members.contains_key(member));
        self.consumer.arm(id, until);
    }

    /// Fences the members whose timers have expired.
    pub(super) fn consumer_on_timer(&mut self, cx: &mut Cx<'_, '_>) {
        let now = cx.now();
        let due: Vec<Arc<str>> = (self.consumer.groups.values())
            .filter(|group| group.transient.due.is_some_and(|at| at <= now))
            .map(|group| group.id.clone())
            .collect();
        for id in due {
            let group =
                self.consumer.groups.get_mut(&id).expect("the id was collected from the groups above");
            let session = session_timeout(cx.ctx.config, cx.image, &id);
            for member in group.members.values() {
                let first = consumer_member_timers(group, member, session).first();
                emit_expiry(cx, &member.id, first.filter(|timer| timer.deadline <= now));
            }

            let expired = take_expired(group, now);
            if !expired.is_empty() {
                self.fence(cx, &id, expired, DeferredResponse::None);
            }
            if let Some(group) = self.consumer.groups.get_mut(&id) {
                group.transient.due = group.transient.next_due();
            }
        }
        self.consumer.due = self.consumer.groups.values().filter_map(|group| group.transient.due).min();
    }
}

/// Removes the expired timers and returns their members, each with the reason.
fn take_expired(group: &mut ConsumerGroup, now: Instant) -> Vec<(Arc<str>, &'static str)> {
    let mut expired: SortedMap<Arc<str>, &'static str> = SortedMap::new();
    let members = &group.members;
    let mut take = |timers: &mut SortedMap<Arc<str>, Instant>, reason: &'static str| {
        timers.retain(|member, at| {
            if *at <= now && members.contains_key(member) {
                expired.insert(member.clone(), reason);
            }
            *at > now
        });
    };
    take(&mut group.transient.syncs, "it did not ask for its assignment in time");
    take(&mut group.transient.joins, "it did not join again in time");
    take(&mut group.transient.sessions, SESSION_EXPIRED);
    group.transient.revocations.retain(|member, (epoch, at)| {
        let is_revoking = |m: &Member| m.state == state::MemberState::Unrevoked && m.epoch == *epoch;
        if *at <= now && members.get(member).is_some_and(is_revoking) {
            expired.entry(member.clone()).or_insert("it did not give partitions up in time");
        }
        *at > now
    });
    expired.into_iter().collect()
}

/// Resolves topic ids to names, omitting deleted topics.
fn with_topic_names(image: &MetadataImage, owned: &Owned) -> Vec<TopicPartition> {
    let topic_partitions = |(id, partitions): (&Uuid, &SortedMap<i32, i32>)| {
        let name = image.topics.topic(*id).map(|topic| topic.name.clone());
        let one = |(p, topic): (i32, Arc<str>)| TopicPartition { topic, partition: p };
        let all = partitions.keys().filter_map(|p| Some((*p, name.clone()?))).map(one);
        all.collect::<Vec<_>>()
    };
    owned.iter().flat_map(topic_partitions).collect()
}

/// Returns the partitions assigned to each member.
pub(super) fn assignments(image: &MetadataImage, group: &ConsumerGroup) -> Vec<GroupAssignment> {
    let member_assignment = |m: &Member| GroupAssignment {
        member: m.id.clone(),
        client_id: m.client_id.clone(),
        partitions: with_topic_names(image, &m.assigned),
    };
    group.members.values().map(member_assignment).collect()
}

fn emit_assignments(cx: &mut Cx<'_, '_>, group: &ConsumerGroup) {
    let image = cx.image;
    cx.event(|| Event::GroupAssigned {
        group: group.id.clone(),
        generation: group.epoch,
        members: assignments(image, group),
    });
}

/// Returns the assignor that most members prefer, or the broker's default.
fn preferred_assignor<'m>(config: &NodeConfig, members: impl Iterator<Item = &'m Member>) -> Assignor {
    let mut votes: SortedMap<&Arc<str>, usize> = SortedMap::new();
    for member in members {
        if let Some(name) = &member.assignor {
            *votes.entry(name).or_default() += 1;
        }
    }
    let most = votes.values().copied().max();
    let winner =
        votes.into_iter().find(|(_, n)| Some(*n) == most).and_then(|(name, _)| Assignor::from_name(name));
    winner.unwrap_or_else(|| assignors(config)[0])
}

/// Builds one group's entry of a ConsumerGroupDescribe response.
pub(super) fn describe<'s>(
    config: &NodeConfig,
    image: &'s MetadataImage,
    group: &'s ConsumerGroup,
) -> described::DescribedGroup<'s> {
    let topic_partitions = |id: &Uuid, partitions: Vec<i32>| {
        let name = image.topics.topic(*id)?.name.as_ref();
        Some(described::TopicPartitions { topic_id: *id, topic_name: Cow::Borrowed(name), partitions })
    };
    let owned = |owned: &Owned| described::Assignment {
        topic_partitions: (owned.iter())
            .filter_map(|(id, p)| topic_partitions(id, p.keys().copied().collect()))
            .collect(),
    };
    let target = |target: &Partitions| described::Assignment {
        topic_partitions: (target.iter())
            .filter_map(|(id, p)| topic_partitions(id, p.iter().copied().collect()))
            .collect(),
    };
    let member = |m: &'s Member| described::Member {
        member_id: Cow::Borrowed(&*m.id),
        instance_id: m.instance.as_deref().map(Cow::Borrowed),
        rack_id: m.rack.as_deref().map(Cow::Borrowed),
        member_epoch: m.epoch,
        client_id: Cow::Borrowed(&*m.client_id),
        client_host: Cow::Borrowed(&*m.client_host),
        subscribed_topic_names: m.topics.iter().map(|topic| Cow::Borrowed(&**topic)).collect(),
        subscribed_topic_regex: Some(Cow::Borrowed(&*m.regex)),
        assignment: owned(&m.assigned),
        target_assignment: target(&group.target(&m.id)),
        // 0 is the classic protocol, 1 the consumer protocol.
        member_type: i8::from(m.classic.is_none()),
    };
    described::DescribedGroup {
        group_id: Cow::Borrowed(&*group.id),
        group_state: Cow::Borrowed(group.state()),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        assignor_name: Cow::Owned(preferred_assignor(config, group.members.values()).name().to_string()),
        members: group.members.values().map(member).collect(),
        ..described::DescribedGroup::default()
    }
}

impl ConsumerGroup {
    /// Checks whether this member may commit offsets in this epoch.
    ///
    /// A member of either protocol with an older epoch may commit the partitions that it has owned since that
    /// epoch, because it has not learned of the bump yet. `partitions` are those in the commit.
    pub(super) fn check_commit(
        &self,
        (member, epoch): (&str, i32),
        transactional: bool,
        version: i16,
        mut partitions: impl Iterator<Item = (Uuid, i32)>,
    ) -> Result<(), ErrorCode> {
        // A client that does not use group management may commit while the group is empty.
        if epoch < 0 && (self.members.is_empty() || transactional && member.is_empty()) {
            return Ok(());
        }
        let known = self.members.get(member).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        if !transactional && known.classic.is_none() && version < 9 {
            return Err(ErrorCode::UNSUPPORTED_VERSION);
        }
        let owned_since_epoch = |(topic, partition): (Uuid, i32)| {
            let assigned_epoch = |owned: &Owned| {
                owned.get(&topic).and_then(|topic_partitions| topic_partitions.get(&partition)).copied()
            };
            assigned_epoch(&known.assigned)
                .or_else(|| assigned_epoch(&known.revoking))
                .is_some_and(|since| since <= epoch)
        };
        match epoch == known.epoch || epoch < known.epoch && partitions.all(owned_since_epoch) {
            true => Ok(()),
            // TxnOffsetCommit has no error code for a stale member epoch.
            false if transactional => Err(ErrorCode::ILLEGAL_GENERATION),
            false => Err(known.epoch_mismatch_error()),
        }
    }

    /// Checks whether this member may fetch offsets in this epoch.
    pub(super) fn check_fetch(&self, member: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        if member.is_none() && epoch < 0 {
            return Ok(());
        }
        let known = self.members.get(member.unwrap_or("")).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        if known.epoch == epoch { Ok(()) } else { Err(known.epoch_mismatch_error()) }
    }

    /// Appends tombstones for the whole group.
    pub(super) fn push_tombstones(&self, records: &mut Records) {
        records::push_group_tombstones(records, self);
    }
}
