//! Opening logs after clean and unclean shutdowns, after power loss at any point, and from directories
//! written by Kafka.

use super::*;

use alloc::string::ToString;
use proptest::prelude::*;
use wire::sorted::SortedMap;

use crate::testing::Unsynced;

fn log_path(base: i64) -> String {
    segment::path(DIR, base, "log")
}

/// Returns a log with three batches, and the end position of each.
fn three_batches() -> (Fixture, Vec<usize>) {
    let mut fixture = Fixture::new(LogConfig::default());
    let mut ends = vec![0];
    for i in 0..3 {
        fixture.append(0, &batch(2, 40, t(i)), i as i32).unwrap();
        ends.push(fixture.log.size_bytes() as usize);
    }
    (fixture, ends)
}

/// Replaces the content of a file and opens the log after an unclean stop, with nothing known to be durable.
fn reopen_with(fixture: &Fixture, content: &[u8]) -> (Fixture, RecoveryInfo) {
    let mut disk = fixture.disk.clone();
    disk.crash();
    disk.put(&log_path(0), content.to_vec());
    Fixture::open(disk, LogConfig::default(), LoadState { clean: false, ..LoadState::NEW })
}

#[test]
fn batch_torn_at_any_byte_is_truncated() {
    let (mut fixture, ends) = three_batches();
    let stored = fixture.read_all();
    let content = fixture.disk.read_file(&log_path(0)).unwrap();
    for len in 0..=content.len() {
        let (mut again, recovered) = reopen_with(&fixture, &content[..len]);
        let whole = ends.iter().filter(|&&end| end <= len).count() - 1;
        assert_eq!(again.read_all(), stored[..whole], "torn at {len}");
        assert_eq!(again.log.log_end_offset(), 2 * whole as i64);
        assert_eq!(recovered.bytes_truncated as usize, len - ends[whole]);
        assert_eq!(again.log.epochs().len(), whole, "epochs beyond the log end are removed");
        again.append(5, &batch(1, 5, t(5)), 7).unwrap();
        assert_eq!(again.read_all().len(), whole + 1);
    }
}

#[test]
fn trailing_zeros_and_garbage_are_truncated() {
    let (mut fixture, ends) = three_batches();
    let stored = fixture.read_all();
    let content = fixture.disk.read_file(&log_path(0)).unwrap();
    for (fill, count) in [(0, 1), (0, 60), (0, 61), (0, 5_000), (0xff, 100), (2, 200)] {
        let mut longer = content.to_vec();
        longer.resize(content.len() + count, fill);
        let (mut again, recovered) = reopen_with(&fixture, &longer);
        assert_eq!(recovered.bytes_truncated as usize, count, "{count} times {fill}");
        assert_eq!(again.read_all(), stored);
        // A torn write leaves zeroed sectors in the middle.
        let mut torn = content.to_vec();
        torn[ends[2] + 20..].fill(fill);
        assert_eq!(reopen_with(&fixture, &torn).0.read_all(), stored[..2]);
    }
    // A zeroed first sector must not be mistaken for a pre-0.11 log.
    let mut hole = content.to_vec();
    hole[..ends[1]].fill(0);
    let (mut again, recovered) = reopen_with(&fixture, &hole);
    assert_eq!((again.read_all().len(), recovered.bytes_truncated as usize), (0, content.len()));
}

#[test]
fn flipped_bit_truncates_at_its_batch() {
    let (mut fixture, ends) = three_batches();
    let stored = fixture.read_all();
    let content = fixture.disk.read_file(&log_path(0)).unwrap();
    for at in 0..content.len() {
        for bit in [0, 6, 7] {
            let mut flipped = content.to_vec();
            flipped[at] ^= 1 << bit;
            let (mut again, _) = reopen_with(&fixture, &flipped);
            let i = ends.iter().filter(|&&end| end <= at).count() - 1;
            let within = at - ends[i];
            // The CRC does not cover the base offset and leader epoch, so a flip there may yield another
            // valid batch.
            if within < 8 || (12..16).contains(&within) {
                again.read_all();
            } else {
                assert_eq!(again.read_all(), stored[..i], "bit {bit} of byte {at}");
            }
        }
    }
}

