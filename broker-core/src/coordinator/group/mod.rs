//! The group coordinator: consumer groups and their offsets, in `__consumer_offsets`.
//!
//! [`GroupCoordinator`] routes each request to its group's shard. A [`GroupShard`] is the state of one
//! partition: committed offsets ([`offsets`]), classic groups ([`membership`], [`classic`]) and
//! consumer-protocol groups ([`consumer`]). Follows Kafka's `GroupCoordinatorService` and
//! `GroupCoordinatorShard`.

pub mod classic;
pub mod consumer;
mod inspect;
pub mod membership;
mod offset_requests;
pub mod offsets;
mod rebalance;
mod requests;
mod responses;
#[cfg(test)]
mod tests;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::codec::{DecodeError, Record as _};
use wire::records::{GroupKey, GroupValue, OffsetCommitKey};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::{Compression, ErrorCode, Uuid};

use super::runtime::{BatchInfo, BrokerParts, Runtime, Shard, ShardCx};
use crate::config::NodeConfig;
use crate::ctx::Ctx;
use crate::event::{Event, GroupAssignment, TopicPartition};
use crate::metadata::{ImageDelta, MetadataImage};
use crate::mutant::{Mutant, Mutants};
use crate::net::RequestToken;

pub use inspect::{AwaitedMember, MemberTimers, RebalanceWait};
use membership::ClassicGroups;
use offset_requests::{PendingCommit, PendingFetch};
use offsets::{OffsetKey, OffsetWriter, Offsets, push_tombstone};

type Cx<'c, 'n> = ShardCx<'c, 'n, DeferredEvent>;

/// Continuation of a write to a `__consumer_offsets` partition.
#[derive(Clone, Debug)]
pub enum DeferredEvent {
    /// The response to an OffsetCommit or TxnOffsetCommit.
    Committed(alloc::boxed::Box<PendingCommit>),
    /// The response to an OffsetFetch that requires stable offsets.
    Fetched(alloc::boxed::Box<PendingFetch>),
    /// The response to a Heartbeat, with the error code that it has if the earlier writes are committed.
    Heartbeat { token: RequestToken, error: ErrorCode },
    /// The response to a LeaveGroup.
    Left(responses::PendingLeave),
    /// A JoinGroup or SyncGroup, which fails if it is still parked when an earlier write does.
    Parked { group: Arc<str>, token: RequestToken },
    /// The leader's assignment of a classic group.
    AssignmentStored { group: Arc<str>, generation: i32, assignments: SortedMap<Arc<str>, Bytes> },
    /// A static member that rejoined.
    StaticStored {
        group: Arc<str>,
        /// The member's new id.
        member: Arc<str>,
        token: RequestToken,
    },
    /// A group without members.
    EmptyStored { group: Arc<str> },
    /// The response to an OffsetDelete.
    Deleted {
        token: RequestToken,
        group: Arc<str>,
        /// Error code of each partition.
        results: Vec<(TopicPartition, ErrorCode)>,
    },
    /// One group of a DeleteGroups.
    GroupDeleted {
        /// Id of the DeleteGroups request in the coordinator.
        request: u64,
        group: Arc<str>,
    },
    /// A write that no request waits for, such as the removal of expired offsets.
    Expired,
    /// A write to a consumer-protocol group.
    Consumer(alloc::boxed::Box<consumer::PendingWrite>),
}

/// State of one `__consumer_offsets` partition.
#[derive(Clone, Debug)]
pub struct GroupShard {
    pub offsets: Offsets,
    pub classic: ClassicGroups,
    pub consumer: consumer::ConsumerGroups,
    loaded: bool,
    expire_at: Option<Instant>,
    /// DeleteGroups results for the coordinator to collect, since one request can span shards.
    delete_results: Vec<DeleteGroupResult>,
    mutants: Mutants,
}

/// Result of deleting one group of a DeleteGroups request.
#[derive(Clone, Debug)]
struct DeleteGroupResult {
    request: u64,
    group: Arc<str>,
    error: ErrorCode,
}

impl Shard for GroupShard {
    type DeferredEvent = DeferredEvent;

    fn new(ctx: &Ctx<'_>, _partition: i32) -> GroupShard {
        GroupShard { mutants: ctx.config.mutants, ..GroupShard::empty() }
    }

