//! References to nodes, clients and hosts in a scenario file, and the names that are in scope.

use std::ops::Range;

use wire::sorted::{SortedMap, SortedSet};
use world::intercept::Api;

use super::build::check_topic_name;
use super::condition::ClientClass;
use super::placement::cluster_named;
use super::roles::{self, Defined};
use super::values::parse_partition;
use super::verbs::send::Sender;
use crate::diagnostic::Diagnostic;
use crate::syntax::lines::LineIndex;
use crate::syntax::nearest::{nearest, suggestion};
use crate::syntax::read;
use crate::syntax::schema::{Object, ObjectId, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Client, Cluster, ClusterId, Implementation, Topic};

/// The host on which commands and the final reader run.
pub const LAB: &str = "lab";

/// The node, client or host that a step applies to. Topics and groups of named clusters keep their prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A node, a client, an instance, an alias defined with `as`, a cluster, `CLUSTER/brokers`,
    /// `CLUSTER/controllers`, or one of `brokers`, `controllers`, `lab` and `rest`.
    Name(String),
    /// The leader of a partition.
    LeaderOf(String, i32),
    /// The first replica, in assignment order, that is not the leader.
    FollowerOf(String, i32),
    /// The coordinator of a group or a transactional id.
    CoordinatorOf(String),
    /// The process that sent the first hit of the latest intercept with this name.
    SenderOf(String),
    /// The node or program to which that request went.
    ReceiverOf(String),
    /// The active controller.
    ActiveController,
    /// The active controller of a named cluster.
    ActiveControllerOf(String),
    /// The nodes in a rack. With the prefix of a cluster, only those of that cluster.
    Rack(String),
    /// The connections with this `client.id`, of a process that is not part of the scenario.
    OutsideClient(String),
}

/// Marks a name as a `client.id`, where it would otherwise be a node, an alias or a reserved word.
const CLIENT_PREFIX: &str = "client:";

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Target::Name(name) | Target::OutsideClient(name) => f.write_str(name),
            Target::LeaderOf(t, p) => write!(f, "the leader of {t}-{p}"),
            Target::FollowerOf(t, p) => write!(f, "a follower of {t}-{p}"),
            Target::CoordinatorOf(g) => write!(f, "the coordinator of {g}"),
            Target::SenderOf(intercept) => write!(f, "the sender of {intercept}"),
            Target::ReceiverOf(intercept) => write!(f, "the receiver of {intercept}"),
            Target::Rack(rack) => write!(f, "rack {rack}"),
            Target::ActiveController => f.write_str("the active controller"),
            Target::ActiveControllerOf(cluster) => write!(f, "the active controller of {cluster}"),
        }
    }
}

const REF: Object = Object {
    id: ObjectId::NodeReference,
    name: "a node reference",
    doc: "A node reference selects a node by its role, or all nodes of a rack. Highwater looks up the role \
          when the step starts.",
    fields: &[
        opt("leader_of", Schema::Text, "The leader of a partition, such as `orders-0`."),
        opt(
            "follower_of",
            Schema::Text,
            "A follower of a partition: the first replica in its assignment that is not the leader. For \
             `__cluster_metadata-0`, it is the first running controller that is not the active one.",
        ),
        opt("coordinator_of", Schema::Text, "The coordinator of a consumer group or a transactional id."),
        opt(
            "receiver_of",
            Schema::Text,
            "The node or program that received the first request on which an intercept acted. Give the name \
             from the intercept's `as`. If there was no such request, the step does nothing.",
        ),
        opt("sender_of", Schema::Text, "Like `receiver_of`, but the instance or node that sent the request."),
        opt(
            "controller",
            Schema::Text,
            "The active controller. Write `\"active\"`, or with `clusters` the name of a cluster.",
        ),
        opt(
            "rack",
            Schema::Text,
            "All nodes in this rack. In a network fault, the consumers of the rack are included. \
             `\"dc1/a\"` means the rack `a` of the cluster `dc1`.",
        ),
    ],
};

/// Schema of a reference to a node by its role.
pub(crate) const REFERENCE: Schema = Schema::Object(&REF);
pub(crate) const TARGET: Schema = Schema::Either(
    &[Schema::NameOrId, REFERENCE],
    "a node or client name, a node's id, or a reference such as { \"leader_of\": \"purchases-0\" }",
);

