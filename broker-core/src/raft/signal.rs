//! Signals and errors that a replica reports to the owner of the metadata state.

use alloc::string::String;
use alloc::vec::Vec;

use wire::records::MetadataRecord;

use super::quorum_state_file::QuorumStateError;
use crate::disk::DiskError;
use crate::log::LogError;

/// A notification for the owner of the metadata state.
#[derive(Clone, Debug, PartialEq)]
pub enum Signal {
    /// A batch was committed. Batches arrive in order and without gaps, starting after the previous batch or
    /// snapshot.
    Committed {
        base_offset: i64,
        last_offset: i64,
        /// The epoch in which it was appended.
        epoch: i32,
        /// The leader's wall-clock time at the append.
        append_time: i64,
        /// Empty for control batches.
        records: Vec<MetadataRecord>,
        /// The batch's PartitionRecords that are not among `records`.
        partitions: Vec<crate::metadata::PartitionRun>,
    },
    /// The state must be replaced by a snapshot.
    LoadSnapshot {
        /// The snapshot covers all offsets below this one.
        end_offset: i64,
        /// Epoch of the snapshot's last record.
        epoch: i32,
        /// Wall-clock timestamp of the snapshot's last record.
        last_timestamp: i64,
        /// The complete state.
        records: Vec<MetadataRecord>,
    },
    /// The leader changed. A node's own leadership is signaled only after everything committed before it,
    /// including the first batch of its epoch.
    LeaderChanged {
        /// The leader, if known.
        leader: Option<i32>,
        epoch: i32,
    },
    /// The node must stop: its metadata disk failed, or the quorum lost committed records.
    Fatal { why: String },
}

/// Offsets of an append. It is committed when a [`Signal::Committed`] reaches `last_offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedAt {
    pub base_offset: i64,
    pub last_offset: i64,
}

/// Error from appending records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    #[error("Append failed because the replica is not the current leader")]
    NotLeader,
    /// The records exceed the maximum batch size.
    #[error("The total record(s) size of {size} exceeds the maximum allowed batch size of {limit}")]
    TooLarge {
        /// Size of the records in bytes.
        size: usize,
        /// Maximum batch size in bytes.
        limit: usize,
    },
}

/// Error from starting a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The snapshot exists already, another one is being written, or it is older than the log start.
    #[error("this snapshot or a later one already exists")]
    NotNeeded,
    /// The disk failed; the node must stop.
    #[error("{0}")]
    Disk(DiskError),
}

/// Error from opening the metadata log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The log or a snapshot is unusable.
    #[error("{0}")]
    Log(#[from] LogError),
    /// The election state is malformed.
    #[error("{0}")]
    QuorumState(#[from] QuorumStateError),
    /// A file could not be read.
    #[error("{path}: {error}")]
    Disk { path: String, error: DiskError },
    /// A control record in the log or a snapshot is unreadable.
    #[error("{0}")]
    Records(String),
    /// The voters in `quorum-state` differ from the configured ones.
    #[error(
        "Configured voter set: {configured:?} is different from the voter set read from the state file: {stored:?}. \
         Check if the quorum configuration is up to date, or wipe out the local state file if necessary"
    )]
    OtherVoters { configured: Vec<i32>, stored: Vec<i32> },
}
