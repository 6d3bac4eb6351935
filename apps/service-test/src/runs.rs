//! Runs the scenarios of `highwater test`, in the simulator or on real nodes.

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, PoisonError, RwLock};

use account::scope::Unapplied;
use account::{Crash, Outcomes, ProgramReport, StepReport, VerbKind, Verdict};
use checkers::{Detail, ProgramDiagnosis};
use programs::{Activity, CensusEntry, ProgramsAddon};
use scenario::fault::Until;
use scenario::secrets::Secrets;
use scenario::{LoadError, Scenario, ScenarioFile};
use search::shrink::CandidateRun;
use search::sweep::failure_id::mistake_name;
use search::sweep::failures::FailureKind;
use search::sweep::pool::{self, PoolError, StopReason};
use serde_json::Value;
use sim::runner::handle::Handle;
use sim::runner::{self, Addons, RunError, RunFailure};
use wire::sans_io::Nanos;
use world::program::ProgramHost;

use crate::faults::ServiceFaultKind;
use crate::faults::episode::Episode;
use crate::faults::fault::ServiceFault;
use crate::planner::trace::{EpisodeOutcome, RunTrace, Trial};
use crate::setup::Setup;
use crate::setup::targets::calls_at;

/// The number of runs that can be in progress at once. A run's plan depends only on those that are this far before it, and
/// so not on `--jobs`.
pub const WINDOW: u64 = 16;
/// The time after `--budget` in which the last failure is still shrunk, in seconds. No later seed depends on the result.
const SHRINKING_GRACE: f64 = 20.0;
const FIRST_INPUT_MARGIN: f64 = 0.1;

/// Runs scenarios. Several threads may share it.
pub struct Executor {
    /// They have a host, and nodes if the simulated ones are Apache Kafka's.
    addons: Addons,
    /// Names this build of Highwater.
    build: Arc<str>,
    /// The options that all runs on real nodes share; `None` for the simulator.
    live: Option<live::Options>,
    handle: Arc<Handle>,
    /// See [`ProgramsAddon::catch_up_cutoff`].
    cutoff: Option<Nanos>,
    /// Returns true once there is no time left for shrinking.
    is_overdue: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Each run holds a read lock, so that [`Executor::cancel`] can wait for it. True once cancelled.
    cancelled: RwLock<bool>,
}

/// A finished run.
#[derive(Clone)]
pub struct Run {
    pub setup: Setup,
    pub episodes: Vec<Episode>,
    pub result: CandidateRun,
    /// Empty on real nodes.
    census: Vec<CensusEntry>,
    /// The times at which the program was started. Empty on real nodes.
    starts: Vec<f64>,
    /// The mistake behind each violation of the report, if the program has made one. Empty on real nodes.
    pub mistakes: Vec<Option<String>>,
    /// The diagnoses of each violation of the report.
    pub diagnoses: Vec<Vec<ProgramDiagnosis>>,
    /// The file of the saved failure that it repeats.
    pub kept_as: Option<PathBuf>,
    /// True if it fails in another way than that saved failure.
    pub differs_from_kept: bool,
    pub failure_kind: Option<FailureKind>,
    /// Advice to show if it has failed.
    pub help: Option<String>,
    /// True if its scenario passes, but it cannot serve as the reference.
    pub is_rejected: bool,
    /// True if it fails only with each of its faults, and with each part of its setting.
    pub is_minimal: bool,
    /// True if its program was stopped while it still made progress. Such a run has no verdict.
    pub is_cut_off: bool,
    /// What its report hides.
    pub secrets: Secrets,
}

/// The reason why a test ends before its last seed.
pub enum Stop {
    Failed(Box<Run>),
    Early(StopReason),
    /// A complete message for the user.
    Error(String),
    /// An assertion of Highwater has failed in the run of this scenario.
    Bug {
        seed: u64,
        error: String,
        scenario: String,
    },
}

