//! Moves replicas between the log directories of this broker (AlterReplicaLogDirs, KIP-113 and KIP-858).
//!
//! Follows Kafka's `ReplicaManager.alterReplicaLogDirs` and `ReplicaAlterLogDirsThread`:
//!
//! 1. A future log is created in the target directory, and the current log is copied into it. The cleaner leaves the
//!    replica alone meanwhile, since it could remove a tombstone whose older value has already been copied.
//! 2. Once the copy has caught up, the broker reports the new directory to the controller.
//! 3. Once the metadata has it, the future log replaces the current one, which is deleted.
//!
//! Unlike Kafka, the future log is first made as durable as the current one, so that a move never loses synced records.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::{ErrorCode, Uuid};

use super::super::ReplicaManager;
use super::super::partition::PartitionIx;
use super::super::session::TopicRef;
use super::{PendingDeletion, SyncOwner, random_uuid};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{AppendError, CopyError, LoadState, Log, LogDir, LogError, ReadError, future_name};
use crate::metadata::{MetadataImage, TopicIdPartition};

/// Time between two steps while there is something to copy or a sync to wait for.
const STEP_INTERVAL: Nanos = Nanos::from_millis(1);
/// Time between two steps while the moves wait for the throttle or the controller.
const BACKOFF: Nanos = Nanos::from_millis(100);
/// Limit on the directories that are remembered for replicas that do not exist yet.
const MAX_PREFERRED_DIRS: usize = 100_000;

/// A move in progress.
#[derive(Clone, Debug)]
pub(in crate::replica) struct LogMove {
    /// Index of the target directory.
    pub dir: usize,
    pub future: Log,
    /// True once the target directory has been reported to the controller.
    pub reported: bool,
    /// True once the future log has been flushed, which makes its files durable.
    flushed: bool,
    /// True while appends wait, so that the flushes of the future log can catch up with those of the current one.
    pub holds_appends: bool,
}

/// The moves of a broker.
#[derive(Clone, Debug, Default)]
pub(in crate::replica) struct Moves {
    pub active: SortedMap<PartitionIx, LogMove>,
    /// Target directories of replicas that this broker does not have yet.
    pub preferred_dirs: BTreeMap<(Arc<str>, i32), usize>,
}

