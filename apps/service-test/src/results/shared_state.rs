//! Points out files in which one run leaves state for the next. Such runs do not repeat, and disturb each other.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use account::plain::sanitize_line;
use scenario::secrets::Secrets;
use wire::security::HIDDEN;
use world::program::ProgramHost;
use world::program::leftovers::FileAccess;

/// The folders in which runtimes and build tools keep what they can make again.
const CACHE_FOLDERS: [&str; 14] = [
    "__pycache__",
    ".cache",
    ".cargo",
    ".dotnet",
    ".gradle",
    ".m2",
    ".npm",
    ".nuget",
    "bootsnap",
    "go-build",
    "node-compile-cache",
    "node_modules",
    "site-packages",
    "telemetry",
];
/// The extensions of code that a runtime compiles or unpacks.
const CODE_EXTENSIONS: [&str; 9] = ["aot", "class", "dll", "jar", "jsa", "node", "pyc", "so", "tsbuildinfo"];
const MAX_NAMED_PATHS: usize = 3;
/// A shorter name, such as `tmp`, gives nothing of a variable's value away.
const MIN_HIDDEN_NAME_LEN: usize = 5;

/// Returns a note on the state that the runs so far have shared, if there is any.
pub fn note(host: &ProgramHost) -> Option<String> {
    let folder = host.working_dir.canonicalize().unwrap_or_else(|_| host.working_dir.clone());
    let mut files = Vec::new();
    let mut processes = BTreeSet::new();
    for (path, used) in host.leftovers.snapshot() {
        let path = path.strip_prefix(&folder).map_or_else(|_| path.clone(), |rest| Path::new(".").join(rest));
        if is_state(&path, used.access) {
            files.push(without_values(&path, host));
            processes.insert(used.process);
        }
    }
    if files.is_empty() {
        return None;
    }

    let values = host.given.iter().map(|(name, value)| (name.clone(), Some(value.expose().to_owned())));
    let variables = Secrets::as_variables(values.collect()).unwrap_or_default();
    let secrets = Secrets::of(&[variables.as_str()]);
    Some(format!(
        "All runs share {}: {} read what an earlier run had left there. That can hide a bug, cause a false failure or \
         slow the test. Keep such state in $HIGHWATER_DIR, which is new for each run and survives a restart, as with \
         --env 'STATE_DIR=$HIGHWATER_DIR' if the program reads that variable.",
        sanitize_line(&secrets.hide_known(&list(&files))),
        Vec::from_iter(processes).join(" and ")
    ))
}

/// Hides the names that come from a value of `--env`. A value may spell the path otherwise, as a URL or from the root.
fn without_values(path: &Path, host: &ProgramHost) -> PathBuf {
    let is_given = |name: &str| {
        name.len() >= MIN_HIDDEN_NAME_LEN && host.given.values().any(|value| value.expose().contains(name))
    };
    path.iter().map(|name| if is_given(&name.to_string_lossy()) { HIDDEN.as_ref() } else { name }).collect()
}

fn is_state(path: &Path, access: FileAccess) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // A version or the number of a rotation may follow an extension.
    let has_extension = |extension: &str| name.split('.').skip(1).any(|part| part == extension);
    let is_in = |folder: &str| path.iter().any(|part| part == folder);
    let is_cache = CODE_EXTENSIONS.into_iter().any(has_extension) || CACHE_FOLDERS.into_iter().any(is_in);

    match access {
        FileAccess::Read => !is_cache,
        // The mere existence of a file can mark an input as done. A logger looks for its old files too.
        FileAccess::Lookup => !is_cache && !has_extension("log") && !is_in("logs"),
        FileAccess::Write => false,
    }
}

/// Names a few files, or else the folder that has them all.
fn list(files: &[PathBuf]) -> String {
    let names: Vec<String> = files.iter().take(MAX_NAMED_PATHS).map(|it| it.display().to_string()).collect();
    if files.len() <= MAX_NAMED_PATHS {
        return names.join(", ");
    }

    let common = files[0].ancestors().find(|folder| files.iter().all(|file| file.starts_with(folder)));
    match common.filter(|folder| folder.file_name().is_some()) {
        Some(folder) => format!("the files in {}", folder.display()),
        None => format!("{} and other files", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_and_caches_are_no_state() {
        use FileAccess::*;
        for (path, access, expected) in [
            ("./billing.sqlite", Read, true),
            ("./offsets.log", Read, true),
            ("./done/shop-1", Lookup, true),
            ("./audit.txt", Write, false),
            ("./billing.log.1", Lookup, false),
            ("./native/librocksdb.so.9", Read, false),
            ("/home/me/.cache/deno/dep_analysis_cache_v2", Read, false),
        ] {
            assert_eq!(is_state(Path::new(path), access), expected, "{path}");
        }
    }

    #[test]
    fn a_name_from_a_variable_is_hidden() {
        let mut host = programs::host(Path::new("highwater"), Path::new("."));
        host.given.insert("DB".to_owned(), "sqlite:////srv/tenant-4711.db".into());
        assert_eq!(without_values(Path::new("./state/tenant-4711.db"), &host), Path::new("./state/[hidden]"));
    }

    #[test]
    fn many_files_are_named_by_their_folder() {
        let files = ["./state/0/a", "./state/0/b", "./state/1/a", "./state/1/b", "./x"].map(PathBuf::from);
        assert_eq!(list(&files[..2]), "./state/0/a, ./state/0/b");
        assert_eq!(list(&files[..4]), "the files in ./state");
        assert_eq!(list(&files), "./state/0/a, ./state/0/b, ./state/1/a and other files");
    }
}
