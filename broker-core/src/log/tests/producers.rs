//! Producer state: handling of retries, and consistency with the log's contents.

use super::*;
use crate::testing::Unsynced;
use proptest::prelude::*;
use wire::ErrorCode;
use wire::batch::BatchHeader;
use wire::sorted::SortedMap;

/// A batch of `count` records of producer 7.
fn producer_batch(epoch: i16, sequence: i32, count: usize) -> Rope {
    batch_from(7, epoch, sequence, count)
}

fn batch_from(producer_id: i64, epoch: i16, sequence: i32, count: usize) -> Rope {
    let mut builder = BatchBuilder::new();
    for i in 0..count {
        builder.append(t(1), None, Some(alloc::format!("{epoch}/{}", sequence + i as i32).as_bytes()), &[]);
    }
    let options = BatchOptions {
        producer_id,
        producer_epoch: epoch,
        base_sequence: sequence,
        ..BatchOptions::default()
    };
    Rope::from(builder.finish(&StdCodecs, &options).unwrap())
}

fn code(result: Result<AppendInfo, AppendError>) -> ErrorCode {
    result.unwrap_err().code()
}

#[test]
fn duplicate_returns_the_original_offset_without_appending() {
    let mut fixture = Fixture::new(LogConfig::default());
    fixture.append(1, &producer_batch(0, 0, 3), 0).unwrap();
    let first = fixture.append(1, &producer_batch(0, 3, 2), 0).unwrap();
    let again = fixture.append(2, &producer_batch(0, 3, 2), 0).unwrap();
    assert_eq!((again.base_offset, again.last_offset), (first.base_offset, first.last_offset));
    assert!(again.marks.is_empty());
    assert_eq!(fixture.log.log_end_offset(), 5);
    assert_eq!(code(fixture.append(2, &producer_batch(0, 6, 1), 0)), ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
    fixture.append(2, &producer_batch(1, 0, 1), 0).unwrap();
    assert_eq!(code(fixture.append(2, &producer_batch(0, 5, 1), 0)), ErrorCode::INVALID_PRODUCER_EPOCH);
    assert_eq!(fixture.log.log_end_offset(), 6);
}

#[test]
fn follower_appends_update_producer_state() {
    let mut leader = Fixture::new(LogConfig::default());
    let mut follower = Fixture::new(LogConfig::default());
    for sequence in 0..4 {
        leader.append(1, &producer_batch(0, sequence, 1), 0).unwrap();
    }
    let records = leader.read(0);
    follower.follow(&records, 0).unwrap();
    assert_eq!(follower.append(2, &producer_batch(0, 3, 1), 1).unwrap().base_offset, 3);
    assert_eq!(follower.append(2, &producer_batch(0, 4, 1), 1).unwrap().base_offset, 4);
}

/// After any sequence of appends, rolls, truncations and restarts the state is that of the batches in the log.
#[test]
fn the_state_follows_the_log_through_restarts_and_truncations() {
    for (clean, cut) in [(true, 20), (false, 20), (true, 13), (false, 13), (true, 0), (false, 7)] {
        let mut fixture = Fixture::new(small(500));
        for sequence in 0..20 {
            fixture.append(1, &producer_batch(0, sequence, 1), 0).unwrap();
        }
        fixture.log.truncate_to(at_s(2), &mut fixture.disk, &StdCodecs, cut).unwrap();
        let last = cut as i32 - 1;
        let expected = if cut == 0 { vec![] } else { vec![(7, 0, last)] };
        assert_eq!(fixture.log.producers.ids(), expected, "truncated to {cut}");
        if clean {
            fixture.log.close(at_s(3), &mut fixture.disk, &StdCodecs).unwrap();
        }
        let (mut fixture, _) = fixture.reopen(clean);
        assert_eq!(fixture.log.producers.ids(), expected, "truncated to {cut}, clean {clean}");
        if cut > 0 {
            let again = fixture.append(4, &producer_batch(0, last, 1), 0).unwrap();
            assert_eq!(again.base_offset, i64::from(last), "truncated to {cut}, clean {clean}");
        }
        assert_eq!(fixture.append(4, &producer_batch(0, last + 1, 1), 0).unwrap().base_offset, cut);
    }
}

/// This is Kafka's bug A52.
#[test]
fn after_any_restart_only_the_last_batch_is_a_known_duplicate() {
    for (clean, high_watermark) in [(true, 3), (true, 0), (false, 3), (false, 0)] {
        let mut fixture = Fixture::new(LogConfig::default());
        for sequence in 0..3 {
            fixture.append(1, &producer_batch(0, sequence, 1), 0).unwrap();
        }
        fixture.log.update_high_watermark(high_watermark);
        if clean {
            fixture.log.close(at_s(2), &mut fixture.disk, &StdCodecs).unwrap();
        }

        let (mut fixture, _) = fixture.reopen(clean);
        let older = fixture.append(3, &producer_batch(0, 1, 1), 0).map(|_| ()).map_err(|error| error.code());
        assert_eq!(
            older,
            Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER),
            "clean {clean}, committed {high_watermark}"
        );
        assert_eq!(fixture.append(3, &producer_batch(0, 2, 1), 0).unwrap().base_offset, 2);
    }
}

