//! The key `restart` of a client or a node: starts a process again after it was killed or has failed, as a service manager does.

use account::Tone;
use scenario::Client;
use world::SimTime;

use super::addons::{Moment, Phase};
use super::environment::{ClusterProbe, ConditionInputs, Environment};
use super::target::process_named;
use super::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    /// Lets time pass as [`Environment::advance`] does. It also restarts processes, gives the add-on the turns that
    /// are due, and fails as soon as that does.
    pub fn advance<E: Environment>(
        &mut self,
        env: &mut E,
        deadline: SimTime,
        inputs: &ConditionInputs,
        mut done: impl FnMut(&ScenarioRunner, &E::Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        if self.observer.restarts.is_unused() && self.observer.follower().is_none() {
            return env.advance(self, deadline, inputs, done);
        }
        self.advance_with_restarts(env, deadline, inputs, &mut done)
    }

    /// The path of [`ScenarioRunner::advance`] for a run with restarts or an add-on.
    pub(super) fn advance_with_restarts<E: Environment>(
        &mut self,
        env: &mut E,
        deadline: SimTime,
        inputs: &ConditionInputs,
        done: &mut dyn FnMut(&ScenarioRunner, &E::Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        self.supervise_until(env, deadline, inputs, done).map_err(|failure| {
            let failed = env.probe().world().filter(|world| world.failure().is_some());
            failed.and_then(|world| self.addon_failure(Moment::WorldFailed(world))).unwrap_or(failure)
        })
    }

    fn supervise_until<E: Environment>(
        &mut self,
        env: &mut E,
        deadline: SimTime,
        inputs: &ConditionInputs,
        done: &mut dyn FnMut(&ScenarioRunner, &E::Probe) -> bool,
    ) -> Result<bool, RunFailure> {
        loop {
            let due = self.next_supervision();
            let until = due.map_or(deadline, |due| due.min(deadline)).max(env.now());
            let mut is_done = false;
            env.advance(self, until, inputs, |runner, probe| {
                is_done = done(runner, probe);
                is_done || runner.next_supervision() != due || runner.addon_failure(Moment::Waiting).is_some()
            })?;
            if let Some(failure) = self.addon_failure(Moment::Waiting) {
                return Err(failure);
            }
            if is_done {
                return Ok(true);
            }
            if self.next_turn_of_addon().is_some_and(|due| due <= env.now()) {
                self.run_addon_now(env, Phase::Due)?;
            }
            self.restart_due_processes(env)?;
            if until >= deadline && env.now() >= deadline {
                return Ok(false);
            }
        }
    }

    /// Returns the time of the next restart, or of the add-on's next turn.
    fn next_supervision(&self) -> Option<SimTime> {
        self.observer.restarts.next_due().into_iter().chain(self.next_turn_of_addon()).min()
    }

    fn next_turn_of_addon(&self) -> Option<SimTime> {
        self.client_addon()?.next_due(self)
    }

    fn restart_due_processes<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let (scenario, now) = (self.scenario.clone(), env.now());
        for node in scenario.all_nodes().filter(|node| node.restart.is_some()) {
            if self.take_due_restart(env, &node.name, now) {
                let proc = process_named(env.probe(), &node.name)?;
                env.start_now(proc).map_err(|error| RunFailure::in_verb("restart", error))?;
            }
        }
        for client in scenario.clients.iter().filter(|client| client.restart.is_some()) {
            for name in client.processes() {
                if self.take_due_restart(env, &name, now) {
                    let proc = self.prepare_client(env, client, &name);
                    env.start_now(proc).map_err(|error| RunFailure::in_verb("restart", error))?;
                }
            }
        }
        Ok(())
    }

    /// Returns whether a process must be restarted now. If so, the restart is no longer pending, and in the timeline.
    fn take_due_restart<E: Environment>(&mut self, env: &E, name: &str, now: SimTime) -> bool {
        if !self.observer.restarts.is_due(name, now) {
            return false;
        }
        self.observer.restarts.cancel(name);
        let is_down = !env.probe().process(name).is_some_and(|proc| env.probe().is_alive(proc));
        if is_down {
            self.observer.add_entry(now, name, "restarted".to_owned(), Tone::Plain);
        }
        is_down
    }

    /// Leaves those processes of a client down that are waiting for their restart.
    pub(super) fn cancel_restarts(&mut self, client: &Client) {
        client.processes().iter().for_each(|name| self.observer.restarts.cancel(name));
    }
}
