//! Reads a partition's log directly from the files of its current leader, between two simulation steps.
//!
//! The final reader at the end of a run is an ordinary client. An expectation in the middle of a run cannot
//! wait for a client, so it inspects the files instead.

use std::ops::Range;

use bytes::Bytes;
use checkers::history::FinalRead;
use checkers::ledger::{Offsets, Records};
use checkers::mirror::LogRecord;
use client::workload::{Names, identify_record};
use client::{MessageId, PolledRecord, TopicEpoch, WholeRecord};
use codecs::StdCodecs;
use wire::batch::{Batch, Batches, ControlRecord};
use wire::sorted::SortedMap;
use wire::{Rope, Uuid};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A version, then the producer id, the first and the last offset, and the last stable offset.
const TXN_INDEX_ENTRY_BYTES: usize = 34;

/// Upper bound for the decompressed size of any batch in a scenario.
const MAX_BATCH_BYTES: usize = 256 << 20;

/// The records of a log, without transaction markers.
#[derive(Debug)]
pub struct LogContent {
    /// Log start offset.
    pub start: i64,
    /// Offset at which reading stops: the first open transaction, a corrupt batch, or the log end offset.
    pub end: i64,
    /// True if `end` is the log end offset.
    pub complete: bool,
    batches: Vec<StoredBatch>,
    /// The offset after the last batch of each leader epoch.
    epoch_ends: SortedMap<i32, i64>,
}

#[derive(Debug)]
struct StoredBatch {
    batch: Batch,
    aborted: bool,
    /// True if no marker follows the batch of a transaction.
    open: bool,
}

impl StoredBatch {
    fn epoch(&self, topic_id: Uuid) -> TopicEpoch {
        TopicEpoch { topic_id, leader_epoch: self.batch.header.partition_leader_epoch }
    }

    /// Calls `visit` with the offsets of the records. Only a compacted batch is decompressed for this.
    fn for_each_range(&self, mut visit: impl FnMut(Range<i64>)) {
        let header = &self.batch.header;
        if i64::from(header.record_count) == header.next_offset() - header.base_offset {
            visit(header.base_offset..header.next_offset());
        } else if let Ok(records) = self.batch.records(&StdCodecs, MAX_BATCH_BYTES) {
            records.iter().map_while(Result::ok).for_each(|record| visit(record.offset..record.offset + 1));
        }
    }
}

impl LogContent {
    /// Parses the bytes of a log that spans `start..end`. `open` is the first offset of its earliest open
    /// transaction.
    pub fn parse(bytes: Vec<u8>, start: i64, end: i64, open: Option<i64>) -> LogContent {
        let readable = open.unwrap_or(end).min(end);
        let mut content = LogContent {
            start,
            end: readable,
            complete: readable == end,
            batches: Vec::new(),
            epoch_ends: SortedMap::new(),
        };
        // Batches of each producer's ongoing transaction, kept until a marker decides its outcome.
        let mut ongoing: SortedMap<i64, Vec<usize>> = SortedMap::new();
        let mut valid_end = start;
        for batch in Batches::new(&Rope::from(Bytes::from(bytes))) {
            let Some(batch) = batch.ok().filter(|batch| batch.check_crc(&StdCodecs).is_ok()) else {
                (content.end, content.complete) = (valid_end.min(readable), false);
                break;
            };
            valid_end = valid_end.max(batch.header.next_offset());
            let header = batch.header;
            content.epoch_ends.insert(header.partition_leader_epoch, header.next_offset());
            if header.is_control() {
                let transaction = ongoing.remove(&header.producer_id).unwrap_or_default();
                if is_abort(&batch) {
                    transaction.into_iter().for_each(|at| content.batches[at].aborted = true);
                }
            } else if header.base_offset < readable {
                if header.is_transactional() {
                    ongoing.entry(header.producer_id).or_default().push(content.batches.len());
                }
                content.batches.push(StoredBatch { batch, aborted: false, open: false });
            }
        }
        ongoing.into_values().flatten().for_each(|at| content.batches[at].open = true);
        content
    }

    /// Ends the content at its first transaction without a marker. For the log of a node that cannot be asked.
    pub fn until_open_transaction(mut self) -> LogContent {
        if let Some(first) = self.batches.iter().position(|stored| stored.open) {
            (self.end, self.complete) = (self.batches[first].batch.header.base_offset, false);
            self.batches.truncate(first);
        }
        self
    }