#[test]
fn recovery_skips_segments_below_the_recovery_point() {
    let config = small(600);
    let mut fixture = Fixture::new(config.clone());
    for i in 0..12 {
        fixture.append(0, &batch(2, 60, t(i)), 0).unwrap();
    }
    let bases: Vec<i64> = fixture.log.segments.iter().map(|s| s.base).collect();
    assert!(bases.len() >= 4, "{bases:?}");
    fixture.disk.crash();
    fixture.disk.corrupt(&log_path(0), 80, 1);
    let open = |disk: &MemDisk, clean, recovery_point| {
        Fixture::open(disk.clone(), config.clone(), LoadState { clean, recovery_point, ..LoadState::NEW })
    };
    // As in Kafka, corruption below the recovery point goes undetected, since that data was synced.
    let (again, recovered) = open(&fixture.disk, false, bases[1]);
    assert_eq!((again.log.log_end_offset(), recovered.bytes_truncated), (24, 0));
    assert_eq!(recovered.segments_recovered, bases.len() - 1);
    assert_eq!(again.log.recovery_point(), bases[1]);
    // Corruption in the segment of the recovery point truncates it and removes later segments.
    let (again, recovered) = open(&fixture.disk, false, 1);
    assert_eq!(again.log.log_end_offset(), 0);
    assert_eq!(recovered.segments_removed, bases.len() - 1);
    assert_eq!(again.log.segment_count(), 1);
    // After a clean shutdown nothing is validated, and everything counts as durable.
    let (again, recovered) = open(&fixture.disk, true, 1);
    assert_eq!((again.log.log_end_offset(), recovered.segments_recovered), (24, 0));
    assert_eq!(again.log.recovery_point(), 24);
}

#[test]
fn rebuilt_indexes_equal_the_originals() {
    let config = LogConfig { segment_bytes: 5_000, index_interval_bytes: 300, ..LogConfig::default() };
    let mut fixture = Fixture::new(config.clone());
    for i in 0..60 {
        fixture.append(0, &batch(2, 60, t((i * 7) % 40)), 0).unwrap();
    }
    fixture.log.close(at_s(0), &mut fixture.disk, &StdCodecs).unwrap();
    let bases: Vec<i64> = fixture.log.segments.iter().map(|s| s.base).collect();
    let before: Vec<_> = bases.iter().map(|&base| fixture.indexes(base)).collect();
    assert!(before.iter().all(|(offsets, times)| offsets.len() > 3 && !times.is_empty()));
    let stored = fixture.read_all();
    for (case, clean, corrupt) in [
        ("unclean", false, &(|_: &mut MemDisk, _: &str, _: &str| ()) as &dyn Fn(&mut MemDisk, &str, &str)),
        ("no index", true, &|disk, index, _| disk.remove(index).unwrap()),
        ("no time index", true, &|disk, _, times| disk.remove(times).unwrap()),
        ("neither", true, &|disk, index, times| {
            disk.remove(index).unwrap();
            disk.remove(times).unwrap();
        }),
        ("preallocated", false, &|disk, index, times| {
            disk.put(index, vec![0; 8_000]);
            disk.put(times, vec![0; 12_000]);
        }),
    ] {
        let mut disk = fixture.disk.clone();
        disk.crash();
        for &base in &bases {
            corrupt(&mut disk, &segment::path(DIR, base, "index"), &segment::path(DIR, base, "timeindex"));
        }
        let (mut again, _) = Fixture::open(disk, config.clone(), LoadState { clean, ..LoadState::NEW });
        let after: Vec<_> = bases.iter().map(|&base| again.indexes(base)).collect();
        assert_eq!(after, before, "{case}");
        assert_eq!(again.read_all(), stored, "{case}");
    }
}

