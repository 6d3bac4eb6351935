//! A whole cluster in this process, with one thread per node. Nodes can be killed, stopped, paused and
//! restarted.

mod given;

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use broker_core::config::{ListenerSpec, NodeConfig};
use broker_core::disk::{Disk as _, Ticket};
use broker_core::node::{NewCluster, Node};
use codecs::StdCodecs;
use tempfile::TempDir;
use wire::Uuid;
use wire::drive::Endpoint;
use wire::sorted::SortedMap;

use crate::board::{Board, Phase};
use crate::clock::Clock;
use crate::disk::{self, FileDisk, Lasts, Medium};
use crate::layout::{self, Layout, Planned};
use crate::metrics::{Sample, Source};
use crate::net::{Bound, bind};
use crate::network::Network;
use crate::node::{Command, Running, Start, start};
use crate::{NodeError, Observer, StorageError, UpError, lock, seed};
pub use given::GivenNode;

/// Time that a broker gets to hand over its leadership before it is killed.
const STOP: Duration = Duration::from_secs(30);
/// Maximum time to wait for a started node; it continues to start after that.
const READY: Duration = Duration::from_secs(30);

/// Maximum time to wait for a node's metrics; it responds between two inputs.
const MEASURE: Duration = Duration::from_secs(1);

/// Settings that `highwater up` manages and users cannot override.
const DECIDED: [&str; 12] = [
    "node.id",
    "broker.id",
    "process.roles",
    "listeners",
    "advertised.listeners",
    "listener.security.protocol.map",
    "inter.broker.listener.name",
    "controller.listener.names",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "log.dir",
    "log.dirs",
];

/// Configuration of a cluster.
#[derive(Clone, Default)]
pub struct ClusterSpec {
    /// Number of brokers; defaults to those in the directory, or 3.
    pub brokers: Option<u32>,
    /// Number of controllers; defaults to those in the directory, or 1.
    pub controllers: Option<u32>,
    /// Data directory; defaults to a temporary one that is removed with the cluster.
    pub dir: Option<PathBuf>,
    /// Port of the first broker; the other nodes get the following ones. 0 selects free ports.
    pub port: u16,
    /// Settings of all nodes.
    pub settings: SortedMap<String, String>,
    /// Receives the events of all nodes.
    pub observer: Option<Observer>,
    /// Whether the nodes collect counters for [`crate::metrics`].
    pub measured: bool,
}

/// A node of a cluster.
struct Member {
    name: Arc<str>,
    broker: bool,
    /// One for each listener.
    ports: Vec<u16>,
    config: NodeConfig,
    /// Directory that the node's paths are relative to.
    root: PathBuf,
    medium: Arc<Medium>,
    running: Mutex<Option<Running>>,
}

/// A running cluster. Dropping it kills its nodes.
pub struct Cluster {
    members: Vec<Member>,
    board: Arc<Board>,
    clock: Clock,
    network: Arc<Network>,
    observer: Option<Observer>,
    measured: bool,
    dir: PathBuf,
    /// Keeps other processes out of the directory.
    _lock: Option<File>,
    /// Declared last so that it is removed only after all nodes have stopped writing.
    temporary: Option<TempDir>,
}

/// Status of a node, for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// For example `broker-1`.
    pub name: Arc<str>,
    /// Port on `localhost`.
    pub port: u16,
    pub phase: Phase,
}

