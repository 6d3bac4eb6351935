//! The part of a journal about results: batches, transactions and printed lines.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroU64;
use std::sync::Arc;

use checkers::history::{Content, Message};
use checkers::ledger::Ack;
use checkers::translation::Translated;
use client::event::TransactionEnd;
use client::{ClientEvent, Receipt, SubmittedMessage, WholeRecord};
use scenario::program::{Delivery, Sink};
use wire::batch::Batch;
use wire::sans_io::{ConnId, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, TopicPartition};
use world::SimTime;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{Act, Answer, MAX_REPEATS, RunId, Shared, Stamp, Tally, quotation};
use crate::verdict::contents;
use crate::verdict::frames::{ProducedBatch, whole_records};
use crate::verdict::mentions::ResultId;
use crate::verdict::names::fields;

/// The beginning of a line with which a producer states that it considers a message sent.
const STATEMENT: &str = "highwater: sent ";
/// The length of a stated id, in bytes. A line with a longer one is malformed.
const MAX_ID_BYTES: usize = 256;
/// A broker recognises the last 5 batches of a producer. More may have been sent and refused since.
const MAX_RECENT_BATCHES: usize = 16;
/// The shortest time after which a client is taken to have given up a request on a connection that is still open.
const MIN_REQUEST_TIMEOUT: Nanos = Nanos::from_millis(1_000);

#[derive(Clone, Debug, Default)]
pub struct Output {
    /// The places of the results of a program that has inputs.
    sinks: Vec<Sink>,
    printed_id: Option<ResultId>,
    /// The topic of a program that has no inputs.
    stated_topic: Option<String>,
    pub attempts: Vec<Attempt>,
    pub transactions: Vec<Transaction>,
    /// The indexes of those with `unanswered_ends`, which each acknowledged batch looks up.
    with_unanswered_end: BTreeSet<usize>,
    /// The lines on standard output, if they are results.
    pub printed: Tally,
    /// The first statement of each id.
    pub stated: BTreeMap<String, Act>,
    /// The first line that begins like a statement and is none.
    pub malformed_statement: Option<String>,
    /// The records that were sent to any program's `stated_topic`, by fingerprint. An id may be stated after its
    /// record was sent, and by another program.
    pub contents: BTreeMap<u64, WholeRecord>,
    /// The acknowledged and committed records, by topic. Outside clients are not waited for, and have none.
    pub durable: BTreeMap<Arc<str>, Tally>,
    /// The messages that have a record or a printed line in any sink.
    processed: BTreeSet<Message>,
    /// The records for topics whose state is checked, by attempt, until it is confirmed.
    unconfirmed_values: BTreeMap<usize, Vec<WholeRecord>>,
    /// The beginning of the first record for a result topic.
    pub sample: Option<String>,
    /// A sentence that says why the fields of that record cannot be read.
    pub undecoded: Option<String>,
    /// Whether a request had `acks` 0 or 1.
    pub has_weak_acks: bool,
    /// The number of attempts since the last acknowledged one, and the latest attempt, by run and content of the batch.
    repeats: BTreeMap<(RunId, u64), (usize, usize)>,
    /// The last different batches of each producer id in each partition.
    recent: BTreeMap<(i64, TopicPartition), VecDeque<RecentBatch>>,
    /// The timeout and the latest transaction of each transactional id of each run.
    producers: SortedMap<(RunId, String), (Nanos, Option<usize>)>,
}

#[derive(Clone, Copy, Debug)]
struct RecentBatch {
    sequence: (i64, i16, i32),
    content: u64,
    attempt: usize,
}

