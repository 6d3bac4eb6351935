//! One partition's log in Kafka's file formats: segments, indexes, leader epochs, recovery, flushing.
//!
//! [`Log`] corresponds to Kafka's `UnifiedLog` and `LocalLog`. It appends validated batches, reads them by
//! offset without copying record bytes, truncates where leader epochs diverge, deletes old segments, and
//! recovers the longest valid prefix after a crash. It guarantees that Kafka's own tools can read every file
//! that it writes, and that all records below the recovery point survive a power loss.
//!
//! The behaviour follows Apache Kafka 4.3 (`storage/internals/log`), KIP-101/279/320 for leader epochs and
//! KIP-107 for the log start offset. Files are written through [`Disk`]: appends are synchronous, durability
//! is asynchronous. [`Log::take_tickets`] returns the [`Ticket`](crate::disk::Ticket) of every sync that the
//! log has started, and the log's owner must pass each matching `Input::Synced` to [`Log::on_synced`].
//!
//! For transactions (KIP-98, KIP-890), the log tracks which are open and which were aborted.
//! [`Log::last_stable_offset`] limits what `read_committed` consumers can see.

mod append;
mod batch;
pub mod checkpoint;
mod cleaner;
mod config;
mod dir;
pub mod epoch_cache;
mod error;
mod flush;
mod future;
mod index;
mod loader;
mod offset_map;
mod producer;
mod producers;
mod read;
mod segment;
mod tail;
#[cfg(test)]
mod tests;
mod truncate;
mod txn_index;
mod validate;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use bytes::Bytes;
use wire::sans_io::{Instant, Now};
use wire::{Codecs, Rope};

use crate::disk::{Disk, DiskError};
use crate::event::BatchMarks;
use crate::mutant::Mutant;
use epoch_cache::{EpochCache, EpochEntry};
use flush::Flusher;
use producer::ProducerStateManager;
use segment::{Segment, disk_error_at};
use tail::Tail;

pub use append::LeaderAppendParams;
pub use cleaner::{CleanableRange, CleanerLimits, CleanerStats, CleaningStep};
pub use config::{LogConfig, TargetCompression, TimestampType};
pub use dir::{LogDir, PartitionDir, PartitionDirKind, parse_dir_name};
pub(crate) use dir::{future_name, stray_name};
pub use error::{AppendError, LogError, ReadError, RecordError};
pub(crate) use future::CopyError;
pub(crate) use loader::Compaction;
pub use producer::{ActiveProducer, Verification, VerificationGuard};
pub use truncate::{DeleteReason, DeletedSegments};

/// Source of an append, which determines how it is validated (Kafka's `AppendOrigin`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A producer. All checks apply.
    Client,
    /// A group or transaction coordinator on this node. May append control batches and multiple batches.
    Coordinator,
    /// The leader of the metadata quorum, which builds the batches and sets their epoch itself.
    RaftLeader,
}

/// Checkpointed state needed to open a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadState {
    /// True if the log directory had a clean-shutdown marker.
    pub clean: bool,
    /// From `recovery-point-offset-checkpoint`; 0 if missing.
    pub recovery_point: i64,
    /// From `log-start-offset-checkpoint`; 0 if missing.
    pub log_start_offset: i64,
    /// From `replication-offset-checkpoint`; 0 if missing.
    pub high_watermark: i64,
}

impl LoadState {
    /// State of a log that does not exist yet.
    pub const NEW: LoadState =
        LoadState { clean: true, recovery_point: 0, log_start_offset: 0, high_watermark: 0 };
}

/// Summary of the recovery performed when a log was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecoveryInfo {
    /// True if the directory was created.
    pub created: bool,
    /// Segments whose batches were checked and whose indexes were rebuilt.
    pub segments_recovered: usize,
    /// Size of these segments.
    pub bytes_recovered: u64,
    /// Bytes truncated from the tail of a segment.
    pub bytes_truncated: u64,
    /// Segments removed because an earlier segment was truncated.
    pub segments_removed: usize,
}

