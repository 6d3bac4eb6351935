//! Queued, in-flight and retried batches (`RecordAccumulator.java`).
//!
//! Each partition that was ever produced to has a slot with its queued and in-flight batches. Ready slots are
//! indexed by time, sendable slots by broker, and batches by creation time for expiry, so that the cost of a
//! message or a wake-up does not grow with the number of partitions.
//!
//! With idempotence, the batches of a partition keep their order once sent: retried batches are queued by
//! sequence number ahead of unsent ones, and none is retried while an earlier one is in flight.

mod append;
mod numbering;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::backoff::Backoff;
use wire::batch::BatchError;
use wire::sans_io::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::timer::TimerSetting;
use wire::{Codecs, Rope};

use super::BatchWait;
use super::batch::{Codec, CompressionRatio, ProducerBatch, Queue, SendMode};
use super::partitioner::Sticky;
use super::sequences::{ProducerIdAndEpoch, Sequences};
use crate::Rng;
use crate::config::{Acks, ProducerConfig};
use crate::event::{SubmittedMessage, TopicPartition};
use crate::metadata::{Metadata, TopicIndex};
use crate::mutant::{Mutant, Mutants};

/// Index of a partition that was produced to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SlotIndex(u32);

#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub topic: TopicIndex,
    pub partition: TopicPartition,
    queue: Queue,
    in_flight: Queue,
    sequences: Sequences,
    /// With `max.in.flight.requests.per.connection` = 1, true while a batch of this partition is in flight.
    muted: bool,
    /// The leader, while the queue is not empty.
    node: Option<i32>,
    leader_epoch: i32,
    /// Time under which the slot is registered in the accumulator's `ready_at`.
    ready_at: Option<Instant>,
    /// Size of the last batch in bytes and records, used to preallocate the next one.
    last_size: usize,
    last_count: usize,
}

#[derive(Clone, Debug, Default)]
struct Topic {
    slots: Vec<Option<SlotIndex>>,
    sticky: Sticky,
    /// Counter of `RoundRobinPartitioner`.
    round_robin_counter: u32,
    ratio: Option<CompressionRatio>,
}

#[derive(Clone, Debug, Default)]
struct NodeQueue {
    /// Slots with queued batches that this broker leads.
    slots: SortedSet<SlotIndex>,
    /// Slot at which the next drain starts, so that no partition starves.
    drain_start: Option<SlotIndex>,
    /// Time since which ready batches have been waiting for this broker.
    due_since: Option<Instant>,
}

/// `buffer.memory` has no room for another batch until one completes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BufferExhausted {
    pub requested: usize,
    pub available: u64,
}

/// A batch that was drained for sending.
#[derive(Clone, Debug)]
pub(super) struct Drained {
    pub slot: SlotIndex,
    pub partition: i32,
    pub id: u64,
    /// Counted from 1.
    pub attempt: u32,
    pub acks: Acks,
    pub messages: Arc<[SubmittedMessage]>,
    pub records: Rope,
}

#[derive(Clone, Debug)]
pub(super) struct Accumulator {
    batch_size: usize,
    linger: Nanos,
    buffer_memory: u64,
    delivery_timeout: Nanos,
    max_request_size: usize,
    retry_backoff: Backoff,
    adaptive: bool,
    ignore_keys: bool,
    round_robin: bool,
    availability_timeout: Nanos,
    /// True if only one request may be in flight, so that a partition's batches cannot be reordered.
    keeps_order: bool,
    /// The mode of new batches.
    mode: SendMode,
    /// True once the mode has changed, so that a slot can have batches with and without sequence numbers.
    has_mixed_modes: bool,
    identity: Option<ProducerIdAndEpoch>,
    /// If partitions are added to transactions explicitly: those added so far. Nothing is sent to others.
    added_to_transaction: Option<SortedSet<SlotIndex>>,
    /// Slots with a failed batch that may or may not be in the log.
    unresolved: SortedSet<SlotIndex>,
    codec: Codec,
    topics: Vec<Topic>,
    slots: Vec<Slot>,
    nodes: SortedMap<i32, NodeQueue>,
    leaderless: SortedSet<SlotIndex>,
    ready_at: SortedSet<(Instant, SlotIndex)>,
    due_nodes: SortedSet<i32>,
    /// Includes all slots whose first batch is held back for the sake of its sequence number or its transaction.
    held_back: SortedSet<SlotIndex>,
    /// True if the application has begun a batch, added to a queue with a full batch, or asked for a flush.
    wakes_sender: bool,
    /// All batches in creation order; completed ones are removed when they reach the front.
    expiry: VecDeque<(Instant, SlotIndex, u64)>,
    next_id: u64,
    memory_used: u64,
    incomplete: usize,
    /// True if `linger.ms` is ignored: during a flush or close, or while a caller waits for memory.
    skip_linger: bool,
    metadata_version: u64,
    mutants: Mutants,
}

