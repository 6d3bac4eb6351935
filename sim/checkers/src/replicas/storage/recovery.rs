//! `RecoveryKeepsPromised`: a log that is reopened after a process crash has all appended records, at the
//! same offsets and with the same leader epochs.
//!
//! Kafka acknowledges from the page cache, and guarantees that `kill -9` loses nothing: recovery
//! (`LogLoader.java`) may truncate a torn write, but a process that crashes between two inputs leaves none.
//! The log start offset must not have advanced either. For power losses, see `synced.rs`.

use super::OpenedLog;
use crate::replicas::state::Replica;
use crate::{Checker, Observation};

/// Checks a reopened log whose page cache survived. `log_start` is the highest log start offset reported so
/// far; below `cleaned`, epochs may be missing.
pub fn opened(before: &Replica, log_start: i64, cleaned: i64, found: &OpenedLog<'_>) -> Option<Observation> {
    let OpenedLog { node, .. } = *found;
    if found.log_end < before.log_end {
        return Some(Observation::at(
            Checker::RecoveryKeepsPromised,
            found.log_end,
            format!(
                "broker-{node}'s log ended at {} when its process died, and ends at {} after it was started again. The page cache had survived.",
                before.log_end, found.log_end
            ),
        ));
    }
    if found.log_start > log_start {
        return Some(Observation::at(
            Checker::RecoveryKeepsPromised,
            log_start,
            format!(
                "broker-{node}'s log begins at {} after it was started again. Nobody had deleted the records from {log_start} to there.",
                found.log_start
            ),
        ));
    }
    let from = log_start.max(cleaned).max(found.log_start);
    let (offset, epoch, cached) = found.wrong_epoch(&before.epochs, from, before.log_end)?;
    Some(Observation::at(
        Checker::RecoveryKeepsPromised,
        offset,
        format!(
            "broker-{node} had appended offset {offset} with leader epoch {epoch}. After it was started again, its leader epochs say {} for this offset.",
            cached.map_or("nothing".to_owned(), |cached| cached.to_string())
        ),
    ))
}

#[cfg(test)]
mod tests {
    use crate::replicas::fixtures::*;

    fn killed(event: broker_core::event::Event) -> Vec<&'static str> {
        let mut replicas = replay(&replicated());
        replicas.on_process_exit(2);
        replicas.on_event(2, &event);
        names(&mut replicas)
    }

    #[test]
    fn fires_on_a_log_that_is_shorter_after_a_kill() {
        assert!(killed(opened(9, &[(0, 0)])).contains(&"RecoveryKeepsPromised"));
    }

    #[test]
    fn fires_on_lost_leader_epochs_and_on_an_advanced_log_start() {
        assert_eq!(killed(opened(10, &[])), ["RecoveryKeepsPromised"]);
        assert_eq!(killed(opened_from(3, 10, &[(0, 3)])), ["RecoveryKeepsPromised"]);
    }

    #[test]
    fn fires_on_a_missing_log() {
        let mut replicas = replay(&replicated());
        replicas.on_process_exit(2);
        replicas.on_event(2, &started());
        replicas.logs_loaded(2);
        assert!(names(&mut replicas).contains(&"RecoveryKeepsPromised"));
    }

    #[test]
    fn is_silent_on_a_log_that_an_older_disk_did_not_have() {
        let mut replicas = replay(&replicated());
        replicas.on_process_exit(2);
        replicas.disk_fault(2, fault(FaultKind::Stale));
        replicas.on_event(2, &started());
        replicas.logs_loaded(2);
        replicas.on_process_exit(2);
        replicas.on_event(2, &started());
        replicas.logs_loaded(2);
        assert!(!names(&mut replicas).contains(&"RecoveryKeepsPromised"));
    }

    #[test]
    fn a_log_may_be_opened_after_its_broker_has_started() {
        let loaded_late = |log_end, killed_again: bool| {
            let mut replicas = replay(&replicated());
            replicas.on_process_exit(2);
            replicas.on_event(2, &started());
            if killed_again {
                replicas.on_process_exit(2);
                replicas.on_event(2, &started());
            }
            replicas.on_event(2, &opened(log_end, &[(0, 0)]));
            replicas.logs_loaded(2);
            names(&mut replicas).contains(&"RecoveryKeepsPromised")
        };
        assert!(!loaded_late(10, false) && !loaded_late(10, true));
        assert!(loaded_late(9, false) && loaded_late(9, true));
    }

    #[test]
    fn a_compacted_log_that_was_truncated_into_a_gap_ends_earlier() {
        let restarted = |truncated: bool| {
            let mut replicas = replay(&replicated());
            replicas.on_event(1, &broker_core::event::Event::LogCleaningBegan { partition: tp(), up_to: 10 });
            if truncated {
                replicas.on_event(2, &truncate(10, 6));
            }
            replicas.on_process_exit(2);
            replicas.on_event(2, &opened(0, &[]));
            names(&mut replicas).contains(&"RecoveryKeepsPromised")
        };
        assert!(restarted(false) && !restarted(true));
    }

    #[test]
    fn is_silent_on_an_unchanged_log() {
        assert_eq!(killed(opened(10, &[(0, 0)])), [""; 0]);
    }
}
