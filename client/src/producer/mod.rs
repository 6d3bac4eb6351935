//! Kafka's producer (`KafkaProducer.java`, `Sender.java`).
//!
//! Records are batched by partition and sent to the leaders with several requests in flight each. Batches are
//! retried with backoff until `delivery.timeout.ms`, and split if a broker finds them too large. The owner
//! calls [`Producer::handle`] with every input, submits records with [`Producer::send`], and then calls
//! [`Producer::drive`]. Every record gets exactly one outcome, as an event.
//!
//! Unless its configuration prevents it, a producer is idempotent: across all retries, each batch is appended
//! once and in partition order (see `idempotence`). With a `transactional.id` it sends in transactions (see
//! `transaction`).
//!
//! An outcome is *failed* only if no attempt can have appended the records: every attempt was rejected before
//! the append, or there was none. A lost connection, a timeout, or an error that a leader returns after
//! appending makes it *indefinite*.

mod accumulator;
mod add_partitions;
mod batch;
mod fast_path;
mod idempotence;
mod inspect;
pub mod partitioner;
mod requests;
mod sender;
mod sequences;
#[cfg(test)]
mod tests;
mod transaction;
mod wakeups;
mod warnings;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::Codecs;
use wire::batch::{BatchBuilder, HEADER_LEN};
use wire::error::ErrorCode;
use wire::sans_io::{Endpoint, Instant, Now};

use crate::Rng;
use crate::config::ProducerConfig;
use crate::error::ClientError;
use crate::event::{ClientEvent, FailureOutcome, Receipt, SubmittedMessage};
use crate::io::{Input, Output, Outputs};
use crate::metadata::{MetadataSettings, Topic, TopicIndex};
use crate::net::NetworkClient;
use crate::random::fork;
use accumulator::{Accumulator, SlotIndex};
pub(crate) use batch::SendMode;
use idempotence::Idempotence;
pub use inspect::BatchWait;
pub use transaction::TransactionState;
use transaction::{TransactionCall, Transactions};

/// A record to send.
#[derive(Clone, Copy, Debug)]
pub struct NewRecord<'a> {
    /// `None` leaves the choice to the partitioner.
    pub partition: Option<i32>,
    /// Wall-clock time in milliseconds.
    pub timestamp: i64,
    pub key: Option<&'a [u8]>,
    /// `None` makes a tombstone.
    pub value: Option<&'a [u8]>,
    pub headers: &'a [(&'a str, Option<&'a [u8]>)],
    /// Identifies the record in events and results.
    pub message: SubmittedMessage,
}

impl NewRecord<'_> {
    /// Returns an upper bound on the size of a batch with only this record.
    fn size_upper_bound(&self) -> usize {
        BatchBuilder::size_upper_bound(self.key, self.value, self.headers)
    }
}

/// Reason why a record was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// Java's `send` would block: submit the same record again after the next input.
    #[error("the producer is waiting for metadata or memory")]
    Blocked,
    /// The record has failed, and its outcome was already emitted.
    #[error(transparent)]
    Rejected(ClientError),
}

/// Outcome of records, for owners that need more detail than the events provide.
#[derive(Clone, Debug)]
pub struct SendResult {
    pub topic: Arc<str>,
    /// The partition, if one was chosen.
    pub partition: Option<i32>,
    pub records: Arc<[SubmittedMessage]>,
    /// Offset of the first record, or the error.
    pub result: Result<i64, (ClientError, FailureOutcome)>,
    /// Present if the records were acknowledged.
    pub receipt: Option<Receipt>,
}

/// Batches of a Produce request in flight.
type ProduceCall = SmallVec<(SlotIndex, u64), 2>;

/// Context of a request in flight.
#[derive(Clone, Debug)]
enum SenderCall {
    Produce(ProduceCall),
    InitProducerId,
    Transaction(TransactionCall),
}

