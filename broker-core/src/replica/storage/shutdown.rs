//! Clean shutdown of the log directories: close all logs, write the checkpoints, then write the
//! clean-shutdown markers.

use super::super::ReplicaManager;
use super::super::partition::PartitionIx;
use super::{LOGS_PER_STEP, ShutdownStage, SyncOwner, UnclaimedKey};
use crate::ctx::Ctx;

/// A log that remains to be closed during shutdown.
#[derive(Clone, Debug)]
pub(in crate::replica) enum Unclosed {
    Replica(PartitionIx),
    /// A log that has not yet been matched to a replica in the metadata.
    Unclaimed(UnclaimedKey),
}

impl ReplicaManager {
    /// Starts a clean shutdown: stops the fetchers, flushes the logs, and writes the checkpoints and finally
    /// the clean-shutdown markers. Each step waits until the previous one is durable.
    /// [`ReplicaManager::is_shut_down`] reports completion.
    pub fn shutdown(&mut self, ctx: &mut Ctx<'_>) {
        if core::mem::replace(&mut self.stopping, true) {
            return;
        }
        self.stop_fetchers(ctx);
        // The marker covers all logs, so finish loading them first.
        if !self.is_loading() {
            self.start_closing(ctx);
        }
    }

    /// Takes the next step of loading or closing.
    pub(in crate::replica) fn next_storage_step(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_loading() {
            self.load_next(ctx);
            if self.stopping && !self.is_loading() {
                self.start_closing(ctx);
            }
        } else {
            self.close_next(ctx);
        }
    }

    fn start_closing(&mut self, ctx: &mut Ctx<'_>) {
        self.checkpoint_high_watermarks(ctx);
        // Close unclaimed logs too. The marker also covers them, and the changes made by their recovery are
        // not yet durable.
        let unclaimed = self.storage.unclaimed.keys().cloned().map(Unclosed::Unclaimed);
        self.storage.unclosed =
            self.table.iter().map(|(ix, _)| Unclosed::Replica(ix)).chain(unclaimed).collect();
        self.close_next(ctx);
    }

    fn close_next(&mut self, ctx: &mut Ctx<'_>) {
        for _ in 0..LOGS_PER_STEP {
            match self.storage.unclosed.pop_front() {
                Some(Unclosed::Replica(ix)) => self.close_replica(ctx, ix),
                Some(Unclosed::Unclaimed(key)) => self.close_unclaimed(ctx, key),
                None => break,
            }
        }
        if !self.storage.unclosed.is_empty() {
            self.storage.step_at = Some(ctx.now.mono);
            return;
        }
        self.storage.step_at = None;
        for dir in 0..self.storage.dirs.len() {
            self.storage.dirs[dir].stage = ShutdownStage::Closing;
            self.advance_shutdown(ctx, dir);
        }
    }

    fn close_replica(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let Some(log) = &mut self.table.get_mut(ix).log else { return };
        if let Err(error) = log.close(ctx.now, ctx.disk, ctx.codecs) {
            self.on_log_error(ctx, ix, &error);
        }
        self.after_log_change(ix);
    }

    fn close_unclaimed(&mut self, ctx: &mut Ctx<'_>, key: UnclaimedKey) {
        let Some(unclaimed) = self.storage.unclaimed.get_mut(&key) else { return };
        let dir = unclaimed.dir;
        if let Err(error) = unclaimed.log.close(ctx.now, ctx.disk, ctx.codecs) {
            return self.fail_log_dir(ctx, dir, &alloc::format!("{error}"));
        }
        for ticket in unclaimed.log.take_tickets() {
            self.register_sync(dir, ticket, SyncOwner::Unclaimed(key.clone()));
        }
    }

    pub(super) fn advance_shutdown(&mut self, ctx: &mut Ctx<'_>, dir: usize) {
        while self.storage.dirs[dir].pending == 0 {
            let state = &mut self.storage.dirs[dir];
            let Some(log_dir) = &state.log_dir else { return };
            match state.stage {
                ShutdownStage::Open | ShutdownStage::Clean => return,
                ShutdownStage::Closing => {
                    state.stage = ShutdownStage::Checkpointing;
                    self.checkpoint_recovery_points(ctx, dir);
                    self.checkpoint_log_starts(ctx, dir);
                }
                ShutdownStage::Checkpointing => {
                    state.stage = ShutdownStage::Marking;
                    let ticket = log_dir.mark_clean(ctx.disk, self.broker_epoch);
                    self.register_sync(dir, ticket, SyncOwner::Other);
                }
                ShutdownStage::Marking => state.stage = ShutdownStage::Clean,
            }
        }
    }

    /// Whether every directory that is online is marked clean.
    pub fn is_shut_down(&self) -> bool {
        self.stopping
            && self.storage.dirs.iter().all(|d| d.log_dir.is_none() || d.stage == ShutdownStage::Clean)
    }
}
