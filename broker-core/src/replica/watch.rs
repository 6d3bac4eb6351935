//! Delayed fetches, and the notifications that partitions send to them.
//!
//! The context of a session or of a parked request watches its partitions. A partition marks its entry dirty
//! when it changes, so that the next fetch reads only changed entries, and wakes the parked request once
//! enough data is available. This replaces Kafka's `DelayedFetch` purgatory.

use wire::ErrorCode;
use wire::sans_io::Instant;

use super::ReplicaManager;
use super::fetch::{FetchOp, Isolation, PartitionRead, ReadFailure};
use super::partition::PartitionIx;
use super::purgatory::DelayedOp;
use super::session::{ContextIx, FetchContext};
use crate::ctx::Ctx;
use crate::metadata::MetadataImage;

impl ReplicaManager {
    // --- watchers

    /// Resolves an entry's partition. A watching context caches the result and is notified of the partition's
    /// changes.
    #[inline(never)]
    pub(super) fn locate_entry(
        &mut self,
        image: &MetadataImage,
        context_ix: ContextIx,
        entry: u32,
        from_purgatory: bool,
    ) -> Result<PartitionIx, ReadFailure> {
        let context = self.fetch_contexts.get(context_ix);
        let watching = context.watching;
        let e = context.entry(entry);
        if e.refusal.is_error() {
            return Err(ReadFailure { error: e.refusal, unknown: true });
        }
        // Kafka sets unknown partitions aside when a request arrives (`erroneous` in `handleFetchRequest`). A late read
        // would not count as the follower's fetch, and neither would the idle fetches after it.
        if from_purgatory && e.error_on_arrival.is_error() {
            return Err(ReadFailure { error: e.error_on_arrival, unknown: true });
        }

        match self.table.find(e.topic.as_ref(), e.requested.partition) {
            Some(ix) => {
                if watching {
                    self.watch(context_ix, entry, ix);
                }
                Ok(ix)
            }
            None => {
                let error = super::not_hosted_error(image, e.topic.as_ref(), e.requested.partition);
                let unknown = error != ErrorCode::NOT_LEADER_OR_FOLLOWER;
                Err(ReadFailure { error, unknown })
            }
        }
    }

    fn watch(&mut self, context_ix: ContextIx, entry: u32, ix: PartitionIx) {
        let cached = self.fetch_contexts.get_mut(context_ix).entry_mut(entry);
        cached.partition_ix = Some(ix);
        cached.error_on_arrival = ErrorCode::NONE;
        self.table.get_mut(ix).watchers.push((context_ix, entry));
    }

    /// Registers the context as a watcher of all its partitions.
    #[inline(never)]
    pub(super) fn watch_all(&mut self, context_ix: ContextIx) {
        if core::mem::replace(&mut self.fetch_contexts.get_mut(context_ix).watching, true) {
            return;
        }
        for entry in 0..self.fetch_contexts.get(context_ix).slots() {
            let Some(e) = self.fetch_contexts.get(context_ix).live_entry(entry) else { continue };
            if e.refusal.is_none()
                && let Some(ix) = self.table.find(e.topic.as_ref(), e.requested.partition)
            {
                self.watch(context_ix, entry, ix);
            }
        }
    }

    /// Records the follower's fetches since this entry was last read, none of which found new data.
    ///
    /// While an entry is clean, the follower's position, the leader's log end offset and the ISR do not
    /// change, so recording the latest fetch is equivalent to recording all of them.
    pub(super) fn record_idle_fetches(&mut self, context_ix: ContextIx, entry: u32) {
        let context = self.fetch_contexts.get(context_ix);
        let (Some(follower), e) = (context.follower, context.entry(entry)) else { return };
        let Some(ix) = e.partition_ix else { return };
        if context.is_dirty(entry) || self.brokers.is_stale(follower.id, follower.broker_epoch) {
            return;
        }
        let (fetch_offset, log_start, fetched_at) =
            (e.requested.fetch_offset, e.requested.log_start_offset, context.last_fetch_at);
        let partition = self.table.get_mut(ix);
        let Some(state) = partition.leader_state.as_mut().and_then(|l| l.follower_mut(follower.id)) else {
            return;
        };
        state.on_fetch(fetch_offset, log_start, fetched_at, fetch_offset, follower.broker_epoch);
    }

