//! Opening a log: Kafka's `LogLoader`.
//!
//! After a clean shutdown the files are trusted. Otherwise the segment that contains the recovery point and
//! all later ones are read batch by batch and their indexes are rebuilt. The log is truncated at the first
//! invalid batch, and later segments are removed. Data below the recovery point was synced and is not read
//! again.
//!
//! It differs from Kafka where Kafka can lose committed messages, as docs/kafka-bugs.md shows. Leader epochs
//! that contradict the recovered batches are corrected. The log is truncated at a batch whose offset goes
//! backwards. And the last segment is recovered even after a clean shutdown if it ends in a partial batch or
//! its indexes point past its end.
//!
//! Kafka also accepts any gap between two segments. Here the log is truncated at a gap that compaction cannot
//! explain, since a follower would never fetch the missing records again. [`Compaction`] determines which
//! gaps are accepted.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;
use wire::batch::{BatchError, BatchHeader, HeaderIter};
use wire::sans_io::Now;
use wire::{Codecs, Rope};

use super::batch::BatchMeta;
use super::epoch_cache::EpochCache;
use super::flush::Flusher;
use super::producer::ProducerStateManager;
use super::segment::{Segment, disk_error_at, path};
use super::tail::{Tail, TailBatch};
use super::{LoadState, Log, LogConfig, LogError, ReadError, RecoveryInfo, checkpoint, remove_if_exists};
use crate::disk::{Disk, DiskError};
use crate::mutant::Mutant;

/// Size of a pre-0.11 record without its key and value (`LegacyRecord.RECORD_OVERHEAD_V0`).
const LEGACY_RECORD_OVERHEAD: i32 = 14;
/// Position of the size field in a batch of any format.
const SIZE_OFFSET: u32 = 8;
/// Kafka takes a rest of up to this many bytes for the end of a segment (`Records.HEADER_SIZE_UP_TO_MAGIC`).
const HEADER_SIZE_UP_TO_MAGIC: u32 = 17;

/// Parses the base offset from a file name, for example 42 from `00000000000000000042.log.swap`.
fn parse_base_offset(name: &str) -> Option<i64> {
    let (digits, rest) = name.split_at_checked(20)?;
    if !rest.starts_with('.') || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok()
}

/// Compaction history of a log, independent of its current `cleanup.policy`.
///
/// A power loss can destroy the tail of a segment and leave the next one intact. On disk this looks the same
/// as a gap left by the cleaner or by a follower of a compacted log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Compaction {
    /// The topic was compacted earlier, or its settings are unknown: no record is removed because of a gap.
    pub possible: bool,
    /// Every gap that ends at or below this offset is accepted.
    pub up_to: i64,
}

