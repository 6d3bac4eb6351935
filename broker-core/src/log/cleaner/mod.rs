//! Incremental compaction of one log (Kafka's `Cleaner`).
//!
//! A pass first builds an [`OffsetMap`] with the last offset of each key in the dirty section. The map is
//! bounded; records that do not fit are left to the next pass. The pass then copies the segments up to that
//! point, group by group, and drops superseded records. Offsets are preserved. Tombstones and markers of
//! empty transactions are removed after `delete.retention.ms`, based on the delete horizon that the first
//! pass over them wrote into their batch (KIP-534). Records of aborted transactions are removed immediately.
//! The last batch of each producer is retained, even if empty, to preserve its sequence numbers.
//!
//! A group's new segment is written as `.cleaned` files. Once these are durable they are renamed to `.swap`, and once
//! the names are durable the old files are renamed to `.deleted` and the new ones lose their suffix. A crash at any
//! instant leaves the old segments or the new one: opening the log removes `.cleaned` files and completes swaps.
//!
//! Each call of [`Log::clean_step`] reads or writes a bounded number of bytes. Truncation or segment deletion
//! aborts the pass. Unlike in Kafka, the last batch of a group is always retained, even if empty, so that
//! segments stay contiguous and recovery can detect a missing segment.

mod copy;
mod txns;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use wire::batch::{Batch, Batches};
use wire::sans_io::Now;
use wire::sorted::SortedMap;
use wire::{Codecs, Rope};

use super::offset_map::OffsetMap;
use super::segment::{Segment, disk_error_at, path};
use super::{Log, LogError, remove_if_exists};
use crate::disk::{Disk, Ticket};
use crate::mutant::Mutants;
use copy::GroupCopy;
use txns::CleanedTxns;

/// Maximum decompressed size of a batch, equal to the maximum request size.
const DECOMPRESSED_LIMIT: usize = 100 << 20;

/// Minimum size of a record: length, attributes, deltas, and the lengths of key, value and headers.
const MIN_RECORD_SIZE: usize = 7;

/// Resource limits of a cleaner pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanerLimits {
    /// Bytes read per step: `log.cleaner.io.buffer.size`.
    pub step_bytes: usize,
    /// Memory for the offset map: one thread's share of `log.cleaner.dedupe.buffer.size`.
    pub dedupe_bytes: u64,
    /// Maximum load of the offset map, in millionths: `log.cleaner.io.buffer.load.factor`.
    pub load_factor: u64,
}

/// The section of a log that can be cleaned (Kafka's `LogToClean`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanableRange {
    /// First offset that has not been cleaned yet.
    pub first_dirty: i64,
    /// End offset (exclusive) of the cleanable section.
    pub end: i64,
    /// Dirty ratio, in millionths.
    pub ratio: u64,
    /// True if `min.cleanable.dirty.ratio` or `max.compaction.lag.ms` requires a pass.
    pub due: bool,
}

/// Result of one cleaner step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleaningStep {
    /// The step read this number of bytes.
    Progress(usize),
    /// The pass is waiting for its writes to become durable.
    Waiting,
    /// The pass completed.
    Done(CleanerStats),
    /// No pass is running, because truncation or segment deletion aborted it.
    Aborted,
}

/// Result of a completed pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanerStats {
    /// The new first dirty offset.
    pub first_dirty: i64,
    /// Size of the cleaned segments before the pass.
    pub bytes_before: u64,
    /// Size of the cleaned segments after the pass.
    pub bytes_after: u64,
}

/// State of a running cleaner pass.
#[derive(Clone, Debug)]
pub(super) struct CleanerPass {
    step_bytes: usize,
    /// Wall-clock time at the start of the pass: Kafka's `currentTime`.
    now_ms: i64,
    first_dirty: i64,
    /// End offset (exclusive) of the cleanable section.
    limit: i64,
    map: OffsetMap,
    /// Last offset covered by `map`.
    last_mapped: i64,
    txns: CleanedTxns,
    /// Epoch and last offset of each producer.
    last_records: SortedMap<i64, (i16, Option<i64>)>,
    stage: Stage,
    /// Remaining groups, each given as the base offsets of the segments to merge.
    groups: VecDeque<Vec<i64>>,
    /// Syncs that the current stage is waiting for.
    tickets: Vec<Ticket>,
    bytes_before: u64,
    bytes_after: u64,
    mutants: Mutants,
}

