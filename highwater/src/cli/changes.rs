//! Command-line options that modify a scenario before it runs.

use clap::Args;
use scenario::{Scenario, ScenarioFile};

use super::out;
use super::programs::Permission;
use crate::{Error, source};

/// What `--fail-on-loss` stands for. As an override, it reaches records, films and shrunk files like any other.
const FAIL_ON_LOSS: &str = "/finally/fail_on_loss=true";

/// Options of all commands that run a scenario.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    #[arg(long = "set", value_name = "KEY=VALUE", help = SET_HELP)]
    pub overrides: Vec<String>,
    /// Fail a run that loses an acknowledged message, even if Kafka or the scenario allows the loss (exits with 3)
    #[arg(long)]
    pub fail_on_loss: bool,
    /// Enable a known bug (see docs/mutants.md); may be repeated
    #[arg(long = "mutant", value_name = "NAME")]
    pub mutants: Vec<String>,
    #[command(flatten)]
    pub programs: Permission,
}

/// The help of `--set`, in every command that runs the clients of a scenario.
pub const SET_HELP: &str = "Change a setting of all nodes (num.partitions=3), of all declared topics (retention.ms=1000) or \
    of all clients (acks=all), or the value at a JSON pointer into the scenario (/topics/0/partitions=3); may be repeated. \
    As in Kafka, the settings of a topic win over those of nodes";

impl Changes {
    /// Applies a variant, the overrides in `set`, and the options other than `--set`. Also returns all of those options
    /// as overrides.
    pub fn apply(
        &self,
        file: &ScenarioFile,
        variant: Option<&str>,
        set: &[String],
    ) -> Result<(Scenario, Vec<String>), Error> {
        source::apply(file, variant, &self.with_loss_rule(set), &self.mutants)
    }

    /// Returns `set`, followed by the override of `--fail-on-loss` if that was given.
    pub fn with_loss_rule(&self, set: &[String]) -> Vec<String> {
        set.iter().cloned().chain(self.fail_on_loss.then(|| FAIL_ON_LOSS.to_owned())).collect()
    }

    /// Returns `--fail-on-loss` with a leading space, if it was given.
    pub fn loss_flag(&self) -> &'static str {
        if self.fail_on_loss { " --fail-on-loss" } else { "" }
    }

    /// Returns the options with which `highwater run` gets `scenario`, each with a leading space.
    pub fn arguments(&self, scenario: &Scenario, variant: Option<&str>) -> String {
        let options = source::arguments(scenario, variant, &self.overrides, &self.mutants);
        format!("{options}{}{}", self.loss_flag(), scenario.allow_flag())
    }
}

/// Prints the warnings about `--set`, for a command that does not print the report of a run.
pub fn warn_of_overrides(scenario: &Scenario) {
    scenario.override_warnings.iter().for_each(|text| out::eprintln(&format!("warning: {text}")));
}

/// Prints a note if the scenario has invariants, for a command that does not check them.
pub fn note_unchecked_invariants(command: &str, scenario: &Scenario) {
    if !scenario.invariants.is_empty() {
        out::eprintln(&format!(
            "note: `{command}` does not check the scenario's invariants; `run` and `sweep` do"
        ));
    }
}
