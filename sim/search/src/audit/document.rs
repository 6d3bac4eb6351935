//! Writes nodes and topics in the scenario format, after remedies have changed them.

use scenario::{Cluster, NodeDef, Topic};
use serde_json::{Map, Value, json};
use wire::sorted::SortedMap;

/// Replaces the nodes and the settings in the JSON of a cluster.
pub fn update_cluster(document: &mut Value, cluster: &Cluster) {
    let nodes = |are_brokers: bool| -> Map<String, Value> {
        let own = cluster.nodes.iter().filter(|node| node.broker == are_brokers);
        own.map(|it| (it.id.to_string(), node(it))).collect()
    };
    document["brokers"] = nodes(true).into();
    document["controllers"] = nodes(false).into();
    document["config"] = config(&cluster.config);
}

fn node(node: &NodeDef) -> Value {
    let keys = crate::what_if::node_keys(node).into_iter().chain([("config", Some(config(&node.config)))]);
    keys.filter_map(|(key, value)| Some((key, value?))).collect()
}

pub fn topic(topic: &Topic) -> Value {
    let mut document = match &topic.assignment {
        Some(assignment) => json!({ "name": topic.name, "assignment": assignment }),
        None => {
            json!({ "name": topic.name, "partitions": topic.partitions, "replication_factor": topic.replication_factor })
        }
    };
    if !topic.config.is_empty() {
        document["config"] = config(&topic.config);
    }
    document
}

fn config(settings: &SortedMap<String, String>) -> Value {
    settings.iter().map(|(name, value)| (name.clone(), json!(value))).collect()
}