impl Accumulator {
    pub fn new(config: &ProducerConfig) -> Accumulator {
        Accumulator {
            batch_size: config.batch_size,
            linger: config.linger,
            buffer_memory: config.buffer_memory,
            delivery_timeout: config.delivery_timeout,
            max_request_size: config.max_request_size,
            retry_backoff: config.common.retry_backoff,
            adaptive: config.adaptive_partitioning,
            ignore_keys: config.ignore_keys,
            round_robin: config.round_robin,
            availability_timeout: config.availability_timeout,
            keeps_order: config.max_in_flight == 1,
            mode: SendMode { acks: config.acks, is_idempotent: config.idempotence },
            has_mixed_modes: false,
            identity: None,
            added_to_transaction: None,
            unresolved: SortedSet::new(),
            codec: Codec {
                compression: config.compression,
                level: config.compression_level,
                transactional: config.transactional_id.is_some(),
            },
            topics: Vec::new(),
            slots: Vec::new(),
            nodes: SortedMap::new(),
            leaderless: SortedSet::new(),
            ready_at: SortedSet::new(),
            due_nodes: SortedSet::new(),
            held_back: SortedSet::new(),
            wakes_sender: false,
            expiry: VecDeque::new(),
            next_id: 0,
            memory_used: 0,
            incomplete: 0,
            skip_linger: false,
            metadata_version: 0,
            mutants: config.common.mutants,
        }
    }

    pub fn slot(&self, slot: SlotIndex) -> &Slot {
        &self.slots[slot.0 as usize]
    }

    /// Returns the number of batches without an outcome.
    pub fn incomplete(&self) -> usize {
        self.incomplete
    }

    /// Returns the creation time and the partition of the oldest batch without an outcome.
    pub fn oldest(&self) -> Option<(Instant, &TopicPartition)> {
        let (created, index, _) = self.expiry.front().filter(|_| self.incomplete > 0)?;
        Some((*created, &self.slot(*index).partition))
    }

    /// Returns the messages of each batch that waits to be sent.
    pub fn queued_batches(&self) -> impl Iterator<Item = (&TopicPartition, Arc<[SubmittedMessage]>)> {
        self.slots.iter().flat_map(|slot| slot.queue.iter().map(|batch| (&slot.partition, batch.messages())))
    }

    /// Returns each batch without an outcome. Of a partition's batches, those in flight come first.
    pub fn pending_batches(&self) -> impl Iterator<Item = (&TopicPartition, &ProducerBatch)> {
        self.slots.iter().flat_map(|slot| {
            slot.in_flight.iter().chain(&slot.queue).map(|batch| (&slot.partition, &**batch))
        })
    }

    pub fn acks_for(&self, partition: &TopicPartition) -> Acks {
        let first = || self.pending_batches().find(|(of, _)| *of == partition);
        self.has_mixed_modes.then(first).flatten().map_or(self.mode.acks, |(_, batch)| batch.mode.acks)
    }

    /// Sets the mode of the records that are appended from now on.
    pub fn set_mode(&mut self, mode: SendMode) {
        self.mode = mode;
        self.has_mixed_modes = true;
        for batch in self.slots.iter_mut().filter_map(|slot| slot.queue.back_mut()) {
            batch.seal();
        }
        self.reschedule_all();
    }

    pub fn first_queued_messages(&self) -> impl Iterator<Item = (i32, u64)> {
        self.slots
            .iter()
            .filter_map(|slot| Some((slot.partition.partition, slot.queue.front()?.first_message()?.number)))
    }

    /// Returns the topic of each partition whose batches are waiting for an unknown leader.
    #[inline]
    pub fn leaderless_topics(&self) -> impl Iterator<Item = TopicIndex> {
        self.leaderless.iter().map(|&index| self.slot(index).topic)
    }

