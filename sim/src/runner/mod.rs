//! Runs a scenario: starts the cluster, executes the steps, checks the expectations and builds the report.
//!
//! [`run`] does this in the simulator, where the result is a function of the scenario and the seed.
//!
//! Each phase has a folder: `startup`, then [`steps`], then [`finish`], which also builds the report.
//!
//! [`ScenarioRunner`] defines what each step means, and is the same in every [`Environment`](environment::Environment).
//! An environment only provides primitives. The simulated one is in `environment/simulated.rs`; the crate `live` has real nodes.
//!
//! The caller's [`Setup`] plugs in the [`addons`], such as users' programs and Apache Kafka.

mod active_checkers;
pub mod addons;
mod checkpoint;
mod clusters;
pub mod determinism;
pub mod environment;
pub mod experiment;
mod failure;
pub mod finish;
mod halts;
pub mod handle;
mod invariants;
mod mirror;
mod node_health;
mod outages;
pub mod recovery;
mod restart;
mod scenario_runner;
mod scope;
pub mod script;
mod session_film;
mod setup;
mod startup;
pub mod steps;
mod target;
mod what_if;

use std::any::Any;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use account::RunReport;
use checkers::suite::Finding;
use history::film::Film;
use scenario::Scenario;
use scenario::diagnostic::Diagnostic;
use scenario::program::ProgramsNotAllowed;
use world::{DigestTrail, ProgramError, Runtime, SimTime, World, WorldError};

use crate::build::BuildError;
use crate::observer::recording::Recording;
pub use addons::Addons;
use addons::{AddonError, AddonRecords, DumpedProcess};
pub use checkpoint::{Checkpoint, StepCheckpoint};
pub use failure::{RunFailure, StepFailure};
pub use finish::report::effective_options;
pub use finish::unread::GroupAccount;
pub use invariants::CustomInvariant;
pub use scenario_runner::{PlannedStep, ScenarioRunner, StepListener};
pub use scope::{fault_steps, injects_fault};
use script::{NoScript, Script};
pub use setup::{Filming, Recorders, RunLimits, Setup};
pub use steps::intercepts::uses_intercepts;
pub use target::TargetError;

/// The result of a simulated run.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub report: RunReport,
    /// The final digest and its intermediate values.
    pub trail: DigestTrail,
    /// One line for each item of the digest and each system call of a program, if [`Recorders::trace`] is set.
    pub trace: Vec<String>,
    /// The indexes of the system calls in `trace`, in ascending order.
    pub traced_calls: Vec<usize>,
    /// The clients' history as EDN, if [`Recorders::history`] is set.
    pub edn: Option<String>,
    /// Each line that a program has printed, with its time, process and stream and without passwords, if
    /// [`Recorders::output`] is set.
    pub output: Option<String>,
    /// The instances of the user's programs with their stacks, if the run has reached [`Recorders::stacks_at`].
    pub dumped: Vec<DumpedProcess>,
    /// The name and the log of each node of an add-on, if [`Recorders::output`] is set.
    pub node_logs: Vec<(String, String)>,
    /// See [`AddonRecords::own`].
    pub of_addon: Option<Arc<dyn Any + Send + Sync>>,
    /// The time at which each send was acknowledged, in seconds, if [`Recorders::history`] is set.
    pub ack_seconds: Vec<f64>,
    /// The recording of the run, if [`Recorders::film`] asks for one.
    pub film: Option<Film>,
    /// The recorders of [`Recorders::recordings`], filled.
    pub recordings: Vec<Recording>,
    /// The instant that the report calls 0.0 s: the cluster is ready and the clients start.
    pub origin: SimTime,
    /// The findings of the checkers, in the order of the report's violations.
    pub findings: Vec<Finding>,
    /// The steps that were executed, for [`Setup::experiment`].
    pub steps: experiment::StepLog,
    /// Those of [`Recorders::checkpoints`] that the run has reached unchanged, unless it cannot be copied.
    pub checkpoints: Vec<StepCheckpoint>,
    /// The reason why the run ended early, or a final expectation that did not hold.
    pub failure: Option<RunFailure>,
    /// A failure after the last step that [`RunLimits::ignores_failed_expectations`] has suppressed.
    pub ignored_failure: Option<RunFailure>,
    /// The conditions that the cluster was still waiting for, if an expectation or a liveness check failed.
    pub waits: Vec<String>,
}

