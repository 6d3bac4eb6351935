//! Verifies a transaction with its coordinator before its first batch is appended (KIP-890).
//!
//! Without verification, a delayed batch could be appended after its transaction has ended. That would create
//! a hanging transaction and block the last stable offset. With transaction version 2 (Produce 12) the leader
//! also adds the partition to the transaction; for older producers it checks that their AddPartitionsToTxn
//! came first. A successful verification is valid only as long as the log's `VerificationGuard` is.
//!
//! Follows Kafka's `ReplicaManager.handleProduceAppend` and `AddPartitionsToTxnManager`. While a request to a
//! coordinator is in flight, further verifications for it are collected for the next one.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Ordering;
use smallvec::SmallVec;
use wire::batch::{BatchHeader, HEADER_LEN};
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use wire::messages::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse};
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Message as _, Reader, Rope};

use super::ReplicaManager;
use super::append::{
    AppendParams, OwnedPartitions, PartitionResult, ProducePartition, borrow_partitions, to_owned_partitions,
    topic_key,
};
use super::partition::PartitionIx;
use super::purgatory::DelayedOp;
use super::session::TopicRef;
use crate::config::Dynamic;
use crate::ctx::Ctx;
use crate::log::{Verification, VerificationGuard};
use crate::metadata::{GROUP_TOPIC, MetadataImage, TRANSACTION_TOPIC};
use crate::mutant::Mutant;
use crate::net::{Call, CallOutcome, Peer, VerifyCall};

/// The AddPartitionsToTxn version used between brokers.
const VERSION: i16 = 5;
/// `add.partitions.to.txn.retry.backoff.ms`: backoff while the previous transaction is completing.
const RETRY_BACKOFF: Nanos = Nanos::from_millis(20);
/// `add.partitions.to.txn.retry.backoff.max.ms`: after this time the error is returned to the producer.
const RETRY_TIMEOUT: Nanos = Nanos::from_millis(100);

const KEPT: &str = "a verification is kept until its single outcome";

/// Error returned to the producer when verification fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct VerificationError {
    pub error: ErrorCode,
    pub message: Option<String>,
}

/// Result of the verification for one partition of a request.
pub(super) type VerificationResult = Result<Verification, VerificationError>;

/// Capabilities of a producer, derived from the request version (Kafka's `TransactionSupportedOperation`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SupportedOperation {
    /// Does not understand TRANSACTION_ABORTABLE.
    OldErrors,
    /// Understands TRANSACTION_ABORTABLE.
    Abortable,
    /// Transaction version 2: the leader adds the partition to the transaction.
    AddPartition,
}

/// The transaction whose partitions are verified.
#[derive(Clone, Debug)]
struct Transaction {
    id: String,
    producer_id: i64,
    producer_epoch: i16,
    operation: SupportedOperation,
}

/// One partition to be verified.
#[derive(Clone, Debug)]
struct PartitionToVerify {
    /// Index of the partition in the request.
    part: usize,
    topic: String,
    index: i32,
    sequence: i32,
    guard: VerificationGuard,
}

/// A request that waits for the verification of its transaction.
#[derive(Clone, Debug)]
pub(super) struct PendingVerification {
    transaction: Transaction,
    partitions: Vec<PartitionToVerify>,
    since: Instant,
    waiter: VerificationWaiter,
}

impl PendingVerification {
    /// Returns true if the broker should retry while the previous transaction is completing. Offset commits
    /// are not retried here: their producer gets the error and retries.
    fn should_retry(&self, now: Instant) -> bool {
        self.transaction.operation == SupportedOperation::AddPartition
            && matches!(self.waiter, VerificationWaiter::Produce { .. })
            && now.since(self.since) < RETRY_TIMEOUT
    }

    fn to_request(&self) -> AddPartitionsToTxnTransaction<'_> {
        let mut topics: Vec<AddPartitionsToTxnTopic<'_>> = Vec::new();
        for entry in &self.partitions {
            match topics.iter_mut().find(|topic| *topic.name == *entry.topic) {
                Some(topic) => topic.partitions.push(entry.index),
                None => topics.push(AddPartitionsToTxnTopic {
                    name: Cow::Borrowed(&entry.topic),
                    partitions: vec![entry.index],
                }),
            }
        }