/// One batch in one Produce request.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub act: Act,
    pub broker: i32,
    conn: ConnId,
    /// Whether the client's library may give a record a new timestamp when it retries it.
    pub restamps: bool,
    pub partition: TopicPartition,
    pub acks: i16,
    /// The producer id, its epoch and the base sequence; `None` without idempotence.
    pub sequence: Option<(i64, i16, i32)>,
    /// The index of the last earlier attempt with this `sequence` and other records. That is correct only if it was
    /// not appended, as when a batch is split.
    pub same_sequence: Option<usize>,
    /// Whether an earlier attempt had this `sequence` and these records.
    pub is_resent: bool,
    /// An index into [`Output::transactions`].
    pub transaction: Option<usize>,
    pub records: Vec<SentRecord>,
    /// The batch of an outside client, whose values a report quotes. It shares the memory of the recording.
    pub batch: Option<Box<Batch>>,
    pub answer: Answer,
    /// The time at which the connection was closed, if the request had no response by then.
    pub abandoned: Option<Stamp>,
}

impl Attempt {
    /// Returns true if the broker may have acknowledged it as a duplicate, and kept the timestamps of an earlier attempt.
    pub fn may_have_earlier_time(&self) -> bool {
        self.restamps && self.is_resent
    }

    /// Returns the time at which it received OUT_OF_ORDER_SEQUENCE_NUMBER.
    pub fn refused_as_out_of_order(&self) -> Option<Stamp> {
        match self.answer {
            Answer::Error { at, error: ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER } => Some(at),
            _ => None,
        }
    }

    /// Returns whether `retry` can take the place of this attempt. A missing answer may still come,
    /// and a refusal explains why the retry has another sequence number.
    fn is_replaceable_by(&self, retry: &Attempt) -> bool {
        let explains_retry = self.refused_as_out_of_order().is_some() && self.sequence != retry.sequence;
        self.answer != Answer::None && !explains_retry
    }

    /// Describes a confirmed attempt for the ledger.
    fn ack(&self) -> Ack {
        let (at, base_offset) = match self.answer {
            Answer::Acked { at, offset } => (at.time, offset),
            _ => (self.act.at.time, -1),
        };
        let receipt = Receipt {
            broker: self.broker,
            sent: self.act.at.time.mono(),
            acks: self.acks,
            // A frame does not say whether it is one.
            is_retry: true,
            is_transactional: self.transaction.is_some(),
        };
        Ack { base_offset, count: self.records.len(), receipt, at }
    }

    /// Returns whether the client can have known that this attempt had failed when it sent `later`. Of two requests
    /// that are merely in flight together, neither is a retry.
    pub(crate) fn had_failed_before(&self, later: &Attempt) -> bool {
        if self.acks == 0 || self.answer.is_acked() || later.act.at <= self.act.at {
            return false;
        }
        // A broker that was paused sees the end of one connection and the request on the next in any order.
        matches!(self.answer, Answer::Error { at, .. } if at < later.act.at)
            || self.abandoned.is_some_and(|at| at < later.act.at || self.conn != later.conn)
            || self.act.at.time + MIN_REQUEST_TIMEOUT <= later.act.at.time
    }
}

#[derive(Clone, Debug)]
pub struct SentRecord {
    pub fingerprint: u64,
    pub create_time: Option<i64>,
    pub key: Option<NonZeroU64>,
    pub names: Box<[Message]>,
}

#[derive(Clone, Debug)]
pub struct Transaction {
    pub began: Act,
    pub timeout: Nanos,
    pub id: String,
    /// The producer id and its epoch, if the transaction has a batch.
    pub producer: Option<(i64, i16)>,
    attempts: Vec<usize>,
    /// False once its producer has tried to end it, or the transactional id was initialized again.
    is_open: bool,
    /// Whether the transactional id was initialized again, which ends the transaction.
    superseded: bool,
    /// Tells it from the transactions of all programs.
    key: usize,
    pub commit_requested: bool,
    pub abort_requested: Option<Stamp>,
    /// The number of EndTxn requests that got no response.
    pub unanswered_ends: u32,
    /// The time at which its coordinator committed it, whether or not the program has learned that. Only the
    /// simulator shows it.
    pub committed_at: Option<Stamp>,
    /// `Some(true)` if the frames show that it is committed, and `Some(false)` if aborted.
    pub outcome: Option<bool>,
    /// The time at which the outcome became known.
    pub decided: Option<Stamp>,
}

