//! Appending, rolling, indexes, reading.

use super::*;

use proptest::prelude::*;
use wire::batch::BatchHeader;
use wire::error::ErrorCode;

#[test]
fn leader_rewrites_first_16_bytes_and_shares_the_rest() {
    let mut fixture = Fixture::new(LogConfig::default());
    let first = batch(3, 10, t(0));
    // A batch below 1 KiB is copied instead.
    let second = batch(2, 600, t(1));
    assert_eq!(fixture.append(1, &first, 4).unwrap().base_offset, 0);
    let info = fixture.append(1, &second, 4).unwrap();
    assert_eq!((info.base_offset, info.last_offset, info.max_timestamp), (3, 4, t(1) + 1));
    assert_eq!((info.log_append_time, info.rolled), (-1, false));
    assert_eq!(info.marks[0].epoch, 4);

    let data = fixture.log.read(&mut fixture.disk, 3, i64::MAX, 1 << 20, true).unwrap();
    assert_eq!(data.start.position as usize, first.len());
    let bytes = data.records.to_bytes();
    assert_eq!(&bytes[16..], &second.to_bytes()[16..]);
    let header = BatchHeader::parse(&bytes).unwrap();
    assert_eq!((header.base_offset, header.partition_leader_epoch), (3, 4));
    assert_eq!(info.marks[0].crc, header.crc);
    // The log shares the frame's bytes without copying them.
    let shared = data.records.pieces().last().unwrap();
    assert_eq!(shared.as_ptr(), second.pieces()[0][16..].as_ptr());
}

#[test]
fn log_append_time_and_wrong_max_timestamp_recompute_the_crc() {
    let config = LogConfig { timestamp_type: TimestampType::LogAppendTime, ..LogConfig::default() };
    let mut fixture = Fixture::new(config);
    let info = fixture.append(7, &batch(2, 10, t(0)), 0).unwrap();
    assert_eq!((info.log_append_time, info.max_timestamp), (t(7), t(7)));
    let stored = fixture.read_all();
    let header = BatchHeader::parse(&stored[0]).unwrap();
    assert_eq!((header.max_timestamp, header.attributes.0 & 8, header.crc), (t(7), 8, crc_of(&stored[0])));

    let mut fixture = Fixture::new(LogConfig::default());
    let mut wrong = batch(2, 10, t(0)).to_bytes().to_vec();
    wrong[35..43].copy_from_slice(&t(99).to_be_bytes());
    let crc = crc_of(&Bytes::from(wrong.clone()));
    wrong[17..21].copy_from_slice(&crc.to_be_bytes());
    assert_eq!(fixture.append(0, &Rope::from(Bytes::from(wrong)), 0).unwrap().max_timestamp, t(0) + 1);
    assert_eq!(BatchHeader::parse(&fixture.read_all()[0]).unwrap().max_timestamp, t(0) + 1);
}

/// Returns a valid client batch with `change` applied to its bytes.
fn corrupted_batch(change: impl Fn(&mut Vec<u8>), fix_crc: bool) -> Rope {
    let mut bytes = batch(2, 10, t(0)).to_bytes().to_vec();
    change(&mut bytes);
    if fix_crc {
        let crc = StdCodecs.crc32c(0, &bytes[21..]);
        bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    }
    Rope::from(Bytes::from(bytes))
}

