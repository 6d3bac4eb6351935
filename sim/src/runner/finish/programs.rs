//! The end of a run for users' programs: they catch up, are stopped, and their transactions end.

use account::Tone;
use checkers::program::{Ending, STOP_GRACE, Situation, Wait};
use scenario::Client;
use scenario::program::Program;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcId, SimTime};

use super::routes::{Feeders, Rounds};
use super::{control, resume_if_paused};
use crate::observer::result_commands::State;
use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment, ProcessAction};
use crate::runner::steps::evaluate::View;
use crate::runner::{RunFailure, ScenarioRunner};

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

impl ScenarioRunner {
    /// Lets the programs with a guarantee catch up, stops all programs, and waits for their transactions to end.
    pub(crate) async fn finish_programs<E: Environment>(
        &mut self,
        env: &mut E,
        feeders: &Feeders,
    ) -> Result<(), RunFailure> {
        let Some(verdicts) = &mut self.observer.verdicts else { return Ok(()) };
        verdicts.programs.apply_response_ids();
        let scenario = self.scenario.clone();
        self.restore_programs(env).await?;
        self.add_result_commands(env, false);
        let stages = scenario.programs().map(|(_, program)| Stage::of(program));
        let last_awaited = stages.filter(|stage| *stage != Stage::Others).max();
        let mut have_caught_up = true;
        for stage in [Stage::Producers, Stage::Consumers, Stage::Others] {
            let programs =
                scenario.programs().enumerate().filter(|(_, (_, program))| Stage::of(program) == stage);
            let programs: Vec<(usize, (&Client, &Program))> = programs.collect();
            have_caught_up &= self.catch_up(env, &programs, feeders).await?;
            // A program that is behind is stopped first, or it could recover with the broker and hide its stall.
            if have_caught_up && Some(stage) == last_awaited {
                self.start_down_brokers(env).await?;
            }
            // A stand-in stops with the producers or with the consumers.
            let clients = programs.iter().map(|(_, (client, _))| *client).filter(|it| !it.kind.is_stand_in());
            let clients: Vec<&Client> =
                clients.filter(|client| stage != Stage::Others || !scenario.is_dependency(client)).collect();
            let is_in_stage = |program: usize| programs.iter().any(|(index, _)| *index == program);
            // Only a run shows whether a command needs its program.
            self.run_result_commands(env, |it| {
                is_in_stage(it.program) && (it.asks_program || it.state != State::Succeeded)
            })
            .await?;
            self.stop_programs(env, &clients, STOP_GRACE).await?;
            self.run_result_commands(env, |it| is_in_stage(it.program) && !it.asks_program).await?;
        }
        self.discard_incomplete_results();
        for layer in scenario.dependency_layers().iter().rev() {
            self.stop_programs(env, layer, DEPENDENCY_GRACE).await?;
        }
        self.start_down_brokers(env).await?;
        self.check_initial_results()?;
        self.await_transactions(env)
    }

