//! The main loop of a simulated run that has [functions](world::program::function).
//!
//! It checks its condition at the same points as the loop of `simulated.rs`. That one takes many steps at once, which
//! is faster, but a function's timer may be due between any two of them.

use world::{SimTime, Simulation, World};

use super::TimeDependence;
use super::simulated::{POLL_INTERVAL, next_poll, next_timed_change};
use crate::runner::{RunFailure, ScenarioRunner};

/// See [`Environment::advance`](super::Environment::advance).
#[cold]
pub(crate) fn advance(
    runner: &mut ScenarioRunner,
    stage: &mut Simulation,
    deadline: SimTime,
    dependence: TimeDependence,
    done: &mut dyn FnMut(&ScenarioRunner, &World) -> bool,
) -> Result<bool, RunFailure> {
    runner.observe(stage.world_mut());
    if done(runner, stage.world()) {
        return Ok(true);
    }
    stage.with_functions(async |stage| {
        loop {
            let before = stage.world().now();
            let limit = next_timed_change(dependence, runner, before).map_or(deadline, |at| at.min(deadline));
            stage.run_functions(limit).await?;
            let next_event = stage.world().next_at().filter(|next| *next <= limit);
            match next_event {
                Some(at) => stage.run_until_event(at, next_poll(runner, before))?,
                None => stage.run_until(limit)?,
            }
            let had_events = runner.observe(stage.world_mut());
            let now = stage.world().now();
            runner.sample_outages_if_due(stage.world());
            let is_new_interval = now.0 / POLL_INTERVAL != before.0 / POLL_INTERVAL;
            if (had_events || is_new_interval || next_event.is_none()) && done(runner, stage.world()) {
                return Ok(true);
            }
            if next_event.is_none() && now == deadline {
                return Ok(false);
            }
            if is_new_interval {
                runner.check_interrupt(now)?;
            }
            runner.check_time_limit(now, "virtual time")?;
        }
    })
}
