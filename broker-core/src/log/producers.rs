//! Producer state in the log: snapshots on roll and close, and reloading.

use alloc::vec::Vec;
use wire::{Codecs, Rope};

use super::producer::{
    ActiveProducer, CompletedTxn, ProducerBatch, ProducerStateManager, VerificationGuard, snapshot_offsets,
};
use super::segment::{disk_error_at, path};
use super::{Log, LogError, ReadError};
use crate::disk::Disk;
use wire::records::AbortedTxn;

impl Log {
    /// Removes producers that have been idle for `producer.id.expiration.ms`, and returns their ids.
    pub fn expire_producers(&mut self, now_ms: i64, expiration_ms: i64) -> Vec<i64> {
        self.producers.expire(now_ms, expiration_ms)
    }

    /// Starts verifying a producer's transaction with its coordinator. Returns `None` if it is already open
    /// in this log.
    pub fn start_verification(
        &mut self,
        now_ms: i64,
        producer_id: i64,
        producer_epoch: i16,
        first_sequence: i32,
        supports_epoch_bump: bool,
    ) -> Option<VerificationGuard> {
        self.producers.start_verification(
            now_ms,
            producer_id,
            producer_epoch,
            first_sequence,
            supports_epoch_bump,
        )
    }

    /// Returns all producers with state in this log, ordered by id.
    pub fn active_producers(&self) -> impl Iterator<Item = ActiveProducer> + '_ {
        self.producers.active()
    }

    /// Returns the first offset and producer id of each open transaction, ascending.
    pub fn open_transactions(&self) -> impl Iterator<Item = (i64, i64)> + '_ {
        self.producers.open_transactions()
    }

    /// Returns true if the segment that contains `from`, or a later one, has an abort marker.
    pub fn has_aborted_transactions(&self, from: i64) -> bool {
        self.segments[self.segment_of(from)..].iter().any(|segment| !segment.txns.entries().is_empty())
    }

    /// Returns the aborted transactions that overlap the offsets `from..up_to`.
    pub fn aborted_transactions(&self, from: i64, up_to: i64) -> Vec<AbortedTxn> {
        let mut found = Vec::new();
        for segment in &self.segments[self.segment_of(from)..] {
            if segment.txns.collect(from, up_to, &mut found) {
                break;
            }
        }
        found
    }

    /// Writes a snapshot of the producer state at the log end, unless the latest snapshot is up to date.
    pub(super) fn take_producer_snapshot(&mut self, disk: &mut dyn Disk, codecs: &dyn Codecs) {
        let end_offset = self.producers.end_offset;
        if self.producers.last_snapshot.is_some_and(|last| last >= end_offset) || end_offset == 0 {
            return;
        }
        let ticket = disk.replace(&path(&self.dir, end_offset, "snapshot"), self.producers.snapshot(codecs));
        self.flusher.track_sync(ticket);
        self.producers.last_snapshot = Some(end_offset);
    }

    /// Rebuilds the producer state from the nearest snapshot and the batches after it.
    ///
    /// Segments from `recovered` on have been recovered, which cleared their transaction indexes. These are
    /// rebuilt too.
    pub(super) fn reload_producers(
        &mut self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        recovered: Option<i64>,
    ) -> Result<(), LogError> {
        // A power loss can undo a truncation, so snapshots above the durable part may describe different
        // records.
        let durable = recovered.unwrap_or(i64::MAX);
        self.remove_snapshots_above(disk, self.next_offset.min(durable))?;
        // A snapshot does not record which completed transactions have unreplicated markers, so replay
        // everything above the high watermark. Kafka forgets such transactions and exposes their records as
        // committed.
        let limit = self.high_watermark.min(durable);
        let restored = self.read_snapshot(disk, codecs, limit)?;
        let from = restored.end_offset;
        self.producers.replace_with(restored);
        for i in 0..self.segments.len() {
            // Snapshots are taken at a segment's base offset, or at the log end on close.
            let base = self.segments[i].base;
            if base < from && self.segments.iter().any(|s| s.base > base && s.base <= from) {
                continue;
            }
            let mut position = 0;
            loop {
                let replayed = self.replay_to_next_marker(disk, i, position, from);
                match replayed {
                    Ok(None) => break,
                    Ok(Some((next, completed))) => {
                        position = next;
                        // Most aborted transactions are already indexed.
                        let last = self.segments[i].txns.entries().last().map_or(-1, |txn| txn.last_offset);
                        if let Some(completed) = completed.filter(|c| c.last_offset > last) {
                            let index_path = path(&self.dir, base, "txnindex");
                            self.index_aborted(disk, &completed).map_err(disk_error_at(&index_path))?;
                        }
                    }
                    Err(ReadError::Disk(error)) => {
                        return Err(disk_error_at(&path(&self.dir, base, "log"))(error));
                    }
                    Err(_) => break,
                }
            }
        }
        self.producers.end_offset = self.next_offset;
        self.producers.on_replicated(self.high_watermark);
        Ok(())
    }

    /// Replays a segment's batches from `position` through the first marker. Returns the position after the
    /// marker and the transaction that it completed, or `None` at the end of the segment.
    #[allow(clippy::type_complexity, reason = "the tuple has a single caller")]
    fn replay_to_next_marker(
        &mut self,
        disk: &mut dyn Disk,
        segment: usize,
        position: u32,
        from: i64,
    ) -> Result<Option<(u32, Option<CompletedTxn>)>, ReadError> {
        let (segment, producers) = (&self.segments[segment], &mut self.producers);
        let marker = segment.scan(disk, position, |header| {
            if header.base_offset < from {
                return false;
            }
            match ProducerBatch::from_header(header) {
                None => false,
                Some(batch) if batch.control => true,
                Some(batch) => {
                    producers.on_append(&batch, header.base_offset, header.last_offset());
                    false
                }
            }
        })?;
        let Some((at, header)) = marker else { return Ok(None) };
        let size = header.size_in_bytes();
        let mut bytes = Rope::new();
        disk.read(segment.log, u64::from(at), size, &mut bytes).map_err(ReadError::Disk)?;
        let batch =
            ProducerBatch::read(&header, &bytes).expect("the scan stops only at batches with a producer id");
        let completed = self.producers.on_append(&batch, header.base_offset, header.last_offset());
        Ok(Some((at + size as u32, completed)))
    }

    /// Reads the latest valid snapshot at or below `limit`. Corrupt snapshots are removed, as in Kafka.
    fn read_snapshot(
        &mut self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        limit: i64,
    ) -> Result<ProducerStateManager, LogError> {
        let names = disk.list(&self.dir).map_err(disk_error_at(&self.dir))?;
        for offset in snapshot_offsets(&names).into_iter().filter(|offset| *offset <= limit) {
            let file = path(&self.dir, offset, "snapshot");
            let bytes = disk.read_file(&file).map_err(disk_error_at(&file))?;
            if let Some(producers) = ProducerStateManager::restore(&bytes, offset, codecs) {
                return Ok(producers);
            }
            super::remove_if_exists(disk, &file)?;
        }
        let mut empty = ProducerStateManager::default();
        empty.clear(self.first_segment_base());
        Ok(empty)
    }
}
