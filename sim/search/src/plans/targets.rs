//! Chooses the faults that can strike next. Nodes that nothing tells apart are one target.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use broker_core::raft::METADATA_TOPIC;
use scenario::condition::Test;
use scenario::{ClientKind, Condition, NodeDef, Scenario, Subject, Target};
use serde_json::json;

use super::base::Base;
use super::branch::{AimedFault, Branch};
use super::fault::Fault;
use super::options::FaultKind;
use super::snapshot::{Partition, PartitionKey, Snapshot, is_internal};

/// The partitions that get records in a run without faults: the users' first, and the busiest first.
#[derive(Default)]
pub struct Traffic {
    pub partitions: Vec<PartitionKey>,
    ranks: BTreeMap<PartitionKey, usize>,
}

impl Traffic {
    pub fn of(snapshot: &Snapshot) -> Traffic {
        let mut busy: Vec<_> = snapshot.partitions.iter().filter(|(_, it)| it.log_end > 0).collect();
        busy.sort_by_key(|((topic, _), partition)| (is_internal(topic), Reverse(partition.log_end)));

        let partitions: Vec<PartitionKey> = busy.into_iter().map(|(key, _)| key.clone()).collect();
        Traffic { ranks: partitions.iter().cloned().zip(0..).collect(), partitions }
    }

    pub fn busiest_of_each_topic(&self) -> impl Iterator<Item = &PartitionKey> {
        let mut seen = BTreeSet::new();
        self.partitions.iter().filter(move |(topic, _)| seen.insert(topic.clone()))
    }

    /// Idle partitions share the last rank.
    pub fn rank(&self, partition: &PartitionKey) -> usize {
        self.ranks.get(partition).copied().unwrap_or(self.partitions.len())
    }

    /// Returns false for the many internal partitions that no group and no transaction uses.
    pub fn matters(&self, partition: &PartitionKey) -> bool {
        !is_internal(&partition.0) || self.ranks.contains_key(partition)
    }
}

/// Returns true if the file treats some node differently from others in the same role.
pub fn singles_out_nodes(base: &Base) -> bool {
    let is_group = |target: &Target| matches!(target, Target::Name(name) if ["none", "brokers", "controllers"].contains(&name.as_str()));
    let names_nodes = |condition: &&Condition| {
        let in_test = |(atom, _): &(&Test, bool)| match atom {
            Test::Leader(_, nodes) | Test::Nodes(_, _, nodes) => !nodes.iter().all(is_group),
            _ => false,
        };
        matches!(&condition.subject, Subject::Node(node) if !is_group(node))
            || condition.atoms().iter().any(in_test)
    };

    let scenario = &base.scenario;
    let prefers_nodes = scenario.clients.iter().any(|client| {
        client.rack.is_some()
            || ["bootstrap.servers", "client.rack"].iter().any(|key| client.config.contains_key(*key))
    });
    let has_commands = scenario.any_command(&|_| true) || scenario.programs().next().is_some();
    prefers_nodes || has_commands || base.has_own_faults() || scenario.conditions().iter().any(names_nodes)
}

/// A branch at one moment, at which a fault is to be chosen.
pub struct Targets<'a> {
    pub scenario: &'a Scenario,
    pub traffic: &'a Traffic,
    pub branch: &'a Branch,
    pub state: &'a Snapshot,
}

