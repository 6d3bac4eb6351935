//! Migration of a group between the classic protocol and the consumer protocol.
//!
//! A classic group is upgraded when the first member joins with ConsumerGroupHeartbeat, and downgraded when
//! the last such member leaves (`group.consumer.migration.policy`). In between, members of both protocols
//! share the group.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::ErrorCode;
use wire::framing::decode_versioned_or_later;
use wire::records::group::group_metadata_value::MemberMetadata;
use wire::records::{ConsumerProtocolAssignment, GroupKey, GroupMetadataKey, GroupMetadataValue, GroupValue};
use wire::sorted::SortedMap;

use super::super::GroupShard;
use super::super::classic::ClassicGroup;
use super::Cx;
use super::assignor::Partitions;
use super::compat::{CONSUMER, PendingJoin, classic_assignment, millis, subscription};
use super::records::push_group_tombstones;
use super::state::*;
use crate::coordinator::runtime::Records;

/// Returns a group's classic members, each with its session timeout in milliseconds.
pub(super) fn classic_sessions(group: &ConsumerGroup) -> Vec<(Arc<str>, i32)> {
    let session = |m: &Member| Some((m.id.clone(), m.classic.as_ref()?.session_timeout_ms));
    group.members.values().filter_map(session).collect()
}

fn policy_allows(cx: &Cx<'_, '_>, direction: &str) -> bool {
    let policy = cx.ctx.config.node_value(Default::default(), "group.consumer.migration.policy");
    let policy = policy.unwrap_or("bidirectional").trim();
    policy.eq_ignore_ascii_case("bidirectional") || policy.eq_ignore_ascii_case(direction)
}

/// Converts a classic group into a consumer-protocol group, if that is allowed.
pub(super) fn upgrade(cx: &Cx<'_, '_>, classic: &ClassicGroup) -> Result<ConsumerGroup, GroupError> {
    let limit = cx.ctx.config.static_number("group.consumer.max.size");
    let consumers = classic.protocol_type.as_deref() == Some(CONSUMER);
    if !policy_allows(cx, "upgrade") || !consumers || classic.members.len() as i64 > limit {
        let message = format!("Group {} is not a consumer group.", classic.id);
        return Err(GroupError::new(ErrorCode::GROUP_ID_NOT_FOUND, message));
    }
    let mut group = ConsumerGroup::new(classic.id.clone());
    (group.epoch, group.target_epoch) = (classic.generation, classic.generation);
    let protocol = classic.protocol.clone().or_else(|| classic.select_protocol()).unwrap_or_default();
    for member in classic.members.values() {
        let malformed = || {
            let message = format!(
                "Cannot upgrade the classic group {} to consumer group because the embedded consumer protocol is \
                 malformed.",
                classic.id
            );
            GroupError::new(ErrorCode::GROUP_ID_NOT_FOUND, message)
        };
        let subscribed = subscription(&member.metadata(&protocol)).ok_or_else(malformed)?;
        let current = match member.assignment.is_empty() {
            true => ConsumerProtocolAssignment::default(),
            false => decode_versioned_or_later(&member.assignment).map_err(|_| malformed())?.0,
        };
        let mut target = Partitions::new();
        for topic in &current.assigned_partitions {
            if let Some(id) = cx.image.topics.id_of(&topic.topic) {
                // A partition gets one owner, even if the leader assigned it twice.
                let free = topic.partitions.iter().filter(|p| !group.owners.contains_key(&(id, **p)));
                target.entry(id).or_default().extend(free);
            }
        }
        let mut new = Member::new(member.id.clone());
        new.instance = member.instance.clone();
        new.rack = subscribed.rack_id.as_deref().map(Arc::from);
        new.client_id = member.client_id.clone();
        new.client_host = member.client_host.clone();
        new.topics = Arc::new(subscribed.topics.iter().map(|topic| Arc::from(topic.as_str())).collect());
        new.rebalance_timeout_ms = member.rebalance_timeout_ms;
        (new.epoch, new.previous_epoch) = (classic.generation, classic.generation);
        for (topic, partitions) in &target {
            let since = partitions.iter().map(|p| (*p, classic.generation)).collect();
            new.assigned.insert(*topic, since);
            group.owners.extend(partitions.iter().map(|p| ((*topic, *p), new.id.clone())));
        }
        let protocols = member.protocols.clone();
        new.classic = Some(ClassicMemberState { session_timeout_ms: member.session_timeout_ms, protocols });
        if let Some(instance) = &new.instance {
            group.static_members.insert(instance.clone(), new.id.clone());
        }
        group.targets.insert(new.id.clone(), Arc::new(target));
        group.members.insert(new.id.clone(), new);
    }
    Ok(group)
}

