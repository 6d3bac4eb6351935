//! The brokers that have the replicas of each topic of a class.
//!
//! Topics that Kafka places are not equal just because their definitions are. Without rack awareness, one of twenty may
//! get two replicas in a zone, and simulating any other would pass the cluster. So each topic gets an assignment from
//! the controller's own algorithm, and is then treated as if the user had assigned it.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::controller::placement::{UsableBroker, place};
use scenario::{Cluster, Scenario, Topic};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The partitions of a class that are placed, after which further topics repeat the assignments. So many miss a placement
/// that one partition in 500 gets with a probability below 1 %.
const MAX_DRAWN_PARTITIONS: usize = 2_400;

/// A topic has this many partitions simulated in any case, and further ones only if no earlier one has their replicas.
pub const ALWAYS_SIMULATED: usize = 100;

/// The assignments of the first topics of a class. Later topics have the same in turn.
#[derive(Default)]
pub struct Placements {
    /// The distinct lists of replicas, of which there are far fewer than partitions.
    pub lists: Vec<Vec<i32>>,
    /// For each topic, the index in `lists` of each partition.
    pub topics: Vec<Vec<usize>>,
    indexes: BTreeMap<Vec<i32>, usize>,
}

impl Placements {
    pub fn new(scenario: &Scenario, class: &[usize], seed: u64) -> Placements {
        let mut placements = Placements::default();
        for topic in class.iter().map(|index| &scenario.topics[*index]) {
            match &topic.assignment {
                Some(assignment) => placements.add(assignment),
                None if placements.topics.len() * topic.partitions as usize >= MAX_DRAWN_PARTITIONS => break,
                None => placements.add(&draw(&scenario.cluster, topic, seed)),
            }
        }
        placements
    }

    fn add(&mut self, assignment: &[Vec<i32>]) {
        let partitions = assignment.iter().map(|replicas| {
            self.indexes.get(replicas).copied().unwrap_or_else(|| {
                self.indexes.insert(replicas.clone(), self.lists.len());
                self.lists.push(replicas.clone());
                self.lists.len() - 1
            })
        });
        self.topics.push(partitions.collect());
    }

    /// Returns the replicas of each simulated partition of the topic at a position in the class.
    pub fn assignment(&self, position: usize) -> Vec<Vec<i32>> {
        let mut known = BTreeSet::new();
        let partitions = self.topics[position % self.topics.len()].iter().enumerate();
        let simulated =
            partitions.filter(|(partition, list)| known.insert(**list) || *partition < ALWAYS_SIMULATED);
        simulated.map(|(_, list)| self.lists[*list].clone()).collect()
    }
}

/// Places a topic as the controller would. The result does not depend on other topics.
fn draw(cluster: &Cluster, topic: &Topic, seed: u64) -> Vec<Vec<i32>> {
    let running = cluster.nodes.iter().filter(|node| node.broker && !node.starts_later);
    let brokers: Vec<UsableBroker> = running
        .map(|node| UsableBroker { id: node.id, rack: cluster.rack_of(node).map(Into::into), fenced: false })
        .collect();

    let mut state = seed;
    let mut random = |bound: usize| {
        state = xxh3_64_with_seed(topic.name.as_bytes(), state);
        (state % bound as u64) as usize
    };
    let partitions = MAX_DRAWN_PARTITIONS.min(topic.partitions as usize);
    let placed = place(partitions, topic.replication_factor.into(), &brokers, &mut random);
    placed
        .expect("a valid topic has no more replicas than there are brokers")
        .iter()
        .map(|ids| ids.to_vec())
        .collect()
}
