//! Starts the programs that others need, and waits until they are ready.

use wire::sans_io::Nanos;

use super::start;
use crate::observer::dependencies::Readiness;
use crate::observer::program_output::Quote;
use crate::runner::environment::{ClusterProbe, Environment};
use crate::runner::target::process_named;
use crate::runner::{RunFailure, ScenarioRunner};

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

impl ScenarioRunner {
    /// Starts the dependencies that are down, each after those that it needs, and waits until all are ready.
    pub(in crate::runner) async fn start_dependencies<E: Environment>(
        &mut self,
        env: &mut E,
    ) -> Result<Result<(), NotReady>, RunFailure> {
        for layer in self.scenario.clone().dependency_layers() {
            env.deliver_events(self);
            // Once the run has begun, the state of a program under test is a matter for its verdict.
            let layer = layer.into_iter().filter(|client| {
                let is_tested = client.program().is_some_and(|program| program.delivery.is_some());
                !is_tested || !self.observer.stats(&client.name).is_some_and(|stats| stats.started)
            });
            let names: Vec<String> = layer.flat_map(|client| client.processes()).collect();
            for name in &names {
                let proc = process_named(env.probe(), name)?;
                if matches!(self.readiness(env.probe(), name), Readiness::Down(_)) {
                    start(env, proc).await?;
                }
            }
            env.deliver_events(self);
            let waited = self.await_readiness(env, &names);
            // An exit also ends the wait with a failure, which says less.
            let exited = names.iter().find_map(|name| self.early_exit(env.probe(), name));
            if let Some(problem) = exited {
                return Ok(Err(problem));
            }
            waited?;
            if let Some(name) =
                names.into_iter().find(|it| self.readiness(env.probe(), it) == Readiness::Starting)
            {
                return Ok(Err(NotReady::TimedOut { output: self.observer.programs.quote(&name), name }));
            }
        }
        Ok(Ok(()))
    }

    /// Waits until none of these processes is starting, one has exited, or their time is over.
    fn await_readiness<E: Environment>(&mut self, env: &mut E, names: &[String]) -> Result<(), RunFailure> {
        let deadline = env.now() + Nanos::from_secs(READY_SECONDS);
        let is_decided = |runner: &ScenarioRunner, probe: &E::Probe| {
            let states = || names.iter().map(|name| runner.readiness(probe, name));
            states().all(|state| state != Readiness::Starting)
                || states().any(|it| matches!(it, Readiness::Down(_)))
        };
        while env.now() < deadline && !self.run_until(env, POLL_INTERVAL.0, is_decided)? {}
        Ok(())
    }

    fn readiness(&self, probe: &impl ClusterProbe, process: &str) -> Readiness {
        self.observer.programs.dependencies.readiness(process, probe.now())
    }

    fn early_exit(&self, probe: &impl ClusterProbe, process: &str) -> Option<NotReady> {
        let Readiness::Down(Some(code)) = self.readiness(probe, process) else { return None };
        let (name, output) = (process.to_owned(), self.observer.programs.quote(process));
        Some(if code == 0 {
            NotReady::Exited { name, output }
        } else {
            NotReady::Failed { name, code, output }
        })
    }
}
