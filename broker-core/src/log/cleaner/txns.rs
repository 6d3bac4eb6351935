//! Tracks transactions during a cleaner pass (Kafka's `CleanedTransactionMetadata`).

use alloc::vec::Vec;
use wire::Codecs;
use wire::batch::{Batch, BatchHeader, ControlRecord};
use wire::records::AbortedTxn;
use wire::sorted::{SortedMap, SortedSet};

use super::DECOMPRESSED_LIMIT;

/// Transaction state of the batches read so far. Batches must be passed in offset order.
#[derive(Clone, Debug, Default)]
pub(super) struct CleanedTxns {
    /// Aborted transactions that have not been reached yet, in descending order of first offset.
    upcoming: Vec<AbortedTxn>,
    /// Ongoing aborted transactions by producer id, each with a flag that is set once one of its data batches
    /// was read.
    aborted: SortedMap<i64, (AbortedTxn, bool)>,
    /// Producers for which data of a non-aborted transaction was read.
    committed: SortedSet<i64>,
    /// Aborted transactions that still had data. They stay in the index for one more pass because readers
    /// need them.
    pub retained: Vec<AbortedTxn>,
}

impl CleanedTxns {
    pub fn new(mut aborted: Vec<AbortedTxn>) -> CleanedTxns {
        aborted.sort_by_key(|txn| core::cmp::Reverse(txn.first_offset));
        CleanedTxns { upcoming: aborted, ..CleanedTxns::default() }
    }

    fn consume_aborted_up_to(&mut self, offset: i64) {
        while self.upcoming.last().is_some_and(|txn| txn.first_offset <= offset) {
            let txn = self.upcoming.pop().expect("the loop condition checked that a transaction is left");
            self.aborted.insert(txn.producer_id, (txn, false));
        }
    }

    /// Records a data batch. Returns true if it belongs to an aborted transaction.
    pub fn on_data_batch(&mut self, header: &BatchHeader) -> bool {
        self.consume_aborted_up_to(header.last_offset());
        if !header.is_transactional() {
            return false;
        }
        match self.aborted.get_mut(&header.producer_id) {
            Some((_, has_data)) => {
                *has_data = true;
                true
            }
            None => {
                self.committed.insert(header.producer_id);
                false
            }
        }
    }

    /// Records a marker. Returns true if its transaction has no data left.
    pub fn on_marker(&mut self, batch: &Batch, codecs: &dyn Codecs) -> bool {
        let header = &batch.header;
        self.consume_aborted_up_to(header.last_offset());
        let records = batch.records(codecs, DECOMPRESSED_LIMIT).ok();
        let kind = records.as_ref().and_then(|r| r.iter().next()).and_then(Result::ok);
        match kind.and_then(|record| ControlRecord::from_record(&record).ok()) {
            Some(ControlRecord::Abort(_)) => match self.aborted.remove(&header.producer_id) {
                Some((txn, true)) => {
                    self.retained.push(txn);
                    false
                }
                _ => true,
            },
            Some(ControlRecord::Commit(_)) => !self.committed.remove(&header.producer_id),
            // An earlier pass emptied this batch and retained it only for the producer's state.
            None if header.record_count == 0 => true,
            _ => false,
        }
    }
}
