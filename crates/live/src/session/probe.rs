//! The [`ClusterProbe`] and the [`View`] of a session, which answer from the last inspection and from the nodes' files.

use std::path::{Component, Path};

use broker_core::coordinator::group::GroupView;
use broker_core::event::{PartitionState, TopicPartition};
use broker_core::node::Node;
use scenario::{
    BROKER_PORT, CONTROLLER_PORT, Client, Expect, ExpectField, LOG_DIR, NodeDef, Scenario, Target,
};
use sim::observer::logs::LogContent;
use sim::observer::stats::ClientStats;
use sim::runner::environment::ClusterProbe;
use sim::runner::steps::evaluate::{GroupState, GroupUnavailable, QuorumView, View};
use sim::runner::{ScenarioRunner, TargetError};
use wire::sorted::SortedSet;
use world::{ProcId, ProcState, SimTime};

use super::environment::SessionEnvironment;
use super::filter::{self, OTHER_CLIENTS};
use super::inspection::{self, Snapshot};
use crate::segments::Segments;

/// Returns the state of a node as expectations name it.
pub(super) fn node_state(node: &NodeDef, process: ProcState, snapshot: &Snapshot) -> String {
    match process {
        ProcState::Running if node.broker && !snapshot.is_unfenced(node.id) => "fenced".to_owned(),
        state => state.to_string(),
    }
}

impl SessionEnvironment<'_> {
    pub(super) fn is_running(&self, node: &NodeDef) -> bool {
        self.process(&node.name).is_some_and(|proc| self.process_state(proc) == ProcState::Running)
    }

    /// Returns the address of the node that `address` means in a scenario, for a command that runs on `host`.
    fn real_address(&self, host: &str, address: &str) -> Option<String> {
        let (name, port) = address.rsplit_once(':')?;
        let (port, is_local) = (port.parse::<u16>().ok()?, matches!(name, "localhost" | "127.0.0.1"));
        let nodes: Vec<(&NodeDef, u16)> = self.engine.nodes().collect();
        let has_port = |node: &NodeDef| port == if node.broker { BROKER_PORT } else { CONTROLLER_PORT };
        let named = |name: &str| nodes.iter().find(|(node, _)| node.name == name && has_port(node));
        let (_, real) = match is_local {
            // A command on the lab host must not reach another cluster that listens at localhost:9092.
            true => named(host).or(nodes.iter().find(|(_, real)| *real == port)).or(named("broker-1"))?,
            false => named(name)?,
        };
        Some(format!("localhost:{real}"))
    }

    /// Reads a replica's log, if its broker is alive.
    fn segments(&self, broker: i32, topic: &str, partition: i32) -> Option<Segments> {
        self.snapshot.nodes.get(&broker)?;
        Segments::read(&self.engine.cluster.dir().join(format!("broker-{broker}/{topic}-{partition}")))
    }
}

