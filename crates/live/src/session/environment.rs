//! The [`Environment`] in which one caller's steps run.
//!
//! The runner waits inside [`Environment::advance`], while it is borrowed. So that other callers can use it meanwhile, a
//! [`Turn`] has a spare runner. It swaps the two whenever it takes or releases the lock of the core.

use std::borrow::Cow;
use std::sync::MutexGuard;
use std::time::Duration;

use bytes::Bytes;
use client::Input;
use scenario::Unsynced;
use server::network::Fault;
use server::tap;
use sim::runner::environment::capabilities::{Capabilities, Capability, Unsupported};
use sim::runner::environment::{
    ConditionInputs, Environment, EnvironmentError, NetworkChange, ProcessAction,
};
use sim::runner::{RunFailure, ScenarioRunner};
use wire::messages::MetadataResponse;
use wire::messages::metadata_response::{MetadataResponseBroker, MetadataResponseTopic};
use world::intercept::Control;
use world::{ProcEvent, ProcId, ProcSpec, ProcessFactory, SimTime};

use super::engine::{Core, Engine, POLL_INTERVAL};
use super::filter::{self, OTHER_CLIENTS};
use super::inspection::{Groups, Snapshot};
use crate::{NodeKind, links};

/// A waiting step leaves the nodes alone for this many times as long as its last inspection took, but at most for
/// [`MAX_INSPECTION_PAUSE`].
const INSPECTION_PAUSE_FACTOR: u64 = 4;
/// In nanoseconds.
const MAX_INSPECTION_PAUSE: u64 = 100_000_000;

/// One caller's use of the session's runner.
pub(super) struct Turn<'a> {
    pub runner: ScenarioRunner,
    pub env: SessionEnvironment<'a>,
}

impl<'a> Turn<'a> {
    pub(super) fn take(engine: &'a Engine) -> Turn<'a> {
        let mut runner = ScenarioRunner::new(engine.scenario.clone(), 0);
        let mut env =
            SessionEnvironment { engine, core: None, snapshot: Snapshot::default(), launched: Vec::new() };
        env.hold(&mut runner, engine.current_core());
        Turn { runner, env }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.env.release(&mut self.runner);
    }
}

pub(super) struct SessionEnvironment<'a> {
    pub engine: &'a Engine,
    /// `None` while other callers have the runner.
    core: Option<MutexGuard<'a, Core>>,
    pub snapshot: Snapshot,
    /// The processes that the current step has added.
    pub launched: Vec<ProcId>,
}

impl<'a> SessionEnvironment<'a> {
    pub(super) fn core(&self) -> &Core {
        self.core.as_ref().expect("steps run with the lock held")
    }

    pub(super) fn core_mut(&mut self) -> &mut Core {
        self.core.as_mut().expect("steps run with the lock held")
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

    /// Lets other callers run until events are delivered or the timeout has passed.
    fn wait(&mut self, runner: &mut ScenarioRunner, timeout: Duration) {
        let Some(core) = self.release(runner) else { return };
        let woken = self.engine.delivered.wait_timeout(core, timeout);
        self.hold(runner, woken.unwrap_or_else(std::sync::PoisonError::into_inner).0);
    }

    /// Ends the processes that the current step has added, and frees their memory.
    pub(super) fn remove_launched(&mut self, runner: &mut ScenarioRunner) {
        for proc in std::mem::take(&mut self.launched) {
            self.core_mut().processes.end(proc);
            self.deliver_events(runner);
            self.core_mut().processes.remove(proc);
            runner.observer.consoles.remove(&proc);
        }
    }

    /// Returns the name of a host in the network. An outside client is exempt from the faults of all others from now on.
    fn link_end(&mut self, host: u32) -> String {
        let cluster = &self.engine.cluster;
        match host {
            ..OTHER_CLIENTS => self.core().processes.hosts[host as usize].clone(),
            OTHER_CLIENTS => tap::ALL_CLIENTS.to_owned(),
            _ => {
                let name = tap::host_name(&filter::client_id(cluster, host));
                cluster.network().single_out(&name);
                self.core_mut().named_clients.insert(host);
                name
            }
        }
    }

    fn change_links(&mut self, from: &[u32], to: &[u32], change: &dyn Fn(&mut Fault)) {
        let (nodes, network) = (&self.engine.scenario.cluster.nodes, self.engine.cluster.network());
        let is_broker = |host: u32| nodes.get(host as usize).is_some_and(|node| node.broker);
        // Outside clients have links only to brokers.
        let is_link = |a: u32, b: u32| a.max(b) < OTHER_CLIENTS || is_broker(a.min(b));
        // All clients are singled out before the faults of the others change.
        let mut named = |hosts: &[u32]| -> Vec<(u32, String)> {
            hosts.iter().map(|host| (*host, self.link_end(*host))).collect()
        };
        let (from, to) = (named(from), named(to));
        for (a, name) in &from {
            let linked: Vec<&str> =
                to.iter().filter(|(b, _)| is_link(*a, *b)).map(|(_, name)| name.as_str()).collect();
            network.set(&[name], &linked, change);
        }
    }

    /// Returns the response that a client would get to a Metadata request, without partitions.
    fn metadata(&self) -> MetadataResponse<'static> {
        let image = &self.snapshot.image;
        let unfenced = self.engine.nodes().filter(|(node, _)| self.snapshot.is_unfenced(node.id));
        let brokers = unfenced.map(|(node, port)| MetadataResponseBroker {
            node_id: node.id,
            host: Cow::Borrowed("localhost"),
            port: port.into(),
            rack: image.broker(node.id).and_then(|broker| Some(broker.rack.as_deref()?.to_owned().into())),
        });
        let topics = image.topics.iter().map(|topic| MetadataResponseTopic {
            name: Some(topic.name.to_string().into()),
            topic_id: topic.id,
            ..MetadataResponseTopic::default()
        });
        let brokers: Vec<_> = brokers.collect();
        MetadataResponse {
            controller_id: brokers.first().map_or(-1, |broker| broker.node_id),
            cluster_id: self.snapshot.nodes.values().next().map(|node| node.cluster_id.clone().into()),
            brokers,
            topics: topics.collect(),
            ..MetadataResponse::default()
        }
    }
}