        AddPartitionsToTxnTransaction {
            transactional_id: Cow::Borrowed(&self.transaction.id),
            producer_id: self.transaction.producer_id,
            producer_epoch: self.transaction.producer_epoch,
            verify_only: self.transaction.operation != SupportedOperation::AddPartition,
            topics,
        }
    }
}

/// The verifications for one coordinator, by their index in the purgatory.
#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatorQueue {
    in_flight: Vec<u32>,
    /// At most one for each transactional id, because the response tells them apart by that id.
    waiting: SortedMap<String, u32>,
}

#[derive(Clone, Debug)]
enum VerificationWaiter {
    Produce {
        params: AppendParams,
        parts: OwnedPartitions,
        results_by_partition: Vec<VerificationResult>,
    },
    /// An offset commit, with the id that the group coordinator assigned to it.
    Offsets(u64),
}

/// Result of verifying the transaction of an offset commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetsVerified {
    /// The id that the group coordinator assigned to the verification.
    pub id: u64,
    /// The verification to append the offsets with, or the error for the producer.
    pub result: Result<Verification, ErrorCode>,
}

impl ReplicaManager {
    /// Produces once every batch's transaction is verified or open.
    pub(super) fn verify_produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: AppendParams,
        incoming: &[ProducePartition<'_>],
        transactional_id: &str,
    ) {
        let operation = match params.token.version {
            12.. => SupportedOperation::AddPartition,
            11 => SupportedOperation::Abortable,
            _ => SupportedOperation::OldErrors,
        };
        if !self.needs_coordinator(ctx, image, operation) {
            return self.produce(ctx, image, params, incoming, &[]);
        }
        let mut producer = None;
        let mut partitions = Vec::new();
        for (part, entry) in incoming.iter().enumerate() {
            let Some(header) = entry.records.and_then(parse_first_header) else { continue };
            if !header.has_producer_id() || !header.is_transactional() {
                continue;
            }
            let producer_id_and_epoch = (header.producer_id, header.producer_epoch);
            if *producer.get_or_insert(producer_id_and_epoch) != producer_id_and_epoch {
                return self.reject_mixed_producers(ctx, image, &params, incoming);
            }
            let Some(ix) = self.table.find(entry.topic, entry.index) else { continue };
            let bump = operation == SupportedOperation::AddPartition;
            partitions.extend(self.start_verification(
                ctx,
                ix,
                part,
                producer_id_and_epoch,
                header.base_sequence,
                bump,
            ));
        }
        if ctx.config.mutants.has(Mutant::PartitionNotAdded) {
            return self.produce(ctx, image, params, incoming, &[]);
        }
        let results_by_partition = vec![Ok(self.local_verification(ctx, image)); incoming.len()];
        let (Some((producer_id, producer_epoch)), false) = (producer, partitions.is_empty()) else {
            return self.produce(ctx, image, params, incoming, &results_by_partition);
        };
        let transaction =
            Transaction { id: transactional_id.to_string(), producer_id, producer_epoch, operation };
        let waiter = VerificationWaiter::Produce {
            params,
            parts: to_owned_partitions(image, incoming),
            results_by_partition,
        };
        let pending = PendingVerification { transaction, partitions, since: ctx.now.mono, waiter };
        let op = self.purgatory.verifications.insert(pending);
        self.send_verification(ctx, image, op);
    }

