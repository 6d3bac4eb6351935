//! The async handle of a producer.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use client::config::ProducerConfig;
use client::producer::{NewRecord, SendError, SendResult, TransactionState};
use client::{Input, Outputs, SubmittedMessage};
use codecs::StdCodecs;
use tokio::sync::oneshot;
use wire::sans_io::{Endpoint, Instant, Now};

use super::driver::{Handle, Machine, SharedIo};
use super::record::client_offsets;
use super::{GroupMetadata, KafkaError, Offsets, Record, RecordMetadata};

type Outcome = Result<RecordMetadata, KafkaError>;

/// A Kafka producer that behaves like the Java client. [`Context::producer`](super::Context::producer) creates one.
///
/// It batches, sends and retries in the background. Dropping it abandons the records that have no outcome yet, so call
/// [`Producer::flush`] first. To share it between tasks, put it into an `Arc`.
///
/// With a `transactional.id`, call [`Producer::init_transactions`] once, and then send only between
/// [`Producer::begin_transaction`] and [`Producer::commit_transaction`].
pub struct Producer(Handle<State>);

/// The outcome of [`Producer::send`]. Dropping it does not cancel the record.
///
/// After an error the record may be in the log nevertheless, for example if its acknowledgement was lost.
#[derive(Debug)]
#[must_use = "the record is sent anyway, but only this says whether it has failed"]
pub struct Delivery(oneshot::Receiver<Outcome>);

impl Future for Delivery {
    type Output = Result<RecordMetadata, KafkaError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let dropped = |_| Err(KafkaError::usage("the producer was dropped before the record had an outcome"));
        Pin::new(&mut self.0).poll(context).map(|outcome| outcome.unwrap_or_else(dropped))
    }
}

impl Producer {
    pub(super) fn new(
        io: &SharedIo,
        config: ProducerConfig,
        name: &str,
        bootstrap: Vec<Endpoint>,
    ) -> Producer {
        Producer(io.add(|rng| {
            let mut client = client::producer::Producer::new(config, name, bootstrap, rng);
            client.keep_results();
            State {
                client,
                backlog: VecDeque::new(),
                backlog_bytes: 0,
                outcomes: BTreeMap::new(),
                next_number: 0,
                flush_below: None,
                in_operation: false,
            }
        }))
    }

    /// Queues a record at once, and returns a future of its acknowledgement. Records keep the order of these calls.
    ///
    /// Where Java's `send` would block, for metadata or memory, the record waits in a second queue of `buffer.memory`
    /// bytes. If that is full too, the record fails, unless the producer is transactional.
    pub fn send(&self, record: Record) -> Delivery {
        let (outcome, delivery) = oneshot::channel();
        self.0.update(|state, now, _| match state.check_room(&record) {
            Ok(()) => state.queue(now, record, outcome),
            Err(error) => _ = outcome.send(Err(error)),
        });
        Delivery(delivery)
    }

    /// Sends the queued records without lingering, and waits until each has succeeded or failed. Only their
    /// [`Delivery`] says which.
    pub async fn flush(&self) {
        let below = self.0.update(|state, _, _| *state.flush_below.insert(state.next_number));
        self.0.wait(|state| state.is_complete_below(below)).await;
    }

    /// Fences earlier producers with the same `transactional.id`, and ends their open transaction.
    pub async fn init_transactions(&mut self) -> Result<(), KafkaError> {
        self.run(Operation::Init, |client, now| client.init_transactions(now)).await
    }

    /// Begins a transaction.
    pub fn begin_transaction(&mut self) -> Result<(), KafkaError> {
        self.0.update(|state, _, _| {
            state.check_operation(Operation::Begin)?;
            state.client.begin_transaction().map_err(KafkaError::from_client)
        })
    }

    /// Commits a consumer's offsets as part of the open transaction.
    pub async fn send_offsets_to_transaction(
        &mut self,
        offsets: &Offsets,
        group: &GroupMetadata,
    ) -> Result<(), KafkaError> {
        let offsets = client_offsets(offsets)?;
        if offsets.is_empty() {
            return self.0.read(|state| state.check_operation(Operation::InTransaction));
        }
        self.run(Operation::InTransaction, |client, now| client.send_offsets(now, group.0.clone(), offsets))
            .await
    }

    /// Waits for the records of the open transaction, and commits it. It fails if one of them has failed.
    ///
    /// After an error, see [`Producer::must_abort`]. After a timeout, the only valid call is this one again.
    pub async fn commit_transaction(&mut self) -> Result<(), KafkaError> {
        self.run(Operation::InTransaction, |client, now| client.end_transaction(now, true)).await
    }

    /// Aborts the open transaction. Consumers keep their positions: [seek](super::Consumer::seek) back to read its
    /// inputs again.
    pub async fn abort_transaction(&mut self) -> Result<(), KafkaError> {
        self.run(Operation::InTransaction, |client, now| client.end_transaction(now, false)).await
    }

    /// Returns true if the open transaction has failed, but the producer can go on after
    /// [`Producer::abort_transaction`]. After other errors, except timeouts, it must be replaced.
    pub fn must_abort(&self) -> bool {
        self.0.read(|state| state.client.must_abort())
    }

