//! Runs one node from Kafka's own `server.properties`, and formats its directories.

mod error;
mod info;

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use broker_core::config::{NodeConfig, unsupported_reason};
use broker_core::node::{self, NewCluster, Node};
use broker_core::raft::{ReplicaKey, VoterNode, VoterSet};
use codecs::StdCodecs;
use wire::Uuid;
use wire::sorted::SortedMap;

use crate::clock::Clock;
use crate::cluster::random_uuid;
use crate::disk::{FileDisk, SyncMode};
use crate::metrics::{Sample, Source};
use crate::net::{bind, literal_address};
use crate::node::{Command, NodeHandle, NodeParams, start};
use crate::status::{Phase, StatusTable};
use crate::{Observer, StorageError, seed};
pub use error::{FileError, FormatError, PropertiesError, StartError};
pub use info::info;

/// Settings whose values are directories, possibly relative to the working directory.
const DIRECTORY_SETTINGS: [&str; 3] = ["log.dir", "log.dirs", "metadata.log.dir"];
/// Maximum size of a properties file, in bytes.
const MAX_FILE_SIZE: u64 = 1 << 20;
/// Settings that take effect in this server but not in the simulator.
const SERVER_ONLY_SETTINGS: [&str; 3] =
    ["listener.security.protocol.map", "max.connections", "max.connections.per.ip"];

/// A parsed `server.properties`.
#[derive(Clone, Debug)]
pub struct Properties {
    config: NodeConfig,
    /// One warning for each setting that has an effect in Kafka but not here.
    pub warnings: Vec<String>,
}

impl Properties {
    /// Reads a file.
    pub fn read(path: &Path) -> Result<Properties, FileError> {
        let read = File::open(path).map_err(PropertiesError::Io).and_then(Properties::from_text);
        read.map_err(|error| FileError { path: path.to_owned(), error })
    }

    /// Parses the contents of a file.
    pub fn from_text(text: impl Read) -> Result<Properties, PropertiesError> {
        Properties::parse(entries(text)?)
    }

    fn parse(mut given: SortedMap<String, String>) -> Result<Properties, PropertiesError> {
        for (name, value) in given.iter_mut().filter(|(name, _)| DIRECTORY_SETTINGS.contains(&name.as_str()))
        {
            let absolute = |dir: &str| {
                let path = std::path::absolute(dir.trim())
                    .map_err(|error| PropertiesError::Directory { setting: name.clone(), error })?;
                path.into_os_string().into_string().map_err(|_| PropertiesError::DirectoryNotUtf8 {
                    setting: name.clone(),
                    dir: dir.to_owned(),
                })
            };
            *value = value.split(',').map(absolute).collect::<Result<Vec<String>, _>>()?.join(",");
        }
        let config = NodeConfig::parse(&given)?;
        check_plaintext(&config)?;
        let no_effect_warning = |(name, value): (&String, &String)| {
            let reason = unsupported_reason(false, name, value)
                .filter(|_| !SERVER_ONLY_SETTINGS.contains(&name.as_str()))?;
            Some(format!("{name}={value} has no effect: {reason}"))
        };
        Ok(Properties { warnings: given.iter().filter_map(no_effect_warning).collect(), config })
    }

    /// Checks that all listeners are on loopback addresses. The error names one that is not.
    fn check_listeners(&self) -> Result<(), StartError> {
        for listener in &self.config.listeners {
            if !literal_address(&listener.endpoint).is_some_and(|address| address.ip().is_loopback()) {
                return Err(StartError::Exposed {
                    listener: listener.name.clone(),
                    endpoint: listener.endpoint.clone(),
                });
            }
        }
        Ok(())
    }
}