/// Result of an append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppendInfo {
    /// Offset of the first record, or the log end offset if nothing was appended.
    pub base_offset: i64,
    /// The offset of the last record; `base_offset - 1`, if nothing was appended.
    pub last_offset: i64,
    /// The largest timestamp, -1 if there is none.
    pub max_timestamp: i64,
    /// The wall-clock time that replaced the timestamps of the records; -1 with CreateTime.
    pub log_append_time: i64,
    pub log_start_offset: i64,
    /// Bytes written.
    pub bytes: usize,
    /// True if a new segment was started.
    pub rolled: bool,
    /// Summaries of the batches as written to the log.
    pub marks: BatchMarks,
}

/// An offset and its physical location. Positions within one segment can be compared and subtracted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetMetadata {
    pub offset: i64,
    /// The base offset of its segment.
    pub segment_base: i64,
    /// File position of the batch that contains the offset.
    pub position: u32,
}

/// Result of a read.
#[derive(Clone, Debug)]
pub struct FetchData {
    /// Complete batches that share the disk's chunks. The first may start below the requested offset.
    pub records: Rope,
    /// Location of the requested offset.
    pub start: OffsetMetadata,
}

/// End of a leader epoch: Kafka's `EpochEndOffset`. Both fields are -1 if it is undefined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEnd {
    /// The largest epoch that is not above the requested one.
    pub epoch: i32,
    /// End offset (exclusive) of that epoch.
    pub offset: i64,
}

/// Result of a truncation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TruncationInfo {
    /// The log end offset before.
    pub from: i64,
    /// The log end offset after; equal to `from` if nothing was truncated.
    pub to: i64,
    /// True if the high watermark had to be lowered, which must never happen to committed records.
    pub below_high_watermark: bool,
}

/// A record found by its timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimestampOffset {
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
    pub offset: i64,
    /// The leader epoch of its batch.
    pub leader_epoch: i32,
}

/// Effect of a completed sync on a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncOutcome {
    /// The ticket does not belong to this log.
    UnknownTicket,
    /// Other syncs of the same flush are still pending, or this sync does not advance the recovery point.
    Waiting,
    /// The recovery point advanced: all offsets below it are durable.
    Flushed { recovery_point: i64 },
    /// The sync failed, and the log directory must go offline.
    Failed(DiskError),
}

/// One partition's log.
///
/// As in Kafka, log start offset ≤ high watermark ≤ log end offset, and recovery point ≤ log end offset.
/// [`Log::check_invariants`] asserts this after every change.
#[derive(Clone, Debug)]
pub struct Log {
    /// Path of the directory, for example `data/purchases-0`.
    dir: Arc<str>,
    config: LogConfig,
    /// Sorted by base offset and never empty. The last one is the active segment.
    segments: Vec<Segment>,
    /// The log end offset.
    next_offset: i64,
    log_start_offset: i64,
    high_watermark: i64,
    recovery_point: i64,
    epochs: EpochCache,
    tail: Tail,
    producers: ProducerStateManager,
    flusher: Flusher,
    /// Files to remove after `file.delete.delay.ms`, ordered by deadline.
    deletions: VecDeque<Deletion>,
    /// First dirty offset, as stored in `cleaner-offset-checkpoint`; `None` before the first cleaner pass.
    cleaned_to: Option<i64>,
    cleaner_pass: Option<Box<cleaner::CleanerPass>>,
    /// Start of the first gap that recovery accepted although a power loss could have caused it.
    unexplained_gap: Option<i64>,
}

/// Renamed files scheduled for removal.
#[derive(Clone, Debug)]
struct Deletion {
    due: Instant,
    paths: Vec<String>,
}

impl Log {
    pub fn dir(&self) -> &str {
        &self.dir
    }

    /// `TOPIC-PARTITION`.
    pub fn name(&self) -> &str {
        self.dir.rsplit('/').next().expect("rsplit yields at least one item")
    }

    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration, effective from the next append.
    pub fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// The offset of the first record that may be read.
    pub fn log_start_offset(&self) -> i64 {
        self.log_start_offset
    }

    /// Returns the offset that the next record will get.
    pub fn log_end_offset(&self) -> i64 {
        self.next_offset
    }

