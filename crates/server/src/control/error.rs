//! Why a command of `highwater ctl` fails, on both sides of the socket.

use std::io;

use super::VERBS;
use crate::NodeError;

const SLOW_USAGE: &str =
    "slow needs at least one node and a delay, for example: slow broker-1 broker-2 200ms";

/// Why a request to a running cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The directory of socket files cannot be used.
    #[error(transparent)]
    SocketDir(io::Error),
    /// No cluster of this user has this first port.
    #[error("no cluster of this user is running on port {0}: start one with `highwater up`")]
    NoCluster(u16),
    /// The connection broke.
    #[error("the cluster closed the connection before responding: {0}")]
    Connection(io::Error),
    /// The connection was closed without a response.
    #[error("the cluster closed the connection before responding")]
    NoResponse,
    /// The cluster refused the command with this message.
    #[error("{0}")]
    Refused(String),
}

/// Why a cluster refuses a command.
#[derive(Debug, thiserror::Error)]
pub(super) enum CommandError {
    #[error("no command given")]
    Empty,
    #[error("unknown command {0:?}; the commands are {verbs}", verbs = VERBS.join(", "))]
    UnknownVerb(String),
    #[error("{0} needs at least one node, for example: {0} broker-1")]
    NoNode(String),
    #[error("cut needs at least one node, for example: cut broker-1 broker-2")]
    CutUsage,
    #[error("{SLOW_USAGE}")]
    SlowUsage,
    #[error("{0:?} is not a valid delay; {SLOW_USAGE}")]
    InvalidDelay(String),
    #[error(transparent)]
    Node(#[from] NodeError),
}
