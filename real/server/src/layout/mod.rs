//! Plans a start: applies a request on top of the cluster that its directory has.
//!
//! The directory has the cluster's [`description`], and one folder for each node, named after it.
//!
//! A later start can add brokers, but not remove them or change the number of controllers. If it is refused or killed
//! before it is ready, the directory keeps its earlier settings and security, and only the added brokers stay.
//!
//! If a later start names a scenario, each earlier `--set` is applied to it again, except to a topic that this start
//! creates. A scenario is refused if one of its topics exists with another size, or without one of its settings. The
//! nodes must start to find that out, but delete nothing before `log.initial.task.delay.ms`, by default 30 seconds.

mod description;
mod directory;
mod settings;

use std::path::Path;

use broker_core::mutant::Mutants;

use crate::{ClusterSpec, NodeSpec, UpError};
pub(crate) use description::Description;
pub(crate) use directory::Content;
pub use settings::{SettingChanges, yields_to};

const FIRST_CONTROLLER_ID: i32 = 101;
const DEFAULT_BROKERS: u32 = 3;
/// Maximum number of brokers, and of controllers, that a count can ask for.
const MAX_NODES_PER_ROLE: u32 = 100;

/// The cluster to start, and what its directory has of it.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    pub found: Content,
    /// Its nodes begin with the brokers. A new dynamic quorum has no ports yet.
    pub description: Description,
    pub has_dynamic_quorum: bool,
    pub changes: SettingChanges,
}

impl Layout {
    /// Combines a request with what its directory has. Writes nothing.
    pub(crate) fn plan(spec: &ClusterSpec) -> Result<Layout, UpError> {
        for (role, count) in [("brokers", spec.brokers), ("controllers", spec.controllers)] {
            if count.is_some_and(|count| count == 0 || count > MAX_NODES_PER_ROLE) {
                return Err(UpError::Count { role, max: MAX_NODES_PER_ROLE });
            }
        }

        let found = spec.dir.as_deref().map_or(Ok(Content::Empty), Content::read)?;
        let mut description = Description { is_unfinished: true, ..Description::default() };
        if let Some((stored, dir)) = found.cluster().zip(spec.dir.as_deref()) {
            check_growth(&stored.description, spec, dir)?;
            description.clone_from(&stored.description);
        }

        description.nodes.extend(new_nodes(&description.nodes, spec));
        description.nodes.sort_by_key(|node| (!node.broker, node.id));
        let mut changes = description.apply_settings(spec);
        description.add_overrides(&spec.overrides);
        // Without a description, nothing tells which of a scenario's settings are new.
        if found.cluster().is_some_and(|cluster| !cluster.is_described) {
            changes.applied.clone_from(&spec.settings);
        }

        description.release = spec.release.or(description.release);
        if !spec.nodes.is_empty() || spec.mutants != Mutants::NONE {
            description.mutants = spec.mutants;
        }

        let has_dynamic_quorum = spec.has_dynamic_quorum || !description.quorum_ports.is_empty();
        Ok(Layout { found, description, has_dynamic_quorum, changes })
    }

    /// Returns what the directory must have before the nodes start, unless it has that already. An existing cluster gets
    /// only the new nodes, because the metadata log registers them even if the start then fails.
    pub(crate) fn description_during_start(&self) -> Option<Description> {
        let Some(stored) = self.found.cluster() else { return Some(self.description.clone()) };
        let mut grown = stored.description.clone();
        let is_new = |node: &&NodeSpec| stored.description.nodes.iter().all(|it| it.id != node.id);
        grown.nodes.extend(self.description.nodes.iter().filter(is_new).cloned());
        (grown.nodes.len() > stored.description.nodes.len()).then_some(grown)
    }

    /// Returns `None` if no node is formatted.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        self.found.cluster()?.id.as_deref()
    }

    pub(crate) fn is_formatted(&self, node: &str) -> bool {
        self.found.cluster().is_some_and(|cluster| cluster.formatted.contains(node))
    }
}

