//! Finds out when an unmet expectation would have held.
//!
//! The run ends at the unmet expectation. Afterwards, copies of its world and its runner go on without further steps, so
//! neither the digest nor the verdict can change.

use scenario::condition::{Bounds, FieldCheck, Test};
use scenario::{Condition, Duration, Expect};
use wire::sans_io::Nanos;
use world::{Runtime, World};

use super::evaluate::{Purpose, View, Watch, evaluate};
use crate::runner::environment::{ClusterProbe, Environment};
use crate::runner::{RunFailure, ScenarioRunner};

/// The virtual time for which the copy goes on. Kafka's default sessions and its limit on a follower's lag are shorter.
const HORIZON: Nanos = Nanos::from_secs(60);
/// The same after a `within`, which may have to outlast a rebalance of five minutes and a session.
const LONG_HORIZON: Nanos = Nanos::from_secs(360);
/// A copy that has used its frames in less than this time has not shown that waiting is useless.
const MOMENT: Nanos = Nanos::from_secs(5);
/// The copy delivers about as many frames as the run has, and may always deliver this many.
const MIN_FRAME_BUDGET: u64 = 20_000;
/// After a `within`, the copy gets this many times those frames.
const LONG_BUDGET_FACTOR: u64 = 3;
/// The virtual time between two looks at that budget.
const SLICE: Duration = Duration(Nanos::from_millis(500).0);
/// The values that are recommended for `within`, in seconds.
const ROUND_SECONDS: [u64; 9] = [1, 2, 5, 10, 30, 60, 120, 300, 600];

/// An expectation that has not come true in time, and the run at that instant.
#[derive(Clone)]
pub(in crate::runner) struct LateExpectation {
    /// With its targets bound, and without the prefix of its cluster.
    expect: Expect,
    runner: ScenarioRunner,
    world: World,
}

/// What would have become of an expectation.
enum Later {
    HoldsAfter(Nanos),
    StaysUnmet,
    Unknown,
}

impl ScenarioRunner {
    /// Notes that the failure which was just [explained](Self::explain_failure) is an expectation that has not come
    /// true in time.
    pub(super) fn on_deadline_passed<E: Environment>(&mut self, env: &mut E, expect: Expect) {
        // An experiment repeats a step whose advice belongs to the original run.
        if self.replay.experiment.is_some() || is_past_a_bound(&expect.condition, &env.probe().view(self)) {
            return;
        }
        self.set_advice(&Later::Unknown, expect.within, E::EXPECTATION_GRACE);

        if let Some(world) = self.cloneable_world(env).filter(|_| self.reports_failed_step()) {
            let copy = LateExpectation { expect, runner: self.clone(), world: world.clone() };
            self.late_expectation = Some(Box::new(copy));
        }
    }

    /// Lets the copy go on, if the run has ended at such an expectation. It starts a runtime, so the run's own
    /// must have returned.
    pub(in crate::runner) fn look_ahead(&mut self) {
        let Some(copy) = self.late_expectation.take() else { return };
        let LateExpectation { expect, mut runner, world } = *copy;
        let within = expect.within;

        let result = world::run_in(Runtime::Plain, world, async move |simulation| {
            go_on(&mut runner, simulation, &expect)
        });
        let later = result.ok().and_then(|(_, later)| later.ok());
        self.set_advice(&later.unwrap_or(Later::Unknown), within, None);
    }

    fn set_advice(&mut self, later: &Later, within: Option<Duration>, grace: Option<Duration>) {
        let (_, unsettled) = self.explained.as_mut().expect("an unmet expectation is explained first");
        unsettled.advice = advice(later, within, grace);
        unsettled.would_have_held = within.is_none() && matches!(later, Later::HoldsAfter(_));
    }
}

/// Returns true if a figure that only grows is above its bound, so that no wait can help.
fn is_past_a_bound(condition: &Condition, view: &dyn View) -> bool {
    condition.checks.iter().filter(|check| check.field.only_grows).any(|check| {
        let Test::Number(figure, Bounds { high: Some(bound), .. }) = &check.test else { return false };

        // A figure that is still unknown is neither within its bound nor above it.
        let above = Test::Number(figure.clone(), Bounds { low: Some(bound.next_up()), high: None });
        evaluate(&condition.with_only(FieldCheck { field: check.field, test: above }), view).holds
    })
}

/// Waits for an expectation as its step would with `within`.
fn go_on(
    runner: &mut ScenarioRunner,
    simulation: &mut world::Simulation,
    expect: &Expect,
) -> Result<Later, RunFailure> {
    let started = simulation.now();
    let frames = simulation.world().counts().frames;
    let (horizon, factor) =
        if expect.within.is_some() { (LONG_HORIZON, LONG_BUDGET_FACTOR) } else { (HORIZON, 1) };
    let frame_limit = frames + factor * frames.max(MIN_FRAME_BUDGET);

    let mut watch = Watch::new(expect.condition.clone(), Purpose::Wait);
    while !runner.wait_for(simulation, &mut watch, SLICE)? {
        let elapsed = simulation.now().since(started);
        if elapsed >= horizon || simulation.world().counts().frames > frame_limit {
            return Ok(if elapsed >= MOMENT { Later::StaysUnmet } else { Later::Unknown });
        }
    }
    let waited = simulation.now().since(started);

    Ok(match expect.holds_for {
        Some(span) if !runner.keeps_holding(simulation, &mut watch, span)? => Later::StaysUnmet,
        _ => Later::HoldsAfter(waited),
    })
}

/// `grace` is the time that the environment gives to an expectation without `within`.
fn advice(later: &Later, within: Option<Duration>, grace: Option<Duration>) -> Option<String> {
    let checked = match grace {
        Some(grace) => format!("The step has no \"within\", so it waited only {grace}"),
        None => "The step has no \"within\", so it was checked at once".to_owned(),
    };
    let seconds = |time: Nanos| (time.0 as f64 / 1e8).ceil() / 10.0;

    match (later, within) {
        (Later::StaysUnmet, _) | (Later::Unknown, Some(_)) => None,
        (Later::Unknown, None) => {
            Some(format!("{checked}. If the condition needs time, add \"within\": \"30s\" to the step."))
        }
        (Later::HoldsAfter(waited), None) => Some(format!(
            "{checked}. It would have held {:.1} s later: add \"within\": \"{}\" to the step.",
            seconds(*waited),
            with_margin(*waited)
        )),
        (Later::HoldsAfter(late), Some(within)) => {
            let waited = Nanos(within.0 + late.0);
            Some(format!(
                "It would have held {:.1} s later, after {:.1} s in all. If that is acceptable, write \"within\": \"{}\".",
                seconds(*late),
                seconds(waited),
                with_margin(waited)
            ))
        }
    }
}

/// Returns a round time of at least twice `waited`, since other seeds need more time, or less.
fn with_margin(waited: Nanos) -> Duration {
    let least = 2 * waited.0;
    let round =
        ROUND_SECONDS.map(|seconds| Nanos::from_secs(seconds).0).into_iter().find(|round| *round >= least);
    Duration(round.unwrap_or(least.next_multiple_of(HORIZON.0)))
}
