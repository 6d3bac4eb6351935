//! Compaction: each of Kafka's rules in isolation, then all of them against a naive model with random
//! crashes.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use wire::batch::{BatchHeader, end_txn_marker_batch};
use wire::sorted::{SortedMap, SortedSet};

use super::*;
use crate::testing::Unsynced;

const LIMITS: CleanerLimits =
    CleanerLimits { step_bytes: 300, dedupe_bytes: 1 << 20, load_factor: 1_000_000 };
const DAY: u64 = 86_400;

fn compacted(segment_bytes: u32) -> LogConfig {
    LogConfig { compact: true, delete: false, ..small(segment_bytes) }
}

/// A key and an optional value.
type KeyValue<'a> = (&'a str, Option<&'a str>);

fn keyed(records: &[KeyValue<'_>], options: &BatchOptions) -> Rope {
    let mut builder = BatchBuilder::new();
    for (key, value) in records {
        builder.append(t(0), Some(key.as_bytes()), value.map(str::as_bytes), &[("h", Some(b"v"))]);
    }
    Rope::from(builder.finish(&StdCodecs, options).unwrap())
}

fn producer_options(id: i64, sequence: i32, transactional: bool) -> BatchOptions {
    BatchOptions {
        producer_id: id,
        producer_epoch: 0,
        base_sequence: sequence,
        transactional,
        ..BatchOptions::default()
    }
}

fn marker(id: i64, commit: bool) -> Rope {
    let options = BatchOptions { producer_id: id, producer_epoch: 0, ..BatchOptions::default() };
    Rope::from(end_txn_marker_batch(&StdCodecs, &options, t(0), commit, 0).unwrap())
}

impl Fixture {
    fn put(&mut self, records: &[KeyValue<'_>]) {
        self.append(0, &keyed(records, &BatchOptions::default()), 0).unwrap();
    }

    fn append_any(&mut self, records: &Rope) {
        let limits = LeaderAppendParams {
            leader_epoch: 0,
            origin: Origin::Coordinator,
            verification: Verification::Off,
            transaction_version: 0,
        };
        self.log.append_as_leader_with(at_s(0), &mut self.disk, &StdCodecs, records, &limits).unwrap();
    }

    fn seal(&mut self) {
        let end = self.log.log_end_offset();
        self.log.roll(at_s(0), &mut self.disk, &StdCodecs, end).unwrap();
        self.log.update_high_watermark(end);
    }

    /// Runs a complete pass with the clock at `second`.
    fn clean(&mut self, second: u64, limits: CleanerLimits) -> CleanerStats {
        let now = at_s(second);
        let range = self
            .log
            .cleanable_range(now.wall_ms, &mut self.disk)
            .unwrap()
            .expect("the log has a dirty range");
        self.log.start_cleaning(now.wall_ms, &range, limits);
        loop {
            match self.log.clean_step(now, &mut self.disk, &StdCodecs).unwrap() {
                CleaningStep::Progress(_) => {}
                CleaningStep::Waiting => self.sync(),
                CleaningStep::Done(cleaned) => return cleaned,
                CleaningStep::Aborted => panic!("nothing aborts the cleaner pass"),
            }
        }
    }

    fn sync(&mut self) {
        for (ticket, result) in self.disk.take_synced() {
            self.log.on_synced(ticket, result);
        }
    }

    /// Headers of all batches.
    fn headers(&mut self) -> Vec<BatchHeader> {
        self.read_all().iter().map(|bytes| BatchHeader::parse(bytes).unwrap()).collect()
    }

    /// Returns the offset, key and value of each record except markers.
    fn records(&mut self) -> Vec<(i64, String, Option<String>)> {
        let mut found = Vec::new();
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        for bytes in self.read_all() {
            let rope = Rope::from(bytes);
            let batch = Batches::new(&rope).next().unwrap().unwrap();
            if batch.header.is_control() {
                continue;
            }
            for record in &batch.records(&StdCodecs, 1 << 20).unwrap() {
                let record = record.unwrap();
                assert_eq!((record.timestamp, record.headers.len()), (t(0), 1));
                found.push((record.offset, text(record.key.unwrap()), record.value.map(text)));
            }
        }
        found
    }

    fn offsets(&mut self) -> Vec<i64> {
        self.records().into_iter().map(|(offset, ..)| offset).collect()
    }
}

#[test]
fn last_record_of_each_key_keeps_its_offset() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    fixture.put(&[("a", Some("1")), ("b", Some("1"))]);
    fixture.put(&[("a", Some("2")), ("c", Some("1")), ("a", Some("3"))]);
    fixture.seal();
    fixture.put(&[("b", Some("2"))]);
    fixture.seal();
    fixture.put(&[("c", Some("2"))]);
    let cleaned = fixture.clean(0, LIMITS);
    assert_eq!(cleaned.first_dirty, 6, "the active segment is not cleaned");
    assert!(cleaned.bytes_after < cleaned.bytes_before);
    assert_eq!(fixture.offsets(), [3, 4, 5, 6]);
    assert_eq!(fixture.log.segment_count(), 2, "two segments were merged into one");
    assert_eq!(fixture.log.cleaned_to(), Some(6));
    assert!(fixture.log.cleanable_range(t(0), &mut fixture.disk).unwrap().is_none());
    // A fetch at a removed offset returns the next retained record.
    let found = fixture.read(1);
    assert_eq!(Batches::new(&found).next().unwrap().unwrap().header.base_offset, 2);
    let names = fixture.names();
    assert!(names.iter().any(|n| n.ends_with("5.log.deleted")), "{names:?}");
    assert!(!names.iter().any(|n| n.ends_with(".cleaned") || n.ends_with(".swap")), "{names:?}");
    let due = fixture.log.deadline().unwrap();
    fixture.log.on_timer(Now { mono: due, wall_ms: t(60) }, &mut fixture.disk).unwrap();
    assert!(!fixture.names().iter().any(|n| n.ends_with(".deleted")));
}

#[test]
fn cleanable_range_respects_ratio_lag_and_high_watermark() {
    let base = compacted(1 << 20);
    let ratio = |min_cleanable_ratio| LogConfig { min_cleanable_ratio, ..base.clone() };
    let lag = |min_compaction_lag_ms| LogConfig { min_compaction_lag_ms, ..base.clone() };
    let max_lag = |max_compaction_lag_ms| LogConfig { max_compaction_lag_ms, ..ratio(999_999) };
    // Two closed segments of equal size, the first already cleaned, and the active segment. All records are
    // from second 0.
    for (case, config, second, high_watermark, expected) in [
        ("half of it is not more than half", ratio(500_000), 60, 2, Some((2, false))),
        ("half of it is more than a third", ratio(333_333), 60, 2, Some((2, true))),
        ("nothing above the high watermark", ratio(0), 60, 1, None),
        ("too young", lag(60_001), 60, 2, None),
        ("old enough", lag(60_000), 60, 2, Some((2, false))),
        ("overdue", max_lag(59_000), 60, 2, Some((2, true))),
        ("not yet overdue", max_lag(60_000), 60, 2, Some((2, false))),
    ] {
        let mut fixture = Fixture::new(config);
        fixture.put(&[("a", Some("1"))]);
        fixture.seal();
        fixture.put(&[("b", Some("1"))]);
        fixture.seal();
        fixture.log.update_high_watermark(high_watermark);
        fixture.log.set_cleaned_to(Some(1));
        let range = fixture.log.cleanable_range(at_s(second).wall_ms, &mut fixture.disk).unwrap();
        assert_eq!(range.map(|range| (range.end, range.due)), expected, "{case}");
    }
}

#[test]
fn tombstone_is_retained_until_its_delete_horizon() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    fixture.put(&[("a", Some("1")), ("b", Some("1"))]);
    fixture.put(&[("a", None)]);
    fixture.seal();
    fixture.clean(10, LIMITS);
    assert_eq!(fixture.records(), [(1, "b".into(), Some("1".into())), (2, "a".into(), None)]);
    let horizon = t(10 + DAY as i64);
    assert_eq!(fixture.headers()[1].delete_horizon(), Some(horizon));
    assert_eq!(fixture.headers()[1].max_timestamp, t(0), "the record keeps its timestamp");
    for (second, left) in [(9 + DAY, vec![1, 2, 3]), (10 + DAY, vec![1, 3, 4])] {
        fixture.put(&[("c", Some("1"))]);
        fixture.seal();
        fixture.clean(second, LIMITS);
        let mut offsets = fixture.offsets();
        // Only the last record of key c remains.
        offsets.retain(|offset| left.contains(offset));
        assert_eq!(offsets.contains(&2), left.contains(&2), "{second}");
    }
}

