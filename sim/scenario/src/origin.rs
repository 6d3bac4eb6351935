//! The source lines of the values of a scenario's cluster, so that a remedy can name the line to change.

use wire::sorted::SortedMap;

use crate::format::cluster_from::Sources;
use crate::syntax::tree::{Entry, Tree};

/// Something that an operator can change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item {
    /// The number of brokers.
    Brokers,
    /// The number of voters.
    Controllers,
    /// The storage that is ephemeral.
    Storage,
    /// The zones in which nodes run.
    Zones,
    RackAwareness,
    /// A setting of the nodes.
    Setting(String),
    /// The number or the assignment of a topic's replicas.
    Replicas(String),
    TopicSetting {
        topic: String,
        name: String,
    },
    /// The keys that lead to a value of a scenario file, with the name of a topic in place of its index.
    Key(Vec<String>),
}

/// The place of an [`Item`] in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub file: String,
    /// Counted from 1; 0 means the whole file.
    pub line: usize,
    /// The item as the file spells it, such as `KAFKA_MIN_INSYNC_REPLICAS`.
    pub key: String,
    /// `None` if the file lacks the key. The line is then where it can be added.
    pub value: Option<String>,
}

/// Finds items in the text of a scenario file.
pub struct ScenarioOrigins<'a> {
    sources: &'a Sources,
    file: &'a crate::ScenarioFile,
    cluster: Option<&'a Tree>,
    topics: SortedMap<&'a str, &'a Tree>,
}

impl<'a> ScenarioOrigins<'a> {
    pub fn new(file: &'a crate::ScenarioFile) -> ScenarioOrigins<'a> {
        let topics = file.field("topics").map_or(&[][..], Tree::one_or_many);
        ScenarioOrigins {
            sources: file.sources(),
            file,
            cluster: file.field("cluster"),
            topics: topics.iter().filter_map(|topic| Some((topic.field("name")?.text()?, topic))).collect(),
        }
    }

    /// Returns the places of an item. There is none if only `--set` has supplied its owner.
    pub fn of(&self, item: &Item) -> Vec<Origin> {
        let Some(cluster) = self.cluster else { return Vec::new() };
        let roles = ["brokers", "controllers"].into_iter().filter_map(|role| cluster.field(role));
        let nodes = || roles.clone().flat_map(Tree::entries).map(|node| &node.value);
        let of_nodes = |key: &str| nodes().filter_map(|node| self.written(node, key)).collect::<Vec<_>>();
        let topic = |name: &str| self.topics.get(name).copied();
        match item {
            Item::Brokers => vec![self.count(cluster, "brokers", "the number of brokers")],
            Item::Controllers => vec![self.count(cluster, "controllers", "the number of voters")],
            Item::Storage => of_nodes("storage"),
            Item::Zones => [of_nodes("zone"), of_nodes("rack")].concat(),
            Item::RackAwareness => vec![self.absent(cluster, "the rack of each broker")],
            Item::Setting(name) => {
                let configs = nodes().chain([cluster]).filter_map(|owner| owner.field("config"));
                let written: Vec<Origin> = configs.filter_map(|config| self.written(config, name)).collect();
                if written.is_empty() { vec![self.setting(cluster, name)] } else { written }
            }
            Item::Replicas(name) => {
                let keys = ["replication_factor", "replicas", "assignment"];
                match topic(name).and_then(|topic| keys.iter().find_map(|key| self.written(topic, key))) {
                    Some(own) => vec![own],
                    None => self.of(&Item::Setting("default.replication.factor".to_owned())),
                }
            }
            Item::TopicSetting { topic: name, name: setting } => {
                topic(name).map(|topic| self.setting(topic, setting)).into_iter().collect()
            }
            Item::Key(path) => self.key(path).into_iter().collect(),
        }
    }

    /// Returns the place of the last key, or else that of the innermost object on its path.
    fn key(&self, path: &[String]) -> Option<Origin> {
        let (mut owner, rest) = match path {
            [topics, name, rest @ ..] if topics == "topics" => (*self.topics.get(name.as_str())?, rest),
            [first, rest @ ..] => (self.file.field(first)?, rest),
            [] => return None,
        };
        let last = path.last()?;
        for key in &rest[..rest.len().saturating_sub(1)] {
            let Some(inner) = owner.field(key) else { return Some(self.absent(owner, last)) };
            owner = inner;
        }
        Some(self.written(owner, last).unwrap_or_else(|| self.absent(owner, last)))
    }

    fn setting(&self, owner: &Tree, name: &str) -> Origin {
        let config = owner.field("config").unwrap_or(owner);
        self.written(config, name).unwrap_or_else(|| self.absent(config, name))
    }

    /// Returns the place of a number of nodes. Where they are listed instead, it is described by `words`.
    fn count(&self, cluster: &Tree, key: &str, words: &str) -> Origin {
        let is_number = cluster.field(key).is_some_and(|value| value.number().is_some());
        let described = || self.absent(cluster.field(key).unwrap_or(cluster), words);
        self.written(cluster, key).filter(|_| is_number).unwrap_or_else(described)
    }

    fn written(&self, object: &Tree, key: &str) -> Option<Origin> {
        let Entry { key_span, value, .. } = object.entries().iter().find(|entry| entry.key == key)?;
        let value = value.text().map_or_else(|| value.to_json().to_string(), str::to_owned);
        Some(Origin { value: Some(value), ..self.at(key_span.start, key) })
    }

    fn absent(&self, object: &Tree, key: &str) -> Origin {
        self.at(object.span.start, key)
    }

    fn at(&self, offset: usize, key: &str) -> Origin {
        let (path, line) = self.sources.line(offset);
        Origin { file: path.display().to_string(), line, key: key.to_owned(), value: None }
    }
}
