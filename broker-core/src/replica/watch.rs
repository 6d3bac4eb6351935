//! Fetches that wait, and the partitions that tell them what is new.
//!
//! A set of a session, or of a request that waits, watches its partitions. They mark what changed in it, so that the next
//! fetch looks at nothing else, and wake the request that waits once there is enough for it. Takes the place of Kafka's
//! purgatory of `DelayedFetch`.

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
    // --- who watches what

    /// Where an entry's partition is; the sets of sessions remember it and are told of its changes.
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

    /// Lets partitions tell the set of changes from now on.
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

    /// Records the fetches of a follower since this entry was last looked at: each found nothing new.
    ///
    /// While an entry is clean the follower's position, the leader's log end and the ISR stand still, so that all its
    /// fetches amount to the latest one.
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

    /// Something changes for an entry: it is looked at with the next answer.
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
        assert!(set.parked.is_none(), "one request of a session at a time");
        set.parked = Some(op);
        self.purgatory.timeouts.insert((op.deadline, Waiting::Fetch(at)));
    }

    /// Takes the request that waits, if one does.
    #[inline(always)]
    pub(super) fn unpark(&mut self, at: SetIx) -> Option<FetchOp> {
        let op = self.sets.get_mut(at).parked.take()?;
        let was_there = self.purgatory.timeouts.remove(&(op.deadline, Waiting::Fetch(at)));
        assert!(was_there, "a waiting request has a time-out");
        Some(op)
    }

    /// Answers a request that waited, with whatever there is.
    pub(super) fn complete_fetch(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx) {
        let Some(op) = self.unpark(at) else { return };
        let reads = self.read_set(ctx, image, at, &op, true);
        self.answer_fetch(ctx, image, at, op, reads);
    }

    /// Answers every waiting request that something new was found for.
    #[inline(always)]
    pub(super) fn complete_ready(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage) {
        while let Some(at) = self.ready.pop_front() {
            self.sets.get_mut(at).ready = false;
            self.complete_fetch(ctx, image, at);
        }
    }

    /// Ends a set: what waits is answered, and nobody watches for it any more.
    #[inline(never)]
    pub(super) fn end_set(&mut self, ctx: &mut Ctx<'_>, image: &MetadataImage, at: SetIx) {
        self.sets.uncache(at);
        match self.unpark(at) {
            Some(op) => {
                let reads = self.read_set(ctx, image, at, &op, true);
                // A set without a session goes with its answer.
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
        assert!(set.parked.is_none(), "a request that waits is answered before its set goes");
        if set.ready {
            self.ready.retain(|ready| *ready != at);
        }
    }

    // --- what partitions tell

    /// The log of a leader grows by `bytes`; called before its log end offset is used for anything else.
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

    /// The high watermark moved: consumers may read on, and followers must be told with their next fetch.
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

    /// Something else changed: leadership, an epoch, the log start, a truncation. With `wake` waiting requests are
    /// answered, since what they were promised no longer holds.
    pub(super) fn notify_changed(&mut self, ix: PartitionIx, wake: bool) {
        for i in 0..self.table.get(ix).watchers.len() {
            let (at, entry) = self.table.get(ix).watchers[i];
            self.touch(at, entry);
            if wake {
                self.wake(at);
            }
        }
    }

    /// The partition leaves this broker: its watchers must look it up again.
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
