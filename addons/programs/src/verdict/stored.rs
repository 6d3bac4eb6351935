//! The logs of a real cluster, as the verdict on its outside clients needs them.

use std::collections::BTreeMap;

use bytes::Bytes;
use client::WholeRecord;
use wire::batch::{Batch, BatchError, HEADER_LEN, Records};
use wire::{Rope, TopicPartition};

use super::frames::whole_records;
use super::log::LogRecord;

pub type Logs = BTreeMap<TopicPartition, PartitionRecords>;

/// The batches of a partition, without markers and aborted batches.
#[derive(Debug, Default)]
pub struct PartitionRecords {
    /// The log start offset, which may be inside a batch.
    pub start: i64,
    /// In the order of their offsets.
    pub batches: Vec<StoredBatch>,
}

#[derive(Debug)]
pub struct StoredBatch {
    pub base_offset: i64,
    /// Whether the batch belongs to an open transaction.
    pub is_undecided: bool,
    count: usize,
    fingerprints: Vec<LogRecord>,
    content: Option<Box<Batch>>,
}

/// The batches in the recorded Produce requests, by their CRCs.
pub struct SentBatches<'a>(pub(super) BTreeMap<u32, &'a Batch>);

impl SentBatches<'_> {
    /// Returns an equal batch, whose records share the memory of the recording if a client has sent them like this.
    fn share(&self, stored: &Batch) -> Batch {
        let records = |batch: &Batch| batch.bytes.to_bytes().slice(HEADER_LEN..);
        let sent = self.0.get(&stored.header.crc).map(|sent| records(sent));
        let Some(sent) = sent.filter(|sent| *sent == records(stored)) else { return stored.clone() };
        let mut bytes = Rope::from(Bytes::copy_from_slice(&stored.bytes.to_bytes()[..HEADER_LEN]));
        bytes.push(sent);
        Batch { header: stored.header, bytes }
    }
}

impl StoredBatch {
    /// Keeps a fingerprint of each of a batch's `records`. With `sent`, it keeps the content too, which only the topics
    /// of a delivery need.
    pub fn new(
        batch: &Batch,
        records: &Records,
        sent: Option<&SentBatches<'_>>,
    ) -> Result<StoredBatch, BatchError> {
        let mut fingerprints = Vec::with_capacity(records.iter().take_while(Result::is_ok).count());
        for record in records.iter() {
            fingerprints.push(LogRecord::new(&WholeRecord::from(&record?)));
        }
        let content = sent.map(|sent| Box::new(sent.share(batch)));
        Ok(StoredBatch {
            base_offset: batch.header.base_offset,
            is_undecided: false,
            count: fingerprints.len(),
            fingerprints,
            content,
        })
    }
}

impl PartitionRecords {
    /// Moves the fingerprints out, including those of open transactions.
    pub(super) fn take_fingerprints(&mut self) -> Vec<LogRecord> {
        let mut all = Vec::with_capacity(self.batches.iter().map(|batch| batch.fingerprints.len()).sum());
        for batch in &mut self.batches {
            let records = std::mem::take(&mut batch.fingerprints);
            all.extend(
                records.into_iter().filter(|record| batch.is_undecided || record.offset >= self.start),
            );
        }
        // The files may be damaged.
        all.sort_unstable_by_key(|record| record.offset);
        all
    }

    /// Returns an upper bound for the number of [`committed`](Self::committed) records.
    pub(super) fn count(&self) -> usize {
        self.batches.iter().map(|batch| batch.count).sum()
    }

    /// Decodes the committed records, one batch at a time.
    pub(super) fn committed(&self) -> impl Iterator<Item = WholeRecord> {
        let committed = self.batches.iter().filter(|batch| !batch.is_undecided);
        let batches =
            committed.map(|batch| batch.content.as_deref().expect("a delivery's topics have content"));
        batches.flat_map(whole_records).filter(|record| record.offset >= self.start)
    }
}