impl Transaction {
    pub fn is_committed(&self) -> bool {
        self.outcome == Some(true)
    }

    /// Returns whether it is committed, even if the response that says so was lost.
    pub fn took_effect(&self) -> bool {
        self.is_committed() || self.committed_at.is_some()
    }
}

/// The fields of a Produce request that its batches share.
pub struct Produce {
    pub act: Act,
    pub broker: i32,
    pub conn: ConnId,
    pub restamps: bool,
    pub acks: i16,
    pub transactional_id: Option<String>,
}

/// Returns a hash of a record's value, key and header values.
pub fn fingerprint(record: &WholeRecord) -> u64 {
    fields(record).fold(0, |hash, field| xxh3_64_with_seed(field, hash))
}

pub fn key_hash(key: &[u8]) -> Option<NonZeroU64> {
    (!key.is_empty()).then(|| NonZeroU64::MIN | xxh3_64(key))
}

impl Output {
    pub(super) fn new(delivery: Option<&Delivery>) -> Output {
        match delivery {
            Some(delivery) if delivery.from.is_empty() => Output {
                stated_topic: delivery.result_topics().next().map(str::to_owned),
                ..Output::default()
            },
            Some(delivery) => Output {
                sinks: delivery.to.clone(),
                printed_id: ResultId::of(delivery, &Sink::Stdout),
                ..Output::default()
            },
            _ => Output::default(),
        }
    }

    /// Returns whether an attempt was acknowledged and its transaction, if any, committed. With `acks=0`, sending counts
    /// as the acknowledgement.
    pub(crate) fn is_confirmed(&self, attempt: &Attempt) -> bool {
        (attempt.answer.is_acked() || attempt.acks == 0)
            && attempt.transaction.is_none_or(|transaction| self.transactions[transaction].is_committed())
    }

    /// Handles a line on standard output, and returns whether it is a result.
    pub(super) fn on_line(&mut self, shared: &mut Shared, act: Act, line: &str) -> bool {
        let quote = || quotation(shared.secrets.hide_known(line).as_bytes());
        if let Some(id) = line.strip_prefix(STATEMENT).filter(|_| self.stated_topic.is_some()).map(str::trim)
        {
            if id.is_empty() || id.len() > MAX_ID_BYTES || id.contains(char::is_whitespace) {
                self.malformed_statement.get_or_insert_with(quote);
            } else {
                self.stated.entry(id.to_owned()).or_insert(act);
            }
        }
        if !self.sinks.contains(&Sink::Stdout) || line.trim().is_empty() {
            return false;
        }
        let names = shared.names.in_line(line, self.printed_id.as_ref());
        let fingerprint = xxh3_64(line.as_bytes());
        self.printed.add(&names, act.at, Some(act.run), fingerprint);
        shared.contents.add(&names, fingerprint, &shared.secrets, || contents::of_printed_line(line));
        for message in &names {
            shared.effects.processed += u64::from(self.processed.insert(*message));
        }
        !names.is_empty()
    }

