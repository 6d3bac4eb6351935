//! Layout of a cluster's directory: one subdirectory per node, named after it. This module only reads.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use wire::sorted::SortedMap;

use crate::UpError;

/// Id of the first controller; broker ids are lower.
const FIRST_CONTROLLER: i32 = 101;
/// Maximum number of brokers, and of controllers, on one machine.
const MOST: u32 = 100;

/// A node to be started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Planned {
    pub id: i32,
    pub broker: bool,
    /// True if its directory is already formatted.
    pub formatted: bool,
}

impl Planned {
    pub(crate) fn name(&self) -> String {
        name(self.broker, self.id)
    }
}

/// The nodes to be started, brokers first, and the cluster id if one exists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub nodes: Vec<Planned>,
    pub cluster_id: Option<String>,
}

fn name(broker: bool, id: i32) -> String {
    if broker { format!("broker-{id}") } else { format!("controller-{id}") }
}

/// Node directories found in a cluster's directory, with the cluster id of each formatted one.
#[derive(Default)]
struct Found {
    brokers: SortedMap<i32, Option<String>>,
    controllers: SortedMap<i32, Option<String>>,
}

/// Plans the nodes to start from the requested counts and the directory's contents.
pub(crate) fn plan(
    dir: Option<&Path>,
    brokers: Option<u32>,
    controllers: Option<u32>,
) -> Result<Layout, UpError> {
    for (what, count) in [("brokers", brokers), ("controllers", controllers)] {
        if count.is_some_and(|count| count == 0 || count > MOST) {
            return Err(UpError::Count { what, most: MOST });
        }
    }
    let found = match dir {
        Some(dir) => find(dir)?,
        None => Found::default(),
    };
    let cluster_id = match dir {
        Some(dir) => one_cluster(dir, &found)?,
        None => None,
    };
    let there = (found.brokers.len() as u32, found.controllers.len() as u32);
    if let Some(dir) = dir.filter(|_| cluster_id.is_some()) {
        let changed = controllers.filter(|count| *count != there.1);
        let fewer = brokers.filter(|count| *count < there.0);
        if let Some((what, asked, there)) =
            changed.map(|n| ("controllers", n, there.1)).or(fewer.map(|n| ("brokers", n, there.0)))
        {
            return Err(UpError::OtherSize { dir: dir.to_owned(), what, asked, there });
        }
    }
    let brokers = brokers.unwrap_or(if there.0 > 0 { there.0 } else { 3 });
    let controllers = controllers.unwrap_or(if there.1 > 0 { there.1 } else { 1 });
    let nodes = |broker: bool, first: i32, count: u32, found: &SortedMap<i32, Option<String>>| {
        let formatted = |id: i32| found.get(&id).is_some_and(Option::is_some);
        let ids = first..first + count as i32;
        ids.map(|id| Planned { id, broker, formatted: formatted(id) }).collect::<Vec<_>>()
    };
    let mut all = nodes(true, 1, brokers, &found.brokers);
    all.extend(nodes(false, FIRST_CONTROLLER, controllers, &found.controllers));
    Ok(Layout { nodes: all, cluster_id })
}

fn find(dir: &Path) -> Result<Found, UpError> {
    let unusable = |error| UpError::Dir { dir: dir.to_owned(), error };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Found::default()),
        entries => entries.map_err(unusable)?,
    };
    let mut found = Found::default();
    let mut stranger = None;
    for entry in entries {
        let file = entry.map_err(unusable)?.file_name();
        let file = file.to_string_lossy();
        let id = |prefix: &str| file.strip_prefix(prefix).and_then(|id| id.parse::<i32>().ok());
        let (nodes, id) = match (id("broker-"), id("controller-")) {
            (Some(id), _) => (&mut found.brokers, id),
            (_, Some(id)) => (&mut found.controllers, id),
            _ if file.starts_with('.') => continue,
            _ => {
                stranger.get_or_insert(file.into_owned());
                continue;
            }
        };
        nodes.insert(id, cluster_of(&dir.join(&*file)).map_err(unusable)?);
    }
    match stranger {
        Some(file) if found.brokers.is_empty() && found.controllers.is_empty() => {
            Err(UpError::NoCluster { dir: dir.to_owned(), file })
        }
        _ => Ok(found),
    }
}

/// Returns the cluster id in a node's `meta.properties`; `None` if the node was never formatted.
fn cluster_of(node: &Path) -> std::io::Result<Option<String>> {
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

fn one_cluster(dir: &Path, found: &Found) -> Result<Option<String>, UpError> {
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