#[test]
fn aborted_records_are_removed_immediately_and_markers_after_the_horizon() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    fixture.append_any(&keyed(&[("a", Some("old"))], &producer_options(8, 0, false)));
    fixture.append_any(&keyed(&[("a", Some("aborted"))], &producer_options(7, 0, true)));
    fixture.append_any(&marker(7, false));
    fixture.append_any(&keyed(&[("b", Some("kept"))], &producer_options(7, 1, true)));
    fixture.append_any(&marker(7, true));
    fixture.append_any(&keyed(&[("z", Some("1"))], &producer_options(9, 0, false)));
    fixture.seal();
    fixture.clean(10, LIMITS);
    assert_eq!(fixture.offsets(), [0, 3, 5], "an aborted record replaces nothing");
    let controls = |fixture: &mut Fixture| -> Vec<(i64, bool)> {
        let headers = fixture.headers().into_iter().filter(BatchHeader::is_control);
        headers.map(|h| (h.base_offset, h.delete_horizon().is_some())).collect()
    };
    assert_eq!(
        controls(&mut fixture),
        [(2, false), (4, false)],
        "both transactions still had data when the pass started"
    );
    assert_eq!(
        fixture.log.aborted_transactions(0, 9).len(),
        1,
        "the aborted transaction stays indexed for consumers that are reading it"
    );
    let next = |fixture: &mut Fixture, second| {
        fixture.put(&[("z", Some("2"))]);
        fixture.seal();
        fixture.clean(second, LIMITS);
        controls(fixture)
    };
    assert_eq!(next(&mut fixture, 20), [(2, true), (4, false)], "the committed transaction still has data");
    assert!(fixture.log.aborted_transactions(0, 9).is_empty());
    assert_eq!(next(&mut fixture, 21), [(2, true), (4, false)]);
    assert_eq!(next(&mut fixture, 20 + DAY), [(4, false)]);
}

