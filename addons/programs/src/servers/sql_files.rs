//! Lists the SQL files that fill a new database.

use std::io;
use std::path::{Path, PathBuf};

use user_files::InputKind;

use super::{ServerError, numbers_in};

#[derive(Clone, Debug, PartialEq)]
pub(super) struct SqlFile {
    /// As the scenario names it.
    pub path: PathBuf,
    /// Tells whether a database that was prepared earlier is still the right one.
    hash: u64,
}

/// Returns the files in the order of their execution. `names` are files and folders, relative to `dir`.
pub(super) fn list(dir: &Path, names: &[String]) -> Result<Vec<SqlFile>, ServerError> {
    let refuse = |path: &Path, error: io::Error| ServerError::SqlFile {
        path: path.to_owned(),
        reason: error.to_string(),
    };
    let mut files = Vec::new();
    for name in names.iter().map(Path::new) {
        let paths = match dir.join(name).is_dir() {
            true => migrations(dir, name).map_err(|error| refuse(name, error))?,
            false => vec![name.to_owned()],
        };
        for path in paths {
            let hash = hash(&dir.join(&path)).map_err(|error| refuse(&path, error))?;
            files.push(SqlFile { path, hash });
        }
    }
    Ok(files)
}

fn migrations(dir: &Path, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(dir.join(folder))? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| name.ends_with(".sql") && !name.ends_with(".down.sql"));
    if names.is_empty() {
        return Err(io::Error::other("the folder has no *.sql file"));
    }
    // Flyway's version ends at two underscores, and its files without one come last.
    names.sort_by_key(|name| {
        let version = numbers_in(name.split("__").next().unwrap_or_default());
        (version.is_empty(), version, name.clone())
    });
    Ok(names.iter().map(|name| folder.join(name)).collect())
}

fn hash(path: &Path) -> io::Result<u64> {
    // Opening a pipe would block.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }

    // `psql` decodes the file, since the file can set its own `client_encoding`. It would skip the rest of a line after
    // a zero byte.
    let bytes = user_files::read_bytes(path, InputKind::Sql).map_err(io::Error::other)?;
    if bytes.contains(&0) {
        return Err(io::Error::other("psql reads neither UTF-16 nor binary data; save the file as UTF-8"));
    }
    Ok(xxhash_rust::xxh3::xxh3_64(&bytes))
}
