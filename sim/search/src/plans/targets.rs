//! Chooses the faults that can strike next. Nodes that nothing tells apart are one target.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use scenario::condition::Test;
use scenario::fault::FaultKind;
use scenario::{ClientKind, Condition, NodeDef, Scenario, Subject};

use super::aim::{Aim, ControllerRole};
use super::base::Base;
use super::branch::Branch;
use super::options::SearchOptions;
use super::probes::{Probes, output_of};
use super::reduce::{definition_of, numbers, settings_of};
use super::settings::is_internal;
use super::snapshot::{Partition, PartitionKey, Snapshot};

/// The partitions that get records in a run without faults: the users' first, and the busiest first.
#[derive(Clone, Default)]
pub struct Traffic {
    pub partitions: Vec<PartitionKey>,
    ranks: BTreeMap<PartitionKey, usize>,
    /// The only partitions whose changes are moments, if those of the others follow them.
    pub focus: Option<BTreeSet<PartitionKey>>,
}

impl Traffic {
    pub fn of(snapshot: &Snapshot) -> Traffic {
        let mut busy: Vec<_> = snapshot.partitions.iter().filter(|(_, it)| it.log_end() > 0).collect();
        busy.sort_by_key(|((topic, _), partition)| (is_internal(topic), Reverse(partition.log_end())));

        let partitions: Vec<PartitionKey> = busy.into_iter().map(|(key, _)| key.clone()).collect();
        Traffic { ranks: partitions.iter().cloned().zip(0..).collect(), partitions, focus: None }
    }

    pub fn busiest_of_each_topic(&self) -> impl Iterator<Item = &PartitionKey> {
        let mut seen = BTreeSet::new();
        self.partitions.iter().filter(move |(topic, _)| seen.insert(topic.clone()))
    }

    /// Idle partitions share the last rank.
    pub fn rank(&self, partition: &PartitionKey) -> usize {
        self.ranks.get(partition).copied().unwrap_or(self.partitions.len())
    }

    pub fn is_busy(&self, partition: &PartitionKey) -> bool {
        self.ranks.contains_key(partition)
    }

    /// Returns false for the many internal partitions that no group and no transaction uses.
    pub fn matters(&self, partition: &PartitionKey) -> bool {
        !is_internal(&partition.0) || self.is_busy(partition)
    }

    pub fn has_moments(&self, partition: &PartitionKey) -> bool {
        self.focus.as_ref().map_or_else(|| self.matters(partition), |focus| focus.contains(partition))
    }
}

/// A branch at one moment, at which a fault is to be chosen.
pub struct Targets<'a> {
    pub base: &'a Base,
    pub scenario: &'a Scenario,
    pub probes: &'a Probes,
    pub traffic: &'a Traffic,
    pub branch: &'a Branch,
    pub state: &'a Snapshot,
}

impl Targets<'_> {
    /// Returns every fault that can strike now. A probe has Kafka's defaults, and no user could change it, so it gets none.
    pub fn faults(&self, options: &SearchOptions) -> Vec<Aim> {
        let nodes = self.running_nodes();
        let runs = |client: &&scenario::Client| {
            !self.probes.clients.contains(&client.name)
                && self.state.busiest_processes.contains_key(&client.name)
        };
        let clients = Vec::from_iter(self.scenario.clients.iter().filter(runs));
        let is_possible = |aim: &Aim| match aim.kind {
            // A rack of one node is that node.
            FaultKind::Rack => aim.nodes.len() > 1 || !options.faults.contains(&FaultKind::PowerOff),
            _ if aim.must_last() => self.branch.faults_in_effect().all(|it| it.name() != aim.name()),
            _ => true,
        };

        let all = options.faults.iter().flat_map(|kind| Aim::all(*kind, self.scenario, &nodes, &clients));
        let is_wanted = |aim: &Aim| options.skipped.is_empty() || !options.skips(&aim.name());
        all.filter(is_possible).filter(is_wanted).map(|aim| Aim { role: self.role(&aim), ..aim }).collect()
    }

    fn role(&self, aim: &Aim) -> Option<ControllerRole> {
        let cluster = &self.scenario.cluster;
        let is_controller = cluster.nodes.iter().any(|node| !node.broker && node.name == aim.target);
        match (is_controller && cluster.controllers().len() > 1).then_some(&aim.target) {
            None => None,
            node if node == self.state.active_controller.as_ref() => Some(ControllerRole::Active),
            node if node == self.state.standby_controller.as_ref() => Some(ControllerRole::Standby),
            Some(_) => None,
        }
    }

    /// Keeps the first of the faults that do the same to nodes in the same roles.
    pub fn retain_distinct_nodes(&self, faults: &mut Vec<Aim>) {
        let classes = self.classes();
        let mut seen = BTreeSet::new();
        faults.retain(|aim| {
            let targets = sorted(aim.nodes.iter().map(|node| classes[node.as_str()]));
            aim.nodes.is_empty() || seen.insert((aim.kind, aim.variant.clone(), targets))
        });
    }

    /// Keeps the first of the faults that do the same to equal clients of equal topics. The death of a simulated producer
    /// only ends its traffic, so none of those is kept.
    pub fn retain_distinct_clients(&self, faults: &mut Vec<Aim>) {
        let mut seen = BTreeSet::new();
        faults.retain(|aim| {
            let client =
                self.scenario.clients.iter().find(|it| aim.nodes.is_empty() && it.name == aim.target);
            let Some(client) = client else { return true };
            let topic =
                self.scenario.topics.iter().find(|topic| Some(&topic.name) == output_of(&client.kind));
            let definition = definition_of(&self.base.document["clients"][&client.name], true);

            let is_pointless =
                aim.kind == FaultKind::ClientKill && matches!(client.kind, ClientKind::Producer { .. });
            !is_pointless && seen.insert((aim.kind, aim.variant.clone(), definition, topic.map(settings_of)))
        });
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
    /// Two nodes are equal if they are alike by themselves, and have the same roles beside alike nodes in alike partitions.
    fn classes(&self) -> BTreeMap<&str, usize> {
        let cluster = &self.scenario.cluster;
        let nodes = &cluster.nodes;
        let alone = numbers(nodes.iter().map(|node| {
            let hit_by: Vec<bool> = self.branch.aims().map(|it| it.nodes.contains(&node.name)).collect();
            let roles = [node.broker, node.controller, node.voter, self.is_active(node)];
            let config: Vec<_> = node.config.iter().filter(|(key, _)| *key != "broker.rack").collect();
            let runs = self.state.running.contains(&node.name);
            (roles, hit_by, config, node.restart, node.is_ephemeral, runs)
        }));

        let mut replicas = vec![BTreeSet::new(); nodes.len()];
        for (key, partition) in self.state.partitions.iter().filter(|(key, _)| self.traffic.matters(key)) {
            let named = singles_out_partition(self.scenario, key).then_some(key.1);
            let has_records = partition.log_end() > 0;
            let kind =
                (&key.0, named, has_records, partition.has_uncopied_write(), self.traffic.is_busy(key));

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

        let classes = numbers(alone.iter().zip(replicas));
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

fn sorted<T: Ord>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut values: Vec<T> = values.collect();
    values.sort();
    values
}
