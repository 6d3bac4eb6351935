//! `--without` and `--other-latencies`, with which `highwater run` repeats an experiment of a proof.

use std::sync::Arc;

use reports::Verdict;
use scenario::Scenario;
use search::{ExperimentRequest, OtherLatencies};
use sim::runner::experiment::Experiment;
use sim::runner::handle::Handle;
use sim::runner::{self, RunOptions};

use super::{INTERRUPTED, wait};

/// The options that turn a run into an experiment.
#[derive(clap::Args, Debug)]
#[group(conflicts_with_all = ["record", "live", "verify_remedy"])]
pub struct ExperimentArgs {
    /// Leave out these steps, such as 3,5, as the experiments of a proof do; the others keep their times
    ///
    /// 3.1#2 is a step in the second round of a repeat, and 3/2 the second part of a roll or of chaos. 3..9 stands
    /// for all faults from step 3 to step 9. Of a start with new settings, only the settings are left out.
    #[arg(long, value_name = "STEPS", value_delimiter = ',', requires = "seed")]
    without: Vec<String>,
    /// Draw the latencies of all links anew from a step on, such as 3:1 for the first other draw from step 3
    #[arg(long, value_name = "STEP:DRAW", requires = "seed")]
    other_latencies: Option<OtherLatencies>,
}

impl ExperimentArgs {
    fn request(&self) -> ExperimentRequest {
        ExperimentRequest { without: self.without.clone(), other_latencies: self.other_latencies.clone() }
    }

    /// Returns the options as a command line has them, each after a space.
    pub fn arguments(&self) -> String {
        self.request().arguments()
    }

    /// Runs the unchanged scenario to record its steps, if an experiment is asked for. An error has its exit code.
    pub fn prepare(
        &self,
        scenario: &Scenario,
        seed: u64,
        handle: &Arc<Handle>,
        is_quiet: bool,
    ) -> Result<Option<Experiment>, (u8, String)> {
        if self.without.is_empty() && self.other_latencies.is_none() {
            return Ok(None);
        }
        let invalid = |error: &dyn std::fmt::Display| (super::USAGE, format!("error: {error}"));

        let options = RunOptions { handle: Some(handle.clone()), ..RunOptions::of_seed(seed) };
        let original = wait::for_run(handle, is_quiet, || runner::run(scenario, &options));
        let original = original.map_err(|error| invalid(&error))?;
        if original.report.verdict == Verdict::Interrupted {
            return Err((INTERRUPTED, String::new()));
        }
        self.request().experiment(original.steps).map(Some).map_err(|error| invalid(&error))
    }
}
