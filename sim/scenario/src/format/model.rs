//! The scenario model: cluster, topics and clients.

use std::sync::Arc;

pub use client::workload::Commit;
use wire::sorted::{SortedMap, SortedSet};

use super::program::Program;
use crate::mutants::Mutant;
use crate::{Attack, ClusterId, ClusterLink, Duration, DurationRange, Finally, Step, Swarm};

/// A runnable scenario, with its variant already applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// File name without `.json`.
    pub name: String,
    pub variant: Option<String>,
    /// One-line summary.
    pub title: String,
    /// The question that the scenario or its variant answers.
    pub about: Option<String>,
    /// The lab sheet, paper or bug report that the scenario is based on.
    pub from: Option<String>,
    /// The differences from the real cluster that can alter a verdict.
    pub differences: Vec<crate::Caveat>,
    /// The defects of the real cluster that the scenario does not have.
    pub defects: Vec<crate::Caveat>,
    /// The value of that key, which only the test of a service interprets.
    pub saved_failure: Option<serde_json::Value>,
    /// The cluster from which the scenario is seen: the first one, unless [`Scenario::seen_from`] chose another.
    pub cluster: Cluster,
    /// Its topics that exist at 0.0 s.
    pub topics: Vec<Topic>,
    /// The remaining clusters with their topics, in no particular order.
    pub other_clusters: Vec<(Cluster, Vec<Topic>)>,
    pub links: Vec<ClusterLink>,
    /// The clients of all clusters, in file order.
    pub clients: Vec<Client>,
    pub schemas: super::record_schemas::RecordSchemas,
    /// Steps in order, without those of other variants.
    pub steps: Vec<Step>,
    pub invariants: Vec<crate::Invariant>,
    pub finally: Finally,
    /// Set if the expectations describe another run than this one.
    pub what_if: Option<crate::SetAside>,
    pub source: crate::ScenarioSource,
    /// Domain events that at least one run of a sweep should reach.
    pub sometimes: Vec<String>,
    /// Maximum virtual time of a run.
    pub limit: Duration,
    /// Takes the place of `limit` when the final recovery begins. The two differ only in their defaults.
    pub recovery_limit: Duration,
    /// Maximum real processor time of all programs of a run together.
    pub cpu_limit: Option<Duration>,
    /// Warnings for the user, such as probable typos.
    pub warnings: Vec<String>,
    /// Warnings about lines that do nothing, and about overrides that reach only a part of the scenario.
    pub override_warnings: Vec<String>,
    /// True if Highwater has written the file, so that no user is warned of its lines.
    pub is_generated: bool,
    /// Values that each seed draws at random.
    pub swarm: Option<Arc<Swarm>>,
    /// JSON pointer and value of everything that the seed drew.
    pub drawn: Vec<(String, String)>,
    /// The passwords that its programs may be given or print. They include those of other variants.
    pub secrets: crate::secrets::Secrets,
    /// The code of the clients of the kind `function`, by name. Only the library API supplies any.
    pub functions: SortedMap<String, world::program::function::Function>,
}

/// The kind of nodes for which settings are validated. The caller chooses it, and not the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Implementation {
    Core,
    /// The limits of the core do not apply. The names of node settings are checked once the release is loaded.
    Kafka,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    pub id: ClusterId,
    pub implementation: Implementation,
    /// The key in `clusters`; empty for the short form `cluster`.
    pub name: String,
    /// The release that Highwater's own nodes behave as.
    pub release: &'static broker_core::config::Release,
    /// Sorted by id.
    pub nodes: Vec<NodeDef>,
    /// Settings for all nodes.
    pub config: SortedMap<String, String>,
    /// Initial settings of all links.
    pub network: LinkSettings,
    /// Processing times of the nodes.
    pub host: HostCost,
    /// Injected bugs that are enabled.
    pub mutants: Vec<Mutant>,
    pub security: Option<crate::Security>,
}

impl Cluster {
    /// Returns the broker ids in ascending order.
    pub fn brokers(&self) -> Vec<i32> {
        self.nodes.iter().filter(|n| n.broker).map(|n| n.id).collect()
    }

