//! Finds the executables of the servers that are installed on this machine.

use std::path::{Path, PathBuf};

use world::program::ProgramHost;

use super::{ServerError, numbers_in};

const SYSTEM_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// Where packages put PostgreSQL: a directory, the start of the name of each version in it, and the rest of the path.
const POSTGRES_PLACES: [(&str, &str, &str); 6] = [
    ("/usr/lib/postgresql", "", "bin"),
    ("/usr", "pgsql-", "bin"),
    ("/usr/lib", "postgresql", "bin"),
    ("/usr/libexec", "postgresql", ""),
    ("/usr/local", "pgsql", "bin"),
    ("/home/linuxbrew/.linuxbrew/opt", "postgresql", "bin"),
];

pub(super) fn search_path(variables: &[(String, String)]) -> &str {
    variables.iter().find(|(name, _)| name == "PATH").map_or(SYSTEM_PATH, |(_, path)| path)
}

/// Returns the directory of PostgreSQL's executables: the first in `PATH`, or else that of the newest version.
pub(super) fn postgres(host: &ProgramHost) -> Result<PathBuf, ServerError> {
    let is_complete = |dir: &PathBuf| ["postgres", "initdb", "psql"].iter().all(|it| dir.join(it).is_file());
    let newest = |(parent, prefix, rest): &(&str, &str, &str)| {
        let entries = std::fs::read_dir(parent).ok()?.flatten();
        let versions = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
        let dirs = versions.map(|entry| entry.path().join(rest)).filter(is_complete);
        dirs.max_by_key(|dir| (numbers_in(&dir.to_string_lossy()), dir.clone()))
    };
    let in_path = search_path(&host.env).split(':').map(PathBuf::from).find(is_complete);
    in_path.or_else(|| POSTGRES_PLACES.iter().find_map(newest)).ok_or(ServerError::NotInstalled {
        executables: "PostgreSQL's postgres, initdb and psql",
        package: "postgresql",
    })
}

/// Returns the directory and the name of the executable. Some distributions have only Valkey, a fork of Redis.
pub(super) fn redis(host: &ProgramHost) -> Result<(PathBuf, &'static str), ServerError> {
    let find = |name: &'static str| {
        let mut dirs = search_path(&host.env).split(':').chain(["/usr/sbin"]).map(Path::new);
        dirs.find(|dir| dir.join(name).is_file()).map(|dir| (dir.to_owned(), name))
    };
    let found = find("redis-server").or_else(|| find("valkey-server"));
    found.ok_or(ServerError::NotInstalled { executables: "redis-server", package: "redis-server" })
}
