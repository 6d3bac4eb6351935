//! Errors of log operations, one enum per operation.

use alloc::string::String;
use alloc::vec::Vec;

use wire::error::ErrorCode;

use crate::disk::DiskError;

/// Failure to open, truncate or close a log. It takes the log directory offline.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// A file could not be read or written.
    #[error("{path}: {error}")]
    Disk { path: String, error: DiskError },
    /// A file exists but has invalid content.
    #[error("{path}: {reason}")]
    Malformed { path: String, reason: String },
    /// The end of a log cannot be found after a clean shutdown. The broker does not start, even with other directories.
    #[error(
        "{path}: the batch at position {position} has the impossible size {size}. Start the broker again to recover the log."
    )]
    CorruptEnd { path: String, position: u32, size: i32 },
}

/// A rejected record and the reason: `RecordErrors` of a produce response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// The record's index in its batch.
    pub batch_index: i32,
    /// Kafka's error message.
    pub message: String,
}

/// Error of an append. Nothing was written, except possibly for [`AppendError::Disk`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// INVALID_RECORD.
    #[error("{message}")]
    InvalidRecord {
        message: String,
        /// The rejected records, if the error concerns individual records.
        record_errors: Vec<RecordError>,
    },
    /// INVALID_TIMESTAMP: a record is too old or too far in the future.
    #[error("{message}")]
    InvalidTimestamp {
        message: String,
        /// The rejected records.
        record_errors: Vec<RecordError>,
    },
    /// CORRUPT_MESSAGE: the CRC or the framing is wrong.
    #[error("{message}")]
    Corrupt { message: String },
    /// UNSUPPORTED_COMPRESSION_TYPE: this build lacks the codec.
    #[error("{message}")]
    UnsupportedCompression { message: String },
    /// MESSAGE_TOO_LARGE: a batch exceeds `max.message.bytes`.
    #[error(
        "The record batch size in the append to {log} is {size} bytes which exceeds the maximum configured value of {limit}."
    )]
    MessageTooLarge {
        /// Name of the partition.
        log: String,
        size: usize,
        /// `max.message.bytes`.
        limit: usize,
    },
    /// RECORD_LIST_TOO_LARGE: the append is larger than a segment.
    #[error(
        "The record batch size in the append to {log} is {size} bytes which exceeds the maximum configured segment size of {limit}."
    )]
    RecordListTooLarge {
        /// Name of the partition.
        log: String,
        /// The size of all batches.
        size: usize,
        /// `segment.bytes`.
        limit: usize,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER: a producer's batch does not continue its last one.
    #[error("{message}")]
    OutOfOrderSequence { message: String },
    /// INVALID_PRODUCER_EPOCH: the producer was fenced by a newer epoch.
    #[error("{message}")]
    InvalidProducerEpoch { message: String },
    /// INVALID_TXN_STATE: the batch's transaction is not known to the coordinator, or the batch is
    /// non-transactional while its producer has an open transaction.
    #[error("{message}")]
    InvalidTxnState { message: String },
    /// TRANSACTION_COORDINATOR_FENCED: the marker has a stale coordinator epoch.
    #[error("{message}")]
    CoordinatorFenced { message: String },
    /// A follower received offsets that do not continue its log.
    #[error("offsets in the append to {log} begin at {first_offset}, the log end offset is {log_end_offset}")]
    UnexpectedOffset {
        /// Name of the partition.
        log: String,
        first_offset: i64,
        log_end_offset: i64,
    },
    /// KAFKA_STORAGE_ERROR: the disk failed; the log directory goes offline.
    #[error("{0}")]
    Disk(DiskError),
}

impl AppendError {
    /// Returns the error code for the produce response. A follower's [`AppendError::UnexpectedOffset`] never
    /// leaves the node.
    pub fn code(&self) -> ErrorCode {
        match self {
            AppendError::InvalidRecord { .. } => ErrorCode::INVALID_RECORD,
            AppendError::InvalidTimestamp { .. } => ErrorCode::INVALID_TIMESTAMP,
            AppendError::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
            AppendError::UnsupportedCompression { .. } => ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
            AppendError::MessageTooLarge { .. } => ErrorCode::MESSAGE_TOO_LARGE,
            AppendError::RecordListTooLarge { .. } => ErrorCode::RECORD_LIST_TOO_LARGE,
            AppendError::OutOfOrderSequence { .. } => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
            AppendError::InvalidProducerEpoch { .. } => ErrorCode::INVALID_PRODUCER_EPOCH,
            AppendError::InvalidTxnState { .. } => ErrorCode::INVALID_TXN_STATE,
            AppendError::CoordinatorFenced { .. } => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
            AppendError::UnexpectedOffset { .. } => ErrorCode::UNKNOWN_SERVER_ERROR,
            AppendError::Disk(_) => ErrorCode::KAFKA_STORAGE_ERROR,
        }
    }

    /// Returns the rejected records, for `RecordErrors` in the response.
    pub fn record_errors(&self) -> &[RecordError] {
        match self {
            AppendError::InvalidRecord { record_errors, .. }
            | AppendError::InvalidTimestamp { record_errors, .. } => record_errors,
            _ => &[],
        }
    }
}

/// Error of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE.
    #[error("offset {offset} is outside of the log from {log_start_offset} to {log_end_offset}")]
    OffsetOutOfRange { offset: i64, log_start_offset: i64, log_end_offset: i64 },
    /// KAFKA_STORAGE_ERROR: the disk failed; the log directory goes offline.
    #[error("{0}")]
    Disk(DiskError),
    /// CORRUPT_MESSAGE: the file does not contain a valid batch at this position.
    #[error("no valid record batch at position {position} of segment {segment_base}")]
    Corrupt {
        segment_base: i64,
        /// Byte position in the segment.
        position: u32,
    },
}

impl ReadError {
    /// Returns the error code for the fetch response.
    pub fn code(&self) -> ErrorCode {
        match self {
            ReadError::OffsetOutOfRange { .. } => ErrorCode::OFFSET_OUT_OF_RANGE,
            ReadError::Disk(_) => ErrorCode::KAFKA_STORAGE_ERROR,
            ReadError::Corrupt { .. } => ErrorCode::CORRUPT_MESSAGE,
        }
    }
}