#[derive(Clone)]
pub struct Producer {
    config: ProducerConfig,
    net: NetworkClient<SenderCall>,
    accumulator: Accumulator,
    idempotence: Idempotence,
    transactions: Option<Transactions>,
    /// Separate random stream for the partitioner and retries.
    rng: Rng,
    blocked_since: Option<Instant>,
    closing: bool,
    results: Option<Vec<SendResult>>,
    warnings: Option<Vec<String>>,
}

impl Producer {
    /// Creates a producer that starts from the given bootstrap servers.
    pub fn new(config: ProducerConfig, client_id: &str, bootstrap: Vec<Endpoint>, mut rng: Rng) -> Producer {
        let own = fork(&mut rng);
        let net = NetworkClient::new(
            bootstrap,
            config.common.net(client_id, config.max_in_flight),
            MetadataSettings { max_idle: config.metadata_max_idle, ..config.common.metadata(true) },
            rng,
        );
        let accumulator = Accumulator::new(&config);
        let idempotence = Idempotence::new(config.idempotence);
        let transactions =
            config.transactional_id.as_deref().map(|id| Transactions::new(id, config.transaction_timeout));
        Producer {
            config,
            net,
            accumulator,
            idempotence,
            transactions,
            rng: own,
            blocked_since: None,
            closing: false,
            results: None,
            warnings: None,
        }
    }

    /// Starts recording outcomes for [`Producer::take_results`].
    pub fn keep_results(&mut self) {
        self.results.get_or_insert_default();
    }

    /// Returns the outcomes since the last call, in order.
    pub fn take_results(&mut self) -> Vec<SendResult> {
        self.results.as_mut().map(core::mem::take).unwrap_or_default()
    }

    pub fn config(&self) -> &ProducerConfig {
        &self.config
    }

    /// Changes the mode of the records that are submitted from now on. Earlier records keep theirs.
    ///
    /// Java's producer cannot do this. It lets a lesson compare values of `acks` with the same connections and metadata.
    pub(crate) fn set_mode(&mut self, mode: SendMode) {
        assert!(self.transactions.is_none(), "a transaction needs acks=all and idempotence");
        self.config.acks = mode.acks;
        self.config.idempotence = mode.is_idempotent;
        self.idempotence.enabled |= mode.is_idempotent;
        self.accumulator.set_mode(mode);
    }

    /// Returns the index of a topic and includes it in metadata requests, unless it is idle for `metadata.max.idle.ms`.
    pub fn topic(&mut self, name: &str) -> TopicIndex {
        self.net.metadata.add_topic(name)
    }

    /// Handles an input and the requests that it completes.
    pub fn handle(&mut self, now: Now, input: &Input, codecs: &dyn Codecs, out: &mut Outputs) {
        self.handle_owned(now, input.clone(), codecs, out);
    }

    /// Like [`Producer::handle`], but consumes the input.
    pub fn handle_owned(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        let awaited_coordinator = self.transactions.is_some() && self.suspends_batches();
        self.net.handle_owned(now.mono, input, out);
        self.handle_completions(now.mono, codecs, out);
        if let Some(transactions) = &mut self.transactions
            && transactions.operation.is_some()
            && let Some(failure) = self.net.take_authentication_failure()
        {
            transactions.fail(failure.error);
        }

        // Java's sender continues at once, while the application's thread has yet to wake. So the batches that have
        // waited for `sendOffsetsToTransaction` are sent even if `abortTransaction` follows.
        if awaited_coordinator && !self.suspends_batches() {
            self.run_sender(now.mono, codecs, out);
        }
    }

    #[inline]
    fn handle_completions(&mut self, now: Instant, codecs: &dyn Codecs, out: &mut Outputs) {
        while let Some(completion) = self.net.next_completion() {
            self.on_request_completed(now, completion, codecs, out);
        }
    }

