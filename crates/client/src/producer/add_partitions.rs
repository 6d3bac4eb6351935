//! Adding partitions and groups to a transaction when `transaction.version` is 0 or 1: AddPartitionsToTxn and
//! AddOffsetsToTxn go to the coordinator before anything is sent to them (KIP-98).
//!
//! The epoch stays the same across transactions. The producer bumps it with another InitProducerId at the end
//! of a transaction if a failed batch has left the next sequence number unknown (KIP-360), or if the cluster
//! was upgraded to version 2 meanwhile.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::drive::{Instant, Nanos};
use wire::error::ErrorCode;
use wire::messages::AddOffsetsToTxnRequest;
use wire::messages::add_partitions_to_txn_request::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use wire::sorted::SortedSet;

use super::Producer;
use super::accumulator::SlotIndex;
use super::requests::TRANSACTION;
use super::transaction::{TransactionCall, TransactionState};
use crate::consumer::{GroupMetadata, OffsetAndMetadata};
use crate::error::ClientError;
use crate::event::TopicPartition;
use crate::io::Outputs;
use crate::metadata::TopicIndex;

/// Last version of AddPartitionsToTxn that clients may use.
const LAST_FOR_CLIENTS: i16 = 3;
/// Retry backoff for a transaction's first partitions while the previous transaction's markers are being
/// written (`ADD_PARTITIONS_RETRY_BACKOFF_MS`).
const SOON: Nanos = Nanos::from_millis(20);

/// Partitions and group that were added to the transaction or still have to be.
#[derive(Clone, Debug, Default)]
pub(super) struct Joins {
    /// Partitions that have records but were not requested yet.
    wanted: SortedSet<SlotIndex>,
    /// Partitions that were requested and may have been added.
    asked: Vec<SlotIndex>,
    /// True once any partition has been added.
    any: bool,
    /// The group that has been added.
    group: Option<Arc<str>>,
}

impl Joins {
    /// Returns true if partitions still have to be added.
    pub fn has_work(&self) -> bool {
        !self.wanted.is_empty() || !self.asked.is_empty()
    }
}

impl Producer {
    /// Returns true if the transaction uses the protocol from before version 2.
    pub(super) fn joins_by_request(&self) -> bool {
        self.transactions.as_ref().is_some_and(|transactions| transactions.joins.is_some())
    }

    /// Resets the added partitions for a new transaction.
    pub(super) fn begin_joining(&mut self) {
        let transactions = self.transactions.as_mut().expect("only a transactional producer starts a transaction");
        let by_request = transactions.joins_by_request();
        transactions.joins = by_request.then(Joins::default);
        self.accumulator.set_joined(by_request.then(SortedSet::new));
    }

    /// Records that the transaction writes to a partition.
    pub(super) fn record_joins(&mut self, topic: TopicIndex, partition: i32) {
        let Some(transactions) = &mut self.transactions else { return };
        let Some(joins) = &mut transactions.joins else { return transactions.written() };
        let at = self.accumulator.find(topic, partition).expect("a partition has a slot once a record was appended to it");
        if self.accumulator.must_join(at) && !joins.asked.contains(&at) {
            joins.wanted.insert(at);
        }
    }

    /// Sends AddPartitionsToTxn for pending partitions. Returns true if other requests must wait for it.
    pub(super) fn drive_joins(&mut self, now: Instant, out: &mut Outputs) -> bool {
        let Some(transactions) = &mut self.transactions else { return false };
        let state = transactions.state;
        let Some(joins) = &mut transactions.joins else { return false };
        match state {
            TransactionState::InTransaction | TransactionState::Committing => {}
            // Partitions that were not requested yet are dropped, as are their records.
            TransactionState::Aborting => joins.wanted.clear(),
            _ => return false,
        }
        if !joins.has_work() {
            return false;
        }
        if transactions.asked || transactions.retry_at.is_some_and(|at| at > now) {
            return true;
        }
        transactions.retry_at = None;
        self.send_partitions(now, out);
        true
    }

