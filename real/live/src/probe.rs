//! The [`ClusterProbe`] of real nodes, which answers from the last snapshot and from the nodes' files.
//!
//! Logs are read only at the end of a run, and before a command deletes messages or changes retention. So a message
//! that was removed between a change of leader and the next read is not checked, and a run that fails before its last
//! step has no final read.

use std::path::{Component, Path};

use broker_core::node::Node;
use client::TopicPartition;
use scenario::{Client, ClientKind, LOG_DIR, NodeDef, Scenario};
use sim::observer::logs::LogContent;
use sim::runner::environment::ClusterProbe;
use sim::runner::recovery::UnreadCursor;
use sim::runner::steps::evaluate::View;
use sim::runner::{RunFailure, ScenarioRunner};
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, SimTime};

use crate::environment::RealEnvironment;
use crate::inspection;
use crate::nodes::NodeState;
use crate::outside::OTHER_CLIENTS;
use crate::segments::Segments;
use crate::view::RealView;

/// Consumers count as caught up after this long without records, in nanoseconds. Their positions are not visible, and
/// the last offset that they received does not show it: a log may end with a transaction marker.
const IDLE_TIME: u64 = 3_000_000_000;

impl RealEnvironment<'_> {
    fn is_running(&self, name: &str) -> bool {
        self.process(name).is_some_and(|proc| self.process_state(proc) == ProcState::Running)
    }

    pub(crate) fn running_node_ids(&self) -> SortedSet<i32> {
        self.real
            .scenario
            .cluster
            .nodes
            .iter()
            .filter(|node| self.is_running(&node.name))
            .map(|node| node.id)
            .collect()
    }

    fn live_broker(&self, id: i32) -> Option<&NodeDef> {
        let broker = self.real.scenario.cluster.nodes.iter().find(|node| node.broker && node.id == id)?;
        self.is_alive(self.process(&broker.name)?).then_some(broker)
    }

    /// Reads a replica's log, if its broker is alive.
    pub(crate) fn segments(&self, broker: i32, topic: &str, partition: i32) -> Option<Segments> {
        let log_dirs = self.real.nodes.log_dirs(&self.live_broker(broker)?.name);
        Segments::read(
            &log_dirs.iter().map(|dir| dir.join(format!("{topic}-{partition}"))).find(|dir| dir.is_dir())?,
        )
    }

    fn has_running_process(&self, client: &Client) -> bool {
        client.processes().iter().any(|name| self.is_running(name))
    }

    /// Returns whether a group is known to be rebalancing, during which its members receive nothing.
    fn is_rebalancing(&self, group: &str) -> bool {
        self.snapshot
            .group(group)
            .is_some_and(|group| !matches!(group.state.as_str(), "Stable" | "Empty" | "Dead"))
    }
}

fn leader(runner: &ScenarioRunner, topic: &str, partition: i32) -> Option<i32> {
    Some(runner.observer.cluster.partitions.get(&(topic.to_owned(), partition))?.leader)
}

impl ClusterProbe for RealEnvironment<'_> {
    fn now(&self) -> SimTime {
        self.core().now
    }

    fn process(&self, name: &str) -> Option<ProcId> {
        self.core().processes.find(name)
    }

    fn process_state(&self, proc: ProcId) -> ProcState {
        self.core().processes.state(proc)
    }

    fn is_launching(&self, proc: ProcId) -> bool {
        self.core().processes.node_name(proc).is_some_and(|name| self.real.nodes.is_launching(name))
    }

    fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.core().processes.exit_code(proc)
    }

    fn host(&self, name: &str) -> Option<u32> {
        self.core().processes.hosts.iter().position(|host| host == name).map(|index| index as u32)
    }

    fn hosts(&self) -> impl Iterator<Item = u32> {
        let (core, others) = (self.core(), self.real.outside.as_ref().map(|_| OTHER_CLIENTS));
        (0..core.processes.hosts.len() as u32).chain(others).chain(core.named_clients.iter().copied())
    }

    fn outside_client(&self, client_id: &str) -> Option<u32> {
        Some(self.real.outside.as_ref()?.number(client_id))
    }

    fn is_outside_transactional_id(&self, id: &str) -> bool {
        let Some(outside) = &self.real.outside else { return false };
        let id = id.to_owned();
        let uses = move |node: &Node| {
            let mut transactions = node.transactions().into_iter().flat_map(|all| all.transactions());
            (transactions.any(|(known, _)| **known == *id), node.group_ids().any(|known| known == id))
        };
        let uses: Vec<_> =
            outside.nodes.cluster.inspect(inspection::TIMEOUT, uses).into_iter().flatten().collect();
        uses.iter().any(|(as_transaction, _)| *as_transaction) && !uses.iter().any(|(_, as_group)| *as_group)
    }

    fn command_argument(&self, host: &str, argument: String) -> String {
        match &self.real.outside {
            Some(outside) => outside.with_real_addresses(host, &argument),
            None => argument,
        }
    }

    fn read_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let (folder, mut path) = (self.real.nodes.dir().join(node), Path::new(path));
        // A folder that is itself the log directory takes the place of the one that the node has in a
        // scenario.
        if self.real.nodes.log_dirs(node).contains(&folder) {
            path = path.strip_prefix(LOG_DIR.trim_start_matches('/')).ok()?;
        }
        let stays_inside = path.components().all(|component| matches!(component, Component::Normal(_)));
        stays_inside.then(|| std::fs::read(folder.join(path)).ok())?
    }

    fn active_controller(&self, scenario: &Scenario) -> Option<String> {
        let id = self.real.nodes.active_controller(&self.snapshot, &self.running_node_ids())?;
        scenario.cluster.nodes.iter().find(|node| node.id == id).map(|node| node.name.clone())
    }

    fn brokers_ready(&self, scenario: &Scenario) -> bool {
        let mut brokers = scenario.cluster.nodes.iter().filter(|node| node.broker);
        brokers.all(|broker| self.is_running(&broker.name) && self.snapshot.is_unfenced(broker.id))
    }

    fn startup_failure(&self) -> Option<RunFailure> {
        self.real.scenario.cluster.nodes.iter().find_map(|node| match self.real.nodes.state(&node.name) {
            NodeState::Halted(reason) => Some(RunFailure::Liveness(format!("{} ended: {reason}", node.name))),
            _ => None,
        })
    }

    fn view<'a>(&'a self, runner: &'a ScenarioRunner) -> impl View + 'a {
        RealView { env: self, runner }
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

    fn consumers_caught_up(&self, _: &ScenarioRunner, _: &mut UnreadCursor) -> bool {
        let is_idle = self.core().now.since(self.core().last_activity).0 >= IDLE_TIME;
        self.real.scenario.clients.iter().all(|client| match &client.kind {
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
        for node in &self.real.scenario.cluster.nodes {
            if !self.is_running(&node.name) || node.broker && !self.snapshot.is_unfenced(node.id) {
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
