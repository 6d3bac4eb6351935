//! `NoEndlessRetry`: once all faults have ended, the controller stops refusing a broker's request, or the broker gives up.

use checkers::{Checker, Observation};
use wire::sans_io::Nanos;
use world::World;

use super::{InspectedNode, Inspection, USUAL_DELAY, UndoneWork, WORKING_TIME, on_node};
use crate::runner::ScenarioRunner;
use crate::runner::recovery::bounds::LivenessBounds;

/// Fewer refusals can be those of different requests.
const MIN_REFUSALS: u64 = 3;

/// Inspects a cluster whose controllers are undisturbed, and whose active controller is `leader`.
pub(super) fn inspect(
    runner: &ScenarioRunner,
    world: &World,
    nodes: &[InspectedNode<'_>],
    leader: &InspectedNode<'_>,
    inspection: &mut Inspection,
) {
    // A request can be about any other node, so no fault of any node may last.
    let history = &runner.observer.outages.history;
    let all = || runner.observer.cluster.nodes.values().copied();
    let is_repaired = || {
        let of_links = all().flat_map(|proc| history.faults_between(proc, leader.proc));
        runner.calm_time(world, all().flat_map(|proc| history.faults_of(proc)).chain(of_links)).is_some()
    };
    if !is_repaired() {
        return;
    }
    inspection.checkers.push(Checker::NoEndlessRetry);

    // The controller rightly refuses a broker that an operator has unregistered.
    let is_registered = |broker: &&InspectedNode<'_>| {
        let registration = leader.view.image().broker(broker.def.id);
        registration.is_some_and(|it| Some(it.incarnation_id) == broker.view.incarnation_id())
    };
    for broker in nodes.iter().filter(is_registered) {
        for streak in world.refusal_streaks(broker.proc).filter(|streak| streak.count >= MIN_REFUSALS) {
            let text = format!(
                "{} has not recovered: it keeps sending {:?}, which the controller has refused with {} since {:.1} s.",
                broker.def.name,
                streak.api,
                streak.error,
                runner.observer.seconds(streak.first_at)
            );
            inspection.undone.push(UndoneWork {
                proc: broker.proc,
                violation: on_node(Observation::new(Checker::NoEndlessRetry, text), broker.def),
                patience: Nanos(LivenessBounds::of(runner).for_end_of_refusals().0 + WORKING_TIME.0),
                is_overdue: streak.last_at.since(streak.first_at) >= USUAL_DELAY,
            });
        }
    }
}