#[test]
fn invalid_batches_are_rejected_with_kafka_error_codes() {
    let config = LogConfig { max_message_bytes: 1_000, segment_bytes: 2_000, ..LogConfig::default() };
    let compact = LogConfig { compact: true, ..LogConfig::default() };
    let bounded = LogConfig { timestamp_before_max_ms: 5_000, ..LogConfig::default() };
    let mut two = batch(1, 10, t(0));
    two.append(batch(1, 10, t(0)));
    let mut keyless = BatchBuilder::new();
    keyless.append(t(0), Some(b"k"), Some(b"v"), &[]);
    keyless.append(t(0), None, Some(b"v"), &[]);
    let keyless = Rope::from(keyless.finish(&StdCodecs, &BatchOptions::default()).unwrap());
    let control = BatchOptions { control: true, ..BatchOptions::default() };
    let pid = BatchOptions { producer_id: 5, producer_epoch: 0, ..BatchOptions::default() };
    let append_time = BatchOptions { log_append_time: Some(-1), ..BatchOptions::default() };
    use ErrorCode as E;
    for (case, config, records, code) in [
        ("CRC", &config, corrupted_batch(|b| b[70] ^= 1, false), E::CORRUPT_MESSAGE),
        ("length", &config, corrupted_batch(|b| b[11] = 5, false), E::CORRUPT_MESSAGE),
        ("magic 3", &config, corrupted_batch(|b| b[16] = 3, false), E::CORRUPT_MESSAGE),
        ("magic 1", &config, corrupted_batch(|b| b[16] = 1, false), E::INVALID_RECORD),
        ("magic 0", &config, corrupted_batch(|b| b[16] = 0, false), E::INVALID_RECORD),
        ("base offset", &config, corrupted_batch(|b| b[7] = 1, false), E::INVALID_RECORD),
        ("count", &config, corrupted_batch(|b| b[60] = 3, true), E::INVALID_RECORD),
        ("last offset delta", &config, corrupted_batch(|b| b[26] = 7, true), E::INVALID_RECORD),
        ("negative delta", &config, corrupted_batch(|b| b[23] = 0x80, true), E::INVALID_RECORD),
        ("both say one", &config, corrupted_batch(|b| (b[26], b[60]) = (0, 1), true), E::INVALID_RECORD),
        ("both say three", &config, corrupted_batch(|b| (b[26], b[60]) = (2, 3), true), E::INVALID_RECORD),
        ("codec 5", &config, corrupted_batch(|b| b[22] = 5, true), E::CORRUPT_MESSAGE),
        ("says gzip", &config, corrupted_batch(|b| b[22] = 1, true), E::CORRUPT_MESSAGE),
        ("empty", &config, Rope::new(), E::INVALID_RECORD),
        ("half a batch", &config, batch(1, 10, t(0)).slice(0, 40), E::INVALID_RECORD),
        ("two batches", &config, two, E::INVALID_RECORD),
        ("control", &config, batch_with(1, 5, t(0), &control), E::INVALID_RECORD),
        ("no sequence", &config, batch_with(1, 5, t(0), &pid), E::INVALID_RECORD),
        ("large", &config, batch(1, 1_000, t(0)), E::MESSAGE_TOO_LARGE),
        ("keyless", &compact, keyless, E::INVALID_RECORD),
        ("future", &LogConfig::default(), batch(1, 5, t(3_700)), E::INVALID_TIMESTAMP),
        ("past", &bounded, batch(1, 5, t(-6)), E::INVALID_TIMESTAMP),
        ("append time", &LogConfig::default(), batch_with(1, 5, t(0), &append_time), E::INVALID_TIMESTAMP),
    ] {
        let mut fixture = Fixture::new(config.clone());
        let error = fixture.append(0, &records, 0).unwrap_err();
        assert_eq!(error.code(), code, "{case}: {error}");
        assert_eq!(fixture.log.log_end_offset(), 0, "{case}");
        assert_eq!(fixture.log.size_bytes(), 0, "{case}");
        assert!(fixture.log.epochs().is_empty(), "{case}: a rejected batch starts no epoch");
        if case == "keyless" {
            assert_eq!(error.record_errors().len(), 1);
            assert_eq!(error.record_errors()[0].batch_index, 1);
        }
    }
    let limits = LogConfig { segment_bytes: 500, ..LogConfig::default() };
    let error = Fixture::new(limits).append(0, &batch(1, 600, t(0)), 0).unwrap_err();
    assert_eq!(error.code(), E::RECORD_LIST_TOO_LARGE);
}

#[test]
fn compressed_batches_are_validated_and_kept_or_recompressed() {
    for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        let records = batch_with(10, 50, t(0), &compressed(codec));
        let mut fixture = Fixture::new(LogConfig::default());
        assert_eq!(fixture.append(0, &records, 0).unwrap().last_offset, 9);
        assert_eq!(fixture.read_all()[0][16..], records.to_bytes()[16..], "{}", codec.name());

        let target = TargetCompression::Fixed { codec: Compression::None, level: None };
        let mut fixture = Fixture::new(LogConfig { compression: target, ..LogConfig::default() });
        fixture.append(0, &batch(5, 5, t(0)), 0).unwrap();
        fixture.append(0, &records, 3).unwrap();
        let plain = batch_with(
            10,
            50,
            t(0),
            &BatchOptions { base_offset: 5, leader_epoch: 3, ..BatchOptions::default() },
        );
        assert_eq!(fixture.read_all()[1], plain.to_bytes(), "{}", codec.name());

        let target = TargetCompression::Fixed { codec, level: None };
        let mut fixture = Fixture::new(LogConfig { compression: target, ..LogConfig::default() });
        fixture.append(0, &batch(10, 50, t(0)), 0).unwrap();
        let stored = BatchHeader::parse(&fixture.read_all()[0]).unwrap();
        assert_eq!((stored.compression().unwrap(), stored.record_count), (codec, 10));
    }
}

