//! Transactions (KIP-98, KIP-447, KIP-890): the transactional part of `TransactionManager.java`.
//!
//! The transactional id outlives a producer: InitProducerId at the id's coordinator ends any transaction that
//! an earlier producer left open, and fences that producer. Records and consumed offsets then go into
//! transactions that the coordinator commits or aborts atomically. With `transaction.version` 2, writing to a
//! partition adds it to the transaction, and every transaction end bumps the epoch, which fences late
//! requests. With older versions, partitions are added explicitly (`add_partitions`). The coordinator
//! requests are in `requests`.
//!
//! Like a blocking application thread, the owner starts one operation at a time
//! ([`Producer::init_transactions`], [`Producer::send_offsets`], [`Producer::end_transaction`]) and gets its
//! result from [`Producer::take_transaction_result`]. If [`Producer::must_abort`] is true, the transaction
//! can only be aborted; after any other [`Producer::transaction_error`], the producer must be replaced.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::sans_io::{Instant, Nanos};

use super::Producer;
use super::add_partitions::Additions;
use crate::consumer::{GroupMetadata, OffsetAndMetadata};
use crate::error::ClientError;
use crate::event::TopicPartition;
use crate::net::{Features, min_deadline};

/// First level of the feature `transaction.version` at which writing to a partition adds it to the
/// transaction.
const VERSION_2: i16 = 2;

/// State of a transactional producer (`TransactionManager.State`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransactionState {
    /// No producer id yet.
    #[default]
    Uninitialized,
    /// The producer id is being requested.
    Initializing,
    /// No transaction is open.
    Ready,
    InTransaction,
    Committing,
    Aborting,
    /// The transaction can only be aborted.
    AbortableError,
    /// The producer can no longer be used.
    FatalError,
}

/// Operation that the application is waiting for.
#[derive(Clone, Debug)]
pub(super) enum Operation {
    Init,
    Offsets { group: GroupMetadata, offsets: Vec<(TopicPartition, OffsetAndMetadata)> },
    End { commit: bool },
}

