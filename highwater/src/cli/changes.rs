//! What a command line changes in a scenario before it runs.

use clap::Args;

/// Options of all commands that run a scenario.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    /// Put another value somewhere in the scenario: /topics/0/config/min.insync.replicas=1
    #[arg(long = "set", value_name = "POINTER=VALUE")]
    pub overrides: Vec<String>,
    /// Switch on a known bug (docs/mutants.md lists them); may be given several times
    #[arg(long = "mutant", value_name = "NAME")]
    pub mutants: Vec<String>,
}
