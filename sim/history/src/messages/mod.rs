//! The history of each message of a producing process: when it was due, whether it was sent, and its outcome.
//!
//! The clients' counts, their latencies and the producers' outages are all derived from it. A message is kept only until
//! it and all earlier ones have an outcome, so the memory follows the producer's backlog and not the length of the run.
//!
//! ```text
//! Queued <-> InFlight -> acknowledged
//!                     -> Written -> acknowledged, aborted or indefinite, with its transaction
//! any state -> failed or indefinite, by an error or by the end of the process
//! ```

#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;

use client::event::TransactionEnd;
use client::{ClientEvent, FailureOutcome, Receipt, SubmittedMessage, TopicPartition};
use wire::ErrorCode;
use wire::sans_io::{Instant, Nanos};
use world::SimTime;

const NO_PARTITION: i32 = -1;

/// The numbers of messages that have reached each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCounts {
    pub sent: u64,
    pub acked: u64,
    pub failed: u64,
    pub indefinite: u64,
    pub aborted: u64,
}

/// Messages of one batch that were due at the same time, and whose wait has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedWait {
    pub due: SimTime,
    pub count: u64,
}

/// A message that has no response yet.
#[derive(Clone, Copy, Debug)]
pub struct WaitingMessage<'a> {
    pub due: SimTime,
    pub topic: &'a Arc<str>,
    /// `None` until it is known.
    pub partition: Option<i32>,
}

impl WaitingMessage<'_> {
    pub(crate) fn topic_partition(&self) -> Option<TopicPartition> {
        Some(TopicPartition { topic: self.topic.clone(), partition: self.partition? })
    }
}