impl Capabilities for SessionEnvironment<'_> {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported> {
        match capability {
            Capability::LogEndOffsets | Capability::RebalanceCounts => Ok(()),
            _ => NodeKind::Highwater.supports(capability),
        }
    }
}

impl Environment for SessionEnvironment<'_> {
    type Probe = Self;

    const STARTUP_TIMEOUT: scenario::Duration = scenario::Duration(30_000_000_000);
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
        let mut next_evaluation = SimTime::ZERO;
        loop {
            let started = self.now();
            if self.engine.is_shut_down() {
                return Err(RunFailure::Interrupted);
            }
            if started >= next_evaluation.min(deadline) {
                if inputs.metadata {
                    self.refresh(runner, inputs)
                } else {
                    self.deliver_events(runner)
                }
                if done(runner, self) {
                    return Ok(true);
                }
                if started >= deadline {
                    return Ok(false);
                }
                let pause = self.now().since(started).0 * INSPECTION_PAUSE_FACTOR;
                next_evaluation = SimTime(self.now().0 + pause.min(MAX_INSPECTION_PAUSE));
                self.wait(
                    runner,
                    POLL_INTERVAL.min(Duration::from_nanos(deadline.0.saturating_sub(self.now().0))),
                );
            } else {
                self.wait(runner, Duration::from_nanos(next_evaluation.min(deadline).0 - started.0));
            }
        }
    }

    fn deliver_events(&mut self, runner: &mut ScenarioRunner) {
        self.engine.deliver(runner, &mut self.core_mut().processes);
    }

    fn refresh(&mut self, runner: &mut ScenarioRunner, inputs: &ConditionInputs) {
        drop(self.release(runner));
        self.snapshot = Snapshot::take(self.engine, inputs.offsets, Groups::Named(inputs.groups.clone()));
        let partitions = self.snapshot.partitions();
        self.hold(runner, self.engine.current_core());
        let cluster = &mut runner.observer.cluster;
        cluster.partitions_version += u64::from(cluster.partitions != partitions);
        cluster.partitions = partitions;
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
        // Real files lose all or nothing, and a test should not depend on which.
        if action == ProcessAction::PowerOff(Unsynced::ByChance) {
            action = ProcessAction::PowerOff(Unsynced::Lost);
        }
        let (engine, processes) = (self.engine, &mut self.core_mut().processes);
        if let (ProcessAction::Start, Some(node)) = (action, processes.node_name(proc)) {
            let incarnation = processes.incarnation(proc) + 1;
            engine.recording.on_process_event(node, &ProcEvent::Started { incarnation });
        }
        processes.control(proc, action)
    }

    fn write_stdin(&mut self, proc: ProcId, bytes: Bytes) -> Result<(), EnvironmentError> {
        self.core().processes.send_input(proc, Input::Stdin { bytes })
    }

    fn close_stdin(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        self.core().processes.send_input(proc, Input::StdinClosed)
    }

    fn change_network(&mut self, change: NetworkChange<'_>) -> Result<(), Unsupported> {
        let network = self.engine.cluster.network();
        links::apply(change, &NodeKind::Highwater, network, |from, to, change| {
            self.change_links(from, to, change)
        })
    }

    fn intercept(&mut self, control: Control) -> Result<(), Unsupported> {
        self.engine.rules.change(control, self.metadata());
        Ok(())
    }

    fn heal_everything(&mut self) {
        self.engine.cluster.network().set_all(|fault| *fault = Fault::default());
    }

    async fn create_topics(&mut self, _: &mut ScenarioRunner, _: SimTime) -> Result<(), RunFailure> {
        unreachable!("the scenario of a session declares no topics")
    }
}