#[test]
fn wrong_inner_offsets_of_a_compressed_batch_are_repaired() {
    let mut builder = BatchBuilder::new();
    builder.append_at(3, t(0), None, Some(b"a"), &[("h", Some(b"x"))]);
    builder.append_at(4, t(0), None, Some(b"b"), &[]);
    let options = BatchOptions { last_offset_delta: Some(1), ..compressed(Compression::Lz4) };
    let records = Rope::from(builder.finish(&StdCodecs, &options).unwrap());
    let mut fixture = Fixture::new(LogConfig::default());
    assert_eq!(fixture.append(0, &records, 0).unwrap().last_offset, 1);
    let stored = Batches::new(&fixture.read(0)).next().unwrap().unwrap();
    let records = stored.records(&StdCodecs, 1_000).unwrap();
    let offsets: Vec<i64> = records.iter().map(|r| r.unwrap().offset).collect();
    assert_eq!(offsets, [0, 1]);
}

#[test]
fn follower_keeps_offsets_unchanged() {
    let mut leader = Fixture::new(LogConfig::default());
    for (epoch, second) in [(0, 0), (0, 1), (2, 2), (3, 3)] {
        leader.append(second, &batch(2, 20, t(second as i64)), epoch).unwrap();
    }
    let all = leader.read(0);
    let mut follower = Fixture::new(LogConfig::default());
    // The request was sent in epoch 2, so batches of epoch 3 are left for the next fetch.
    let info = follower.follow(&all, 2).unwrap();
    assert_eq!((info.base_offset, info.last_offset, info.marks.len()), (0, 5, 3));
    assert_eq!(
        follower.follow(&all.slice(0, 60), 3).unwrap().last_offset,
        5,
        "a partial batch appends nothing"
    );
    assert!(matches!(follower.follow(&all, 3), Err(AppendError::UnexpectedOffset { first_offset: 0, .. })));
    let rest = leader.read(6);
    follower.follow(&rest, 3).unwrap();
    assert_eq!(follower.read_all(), leader.read_all());
    assert_eq!(follower.log.epochs(), leader.log.epochs());
    let mut damaged = leader.read(0).to_bytes().to_vec();
    damaged[80] ^= 4;
    let mut other = Fixture::new(LogConfig::default());
    let error = other.follow(&Rope::from(Bytes::from(damaged)), 3).unwrap_err();
    assert_eq!((error.code(), other.log.log_end_offset()), (ErrorCode::CORRUPT_MESSAGE, 0));
}

#[test]
fn raft_leader_batches_must_carry_the_leader_epoch() {
    let mut fixture = Fixture::new(LogConfig::default());
    let options = BatchOptions { leader_epoch: 4, control: true, ..BatchOptions::default() };
    let own = batch_with(2, 10, t(0), &options);
    let mut append = |epoch| {
        fixture.log.append_as_leader(at_s(0), &mut fixture.disk, &StdCodecs, &own, epoch, Origin::RaftLeader)
    };
    assert_eq!(append(5).unwrap_err().code(), ErrorCode::INVALID_RECORD);
    assert_eq!(append(4).unwrap().last_offset, 1);
}

