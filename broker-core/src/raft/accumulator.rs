//! Buffers the leader's appends before they go to the log (`BatchAccumulator`).
//!
//! Offsets are assigned immediately. Several appends share a batch until it is full or the linger time since
//! the first has passed. An append is never split: its records are in one batch, which is committed
//! atomically.

use alloc::vec::Vec;
use bytes::Bytes;
use wire::Codecs;
use wire::batch::{BatchBuilder, BatchOptions, HEADER_LEN};
use wire::records::MetadataRecord;
use wire::sans_io::{Instant, Nanos, Now};

use super::log::MAX_BATCH_BYTES;
use super::records::encode_record;

/// A batch that is ready for the log.
#[derive(Clone, Debug)]
pub(super) struct CompletedBatch {
    pub(super) base_offset: i64,
    pub(super) last_offset: i64,
    pub(super) append_time: i64,
    pub(super) bytes: Bytes,
    pub(super) records: Vec<MetadataRecord>,
}

#[derive(Clone, Debug)]
struct OpenBatch {
    base_offset: i64,
    append_time: i64,
    builder: BatchBuilder,
    records: Vec<MetadataRecord>,
}

/// The records of one append exceed the maximum batch size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TooLarge {
    pub(super) size: usize,
}

/// The open batch and the completed batches that are waiting for the log.
#[derive(Clone, Debug)]
pub(super) struct BatchAccumulator {
    epoch: i32,
    next_offset: i64,
    open: Option<OpenBatch>,
    completed: Vec<CompletedBatch>,
    drain_at: Option<Instant>,
}

impl BatchAccumulator {
    pub(super) fn new(epoch: i32, next_offset: i64) -> BatchAccumulator {
        BatchAccumulator { epoch, next_offset, open: None, completed: Vec::new(), drain_at: None }
    }

    /// Returns the offset of the next record.
    pub(super) fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// Returns the time at which [`BatchAccumulator::drain`] is due.
    pub(super) fn drain_at(&self) -> Option<Instant> {
        self.drain_at
    }

    /// Records that a control batch ending before `next_offset` was appended directly to the log.
    pub(super) fn on_control_batch_appended(&mut self, next_offset: i64) {
        assert!(
            self.open.is_none() && self.completed.is_empty(),
            "the accumulator must be drained before a control batch is appended"
        );
        self.next_offset = next_offset;
    }

    /// Adds the records of one append and returns the offset of the first.
    pub(super) fn append(
        &mut self,
        records: &[MetadataRecord],
        metadata_version: i16,
        linger: Nanos,
        now: Now,
        codecs: &dyn Codecs,
    ) -> Result<i64, TooLarge> {
        assert!(!records.is_empty(), "an append must have at least one record");
        let values: Vec<Vec<u8>> =
            records.iter().map(|record| encode_record(record, metadata_version)).collect();
        let size: usize = values
            .iter()
            .map(|value| BatchBuilder::size_upper_bound(None, Some(value), &[]) - HEADER_LEN)
            .sum();
        if HEADER_LEN + size > MAX_BATCH_BYTES {
            return Err(TooLarge { size });
        }
        if self.open.as_ref().is_some_and(|open| open.builder.len() + size > MAX_BATCH_BYTES) {
            self.complete(codecs);
        }
        let base_offset = self.next_offset;
        let open = self.open.get_or_insert_with(|| OpenBatch {
            base_offset,
            append_time: now.wall_ms,
            builder: BatchBuilder::with_capacity(256),
            records: Vec::new(),
        });
        for value in &values {
            open.builder.append(open.append_time, None, Some(value), &[]);
        }
        open.records.extend_from_slice(records);
        self.next_offset += records.len() as i64;
        self.drain_at.get_or_insert(now.mono + linger);
        Ok(base_offset)
    }

    /// Completes the open batch and returns all batches in order.
    pub(super) fn drain(&mut self, codecs: &dyn Codecs) -> Vec<CompletedBatch> {
        self.complete(codecs);
        self.drain_at = None;
        core::mem::take(&mut self.completed)
    }

    fn complete(&mut self, codecs: &dyn Codecs) {
        let Some(open) = self.open.take() else { return };
        let options = BatchOptions {
            base_offset: open.base_offset,
            leader_epoch: self.epoch,
            ..BatchOptions::default()
        };
        let last_offset = open.base_offset + i64::from(open.builder.count()) - 1;
        let bytes = open
            .builder
            .finish(codecs, &options)
            .expect("an uncompressed batch within the size limit can be built");
        self.completed.push(CompletedBatch {
            base_offset: open.base_offset,
            last_offset,
            append_time: open.append_time,
            bytes,
            records: open.records,
        });
    }
}
