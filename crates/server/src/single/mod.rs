//! One node from Kafka's own `server.properties`, and the formatting of its directories.

mod info;

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use broker_core::config::{NodeConfig, gone, without_effect};
use broker_core::node::{FormatError, NewCluster, Node};
use broker_core::raft::{ReplicaKey, VoterNode, VoterSet};
use codecs::StdCodecs;
use java_properties::PropertiesIter;
use wire::Uuid;
use wire::sorted::SortedMap;

use crate::board::{Board, Phase};
use crate::clock::Clock;
use crate::cluster::{raise_file_limit, random_uuid};
use crate::disk::{FileDisk, Lasts};
use crate::metrics::{Sample, Source};
use crate::net::{bind, known};
use crate::node::{Command, Running, Start, start};
use crate::{Observer, UpError, seed};
pub use info::info;

/// Settings of directories: their values may be relative to where the process stands.
const DIRECTORIES: [&str; 3] = ["log.dir", "log.dirs", "metadata.log.dir"];
/// A file with more bytes is no configuration.
const LARGEST: u64 = 1 << 20;
/// What this server does, and the simulator does not.
const IN_EFFECT: [&str; 3] = ["listener.security.protocol.map", "max.connections", "max.connections.per.ip"];

/// What a `server.properties` says.
#[derive(Clone, Debug)]
pub struct Properties {
    config: NodeConfig,
    /// Settings that change nothing here, though they do in Kafka: a sentence each.
    pub warnings: Vec<String>,
}

impl Properties {
    /// Reads a file. `Err` is one sentence with the file's name.
    pub fn read(path: &Path) -> Result<Properties, String> {
        let file = File::open(path).map_err(|e| e.to_string());
        let read = file.and_then(Properties::from_text);
        read.map_err(|why| format!("{}: {why}", path.display()))
    }

    /// Reads what a file holds.
    pub fn from_text(text: impl Read) -> Result<Properties, String> {
        Properties::parse(entries(text)?)
    }

    fn parse(mut given: SortedMap<String, String>) -> Result<Properties, String> {
        for (name, value) in given.iter_mut().filter(|(name, _)| DIRECTORIES.contains(&name.as_str())) {
            let absolute = |dir: &str| {
                let path = std::path::absolute(dir.trim()).map_err(|e| format!("{name}: {e}"))?;
                path.into_os_string().into_string().map_err(|_| format!("{name}: {dir} is no text"))
            };
            *value = value.split(',').map(absolute).collect::<Result<Vec<String>, String>>()?.join(",");
        }
        let config = NodeConfig::parse(&given).map_err(|error| {
            let instead =
                given.keys().find_map(|name| gone(name).filter(|_| error.to_string().contains(name)));
            instead.map_or(error.to_string(), |instead| format!("{error}: {instead}"))
        })?;
        plain_text_only(&config)?;
        let idle = |(name, value): (&String, &String)| {
            let why = without_effect(false, name, value).filter(|_| !IN_EFFECT.contains(&name.as_str()))?;
            Some(format!("{name}={value} has no effect: {why}"))
        };
        Ok(Properties { warnings: given.iter().filter_map(idle).collect(), config })
    }

    /// Whether nobody but this machine can reach its listeners. `Err` names one that others could.
    fn check_listeners(&self) -> Result<(), String> {
        for listener in &self.config.listeners {
            if !known(&listener.endpoint).is_some_and(|address| address.ip().is_loopback()) {
                return Err(format!(
                    "listeners: others could reach {}://{}, and there is no security yet: use localhost, or add --insecure-listen",
                    listener.name, listener.endpoint
                ));
            }
        }
        Ok(())
    }
}