impl Operation {
    /// Returns the name that Java uses in timeout messages.
    pub fn name(&self) -> String {
        match self {
            Operation::Init => "InitProducerId".into(),
            Operation::Offsets { .. } => "AddOffsetsToTxn".into(),
            Operation::End { commit } => format!("EndTxn({commit})"),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Coordinator {
    pub node: Option<i32>,
}

/// Transaction state of a producer.
#[derive(Clone, Debug)]
pub(super) struct Transactions {
    id: Arc<str>,
    pub timeout: Nanos,
    pub state: TransactionState,
    pub operation: Option<(Operation, Instant)>,
    pub result: Option<Result<(), ClientError>>,
    /// True if the coordinator may know of the transaction, because records or offsets were sent in it.
    pub started: bool,
    /// Cause of `AbortableError` or `FatalError`.
    error: Option<ClientError>,
    pub transaction_coordinator: Coordinator,
    pub group_coordinator: Coordinator,
    /// True while a transaction request is in flight; there is at most one.
    pub request_in_flight: bool,
    pub retry_at: Option<Instant>,
    /// Cluster features as of the end of the last transaction; they apply to the next one.
    features: Features,
    /// `Some` if the transaction must add its partitions explicitly.
    pub additions: Option<Additions>,
    /// True if the epoch must be bumped after the transaction has ended (`clientSideEpochBumpRequired`).
    pub needs_epoch_bump: bool,
}

/// Kind of the transaction request in flight.
#[derive(Clone, Copy, Debug)]
pub(super) enum TransactionCall {
    Find { key_type: i8 },
    Init,
    Offsets,
    End,
    AddPartitions,
    AddOffsets,
}

impl Transactions {
    pub fn new(id: &str, timeout: Nanos) -> Transactions {
        Transactions {
            id: id.into(),
            timeout,
            state: TransactionState::Uninitialized,
            operation: None,
            result: None,
            started: false,
            error: None,
            transaction_coordinator: Coordinator::default(),
            group_coordinator: Coordinator::default(),
            request_in_flight: false,
            retry_at: None,
            features: Features::default(),
            additions: None,
            needs_epoch_bump: false,
        }
    }

    pub fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub fn deadline(&self) -> Option<Instant> {
        let deadline = self.operation.as_ref().map(|(_, deadline)| *deadline);
        let has_request = self.has_partitions_to_add() || self.operation.is_some();
        min_deadline(deadline, self.retry_at.filter(|_| has_request))
    }

    /// Returns true if AddPartitionsToTxn is due or in flight. None is sent in an error state.
    pub fn has_partitions_to_add(&self) -> bool {
        let is_open = matches!(
            self.state,
            TransactionState::InTransaction | TransactionState::Committing | TransactionState::Aborting
        );
        is_open && self.additions.as_ref().is_some_and(Additions::has_work)
    }

    /// Returns the error that `send` throws if records cannot be sent now.
    pub fn send_error(&self) -> Option<ClientError> {
        match self.state {
            TransactionState::InTransaction => None,
            TransactionState::AbortableError | TransactionState::FatalError => {
                Some(self.error_state_exception())
            }
            state => Some(ClientError::illegal_state(format!(
                "Cannot add partition to transaction while in state  {}",
                state_name(state)
            ))),
        }
    }

    fn error_state_exception(&self) -> ClientError {
        let text = "Cannot execute transactional method because we are in an error state";
        let error = ClientError::kafka(text);
        match &self.error {
            Some(cause) => error.caused_by(cause.clone()),
            None => error,
        }
    }

    /// Returns the error for unsent batches if the transaction will not be committed.
    pub fn unsent_batch_error(&self) -> Option<ClientError> {
        match self.state {
            TransactionState::AbortableError => self.error.clone(),
            TransactionState::Aborting => Some(ClientError {
                class: "org.apache.kafka.common.errors.TransactionAbortedException",
                ..ClientError::kafka("Failing batch since transaction was aborted")
            }),
            _ => None,
        }
    }

    /// Returns the group whose offsets are being sent.
    pub fn group(&self) -> Option<Arc<str>> {
        match &self.operation {
            Some((Operation::Offsets { group, .. }, _)) => Some(group.group.clone()),
            _ => None,
        }
    }

    /// Records that the coordinator may know of the transaction.
    pub fn mark_started(&mut self) {
        self.started = true;
    }

    /// Records that a batch or an unbatched record has failed, so that the transaction cannot commit
    /// (`maybeTransitionToErrorState`).
    pub fn record_failed(&mut self, error: &ClientError) {
        if is_fatal(error.code) {
            return self.fail(error.clone());
        }
        // The leader's next sequence number is unknown, so the next transaction must restart from 0.
        self.needs_epoch_bump |= self.additions.is_some();
        if self.state == TransactionState::Aborting {
            return;
        }
        if !error.code.retriable() && error.code != ErrorCode::INVALID_TXN_STATE {
            return self.fail_abortable(error.clone());
        }
        let text = "Transaction Request was aborted after exhausting retries.";
        let aborted = ClientError::from_code(ErrorCode::TRANSACTION_ABORTABLE, Some(text));
        self.fail_abortable(aborted.caused_by(error.clone()));
    }

    /// Handles a partition whose next sequence number is unknown (`maybeResolveSequences`). An earlier
    /// abortable error remains the cause.
    pub fn on_sequence_unresolved(&mut self) {
        self.needs_epoch_bump |= self.additions.is_some();
        if self.state != TransactionState::AbortableError {
            let text = "The client hasn't received acknowledgment for some previously sent messages and can no longer \
                        retry them. It is safe to abort the transaction and continue.";
            self.record_failed(&ClientError::kafka(text));
        }
    }

    /// Applies newer cluster features. An upgrade to version 2 requires an epoch bump, so that a late marker
    /// of an older transaction cannot end a new one.
    pub fn update_features(&mut self, features: Features, at_start: bool) {
        if features.epoch <= self.features.epoch {
            return;
        }
        let added_explicitly = self.adds_explicitly();
        self.features = features;
        self.needs_epoch_bump |= !at_start && added_explicitly && !self.adds_explicitly();
    }

    /// Returns true if the next transaction must add its partitions explicitly.
    pub fn adds_explicitly(&self) -> bool {
        self.features.transaction_version < VERSION_2
    }

    pub fn fail(&mut self, error: ClientError) {
        self.state = TransactionState::FatalError;
        self.error = Some(error);
        if self.operation.take().is_some() {
            self.result = self.error.clone().map(Err);
        }
    }

    /// Makes the transaction abort-only. Errors during an abort are ignored (`transitionToAbortableError`).
    pub fn fail_abortable(&mut self, error: ClientError) {
        match self.state {
            TransactionState::FatalError | TransactionState::Aborting => return,
            // There is nothing to abort, and without a producer id the producer is unusable.
            TransactionState::Uninitialized | TransactionState::Initializing => return self.fail(error),
            _ => {}
        }
        self.state = TransactionState::AbortableError;
        self.fail_operation(error.clone());
        self.error = Some(error);
    }

    /// Fails the pending operation; the application may request it again.
    pub fn fail_operation(&mut self, error: ClientError) {
        if self.operation.take().is_some() {
            self.result = Some(Err(error));
        }
    }

    /// Returns the error that Java throws if a different operation follows one that timed out.
    fn pending_operation_error(&self, requested: &Operation) -> Option<ClientError> {
        let before = match (self.state, requested) {
            (TransactionState::Initializing, Operation::Init)
            | (TransactionState::Committing, Operation::End { commit: true })
            | (TransactionState::Aborting, Operation::End { commit: false }) => return None,
            (TransactionState::Initializing, _) => "initTransactions",
            (TransactionState::Committing, _) => "commitTransaction",
            (TransactionState::Aborting, _) => "abortTransaction",
            _ => return None,
        };
        let now = match requested {
            Operation::Init => "initTransactions",
            Operation::Offsets { .. } => "sendOffsetsToTransaction",
            Operation::End { commit: true } => "commitTransaction",
            Operation::End { commit: false } => "abortTransaction",
        };
        Some(ClientError::illegal_state(format!(
            "Cannot attempt operation `{now}` because the previous call to `{before}` timed out and must be retried"
        )))
    }

    pub fn complete_operation(&mut self) {
        if self.operation.take().is_some() {
            self.result = Some(Ok(()));
        }
        self.retry_at = None;
    }
}

/// Returns true for errors that are fatal to a transactional or idempotent producer.
pub(super) fn is_fatal(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED
            | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::PRODUCER_FENCED
            | ErrorCode::UNSUPPORTED_VERSION
            | ErrorCode::INVALID_PRODUCER_ID_MAPPING
    )
}

fn state_name(state: TransactionState) -> &'static str {
    match state {
        TransactionState::Uninitialized => "UNINITIALIZED",
        TransactionState::Initializing => "INITIALIZING",
        TransactionState::Ready => "READY",
        TransactionState::InTransaction => "IN_TRANSACTION",
        TransactionState::Committing => "COMMITTING_TRANSACTION",
        TransactionState::Aborting => "ABORTING_TRANSACTION",
        TransactionState::AbortableError => "ABORTABLE_ERROR",
        TransactionState::FatalError => "FATAL_ERROR",
    }
}

impl Producer {
    /// Returns the transaction state; `None` without a `transactional.id`.
    pub fn transaction_state(&self) -> Option<TransactionState> {
        self.transactions.as_ref().map(|t| t.state)
    }