#[test]
fn corrupt_files_after_clean_shutdown_do_not_panic() {
    let (mut fixture, ends) = three_batches();
    let stored = fixture.read_all();
    let content = fixture.disk.read_file(&log_path(0)).unwrap();
    let index = segment::path(DIR, 0, "index");
    let times = segment::path(DIR, 0, "timeindex");
    for (case, path, bytes, whole) in [
        ("a torn batch", log_path(0), content[..ends[2] + 70].to_vec(), 2),
        ("a few zeros behind", log_path(0), [&content[..], &[0; 17]].concat(), 3),
        ("index beyond the end", index.clone(), vec![0, 0, 0, 1, 0x7f, 0, 0, 0], 3),
        ("index offset beyond the end", index.clone(), vec![0, 1, 0, 1, 0, 0, 0, 0], 3),
        ("index between batches", index.clone(), vec![0, 0, 0, 2, 0, 0, 0, 9], 3),
        ("negative", index.clone(), vec![0xff; 8], 3),
        ("odd size", index, vec![0; 13], 3),
        ("time index beyond the end", times.clone(), vec![0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9, 9], 3),
        ("negative time index", times, vec![0xff; 12], 3),
    ] {
        let mut disk = fixture.disk.clone();
        disk.crash();
        disk.put(&path, bytes);
        let (mut again, _) = Fixture::open(disk, LogConfig::default(), LoadState::NEW);
        assert_eq!(again.read_all(), stored[..whole], "{case}");
        assert_eq!(again.log.log_end_offset(), 2 * whole as i64, "{case}");
        for i in 0..200 {
            again.append(0, &batch(1, 40, t(i)), 3).unwrap();
        }
        assert_eq!(again.read_all().len(), whole + 200, "{case}");
    }
}

#[test]
fn an_impossible_size_after_a_clean_shutdown_is_an_error() {
    let (mut fixture, ends) = three_batches();
    fixture.disk.crash();
    // The sign bit of the last batch's size.
    fixture.disk.corrupt(&log_path(0), ends[2] as u64 + 8, 0x80);

    let opened = Log::open(DIR, LogConfig::default(), LoadState::NEW, at_s(0), &mut fixture.disk, &StdCodecs);
    let error = opened.unwrap_err();
    assert!(
        matches!(error, LogError::CorruptEnd { position, .. } if position as usize == ends[2]),
        "{error}"
    );
}

#[test]
fn open_handles_deleted_cleaned_and_swap_files() {
    let size = batch(2, 60, t(0)).len() as u32;
    let config = LogConfig { segment_bytes: 2 * size, ..LogConfig::default() };
    let mut fixture = Fixture::new(config.clone());
    for i in 0..8 {
        fixture.append(0, &batch(2, 60, t(i)), 0).unwrap();
    }
    fixture.log.close(at_s(0), &mut fixture.disk, &StdCodecs).unwrap();
    let stored = fixture.read_all();
    fixture.disk.crash();
    // Segments start at 0, 4, 8 and 12. The cleaner had merged the first two and dropped the second batch.
    let joined = [&stored[0][..], &stored[2][..], &stored[3][..]].concat();
    let put = |disk: &mut MemDisk, names: &[(&str, &[u8])]| {
        for (name, content) in names {
            disk.put(&alloc::format!("{DIR}/{name}"), content.to_vec());
        }
    };
    let swap = "00000000000000000000.log.swap";
    let cleaned = "00000000000000000000.log.cleaned";
    for (case, names, batches) in [
        (
            "deleted",
            vec![
                ("00000000000000000000.log.deleted", &b"x"[..]),
                ("00000000000000000008.index.deleted", b""),
            ],
            8,
        ),
        ("cleaned", vec![(cleaned, &joined[..]), ("00000000000000000000.index.cleaned", b"")], 8),
        ("swap", vec![(swap, &joined[..]), ("00000000000000000000.index.swap", b"")], 7),
        ("swap of a split that was not complete", vec![(swap, &joined[..]), (cleaned, &joined[..])], 8),
        (
            "orphaned index",
            vec![("00000000000000000099.index", &b""[..]), ("00000000000000000099.txnindex", b"")],
            8,
        ),
        (
            "what belongs to others",
            vec![
                ("00000000000000000004.txnindex", &b"t"[..]),
                ("00000000000000000004-0000000001.checkpoint", b"c"),
                ("00000000000000000004-0000000000.checkpoint.deleted", b"d"),
                ("quorum-state", b"{}"),
            ],
            8,
        ),
    ] {
        let mut disk = fixture.disk.clone();
        put(&mut disk, &names);
        let (mut again, _) = Fixture::open(disk, config.clone(), LoadState::NEW);
        assert_eq!(again.read_all().len(), batches, "{case}");
        assert_eq!(again.log.log_end_offset(), 16, "{case}");
        let left: Vec<String> = again.names();
        let kept = names.iter().filter(|(name, _)| left.iter().any(|n| n == name)).count();
        assert_eq!(kept, if case.starts_with("what") { names.len() } else { 0 }, "{case}: {left:?}");
    }
}

