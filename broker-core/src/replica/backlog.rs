//! Changes of the metadata that a broker has not applied to its replicas yet.
//!
//! Kafka applies them in one thread (`ReplicaManager.applyDelta`). It takes over the partitions one by one, and waits for
//! the disk each time, until the new leader epoch is durable (`LeaderEpochFileCache.assign`). Only then do the followers,
//! the coordinators and later changes get their turn. With many partitions or a slow disk, that takes seconds.
//!
//! A node here cannot block. It applies changes in a [`Step`], and then pauses for as long as Kafka would have waited.

use alloc::collections::BTreeSet;
use alloc::string::String;
use wire::sans_io::{Instant, Nanos};

use crate::disk::Disk;
use crate::metadata::TopicIdPartition;

/// Maximum number of logs created per step. Each takes several file operations, and a broker with a late heartbeat is
/// fenced.
const MAX_NEW_LOGS_PER_STEP: usize = 100;

/// The shortest wait for the disk that ends a step. A pause for each partition would cost a timer each, and clients do
/// not retry faster than this by default (`retry.backoff.ms`).
const MIN_PAUSE: Nanos = Nanos::from_millis(100);

/// Time between two checks whether a slow disk has become healthy, which ends a long pause early.
const RECHECK_INTERVAL: Nanos = Nanos::from_millis(500);

/// The work that one call has done.
#[derive(Debug, Default)]
pub(super) struct Step {
    pub new_logs: usize,
    /// How long Kafka would have waited for the disk.
    disk_time: Nanos,
    /// The log's directory, if one wait was longer than [`RECHECK_INTERVAL`].
    slow_dir: Option<String>,
}

impl Step {
    /// Adds the wait for the file of leader epochs in a log's directory.
    pub(super) fn wait_for_epoch(&mut self, disk: &mut dyn Disk, dir: &str) {
        let time = disk.replace_time(dir);
        self.disk_time = Nanos(self.disk_time.0.saturating_add(time.0));
        if time > RECHECK_INTERVAL {
            self.slow_dir = Some(dir.into());
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.new_logs >= MAX_NEW_LOGS_PER_STEP || self.disk_time >= MIN_PAUSE
    }
}

/// The time after a [`Step`] for which a thread of Kafka would still be blocked.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskPause {
    /// The time at which the timer must fire, while the pause lasts.
    pub resume_at: Option<Instant>,
    /// The end of a long pause, and the directory that has caused it.
    long_pause: Option<(Instant, String)>,
}

impl DiskPause {
    /// Pauses after a step that is full.
    pub(super) fn end_step(&mut self, now: Instant, step: Step) {
        if step.is_full() {
            self.pause(now, now + step.disk_time, step.slow_dir);
        }
    }

    /// Handles the timer. Returns true if the pause goes on.
    pub(super) fn continue_pause(&mut self, now: Instant, disk: &mut dyn Disk) -> bool {
        self.resume_at = None;
        if let Some((end, dir)) = self.long_pause.take().filter(|(end, _)| *end > now) {
            let end = end.min(now + disk.replace_time(&dir));
            self.pause(now, end, Some(dir));
        }
        self.resume_at.is_some()
    }

    fn pause(&mut self, now: Instant, end: Instant, slow_dir: Option<String>) {
        self.long_pause = slow_dir.map(|dir| (end, dir));
        self.resume_at = Some(if self.long_pause.is_some() { end.min(now + RECHECK_INTERVAL) } else { end });
    }
}

/// The partitions whose changes wait for a later step.
#[derive(Clone, Debug, Default)]
pub(super) struct Backlog {
    leading: BTreeSet<TopicIdPartition>,
    following: BTreeSet<TopicIdPartition>,
    pub pause: DiskPause,
}

impl Backlog {
    pub(super) fn is_paused(&self) -> bool {
        self.pause.resume_at.is_some()
    }

    pub(super) fn push(&mut self, partition: TopicIdPartition, is_leader: bool) {
        let queue = if is_leader { &mut self.leading } else { &mut self.following };
        queue.insert(partition);
    }

    /// Takes the next partition. Those that this broker is to lead come first.
    pub(super) fn pop(&mut self) -> Option<TopicIdPartition> {
        self.leading.pop_first().or_else(|| self.following.pop_first())
    }

    /// Pauses after a step that is full.
    pub(super) fn end_step(&mut self, now: Instant, step: Step) {
        self.pause.end_step(now, step);

        let is_empty = self.leading.is_empty() && self.following.is_empty();
        assert!(self.is_paused() || is_empty, "a change waits only while the broker pauses");
    }
}
