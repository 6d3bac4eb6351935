//! The [`Environment`] of real nodes: real time, events from threads, and snapshots of the cluster's state.
//!
//! The runner waits inside [`Environment::advance`], while it is borrowed. So that the other callers of a
//! session can use it meanwhile, a [`Turn`] has a spare runner. It swaps the two whenever it takes or
//! releases the lock of the core.

use std::sync::MutexGuard;
use std::time::Duration;

use account::Tone;
use bytes::Bytes;
use client::{Input, TopicPartition};
use scenario::Unsynced;
use server::network::Fault;
use sim::build;
use sim::runner::environment::capabilities::{self, Capabilities, Capability, Unsupported};
use sim::runner::environment::{
    ClusterProbe, ConditionInputs, Environment, EnvironmentError, NetworkChange, ProcessAction,
};
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::SortedMap;
use world::intercept::Control;
use world::{ProcId, ProcSpec, ProcessFactory, SimTime};

use crate::admin::AdminSession;
use crate::cluster::{Core, RealCluster};
use crate::links;
use crate::outside::OTHER_CLIENTS;
use crate::snapshot::Snapshot;

/// A waiting step leaves the nodes alone for this many times as long as its last evaluation took, but at most
/// for [`MAX_EVALUATION_PAUSE`].
const EVALUATION_PAUSE_FACTOR: u32 = 4;
const MAX_EVALUATION_PAUSE: Duration = Duration::from_millis(100);
/// The age at which the snapshot of a run is renewed for its checkers, when no condition needs one. In
/// nanoseconds.
const MAX_SNAPSHOT_AGE: u64 = 500_000_000;

/// One caller's use of the cluster's runner.
pub(crate) struct Turn<'a> {
    pub runner: ScenarioRunner,
    pub env: RealEnvironment<'a>,
}

impl<'a> Turn<'a> {
    pub(crate) fn take(real: &'a RealCluster) -> Turn<'a> {
        let scenario = &real.scenario;
        let infers_retention = real.nodes.kind().supports(Capability::DeletionCauses).is_err()
            && !capabilities::deletes_records(scenario)
            && !ConditionInputs::consumption(scenario).groups.is_empty();
        let mut env = RealEnvironment {
            real,
            core: None,
            snapshot: Snapshot::default(),
            snapshot_at: real.inbox.now(),
            log_starts: infers_retention.then(SortedMap::new),
            launched: Vec::new(),
        };
        let mut runner = ScenarioRunner::new(scenario.clone(), 0);
        env.hold(&mut runner, real.lock_core());
        Turn { runner, env }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.env.release(&mut self.runner);
    }
}

pub(crate) struct RealEnvironment<'a> {
    pub real: &'a RealCluster,
    /// `None` while other callers have the runner.
    core: Option<MutexGuard<'a, Core>>,
    pub snapshot: Snapshot,
    snapshot_at: SimTime,
    /// The log start offsets so far, if retention must be inferred from them because the nodes do not report it.
    log_starts: Option<SortedMap<TopicPartition, i64>>,
    /// The processes that were added since [`remove_launched`](Self::remove_launched).
    pub launched: Vec<ProcId>,
}

impl<'a> RealEnvironment<'a> {
    pub(crate) fn core(&self) -> &Core {
        self.core.as_ref().expect("steps run with the lock held")
    }

    pub(crate) fn core_mut(&mut self) -> &mut Core {
        self.core.as_mut().expect("steps run with the lock held")
    }

    /// Returns true for the run of a scenario. It has checkers and a time limit, and ends if a process
    /// crashes.
    pub(crate) fn is_run(&self) -> bool {
        self.real.outside.is_none()
    }

    fn hold(&mut self, runner: &mut ScenarioRunner, mut core: MutexGuard<'a, Core>) {
        std::mem::swap(runner, &mut core.runner);
        self.core = Some(core);
    }

