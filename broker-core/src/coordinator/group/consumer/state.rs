//! Persisted state of a consumer-protocol group, and its queries.
//!
//! Follows Kafka's `ConsumerGroup`, `ConsumerGroupMember` and the replay methods of `GroupMetadataManager`.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::records::group::consumer_group_current_member_assignment_value as current;
use wire::records::{
    ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataValue,
    ConsumerGroupTargetAssignmentMemberValue,
};
use wire::sans_io::Instant;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, Uuid};

use super::assignor::Partitions;
use super::reconcile::Owned;
use crate::metadata::MetadataImage;

/// Member epoch of a static member that has left temporarily.
pub const LEAVE_GROUP_STATIC_MEMBER_EPOCH: i32 = -2;
/// Member epoch of a member that is leaving.
pub const LEAVE_GROUP_MEMBER_EPOCH: i32 = -1;

pub type TopicNames = Arc<SortedSet<Arc<str>>>;

/// Reconciliation state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// The member has its whole target assignment.
    Stable,
    /// The member must revoke partitions first.
    Unrevoked,
    /// Other members have not released some of its target partitions yet.
    Unreleased,
}

impl MemberState {
    /// Returns the value stored in records.
    pub fn id(self) -> i8 {
        match self {
            MemberState::Stable => 0,
            MemberState::Unrevoked => 1,
            MemberState::Unreleased => 2,
        }
    }

    fn from_id(id: i8) -> MemberState {
        match id {
            1 => MemberState::Unrevoked,
            2 => MemberState::Unreleased,
            _ => MemberState::Stable,
        }
    }
}

/// Additional state of a member that uses the classic protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicMemberState {
    pub session_timeout_ms: i32,
    /// Supported assignors, each with the subscription in that assignor's format.
    pub protocols: Vec<(Arc<str>, Bytes)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: Arc<str>,
    /// `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// `client.rack`.
    pub rack: Option<Arc<str>>,
    pub client_id: Arc<str>,
    /// Client address, with a leading slash as Java formats it.
    pub client_host: Arc<str>,
    /// Topics subscribed by name.
    pub topics: TopicNames,
    /// Subscribed regular expression; empty if there is none.
    pub regex: Arc<str>,
    /// Maximum time to revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// Preferred server-side assignor.
    pub assignor: Option<Arc<str>>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMemberState>,
    pub epoch: i32,
    /// Still accepted, because the response with the new epoch may have been lost.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: Owned,
    /// Partitions that the member owns and must revoke.
    pub revoking: Owned,
}

impl Member {
    pub fn new(id: Arc<str>) -> Member {
        Member {
            id,
            instance: None,
            rack: None,
            client_id: Arc::from(""),
            client_host: Arc::from(""),
            topics: TopicNames::default(),
            regex: Arc::from(""),
            rebalance_timeout_ms: -1,
            assignor: None,
            classic: None,
            epoch: 0,
            previous_epoch: 0,
            state: MemberState::Stable,
            assigned: Owned::new(),
            revoking: Owned::new(),
        }
    }

