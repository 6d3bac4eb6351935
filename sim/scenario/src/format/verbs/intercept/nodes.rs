//! The senders and receivers of an intercept between nodes, and the requests that they can exchange.

use broker_core::raft::METADATA_TOPIC;
use wire::ApiKey;
use world::intercept::{Api, NODE_APIS, NodeRole, client_apis};

use super::Intercept;
use crate::Target;
use crate::diagnostic::Diagnostic;
use crate::format::names::{Names, end_of_hit, targets};
use crate::syntax::tree::Tree;

/// Returns true if `from` has a node, or if only nodes send one of the requests.
pub(super) fn are_senders(intercept: &Tree, apis: &[Api], names: &Names<'_>) -> bool {
    // With outside clients, a name is a `client.id`, even if a node has the same name.
    let names_node = |name: &str| names.outside_clients.is_none() && names.is_of_nodes(name);
    // A number is the id of a node, and an object is a node reference.
    let is_node = |item: &Tree| match end_of_hit(item, names) {
        Ok(Some(end)) => names.selects_nodes(&end),
        _ => item.text().is_none_or(names_node),
    };
    let has_node = intercept.field("from").is_some_and(|from| from.one_or_many().iter().any(is_node));
    apis.iter().filter_map(|api| api.kafka()).any(|api| has_node || !client_apis().contains(&api))
}

/// Parses `from` or `to`.
pub(super) fn ends(tree: &Tree, names: &mut Names<'_>) -> Result<Vec<Target>, Diagnostic> {
    let all = targets(tree, names)?;
    match all.iter().find(|target| !names.selects_nodes(target)) {
        Some(other) => Err(tree
            .error(format!("\"{other}\" is not a node, but this intercept is on requests between nodes"))
            .help("name only nodes here, and use another intercept for the requests of clients")),
        None => Ok(all),
    }
}

/// Replaces Fetch by [`Api::MetadataFetch`] if the topic says so, or if one side has no broker.
pub(super) fn select_metadata_log(
    intercept: &mut Intercept,
    tree: &Tree,
    names: &Names<'_>,
) -> Result<(), Diagnostic> {
    const FETCH: Api = Api::Kafka(ApiKey::Fetch);
    let is_named = intercept.topic.take_if(|topic| topic.as_str() == METADATA_TOPIC).is_some();
    if is_named && intercept.apis != [FETCH] {
        return Err(tree
            .required("topic")?
            .error(format!("only Fetch requests can be selected by the topic {METADATA_TOPIC}"))
            .help("use another intercept, without \"topic\", for the other requests"));
    }

    let has_brokers =
        [&intercept.from, &intercept.to].iter().all(|side| may_have(side, NodeRole::Broker, names));
    if is_named || (!has_brokers && intercept.topic.is_none()) {
        for api in intercept.apis.iter_mut().filter(|api| **api == FETCH) {
            *api = Api::MetadataFetch;
        }
    }
    Ok(())
}

/// Rejects requests that the senders never send to the receivers.
pub(super) fn check_route(intercept: &Intercept, tree: &Tree, names: &Names<'_>) -> Result<(), Diagnostic> {
    for api in &intercept.apis {
        let Some((sender, receiver)) = api.node_roles() else {
            let known: Vec<&str> = NODE_APIS.iter().map(|(key, ..)| key.name()).collect();
            return Err(tree
                .required("api")?
                .error(format!("nodes do not send {api} requests to each other"))
                .help(format!("use one of {}", known.join(", "))));
        };
        for (key, side, role) in [("from", &intercept.from, sender), ("to", &intercept.to, receiver)] {
            if !may_have(side, role, names) {
                let route = format!("{api} goes from a {} to a {}", noun(sender), noun(receiver));
                return Err(tree
                    .required(key)?
                    .error(format!("{route}, but \"{key}\" has no {}", noun(role)))
                    .help(format!("name a {0}, or write \"{0}s\"", noun(role))));
            }
        }
    }

    match &intercept.from[..] {
        [Target::Name(node)] if intercept.from == intercept.to && names.nodes.contains(node) => Err(tree
            .required("to")?
            .error(format!("both sides are {node}: there is no network between them"))
            .help("name another node, or remove \"to\"")),
        _ => Ok(()),
    }
}

/// Rejects a made-up response. A node trusts its peers, so such a response could break any guarantee of Kafka.
pub(super) fn check_action(action: &Tree) -> Result<(), Diagnostic> {
    action.field("error").map_or(Ok(()), |error| {
        Err(error
            .error("a request between nodes cannot be answered with an error: no network or crash does that")
            .help("drop, delay or hold the request, or kill, stop or pause a node"))
    })
}

/// Returns false if it is certain that no node of a side has a role. An empty side is all nodes.
fn may_have(side: &[Target], role: NodeRole, names: &Names<'_>) -> bool {
    let may_have_role = |target| [role, NodeRole::Any].contains(&only_role(target, names));
    role == NodeRole::Any || side.is_empty() || side.iter().any(may_have_role)
}

/// Returns the role of a target's nodes, or `Any` if they may have both.
fn only_role(target: &Target, names: &Names<'_>) -> NodeRole {
    match target {
        Target::Name(name) if names.combined_nodes.contains(name) => NodeRole::Any,
        Target::Name(name) if names.brokers.contains(name) => NodeRole::Broker,
        Target::Name(name) if names.nodes.contains(name) => NodeRole::Controller,
        _ if !names.combined_nodes.is_empty() => NodeRole::Any,
        Target::Name(name) => match name.rsplit('/').next() {
            Some("brokers") => NodeRole::Broker,
            Some("controllers") => NodeRole::Controller,
            _ => NodeRole::Any,
        },
        Target::FollowerOf(topic, 0) if topic.rsplit('/').next() == Some(METADATA_TOPIC) => {
            NodeRole::Controller
        }
        Target::LeaderOf(..) | Target::FollowerOf(..) | Target::CoordinatorOf(_) => NodeRole::Broker,
        Target::ActiveController | Target::ActiveControllerOf(_) => NodeRole::Controller,
        Target::Rack(_) | Target::SenderOf(_) | Target::ReceiverOf(_) | Target::OutsideClient(_) => {
            NodeRole::Any
        }
    }
}

fn noun(role: NodeRole) -> &'static str {
    match role {
        NodeRole::Broker => "broker",
        NodeRole::Controller => "controller",
        NodeRole::Any => "node",
    }
}
