//! A scenario's program that consumes, transforms and produces in transactions (KIP-447).
//!
//! The program reads a topic as a read_committed group member and copies the records to another topic. Each
//! transaction holds a fixed number of records and the offsets after them. Whatever crashes, a read_committed
//! consumer sees each record exactly once in the output topic. After an abortable error, the program aborts
//! and repeats the same records, except those of partitions that were revoked meanwhile. After a fatal
//! producer error it exits.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use wire::Codecs;
use wire::error::ErrorCode;
use wire::sans_io::{Endpoint, Instant, Nanos, Now};
use wire::sorted::{SortedMap, SortedSet};

use super::polled::{epoch_starts, identify_record, message_header};
use super::{Names, Poison, PoisonEffect, PoisonedRecord, transactional_config};
use crate::Rng;
use crate::config::{ConfigError, Settings};
use crate::consumer::{Consumer, OffsetAndMetadata, Subscription};
use crate::error::ClientError;
use crate::event::{
    ClientEvent, MessageId, Polled, PolledRecord, ReportedError, SubmittedMessage, TopicEpoch,
    TopicPartition, TransactionEnd,
};
use crate::io::{Input, Output, Outputs};
use crate::metadata::TopicIndex;
use crate::mutant::Mutants;
use crate::net::min_deadline;
use crate::producer::{NewRecord, Producer, SendError};
use crate::random::fork;

/// Time that a poll waits for more records (`poll(Duration.ofMillis(200))`).
const POLL_TIMEOUT: Nanos = Nanos::from_millis(200);

/// Configuration of a scenario's transactional copier.
#[derive(Clone, Debug)]
pub struct TransactionalSpec {
    /// The client's name, also its `client.id`, and its `transactional.id` unless its settings give another.
    pub name: Arc<str>,
    /// Bootstrap servers.
    pub bootstrap: Vec<Endpoint>,
    /// Input topic.
    pub from: Arc<str>,
    /// Output topic.
    pub to: Arc<str>,
    /// Consumer group.
    pub group: Arc<str>,
    /// Maximum number of records per transaction; at least 1.
    pub transaction_size: u32,
    /// Every n-th transaction is aborted on purpose; 0 for none.
    pub abort_every: u32,
    /// Processing time per record.
    pub processing: Nanos,
    /// Numbers of the first output record and the first transaction, which continue those of an earlier
    /// process.
    pub first: (u64, u64),
    /// Producers whose messages the program may read.
    pub names: Names,
    /// Kafka's settings, by name; each goes to the client that defines it.
    pub config: Settings,
    /// Enabled mutants.
    pub mutants: Mutants,
}

#[derive(Clone, Debug)]
struct SourceRecord {
    partition: TopicPartition,
    epoch: TopicEpoch,
    offset: i64,
    key: Option<Bytes>,
    value: Option<Bytes>,
    /// The headers of a record that comes from a template, which the copy keeps.
    headers: Vec<(String, Option<Bytes>)>,
    message: MessageId,
}

/// Current activity of the application thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// `initTransactions`.
    Initializing,
    /// In `poll`; `until` limits the wait once some records are buffered.
    Polling { until: Option<Instant> },
    /// Processing a record of the batch until `until`.
    Working { record: usize, until: Instant },
    /// `flush`, before a deliberate abort.
    Flushing,
    /// `sendOffsetsToTransaction`.
    SendingOffsets,
    /// `commitTransaction`.
    Committing,
    /// `abortTransaction`.
    Aborting,
    /// `close`.
    Closing,
}

/// A method of Kafka's producer that blocks. It is displayed with its name in Java.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "camelCase")]
pub enum ProducerCall {
    InitTransactions,
    Flush,
    SendOffsetsToTransaction,
    CommitTransaction,
    AbortTransaction,
}

