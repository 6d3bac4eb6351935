//! Copies of a run from which several runs continue: plans that begin with the same steps, and experiments.
//!
//! An experiment equals the original run until its first omitted step, so it can continue from a copy that was made
//! before that step, also in the middle of `chaos`. `sim/tests/checkpoints.rs` checks that this changes no result.

use std::fmt;
use std::sync::{Arc, Mutex};

use scenario::{Duration, Scenario, Step};
use world::{Runtime, World};

use super::environment::Environment;
use super::environment::view::SimView;
use super::experiment::Experiment;
use super::script::NoScript;
use super::{Addons, Outcome, RunError, RunFailure, ScenarioRunner, Setup};

/// madsim would need a task for each process that is running already.
const RUNTIME: Runtime = Runtime::Plain;

/// A runner and its world between two steps.
#[derive(Clone)]
pub struct Checkpoint(Arc<Mutex<(ScenarioRunner, World)>>);

/// A run just before one of its recorded steps. It can continue only as an experiment, which takes the recorded steps.
#[derive(Clone, Debug)]
pub struct StepCheckpoint {
    /// Index in [`StepLog::steps`](super::experiment::StepLog::steps).
    pub step: usize,
    /// The number of events before it.
    pub events: u64,
    state: Checkpoint,
}

/// The part that a runner plays for checkpoints.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckpointState {
    /// True if the runner is a copy, whose cluster has started already.
    pub is_resumed: bool,
    /// See [`Recorders::checkpoints`](super::Recorders::checkpoints).
    pub wanted: Vec<usize>,
    pub taken: Vec<StepCheckpoint>,
}

impl Checkpoint {
    /// Returns false if the scenario has a program or nodes of Apache Kafka. Its checkpoints can only be inspected.
    pub fn can_continue(scenario: &Scenario, addons: &Addons) -> bool {
        scenario.programs().next().is_none() && addons.nodes.is_none()
    }

    /// Starts a run, and takes `steps` in place of the scenario's own. The run records its
    /// [milestones](crate::observer::milestones), and later steps may be intercepts.
    ///
    /// Returns `None` if the run ends before that. A whole run with the same steps tells why.
    pub fn after(scenario: &Scenario, setup: &Setup, steps: &[Step]) -> Option<Checkpoint> {
        let setup = Setup { runtime: RUNTIME, ..setup.clone() };
        let (mut runner, world) = super::set_up(scenario, &setup).ok()?;
        runner.observer.milestones = Some(Box::default());
        runner.expects_intercepts = true;
        runner.replace_remaining_steps(steps);
        Checkpoint::after_remaining_steps(runner, world)
    }

    /// Returns a copy that has taken further steps, or `None` if the run ends in them.
    pub fn extended(&self, steps: &[Step]) -> Option<Checkpoint> {
        let (mut runner, world) = self.copy();
        runner.replace_remaining_steps(steps);
        Checkpoint::after_remaining_steps(runner, world)
    }