    /// Sends the batches that are ready. Call this after every input, once the new records are submitted.
    pub fn drive(&mut self, now: Now, codecs: &dyn Codecs, out: &mut Outputs) {
        let is_awake = self.wake_sender(now.mono, codecs, out);
        self.run_sender(now.mono, codecs, out);
        if is_awake {
            self.let_sender_sleep(now.mono);
        }
        self.accumulator.check_invariants();
    }

    /// Returns the time at which the producer needs [`Input::Timer`].
    #[inline]
    pub fn next_deadline(&self) -> Option<Instant> {
        let blocked = self.blocked_since.map(|since| since + self.config.max_block);
        let transactions = self.transactions.as_ref().and_then(Transactions::deadline);
        let batches = match self.suspends_batches() {
            true => self.accumulator.next_expiry().filter(|_| self.closing),
            false => self.accumulator.deadline(),
        };
        Instant::soonest([
            blocked,
            transactions,
            self.idempotence.deadline(),
            batches,
            self.net.next_deadline(),
        ])
    }

    /// Returns the number of batches without an outcome.
    pub fn incomplete(&self) -> usize {
        self.accumulator.incomplete()
    }

    /// Disables lingering until all submitted records have an outcome; see [`Producer::incomplete`].
    pub fn flush(&mut self) {
        self.accumulator.set_skip_linger(true);
    }

    /// Re-enables lingering after a flush.
    pub fn end_flush(&mut self) {
        self.accumulator.set_skip_linger(self.closing);
    }

    /// Stops accepting records and sends the remaining ones. Done when [`Producer::incomplete`] is 0.
    pub fn start_close(&mut self) {
        self.closing = true;
        self.blocked_since = None;
        self.accumulator.set_skip_linger(true);
    }

    /// Closes the connections. The producer emits nothing afterwards.
    pub fn finish_close(&mut self, out: &mut Outputs) {
        self.net.close(out);
    }

    /// Returns the number of a topic's partitions, or while it is not known the error of the last lookup, if any.
    pub(crate) fn partition_count(&self, topic: TopicIndex) -> Result<usize, ErrorCode> {
        let topic = self.net.metadata.topic(topic);
        if topic.partitions.is_empty() { Err(topic.error) } else { Ok(topic.partitions.len()) }
    }

    /// Emits [`ClientEvent::MessagesMade`] for a message. Call it before the first [`Producer::send`] of that message.
    pub(crate) fn announce(&self, topic: TopicIndex, number: u64, due: Instant, out: &mut Outputs) {
        match out.items.last_mut() {
            Some(Output::Event(ClientEvent::MessagesMade { first, count, due: earlier, .. }))
                if *earlier == due && *first + u64::from(*count) == number =>
            {
                *count += 1;
            }
            _ => out.event(|| self.messages_made(topic, number, 1, due)),
        }
    }

    #[inline]
    pub(crate) fn messages_made(
        &self,
        topic: TopicIndex,
        first: u64,
        count: u32,
        due: Instant,
    ) -> ClientEvent {
        let topic = self.net.metadata.topic(topic).name.clone();
        ClientEvent::MessagesMade { topic, first, count, due, linger: self.config.linger }
    }

    /// Submits a record and returns its partition.
    #[inline(always)]
    pub fn send(
        &mut self,
        now: Now,
        topic: TopicIndex,
        record: &NewRecord<'_>,
        out: &mut Outputs,
    ) -> Result<i32, SendError> {
        match self.send_fast_path(topic, record) {
            Some(partition) => {
                self.net.metadata.mark_used(topic, now.mono);
                Ok(partition)
            }
            None => self.send_general(now, topic, record, out),
        }
    }

