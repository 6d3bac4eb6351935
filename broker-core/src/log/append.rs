//! Appends. A leader validates batches and assigns offsets and epochs; a follower writes them unchanged.

use bytes::Bytes;
use wire::batch::{BatchError, BatchHeader, Batches};
use wire::records::AbortedTxn;
use wire::sans_io::Now;
use wire::{Codecs, Rope};

use super::batch::{BatchMeta, BatchMetas};
use super::producer::{CompletedTxn, Duplicate, ProducerBatch, ProducerError, Verification};
use super::segment::{RollParams, Segment, disk_error_at};
use super::tail::TailBatch;
use super::validate::{Pieces, Validated, Validator};
use super::{AppendError, AppendInfo, Log, LogError, Origin, TimestampType};
use crate::disk::Disk;
use crate::event::BatchMarks;
use crate::mutant::Mutant;

/// Parameters of an append by the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderAppendParams {
    pub leader_epoch: i32,
    pub origin: Origin,
    /// Verification status of the transaction that the batches belong to.
    pub verification: Verification,
    /// For markers, the coordinator's transaction version, which determines when a marker counts as late.
    pub transaction_version: i8,
}

impl Log {
    /// Appends as the partition's leader, without transaction verification.
    pub fn append_as_leader(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        records: &Rope,
        leader_epoch: i32,
        origin: Origin,
    ) -> Result<AppendInfo, AppendError> {
        let params = LeaderAppendParams {
            leader_epoch,
            origin,
            verification: Verification::Off,
            transaction_version: 0,
        };
        self.append_as_leader_with(now, disk, codecs, records, &params)
    }

    /// Appends as the partition's leader: validates, assigns offsets, stamps the leader epoch.
    ///
    /// A client's records must be exactly one batch of format 2 with base offset 0. As in Kafka, a trailing
    /// partial batch is ignored, but it is an error if no complete batch precedes it.
    pub fn append_as_leader_with(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        records: &Rope,
        params: &LeaderAppendParams,
    ) -> Result<AppendInfo, AppendError> {
        let LeaderAppendParams { leader_epoch, origin, .. } = *params;
        let (mut pieces, mut metas) = (Pieces::new(), BatchMetas::new());
        let validator =
            Validator { log: self, config: &self.config, codecs, now_ms: now.wall_ms, leader_epoch, origin };
        let mut duplicate = None;
        self.for_each_batch(records, |header, batch| {
            let next = metas.last().map_or(self.next_offset, |last| last.last_offset + 1);
            self.check_leader_batch(header, leader_epoch, origin, !metas.is_empty())?;
            header.check_crc(batch, codecs).map_err(|_| self.crc_error(header))?;
            let Validated { size, count, max_timestamp, crc } =
                validator.validate(header, batch, next, &mut pieces)?;
            self.check_size(size)?;
            let producer = ProducerBatch::read(header, batch);
            duplicate = self.check_producer(producer.as_ref(), params, next)?;
            let count = if origin == Origin::Client { count } else { header.last_offset_delta + 1 };
            let (last_offset, size) = (next + i64::from(count) - 1, size as u32);
            metas.push(BatchMeta {
                base_offset: next,
                last_offset,
                size,
                leader_epoch,
                max_timestamp,
                crc,
                producer,
            });
            Ok(duplicate.is_none())
        })?;
        if let Some(duplicate) = duplicate {
            disk.await_writes(&self.dir);
            return Ok(self.duplicate_append_info(duplicate));
        }
        if metas.is_empty() && origin == Origin::Client {
            return Err(invalid("Record batch has no batches at all".into()));
        }
        let log_append_time = match self.config.timestamp_type {
            TimestampType::LogAppendTime => now.wall_ms,
            TimestampType::CreateTime => -1,
        };
        self.check_fits_segment(&metas)?;
        self.write(now, disk, codecs, &pieces, &metas, log_append_time)
    }

