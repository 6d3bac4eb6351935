//! Who uses a directory: nobody else may.

use std::fs::{self, File, OpenOptions};
use std::path::{Component, Path, PathBuf};

use broker_core::config::NodeConfig;
use rustix::fs::{FlockOperation, fcntl_lock, flock};

use crate::DirectoryError;

/// Kafka's name of the file.
pub(crate) const NAME: &str = ".lock";

/// The maximum number of symbolic links in one path, as on Linux.
const MAX_LINKS: u32 = 40;

/// Refuses two names of one directory, as `LogManager.createAndValidateLogDirs` does. The locks cannot: they belong to
/// the process.
pub(crate) fn check_distinct(root: &Path, config: &NodeConfig) -> Result<(), DirectoryError> {
    let mut seen: Vec<(PathBuf, PathBuf)> = Vec::new();
    for dir in directories(root, config) {
        let mut links_left = MAX_LINKS;
        let real = canonical(&dir, &mut links_left);
        if let Some((first, _)) = seen.iter().find(|(_, other)| *other == real) {
            return Err(DirectoryError::Duplicate { first: first.clone(), second: dir, real });
        }
        seen.push((dir, real));
    }
    Ok(())
}

/// Resolves links and `..`, also in a path that formatting has yet to create.
fn canonical(path: &Path, links_left: &mut u32) -> PathBuf {
    let mut real = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir && real.file_name().is_some() {
            real.pop();
            continue;
        }
        real.push(part);
        if let Ok(resolved) = fs::canonicalize(&real) {
            real = resolved;
        } else if let Some(target) = fs::read_link(&real).ok().filter(|_| *links_left > 0) {
            *links_left -= 1;
            real.pop();
            real = canonical(&real.join(target), links_left);
        }
    }
    real
}

fn directories(root: &Path, config: &NodeConfig) -> impl Iterator<Item = PathBuf> {
    let metadata = Some(&config.metadata.dir).filter(|dir| !config.log_dirs.contains(dir));
    config.log_dirs.iter().chain(metadata).map(move |dir| root.join(dir))
}

/// Takes the log directories of a node as Apache Kafka does, so that neither it nor another process of ours uses them
/// meanwhile. They are free again when the files are closed.
pub(crate) fn log_dirs(root: &Path, config: &NodeConfig) -> Result<Vec<File>, DirectoryError> {
    let mut locks = Vec::new();
    for dir in directories(root, config) {
        // A directory that cannot be written to is offline; the node finds that out itself.
        let Ok(file) = open(&dir) else { continue };
        if fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
            return Err(DirectoryError::Locked(dir));
        }
        locks.push(file);
    }
    Ok(locks)
}

/// Takes the directory of a whole cluster. `None`: somebody has it.
pub(crate) fn cluster_dir(dir: &Path) -> std::io::Result<Option<File>> {
    let file = open(dir)?;
    Ok(flock(&file, FlockOperation::NonBlockingLockExclusive).is_ok().then_some(file))
}

fn open(dir: &Path) -> std::io::Result<File> {
    fs::create_dir_all(dir)?;
    OpenOptions::new().write(true).create(true).truncate(false).open(dir.join(NAME))
}