/// The entries of a properties file. It is decoded first: `java_properties` panics at an end within a character.
fn entries(text: impl Read) -> Result<SortedMap<String, String>, String> {
    let mut bytes = Vec::new();
    text.take(LARGEST + 1).read_to_end(&mut bytes).map_err(|e| e.to_string())?;
    if bytes.len() as u64 > LARGEST {
        return Err(format!("this is no properties file: it has more than {LARGEST} bytes"));
    }
    let (text, _, _) = encoding_rs::WINDOWS_1252.decode(&bytes);
    let mut found = SortedMap::new();
    let mut read = PropertiesIter::new_with_encoding(text.as_bytes(), encoding_rs::UTF_8);
    read.read_into(|name, value| drop(found.insert(name, value))).map_err(|e| e.to_string())?;
    Ok(found)
}

/// A listener that is to be encrypted is not served in plain text.
fn plain_text_only(config: &NodeConfig) -> Result<(), String> {
    let map = config.given.get("listener.security.protocol.map").map_or("", String::as_str);
    for listener in &config.listeners {
        let mapped = map.split(',').filter_map(|entry| entry.trim().rsplit_once(':'));
        let protocol = mapped
            .filter(|(name, _)| name.trim().eq_ignore_ascii_case(&listener.name))
            .map(|(_, p)| p.trim())
            .next();
        let protocol = protocol.unwrap_or(if listener.controller { "PLAINTEXT" } else { &listener.name });
        if !protocol.eq_ignore_ascii_case("PLAINTEXT") {
            let name = &listener.name;
            return Err(format!(
                "listeners: {name} has the protocol {protocol}, and there is only PLAINTEXT yet"
            ));
        }
    }
    Ok(())
}

/// A node that runs alone in this process.
pub struct Single {
    board: Arc<Board>,
    running: Running,
}

impl Single {
    /// Takes its ports and starts it. `insecure` lets it listen where other machines reach it; `measured`: it counts what
    /// it does, for [`crate::metrics`].
    pub fn start(
        properties: Properties,
        insecure: bool,
        observer: Option<Observer>,
        measured: bool,
    ) -> Result<Single, String> {
        if !insecure {
            properties.check_listeners()?;
        }
        raise_file_limit();
        let config = properties.config;
        // The core would make the directory first.
        let metadata = Path::new("/").join(&config.metadata.dir);
        if !metadata.join("meta.properties").exists() {
            let dir = metadata.display();
            return Err(format!("{dir} is not formatted: `highwater storage format` does it"));
        }
        let bound = config.listeners.iter().enumerate().map(|(place, listener)| {
            let bound = bind(&listener.endpoint);
            let text = |e| format!("Socket server failed to bind to {}: {e}.", listener.endpoint);
            Ok((config.listener_at(place), bound.map_err(text)?))
        });
        let ports = bound.collect::<Result<Vec<_>, String>>()?;
        let board = Arc::new(Board::new(1));
        board.set(0, Phase::Starting);
        let name = Arc::from(format!("node {}", config.node_id));
        let start_with = Start {
            at: 0,
            name,
            config,
            root: "/".into(),
            lasts: Lasts::ForEver,
            medium: Arc::default(),
            ports,
            clock: Clock::default(),
            network: Arc::default(),
            observer,
            measured,
        };
        let running = start(start_with, board.clone()).map_err(|e| UpError::Thread(e).to_string())?;
        Ok(Single { board, running })
    }

    /// Asks it to stop in order, as SIGTERM does.
    pub fn stop(&self) {
        self.running.tell(Command::Stop);
    }

    /// Waits until it serves or has ended.
    pub fn wait_ready(&self) -> Phase {
        self.wait(|phase| *phase == Phase::Running || phase.has_ended())
    }

    /// Waits until it has ended, and says how.
    pub fn wait_ended(&self) -> Phase {
        self.wait(Phase::has_ended)
    }

    fn wait(&self, until: fn(&Phase) -> bool) -> Phase {
        while !self.board.wait(Duration::from_secs(3600), |phases| until(&phases[0])) {}
        self.board.get(0)
    }
}

impl Source for Single {
    fn phases(&self) -> Vec<(Arc<str>, Phase)> {
        vec![("node".into(), self.board.get(0))]
    }

    fn samples(&self) -> Vec<Sample> {
        self.running.measure().recv_timeout(Duration::from_secs(1)).unwrap_or_default()
    }
}