    /// Returns true if the member has its whole target assignment in `epoch`.
    pub fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.state == MemberState::Stable && self.epoch == epoch
    }

    /// Returns the error for a request with the wrong epoch, which differs between the protocols.
    pub fn epoch_mismatch_error(&self) -> ErrorCode {
        match self.classic {
            None => ErrorCode::STALE_MEMBER_EPOCH,
            Some(_) => ErrorCode::ILLEGAL_GENERATION,
        }
    }

    /// Returns true if the persisted fields other than the assignment are equal.
    pub fn same_metadata(&self, other: &Member) -> bool {
        self.instance == other.instance
            && self.rack == other.rack
            && self.client_id == other.client_id
            && self.client_host == other.client_host
            && self.topics == other.topics
            && self.regex == other.regex
            && self.rebalance_timeout_ms == other.rebalance_timeout_ms
            && self.assignor == other.assignor
            && self.classic == other.classic
    }

    /// Returns true if the assignment, epochs and state are equal.
    pub fn same_assignment(&self, other: &Member) -> bool {
        self.epoch == other.epoch
            && self.previous_epoch == other.previous_epoch
            && self.state == other.state
            && self.assigned == other.assigned
            && self.revoking == other.revoking
    }

    /// Validates the epoch in a request. Epoch 0 means joining or rejoining.
    pub fn check_epoch(&self, epoch: i32, reported: Option<&Partitions>) -> Result<(), GroupError> {
        let fenced = |comparison: &str| {
            let known = self.epoch;
            GroupError::new(
                ErrorCode::FENCED_MEMBER_EPOCH,
                alloc::format!(
                    "The consumer group member has a {comparison} member epoch ({epoch}) than the one known by the group \
                     coordinator ({known}). The member must abandon all its partitions and rejoin."
                ),
            )
        };
        if epoch > self.epoch {
            return Err(fenced("greater"));
        }
        if epoch == 0 || epoch == self.epoch {
            return Ok(());
        }
        // The response with the new epoch may have been lost.
        let owns_only_assigned = |reported: &Partitions| {
            (reported.iter()).all(|(topic, partitions)| {
                let assigned = self.assigned.get(topic);
                partitions.iter().all(|p| assigned.is_some_and(|assigned| assigned.contains_key(p)))
            })
        };
        if epoch == self.previous_epoch && reported.is_some_and(owns_only_assigned) {
            return Ok(());
        }
        Err(fenced("smaller"))
    }
}

/// Kafka's error code and message for a rejected request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupError {
    pub error: ErrorCode,
    pub message: alloc::string::String,
}

impl GroupError {
    pub fn new(error: ErrorCode, message: impl Into<alloc::string::String>) -> GroupError {
        GroupError { error, message: message.into() }
    }
}

/// The topics that a regular expression matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedRegex {
    pub topics: TopicNames,
    /// Metadata offset at which the expression was resolved.
    pub version: i64,
    /// Wall-clock time at which it was resolved, in milliseconds.
    pub timestamp_ms: i64,
}

/// Group state that is not persisted: timers, and the last emitted events.
#[derive(Clone, Debug, Default)]
pub struct TransientState {
    /// Session deadline of each member.
    pub sessions: SortedMap<Arc<str>, Instant>,
    /// Member epoch and revocation deadline of each member that must revoke partitions.
    pub revocations: SortedMap<Arc<str>, (i32, Instant)>,
    /// Deadline by which each classic member must send JoinGroup.
    pub joins: SortedMap<Arc<str>, Instant>,
    /// Deadline by which each classic member must send SyncGroup.
    pub syncs: SortedMap<Arc<str>, Instant>,
    /// Topics may have changed since the metadata hash was computed.
    pub stale: bool,
    /// Offset of the last metadata that created topics.
    pub new_topics_offset: i64,
    /// Lower bound on the earliest of these deadlines.
    pub due: Option<Instant>,
    /// Group state in the last emitted event.
    pub emitted_state: Option<&'static str>,
    /// Assignment version in the last emitted event.
    pub emitted_version: u64,
}

impl TransientState {
    /// Computes the exact next deadline.
    pub fn next_due(&self) -> Option<Instant> {
        let timers =
            [&self.sessions, &self.joins, &self.syncs].into_iter().flat_map(SortedMap::values).copied();
        timers.chain(self.revocations.values().map(|(_, at)| *at)).min()
    }

    /// Moves the deadline to `at` if that is earlier.
    pub fn arm(&mut self, at: Instant) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    /// Cancels all timers of a member.
    pub fn cancel_timers(&mut self, member: &str) {
        self.sessions.remove(member);
        self.revocations.remove(member);
        self.joins.remove(member);
        self.syncs.remove(member);
    }
}