impl Log {
    /// Opens the log in `dir` (for example `data/purchases-0`). Creates it if it is missing, and recovers it
    /// after an unclean shutdown.
    pub fn open(
        dir: &str,
        config: LogConfig,
        state: LoadState,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<(Log, RecoveryInfo), LogError> {
        Log::open_with(dir, config, state, Compaction::default(), now, disk, codecs)
    }

    /// Like [`Log::open`], for a log whose compaction history may explain gaps.
    pub(crate) fn open_with(
        dir: &str,
        config: LogConfig,
        state: LoadState,
        compaction: Compaction,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<(Log, RecoveryInfo), LogError> {
        let created = !disk.exists(dir);
        if created {
            disk.mkdir(dir).map_err(disk_error_at(dir))?;
        }
        let mut loader = Loader {
            dir,
            config: &config,
            state,
            compaction: Compaction { possible: compaction.possible || config.compact, ..compaction },
            now,
            disk,
            codecs,
            recovered: RecoveryInfo { created, ..RecoveryInfo::default() },
            // Most logs have one segment, and a first push would reserve four.
            segments: Vec::with_capacity(1),
            epochs: EpochCache::default(),
            epochs_changed: false,
            unindexed: None,
            unexplained_gap: None,
        };
        loader.remove_leftovers()?;
        loader.epochs = loader.read_epochs()?;
        loader.open_segments()?;
        if !state.clean {
            loader.recover()?;
        }
        let end = loader.end()?;
        let Loader { segments, epochs, epochs_changed, recovered, unindexed, unexplained_gap, .. } = loader;

        let log_start_offset = state.log_start_offset.max(segments[0].base);
        let mut log = Log {
            dir: dir.into(),
            segments,
            next_offset: end.next_offset,
            log_start_offset,
            high_watermark: log_start_offset,
            recovery_point: if state.clean {
                end.next_offset
            } else {
                state.recovery_point.min(end.next_offset)
            },
            epochs,
            tail: end.tail,
            producers: ProducerStateManager::new(config.mutants),
            flusher: Flusher::new(now.mono, created, created || !state.clean),
            deletions: VecDeque::new(),
            cleaned_to: None,
            cleaner_pass: None,
            unexplained_gap,
            config,
        };
        let changed =
            log.epochs.truncate_from_end(end.next_offset) | log.epochs.truncate_from_start(log_start_offset);
        log.checkpoint_truncated_epochs(disk, changed || epochs_changed);
        log.update_high_watermark(state.high_watermark);
        log.reload_producers(disk, codecs, unindexed)?;
        // Kafka always starts from a snapshot at the log end. After a crash, its recovery has just written that.
        log.producers.forget_older_batches();
        if log.config.mutants.has(Mutant::ProducerStateLost) {
            log.producers.clear(end.next_offset);
        }
        log.check_invariants();
        Ok((log, recovered))
    }
}

/// The log end offset and the last batches of a log.
struct LogEnd {
    next_offset: i64,
    tail: Tail,
}

/// End of the valid part of a segment.
struct SegmentEnd {
    next_offset: i64,
    /// Largest leader epoch in the valid part.
    epoch: i32,
    /// True if the valid part is followed by an invalid batch.
    invalid: bool,
}

struct Loader<'a> {
    dir: &'a str,
    config: &'a LogConfig,
    state: LoadState,
    compaction: Compaction,
    now: Now,
    disk: &'a mut dyn Disk,
    codecs: &'a dyn Codecs,
    recovered: RecoveryInfo,
    segments: Vec<Segment>,
    epochs: EpochCache,
    epochs_changed: bool,
    /// Base offset of the first segment whose indexes were cleared. Its transaction index must be rebuilt.
    unindexed: Option<i64>,
    unexplained_gap: Option<i64>,
}

impl Loader<'_> {
    fn full_path(&self, name: &str) -> String {
        [self.dir, "/", name].concat()
    }

    fn remove(&mut self, name: &str) -> Result<(), LogError> {
        let path = self.full_path(name);
        remove_if_exists(self.disk, &path)
    }

    /// Removes leftovers of interrupted deletions and cleaner passes, and completes interrupted swaps.
    fn remove_leftovers(&mut self) -> Result<(), LogError> {
        let names = self.disk.list(self.dir).map_err(disk_error_at(self.dir))?;
        let mut first_cleaned = i64::MAX;
        for name in &names {
            // Snapshots of the metadata log are deleted by the Raft client.
            if name.ends_with(".deleted") && !name.ends_with(".checkpoint.deleted") {
                self.remove(name)?;
            } else if name.ends_with(".cleaned") {
                first_cleaned = first_cleaned.min(parse_base_offset(name).unwrap_or(i64::MAX));
                self.remove(name)?;
            }
        }
        let mut swaps = Vec::new();
        for name in names.iter().filter(|name| name.ends_with(".swap")) {
            match parse_base_offset(name) {
                // Left by a segment split that had not written all of its parts.
                Some(base) if base >= first_cleaned => self.remove(name)?,
                Some(_) => swaps.push(name.as_str()),
                None => {}
            }
        }
        if swaps.is_empty() { Ok(()) } else { self.complete_swaps(&names, &swaps) }
    }

    /// Removes the segments that the `.swap` files cover, then strips the suffix.
    fn complete_swaps(&mut self, names: &[String], swaps: &[&str]) -> Result<(), LogError> {
        let (mut from, mut to) = (i64::MAX, i64::MIN);
        for name in swaps.iter().filter(|name| name.ends_with(".log.swap")) {
            let base = parse_base_offset(name).expect("only names with a base offset are kept");
            from = from.min(base);
            to = to.max(self.swap_end(name, base)?);
        }
        let covered = |name: &&String| {
            !name.ends_with(".swap") && parse_base_offset(name).is_some_and(|base| base >= from && base < to)
        };
        for name in names.iter().filter(covered) {
            self.remove(name)?;
        }
        for name in swaps {
            let path = self.full_path(name);
            let target = path.strip_suffix(".swap").expect("`swaps` contains only names that end in .swap");
            self.disk.rename(&path, target).map_err(disk_error_at(&path))?;
        }
        Ok(())
    }

