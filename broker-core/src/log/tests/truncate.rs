//! Truncation, log start, retention, deletion.

use super::*;

/// Ten segments of two batches of two records each; leader epochs 0 to 4, four batches each.
fn filled() -> Fixture {
    let size = batch(2, 50, t(0)).len() as u32;
    let mut fixture =
        Fixture::new(LogConfig { segment_bytes: 2 * size, index_interval_bytes: 1, ..LogConfig::default() });
    for i in 0..20 {
        fixture.append(i, &batch(2, 50, t(i as i64)), i as i32 / 4).unwrap();
    }
    assert_eq!((fixture.log.segment_count(), fixture.log.log_end_offset()), (10, 40));
    fixture
}

#[test]
fn truncation_at_every_offset_leaves_a_prefix() {
    let mut all = filled();
    let stored = all.read_all();
    for offset in 0..=41 {
        let mut fixture = all.clone();
        fixture.log.update_high_watermark(20);
        let truncated = fixture.log.truncate_to(at_s(99), &mut fixture.disk, &StdCodecs, offset).unwrap();
        assert_eq!((truncated.from, truncated.to), (40, offset.min(40)), "to {offset}");
        assert_eq!(truncated.below_high_watermark, offset < 20);
        assert_eq!(fixture.log.high_watermark(), offset.min(20));
        assert_eq!(fixture.log.log_end_offset(), offset.min(40));
        // A batch that contains the offset is removed entirely.
        assert_eq!(fixture.read_all(), stored[..(offset.min(40) / 2) as usize], "to {offset}");
        let epochs: Vec<i32> = fixture.log.epochs().iter().map(|e| e.epoch).collect();
        let expected: Vec<i32> = (0..5).filter(|e| i64::from(*e) * 8 < offset.min(40)).collect();
        assert_eq!(epochs, expected);
        let (offsets, times) = fixture.indexes(fixture.log.active_segment_base());
        assert!(offsets.iter().all(|e| e.0 < offset) && times.iter().all(|e| e.1 < offset));
        // Appends continue from there.
        let at = offset.min(40) / 2 * 2;
        if at == offset.min(40) {
            fixture.append(99, &batch(2, 50, t(99)), 9).unwrap();
            assert_eq!(fixture.read_all().len() as i64, at / 2 + 1);
            assert_eq!(fixture.log.max_timestamp(), t(99) + 1);
        }
    }
}

#[test]
fn truncation_recomputes_the_largest_timestamp() {
    let mut fixture = Fixture::new(LogConfig::default());
    for seconds in [1, 9, 3, 4] {
        fixture.append(0, &batch(1, 10, t(seconds)), 0).unwrap();
    }
    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 3).unwrap();
    assert_eq!(fixture.log.max_timestamp(), t(9));
    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 1).unwrap();
    assert_eq!(fixture.log.max_timestamp(), t(1));
    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 0).unwrap();
    assert_eq!(fixture.log.max_timestamp(), -1);
}

#[test]
fn any_truncation_removes_an_empty_last_epoch() {
    let mut fixture = filled();
    fixture.log.assign_epoch(&mut fixture.disk, 7, 40);
    assert_eq!(fixture.log.end_offset_for_epoch(4), EpochEnd { epoch: 4, offset: 40 });
    let truncated = fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 40).unwrap();
    assert_eq!(truncated.from, truncated.to);
    assert_eq!(fixture.log.latest_epoch(), Some(4));
    assert_eq!(
        checkpoint::parse_epochs(&fixture.disk.read_file("data/t-0/leader-epoch-checkpoint").unwrap())
            .unwrap(),
        fixture.log.epochs()
    );
}

#[test]
fn truncation_lowers_the_recovery_point_and_drops_later_snapshots() {
    let mut fixture = filled();
    fixture.log.flush(at_s(0), &mut fixture.disk);
    for (ticket, result) in fixture.disk.take_synced() {
        fixture.log.on_synced(ticket, result);
    }
    assert_eq!(fixture.log.recovery_point(), 40);
    let before: Vec<_> = fixture.names().into_iter().filter(|n| n.ends_with(".snapshot")).collect();
    assert!(before.iter().any(|n| *n > alloc::format!("{:020}", 10)), "{before:?}");
    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 10).unwrap();
    assert_eq!(fixture.log.recovery_point(), 10);
    let snapshots: Vec<_> = fixture.names().into_iter().filter(|n| n.ends_with(".snapshot")).collect();
    assert!(!snapshots.is_empty() && snapshots.iter().all(|n| before.contains(n)), "{snapshots:?}");
    assert!(snapshots.iter().all(|n| *n <= alloc::format!("{:020}.snapshot", 10)), "{snapshots:?}");
}

