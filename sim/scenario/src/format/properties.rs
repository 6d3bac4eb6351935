//! Generates the equivalent of a node's `server.properties`.

use broker_core::config::{ConfigError, NodeConfig, STANDARD_AUTHORIZER, node_key, without_listener_prefix};
use wire::sorted::SortedMap;

use crate::{BOOTSTRAP_SERVERS, Implementation, LOG_DIR, NodeDef, Scenario};

pub use world::net::BROKER_PORT;
/// The port of every controller listener.
pub const CONTROLLER_PORT: u16 = 9093;
const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// Returns the settings that the node's `server.properties` would contain.
pub fn node_config(scenario: &Scenario, node: &NodeDef) -> SortedMap<String, String> {
    let cluster = &scenario.cluster;
    let voters: Vec<String> = cluster
        .nodes
        .iter()
        .filter(|n| n.controller)
        .map(|n| format!("{}@{}:{CONTROLLER_PORT}", n.id, n.name))
        .collect();
    let (mut roles, mut listeners) = (Vec::new(), Vec::new());
    if node.broker {
        roles.push("broker");
        listeners.push(format!("PLAINTEXT://{}:{BROKER_PORT}", node.name));
    }
    if node.controller {
        roles.push("controller");
        listeners.push(format!("CONTROLLER://{}:{CONTROLLER_PORT}", node.name));
    }
    let internal = cluster.initial_brokers().len().min(3).to_string();
    let mut config: SortedMap<String, String> = [
        ("node.id", node.id.to_string()),
        ("process.roles", roles.join(",")),
        ("listeners", listeners.join(",")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT".to_owned()),
        ("controller.quorum.voters", voters.join(",")),
        ("log.dirs", LOG_DIR.to_owned()),
        ("auto.create.topics.enable", "false".to_owned()),
        ("offsets.topic.replication.factor", internal.clone()),
        ("transaction.state.log.replication.factor", internal.clone()),
        ("transaction.state.log.min.isr", internal.parse::<i32>().map_or(1, |n| n.min(2)).to_string()),
    ]
    .map(|(k, v)| (k.to_owned(), v))
    .into();
    if let Some(rack) = &node.rack {
        config.insert("broker.rack".to_owned(), rack.clone());
    }
    // The cluster-wide auto-join setting applies only to controllers.
    let shared = cluster.config.iter().filter(|(key, _)| node.controller || *key != AUTO_JOIN);
    let given: SortedMap<&String, &String> = shared.chain(&node.config).collect();
    if given.contains_key(&"log.dir".to_owned()) {
        config.remove("log.dirs");
    }
    for (key, value) in given {
        let value = match key.as_str() {
            // Kafka substitutes the local host name for an empty one.
            "listeners" | "advertised.listeners" => value.replace("://:", &format!("://{}:", node.name)),
            _ => value.clone(),
        };
        config.insert(key.clone(), value);
    }
    if let Some(security) = &cluster.security {
        security.secure_node(&mut config, |key| {
            cluster.config.contains_key(key) || node.config.contains_key(key)
        });
    }
    if config.contains_key(BOOTSTRAP_SERVERS) {
        config.remove("controller.quorum.voters");
    }
    if let Some(address) = &node.address {
        crate::advertise(&mut config, &node.name, address);
    }
    config
}

/// Parses a node's `server.properties`. What only Apache Kafka understands is kept in [`NodeConfig::given`], unparsed.
pub fn parse_node_config(
    given: &SortedMap<String, String>,
    implementation: Implementation,
) -> Result<NodeConfig, ConfigError> {
    if implementation == Implementation::Core {
        return NodeConfig::parse(given);
    }

    let mut understood = given.clone();
    understood.retain(|name, value| match name.as_str() {
        "authorizer.class.name" => value.trim() == STANDARD_AUTHORIZER,
        _ => node_key(without_listener_prefix(name)).is_some(),
    });
    let mut config = NodeConfig::parse(&understood)?;
    for (name, value) in given {
        config.given.insert(name.clone(), value.clone());
    }
    Ok(config)
}
