//! Shared machinery of the coordinators: state machines replicated through the partitions of a topic.
//!
//! Follows Kafka's `CoordinatorRuntime`. The broker has a [`Shard`] for each partition of the coordinator's
//! topic that it leads, loaded from the log when leadership starts and dropped when it ends. A request
//! computes records from the shard's state without changing it. The records are appended as one batch and
//! replayed immediately if the append succeeds; the response waits until the high watermark has passed them.
//! A failed append therefore leaves no trace, and every acknowledged change survives a failover. A write that
//! timed out stays in the log, and takes effect when the high watermark passes it.
//!
//! A shard's writes are executed in order, right after the call that made them.
//! `group.coordinator.append.linger.ms` has no effect, because processing takes no simulated time.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::batch::{BatchBuilder, BatchOptions, Batches, ControlRecordType};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{Codecs, Compression, ErrorCode, Message, Rope};

use crate::ctx::Ctx;
use crate::event::{Event, TopicPartition};
use crate::log::Verification;
use crate::metadata::MetadataImage;
use crate::mutant::Mutant;
use crate::net::RequestToken;
use crate::replica::{ReplicaManager, StateChange, StatePartition, StatePartitionEvent};

/// Maximum decompressed size of a coordinator's batch, in bytes.
const DECOMPRESSED_LIMIT: usize = 100 << 20;

/// Batch-level context of a replayed record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchInfo {
    /// Producer id of a transactional batch, otherwise -1.
    pub producer_id: i64,
    /// Producer epoch of a transactional batch, otherwise -1.
    pub producer_epoch: i16,
    /// True if the record is in a transaction, whose outcome arrives through [`Shard::end_transaction`].
    pub transactional: bool,
    pub offset: i64,
    /// Wall-clock timestamp of the record, in milliseconds.
    pub timestamp: i64,
}

/// The state machine of one partition of a coordinator's topic.
///
/// Persisted state changes only in [`Shard::replay`] and [`Shard::end_transaction`]. Transient state, such as
/// parked requests and timers, may change in any call.
pub trait Shard: Clone + core::fmt::Debug {
    /// Continuation of a write.
    type DeferredEvent: Clone + core::fmt::Debug;

    fn new(ctx: &Ctx<'_>, partition: i32) -> Self;

    /// Applies a record that was read while loading, or that was just appended and is not committed yet.
    /// Unknown records are skipped.
    fn replay(&mut self, batch: &BatchInfo, key: &[u8], value: Option<&[u8]>);

    /// Applies the transaction marker of a producer at `offset`.
    fn end_transaction(&mut self, producer_id: i64, producer_epoch: i16, commit: bool, offset: i64);

    /// Called when everything below `high_watermark` is committed and may be exposed to clients.
    fn on_commit(&mut self, high_watermark: i64) {
        let _ = high_watermark;
    }

    /// Called after the whole partition has been replayed. Starts the timers.
    fn on_loaded(&mut self, cx: &mut ShardCx<'_, '_, Self::DeferredEvent>);

    /// Completes a write. With REQUEST_TIMED_OUT or NOT_COORDINATOR it was appended and may still commit;
    /// with any other error it was rejected and not replayed.
    fn on_write_complete(
        &mut self,
        cx: &mut ShardCx<'_, '_, Self::DeferredEvent>,
        deferred: Self::DeferredEvent,
        result: Result<(), ErrorCode>,
    );

    /// Returns the next time to call [`Shard::on_timer`].
    fn deadline(&self) -> Option<Instant>;

    fn on_timer(&mut self, cx: &mut ShardCx<'_, '_, Self::DeferredEvent>);

    /// Called when topics or configurations have changed.
    fn on_metadata(
        &mut self,
        cx: &mut ShardCx<'_, '_, Self::DeferredEvent>,
        delta: &crate::metadata::ImageDelta,
    );

    /// Called when leadership is lost, to fail the parked requests that do not wait for a write. Must not
    /// write.
    fn unload(&mut self, cx: &mut ShardCx<'_, '_, Self::DeferredEvent>);

    /// Panics if an invariant that holds between inputs is violated.
    fn check_invariants(&self);
}

/// The records of one write, appended as one batch.
#[derive(Clone, Debug)]
pub struct Records {
    batch: BatchBuilder,
    now_ms: i64,
}

impl Records {
    /// Creates an empty batch whose records get the current time of `ctx`.
    pub fn new(ctx: &Ctx<'_>) -> Records {
        Records { batch: BatchBuilder::new(), now_ms: ctx.now.wall_ms }
    }

