//! Records that a new leader did not have, and that the partition has therefore dropped.
//!
//! Clients see a loss only after such a change of the leader. A dropped record was either not committed, which only
//! `acks=1` allows to be acknowledged, or it was committed, which needs a reason from `copies/`.
//!
//! Offsets are used again after a drop, so an offset does not identify a record. Each drop therefore lists the
//! acknowledged messages that it removed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use world::SimTime;

use super::clock::Moment;
use super::copies::Copies;
use crate::history::Message;

/// The number of recent drops that are kept although they removed nothing committed or acknowledged: an
/// acknowledgement may still be in flight.
const RECENT_DROPS: usize = 16;

/// The start of a leader epoch on its leader.
#[derive(Clone, Debug)]
pub struct Takeover {
    /// The new leader.
    pub leader: i32,
    /// The new leader epoch.
    pub epoch: i32,
    /// The time at which the broker became leader.
    pub at: SimTime,
    /// The copies of the previous leader's records at that time.
    pub copies: Copies,
}

/// The records of one former leader that a new leader did not have.
#[derive(Clone, Debug)]
pub struct Dropped {
    /// The former leader and its leader epoch.
    pub writer: (i32, i32),
    /// The offsets of the records. The range grows while the former leader is unaware of its successor.
    pub offsets: Range<i64>,
    /// The highest high watermark that covered these records.
    pub committed_end: i64,
    /// The last time at which `offsets` or `committed_end` grew.
    pub until: Moment,
    /// The leader change that dropped the records.
    pub takeover: Arc<Takeover>,
    /// The acknowledged messages among the records, with their offsets.
    pub messages: BTreeSet<(i64, Message)>,
}

impl Dropped {
    /// Returns the offsets of the dropped records that were committed.
    pub fn committed(&self) -> Range<i64> {
        self.offsets.start..self.committed_end.min(self.offsets.end)
    }
}

/// The last attempt to send a batch.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    broker: i32,
    at: SimTime,
}

/// The drops of one partition, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Drops {
    all: Vec<Dropped>,
    /// The end of the highest drop.
    end: i64,
    /// Set while producers can still receive acknowledgements for dropped offsets.
    ambiguous: bool,
    /// The batches in flight that were sent while `ambiguous` was set, by their first message.
    attempts: BTreeMap<Message, Attempt>,
    /// Messages that were acknowledged after a drop without a known attempt. The new leader may have them.
    uncertain: BTreeSet<(i64, Message)>,
}

