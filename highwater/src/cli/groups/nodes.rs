//! The options that choose what the simulated nodes run: Highwater's core, or releases of Apache Kafka.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use apache::installation::{InstallationError, installed_version};
use apache::release::{LOG_LEVELS, Release, Source};
use scenario::text::quote_path;
use scenario::{Implementation, ScenarioFile};
use sim::runner::addons::NodeAddon;
use world::program::node::Distribution;

use crate::cli::apache::load;
use crate::cli::input::Input;
use crate::cli::programs::Permission;
use crate::cli::{USAGE, out};
use crate::{Error, ErrorKind};

pub const HEADING: &str = "Nodes";

/// The options of the commands that can run their nodes as Apache Kafka.
#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = HEADING)]
pub struct KafkaArgs {
    /// Run the nodes as the Apache Kafka that is installed in DIR (needs Java)
    #[arg(long, value_name = "DIR", group = "first_release")]
    pub kafka_home: Option<PathBuf>,
    /// Run the nodes as this version of Apache Kafka, such as 3.9.1, which Maven fetches once (needs Java)
    #[arg(long, value_name = "VERSION", group = "first_release")]
    pub kafka: Option<String>,
    /// Put this jar before Apache Kafka's own, for a plugin or a patched class; can be repeated
    #[arg(long, value_name = "FILE", requires = "first_release")]
    pub kafka_jar: Vec<PathBuf>,
    /// Take a version that a step names from the installation in DIR, and none from Maven; can be repeated
    #[arg(long, value_name = "DIR", requires = "first_release")]
    pub later_kafka_home: Vec<PathBuf>,
    /// Let Apache Kafka's nodes log at this level instead of info; the same seed can then give another run
    #[arg(long, value_name = "LEVEL", requires = "first_release", value_parser = LOG_LEVELS, ignore_case = true)]
    pub kafka_log_level: Option<String>,
}

impl KafkaArgs {
    pub fn source(&self) -> Option<Source> {
        self.kafka_home.clone().map(Source::Home).or_else(|| self.kafka.clone().map(Source::Maven))
    }

    pub fn implementation(&self) -> Implementation {
        if self.source().is_some() { Implementation::Kafka } else { Implementation::Core }
    }

    /// Loads an argument for these nodes, with the releases that it needs after the user's `overrides`.
    pub fn load_input(
        &self,
        argument: &Path,
        programs: Permission,
        overrides: &[String],
    ) -> Result<Input, Error> {
        let invalid = |error: String| Error::new(ErrorKind::Invalid, error);
        let mut input = Input::load(argument, self.implementation(), programs)?;
        input.require_kafka(self).map_err(invalid)?;

        let nodes = self.nodes_with(&input.file, &input.overrides(overrides));
        input.addons.nodes = nodes.map_err(|(_, error)| invalid(error))?;
        Ok(input)
    }

    /// Loads the release for a command that writes its own scenarios, in which no step names another.
    pub fn only_release(&self) -> Result<Option<Arc<dyn NodeAddon>>, String> {
        if !self.later_kafka_home.is_empty() {
            return Err("error: this command runs only one release\n  = help: leave out --later-kafka-home"
                .to_owned());
        }
        let release = self.source().map(|source| self.release(&source)).transpose();
        Ok(release.map_err(|(_, error)| error)?.map(|release| apache::nodes::addon(release.nodes())))
    }

    /// Loads all releases that a file needs. Returns `None` if the nodes are Highwater's.
    pub fn nodes(&self, file: &ScenarioFile) -> Result<Option<Arc<dyn NodeAddon>>, (u8, String)> {
        self.nodes_with(file, &[])
    }

    /// Like [`Self::nodes`], for a file whose steps `--set` may change.
    pub fn nodes_with(
        &self,
        file: &ScenarioFile,
        overrides: &[String],
    ) -> Result<Option<Arc<dyn NodeAddon>>, (u8, String)> {
        let Some(source) = self.source() else { return Ok(None) };
        let first = self.release(&source)?;

        let mut nodes = first.nodes();
        let versions = file.kafka_versions(overrides);
        let expects_change = !versions.is_empty() || !self.later_kafka_home.is_empty();
        if expects_change && versions.iter().all(|version| version == first.version()) {
            out::eprintln(&format!(
                "warning: no node changes its release: all begin on Apache Kafka {}, and no step of {} names another",
                first.version(),
                file.path.display()
            ));
        }

        let later = self.later_sources(first.version(), versions);
        for source in later.map_err(|error| (USAGE, format!("error: {error}")))? {
            nodes.later_distributions.push(Arc::new(self.release(&source)?));
        }
        Ok(Some(apache::nodes::addon(nodes)))
    }

    fn release(&self, source: &Source) -> Result<Release, (u8, String)> {
        Ok(load(source, &self.kafka_jar)?.with_log_level(self.kafka_log_level.as_deref()))
    }

    /// Returns the sources of the `versions` that steps name, except the `first` one of the nodes.
    fn later_sources(&self, first: &str, mut versions: BTreeSet<String>) -> Result<Vec<Source>, String> {
        versions.remove(first);
        if self.later_kafka_home.is_empty() {
            return Ok(versions.into_iter().map(Source::Maven).collect());
        }

        let mut homes = BTreeMap::new();
        for home in &self.later_kafka_home {
            let not_a_home = || InstallationError::NotKafkaHome(home.clone()).to_string();
            let version = installed_version(home).ok_or_else(not_a_home)?;
            if version == first || homes.contains_key(&version) {
                return Err(format!(
                    "{} is a second source of Apache Kafka {version}\n  = help: steps choose a release by its \
                     version, so give each version once",
                    home.display()
                ));
            }
            homes.insert(version, Source::Home(home.clone()));
        }

        let installed = Vec::from_iter(homes.keys().map(String::as_str)).join(", ");
        let missing = |version: &str| {
            format!(
                "a step needs Apache Kafka {version}, but --later-kafka-home has only {installed}\n  = help: change \
                 the step, or add an installation of {version}"
            )
        };
        versions.iter().map(|version| homes.remove(version).ok_or_else(|| missing(version))).collect()
    }

    /// Returns the options as they were given, each with a leading space.
    pub fn arguments(&self) -> String {
        let homes =
            self.later_kafka_home.iter().map(|home| format!(" --later-kafka-home {}", quote_path(home)));
        let jars = self.kafka_jar.iter().map(|jar| format!(" --kafka-jar {}", quote_path(jar)));
        let level = self.kafka_log_level.iter().map(|level| format!(" --kafka-log-level {level}"));
        self.source().iter().map(argument).chain(homes).chain(jars).chain(level).collect()
    }
}

/// Returns the option that selects a release, with a leading space.
pub fn argument(source: &Source) -> String {
    match source {
        Source::Home(home) => format!(" --kafka-home {}", quote_path(home)),
        Source::Maven(version) => format!(" --kafka {version}"),
    }
}
