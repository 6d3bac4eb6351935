//! The seams through which the caller of a run plugs in what the simulator lacks.
//!
//! - A [`ClientAddon`] runs the clients of the kinds that execute foreign code: users' programs, databases and stubs. It
//!   acts on the run through a [`Stage`], and its [`Follower`](crate::observer::follower::Follower) gets the events.
//! - A [`NodeAddon`] replaces the nodes, as Apache Kafka does.
//!
//! The processes of both are [guests](guest::Guest) of the world. An add-on may add failures, findings and warnings. It
//! gets the runner only to read, so it cannot remove or excuse any.

mod clients;
mod nodes;
mod stage;

use std::path::Path;
use std::sync::Arc;

use scenario::diagnostic::Diagnostic;
use scenario::program::ProgramsNotAllowed;
use scenario::{Checker, Implementation, LoadError, Scenario, ScenarioFile};
use world::ObservedNodes;
use world::program::ProgramHost;
use world::program::node::Distribution;

use super::CustomInvariant;
use super::steps::release;
pub use clients::{AddonRecords, ClientAddon, ClientReports, DumpedProcess, Moment, Phase, ReactionMemo};
pub use nodes::{NodeAddon, NodeRemarks};
pub use stage::{Probe, Stage, Task};

/// The reason why an add-on cannot make a run on this machine. Its type belongs to the add-on.
pub type AddonError = Box<dyn std::error::Error + Send + Sync>;

/// All that a run gets besides its scenario and its seed, and that each rerun needs too. With the default, a run
/// executes and downloads nothing.
#[derive(Clone, Debug, Default)]
pub struct Addons {
    /// The user's permission to execute commands. Without it, a scenario that has any is refused.
    pub host: Option<Arc<ProgramHost>>,
    /// Must be set if `host` is, or if the scenario has functions.
    pub clients: Option<Arc<dyn ClientAddon>>,
    /// `None` for Highwater's own nodes.
    pub nodes: Option<Arc<dyn NodeAddon>>,
    /// Invariants besides those of the scenario.
    pub invariants: Vec<CustomInvariant>,
}

impl Addons {
    /// Returns the nodes, if they are seen only from outside.
    pub fn observed_nodes(&self) -> Option<&ObservedNodes> {
        self.nodes.as_deref().map(NodeAddon::nodes)
    }

    /// Returns the release of Apache Kafka on which the nodes begin, unless they are Highwater's.
    pub fn distribution(&self) -> Option<&Arc<dyn Distribution>> {
        self.observed_nodes()?.distribution.as_ref()
    }

    /// Returns the checkers that cannot judge the nodes.
    pub fn skipped_checkers(&self) -> &'static [Checker] {
        if self.nodes.is_some() { &Checker::NEED_INNER_STATE } else { &[] }
    }

    /// See [`Scenario::check_programs_allowed`].
    pub fn check_allowed(&self, scenario: &Scenario) -> Result<(), ProgramsNotAllowed> {
        scenario.check_programs_allowed(self.host.as_deref())
    }

    /// See [`Scenario::allow_flag`].
    pub fn allow_flag(&self, scenario: &Scenario) -> &'static str {
        scenario.allow_flag(self.host.is_some())
    }

    /// Checks that the nodes support a scenario. The diagnostic points into `text`, the content of its file.
    pub fn check_nodes(&self, scenario: &Scenario, text: &str) -> Result<(), Diagnostic> {
        release::check(self.observed_nodes(), &scenario.steps).map_err(|missing| missing.diagnostic(text))?;
        self.nodes.as_ref().map_or(Ok(()), |nodes| nodes.check(scenario, text))
    }

    /// See [`NodeAddon::scope_note`].
    pub fn scope_note(&self, later_versions: &[String]) -> Option<String> {
        self.nodes.as_ref()?.scope_note(later_versions)
    }

    /// Returns a file whose scenarios keep the user's variables out of all output.
    pub fn with_secrets(&self, file: ScenarioFile) -> ScenarioFile {
        match &self.host {
            Some(host) => file.hiding(host.values()),
            None => file,
        }
    }

    /// Like [`scenario::parse_generated`], for a file that runs with these add-ons.
    pub fn parse_generated(&self, path: &Path, text: String) -> Result<ScenarioFile, LoadError> {
        let implementation = if self.nodes.is_some() { Implementation::Kafka } else { Implementation::Core };
        scenario::parse_generated_for(path, text, implementation).map(|file| self.with_secrets(file))
    }

    /// Returns the scenario of a generated file, if the nodes support it.
    pub fn checked_scenario(&self, file: &ScenarioFile) -> Result<Scenario, LoadError> {
        let scenario = file.variant(None)?;
        self.check_nodes(&scenario, &file.text).map_err(|problem| file.invalid(problem))?;
        Ok(scenario)
    }
}