#[test]
fn full_truncation_restarts_at_the_given_offset() {
    let mut fixture = filled();
    fixture.log.truncate_fully_and_start_at(at_s(0), &mut fixture.disk, 1_000).unwrap();
    assert_eq!(
        (fixture.log.log_start_offset(), fixture.log.log_end_offset(), fixture.log.high_watermark()),
        (1_000, 1_000, 1_000)
    );
    assert!(fixture.log.epochs().is_empty());
    assert_eq!(fixture.append(0, &batch(1, 10, t(0)), 3).unwrap().base_offset, 1_000);
    // Truncating below the first segment also removes everything.
    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, 5).unwrap();
    assert_eq!((fixture.log.log_start_offset(), fixture.log.log_end_offset()), (5, 5));
    // Reuse the base offset while the earlier segment's files are still scheduled for removal.
    fixture.log.truncate_fully_and_start_at(at_s(0), &mut fixture.disk, 5).unwrap();
    fixture.append(0, &batch(1, 10, t(0)), 3).unwrap();
    let stored = fixture.read_all();
    assert_eq!(fixture.log.deadline(), Some(at_s(60).mono));
    fixture.log.on_timer(at_s(59), &mut fixture.disk).unwrap();
    assert!(fixture.names().iter().any(|n| n.ends_with(".deleted")));
    fixture.log.on_timer(at_s(60), &mut fixture.disk).unwrap();
    assert!(!fixture.names().iter().any(|n| n.ends_with(".deleted")));
    assert_eq!(fixture.log.deadline(), None);
    assert_eq!(fixture.reopen(true).0.read_all(), stored);
}

#[test]
fn log_start_offset_advances_at_most_to_the_high_watermark() {
    let mut fixture = filled();
    fixture.log.update_high_watermark(21);
    assert!(fixture.log.increment_log_start_offset(&mut fixture.disk, 10));
    assert!(!fixture.log.increment_log_start_offset(&mut fixture.disk, 9));
    assert_eq!(fixture.log.epochs()[0], epoch_cache::EpochEntry { epoch: 1, start_offset: 10 });
    assert!(fixture.log.increment_log_start_offset(&mut fixture.disk, 99));
    assert_eq!(fixture.log.log_start_offset(), 21);
    let error = fixture.log.read(&mut fixture.disk, 20, 99, 99, true).unwrap_err();
    assert!(matches!(error, ReadError::OffsetOutOfRange { log_start_offset: 21, .. }));
    // Segments entirely below the log start offset are deleted regardless of age. The one with offsets 20 to
    // 23 stays.
    let deleted = fixture.log.delete_old_segments(at_s(20), &mut fixture.disk, &StdCodecs).unwrap();
    assert_eq!(deleted[..], [DeletedSegments { count: 5, reason: DeleteReason::LogStartOffset(21) }]);
    assert_eq!(fixture.log.first_segment_base(), 20);
    let (again, _) = fixture.reopen(true);
    assert_eq!(again.log.log_start_offset(), 21);
}

#[test]
fn retention_deletes_segments_by_time_and_size() {
    let size = batch(2, 50, t(0)).len() as i64;
    let forever = |log: &LogConfig| LogConfig { retention_ms: -1, ..log.clone() };
    let base = filled().log.config().clone();
    // Segment i holds timestamps up to (2 i + 1) s and a millisecond.
    for (case, config, now, high_watermark, first) in [
        ("nothing is old", base.clone(), 20, 40, 0),
        ("by time", LogConfig { retention_ms: 10_000, ..base.clone() }, 20, 40, 20),
        ("not above the high watermark", LogConfig { retention_ms: 10_000, ..base.clone() }, 20, 9, 8),
        ("all is old", LogConfig { retention_ms: 10_000, ..base.clone() }, 99, 40, 40),
        ("by size", LogConfig { retention_bytes: 7 * size, ..forever(&base) }, 20, 40, 24),
        ("by size, exactly", LogConfig { retention_bytes: 20 * size, ..forever(&base) }, 20, 40, 0),
        ("compacted only", LogConfig { retention_bytes: 0, delete: false, ..base.clone() }, 99, 40, 0),
    ] {
        let mut fixture = filled();
        fixture.log.set_config(config);
        fixture.log.update_high_watermark(high_watermark);
        fixture.log.delete_old_segments(at_s(now), &mut fixture.disk, &StdCodecs).unwrap();
        assert_eq!(fixture.log.first_segment_base(), first, "{case}");
        assert_eq!(fixture.log.log_start_offset(), first, "{case}");
        assert_eq!(fixture.read_all().len() as i64, (40 - first) / 2, "{case}");
        fixture.append(99, &batch(1, 5, t(99)), 5).unwrap();
    }
}

#[test]
fn deleted_log_is_renamed_immediately() {
    let mut fixture = filled();
    fixture.log.rename_for_delete(&mut fixture.disk, wire::Uuid([0x0f; 16])).unwrap();
    assert!(!fixture.disk.exists(DIR));
    assert_eq!(fixture.log.dir(), alloc::format!("data/t-0.{}-delete", "0f".repeat(16)));
    assert_eq!(fixture.read(0).len(), batch(2, 50, t(0)).len() * 2, "a fetch in progress can still read");
    let mut new = Fixture::open(fixture.disk.clone(), LogConfig::default(), LoadState::NEW).0;
    assert_eq!(new.log.log_end_offset(), 0);
    fixture.log.delete(&mut new.disk).unwrap();
    assert_eq!(new.disk.list("data").unwrap(), ["t-0"]);
}
