//! Finds out when a cluster that has missed `finally.within` would have recovered.
//!
//! The run ends at the deadline. Afterwards, copies of its world and its runner go on, so neither the digest nor the
//! verdict can change.

use world::{Runtime, SimTime, World};

use super::{has_converged, whole_seconds};
use crate::runner::environment::Environment;
use crate::runner::{RunFailure, ScenarioRunner};

const REMEDY: &str = "raise \"within\" in \"finally\", or remove it to wait as long as the settings require";

/// A run at the instant at which its deadline passed.
#[derive(Clone)]
pub(in crate::runner) struct OverdueRecovery {
    /// The time from which the deadline counted.
    began: SimTime,
    runner: ScenarioRunner,
    world: World,
}

impl ScenarioRunner {
    /// Notes that the failure which was just [explained](Self::explain_failure) is a cluster that has not recovered.
    pub(super) fn on_failed_recovery<E: Environment>(&mut self, env: &mut E, began: SimTime) {
        if self.scenario.finally.within.is_none() || !self.reports_failed_step() {
            return;
        }
        self.advise_on_recovery(format!("If the cluster only needs more time, {REMEDY}."));

        if let Some(world) = self.cloneable_world(env) {
            let copy = OverdueRecovery { began, runner: self.clone(), world: world.clone() };
            self.overdue_recovery = Some(Box::new(copy));
        }
    }

    /// Lets the copy go on, if there is one. This starts a runtime, so the run's own must have returned.
    pub(in crate::runner) fn follow_overdue_recovery(&mut self) {
        let Some(copy) = self.overdue_recovery.take() else { return };
        let OverdueRecovery { began, mut runner, world } = *copy;

        let result = world::run_in(Runtime::Plain, world, async move |sim| -> Result<String, RunFailure> {
            let pending = runner.pending_at_stall(sim).await?;
            let waited = whole_seconds(sim.now().since(began));

            Ok(match pending.first() {
                Some(reason) => {
                    format!("The cluster would not have recovered within {waited} either: {}.", reason.text)
                }
                None if has_converged(&runner, sim.world()) => {
                    format!("The cluster would have recovered after {waited}: {REMEDY}.")
                }
                None => format!("All that needs no operator would have recovered within {waited}: {REMEDY}."),
            })
        });
        // A copy that is interrupted or reaches the run's limit has shown nothing.
        if let Ok((_, Ok(advice))) = result {
            self.advise_on_recovery(advice);
        }
    }

    fn advise_on_recovery(&mut self, advice: String) {
        let (_, unsettled) = self.explained.as_mut().expect("a failed recovery is explained first");
        unsettled.advice = Some(advice);
    }
}