/// The entries of a properties file.
fn entries(text: impl Read) -> Result<SortedMap<String, String>, PropertiesError> {
    let mut bytes = Vec::new();
    text.take(MAX_FILE_SIZE + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_SIZE {
        return Err(PropertiesError::TooLarge);
    }
    // Without a byte-order mark, Kafka reads even valid UTF-8 as ISO-8859-1. Doing the same keeps a non-ASCII `log.dirs`
    // pointing at the directory that Kafka or an earlier release created.
    if !bytes.starts_with(wire::text::BOM.as_bytes()) && !wire::text::is_utf16(&bytes) {
        bytes = bytes.into_iter().map(char::from).collect::<String>().into_bytes();
    }
    Ok(wire::properties::load(&bytes)?)
}

/// Rejects listeners with a security protocol, rather than serving them in plaintext.
fn check_plaintext(config: &NodeConfig) -> Result<(), PropertiesError> {
    let map = config.given.get("listener.security.protocol.map").map_or("", String::as_str);
    for listener in &config.listeners {
        let mapped = map.split(',').filter_map(|entry| entry.trim().rsplit_once(':'));
        let protocol = mapped
            .filter(|(name, _)| name.trim().eq_ignore_ascii_case(&listener.name))
            .map(|(_, p)| p.trim())
            .next();
        let protocol = protocol.unwrap_or(if listener.controller { "PLAINTEXT" } else { &listener.name });
        if !protocol.eq_ignore_ascii_case("PLAINTEXT") {
            return Err(PropertiesError::UnsupportedProtocol {
                listener: listener.name.clone(),
                protocol: protocol.to_owned(),
            });
        }
    }
    Ok(())
}

/// A node that runs alone in this process.
pub struct SingleNode {
    status_table: Arc<StatusTable>,
    running: NodeHandle,
}

impl SingleNode {
    /// Binds the ports and starts the node. `insecure` allows listeners that other machines can reach, and
    /// `collects_metrics` enables the counters of [`crate::metrics`].
    pub fn start(
        properties: Properties,
        insecure: bool,
        observer: Option<Observer>,
        collects_metrics: bool,
    ) -> Result<SingleNode, StartError> {
        if !insecure {
            properties.check_listeners()?;
        }
        crate::descriptors::raise_limit();
        let config = properties.config;
        // Check first, because the core would create the directory.
        let metadata = Path::new("/").join(&config.metadata.dir);
        if !metadata.join("meta.properties").exists() {
            return Err(StartError::NotFormatted(metadata));
        }
        let bound = config.listeners.iter().enumerate().map(|(index, listener)| {
            let bound = bind(&listener.endpoint);
            let failed = |error| StartError::Bind { endpoint: listener.endpoint.clone(), error };
            Ok((config.listener_at(index), bound.map_err(failed)?))
        });
        let ports = bound.collect::<Result<Vec<_>, StartError>>()?;
        let status_table = Arc::new(StatusTable::new(1));
        status_table.set(0, Phase::Starting);
        let name = Arc::from(format!("node {}", config.node_id));
        let params = NodeParams {
            index: 0,
            name,
            config,
            root: "/".into(),
            sync_mode: SyncMode::Fsync,
            synced_lengths: Arc::default(),
            ports,
            clock: Clock::default(),
            network: Arc::default(),
            tap: None,
            observer,
            collects_metrics,
        };
        let running = start(params, status_table.clone()).map_err(StartError::Thread)?;
        Ok(SingleNode { status_table, running })
    }

    /// Requests a graceful shutdown, like SIGTERM.
    pub fn stop(&self) {
        self.running.send(Command::Stop);
    }

    /// Waits until the node is serving or has terminated.
    pub fn wait_ready(&self) -> Phase {
        self.wait(|phase| *phase == Phase::Running || phase.has_ended())
    }

    /// Waits until the node has terminated, and returns its final phase.
    pub fn wait_ended(&self) -> Phase {
        self.wait(Phase::has_ended)
    }

    fn wait(&self, until: fn(&Phase) -> bool) -> Phase {
        while !self.status_table.wait(Duration::from_secs(3600), |phases| until(&phases[0])) {}
        self.status_table.get(0)
    }
}

impl Source for SingleNode {
    fn phases(&self) -> Vec<(Arc<str>, Phase)> {
        vec![("node".into(), self.status_table.get(0))]
    }

    fn samples(&self) -> Vec<Sample> {
        self.running.measure().recv_timeout(Duration::from_secs(1)).unwrap_or_default()
    }
}

/// Initial voters of a controller with a dynamic quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitialVoters {
    /// No flag was given; the configuration may name the voters.
    Unspecified,
    /// `--standalone`: this controller is the only voter.
    Standalone,
    /// `--no-initial-controllers`: this controller joins an existing quorum.
    Join,
}