/// Returns the [`ClusterSpec::overrides`] and [`ClusterSpec::settings`] of the earlier starts in a directory, as
/// `KEY=VALUE`, oldest first. A directory that cannot be used has none, and [`Cluster::up`](crate::Cluster::up) says why.
pub fn kept_overrides(dir: &Path) -> Vec<String> {
    match Content::read(dir) {
        Ok(Content::Cluster(cluster)) => cluster.description.kept_overrides(),
        _ => Vec::new(),
    }
}

/// Returns the numbers of brokers and of controllers.
fn counts(nodes: &[NodeSpec]) -> (u32, u32) {
    let count = |has_role: fn(&&NodeSpec) -> bool| nodes.iter().filter(has_role).count() as u32;
    (count(|node| node.broker), count(|node| node.controller))
}

/// Returns the nodes that a request adds to the existing ones.
fn new_nodes(existing: &[NodeSpec], spec: &ClusterSpec) -> Vec<NodeSpec> {
    if !spec.nodes.is_empty() {
        return spec
            .nodes
            .iter()
            .filter(|node| existing.iter().all(|it| it.id != node.id))
            .cloned()
            .collect();
    }

    let missing = |wanted: Option<u32>, found: u32, default: u32| {
        wanted.unwrap_or(if found > 0 { found } else { default }) - found
    };
    let (brokers, controllers) = counts(existing);
    numbered_nodes(
        existing,
        missing(spec.brokers, brokers, DEFAULT_BROKERS),
        missing(spec.controllers, controllers, 1),
    )
}

/// Returns further nodes with one role each, and the lowest free ids.
fn numbered_nodes(existing: &[NodeSpec], brokers: u32, controllers: u32) -> Vec<NodeSpec> {
    let mut nodes = Vec::new();
    for (broker, first, count) in [(true, 1, brokers), (false, FIRST_CONTROLLER_ID, controllers)] {
        let taken: Vec<i32> = existing.iter().chain(&nodes).map(|node: &NodeSpec| node.id).collect();
        let ids = (first..).filter(|id| !taken.contains(id)).take(count as usize);
        nodes.extend(ids.map(|id| NodeSpec { id, broker, controller: !broker, ..NodeSpec::default() }));
    }
    nodes
}

/// Checks that a request changes no node of an existing cluster. It may add brokers.
fn check_growth(stored: &Description, spec: &ClusterSpec, dir: &Path) -> Result<(), UpError> {
    let dir = dir.to_owned();
    let (brokers, controllers) = counts(&stored.nodes);
    if let Some(requested) = spec.controllers.filter(|count| *count != controllers) {
        return Err(UpError::SizeMismatch { dir, role: "controllers", requested, existing: controllers });
    }
    if let Some(requested) = spec.brokers.filter(|count| *count < brokers) {
        return Err(UpError::SizeMismatch { dir, role: "brokers", requested, existing: brokers });
    }
    if spec.nodes.is_empty() {
        return Ok(());
    }

    let is_among = |node: &NodeSpec, all: &[NodeSpec]| {
        all.iter().any(|it| it.id == node.id && it.roles() == node.roles() && it.paths().eq(node.paths()))
    };
    let changed = stored.nodes.iter().find(|node| !is_among(node, &spec.nodes));
    let added = spec.nodes.iter().find(|node| node.controller && !is_among(node, &stored.nodes));
    let difference = match (changed, added) {
        (Some(node), _) => format!("{} is missing, or has other roles or log directories", node.name()),
        (_, Some(node)) => format!("{} is a new controller", node.name()),
        _ if spec.has_dynamic_quorum == stored.quorum_ports.is_empty() => {
            "only one has a dynamic quorum".into()
        }
        _ => return Ok(()),
    };
    Err(UpError::OtherNodes { dir, difference })
}
