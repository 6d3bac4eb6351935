//! Verifies that a node's directories belong to it and to the same cluster.
//!
//! Follows Kafka's `MetaPropertiesEnsemble` and `KafkaRaftServer.initializeLogDirs`.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::OpenError;
use crate::config::NodeConfig;
use crate::disk::Disk;
use crate::log::{LogDir, LogError};
use crate::metadata::directory;
use crate::raft::PARTITION_DIR;

/// The directories of a node.
#[derive(Default)]
pub(super) struct Directories {
    /// Usable directories; never empty.
    pub online: Vec<LogDir>,
    /// Errors of the offline directories.
    pub errors: Vec<LogError>,
}

/// Returns the metadata log directory and the log directories, without duplicates.
pub(super) fn directories(config: &NodeConfig) -> impl Iterator<Item = &str> {
    let metadata = Some(config.metadata.dir.as_str()).filter(|dir| !config.log_dirs.iter().any(|d| d == dir));
    metadata.into_iter().chain(config.log_dirs.iter().map(String::as_str))
}

/// Reads and cross-checks the directories. One that is unreadable or has a corrupt `meta.properties` starts
/// offline, unless it holds the metadata log, which is fatal.
pub(super) fn read_directories(
    config: &NodeConfig,
    disk: &mut dyn Disk,
    read: impl Fn(&str, &mut dyn Disk) -> Result<LogDir, LogError>,
) -> Result<Directories, OpenError> {
    let mut found = Directories::default();
    for path in directories(config) {
        match read(path, disk).and_then(validate_meta_properties) {
            Ok(dir) => {
                verify(config, &dir, &found.online)?;
                found.online.push(dir);
            }
            Err(error) if path == config.metadata.dir => {
                return Err(OpenError::MetadataDir { dir: path.to_string(), error });
            }
            Err(error) => found.errors.push(error),
        }
    }
    // Otherwise reordering `log.dirs` would start a new metadata log.
    for dir in found.online.iter().filter(|dir| dir.path != config.metadata.dir) {
        if disk.exists(&format!("{}/{PARTITION_DIR}", dir.path)) {
            let configured = config.metadata.dir.clone();
            return Err(OpenError::MisplacedMetadataLog { dir: dir.path.clone(), configured });
        }
    }
    if config.roles.broker && !found.online.iter().any(|d| config.log_dirs.contains(&d.path)) {
        return Err(OpenError::NoLogDir(config.log_dirs.join(", ")));
    }
    Ok(found)
}

/// Rejects a `meta.properties` that Kafka's `MetaProperties.Builder` rejects.
fn validate_meta_properties(dir: LogDir) -> Result<LogDir, LogError> {
    let value = |key: &str| dir.meta.get(key).map(|value| value.trim());
    let reason: String = match value("version").unwrap_or("0") {
        "1" if value("node.id").is_none() => "node.id was not found".into(),
        "1" if dir.cluster_id().is_none() => "cluster.id was not found".into(),
        "0" | "1" => match (value("node.id").or(value("broker.id")), value("directory.id")) {
            (Some(id), _) if dir.node_id().is_none() => format!("the node id {id} is not a number"),
            (_, Some(id)) if dir.directory_id().is_none() => format!("directory.id {id} is not a UUID"),
            _ => return Ok(dir),
        },
        other => format!("Unknown meta.properties version {other}: expected 0 or 1"),
    };
    Err(LogError::Malformed { path: format!("{}/meta.properties", dir.path), reason })
}

/// Checks a directory against the configuration and the directories read before it.
fn verify(config: &NodeConfig, dir: &LogDir, before: &[LogDir]) -> Result<(), OpenError> {
    let path = || dir.path.clone();
    let cluster_id = dir.cluster_id().ok_or_else(|| OpenError::NotFormatted(path()))?;
    let stored = dir.node_id().ok_or_else(|| OpenError::NoNodeId(path()))?;
    if stored != config.node_id {
        return Err(OpenError::OtherNode { dir: path(), configured: config.node_id, stored });
    }
    if let Some(expected) = before.first().and_then(LogDir::cluster_id).filter(|id| *id != cluster_id) {
        let (expected, stored) = (expected.to_string(), cluster_id.to_string());
        return Err(OpenError::OtherCluster { dir: path(), expected, stored });
    }
    let Some(id) = dir.directory_id() else { return Ok(()) };
    if directory::is_reserved(id) {
        return Err(OpenError::ReservedDirectoryId { id, dir: path() });
    }
    match before.iter().find(|other| other.directory_id() == Some(id)) {
        Some(other) => Err(OpenError::DuplicateDirectoryId { id, first: other.path.clone(), second: path() }),
        None => Ok(()),
    }
}
