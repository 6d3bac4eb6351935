//! Tracks a log's pending syncs and advances its recovery point as they complete.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use smallvec::SmallVec;
use wire::sans_io::{Instant, Now};

use super::{Log, SyncOutcome};
use crate::disk::{Disk, DiskError, Ticket};

/// One flush. Once its syncs and those of all earlier flushes have completed, the log is durable up to
/// `up_to`.
#[derive(Clone, Debug)]
struct Flush {
    up_to: i64,
    tickets: SmallVec<Ticket, 4>,
}

/// The pending syncs of one log.
#[derive(Clone, Debug, Default)]
pub(super) struct Flusher {
    pending: VecDeque<Flush>,
    /// Writes of the leader epoch checkpoint after an epoch was assigned.
    epochs: SmallVec<Ticket, 2>,
    /// Syncs that do not advance the recovery point but may still fail.
    others: Vec<Ticket>,
    /// Tickets not yet returned by `take_issued`.
    issued: Vec<Ticket>,
    /// True if the entry of the log's directory in its parent may not be durable.
    dir_dirty: bool,
    /// True if an entry in the log's directory may not be durable.
    pub names_dirty: bool,
    pub last_flush: Instant,
    /// True once a sync has failed.
    failed: bool,
}

impl Flusher {
    pub fn new(now: Instant, dir_created: bool, names_dirty: bool) -> Flusher {
        Flusher { dir_dirty: dir_created, names_dirty, last_flush: now, ..Flusher::default() }
    }

    pub fn track_epoch_sync(&mut self, ticket: Ticket) {
        self.issued.push(ticket);
        self.epochs.push(ticket);
    }

    pub fn track_sync(&mut self, ticket: Ticket) {
        self.issued.push(ticket);
        self.others.push(ticket);
    }

    pub fn epochs_durable(&self) -> bool {
        self.epochs.is_empty()
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty() && self.epochs.is_empty() && self.others.is_empty()
    }

    pub fn take_issued(&mut self) -> Vec<Ticket> {
        core::mem::take(&mut self.issued)
    }

    /// Caps pending flushes at `end`. A flush that started before a truncation does not cover records
    /// appended after it.
    pub fn on_truncate(&mut self, end: i64) {
        for flush in &mut self.pending {
            flush.up_to = flush.up_to.min(end);
        }
    }

    /// Returns the end offset of the last pending flush.
    fn pending_end(&self) -> Option<i64> {
        self.pending.back().map(|flush| flush.up_to)
    }

    fn on_synced(
        &mut self,
        ticket: Ticket,
        result: Result<(), DiskError>,
        recovery_point: &mut i64,
    ) -> SyncOutcome {
        let mut known = false;
        let mut remove = |list: &mut dyn FnMut(Ticket) -> bool| known |= list(ticket);
        remove(&mut |t| remove_ticket(&mut self.epochs, t));
        remove(&mut |t| match self.others.iter().position(|&other| other == t) {
            Some(i) => {
                self.others.swap_remove(i);
                true
            }
            None => false,
        });
        for flush in &mut self.pending {
            remove(&mut |t| remove_ticket(&mut flush.tickets, t));
        }
        if !known {
            return SyncOutcome::UnknownTicket;
        }
        if let Err(error) = result {
            // The page cache and the disk now differ permanently, so the recovery point must not advance
            // again.
            self.failed = true;
            return SyncOutcome::Failed(error);
        }
        if self.advance_recovery_point(recovery_point) {
            SyncOutcome::Flushed { recovery_point: *recovery_point }
        } else {
            SyncOutcome::Waiting
        }
    }

    /// Removes completed flushes, oldest first. Returns true if the recovery point advanced.
    fn advance_recovery_point(&mut self, recovery_point: &mut i64) -> bool {
        let before = *recovery_point;
        while !self.failed && self.pending.front().is_some_and(|first| first.tickets.is_empty()) {
            let flush = self.pending.pop_front().expect("the loop condition checked that a flush is pending");
            *recovery_point = before.max(flush.up_to);
        }
        *recovery_point > before
    }
}