#[test]
fn log_restarts_at_a_start_offset_past_its_end() {
    let (fixture, _) = three_batches();
    let mut disk = fixture.disk.clone();
    disk.crash();
    let state = LoadState { log_start_offset: 50, high_watermark: 60, ..LoadState::NEW };
    let (mut again, _) = Fixture::open(disk, LogConfig::default(), state);
    assert_eq!(
        (again.log.log_start_offset(), again.log.log_end_offset(), again.log.high_watermark()),
        (50, 50, 50)
    );
    assert!(again.log.epochs().is_empty() && again.read_all().is_empty());
    let state = LoadState { log_start_offset: 3, high_watermark: 5, ..LoadState::NEW };
    let mut disk = fixture.disk.clone();
    disk.crash();
    let (again, _) = Fixture::open(disk, LogConfig::default(), state);
    assert_eq!(
        (again.log.log_start_offset(), again.log.log_end_offset(), again.log.high_watermark()),
        (3, 6, 5)
    );
    assert_eq!(again.log.epochs()[0], epoch_cache::EpochEntry { epoch: 1, start_offset: 3 });
}

#[test]
fn legacy_formats_are_rejected_without_truncation() {
    let (fixture, _) = three_batches();
    let mut disk = fixture.disk.clone();
    disk.crash();
    disk.corrupt(&log_path(0), 16, 3);
    let state = LoadState { clean: false, ..LoadState::NEW };
    let before = disk.read_file(&log_path(0)).unwrap();
    let error = Log::open(DIR, LogConfig::default(), state, at_s(0), &mut disk, &StdCodecs).unwrap_err();
    assert!(error.to_string().contains("v1"), "{error}");
    assert_eq!(disk.read_file(&log_path(0)).unwrap(), before);
}

/// Copies a log directory written by Kafka onto an in-memory disk.
fn load_kafka_dir(dir: &str) -> (MemDisk, SortedMap<String, Vec<u8>>) {
    let mut disk = MemDisk::new();
    let mut files = SortedMap::new();
    for (path, content) in test_data::files() {
        if let Some(name) = path.strip_prefix(dir) {
            disk.put(&alloc::format!("data{name}"), content.clone());
            files.insert(name[1..].to_string(), content);
        }
    }
    assert!(!files.is_empty(), "{dir} is in the archive");
    (disk, files)
}

#[test]
fn reads_directories_written_by_kafka() {
    let (mut disk, files) = load_kafka_dir("failover/broker-1");
    let dir = LogDir::open("data", &mut disk).unwrap();
    assert!(dir.clean);
    assert_eq!((dir.clean_broker_epoch, dir.node_id()), (Some(714), Some(1)));
    let names = dir.names(&mut disk).unwrap();
    let partitions = dir.partitions(&names, &mut disk).unwrap();
    let names: Vec<&str> = partitions.iter().map(|p| p.path.as_str()).collect();
    assert_eq!(names.len(), 6, "{names:?}");
    for partition in &partitions {
        assert!(partition.topic_id.is_some());
        let state = dir.load_state(&partition.topic, partition.partition);
        let (log, recovered) =
            Log::open(&partition.path, LogConfig::default(), state, at_s(0), &mut disk, &StdCodecs).unwrap();
        assert_eq!(recovered, RecoveryInfo::default(), "{}", partition.path);
        assert_eq!(log.log_end_offset(), state.recovery_point, "{}", partition.path);
        assert_eq!(log.high_watermark(), state.high_watermark.max(log.log_start_offset()));
        let mut fixture = Fixture { disk: disk.clone(), log };
        let batches = fixture.read_all();
        let content = &files[&alloc::format!("{}/{:020}.log", &partition.path["data/".len()..], 0)];
        let all = batches.concat();
        assert_eq!(&content[content.len() - all.len()..], all, "{}", partition.path);
    }
    let purchases = partitions.iter().find(|p| p.topic == "purchases" && p.partition == 0).unwrap();
    let state = dir.load_state("purchases", 0);
    let (log, _) =
        Log::open(&purchases.path, LogConfig::default(), state, at_s(0), &mut disk, &StdCodecs).unwrap();
    assert_eq!((log.log_start_offset(), log.log_end_offset(), log.latest_epoch()), (3, 672, Some(5)));
    assert_eq!(log.end_offset_for_epoch(2), EpochEnd { epoch: 2, offset: 224 });
    for name in ["00000000000000000224.snapshot", "00000000000000000672.snapshot"] {
        assert!(disk.exists(&alloc::format!("data/purchases-0/{name}")), "Kafka's producer state is kept");
    }
}

