//! What a scenario needs to become a what-if: the file from which to build it again, and the expectations to set aside.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::syntax::schema::{Field, Schema, opt};
use crate::{Duration, Scenario, Step};

pub(crate) const KEY: Field = opt(
    "what_if",
    Schema::Bool,
    "If true, the scenario is a [what-if](../output.md#what-if): a changed copy whose expectations describe the original. \
     They do not fail the run, but invariants still do. Default: `false`.",
);

/// The expectations that describe the original run of a what-if, and so do not fail it, and the faults to repeat.
#[derive(Clone, Debug, PartialEq)]
pub struct SetAside {
    /// The path of each such step, with the longest time that it may wait. `None` stands for all steps, unhurried.
    pub steps: Option<BTreeMap<Vec<usize>, Duration>>,
    /// `None` stands for all.
    pub final_checks: Option<Vec<account::FinalCheck>>,
    /// Whether the violations that `finally.violations` requires may be missing.
    pub required_violations: bool,
    /// Whether a list in `finally.violations` tolerates other violations that Kafka allows.
    pub exact_violations: bool,
    /// One for each `chaos` step that the original run has completed, in order. `None` if no original run is known.
    pub chaos: Option<Vec<DrawnChaos>>,
}

/// A `chaos` step of the original run, and the steps that it executed there.
#[derive(Clone, Debug, PartialEq)]
pub struct DrawnChaos {
    pub step: Step,
    pub schedule: Vec<account::ScheduledStep>,
}

impl SetAside {
    pub const ALL: SetAside = SetAside {
        steps: None,
        final_checks: None,
        required_violations: true,
        exact_violations: true,
        chaos: None,
    };
}

/// The file, the variant and the overrides from which a scenario was built. `changes` are further overrides.
pub(crate) trait Rebuild: Send + Sync {
    fn scenario(&self, changes: &[String]) -> Result<Scenario, String>;
    fn json(&self, changes: &[String]) -> Option<serde_json::Value>;
    fn document(&self) -> Option<serde_json::Value>;
    fn with_text(&self, text: String) -> Result<Scenario, String>;
}

/// Builds a scenario again with changes. It is no part of the scenario's meaning, so all sources are equal.
#[derive(Clone, Default)]
pub struct ScenarioSource(pub(crate) Option<Arc<dyn Rebuild>>);

impl PartialEq for ScenarioSource {
    fn eq(&self, _: &ScenarioSource) -> bool {
        true
    }
}

impl fmt::Debug for ScenarioSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScenarioSource")
    }
}

impl Scenario {
    /// Builds the scenario from its file again, with the arguments of `--what-if` after its own overrides. It keeps what
    /// the caller has supplied: programs, nodes and functions. An error is rendered for the user.
    pub fn with_changes(&self, changes: &[String]) -> Result<Scenario, String> {
        self.rebuilt(|source| source.scenario(changes))
    }

    /// Like [`with_changes`](Self::with_changes), but with another text in place of the file's.
    pub fn with_text(&self, text: String) -> Result<Scenario, String> {
        self.rebuilt(|source| source.with_text(text))
    }

    /// Returns the JSON of a file that needs no variant and no override to be this scenario.
    pub fn document(&self) -> Option<serde_json::Value> {
        self.source.0.as_ref()?.document()
    }

    fn rebuilt(
        &self,
        build: impl FnOnce(&dyn Rebuild) -> Result<Scenario, String>,
    ) -> Result<Scenario, String> {
        let source = self.source.0.as_deref().ok_or("error: this scenario has no file to change")?;
        Ok(Scenario { functions: self.functions.clone(), ..build(source)? })
    }

    /// Returns the JSON into which the pointer of a further change would lead, or `None` if `changes` do not fit it.
    pub fn json_with_changes(&self, changes: &[String]) -> Option<serde_json::Value> {
        self.source.0.as_ref()?.json(changes)
    }
}
