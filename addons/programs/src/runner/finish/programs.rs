//! The end of a run for users' programs: they catch up, are stopped, and their transactions end.

use account::Tone;
use scenario::Client;
use scenario::program::Program;
use sim::runner::addons::Probe;
use sim::runner::environment::{ConditionInputs, ProcessAction};
use sim::runner::{RunFailure, ScenarioRunner};
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime};

use super::leave_down::has_stranded_program;
use super::results::has_results_to_collect;
use super::routes::Rounds;
use crate::observer::ProgramRun;
use crate::observer::result_commands::State;
use crate::runner::{ProgramRunner, programs_of};
use crate::verdict::{Ending, STOP_GRACE, Situation, Wait};

/// The interval at which the progress of programs is examined.
pub(super) const POLL_INTERVAL: Nanos = Nanos::from_millis(100);

/// The time from SIGTERM to SIGKILL for a dependency, as in `docker stop`. It is too short for `ignores-sigterm`.
const DEPENDENCY_GRACE: Nanos = Nanos::from_secs(10);

/// The order in which programs are stopped: each may still need those of the later stages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// Programs with a guarantee and without inputs.
    Producers,
    Consumers,
    /// Programs without a guarantee, such as a database.
    Others,
}

impl Stage {
    fn of(program: &Program) -> Stage {
        match &program.delivery {
            Some(delivery) if delivery.from.is_empty() => Stage::Producers,
            Some(_) => Stage::Consumers,
            None => Stage::Others,
        }
    }
}

/// A program that is being waited for.
struct Awaited<'a> {
    /// Its index in `Scenario::programs`.
    index: usize,
    client: &'a Client,
    from: Vec<&'a str>,
    wait: Wait,
    last: Option<(Ending, Situation)>,
}