    fn replay(&mut self, batch: &BatchInfo, key: &[u8], value: Option<&[u8]>) {
        if let Some(offset) = OffsetKey::read(key) {
            return self.replay_offset(batch, offset, value);
        }
        let Ok(key) = GroupKey::decode(key) else { return };
        let value = match value.map(|value| GroupValue::decode(key.key(), value)) {
            None => None,
            Some(Ok(value)) => Some(value),
            Some(Err(_)) => return,
        };
        match (&key, &value) {
            (GroupKey::GroupMetadata(key), None) => self.classic.replay(key, None),
            // A group that this coordinator modifies is ahead of its record. A group that is being downgraded
            // is not among the classic groups yet, so its record is replayed.
            (GroupKey::GroupMetadata(key), Some(_))
                if self.loaded && self.classic.get(&key.group).is_some() => {}
            (GroupKey::GroupMetadata(key), Some(GroupValue::GroupMetadata(value))) => {
                self.classic.replay(key, Some(value));
            }
            _ => {
                self.consumer.replay(&key, value.as_ref());
            }
        }
    }

    fn end_transaction(&mut self, producer_id: i64, _producer_epoch: i16, commit: bool, offset: i64) {
        let commit = commit && !self.mutants.has(Mutant::TransactionOffsetsDropped);
        self.offsets.end_transaction(producer_id, commit, offset);
    }

    fn on_commit(&mut self, high_watermark: i64) {
        self.offsets.on_commit(high_watermark);
    }

    fn on_loaded(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>) {
        self.loaded = true;
        // Offsets without a group belong to consumers that use manual assignment.
        let groups: Vec<Arc<str>> = self.offsets.groups().cloned().collect();
        for group in groups.iter().filter(|group| self.consumer.get(group).is_none()) {
            self.classic.get_or_create(cx, group);
        }
        self.classic.on_loaded(cx);
        self.consumer.on_loaded(cx);
        self.expire_at = Some(cx.now() + check_interval(cx.ctx.config));
    }

    fn on_write_complete(
        &mut self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        deferred: DeferredEvent,
        result: Result<(), ErrorCode>,
    ) {
        match deferred {
            DeferredEvent::Committed(pending) => pending.complete(cx, result),
            DeferredEvent::Fetched(pending) => pending.complete(cx, result),
            DeferredEvent::Heartbeat { token, error } => {
                let error = result.map_or_else(rebalance::map_append_error, |()| error);
                responses::respond_heartbeat(cx.ctx, token, error);
            }
            DeferredEvent::Left(pending) => pending.complete(cx, result.map_err(rebalance::map_append_error)),
            DeferredEvent::Parked { group, token } => {
                if let Err(error) = result {
                    self.classic.fail_parked_request(cx, &group, token, rebalance::map_append_error(error));
                }
            }
            DeferredEvent::AssignmentStored { group, generation, assignments } => {
                self.classic.on_assignment_stored(cx, &group, generation, &assignments, result);
            }
            DeferredEvent::StaticStored { group, member, token } => {
                self.classic.on_static_member_stored(cx, &group, &member, token, result);
            }
            DeferredEvent::Deleted { token, group, results } => {
                offset_requests::respond_offset_delete(cx, token, &group, results, result);
            }
            DeferredEvent::GroupDeleted { request, group } => {
                let error = result.map_or_else(rebalance::map_append_error, |()| ErrorCode::NONE);
                if error.is_none() {
                    cx.event(|| Event::GroupDeleted { group: group.clone() });
                }
                self.delete_results.push(DeleteGroupResult { request, group, error });
            }
            DeferredEvent::Consumer(pending) => self.on_consumer_write(cx, *pending, result),
            DeferredEvent::EmptyStored { .. } | DeferredEvent::Expired => {}
        }
    }

    fn deadline(&self) -> Option<Instant> {
        Instant::soonest([self.classic.deadline(), self.consumer.deadline(), self.expire_at])
    }

    fn on_timer(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>) {
        let now = cx.now();
        if self.classic.deadline().is_some_and(|at| at <= now) {
            self.classic.on_timer(cx);
        }
        if self.consumer.deadline().is_some_and(|at| at <= now) {
            self.consumer_on_timer(cx);
        }
        if self.expire_at.is_some_and(|at| at <= now) {
            self.expire_at = Some(now + check_interval(cx.ctx.config));
            self.expire(cx);
        }
    }

