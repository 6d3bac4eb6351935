//! Layout of a cluster's directory: one folder per node, named after it.
//!
//! The folders describe a cluster of brokers 1, 2, … and controllers 101, 102, …. Any other cluster also has
//! the file `nodes.properties`, with what must stay the same at each start: the roles and the log directories
//! of each node, and the ports that the metadata log of a dynamic quorum has stored.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use wire::sorted::{SortedMap, SortedSet};

use crate::cluster::{PATH_SETTINGS, Settings, property, write_file};
use crate::disk::resolve_path;
use crate::{ClusterSpec, NodeSpec, UpError};

const NODES_FILE: &str = "nodes.properties";
const FIRST_CONTROLLER_ID: i32 = 101;
/// Maximum number of brokers, and of controllers, that a count can ask for.
const MAX_NODES_PER_ROLE: u32 = 100;

/// The nodes of a cluster, and what its directory has of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Layout {
    /// Brokers first.
    pub nodes: Vec<NodeSpec>,
    /// `None` for a new cluster.
    pub cluster_id: Option<String>,
    /// The names of the nodes that are formatted.
    pub formatted: SortedSet<String>,
    pub has_dynamic_quorum: bool,
    /// The port of each controller of an existing dynamic quorum, by id.
    pub quorum_ports: SortedMap<i32, u16>,
}

impl Layout {
    /// Combines a request with what its directory has. Writes nothing.
    pub(crate) fn plan(spec: &ClusterSpec) -> Result<Layout, UpError> {
        for (role, count) in [("brokers", spec.brokers), ("controllers", spec.controllers)] {
            if count.is_some_and(|count| count == 0 || count > MAX_NODES_PER_ROLE) {
                return Err(UpError::Count { role, max: MAX_NODES_PER_ROLE });
            }
        }
        let mut layout = spec.dir.as_deref().map(Layout::read).transpose()?.unwrap_or_default();
        match spec.dir.as_deref().filter(|_| layout.cluster_id.is_some()) {
            Some(dir) => layout.check_growth(spec, dir)?,
            // Nothing depends on a first start that has formatted no node.
            None if spec.brokers.or(spec.controllers).is_some() || !spec.nodes.is_empty() => {
                layout = Layout { has_dynamic_quorum: spec.has_dynamic_quorum, ..Layout::default() };
            }
            None => {}
        }
        if spec.nodes.is_empty() {
            let missing = |wanted: Option<u32>, found: u32, default: u32| {
                wanted.unwrap_or(if found > 0 { found } else { default }) - found
            };
            let (brokers, controllers) = layout.counts();
            layout.add_nodes(missing(spec.brokers, brokers, 3), missing(spec.controllers, controllers, 1));
        } else {
            layout.nodes.clone_from(&spec.nodes);
        }
        layout.nodes.sort_by_key(|node| (!node.broker, node.id));
        Ok(layout)
    }

    /// Returns the numbers of brokers and of controllers.
    fn counts(&self) -> (u32, u32) {
        let count = |has_role: fn(&&NodeSpec) -> bool| self.nodes.iter().filter(has_role).count() as u32;
        (count(|node| node.broker), count(|node| node.controller))
    }

    /// Adds nodes with one role each, and the lowest free ids.
    fn add_nodes(&mut self, brokers: u32, controllers: u32) {
        for (broker, first, count) in [(true, 1, brokers), (false, FIRST_CONTROLLER_ID, controllers)] {
            let taken: Vec<i32> = self.nodes.iter().map(|node| node.id).collect();
            let ids = (first..).filter(|id| !taken.contains(id)).take(count as usize);
            self.nodes.extend(ids.map(|id| NodeSpec {
                id,
                broker,
                controller: !broker,
                ..NodeSpec::default()
            }));
        }
    }

    /// Checks that a request changes nothing of an existing cluster, except that it may add brokers.
    fn check_growth(&self, spec: &ClusterSpec, dir: &Path) -> Result<(), UpError> {
        let (dir, (brokers, controllers)) = (dir.to_owned(), self.counts());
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
        let changed = self.nodes.iter().find(|node| !is_among(node, &spec.nodes));
        let added = spec.nodes.iter().find(|node| node.controller && !is_among(node, &self.nodes));
        let difference = match (changed, added) {
            (Some(node), _) => format!("{} is missing, or has other roles or log directories", node.name()),
            (_, Some(node)) => format!("{} is a new controller", node.name()),
            _ if spec.has_dynamic_quorum != self.has_dynamic_quorum => "only one has a dynamic quorum".into(),
            _ => return Ok(()),
        };
        Err(UpError::OtherNodes { dir, difference })
    }

