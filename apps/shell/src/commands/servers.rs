//! Servers that run directly on the lab host: `kafka-server-start`, `kafka-server-stop` and `kafka-storage`.
//!
//! The first start creates the cluster, with that broker and a controller that copies its settings. A cluster cannot
//! gain nodes later, so it has room for the ids 0 to 4, for the two after the first broker's, and for those in the
//! properties files beside the first broker's.

use std::sync::Arc;

use scenario::BROKER_PORT;
use serde_json::{Map, Value, json};
use wire::properties;

use super::call::{Call, Outcome};
use super::lifecycle;
use crate::cluster::containers::Kind;
use crate::cluster::lab::{Lab, ServerFile, Setup};
use crate::cluster::settings::Settings;
use crate::cluster::step::SessionStep;
use crate::date::format_time;
use crate::failure::{Failure, refusal};
use crate::files::{HOME, absolute};
use crate::host::Host;
use crate::host::plan::Plan;
use crate::host::task::Body;
use crate::options::Spec;

/// Broker IDs below this are provisioned as spares, so that more servers can be started later.
const SPARE_BROKERS: i32 = 5;
const MAX_BROKERS: usize = 12;

/// The longest wait of `kafka-server-stop`, in nanoseconds. A controlled shutdown gives up after five minutes.
const STOP_TIMEOUT: u64 = 330_000_000_000;

/// A properties file that `kafka-server-start` has read.
struct ServerConfig<'a> {
    /// The path as typed.
    argument: &'a str,
    path: String,
    id: i32,
    settings: Settings,
}

impl ServerConfig<'_> {
    fn file_name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

/// `kafka-server-start [-daemon] FILE [--override KEY=VALUE]…`
pub fn start(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let args = Spec::new("kafka-server-start", "-daemon --override=").parse(&call.words[1..])?;
    let [argument] = args.operands[..] else {
        return Err(
            "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*".into()
        );
    };
    if call.script.env.container.is_some() {
        return Err(refusal("kafka-server-start: a second server in a container"));
    }
    let mut overrides = Vec::new();
    for pair in args.values("--override") {
        let (name, value) =
            pair.split_once('=').ok_or_else(|| args.invalid("--override", pair, "NAME=VALUE"))?;
        overrides.push((name.to_owned(), value.to_owned()));
    }
    let config = read_config(call, argument, overrides)?;
    if call.host.lab.as_ref().is_some_and(Lab::is_blank) {
        call.host.discard_cluster();
    }
    let imported = imported_node(&call.host.setup, &config);
    if imported.is_none() && config.settings.value("process.roles") == Some("controller") {
        call.note(
            "this file is not used: the lab has a controller of its own, which starts with the first broker",
        );
        return Ok(Outcome::Ended(0));
    }
    let node = match (imported, &call.host.lab) {
        (Some(node), _) => start_imported(call, node, &config)?,
        (None, Some(lab)) if !lab.servers.is_empty() || !lab.is_unused() => start_further(call, &config)?,
        (None, _) => start_first(call, &config)?,
    };
    announce(call, &node, &config)?;
    Ok(if args.has("-daemon") { Outcome::Ended(0) } else { Outcome::Runs(Body::Server(node)) })
}

fn read_config<'a>(
    call: &mut Call<'_>,
    argument: &'a str,
    overrides: Vec<(String, String)>,
) -> Result<ServerConfig<'a>, Failure> {
    let path = absolute(&call.script.env.cwd, argument);
    let file_name = path.rsplit('/').next().unwrap_or_default();
    // Older releases kept the KRaft files in `config/kraft`, and imported files are in `config` wherever they were.
    let mut places = vec![path.clone(), path.replace("/kraft/", "/")];
    if call.host.setup.aliases.iter().any(|alias| alias.file_name() == Some(file_name)) {
        places.push(format!("{HOME}/config/{file_name}"));
    }
    let text = places.iter().find_map(|place| call.host.files.text(place));
    let text = text.or_else(|| create_assumed_file(call, &path));
    let text =
        text.ok_or_else(|| format!("java.nio.file.NoSuchFileException: {argument}\n  = help: ls config"))?;
    let given = properties::load_text(&text).map_err(|error| format!("{argument}: {error}"))?;
    let settings = Settings::new(given.into_iter().chain(overrides));
    let id = settings.id().unwrap_or("0");
    let id = id
        .parse()
        .ok()
        .filter(|id| (0..i32::MAX - 2).contains(id))
        .ok_or_else(|| format!("{argument}: found the id \"{id}\", expected a number from 0"))?;
    Ok(ServerConfig { argument, path, id, settings })
}

