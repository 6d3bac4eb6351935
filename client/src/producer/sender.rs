//! Sending Produce requests and handling their responses (`Sender.java`).

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use wire::batch::BatchHeader;
use wire::error::ErrorCode;
use wire::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse};
use wire::sans_io::{Endpoint, Instant};
use wire::{ApiKey, Codecs};

use super::accumulator::{Drained, SlotIndex};
use super::batch::ProducerBatch;
use super::{ProduceCall, Producer, SendResult, SenderCall};
use crate::config::Acks;
use crate::error::ClientError;
use crate::event::{ClientEvent, FailureOutcome, Receipt};
use crate::io::Outputs;
use crate::metadata::Broker;
use crate::net::{Completion, Outcome, SendOptions};

/// Last version that identifies topics by name.
const LAST_WITH_NAMES: i16 = 12;

/// Last version of Produce before transaction version 2.
const LAST_BEFORE_VERSION_2: i16 = 11;

/// Result of one attempt to send a batch.
pub(super) struct BatchResult<'a> {
    pub error: ErrorCode,
    pub message: Option<&'a str>,
    /// Correlation id of the request; -1 if none was sent, or if there is no error to report.
    pub correlation: i32,
    base_offset: i64,
    /// -1 if the leader did not report it.
    pub log_start_offset: i64,
    leader: Option<(i32, i32)>,
}

impl BatchResult<'_> {
    fn without_response(error: ErrorCode, message: &str, correlation: i32) -> BatchResult<'_> {
        BatchResult {
            error,
            message: Some(message),
            correlation,
            base_offset: -1,
            log_start_offset: -1,
            leader: None,
        }
    }

    pub(super) fn appended(base_offset: i64, log_start_offset: i64) -> BatchResult<'static> {
        BatchResult {
            error: ErrorCode::NONE,
            message: None,
            correlation: -1,
            base_offset,
            log_start_offset,
            leader: None,
        }
    }
}

impl Producer {
    pub(super) fn run_sender(&mut self, now: Instant, codecs: &dyn Codecs, out: &mut Outputs) {
        self.net.sync_nodes();
        self.accumulator.sync_leaders(&self.net.metadata);
        let is_suspended = self.drive_batches(now, codecs, out);
        if self.transactions.is_some() {
            self.drive_transactions(now, out);
            // The operation may have ended without a response, for example by `max.block.ms`.
            if is_suspended && !self.suspends_batches() {
                self.drive_batches(now, codecs, out);
            }
        }
        self.net.maybe_update_metadata(now, out);
    }

    /// Sends the batches that are ready, and fails those that have expired (`Sender.sendProducerData`). Returns true
    /// if the sender [suspends its batches](Self::suspends_batches) instead.
    #[inline]
    fn drive_batches(&mut self, now: Instant, codecs: &dyn Codecs, out: &mut Outputs) -> bool {
        while self.update_identity(now, out) {
            self.fail_unsent(out);
            if self.suspends_batches() {
                // Java's `close()` would wait for ever. An application gives it a timeout, which fails the batches.
                if self.closing {
                    self.fail_expired_batches(now, out);
                }
                return true;
            }
            // The leader may be unknown because the topic was forgotten while its batches waited.
            for topic in self.accumulator.leaderless_topics() {
                self.net.metadata.mark_used(topic, now);
                self.net.metadata.request_update();
            }

            // Java drains once before it looks for expired batches, so it can send one that is overdue, but no second.
            let has_expired = self.accumulator.has_expired(now);
            while self.accumulator.has_due(now) && self.send_ready_batches(now, codecs, out) {
                if has_expired {
                    break;
                }
            }
            if has_expired {
                self.fail_expired_batches(now, out);
            }

            if !has_expired && !self.needs_identity_update() && !self.must_fail_unsent() {
                break;
            }
        }
        false
    }

    fn fail_expired_batches(&mut self, now: Instant, out: &mut Outputs) {
        while let Some((slot, batch)) = self.accumulator.expire(now) {
            self.on_batch_expired(now, slot, batch, out);
        }
    }

