//! What a scenario is made of before its first step: cluster, topics, clients.

use std::sync::Arc;

use wire::sorted::{SortedMap, SortedSet};

use super::{Attack, Duration, DurationRange, Finally, Step, Swarm};
use crate::mutants::Mutant;

/// One scenario, with a variant applied, that can be run.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The file's name without `.json`.
    pub name: String,
    /// The variant's name.
    pub variant: Option<String>,
    /// One line that says what happens.
    pub title: String,
    /// The question that it answers, or that its variant answers.
    pub about: Option<String>,
    /// The lab sheet, paper or bug that it comes from.
    pub from: Option<String>,
    /// Brokers and controllers.
    pub cluster: Cluster,
    /// Topics that exist at 0.0 s.
    pub topics: Vec<Topic>,
    /// Clients, in the order of the file.
    pub clients: Vec<Client>,
    /// What happens, in order; steps of other variants are left out.
    pub steps: Vec<Step>,
    /// The end.
    pub finally: Finally,
    /// Domain events that some of many runs should reach.
    pub sometimes: Vec<String>,
    /// Longest virtual time of a run.
    pub limit: Duration,
    /// Warnings for people, such as probable typing errors.
    pub warnings: Vec<String>,
    /// What each seed draws for itself.
    pub swarm: Option<Arc<Swarm>>,
    /// What a seed drew: places of the file, and values.
    pub drawn: Vec<(String, String)>,
}

/// Brokers and controllers.
#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// In order of their ids.
    pub nodes: Vec<NodeDef>,
    /// Settings of every node.
    pub config: SortedMap<String, String>,
    /// The links at the start.
    pub network: LinkSettings,
    /// How long work takes.
    pub host: HostCost,
    /// Bugs that are switched on.
    pub mutants: Vec<Mutant>,
}

impl Cluster {
    /// The ids of the brokers, in order.
    pub fn brokers(&self) -> Vec<i32> {
        self.nodes.iter().filter(|n| n.broker).map(|n| n.id).collect()
    }

    /// The log directories of a node, that of its metadata log included, as its configuration has them.
    pub fn log_dirs(&self, node: &NodeDef) -> Vec<String> {
        let setting = |key: &str| node.config.get(key).or_else(|| self.config.get(key)).cloned();
        let dirs = setting("log.dirs").or_else(|| setting("log.dir"));
        let dirs = dirs.unwrap_or_else(|| LOG_DIR.to_owned());
        let mut dirs: Vec<String> = dirs.split(',').map(|d| d.trim().to_owned()).collect();
        dirs.extend(setting("metadata.log.dir").filter(|m| !dirs.iter().any(|d| same_dir(d, m))));
        dirs
    }

    /// The ids of the controllers, in order.
    pub fn controllers(&self) -> Vec<i32> {
        self.nodes.iter().filter(|n| n.controller).map(|n| n.id).collect()
    }
}

/// The log directory of every node, unless `log.dirs` says otherwise.
pub const LOG_DIR: &str = "/var/lib/kafka/data";

/// Whether two paths name the same directory.
pub(crate) fn same_dir(a: &str, b: &str) -> bool {
    a.trim_matches('/') == b.trim_matches('/')
}

/// Where this is in `cluster.config`, the voters are in the metadata log (KIP-853).
pub const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// One node.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeDef {
    /// Role and id: `broker-1`, `controller-101`.
    pub name: String,
    /// `node.id`
    pub id: i32,
    /// Has the broker role.
    pub broker: bool,
    /// Has the controller role.
    pub controller: bool,
    /// `broker.rack`
    pub rack: Option<String>,
    /// Has the controller role and votes when the cluster begins.
    pub voter: bool,
    /// Settings of this node.
    pub config: SortedMap<String, String>,
}

/// A link's settings; what is absent stays as it is.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct LinkSettings {
    /// Each way.
    pub latency: Option<DurationRange>,
    /// Bytes per second.
    pub bandwidth: Option<u64>,
    /// Share of packets that are retransmitted.
    pub loss: Option<f64>,
    /// A share of messages with another latency.
    pub tail: Option<(f64, DurationRange)>,
    /// Extra time for the setup of a new connection.
    pub connect: Option<DurationRange>,
}

/// How long work takes on a node and its disk.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct HostCost {
    /// A request.
    pub request: Duration,
    /// Each KiB of a request.
    pub per_kib: Duration,
    /// A flush.
    pub fsync: DurationRange,
    /// From start to listening.
    pub start: DurationRange,
}

