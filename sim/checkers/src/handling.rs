//! What a program did with the message of a finding, step by step. Films store the actions under these names.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::TopicPartition;
use world::SimTime;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handling {
    /// The name of the input, or the id that a producer has stated.
    pub message: Option<String>,
    /// The partition of the input. For a program without inputs, that of its record.
    pub partition: TopicPartition,
    /// The offset of the input.
    pub offset: Option<i64>,
    /// Whether the input lacks a result, and has others.
    pub is_partial: bool,
    /// In order, each with its instance. Of many repetitions, only the first and the last are listed.
    pub steps: Vec<(SimTime, Arc<str>, Action)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Action {
    /// A rebalance has assigned the input's partition to the instance.
    Assigned,
    Fetched,
    /// An HTTP client has sent the input to the instance.
    Requested,
    Answered {
        status: u16,
    },
    /// The instance began to fetch at this offset, beyond the input.
    Skipped {
        to: i64,
    },
    Sent {
        acks: i16,
    },
    Refused {
        error: String,
    },
    /// `lost` is true if the final read did not find the record, and no abort explains that.
    Acknowledged {
        topic: String,
        partition: i32,
        offset: i64,
        lost: bool,
    },
    /// The partition has lost an acknowledged record. Only a story adds this step, since it takes the logs to date it.
    Lost,
    Printed,
    /// The instance printed `highwater: sent ID`.
    Stated,
    /// The result of this later input was sent or printed.
    Overtaken {
        by: String,
    },
    TransactionCommitted,
    TransactionAborted,
    Committed {
        offset: i64,
    },
    /// A commit is not known to have taken effect.
    CommitFailed {
        offset: i64,
        error: Option<String>,
    },
    /// The instance has acknowledged the input to its share group.
    ShareAcknowledged {
        how: AcknowledgeType,
        confirmed: bool,
    },
    AskedToStop,
    Killed,
    Exited {
        code: i32,
    },
    /// The process of the step is a stub, which answered a request for the message with success.
    Called,
    /// The process of the step is a dependency, whose fault began.
    Dependency {
        fault: DependencyFault,
    },
    /// An action that a later build has added.
    #[serde(other)]
    Other,
}

/// The acknowledgement type with which a share consumer ends a delivery (KIP-932).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AcknowledgeType {
    /// The client has found no record at the offset.
    Gap,
    Accept,
    /// The only type after which Kafka delivers the record again.
    Release,
    Reject,
}

impl AcknowledgeType {
    pub fn past_tense(self) -> &'static str {
        match self {
            AcknowledgeType::Gap => "skipped",
            AcknowledgeType::Accept => "accepted",
            AcknowledgeType::Release => "released",
            AcknowledgeType::Reject => "rejected",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DependencyFault {
    Down,
    Paused,
    CutOff,
    CommitResponseLost,
    ResponseLost,
    RequestLost,
    /// An intercept answered an HTTP request with this status.
    Status(u16),
    /// A request will never get a response, and its client has not closed the connection.
    Hung,
    /// An intercept made a statement fail in PostgreSQL.
    StatementFailed,
}
