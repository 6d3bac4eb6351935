//! The contents of the imported files, before they are mapped to a scenario.

use std::fmt;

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
}

/// A topic that a script or a variable creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    pub partitions: Option<u32>,
    pub replication_factor: Option<u32>,
    /// Replicas of each partition, if given explicitly.
    pub assignment: Option<Vec<Vec<i32>>>,
    pub config: Vec<(String, String)>,
    /// Location of the command or variable that creates the topic.
    pub location: Location,
}

/// Everything found in the files.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    pub servers: Vec<Server>,
    /// Topics that exist from the start.
    pub topics: Vec<Topic>,
    /// Number of ZooKeeper servers.
    pub zookeepers: usize,
    /// Remarks collected so far.
    pub remarks: Remarks,
}