/// Returns the last number in a file name, such as 2 for `server-2.properties`.
fn number_in(path: &str) -> Option<i32> {
    let name = path.rsplit('/').next()?;
    name.split(|c: char| !c.is_ascii_digit()).rfind(|part| !part.is_empty())?.parse().ok()
}

/// Returns the text of a file such as `server1.properties` that a lab sheet assumes to exist, and the broker ID,
/// which is taken from its name.
pub fn assumed_file(host: &Host, path: &str) -> Option<(String, i32)> {
    let id = number_in(path).filter(|_| path.ends_with(".properties"))?;
    let original = host.files.text(&format!("{HOME}/config/server.properties"))?;
    Some((format!("{original}broker.id={id}\nlog.dirs=/tmp/kafka-logs-{id}\n"), id))
}

fn create_assumed_file(call: &mut Call<'_>, path: &str) -> Option<Arc<String>> {
    let (folder, file) = path.rsplit_once('/')?;
    let (text, id) = assumed_file(call.host, path)?;
    call.host.files.create_dir_all(folder);
    call.host.files.write(path, &text, false).ok()?;
    call.note(&format!(
        "{file} comes with the lab sheet; created it as a copy of server.properties with broker.id={id}"
    ));
    Some(text.into())
}

/// Returns the node that was imported from this file, unless the file has another id by now.
fn imported_node(setup: &Setup, config: &ServerConfig<'_>) -> Option<String> {
    let has_id =
        |node: &String| setup.project.settings.get(node).is_none_or(|old| old.id() == config.settings.id());
    let mut aliases = setup.aliases.iter().filter(|alias| alias.file_name() == Some(config.file_name()));
    aliases.find(|alias| has_id(&alias.node)).map(|alias| alias.node.clone())
}

/// Starts an imported node. If it is the first, the other imported nodes wait for their own command.
fn start_imported(call: &mut Call<'_>, node: String, config: &ServerConfig<'_>) -> Result<String, Failure> {
    if call.host.lab.is_none() {
        let mut lab = Lab::start(&call.host.setup, call.host.is_filmed)?;
        let others = lab.aliases().iter().map(|alias| alias.node.clone()).filter(|other| *other != node);
        lab.hold_back(&others.collect::<Vec<_>>())?;
        call.host.lab = Some(lab);
    }
    let lab = call.host.lab()?;
    if !lab.is_down(&node) {
        if lab.servers.contains_key(&node) {
            return Err(format!("{}: {node} is already running", config.argument).into());
        }
        // It has started with the cluster, from the file as it was imported.
        if lab.started_with.get(&node) == Some(&config.settings) {
            return Ok(node);
        }
        lab.play(SessionStep::Kill(node.clone()))?;
    }
    restart(call, &node, config)?;
    Ok(node)
}

/// Starts a cluster with one running broker and several spares.
fn start_first(call: &mut Call<'_>, config: &ServerConfig<'_>) -> Result<String, Failure> {
    check_listeners(config)?;
    let (changes, notes) = config.settings.changes_since(&Settings::default())?;
    let own: Map<_, _> = changes.set.into_iter().map(|(name, value)| (name, Value::from(value))).collect();
    let ids = provisioned_ids(call.host, config);
    let node =
        |id: &i32| (id.to_string(), if *id == config.id { json!({ "config": own }) } else { json!({}) });
    let controller = (101..).find(|id| !ids.contains(id)).unwrap_or(101);
    let document = json!({
        "title": "A session on the lab host",
        "cluster": {
            "brokers": ids.iter().map(node).collect::<Map<_, _>>(),
            "controllers": { controller.to_string(): { "config": own } },
            "config": { "auto.create.topics.enable": true },
        },
    });
    let mut lab = Lab::start(&Setup::new(document, call.host.setup.seed), call.host.is_filmed)?;
    let (first, controller) = (format!("broker-{}", config.id), format!("controller-{controller}"));
    let spare = ids.iter().filter(|id| **id != config.id).map(|id| format!("broker-{id}"));
    lab.hold_back(&spare.collect::<Vec<_>>())?;
    lab.containers
        .iter_mut()
        .filter(|c| c.process == controller)
        .for_each(|c| c.kind = Kind::AddedController);
    lab.started_with.extend([first.clone(), controller].map(|node| (node, config.settings.clone())));
    call.host.discard_cluster();
    call.host.lab = Some(lab);
    notes.iter().for_each(|note| call.note(note));
    Ok(first)
}