/// A group that uses the consumer protocol.
#[derive(Clone, Debug)]
pub struct ConsumerGroup {
    pub id: Arc<str>,
    /// Group epoch, bumped whenever the target must be recomputed.
    pub epoch: i32,
    /// Hash of the subscribed topics' metadata.
    pub metadata_hash: i64,
    pub members: SortedMap<Arc<str>, Member>,
    /// Current member id of each `group.instance.id`.
    pub static_members: SortedMap<Arc<str>, Arc<str>>,
    /// The group epoch of the target assignment.
    pub target_epoch: i32,
    /// Wall-clock time at which the target was computed, in milliseconds; 0 if never.
    pub target_ms: i64,
    /// Target assignment of each member.
    pub targets: SortedMap<Arc<str>, Arc<Partitions>>,
    /// Owner of each partition, including partitions pending revocation.
    pub owners: SortedMap<(Uuid, i32), Arc<str>>,
    /// Resolved regular expressions of the members.
    pub regexes: SortedMap<Arc<str>, ResolvedRegex>,
    /// Incremented whenever a member's current assignment changes.
    pub version: u64,
    pub transient: TransientState,
}

impl ConsumerGroup {
    pub fn new(id: Arc<str>) -> ConsumerGroup {
        ConsumerGroup {
            id,
            epoch: 0,
            metadata_hash: 0,
            members: SortedMap::new(),
            static_members: SortedMap::new(),
            target_epoch: 0,
            target_ms: 0,
            targets: SortedMap::new(),
            owners: SortedMap::new(),
            regexes: SortedMap::new(),
            version: 0,
            transient: TransientState::default(),
        }
    }

    // --- queries

    /// Returns Kafka's name of the group state.
    pub fn state(&self) -> &'static str {
        if self.members.is_empty() {
            "Empty"
        } else if self.epoch > self.target_epoch {
            "Assigning"
        } else if self.members.values().all(|m| m.is_reconciled_to(self.target_epoch)) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Returns the next group epoch. Kafka starts at 2, so that a member's first epoch differs from those of
    /// a group that was never assigned.
    pub fn next_epoch(&self) -> i32 {
        self.epoch.max(1) + 1
    }

    /// Looks up a member, failing with UNKNOWN_MEMBER_ID.
    pub fn member(&self, id: &str) -> Result<&Member, GroupError> {
        self.members.get(id).ok_or_else(|| {
            let message = alloc::format!("Member {id} is not a member of group {}.", self.id);
            GroupError::new(ErrorCode::UNKNOWN_MEMBER_ID, message)
        })
    }

    /// Looks up a member by `group.instance.id`.
    pub fn static_member(&self, instance: &str) -> Option<&Member> {
        self.members.get(self.static_members.get(instance)?)
    }

    /// Looks up a static member, failing unless `id` is its current member id.
    pub fn current_static_member(&self, id: &str, instance: &str) -> Result<&Member, GroupError> {
        let member = self.static_member(instance).ok_or_else(|| {
            let message = alloc::format!("Instance id {instance} is unknown.");
            GroupError::new(ErrorCode::UNKNOWN_MEMBER_ID, message)
        })?;
        if *member.id != *id {
            let message = alloc::format!(
                "Static member {id} with instance id {instance} was fenced by member {}.",
                member.id
            );
            return Err(GroupError::new(ErrorCode::FENCED_INSTANCE_ID, message));
        }
        Ok(member)
    }

    /// Returns a member's target assignment.
    pub fn target(&self, member: &str) -> Arc<Partitions> {
        self.targets.get(member).cloned().unwrap_or_default()
    }

    /// Returns true if any member subscribes to `topic`.
    pub fn is_subscribed_to(&self, topic: &str) -> bool {
        self.members.values().any(|member| {
            let resolved = self.regexes.get(&member.regex).filter(|_| !member.regex.is_empty());
            member.topics.contains(topic) || resolved.is_some_and(|r| r.topics.contains(topic))
        })
    }

