//! The [`Environment`] of real nodes: real time, events from threads, and polling of the cluster's state.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use bytes::Bytes;
use client::{ClientEvent, Input, TopicPartition};
use reports::Tone;
use scenario::Scenario;
use server::Clock;
use server::network::Fault;
use sim::build;
use sim::runner::environment::capabilities::{self, Capabilities, Capability, Unsupported};
use sim::runner::environment::{
    ConditionInputs, Environment, EnvironmentError, NetworkChange, ProcessAction,
};
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::SortedMap;
use world::intercept::Control;
use world::{ProcId, ProcSpec, ProcessFactory, SimEvent, SimEventKind, SimTime};

use crate::admin::AdminSession;
use crate::clients::ClientContext;
use crate::highwater::HighwaterNodes;
use crate::kafka::KafkaNodes;
use crate::nodes::Nodes;
use crate::processes::{EventSender, ProcessTable};
use crate::snapshot::ClusterSnapshot;
use crate::traffic::Traffic;
use crate::{LiveError, NodeKind, Options, links};

/// The interval at which a condition is evaluated, in nanoseconds.
const POLL_INTERVAL: u64 = 100_000_000;
/// The interval at which the cluster's metadata is requested when no condition needs it, in nanoseconds.
const METADATA_INTERVAL: u64 = 500_000_000;

pub(crate) struct LiveEnvironment {
    pub scenario: Arc<Scenario>,
    /// Declared before `nodes`, so that clients end first.
    pub processes: ProcessTable,
    pub nodes: Arc<dyn Nodes>,
    pub clock: Clock,
    events: Receiver<SimEvent>,
    pub event_count: u64,
    /// The time up to which events were delivered.
    pub now: SimTime,
    /// The last time at which a consumer received records, or a process or a link changed.
    pub last_activity: SimTime,
    pub snapshot: ClusterSnapshot,
    snapshot_at: SimTime,
    /// The log start offsets so far, if retention must be inferred from them because the nodes do not report it.
    log_starts: Option<SortedMap<TopicPartition, i64>>,
}

impl LiveEnvironment {
    /// Starts Apache Kafka's nodes from [`Options::kafka_home`], or Highwater's without it.
    pub(crate) fn start(scenario: Arc<Scenario>, options: &Options) -> Result<LiveEnvironment, LiveError> {
        let (seed, kafka_home) = (options.seed, options.kafka_home.as_deref());
        let kind = if kafka_home.is_some() { NodeKind::ApacheKafka } else { NodeKind::Highwater };
        capabilities::check(&scenario, &kind)?;
        let (sender, events) = channel();
        // Sending fails only after the run has ended.
        let sender =
            EventSender { clock: Clock::default(), sink: Arc::new(move |event| drop(sender.send(event))) };
        let nodes: Arc<dyn Nodes> = match kafka_home {
            Some(home) => Arc::new(KafkaNodes::start(home, &scenario)?),
            None => Arc::new(HighwaterNodes::start(&scenario, seed, &sender)?),
        };
        let infers_retention = kind.supports(Capability::DeletionCauses).is_err()
            && !capabilities::deletes_records(&scenario)
            && !ConditionInputs::consumption(&scenario).groups.is_empty();
        let (now, network) = (sender.now(), nodes.network().clone());
        let traffic = Traffic::start(&scenario, network.clone(), sender.clone()).map_err(LiveError::Proxy)?;
        let default_ports = options.default_ports.clone();
        let context = ClientContext {
            seed,
            network,
            events: sender.clone(),
            traffic: Some(traffic),
            default_ports,
            command_settings: Default::default(),
        };
        Ok(LiveEnvironment {
            clock: sender.clock,
            processes: ProcessTable::new(&scenario, nodes.clone(), context),
            scenario,
            nodes,
            events,
            event_count: 0,
            now,
            last_activity: now,
            snapshot: ClusterSnapshot::default(),
            snapshot_at: now,
            log_starts: infers_retention.then(SortedMap::new),
        })
    }

    fn real_time(&self) -> SimTime {
        SimTime(self.clock.mono().0)
    }

    fn deliver(&mut self, runner: &mut ScenarioRunner, mut event: SimEvent) {
        // Threads can enqueue events out of the order of their timestamps.
        event.at = event.at.max(self.now);
        self.now = event.at;
        self.event_count += 1;
        match (event.proc, &event.kind) {
            (Some(proc), SimEventKind::Proc(change)) => {
                self.processes.on_event(proc, change);
                self.last_activity = self.now;
            }
            (_, SimEventKind::Client(ClientEvent::Polled(polled))) if !polled.records.is_empty() => {
                self.last_activity = self.now
            }
            _ => {}
        }
        runner.observer.on_live_event(&event);
    }

    /// Delivers events until `deadline`, or until the state of a process changes.
    fn wait_for_events(&mut self, runner: &mut ScenarioRunner, deadline: SimTime) {
        while let Some(left) = deadline.0.checked_sub(self.real_time().0)
            && let Ok(event) = self.events.recv_timeout(Duration::from_nanos(left))
        {
            let changes_process = matches!(event.kind, SimEventKind::Proc(_));
            self.deliver(runner, event);
            if changes_process {
                return;
            }
        }
    }