    /// Adds a record; without a value it is a tombstone.
    pub fn push(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.batch.append(self.now_ms, Some(key), value, &[]);
    }

    pub fn len(&self) -> usize {
        self.batch.count() as usize
    }

    pub fn is_empty(&self) -> bool {
        self.batch.is_empty()
    }
}

/// The producer state that a transactional append needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Whether the transaction coordinator has confirmed that the partition is in the transaction.
    pub verification: Verification,
}

/// A write requested by a shard.
#[derive(Debug)]
pub(super) enum Write<L> {
    Records { records: Records, transaction: Option<Transaction>, deferred: L },
    Barrier { deferred: L },
}

/// Context of a call into a shard.
pub struct ShardCx<'c, 'n, L> {
    /// Clock, disk, outputs, connections, RNG and configuration.
    pub ctx: &'c mut Ctx<'n>,
    pub image: &'c MetadataImage,
    pub partition: i32,
    /// The leader epoch of the partition: the coordinator's epoch.
    pub epoch: i32,
    writes: &'c mut Vec<Write<L>>,
}

impl<'c, 'n, L> ShardCx<'c, 'n, L> {
    fn new(
        parts: &'c mut BrokerParts<'_, 'n>,
        partition: i32,
        epoch: i32,
        writes: &'c mut Vec<Write<L>>,
    ) -> Self {
        ShardCx { ctx: &mut *parts.ctx, image: parts.image, partition, epoch, writes }
    }

    /// Creates a context without a shard, for sending error responses.
    pub(super) fn without_shard(
        parts: &'c mut BrokerParts<'_, 'n>,
        writes: &'c mut Vec<Write<L>>,
    ) -> ShardCx<'c, 'n, L> {
        ShardCx::new(parts, -1, -1, writes)
    }

    /// Returns an empty batch for [`ShardCx::write`].
    pub fn records(&self) -> Records {
        Records::new(self.ctx)
    }

    /// Appends records as one batch and replays them immediately. `deferred` completes when they are
    /// committed, or, if there are none, when all earlier writes are.
    pub fn write(&mut self, records: Records, deferred: L) {
        if records.is_empty() {
            return self.after_commit(deferred);
        }
        self.writes.push(Write::Records { records, transaction: None, deferred });
    }

    /// Like [`ShardCx::write`], but inside a producer's transaction.
    pub fn write_in_transaction(&mut self, transaction: Transaction, records: Records, deferred: L) {
        self.writes.push(Write::Records { records, transaction: Some(transaction), deferred });
    }

    /// Completes `deferred` when all earlier writes are committed, for responses that must not expose
    /// uncommitted state.
    pub fn after_commit(&mut self, deferred: L) {
        self.writes.push(Write::Barrier { deferred });
    }

    pub fn respond<'r, M: Message<'r>>(&mut self, token: RequestToken, response: &M) {
        self.ctx.net.respond(self.ctx.out, token, response);
    }

    /// Emits an event if events are enabled.
    pub fn event(&mut self, make: impl FnOnce() -> Event) {
        self.ctx.event(make);
    }

    /// The monotonic time.
    pub fn now(&self) -> Instant {
        self.ctx.now.mono
    }

