//! Builds the `cluster` section of a scenario: nodes, voters and processing costs.

use std::ops::Range;

use broker_core::config::{RELEASES, Release};
use wire::sorted::SortedMap;

use super::clients::restart_delay;
use crate::diagnostic::Diagnostic;
use crate::format::settings::{ConfigScope, settings};
use crate::format::values::link_settings;
use crate::mutants::Mutant;
use crate::syntax::read;
use crate::syntax::tree::{Kind, Tree};
use crate::{
    BOOTSTRAP_SERVERS, Cluster, ClusterId, Duration, DurationRange, HostCost, Implementation, NodeDef,
};

const UNIQUE_IDS: &str =
    "ids must be unique across brokers and controllers; for both roles, give the broker \"controller\": true";

/// `name` is empty for the short form.
pub(super) fn cluster(
    tree: &Tree,
    id: ClusterId,
    name: &str,
    implementation: Implementation,
) -> Result<Cluster, Diagnostic> {
    let combined = tree.field("controllers").and_then(Tree::text) == Some("combined");
    let brokers = node_list(tree.required("brokers")?, 1)?;
    let mut nodes: Vec<NodeDef> = Vec::new();
    for (id, span, def) in brokers {
        let is_controller = def.and_then(|def| def.field("controller"));
        if let Some(flag) = is_controller.filter(|flag| combined && flag.boolean() == Some(false)) {
            return Err(flag
                .error("\"combined\" makes every broker a controller")
                .help("remove one of the two"));
        }
        push_node(
            &mut nodes,
            id,
            span,
            def,
            true,
            is_controller.and_then(Tree::boolean).unwrap_or(combined),
            implementation,
        )?;
    }
    if !combined {
        let controllers = match tree.field("controllers") {
            Some(list) => node_list(list, 101)?,
            None if nodes.iter().any(|node| node.controller) => Vec::new(),
            None => vec![(101, tree.span.clone(), None)],
        };
        for (id, span, def) in controllers {
            push_node(&mut nodes, id, span, def, false, true, implementation)?;
        }
    }
    nodes.sort_by_key(|n| n.id);
    let restart = tree.optional("restart", restart_delay)?;
    nodes.iter_mut().for_each(|node| node.restart = node.restart.or(restart));
    if !name.is_empty() {
        nodes.iter_mut().for_each(|node| node.name = format!("{name}-{}", node.name));
    }
    for (is_broker, role) in [(true, "brokers"), (false, "controllers")] {
        let any = nodes.iter().any(|n| if is_broker { n.broker } else { n.controller });
        if !any {
            return Err(tree.error_at_start(format!("the cluster has no {role}, expected at least one")));
        }
    }
    let config = settings(tree.field("config"), ConfigScope::Node, implementation)?;
    check_voters(tree, &nodes, &config)?;
    check_initial_nodes(tree, &nodes)?;
    let release = version(tree)?.map_or(Release::NEWEST, Release::nearest);
    Ok(Cluster {
        id,
        implementation,
        name: name.to_owned(),
        release,
        nodes,
        config,
        network: link_settings(tree.field("network"))?,
        host: host_cost(tree.field("host"))?,
        mutants: mutants(tree.field("mutants"), release)?,
        security: crate::Security::parse(tree)?,
    })
}

/// Returns the major and minor number of a cluster's `version`.
pub(super) fn version(cluster: &Tree) -> Result<Option<(u32, u32)>, Diagnostic> {
    cluster.optional("version", |tree| {
        let text = tree.text().or(tree.number()).unwrap_or_default();
        Release::parse_number(text).ok_or_else(|| {
            tree.error(format!("found {}, expected a version of Kafka", tree.describe()))
                .help("write its major and minor number, such as \"3.9\"")
        })
    })
}

/// Checks that there is a voter, and that non-voting controllers occur only in a dynamic quorum.
fn check_voters(
    tree: &Tree,
    nodes: &[NodeDef],
    config: &SortedMap<String, String>,
) -> Result<(), Diagnostic> {
    let span = tree.span.start..tree.span.start + 1;
    if !nodes.iter().any(|n| n.voter) {
        return Err(Diagnostic::new(span, "the cluster has no voters, expected at least one".to_owned()));
    }
    let dynamic = config.contains_key(BOOTSTRAP_SERVERS);
    match nodes.iter().find(|n| n.controller && !n.voter) {
        Some(node) if !dynamic => {
            let text = format!("{} cannot join a quorum whose voters are fixed", node.name);
            let help = format!("set \"{BOOTSTRAP_SERVERS}\" in cluster.config to use a dynamic quorum");
            Err(Diagnostic::new(span, text).help(help))
        }
        _ => Ok(()),
    }
}

/// Checks that the cluster can start without the nodes that start later.
fn check_initial_nodes(tree: &Tree, nodes: &[NodeDef]) -> Result<(), Diagnostic> {
    let voters = || nodes.iter().filter(|node| node.voter);
    let text = if nodes.iter().all(|node| !node.broker || node.starts_later) {
        "all brokers start later, expected at least one that runs from the start"
    } else if voters().filter(|node| node.starts_later).count() * 2 >= voters().count() {
        "too many voters start later: a majority must run from the start"
    } else {
        return Ok(());
    };
    Err(tree.error_at_start(text))
}

