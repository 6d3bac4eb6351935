//! Log directories: loading, creating and deleting logs, checkpoints, disk failures and clean shutdown.
//!
//! Follows Kafka's `LogManager` and the checkpoints of `ReplicaManager`. A directory's clean-shutdown marker
//! is written only after all its logs and then its checkpoints are durable. A broker may have thousands of
//! logs, so they are loaded and closed in steps.

mod checkpoint;
mod load;
mod maintenance;
mod moves;
mod reconcile;
mod recovery;
mod shutdown;
mod stored_settings;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::Uuid;
use wire::sans_io::Instant;

pub(crate) use load::Loader;
pub use recovery::LogRecovery;
pub(crate) use stored_settings::StoredSettings;

use super::ReplicaManager;
use super::partition::{Partition, PartitionIx};
use super::session::TopicRef;
use crate::ctx::Ctx;
use crate::disk::{DiskError, Ticket};
use crate::event::{Event, TopicPartition};
use crate::io::{Output, Outputs};
use crate::log::{Compaction, LoadState, Log, LogDir, LogError, PartitionDir, SyncOutcome};
use crate::metadata::{MetadataImage, PartitionRegistration, TopicImage, directory};

/// Maximum number of logs loaded or closed per call. Each takes several file operations, and heartbeats and
/// the quorum must not be delayed.
const LOGS_PER_STEP: usize = 200;

/// Progress of a log directory towards a clean shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShutdownStage {
    Open,
    /// Waiting for the logs and the high watermark checkpoint to become durable.
    Closing,
    /// Recovery points and log starts are being written.
    Checkpointing,
    /// The clean-shutdown marker is being written.
    Marking,
    Clean,
}

/// One of `log.dirs`.
#[derive(Clone, Debug)]
pub(super) struct DirState {
    path: String,
    id: Uuid,
    /// `None` while the directory is offline.
    log_dir: Option<LogDir>,
    stage: ShutdownStage,
    /// Number of pending syncs.
    pending: usize,
    /// True if logs were added or removed since the high watermark checkpoint was written.
    high_watermarks_stale: bool,
    /// `cleaner-offset-checkpoint` as last written by this process.
    cleaner_offsets: Vec<(Arc<str>, i32, i64)>,
    /// Set if loading the directory's logs failed.
    load_error: Option<LogError>,
}

/// A log found on disk that has not yet been matched to a replica in the metadata.
#[derive(Clone, Debug)]
struct UnclaimedLog {
    log: Log,
    topic_id: Option<Uuid>,
    dir: usize,
}

/// Topic, partition, and a number that distinguishes several logs of one partition: 0 for the first or only one.
type UnclaimedKey = (Arc<str>, i32, usize);

/// A `-future` directory that was found at startup: the target of an interrupted move between log directories.
#[derive(Clone, Debug)]
struct FutureLog {
    dir: usize,
    found: PartitionDir,
    state: LoadState,
    compaction: Compaction,
}

/// A deleted log whose directory is scheduled for removal.
#[derive(Clone, Debug)]
enum PendingDeletion {
    Log(Box<Log>),
    Path(String),
}

/// The owner of a pending sync.
#[derive(Clone, Debug)]
enum SyncOwner {
    Log(PartitionIx),
    /// A log that has not yet been matched to a replica in the metadata.
    Unclaimed(UnclaimedKey),
    /// A partition's `partition.metadata`.
    Creation(PartitionIx),
    /// The future log of a replica.
    Future(PartitionIx),
    Other,
}

/// The log directories and their pending operations.
#[derive(Clone, Debug, Default)]
pub(super) struct Storage {
    dirs: Vec<DirState>,
    /// Partition directories found at startup that have not been loaded yet.
    unloaded: VecDeque<load::PendingLoad>,
    /// Directory and recovered bytes of each loaded log whose recovery has not been waited for.
    recovered: Vec<(usize, u64)>,
    recovery: Option<LogRecovery>,
    /// Logs that remain to be closed during shutdown.
    unclosed: VecDeque<shutdown::Unclosed>,
    /// Time of the next loading or closing step.
    pub(super) step_at: Option<Instant>,
    /// Set while logs are being loaded.
    stored_settings: Option<Arc<StoredSettings>>,
    unclaimed: BTreeMap<UnclaimedKey, UnclaimedLog>,
    futures: Vec<FutureLog>,
    moves: moves::Moves,
    tickets: BTreeMap<Ticket, (usize, SyncOwner)>,
    deletions: BTreeMap<(Instant, u64), (usize, PendingDeletion)>,
    deletion_seq: u64,
    /// Ids of failed directories, not yet taken by the node.
    failed: Vec<Uuid>,
}