    /// Returns the offset after the last complete batch of a `.swap` log file.
    fn swap_end(&mut self, name: &str, base: i64) -> Result<i64, LogError> {
        let path = self.full_path(name);
        let bytes = Rope::from(self.disk.read_file(&path).map_err(disk_error_at(&path))?);
        let headers = HeaderIter::new(&bytes).map_while(Result::ok);
        Ok(headers.last().map_or(base, |(_, header)| header.next_offset()))
    }

    fn read_epochs(&mut self) -> Result<EpochCache, LogError> {
        let path = self.full_path(checkpoint::LEADER_EPOCHS);
        match self.disk.read_file(&path) {
            Ok(bytes) => {
                let entries = checkpoint::parse_epochs(&bytes)
                    .map_err(|parse_error| LogError::Malformed { path, reason: parse_error.into() })?;
                Ok(EpochCache::from_entries(entries))
            }
            Err(DiskError::NotFound) => Ok(EpochCache::default()),
            Err(error) => Err(disk_error_at(&path)(error)),
        }
    }

    fn open_segments(&mut self) -> Result<(), LogError> {
        let names = self.disk.list(self.dir).map_err(disk_error_at(self.dir))?;
        let has = |base: i64, ext: &str| names.binary_search(&alloc::format!("{base:020}.{ext}")).is_ok();
        for name in &names {
            let Some(base) = parse_base_offset(name) else { continue };
            let ext = &name[21..];
            if ["index", "timeindex", "txnindex"].contains(&ext) && !has(base, "log") {
                self.remove(name)?;
            } else if ext == "log" {
                let mut segment = Segment::open(self.disk, self.dir, base, self.config, self.now)?;
                if !has(base, "index") || !has(base, "timeindex") && segment.size > 0 {
                    self.recover_segment(&mut segment, -1, i64::MAX)?;
                }
                self.segments.push(segment);
            }
        }
        Ok(())
    }

    /// Recovers every segment from the recovery point on. The first segment that must be truncated becomes
    /// the last one.
    ///
    /// A truncation that was not durable can leave inconsistent segments: one that overlaps the next, or
    /// stale ones after a shortened one. All of this is above the durable part of the log, and a consistent
    /// prefix is kept.
    fn recover(&mut self) -> Result<(), LogError> {
        let mut first =
            self.segments.partition_point(|s| s.base <= self.state.recovery_point).saturating_sub(1);
        if first > 0 && self.overlaps_next(first - 1)? {
            first -= 1;
        }
        if let Some(before) = first.checked_sub(1) {
            // The previous segment may have an unsynced truncation at the recovery point.
            self.segments[before].mark_dirty();
        }
        let mut epoch = -1;
        // The first segment after a gap that only empty segments have followed so far.
        let mut after_gap = None;
        for i in first..self.segments.len() {
            let next_base = self.segments.get(i + 1).map_or(i64::MAX, |next| next.base);
            let mut segment = self.segments[i].clone();
            let end = self.recover_segment(&mut segment, epoch, next_base)?;
            self.segments[i] = segment;
            epoch = end.epoch;
            if self.segments[i].size > 0 {
                after_gap = None;
            }
            let gap =
                end.next_offset < next_base && next_base < i64::MAX && next_base > self.compaction.up_to;
            if end.invalid || gap && !self.compaction.possible {
                self.remove_segments_from(i + 1)?;
                break;
            }
            if gap {
                after_gap.get_or_insert(i + 1);
                if next_base > self.state.log_start_offset {
                    self.unexplained_gap.get_or_insert(end.next_offset);
                }
            }
        }
        // The cleaner retains the last batch that it cleans, and a follower rolls only when it appends. So
        // even in a compacted log, a gap with no record after it means that the tail was lost.
        after_gap.map_or(Ok(()), |first| self.remove_segments_from(first))
    }

