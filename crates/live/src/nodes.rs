//! What a world of real nodes can do.

use std::path::Path;
use std::sync::Arc;

use server::network::Network;

/// Where a node's process stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// It was ended.
    Down,
    /// It ended by itself. In words, why.
    Halted(String),
    /// The node stopped on an assertion, with this message.
    Crashed(String),
    /// It stands still.
    Paused,
    /// It runs. Whether it serves, the cluster knows.
    Up,
}

/// The nodes of a scenario's cluster, as processes that can be broken. Names are the scenario's.
pub(crate) trait Nodes: Send + Sync {
    /// Starts one that does not run, and waits for nothing.
    fn start(&self, name: &str) -> Result<(), String>;
    /// kill -9.
    fn kill(&self, name: &str) -> Result<(), String>;
    /// SIGTERM, and waits until it has ended.
    fn stop(&self, name: &str) -> Result<(), String>;
    /// SIGSTOP.
    fn pause(&self, name: &str) -> Result<(), String>;
    /// SIGCONT.
    fn resume(&self, name: &str) -> Result<(), String>;
    /// Where its process stands.
    fn state(&self, name: &str) -> State;
    /// Whether one that was started has come so far that only the cluster decides when it serves.
    fn has_begun(&self, name: &str) -> bool;
    /// The ways to them.
    fn network(&self) -> &Arc<Network>;
    /// The directory that holds a directory for each node, in which its disk is.
    fn dir(&self) -> &Path;
    /// Whether they tell themselves what happens in them.
    fn speak(&self) -> bool;
    /// What they are, for the report.
    fn about(&self) -> String;
}