/// A program that consumes, transforms and produces.
#[derive(Clone)]
pub struct TransactionalClient {
    spec: TransactionalSpec,
    poison: Poison,
    id: Arc<str>,
    producer: Producer,
    consumer: Consumer,
    to: Option<TopicIndex>,
    state: State,
    /// Records that were read but are not in a transaction yet.
    buffer: VecDeque<SourceRecord>,
    /// Records of the current transaction.
    batch: Vec<SourceRecord>,
    /// Partitions revoked since the transaction started.
    revoked: SortedSet<TopicPartition>,
    /// Number of the transaction's first record, and the count of records submitted so far.
    first: u64,
    sent: u64,
    /// Number of the last record of the transaction whose `send` has blocked.
    last_blocked: Option<u64>,
    transaction: u64,
    polls: u64,
    stop_requested: bool,
    exit: Option<i32>,
    deadline: Option<Instant>,
}

impl TransactionalClient {
    /// Returns the consumer of the input topic.
    pub fn consumer(&self) -> &Consumer {
        &self.consumer
    }

    /// Returns the producer of the output topic.
    pub fn producer(&self) -> &Producer {
        &self.producer
    }

    /// Returns the method of the producer in which the program waits for a coordinator or for acknowledgements.
    pub fn blocking_call(&self) -> Option<ProducerCall> {
        match self.state {
            State::Initializing => Some(ProducerCall::InitTransactions),
            State::Flushing => Some(ProducerCall::Flush),
            State::SendingOffsets => Some(ProducerCall::SendOffsetsToTransaction),
            State::Committing => Some(ProducerCall::CommitTransaction),
            State::Aborting => Some(ProducerCall::AbortTransaction),
            State::Polling { .. } | State::Working { .. } | State::Closing => None,
        }
    }

    /// Returns the number of records in the transaction that is being processed.
    pub fn records_in_work(&self) -> Option<usize> {
        matches!(self.state, State::Working { .. }).then_some(self.batch.len())
    }

    /// Returns the time in which the present record is processed.
    pub fn record_in_work(&self) -> Option<core::ops::Range<Instant>> {
        let State::Working { record, until } = self.state else { return None };
        Some(Instant(until.0.saturating_sub(self.processing_time(self.batch.get(record)?).0))..until)
    }

    /// Creates a program that waits for [`Input::Start`].
    pub fn new(spec: TransactionalSpec, mut rng: Rng) -> Result<TransactionalClient, ConfigError> {
        let (mut producer_config, mut consumer_config) =
            transactional_config(&spec.config, &spec.name, &spec.group, spec.transaction_size)?;
        producer_config.common.mutants = spec.mutants;
        consumer_config.common.mutants = spec.mutants;
        let id =
            producer_config.transactional_id.clone().expect("transactional_config sets a transactional.id");
        let own = fork(&mut rng);
        let consumer = Consumer::new(consumer_config, &spec.name, spec.bootstrap.clone(), own);
        let producer = Producer::new(producer_config, &spec.name, spec.bootstrap.clone(), rng);
        Ok(TransactionalClient {
            poison: Poison::default(),
            id: id.as_str().into(),
            producer,
            consumer,
            to: None,
            state: State::Initializing,
            buffer: VecDeque::new(),
            batch: Vec::new(),
            revoked: SortedSet::new(),
            first: spec.first.0,
            sent: 0,
            last_blocked: None,
            transaction: spec.first.1,
            polls: 0,
            stop_requested: false,
            exit: None,
            deadline: None,
            spec,
        })
    }

    /// Sets the messages that are slow or fatal for the application.
    pub fn with_poison(self, poison: Poison) -> TransactionalClient {
        TransactionalClient { poison, ..self }
    }

    /// Returns the slow record that the application is processing.
    pub fn slow_record(&self) -> Option<PoisonedRecord> {
        let State::Working { record, .. } = self.state else { return None };
        self.poisoned(record).filter(|record| record.effect != PoisonEffect::Fatal)
    }