    /// Returns true if the transaction can only be aborted.
    pub fn must_abort(&self) -> bool {
        self.transaction_state() == Some(TransactionState::AbortableError)
    }

    /// Returns the abortable or fatal error, if any.
    pub fn transaction_error(&self) -> Option<&ClientError> {
        self.transactions.as_ref().and_then(|t| t.error.as_ref())
    }

    /// Takes the result of the last operation once it has completed.
    pub fn take_transaction_result(&mut self) -> Option<Result<(), ClientError>> {
        self.transactions.as_mut()?.result.take()
    }

    /// Returns true if [`Producer::take_transaction_result`] would return a result.
    pub fn has_transaction_result(&self) -> bool {
        self.transactions.as_ref().is_some_and(|t| t.result.is_some())
    }

    /// `initTransactions`: ends any open transaction of an earlier producer with this id, and fences that
    /// producer.
    pub fn init_transactions(&mut self, now: Instant) {
        self.start_operation(now, Operation::Init, TransactionState::Initializing);
    }

    /// `beginTransaction`.
    pub fn begin_transaction(&mut self) -> Result<(), ClientError> {
        let transactions = self.transactions.as_mut().expect("transactions require a transactional.id");
        match transactions.state {
            TransactionState::Ready => {
                transactions.state = TransactionState::InTransaction;
                transactions.started = false;
                self.reset_additions();
                Ok(())
            }
            TransactionState::AbortableError | TransactionState::FatalError => {
                Err(transactions.error_state_exception())
            }
            state => Err(ClientError::illegal_state(format!(
                "TransactionalId {}: Invalid transition attempted from state {} to state IN_TRANSACTION",
                transactions.id,
                state_name(state)
            ))),
        }
    }

    /// `sendOffsetsToTransaction`: commits consumed offsets as part of the transaction.
    pub fn send_offsets(
        &mut self,
        now: Instant,
        group: GroupMetadata,
        offsets: Vec<(TopicPartition, OffsetAndMetadata)>,
    ) {
        self.start_operation(now, Operation::Offsets { group, offsets }, TransactionState::InTransaction);
    }

    /// `commitTransaction` or `abortTransaction`.
    pub fn end_transaction(&mut self, now: Instant, commit: bool) {
        let state = if commit { TransactionState::Committing } else { TransactionState::Aborting };
        self.start_operation(now, Operation::End { commit }, state);
    }

    fn start_operation(&mut self, now: Instant, operation: Operation, state: TransactionState) {
        self.net.wakeup();
        let deadline = now + self.config.max_block;
        let transactions = self.transactions.as_mut().expect("transactions require a transactional.id");
        let aborts = matches!(operation, Operation::End { commit: false });
        let rejected = match transactions.state {
            TransactionState::FatalError => true,
            TransactionState::AbortableError => !aborts,
            _ => false,
        };
        if rejected {
            transactions.result = Some(Err(transactions.error_state_exception()));
            return;
        }
        if let Some(error) = transactions.pending_operation_error(&operation) {
            transactions.result = Some(Err(error));
            return;
        }
        transactions.state = state;
        if aborts {
            transactions.error = None;
        }
        transactions.result = None;
        transactions.retry_at = None;
        transactions.operation = Some((operation, deadline));
        if matches!(state, TransactionState::Committing | TransactionState::Aborting) {
            transactions.update_features(self.net.features(), false);
            self.accumulator.set_skip_linger(true);
        }
    }
}
