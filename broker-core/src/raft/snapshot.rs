//! Metadata snapshots: file names, writing and loading, and fetching from the leader (KIP-630).
//!
//! `OFFSET20-EPOCH10.checkpoint` holds the state up to OFFSET as batches: a header (a control batch, with the
//! voters if kraft.version is 1), the records, and a footer. It is written under a name ending in `.part`,
//! flushed, and then renamed. The new name is durable before the snapshot is used: before a follower drops
//! its log for it, before the log below it is deleted, and before it is reported.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use bytes::Bytes;
use wire::batch::{BatchBuilder, BatchOptions, ControlRecord, HEADER_LEN, control_batch};
use wire::error::ErrorCode;
use wire::records::{MetadataRecord, SnapshotFooterRecord, SnapshotHeaderRecord};
use wire::sans_io::{Instant, Now};
use wire::{Codecs, Rope};

use super::log::{FetchValidation, MAX_BATCH_BYTES, SnapshotFile};
use super::records::{
    BatchContent, encode_record, kraft_version, read_batches, read_control_records, voters_record,
};
use super::rpc::{FetchSnapshot, LeaderAndEpoch, Response, SnapshotChunk};
use super::state::{OffsetAndEpoch, Role};
use super::voters::VoterSet;
use super::{CLEAN_INTERVAL_MS, Io, METADATA_VERSION, Raft, SnapshotError};
use crate::ctx::Ctx;
use crate::disk::{Disk, DiskError, Ticket};
use crate::event::Event;
use crate::metadata::PartitionRun;

/// The name of a snapshot's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SnapshotName {
    pub(super) id: OffsetAndEpoch,
    pub(super) partial: bool,
    pub(super) deleted: bool,
}

impl SnapshotName {
    pub(super) fn complete(id: OffsetAndEpoch) -> SnapshotName {
        SnapshotName { id, partial: false, deleted: false }
    }

    fn partial(id: OffsetAndEpoch) -> SnapshotName {
        SnapshotName { partial: true, ..SnapshotName::complete(id) }
    }

    /// Parses a file name; returns `None` for other files. Kafka puts a random number before `.part`.
    pub(super) fn parse(name: &str) -> Option<SnapshotName> {
        let (stem, rest) = name.split_once(".checkpoint").or_else(|| {
            let (stem, _) = name.strip_suffix(".checkpoint.part")?.rsplit_once('-')?;
            Some((stem, ".part"))
        })?;
        let (partial, deleted) = match rest {
            "" => (false, false),
            ".deleted" => (false, true),
            suffix if suffix.ends_with(".part") => (true, false),
            _ => return None,
        };
        let (offset, epoch) = stem.split_once('-')?;
        let digits = |text: &str, len: usize| text.len() == len && text.bytes().all(|b| b.is_ascii_digit());
        if !digits(offset, 20) || !digits(epoch.get(..10)?, 10) {
            return None;
        }
        let id = OffsetAndEpoch::new(offset.parse().ok()?, epoch[..10].parse().ok()?);
        let numbered = epoch[10..].strip_prefix('-').is_some_and(|n| n.bytes().all(|b| b.is_ascii_digit()));
        (epoch.len() == 10 || (partial && numbered)).then_some(SnapshotName { id, partial, deleted })
    }

    pub(super) fn path(&self, dir: &str) -> String {
        let suffix = if self.partial {
            ".part"
        } else if self.deleted {
            ".deleted"
        } else {
            ""
        };
        format!("{dir}/{:020}-{:010}.checkpoint{suffix}", self.id.offset, self.id.epoch)
    }
}

/// A snapshot's content.
#[derive(Clone, Debug)]
pub(super) struct LoadedSnapshot {
    pub(super) last_timestamp: i64,
    pub(super) records: Vec<MetadataRecord>,
}