    /// Returns true if no slot has a failed batch that may or may not be in the log.
    pub fn is_resolved(&self) -> bool {
        self.unresolved.is_empty()
    }

    // --- scheduling

    /// Indexes a slot under its current leader, or as leaderless, and reschedules it.
    fn assign_to_leader(&mut self, index: SlotIndex, metadata: &Metadata) {
        let slot = &mut self.slots[index.0 as usize];
        let known = metadata.partition(slot.topic, slot.partition.partition);
        let leader = known.and_then(|partition| partition.leader).filter(|_| !slot.queue.is_empty());
        slot.leader_epoch = known.map_or(-1, |partition| partition.leader_epoch);
        let before = core::mem::replace(&mut slot.node, leader);
        let queued = !slot.queue.is_empty();
        if before != leader {
            if let Some(node) = before.and_then(|node| self.nodes.get_mut(&node)) {
                node.slots.remove(&index);
            }
            if let Some(node) = leader {
                self.nodes.entry(node).or_default().slots.insert(index);
            }
        }
        if queued && leader.is_none() {
            self.leaderless.insert(index);
        } else {
            self.leaderless.remove(&index);
        }
        self.reschedule(index);
    }

    /// Applies leader changes from the metadata.
    #[inline]
    pub fn sync_leaders(&mut self, metadata: &Metadata) {
        if self.metadata_version != metadata.version() {
            self.reassign_all(metadata);
        }
    }

    #[cold]
    fn reassign_all(&mut self, metadata: &Metadata) {
        self.metadata_version = metadata.version();
        let mut queued: Vec<SlotIndex> = self.leaderless.iter().copied().collect();
        queued.extend(self.nodes.values().flat_map(|node| node.slots.iter().copied()));
        for index in queued {
            self.assign_to_leader(index, metadata);
        }
    }

    /// Returns the time at which the slot is ready to send; `Instant(0)` means now.
    fn readiness(&self, index: SlotIndex) -> Option<Instant> {
        let slot = self.slot(index);
        let first = slot.first_to_send()?;
        if self.is_held_back(index, first) {
            return None;
        }
        let full = slot.queue.len() > 1 || first.is_full(self.codec, self.ratio(slot.topic));
        let sendable = if full || self.skip_linger { Instant(0) } else { first.last_attempt + self.linger };
        Some(sendable.max(slot.backoff_end(first)))
    }

    #[inline(always)]
    fn reschedule(&mut self, index: SlotIndex) {
        let slot = self.slot(index);
        if slot.ready_at.is_some() || !slot.queue.is_empty() {
            self.reschedule_queued(index);
        }
    }

    fn reschedule_queued(&mut self, index: SlotIndex) {
        let ready_at = self.readiness(index);
        if ready_at.is_none() && self.slot(index).first_to_send().is_some() {
            self.held_back.insert(index);
        }

        let slot = &mut self.slots[index.0 as usize];
        if slot.ready_at == ready_at {
            return;
        }
        if let Some(before) = slot.ready_at.take() {
            self.ready_at.remove(&(before, index));
        }
        if let Some(ready_at) = ready_at {
            slot.ready_at = Some(ready_at);
            self.ready_at.insert((ready_at, index));
        }
    }

    fn reschedule_all(&mut self) {
        let queued: Vec<SlotIndex> =
            self.nodes.values().flat_map(|node| node.slots.iter().copied()).collect();
        for index in queued {
            self.reschedule(index);
        }
    }

    /// Disables or re-enables lingering.
    pub fn set_skip_linger(&mut self, skip_linger: bool) {
        if self.skip_linger != skip_linger {
            self.skip_linger = skip_linger;
            self.wakes_sender |= skip_linger;
            self.reschedule_all();
        }
    }

    /// Returns true if the application has woken the sender since the last call.
    #[inline]
    pub fn take_wakeup(&mut self) -> bool {
        core::mem::take(&mut self.wakes_sender)
    }

    /// Returns the brokers that could not take their ready batches in the last round.
    #[inline]
    pub fn awaited_brokers(&self) -> &[i32] {
        self.due_nodes.iter().as_slice()
    }

