//! `--kafka-home` and `--kafka`: the release of Apache Kafka that simulated nodes run.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use apache::release::{Context, Release, ReleaseError, Source};
use scenario::diagnostic::Diagnostic;
use scenario::fragment::Place;
use scenario::text::quote_path;
use scenario::{Scenario, ScenarioFile};
use sim::runner::handle::Handle;

use super::{out, programs, wait};
use crate::{Error, ErrorKind};

/// The options of the commands that run one release.
#[derive(clap::Args, Debug)]
pub struct KafkaArgs {
    /// Run the nodes as the Apache Kafka that is installed in DIR (needs Java)
    #[arg(long, value_name = "DIR")]
    pub kafka_home: Option<PathBuf>,
    /// Run the nodes as this version of Apache Kafka, such as 3.9.1, which Maven fetches once (needs Java)
    #[arg(long, value_name = "VERSION", conflicts_with = "kafka_home")]
    pub kafka: Option<String>,
}

impl KafkaArgs {
    pub fn source(&self) -> Option<Source> {
        self.kafka_home.clone().map(Source::Home).or_else(|| self.kafka.clone().map(Source::Maven))
    }

    /// Returns the option as it was given, with a leading space, or an empty string.
    pub fn arguments(&self) -> String {
        self.source().as_ref().map_or_else(String::new, argument)
    }
}

/// Returns the option that selects a release, with a leading space.
pub fn argument(source: &Source) -> String {
    match source {
        Source::Home(home) => format!(" --kafka-home {}", quote_path(home)),
        Source::Maven(version) => format!(" --kafka {version}"),
    }
}

/// Loads a release, and says on standard error what takes long. The error has the exit code.
pub fn load(source: &Source) -> Result<Release, (u8, String)> {
    let handle = Arc::new(Handle::default());
    let load = || {
        let supervisor = programs::host(Path::new(".")).supervisor.clone();
        Release::load(source, &Context { supervisor, handle: &handle, announce: &out::eprintln })
    };
    wait::for_run(&handle, true, load).map_err(|error| match error {
        ReleaseError::Interrupted => (super::INTERRUPTED, "interrupted".to_owned()),
        error => (super::USAGE, format!("error: {error}")),
    })
}

/// Checks that the release on which a scenario runs supports everything that it uses.
pub fn check(scenario: &Scenario, file: &ScenarioFile) -> Result<(), Error> {
    sim::runner::environment::apache::check(scenario, &file.text).map_err(|problem| refusal(&problem, file))
}

/// Returns the error for a part of a file that the chosen nodes do not support.
pub fn refusal(problem: &Diagnostic, file: &ScenarioFile) -> Error {
    let path = file.path.display().to_string();
    Error {
        kind: ErrorKind::Invalid,
        message: problem.render(&path, &file.text, std::io::stderr().is_terminal()),
        diagnostics: vec![crate::Diagnostic::new(&Place::in_text(&file.text, problem.span.start), problem)],
    }
}

/// Writes the log of each node to `NODE.log` in a directory.
pub fn write_logs(dir: &Path, logs: &[(String, String)]) -> Result<(), String> {
    let write =
        |(node, text): &(String, String)| super::write::report(&dir.join(format!("{node}.log")), text);
    let written = std::fs::create_dir_all(dir).and_then(|()| logs.iter().try_for_each(write));
    written.map_err(|error| format!("error: {} cannot be written: {error}", dir.display()))
}
