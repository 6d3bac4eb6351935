//! Runs the scenarios of `highwater test`, in the simulator or on real nodes, and shrinks one that has failed.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, LazyLock, PoisonError, RwLock};

use reports::scope::Unapplied;
use reports::{Outcomes, ProgramReport, VerbKind, Verdict};
use scenario::program::ProgramHost;
use scenario::{LoadError, Scenario, ScenarioFile};
use search::shrink::{CandidateRun, Goal};
use search::sweep::pool::{self, PoolError, StopReason};
use serde_json::Value;
use sim::runner::handle::Handle;
use sim::runner::{self, RunError, RunOptions};

use super::faults::{Fault, FaultKind};
use super::reference::Reference;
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
    /// Advice to show if it has failed.
    pub help: Option<String>,
    /// True if its scenario passes, but it cannot serve as the reference.
    pub is_rejected: bool,
}

/// The reason why a test ends before its last seed.
pub enum Stop {
    Failed(Box<Run>),
    Early(StopReason),
    /// A complete message for the user.
    Error(String),
}

impl Stop {
    pub fn failed(run: Run) -> Stop {
        Stop::Failed(Box::new(run))
    }
}

impl Run {
    pub fn has(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind)
    }

    /// Returns the report of the program under test, unless the run ended early.
    pub fn program(&self) -> Option<&ProgramReport> {
        self.result.report.programs.get(&self.setup.name)
    }

    pub fn outcomes(&self) -> &Outcomes {
        static NONE: LazyLock<Outcomes> = LazyLock::new(Outcomes::default);
        self.program()
            .and_then(|program| program.delivery.as_ref())
            .map_or(&NONE, |delivery| &delivery.outcomes)
    }

    /// Returns true if the program was restarted, or one of its writes failed.
    pub fn has_errors(&self) -> bool {
        let client = self.result.report.clients.get(&self.setup.name);
        self.program().is_some_and(|program| program.starts > self.setup.instances.into())
            || client.is_some_and(|client| client.failed > 0)
    }

    pub fn passed(self) -> Result<Run, Stop> {
        if self.result.report.verdict == Verdict::Pass { Ok(self) } else { Err(Stop::failed(self)) }
    }

    /// Fails a run that cannot serve as the reference.
    pub fn reject(mut self, reason: String) -> Run {
        let report = &mut self.result.report;
        self.is_rejected = report.verdict == Verdict::Pass;
        if matches!(report.verdict, Verdict::Pass | Verdict::Expectation) {
            report.verdict = Verdict::Expectation;
            report.reason = Some(reason);
        }
        self
    }

    /// Returns each fault's kind, and false if no request came at which it aims.
    pub fn fired(&self) -> Vec<(FaultKind, bool)> {
        let report = &self.result.report;
        let has_hit = |position: usize| {
            let Some(step) = report.steps.get(position).filter(|step| step.held.is_some()) else {
                return false;
            };
            let mut missed =
                report.scope.unapplied_faults.iter().filter(|it| it.reason == Unapplied::NeverFired);
            !missed.any(|fault| fault.step == step.index.to_string())
        };
        let mut first = self.setup.warm_up_steps().len();
        let mut fired = Vec::new();
        for fault in &self.faults {
            let hits: Vec<bool> = fault.triggers().map(|index| has_hit(first + index)).collect();
            fired.push((fault.kind, hits.is_empty() || hits.contains(&true)));
            first += fault.steps.len();
        }
        fired
    }

    /// Returns the time until which the last fault has waited for the program or the cluster.
    pub fn last_fault_seconds(&self) -> f64 {
        let fault_steps: usize = self.faults.iter().map(|fault| fault.steps.len()).sum();
        let steps = self.result.report.steps.iter().take(self.setup.warm_up_steps().len() + fault_steps);
        steps.filter(|step| step.verb == VerbKind::Expect).map(|step| step.at_seconds).fold(0.0, f64::max)
    }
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
        Executor::with_host(programs::host(Path::new(".")), live)
    }

    /// Returns an executor whose runs can be cancelled separately.
    pub fn fork(&self) -> Executor {
        Executor::with_host(self.host.clone(), self.live.clone())
    }

    fn with_host(host: Arc<ProgramHost>, live: Option<live::Options>) -> Executor {
        Executor { host, live, handle: Arc::default(), cancelled: RwLock::new(false) }
    }

    /// Parses a scenario as if it were the file `path` in the current directory.
    pub fn load(&self, path: &Path, document: &Value) -> Result<(ScenarioFile, Scenario), ExecuteError> {
        let mut file = scenario::parse_generated(path, search::shrink::write::text(document))?;
        file.program_host = Some(self.host.clone());
        let scenario = file.variant(None)?;
        Ok((file, scenario))
    }

    fn run(&self, setup: &Setup, faults: Vec<Fault>, seed: u64) -> Result<Run, ExecuteError> {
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
        Ok(Run { setup: setup.clone(), faults, result, help: None, is_rejected: false })
    }

    /// Runs `count` seeds from `first`, and hands their runs to `on_run` in order. No run outlives the call.
    pub fn run_seeds(
        self,
        setup: Setup,
        (first, count): (u64, u64),
        jobs: usize,
        budget: Option<f64>,
        on_run: impl FnMut(Run) -> ControlFlow<()>,
    ) -> Result<StopReason, Stop> {
        let executor = Arc::new(self);
        let shared = executor.clone();
        let execute = move |number: u64| {
            let seed = first + number;
            let faults = if setup.reference.is_some() { Vec::new() } else { setup.faults(seed) };
            shared.run(&setup, faults, seed).map_err(|error| match error {
                ExecuteError::Simulator(RunError::Crash(_)) => format!(
                    "error: seed {seed}: {error}\n  = help: this is a bug in Highwater; --print {seed} shows the scenario"
                ),
                _ => format!("error: {error}"),
            })
        };
        let ended = pool::run(count, execute, jobs, budget, on_run);
        executor.cancel();
        match ended {
            // A program on real nodes may have received the ^C too, so its failure means nothing.
            _ if pool::interrupted() => Err(Stop::Early(StopReason::Interrupted)),
            Ok(ended) => Ok(ended),
            Err(PoolError::Run(message)) => Err(Stop::Error(message)),
            Err(PoolError::Threads(error)) => Err(Stop::Error(format!("error: {error}"))),
        }
    }

    /// Runs one seed, unless ^C ends it.
    pub fn run_alone(&self, setup: Setup, seed: u64) -> Result<Run, Stop> {
        let mut finished = None;
        let ended = self.fork().run_seeds(setup, (seed, 1), 1, None, |run| {
            finished = Some(run);
            ControlFlow::Break(())
        })?;
        finished.ok_or(Stop::Early(ended))
    }

    /// Ends the runs in progress, and waits until their processes and directories are gone.
    fn cancel(&self) {
        self.handle.stop();
        *self.cancelled.write().unwrap_or_else(PoisonError::into_inner) = true;
    }
}

/// Returns a run with as few faults and instances as possible that fails in the same way.
///
/// Only whole faults are removed. Removing single steps or settings, as `highwater shrink` does, can leave a scenario
/// that no program passes, such as one whose outage never ends.
pub fn shrink(mut best: Run, executor: &Executor, reference: Option<&Reference>) -> Run {
    let Some(goal) = Goal::from_run(&best.result, None) else { return best };
    let (seed, elapsed) = (best.result.report.seed, runner::stopwatch());
    let attempt = |setup: &Setup, faults: Vec<Fault>| {
        let has_time = elapsed() < SHRINK_BUDGET && !pool::interrupted();
        let run = has_time.then(|| executor.run(setup, faults, seed).ok())??;
        let fails = run.result.report.verdict != Verdict::Pass && goal.is_reproduced_by(&run.result);
        (fails && reference.is_none_or(|reference| reference.supports(&run))).then_some(run)
    };
    // With a reference, the program is known to pass without faults.
    if reference.is_none()
        && let Some(run) = attempt(&best.setup, Vec::new())
    {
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
