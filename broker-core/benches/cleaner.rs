//! Measures compaction on logs of growing size, each cleaned until nothing is dirty. Time must grow linearly
//! with size, no step may take longer than 50 ms, and a smaller dedupe buffer must cost extra passes but no
//! extra memory.
//!
//! Run with `cargo bench -p highwater-broker-core --bench cleaner`; sizes in MiB may follow `--`. Time is CPU
//! time, best of three. Memory is the peak usage of the process minus the log itself, all of which `many`
//! retains.

use std::time::Duration;

use broker_core::disk::Disk;
use broker_core::log::{
    CleanerLimits, CleaningStep, LeaderAppendParams, LoadState, Log, LogConfig, Origin, Verification,
};
use broker_core::testing::MemDisk;
use codecs::StdCodecs;
use wire::Rope;
use wire::batch::{BatchBuilder, BatchOptions};
use wire::sans_io::{Instant, Now};

const NOW: Now = Now { mono: Instant(0), wall_ms: 1_700_000_000_000 };
const MIB: u64 = 1 << 20;
const LIMIT: Duration = Duration::from_millis(50);
/// Kafka's `log.cleaner.dedupe.buffer.size`.
const BUFFER: u64 = 128 * MIB;
const RUNS: usize = 3;

/// Key distribution of a log.
#[derive(Clone, Copy, Debug)]
enum Records {
    /// Values of 1,000 bytes and about 15,000 distinct keys, so nearly all records are removed. The log
    /// reuses the same bytes repeatedly, in the way that replicas share chunks.
    Few,
    /// Values of 80 bytes with unique keys, so all records are retained.
    Many,
}

/// Generates the batches of a log.
struct BatchSource {
    records: Records,
    batches: Vec<Rope>,
    next: u64,
}

impl BatchSource {
    fn new(records: Records) -> BatchSource {
        let mut source = BatchSource { records, batches: Vec::new(), next: 1 };
        if let Records::Few = records {
            source.batches = (0..1_024).map(|_| source.batch(16, 1_000)).collect();
        }
        source
    }

    fn batch(&mut self, records: usize, value: usize) -> Rope {
        let (mut builder, value) = (BatchBuilder::new(), vec![7; value]);
        for _ in 0..records {
            let drawn =
                self.next.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let key = match self.records {
                Records::Few => format!("key-{}", (drawn >> 33) % 100_000),
                Records::Many => format!("key-{drawn:016x}"),
            };
            self.next = drawn;
            builder.append(NOW.wall_ms, Some(key.as_bytes()), Some(&value), &[]);
        }
        Rope::from(
            builder.finish(&StdCodecs, &BatchOptions::default()).expect("the batch is within the size limit"),
        )
    }

    fn take(&mut self, at: usize) -> Rope {
        match self.records {
            Records::Few => self.batches[at % self.batches.len()].clone(),
            Records::Many => self.batch(200, 80),
        }
    }
}

fn filled(bytes: u64, source: &mut BatchSource, disk: &mut MemDisk) -> Log {
    let config = LogConfig { compact: true, delete: false, segment_bytes: 16 << 20, ..LogConfig::default() };
    disk.mkdir("data").expect("the disk has no faults");
    let (mut log, _) = Log::open("data/t-0", config, LoadState::NEW, NOW, disk, &StdCodecs)
        .expect("a new log opens on a disk without faults");
    let params = LeaderAppendParams {
        leader_epoch: 0,
        origin: Origin::Coordinator,
        verification: Verification::Off,
        transaction_version: 0,
    };
    let mut at = 0;
    while log.size_bytes() < bytes {
        log.append_as_leader_with(NOW, disk, &StdCodecs, &source.take(at), &params)
            .expect("the disk has no capacity limit");
        at += 1;
    }
    let end = log.log_end_offset();
    log.update_high_watermark(end);
    log
}

#[derive(Clone, Copy, Debug, Default)]
struct Measurement {
    passes: usize,
    time: Duration,
    longest: Duration,
    /// Peak memory minus the memory that the log used before cleaning.
    memory: u64,
}