/// A topic that exists at 0.0 s.
#[derive(Clone, Debug, PartialEq)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// How many partitions.
    pub partitions: i32,
    /// Replicas of each.
    pub replication_factor: i16,
    /// Replicas of each partition, if the file says which.
    pub assignment: Option<Vec<Vec<i32>>>,
    /// Topic settings.
    pub config: SortedMap<String, String>,
}

/// A client.
#[derive(Clone, Debug, PartialEq)]
pub struct Client {
    /// Its name; values are `NAME-0`, …
    pub name: String,
    /// Client settings.
    pub config: SortedMap<String, String>,
    /// Whether a step starts it.
    pub later: bool,
    /// The number of processes.
    pub instances: u32,
    /// `client.rack`
    pub rack: Option<String>,
    /// What it does.
    pub kind: ClientKind,
}

impl Client {
    /// The names of its processes: its own, or `NAME.1`, `NAME.2`, … if it has several.
    pub fn processes(&self) -> Vec<String> {
        if self.instances == 1 {
            vec![self.name.clone()]
        } else {
            (1..=self.instances).map(|i| format!("{}.{i}", self.name)).collect()
        }
    }
}

impl Scenario {
    /// The names of all producer processes, in the order of the file: what values are recognised by.
    pub fn producer_names(&self) -> Vec<String> {
        let produces = |c: &&Client| matches!(c.kind, ClientKind::Producer { .. });
        self.clients.iter().filter(produces).flat_map(Client::processes).collect()
    }

    /// How many keys each producer's messages have, in the same order; 0: none.
    pub fn producer_keys(&self) -> Vec<u64> {
        let keys = |c: &Client| match c.kind {
            ClientKind::Producer { keys, .. } => vec![keys; c.processes().len()],
            _ => Vec::new(),
        };
        self.clients.iter().flat_map(keys).collect()
    }

    /// The topics that the clients of a group read.
    pub fn topics_of_group(&self, group: &str) -> SortedSet<String> {
        let mut topics = SortedSet::new();
        for client in &self.clients {
            match &client.kind {
                ClientKind::Consumer { topics: read, group: Some(of), .. } if of == group => {
                    topics.extend(read.iter().cloned());
                }
                ClientKind::Transactional { from, group: of, .. } if of == group => {
                    topics.insert(from.clone());
                }
                _ => {}
            }
        }
        topics
    }
}

/// What a client does.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientKind {
    /// Sends.
    Producer {
        /// Where.
        topic: String,
        /// Messages per second.
        rate: f64,
        /// The number of messages; then it flushes and stays idle.
        count: Option<u64>,
        /// Distinct keys; 0: none.
        keys: u64,
        /// Bytes of a value.
        size: u32,
        /// Always this partition.
        partition: Option<i32>,
    },
    /// Reads.
    Consumer {
        /// With a group.
        topics: Vec<String>,
        /// The group.
        group: Option<String>,
        /// Assigned partitions.
        partitions: Vec<(String, i32)>,
        /// Where an assigned consumer begins.
        from: From,
        /// Time per record.
        processing: Duration,
        /// When offsets are committed.
        commit: Commit,
    },
    /// Consumes, transforms, produces.
    Transactional {
        /// Reads this topic.
        from: String,
        /// Writes this topic.
        to: String,
        /// Its group.
        group: String,
        /// Records in a transaction.
        transaction_size: u32,
        /// Every Nth transaction is aborted; 0: none.
        abort_every: u32,
        /// Time per record.
        processing: Duration,
    },
    /// Runs a command repeatedly.
    Admin {
        /// The pause.
        every: DurationRange,
        /// The command line.
        command: String,
        /// The same, split.
        words: Vec<String>,
    },
    /// Sends invalid requests.
    Hostile {
        /// Frames per second.
        rate: f64,
        /// The number of frames; then it sends nothing more.
        count: Option<u64>,
        /// The nodes that it sends to.
        targets: Vec<String>,
        /// What it sends; everything if empty.
        sends: Vec<Attack>,
    },
}

/// Where an assigned consumer begins.
#[derive(Clone, Debug, PartialEq)]
pub enum From {
    /// As `auto.offset.reset` says.
    Reset,
    /// At the log start.
    Beginning,
    /// At the end.
    End,
    /// At these offsets, by partition; others as `auto.offset.reset` says.
    Offsets(SortedMap<(String, i32), i64>),
}

/// When offsets are committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    /// Every auto.commit.interval.ms.
    Auto,
    /// Before a poll's records are processed.
    Before,
    /// After they are.
    After,
    /// Never.
    None,
}