    async fn run(
        &mut self,
        operation: Operation,
        start: impl FnOnce(&mut client::producer::Producer, Instant),
    ) -> Result<(), KafkaError> {
        // An operation whose future was dropped has gone on in the background.
        let is_free = |state: &State| !state.in_operation || state.client.has_transaction_result();
        self.0.wait(|state| state.backlog.is_empty() && is_free(state)).await;
        self.0.update(|state, now, _| {
            state.check_operation(operation)?;
            state.in_operation = true;
            start(&mut state.client, now.mono);
            Ok::<(), KafkaError>(())
        })?;
        self.0.wait(is_free).await;
        let result = self.0.update(|state, _, _| {
            state.in_operation = false;
            state.client.take_transaction_result()
        });
        result.expect("the operation has a result").map_err(KafkaError::from_client)
    }
}

impl fmt::Debug for Producer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer").finish_non_exhaustive()
    }
}

#[derive(Clone, Copy)]
enum Operation {
    Init,
    Begin,
    /// Any call that needs an open transaction.
    InTransaction,
}

struct State {
    client: client::producer::Producer,
    /// The records that the client has not accepted yet, each with its timestamp.
    backlog: VecDeque<(Record, i64, SubmittedMessage)>,
    backlog_bytes: u64,
    /// The records without an outcome, by number.
    outcomes: BTreeMap<u64, oneshot::Sender<Outcome>>,
    next_number: u64,
    /// Set while a flush waits for the records below this number.
    flush_below: Option<u64>,
    /// True from the start of a transactional operation until its result is taken.
    in_operation: bool,
}

impl State {
    fn check_room(&self, record: &Record) -> Result<(), KafkaError> {
        KafkaError::check_topic(&record.topic)?;
        // A transaction that lacks the record must not commit, and only the client can arrange that.
        if self.backlog_bytes > self.client.config().buffer_memory
            && self.client.transaction_state().is_none()
        {
            let message = "the producer's queue is full; await earlier records, or raise buffer.memory";
            return Err(KafkaError::usage(message));
        }
        Ok(())
    }

    fn queue(&mut self, now: Now, record: Record, outcome: oneshot::Sender<Outcome>) {
        let number = self.next_number;
        self.next_number += 1;
        self.outcomes.insert(number, outcome);
        self.backlog_bytes += record.size();
        self.backlog.push_back((record, now.wall_ms, SubmittedMessage { number, at: now.mono }));
    }

    fn is_complete_below(&self, number: u64) -> bool {
        self.outcomes.first_key_value().is_none_or(|(first, _)| *first >= number)
    }

    /// Refuses calls in the wrong order, which the client takes for granted.
    fn check_operation(&self, operation: Operation) -> Result<(), KafkaError> {
        use TransactionState::{Aborting, Committing, InTransaction, Ready, Uninitialized};
        let problem = match (operation, self.client.transaction_state()) {
            (_, None) => "transactions need the setting transactional.id",
            (Operation::Init, Some(Ready | InTransaction | Committing | Aborting)) => {
                "init_transactions has already succeeded"
            }
            (Operation::Begin | Operation::InTransaction, Some(Uninitialized)) => {
                "call init_transactions first"
            }
            (Operation::InTransaction, Some(Ready)) => "no transaction is open; call begin_transaction first",
            _ => return Ok(()),
        };
        Err(KafkaError::usage(problem))
    }

    fn submit_backlog(&mut self, now: Now, out: &mut Outputs) {
        while let Some((record, timestamp, message)) = self.backlog.front() {
            let headers: Vec<_> =
                record.headers.iter().map(|(name, value)| (name.as_str(), Some(value.as_slice()))).collect();
            let new = NewRecord {
                partition: record.partition,
                timestamp: *timestamp,
                key: record.key.as_deref(),
                value: record.value.as_deref(),
                headers: &headers,
                message: *message,
            };
            let topic = self.client.topic(&record.topic);
            // A rejected record is among the client's results.
            if self.client.send(now, topic, &new, out) == Err(SendError::Blocked) {
                return;
            }
            self.backlog_bytes -= record.size();
            self.backlog.pop_front();
        }
    }

    fn complete(&mut self, SendResult { partition, records, result, .. }: SendResult) {
        let result = result.map_err(|(error, _)| KafkaError::from_client(error));
        for (index, record) in records.iter().enumerate() {
            let outcome = result.clone().map(|base_offset| RecordMetadata {
                partition: partition.expect("an acknowledged record has a partition"),
                offset: (base_offset >= 0).then(|| base_offset + index as i64),
            });
            let sender = self.outcomes.remove(&record.number).expect("a record has one outcome");
            // The user may have dropped the `Delivery`.
            _ = sender.send(outcome);
        }
    }
}

impl Machine for State {
    fn handle(&mut self, now: Now, input: Input, out: &mut Outputs) {
        self.client.handle_owned(now, input, &StdCodecs, out);
    }

    fn drive(&mut self, now: Now, out: &mut Outputs) {
        self.submit_backlog(now, out);
        if self.flush_below.is_some() {
            self.client.flush();
        }
        self.client.drive(now, &StdCodecs, out);
        self.client.take_results().into_iter().for_each(|result| self.complete(result));
        if self.flush_below.is_some_and(|below| self.is_complete_below(below)) {
            self.flush_below = None;
            self.client.end_flush();
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.client.next_deadline()
    }
}