    /// Fast path for a record that is far from all limits and fits into an open batch. Returns `None`, having
    /// done nothing, for any other.
    #[inline(always)]
    fn send_fast_path(&mut self, topic: TopicIndex, record: &NewRecord<'_>) -> Option<i32> {
        let len = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let max_size = HEADER_LEN + BatchBuilder::RECORD_OVERHEAD + len(record.key) + len(record.value);
        let partitions = partition_count(self.net.metadata.topic(topic));
        let is_eligible = self.transactions.is_none()
            && !self.idempotence.has_failed()
            && self.blocked_since.is_none()
            && record.headers.is_empty()
            && partitions > 0
            && max_size <= self.config.max_request_size;
        if is_eligible { self.accumulator.append_to_open(topic, partitions, record, max_size) } else { None }
    }

    #[inline(never)]
    fn send_general(
        &mut self,
        now: Now,
        topic: TopicIndex,
        record: &NewRecord<'_>,
        out: &mut Outputs,
    ) -> Result<i32, SendError> {
        // `KafkaProducer.waitOnMetadata` rejects an invalid topic before it records the use.
        if self.net.metadata.topic(topic).error != ErrorCode::INVALID_TOPIC_EXCEPTION {
            self.net.metadata.mark_used(topic, now.mono);
        }

        let rejection = self.transactions.as_ref().and_then(Transactions::send_error);
        if let Some(error) = rejection.or_else(|| self.idempotence.error()) {
            self.blocked_since = None;
            return Err(self.reject(topic, record, error, out));
        }
        let known = self.net.metadata.topic(topic);
        let error = known.error;
        if matches!(error, ErrorCode::INVALID_TOPIC_EXCEPTION | ErrorCode::TOPIC_AUTHORIZATION_FAILED) {
            let name = &known.name;
            let text = match error {
                ErrorCode::INVALID_TOPIC_EXCEPTION => format!("Invalid topics: [{name}]"),
                _ => format!("Not authorized to access topics: [{name}]"),
            };
            return Err(self.fail_record(topic, record, ClientError::from_code(error, Some(&text)), out));
        }
        let count = partition_count(known) as i32;
        if record.partition.is_some_and(|partition| partition < 0) {
            let text = format!(
                "Invalid partition: {}. Partition number should always be non-negative or null.",
                record.partition.unwrap_or_default()
            );
            return Err(self.reject(topic, record, ClientError::illegal_argument(text), out));
        }
        if count == 0 || record.partition.is_some_and(|partition| partition >= count) {
            return Err(self.block(now.mono, topic, record, None, out));
        }
        let size = record.size_upper_bound();
        if size > self.config.max_request_size || size as u64 > self.config.buffer_memory {
            return Err(self.fail_record(topic, record, self.too_large(size), out));
        }
        let metadata = &self.net.metadata;
        match self.accumulator.append(now.mono, topic, metadata, record, &mut self.rng) {
            Ok(partition) => {
                self.note_transaction_partition(topic, partition);
                if self.blocked_since.take().is_some() {
                    self.accumulator.set_skip_linger(self.closing);
                }
                Ok(partition)
            }
            Err(exhausted) => {
                // Nothing lingers while a caller is waiting for memory.
                self.accumulator.set_skip_linger(true);
                Err(self.block(now.mono, topic, record, Some(exhausted), out))
            }
        }
    }

    /// Fails a record that got [`SendError::Blocked`] and will not be resubmitted because the producer is
    /// closing.
    pub fn abandon(&mut self, topic: TopicIndex, message: SubmittedMessage, out: &mut Outputs) {
        let name = self.net.metadata.topic(topic).name.clone();
        let error = ClientError::kafka("Producer closed while send in progress");
        self.emit_failure(name, None, vec![message].into(), &error, FailureOutcome::Failed, out);
    }

    /// Returns true while a record is blocked waiting for metadata or memory.
    pub fn is_blocked(&self) -> bool {
        self.blocked_since.is_some()
    }