impl Cluster {
    /// Starts all nodes. All validation happens before anything is written.
    pub fn up(spec: ClusterSpec) -> Result<Cluster, UpError> {
        raise_file_limit();
        if let Some(name) = DECIDED.iter().find(|name| spec.settings.contains_key(**name)) {
            return Err(UpError::Decided(name));
        }
        let layout = layout::plan(spec.dir.as_deref(), spec.brokers, spec.controllers)?;
        let bound = bind_all(&layout, spec.port)?;
        let ports: Vec<u16> = bound.iter().map(|bound| bound.port).collect();
        let (dir, temporary) = directory(spec.dir.as_deref())?;
        let members = members(&layout, &ports, &dir, &spec.settings)?;
        let unusable = |error| UpError::Dir { dir: dir.clone(), error };
        let Some(lock) = lock::cluster_dir(&dir).map_err(unusable)? else {
            return Err(UpError::InUse(dir));
        };
        let clock = Clock::default();
        let lasts = lasts(&temporary);
        format(&layout, &members, lasts, clock)
            .map_err(|error| UpError::Format { dir: dir.clone(), error })?;
        let cluster = Cluster {
            board: Arc::new(Board::new(members.len())),
            network: Arc::new(Network::new(members.iter().flat_map(places))),
            members,
            clock,
            observer: spec.observer,
            measured: spec.measured,
            dir,
            _lock: Some(lock),
            temporary,
        };
        for (at, bound) in bound.into_iter().enumerate() {
            let running = cluster.launch(at, vec![bound]).map_err(UpError::Thread)?;
            *cluster.running(at) = Some(running);
        }
        Ok(cluster)
    }

    /// Waits until all nodes serve.
    pub fn wait_ready(&self) -> Result<(), NodeError> {
        let settled = |phases: &[Phase]| {
            phases.iter().all(|p| *p == Phase::Running) || phases.iter().any(Phase::has_ended)
        };
        self.board.wait(READY, settled);
        let late = self.status().into_iter().find(|node| node.phase != Phase::Running);
        late.map_or(Ok(()), |node| {
            Err(NodeError::NotReady { name: node.name.to_string(), phase: node.phase })
        })
    }

    /// Returns the network between the nodes.
    pub fn network(&self) -> &Arc<Network> {
        &self.network
    }

    /// Returns the data directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the status of all nodes, brokers first.
    pub fn status(&self) -> Vec<NodeStatus> {
        let status = |(at, member): (usize, &Member)| NodeStatus {
            name: member.name.clone(),
            port: member.ports[0],
            phase: self.board.get(at),
        };
        self.members.iter().enumerate().map(status).collect()
    }

    /// Terminates a node like kill -9: no leadership handover and no further writes.
    pub fn kill(&self, name: &str) -> Result<(), NodeError> {
        self.end_at_once(name, |_| Ok(()))
    }

    /// Simulates a power loss: kills a node and discards its unsynced data.
    pub fn power_off(&self, name: &str) -> Result<(), NodeError> {
        self.end_at_once(name, |member| {
            let Member { config, root, medium, .. } = member;
            let metadata = Some(&config.metadata.dir).filter(|dir| !config.log_dirs.contains(dir));
            let mut dirs = config.log_dirs.iter().chain(metadata).map(|dir| disk::at(root, dir));
            dirs.try_for_each(|dir| {
                medium.lose_power(&dir).map_err(|error| NodeError::PowerOff { dir, error })
            })
        })
    }

    /// Kills a node and runs `then` before the node can be started again.
    fn end_at_once(&self, name: &str, then: fn(&Member) -> Result<(), NodeError>) -> Result<(), NodeError> {
        let at = self.find(name)?;
        // Held until the node's files are closed, so that it cannot be restarted earlier.
        let mut running = self.running(at);
        let node = running.take().filter(|_| !self.board.get(at).has_ended());
        let node = node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?;
        node.tell(Command::Kill);
        node.join();
        then(&self.members[at])
    }

    /// Stops a node like SIGTERM: a broker first hands over its leadership, and is killed if that takes over
    /// 30 seconds.
    pub fn stop(&self, name: &str) -> Result<(), NodeError> {
        let at = self.find(name)?;
        let mut running = self.running(at);
        if self.board.get(at) == Phase::Paused {
            return Err(NodeError::Paused(name.to_owned()));
        }
        let node = running.take().filter(|_| !self.board.get(at).has_ended());
        self.end(vec![(at, node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?)]);
        Ok(())
    }