    /// Marks an entry dirty, so that the next response reads it.
    #[inline(always)]
    pub(super) fn touch(&mut self, context_ix: ContextIx, entry: u32) -> &mut FetchContext {
        if !self.fetch_contexts.get(context_ix).is_dirty(entry) {
            self.record_idle_fetches(context_ix, entry);
            self.fetch_contexts.get_mut(context_ix).mark_dirty(entry);
        }
        self.fetch_contexts.get_mut(context_ix)
    }

    // --- waiting

    #[inline(always)]
    pub(super) fn park(&mut self, context_ix: ContextIx, op: FetchOp, reads: &[PartitionRead]) {
        if !self.fetch_contexts.get(context_ix).watching {
            self.watch_all(context_ix);
        }
        let context = self.fetch_contexts.get_mut(context_ix);
        context.accumulated = 0;
        for read in reads {
            let entry = context.entry_mut(read.entry);
            (entry.available, entry.withheld) = (read.records.len(), read.withheld);
            entry.error_on_arrival = read.error;
            context.accumulated += read.records.len();
        }
        assert!(context.parked.is_none(), "a fetch context can park only one request");
        context.parked = Some(op);
        self.purgatory.timeouts.insert((op.deadline, DelayedOp::Fetch(context_ix)));
    }

    /// Takes the parked request, if any.
    #[inline(always)]
    pub(super) fn unpark(&mut self, context_ix: ContextIx) -> Option<FetchOp> {
        let op = self.fetch_contexts.get_mut(context_ix).parked.take()?;
        let removed = self.purgatory.timeouts.remove(&(op.deadline, DelayedOp::Fetch(context_ix)));
        assert!(removed, "a parked fetch must have a registered timeout");
        Some(op)
    }

    /// Completes a parked request with the data that is available.
    pub(super) fn complete_fetch(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, context_ix: ContextIx) {
        let Some(op) = self.unpark(context_ix) else { return };
        let reads = self.read_partitions(ctx, image, context_ix, &op, true);
        self.respond_to_fetch(ctx, image, context_ix, op, reads);
    }

    /// Completes all parked requests that have been woken.
    #[inline(always)]
    pub(super) fn complete_ready(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        while let Some(context_ix) = self.ready.pop_front() {
            self.fetch_contexts.get_mut(context_ix).ready = false;
            self.complete_fetch(ctx, image, context_ix);
        }
    }

    /// Closes a context: completes its parked request and unregisters its watchers.
    #[inline(never)]
    pub(super) fn close_context(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, context_ix: ContextIx) {
        self.fetch_contexts.uncache(context_ix);
        match self.unpark(context_ix) {
            Some(op) => {
                let reads = self.read_partitions(ctx, image, context_ix, &op, true);
                // A context without a session is dropped when its response is sent.
                self.respond_to_fetch(ctx, image, context_ix, op, reads);
            }
            None => self.drop_context(context_ix),
        }
    }

    #[inline(never)]
    pub(super) fn drop_context(&mut self, context_ix: ContextIx) {
        for entry in 0..self.fetch_contexts.get(context_ix).slots() {
            let Some(ix) = self.fetch_contexts.get(context_ix).live_entry(entry).and_then(|e| e.partition_ix)
            else {
                continue;
            };
            self.record_idle_fetches(context_ix, entry);
            self.table.get_mut(ix).unwatch(context_ix, entry);
        }
        let context = self.fetch_contexts.remove(context_ix);
        assert!(context.parked.is_none(), "a parked fetch must be completed before its context is dropped");
        if context.ready {
            self.ready.retain(|ready| *ready != context_ix);
        }
    }

    // --- notifications from partitions

