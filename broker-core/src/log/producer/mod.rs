//! Producer state of a partition: Kafka's `ProducerStateManager`.
//!
//! For each producer id, it stores the epoch and the sequence ranges and offsets of the last five batches. A
//! duplicate batch is acknowledged with its original offset and not appended again; a sequence gap is
//! rejected (KIP-98, KIP-360). The state is derived from the log: after a restart or truncation it is rebuilt
//! from the nearest snapshot and the batches after it. A snapshot contains only the last batch of each
//! producer, so older duplicates are not detected after a restart.
//!
//! The module also tracks open transactions and completed ones whose marker is not yet replicated. The
//! smallest of their first offsets limits what `read_committed` consumers can see. The first batch of a
//! transaction must be verified with the transaction coordinator (KIP-890). A [`VerificationGuard`]
//! represents one such verification, and becomes invalid once a batch of that producer is appended.

mod batch;
mod snapshot;
#[cfg(test)]
mod tests;

use crate::mutant::{Mutant, Mutants};
use alloc::collections::{BTreeMap, VecDeque};
pub(super) use batch::ProducerBatch;
pub(super) use snapshot::{snapshot_offset, snapshot_offsets};
use wire::batch::increment_sequence;
use wire::sorted::SortedMap;

/// Number of batches retained per producer, equal to a client's maximum number of in-flight requests.
const NUM_BATCHES_TO_RETAIN: usize = 5;
const NO_SEQUENCE: i32 = -1;
const NO_EPOCH: i16 = -1;

/// Sequence and offset range of an appended batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BatchMetadata {
    first_sequence: i32,
    last_sequence: i32,
    first_offset: i64,
    last_offset: i64,
    timestamp: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ProducerEntry {
    epoch: i16,
    coordinator_epoch: i32,
    batches: VecDeque<BatchMetadata>,
    last_timestamp: i64,
    transaction_first_offset: Option<i64>,
}

impl ProducerEntry {
    #[inline(always)]
    fn add_batch(&mut self, batch: &ProducerBatch, first_offset: i64, last_offset: i64) {
        self.last_timestamp = batch.timestamp;
        if self.batches.len() == NUM_BATCHES_TO_RETAIN {
            self.batches.pop_front();
        }
        self.batches.push_back(BatchMetadata {
            first_sequence: batch.first_sequence,
            last_sequence: batch.last_sequence,
            first_offset,
            last_offset,
            timestamp: batch.timestamp,
        });
    }
}

/// The original of a duplicate batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Duplicate {
    pub first_offset: i64,
    pub last_offset: i64,
    pub timestamp: i64,
}

/// Reason for rejecting a producer's batch or marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProducerError {
    /// The producer was fenced by a newer epoch.
    StaleEpoch { known: i16 },
    /// The sequence number does not follow the last one.
    OutOfOrder { last: i32 },
    /// The first batch of a new epoch does not start at sequence 0.
    NewEpochNotAtZero { known: i16 },
    /// With transaction version 2, a producer without state must start at sequence 0.
    UnknownProducerNotAtZero,
    /// A batch with a lower sequence arrived earlier and has not been appended yet.
    EarlierBatchPending { lowest: i32 },
    /// The batch's transaction has not been verified with the coordinator.
    Unverified,
    /// The batch is non-transactional, but its producer has an open transaction.
    NotTransactional,
    /// The marker's coordinator was fenced by a newer epoch.
    StaleCoordinator { known: i32 },
}

/// Token for one verification of a producer's transaction with its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VerificationGuard(u64);

/// Verification status of the transaction that an append belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Verification {
    /// `transaction.partition.verification.enable` is off.
    #[default]
    Off,
    /// Only a transaction that is open in this partition may be continued.
    Required,
    /// The coordinator confirmed the verification with this guard.
    Verified(VerificationGuard),
}

/// State of a verification in progress (Kafka's `VerificationStateEntry`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct VerificationState {
    guard: VerificationGuard,
    lowest_sequence: i32,
    epoch: i16,
    since_ms: i64,
    supports_epoch_bump: bool,
}