#[test]
fn corrupt_snapshot_is_rebuilt_from_the_log() {
    let mut fixture = Fixture::new(small(500));
    for sequence in 0..20 {
        fixture.append(1, &producer_batch(0, sequence, 1), 0).unwrap();
    }
    fixture.log.close(at_s(3), &mut fixture.disk, &StdCodecs).unwrap();
    let snapshots: Vec<String> = fixture.names().into_iter().filter(|n| n.ends_with(".snapshot")).collect();
    assert!(snapshots.len() > 2, "{snapshots:?}");
    fixture
        .disk
        .replace(&alloc::format!("{DIR}/{}", snapshots.last().unwrap()), Bytes::from_static(b"damaged"));
    let (fixture, _) = fixture.reopen(true);
    assert_eq!(fixture.log.producers.ids(), [(7, 0, 19)]);
}

/// After a power loss, the disk has the truncated records and a snapshot of the records that replaced them.
/// The snapshot must be discarded.
#[test]
fn stale_snapshot_is_discarded_after_power_loss() {
    let mut fixture = Fixture::new(LogConfig::default());
    for sequence in 0..20 {
        fixture.append(0, &producer_batch(0, sequence, 1), 0).unwrap();
    }
    fixture.log.flush(at_s(0), &mut fixture.disk);
    fixture.disk.set_manual(true);
    fixture.log.truncate_to(at_s(1), &mut fixture.disk, &StdCodecs, 10).unwrap();
    fixture.append(1, &batch_from(8, 0, 0, 1), 1).unwrap();
    fixture.log.update_high_watermark(11);
    let before = fixture.disk.pending();
    fixture.log.roll(at_s(1), &mut fixture.disk, &StdCodecs, 11).unwrap();
    let snapshot = fixture.disk.pending().into_iter().find(|ticket| !before.contains(ticket)).unwrap();
    fixture.disk.complete(snapshot);

    let state = LoadState {
        clean: false,
        recovery_point: fixture.log.recovery_point(),
        high_watermark: fixture.log.high_watermark(),
        ..LoadState::NEW
    };
    fixture.disk.power_loss(Unsynced::Lost);
    let (mut fixture, _) = Fixture::open(fixture.disk, LogConfig::default(), state);
    assert_eq!(fixture.log.log_end_offset(), 20, "the power loss undid the truncation");
    fixture.log.truncate_to(at_s(2), &mut fixture.disk, &StdCodecs, 19).unwrap();
    assert_eq!(fixture.log.producers.ids(), [(7, 0, 18)]);
    assert_eq!(
        fixture.append(2, &batch_from(8, 0, 0, 1), 2).unwrap().base_offset,
        19,
        "the batch is not a duplicate"
    );
}

