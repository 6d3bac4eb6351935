//! `G1a` in Fetch responses. Their records may be those of any writer, also of one whose transactions are not known.

use std::sync::Arc;

use super::{Fate, Transactions};
use crate::history::{PartitionIndex, Witness};

/// A record of a transaction that a Fetch response did not mark as aborted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FetchedRecord {
    pub at: PartitionIndex,
    pub offset: i64,
    pub leader_epoch: i32,
    pub read_committed: bool,
}

impl Transactions {
    pub(crate) fn fetched(&mut self, record: FetchedRecord, witness: &Arc<Witness>) {
        self.fetched.entry(record).or_insert_with(|| witness.clone());
    }

    pub(crate) fn forget_fetches(&mut self) {
        self.fetched.clear();
    }

    /// Returns the fetched records that were aborted. `is_missing` tells whether the final read should have found a
    /// record if it were committed, and has not.
    pub(crate) fn aborted_fetches(
        &self,
        is_missing: impl Fn(&FetchedRecord, &Witness) -> bool,
    ) -> impl Iterator<Item = (&FetchedRecord, &Arc<Witness>)> {
        self.fetched
            .iter()
            .filter(move |(record, witness)| self.is_aborted(record) || is_missing(record, witness))
    }

    fn is_aborted(&self, fetched: &FetchedRecord) -> bool {
        let Some((record, written)) = self.find(fetched.at, fetched.offset, fetched.leader_epoch) else {
            return false;
        };
        self.all[&written.transaction].fate == Fate::Aborted
            || matches!(self.marker_after(written, record), Some(Some((_, false))))
    }
}