/// A transaction completed by a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CompletedTxn {
    pub producer_id: i64,
    pub first_offset: i64,
    /// The marker's offset.
    pub last_offset: i64,
    pub commit: bool,
    /// Last stable offset once this transaction is complete and replicated, as stored in the transaction
    /// index.
    pub last_stable_offset: i64,
}

/// A producer as reported by DescribeProducers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActiveProducer {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The last sequence, -1 for none.
    pub last_sequence: i32,
    /// The timestamp of its last batch or marker.
    pub last_timestamp: i64,
    /// The coordinator's epoch in its last marker, -1 for none.
    pub coordinator_epoch: i32,
    /// First offset of the producer's open transaction.
    pub transaction_first_offset: Option<i64>,
}

/// The producers of one log.
#[derive(Clone, Debug)]
pub(super) struct ProducerStateManager {
    by_id: BTreeMap<i64, ProducerEntry>,
    /// End offset (exclusive) of the records reflected in this state.
    pub end_offset: i64,
    /// The offset of the latest snapshot.
    pub last_snapshot: Option<i64>,
    /// Open transactions: first offset, producer id.
    ongoing: BTreeMap<i64, i64>,
    /// Completed transactions whose marker is at or above the high watermark: first offset, marker offset.
    unreplicated: BTreeMap<i64, i64>,
    /// Smallest first offset in `ongoing` and `unreplicated`, or `i64::MAX` if both are empty.
    first_unstable: i64,
    verifications: BTreeMap<i64, VerificationState>,
    next_guard: u64,
    mutants: Mutants,
}

impl Default for ProducerStateManager {
    fn default() -> ProducerStateManager {
        ProducerStateManager {
            by_id: BTreeMap::new(),
            end_offset: 0,
            last_snapshot: None,
            ongoing: BTreeMap::new(),
            unreplicated: BTreeMap::new(),
            first_unstable: i64::MAX,
            verifications: BTreeMap::new(),
            next_guard: 0,
            mutants: Mutants::NONE,
        }
    }
}

impl ProducerStateManager {
    pub fn new(mutants: Mutants) -> ProducerStateManager {
        ProducerStateManager { mutants, ..ProducerStateManager::default() }
    }

    /// Validates a client's batch. Returns `None` if it is new, or the original if it is a duplicate.
    pub fn check(
        &self,
        batch: &ProducerBatch,
        verification: Verification,
    ) -> Result<Option<Duplicate>, ProducerError> {
        let known = self.by_id.get(&batch.id);
        if let Some(same) = known.filter(|known| known.epoch == batch.epoch).and_then(|known| {
            let same = |b: &&BatchMetadata| {
                b.first_sequence == batch.first_sequence && b.last_sequence == batch.last_sequence
            };
            let window =
                if self.mutants.has(Mutant::DuplicateWindowOfOne) { 1 } else { NUM_BATCHES_TO_RETAIN };
            known.batches.iter().rev().take(window).find(same)
        }) {
            return Ok(Some(Duplicate {
                first_offset: same.first_offset,
                last_offset: same.last_offset,
                timestamp: same.timestamp,
            }));
        }
        self.check_transaction(batch, verification)?;
        self.check_epoch(batch, known)?;
        self.check_sequence(batch, known)?;
        match known {
            Some(known) if known.transaction_first_offset.is_some() && !batch.transactional => {
                Err(ProducerError::NotTransactional)
            }
            _ => Ok(None),
        }
    }

    /// Validates a batch from a local coordinator (transactional offsets or a marker), which has no sequence
    /// number.
    pub fn check_coordinator_batch(
        &self,
        batch: &ProducerBatch,
        verification: Verification,
        transaction_version: i8,
    ) -> Result<(), ProducerError> {
        if batch.control {
            return self.check_marker(batch, transaction_version);
        }
        self.check_transaction(batch, verification)?;
        self.check_epoch(batch, self.by_id.get(&batch.id))?;
        if self.open_transaction(batch.id).is_some() && !batch.transactional {
            return Err(ProducerError::NotTransactional);
        }
        Ok(())
    }

