//! `SyncedSurvivesPowerLoss`: what a broker has synced is there after a power loss.
//!
//! A broker's recovery point says how far its log is durable (`UnifiedLog.java`: "everything below is flushed"). What lies
//! above may be gone, in part or whole; what lies below may not, unless the disk lied, or is another one. The same holds
//! of the leader epochs of what lies below.

use super::Opened;
use crate::checkers::replicas::state::Replica;
use crate::checkers::{Checker, Seen};

/// A log was opened after its host had lost power.
pub fn opened(before: &Replica, log_start: i64, cleaned: i64, found: &Opened<'_>) -> Option<Seen> {
    let Opened { node, .. } = *found;
    let synced = before.flushed.min(before.log_end);
    if synced <= log_start {
        return None;
    }
    if found.log_end < synced {
        return Some(Checker::SyncedSurvivesPowerLoss.saw_at(found.log_end, format!(
            "broker-{node} had synced everything below offset {synced}. After the power loss, its log ends at {}.",
            found.log_end
        )));
    }
    let from = log_start.max(cleaned).max(found.log_start);
    let (offset, epoch, has) = found.wrong_epoch(&before.epochs, from, synced)?;
    Some(Checker::SyncedSurvivesPowerLoss.saw_at(offset, format!(
        "broker-{node} had synced offset {offset}, of leader epoch {epoch}. After the power loss, its leader epochs say {} for this offset.",
        has.map_or("nothing".to_owned(), |has| has.to_string())
    )))
}

#[cfg(test)]
mod tests {
    use crate::checkers::replicas::by_hand::*;

    fn power_lost(flushed: i64, found: broker_core::event::Event) -> Vec<&'static str> {
        let mut replicas = told(&replicated());
        replicas.hear(2, &synced_to(flushed));
        replicas.process_gone(2);
        replicas.disk_fault(2, fault(FaultKind::PowerLoss));
        replicas.hear(2, &found);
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
