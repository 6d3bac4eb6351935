//! What the clients other than mirrors have written and read, and when they changed the cluster.

use std::ops::Range;

use wire::Uuid;
use wire::sorted::SortedMap;
use world::SimTime;

use crate::history::Bits;

/// The offsets of a partition that were acknowledged to producers.
#[derive(Clone, Debug, Default)]
pub struct Writes {
    present: Vec<(SimTime, Range<i64>)>,
    /// Those of each deleted topic of the same name, by its id.
    deleted: SortedMap<Uuid, Vec<(SimTime, Range<i64>)>>,
}

impl Writes {
    pub fn acknowledged(&mut self, at: SimTime, offsets: Range<i64>) {
        self.present.push((at, offsets));
    }

    pub fn topic_deleted(&mut self, topic_id: Uuid) {
        self.deleted.insert(topic_id, std::mem::take(&mut self.present));
    }

    /// Returns the offsets of the present topic that were acknowledged up to and including `time`.
    pub fn until(&self, time: SimTime) -> impl Iterator<Item = Range<i64>> {
        self.in_topic(None, time)
    }

    /// Like [`until`](Self::until), for the deleted topic with this id if there is one.
    pub(super) fn in_topic(&self, deleted: Option<Uuid>, time: SimTime) -> impl Iterator<Item = Range<i64>> {
        let writes = deleted.map_or(Some(&self.present), |topic_id| self.deleted.get(&topic_id));
        writes
            .into_iter()
            .flatten()
            .take_while(move |(at, _)| *at <= time)
            .map(|(_, offsets)| offsets.clone())
    }
}

/// The offsets of a partition that the members of a group have received.
#[derive(Clone, Debug, Default)]
pub struct Reads {
    received: Bits,
    /// From the lowest to the highest position of any member; `None` if no member had one.
    pub(super) span: Option<Range<i64>>,
    /// The time at which the first member was at a position.
    pub since: Option<SimTime>,
}

impl Reads {
    /// Records that a member is at `offset`.
    pub fn positioned(&mut self, at: SimTime, offset: i64) {
        self.since.get_or_insert(at);
        let span = self.span.get_or_insert(offset..offset);
        *span = span.start.min(offset)..span.end.max(offset);
    }

    pub fn receive(&mut self, at: SimTime, offset: i64) {
        if let Ok(number) = u32::try_from(offset) {
            self.received.add(number);
            self.positioned(at, offset);
            self.positioned(at, offset + 1);
        }
    }

    /// Returns the lowest position of any member.
    pub fn start(&self) -> Option<i64> {
        self.span.as_ref().map(|span| span.start)
    }

    pub(super) fn has(&self, offset: i64) -> bool {
        u32::try_from(offset).is_ok_and(|number| self.received.has(number))
    }
}

/// The time between the last activity on one cluster and the first on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    pub from: SimTime,
    pub until: SimTime,
}

impl Pause {
    pub fn seconds(self) -> f64 {
        self.until.since(self.from).0 as f64 / 1e9
    }
}

/// The clusters on which a topic is written, or a group reads, over time.
#[derive(Clone, Debug, Default)]
pub struct Moves {
    last: Option<(usize, SimTime)>,
    /// The longest pause of a move from one cluster to another.
    pauses: SortedMap<(usize, usize), Pause>,
}

impl Moves {
    /// Records an acknowledgement or a poll on a cluster.
    pub fn active(&mut self, cluster: usize, at: SimTime) {
        let Some((previous, from)) = self.last.replace((cluster, at)) else { return };
        if previous != cluster {
            let pause = Pause { from, until: at };
            let longest = self.pauses.entry((previous, cluster)).or_insert(pause);
            if longest.seconds() < pause.seconds() {
                *longest = pause;
            }
        }
    }

    pub fn pause(&self, from: usize, to: usize) -> Option<Pause> {
        self.pauses.get(&(from, to)).copied()
    }
}