    /// Records an attempt and returns its index.
    pub(super) fn on_batch(&mut self, shared: &mut Shared, request: &Produce, batch: ProducedBatch) -> usize {
        let ProducedBatch { partition, batch } = batch;
        let (act, header) = (request.act, batch.header);
        let records: Vec<SentRecord> =
            whole_records(&batch).iter().map(|record| self.on_record(shared, &partition, record)).collect();
        let count = records.len() as u64;
        let values = shared.acked_values.is_tracked(&partition.topic).then(|| whole_records(&batch));
        let id = request.transactional_id.as_ref().filter(|_| header.is_transactional());
        let transaction = id.map(|id| self.open_transaction(shared, act, id));
        let seed =
            xxh3_64_with_seed(partition.topic.as_bytes(), u64::from(partition.partition.cast_unsigned()));
        let content = records
            .iter()
            .fold(seed, |hash, record| xxh3_64_with_seed(&record.fingerprint.to_le_bytes(), hash));
        let sequence = header.has_producer_id().then_some((
            header.producer_id,
            header.producer_epoch,
            header.base_sequence,
        ));
        let names = records.iter().flat_map(|record| record.names.iter().copied()).collect();
        let topic = partition.topic.clone();
        shared.report(Translated::Sent { topic, is_transactional: transaction.is_some(), names });
        let Produce { broker, conn, restamps, acks, .. } = *request;
        let (answer, abandoned) = (Answer::None, None);
        let attempt = Attempt {
            act,
            broker,
            conn,
            restamps,
            partition,
            acks,
            sequence,
            same_sequence: None,
            is_resent: false,
            transaction,
            records,
            batch: shared.names.ids().map(|_| Box::new(batch)),
            answer,
            abandoned,
        };

        let is_retry = |(_, last): &(usize, usize)| self.attempts[*last].had_failed_before(&attempt);
        let (tries, last) = self.repeats.get(&(act.run, content)).copied().filter(is_retry).unwrap_or((0, 0));
        shared.effects.sent += if tries == 0 { count } else { 0 };
        let replaces_last = tries >= MAX_REPEATS && self.attempts[last].is_replaceable_by(&attempt);
        let index = if replaces_last {
            self.attempts[last] = attempt;
            last
        } else {
            self.attempts.push(attempt);
            self.attempts.len() - 1
        };
        self.repeats.insert((act.run, content), (tries + 1, index));
        self.compare_sequence(index, content);
        if let Some(transaction) = transaction.map(|transaction| &mut self.transactions[transaction]) {
            transaction.producer = Some((header.producer_id, header.producer_epoch));
            // An attempt that is listed twice would be confirmed twice.
            let is_listed = replaces_last && transaction.attempts.contains(&index);
            transaction.attempts.extend((!is_listed).then_some(index));
        }
        self.unconfirmed_values.extend(values.map(|values| (index, values)));
        self.has_weak_acks |= acks != -1;
        if acks == 0 {
            self.report_ack(shared, index);
        }
        self.confirm(shared, index);
        index
    }

    /// Looks for another batch with the sequence number of an attempt, whose records have the hash `content`.
    fn compare_sequence(&mut self, index: usize, content: u64) {
        let attempt = &mut self.attempts[index];
        let Some(sequence) = attempt.sequence else { return };
        let time = attempt.records.first().and_then(|first| first.create_time).filter(|_| !attempt.restamps);
        let content = xxh3_64_with_seed(&time.unwrap_or(0).to_le_bytes(), content);
        let recent = self.recent.entry((sequence.0, attempt.partition.clone())).or_default();
        let known = recent.len();
        recent.retain(|other| (other.sequence, other.content) != (sequence, content));
        attempt.is_resent = recent.len() < known;
        attempt.same_sequence =
            recent.iter().rfind(|other| other.sequence == sequence).map(|other| other.attempt);
        if recent.len() == MAX_RECENT_BATCHES {
            recent.pop_front();
        }
        recent.push_back(RecentBatch { sequence, content, attempt: index });
    }

