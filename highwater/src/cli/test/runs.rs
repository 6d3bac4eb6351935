//! Runs the scenarios of `highwater test`, in the simulator or on real nodes, and shrinks one that has failed.

use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};

use reports::Verdict;
use scenario::program::ProgramHost;
use scenario::{LoadError, Scenario, ScenarioFile};
use search::shrink::{CandidateRun, Goal};
use search::sweep::pool;
use serde_json::Value;
use sim::runner::handle::Handle;
use sim::runner::{self, RunError, RunOptions};

use super::faults::Fault;
use super::setup::Setup;
use crate::cli::programs;

/// The real time after which shrinking starts no more runs, in seconds.
const SHRINK_BUDGET: f64 = 60.0;

/// Runs scenarios. Several threads may share it.
pub struct Executor {
    host: Arc<ProgramHost>,
    /// The options that all runs on real nodes share; `None` for the simulator.
    live: Option<live::Options>,
    handle: Arc<Handle>,
    /// Each run holds a read lock, so that [`Executor::cancel`] can wait for it. True once cancelled.
    cancelled: RwLock<bool>,
}

/// A finished run.
pub struct Run {
    pub setup: Setup,
    pub faults: Vec<Fault>,
    pub result: CandidateRun,
}

/// The reason why a run has no report.
#[derive(Debug, thiserror::Error)]
pub enum ExecuteError {
    #[error("{}", invalid_options(.0))]
    Invalid(#[from] LoadError),
    #[error("{0}")]
    Simulator(#[from] RunError),
    #[error("{0}")]
    Live(#[from] live::LiveError),
    #[error("the run was cancelled")]
    Cancelled,
}

/// Describes an invalid scenario without quoting it, since the user has written only options.
fn invalid_options(error: &LoadError) -> String {
    match error {
        LoadError::Invalid { diagnostic, .. } => {
            let help = diagnostic.help.as_ref().map_or(String::new(), |help| format!("\n  = help: {help}"));
            format!("{}{help}", diagnostic.text)
        }
        LoadError::Unreadable { why, .. } => why.clone(),
    }
}

impl Executor {
    pub fn new(live: Option<live::Options>) -> Executor {
        let host = programs::host(Path::new("."));
        Executor { host, live, handle: Arc::default(), cancelled: RwLock::new(false) }
    }

    /// Parses a scenario as if it were the file `path` in the current directory.
    pub fn load(&self, path: &Path, document: &Value) -> Result<(ScenarioFile, Scenario), ExecuteError> {
        let mut file = scenario::parse_generated(path, search::shrink::write::text(document))?;
        file.program_host = Some(self.host.clone());
        let scenario = file.variant(None)?;
        Ok((file, scenario))
    }

    pub fn run(&self, setup: &Setup, faults: Vec<Fault>, seed: u64) -> Result<Run, ExecuteError> {
        let cancelled = self.cancelled.read().unwrap_or_else(PoisonError::into_inner);
        if *cancelled {
            return Err(ExecuteError::Cancelled);
        }
        let (_, scenario) = self.load(&setup.file_name(seed), &setup.document(&faults))?;
        let handle = Some(self.handle.clone());
        let result = match &self.live {
            None => runner::run(&scenario, &RunOptions { handle, ..RunOptions::of_seed(seed) })?.into(),
            Some(shared) => {
                let report = live::run(&scenario, &live::Options { seed, handle, ..shared.clone() })?.report;
                CandidateRun { report, waits: Vec::new(), failure: None }
            }
        };
        Ok(Run { setup: setup.clone(), faults, result })
    }

    /// Ends the runs in progress, and waits until their processes and directories are gone.
    pub fn cancel(&self) {
        self.handle.stop();
        *self.cancelled.write().unwrap_or_else(PoisonError::into_inner) = true;
    }
}

/// Returns a run with as few faults and instances as possible that fails in the same way.
///
/// Only whole faults are removed. Removing single steps or settings, as `highwater shrink` does, can leave a scenario
/// that no program passes, such as one whose outage never ends.
pub fn shrink(mut best: Run) -> Run {
    let Some(goal) = Goal::from_run(&best.result, None) else { return best };
    let (seed, executor, elapsed) = (best.result.report.seed, Executor::new(None), runner::stopwatch());
    let attempt = |setup: &Setup, faults: Vec<Fault>| {
        let has_time = elapsed() < SHRINK_BUDGET && !pool::interrupted();
        let run = has_time.then(|| executor.run(setup, faults, seed).ok())??;
        (run.result.report.verdict != Verdict::Pass && goal.is_reproduced_by(&run.result)).then_some(run)
    };
    if let Some(run) = attempt(&best.setup, Vec::new()) {
        best = run;
    }
    for index in (0..best.faults.len()).rev() {
        let mut fewer = best.faults.clone();
        fewer.remove(index);
        if !fewer.is_empty() {
            best = attempt(&best.setup, fewer).unwrap_or(best);
        }
    }
    // A fault that names an instance makes the scenario invalid, which counts as not failing.
    if best.setup.instances > 1 {
        best = attempt(&best.setup.with_one_instance(), best.faults.clone()).unwrap_or(best);
    }
    best
}
