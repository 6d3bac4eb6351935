//! Copies the retained records of a group of segments into a new segment, and swaps it in.

use alloc::boxed::Box;
use alloc::vec::Vec;
use bytes::Bytes;
use smallvec::SmallVec;
use wire::batch::{
    Attributes, Batch, BatchBuilder, BatchError, BatchHeader, BatchOptions, CRC_FROM, HEADER_LEN,
    LOG_OVERHEAD, NO_TIMESTAMP, Record, TimestampType,
};
use wire::sans_io::Now;
use wire::{Codecs, Compression};

use super::super::batch::BatchMeta;
use super::super::segment::{Segment, disk_error_at, path};
use super::super::txn_index::TxnIndex;
use super::super::{Log, LogError, remove_if_exists};
use super::{CleanerPass, CleanerStats, CleaningStep, DECOMPRESSED_LIMIT, Stage, read_batches};
use crate::disk::{Disk, DiskError};
use crate::mutant::Mutant;

/// State of merging a group of segments into one.
#[derive(Clone, Debug)]
pub(super) struct GroupCopy {
    /// Base offsets of the source segments, ascending.
    group: Vec<i64>,
    /// Index in `group` of the segment being read. `position` is the read position within it.
    index: usize,
    position: u32,
    /// The segment being written.
    pub segment: Segment,
}

/// Extensions of the segment files that the cleaner writes.
const CLEANED_EXTENSIONS: [&str; 4] = ["txnindex", "timeindex", "index", "log"];

impl Log {
    /// Creates the `.cleaned` files for the next group.
    pub(super) fn start_group(
        &mut self,
        pass: &mut CleanerPass,
        disk: &mut dyn Disk,
    ) -> Result<(), LogError> {
        let group = pass.groups.pop_front().expect("the pass has a group left to clean");
        let base = group[0];
        for ext in CLEANED_EXTENSIONS {
            // Remove leftovers of a pass that failed.
            remove_if_exists(disk, &path(&self.dir, base, &alloc::format!("{ext}.cleaned")))?;
        }
        let segment = Segment::open_with_suffix(disk, &self.dir, base, ".cleaned", pass.now_ms)?;
        pass.stage = Stage::Copying(Box::new(GroupCopy { group, index: 0, position: 0, segment }));
        Ok(())
    }