    /// Handles one input.
    pub fn handle(&mut self, now: Now, input: Input, codecs: &dyn Codecs, out: &mut Outputs) {
        if self.exit.is_some() {
            return;
        }
        match input {
            Input::Start => {
                self.to = Some(self.producer.topic(&self.spec.to));
                self.producer.init_transactions(now.mono);
            }
            Input::Stop => self.stop_requested = true,
            _ => {}
        }
        self.producer.handle(now, &input, codecs, out);
        self.consumer.handle(now, &input, out);
        while self.exit.is_none() {
            let progressed = self.step(now, codecs, out);
            self.producer.drive(now, codecs, out);
            if self.state != State::Initializing {
                self.consumer.drive(now, out);
            }
            self.drop_revoked();
            if !progressed && !self.can_proceed() {
                break;
            }
        }
        self.deadline = match (self.exit, self.state) {
            (Some(_), _) => None,
            (None, state) => {
                let own = match state {
                    State::Polling { until } => until,
                    State::Working { until, .. } => Some(until).filter(|until| *until > now.mono),
                    _ => None,
                };
                // The consumer starts only after the producer has an id.
                let initializing = state == State::Initializing;
                let consumer_deadline = self.consumer.next_deadline().filter(|_| !initializing);
                min_deadline(own, min_deadline(self.producer.next_deadline(), consumer_deadline))
            }
        };
    }

    /// Returns the time at which the client needs [`Input::Timer`].
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns true if driving the clients has produced what the application is waiting for.
    fn can_proceed(&self) -> bool {
        match self.state {
            State::Polling { .. } => self.consumer.has_records(),
            State::Flushing => self.producer.incomplete() == 0,
            State::Closing => false,
            State::Working { .. } => self.producer.must_abort(),
            _ => self.producer.has_transaction_result(),
        }
    }

    /// Runs one step of the application thread. Returns true if it made progress.
    fn step(&mut self, now: Now, codecs: &dyn Codecs, out: &mut Outputs) -> bool {
        match self.state {
            State::Initializing => match self.producer.take_transaction_result() {
                None if self.stop_requested => self.close(now, out),
                None => false,
                Some(Ok(())) => self.subscribe(out),
                Some(Err(error)) => self.fail(&error, None, out),
            },
            State::Polling { until } => self.poll(now, until, codecs, out),
            State::Working { record, until } if self.producer.must_abort() => {
                let _ = (record, until);
                self.abort(now)
            }
            State::Working { until, .. } if until > now.mono => false,
            State::Working { record, until } => self.transform(now, record, until, out),
            State::Flushing if self.producer.must_abort() || self.producer.incomplete() == 0 => {
                self.abort(now)
            }
            // Without a coordinator, the flush would never end.
            State::Flushing if self.stop_requested && self.producer.suspends_batches() => self.abort(now),
            State::Flushing => false,
            State::SendingOffsets => match self.producer.take_transaction_result() {
                None => false,
                Some(Ok(())) => {
                    self.producer.end_transaction(now.mono, true);
                    self.state = State::Committing;
                    true
                }
                Some(Err(error)) => self.abort_or_fail(now, &error, TransactionEnd::Aborted, out),
            },
            State::Committing => match self.producer.take_transaction_result() {
                None => false,
                Some(Ok(())) => {
                    self.emit_transaction_end(TransactionEnd::Committed, out);
                    self.batch.clear();
                    self.state = State::Polling { until: None };
                    true
                }
                Some(Err(error)) => self.abort_or_fail(now, &error, TransactionEnd::Indefinite, out),
            },
            State::Aborting => match self.producer.take_transaction_result() {
                None => false,
                Some(Ok(())) => {
                    self.emit_transaction_end(TransactionEnd::Aborted, out);
                    let revoked = &self.revoked;
                    let own = self.batch.drain(..).filter(|source| !revoked.contains(&source.partition));
                    for source in own.rev() {
                        self.buffer.push_front(source);
                    }
                    self.state = State::Polling { until: None };
                    true
                }
                Some(Err(error)) => self.fail(&error, Some(TransactionEnd::Aborted), out),
            },
            State::Closing => {
                if self.producer.incomplete() == 0 && self.consumer.is_closed() {
                    self.finish(0, out);
                }
                false
            }
        }
    }

    fn subscribe(&mut self, out: &mut Outputs) -> bool {
        let topics = Subscription::Topics([self.spec.from.clone()].into());
        self.consumer.track_revoked();
        match self.consumer.subscribe(topics) {
            Ok(()) => {
                self.state = State::Polling { until: None };
                true
            }
            Err(error) => self.fail(&error, None, out),
        }
    }

    // --- reading

