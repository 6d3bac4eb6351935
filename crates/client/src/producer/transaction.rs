//! Transactions (KIP-98, KIP-447, KIP-890): the part of `TransactionManager.java` that is about them.
//!
//! A transactional producer has an id that outlives it: InitProducerId at the id's coordinator ends what an earlier
//! producer left open and fences it off. From then on records and consumed offsets go into transactions that the
//! coordinator commits or aborts as a whole. With `transaction.version` 2 partitions join a transaction when they are
//! written to, and every end of a transaction raises the epoch, so that nothing of it can come late. In clusters of an
//! older version they join by request: `joining`. `requests` has what is said to coordinators for all this.
//!
//! The owner asks for one thing at a time ([`Producer::init_transactions`], [`Producer::send_offsets`],
//! [`Producer::end_transaction`]), as an application's thread blocks, and is told by
//! [`Producer::take_transaction_result`] how it ended. After an error that [`Producer::must_abort`] tells of, the
//! transaction can only be aborted; after one that [`Producer::error`] tells of, only another producer helps.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::drive::{Instant, Nanos};
use wire::error::ErrorCode;

use super::Producer;
use super::add_partitions::Joins;
use crate::consumer::{GroupMetadata, OffsetAndMetadata};
use crate::error::ClientError;
use crate::event::TopicPartition;
use crate::net::{Features, sooner};

/// The level of the feature `transaction.version` from which partitions join by being written to.
const VERSION_2: i16 = 2;

/// Where a transactional producer stands (`TransactionManager.State`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransactionState {
    /// It has no producer id yet.
    #[default]
    Uninitialized,
    /// It asks for one.
    Initializing,
    /// No transaction is open.
    Ready,
    /// One is.
    InTransaction,
    /// It is being committed.
    Committing,
    /// It is being aborted.
    Aborting,
    /// It can only be aborted.
    AbortableError,
    /// Nothing can be done any more.
    FatalError,
}

/// What the application waits for.
#[derive(Clone, Debug)]
pub(super) enum Operation {
    Init,
    Offsets { group: GroupMetadata, offsets: Vec<(TopicPartition, OffsetAndMetadata)> },
    End { commit: bool },
}

impl Operation {
    /// Java's name of it in time-outs.
    pub fn name(&self) -> String {
        match self {
            Operation::Init => "InitProducerId".into(),
            Operation::Offsets { .. } => "AddOffsetsToTxn".into(),
            Operation::End { commit } => format!("EndTxn({commit})"),
        }
    }
}

/// A coordinator, as far as it is known.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Coordinator {
    pub node: Option<i32>,
}

/// The transactions of a producer.
#[derive(Clone, Debug)]
pub(super) struct Transactions {
    id: Arc<str>,
    pub timeout: Nanos,
    pub state: TransactionState,
    pub operation: Option<(Operation, Instant)>,
    pub result: Option<Result<(), ClientError>>,
    /// The coordinator may know of the transaction: something was written or committed in it.
    pub started: bool,
    /// Why it must be aborted, or why nothing can be done.
    error: Option<ClientError>,
    pub of_id: Coordinator,
    pub of_group: Coordinator,
    /// A request about transactions is in flight: there is one at a time.
    pub asked: bool,
    pub retry_at: Option<Instant>,
    /// What the cluster's features were when the last transaction ended: the next one follows them.
    features: Features,
    /// The older flow, where the transaction has to follow it.
    pub joins: Option<Joins>,
    /// Another epoch is to be had once the transaction has ended (`clientSideEpochBumpRequired`).
    pub bump: bool,
}

