//! One reader in one partition: decides which messages are late.
//!
//! A **gap** is a time in which messages wait and the reader receives none of them. A gap is a **stall** if the partition's
//! owner spends [`MIN_OUTAGE`] of it without processing. A message that has waited in a stall is late after
//! [`MIN_OUTAGE`]. Any other message only queues behind earlier ones, and is late after [`MIN_LAG`].

use std::ops::Range;

use client::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::queue::{NO_PRODUCER, UnreadBatch, UnreadQueue};
use super::reader::Reader;
use crate::outage::MIN_OUTAGE;
use crate::outage::waits::LateWait;

/// The wait from which a message is late although its consumer keeps working.
const MIN_LAG: Nanos = Nanos::from_secs(5);

#[derive(Clone)]
pub(super) struct ReadCursor {
    /// The index of the reader.
    pub reader: usize,
    pub partition: TopicPartition,
    /// The index of the member that has the partition.
    pub owner: Option<usize>,
    pub last_owner: Option<usize>,
    pub position: Option<i64>,
    /// The position at the last truncation that has reached it.
    truncated_position: Option<i64>,
    /// The last time at which the reader got a message that was waiting.
    pub received_at: Option<SimTime>,
    /// False while no member of the reader wants the partition. Its messages do not wait then.
    is_wanted: bool,
    unread: UnreadQueue,
    /// The offsets of the log's messages when the reader first wanted the partition.
    first_log: Range<i64>,
    gap: Gap,
    /// The unread messages below this offset have waited in a stall.
    stalled_below: i64,
}

#[derive(Clone, Copy, Default)]
struct Gap {
    /// Its start, plus the time that former owners have spent processing in it.
    idle_from: SimTime,
    /// The owner's total time of processing when its part of the gap began.
    processing_before: Nanos,
}

/// The records of one partition that a member gets at once.
pub(super) struct Delivery<'a> {
    /// The offset after the last record.
    pub end: i64,
    /// Returns the number of records within these offsets.
    pub count: &'a dyn Fn(&Range<i64>) -> u64,
    /// The time at which the member will have processed them.
    pub processed_at: SimTime,
}

impl ReadCursor {
    /// Creates the cursor of a partition that is not wanted yet. `in_log` has the messages that it has already.
    pub fn new(reader: usize, partition: TopicPartition, in_log: Range<i64>) -> ReadCursor {
        let mut unread = UnreadQueue::default();
        if !in_log.is_empty() {
            unread.push(UnreadBatch::new(in_log.clone(), SimTime::ZERO, NO_PRODUCER));
        }
        ReadCursor {
            reader,
            partition,
            owner: None,
            last_owner: None,
            position: None,
            truncated_position: None,
            received_at: None,
            is_wanted: false,
            first_log: in_log,
            unread,
            gap: Gap::default(),
            stalled_below: 0,
        }
    }

    /// Returns the start of the longest wait that is going on.
    #[inline]
    pub fn waiting_since(&self) -> Option<SimTime> {
        self.unread.oldest().filter(|_| self.is_wanted).map(|batch| batch.since)
    }

    /// Returns the time of the oldest unread message, while no member wants the partition.
    pub fn unwanted_since(&self) -> Option<SimTime> {
        self.unread.oldest().filter(|_| !self.is_wanted).map(|batch| batch.since)
    }

    /// Returns true if the oldest message is late at a time, unless it is received before.
    pub fn is_late_at(&self, reader: &Reader, at: SimTime) -> bool {
        let stalled_below = self.stalled_below_at(reader, at);
        self.unread.oldest().is_some_and(|batch| self.is_late(reader, at, batch, stalled_below))
    }

    /// Returns true if the present gap is a stall, provided that it lasts until `at`.
    pub fn is_stalled_at(&self, reader: &Reader, at: SimTime) -> bool {
        let at = at.min(reader.until);
        at.since(self.gap.idle_from + self.processing_in_gap(reader, at)) >= MIN_OUTAGE
    }

    #[inline(always)]
    pub fn append(&mut self, reader: &Reader, batch: UnreadBatch) {
        if self.unread.oldest().is_none() {
            self.begin_gap(reader, batch.since);
        }
        self.unread.push(batch);
    }

    /// Ends the waits of the messages that a member has got, and of those that it has passed over.
    #[inline(always)]
    pub fn receive(&mut self, reader: &mut Reader, at: SimTime, delivery: &Delivery<'_>) {
        // Records that are read again have ended their waits before.
        let Some(oldest) = self.unread.oldest().filter(|batch| batch.offsets.start < delivery.end) else {
            return;
        };

        if at.since(oldest.since) >= MIN_OUTAGE {
            self.end_waits_below(reader, at, delivery);
        }
        while self.unread.pop_below(delivery.end).is_some() {}
        self.received_at = Some(at);
        reader.received_at = at;
        if self.unread.oldest().is_some() {
            self.begin_gap(reader, at);
        }
    }

    /// Moves the position, which ends the waits below it. Returns the number of messages that are skipped.
    pub fn seek(&mut self, reader: &mut Reader, at: SimTime, offset: i64) -> u64 {
        // A reader that begins at the end of the log has never waited for the messages from before its time.
        let first_wanted = if self.position.is_none() { self.first_log.end } else { 0 };
        let count = |offsets: &Range<i64>| overlap(offsets, &(first_wanted..offset));
        self.position = Some(offset);
        self.end_waits_below(reader, at, &Delivery { end: offset, count: &count, processed_at: at })
    }

