//! Runs a scenario: starts the cluster, executes the steps, checks the expectations and builds the report.
//!
//! [`run`] does this in the simulator, where the result is a function of the scenario and the seed.
//!
//! Each phase has a folder: `startup`, then [`steps`], then [`finish`], which also builds the report.
//!
//! [`ScenarioRunner`] defines what each step means, and is the same in every [`Environment`](environment::Environment).
//! An environment only provides primitives. The simulated one is in `environment/simulated.rs`; the crate `live` has real nodes.

mod active_checkers;
mod census;
mod checkpoint;
mod clusters;
mod cpu_limit;
pub mod determinism;
pub mod environment;
pub mod experiment;
mod failure;
pub mod finish;
mod halts;
pub mod handle;
mod invariants;
mod liveness_probes;
mod mirror;
mod node_health;
mod outages;
pub mod recovery;
mod restart;
mod scenario_runner;
mod scope;
pub mod script;
mod servers;
mod session_film;
mod snapshots;
mod startup;
pub mod steps;
mod target;
mod what_if;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use account::RunReport;
use checkers::suite::Finding;
use history::film::Film;
use scenario::diagnostic::Diagnostic;
use scenario::program::ProgramsNotAllowed;
use scenario::{Duration, Scenario};
use world::{DigestTrail, ProgramError, Runtime, SimTime, World, WorldError};

use crate::build::BuildError;
use crate::observer::recording::Recording;
pub use census::CensusEntry;
pub use checkpoint::{Checkpoint, StepCheckpoint};
use environment::apache;
pub use failure::{RunFailure, StepFailure};
pub use finish::report::effective_options;
pub use finish::unread::GroupAccount;
use handle::Handle;
pub use invariants::CustomInvariant;
pub use scenario_runner::{PlannedStep, ScenarioRunner, StepListener};
pub use scope::{fault_steps, injects_fault};
use script::{NoScript, Script};
pub use snapshots::DumpedProcess;
pub use steps::intercepts::uses_intercepts;
pub use target::TargetError;

/// The options of a run. The default is seed 0 with all checkers and no optional output.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    pub seed: u64,
    /// The command line that repeats the run, for the report.
    pub reproduce: String,
    /// Publishes the progress of the run, and lets another thread interrupt it.
    pub handle: Option<Arc<Handle>>,
    /// The directory to which the nodes' disks are written at the end.
    pub keep_disks: Option<PathBuf>,
    /// Fills [`Outcome::trace`].
    pub trace: bool,
    /// Fills [`Outcome::film`].
    pub film: bool,
    /// Gives the film up soon after the run has delivered more frames than this.
    pub max_film_frames: Option<u64>,
    /// Fills [`Outcome::checkpoints`] with a copy of the run before each of these steps. They are indexes in the
    /// [`Outcome::steps`] of an earlier run of the seed.
    pub checkpoints: Vec<usize>,
    /// Records the [milestones](crate::observer::milestones), which a [`Checkpoint`] shows.
    pub milestones: bool,
    /// Prepares for intercepts that are not among the scenario's steps. It does not affect the result.
    pub expects_intercepts: bool,
    /// Records a film that includes the bytes of all frames, for a packet capture.
    pub frame_bytes: bool,
    /// Fills [`Outcome::census`].
    pub census: bool,
    /// Fills [`Outcome::edn`].
    pub history: bool,
    /// Fills [`Outcome::output`].
    pub output: bool,
    /// Interrupts the run at this time of the report, and fills [`Outcome::dumped`].
    pub stacks_at: Option<Duration>,
    /// Fills [`Outcome::node_logs`].
    pub node_logs: bool,
    /// Recorders for the events behind findings. They are returned in [`Outcome::recordings`].
    pub recordings: Vec<Recording>,
    /// Lowers the scenario's limit of virtual time.
    pub time_limit: Option<Duration>,
    /// Stops a program that still makes progress this long after the last step. See [`Outcome::is_cut_off`].
    pub catch_up_cutoff: Option<wire::sans_io::Nanos>,
    /// Continues after steps and final expectations that do not hold.
    pub ignore_failed_expectations: bool,
    /// Makes chaos draw only faults that Apache Kafka's nodes can have, although the nodes are Highwater's.
    pub draws_for_kafka: bool,
    /// Omits some steps of an earlier run.
    pub experiment: Option<experiment::Experiment>,
    /// Turns all checkers off, so that a benchmark can measure their cost.
    pub skip_checkers: bool,
    /// The runtime that executes the processes. It does not affect the result.
    pub runtime: Runtime,
    /// Invariants besides those of the scenario.
    pub invariants: Vec<CustomInvariant>,
    /// Adds steps after the scenario's last one. It is locked for the whole run.
    pub script: Option<Arc<Mutex<dyn Script>>>,
}