    /// Returns true if a batch is held back although its leader is ready.
    #[inline]
    pub fn holds_back_for(&mut self, is_ready: impl Fn(i32) -> bool) -> bool {
        let mut position = 0;
        while let Some(&index) = self.held_back.iter().as_slice().get(position) {
            let slot = self.slot(index);
            if !slot.first_to_send().is_some_and(|first| self.is_held_back(index, first)) {
                self.held_back.remove(&index);
            } else if slot.node.is_some_and(&is_ready) {
                return true;
            } else {
                position += 1;
            }
        }
        false
    }

    /// Returns true if a batch may be ready for some broker.
    #[inline]
    pub fn has_due(&self, now: Instant) -> bool {
        !self.due_nodes.is_empty() || self.ready_at.first().is_some_and(|&(time, _)| time <= now)
    }

    /// Returns the brokers that have ready batches.
    pub fn due_nodes(&mut self, now: Instant) -> SmallVec<i32, 8> {
        while let Some(&(ready_at, index)) = self.ready_at.first() {
            if ready_at > now {
                break;
            }
            self.ready_at.remove(&(ready_at, index));
            let slot = &mut self.slots[index.0 as usize];
            slot.ready_at = None;
            let node = slot.node.expect("a ready slot has a leader");
            self.due_nodes.insert(node);
            self.nodes.entry(node).or_default().due_since.get_or_insert(now);
        }
        // A broker's ready partitions may have moved to another leader since.
        let nodes = &self.nodes;
        self.due_nodes.retain(|node| nodes.get(node).is_some_and(|queue| !queue.slots.is_empty()));
        SmallVec::from(self.due_nodes.iter().as_slice())
    }