    fn send_partitions(&mut self, now: Instant, out: &mut Outputs) {
        let id = self.transactional_id();
        let Some(node) = self.coordinator(now, TRANSACTION, &id, out) else { return };
        let Some(version) = self.net.version(node, ApiKey::AddPartitionsToTxn, LAST_FOR_CLIENTS) else {
            let text = "The node does not support ADD_PARTITIONS_TO_TXN";
            return self.fail_transactions(ClientError::unsupported_version(text));
        };
        let Some(identity) = self.idempotence.identity() else { return };
        let Some(joins) = self.transactions.as_mut().and_then(|t| t.joins.as_mut()) else { return };
        joins.asked.extend(core::mem::take(&mut joins.wanted));
        let mut topics: Vec<AddPartitionsToTxnTopic<'static>> = Vec::new();
        for &at in &joins.asked {
            let partition = &self.accumulator.slot(at).partition;
            match topics.iter_mut().find(|topic| topic.name == *partition.topic) {
                Some(topic) => topic.partitions.push(partition.partition),
                None => topics.push(AddPartitionsToTxnTopic {
                    name: Cow::Owned(String::from(&*partition.topic)),
                    partitions: vec![partition.partition],
                }),
            }
        }
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: Cow::Borrowed(&*id),
            v3_and_below_producer_id: identity.id,
            v3_and_below_producer_epoch: identity.epoch,
            v3_and_below_topics: topics,
            ..AddPartitionsToTxnRequest::default()
        };
        self.send_call(now, node, version, &request, TransactionCall::AddPartitions, out);
    }

    /// Handles the per-partition errors of an AddPartitionsToTxn response.
    pub(super) fn partitions_answered(&mut self, now: Instant, errors: Vec<ErrorCode>, out: &mut Outputs) {
        const CALL: TransactionCall = TransactionCall::AddPartitions;
        let Some(transactions) = &mut self.transactions else { return };
        let Some(joins) = &mut transactions.joins else { return };
        // Prefer the actual error to OPERATION_NOT_ATTEMPTED, which only results from it.
        let first = errors.iter().find(|code| **code != ErrorCode::OPERATION_NOT_ATTEMPTED);
        match first.or(errors.first()).copied().unwrap_or(ErrorCode::NONE) {
            ErrorCode::NONE => {
                let joined = core::mem::take(&mut joins.asked);
                joins.any = true;
                transactions.written();
                self.accumulator.join(&joined);
            }
            ErrorCode::CONCURRENT_TRANSACTIONS if !joins.any => {
                self.ask_again(now, CALL, ErrorCode::CONCURRENT_TRANSACTIONS, out);
                if let Some(transactions) = &mut self.transactions {
                    transactions.retry_at = Some(now + SOON);
                }
            }
            error if self.tries_again(now, CALL, error, out) => {}
            ErrorCode::INVALID_PRODUCER_EPOCH | ErrorCode::PRODUCER_FENCED => self.fenced(),
            error @ (ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::INVALID_TXN_STATE
            | ErrorCode::INVALID_PRODUCER_ID_MAPPING) => {
                self.fail_transactions(ClientError::from_code(error, None));
            }
            error => {
                if let Some(joins) = self.transactions.as_mut().and_then(|t| t.joins.as_mut()) {
                    joins.asked.clear();
                }
                if error == ErrorCode::UNKNOWN_PRODUCER_ID {
                    return self.abortable_with_another_epoch(error);
                }
                let error = match error {
                    ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::TRANSACTION_ABORTABLE => {
                        ClientError::from_code(error, None)
                    }
                    error => ClientError::kafka(format!(
                        "Could not add partitions to transaction due to errors: {}",
                        error.message()
                    )),
                };
                self.abortable(error);
            }
        }
    }

    /// Sends the offsets, first adding their group to the transaction if necessary.
    pub(super) fn drive_offsets(
        &mut self,
        now: Instant,
        group: &GroupMetadata,
        offsets: &[(TopicPartition, OffsetAndMetadata)],
        out: &mut Outputs,
    ) {
        let joins = self.transactions.as_ref().and_then(|transactions| transactions.joins.as_ref());
        if joins.is_none_or(|joins| joins.group.as_ref() == Some(&group.group)) {
            return self.send_txn_offsets(now, group, offsets, out);
        }
        let id = self.transactional_id();
        let Some(node) = self.coordinator(now, TRANSACTION, &id, out) else { return };
        let Some(version) = self.net.version(node, ApiKey::AddOffsetsToTxn, i16::MAX) else {
            let text = "The node does not support ADD_OFFSETS_TO_TXN";
            return self.fail_transactions(ClientError::unsupported_version(text));
        };
        let Some(identity) = self.idempotence.identity() else { return };
        let request = AddOffsetsToTxnRequest {
            transactional_id: Cow::Borrowed(&*id),
            producer_id: identity.id,
            producer_epoch: identity.epoch,
            group_id: Cow::Borrowed(&*group.group),
        };
        self.send_call(now, node, version, &request, TransactionCall::AddOffsets, out);
    }

    /// Handles an AddOffsetsToTxn response.
    pub(super) fn group_answered(&mut self, now: Instant, error: ErrorCode, out: &mut Outputs) {
        match error {
            ErrorCode::NONE => {
                let Some(transactions) = &mut self.transactions else { return };
                transactions.written();
                let group = transactions.group();
                if let Some(joins) = &mut transactions.joins {
                    joins.group = group;
                }
            }
            error if self.tries_again(now, TransactionCall::AddOffsets, error, out) => {}
            ErrorCode::INVALID_PRODUCER_EPOCH | ErrorCode::PRODUCER_FENCED => self.fenced(),
            ErrorCode::UNKNOWN_PRODUCER_ID => self.abortable_with_another_epoch(error),
            ErrorCode::GROUP_AUTHORIZATION_FAILED | ErrorCode::TRANSACTION_ABORTABLE => {
                self.abortable(ClientError::from_code(error, None));
            }
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
            | ErrorCode::INVALID_TXN_STATE
            | ErrorCode::INVALID_PRODUCER_ID_MAPPING => {
                self.fail_transactions(ClientError::from_code(error, None));
            }
            error => {
                let text = format!("Unexpected error in AddOffsetsToTxnResponse: {}", error.message());
                self.fail_transactions(ClientError::kafka(text));
            }
        }
    }
}