pub(crate) const TARGETS: Schema = Schema::Either(
    &[Schema::NameOrId, REFERENCE, Schema::List(&TARGET)],
    "a node or client name, a node's id, a list of them, or a reference such as { \"leader_of\": \"purchases-0\" }",
);

pub(crate) const SIDE: Schema = TARGETS;

/// Names that a process of the scenario cannot have.
pub const RESERVED: [&str; 9] =
    ["brokers", "controllers", LAB, "rest", "all", "everything", "none", "topic-maker", "final-reader"];

/// Shows of which kind the sender and the receiver of an intercept's requests are.
#[derive(Clone, Copy)]
pub(crate) struct InterceptRoute {
    pub api: Api,
    pub is_between_nodes: bool,
}

/// The names in scope while the steps are parsed.
pub(crate) struct Names<'a> {
    /// The named clusters. It is empty for the short form.
    pub clusters: Vec<Cluster>,
    pub implementation: Implementation,
    pub nodes: Vec<String>,
    pub brokers: Vec<String>,
    /// The brokers that are also controllers.
    pub combined_nodes: Vec<String>,
    /// The racks of all nodes, with and without the prefix of their cluster.
    pub racks: SortedSet<String>,
    /// The clusters in whose data centre a client is located.
    pub locations: Vec<ClusterId>,
    pub clients: Vec<String>,
    /// The clients and instances that are programs.
    pub programs: Vec<String>,
    /// The programs whose delivery has inputs, without their instances.
    pub services: Vec<String>,
    /// What can be measured of each client and instance.
    pub client_classes: SortedMap<String, ClientClass>,
    pub senders: Vec<Sender>,
    /// The `client.id`s that have connected, if the cluster has outside clients. Others may connect later.
    pub outside_clients: Option<SortedSet<String>>,
    /// The declared topics of all clusters, without prefix.
    pub topics: Vec<String>,
    /// The same names for lookups, since the clients of a real cluster refer to thousands.
    sorted_topics: SortedSet<String>,
    /// The consumer groups of the clients, without prefix.
    pub groups: Vec<String>,
    /// The users of all clusters that have `security`.
    pub users: Vec<String>,
    pub aliases: SortedSet<String>,
    /// The aliases that stand for nodes only.
    node_aliases: SortedSet<String>,
    pub background: SortedSet<String>,
    pub snapshots: SortedSet<String>,
    pub intercepts: SortedSet<String>,
    /// Has only those intercepts whose steps are in the same text.
    pub intercept_routes: SortedMap<String, InterceptRoute>,
    /// Log directories of each node.
    pub log_dirs: Vec<(String, Vec<String>)>,
    lines: LineIndex,
    pub variants: &'a [String],
    pub warnings: Vec<String>,
}

