//! Invariants of a log that is reopened after a process crash or a power loss.
//!
//! - `RecoveryKeepsPromised` (in `recovery.rs`): the page cache survives a process crash.
//! - `SyncedSurvivesPowerLoss` (in `synced.rs`): synced records survive a power loss.
//! - `CleanMarkHoldsOnce` (in `clean_mark.rs`): a broker skips recovery only after a clean shutdown.

pub(crate) mod clean_mark;
pub(crate) mod recovery;
pub mod shutdowns;
pub(crate) mod synced;

/// The state of a log when its broker opened it.
#[derive(Clone, Copy, Debug)]
pub struct OpenedLog<'a> {
    pub node: i32,
    /// The first offset that may be read.
    pub log_start: i64,
    pub log_end: i64,
    /// The leader epochs that its cache holds, with the offsets at which they start.
    pub epochs: &'a [(i32, i64)],
}

impl OpenedLog<'_> {
    /// Returns the leader epoch of the record at an offset, according to the cache.
    fn epoch_at(&self, offset: i64) -> Option<i32> {
        let at = self.epochs.partition_point(|(_, start)| *start <= offset);
        Some(self.epochs[at.checked_sub(1)?].0)
    }

    /// Finds an epoch that starts in `from..to` and is missing from the cache. Returns its start offset, the
    /// epoch, and the cached epoch at that offset.
    fn wrong_epoch(&self, epochs: &[(i32, i64)], from: i64, to: i64) -> Option<(i64, i32, Option<i32>)> {
        let appended = epochs.iter().filter(|(_, start)| (from..to).contains(start));
        appended
            .map(|(epoch, start)| (*start, *epoch, self.epoch_at(*start)))
            .find(|(_, epoch, found)| *found != Some(*epoch))
    }
}
