//! Records of consumer-protocol groups, in the formats and order that Kafka 4.3 writes.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::records::group::consumer_group_current_member_assignment_value::TopicPartitions;
use wire::records::group::consumer_group_member_metadata_value::{ClassicMemberMetadata, ClassicProtocol};
use wire::records::group::consumer_group_target_assignment_member_value::TopicPartition;
use wire::records::*;
use wire::sorted::SortedSet;

use super::assignor::Partitions;
use super::reconcile::Owned;
use super::state::{ConsumerGroup, Member, ResolvedRegex};
use crate::coordinator::runtime::Records;

fn text(text: &Arc<str>) -> String {
    String::from(&**text)
}

fn push(records: &mut Records, key: &GroupKey, value: Option<&GroupValue>) {
    let key = key.encode().expect("strings from a request fit in a record key");
    let value = value.map(|value| value.encode(0).expect("strings from a request fit in a record value"));
    records.push(&key, value.as_deref());
}

fn member_key(group: &str, member: &str) -> GroupKey {
    let (group_id, member_id) = (String::from(group), String::from(member));
    GroupKey::ConsumerGroupMemberMetadata(ConsumerGroupMemberMetadataKey { group_id, member_id })
}

fn target_key(group: &str, member: &str) -> GroupKey {
    let (group_id, member_id) = (String::from(group), String::from(member));
    GroupKey::ConsumerGroupTargetAssignmentMember(ConsumerGroupTargetAssignmentMemberKey {
        group_id,
        member_id,
    })
}

fn current_key(group: &str, member: &str) -> GroupKey {
    let (group_id, member_id) = (String::from(group), String::from(member));
    let key = ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id };
    GroupKey::ConsumerGroupCurrentMemberAssignment(key)
}

fn epoch_key(group: &str) -> GroupKey {
    GroupKey::ConsumerGroupMetadata(ConsumerGroupMetadataKey { group_id: String::from(group) })
}

fn target_epoch_key(group: &str) -> GroupKey {
    let key = ConsumerGroupTargetAssignmentMetadataKey { group_id: String::from(group) };
    GroupKey::ConsumerGroupTargetAssignmentMetadata(key)
}

fn regex_key(group: &str, regex: &str) -> GroupKey {
    let key = ConsumerGroupRegularExpressionKey {
        group_id: String::from(group),
        regular_expression: String::from(regex),
    };
    GroupKey::ConsumerGroupRegularExpression(key)
}

/// Appends a member's metadata and subscription.
pub fn push_member(records: &mut Records, group: &str, member: &Member) {
    let value = ConsumerGroupMemberMetadataValue {
        instance_id: member.instance.as_ref().map(text),
        rack_id: member.rack.as_ref().map(text),
        client_id: text(&member.client_id),
        client_host: text(&member.client_host),
        subscribed_topic_names: member.topics.iter().map(text).collect(),
        subscribed_topic_regex: Some(text(&member.regex)),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        server_assignor: member.assignor.as_ref().map(text),
        classic_member_metadata: member.classic.as_ref().map(|classic| ClassicMemberMetadata {
            session_timeout_ms: classic.session_timeout_ms,
            supported_protocols: (classic.protocols.iter())
                .map(|(name, metadata)| ClassicProtocol { name: text(name), metadata: metadata.to_vec() })
                .collect(),
        }),
    };
    let value = GroupValue::ConsumerGroupMemberMetadata(value);
    push(records, &member_key(group, &member.id), Some(&value));
}

/// Appends the group epoch and metadata hash.
pub fn push_epoch(records: &mut Records, group: &str, epoch: i32, metadata_hash: i64) {
    let value = GroupValue::ConsumerGroupMetadata(ConsumerGroupMetadataValue { epoch, metadata_hash });
    push(records, &epoch_key(group), Some(&value));
}

