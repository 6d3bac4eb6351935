//! Builds the `clients` section of a scenario.

use wire::sorted::SortedSet;

use super::{program, server};
use crate::diagnostic::Diagnostic;
use crate::format::CLIENT_KINDS;
use crate::format::names::{Names, RESERVED};
use crate::format::settings::{ConfigScope, check_client_config, settings};
use crate::format::values::{parse_partition, strings};
use crate::format::verbs::command;
use crate::format::{http, mirror, placement, record_schemas, security};
use crate::syntax::read;
use crate::syntax::tree::Tree;
use crate::{Attack, Client, ClientKind, Cluster, Commit, Duration, StartPosition, units};

pub(super) fn clients(root: &Tree, clusters: &[Cluster]) -> Result<Vec<Client>, Diagnostic> {
    let mut clients = Vec::new();
    let mut processes = SortedSet::new();
    for entry in root.field("clients").map_or(&[][..], Tree::entries) {
        if RESERVED.contains(&entry.key.as_str())
            || clusters.iter().flat_map(|c| &c.nodes).any(|n| n.name == entry.key)
            || entry.key.is_empty()
        {
            return Err(entry.key_error(format!(
                "\"{}\" cannot be a client's name: it is empty, reserved, or the name of a node",
                entry.key
            )));
        }
        if clusters.iter().any(|cluster| cluster.name == entry.key) {
            let text = format!("\"{}\" cannot be a client's name: it is the name of a cluster", entry.key);
            return Err(entry.key_error(text));
        }
        let kinds = entry.value.entries();
        let [kind] = kinds else {
            return Err(entry.value.error(format!(
                "found {} kinds of client, expected exactly one of {}",
                kinds.len(),
                CLIENT_KINDS.join(", ")
            )));
        };
        let client = client(&entry.key, &kind.key, &kind.value, clusters)?;
        check_program_cluster(&client, &clients, &kind.value)?;
        for process in client.processes() {
            if let Some(process) = processes.replace(process) {
                let text = format!("two clients have a process named \"{process}\"");
                return Err(entry
                    .key_error(text)
                    .help("the instances of a client are called NAME.1, NAME.2, …"));
            }
        }
        clients.push(client);
    }
    http::resolve_urls(root, &mut clients)?;
    http::check_deliveries(root, &clients)?;
    crate::format::poison::check_messages(root, &clients)?;
    crate::format::dependencies::check(root, &clients, clusters)?;
    Ok(clients)
}

/// The checkers of programs follow records from one program to the next, within one cluster.
fn check_program_cluster(client: &Client, earlier: &[Client], tree: &Tree) -> Result<(), Diagnostic> {
    let is_program = |client: &Client| matches!(client.kind, ClientKind::Program(_));
    if !is_program(client) {
        return Ok(());
    }

    match earlier.iter().find(|other| is_program(other) && other.clusters != client.clusters) {
        Some(other) => {
            let text = format!("{} uses another cluster than {}", client.name, other.name);
            Err(Diagnostic::new(tree.field("cluster").unwrap_or(tree).span.clone(), text)
                .help("all programs and functions of a scenario must use the same cluster"))
        }
        None => Ok(()),
    }
}

