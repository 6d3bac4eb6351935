//! The [`ClusterProbe`] of real nodes, which answers from the last snapshot and from the nodes' files.

use std::path::PathBuf;
use std::sync::Arc;

use client::TopicPartition;
use client::admin::AdminResult;
use scenario::{Client, ClientKind, NodeDef, Scenario};
use sim::build;
use sim::observer::logs::LogContent;
use sim::runner::environment::ClusterProbe;
use sim::runner::steps::evaluate::View;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, SimTime};

use crate::admin::{AdminSession, SHORT_TIMEOUTS};
use crate::environment::LiveEnvironment;
use crate::nodes::NodeState;
use crate::segments::Segments;
use crate::view::LiveView;

/// Consumers count as caught up after this long without records, in nanoseconds. Their positions are not visible, and
/// the last offset that they received does not show it: a log may end with a transaction marker.
const IDLE_TIME: u64 = 3_000_000_000;

impl LiveEnvironment {
    fn is_running(&self, name: &str) -> bool {
        self.process(name).is_some_and(|proc| self.process_state(proc) == ProcState::Running)
    }

    fn running_nodes(&self) -> impl Iterator<Item = &NodeDef> {
        self.scenario.cluster.nodes.iter().filter(|node| self.is_running(&node.name))
    }

    pub(crate) fn running_node_ids(&self) -> SortedSet<i32> {
        self.running_nodes().map(|node| node.id).collect()
    }

    /// Returns a session that reaches only the running brokers which are not cut off from a controller, since the
    /// metadata of the others may be stale. If all are cut off, it reaches all running ones.
    pub(crate) fn informed_session(&self) -> AdminSession {
        let (nodes, faults) = (&self.scenario.cluster.nodes, self.nodes.network().faults());
        let is_controller = |name: &str| nodes.iter().any(|node| node.controller && node.name == name);
        let is_cut_off = |broker: &str| {
            let mut cuts = faults.iter().filter(|(_, fault)| fault.cut).map(|(link, _)| link);
            cuts.any(|(from, to)| from == broker && is_controller(to) || to == broker && is_controller(from))
        };
        let mut brokers: Vec<&str> =
            self.running_nodes().filter(|node| node.broker).map(|node| &*node.name).collect();
        if !brokers.iter().all(|broker| is_cut_off(broker)) {
            brokers.retain(|broker| !is_cut_off(broker));
        }
        let others: Vec<&str> =
            nodes.iter().map(|node| &*node.name).filter(|name| !brokers.contains(name)).collect();
        let mut bootstrap = build::bootstrap(&self.scenario);
        bootstrap.retain(|endpoint| brokers.contains(&&*endpoint.host));
        let network = Arc::new(self.nodes.network().without(&others));
        AdminSession {
            network,
            clock: self.clock,
            bootstrap,
            settings: SHORT_TIMEOUTS,
            security: Default::default(),
        }
    }

    pub(crate) fn is_unfenced(&self, broker: i32) -> bool {
        self.snapshot.unfenced_brokers.as_ref().is_some_and(|unfenced| unfenced.contains(&broker))
    }

    fn disk_path(&self, node: &str, path: &str) -> PathBuf {
        self.nodes.dir().join(node).join(path.trim_start_matches('/'))
    }

    fn live_broker(&self, id: i32) -> Option<&NodeDef> {
        let broker = self.scenario.cluster.nodes.iter().find(|node| node.broker && node.id == id)?;
        self.is_alive(self.process(&broker.name)?).then_some(broker)
    }

    /// Reads a replica's log, if its broker is alive.
    pub(crate) fn segments(&self, broker: i32, topic: &str, partition: i32) -> Option<Segments> {
        let broker = self.live_broker(broker)?;
        let log_dirs = self.scenario.cluster.log_dirs(broker);
        let mut dirs =
            log_dirs.iter().map(|dir| self.disk_path(&broker.name, &format!("{dir}/{topic}-{partition}")));
        Segments::read(&dirs.find(|dir| dir.is_dir())?)
    }

    fn has_running_process(&self, client: &Client) -> bool {
        client.processes().iter().any(|name| self.is_running(name))
    }

    /// Returns whether a group is known to be rebalancing, during which its members receive nothing.
    fn is_rebalancing(&self, group: &str) -> bool {
        let group = self.snapshot.groups.get(group).and_then(|group| group.as_ref().ok());
        group.is_some_and(|group| !matches!(group.description.state.as_str(), "Stable" | "Empty" | "Dead"))
    }
}

fn leader(runner: &ScenarioRunner, topic: &str, partition: i32) -> Option<i32> {
    Some(runner.observer.cluster.partitions.get(&(topic.to_owned(), partition))?.leader)
}

impl ClusterProbe for LiveEnvironment {
    fn now(&self) -> SimTime {
        self.now
    }

    fn process(&self, name: &str) -> Option<ProcId> {
        self.processes.find(name)
    }

