//! Validates a batch on the leader and assigns its offset, epoch and timestamps (Kafka's `LogValidator`).
//!
//! In the common case (a single batch with CreateTime that needs no recompression), validation reads the
//! batch once without allocating or copying. Only the first 16 bytes are rewritten, and the rest is shared if
//! it is large. As in Kafka, a batch is re-encoded only for a different codec, wrong inner offsets or a wrong
//! maximum timestamp.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;
use smallvec::SmallVec;
use wire::batch::{
    BatchBuilder, BatchError, BatchHeader, BatchOptions, CRC_FROM, HEADER_LEN, RecordIter, patch_first_16,
};
use wire::{CodecError, Codecs, Compression, Rope};

use super::{AppendError, Log, LogConfig, Origin, RecordError, TargetCompression, TimestampType};

/// Maximum decompressed size of a batch, equal to the maximum request size (`socket.request.max.bytes`).
const DECOMPRESSED_LIMIT: usize = 100 << 20;
/// Smaller batches are copied when their header is patched, which is cheaper than handling two pieces.
const MIN_SHARED_SIZE: usize = 1_024;
/// Maximum number of record errors listed in the error message.
const MAX_ERRORS_SHOWN: usize = 3;

/// Context for validating a batch.
pub(super) struct Validator<'a> {
    /// Used for the partition name in error messages.
    pub log: &'a Log,
    pub config: &'a LogConfig,
    pub codecs: &'a dyn Codecs,
    pub now_ms: i64,
    pub leader_epoch: i32,
    pub origin: Origin,
}

/// The bytes of an append.
pub(super) type Pieces = SmallVec<Bytes, 2>;

/// Summary of a batch that passed validation.
pub(super) struct Validated {
    pub size: usize,
    pub count: i32,
    pub max_timestamp: i64,
    pub crc: u32,
}

/// Result of scanning the records of a batch.
#[derive(Default)]
struct RecordScan {
    count: i32,
    max_timestamp: i64,
    /// True if the inner offsets are 0, 1, 2 and so on. Otherwise a compressed batch must be rebuilt.
    consecutive: bool,
    bad_timestamp: bool,
    errors: Vec<RecordError>,
}

#[cold]
#[inline(never)]
fn invalid(message: String) -> AppendError {
    AppendError::InvalidRecord { message, record_errors: Vec::new() }
}