/// The reason why a run has no report.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The values that the seed drew for the scenario's `swarm` are invalid.
    #[error("with seed {seed}: {problem}")]
    InvalidDraw { seed: u64, problem: Diagnostic },
    #[error(transparent)]
    Build(#[from] BuildError),
    #[error("{0}\n  = help: {help}", help = .0.help("if you trust them, add --allow-programs"))]
    NotAllowed(#[from] ProgramsNotAllowed),
    #[error(
        "a function runs on madsim, which needs `--cfg madsim`, and WSL on Windows\n  = help: put `rustflags = [\"--cfg\", \"madsim\"]` \
         under `[build]` in .cargo/config.toml. If the variable RUSTFLAGS is set, it replaces that line and needs the \
         flag too"
    )]
    NeedsMadsim,
    /// A program cannot run on this machine, with any seed.
    #[error("{name}: {error}")]
    Program { name: String, error: ProgramError },
    #[error(transparent)]
    Unencodable(#[from] crate::observer::UnencodableMessage),
    #[error("{0}\n  = help: {help}", help = .0.help())]
    MissingRelease(#[from] steps::release::MissingRelease),
    #[error(transparent)]
    Addon(#[from] AddonError),
    /// The disks could not be written to [`Recorders::disks`].
    #[error("{}: {error}", dir.display())]
    KeepDisks { dir: PathBuf, error: std::io::Error },
    /// An assertion failed in the simulator itself. One that fails in a node is a verdict.
    #[error(transparent)]
    Crash(#[from] world::Crash),
}

/// Runs a scenario in the simulator.
///
/// Runs share no state, so several threads may call this at once.
pub fn run(scenario: &Scenario, setup: &Setup) -> Result<Outcome, RunError> {
    let (runner, world) = set_up(scenario, setup)?;
    complete(runner, world, setup)
}

/// Builds a runner and a world in which nothing has started.
fn set_up(scenario: &Scenario, setup: &Setup) -> Result<(ScenarioRunner, World), RunError> {
    let mut scenario = drawn(scenario, setup)?;
    setup.addons.check_allowed(&scenario)?;
    steps::release::check(setup.addons.observed_nodes(), &scenario.steps)?;
    if let Some(limit) = setup.limits.time {
        scenario.lower_limit(limit);
    }
    let scenario = Arc::new(scenario);
    let runner = ScenarioRunner::with_setup(scenario.clone(), setup)?;
    let mut world = crate::build::world_on(&scenario, setup.seed, setup.addons.observed_nodes())?;
    if world.has_functions() && setup.runtime == Runtime::Plain {
        return Err(RunError::NeedsMadsim);
    }
    if setup.recorders.trace {
        world.start_trace();
    }
    Ok((runner, world))
}

/// Takes a runner and its world to the end of the scenario.
fn complete(mut runner: ScenarioRunner, world: World, setup: &Setup) -> Result<Outcome, RunError> {
    let scenario = runner.scenario.clone();
    let elapsed = stopwatch();
    let script = setup.script.clone();
    let (world, (mut runner, result)) = world::run_in(setup.runtime, world, async move |stage| {
        let mut guard =
            script.as_ref().map(|script| script.lock().expect("no earlier run of the script panicked"));
        let script = match &mut guard {
            Some(script) => &mut **script,
            None => &mut NoScript as &mut dyn Script,
        };
        let result = runner.run_to_end(stage, script).await;
        (runner, result)
    })?;
    check_has_run(&runner, &world, &scenario)?;
    if let Some(dir) = &setup.recorders.disks {
        keep_disks(&world, &scenario, dir)
            .map_err(|error| RunError::KeepDisks { dir: dir.clone(), error })?;
    }

    let wall_seconds = elapsed();
    if matches!(result, Err(RunFailure::Expectation(_))) {
        runner.look_ahead();
    }
    runner.follow_overdue_recovery();
    Ok(outcome(runner, world, &scenario, result, setup, wall_seconds))
}

/// Fails if a program or a node could not run, so that there is nothing to report.
fn check_has_run(runner: &ScenarioRunner, world: &World, scenario: &Scenario) -> Result<(), RunError> {
    if let Some(WorldError::Program { name, error }) = world.failure()
        // If a node cannot go on, that says nothing about the scenario.
        && (error.prevents_start() || scenario.all_nodes().any(|node| node.name == *name))
    {
        let mut error = error.clone();
        if let ProgramError::Supervisor(guest::protocol::Error::Exec { command, .. }) = &mut error {
            *command = scenario::secrets::hide_in_executable(command);
        }
        return Err(RunError::Program { name: name.clone(), error });
    }
    if let Some(problem) = runner.failed_start(world).filter(|_| runner.observer.origin == SimTime::ZERO) {
        return Err(problem.into());
    }
    runner.check_clients_have_run()
}

impl ScenarioRunner {
    /// Fails if a client could not run, so that there is nothing to report.
    pub fn check_clients_have_run(&self) -> Result<(), RunError> {
        if let Some(addon) = self.client_addon() {
            addon.check_has_run(self)?;
        }
        Ok(self.observer.clients.check_encoded()?)
    }

    /// Returns the clients' history as EDN if it was recorded, and the records of the add-on.
    pub fn take_records(&mut self, world: Option<&World>) -> (Option<String>, AddonRecords) {
        let records = self.client_addon().map(|addon| addon.records(self, world)).unwrap_or_default();
        (self.observer.take_history(records.operations.as_ref()), records)
    }
}

fn outcome(
    mut runner: ScenarioRunner,
    mut world: World,
    scenario: &Scenario,
    result: Result<(), RunFailure>,
    setup: &Setup,
    wall_seconds: f64,
) -> Outcome {
    let (trail, counts) = (world.digest(), world.counts());
    let is_stuck = matches!(result, Err(RunFailure::Expectation(_) | RunFailure::Liveness(_)));
    let report = RunReport {
        digest: trail.end.clone(),
        events: counts.events,
        frames: counts.frames,
        frame_bytes: counts.frame_bytes,
        wall_seconds,
        ..runner.report(&world, &result, &setup.reproduce)
    };
    runner.focus_film_on_invariant(&report);
    let (trace, traced_calls) = trace_lines(&mut world);

    runner.replay.log.add_requests(&world);
    runner.replay.log.lacks_violation = report.lacks_violation();

    let keeps_output = setup.recorders.output;
    let nodes = runner.addons.nodes.as_ref().filter(|_| keeps_output);
    let node_logs = nodes.map_or_else(Vec::new, |nodes| nodes.logs(&world, scenario, runner.observer.origin));
    let waits = if is_stuck { runner.pending_in_all_clusters(&world) } else { Vec::new() };
    let film = runner.observer.finish_film(&mut world);
    let ack_seconds = runner.observer.ack_seconds();
    let (edn, records) = runner.take_records(Some(&world));

    Outcome {
        report,
        node_logs,
        trail,
        trace,
        traced_calls,
        of_addon: records.own,
        origin: runner.observer.origin,
        findings: runner.observer.findings().into_iter().map(|(_, finding)| finding.clone()).collect(),
        waits,
        steps: std::mem::take(&mut runner.replay.log),
        checkpoints: std::mem::take(&mut runner.checkpoint.taken),
        failure: result.err(),
        ignored_failure: runner.ignored_failure.take(),
        film,
        ack_seconds,
        edn,
        output: keeps_output.then_some(records.output),
        dumped: records.dumped,
        recordings: runner.observer.take_recordings(),
    }
}

/// Returns the scenario with the values that the seed draws for its `swarm`. Without one, it is returned unchanged.
pub fn drawn(scenario: &Scenario, setup: &Setup) -> Result<Scenario, RunError> {
    let invalid = |problem| RunError::InvalidDraw { seed: setup.seed, problem };
    let drawn = scenario.drawn(setup.seed).map_err(invalid)?;
    if scenario.swarm.is_some() {
        setup.addons.check_nodes(&drawn, "").map_err(invalid)?;
    }
    Ok(drawn)
}

/// Returns a stopwatch that always reads 0, since `std` has no clock in a browser.
#[cfg(target_family = "wasm")]
pub fn stopwatch() -> impl Fn() -> f64 {
    || 0.0
}

/// Returns a function that gives the seconds of real time since this call.
#[cfg(not(target_family = "wasm"))]
#[expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the elapsed real time is only reported, and does not affect a run"
)]
pub fn stopwatch() -> impl Fn() -> f64 {
    let started = std::time::Instant::now();
    move || started.elapsed().as_secs_f64()
}

fn keep_disks(world: &World, scenario: &Scenario, dir: &Path) -> std::io::Result<()> {
    for node in scenario.all_nodes() {
        if let Some(host) = world.host(&node.name) {
            world.export_disk(host, &dir.join(&node.name))?;
        }
    }
    Ok(())
}

/// Merges the items of the digest with the system calls of programs. Also returns the indexes of the calls.
fn trace_lines(world: &mut World) -> (Vec<String>, Vec<usize>) {
    let mut items = world.take_trace().into_iter().peekable();
    let calls = world.take_traced_calls();
    let name = |proc: u32| world.procs().nth(proc as usize).map_or("world", |proc| world.name(proc));
    let (mut lines, mut indexes) = (Vec::new(), Vec::new());
    for call in calls {
        while let Some(item) = items.next_if(|item| item.number <= call.after_item) {
            lines.push(item.line(name(item.proc)));
        }
        indexes.push(lines.len());
        lines.push(format!("{} {}", world.name(call.proc), call.text));
    }
    lines.extend(items.map(|item| item.line(name(item.proc))));
    (lines, indexes)
}