    fn process_state(&self, proc: ProcId) -> ProcState {
        self.processes.state(proc)
    }

    fn is_launching(&self, proc: ProcId) -> bool {
        self.processes.node_name(proc).is_some_and(|name| self.nodes.is_launching(name))
    }

    fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.processes.exit_code(proc)
    }

    fn host(&self, name: &str) -> Option<u32> {
        self.processes.hosts.iter().position(|host| host == name).map(|index| index as u32)
    }

    fn hosts(&self) -> impl Iterator<Item = u32> {
        0..self.processes.hosts.len() as u32
    }

    fn read_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        std::fs::read(self.disk_path(node, path)).ok()
    }

    fn active_controller(&self, scenario: &Scenario) -> Option<String> {
        let mut leader = None;
        let result = self.informed_session().run(&mut |result, admin, now| match result {
            None => drop(admin.describe_quorum(now)),
            Some(AdminResult::Quorum(Ok(quorum))) => leader = Some(quorum.leader),
            Some(_) => {}
        });
        result.ok()?;
        let node = scenario.cluster.nodes.iter().find(|node| node.controller && Some(node.id) == leader);
        node.map(|node| node.name.clone())
    }

    fn brokers_ready(&self, scenario: &Scenario) -> bool {
        let mut brokers = scenario.cluster.nodes.iter().filter(|node| node.broker);
        brokers.all(|broker| self.is_running(&broker.name) && self.is_unfenced(broker.id))
    }

    fn startup_failure(&self) -> Option<RunFailure> {
        self.scenario.cluster.nodes.iter().find_map(|node| match self.nodes.state(&node.name) {
            NodeState::Halted(reason) => Some(RunFailure::Liveness(format!("{} ended: {reason}", node.name))),
            _ => None,
        })
    }

    fn view<'a>(&'a self, runner: &'a ScenarioRunner) -> impl View + 'a {
        LiveView { env: self, runner }
    }

    fn has_running_leader(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool {
        leader(runner, topic, partition).is_some_and(|leader| self.live_broker(leader).is_some())
    }

    fn log_content(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> Option<LogContent> {
        let segments = self.segments(leader(runner, topic, partition)?, topic, partition)?;
        let offsets = self.snapshot.offsets.get(&TopicPartition::new(topic, partition));
        Some(segments.into_content(offsets.map(|offsets| offsets.log_start)))
    }

    fn has_open_transaction(&self, runner: &ScenarioRunner, topic: &str, partition: i32) -> bool {
        let segments =
            leader(runner, topic, partition).and_then(|leader| self.segments(leader, topic, partition));
        segments.is_some_and(|segments| segments.scan().1.is_some())
    }

    fn consumers_caught_up(&self, _: &ScenarioRunner) -> bool {
        let is_idle = self.now.since(self.last_activity).0 >= IDLE_TIME;
        self.scenario.clients.iter().all(|client| match &client.kind {
            ClientKind::Consumer { group, topics, .. } if self.has_running_process(client) => {
                is_idle
                    && (topics.is_empty() || !group.as_ref().is_some_and(|group| self.is_rebalancing(group)))
            }
            _ => true,
        })
    }

    /// Assumes that the consumer has received nothing, since its position is not visible.
    fn unread_by(&self, _: &ScenarioRunner, consumer: &Client) -> Option<String> {
        let ClientKind::Consumer { topics, partitions, .. } = &consumer.kind else { return None };
        let reads = |key: &TopicPartition| {
            topics.iter().any(|topic| **topic == *key.topic)
                || partitions.iter().any(|(topic, index)| **topic == *key.topic && *index == key.partition)
        };
        let mut non_empty = self.snapshot.offsets.iter().filter(|(_, at)| at.high_watermark > at.log_start);
        let (partition, offsets) =
            non_empty.find(|(key, _)| reads(key) && self.has_running_process(consumer))?;
        Some(format!("it has read nothing of {partition}, which ends at {}", offsets.high_watermark))
    }

    fn pending(&self, runner: &ScenarioRunner) -> Vec<String> {
        let (view, mut pending) = (self.view(runner), Vec::new());
        for node in &self.scenario.cluster.nodes {
            if !self.is_running(&node.name) || node.broker && !self.is_unfenced(node.id) {
                pending.push(format!("{} is {}", node.name, view.node_state(&node.name)));
            }
        }
        for ((topic, index), state) in &runner.observer.cluster.partitions {
            // A partition with neither ISR nor ELR may need an unclean election, which only an operator can order.
            let can_recover = !state.isr.is_empty() || !state.elr.is_empty();
            if can_recover && (state.leader < 0 || state.isr.len() < state.replicas.len()) {
                pending.push(format!(
                    "{topic}-{index} has the ISR {:?} of the replicas {:?}",
                    state.isr, state.replicas
                ));
            }
        }
        pending
    }
}