impl ReplicaManager {
    /// Starts moving a replica to the directory at `path`. Its current directory cancels a move.
    pub(in crate::replica) fn alter_log_dir(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        (topic, partition): (&str, i32),
        path: &str,
    ) -> Result<(), ErrorCode> {
        let is_target = |dir: &super::DirState| path.strip_prefix('/') == Some(dir.path.trim_matches('/'));
        let dir = self.storage.dirs.iter().position(is_target).ok_or(ErrorCode::LOG_DIR_NOT_FOUND)?;
        if self.storage.dirs[dir].log_dir.is_none() {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let Some(ix) = self.table.find(TopicRef::Name(topic), partition) else {
            let preferred = &mut self.storage.moves.preferred_dirs;
            if preferred.len() < MAX_PREFERRED_DIRS && topic.len() <= usize::from(u8::MAX) {
                preferred.insert((topic.into(), partition), dir);
            }
            return Err(
                match image.topics.topic_named(topic).is_some_and(|t| t.partitions.contains_key(&partition)) {
                    true => ErrorCode::REPLICA_NOT_AVAILABLE,
                    false => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                },
            );
        };
        if self.storage.moves.active.get(&ix).is_some_and(|active| active.dir == dir) {
            return Ok(());
        }
        self.cancel_move(ctx, ix);
        self.start_move(ctx, ix, dir)
    }

    /// Takes the directory that was requested for a replica before it existed, if that is online.
    pub(super) fn take_preferred_dir(&mut self, topic: &Arc<str>, partition: i32) -> Option<usize> {
        if self.storage.moves.preferred_dirs.is_empty() {
            return None;
        }
        let dir = self.storage.moves.preferred_dirs.remove(&(topic.clone(), partition));
        dir.filter(|dir| self.storage.dirs[*dir].log_dir.is_some())
    }

    /// Creates a future log in `dir`, unless the replica is there already.
    pub(super) fn start_move(
        &mut self,
        ctx: &mut Ctx<'_>,
        ix: PartitionIx,
        dir: usize,
    ) -> Result<(), ErrorCode> {
        let partition = self.table.get_mut(ix);
        let log = partition.log.as_mut().ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        if partition.dir == dir {
            return Ok(());
        }
        if let Err(error) = log.abort_cleaning(ctx.disk) {
            self.on_log_error(ctx, ix, &error);
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let (config, name, topic_id) = (log.config().clone(), partition.name(), partition.topic_id);
        self.cancel_cleaning(ix, ctx.now.mono);
        let to = self.storage.dirs[dir].path.clone();
        let path = format!("{to}/{}", future_name(&name.topic, name.partition, random_uuid(ctx)));
        let (future, _) =
            Log::open(&path, config, LoadState::NEW, ctx.now, ctx.disk, ctx.codecs).map_err(|error| {
                self.fail_log_dir(ctx, dir, &error.to_string());
                ErrorCode::KAFKA_STORAGE_ERROR
            })?;
        let ticket = LogDir::write_partition_metadata(ctx.disk, &path, topic_id);
        self.register_sync(dir, ticket, SyncOwner::Other);
        let log_move = LogMove { dir, future, reported: false, flushed: false, holds_appends: false };
        self.storage.moves.active.insert(ix, log_move);
        self.schedule.moves = ctx.now.mono;
        self.next_periodic_at = self.schedule.next();
        ctx.event(|| Event::LogMoveStarted { partition: name, to });
        Ok(())
    }

    /// Ends a replica's move, if it has one, and deletes the future log.
    pub(in crate::replica) fn cancel_move(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let Some(log_move) = self.storage.moves.active.remove(&ix) else { return };
        let source = self.table.get(ix).dir;
        if log_move.reported {
            self.report_directory(ctx, ix, source);
        }
        if log_move.holds_appends {
            self.release_appends(ctx, ix, source);
        }
        let LogMove { dir, mut future, .. } = log_move;
        for ticket in future.take_tickets() {
            self.register_sync(dir, ticket, SyncOwner::Other);
        }
        // Nobody reads a future log, so it needs no delay.
        self.schedule_deletion(dir, ctx.now.mono, PendingDeletion::Log(future.into()));
    }

    /// Ends the moves from and to a directory that has failed.
    pub(super) fn cancel_moves_of(&mut self, ctx: &mut Ctx<'_>, dir: usize) {
        let moves = self.storage.moves.active.iter();
        let affected = moves.filter(|(ix, active)| active.dir == dir || self.table.get(**ix).dir == dir);
        for ix in affected.map(|(ix, _)| *ix).collect::<Vec<_>>() {
            self.cancel_move(ctx, ix);
        }
    }

    /// Truncates the future log of a replica whose current log has been truncated.
    pub(in crate::replica) fn truncate_future_log(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let Some(LogMove { future, dir, .. }) = self.storage.moves.active.get_mut(&ix) else { return };
        let (end, dir) = (self.table.get(ix).log().log_end_offset(), *dir);
        if let Err(error) = future.truncate_to(ctx.now, ctx.disk, ctx.codecs, end) {
            self.fail_log_dir(ctx, dir, &error.to_string());
        }
    }

    /// Takes one step of the moves. Returns the time of the next.
    ///
    /// As in Kafka, one replica is copied at a time. Those before it that have caught up stay so.
    pub(in crate::replica) fn advance_moves(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) -> Instant {
        let now = ctx.now.mono;
        let mut next = now + BACKOFF;
        for ix in self.storage.moves.active.keys().copied().collect::<Vec<_>>() {
            let is_throttled = self.quotas.log_dirs.exceeded(now);
            let Some(active) = self.storage.moves.active.get(&ix) else { continue };
            // A throttle must not prolong the wait of producers.
            let copied = if is_throttled && !active.holds_appends { 0 } else { self.copy_next(ctx, ix) };
            let Some(active) = self.storage.moves.active.get(&ix) else { continue };
            let has_caught_up = active.future.log_end_offset() == self.table.get(ix).log().log_end_offset();
            if has_caught_up && self.is_move_confirmed(ctx, image, ix) {
                self.finish_move(ctx, ix);
                next = now + STEP_INTERVAL;
            }
            self.register_future_syncs(ix);
            if copied > 0 && !has_caught_up {
                return now + STEP_INTERVAL;
            }
        }
        if self.storage.moves.active.is_empty() { Instant::NEVER } else { next }
    }

    /// Copies the next batches of a replica, and returns their size. A failure ends the move.
    fn copy_next(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) -> usize {
        let Some(LogMove { future, dir, .. }) = self.storage.moves.active.get_mut(&ix) else { return 0 };
        let (current, target) = (self.table.get(ix).log(), *dir);
        let max_bytes = self.settings.fetch_max_bytes.max(0) as usize;
        match future.copy_from(ctx.now, ctx.disk, ctx.codecs, current, max_bytes) {
            Ok(bytes) => {
                self.quotas.log_dirs.record(bytes, ctx.now.mono);
                return bytes;
            }
            Err(CopyError::Read(ReadError::Disk(error))) => {
                let error = LogError::Disk { path: current.dir().into(), error };
                self.on_log_error(ctx, ix, &error);
            }
            Err(error @ (CopyError::Append(AppendError::Disk(_)) | CopyError::Truncate(_))) => {
                self.fail_log_dir(ctx, target, &error.to_string())
            }
            Err(error) => {
                let text = format!("{} is not moved to another log directory: {error}", current.name());
                ctx.event(|| Event::Warning { text });
                self.cancel_move(ctx, ix);
            }
        }
        0
    }

    fn register_future_syncs(&mut self, ix: PartitionIx) {
        let Some(LogMove { future, dir, .. }) = self.storage.moves.active.get_mut(&ix) else { return };
        let (dir, tickets) = (*dir, future.take_tickets());
        tickets.into_iter().for_each(|ticket| self.register_sync(dir, ticket, SyncOwner::Future(ix)));
    }

    /// Reports the target directory once. Returns true if the metadata has it.
    fn is_move_confirmed(&mut self, ctx: &Ctx<'_>, image: &MetadataImage, ix: PartitionIx) -> bool {
        let active = self.storage.moves.active.get_mut(&ix).expect("the caller found the move");
        let (dir, was_reported) = (active.dir, core::mem::replace(&mut active.reported, true));
        if !was_reported {
            self.report_directory(ctx, ix, dir);
        }
        let partition = self.table.get(ix);
        let registration =
            image.partition(TopicIdPartition { topic_id: partition.topic_id, partition: partition.index });
        let target = self.directory_id(dir);
        target == Uuid::ZERO || registration.and_then(|r| r.directory_of(self.node_id)) == Some(target)
    }

    /// Replaces the current log with a future log that has caught up, or first starts the flush that this needs.
    fn finish_move(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let active = self.storage.moves.active.get_mut(&ix).expect("the caller found the move");
        let partition = self.table.get_mut(ix);
        if partition.creating && !active.holds_appends {
            return;
        }
        let current = partition.log();
        let is_behind = active.future.recovery_point() < current.recovery_point() || current.is_flushing();
        if active.flushed && !is_behind && !active.future.is_flushing() {
            return self.replace_current_log(ctx, ix);
        }
        // With `flush.messages`, the current log would stay ahead for as long as there is traffic. A coordinator
        // cannot wait, but leaves gaps between its writes.
        if active.flushed && current.config().flush_messages != i64::MAX && !partition.internal {
            (active.holds_appends, partition.creating) = (true, true);
        }
        if !active.future.is_flushing() {
            active.future.flush_all(ctx.disk);
            active.flushed = true;
        }
    }

    fn replace_current_log(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let active = self.storage.moves.active.get_mut(&ix).expect("the caller found the move");
        let (partition, target) = (self.table.get_mut(ix), active.dir);
        let to: String = self.storage.dirs[target].path.clone();
        let path = format!("{to}/{}", partition.name());
        if let Err(error) = active.future.take_over(ctx.disk, ctx.codecs, partition.log(), &path) {
            return self.fail_log_dir(ctx, target, &error.to_string());
        }
        let LogMove { future, holds_appends, .. } =
            self.storage.moves.active.remove(&ix).expect("it was found above");
        let old = core::mem::replace(partition.log_mut(), future);
        let source = core::mem::replace(&mut partition.dir, target);
        let from = self.storage.dirs[source].path.clone();
        ctx.out.event(|| Event::LogMoved { partition: partition.name(), from, to });
        self.after_log_change(ix);
        // Parked fetches have positions in the old segments.
        self.notify_changed(ix, true);
        self.delete_log_in(ctx, source, old);
        if holds_appends {
            self.release_appends(ctx, ix, source);
        }
        for dir in [source, target] {
            self.storage.dirs[dir].high_watermarks_stale = true;
            self.checkpoint_recovery_points(ctx, dir);
            self.checkpoint_log_starts(ctx, dir);
            self.checkpoint_cleaner_offsets(ctx, dir);
        }
        self.checkpoint_high_watermarks(ctx);
    }

    /// Lets appends continue once the names in the source directory are durable.
    fn release_appends(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx, source: usize) {
        let ticket = ctx.disk.sync_dir(&self.storage.dirs[source].path);
        self.register_sync(source, ticket, SyncOwner::Creation(ix));
    }

    /// Returns the move of a replica to another log directory.
    pub(in crate::replica) fn log_move(&self, ix: PartitionIx) -> Option<&LogMove> {
        self.storage.moves.active.get(&ix)
    }
}
