//! Records that a new leader did not have, and that the partition has therefore dropped.
//!
//! Clients see a loss only after such a change of the leader. A dropped record was either not committed, which only
//! `acks=1` allows to be acknowledged, or it was committed, which needs a reason from `copies/`.
//!
//! Offsets are used again after a drop, so an offset does not identify a record. Each drop therefore lists the
//! acknowledged messages that it removed, as the ledger has identified them.

use std::collections::BTreeSet;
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
    /// The leader epochs of the former leader's log, with their start offsets.
    pub epochs: Vec<(i32, i64)>,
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

/// The drops of one partition, oldest first.
#[derive(Clone, Debug, Default)]
pub struct Drops {
    all: Vec<Dropped>,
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
        true
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Dropped> {
        self.all.iter_mut()
    }

    /// Forgets the records below an offset.
    pub(crate) fn forget_below(&mut self, offset: i64) {
        let first = (offset, Message { client: 0, number: 0 });
        // A consumer or a transaction can still refer to a recent drop.
        let old = self.all.len().saturating_sub(RECENT_DROPS);
        let mut index = 0..;
        self.all.retain(|dropped| index.next() >= Some(old) || dropped.offsets.end > offset);
        for dropped in &mut self.all {
            dropped.messages = dropped.messages.split_off(&first);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::clock::Clock;

    /// Broker `epoch + 1` takes over at the time `10 * epoch`, without the offsets 5 to 7.
    fn dropped(epoch: i32) -> Dropped {
        let mut clock = Clock::default();
        clock.now = SimTime(10 * epoch as u64);
        let takeover = Takeover { leader: epoch + 1, epoch, at: clock.now, copies: Copies::default() };
        Dropped {
            writer: (epoch, epoch - 1),
            offsets: 5..8,
            epochs: Vec::new(),
            committed_end: 5,
            until: clock.moment(),
            takeover: Arc::new(takeover),
            messages: BTreeSet::new(),
        }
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