/// Appends a member's target assignment.
pub fn push_target(records: &mut Records, group: &str, member: &str, target: &Partitions) {
    let topic_partition = |(topic_id, partitions): (&wire::Uuid, &SortedSet<i32>)| TopicPartition {
        topic_id: *topic_id,
        partitions: partitions.iter().copied().collect(),
    };
    let topic_partitions = target.iter().map(topic_partition).collect();
    let value = ConsumerGroupTargetAssignmentMemberValue { topic_partitions };
    let value = GroupValue::ConsumerGroupTargetAssignmentMember(value);
    push(records, &target_key(group, member), Some(&value));
}

/// Appends the epoch of the target assignment.
pub fn push_target_epoch(
    records: &mut Records,
    group: &str,
    assignment_epoch: i32,
    assignment_timestamp: i64,
) {
    let value = ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp };
    let value = GroupValue::ConsumerGroupTargetAssignmentMetadata(value);
    push(records, &target_epoch_key(group), Some(&value));
}

/// Appends a member's current assignment.
pub fn push_current(records: &mut Records, group: &str, member: &Member) {
    let all = |owned: &Owned| -> Vec<TopicPartitions> {
        (owned.iter())
            .map(|(topic_id, partitions)| TopicPartitions {
                topic_id: *topic_id,
                partitions: partitions.keys().copied().collect(),
                assignment_epochs: Some(partitions.values().copied().collect()),
            })
            .collect()
    };
    let value = ConsumerGroupCurrentMemberAssignmentValue {
        member_epoch: member.epoch,
        previous_member_epoch: member.previous_epoch,
        state: member.state.id(),
        assigned_partitions: all(&member.assigned),
        partitions_pending_revocation: all(&member.revoking),
    };
    let value = GroupValue::ConsumerGroupCurrentMemberAssignment(value);
    push(records, &current_key(group, &member.id), Some(&value));
}

/// Appends the topics that a regular expression resolves to.
pub fn push_regex(records: &mut Records, group: &str, regex: &str, resolved: &ResolvedRegex) {
    let value = ConsumerGroupRegularExpressionValue {
        topics: resolved.topics.iter().map(text).collect(),
        version: resolved.version,
        timestamp: resolved.timestamp_ms,
    };
    let value = GroupValue::ConsumerGroupRegularExpression(value);
    push(records, &regex_key(group, regex), Some(&value));
}

/// Appends the tombstone of a regular expression that is no longer used.
pub fn push_regex_tombstone(records: &mut Records, group: &str, regex: &str) {
    push(records, &regex_key(group, regex), None);
}

/// Appends the tombstones of a member.
pub fn push_member_tombstones(records: &mut Records, group: &str, member: &str) {
    push(records, &current_key(group, member), None);
    push(records, &target_key(group, member), None);
    push(records, &member_key(group, member), None);
}

/// Appends the tombstones of a group and everything in it.
pub fn push_group_tombstones(records: &mut Records, group: &ConsumerGroup) {
    let id = &group.id;
    for member in group.members.keys() {
        push(records, &current_key(id, member), None);
    }
    for member in group.targets.keys() {
        push(records, &target_key(id, member), None);
    }
    push(records, &target_epoch_key(id), None);
    for member in group.members.keys() {
        push(records, &member_key(id, member), None);
    }
    for regex in group.regexes.keys() {
        push(records, &regex_key(id, regex), None);
    }
    push(records, &epoch_key(id), None);
}

/// Appends the complete state of a group, for an upgrade.
pub fn push_group(records: &mut Records, group: &ConsumerGroup) {
    for member in group.members.values() {
        push_member(records, &group.id, member);
    }
    push_epoch(records, &group.id, group.epoch, group.metadata_hash);
    for (member, target) in &group.targets {
        push_target(records, &group.id, member, target);
    }
    push_target_epoch(records, &group.id, group.target_epoch, group.target_ms);
    for member in group.members.values() {
        push_current(records, &group.id, member);
    }
}

/// Appends the tombstone of a classic group.
pub fn push_classic_tombstone(records: &mut Records, group: &str) {
    let key = GroupKey::GroupMetadata(GroupMetadataKey { group: String::from(group) });
    push(records, &key, None);
}
