//! What a replica tells the owner of the metadata state: signals, and why a call failed.

use alloc::string::String;
use alloc::vec::Vec;

use wire::records::MetadataRecord;

use super::quorum_state_file::QuorumStateError;
use crate::disk::DiskError;
use crate::log::LogError;

/// What happened, for the owner of the metadata state.
#[derive(Clone, Debug, PartialEq)]
pub enum Signal {
    /// A batch is committed. They come in order, without gaps, from where the last one or the snapshot ended.
    Committed {
        /// The offset of its first record.
        base_offset: i64,
        /// The offset of its last record.
        last_offset: i64,
        /// The epoch in which it was appended.
        epoch: i32,
        /// The leader's wall clock at its append.
        append_time: i64,
        /// Its records; none in the quorum's own (control) batches.
        records: Vec<MetadataRecord>,
        /// The batch's PartitionRecords that are not among `records`.
        partitions: Vec<crate::metadata::PartitionRun>,
    },
    /// The state begins anew from a snapshot.
    LoadSnapshot {
        /// It holds all below this offset.
        end_offset: i64,
        /// The epoch of the last record in it.
        epoch: i32,
        /// The wall clock of the last record in it.
        last_timestamp: i64,
        /// The whole state.
        records: Vec<MetadataRecord>,
    },
    /// The leader changed. A node hears of its own leadership only after all committed before it has been signalled,
    /// the first batch of its epoch included.
    LeaderChanged {
        /// The leader, if known.
        leader: Option<i32>,
        /// Its epoch.
        epoch: i32,
    },
    /// The node must stop: its metadata disk failed, or the quorum lost what was committed.
    Fatal {
        /// In words.
        why: String,
    },
}

/// Where an append stands. It is committed when a [`Signal::Committed`] reaches `last_offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedAt {
    /// The offset of the first record.
    pub base_offset: i64,
    /// The offset of the last record.
    pub last_offset: i64,
}

/// Why records were not appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// This replica does not lead.
    #[error("Append failed because the replica is not the current leader")]
    NotLeader,
    /// They exceed what one batch can hold.
    #[error("The total record(s) size of {size} exceeds the maximum allowed batch size of {limit}")]
    TooLarge {
        /// Their size in bytes.
        size: usize,
        /// What a batch can hold.
        limit: usize,
    },
}

/// Why a snapshot was not begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// It is there already, being written, or older than the log.
    #[error("there is such a snapshot or a later one")]
    NotNeeded,
    /// The disk failed; the node must stop.
    #[error("{0}")]
    Disk(DiskError),
}

/// Why the metadata log could not be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The log or its snapshots.
    #[error("{0}")]
    Log(#[from] LogError),
    /// The election state.
    #[error("{0}")]
    QuorumState(#[from] QuorumStateError),
    /// A file could not be read.
    #[error("{path}: {error}")]
    Disk {
        /// Which.
        path: String,
        /// The reason.
        error: DiskError,
    },
    /// The quorum's own records in the log or a snapshot.
    #[error("{0}")]
    Records(String),
    /// The file names other voters than the configuration does.
    #[error(
        "Configured voter set: {configured:?} is different from the voter set read from the state file: {stored:?}. \
         Check if the quorum configuration is up to date, or wipe out the local state file if necessary"
    )]
    OtherVoters {
        /// As configured.
        configured: Vec<i32>,
        /// As stored.
        stored: Vec<i32>,
    },
}