impl Stop {
    pub fn failed(run: Run) -> Stop {
        Stop::Failed(Box::new(run))
    }
}

impl Run {
    fn new(setup: Setup, episodes: Vec<Episode>, result: CandidateRun, secrets: Secrets) -> Run {
        Run {
            setup,
            episodes,
            result,
            census: Vec::new(),
            starts: Vec::new(),
            mistakes: Vec::new(),
            diagnoses: Vec::new(),
            kept_as: None,
            differs_from_kept: false,
            failure_kind: None,
            help: None,
            is_rejected: false,
            is_minimal: false,
            is_cut_off: false,
            secrets,
        }
    }

    pub fn starts(&self) -> &[f64] {
        &self.starts
    }

    pub fn has(&self, kind: ServiceFaultKind) -> bool {
        self.kinds().any(|own| own == kind)
    }

    pub fn kinds(&self) -> impl Iterator<Item = ServiceFaultKind> {
        self.episodes.iter().flat_map(Episode::kinds)
    }

    pub fn seed(&self) -> u64 {
        self.result.report.seed
    }

    pub fn has_passed(&self) -> bool {
        self.result.report.verdict == Verdict::Pass
    }

    pub fn has_failed(&self) -> bool {
        !self.has_passed() && !self.is_unfinished()
    }

    /// Returns true if the run has reached the limit of processor time.
    pub fn is_unfinished(&self) -> bool {
        matches!(self.result.failure, Some(RunFailure::CpuLimit(_)))
    }

    /// Returns the calls of the program, and of the commands that work for it.
    pub fn own_calls(&self) -> impl Iterator<Item = &CensusEntry> {
        self.census.iter().filter(|calls| self.setup.options.workers().any(|name| *name == calls.client))
    }

    /// Returns the calls of a run without faults, except those with which the program starts.
    pub fn calls_with_input(&self) -> Vec<CensusEntry> {
        // The step that waits for the first input ends a moment after it.
        let start = self.work().start - FIRST_INPUT_MARGIN;
        calls_at(self.own_calls(), |at| at >= start)
    }

    pub fn crashes(&self) -> impl Iterator<Item = &Crash> {
        self.result.report.programs.values().flat_map(|program| &program.crashes)
    }

    pub fn trace(&self) -> RunTrace {
        let warnings = self.program().into_iter().flat_map(|program| &program.warnings);
        RunTrace {
            trial: Trial { episodes: self.episodes.clone(), setting: self.setup.setting },
            outcomes: self.episode_outcomes(),
            calls: self.own_calls().cloned().collect(),
            work: self.work(),
            warnings: warnings.map(|warning| warning.name.to_owned()).collect(),
            crashes: self.crashes().map(|crash| crash.signature.clone()).collect(),
        }
    }

    /// Returns the time of a run without faults from when the program has input until the last step.
    pub fn work(&self) -> Range<f64> {
        let steps = &self.result.report.steps;
        let first_wait = steps
            .iter()
            .skip(self.setup.opening_steps(&self.episodes).len())
            .find(|step| step.verb == VerbKind::Expect);
        let end_of = |step: Option<&StepReport>| step.map_or(0.0, |step| step.at_seconds);
        end_of(first_wait)..end_of(steps.last())
    }

    /// Returns the report of the program under test, unless the run ended early.
    pub fn program(&self) -> Option<&ProgramReport> {
        self.result.report.programs.get(&self.setup.options.name)
    }

    pub fn outcomes(&self) -> &Outcomes {
        static NONE: LazyLock<Outcomes> = LazyLock::new(Outcomes::default);
        self.program()
            .and_then(|program| program.delivery.as_ref())
            .map_or(&NONE, |delivery| &delivery.outcomes)
    }

