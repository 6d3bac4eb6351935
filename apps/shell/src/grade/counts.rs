//! The counts in the goals of a task: where those of a relative goal begin, and when one has passed its bound for good.

use std::borrow::Cow;

use scenario::Condition;
use scenario::chapter::Goal;
use scenario::condition::{ClientFigure, FieldType, Figure, Test};
use sim::runner::ScenarioRunner;
use sim::runner::environment::view::SimView;
use sim::runner::steps::evaluate::{View, measure_count};
use wire::sorted::SortedMap;
use world::World;

use super::faults::may_delay_requests;

/// The values that the running counts of one goal had when its turn came, by the index of their condition.
#[derive(Clone, Default)]
pub(super) struct Baselines(SortedMap<usize, f64>);

impl Baselines {
    /// Returns the goal with absolute bounds. A count begins when it can first be measured, and no condition on it holds
    /// before that.
    pub fn anchored<'g>(
        &mut self,
        goal: &'g Goal,
        runner: &mut ScenarioRunner,
        world: &World,
    ) -> Cow<'g, Goal> {
        if !goal.is_relative {
            return Cow::Borrowed(goal);
        }

        let mut goal = goal.clone();
        for (index, condition) in goal.conditions.iter_mut().enumerate() {
            assert_eq!(condition.checks.len(), 1, "the conditions of a relative goal have been split");
            if !condition.checks[0].field.is_running_count() {
                continue;
            }
            if let Some(baseline) = self.0.get(&index).copied().or_else(|| count(condition, runner, world)) {
                self.0.insert(index, baseline);
                raise_bounds(&mut condition.checks[0].test, baseline);
            }
        }
        Cow::Owned(goal)
    }
}

fn raise_bounds(test: &mut Test, by: f64) {
    match test {
        Test::Number(_, bounds) => {
            bounds.low = bounds.low.map(|low| low + by);
            bounds.high = bounds.high.map(|high| high + by);
        }
        Test::Not(inner) => raise_bounds(inner, by),
        Test::All(parts) | Test::Any(parts) => parts.iter_mut().for_each(|part| raise_bounds(part, by)),
        other => unreachable!("{other:?} is no test of a count"),
    }
}

/// Returns true if the condition has a count that cannot fall, and that is above all the values which it accepts.
pub(super) fn has_passed_for_good(condition: &Condition, runner: &mut ScenarioRunner, world: &World) -> bool {
    condition.checks.iter().any(|check| {
        let alone = condition.with_only(check.clone());
        let is_loss = check.field.value == FieldType::Number(&Figure::Client(ClientFigure::Lost));
        let least = if check.field.is_running_count() {
            count(&alone, runner, world)
        } else if is_loss && has_no_hidden_copies(runner, world) {
            count(&alone, &mut runner.validated_against_logs(world), world)
        } else {
            None
        };
        least.is_some_and(|least| !accepts_any_from(&check.test, least))
    })
}

/// Returns true if a message that the leaders lack is nowhere else. Otherwise a loss can be taken back:
///
/// 1. broker-1 acknowledges B alone, and dies.
/// 2. broker-2 is elected, although it lacks B. So B counts as lost.
/// 3. broker-2 dies, and broker-1 is elected before it has truncated its log. B is back.
fn has_no_hidden_copies(runner: &ScenarioRunner, world: &World) -> bool {
    let view = SimView { runner, world };
    let all_replicas_agree = runner.observer.cluster.partitions.iter().all(|((topic, index), state)| {
        state.isr.len() == state.replicas.len() && view.same_log(topic, *index) == Some(true)
    });
    runner.scenario.clusters().count() == 1 && all_replicas_agree && !may_delay_requests(world)
}

/// Returns true if a test accepts a whole number that is at least `least`. Its result changes only at its bounds.
fn accepts_any_from(test: &Test, least: f64) -> bool {
    let mut candidates = vec![least];
    for (atom, _) in test.atoms() {
        let Test::Number(_, bounds) = atom else { unreachable!("{atom:?} is no test of a count") };
        let ends = bounds.low.into_iter().chain(bounds.high);
        candidates.extend(ends.flat_map(|end| [end.floor(), end.floor() + 1.0]));
    }
    candidates.into_iter().any(|value| value >= least && test.accepts_number(value))
}

fn count(condition: &Condition, runner: &mut ScenarioRunner, world: &World) -> Option<f64> {
    let (cluster, condition) = runner.localize(condition);
    runner.in_cluster(cluster, |runner| measure_count(&condition, &SimView { runner, world }))
}
