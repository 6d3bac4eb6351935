//! Finds the server that a properties file configures.

use broker_core::config::node_key;
use wire::properties::{MalformedEscape, parse};

use super::model::{Found, Server, Setting};
use super::{Place, Refused, Source};

/// Keys that occur in a server's file and in no other Kafka properties file.
const SERVERS: [&str; 8] = [
    "process.roles",
    "node.id",
    "broker.id",
    "listeners",
    "advertised.listeners",
    "log.dirs",
    "log.dir",
    "zookeeper.connect",
];

/// Adds the server that a file configures.
pub fn servers(source: &Source<'_>, found: &mut Found) -> Result<(), Refused> {
    let properties = parse(source.text).map_err(|MalformedEscape { line }| {
        let why = "`\\u` must be followed by four hexadecimal digits";
        Refused::new(
            Place::line(source.name, line),
            why,
            "in a properties file `\\` itself is written `\\\\`",
        )
    })?;
    let has = |key: &str| properties.iter().any(|p| p.key == key);
    if has("clientPort") || has("dataDir") {
        found.zookeepers += 1;
        let why = "KRaft controllers replace ZooKeeper since Kafka 4.0";
        found.remarks.add(&Place::file(source.name), "zookeeper.properties", why);
        return Ok(());
    }
    if !SERVERS.into_iter().any(has) {
        let known = properties.iter().any(|p| node_key(&p.key).is_some());
        let why = match known {
            true => "this file configures a client or a tool, not a Kafka server",
            false => "no Kafka server settings found",
        };
        let help = "expected a server.properties with node.id or broker.id, and listeners";
        return Err(Refused::new(Place::file(source.name), why, help));
    }
    let settings = properties.into_iter().map(|p| Setting {
        written: p.key.clone(),
        name: p.key,
        value: p.value,
        place: Place::line(source.name, p.line),
    });
    found.servers.push(Server {
        names: vec![source.name.to_owned()],
        place: Place::file(source.name),
        settings: settings.collect(),
        ports: Vec::new(),
    });
    Ok(())
}