/// A request about transactions that is in flight.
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
            of_id: Coordinator::default(),
            of_group: Coordinator::default(),
            asked: false,
            retry_at: None,
            features: Features::default(),
            joins: None,
            bump: false,
        }
    }

    pub fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub fn deadline(&self) -> Option<Instant> {
        let limit = self.operation.as_ref().map(|(_, limit)| *limit);
        let open = matches!(
            self.state,
            TransactionState::InTransaction | TransactionState::Committing | TransactionState::Aborting
        );
        let joins = open && self.joins.as_ref().is_some_and(Joins::has_work);
        sooner(limit, self.retry_at.filter(|_| joins || self.operation.is_some()))
    }

    /// What `send` throws now, if records cannot be sent.
    pub fn refusal(&self) -> Option<ClientError> {
        match self.state {
            TransactionState::InTransaction => None,
            TransactionState::AbortableError | TransactionState::FatalError => Some(self.in_error()),
            state => Some(ClientError::illegal_state(format!(
                "Cannot add partition to transaction while in state  {}",
                name_of(state)
            ))),
        }
    }

    fn in_error(&self) -> ClientError {
        let text = "Cannot execute transactional method because we are in an error state";
        let error = ClientError::kafka(text);
        match &self.error {
            Some(cause) => error.caused_by(cause.clone()),
            None => error,
        }
    }

    /// With what batches fail that were never sent: those of a transaction that will not be committed.
    pub fn end_of_unsent(&self) -> Option<ClientError> {
        match self.state {
            TransactionState::AbortableError => self.error.clone(),
            TransactionState::Aborting => Some(ClientError {
                class: "org.apache.kafka.common.errors.TransactionAbortedException",
                ..ClientError::kafka("Failing batch since transaction was aborted")
            }),
            _ => None,
        }
    }

    /// The group whose offsets are being sent.
    pub fn group(&self) -> Option<Arc<str>> {
        match &self.operation {
            Some((Operation::Offsets { group, .. }, _)) => Some(group.group.clone()),
            _ => None,
        }
    }

    /// A record goes into the transaction.
    pub fn written(&mut self) {
        self.started = true;
    }

    /// A batch failed for good, or a record before it was in one: the transaction cannot be committed
    /// (`maybeTransitionToErrorState`).
    pub fn record_failed(&mut self, error: &ClientError) {
        if is_fatal(error.code) {
            return self.fail(error.clone());
        }
        // Which numbers the leader wants next is not known: those of the next transaction begin anew.
        self.bump |= self.joins.is_some();
        if self.state == TransactionState::Aborting {
            return;
        }
        if !error.code.retriable() && error.code != ErrorCode::INVALID_TXN_STATE {
            return self.abortable(error.clone());
        }
        let text = "Transaction Request was aborted after exhausting retries.";
        let aborted = ClientError::from_code(ErrorCode::TRANSACTION_ABORTABLE, Some(text));
        self.abortable(aborted.caused_by(error.clone()));
    }

    /// Nobody knows which number a partition wants next (`maybeResolveSequences`): what led to it stays the reason.
    pub fn numbers_end(&mut self) {
        self.bump |= self.joins.is_some();
        if self.state != TransactionState::AbortableError {
            let text = "The client hasn't received acknowledgment for some previously sent messages and can no longer \
                        retry them. It is safe to abort the transaction and continue.";
            self.record_failed(&ClientError::kafka(text));
        }
    }

    /// The cluster's features may have changed. An epoch stands between transactions of the older flow and those that
    /// partitions join by being written to: a marker of the former that is late must not end one of the latter.
    pub fn follow(&mut self, features: Features, at_start: bool) {
        if features.epoch <= self.features.epoch {
            return;
        }
        let joined_by_request = self.joins_by_request();
        self.features = features;
        self.bump |= !at_start && joined_by_request && !self.joins_by_request();
    }

    /// Whether partitions have to join the next transaction by request.
    pub fn joins_by_request(&self) -> bool {
        self.features.transaction_version < VERSION_2
    }

    pub fn fail(&mut self, error: ClientError) {
        self.state = TransactionState::FatalError;
        self.error = Some(error);
        if self.operation.take().is_some() {
            self.result = self.error.clone().map(Err);
        }
    }

    /// The transaction can only be aborted. While it is, what else goes wrong with it no longer matters
    /// (`transitionToAbortableError`).
    pub fn abortable(&mut self, error: ClientError) {
        match self.state {
            TransactionState::FatalError | TransactionState::Aborting => return,
            // There is nothing to abort, and without a producer id nothing can be done either.
            TransactionState::Uninitialized | TransactionState::Initializing => return self.fail(error),
            _ => {}
        }
        self.state = TransactionState::AbortableError;
        self.refuse(error.clone());
        self.error = Some(error);
    }

    /// What was asked for has failed, and may be asked for again.
    pub fn refuse(&mut self, error: ClientError) {
        if self.operation.take().is_some() {
            self.result = Some(Err(error));
        }
    }

    /// What Java throws when the application asks for something else after a call that timed out.
    fn pending(&self, asked: &Operation) -> Option<ClientError> {
        let before = match (self.state, asked) {
            (TransactionState::Initializing, Operation::Init)
            | (TransactionState::Committing, Operation::End { commit: true })
            | (TransactionState::Aborting, Operation::End { commit: false }) => return None,
            (TransactionState::Initializing, _) => "initTransactions",
            (TransactionState::Committing, _) => "commitTransaction",
            (TransactionState::Aborting, _) => "abortTransaction",
            _ => return None,
        };
        let now = match asked {
            Operation::Init => "initTransactions",
            Operation::Offsets { .. } => "sendOffsetsToTransaction",
            Operation::End { commit: true } => "commitTransaction",
            Operation::End { commit: false } => "abortTransaction",
        };
        Some(ClientError::illegal_state(format!(
            "Cannot attempt operation `{now}` because the previous call to `{before}` timed out and must be retried"
        )))
    }

    pub fn done(&mut self) {
        if self.operation.take().is_some() {
            self.result = Some(Ok(()));
        }
        self.retry_at = None;
    }
}

