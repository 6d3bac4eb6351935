//! Maps the servers to a scenario's nodes: roles, ids, racks and shared settings.

use std::collections::BTreeSet;

use super::draft::{Draft, Node};
use super::model::{Inventory, Server, ServerAlias, Setting};
use super::{ImportError, Location};

/// Maximum number of servers in one import.
const MAX_SERVERS: usize = 100;
/// First id that ZooKeeper generates for brokers without one.
const FIRST_GENERATED_ID: i32 = 1001;
/// First id of controllers that the import adds.
const FIRST_CONTROLLER_ID: i32 = 101;

const ADDRESS_REASON: &str = "each node has a single address, listed above";
const DERIVED_REASON: &str = "derived from the scenario's cluster";
const PLAINTEXT_REASON: &str = "connections are plaintext and unauthenticated";

/// Settings that are dropped because the scenario determines them, with the reason shown to the user.
const DROPPED: &[(&str, &str)] = &[
    ("advertised.host.name", ADDRESS_REASON),
    ("advertised.listeners", ADDRESS_REASON),
    ("advertised.port", ADDRESS_REASON),
    ("host.name", ADDRESS_REASON),
    ("listeners", ADDRESS_REASON),
    ("port", ADDRESS_REASON),
    ("controller.listener.names", DERIVED_REASON),
    ("controller.quorum.bootstrap.servers", DERIVED_REASON),
    ("controller.quorum.voters", DERIVED_REASON),
    ("inter.broker.listener.name", DERIVED_REASON),
    ("zookeeper.connect", "KRaft controllers replace ZooKeeper since Kafka 4.0"),
    ("listener.security.protocol.map", PLAINTEXT_REASON),
    ("security.inter.broker.protocol", PLAINTEXT_REASON),
    ("allow.everyone.if.no.acl.found", "ACLs are not supported, so all operations are allowed"),
    ("super.users", "ACLs are not supported, so all operations are allowed"),
    // A trailing dot matches every setting with this prefix.
    ("confluent.", "specific to Confluent and unknown to Apache Kafka"),
];
/// Settings that become attributes of the node and need no remark.
const NODE_ATTRIBUTES: [&str; 4] = ["node.id", "broker.id", "process.roles", "broker.rack"];

/// Builds a draft scenario from the contents of `files`.
pub fn draft(files: &str, mut inventory: Inventory) -> Result<Draft, ImportError> {
    if inventory.servers.len() > MAX_SERVERS {
        let reason =
            format!("found {} Kafka servers, expected at most {MAX_SERVERS}", inventory.servers.len());
        return Err(ImportError::new(
            inventory.servers[MAX_SERVERS].location.clone(),
            reason,
            "import fewer servers",
        ));
    }
    let mut nodes = Vec::new();
    let mut taken = BTreeSet::new();
    for index in 0..inventory.servers.len() {
        let (broker, controller) = roles(&inventory, index);
        let id = id(&mut inventory, index, &taken);
        taken.insert(id);
        let server = &inventory.servers[index];
        let name = if broker { format!("broker-{id}") } else { format!("controller-{id}") };
        let alias = ServerAlias { node: name, names: server.names.clone(), addresses: addresses(server) };
        let rack = server.value("broker.rack").map(str::to_owned);
        nodes.push(Node { id, broker, controller, rack, settings: Vec::new(), alias });
    }
    check_single_cluster(&mut inventory);
    let controllers = controllers(&mut inventory, &mut nodes, &mut taken)?;
    for (node, server) in nodes.iter_mut().zip(&inventory.servers) {
        node.settings = settings(server, &mut inventory.remarks);
    }
    let mut common = common(&mut nodes);
    voters(&inventory, &nodes, &controllers, &mut common);
    defaults(&mut inventory, &nodes, &mut common);
    topics(&mut inventory, &nodes);
    Ok(Draft {
        files: files.to_owned(),
        nodes,
        controllers,
        common,
        topics: inventory.topics,
        remarks: inventory.remarks,
    })
}

/// Returns whether a server is a broker and whether it is a controller.
fn roles(inventory: &Inventory, index: usize) -> (bool, bool) {
    let server = &inventory.servers[index];
    if let Some(roles) = server.value("process.roles") {
        let has = |role: &str| roles.split(',').any(|r| r.trim().eq_ignore_ascii_case(role));
        return (has("broker") || !has("controller"), has("controller"));
    }
    // Apache's images start a server with both roles by default.
    let uses_zookeeper = server.value("zookeeper.connect").or(server.value("broker.id")).is_some();
    (true, !uses_zookeeper && inventory.zookeepers == 0)
}

