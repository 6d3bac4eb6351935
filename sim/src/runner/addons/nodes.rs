//! The seam for nodes that are not Highwater's.

use std::borrow::Cow;
use std::fmt::Debug;

use account::logged_errors::LoggedErrors;
use scenario::diagnostic::Diagnostic;
use scenario::{Scenario, Topic};
use world::{ObservedNodes, SimTime, World};

use super::AddonError;
use crate::runner::environment::capabilities::Support;

/// Supplies the nodes of a simulated run, and knows their limits. Times in its texts count from `origin`.
pub trait NodeAddon: Debug + Send + Sync {
    /// Returns what the world needs to run the nodes, and to derive their events.
    fn nodes(&self) -> &ObservedNodes;

    /// Returns the capabilities of the simulator with these nodes, unless it has all of them.
    fn support(&self) -> Option<Support>;

    /// Refuses what the nodes cannot do. The diagnostic points into `text`, the content of the scenario's file.
    fn check(&self, scenario: &Scenario, text: &str) -> Result<(), Diagnostic>;

    /// Returns the declared topics of the selected cluster, as the nodes need them.
    fn topics<'a>(&self, scenario: &'a Scenario) -> Cow<'a, [Topic]>;

    /// Describes a node that has ended, for a run whose cluster is not ready yet.
    fn failed_start(&self, world: &World) -> Option<AddonError>;

    fn remarks(&self, world: &World, scenario: &Scenario, origin: SimTime) -> NodeRemarks;

    /// Returns the name and the log of each node.
    fn logs(&self, world: &World, scenario: &Scenario, origin: SimTime) -> Vec<(String, String)>;

    /// Returns the sentence that limits a verdict on many runs. `later_versions` are the other releases on which steps have
    /// started nodes.
    fn scope_note(&self, later_versions: &[String]) -> Option<String>;
}

/// What the nodes add to the report of a run.
#[derive(Debug, Default)]
pub struct NodeRemarks {
    pub warnings: Vec<String>,
    pub errors: Vec<LoggedErrors>,
}
