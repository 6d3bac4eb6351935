//! Starts the programs that others need, and waits until they are ready.

use sim::runner::addons::Probe;
use sim::runner::environment::ProcessAction;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sans_io::Nanos;

use crate::observer::ProgramRun;
use crate::observer::dependencies::Readiness;
use crate::observer::program_output::Quote;
use crate::runner::ProgramRunner;

const READY_SECONDS: u64 = 60;
/// Readiness depends on time too, so it is examined this often even without an event.
const POLL_INTERVAL: Nanos = Nanos::from_millis(100);

/// The reason why the programs that need a dependency cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    #[error("{name} exited with {code} before it was ready{output}")]
    Failed { name: String, code: i32, output: Quote },
    #[error(
        "{name} exited with 0 without listening or connecting{output}\n  = help: a server must stay in the foreground"
    )]
    Exited { name: String, output: Quote },
    #[error(
        "{name} was not ready after {READY_SECONDS} s{output}\n  = help: a program that another needs must listen on \
         a TCP port, or connect to a broker or a program"
    )]
    TimedOut { name: String, output: Quote },
}

impl ProgramRunner<'_> {
    /// Starts the dependencies that are down, each after those that it needs, and waits until all are ready.
    pub(super) async fn start_dependencies(&mut self) -> Result<Result<(), NotReady>, RunFailure> {
        for layer in self.scenario().dependency_layers() {
            self.stage.deliver_events();
            // Once the run has begun, the state of a program under test is a matter for its verdict.
            let layer = layer.into_iter().filter(|client| {
                let is_tested = client.program().is_some_and(|program| program.delivery.is_some());
                !is_tested
                    || !self.stage.runner().observer.stats(&client.name).is_some_and(|stats| stats.started)
            });
            let names: Vec<String> = layer.flat_map(|client| client.processes()).collect();
            for name in &names {
                if matches!(readiness(self.stage.runner(), self.probe(), name), Readiness::Down(_)) {
                    let started = self.stage.control(self.process(name), ProcessAction::Start).await;
                    started.map_err(|error| RunFailure::in_verb("start", error))?;
                }
            }
            self.stage.deliver_events();
            let waited = self.await_readiness(&names);
            // An exit also ends the wait with a failure, which says less.
            let exited = names.iter().find_map(|name| self.early_exit(name));
            if let Some(problem) = exited {
                return Ok(Err(problem));
            }
            waited?;
            if let Some(name) = names
                .into_iter()
                .find(|it| readiness(self.stage.runner(), self.probe(), it) == Readiness::Starting)
            {
                return Ok(Err(NotReady::TimedOut { output: self.run().health.quote(&name), name }));
            }
        }
        Ok(Ok(()))
    }

    /// Waits until none of these processes is starting, one has exited, or their time is over.
    fn await_readiness(&mut self, names: &[String]) -> Result<(), RunFailure> {
        let deadline = self.now() + Nanos::from_secs(READY_SECONDS);
        let is_decided = |runner: &ScenarioRunner, probe: &dyn Probe| {
            let states = || names.iter().map(|name| readiness(runner, probe, name));
            states().all(|state| state != Readiness::Starting)
                || states().any(|it| matches!(it, Readiness::Down(_)))
        };
        while self.now() < deadline && !self.run_until(POLL_INTERVAL.0, is_decided)? {}
        Ok(())
    }

    fn early_exit(&self, process: &str) -> Option<NotReady> {
        let Readiness::Down(Some(code)) = readiness(self.stage.runner(), self.probe(), process) else {
            return None;
        };
        let name = process.to_owned();
        let output = self.run().health.quote(process);
        Some(if code == 0 {
            NotReady::Exited { name, output }
        } else {
            NotReady::Failed { name, code, output }
        })
    }
}

fn readiness(runner: &ScenarioRunner, probe: &dyn Probe, process: &str) -> Readiness {
    ProgramRun::of(runner).health.dependencies.readiness(process, probe.now())
}
