//! The key `cpu_limit`: describes a run whose programs have used all their processor time.

use wire::sans_io::Nanos;
use world::World;

use super::experiment::Ending;
use super::{RunFailure, ScenarioRunner};

impl ScenarioRunner {
    pub(super) fn cpu_limit_reached(&self, world: &World) -> RunFailure {
        let limit = self.scenario.cpu_limit.expect("processor time is measured only with a limit");
        let (name, used) =
            world.processor_times().max_by_key(|(_, used)| *used).unwrap_or(("a program", Nanos::ZERO));
        let phase = match self.replay.log.ending {
            Ending::Finish => "after the last step".to_owned(),
            _ if self.label.is_empty() => "before the first step".to_owned(),
            _ => format!("in step {}", self.label),
        };
        let requests = match self.observer.programs.requests(name) {
            (count, Some((api, at))) => {
                format!(
                    "Its last request was {api:?} at {:.1} s, of {count} in all",
                    self.observer.seconds(at).max(0.0)
                )
            }
            _ => "It had sent no request".to_owned(),
        };
        RunFailure::CpuLimit(format!(
            "the run was not finished, because its programs reached the limit of {limit} of processor time. To give them \
             more, raise cpu_limit, or --cpu-limit of `highwater test`. {name} had used {:.1} s in {:.1} s of virtual \
             time, {phase}. {requests}{}",
            used.0 as f64 / 1e9,
            self.observer.seconds(world.now()).max(0.0),
            self.observer.programs.quote(name)
        ))
    }
}