impl ProgramRunner<'_> {
    /// Lets the programs with a guarantee catch up, stops all programs, and waits for their transactions to end.
    pub(crate) async fn finish_programs(&mut self) -> Result<(), RunFailure> {
        self.programs_mut().apply_response_ids();
        let scenario = self.scenario();
        self.restore_programs().await?;
        self.add_result_commands(false);
        let stages = scenario.programs().map(|(_, program)| Stage::of(program));
        let last_awaited = stages.filter(|stage| *stage != Stage::Others).max();
        let mut have_caught_up = true;
        for stage in [Stage::Producers, Stage::Consumers, Stage::Others] {
            let programs =
                scenario.programs().enumerate().filter(|(_, (_, program))| Stage::of(program) == stage);
            let programs: Vec<(usize, (&Client, &Program))> = programs.collect();
            have_caught_up &= self.catch_up(&programs).await?;
            // A program that is behind is stopped first, or it could recover with the broker and hide its stall.
            if have_caught_up && Some(stage) == last_awaited {
                self.start_down_brokers().await?;
            }
            // A stand-in stops with the producers or with the consumers.
            let clients = programs.iter().map(|(_, (client, _))| *client).filter(|it| !it.kind.is_stand_in());
            let clients: Vec<&Client> =
                clients.filter(|client| stage != Stage::Others || !scenario.is_dependency(client)).collect();
            let is_in_stage = |program: usize| programs.iter().any(|(index, _)| *index == program);
            // Only a run shows whether a command needs its program.
            self.run_result_commands(|it| {
                is_in_stage(it.program) && (it.asks_program || it.state != State::Succeeded)
            })
            .await?;
            self.stop_programs(&clients, STOP_GRACE).await?;
            self.run_result_commands(|it| is_in_stage(it.program) && !it.asks_program).await?;
        }
        self.discard_incomplete_results();
        for layer in scenario.dependency_layers().iter().rev() {
            self.stop_programs(layer, DEPENDENCY_GRACE).await?;
        }
        self.start_down_brokers().await?;
        self.check_initial_results()?;
        self.await_transactions()
    }

    /// Resumes all programs, and starts the dependencies that are down if a guarantee is to be checked.
    pub(super) async fn restore_programs(&mut self) -> Result<(), RunFailure> {
        let scenario = self.scenario();
        for proc in processes(self.probe(), scenario.programs().map(|(client, _)| client)) {
            if self.probe().process_state(proc) == ProcState::Paused {
                self.control(proc, ProcessAction::Resume).await?;
            }
        }
        if scenario.programs().any(|(_, program)| program.delivery.is_some()) {
            self.start_dependencies().await?.map_err(RunFailure::expectation)?;
        }
        Ok(())
    }

    /// Waits for those of these programs that have a guarantee. Returns whether all have caught up.
    async fn catch_up(&mut self, programs: &[(usize, (&Client, &Program))]) -> Result<bool, RunFailure> {
        let mut rounds = Rounds::default();
        let awaited = loop {
            let awaited = programs.iter().filter_map(|&(index, (client, program))| {
                let from = program.delivery.as_ref()?.input_topics().collect();
                let wait = Wait::new(self.now(), self.time_to_recover(program))
                    .with_cutoff(self.addon.catch_up_cutoff);
                Some(Awaited { index, client, from, wait, last: None })
            });
            let mut awaited: Vec<Awaited<'_>> = awaited.collect();
            if awaited.is_empty() {
                return Ok(true);
            }
            self.await_programs(&mut awaited).await?;
            if self.start_needed_brokers().await? {
                continue;
            }
            // A program that is behind has failed already, and further input would only add to its backlog.
            let caught_up = awaited.iter().filter(|it| matches!(it.last, Some((Ending::CaughtUp, _))));
            let caught_up: Vec<usize> = caught_up.map(|it| it.index).collect();
            if caught_up.len() < awaited.len() || !self.probe_routes(&caught_up, &mut rounds).await? {
                break awaited;
            }
        };
        let have_caught_up = awaited.iter().all(|it| matches!(it.last, Some((Ending::CaughtUp, _))));
        self.run_mut().is_cut_off |=
            !have_caught_up && awaited.iter().any(|it| it.wait.is_cut_off(self.now()));
        for Awaited { index, client, last, .. } in awaited {
            let Some((ending, situation)) = last else { continue };
            self.programs_mut().stop_waiting(index, ending, situation);
            if matches!(ending, Ending::TimedOut { .. }) {
                self.record_stall(client);
                for process in looping_processes(self.stage.runner(), self.probe(), client) {
                    self.run_mut().health.on_endless_crashes(&process);
                }
                self.stage.add_entry(&client.name, "its time to catch up is over".to_owned(), Tone::Plain);
            }
        }
        Ok(have_caught_up)
    }

    /// Waits until all of these programs are done at the same time, since one may read the results of another.
    async fn await_programs(&mut self, awaited: &mut [Awaited<'_>]) -> Result<(), RunFailure> {
        let inputs = ConditionInputs { offsets: true, ..ConditionInputs::metadata() };
        self.stage.refresh(&inputs);
        let mut next = SimTime::ZERO;
        let are_done = |awaited: &[Awaited<'_>]| awaited.iter().all(|program| program.last.is_some());
        while !are_done(awaited) && !has_stranded_program(self.stage.runner()) {
            let mut wanted = Vec::new();
            // Each wait ends by itself, so the deadline only divides the time.
            self.stage.advance(self.now() + STOP_GRACE, &inputs, &mut |runner, probe| {
                let has_results = has_results_to_collect(runner, probe.now());
                if has_results || probe.now() < next {
                    return has_results;
                }
                next = probe.now() + POLL_INTERVAL;
                awaited.iter_mut().for_each(|program| poll_program(runner, probe, program));
                wanted.extend(awaited.iter().filter(|it| it.wait.wants_results()).map(|it| it.index));
                are_done(awaited) || !wanted.is_empty() || has_stranded_program(runner)
            })?;
            self.collect_results().await?;
            self.start_result_commands(|command| wanted.contains(&command.program)).await?;
        }
        Ok(())
    }

    /// Sends SIGTERM, and SIGKILL to the processes that are left after the grace period.
    async fn stop_programs(&mut self, clients: &[&Client], grace: Nanos) -> Result<(), RunFailure> {
        self.stage.deliver_events();
        self.cancel_restarts(clients);
        let procs = processes(self.probe(), clients.iter().copied());
        procs.iter().for_each(|proc| self.stage.finish_program(*proc));
        for action in [ProcessAction::Stop, ProcessAction::Kill] {
            for proc in &procs {
                if self.probe().is_alive(*proc) {
                    self.control(*proc, action).await?;
                }
            }
            self.run_until(grace.0, |_, probe| !procs.iter().any(|proc| probe.is_alive(*proc)))?;
            // A real process can crash just before it is asked to stop.
            self.cancel_restarts(clients);
        }
        Ok(())
    }

    /// Waits until no transaction of a program keeps the final reader from later records.
    fn await_transactions(&mut self) -> Result<(), RunFailure> {
        let programs = programs_of(self.stage.runner());
        let Some(end) = programs.transactions_end(self.now()) else { return Ok(()) };

        let topics = Vec::from_iter(programs.topics().into_iter().map(str::to_owned));
        let mut next = end.start;
        self.stage.advance(end.end, &ConditionInputs::metadata(), &mut |runner, probe| {
            if probe.now() < next {
                return false;
            }
            next = probe.now() + POLL_INTERVAL;
            let mut partitions =
                runner.observer.cluster.partitions.keys().filter(|(topic, _)| topics.contains(topic));
            !partitions.any(|(topic, index)| probe.has_open_transaction(runner, topic, *index))
        })?;
        Ok(())
    }

    /// Leaves those instances down that are waiting for their restart.
    fn cancel_restarts(&mut self, clients: &[&Client]) {
        for process in clients.iter().flat_map(|client| client.processes()) {
            self.stage.restarts_mut().cancel(&process);
        }
    }
}

fn poll_program(runner: &ScenarioRunner, probe: &dyn Probe, program: &mut Awaited<'_>) {
    let run = ProgramRun::of(runner);
    let view = probe.boxed_view(runner);
    let inputs = program
        .from
        .iter()
        .flat_map(|&from| view.partitions(from).into_iter().map(move |index| (from, index)));
    let inputs: Vec<(&str, i32)> = inputs.collect();
    let ends = inputs.iter().filter_map(|(from, index)| {
        Some((TopicPartition::new(*from, *index), view.leader_log(from, *index)?.0))
    });
    let processes = program.client.processes();
    let is_available = || {
        let mut partitions = runner.observer.cluster.partitions.iter();
        partitions.all(|((topic, index), state)| {
            run.left_down.has_full_isr(state) && probe.has_running_leader(runner, topic, *index)
        }) && !inputs.iter().any(|(from, index)| probe.has_open_transaction(runner, from, *index))
    };
    let mut situation = Situation {
        now: probe.now(),
        ends: ends.collect(),
        has_all_ends: false,
        is_available: program.wait.has_seen_cluster_available() || is_available(),
        is_running: processes.iter().any(|name| runs_or_restarts(runner, probe, name)),
        awaits_restart: processes.iter().any(|name| runner.observer.restarts.is_pending(name)),
        is_in_crash_loop: !looping_processes(runner, probe, program.client).is_empty(),
    };
    situation.has_all_ends = situation.ends.len() == inputs.len();
    let ending = run.verdicts.programs.poll(program.index, &mut program.wait, &situation);
    program.last = ending.map(|ending| (ending, situation));
}

fn runs_or_restarts(runner: &ScenarioRunner, probe: &dyn Probe, process: &str) -> bool {
    runner.observer.restarts.is_pending(process)
        || probe.process(process).is_some_and(|proc| probe.is_alive(proc))
}

/// Returns the instances of a program that keep crashing, and that no step has stopped.
fn looping_processes(runner: &ScenarioRunner, probe: &dyn Probe, client: &Client) -> Vec<String> {
    let health = &ProgramRun::of(runner).health;
    let mut processes = client.processes();
    processes
        .retain(|name| health.is_in_crash_loop(name, probe.now()) && runs_or_restarts(runner, probe, name));
    processes
}

fn processes<'a>(probe: &dyn Probe, clients: impl Iterator<Item = &'a Client>) -> Vec<ProcId> {
    clients.flat_map(Client::processes).filter_map(|name| probe.process(&name)).collect()
}