    /// Returns true if the program was restarted, or one of its writes failed.
    pub fn has_errors(&self) -> bool {
        let client = self.result.report.clients.get(&self.setup.options.name);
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
            report.overrule(Verdict::Expectation, reason);
        }
        self
    }

    pub fn describe_faults(&self) -> String {
        let faults: Vec<String> = self.episodes.iter().map(Episode::describe).collect();
        if faults.is_empty() { "none".to_owned() } else { faults.join(", ") }
    }

    pub fn episode_outcomes(&self) -> Vec<EpisodeOutcome> {
        let steps = &self.result.report.steps;
        let start_of =
            |position: usize| steps[..position.min(steps.len())].last().map_or(0.0, |step| step.at_seconds);
        // The calls with which a program closes are not a part of its last recovery.
        let busiest = self.own_calls().max_by_key(|calls| calls.seconds.len());
        let end = busiest.and_then(|calls| calls.seconds.last().copied()).unwrap_or(0.0);
        let mut outcomes: Vec<EpisodeOutcome> = Vec::new();
        let mut first = self.setup.opening_steps(&self.episodes).len();
        for script in self.episodes.iter().map(|episode| episode.script(&self.setup)) {
            let start = start_of(first + script.preamble);
            if let Some(previous) = outcomes.last_mut() {
                previous.seconds.end = start;
            }
            let is_reached = steps.get(first + script.preamble).is_some_and(|step| step.held.is_some());
            let has_fired = |trigger: &Option<usize>| {
                trigger.map_or(is_reached, |position| self.has_hit(first + position))
            };
            let probe = script.early_commit_probe.and_then(|position| steps.get(first + position));
            outcomes.push(EpisodeOutcome {
                fired: script.triggers.iter().map(has_fired).collect(),
                seconds: start..end,
                needs_kill: probe.is_some_and(|step| step.held.is_some() && !step.gave_up),
                // A process that starts during the probe has not been through the outage.
                faults_end: start_of(first + script.early_commit_probe.unwrap_or(script.steps.len())),
                found_working: !steps.iter().skip(first).take(script.preamble).any(|step| step.gave_up),
            });
            first += script.steps.len();
        }
        outcomes
    }

    pub fn fired_faults(&self) -> Vec<ServiceFault> {
        let faults = self.episodes.iter().flat_map(|episode| &episode.faults);
        let fired = self.episode_outcomes().into_iter().flat_map(|outcome| outcome.fired);
        faults.zip(fired).filter(|(_, has_fired)| *has_fired).map(|(fault, _)| fault.clone()).collect()
    }

    /// Returns the positions of the steps whose intercepts are faults, and have fired.
    pub fn fired_intercepts(&self) -> Vec<usize> {
        let mut positions = Vec::new();
        let mut first = self.setup.opening_steps(&self.episodes).len();
        for script in self.episodes.iter().map(|episode| episode.script(&self.setup)) {
            positions.extend(script.triggers.iter().flatten().map(|position| first + position));
            first += script.steps.len();
        }
        positions.retain(|position| self.has_hit(*position));
        positions
    }

    /// Returns true if the step at this position has started an intercept that has fired.
    fn has_hit(&self, position: usize) -> bool {
        let report = &self.result.report;
        let Some(step) = report.steps.get(position).filter(|step| step.held.is_some()) else { return false };
        let mut missed = report.scope.unapplied_faults.iter().filter(|it| it.reason == Unapplied::NeverFired);
        !missed.any(|fault| fault.step == step.index.to_string())
    }

    /// Returns the time until which the last fault has waited for the program or the cluster.
    pub fn last_fault_seconds(&self) -> f64 {
        let faults = self.episodes.iter().flat_map(|episode| episode.script(&self.setup).steps);
        let steps =
            self.setup.opening_steps(&self.episodes).into_iter().chain(faults).zip(&self.result.report.steps);
        // The wait for the end of a long outage needs no input.
        let needs_input = |until: &Until| !matches!(until, Until::Reacts { .. } | Until::NoExit { .. });
        let waits = steps.filter(|(step, _)| step.action.condition().is_some_and(needs_input));
        waits.map(|(_, report)| report.at_seconds).fold(0.0, f64::max)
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

fn diagnoses(finding: &checkers::suite::Finding) -> Vec<ProgramDiagnosis> {
    match &finding.violation.detail {
        Detail::Program { diagnoses, .. } => diagnoses.to_vec(),
        _ => Vec::new(),
    }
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
    pub fn new(addons: Addons, build: &str, live: Option<live::Options>, budget: Option<f64>) -> Executor {
        let elapsed = runner::stopwatch();
        Executor {
            addons,
            build: build.into(),
            live,
            handle: Arc::default(),
            cutoff: None,
            is_overdue: Arc::new(move || budget.is_some_and(|budget| elapsed() >= budget + SHRINKING_GRACE)),
            cancelled: RwLock::new(false),
        }
    }

    /// Returns an executor whose runs can be cancelled separately.
    pub fn fork(&self) -> Executor {
        Executor {
            addons: self.addons.clone(),
            build: self.build.clone(),
            live: self.live.clone(),
            handle: Arc::default(),
            cutoff: self.cutoff,
            is_overdue: self.is_overdue.clone(),
            cancelled: RwLock::new(false),
        }
    }

    pub fn with_cutoff(&self, cutoff: Option<Nanos>) -> Executor {
        Executor { cutoff, ..self.fork() }
    }

    pub fn host(&self) -> &Arc<ProgramHost> {
        self.addons.host.as_ref().expect("a test may run its programs")
    }

    pub fn addons(&self) -> &Addons {
        &self.addons
    }

    pub fn build(&self) -> &str {
        &self.build
    }

    pub fn is_overdue(&self) -> bool {
        (self.is_overdue)()
    }

    /// Parses a scenario as if it were the file `path` in the current directory.
    pub fn load(&self, path: &Path, document: &Value) -> Result<(ScenarioFile, Scenario), ExecuteError> {
        self.parse(path, search::shrink::write::text(document))
    }

    pub fn parse(&self, path: &Path, text: String) -> Result<(ScenarioFile, Scenario), ExecuteError> {
        let file = self.addons.parse_generated(path, text)?;
        let scenario = self.addons.checked_scenario(&file)?;
        Ok((file, scenario))
    }

    pub fn run(&self, setup: Setup, episodes: Vec<Episode>, seed: u64) -> Result<Run, ExecuteError> {
        let cancelled = self.cancelled.read().unwrap_or_else(PoisonError::into_inner);
        if *cancelled {
            return Err(ExecuteError::Cancelled);
        }
        let (_, scenario) = self.load(&setup.options.file_name(seed), &setup.document(&episodes))?;
        let handle = Some(self.handle.clone());
        if let Some(shared) = &self.live {
            let live::Outcome { report, findings, .. } = live::run(
                &scenario,
                &live::Options { seed, handle, addons: self.addons.clone(), ..shared.clone() },
            )?;
            let result = CandidateRun { report, waits: Vec::new(), failure: None };
            return Ok(Run {
                diagnoses: findings.iter().map(diagnoses).collect(),
                ..Run::new(setup, episodes, result, scenario.secrets.clone())
            });
        }

        let mut options = runner::Setup::new(seed, &self.addons).stoppable(&self.handle);
        options.addons.clients =
            Some(Arc::new(ProgramsAddon { takes_census: true, catch_up_cutoff: self.cutoff }));
        let mut outcome = runner::run(&scenario, &options)?;
        let mut activity = Activity::of(&outcome);

        // The faults of a test are meant to make programs wait. That is no finding, and must not tell failures apart.
        let programs: Vec<String> = scenario.programs().flat_map(|(client, _)| client.processes()).collect();
        outcome.report.outages.retain(|outage| !programs.contains(&outage.client));
        outcome.report.programs.values_mut().for_each(|program| program.unseen_wait = None);
        setup.complete_report(&episodes, &mut outcome.report);

        Ok(Run {
            diagnoses: outcome.findings.iter().map(diagnoses).collect(),
            census: activity.census,
            starts: activity.starts.remove(&setup.options.name).unwrap_or_default(),
            mistakes: outcome
                .findings
                .iter()
                .map(|finding| mistake_name(&finding.violation.detail))
                .collect(),
            is_cut_off: activity.is_cut_off,
            failure_kind: FailureKind::of(&outcome),
            ..Run::new(setup, episodes, outcome.into(), scenario.secrets.clone())
        })
    }

    /// Repeats a simulated run. Returns all that its programs have printed, and the lines that explain a stall.
    pub fn output(&self, run: &Run) -> Option<(String, Vec<String>)> {
        if self.live.is_some() || run.is_unfinished() || pool::interrupted() {
            return None;
        }
        let path = run.setup.options.file_name(run.seed());
        let (_, scenario) = self.load(&path, &run.setup.document(&run.episodes)).ok()?;
        let mut options = runner::Setup::new(run.seed(), &self.addons);
        options.recorders.output = true;

        let mut outcome = runner::run(&scenario, &options).ok()?;
        // Without stacks, the output is still worth saving.
        let _ = search::stacks::add_to_stalls(&scenario, &options, &mut outcome);
        let stall = outcome.report.programs.values().flat_map(ProgramReport::snapshot_lines).collect();
        Some((outcome.output?, stall))
    }

    /// Makes `count` runs, and hands them to `on_run` in order. `plan` returns the seed and the trial for a number, and is
    /// called only after `on_run` has had the run that is [`WINDOW`] before it. No run outlives the call.
    pub fn run_trials(
        self,
        setup: Setup,
        count: u64,
        plan: impl Fn(u64) -> (u64, Trial) + Send + Sync + 'static,
        (jobs, budget): (usize, Option<f64>),
        on_run: impl FnMut(Run) -> ControlFlow<()>,
    ) -> Result<StopReason, Stop> {
        let executor = Arc::new(self);
        let shared = executor.clone();
        let execute = move |number: u64| {
            let (seed, Trial { episodes, setting }) = plan(number);
            let setup = setup.with_setting(setting);
            shared.run(setup.clone(), episodes.clone(), seed).map_err(|error| match error {
                ExecuteError::Simulator(RunError::Crash(_)) => {
                    let scenario = search::shrink::write::text(&setup.document(&episodes));
                    Stop::Bug { seed, error: error.to_string(), scenario }
                }
                _ => Stop::Error(format!("error: {error}")),
            })
        };
        let ended = pool::run_in_window(WINDOW, count, execute, jobs, budget, on_run);
        executor.cancel();
        match ended {
            // A program on real nodes may have received the ^C too, so its failure means nothing.
            _ if pool::interrupted() => Err(Stop::Early(StopReason::Interrupted)),
            Ok(ended) => Ok(ended),
            Err(PoolError::Run(stop)) => Err(stop),
            Err(PoolError::Threads(error)) => Err(Stop::Error(format!("error: {error}"))),
        }
    }

    /// Runs one seed, unless ^C ends it.
    pub fn run_alone(&self, setup: Setup, episodes: Vec<Episode>, seed: u64) -> Result<Run, Stop> {
        let mut finished = None;
        let trial = Trial { episodes, setting: setup.setting };
        let ended = self.fork().run_trials(
            setup,
            1,
            move |_| (seed, trial.clone()),
            (1, None),
            |run| {
                finished = Some(run);
                ControlFlow::Break(())
            },
        )?;
        finished.ok_or(Stop::Early(ended))
    }

    /// Ends the runs in progress, and waits until their processes and directories are gone.
    fn cancel(&self) {
        self.handle.stop();
        *self.cancelled.write().unwrap_or_else(PoisonError::into_inner) = true;
    }
}