    fn release(&mut self, runner: &mut ScenarioRunner) -> Option<MutexGuard<'a, Core>> {
        let mut core = self.core.take()?;
        std::mem::swap(runner, &mut core.runner);
        Some(core)
    }

    /// Ends the processes that were added, and frees their memory.
    pub(crate) fn remove_launched(&mut self, runner: &mut ScenarioRunner) {
        for proc in std::mem::take(&mut self.launched) {
            self.core_mut().processes.end(proc);
            self.deliver_events(runner);
            self.core_mut().processes.remove(proc);
            runner.observer.consoles.remove(&proc);
        }
    }

    /// Lets other callers run after an evaluation that began at `started`, when the inbox had counted
    /// `signals`.
    fn wait(&mut self, runner: &mut ScenarioRunner, started: SimTime, signals: u64, deadline: SimTime) {
        let inbox = &self.real.inbox;
        let left = || Duration::from_nanos(deadline.0.saturating_sub(inbox.now().0));
        let spent = Duration::from_nanos(inbox.now().since(started).0);
        let pause = (spent * EVALUATION_PAUSE_FACTOR).min(MAX_EVALUATION_PAUSE);
        drop(self.release(runner));
        inbox.wait(pause.min(left()), |_| false);
        let rest = self.real.nodes.poll_interval().saturating_sub(pause);
        inbox.wait(rest.min(left()), |state| state.signals != signals);
        self.hold(runner, self.real.lock_core());
    }

    /// Passes the changes since the previous snapshot to the observer of a run. Nodes that emit events write
    /// the timeline themselves.
    fn report_changes(&mut self, runner: &mut ScenarioRunner, next: &Snapshot) {
        let (observer, now) = (&mut runner.observer, self.core().now);
        let writes_timeline = self.supports(Capability::NodeEvents).is_err();
        if let Some(partitions) = &next.partitions {
            observer.on_polled_partitions(now, partitions, writes_timeline);
        }
        if let Some(unfenced) = next.unfenced_brokers.as_ref().filter(|_| writes_timeline) {
            for id in self.snapshot.unfenced_brokers.iter().flatten().filter(|id| !unfenced.contains(id)) {
                observer.add_entry(now, "cluster", format!("broker-{id} fenced"), Tone::Bad);
            }
        }
        for (partition, offsets) in &next.offsets {
            observer.checkers.on_polled_offsets(partition, offsets.log_start..offsets.high_watermark);
        }
        for (name, group) in &next.groups {
            if let Ok(group) = group {
                observer.checkers.replace_commits(name, &group.committed);
            }
        }

        let Some(log_starts) = &mut self.log_starts else { return };
        for (partition, offsets) in &next.offsets {
            let previous = log_starts.insert(partition.clone(), offsets.log_start).unwrap_or(0);
            if previous < offsets.log_start {
                observer.on_records_expired(partition, offsets.log_start);
            }
        }
    }

    fn note_activity(&mut self) {
        let core = self.core_mut();
        core.last_activity = core.now;
    }

    /// Returns each host with its name in the network.
    fn link_ends(&mut self, hosts: &[u32]) -> Vec<(u32, String)> {
        self.core_mut().named_clients.extend(hosts.iter().copied().filter(|host| *host > OTHER_CLIENTS));
        let name = |host: u32| match self.real.outside.as_ref().filter(|_| host >= OTHER_CLIENTS) {
            Some(outside) => outside.link_end(host),
            None => self.core().processes.hosts[host as usize].clone(),
        };
        hosts.iter().map(|host| (*host, name(*host))).collect()
    }

    fn change_links(&mut self, from: &[u32], to: &[u32], change: &dyn Fn(&mut Fault)) {
        let real = self.real;
        let is_broker =
            |host: u32| real.scenario.cluster.nodes.get(host as usize).is_some_and(|node| node.broker);
        // Outside clients have links only to brokers.
        let is_link = |a: u32, b: u32| a.max(b) < OTHER_CLIENTS || is_broker(a.min(b));
        // All clients are singled out before the faults of the others change.
        let (from, to) = (self.link_ends(from), self.link_ends(to));
        for (a, name) in &from {
            let linked: Vec<&str> =
                to.iter().filter(|(b, _)| is_link(*a, *b)).map(|(_, name)| &**name).collect();
            real.nodes.network().set(&[name], &linked, change);
        }
    }
}

impl Capabilities for RealEnvironment<'_> {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported> {
        self.real.nodes.kind().supports(capability)
    }
}