fn client(name: &str, kind: &str, tree: &Tree, clusters: &[Cluster]) -> Result<Client, Diagnostic> {
    let words = match kind {
        "admin" => command::tool_words(tree.required("command")?)?,
        _ => Vec::new(),
    };
    let mirror = (kind == "mirror").then(|| mirror::parse(tree, clusters)).transpose()?;
    let used = match &mirror {
        Some(mirror) => mirror.clusters(),
        None => vec![placement::client_cluster(clusters, name, tree, &words)?.id],
    };
    let cluster = &clusters[used[0].index()];
    let text = |key: &str| tree.field(key).and_then(Tree::text).map(str::to_owned);
    let processing = tree.optional("processing", read::duration)?.unwrap_or(Duration(0));
    if let Some(rate) = tree.field("rate")
        && rate.text().and_then(units::rate) == Some(0.0)
    {
        return Err(rate
            .error("a client with a rate of 0 sends nothing, expected a rate such as \"100/s\"")
            .help("to start a client later, use \"start\": \"later\" and a step that starts it"));
    }
    let scope = match kind {
        "consumer" => client::config::ClientKind::Consumer,
        "admin" => client::config::ClientKind::Admin,
        _ => client::config::ClientKind::Producer,
    };
    let scope =
        if kind == "transactional" { ConfigScope::ProducerAndConsumer } else { ConfigScope::Client(scope) };
    let config = settings(tree.field("config"), scope, crate::Implementation::Core)?;
    let kind = match kind {
        "producer" => ClientKind::Producer {
            topic: read::string(tree.required("topic")?)?,
            rate: tree.optional("rate", read::rate)?.unwrap_or(ClientKind::DEFAULT_RATE),
            count: tree.optional("count", read::integer)?,
            keys: tree.optional("keys", read::integer)?.unwrap_or(0),
            size: tree
                .optional("size", read::size)?
                .map_or(ClientKind::DEFAULT_SIZE, |s| s.min(u64::from(u32::MAX)) as u32),
            template: crate::format::templates::parse(name, tree)?,
            partition: tree.optional("partition", read::integer)?,
        },
        "consumer" => consumer(tree, processing)?,
        "transactional" => ClientKind::Transactional {
            from: read::string(tree.required("from")?)?,
            to: read::string(tree.required("to")?)?,
            group: read::protocol_string(tree.required("group")?)?,
            transaction_size: tree.optional("transaction_size", read::integer)?.unwrap_or(1),
            abort_every: tree.optional("abort_every", read::integer)?.unwrap_or(0),
            processing,
        },
        "mirror" => ClientKind::Mirror(Box::new(mirror.expect("the mirror was parsed above"))),
        "http_client" => ClientKind::Program(Box::new(http::client(name, tree)?)),
        "schema_registry" => ClientKind::Program(Box::new(record_schemas::registry(name, tree)?)),
        "http_stub" => ClientKind::Program(Box::new(http::stub(tree)?)),
        "hostile" => hostile(tree, cluster)?,
        "postgres" => ClientKind::Program(Box::new(server::postgres(name, tree)?)),
        "redis" => ClientKind::Program(Box::new(server::redis(name, tree)?)),
        "function" => ClientKind::Program(Box::new(program::with_command(tree, Vec::new())?)),
        "program" => ClientKind::Program(Box::new(program::program(tree)?)),
        _ => {
            let line = tree.required("command")?;
            ClientKind::Admin {
                every: read::duration_range(tree.required("every")?)?,
                command: read::string(line)?,
                words: command::client_words(line, cluster)?,
            }
        }
    };
    let client = Client {
        name: name.to_owned(),
        config,
        starts_later: text("start").as_deref() == Some("later"),
        restart: tree
            .optional("restart", restart_delay)?
            .or(tree.field("liveness").map(|_| crate::format::liveness::DEFAULT_RESTART)),
        instances: tree.optional("instances", read::integer)?.unwrap_or(1),
        rack: tree.optional("rack", read::protocol_string)?,
        clusters: used,
        location: tree.optional("location", |name| Ok(placement::cluster_named(clusters, name)?.id))?,
        login: match &kind {
            // These keys of a server are not Kafka's.
            ClientKind::Program(program) if program.server.is_some() => None,
            _ => security::user_login(tree, &security::all_users(clusters.iter()))?,
        },
        poison: crate::format::poison::parse(tree)?,
        kind,
    };
    check_client_config(tree, &client)?;
    Ok(client)
}

/// Parses `restart`. Without a delay, a process that fails at once would keep time from passing.
pub(super) fn restart_delay(tree: &Tree) -> Result<Duration, Diagnostic> {
    let delay = read::duration(tree)?;
    if delay < Duration(10_000_000) {
        return Err(tree.error(format!("found a delay of {delay}, expected at least 10ms")));
    }
    Ok(delay)
}