    fn on_record(
        &mut self,
        shared: &mut Shared,
        partition: &TopicPartition,
        record: &WholeRecord,
    ) -> SentRecord {
        let decoded = shared.decoding.decode(&partition.topic, record);
        let sent = SentRecord {
            fingerprint: fingerprint(record),
            create_time: record.create_time,
            key: key_hash(&record.key),
            names: shared.names.in_written(&partition.topic, &decoded).into(),
        };
        if shared.names.ids().is_none() {
            shared.contents.add_message(&partition.topic, &sent, &decoded, &shared.secrets);
        }
        let is_stated = self.stated_topic.as_deref() == Some(&*partition.topic);
        if is_stated || self.is_sink(&partition.topic) {
            if self.sample.is_none() {
                self.undecoded = shared.decoding.problem(&partition.topic, record);
            }
            self.sample.get_or_insert_with(|| quotation(&decoded.value));
        }
        if is_stated || shared.stated_topics.contains(&*partition.topic) {
            self.contents.entry(sent.fingerprint).or_insert_with(|| decoded.into_owned());
        }
        sent
    }

    pub(super) fn on_answers(
        &mut self,
        shared: &mut Shared,
        attempts: &[usize],
        answers: &[(TopicPartition, ErrorCode, i64)],
    ) {
        for (partition, error, offset) in answers {
            let Some(&index) = attempts.iter().find(|index| self.attempts[**index].partition == *partition)
            else {
                continue;
            };
            let (at, error) = (shared.now, *error);
            // Clients take this error for an acknowledgement without an offset.
            if error.is_error() && error != ErrorCode::DUPLICATE_SEQUENCE_NUMBER {
                self.attempts[index].answer = Answer::Error { at, error };
                shared.effects.error = Some(error);
                shared.effects.events.extend(self.refusal(&self.attempts[index]));
                continue;
            }
            self.attempts[index].answer =
                Answer::Acked { at, offset: if error.is_none() { *offset } else { -1 } };
            self.report_ack(shared, index);
            self.confirm(shared, index);
        }
    }

    /// Reports a batch that was acknowledged, or sent with `acks=0`.
    fn report_ack(&self, shared: &mut Shared, index: usize) {
        let attempt = &self.attempts[index];
        let partition = attempt.partition.clone();
        let mut ack = attempt.ack();

        // After a reused sequence number, the offset may be that of another batch.
        let has_own_offset = ack.base_offset >= 0 && attempt.same_sequence.is_none();
        if has_own_offset {
            let content = |record: &SentRecord| Content {
                fingerprint: record.fingerprint,
                create_time: record.create_time.filter(|_| !attempt.may_have_earlier_time()),
            };
            let contents = attempt.records.iter().map(content).collect();
            shared.report(Translated::Placed { partition: partition.clone(), ack, contents });
        }

        // The response to a batch can arrive after that to its transaction's end.
        let transaction = match attempt.transaction.map(|index| &self.transactions[index]) {
            Some(Transaction { outcome: Some(false), .. }) => return,
            Some(Transaction { outcome: None, key, .. }) => Some(*key),
            Some(Transaction { outcome: Some(true), .. }) | None => None,
        };
        ack.receipt.is_transactional = transaction.is_some();
        let earlier = attempt.transaction.and_then(|index| self.unanswered_end_before(index));
        if let Some((transaction, earlier)) = transaction.zip(earlier) {
            shared.report(Translated::FollowsUnansweredEnd { transaction, began: earlier.began.at.time });
        }

        let numbers = 0..attempt.records.len() as u64;
        let records = numbers.map(|number| SubmittedMessage { number, at: ack.receipt.sent }).collect();
        let event = ClientEvent::BatchAcked {
            partition,
            base_offset: ack.base_offset,
            receipt: ack.receipt,
            records,
        };
        shared.report(Translated::Client { transaction, has_own_offset, event });
    }

    fn refusal(&self, attempt: &Attempt) -> Option<Translated> {
        attempt.refused_as_out_of_order().filter(|_| attempt.is_resent)?;
        let (producer_id, ..) = attempt.sequence?;
        Some(Translated::Refused {
            partition: attempt.partition.clone(),
            producer_id,
            first_sent: self.first_sent(attempt),
        })
    }

