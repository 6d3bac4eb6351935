//! Brokers started directly on the lab host: `kafka-server-start.sh FILE` and related commands.

use std::sync::Arc;

use serde_json::json;
use sim::runner::evaluate::View;
use sim::world::ProcState;
use wire::properties::{self, LoadError};
use wire::sorted::SortedMap;

use super::call::{Outcome, fail};
use crate::cluster::lab::Lab;
use crate::cluster::step::{CommandStep, SessionStep};
use crate::date::format_time;
use crate::files::absolute;
use crate::host::Host;
use crate::host::task::Body;
use crate::lang::state::{Io, ShellEnv};

/// Broker IDs below this are provisioned as spares, so that more servers can be started later.
const SPARE_BROKERS: i32 = 5;

/// Settings that the lab overrides because they depend on its network, disks and controller. A trailing dot
/// marks a prefix.
const MANAGED_SETTINGS: [&str; 12] = [
    "node.id",
    "broker.id",
    "process.roles",
    "listeners",
    "advertised.listeners",
    "log.dirs",
    "log.dir",
    "metadata.log.dir",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "controller.",
    "zookeeper.",
];

fn settings(text: &str) -> Result<SortedMap<String, String>, LoadError> {
    let all = properties::load(text.as_bytes())?;
    Ok(all.into_iter().map(|(key, value)| (key, value.trim().to_owned())).collect())
}

/// Returns the last number in a file name, such as 2 for `server-2.properties`.
fn number_in(path: &str) -> Option<i32> {
    let name = path.rsplit('/').next()?;
    name.split(|c: char| !c.is_ascii_digit()).rfind(|part| !part.is_empty())?.parse().ok()
}

/// Returns the port of a server's client listener.
fn port(settings: &SortedMap<String, String>) -> Option<u16> {
    let listeners = settings.get("advertised.listeners").or_else(|| settings.get("listeners"))?;
    let clients = listeners.split(',').find(|listener| !listener.trim().starts_with("CONTROLLER"))?;
    clients.rsplit(':').next()?.trim().parse().ok()
}

/// `kafka-server-start.sh [-daemon] FILE [--override KEY=VALUE]…`
pub fn start_server(host: &mut Host, env: &ShellEnv, io: &Io, words: &[String]) -> Outcome {
    let fail_start = |host: &mut Host, reason: &str| {
        host.write(&io.err, &format!("{reason}\n"));
        Outcome::Ended(1)
    };
    let Some(path) = words[1..].iter().find(|word| !word.starts_with('-')) else {
        let usage = "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*";
        return fail_start(host, usage);
    };
    // Older Kafka releases kept the KRaft files in `config/kraft`.
    let at = absolute(&env.cwd, path);
    let text = host.files.text(&at).or_else(|| host.files.text(&at.replace("/kraft/", "/"))).cloned();
    let file = path.rsplit('/').next().unwrap_or(path).to_owned();
    if let Some(node) = imported_node(host, &file) {
        return attach(host, io, words, &node);
    }
    let Some(text) = text.or_else(|| create_assumed_file(host, io, &at, &file)) else {
        return fail_start(host, &format!("java.nio.file.NoSuchFileException: {path}\n  = help: ls config"));
    };
    let mut properties = match settings(&text) {
        Ok(given) => given,
        Err(error) => return fail_start(host, &format!("{path}: {error}")),
    };
    let overrides = words.iter().zip(&words[1..]).filter(|(option, _)| *option == "--override");
    properties
        .extend(overrides.filter_map(|(_, pair)| pair.split_once('=')).map(|(k, v)| (k.into(), v.into())));
    if properties.get("process.roles").is_some_and(|roles| roles == "controller") {
        host.write(&io.out, "  = note: the lab's controller is already running\n");
        return Outcome::Ended(0);
    }
    // `broker.id` takes precedence: lab sheets copy the file, add `broker.id` and leave `node.id` unchanged.
    let id = properties.get("broker.id").or_else(|| properties.get("node.id")).and_then(|id| id.parse().ok());
    let is_first = host.lab.is_none();
    if is_first && let Err(reason) = start_first_server(host, id.unwrap_or(0), &properties) {
        return fail_start(host, &reason);
    }
    let node = match is_first {
        true => Ok(format!("broker-{}", id.unwrap_or(0))),
        false => server(host, io, path, id.unwrap_or(0)),
    };
    let node = match node {
        Ok(node) => node,
        Err(reason) => return fail_start(host, &reason),
    };
    if !is_first && let Err(reason) = host.play_step(SessionStep::Start(node.clone())) {
        return fail_start(host, &reason);
    }
    wait_until_ready(host, io, &node, port(&properties));
    if let Some(lab) = &mut host.lab {
        lab.files.insert(node.clone(), path.clone());
    }
    match words.iter().any(|word| word == "-daemon") {
        true => Outcome::Ended(0),
        false => Outcome::Runs(Body::Server(node)),
    }
}

