//! Finds out whether an expectation without `within` would have held a moment later.
//!
//! The run ends at the unmet expectation. Afterwards, copies of its world and its runner go on without further steps, so
//! neither the digest nor the verdict can change.

use scenario::{Duration, Expect, ExpectField, Matcher};
use wire::sans_io::Nanos;
use world::{Runtime, World};

use super::evaluate::{self, View};
use super::expectation::ExpectationPoller;
use crate::runner::environment::{ClusterProbe, Environment};
use crate::runner::{RunFailure, ScenarioRunner};

/// The virtual time for which the copy goes on. Kafka's default sessions and its limit on a follower's lag are shorter.
const HORIZON: Nanos = Nanos::from_secs(60);
/// A copy that has used its frames in less than this time has not shown that waiting is useless.
const MOMENT: Nanos = Nanos::from_secs(5);
/// The copy delivers about as many frames as the run has, and may always deliver this many.
const MIN_FRAME_BUDGET: u64 = 20_000;
/// The virtual time between two looks at that budget.
const SLICE: Duration = Duration(Nanos::from_millis(500).0);
/// The values that are recommended for `within`, in seconds.
const ROUND_SECONDS: [u64; 7] = [1, 2, 5, 10, 30, 60, 120];

/// An unmet expectation without `within`, and the run at that instant.
#[derive(Clone)]
pub(in crate::runner) struct CheckedAtOnce {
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
    /// Notes that the failure which was just [explained](Self::explain_failure) is an expectation without `within`.
    pub(super) fn on_missing_within<E: Environment>(&mut self, env: &mut E, expect: &Expect) {
        // An experiment repeats a step whose advice belongs to the original run.
        if self.replay.experiment.is_some() || is_past_a_bound(expect, &env.probe().view(self)) {
            return;
        }
        self.set_advice(&Later::Unknown, E::EXPECTATION_GRACE);

        if let Some(world) = self.cloneable_world(env).filter(|_| self.reports_failed_step()) {
            let copy = CheckedAtOnce { expect: expect.clone(), runner: self.clone(), world: world.clone() };
            self.checked_at_once = Some(Box::new(copy));
        }
    }

    /// Lets the copy go on, if the run has ended at an expectation without `within`. It starts a runtime, so the run's own
    /// must have returned.
    pub(in crate::runner) fn look_ahead(&mut self) {
        let Some(copy) = self.checked_at_once.take() else { return };
        let CheckedAtOnce { expect, mut runner, world } = *copy;

        let result = world::run_in(Runtime::Plain, world, async move |simulation| {
            go_on(&mut runner, simulation, &expect)
        });
        let later = result.ok().and_then(|(_, later)| later.ok());
        self.set_advice(&later.unwrap_or(Later::Unknown), None);
    }

    fn set_advice(&mut self, later: &Later, grace: Option<Duration>) {
        let (_, unsettled) = self.explained.as_mut().expect("an unmet expectation is explained first");
        unsettled.advice = advice(later, grace);
        unsettled.would_have_held = matches!(later, Later::HoldsAfter(_));
    }
}

/// Returns true if a figure that only grows is above its bound, so that no wait can help.
fn is_past_a_bound(expect: &Expect, view: &dyn View) -> bool {
    use ExpectField::{Duplicated, Failed, Indefinite, LongestOutage, Lost, Missed, Reprocessed};

    expect.fields.iter().any(|(field, matcher)| {
        let only_grows =
            matches!(field, Duplicated | Failed | Indefinite | LongestOutage | Lost | Missed | Reprocessed);
        let (Matcher::Number(bound) | Matcher::Between(_, Some(bound))) = matcher else { return false };

        // These figures are whole numbers. One that is still unknown is neither within its bound nor above it.
        let above = Matcher::Between(Some(bound.floor() + 1.0), None);
        only_grows
            && evaluate::holds(&Expect { fields: vec![(*field, above)], ..expect.clone() }, view).is_ok()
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
    let frame_limit = frames + frames.max(MIN_FRAME_BUDGET);

    let mut poller = ExpectationPoller::new(expect);
    while !poller.poll_until(runner, simulation, SLICE, true)? {
        let elapsed = simulation.now().since(started);
        if elapsed >= HORIZON || simulation.world().counts().frames > frame_limit {
            return Ok(if elapsed >= MOMENT { Later::StaysUnmet } else { Later::Unknown });
        }
    }
    let waited = simulation.now().since(started);

    Ok(match expect.holds_for {
        Some(span) if poller.poll_until(runner, simulation, span, false)? => Later::StaysUnmet,
        _ => Later::HoldsAfter(waited),
    })
}

/// `grace` is the time that the environment gives to an expectation without `within`.
fn advice(later: &Later, grace: Option<Duration>) -> Option<String> {
    let checked = match grace {
        Some(grace) => format!("The step has no \"within\", so it waited only {grace}"),
        None => "The step has no \"within\", so it was checked at once".to_owned(),
    };
    match later {
        Later::StaysUnmet => None,
        Later::Unknown => {
            Some(format!("{checked}. If the condition needs time, add \"within\": \"30s\" to the step."))
        }
        Later::HoldsAfter(waited) => {
            // Other seeds need more time, or less.
            let mut choices = ROUND_SECONDS.into_iter().map(Nanos::from_secs);
            let within = choices.find(|within| within.0 >= 2 * waited.0).unwrap_or(Nanos(2 * HORIZON.0));
            let seconds = (waited.0 as f64 / 1e8).ceil() / 10.0;
            Some(format!(
                "{checked}. It would have held {seconds:.1} s later: add \"within\": \"{}\" to the step.",
                Duration(within.0)
            ))
        }
    }
}