#[derive(Clone, Debug)]
enum Stage {
    /// Building the offset map, continuing at this segment and position.
    Mapping {
        base: i64,
        position: u32,
    },
    Copying(Box<GroupCopy>),
    /// Waiting for the `.cleaned` files to become durable.
    Syncing(Box<GroupCopy>),
    /// Waiting for the rename to `.swap` to become durable.
    Swapping(Box<GroupCopy>),
    Idle,
}

impl CleanerPass {
    pub fn on_synced(&mut self, ticket: Ticket) {
        self.tickets.retain(|t| *t != ticket);
    }

    /// Returns true if this is the last batch of its producer.
    fn is_last_batch_of_producer(&self, header: &wire::batch::BatchHeader) -> bool {
        match self.last_records.get(&header.producer_id) {
            Some((_, Some(offset))) => header.last_offset() == *offset,
            Some((epoch, None)) => header.is_control() && header.producer_epoch == *epoch,
            None => false,
        }
    }
}

/// Reads as many complete batches from `position` as fit into `limit` bytes, but at least one.
fn read_batches(
    disk: &mut dyn Disk,
    segment: &Segment,
    dir: &str,
    position: u32,
    limit: usize,
) -> Result<Vec<Batch>, LogError> {
    let log_path = || path(dir, segment.base, "log");
    let corrupt = |reason| LogError::Malformed { path: log_path(), reason };
    let first = segment.header_at(disk, position).map_err(|error| disk_error_at(&log_path())(error))?;
    let first = first.map_err(|error| corrupt(alloc::format!("{error} at {position}")))?;
    let len = limit.max(first.size_in_bytes()).min((segment.size - position) as usize);
    let mut rope = Rope::new();
    disk.read(segment.log, u64::from(position), len, &mut rope)
        .map_err(|error| disk_error_at(&log_path())(error))?;
    let batches: Result<Vec<Batch>, _> = Batches::new(&rope).collect();
    batches.map_err(|error| corrupt(alloc::format!("{error} after position {position}")))
}

impl Log {
    /// Returns the first dirty offset, as stored in `cleaner-offset-checkpoint`, or `None` before the first
    /// pass.
    pub fn cleaned_to(&self) -> Option<i64> {
        self.cleaned_to
    }

    /// Restores the offset from `cleaner-offset-checkpoint`. Called once, after the log is opened.
    pub fn set_cleaned_to(&mut self, offset: Option<i64>) {
        self.cleaned_to = offset;
    }

    /// Returns true if a cleaner pass is running.
    pub fn is_cleaning(&self) -> bool {
        self.cleaner_pass.is_some()
    }

    /// Returns true if a cleaner pass is waiting for a sync.
    pub fn cleaner_awaits_sync(&self) -> bool {
        self.cleaner_pass.as_ref().is_some_and(|pass| !pass.tickets.is_empty())
    }

    /// Returns the cleanable section, or `None` if there is nothing to clean.
    pub fn cleanable_range(
        &mut self,
        now_ms: i64,
        disk: &mut dyn Disk,
    ) -> Result<Option<CleanableRange>, LogError> {
        let first_dirty = self.first_dirty();
        let limit = self.first_uncleanable(first_dirty, now_ms);
        let bytes = |segments: &[Segment]| segments.iter().map(|s| u64::from(s.size)).sum::<u64>();
        let (from, to) = (self.segment_of(first_dirty), self.segment_of(limit));
        let end = self.segments[to].base;
        if end <= first_dirty {
            return Ok(None);
        }
        let cleanable = bytes(&self.segments[from..to]);
        let clean = bytes(&self.segments[..self.segments.partition_point(|s| s.base < first_dirty)]);
        if cleanable == 0 {
            return Ok(None);
        }
        let ratio = cleanable.saturating_mul(1_000_000) / (cleanable + clean);
        let overdue = self.overdue(from, now_ms, disk)?;
        let due = overdue || i64::try_from(ratio).is_ok_and(|ratio| ratio > self.config.min_cleanable_ratio);
        Ok(Some(CleanableRange { first_dirty, end, ratio, due }))
    }

    /// Returns the first dirty offset. A checkpoint outside of the log's range is ignored.
    fn first_dirty(&self) -> i64 {
        let start = self.log_start_offset;
        self.cleaned_to.filter(|to| (start..=self.next_offset).contains(to)).unwrap_or(start)
    }