impl Storage {
    /// Returns the time at which the next deleted log is to be removed.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deletions.first_key_value().map(|((at, _), _)| *at)
    }

    /// Returns true if a log of this partition was found on disk and has not yet been matched to a replica.
    pub(super) fn has_unclaimed(&self, topic: &Arc<str>, partition: i32) -> bool {
        self.unclaimed.contains_key(&(topic.clone(), partition, 0))
    }
}

impl ReplicaManager {
    fn register_sync(&mut self, dir: usize, ticket: Ticket, owner: SyncOwner) {
        self.storage.dirs[dir].pending += 1;
        let before = self.storage.tickets.insert(ticket, (dir, owner));
        assert!(before.is_none(), "a sync ticket was registered twice");
    }

    fn schedule_deletion(&mut self, dir: usize, due: Instant, deletion: PendingDeletion) {
        self.storage.deletion_seq += 1;
        self.storage.deletions.insert((due, self.storage.deletion_seq), (dir, deletion));
    }

    /// Returns the ids of log directories that failed since the last call, for reporting to the controller.
    pub fn take_failed_dirs(&mut self) -> Vec<Uuid> {
        core::mem::take(&mut self.storage.failed)
    }

    /// Returns true if [`ReplicaManager::take_failed_dirs`] would return any ids.
    pub fn has_failed_dirs(&self) -> bool {
        !self.storage.failed.is_empty()
    }

    // --- creating and deleting

    /// Returns this broker's replica of a partition, using the log found on disk or creating one if needed.
    /// Returns `None` if its log directory is offline.
    pub(super) fn get_or_create_replica(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        topic: &Arc<TopicImage>,
        index: i32,
        registration: &PartitionRegistration,
    ) -> Option<PartitionIx> {
        if let Some(ix) = self.table.find(TopicRef::Id(topic.id), index) {
            return self.table.get(ix).log.is_some().then_some(ix);
        }
        let preferred = self.take_preferred_dir(&topic.name, index);
        let (log, dir, new) = match self.storage.unclaimed.remove(&(topic.name.clone(), index, 0)) {
            Some(found) if found.topic_id == Some(topic.id) => (found.log, found.dir, false),
            other => {
                // The topic was deleted and recreated while this broker was down. A log without a topic id
                // may belong to such a topic too, so it is a stray, as in Kafka
                // (`BrokerMetadataPublisher.initializeManagers`).
                if let Some(old) = other {
                    self.mark_stray(ctx, &topic.name, index, old);
                }
                let dir = self.choose_dir(registration, preferred)?;
                (self.create_log(ctx, image, topic, index, dir)?, dir, true)
            }
        };
        let path = String::from(log.dir());
        let ix = self.table.insert(Partition::new(topic.name.clone(), topic.id, index, dir, log));
        self.storage.dirs[dir].high_watermarks_stale = true;
        if new {
            self.table.get_mut(ix).creating = true;
            let ticket = LogDir::write_partition_metadata(ctx.disk, &path, topic.id);
            self.register_sync(dir, ticket, SyncOwner::Creation(ix));
        }
        self.configure(ctx, image, ix);
        self.after_log_change(ix);
        if preferred.is_some_and(|dir| self.start_move(ctx, ix, dir).is_err()) {
            return self.table.get(ix).log.is_some().then_some(ix);
        }
        Some(ix)
    }