    pub fn has_aborted_records(&self) -> bool {
        self.batches.iter().any(|stored| stored.aborted)
    }

    /// Shows the aborted records from an offset on that `index`, the content of the `.txnindex` files, does not list. A
    /// consumer goes by the index and not by the markers.
    pub fn reveal_unindexed(&mut self, index: &[u8], from: i64) {
        let mut ends = std::collections::BTreeMap::new();
        for entry in index.as_chunks::<TXN_INDEX_ENTRY_BYTES>().0 {
            let (fields, _) = entry[size_of::<i16>()..].as_chunks();
            let [producer_id, first, last] = [0, 1, 2].map(|field| i64::from_be_bytes(fields[field]));
            ends.insert((producer_id, first), last);
        }
        for stored in self.batches.iter_mut().filter(|it| it.aborted && it.batch.header.base_offset >= from) {
            let header = stored.batch.header;
            let mut begun =
                ends.range((header.producer_id, i64::MIN)..=(header.producer_id, header.base_offset));
            stored.aborted = begun.next_back().is_some_and(|(_, last)| header.base_offset < *last);
        }
    }

    pub fn extent(&self) -> FinalRead {
        FinalRead { start: self.start, end: self.end, complete: self.complete }
    }

    /// Returns the offsets of all records, also the aborted ones.
    pub fn offset_ranges(&self) -> Offsets {
        let mut offsets = Offsets::default();
        for stored in &self.batches {
            stored.for_each_range(|range| {
                if range.end > self.start {
                    offsets.push(range.start.max(self.start)..range.end);
                }
            });
        }
        offsets
    }

    /// Returns the records within `bounds`, without those of aborted transactions.
    pub fn records(&self, topic_id: Uuid, bounds: Range<i64>) -> Records {
        let start = bounds.start.max(self.start);
        let mut records = Records::default();
        for stored in self.batches.iter().filter(|stored| !stored.aborted) {
            stored.for_each_range(|range| {
                records.insert(stored.epoch(topic_id), range.start.max(start)..range.end.min(bounds.end));
            });
        }
        records
    }

    /// Returns the offset at which a leader epoch began.
    pub fn epoch_start(&self, epoch: i32) -> i64 {
        let earlier = self.epoch_ends.iter().filter(|(known, _)| **known < epoch);
        earlier.map(|(_, end)| *end).max().unwrap_or(self.start)
    }

    /// Returns the offsets of all records, without those of aborted transactions if `committed` is set.
    pub fn offsets(&self, committed: bool) -> Vec<i64> {
        let mut offsets = Vec::new();
        self.for_each_record(committed, |record| offsets.push(record.offset));
        offsets
    }

    /// Returns the messages that a `read_committed` consumer would see.
    pub fn messages(&self, names: &Names) -> Vec<PolledRecord> {
        let (mut messages, mut producer_hint) = (Vec::new(), 0);
        self.for_each_record(true, |record| {
            let foreign = MessageId { client: MessageId::FOREIGN, number: 0 };
            let message = identify_record(names, record, producer_hint).unwrap_or(foreign);
            producer_hint = message.client;
            messages.push(PolledRecord { offset: record.offset, message });
        });
        messages
    }

    /// Returns the records that a `read_committed` consumer would see.
    pub fn whole_records(&self) -> Vec<WholeRecord> {
        let mut records = Vec::new();
        self.for_each_record(true, |record| records.push(WholeRecord::from(record)));
        records
    }

    /// Returns all records, each with a hash of its key, value and headers.
    pub fn hashed_records(&self, topic_id: Uuid) -> Vec<LogRecord> {
        let mut all = Vec::new();
        for stored in &self.batches {
            let Ok(records) = stored.batch.records(&StdCodecs, MAX_BATCH_BYTES) else { continue };
            let committed = !stored.aborted && !stored.open;
            let records = records.iter().map_while(Result::ok).filter(|r| r.offset >= self.start);
            let epoch = stored.epoch(topic_id);
            all.extend(records.map(|r| LogRecord {
                epoch,
                offset: r.offset,
                content: content_hash(&r),
                committed,
            }));
        }
        all
    }

