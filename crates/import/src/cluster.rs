//! Maps the servers to a scenario's nodes: roles, ids, racks and shared settings.

use std::collections::BTreeSet;

use super::draft::{Draft, Node};
use super::model::{Found, Server, Setting, Stand};
use super::{Place, Refused};

/// Maximum number of servers in one import.
const MOST: usize = 100;
/// First id that ZooKeeper generates for brokers without one.
const FIRST_GIVEN: i32 = 1001;
/// First id of controllers that the import adds.
const FIRST_CONTROLLER: i32 = 101;

const ADDRESS: &str = "each node has a single address, listed above";
const FOLLOWS: &str = "derived from the scenario's cluster";
const PLAIN: &str = "connections are plaintext and unauthenticated";

/// Settings that are dropped because the scenario determines them, with the reason shown to the user.
const PLACED: &[(&str, &str)] = &[
    ("advertised.host.name", ADDRESS),
    ("advertised.listeners", ADDRESS),
    ("advertised.port", ADDRESS),
    ("host.name", ADDRESS),
    ("listeners", ADDRESS),
    ("port", ADDRESS),
    ("controller.listener.names", FOLLOWS),
    ("controller.quorum.bootstrap.servers", FOLLOWS),
    ("controller.quorum.voters", FOLLOWS),
    ("inter.broker.listener.name", FOLLOWS),
    ("zookeeper.connect", "KRaft controllers replace ZooKeeper since Kafka 4.0"),
    ("listener.security.protocol.map", PLAIN),
    ("security.inter.broker.protocol", PLAIN),
    ("allow.everyone.if.no.acl.found", "ACLs are not supported, so all operations are allowed"),
    ("super.users", "ACLs are not supported, so all operations are allowed"),
    // A trailing dot matches every setting with this prefix.
    ("confluent.", "specific to Confluent and unknown to Apache Kafka"),
];
/// Settings that become attributes of the node and need no remark.
const CARRIED: [&str; 4] = ["node.id", "broker.id", "process.roles", "broker.rack"];

/// Builds a draft scenario from the contents of `files`.
pub fn draft(files: &str, mut found: Found) -> Result<Draft, Refused> {
    if found.servers.len() > MOST {
        let why = format!("found {} Kafka servers, expected at most {MOST}", found.servers.len());
        return Err(Refused::new(found.servers[MOST].place.clone(), why, "import fewer servers"));
    }
    let mut nodes = Vec::new();
    let mut taken = BTreeSet::new();
    for at in 0..found.servers.len() {
        let (broker, controller) = roles(&found, at);
        let id = id(&mut found, at, &taken);
        taken.insert(id);
        let server = &found.servers[at];
        let name = if broker { format!("broker-{id}") } else { format!("controller-{id}") };
        let stand = Stand { node: name, names: server.names.clone(), addresses: addresses(server) };
        let rack = server.value("broker.rack").map(str::to_owned);
        nodes.push(Node { id, broker, controller, rack, settings: Vec::new(), stand });
    }
    one_cluster(&mut found);
    let controllers = controllers(&mut found, &mut nodes, &mut taken)?;
    for (node, server) in nodes.iter_mut().zip(&found.servers) {
        node.settings = settings(server, &mut found.remarks);
    }
    let mut common = common(&mut nodes);
    voters(&found, &nodes, &controllers, &mut common);
    defaults(&mut found, &nodes, &mut common);
    topics(&mut found, &nodes);
    Ok(Draft {
        files: files.to_owned(),
        nodes,
        controllers,
        common,
        topics: found.topics,
        remarks: found.remarks,
    })
}

/// Returns whether a server is a broker and whether it is a controller.
fn roles(found: &Found, at: usize) -> (bool, bool) {
    let server = &found.servers[at];
    if let Some(roles) = server.value("process.roles") {
        let has = |role: &str| roles.split(',').any(|r| r.trim().eq_ignore_ascii_case(role));
        return (has("broker") || !has("controller"), has("controller"));
    }
    // Apache's images start a server with both roles by default.
    let old = server.value("zookeeper.connect").or(server.value("broker.id")).is_some();
    (true, !old && found.zookeepers == 0)
}

/// Returns the server's id, or the next free one if it has none or a duplicate.
fn id(found: &mut Found, at: usize, taken: &BTreeSet<i32>) -> i32 {
    let server = &found.servers[at];
    let given = server.setting("node.id").or(server.setting("broker.id")).cloned();
    let number = given.as_ref().and_then(|s| s.value.trim().parse::<i32>().ok()).filter(|id| *id >= 0);
    let reserved: BTreeSet<i32> = found.servers[at + 1..]
        .iter()
        .filter_map(|s| s.value("node.id").or(s.value("broker.id"))?.parse().ok())
        .collect();
    let free = |first: i32| {
        (first..).find(|id| !taken.contains(id) && !reserved.contains(id)).expect("there are more ids than servers")
    };
    match (number, given) {
        (Some(id), _) if !taken.contains(&id) => id,
        (Some(old), Some(setting)) => {
            let id = free(1);
            let why =
                format!("another server has the id {old}; all servers form one cluster, so this one gets {id}");
            found.remarks.add(&setting.place, setting.written, why);
            id
        }
        _ => {
            let old = server.value("zookeeper.connect").is_some() || found.zookeepers > 0;
            free(if old { FIRST_GIVEN } else { 1 })
        }
    }
}