    fn poll(&mut self, now: Now, until: Option<Instant>, codecs: &dyn Codecs, out: &mut Outputs) -> bool {
        if self.stop_requested {
            return self.close(now, out);
        }
        // Poll even with a full buffer; otherwise the member would never notice that it was removed from the
        // group.
        self.consumer.start_poll(now, out);
        self.drop_revoked();
        let size = self.spec.transaction_size.max(1) as usize;
        if self.buffer.len() >= size {
            return match self.consumer.take_error() {
                Some(error) => self.fail(&error, None, out),
                None => self.start_transaction(now, out),
            };
        }
        let before = self.buffer.len();
        let (names, buffer) = (&self.spec.names, &mut self.buffer);
        let mut likely = 0;
        let polled = self.consumer.poll_with_epochs(codecs, out, &mut |partition, epoch, record| {
            let foreign = MessageId { client: MessageId::FOREIGN, number: 0 };
            let message = identify_record(names, record, likely).unwrap_or(foreign);
            if message.client != MessageId::FOREIGN {
                likely = message.client;
            }
            let headers = match message_header(record.headers) {
                Some(_) => {
                    record.headers.map(|it| (it.key.into(), it.value.map(Bytes::copy_from_slice))).collect()
                }
                None => Vec::new(),
            };
            buffer.push_back(SourceRecord {
                partition: partition.clone(),
                epoch: *epoch,
                offset: record.offset,
                key: record.key.map(Bytes::copy_from_slice),
                value: record.value.map(Bytes::copy_from_slice),
                headers,
                message,
            });
        });
        self.emit_buffered(before, out);
        if let Err(error) = polled {
            return self.fail(&error, None, out);
        }
        match (self.buffer.is_empty(), self.buffer.len() > before, until) {
            (true, ..) => false,
            (false, true, _) if self.buffer.len() < size => {
                self.state = State::Polling { until: Some(now.mono + POLL_TIMEOUT) };
                false
            }
            (false, false, Some(until)) if until > now.mono => false,
            (false, false, None) => {
                self.state = State::Polling { until: Some(now.mono + POLL_TIMEOUT) };
                false
            }
            _ => self.start_transaction(now, out),
        }
    }

    /// Emits the events for the records of the buffer from index `first` on.
    fn emit_buffered(&self, first: usize, out: &mut Outputs) {
        let mut records = self.buffer.range(first..).peekable();
        while let Some(SourceRecord { partition, epoch, offset, .. }) = records.next() {
            let mut end = offset + 1;
            while records
                .next_if(|it| it.offset == end && it.epoch == *epoch && it.partition == *partition)
                .is_some()
            {
                end += 1;
            }
            out.event(|| ClientEvent::RecordsBuffered {
                partition: partition.clone(),
                epoch: *epoch,
                offsets: *offset..end,
            });
        }
    }

    /// Drops buffered records of revoked partitions, which another member now processes.
    fn drop_revoked(&mut self) {
        let newly_revoked = self.consumer.take_revoked();
        if !newly_revoked.is_empty() {
            self.buffer.retain(|source| !newly_revoked.contains(&source.partition));
            if !self.batch.is_empty() {
                self.revoked.extend(newly_revoked);
            }
            if self.buffer.is_empty() && matches!(self.state, State::Polling { .. }) {
                // The buffer is empty, so the poll timeout no longer applies.
                self.state = State::Polling { until: None };
            }
        }
    }

    // --- a transaction

    fn start_transaction(&mut self, now: Now, out: &mut Outputs) -> bool {
        self.consumer.end_poll(now);
        if let Err(error) = self.producer.begin_transaction() {
            return self.fail(&error, None, out);
        }
        let size = (self.spec.transaction_size.max(1) as usize).min(self.buffer.len());
        self.batch = self.buffer.drain(..size).collect();
        self.revoked.clear();
        self.first += self.sent;
        self.sent = 0;
        self.last_blocked = None;
        let (transactional_id, number) = (self.id.clone(), self.transaction);
        out.event(|| ClientEvent::TransactionBegan { transactional_id, number });
        self.state = State::Working { record: 0, until: now.mono + self.begin_record(0, out) };
        true
    }