    /// Returns the directory assigned in the registration, or else the preferred one or the one with the fewest logs.
    fn choose_dir(&self, registration: &PartitionRegistration, preferred: Option<usize>) -> Option<usize> {
        let assigned = registration.directory_of(self.node_id).unwrap_or(directory::UNASSIGNED);
        let online = || self.storage.dirs.iter().enumerate().filter(|(_, d)| d.log_dir.is_some());
        if !directory::is_reserved(assigned)
            && let Some((index, _)) = online().find(|(_, d)| d.id == assigned)
        {
            return Some(index);
        }
        let any_offline = self.storage.dirs.iter().any(|d| d.log_dir.is_none());
        if any_offline && assigned != directory::UNASSIGNED {
            // The replica may be in the offline directory.
            return None;
        }
        let mut logs = alloc::vec![0; self.storage.dirs.len()];
        if online().nth(1).is_some() {
            self.table.iter().for_each(|(_, p)| logs[p.dir] += 1);
        }
        preferred.or_else(|| online().min_by_key(|(index, _)| logs[*index]).map(|(index, _)| index))
    }

    fn create_log(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        topic: &Arc<TopicImage>,
        index: i32,
        dir: usize,
    ) -> Option<Log> {
        let path = [&*self.storage.dirs[dir].path, "/", &topic.name, "-", &index.to_string()].concat();
        let config = self.topic_settings(ctx.config, image, &topic.name).log.clone();
        match Log::open(&path, config, LoadState::NEW, ctx.now, ctx.disk, ctx.codecs) {
            Ok((log, _)) => {
                emit_log_opened(ctx.out, &topic.name, Some(topic.id), index, &log);
                Some(log)
            }
            Err(error) => {
                self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
                None
            }
        }
    }

    /// Unregisters the timer, syncs and cleaner pass of a replica that was removed from the table.
    pub(super) fn unregister_log(&mut self, now: Instant, ix: PartitionIx, partition: &Partition) {
        if let Some(due) = partition.log_timer {
            self.log_timers.remove(&(due, ix));
        }
        for (_, owner) in self.storage.tickets.values_mut() {
            if matches!(owner, SyncOwner::Log(other_ix) | SyncOwner::Creation(other_ix) if *other_ix == ix) {
                *owner = SyncOwner::Other;
            }
        }
        self.cancel_cleaning(ix, now);
        self.storage.dirs[partition.dir].high_watermarks_stale = true;
    }

    /// Renames a log's directory now and removes it after `file.delete.delay.ms`.
    pub(super) fn delete_log(&mut self, ctx: &mut Ctx<'_>, partition: Partition) {
        if let Some(log) = partition.log {
            self.delete_log_in(ctx, partition.dir, log);
        }
    }

    fn delete_log_in(&mut self, ctx: &mut Ctx<'_>, dir: usize, mut log: Log) {
        let unique = random_uuid(ctx);
        if let Err(error) = log.rename_for_delete(ctx.disk, unique) {
            return self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
        }
        for ticket in log.take_tickets() {
            self.register_sync(dir, ticket, SyncOwner::Other);
        }
        let delay = log.config().file_delete_delay_ms.max(0) as u64;
        self.schedule_deletion(dir, ctx.now.mono.plus_millis(delay), PendingDeletion::Log(Box::new(log)));
    }

    /// Removes deleted logs whose delay has elapsed.
    pub(super) fn remove_deleted_logs(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(entry) = self.storage.deletions.first_entry()
            && entry.key().0 <= ctx.now.mono
        {
            let (dir, deletion) = entry.remove();
            if self.storage.dirs[dir].log_dir.is_none() {
                continue;
            }
            let result = match deletion {
                PendingDeletion::Log(log) => log.delete(ctx.disk).map_err(|e| alloc::format!("{e}")),
                PendingDeletion::Path(path) => match ctx.disk.remove(&path) {
                    Ok(()) | Err(DiskError::NotFound) => Ok(()),
                    Err(error) => Err(alloc::format!("{path}: {error}")),
                },
            };
            if let Err(reason) = result {
                self.fail_log_dir(ctx, dir, &reason);
            }
        }
    }

    // --- durability

