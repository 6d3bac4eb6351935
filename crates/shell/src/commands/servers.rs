//! Kafka's servers on the lab host itself: `kafka-server-start.sh FILE` and what belongs to it.

use std::sync::Arc;

use serde_json::json;
use sim::runner::evaluate::View;
use sim::world::ProcState;
use wire::properties::{self, LoadError};
use wire::sorted::SortedMap;

use super::call::{Outcome, fail};
use crate::cluster::lab::Lab;
use crate::cluster::step::{Deed, Run};
use crate::date::moment;
use crate::files::absolute;
use crate::host::Host;
use crate::host::task::Body;
use crate::lang::state::{Io, Place};

/// A lab host has room for so many brokers besides the first.
const ROOM: i32 = 5;

/// Settings that the lab's network, its disks and its own controller decide.
const OWN: [&str; 12] = [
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

/// The last number in a file's name: that of `server-2.properties`.
fn number_in(path: &str) -> Option<i32> {
    let name = path.rsplit('/').next()?;
    name.split(|c: char| !c.is_ascii_digit()).rfind(|part| !part.is_empty())?.parse().ok()
}

/// The port at which clients are to find a server.
fn port(settings: &SortedMap<String, String>) -> Option<u16> {
    let listeners = settings.get("advertised.listeners").or_else(|| settings.get("listeners"))?;
    let clients = listeners.split(',').find(|listener| !listener.trim().starts_with("CONTROLLER"))?;
    clients.rsplit(':').next()?.trim().parse().ok()
}

/// `kafka-server-start.sh [-daemon] FILE [--override KEY=VALUE]…`
pub fn start_server(host: &mut Host, place: &Place, io: &Io, words: &[String]) -> Outcome {
    let refuse = |host: &mut Host, why: &str| {
        host.write(&io.err, &format!("{why}\n"));
        Outcome::Ended(1)
    };
    let Some(path) = words[1..].iter().find(|word| !word.starts_with('-')) else {
        let usage = "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*";
        return refuse(host, usage);
    };
    // Older releases had the files of KRaft in a folder of their own.
    let at = absolute(&place.cwd, path);
    let text = host.files.text(&at).or_else(|| host.files.text(&at.replace("/kraft/", "/"))).cloned();
    let file = path.rsplit('/').next().unwrap_or(path).to_owned();
    if let Some(node) = of_file(host, &file) {
        return attach(host, io, words, &node);
    }
    let Some(text) = text.or_else(|| file_of_the_sheet(host, io, &at, &file)) else {
        return refuse(host, &format!("java.nio.file.NoSuchFileException: {path}\n  = help: ls config"));
    };
    let mut given = match settings(&text) {
        Ok(given) => given,
        Err(error) => return refuse(host, &format!("{path}: {error}")),
    };
    let overrides = words.iter().zip(&words[1..]).filter(|(option, _)| *option == "--override");
    given.extend(overrides.filter_map(|(_, pair)| pair.split_once('=')).map(|(k, v)| (k.into(), v.into())));
    if given.get("process.roles").is_some_and(|roles| roles == "controller") {
        host.write(&io.out, "  = note: the lab has its controller already\n");
        return Outcome::Ended(0);
    }
    // Whoever copies a file for a further server adds `broker.id`, and leaves `node.id` as it was.
    let id = given.get("broker.id").or_else(|| given.get("node.id")).and_then(|id| id.parse().ok());
    let is_first = host.lab.is_none();
    if is_first && let Err(why) = first_server(host, id.unwrap_or(0), &given) {
        return refuse(host, &why);
    }
    let node = match is_first {
        true => Ok(format!("broker-{}", id.unwrap_or(0))),
        false => server(host, io, path, id.unwrap_or(0)),
    };
    let node = match node {
        Ok(node) => node,
        Err(why) => return refuse(host, &why),
    };
    if !is_first && let Err(why) = host.deed(Deed::Start(node.clone())) {
        return refuse(host, &why);
    }
    serve(host, io, &node, port(&given));
    if let Some(lab) = &mut host.lab {
        lab.files.insert(node.clone(), path.clone());
    }
    match words.iter().any(|word| word == "-daemon") {
        true => Outcome::Ended(0),
        false => Outcome::Runs(Body::Server(node)),
    }
}

/// The node that a properties file has made, from which the whole cluster comes.
fn of_file(host: &Host, file: &str) -> Option<String> {
    let is_it = |name: &String| name.rsplit('/').next() == Some(file);
    let aliases = host.setup.aliases.iter();
    aliases.filter(|alias| alias.names.iter().any(is_it)).map(|alias| alias.node.clone()).next()
}

/// Such a node runs with its cluster, or starts again.
fn attach(host: &mut Host, io: &Io, words: &[String], node: &str) -> Outcome {
    let is_down = |lab: &Lab| matches!(lab.node_state(node), ProcState::Down | ProcState::Halted);
    let started = host.lab().map(|lab| is_down(lab)).and_then(|down| match down {
        true => host.deed(Deed::Start(node.to_owned())),
        false => Ok(()),
    });
    if let Err(why) = started {
        host.write(&io.err, &format!("{why}\n"));
        return Outcome::Ended(1);
    }
    serve(host, io, node, None);
    match words.iter().any(|word| word == "-daemon") {
        true => Outcome::Ended(0),
        false => Outcome::Runs(Body::Server(node.to_owned())),
    }
}

/// Sheets come with files such as `server1.properties`: what such a file would say follows from its name.
fn file_of_the_sheet(host: &mut Host, io: &Io, at: &str, file: &str) -> Option<Arc<str>> {
    let id = number_in(file).filter(|_| file.ends_with(".properties"))?;
    let text = host.files.text("/opt/kafka/config/server.properties")?.to_string();
    let text = format!("{text}broker.id={id}\n");
    let folder = at.rsplit_once('/').map_or("/", |(folder, _)| folder);
    host.files.make_folder(folder);
    host.files.write(at, &text, false).ok()?;
    let note =
        format!("{file} belongs to the sheet; here it is a copy of server.properties with broker.id={id}");
    host.write(&io.err, &format!("  = note: {note}\n"));
    Some(text.into())
}

/// A cluster of one broker, with room for others.
fn first_server(host: &mut Host, id: i32, given: &SortedMap<String, String>) -> Result<(), String> {
    let own = |key: &str| OWN.iter().any(|own| key == *own || (own.ends_with('.') && key.starts_with(own)));
    let config = given.iter().filter(|(key, _)| !own(key));
    let config: serde_json::Map<_, _> =
        config.map(|(key, value)| (key.clone(), value.as_str().into())).collect();
    let mut ids: Vec<i32> = (0..ROOM).collect();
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
        lab.play(Deed::Stop(node.clone(), true))?;
        // The cluster must not count on a broker that nobody has started yet.
        let id = node.rsplit('-').next().unwrap_or_default();
        let line = format!("kafka-cluster unregister --bootstrap-server {first}:9092 --id {id}");
        let words = line.split(' ').map(str::to_owned).collect();
        lab.play(Deed::Run(Run { words, ..Run::default() }))?;
        lab.spare.insert(node);
    }
    host.lab = Some(lab);
    Ok(())
}

