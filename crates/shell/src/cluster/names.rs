//! Resolves the container names, host ports and internal addresses used in lab sheets to nodes.

use sim::scenario::NodeDef;

use super::alias::{Alias, is_local};
use super::lab::Lab;

/// Default ports of brokers and controllers inside the lab's network.
const BROKER_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;

/// Words that precede a node number in a container name, and whether they denote a broker.
const ROLES: [(&str, bool); 4] = [("broker", true), ("kafka", true), ("controller", false), ("kraft", false)];

/// Name fragments of auxiliary containers that compose files run alongside Kafka.
const AUXILIARY_NAMES: [&str; 10] =
    ["ui", "connect", "schema", "zookeeper", "zoo", "rest", "ksql", "akhq", "kafdrop", "conduktor"];

/// Resolves a container name such as `broker-1`, `kafka1`, `course-kafka-2-1` or `controller-1` to a node.
pub fn node(lab: &Lab, name: &str) -> Option<String> {
    let nodes = lab.nodes();
    let name = name.to_lowercase().replace('_', "-");
    if let Some(node) = lab.container_names.get(&name) {
        return Some(node.clone());
    }
    if let Some(alias) = lab.aliases().iter().find(|alias| alias.has_name(&name)) {
        return Some(alias.node.clone());
    }
    if let Some(node) = nodes.iter().find(|node| node.name == name) {
        return Some(node.name.clone());
    }
    if let Some((client, _)) = lab.clients().into_iter().find(|(client, _)| *client == name) {
        return Some(client);
    }
    if is_auxiliary(&name) {
        return None;
    }
    let (broker, number) = role_and_number(&name)?;
    let candidates: Vec<&NodeDef> =
        nodes.iter().filter(|n| if broker { n.broker } else { n.controller }).collect();
    let found = match number {
        None => candidates.first(),
        Some(number) => {
            let by_id = candidates.iter().find(|node| node.id == number);
            by_id.or_else(|| candidates.get(usize::try_from(number).ok()?.checked_sub(1)?))
        }
    };
    found.map(|node| node.name.clone())
}

/// True if `name` is an auxiliary container, such as a UI or Schema Registry.
pub fn is_auxiliary(name: &str) -> bool {
    name.to_lowercase()
        .split(['-', '_'])
        .any(|part| AUXILIARY_NAMES.iter().any(|other| part.starts_with(other)))
}

/// True if `name` is a container that is only used to run Kafka's tools.
pub fn has_tools(name: &str) -> bool {
    let name = name.to_lowercase();
    is_auxiliary(&name)
        || ["tool", "cli", "client", "kcat", "kafkacat"].iter().any(|part| name.contains(part))
}

/// Log directories used by common Kafka images and properties files.
const LOG_DIRS: [&str; 8] = [
    "/var/lib/kafka/data",
    "/tmp/kafka-logs",
    "/tmp/kraft-combined-logs",
    "/tmp/kraft-broker-logs",
    "/bitnami/kafka/data",
    "/var/lib/kafka-logs",
    "/var/kafka-logs",
    "/kafka/kafka-logs",
];

/// Maps a path on the lab host to a node and a path on that node's disk. `/tmp/kafka-logs-1` belongs to
/// broker 1; without a number, the first broker that has the file is used.
pub fn on_disk(lab: &Lab, path: &str) -> Option<(String, String)> {
    let rest = LOG_DIRS.iter().find_map(|disk| path.strip_prefix(disk))?;
    let (number, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let node_path = format!("/var/lib/kafka/data{}", rest.trim_end_matches('/'));
    let known = node_path.trim_start_matches('/');
    let has = |node: &&str| lab.list_files(node).iter().any(|file| file.starts_with(known));
    let brokers = lab.brokers();
    let node = match number.trim_start_matches(['-', '_']).parse::<i32>() {
        Ok(number) => brokers.into_iter().find(|node| *node == format!("broker-{number}"))?,
        Err(_) if number.is_empty() => brokers.iter().find(|node| has(node)).or(brokers.first()).copied()?,
        Err(_) => return None,
    };
    Some((node.to_owned(), node_path))
}

/// Parses a container name into whether it denotes a broker, and its number.
fn role_and_number(name: &str) -> Option<(bool, Option<i32>)> {
    let mut plain = None;
    for (at, _) in name.char_indices() {
        let Some((word, broker)) = ROLES.iter().find(|(word, _)| name[at..].starts_with(word)) else {
            continue;
        };
        let rest = name[at + word.len()..].trim_start_matches('-');
        let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
        if let Ok(number) = digits.parse() {
            return Some((*broker, Some(number)));
        }
        plain = Some((*broker, None));
    }
    plain
}

/// Translates a comma-separated address list to addresses of the lab's network. Unknown addresses are kept,
/// so that the tool reports them as Kafka would.
pub fn addresses(lab: &Lab, container: Option<&str>, list: &str) -> String {
    let known = |one: &str| address(lab, container, one.trim()).unwrap_or_else(|| one.to_owned());
    list.split(',').map(known).collect::<Vec<_>>().join(",")
}

fn address(lab: &Lab, container: Option<&str>, text: &str) -> Option<String> {
    let text = text.split_once("://").map_or(text, |(_, rest)| rest);
    let (host, port) = match text.rsplit_once(':') {
        Some(("", port)) => ("localhost", Some(port.parse::<u16>().ok()?)),
        Some((host, port)) => (host, Some(port.parse::<u16>().ok()?)),
        None => (text, None),
    };
    let exact = port.and_then(|port| lab.aliases().iter().find(|alias| alias.has_address(host, port)));
    let name = match (is_local(host), container) {
        (false, _) if exact.is_some() => exact?.node.clone(),
        (true, Some(node)) => node.to_owned(),
        (true, None) => node_at_port(lab, port?)?,
        (false, _) => node(lab, host)?,
    };
    let broker = lab.nodes().iter().any(|node| node.name == name && node.broker);
    Some(format!("{name}:{}", if broker { lab.port(&name).unwrap_or(BROKER_PORT) } else { CONTROLLER_PORT }))
}

/// Returns the node that listens on a port of the lab host, following the numbering conventions of compose
/// files and courses.
fn node_at_port(lab: &Lab, port: u16) -> Option<String> {
    if let Some(name) = lab.ports.get(&port) {
        return Some(name.clone());
    }
    let aliases = lab.aliases();
    if let Some(alias) = aliases.iter().find(|alias| alias.has_address("localhost", port)) {
        return Some(alias.node.clone());
    }
    // If the imported file publishes any host ports, no other ports exist.
    let publishes_port =
        |alias: &Alias| alias.addresses.iter().any(|address| address.starts_with("localhost:"));
    if aliases.iter().any(publishes_port) {
        return None;
    }
    let index = match port {
        39092 | 49092 => port / 10_000 - 2,
        _ if matches!(port / 1_000, 9 | 19 | 29) => {
            (port % 1_000).checked_sub(92).filter(|index| *index < 8)?
        }
        _ => return None,
    };
    lab.brokers().get(usize::from(index)).map(|name| (*name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_names_parse_to_role_and_number() {
        for (name, expected) in [
            ("kafka1", Some((true, Some(1)))),
            ("tp-docker-kafka-kafka1-1", Some((true, Some(1)))),
            ("course-kafka-2-1", Some((true, Some(2)))),
            ("kafka-broker-3", Some((true, Some(3)))),
            ("broker", Some((true, None))),
            ("controller-1", Some((false, Some(1)))),
            ("kafka-ui", Some((true, None))),
            ("your-container", None),
        ] {
            assert_eq!(role_and_number(name), expected, "{name}");
        }
    }
}