/// Formats the directories of a node like `kafka-storage format`. Returns the text to print.
pub fn format(
    properties: &Properties,
    cluster_id: &str,
    first: InitialVoters,
) -> Result<String, FormatError> {
    let config = &properties.config;
    if Uuid::parse(cluster_id).is_none() {
        return Err(FormatError::InvalidClusterId(cluster_id.to_owned()));
    }
    if config.roles.controller && config.quorum.voters.is_empty() && first == InitialVoters::Unspecified {
        return Err(FormatError::NoVoters);
    }
    let voters = match (first, config.controller_listener()) {
        (InitialVoters::Standalone, Some(listener)) => Some(VoterSet::new(vec![VoterNode {
            key: ReplicaKey::new(config.node_id, random_uuid()),
            listeners: vec![(listener.name.as_str().into(), listener.endpoint.clone())],
            supported_kraft_versions: (0, 1),
        }])),
        (InitialVoters::Standalone, None) => return Err(FormatError::StandaloneBroker),
        _ => None,
    };
    crate::lock::check_distinct(Path::new("/"), config)?;
    let cluster = NewCluster { id: cluster_id.to_owned(), voters };
    let disk = FileDisk::new("/", SyncMode::Fsync, Arc::default(), Arc::new(|| {}));
    let mut disk = disk.map_err(StorageError::Io)?;
    let formatted = Node::format(config, &cluster, seed(), Clock::default().now(), &StdCodecs, &mut disk);
    let durable = match formatted {
        Ok(tickets) => disk.wait_for(&tickets),
        Err(node::FormatError::Disk(error)) => Err(error),
        Err(node::FormatError::AlreadyFormatted(dir)) => return Err(FormatError::AlreadyFormatted(dir)),
    };
    durable.map_err(|error| StorageError::Write(disk.explain(error)))?;
    let mut dirs: Vec<&String> = config.log_dirs.iter().collect();
    dirs.extend(Some(&config.metadata.dir).filter(|dir| !config.log_dirs.contains(dir)));
    Ok(dirs.iter().map(|dir| format!("Formatted /{dir}\n")).collect())
}

/// Returns a new cluster id.
pub fn random_id() -> String {
    random_uuid().to_text()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(listeners: &str, more: &[(&str, &str)]) -> Result<Properties, PropertiesError> {
        let own = [
            ("node.id", "1"),
            ("process.roles", "broker,controller"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@localhost:9093"),
            ("log.dirs", "data/a, data/b"),
            ("listeners", listeners),
        ];
        Properties::parse(own.iter().chain(more).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect())
    }

    #[test]
    fn kafka_server_properties_is_accepted_with_warnings() {
        let map = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL";
        let read = parse(
            "PLAINTEXT://:9092,CONTROLLER://:9093",
            &[
                ("listener.security.protocol.map", map),
                ("max.connections", "9"),
                ("num.network.threads", "3"),
            ],
        )
        .unwrap();
        read.check_listeners().unwrap();
        assert!(read.warnings.is_empty(), "{:?}", read.warnings);
        let here = std::env::current_dir().unwrap();
        assert_eq!(format!("/{}", read.config.log_dirs[1]), here.join("data/b").to_str().unwrap());
    }

    #[test]
    fn insecure_or_unsupported_config_is_rejected_before_binding() {
        let open = parse("PLAINTEXT://192.0.2.1:9092,CONTROLLER://localhost:9093", &[]).unwrap();
        assert!(open.check_listeners().unwrap_err().to_string().contains("--insecure-listen"));
        let secret = parse(
            "INSIDE://localhost:9092,CONTROLLER://localhost:9093",
            &[
                ("listener.security.protocol.map", "INSIDE:SSL,CONTROLLER:PLAINTEXT"),
                ("inter.broker.listener.name", "INSIDE"),
            ],
        );
        assert!(secret.unwrap_err().to_string().contains("INSIDE has the protocol SSL"));
        let old = parse("PLAINTEXT://:9092,CONTROLLER://:9093", &[("zookeeper.connect", "x")]);
        assert!(old.unwrap_err().to_string().contains("controllers store the metadata"));
    }

    #[test]
    fn file_without_byte_order_mark_is_decoded_like_kafka_does() {
        let value = |bytes: &[u8]| entries(bytes).unwrap()["log.dirs"].clone();
        assert_eq!(value(b"log.dirs=caf\xe9"), "café");
        assert_eq!(value("log.dirs=café".as_bytes()), "cafÃ©");
        assert_eq!(value("\u{feff}log.dirs=café".as_bytes()), "café");
    }
}