/// Reads the raw bytes of a snapshot file.
pub(super) fn read_file(disk: &mut dyn Disk, path: &str) -> Result<Rope, DiskError> {
    let file = disk.open(path, false)?;
    let mut rope = Rope::new();
    let read = disk.len(file).and_then(|len| disk.read(file, 0, len as usize, &mut rope));
    disk.close(file);
    read.map(|()| rope)
}

/// Loads a snapshot, which must have both its header and its footer.
pub(super) fn load(disk: &mut dyn Disk, codecs: &dyn Codecs, path: &str) -> Result<LoadedSnapshot, String> {
    let bytes = read_file(disk, path).map_err(|error| error.to_string())?;
    let mut loaded = LoadedSnapshot { last_timestamp: -1, records: Vec::new() };
    let (mut header, mut footer) = (false, false);
    read_batches(&bytes, codecs, |batch| {
        match batch.content {
            BatchContent::Data(records, runs) => loaded.records.extend(PartitionRun::merge(records, &runs)),
            BatchContent::Control(control) => {
                for record in control {
                    match record {
                        ControlRecord::SnapshotHeader(it) => {
                            header = true;
                            loaded.last_timestamp = it.last_contained_log_timestamp;
                        }
                        ControlRecord::SnapshotFooter(_) => footer = true,
                        _ => {}
                    }
                }
            }
        }
        Ok(())
    })
    .map_err(|error| error.to_string())?;
    match (header, footer) {
        (true, true) => Ok(loaded),
        (false, _) => Err("the snapshot has no header".to_string()),
        (true, false) => Err("the snapshot has no footer".to_string()),
    }
}

/// Reads the size and timestamp of a snapshot found when the log is opened.
pub(super) fn describe(disk: &mut dyn Disk, codecs: &dyn Codecs, path: &str) -> Result<SnapshotFile, String> {
    let bytes = read_file(disk, path).map_err(|error| error.to_string())?;
    let mut last_timestamp = -1;
    read_control_records(&bytes, codecs, |_, record| {
        if let ControlRecord::SnapshotHeader(header) = record {
            last_timestamp = header.last_contained_log_timestamp;
        }
    })
    .map_err(|error| error.to_string())?;
    Ok(SnapshotFile { size: bytes.len() as u64, last_timestamp })
}

/// Builds the batches of a snapshot.
pub(super) fn build(
    codecs: &dyn Codecs,
    epoch: i32,
    created_ms: i64,
    last_timestamp: i64,
    voters: Option<(i16, &VoterSet)>,
    records: &[MetadataRecord],
) -> Vec<Bytes> {
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp: last_timestamp };
    let mut control = alloc::vec![ControlRecord::SnapshotHeader(header)];
    if let Some((version, voters)) = voters {
        control.push(kraft_version(version));
        control.push(voters_record(voters));
    }
    let mut base_offset = control.len() as i64;
    let invariant = "an uncompressed batch within the size limit can be built";
    let mut batches = alloc::vec![control_batch(codecs, 0, epoch, created_ms, &control).expect(invariant)];
    let mut builder = BatchBuilder::with_capacity(4_096);
    let mut complete = |builder: BatchBuilder, base_offset: &mut i64| {
        if !builder.is_empty() {
            let count = i64::from(builder.count());
            let options =
                BatchOptions { base_offset: *base_offset, leader_epoch: epoch, ..BatchOptions::default() };
            batches.push(builder.finish(codecs, &options).expect(invariant));
            *base_offset += count;
        }
    };
    for record in records {
        let value = encode_record(record, METADATA_VERSION);
        let size = BatchBuilder::size_upper_bound(None, Some(&value), &[]) - HEADER_LEN;
        if builder.len() + size > MAX_BATCH_BYTES {
            complete(core::mem::replace(&mut builder, BatchBuilder::with_capacity(4_096)), &mut base_offset);
        }
        builder.append(created_ms, None, Some(&value), &[]);
    }
    complete(builder, &mut base_offset);
    let footer = ControlRecord::SnapshotFooter(SnapshotFooterRecord { version: 0 });
    batches.push(control_batch(codecs, base_offset, epoch, created_ms, &[footer]).expect(invariant));
    batches
}