    /// Calls `visit` for each complete batch until it returns false.
    #[inline(always)]
    fn for_each_batch(
        &self,
        records: &Rope,
        mut visit: impl FnMut(&BatchHeader, &Rope) -> Result<bool, AppendError>,
    ) -> Result<(), AppendError> {
        if let Some(header) = BatchHeader::parse_single(records) {
            return visit(&header, records).map(drop);
        }
        for batch in Batches::new(records) {
            let batch = batch.map_err(|error| self.framing_error(error))?;
            if !visit(&batch.header, &batch.bytes)? {
                break;
            }
        }
        Ok(())
    }

    /// Checks a batch against its producer's state. Returns the earlier append if it is a duplicate of a
    /// client's batch.
    #[inline]
    fn check_producer(
        &self,
        batch: Option<&ProducerBatch>,
        params: &LeaderAppendParams,
        offset: i64,
    ) -> Result<Option<Duplicate>, AppendError> {
        let Some(batch) = batch else { return Ok(None) };
        let checked = match params.origin {
            Origin::Client => self.producers.check(batch, params.verification),
            Origin::Coordinator => {
                let version = params.transaction_version;
                self.producers.check_coordinator_batch(batch, params.verification, version).map(|()| None)
            }
            Origin::RaftLeader => Ok(None),
        };
        checked.map_err(|error| self.producer_error(error, batch, params, offset))
    }

    #[cold]
    #[inline(never)]
    fn producer_error(
        &self,
        error: ProducerError,
        batch: &ProducerBatch,
        params: &LeaderAppendParams,
        offset: i64,
    ) -> AppendError {
        let ProducerBatch { id, epoch, first_sequence, .. } = batch;
        let log = self.name();
        let out_of_order = |message| AppendError::OutOfOrderSequence { message };
        match error {
            ProducerError::StaleEpoch { known } => {
                let comparison = if batch.control && params.transaction_version >= 2 { "<=" } else { "<" };
                let version = params.transaction_version;
                AppendError::InvalidProducerEpoch {
                    message: alloc::format!(
                        "Epoch of producer {id} at offset {offset} in {log} is {epoch}, which is {comparison} the last seen epoch {known} (TV{version})"
                    ),
                }
            }
            ProducerError::OutOfOrder { last } => out_of_order(alloc::format!(
                "Out of order sequence number for producer {id} at offset {offset} in partition {log}: {first_sequence} (incoming seq. number), {last} (current end sequence number)"
            )),
            ProducerError::NewEpochNotAtZero { known } => out_of_order(alloc::format!(
                "Invalid sequence number for new epoch of producer {id} at offset {offset} in partition {log}: {epoch} (request epoch), {first_sequence} (seq. number), {known} (current producer epoch)"
            )),
            ProducerError::UnknownProducerNotAtZero => out_of_order(alloc::format!(
                "Invalid sequence number for producer {id} at offset {offset} in partition {log}: {first_sequence} (incoming seq. number). Expected sequence 0 for transactions v2 idempotent producer with no existing state."
            )),
            ProducerError::EarlierBatchPending { lowest } => out_of_order(alloc::format!(
                "Out of order sequence number for producer {id} at offset {offset} in partition {log}: {first_sequence} (incoming seq. number), {lowest} (earliest seen sequence)"
            )),
            ProducerError::Unverified => AppendError::InvalidTxnState {
                message: "Record was not part of an ongoing transaction".into(),
            },
            ProducerError::NotTransactional => AppendError::InvalidTxnState {
                message: alloc::format!(
                    "Expected transactional write from producer {id} at offset {offset} in partition {log}"
                ),
            },
            ProducerError::StaleCoordinator { known } => {
                let epoch = batch.marker.map_or(-1, |marker| marker.coordinator_epoch);
                AppendError::CoordinatorFenced {
                    message: alloc::format!(
                        "Invalid coordinator epoch for producerId {id} at offset {offset} in partition {log}: {epoch} (zombie), {known} (current)"
                    ),
                }
            }
        }
    }