/// Errors after which a producer of transactions, or one that is idempotent, can do nothing more.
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

fn name_of(state: TransactionState) -> &'static str {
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

/// What the application may ask for.
impl Producer {
    /// Where the transactional producer stands; `None` without a `transactional.id`.
    pub fn transaction_state(&self) -> Option<TransactionState> {
        self.transactions.as_ref().map(|t| t.state)
    }

    /// Whether the transaction can only be aborted.
    pub fn must_abort(&self) -> bool {
        self.transaction_state() == Some(TransactionState::AbortableError)
    }

    /// What has gone wrong, if only an abort or another producer helps.
    pub fn transaction_error(&self) -> Option<&ClientError> {
        self.transactions.as_ref().and_then(|t| t.error.as_ref())
    }

    /// How what was asked for last has ended, once it has.
    pub fn take_transaction_result(&mut self) -> Option<Result<(), ClientError>> {
        self.transactions.as_mut()?.result.take()
    }

    /// Whether [`Producer::take_transaction_result`] has something to tell.
    pub fn has_transaction_result(&self) -> bool {
        self.transactions.as_ref().is_some_and(|t| t.result.is_some())
    }

    /// `initTransactions`: ends what an earlier producer of this id left open, and fences it off.
    pub fn init_transactions(&mut self, now: Instant) {
        self.ask(now, Operation::Init, TransactionState::Initializing);
    }

    /// `beginTransaction`.
    pub fn begin_transaction(&mut self) -> Result<(), ClientError> {
        let transactions = self.transactions.as_mut().expect("a producer with a transactional.id");
        match transactions.state {
            TransactionState::Ready => {
                transactions.state = TransactionState::InTransaction;
                transactions.started = false;
                self.begin_joining();
                Ok(())
            }
            TransactionState::AbortableError | TransactionState::FatalError => Err(transactions.in_error()),
            state => Err(ClientError::illegal_state(format!(
                "TransactionalId {}: Invalid transition attempted from state {} to state IN_TRANSACTION",
                transactions.id,
                name_of(state)
            ))),
        }
    }

    /// `sendOffsetsToTransaction`: offsets that a consumer has read are committed with the transaction.
    pub fn send_offsets(
        &mut self,
        now: Instant,
        group: GroupMetadata,
        offsets: Vec<(TopicPartition, OffsetAndMetadata)>,
    ) {
        self.ask(now, Operation::Offsets { group, offsets }, TransactionState::InTransaction);
    }

    /// `commitTransaction` or `abortTransaction`.
    pub fn end_transaction(&mut self, now: Instant, commit: bool) {
        let state = if commit { TransactionState::Committing } else { TransactionState::Aborting };
        self.ask(now, Operation::End { commit }, state);
    }

    fn ask(&mut self, now: Instant, operation: Operation, state: TransactionState) {
        let limit = now + self.config.max_block;
        let transactions = self.transactions.as_mut().expect("a producer with a transactional.id");
        let aborts = matches!(operation, Operation::End { commit: false });
        let refused = match transactions.state {
            TransactionState::FatalError => true,
            TransactionState::AbortableError => !aborts,
            _ => false,
        };
        if refused {
            transactions.result = Some(Err(transactions.in_error()));
            return;
        }
        if let Some(error) = transactions.pending(&operation) {
            transactions.result = Some(Err(error));
            return;
        }
        transactions.state = state;
        if aborts {
            transactions.error = None;
        }
        transactions.result = None;
        transactions.retry_at = None;
        transactions.operation = Some((operation, limit));
        if matches!(state, TransactionState::Committing | TransactionState::Aborting) {
            transactions.follow(self.net.features(), false);
            self.accumulator.set_hurry(true);
        }
    }
}
