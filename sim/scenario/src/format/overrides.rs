//! Changes to the tree of a scenario: by a variant, by `swarm` or by `--set`.

use std::ops::Range;

use broker_core::config::{NODE_KEYS, TOPIC_KEYS, node_key, topic_key};
use client::config::ClientKind::{self, Admin, Consumer, Producer};

use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::nearest;
use crate::syntax::tree::{self, Entry, Kind, Tree};

/// The two names of a topic's number of replicas.
const REPLICAS: [&str; 2] = ["replication_factor", "replicas"];

/// The kinds of a scenario's clients that have a `config`, each with the Kafka clients that it configures.
const CONFIGURED_CLIENTS: [(&str, &[ClientKind]); 4] = [
    ("producer", &[Producer]),
    ("consumer", &[Consumer]),
    ("transactional", &[Producer, Consumer]),
    ("admin", &[Admin]),
];

/// What a setting configures, if `--set` gives only its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingOwner {
    Nodes,
    Topics,
    Clients,
}

impl SettingOwner {
    /// A name that nodes share with topics or clients means the nodes. So does an unknown name, which their
    /// validation then refuses.
    pub fn of(name: &str) -> SettingOwner {
        if node_key(name).is_some() {
            SettingOwner::Nodes
        } else if topic_key(name).is_some() {
            SettingOwner::Topics
        } else if client_settings().any(|known| known == name) {
            SettingOwner::Clients
        } else {
            SettingOwner::Nodes
        }
    }
}

fn client_settings() -> impl Iterator<Item = &'static str> {
    [Producer, Consumer, Admin].into_iter().flat_map(client::config::names)
}

/// Parses the value of a `--set`. What is not valid JSON is a string.
pub(crate) fn parse_value(text: &str) -> Tree {
    let mut value = tree::parse(text).unwrap_or(Tree { span: 0..0, kind: Kind::Text(text.to_owned()) });
    value.clear_spans();
    value
}

/// Applies a `--set`, whose key is a JSON pointer or the name of a setting.
pub(crate) fn apply_option(root: &mut Tree, key: &str, value: &Tree) -> Result<(), Diagnostic> {
    let name = key.trim();
    let pointers = match SettingOwner::of(name) {
        _ if key.contains('/') => vec![key.to_owned()],
        SettingOwner::Nodes => {
            refuse_misspelling(name)?;
            return set_on_all_nodes(root, name, value);
        }
        SettingOwner::Topics => topic_pointers(root, name)?,
        SettingOwner::Clients => client_pointers(root, name)?,
    };

    for pointer in pointers {
        set(root, &pointer, 0..0, value.clone())?;
        // An overridden value is no longer drawn by `swarm`.
        root.remove_entry("swarm", &pointer);
    }
    Ok(())
}

/// Refuses an unknown name that is nearest to a setting of topics or clients, which the validation of nodes does not know.
fn refuse_misspelling(name: &str) -> Result<(), Diagnostic> {
    if node_key(name).is_some() {
        return Ok(());
    }
    let known = NODE_KEYS.iter().chain(TOPIC_KEYS.iter()).map(|key| key.name).chain(client_settings());
    match nearest(name, known).filter(|near| SettingOwner::of(near) != SettingOwner::Nodes) {
        Some(near) => {
            let error = Diagnostic::new(0..0, format!("unknown setting \"{name}\""));
            Err(error.help(format!("did you mean \"{near}\"?")))
        }
        None => Ok(()),
    }
}

/// Returns the pointer to a setting in each topic of each cluster.
fn topic_pointers(root: &Tree, name: &str) -> Result<Vec<String>, Diagnostic> {
    let named = root.field("clusters").map_or(&[][..], Tree::entries).iter();
    let owners = named.map(|cluster| (format!("/clusters/{}", cluster.key), &cluster.value));
    let mut pointers = Vec::new();
    for (owner, tree) in owners.chain([(String::new(), root)]) {
        let count = tree.field("topics").map_or(0, |topics| topics.one_or_many().len());
        pointers.extend((0..count).map(|index| format!("{owner}/topics/{index}/config/{name}")));
    }

    if pointers.is_empty() {
        let help = match topic_key(name).and_then(|key| key.server_synonym) {
            Some(default) => format!("set {default}, the nodes' default for all topics"),
            None => "add a topic to \"topics\"".to_owned(),
        };
        let text = format!("{name} is a setting of topics, and the scenario declares none");
        return Err(Diagnostic::new(0..0, text).help(help));
    }
    Ok(pointers)
}

/// Returns the pointer to a setting in each client that has such a setting.
fn client_pointers(root: &Tree, name: &str) -> Result<Vec<String>, Diagnostic> {
    let has_setting = |kind: &ClientKind| client::config::setting(*kind, name).is_some();
    let mut pointers = Vec::new();
    for client in root.field("clients").map_or(&[][..], Tree::entries) {
        for (kind, parts) in CONFIGURED_CLIENTS {
            if client.value.field(kind).is_some() && parts.iter().any(has_setting) {
                pointers.push(format!("/clients/{}/{kind}/config/{name}", pointer_segment(&client.key)));
            }
        }
    }

    if pointers.is_empty() {
        let text = format!("{name} is a setting of clients, and none in \"clients\" has such a setting");
        let help = "programs, mirrors and commands have settings of their own: change it there";
        return Err(Diagnostic::new(0..0, text).help(help));
    }
    Ok(pointers)
}