    /// Checks that a transactional batch continues an open transaction or has a valid verification.
    fn check_transaction(
        &self,
        batch: &ProducerBatch,
        verification: Verification,
    ) -> Result<(), ProducerError> {
        if !batch.transactional || self.has_ongoing(batch.id, batch.epoch) {
            return Ok(());
        }
        let verified = match verification {
            Verification::Off => true,
            Verification::Required => false,
            // A guard that was already used, or never issued, does not match.
            Verification::Verified(guard) => {
                self.verifications.get(&batch.id).is_some_and(|u| u.guard == guard)
            }
        };
        if verified {
            return Ok(());
        }
        self.check_epoch(batch, self.by_id.get(&batch.id))?;
        Err(ProducerError::Unverified)
    }

    fn check_epoch(&self, batch: &ProducerBatch, known: Option<&ProducerEntry>) -> Result<(), ProducerError> {
        if self.mutants.has(Mutant::ZombieNotFenced) {
            return Ok(());
        }
        match known {
            Some(known) if batch.epoch < known.epoch => Err(ProducerError::StaleEpoch { known: known.epoch }),
            _ => Ok(()),
        }
    }

    fn check_sequence(
        &self,
        batch: &ProducerBatch,
        known: Option<&ProducerEntry>,
    ) -> Result<(), ProducerError> {
        if self.mutants.has(Mutant::SequenceNotChecked) {
            return Ok(());
        }
        let first = batch.first_sequence;
        if let Some(pending) = self.verifications.get(&batch.id) {
            let no_state = known.is_none_or(|known| known.batches.is_empty());
            if pending.supports_epoch_bump && first != 0 && no_state {
                return Err(ProducerError::UnknownProducerNotAtZero);
            }
            if first > pending.lowest_sequence {
                return Err(ProducerError::EarlierBatchPending { lowest: pending.lowest_sequence });
            }
        }
        let Some(known) = known else { return Ok(()) };
        if batch.epoch != known.epoch {
            let fresh = first == 0 || known.epoch == NO_EPOCH;
            return if fresh { Ok(()) } else { Err(ProducerError::NewEpochNotAtZero { known: known.epoch }) };
        }
        let last = known.batches.back().map_or(NO_SEQUENCE, |b| b.last_sequence);
        let follows = first == increment_sequence(last, 1) || last == NO_SEQUENCE && first == 0;
        if follows { Ok(()) } else { Err(ProducerError::OutOfOrder { last }) }
    }

    /// Validates a marker. With transaction version 2 the coordinator bumps the epoch before it writes the
    /// marker, so a marker without a higher epoch is late, unless it is a retry for a completed transaction
    /// (KIP-1228, KAFKA-19999).
    fn check_marker(&self, batch: &ProducerBatch, transaction_version: i8) -> Result<(), ProducerError> {
        let Some(known) = self.by_id.get(&batch.id) else { return Ok(()) };
        let is_retry = batch.epoch == known.epoch && known.transaction_first_offset.is_none();
        let late = match transaction_version {
            2.. if !self.mutants.has(Mutant::LateMarkerAccepted) => batch.epoch <= known.epoch && !is_retry,
            _ => batch.epoch < known.epoch,
        };
        if late {
            return Err(ProducerError::StaleEpoch { known: known.epoch });
        }
        match batch.marker {
            Some(marker) if marker.coordinator_epoch < known.coordinator_epoch => {
                Err(ProducerError::StaleCoordinator { known: known.coordinator_epoch })
            }
            _ => Ok(()),
        }
    }

    /// Updates the state for an appended batch of any origin. Returns the transaction that it completed, if
    /// any.
    #[inline(always)]
    pub fn on_append(
        &mut self,
        batch: &ProducerBatch,
        first_offset: i64,
        last_offset: i64,
    ) -> Option<CompletedTxn> {
        // Fast path: a non-transactional batch from a known producer.
        if !batch.control
            && !batch.transactional
            && let Some(producer) = self.by_id.get_mut(&batch.id).filter(|known| known.epoch == batch.epoch)
        {
            producer.add_batch(batch, first_offset, last_offset);
            return None;
        }
        self.on_append_general(batch, first_offset, last_offset)
    }