    /// Returns a copy in which time has passed, and that time. It equals a copy that has taken a `wait` of that length.
    ///
    /// After each `interval`, `is_over` gets the run and the time so far. Returns `None` if the run ends first.
    pub fn waited(
        &self,
        interval: Duration,
        is_over: impl Fn(&SimView<'_>, Duration) -> bool + Send + 'static,
    ) -> Option<(Checkpoint, Duration)> {
        let (mut runner, world) = self.copy();
        let waited = world::run_in(RUNTIME, world, async move |stage| -> Result<_, RunFailure> {
            let mut time = Duration(0);
            loop {
                runner.run_for(stage, interval.0)?;
                time.0 += interval.0;
                if is_over(&SimView { runner: &runner, world: stage.world() }, time) {
                    return Ok((runner, time));
                }
            }
        });

        let (world, result) = waited.ok()?;
        let (runner, time) = result.ok()?;
        Some((Checkpoint(Arc::new(Mutex::new((runner, world)))), time))
    }

    /// Lets a copy take its last steps, with the same report as if it had run from the start.
    pub fn run_to_end(&self, steps: &[Step]) -> Result<Outcome, RunError> {
        let (mut runner, world) = self.copy();
        runner.replace_remaining_steps(steps);
        complete(runner, world)
    }

    pub fn inspect<T>(&self, read: impl FnOnce(&SimView<'_>) -> T) -> T {
        let (runner, world) = &*self.0.lock().expect("reading a run does not panic");
        read(&SimView { runner, world })
    }

    fn copy(&self) -> (ScenarioRunner, World) {
        self.0.lock().expect("cloning a run does not panic").clone()
    }

    fn after_remaining_steps(mut runner: ScenarioRunner, world: World) -> Option<Checkpoint> {
        let stepped = world::run_in(RUNTIME, world, async move |stage| -> Result<_, RunFailure> {
            if !runner.checkpoint.is_resumed {
                runner.begin(stage).await?;
                runner.checkpoint.is_resumed = true;
            }
            runner.run_steps(stage, &mut NoScript).await?;
            Ok(runner)
        });

        let (world, runner) = stepped.ok()?;
        Some(Checkpoint(Arc::new(Mutex::new((runner.ok()?, world)))))
    }
}

impl StepCheckpoint {
    /// Runs the experiment of `setup`, with the same events, findings and outages as if it had run from the start. Of
    /// its other parts, the time limit, the handle and the checkpoints apply. `scenario` is that of the original run.
    ///
    /// # Panics
    ///
    /// If the experiment differs from the original run before this checkpoint.
    pub fn run_experiment(&self, scenario: &Scenario, setup: &Setup) -> Result<Outcome, RunError> {
        let experiment = setup.experiment.clone().expect("only an experiment continues from a step");
        assert!(experiment.first_change().is_none_or(|first| first >= self.step), "an earlier step differs");
        let (mut runner, world) = self.state.copy();

        // The copy has the limits of the run that made it, which may have been cut short.
        let extension = runner.time_limit.0.saturating_sub(runner.scenario.limit.0);
        for view in runner.scenarios.iter_mut().chain([&mut runner.scenario]).map(Arc::make_mut) {
            view.limit = scenario.limit;
            view.recovery_limit = scenario.recovery_limit;
            view.lower_limit(setup.limits.time.unwrap_or(Duration(u64::MAX)));
        }
        runner.time_limit = Duration(runner.scenario.limit.0.saturating_add(extension));

        runner.replay.log.steps = experiment.original.steps[..self.step].to_vec();
        runner.replay.experiment = Some(experiment);
        runner.handle.clone_from(&setup.limits.handle);
        runner.checkpoint.wanted.clone_from(&setup.recorders.checkpoints);
        complete(runner, world)
    }
}

fn complete(runner: ScenarioRunner, world: World) -> Result<Outcome, RunError> {
    let setup = Setup { runtime: RUNTIME, ..Setup::of_seed(runner.seed) };
    super::complete(runner, world, &setup)
}

impl fmt::Debug for Checkpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Checkpoint")
    }
}

impl ScenarioRunner {
    /// Copies the run if a checkpoint is wanted before the recorded step with this index, and no earlier step has been
    /// changed. `prepare` brings the copy of the runner into the state in which an experiment takes the remaining steps.
    pub(super) fn take_checkpoint_if_due<E: Environment>(
        &mut self,
        env: &mut E,
        step: usize,
        prepare: impl FnOnce(&mut ScenarioRunner),
    ) {
        let first_change = self.replay.experiment.as_ref().and_then(Experiment::first_change);
        if !self.checkpoint.wanted.contains(&step) || first_change.is_some_and(|first| first < step) {
            return;
        }
        let Some(mut world) = self.cloneable_world(env).cloned() else { return };
        // The clone of a runner has no film, so its world need not capture frames.
        world.take_capture();

        let mut runner = self.clone();
        runner.checkpoint = CheckpointState { is_resumed: true, ..CheckpointState::default() };
        runner.observer.start_recordings(Vec::new());
        runner.replay.has_diverged = true;
        prepare(&mut runner);

        let events = world.counts().events;
        let state = Checkpoint(Arc::new(Mutex::new((runner, world))));
        self.checkpoint.wanted.retain(|wanted| *wanted != step);
        self.checkpoint.taken.push(StepCheckpoint { step, events, state });
    }

    /// Returns the simulated world, unless it has a program, and so also a node of Apache Kafka. Those cannot be copied.
    pub(super) fn cloneable_world<'a, E: Environment>(&self, env: &'a mut E) -> Option<&'a World> {
        let has_programs = self.scenario.programs().next().is_some();
        let world = env.simulator()?.world();
        (!has_programs && !world.has_observed_nodes()).then_some(world)
    }
}