    /// The wall clock, in milliseconds.
    pub fn now_ms(&self) -> i64 {
        self.ctx.now.wall_ms
    }
}

/// A write that is not yet committed.
#[derive(Clone, Debug)]
struct PendingWrite<L> {
    required_offset: i64,
    deadline: Instant,
    /// `None` for a transaction marker, which has no continuation.
    deferred: Option<L>,
}

#[derive(Clone, Debug)]
struct Slot<S: Shard> {
    epoch: i32,
    shard: S,
    /// The end of the records that the shard has replayed. Those of a write that timed out may still be uncommitted.
    written: i64,
    /// In the order of their offsets.
    pending: VecDeque<PendingWrite<S::DeferredEvent>>,
}

/// The parts of the broker that a coordinator borrows for one call.
pub struct BrokerParts<'c, 'n> {
    /// Clock, disk, outputs, connections, RNG and configuration.
    pub ctx: &'c mut Ctx<'n>,
    pub image: &'c MetadataImage,
    pub replicas: &'c mut ReplicaManager,
}

/// The shards of one coordinator on this broker.
#[derive(Clone, Debug)]
pub struct Runtime<S: Shard> {
    topic: Arc<str>,
    write_timeout: Nanos,
    compression: Compression,
    shards: SortedMap<i32, Slot<S>>,
    /// Lower bound on the earliest deadline of all shards.
    deadline: Option<Instant>,
}

impl<S: Shard> Runtime<S> {
    pub fn new(topic: &str, write_timeout: Nanos, compression: Compression) -> Runtime<S> {
        Runtime {
            topic: Arc::from(topic),
            write_timeout,
            compression,
            shards: SortedMap::new(),
            deadline: None,
        }
    }