#[test]
fn segments_roll_by_size_age_and_full_index() {
    let size = batch(1, 100, t(0)).len() as u32;
    let by_size = LogConfig { segment_bytes: 2 * size, ..LogConfig::default() };
    let by_age = LogConfig { segment_ms: 10_000, ..LogConfig::default() };
    let by_index = LogConfig { segment_index_bytes: 24, index_interval_bytes: 1, ..LogConfig::default() };
    // Each append is (wall clock in s, timestamp in s); -1 for none.
    for (case, config, appends, bases) in [
        ("size", &by_size, vec![(0, 0), (0, 0), (0, 0), (0, 0), (0, 0)], vec![0, 2, 4]),
        (
            "age of the first batch by record time",
            &by_age,
            vec![(0, 0), (0, 10), (0, 11), (0, 12)],
            vec![0, 2],
        ),
        ("the wall clock does not count then", &by_age, vec![(0, 0), (50, 1), (90, 2)], vec![0]),
        (
            "time index full: one entry is kept for the roll",
            &by_index,
            vec![(0, 0), (0, 1), (0, 2)],
            vec![0, 2],
        ),
    ] {
        let mut fixture = Fixture::new(config.clone());
        for (i, &(second, timestamp)) in appends.iter().enumerate() {
            let info = fixture.append(second, &batch(1, 100, t(timestamp)), 0).unwrap();
            assert_eq!(info.rolled, i > 0 && bases.contains(&(i as i64)), "{case}: append {i}");
        }
        let found: Vec<i64> = fixture.log.segments.iter().map(|s| s.base).collect();
        assert_eq!(found, bases, "{case}");
        assert_eq!(fixture.read_all().len(), appends.len(), "{case}");
    }
    // Without timestamps, a segment's age is measured from its creation.
    let mut fixture = Fixture::new(by_age);
    for second in [0, 10, 11] {
        let mut builder = BatchBuilder::new();
        builder.append(-1, None, Some(b"x"), &[]);
        let records = Rope::from(builder.finish(&StdCodecs, &BatchOptions::default()).unwrap());
        fixture.append(second, &records, 0).unwrap();
    }
    assert_eq!(fixture.log.segment_count(), 2);
}

#[test]
fn roll_jitter_differs_per_segment() {
    let jitter = LogConfig { segment_ms: 10_000, segment_jitter_ms: 4_000, ..LogConfig::default() };
    let mut fixture = Fixture::new(jitter);
    for second in 0..200 {
        fixture.append(second, &batch(1, 100, t(second as i64)), 0).unwrap();
    }
    let bases: Vec<i64> = fixture.log.segments.iter().map(|s| s.base).collect();
    // With one record per second, a segment's record count equals its age.
    let mut ages: Vec<i64> = bases.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(ages.iter().all(|age| (7..=11).contains(age)), "{ages:?}");
    ages.sort_unstable();
    ages.dedup();
    assert!(ages.len() > 2, "{ages:?}");
}

#[test]
fn age_counts_from_the_first_batch_of_the_first_append() {
    let mut fixture = Fixture::new(LogConfig { segment_ms: 10_000, ..LogConfig::default() });
    let at = |base_offset, second| {
        let options = BatchOptions { base_offset, leader_epoch: 0, ..BatchOptions::default() };
        batch_with(1, 5, t(second), &options)
    };
    // A follower appends several batches at once.
    let mut both = at(0, 0);
    both.append(at(1, 9));
    fixture.follow(&both, 0).unwrap();
    fixture.follow(&at(2, 11), 0).unwrap();
    assert_eq!(fixture.log.segment_count(), 2);
}

#[test]
fn relative_offset_overflow_rolls_the_segment() {
    let mut fixture = Fixture::new(LogConfig::default());
    let far = i64::from(i32::MAX) + 1;
    for (base, segments) in [(0, 1), (far - 1, 1), (far, 2)] {
        let options = BatchOptions { base_offset: base, leader_epoch: 0, ..BatchOptions::default() };
        fixture.follow(&batch_with(1, 5, t(0), &options), 0).unwrap();
        assert_eq!(fixture.log.segment_count(), segments, "offset {base}");
    }
    assert_eq!(fixture.log.active_segment_base(), far);
    let start = fixture.log.read(&mut fixture.disk, 5, i64::MAX, 1 << 20, true).unwrap().start;
    assert_ne!(start.position, 0, "a read in an offset gap starts at the next batch");
}