/// Escapes a key for a JSON pointer.
pub(crate) fn pointer_segment(key: &str) -> String {
    key.replace('~', "~0").replace('/', "~1")
}

/// Applies a variant's `set`, `then` and `finally`. A variant that replaces `finally` keeps `fail_on_loss` unless it sets
/// that key, since a loss would otherwise pass unnoticed.
pub(crate) fn apply_variant(root: &mut Tree, variant: &Tree) -> Result<(), Diagnostic> {
    super::verbs::show::check_answer(root, variant)?;

    let loss_rule = |root: &Tree| root.field("finally")?.field("fail_on_loss").cloned();
    let of_file = loss_rule(root);
    for change in variant.field("set").map_or(&[][..], Tree::entries) {
        set(root, &change.key, change.key_span.clone(), change.value.clone())?;
    }
    if let Some(then) = variant.field("then")
        && let Some(Tree { kind: Kind::List(steps), .. }) = root.field_mut("steps")
    {
        steps.extend_from_slice(then.one_or_many());
    }

    let inherited = loss_rule(root).or(of_file);
    if let Some(finally) = variant.field("finally") {
        root.set("/finally", finally.span.clone(), finally.clone())?;
    }
    match (loss_rule(root), inherited) {
        (None, Some(rule)) => set(root, "/finally/fail_on_loss", rule.span.clone(), rule),
        _ => Ok(()),
    }
}

/// Like [`Tree::set`], but either name of a topic's replicas replaces the other, and a missing `config` or `finally`
/// is added.
pub(crate) fn set(root: &mut Tree, pointer: &str, span: Range<usize>, value: Tree) -> Result<(), Diagnostic> {
    let parts: Vec<&str> = pointer.split('/').collect();
    if let ["", "chapter", ..] = &parts[..] {
        let error =
            Diagnostic::new(span, "the tabs of a chapter are no part of a run, so a run cannot change them");
        return Err(error.help("edit \"chapter\" in the file"));
    }
    if let ["", owner @ .., "topics", index, key] = &parts[..]
        && REPLICAS.contains(key)
        && let Some(owner) = owner.iter().try_fold(&mut *root, |tree, key| tree.field_mut(key))
        && let Some(Tree { kind: Kind::List(topics), .. }) = owner.field_mut("topics")
        && let Some(topic) = index.parse().ok().and_then(|index: usize| topics.get_mut(index))
    {
        REPLICAS.iter().filter(|name| *name != key).for_each(|name| topic.remove(name));
    }
    if let ["", owner @ .., section @ ("config" | "finally"), _] = &parts[..]
        && owner
            .iter()
            .try_fold(&*root, |tree, key| child(tree, key))
            .is_some_and(|it| it.field(section).is_none())
    {
        let empty = Tree { span: span.clone(), kind: Kind::Map(Vec::new()) };
        root.set(&parts[..parts.len() - 1].join("/"), span.clone(), empty)?;
    }
    root.set(pointer, span, value)
}

/// Returns the element or the value that one segment of a JSON pointer names.
pub(crate) fn child<'t>(tree: &'t Tree, segment: &str) -> Option<&'t Tree> {
    match &tree.kind {
        Kind::List(items) => items.get(segment.parse::<usize>().ok()?),
        _ => tree
            .entries()
            .iter()
            .find(|entry| pointer_segment(&entry.key) == segment)
            .map(|entry| &entry.value),
    }
}

/// Gives all nodes of all clusters a setting, also those that have their own value or draw one.
fn set_on_all_nodes(root: &mut Tree, name: &str, value: &Tree) -> Result<(), Diagnostic> {
    let pointer = format!("/config/{name}");
    if let Some(Tree { kind: Kind::Map(draws), .. }) = root.field_mut("swarm") {
        let is_of_nodes = |key: &str| key.starts_with("/cluster") && !key.contains("/topics/");
        draws.retain(|draw| !(is_of_nodes(&draw.key) && draw.key.ends_with(&pointer)));
    }
    let clusters: Vec<&mut Tree> = match root.field("cluster") {
        Some(_) => root.field_mut("cluster").into_iter().collect(),
        None => values_of(root, "clusters").collect(),
    };
    for cluster in clusters {
        for role in ["brokers", "controllers"] {
            values_of(cluster, role).for_each(|node| node.remove_entry("config", name));
        }
        set(cluster, &pointer, 0..0, value.clone())?;
    }
    Ok(())
}

/// Returns the values of the object under `key`.
fn values_of<'t>(tree: &'t mut Tree, key: &str) -> impl Iterator<Item = &'t mut Tree> + use<'t> {
    let entries: &mut [Entry] = match tree.field_mut(key) {
        Some(Tree { kind: Kind::Map(entries), .. }) => entries,
        _ => &mut [],
    };
    entries.iter_mut().map(|entry| &mut entry.value)
}