/// How a controller whose voters are in the log begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstVoters {
    /// The configuration names them, or nobody said.
    Unsaid,
    /// `--standalone`: it is the only one.
    Standalone,
    /// `--no-initial-controllers`: it joins others.
    Join,
}

/// Formats the directories of a node, as `kafka-storage format` does. Returns what there is to say.
pub fn format(properties: &Properties, cluster_id: &str, first: FirstVoters) -> Result<String, String> {
    let config = &properties.config;
    if Uuid::parse(cluster_id).is_none() {
        return Err(format!(
            "Cluster ID string {cluster_id} does not appear to be a valid UUID: `highwater storage random-uuid` makes one"
        ));
    }
    if config.roles.controller && config.quorum.voters.is_empty() && first == FirstVoters::Unsaid {
        return Err("Because controller.quorum.voters is not set on this controller, you must specify one of the following: --standalone or --no-initial-controllers.".to_owned());
    }
    let voters = match (first, config.controller_listener()) {
        (FirstVoters::Standalone, Some(listener)) => Some(VoterSet::new(vec![VoterNode {
            key: ReplicaKey::new(config.node_id, random_uuid()),
            listeners: vec![(listener.name.as_str().into(), listener.endpoint.clone())],
            supported_kraft_versions: (0, 1),
        }])),
        (FirstVoters::Standalone, None) => return Err("--standalone is for controllers".to_owned()),
        _ => None,
    };
    crate::lock::check_distinct(Path::new("/"), config)?;
    let cluster = NewCluster { id: cluster_id.to_owned(), voters };
    let disk = FileDisk::new("/", Lasts::ForEver, Arc::default(), Arc::new(|| {}));
    let mut disk = disk.map_err(|e| e.to_string())?;
    let formatted = Node::format(config, &cluster, seed(), Clock::default().now(), &StdCodecs, &mut disk);
    if let Err(FormatError::AlreadyFormatted(dir)) = &formatted {
        return Err(format!("Log directory /{dir} is already formatted."));
    }
    let durable = formatted.and_then(|tickets| disk.wait_for(&tickets).map_err(FormatError::from));
    durable.map_err(|why| disk.take_complaints().pop().unwrap_or(why.to_string()))?;
    let mut dirs: Vec<&String> = config.log_dirs.iter().collect();
    dirs.extend(Some(&config.metadata.dir).filter(|dir| !config.log_dirs.contains(dir)));
    Ok(dirs.iter().map(|dir| format!("Formatted /{dir}\n")).collect())
}

/// A new cluster's id.
pub fn random_id() -> String {
    random_uuid().to_text()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(listeners: &str, more: &[(&str, &str)]) -> Result<Properties, String> {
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
    fn kafka_s_own_file_is_taken_and_what_has_no_effect_is_told() {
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
        assert_eq!(read.check_listeners(), Ok(()));
        assert!(read.warnings.is_empty(), "{:?}", read.warnings);
        let here = std::env::current_dir().unwrap();
        assert_eq!(format!("/{}", read.config.log_dirs[1]), here.join("data/b").to_str().unwrap());
    }

    #[test]
    fn what_is_not_safe_or_not_there_yet_is_refused_before_any_socket_is_opened() {
        let open = parse("PLAINTEXT://192.0.2.1:9092,CONTROLLER://localhost:9093", &[]).unwrap();
        assert!(open.check_listeners().unwrap_err().contains("--insecure-listen"));
        let secret = parse(
            "INSIDE://localhost:9092,CONTROLLER://localhost:9093",
            &[
                ("listener.security.protocol.map", "INSIDE:SSL,CONTROLLER:PLAINTEXT"),
                ("inter.broker.listener.name", "INSIDE"),
            ],
        );
        assert!(secret.unwrap_err().contains("INSIDE has the protocol SSL"));
        let old = parse("PLAINTEXT://:9092,CONTROLLER://:9093", &[("zookeeper.connect", "x")]);
        assert!(old.unwrap_err().contains("controllers keep the metadata"));
    }
}
