//! Local logs in which coordinators keep their state. The node itself appends to them and reads them back.
//!
//! This corresponds to Kafka's `CoordinatorPartitionWriter` and the coordinator loaders. Coordinators are
//! also notified when this broker gains or loses leadership of such a partition, and when its high watermark
//! advances. Other topics incur no cost, because a replica is flagged at creation if it belongs to a
//! coordinator topic.

use alloc::sync::Arc;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::{ErrorCode, Rope};

use super::ReplicaManager;
use super::append::{AppendEffect, PartitionResult};
use super::partition::{Partition, PartitionIx};
use super::session::{TopicKey, TopicRef};
use crate::ctx::Ctx;
use crate::log::{LeaderAppendParams, Origin, Verification};
use crate::metadata::{GROUP_TOPIC, MetadataImage};

/// A partition of a coordinator's topic.
#[derive(Clone, Copy, Debug)]
pub struct StatePartition<'a> {
    pub topic: &'a str,
    pub partition: i32,
}

/// A change to a partition of a coordinator topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatePartitionEvent {
    pub topic: Arc<str>,
    pub partition: i32,
    pub change: StateChange,
}

/// Kind of change to a partition of a coordinator topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateChange {
    /// This broker became the leader in this epoch and may append.
    BecameLeader { epoch: i32 },
    /// This broker is no longer the leader.
    LostLeadership,
    /// The high watermark advanced.
    Committed { high_watermark: i64 },
}

/// Offsets of a coordinator partition's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateLogOffsets {
    pub log_start_offset: i64,
    pub log_end_offset: i64,
    pub high_watermark: i64,
}

impl ReplicaManager {
    // --- events for the coordinators

    /// Returns the changes to coordinator partitions since the last call, in order.
    pub fn take_state_events(&mut self) -> Vec<StatePartitionEvent> {
        core::mem::take(&mut self.state_events)
    }

    /// Returns true if events, markers or verifications are waiting for the group coordinator.
    #[inline]
    pub fn has_group_events(&self) -> bool {
        self.has_state_events() || !self.offsets_markers.is_empty() || !self.offsets_verifications.is_empty()
    }

    /// Returns true if [`ReplicaManager::take_state_events`] would return any events.
    #[inline]
    pub fn has_state_events(&self) -> bool {
        !self.state_events.is_empty()
    }

    fn push_state_event(&mut self, ix: PartitionIx, change: StateChange) {
        let part = self.table.get(ix);
        let event = StatePartitionEvent { topic: part.topic.clone(), partition: part.index, change };
        self.state_events.push(event);
    }

    /// Returns true once a leader may append, and the [backlog](super::backlog) has been applied.
    fn may_coordinate(&self, partition: &Partition) -> bool {
        partition.may_append() && !self.backlog.is_paused()
    }

    /// Notifies the coordinator of a new leader epoch as soon as it may start.
    pub(super) fn notify_state_leader(&mut self, ix: PartitionIx) {
        let part = self.table.get(ix);
        if !part.internal {
            return;
        }
        let epoch = part.leader_epoch;
        if self.may_coordinate(part) {
            self.push_state_event(ix, StateChange::BecameLeader { epoch });
        } else {
            self.state_waiting.push(ix);
        }
    }

    /// Sends the leadership notifications that were waiting for a sync or for the backlog.
    pub(super) fn notify_durable_state_leaders(&mut self) {
        for ix in core::mem::take(&mut self.state_waiting) {
            if self.table.try_get(ix).is_some_and(|part| part.is_leader() && part.log.is_some()) {
                self.notify_state_leader(ix);
            }
        }
    }

    /// Notifies the coordinator that leadership or the log was lost.
    pub(super) fn notify_state_lost(&mut self, ix: PartitionIx) {
        if self.table.get(ix).internal {
            self.state_waiting.retain(|waiting| *waiting != ix);
            self.push_state_event(ix, StateChange::LostLeadership);
        }
    }

    /// Notifies the coordinator that the leader's high watermark advanced.
    pub(super) fn notify_state_committed(&mut self, ix: PartitionIx) {
        let part = self.table.get(ix);
        if part.internal && part.is_leader() {
            let high_watermark = part.log().high_watermark();
            self.push_state_event(ix, StateChange::Committed { high_watermark });
        }
    }

