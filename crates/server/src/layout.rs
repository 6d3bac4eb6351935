//! Layout of a cluster's directory: one subdirectory per node, named after it. This module only reads.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use wire::sorted::SortedMap;

use crate::UpError;

/// Id of the first controller; broker ids are lower.
const FIRST_CONTROLLER_ID: i32 = 101;
/// Maximum number of brokers, and of controllers, on one machine.
const MAX_NODES_PER_ROLE: u32 = 100;

/// A node to be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlannedNode {
    pub id: i32,
    pub broker: bool,
    /// True if its directory is already formatted.
    pub formatted: bool,
}

impl PlannedNode {
    pub(crate) fn name(&self) -> String {
        name(self.broker, self.id)
    }
}

/// The nodes to be started, brokers first, and the cluster id if one exists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub nodes: Vec<PlannedNode>,
    pub cluster_id: Option<String>,
}

fn name(broker: bool, id: i32) -> String {
    if broker { format!("broker-{id}") } else { format!("controller-{id}") }
}

/// Node directories found in a cluster's directory, with the cluster id of each formatted one.
#[derive(Default)]
struct ExistingNodes {
    brokers: SortedMap<i32, Option<String>>,
    controllers: SortedMap<i32, Option<String>>,
}

/// Plans the nodes to start from the requested counts and the directory's contents.
pub(crate) fn plan(
    dir: Option<&Path>,
    brokers: Option<u32>,
    controllers: Option<u32>,
) -> Result<Layout, UpError> {
    for (role, count) in [("brokers", brokers), ("controllers", controllers)] {
        if count.is_some_and(|count| count == 0 || count > MAX_NODES_PER_ROLE) {
            return Err(UpError::Count { role, max: MAX_NODES_PER_ROLE });
        }
    }
    let found = match dir {
        Some(dir) => scan(dir)?,
        None => ExistingNodes::default(),
    };
    let cluster_id = match dir {
        Some(dir) => common_cluster_id(dir, &found)?,
        None => None,
    };
    let existing = (found.brokers.len() as u32, found.controllers.len() as u32);
    if let Some(dir) = dir.filter(|_| cluster_id.is_some()) {
        let changed = controllers.filter(|count| *count != existing.1);
        let fewer = brokers.filter(|count| *count < existing.0);
        if let Some((role, requested, existing)) =
            changed.map(|n| ("controllers", n, existing.1)).or(fewer.map(|n| ("brokers", n, existing.0)))
        {
            return Err(UpError::SizeMismatch { dir: dir.to_owned(), role, requested, existing });
        }
    }
    let brokers = brokers.unwrap_or(if existing.0 > 0 { existing.0 } else { 3 });
    let controllers = controllers.unwrap_or(if existing.1 > 0 { existing.1 } else { 1 });
    let nodes = |broker: bool, first: i32, count: u32, found: &SortedMap<i32, Option<String>>| {
        let formatted = |id: i32| found.get(&id).is_some_and(Option::is_some);
        let ids = first..first + count as i32;
        ids.map(|id| PlannedNode { id, broker, formatted: formatted(id) }).collect::<Vec<_>>()
    };
    let mut all = nodes(true, 1, brokers, &found.brokers);
    all.extend(nodes(false, FIRST_CONTROLLER_ID, controllers, &found.controllers));
    Ok(Layout { nodes: all, cluster_id })
}

fn scan(dir: &Path) -> Result<ExistingNodes, UpError> {
    let unusable = |error| UpError::Dir { dir: dir.to_owned(), error };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(ExistingNodes::default()),
        entries => entries.map_err(unusable)?,
    };
    let mut found = ExistingNodes::default();
    let mut foreign_file = None;
    for entry in entries {
        let file = entry.map_err(unusable)?.file_name();
        let file = file.to_string_lossy();
        let id = |prefix: &str| file.strip_prefix(prefix).and_then(|id| id.parse::<i32>().ok());
        let (nodes, id) = match (id("broker-"), id("controller-")) {
            (Some(id), _) => (&mut found.brokers, id),
            (_, Some(id)) => (&mut found.controllers, id),
            _ if file.starts_with('.') || is_security_dir(&dir.join(&*file)) => continue,
            _ => {
                foreign_file.get_or_insert(file.into_owned());
                continue;
            }
        };
        nodes.insert(id, read_cluster_id(&dir.join(&*file)).map_err(unusable)?);
    }
    match foreign_file {
        Some(file) if found.brokers.is_empty() && found.controllers.is_empty() => {
            Err(UpError::NoCluster { dir: dir.to_owned(), file })
        }
        _ => Ok(found),
    }
}

/// True for the directory that a secured cluster writes before those of its nodes.
fn is_security_dir(path: &Path) -> bool {
    path.ends_with(crate::cluster::DIR_NAME) && path.join("client.properties").exists()
}

/// Returns the cluster id in a node's `meta.properties`; `None` if the node was never formatted.
fn read_cluster_id(node: &Path) -> std::io::Result<Option<String>> {
    match fs::read(node.join("meta.properties")) {
        Ok(bytes) => {
            let meta =
                wire::properties::load(&bytes).map_err(|e| std::io::Error::new(ErrorKind::InvalidData, e))?;
            Ok(meta.get("cluster.id").map(|id| id.trim().to_owned()))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn common_cluster_id(dir: &Path, found: &ExistingNodes) -> Result<Option<String>, UpError> {
    let brokers = found.brokers.iter().map(|(id, cluster)| (true, *id, cluster));
    let controllers = found.controllers.iter().map(|(id, cluster)| (false, *id, cluster));
    let mut first: Option<(PathBuf, &String)> = None;
    for (broker, id, cluster) in brokers.chain(controllers) {
        let Some(cluster) = cluster else { continue };
        let node = dir.join(name(broker, id));
        match &first {
            Some((other, expected)) if *expected != cluster => {
                let ids = [(*expected).clone(), cluster.clone()];
                return Err(UpError::TwoClusters { nodes: [other.clone(), node], ids });
            }
            Some(_) => {}
            None => first = Some((node, cluster)),
        }
    }
    Ok(first.map(|(_, id)| id.clone()))
}