impl Drops {
    /// Returns all drops, newest first.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Dropped> + Clone {
        self.all.iter().rev()
    }

    /// Adds a drop.
    pub fn add(&mut self, dropped: Dropped) {
        let old = self.all.len().saturating_sub(RECENT_DROPS);
        let mut index = 0..;
        self.all.retain(|known| {
            index.next() >= Some(old) || !known.committed().is_empty() || !known.messages.is_empty()
        });
        (self.end, self.ambiguous) = (self.end.max(dropped.offsets.end), true);
        self.all.push(dropped);
    }

    /// Extends the drop of a former leader by records that it has appended or committed since. Returns whether there is one.
    pub fn extend(
        &mut self,
        writer: (i32, i32),
        offsets: Range<i64>,
        high_watermark: i64,
        now: Moment,
    ) -> bool {
        let Some(dropped) = self.all.iter_mut().rfind(|known| known.writer == writer) else { return false };
        dropped.offsets = dropped.offsets.start.min(offsets.start)..dropped.offsets.end.max(offsets.end);
        dropped.committed_end = dropped.committed_end.max(high_watermark);
        dropped.until = now;
        (self.end, self.ambiguous) = (self.end.max(offsets.end), true);
        true
    }

    /// Lists the messages that clients know at the offsets of the newest drop, unless an earlier drop removed them.
    pub fn attribute<I: Iterator<Item = (i64, Message)>>(&mut self, records_in: impl Fn(Range<i64>) -> I) {
        let Some((newest, earlier)) = self.all.split_last_mut() else { return };
        let known = records_in(newest.offsets.clone());
        let is_new = |record: &(i64, Message)| {
            self.uncertain.contains(record) || !earlier.iter().any(|drop| drop.messages.contains(record))
        };
        newest.messages.extend(known.filter(is_new));
    }

    /// Records that the batch which begins with `first` was sent to a broker.
    #[inline]
    pub fn sent(&mut self, first: Message, broker: i32, at: SimTime) {
        if self.ambiguous || !self.attempts.is_empty() {
            self.attempts.insert(first, Attempt { broker, at });
        }
    }

    /// Records that the producer gave up on the batch that starts with `first`.
    pub fn failed(&mut self, first: Message) {
        self.attempts.remove(&first);
    }

    /// Records an acknowledgement, which may be a late one of a former leader.
    #[inline]
    pub fn acked(&mut self, base_offset: i64, mut messages: impl Iterator<Item = Message> + Clone) {
        if base_offset >= self.end && !self.ambiguous && self.attempts.is_empty() {
            return;
        }
        let records = (base_offset..).zip(messages.clone());
        let attempt = messages.next().and_then(|first| self.attempts.remove(&first));
        self.ambiguous &= base_offset < self.end;
        for dropped in self.all.iter_mut().filter(|dropped| dropped.offsets.contains(&base_offset)) {
            let from_writer = |attempt: Attempt| {
                attempt.at <= dropped.takeover.at
                    || attempt.broker == dropped.writer.0 && attempt.at <= dropped.until.at
            };
            if attempt.is_none_or(from_writer) {
                dropped.messages.extend(records.clone());
                self.uncertain.extend(records.clone());
            } else {
                records.clone().for_each(|record| _ = dropped.messages.remove(&record));
            }
        }
    }

    /// Forgets the records below a new log start offset.
    pub(crate) fn forget_below(&mut self, offset: i64) {
        let first = (offset, Message { client: 0, number: 0 });
        // A consumer or a transaction can still refer to a recent drop.
        let old = self.all.len().saturating_sub(RECENT_DROPS);
        let mut index = 0..;
        self.all.retain(|dropped| index.next() >= Some(old) || dropped.offsets.end > offset);
        for dropped in &mut self.all {
            dropped.messages = dropped.messages.split_off(&first);
        }
        self.uncertain = self.uncertain.split_off(&first);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::clock::Clock;

    fn message(number: u32) -> Message {
        Message { client: 0, number }
    }

    /// Broker `epoch + 1` takes over at the time `10 * epoch`, without the offsets 5 to 7.
    fn dropped(epoch: i32) -> Dropped {
        let mut clock = Clock::default();
        clock.now = SimTime(10 * epoch as u64);
        let takeover = Takeover { leader: epoch + 1, epoch, at: clock.now, copies: Copies::default() };
        Dropped {
            writer: (epoch, epoch - 1),
            offsets: 5..8,
            committed_end: 5,
            until: clock.moment(),
            takeover: Arc::new(takeover),
            messages: BTreeSet::new(),
        }
    }

    fn epochs_that_dropped(drops: &Drops, offset: i64, number: u32) -> Vec<i32> {
        let listing = drops.newest_first().filter(|drop| drop.messages.contains(&(offset, message(number))));
        listing.map(|drop| drop.takeover.epoch).collect()
    }

    #[test]
    fn an_offset_that_is_dropped_twice_keeps_its_messages_apart() {
        let mut drops = Drops::default();
        drops.add(dropped(1));
        drops.attribute(|offsets| offsets.map(|offset| (offset, message(offset as u32))));
        drops.sent(message(50), 2, SimTime(12));
        drops.acked(5, [message(50)].into_iter());
        drops.add(dropped(2));
        drops.attribute(|_| [(5, message(50)), (6, message(6)), (5, message(5))].into_iter());
        assert_eq!(epochs_that_dropped(&drops, 5, 5), [1]);
        assert_eq!(epochs_that_dropped(&drops, 6, 6), [1]);
        assert_eq!(epochs_that_dropped(&drops, 5, 50), [2]);
    }

    #[test]
    fn a_late_acknowledgement_belongs_to_the_former_leader() {
        let mut drops = Drops::default();
        drops.add(dropped(1));
        drops.acked(6, [message(6), message(7)].into_iter());
        assert_eq!(epochs_that_dropped(&drops, 7, 7), [1]);
        let mut clock = Clock::default();
        clock.now = SimTime(15);
        drops.sent(message(8), 1, SimTime(14));
        assert!(drops.extend((1, 0), 5..9, 5, clock.moment()));
        drops.acked(8, [message(8)].into_iter());
        assert_eq!(epochs_that_dropped(&drops, 8, 8), [1]);
    }

    #[test]
    fn failovers_that_drop_nothing_acknowledged_are_forgotten() {
        let mut drops = Drops::default();
        drops.add(Dropped { committed_end: 6, ..dropped(1) });
        (2..1_000).for_each(|epoch| drops.add(dropped(epoch)));
        assert_eq!(drops.all.len(), RECENT_DROPS + 2);
        assert_eq!(drops.all[0].committed(), 5..6);
    }
}
