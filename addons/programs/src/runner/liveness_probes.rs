//! Carries out what the [liveness probes](crate::observer::liveness_probes) of programs have decided.

use std::sync::Arc;

use account::Tone;
use scenario::program::{PROBE_VARIABLE, Program};
use sim::runner::RunFailure;
use sim::runner::environment::ProcessAction;
use wire::sans_io::Nanos;
use world::program::{LaunchOptions, builtin};
use world::{ProcId, ProcSpec, ProcessFactory};

use super::ProgramRunner;
use crate::launch;
use crate::observer::liveness_probes::{LivenessProbe, ProbeAction};

impl ProgramRunner<'_> {
    pub(super) fn run_liveness_probes(&mut self) -> Result<(), RunFailure> {
        let now = self.now();
        while let Some((probe, action)) = self.run_mut().liveness_probes.take_due(now) {
            let instance = self.process(&probe.process);
            // Each action ends the checks so far.
            if let Some(checker) = probe.checker {
                self.signal(checker, ProcessAction::Kill)?;
            }

            match action {
                ProbeAction::StartChecks => {
                    let checker = probe.checker.unwrap_or_else(|| self.add_checker(&probe));
                    self.run_mut().liveness_probes.set_checker(&probe.process, checker);
                    let started = self.stage.control_now(checker, ProcessAction::Start);
                    started.map_err(|error| RunFailure::in_verb("liveness", error))?;
                }
                ProbeAction::StopChecks => {}
                ProbeAction::Terminate => {
                    let text = format!("failed its liveness probe: {}", probe.last_failure());
                    self.stage.add_entry(&probe.process, text, Tone::Bad);
                    self.stage.restarts_mut().mark_unhealthy(&probe.process);
                    self.signal(instance, ProcessAction::Stop)?;
                }
                ProbeAction::Kill => self.signal(instance, ProcessAction::Kill)?,
            }
            self.stage.deliver_events();
        }
        Ok(())
    }

    /// Returns the time that a program has to recover at the end of a run. Its probe must get the chance to restart it.
    pub(super) fn time_to_recover(&self, program: &Program) -> Nanos {
        let reaction = program.liveness.as_ref().map_or(0, |liveness| liveness.reaction_time().0);
        Nanos(self.scenario().finally.catch_up_time().0.saturating_add(reaction))
    }

    /// Adds the process that makes the checks. Like a command in a container, it has the instance's host, directories and
    /// variables.
    fn add_checker(&mut self, probe: &LivenessProbe) -> ProcId {
        let mut name = format!("{}-liveness", probe.process);
        while self.probe().process(&name).is_some() {
            name.push('+');
        }

        let scenario = self.scenario();
        let (client, program) = scenario
            .programs()
            .find(|(client, _)| client.name == probe.client)
            .expect("a probe has a program");
        let mut spec = launch::program_spec(self.stage.runner(), client, program, &probe.process);
        spec.command = builtin::COMMAND.map(str::to_owned).into();
        // A process can always resolve its own name, whatever faults there are.
        spec.env.insert(PROBE_VARIABLE.to_owned(), probe.config.to_variable(&name));
        let shares_dir_of = self.probe().process(&probe.process);
        spec.options = LaunchOptions { is_probe: true, shares_dir_of, ..LaunchOptions::default() };
        self.run().servers.provide_clients(&mut spec);

        let factory = ProcessFactory::Program(Arc::new(spec));
        self.stage.add_process(ProcSpec::with_factory(&name, &probe.process, factory))
    }

    fn signal(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), RunFailure> {
        if !self.probe().is_alive(proc) {
            return Ok(());
        }
        self.stage.control_now(proc, action).map_err(|error| RunFailure::in_verb("liveness", error))
    }
}