    /// Returns the result of the original append for a duplicate batch.
    fn duplicate_append_info(&self, duplicate: Duplicate) -> AppendInfo {
        let log_append_time = match self.config.timestamp_type {
            TimestampType::LogAppendTime => duplicate.timestamp,
            TimestampType::CreateTime => -1,
        };
        AppendInfo {
            base_offset: duplicate.first_offset,
            last_offset: duplicate.last_offset,
            max_timestamp: duplicate.timestamp,
            log_append_time,
            ..self.empty_append_info()
        }
    }

    fn check_leader_batch(
        &self,
        header: &BatchHeader,
        leader_epoch: i32,
        origin: Origin,
        has_previous: bool,
    ) -> Result<(), AppendError> {
        match origin {
            Origin::Client if header.base_offset != 0 => {
                return Err(invalid(alloc::format!(
                    "The baseOffset of the record batch in the append to {} should be 0, but it is {}",
                    self.name(),
                    header.base_offset
                )));
            }
            Origin::Client if has_previous => {
                return Err(invalid("Compressed outer record has more than one batch".into()));
            }
            Origin::RaftLeader if header.partition_leader_epoch != leader_epoch => {
                return Err(invalid("Append from Raft leader did not set the batch epoch correctly".into()));
            }
            _ => {}
        }
        if header.last_offset_delta < 0 && origin != Origin::Client {
            return Err(invalid(alloc::format!(
                "Batch has an invalid offset range: [{}, {}] in topic partition {}",
                header.base_offset,
                header.last_offset(),
                self.name()
            )));
        }
        self.check_size(header.size_in_bytes())
    }

    /// Checks that a leader's append fits into one segment.
    ///
    /// Kafka also applies this check to followers, which then mark the partition as failed. A follower's
    /// append can only be too large if segments are smaller than a fetch (`internal.segment.bytes`): delete
    /// horizons make each marker in a cleaned segment three bytes longer, which can push the segment over the
    /// limit. Here the follower accepts the leader's data unchanged.
    fn check_fits_segment(&self, metas: &[BatchMeta]) -> Result<(), AppendError> {
        let size: usize = metas.iter().map(|b| b.size as usize).sum();
        let limit = self.config.segment_bytes as usize;
        if size > limit {
            return Err(AppendError::RecordListTooLarge { log: self.name().into(), size, limit });
        }
        Ok(())
    }

    fn check_size(&self, size: usize) -> Result<(), AppendError> {
        let limit = self.config.max_message_bytes as usize;
        if size > limit {
            return Err(AppendError::MessageTooLarge { log: self.name().into(), size, limit });
        }
        Ok(())
    }

    /// Appends batches from the leader with their offsets unchanged. Stops at the first batch with an epoch
    /// above `leader_epoch` (KAFKA-18723). A trailing partial batch is dropped.
    pub fn append_as_follower(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        records: &Rope,
        leader_epoch: i32,
    ) -> Result<AppendInfo, AppendError> {
        if let Some(header) = BatchHeader::parse_single(records)
            && header.partition_leader_epoch <= leader_epoch
        {
            let meta = self.check_follower_batch(&header, records, self.next_offset, codecs)?;
            return self.write(now, disk, codecs, records.pieces(), &[meta], -1);
        }
        let (mut metas, mut bytes) = (BatchMetas::new(), 0);
        for batch in Batches::new(records) {
            let batch = batch.map_err(|error| self.framing_error(error))?;
            if batch.header.partition_leader_epoch > leader_epoch {
                break;
            }
            let next = metas.last().map_or(self.next_offset, |last| last.last_offset + 1);
            metas.push(self.check_follower_batch(&batch.header, &batch.bytes, next, codecs)?);
            bytes += batch.bytes.len();
        }
        if bytes == records.len() {
            return self.write(now, disk, codecs, records.pieces(), &metas, -1);
        }
        let complete = records.slice(0, bytes);
        self.write(now, disk, codecs, complete.pieces(), &metas, -1)
    }