/// The pending sync of a snapshot file that is being made durable under its final name.
#[derive(Clone, Copy, Debug)]
enum Seal {
    /// The contents are being flushed.
    Content(Ticket),
    /// The directory is being synced after the rename.
    Name(Ticket),
}

impl Seal {
    fn ticket(self) -> Ticket {
        match self {
            Seal::Content(ticket) | Seal::Name(ticket) => ticket,
        }
    }
}

/// State of a snapshot file after one of its syncs has completed.
#[derive(Clone, Copy, Debug)]
enum SealProgress {
    /// Another sync is pending.
    Pending(Seal),
    /// The file is durable under its final name.
    Durable,
    /// The disk failed.
    Failed,
}

/// A locally generated snapshot that is being made durable.
#[derive(Clone, Copy, Debug)]
pub(super) struct WritingSnapshot {
    id: OffsetAndEpoch,
    file: SnapshotFile,
    seal: Seal,
}

/// A snapshot that is being fetched from the leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct FetchingSnapshot {
    pub(super) id: OffsetAndEpoch,
    /// Number of bytes received so far.
    pub(super) size: u64,
    seal: Option<Seal>,
}

impl FetchingSnapshot {
    /// Returns true if the whole snapshot was received and is being made durable.
    pub(super) fn is_sealing(&self) -> bool {
        self.seal.is_some()
    }
}

fn append_file(disk: &mut dyn Disk, path: &str, pieces: &[Bytes], truncate: bool) -> Result<(), DiskError> {
    if truncate && disk.exists(path) {
        disk.remove(path)?;
    }
    let file = disk.open(path, true)?;
    let appended = disk.append(file, pieces);
    disk.close(file);
    appended
}

fn sync_file(disk: &mut dyn Disk, path: &str) -> Result<Ticket, DiskError> {
    let file = disk.open(path, false)?;
    let ticket = disk.sync(file);
    disk.close(file);
    Ok(ticket)
}

/// Writing snapshots of the local state.
impl Raft {
    /// Returns true if a snapshot is due, by the bytes committed or the time passed since the last one.
    pub fn snapshot_needed(&self, now: Now) -> bool {
        let old = self
            .config
            .max_snapshot_interval
            .is_some_and(|interval| now.mono.since(self.snapshot_clock) >= interval);
        let due = self.bytes_since_snapshot >= self.config.max_bytes_between_snapshots
            || (old && self.bytes_since_snapshot > 0);
        due && self.snapshot.is_none() && !self.failed
    }

    /// Writes a snapshot of the state at `end_offset`, up to which everything must have been signaled as
    /// committed. `epoch` is that of the last record before it. The snapshot is used once it is durable.
    pub fn write_snapshot(
        &mut self,
        ctx: &mut Ctx<'_>,
        end_offset: i64,
        epoch: i32,
        records: &[MetadataRecord],
    ) -> Result<(), SnapshotError> {
        let mut io = Io::from_ctx(ctx);
        let result = self.start_writing_snapshot(&mut io, OffsetAndEpoch::new(end_offset, epoch), records);
        self.update_deadline(ctx.now.mono);
        result
    }

