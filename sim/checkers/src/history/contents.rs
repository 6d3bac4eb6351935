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

#[derive(Clone, Debug)]
pub(super) struct Seen {
    content: Content,
    witness: Arc<Witness>,
    /// Later conflicts at the same offset are not reported.
    has_conflict: bool,
}

/// An offset that has held two records.
#[derive(Clone, Debug)]
pub struct Conflict {
    pub at: PartitionIndex,
    pub offset: i64,
    pub first: Arc<Witness>,
    /// `None` if the other record is the one that the log has in the end.
    pub second: Option<Arc<Witness>>,
}

impl History {
    /// Records the content that a response has placed at an offset. Without a witness, it is that of the final read.
    pub(crate) fn saw(
        &mut self,
        at: PartitionIndex,
        offset: i64,
        content: Content,
        witness: Option<&Arc<Witness>>,
    ) {
        let seen = match (self.partitions[at.0].contents.entry(offset), witness) {
            (Entry::Occupied(known), _) => known.into_mut(),
            (Entry::Vacant(slot), Some(witness)) => {
                slot.insert(Seen { content, witness: witness.clone(), has_conflict: false });
                return;
            }
            (Entry::Vacant(_), None) => return,
        };

        if seen.content.differs_from(content) {
            if !std::mem::replace(&mut seen.has_conflict, true) {
                let first = seen.witness.clone();
                self.conflicts.push(Conflict { at, offset, first, second: witness.cloned() });
            }
        } else if let Some(fetch) = witness.filter(|it| it.acks.is_none() && seen.witness.acks.is_some()) {
            // A fetch proves that the record was committed, so `acks=1` no longer excuses its loss.
            seen.content = content;
            seen.witness = fetch.clone();
        }
    }
}
