//! The changes that add or move nodes.

use std::collections::BTreeSet;

use scenario::{BOOTSTRAP_SERVERS, CONTROLLER_PORT, Cluster, NodeDef, Scenario};

use super::SAFE_REPLICAS;
use super::change::Applied;

/// Makes voters of observers, or of further brokers if some are, and otherwise adds separate controllers.
pub fn add_controllers(scenario: &mut Scenario, count: usize) -> Option<Applied> {
    let (replaces_zookeeper, cluster) = (scenario.replaces_zookeeper(), &mut scenario.cluster);
    let old = cluster.nodes.iter().filter(|node| node.voter).count();
    let model =
        cluster.nodes.iter().find(|node| node.voter && !node.starts_later).filter(|_| old < count)?.clone();
    for _ in old..count {
        let is_candidate =
            |node: &NodeDef| !node.voter && !node.starts_later && (node.controller || model.broker);
        let candidate = cluster.nodes.iter().position(is_candidate);
        let index =
            candidate.unwrap_or_else(|| add_node(cluster, NodeDef { broker: false, ..model.clone() }));
        make_voter(cluster, index);
    }
    let method = match cluster.config.contains_key(BOOTSTRAP_SERVERS) {
        _ if replaces_zookeeper => " (as ZooKeeper servers)",
        true => " (by kafka-metadata-quorum add-controller)",
        false => {
            " (in a new cluster, or by kafka-metadata-quorum add-controller, with kraft.version=1 and controller.quorum.bootstrap.servers)"
        }
    };
    Some(Applied {
        old: Some(old.to_string()),
        method,
        ..Applied::in_cluster(format!("{count} controllers"), cluster)
    })
}

/// Adds brokers like the last one. They are controllers too if all brokers are.
pub fn add_brokers(cluster: &mut Cluster, count: usize) -> Option<Applied> {
    let old = cluster.initial_brokers().len();
    let model =
        cluster.nodes.iter().rfind(|node| node.broker && !node.starts_later).filter(|_| old < count)?.clone();
    let are_combined = cluster.nodes.iter().all(|node| node.broker && node.controller);
    for _ in old..count {
        let index = add_node(cluster, NodeDef { controller: false, voter: false, ..model.clone() });
        if are_combined {
            make_voter(cluster, index);
        }
    }
    Some(Applied { old: Some(old.to_string()), ..Applied::in_cluster(format!("{count} brokers"), cluster) })
}

/// Adds a node with a new id, and in a new zone if the model has one. Returns its index.
fn add_node(cluster: &mut Cluster, model: NodeDef) -> usize {
    let id = cluster.nodes.last().map_or(1, |node| node.id + 1);
    let role = if model.broker { "broker" } else { "controller" };
    let zone = new_zone(&zones(cluster));
    cluster.nodes.push(NodeDef { name: format!("{role}-{id}"), id, address: None, ..model });
    let index = cluster.nodes.len() - 1;
    move_node(cluster, index, zone);
    index
}

fn make_voter(cluster: &mut Cluster, index: usize) {
    let node = &mut cluster.nodes[index];
    (node.controller, node.voter) = (true, true);
    let is_new = |servers: &&mut String| !servers.contains(&format!("{}:", node.name));
    if let Some(servers) = cluster.config.get_mut(BOOTSTRAP_SERVERS).filter(is_new) {
        *servers = format!("{servers},{}:{CONTROLLER_PORT}", node.name);
    }
}

fn zones(cluster: &Cluster) -> BTreeSet<String> {
    cluster.nodes.iter().filter_map(|node| cluster.zone_of(node)).map(str::to_owned).collect()
}

fn new_zone(zones: &BTreeSet<String>) -> String {
    let names = (zones.len() + 1..).map(|number| format!("zone-{number}"));
    names.take(zones.len() + 1).find(|name| !zones.contains(name)).expect("there are more names than zones")
}

/// Replaces whichever of zone and rack a node has.
fn move_node(cluster: &mut Cluster, index: usize, zone: String) {
    let has_rack = cluster.rack_of(&cluster.nodes[index]).is_some();
    let node = &mut cluster.nodes[index];
    node.zone = node.zone.as_ref().map(|_| zone.clone());
    if has_rack {
        // A node's own setting also overrides one of the cluster.
        node.config.insert("broker.rack".to_owned(), zone.clone());
        node.rack = Some(zone);
    }
}

pub fn spread_over_zones(cluster: &mut Cluster) -> Option<Applied> {
    let (before, mut all) = (cluster.nodes.clone(), zones(cluster));
    while all.len() < SAFE_REPLICAS {
        all.insert(new_zone(&all));
    }
    // Voters and brokers must each be spread, and a node may be both.
    let mut next = [all.iter().cycle(), all.iter().cycle()];
    for is_voter in [true, false] {
        for (index, node) in before.iter().enumerate().filter(|(_, node)| node.controller == is_voter) {
            let zones =
                [node.controller, node.broker].into_iter().zip(&mut next).filter(|(has_role, _)| *has_role);
            let zones: Vec<&String> = zones.filter_map(|(_, cycle)| cycle.next()).collect();
            move_node(cluster, index, zones[0].clone());
        }
    }
    let applied = Applied::in_cluster(format!("the nodes spread evenly over {} zones", all.len()), cluster);
    (cluster.nodes != before).then_some(applied)
}

pub fn enable_rack_awareness(cluster: &mut Cluster) -> Option<Applied> {
    let mut has_changed = false;
    for node in
        cluster.nodes.iter_mut().filter(|node| node.broker && node.zone.is_some() && node.zone != node.rack)
    {
        node.rack.clone_from(&node.zone);
        node.config.remove("broker.rack");
        has_changed = true;
    }
    let applied = Applied::in_cluster("the zones as broker.rack".to_owned(), cluster);
    has_changed.then_some(Applied { method: " (and existing topics reassigned)", ..applied })
}

pub fn make_persistent(cluster: &mut Cluster) -> Option<Applied> {
    let has_changed = cluster.nodes.iter().any(|node| node.is_ephemeral);
    cluster.nodes.iter_mut().for_each(|node| node.is_ephemeral = false);
    has_changed.then(|| Applied::in_cluster("persistent storage".to_owned(), cluster))
}