/// The node that a file means. A copy that still has the id of its original is known by its name.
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
        // Docker has started this cluster, with all its brokers.
        let help = "`docker compose down` ends this cluster; then the file starts another one";
        return Err(format!("{path}: broker {id} runs already, or is not in this cluster\n  = help: {help}"));
    }
    let other = number_in(path).filter(|other| is_free(*other));
    let Some(other) = other else {
        let known = lab.nodes().iter().any(|n| n.name == name(id));
        let why = if known { "runs already" } else { "has no room on this host" };
        return Err(format!(
            "{path}: broker {id} {why}\n  = help: give the file another id: echo broker.id=2 >> {path}"
        ));
    };
    let text = format!(
        "  = note: {path} has the id of a server that runs; taken for broker {other}, as its name says\n"
    );
    host.write(&io.err, &text);
    Ok(name(other))
}

fn serve(host: &mut Host, io: &Io, node: &str, port: Option<u16>) {
    let Some(lab) = &mut host.lab else { return };
    lab.spare.remove(node);
    let is_named = !lab.aliases().is_empty();
    let port = port.filter(|port| !lab.ports.contains_key(port) || lab.ports[port] == node);
    let next = (9092..).find(|port| lab.ports.get(port).is_none_or(|known| known == node));
    if let Some(port) = port.or(next).filter(|_| !is_named) {
        lab.ports.insert(port, node.to_owned());
    }
    // Kafka says that it has started once the controller has let it in.
    for _ in 0..200 {
        let serves = lab.look().is_some_and(|look| look.node_state(node) == "running");
        if serves || lab.pass(50_000_000, Default::default()).is_err() {
            break;
        }
    }
    let id = node.rsplit('-').next().unwrap_or_default().to_owned();
    let at = moment(lab.wall_ms(), "%F %T");
    let text = format!(
        "[{at},000] INFO [KafkaRaftServer nodeId={id}] Kafka Server started (kafka.server.KafkaRaftServer)\n"
    );
    host.write(&io.out, &text);
}