    fn read(dir: &Path) -> Result<Layout, UpError> {
        let unusable = |error| UpError::Dir { dir: dir.to_owned(), error };
        let (mut layout, folders) = (Layout::default(), node_folders(dir)?);
        match read_properties(&dir.join(NODES_FILE)).map_err(unusable)? {
            Some(file) => layout.load(&file).ok_or_else(|| {
                unusable(io::Error::new(ErrorKind::InvalidData, format!("its {NODES_FILE} is damaged")))
            })?,
            None => {
                let brokers = folders.iter().filter(|name| name.starts_with("broker-")).count();
                layout.add_nodes(brokers as u32, (folders.len() - brokers) as u32);
            }
        }
        let mut first: Option<(PathBuf, String)> = None;
        for name in folders {
            let paths =
                layout.nodes.iter().find(|node| node.name() == name).and_then(|node| node.paths().next());
            let log_dir = paths.and_then(|(_, dirs)| dirs.split(',').next()).unwrap_or_default();
            let folder = dir.join(&name);
            let meta = read_properties(&resolve_path(&folder, log_dir.trim()).join("meta.properties"));
            let Some(id) = meta.map_err(unusable)?.and_then(|mut meta| meta.remove("cluster.id")) else {
                continue;
            };
            let (other, expected) = first.get_or_insert_with(|| (folder.clone(), id.trim().to_owned()));
            if expected != id.trim() {
                let ids = [expected.clone(), id.trim().to_owned()];
                return Err(UpError::TwoClusters { nodes: [other.clone(), folder], ids });
            }
            layout.formatted.insert(name);
        }
        layout.cluster_id = first.map(|(_, id)| id);
        Ok(layout)
    }

    /// Takes the nodes from the entries of `nodes.properties`. Returns `None` if one is malformed.
    fn load(&mut self, file: &Settings) -> Option<()> {
        for (key, roles) in file {
            let Some(id) = key.strip_suffix(".process.roles") else { continue };
            let value = |name: &str| file.get(&format!("{id}.{name}"));
            let paths =
                PATH_SETTINGS.iter().filter_map(|name| Some(((*name).to_owned(), value(name)?.clone())));
            let node = NodeSpec {
                id: id.parse().ok()?,
                broker: roles.contains("broker"),
                controller: roles.contains("controller"),
                is_observer: false,
                settings: paths.collect(),
            };
            if let Some(port) = value("controller.port") {
                self.quorum_ports.insert(node.id, port.parse().ok()?);
                self.has_dynamic_quorum = true;
            }
            let is_valid = node.roles() == roles;
            self.nodes.push(is_valid.then_some(node)?);
        }
        (!self.nodes.is_empty()).then_some(())
    }

    /// Writes `nodes.properties`, if the folders alone would describe other nodes.
    pub(crate) fn save(&self, dir: &Path, controller_ports: &SortedMap<i32, u16>) -> io::Result<()> {
        let (mut implied, (brokers, controllers)) = (Layout::default(), self.counts());
        implied.add_nodes(brokers, controllers);
        let (path, text) = (dir.join(NODES_FILE), self.to_text(controller_ports));
        if text == implied.to_text(controller_ports) && !path.exists() {
            return Ok(());
        }
        write_file(&path, &text, true)?;
        os::file::sync_dir(dir)
    }

    fn to_text(&self, controller_ports: &SortedMap<i32, u16>) -> String {
        let mut text = String::new();
        for node in &self.nodes {
            let port = controller_ports.get(&node.id).filter(|_| self.has_dynamic_quorum).map(u16::to_string);
            let entries = [("process.roles", node.roles())].into_iter().chain(node.paths());
            let entries = entries.chain(port.as_deref().map(|port| ("controller.port", port)));
            text.extend(entries.map(|(name, value)| property(&format!("{}.{name}", node.id), value)));
        }
        text
    }
}

/// Returns the names of the nodes' folders, in order. Fails if there are only files of something else.
fn node_folders(dir: &Path) -> Result<SortedSet<String>, UpError> {
    let unusable = |error| UpError::Dir { dir: dir.to_owned(), error };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(SortedSet::new()),
        entries => entries.map_err(unusable)?,
    };
    let (mut folders, mut foreign_file) = (SortedSet::new(), None);
    for entry in entries {
        let file = entry.map_err(unusable)?.file_name().to_string_lossy().into_owned();
        let id = file.strip_prefix("broker-").or(file.strip_prefix("controller-"));
        if id.is_some_and(|id| id.parse::<i32>().is_ok()) {
            folders.insert(file);
        } else if !file.starts_with('.') && file != NODES_FILE && !is_security_dir(&dir.join(&file)) {
            foreign_file.get_or_insert(file);
        }
    }
    match foreign_file {
        Some(file) if folders.is_empty() => Err(UpError::NoCluster { dir: dir.to_owned(), file }),
        _ => Ok(folders),
    }
}

/// True for the directory that a secured cluster writes before those of its nodes.
fn is_security_dir(path: &Path) -> bool {
    path.ends_with(crate::cluster::DIR_NAME) && path.join("client.properties").exists()
}

/// Returns `None` if the file does not exist.
fn read_properties(path: &Path) -> io::Result<Option<Settings>> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        bytes => bytes?,
    };
    wire::properties::load(&bytes).map(Some).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}
