//! `--what-if`, `--without` and `--other-latencies`, with which `highwater run` compares a changed run with its original.

use std::sync::Arc;

use account::{RunReport, Verdict, WhatIfReport};
use scenario::Scenario;
use search::what_if::WhatIf;
use search::{ExperimentRequest, OtherLatencies};
use sim::runner::experiment::Experiment;
use sim::runner::handle::Handle;
use sim::runner::{self, Addons, Outcome, Setup};

use super::{INTERRUPTED, USAGE, wait};

/// An exit code and its message.
type Refusal = (u8, String);

/// The options that ask "what if".
#[derive(clap::Args, Debug)]
#[group(conflicts_with_all = ["record", "live"])]
pub struct WhatIfArgs {
    /// Compare the run with one that has this change, such as acks=all; may be repeated
    ///
    /// It takes what --set takes. The expectations that the original run has met are set aside, and the invariants are
    /// kept. The report, the files and the exit code are those of the changed run.
    #[arg(long, value_name = "KEY=VALUE")]
    what_if: Vec<String>,
    /// Leave out these steps, such as 3,5, as the reruns of a proof do; the others keep their times
    ///
    /// 3.1#2 is a step in the second round of a repeat, and 3/2 the second part of a roll or of chaos. 3..9 stands
    /// for all faults from step 3 to step 9. Of a start with new settings, only the settings are left out.
    #[arg(long, value_name = "STEPS", value_delimiter = ',', conflicts_with = "verify_remedy")]
    without: Vec<String>,
    /// Draw the latencies of all links anew from a step on, such as 3:1 for the first other draw from step 3
    #[arg(long, value_name = "STEP:DRAW", conflicts_with = "verify_remedy")]
    other_latencies: Option<OtherLatencies>,
}

/// The run with which a what-if is compared.
pub struct OriginalRun {
    report: RunReport,
    what_if: WhatIf,
    /// The steps that the what-if leaves out.
    pub experiment: Option<Experiment>,
}

impl WhatIfArgs {
    pub fn is_given(&self) -> bool {
        !self.what_if.is_empty() || self.names_steps()
    }

    fn names_steps(&self) -> bool {
        !self.without.is_empty() || self.other_latencies.is_some()
    }

    pub fn changes(&self) -> WhatIf {
        WhatIf { changes: self.what_if.clone() }
    }

    fn request(&self) -> ExperimentRequest {
        ExperimentRequest { without: self.without.clone(), other_latencies: self.other_latencies.clone() }
    }

    /// Returns the overrides that the changed run has after those of the original.
    pub fn overrides(&self) -> Vec<String> {
        self.what_if.clone()
    }

    /// Refuses the names of steps for a random seed, since a seed decides which steps chaos takes.
    pub fn check_seed(&self, seed: Option<u64>) -> Result<(), String> {
        if seed.is_some() || !self.names_steps() {
            return Ok(());
        }
        let help = "add --seed with the seed of that run";
        Err(format!("error: --without and --other-latencies name the steps of one run\n  = help: {help}"))
    }

    /// Returns the scenario with the changes of `--what-if`, if there are any, to be checked before anything runs.
    pub fn preview(&self, scenario: &Scenario, seed: u64) -> Result<Option<Scenario>, String> {
        let changed = (!self.what_if.is_empty()).then(|| self.changes().apply(scenario, seed));
        let changed = changed.transpose().map_err(|message| {
            let better =
                self.what_if.iter().find_map(|change| crate::source::not_a_setting("--what-if", change));
            better.map_or(message, |error| error.message)
        })?;

        let is_same = |changed: &&Scenario| scenario.drawn(seed).is_ok_and(|it| is_same_draw(&it, changed));
        match changed.as_ref().filter(is_same) {
            Some(same) => Err(format!(
                "error:{}: it can have no effect: the scenario has that value already\n  \
                 = help: give another value, or leave the option out",
                self.changes().arguments(same)
            )),
            None => Ok(changed),
        }
    }

    /// Returns the options as a command line has them, each after a space, and without the passwords of `changed`.
    pub fn arguments(&self, changed: &Scenario) -> String {
        self.changes().arguments(changed) + &self.request().arguments()
    }

    /// If a what-if is asked for, runs `scenario` and then replaces it by the changed one.
    pub fn run_original(
        &self,
        scenario: &mut Scenario,
        addons: &Addons,
        seed: u64,
        handle: &Arc<Handle>,
        is_quiet: bool,
    ) -> Result<Option<OriginalRun>, Refusal> {
        if !self.is_given() {
            return Ok(None);
        }
        let options = Setup::new(seed, addons).stoppable(handle);
        let run = |scenario: &Scenario| -> Result<Outcome, Refusal> {
            let outcome =
                wait::for_run(handle, is_quiet, || runner::run(scenario, &options)).map_err(invalid)?;
            match outcome.report.verdict {
                Verdict::Interrupted => Err((INTERRUPTED, String::new())),
                _ => Ok(outcome),
            }
        };
        let Outcome { report, mut steps, .. } = run(scenario)?;

        let what_if = self.changes();
        if !what_if.changes.is_empty() {
            let drawn = runner::drawn(scenario, &options).map_err(invalid)?;
            *scenario = what_if.scenario(&drawn, &report).map_err(|message| (USAGE, message))?;
            // The proofs in the report of a what-if leave out the steps of the changed run.
            if self.names_steps() {
                steps = run(scenario)?.steps;
            }
        }

        let experiment = self.names_steps().then(|| self.request().experiment(steps));
        Ok(Some(OriginalRun { report, what_if, experiment: experiment.transpose().map_err(invalid)? }))
    }
}

/// A change that pins what the seed has drawn takes the value out of `swarm`, but leaves this seed's run as it is.
fn is_same_draw(original: &Scenario, changed: &Scenario) -> bool {
    let plain = |it: &Scenario| Scenario { drawn: Vec::new(), source: Default::default(), ..it.clone() };
    plain(original).is_same_run(&plain(changed))
}

fn invalid(error: impl std::fmt::Display) -> Refusal {
    (USAGE, format!("error: {error}"))
}

impl OriginalRun {
    /// Returns both outcomes, unless the changed run has none.
    pub fn beside(&self, scenario: &Scenario, changed: &RunReport) -> Option<WhatIfReport> {
        let compare = || search::comparison::side_by_side(&self.what_if, scenario, &self.report, changed);
        (changed.verdict != Verdict::Interrupted).then(compare).map(WhatIfReport::Compared)
    }
}

/// Offers the command with `--what-if` for each `--set`, if a scenario with expectations has failed.
pub fn offer(command: Option<&String>, scenario: &Scenario, report: &RunReport) -> Option<WhatIfReport> {
    let command = command.filter(|_| scenario.what_if.is_none())?;
    let has_failed = matches!(report.verdict, Verdict::Expectation | Verdict::Violation | Verdict::Liveness);
    let has_expectations = report.lacks_violation()
        || !scenario.finally.expect.is_empty()
        || report.steps.iter().any(|step| step.verb.is_check());
    (has_failed && has_expectations).then(|| WhatIfReport::Offered(command.clone()))
}
