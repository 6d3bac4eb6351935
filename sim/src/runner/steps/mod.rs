//! Dispatches each verb, and implements those that act on processes.
//!
//! Every step that waits must call [`ScenarioRunner::advance`], because that method also restarts processes and detects
//! failed programs.

pub(super) mod awaited;
pub mod chaos;
pub mod command;
pub mod evaluate;
pub(super) mod expectation;
mod host_faults;
pub(crate) mod intercepts;
mod lesson;
pub(super) mod look_ahead;
mod members;
pub(crate) mod network_faults;
mod reconfigure;
pub mod release;
mod roll;
mod witness;

use account::StepReport;
use account::scope::Unapplied;
use scenario::{Duration, Step, Target, Verb};
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, Simulation};

use super::environment::capabilities::Capability;
use super::environment::{ClusterProbe, Environment, ProcessAction};
use super::target::process_named;
use super::{RunFailure, ScenarioRunner, startup};
use crate::build;
use crate::observer::faults::Witness;

/// The time that a process gets to exit after SIGTERM, in nanoseconds. A controlled shutdown gives up after five minutes,
/// and a producer's `close` after its delivery timeout.
const STOP_TIMEOUT: u64 = 600_000_000_000;
/// The longest wait for a JVM to launch a node, in nanoseconds. Without its controllers a broker never listens.
const LAUNCH_TIMEOUT: u64 = 180_000_000_000;

impl ScenarioRunner {
    /// Executes a step of the scenario or of chaos, and counts its fault.
    pub(super) async fn count_and_apply<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        // The step may remove the records that show a mirror's mistake. Chaos has too many steps to read logs at each.
        let is_due = !self.in_chaos && !matches!(step.verb, Verb::Wait(_) | Verb::Expect(_) | Verb::Show(_));
        if let Some(world) = env.probe().world().filter(|_| is_due) {
            self.observer.establish_mirror_violations(world, |_| true);
        }

        let fault = self.count_fault(env.probe(), step);
        if let Some(simulation) = env.simulator() {
            self.warn_of_needless_repair(simulation.world(), step);
            simulation.world_mut().attribute_to(fault);
        }
        let scheduled = self.schedule.len();
        let result = self.apply(env, step, report).await;
        self.examine_invariants_after_step(env.probe());