    // --- appending and reading

    /// Returns the leader epoch if this broker leads the partition and its coordinator may start.
    pub fn state_leader_epoch(&self, target: StatePartition<'_>) -> Option<i32> {
        let partition = self.table.get(self.find_state_partition(target)?);
        (partition.is_leader() && partition.log.is_some() && self.may_coordinate(partition))
            .then_some(partition.leader_epoch)
    }

    /// Appends a coordinator's batch, which must be verified if it is transactional. It is committed once the
    /// high watermark reaches the returned offset.
    pub fn append_state(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        target: StatePartition<'_>,
        leader_epoch: i32,
        batch: &Rope,
        verification: Verification,
    ) -> Result<i64, ErrorCode> {
        let ix = self.find_state_partition(target).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        let partition = self.table.get(ix);
        if partition.leader_epoch != leader_epoch || !partition.may_append() {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let mut effects: SmallVec<AppendEffect, 4> = SmallVec::new();
        let mut part =
            PartitionResult::new(TopicKey::Id(partition.topic_id), target.partition, ErrorCode::NONE);
        let log_params = |leader_epoch| LeaderAppendParams {
            leader_epoch,
            origin: Origin::Coordinator,
            verification,
            transaction_version: 0,
        };
        // With acks=1, the append does not check the size of the ISR (`CoordinatorPartitionWriter.append`).
        let is_runtime = ctx.config.release.has_coordinator_runtime && target.topic == GROUP_TOPIC;
        let acks = if is_runtime { 1 } else { -1 };
        let appended = self.append_to_leader(ctx, acks, ix, batch, log_params, &mut part, &mut effects);
        for effect in effects {
            if effect.high_watermark_moved {
                self.complete_produces(ctx, image, effect.partition_ix);
            }
        }
        self.finish_input(ctx, image);
        appended.map(|()| part.required_offset)
    }

    /// Returns `Ok` once the offsets below `required_offset` are committed, and `None` while that is pending.
    /// Returns an error if leadership was lost or the ISR is too small.
    pub fn state_committed(
        &self,
        target: StatePartition<'_>,
        leader_epoch: i32,
        required_offset: i64,
    ) -> Option<Result<(), ErrorCode>> {
        let Some(ix) = self.find_state_partition(target) else {
            return Some(Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        };
        let partition = self.table.get(ix);
        let view = partition.view(&self.brokers, self.settings.lag_time_max);
        let Some(view) = view.filter(|_| partition.leader_epoch == leader_epoch) else {
            return Some(Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        };
        if partition.log().high_watermark() < required_offset {
            return None;
        }
        let enough = view.effective_min_isr() <= view.isr.maximal_len();
        Some(if enough { Ok(()) } else { Err(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND) })
    }

    /// Reads batches from one segment, starting at `offset` or else at the log start. The result is empty at
    /// the log end.
    pub fn read_state(
        &mut self,
        ctx: &mut Ctx<'_>,
        target: StatePartition<'_>,
        offset: Option<i64>,
    ) -> Result<Rope, ErrorCode> {
        const MAX_READ_BYTES: usize = 5 << 20;
        let ix = self.find_state_partition(target).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        let log = self.table.get(ix).log.as_ref().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        let offset = offset.unwrap_or(log.log_start_offset());
        match log.read(ctx.disk, offset, i64::MAX, MAX_READ_BYTES, true) {
            Ok(data) => Ok(data.records),
            Err(error) => Err(self.on_read_error(ctx, ix, error)),
        }
    }

    /// Returns the log's offsets if this broker leads the partition in `epoch`.
    pub fn state_log_offsets(&self, target: StatePartition<'_>, epoch: i32) -> Option<StateLogOffsets> {
        let partition = self.table.get(self.find_state_partition(target)?);
        let log =
            partition.log.as_ref().filter(|_| partition.is_leader() && partition.leader_epoch == epoch)?;
        Some(StateLogOffsets {
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            high_watermark: log.high_watermark(),
        })
    }

    fn find_state_partition(&self, target: StatePartition<'_>) -> Option<PartitionIx> {
        self.table.find(TopicRef::Name(target.topic), target.partition)
    }
}
