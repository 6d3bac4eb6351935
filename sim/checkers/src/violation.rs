//! Violations as the checkers report them: structured data plus a description.
//!
//! Explanations and exemptions use the structured fields. The description is only for display and is never
//! parsed.

use std::ops::Range;
use std::sync::Arc;

use wire::TopicPartition;
use world::SimTime;

use crate::Checker;
use crate::diagnosis::ProgramDiagnosis;
use crate::exemption_kind::ExemptionKind;
use crate::handling::Handling;
use crate::history::{Message, Witness};
use crate::mistake::Mistake;
use crate::transactions::Outcome;

/// The partition, group, quorum, broker, program or invariant that a finding concerns.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Partition(String, i32),
    Group(String),
    Quorum,
    Node(i32),
    /// A node that is not a broker.
    Controller(i32),
    /// A user's program, by the name of its client.
    Program(String),
    /// One of the scenario's own invariants, by its name.
    Invariant(String),
}

impl Subject {
    /// Returns the topic if the subject is a partition.
    pub fn topic(&self) -> Option<&str> {
        match self {
            Subject::Partition(topic, _) => Some(topic),
            Subject::Group(_)
            | Subject::Quorum
            | Subject::Node(_)
            | Subject::Controller(_)
            | Subject::Program(_)
            | Subject::Invariant(_) => None,
        }
    }
}

impl std::fmt::Display for Subject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Subject::Partition(topic, partition) => write!(f, "{topic}-{partition}"),
            Subject::Group(name) => write!(f, "group {name}"),
            Subject::Quorum => f.write_str("the metadata quorum"),
            Subject::Node(id) => write!(f, "broker-{id}"),
            Subject::Controller(id) => write!(f, "controller-{id}"),
            Subject::Program(name) | Subject::Invariant(name) => f.write_str(name),
        }
    }
}

/// The cause of a violation, as far as the checker alone can determine it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The guarantees and the collected evidence decide whether the violation is exempt.
    Unknown,
    /// The checker saw a cause that exempts this violation, regardless of the configured guarantees.
    Allowed(ExemptionKind),
    /// Messages of one producer were reordered, but none was lost.
    Reordered,
}

/// The facts that identify the record, node or client of a finding, besides its offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Detail {
    /// The subject and the offset are all that is known.
    None,
    /// The broker whose log shows the finding.
    Replica(i32),
    /// The partition that has broken one of the scenario's own invariants.
    Partition(TopicPartition),
    /// An epoch of the quorum.
    Epoch(i32),
    /// A vote in the quorum.
    Vote { voter: i32, epoch: i32 },
    /// The message that is lost or duplicated.
    Message(Message),
    /// Two messages that clients saw at one offset.
    TwoMessages(Message, Message),
    /// The responses that had a record without a name, which is gone or aborted. With two, either record may be gone.
    Witnessed(Vec<Arc<Witness>>),
    /// A commit that a coordinator has forgotten, at some time within `span`.
    LostCommit { group: Arc<str>, span: Range<SimTime> },
    /// The offset of the last record that a consumer has read.
    LastRead(i64),
    /// A batch that does not continue its producer's previous one.
    Batch {
        /// The leader that appended it.
        broker: i32,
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
        group: Arc<str>,
        /// The time at which the earlier state was written.
        since: SimTime,
        /// The offset that was committed before, if the finding is about commits.
        previous: Option<i64>,
    },
    /// A finding that a program's frames show. It comes with its explanation.
    Program {
        mistake: Mistake,
        diagnoses: Box<[ProgramDiagnosis]>,
        /// The description without the advice.
        summary: String,
        /// Only a finding of a delivery about one message has it.
        handling: Option<Box<Handling>>,
    },
}

/// A broken invariant without its subject, which the caller adds with `on` or `on_partition`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub checker: Checker,
    /// The offset of the offending record, if there is one.
    pub offset: Option<i64>,
    /// The record, node or client concerned.
    pub detail: Detail,
    /// A description of at most five sentences that names the message, offset, epoch and nodes.
    pub text: String,
}

/// A broken invariant that a checker has detected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub checker: Checker,
    pub subject: Subject,
    /// The offset of the offending record, if there is one.
    pub offset: Option<i64>,
    /// The record, node or client concerned.
    pub detail: Detail,
    pub cause: Cause,
    /// A human-readable description.
    pub text: String,
}

impl Observation {
    /// Creates an observation that is not tied to a single record.
    pub fn new(checker: Checker, text: String) -> Observation {
        Observation { checker, offset: None, detail: Detail::None, text }
    }

    /// Creates an observation about the record at `offset`.
    pub fn at(checker: Checker, offset: i64, text: String) -> Observation {
        Observation { checker, offset: Some(offset), detail: Detail::None, text }
    }

    /// Adds the facts that identify the record, node or client.
    pub fn with(self, detail: Detail) -> Observation {
        Observation { detail, ..self }
    }

    /// Turns the observation into a violation on `subject`.
    pub fn on(self, subject: Subject) -> Violation {
        let Observation { checker, offset, detail, text } = self;
        Violation { checker, subject, offset, detail, cause: Cause::Unknown, text }
    }

    /// Turns the observation into a violation on a partition.
    pub fn on_partition(self, topic: &str, partition: i32) -> Violation {
        self.on(Subject::Partition(topic.to_owned(), partition))
    }
}

impl Violation {
    /// Returns the partition that is the subject, or that has broken an invariant of the scenario.
    pub fn partition(&self) -> Option<TopicPartition> {
        match (&self.subject, &self.detail) {
            (Subject::Partition(topic, index), _) => Some(TopicPartition::new(topic.as_str(), *index)),
            (_, Detail::Partition(partition)) => Some(partition.clone()),
            _ => None,
        }
    }

    /// Marks the violation as exempt.
    pub(crate) fn allowed_by(self, kind: ExemptionKind) -> Violation {
        Violation { cause: Cause::Allowed(kind), ..self }
    }
}