    /// Verifies the transaction of an offset commit to a partition of `__consumer_offsets` that this broker
    /// leads. Returns `Some` if the result is known immediately. Otherwise
    /// [`ReplicaManager::take_offsets_verified`] later returns it with `verification_id`. From
    /// TxnOffsetCommit `version` 5 on, the partition is also added to the transaction.
    #[allow(
        clippy::too_many_arguments,
        reason = "identifies a transaction, a partition and the verification"
    )]
    pub fn verify_offsets(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        partition: i32,
        transactional_id: &str,
        (producer_id, producer_epoch): (i64, i16),
        version: i16,
        verification_id: u64,
    ) -> Option<Result<Verification, ErrorCode>> {
        let operation = match version {
            5.. => SupportedOperation::AddPartition,
            4 => SupportedOperation::Abortable,
            _ => SupportedOperation::OldErrors,
        };
        if !self.needs_coordinator(ctx, image, operation) {
            return Some(Ok(Verification::Off));
        }
        let Some(ix) = self.table.find(TopicRef::Name(GROUP_TOPIC), partition) else {
            return Some(Err(ErrorCode::NOT_COORDINATOR));
        };
        if !self.table.get(ix).is_leader() || self.table.get(ix).log.is_none() {
            return Some(Err(ErrorCode::NOT_COORDINATOR));
        }
        let bump = operation == SupportedOperation::AddPartition;
        let producer_id_and_epoch = (producer_id, producer_epoch);
        let Some(unverified) = self.start_verification(ctx, ix, 0, producer_id_and_epoch, -1, bump) else {
            return Some(Ok(self.local_verification(ctx, image)));
        };
        let transaction =
            Transaction { id: transactional_id.to_string(), producer_id, producer_epoch, operation };
        let partitions = vec![unverified];
        let waiter = VerificationWaiter::Offsets(verification_id);
        let pending = PendingVerification { transaction, partitions, since: ctx.now.mono, waiter };
        let op = self.purgatory.verifications.insert(pending);
        self.send_verification(ctx, image, op);
        None
    }

    /// Returns the offset commit verifications that completed since the last call.
    pub fn take_offsets_verified(&mut self) -> Vec<OffsetsVerified> {
        core::mem::take(&mut self.offsets_verifications)
    }

    fn verification_enabled(&self, ctx: &Ctx<'_>, image: &MetadataImage) -> bool {
        let dynamic = Dynamic::for_broker(&image.configs, self.node_id);
        ctx.config.node_flag(dynamic, "transaction.partition.verification.enable")
    }

    /// Returns true if the coordinator must be contacted. With transaction version 2 this is always the case,
    /// even with verification disabled, because that request adds the partition to the transaction.
    fn needs_coordinator(&self, ctx: &Ctx<'_>, image: &MetadataImage, operation: SupportedOperation) -> bool {
        operation == SupportedOperation::AddPartition || self.verification_enabled(ctx, image)
    }

    /// Returns the verification for an append that needs no request to the coordinator.
    fn local_verification(&self, ctx: &Ctx<'_>, image: &MetadataImage) -> Verification {
        if self.verification_enabled(ctx, image) { Verification::Required } else { Verification::Off }
    }

    fn start_verification(
        &mut self,
        ctx: &Ctx<'_>,
        ix: PartitionIx,
        part: usize,
        (producer_id, producer_epoch): (i64, i16),
        sequence: i32,
        bump: bool,
    ) -> Option<PartitionToVerify> {
        let partition = self.table.get_mut(ix);
        if !partition.is_leader() {
            return None;
        }
        let (topic, index) = (partition.topic.to_string(), partition.index);
        let log = partition.log.as_mut()?;
        let guard = log.start_verification(ctx.now.wall_ms, producer_id, producer_epoch, sequence, bump)?;
        Some(PartitionToVerify { part, topic, index, sequence, guard })
    }

    fn reject_mixed_producers(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        params: &AppendParams,
        incoming: &[ProducePartition<'_>],
    ) {
        let error = ErrorCode::INVALID_PRODUCER_ID_MAPPING;
        let rejected =
            incoming.iter().map(|i| PartitionResult::new(topic_key(image, i.topic), i.index, error));
        let parts = rejected.collect();
        self.respond_to_produce(ctx, image, params, parts);
    }

    fn send_verification(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, op: u32) {
        let pending = self.purgatory.verifications.get_mut(op).expect("the caller inserted the verification");
        let transaction = &pending.transaction;
        let coordinator = ctx.coordinators.transaction_partition(&transaction.id).and_then(|partition| {
            let leader = image.topics.topic_named(TRANSACTION_TOPIC)?.partitions.get(&partition)?.leader;
            image.broker(leader).filter(|broker| !broker.fenced).map(|_| leader)
        });
        let Some(coordinator) = coordinator else {
            return self.complete_verification(ctx, image, op, &|_, _| ErrorCode::COORDINATOR_NOT_AVAILABLE);
        };

        let epoch = transaction.producer_epoch;
        let queue = self.purgatory.verification_queues.get_or_default(coordinator);
        if let Some(earlier) = queue.waiting.insert(transaction.id.clone(), op) {
            let earlier_transaction = &self.purgatory.verifications.get_mut(earlier).expect(KEPT).transaction;
            let (loser, error) = match epoch.cmp(&earlier_transaction.producer_epoch) {
                // The producer has repeated its request.
                Ordering::Equal => (earlier, ErrorCode::NETWORK_EXCEPTION),
                Ordering::Greater => (earlier, ErrorCode::INVALID_PRODUCER_EPOCH),
                Ordering::Less => {
                    queue.waiting.insert(earlier_transaction.id.clone(), earlier);
                    (op, ErrorCode::INVALID_PRODUCER_EPOCH)
                }
            };
            self.complete_verification(ctx, image, loser, &|_, _| error);
        }
        self.send_waiting_verifications(ctx, coordinator);
    }

    /// Sends the verifications that wait for a coordinator, unless a request to it is in flight.
    fn send_waiting_verifications(&mut self, ctx: &mut Ctx<'_>, coordinator: i32) {
        let queue = self.purgatory.verification_queues.get_or_default(coordinator);
        if !queue.in_flight.is_empty() || queue.waiting.is_empty() {
            return;
        }
        queue.in_flight.extend(queue.waiting.values());
        queue.waiting.clear();

        let verifications =
            queue.in_flight.iter().map(|op| self.purgatory.verifications.get(*op).expect(KEPT));
        let request = AddPartitionsToTxnRequest {
            transactions: verifications.map(PendingVerification::to_request).collect(),
            ..AddPartitionsToTxnRequest::default()
        };
        let call = Call::Verify(VerifyCall { coordinator });
        ctx.net.call(ctx.now, ctx.out, Peer::Broker(coordinator), &request, VERSION, call);
    }

    /// Handles the outcome of an AddPartitionsToTxn request.
    pub fn handle_verify_outcome(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        VerifyCall { coordinator }: VerifyCall,
        outcome: CallOutcome,
    ) {
        let response = match &outcome {
            CallOutcome::Response { body, version } => {
                AddPartitionsToTxnResponse::decode(&mut Reader::new(body), *version).ok()
            }
            CallOutcome::TimedOut | CallOutcome::Disconnected => None,
        };

        let queue = self.purgatory.verification_queues.get_or_default(coordinator);
        for op in core::mem::take(&mut queue.in_flight) {
            let id = &self.purgatory.verifications.get(op).expect(KEPT).transaction.id;
            let mut results = response.iter().flat_map(|response| &response.results_by_transaction);
            let topics = results.find(|result| *result.transactional_id == **id).map(|it| &it.topic_results);

            let result_of =
                |topic: &str, index: i32| match response.as_ref().map(|it| ErrorCode(it.error_code)) {
                    None => ErrorCode::NETWORK_EXCEPTION,
                    Some(ErrorCode::NONE) => {
                        let named = topics.into_iter().flatten().filter(|result| *result.name == *topic);
                        let mut partitions = named.flat_map(|result| &result.results_by_partition);
                        let partition = partitions.find(|result| result.partition_index == index);
                        partition
                            .map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |it| ErrorCode(it.partition_error_code))
                    }
                    // It is this broker that lacks ClusterAction, and the producer must not be told that it does.
                    Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => ErrorCode::INVALID_TXN_STATE,
                    Some(error) => error,
                };
            self.complete_verification(ctx, image, op, &result_of);
        }

        self.send_waiting_verifications(ctx, coordinator);
        self.finish_input(ctx, image);
    }

    /// Resumes the waiting request with the coordinator's results, or schedules a retry.
    fn complete_verification(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        op: u32,
        result_of: &dyn Fn(&str, i32) -> ErrorCode,
    ) {
        let pending = self.purgatory.verifications.get_mut(op).expect(KEPT);
        let operation = pending.transaction.operation;
        let results: SmallVec<ErrorCode, 4> = (pending.partitions.iter())
            .map(|entry| error_for_producer(operation, result_of(&entry.topic, entry.index)))
            .collect();
        if results.contains(&ErrorCode::CONCURRENT_TRANSACTIONS) && pending.should_retry(ctx.now.mono) {
            self.purgatory.timeouts.insert((ctx.now.mono + RETRY_BACKOFF, DelayedOp::Verify(op)));
            return;
        }
        let pending = self.purgatory.verifications.remove(op).expect("the verification was looked up above");
        let verifies = self.verification_enabled(ctx, image);
        let granted = |guard| if verifies { Verification::Verified(guard) } else { Verification::Off };
        let outcomes = pending.partitions.iter().zip(results);
        match pending.waiter {
            VerificationWaiter::Produce { params, parts, mut results_by_partition } => {
                for (entry, error) in outcomes {
                    results_by_partition[entry.part] =
                        verification_result(operation, granted(entry.guard), error);
                }
                ctx.disk.work_for(params.token.conn);
                self.produce(ctx, image, params, &borrow_partitions(&parts), &results_by_partition);
            }
            VerificationWaiter::Offsets(id) => {
                for (entry, error) in outcomes {
                    let result = verification_result(operation, granted(entry.guard), error)
                        .map_err(|failure| failure.error);
                    self.offsets_verifications.push(OffsetsVerified { id, result });
                }
            }
        }
    }

    /// Retries a verification after its backoff. The previous transaction's marker may have arrived in the
    /// meantime, so new guards are created.
    pub(super) fn retry_verification(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, op: u32) {
        let mut pending =
            self.purgatory.verifications.remove(op).expect("a verification is kept until its retry is due");
        let Transaction { producer_id, producer_epoch, operation, .. } = pending.transaction;
        let (producer_id_and_epoch, bump) =
            ((producer_id, producer_epoch), operation == SupportedOperation::AddPartition);
        let renewed = core::mem::take(&mut pending.partitions).into_iter().filter_map(|entry| {
            let ix = self.table.find(TopicRef::Name(&entry.topic), entry.index)?;
            self.start_verification(ctx, ix, entry.part, producer_id_and_epoch, entry.sequence, bump)
        });
        pending.partitions = renewed.collect();
        let none_left = pending.partitions.is_empty();
        let op = self.purgatory.verifications.insert(pending);
        if none_left {
            return self.complete_verification(ctx, image, op, &|_, _| ErrorCode::NONE);
        }
        self.send_verification(ctx, image, op);
    }
}

