//! Answers the calls of the simulator's runner.

use std::sync::Arc;

use checkers::Checker;
use scenario::condition::Reaction;
use scenario::{Client, Scenario};
use sim::observer::follower::Follower;
use sim::runner::addons::{
    AddonError, AddonRecords, ClientAddon, ClientReports, Moment, Phase, ReactionMemo, Stage, Task,
};
use sim::runner::steps::evaluate::View;
use sim::runner::{RunFailure, ScenarioRunner, Setup};
use wire::sans_io::Nanos;
use world::{ProcessFactory, SimTime, World, WorldError};

use crate::observer::ProgramRun;
use crate::runner::census::Activity;
use crate::runner::{ProgramRunner, cpu_limit, finish, reaction};
use crate::servers::Servers;
use crate::{launch, report};

/// The add-on for programs, functions, databases and stubs.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramsAddon {
    /// Fills [`Activity::census`].
    pub takes_census: bool,
    /// Stops a program that still makes progress this long after the last step. See [`Activity::is_cut_off`].
    pub catch_up_cutoff: Option<Nanos>,
}

impl ClientAddon for ProgramsAddon {
    fn begin(&self, scenario: &Scenario, setup: &Setup) -> Result<Box<dyn Follower>, AddonError> {
        let servers = Servers::prepare(scenario, setup.addons.host.as_ref(), setup.limits.handle.as_ref())?;
        Ok(Box::new(ProgramRun::new(scenario, setup, servers)))
    }

    fn factory(&self, runner: &ScenarioRunner, client: &Client, process: &str) -> ProcessFactory {
        launch::factory(runner, client, process)
    }

    fn act<'a>(&'a self, phase: Phase, stage: &'a mut dyn Stage) -> Task<'a, Result<(), RunFailure>> {
        Box::pin(ProgramRunner { addon: self, stage }.act(phase))
    }

    fn next_due(&self, runner: &ScenarioRunner) -> Option<SimTime> {
        ProgramRun::of(runner).liveness_probes.next_due()
    }

    fn failure(&self, runner: &ScenarioRunner, moment: Moment<'_>) -> Option<RunFailure> {
        let run = ProgramRun::of(runner);
        match moment {
            Moment::Waiting => run.health.fatal_problem().map(RunFailure::expectation),
            Moment::WorldFailed(world) => with_output(runner, world),
            Moment::FinalChecks => finish::results::check_result_commands(runner).err(),
            Moment::End { is_simulated } => final_problem(runner, is_simulated),
        }
    }

    fn check_has_run(&self, runner: &ScenarioRunner) -> Result<(), AddonError> {
        let run = ProgramRun::of(runner);
        if let Some(problem) = &run.not_ready {
            return Err(problem.clone().into());
        }
        Ok(run.health.check_files(&runner.scenario, runner.addons().host.as_deref())?)
    }

    fn reaction(
        &self,
        runner: &ScenarioRunner,
        view: &dyn View,
        client: &str,
        reaction: Reaction,
        now: SimTime,
        memo: &mut ReactionMemo,
    ) -> Option<(bool, String)> {
        reaction::has_reacted(runner, view, client, reaction, now, memo)
    }

    fn report(
        &self,
        runner: &ScenarioRunner,
        now: SimTime,
        result: &Result<(), RunFailure>,
    ) -> ClientReports {
        report::reports(runner, now, result)
    }

    fn records(&self, runner: &ScenarioRunner, world: Option<&World>) -> AddonRecords {
        let run = ProgramRun::of(runner);
        let observer = &runner.observer;
        AddonRecords {
            output: run.transcript.as_ref().map(|it| it.text(runner)).unwrap_or_default(),
            operations: run
                .lists_operations
                .then(|| run.verdicts.programs.operations(observer.checkers_of_addon())),
            dumped: run.snapshots.dumped.clone(),
            own: world.map(|world| Arc::new(Activity::new(runner, world)) as _),
        }
    }
}

/// Adds what a program has printed to the failure of a limit that it has exceeded.
fn with_output(runner: &ScenarioRunner, world: &World) -> Option<RunFailure> {
    match world.failure()? {
        WorldError::Program { error, .. } if error.is_cpu_limit() => Some(cpu_limit::reached(runner, world)),
        error @ WorldError::Program { name, .. } => {
            Some(RunFailure::expectation(format!("{error}{}", ProgramRun::of(runner).health.quote(name))))
        }
        _ => None,
    }
}

/// A program that has not worked explains the findings and the failures of the last phase.
fn final_problem(runner: &ScenarioRunner, is_simulated: bool) -> Option<RunFailure> {
    let problem = ProgramRun::of(runner).health.final_problem(is_simulated);
    // The finding of a program that has not caught up says at which input it crashes.
    let has_stalled =
        runner.observer.findings().iter().any(|(_, f)| f.violation.checker == Checker::NoProgress);
    problem.filter(|problem| !(has_stalled && problem.is_crash())).map(RunFailure::expectation)
}