/// Returns the ids that servers can have: the usual ones, those after the first, and those of the files beside its own.
fn provisioned_ids(host: &Host, config: &ServerConfig<'_>) -> Vec<i32> {
    let folder = config.path.rsplit_once('/').map_or("", |(folder, _)| folder);
    let id_in = |name: String| {
        let text = host.files.text(&format!("{folder}/{name}"))?;
        let settings = Settings::new(properties::load_text(&text).ok()?);
        settings.id().filter(|_| settings.value("process.roles") != Some("controller"))?.parse().ok()
    };
    let siblings = host.files.list(folder).into_iter().filter(|name| name.ends_with(".properties"));
    let mut ids = Vec::new();
    for id in (config.id..config.id + 3).chain(0..SPARE_BROKERS).chain(siblings.filter_map(id_in)) {
        if id >= 0 && !ids.contains(&id) && ids.len() < MAX_BROKERS {
            ids.push(id);
        }
    }
    ids.sort_unstable();
    ids
}

/// Starts a server in the existing cluster. If a copy still has the ID of its original, the number in its name
/// is used.
fn start_further(call: &mut Call<'_>, config: &ServerConfig<'_>) -> Result<String, Failure> {
    check_listeners(config)?;
    let (lab, argument, id) = (&*call.host.lab()?, config.argument, config.id);
    let broker = |id: i32| lab.nodes().into_iter().find(|n| n.broker && n.id == id).map(|n| n.name.clone());
    let has_same_id =
        |node: &String| lab.started_with.get(node).is_some_and(|old| old.id() == config.settings.id());
    let previous = lab.servers.iter().find(|(node, file)| file.path == config.path && has_same_id(node));
    let previous = previous.map(|(node, _)| node.clone());
    let is_free = |node: &String| lab.is_down(node);
    if let Some(node) = previous.clone().or_else(|| broker(id)).filter(is_free) {
        restart(call, &node, config)?;
        return Ok(node);
    }
    if lab.servers.is_empty() {
        let help = "remove this cluster with `docker compose down`, then start a new one from the file";
        return Err(format!(
            "{argument}: broker {id} is already running, or is not part of this cluster\n  = help: {help}"
        )
        .into());
    }
    let suggested = number_in(argument).and_then(broker).filter(|node| previous.is_none() && is_free(node));
    let Some(node) = suggested.filter(|_| broker(id).is_some()) else {
        let free = lab.nodes().into_iter().filter(|node| node.broker && lab.spare.contains(&node.name));
        let free: Vec<String> = free.map(|node| node.id.to_string()).collect();
        let problem = match broker(id) {
            Some(_) => format!("broker {id} is already running").into(),
            None => Failure::refused(format!("broker {id} is not supported in this cluster")),
        };
        return Err(problem.at(argument).with_help(&format!("the free ids are: {}", free.join(", "))));
    };
    call.note(&format!(
        "{argument} has the id of a running server; starting {node} instead, as the file name suggests"
    ));
    restart(call, &node, config)?;
    Ok(node)
}

fn check_listeners(config: &ServerConfig<'_>) -> Result<(), Failure> {
    match config.settings.has_secure_listener() {
        true => Err(Failure::refused(format!(
            "{}: listeners with TLS or SASL are not supported in this shell\n  = help: use a scenario with \"security\"",
            config.argument
        ))),
        false => Ok(()),
    }
}

/// Starts a node that is down. An added controller that had the same settings gets the new ones too, since some
/// of them, such as `num.partitions`, take effect there.
fn restart(call: &mut Call<'_>, node: &str, config: &ServerConfig<'_>) -> Result<(), Failure> {
    let lab = call.host.lab()?;
    let before = lab.started_with.get(node).cloned().filter(|before| *before != config.settings);
    let notes = lab.start_with(node, &config.settings)?;
    let follows = |name: &&String| {
        lab.is_added(name) && before.is_some() && lab.started_with.get(*name) == before.as_ref()
    };
    let controllers: Vec<String> =
        lab.nodes().into_iter().map(|node| &node.name).filter(follows).cloned().collect();
    for controller in controllers {
        if !lab.is_down(&controller) {
            lab.play(SessionStep::Stop(controller.clone(), true))?;
        }
        lab.start_with(&controller, &config.settings)?;
    }
    notes.iter().for_each(|note| call.note(note));
    Ok(())
}