    /// Returns true if members remain without `leaving`, and all of them use the classic protocol.
    pub fn only_classic_without(&self, leaving: &[Arc<str>]) -> bool {
        let mut others = self.members.values().filter(|m| !leaving.contains(&m.id)).peekable();
        others.peek().is_some() && others.all(|m| m.classic.is_some())
    }

    /// Panics if the group's state is inconsistent, which no log content may cause.
    pub fn check_invariants(&self) {
        let id = &self.id;
        let is_member = |member: &Arc<str>| self.members.contains_key(member);
        assert!(self.static_members.values().all(is_member), "{id}: every instance id must map to a member");
        let owned_count = |member: &Member| -> usize {
            member.assigned.values().chain(member.revoking.values()).map(SortedMap::len).sum()
        };
        let owned_count: usize = self.members.values().map(owned_count).sum();
        assert!(
            self.owners.len() <= owned_count,
            "{id}: only partitions that a member holds may have an owner"
        );
    }

    // --- replay

    /// Replays a member's metadata record; `None` is its tombstone.
    pub fn replay_member(&mut self, id: &str, value: Option<&ConsumerGroupMemberMetadataValue>) {
        let Some(value) = value else {
            if let Some(removed) = self.members.remove(id) {
                self.release(&removed);
                self.version += 1;
                if let Some(instance) = &removed.instance
                    && self.static_members.get(instance).is_some_and(|known| **known == *id)
                {
                    self.static_members.remove(instance);
                }
            }
            return;
        };
        let text = |text: &alloc::string::String| Arc::<str>::from(text.as_str());
        let topics: SortedSet<Arc<str>> = value.subscribed_topic_names.iter().map(text).collect();
        let topics = self.shared_names(topics);
        let member = self.member_mut(id);
        member.instance = value.instance_id.as_ref().map(text);
        member.rack = value.rack_id.as_ref().map(text);
        member.client_id = text(&value.client_id);
        member.client_host = text(&value.client_host);
        member.topics = topics;
        member.regex = value.subscribed_topic_regex.as_ref().map(text).unwrap_or_default();
        member.rebalance_timeout_ms = value.rebalance_timeout_ms;
        member.assignor = value.server_assignor.as_ref().map(text);
        member.classic = value.classic_member_metadata.as_ref().map(|classic| ClassicMemberState {
            session_timeout_ms: classic.session_timeout_ms,
            protocols: (classic.supported_protocols.iter())
                .map(|p| (text(&p.name), Bytes::copy_from_slice(&p.metadata)))
                .collect(),
        });
        let (instance, id) = (member.instance.clone(), member.id.clone());
        if let Some(instance) = instance {
            self.static_members.insert(instance, id);
        }
    }

    /// Returns a shared set, so that members with the same subscription use one allocation.
    fn shared_names(&self, names: SortedSet<Arc<str>>) -> TopicNames {
        let shared = self.members.values().map(|m| &m.topics).find(|topics| ***topics == names);
        shared.cloned().unwrap_or_else(|| Arc::new(names))
    }

    fn member_mut(&mut self, id: &str) -> &mut Member {
        if !self.members.contains_key(id) {
            let id: Arc<str> = Arc::from(id);
            self.members.insert(id.clone(), Member::new(id));
        }
        self.members.get_mut(id).expect("the member was inserted above")
    }

    /// Replays a member's target assignment.
    pub fn replay_target(&mut self, id: &str, value: Option<&ConsumerGroupTargetAssignmentMemberValue>) {
        let Some(value) = value else {
            self.targets.remove(id);
            return;
        };
        let topic_entry =
            |t: &wire::records::group::consumer_group_target_assignment_member_value::TopicPartition| {
                (t.topic_id, t.partitions.iter().copied().collect::<SortedSet<i32>>())
            };
        let target = value.topic_partitions.iter().map(topic_entry).collect();
        let id = self.members.get_key_value(id).map_or_else(|| Arc::from(id), |(id, _)| id.clone());
        self.targets.insert(id, Arc::new(target));
    }