    pub(super) fn copy_step(
        &mut self,
        pass: &mut CleanerPass,
        mut copy: Box<GroupCopy>,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<CleaningStep, LogError> {
        if copy.index == copy.group.len() {
            return self.finish_group(pass, copy, disk);
        }
        let read = self.copy_batches(pass, &mut copy, now, disk, codecs);
        pass.stage = Stage::Copying(copy);
        read.map(CleaningStep::Progress)
    }

    fn copy_batches(
        &mut self,
        pass: &mut CleanerPass,
        copy: &mut GroupCopy,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<usize, LogError> {
        let i = self.segment_of(copy.group[copy.index]);
        let old = &self.segments[i];
        if copy.position == old.size {
            (copy.index, copy.position) = (copy.index + 1, 0);
            return Ok(0);
        }
        let following = &self.segments[i + 1..i + copy.group.len() - copy.index];
        let ends_group = following.iter().all(|segment| segment.size == 0);
        let (mut pieces, mut metas) = (Vec::new(), Vec::new());
        let mut read = 0;
        for batch in read_batches(disk, old, &self.dir, copy.position, pass.step_bytes)? {
            read += batch.bytes.len();
            let last = ends_group && copy.position + read as u32 == old.size;
            let kept = pass.filter_batch(&batch, last, self.config.delete_retention_ms, codecs);
            let kept = kept.map_err(|error| LogError::Malformed {
                path: path(&self.dir, old.base, "log"),
                reason: alloc::format!("{error} in the batch at offset {}", batch.header.base_offset),
            })?;
            let header = match kept {
                BatchRetention::Delete => continue,
                BatchRetention::Unchanged => {
                    pieces.extend(batch.bytes.pieces().iter().cloned());
                    batch.header
                }
                BatchRetention::Rewritten(bytes) => {
                    let header = BatchHeader::parse(&bytes).expect("a rewritten batch has a valid header");
                    pieces.push(bytes);
                    header
                }
            };
            metas.push(BatchMeta::from(&header));
        }
        let log_path = path(&self.dir, copy.segment.base, "log.cleaned");
        if !metas.is_empty() {
            let bytes: u64 = metas.iter().map(|meta| u64::from(meta.size)).sum();
            if u64::from(copy.segment.size) + bytes > i32::MAX as u64 {
                return Err(LogError::Malformed {
                    path: log_path,
                    reason: "the cleaned segment exceeds 2 GiB".into(),
                });
            }
            let written = copy.segment.append(disk, &self.config, now.wall_ms, &pieces, &metas);
            written.map_err(disk_error_at(&log_path))?;
        }
        copy.position += read as u32;
        Ok(read)
    }

    /// Syncs the new segment and its directory after the last batch has been copied.
    fn finish_group(
        &mut self,
        pass: &mut CleanerPass,
        mut copy: Box<GroupCopy>,
        disk: &mut dyn Disk,
    ) -> Result<CleaningStep, LogError> {
        let base = copy.segment.base;
        let time_path = path(&self.dir, base, "timeindex.cleaned");
        copy.segment.become_inactive(disk).map_err(disk_error_at(&time_path))?;
        let txn_path = path(&self.dir, base, "txnindex.cleaned");
        let kept = core::mem::take(&mut pass.txns.retained);
        copy.segment.txns = TxnIndex::write(disk, &txn_path, kept).map_err(disk_error_at(&txn_path))?;
        let last = copy.group.last().expect("a group has at least one segment");
        copy.segment.modified_ms = self.segments[self.segment_of(*last)].modified_ms;
        copy.segment.mark_dirty();
        copy.segment.sync(disk, |ticket| pass.tickets.push(ticket));
        pass.tickets.push(disk.sync_dir(&self.dir));
        self.register_tickets(pass);
        pass.stage = Stage::Syncing(copy);
        Ok(CleaningStep::Waiting)
    }

    fn register_tickets(&mut self, pass: &CleanerPass) {
        for ticket in &pass.tickets {
            self.flusher.track_sync(*ticket);
        }
    }

    /// Renames the durable `.cleaned` files to `.swap`. Once the rename is durable, opening the log would
    /// complete the swap.
    pub(super) fn rename_to_swap(
        &mut self,
        pass: &mut CleanerPass,
        copy: Box<GroupCopy>,
        disk: &mut dyn Disk,
    ) -> Result<CleaningStep, LogError> {
        self.rename_segment_files(copy.segment.base, ".cleaned", ".swap", disk)?;
        pass.tickets.push(disk.sync_dir(&self.dir));
        self.register_tickets(pass);
        pass.stage = Stage::Swapping(copy);
        Ok(CleaningStep::Waiting)
    }

    fn rename_segment_files(
        &self,
        base: i64,
        from: &str,
        to: &str,
        disk: &mut dyn Disk,
    ) -> Result<(), LogError> {
        for ext in CLEANED_EXTENSIONS {
            let old = path(&self.dir, base, &alloc::format!("{ext}{from}"));
            let new = path(&self.dir, base, &alloc::format!("{ext}{to}"));
            match disk.rename(&old, &new) {
                Ok(()) | Err(DiskError::NotFound) => {}
                Err(error) => return Err(disk_error_at(&old)(error)),
            }
        }
        Ok(())
    }

    /// Replaces the old segments with the new one.
    pub(super) fn swap(
        &mut self,
        pass: &mut CleanerPass,
        copy: GroupCopy,
        now: Now,
        disk: &mut dyn Disk,
    ) -> Result<CleaningStep, LogError> {
        let GroupCopy { group, segment, .. } = copy;
        let first = self.segment_of(group[0]);
        pass.bytes_after += u64::from(segment.size);
        let base = segment.base;
        let mut new = segment;
        new.reset_first_timestamp();
        let replaced: Vec<Segment> = self.segments.splice(first..first + group.len(), [new]).collect();
        assert!(
            replaced.iter().map(|s| s.base).eq(group.iter().copied()),
            "{}: the replaced segments differ from the cleaned group",
            self.dir
        );
        self.schedule_deletion(now, disk, &replaced)?;
        self.rename_segment_files(base, ".swap", "", disk)?;
        let ticket = disk.sync_dir(&self.dir);
        self.flusher.track_sync(ticket);
        self.tail.drop_below(self.segments[first + 1].base);
        self.check_invariants();
        if !pass.groups.is_empty() {
            self.start_group(pass, disk)?;
            return Ok(CleaningStep::Progress(0));
        }
        Ok(CleaningStep::Done(CleanerStats {
            first_dirty: pass.last_mapped + 1,
            bytes_before: pass.bytes_before,
            bytes_after: pass.bytes_after,
        }))
    }
}

/// Result of filtering one batch.
enum BatchRetention {
    Delete,
    Unchanged,
    Rewritten(Bytes),
}

impl CleanerPass {
    /// Filters a batch. The last batch of a group (`last`) is always retained, even if it becomes empty.
    fn filter_batch(
        &mut self,
        batch: &Batch,
        last: bool,
        delete_retention_ms: i64,
        codecs: &dyn Codecs,
    ) -> Result<BatchRetention, BatchError> {
        let header = &batch.header;
        let horizon = header.delete_horizon();
        let (without_data, discarded) = if header.is_control() {
            let without_data = self.txns.on_marker(batch, codecs);
            (without_data, without_data && horizon.is_some_and(|at| at <= self.now_ms))
        } else {
            (false, self.txns.on_data_batch(header))
        };
        let keep_empty = last || header.has_producer_id() && self.is_last_batch_of_producer(header);
        let records = batch.records(codecs, DECOMPRESSED_LIMIT)?;
        let (mut kept, mut tombstones) = (0, false);
        if !discarded {
            for record in &records {
                let record = record?;
                if self.should_retain_record(header, &record) {
                    kept += 1;
                    tombstones |= record.value.is_none();
                }
            }
        }
        if kept == 0 {
            return Ok(if keep_empty {
                BatchRetention::Rewritten(empty_batch(header, codecs))
            } else {
                BatchRetention::Delete
            });
        }
        let new_horizon = horizon.is_none() && (tombstones || without_data);
        if kept == header.record_count && !new_horizon {
            return Ok(BatchRetention::Unchanged);
        }
        // A rewritten batch gets a new CRC, which must not mask existing corruption.
        batch.check_crc(codecs)?;
        let horizon =
            if new_horizon { Some(self.now_ms.saturating_add(delete_retention_ms)) } else { horizon };
        let mut builder = match horizon {
            Some(base) => BatchBuilder::with_base_timestamp(batch.bytes.len(), base),
            None => BatchBuilder::with_capacity(batch.bytes.len()),
        };
        for record in &records {
            let record = record?;
            if self.should_retain_record(header, &record) {
                append_record(&mut builder, header, &record);
            }
        }
        builder.finish(codecs, &options(header, horizon)?).map(BatchRetention::Rewritten)
    }

    fn should_retain_record(&self, header: &BatchHeader, record: &Record<'_>) -> bool {
        if header.is_control() || record.offset > self.last_mapped {
            return true;
        }
        let Some(key) = record.key else { return false };
        let expired = || header.delete_horizon().is_some_and(|at| at <= self.now_ms);
        let last = self.map.last_offset(key);
        if self.mutants.has(Mutant::CompactionDropsLastValue) && record.offset == last {
            return false;
        }
        record.offset >= last && (record.value.is_some() || !expired())
    }
}

/// Record headers in the form that `BatchBuilder` accepts.
type HeaderRefs<'h> = SmallVec<(&'h str, Option<&'h [u8]>), 4>;

fn append_record(builder: &mut BatchBuilder, header: &BatchHeader, record: &Record<'_>) {
    let headers: SmallVec<_, 4> = record.headers.collect();
    let headers: HeaderRefs<'_> = headers.iter().map(|h| (&*h.key, h.value)).collect();
    let delta = (record.offset - header.base_offset) as i32;
    builder.append_at(delta, record.timestamp, record.key, record.value, &headers);
}

/// Returns the header fields for a rewritten batch.
fn options(header: &BatchHeader, delete_horizon: Option<i64>) -> Result<BatchOptions, BatchError> {
    Ok(BatchOptions {
        base_offset: header.base_offset,
        leader_epoch: header.partition_leader_epoch,
        compression: header.compression()?,
        level: None,
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        transactional: header.is_transactional(),
        control: header.is_control(),
        log_append_time: (header.timestamp_type() == TimestampType::LogAppendTime)
            .then_some(header.max_timestamp),
        delete_horizon,
        last_offset_delta: Some(header.last_offset_delta),
    })
}

/// Returns the batch without its records. The header still preserves its offsets and sequence numbers.
fn empty_batch(header: &BatchHeader, codecs: &dyn Codecs) -> Bytes {
    let attributes = Attributes::new(
        Compression::None,
        header.timestamp_type(),
        header.is_transactional(),
        header.is_control(),
        false,
    );
    let empty = BatchHeader {
        batch_length: (HEADER_LEN - LOG_OVERHEAD) as i32,
        attributes,
        base_timestamp: NO_TIMESTAMP,
        record_count: 0,
        ..*header
    };
    let crc = codecs.crc32c(0, &empty.to_bytes()[CRC_FROM..]);
    Bytes::copy_from_slice(&BatchHeader { crc, ..empty }.to_bytes())
}