impl ClusterProbe for SessionEnvironment<'_> {
    fn now(&self) -> SimTime {
        self.engine.now()
    }

    fn process(&self, name: &str) -> Option<ProcId> {
        self.core().processes.find(name)
    }

    fn process_state(&self, proc: ProcId) -> ProcState {
        self.core().processes.state(proc)
    }

    fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.core().processes.exit_code(proc)
    }

    fn host(&self, name: &str) -> Option<u32> {
        self.core().processes.hosts.iter().position(|host| host == name).map(|index| index as u32)
    }

    fn hosts(&self) -> impl Iterator<Item = u32> {
        let core = self.core();
        (0..core.processes.hosts.len() as u32)
            .chain([OTHER_CLIENTS])
            .chain(core.named_clients.iter().copied())
    }

    fn outside_client(&self, client_id: &str) -> Option<u32> {
        Some(filter::client_number(&self.engine.cluster, client_id))
    }

    fn is_outside_transactional_id(&self, id: &str) -> bool {
        let id = id.to_owned();
        let uses = move |node: &Node| {
            let mut transactions = node.transactions().into_iter().flat_map(|all| all.transactions());
            (transactions.any(|(known, _)| **known == *id), node.group_ids().any(|known| known == id))
        };
        let uses: Vec<_> =
            self.engine.cluster.inspect(inspection::TIMEOUT, uses).into_iter().flatten().collect();
        uses.iter().any(|(as_transaction, _)| *as_transaction) && !uses.iter().any(|(_, as_group)| *as_group)
    }

    fn command_argument(&self, host: &str, argument: String) -> String {
        const SEPARATORS: [char; 2] = [',', '='];
        let convert = |piece: &str| {
            let (address, separator) = piece.split_at(piece.trim_end_matches(SEPARATORS).len());
            self.real_address(host, address).unwrap_or_else(|| address.to_owned()) + separator
        };
        argument.split_inclusive(SEPARATORS).map(convert).collect()
    }

    /// A node's directory takes the place of the log directory that it has in a scenario.
    fn read_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let inner = Path::new(path).strip_prefix(LOG_DIR.trim_start_matches('/')).ok()?;
        let stays_inside = inner.components().all(|component| matches!(component, Component::Normal(_)));
        stays_inside.then(|| std::fs::read(self.engine.cluster.dir().join(node).join(inner)).ok())?
    }

    fn active_controller(&self, scenario: &Scenario) -> Option<String> {
        let id = self.snapshot.active_controller()?;
        scenario.cluster.nodes.iter().find(|node| node.id == id).map(|node| node.name.clone())
    }

    fn brokers_ready(&self, scenario: &Scenario) -> bool {
        let mut brokers = scenario.cluster.nodes.iter().filter(|node| node.broker);
        brokers.all(|broker| self.is_running(broker) && self.snapshot.is_unfenced(broker.id))
    }

    fn view<'a>(&'a self, runner: &'a ScenarioRunner) -> impl View + 'a {
        SessionView { env: self, runner }
    }

    fn has_running_leader(&self, _: &ScenarioRunner, topic: &str, partition: i32) -> bool {
        self.snapshot.leader(topic, partition).is_some()
    }

    // The remaining questions are about declared clients and the end of a run, and a session has neither.

    fn log_content(&self, _: &ScenarioRunner, _: &str, _: i32) -> Option<LogContent> {
        None
    }

    fn has_open_transaction(&self, _: &ScenarioRunner, _: &str, _: i32) -> bool {
        false
    }

    fn consumers_caught_up(&self, _: &ScenarioRunner) -> bool {
        true
    }

    fn unread_by(&self, _: &ScenarioRunner, _: &Client) -> Option<String> {
        None
    }

    fn pending(&self, _: &ScenarioRunner) -> Vec<String> {
        Vec::new()
    }
}

struct SessionView<'a> {
    env: &'a SessionEnvironment<'a>,
    runner: &'a ScenarioRunner,
}

/// Returns the topics that are assigned to a group's members, or for which it has committed offsets.
fn topics_of(group: &GroupView) -> SortedSet<&str> {
    let assigned = group.members.iter().flat_map(|member| &member.partitions);
    assigned.chain(group.committed.keys()).map(|partition| &*partition.topic).collect()
}

impl SessionView<'_> {
    fn lag(&self, group: &GroupView) -> Option<i64> {
        let mut lag = 0;
        for topic in topics_of(group) {
            for index in self.partitions(topic) {
                let leader = self.env.snapshot.leader(topic, index)?;
                let committed = group.committed.get(&TopicPartition::new(topic, index));
                lag += (leader.high_watermark - committed.unwrap_or(&leader.log_start)).max(0);
            }
        }
        Some(lag)
    }
}