    /// Returns the offset after the last batch, or `None` without one.
    pub fn last_batch_end(&self) -> Option<i64> {
        self.epoch_ends.values().copied().max()
    }

    /// Returns whether a `read_committed` consumer would see a record without a key at or after `offset`.
    pub fn has_keyless_record_from(&self, offset: i64) -> bool {
        let mut found = false;
        self.for_each_record(true, |record| found |= record.offset >= offset && record.key.is_none());
        found
    }

    fn for_each_record(&self, committed: bool, mut visit: impl FnMut(&wire::batch::Record<'_>)) {
        for stored in self.batches.iter().filter(|stored| !(committed && stored.aborted)) {
            let Ok(records) = stored.batch.records(&StdCodecs, MAX_BATCH_BYTES) else { continue };
            for record in records.iter().map_while(Result::ok).filter(|r| r.offset >= self.start) {
                visit(&record);
            }
        }
    }
}

fn content_hash(record: &wire::batch::Record<'_>) -> u64 {
    let add =
        |hash: u64, bytes: Option<&[u8]>| bytes.map_or(hash.wrapping_add(1), |b| xxh3_64_with_seed(b, hash));
    let hash = add(add(0, record.key), record.value);
    record.headers.fold(hash, |hash, header| add(add(hash, Some(header.key.as_bytes())), header.value))
}

fn is_abort(batch: &Batch) -> bool {
    let Ok(records) = batch.records(&StdCodecs, MAX_BATCH_BYTES) else { return false };
    let first = records.iter().next();
    first.is_some_and(|record| {
        matches!(record.and_then(|r| ControlRecord::from_record(&r)), Ok(ControlRecord::Abort(_)))
    })
}

#[cfg(test)]
mod tests {
    use wire::batch::{BatchBuilder, BatchOptions, end_txn_marker_batch};

    use super::*;

    /// Builds a batch of messages from `shop`. It is transactional if it has a producer id.
    fn batch(base_offset: i64, numbers: std::ops::Range<u32>, producer_id: i64) -> Vec<u8> {
        let mut builder = BatchBuilder::new();
        numbers.for_each(|n| builder.append(0, None, Some(format!("shop-{n}").as_bytes()), &[]));
        let transactional = producer_id >= 0;
        let options = BatchOptions { base_offset, producer_id, transactional, ..BatchOptions::default() };
        builder.finish(&StdCodecs, &options).unwrap().to_vec()
    }

    fn marker(base_offset: i64, producer_id: i64, commit: bool) -> Vec<u8> {
        let options = BatchOptions { base_offset, producer_id, ..BatchOptions::default() };
        end_txn_marker_batch(&StdCodecs, &options, 0, commit, 0).unwrap().to_vec()
    }

    fn numbers(content: &LogContent) -> Vec<u32> {
        let names = Names::new(vec!["shop".into()]);
        content.messages(&names).iter().map(|record| record.message.number).collect()
    }

    #[test]
    fn markers_and_aborted_records_are_skipped() {
        let log = [
            batch(0, 0..2, 7),
            batch(2, 2..4, 8),
            marker(4, 7, false),
            marker(5, 8, true),
            batch(6, 6..8, -1),
            batch(8, 8..9, 7),
        ];
        let content = LogContent::parse(log.concat(), 0, 9, Some(8));
        assert_eq!((content.end, content.complete), (8, false));
        assert_eq!(numbers(&content), [2, 3, 6, 7]);
        assert_eq!(content.offsets(false), [0, 1, 2, 3, 6, 7]);
        assert_eq!(content.offsets(true), [2, 3, 6, 7]);
        // Records below the log start offset may still be in their segment.
        assert_eq!(LogContent::parse(log.concat(), 3, 9, Some(8)).offsets(true), [3, 6, 7]);
    }

    #[test]
    fn reading_stops_at_a_corrupt_batch() {
        let mut log = [batch(0, 0..2, -1), batch(2, 2..4, -1)].concat();
        let whole = LogContent::parse(log.clone(), 0, 4, None);
        assert_eq!((whole.end, whole.complete), (4, true));
        *log.last_mut().unwrap() ^= 1;
        let damaged = LogContent::parse(log, 0, 4, None);
        assert_eq!((damaged.end, damaged.complete), (2, false));
        assert_eq!(numbers(&damaged), [0, 1]);
    }
}