    /// Returns the time of the first attempt with the sequence number of this one.
    pub(crate) fn first_sent(&self, attempt: &Attempt) -> SimTime {
        let is_same =
            |other: &&Attempt| other.sequence == attempt.sequence && other.partition == attempt.partition;
        let first = attempt.is_resent.then(|| self.attempts.iter().find(is_same)).flatten();
        first.unwrap_or(attempt).act.at.time
    }

    /// Returns the time of the last attempt that repeats this one.
    pub(crate) fn last_sent(&self, attempt: &Attempt) -> SimTime {
        let repeats = |other: &&Attempt| {
            other.is_resent && other.sequence == attempt.sequence && other.partition == attempt.partition
        };
        let last = attempt.sequence.and_then(|_| self.attempts.iter().rfind(repeats));
        last.unwrap_or(attempt).act.at.time
    }

    /// Counts the records of an attempt as durable, if they now are.
    fn confirm(&mut self, shared: &mut Shared, index: usize) {
        let attempt = &self.attempts[index];
        if !self.is_confirmed(attempt) {
            return;
        }
        shared.effects.acked += attempt.records.len() as u64;
        if shared.names.ids().is_some() {
            return;
        }
        let is_sink = self.is_sink(&attempt.partition.topic);
        let durable = self.durable.entry(attempt.partition.topic.clone()).or_default();
        for record in &attempt.records {
            durable.add(&record.names, shared.now, Some(attempt.act.run), record.fingerprint);
            for message in record.names.iter().filter(|_| is_sink) {
                shared.effects.processed += u64::from(self.processed.insert(*message));
            }
        }
        for record in self.unconfirmed_values.remove(&index).unwrap_or_default() {
            shared
                .acked_values
                .add(&attempt.partition, &shared.decoding.decode(&attempt.partition.topic, &record));
        }
    }

    fn is_sink(&self, topic: &str) -> bool {
        self.sinks.iter().any(|sink| sink.topic() == Some(topic))
    }

    pub(super) fn on_init(&mut self, act: Act, id: String, timeout: Nanos) {
        let earlier = self.producers.iter().filter(|((_, other), _)| *other == id);
        for transaction in earlier.filter_map(|(_, (_, latest))| *latest) {
            self.transactions[transaction].superseded = true;
        }
        let latest = self.producers.get(&(act.run, id.clone())).and_then(|(_, latest)| *latest);
        if let Some(transaction) = latest {
            self.transactions[transaction].is_open = false;
        }
        self.producers.insert((act.run, id), (timeout, latest));
    }

    /// Returns the open transaction of a transactional id, and begins one if there is none.
    pub(super) fn open_transaction(&mut self, shared: &mut Shared, act: Act, id: &str) -> usize {
        let (timeout, latest) = self.producers.entry((act.run, id.to_owned())).or_insert((Nanos::ZERO, None));
        if let Some(open) = latest.filter(|latest| self.transactions[*latest].is_open) {
            return open;
        }
        *latest = Some(self.transactions.len());

        let key = shared.transactions;
        shared.transactions += 1;
        let number = self.transactions.len() as u64;
        shared.report(Translated::of_transaction(
            key,
            ClientEvent::TransactionBegan { transactional_id: id.into(), number },
        ));

        self.transactions.push(Transaction {
            began: act,
            timeout: *timeout,
            id: id.to_owned(),
            producer: None,
            attempts: Vec::new(),
            is_open: true,
            superseded: false,
            key,
            commit_requested: false,
            abort_requested: None,
            unanswered_ends: 0,
            committed_at: None,
            outcome: None,
            decided: None,
        });
        self.transactions.len() - 1
    }

