//! The records that clients know only by their content, such as those in the frames of a program.

use std::collections::btree_map::Entry;
use std::sync::Arc;

use world::SimTime;

use super::{History, PartitionIndex};

/// Identifies a record that has no name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Content {
    /// A hash of the key, the value and the values of the headers.
    pub fingerprint: u64,
    /// `None` if the log may have another timestamp than the producer's.
    pub create_time: Option<i64>,
}

impl Content {
    fn differs_from(self, other: Content) -> bool {
        self.fingerprint != other.fingerprint
            || self.create_time.zip(other.create_time).is_some_and(|(one, other)| one != other)
    }
}

/// The response in which a client has seen a record at an offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    pub client: Arc<str>,
    pub broker: i32,
    pub at: SimTime,
    /// The `acks` of a Produce request. `None` for a Fetch request, which gets only committed records.
    pub acks: Option<i16>,
}

/// A record, with the response that says the most about it.
#[derive(Clone, Debug)]
pub(super) struct Seen {
    content: Content,
    witness: Arc<Witness>,
}

impl Seen {
    /// Handles another response with this record. A fetch proves that it was committed, so that `acks=1` no longer excuses
    /// its loss.
    fn confirm(&mut self, again: Seen) {
        if again.witness.acks.is_none() && self.witness.acks.is_some() {
            *self = again;
        }
    }
}

/// The records that clients have seen at one offset.
#[derive(Clone, Debug)]
pub(super) enum Slot {
    One(Seen),
    /// An index into [`History::conflicts`].
    Several(usize),
}

/// An offset that has held several records.
#[derive(Clone, Debug)]
pub struct Conflict {
    pub at: PartitionIndex,
    pub offset: i64,
    /// The one that was seen last comes last.
    records: Vec<Seen>,
    /// The record that the final read found at this offset.
    in_log: Option<Content>,
}

impl Conflict {
    /// Returns the witness of a record that is gone, if possible one that has fetched it. If the log has no record at the
    /// offset, that of the last record follows: a leader that was replaced may respond later than its successor, so either
    /// one can be gone.
    pub fn witnesses(&self) -> (&Arc<Witness>, Option<&Arc<Witness>>) {
        let last = self.records.last().expect("a conflict has a record");
        let kept = self.in_log.unwrap_or(last.content);
        let gone = self.records.iter().filter(|seen| seen.content.differs_from(kept));
        let gone = gone
            .min_by_key(|seen| (seen.witness.acks.is_some(), seen.witness.at))
            .unwrap_or(&self.records[0]);
        (&gone.witness, self.in_log.is_none().then_some(&last.witness))
    }

    fn add(&mut self, new: Seen) {
        let Some(index) = self.records.iter().position(|known| !known.content.differs_from(new.content))
        else {
            return self.records.push(new);
        };
        let mut known = self.records.remove(index);
        known.confirm(new);
        self.records.push(known);
    }
}

impl History {
    /// Records the content that a response has placed at an offset.
    pub(crate) fn saw(&mut self, at: PartitionIndex, offset: i64, content: Content, witness: &Arc<Witness>) {
        let new = Seen { content, witness: witness.clone() };
        match self.partitions[at.0].contents.entry(offset) {
            Entry::Vacant(slot) => _ = slot.insert(Slot::One(new)),
            Entry::Occupied(slot) => match slot.into_mut() {
                Slot::One(known) if !known.content.differs_from(content) => known.confirm(new),
                _ => self.conflict(at, offset).add(new),
            },
        }
    }

    /// Records the content that the final read has found at an offset.
    pub(crate) fn found(&mut self, at: PartitionIndex, offset: i64, content: Content) {
        match self.partitions[at.0].contents.get(&offset) {
            None => {}
            Some(Slot::One(known)) if !known.content.differs_from(content) => {}
            Some(_) => self.conflict(at, offset).in_log = Some(content),
        }
    }

    /// Frees what [`saw`](Self::saw) has kept.
    pub fn forget_contents(&mut self) {
        self.partitions.iter_mut().for_each(|partition| partition.contents.clear());
    }

    /// Returns the conflict at an offset at which a record was seen, and begins one if there is none.
    fn conflict(&mut self, at: PartitionIndex, offset: i64) -> &mut Conflict {
        let slot = self.partitions[at.0].contents.get_mut(&offset).expect("a record was seen there");
        let index = match slot {
            Slot::Several(index) => *index,
            Slot::One(first) => {
                self.conflicts.push(Conflict { at, offset, records: vec![first.clone()], in_log: None });
                self.conflicts.len() - 1
            }
        };
        *slot = Slot::Several(index);
        &mut self.conflicts[index]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each response is a record's fingerprint and whether it was fetched. Returns the positions of the witnesses.
    fn witnesses(responses: &[(u64, bool)], in_log: Option<u64>) -> Option<(u64, Option<u64>)> {
        let mut history = History::default();
        let at = history.partition("orders", 0);
        let content = |fingerprint| Content { fingerprint, create_time: None };
        for (position, &(fingerprint, was_fetched)) in (0..).zip(responses) {
            let acks = (!was_fetched).then_some(1);
            let witness = Witness { client: "shop".into(), broker: 1, at: SimTime(position), acks };
            history.saw(at, 7, content(fingerprint), &Arc::new(witness));
        }
        in_log.into_iter().for_each(|fingerprint| history.found(at, 7, content(fingerprint)));

        let (gone, last) = history.conflicts.first()?.witnesses();
        Some((gone.at.0, last.map(|it| it.at.0)))
    }

    #[test]
    fn only_a_record_that_is_gone_is_judged_and_a_fetched_one_first() {
        assert_eq!(witnesses(&[(1, false), (1, true)], Some(1)), None);
        assert_eq!(witnesses(&[(1, false), (1, true)], Some(2)), Some((1, None)));
        assert_eq!(witnesses(&[(1, true), (2, false)], Some(2)), Some((0, None)));
        assert_eq!(witnesses(&[(1, true), (2, false)], Some(1)), Some((1, None)));
        assert_eq!(witnesses(&[(1, false), (2, true), (3, false)], Some(3)), Some((1, None)));
        assert_eq!(witnesses(&[(1, false), (2, false)], None), Some((0, Some(1))));
    }
}
