//! The cache of releases. An entry is filled under a temporary name, so it is complete or absent.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::error::{ReleaseError, at};

/// The start of the name of an unfinished entry. The process that fills it holds a lock on it.
const UNFINISHED: &str = ".unfinished-";

fn root() -> Result<PathBuf, ReleaseError> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let cache = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
    Ok(cache.ok_or(ReleaseError::NoCache)?.join("highwater/kafka"))
}

/// Returns the directory of an entry, after `fill` has created its content if it did not exist.
pub fn entry(
    name: &str,
    fill: impl FnOnce(&Path) -> Result<(), ReleaseError>,
) -> Result<PathBuf, ReleaseError> {
    entry_in(&root()?, name, fill)
}

fn entry_in(
    root: &Path,
    name: &str,
    fill: impl FnOnce(&Path) -> Result<(), ReleaseError>,
) -> Result<PathBuf, ReleaseError> {
    fs::create_dir_all(root).map_err(at(root))?;
    // The supervisor recognises a release's directory by its real name.
    let root = root.canonicalize().map_err(at(root))?;
    let dir = root.join(name);
    remove_abandoned(&root);
    if dir.is_dir() {
        return Ok(dir);
    }
    let unfinished = tempfile::Builder::new().prefix(UNFINISHED).tempdir_in(&root).map_err(at(&root))?;
    let _lock = lock(unfinished.path()).map_err(at(unfinished.path()))?;
    fill(unfinished.path())?;
    match fs::rename(unfinished.path(), &dir) {
        // Another process has filled the same entry meanwhile.
        Err(error) if !dir.is_dir() => Err(at(&dir)(error)),
        _ => Ok(dir),
    }
}

/// The lock ends with the file, and so also with its process.
fn lock(dir: &Path) -> io::Result<File> {
    let file = File::open(dir)?;
    os::lock::try_lock(&file)?;
    Ok(file)
}

/// Removes what killed processes have left. What cannot be removed only takes space.
fn remove_abandoned(root: &Path) {
    let entries = fs::read_dir(root).into_iter().flatten().flatten();
    for dir in
        entries.filter(|it| it.file_name().to_string_lossy().starts_with(UNFINISHED)).map(|it| it.path())
    {
        // An empty one may be about to be locked.
        let has_content = fs::read_dir(&dir).is_ok_and(|mut entries| entries.next().is_some());
        if has_content && lock(&dir).is_ok() {
            let _ = fs::remove_dir_all(&dir);
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_complete_or_absent() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join(".unfinished-killed/libs")).unwrap();
        let write = |dir: &Path| fs::write(dir.join("file"), "content").map_err(at(dir));
        let interrupted = entry_in(root.path(), "a", |dir| write(dir).and(Err(ReleaseError::Interrupted)));
        assert!(matches!(interrupted, Err(ReleaseError::Interrupted)));
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);

        let beside_another =
            |dir: &Path| write(dir).and_then(|()| entry_in(root.path(), "b", write)).map(drop);
        let dir = entry_in(root.path(), "a", beside_another).unwrap();
        assert_eq!(fs::read_to_string(dir.join("file")).unwrap(), "content");
        assert_eq!(entry_in(root.path(), "a", |_| panic!("it is filled once")).unwrap(), dir);
    }
}