        let faults = &mut self.observer.faults;
        if let Some(simulation) = env.simulator() {
            simulation.world_mut().attribute_to(None);
            faults.examine_clocks(simulation.world());
        }
        match (&step.verb, fault, &result) {
            (Verb::Chaos(_), ..) if self.schedule.len() == scheduled => {
                faults.add(&self.label, step.verb.kind(), Witness::Missing(Unapplied::NeverFired));
            }
            // A roll fails when a node that it has restarted does not recover.
            (Verb::Roll(_), ..) => {}
            (_, Some(fault), Err(RunFailure::Expectation(_))) => {
                faults.set_witness(fault, Witness::Missing(Unapplied::Failed))
            }
            _ => {}
        }
        result
    }

    async fn apply<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        if let Some(reason) = self.missing_hit(&step.verb) {
            self.skip_step(env.now(), step, &reason);
            return Ok(());
        }

        if let Some(simulation) = env.simulator() {
            self.inspect_before(simulation.world(), step);
            // The step may remove the cause of a failure that has just happened.
            self.sample_outages_if_due(simulation.world());
        } else {
            self.inspect_real_nodes_before(env, step);
        }
        match &step.verb {
            Verb::Wait(range) => {
                let span = self.rng.between(build::nanos_range(*range));
                self.log_step(env.now(), step, format!("wait {}", Duration(span.0)));
                return self.run_for(env, span.0);
            }
            Verb::Expect(expect) => return self.expect(env, step, expect, report),
            Verb::Command(command) => return self.command(env, step, command, report).await,
            Verb::Chaos(config) => {
                // Boxed, because chaos executes its faults through this function.
                return Box::pin(chaos::play(self, simulator(env, Capability::Chaos)?, step, config)).await;
            }
            Verb::Roll(roll) => return Box::pin(self.roll(env, step, roll, report)).await,
            // The plan contains its steps, expanded.
            Verb::Repeat(_) => return Ok(()),
            Verb::Type(typed) => self.type_into(env, step, typed)?,
            Verb::Send(send) => self.send(env, step, send, report)?,
            Verb::Show(headline) => return self.show(env, step, headline),
            Verb::Start(targets) => self.start(env, step, targets, report).await?,
            Verb::Kill(targets) => self.signal(env, step, targets, ProcessAction::Kill, report).await?,
            Verb::Pause(targets) => self.signal(env, step, targets, ProcessAction::Pause, report).await?,
            Verb::Resume(targets) => self.signal(env, step, targets, ProcessAction::Resume, report).await?,
            Verb::Stop(targets, wait) => {
                let names = self.resolve_step(env.probe(), step, "stop", targets, report)?;
                let procs = self.control_each(env, step, &names, ProcessAction::Stop).await?;
                if *wait && !self.await_exit(env, &procs)? {
                    let names = names.join(", ");
                    return Err(RunFailure::Liveness(format!("{names} did not stop within 10 minutes")));
                }
            }
            Verb::PowerOff(targets, unsynced) => {
                let names = self.resolve_step(env.probe(), step, "power off", targets, report)?;
                self.record_data_loss(env, step, &names)?;
                self.control_each(env, step, &names, ProcessAction::PowerOff(*unsynced)).await?;
            }
            Verb::Cut(cut) => self.cut(env, step, cut)?,
            Verb::Reset(cut) => self.reset_connections(env, step, cut)?,
            Verb::Heal(heal) => self.heal(env, step, heal)?,
            Verb::Link(link) => self.configure_links(env, step, link)?,
            Verb::Names(fault) => self.change_name_resolution(env, step, fault)?,
            Verb::Intercept(intercept) => self.intercept(env, step, intercept)?,
            Verb::Release(name) => self.release(env, step, name)?,
            Verb::RemoveMember(removal) => self.remove_member(env, step, removal, report).await?,
            Verb::Wipe(node) => self.wipe_disk(disks(env)?, step, node, report)?,
            Verb::Snapshot(snapshot) => self.snapshot_disk(disks(env)?, step, snapshot, report)?,
            Verb::Restore(restore) => self.restore_disk(disks(env)?, step, restore, report)?,
            Verb::Disk(fault) => self.disk_fault(disks(env)?, step, fault, report)?,
            Verb::Clock(clock) => {
                self.change_clock(simulator(env, Capability::ClockFaults)?, step, clock, report)?;
            }
        }
        env.deliver_events(self);
        if let Some(simulation) = env.simulator() {
            self.observer.outages.history.update_disk_faults(simulation.world());
        }
        if self.must_verify_cover(step) {
            self.for_each_cluster(|runner| runner.observer.checkers.covered(false));
        }
        Ok(())
    }

    /// Resolves the targets of a step, logs the step as `action` on them, and defines the alias of its `as`.
    pub(super) fn resolve_step(
        &mut self,
        probe: &impl ClusterProbe,
        step: &Step,
        action: &str,
        targets: &[Target],
        report: &mut StepReport,
    ) -> Result<Vec<String>, RunFailure> {
        let mut names = Vec::new();
        for target in targets {
            names.extend(self.resolve(probe, target)?);
        }
        report.detail = names.join(", ");
        let literal =
            targets.iter().all(|target| matches!(target, Target::Name(name) if names.contains(name)));
        let text = if literal {
            format!("{action} {}", report.detail)
        } else {
            format!("{action} {} = {}", super::target::join(targets), report.detail)
        };
        self.log_step(probe.now(), step, text);
        if let Some(alias) = &step.alias {
            self.aliases.insert(alias.clone(), names.clone());
        }
        Ok(names)
    }

    async fn start<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        targets: &[Target],
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let scenario = self.scenario.clone();
        let mut started = Vec::new();
        let action = match (&step.placement, &step.address, &step.kafka_version) {
            (Some(placement), ..) => {
                format!("start against {}:", scenario.cluster_by_id(placement.cluster).name)
            }
            (None, Some(address), Some(version)) => format!("start on Apache Kafka {version} at {address}:"),
            (None, Some(address), None) => format!("start at {address}:"),
            (None, None, Some(version)) => format!("start on Apache Kafka {version}:"),
            (None, None, None) => "start".to_owned(),
        };
        // A scenario cannot know which node an intercept has killed.
        let starts_only_those_down = matches!(targets, [Target::Name(name)] if name == "brokers" || name == "controllers")
            && !step.reconfigures();
        let mut names = self.resolve_step(env.probe(), step, &action, targets, report)?;

        while !names.is_empty() {
            let next = if starts_only_those_down { 0 } else { self.await_startable(env, &names)? };
            let name = names.remove(next);

            let alive = env.probe().process(&name).is_some_and(|proc| env.probe().is_alive(proc));
            let client = scenario.clients.iter().find(|client| client.processes().contains(&name));
            if alive && (self.replay.has_diverged || starts_only_those_down) {
                continue;
            }
            if let Some(placement) = &step.placement {
                if alive {
                    return Err(RunFailure::in_verb(
                        "start",
                        format!("{name} is running: stop or kill it before it moves"),
                    ));
                }
                // The last events of the previous incarnation belong to the previous cluster.
                env.deliver_events(self);
                self.move_process(&name, placement)?;
            }
            if step.reconfigures() {
                self.reconfigure(simulator(env, Capability::SettingChanges)?.world_mut(), &name, step)?;
            }
            self.not_joined.remove(&name);
            // The timing of a restart is not the scenario's to know.
            if alive && self.observer.restarts.applies_to(&name) {
                continue;
            }
            if let Some(client) = client.filter(|_| !alive) {
                self.prepare_client(env, client, &name);
            }
            let proc = process_named(env.probe(), &name)?;
            startup::start(env, proc).await?;
            started.push(proc);
        }
        self.await_launch(env, &started)
    }

    /// Waits while processes are launching, so that the timeouts of later steps measure the cluster and not a JVM.
    pub(super) fn await_launch<E: Environment>(
        &mut self,
        env: &mut E,
        procs: &[ProcId],
    ) -> Result<(), RunFailure> {
        let launched = |probe: &E::Probe| !procs.iter().any(|proc| probe.is_launching(*proc));
        if !launched(env.probe()) {
            self.run_until(env, LAUNCH_TIMEOUT, |_, probe| launched(probe))?;
        }
        Ok(())
    }

    async fn signal<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        targets: &[Target],
        action: ProcessAction,
        report: &mut StepReport,
    ) -> Result<(), RunFailure> {
        let names = self.resolve_step(env.probe(), step, step.verb.word(), targets, report)?;
        self.control_each(env, step, &names, action).await.map(|_| ())
    }

    /// Applies an action to each named process that has not failed, and returns those processes.
    async fn control_each<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        names: &[String],
        action: ProcessAction,
    ) -> Result<Vec<ProcId>, RunFailure> {
        let mut procs = Vec::new();
        for name in names {
            let proc = process_named(env.probe(), name)?;
            if matches!(action, ProcessAction::Stop | ProcessAction::PowerOff(_)) {
                self.observer.restarts.cancel(name);
            }
            if !self.has_failed(name, env.probe().process_state(proc)) {
                let result = env.control(proc, action).await;
                // A liveness probe ends a long pause by a restart, whose timing is not the scenario's to know.
                let has_ended_pause =
                    action == ProcessAction::Resume && self.observer.restarts.has_been_unhealthy(name);
                if result.is_err() && (self.replay.has_diverged || has_ended_pause) {
                    continue;
                }
                result.map_err(|error| RunFailure::in_verb(step.verb.word(), error))?;
                procs.push(proc);
            }
        }
        Ok(procs)
    }

    /// Returns whether a process has ended with an error of its own, waits for its restart, or is a program that is down.
    /// The timeline shows that, and a later step that would have ended or paused the process has no effect.
    fn has_failed(&self, name: &str, state: ProcState) -> bool {
        match state {
            ProcState::Halted => true,
            ProcState::Down if self.observer.restarts.applies_to(name) => true,
            ProcState::Down if self.is_program(name) => true,
            ProcState::Down => self.observer.stats(name).is_some_and(|stats| stats.fatal_error.is_some()),
            _ => false,
        }
    }

    fn is_program(&self, process: &str) -> bool {
        self.scenario.programs().any(|(client, _)| client.processes().iter().any(|name| name == process))
    }

    /// Waits until the processes have ended. Returns `false` after [`STOP_TIMEOUT`].
    pub(super) fn await_exit<E: Environment>(
        &mut self,
        env: &mut E,
        procs: &[ProcId],
    ) -> Result<bool, RunFailure> {
        self.run_until(env, STOP_TIMEOUT, |_, probe| !procs.iter().any(|proc| probe.is_alive(*proc)))
    }

    /// Returns the index of the first of these processes that is not stopping.
    ///
    /// As with `systemctl start`, a new process starts once the old one has exited. A shutdown may be waiting for another
    /// of the processes, as a consumer's last commit waits for a broker, so whichever exits first starts first.
    fn await_startable<E: Environment>(
        &mut self,
        env: &mut E,
        names: &[String],
    ) -> Result<usize, RunFailure> {
        let startable =
            |probe: &E::Probe| names.iter().position(|name| stopping_process(probe, name).is_none());
        if startable(env.probe()).is_none() {
            self.run_until(env, STOP_TIMEOUT, |_, probe| startable(probe).is_some())?;
        }

        let timed_out = || RunFailure::liveness(format!("{} did not stop within 10 minutes", names[0]));
        startable(env.probe()).or(self.replay.has_diverged.then_some(0)).ok_or_else(timed_out)
    }

    /// Records that a step is about to destroy data on these nodes. If the step is `covered` and enough other nodes have
    /// the data, the loss exempts no finding. Chaos decides that for its own steps.
    pub(super) fn record_data_loss<E: Environment>(
        &mut self,
        env: &mut E,
        step: &Step,
        names: &[String],
    ) -> Result<(), RunFailure> {
        for id in self.cluster_ids() {
            let nodes = self.scenario.cluster_by_id(id).nodes.iter();
            let ids: SortedSet<i32> =
                nodes.filter(|node| names.contains(&node.name)).map(|node| node.id).collect();
            if self.must_verify_cover(step) {
                let world = simulator(env, Capability::CoveredLoss)?.world();
                self.in_cluster(id, |runner| {
                    let covered = chaos::keep::covers(runner, world, &ids);
                    runner.observer.checkers.covered(covered);
                });
            }
            self.damaged.extend(ids.into_iter().map(|node| (id, node)));
        }
        Ok(())
    }
}

/// Returns the process of this name if it is shutting down after SIGTERM.
fn stopping_process(probe: &impl ClusterProbe, name: &str) -> Option<ProcId> {
    probe.process(name).filter(|proc| probe.process_state(*proc) == ProcState::Stopping)
}

fn disks<E: Environment>(env: &mut E) -> Result<&mut Simulation, RunFailure> {
    simulator(env, Capability::DiskReplacement)
}

/// Returns the simulator for a capability that only it has. Steps that were added during the run are checked here.
fn simulator<E: Environment>(env: &mut E, capability: Capability) -> Result<&mut Simulation, RunFailure> {
    env.supports(capability).map_err(RunFailure::expectation)?;
    Ok(env.simulator().expect("only the simulator supports this capability"))
}