    /// Validates a batch from the leader. Its base offset must be at least `next`.
    #[inline(always)]
    fn check_follower_batch(
        &self,
        header: &BatchHeader,
        batch: &Rope,
        next: i64,
        codecs: &dyn Codecs,
    ) -> Result<BatchMeta, AppendError> {
        header.check_crc(batch, codecs).map_err(|_| self.crc_error(header))?;
        let mut meta = BatchMeta::from(header);
        if header.is_control() {
            meta.producer = ProducerBatch::read(header, batch);
        }
        if meta.base_offset < next || header.last_offset_delta < 0 || meta.last_offset < meta.base_offset {
            return Err(AppendError::UnexpectedOffset {
                log: self.name().into(),
                first_offset: meta.base_offset,
                log_end_offset: next,
            });
        }
        Ok(meta)
    }

    #[cold]
    #[inline(never)]
    fn crc_error(&self, header: &BatchHeader) -> AppendError {
        let message = alloc::format!(
            "Record is corrupt (stored crc = {}) in topic partition {}.",
            header.crc,
            self.name()
        );
        AppendError::Corrupt { message }
    }

    /// Converts a framing error. Kafka treats old formats as invalid records and everything else as corrupt.
    #[cold]
    #[inline(never)]
    fn framing_error(&self, error: BatchError) -> AppendError {
        let message = alloc::format!("{error} in topic partition {}.", self.name());
        match error {
            BatchError::OldMagic(_) => invalid(message),
            _ => AppendError::Corrupt { message },
        }
    }

    /// Writes validated batches. Rolls the segment if needed, records new leader epochs, and flushes
    /// according to `flush.messages`.
    fn write(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        pieces: &[Bytes],
        metas: &[BatchMeta],
        log_append_time: i64,
    ) -> Result<AppendInfo, AppendError> {
        match metas {
            // Specialized for a single batch so that the compiler removes the loops.
            [one] => self.write_all(now, disk, codecs, pieces, core::slice::from_ref(one), log_append_time),
            _ => self.write_all(now, disk, codecs, pieces, metas, log_append_time),
        }
    }

    #[inline(always)]
    fn write_all(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        pieces: &[Bytes],
        metas: &[BatchMeta],
        log_append_time: i64,
    ) -> Result<AppendInfo, AppendError> {
        let (Some(first), Some(last)) = (metas.first(), metas.last()) else {
            return Ok(self.empty_append_info());
        };
        let (mut bytes, mut max_timestamp) = (0, i64::MIN);
        for meta in metas {
            bytes += meta.size as usize;
            max_timestamp = max_timestamp.max(meta.max_timestamp);
            if meta.leader_epoch >= 0 && self.epochs.latest().is_none_or(|e| e.epoch != meta.leader_epoch) {
                self.assign_epoch(disk, meta.leader_epoch, meta.base_offset);
            }
        }
        let params = RollParams { now_ms: now.wall_ms, bytes, max_timestamp, last_offset: last.last_offset };
        let rolled = self.maybe_roll(now, disk, codecs, &params, first.base_offset)?;
        let config = &self.config;
        let segment = self.segments.last_mut().expect("a log has at least one segment");
        let mut position = segment.size;
        segment.append(disk, config, now.wall_ms, pieces, metas).map_err(AppendError::Disk)?;
        for batch in metas {
            self.tail.push(TailBatch::new(segment.base, position, batch));
            position += batch.size;
        }
        for meta in metas {
            if let Some(producer) = &meta.producer
                && let Some(completed) =
                    self.producers.on_append(producer, meta.base_offset, meta.last_offset)
            {
                self.index_aborted(disk, &completed).map_err(AppendError::Disk)?;
            }
        }
        self.producers.end_offset = last.last_offset + 1;
        let marks = match metas {
            [one] => BatchMarks::inline([one.mark()]),
            _ => metas.iter().map(BatchMeta::mark).collect(),
        };
        self.next_offset = last.last_offset + 1;
        if self.next_offset - self.recovery_point >= self.config.flush_messages {
            self.flush(now, disk);
        }
        self.check_invariants();
        Ok(AppendInfo {
            base_offset: first.base_offset,
            last_offset: last.last_offset,
            max_timestamp,
            log_append_time,
            log_start_offset: self.log_start_offset,
            bytes,
            rolled,
            marks,
        })
    }

