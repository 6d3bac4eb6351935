//! Tests of the complete log on an in-memory disk.

mod append;
mod cleaner;
mod flush;
mod gaps;
mod producers;
mod recovery;
mod transactions;
mod truncate;

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use bytes::Bytes;
use codecs::StdCodecs;
use wire::batch::{BatchBuilder, BatchOptions, Batches};
use wire::sans_io::{Instant, Now};
use wire::{Codecs, Compression, Rope};

use super::*;
use crate::testing::MemDisk;

const DIR: &str = "data/t-0";
const T0: i64 = 1_700_000_000_000;

/// Returns the time `seconds` after the start of the test, on both clocks.
fn at_s(seconds: u64) -> Now {
    Now { mono: Instant(seconds * 1_000_000_000), wall_ms: T0 + seconds as i64 * 1_000 }
}

/// Returns a client batch of `count` records with values of `value` bytes.
fn batch(count: i64, value: usize, timestamp: i64) -> Rope {
    batch_with(count, value, timestamp, &BatchOptions::default())
}

fn batch_with(count: i64, value: usize, timestamp: i64, options: &BatchOptions) -> Rope {
    let mut builder = BatchBuilder::new();
    for i in 0..count {
        let value: Vec<u8> = (0..value).map(|j| (i as usize * 31 + j) as u8).collect();
        builder.append(timestamp + i, Some(b"k"), Some(&value), &[]);
    }
    Rope::from(builder.finish(&StdCodecs, options).unwrap())
}

fn compressed(compression: Compression) -> BatchOptions {
    BatchOptions { compression, ..BatchOptions::default() }
}

/// Offset and position.
type OffsetEntries = Vec<(i64, u32)>;
/// Timestamp and offset.
type TimeEntries = Vec<(i64, i64)>;

/// A log with its own disk.
#[derive(Clone)]
struct Fixture {
    disk: MemDisk,
    log: Log,
}

impl Fixture {
    fn new(config: LogConfig) -> Fixture {
        let mut disk = MemDisk::new();
        disk.mkdir("data").unwrap();
        Fixture::open(disk, config, LoadState::NEW).0
    }

    fn open(mut disk: MemDisk, config: LogConfig, state: LoadState) -> (Fixture, RecoveryInfo) {
        let (log, recovered) = Log::open(DIR, config, state, at_s(0), &mut disk, &StdCodecs).unwrap();
        (Fixture { disk, log }, recovered)
    }

    /// Reopens the log after a process crash, with `clean` as the clean-shutdown flag.
    fn reopen(mut self, clean: bool) -> (Fixture, RecoveryInfo) {
        self.disk.crash();
        let state = LoadState {
            clean,
            recovery_point: self.log.recovery_point(),
            log_start_offset: self.log.log_start_offset(),
            high_watermark: self.log.high_watermark(),
        };
        Fixture::open(self.disk, self.log.config().clone(), state)
    }

    fn append(&mut self, second: u64, records: &Rope, epoch: i32) -> Result<AppendInfo, AppendError> {
        self.log.append_as_leader(at_s(second), &mut self.disk, &StdCodecs, records, epoch, Origin::Client)
    }

    fn follow(&mut self, records: &Rope, epoch: i32) -> Result<AppendInfo, AppendError> {
        self.log.append_as_follower(at_s(1), &mut self.disk, &StdCodecs, records, epoch)
    }

    fn read(&mut self, offset: i64) -> Rope {
        self.log.read(&mut self.disk, offset, i64::MAX, usize::MAX, true).unwrap().records
    }

    /// Everything from the log start on, segment by segment.
    fn read_all(&mut self) -> Vec<Bytes> {
        let mut found = Vec::new();
        let mut offset = self.log.log_start_offset();
        loop {
            let records = self.read(offset);
            let mut batches = Batches::new(&records);
            for batch in &mut batches {
                let batch = batch.unwrap();
                batch.check_crc(&StdCodecs).unwrap();
                offset = batch.header.next_offset();
                found.push(batch.bytes.to_bytes());
            }
            assert_eq!(batches.trailing(), 0, "whole batches only");
            if records.is_empty() {
                return found;
            }
        }
    }

    /// The entries of a segment's offset index and of its time index.
    fn indexes(&mut self, base: i64) -> (OffsetEntries, TimeEntries) {
        let index = self.disk.read_file(&segment::path(DIR, base, "index")).unwrap();
        let times = self.disk.read_file(&segment::path(DIR, base, "timeindex")).unwrap();
        let i32_at = |b: &[u8], at: usize| i32::from_be_bytes(b[at..at + 4].try_into().unwrap());
        let offsets = index.chunks(8).map(|e| (base + i64::from(i32_at(e, 0)), i32_at(e, 4) as u32));
        let times = times
            .chunks(12)
            .map(|e| (i64::from_be_bytes(e[..8].try_into().unwrap()), base + i64::from(i32_at(e, 8))));
        (offsets.collect(), times.collect())
    }

    /// Names in the log's directory.
    fn names(&mut self) -> Vec<String> {
        self.disk.list(DIR).unwrap()
    }
}

/// Returns the timestamp `seconds` after `T0`.
fn t(seconds: i64) -> i64 {
    T0 + seconds * 1_000
}

/// Small segments and indexes.
fn small(segment_bytes: u32) -> LogConfig {
    LogConfig { segment_bytes, index_interval_bytes: 200, ..LogConfig::default() }
}

fn crc_of(batch: &Bytes) -> u32 {
    StdCodecs.crc32c(0, &batch[21..])
}
