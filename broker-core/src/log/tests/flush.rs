//! Flushing: tickets, the recovery point, epoch checkpoints and power loss.

use super::*;

use crate::disk::DiskError;
use crate::testing::{Fault, Op, Unsynced};

/// Returns a log on a disk whose syncs are completed manually.
fn manual(config: LogConfig) -> Fixture {
    let mut fixture = Fixture::new(config);
    // Make the directory entries durable, so that the tests only concern file contents.
    fixture.log.close(at_s(0), &mut fixture.disk, &StdCodecs).unwrap();
    fixture.deliver_syncs();
    fixture.log.take_tickets();
    fixture.disk.set_manual(true);
    fixture
}

impl Fixture {
    /// Passes all completed syncs to the log.
    fn deliver_syncs(&mut self) -> Vec<SyncOutcome> {
        let done = self.disk.take_synced();
        done.into_iter().map(|(ticket, result)| self.log.on_synced(ticket, result)).collect()
    }
}

#[test]
fn recovery_point_advances_after_the_last_sync() {
    let mut fixture = manual(LogConfig::default());
    fixture.append(1, &batch(3, 10, t(0)), 0).unwrap();
    assert!(!fixture.log.epochs_durable(), "the first epoch is being written");
    fixture.log.flush(at_s(1), &mut fixture.disk);
    let tickets = fixture.log.take_tickets();
    assert_eq!(tickets.len(), 2, "the epoch checkpoint and the log file; the empty indexes are clean");
    assert!(fixture.log.is_flushing());
    // Records appended during a flush are not covered by it.
    fixture.append(1, &batch(2, 10, t(0)), 0).unwrap();
    fixture.disk.complete(tickets[1]);
    assert_eq!(fixture.deliver_syncs(), [SyncOutcome::Waiting]);
    assert_eq!(fixture.log.recovery_point(), 0, "records without their epoch are not durable");
    fixture.disk.complete(tickets[0]);
    assert_eq!(fixture.deliver_syncs(), [SyncOutcome::Flushed { recovery_point: 3 }]);
    assert!(fixture.log.epochs_durable() && !fixture.log.is_flushing());
    assert_eq!(fixture.log.on_synced(crate::disk::Ticket(999), Ok(())), SyncOutcome::UnknownTicket);

    fixture.log.flush(at_s(1), &mut fixture.disk);
    fixture.log.flush(at_s(1), &mut fixture.disk);
    assert_eq!(fixture.log.take_tickets().len(), 1, "the second flush shares the sync in flight");
}

#[test]
fn flushes_complete_in_order() {
    let mut fixture = manual(LogConfig::default());
    fixture.log.assign_epoch(&mut fixture.disk, 0, 0);
    let mut flushes = Vec::new();
    for _ in 0..3 {
        fixture.append(1, &batch(1, 10, t(0)), 0).unwrap();
        fixture.log.flush(at_s(1), &mut fixture.disk);
        flushes.push(fixture.log.take_tickets());
    }
    let epoch = flushes[0][0];
    for ticket in [flushes[2][0], flushes[0][1], epoch] {
        fixture.disk.complete(ticket);
    }
    let back = fixture.deliver_syncs();
    assert_eq!(back[..2], [SyncOutcome::Waiting, SyncOutcome::Waiting]);
    assert_eq!(back[2], SyncOutcome::Flushed { recovery_point: 1 }, "the second flush is still in flight");
    fixture.disk.complete(flushes[1][0]);
    assert_eq!(fixture.deliver_syncs(), [SyncOutcome::Flushed { recovery_point: 3 }]);
}

#[test]
fn truncation_caps_a_pending_flush() {
    let mut fixture = manual(LogConfig::default());
    fixture.append(1, &batch(5, 10, t(0)), 0).unwrap();
    fixture.append(1, &batch(5, 10, t(0)), 0).unwrap();
    fixture.log.flush(at_s(1), &mut fixture.disk);
    fixture.log.truncate_to(at_s(1), &mut fixture.disk, &StdCodecs, 5).unwrap();
    fixture.append(1, &batch(5, 10, t(0)), 1).unwrap();
    fixture.disk.complete_all().into_iter().for_each(|(ticket, result)| {
        fixture.log.on_synced(ticket, result);
    });
    assert_eq!(fixture.log.recovery_point(), 5);
}

