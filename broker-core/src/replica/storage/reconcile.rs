//! Reconciles the logs on disk with the metadata: strays, duplicates and future logs.
//!
//! Follows Kafka's `LogManager.loadLog` and `LogManager.recoverAbandonedFutureLogs`. An unused log is renamed
//! to `-stray` and kept. Only the redundant copy of a move between log directories is deleted.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::Uuid;

use super::super::ReplicaManager;
use super::{FutureLog, PendingDeletion, SyncOwner, UnclaimedLog, emit_log_opened, random_uuid};
use crate::ctx::Ctx;
use crate::event::Event;
use crate::log::{Log, LogConfig, LogError, stray_name};
use crate::metadata::{MetadataImage, directory};

const NOT_ASSIGNED: &str = "is not assigned to this broker";

impl ReplicaManager {
    /// Leaves at most one log for each partition. Call it once all logs are loaded and `image` has caught up, before the
    /// first [`ReplicaManager::on_metadata`]. After an error the broker must not start.
    pub fn reconcile_logs(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) -> Result<(), String> {
        while let Some((topic, partition, _)) = self.storage.unclaimed.keys().find(|key| key.2 > 0).cloned() {
            self.choose_copy(ctx, image, &topic, partition)?;
        }
        for future in core::mem::take(&mut self.storage.futures) {
            self.recover_future_log(ctx, image, &future);
        }
        Ok(())
    }

    /// Renames all logs that the metadata does not assign to this broker to `-stray`. Call this once the
    /// metadata has caught up.
    pub fn on_metadata_caught_up(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(((topic, partition, _), unclaimed)) = self.storage.unclaimed.pop_first() {
            self.mark_stray(ctx, &topic, partition, unclaimed);
        }
    }

    /// Returns the directory id assigned to this broker's replica, if the metadata has one for this topic id.
    fn assigned_directory(
        &self,
        image: &MetadataImage,
        topic: &str,
        topic_id: Option<Uuid>,
        partition: i32,
    ) -> Option<Uuid> {
        let topic = image.topics.topic(topic_id?).filter(|found| *found.name == *topic)?;
        topic.partitions.get(&partition)?.directory_of(self.node_id)
    }

    fn is_assigned_directory(&self, dir: usize, assigned: Option<Uuid>) -> bool {
        assigned.is_some_and(|id| !directory::is_reserved(id) && id == self.storage.dirs[dir].id)
    }

    /// Keeps one of several logs of a partition. Kafka refuses to start with two logs of the same topic id;
    /// here that happens only if the metadata does not identify the one in use.
    fn choose_copy(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        topic: &Arc<str>,
        partition: i32,
    ) -> Result<(), String> {
        let all = (topic.clone(), partition, 0)..=(topic.clone(), partition, usize::MAX);
        let assigned = |copy: &UnclaimedLog| self.assigned_directory(image, topic, copy.topic_id, partition);
        let copies = self.storage.unclaimed.range(all);
        let valid: Vec<_> = copies.clone().filter(|(_, copy)| assigned(copy).is_some()).collect();
        let known: Vec<_> =
            valid.iter().filter(|(_, copy)| self.is_assigned_directory(copy.dir, assigned(copy))).collect();
        let chosen = match (&valid[..], &known[..]) {
            ([], _) => None,
            ([(key, _)], _) | (_, &[(key, _)]) => Some(key.2),
            ([(_, first), (_, second), ..], _) => {
                let describe = |log: &Log| format!("{} (log end offset {})", log.dir(), log.log_end_offset());
                return Err(format!(
                    "Duplicate log directories for {topic}-{partition} are found in both {} and {}, and the controller \
                     does not know which one was in use. Remove the outdated one and start the broker again.",
                    describe(&first.log),
                    describe(&second.log)
                ));
            }
        };
        let duplicate = chosen.map(|copy| {
            let used = &self.storage.unclaimed[&(topic.clone(), partition, copy)].log;
            format!("is a duplicate of the assigned log {}", used.dir())
        });
        let unused: Vec<_> = (copies.filter(|(key, _)| Some(key.2) != chosen))
            .map(|(key, copy)| (key.clone(), duplicate.as_deref().filter(|_| assigned(copy).is_some())))
            .collect();
        // A failed rename takes the directory offline and removes its logs from `unclaimed`.
        for (key, reason) in unused {
            if let Some(copy) = self.storage.unclaimed.remove(&key) {
                copy.log.close_files(ctx.disk);
                self.rename_to_stray(
                    ctx,
                    copy.dir,
                    copy.log.dir(),
                    (topic, partition),
                    reason.unwrap_or(NOT_ASSIGNED),
                );
            }
        }
        if let Some(used) =
            chosen.and_then(|copy| self.storage.unclaimed.remove(&(topic.clone(), partition, copy)))
        {
            // The partition's latest `LogOpened` event may describe another copy.
            emit_log_opened(ctx.out, topic, used.topic_id, partition, &used.log);
            self.storage.unclaimed.insert((topic.clone(), partition, 0), used);
        }
        Ok(())
    }

