//! The options that choose what a command with a verdict prints and writes, and `HIGHWATER_VERBOSE`.

use reports::terminal::Verbosity;

use crate::cli::ci::CiArgs;

pub const HEADING: &str = "Reports";

/// `--html` follows these in each command, since it names a file for one run and a directory for many.
#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(skip)]
pub struct ReportArgs {
    /// Print only a JSON document
    #[arg(long, conflicts_with_all = ["verbose", "quiet"])]
    pub json: bool,
    #[command(flatten)]
    pub verbosity: VerbosityArgs,
    #[command(flatten)]
    pub ci: CiArgs,
}

/// The options that choose how much a command prints.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
pub struct VerbosityArgs {
    /// Print all details; HIGHWATER_VERBOSE=1 does the same
    #[arg(long, short, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Print only the verdict
    #[arg(long, short)]
    pub quiet: bool,
}

impl VerbosityArgs {
    /// Returns the chosen level. An option takes precedence over the environment.
    pub fn level(self) -> Verbosity {
        let is_on = |value: std::ffi::OsString| {
            !["", "0", "false", "no", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
        };
        if self.quiet {
            Verbosity::Quiet
        } else if self.verbose || std::env::var_os("HIGHWATER_VERBOSE").is_some_and(is_on) {
            Verbosity::Verbose
        } else {
            Verbosity::Normal
        }
    }
}