#[test]
fn index_interval_matches_kafka() {
    let mut fixture = Fixture::new(small(1 << 20));
    let size = batch(1, 30, t(0)).len() as u32;
    for i in 0..9 {
        fixture.append(0, &batch(1, 30, t(0) + [0, 5, 3, 9, 1, 1, 20, 20, 21][i]), 0).unwrap();
    }
    // A batch is indexed if it is more than 200 bytes past the last entry.
    let every = 200 / size + 1;
    let (offsets, times) = fixture.indexes(0);
    let expected: Vec<_> =
        (1..).map(|i| i * every).take_while(|&i| i < 9).map(|i| (i64::from(i), i * size)).collect();
    assert!(expected.len() >= 2);
    assert_eq!(offsets, expected);
    // The time index gets an entry only when the largest timestamp has increased.
    assert_eq!(times, [(t(0) + 9, 3), (t(0) + 20, 6)]);
    fixture.log.close(at_s(1), &mut fixture.disk, &StdCodecs).unwrap();
    assert_eq!(fixture.indexes(0).1, [(t(0) + 9, 3), (t(0) + 20, 6), (t(0) + 21, 8)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Every read returns the same batches as a plain list, both at the tail and far behind it.
    #[test]
    fn reads_match_a_list_model(
        appends in proptest::collection::vec((1i64..4, 0usize..120), 1..200),
        reads in proptest::collection::vec((0i64..400, 0i64..420, 0usize..3_000, any::<bool>()), 40),
        reopen in any::<bool>(),
    ) {
        let mut fixture = Fixture::new(small(5_000));
        let mut list = Vec::new();
        let mut next = 0;
        for (count, value) in appends {
            fixture.append(0, &batch(count, value, t(0)), 0).unwrap();
            list.push((next, next + count - 1, fixture.log.active_segment_base()));
            next += count;
        }
        if reopen {
            fixture.log.close(at_s(0), &mut fixture.disk, &StdCodecs).unwrap();
            fixture = fixture.reopen(true).0;
            prop_assert_eq!(fixture.log.log_end_offset(), next);
        }
        let stored = fixture.read_all();
        prop_assert_eq!(stored.len(), list.len());
        for (offset, up_to, max_bytes, min_one) in reads {
            let result = fixture.log.read(&mut fixture.disk, offset, up_to, max_bytes, min_one);
            if offset > next {
                let refused = matches!(result, Err(ReadError::OffsetOutOfRange { .. }));
                prop_assert!(refused);
                continue;
            }
            let first = list.iter().position(|b| b.1 >= offset).unwrap_or(list.len());
            let mut expected = Vec::new();
            for (batch, bytes) in list.iter().zip(&stored).skip(first) {
                let fits = expected.len() + bytes.len() <= max_bytes || expected.is_empty() && min_one;
                if batch.2 != list[first].2 || batch.1 >= up_to || !fits {
                    break;
                }
                expected.extend_from_slice(bytes);
            }
            prop_assert_eq!(&result.unwrap().records.to_bytes()[..], &expected[..]);
        }
    }
}

#[test]
fn finds_records_by_timestamp() {
    let mut fixture = Fixture::new(small(700));
    // Pairs of records one millisecond apart at offsets 0, 2, 4 and so on. Timestamps go backwards once.
    for seconds in [1, 2, 3, 9, 4, 5, 6, 12, 7, 8] {
        fixture.append(0, &batch(2, 60, t(seconds)), 5).unwrap();
    }
    assert!(fixture.log.segment_count() > 2);
    let mut find = |timestamp: i64, up_to: i64| {
        fixture
            .log
            .offset_for_timestamp(&mut fixture.disk, &StdCodecs, timestamp, up_to)
            .unwrap()
            .map(|f| f.offset)
    };
    for (timestamp, expected) in [
        (0, Some(0)),
        (t(1), Some(0)),
        (t(1) + 1, Some(1)),
        (t(1) + 2, Some(2)),
        (t(4), Some(6)),
        (t(9) + 1, Some(7)),
        (t(10), Some(14)),
        (t(12) + 1, Some(15)),
        (t(13), None),
    ] {
        assert_eq!(find(timestamp, i64::MAX), expected, "{timestamp}");
    }
    assert_eq!(find(t(10), 14), None, "the matching record is beyond the maximum offset");
    let newest = fixture.log.offset_of_max_timestamp(&mut fixture.disk, &StdCodecs).unwrap().unwrap();
    assert_eq!((newest.offset, newest.timestamp, newest.leader_epoch), (15, t(12) + 1, 5));
    fixture.log.update_high_watermark(20);
    fixture.log.increment_log_start_offset(&mut fixture.disk, 3);
    let first =
        fixture.log.offset_for_timestamp(&mut fixture.disk, &StdCodecs, 0, i64::MAX).unwrap().unwrap();
    assert_eq!(first.offset, 3, "the result is not below the log start offset");
    let empty = Fixture::new(LogConfig::default());
    assert_eq!(empty.log.clone().offset_of_max_timestamp(&mut empty.disk.clone(), &StdCodecs), Ok(None));
}