    #[inline(never)]
    fn on_append_general(
        &mut self,
        batch: &ProducerBatch,
        first_offset: i64,
        last_offset: i64,
    ) -> Option<CompletedTxn> {
        if batch.control && batch.marker.is_none() {
            // Compaction has removed the entire transaction.
            return None;
        }
        if batch.transactional && !self.verifications.is_empty() {
            self.end_verification(batch);
        }
        let producer = self.by_id.entry(batch.id).or_insert_with(|| ProducerEntry {
            epoch: batch.epoch,
            coordinator_epoch: -1,
            batches: VecDeque::new(),
            last_timestamp: batch.timestamp,
            transaction_first_offset: None,
        });
        if producer.epoch != batch.epoch {
            producer.epoch = batch.epoch;
            producer.batches.clear();
        }
        producer.last_timestamp = batch.timestamp;
        if let Some(marker) = batch.marker {
            // A marker ends the transaction; it has no sequence of its own.
            producer.coordinator_epoch = marker.coordinator_epoch;
            let first_offset = producer.transaction_first_offset.take()?;
            return Some(self.complete(batch.id, first_offset, last_offset, marker.commit));
        }
        if batch.transactional && producer.transaction_first_offset.is_none() {
            producer.transaction_first_offset = Some(first_offset);
            self.ongoing.insert(first_offset, batch.id);
            self.first_unstable = self.first_unstable.min(first_offset);
        }
        producer.add_batch(batch, first_offset, last_offset);
        None
    }

    fn complete(
        &mut self,
        producer_id: i64,
        first_offset: i64,
        last_offset: i64,
        commit: bool,
    ) -> CompletedTxn {
        let was_open = self.ongoing.remove(&first_offset);
        assert_eq!(
            was_open,
            Some(producer_id),
            "a completed transaction must have been open for the same producer"
        );
        self.unreplicated.insert(first_offset, last_offset);
        let next_open = self.ongoing.keys().next().copied();
        let last_stable_offset = next_open.unwrap_or(last_offset + 1);
        CompletedTxn { producer_id, first_offset, last_offset, commit, last_stable_offset }
    }

    // --- transactions

    /// Returns the first offset of any transaction that is open or whose marker is not replicated.
    #[inline]
    pub fn first_unstable_offset(&self) -> Option<i64> {
        (self.first_unstable != i64::MAX).then_some(self.first_unstable)
    }

    /// Records that markers below `offset` are replicated.
    #[inline]
    pub fn on_replicated(&mut self, offset: i64) {
        if !self.unreplicated.is_empty() {
            self.unreplicated.retain(|_, marker| *marker >= offset);
            self.update_first_unstable();
        }
    }

    fn update_first_unstable(&mut self) {
        let first = |transactions: &BTreeMap<i64, i64>| transactions.keys().next().copied();
        let (ongoing, unreplicated) = (first(&self.ongoing), first(&self.unreplicated));
        self.first_unstable = ongoing.into_iter().chain(unreplicated).min().unwrap_or(i64::MAX);
    }