impl<'a> Names<'a> {
    /// Creates the scope for the first step of the file `text`.
    pub(crate) fn new<'s>(
        clusters: impl Iterator<Item = &'s Cluster> + Clone,
        topics: impl Iterator<Item = &'s Topic>,
        clients: &[Client],
        text: &str,
        variants: &'a [String],
    ) -> Names<'a> {
        let nodes =
            || clusters.clone().flat_map(|cluster| cluster.nodes.iter().map(move |node| (cluster, node)));
        let topics: Vec<String> = topics.map(|topic| topic.name.clone()).collect();
        Names {
            implementation: clusters.clone().next().expect("a scenario has a cluster").implementation,
            clusters: clusters.clone().filter(|cluster| !cluster.name.is_empty()).cloned().collect(),
            nodes: nodes().map(|(_, n)| n.name.clone()).collect(),
            brokers: nodes().filter(|(_, n)| n.broker).map(|(_, n)| n.name.clone()).collect(),
            combined_nodes: nodes()
                .filter(|(_, n)| n.broker && n.controller)
                .map(|(_, n)| n.name.clone())
                .collect(),
            racks: nodes()
                .filter_map(|(cluster, n)| {
                    cluster.rack_of(n).map(|rack| [rack.to_owned(), cluster.qualify(rack)])
                })
                .flatten()
                .collect(),
            clients: clients
                .iter()
                .flat_map(|c| std::iter::once(c.name.clone()).chain(c.processes()))
                .collect(),
            programs: clients
                .iter()
                .filter(|c| matches!(c.kind, crate::ClientKind::Program(_)))
                .flat_map(|c| std::iter::once(c.name.clone()).chain(c.processes()))
                .collect(),
            services: clients
                .iter()
                .filter(|client| {
                    let crate::ClientKind::Program(program) = &client.kind else { return false };
                    program.delivery.as_ref().is_some_and(|delivery| !delivery.from.is_empty())
                })
                .map(|client| client.name.clone())
                .collect(),
            client_classes: clients
                .iter()
                .flat_map(|client| {
                    let names = client.processes().into_iter().chain([client.name.clone()]);
                    names.map(|name| (name, ClientClass::of(&client.kind)))
                })
                .collect(),
            senders: Sender::all(clients),
            outside_clients: None,
            locations: clients.iter().filter_map(|client| client.location).collect(),
            sorted_topics: topics.iter().cloned().collect(),
            topics,
            groups: clients.iter().filter_map(group_of).collect(),
            users: super::security::all_users(clusters.clone()),
            aliases: SortedSet::new(),
            node_aliases: SortedSet::new(),
            background: SortedSet::new(),
            snapshots: SortedSet::new(),
            intercepts: SortedSet::new(),
            intercept_routes: SortedMap::default(),
            log_dirs: nodes().map(|(cluster, n)| (n.name.clone(), cluster.log_dirs(n))).collect(),
            lines: LineIndex::new(text),
            variants,
            warnings: Vec::new(),
        }
    }

    pub(crate) fn define_alias(&mut self, name: &str, is_of_nodes: bool) {
        self.aliases.insert(name.to_owned());
        self.node_aliases.retain(|alias| alias != name);
        if is_of_nodes {
            self.node_aliases.insert(name.to_owned());
        }
    }

    /// Returns true if a name stands for one or more nodes, and for nothing else.
    pub(crate) fn is_of_nodes(&self, name: &str) -> bool {
        let is_cluster = |name: &str| self.clusters.iter().any(|cluster| cluster.name == name);
        let local =
            name.split_once('/').filter(|(prefix, _)| is_cluster(prefix)).map_or(name, |(_, rest)| rest);
        matches!(local, "brokers" | "controllers")
            || is_cluster(name)
            || self.nodes.iter().any(|node| node == name)
            || self.node_aliases.contains(name)
    }

    pub(crate) fn selects_nodes(&self, target: &Target) -> bool {
        match target {
            Target::Name(name) => self.is_of_nodes(name),
            Target::SenderOf(name) => self.intercept_routes.get(name).is_some_and(|it| it.is_between_nodes),
            Target::ReceiverOf(name) => {
                self.intercept_routes.get(name).is_none_or(|it| it.api.kafka().is_some())
            }
            other => !matches!(other, Target::OutsideClient(_)),
        }
    }

    /// Checks a reference to a topic. An illegal name is an error. An undeclared name that resembles a
    /// declared one is only a warning, since a command may create the topic.
    pub(crate) fn check_topic(&mut self, topic: &str, span: &Range<usize>) -> Result<(), Diagnostic> {
        if self.sorted_topics.contains(topic) {
            return Ok(());
        }
        if let Err(message) = check_topic_name(topic) {
            let diagnostic = Diagnostic::new(span.clone(), message);
            let known: Vec<&str> = self.topics.iter().map(String::as_str).collect();
            return Err(diagnostic.suggest(topic.trim(), &known));
        }
        // A mirror creates `dc1.orders`.
        if self.clusters.iter().any(|cluster| topic.starts_with(&cluster.name)) {
            return Ok(());
        }
        if let Some(near) = nearest(topic, self.topics.iter().map(String::as_str)) {
            let warning = format!("the topic \"{topic}\" is not declared; did you mean \"{near}\"?");
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        Ok(())
    }

    /// Splits a topic, partition or group into its prefix, such as `dc1/`, and the rest. The prefix is required if there
    /// are several clusters, and empty for the short form.
    fn split<'n>(&self, name: &'n str, span: &Range<usize>) -> Result<(String, &'n str), Diagnostic> {
        let is_cluster = |prefix: &str| self.clusters.iter().any(|cluster| cluster.name == prefix);
        match (name.split_once('/').filter(|(prefix, _)| is_cluster(prefix)), &self.clusters[..]) {
            (Some((prefix, rest)), _) => Ok((format!("{prefix}/"), rest)),
            (None, []) => Ok((String::new(), name)),
            (None, [only]) => Ok((only.qualify(""), name)),
            (None, all) => {
                let rest = name.split_once('/').map_or(name, |(_, rest)| rest);
                let choices: Vec<String> =
                    all.iter().map(|cluster| format!("\"{}\"", cluster.qualify(rest))).collect();
                Err(Diagnostic::new(
                    span.clone(),
                    format!("\"{name}\" does not begin with the name of a cluster"),
                )
                .help(format!("write {}", choices.join(" or "))))
            }
        }
    }

    /// Returns a topic or a group with the prefix of its cluster.
    pub(crate) fn qualified(&self, name: &str, span: &Range<usize>) -> Result<String, Diagnostic> {
        self.split(name, span).map(|(prefix, rest)| prefix + rest)
    }

    /// Parses and checks a topic. The result has the prefix of its cluster.
    pub(crate) fn topic(&mut self, tree: &Tree) -> Result<String, Diagnostic> {
        let (prefix, topic) = self.split(read::text(tree)?, &tree.span)?;
        self.check_topic(topic, &tree.span)?;
        Ok(prefix + topic)
    }

    /// Parses and checks a partition. Its topic has the prefix of its cluster.
    pub(crate) fn partition(&mut self, tree: &Tree) -> Result<(String, i32), Diagnostic> {
        let (prefix, rest) = self.split(read::text(tree)?, &tree.span)?;
        let (topic, partition) = parse_partition(rest, &tree.span)?;
        self.check_topic(&topic, &tree.span)?;
        Ok((prefix + &topic, partition))
    }

    /// Parses the value that selects a quorum or its leader: the name of a cluster, or else `true` or `"active"`.
    pub(crate) fn quorum_cluster(
        &self,
        tree: &Tree,
        is_short_form: bool,
    ) -> Result<Option<String>, Diagnostic> {
        match &self.clusters[..] {
            [first, _, ..] if is_short_form => Err(tree
                .error("each cluster has its own quorum, expected the name of one")
                .help(format!("write \"{}\"", first.name))),
            _ if is_short_form => Ok(None),
            clusters => Ok(Some(cluster_named(clusters, tree)?.name.clone())),
        }
    }

    /// Warns of a network fault between clusters that no client can notice: their nodes never connect to each other.
    pub(crate) fn warn_if_unconnected(&mut self, a: &[Target], b: &[Target]) {
        let has_only_nodes = |target: &Target| {
            let is_named = |cluster: &&Cluster| matches!(target, Target::Name(name) if *name == cluster.name);
            self.clusters.iter().find(is_named).is_some_and(|cluster| !self.locations.contains(&cluster.id))
        };
        let ([one], [other]) = (a, b) else { return };
        if has_only_nodes(one) && has_only_nodes(other) {
            let warning = format!(
                "no client uses the links between {one} and {other}; give one a \"location\", or use \"rest\" as a side"
            );
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }

    pub(crate) fn check_not_a_cluster(&self, name: &str, tree: &Tree) -> Result<(), Diagnostic> {
        if self.clusters.iter().any(|cluster| cluster.name == name) {
            let text = format!("\"{name}\" is already the name of a cluster");
            return Err(tree.error(text).help("choose another name"));
        }
        Ok(())
    }

    /// Returns the line number of a byte offset.
    pub(crate) fn line(&self, offset: usize) -> usize {
        self.lines.line(offset)
    }
}