    /// Starts a stopped node and waits until it is serving.
    pub fn start(&self, name: &str) -> Result<(), NodeError> {
        let at = self.find(name)?;
        self.begin(name)?;
        let settled = |phases: &[Phase]| phases[at] == Phase::Running || phases[at].has_ended();
        if !self.board.wait(READY, settled) {
            return Err(NodeError::StartTimeout { name: name.to_owned(), phase: self.board.get(at) });
        }
        match self.board.get(at) {
            Phase::Failed(failure) => Err(NodeError::Failed { name: name.to_owned(), failure }),
            _ => Ok(()),
        }
    }

    /// Starts a stopped node without waiting for it.
    pub fn begin(&self, name: &str) -> Result<(), NodeError> {
        let at = self.find(name)?;
        let mut running = self.running(at);
        if running.is_some() && !self.board.get(at).has_ended() {
            return Err(NodeError::AlreadyRunning(name.to_owned()));
        }
        if let Some(ended) = running.take() {
            ended.join();
        }
        let bind = |port: &u16| bind(&Endpoint::new("localhost", *port)).map_err(|e| UpError::port(*port, e));
        let bound: Result<Vec<Bound>, UpError> = self.members[at].ports.iter().map(bind).collect();
        let bound = bound.map_err(|error| NodeError::Bind(Box::new(error)))?;
        *running = Some(self.launch(at, bound).map_err(NodeError::Thread)?);
        Ok(())
    }

    /// Pauses a node like SIGSTOP: its connections stay open, but it does not respond.
    pub fn pause(&self, name: &str) -> Result<(), NodeError> {
        self.signal(name, Command::Pause, |phase| *phase == Phase::Paused)
    }

    /// Resumes a paused node.
    pub fn resume(&self, name: &str) -> Result<(), NodeError> {
        if self.board.get(self.find(name)?) != Phase::Paused {
            return Err(NodeError::NotPaused(name.to_owned()));
        }
        self.signal(name, Command::Resume, |phase| *phase != Phase::Paused)
    }

    /// Stops all nodes gracefully: first the brokers, then the controllers that they need for their shutdown.
    pub fn stop_all(&self) {
        for brokers in [true, false] {
            let members = self.members.iter().enumerate().filter(|(_, member)| member.broker == brokers);
            let all: Vec<(usize, Running)> =
                members.filter_map(|(at, _)| Some((at, self.running(at).take()?))).collect();
            self.end(all);
        }
    }

    /// Kills the nodes that are being stopped, without waiting for their graceful shutdown.
    pub fn hurry(&self) {
        self.board.hurry();
    }

    /// Stops nodes concurrently, and kills those that exceed the timeout.
    fn end(&self, nodes: Vec<(usize, Running)>) {
        for (at, node) in &nodes {
            // A paused node would not process the signal.
            node.tell(if self.board.get(*at) == Phase::Paused { Command::Kill } else { Command::Stop });
        }
        self.board.wait_unless_hurried(STOP, |phases| nodes.iter().all(|(at, _)| phases[*at].has_ended()));
        for (_, node) in nodes {
            node.tell(Command::Kill);
            node.join();
        }
    }

    fn signal(&self, name: &str, command: Command, done: fn(&Phase) -> bool) -> Result<(), NodeError> {
        let at = self.find(name)?;
        let running = self.running(at);
        let node = running.as_ref().filter(|_| !self.board.get(at).has_ended());
        node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?.tell(command);
        self.board.wait(READY, |phases| done(&phases[at]) || phases[at].has_ended());
        Ok(())
    }

    pub(crate) fn find(&self, name: &str) -> Result<usize, NodeError> {
        self.members.iter().position(|member| *member.name == *name).ok_or_else(|| {
            let known = self.members.iter().map(|member| member.name.to_string()).collect();
            NodeError::Unknown { name: name.to_owned(), known }
        })
    }