fn hostile(tree: &Tree, cluster: &Cluster) -> Result<ClientKind, Diagnostic> {
    let mut targets = Vec::new();
    for target in tree.field("targets").map_or(&[][..], Tree::one_or_many) {
        let name = read::text(target)?;
        let nodes = cluster.nodes.iter().filter(|n| match name {
            "brokers" => n.broker,
            "controllers" => n.controller,
            name => n.name == name,
        });
        let before = targets.len();
        targets.extend(nodes.map(|n| n.name.clone()));
        if targets.len() == before {
            let known: Vec<&str> = cluster.nodes.iter().map(|n| n.name.as_str()).collect();
            let diagnostic = target.error(format!("there is no node \"{name}\""));
            return Err(diagnostic.suggest(name, &known));
        }
    }
    if targets.is_empty() {
        targets = cluster.nodes.iter().filter(|n| n.broker).map(|n| n.name.clone()).collect();
    }
    let attack = |t: &Tree| Attack::ALL.iter().copied().find(|attack| Some(attack.word()) == t.text());
    let sends = tree.field("sends").map_or(&[][..], Tree::one_or_many);
    Ok(ClientKind::Hostile {
        rate: tree.optional("rate", read::rate)?.unwrap_or(20.0),
        count: tree.optional("count", read::integer)?,
        targets,
        sends: sends.iter().filter_map(attack).collect(),
    })
}

fn consumer(tree: &Tree, processing: Duration) -> Result<ClientKind, Diagnostic> {
    let mut partitions = Vec::new();
    for p in tree.field("partitions").map_or(&[][..], Tree::one_or_many) {
        partitions.push(parse_partition(read::text(p)?, &p.span)?);
    }
    let topics = strings(tree.field("topics"));
    if topics.is_empty() == partitions.is_empty() {
        return Err(tree.error_at_start("a consumer needs either topics and group, or partitions"));
    }
    if !topics.is_empty() && tree.field("group").is_none() {
        return Err(tree
            .error_at_start("a consumer with topics needs a group")
            .help("or give it partitions such as \"purchases-0\""));
    }
    let from = match tree.field("from") {
        None => StartPosition::Reset,
        Some(from) if partitions.is_empty() => {
            return Err(from
                .error("\"from\" can only be used with partitions: a group starts at its committed offsets")
                .help("for a new group, set auto.offset.reset in config"));
        }
        Some(from) => match from.text() {
            Some("beginning") => StartPosition::Beginning,
            Some(_) => StartPosition::End,
            None => StartPosition::Offsets(
                from.entries()
                    .iter()
                    .map(|e| Ok((parse_partition(&e.key, &e.key_span)?, read::integer(&e.value)?)))
                    .collect::<Result<_, Diagnostic>>()?,
            ),
        },
    };
    let commit = match tree.field("commit").and_then(Tree::text) {
        Some("before") => Commit::Before,
        Some("after") => Commit::After,
        Some("none") => Commit::None,
        _ => Commit::Auto,
    };
    let group = tree.optional("group", read::protocol_string)?;
    Ok(ClientKind::Consumer { topics, group, partitions, from, processing, commit })
}

/// Checks the names of the topics that clients refer to.
pub(super) fn check_topic_references(root: &Tree, names: &mut Names<'_>) -> Result<(), Diagnostic> {
    for entry in root.field("clients").map_or(&[][..], Tree::entries) {
        for kind in entry.value.entries() {
            let named = |key: &str| kind.value.field(key).map_or(&[][..], Tree::one_or_many);
            // `from` is a start position for a consumer, but a topic for a transactional client.
            let from = if kind.key == "transactional" { named("from") } else { &[] };
            for tree in named("topic").iter().chain(named("topics")).chain(from).chain(named("to")) {
                names.check_topic(read::text(tree)?, &tree.span)?;
            }
            if let Some(delivery) = kind.value.field("delivery") {
                super::delivery::check_topic_references(delivery, names)?;
            }
            for tree in named("partitions") {
                let (topic, _) = parse_partition(read::text(tree)?, &tree.span)?;
                names.check_topic(&topic, &tree.span)?;
            }
        }
    }
    Ok(())
}
