//! Hooks that generate further steps while a scenario runs, as `explore` does for its liveness phase.

use std::fmt;

use world::World;

use super::ScenarioRunner;

/// Extends and inspects a run. `P` is the [`ClusterProbe`](super::environment::ClusterProbe) of the environment.
pub trait Script<P = World>: Send {
    /// Called before the cluster starts.
    fn before_run(&mut self, _runner: &mut ScenarioRunner) {}

    /// Called when all steps were executed. Returns whether it added further ones.
    fn add_steps(&mut self, _runner: &mut ScenarioRunner, _probe: &P) -> bool {
        false
    }

    /// Called when a step did not hold. Returns whether the run continues.
    fn tolerates_failure(&mut self, _runner: &ScenarioRunner, _probe: &P) -> bool {
        false
    }

    /// Called when the run has ended, with or without success.
    fn after_run(&mut self, _runner: &ScenarioRunner, _probe: &P) {}
}

impl fmt::Debug for dyn Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Script")
    }
}

/// The script of a run that ends with the scenario's last step.
pub struct NoScript;

impl<P> Script<P> for NoScript {}
