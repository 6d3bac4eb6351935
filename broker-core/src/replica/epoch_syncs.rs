//! The time that a replica fetcher waits for files of leader epochs.
//!
//! Kafka's fetcher thread appends the partitions of a response one by one. The first batch of each leader epoch blocks it
//! until `leader-epoch-checkpoint` is synced (`LeaderEpochFileCache.assign`). After a failover of many partitions, or on a
//! slow disk, the next Fetch is therefore late by the sum of these syncs, and so is every write with acks=all.
//!
//! A fetcher here appends at once, and then pauses as the [backlog](super::backlog) does.

use alloc::collections::VecDeque;
use alloc::string::String;
use wire::sans_io::Instant;

use super::backlog::{DiskPause, Step};
use crate::disk::Disk;

/// The syncs for which one fetcher has yet to wait.
#[derive(Clone, Debug, Default)]
pub(super) struct EpochSyncs {
    /// The log's directory, for each epoch that was assigned.
    dirs: VecDeque<String>,
    pause: DiskPause,
}

impl EpochSyncs {
    pub(super) fn push(&mut self, dir: &str) {
        self.dirs.push_back(dir.into());
    }

    /// Returns true if the fetcher may send a request.
    #[inline]
    pub(super) fn is_idle(&self) -> bool {
        self.dirs.is_empty() && self.pause.resume_at.is_none()
    }

    /// Returns the time at which to call [`EpochSyncs::advance`] again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.pause.resume_at
    }

    /// Waits for the next syncs, unless the current pause goes on.
    pub(super) fn advance(&mut self, now: Instant, disk: &mut dyn Disk) {
        if self.deadline().is_some_and(|at| at > now) || self.pause.continue_pause(now, disk) {
            return;
        }

        let mut step = Step::default();
        while !step.is_full()
            && let Some(dir) = self.dirs.pop_front()
        {
            step.wait_for_epoch(disk, &dir);
        }
        self.pause.end_step(now, step);
        assert!(self.is_idle() || self.deadline().is_some(), "a sync waits only while the fetcher pauses");
    }
}