    pub fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    /// Returns the partitions that have a loaded shard.
    pub fn active(&self) -> impl Iterator<Item = i32> + '_ {
        self.shards.keys().copied()
    }

    /// Returns a partition's shard for reading.
    pub fn shard(&self, partition: i32) -> Option<&S> {
        self.shards.get(&partition).map(|slot| &slot.shard)
    }

    /// Iterates over all shards for reading.
    pub fn shards(&self) -> impl Iterator<Item = (i32, &S)> {
        self.shards.iter().map(|(partition, slot)| (*partition, &slot.shard))
    }

    /// Returns true if a partition has uncommitted writes.
    pub fn has_pending(&self, partition: i32) -> bool {
        self.shards.get(&partition).is_some_and(|slot| !slot.pending.is_empty())
    }

    /// The leader epoch in which this broker coordinates a partition.
    pub fn epoch(&self, partition: i32) -> Option<i32> {
        self.shards.get(&partition).map(|slot| slot.epoch)
    }

    /// Calls a partition's shard and executes the writes that it requests. Fails with NOT_COORDINATOR if
    /// there is no such shard.
    pub fn with<R>(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        partition: i32,
        call: impl FnOnce(&mut S, &mut ShardCx<'_, '_, S::DeferredEvent>) -> R,
    ) -> Result<R, ErrorCode> {
        let Some(slot) = self.shards.get_mut(&partition) else { return Err(ErrorCode::NOT_COORDINATOR) };
        let mut writes = Vec::new();
        let mut cx = ShardCx::new(parts, partition, slot.epoch, &mut writes);
        let result = call(&mut slot.shard, &mut cx);
        self.execute_writes(parts, partition, writes);
        self.arm(partition);
        Ok(result)
    }

    /// Executes writes, including those that follow from writes that complete immediately.
    fn execute_writes(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        partition: i32,
        writes: Vec<Write<S::DeferredEvent>>,
    ) {
        let mut queue: VecDeque<Write<S::DeferredEvent>> = writes.into();
        while let Some(write) = queue.pop_front() {
            let Some(slot) = self.shards.get_mut(&partition) else { return };
            let state_partition = StatePartition { topic: &self.topic, partition };
            let (result, deferred) = match write {
                Write::Records { records, transaction, deferred } => {
                    let count = records.len() as i64;
                    let options = BatchOptions {
                        compression: self.compression,
                        producer_id: transaction.map_or(-1, |t| t.producer_id),
                        producer_epoch: transaction.map_or(-1, |t| t.producer_epoch),
                        // Kafka's coordinators also set a base sequence.
                        base_sequence: 0,
                        transactional: transaction.is_some(),
                        ..BatchOptions::default()
                    };
                    let result = match records.batch.finish(parts.ctx.codecs, &options) {
                        Ok(bytes) => {
                            let bytes = Rope::from(bytes);
                            let BrokerParts { ctx, image, replicas } = &mut *parts;
                            let verification = transaction.map_or(Verification::Off, |t| t.verification);
                            let appended = replicas.append_state(
                                ctx,
                                image,
                                state_partition,
                                slot.epoch,
                                &bytes,
                                verification,
                            );
                            appended.inspect(|end| {
                                replay(&mut slot.shard, ctx.codecs, &bytes, Some(end - count));
                                slot.written = *end;
                            })
                        }
                        Err(_) => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
                    };
                    (result, deferred)
                }
                // As `CoordinatorRuntime.waitForPendingWrites`: a response must not show uncommitted state.
                Write::Barrier { deferred } => (Ok(slot.written), deferred),
            };
            match result {
                // Complete immediately only if nothing is pending, so that writes complete in order.
                Ok(end)
                    if slot.pending.is_empty()
                        && is_committed(parts.replicas, state_partition, slot.epoch, end)
                        || parts.ctx.config.mutants.has(Mutant::CommitAckedUnreplicated) =>
                {
                    slot.shard.on_commit(end);
                    self.complete(parts, partition, deferred, Ok(()), &mut queue);
                }
                Ok(required_offset) => {
                    let deadline = parts.ctx.now.mono + self.write_timeout;
                    slot.pending.push_back(PendingWrite {
                        required_offset,
                        deadline,
                        deferred: Some(deferred),
                    });
                }
                Err(error) => self.complete(parts, partition, deferred, Err(error), &mut queue),
            }
        }
    }

    /// Passes a write's result to its shard, and queues any follow-up writes after the others.
    fn complete(
        &mut self,
        parts: &mut BrokerParts<'_, '_>,
        partition: i32,
        deferred: S::DeferredEvent,
        result: Result<(), ErrorCode>,
        queue: &mut VecDeque<Write<S::DeferredEvent>>,
    ) {
        let Some(slot) = self.shards.get_mut(&partition) else { return };
        let mut writes = Vec::new();
        let mut cx = ShardCx::new(parts, partition, slot.epoch, &mut writes);
        slot.shard.on_write_complete(&mut cx, deferred, result);
        queue.extend(writes);
    }

    /// Handles a leadership change or a commit in a partition of the topic.
    pub fn on_signal(&mut self, parts: &mut BrokerParts<'_, '_>, signal: &StatePartitionEvent) {
        assert_eq!(signal.topic, self.topic);
        match signal.change {
            StateChange::BecameLeader { epoch } => match self.shards.get_mut(&signal.partition) {
                // The log has not changed, so timers and rebalances go on (`scheduleLoadOperation`).
                Some(slot) => {
                    slot.epoch = epoch;
                    self.emit_loaded(parts.ctx, signal.partition, epoch);
                }
                None => self.load(parts, signal.partition, epoch),
            },
            StateChange::LostLeadership => self.unload(parts, signal.partition),
            StateChange::Committed { high_watermark } => {
                self.on_commit(parts, signal.partition, high_watermark);
            }
        }
    }

    /// Loads a shard by replaying its whole partition.
    fn load(&mut self, parts: &mut BrokerParts<'_, '_>, partition: i32, epoch: i32) {
        let state_partition = StatePartition { topic: &self.topic, partition };
        let Some(log) = parts.replicas.state_log_offsets(state_partition, epoch) else { return };
        let mut shard = S::new(parts.ctx, partition);
        let mut offset = log.log_start_offset;
        while offset < log.log_end_offset {
            let Ok(bytes) = parts.replicas.read_state(parts.ctx, state_partition, Some(offset)) else {
                return;
            };
            let next = replay(&mut shard, parts.ctx.codecs, &bytes, None);
            let Some(next) = next.filter(|next| *next > offset) else { break };
            offset = next;
        }
        shard.on_commit(log.high_watermark);
        self.shards.insert(partition, Slot { epoch, shard, written: offset, pending: VecDeque::new() });
        self.emit_loaded(parts.ctx, partition, epoch);
        let _ = self.with(parts, partition, |shard, cx| shard.on_loaded(cx));
    }

    fn emit_loaded(&self, ctx: &mut Ctx<'_>, partition: i32, epoch: i32) {
        let topic = &self.topic;
        ctx.event(|| Event::CoordinatorLoaded {
            partition: TopicPartition { topic: topic.clone(), partition },
            epoch,
        });
    }

    /// Drops a shard and fails its pending requests with NOT_COORDINATOR.
    fn unload(&mut self, parts: &mut BrokerParts<'_, '_>, partition: i32) {
        let Some(mut slot) = self.shards.remove(&partition) else { return };
        let mut writes = Vec::new();
        let mut cx = ShardCx::new(parts, partition, slot.epoch, &mut writes);
        for deferred in slot.pending.drain(..).filter_map(|pending| pending.deferred) {
            slot.shard.on_write_complete(&mut cx, deferred, Err(ErrorCode::NOT_COORDINATOR));
        }
        slot.shard.unload(&mut cx);
        parts.ctx.event(|| Event::CoordinatorUnloaded {
            partition: TopicPartition { topic: self.topic.clone(), partition },
        });
    }

    fn on_commit(&mut self, parts: &mut BrokerParts<'_, '_>, partition: i32, high_watermark: i64) {
        let mut queue = VecDeque::new();
        if let Some(slot) = self.shards.get_mut(&partition) {
            slot.shard.on_commit(high_watermark);
        }
        while let Some(slot) = self.shards.get_mut(&partition)
            && slot.pending.front().is_some_and(|first| first.required_offset <= high_watermark)
        {
            let first = slot.pending.pop_front().expect("the loop condition checked the first pending write");
            let Some(deferred) = first.deferred else { continue };
            self.complete(parts, partition, deferred, Ok(()), &mut queue);
        }
        self.execute_writes(parts, partition, queue.into());
        self.arm(partition);
    }

    /// Applies a marker that this broker appended as the partition's leader. It counts as a pending write,
    /// whose commit later responses may have to wait for.
    pub fn on_marker_appended(
        &mut self,
        now: Instant,
        partition: i32,
        producer: (i64, i16),
        commit: bool,
        offset: i64,
    ) {
        if let Some(slot) = self.shards.get_mut(&partition) {
            slot.shard.end_transaction(producer.0, producer.1, commit, offset);
            slot.written = offset + 1;
            let deadline = now + self.write_timeout;
            slot.pending.push_back(PendingWrite { required_offset: offset + 1, deadline, deferred: None });
        }
        self.arm(partition);
    }

    pub fn on_metadata(&mut self, parts: &mut BrokerParts<'_, '_>, delta: &crate::metadata::ImageDelta) {
        for partition in self.shards.keys().copied().collect::<Vec<_>>() {
            let _ = self.with(parts, partition, |shard, cx| shard.on_metadata(cx, delta));
        }
    }

    /// Panics if an invariant that holds between inputs is violated.
    pub fn check_invariants(&self) {
        for (partition, slot) in &self.shards {
            let is_covered = |due| self.deadline.is_some_and(|known| known <= due);
            assert!(
                slot.due().is_none_or(is_covered),
                "the runtime's deadline must cover that of {}-{partition}",
                self.topic
            );
            slot.shard.check_invariants();
        }
    }

    /// Returns a lower bound on the next time to call [`Runtime::on_timer`].
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    fn arm(&mut self, partition: i32) {
        if let Some(due) = self.shards.get(&partition).and_then(Slot::due) {
            self.deadline = Some(self.deadline.map_or(due, |known| known.min(due)));
        }
    }

    pub fn on_timer(&mut self, parts: &mut BrokerParts<'_, '_>) {
        let now = parts.ctx.now.mono;
        if self.deadline.is_none_or(|at| at > now) {
            return;
        }
        let due: Vec<i32> = (self.shards.iter())
            .filter(|(_, s)| s.due().is_some_and(|at| at <= now))
            .map(|(p, _)| *p)
            .collect();
        for partition in due {
            self.expire_writes(parts, partition);
            let _ = self.with(parts, partition, |shard, cx| {
                if shard.deadline().is_some_and(|at| at <= now) {
                    shard.on_timer(cx);
                }
            });
        }
        self.deadline = self.shards.values().filter_map(Slot::due).min();
    }

    /// Fails the writes that were not committed before their deadline.
    fn expire_writes(&mut self, parts: &mut BrokerParts<'_, '_>, partition: i32) {
        let mut queue = VecDeque::new();
        let now = parts.ctx.now.mono;
        while let Some(slot) = self.shards.get_mut(&partition)
            && slot.pending.front().is_some_and(|first| first.deadline <= now)
        {
            let first = slot.pending.pop_front().expect("the loop condition checked the first pending write");
            let Some(deferred) = first.deferred else { continue };
            self.complete(parts, partition, deferred, Err(ErrorCode::REQUEST_TIMED_OUT), &mut queue);
        }
        self.execute_writes(parts, partition, queue.into());
    }
}