/// Registers a server's file and port, and prints Kafka's line once the controller has unfenced it.
fn announce(call: &mut Call<'_>, node: &str, config: &ServerConfig<'_>) -> Result<(), Failure> {
    let dirs = config.settings.log_dirs().unwrap_or(vec!["/tmp/kafka-logs"]);
    let log_dirs = dirs.iter().map(|dir| absolute(&call.script.env.cwd, dir)).collect();
    let lab = call.host.lab()?;
    let file = ServerFile { argument: config.argument.to_owned(), path: config.path.clone(), log_dirs };
    lab.servers.insert(node.to_owned(), file);
    let is_broker = lab.brokers().contains(&node);
    let mut ports = config.settings.client_ports();
    if ports.is_empty() && is_broker {
        ports.push(BROKER_PORT);
    }
    lab.ports.retain(|_, known| known != node);
    let mut notes = Vec::new();
    for wanted in ports {
        let is_free = |port: &u16| lab.ports.get(port).is_none_or(|owner| owner == node);
        let Some(port) = (wanted..u16::MAX).find(is_free) else { continue };
        lab.ports.insert(port, node.to_owned());
        notes.extend(
            (port != wanted)
                .then(|| format!("port {wanted} belongs to another server; {node} listens on {port}")),
        );
    }
    if dirs.len() > 1 && lab.aliases().is_empty() {
        notes.push("several log.dirs are not supported for this server: it uses only the first".to_owned());
    }
    let is_ready = !is_broker || lab.await_ready(node);
    if lab.is_down(node) {
        return Err(format!("{node} has exited during its start; see `docker logs {node}`").into());
    }
    let id = lab.nodes().iter().find(|known| known.name == node).map_or(config.id, |known| known.id);
    let time = format_time(lab.wall_ms(), "%F %T");
    notes.extend((!is_ready).then(|| format!("{node} is waiting for a majority of the controllers")));
    notes.iter().for_each(|note| call.note(note));
    if is_ready {
        let text =
            format!("[KafkaRaftServer nodeId={id}] Kafka Server started (kafka.server.KafkaRaftServer)");
        call.host.write(&call.io.out, &format!("[{time},000] INFO {text}\n"));
    }
    Ok(())
}

/// `kafka-server-stop [--node-id=ID] [--process-role=ROLE]`: stops the servers on the lab host, or the one in
/// the current container.
pub fn stop(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    let args = Spec::new("kafka-server-stop", "--node-id= --process-role=").parse(&call.words[1..])?;
    let id = args.parsed::<i32>("--node-id", "a node id")?;
    let role = args.value("--process-role").filter(|_| id.is_none());
    if let Some(file) = args.operands.first() {
        call.note(&format!("as in Kafka, {file} is ignored and all servers stop; --node-id=ID stops one"));
    }
    let (mut brokers, mut controllers) = (Vec::new(), Vec::new());
    if let Some(lab) = &call.host.lab {
        for node in lab.nodes() {
            let is_here = match &call.script.env.container {
                Some(container) => *container == node.name,
                None => node.broker || lab.servers.contains_key(&node.name),
            };
            let own_role = if node.broker { "broker" } else { "controller" };
            let roles = lab.started_with.get(&node.name).and_then(|all| all.value("process.roles"));
            let is_selected = id.is_none_or(|id| id == node.id)
                && role.is_none_or(|role| role == roles.unwrap_or(own_role));
            if is_here && is_selected && !lab.is_down(&node.name) {
                (if node.controller { &mut controllers } else { &mut brokers }).push(node.name.clone());
            }
        }
    }
    if brokers.is_empty() && controllers.is_empty() {
        call.host.write(&call.io.out, "No kafka server to stop\n");
        return Ok(Outcome::Ended(1));
    }
    // Brokers need a controller for a controlled shutdown.
    let mut plan = Plan::default();
    plan.terminate(&brokers, STOP_TIMEOUT);
    plan.terminate(&controllers, STOP_TIMEOUT);
    Ok(lifecycle::run(call.host, call.io, plan))
}

/// `kafka-storage random-uuid` and `format`. The lab formats a disk itself when it is new or emptied.
pub fn storage(call: &mut Call<'_>) -> Result<Outcome, Failure> {
    const FORMAT: &str = "-t|--cluster-id= -c|--config= -g|--ignore-formatted -s|--standalone \
                          -N|--no-initial-controllers -I|--initial-controllers=";
    match call.argument() {
        "random-uuid" => {
            Spec::new("kafka-storage random-uuid", "").parse(&call.words[2..])?.no_operands()?;
            // Derived from the seed, and different on each call.
            let seed = call.host.setup.seed ^ u64::from(call.host.next_id()) << 32;
            call.host.write(&call.io.out, &format!("{}\n", sim::build::cluster_id(seed).to_text()));
        }
        "format" => {
            let args = Spec::new("kafka-storage format", FORMAT).parse(&call.words[2..])?;
            args.no_operands()?;
            if !args.has("-t") || !args.has("-c") {
                return Err("kafka-storage format: the options --cluster-id and --config are required".into());
            }
            call.note("the lab formats each new or emptied disk itself, with its own cluster id and quorum");
        }
        other => {
            let help = "the supported commands are random-uuid and format";
            return Err(refusal(&format!("kafka-storage: '{other}'")).with_help(help));
        }
    }
    Ok(Outcome::Ended(0))
}
