//! The files that a command writes, looked at before it begins: none of them is one that it reads, or one that it writes
//! otherwise, and a long run does not end with a folder that is not there.

use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

/// What says in a node's folder which run its disk is of.
const MARK: &str = ".highwater-run";

/// Checks where a command is to write: each file with the option that names it.
pub fn check(reads: &[&Path], writes: &[(&str, Option<&PathBuf>)]) -> Result<(), String> {
    let mut taken: Vec<(PathBuf, String)> =
        reads.iter().filter_map(|path| Some((place(path)?, "is what is read here".to_owned()))).collect();
    for (option, path) in writes {
        let Some(path) = path.filter(|path| *path != Path::new("-")) else { continue };
        let refuse = |why: &str, help: &str| {
            Err(format!("error: {option} {}: {why}\n  = help: {help}", path.display()))
        };
        if path.is_dir() {
            return refuse("this is a folder, expected a file", "name a file in it");
        }
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        if folder.is_some_and(|folder| !folder.is_dir()) {
            return refuse(
                "its folder is not there",
                "name a file in a folder that is there, or make it first",
            );
        }
        let Some(place) = place(path) else { continue };
        // A file may have several names: hard links, or other capitals where the file system ignores them.
        let is_same =
            |other: &Path| other == place || same_file::is_same_file(other, &place).unwrap_or(false);
        if let Some((_, what)) = taken.iter().find(|(other, _)| is_same(other)) {
            return refuse(&format!("this file {what}, and would be overwritten"), "name another file");
        }
        taken.push((place, format!("is that of {option}")));
    }
    Ok(())
}

/// Where a file lies, links followed, whether it is there yet or not. Devices and pipes can be written by everybody.
fn place(path: &Path) -> Option<PathBuf> {
    match std::fs::canonicalize(path) {
        Ok(place) => place.is_file().then_some(place),
        Err(_) => {
            let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
            let folder = std::fs::canonicalize(folder.unwrap_or(Path::new("."))).ok()?;
            Some(folder.join(path.file_name()?))
        }
    }
}

/// Which run disks are of: what it was made from, and by what.
pub fn run_mark(text: &str, overrides: &[String], variant: Option<&str>, seed: u64, build: &str) -> String {
    let from = serde_json::json!([text, overrides, variant, seed, build]).to_string();
    format!("{:016x}\n", xxh3_64(from.as_bytes()))
}

/// Checks that disks can be written into a folder: it is new or empty, or has those of the same run.
pub fn check_disks(dir: &Path, mark: &str) -> Result<(), String> {
    let refuse =
        |why: &str| Err(format!("error: --keep-disks {}: {why}\n  = help: name a new folder", dir.display()));
    if dir.exists() && !dir.is_dir() {
        return refuse("this is a file, expected a folder");
    }
    let ours = |node: PathBuf| std::fs::read_to_string(node.join(MARK)).is_ok_and(|there| there == mark);
    if std::fs::read_dir(dir).map_or(true, |nodes| nodes.flatten().all(|node| ours(node.path()))) {
        return Ok(());
    }
    refuse("the folder has other files in it, perhaps another run's disks, and they would be mixed")
}

/// Says in the folder of each node which run its disk is of.
pub fn mark_disks(dir: &Path, mark: &str) -> Result<(), String> {
    let told = |e: std::io::Error| format!("error: {} cannot be written: {e}", dir.display());
    for node in std::fs::read_dir(dir).map_err(told)? {
        std::fs::write(node.map_err(told)?.path().join(MARK), mark).map_err(told)?;
    }
    Ok(())
}