    /// Returns true while batches are neither sent nor expired, because the sender waits for a producer id or for a
    /// coordinator: `Sender.runOnce` then returns before `sendProducerData`. So a batch can outlive
    /// `delivery.timeout.ms`. A failed login is an exception that ends the wait.
    #[inline]
    pub(crate) fn suspends_batches(&self) -> bool {
        self.awaits_transaction_request() && self.net.login_error().is_none()
    }

    /// Sends one request to each broker that has ready batches. Returns true if any broker was ready.
    #[inline(never)]
    fn send_ready_batches(&mut self, now: Instant, codecs: &dyn Codecs, out: &mut Outputs) -> bool {
        let mut sent = false;
        for &node in &self.accumulator.due_nodes(now) {
            if self.net.ready(now, node, out).is_ok() {
                self.send_to(now, node, codecs, out);
                sent = true;
            }
        }
        sent
    }

    fn send_to(&mut self, now: Instant, node: i32, codecs: &dyn Codecs, out: &mut Outputs) {
        let drained = match self.accumulator.drain(now, node, codecs) {
            Ok(drained) => drained,
            // Only a codec missing from this build can fail here, and the owner has checked for that.
            Err(error) => panic!("a batch cannot be closed: {error}"),
        };
        if drained.is_empty() {
            return;
        }
        let Some(version) = self.produce_version(node, &drained) else {
            let text = format!("The node {node} does not support PRODUCE");
            for part in drained {
                let result = BatchResult::without_response(ErrorCode::UNSUPPORTED_VERSION, &text, -1);
                self.complete_batch(now, part.slot, part.id, &result, codecs, out);
            }
            return;
        };
        let mut call = ProduceCall::new();
        for part in &drained {
            call.push((part.slot, part.id));
            out.event(|| ClientEvent::BatchSent {
                partition: self.accumulator.slot(part.slot).partition.clone(),
                node,
                attempt: part.attempt,
                crc: BatchHeader::parse_single(&part.records)
                    .expect("a closed batch begins with its header")
                    .crc,
                records: part.messages.clone(),
            });
        }
        let acks = drained[0].acks;
        let call = SenderCall::Produce(call);
        let timeout_ms = self.net.request_timeout().as_millis().min(i32::MAX as u64) as i32;
        let options = SendOptions { version, timeout: None, expects_response: acks != Acks::None };
        if let Some(topic) = self.fast_path_topic(&drained, version) {
            let request = self.fast_path_request(topic, timeout_ms, drained);
            self.net.send_with(now, node, ApiKey::Produce, options, call, out, request);
        } else {
            let request = ProduceRequest {
                transactional_id: self.transactions.as_ref().map(|t| Cow::Owned(t.id().to_string())),
                acks: acks.code(),
                timeout_ms,
                topic_data: self.topic_data(drained, version),
            };
            self.net.send(now, node, &request, options, call, out);
        }
        if acks == Acks::None {
            self.handle_completions(now, codecs, out);
        }
    }

    /// Returns the latest usable version, which is lower if a topic id is unknown.
    fn produce_version(&self, node: i32, drained: &[Drained]) -> Option<i16> {
        let has_id =
            |part: &Drained| !self.net.metadata.topic(self.accumulator.slot(part.slot).topic).id.is_zero();
        let latest = match drained.iter().all(has_id) {
            // In later versions, writing to a partition implicitly adds it to the transaction.
            _ if self.adds_explicitly() => LAST_BEFORE_VERSION_2,
            true => i16::MAX,
            false => LAST_WITH_NAMES,
        };
        self.net.version(node, ApiKey::Produce, latest)
    }