impl Targets<'_> {
    /// Returns every fault of these kinds that can strike now.
    pub fn faults(&self, kinds: &[FaultKind]) -> Vec<Fault> {
        let nodes = self.running_nodes();
        let is_broker = |name: &String| nodes.iter().any(|node| node.broker && node.name == *name);
        let is_possible = |fault: &Fault| match fault {
            // KRaft needs an operator to replace the disk of a controller.
            Fault::Wipe(node) => is_broker(node),
            Fault::Rack(zone) => zone.nodes.len() > 1 || !kinds.contains(&FaultKind::PowerOff),
            Fault::Cut(..) | Fault::LateRequest(..) => self.branch.faults_in_effect().all(|it| it != fault),
            _ => true,
        };

        let kinds_in_order = FaultKind::ALL.iter().filter(|kind| kinds.contains(kind));
        kinds_in_order.flat_map(|kind| Fault::all(*kind, self.scenario, &nodes)).filter(is_possible).collect()
    }

    /// Keeps the first of the faults that do the same to nodes in the same roles.
    pub fn retain_representatives(&self, faults: &mut Vec<Fault>) {
        let classes = self.classes();
        let mut seen = BTreeSet::new();
        faults.retain(|fault| {
            let mut targets: Vec<usize> = fault.nodes().iter().map(|node| classes[node.as_str()]).collect();
            targets.sort_unstable();
            seen.insert((fault.kind(), fault.variant().to_owned(), targets))
        });
    }

    /// The seed decides which controller is active, so a plan names controllers by their roles.
    pub fn aim(&self, fault: Fault) -> AimedFault {
        let cluster = &self.scenario.cluster;
        let has_role = |name: &String, holder: &Option<String>| {
            let is_broker = cluster.nodes.iter().any(|node| node.broker && node.name == *name);
            holder.as_ref() == Some(name) && !is_broker && cluster.controllers().len() > 1
        };

        let (target, subject) = match (&fault, fault.nodes()) {
            (Fault::Rack(zone), nodes) => (json!(nodes), format!("{} {}", zone.noun(), zone.name)),
            (_, [node]) if has_role(node, &self.state.active_controller) => {
                (json!({ "controller": "active" }), "the active controller".to_owned())
            }
            (_, [node]) if has_role(node, &self.state.standby_controller) => {
                (json!({ "follower_of": format!("{METADATA_TOPIC}-0") }), "a standby controller".to_owned())
            }
            (_, nodes) => (json!(nodes.first()), nodes.concat()),
        };
        AimedFault { fault, target, subject }
    }

    /// Returns the leader of the busiest partition first, and then its successors. So of two equal followers, the one
    /// that would be elected stands for both.
    fn running_nodes(&self) -> Vec<&NodeDef> {
        let all = self.scenario.cluster.nodes.iter();
        let mut nodes: Vec<&NodeDef> = all.filter(|node| self.state.running.contains(&node.name)).collect();

        let busiest = self.traffic.partitions.first().and_then(|key| self.state.partitions.get(key));
        let succession =
            busiest.map_or(Vec::new(), |it| [&[it.state.leader][..], &it.state.replicas].concat());
        nodes.sort_by_key(|node| {
            let position = succession.iter().position(|id| *id == node.id).unwrap_or(succession.len());
            (position, !node.broker, !self.is_active(node))
        });
        nodes
    }

    fn is_active(&self, node: &NodeDef) -> bool {
        self.state.active_controller.as_ref() == Some(&node.name)
    }

    /// Numbers the nodes so that equal ones get the same number.
    ///
    /// Two nodes are equal if they are alike by themselves, have alike nodes in their zones, and have the same roles
    /// beside alike nodes in alike partitions.
    fn classes(&self) -> BTreeMap<&str, usize> {
        let cluster = &self.scenario.cluster;
        let nodes = &cluster.nodes;
        let alone = number(nodes.iter().map(|node| {
            let hit_by: Vec<bool> =
                self.branch.faults.iter().map(|it| it.nodes().contains(&node.name)).collect();
            let roles = [node.broker, node.controller, node.voter, self.is_active(node)];
            let config: Vec<_> = node.config.iter().filter(|(key, _)| *key != "broker.rack").collect();
            (roles, hit_by, config, node.restart, self.state.running.contains(&node.name))
        }));

        let mut replicas = vec![BTreeSet::new(); nodes.len()];
        for (key, partition) in self.state.partitions.iter().filter(|(key, _)| self.traffic.matters(key)) {
            let named = singles_out_partition(self.scenario, key).then_some(key.1);
            let kind = (&key.0, named, partition.log_end > 0, self.traffic.ranks.contains_key(key));

            let holders =
                (0..nodes.len()).filter(|index| partition.state.replicas.contains(&nodes[*index].id));
            for own in holders.clone() {
                let shares_zone =
                    |other: usize| cluster.zone_of(&nodes[other]) == cluster.zone_of(&nodes[own]);
                let seen = |other: usize| {
                    (other == own, alone[other], role(partition, &nodes[other]), shares_zone(other))
                };
                replicas[own].insert((kind, sorted(holders.clone().map(seen))));
            }
        }

        let classes = number(nodes.iter().zip(&alone).zip(replicas).map(|((node, own), replicas)| {
            let zone =
                nodes.iter().zip(&alone).filter(|(other, _)| cluster.zone_of(other) == cluster.zone_of(node));
            (own, sorted(zone.map(|(_, class)| class)), replicas)
        }));
        nodes.iter().map(|node| node.name.as_str()).zip(classes).collect()
    }
}

/// Returns true if the clients or conditions of a partition may differ from those of the others in its topic.
fn singles_out_partition(scenario: &Scenario, (topic, index): &PartitionKey) -> bool {
    let is_this = |name: &str, number: i32| scenario.split_name(name).1 == topic && number == *index;
    let names_it = |condition: &&Condition| {
        let in_test = |(atom, _): &(&Test, bool)| match atom {
            Test::Event(_, Some(filter)) => filter.partition.is_some_and(|it| is_this(&filter.topic, it)),
            _ => false,
        };
        matches!(&condition.subject, Subject::Partition(name, number) if is_this(name, *number))
            || condition.atoms().iter().any(in_test)
    };

    let mut writers = 0;
    let mut is_assigned = false;
    for client in &scenario.clients {
        match &client.kind {
            ClientKind::Producer { topic: to, .. } | ClientKind::Transactional { to, .. } if to == topic => {
                writers += 1
            }
            ClientKind::Consumer { partitions, .. } => {
                is_assigned |= partitions.iter().any(|(name, number)| is_this(name, *number));
            }
            _ => {}
        }
    }
    // Each internal partition has its own groups or transactions.
    is_internal(topic) || writers > 1 || is_assigned || scenario.conditions().iter().any(names_it)
}

/// Returns whether a replica is the leader, in the ISR, and eligible.
fn role(partition: &Partition, node: &NodeDef) -> [bool; 3] {
    let state = &partition.state;
    [state.leader == node.id, state.isr.contains(&node.id), state.elr.contains(&node.id)]
}

/// Replaces each value by the position of the first equal one.
fn number<T: Ord>(values: impl Iterator<Item = T>) -> Vec<usize> {
    let mut first = BTreeMap::new();
    values.enumerate().map(|(position, value)| *first.entry(value).or_insert(position)).collect()
}

fn sorted<T: Ord>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut values: Vec<T> = values.collect();
    values.sort();
    values
}
