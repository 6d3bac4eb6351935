//! One release of Apache Kafka with one JDK, ready to run in the simulator.
//!
//! Its first use fills a directory of the cache (`prepare`). Nodes see nothing of this machine but that directory and the
//! JDK, so a run does not depend on where Kafka is installed.

mod cache;
mod client;
mod error;
mod format;
mod jars;
mod java;
mod log;
mod maven;
mod prepare;
mod tools;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker_core::config::{NodeConfig, without_listener_prefix};
use broker_core::node::NewCluster;
use bytes::Bytes;
use guest::protocol::{NodeFiles, STATE_DIR};
use sim::runner::handle::Handle;
use supervisor::SupervisorCommand;
use world::program::node::{Distribution, LogLine, LoggedError};
use world::program::{DirImage, LaunchOptions, ProgramHost};
use world::{ObservedNodes, ProgramCode, ProgramSpec};

use crate::installation::kafka_properties;
use crate::observer::PassiveObserver;
pub use client::JavaClient;
pub use error::ReleaseError;
use format::{data_dirs, node_files};
use jars::Jars;
use java::Java;

/// Settings that Kafka's authorizer reads, and that are not among those of the node.
const AUTHORIZER_SETTINGS: [&str; 2] = ["allow.everyone.if.no.acl.found", "super.users"];

/// Kafka's default of 128 MiB would double the memory of each broker. It limits only the keys of one cleaner pass.
const CLEANER_BUFFER: (&str, &str) = ("log.cleaner.dedupe.buffer.size", "4194304");

/// The serial collector and the first compiler alone need the fewest threads and the least time for a short run.
const JVM_OPTIONS: [&str; 7] = [
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-XX:+ExitOnOutOfMemoryError",
    "-Xms64m",
    "-Xmn32m",
    "-Xmx1g",
];

const PROPERTIES_FILE: &str = "server.properties";

/// The levels that the logs can have. Each includes the errors, which the checkers need.
pub const LOG_LEVELS: [&str; 5] = ["error", "warn", DEFAULT_LOG_LEVEL, "debug", "trace"];
const DEFAULT_LOG_LEVEL: &str = "info";

/// Where the jars come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// An installation, with the jars in `libs`.
    Home(PathBuf),
    /// A version that Maven fetches.
    Maven(String),
}

/// The caller's context for loading a release.
pub struct Context<'a> {
    pub supervisor: SupervisorCommand,
    /// The hash of Highwater's sources.
    pub build: &'a str,
    /// Stops the preparation.
    pub handle: &'a Arc<Handle>,
    /// Is told of each step that takes long.
    pub announce: &'a dyn Fn(&str),
}

/// The files of a formatted directory other than `meta.properties`, by relative path.
type Template = Vec<(String, Bytes)>;

#[derive(Clone, Debug)]
pub struct Release {
    version: String,
    fingerprint: String,
    added_jars: Vec<String>,
    java: PathBuf,
    /// Its working directory is that of the release in the cache.
    host: Arc<ProgramHost>,
    /// The class path and the options for logging.
    java_options: Vec<String>,
    /// `None` for the default.
    log_level: Option<String>,
    broker_template: Template,
    controller_template: Template,
    settings: BTreeSet<String>,
    /// Set while the release is prepared: nodes then list their classes, and have no archive of them.
    is_warming_up: bool,
}

impl Release {
    /// Returns a release from the cache. If it is not there yet, that takes about half a minute.
    /// `added_jars` come before Kafka's own in the class path.
    pub fn load(
        source: &Source,
        added_jars: &[PathBuf],
        context: &Context<'_>,
    ) -> Result<Release, ReleaseError> {
        if !supervisor::SUPPORTED {
            return Err(ReleaseError::Platform);
        }
        added_jars.iter().try_for_each(|path| jars::check_added(path))?;
        let file_name = |path: &PathBuf| path.file_name().unwrap_or_default().to_string_lossy().into_owned();

        let home = match source {
            Source::Home(home) => home.clone(),
            Source::Maven(version) => maven::fetch(version, context)?,
        };
        let jars = Jars::find(&home, added_jars)?;
        let java = Java::find()?;
        let fingerprint = jars.fingerprint(&java)?;
        let release_in = |dir: &Path| Release {
            version: jars.version.clone(),
            fingerprint: fingerprint.clone(),
            added_jars: added_jars.iter().map(file_name).collect(),
            java: java.executable.clone(),
            host: Arc::new(ProgramHost {
                launcher: Arc::new(context.supervisor.clone()),
                working_dir: dir.to_owned(),
                env: Vec::new(),
                given: Default::default(),
                leftovers: Default::default(),
            }),
            java_options: jars.java_options(),
            log_level: None,
            broker_template: Template::new(),
            controller_template: Template::new(),
            settings: BTreeSet::new(),
            is_warming_up: false,
        };

        // The archive has the classes that were loaded in a simulated run, and another build gives that run another
        // timing. A node reads every other class from a jar, which takes time. So with another build's archive, a seed
        // could give another run.
        let entry = format!("{}-{fingerprint}-{}", jars.version, context.build);
        let dir = cache::entry(&entry, context.announce, |dir| {
            (context.announce)(&format!("preparing Apache Kafka {} for the simulator, once", jars.version));
            prepare::fill(release_in(dir), &jars, context)
        })?;
        jars.set_times(&dir)?;
        prepare::read(release_in(&dir))
    }