    /// Replays a member's current assignment. A tombstone resets it.
    pub fn replay_current(&mut self, id: &str, value: Option<&ConsumerGroupCurrentMemberAssignmentValue>) {
        if value.is_none() && !self.members.contains_key(id) {
            return;
        }
        let before = self.member_mut(id).clone();
        self.release(&before);
        let member = self.members.get_mut(id).expect("member_mut inserted the member above");
        match value {
            None => {
                (member.epoch, member.previous_epoch, member.state) =
                    (LEAVE_GROUP_MEMBER_EPOCH, LEAVE_GROUP_MEMBER_EPOCH, MemberState::Stable);
                (member.assigned, member.revoking) = (Owned::new(), Owned::new());
            }
            Some(value) => {
                member.epoch = value.member_epoch;
                member.previous_epoch = value.previous_member_epoch;
                member.state = MemberState::from_id(value.state);
                member.assigned = owned(&value.assigned_partitions, value.member_epoch);
                member.revoking = owned(&value.partitions_pending_revocation, value.member_epoch);
            }
        }
        if member.assigned != before.assigned || member.revoking != before.revoking {
            self.version += 1;
        }
        let id = member.id.clone();
        for (topic, partitions) in member.assigned.iter().chain(&member.revoking) {
            self.owners.extend(partitions.keys().map(|p| ((*topic, *p), id.clone())));
        }
    }

    fn release(&mut self, member: &Member) {
        for (topic, partitions) in member.assigned.iter().chain(&member.revoking) {
            for partition in partitions.keys() {
                if self.owners.get(&(*topic, *partition)).is_some_and(|owner| *owner == member.id) {
                    self.owners.remove(&(*topic, *partition));
                }
            }
        }
    }
}

fn owned(value: &[current::TopicPartitions], epoch: i32) -> Owned {
    let mut all = Owned::new();
    for topic in value {
        let epochs = topic.assignment_epochs.as_deref().unwrap_or_default();
        let topic_entry = all.entry(topic.topic_id).or_default();
        for (n, partition) in topic.partitions.iter().enumerate() {
            topic_entry.insert(*partition, epochs.get(n).copied().unwrap_or(epoch));
        }
    }
    all
}

/// Returns the ids of the named topics that exist.
pub fn topic_ids(image: &MetadataImage, names: &SortedSet<Arc<str>>) -> SortedSet<Uuid> {
    names.iter().filter_map(|name| image.topics.id_of(name)).collect()
}

/// Returns a hash that changes when one of these topics is created, deleted, expanded or moved to other
/// racks. Returns 0 if none of them exists.
pub fn metadata_hash(image: &MetadataImage, names: &SortedSet<Arc<str>>) -> i64 {
    let mut hash = Fnv::new();
    let mut any = false;
    for topic in names.iter().filter_map(|name| image.topics.topic_named(name)) {
        any = true;
        hash.add(&topic.id.0);
        hash.add(topic.name.as_bytes());
        hash.add(&(topic.partitions.len() as u32).to_be_bytes());
        for (partition, registration) in &topic.partitions {
            hash.add(&partition.to_be_bytes());
            let rack = |replica: &i32| image.broker(*replica).and_then(|broker| broker.rack.as_deref());
            let racks: SortedSet<&str> = registration.replicas.iter().filter_map(rack).collect();
            for rack in racks {
                hash.add(rack.as_bytes());
                hash.add(&[0]);
            }
        }
    }
    if any { hash.0 as i64 } else { 0 }
}

/// 64-bit FNV-1a.
struct Fnv(u64);

impl Fnv {
    fn new() -> Fnv {
        Fnv(0xcbf2_9ce4_8422_2325)
    }

    fn add(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
