//! The sends and fetches of clients that are known only by their frames, for a history file or a film.

use std::sync::Arc;

use checkers::history::Message;
use wire::{ErrorCode, TopicPartition};
use world::SimTime;

#[derive(Clone, Debug, Default)]
pub struct Operations {
    pub sends: Vec<SendOperation>,
    pub polls: Vec<PollOperation>,
}

/// One record, from its first attempt to the outcome of its last one or of its transaction.
#[derive(Clone, Debug)]
pub struct SendOperation {
    pub process: Arc<str>,
    pub partition: TopicPartition,
    pub sent: SimTime,
    /// `None` if the client has received no outcome.
    pub completed: Option<SimTime>,
    pub outcome: Outcome,
    /// The error of the last attempt that had one.
    pub error: Option<ErrorCode>,
    /// The offset in the acknowledgement.
    pub offset: Option<i64>,
    /// The offsets at which the final read found the record.
    pub found_at: Vec<i64>,
    /// Whether the record was acknowledged at an offset, and is gone.
    pub is_lost: bool,
    /// Equal for the records of one transaction.
    pub transaction: Option<(usize, usize)>,
    /// The messages that the record names.
    pub names: Vec<Message>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The record was acknowledged, or sent with `acks=0`, and its transaction was committed.
    Acknowledged,
    /// Every attempt was refused before the append, or the transaction was aborted.
    Failed,
    Indefinite,
}

/// Records that follow each other in a Fetch response, and that the program had not fetched before.
#[derive(Clone, Debug)]
pub struct PollOperation {
    pub process: Arc<str>,
    pub partition: TopicPartition,
    pub sent: SimTime,
    pub received: SimTime,
    pub records: Vec<(i64, RecordId)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordId {
    /// An index into [`Operations::sends`].
    Sent(usize),
    /// A message of a simulated producer, or a copy of it.
    Message(Message),
    Foreign,
}