fn group_of(client: &Client) -> Option<String> {
    match &client.kind {
        crate::ClientKind::Consumer { group, .. } => group.clone(),
        crate::ClientKind::Transactional { group, .. } => Some(group.clone()),
        _ => None,
    }
}

pub(crate) fn target(tree: &Tree, names: &mut Names<'_>) -> Result<Target, Diagnostic> {
    if let Some(name) = tree.text() {
        return match check_name(name, tree, names) {
            Ok(()) => Ok(Target::Name(name.to_owned())),
            Err(_) if names.outside_clients.as_ref().is_some_and(|ids| ids.contains(name)) => {
                Ok(Target::OutsideClient(name.to_owned()))
            }
            Err(unknown) => Err(unknown),
        };
    }
    if let Some(id) = tree.integer() {
        return node_with_id(id, tree, names);
    }
    if let Some(end) = end_of_hit(tree, names)? {
        return Ok(end);
    }
    let [entry] = tree.entries() else {
        return Err(tree.error("a node reference has exactly one key").help(
            "one of leader_of, follower_of, coordinator_of, controller, rack, receiver_of, sender_of",
        ));
    };
    let text = read::text(&entry.value)?;
    Ok(match entry.key.as_str() {
        "leader_of" | "follower_of" => {
            let (topic, partition) = names.partition(&entry.value)?;
            if entry.key == "leader_of" {
                Target::LeaderOf(topic, partition)
            } else {
                Target::FollowerOf(topic, partition)
            }
        }
        "coordinator_of" => Target::CoordinatorOf(names.qualified(text, &entry.value.span)?),
        "rack" if names.racks.contains(text) => Target::Rack(text.to_owned()),
        "rack" => {
            let known: Vec<&str> = names.racks.iter().map(String::as_str).collect();
            let help = suggestion(text, &known).unwrap_or_else(|| "give nodes a \"rack\"".to_owned());
            let text = format!("no node is in the rack \"{text}\"");
            return Err(entry.value.error(text).help(help));
        }
        _ if names.clusters.is_empty() => {
            Schema::Words(&["active"]).check(&entry.value)?;
            Target::ActiveController
        }
        _ => names
            .quorum_cluster(&entry.value, text == "active")?
            .map_or(Target::ActiveController, Target::ActiveControllerOf),
    })
}

