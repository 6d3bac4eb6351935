//! The metadata log with its snapshots (`KafkaMetadataLog`, `RaftLog`).
//!
//! A position in the log is an offset together with the epoch of the preceding record. If the log starts
//! above 0, a snapshot covers the state up to that offset.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use wire::sans_io::{Instant, Now};
use wire::sorted::SortedMap;
use wire::{Codecs, Rope, Uuid};

use super::RaftConfig;
use super::snapshot::{self, SnapshotName};
use super::state::OffsetAndEpoch;
use crate::disk::{Disk, DiskError, Ticket};
use crate::log::{
    AppendError, AppendInfo, LoadState, Log, LogConfig, LogDir, LogError, Origin, ReadError, RecoveryInfo,
    SyncOutcome,
};

/// Name of the metadata partition's directory.
pub const PARTITION_DIR: &str = "__cluster_metadata-0";

/// Maximum batch size in bytes.
pub(super) const MAX_BATCH_BYTES: usize = 8 << 20;

/// A complete, durable snapshot.
#[derive(Clone, Copy, Debug)]
pub(super) struct SnapshotFile {
    pub(super) size: u64,
    /// Wall-clock timestamp of its last record.
    pub(super) last_timestamp: i64,
}

/// Result of validating a replica's fetch offset and epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchValidation {
    /// The position is in the log.
    Valid,
    /// The replica's log diverges. Holds this log's end of that epoch, or of the largest epoch below it.
    Diverging(OffsetAndEpoch),
    /// The position is before the log start, so this snapshot must be fetched.
    Snapshot(OffsetAndEpoch),
}

/// The metadata log and its snapshots.
#[derive(Clone, Debug)]
pub(super) struct MetadataLog {
    log: Log,
    snapshots: SortedMap<OffsetAndEpoch, SnapshotFile>,
}

