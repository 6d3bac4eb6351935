//! What the content of the logs shows about the records of programs, which have no names.

use std::collections::BTreeMap;
use std::sync::Arc;

use wire::TopicPartition;
use world::SimTime;

/// By process and partition.
pub type ProgramWrites = BTreeMap<(Arc<str>, TopicPartition), WriteFates>;

#[derive(Clone, Debug, Default)]
pub struct WriteFates {
    /// The records that the log lacks, by their offset and the time of their acknowledgement.
    pub gone: BTreeMap<(i64, SimTime), Absence>,
    pub gone_without_offset: u64,
    pub found_without_offset: u64,
}

/// What the frames show about a record that the log lacks.
#[derive(Clone, Copy, Debug)]
pub enum Absence {
    /// The leader may have taken its batch for the retry of another one. No fault of the cluster excuses that.
    ReusedSequence,
    /// Its transaction was committed.
    InTransaction,
    Unexplained,
}
