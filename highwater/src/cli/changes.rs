//! Command-line options that modify a scenario before it runs.

use clap::Args;

use super::programs::Permission;

/// Options of all commands that run a scenario.
#[derive(Args, Clone, Debug, Default)]
pub struct Changes {
    #[arg(long = "set", value_name = "KEY=VALUE", help = SET_HELP)]
    pub overrides: Vec<String>,
    /// Enable a known bug (see docs/mutants.md); may be repeated
    #[arg(long = "mutant", value_name = "NAME")]
    pub mutants: Vec<String>,
    #[command(flatten)]
    pub programs: Permission,
}

/// The help of `--set`, in every command that has it.
pub const SET_HELP: &str = "Change a setting of all nodes (num.partitions=3), or the value at a JSON pointer into the \
    scenario (/topics/0/partitions=3); may be repeated. As in Kafka, the settings of a topic win over those of nodes";