    /// Moves the position over offsets that have turned out to have no message for the reader.
    pub fn pass_over(&mut self, reader: &mut Reader, at: SimTime, end: i64) {
        // The consumer has passed these offsets in the log of a former leader, and they have other messages now.
        if self.position.is_some() && self.position == self.truncated_position {
            return;
        }
        self.position = Some(end);
        self.end_waits_below(reader, at, &Delivery { end, count: &|_| 0, processed_at: at });
    }

    /// Returns how many of these offsets had left the log before the reader first wanted the partition.
    pub fn unseen_within(&self, offsets: Range<i64>) -> u64 {
        overlap(&offsets, &(0..self.first_log.start))
    }

    /// Ends the waits of the messages that the log has lost, from `offset` on.
    pub fn truncate(&mut self, reader: &mut Reader, at: SimTime, offset: i64) {
        self.stalled_below = self.stalled_below_at(reader, at);
        for batch in self.unread.truncate(offset) {
            self.end_wait(reader, at, &batch, at);
        }
        if self.position >= Some(offset) {
            self.truncated_position = self.position;
        }
        self.stalled_below = self.stalled_below.min(offset);
        self.first_log = self.first_log.start.min(offset)..self.first_log.end.min(offset);
    }

    /// Handles a transaction marker, for a reader that gets no aborted messages.
    pub fn end_transaction(
        &mut self,
        reader: &mut Reader,
        at: SimTime,
        producer_id: i64,
        marker: i64,
        commits: bool,
    ) {
        self.stalled_below = self.stalled_below_at(reader, at);
        for batch in self.unread.end_transaction(producer_id, marker, commits) {
            self.end_wait(reader, at, &batch, at);
        }
    }

    pub fn set_owner(&mut self, reader: &mut Reader, at: SimTime, owner: Option<usize>) {
        // The first rebalances do not excuse a message that was late before.
        if reader.is_starting(at) && self.is_late_at(reader, at) {
            reader.starting_until = at;
        }

        let idle_from = self.gap.idle_from + self.processing_in_gap(reader, at);
        self.owner = owner;
        self.last_owner = owner.or(self.last_owner);
        self.gap = Gap { idle_from, processing_before: reader.processing_time(owner, at) };
    }

    /// Begins the waits of all unread messages, or cuts them short.
    pub fn set_wanted(&mut self, reader: &mut Reader, at: SimTime, is_wanted: bool) {
        if is_wanted && !self.is_wanted {
            self.restart(reader, at);
        } else if !is_wanted && self.is_late_at(reader, at) {
            self.stalled_below = self.stalled_below_at(reader, at);
            for batch in self.unread.iter() {
                self.end_wait(reader, at, batch, at);
            }
            reader.interrupted_at = Some(at.min(reader.until));
        }
        self.is_wanted = is_wanted;
    }

    /// Forgets how long the messages have waited so far.
    pub fn restart(&mut self, reader: &Reader, at: SimTime) {
        self.unread.restart(at);
        self.stalled_below = 0;
        self.begin_gap(reader, at);
    }

    #[inline(always)]
    fn begin_gap(&mut self, reader: &Reader, at: SimTime) {
        self.gap = Gap { idle_from: at, processing_before: reader.processing_time(self.owner, at) };
    }

    fn processing_in_gap(&self, reader: &Reader, at: SimTime) -> Nanos {
        Nanos(reader.processing_time(self.owner, at).0.saturating_sub(self.gap.processing_before.0))
    }

    /// Returns the value that `stalled_below` has if the gap lasts until `at`.
    fn stalled_below_at(&self, reader: &Reader, at: SimTime) -> i64 {
        if self.is_stalled_at(reader, at) { self.unread.end() } else { self.stalled_below }
    }

    fn is_late(&self, reader: &Reader, at: SimTime, batch: &UnreadBatch, stalled_below: i64) -> bool {
        let awaits_first_rebalances = self.owner.is_none() && reader.is_starting(at);
        let limit = if batch.offsets.start < stalled_below { MIN_OUTAGE } else { MIN_LAG };
        self.is_wanted && !awaits_first_rebalances && at.min(reader.until).since(batch.since) >= limit
    }

    /// Returns the number of messages whose waits have ended.
    #[inline(never)]
    fn end_waits_below(&mut self, reader: &mut Reader, at: SimTime, delivery: &Delivery<'_>) -> u64 {
        self.stalled_below = self.stalled_below_at(reader, at);
        let mut total = 0;
        while let Some(mut batch) = self.unread.pop_below(delivery.end) {
            batch.messages = batch.messages.min((delivery.count)(&batch.offsets));
            total += batch.messages;
            self.end_wait(reader, at, &batch, delivery.processed_at);
        }
        total
    }

    /// Enters messages in the reader's outages if they are late.
    fn end_wait(&self, reader: &mut Reader, at: SimTime, batch: &UnreadBatch, processed_at: SimTime) {
        if !self.is_late(reader, at, batch, self.stalled_below) {
            return;
        }
        let to = at.min(reader.until);
        reader.waits.add(LateWait {
            partition: Some(&self.partition),
            from: batch.since,
            to,
            messages: batch.messages,
        });

        // One poll can take the whole backlog of a slow consumer, which has not caught up until it has processed that.
        if batch.offsets.start >= self.stalled_below {
            reader.waits.cover(to, processed_at.clamp(to, reader.until)).behind += batch.messages;
        }
    }
}

/// Returns the number of offsets that are in both ranges.
pub(super) fn overlap(a: &Range<i64>, b: &Range<i64>) -> u64 {
    (a.end.min(b.end) - a.start.max(b.start)).max(0) as u64
}
