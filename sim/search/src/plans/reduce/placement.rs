//! Where the replicas of each partition are, and which of those placements a fault cannot tell apart.
//!
//! Topics that Kafka places are not equal just because their definitions are. Without rack awareness, one of twenty may
//! get two replicas in a zone, and simulating any other would pass the cluster. So each topic gets an assignment from
//! the controller's own algorithm, and is then treated as if the user had assigned it.

use std::collections::BTreeMap;

use broker_core::controller::placement::{UsableBroker, place};
use scenario::{Cluster, NodeDef, Topic};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::plans::options::SearchOptions;

/// The partitions of equally defined topics that are placed. So many miss a placement that one partition in 500 gets with
/// a probability below 1 %.
pub const MAX_DRAWN_PARTITIONS: usize = 2_400;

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

/// For each replica, the profile of its broker, and the position of the first replica in its zone.
pub type Pattern = Vec<(usize, usize)>;

/// The profile and the zone of each broker. Brokers that differ only in their names and zones have the same profile.
pub struct Brokers(BTreeMap<i32, (usize, Option<String>)>);

impl Brokers {
    pub fn of<'a>(cluster: &'a Cluster, options: &SearchOptions) -> Brokers {
        let mut profiles = BTreeMap::new();
        let entry = |node: &'a NodeDef| {
            let zone = cluster.zone_of(node);
            let voters = cluster.nodes.iter().filter(|it| it.voter && cluster.zone_of(it) == zone).count();
            let settings = node.config.iter().filter(|(name, _)| !IDENTITY.contains(&name.as_str()));
            let is_spared = |name: &&String| {
                zone.into_iter().chain([node.name.as_str()]).any(|own| name.ends_with(&format!("-{own}")))
            };
            let spared = Vec::from_iter(options.skipped.iter().filter(is_spared));
            let roles = [node.controller, node.voter, node.is_ephemeral];
            let profile = (Vec::from_iter(settings), roles, node.restart, voters, spared);
            (node.id, (super::number(&mut profiles, profile), zone.map(str::to_owned)))
        };
        Brokers(cluster.nodes.iter().filter(|node| node.broker).map(entry).collect())
    }

    fn share_zone(&self, one: i32, other: i32) -> bool {
        let zone = |id: i32| self.0[&id].1.as_ref();
        one == other || zone(one).is_some() && zone(one) == zone(other)
    }

    /// Returns the replicas with the followers in an order that depends only on their part in the pattern.
    pub fn ordered(&self, replicas: &[i32]) -> Vec<i32> {
        let mut ordered = replicas.to_vec();
        ordered[1..].sort_by_key(|id| (!self.share_zone(replicas[0], *id), self.0[id].0));
        ordered
    }

    pub fn pattern(&self, replicas: &[i32]) -> Pattern {
        let ordered = self.ordered(replicas);
        let first_in_zone = |id: i32| ordered.iter().position(|other| self.share_zone(id, *other));
        let part = |id: &i32| (self.0[id].0, first_in_zone(*id).expect("a broker is in its own zone"));
        ordered.iter().map(part).collect()
    }
}

/// Places a topic as the controller would. The result does not depend on other topics.
pub fn draw(cluster: &Cluster, topic: &Topic, seed: u64) -> Vec<Vec<i32>> {
    let running = cluster.nodes.iter().filter(|node| node.broker && !node.starts_later);
    let brokers: Vec<UsableBroker> = running
        .map(|node| UsableBroker { id: node.id, rack: cluster.rack_of(node).map(Into::into), fenced: false })
        .collect();

    let mut state = seed;
    let mut random = |bound: usize| {
        state = xxh3_64_with_seed(topic.name.as_bytes(), state);
        (state % bound as u64) as usize
    };
    let placed = place(topic.partitions as usize, topic.replication_factor.into(), &brokers, &mut random);
    let placed = placed.expect("a valid topic has no more replicas than there are brokers");
    placed.iter().map(|ids| ids.to_vec()).collect()
}