/// An operation on a log with idempotent producers.
#[derive(Clone, Debug)]
enum Step {
    /// Appends a producer's next batch, optionally as the first of a new epoch.
    Append {
        producer_id: i64,
        count: usize,
        new_epoch: bool,
    },
    /// Advances the high watermark to the log end.
    Commit,
    Flush,
    /// Completes `count` pending syncs.
    Complete {
        count: usize,
    },
    /// Removes the last `back` batches.
    Truncate {
        back: usize,
    },
    Crash,
    PowerLoss {
        unsynced: Unsynced,
        checkpointed: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let unsynced =
        prop_oneof![Just(Unsynced::Lost), Just(Unsynced::Kept), (0u32..1_000).prop_map(Unsynced::Part)];
    prop_oneof![
        8 => (7i64..10, 1usize..4, prop::bool::weighted(0.1))
            .prop_map(|(producer_id, count, new_epoch)| Step::Append { producer_id, count, new_epoch }),
        2 => Just(Step::Commit),
        1 => Just(Step::Flush),
        2 => (1usize..6).prop_map(|count| Step::Complete { count }),
        2 => (0usize..12).prop_map(|back| Step::Truncate { back }),
        1 => Just(Step::Crash),
        1 => (unsynced, any::<bool>())
            .prop_map(|(unsynced, checkpointed)| Step::PowerLoss { unsynced, checkpointed }),
    ]
}

/// The last batch of each producer, with its id.
fn last_batches(fixture: &mut Fixture) -> SortedMap<i64, BatchHeader> {
    let headers = fixture.read_all().into_iter().map(|bytes| BatchHeader::parse(&bytes).unwrap());
    headers.map(|header| (header.producer_id, header)).collect()
}

fn apply(fixture: Fixture, step: &Step) -> Fixture {
    let mut fixture = fixture;
    match *step {
        Step::Append { producer_id, count, new_epoch } => {
            let last = last_batches(&mut fixture).remove(&producer_id);
            let (epoch, next) = last.map_or((0, 0), |b| (b.producer_epoch, b.last_sequence() + 1));
            let (epoch, sequence) = if new_epoch { (epoch + 1, 0) } else { (epoch, next) };
            let end = fixture.log.log_end_offset();
            let appended = fixture.append(0, &batch_from(producer_id, epoch, sequence, count), 0).unwrap();
            assert_eq!(appended.base_offset, end, "the batch is not a duplicate");
        }
        Step::Commit => {
            let end = fixture.log.log_end_offset();
            fixture.log.update_high_watermark(end);
        }
        Step::Flush => fixture.log.flush(at_s(0), &mut fixture.disk),
        Step::Complete { count } => {
            for ticket in fixture.disk.pending().into_iter().take(count) {
                fixture.disk.complete(ticket);
            }
            for (ticket, result) in fixture.disk.take_synced() {
                fixture.log.on_synced(ticket, result);
            }
        }
        Step::Truncate { back } => {
            let stored = fixture.read_all();
            let first_cut = stored.len().saturating_sub(back);
            let to = stored.get(first_cut).map(|bytes| BatchHeader::parse(bytes).unwrap().base_offset);
            let to = to.unwrap_or(fixture.log.log_end_offset());
            fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, to).unwrap();
        }
        Step::Crash => fixture = fixture.reopen(false).0,
        Step::PowerLoss { unsynced, checkpointed } => {
            let log = &fixture.log;
            let (recovery_point, high_watermark) =
                if checkpointed { (log.recovery_point(), log.high_watermark()) } else { (0, 0) };
            let state = LoadState { clean: false, recovery_point, high_watermark, ..LoadState::NEW };
            let config = log.config().clone();
            fixture.disk.power_loss(unsynced);
            fixture = Fixture::open(fixture.disk, config, state).0;
        }
    }
    fixture
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    /// After any sequence of steps, the producer state equals the state rebuilt from the log's batches. The
    /// next leader therefore responds to a retry with the offset of the first attempt.
    #[test]
    fn producer_state_always_matches_the_log(steps in prop::collection::vec(step(), 1..80)) {
        let mut fixture = Fixture::new(small(500));
        fixture.disk.set_manual(true);
        for step in steps {
            fixture = apply(fixture, &step);
            let last = last_batches(&mut fixture);
            let known: Vec<_> = last.values().map(|b| (b.producer_id, b.producer_epoch, b.last_sequence())).collect();
            prop_assert_eq!(fixture.log.producers.ids(), known, "after {:?}", step);
            for batch in last.into_values() {
                let again = batch_from(batch.producer_id, batch.producer_epoch, batch.base_sequence, batch.record_count as usize);
                let response = fixture.append(0, &again, 0).unwrap();
                prop_assert_eq!(response.base_offset, batch.base_offset);
            }
        }
    }
}