#[test]
fn last_batch_of_each_producer_is_retained() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    fixture.append_any(&keyed(&[("a", Some("1"))], &producer_options(7, 0, false)));
    fixture.append_any(&keyed(&[("a", Some("2"))], &producer_options(7, 1, false)));
    fixture.append_any(&keyed(&[("a", Some("3"))], &producer_options(8, 0, false)));
    fixture.seal();
    fixture.clean(0, LIMITS);
    let left: Vec<_> =
        fixture.headers().iter().map(|h| (h.base_offset, h.record_count, h.last_sequence())).collect();
    assert_eq!(left, [(1, 0, 1), (2, 1, 0)], "the last batch is kept, empty, with its sequence number");
    for snapshot in fixture.names().into_iter().filter(|n| n.ends_with(".snapshot")) {
        fixture.disk.remove(&alloc::format!("{DIR}/{snapshot}")).unwrap();
    }
    let known = fixture.log.producers.ids();
    let (fixture, _) = fixture.reopen(false);
    assert_eq!(fixture.log.producers.ids(), known);
}

#[test]
fn full_offset_map_defers_records_to_the_next_pass() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    for i in 0..20 {
        fixture.put(&[(&alloc::format!("k{}", i % 10), Some("v"))]);
    }
    fixture.seal();
    let limits = CleanerLimits { dedupe_bytes: 4 * 24, ..LIMITS };
    let mut passes = 0;
    let mut before = -1;
    while fixture.log.cleanable_range(t(0), &mut fixture.disk).unwrap().is_some() {
        let first_dirty = fixture.clean(0, limits).first_dirty;
        assert!(first_dirty > before, "each pass advances the first dirty offset");
        (before, passes) = (first_dirty, passes + 1);
    }
    assert_eq!((passes, before), (5, 20));
    assert_eq!(fixture.offsets(), (10..20).collect::<Vec<_>>());
}

