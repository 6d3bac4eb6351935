//! Loads the releases of Apache Kafka that simulated nodes run.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use apache::release::{Context, JavaClient, Release, ReleaseError, Source};
use scenario::diagnostic::Diagnostic;
use scenario::{Scenario, ScenarioFile};
use sim::runner::Addons;
use sim::runner::handle::Handle;
use supervisor::SupervisorCommand;

use super::{out, programs, wait};
use crate::Error;
use crate::write::{self, Kind, Output, Readers};

/// A release, or an exit code with its message.
type Loaded = Result<Release, (u8, String)>;

/// Loads a release, and says on standard error what takes long.
pub fn load(source: &Source, added_jars: &[PathBuf]) -> Loaded {
    // Loading hashes all jars, and a sweep asks once for each of its files.
    static LOADED: Mutex<Vec<(Source, Vec<PathBuf>, Loaded)>> = Mutex::new(Vec::new());

    let mut loaded = LOADED.lock().expect("no earlier load has panicked");
    if let Some((.., result)) = loaded.iter().find(|(known, jars, _)| known == source && jars == added_jars) {
        return result.clone();
    }
    let result = load_anew(source, added_jars);
    loaded.push((source.clone(), added_jars.to_vec(), result.clone()));
    result
}

fn load_anew(source: &Source, added_jars: &[PathBuf]) -> Loaded {
    prepare(|context| Release::load(source, added_jars, context))
}

/// Loads the program that runs producers and consumers with the Java client of a release.
pub fn java_client(release: &Release) -> Result<JavaClient, (u8, String)> {
    prepare(|context| release.java_client(context))
}

/// Runs work on the cache so that Ctrl+C ends it.
fn prepare<T: Send>(
    work: impl FnOnce(&Context<'_>) -> Result<T, ReleaseError> + Send,
) -> Result<T, (u8, String)> {
    let handle = Arc::new(Handle::default());
    let load = || {
        let supervisor = SupervisorCommand::of_highwater(Path::new(programs::OWN_EXECUTABLE));
        work(&Context { supervisor, build: crate::version::HASH, handle: &handle, announce: &out::eprintln })
    };
    wait::for_run(&handle, true, load).map_err(|error| match error {
        ReleaseError::Interrupted => (super::INTERRUPTED, "interrupted".to_owned()),
        error => (super::USAGE, format!("error: {error}")),
    })
}

/// Checks that the release on which a scenario runs supports everything that it uses.
pub fn check(scenario: &Scenario, addons: &Addons, file: &ScenarioFile) -> Result<(), Error> {
    addons.check_nodes(scenario, &file.text).map_err(|problem| refusal(&problem, file))
}

/// Returns the error for a part of a file that the chosen nodes do not support.
pub fn refusal(problem: &Diagnostic, file: &ScenarioFile) -> Error {
    super::input::load_error(file.invalid(problem.clone()))
}

/// Writes the log of each node to `NODE.log` in a directory.
pub fn write_logs(dir: &Path, logs: &[(String, String)]) -> Result<(), String> {
    write::directory(dir, Readers::Usual)?;
    for (node, text) in logs {
        Output::new(dir.join(format!("{node}.log")), Kind::Log).write_numbered(text)?;
    }
    Ok(())
}