    /// Adds an aborted transaction to the index of the segment that contains its marker.
    #[inline(never)]
    pub(super) fn index_aborted(
        &mut self,
        disk: &mut dyn Disk,
        completed: &CompletedTxn,
    ) -> Result<(), crate::disk::DiskError> {
        if completed.commit || self.config.mutants.has(Mutant::AbortedTransactionNotIndexed) {
            return Ok(());
        }
        let CompletedTxn { producer_id, first_offset, last_offset, last_stable_offset, .. } = *completed;
        let txn = AbortedTxn { producer_id, first_offset, last_offset, last_stable_offset };
        let index = self.segment_of(last_offset);
        let segment = &mut self.segments[index];
        segment.txns.append(disk, &self.dir, segment.base, txn)
    }

    fn empty_append_info(&self) -> AppendInfo {
        AppendInfo {
            base_offset: self.next_offset,
            last_offset: self.next_offset - 1,
            max_timestamp: -1,
            log_append_time: -1,
            log_start_offset: self.log_start_offset,
            bytes: 0,
            rolled: false,
            marks: BatchMarks::new(),
        }
    }

    #[inline(always)]
    fn maybe_roll(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        params: &RollParams,
        first_offset: i64,
    ) -> Result<bool, AppendError> {
        let config = &self.config;
        let active = self.segments.last_mut().expect("a log has at least one segment");
        if !active.should_roll(disk, config, params).map_err(AppendError::Disk)? {
            return Ok(false);
        }
        // Compaction on the leader leaves gaps in a follower's appends. Segments stay contiguous anyway, so
        // that recovery can detect a missing segment. Kafka starts the new segment after the gap.
        let contiguous = params.last_offset - self.next_offset <= i64::from(i32::MAX);
        let base = if contiguous { self.next_offset } else { first_offset };
        self.roll(now, disk, codecs, base).map_err(|error| match error {
            LogError::Disk { error, .. } => AppendError::Disk(error),
            LogError::Malformed { .. } | LogError::CorruptEnd { .. } => {
                AppendError::Disk(crate::disk::DiskError::Io)
            }
        })?;
        Ok(true)
    }

    /// Starts a new segment and flushes the old ones. The recovery point advances once they are durable.
    #[cold]
    #[inline(never)]
    pub(super) fn roll(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        base: i64,
    ) -> Result<(), LogError> {
        let base = base.max(self.next_offset);
        if self.active().base == base {
            // The segment is empty and only its indexes are full, so reuse it.
            assert_eq!(
                self.active().size,
                0,
                "{}: rolled to the base offset of a non-empty segment",
                self.dir
            );
            let path = super::segment::path(&self.dir, base, "index");
            return self.active_mut().clear_indexes(disk).map_err(disk_error_at(&path));
        }
        let path = super::segment::path(&self.dir, self.active().base, "timeindex");
        self.active_mut().become_inactive(disk).map_err(disk_error_at(&path))?;
        // Remove files that a crash may have left under this name. They are not part of the open log.
        for ext in ["log", "index", "timeindex", "txnindex"] {
            super::remove_if_exists(disk, &super::segment::path(&self.dir, base, ext))?;
        }
        self.segments.push(Segment::open(disk, &self.dir, base, &self.config, now)?);
        self.flusher.names_dirty = true;
        self.producers.end_offset = self.producers.end_offset.max(base);
        self.take_producer_snapshot(disk, codecs);
        let old = self.segments.len() - 1;
        self.flush_up_to(now, disk, base.min(self.next_offset), old);
        Ok(())
    }
}

#[cold]
#[inline(never)]
fn invalid(message: alloc::string::String) -> AppendError {
    AppendError::InvalidRecord { message, record_errors: alloc::vec::Vec::new() }
}