/// Returns the node that was imported from this properties file, if any.
fn imported_node(host: &Host, file: &str) -> Option<String> {
    let has_file_name = |name: &String| name.rsplit('/').next() == Some(file);
    let aliases = host.setup.aliases.iter();
    aliases.filter(|alias| alias.names.iter().any(has_file_name)).map(|alias| alias.node.clone()).next()
}

/// Attaches to an imported node, which starts with its cluster. Restarts the node if it is down.
fn attach(host: &mut Host, io: &Io, words: &[String], node: &str) -> Outcome {
    let is_down = |lab: &Lab| matches!(lab.node_state(node), ProcState::Down | ProcState::Halted);
    let started = host.lab().map(|lab| is_down(lab)).and_then(|down| match down {
        true => host.play_step(SessionStep::Start(node.to_owned())),
        false => Ok(()),
    });
    if let Err(error) = started {
        host.write(&io.err, &format!("{error}\n"));
        return Outcome::Ended(1);
    }
    wait_until_ready(host, io, node, None);
    match words.iter().any(|word| word == "-daemon") {
        true => Outcome::Ended(0),
        false => Outcome::Runs(Body::Server(node.to_owned())),
    }
}

/// Creates a file such as `server1.properties` that a lab sheet assumes to exist. The broker ID is taken from
/// its name.
fn create_assumed_file(host: &mut Host, io: &Io, at: &str, file: &str) -> Option<Arc<str>> {
    let id = number_in(file).filter(|_| file.ends_with(".properties"))?;
    let text = host.files.text("/opt/kafka/config/server.properties")?.to_string();
    let text = format!("{text}broker.id={id}\n");
    let folder = at.rsplit_once('/').map_or("/", |(folder, _)| folder);
    host.files.create_dir_all(folder);
    host.files.write(at, &text, false).ok()?;
    let note = format!(
        "{file} comes with the lab sheet; created it as a copy of server.properties with broker.id={id}"
    );
    host.write(&io.err, &format!("  = note: {note}\n"));
    Some(text.into())
}

