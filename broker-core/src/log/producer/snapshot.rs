//! Producer state snapshots: `.snapshot` files in Kafka's format.

use alloc::vec::Vec;

use bytes::{BufMut, Bytes, BytesMut};
use wire::Codecs;

use super::{BatchMetadata, NO_SEQUENCE, ProducerEntry, ProducerStateManager};

const SNAPSHOT_VERSION: i16 = 1;
const SNAPSHOT_HEADER_SIZE: usize = 10;
const SNAPSHOT_ENTRY_SIZE: usize = 46;

impl ProducerStateManager {
    /// Encodes the state as a `.snapshot` file.
    pub fn snapshot(&self, codecs: &dyn Codecs) -> Bytes {
        let mut entries = BytesMut::with_capacity(SNAPSHOT_ENTRY_SIZE * self.by_id.len() + 4);
        entries.put_i32(self.by_id.len() as i32);
        for (id, producer) in &self.by_id {
            let last = producer.batches.back();
            entries.put_i64(*id);
            entries.put_i16(producer.epoch);
            entries.put_i32(last.map_or(NO_SEQUENCE, |b| b.last_sequence));
            entries.put_i64(last.map_or(-1, |b| b.last_offset));
            entries.put_i32(last.map_or(0, |b| (b.last_offset - b.first_offset) as i32));
            entries.put_i64(producer.last_timestamp);
            entries.put_i32(producer.coordinator_epoch);
            entries.put_i64(producer.transaction_first_offset.unwrap_or(-1));
        }
        let mut file = BytesMut::with_capacity(6 + entries.len());
        file.put_i16(SNAPSHOT_VERSION);
        file.put_u32(codecs.crc32c(0, &entries));
        file.extend_from_slice(&entries);
        file.freeze()
    }

    /// Decodes a `.snapshot` file that covers the offsets below `end_offset`. Returns `None` if it is
    /// corrupt.
    pub fn restore(bytes: &[u8], end_offset: i64, codecs: &dyn Codecs) -> Option<ProducerStateManager> {
        let (header, entries) = bytes.split_at_checked(SNAPSHOT_HEADER_SIZE)?;
        let read_uint = |at: usize, len: usize, from: &[u8]| {
            from[at..at + len].iter().fold(0u64, |n, b| n << 8 | u64::from(*b))
        };
        let count = read_uint(6, 4, header) as usize;
        if read_uint(0, 2, header) != SNAPSHOT_VERSION as u64
            || read_uint(2, 4, header) != u64::from(codecs.crc32c(0, &bytes[6..]))
            || entries.len() != count.checked_mul(SNAPSHOT_ENTRY_SIZE)?
        {
            return None;
        }
        let mut producers = ProducerStateManager {
            end_offset,
            last_snapshot: Some(end_offset),
            ..ProducerStateManager::default()
        };
        for entry in entries.as_chunks::<SNAPSHOT_ENTRY_SIZE>().0 {
            let (last_sequence, last_offset) =
                (read_uint(10, 4, entry) as i32, read_uint(14, 8, entry) as i64);
            let (delta, timestamp) = (read_uint(22, 4, entry) as i32, read_uint(26, 8, entry) as i64);
            let transaction = read_uint(38, 8, entry) as i64;
            let batches = (last_offset >= 0 && last_sequence >= 0).then(|| BatchMetadata {
                first_sequence: wire::batch::decrement_sequence(last_sequence, delta),
                last_sequence,
                first_offset: last_offset - i64::from(delta),
                last_offset,
                timestamp,
            });
            let id = read_uint(0, 8, entry) as i64;
            if transaction >= 0
                && (transaction >= end_offset || producers.ongoing.insert(transaction, id).is_some())
            {
                return None;
            }
            producers.by_id.insert(
                id,
                ProducerEntry {
                    epoch: read_uint(8, 2, entry) as i16,
                    coordinator_epoch: read_uint(34, 4, entry) as i32,
                    batches: batches.into_iter().collect(),
                    last_timestamp: timestamp,
                    transaction_first_offset: (transaction >= 0).then_some(transaction),
                },
            );
        }
        producers.update_first_unstable();
        Some(producers)
    }
}

/// Parses the offset from a snapshot's file name.
pub(in crate::log) fn snapshot_offset(name: &str) -> Option<i64> {
    let digits = name.strip_suffix(".snapshot")?;
    (digits.len() == 20).then(|| digits.parse().ok()).flatten()
}

/// Returns the offsets of the snapshots in a directory listing, latest first.
pub(in crate::log) fn snapshot_offsets(names: &[alloc::string::String]) -> Vec<i64> {
    let mut offsets: Vec<i64> = names.iter().filter_map(|name| snapshot_offset(name)).collect();
    offsets.sort_unstable_by(|a, b| b.cmp(a));
    offsets
}