fn parse_first_header(records: &Rope) -> Option<BatchHeader> {
    let mut head = [0; HEADER_LEN];
    if records.len() < HEADER_LEN {
        return None;
    }
    records.copy_to(0, &mut head);
    BatchHeader::parse(&head).ok()
}

/// Maps the coordinator's error to one that the producer understands.
fn error_for_producer(operation: SupportedOperation, error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::PRODUCER_FENCED => ErrorCode::INVALID_PRODUCER_EPOCH,
        ErrorCode::TRANSACTION_ABORTABLE if operation == SupportedOperation::OldErrors => {
            ErrorCode::INVALID_TXN_STATE
        }
        error => error,
    }
}

/// Builds the result for one partition. Errors that older producers would not retry correctly become
/// NOT_ENOUGH_REPLICAS, which they retry without a metadata refresh.
fn verification_result(
    operation: SupportedOperation,
    granted: Verification,
    error: ErrorCode,
) -> VerificationResult {
    let message = match error {
        ErrorCode::NONE => return Ok(granted),
        ErrorCode::INVALID_TXN_STATE => "Partition was not added to the transaction".to_string(),
        ErrorCode::CONCURRENT_TRANSACTIONS if operation == SupportedOperation::AddPartition => {
            unable_to_verify_message(error)
        }
        ErrorCode::NETWORK_EXCEPTION
        | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        | ErrorCode::COORDINATOR_NOT_AVAILABLE
        | ErrorCode::NOT_COORDINATOR
        | ErrorCode::CONCURRENT_TRANSACTIONS => {
            return Err(VerificationError {
                error: ErrorCode::NOT_ENOUGH_REPLICAS,
                message: Some(unable_to_verify_message(error)),
            });
        }
        _ => return Err(VerificationError { error, message: None }),
    };
    Err(VerificationError { error, message: Some(message) })
}

fn unable_to_verify_message(error: ErrorCode) -> String {
    alloc::format!(
        "Unable to verify the partition has been added to the transaction. Underlying error: {}",
        error.name()
    )
}
