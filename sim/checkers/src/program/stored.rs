//! The logs of a real cluster, as the verdict on its outside clients needs them.

use std::collections::BTreeMap;

use client::WholeRecord;
use wire::TopicPartition;
use wire::batch::{Batch, BatchError, Records};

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
    fingerprints: Vec<LogRecord>,
    content: Option<Box<Batch>>,
}

impl StoredBatch {
    /// Keeps a fingerprint of each of a batch's `records`. Only the topics of a delivery need the content too.
    pub fn new(batch: &Batch, records: &Records, keeps_content: bool) -> Result<StoredBatch, BatchError> {
        let mut fingerprints = Vec::with_capacity(records.iter().take_while(Result::is_ok).count());
        for record in records.iter() {
            fingerprints.push(LogRecord::new(&WholeRecord::from(&record?)));
        }
        let content = keeps_content.then(|| Box::new(batch.clone()));
        Ok(StoredBatch { base_offset: batch.header.base_offset, is_undecided: false, fingerprints, content })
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

    /// Decodes the committed records, one batch at a time.
    pub(super) fn committed(&self) -> impl Iterator<Item = WholeRecord> {
        let committed = self.batches.iter().filter(|batch| !batch.is_undecided);
        let batches =
            committed.map(|batch| batch.content.as_deref().expect("a delivery's topics have content"));
        batches.flat_map(whole_records).filter(|record| record.offset >= self.start)
    }
}
