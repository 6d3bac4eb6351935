//! Batches that wait, are sent, or come back (`RecordAccumulator.java`).
//!
//! Each partition that was ever produced to has a slot: a queue of batches, and those of it that are in flight. What
//! is due is kept in order of time, what a broker can be sent is kept by broker, and what expires is kept in order
//! of creation, so that neither a message nor a wake-up costs more with more partitions.
//!
//! With idempotence, the batches of a partition that were ever sent keep their order: those that come back stand in
//! their queue before those that were never sent, by sequence number, and none is sent again while an earlier one is
//! in flight.

mod append;
mod numbering;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::batch::BatchError;
use wire::drive::{Instant, Nanos};
use wire::sorted::{SortedMap, SortedSet};
use wire::{Codecs, Rope};

use super::batch::{Codec, ProducerBatch, Queue, Ratio};
use super::partitioner::Sticky;
use super::sequences::{Identity, Sequences};
use crate::Rng;
use crate::backoff::Backoff;
use crate::config::ProducerConfig;
use crate::event::{Made, TopicPartition};
use crate::metadata::{Metadata, TopicIndex};
use crate::mutant::{Mutant, Mutants};

/// A partition that was produced to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SlotIndex(u32);

#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub topic: TopicIndex,
    pub partition: TopicPartition,
    queue: Queue,
    in_flight: Queue,
    sequences: Sequences,
    /// With one request in flight, a partition's next batch waits for the one before it.
    muted: bool,
    /// The leader while there is a queue.
    node: Option<i32>,
    leader_epoch: i32,
    /// Its entry in `ready_at`.
    ready_at: Option<Instant>,
    /// How large its last batch became, in bytes and records: the next one reserves as much.
    last_size: usize,
    last_count: usize,
}

#[derive(Clone, Debug, Default)]
struct Topic {
    slots: Vec<Option<SlotIndex>>,
    sticky: Sticky,
    /// How many records went round (`RoundRobinPartitioner`).
    rounds: u32,
    ratio: Option<Ratio>,
}

#[derive(Clone, Debug, Default)]
struct NodeQueue {
    /// The slots that it leads and that have a queue.
    slots: SortedSet<SlotIndex>,
    /// Where to begin to drain, so that no partition starves.
    from: Option<SlotIndex>,
    /// Since when something is due that it has not taken.
    due_since: Option<Instant>,
}

/// There is no memory for another batch: wait until one is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Exhausted {
    pub wanted: usize,
    pub available: u64,
}