impl MetadataLog {
    /// Opens the log. Always validates all batches, since there is no clean shutdown marker, and drops what
    /// snapshots have replaced.
    pub(super) fn open(
        config: &RaftConfig,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<(MetadataLog, RecoveryInfo), LogError> {
        let dir = format!("{}/{PARTITION_DIR}", config.dir);
        let log_config = LogConfig {
            max_message_bytes: MAX_BATCH_BYTES as u32,
            segment_bytes: config.segment_bytes,
            segment_ms: config.segment_ms,
            retention_ms: -1,
            retention_bytes: -1,
            mutants: config.mutants,
            ..LogConfig::default()
        };
        let state = LoadState { clean: false, ..LoadState::NEW };
        let (log, recovered) = Log::open(&dir, log_config, state, now, disk, codecs)?;
        if !disk.exists(&format!("{dir}/partition.metadata")) {
            LogDir::write_partition_metadata(disk, &dir, Uuid::METADATA_TOPIC);
        }
        let mut log = MetadataLog { log, snapshots: SortedMap::new() };
        log.recover_snapshots(disk, codecs)?;
        log.truncate_to_latest_snapshot(now, disk)?;
        Ok((log, recovered))
    }

    pub(super) fn dir(&self) -> &str {
        self.log.dir()
    }

    pub(super) fn inner(&self) -> &Log {
        &self.log
    }

    pub(super) fn start_offset(&self) -> i64 {
        self.log.log_start_offset()
    }

    pub(super) fn end_offset(&self) -> i64 {
        self.log.log_end_offset()
    }

    /// Returns the log end offset with the epoch of the last record.
    pub(super) fn end(&self) -> OffsetAndEpoch {
        OffsetAndEpoch::new(self.end_offset(), self.last_epoch())
    }

    /// Returns the epoch of the last record, or else of the latest snapshot, or else 0.
    pub(super) fn last_epoch(&self) -> i32 {
        self.log.latest_epoch().or(self.latest_snapshot().map(|id| id.epoch)).unwrap_or(0)
    }

    /// Returns true if the whole log is durable.
    pub(super) fn is_flushed(&self) -> bool {
        self.log.recovery_point() >= self.end_offset()
    }

    /// Starts an epoch at the log end offset. Appends must wait for [`MetadataLog::epochs_durable`].
    pub(super) fn assign_epoch(&mut self, disk: &mut dyn Disk, epoch: i32) {
        let end = self.end_offset();
        self.log.assign_epoch(disk, epoch, end);
        self.log.take_tickets();
    }

    pub(super) fn epochs_durable(&self) -> bool {
        self.log.epochs_durable()
    }

    /// Appends batches that already carry their offsets and this leader's epoch.
    pub(super) fn append_as_leader(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        batch: &Rope,
        epoch: i32,
    ) -> Result<AppendInfo, AppendError> {
        let info = self.log.append_as_leader(now, disk, codecs, batch, epoch, Origin::RaftLeader);
        self.log.take_tickets();
        info
    }

    /// Appends records fetched from the leader of `epoch`.
    pub(super) fn append_as_follower(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        records: &Rope,
        epoch: i32,
    ) -> Result<AppendInfo, AppendError> {
        let info = self.log.append_as_follower(now, disk, codecs, records, epoch);
        self.log.take_tickets();
        info
    }

    pub(super) fn read(
        &self,
        disk: &mut dyn Disk,
        offset: i64,
        up_to: i64,
        max_bytes: usize,
    ) -> Result<Rope, ReadError> {
        Ok(self.log.read(disk, offset, up_to, max_bytes, true)?.records)
    }

    pub(super) fn flush(&mut self, now: Now, disk: &mut dyn Disk) {
        self.log.flush(now, disk);
        self.log.take_tickets();
    }

    pub(super) fn synced(&mut self, ticket: Ticket, result: Result<(), DiskError>) -> SyncOutcome {
        self.log.on_synced(ticket, result)
    }

    pub(super) fn close(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<(), LogError> {
        let closed = self.log.close(now, disk, codecs);
        self.log.take_tickets();
        closed
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.log.deadline()
    }

    pub(super) fn on_timer(&mut self, now: Now, disk: &mut dyn Disk) -> Result<(), LogError> {
        let done = self.log.on_timer(now, disk);
        self.log.take_tickets();
        done
    }

    pub(super) fn update_high_watermark(&mut self, offset: i64) {
        self.log.update_high_watermark(offset);
    }

    /// Returns the last known high watermark of the log, which is available even while the quorum's is
    /// unknown.
    pub(super) fn high_watermark(&self) -> i64 {
        self.log.high_watermark()
    }

    /// Returns the end of `epoch` in this log, or else of the largest epoch below it.
    pub(super) fn end_offset_for_epoch(&self, epoch: i32) -> OffsetAndEpoch {
        let end = self.log.end_offset_for_epoch(epoch);
        if end.epoch < 0 || end.offset < 0 {
            return self.end(); // the epoch is unknown to this log
        }
        match self.earliest_snapshot() {
            // The epoch is older than any in the log, so only the snapshot has information about it.
            Some(snapshot) if snapshot.offset == end.offset && end.epoch == epoch => snapshot,
            _ => OffsetAndEpoch::new(end.offset, end.epoch),
        }
    }

    /// Checks whether a replica whose log ends at `point` can continue fetching from there.
    pub(super) fn validate(&self, point: OffsetAndEpoch) -> FetchValidation {
        if self.start_offset() == 0 && point == OffsetAndEpoch::new(0, 0) {
            return FetchValidation::Valid;
        }
        if let (Some(earliest), Some(latest)) = (self.earliest_snapshot(), self.latest_snapshot()) {
            let start = self.start_offset();
            let before_start = point.offset < start
                || (point.offset == start && point.epoch != earliest.epoch)
                || point.epoch < earliest.epoch;
            if before_start {
                return FetchValidation::Snapshot(latest);
            }
        }
        let end = self.end_offset_for_epoch(point.epoch);
        if end.epoch != point.epoch || end.offset < point.offset {
            return FetchValidation::Diverging(end);
        }
        FetchValidation::Valid
    }

    /// Returns the offset to truncate to, given the end of `diverging.epoch` in the leader's log.
    pub(super) fn truncation_offset(&self, diverging: OffsetAndEpoch) -> i64 {
        if diverging.epoch == 0 {
            return diverging.offset.min(self.end_offset());
        }
        let local = self.end_offset_for_epoch(diverging.epoch);
        if local.epoch == diverging.epoch { local.offset.min(diverging.offset) } else { local.offset }
    }

    /// Truncates the log to `offset`, which must not be below the high watermark.
    pub(super) fn truncate_to(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        offset: i64,
    ) -> Result<(), LogError> {
        assert!(
            offset >= self.high_watermark(),
            "the metadata log must not be truncated to {offset}, below its high watermark {}",
            self.high_watermark()
        );
        self.log.truncate_to(now, disk, codecs, offset)?;
        self.log.take_tickets();
        Ok(())
    }

    // --- snapshots

    pub(super) fn latest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.snapshots.last_key_value().map(|(id, _)| *id)
    }

    pub(super) fn earliest_snapshot(&self) -> Option<OffsetAndEpoch> {
        self.snapshots.first_key_value().map(|(id, _)| *id)
    }

    pub(super) fn snapshot(&self, id: OffsetAndEpoch) -> Option<SnapshotFile> {
        self.snapshots.get(&id).copied()
    }

    pub(super) fn snapshot_count(&self) -> usize {
        self.snapshots.len()
    }

    /// Registers a snapshot that is complete, durable and under its final name.
    pub(super) fn add_snapshot(&mut self, id: OffsetAndEpoch, file: SnapshotFile) {
        self.snapshots.insert(id, file);
    }

    /// Restarts the log at the latest snapshot if that is beyond the log end. Returns true if it did.
    pub(super) fn truncate_to_latest_snapshot(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
    ) -> Result<bool, LogError> {
        let Some(latest) = self.latest_snapshot() else { return Ok(false) };
        let last_epoch = self.log.latest_epoch().unwrap_or(0);
        let beyond =
            latest.epoch > last_epoch || (latest.epoch == last_epoch && latest.offset > self.end_offset());
        if !beyond {
            return Ok(false);
        }
        self.log.truncate_fully_and_start_at(now, disk, latest.offset)?;
        self.log.update_high_watermark(latest.offset);
        self.log.take_tickets();
        self.delete_snapshots_before(disk, latest);
        Ok(true)
    }

    /// Deletes the oldest data, one snapshot at a time, while the log and its snapshots exceed
    /// `metadata.max.retention.bytes` or `.ms`. The latest snapshot is kept. Returns true if anything was
    /// deleted.
    pub(super) fn clean(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        max_bytes: i64,
        max_ms: i64,
    ) -> Result<bool, LogError> {
        let mut cleaned = false;
        while let Some((first, next)) = self.two_oldest_snapshots() {
            let snapshots: u64 = self.snapshots.values().map(|file| file.size).sum();
            let too_large = max_bytes >= 0 && (self.log.size_bytes() + snapshots) as i64 > max_bytes;
            let age = now.wall_ms - self.snapshots[&first].last_timestamp;
            let too_old = max_ms >= 0 && age > max_ms;
            if !(too_large || too_old) || !self.delete_before_snapshot(now, disk, codecs, next)? {
                break;
            }
            cleaned = true;
        }
        Ok(cleaned)
    }

    /// Moves the log start offset to a snapshot, deleting the segments below it and older snapshots.
    pub(super) fn delete_before_snapshot(
        &mut self,
        now: Now,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        id: OffsetAndEpoch,
    ) -> Result<bool, LogError> {
        assert!(self.snapshots.contains_key(&id), "snapshot {id:?} must be registered");
        if self.start_offset() >= id.offset || id.offset > self.high_watermark() {
            return Ok(false);
        }
        self.log.increment_log_start_offset(disk, id.offset);
        self.log.delete_old_segments(now, disk, codecs)?;
        self.log.take_tickets();
        self.delete_snapshots_before(disk, id);
        Ok(true)
    }

    fn two_oldest_snapshots(&self) -> Option<(OffsetAndEpoch, OffsetAndEpoch)> {
        let mut ids = self.snapshots.keys();
        Some((*ids.next()?, *ids.next()?))
    }

    fn delete_snapshots_before(&mut self, disk: &mut dyn Disk, id: OffsetAndEpoch) {
        for (&old, _) in self.snapshots.range(..id) {
            // A file that cannot be removed now is removed the next time the log is opened.
            let _ = disk.remove(&SnapshotName::complete(old).path(self.dir()));
        }
        self.snapshots.retain(|kept, _| *kept >= id);
    }

    /// Registers the complete snapshots and removes the others. If the log starts above 0, a snapshot must
    /// cover the offsets below.
    fn recover_snapshots(&mut self, disk: &mut dyn Disk, codecs: &dyn Codecs) -> Result<(), LogError> {
        let dir = self.dir().to_string();
        let error = |error| LogError::Disk { path: dir.clone(), error };
        let names: Vec<String> = disk.list(&dir).map_err(error)?;
        for text in names {
            let Some(name) = SnapshotName::parse(&text) else { continue };
            let path = format!("{dir}/{text}");
            if name.partial || name.deleted || name.id.offset < self.start_offset() {
                disk.remove(&path).map_err(error)?;
                continue;
            }
            let file = snapshot::describe(disk, codecs, &path)
                .map_err(|reason| LogError::Malformed { path: path.clone(), reason })?;
            self.snapshots.insert(name.id, file);
        }
        let covered = self.latest_snapshot().is_some_and(|id| id.offset >= self.start_offset());
        if self.start_offset() > 0 && !covered {
            return Err(LogError::Malformed {
                path: dir,
                reason: format!(
                    "there must be a snapshot at an offset larger then the current log start offset {}, but the \
                     latest snapshot is {:?}",
                    self.start_offset(),
                    self.latest_snapshot()
                ),
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::MemDisk;
    use codecs::StdCodecs;
    use wire::batch::{ControlRecord, control_batch};
    use wire::records::SnapshotFooterRecord;

    /// Builds a log from one digit per record, its epoch: `1122` ends at offset 4.
    fn log_from_epochs(epochs: &str) -> (MetadataLog, MemDisk) {
        let mut disk = MemDisk::new();
        disk.mkdir("data").unwrap();
        let now = Now::default();
        let config = LogConfig::default();
        let (log, _) = Log::open("data/log-0", config, LoadState::NEW, now, &mut disk, &StdCodecs).unwrap();
        let mut log = MetadataLog { log, snapshots: SortedMap::new() };
        for (offset, epoch) in epochs.bytes().enumerate() {
            let record = ControlRecord::SnapshotFooter(SnapshotFooterRecord { version: 0 });
            let epoch = i32::from(epoch - b'0');
            let batch = control_batch(&StdCodecs, offset as i64, epoch, 0, &[record]).unwrap();
            log.append_as_leader(now, &mut disk, &StdCodecs, &batch.into(), epoch).unwrap();
        }
        (log, disk)
    }

    #[test]
    fn follower_truncates_until_it_matches_the_leader() {
        // The leader's log, the follower's log, and where the follower ends after each truncation.
        let cases: &[(&str, &str, &[i64])] = &[
            ("1122", "1122", &[]),
            ("1122", "11", &[]),
            ("1122", "", &[]),
            ("11", "1111", &[2]),
            ("1133", "1122", &[2]),
            ("1144", "112233", &[2]),
            ("1114", "11222", &[2]),
            ("112244", "1111333", &[4, 2]),
            ("4", "123", &[0]),
            ("11", "1122", &[2]),
        ];
        for (leader, follower, want) in cases {
            let (leads, _) = log_from_epochs(leader);
            let (mut follows, mut disk) = log_from_epochs(follower);
            let mut truncations = Vec::new();
            loop {
                match leads.validate(follows.end()) {
                    FetchValidation::Valid => break,
                    FetchValidation::Diverging(point) => {
                        let to = follows.truncation_offset(point);
                        assert!(
                            to < follows.end_offset(),
                            "{leader} {follower}: nothing is truncated at {point:?}"
                        );
                        follows.truncate_to(Now::default(), &mut disk, &StdCodecs, to).unwrap();
                        truncations.push(to);
                    }
                    FetchValidation::Snapshot(id) => panic!("there is no snapshot {id:?}"),
                }
            }
            assert_eq!(truncations, *want, "leader {leader}, follower {follower}");
            let end = follows.end_offset() as usize;
            assert_eq!(&leader[..end], &follower[..end], "the logs match");
        }
    }

    #[test]
    fn fetch_before_the_log_start_gets_a_snapshot() {
        let (mut log, mut disk) = log_from_epochs("112233");
        let now = Now::default();
        let file = SnapshotFile { size: 1, last_timestamp: 0 };
        let (first, second) = (OffsetAndEpoch::new(3, 2), OffsetAndEpoch::new(5, 3));
        log.add_snapshot(first, file);
        log.add_snapshot(second, file);
        log.update_high_watermark(6);
        assert!(log.delete_before_snapshot(now, &mut disk, &StdCodecs, first).unwrap());
        let cases = [
            (OffsetAndEpoch::new(2, 1), FetchValidation::Snapshot(second)),
            (OffsetAndEpoch::new(3, 1), FetchValidation::Snapshot(second)),
            (OffsetAndEpoch::new(3, 2), FetchValidation::Valid),
            (OffsetAndEpoch::new(4, 2), FetchValidation::Valid),
            (OffsetAndEpoch::new(4, 1), FetchValidation::Snapshot(second)),
            (OffsetAndEpoch::new(5, 2), FetchValidation::Diverging(OffsetAndEpoch::new(4, 2))),
            (OffsetAndEpoch::new(6, 3), FetchValidation::Valid),
            (OffsetAndEpoch::new(7, 3), FetchValidation::Diverging(OffsetAndEpoch::new(6, 3))),
            (OffsetAndEpoch::new(6, 4), FetchValidation::Diverging(OffsetAndEpoch::new(6, 3))),
        ];
        for (point, want) in cases {
            assert_eq!(log.validate(point), want, "{point:?}");
        }
    }
}
