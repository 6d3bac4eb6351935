//! Command-line options that modify a scenario before it runs.

use clap::Args;
use scenario::text::quote_argument;
use scenario::{Scenario, ScenarioFile};

use crate::cli::input::Input;
use crate::cli::out;
use crate::cli::programs::Permission;
use crate::{Error, source};

/// What `--fail-on-loss` stands for. As an override, it reaches records, films and shrunk files like any other.
const FAIL_ON_LOSS: &str = "/finally/fail_on_loss=true";

/// The options that change what is simulated.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Changes")]
#[group(skip)]
pub struct Edits {
    /// Use this variant of the scenario; `none` is the scenario without a variant
    #[arg(long)]
    pub variant: Option<String>,
    /// Change a setting (acks=all) or the value at a JSON pointer (/topics/0/partitions=3); may be repeated
    ///
    /// A setting changes wherever the scenario has it, on nodes, topics and clients, and under each of its names. A JSON
    /// pointer changes only that place. A change that can have no effect is an error.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub overrides: Vec<String>,
    /// Enable a known bug (see docs/reference/mutants.md); may be repeated
    #[arg(long = "mutant", value_name = "NAME")]
    pub mutants: Vec<String>,
}

/// [`Edits`], and the options of a command that runs the scenario's own clients to a verdict.
#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
pub struct Changes {
    #[command(flatten)]
    pub edits: Edits,
    /// Fail a run that loses an acknowledged message, even if the scenario allows or expects the loss (exits with 3)
    #[arg(long)]
    pub fail_on_loss: bool,
    #[command(flatten)]
    pub programs: Permission,
}

impl Edits {
    pub fn is_empty(&self) -> bool {
        self.variant.is_none() && self.overrides.is_empty() && self.mutants.is_empty()
    }

    /// Applies the changes of a record, and then these. Also returns all but the variant as overrides.
    pub fn apply_to(&self, input: &Input) -> Result<(Scenario, Vec<String>), String> {
        let variant = input.variant(self.variant.as_deref());
        source::apply(&input.file, variant, &input.overrides(&self.overrides), &self.mutants)
            .map_err(|error| error.message)
    }

    /// Returns the options as they were given, each with a leading space, and without the secrets of `scenario`.
    pub fn arguments(&self, scenario: &Scenario) -> String {
        source::arguments(scenario, self.variant.as_deref(), &self.overrides, &self.mutants)
    }

    /// Like [`Edits::arguments`], for `--mutant` alone.
    pub fn mutant_arguments(&self) -> String {
        self.mutants.iter().map(|name| format!(" --mutant {}", quote_argument(name))).collect()
    }
}

impl Changes {
    /// Like [`Edits::apply_to`], with `--fail-on-loss`.
    pub fn apply_to(&self, input: &Input) -> Result<(Scenario, Vec<String>), String> {
        Edits { overrides: self.with_loss_rule(&self.edits.overrides), ..self.edits.clone() }.apply_to(input)
    }

    /// Applies a variant, the overrides in `set`, and the options other than `--set`. Also returns all of those options
    /// as overrides.
    pub fn apply(
        &self,
        file: &ScenarioFile,
        variant: Option<&str>,
        set: &[String],
    ) -> Result<(Scenario, Vec<String>), Error> {
        source::apply(file, variant, &self.with_loss_rule(set), &self.edits.mutants)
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
    pub fn arguments(&self, scenario: &Scenario) -> String {
        let options = self.edits.arguments(scenario);
        format!("{options}{}{}", self.loss_flag(), scenario.allow_flag(self.programs.allow_programs))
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
