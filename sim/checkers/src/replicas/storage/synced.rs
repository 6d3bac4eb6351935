//! `SyncedSurvivesPowerLoss`: records that a broker has synced survive a power loss.
//!
//! A broker's recovery point marks how far its log is durable (`UnifiedLog.java`: "everything below is
//! flushed"). Records above it may be lost in part or entirely. Records below it, and their leader epochs,
//! must survive unless the disk faked its syncs or was replaced.

use super::OpenedLog;
use crate::replicas::state::Replica;
use crate::{Checker, Observation};

/// Checks a log that was reopened after a power loss.
pub fn opened(before: &Replica, log_start: i64, cleaned: i64, found: &OpenedLog<'_>) -> Option<Observation> {
    let OpenedLog { node, .. } = *found;
    let synced = before.flushed.min(before.log_end);
    if synced <= log_start {
        return None;
    }
    if found.log_end < synced {
        return Some(Observation::at(
            Checker::SyncedSurvivesPowerLoss,
            found.log_end,
            format!(
                "broker-{node} had synced everything below offset {synced}. After the power loss, its log ends at {}.",
                found.log_end
            ),
        ));
    }
    let from = log_start.max(cleaned).max(found.log_start);
    let (offset, epoch, cached) = found.wrong_epoch(&before.epochs, from, synced)?;
    Some(Observation::at(
        Checker::SyncedSurvivesPowerLoss,
        offset,
        format!(
            "broker-{node} had synced offset {offset}, of leader epoch {epoch}. After the power loss, its leader epochs say {} for this offset.",
            cached.map_or("nothing".to_owned(), |cached| cached.to_string())
        ),
    ))
}

#[cfg(test)]
mod tests {
    use crate::replicas::fixtures::*;

    fn power_lost(flushed: i64, found: broker_core::event::Event) -> Vec<&'static str> {
        let mut replicas = replay(&replicated());
        replicas.on_event(2, &synced_to(flushed));
        replicas.on_process_exit(2);
        replicas.disk_fault(2, fault(FaultKind::PowerLoss));
        replicas.on_event(2, &found);
        names(&mut replicas)
    }

    #[test]
    fn fires_on_synced_records_that_are_gone() {
        assert_eq!(power_lost(8, opened(7, &[(0, 0)])), ["SyncedSurvivesPowerLoss"]);
        assert_eq!(power_lost(8, opened(8, &[])), ["SyncedSurvivesPowerLoss"]);
    }

    #[test]
    fn is_silent_on_records_that_were_never_synced() {
        assert_eq!(power_lost(8, opened(8, &[(0, 0)])), [""; 0]);
        assert_eq!(power_lost(0, opened(0, &[])), [""; 0]);
    }
}
