//! Truncation of a log's tail where it diverges from the leader, and deletion of old segments by retention.
//!
//! Files of deleted segments are renamed to `.deleted` immediately and removed after `file.delete.delay.ms`,
//! because on a real disk reads may still be in progress.

use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::Codecs;
use wire::sans_io::Now;

use super::producer::snapshot_offset;
use super::segment::{Segment, disk_error_at, path};
use super::{Deletion, Log, LogError, ReadError, TruncationInfo};
use crate::disk::{Disk, DiskError};

/// Reason for deleting segments. Displayed in Kafka's wording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeleteReason {
    /// The segments are below the log start offset.
    #[error("log start offset {0} breach")]
    LogStartOffset(i64),
    /// `retention.ms`.
    #[error("retention time {0}ms breach")]
    Time(i64),
    /// `retention.bytes`.
    #[error("retention size {0} bytes breach")]
    Size(i64),
}

/// Segments that were deleted for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedSegments {
    pub count: usize,
    pub reason: DeleteReason,
}

impl Log {
    /// Removes all records from `offset` on, where the log diverges from the leader's.
    ///
    /// Leader epochs that start at or after the new end are removed even if no records are, since a leader
    /// may have written nothing in its epoch. The recovery point is lowered too, so the caller must rewrite
    /// its checkpoint.
    pub fn truncate_to(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        offset: i64,
    ) -> Result<TruncationInfo, LogError> {
        assert!(offset >= 0, "{}: truncation to negative offset {offset}", self.dir);
        let from = self.next_offset;
        let below_high_watermark = offset < self.high_watermark;
        if offset >= from {
            let changed = self.epochs.truncate_from_end(from);
            self.checkpoint_truncated_epochs(disk, changed);
            return Ok(TruncationInfo { from, to: from, below_high_watermark: false });
        }
        if offset < self.first_segment_base() {
            self.truncate_fully_and_start_at(now, disk, offset)?;
            return Ok(TruncationInfo { from, to: offset, below_high_watermark });
        }
        self.abort_cleaning(disk)?;
        self.cleaned_to = self.cleaned_to.map(|to| to.min(offset));
        let keep = self.segments.partition_point(|s| s.base <= offset);
        self.drop_segments(now, disk, keep..self.segments.len())?;
        let log_path = path(&self.dir, self.active().base, "log");
        self.active_mut()
            .truncate_to(disk, offset, now.wall_ms)
            .map_err(|error| to_log_error(&log_path, error))?;
        self.tail.truncate_to(offset);
        self.next_offset = offset;
        self.recovery_point = self.recovery_point.min(offset);
        self.flusher.on_truncate(offset);
        let changed = self.epochs.truncate_from_end(offset);
        self.checkpoint_truncated_epochs(disk, changed);
        self.log_start_offset = self.log_start_offset.min(offset);
        self.high_watermark = self.high_watermark.min(offset);
        self.reload_producers(disk, codecs, None)?;
        self.check_invariants();
        Ok(TruncationInfo { from, to: offset, below_high_watermark })
    }

    /// Deletes all records and restarts the log at `offset`.
    pub fn truncate_fully_and_start_at(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        offset: i64,
    ) -> Result<(), LogError> {
        assert!(offset >= 0, "{}: restart at negative offset {offset}", self.dir);
        self.abort_cleaning(disk)?;
        self.cleaned_to = self.cleaned_to.map(|to| to.min(offset));
        self.remove_snapshots_above(disk, -1)?;
        self.producers.clear(offset);
        self.drop_segments(now, disk, 0..self.segments.len())?;
        self.segments.push(Segment::open(disk, &self.dir, offset, &self.config, now)?);
        self.flusher.names_dirty = true;
        self.tail.clear();
        self.next_offset = offset;
        self.log_start_offset = offset;
        self.high_watermark = offset;
        self.recovery_point = self.recovery_point.min(offset);
        self.flusher.on_truncate(offset);
        let changed = !self.epochs.entries().is_empty();
        self.epochs.clear();
        self.checkpoint_truncated_epochs(disk, changed);
        self.check_invariants();
        Ok(())
    }

    /// Raises the log start offset (for DeleteRecords, the leader's start offset or a snapshot), at most to
    /// the high watermark. Returns true if it changed. The next [`Log::delete_old_segments`] deletes the
    /// segments below it.
    pub fn increment_log_start_offset(&mut self, disk: &mut dyn Disk, offset: i64) -> bool {
        let offset = offset.min(self.high_watermark);
        if offset <= self.log_start_offset {
            return false;
        }
        self.log_start_offset = offset;
        self.producers.on_replicated(offset);
        let changed = self.epochs.truncate_from_start(offset);
        self.checkpoint_truncated_epochs(disk, changed);
        self.check_invariants();
        true
    }