    /// Completes a move between log directories that was reported to the controller (KAFKA-16082), or starts it again.
    /// Kafka completes it even if the current log has more records, and loses these.
    fn recover_future_log(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, future: &FutureLog) {
        let FutureLog { dir, found, .. } = future;
        let (topic, partition): (Arc<str>, i32) = (Arc::from(&*found.topic), found.partition);
        let key = (topic.clone(), partition, 0);
        if let Some(other) = self.storage.unclaimed.get(&key)
            && self.assigned_directory(image, &topic, other.topic_id, partition).is_none()
        {
            // Its directory may have the name that the future log is about to get.
            let other = self.storage.unclaimed.remove(&key).expect("the log was looked up above");
            self.mark_stray(ctx, &topic, partition, other);
        }
        if self.storage.dirs[*dir].log_dir.is_none() {
            return;
        }
        let assigned = self.assigned_directory(image, &topic, found.topic_id, partition);
        let has_moved = self.storage.unclaimed.get(&key).is_some_and(|current| current.dir == *dir);
        let is_reported = self.is_assigned_directory(*dir, assigned);
        let source = self.storage.unclaimed.get(&key).filter(|source| source.topic_id == found.topic_id);
        if let Some(source) = source.filter(|_| !has_moved)
            && !(is_reported
                && future_reaches(ctx, future, source.log.config().clone(), source.log.log_end_offset()))
        {
            self.storage.moves.preferred_dirs.insert((topic, partition), *dir);
            return self.schedule_deletion(*dir, ctx.now.mono, PendingDeletion::Path(found.path.clone()));
        }
        if has_moved || !is_reported {
            let reason = "is left over from a move between log directories that cannot be resumed";
            return self.rename_to_stray(ctx, *dir, &found.path, (&topic, partition), reason);
        }
        let log = match self.promote_future_log(ctx, image, &topic, future) {
            Ok(log) => log,
            Err(error) => {
                // The replica goes offline with its assigned directory. The source is left unchanged on disk.
                if let Some(source) = self.storage.unclaimed.remove(&key) {
                    source.log.close_files(ctx.disk);
                }
                return self.fail_log_dir(ctx, *dir, &format!("{error}"));
            }
        };
        emit_log_opened(ctx.out, &topic, found.topic_id, partition, &log);
        let text = format!(
            "{} is now {}: an interrupted move between log directories is complete",
            found.path,
            log.dir()
        );
        ctx.out.event(|| Event::Warning { text });
        if let Some(source) =
            self.storage.unclaimed.insert(key, UnclaimedLog { log, topic_id: found.topic_id, dir: *dir })
        {
            self.delete_log_in(ctx, source.dir, source.log);
        }
    }

    /// Renames a future log to the name of the current one, and recovers it.
    fn promote_future_log(
        &mut self,
        ctx: &mut Ctx<'_>,
        image: &MetadataImage,
        topic: &Arc<str>,
        future: &FutureLog,
    ) -> Result<Log, LogError> {
        let FutureLog { dir, found, state, compaction } = future;
        let path = format!("{}/{topic}-{}", self.storage.dirs[*dir].path, found.partition);
        ctx.disk
            .rename(&found.path, &path)
            .map_err(|error| LogError::Disk { path: found.path.clone(), error })?;
        let renamed = ctx.disk.sync_dir(&self.storage.dirs[*dir].path);
        self.register_sync(*dir, renamed, SyncOwner::Other);
        let config = self.topic_settings(ctx.config, image, topic).log.clone();
        let (mut log, _) = Log::open_with(&path, config, *state, *compaction, ctx.now, ctx.disk, ctx.codecs)?;
        for ticket in log.take_tickets() {
            self.register_sync(*dir, ticket, SyncOwner::Other);
        }
        Ok(log)
    }

    /// Renames a log that does not belong to a replica of this broker. The metadata never asked to delete it.
    pub(super) fn mark_stray(
        &mut self,
        ctx: &mut Ctx<'_>,
        topic: &str,
        partition: i32,
        unclaimed: UnclaimedLog,
    ) {
        let reason = if unclaimed.topic_id.is_some() { NOT_ASSIGNED } else { "has no partition.metadata" };
        unclaimed.log.close_files(ctx.disk);
        self.rename_to_stray(ctx, unclaimed.dir, unclaimed.log.dir(), (topic, partition), reason);
    }

    fn rename_to_stray(
        &mut self,
        ctx: &mut Ctx<'_>,
        dir: usize,
        from: &str,
        (topic, partition): (&str, i32),
        reason: &str,
    ) {
        let parent = &self.storage.dirs[dir].path;
        let to = format!("{parent}/{}", stray_name(topic, partition, random_uuid(ctx)));
        if let Err(error) = ctx.disk.rename(from, &to) {
            return self.fail_log_dir(ctx, dir, &format!("{from}: {error}"));
        }
        let ticket = ctx.disk.sync_dir(parent);
        self.register_sync(dir, ticket, SyncOwner::Other);
        ctx.out.event(|| Event::Warning { text: format!("{from} {reason} and is now {to}") });
    }
}

/// Returns true if a future log can be recovered and has the records below `end`.
fn future_reaches(ctx: &mut Ctx<'_>, future: &FutureLog, config: LogConfig, end: i64) -> bool {
    let FutureLog { found, state, compaction, .. } = future;
    let opened = Log::open_with(&found.path, config, *state, *compaction, ctx.now, ctx.disk, ctx.codecs);
    // The log is either recovered again or deleted, so nothing waits for its syncs.
    opened.is_ok_and(|(log, _)| {
        log.close_files(ctx.disk);
        log.log_end_offset() >= end
    })
}
