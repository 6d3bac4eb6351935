//! The cache of releases. An entry is filled under a temporary name, so it is complete or absent.

use std::fs;
use std::path::{Path, PathBuf};

use super::error::{ReleaseError, at};

/// The start of the name of an unfinished entry. The id of the process that fills it follows.
const UNFINISHED: &str = ".unfinished-";

fn root() -> Result<PathBuf, ReleaseError> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
    Ok(cache.ok_or(ReleaseError::NoCache)?.join("highwater/kafka"))
}

/// Returns the directory of an entry, after `fill` has created its content if it did not exist.
pub fn entry(name: &str, fill: impl FnOnce(&Path) -> Result<(), ReleaseError>) -> Result<PathBuf, ReleaseError> {
    entry_in(&root()?, name, fill)
}

#[expect(clippy::disallowed_methods, reason = "the process id only tells who fills an entry")]
fn entry_in(root: &Path, name: &str, fill: impl FnOnce(&Path) -> Result<(), ReleaseError>) -> Result<PathBuf, ReleaseError> {
    fs::create_dir_all(root).map_err(at(root))?;
    // The supervisor recognises a release's directory by its real name.
    let root = root.canonicalize().map_err(at(root))?;
    let dir = root.join(name);
    remove_abandoned(&root);
    if dir.is_dir() {
        return Ok(dir);
    }
    let prefix = format!("{UNFINISHED}{}-", std::process::id());
    let unfinished = tempfile::Builder::new().prefix(&prefix).tempdir_in(&root).map_err(at(&root))?;
    fill(unfinished.path())?;
    match fs::rename(unfinished.path(), &dir) {
        // Another process has filled the same entry meanwhile.
        Err(error) if !dir.is_dir() => Err(at(&dir)(error)),
        _ => Ok(dir),
    }
}

/// Removes what killed processes have left. What cannot be removed only takes space.
fn remove_abandoned(root: &Path) {
    for entry in fs::read_dir(root).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let owner = name.to_str().and_then(|name| name.strip_prefix(UNFINISHED)?.split_once('-'));
        if owner.is_some_and(|(pid, _)| !Path::new("/proc").join(pid).exists()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_complete_or_absent() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join(".unfinished-4294967295-x")).unwrap();
        let write = |dir: &Path| fs::write(dir.join("file"), "content").map_err(at(dir));
        let interrupted = entry_in(root.path(), "a", |dir| write(dir).and(Err(ReleaseError::Interrupted)));
        assert!(matches!(interrupted, Err(ReleaseError::Interrupted)));
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);

        let dir = entry_in(root.path(), "a", write).unwrap();
        assert_eq!(fs::read_to_string(dir.join("file")).unwrap(), "content");
        assert_eq!(entry_in(root.path(), "a", |_| panic!("it is filled once")).unwrap(), dir);
    }
}