/// Returns the server's id, or the next free one if it has none or a duplicate.
fn id(inventory: &mut Inventory, index: usize, taken: &BTreeSet<i32>) -> i32 {
    let server = &inventory.servers[index];
    let given = server.setting("node.id").or(server.setting("broker.id")).cloned();
    let number = given.as_ref().and_then(|s| s.value.trim().parse::<i32>().ok()).filter(|id| *id >= 0);
    let reserved: BTreeSet<i32> = inventory.servers[index + 1..]
        .iter()
        .filter_map(|s| s.value("node.id").or(s.value("broker.id"))?.parse().ok())
        .collect();
    let free = |first: i32| {
        (first..)
            .find(|id| !taken.contains(id) && !reserved.contains(id))
            .expect("there are more ids than servers")
    };
    match (number, given) {
        (Some(id), _) if !taken.contains(&id) => id,
        (Some(old), Some(setting)) => {
            let id = free(1);
            let reason = format!(
                "another server has the id {old}; all servers form one cluster, so this one gets {id}"
            );
            inventory.remarks.add(&setting.location, setting.written, reason);
            id
        }
        _ => {
            let old = server.value("zookeeper.connect").is_some() || inventory.zookeepers > 0;
            free(if old { FIRST_GENERATED_ID } else { 1 })
        }
    }
}

/// Adds a remark for servers whose controllers differ from the first server's: a mirroring lab has two
/// clusters in its files.
fn check_single_cluster(inventory: &mut Inventory) {
    let name = "controller.quorum.voters";
    let voters = |server: &Server| -> BTreeSet<String> {
        let all = server.value(name).map(|value| value.split(',').map(|v| v.trim().to_owned()).collect());
        all.unwrap_or_default()
    };
    let first = inventory.servers.iter().map(voters).find(|voters| !voters.is_empty()).unwrap_or_default();
    for server in &inventory.servers {
        if let Some(setting) = server.setting(name).filter(|_| voters(server).is_disjoint(&first)) {
            let reason =
                "these are other controllers: the files have several clusters, which were merged into one";
            inventory.remarks.add(&setting.location, setting.written.clone(), reason);
        }
    }
}

/// Returns the ids of controllers to add: to replace ZooKeeper, or if only some brokers are also controllers.
fn controllers(
    inventory: &mut Inventory,
    nodes: &mut [Node],
    taken: &mut BTreeSet<i32>,
) -> Result<Vec<i32>, ImportError> {
    let location = inventory.servers[0].location.clone();
    if !nodes.iter().any(|node| node.broker) {
        let help = "import the files of the brokers as well";
        return Err(ImportError::new(location, "found controllers but no broker", help));
    }
    let count = if !nodes.iter().any(|node| node.controller) {
        let hosts =
            inventory.servers.iter().filter_map(|s| Some(s.value("zookeeper.connect")?.split(',').count()));
        let zookeepers = hosts.max().unwrap_or(0).max(inventory.zookeepers);
        if zookeepers == 0 {
            let reason = "the files have no controller; one was added";
            inventory.remarks.add(&Location::file(&location.file), "controllers", reason);
        }
        zookeepers.clamp(1, 9)
    } else if nodes.iter().all(|node| node.broker == node.controller)
        || nodes.iter().all(|node| node.broker != node.controller)
    {
        0
    } else {
        let mut count = 0;
        for (node, server) in
            nodes.iter_mut().zip(&inventory.servers).filter(|(n, _)| n.broker && n.controller)
        {
            count += 1;
            node.controller = false;
            let reason = "only some brokers are also controllers, so their controllers run as separate nodes";
            inventory.remarks.add(&server.location, "process.roles", reason);
        }
        count
    };
    let mut free = (FIRST_CONTROLLER_ID..).filter(|id| !taken.contains(id));
    let added: Vec<i32> = free.by_ref().take(count).collect();
    taken.extend(&added);
    Ok(added)
}

/// Returns the settings of a server that go into the scenario; the others become remarks.
fn settings(server: &Server, remarks: &mut super::model::Remarks) -> Vec<Setting> {
    let mut kept: Vec<Setting> = Vec::new();
    for setting in &server.settings {
        let name = setting.name.as_str();
        let disks = matches!(name, "log.dirs" | "log.dir");
        let matches_name =
            |pattern: &str| pattern == name || pattern.ends_with('.') && name.starts_with(pattern);
        if let Some((_, reason)) = DROPPED.iter().find(|(pattern, _)| matches_name(pattern)) {
            remarks.add(&setting.location, setting.written.clone(), *reason);
        } else if disks && !setting.value.contains(',') {
            remarks.add(&setting.location, setting.written.clone(), "each node has its own simulated disk");
        } else if setting.value.trim().is_empty() {
            remarks.add(&setting.location, setting.written.clone(), "empty, so Kafka's default applies");
        } else if !NODE_ATTRIBUTES.contains(&name) {
            // The last value wins.
            kept.retain(|known| known.name != name);
            kept.push(setting.clone());
        }
    }
    kept
}

/// Removes and returns the settings that are the same on all nodes.
fn common(nodes: &mut [Node]) -> Vec<Setting> {
    let Some((first, others)) = nodes.split_first() else { return Vec::new() };
    let everywhere = |setting: &Setting| {
        let same = |known: &Setting| known.name == setting.name && known.value == setting.value;
        others.iter().all(|node| node.settings.iter().any(same))
    };
    let common: Vec<Setting> = first.settings.iter().filter(|s| everywhere(s)).cloned().collect();
    for node in nodes {
        node.settings.retain(|setting| common.iter().all(|known| known.name != setting.name));
    }
    common
}