    /// Returns true if the last batches of segment `i` reach the base offset of the next segment.
    fn overlaps_next(&mut self, i: usize) -> Result<bool, LogError> {
        let (segment, limit) = (&self.segments[i], self.segments[i + 1].base);
        let start = segment.offsets.last().position;
        match segment.scan(self.disk, start, |header| header.last_offset() >= limit) {
            Ok(found) => Ok(found.is_some()),
            Err(ReadError::Disk(error)) => Err(disk_error_at(&path(self.dir, segment.base, "log"))(error)),
            Err(_) => Ok(true),
        }
    }

    fn remove_segments_from(&mut self, first: usize) -> Result<(), LogError> {
        for segment in self.segments.split_off(first) {
            segment.close(self.disk);
            for ext in Segment::extensions() {
                remove_if_exists(self.disk, &path(self.dir, segment.base, ext))?;
            }
            self.recovered.segments_removed += 1;
        }
        Ok(())
    }

    /// Validates the batches of a segment below `limit`, rebuilds its indexes, reconciles the epoch cache,
    /// and truncates the rest of the file.
    fn recover_segment(
        &mut self,
        segment: &mut Segment,
        epoch: i32,
        limit: i64,
    ) -> Result<SegmentEnd, LogError> {
        let log_path = path(self.dir, segment.base, "log");
        let to_log_error = |error| disk_error_at(&log_path)(error);
        segment.clear_indexes(self.disk).map_err(to_log_error)?;
        self.unindexed = Some(self.unindexed.map_or(segment.base, |first| first.min(segment.base)));
        if self.config.mutants.has(Mutant::RecoveryDropsLastBatch) {
            self.drop_last_batch(segment)?;
        }
        let mut position = 0;
        let mut end = SegmentEnd { next_offset: segment.base, epoch, invalid: false };
        while position < segment.size {
            let Some(header) = self.valid_batch(segment, position, &end)? else {
                end.invalid = true;
                break;
            };
            let batch = BatchMeta::from(&header);
            if batch.last_offset >= limit {
                break;
            }
            // Only compaction removes offsets from within a segment or a batch.
            self.compaction.possible |=
                batch.base_offset > end.next_offset || header.record_count <= header.last_offset_delta;
            segment.index(self.disk, self.config, position, &batch).map_err(to_log_error)?;
            self.epochs_changed |= self.epochs.observe(batch.leader_epoch, batch.base_offset);
            position += batch.size;
            end.next_offset = batch.last_offset + 1;
            end.epoch = end.epoch.max(batch.leader_epoch);
        }
        let truncated = segment.size - position;
        segment.truncate_file(self.disk, position, self.now.wall_ms).map_err(to_log_error)?;
        segment.become_inactive(self.disk).map_err(to_log_error)?;
        segment.reset_index_interval();
        segment.mark_dirty();
        self.recovered.segments_recovered += 1;
        self.recovered.bytes_recovered += u64::from(position) + u64::from(truncated);
        self.recovered.bytes_truncated += u64::from(truncated);
        Ok(end)
    }

    /// Implements the mutant `recovery-drops-last-batch`: drops the last batch of a segment that has more
    /// than one.
    fn drop_last_batch(&mut self, segment: &mut Segment) -> Result<(), LogError> {
        let log_path = path(self.dir, segment.base, "log");
        let to_log_error = |error| disk_error_at(&log_path)(error);
        let (mut last, mut position) = (0, 0);
        while position < segment.size {
            let Ok(header) = segment.header_at(self.disk, position).map_err(to_log_error)? else { break };
            last = position;
            position += BatchMeta::from(&header).size;
        }
        if last > 0 {
            segment.truncate_file(self.disk, last, self.now.wall_ms).map_err(to_log_error)?;
        }
        Ok(())
    }