/// Cleans until nothing is dirty.
fn clean(log: &mut Log, disk: &mut MemDisk, params: CleanerLimits) -> Measurement {
    let before = reset_peak_memory();
    let mut taken = Measurement::default();
    let start = cpu_time();
    while let Some(range) = log.cleanable_range(NOW.wall_ms, disk).expect("the disk has no faults") {
        taken.passes += 1;
        let mut step_start = cpu_time();
        log.start_cleaning(NOW.wall_ms, &range, params);
        loop {
            let step = log.clean_step(NOW, disk, &StdCodecs).expect("the disk has no faults");
            let now = cpu_time();
            taken.longest = taken.longest.max(now - step_start);
            match step {
                CleaningStep::Progress(_) => {}
                CleaningStep::Waiting => {
                    for (ticket, result) in disk.take_synced() {
                        log.on_synced(ticket, result);
                    }
                }
                CleaningStep::Done(_) => {
                    // Replaced segments are removed after file.delete.delay.ms.
                    let later = Now { mono: Instant(61_000_000_000), ..NOW };
                    log.on_timer(later, disk).expect("the disk has no faults");
                    disk.collect_garbage();
                    break;
                }
                CleaningStep::Aborted => unreachable!("nothing aborts the cleaner pass"),
            }
            step_start = cpu_time();
        }
    }
    taken.time = cpu_time() - start;
    taken.memory = status("VmHWM:").saturating_sub(before);
    taken
}

/// Returns the CPU time of this process, which excludes other load on the machine.
fn cpu_time() -> Duration {
    cpu_time::ProcessTime::now().as_duration()
}

/// Returns a field of `/proc/self/status` in KiB, or 0 if it is unavailable.
fn status(line: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|l| l.strip_prefix(line));
    line.and_then(|l| l.trim().trim_end_matches(" kB").parse().ok()).unwrap_or(0)
}

/// Resets the peak memory counter and returns the current usage in KiB.
fn reset_peak_memory() -> u64 {
    // If the system does not support this, the peak covers all runs so far.
    let _ = std::fs::write("/proc/self/clear_refs", "5");
    status("VmRSS:")
}

/// Returns the best of several runs, each on a new log.
fn measure(records: Records, mib: u64, dedupe_bytes: u64) -> Measurement {
    let mut best = Measurement { time: Duration::MAX, longest: Duration::MAX, ..Measurement::default() };
    for _ in 0..RUNS {
        let mut disk = MemDisk::new();
        let mut log = filled(mib * MIB, &mut BatchSource::new(records), &mut disk);
        let params = CleanerLimits { step_bytes: 512 << 10, dedupe_bytes, load_factor: 900_000 };
        let taken = clean(&mut log, &mut disk, params);
        best.passes = taken.passes;
        best.memory = best.memory.max(taken.memory);
        best.time = best.time.min(taken.time);
        best.longest = best.longest.min(taken.longest);
    }
    best
}

fn main() {
    let args: Vec<u64> = std::env::args().filter_map(|arg| arg.parse().ok()).collect();
    let sizes = if args.is_empty() { vec![64, 256, 1_024] } else { args };
    println!(
        "{:<6} {:>6} {:>10} {:>7} {:>9} {:>8} {:>11} {:>10}",
        "keys", "MiB", "buffer KiB", "passes", "ms", "ns/KiB", "longest ms", "memory MiB"
    );
    for (records, buffer) in [(Records::Few, BUFFER), (Records::Few, MIB / 4), (Records::Many, BUFFER)] {
        for mib in &sizes {
            let taken = measure(records, *mib, buffer);
            let per_kib = taken.time.as_nanos() / u128::from(mib * 1_024);
            let verdict = if taken.longest < LIMIT { "" } else { "  over the limit" };
            println!(
                "{:<6} {mib:>6} {:>10} {:>7} {:>9} {per_kib:>8} {:>11.2} {:>10.1}{verdict}",
                format!("{records:?}").to_lowercase(),
                buffer / 1_024,
                taken.passes,
                taken.time.as_millis(),
                taken.longest.as_secs_f64() * 1e3,
                taken.memory as f64 / 1_024.0,
            );
        }
    }
}