#[test]
fn compression_is_preserved_and_corruption_aborts_the_pass() {
    let mut fixture = Fixture::new(compacted(1 << 20));
    let value = "v".repeat(300);
    for _ in 0..2 {
        let records = [("a", Some(&*value)), ("b", Some(&*value))];
        fixture.append_any(&keyed(&records, &compressed(Compression::Lz4)));
    }
    fixture.put(&[("b", None)]);
    fixture.seal();
    fixture.clean(0, LIMITS);
    assert_eq!(fixture.offsets(), [2, 4]);
    assert_eq!(fixture.headers()[0].compression(), Ok(Compression::Lz4));
    fixture.put(&[("a", Some("1")), ("c", Some("1"))]);
    fixture.put(&[("a", Some("2"))]);
    fixture.seal();
    let log = segment::path(DIR, 5, "log");
    fixture.disk.corrupt(&log, 63, 1);
    let (mut fixture, _) = fixture.reopen(true);
    fixture.log.set_cleaned_to(Some(5));
    let range = fixture.log.cleanable_range(t(0), &mut fixture.disk).unwrap().unwrap();
    fixture.log.start_cleaning(t(0), &range, LIMITS);
    let before = fixture.log.size_bytes();
    let failed = loop {
        match fixture.log.clean_step(at_s(0), &mut fixture.disk, &StdCodecs) {
            Ok(CleaningStep::Waiting) => fixture.sync(),
            Ok(CleaningStep::Progress(_)) => {}
            other => break other,
        }
    };
    assert!(matches!(failed, Err(LogError::Malformed { .. })), "{failed:?}");
    assert_eq!((fixture.log.size_bytes(), fixture.log.is_cleaning()), (before, false));
    assert!(!fixture.names().iter().any(|n| n.ends_with(".cleaned")));
}

/// The list of all records written.
#[derive(Clone, Default)]
struct Model {
    /// Offset, key, value, and the producer id if the record's transaction is still open.
    entries: Vec<(i64, String, Option<String>, Option<i64>)>,
    aborted: SortedSet<i64>,
    open: SortedMap<i64, i32>,
}

impl Model {
    /// Returns the last committed value of each key.
    fn view(&self) -> SortedMap<String, String> {
        let mut view = SortedMap::new();
        for (offset, key, value, open) in &self.entries {
            if self.aborted.contains(offset) || open.is_some() {
                continue;
            }
            match value {
                Some(value) => view.insert(key.clone(), value.clone()),
                None => view.remove(key),
            };
        }
        view
    }
}

struct Run {
    seed: u64,
    rng: ChaCha8Rng,
    fixture: Fixture,
    model: Model,
    second: u64,
    sequences: SortedMap<i64, i32>,
}

impl Run {
    fn random_below(&mut self, bound: u32) -> u32 {
        self.rng.next_u32() % bound
    }

    fn write(&mut self) {
        let count = 1 + self.random_below(3);
        let producer = i64::from(self.random_below(4)) + 1;
        let transactional = producer <= 2;
        let mut records = Vec::new();
        for _ in 0..count {
            let key = alloc::format!("key-{}", self.random_below(8));
            let value = (self.random_below(4) > 0).then(|| alloc::format!("{}", self.rng.next_u32()));
            records.push((key, value));
        }
        let base = self.fixture.log.log_end_offset();
        let sequence = self.sequences.entry(producer).or_default();
        let options = producer_options(producer, *sequence, transactional);
        *sequence += count as i32;
        let borrowed: Vec<KeyValue<'_>> = records.iter().map(|(k, v)| (&**k, v.as_deref())).collect();
        self.fixture.append_any(&keyed(&borrowed, &options));
        for (i, (key, value)) in records.into_iter().enumerate() {
            let open = transactional.then_some(producer);
            self.model.entries.push((base + i as i64, key, value, open));
        }
        if transactional {
            self.model.open.insert(producer, 0);
        }
    }

    fn end_transactions(&mut self) {
        for (producer, _) in core::mem::take(&mut self.model.open) {
            let commit = self.random_below(2) == 0;
            self.fixture.append_any(&marker(producer, commit));
            for (offset, _, _, open) in &mut self.model.entries {
                if *open == Some(producer) {
                    *open = None;
                    if !commit {
                        self.model.aborted.insert(*offset);
                    }
                }
            }
        }
    }