    /// Returns the ids of the brokers that run from the start, in ascending order.
    pub fn initial_brokers(&self) -> Vec<i32> {
        self.nodes.iter().filter(|n| n.broker && !n.starts_later).map(|n| n.id).collect()
    }

    /// Returns a node's `broker.rack`.
    pub fn rack_of<'a>(&'a self, node: &'a NodeDef) -> Option<&'a str> {
        let setting = node.config.get("broker.rack").or_else(|| self.config.get("broker.rack"));
        setting.or(node.rack.as_ref()).map(String::as_str)
    }

    /// Returns the zone or else the rack with which a node fails.
    pub fn zone_of<'a>(&'a self, node: &'a NodeDef) -> Option<&'a str> {
        node.zone.as_deref().or_else(|| self.rack_of(node))
    }

    /// Returns a node's configured log directories, including that of the metadata log.
    pub fn log_dirs(&self, node: &NodeDef) -> Vec<String> {
        let setting = |key: &str| node.config.get(key).or_else(|| self.config.get(key)).cloned();
        let dirs = setting("log.dirs").or_else(|| setting("log.dir"));
        let dirs = dirs.unwrap_or_else(|| LOG_DIR.to_owned());
        let mut dirs: Vec<String> = dirs.split(',').map(|d| d.trim().to_owned()).collect();
        dirs.extend(setting("metadata.log.dir").filter(|m| !dirs.iter().any(|d| same_dir(d, m))));
        dirs
    }

    /// Returns the controller ids in ascending order.
    pub fn controllers(&self) -> Vec<i32> {
        self.nodes.iter().filter(|n| n.controller).map(|n| n.id).collect()
    }
}

/// Default log directory of every node.
pub const LOG_DIR: &str = "/var/lib/kafka/data";

/// Returns true if two paths name the same directory.
pub fn same_dir(a: &str, b: &str) -> bool {
    a.trim_matches('/') == b.trim_matches('/')
}

/// If this key is in `cluster.config`, the quorum is dynamic: its voters are stored in the metadata log
/// (KIP-853).
pub const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Definition of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeDef {
    /// Role and id, after the name of its cluster if that has one: `broker-1`, `dc1-controller-101`.
    pub name: String,
    pub id: i32,
    /// Has the broker role.
    pub broker: bool,
    /// Has the controller role.
    pub controller: bool,
    /// `broker.rack`
    pub rack: Option<String>,
    /// The zone with which the node fails, if that is not its rack.
    pub zone: Option<String>,
    /// True if the node's disk ends with its pod.
    pub is_ephemeral: bool,
    /// True for a controller that is a voter when the cluster starts.
    pub voter: bool,
    /// Settings for this node only.
    pub config: SortedMap<String, String>,
    /// True if the node does not run until a step starts it.
    pub starts_later: bool,
    /// The delay after which the node is started again if it was killed or has halted.
    pub restart: Option<Duration>,
    /// The host name that the node advertises at first, instead of its name.
    pub address: Option<String>,
}

/// Settings of a link. `None` leaves a setting unchanged.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct LinkSettings {
    /// One-way latency.
    pub latency: Option<DurationRange>,
    /// Bytes per second.
    pub bandwidth: Option<u64>,
    /// Fraction of packets that are retransmitted.
    pub loss: Option<f64>,
    /// Tail latency: a fraction of the messages, and their latency.
    pub tail: Option<(f64, DurationRange)>,
    /// Extra time to establish a connection.
    pub connect: Option<DurationRange>,
    /// Idle time after which a load balancer forgets a connection.
    pub idle_timeout: Option<Duration>,
}

/// Processing times and resources of a node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct HostCost {
    /// Time per request.
    pub request: Duration,
    /// Extra time per KiB of a request.
    pub per_kib: Duration,
    /// Time per fsync.
    pub fsync: DurationRange,
    /// Time from process start until the node is listening.
    pub start: DurationRange,
    /// Size of the disk of each log directory, in bytes.
    pub disk: Option<u64>,
    /// Bytes per second in each direction, over all links.
    pub bandwidth: Option<u64>,
    /// Bytes per second that one thread of log recovery reads.
    pub recovery: Option<u64>,
}