impl View for SessionView<'_> {
    fn now(&self) -> u64 {
        self.env.engine.now().0
    }

    fn changed_at(&self) -> u64 {
        self.runner.changed_at().0
    }

    fn partitions(&self, topic: &str) -> Vec<i32> {
        let topic = self.env.snapshot.image.topics.topic_named(topic);
        topic.into_iter().flat_map(|topic| topic.partitions.keys().copied()).collect()
    }

    fn partition(&self, topic: &str, partition: i32) -> Option<PartitionState> {
        self.runner.observer.cluster.partitions.get(&(topic.to_owned(), partition)).cloned()
    }

    fn leader_log(&self, topic: &str, partition: i32) -> Option<(i64, i64)> {
        self.env.snapshot.leader(topic, partition).map(|leader| (leader.log_end, leader.high_watermark))
    }

    fn same_log(&self, topic: &str, partition: i32) -> Option<bool> {
        let isr = self.partition(topic, partition)?.isr;
        let mut logs = isr.iter().map(|broker| self.env.segments(*broker, topic, partition));
        let first = logs.next()??;
        logs.try_fold(true, |same, log| Some(same && log?.bytes == first.bytes))
    }

    fn printed(&self, name: &str) -> Option<String> {
        let names = self.resolve_names(&Target::Name(name.to_owned())).ok()?;
        self.runner.observer.printed(names.iter().map(|name| self.env.process(name)))
    }

    fn node_state(&self, name: &str) -> String {
        let state = self.env.process(name).map_or(ProcState::Down, |proc| self.env.process_state(proc));
        let node = self.env.engine.scenario.cluster.nodes.iter().find(|node| node.name == name);
        node.map_or_else(|| state.to_string(), |node| node_state(node, state, &self.env.snapshot))
    }

    fn node_events(&self, name: &str) -> Vec<(String, Option<String>)> {
        self.runner.observer.node_events.of(name)
    }

    fn group(&self, name: &str) -> Result<GroupState, GroupUnavailable> {
        let found = self.env.snapshot.group(name);
        let (_, view) = found.ok_or_else(|| GroupUnavailable::NoCoordinator { group: name.to_owned() })?;
        let mut group = GroupState {
            state: view.state.to_owned(),
            members: view.members.len(),
            rebalances: view.generation,
            committed: view
                .committed
                .iter()
                .map(|(partition, offset)| (partition.to_string(), *offset))
                .collect(),
            lag: self.lag(view),
            ..GroupState::default()
        };
        for member in &view.members {
            let partitions = group.assigned.entry(member.client_id.to_string()).or_default();
            partitions.extend(member.partitions.iter().map(ToString::to_string));
            partitions.sort();
        }
        Ok(group)
    }

    /// A lag of 0 must not hold merely because the consumers have not joined yet.
    fn group_for(&self, name: &str, expect: &Expect) -> Result<GroupState, GroupUnavailable> {
        let reads_nothing = self.env.snapshot.group(name).is_some_and(|(_, view)| topics_of(view).is_empty());
        if reads_nothing && expect.has(ExpectField::Lag) {
            let message = "it has no lag, since it has neither partitions nor committed offsets".to_owned();
            return Err(GroupUnavailable::ErrorResponse { group: name.to_owned(), message });
        }
        self.group(name)
    }

    fn quorum(&self) -> QuorumView {
        let voters = self.env.engine.scenario.cluster.controllers();
        self.env.snapshot.quorum().cloned().unwrap_or(QuorumView { voters, ..QuorumView::default() })
    }

    fn intercept_hits(&self, name: &str) -> Option<u64> {
        self.runner.observer.intercepts.hits(name)
    }

    fn resolve(&self, target: &Target) -> Result<Vec<i32>, TargetError> {
        self.runner.resolve_node_ids(self.env, target)
    }

    fn resolve_names(&self, target: &Target) -> Result<Vec<String>, TargetError> {
        self.runner.resolve(self.env, target)
    }

    // Expectations that need the rest are refused.

    fn client(&self, _: &str) -> Option<&ClientStats> {
        None
    }

    fn missed(&self, _: &str) -> Option<u64> {
        None
    }

    fn violations(&self) -> SortedSet<String> {
        SortedSet::new()
    }
}