    fn on_metadata(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>, delta: &ImageDelta) {
        let topics = !delta.topics_created.is_empty() || !delta.topics_deleted.is_empty();
        if topics || delta.everything || !delta.partitions.is_empty() || !delta.brokers.is_empty() {
            self.consumer.on_topics_changed();
        }
        if delta.everything || !delta.topics_created.is_empty() {
            self.consumer.on_topics_created(cx.image.offset);
        }
        if !delta.topics_deleted.is_empty() && !self.mutants.has(Mutant::OffsetsOutliveTopic) {
            let deleted: Vec<(Arc<str>, Uuid)> =
                delta.topics_deleted.iter().map(|(id, topic)| (topic.name.clone(), *id)).collect();
            self.on_topics_deleted(cx, &deleted);
        }
    }

    fn unload(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>) {
        self.classic.unload(cx);
    }

    fn check_invariants(&self) {
        self.classic.iter().for_each(classic::ClassicGroup::check_invariants);
        self.consumer.iter().for_each(consumer::state::ConsumerGroup::check_invariants);
    }
}

fn check_interval(config: &NodeConfig) -> Nanos {
    Nanos::from_millis(config.static_number("offsets.retention.check.interval.ms").max(1) as u64)
}

impl GroupShard {
    /// Returns the state of a group, which is `Dead` if the shard does not know it.
    pub fn view(&self, image: &MetadataImage, id: &str) -> GroupView {
        let committed = self.offsets.all_stable(id);
        if let Some(known) = self.consumer.get(id) {
            let members = consumer::assignments(image, known);
            return GroupView { state: known.state(), generation: known.epoch, members, committed };
        }
        let known = self.classic.get(id);
        GroupView {
            state: known.map_or(classic::State::Dead, |group| group.state).name(),
            generation: known.map_or(0, |group| group.generation),
            members: known.map_or_else(Vec::new, responses::assignments),
            committed,
        }
    }

    pub fn group_ids(&self) -> impl Iterator<Item = &str> {
        let classic = self.classic.iter().map(|group| &*group.id);
        classic.chain(self.consumer.iter().map(|group| &*group.id))
    }

    /// Returns a shard into which records can be replayed.
    pub fn empty() -> GroupShard {
        GroupShard {
            offsets: Offsets::default(),
            classic: ClassicGroups::default(),
            consumer: consumer::ConsumerGroups::default(),
            loaded: false,
            expire_at: None,
            delete_results: Vec::new(),
            mutants: Mutants::NONE,
        }
    }

    fn replay_offset(
        &mut self,
        batch: &BatchInfo,
        key: Result<OffsetKey<'_>, DecodeError>,
        value: Option<&[u8]>,
    ) {
        let Ok(key) = key else { return };
        match value.map(|value| GroupValue::decode(OffsetCommitKey::KEY, value)) {
            None => self.offsets.replay(batch, &key, None),
            Some(Ok(GroupValue::OffsetCommit(value))) => self.offsets.replay(batch, &key, Some(&value)),
            Some(_) => {}
        }
    }

    /// Removes unused offsets after `offsets.retention.minutes` (KIP-211), and empty groups without offsets.
    fn expire(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>) {
        let retention_ms = cx.ctx.config.static_number("offsets.retention.minutes") * 60_000;
        let now_ms = cx.now_ms();
        let groups: Vec<Arc<str>> = self.offsets.groups().cloned().collect();
        for group in groups {
            let expired = self.expired_offsets(&group, now_ms, retention_ms);
            if !expired.is_empty() {
                self.remove_offsets(cx, &group, &expired);
                cx.event(|| Event::OffsetsRemoved { group, partitions: expired, expired: true });
            }
        }
        let empty: Vec<Arc<str>> = (self.classic.iter())
            .filter(|g| g.state == classic::State::Empty && g.pending_joins.is_empty())
            .filter(|g| !self.offsets.has_offsets(&g.id) && !self.offsets.has_pending(&g.id))
            .map(|g| g.id.clone())
            .collect();
        let has_no_offsets = |id: &str| !self.offsets.has_offsets(id) && !self.offsets.has_pending(id);
        let consumer_groups = self
            .consumer
            .iter()
            .filter(|g| g.members.is_empty() && has_no_offsets(&g.id))
            .map(|g| g.id.clone());
        let empty: Vec<Arc<str>> = empty.into_iter().chain(consumer_groups).collect();
        for group in empty {
            self.delete_group(cx, &group, DeferredEvent::Expired);
        }
    }

