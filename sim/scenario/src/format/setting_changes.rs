//! The keys `config` and `unset` of `start` and `roll`, which edit a node's `server.properties` before it starts.

use wire::sorted::SortedMap;

use super::names::{Names, only_nodes};
use super::settings::{ConfigScope, settings};
use crate::diagnostic::Diagnostic;
use crate::syntax::read;
use crate::syntax::schema::{Field, Schema, opt};
use crate::syntax::tree::Tree;
use crate::{Implementation, Verb};

pub(crate) const STEP_KEYS: [Field; 2] = [
    opt(
        "config",
        Schema::Map(&Schema::Scalar),
        "start, roll: Kafka settings that the nodes have from now on.",
    ),
    opt(
        "unset",
        Schema::List(&Schema::Text),
        "start, roll: The names of settings that return to Kafka's default on these nodes.",
    ),
];

/// Settings by which other processes and the checkers find a node and its data.
const FIXED: [&str; 9] = [
    "node.id",
    "broker.id",
    "process.roles",
    "listeners",
    "listener.security.protocol.map",
    "controller.listener.names",
    "log.dirs",
    "log.dir",
    "metadata.log.dir",
];

/// An edit of a node's static settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettingChanges {
    pub set: SortedMap<String, String>,
    pub unset: Vec<String>,
}

impl SettingChanges {
    pub fn is_empty(&self) -> bool {
        self.set.is_empty() && self.unset.is_empty()
    }

    pub fn apply(&self, settings: &mut SortedMap<String, String>) {
        settings.retain(|name, _| !self.unset.contains(name));
        for (name, value) in &self.set {
            settings.insert(name.clone(), value.clone());
        }
    }
}

/// Parses `config` and `unset` of a step.
pub(crate) fn of_step(
    tree: &Tree,
    verb: &Verb,
    names: &Names<'_>,
) -> Result<Option<Box<SettingChanges>>, Diagnostic> {
    let (config, unset) = (tree.field("config"), tree.field("unset").map_or(&[][..], Tree::one_or_many));
    let mut changes =
        SettingChanges { set: settings(config, ConfigScope::Node, names.implementation)?, unset: Vec::new() };
    let mut named: Vec<_> = config.iter().flat_map(|c| c.entries()).map(|e| (&*e.key, &e.key_span)).collect();
    for item in unset {
        let name = read::text(item)?;
        if names.implementation == Implementation::Core && broker_core::config::node_key(name).is_none() {
            return Err(item.error(format!("unknown broker setting \"{name}\"")));
        }
        named.push((name, &item.span));
        changes.unset.push(name.to_owned());
    }
    if let Some((name, span)) = named.into_iter().find(|(name, _)| FIXED.contains(name)) {
        let text = format!("\"{name}\" cannot change during a run");
        return Err(Diagnostic::new(span.clone(), text).help("set it in the cluster's \"config\""));
    }
    if changes.is_empty() {
        return Ok(None);
    }
    only_nodes(verb.started_targets().to_vec(), tree.required(verb.word())?, names)?;
    Ok(Some(Box::new(changes)))
}
