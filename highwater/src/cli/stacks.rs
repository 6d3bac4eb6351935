//! `--stacks-at`: shows what the programs of a run were doing at a given time.

use clap::Args;
use scenario::{Duration, Scenario};
use sim::runner::{Outcome, Setup};

#[derive(Args, Clone, Copy, Debug)]
pub struct StacksArgs {
    /// Show the threads and stacks of each program at this time of the run, such as 12.5s
    ///
    /// The stacks come from a second run of the same seed, so they do not change the verdict.
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "quiet")]
    stacks_at: Option<Duration>,
}

impl StacksArgs {
    /// Fails if stacks are asked for, and no client can have any.
    pub fn check(self, scenario: &Scenario) -> Result<(), String> {
        if self.stacks_at.is_some() && !scenario.programs().any(|(_, program)| program.has_own_command()) {
            return Err(
                "error: --stacks-at needs a scenario with a client of the kind \"program\"".to_owned()
            );
        }
        Ok(())
    }

    pub fn add(self, scenario: &Scenario, setup: &Setup, outcome: &mut Outcome) -> Result<(), String> {
        let Some(at) = self.stacks_at else { return Ok(()) };
        search::stacks::add_at(scenario, setup, outcome, at).map_err(|error| format!("error: {error}"))
    }
}

fn parse_time(text: &str) -> Result<Duration, String> {
    scenario::units::duration(text).ok_or_else(|| "expected a time of the run such as 12.5s".to_owned())
}