    /// Returns the first offset and producer id of each open transaction, ascending.
    pub fn open_transactions(&self) -> impl Iterator<Item = (i64, i64)> + '_ {
        self.ongoing.iter().map(|(first, id)| (*first, *id))
    }

    fn open_transaction(&self, id: i64) -> Option<i64> {
        self.by_id.get(&id)?.transaction_first_offset
    }

    fn has_ongoing(&self, id: i64, epoch: i16) -> bool {
        self.by_id.get(&id).is_some_and(|p| p.transaction_first_offset.is_some() && p.epoch == epoch)
    }

    /// Starts verifying a producer's transaction. Returns `None` if it is already open in this log.
    pub fn start_verification(
        &mut self,
        now_ms: i64,
        id: i64,
        epoch: i16,
        sequence: i32,
        supports_epoch_bump: bool,
    ) -> Option<VerificationGuard> {
        if self.has_ongoing(id, epoch) {
            return None;
        }
        let next = &mut self.next_guard;
        let entry = self.verifications.entry(id).or_insert_with(|| {
            *next += 1;
            let guard = VerificationGuard(*next);
            VerificationState {
                guard,
                lowest_sequence: sequence,
                epoch,
                since_ms: now_ms,
                supports_epoch_bump,
            }
        });
        if epoch > entry.epoch {
            (entry.epoch, entry.lowest_sequence) = (epoch, sequence);
        } else if epoch == entry.epoch {
            entry.lowest_sequence = entry.lowest_sequence.min(sequence);
        }
        entry.supports_epoch_bump = supports_epoch_bump;
        Some(entry.guard)
    }

    /// Clears the verification state, which a data batch consumes and a marker makes obsolete. A marker of
    /// transaction version 2 carries the bumped epoch. If that is the epoch being verified, the verification
    /// belongs to the next transaction and is kept (`UnifiedLog.updateProducers`).
    fn end_verification(&mut self, batch: &ProducerBatch) {
        let is_next_transaction =
            |u: &VerificationState| u.supports_epoch_bump && batch.control && u.epoch == batch.epoch;
        if !self.verifications.get(&batch.id).is_some_and(is_next_transaction) {
            self.verifications.remove(&batch.id);
        }
    }

    /// Returns each producer's epoch and last offset, which the cleaner must preserve.
    pub fn last_records(&self) -> SortedMap<i64, (i16, Option<i64>)> {
        let last = |p: &ProducerEntry| (p.epoch, p.batches.back().map(|b| b.last_offset));
        self.by_id.iter().map(|(id, p)| (*id, last(p))).collect()
    }

    /// All producers, by id.
    pub fn active(&self) -> impl Iterator<Item = ActiveProducer> + '_ {
        self.by_id.iter().map(|(id, p)| ActiveProducer {
            producer_id: *id,
            producer_epoch: p.epoch,
            last_sequence: p.batches.back().map_or(NO_SEQUENCE, |b| b.last_sequence),
            last_timestamp: p.last_timestamp,
            coordinator_epoch: p.coordinator_epoch,
            transaction_first_offset: p.transaction_first_offset,
        })
    }

    /// Panics if the transaction state is inconsistent.
    pub fn check_invariants(&self) {
        if self.first_unstable == i64::MAX {
            assert!(
                self.ongoing.is_empty() && self.unreplicated.is_empty(),
                "transactions are tracked without a first unstable offset"
            );
            return;
        }
        for (first, id) in &self.ongoing {
            assert_eq!(
                self.open_transaction(*id),
                Some(*first),
                "an ongoing transaction must match its producer's entry"
            );
            assert!(*first < self.end_offset && self.first_unstable <= *first);
        }
    }

    /// Replaces the state with one rebuilt from the log's files, keeping verifications in progress.
    pub fn replace_with(&mut self, other: ProducerStateManager) {
        let (verifications, next_guard) = (core::mem::take(&mut self.verifications), self.next_guard);
        *self = ProducerStateManager { verifications, next_guard, mutants: self.mutants, ..other };
    }

    /// Keeps only the last batch of each producer, as a snapshot does.
    pub fn forget_older_batches(&mut self) {
        for producer in self.by_id.values_mut() {
            producer.batches.drain(..producer.batches.len().saturating_sub(1));
        }
    }

    /// Removes producers that have been idle for `producer.id.expiration.ms` and have no open transaction.
    /// Returns their ids.
    pub fn expire(&mut self, now_ms: i64, expiration_ms: i64) -> alloc::vec::Vec<i64> {
        let mut expired = alloc::vec::Vec::new();
        self.by_id.retain(|id, p| {
            let stays = p.transaction_first_offset.is_some()
                || now_ms.saturating_sub(p.last_timestamp) < expiration_ms;
            if !stays {
                expired.push(*id);
            }
            stays
        });
        self.verifications.retain(|_, u| now_ms.saturating_sub(u.since_ms) < expiration_ms);
        expired
    }

    /// Resets to an empty state that ends at offset `start`.
    pub fn clear(&mut self, start: i64) {
        self.by_id.clear();
        self.ongoing.clear();
        self.unreplicated.clear();
        self.first_unstable = i64::MAX;
        self.end_offset = start;
        self.last_snapshot = None;
    }

    /// Returns the id, epoch and last sequence of each producer.
    #[cfg(test)]
    pub fn ids(&self) -> alloc::vec::Vec<(i64, i16, i32)> {
        let last = |p: &ProducerEntry| p.batches.back().map_or(NO_SEQUENCE, |b| b.last_sequence);
        self.by_id.iter().map(|(id, p)| (*id, p.epoch, last(p))).collect()
    }
}
