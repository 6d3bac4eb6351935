//! Command-line options that modify a scenario before it runs.

use clap::Args;

use super::programs::Permission;

/// Options of all commands that run a scenario.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    /// Override a value in the scenario, such as /topics/0/config/min.insync.replicas=1
    #[arg(long = "set", value_name = "POINTER=VALUE")]
    pub overrides: Vec<String>,
    /// Enable a known bug (see docs/mutants.md); may be repeated
    #[arg(long = "mutant", value_name = "NAME")]
    pub mutants: Vec<String>,
    #[command(flatten)]
    pub programs: Permission,
}
