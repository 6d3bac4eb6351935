//! Resolves the targets of steps: names, aliases, and roles such as the leader of a partition.

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
use broker_core::event::PartitionState;
use broker_core::raft::METADATA_TOPIC;
use scenario::{Client, ClusterId, NodeDef, Target, Verb};
use world::ProcId;
use world::intercept::Receiver;

use super::ScenarioRunner;
use super::environment::ClusterProbe;
use crate::build;
use crate::observer::intercepts::{Entry, FirstHit};

/// The reason why a target selects no process at the moment.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    #[error("there is no node with the id {0}")]
    UnknownNodeId(i32),
    #[error("{0} is not a node")]
    NotANode(String),
    #[error("{0} belongs to another cluster")]
    OtherCluster(String),
    #[error("{0} has not started yet")]
    NotStarted(String),
    #[error("there is no partition {0}-{1}")]
    UnknownPartition(String, i32),
    #[error("{0}-{1} has no leader")]
    NoLeader(String, i32),
    #[error("{0}-{1} has no follower")]
    NoFollower(String, i32),
    #[error("{id} has no coordinator: there is no {topic} yet")]
    NoCoordinatorTopic { id: String, topic: &'static str },
    #[error("{id} has no coordinator: its partition of {topic} has no leader")]
    NoCoordinator { id: String, topic: &'static str },
    #[error("there is no active controller")]
    NoActiveController,
    #[error("{0} is an outside client, expected a node")]
    OutsideClient(String),
    #[error("the intercept {0} has acted on no request")]
    NoHit(String),
}

impl ScenarioRunner {
    /// Returns the names of the processes that a target selects now. A group of nodes does not include those that have yet
    /// to join the cluster, unless it has no others.
    pub fn resolve(&self, probe: &impl ClusterProbe, target: &Target) -> Result<Vec<String>, TargetError> {
        let mut names = self.resolve_all(probe, target)?;
        if !names.iter().all(|name| self.not_joined.contains(name)) {
            names.retain(|name| !self.not_joined.contains(name));
        }
        Ok(names)
    }

    /// Like [`Self::resolve`], but includes the nodes that have yet to join.
    pub(super) fn resolve_all(
        &self,
        probe: &impl ClusterProbe,
        target: &Target,
    ) -> Result<Vec<String>, TargetError> {
        let name = match target {
            Target::Rack(rack) => return Ok(self.nodes_in_rack(rack)),
            Target::Name(name) => return self.resolve_name(name),
            Target::LeaderOf(topic, partition) => match self.partition_state(topic, *partition)?.leader {
                ..0 => return Err(TargetError::NoLeader(topic.clone(), *partition)),
                leader => self.broker_name(self.scenario.split_name(topic).0, leader)?,
            },
            Target::FollowerOf(topic, 0) if self.scenario.split_name(topic).1 == METADATA_TOPIC => {
                let standby = self.standby_controller(probe, self.scenario.split_name(topic).0);
                standby.ok_or_else(|| TargetError::NoFollower(topic.clone(), 0))?
            }
            Target::FollowerOf(topic, partition) => {
                let state = self.partition_state(topic, *partition)?;
                let follower = state.replicas.iter().find(|replica| **replica != state.leader);
                self.broker_name(
                    self.scenario.split_name(topic).0,
                    *follower.ok_or_else(|| TargetError::NoFollower(topic.clone(), *partition))?,
                )?
            }
            Target::CoordinatorOf(id) => self.coordinator_name(probe, id)?,
            Target::SenderOf(intercept) => self.first_hit(intercept)?.1.sender.clone(),
            Target::ReceiverOf(intercept) => self.receiver_name(intercept)?,
            Target::OutsideClient(id) => return Err(TargetError::OutsideClient(id.clone())),
            Target::ActiveControllerOf(cluster) => {
                let scenario =
                    self.scenario.cluster_named(cluster).map(|cluster| self.scenario_of(cluster.id));
                scenario
                    .and_then(|scenario| probe.active_controller(scenario))
                    .ok_or(TargetError::NoActiveController)?
            }
            Target::ActiveController => {
                probe.active_controller(&self.scenario).ok_or(TargetError::NoActiveController)?
            }
        };
        Ok(vec![name])
    }

    /// Returns the ids of the nodes that a target selects now. `none` is -1, as in Kafka's metadata.
    pub fn resolve_node_ids(
        &self,
        probe: &impl ClusterProbe,
        target: &Target,
    ) -> Result<Vec<i32>, TargetError> {
        if let Target::Name(name) = target {
            if name == "none" {
                return Ok(vec![-1]);
            }
            if let Ok(id) = name.parse() {
                return Ok(vec![id]);
            }
        }
        let id = |name: String| {
            let node = self.scenario.cluster.nodes.iter().find(|node| node.name == name);
            node.map(|node| node.id).ok_or_else(|| match self.scenario.cluster_of_node(&name) {
                Some(_) => TargetError::OtherCluster(name),
                None => TargetError::NotANode(name),
            })
        };
        self.resolve(probe, target)?.into_iter().map(id).collect()
    }

    /// Returns the names that steps have defined with `as`.
    pub fn alias_names(&self) -> impl Iterator<Item = &String> {
        self.aliases.keys()
    }

    /// Returns why a step must do nothing, if it aims at the sender or the receiver of an intercept without a hit.
    pub(super) fn missing_hit(&self, verb: &Verb) -> Option<TargetError> {
        targets_of(verb).into_iter().flatten().find_map(|target| match target {
            Target::SenderOf(intercept) | Target::ReceiverOf(intercept) => self.first_hit(intercept).err(),
            _ => None,
        })
    }

    fn first_hit(&self, intercept: &str) -> Result<(&Entry, &FirstHit), TargetError> {
        let entry = self.observer.intercepts.named(intercept);
        let hit = entry.and_then(|entry| entry.first_hit.as_ref());
        entry.zip(hit).ok_or_else(|| TargetError::NoHit(intercept.to_owned()))
    }

    fn receiver_name(&self, intercept: &str) -> Result<String, TargetError> {
        let (entry, hit) = self.first_hit(intercept)?;
        match hit.receiver {
            Receiver::Broker(id) => self.broker_name(hit.cluster, id),
            Receiver::Node(proc) | Receiver::Program(proc) => Ok(entry.receiver_name(proc)),
            Receiver::Host => Ok(hit.sender.clone()),
        }
    }

    fn resolve_name(&self, name: &str) -> Result<Vec<String>, TargetError> {
        if let Some(nodes) = self.node_group(name) {
            return Ok(nodes);
        }
        if let Some(names) = self.aliases.get(name) {
            return Ok(names.clone());
        }
        if let Some(client) = self.scenario.clients.iter().find(|client| client.name == name) {
            return Ok(client.processes());
        }
        let Ok(id) = name.parse() else { return Ok(vec![name.to_owned()]) };
        let node = self
            .scenario
            .cluster
            .nodes
            .iter()
            .find(|node| node.id == id)
            .ok_or(TargetError::UnknownNodeId(id))?;
        Ok(vec![node.name.clone()])
    }

    /// Returns the nodes behind `dc1`, `dc1/brokers`, `brokers` and the like.
    fn node_group(&self, name: &str) -> Option<Vec<String>> {
        let (cluster, role) = match name.split_once('/') {
            Some((cluster, role)) => (Some(self.scenario.cluster_named(cluster)?), role),
            None => (self.scenario.cluster_named(name), name),
        };
        let has_role: fn(&&NodeDef) -> bool = match role {
            "brokers" => |node| node.broker,
            "controllers" => |node| node.controller,
            _ if cluster.is_some_and(|cluster| cluster.name == name) => |_| true,
            _ => return None,
        };
        let clusters =
            self.scenario.clusters().filter(|other| cluster.is_none_or(|cluster| cluster.id == other.id));
        Some(
            clusters
                .flat_map(|cluster| &cluster.nodes)
                .filter(has_role)
                .map(|node| node.name.clone())
                .collect(),
        )
    }

    fn nodes_in_rack(&self, rack: &str) -> Vec<String> {
        let mut names = Vec::new();
        for cluster in self.scenario.clusters() {
            let is_inside = |node: &&NodeDef| {
                cluster.rack_of(node).is_some_and(|own| own == rack || cluster.qualify(own) == rack)
            };
            names.extend(cluster.nodes.iter().filter(is_inside).map(|node| node.name.clone()));
        }
        names
    }

    /// Returns the processes of the clients in a rack.
    pub(super) fn clients_in_rack(&self, rack: &str) -> Vec<String> {
        let is_inside = |client: &&Client| {
            let cluster = self.scenario.cluster_by_id(client.location.unwrap_or(client.clusters[0]));
            let own = client.rack.as_ref().or_else(|| client.config.get("client.rack"));
            own.is_some_and(|own| own == rack || cluster.qualify(own) == rack)
        };
        self.scenario.clients.iter().filter(is_inside).flat_map(Client::processes).collect()
    }

    /// Returns the first controller that runs and is not the active one.
    fn standby_controller(&self, probe: &impl ClusterProbe, cluster: ClusterId) -> Option<String> {
        let scenario = self.scenario_of(cluster);
        let active = probe.active_controller(scenario);
        let runs = |name: &str| probe.process(name).is_some_and(|proc| probe.is_alive(proc));

        let mut names = scenario.cluster.nodes.iter().filter(|node| node.controller).map(|node| &node.name);
        names.find(|name| runs(name) && Some(*name) != active.as_ref()).cloned()
    }

    fn broker_name(&self, cluster: ClusterId, id: i32) -> Result<String, TargetError> {
        let broker =
            self.scenario.cluster_by_id(cluster).nodes.iter().find(|node| node.id == id && node.broker);
        broker.map(|node| node.name.clone()).ok_or(TargetError::UnknownNodeId(id))
    }

    /// Returns the coordinator of a group or of a transactional id.
    fn coordinator_name(&self, probe: &impl ClusterProbe, name: &str) -> Result<String, TargetError> {
        let (cluster, id) = self.scenario.split_name(name);
        let is_transactional = self.is_transactional_id(cluster, id) || probe.is_outside_transactional_id(id);
        let topic = if is_transactional { TRANSACTION_TOPIC } else { GROUP_TOPIC };
        let count =
            self.observer.state_of(cluster).partitions.keys().filter(|(known, _)| known == topic).count();
        if count == 0 {
            return Err(TargetError::NoCoordinatorTopic { id: name.to_owned(), topic });
        }
        let qualified = self.scenario.cluster_by_id(cluster).qualify(topic);
        match self.partition_state(&qualified, partition_for(id, count as i32))?.leader {
            ..0 => Err(TargetError::NoCoordinator { id: name.to_owned(), topic }),
            leader => self.broker_name(cluster, leader),
        }
    }

    /// Returns whether `id` is the transactional id of a client. A group of the same name takes precedence.
    fn is_transactional_id(&self, cluster: ClusterId, id: &str) -> bool {
        let scenario = self.scenario_of(cluster);
        let uses_id = |client: &Client| {
            client
                .processes()
                .iter()
                .any(|process| build::transactional_id(client, process).as_deref() == Some(id))
        };
        scenario.topics_of_group(id).is_empty() && scenario.local_clients().any(uses_id)
    }

    fn partition_state(&self, topic: &str, partition: i32) -> Result<&PartitionState, TargetError> {
        let (cluster, name) = self.scenario.split_name(topic);
        let state = self.observer.state_of(cluster).partitions.get(&(name.to_owned(), partition));
        state.ok_or_else(|| TargetError::UnknownPartition(topic.to_owned(), partition))
    }
}

/// Returns the processes and hosts that a step acts on.
pub(super) fn targets_of(verb: &Verb) -> [&[Target]; 2] {
    use std::slice::from_ref;
    match verb {
        Verb::Kill(targets)
        | Verb::Stop(targets, _)
        | Verb::PowerOff(targets, _)
        | Verb::Pause(targets)
        | Verb::Resume(targets)
        | Verb::Start(targets) => [targets, &[]],
        Verb::Cut(cut) | Verb::Reset(cut) | Verb::Heal(scenario::Heal::Between(cut)) => [&cut.a, &cut.b],
        Verb::Link(link) => [&link.from, &link.to],
        Verb::Names(fault) => [&fault.at, &fault.of],
        Verb::Intercept(intercept) => [&intercept.from, &intercept.to],
        Verb::Wipe(node) => [from_ref(node), &[]],
        Verb::Snapshot(snapshot) => [from_ref(&snapshot.node), &[]],
        Verb::Restore(restore) => [from_ref(&restore.node), &[]],
        Verb::Disk(fault) => [from_ref(&fault.node), &[]],
        Verb::Clock(clock) => [from_ref(&clock.node), &[]],
        _ => [&[], &[]],
    }
}

pub(super) fn process_named(probe: &impl ClusterProbe, name: &str) -> Result<ProcId, TargetError> {
    probe.process(name).ok_or_else(|| TargetError::NotStarted(name.to_owned()))
}

/// Formats targets as a list with commas.
pub(super) fn join(targets: &[Target]) -> String {
    targets.iter().map(Target::to_string).collect::<Vec<_>>().join(", ")
}