    pub(super) fn start_writing_snapshot(
        &mut self,
        io: &mut Io<'_>,
        id: OffsetAndEpoch,
        records: &[MetadataRecord],
    ) -> Result<(), SnapshotError> {
        let stale = self.log.latest_snapshot().is_some_and(|latest| latest.offset >= id.offset);
        if self.snapshot.is_some() || stale || id.offset < self.log.start_offset() || self.failed {
            return Err(SnapshotError::NotNeeded);
        }
        assert!(
            self.next_committed.is_some_and(|next| id.offset <= next),
            "a snapshot at {} must only contain records signaled as committed",
            id.offset
        );
        assert!(
            self.log.validate(id) == FetchValidation::Valid,
            "snapshot {id:?} must end at a position in the log"
        );
        let kraft_version = self.quorum.voters.kraft_version_at(id.offset - 1);
        let voters = self.quorum.voters.set_at(id.offset - 1).filter(|_| kraft_version > 0);
        let last_timestamp = self.last_committed_timestamp;
        let batches = build(
            io.codecs,
            id.epoch,
            io.now.wall_ms,
            last_timestamp,
            voters.map(|voters| (kraft_version, voters)),
            records,
        );
        let size = batches.iter().map(|batch| batch.len() as u64).sum();
        let partial_path = SnapshotName::partial(id).path(self.log.dir());
        let written = append_file(io.disk, &partial_path, &batches, true)
            .and_then(|()| sync_file(io.disk, &partial_path));
        match written {
            Ok(ticket) => {
                let file = SnapshotFile { size, last_timestamp };
                self.snapshot = Some(WritingSnapshot { id, file, seal: Seal::Content(ticket) });
                self.reset_snapshot_counters(io.now.mono);
                Ok(())
            }
            Err(error) => {
                self.fail(format!("{partial_path}: {error}"));
                Err(SnapshotError::Disk(error))
            }
        }
    }

    pub(super) fn reset_snapshot_counters(&mut self, now: Instant) {
        self.bytes_since_snapshot = 0;
        self.snapshot_clock = now;
    }

    /// Handles a completed sync if it belongs to a snapshot. Returns true if it did.
    pub(super) fn on_snapshot_synced(
        &mut self,
        io: &mut Io<'_>,
        ticket: Ticket,
        result: Result<(), DiskError>,
    ) -> bool {
        if let Some(writing) = self.snapshot.filter(|writing| writing.seal.ticket() == ticket) {
            match self.advance_seal(io, writing.id, writing.seal, result) {
                SealProgress::Pending(seal) => self.snapshot = Some(WritingSnapshot { seal, ..writing }),
                SealProgress::Durable => self.on_snapshot_written(io, writing),
                SealProgress::Failed => self.snapshot = None,
            }
            return true;
        }
        let Role::Follower { fetching_snapshot: Some(fetching), .. } = &self.quorum.role else {
            return false;
        };
        let (id, size) = (fetching.id, fetching.size);
        let Some(seal) = fetching.seal.filter(|seal| seal.ticket() == ticket) else { return false };
        let progress = self.advance_seal(io, id, seal, result);
        if let Role::Follower { fetching_snapshot, .. } = &mut self.quorum.role {
            *fetching_snapshot = match progress {
                SealProgress::Pending(seal) => Some(FetchingSnapshot { id, size, seal: Some(seal) }),
                SealProgress::Durable | SealProgress::Failed => None,
            };
        }
        if matches!(progress, SealProgress::Durable) {
            self.install_snapshot(io, id, size);
        }
        true
    }

    /// Takes the next step in making a snapshot file durable. An error is fatal.
    fn advance_seal(
        &mut self,
        io: &mut Io<'_>,
        id: OffsetAndEpoch,
        seal: Seal,
        result: Result<(), DiskError>,
    ) -> SealProgress {
        let (partial_path, final_path) =
            (SnapshotName::partial(id).path(self.log.dir()), SnapshotName::complete(id).path(self.log.dir()));
        let renamed = match (result, seal) {
            (Ok(()), Seal::Name(_)) => return SealProgress::Durable,
            (Ok(()), Seal::Content(_)) => io.disk.rename(&partial_path, &final_path),
            (Err(error), _) => Err(error),
        };
        match renamed {
            Ok(()) => SealProgress::Pending(Seal::Name(io.disk.sync_dir(self.log.dir()))),
            Err(error) => {
                self.fail(format!("{final_path}: {error}"));
                SealProgress::Failed
            }
        }
    }

    fn on_snapshot_written(&mut self, io: &mut Io<'_>, writing: WritingSnapshot) {
        self.snapshot = None;
        self.log.add_snapshot(writing.id, writing.file);
        let OffsetAndEpoch { offset: end_offset, epoch } = writing.id;
        io.out.event(|| Event::SnapshotWritten { end_offset, epoch });
        if self.log.snapshot_count() > 1 {
            self.next_clean.get_or_insert(io.now.mono.plus_millis(CLEAN_INTERVAL_MS));
        }
    }

