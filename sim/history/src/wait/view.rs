//! The parts of a run that an inspection reads, besides the world.

use checkers::suite::Checkers;
use scenario::{ClusterId, Scenario};
use world::{ProcId, World};

use crate::ClusterState;
use crate::run::RunHistory;

/// A read-only view of a run in progress.
pub trait RunView {
    fn cluster_count(&self) -> u8;
    /// Returns the cluster of a node, or the one that a client or a command uses now.
    fn cluster_of(&self, proc: ProcId) -> ClusterId;
    /// Returns the scenario, seen from a cluster.
    fn scenario_of(&self, cluster: ClusterId) -> &Scenario;
    fn state_of(&self, cluster: ClusterId) -> &ClusterState;
    fn checkers_of(&self, cluster: ClusterId) -> &Checkers;
    /// Returns whether a process is down and will be started again.
    fn restart_is_pending(&self, process: &str) -> bool;
}

/// Everything that one sample reads.
#[derive(Clone, Copy)]
pub(crate) struct Sources<'a> {
    pub run: &'a dyn RunView,
    pub world: &'a World,
    pub history: &'a RunHistory,
}
