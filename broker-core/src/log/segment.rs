//! A segment: a file of record batches, its offset index, its time index and its transaction index.

use alloc::string::String;
use core::fmt::Write;

use bytes::Bytes;
use wire::batch::{BatchError, BatchHeader, HEADER_LEN};
use wire::sans_io::Now;

use super::batch::BatchMeta;
use super::index::{OffsetIndex, TimeEntry, TimeIndex};
use super::txn_index::TxnIndex;
use super::{LogConfig, LogError, ReadError};
use crate::disk::{Disk, DiskError, FileId, Ticket};

/// Returns the path of a segment file, for example `DIR/00000000000000000042.log`.
pub(super) fn path(dir: &str, base: i64, ext: &str) -> String {
    let mut path = String::with_capacity(dir.len() + ext.len() + 22);
    path.extend([dir, "/"]);
    // Formatting pads one zero at a time, and a cluster with groups opens hundreds of logs.
    path.push_str(&"0000000000000000000"[base.checked_ilog10().unwrap_or(0) as usize..]);
    write!(path, "{base}.{ext}").expect("writing to a String cannot fail");
    path
}

/// Returns a closure that adds `path` to a disk error.
pub(super) fn disk_error_at(path: &str) -> impl FnOnce(DiskError) -> LogError + '_ {
    move |error| LogError::Disk { path: path.into(), error }
}

/// Returns a jitter below `max` that differs for each segment and replica. A log has no RNG, so this hashes
/// the segment's path and the time, in nanoseconds, at which it was opened.
fn roll_jitter(dir: &str, base: i64, max: i64, now: Now) -> i64 {
    if max <= 0 {
        return 0;
    }
    let bytes = dir.bytes().chain(base.to_le_bytes()).chain(now.mono.0.to_le_bytes());
    // FNV-1a. The high half of the hash is better mixed.
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    (hash >> 32) as i64 % max
}

/// A segment with its files open.
#[derive(Clone, Debug)]
pub(super) struct Segment {
    pub base: i64,
    pub log: FileId,
    pub size: u32,
    pub offsets: OffsetIndex,
    pub times: TimeIndex,
    pub txns: TxnIndex,
    /// Largest timestamp so far and the last offset of its batch. Initialized from the time index.
    pub max_timestamp: TimeEntry,
    /// Largest timestamp of the first batch, once known. Time-based rolling is measured from it.
    first_timestamp: Option<i64>,
    /// Subtracted from `segment.ms` for this segment.
    jitter_ms: i64,
    pub created_ms: i64,
    pub modified_ms: i64,
    bytes_since_index_entry: u32,
    /// True if modified since the last sync started.
    dirty: bool,
}

/// Properties of an append that determine whether the segment rolls first.
pub(super) struct RollParams {
    pub now_ms: i64,
    pub bytes: usize,
    pub max_timestamp: i64,
    pub last_offset: i64,
}

impl Segment {
    /// Opens the segment's files and creates missing ones. The transaction index is created with its first
    /// entry.
    pub fn open(
        disk: &mut dyn Disk,
        dir: &str,
        base: i64,
        config: &LogConfig,
        now: Now,
    ) -> Result<Segment, LogError> {
        let mut segment = Segment::open_with_suffix(disk, dir, base, "", now.wall_ms)?;
        segment.txns = TxnIndex::open(disk, dir, base)?;
        segment.jitter_ms = roll_jitter(dir, base, config.segment_jitter_ms, now);
        Ok(segment)
    }

    /// Like [`Segment::open`], but with `suffix` added to each file name and without a transaction index.
    /// Used for segments that the cleaner writes.
    pub fn open_with_suffix(
        disk: &mut dyn Disk,
        dir: &str,
        base: i64,
        suffix: &str,
        now_ms: i64,
    ) -> Result<Segment, LogError> {
        let path = |dir, base, ext: &str| path(dir, base, ext) + suffix;
        let log_path = path(dir, base, "log");
        let log = disk.open(&log_path, true).map_err(disk_error_at(&log_path))?;
        let len = disk.len(log).map_err(disk_error_at(&log_path))?;
        let size = u32::try_from(len).ok().filter(|&size| size <= i32::MAX as u32).ok_or_else(|| {
            LogError::Malformed {
                path: log_path.clone(),
                reason: alloc::format!("the segment has {len} bytes, which exceeds 2 GiB"),
            }
        })?;
        let index_path = path(dir, base, "index");
        let offsets = OffsetIndex::open(disk, &index_path, base).map_err(disk_error_at(&index_path))?;
        let time_path = path(dir, base, "timeindex");
        let times = TimeIndex::open(disk, &time_path, base).map_err(disk_error_at(&time_path))?;
        Ok(Segment {
            base,
            log,
            size,
            max_timestamp: times.last(),
            offsets,
            times,
            txns: TxnIndex::default(),
            first_timestamp: None,
            jitter_ms: 0,
            created_ms: now_ms,
            modified_ms: now_ms,
            bytes_since_index_entry: 0,
            dirty: false,
        })
    }