impl<S: Shard> Slot<S> {
    fn due(&self) -> Option<Instant> {
        let pending = self.pending.front().map(|first| first.deadline);
        match (pending, self.shard.deadline()) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }
}

fn is_committed(
    replicas: &ReplicaManager,
    state_partition: StatePartition<'_>,
    epoch: i32,
    offset: i64,
) -> bool {
    replicas.state_log_offsets(state_partition, epoch).is_some_and(|log| log.high_watermark >= offset)
}

/// Replays batches and returns the offset after the last one, if any. `base` is the base offset of a batch
/// that was just built and appended.
pub(super) fn replay<S: Shard>(
    shard: &mut S,
    codecs: &dyn Codecs,
    bytes: &Rope,
    base: Option<i64>,
) -> Option<i64> {
    let mut next = None;
    for batch in Batches::new(bytes) {
        let Ok(batch) = batch else { break };
        let header = batch.header;
        let base_offset = base.unwrap_or(header.base_offset);
        next = Some(base_offset + i64::from(header.last_offset_delta) + 1);
        let Ok(records) = batch.records(codecs, DECOMPRESSED_LIMIT) else { continue };
        for record in &records {
            let Ok(record) = record else { break };
            let key = record.key.unwrap_or_default();
            if header.is_control() {
                let commit = match ControlRecordType::parse_key(key) {
                    Ok(ControlRecordType::Commit) => true,
                    Ok(ControlRecordType::Abort) => false,
                    _ => continue,
                };
                let offset = base_offset + (record.offset - header.base_offset);
                shard.end_transaction(header.producer_id, header.producer_epoch, commit, offset);
                continue;
            }
            let info = BatchInfo {
                producer_id: header.producer_id,
                producer_epoch: header.producer_epoch,
                transactional: header.is_transactional(),
                offset: base_offset + (record.offset - header.base_offset),
                timestamp: record.timestamp,
            };
            shard.replay(&info, key, record.value);
        }
    }
    next
}