    /// Notifies follower fetches that a leader's log grew by `bytes`. Must be called before the new log end
    /// offset is used for anything else.
    pub(super) fn notify_appended(&mut self, now: Instant, ix: PartitionIx, bytes: usize, rolled: bool) {
        let throttled = self.table.get(ix).throttled.leader;
        for i in 0..self.table.get(ix).watchers.len() {
            let (context_ix, entry) = self.table.get(ix).watchers[i];
            if self.fetch_contexts.get(context_ix).isolation != Isolation::LogEnd {
                continue;
            }
            let context = self.touch(context_ix, entry);
            let Some(op) = &context.parked else { continue };
            let (min_bytes, limit) = (op.min_bytes, op.max_bytes);
            let bytes = match throttled {
                true => self.unthrottled_bytes(now, ix, context_ix, entry, bytes),
                false => Some(bytes),
            };
            let Some(bytes) = bytes else { continue };
            let context = self.fetch_contexts.get_mut(context_ix);
            let e = context.entry_mut(entry);
            let was_behind = rolled && e.available > 0;
            let more = bytes.min((e.requested.max_bytes.max(0) as usize).saturating_sub(e.available)).max(1);
            e.available += more;
            context.accumulated += more;
            if was_behind || context.accumulated as i64 >= i64::from(min_bytes.min(limit)) {
                self.wake(context_ix);
            }
        }
    }

    /// Notifies watchers of a new high watermark: consumers can read further, and followers receive it with
    /// their next fetch.
    pub(super) fn notify_high_watermark(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        for i in 0..self.table.get(ix).watchers.len() {
            let (context_ix, entry) = self.table.get(ix).watchers[i];
            let context = self.touch(context_ix, entry);
            let Some(op) = &context.parked else { continue };
            if op.isolation == Isolation::LogEnd {
                continue;
            }
            let (min_bytes, isolation) = (op.min_bytes, op.isolation);
            let before = context.entry(entry).available;
            let requested = context.entry(entry).requested;
            let log = self.table.get(ix).log();
            let up_to = match isolation {
                Isolation::LastStableOffset => log.last_stable_offset(),
                _ => log.high_watermark(),
            };
            if requested.fetch_offset >= up_to {
                continue;
            }
            let now_available = if min_bytes <= 1 {
                1
            } else {
                let limit = requested.max_bytes.max(0) as usize;
                log.read(ctx.disk, requested.fetch_offset, up_to, limit, true)
                    .map_or(usize::MAX / 2, |d| d.records.len())
            };
            let context = self.fetch_contexts.get_mut(context_ix);
            context.entry_mut(entry).available = now_available;
            context.accumulated = context.accumulated.saturating_sub(before).saturating_add(now_available);
            if context.accumulated as u64 >= min_bytes.max(0) as u64 {
                self.wake(context_ix);
            }
        }
    }

    /// Notifies watchers of any other change: leadership, epoch, log start offset or truncation. With `wake`,
    /// parked requests are completed because their preconditions no longer hold.
    pub(super) fn notify_changed(&mut self, ix: PartitionIx, wake: bool) {
        for i in 0..self.table.get(ix).watchers.len() {
            let (context_ix, entry) = self.table.get(ix).watchers[i];
            self.touch(context_ix, entry);
            if wake {
                self.wake(context_ix);
            }
        }
    }

    /// Detaches the watchers of a partition that leaves this broker, so that they resolve it again.
    pub(super) fn detach_watchers(&mut self, ix: PartitionIx) {
        self.notify_changed(ix, true);
        for (context_ix, entry) in core::mem::take(&mut self.table.get_mut(ix).watchers) {
            self.fetch_contexts.get_mut(context_ix).entry_mut(entry).partition_ix = None;
        }
    }

    fn wake(&mut self, context_ix: ContextIx) {
        let context = self.fetch_contexts.get_mut(context_ix);
        if context.parked.is_some() && !core::mem::replace(&mut context.ready, true) {
            self.ready.push_back(context_ix);
        }
    }
}
