//! Validates output paths before a command starts, so that it neither overwrites an input or another output,
//! nor fails on a missing directory after a long run.

use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

/// Name of the file in a node's directory that identifies the run that wrote the disk.
const RUN_MARKER: &str = ".highwater-run";

/// Checks the output paths, each given with the option that names it.
pub fn check(reads: &[&Path], writes: &[(&str, Option<&PathBuf>)]) -> Result<(), String> {
    let mut used: Vec<(PathBuf, String)> = reads
        .iter()
        .filter_map(|path| Some((resolve(path)?, "is an input of this command".to_owned())))
        .collect();
    for (option, path) in writes {
        let Some(path) = path.filter(|path| *path != Path::new("-")) else { continue };
        let refuse = |problem: &str, help: &str| {
            Err(format!("error: {option} {}: {problem}\n  = help: {help}", path.display()))
        };
        if os::file::is_device_name(path) {
            continue;
        }
        if let Some(problem) = os::file::name_problem(path) {
            return refuse(&problem, "choose another name");
        }
        if path.is_dir() {
            return refuse("this is a directory, expected a file", "choose a file inside it");
        }
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
        if dir.is_some_and(|dir| !dir.is_dir()) {
            return refuse(
                "its directory does not exist",
                "create the directory first, or choose an existing one",
            );
        }
        let Some(place) = resolve(path) else { continue };
        // A file may have several names: hard links, or different case on a case-insensitive file system.
        let is_same =
            |other: &Path| other == place || same_file::is_same_file(other, &place).unwrap_or(false);
        if let Some((_, role)) = used.iter().find(|(other, _)| is_same(other)) {
            return refuse(&format!("this file {role} and would be overwritten"), "choose another file");
        }
        used.push((place, format!("is also the output of {option}")));
    }
    Ok(())
}

/// Returns the canonical path of a file that may not exist yet. Returns `None` for devices and pipes, which
/// may be shared.
fn resolve(path: &Path) -> Option<PathBuf> {
    match std::fs::canonicalize(path) {
        Ok(resolve) => resolve.is_file().then_some(resolve),
        Err(_) => {
            let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
            let dir = std::fs::canonicalize(dir.unwrap_or(Path::new("."))).ok()?;
            Some(dir.join(path.file_name()?))
        }
    }
}

/// Returns a path with `/` between its folders, as the import and stored files have it on every system.
pub fn portable_name(path: &Path) -> String {
    os::file::with_slashes(path).unwrap_or_else(|| path.display().to_string())
}

/// Like [`portable_name`], for a path that is still to be opened.
pub fn portable_path(path: PathBuf) -> PathBuf {
    os::file::with_slashes(&path).map_or(path, PathBuf::from)
}

/// Returns a hash that identifies a run by its scenario, options, seed and build.
pub fn run_mark(text: &str, overrides: &[String], variant: Option<&str>, seed: u64, build: &str) -> String {
    let from = serde_json::json!([text, overrides, variant, seed, build]).to_string();
    format!("{:016x}\n", xxh3_64(from.as_bytes()))
}

/// Checks that disks can be written to `dir`: it must be new, empty, or hold the disks of the same run.
pub fn check_disks(dir: &Path, mark: &str) -> Result<(), String> {
    let refuse = |problem: &str| {
        Err(format!("error: --keep-disks {}: {problem}\n  = help: choose a new directory", dir.display()))
    };
    if dir.exists() && !dir.is_dir() {
        return refuse("this is a file, expected a directory");
    }
    let ours =
        |node: PathBuf| std::fs::read_to_string(node.join(RUN_MARKER)).is_ok_and(|content| content == mark);
    if std::fs::read_dir(dir).map_or(true, |nodes| nodes.flatten().all(|node| ours(node.path()))) {
        return Ok(());
    }
    refuse(
        "the directory contains other files, perhaps another run's disks, which would be mixed with this run's",
    )
}

/// Writes the run's marker to each node's directory.
pub fn mark_disks(dir: &Path, mark: &str) -> Result<(), String> {
    let write_error = |e: std::io::Error| format!("error: {} cannot be written: {e}", dir.display());
    for node in std::fs::read_dir(dir).map_err(write_error)? {
        std::fs::write(node.map_err(write_error)?.path().join(RUN_MARKER), mark).map_err(write_error)?;
    }
    Ok(())
}