    /// Returns the extensions of all files that belong to a segment.
    pub fn extensions() -> [&'static str; 5] {
        ["log", "index", "timeindex", "txnindex", "snapshot"]
    }

    pub fn close(&self, disk: &mut dyn Disk) {
        disk.close(self.log);
        disk.close(self.offsets.file());
        disk.close(self.times.file());
        self.txns.close(disk);
    }

    /// Returns true if a new segment must be started before this append.
    #[inline(always)]
    pub fn should_roll(
        &mut self,
        disk: &mut dyn Disk,
        config: &LogConfig,
        params: &RollParams,
    ) -> Result<bool, DiskError> {
        let limit = u64::from(config.segment_bytes);
        if u64::from(self.size) + params.bytes as u64 > limit {
            return Ok(true);
        }
        if params.last_offset - self.base > i64::from(i32::MAX)
            || self.offsets.is_full(config.segment_index_bytes)
            || self.times.is_full(config.segment_index_bytes)
        {
            return Ok(true);
        }
        if self.size == 0 {
            return Ok(false);
        }
        let waited = self.time_waited(disk, params.now_ms, params.max_timestamp)?;
        Ok(waited > config.segment_ms.saturating_sub(self.jitter_ms))
    }

    #[inline(always)]
    fn time_waited(&mut self, disk: &mut dyn Disk, now_ms: i64, timestamp: i64) -> Result<i64, DiskError> {
        Ok(match self.first_timestamp(disk)? {
            Some(first) if first >= 0 => timestamp.saturating_sub(first),
            _ => now_ms.saturating_sub(self.created_ms),
        })
    }

    /// Returns the largest timestamp of the first batch, or `None` if the segment is empty.
    #[inline]
    pub fn first_timestamp(&mut self, disk: &mut dyn Disk) -> Result<Option<i64>, DiskError> {
        if self.first_timestamp.is_none() && self.size > 0 {
            self.first_timestamp = self.header_at(disk, 0)?.ok().map(|header| header.max_timestamp);
        }
        Ok(self.first_timestamp)
    }

    /// Clears the cached first timestamp. Needed for cleaned segments, which get many batches per append.
    pub fn reset_first_timestamp(&mut self) {
        self.first_timestamp = None;
    }

    /// Appends batches. Adds index entries for each batch that is more than `index.interval.bytes` past the
    /// last entry.
    #[inline(always)]
    pub fn append(
        &mut self,
        disk: &mut dyn Disk,
        config: &LogConfig,
        now_ms: i64,
        pieces: &[Bytes],
        batches: &[BatchMeta],
    ) -> Result<(), DiskError> {
        if self.size == 0 {
            self.first_timestamp = batches.first().map(|b| b.max_timestamp);
        }
        let mut position = self.size;
        self.dirty = true;
        self.modified_ms = now_ms;
        disk.append(self.log, pieces)?;
        for batch in batches {
            self.index(disk, config, position, batch)?;
            position += batch.size;
        }
        self.size = position;
        Ok(())
    }

    /// Updates the largest timestamp and, if an entry is due, appends to both indexes.
    #[inline(always)]
    pub fn index(
        &mut self,
        disk: &mut dyn Disk,
        config: &LogConfig,
        position: u32,
        batch: &BatchMeta,
    ) -> Result<(), DiskError> {
        if batch.max_timestamp > self.max_timestamp.timestamp {
            self.max_timestamp = TimeEntry { timestamp: batch.max_timestamp, offset: batch.last_offset };
        }
        if self.bytes_since_index_entry > config.index_interval_bytes {
            self.offsets.append(disk, batch.last_offset, position)?;
            self.times.maybe_append(disk, self.max_timestamp)?;
            self.bytes_since_index_entry = 0;
        }
        self.bytes_since_index_entry += batch.size;
        Ok(())
    }

    /// Appends the largest timestamp to the time index. Called on roll and on close.
    pub fn become_inactive(&mut self, disk: &mut dyn Disk) -> Result<(), DiskError> {
        self.times.maybe_append(disk, self.max_timestamp)
    }

    /// Reads the header of the batch at `position`, and checks that the file contains the complete batch.
    #[inline(never)]
    pub fn header_at(
        &self,
        disk: &mut dyn Disk,
        position: u32,
    ) -> Result<Result<BatchHeader, BatchError>, DiskError> {
        let left = self.size.saturating_sub(position) as usize;
        if left < HEADER_LEN {
            return Ok(Err(BatchError::Truncated { wanted: HEADER_LEN, left }));
        }
        let mut bytes = [0; HEADER_LEN];
        disk.read_at(self.log, u64::from(position), &mut bytes)?;
        Ok(BatchHeader::parse(&bytes).and_then(|header| match header.size_in_bytes() {
            wanted if wanted > left => Err(BatchError::Truncated { wanted, left }),
            _ => Ok(header),
        }))
    }

