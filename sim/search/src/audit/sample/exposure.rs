//! The effect of a fault on a topic's replicas.
//!
//! No two topics of a real cluster have the same assignment. But a fault does not depend on the ids of the brokers, only
//! on how many replicas of a partition it takes, and on whether the leader is among them.

use std::collections::{BTreeMap, BTreeSet};

use scenario::{Cluster, NodeDef};

use super::placement::Placements;
use crate::audit::faults::Fault;

/// The settings that tell brokers apart without changing how they treat a partition.
const IDENTITY: [&str; 8] = [
    "advertised.listeners",
    "broker.id",
    "broker.rack",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
];

/// A failure domain: the ids of the brokers that fail together. It is empty for a fault that treats all brokers alike.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Domain(Vec<i32>);

impl Domain {
    /// Returns the domains of all faults that a cluster can have.
    pub fn all(cluster: &Cluster) -> BTreeSet<Domain> {
        let mut all = BTreeSet::from([Domain(Vec::new()), Domain::new(cluster, |node| node.is_ephemeral)]);
        for node in &cluster.nodes {
            let zone = cluster.zone_of(node);
            all.insert(Domain::new(cluster, |other| other.id == node.id));
            all.insert(Domain::new(cluster, |other| zone.is_some() && cluster.zone_of(other) == zone));
        }
        all
    }

    pub fn of(fault: &Fault, cluster: &Cluster) -> Domain {
        let names: &[String] = match fault {
            Fault::NodeDies(node) | Fault::PowerIsLost(node) | Fault::DiskIsLost(node) => {
                std::slice::from_ref(node)
            }
            Fault::ZoneDies(zone) => &zone.nodes,
            // A remedy may have made the storage persistent, and the run judges only what is lost.
            Fault::PodsAreReplaced(_) => return Domain::new(cluster, |node| node.is_ephemeral),
            Fault::RollingRestart | Fault::UncleanElection(_) => &[],
        };
        Domain::new(cluster, |node| names.contains(&node.name))
    }

    fn new(cluster: &Cluster, fails: impl Fn(&NodeDef) -> bool) -> Domain {
        let failing = cluster.nodes.iter().filter(|node| node.broker && !node.starts_later && fails(node));
        Domain(failing.map(|node| node.id).collect())
    }
}

/// The numbers of replicas that some partitions lose.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Exposure {
    /// The worst partition decides whether a topic fails.
    most: usize,
    /// The same among the partitions that lose their leader, and so need an election.
    most_with_leader: usize,
    /// The best partition decides whether a group still has something to read.
    fewest: usize,
}

impl Exposure {
    const OF_NO_PARTITION: Exposure = Exposure { most: 0, most_with_leader: 0, fewest: usize::MAX };

    fn add(&mut self, other: Exposure) {
        self.most = self.most.max(other.most);
        self.most_with_leader = self.most_with_leader.max(other.most_with_leader);
        self.fewest = self.fewest.min(other.fewest);
    }
}

/// How a broker differs from others, apart from its place.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerProfile {
    /// Brokers with equal settings have the same number. Usually all have 0.
    settings: usize,
    is_voter: bool,
}

/// The profile of each broker, by its id.
pub struct Brokers(BTreeMap<i32, BrokerProfile>);

impl Brokers {
    pub fn new(cluster: &Cluster) -> Brokers {
        let mut numbers = BTreeMap::new();
        let profiles = cluster.nodes.iter().filter(|node| node.broker).map(|node| {
            let own =
                Vec::from_iter(node.config.iter().filter(|(name, _)| !IDENTITY.contains(&name.as_str())));
            (node.id, BrokerProfile { settings: number(&mut numbers, own), is_voter: node.voter })
        });
        Brokers(profiles.collect())
    }

    pub fn profile(&self, id: i32) -> BrokerProfile {
        self.0[&id]
    }

    /// Returns, for each placed topic, the position of the first one that has the same exposure to a domain.
    pub fn first_equal(&self, placements: &Placements, domain: &Domain) -> Vec<usize> {
        // Each broker applies its own settings, such as min.insync.replicas before Kafka 4.1. So partitions are comparable
        // only if their brokers have the same settings, in the order in which they would lead.
        let mut leaderships = BTreeMap::new();
        let of_list = |replicas: &Vec<i32>| {
            let leader = replicas[0];
            let mut order = replicas.clone();
            order[1..].sort_by_key(|id| domain.0.contains(id));
            let leadership =
                number(&mut leaderships, Vec::from_iter(order.iter().map(|id| self.profile(*id).settings)));

            let lost = replicas.iter().filter(|id| domain.0.contains(id)).count();
            let most_with_leader = if domain.0.contains(&leader) { lost } else { 0 };
            (leadership, Exposure { most: lost, most_with_leader, fewest: lost })
        };
        let of_lists: Vec<(usize, Exposure)> = placements.lists.iter().map(of_list).collect();

        let mut first_topics = BTreeMap::new();
        let mut equal = Vec::new();
        for (position, partitions) in placements.topics.iter().enumerate() {
            let mut exposures = vec![Exposure::OF_NO_PARTITION; leaderships.len()];
            for list in partitions {
                let (leadership, exposure) = of_lists[*list];
                exposures[leadership].add(exposure);
            }
            equal.push(*first_topics.entry(exposures).or_insert(position));
        }
        equal
    }
}

/// Numbers distinct keys from 0.
fn number<K: Ord>(numbers: &mut BTreeMap<K, usize>, key: K) -> usize {
    let next = numbers.len();
    *numbers.entry(key).or_insert(next)
}