/// Appends the records that downgrade a group to the classic protocol, omitting the `leaving` members.
pub(super) fn push_downgrade(
    cx: &Cx<'_, '_>,
    group: &ConsumerGroup,
    leaving: &[Arc<str>],
    joining: Option<(&Member, &Arc<str>)>,
    records: &mut Records,
) {
    push_group_tombstones(records, group);
    let remaining = group.members.values().filter(|m| !leaving.contains(&m.id)).map(|m| (m, &m.id));
    // A member that replaces a static member inherits its target.
    let all: Vec<(&Member, &Arc<str>)> = remaining.chain(joining).collect();
    let parts = || all.iter().filter_map(|(m, target)| Some((*m, m.classic.as_ref()?, *target)));
    let mut support_counts: SortedMap<&Arc<str>, usize> = SortedMap::new();
    for (_, classic, _) in parts() {
        for (name, _) in &classic.protocols {
            *support_counts.entry(name).or_default() += 1;
        }
    }
    let supported_by_all = |name: &&Arc<str>| support_counts.get(name) == Some(&all.len());
    let first = parts().next().map(|(_, classic, _)| classic);
    let protocol = first.and_then(|c| c.protocols.iter().map(|(name, _)| name).find(supported_by_all));
    let protocol: Arc<str> = protocol.cloned().unwrap_or_default();
    let to_string = |to_string: &Arc<str>| String::from(&**to_string);
    let members = parts().map(|(m, classic, target)| MemberMetadata {
        member_id: to_string(&m.id),
        group_instance_id: m.instance.as_ref().map(to_string),
        client_id: to_string(&m.client_id),
        client_host: to_string(&m.client_host),
        rebalance_timeout: m.rebalance_timeout_ms,
        session_timeout: classic.session_timeout_ms,
        subscription: (classic.protocols.iter())
            .find(|(name, _)| *name == protocol)
            .map_or_else(Vec::new, |(_, metadata)| metadata.to_vec()),
        assignment: classic_assignment(cx.image, classic, &group.target(target)).to_vec(),
    });
    let members: Vec<MemberMetadata> = members.collect();
    let value = GroupValue::GroupMetadata(GroupMetadataValue {
        protocol_type: CONSUMER.to_string(),
        generation: group.epoch,
        protocol: Some(to_string(&protocol)),
        leader: members.first().map(|m| m.member_id.clone()),
        current_state_timestamp: cx.now_ms(),
        members,
    });
    let key = GroupKey::GroupMetadata(GroupMetadataKey { group: to_string(&group.id) });
    let (Ok(key), Ok(value)) = (key.encode(), value.encode(3)) else {
        unreachable!("strings from a request are short enough to be encoded in a record");
    };
    records.push(&key, Some(&value));
}

impl GroupShard {
    /// Returns true if the group is downgraded to the classic protocol when these members leave.
    pub(super) fn may_downgrade(&self, cx: &Cx<'_, '_>, group: &ConsumerGroup, leaving: &[Arc<str>]) -> bool {
        let remaining = group.members.len().saturating_sub(leaving.len()) as i64;
        group.only_classic_without(leaving)
            && policy_allows(cx, "downgrade")
            && remaining <= cx.ctx.config.static_number("group.max.size")
    }

    /// Starts the session timers of the members of a group that was just upgraded.
    pub(super) fn start_sessions(&mut self, cx: &Cx<'_, '_>, id: &Arc<str>, members: Vec<(Arc<str>, i32)>) {
        for (member, timeout_ms) in members {
            let until = cx.now() + millis(timeout_ms);
            self.consumer.get_or_create(id).transient.sessions.insert(member, until);
            self.consumer.arm(id, until);
        }
    }

    /// Completes a downgrade. The classic group rebalances, unless the downgrade came from replacing a static
    /// member.
    pub(super) fn on_downgraded(
        &mut self,
        cx: &mut Cx<'_, '_>,
        group: &Arc<str>,
        joined: Option<PendingJoin>,
        result: Result<(), ErrorCode>,
    ) {
        self.classic.on_downgraded(cx, group, joined.is_none());
        if let Some(joined) = joined {
            joined.complete(self, cx, group, result);
        }
    }
}