    /// Returns the first batch whose last offset is at least `offset`, with its position.
    pub fn find(&self, disk: &mut dyn Disk, offset: i64) -> Result<Option<(u32, BatchHeader)>, ReadError> {
        let start = self.offsets.lookup(disk, offset).map_err(ReadError::Disk)?.position;
        match self.scan(disk, start, |header| header.last_offset() >= offset) {
            // The index entry does not point to a batch. The index is corrupt, but the log may be intact.
            Err(ReadError::Corrupt { .. }) if start > 0 => {
                self.scan(disk, 0, |header| header.last_offset() >= offset)
            }
            found => found,
        }
    }

    /// Returns the first batch from `position` on that satisfies `predicate`.
    pub fn scan(
        &self,
        disk: &mut dyn Disk,
        mut position: u32,
        mut predicate: impl FnMut(&BatchHeader) -> bool,
    ) -> Result<Option<(u32, BatchHeader)>, ReadError> {
        if position > self.size {
            return Err(ReadError::Corrupt { segment_base: self.base, position });
        }
        while position < self.size {
            let header = self
                .header_at(disk, position)
                .map_err(ReadError::Disk)?
                .map_err(|_| ReadError::Corrupt { segment_base: self.base, position })?;
            if predicate(&header) {
                return Ok(Some((position, header)));
            }
            position += header.size_in_bytes() as u32;
        }
        Ok(None)
    }

    /// Removes the batch that contains `offset` and all later ones. Returns the number of bytes removed.
    pub fn truncate_to(&mut self, disk: &mut dyn Disk, offset: i64, now_ms: i64) -> Result<u32, ReadError> {
        let position = match self.find(disk, offset)? {
            Some((position, _)) => position,
            None => self.size,
        };
        self.offsets.truncate_to(disk, offset).map_err(ReadError::Disk)?;
        self.times.truncate_to(disk, offset).map_err(ReadError::Disk)?;
        self.txns.truncate_to(disk, offset).map_err(ReadError::Disk)?;
        let removed = self.size - position;
        self.truncate_file(disk, position, now_ms).map_err(ReadError::Disk)?;
        self.bytes_since_index_entry = 0;
        self.max_timestamp = self.largest_timestamp(disk)?;
        Ok(removed)
    }

    /// Truncates the log file at a byte position.
    pub fn truncate_file(
        &mut self,
        disk: &mut dyn Disk,
        position: u32,
        now_ms: i64,
    ) -> Result<(), DiskError> {
        if position < self.size {
            self.dirty = true;
            self.modified_ms = now_ms;
            disk.truncate(self.log, u64::from(position))?;
            self.size = position;
        }
        if self.size == 0 {
            self.created_ms = now_ms;
            self.first_timestamp = None;
        }
        Ok(())
    }

    /// Computes the largest timestamp from the last time index entry and the batches after it.
    fn largest_timestamp(&self, disk: &mut dyn Disk) -> Result<TimeEntry, ReadError> {
        let mut largest = self.times.last();
        let start = self.offsets.lookup(disk, largest.offset).map_err(ReadError::Disk)?.position;
        self.scan(disk, start, |header| {
            if header.max_timestamp > largest.timestamp {
                largest = TimeEntry { timestamp: header.max_timestamp, offset: header.last_offset() };
            }
            false
        })?;
        Ok(largest)
    }

    /// Empties the indexes before they are rebuilt.
    pub fn clear_indexes(&mut self, disk: &mut dyn Disk) -> Result<(), DiskError> {
        self.offsets.clear(disk)?;
        self.times.clear(disk)?;
        self.txns.clear(disk)?;
        self.max_timestamp = self.times.last();
        self.bytes_since_index_entry = 0;
        Ok(())
    }

    /// Starts a new index interval, as opening a segment does even if its indexes were just rebuilt.
    pub fn reset_index_interval(&mut self) {
        self.bytes_since_index_entry = 0;
    }

    /// Marks all files as needing a sync, since a previous process may have left unsynced writes in the page
    /// cache.
    pub fn mark_dirty(&mut self) {
        self.dirty = true;
        self.offsets.mark_dirty();
        self.times.mark_dirty();
        self.txns.mark_dirty();
    }

    /// Returns the timestamp used for retention: the largest record timestamp, or else the modification time.
    pub fn retention_timestamp(&self) -> i64 {
        if self.max_timestamp.timestamp >= 0 { self.max_timestamp.timestamp } else { self.modified_ms }
    }

    /// Starts a sync of each file that was modified since its last sync.
    pub fn sync(&mut self, disk: &mut dyn Disk, mut issue: impl FnMut(Ticket)) {
        if core::mem::take(&mut self.dirty) {
            issue(disk.sync(self.log));
        }
        if self.offsets.take_dirty() {
            issue(disk.sync(self.offsets.file()));
        }
        if self.times.take_dirty() {
            issue(disk.sync(self.times.file()));
        }
        self.txns.sync(disk, &mut issue);
    }
}
