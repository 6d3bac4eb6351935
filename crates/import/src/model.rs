//! The contents of the imported files, before they are mapped to a scenario.

use std::collections::BTreeSet;
use std::fmt;

/// Kafka's default for `log.dir`.
pub const DEFAULT_LOG_DIR: &str = "/tmp/kafka-logs";
/// The remark for settings and variables of SASL and TLS.
pub const SECURITY_REASON: &str =
    "connections are plaintext and unauthenticated; add \"security\" to the cluster for users and ACLs";

/// The start of [`Setting::written`] for a default of an image.
const FROM_IMAGE: &str = "the image's ";

/// A location in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// Name as given by the user.
    pub file: String,
    /// Counted from 1; 0 means the whole file.
    pub line: usize,
    /// Counted from 1; 0 means the whole line.
    pub column: usize,
}

impl Location {
    /// Refers to a whole file.
    pub(crate) fn file(name: &str) -> Location {
        Location { file: name.to_owned(), line: 0, column: 0 }
    }

    /// Refers to a whole line.
    pub(crate) fn line(name: &str, line: usize) -> Location {
        Location { file: name.to_owned(), line, column: 0 }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        for number in [self.line, self.column].into_iter().take_while(|n| *n > 0) {
            write!(f, ":{number}")?;
        }
        Ok(())
    }
}

/// An item that the scenario drops, or treats differently than a user might expect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    pub file: String,
    /// Lines on which the item occurs; empty if it is not written anywhere.
    pub lines: Vec<usize>,
    /// The item, for example `KAFKA_JMX_PORT`.
    pub subject: String,
    /// Explanation of how the item was handled.
    pub reason: String,
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.lines.iter().map(usize::to_string).collect();
        let colon = if lines.is_empty() { "" } else { ":" };
        write!(f, "{}{colon}{}: {}: {}", self.file, lines.join(","), self.subject, self.reason)
    }
}

/// A list of remarks without duplicates.
#[derive(Clone, Debug, Default)]
pub struct Remarks(pub Vec<Remark>);

impl Remarks {
    /// Adds a remark, merging it with an equal one on other lines.
    pub fn add(&mut self, location: &Location, subject: impl Into<String>, reason: impl Into<String>) {
        let (subject, reason) = (subject.into(), reason.into());
        let lines = (location.line > 0).then_some(location.line);
        let same =
            self.0.iter_mut().find(|r| r.file == location.file && r.subject == subject && r.reason == reason);
        match same {
            Some(remark) => {
                remark.lines.extend(lines.filter(|line| !remark.lines.contains(line)));
                remark.lines.sort_unstable();
            }
            None => {
                let (file, lines) = (location.file.clone(), lines.into_iter().collect());
                self.0.push(Remark { file, lines, subject, reason });
            }
        }
    }
}

/// Maps an imported server, as users know it from the files, to its node in the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerAlias {
    /// Name of the node, for example `broker-1`.
    pub node: String,
    /// Service, container and host names, or the name of the properties file.
    pub names: Vec<String>,
    /// Client addresses according to the files: `localhost:9092`, `kafka1:19092`.
    pub addresses: Vec<String>,
    /// The log directories of the real server.
    pub log_dirs: Vec<String>,
    /// The settings with which the real server starts, except those for SASL and TLS.
    pub properties: Vec<(String, String)>,
    /// The path of those settings in the server's container.
    pub config_file: Option<String>,
}

/// A server setting, with its spelling in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Kafka's name, for example `min.insync.replicas`.
    pub name: String,
    pub value: String,
    /// Name as written in the file, for example `KAFKA_MIN_INSYNC_REPLICAS`.
    pub written: String,
    pub location: Location,
}

impl Setting {
    pub fn new(name: &str, value: &str, location: &Location) -> Setting {
        Setting {
            name: name.to_owned(),
            value: value.to_owned(),
            written: name.to_owned(),
            location: location.clone(),
        }
    }

    /// Creates a setting that an image has by default.
    pub fn from_image(name: &str, value: &str, location: &Location) -> Setting {
        Setting { written: format!("{FROM_IMAGE}{name}"), ..Setting::new(name, value, location) }
    }

    pub fn is_from_image(&self) -> bool {
        self.written.starts_with(FROM_IMAGE)
    }

    /// Returns true for a setting of SASL or TLS. Its value may be a secret.
    pub fn is_for_security(&self) -> bool {
        self.name.split('.').any(|word| matches!(word, "sasl" | "ssl" | "password" | "secret"))
    }
}

/// A Kafka server.
#[derive(Clone, Debug, Default)]
pub struct Server {
    /// The name of the service or file comes first.
    pub names: Vec<String>,
    /// Start of the server's definition.
    pub location: Location,
    /// A later setting overrides an earlier one.
    pub settings: Vec<Setting>,
    /// Published ports, as (host port, container port).
    pub ports: Vec<(u16, u16)>,
    /// The compose service or the pod that runs the server; `None` if it runs on the user's host.
    pub service: Option<String>,
    /// The image's log directory, for a server whose settings name none.
    pub default_log_dir: Option<&'static str>,
    /// The path of the settings in the container.
    pub config_file: Option<String>,
    /// The container's paths of the mounted files from which settings were read.
    pub mounted_files: Vec<String>,
}