fn remove_ticket<const N: usize>(list: &mut SmallVec<Ticket, N>, ticket: Ticket) -> bool {
    match list.iter().position(|&t| t == ticket) {
        Some(i) => {
            list.swap_remove(i);
            true
        }
        None => false,
    }
}

impl Log {
    /// Starts flushing up to the log end offset. Collect the tickets with [`Log::take_tickets`].
    pub fn flush(&mut self, now: Now, disk: &mut dyn Disk) {
        self.flush_up_to(now, disk, self.next_offset, self.segments.len());
    }

    /// Syncs the first `segments` segments, which hold everything below `up_to`.
    pub(super) fn flush_up_to(&mut self, now: Now, disk: &mut dyn Disk, up_to: i64, segments: usize) {
        self.flusher.last_flush = now.mono;
        if up_to <= self.recovery_point || self.flusher.pending_end().is_some_and(|end| end >= up_to) {
            return;
        }
        self.sync_segments(disk, up_to, segments);
    }

    pub(super) fn sync_segments(&mut self, disk: &mut dyn Disk, up_to: i64, segments: usize) {
        // Records are not durable until the checkpoint with their leader epoch is.
        let mut flush = Flush { up_to, tickets: self.flusher.epochs.iter().copied().collect() };
        let Flusher { issued, names_dirty, dir_dirty, .. } = &mut self.flusher;
        let mut issue = |ticket| {
            issued.push(ticket);
            flush.tickets.push(ticket);
        };
        // Include the segment before the recovery point, which may have been truncated exactly there.
        let first = self.segments[..segments].partition_point(|s| s.base < self.recovery_point);
        for segment in &mut self.segments[first.saturating_sub(1)..segments] {
            segment.sync(disk, &mut issue);
        }
        if core::mem::take(names_dirty) {
            issue(disk.sync_dir(&self.dir));
        }
        if core::mem::take(dir_dirty) {
            issue(disk.sync_dir(self.dir.rsplit_once('/').map_or("", |(parent, _)| parent)));
        }
        self.flusher.pending.push_back(flush);
        // If nothing was dirty, this flush only has to wait for earlier ones.
        self.flusher.advance_recovery_point(&mut self.recovery_point);
    }

    /// Returns true if `flush.messages` or `flush.ms` requires a flush now. Kafka checks `flush.ms` only
    /// every `log.flush.scheduler.interval.ms`.
    pub fn flush_needed(&self, now: Now) -> bool {
        let unflushed = self.next_offset - self.recovery_point.max(self.flusher.pending_end().unwrap_or(0));
        if unflushed <= 0 {
            return false;
        }
        let waited = now.mono.since(self.flusher.last_flush).as_millis();
        unflushed >= self.config.flush_messages
            || i64::try_from(waited).unwrap_or(i64::MAX) >= self.config.flush_ms
    }

    /// Returns true if a pending flush covers all offsets below `offset`.
    pub fn flush_covers(&self, offset: i64) -> bool {
        self.flusher.pending_end().is_some_and(|end| end >= offset)
    }

    /// Returns the tickets of the syncs started since the last call.
    pub fn take_tickets(&mut self) -> Vec<Ticket> {
        self.flusher.take_issued()
    }

    /// Returns true if [`Log::take_tickets`] would return any tickets.
    pub fn has_tickets(&self) -> bool {
        !self.flusher.issued.is_empty()
    }

    /// Handles the completion of a ticket from [`Log::take_tickets`].
    pub fn on_synced(&mut self, ticket: Ticket, result: Result<(), DiskError>) -> SyncOutcome {
        if let Some(cleaning) = &mut self.cleaner_pass {
            cleaning.on_synced(ticket);
        }
        self.flusher.on_synced(ticket, result, &mut self.recovery_point)
    }

    /// Returns true if a sync of the log or its epoch checkpoint is pending.
    pub fn is_flushing(&self) -> bool {
        !self.flusher.is_idle()
    }
}