/// Parses a reference to an intercept of an earlier step.
pub(crate) fn intercept_name(tree: &Tree, names: &Names<'_>) -> Result<String, Diagnostic> {
    let name = read::string(tree)?;
    if names.intercepts.contains(&name) {
        return Ok(name);
    }
    let known: Vec<&str> = names.intercepts.iter().map(String::as_str).collect();
    let help = suggestion(&name, &known)
        .unwrap_or_else(|| format!("add \"as\": \"{name}\" to the step with \"intercept\""));
    Err(tree.error(format!("no earlier step has an intercept \"{name}\"")).help(help))
}

/// Parses `sender_of` or `receiver_of`. Returns `None` for anything else.
pub(crate) fn end_of_hit(tree: &Tree, names: &Names<'_>) -> Result<Option<Target>, Diagnostic> {
    match tree.entries() {
        [entry] if entry.key == "sender_of" => {
            Ok(Some(Target::SenderOf(intercept_name(&entry.value, names)?)))
        }
        [entry] if entry.key == "receiver_of" => {
            let name = intercept_name(&entry.value, names)?;
            match names.intercept_routes.get(&name).filter(|route| route.api.is_write()) {
                Some(route) => Err(tree
                    .error(format!("the intercept {name} acts on {}, which has no receiver", route.api))
                    .help("use \"sender_of\"")),
                None => Ok(Some(Target::ReceiverOf(name))),
            }
        }
        _ => Ok(None),
    }
}

fn node_with_id(id: i64, tree: &Tree, names: &Names<'_>) -> Result<Target, Diagnostic> {
    let suffix = format!("-{id}");
    let nodes = || names.nodes.iter().map(String::as_str);
    match nodes().filter(|node| node.ends_with(&suffix)).collect::<Vec<_>>()[..] {
        [node] => Ok(Target::Name(node.to_owned())),
        [] => Err(tree
            .error(format!("there is no node with the id {id}"))
            .suggest("", &nodes().collect::<Vec<_>>())),
        ref several => Err(tree
            .error(format!("several clusters have a node with the id {id}"))
            .help(format!("write \"{}\"", several.join("\" or \"")))),
    }
}

fn check_name(name: &str, tree: &Tree, names: &Names<'_>) -> Result<(), Diagnostic> {
    let groups = |cluster: &Cluster| {
        [cluster.name.clone(), cluster.qualify("brokers"), cluster.qualify("controllers")]
    };
    let groups: Vec<String> = names.clusters.iter().flat_map(groups).collect();
    let defined = names
        .nodes
        .iter()
        .chain(&names.clients)
        .chain(&names.aliases)
        .chain(&names.background)
        .chain(&groups);
    let known = || defined.clone().map(String::as_str).chain(["brokers", "controllers"]);
    if known().any(|known| known == name) {
        return Ok(());
    }
    let known: Vec<&str> = known().collect();
    let diagnostic = tree.error(format!("there is no node or client \"{name}\""));
    let scope = Defined {
        topics: &names.topics,
        groups: &names.groups,
        racks: names.racks.iter().map(String::as_str).collect(),
        cluster: names.clusters.first().filter(|_| names.clusters.len() > 1).map(|it| it.name.as_str()),
    };
    Err(match (roles::reference_for(name, &scope), nearest(name, known.iter().copied())) {
        (Some(reference), Some(near)) => diagnostic.help(format!("{reference}; or did you mean \"{near}\"?")),
        (Some(reference), None) => diagnostic.help(reference),
        (None, _) => diagnostic.suggest(name, &known),
    })
}

