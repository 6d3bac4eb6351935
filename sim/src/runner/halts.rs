//! Halts a simulated run at given instants, so that a test can inspect its state there. A halt can delay a polled
//! expectation by one interval, so the test must compare the digest with that of a plain run.

use world::{SimTime, Simulation, World};

use super::environment::{ConditionInputs, Environment};
use super::{RunFailure, ScenarioRunner};

type Inspect = Box<dyn FnMut(&ScenarioRunner, &World) + Send + Sync>;

/// The halts that are still to come.
#[derive(Default)]
pub(super) struct Halts(Option<Box<Pending>>);

struct Pending {
    /// The next one is last.
    instants: Vec<SimTime>,
    inspect: Inspect,
}

/// The clone of a run is hypothetical, so it is not inspected.
impl Clone for Halts {
    fn clone(&self) -> Halts {
        Halts(None)
    }
}

impl Halts {
    #[inline]
    pub(crate) fn are_set(&self) -> bool {
        self.0.is_some()
    }
}

impl ScenarioRunner {
    /// Calls `inspect` at each of `instants` that the run passes, in every phase, chaos and recovery included.
    pub fn halt_at(
        &mut self,
        mut instants: Vec<SimTime>,
        inspect: impl FnMut(&ScenarioRunner, &World) + Send + Sync + 'static,
    ) {
        instants.sort_by_key(|instant| std::cmp::Reverse(*instant));
        self.halts = Halts(Some(Box::new(Pending { instants, inspect: Box::new(inspect) })));
    }
}

/// [`Environment::advance`] for a runner that has halts.
#[cold]
pub(super) fn advance(
    runner: &mut ScenarioRunner,
    simulation: &mut Simulation,
    deadline: SimTime,
    inputs: &ConditionInputs,
    done: &mut dyn FnMut(&ScenarioRunner, &World) -> bool,
) -> Result<bool, RunFailure> {
    let mut pending = runner.halts.0.take().expect("the caller has checked that there are halts");
    let mut resumed_at = None;
    let result = loop {
        let halt = pending.instants.last().copied().filter(|instant| *instant < deadline);
        // The condition is not evaluated at a halt, since that could end a step earlier than in a plain run.
        let is_halt = |world: &World| [halt, resumed_at].contains(&Some(world.now()));
        let until = halt.map_or(deadline, |halt| halt.max(simulation.world().now()));
        let result = Environment::advance(simulation, runner, until, inputs, |runner, world| {
            !is_halt(world) && done(runner, world)
        });
        if halt.is_none() || !matches!(result, Ok(false)) {
            break result;
        }
        (pending.inspect)(runner, simulation.world());
        resumed_at = pending.instants.pop();
    };
    runner.halts.0 = Some(pending);
    result
}