    /// Registers a log's new syncs and its deadline. Must be called after every change to a log.
    #[inline]
    pub(super) fn after_log_change(&mut self, ix: PartitionIx) {
        let partition = self.table.get_mut(ix);
        let Some(log) = &mut partition.log else { return };
        let end = log.log_end_offset();
        // As in Kafka, data recovered after an unclean shutdown triggers no flush and raises no barrier.
        if end - log.recovery_point() >= log.config().flush_messages && log.flush_covers(end) {
            // The append started a flush. Kafka does both under one lock, so the records do not count until
            // they are durable.
            partition.flush_barrier = Some(end);
        }
        if log.deadline() != partition.log_timer || log.has_tickets() {
            self.register_log_activity(ix);
        }
    }

    /// Updates a log's registered deadline and registers its new syncs.
    #[inline(never)]
    fn register_log_activity(&mut self, ix: PartitionIx) {
        let partition = self.table.get_mut(ix);
        let (due, dir) = (partition.log().deadline(), partition.dir);
        if due != partition.log_timer {
            if let Some(old) = core::mem::replace(&mut partition.log_timer, due) {
                self.log_timers.remove(&(old, ix));
            }
            if let Some(due) = due {
                self.log_timers.insert((due, ix));
            }
        }
        for ticket in self.table.get_mut(ix).log_mut().take_tickets() {
            self.register_sync(dir, ticket, SyncOwner::Log(ix));
        }
    }

    /// Handles a completed sync. Returns false if the ticket does not belong to the replica manager.
    pub fn on_synced(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        ticket: Ticket,
        result: Result<(), DiskError>,
    ) -> bool {
        let Some((dir, owner)) = self.storage.tickets.remove(&ticket) else { return false };
        self.storage.dirs[dir].pending -= 1;
        if let Err(error) = result {
            self.fail_log_dir(ctx, dir, &alloc::format!("sync failed: {error}"));
        }
        match owner {
            SyncOwner::Log(ix) => {
                if let Some(log) = &mut self.table.get_mut(ix).log
                    && let SyncOutcome::Flushed { recovery_point } = log.on_synced(ticket, result)
                {
                    self.on_flushed(ctx, image, ix, recovery_point);
                }
                self.resume_cleaner_after_sync(ix, ctx.now.mono);
            }
            SyncOwner::Unclaimed(key) => {
                if let Some(found) = self.storage.unclaimed.get_mut(&key)
                    && let SyncOutcome::Flushed { recovery_point: up_to } =
                        found.log.on_synced(ticket, result)
                {
                    let (topic, partition, _) = key;
                    let partition = TopicPartition { topic, partition };
                    ctx.out.event(|| Event::LogFlushed { partition, up_to });
                }
            }
            SyncOwner::Creation(ix) => {
                let partition = self.table.get_mut(ix);
                partition.creating = false;
                if partition.flush_barrier.is_none() {
                    self.on_follower_flushed(ix);
                }
            }
            SyncOwner::Future(ix) => {
                if let Some(active) = self.storage.moves.active.get_mut(&ix) {
                    active.future.on_synced(ticket, result);
                }
            }
            SyncOwner::Other => {}
        }
        if !self.purgatory.held.is_empty() {
            self.release_held(ctx, image);
        }
        if !self.state_waiting.is_empty() {
            self.notify_durable_state_leaders();
        }
        self.advance_shutdown(ctx, dir);
        self.finish_input(ctx, image);
        true
    }

    /// Handles an advance of the recovery point.
    fn on_flushed(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, ix: PartitionIx, recovery_point: i64) {
        let partition = self.table.get(ix);
        ctx.out.event(|| Event::LogFlushed { partition: partition.name(), up_to: recovery_point });
        self.after_log_change(ix);
        let partition = self.table.get_mut(ix);
        let Some(barrier) = partition.flush_barrier else { return };
        if recovery_point < barrier {
            return;
        }
        partition.flush_barrier = None;
        if partition.is_leader() {
            self.complete_flushed(ctx, image, ix);
            self.advance_high_watermark(ctx, image, ix);
        } else if self.log_move(ix).is_none_or(|active| !active.holds_appends) {
            self.on_follower_flushed(ix);
        }
    }

    pub(super) fn dir_count(&self) -> usize {
        self.storage.dirs.len()
    }

    // --- failure

    pub(super) fn on_log_error(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, error: &LogError) {
        let dir = self.table.get(ix).dir;
        self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
    }