/// A batch on its way.
#[derive(Clone, Debug)]
pub(super) struct Drained {
    pub slot: SlotIndex,
    pub partition: i32,
    pub id: u64,
    /// 1 for the first.
    pub attempt: u32,
    pub made: Arc<[Made]>,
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
    /// One request in flight at most: batches of a partition must not overtake one another.
    keeps_order: bool,
    /// Batches are numbered, under `identity` once it is known.
    idempotent: bool,
    identity: Option<Identity>,
    /// If partitions join transactions by request: those that have joined. Nothing is sent to others.
    joined: Option<SortedSet<SlotIndex>>,
    /// The slots that gave batches up whose fate is unknown.
    unresolved: SortedSet<SlotIndex>,
    codec: Codec,
    topics: Vec<Topic>,
    slots: Vec<Slot>,
    nodes: SortedMap<i32, NodeQueue>,
    leaderless: SortedSet<SlotIndex>,
    ready_at: SortedSet<(Instant, SlotIndex)>,
    due_nodes: SortedSet<i32>,
    /// Every batch in order of creation; those that are done are removed once they are first.
    expiry: VecDeque<(Instant, SlotIndex, u64)>,
    next_id: u64,
    memory_used: u64,
    incomplete: usize,
    /// Send everything without lingering: a flush, a close, or a caller that waits for memory.
    hurry: bool,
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
            idempotent: config.idempotence,
            identity: None,
            joined: None,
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
            expiry: VecDeque::new(),
            next_id: 0,
            memory_used: 0,
            incomplete: 0,
            hurry: false,
            metadata_version: 0,
            mutants: config.common.mutants,
        }
    }

    pub fn slot(&self, slot: SlotIndex) -> &Slot {
        &self.slots[slot.0 as usize]
    }

    /// The batches that have no outcome yet.
    pub fn incomplete(&self) -> usize {
        self.incomplete
    }

    /// Whether some batch waits for a leader that is not known.
    pub fn has_leaderless(&self) -> bool {
        !self.leaderless.is_empty()
    }

    /// Whether no batch was given up whose fate is unknown.
    pub fn is_resolved(&self) -> bool {
        self.unresolved.is_empty()
    }

    // --- where and when

    /// Puts a slot where its leader and its queue say.
    fn place(&mut self, at: SlotIndex, metadata: &Metadata) {
        let slot = &mut self.slots[at.0 as usize];
        let known = metadata.partition(slot.topic, slot.partition.partition);
        let leader = known.and_then(|partition| partition.leader).filter(|_| !slot.queue.is_empty());
        slot.leader_epoch = known.map_or(-1, |partition| partition.leader_epoch);
        let before = core::mem::replace(&mut slot.node, leader);
        let queued = !slot.queue.is_empty();
        if before != leader {
            if let Some(node) = before.and_then(|node| self.nodes.get_mut(&node)) {
                node.slots.remove(&at);
            }
            if let Some(node) = leader {
                self.nodes.entry(node).or_default().slots.insert(at);
            }
        }
        if queued && leader.is_none() {
            self.leaderless.insert(at);
        } else {
            self.leaderless.remove(&at);
        }
        self.reschedule(at);
    }

    /// Takes leaders over that changed.
    #[inline]
    pub fn sync_leaders(&mut self, metadata: &Metadata) {
        if self.metadata_version != metadata.version() {
            self.place_all(metadata);
        }
    }

    #[cold]
    fn place_all(&mut self, metadata: &Metadata) {
        self.metadata_version = metadata.version();
        let mut queued: Vec<SlotIndex> = self.leaderless.iter().copied().collect();
        queued.extend(self.nodes.values().flat_map(|node| node.slots.iter().copied()));
        for at in queued {
            self.place(at, metadata);
        }
    }

    /// When the slot makes its broker due; `Instant(0)` for now.
    fn readiness(&self, at: SlotIndex) -> Option<Instant> {
        let slot = self.slot(at);
        let first = slot.queue.front().filter(|_| !slot.muted && slot.node.is_some())?;
        if self.is_held_back(at, first) {
            return None;
        }
        let full = slot.queue.len() > 1 || first.is_full(self.codec, self.ratio(slot.topic));
        let sendable = if full || self.hurry { Instant(0) } else { first.last_attempt + self.linger };
        Some(sendable.max(slot.backs_off_until(first)))
    }

    #[inline(always)]
    fn reschedule(&mut self, at: SlotIndex) {
        let slot = self.slot(at);
        if slot.ready_at.is_some() || !slot.queue.is_empty() {
            self.reschedule_queued(at);
        }
    }

    fn reschedule_queued(&mut self, at: SlotIndex) {
        let ready_at = self.readiness(at);
        let slot = &mut self.slots[at.0 as usize];
        if slot.ready_at == ready_at {
            return;
        }
        if let Some(before) = slot.ready_at.take() {
            self.ready_at.remove(&(before, at));
        }
        if let Some(ready_at) = ready_at {
            slot.ready_at = Some(ready_at);
            self.ready_at.insert((ready_at, at));
        }
    }

    fn reschedule_all(&mut self) {
        let queued: Vec<SlotIndex> =
            self.nodes.values().flat_map(|node| node.slots.iter().copied()).collect();
        for at in queued {
            self.reschedule(at);
        }
    }

    /// From now on, or until it is told otherwise, nothing lingers.
    pub fn set_hurry(&mut self, hurry: bool) {
        if self.hurry != hurry {
            self.hurry = hurry;
            self.reschedule_all();
        }
    }

    /// Whether something may be due for some broker.
    #[inline]
    pub fn has_due(&self, now: Instant) -> bool {
        !self.due_nodes.is_empty() || self.ready_at.first().is_some_and(|&(at, _)| at <= now)
    }

    /// The brokers for which something is due.
    pub fn due_nodes(&mut self, now: Instant) -> SmallVec<[i32; 8]> {
        while let Some(&(ready_at, at)) = self.ready_at.first() {
            if ready_at > now {
                break;
            }
            self.ready_at.remove(&(ready_at, at));
            let slot = &mut self.slots[at.0 as usize];
            slot.ready_at = None;
            let node = slot.node.expect("only what has a leader is ready");
            self.due_nodes.insert(node);
            self.nodes.entry(node).or_default().due_since.get_or_insert(now);
        }
        // What was due for a broker may have gone to another since.
        let nodes = &self.nodes;
        self.due_nodes.retain(|node| nodes.get(node).is_some_and(|queue| !queue.slots.is_empty()));
        SmallVec::from_slice(self.due_nodes.iter().as_slice())
    }

    /// When something will be due, or expires.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        let ready = self.ready_at.first().map(|&(at, _)| at);
        let expires = self.expiry.front().map(|&(created, _, _)| created + self.delivery_timeout);
        crate::net::sooner(ready, expires)
    }

    // --- draining

    /// Takes the first batch of each partition that the broker leads, lingering or not, up to one request. They are
    /// in flight from now on.
    pub fn drain(
        &mut self,
        now: Instant,
        node: i32,
        codecs: &dyn Codecs,
    ) -> Result<Vec<Drained>, BatchError> {
        self.due_nodes.remove(&node);
        let Some(queue) = self.nodes.get_mut(&node) else { return Ok(Vec::new()) };
        queue.due_since = None;
        let mut order: SmallVec<[SlotIndex; 8]> = SmallVec::from_slice(queue.slots.iter().as_slice());
        if let Some(from) = queue.from {
            let before = order.partition_point(|at| *at < from);
            order.rotate_left(before);
        }
        let mut drained = Vec::with_capacity(order.len());
        let mut size = 0;
        for &at in &order {
            let ratio = self.ratio(self.slot(at).topic);
            let slot = self.slot(at);
            let Some(first) = slot.queue.front().filter(|_| !slot.muted) else { continue };
            if slot.backs_off_until(first) > now || self.is_held_back(at, first) {
                continue;
            }
            if size + first.size(self.codec, ratio) > self.max_request_size && !drained.is_empty() {
                self.nodes.get_mut(&node).expect("just seen").from = Some(at);
                break;
            }
            let slot = &mut self.slots[at.0 as usize];
            let mut batch = slot.queue.pop_front().expect("just seen");
            let newly = batch.attempts == 0;
            let anew = self.mutants.has(Mutant::NewSequenceOnRetry);
            if let Some(identity) = self.identity.filter(|_| !batch.has_sequence() || anew) {
                slot.number(&mut batch, identity);
            }
            let records = batch.close(self.codec, codecs)?;
            size += records.len();
            batch.last_attempt = now;
            batch.leader_epoch = slot.leader_epoch;
            (slot.last_size, slot.last_count) = (records.len(), batch.count());
            slot.muted = self.keeps_order;
            let (plain, compressed) = batch.plain_and_compressed();
            drained.push(Drained {
                slot: at,
                partition: slot.partition.partition,
                id: batch.id,
                attempt: batch.attempts + 1,
                made: batch.made(),
                records,
            });
            let topic = slot.topic;
            slot.in_flight.push_back(batch);
            if newly && self.codec.compression != wire::Compression::None {
                let ratio = self.topic(topic).ratio.get_or_insert(Ratio::START);
                ratio.observe(compressed, plain);
            }
        }
        for &at in &order {
            self.settle(at);
        }
        Ok(drained)
    }

    /// After a slot's queue got shorter.
    fn settle(&mut self, at: SlotIndex) {
        let slot = &mut self.slots[at.0 as usize];
        if slot.queue.is_empty() {
            if let Some(node) = slot.node.take() {
                self.nodes.get_mut(&node).expect("a slot's node has a queue").slots.remove(&at);
            }
            self.leaderless.remove(&at);
        }
        self.reschedule(at);
    }

    // --- outcomes

    /// Takes a batch out of flight, with its answer or without. `None`: it expired before.
    pub fn land(&mut self, at: SlotIndex, id: u64) -> Option<Box<ProducerBatch>> {
        let slot = &mut self.slots[at.0 as usize];
        slot.muted = false;
        let batch = match slot.in_flight.front() {
            Some(oldest) if oldest.id == id => slot.in_flight.pop_front(),
            _ => slot
                .in_flight
                .iter()
                .position(|batch| batch.id == id)
                .and_then(|found| slot.in_flight.remove(found)),
        };
        self.reschedule(at);
        batch
    }

    /// Puts a batch that landed into its queue again: first, or behind what was sent before it.
    pub fn requeue(
        &mut self,
        now: Instant,
        at: SlotIndex,
        mut batch: Box<ProducerBatch>,
        metadata: &Metadata,
        rng: &mut Rng,
    ) {
        batch.retry_at = now + self.retry_backoff.after(batch.attempts, rng);
        batch.attempts = batch.attempts.saturating_add(1);
        batch.last_attempt = now;
        self.slots[at.0 as usize].put_back(batch);
        self.place(at, metadata);
    }

    /// Puts a batch that landed and was too large for the broker back in smaller ones.
    pub fn split(
        &mut self,
        at: SlotIndex,
        batch: Box<ProducerBatch>,
        metadata: &Metadata,
        codecs: &dyn Codecs,
    ) -> Result<(), BatchError> {
        let (plain, compressed) = batch.plain_and_compressed();
        let topic = self.slot(at).topic;
        self.topic(topic).ratio.get_or_insert(Ratio::START).reset(Ratio::of(compressed, plain));
        let parts = batch.split(&mut self.next_id, self.batch_size, self.codec, codecs)?;
        self.incomplete += parts.len();
        for part in parts.into_iter().rev() {
            self.memory_used += part.memory as u64;
            // Created with the batch that they come from, they expire with it: before what was created later.
            let position = self.expiry.partition_point(|&(created, _, _)| created <= part.created);
            self.expiry.insert(position, (part.created, at, part.id));
            self.slots[at.0 as usize].put_back(part);
        }
        self.forget(&batch);
        self.place(at, metadata);
        Ok(())
    }

    /// A batch that landed or expired has its outcome: its memory is free again.
    pub fn forget(&mut self, batch: &ProducerBatch) {
        self.memory_used -= batch.memory as u64;
        self.incomplete -= 1;
        while let Some(&(_, at, id)) = self.expiry.front() {
            if self.is_incomplete(at, id) {
                break;
            }
            self.expiry.pop_front();
        }
    }

    fn is_incomplete(&self, at: SlotIndex, id: u64) -> bool {
        let slot = self.slot(at);
        [&slot.in_flight, &slot.queue].iter().any(|batches| (0..batches.len()).any(|at| batches[at].id == id))
    }

    /// Whether a delivery time-out may have passed.
    #[inline]
    pub fn has_expired(&self, now: Instant) -> bool {
        self.expiry.front().is_some_and(|&(created, _, _)| created + self.delivery_timeout <= now)
    }

    /// Takes a batch whose delivery time-out has passed, waiting or in flight.
    #[cold]
    #[inline(never)]
    pub fn expire(&mut self, now: Instant) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        loop {
            let &(created, at, id) = self.expiry.front()?;
            if created + self.delivery_timeout > now {
                return None;
            }
            self.expiry.pop_front();
            let slot = &mut self.slots[at.0 as usize];
            if let Some(found) = slot.queue.iter().position(|batch| batch.id == id) {
                let batch = slot.queue.remove(found).expect("just found");
                self.settle(at);
                return Some((at, batch));
            }
            if let Some(found) = slot.in_flight.iter().position(|batch| batch.id == id) {
                let mut batch = slot.in_flight.remove(found).expect("just found");
                // Its answer may still come, or never.
                batch.maybe_appended = true;
                self.reschedule(at);
                return Some((at, batch));
            }
        }
    }

    /// Whether the delivery time-out of a batch has passed.
    pub fn is_expired(&self, now: Instant, batch: &ProducerBatch) -> bool {
        batch.created + self.delivery_timeout <= now
    }

    /// Takes any batch that has no outcome yet, those of one partition in their order.
    pub fn take_any(&mut self) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        let at = self.slots.iter().position(|slot| !(slot.queue.is_empty() && slot.in_flight.is_empty()))?;
        let slot = &mut self.slots[at];
        let at = SlotIndex(at as u32);
        if slot.in_flight.is_empty() {
            let batch = slot.queue.pop_front().expect("just seen");
            self.settle(at);
            return Some((at, batch));
        }
        let mut batch = slot.in_flight.pop_front().expect("just seen");
        batch.maybe_appended = true;
        self.reschedule(at);
        Some((at, batch))
    }

    /// Whether some batch was never sent.
    pub fn has_unsent(&self) -> bool {
        self.slots.iter().any(|slot| slot.first_unsent().is_some())
    }

    /// Takes a batch that was never sent.
    pub fn take_unsent(&mut self) -> Option<(SlotIndex, Box<ProducerBatch>)> {
        let mut slots = self.slots.iter().enumerate();
        let (at, found) = slots.find_map(|(at, slot)| Some((at, slot.first_unsent()?)))?;
        let batch = self.slots[at].queue.remove(found).expect("just found");
        let at = SlotIndex(at as u32);
        self.settle(at);
        Some((at, batch))
    }

    /// What must hold between inputs.
    #[inline]
    pub fn check_invariants(&self) {
        assert!(self.memory_used <= self.buffer_memory || self.incomplete > 0);
        assert!(self.incomplete > 0 || self.memory_used == 0, "memory is freed with the last batch");
        for &(ready_at, at) in &self.ready_at {
            assert_eq!(self.slot(at).ready_at, Some(ready_at));
        }
    }
}

impl Slot {
    /// A batch that is tried again waits for its backoff, unless the leader has changed meanwhile (KIP-951).
    fn backs_off_until(&self, first: &ProducerBatch) -> Instant {
        if first.attempts > 0 && self.leader_epoch <= first.leader_epoch {
            first.retry_at
        } else {
            Instant(0)
        }
    }
}