/// `kafka-server-stop.sh`: all servers of this host, or the one of this container.
pub fn stop_servers(host: &mut Host, place: &Place, io: &Io) -> Outcome {
    let Some(lab) = &host.lab else {
        host.write(&io.out, "No kafka server to stop\n");
        return Outcome::Ended(1);
    };
    let all = lab.brokers().into_iter().map(str::to_owned);
    let nodes: Vec<String> = all.filter(|node| place.on.as_ref().is_none_or(|on| on == node)).collect();
    let runs =
        |node: &String| host.lab.as_ref().is_some_and(|lab| lab.node_state(node) == ProcState::Running);
    let nodes: Vec<String> = nodes.into_iter().filter(runs).collect();
    for node in &nodes {
        if let Err(why) = host.deed(Deed::Stop(node.clone(), false)) {
            host.note(&why);
        }
    }
    Outcome::Runs(Body::Leaving(nodes, host.now() + 600_000_000_000, false))
}

/// ^C for a server.
pub fn stop_node(host: &mut Host, node: &str) {
    let runs = host.lab.as_ref().is_some_and(|lab| lab.node_state(node) == ProcState::Running);
    if runs && let Err(why) = host.deed(Deed::Stop(node.to_owned(), true)) {
        host.note(&why);
    }
}

/// `jps`, `ps aux` and their like: a line for each server, with the file that it was started with.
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

/// The servers with the numbers by which `kill` knows them.
pub fn servers(host: &Host) -> Vec<(u32, String)> {
    let Some(lab) = &host.lab else { return Vec::new() };
    let runs = lab.nodes().iter().filter(|node| lab.node_state(&node.name) == ProcState::Running);
    runs.map(|node| (1_000 + node.id.unsigned_abs(), node.name.clone())).collect()
}

/// `kafka-storage random-uuid` and `format`: the lab's disks are formatted.
pub fn storage(host: &mut Host, io: &Io, words: &[String]) -> Outcome {
    let text = match words.get(1).map(String::as_str) {
        Some("random-uuid") => {
            // Drawn from the seed, and another one each time.
            let from = host.setup.seed.wrapping_add(u64::from(host.number()) << 32 | 1);
            let draw = (from ^ from >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let letters = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
            let letter = |i: u32| char::from(letters[(draw.rotate_left(i * 11) % 62) as usize]);
            (0..22).map(letter).chain(['\n']).collect()
        }
        Some("format") => "  = note: the disks of this lab are formatted already\n".to_owned(),
        _ => return fail(host, io, "kafka-storage: here it knows random-uuid and format"),
    };
    host.write(&io.out, &text);
    Outcome::Ended(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_say_who_a_server_is() {
        let given = settings(
            "# x=1\nnode.id=0\nbroker.id = 2\nlisteners=CONTROLLER://:9093,PLAINTEXT://localhost:9094\n",
        )
        .unwrap();
        assert_eq!(given["broker.id"], "2");
        assert!(!given.contains_key("x"));
        assert_eq!(port(&given), Some(9094));
        assert_eq!(number_in("config/server-2.properties"), Some(2));
        assert_eq!(number_in("config/server.properties"), None);
    }
}
