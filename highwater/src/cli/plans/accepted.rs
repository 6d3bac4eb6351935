//! Finds the file of accepted findings, and the name that the searched cluster has in it.

use std::path::{Path, PathBuf};

use scenario::Scenario;
use search::survival::{AcceptedEntries, FINDING_NAMES};

use crate::cli::files::portable_name;

const FILE_NAME: &str = "highwater-accepted.json";
/// Names that no search reports, but that a stored file may have. Such an entry is listed as no longer occurring.
const RETIRED_NAMES: [&str; 1] = ["chart-version"];

/// The arguments that select a cluster.
pub struct Choice<'a> {
    /// The files and folders that the user has named.
    pub files: &'a [PathBuf],
    /// The name of a cluster that was found in a folder.
    pub found_as: Option<&'a str>,
    pub cluster: Option<&'a str>,
    pub variant: Option<&'a str>,
}

/// Reads the file in the folder of the cluster, or else the one in the working directory.
pub fn read(choice: &Choice<'_>, scenario: &Scenario) -> Result<AcceptedEntries, String> {
    let root = choice.files.iter().find(|path| path.is_dir());
    let own = root.map_or_else(|| choice.files[0].with_file_name(FILE_NAME), |root| root.join(FILE_NAME));
    let file = if own.exists() { own.strip_prefix(".").unwrap_or(&own) } else { Path::new(FILE_NAME) };

    let own_names = scenario.differences.iter().chain(&scenario.defects).filter_map(|it| it.name.as_deref());
    let mut names: Vec<&str> = own_names.collect();
    names.extend(FINDING_NAMES.iter().chain(::import::RULE_NAMES).chain(&RETIRED_NAMES).copied());

    let found = root.zip(choice.found_as).map(|(root, name)| root.join(name));
    AcceptedEntries::read(file, cluster_name(choice, found, &file.with_file_name(".")), &names)
}

/// Returns the paths of the cluster from the folder `home`, and what else has chosen it. So an entry for a small
/// cluster for development does not excuse the one in production.
fn cluster_name(choice: &Choice<'_>, found: Option<PathBuf>, home: &Path) -> String {
    let home = std::path::absolute(home).unwrap_or_default();
    let relative = |path: &PathBuf| {
        let absolute = std::path::absolute(path).unwrap_or_default();
        let name = portable_name(absolute.strip_prefix(&home).unwrap_or(path));
        if name.is_empty() { ".".to_owned() } else { name }
    };

    let named = choice.files.iter().filter(|path| !path.is_dir());
    let mut words: Vec<String> = found.iter().chain(named).map(relative).collect();
    words.extend(
        choice.cluster.filter(|_| found.is_none()).into_iter().chain(choice.variant).map(str::to_owned),
    );
    words.dedup();
    words.join(" ")
}