    #[inline(never)]
    fn topic_data(&self, drained: Vec<Drained>, version: i16) -> Vec<TopicProduceData<'static>> {
        let mut topics: Vec<TopicProduceData<'static>> = Vec::with_capacity(1);
        let mut indices = Vec::with_capacity(1);
        for part in drained {
            let slot = self.accumulator.slot(part.slot);
            let data = PartitionProduceData { index: slot.partition.partition, records: Some(part.records) };
            match indices.iter().position(|&topic| topic == slot.topic) {
                Some(position) => topics[position].partition_data.push(data),
                None => {
                    let topic = self.net.metadata.topic(slot.topic);
                    let by_name = version <= LAST_WITH_NAMES;
                    indices.push(slot.topic);
                    topics.push(TopicProduceData {
                        name: if by_name { Cow::Owned(topic.name.to_string()) } else { Cow::Borrowed("") },
                        topic_id: if by_name { wire::Uuid::ZERO } else { topic.id },
                        partition_data: alloc::vec![data],
                    });
                }
            }
        }
        topics
    }

    // --- responses

    pub(super) fn on_request_completed(
        &mut self,
        now: Instant,
        mut completion: Completion<SenderCall>,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        match core::mem::replace(&mut completion.call, SenderCall::InitProducerId) {
            SenderCall::Produce(call) => self.on_produce_completed(now, call, &completion, codecs, out),
            SenderCall::InitProducerId => self.on_init_producer_id_completed(now, &completion, out),
            SenderCall::Transaction(call) => {
                self.on_transaction_request_completed(now, call, &completion, out)
            }
        }
    }

    fn on_produce_completed(
        &mut self,
        now: Instant,
        call: ProduceCall,
        completion: &Completion<SenderCall>,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        let node = completion.node;
        let call = match self.handle_fast_path_response(now, call, completion, codecs, out) {
            Some(call) => call,
            None => return,
        };
        let lost = match &completion.outcome {
            Outcome::Response(frame) => match completion.decode::<ProduceRequest<'_>>(frame) {
                Ok(response) => {
                    return self.handle_produce_response(
                        now,
                        call,
                        completion.correlation,
                        &response,
                        codecs,
                        out,
                    );
                }
                Err(error) => {
                    self.net.on_decode_error(now, node, ApiKey::Produce, &error, out);
                    let text = format!("Disconnected from node {node}");
                    (ErrorCode::NETWORK_EXCEPTION, text)
                }
            },
            Outcome::Sent => (ErrorCode::NONE, String::new()),
            Outcome::TimedOut => {
                (ErrorCode::REQUEST_TIMED_OUT, format!("Disconnected from node {node} due to timeout"))
            }
            Outcome::Disconnected => (ErrorCode::NETWORK_EXCEPTION, format!("Disconnected from node {node}")),
        };
        for (slot, id) in call {
            self.complete_batch(
                now,
                slot,
                id,
                &BatchResult::without_response(lost.0, &lost.1, completion.correlation),
                codecs,
                out,
            );
        }
    }

    #[inline(never)]
    fn handle_produce_response(
        &mut self,
        now: Instant,
        mut call: ProduceCall,
        correlation: i32,
        response: &ProduceResponse<'_>,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        for endpoint in &response.node_endpoints {
            if self.net.metadata.broker(endpoint.node_id).is_none() {
                self.net.metadata.update_broker(Broker {
                    id: endpoint.node_id,
                    endpoint: Endpoint::new(endpoint.host.as_ref(), endpoint.port as u16),
                    rack: endpoint.rack.as_deref().map(Into::into),
                });
            }
        }
        for topic in &response.responses {
            let index = match topic.topic_id.is_zero() {
                true => self.net.metadata.topic_by_name(&topic.name),
                false => self.net.metadata.topic_by_id(topic.topic_id),
            };
            let Some(index) = index else { continue };
            for partition in &topic.partition_responses {
                let slot = self.accumulator.find_slot(index, partition.index);
                let Some(position) = call.iter().position(|&(sent, _)| Some(sent) == slot) else { continue };
                let (slot, id) = call.remove(position);
                self.complete_batch(now, slot, id, &batch_result(partition, correlation), codecs, out);
            }
        }
        self.on_missing_partitions(now, call, correlation, codecs, out);
    }

    /// Handles batches whose partitions are missing from the response.
    pub(super) fn on_missing_partitions(
        &mut self,
        now: Instant,
        call: ProduceCall,
        correlation: i32,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        for (slot, id) in call {
            // The outcome is unknown, as if the response had been lost.
            let result = BatchResult::without_response(
                ErrorCode::NETWORK_EXCEPTION,
                "The response does not name the partition",
                correlation,
            );
            self.complete_batch(now, slot, id, &result, codecs, out);
        }
    }

    pub(super) fn complete_batch(
        &mut self,
        now: Instant,
        slot: SlotIndex,
        id: u64,
        result: &BatchResult<'_>,
        codecs: &dyn Codecs,
        out: &mut Outputs,
    ) {
        // A batch whose delivery timeout expired meanwhile already has its outcome.
        let Some(mut batch) = self.accumulator.take_in_flight(slot, id) else { return };
        if result.error == ErrorCode::NONE {
            return self.on_batch_acked(slot, &batch, result.base_offset, out);
        }
        if result.error == ErrorCode::DUPLICATE_SEQUENCE_NUMBER && batch.has_sequence() {
            // The batch is in the log, but the leader no longer knows its offset.
            return self.on_batch_acked(slot, &batch, -1, out);
        }
        batch.maybe_appended |= may_be_appended(result.error, batch.mode.acks);
        if result.error == ErrorCode::MESSAGE_TOO_LARGE && batch.count() > 1 {
            self.warn_of_split(slot, &batch, result);
            out.event(|| ClientEvent::BatchSplit { records: batch.messages() });
            if self.accumulator.split(slot, batch, &self.net.metadata, codecs).is_err() {
                unreachable!("a producer can parse the batches that it built");
            }
            return;
        }
        self.refresh_metadata(slot, result);
        let should_retry = batch.attempts < self.config.retries
            && !self.accumulator.is_expired(now, &batch)
            && self.can_retry(slot, &batch, result);
        if should_retry {
            self.warn_of_retry(slot, &batch, result);
        }
        self.warn_of_stale_metadata(slot, result);
        if !should_retry {
            let error = failure(result, &self.accumulator.slot(slot).partition.topic);
            self.note_failure(&batch, &error);
            return self.fail_sent_batch(slot, &batch, &error, out);
        }
        out.event(|| ClientEvent::BatchRetried {
            partition: self.accumulator.slot(slot).partition.clone(),
            error: result.error,
            maybe_appended: batch.maybe_appended,
            records: batch.messages(),
        });
        self.accumulator.requeue(now, slot, batch, &self.net.metadata, &mut self.rng);
    }

    /// Requests a metadata update if the error indicates stale metadata, and applies a leader hint (KIP-951).
    #[cold]
    #[inline(never)]
    fn refresh_metadata(&mut self, slot: SlotIndex, result: &BatchResult<'_>) {
        if !result.error.refreshes_metadata() {
            return;
        }
        let slot = self.accumulator.slot(slot);
        if let Some((leader, epoch)) = result.leader {
            self.net.metadata.update_leader(slot.topic, slot.partition.partition, leader, epoch);
            self.net.sync_nodes();
        }
        self.net.metadata.request_update();
    }

    fn on_batch_acked(
        &mut self,
        slot: SlotIndex,
        batch: &ProducerBatch,
        base_offset: i64,
        out: &mut Outputs,
    ) {
        self.accumulator.on_acked(slot, batch);
        self.accumulator.deallocate(batch);
        let partition = &self.accumulator.slot(slot).partition;
        let records = batch.messages();
        let receipt = Receipt {
            broker: batch.broker,
            sent: batch.last_attempt,
            acks: batch.mode.acks.code(),
            is_retry: batch.attempts > 0,
            is_transactional: self.transactions.is_some(),
        };
        out.event(|| ClientEvent::BatchAcked {
            partition: partition.clone(),
            base_offset,
            receipt,
            records: records.clone(),
        });
        if let Some(results) = &mut self.results {
            let (topic, partition) = (partition.topic.clone(), Some(partition.partition));
            results.push(SendResult {
                topic,
                partition,
                records,
                result: Ok(base_offset),
                receipt: Some(receipt),
            });
        }
    }

    #[cold]
    #[inline(never)]
    fn on_batch_expired(
        &mut self,
        now: Instant,
        slot: SlotIndex,
        batch: Box<ProducerBatch>,
        out: &mut Outputs,
    ) {
        let text = format!(
            "Expiring {} record(s) for {}:{} ms has passed since batch creation. The request has not been sent, or no \
             server response has been received yet.",
            batch.count(),
            self.accumulator.slot(slot).partition,
            now.since(batch.created).as_millis()
        );
        let error = ClientError::timeout(text);
        if let Some(transactions) = &mut self.transactions {
            transactions.record_failed(&error);
        }
        self.fail_sent_batch(slot, &batch, &error, out);
    }

    #[cold]
    #[inline(never)]
    fn fail_sent_batch(
        &mut self,
        slot: SlotIndex,
        batch: &ProducerBatch,
        error: &ClientError,
        out: &mut Outputs,
    ) {
        self.accumulator.mark_unresolved(slot, batch);
        self.fail_batch(slot, batch, error, out);
    }

    /// Frees a failed batch and emits its outcome.
    pub(super) fn fail_batch(
        &mut self,
        slot: SlotIndex,
        batch: &ProducerBatch,
        error: &ClientError,
        out: &mut Outputs,
    ) {
        self.accumulator.deallocate(batch);
        let fate = if batch.maybe_appended { FailureOutcome::Indefinite } else { FailureOutcome::Failed };
        let partition = self.accumulator.slot(slot).partition.clone();
        self.emit_failure(partition.topic, Some(partition.partition), batch.messages(), error, fate, out);
    }
}

