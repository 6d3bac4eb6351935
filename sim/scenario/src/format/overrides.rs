//! Changes to the tree of a scenario: by a variant, by `swarm` or by `--set`.

use std::ops::Range;

use crate::diagnostic::Diagnostic;
use crate::syntax::tree::{Entry, Kind, Tree};

/// The two names of a topic's number of replicas.
const REPLICAS: [&str; 2] = ["replication_factor", "replicas"];

pub(crate) fn apply_variant(root: &mut Tree, variant: &Tree) -> Result<(), Diagnostic> {
    for change in variant.field("set").map_or(&[][..], Tree::entries) {
        set(root, &change.key, change.key_span.clone(), change.value.clone())?;
    }
    variant
        .field("finally")
        .map_or(Ok(()), |finally| root.set("/finally", finally.span.clone(), finally.clone()))
}

/// Like [`Tree::set`], but either name of a topic's replicas replaces the other.
pub(crate) fn set(root: &mut Tree, pointer: &str, span: Range<usize>, value: Tree) -> Result<(), Diagnostic> {
    let parts: Vec<&str> = pointer.split('/').collect();
    if let ["", owner @ .., "topics", index, key] = &parts[..]
        && REPLICAS.contains(key)
        && let Some(owner) = owner.iter().try_fold(&mut *root, |tree, key| tree.field_mut(key))
        && let Some(Tree { kind: Kind::List(topics), .. }) = owner.field_mut("topics")
        && let Some(topic) = index.parse().ok().and_then(|index: usize| topics.get_mut(index))
    {
        REPLICAS.iter().filter(|name| *name != key).for_each(|name| topic.remove(name));
    }
    root.set(pointer, span, value)
}

/// Gives all nodes of all clusters a setting, also those that have their own value or draw one.
pub(crate) fn set_on_all_nodes(root: &mut Tree, name: &str, value: &Tree) -> Result<(), Diagnostic> {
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
        if cluster.field("config").is_none() {
            cluster.set("/config", 0..0, Tree { span: 0..0, kind: Kind::Map(Vec::new()) })?;
        }
        cluster.set(&pointer, 0..0, value.clone())?;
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