    fn expired_offsets(&self, group: &str, now_ms: i64, retention_ms: i64) -> Vec<TopicPartition> {
        let is_expired = |topic: &str, committed: &offsets::Committed| {
            let unused_since = self.unused_since(group, topic, committed);
            unused_since.is_some_and(|since| match committed.expire_timestamp {
                Some(at) => now_ms >= at,
                None => now_ms - since >= retention_ms,
            })
        };
        (self.offsets.latest(group))
            .filter(|(topic, p, committed)| {
                is_expired(topic, committed) && !self.offsets.is_unstable(group, topic, *p)
            })
            .map(|(topic, partition, _)| TopicPartition { topic: topic.clone(), partition })
            .collect()
    }

    /// Returns the wall-clock time in milliseconds from which an offset's retention counts, or `None` while
    /// the group uses it (`offsetExpirationCondition`).
    fn unused_since(&self, group: &str, topic: &str, committed: &offsets::Committed) -> Option<i64> {
        let committed_at = committed.commit_timestamp;
        if let Some(group) = self.consumer.get(group) {
            return (!group.is_subscribed_to(topic)).then_some(committed_at);
        }
        // Consumers that use manual assignment have a group without a protocol type.
        let Some(group) = self.classic.get(group).filter(|g| g.protocol_type.is_some()) else {
            return Some(committed_at);
        };
        match group.state {
            // Count from when the group became empty, regardless of later commits by an administrator.
            classic::State::Empty if group.state_timestamp_ms >= 0 => Some(group.state_timestamp_ms),
            classic::State::Empty => Some(committed_at),
            classic::State::Stable => {
                let topics = group.subscribed_topics()?;
                (!topics.contains(topic)).then_some(committed_at)
            }
            _ => None,
        }
    }

    /// Removes the offsets of deleted topics, including those in open transactions. Offsets committed for a
    /// recreated topic of the same name are kept.
    fn on_topics_deleted(&mut self, cx: &mut ShardCx<'_, '_, DeferredEvent>, deleted: &[(Arc<str>, Uuid)]) {
        let is_deleted = |topic: &Arc<str>, committed: &offsets::Committed| {
            deleted.iter().any(|(name, id)| name == topic && !committed.is_mismatched_topic_id(*id))
        };
        for group in self.offsets.all_groups() {
            let removed: SortedSet<TopicPartition> = (self.offsets.latest(&group))
                .chain(self.offsets.pending(&group))
                .filter(|(topic, _, committed)| is_deleted(topic, committed))
                .map(|(topic, partition, _)| TopicPartition { topic: topic.clone(), partition })
                .collect();
            let removed: Vec<TopicPartition> = removed.into_iter().collect();
            if !removed.is_empty() {
                self.remove_offsets(cx, &group, &removed);
                cx.event(|| Event::OffsetsRemoved { group, partitions: removed, expired: false });
            }
        }
    }

    fn remove_offsets(
        &mut self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        group: &Arc<str>,
        partitions: &[TopicPartition],
    ) {
        let mut records = cx.records();
        let mut writer = OffsetWriter::default();
        for p in partitions {
            push_tombstone(&mut records, &mut writer, group, &p.topic, p.partition);
        }
        cx.write(records, DeferredEvent::Expired);
    }

    /// Writes tombstones for a group and all its offsets.
    fn delete_group(
        &mut self,
        cx: &mut ShardCx<'_, '_, DeferredEvent>,
        group: &Arc<str>,
        deferred: DeferredEvent,
    ) {
        let mut records = cx.records();
        let mut writer = OffsetWriter::default();
        let offsets = self.offsets.latest(group).chain(self.offsets.pending(group));
        let partitions: SortedSet<(&Arc<str>, i32)> = offsets.map(|(topic, p, _)| (topic, p)).collect();
        for (topic, partition) in partitions {
            push_tombstone(&mut records, &mut writer, group, topic, partition);
        }
        if let Some(known) = self.consumer.get(group) {
            known.push_tombstones(&mut records);
            return cx.write(records, deferred);
        }
        let key = wire::records::GroupMetadataKey { group: String::from(&**group) };
        let key = GroupKey::GroupMetadata(key).encode().expect("a group id fits in a record key");
        records.push(&key, None);
        cx.write(records, deferred);
    }
}

