//! References to nodes, clients and hosts in a scenario file, and the names that are in scope.

use std::ops::Range;

use wire::sorted::SortedSet;

use super::build::topic_name;
use super::nearest::{nearest, suggestion};
use super::read;
use super::shape::{Object, ObjectId, Shape, opt};
use super::tree::Tree;
use super::values::partition_of;
use super::{Client, Cluster, Topic};
use crate::problem::Problem;

/// The host on which commands and the final reader run.
pub const LAB: &str = "lab";

/// The node, client or host that a step applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Who {
    /// A node, a client, an instance, an alias defined with `as`, or one of `brokers`, `controllers`, `lab`
    /// and `rest`.
    Name(String),
    /// The leader of a partition.
    LeaderOf(String, i32),
    /// The first replica, in assignment order, that is not the leader.
    FollowerOf(String, i32),
    /// The coordinator of a group or a transactional id.
    CoordinatorOf(String),
    /// The active controller.
    ActiveController,
}

impl std::fmt::Display for Who {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Who::Name(name) => f.write_str(name),
            Who::LeaderOf(t, p) => write!(f, "the leader of {t}-{p}"),
            Who::FollowerOf(t, p) => write!(f, "a follower of {t}-{p}"),
            Who::CoordinatorOf(g) => write!(f, "the coordinator of {g}"),
            Who::ActiveController => f.write_str("the active controller"),
        }
    }
}

const REF: Object = Object {
    id: ObjectId::NodeReference,
    name: "a node reference",
    doc: "Refers to the node that has this role when the step starts.",
    fields: &[
        opt("leader_of", Shape::Text, "The leader of a partition such as purchases-0."),
        opt(
            "follower_of",
            Shape::Text,
            "The first replica of a partition, in assignment order, that is not the leader.",
        ),
        opt("coordinator_of", Shape::Text, "The coordinator of a consumer group or a transactional id."),
        opt("controller", Shape::Words(&["active"]), "The active controller."),
    ],
};

/// Schema of a reference to a node by its role.
pub(super) const REFERENCE: Shape = Shape::Object(&REF);
pub(super) const WHO: Shape = Shape::Either(
    &[Shape::Text, REFERENCE],
    "a node or client name, or a reference such as { \"leader_of\": \"purchases-0\" }",
);

pub(super) const WHOM: Shape = Shape::Either(
    &[Shape::Text, REFERENCE, Shape::List(&WHO)],
    "a node or client name, a list of them, or a reference such as { \"leader_of\": \"purchases-0\" }",
);

pub(super) const SIDE: Shape = WHOM;

/// Names that a process of the scenario cannot have.
pub(super) const RESERVED: [&str; 9] =
    ["brokers", "controllers", LAB, "rest", "all", "everything", "none", "topic-maker", "final-reader"];

/// The names in scope while the steps are parsed.
pub(super) struct Names<'a> {
    pub nodes: Vec<String>,
    pub clients: Vec<String>,
    pub topics: Vec<String>,
    pub kept: SortedSet<String>,
    pub background: SortedSet<String>,
    pub snapshots: SortedSet<String>,
    /// Log directories of each node.
    pub log_dirs: Vec<(String, Vec<String>)>,
    /// Byte offsets of the file's line breaks, in ascending order.
    pub breaks: Vec<usize>,
    pub variants: &'a [String],
    pub warnings: Vec<String>,
}

impl<'a> Names<'a> {
    /// Creates the scope for the first step of the file `text`.
    pub(super) fn new(
        cluster: &Cluster,
        topics: &[Topic],
        clients: &[Client],
        text: &str,
        variants: &'a [String],
    ) -> Names<'a> {
        Names {
            nodes: cluster.nodes.iter().map(|n| n.name.clone()).collect(),
            clients: clients
                .iter()
                .flat_map(|c| std::iter::once(c.name.clone()).chain(c.processes()))
                .collect(),
            topics: topics.iter().map(|t| t.name.clone()).collect(),
            kept: SortedSet::new(),
            background: SortedSet::new(),
            snapshots: SortedSet::new(),
            log_dirs: cluster.nodes.iter().map(|n| (n.name.clone(), cluster.log_dirs(n))).collect(),
            breaks: text.match_indices('\n').map(|(at, _)| at).collect(),
            variants,
            warnings: Vec::new(),
        }
    }

    /// Checks a reference to a topic. An illegal name is an error. An undeclared name that resembles a
    /// declared one is only a warning, since a command may create the topic.
    pub(super) fn topic_used(&mut self, topic: &str, span: &Range<usize>) -> Result<(), Problem> {
        if self.topics.iter().any(|t| t == topic) {
            return Ok(());
        }
        if let Err(why) = topic_name(topic) {
            let problem = Problem::new(span.clone(), why);
            let known: Vec<&str> = self.topics.iter().map(String::as_str).collect();
            return Err(match suggestion(topic.trim(), &known) {
                Some(help) => problem.help(help),
                None => problem,
            });
        }
        if let Some(near) = nearest(topic, self.topics.iter().map(String::as_str)) {
            let warning = format!("the topic \"{topic}\" is not declared; did you mean \"{near}\"?");
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        Ok(())
    }

    /// Returns the line number of a byte offset.
    pub(super) fn line(&self, at: usize) -> usize {
        self.breaks.partition_point(|line_break| *line_break < at) + 1
    }
}