pub(crate) fn targets(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    let all: Vec<Target> = tree.one_or_many().iter().map(|t| target(t, names)).collect::<Result<_, _>>()?;
    if all.is_empty() {
        return Err(tree.error("found an empty list, expected at least one name"));
    }
    Ok(all)
}

/// Rejects clients, which have no disk or power supply of their own.
pub(crate) fn only_nodes(
    all: Vec<Target>,
    tree: &Tree,
    names: &Names<'_>,
) -> Result<Vec<Target>, Diagnostic> {
    for target in &all {
        if matches!(target, Target::SenderOf(_) | Target::ReceiverOf(_)) && !names.selects_nodes(target) {
            return Err(tree
                .error(format!("{target} is a client, expected a node"))
                .help("to end a client, use kill"));
        }
        if let Target::Name(name) | Target::OutsideClient(name) = target
            && (names.clients.contains(name) || matches!(target, Target::OutsideClient(_)))
        {
            return Err(tree
                .error(format!("\"{name}\" is a client, expected a node"))
                .help("to end a client, use kill"));
        }
    }
    Ok(all)
}

pub(crate) fn one_node(tree: &Tree, names: &mut Names<'_>) -> Result<Target, Diagnostic> {
    Ok(only_nodes(vec![target(tree, names)?], tree, names)?.remove(0))
}

/// Parses one side of a cut or a link, where `lab` and `rest` are also valid.
pub(crate) fn side(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    tree.one_or_many()
        .iter()
        .map(|t| match t.text() {
            Some(word @ ("lab" | "rest")) => Ok(Target::Name(word.to_owned())),
            Some(name) if names.outside_clients.is_some() => node_or_outside_client(name, t, names),
            _ => target(t, names),
        })
        .collect()
}

/// Takes an unknown name as the id of a client that has not connected yet, unless it has the form of a node's name.
fn node_or_outside_client(name: &str, tree: &Tree, names: &mut Names<'_>) -> Result<Target, Diagnostic> {
    if let Some(id) = name.strip_prefix(CLIENT_PREFIX) {
        return Ok(Target::OutsideClient(id.to_owned()));
    }
    let number = name.strip_prefix("broker-").or(name.strip_prefix("controller-"));
    match target(tree, names) {
        Err(unknown) if number.is_some_and(|number| number.parse::<u32>().is_ok()) => {
            Err(unknown.help(format!(
                "nodes: {}; for a client with this client.id, write \"{CLIENT_PREFIX}{name}\"",
                names.nodes.join(", ")
            )))
        }
        Err(_) => Ok(Target::OutsideClient(name.to_owned())),
        known => known,
    }
}

/// Rejects a link between a host and itself.
pub(crate) fn check_distinct(a: &[Target], b: &[Target], tree: &Tree) -> Result<(), Diagnostic> {
    let is_group = |name: &str| matches!(name.rsplit('/').next(), Some("brokers" | "controllers" | "rest"));
    let is_outside = |target: &Target| matches!(target, Target::OutsideClient(_));
    let is_no_broker = |target: &Target| {
        is_outside(target) || matches!(target, Target::Name(name) if name == LAB || name == "controllers")
    };
    let has_no_link =
        |a: &[Target], b: &[Target]| a.iter().any(is_outside) && a.iter().chain(b).all(is_no_broker);
    if has_no_link(a, b) || has_no_link(b, a) {
        return Err(tree
            .error("neither side has a broker, and clients connect only to brokers")
            .help("a name that is no node is taken as a client.id"));
    }
    match (a, b) {
        ([Target::Name(one)], [Target::Name(other)]) if one == other && !is_group(one) => Err(tree
            .error(format!("both sides are {one}: there is no network between them"))
            .help("\"rest\" means all other hosts")),
        _ => Ok(()),
    }
}