    /// Applies the retention limits, every minute while there is more than one snapshot.
    pub(super) fn maybe_clean(&mut self, io: &mut Io<'_>) {
        if self.next_clean.is_none_or(|at| io.now.mono < at) {
            return;
        }
        let cleaned =
            self.log.clean(io.now, io.disk, io.codecs, self.config.retention_bytes, self.config.retention_ms);
        match cleaned {
            Ok(true) => self.quorum.voters.truncate_old(self.log.start_offset()),
            Ok(false) => {}
            Err(error) => self.fail(error.to_string()),
        }
        let more = self.log.snapshot_count() > 1;
        self.next_clean = more.then(|| io.now.mono.plus_millis(CLEAN_INTERVAL_MS));
    }
}

/// Serving and fetching snapshots.
impl Raft {
    pub(super) fn process_fetch_snapshot(&mut self, io: &mut Io<'_>, fetch: &FetchSnapshot) -> Response {
        if let Some(error) = self.validate_leader_request(fetch.epoch) {
            return self.fetch_snapshot_error(error);
        }
        // A bootstrap snapshot is not replicated, because its contents are in the log.
        let known = self.log.snapshot(fetch.snapshot).filter(|_| fetch.snapshot.offset > 0);
        let Some(file) = known else { return self.fetch_snapshot_error(ErrorCode::SNAPSHOT_NOT_FOUND) };
        if fetch.position < 0 || fetch.position as u64 >= file.size {
            return self.fetch_snapshot_error(ErrorCode::POSITION_OUT_OF_RANGE);
        }
        let len = (file.size - fetch.position as u64).min(fetch.max_bytes.max(1) as u64) as usize;
        let path = SnapshotName::complete(fetch.snapshot).path(self.log.dir());
        let mut bytes = Rope::new();
        let read = io.disk.open(&path, false).and_then(|opened| {
            let read = io.disk.read(opened, fetch.position as u64, len, &mut bytes);
            io.disk.close(opened);
            read
        });
        if let Err(error) = read {
            self.warn(io, || format!("{path}: {error}"));
            return self.fetch_snapshot_error(ErrorCode::SNAPSHOT_NOT_FOUND);
        }
        if let Role::Leader(leader) = &mut self.quorum.role {
            leader.update_check_quorum(fetch.replica, io.now.mono);
        }
        let chunk = SnapshotChunk {
            snapshot: Some(fetch.snapshot),
            size: file.size as i64,
            position: fetch.position,
            bytes,
        };
        Response::FetchSnapshot(self.status(ErrorCode::NONE), chunk)
    }

    fn fetch_snapshot_error(&self, error: ErrorCode) -> Response {
        let chunk = SnapshotChunk { snapshot: None, size: 0, position: 0, bytes: Rope::new() };
        Response::FetchSnapshot(self.status(error), chunk)
    }

    /// Starts fetching the leader's snapshot, because the leader's log starts after this one ends.
    pub(super) fn start_fetching_snapshot(&mut self, io: &mut Io<'_>, id: OffsetAndEpoch) -> bool {
        if id.epoch < 0 || id.offset <= 0 {
            self.warn(io, || format!("the leader sent the snapshot id {id:?}"));
            return false;
        }
        if self.log.snapshot(id).is_some() {
            self.warn(io, || format!("the leader sent the snapshot id {id:?}, which is already stored"));
            return false;
        }
        let partial_path = SnapshotName::partial(id).path(self.log.dir());
        if let Err(error) = append_file(io.disk, &partial_path, &[], true) {
            self.fail(format!("{partial_path}: {error}"));
            return false;
        }
        if let Role::Follower { fetching_snapshot, .. } = &mut self.quorum.role {
            *fetching_snapshot = Some(FetchingSnapshot { id, size: 0, seal: None });
        }
        true
    }

