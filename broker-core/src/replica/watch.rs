//! Delayed fetches, and the notifications that partitions send to them.
//!
//! The context of a session or of a parked request watches its partitions. A partition marks its entry dirty
//! when it changes, so that the next fetch reads only changed entries, and wakes the parked request once
//! enough data is available. This replaces Kafka's `DelayedFetch` purgatory.

use wire::ErrorCode;
use wire::drive::Instant;

use super::ReplicaManager;
use super::fetch::{FetchOp, Isolation, Read, Refusal};
use super::partition::PartitionIx;
use super::purgatory::Waiting;
use super::session::{FetchSet, SetIx};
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
        at: SetIx,
        entry: u32,
    ) -> Result<PartitionIx, Refusal> {
        let set = self.sets.get(at);
        let watching = set.watching;
        let e = set.entry(entry);
        match self.table.find(e.topic.as_ref(), e.wanted.partition) {
            Some(ix) => {
                if watching {
                    self.watch(at, entry, ix);
                }
                Ok(ix)
            }
            None => {
                let error = super::not_hosted(image, e.topic.as_ref(), e.wanted.partition);
                let unknown = error != ErrorCode::NOT_LEADER_OR_FOLLOWER;
                Err(Refusal { error, unknown })
            }
        }
    }

    fn watch(&mut self, at: SetIx, entry: u32, ix: PartitionIx) {
        self.sets.get_mut(at).entry_mut(entry).at = Some(ix);
        self.table.get_mut(ix).watchers.push((at, entry));
    }

    /// Registers the context as a watcher of all its partitions.
    #[inline(never)]
    pub(super) fn watch_all(&mut self, at: SetIx) {
        if core::mem::replace(&mut self.sets.get_mut(at).watching, true) {
            return;
        }
        for entry in 0..self.sets.get(at).slots() {
            let Some(e) = self.sets.get(at).live_entry(entry) else { continue };
            if let Some(ix) = self.table.find(e.topic.as_ref(), e.wanted.partition) {
                self.watch(at, entry, ix);
            }
        }
    }

    /// Records the follower's fetches since this entry was last read, none of which found new data.
    ///
    /// While an entry is clean, the follower's position, the leader's log end offset and the ISR do not
    /// change, so recording the latest fetch is equivalent to recording all of them.
    pub(super) fn settle_follower(&mut self, at: SetIx, entry: u32) {
        let set = self.sets.get(at);
        let (Some(follower), e) = (set.follower, set.entry(entry)) else { return };
        let Some(ix) = e.at else { return };
        if set.is_dirty(entry) || self.brokers.is_stale(follower.id, follower.broker_epoch) {
            return;
        }
        let (fetch_offset, log_start, fetched_at) =
            (e.wanted.fetch_offset, e.wanted.log_start_offset, set.last_fetch_at);
        let partition = self.table.get_mut(ix);
        let Some(state) = partition.leading.as_mut().and_then(|l| l.follower_mut(follower.id)) else {
            return;
        };
        state.fetched(fetch_offset, log_start, fetched_at, fetch_offset, follower.broker_epoch);
    }

    /// Marks an entry dirty, so that the next response reads it.
    #[inline(always)]
    fn touch(&mut self, at: SetIx, entry: u32) -> &mut FetchSet {
        if !self.sets.get(at).is_dirty(entry) {
            self.settle_follower(at, entry);
            self.sets.get_mut(at).mark(entry);
        }
        self.sets.get_mut(at)
    }

    // --- waiting

    #[inline(always)]
    pub(super) fn park(&mut self, at: SetIx, op: FetchOp, reads: &[Read]) {
        if !self.sets.get(at).watching {
            self.watch_all(at);
        }
        let set = self.sets.get_mut(at);
        set.accumulated = 0;
        for read in reads {
            let entry = set.entry_mut(read.entry);
            (entry.available, entry.withheld) = (read.records.len(), read.withheld);
            set.accumulated += read.records.len();
        }
        assert!(set.parked.is_none(), "a fetch context can park only one request");
        set.parked = Some(op);
        self.purgatory.timeouts.insert((op.deadline, Waiting::Fetch(at)));
    }

    /// Takes the parked request, if any.
    #[inline(always)]
    pub(super) fn unpark(&mut self, at: SetIx) -> Option<FetchOp> {
        let op = self.sets.get_mut(at).parked.take()?;
        let was_there = self.purgatory.timeouts.remove(&(op.deadline, Waiting::Fetch(at)));
        assert!(was_there, "a parked fetch must have a registered timeout");
        Some(op)
    }

    /// Completes a parked request with the data that is available.
    pub(super) fn complete_fetch(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx) {
        let Some(op) = self.unpark(at) else { return };
        let reads = self.read_set(ctx, image, at, &op, true);
        self.answer_fetch(ctx, image, at, op, reads);
    }

    /// Completes all parked requests that have been woken.
    #[inline(always)]
    pub(super) fn complete_ready(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        while let Some(at) = self.ready.pop_front() {
            self.sets.get_mut(at).ready = false;
            self.complete_fetch(ctx, image, at);
        }
    }

    /// Closes a context: completes its parked request and unregisters its watchers.
    #[inline(never)]
    pub(super) fn end_set(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx) {
        self.sets.uncache(at);
        match self.unpark(at) {
            Some(op) => {
                let reads = self.read_set(ctx, image, at, &op, true);
                // A context without a session is dropped when its response is sent.
                self.answer_fetch(ctx, image, at, op, reads);
            }
            None => self.drop_set(at),
        }
    }

    #[inline(never)]
    pub(super) fn drop_set(&mut self, at: SetIx) {
        for entry in 0..self.sets.get(at).slots() {
            let Some(ix) = self.sets.get(at).live_entry(entry).and_then(|e| e.at) else { continue };
            self.settle_follower(at, entry);
            self.table.get_mut(ix).unwatch(at, entry);
        }
        let set = self.sets.remove(at);
        assert!(set.parked.is_none(), "a parked fetch must be completed before its context is dropped");
        if set.ready {
            self.ready.retain(|ready| *ready != at);
        }
    }

    // --- notifications from partitions

    /// Notifies follower fetches that a leader's log grew by `bytes`. Must be called before the new log end
    /// offset is used for anything else.
    pub(super) fn notify_appended(&mut self, now: Instant, ix: PartitionIx, bytes: usize, rolled: bool) {
        let listed = self.table.get(ix).throttled.leader;
        for i in 0..self.table.get(ix).watchers.len() {
            let (at, entry) = self.table.get(ix).watchers[i];
            if self.sets.get(at).isolation != Isolation::LogEnd {
                continue;
            }
            let set = self.touch(at, entry);
            let Some(op) = &set.parked else { continue };
            let (min_bytes, limit) = (op.min_bytes, op.max_bytes);
            let bytes = match listed {
                true => self.let_through(now, ix, at, entry, bytes),
                false => Some(bytes),
            };
            let Some(bytes) = bytes else { continue };
            let set = self.sets.get_mut(at);
            let e = set.entry_mut(entry);
            let was_behind = rolled && e.available > 0;
            let more = bytes.min((e.wanted.max_bytes.max(0) as usize).saturating_sub(e.available)).max(1);
            e.available += more;
            set.accumulated += more;
            if was_behind || set.accumulated as i64 >= i64::from(min_bytes.min(limit)) {
                self.wake(at);
            }
        }
    }

    /// Notifies watchers of a new high watermark: consumers can read further, and followers receive it with
    /// their next fetch.
    pub(super) fn notify_high_watermark(&mut self, ctx: &mut Ctx<'_>, ix: PartitionIx) {
        for i in 0..self.table.get(ix).watchers.len() {
            let (at, entry) = self.table.get(ix).watchers[i];
            let set = self.touch(at, entry);
            let Some(op) = &set.parked else { continue };
            if op.isolation == Isolation::LogEnd {
                continue;
            }
            let (min_bytes, isolation) = (op.min_bytes, op.isolation);
            let before = set.entry(entry).available;
            let wanted = set.entry(entry).wanted;
            let log = self.table.get(ix).log();
            let up_to = match isolation {
                Isolation::LastStableOffset => log.last_stable_offset(),
                _ => log.high_watermark(),
            };
            if wanted.fetch_offset >= up_to {
                continue;
            }
            let now_available = if min_bytes <= 1 {
                1
            } else {
                let limit = wanted.max_bytes.max(0) as usize;
                log.read(ctx.disk, wanted.fetch_offset, up_to, limit, true)
                    .map_or(usize::MAX / 2, |d| d.records.len())
            };
            let set = self.sets.get_mut(at);
            set.entry_mut(entry).available = now_available;
            set.accumulated = set.accumulated.saturating_sub(before).saturating_add(now_available);
            if set.accumulated as u64 >= min_bytes.max(0) as u64 {
                self.wake(at);
            }
        }
    }

    /// Notifies watchers of any other change: leadership, epoch, log start offset or truncation. With `wake`,
    /// parked requests are completed because their preconditions no longer hold.
    pub(super) fn notify_changed(&mut self, ix: PartitionIx, wake: bool) {
        for i in 0..self.table.get(ix).watchers.len() {
            let (at, entry) = self.table.get(ix).watchers[i];
            self.touch(at, entry);
            if wake {
                self.wake(at);
            }
        }
    }

    /// Detaches the watchers of a partition that leaves this broker, so that they resolve it again.
    pub(super) fn detach_watchers(&mut self, ix: PartitionIx) {
        self.notify_changed(ix, true);
        for (at, entry) in core::mem::take(&mut self.table.get_mut(ix).watchers) {
            self.sets.get_mut(at).entry_mut(entry).at = None;
        }
    }

    fn wake(&mut self, at: SetIx) {
        let set = self.sets.get_mut(at);
        if set.parked.is_some() && !core::mem::replace(&mut set.ready, true) {
            self.ready.push_back(at);
        }
    }
}