    /// Runs a pass that either completes or is interrupted by a crash or power loss.
    fn clean(&mut self) {
        self.fixture.log.update_high_watermark(i64::MAX);
        self.fixture.log.flush(at_s(self.second), &mut self.fixture.disk);
        self.fixture.disk.complete_all();
        self.fixture.sync();
        self.fixture.disk.complete_all();
        self.fixture.sync();
        let now = at_s(self.second);
        let Some(range) = self.fixture.log.cleanable_range(now.wall_ms, &mut self.fixture.disk).unwrap()
        else {
            return;
        };
        let dedupe_bytes = if self.random_below(2) == 0 { 24 * 5 } else { 1 << 20 };
        let limits = CleanerLimits { step_bytes: 200, dedupe_bytes, ..LIMITS };
        self.fixture.log.start_cleaning(now.wall_ms, &range, limits);
        let crash_after = self.random_below(120);
        for step in 0.. {
            if step == crash_after {
                return self.crash();
            }
            match self.fixture.log.clean_step(now, &mut self.fixture.disk, &StdCodecs).unwrap() {
                CleaningStep::Progress(_) => {}
                CleaningStep::Waiting => match self.fixture.disk.pending().first().copied() {
                    Some(ticket) => {
                        self.fixture.disk.complete(ticket);
                        self.fixture.sync();
                    }
                    None => panic!("the cleaner is waiting, but no sync is pending"),
                },
                CleaningStep::Done(_) => break,
                CleaningStep::Aborted => panic!("nothing aborts the cleaner pass"),
            }
        }
        self.assert_no_duplicate_keys();
    }

    fn assert_no_duplicate_keys(&mut self) {
        let to = self.fixture.log.cleaned_to().unwrap();
        let mut seen = SortedSet::new();
        for (offset, key, _) in self.fixture.records().into_iter().filter(|(offset, ..)| *offset < to) {
            assert!(seen.insert(key.clone()), "seed {}: {key} again at {offset} below {to}", self.seed);
            assert!(!self.model.aborted.contains(&offset), "seed {}: aborted {offset}", self.seed);
        }
    }

    fn crash(&mut self) {
        let how = self.random_below(4);
        let (log, mut disk) = (self.fixture.log.clone(), self.fixture.disk.clone());
        match how {
            0 => disk.crash(),
            1 => disk.power_loss(Unsynced::Lost),
            2 => disk.power_loss(Unsynced::Kept),
            _ => disk.power_loss(Unsynced::Part(500)),
        }
        let state = LoadState {
            clean: false,
            recovery_point: if self.random_below(2) == 0 { log.recovery_point() } else { 0 },
            log_start_offset: 0,
            high_watermark: log.log_end_offset(),
        };
        // As at startup, the topic's configuration is not known yet.
        let (mut fixture, _) = Fixture::open(disk, small(600), state);
        fixture.log.set_config(log.config().clone());
        fixture.log.set_cleaned_to(log.cleaned_to().filter(|_| self.random_below(2) == 0));
        assert_eq!(fixture.log.log_end_offset(), log.log_end_offset(), "seed {} how {how}", self.seed);
        assert_eq!(fixture.log.producers.ids(), log.producers.ids(), "seed {} how {how}", self.seed);
        self.fixture = fixture;
        self.fixture.disk.set_manual(true);
    }

    fn check(&mut self) {
        let written: SortedMap<i64, _> = self.model.entries.iter().map(|(o, k, v, _)| (*o, (k, v))).collect();
        let mut view = SortedMap::new();
        for (offset, key, value) in self.fixture.records() {
            assert_eq!(written.get(&offset), Some(&(&key, &value)), "seed {} at {offset}", self.seed);
            let hidden = self.model.aborted.contains(&offset)
                || self.model.entries.iter().any(|(o, _, _, open)| *o == offset && open.is_some());
            match value.filter(|_| !hidden) {
                Some(value) => view.insert(key, value),
                None if hidden => None,
                None => view.remove(&key),
            };
        }
        assert_eq!(view, self.model.view(), "seed {}", self.seed);
        self.fixture.log.check_invariants();
    }
}

#[test]
fn cleaned_log_matches_a_naive_model() {
    for seed in 0..80 {
        let config = LogConfig { delete_retention_ms: 50_000, ..compacted(600) };
        let mut fixture = Fixture::new(config);
        fixture.disk.set_manual(true);
        let rng = ChaCha8Rng::seed_from_u64(seed);
        let model = Model::default();
        let mut run = Run { seed, rng, fixture, model, second: 100, sequences: SortedMap::new() };
        for _ in 0..60 {
            match run.random_below(10) {
                0..=5 => run.write(),
                6 => run.end_transactions(),
                7..=8 => run.clean(),
                _ => run.second += 30,
            }
            run.check();
        }
    }
}