    /// Blocks `send`, or fails the record once `max.block.ms` has expired.
    #[cold]
    #[inline(never)]
    fn block(
        &mut self,
        now: Instant,
        topic: TopicIndex,
        record: &NewRecord<'_>,
        exhausted: Option<accumulator::BufferExhausted>,
        out: &mut Outputs,
    ) -> SendError {
        let since = *self.blocked_since.get_or_insert(now);
        if exhausted.is_none() {
            self.net.metadata.request_update();
            // Only a send that waits for metadata fails at once. Batches are retried until their delivery timeout.
            if let Some(failure) = self.net.take_authentication_failure() {
                self.blocked_since = None;
                return self.fail_record(topic, record, failure.error, out);
            }
        }
        if since + self.config.max_block > now {
            return SendError::Blocked;
        }
        self.blocked_since = None;
        let ms = self.config.max_block.as_millis();
        let known = self.net.metadata.topic(topic);
        let count = partition_count(known);
        let text = match (exhausted, record.partition) {
            (Some(exhausted), _) => format!(
                "Failed to allocate {} bytes within the configured max blocking time {ms} ms. Total memory: {} bytes. \
                 Available memory: {} bytes. Poolable size: {} bytes",
                exhausted.requested, self.config.buffer_memory, exhausted.available, self.config.batch_size
            ),
            (None, Some(partition)) if count > 0 => format!(
                "Partition {partition} of topic {} with partition count {count} is not present in metadata after {ms} ms.",
                known.name
            ),
            (None, _) => format!("Topic {} not present in metadata after {ms} ms.", known.name),
        };
        self.fail_record(topic, record, ClientError::timeout(text), out)
    }

    #[cold]
    #[inline(never)]
    fn too_large(&self, size: usize) -> ClientError {
        let (limit, name) = if size > self.config.max_request_size {
            (self.config.max_request_size as u64, "max.request.size")
        } else {
            (self.config.buffer_memory, "buffer.memory")
        };
        let text = if name == "max.request.size" {
            format!(
                "The message is {size} bytes when serialized which is larger than {limit}, which is the value of the \
                 {name} configuration."
            )
        } else {
            format!(
                "The message is {size} bytes when serialized which is larger than the total memory buffer you have \
                 configured with the {name} configuration."
            )
        };
        ClientError::from_code(ErrorCode::MESSAGE_TOO_LARGE, Some(&text))
    }

    /// Fails a record before it is in a batch, and with it the current transaction.
    #[cold]
    #[inline(never)]
    pub(crate) fn fail_record(
        &mut self,
        topic: TopicIndex,
        record: &NewRecord<'_>,
        error: ClientError,
        out: &mut Outputs,
    ) -> SendError {
        if let Some(transactions) = &mut self.transactions {
            transactions.record_failed(&error);
        }
        self.reject(topic, record, error, out)
    }

    /// Rejects a record and emits its failure.
    #[cold]
    #[inline(never)]
    fn reject(
        &mut self,
        topic: TopicIndex,
        record: &NewRecord<'_>,
        error: ClientError,
        out: &mut Outputs,
    ) -> SendError {
        let name = self.net.metadata.topic(topic).name.clone();
        self.emit_failure(
            name,
            record.partition,
            vec![record.message].into(),
            &error,
            FailureOutcome::Failed,
            out,
        );
        SendError::Rejected(error)
    }

    fn emit_failure(
        &mut self,
        topic: Arc<str>,
        partition: Option<i32>,
        records: Arc<[SubmittedMessage]>,
        error: &ClientError,
        outcome: FailureOutcome,
        out: &mut Outputs,
    ) {
        out.event(|| ClientEvent::BatchFailed {
            topic: topic.clone(),
            partition,
            error: error.origin(),
            message: error.message.clone(),
            fate: outcome,
            records: records.clone(),
        });
        if let Some(results) = &mut self.results {
            results.push(SendResult {
                topic,
                partition,
                records,
                result: Err((error.clone(), outcome)),
                receipt: None,
            });
        }
    }
}

/// Returns the partition count that `send` may rely on: 0 while the metadata has an error for the topic.
fn partition_count(topic: &Topic) -> usize {
    if topic.error == ErrorCode::NONE { topic.partitions.len() } else { 0 }
}