/// Adds a remark for servers whose controllers differ from the first server's: a mirroring lab has two
/// clusters in its files.
fn one_cluster(found: &mut Found) {
    let name = "controller.quorum.voters";
    let voters = |server: &Server| -> BTreeSet<String> {
        let all = server.value(name).map(|value| value.split(',').map(|v| v.trim().to_owned()).collect());
        all.unwrap_or_default()
    };
    let first = found.servers.iter().map(voters).find(|voters| !voters.is_empty()).unwrap_or_default();
    for server in &found.servers {
        if let Some(setting) = server.setting(name).filter(|_| voters(server).is_disjoint(&first)) {
            let why = "these are other controllers: the files have several clusters, which were merged into one";
            found.remarks.add(&setting.place, setting.written.clone(), why);
        }
    }
}

/// Returns the ids of controllers to add: to replace ZooKeeper, or if only some brokers are also controllers.
fn controllers(
    found: &mut Found,
    nodes: &mut [Node],
    taken: &mut BTreeSet<i32>,
) -> Result<Vec<i32>, Refused> {
    let place = found.servers[0].place.clone();
    if !nodes.iter().any(|node| node.broker) {
        let help = "import the files of the brokers as well";
        return Err(Refused::new(place, "found controllers but no broker", help));
    }
    let count = if !nodes.iter().any(|node| node.controller) {
        let hosts =
            found.servers.iter().filter_map(|s| Some(s.value("zookeeper.connect")?.split(',').count()));
        let old = hosts.max().unwrap_or(0).max(found.zookeepers);
        if old == 0 {
            let why = "the files have no controller; one was added";
            found.remarks.add(&Place::file(&place.file), "controllers", why);
        }
        old.clamp(1, 9)
    } else if nodes.iter().all(|node| node.broker == node.controller)
        || nodes.iter().all(|node| node.broker != node.controller)
    {
        0
    } else {
        let mut count = 0;
        for (node, server) in nodes.iter_mut().zip(&found.servers).filter(|(n, _)| n.broker && n.controller) {
            count += 1;
            node.controller = false;
            let why = "only some brokers are also controllers, so their controllers run as separate nodes";
            found.remarks.add(&server.place, "process.roles", why);
        }
        count
    };
    let mut free = (FIRST_CONTROLLER..).filter(|id| !taken.contains(id));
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
        let is = |placed: &str| placed == name || placed.ends_with('.') && name.starts_with(placed);
        if let Some((_, why)) = PLACED.iter().find(|(placed, _)| is(placed)) {
            remarks.add(&setting.place, setting.written.clone(), *why);
        } else if disks && !setting.value.contains(',') {
            remarks.add(
                &setting.place,
                setting.written.clone(),
                "each node has its own simulated disk",
            );
        } else if setting.value.trim().is_empty() {
            remarks.add(&setting.place, setting.written.clone(), "empty, so Kafka's default applies");
        } else if !CARRIED.contains(&name) {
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
fn voters(found: &Found, nodes: &[Node], added: &[i32], common: &mut Vec<Setting>) {
    let name = "controller.quorum.bootstrap.servers";
    let Some(setting) = found.servers.iter().find_map(|server| server.setting(name)) else { return };
    if found.servers.iter().any(|server| server.value("controller.quorum.voters").is_some()) {
        return;
    }
    let own = nodes.iter().filter(|node| node.controller).map(|node| node.stand.node.clone());
    let all: Vec<String> = own
        .chain(added.iter().map(|id| format!("controller-{id}")))
        .map(|name| format!("{name}:9093"))
        .collect();
    common.push(Setting { value: all.join(","), ..setting.clone() });
}

/// Applies Kafka's defaults where a scenario's defaults differ.
fn defaults(found: &mut Found, nodes: &[Node], common: &mut Vec<Setting>) {
    let says = |name: &str| found.servers.iter().any(|server| server.value(name).is_some());
    let place = Place::file(&found.servers[0].place.file);
    let creates = "auto.create.topics.enable";
    if !says(creates) {
        common.push(Setting {
            name: creates.to_owned(),
            value: "true".to_owned(),
            written: creates.to_owned(),
            place: place.clone(),
        });
    }
    let brokers = nodes.iter().filter(|node| node.broker).count();
    let replicas = "offsets.topic.replication.factor";
    if brokers < 3 && !says(replicas) {
        let why = format!(
            "not set, and with Kafka's default of 3 no consumer group works on {brokers} of 3 brokers; the scenario uses {brokers}"
        );
        found.remarks.add(&place, replicas, why);
    }
}

/// Completes the topics as Kafka would; those that it would reject become remarks.
fn topics(found: &mut Found, nodes: &[Node]) {
    let brokers = nodes.iter().filter(|node| node.broker).count();
    let usual = found.servers.iter().find_map(|server| server.value("num.partitions")?.parse().ok());
    let (topics, remarks) = (&mut found.topics, &mut found.remarks);
    topics.retain_mut(|topic| {
        topic.partitions = topic.partitions.or(usual);
        let wanted = topic.replication_factor.unwrap_or(1) as usize;
        if wanted > brokers {
            let why =
                format!("Kafka rejects this topic: it needs {wanted} brokers, but the cluster has {brokers}");
            remarks.add(&topic.place, topic.name.clone(), why);
        }
        wanted <= brokers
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
    let for_clients = |inside: &u16| {
        let here = |listener: &&str| {
            let name = listener.split("://").next().unwrap_or_default();
            listener.ends_with(&format!(":{inside}")) && !controllers.split(',').any(|c| c.trim() == name)
        };
        if named.is_empty() { *inside == 9092 } else { named.iter().any(here) }
    };
    for (outside, _) in server.ports.iter().filter(|(_, inside)| for_clients(inside)) {
        all.push(format!("localhost:{outside}"));
    }
    let mut seen = BTreeSet::new();
    // The port may have been an unset variable.
    let has_port = |address: &str| address.rsplit(':').next().is_some_and(|port| port.parse::<u16>().is_ok());
    all.retain(|address| has_port(address) && seen.insert(address.clone()));
    all
}
