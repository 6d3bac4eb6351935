//! The run as an add-on gets it for its turn: it can read everything, and change only processes and time.
//!
//! An [`Environment`] cannot be a trait object, so a [`Stage`] stands for the pair of a runner and any environment.

use std::pin::Pin;

use account::Tone;
use scenario::{Client, ClientKind, ClusterId};
use world::{ProcId, ProcSpec, SimTime, World};

use crate::observer::follower::Follower;
use crate::observer::restarts::Restarts;
use crate::runner::environment::{
    ClusterProbe, ConditionInputs, Environment, EnvironmentError, ProcessAction,
};
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

pub type Task<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// A [`ClusterProbe`] as a trait object.
pub trait Probe: ClusterProbe {
    /// See [`ClusterProbe::view`].
    fn boxed_view<'a>(&'a self, runner: &'a ScenarioRunner) -> Box<dyn View + 'a>;
}

impl<P: ClusterProbe> Probe for P {
    fn boxed_view<'a>(&'a self, runner: &'a ScenarioRunner) -> Box<dyn View + 'a> {
        Box::new(self.view(runner))
    }
}

/// A method without a comment is the one of [`Environment`] or [`ScenarioRunner`] with that name.
pub trait Stage {
    fn runner(&self) -> &ScenarioRunner;

    fn probe(&self) -> &dyn Probe;

    /// Returns the add-on's own state.
    fn follower_mut(&mut self) -> &mut dyn Follower;

    /// Returns the simulated world, to look into the add-on's processes.
    fn world_mut(&mut self) -> Option<&mut World>;

    fn select(&mut self, cluster: ClusterId);

    /// Adds an entry to the timeline at the present time.
    fn add_entry(&mut self, source: &str, text: String, tone: Tone);

    /// Keeps the windows of expectations from beginning before now.
    fn mark_change(&mut self);

    fn advance(
        &mut self,
        deadline: SimTime,
        inputs: &ConditionInputs,
        done: &mut dyn FnMut(&ScenarioRunner, &dyn Probe) -> bool,
    ) -> Result<bool, RunFailure>;

    fn deliver_events(&mut self);

    fn refresh(&mut self, inputs: &ConditionInputs);

    fn add_process(&mut self, spec: ProcSpec) -> ProcId;

    fn prepare_client(&mut self, client: &Client, process: &str) -> ProcId;

    fn control(&mut self, proc: ProcId, action: ProcessAction) -> Task<'_, Result<(), EnvironmentError>>;

    /// Applies an action without suspending, even a start.
    fn control_now(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError>;

    fn finish_program(&mut self, proc: ProcId);

    fn restarts_mut(&mut self) -> &mut Restarts;

    fn stop_clients(&mut self, selects: fn(&ClientKind) -> bool) -> Task<'_, Result<(), RunFailure>>;

    /// Ends all faults, and starts the nodes except `kept_down`. The runner leaves those down too, until the next call.
    fn restore_cluster(&mut self, kept_down: Vec<String>) -> Task<'_, Result<(), RunFailure>>;
}

pub(super) struct RunnerStage<'a, E> {
    pub runner: &'a mut ScenarioRunner,
    pub env: &'a mut E,
}

impl<E: Environment> Stage for RunnerStage<'_, E> {
    fn runner(&self) -> &ScenarioRunner {
        self.runner
    }

    fn probe(&self) -> &dyn Probe {
        self.env.probe()
    }

    fn follower_mut(&mut self) -> &mut dyn Follower {
        self.runner.observer.follower_mut().expect("only an add-on with a follower gets a turn")
    }

    fn world_mut(&mut self) -> Option<&mut World> {
        Some(self.env.simulator()?.world_mut())
    }

    fn select(&mut self, cluster: ClusterId) {
        self.runner.select(cluster);
    }

    fn add_entry(&mut self, source: &str, text: String, tone: Tone) {
        self.runner.observer.add_entry(self.env.now(), source, text, tone);
    }

    fn mark_change(&mut self) {
        self.runner.changed_at = self.env.now();
    }

    fn advance(
        &mut self,
        deadline: SimTime,
        inputs: &ConditionInputs,
        done: &mut dyn FnMut(&ScenarioRunner, &dyn Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        self.runner
            .advance_with_restarts(self.env, deadline, inputs, &mut |runner, probe| done(runner, probe))
    }

    fn deliver_events(&mut self) {
        self.env.deliver_events(self.runner);
    }

    fn refresh(&mut self, inputs: &ConditionInputs) {
        self.env.refresh(self.runner, inputs);
    }

    fn add_process(&mut self, spec: ProcSpec) -> ProcId {
        self.env.add_process(spec)
    }

    fn prepare_client(&mut self, client: &Client, process: &str) -> ProcId {
        self.runner.prepare_client(self.env, client, process)
    }

    fn control(&mut self, proc: ProcId, action: ProcessAction) -> Task<'_, Result<(), EnvironmentError>> {
        Box::pin(self.env.control(proc, action))
    }

    fn control_now(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError> {
        match action {
            ProcessAction::Start => self.env.start_now(proc),
            _ => self.env.control_now(proc, action),
        }
    }

    fn finish_program(&mut self, proc: ProcId) {
        self.env.finish_program(proc);
    }

    fn restarts_mut(&mut self) -> &mut Restarts {
        &mut self.runner.observer.restarts
    }

    fn stop_clients(&mut self, selects: fn(&ClientKind) -> bool) -> Task<'_, Result<(), RunFailure>> {
        Box::pin(self.runner.stop_clients(self.env, selects))
    }

    fn restore_cluster(&mut self, kept_down: Vec<String>) -> Task<'_, Result<(), RunFailure>> {
        self.runner.kept_down = kept_down;
        Box::pin(self.runner.restore_cluster(self.env))
    }
}