    /// Takes a log directory and its replicas offline until the broker restarts. The broker halts if this was
    /// its last directory or the one with the metadata log.
    pub(super) fn fail_log_dir(&mut self, ctx: &mut Ctx<'_>, dir_index: usize, reason: &str) {
        let dir = &mut self.storage.dirs[dir_index];
        if dir.log_dir.take().is_none() {
            return;
        }
        let (path, id) = (dir.path.clone(), dir.id);
        self.storage.failed.push(id);
        self.storage.unclaimed.retain(|_, l| l.dir != dir_index);
        ctx.out.event(|| Event::LogDirOffline { dir: path.clone(), reason: reason.into() });
        self.cancel_moves_of(ctx, dir_index);
        for ix in self.table.indexes() {
            if self.table.get(ix).dir != dir_index {
                continue;
            }
            self.stop_fetching(ix);
            let partition = self.table.get_mut(ix);
            partition.log = None;
            partition.leader_state = None;
            partition.flush_barrier = None;
            if let Some(due) = partition.log_timer.take() {
                self.log_timers.remove(&(due, ix));
            }
            self.cancel_cleaning(ix, ctx.now.mono);
            self.offline.push(ix);
        }
        if self.storage.dirs.iter().all(|d| d.log_dir.is_none()) {
            let reason = alloc::format!("Shutdown broker because all log dirs have failed: {path}: {reason}");
            ctx.out.items.push(Output::Halt { reason });
        } else if path == ctx.config.metadata.dir {
            let reason =
                alloc::format!("Shutdown broker because the metadata log dir {path} has failed: {reason}");
            ctx.out.items.push(Output::Halt { reason });
        }
    }

    // --- inspection

    /// Returns true if every log directory is offline, in which case the broker cannot run.
    pub fn is_offline(&self) -> bool {
        self.storage.dirs.iter().all(|d| d.log_dir.is_none())
    }

    /// Returns a fatal error if a log has a corrupt end, or if loading failed in the last online directory or in the one
    /// with the metadata log.
    pub(crate) fn fatal_load_error(&self, metadata_dir: &str) -> Option<String> {
        let mut failed = self.storage.dirs.iter().filter_map(|d| Some((&d.path, d.load_error.as_ref()?)));
        if let Some((_, error)) =
            failed.clone().find(|(_, error)| matches!(error, LogError::CorruptEnd { .. }))
        {
            return Some(alloc::format!("Error starting LogManager: {error}"));
        }
        if self.is_offline() {
            let (_, error) = failed.next_back()?;
            return Some(alloc::format!("Shutdown broker because all log dirs have failed: {error}"));
        }
        let (path, error) = failed.find(|(path, _)| *path == metadata_dir)?;
        Some(alloc::format!("Shutdown broker because the metadata log dir {path} has failed: {error}"))
    }

    /// Whether any log directory is offline.
    pub(crate) fn has_offline_dir(&self) -> bool {
        self.storage.dirs.iter().any(|d| d.log_dir.is_none())
    }

    /// Returns the index, path and online status of each directory, for DescribeLogDirs.
    pub(super) fn log_dirs(&self) -> impl Iterator<Item = (usize, &str, bool)> {
        self.storage.dirs.iter().enumerate().map(|(index, d)| (index, &*d.path, d.log_dir.is_some()))
    }

    /// The id of a log directory; zero if it has none.
    pub(super) fn directory_id(&self, dir: usize) -> Uuid {
        self.storage.dirs[dir].id
    }
}

fn emit_log_opened(out: &mut Outputs, topic: &Arc<str>, topic_id: Option<Uuid>, partition: i32, log: &Log) {
    out.event(|| Event::LogOpened {
        partition: TopicPartition { topic: topic.clone(), partition },
        topic_id,
        log_start_offset: log.log_start_offset(),
        log_end_offset: log.log_end_offset(),
        epochs: log.epochs().iter().map(|entry| (entry.epoch, entry.start_offset)).collect(),
    });
}

fn random_uuid(ctx: &mut Ctx<'_>) -> Uuid {
    use rand_core::Rng as _;
    let mut bytes = [0; 16];
    ctx.rng.fill_bytes(&mut bytes);
    Uuid::from_random(bytes)
}
