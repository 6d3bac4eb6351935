//! Builds the `cluster` section of a scenario: nodes, voters and processing costs.

use std::ops::Range;

use wire::sorted::SortedMap;

use crate::mutants::Mutant;
use crate::problem::Problem;
use crate::scenario::settings::{Whose, settings};
use crate::scenario::tree::{Kind, Tree};
use crate::scenario::values::link_settings;
use crate::scenario::{BOOTSTRAP_SERVERS, Cluster, Duration, DurationRange, HostCost, NodeDef, read};

pub(super) fn cluster(tree: &Tree) -> Result<Cluster, Problem> {
    let combined = tree.field("controllers").and_then(Tree::text) == Some("combined");
    let brokers = node_list(tree.need("brokers")?, 1)?;
    let mut nodes: Vec<NodeDef> = Vec::new();
    for (id, span, def) in brokers {
        push_node(&mut nodes, id, span, def, true, combined)?;
    }
    if !combined {
        let controllers = match tree.field("controllers") {
            Some(list) => node_list(list, 101)?,
            None => vec![(101, tree.span.clone(), None)],
        };
        for (id, span, def) in controllers {
            push_node(&mut nodes, id, span, def, false, true)?;
        }
    }
    nodes.sort_by_key(|n| n.id);
    for (part, what) in [(true, "brokers"), (false, "controllers")] {
        let any = nodes.iter().any(|n| if part { n.broker } else { n.controller });
        if !any {
            return Err(Problem::new(
                tree.span.start..tree.span.start + 1,
                format!("the cluster has no {what}, expected at least one"),
            ));
        }
    }
    let config = settings(tree.field("config"), Whose::Node)?;
    voters(tree, &nodes, &config)?;
    Ok(Cluster {
        nodes,
        config,
        network: link_settings(tree.field("network"))?,
        host: host_cost(tree.field("host"))?,
        mutants: mutants(tree.field("mutants"))?,
    })
}

/// Checks that there is a voter, and that non-voting controllers occur only in a dynamic quorum.
fn voters(tree: &Tree, nodes: &[NodeDef], config: &SortedMap<String, String>) -> Result<(), Problem> {
    let span = tree.span.start..tree.span.start + 1;
    if !nodes.iter().any(|n| n.voter) {
        return Err(Problem::new(span, "the cluster has no voters, expected at least one".to_owned()));
    }
    let dynamic = config.contains_key(BOOTSTRAP_SERVERS);
    match nodes.iter().find(|n| n.controller && !n.voter) {
        Some(node) if !dynamic => {
            let text = format!("{} cannot join a quorum whose voters are fixed", node.name);
            let help = format!("set \"{BOOTSTRAP_SERVERS}\" in cluster.config to use a dynamic quorum");
            Err(Problem::new(span, text).help(help))
        }
        _ => Ok(()),
    }
}

fn mutants(tree: Option<&Tree>) -> Result<Vec<Mutant>, Problem> {
    let find = |item: &Tree| {
        Mutant::find(read::text(item)?)
            .map_err(|refused| Problem::new(item.span.clone(), refused.text).help(refused.help))
    };
    tree.map_or(&[][..], Tree::one_or_many).iter().map(find).collect()
}

type NodeEntry<'a> = (i32, Range<usize>, Option<&'a Tree>);

fn node_list(tree: &Tree, first: i32) -> Result<Vec<NodeEntry<'_>>, Problem> {
    match &tree.kind {
        Kind::Number(_) => {
            let count: i32 = read::whole(tree)?;
            Ok((0..count).map(|i| (first + i, tree.span.clone(), None)).collect())
        }
        Kind::List(items) => items.iter().map(|i| Ok((read::whole(i)?, i.span.clone(), None))).collect(),
        _ => tree
            .entries()
            .iter()
            .map(|e| match e.key.parse::<i32>() {
                Ok(id) if id >= 0 => Ok((id, e.key_span.clone(), Some(&e.value))),
                _ => Err(Problem::new(
                    e.key_span.clone(),
                    format!("\"{}\" is not a node id, expected a whole number such as \"1\"", e.key),
                )),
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
) -> Result<(), Problem> {
    let name = if broker { format!("broker-{id}") } else { format!("controller-{id}") };
    if let Some(other) = nodes.iter().find(|n| n.id == id) {
        let text = format!("{name} would have the same id {id} as {}", other.name);
        return Err(Problem::new(span, text).help("ids must be unique across brokers and controllers"));
    }
    let voter = def.and_then(|d| d.field("voter"));
    if let Some(tree) = voter.filter(|_| !controller) {
        let text = format!("{name} does not have the controller role, so it cannot vote");
        return Err(Problem::new(tree.span.clone(), text));
    }
    nodes.push(NodeDef {
        name,
        id,
        broker,
        controller,
        voter: controller && voter.and_then(Tree::boolean).unwrap_or(true),
        rack: def.and_then(|d| d.field("rack")).map(read::sendable).transpose()?,
        config: settings(def.and_then(|d| d.field("config")), Whose::Node)?,
    });
    Ok(())
}

fn host_cost(tree: Option<&Tree>) -> Result<HostCost, Problem> {
    let one = |key: &str, usual: u64| {
        let given = tree.map_or(Ok(None), |t| t.maybe(key, read::duration))?;
        Ok(given.unwrap_or(Duration(usual)))
    };
    let range = |key: &str, low: u64, high: u64| {
        let given = tree.map_or(Ok(None), |t| t.maybe(key, read::durations))?;
        Ok(given.unwrap_or(DurationRange { low: Duration(low), high: Duration(high) }))
    };
    Ok(HostCost {
        request: one("request", 10_000)?,
        per_kib: one("per_kib", 1_000)?,
        fsync: range("fsync", 200_000, 2_000_000)?,
        start: range("start", 300_000_000, 600_000_000)?,
    })
}