#[test]
fn recovery_builds_the_indexes_that_kafka_built() {
    // These logs were written without a restart, which would have shifted the index interval.
    for (dir, partition) in [
        ("failover/broker-3", "purchases-1"),
        ("failover/broker-3", "purchases-0"),
        ("failover/broker-3", "purchases-2"),
        ("failover/broker-3", "__consumer_offsets-11"),
        ("failover/controller-101", "__cluster_metadata-0"),
    ] {
        let (mut disk, files) = load_kafka_dir(dir);
        let path = alloc::format!("data/{partition}");
        for ext in ["index", "timeindex"] {
            disk.remove(&segment::path(&path, 0, ext)).unwrap();
        }
        let state = LoadState { clean: false, ..LoadState::NEW };
        Log::open(&path, LogConfig::default(), state, at_s(0), &mut disk, &StdCodecs).unwrap();
        let expected = &files[&alloc::format!("{partition}/00000000000000000000.index")];
        let ours = disk.read_file(&segment::path(&path, 0, "index")).unwrap();
        assert_eq!(&ours[..], expected, "{dir}/{partition}");
        let expected = &files[&alloc::format!("{partition}/00000000000000000000.timeindex")];
        let ours = disk.read_file(&segment::path(&path, 0, "timeindex")).unwrap();
        assert_eq!(&ours[..], expected, "{dir}/{partition}");
    }
}

#[test]
fn appending_the_same_batches_produces_the_same_files_as_kafka() {
    let (mut disk, files) = load_kafka_dir("failover/broker-3");
    let content = files["purchases-1/00000000000000000000.log"].clone();
    disk.mkdir("data/copy-0").unwrap();
    let (mut log, _) =
        Log::open("data/copy-0", LogConfig::default(), LoadState::NEW, at_s(0), &mut disk, &StdCodecs)
            .unwrap();
    let all = Rope::from(Bytes::from(content.clone()));
    // Append several batches at a time. Index entries depend on batches, not on appends.
    let mut from = 0;
    while from < all.len() {
        let fetched = all.slice(from, (all.len() - from).min(3_000));
        from += log.append_as_follower(at_s(1), &mut disk, &StdCodecs, &fetched, 99).unwrap().bytes;
    }
    log.close(at_s(1), &mut disk, &StdCodecs).unwrap();
    for (name, ours) in [
        ("purchases-1/00000000000000000000.log", "00000000000000000000.log"),
        ("purchases-1/00000000000000000000.index", "00000000000000000000.index"),
        ("purchases-1/00000000000000000000.timeindex", "00000000000000000000.timeindex"),
        ("purchases-1/leader-epoch-checkpoint", "leader-epoch-checkpoint"),
    ] {
        let ours = disk.read_file(&alloc::format!("data/copy-0/{ours}")).unwrap();
        assert_eq!(&ours[..], files[name], "{name}");
    }
}