impl RunOptions {
    /// Returns the default options with this seed.
    pub fn of_seed(seed: u64) -> RunOptions {
        RunOptions { seed, ..RunOptions::default() }
    }
}

/// The result of a simulated run.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub report: RunReport,
    /// The final digest and its intermediate values.
    pub trail: DigestTrail,
    /// One line for each item of the digest and each system call of a program, if [`RunOptions::trace`] is set.
    pub trace: Vec<String>,
    /// The indexes of the system calls in `trace`, in ascending order.
    pub traced_calls: Vec<usize>,
    /// The clients' history as EDN, if [`RunOptions::history`] is set.
    pub edn: Option<String>,
    /// Each line that a program has printed, with its time, process and stream and without passwords, if
    /// [`RunOptions::output`] is set.
    pub output: Option<String>,
    /// The instances of the user's programs with their stacks, if the run has reached [`RunOptions::stacks_at`].
    pub dumped: Vec<DumpedProcess>,
    /// The name and the log of each node of Apache Kafka, if [`RunOptions::node_logs`] is set.
    pub node_logs: Vec<(String, String)>,
    /// The requests and writes of programs, if [`RunOptions::census`] is set.
    pub census: Vec<CensusEntry>,
    /// True if [`RunOptions::catch_up_cutoff`] has stopped a program. The run then shows its speed, but has no verdict.
    pub is_cut_off: bool,
    /// The times at which each program was started, in seconds.
    pub starts: std::collections::BTreeMap<String, Vec<f64>>,
    /// The time at which each send was acknowledged, in seconds, if [`RunOptions::history`] is set.
    pub ack_seconds: Vec<f64>,
    /// The recording of the run, if [`RunOptions::film`] or [`RunOptions::frame_bytes`] is set.
    pub film: Option<Film>,
    /// The recorders of [`RunOptions::recordings`], filled.
    pub recordings: Vec<Recording>,
    /// The instant that the report calls 0.0 s: the cluster is ready and the clients start.
    pub origin: SimTime,
    /// The findings of the checkers, in the order of the report's violations.
    pub findings: Vec<Finding>,
    /// The steps that were executed, for [`RunOptions::experiment`].
    pub steps: experiment::StepLog,
    /// Those of [`RunOptions::checkpoints`] that the run has reached unchanged, unless it cannot be copied.
    pub checkpoints: Vec<StepCheckpoint>,
    /// The reason why the run ended early, or a final expectation that did not hold.
    pub failure: Option<RunFailure>,
    /// A failure after the last step that [`RunOptions::ignore_failed_expectations`] has suppressed.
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
    MissingFile(#[from] crate::observer::missing_file::MissingFile),
    #[error(transparent)]
    Unencodable(#[from] crate::observer::UnencodableMessage),
    #[error("{name}: {error}")]
    Server { name: String, error: servers::ServerError },
    #[error(transparent)]
    Node(#[from] apache::NodeDidNotStart),
    #[error("{0}\n  = help: {help}", help = .0.help())]
    MissingRelease(#[from] environment::releases::MissingRelease),
    #[error(transparent)]
    Dependency(#[from] startup::dependencies::NotReady),
    /// The disks could not be written to [`RunOptions::keep_disks`].
    #[error("{}: {error}", dir.display())]
    KeepDisks { dir: PathBuf, error: std::io::Error },
    /// An assertion failed in the simulator itself. One that fails in a node is a verdict.
    #[error(transparent)]
    Crash(#[from] world::Crash),
}

/// Runs a scenario in the simulator.
///
/// Runs share no state, so several threads may call this at once.
pub fn run(scenario: &Scenario, options: &RunOptions) -> Result<Outcome, RunError> {
    let (runner, world) = set_up(scenario, options)?;
    complete(runner, world, options)
}

/// Builds a runner and a world in which nothing has started.
fn set_up(scenario: &Scenario, options: &RunOptions) -> Result<(ScenarioRunner, World), RunError> {
    let mut scenario = drawn(scenario, options)?;
    scenario.check_programs_allowed()?;
    environment::releases::check(&scenario, &scenario.steps)?;
    if let Some(limit) = options.time_limit {
        scenario.lower_limit(limit);
    }
    let scenario = Arc::new(scenario);
    let mut runner = ScenarioRunner::with_options(scenario.clone(), options);
    runner.servers = servers::Servers::prepare(&scenario, options.handle.as_ref())?;
    let mut world = crate::build::world(&scenario, options.seed)?;
    if world.has_functions() && options.runtime == Runtime::Plain {
        return Err(RunError::NeedsMadsim);
    }
    if options.trace {
        world.start_trace();
    }
    Ok((runner, world))
}

/// Takes a runner and its world to the end of the scenario.
fn complete(mut runner: ScenarioRunner, world: World, options: &RunOptions) -> Result<Outcome, RunError> {
    let scenario = runner.scenario.clone();
    let elapsed = stopwatch();
    let script = options.script.clone();
    let (world, (mut runner, result)) = world::run_in(options.runtime, world, async move |stage| {
        let mut guard =
            script.as_ref().map(|script| script.lock().expect("no earlier run of the script panicked"));
        let script = match &mut guard {
            Some(script) => &mut **script,
            None => &mut NoScript as &mut dyn Script,
        };
        let result = runner.run_to_end(stage, script).await;
        (runner, result)
    })?;
    check_has_run(&mut runner, &world, &scenario)?;
    if let Some(dir) = &options.keep_disks {
        keep_disks(&world, &scenario, dir)
            .map_err(|error| RunError::KeepDisks { dir: dir.clone(), error })?;
    }

    let wall_seconds = elapsed();
    if matches!(result, Err(RunFailure::Expectation(_))) {
        runner.look_ahead();
    }
    runner.follow_overdue_recovery();
    Ok(outcome(runner, world, &scenario, result, options, wall_seconds))
}

/// Fails if a program or a node could not run, so that there is nothing to report.
fn check_has_run(runner: &mut ScenarioRunner, world: &World, scenario: &Scenario) -> Result<(), RunError> {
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
    if let Some(problem) = runner.not_ready.take() {
        return Err(problem.into());
    }
    if let Some(problem) = apache::halted_node(world).filter(|_| runner.observer.origin == SimTime::ZERO) {
        return Err(problem.into());
    }
    runner.observer.programs.check_files(scenario)?;
    Ok(runner.observer.clients.check_encoded()?)
}

fn outcome(
    mut runner: ScenarioRunner,
    mut world: World,
    scenario: &Scenario,
    result: Result<(), RunFailure>,
    options: &RunOptions,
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
        ..runner.report(&world, &result, &options.reproduce)
    };
    runner.focus_film_on_invariant(&report);
    let (trace, traced_calls) = trace_lines(&mut world);

    runner.replay.log.add_requests(&world);
    runner.replay.log.lacks_violation = report.lacks_violation();
    Outcome {
        report,
        node_logs: if options.node_logs {
            apache::logs(&world, scenario, runner.observer.origin)
        } else {
            Vec::new()
        },
        trail,
        trace,
        traced_calls,
        census: census::entries(&world, scenario, runner.observer.origin),
        is_cut_off: runner.is_cut_off,
        starts: census::starts(&runner.observer, scenario),
        origin: runner.observer.origin,
        findings: runner.observer.findings().into_iter().map(|(_, finding)| finding.clone()).collect(),
        waits: if is_stuck { runner.pending_in_all_clusters(&world) } else { Vec::new() },
        steps: std::mem::take(&mut runner.replay.log),
        checkpoints: std::mem::take(&mut runner.checkpoint.taken),
        failure: result.err(),
        ignored_failure: runner.ignored_failure.take(),
        film: runner.observer.finish_film(&mut world),
        ack_seconds: runner.observer.ack_seconds(),
        edn: runner.observer.take_history(),
        output: runner.observer.take_transcript(),
        dumped: std::mem::take(&mut runner.snapshots.dumped),
        recordings: runner.observer.take_recordings(),
    }
}

/// Returns the scenario with the values that the seed draws for its `swarm`. Without one, it is returned unchanged.
pub fn drawn(scenario: &Scenario, options: &RunOptions) -> Result<Scenario, RunError> {
    let invalid = |problem| RunError::InvalidDraw { seed: options.seed, problem };
    let drawn = scenario.drawn(options.seed).map_err(invalid)?;
    if scenario.swarm.is_some() {
        apache::check(&drawn, "").map_err(invalid)?;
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