    /// Makes the nodes log at one of the [`LOG_LEVELS`], in upper or lower case.
    pub fn with_log_level(self, level: Option<&str>) -> Release {
        let log_level = level.map(str::to_ascii_lowercase).filter(|level| level != DEFAULT_LOG_LEVEL);
        Release { log_level, ..self }
    }

    /// Returns what makes a scenario run on this release.
    pub fn nodes(&self) -> ObservedNodes {
        let new_observer = Arc::new(|| Box::new(PassiveObserver::default()) as _);
        ObservedNodes {
            distribution: Some(Arc::new(self.clone())),
            later_distributions: Vec::new(),
            new_observer,
        }
    }

    fn dir(&self) -> &Path {
        &self.host.working_dir
    }

    /// Returns the command line of a JVM, up to its main class.
    fn java_command(&self, more_options: &[String]) -> Vec<String> {
        let options = JVM_OPTIONS.iter().map(|option| (*option).to_owned());
        let options = options.chain(more_options.iter().chain(&self.java_options).cloned());
        [self.java.display().to_string()].into_iter().chain(options).collect()
    }
}

impl Distribution for Release {
    fn version(&self) -> &str {
        &self.version
    }

    fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    fn added_jars(&self) -> &[String] {
        &self.added_jars
    }

    fn has_setting(&self, name: &str) -> bool {
        let name = without_listener_prefix(name);
        self.settings.contains(name) || AUTHORIZER_SETTINGS.contains(&name)
    }

    fn format(&self, config: &NodeConfig, cluster: &NewCluster, seed: [u8; 32]) -> Vec<(String, Bytes)> {
        let template =
            if config.roles.controller { &self.controller_template } else { &self.broker_template };
        let in_metadata_dir =
            |(path, content): &(String, Bytes)| (format!("{}/{path}", config.metadata.dir), content.clone());
        template.iter().map(in_metadata_dir).chain(node_files(config, cluster, seed)).collect()
    }

    fn program(&self, config: &NodeConfig) -> ProgramSpec {
        let mut settings = config.given.clone();
        settings.entry(CLEANER_BUFFER.0.to_owned()).or_insert_with(|| CLEANER_BUFFER.1.to_owned());
        let properties = kafka_properties(&settings, |dir| format!("/{dir}"));
        let classes = match self.is_warming_up {
            true => vec![format!("-XX:DumpLoadedClassList=/{}/{}", config.metadata.dir, prepare::CLASS_LIST)],
            // Without the archive, the same seed would give another run.
            false => {
                vec![format!("-XX:SharedArchiveFile={}", prepare::CLASS_ARCHIVE), "-Xshare:on".to_owned()]
            }
        };
        let mut command = self.java_command(&classes);
        let mut files = DirImage::of_file(PROPERTIES_FILE, &properties);
        if let Some(level) = &self.log_level {
            command.extend(jars::set_log_level(level, &mut files));
        }
        command.extend(["kafka.Kafka".to_owned(), format!("{STATE_DIR}/{PROPERTIES_FILE}")]);
        let data_dirs = data_dirs(config).into_iter().map(|dir| Path::new("/").join(dir)).collect();
        ProgramSpec {
            command,
            dir: None,
            unlisted: Vec::new(),
            env: Default::default(),
            builtin: None,
            aliases: Vec::new(),
            options: LaunchOptions {
                files: Some(Arc::new(files)),
                node: Some(NodeFiles { data_dirs }),
                ..LaunchOptions::default()
            },
            instance: 1,
            code: ProgramCode::Command(self.host.clone()),
            brokers: Vec::new(),
            broker_addresses: Default::default(),
            cpu_limit: None,
        }
    }

    fn log_level(&self) -> Option<&str> {
        self.log_level.as_deref()
    }

    fn errors(&self, log: &[LogLine]) -> Vec<LoggedError> {
        log::errors(log)
    }

    fn last_error(&self, log: &[LogLine]) -> String {
        log::last_error(&log.iter().map(|line| line.text.as_str()).collect::<String>())
    }
}
