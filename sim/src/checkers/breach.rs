//! What a checker hands over: as data, with its words beside it.
//!
//! Whoever explains or excuses something asks these fields. The words are for people, and nobody reads them back.

use std::sync::Arc;

use super::Checker;
use super::excuse::Excuse;
use super::history::Message;
use super::transactions::Outcome;
use crate::world::SimTime;

/// What a finding is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A partition.
    Partition(String, i32),
    /// The metadata quorum.
    Quorum,
    /// A broker.
    Node(i32),
}

impl Subject {
    /// The topic of a partition.
    pub fn topic(&self) -> Option<&str> {
        match self {
            Subject::Partition(topic, _) => Some(topic),
            Subject::Quorum | Subject::Node(_) => None,
        }
    }
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Subject::Partition(topic, partition) => write!(f, "{topic}-{partition}"),
            Subject::Quorum => f.write_str("the metadata quorum"),
            Subject::Node(id) => write!(f, "broker-{id}"),
        }
    }
}

/// What is known of how it came to a breach, from what the checker saw alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Nothing: what was promised, and what happened since, says whether something allows it.
    Unknown,
    /// This, and it allows it to whom it happened, whatever is promised to others.
    Allowed(Excuse),
    /// Messages of one producer overtook each other, and none of them was lost.
    Overtaken,
}

/// The facts that identify the record, node or client of a finding, besides its offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Detail {
    /// The subject and the offset are all that is known.
    None,
    /// The broker whose log shows the finding.
    Replica(i32),
    /// An epoch of the quorum.
    Epoch(i32),
    /// A vote in the quorum.
    Vote {
        /// The node that voted.
        voter: i32,
        /// The epoch of the vote.
        epoch: i32,
    },
    /// The message that is lost or duplicated.
    Message(Message),
    /// Two messages that clients saw at one offset.
    TwoMessages(Message, Message),
    /// The offset of the last record that a consumer has read.
    LastRead(i64),
    /// A batch that does not continue its producer's previous one.
    Batch {
        /// The producer id.
        producer_id: i64,
        /// The last offset of the previous batch.
        previous: i64,
    },
    /// Two records that a consumer received one after the other.
    Poll {
        /// The consumer's index among the clients.
        client: usize,
        /// The offset of the first record.
        last: i64,
        /// The offset of the second record.
        next: i64,
    },
    /// Two acknowledged messages of one producer whose offsets are in the wrong order.
    Order {
        /// The message at the offset of the finding.
        message: Message,
        /// The other message, and its offset.
        other: (Message, i64),
    },
    /// The transaction of the record.
    Transaction(Box<Outcome>),
    /// The producer id of a transaction that is still open.
    OpenTransaction(i64),
    /// A group whose state contradicts an earlier state.
    Group {
        /// The group.
        group: Arc<str>,
        /// The time at which the earlier state was written.
        since: SimTime,
        /// The offset that was committed before, if the finding is about commits.
        previous: Option<i64>,
    },
}

/// What an invariant saw broken; of what, its caller knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    /// Who saw it.
    pub checker: Checker,
    /// The offset of the record that shows it, if one does.
    pub offset: Option<i64>,
    /// The record, node or client concerned.
    pub detail: Detail,
    /// What was seen: message, offset, epoch, nodes, in at most five sentences.
    pub text: String,
}

/// Something that a checker found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// Who found it.
    pub checker: Checker,
    /// What it is about.
    pub subject: Subject,
    /// The offset of the record that shows it, if one does.
    pub offset: Option<i64>,
    /// The record, node or client concerned.
    pub detail: Detail,
    /// How it came to it, as far as the checker can tell.
    pub cause: Cause,
    /// What was seen, in words.
    pub text: String,
}

impl Checker {
    /// This checker saw something that no single record shows.
    pub fn saw(self, text: String) -> Seen {
        Seen { checker: self, offset: None, detail: Detail::None, text }
    }

    /// This checker saw something that the record at an offset shows.
    pub fn saw_at(self, offset: i64, text: String) -> Seen {
        Seen { checker: self, offset: Some(offset), detail: Detail::None, text }
    }
}

impl Seen {
    /// Adds the facts that identify the record, node or client.
    pub fn with(self, detail: Detail) -> Seen {
        Seen { detail, ..self }
    }

    /// What it is about.
    pub fn on(self, subject: Subject) -> Breach {
        let Seen { checker, offset, detail, text } = self;
        Breach { checker, subject, offset, detail, cause: Cause::Unknown, text }
    }

    /// A partition is what it is about.
    pub fn on_partition(self, topic: &str, partition: i32) -> Breach {
        self.on(Subject::Partition(topic.to_owned(), partition))
    }
}

impl Breach {
    /// The same, with what allows it.
    pub fn allowed_by(self, excuse: Excuse) -> Breach {
        Breach { cause: Cause::Allowed(excuse), ..self }
    }
}