    /// Returns the record of the batch with this index, if there is one and it is poisoned.
    fn poisoned(&self, record: usize) -> Option<PoisonedRecord> {
        let source = self.batch.get(record)?;
        self.poison.find(source.message, &source.partition, source.offset)
    }

    fn processing_time(&self, source: &SourceRecord) -> Nanos {
        match self.poison.effect(source.message) {
            None => self.spec.processing,
            Some(PoisonEffect::Slow(time)) => time,
            Some(PoisonEffect::Fatal) => Nanos::ZERO,
        }
    }

    /// Returns the time that a record of the batch takes, and warns of a slow one.
    fn begin_record(&self, record: usize, out: &mut Outputs) -> Nanos {
        let Some(poisoned) = self.poisoned(record) else { return self.spec.processing };
        if poisoned.effect != PoisonEffect::Fatal {
            out.event(|| poisoned.warning());
        }
        self.processing_time(&self.batch[record])
    }

    /// Submits the processed record, and any following ones whose processing has also finished.
    fn transform(&mut self, now: Now, from: usize, until: Instant, out: &mut Outputs) -> bool {
        let started_at = Instant(until.0.saturating_sub(self.processing_time(&self.batch[from]).0));
        let (mut record, mut due) = (from, until);
        while record < self.batch.len() && due <= now.mono {
            if let Some(fatal) = self.poisoned(record).filter(|it| it.effect == PoisonEffect::Fatal) {
                self.emit_processed(now, from..record, started_at, out);
                return self.crash(&fatal, out);
            }
            match self.send(now, record, out) {
                Ok(_) => {}
                Err(SendError::Blocked) => break,
                Err(SendError::Rejected(error)) => {
                    self.emit_processed(now, from..record, started_at, out);
                    // The next transaction would fail on the same record, in a busy loop.
                    if matches!(error.code, ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::INVALID_TOPIC_EXCEPTION)
                    {
                        return self.fail(&error, Some(TransactionEnd::Aborted), out);
                    }
                    return self.abort_or_fail(now, &error, TransactionEnd::Aborted, out);
                }
            }
            self.sent += 1;
            record += 1;
            due += self.begin_record(record, out);
        }
        self.emit_processed(now, from..record, started_at, out);
        if record < self.batch.len() {
            if due <= now.mono {
                self.emit_blocked(out);
            }
            self.state = State::Working { record, until: due };
            return record > from;
        }
        if self.aborts_on_purpose() || self.batch.iter().any(|s| self.revoked.contains(&s.partition)) {
            self.producer.flush();
            self.state = State::Flushing;
            return true;
        }
        let mut offsets: SortedMap<TopicPartition, i64> = SortedMap::new();
        for source in &self.batch {
            offsets.insert(source.partition.clone(), source.offset + 1);
        }
        let committed = |(at, offset)| {
            (at, OffsetAndMetadata { offset, leader_epoch: None, metadata: Default::default() })
        };
        let group = self.consumer.group_metadata().expect("transactional_config sets a group.id");
        self.producer.send_offsets(now.mono, group, offsets.into_iter().map(committed).collect());
        self.state = State::SendingOffsets;
        true
    }

    fn aborts_on_purpose(&self) -> bool {
        let every = u64::from(self.spec.abort_every);
        every > 0 && (self.transaction + 1).is_multiple_of(every)
    }

    fn send(&mut self, now: Now, record: usize, out: &mut Outputs) -> Result<i32, SendError> {
        let source = &self.batch[record];
        let headers: Vec<_> =
            source.headers.iter().map(|(key, value)| (key.as_str(), value.as_deref())).collect();
        let new = NewRecord {
            partition: None,
            timestamp: now.wall_ms,
            key: source.key.as_deref(),
            value: source.value.as_deref(),
            headers: &headers,
            message: SubmittedMessage { number: self.first + self.sent, at: now.mono },
        };
        let to = self.to.expect("the output topic is registered on Input::Start");
        self.producer.send(now, to, &new, out)
    }