    /// Returns the next time at which a batch becomes ready or expires.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        let ready = self.ready_at.first().map(|&(time, _)| time);
        crate::net::min_deadline(ready, self.next_expiry())
    }

    #[inline]
    pub fn next_expiry(&self) -> Option<Instant> {
        self.expiry.front().map(|&(created, _, _)| created + self.delivery_timeout)
    }

    // --- draining

    /// Takes the first batch of each partition that the broker leads, even if it is lingering, up to the size
    /// of one request. The batches are then in flight.
    pub fn drain(
        &mut self,
        now: Instant,
        node: i32,
        codecs: &dyn Codecs,
    ) -> Result<Vec<Drained>, BatchError> {
        self.due_nodes.remove(&node);
        let Some(queue) = self.nodes.get_mut(&node) else { return Ok(Vec::new()) };
        queue.due_since = None;
        let mut order: SmallVec<SlotIndex, 8> = SmallVec::from(queue.slots.iter().as_slice());
        if let Some(from) = queue.drain_start {
            let before = order.partition_point(|index| *index < from);
            order.rotate_left(before);
        }
        let mut drained: Vec<Drained> = Vec::with_capacity(order.len());
        let mut size = 0;
        for &index in &order {
            let ratio = self.ratio(self.slot(index).topic);
            let slot = self.slot(index);
            let Some(first) = slot.queue.front().filter(|_| !slot.muted) else { continue };
            if slot.backoff_end(first) > now || self.is_held_back(index, first) {
                continue;
            }
            // A request has one value of `acks`.
            if self.has_mixed_modes && drained.first().is_some_and(|part| part.acks != first.mode.acks) {
                continue;
            }
            if size + first.size(self.codec, ratio) > self.max_request_size && !drained.is_empty() {
                self.nodes.get_mut(&node).expect("the node's queue was looked up above").drain_start =
                    Some(index);
                break;
            }
            let slot = &mut self.slots[index.0 as usize];
            let mut batch = slot.queue.pop_front().expect("the slot's first batch was checked above");
            let is_first_attempt = batch.attempts == 0;
            let renumbers_retries = self.mutants.has(Mutant::NewSequenceOnRetry);
            let needs_sequence = batch.mode.is_idempotent && (!batch.has_sequence() || renumbers_retries);
            if let Some(identity) = self.identity.filter(|_| needs_sequence) {
                slot.assign_sequence(&mut batch, identity);
            }
            let records = batch.close(self.codec, codecs)?;
            size += records.len();
            batch.last_attempt = now;
            batch.leader_epoch = slot.leader_epoch;
            batch.broker = node;
            (slot.last_size, slot.last_count) = (records.len(), batch.count());
            slot.muted = self.keeps_order;
            let (plain, compressed) = batch.plain_and_compressed();
            drained.push(Drained {
                slot: index,
                partition: slot.partition.partition,
                id: batch.id,
                attempt: batch.attempts + 1,
                acks: batch.mode.acks,
                messages: batch.messages(),
                records,
            });
            let topic = slot.topic;
            slot.in_flight.push_back(batch);
            if is_first_attempt && self.codec.compression != wire::Compression::None {
                let ratio = self.topic(topic).ratio.get_or_insert(CompressionRatio::INITIAL);
                ratio.observe(compressed, plain);
            }
        }
        for &index in &order {
            self.on_queue_shrunk(index);
        }
        Ok(drained)
    }

    /// Updates the indexes after a slot's queue has become shorter.
    fn on_queue_shrunk(&mut self, index: SlotIndex) {
        let slot = &mut self.slots[index.0 as usize];
        if slot.queue.is_empty() {
            if let Some(node) = slot.node.take() {
                self.nodes.get_mut(&node).expect("a slot's node has a queue").slots.remove(&index);
            }
            self.leaderless.remove(&index);
        }
        self.reschedule(index);
    }

    // --- outcomes

    /// Removes a batch from those in flight, whether or not there was a response. `None` if it has already
    /// expired.
    pub fn take_in_flight(&mut self, index: SlotIndex, id: u64) -> Option<Box<ProducerBatch>> {
        let slot = &mut self.slots[index.0 as usize];
        slot.muted = false;
        let batch = match slot.in_flight.front() {
            Some(oldest) if oldest.id == id => slot.in_flight.pop_front(),
            _ => slot
                .in_flight
                .iter()
                .position(|batch| batch.id == id)
                .and_then(|found| slot.in_flight.remove(found)),
        };
        self.reschedule(index);
        batch
    }

    /// Requeues a batch for a retry: at the front, but behind batches that were sent before it.
    pub fn requeue(
        &mut self,
        now: Instant,
        index: SlotIndex,
        mut batch: Box<ProducerBatch>,
        metadata: &Metadata,
        rng: &mut Rng,
    ) {
        batch.retry_at = now + self.retry_backoff.after(batch.attempts, rng);
        batch.attempts = batch.attempts.saturating_add(1);
        batch.last_attempt = now;
        self.slots[index.0 as usize].insert_in_order(batch, self.has_mixed_modes);
        self.assign_to_leader(index, metadata);
    }

    /// Splits a batch that was too large for the broker and requeues the parts.
    pub fn split(
        &mut self,
        index: SlotIndex,
        batch: Box<ProducerBatch>,
        metadata: &Metadata,
        codecs: &dyn Codecs,
    ) -> Result<(), BatchError> {
        let (plain, compressed) = batch.plain_and_compressed();
        let topic = self.slot(index).topic;
        self.topic(topic)
            .ratio
            .get_or_insert(CompressionRatio::INITIAL)
            .reset(CompressionRatio::from_sizes(compressed, plain));
        let parts = batch.split(&mut self.next_id, self.batch_size, self.codec, codecs)?;
        self.incomplete += parts.len();
        for part in parts.into_iter().rev() {
            self.memory_used += part.memory as u64;
            // The parts keep the original's creation time, so they expire before newer batches.
            let position = self.expiry.partition_point(|&(created, _, _)| created <= part.created);
            self.expiry.insert(position, (part.created, index, part.id));
            self.slots[index.0 as usize].insert_in_order(part, self.has_mixed_modes);
        }
        self.deallocate(&batch);
        self.assign_to_leader(index, metadata);
        Ok(())
    }

    /// Frees the memory of a batch that has its outcome.
    pub fn deallocate(&mut self, batch: &ProducerBatch) {
        self.memory_used -= batch.memory as u64;
        self.incomplete -= 1;
        while let Some(&(_, index, id)) = self.expiry.front() {
            if self.is_incomplete(index, id) {
                break;
            }
            self.expiry.pop_front();
        }
    }

    fn is_incomplete(&self, index: SlotIndex, id: u64) -> bool {
        let slot = self.slot(index);
        [&slot.in_flight, &slot.queue]
            .iter()
            .any(|batches| (0..batches.len()).any(|index| batches[index].id == id))
    }

    /// Returns true if a delivery timeout may have expired.
    #[inline]
    pub fn has_expired(&self, now: Instant) -> bool {
        self.expiry.front().is_some_and(|&(created, _, _)| created + self.delivery_timeout <= now)
    }

    /// Takes a queued or in-flight batch whose delivery timeout has expired.
    #[cold]
    #[inline(never)]
    pub fn expire(&mut self, now: Instant) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        loop {
            let &(created, index, id) = self.expiry.front()?;
            if created + self.delivery_timeout > now {
                return None;
            }
            self.expiry.pop_front();
            let slot = &mut self.slots[index.0 as usize];
            if let Some(found) = slot.queue.iter().position(|batch| batch.id == id) {
                let batch = slot.queue.remove(found).expect("the batch was found in the queue above");
                self.on_queue_shrunk(index);
                return Some((index, batch));
            }
            if let Some(found) = slot.in_flight.iter().position(|batch| batch.id == id) {
                let mut batch =
                    slot.in_flight.remove(found).expect("the batch was found among those in flight above");
                // The response may still arrive, or never.
                batch.maybe_appended = true;
                self.reschedule(index);
                return Some((index, batch));
            }
        }
    }

    /// Returns true if the batch's delivery timeout has expired.
    pub fn is_expired(&self, now: Instant, batch: &ProducerBatch) -> bool {
        batch.created + self.delivery_timeout <= now
    }

    /// Takes any batch without an outcome; batches of one partition come in order.
    pub fn take_any(&mut self) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        let index =
            self.slots.iter().position(|slot| !(slot.queue.is_empty() && slot.in_flight.is_empty()))?;
        let slot = &mut self.slots[index];
        let index = SlotIndex(index as u32);
        if slot.in_flight.is_empty() {
            let batch = slot.queue.pop_front().expect("the slot has a batch, and none is in flight");
            self.on_queue_shrunk(index);
            return Some((index, batch));
        }
        let mut batch = slot.in_flight.pop_front().expect("the slot has a batch in flight");
        batch.maybe_appended = true;
        self.reschedule(index);
        Some((index, batch))
    }

    pub fn batch_wait(&self, partition: &TopicPartition) -> Option<BatchWait> {
        let slot = self.slots.iter().find(|slot| slot.partition == *partition)?;
        let queued = slot.queue.front();
        if let Some(sent) = slot.in_flight.front().filter(|sent| queued.is_none_or(|it| sent.id < it.id)) {
            return Some(BatchWait::Response(sent.broker));
        }

        let batch = queued.filter(|batch| slot.backoff_end(batch) > batch.last_attempt)?;
        let delay = batch.retry_at.since(batch.last_attempt);
        Some(BatchWait::Backoff(self.retry_backoff.timer(
            batch.last_attempt,
            delay,
            TimerSetting::RetryBackoff,
        )))
    }

    /// Returns true if any batch has never been sent.
    pub fn has_unsent(&self) -> bool {
        self.slots.iter().any(|slot| slot.first_unsent().is_some())
    }

    /// Takes a batch that was never sent.
    pub fn take_unsent(&mut self) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        let mut slots = self.slots.iter().enumerate();
        let (index, found) = slots.find_map(|(index, slot)| Some((index, slot.first_unsent()?)))?;
        let batch =
            self.slots[index].queue.remove(found).expect("the unsent batch was found in the queue above");
        let index = SlotIndex(index as u32);
        self.on_queue_shrunk(index);
        Some((index, batch))
    }

    /// Asserts the invariants that hold between inputs.
    #[inline]
    pub fn check_invariants(&self) {
        assert!(self.memory_used <= self.buffer_memory || self.incomplete > 0);
        assert!(self.incomplete > 0 || self.memory_used == 0, "memory is freed with the last batch");
        for &(ready_at, index) in &self.ready_at {
            assert_eq!(self.slot(index).ready_at, Some(ready_at));
        }
    }
}

impl Slot {
    /// Returns the first queued batch, if the partition has a leader and is not muted.
    #[inline]
    fn first_to_send(&self) -> Option<&ProducerBatch> {
        self.queue.front().filter(|_| !self.muted && self.node.is_some()).map(|batch| &**batch)
    }

    /// Returns the end of a retry's backoff, which is skipped if the leader has changed (KIP-951).
    fn backoff_end(&self, first: &ProducerBatch) -> Instant {
        if first.attempts > 0 && self.leader_epoch <= first.leader_epoch {
            first.retry_at
        } else {
            Instant(0)
        }
    }
}