/// Starts a cluster with one running broker and several spares.
fn start_first_server(
    host: &mut Host,
    id: i32,
    properties: &SortedMap<String, String>,
) -> Result<(), String> {
    let is_managed = |key: &str| {
        MANAGED_SETTINGS.iter().any(|own| key == *own || (own.ends_with('.') && key.starts_with(own)))
    };
    let config = properties.iter().filter(|(key, _)| !is_managed(key));
    let config: serde_json::Map<_, _> =
        config.map(|(key, value)| (key.clone(), value.as_str().into())).collect();
    let mut ids: Vec<i32> = (0..SPARE_BROKERS).collect();
    if !ids.contains(&id) {
        ids.push(id);
    }
    let before = host.setup.document.clone();
    host.setup.document = json!({
        "title": "A session on the lab host",
        "cluster": { "brokers": ids, "controllers": 1, "config": config },
        "steps": [],
        "limit": crate::LIMIT,
    });
    host.setup.document["cluster"]["config"]["auto.create.topics.enable"] = true.into();
    host.setup.document["cluster"]["config"]["group.initial.rebalance.delay.ms"] = 0.into();
    let started = Lab::start(&host.setup);
    host.setup.document = before;
    let mut lab = started?;
    let first = format!("broker-{id}");
    let spare: Vec<String> = lab
        .nodes()
        .iter()
        .filter(|node| node.broker && node.name != first)
        .map(|node| node.name.clone())
        .collect();
    for node in spare {
        lab.play(SessionStep::Stop(node.clone(), true))?;
        // Unregister the spare, so that the controller does not assign replicas to a broker that has not been
        // started.
        let id = node.rsplit('-').next().unwrap_or_default();
        let line = format!("kafka-cluster unregister --bootstrap-server {first}:9092 --id {id}");
        let words = line.split(' ').map(str::to_owned).collect();
        lab.play(SessionStep::Run(CommandStep { words, ..CommandStep::default() }))?;
        lab.spare.insert(node);
    }
    host.lab = Some(lab);
    Ok(())
}

/// Returns the node to start for a properties file. If a copy still has the ID of its original, the number in
/// its name is used.
fn server(host: &mut Host, io: &Io, path: &str, id: i32) -> Result<String, String> {
    let lab = host.lab()?;
    let name = |id: i32| format!("broker-{id}");
    let is_free = |id: i32| {
        lab.nodes().iter().any(|n| n.name == name(id))
            && matches!(lab.node_state(&name(id)), ProcState::Down | ProcState::Halted)
    };
    if is_free(id) {
        return Ok(name(id));
    }
    if lab.spare.is_empty() && lab.ports.is_empty() {
        // The cluster was started by docker, with all of its brokers.
        let help = "remove this cluster with `docker compose down`, then start a new one from the file";
        return Err(format!(
            "{path}: broker {id} is already running, or is not part of this cluster\n  = help: {help}"
        ));
    }
    let other = number_in(path).filter(|other| is_free(*other));
    let Some(other) = other else {
        let known = lab.nodes().iter().any(|n| n.name == name(id));
        let problem = if known { "is already running" } else { "is not available on this host" };
        return Err(format!(
            "{path}: broker {id} {problem}\n  = help: give the file another id: echo broker.id=2 >> {path}"
        ));
    };
    let text = format!(
        "  = note: {path} has the id of a running server; starting broker {other} instead, as the file name suggests\n"
    );
    host.write(&io.err, &text);
    Ok(name(other))
}

fn wait_until_ready(host: &mut Host, io: &Io, node: &str, port: Option<u16>) {
    let Some(lab) = &mut host.lab else { return };
    lab.spare.remove(node);
    let is_named = !lab.aliases().is_empty();
    let port = port.filter(|port| !lab.ports.contains_key(port) || lab.ports[port] == node);
    let next = (9092..).find(|port| lab.ports.get(port).is_none_or(|known| known == node));
    if let Some(port) = port.or(next).filter(|_| !is_named) {
        lab.ports.insert(port, node.to_owned());
    }
    // Kafka logs "started" only after the controller has unfenced the broker.
    for _ in 0..200 {
        let is_ready = lab.view().is_some_and(|view| view.node_state(node) == "running");
        if is_ready || lab.advance(50_000_000, Default::default()).is_err() {
            break;
        }
    }
    let id = node.rsplit('-').next().unwrap_or_default().to_owned();
    let at = format_time(lab.wall_ms(), "%F %T");
    let text = format!(
        "[{at},000] INFO [KafkaRaftServer nodeId={id}] Kafka Server started (kafka.server.KafkaRaftServer)\n"
    );
    host.write(&io.out, &text);
}

