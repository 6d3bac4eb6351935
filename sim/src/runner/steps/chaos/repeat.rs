//! The `chaos` step of a what-if, which takes the faults of the original run at their times and on their nodes.
//!
//! It does not ask `keep` again. Otherwise a stricter setting would seem to help:
//!
//! 1. With `min.insync.replicas=2`, chaos kills one of three brokers four times, and each kill stalls the producer.
//! 2. With `min.insync.replicas=3`, `keep.min_isr` forbids every kill, and nothing stalls.

use account::{ScheduledStep, Tone};
use scenario::parse_step;
use serde_json::Value;
use wire::sans_io::Nanos;
use world::{SimTime, Simulation};

use super::Nemesis;
use crate::runner::{RunFailure, ScenarioRunner};

impl Nemesis<'_> {
    /// Executes `schedule`. Fails at the end if a fault names something that the change has removed.
    pub(super) async fn repeat(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        schedule: Vec<ScheduledStep>,
    ) -> Result<(), RunFailure> {
        let mut first_invalid = None;
        for ScheduledStep { at_seconds, step, .. } in schedule {
            let at = self.started_at + Nanos((at_seconds * 1e9).round() as u64);
            self.wait_until(runner, sim, at)?;

            if let Err(error) = parse_step(&runner.scenario, self.step.index, &step, &self.defined) {
                first_invalid
                    .get_or_insert(format!("cannot repeat {step} of the original run: {}", error.text));
                continue;
            }
            let result = match recovered_process(&step) {
                // The process may take longer to stop than it did, or may not have halted at all.
                Some(name) => self.recover(runner, sim, name).await,
                None => self.execute_json(runner, sim, step).await,
            };
            match result {
                // Its process is in another state now. The report counts such a fault as not applied.
                Err(RunFailure::Expectation(reason)) => {
                    let text = format!("has no effect now: {reason}");
                    runner.observer.add_entry(sim.world().now(), "chaos", text, Tone::Step);
                }
                result => result?,
            }
        }

        self.wait_until(runner, sim, self.until)?;
        self.undo_all(runner, sim).await?;
        first_invalid.map_or(Ok(()), |reason| Err(RunFailure::in_verb("chaos", reason)))
    }

    /// Even a wait of no time would deliver events, which the original did not do between two steps of one instant.
    fn wait_until(
        &mut self,
        runner: &mut ScenarioRunner,
        sim: &mut Simulation,
        at: SimTime,
    ) -> Result<(), RunFailure> {
        if at > sim.world().now() { self.advance_to(runner, sim, at) } else { Ok(()) }
    }
}

/// Returns the process that a step of [`Nemesis::recover`] brings back.
fn recovered_process(step: &Value) -> Option<&str> {
    let has_no_options = step.as_object()?.len() == 1;
    step.get("start").or(step.get("resume"))?.as_str().filter(|_| has_no_options)
}
