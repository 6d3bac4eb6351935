//! What was found in the files, before it has a place in a scenario.

use std::fmt;

/// A place in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// As the user named it.
    pub file: String,
    /// From 1; 0 stands for the whole file.
    pub line: usize,
    /// From 1; 0 stands for the whole line.
    pub column: usize,
}

impl Place {
    /// A whole file.
    pub(crate) fn file(name: &str) -> Place {
        Place { file: name.to_owned(), line: 0, column: 0 }
    }

    /// A line.
    pub(crate) fn line(name: &str, line: usize) -> Place {
        Place { file: name.to_owned(), line, column: 0 }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        for number in [self.line, self.column].into_iter().take_while(|n| *n > 0) {
            write!(f, ":{number}")?;
        }
        Ok(())
    }
}

/// Something that has no counterpart in the scenario, or another one than people may think.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    /// The file.
    pub file: String,
    /// Every line that says it; empty if none does.
    pub lines: Vec<usize>,
    /// What it is about: `KAFKA_JMX_PORT`.
    pub what: String,
    /// What becomes of it, in words.
    pub why: String,
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.lines.iter().map(usize::to_string).collect();
        let colon = if lines.is_empty() { "" } else { ":" };
        write!(f, "{}{colon}{}: {}: {}", self.file, lines.join(","), self.what, self.why)
    }
}

/// All remarks, each thing once.
#[derive(Clone, Debug, Default)]
pub struct Remarks(pub Vec<Remark>);

impl Remarks {
    /// One more. Several lines that say the same become one remark.
    pub fn add(&mut self, place: &Place, what: impl Into<String>, why: impl Into<String>) {
        let (what, why) = (what.into(), why.into());
        let lines = (place.line > 0).then_some(place.line);
        let same = self.0.iter_mut().find(|r| r.file == place.file && r.what == what && r.why == why);
        match same {
            Some(remark) => {
                remark.lines.extend(lines.filter(|line| !remark.lines.contains(line)));
                remark.lines.sort_unstable();
            }
            None => {
                let (file, lines) = (place.file.clone(), lines.into_iter().collect());
                self.0.push(Remark { file, lines, what, why });
            }
        }
    }
}

/// Where a server of the files stands in the scenario: what people who know the files look for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stand {
    /// `broker-1`
    pub node: String,
    /// Its service, container and host names; the name of its properties file.
    pub names: Vec<String>,
    /// Where clients reach it according to the files: `localhost:9092`, `kafka1:19092`.
    pub addresses: Vec<String>,
}

/// A setting, with the words that the file uses for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// `min.insync.replicas`
    pub name: String,
    /// Its value.
    pub value: String,
    /// What stands in the file: `KAFKA_MIN_INSYNC_REPLICAS`.
    pub written: String,
    /// Where.
    pub place: Place,
}

/// A Kafka server.
#[derive(Clone, Debug, Default)]
pub struct Server {
    /// Its names, that of its service or file first.
    pub names: Vec<String>,
    /// Where it begins.
    pub place: Place,
    /// Its settings. A later one replaces an earlier one.
    pub settings: Vec<Setting>,
    /// Ports of the host that lead to its own.
    pub ports: Vec<(u16, u16)>,
}

impl Server {
    /// The last value of a setting.
    pub fn setting(&self, name: &str) -> Option<&Setting> {
        self.settings.iter().rev().find(|s| s.name == name)
    }

    /// The same as text; what is empty is not set.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.setting(name).map(|s| s.value.trim()).filter(|value| !value.is_empty())
    }
}

/// A topic that a script or a variable creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// How many partitions, if that is said.
    pub partitions: Option<u32>,
    /// How many replicas, if that is said.
    pub replication_factor: Option<u32>,
    /// The replicas of each partition, if they are said.
    pub assignment: Option<Vec<Vec<i32>>>,
    /// Its settings.
    pub config: Vec<(String, String)>,
    /// Where it is created.
    pub place: Place,
}

/// All that the files say.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// Kafka's servers.
    pub servers: Vec<Server>,
    /// Topics that exist from the start.
    pub topics: Vec<Topic>,
    /// How many ZooKeeper servers there are.
    pub zookeepers: usize,
    /// What was left out so far.
    pub remarks: Remarks,
}
