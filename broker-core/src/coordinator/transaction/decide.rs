//! Side-effect-free decisions on what a request, a timeout or a restart does to a transactional id.
//!
//! Each is a function of the current state and the request, with Kafka's errors
//! (`TransactionCoordinator.scala`). The order of the checks matters: while a change is being written, the
//! producer must retry before its id or epoch is checked, because both may be about to change.

use crate::mutant::{Mutant, Mutants};
use wire::ErrorCode;

use super::state::{
    EPOCH_BUMP_VERSION, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, Partition, ProducerIdAndEpoch, Transaction,
    TransactionState, is_exhausted,
};

/// The coordinator's entry for one transactional id.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The committed state.
    pub current: Transaction,
    /// Target state of the change that is being written.
    pub pending: Option<TransactionState>,
    /// True if the epoch in `current` was bumped to fence the producer but is not written yet, so it must not
    /// be bumped again.
    pub fenced: bool,
    /// True until the first record of this id is written.
    pub is_new: bool,
}

/// Decision for an InitProducerId request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InitDecision {
    /// Write this new state.
    Transition(Transaction),
    /// Abort the open transaction first; the producer retries.
    Abort,
}

/// Decision for an EndTxn request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EndDecision {
    /// A retry of a completed request: repeat the response.
    Retry(ProducerIdAndEpoch),
    /// Write this commit or abort decision.
    Decide(Transaction),
}

/// An EndTxn request.
#[derive(Clone, Copy, Debug)]
pub(super) struct EndRequest {
    pub claim: ProducerIdAndEpoch,
    pub commit: bool,
    /// Transaction version that the client uses.
    pub client_version: i16,
}

/// Allocates an unused producer id.
pub(super) type NextId<'a> = &'a mut dyn FnMut() -> Result<i64, ErrorCode>;

impl Entry {
    pub fn new(current: Transaction, is_new: bool) -> Entry {
        Entry { current, pending: None, fenced: false, is_new }
    }

    pub fn init(
        &self,
        timeout_ms: i32,
        claim: Option<ProducerIdAndEpoch>,
        now_ms: i64,
        next_id: NextId<'_>,
    ) -> Result<InitDecision, ErrorCode> {
        let current = &self.current;
        if self.pending.is_some() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        let is_valid = |claim: ProducerIdAndEpoch| {
            current.producer_epoch == NO_PRODUCER_EPOCH
                || claim.producer_id == current.producer_id
                || claim.producer_id == current.previous_producer_id && is_exhausted(claim.epoch)
        };
        if !claim.is_none_or(is_valid) {
            return Err(ErrorCode::PRODUCER_FENCED);
        }
        match current.state {
            TransactionState::PrepareAbort | TransactionState::PrepareCommit => {
                Err(ErrorCode::CONCURRENT_TRANSACTIONS)
            }
            TransactionState::Ongoing => Ok(InitDecision::Abort),
            _ if is_exhausted(current.producer_epoch)
                && claim.is_none_or(|claim| claim.epoch == current.producer_epoch) =>
            {
                let id = next_id()?;
                Ok(InitDecision::Transition(current.with_producer_id(
                    id,
                    timeout_ms,
                    claim.is_some(),
                    now_ms,
                )))
            }
            _ if is_exhausted(current.producer_epoch) => Err(ErrorCode::PRODUCER_FENCED),
            _ => current.with_next_epoch(timeout_ms, claim, now_ms).map(InitDecision::Transition),
        }
    }

    /// Handles AddPartitionsToTxn and AddOffsetsToTxn. Returns `None` if nothing changes.
    pub fn add_partitions(
        &self,
        claim: ProducerIdAndEpoch,
        partitions: &[Partition],
        client_version: i16,
        now_ms: i64,
    ) -> Result<Option<Transaction>, ErrorCode> {
        if self.pending.is_some() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        self.check_claim(claim)?;
        let current = &self.current;
        if current.state.is_prepared() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        let all_known = partitions.iter().all(|p| current.partitions.contains(p));
        if current.state == TransactionState::Ongoing && all_known {
            return Ok(None);
        }
        Ok(Some(current.with_partitions(partitions.iter().cloned(), client_version, now_ms)))
    }

    /// Checks that a partition is part of the producer's transaction.
    pub fn verify(&self, claim: ProducerIdAndEpoch, partition: &Partition) -> Result<(), ErrorCode> {
        self.check_claim(claim)?;
        if self.current.state.is_prepared() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        let is_added = self.current.partitions.contains(partition);
        if is_added { Ok(()) } else { Err(ErrorCode::TRANSACTION_ABORTABLE) }
    }

    /// Returns `claim` unchanged, unless the mutant `ZombieNotFenced` replaces its epoch with the current
    /// one.
    pub fn effective_claim(&self, claim: ProducerIdAndEpoch, mutants: Mutants) -> ProducerIdAndEpoch {
        match mutants.has(Mutant::ZombieNotFenced) {
            true => ProducerIdAndEpoch { epoch: self.current.producer_epoch, ..claim },
            false => claim,
        }
    }

    /// Returns `request` unchanged, unless the mutant `LateEndAccepted` moves a late request to the current
    /// epoch.
    pub fn effective_end_request(&self, request: EndRequest, mutants: Mutants) -> EndRequest {
        let (current, claim) = (&self.current, request.claim);
        let late = current.state == TransactionState::Ongoing
            && current.producer_epoch == claim.epoch.saturating_add(1);
        match late && mutants.has(Mutant::LateEndAccepted) {
            true => {
                EndRequest { claim: ProducerIdAndEpoch { epoch: current.producer_epoch, ..claim }, ..request }
            }
            false => request,
        }
    }