/// A topic that exists at 0.0 s.
#[derive(Clone, Debug, PartialEq)]
pub struct Topic {
    pub name: String,
    pub partitions: i32,
    /// Number of replicas per partition.
    pub replication_factor: i16,
    /// Replicas of each partition, if the file assigns them explicitly.
    pub assignment: Option<Vec<Vec<i32>>>,
    pub config: SortedMap<String, String>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Client {
    /// A producer sends the values `NAME-0`, `NAME-1`, …
    pub name: String,
    pub config: SortedMap<String, String>,
    /// True if the client does not run until a step starts it.
    pub starts_later: bool,
    /// The delay after which a process that was killed or has failed is started again.
    pub restart: Option<Duration>,
    /// Number of processes.
    pub instances: u32,
    /// `client.rack`
    pub rack: Option<String>,
    /// The cluster that the client uses first, followed by the others that it uses.
    pub clusters: Vec<ClusterId>,
    /// The cluster in whose data centre its hosts are.
    pub location: Option<ClusterId>,
    /// The keys `user` and `password`.
    pub login: Option<crate::UserLogin>,
    /// The messages that are slow or fatal for the client, by name.
    pub poison: Vec<(String, client::workload::PoisonEffect)>,
    pub kind: ClientKind,
}

impl Client {
    /// Returns the value that `config` has or implies for a setting, or `None` if the default applies.
    pub fn given_setting(&self, name: &str) -> Option<&str> {
        client::config::given_value(&self.config, name)
    }

    /// Returns the process names: the client's name, or `NAME.1`, `NAME.2`, … if it has several instances.
    pub fn processes(&self) -> Vec<String> {
        if self.instances == 1 {
            vec![self.name.clone()]
        } else {
            (1..=self.instances).map(|i| format!("{}.{i}", self.name)).collect()
        }
    }
}

impl Scenario {
    pub(crate) const DEFAULT_LIMIT: Duration = Duration(3_600_000_000_000);
    /// Each jump of a clock in chaos can delay the recovery by an hour.
    pub(crate) const DEFAULT_RECOVERY_LIMIT: Duration = Duration(6 * Scenario::DEFAULT_LIMIT.0);

    /// Makes a run end after this virtual time at the latest.
    pub fn lower_limit(&mut self, limit: Duration) {
        self.limit = self.limit.min(limit);
        self.recovery_limit = self.recovery_limit.min(limit);
    }

    /// Returns true if `matches` accepts a step, also one inside `repeat`.
    pub(crate) fn any_step(&self, matches: &dyn Fn(&Step) -> bool) -> bool {
        fn any(steps: &[Step], matches: &dyn Fn(&Step) -> bool) -> bool {
            steps
                .iter()
                .any(|step| matches(step) || step.verb.as_repeat().is_some_and(|it| any(&it.steps, matches)))
        }
        any(&self.steps, matches)
    }

    /// Returns true if `matches` accepts the words of a `command` step or of an admin client.
    pub fn any_command(&self, matches: &dyn Fn(&[String]) -> bool) -> bool {
        let is_of_admin =
            |client: &Client| matches!(&client.kind, ClientKind::Admin { words, .. } if matches(words));
        self.clients.iter().any(is_of_admin)
            || self.any_step(&|step| step.verb.as_command().is_some_and(|it| matches(&it.words)))
    }

    /// Returns the conditions of the steps, the invariants and `finally`.
    pub fn conditions(&self) -> Vec<&crate::Condition> {
        let mut all: Vec<_> =
            self.invariants.iter().map(|it| &it.condition).chain(&self.finally.expect).collect();
        let mut steps: Vec<&Step> = self.steps.iter().collect();
        while let Some(step) = steps.pop() {
            match &step.verb {
                crate::Verb::Expect(expect) => all.push(&expect.condition),
                crate::Verb::Repeat(repeat) => steps.extend(&repeat.steps),
                _ => {}
            }
        }
        all
    }