    /// Reports that the `send` of the next record is blocked, once for each call.
    fn emit_blocked(&mut self, out: &mut Outputs) {
        let number = self.first + self.sent;
        if self.last_blocked.replace(number) != Some(number) {
            let linger = self.producer.config().linger;
            out.event(|| ClientEvent::SendBlocked { topic: self.spec.to.clone(), number, linger });
        }
    }

    /// Emits the events for records of the batch that have now been processed.
    fn emit_processed(
        &mut self,
        now: Now,
        records: core::ops::Range<usize>,
        mut started_at: Instant,
        out: &mut Outputs,
    ) {
        if records.is_empty() {
            return;
        }
        self.polls += 1;
        let (first, count) = (self.first + self.sent - records.len() as u64, records.len() as u32);
        let to = self.to.expect("the output topic is registered on Input::Start");
        out.event(|| self.producer.messages_made(to, first, count, now.mono));
        let are_alike = |a: &SourceRecord, b: &SourceRecord| {
            a.partition == b.partition
                && a.epoch.topic_id == b.epoch.topic_id
                && self.processing_time(a) == self.processing_time(b)
        };
        for run in self.batch[records].chunk_by(are_alike) {
            let (poll, processing_from, per_record) = (self.polls, started_at, self.processing_time(&run[0]));
            out.event(|| {
                let records =
                    run.iter().map(|s| PolledRecord { offset: s.offset, message: s.message }).collect();
                let (partition, foreign) = (run[0].partition.clone(), Vec::new());
                let epochs = epoch_starts(run.iter().map(|source| source.epoch));
                ClientEvent::Polled(Polled {
                    partition,
                    poll,
                    records,
                    epochs,
                    foreign,
                    processing_from,
                    per_record,
                })
            });
            started_at += Nanos(per_record.0.saturating_mul(run.len() as u64));
        }
    }

    fn abort(&mut self, now: Now) -> bool {
        self.producer.end_flush();
        self.producer.end_transaction(now.mono, false);
        self.state = State::Aborting;
        true
    }

    /// Aborts the transaction after an abortable error, and exits after any other.
    fn abort_or_fail(
        &mut self,
        now: Now,
        error: &ClientError,
        end: TransactionEnd,
        out: &mut Outputs,
    ) -> bool {
        match self.producer.must_abort() {
            true => self.abort(now),
            false => self.fail(error, Some(end), out),
        }
    }

    fn emit_transaction_end(&mut self, end: TransactionEnd, out: &mut Outputs) {
        let (transactional_id, number) = (self.id.clone(), self.transaction);
        self.transaction += 1;
        out.event(|| ClientEvent::TransactionEnded {
            transactional_id,
            number,
            end,
            messages: (self.first..self.first + self.sent).collect(),
            offsets: self.batch.iter().map(|s| (s.partition.clone(), s.offset + 1)).collect(),
        });
    }

    // --- shutdown

    fn close(&mut self, now: Now, out: &mut Outputs) -> bool {
        self.producer.start_close();
        self.consumer.start_close(now, out);
        self.state = State::Closing;
        true
    }

    /// Exits after a fatal exception.
    fn fail(&mut self, error: &ClientError, end: Option<TransactionEnd>, out: &mut Outputs) -> bool {
        if let Some(end) = end {
            self.emit_transaction_end(end, out);
        }
        out.event(|| ClientEvent::ProducerFailed {
            error: ReportedError::Code(error.origin()),
            message: error.message.clone(),
            illegal_state: error.is_illegal_state(),
        });
        self.finish(1, out);
        false
    }

    /// Exits at a fatal record. The transaction stays open until a successor or its timeout aborts it.
    fn crash(&mut self, record: &PoisonedRecord, out: &mut Outputs) -> bool {
        self.emit_transaction_end(TransactionEnd::Aborted, out);
        out.event(|| ClientEvent::ConsumerFailed {
            error: ReportedError::FatalRecord,
            message: record.describe(),
        });
        self.finish(1, out);
        false
    }

    fn finish(&mut self, code: i32, out: &mut Outputs) {
        self.producer.finish_close(out);
        self.consumer.finish_close(out);
        if code == 0 {
            out.event(|| ClientEvent::ClientClosed);
        }
        out.items.push(Output::Exit { code });
        self.exit = Some(code);
    }
}