/// Configures a dynamic quorum if the files use one.
fn voters(inventory: &Inventory, nodes: &[Node], added: &[i32], common: &mut Vec<Setting>) {
    let name = "controller.quorum.bootstrap.servers";
    let Some(setting) = inventory.servers.iter().find_map(|server| server.setting(name)) else { return };
    if inventory.servers.iter().any(|server| server.value("controller.quorum.voters").is_some()) {
        return;
    }
    let own = nodes.iter().filter(|node| node.controller).map(|node| node.alias.node.clone());
    let all: Vec<String> = own
        .chain(added.iter().map(|id| format!("controller-{id}")))
        .map(|name| format!("{name}:9093"))
        .collect();
    common.push(Setting { value: all.join(","), ..setting.clone() });
}

/// Applies Kafka's defaults where a scenario's defaults differ.
fn defaults(inventory: &mut Inventory, nodes: &[Node], common: &mut Vec<Setting>) {
    let is_set = |name: &str| inventory.servers.iter().any(|server| server.value(name).is_some());
    let location = Location::file(&inventory.servers[0].location.file);
    let auto_create = "auto.create.topics.enable";
    if !is_set(auto_create) {
        common.push(Setting {
            name: auto_create.to_owned(),
            value: "true".to_owned(),
            written: auto_create.to_owned(),
            location: location.clone(),
        });
    }
    let brokers = nodes.iter().filter(|node| node.broker).count();
    let replicas = "offsets.topic.replication.factor";
    if brokers < 3 && !is_set(replicas) {
        let reason = format!(
            "not set, and with Kafka's default of 3 no consumer group works on {brokers} of 3 brokers; the scenario uses {brokers}"
        );
        inventory.remarks.add(&location, replicas, reason);
    }
}

/// Completes the topics as Kafka would; those that it would reject become remarks.
fn topics(inventory: &mut Inventory, nodes: &[Node]) {
    let brokers = nodes.iter().filter(|node| node.broker).count();
    let default_partitions =
        inventory.servers.iter().find_map(|server| server.value("num.partitions")?.parse().ok());
    let (topics, remarks) = (&mut inventory.topics, &mut inventory.remarks);
    topics.retain_mut(|topic| {
        topic.partitions = topic.partitions.or(default_partitions);
        let replicas = topic.replication_factor.unwrap_or(1) as usize;
        if replicas > brokers {
            let reason = format!(
                "Kafka rejects this topic: it needs {replicas} brokers, but the cluster has {brokers}"
            );
            remarks.add(&topic.location, topic.name.clone(), reason);
        }
        replicas <= brokers
    });
}

/// Returns the client addresses of a server, from its settings and its container's ports.
fn addresses(server: &Server) -> Vec<String> {
    let controllers = server.value("controller.listener.names").unwrap_or("CONTROLLER");
    let mut all: Vec<String> = Vec::new();
    let host = server.names.first().filter(|name| !name.ends_with(".properties"));
    let host = host.map_or("localhost", String::as_str);
    let listeners = server.value("advertised.listeners").or(server.value("listeners"));
    for listener in listeners.unwrap_or_default().split(',') {
        let Some((name, address)) = listener.trim().split_once("://") else { continue };
        if controllers.split(',').any(|c| c.trim() == name) {
            continue;
        }
        all.push(match address.strip_prefix(':') {
            // Kafka defaults to its host name, which for a container is the service name.
            Some(port) => format!("{host}:{port}"),
            None => address.to_owned(),
        });
    }
    if listeners.is_none() && server.names.first().is_some_and(|name| name.ends_with(".properties")) {
        all.push(format!("localhost:{}", server.value("port").unwrap_or("9092")));
    }
    if let Some(host) = server.value("advertised.host.name") {
        all.push(format!("{host}:{}", server.value("advertised.port").unwrap_or("9092")));
    }
    // A container may publish other ports as well, such as that of JMX.
    let named = [server.value("listeners"), server.value("advertised.listeners")];
    let named: Vec<&str> =
        named.into_iter().flatten().flat_map(|list| list.split(',')).map(str::trim).collect();
    let for_clients = |container_port: &u16| {
        let matches_port = |listener: &&str| {
            let name = listener.split("://").next().unwrap_or_default();
            listener.ends_with(&format!(":{container_port}"))
                && !controllers.split(',').any(|c| c.trim() == name)
        };
        if named.is_empty() { *container_port == 9092 } else { named.iter().any(matches_port) }
    };
    for (host_port, _) in server.ports.iter().filter(|(_, container_port)| for_clients(container_port)) {
        all.push(format!("localhost:{host_port}"));
    }
    let mut seen = BTreeSet::new();
    // The port may have been an unset variable.
    let has_port = |address: &str| address.rsplit(':').next().is_some_and(|port| port.parse::<u16>().is_ok());
    all.retain(|address| has_port(address) && seen.insert(address.clone()));
    all
}
