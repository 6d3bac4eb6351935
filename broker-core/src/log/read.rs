//! Reads: batches by offset, and records by timestamp.
//!
//! A read stays within one segment and returns the disk's chunks without copying. Near the log end, the tail
//! cache provides both boundaries. Elsewhere the offset index gives a position within `index.interval.bytes`,
//! and headers are scanned from there.

use core::ops::Range;

use wire::batch::{Batch, BatchHeader};
use wire::{Codecs, Rope};

use super::segment::Segment;
use super::{FetchData, Log, OffsetMetadata, ReadError, TimestampOffset};
use crate::disk::Disk;

/// Maximum decompressed size of a batch, equal to the maximum request size (`socket.request.max.bytes`).
const DECOMPRESSED_LIMIT: usize = 100 << 20;

impl Log {
    /// Reads up to `max_bytes` of complete batches in `offset..up_to` from one segment. With `min_one`, the
    /// first batch is returned regardless of its size. An empty result is not an error, but an offset outside
    /// of the log is.
    pub fn read(
        &self,
        disk: &mut dyn Disk,
        offset: i64,
        up_to: i64,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<FetchData, ReadError> {
        let mut records = Rope::new();
        let start = self.read_into::<false>(disk, offset..up_to, max_bytes, min_one, &mut records)?;
        Ok(FetchData { records, start })
    }

    /// Like [`Log::read`], but appends to `records`. Returns the location of the start offset. With `TO_SEND`,
    /// the records are subject to the rules of [`Disk::read_to_send`].
    #[inline]
    pub fn read_into<const TO_SEND: bool>(
        &self,
        disk: &mut dyn Disk,
        offsets: Range<i64>,
        max_bytes: usize,
        min_one: bool,
        records: &mut Rope,
    ) -> Result<OffsetMetadata, ReadError> {
        // Fast path: a reader that keeps up requests exactly the last batch.
        let (active, offset) = (self.active(), offsets.start);
        if let Some(last) = self.tail.last_starting_at(offset)
            && (last.segment_base, last.end()) == (active.base, active.size)
            && offset >= self.log_start_offset
            && offsets.end >= self.next_offset
            && last.size as usize <= max_bytes
        {
            read_records(disk, active, last.position..last.end(), TO_SEND, records)?;
            return Ok(OffsetMetadata { offset, segment_base: active.base, position: last.position });
        }
        self.read_general(disk, offsets, max_bytes, min_one, TO_SEND, records)
    }

    #[inline(never)]
    fn read_general(
        &self,
        disk: &mut dyn Disk,
        offsets: Range<i64>,
        max_bytes: usize,
        min_one: bool,
        to_send: bool,
        records: &mut Rope,
    ) -> Result<OffsetMetadata, ReadError> {
        let Range { start: offset, end: up_to } = offsets;
        let (start, first) = self.locate(disk, offset)?;
        let Some(first) = first.filter(|first| first.last_offset < up_to) else {
            return Ok(start);
        };
        let segment = &self.segments[self.segment_of(start.segment_base)];
        let limit =
            u64::from(start.position).saturating_add(max_bytes as u64).min(u64::from(segment.size)) as u32;
        let mut end = self.end_before(disk, segment, start.position, limit, up_to)?;
        if end == start.position && min_one {
            end = start.position + first.size;
        }
        read_records(disk, segment, start.position..end, to_send, records)?;
        Ok(start)
    }

    /// Returns the location of the log end offset.
    pub fn end_metadata(&self) -> OffsetMetadata {
        let active = self.active();
        OffsetMetadata { offset: self.next_offset, segment_base: active.base, position: active.size }
    }

    /// The index of the segment with the greatest base offset that is not above `offset`.
    pub(super) fn segment_of(&self, offset: i64) -> usize {
        let active = self.segments.len() - 1;
        if offset >= self.segments[active].base {
            return active;
        }
        self.segments.partition_point(|s| s.base <= offset).saturating_sub(1)
    }

    /// Returns the location of an offset and the batch that contains it. At the log end there is no batch.
    fn locate(
        &self,
        disk: &mut dyn Disk,
        offset: i64,
    ) -> Result<(OffsetMetadata, Option<LocatedBatch>), ReadError> {
        if offset < self.log_start_offset || offset > self.next_offset {
            return Err(ReadError::OffsetOutOfRange {
                offset,
                log_start_offset: self.log_start_offset,
                log_end_offset: self.next_offset,
            });
        }
        if offset == self.next_offset {
            return Ok((self.end_metadata(), None));
        }
        if let Some(hit) = self.tail.find(offset) {
            let start = OffsetMetadata { offset, segment_base: hit.segment_base, position: hit.position };
            return Ok((start, Some(LocatedBatch { last_offset: hit.last_offset, size: hit.size })));
        }
        // Compaction leaves gaps, so the batch may be the first of a later segment.
        for segment in &self.segments[self.segment_of(offset)..] {
            if let Some((position, header)) = segment.find(disk, offset)? {
                let start = OffsetMetadata { offset, segment_base: segment.base, position };
                let found =
                    LocatedBatch { last_offset: header.last_offset(), size: header.size_in_bytes() as u32 };
                return Ok((start, Some(found)));
            }
        }
        Ok((OffsetMetadata { offset, ..self.end_metadata() }, None))
    }

    /// Returns the end position of the last complete batch from `start` on that ends by `limit` and is below
    /// `up_to`, or `start` if there is none.
    fn end_before(
        &self,
        disk: &mut dyn Disk,
        segment: &Segment,
        start: u32,
        limit: u32,
        up_to: i64,
    ) -> Result<u32, ReadError> {
        let segment_end = match self.segments.get(self.segment_of(segment.base) + 1) {
            Some(next) => next.base,
            None => self.next_offset,
        };
        if limit == segment.size && up_to >= segment_end {
            return Ok(limit);
        }
        if let Some(end) = self.tail.end_before(segment.base, limit, up_to) {
            return Ok(end.max(start));
        }
        let by_offset = segment.offsets.lookup(disk, up_to).map_err(ReadError::Disk)?.position;
        let by_position = segment.offsets.lookup_position(disk, limit).map_err(ReadError::Disk)?.position;
        let mut end = by_offset.min(by_position).max(start);
        let step = |end: &mut u32, header: &BatchHeader| {
            let next = *end + header.size_in_bytes() as u32;
            let beyond = next > limit || header.last_offset() >= up_to;
            if !beyond {
                *end = next;
            }
            beyond
        };
        match segment.scan(disk, end, |header| step(&mut end, header)) {
            // The index is corrupt, so scan from the start of the read.
            Err(ReadError::Corrupt { .. }) if end > start => {
                end = start;
                segment.scan(disk, start, |header| step(&mut end, header))?;
            }
            found => {
                found?;
            }
        }
        Ok(end)
    }

    /// Returns the first record below `up_to` with a timestamp of at least `timestamp`.
    pub fn offset_for_timestamp(
        &self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        timestamp: i64,
        up_to: i64,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        for segment in self.segments.iter().filter(|s| s.max_timestamp.timestamp >= timestamp) {
            if let Some(found) = self.search_timestamp(disk, codecs, segment, timestamp)? {
                return Ok(Some(found).filter(|found| found.offset < up_to));
            }
        }
        Ok(None)
    }

    /// The first record with the largest timestamp.
    pub fn offset_of_max_timestamp(
        &self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        let largest = self.max_timestamp();
        if largest < 0 {
            return Ok(None);
        }
        self.offset_for_timestamp(disk, codecs, largest, i64::MAX)
    }

    /// The first record of a segment, at or above the log start offset, that is not older than `timestamp`.
    fn search_timestamp(
        &self,
        disk: &mut dyn Disk,
        codecs: &dyn Codecs,
        segment: &Segment,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        let entry = segment.times.lookup(disk, timestamp).map_err(ReadError::Disk)?;
        let from = entry.offset.max(self.log_start_offset);
        let mut position = segment.offsets.lookup(disk, from).map_err(ReadError::Disk)?.position;
        loop {
            let matches = |header: &BatchHeader| {
                header.max_timestamp >= timestamp && header.last_offset() >= self.log_start_offset
            };
            let Some((at, header)) = segment.scan(disk, position, matches)? else { return Ok(None) };
            let corrupt = ReadError::Corrupt { segment_base: segment.base, position: at };
            let size = header.size_in_bytes();
            let mut bytes = Rope::new();
            disk.read(segment.log, u64::from(at), size, &mut bytes).map_err(ReadError::Disk)?;
            let records = Batch { header, bytes }.records(codecs, DECOMPRESSED_LIMIT).map_err(|_| corrupt)?;
            for record in &records {
                let record = record.map_err(|_| corrupt)?;
                if record.timestamp >= timestamp && record.offset >= self.log_start_offset {
                    return Ok(Some(TimestampOffset {
                        timestamp: record.timestamp,
                        offset: record.offset,
                        leader_epoch: header.partition_leader_epoch,
                    }));
                }
            }
            position = at + size as u32;
        }
    }
}

#[inline(always)]
fn read_records(
    disk: &mut dyn Disk,
    segment: &Segment,
    positions: Range<u32>,
    to_send: bool,
    records: &mut Rope,
) -> Result<(), ReadError> {
    let (offset, len) = (u64::from(positions.start), (positions.end - positions.start) as usize);
    let result = match to_send {
        true => disk.read_to_send(segment.log, offset, len, records),
        false => disk.read(segment.log, offset, len, records),
    };
    result.map_err(ReadError::Disk)
}

/// The batch that holds an offset.
struct LocatedBatch {
    last_offset: i64,
    size: u32,
}