impl Environment for RealEnvironment<'_> {
    type Probe = Self;

    /// Several JVMs start slowly on a busy machine.
    const STARTUP_TIMEOUT: scenario::Duration = scenario::Duration(360_000_000_000);
    const EXPECTATION_GRACE: Option<scenario::Duration> = Some(scenario::Duration(1_000_000_000));

    fn probe(&self) -> &Self {
        self
    }

    fn advance(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
        inputs: &ConditionInputs,
        mut done: impl FnMut(&ScenarioRunner, &Self) -> bool,
    ) -> Result<bool, RunFailure> {
        let awaits_metadata = inputs.metadata;
        let inputs = &runner.with_inputs_of_invariants(inputs);
        let inbox = &self.real.inbox;
        while !inbox.is_closed() {
            let (started, signals) = (inbox.now(), inbox.signals());
            if inputs.metadata || self.is_run() && started.since(self.snapshot_at).0 > MAX_SNAPSHOT_AGE {
                self.refresh(runner, inputs);
            } else {
                self.deliver_events(runner);
            }
            self.check_invariants()?;
            runner.examine_invariants(self);
            // No broker has caught up yet, so the runner's leaders and ISRs are outdated.
            let is_stale = self.snapshot.awaits_metadata && self.snapshot.unfenced_brokers.is_some();
            if !(awaits_metadata && is_stale) && done(runner, self) {
                return Ok(true);
            }
            if started >= deadline {
                return Ok(false);
            }
            if self.is_run() {
                runner.check_interrupt(self.core().now)?;
                runner.check_time_limit(self.core().now, "real time")?;
            }
            self.wait(runner, started, signals, deadline);
        }
        Err(RunFailure::Interrupted)
    }

    fn deliver_events(&mut self, runner: &mut ScenarioRunner) {
        let mut core = self.release(runner).expect("steps run with the lock held");
        self.real.deliver(&mut core);
        self.hold(runner, core);
    }

    fn refresh(&mut self, runner: &mut ScenarioRunner, inputs: &ConditionInputs) {
        let inputs = runner.with_inputs_of_invariants(inputs);
        // The end of a run compares log end offsets in conditions that do not ask for them.
        let reads_logs = self.is_run() && self.supports(Capability::LogEndOffsets).is_ok();
        let offsets = inputs.offsets || reads_logs || self.log_starts.is_some();
        let running = self.running_node_ids();
        drop(self.release(runner));
        let mut next = self.real.nodes.snapshot(&ConditionInputs { offsets, ..inputs }, &running);
        self.hold(runner, self.real.current_core());
        if self.is_run() {
            self.report_changes(runner, &next);
        } else if let Some(partitions) = next.partitions.take() {
            let cluster = &mut runner.observer.cluster;
            cluster.partitions_version += u64::from(cluster.partitions != partitions);
            cluster.partitions = partitions;
        }
        next.unfenced_brokers = next.unfenced_brokers.or(self.snapshot.unfenced_brokers.take());
        self.snapshot = next;
        self.snapshot_at = ClusterProbe::now(self);
    }

    fn add_process(&mut self, spec: ProcSpec) -> ProcId {
        let proc = self.core_mut().processes.add(spec);
        self.launched.push(proc);
        proc
    }

    fn set_factory(&mut self, proc: ProcId, factory: ProcessFactory) {
        self.core_mut().processes.set_factory(proc, factory);
    }

    async fn control(&mut self, proc: ProcId, mut action: ProcessAction) -> Result<(), EnvironmentError> {
        // Real files lose all or nothing, and without a seed a test should not depend on which.
        if action == ProcessAction::PowerOff(Unsynced::ByChance) && !self.is_run() {
            action = ProcessAction::PowerOff(Unsynced::Lost);
        }
        self.core_mut().processes.control(proc, action)
    }

    fn write_stdin(&mut self, proc: ProcId, bytes: Bytes) -> Result<(), EnvironmentError> {
        self.core().processes.send_input(proc, Input::Stdin { bytes })
    }

    fn close_stdin(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        self.core().processes.send_input(proc, Input::StdinClosed)
    }

    fn change_network(&mut self, change: NetworkChange<'_>) -> Result<(), Unsupported> {
        self.note_activity();
        let nodes = &self.real.nodes;
        links::apply(change, &nodes.kind(), nodes.network(), |from, to, change| {
            self.change_links(from, to, change)
        })
    }

    fn intercept(&mut self, control: Control) -> Result<(), Unsupported> {
        self.note_activity();
        // The clients of a run with intercepts are diverted from their first frame on, so its filter has
        // missed nothing.
        let metadata = self.real.outside.as_ref().map(|outside| outside.nodes.metadata_response());
        self.real.rules.change(control, metadata);
        Ok(())
    }

    fn heal_everything(&mut self) {
        self.note_activity();
        self.real.nodes.network().set_all(|fault| *fault = Fault::default());
    }

    /// The admin client's own timeouts apply instead of the deadline.
    async fn create_topics(&mut self, _: &mut ScenarioRunner, _: SimTime) -> Result<(), RunFailure> {
        let RealCluster { nodes, scenario, inbox, .. } = self.real;
        let admin = AdminSession {
            network: nodes.network().clone(),
            clock: inbox.clock,
            bootstrap: build::bootstrap(scenario),
            settings: &[],
            security: scenario.cluster.login_settings(None),
        };
        // The ACLs come first, since followers may need them to replicate.
        let acls = scenario.cluster.declared_acls().map_or(Ok(()), |acls| admin.create_acls(acls));
        let created = acls.and_then(|()| admin.create_topics(&scenario.topics));
        created.map_err(|error| RunFailure::Liveness(error.to_string()))
    }

    fn check_invariants(&mut self) -> Result<(), RunFailure> {
        if self.is_run() { self.core_mut().processes.check_crashes() } else { Ok(()) }
    }
}
