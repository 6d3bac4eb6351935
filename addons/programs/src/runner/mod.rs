//! Acts on a run in the turns that the simulator gives the add-on.

pub(crate) mod census;
pub(crate) mod cpu_limit;
pub(crate) mod dependencies;
pub(crate) mod finish;
mod liveness_probes;
pub(crate) mod reaction;
pub(crate) mod snapshots;

use std::any::Any;
use std::sync::Arc;

use scenario::Scenario;
use sim::runner::addons::{Phase, Probe, Stage};
use sim::runner::environment::{ConditionInputs, ProcessAction};
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use crate::ProgramsAddon;
use crate::observer::ProgramRun;
use crate::verdict::Programs;

/// One turn of the add-on.
pub(crate) struct ProgramRunner<'a> {
    pub addon: &'a ProgramsAddon,
    pub stage: &'a mut dyn Stage,
}

impl ProgramRunner<'_> {
    pub async fn act(mut self, phase: Phase) -> Result<(), RunFailure> {
        match phase {
            Phase::Start => self.start().await,
            Phase::Due => self.run_liveness_probes(),
            Phase::AfterSteps => self.after_steps().await,
            Phase::Finish => {
                self.select_own_cluster();
                self.finish_programs().await
            }
            Phase::Dump(at) => {
                self.take_stacks(at);
                Ok(())
            }
        }
    }

    /// Starts the dependencies, and reads the results that exist before any input.
    async fn start(&mut self) -> Result<(), RunFailure> {
        if let Some(world) = self.stage.world_mut().filter(|_| self.addon.takes_census) {
            world.start_census();
        }

        let scenario = self.scenario();
        if scenario.clients.iter().any(|client| scenario.is_dependency(client)) {
            // A dependency may look up the name of any other program.
            for (client, _) in scenario.programs() {
                client.processes().iter().for_each(|process| _ = self.stage.prepare_client(client, process));
            }
            if let Err(problem) = self.start_dependencies().await? {
                return Err(RunFailure::expectation(self.run_mut().not_ready.insert(problem)));
            }
            self.stage.mark_change();
        }

        if scenario.programs().any(|(_, program)| program.has_result_commands()) {
            self.read_initial_results().await?;
        }
        Ok(())
    }

    async fn after_steps(&mut self) -> Result<(), RunFailure> {
        // A program can be expected to catch up only with a healthy cluster.
        if self.scenario().programs().any(|(_, program)| program.delivery.is_some()) {
            self.select_own_cluster();
            self.restore_for_programs().await?;
            self.await_accepted_requests().await?;
        }

        self.run_mut().feeders = self.running_feeders();
        Ok(())
    }

    fn select_own_cluster(&mut self) {
        self.stage.select(self.stage.runner().observer.cluster_of_addon());
    }

    /// Returns the scenario as it is seen from the selected cluster.
    fn scenario(&self) -> Arc<Scenario> {
        self.stage.runner().scenario.clone()
    }

    fn probe(&self) -> &dyn Probe {
        self.stage.probe()
    }

    fn now(&self) -> SimTime {
        self.probe().now()
    }

    fn run(&self) -> &ProgramRun {
        ProgramRun::of(self.stage.runner())
    }

    fn run_mut(&mut self) -> &mut ProgramRun {
        let follower: &mut dyn Any = self.stage.follower_mut();
        follower.downcast_mut().expect("the add-on has made the follower")
    }

    fn programs_mut(&mut self) -> &mut Programs {
        &mut self.run_mut().verdicts.programs
    }

    /// See [`ScenarioRunner::run_until`].
    fn run_until(
        &mut self,
        timeout: u64,
        mut done: impl FnMut(&ScenarioRunner, &dyn Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        self.stage.advance(self.now() + Nanos(timeout), &ConditionInputs::default(), &mut done)
    }

    /// Applies an action that the end of a run needs.
    async fn control(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), RunFailure> {
        self.stage.control(proc, action).await.map_err(RunFailure::liveness)
    }

    /// Returns a process that the runner has prepared.
    fn process(&self, name: &str) -> ProcId {
        self.probe().process(name).expect("the process of a program is prepared before it is needed")
    }
}

/// Returns the journals of a run's programs.
fn programs_of(runner: &ScenarioRunner) -> &Programs {
    &ProgramRun::of(runner).verdicts.programs
}