impl Server {
    /// Returns the last occurrence of a setting.
    pub fn setting(&self, name: &str) -> Option<&Setting> {
        self.settings.iter().rev().find(|s| s.name == name)
    }

    /// Returns the trimmed value of a setting; an empty value counts as unset.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.setting(name).map(|s| s.value.trim()).filter(|value| !value.is_empty())
    }

    /// Returns the last occurrence of each setting.
    pub fn effective_settings(&self) -> Vec<&Setting> {
        let mut seen = BTreeSet::new();
        let mut last: Vec<&Setting> =
            self.settings.iter().rev().filter(|setting| seen.insert(&setting.name)).collect();
        last.reverse();
        last
    }

    /// Describes the server as the scenario's node `node`.
    pub fn alias(&self, node: String) -> ServerAlias {
        let log_dirs = self.value("log.dirs").or(self.value("log.dir")).or(self.default_log_dir);
        let public = self.effective_settings().into_iter().filter(|setting| !setting.is_for_security());
        ServerAlias {
            node,
            names: self.names.clone(),
            addresses: self.addresses(),
            log_dirs: log_dirs
                .unwrap_or(DEFAULT_LOG_DIR)
                .split(',')
                .map(|dir| dir.trim().to_owned())
                .collect(),
            properties: public.map(|setting| (setting.name.clone(), setting.value.clone())).collect(),
            config_file: self.config_file.clone(),
        }
    }

    /// Returns the client addresses from the settings and the container's ports.
    pub fn addresses(&self) -> Vec<String> {
        let controllers = self.value("controller.listener.names").unwrap_or("CONTROLLER");
        let mut all: Vec<String> = Vec::new();
        let host = self.names.first().filter(|_| self.service.is_some()).map_or("localhost", String::as_str);
        let listeners = self.value("advertised.listeners").or(self.value("listeners"));
        for listener in listeners.unwrap_or_default().split(',') {
            let Some((name, address)) = listener.trim().split_once("://") else { continue };
            if controllers.split(',').any(|c| c.trim() == name) {
                continue;
            }
            all.push(match address.strip_prefix(':') {
                // Kafka defaults to its host name, which for a container is the service name.
                Some(port) => format!("{host}:{port}"),
                None => address.to_owned(),
            });
        }
        if listeners.is_none() && self.service.is_none() {
            all.push(format!("localhost:{}", self.value("port").unwrap_or("9092")));
        }
        if let Some(host) = self.value("advertised.host.name") {
            all.push(format!("{host}:{}", self.value("advertised.port").unwrap_or("9092")));
        }
        // A container may publish other ports as well, such as that of JMX.
        let named = [self.value("listeners"), self.value("advertised.listeners")];
        let named: Vec<&str> =
            named.into_iter().flatten().flat_map(|list| list.split(',')).map(str::trim).collect();
        let for_clients = |container_port: &u16| {
            let matches_port = |listener: &&str| {
                let name = listener.split("://").next().unwrap_or_default();
                listener.ends_with(&format!(":{container_port}"))
                    && !controllers.split(',').any(|c| c.trim() == name)
            };
            if named.is_empty() { *container_port == 9092 } else { named.iter().any(matches_port) }
        };
        for (host_port, _) in self.ports.iter().filter(|(_, container_port)| for_clients(container_port)) {
            all.push(format!("localhost:{host_port}"));
        }
        let mut seen = BTreeSet::new();
        // The port may have been an unset variable.
        let has_port =
            |address: &str| address.rsplit(':').next().is_some_and(|port| port.parse::<u16>().is_ok());
        all.retain(|address| has_port(address) && seen.insert(address.clone()));
        all
    }
}

/// A topic that exists from the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    pub partitions: Option<u32>,
    pub replication_factor: Option<u32>,
    /// Replicas of each partition, if given explicitly.
    pub assignment: Option<Vec<Vec<i32>>>,
    pub config: Vec<(String, String)>,
    /// The address or the name of the server at which the topic is created.
    pub created_at: String,
    /// Location of the command or variable that creates the topic.
    pub location: Location,
}

impl Topic {
    /// Creates a topic with the cluster's defaults.
    pub fn new(name: &str, location: Location) -> Topic {
        Topic { name: name.to_owned(), location, ..Topic::default() }
    }
}

/// A consumer group of a running cluster.
#[derive(Clone, Debug)]
pub struct Group {
    pub name: String,
    pub topics: Vec<String>,
    pub location: Location,
}

/// Everything found in the files.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    pub servers: Vec<Server>,
    /// Topics that exist from the start.
    pub topics: Vec<Topic>,
    pub groups: Vec<Group>,
    /// Number of ZooKeeper servers.
    pub zookeepers: usize,
    /// Remarks collected so far.
    pub remarks: Remarks,
}
