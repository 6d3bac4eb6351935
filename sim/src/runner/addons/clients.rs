//! The seam for clients that execute foreign code, and the runner's side of it.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use account::snapshot::ProcessSnapshot;
use account::{Problem, ProgramReport};
use history::operations::Operations;
use scenario::condition::Reaction;
use scenario::{Client, Scenario};
use world::{ProcessFactory, SimTime, World};

use super::AddonError;
use super::stage::{RunnerStage, Stage, Task};
use crate::observer::follower::Follower;
use crate::runner::environment::Environment;
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner, Setup};

/// Runs the clients of the kind [`Program`](scenario::ClientKind::Program). It is asked only if the scenario has one.
///
/// Many runs share an add-on, so it has no state. That of one run is its [`Follower`], which it finds in the runner.
pub trait ClientAddon: Debug + Send + Sync {
    /// Prepares the machine for a run, and returns the run's follower.
    fn begin(&self, scenario: &Scenario, setup: &Setup) -> Result<Box<dyn Follower>, AddonError>;

    /// Returns the factory of the next incarnation of a client's process.
    fn factory(&self, runner: &ScenarioRunner, client: &Client, process: &str) -> ProcessFactory;

    /// Takes the add-on's turn in a phase of the run.
    fn act<'a>(&'a self, phase: Phase, stage: &'a mut dyn Stage) -> Task<'a, Result<(), RunFailure>>;

    /// Returns the time at which the add-on next needs [`Phase::Due`].
    fn next_due(&self, runner: &ScenarioRunner) -> Option<SimTime>;

    /// Returns the reason why the run must fail at this moment.
    fn failure(&self, runner: &ScenarioRunner, moment: Moment<'_>) -> Option<RunFailure>;

    /// Fails if a run that has ended says nothing about its scenario, and so must have no report.
    fn check_has_run(&self, runner: &ScenarioRunner) -> Result<(), AddonError>;

    /// Returns whether a client shows a reaction, and the words for what was found. Returns `None` before its start.
    fn reaction(
        &self,
        runner: &ScenarioRunner,
        view: &dyn View,
        client: &str,
        reaction: Reaction,
        now: SimTime,
        memo: &mut ReactionMemo,
    ) -> Option<(bool, String)>;

    /// Returns the add-on's part of the report of a run that has ended with `result`.
    fn report(&self, runner: &ScenarioRunner, now: SimTime, result: &Result<(), RunFailure>)
    -> ClientReports;

    /// Returns what the add-on has recorded. `world` is `None` for real nodes.
    fn records(&self, runner: &ScenarioRunner, world: Option<&World>) -> AddonRecords;
}

/// A point of the run at which the add-on may start and stop processes, and let time pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The cluster is ready, and no client has started. The runner then starts all clients that no other one needs.
    Start,
    /// The time of [`ClientAddon::next_due`] has come, in the middle of a wait. The task must not suspend.
    Due,
    /// The steps are over, and the producers still run.
    AfterSteps,
    /// The producers have stopped, and the final read comes next. The add-on must stop its clients.
    Finish,
    /// The run ends at this time for [`Recorders::stacks_at`](crate::runner::Recorders::stacks_at). The task must not
    /// suspend.
    Dump(SimTime),
}

/// A point of the run at which the add-on can make it fail.
#[derive(Clone, Copy)]
pub enum Moment<'a> {
    /// After each event of a wait.
    Waiting,
    /// The world has failed. A failure of the add-on takes the place of the world's, which says less.
    WorldFailed(&'a World),
    /// Before the scenario's final expectations.
    FinalChecks,
    /// After the last phase. A failure of the add-on takes the place of that phase's, which it explains.
    End { is_simulated: bool },
}

/// What the add-on remembers from one evaluation of a condition to the next.
pub type ReactionMemo = Option<Arc<dyn Any + Send + Sync>>;

/// The add-on's part of a report.
#[derive(Debug, Default)]
pub struct ClientReports {
    pub programs: BTreeMap<String, ProgramReport>,
    /// They follow the problems that the simulator has found.
    pub problems: Vec<Problem>,
    /// Says what the run has left unchecked. It comes before the warnings about the cluster's recovery.
    pub caveat: Option<String>,
    pub warnings: Vec<String>,
    /// The one of `warnings` of which any failure is probably a consequence. It then leads the reason of the verdict.
    pub likely_cause: Option<String>,
}

/// What an add-on has recorded for the [`Recorders`](crate::runner::Recorders).
#[derive(Debug, Default)]
pub struct AddonRecords {
    pub output: String,
    /// For the clients' history.
    pub operations: Option<Operations>,
    pub dumped: Vec<DumpedProcess>,
    /// What only the add-on's own caller understands.
    pub own: Option<Arc<dyn Any + Send + Sync>>,
}

/// A client's process at the end of a run with [`Recorders::stacks_at`](crate::runner::Recorders::stacks_at).
#[derive(Clone, Debug)]
pub struct DumpedProcess {
    pub client: String,
    pub snapshot: ProcessSnapshot,
    /// All that its runtimes have printed, as lines of [`Outcome::output`](crate::runner::Outcome::output).
    pub output: String,
}

impl ScenarioRunner {
    /// Returns the add-on, if the scenario has a client for it.
    #[inline]
    pub(crate) fn client_addon(&self) -> Option<&Arc<dyn ClientAddon>> {
        self.observer.follower().and(self.addons.clients.as_ref())
    }

    /// Gives the add-on its turn.
    pub(crate) async fn run_addon<E: Environment>(
        &mut self,
        env: &mut E,
        phase: Phase,
    ) -> Result<(), RunFailure> {
        let Some(addon) = self.client_addon().cloned() else { return Ok(()) };
        addon.act(phase, &mut RunnerStage { runner: self, env }).await
    }

    /// Like [`ScenarioRunner::run_addon`], in the middle of a wait.
    #[cold]
    pub(crate) fn run_addon_now<E: Environment>(
        &mut self,
        env: &mut E,
        phase: Phase,
    ) -> Result<(), RunFailure> {
        match pin!(self.run_addon(env, phase)).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result,
            Poll::Pending => panic!("an add-on does not suspend in the phase {phase:?}"),
        }
    }

    #[inline]
    pub(crate) fn addon_failure(&self, moment: Moment<'_>) -> Option<RunFailure> {
        self.client_addon()?.failure(self, moment)
    }
}
