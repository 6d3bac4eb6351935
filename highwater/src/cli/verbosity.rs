//! `--verbose`, `--quiet` and `HIGHWATER_VERBOSE`.

use reports::terminal::Verbosity;

/// The options that choose how much a command prints. Its `--json` conflicts with both.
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