    /// Passes the changes since the previous snapshot to the observer. Nodes that emit events write the timeline
    /// themselves.
    fn report_changes(&mut self, runner: &mut ScenarioRunner, next: &ClusterSnapshot) {
        let (observer, writes_timeline) =
            (&mut runner.observer, self.supports(Capability::NodeEvents).is_err());
        if let Some(partitions) = &next.partitions {
            observer.on_polled_partitions(self.now, partitions, writes_timeline);
        }
        if let Some(unfenced) = next.unfenced_brokers.as_ref().filter(|_| writes_timeline) {
            for id in self.snapshot.unfenced_brokers.iter().flatten().filter(|id| !unfenced.contains(id)) {
                observer.add_entry(self.now, "cluster", format!("broker-{id} fenced"), Tone::Bad);
            }
        }
        let Some(log_starts) = &mut self.log_starts else { return };
        for (partition, offsets) in &next.offsets {
            let previous = log_starts.insert(partition.clone(), offsets.log_start).unwrap_or(0);
            if previous < offsets.log_start {
                observer.on_records_expired(partition, previous, offsets.log_start);
            }
        }
    }
}

impl Capabilities for LiveEnvironment {
    fn supports(&self, capability: Capability) -> Result<(), Unsupported> {
        self.nodes.kind().supports(capability)
    }
}

impl Environment for LiveEnvironment {
    type Probe = LiveEnvironment;

    /// Several JVMs start slowly on a busy machine.
    const STARTUP_TIMEOUT: scenario::Duration = scenario::Duration(360_000_000_000);
    const EXPECTATION_GRACE: Option<scenario::Duration> = Some(scenario::Duration(1_000_000_000));

    fn probe(&self) -> &LiveEnvironment {
        self
    }

    fn advance(
        &mut self,
        runner: &mut ScenarioRunner,
        deadline: SimTime,
        inputs: &ConditionInputs,
        mut done: impl FnMut(&ScenarioRunner, &LiveEnvironment) -> bool,
    ) -> Result<bool, RunFailure> {
        loop {
            self.deliver_events(runner);
            if inputs.metadata || self.now.since(self.snapshot_at).0 > METADATA_INTERVAL {
                self.refresh(runner, inputs);
            }
            self.processes.check_crashes()?;
            if done(runner, self) {
                return Ok(true);
            }
            if self.now >= deadline {
                return Ok(false);
            }
            runner.check_interrupt(self.now)?;
            runner.check_time_limit(self.now, "real time")?;
            self.wait_for_events(runner, deadline.min(SimTime(self.real_time().0 + POLL_INTERVAL)));
        }
    }

    fn deliver_events(&mut self, runner: &mut ScenarioRunner) {
        self.processes.reap_nodes();
        // A program may emit events faster than they are handled, so later ones wait for the next call.
        let until = self.real_time();
        while self.now <= until
            && let Ok(event) = self.events.try_recv()
        {
            self.deliver(runner, event);
        }
        self.now = self.now.max(until);
        runner.observer.advance_to(self.now);
    }

    fn refresh(&mut self, runner: &mut ScenarioRunner, inputs: &ConditionInputs) {
        let inputs =
            ConditionInputs { offsets: inputs.offsets || self.log_starts.is_some(), ..inputs.clone() };
        let mut next = ClusterSnapshot::take(self.informed_session(), &inputs, &self.running_node_ids());
        self.deliver_events(runner);
        self.report_changes(runner, &next);
        next.unfenced_brokers = next.unfenced_brokers.or(self.snapshot.unfenced_brokers.take());
        (self.snapshot, self.snapshot_at) = (next, self.now);
    }

    fn add_process(&mut self, spec: ProcSpec) -> ProcId {
        self.processes.add(spec)
    }

    fn set_factory(&mut self, proc: ProcId, factory: ProcessFactory) {
        self.processes.set_factory(proc, factory);
    }

    async fn control(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError> {
        self.processes.control(proc, action)
    }

    fn write_stdin(&mut self, proc: ProcId, bytes: Bytes) -> Result<(), EnvironmentError> {
        self.processes.send_input(proc, Input::Stdin { bytes })
    }

    fn close_stdin(&mut self, proc: ProcId) -> Result<(), EnvironmentError> {
        self.processes.send_input(proc, Input::StdinClosed)
    }

    fn change_network(&mut self, change: NetworkChange<'_>) -> Result<(), Unsupported> {
        self.last_activity = self.now;
        let (hosts, network) = (&self.processes.hosts, self.nodes.network());
        let names = |side: &[u32]| side.iter().map(|host| &*hosts[*host as usize]).collect::<Vec<_>>();
        links::apply(change, self, network, |from, to, change| network.set(&names(from), &names(to), change))
    }

    fn intercept(&mut self, control: Control) -> Result<(), Unsupported> {
        self.last_activity = self.now;
        self.processes.context.traffic.iter().for_each(|traffic| traffic.intercept(control.clone()));
        Ok(())
    }

    fn heal_everything(&mut self) {
        self.last_activity = self.now;
        self.nodes.network().set_all(|fault| *fault = Fault::default());
    }

    /// The admin client's own timeouts apply instead of the deadline.
    async fn create_topics(&mut self, _: &mut ScenarioRunner, _: SimTime) -> Result<(), RunFailure> {
        let (network, bootstrap) = (self.nodes.network().clone(), build::bootstrap(&self.scenario));
        let session = AdminSession {
            network,
            clock: self.clock,
            bootstrap,
            settings: &[],
            security: Default::default(),
        };
        session.create_topics(&self.scenario.topics).map_err(|error| RunFailure::Liveness(error.to_string()))
    }

    fn check_invariants(&mut self) -> Result<(), RunFailure> {
        self.processes.check_crashes()
    }
}
