//! Periodic log maintenance: retention, `flush.ms`, producer expiration and file deletion.

use alloc::sync::Arc;

use super::super::ReplicaManager;
use super::super::partition::PartitionIx;
use crate::config::Dynamic;
use crate::ctx::Ctx;
use crate::event::Event;
use crate::metadata::MetadataImage;

impl ReplicaManager {
    /// Deletes old segments by size, age and log start offset. Runs every `log.retention.check.interval.ms`.
    pub(in crate::replica) fn enforce_retention(&mut self, ctx: &mut Ctx<'_>) {
        for ix in self.table.indexes() {
            // The cleaner applies retention to compacted logs.
            if self.table.get(ix).log.as_ref().is_some_and(|log| !log.config().compact) {
                self.enforce_log_retention(ctx, ix);
            }
        }
    }

    /// Deletes the old segments of one log.
    pub(in crate::replica) fn enforce_log_retention(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        let log = self.table.get_mut(ix).log_mut();
        let from = log.log_start_offset();
        let deleted = match log.delete_old_segments(ctx.now, ctx.disk, ctx.codecs) {
            Ok(deleted) => deleted,
            Err(error) => return self.on_log_error(ctx, ix, &error),
        };
        if deleted.is_empty() {
            return;
        }
        let to = log.log_start_offset();
        let partition = self.table.get(ix);
        for segments in deleted {
            let reason = || Arc::from(alloc::format!("{}", segments.reason));
            let count = segments.count as u32;
            ctx.out.event(|| Event::SegmentsDeleted { partition: partition.name(), count, reason: reason() });
        }
        if from != to {
            let expired = true;
            ctx.out.event(|| Event::LogStartOffsetAdvanced {
                partition: partition.name(),
                from,
                to,
                expired,
            });
            self.notify_changed(ix, false);
            self.check_low_watermark(ctx, ix);
        }
        self.after_log_change(ix);
    }

    /// Flushes the logs whose `flush.ms` has elapsed. Runs every `log.flush.scheduler.interval.ms`.
    pub(in crate::replica) fn flush_by_time(&mut self, ctx: &mut Ctx<'_>) {
        for ix in self.table.indexes() {
            let Some(log) = &mut self.table.get_mut(ix).log else { continue };
            if log.flush_needed(ctx.now) {
                log.flush(ctx.now, ctx.disk);
                self.after_log_change(ix);
            }
        }
    }

    /// Removes the state of idle producers. Runs every `producer.id.expiration.check.interval.ms`.
    pub(in crate::replica) fn expire_producers(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        let dynamic = Dynamic::for_broker(&image.configs, self.node_id);
        let expiration_ms = ctx.config.node_number(dynamic, "producer.id.expiration.ms");
        for ix in self.table.indexes() {
            let partition = self.table.get_mut(ix);
            let Some(log) = &mut partition.log else { continue };
            let log_end_offset = log.log_end_offset();
            for producer_id in log.expire_producers(ctx.now.wall_ms, expiration_ms) {
                ctx.out.event(|| Event::ProducerExpired {
                    partition: partition.name(),
                    producer_id,
                    log_end_offset,
                    expiration_ms,
                });
            }
        }
    }

    /// Runs the logs' timers that are due, which remove deleted files.
    pub(in crate::replica) fn run_log_timers(&mut self, ctx: &mut Ctx<'_>) {
        while let Some(&(due, ix)) = self.log_timers.first()
            && due <= ctx.now.mono
        {
            self.log_timers.pop_first();
            let partition = self.table.get_mut(ix);
            partition.log_timer = None;
            let Some(log) = &mut partition.log else { continue };
            if let Err(error) = log.on_timer(ctx.now, ctx.disk) {
                self.on_log_error(ctx, ix, &error);
            }
            self.after_log_change(ix);
        }
    }
}