    /// Returns the first offset that must not be cleaned. Excludes the active segment, offsets from the last
    /// stable offset on, and segments within `min.compaction.lag.ms`.
    fn first_uncleanable(&self, first_dirty: i64, now_ms: i64) -> i64 {
        let limit = self.last_stable_offset().min(self.active().base);
        let lag = self.config.min_compaction_lag_ms;
        if lag <= 0 {
            return limit;
        }
        let from = self.segment_of(first_dirty);
        let closed = &self.segments[from..self.segments.len() - 1];
        let too_recent = closed.iter().find(|s| s.retention_timestamp() > now_ms.saturating_sub(lag));
        too_recent.map_or(limit, |segment| limit.min(segment.base))
    }

    /// Returns true if the oldest dirty data is older than `max.compaction.lag.ms`.
    fn overdue(&mut self, from: usize, now_ms: i64, disk: &mut dyn Disk) -> Result<bool, LogError> {
        let until = now_ms.saturating_sub(self.config.max_compaction_lag_ms.max(0));
        if until <= 0 {
            return Ok(false);
        }
        let closed = self.segments.len() - 1;
        for segment in &mut self.segments[from.min(closed)..closed] {
            let first = segment.first_timestamp(disk).map_err(disk_error_at(&path(
                &self.dir,
                segment.base,
                "log",
            )))?;
            if first.is_some_and(|first| first > 0 && first < until) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Starts a pass over a section returned by [`Log::cleanable_range`].
    pub fn start_cleaning(&mut self, now_ms: i64, range: &CleanableRange, limits: CleanerLimits) {
        assert!(self.cleaner_pass.is_none(), "{}: a cleaner pass is already running", self.dir);
        let base = self.segments[self.segment_of(range.first_dirty)].base;
        // The number of offsets bounds the number of keys.
        let max_keys = u64::try_from(range.end - range.first_dirty).unwrap_or(0);
        self.cleaner_pass = Some(Box::new(CleanerPass {
            step_bytes: limits.step_bytes.max(1),
            now_ms,
            first_dirty: range.first_dirty,
            limit: range.end,
            map: OffsetMap::new(limits.dedupe_bytes, limits.load_factor, max_keys),
            last_mapped: range.first_dirty - 1,
            txns: CleanedTxns::new(self.aborted_transactions(range.first_dirty, range.end)),
            last_records: self.producers.last_records(),
            stage: Stage::Mapping { base, position: 0 },
            groups: VecDeque::new(),
            tickets: Vec::new(),
            bytes_before: 0,
            bytes_after: 0,
            mutants: self.config.mutants,
        }));
    }

    /// Runs the next step of the pass. An error aborts the pass and leaves the log unchanged.
    pub fn clean_step(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<CleaningStep, LogError> {
        let Some(mut pass) = self.cleaner_pass.take() else { return Ok(CleaningStep::Aborted) };
        if !pass.tickets.is_empty() {
            self.cleaner_pass = Some(pass);
            return Ok(CleaningStep::Waiting);
        }
        let step = match core::mem::replace(&mut pass.stage, Stage::Idle) {
            Stage::Mapping { base, position } => self.map_step(&mut pass, base, position, disk, codecs),
            Stage::Copying(copy) => self.copy_step(&mut pass, copy, now, disk, codecs),
            Stage::Syncing(copy) => self.rename_to_swap(&mut pass, copy, disk),
            Stage::Swapping(copy) => self.swap(&mut pass, *copy, now, disk),
            Stage::Idle => unreachable!("a cleaner pass is only idle during a step"),
        };
        match step {
            Ok(CleaningStep::Done(cleaned)) => {
                self.cleaned_to = Some(cleaned.first_dirty);
                self.check_invariants();
                Ok(CleaningStep::Done(cleaned))
            }
            Ok(step) => {
                self.cleaner_pass = Some(pass);
                Ok(step)
            }
            Err(error) => {
                self.discard(&pass.stage, disk)?;
                Err(error)
            }
        }
    }

    /// Adds the keys of the next batches to the offset map. Plans the copy phase when the map is complete.
    fn map_step(
        &mut self,
        pass: &mut CleanerPass,
        base: i64,
        position: u32,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<CleaningStep, LogError> {
        let i = self.segment_of(base);
        let segment = &self.segments[i];
        let mut read = 0;
        if position < segment.size {
            for batch in read_batches(disk, segment, &self.dir, position, pass.step_bytes)? {
                if !pass.map_batch(&batch, codecs, || path(&self.dir, base, "log"))? {
                    self.plan_groups(pass, disk)?;
                    return Ok(CleaningStep::Progress(read));
                }
                read += batch.bytes.len();
            }
            pass.stage = Stage::Mapping { base, position: position + read as u32 };
            return Ok(CleaningStep::Progress(read));
        }
        // Earlier compaction may have left a gap before the next segment.
        let next = self.segments[i + 1].base;
        pass.last_mapped = pass.last_mapped.max(next - 1);
        pass.stage = Stage::Mapping { base: next, position: 0 };
        if next >= pass.limit {
            self.plan_groups(pass, disk)?;
        }
        Ok(CleaningStep::Progress(0))
    }

    /// Groups the segments once the offset map is complete, and starts copying the first group.
    fn plan_groups(&mut self, pass: &mut CleanerPass, disk: &mut dyn Disk) -> Result<(), LogError> {
        let end = pass.last_mapped + 1;
        let count = self.segments.partition_point(|s| s.base < end.min(pass.limit));
        let mut size = 0;
        for i in 0..count {
            let segment = &self.segments[i];
            let fits = pass.groups.back().is_some_and(|group| {
                let offsets = self.segments[i + 1].base - group[0];
                size + u64::from(segment.size) <= u64::from(self.config.segment_bytes)
                    && offsets <= i64::from(i32::MAX)
            });
            match pass.groups.back_mut().filter(|_| fits) {
                Some(group) => group.push(segment.base),
                None => {
                    size = 0;
                    pass.groups.push_back(alloc::vec![segment.base]);
                }
            }
            size += u64::from(segment.size);
            pass.bytes_before += u64::from(segment.size);
        }
        pass.txns = CleanedTxns::new(self.aborted_transactions(self.first_segment_base(), pass.limit));
        self.start_group(pass, disk)
    }

    /// Aborts the running pass and removes files that have not been swapped in.
    pub(crate) fn abort_cleaning(&mut self, disk: &mut dyn Disk) -> Result<(), LogError> {
        match self.cleaner_pass.take() {
            Some(pass) => self.discard(&pass.stage, disk),
            None => Ok(()),
        }
    }

    /// Removes the files of an unfinished group.
    fn discard(&mut self, stage: &Stage, disk: &mut dyn Disk) -> Result<(), LogError> {
        let (Stage::Copying(copy) | Stage::Syncing(copy) | Stage::Swapping(copy)) = stage else {
            return Ok(());
        };
        copy.segment.close(disk);
        for suffix in [".cleaned", ".swap"] {
            for ext in Segment::extensions() {
                let name = alloc::format!("{ext}{suffix}");
                remove_if_exists(disk, &path(&self.dir, copy.segment.base, &name))?;
            }
        }
        self.flusher.names_dirty = true;
        Ok(())
    }
}

impl CleanerPass {
    /// Adds the keys of a batch to the offset map. Returns false, without adding any, if they do not fit.
    fn map_batch(
        &mut self,
        batch: &Batch,
        codecs: &dyn Codecs,
        log_path: impl Fn() -> alloc::string::String,
    ) -> Result<bool, LogError> {
        let header = &batch.header;
        if header.last_offset() < self.first_dirty {
            return Ok(true);
        }
        if header.base_offset >= self.limit {
            return Ok(true);
        }
        if !header.is_control() && !self.txns.on_data_batch(header) && header.record_count > 0 {
            let full = !self.map.has_room(header.record_count as usize);
            if full && !self.map.is_empty() {
                return Ok(false);
            }
            let corrupt = |reason| LogError::Malformed { path: log_path(), reason };
            let records = batch.records(codecs, DECOMPRESSED_LIMIT);
            let records = records.map_err(|error| corrupt(alloc::format!("{error}")))?;
            if full {
                // Map at least one batch, or no pass would ever make progress. The header's record count is
                // capped by the number of records that the batch's bytes can hold.
                self.map
                    .reserve((header.record_count as usize).min(records.bytes().len() / MIN_RECORD_SIZE + 1));
            }
            for record in &records {
                let record = record.map_err(|error| corrupt(alloc::format!("{error}")))?;
                if let Some(key) = record.key.filter(|_| record.offset >= self.first_dirty) {
                    self.map.put(key, record.offset);
                }
            }
        } else if header.is_control() {
            self.txns.on_marker(batch, codecs);
        }
        self.last_mapped = header.last_offset();
        Ok(true)
    }
}