/// An operation on a log between two power losses.
#[derive(Clone, Debug)]
enum Step {
    Append {
        count: i64,
        value: usize,
    },
    NextEpoch,
    Flush,
    /// Completes `count` pending syncs, starting with the oldest or the newest.
    Complete {
        count: usize,
        newest: bool,
    },
    Truncate {
        back: i64,
    },
    Crash,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1i64..4, 0usize..200).prop_map(|(count, value)| Step::Append { count, value }),
        1 => Just(Step::NextEpoch),
        2 => Just(Step::Flush),
        3 => (1usize..4, any::<bool>()).prop_map(|(count, newest)| Step::Complete { count, newest }),
        1 => (0i64..6).prop_map(|back| Step::Truncate { back }),
        1 => Just(Step::Crash),
    ]
}

fn unsynced() -> impl Strategy<Value = Unsynced> {
    prop_oneof![Just(Unsynced::Lost), Just(Unsynced::Kept), (0u32..1_000).prop_map(Unsynced::Part),]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// After a power loss at any point, the log is a prefix of the appended batches that reaches at least the
    /// recovery point, and each batch has its original epoch.
    #[test]
    fn power_loss_leaves_a_prefix_with_all_durable_records(
        steps in proptest::collection::vec(step(), 1..60),
        unsynced in unsynced(),
        checkpointed in any::<bool>(),
    ) {
        let config = LogConfig { segment_bytes: 1_500, index_interval_bytes: 200, ..LogConfig::default() };
        let mut fixture = Fixture::new(config.clone());
        fixture.disk.set_manual(true);
        let mut epoch = 0;
        for step in steps {
            match step {
                Step::Append { count, value } => {
                    fixture.append(0, &batch(count, value, t(0)), epoch).unwrap();
                }
                Step::NextEpoch => {
                    epoch += 1;
                    let end = fixture.log.log_end_offset();
                    fixture.log.assign_epoch(&mut fixture.disk, epoch, end);
                }
                Step::Flush => fixture.log.flush(at_s(0), &mut fixture.disk),
                Step::Complete { count, newest } => {
                    for _ in 0..count {
                        let pending = fixture.disk.pending();
                        let next = if newest { pending.last() } else { pending.first() };
                        if let Some(&ticket) = next {
                            fixture.disk.complete(ticket);
                        }
                    }
                    for (ticket, result) in fixture.disk.take_synced() {
                        fixture.log.on_synced(ticket, result);
                    }
                }
                Step::Truncate { back } => {
                    let stored = fixture.read_all();
                    let keep = stored.len().saturating_sub(back as usize);
                    let to: i64 = stored[..keep]
                        .last()
                        .map_or(0, |b| wire::batch::BatchHeader::parse(b).unwrap().next_offset());
                    fixture.log.truncate_to(at_s(0), &mut fixture.disk, &StdCodecs, to).unwrap();
                    epoch += 1;
                }
                Step::Crash => {
                    let stored = fixture.read_all();
                    fixture = fixture.reopen(false).0;
                    prop_assert_eq!(fixture.read_all(), stored, "a crash of the process alone loses nothing");
                }
            }
        }
        let stored = fixture.read_all();
        let durable = fixture.log.recovery_point();
        fixture.disk.power_loss(unsynced);
        // The checkpoint of the recovery point may be an older one.
        let recovery_point = if checkpointed { durable } else { 0 };
        let state = LoadState { clean: false, recovery_point, ..LoadState::NEW };
        let (mut again, _) = Fixture::open(fixture.disk, config, state);
        let found = again.read_all();
        prop_assert!(again.log.log_end_offset() >= durable);
        // Truncated batches may reappear above the offset that was durable at the time. Everything before
        // that must match.
        let same = stored.iter().zip(&found).take_while(|(a, b)| a == b).count();
        let same_end = stored[..same].last().map_or(0, |b| wire::batch::BatchHeader::parse(b).unwrap().next_offset());
        prop_assert!(same_end >= durable, "equal up to {}, durable up to {}", same_end, durable);
        for bytes in &found {
            let header = wire::batch::BatchHeader::parse(bytes).unwrap();
            prop_assert_eq!(again.log.epoch_of(header.base_offset), Some(header.partition_leader_epoch));
        }
    }
}
