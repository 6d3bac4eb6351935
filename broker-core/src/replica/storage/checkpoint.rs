//! Writes a log directory's checkpoints: high watermarks, recovery points, log start offsets and cleaner
//! offsets.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::super::ReplicaManager;
use super::SyncOwner;
use crate::ctx::Ctx;

impl ReplicaManager {
    /// Writes the high watermarks of each directory that has logs, even if unchanged. As in Kafka, this is
    /// how the failure of an otherwise idle directory is detected.
    pub(in crate::replica) fn checkpoint_high_watermarks(&mut self, ctx: &mut Ctx<'_>) {
        for dir in 0..self.storage.dirs.len() {
            let Some(log_dir) = &self.storage.dirs[dir].log_dir else { continue };
            let logs = self.table.iter().filter(|(_, p)| p.dir == dir && p.log.is_some());
            let unclaimed = (self.storage.unclaimed.iter().filter(|(_, l)| l.dir == dir))
                .map(|((topic, partition, _), l)| (&**topic, *partition, l.log.high_watermark()));
            let entries = logs.map(|(_, p)| (&*p.topic, p.index, p.log().high_watermark())).chain(unclaimed);
            let mut entries = entries.peekable();
            // Write an empty checkpoint if the old one may still list removed logs.
            if entries.peek().is_none() && !self.storage.dirs[dir].high_watermarks_stale {
                continue;
            }
            let ticket = log_dir.write_high_watermarks(ctx.disk, entries);
            self.storage.dirs[dir].high_watermarks_stale = false;
            self.register_sync(dir, ticket, SyncOwner::Other);
        }
    }

    /// Writes the recovery points of one directory.
    pub(in crate::replica) fn checkpoint_recovery_points(&mut self, ctx: &mut Ctx<'_>, dir: usize) {
        let Some(log_dir) = &self.storage.dirs[dir].log_dir else { return };
        let logs = self.table.iter().filter(|(_, p)| p.dir == dir && p.log.is_some());
        let unclaimed = (self.storage.unclaimed.iter().filter(|(_, l)| l.dir == dir))
            .map(|((topic, partition, _), l)| (&**topic, *partition, l.log.recovery_point()));
        let entries = logs.map(|(_, p)| (&*p.topic, p.index, p.log().recovery_point())).chain(unclaimed);
        let ticket = log_dir.write_recovery_points(ctx.disk, entries);
        self.register_sync(dir, ticket, SyncOwner::Other);
    }

    /// Writes those log start offsets of one directory that are above their log's first segment base.
    pub(in crate::replica) fn checkpoint_log_starts(&mut self, ctx: &mut Ctx<'_>, dir: usize) {
        let Some(log_dir) = &self.storage.dirs[dir].log_dir else { return };
        let logs =
            self.table.iter().filter(|(_, p)| p.dir == dir).filter_map(|(_, p)| Some((p, p.log.as_ref()?)));
        let unclaimed = (self.storage.unclaimed.iter().filter(|(_, l)| l.dir == dir))
            .map(|((topic, partition, _), l)| (&**topic, *partition, &l.log));
        let entries = logs.map(|(p, log)| (&*p.topic, p.index, log)).chain(unclaimed);
        let entries = entries.filter(|(_, _, log)| log.log_start_offset() > log.first_segment_base());
        let futures = (self.storage.futures.iter().filter(|f| f.dir == dir && f.state.log_start_offset > 0))
            .map(|f| (&*f.found.topic, f.found.partition, f.state.log_start_offset));
        let entries = entries.map(|(topic, index, log)| (topic, index, log.log_start_offset()));
        let ticket = log_dir.write_log_starts(ctx.disk, futures.chain(entries));
        self.register_sync(dir, ticket, SyncOwner::Other);
    }

    /// Writes the cleaner offsets of one directory if they changed.
    pub(in crate::replica) fn checkpoint_cleaner_offsets(&mut self, ctx: &mut Ctx<'_>, dir: usize) {
        let logs = self.table.iter().filter(|(_, p)| p.dir == dir);
        let logs = logs.filter_map(|(_, p)| Some((p.topic.clone(), p.index, p.log.as_ref()?.cleaned_to()?)));
        let unclaimed = (self.storage.unclaimed.iter().filter(|(_, l)| l.dir == dir))
            .filter_map(|((topic, partition, _), l)| Some((topic.clone(), *partition, l.log.cleaned_to()?)));
        let entries: Vec<(Arc<str>, i32, i64)> = logs.chain(unclaimed).collect();
        let state = &mut self.storage.dirs[dir];
        let Some(log_dir) = &state.log_dir else { return };
        if state.cleaner_offsets == entries {
            return;
        }
        let offsets = entries.iter().map(|(topic, index, to)| (&**topic, *index, *to));
        let ticket = log_dir.write_cleaner_offsets(ctx.disk, offsets);
        state.cleaner_offsets = entries;
        self.register_sync(dir, ticket, SyncOwner::Other);
    }
}