    fn running(&self, at: usize) -> MutexGuard<'_, Option<Running>> {
        // A panic under this lock leaves either `Some` or `None`, both valid, so poisoning is ignored.
        self.members[at].running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn launch(&self, at: usize, bound: Vec<Bound>) -> std::io::Result<Running> {
        let Member { name, config, root, medium, .. } = &self.members[at];
        // Set before the thread runs, so that a waiter does not mistake the node for terminated.
        self.board.set(at, Phase::Starting);
        let start_with = Start {
            at,
            name: name.clone(),
            config: config.clone(),
            root: root.clone(),
            lasts: lasts(&self.temporary),
            medium: medium.clone(),
            ports: bound.into_iter().enumerate().map(|(at, bound)| (config.listener_at(at), bound)).collect(),
            clock: self.clock,
            network: self.network.clone(),
            observer: self.observer.clone(),
            measured: self.measured,
        };
        start(start_with, self.board.clone())
    }
}

impl Source for Cluster {
    fn phases(&self) -> Vec<(Arc<str>, Phase)> {
        self.status().into_iter().map(|node| (node.name, node.phase)).collect()
    }

    fn samples(&self) -> Vec<Sample> {
        let runs = |phase: Phase| !phase.has_ended() && phase != Phase::Paused;
        let asked = self.members.iter().enumerate().filter(|(at, _)| runs(self.board.get(*at)));
        // Skip a node that is being stopped instead of waiting for its lock.
        let asked = asked.filter_map(|(_, member)| {
            let running = member.running.try_lock().ok()?;
            Some((member.name.clone(), running.as_ref()?.measure()))
        });
        let asked: Vec<_> = asked.collect();
        let told =
            asked.into_iter().filter_map(|(name, told)| Some((name, told.recv_timeout(MEASURE).ok()?)));
        told.flat_map(|(name, samples)| samples.into_iter().map(move |sample| sample.with("node", &name)))
            .collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for at in 0..self.members.len() {
            if let Some(node) = self.running(at).take() {
                node.tell(Command::Kill);
                node.join();
            }
        }
    }
}

/// Raises the open file limit to its maximum, since each replica keeps several files open.
pub(crate) fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // If this fails, continue with the current limit.
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).ok();
}

fn bind_all(layout: &Layout, first: u16) -> Result<Vec<Bound>, UpError> {
    let last = usize::from(first) + layout.nodes.len() - 1;
    if last > usize::from(u16::MAX) {
        return Err(UpError::NoSuchPort { last });
    }
    let port = |at: usize| if first == 0 { 0 } else { first + at as u16 };
    let bind = |at| bind(&Endpoint::new("localhost", port(at))).map_err(|e| UpError::port(port(at), e));
    (0..layout.nodes.len()).map(bind).collect()
}

/// Returns the cluster's directory as an absolute path, creating a temporary one if none is given.
fn directory(dir: Option<&Path>) -> Result<(PathBuf, Option<TempDir>), UpError> {
    match dir {
        Some(dir) => {
            let full =
                std::path::absolute(dir).map_err(|error| UpError::Dir { dir: dir.to_owned(), error })?;
            Ok((full, None))
        }
        None => {
            let made = tempfile::Builder::new().prefix("highwater-").tempdir();
            let made = made.map_err(|error| UpError::Dir { dir: std::env::temp_dir(), error })?;
            Ok((made.path().to_owned(), Some(made)))
        }
    }
}

/// Files in a temporary directory do not outlive the cluster, so they need no fsync.
fn lasts(temporary: &Option<TempDir>) -> Lasts {
    if temporary.is_some() { Lasts::WithUs } else { Lasts::ForEver }
}