/// The messages of one process.
#[derive(Clone, Debug, Default)]
pub struct MessageHistory {
    /// The messages from the number `first` on.
    entries: Vec<Entry>,
    first: u64,
    /// The index of the first entry that waits, or else the number of entries.
    oldest: usize,
    waiting_count: u64,
    /// True if a message was due before an earlier one. A program's messages are seen only when it sends them.
    is_unordered: bool,
    /// True from the start of a transaction to its end, which decides the outcome of its messages.
    pub(crate) is_transactional: bool,
    /// `linger.ms`, which is part of a latency and no part of an outage.
    pub(crate) linger: Nanos,
    topics: Vec<Arc<str>>,
    ended_waits: Vec<EndedWait>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    due: SimTime,
    partition: i32,
    /// An index into `topics`.
    topic: u16,
    state: MessageState,
    /// True if an attempt that has ended may have appended the message.
    maybe_appended: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MessageState {
    /// It is in the producer's buffer, or its `send` is blocked.
    Queued,
    InFlight,
    /// The leader has acknowledged it, and its transaction is open.
    Written,
    /// Its outcome has been counted.
    Settled,
}

impl Entry {
    #[inline(always)]
    fn waits(&self) -> bool {
        matches!(self.state, MessageState::Queued | MessageState::InFlight)
    }
}

impl MessageHistory {
    /// Returns the number that follows those of all known messages.
    #[inline]
    pub(crate) fn next_number(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Adds the messages with these numbers. Returns how many are new: a blocked `send` may be reported twice.
    #[inline]
    pub(crate) fn add(&mut self, topic: &Arc<str>, numbers: Range<u64>, due: SimTime) -> u64 {
        match self.entries.last() {
            Some(last) => self.is_unordered |= due < last.due,
            None => self.first = numbers.start,
        }
        assert!(numbers.start <= self.next_number(), "the numbers of messages have no gaps");

        let count = numbers.end.saturating_sub(self.next_number());
        let is_first_topic = self.topics.first().is_some_and(|first| Arc::ptr_eq(first, topic));
        let topic = if is_first_topic { 0 } else { self.topic_index(topic) };
        let entry =
            Entry { due, partition: NO_PARTITION, topic, state: MessageState::Queued, maybe_appended: false };
        self.entries.resize(self.entries.len() + count as usize, entry);
        self.waiting_count += count;
        count
    }

    #[cold]
    fn topic_index(&mut self, topic: &Arc<str>) -> u16 {
        if self.entries.is_empty() {
            self.topics.clear();
        }
        let index = self.topics.iter().position(|known| known == topic).unwrap_or_else(|| {
            self.topics.push(topic.clone());
            self.topics.len() - 1
        });
        u16::try_from(index).expect("a process waits for fewer than 65,536 topics at a time")
    }

    /// Applies a change to those of the messages that still wait.
    #[inline(always)]
    fn update(&mut self, numbers: impl Iterator<Item = u64>, mut change: impl FnMut(&mut Entry)) {
        let first = self.first;
        let entries = self.entries.as_mut_slice();
        for number in numbers {
            if let Some(entry) = entries.get_mut(number.wrapping_sub(first) as usize).filter(|it| it.waits())
            {
                change(entry);
            }
        }
    }

    pub(crate) fn set_partition(&mut self, number: u64, partition: i32) {
        self.update(std::iter::once(number), |entry| entry.partition = partition);
    }

    #[inline]
    pub(crate) fn on_sent(&mut self, records: &[SubmittedMessage], partition: i32) {
        self.update(numbers_of(records), |entry| {
            entry.partition = partition;
            entry.state = MessageState::InFlight;
        });
    }

    /// Handles an attempt that has failed, and will be repeated.
    pub(crate) fn on_requeued(&mut self, records: &[SubmittedMessage], maybe_appended: bool) {
        self.update(numbers_of(records), |entry| {
            entry.state = MessageState::Queued;
            entry.maybe_appended |= maybe_appended;
        });
    }

    #[inline]
    pub(crate) fn on_acked(&mut self, numbers: impl Iterator<Item = u64>) -> MessageCounts {
        let state = if self.is_transactional { MessageState::Written } else { MessageState::Settled };
        let count = self.end_waits(numbers, state);
        MessageCounts { acked: if self.is_transactional { 0 } else { count }, ..MessageCounts::default() }
    }

    pub(crate) fn on_failed(
        &mut self,
        numbers: impl Iterator<Item = u64>,
        fate: FailureOutcome,
    ) -> MessageCounts {
        let count = self.end_waits(numbers, MessageState::Settled);
        match fate {
            FailureOutcome::Failed => MessageCounts { failed: count, ..MessageCounts::default() },
            FailureOutcome::Indefinite => MessageCounts { indefinite: count, ..MessageCounts::default() },
        }
    }

    /// Ends waits without an outcome.
    pub(crate) fn withdraw(&mut self, numbers: impl Iterator<Item = u64>) {
        self.end_waits(numbers, MessageState::Settled);
    }

    /// Handles a `send` in a transaction that has thrown at once. The next message takes its number, so it gets no entry.
    pub(crate) fn on_rejected(&mut self, at: SimTime) -> MessageCounts {
        self.ended_waits = vec![EndedWait { due: at, count: 1 }];
        MessageCounts { sent: 1, failed: 1, ..MessageCounts::default() }
    }

    /// Moves waiting messages to `state`, and returns their number.
    #[inline(always)]
    fn end_waits(&mut self, numbers: impl Iterator<Item = u64>, state: MessageState) -> u64 {
        let mut ended = std::mem::take(&mut self.ended_waits);
        ended.clear();
        let mut wait = EndedWait { due: SimTime::END, count: 0 };
        let mut total = 0;
        self.update(numbers, |entry| {
            entry.state = state;
            if entry.due != wait.due {
                if wait.count > 0 {
                    ended.push(wait);
                    total += wait.count;
                }
                wait = EndedWait { due: entry.due, count: 0 };
            }
            wait.count += 1;
        });
        if wait.count > 0 {
            ended.push(wait);
            total += wait.count;
        }

        self.ended_waits = ended;
        self.waiting_count -= total;
        self.forget_settled();
        total
    }

    #[inline(always)]
    fn forget_settled(&mut self) {
        self.oldest += self.entries[self.oldest..].iter().take_while(|entry| !entry.waits()).count();
        // The rest is moved only when it is the smaller part, so that each message pays for one move at most.
        if 2 * self.oldest >= self.entries.len() && !self.is_transactional {
            self.entries.drain(..self.oldest);
            self.first += self.oldest as u64;
            self.oldest = 0;
        }
    }

    /// Gives all pending messages the outcome of their transaction.
    pub(crate) fn on_transaction_end(&mut self, end: TransactionEnd) -> MessageCounts {
        let count = self.pending_count();
        self.clear();
        match end {
            TransactionEnd::Committed => MessageCounts { acked: count, ..MessageCounts::default() },
            TransactionEnd::Aborted => MessageCounts { aborted: count, ..MessageCounts::default() },
            TransactionEnd::Indefinite => MessageCounts { indefinite: count, ..MessageCounts::default() },
        }
    }

    /// Gives all pending messages the outcomes of [`MessageHistory::outcomes_at_exit`].
    pub(crate) fn on_exit(&mut self) -> MessageCounts {
        let mut counts = MessageCounts::default();
        for (_, outcome) in self.outcomes_at_exit() {
            match outcome {
                FailureOutcome::Failed => counts.failed += 1,
                FailureOutcome::Indefinite => counts.indefinite += 1,
            }
        }
        self.clear();
        counts
    }

    fn clear(&mut self) {
        assert_eq!(self.waiting().count() as u64, self.waiting_count, "each wait ends once");
        self.first = self.next_number();
        self.entries.clear();
        self.oldest = 0;
        self.waiting_count = 0;
        self.is_transactional = false;
    }

    /// Returns the number of each pending message, and its outcome if the process ends now.
    pub fn outcomes_at_exit(&self) -> impl Iterator<Item = (u64, FailureOutcome)> {
        (self.first..).zip(&self.entries).filter_map(|(number, entry)| match entry.state {
            MessageState::Settled => None,
            MessageState::Queued if !entry.maybe_appended => Some((number, FailureOutcome::Failed)),
            _ => Some((number, FailureOutcome::Indefinite)),
        })
    }

    /// Counts the messages without an outcome, one by one.
    pub fn pending_count(&self) -> u64 {
        self.entries.iter().filter(|entry| entry.state != MessageState::Settled).count() as u64
    }

    pub(crate) fn is_known(&self, number: u64) -> bool {
        (self.first..self.next_number()).contains(&number)
    }

    /// Returns the waits that the last acknowledgement or failure has ended.
    #[inline]
    pub(crate) fn ended_waits(&self) -> &[EndedWait] {
        &self.ended_waits
    }

    /// Returns the waiting messages in the order of their numbers. For a simulated client, the oldest is the first.
    pub fn waiting(&self) -> impl Iterator<Item = WaitingMessage<'_>> {
        self.entries[self.oldest..].iter().filter(|entry| entry.waits()).map(|entry| WaitingMessage {
            due: entry.due,
            topic: &self.topics[usize::from(entry.topic)],
            partition: (entry.partition != NO_PARTITION).then_some(entry.partition),
        })
    }