    /// Returns the names of all producer processes and HTTP clients in file order. They identify the origin of a
    /// record's value.
    pub fn producer_names(&self) -> Vec<String> {
        let produces = |c: &&Client| c.kind.makes_inputs();
        self.clients.iter().filter(produces).flat_map(Client::processes).collect()
    }

    /// Returns the number of distinct keys of each producer, in the order of `producer_names`; 0 means no
    /// keys, or keys from a template.
    pub fn producer_keys(&self) -> Vec<u64> {
        let keys = |c: &Client| match c.kind {
            _ if c.kind.key_template().is_some() => vec![0; c.processes().len()],
            ClientKind::Producer { keys, .. } => vec![keys; c.processes().len()],
            _ if c.kind.makes_inputs() => vec![0],
            _ => Vec::new(),
        };
        self.clients.iter().flat_map(keys).collect()
    }

    /// Returns the topics that the clients of a group read.
    pub fn topics_of_group(&self, group: &str) -> SortedSet<String> {
        let mut topics = SortedSet::new();
        for client in self.local_clients() {
            match client.kind.declared() {
                ClientKind::Consumer { topics: read, group: Some(client_group), .. }
                    if client_group == group =>
                {
                    topics.extend(read.iter().cloned());
                }
                ClientKind::Transactional { from, group: client_group, .. } if client_group == group => {
                    topics.insert(from.clone());
                }
                _ => {}
            }
        }
        topics
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum ClientKind {
    /// Sends messages at a constant rate.
    Producer {
        topic: String,
        /// Messages per second.
        rate: f64,
        /// Number of messages to send, after which the producer flushes and stays idle.
        count: Option<u64>,
        /// Number of distinct keys; 0 means no keys.
        keys: u64,
        /// Size of a value, in bytes.
        size: u32,
        /// Replaces the values `NAME-N`, and `size`.
        template: Option<client::workload::RecordTemplate>,
        /// Fixed partition for all messages.
        partition: Option<i32>,
    },
    /// Reads messages, in a group or from assigned partitions.
    Consumer {
        /// Topics to subscribe to; requires `group`.
        topics: Vec<String>,
        group: Option<String>,
        /// Manually assigned partitions.
        partitions: Vec<(String, i32)>,
        /// Start position in manually assigned partitions.
        from: StartPosition,
        /// Processing time per record.
        processing: Duration,
        commit: Commit,
    },
    /// Runs a consume-transform-produce loop.
    Transactional {
        /// Input topic.
        from: String,
        /// Output topic.
        to: String,
        group: String,
        /// Number of records per transaction.
        transaction_size: u32,
        /// Every Nth transaction is aborted; 0 means never.
        abort_every: u32,
        /// Processing time per record.
        processing: Duration,
    },
    /// Runs a command repeatedly.
    Admin {
        /// Pause between runs of the command.
        every: DurationRange,
        command: String,
        /// `command`, split into arguments.
        words: Vec<String>,
    },
    /// Sends invalid requests.
    Hostile {
        /// Frames per second.
        rate: f64,
        /// Number of frames to send, after which the client stays idle.
        count: Option<u64>,
        targets: Vec<String>,
        /// Attacks to choose from; empty means all.
        sends: Vec<Attack>,
    },
    /// Copies topics between clusters, as MirrorMaker 2 does.
    Mirror(Box<crate::MirrorSpec>),
    /// Runs a user's executable.
    Program(Box<Program>),
}

impl ClientKind {
    /// Messages per second, and bytes in a value, of a producer that gives none.
    pub(crate) const DEFAULT_RATE: f64 = 10.0;
    pub(crate) const DEFAULT_SIZE: u32 = 100;
}

/// Start position of a consumer with manually assigned partitions.
#[derive(Clone, Debug, PartialEq)]
pub enum StartPosition {
    /// According to `auto.offset.reset`.
    Reset,
    /// At the log start offset.
    Beginning,
    /// At the end of the log.
    End,
    /// At the given offsets. Other partitions use `auto.offset.reset`.
    Offsets(SortedMap<(String, i32), i64>),
}