    pub(super) fn on_fetch_snapshot_response(
        &mut self,
        io: &mut Io<'_>,
        status: LeaderAndEpoch,
        chunk: SnapshotChunk,
    ) -> bool {
        if let Some(success) = self.handle_common_leader_response(io, status) {
            return success;
        }
        let Role::Follower { fetching_snapshot, .. } = &mut self.quorum.role else { return false };
        let Some(fetching) = fetching_snapshot.filter(|fetching| !fetching.is_sealing()) else {
            return false;
        };
        let Some(id) = chunk.snapshot else {
            // The leader has deleted the snapshot since. The next Fetch returns the id of another.
            *fetching_snapshot = None;
            self.reset_fetch_timeout(io);
            return true;
        };
        let fits = id == fetching.id
            && chunk.position == fetching.size as i64
            && !chunk.bytes.is_empty()
            && chunk.position.checked_add(chunk.bytes.len() as i64).is_some_and(|end| end <= chunk.size);
        if !fits {
            *fetching_snapshot = None;
            let size = fetching.size;
            self.warn(io, || format!("bytes {} of snapshot {id:?} came, not {size}", chunk.position));
            return false;
        }
        let partial_path = SnapshotName::partial(id).path(self.log.dir());
        let size = fetching.size + chunk.bytes.len() as u64;
        let is_complete = size as i64 == chunk.size;
        let written = append_file(io.disk, &partial_path, chunk.bytes.pieces(), false)
            .and_then(|()| if is_complete { sync_file(io.disk, &partial_path).map(Some) } else { Ok(None) });
        match written {
            Ok(ticket) => {
                if let Role::Follower { fetching_snapshot, .. } = &mut self.quorum.role {
                    *fetching_snapshot = Some(FetchingSnapshot { id, size, seal: ticket.map(Seal::Content) });
                }
                self.reset_fetch_timeout(io);
                true
            }
            Err(error) => {
                self.fail(format!("{partial_path}: {error}"));
                false
            }
        }
    }

    /// Restarts the log from a fetched snapshot that has become durable.
    fn install_snapshot(&mut self, io: &mut Io<'_>, id: OffsetAndEpoch, size: u64) {
        let path = SnapshotName::complete(id).path(self.log.dir());
        let read = read_file(io.disk, &path).map_err(|error| error.to_string()).and_then(|bytes| {
            let mut found = Vec::new();
            let read = read_control_records(&bytes, io.codecs, |_, record| found.push(record));
            read.map(|()| found).map_err(|error| error.to_string())
        });
        let control = match read {
            Ok(control) => control,
            Err(reason) => return self.fail(format!("{path}: {reason}")),
        };
        let mut last_timestamp = -1;
        for record in &control {
            if let ControlRecord::SnapshotHeader(header) = record {
                last_timestamp = header.last_contained_log_timestamp;
            }
        }
        let from = self.log.end_offset();
        self.log.add_snapshot(id, SnapshotFile { size, last_timestamp });
        match self.log.truncate_to_latest_snapshot(io.now, io.disk) {
            Ok(true) => {
                self.quorum.voters.clear();
                control
                    .iter()
                    .for_each(|record| self.quorum.voters.apply_control_record(id.offset - 1, record));
                self.emit_voters_if_changed(io);
                if from > id.offset {
                    io.out.event(|| Event::MetadataTruncated { from, to: id.offset });
                }
                self.log.flush(io.now, io.disk);
                if let Some(before) = self.quorum.high_watermark.filter(|before| *before > id.offset) {
                    return self.fail(format!("snapshot {id:?} ends below the high watermark {before}"));
                }
                self.advance_high_watermark(io, id.offset);
                self.reset_fetch_timeout(io);
            }
            Ok(false) => {
                self.fail(format!("Full log truncation expected but didn't happen. Snapshot of {id:?}"))
            }
            Err(error) => self.fail(error.to_string()),
        }
    }
}
