//! The key `cpu_limit`: describes a run whose programs have used all their processor time.

use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;
use world::World;

use crate::observer::ProgramRun;

pub(crate) fn reached(runner: &ScenarioRunner, world: &World) -> RunFailure {
    let health = &ProgramRun::of(runner).health;
    let limit = runner.scenario.cpu_limit.expect("processor time is measured only with a limit");
    let (name, used) =
        world.processor_times().max_by_key(|(_, used)| *used).unwrap_or(("a program", Nanos::ZERO));
    let phase = runner.describe_progress();
    let requests = match health.requests(name) {
        (count, Some((api, at))) => {
            format!(
                "Its last request was {api:?} at {:.1} s, of {count} in all",
                runner.observer.seconds(at).max(0.0)
            )
        }
        _ => "It had sent no request".to_owned(),
    };
    RunFailure::CpuLimit(format!(
        "the run was not finished, because its programs reached the limit of {limit} of processor time. To give them \
         more, raise cpu_limit, or --cpu-limit of `highwater test`. {name} had used {:.1} s in {:.1} s of virtual \
         time, {phase}. {requests}{}",
        used.0 as f64 / 1e9,
        runner.observer.seconds(world.now()).max(0.0),
        health.quote(name)
    ))
}