impl Validator<'_> {
    /// Checks a batch and gives it its offset, leader epoch and timestamps. Its bytes are added to `out`.
    pub fn validate(
        &self,
        header: &BatchHeader,
        batch: &Rope,
        base_offset: i64,
        out: &mut Pieces,
    ) -> Result<Validated, AppendError> {
        self.check_header(header)?;
        let source = header.compression().map_err(|error| self.corrupt(header, error))?;
        let target = match self.config.compression {
            TargetCompression::Producer => source,
            // Uncompressed control batches stay uncompressed.
            TargetCompression::Fixed { .. } if header.is_control() && source == Compression::None => source,
            TargetCompression::Fixed { codec, .. } => codec,
        };
        let raw = batch.tail(HEADER_LEN);
        let records = match source {
            Compression::None => raw,
            codec => Cow::Owned(
                self.codecs
                    .decompress(codec, &raw, DECOMPRESSED_LIMIT)
                    .map_err(|error| self.decompression_error(error))?,
            ),
        };
        let scan = match self.check_records_fast(header, &records) {
            Some(scan) => scan,
            None => self.check_records(header, &records)?,
        };
        let compressed = source != Compression::None || target != Compression::None;
        if source != target || compressed && !scan.consecutive {
            return self.rebuild(header, &records, target, base_offset, out);
        }
        let max_timestamp = self.max_timestamp(&scan);
        let crc = self.stamp(header, batch, base_offset, max_timestamp, out);
        Ok(Validated { size: batch.len(), count: scan.count, max_timestamp, crc })
    }

    fn max_timestamp(&self, scan: &RecordScan) -> i64 {
        match self.config.timestamp_type {
            TimestampType::CreateTime => scan.max_timestamp,
            TimestampType::LogAppendTime => self.now_ms,
        }
    }

    fn check_header(&self, header: &BatchHeader) -> Result<(), AppendError> {
        if self.origin != Origin::Client {
            return Ok(());
        }
        let (base, last, count) = (header.base_offset, header.last_offset(), header.record_count);
        if last < base {
            return Err(invalid(alloc::format!(
                "Batch has an invalid offset range: [{base}, {last}] in topic partition {}",
                self.log.name()
            )));
        }
        if count <= 0 {
            return Err(invalid(alloc::format!(
                "Invalid reported count for record batch: {count} in topic partition {}",
                self.log.name()
            )));
        }
        if last - base + 1 != i64::from(count) {
            return Err(invalid(alloc::format!(
                "Inconsistent batch offset range [{base}, {last}] and count of records {count} in topic partition {}",
                self.log.name()
            )));
        }
        if header.is_control() {
            return Err(invalid(alloc::format!(
                "Clients are not allowed to write control records in topic partition {}",
                self.log.name()
            )));
        }
        if header.has_producer_id() && header.base_sequence < 0 {
            return Err(invalid(alloc::format!(
                "Invalid sequence number {} in record batch with producerId {} in topic partition {}",
                header.base_sequence,
                header.producer_id,
                self.log.name()
            )));
        }
        Ok(())
    }

    /// Fast path of [`Validator::check_records`] that checks only the oldest and newest timestamp. Returns
    /// `None` if the full check is needed.
    #[inline(never)]
    fn check_records_fast(&self, header: &BatchHeader, records: &[u8]) -> Option<RecordScan> {
        if header.timestamp_type() == wire::batch::TimestampType::LogAppendTime {
            return None;
        }
        let (mut next, mut oldest, mut newest) = (header.base_offset, i64::MAX, -1);
        for record in RecordIter::new(header, records) {
            let record = record.ok()?;
            if record.offset != next || self.config.compact && record.key.is_none() {
                return None;
            }
            (next, oldest, newest) =
                (next.wrapping_add(1), oldest.min(record.timestamp), newest.max(record.timestamp));
        }
        let scan = RecordScan {
            count: header.record_count,
            max_timestamp: newest,
            consecutive: true,
            ..RecordScan::default()
        };
        (self.timestamp_in_range(oldest) && self.timestamp_in_range(newest)).then_some(scan)
    }

    fn timestamp_in_range(&self, timestamp: i64) -> bool {
        // Use 128 bits, because the difference of extreme timestamps overflows i64.
        let age = i128::from(self.now_ms) - i128::from(timestamp);
        age <= i128::from(self.config.timestamp_before_max_ms)
            && -age <= i128::from(self.config.timestamp_after_max_ms)
    }

    #[cold]
    #[inline(never)]
    fn check_records(&self, header: &BatchHeader, records: &[u8]) -> Result<RecordScan, AppendError> {
        let mut scan = RecordScan { consecutive: true, max_timestamp: -1, ..RecordScan::default() };
        let stamped_by_producer = header.timestamp_type() == wire::batch::TimestampType::LogAppendTime;
        for record in RecordIter::new(header, records) {
            let record = record
                .map_err(|error| invalid(alloc::format!("{error} in topic partition {}", self.log.name())))?;
            let index = scan.count;
            if self.config.compact && record.key.is_none() {
                scan.errors.push(RecordError {
                    batch_index: index,
                    message: alloc::format!(
                        "Compacted topic cannot accept message without key in topic partition {}",
                        self.log.name()
                    ),
                });
            } else if self.config.timestamp_type == TimestampType::CreateTime && record.timestamp != -1 {
                self.check_timestamp(&mut scan, index, record.timestamp, record.offset);
            } else if stamped_by_producer {
                scan.bad_timestamp = true;
                let message = "Producer should not set timestamp type to LogAppendTime.".into();
                scan.errors.push(RecordError { batch_index: index, message });
            }
            scan.consecutive &= record.offset.wrapping_sub(header.base_offset) == i64::from(index);
            scan.max_timestamp = scan.max_timestamp.max(record.timestamp);
            scan.count += 1;
        }
        if scan.errors.is_empty() { Ok(scan) } else { Err(rejection_error(scan)) }
    }

    fn check_timestamp(&self, scan: &mut RecordScan, index: i32, timestamp: i64, offset: i64) {
        let (before, after) = (self.config.timestamp_before_max_ms, self.config.timestamp_after_max_ms);
        if self.timestamp_in_range(timestamp) {
            return;
        }
        scan.bad_timestamp = true;
        scan.errors.push(RecordError {
            batch_index: index,
            message: alloc::format!(
                "Timestamp {timestamp} of message with offset {offset} is out of range. The timestamp should be within \
                 [{}, {}]",
                self.now_ms.wrapping_sub(before),
                self.now_ms.wrapping_add(after)
            ),
        });
    }

    #[cold]
    #[inline(never)]
    fn corrupt(&self, header: &BatchHeader, error: BatchError) -> AppendError {
        let message =
            alloc::format!("{error} (stored crc = {}) in topic partition {}.", header.crc, self.log.name());
        AppendError::Corrupt { message }
    }

    #[cold]
    #[inline(never)]
    fn decompression_error(&self, error: CodecError) -> AppendError {
        let message = alloc::format!("{error} in topic partition {}.", self.log.name());
        match error {
            CodecError::TooLarge { .. } => invalid(message),
            CodecError::Damaged => AppendError::Corrupt { message },
            CodecError::Absent(_) => AppendError::UnsupportedCompression { message },
        }
    }

    /// Adds the batch to `out` with its offset and leader epoch set, and its timestamps updated if needed.
    /// Returns the CRC. Record bytes are shared unless the batch is small.
    fn stamp(
        &self,
        header: &BatchHeader,
        batch: &Rope,
        base_offset: i64,
        max_timestamp: i64,
        out: &mut Pieces,
    ) -> u32 {
        let log_append_time = self.config.timestamp_type == TimestampType::LogAppendTime;
        if !log_append_time && header.max_timestamp == max_timestamp {
            if let [small] = batch.pieces()
                && small.len() < MIN_SHARED_SIZE
            {
                let mut copy = Box::<[u8]>::from(&small[..]);
                let first = copy.first_chunk_mut().expect("a validated batch is longer than its header");
                *first = patch_first_16(first, base_offset, self.leader_epoch);
                out.push(Bytes::from(copy));
                return header.crc;
            }
            let mut first = [0; 16];
            batch.copy_to(0, &mut first);
            let first: Box<[u8]> = Box::new(patch_first_16(&first, base_offset, self.leader_epoch));
            out.push(Bytes::from(first));
            match batch.pieces() {
                [one] => out.push(one.slice(16..)),
                _ => out.extend(batch.slice(16, batch.len() - 16).into_pieces()),
            }
            return header.crc;
        }
        let mut header = *header;
        header.base_offset = base_offset;
        header.partition_leader_epoch = self.leader_epoch;
        header.max_timestamp = max_timestamp;
        header.attributes.0 = (header.attributes.0 & !8) | if log_append_time { 8 } else { 0 };
        let records = batch.slice(HEADER_LEN, batch.len() - HEADER_LEN);
        let mut crc = self.codecs.crc32c(0, &header.to_bytes()[CRC_FROM..]);
        for piece in records.pieces() {
            crc = self.codecs.crc32c(crc, piece);
        }
        header.crc = crc;
        out.push(Bytes::copy_from_slice(&header.to_bytes()));
        out.extend(records.into_pieces());
        crc
    }

    /// Re-encodes the batch with a different codec or with corrected inner offsets.
    #[inline(never)]
    fn rebuild(
        &self,
        header: &BatchHeader,
        records: &[u8],
        target: Compression,
        base_offset: i64,
        out: &mut Pieces,
    ) -> Result<Validated, AppendError> {
        let mut builder = BatchBuilder::with_capacity(HEADER_LEN + records.len());
        for record in RecordIter::new(header, records).map_while(Result::ok) {
            let headers: SmallVec<_, 4> = record.headers.collect();
            let headers: SmallVec<_, 4> = headers.iter().map(|h| (h.key.as_ref(), h.value)).collect();
            builder.append(record.timestamp, record.key, record.value, &headers);
        }
        let count = builder.count();
        let log_append_time =
            (self.config.timestamp_type == TimestampType::LogAppendTime).then_some(self.now_ms);
        let max_timestamp = log_append_time.unwrap_or(builder.max_timestamp());
        let level = match self.config.compression {
            TargetCompression::Fixed { level, .. } => level,
            TargetCompression::Producer => None,
        };
        let options = BatchOptions {
            base_offset,
            leader_epoch: self.leader_epoch,
            compression: target,
            level,
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            transactional: header.is_transactional(),
            control: header.is_control(),
            log_append_time,
            ..BatchOptions::default()
        };
        let bytes = builder.finish(self.codecs, &options).map_err(|error| self.corrupt(header, error))?;
        let crc = BatchHeader::parse(&bytes).expect("a rebuilt batch has a valid header").crc;
        let size = bytes.len();
        out.push(bytes);
        Ok(Validated { size, count, max_timestamp, crc })
    }
}

fn rejection_error(scan: RecordScan) -> AppendError {
    if scan.bad_timestamp {
        let message = "One or more records have been rejected due to invalid timestamp".into();
        return AppendError::InvalidTimestamp { message, record_errors: scan.errors };
    }
    let shown: Vec<String> = scan
        .errors
        .iter()
        .take(MAX_ERRORS_SHOWN)
        .map(|e| alloc::format!("RecordError(batchIndex={}, message='{}')", e.batch_index, e.message))
        .collect();
    let message = alloc::format!(
        "One or more records have been rejected due to {} record errors in total, and only showing the first three \
         errors at most: [{}]",
        scan.errors.len(),
        shown.join(", ")
    );
    AppendError::InvalidRecord { message, record_errors: scan.errors }
}