/// Snapshot of a group, for display and for checkers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// Kafka's name of the group state.
    pub state: &'static str,
    pub generation: i32,
    /// The members with their assignments.
    pub members: Vec<GroupAssignment>,
    /// Committed offsets: the next offset to read in each partition.
    pub committed: SortedMap<TopicPartition, i64>,
}

/// The group coordinator of a broker.
#[derive(Clone, Debug)]
pub struct GroupCoordinator {
    runtime: Runtime<GroupShard>,
    deletions: SortedMap<u64, requests::PendingDeletion>,
    verifying: SortedMap<u64, offset_requests::UnverifiedCommit>,
    stopped: bool,
    next_request: u64,
}

impl GroupCoordinator {
    /// Creates a coordinator that leads no partition yet.
    pub fn new(config: &NodeConfig) -> GroupCoordinator {
        let timeout = Nanos::from_millis(config.static_number("offsets.commit.timeout.ms").max(1) as u64);
        let compression = match config.static_number("offsets.topic.compression.codec") {
            1 => Compression::Gzip,
            2 => Compression::Snappy,
            3 => Compression::Lz4,
            4 => Compression::Zstd,
            _ => Compression::None,
        };
        GroupCoordinator {
            runtime: Runtime::new(super::GROUP_TOPIC, timeout, compression),
            deletions: SortedMap::new(),
            verifying: SortedMap::new(),
            stopped: false,
            next_request: 0,
        }
    }

    /// Returns the coordinator epoch and a snapshot of a group, if this broker leads `partition`. An unknown
    /// group is reported as `Dead`.
    pub fn group(&self, image: &MetadataImage, partition: i32, id: &str) -> Option<(i32, GroupView)> {
        Some((self.runtime.epoch(partition)?, self.runtime.shard(partition)?.view(image, id)))
    }

    /// Returns the ids of the groups in the loaded partitions.
    pub fn group_ids(&self) -> impl Iterator<Item = &str> {
        self.runtime.shards().flat_map(|(_, shard)| shard.group_ids())
    }

    /// Returns the runtime, for inspecting the shards.
    pub fn runtime(&self) -> &Runtime<GroupShard> {
        &self.runtime
    }

    /// Processes pending signals from the replicas: leadership changes and commits of `__consumer_offsets`
    /// partitions, transaction verifications, and transaction markers. Returns true if there were any.
    pub fn advance(&mut self, parts: &mut BrokerParts<'_, '_>) -> bool {
        if !parts.replicas.has_group_events() {
            return false;
        }
        let signals = parts.replicas.take_state_events();
        let markers = parts.replicas.take_offsets_markers();
        let verified = parts.replicas.take_offsets_verified();
        if self.stopped || signals.is_empty() && markers.is_empty() && verified.is_empty() {
            return false;
        }
        // Markers go first: a marker is below the high watermark that follows it, and a new leader reads it
        // from the log.
        for marker in &markers {
            let producer = (marker.producer_id, marker.producer_epoch);
            let now = parts.ctx.now.mono;
            self.runtime.on_marker_appended(now, marker.partition, producer, marker.commit, marker.offset);
        }
        for signal in signals.iter().filter(|signal| *signal.topic == *super::GROUP_TOPIC) {
            self.runtime.on_signal(parts, signal);
            self.collect_delete_results(parts, signal.partition);
        }
        for verified in verified {
            self.on_offsets_verified(parts, verified);
        }
        true
    }

    /// Checks the invariants that hold between inputs.
    pub fn check_invariants(&self) {
        self.runtime.check_invariants();
    }

    /// Stops all further writes.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    pub fn on_metadata(&mut self, parts: &mut BrokerParts<'_, '_>, delta: &ImageDelta) {
        self.runtime.on_metadata(parts, delta);
    }

    /// Returns a lower bound on the next time to call [`GroupCoordinator::on_timer`].
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.runtime.deadline().filter(|_| !self.stopped)
    }

    pub fn on_timer(&mut self, parts: &mut BrokerParts<'_, '_>) {
        self.runtime.on_timer(parts);
        if !self.deletions.is_empty() {
            for partition in self.runtime.active().collect::<Vec<_>>() {
                self.collect_delete_results(parts, partition);
            }
        }
    }
}