    fn check_claim(&self, claim: ProducerIdAndEpoch) -> Result<(), ErrorCode> {
        if self.current.producer_id != claim.producer_id {
            return Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        }
        if self.current.producer_epoch != claim.epoch {
            return Err(ErrorCode::PRODUCER_FENCED);
        }
        Ok(())
    }

    pub fn end(
        &self,
        request: EndRequest,
        now_ms: i64,
        next_id: NextId<'_>,
    ) -> Result<EndDecision, ErrorCode> {
        match request.client_version {
            EPOCH_BUMP_VERSION.. => self.end_with_bump(request, now_ms, next_id),
            _ => self.end_without_bump(request, now_ms),
        }
    }

    /// Transaction version 2: the epoch distinguishes a retry from the next transaction's request.
    fn end_with_bump(
        &self,
        request: EndRequest,
        now_ms: i64,
        next_id: NextId<'_>,
    ) -> Result<EndDecision, ErrorCode> {
        use TransactionState::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit};
        let (current, EndRequest { claim, commit, .. }) = (&self.current, request);
        if self.pending.is_some() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        let overflowed = current.previous_producer_id == claim.producer_id
            && claim.epoch == i16::MAX - 1
            && current.producer_epoch == 0;
        let bumped = i32::from(current.producer_epoch) == i32::from(claim.epoch) + 1;
        if current.producer_id != claim.producer_id && !overflowed {
            return Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        }
        let same = claim.epoch == current.producer_epoch;
        let valid = match current.state {
            PrepareCommit | PrepareAbort => bumped,
            CompleteCommit | CompleteAbort => bumped || overflowed || same,
            _ => same,
        };
        if !valid {
            return Err(ErrorCode::PRODUCER_FENCED);
        }
        let is_retry = bumped || overflowed;
        let nothing_added = match (current.state, commit) {
            (Ongoing, _) => false,
            (CompleteCommit, true) | (CompleteAbort, false) if is_retry => {
                return Ok(EndDecision::Retry(ProducerIdAndEpoch {
                    producer_id: current.producer_id,
                    epoch: current.producer_epoch,
                }));
            }
            // The transaction being aborted has no partitions yet.
            (CompleteCommit | CompleteAbort, false) if !is_retry => true,
            (Empty, false) => true,
            (PrepareCommit, true) | (PrepareAbort, false) => return Err(ErrorCode::CONCURRENT_TRANSACTIONS),
            _ => return Err(ErrorCode::INVALID_TXN_STATE),
        };
        let next = self.next_producer_id_if_exhausted(next_id)?;
        Ok(EndDecision::Decide(current.decided(commit, request.client_version, next, nothing_added, now_ms)))
    }

    /// Returns the producer id that takes over if this epoch bump exhausts the epochs, otherwise
    /// `NO_PRODUCER_ID`.
    fn next_producer_id_if_exhausted(&self, next_id: NextId<'_>) -> Result<i64, ErrorCode> {
        if is_exhausted(self.current.producer_epoch) { next_id() } else { Ok(NO_PRODUCER_ID) }
    }

    fn end_without_bump(&self, request: EndRequest, now_ms: i64) -> Result<EndDecision, ErrorCode> {
        use TransactionState::{CompleteAbort, CompleteCommit, Ongoing, PrepareAbort, PrepareCommit};
        self.check_claim(request.claim)?;
        if self.pending.is_some() {
            return Err(ErrorCode::CONCURRENT_TRANSACTIONS);
        }
        match (self.current.state, request.commit) {
            (Ongoing, commit) => Ok(EndDecision::Decide(self.current.decided(
                commit,
                request.client_version,
                NO_PRODUCER_ID,
                false,
                now_ms,
            ))),
            (CompleteCommit, true) | (CompleteAbort, false) => Ok(EndDecision::Retry(request.claim)),
            (PrepareCommit, true) | (PrepareAbort, false) => Err(ErrorCode::CONCURRENT_TRANSACTIONS),
            _ => Err(ErrorCode::INVALID_TXN_STATE),
        }
    }

    /// Aborts the open transaction on the coordinator's initiative.
    ///
    /// In transaction version 2 the decision bumps the epoch like every end, so the producer can abort its
    /// transaction and continue. In older versions the epoch is bumped specifically to fence the producer,
    /// which takes effect immediately, whether or not the decision can be written.
    pub fn abort(
        &mut self,
        server_version: i16,
        now_ms: i64,
        next_id: NextId<'_>,
    ) -> Result<Transaction, ErrorCode> {
        assert!(self.current.state == TransactionState::Ongoing && self.pending.is_none());
        if server_version >= EPOCH_BUMP_VERSION {
            let next = self.next_producer_id_if_exhausted(next_id)?;
            return Ok(self.current.decided(false, server_version, next, false, now_ms));
        }
        if !self.fenced {
            self.current.producer_epoch = self.current.producer_epoch.saturating_add(1);
            self.fenced = true;
        }
        self.current.last_producer_epoch = NO_PRODUCER_EPOCH;
        Ok(self.current.decided(false, server_version, NO_PRODUCER_ID, false, now_ms))
    }

    /// Returns true if the open transaction has exceeded its producer's timeout.
    pub fn has_timed_out(&self, now_ms: i64) -> bool {
        self.pending.is_none()
            && self.current.state == TransactionState::Ongoing
            && self.current.start_ms.saturating_add(i64::from(self.current.timeout_ms)) < now_ms
    }

    /// Returns true if the id has been idle for `expiration_ms`.
    pub fn has_expired(&self, now_ms: i64, expiration_ms: i64) -> bool {
        self.pending.is_none()
            && self.current.state.may_expire()
            && self.current.update_ms <= now_ms.saturating_sub(expiration_ms)
    }
}
