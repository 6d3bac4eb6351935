//! The interface that Highwater's and Apache Kafka's nodes have in common.

use std::path::Path;
use std::sync::Arc;

use server::network::Network;
use sim::runner::environment::EnvironmentError;

use crate::NodeKind;

/// The state of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NodeState {
    /// Killed or stopped.
    Down,
    /// Alive, and known not to be serving yet.
    Starting,
    /// Alive. A broker may be fenced.
    Up,
    /// Alive, and known to be shutting down.
    Stopping,
    Paused,
    /// Ended by itself, for this reason.
    Halted(String),
    /// Ended on a failed assertion, with this message.
    Crashed(String),
}

/// The nodes of a scenario's cluster, by the names that the scenario gives them.
pub(crate) trait Nodes: Send + Sync {
    fn kind(&self) -> NodeKind;
    /// Returns the implementation and its version, for the report.
    fn description(&self) -> String;
    /// Starts a node, without waiting until it serves.
    fn start(&self, name: &str) -> Result<(), EnvironmentError>;
    /// Sends SIGKILL and waits for the end.
    fn kill(&self, name: &str) -> Result<(), EnvironmentError>;
    /// Kills a node and discards all writes that it had not synced.
    fn power_off(&self, name: &str) -> Result<(), EnvironmentError>;
    /// Sends SIGTERM and waits for the end.
    fn stop(&self, name: &str) -> Result<(), EnvironmentError>;
    fn pause(&self, name: &str) -> Result<(), EnvironmentError>;
    fn resume(&self, name: &str) -> Result<(), EnvironmentError>;
    fn state(&self, name: &str) -> NodeState;
    /// Returns whether a node was started and its runtime is still loading it.
    fn is_launching(&self, name: &str) -> bool;
    fn network(&self) -> &Arc<Network>;
    /// Returns the directory that has each node's disk as a subdirectory of the node's name.
    fn dir(&self) -> &Path;
}
