//! Sequence numbers and transactions: under which identity batches are numbered, which partitions have joined, and what
//! follows from a batch that was given up.

use alloc::boxed::Box;
use alloc::vec::Vec;

use wire::sorted::SortedSet;

use super::super::batch::ProducerBatch;
use super::super::sequences::Identity;
use super::{Accumulator, Slot, SlotIndex};

/// So many batches of a producer a leader remembers. Were more sent from one on that has no answer (it hangs on a leader
/// that went silent, and the next leader takes what follows), it might come again when it is forgotten.
const REMEMBERED: u64 = 5;

impl Accumulator {
    /// Whether a slot's first batch must not be sent yet, for the sake of the sequence numbers or of the transaction.
    pub(super) fn is_held_back(&self, at: SlotIndex, first: &ProducerBatch) -> bool {
        if !self.idempotent {
            return false;
        }
        if self.joined.as_ref().is_some_and(|joined| !joined.contains(&at)) {
            return true;
        }
        let slot = self.slot(at);
        let Some(identity) = self.identity else { return true };
        let sequences = &slot.sequences;
        if first.has_sequence() {
            // It comes back, and goes when nothing before it is in flight.
            let age = sequences.age(first);
            return slot.in_flight.iter().any(|batch| sequences.age(batch) > age);
        }
        let Some(oldest) = slot.in_flight.iter().max_by_key(|batch| sequences.age(batch)) else {
            return sequences.unresolved;
        };
        // Under a new epoch it would begin at 0, and overtake what is in flight under the old one.
        let epoch_ends = sequences.identity != Some(identity);
        let too_far = sequences.batches_since(oldest) >= REMEMBERED;
        epoch_ends || too_far || sequences.none_acked() || sequences.unresolved
    }

    /// The id and epoch under which batches are numbered from now on; none: nothing is sent.
    pub fn set_identity(&mut self, identity: Option<Identity>) {
        if self.identity != identity {
            self.identity = identity;
            self.reschedule_all();
        }
    }

    /// The partitions that have joined the transaction, if they have to: nothing is sent to others.
    pub fn set_joined(&mut self, joined: Option<SortedSet<SlotIndex>>) {
        if self.joined != joined {
            self.joined = joined;
            self.reschedule_all();
        }
    }

    /// More partitions have joined.
    pub fn join(&mut self, slots: &[SlotIndex]) {
        if let Some(joined) = &mut self.joined {
            joined.extend(slots);
        }
        for &at in slots {
            self.reschedule(at);
        }
    }

    /// Whether records for a partition have to wait until it has joined.
    pub fn must_join(&self, at: SlotIndex) -> bool {
        self.joined.as_ref().is_some_and(|joined| !joined.contains(&at))
    }

    /// Whether no batch of a partition was numbered before this one, which landed, and has no outcome yet.
    pub fn is_oldest(&self, at: SlotIndex, batch: &ProducerBatch) -> bool {
        let Slot { in_flight, queue, sequences, .. } = self.slot(at);
        let age = sequences.age(batch);
        let numbered = queue.iter().take_while(|other| other.has_sequence());
        !in_flight.iter().chain(numbered).any(|other| sequences.age(other) > age)
    }

    /// A batch that landed is in the log.
    pub fn acked(&mut self, at: SlotIndex, batch: &ProducerBatch) {
        if batch.has_sequence() {
            self.slots[at.0 as usize].sequences.acked(batch);
        }
    }

    /// A batch that was sent is given up: nothing new is sent to its partition before it is clear which sequence number
    /// the leader wants next.
    pub fn given_up(&mut self, at: SlotIndex, batch: &ProducerBatch) {
        if batch.has_sequence() {
            self.slots[at.0 as usize].sequences.unresolved = true;
            self.unresolved.insert(at);
            self.reschedule(at);
        }
    }

    /// Takes a partition of which a batch was given up and nothing is in flight any more, with whether there is a gap
    /// in its sequence numbers.
    pub fn next_resolved(&mut self) -> Option<(SlotIndex, bool)> {
        let at = *self.unresolved.iter().find(|&&at| !self.slot(at).has_numbered())?;
        self.unresolved.remove(&at);
        let sequences = &mut self.slots[at.0 as usize].sequences;
        sequences.unresolved = false;
        let gap = !sequences.all_acked();
        self.reschedule(at);
        Some((at, gap))
    }

    /// Whether [`Accumulator::next_resolved`] has something.
    pub fn has_resolved(&self) -> bool {
        self.unresolved.iter().any(|&at| !self.slot(at).has_numbered())
    }

    /// Numbers what is in flight and what came back anew, from 0.
    pub fn renumber(&mut self, at: SlotIndex, identity: Identity) {
        let slot = &mut self.slots[at.0 as usize];
        let Slot { in_flight, queue, sequences, .. } = slot;
        let numbered = queue.iter_mut().filter(|batch| batch.has_sequence());
        let mut batches: Vec<_> = in_flight.iter_mut().chain(numbered).collect();
        batches.sort_by_key(|batch| core::cmp::Reverse(sequences.age(batch)));
        sequences.begin(identity);
        for batch in batches {
            sequences.number(batch);
        }
        self.unresolved.remove(&at);
        self.reschedule(at);
    }
}

impl Slot {
    /// Numbers a batch that is sent for the first time.
    pub(super) fn number(&mut self, batch: &mut ProducerBatch, identity: Identity) {
        if self.sequences.identity != Some(identity) {
            assert!(self.in_flight.is_empty(), "a new epoch begins when nothing of the old one is in flight");
            self.sequences.begin(identity);
        }
        self.sequences.number(batch);
    }

    /// Whether some batch that was sent has no outcome yet.
    fn has_numbered(&self) -> bool {
        !self.in_flight.is_empty() || self.queue.front().is_some_and(|batch| batch.has_sequence())
    }

    /// Where in its queue the first batch is that was never sent.
    pub(super) fn first_unsent(&self) -> Option<usize> {
        self.queue.iter().position(|batch| !batch.has_sequence())
    }

    /// Puts a batch before those that were never sent, and behind those that were sent before it.
    pub(super) fn put_back(&mut self, batch: Box<ProducerBatch>) {
        let sequences = &self.sequences;
        let earlier = |other: &ProducerBatch| {
            batch.has_sequence() && other.has_sequence() && sequences.age(other) > sequences.age(&batch)
        };
        let position = self.queue.iter().take_while(|other| earlier(other)).count();
        self.queue.insert(position, batch);
    }
}