    /// Resumes all programs, and starts the dependencies that are down if a guarantee is to be checked.
    pub(super) async fn restore_programs<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let scenario = self.scenario.clone();
        for proc in processes(env.probe(), scenario.programs().map(|(client, _)| client)) {
            resume_if_paused(env, proc).await?;
        }
        if scenario.programs().any(|(_, program)| program.delivery.is_some()) {
            self.start_dependencies(env).await?.map_err(RunFailure::expectation)?;
        }
        Ok(())
    }

    /// Waits for those of these programs that have a guarantee. Returns whether all have caught up.
    async fn catch_up<E: Environment>(
        &mut self,
        env: &mut E,
        programs: &[(usize, (&Client, &Program))],
        feeders: &Feeders,
    ) -> Result<bool, RunFailure> {
        let mut rounds = Rounds::default();
        let awaited = loop {
            let awaited = programs.iter().filter_map(|&(index, (client, program))| {
                let from = program.delivery.as_ref()?.input_topics().collect();
                let wait =
                    Wait::new(env.now(), self.time_to_recover(program)).with_cutoff(self.catch_up_cutoff);
                Some(Awaited { index, client, from, wait, last: None })
            });
            let mut awaited: Vec<Awaited<'_>> = awaited.collect();
            if awaited.is_empty() {
                return Ok(true);
            }
            self.await_programs(env, &mut awaited).await?;
            if self.start_needed_brokers(env).await? {
                continue;
            }
            // A program that is behind has failed already, and further input would only add to its backlog.
            let caught_up = awaited.iter().filter(|it| matches!(it.last, Some((Ending::CaughtUp, _))));
            let caught_up: Vec<usize> = caught_up.map(|it| it.index).collect();
            if caught_up.len() < awaited.len()
                || !self.probe_routes(env, &caught_up, feeders, &mut rounds).await?
            {
                break awaited;
            }
        };
        let have_caught_up = awaited.iter().all(|it| matches!(it.last, Some((Ending::CaughtUp, _))));
        self.is_cut_off |= !have_caught_up && awaited.iter().any(|it| it.wait.is_cut_off(env.now()));
        for Awaited { index, client, last, .. } in awaited {
            let Some((verdicts, (ending, situation))) = self.observer.verdicts.as_mut().zip(last) else {
                continue;
            };
            verdicts.programs.stop_waiting(index, ending, situation);
            if matches!(ending, Ending::TimedOut { .. }) {
                self.record_stall(env, client);
                for process in self.looping_processes(env.probe(), client) {
                    self.observer.programs.on_endless_crashes(&process);
                }
                self.observer.add_entry(
                    env.now(),
                    &client.name,
                    "its time to catch up is over".to_owned(),
                    Tone::Plain,
                );
            }
        }
        Ok(have_caught_up)
    }

    /// Waits until all of these programs are done at the same time, since one may read the results of another.
    async fn await_programs<E: Environment>(
        &mut self,
        env: &mut E,
        awaited: &mut [Awaited<'_>],
    ) -> Result<(), RunFailure> {
        let inputs = ConditionInputs { offsets: true, ..ConditionInputs::metadata() };
        env.refresh(self, &inputs);
        let mut next = SimTime::ZERO;
        let are_done = |awaited: &[Awaited<'_>]| awaited.iter().all(|program| program.last.is_some());
        while !are_done(awaited) && !self.has_stranded_program() {
            let mut wanted = Vec::new();
            // Each wait ends by itself, so the deadline only divides the time.
            self.advance(env, env.now() + STOP_GRACE, &inputs, |runner, probe| {
                let has_results = runner.has_results_to_collect(probe.now());
                if has_results || probe.now() < next {
                    return has_results;
                }
                next = probe.now() + POLL_INTERVAL;
                awaited.iter_mut().for_each(|program| runner.poll_program(probe, program));
                wanted.extend(awaited.iter().filter(|it| it.wait.wants_results()).map(|it| it.index));
                are_done(awaited) || !wanted.is_empty() || runner.has_stranded_program()
            })?;
            self.collect_results(env).await?;
            self.start_result_commands(env, |command| wanted.contains(&command.program)).await?;
        }
        Ok(())
    }

    fn poll_program(&self, probe: &impl ClusterProbe, program: &mut Awaited<'_>) {
        let Some(verdicts) = &self.observer.verdicts else { return };
        let view = probe.view(self);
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
            let mut partitions = self.observer.cluster.partitions.iter();
            partitions.all(|((topic, index), state)| {
                self.left_down.has_full_isr(state) && probe.has_running_leader(self, topic, *index)
            }) && !inputs.iter().any(|(from, index)| probe.has_open_transaction(self, from, *index))
        };
        let mut situation = Situation {
            now: probe.now(),
            ends: ends.collect(),
            has_all_ends: false,
            is_available: program.wait.has_seen_cluster_available() || is_available(),
            is_running: processes.iter().any(|name| self.runs_or_restarts(probe, name)),
            awaits_restart: processes.iter().any(|name| self.observer.restarts.is_pending(name)),
            is_in_crash_loop: !self.looping_processes(probe, program.client).is_empty(),
        };
        situation.has_all_ends = situation.ends.len() == inputs.len();
        let ending = verdicts.programs.poll(program.index, &mut program.wait, &situation);
        program.last = ending.map(|ending| (ending, situation));
    }

    fn runs_or_restarts(&self, probe: &impl ClusterProbe, process: &str) -> bool {
        self.observer.restarts.is_pending(process)
            || probe.process(process).is_some_and(|proc| probe.is_alive(proc))
    }

    /// Returns the instances of a program that keep crashing, and that no step has stopped.
    fn looping_processes(&self, probe: &impl ClusterProbe, client: &Client) -> Vec<String> {
        let mut processes = client.processes();
        processes.retain(|name| {
            self.observer.programs.is_in_crash_loop(name, probe.now()) && self.runs_or_restarts(probe, name)
        });
        processes
    }

    /// Sends SIGTERM, and SIGKILL to the processes that are left after the grace period.
    async fn stop_programs<E: Environment>(
        &mut self,
        env: &mut E,
        clients: &[&Client],
        grace: Nanos,
    ) -> Result<(), RunFailure> {
        env.deliver_events(self);
        clients.iter().for_each(|client| self.cancel_restarts(client));
        let procs = processes(env.probe(), clients.iter().copied());
        procs.iter().for_each(|proc| env.finish_program(*proc));
        for action in [ProcessAction::Stop, ProcessAction::Kill] {
            for proc in &procs {
                if env.probe().is_alive(*proc) {
                    control(env, *proc, action).await?;
                }
            }
            self.run_until(env, grace.0, |_, probe| !procs.iter().any(|proc| probe.is_alive(*proc)))?;
            // A real process can crash just before it is asked to stop.
            clients.iter().for_each(|client| self.cancel_restarts(client));
        }
        Ok(())
    }

    /// Waits until no transaction of a program keeps the final reader from later records.
    fn await_transactions<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let Some(end) = self
            .observer
            .verdicts
            .as_ref()
            .and_then(|verdicts| verdicts.programs.transactions_end(env.now()))
        else {
            return Ok(());
        };
        let (topics, mut next) = (self.program_topics(), end.start);
        self.advance(env, end.end, &ConditionInputs::metadata(), |runner, probe| {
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

    /// Returns the topics of guarantees, and those that programs have written to.
    pub(crate) fn program_topics(&self) -> Vec<String> {
        let topics = self.observer.verdicts.iter().flat_map(|verdicts| verdicts.programs.topics());
        topics.map(str::to_owned).collect()
    }
}

fn processes<'a>(probe: &impl ClusterProbe, clients: impl Iterator<Item = &'a Client>) -> Vec<ProcId> {
    clients.flat_map(Client::processes).filter_map(|name| probe.process(&name)).collect()
}