/// `kafka-server-stop.sh`: stops all servers on the lab host, or only the one in the current container.
pub fn stop_servers(host: &mut Host, env: &ShellEnv, io: &Io) -> Outcome {
    let Some(lab) = &host.lab else {
        host.write(&io.out, "No kafka server to stop\n");
        return Outcome::Ended(1);
    };
    let all = lab.brokers().into_iter().map(str::to_owned);
    let nodes: Vec<String> = all.filter(|node| env.container.as_ref().is_none_or(|on| on == node)).collect();
    let is_running =
        |node: &String| host.lab.as_ref().is_some_and(|lab| lab.node_state(node) == ProcState::Running);
    let nodes: Vec<String> = nodes.into_iter().filter(is_running).collect();
    for node in &nodes {
        if let Err(reason) = host.play_step(SessionStep::Stop(node.clone(), false)) {
            host.note(&reason);
        }
    }
    Outcome::Runs(Body::Stopping(nodes, host.now() + 600_000_000_000, false))
}

/// ^C for a server.
pub fn stop_node(host: &mut Host, node: &str) {
    let runs = host.lab.as_ref().is_some_and(|lab| lab.node_state(node) == ProcState::Running);
    if runs && let Err(reason) = host.play_step(SessionStep::Stop(node.to_owned(), true)) {
        host.note(&reason);
    }
}

/// Renders the output of `jps` or `ps`: one line per server, with the file that it was started from.
pub fn processes(host: &Host, words: &[String]) -> String {
    let options: String = words[1..].iter().map(|word| word.trim_start_matches('-')).collect();
    let has_user = words[0] == "ps" && options.contains(['u', 'f']);
    let line = |(pid, node): (u32, String)| match words[0].as_str() {
        "jps" => format!("{pid} Kafka {node}\n"),
        _ => {
            let file = host.lab.as_ref().and_then(|lab| lab.files.get(&node));
            let file = file.map_or("config/server.properties", |file| file);
            let user = if has_user { "student  " } else { "" };
            format!("{user}{pid} ?  Sl  0:05 java kafka.Kafka {file} ({node})\n")
        }
    };
    servers(host).into_iter().map(line).collect()
}

/// Returns the PID and name of each running server.
pub fn servers(host: &Host) -> Vec<(u32, String)> {
    let Some(lab) = &host.lab else { return Vec::new() };
    let is_running = lab.nodes().iter().filter(|node| lab.node_state(&node.name) == ProcState::Running);
    is_running.map(|node| (1_000 + node.id.unsigned_abs(), node.name.clone())).collect()
}

/// `kafka-storage random-uuid` and `format`. The lab's disks are already formatted.
pub fn storage(host: &mut Host, io: &Io, words: &[String]) -> Outcome {
    let text = match words.get(1).map(String::as_str) {
        Some("random-uuid") => {
            // Derived from the seed, and different on each call.
            let from = host.setup.seed.wrapping_add(u64::from(host.next_id()) << 32 | 1);
            let draw = (from ^ from >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let letters = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
            let letter = |i: u32| char::from(letters[(draw.rotate_left(i * 11) % 62) as usize]);
            (0..22).map(letter).chain(['\n']).collect()
        }
        Some("format") => "  = note: the disks of this lab are already formatted\n".to_owned(),
        _ => return fail(host, io, "kafka-storage: this shell supports only random-uuid and format"),
    };
    host.write(&io.out, &text);
    Outcome::Ended(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_files_give_id_and_port() {
        let properties = settings(
            "# x=1\nnode.id=0\nbroker.id = 2\nlisteners=CONTROLLER://:9093,PLAINTEXT://localhost:9094\n",
        )
        .unwrap();
        assert_eq!(properties["broker.id"], "2");
        assert!(!properties.contains_key("x"));
        assert_eq!(port(&properties), Some(9094));
        assert_eq!(number_in("config/server-2.properties"), Some(2));
        assert_eq!(number_in("config/server.properties"), None);
    }
}