    /// Returns the transaction that an EndTxn request is for. It is new if none of its records has left the client.
    pub(super) fn on_end_request(&mut self, shared: &mut Shared, act: Act, id: &str, commit: bool) -> usize {
        let latest = self.producers.get(&(act.run, id.to_owned())).and_then(|(_, latest)| *latest);
        let is_retried = |latest: &usize| {
            let latest = &self.transactions[*latest];
            latest.outcome.is_none() && !latest.superseded
        };
        let index = latest.filter(is_retried).unwrap_or_else(|| self.open_transaction(shared, act, id));
        let transaction = &mut self.transactions[index];
        transaction.is_open = false;
        transaction.unanswered_ends = transaction.unanswered_ends.saturating_add(1);
        self.with_unanswered_end.insert(index);
        match commit {
            true => transaction.commit_requested = true,
            false => _ = transaction.abort_requested.get_or_insert(act.at),
        }
        index
    }

    pub(super) fn on_end_answer(
        &mut self,
        shared: &mut Shared,
        index: usize,
        commit: bool,
        error: ErrorCode,
    ) {
        let transaction = &mut self.transactions[index];
        transaction.unanswered_ends = transaction.unanswered_ends.saturating_sub(1);
        if transaction.unanswered_ends == 0 {
            self.with_unanswered_end.remove(&index);
        }
        match error.is_none() {
            true => self.decide(shared, index, commit),
            false => shared.effects.error = Some(error),
        }
    }

    /// Returns the transaction that a coordinator commits under this id and producer, if it is of this program.
    pub(crate) fn being_committed(&self, id: &str, (producer_id, epoch): (i64, i16)) -> Option<usize> {
        let latest =
            self.producers.iter().filter(|((_, other), _)| other == id).filter_map(|(_, (_, it))| *it);
        // With KIP-890, the commit raises the epoch.
        let is_producer =
            |(own_id, own): (i64, i16)| own_id == producer_id && (own == epoch || own == epoch - 1);
        let asked = latest.filter(|index| {
            let it = &self.transactions[*index];
            it.commit_requested && !it.took_effect() && it.producer.map_or(!it.superseded, is_producer)
        });
        asked.max_by_key(|index| (!self.transactions[*index].superseded, *index))
    }

    /// Records the outcome of a transaction, unless it is known.
    pub(super) fn decide(&mut self, shared: &mut Shared, index: usize, committed: bool) {
        let transaction = &mut self.transactions[index];
        if transaction.outcome.is_some() {
            return;
        }
        (transaction.outcome, transaction.decided) = (Some(committed), Some(shared.now));
        shared.effects.committed += u64::from(committed);
        shared.effects.aborted += u64::from(!committed);

        let end = match committed {
            true => TransactionEnd::Committed,
            // The commit may have taken effect, and the abort have ended an empty transaction after it.
            false if transaction.commit_requested => TransactionEnd::Indefinite,
            false => TransactionEnd::Aborted,
        };
        let event = ClientEvent::TransactionEnded {
            transactional_id: transaction.id.as_str().into(),
            number: index as u64,
            end,
            messages: Vec::new(),
            offsets: Vec::new(),
        };
        shared.report(Translated::of_transaction(transaction.key, event));

        for attempt in std::mem::take(&mut transaction.attempts) {
            self.confirm(shared, attempt);
        }
    }

    /// Returns the transactions that may still be open at their coordinator.
    pub fn undecided(&self) -> impl Iterator<Item = &Transaction> {
        let latest =
            self.producers.values().filter_map(|(_, latest)| *latest).map(|index| &self.transactions[index]);
        latest.filter(|transaction| transaction.outcome.is_none() && !transaction.superseded)
    }

    /// Returns an earlier transaction with the same epoch whose EndTxn got no response. That request can arrive late
    /// and end this transaction (KAFKA-17754).
    pub(crate) fn unanswered_end_before(&self, index: usize) -> Option<&Transaction> {
        let own = &self.transactions[index];
        let mut earlier = self.with_unanswered_end.range(..index).map(|other| &self.transactions[*other]);
        earlier.rfind(|other| other.id == own.id && other.producer == own.producer)
    }
}