    pub(crate) fn oldest_waiting(&self) -> Option<WaitingMessage<'_>> {
        if self.is_unordered {
            self.waiting().min_by_key(|message| message.due)
        } else {
            self.waiting().next()
        }
    }

    /// Returns the number of waiting messages that were due before `time`.
    pub fn count_waiting_before(&self, time: SimTime) -> u64 {
        if self.is_unordered {
            return self.waiting().filter(|message| message.due < time).count() as u64;
        }

        let entries = &self.entries[self.oldest..];
        let (before, after) = entries.split_at(entries.partition_point(|entry| entry.due < time));
        let count = |side: &[Entry]| side.iter().filter(|entry| entry.waits()).count() as u64;
        // An invariant asks this at each acknowledgement, so only the shorter side is counted.
        if before.len() < after.len() { count(before) } else { self.waiting_count - count(after) }
    }
}

/// Returns an acknowledgement without its offset and its receipt. This history needs neither.
pub fn batch_acked(
    partition: TopicPartition,
    sent: Instant,
    records: Arc<[SubmittedMessage]>,
) -> ClientEvent {
    let receipt = Receipt { broker: -1, sent, acks: 0, is_retry: false, is_transactional: false };
    ClientEvent::BatchAcked { partition, base_offset: -1, receipt, records }
}

pub fn batch_failed(
    topic: Arc<str>,
    partition: Option<i32>,
    error: ErrorCode,
    maybe_appended: bool,
    records: Arc<[SubmittedMessage]>,
) -> ClientEvent {
    let fate = if maybe_appended { FailureOutcome::Indefinite } else { FailureOutcome::Failed };
    ClientEvent::BatchFailed { topic, partition, error, message: error.message().to_owned(), fate, records }
}

#[inline(always)]
pub(crate) fn numbers_of(records: &[SubmittedMessage]) -> impl Iterator<Item = u64> {
    records.iter().map(|record| record.number)
}