    /// Returns the offset below which all records are replicated to the ISR.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark
    }

    /// Returns the first offset that `read_committed` consumers must not see: the start of the first
    /// transaction that is open or whose marker is not yet replicated. Without such a transaction it is the
    /// high watermark.
    #[inline]
    pub fn last_stable_offset(&self) -> i64 {
        match self.producers.first_unstable_offset() {
            None => self.high_watermark,
            Some(first) if self.config.mutants.has(Mutant::LastStableOffsetOffByOne) => {
                (first + 1).max(self.log_start_offset).min(self.high_watermark)
            }
            Some(first) => first.max(self.log_start_offset).min(self.high_watermark),
        }
    }

    /// Sets the high watermark, clamped to the log start and end offsets. Returns true if it changed.
    pub fn update_high_watermark(&mut self, offset: i64) -> bool {
        let offset = offset.clamp(self.log_start_offset, self.next_offset);
        let changed = offset != self.high_watermark;
        self.high_watermark = offset;
        self.producers.on_replicated(offset);
        changed
    }

    /// Returns the offset below which all records are durable.
    pub fn recovery_point(&self) -> i64 {
        self.recovery_point
    }

    /// Takes the start offset of the first gap that could be due to either compaction or a power loss.
    pub(crate) fn take_unexplained_gap(&mut self) -> Option<i64> {
        let gap = self.unexplained_gap.take()?.max(self.log_start_offset);
        (gap < self.next_offset).then_some(gap)
    }

    /// Returns the total size of all segments, excluding indexes.
    pub fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|s| u64::from(s.size)).sum()
    }

    pub fn segment_count(&self) -> usize {
        self.segments.len()
    }

    pub fn first_segment_base(&self) -> i64 {
        self.segments[0].base
    }

    pub fn active_segment_base(&self) -> i64 {
        self.active().base
    }

    /// The largest timestamp of a record, -1 if there is none.
    pub fn max_timestamp(&self) -> i64 {
        self.segments.iter().map(|s| s.max_timestamp.timestamp).max().expect("a log has at least one segment")
    }

    fn active(&self) -> &Segment {
        self.segments.last().expect("a log has at least one segment")
    }

    fn active_mut(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log has at least one segment")
    }

    // --- leader epochs

    pub fn latest_epoch(&self) -> Option<i32> {
        self.epochs.latest().map(|entry| entry.epoch)
    }

    /// Returns the end offset of an epoch, for OffsetForLeaderEpoch and for diverging fetches.
    pub fn end_offset_for_epoch(&self, epoch: i32) -> EpochEnd {
        self.epochs.end_offset_for(epoch, self.next_offset)
    }

    /// The leader epoch of the record at an offset.
    pub fn epoch_of(&self, offset: i64) -> Option<i32> {
        self.epochs.epoch_for_offset(offset)
    }

    /// All epochs with their start offsets, ascending.
    pub fn epochs(&self) -> &[EpochEntry] {
        self.epochs.entries()
    }

    /// Starts an epoch at an offset, even if no record is ever written in it (KIP-279). The epoch must be
    /// durable ([`Log::epochs_durable`]) before its first append.
    pub fn assign_epoch(&mut self, disk: &mut dyn Disk, epoch: i32, start_offset: i64) {
        if self.epochs.assign(epoch, start_offset) {
            let ticket = self.write_epochs(disk);
            self.flusher.track_epoch_sync(ticket);
        }
    }

    /// Returns true if all assigned epochs are durably checkpointed.
    pub fn epochs_durable(&self) -> bool {
        self.flusher.epochs_durable()
    }

    fn write_epochs(&self, disk: &mut dyn Disk) -> crate::disk::Ticket {
        let text = checkpoint::epochs_text(self.epochs.entries());
        disk.replace(&self.file_path(checkpoint::LEADER_EPOCHS), Bytes::from(text.into_bytes()))
    }

    /// Rewrites the epoch checkpoint after a truncation. Nothing waits for this write, because opening the
    /// log truncates the epochs again.
    fn checkpoint_truncated_epochs(&mut self, disk: &mut dyn Disk, changed: bool) {
        if changed {
            let ticket = self.write_epochs(disk);
            self.flusher.track_sync(ticket);
        }
    }

    fn file_path(&self, name: &str) -> String {
        [&*self.dir, "/", name].concat()
    }

    /// Panics if the log's state is inconsistent, which indicates a bug.
    pub fn check_invariants(&self) {
        assert!(
            self.log_start_offset <= self.high_watermark && self.high_watermark <= self.next_offset,
            "{}: log start {}, high watermark {} and log end {} are out of order",
            self.dir,
            self.log_start_offset,
            self.high_watermark,
            self.next_offset
        );
        assert!(self.recovery_point <= self.next_offset, "{}: recovery point is past the log end", self.dir);
        assert!(
            self.segments.windows(2).all(|w| w[0].base < w[1].base),
            "{}: segments are out of order",
            self.dir
        );
        assert!(
            self.segments[0].base <= self.log_start_offset,
            "{}: first segment starts after the log start",
            self.dir
        );
        assert!(
            self.active().base <= self.next_offset,
            "{}: active segment starts after the log end",
            self.dir
        );
        assert_eq!(
            self.producers.end_offset, self.next_offset,
            "{}: producer state does not end at the log end",
            self.dir
        );
        self.producers.check_invariants();
    }

    // --- time

    /// Returns the time at which [`Log::on_timer`] must next remove files.
    pub fn deadline(&self) -> Option<Instant> {
        self.deletions.front().map(|deletion| deletion.due)
    }

    /// Removes the files whose `file.delete.delay.ms` has elapsed.
    pub fn on_timer(&mut self, now: Now, disk: &mut dyn Disk) -> Result<(), LogError> {
        while self.deletions.front().is_some_and(|deletion| deletion.due <= now.mono) {
            let deletion =
                self.deletions.pop_front().expect("the loop condition checked that a deletion is due");
            for path in &deletion.paths {
                remove_if_exists(disk, path)?;
            }
        }
        Ok(())
    }

    // --- closing and deletion

    /// Starts closing the log: writes the last time index entry and syncs everything. Once
    /// [`Log::is_flushing`] returns false, the log may be dropped. The log directory may be marked clean when
    /// that holds for all its logs.
    pub fn close(&mut self, now: Now, disk: &mut dyn Disk, codecs: &dyn Codecs) -> Result<(), LogError> {
        self.abort_cleaning(disk)?;
        self.take_producer_snapshot(disk, codecs);
        let path = segment::path(&self.dir, self.active_segment_base(), "timeindex");
        self.active_mut().become_inactive(disk).map_err(disk_error_at(&path))?;
        self.flusher.last_flush = now.mono;
        self.flusher.names_dirty = true;
        self.sync_segments(disk, self.next_offset, self.segments.len());
        Ok(())
    }

    /// Renames the directory to `TOPIC-PARTITION.UUID-delete`, so that a new topic can reuse the name.
    /// [`Log::delete`] removes it later.
    pub fn rename_for_delete(&mut self, disk: &mut dyn Disk, unique: wire::Uuid) -> Result<(), LogError> {
        self.abort_cleaning(disk)?;
        let (parent, name) = match self.dir.rsplit_once('/') {
            Some((parent, name)) => (parent, name),
            None => ("", &*self.dir),
        };
        let to = dir::delete_name(name, unique);
        let to = if parent.is_empty() { to } else { alloc::format!("{parent}/{to}") };
        self.rename(disk, &to)
    }

    /// Renames the directory within its log directory.
    fn rename(&mut self, disk: &mut dyn Disk, to: &str) -> Result<(), LogError> {
        disk.rename(&self.dir, to).map_err(disk_error_at(&self.dir))?;
        let ticket = disk.sync_dir(to.rsplit_once('/').map_or("", |(parent, _)| parent));
        self.flusher.track_sync(ticket);
        for deletion in &mut self.deletions {
            for path in &mut deletion.paths {
                let name = path.rsplit('/').next().expect("rsplit yields at least one item");
                *path = alloc::format!("{to}/{name}");
            }
        }
        self.dir = to.into();
        Ok(())
    }

    /// Closes the files and removes the directory recursively.
    pub fn delete(self, disk: &mut dyn Disk) -> Result<(), LogError> {
        self.close_files(disk);
        remove_if_exists(disk, &self.dir)
    }

    /// Closes the files without syncing them. The log must not be used afterwards.
    pub(crate) fn close_files(&self, disk: &mut dyn Disk) {
        for segment in &self.segments {
            segment.close(disk);
        }
    }
}

fn remove_if_exists(disk: &mut dyn Disk, path: &str) -> Result<(), LogError> {
    match disk.remove(path) {
        Ok(()) | Err(DiskError::NotFound) => Ok(()),
        Err(error) => Err(disk_error_at(path)(error)),
    }
}