fn mutants(tree: Option<&Tree>, release: &Release) -> Result<Vec<Mutant>, Diagnostic> {
    let find = |item: &Tree| {
        let mutant =
            Mutant::find(read::text(item)?).map_err(|error| item.error(error.text).help(error.help))?;
        if let Mutant::Node(of_nodes) = mutant
            && let Some(mechanism) = release.missing_for(of_nodes)
        {
            let first = RELEASES.into_iter().find(|later| later.missing_for(of_nodes).is_none());
            let first = first.unwrap_or(Release::NEWEST);
            return Err(item
                .error(format!(
                    "the mutant \"{mutant}\" breaks {mechanism}, which Kafka {release} does not have"
                ))
                .help(format!(
                    "set the cluster's \"version\" to \"{first}\" or later, or remove the mutant"
                )));
        }
        Ok(mutant)
    };
    tree.map_or(&[][..], Tree::one_or_many).iter().map(find).collect()
}

type NodeEntry<'a> = (i32, Range<usize>, Option<&'a Tree>);

fn node_list(tree: &Tree, first: i32) -> Result<Vec<NodeEntry<'_>>, Diagnostic> {
    match &tree.kind {
        Kind::Number(_) => {
            let count: i32 = read::integer(tree)?;
            Ok((0..count).map(|i| (first + i, tree.span.clone(), None)).collect())
        }
        Kind::List(items) => items.iter().map(|i| Ok((read::integer(i)?, i.span.clone(), None))).collect(),
        _ => tree
            .entries()
            .iter()
            .map(|e| match e.key.parse::<i32>() {
                Ok(id) if id >= 0 => Ok((id, e.key_span.clone(), Some(&e.value))),
                _ => Err(e.key_error(format!(
                    "\"{}\" is not a node id, expected a whole number such as \"1\"",
                    e.key
                ))),
            })
            .collect(),
    }
}

fn push_node(
    nodes: &mut Vec<NodeDef>,
    id: i32,
    span: Range<usize>,
    def: Option<&Tree>,
    broker: bool,
    controller: bool,
    implementation: Implementation,
) -> Result<(), Diagnostic> {
    let name = if broker { format!("broker-{id}") } else { format!("controller-{id}") };
    if let Some(other) = nodes.iter().find(|n| n.id == id) {
        let text = format!("{name} would have the same id {id} as {}", other.name);
        return Err(Diagnostic::new(span, text).help(UNIQUE_IDS));
    }
    if let Some(tree) = def.and_then(|d| d.field("controller")).filter(|_| !broker) {
        return Err(tree.error(format!("{name} is no broker")).help("only a broker takes \"controller\""));
    }
    let voter = def.and_then(|d| d.field("voter"));
    if let Some(tree) = voter.filter(|_| !controller) {
        let text = format!("{name} does not have the controller role, so it cannot vote");
        return Err(tree.error(text));
    }
    nodes.push(NodeDef {
        name,
        id,
        broker,
        controller,
        voter: controller && voter.and_then(Tree::boolean).unwrap_or(true),
        rack: def.and_then(|d| d.field("rack")).map(read::protocol_string).transpose()?,
        zone: def.and_then(|d| d.field("zone")).map(read::string).transpose()?,
        is_ephemeral: def.and_then(|d| d.field("storage")).and_then(Tree::text) == Some("ephemeral"),
        config: settings(def.and_then(|d| d.field("config")), ConfigScope::Node, implementation)?,
        starts_later: def.and_then(|d| d.field("start")).and_then(Tree::text) == Some("later"),
        restart: def.and_then(|d| d.field("restart")).map(restart_delay).transpose()?,
        address: def.and_then(|d| d.field("address")).map(read::string).transpose()?,
    });
    Ok(())
}

fn host_cost(tree: Option<&Tree>) -> Result<HostCost, Diagnostic> {
    let duration = |key: &str, default: u64| {
        let given = tree.map_or(Ok(None), |t| t.optional(key, read::duration))?;
        Ok(given.unwrap_or(Duration(default)))
    };
    let range = |key: &str, low: u64, high: u64| {
        let given = tree.map_or(Ok(None), |t| t.optional(key, read::duration_range))?;
        Ok(given.unwrap_or(DurationRange { low: Duration(low), high: Duration(high) }))
    };
    let amount = |key: &str, read: fn(&Tree) -> Result<u64, Diagnostic>| {
        tree.map_or(Ok(None), |t| t.optional(key, read))
    };
    Ok(HostCost {
        request: duration("request", 10_000)?,
        per_kib: duration("per_kib", 1_000)?,
        fsync: range("fsync", 200_000, 2_000_000)?,
        start: range("start", 300_000_000, 600_000_000)?,
        disk: amount("disk", read::size)?,
        bandwidth: amount("bandwidth", read::bandwidth)?,
        recovery: amount("recovery", read::bandwidth)?,
    })
}