    /// Returns the header at `position` if the batch is complete, its CRC matches, and its offset and leader
    /// epoch follow `end`.
    fn valid_batch(
        &mut self,
        segment: &Segment,
        position: u32,
        end: &SegmentEnd,
    ) -> Result<Option<BatchHeader>, LogError> {
        let dir = self.dir;
        let log_path = || path(dir, segment.base, "log");
        let failed = |error| disk_error_at(&log_path())(error);
        let header = match segment.header_at(self.disk, position).map_err(failed)? {
            Ok(header) => header,
            // This is a pre-0.11 log rather than a torn batch, so it must not be truncated. The zeros that a
            // power loss leaves in unwritten sectors differ from a format 0 record only in the size field.
            Err(error @ BatchError::OldMagic(_))
                if position == 0
                    && self.size_field(segment, 0).map_err(failed)? >= LEGACY_RECORD_OVERHEAD =>
            {
                return Err(LogError::Malformed { path: log_path(), reason: alloc::format!("{error}") });
            }
            Err(_) => return Ok(None),
        };
        let relative = header.last_offset().saturating_sub(segment.base);
        let epoch = header.partition_leader_epoch;
        if header.base_offset < end.next_offset
            || header.last_offset_delta < 0
            || relative > i64::from(i32::MAX)
            || epoch >= 0 && epoch < end.epoch
        {
            return Ok(None);
        }
        let mut batch = Rope::new();
        let size = header.size_in_bytes();
        self.disk.read(segment.log, u64::from(position), size, &mut batch).map_err(failed)?;
        Ok(header.check_crc(&batch, self.codecs).is_ok().then_some(header))
    }

    /// Reads the size field of the batch at `position`.
    fn size_field(&mut self, segment: &Segment, position: u32) -> Result<i32, DiskError> {
        let mut bytes = [0; 4];
        self.disk.read_at(segment.log, u64::from(position + SIZE_OFFSET), &mut bytes)?;
        Ok(i32::from_be_bytes(bytes))
    }

    /// Fails if the invalid batch at `position` is smaller than any record. Kafka's `FileLogInputStream` then throws
    /// an exception that only recovery catches.
    fn check_size(&mut self, segment: &Segment, position: u32) -> Result<(), LogError> {
        if segment.size.saturating_sub(position) <= HEADER_SIZE_UP_TO_MAGIC {
            return Ok(());
        }

        let path = path(self.dir, segment.base, "log");
        let size = self.size_field(segment, position).map_err(disk_error_at(&path))?;
        if size < LEGACY_RECORD_OVERHEAD {
            Err(LogError::CorruptEnd { path, position, size })
        } else {
            Ok(())
        }
    }

    /// Finds the log end. Creates a segment if there is none, and removes all segments if the log start
    /// offset is past the end.
    fn end(&mut self) -> Result<LogEnd, LogError> {
        if let Some(last) = self.segments.last().cloned() {
            let end = match self.scan_end(&last)? {
                Some(end) => end,
                None => {
                    let mut last = last;
                    self.recover_segment(&mut last, -1, i64::MAX)?;
                    let end =
                        self.scan_end(&last)?.expect("a recovered segment is consistent with its indexes");
                    *self.segments.last_mut().expect("the last segment was cloned above") = last;
                    end
                }
            };
            if end.next_offset >= self.state.log_start_offset {
                return Ok(end);
            }
            self.remove_segments_from(0)?;
            self.epochs_changed |= !self.epochs.entries().is_empty();
            self.epochs.clear();
        }
        let base = self.state.log_start_offset;
        self.segments.push(Segment::open(self.disk, self.dir, base, self.config, self.now)?);
        Ok(LogEnd { next_offset: base, tail: Tail::default() })
    }

    /// Scans the batches after the last index entry. Returns `None` if the last segment's files are
    /// inconsistent.
    fn scan_end(&mut self, last: &Segment) -> Result<Option<LogEnd>, LogError> {
        let mut end = LogEnd { next_offset: last.base, tail: Tail::default() };
        let entry = last.offsets.last();
        let mut position = entry.position;
        let scanned = last.scan(self.disk, position, |header| {
            let batch = BatchMeta::from(header);
            end.tail.push(TailBatch::new(last.base, position, &batch));
            end.next_offset = batch.last_offset.saturating_add(1);
            position += batch.size;
            false
        });
        match scanned {
            Ok(_) => {}
            Err(ReadError::Disk(error)) => {
                return Err(disk_error_at(&path(self.dir, last.base, "log"))(error));
            }
            Err(_) => return self.check_size(last, position).map(|()| None),
        }
        let indexed = entry.offset.max(last.times.last().offset);
        let fits = (last.base..end.next_offset).contains(&indexed) || last.size == 0 && indexed == last.base;
        let relative = end.next_offset - last.base;
        Ok((fits && relative <= i64::from(i32::MAX) + 1).then_some(end))
    }
}