/// Returns the exception with which a batch fails.
fn failure(result: &BatchResult<'_>, topic: &str) -> ClientError {
    let message = match result.error {
        ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
            let text = alloc::format!("Not authorized to access topics: [{topic}]");
            return ClientError::from_code(result.error, Some(&text));
        }
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
            Some("The producer is not authorized to do idempotent sends")
        }
        _ => result.message,
    };
    ClientError::from_code(result.error, message)
}

fn batch_result<'a>(partition: &'a PartitionProduceResponse<'_>, correlation: i32) -> BatchResult<'a> {
    let leader = &partition.current_leader;
    // The first record error is more specific than the code: it names the record and the cause.
    let record_error =
        partition.record_errors.iter().find_map(|error| error.batch_index_error_message.as_deref());
    BatchResult {
        error: ErrorCode(partition.error_code),
        message: record_error.or(partition.error_message.as_deref()),
        correlation,
        base_offset: partition.base_offset,
        log_start_offset: partition.log_start_offset,
        leader: (leader.leader_id >= 0 && leader.leader_epoch >= 0)
            .then_some((leader.leader_id, leader.leader_epoch)),
    }
}

/// Returns true if an attempt that ended with `error` may have appended its records.
///
/// A rejection before the append is definite. With acks=all, a leader also returns some errors after the
/// append: it lost leadership, or the in-sync replicas were too slow or too few.
fn may_be_appended(error: ErrorCode, acks: Acks) -> bool {
    match error {
        ErrorCode::REQUEST_TIMED_OUT
        | ErrorCode::NETWORK_EXCEPTION
        | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        | ErrorCode::KAFKA_STORAGE_ERROR
        | ErrorCode::UNKNOWN_SERVER_ERROR => true,
        // The leadership or the topic may have been lost while the request waited for the in-sync replicas.
        ErrorCode::NOT_LEADER_OR_FOLLOWER
        | ErrorCode::FENCED_LEADER_EPOCH
        | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::UNKNOWN_TOPIC_ID
        | ErrorCode::REPLICA_NOT_AVAILABLE => acks == Acks::All,
        ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::MESSAGE_TOO_LARGE
        | ErrorCode::RECORD_LIST_TOO_LARGE
        | ErrorCode::INVALID_REQUIRED_ACKS
        | ErrorCode::INVALID_TIMESTAMP
        | ErrorCode::INVALID_RECORD
        | ErrorCode::CORRUPT_MESSAGE
        | ErrorCode::INVALID_TOPIC_EXCEPTION
        | ErrorCode::LEADER_NOT_AVAILABLE
        | ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
        | ErrorCode::UNSUPPORTED_VERSION
        | ErrorCode::UNSUPPORTED_COMPRESSION_TYPE
        | ErrorCode::UNSUPPORTED_FOR_MESSAGE_FORMAT
        | ErrorCode::POLICY_VIOLATION
        | ErrorCode::INVALID_REQUEST
        | ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
        | ErrorCode::INVALID_PRODUCER_EPOCH
        | ErrorCode::UNKNOWN_PRODUCER_ID => false,
        // An error that is not known to precede the append may have followed it.
        _ => true,
    }
}