pub(super) fn who(tree: &Tree, names: &mut Names<'_>) -> Result<Who, Problem> {
    if let Some(name) = tree.text() {
        known_name(name, tree, names)?;
        return Ok(Who::Name(name.to_owned()));
    }
    if let Some(id) = tree.integer() {
        return Ok(Who::Name(id.to_string()));
    }
    let [entry] = tree.entries() else {
        return Err(Problem::new(tree.span.clone(), "a node reference has exactly one key")
            .help("one of leader_of, follower_of, coordinator_of, controller"));
    };
    let text = read::text(&entry.value)?;
    Ok(match entry.key.as_str() {
        "leader_of" | "follower_of" => {
            let (topic, partition) = partition_of(text, &entry.value.span)?;
            names.topic_used(&topic, &entry.value.span)?;
            if entry.key == "leader_of" {
                Who::LeaderOf(topic, partition)
            } else {
                Who::FollowerOf(topic, partition)
            }
        }
        "coordinator_of" => Who::CoordinatorOf(text.to_owned()),
        _ => Who::ActiveController,
    })
}

fn known_name(name: &str, tree: &Tree, names: &Names<'_>) -> Result<(), Problem> {
    let of_file = names.nodes.iter().chain(&names.clients).chain(&names.kept).chain(&names.background);
    let known = || of_file.clone().map(String::as_str).chain(["brokers", "controllers"]);
    if known().any(|known| known == name) {
        return Ok(());
    }
    let known: Vec<&str> = known().collect();
    let problem = Problem::new(tree.span.clone(), format!("there is no node or client \"{name}\""));
    Err(match suggestion(name, &known) {
        Some(help) => problem.help(help),
        None => problem,
    })
}

pub(super) fn whom(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Who>, Problem> {
    let all: Vec<Who> = tree.one_or_many().iter().map(|t| who(t, names)).collect::<Result<_, _>>()?;
    if all.is_empty() {
        return Err(Problem::new(tree.span.clone(), "found an empty list, expected at least one name"));
    }
    Ok(all)
}

/// Rejects clients, which have no disk or power supply of their own.
pub(super) fn only_nodes(all: Vec<Who>, tree: &Tree, names: &Names<'_>) -> Result<Vec<Who>, Problem> {
    for who in &all {
        if let Who::Name(name) = who
            && names.clients.contains(name)
        {
            return Err(Problem::new(tree.span.clone(), format!("\"{name}\" is a client, expected a node"))
                .help("to end a client, use kill"));
        }
    }
    Ok(all)
}

pub(super) fn one_node(tree: &Tree, names: &mut Names<'_>) -> Result<Who, Problem> {
    Ok(only_nodes(vec![who(tree, names)?], tree, names)?.remove(0))
}

/// Parses one side of a cut or a link, where `lab` and `rest` are also valid.
pub(super) fn side(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Who>, Problem> {
    tree.one_or_many()
        .iter()
        .map(|t| match t.text() {
            Some(word @ ("lab" | "rest")) => Ok(Who::Name(word.to_owned())),
            _ => who(t, names),
        })
        .collect()
}

/// Rejects a link between a host and itself.
pub(super) fn not_itself(a: &[Who], b: &[Who], tree: &Tree) -> Result<(), Problem> {
    let groups = ["brokers", "controllers", "rest"];
    match (a, b) {
        ([Who::Name(one)], [Who::Name(other)]) if one == other && !groups.contains(&one.as_str()) => {
            Err(Problem::new(
                tree.span.clone(),
                format!("both sides are {one}: there is no network between them"),
            )
            .help("\"rest\" means all other hosts"))
        }
        _ => Ok(()),
    }
}