#[test]
fn failed_sync_is_reported() {
    let mut fixture = manual(LogConfig::default());
    let fault = Fault { op: Op::Sync, path_contains: ".log".into(), error: DiskError::Io, times: 1 };
    fixture.disk.inject(fault);
    fixture.append(1, &batch(1, 10, t(0)), 0).unwrap();
    fixture.log.flush(at_s(1), &mut fixture.disk);
    let results: Vec<_> = fixture
        .disk
        .complete_all()
        .into_iter()
        .map(|(ticket, result)| fixture.log.on_synced(ticket, result))
        .collect();
    assert!(results.contains(&SyncOutcome::Failed(DiskError::Io)));
    assert_eq!(fixture.log.recovery_point(), 0);
}

#[test]
fn flush_messages_and_flush_ms_trigger_a_flush() {
    let mut fixture = manual(LogConfig { flush_messages: 4, flush_ms: 3_000, ..LogConfig::default() });
    fixture.append(1, &batch(3, 10, t(0)), 0).unwrap();
    assert_eq!(fixture.log.take_tickets().len(), 1, "only the epoch checkpoint is synced");
    assert!(!fixture.log.flush_needed(at_s(2)));
    assert!(fixture.log.flush_needed(at_s(3)), "3 s after the last flush");
    fixture.append(1, &batch(1, 10, t(0)), 0).unwrap();
    assert!(!fixture.log.take_tickets().is_empty(), "the fourth message triggers a flush");
    assert!(!fixture.log.flush_needed(at_s(9)), "the flush in flight covers all records");
    let mut idle = manual(LogConfig { flush_ms: 3_000, ..LogConfig::default() });
    assert!(!idle.log.flush_needed(at_s(99)));
    idle.log.flush(at_s(99), &mut idle.disk);
    assert!(idle.log.take_tickets().is_empty() || idle.log.recovery_point() == 0);
}

#[test]
fn roll_flushes_the_previous_segment() {
    let mut fixture = manual(small(500));
    while fixture.log.segment_count() < 2 {
        fixture.append(1, &batch(1, 100, t(0)), 0).unwrap();
    }
    let base = fixture.log.active_segment_base();
    assert_eq!(fixture.log.recovery_point(), 0);
    for (ticket, result) in fixture.disk.complete_all() {
        fixture.log.on_synced(ticket, result);
    }
    assert_eq!(fixture.log.recovery_point(), base);
    // The name of the new segment is durable too.
    fixture.disk.power_loss(Unsynced::Lost);
    assert!(fixture.names().contains(&alloc::format!("{base:020}.log")));
}

#[test]
fn closed_log_survives_power_loss() {
    let mut fixture = manual(small(600));
    for i in 0..20 {
        fixture.append(1, &batch(2, 60, t(i)), i as i32 / 7).unwrap();
    }
    let stored = fixture.read_all();
    fixture.log.close(at_s(1), &mut fixture.disk, &StdCodecs).unwrap();
    for (ticket, result) in fixture.disk.complete_all() {
        fixture.log.on_synced(ticket, result);
    }
    assert!(!fixture.log.is_flushing());
    assert_eq!(fixture.log.recovery_point(), 40);
    fixture.disk.power_loss(Unsynced::Lost);
    let epochs = fixture.log.epochs().to_vec();
    let (mut again, recovered) = fixture.reopen(true);
    assert_eq!(recovered, RecoveryInfo::default());
    assert_eq!(again.read_all(), stored);
    assert_eq!(again.log.epochs(), epochs);
}

#[test]
fn closed_empty_log_survives_power_loss() {
    let mut fixture = Fixture::new(LogConfig::default());
    fixture.disk.set_manual(true);
    fixture.log.close(at_s(0), &mut fixture.disk, &StdCodecs).unwrap();
    for (ticket, result) in fixture.disk.complete_all() {
        fixture.log.on_synced(ticket, result);
    }
    fixture.disk.power_loss(Unsynced::Lost);
    assert_eq!(
        fixture.names(),
        ["00000000000000000000.index", "00000000000000000000.log", "00000000000000000000.timeindex"]
    );
}