    /// Deletes segments below the log start offset and, if `cleanup.policy` includes `delete`, segments
    /// beyond `retention.bytes` or `retention.ms`. Never deletes records at or above the high watermark.
    /// Returns the number of deleted segments for each reason.
    pub fn delete_old_segments(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<SmallVec<DeletedSegments, 1>, LogError> {
        let mut deleted = SmallVec::new();
        let mut add = |count, reason| {
            if count > 0 {
                deleted.push(DeletedSegments { count, reason });
            }
        };
        let start = self.log_start_offset;
        let count = self.delete_while(now, disk, codecs, |log, i| {
            log.segments.get(i + 1).is_some_and(|next| next.base <= start)
        })?;
        add(count, DeleteReason::LogStartOffset(start));
        if !self.config.delete {
            return Ok(deleted);
        }
        let retention_bytes = self.config.retention_bytes;
        if let Ok(limit) = u64::try_from(retention_bytes) {
            let mut excess = self.size_bytes().saturating_sub(limit);
            let count = self.delete_while(now, disk, codecs, |log, i| {
                let size = u64::from(log.segments[i].size);
                let delete = excess >= size && excess > 0;
                excess -= if delete { size } else { 0 };
                delete
            })?;
            add(count, DeleteReason::Size(retention_bytes));
        }
        if self.config.retention_ms >= 0 {
            let retention_ms = self.config.retention_ms;
            let count = self.delete_while(now, disk, codecs, |log, i| {
                now.wall_ms.saturating_sub(log.segments[i].retention_timestamp()) > retention_ms
            })?;
            add(count, DeleteReason::Time(retention_ms));
        }
        Ok(deleted)
    }

    /// Deletes the oldest segments while `predicate` holds, and raises the log start offset to the first
    /// remaining segment.
    fn delete_while(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        mut predicate: impl FnMut(&Log, usize) -> bool,
    ) -> Result<usize, LogError> {
        let mut count = 0;
        for i in 0..self.segments.len() {
            let end = self.segments.get(i + 1).map_or(self.next_offset, |next| next.base);
            let empty_last = i + 1 == self.segments.len() && self.segments[i].size == 0;
            if self.high_watermark < end || empty_last || !predicate(self, i) {
                break;
            }
            count = i + 1;
        }
        if count == 0 {
            return Ok(0);
        }
        self.abort_cleaning(disk)?;
        if count == self.segments.len() {
            self.roll(now, disk, codecs, self.next_offset)?;
        }
        let start = self.segments[count].base;
        self.increment_log_start_offset(disk, start);
        self.tail.drop_below(start);
        self.drop_segments(now, disk, 0..count)?;
        self.check_invariants();
        Ok(count)
    }

    /// Closes segments and renames their files to `.deleted`.
    fn drop_segments(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        range: core::ops::Range<usize>,
    ) -> Result<(), LogError> {
        let removed: Vec<Segment> = self.segments.drain(range).collect();
        self.schedule_deletion(now, disk, &removed)
    }

    /// Closes segments that were removed from the log and renames their files to `.deleted`.
    pub(super) fn schedule_deletion(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        removed: &[Segment],
    ) -> Result<(), LogError> {
        let mut paths = Vec::new();
        for segment in removed {
            segment.close(disk);
            for ext in Segment::extensions() {
                let from = path(&self.dir, segment.base, ext);
                let to = path(&self.dir, segment.base, &alloc::format!("{ext}.deleted"));
                match disk.rename(&from, &to) {
                    Ok(()) => paths.push(to),
                    Err(DiskError::NotFound) => {}
                    Err(error) => return Err(disk_error_at(&from)(error)),
                }
            }
        }
        // The recovery point must not advance past these segments until their removal is durable.
        self.flusher.names_dirty = true;
        if !paths.is_empty() {
            let delay = u64::try_from(self.config.file_delete_delay_ms).unwrap_or(0);
            self.deletions.push_back(Deletion { due: now.mono.plus_millis(delay), paths });
        }
        Ok(())
    }

    /// Removes producer snapshots above `offset`, which cover records that the log no longer contains.
    pub(super) fn remove_snapshots_above(
        &mut self,
        disk: &mut dyn Disk,
        offset: i64,
    ) -> Result<(), LogError> {
        for name in disk.list(&self.dir).map_err(disk_error_at(&self.dir))? {
            let snapshot = snapshot_offset(&name);
            if snapshot.is_some_and(|snapshot| snapshot > offset) {
                super::remove_if_exists(disk, &self.file_path(&name))?;
            }
        }
        Ok(())
    }
}

fn to_log_error(path: &str, error: ReadError) -> LogError {
    match error {
        ReadError::Disk(error) => disk_error_at(path)(error),
        error => LogError::Malformed { path: path.into(), reason: alloc::format!("{error}") },
    }
}