/// Returns the advertised endpoint, node name and real address of each listener.
fn places(member: &Member) -> Vec<(Endpoint, Arc<str>, SocketAddr)> {
    let real = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let place = |(listener, port): (&ListenerSpec, &u16)| {
        (listener.endpoint.clone(), member.name.clone(), real(*port))
    };
    member.config.listeners.iter().zip(&member.ports).map(place).collect()
}

fn members(
    layout: &Layout,
    ports: &[u16],
    dir: &Path,
    settings: &SortedMap<String, String>,
) -> Result<Vec<Member>, UpError> {
    let nodes = || layout.nodes.iter().zip(ports);
    let voters: Vec<String> =
        nodes().filter(|(n, _)| !n.broker).map(|(n, port)| format!("{}@localhost:{port}", n.id)).collect();
    let brokers = nodes().filter(|(n, _)| n.broker).count();
    let member = |(node, port): (&Planned, &u16)| {
        let name = node.name();
        let path = dir.join(&name);
        let path = path.to_str().ok_or_else(|| UpError::NoText(dir.to_owned()))?;
        let config = NodeConfig::parse(&properties(node, *port, path, &voters.join(","), brokers, settings))?;
        Ok(Member {
            name: name.into(),
            broker: node.broker,
            ports: vec![*port],
            config,
            root: "/".into(),
            medium: Arc::default(),
            running: Mutex::new(None),
        })
    };
    nodes().map(member).collect()
}

/// Returns the equivalent of the node's `server.properties`.
fn properties(
    node: &Planned,
    port: u16,
    dir: &str,
    voters: &str,
    brokers: usize,
    settings: &SortedMap<String, String>,
) -> SortedMap<String, String> {
    let (role, listener) = if node.broker { ("broker", "PLAINTEXT") } else { ("controller", "CONTROLLER") };
    let own = [
        ("node.id", node.id.to_string()),
        ("process.roles", role.to_owned()),
        ("listeners", format!("{listener}://localhost:{port}")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT".to_owned()),
        ("controller.quorum.voters", voters.to_owned()),
        ("log.dirs", dir.to_owned()),
    ];
    // Kafka's defaults (3 replicas, 2 in sync) need three brokers.
    let internal = [
        ("offsets.topic.replication.factor", brokers.to_string()),
        ("transaction.state.log.replication.factor", brokers.to_string()),
        ("transaction.state.log.min.isr", brokers.min(2).to_string()),
    ];
    let own = own.into_iter().chain(internal.into_iter().filter(|_| brokers < 3));
    let mut all: SortedMap<String, String> = own.map(|(name, value)| (name.to_owned(), value)).collect();
    all.extend(settings.clone());
    all
}

/// Formats new directories like `kafka-storage format`, and waits until they are durable.
fn format(layout: &Layout, members: &[Member], lasts: Lasts, clock: Clock) -> Result<(), StorageError> {
    let id = layout.cluster_id.clone().unwrap_or_else(|| random_uuid().to_text());
    let cluster = NewCluster { id, voters: None };
    let mut disk = FileDisk::new("/", lasts, Arc::default(), Arc::new(|| {}))?;
    let mut tickets: Vec<Ticket> = Vec::new();
    for (member, _) in members.iter().zip(&layout.nodes).filter(|(_, node)| !node.formatted) {
        disk.mkdir(&member.config.metadata.dir)?;
        let formatted = Node::format(&member.config, &cluster, seed(), clock.now(), &StdCodecs, &mut disk);
        tickets.extend(formatted?);
    }
    disk.wait_for(&tickets).map_err(|error| disk.explain(error).into())
}

/// Returns a random id that does not start with a dash, which a command line would mistake for an option.
pub(crate) fn random_uuid() -> Uuid {
    let draw = || Uuid::from_random(seed()[..16].try_into().expect("a 16-byte slice converts to a 16-byte array"));
    std::iter::repeat_with(draw)
        .find(|id| !id.to_text().starts_with('-'))
        .expect("the iterator of random ids is infinite")
}
