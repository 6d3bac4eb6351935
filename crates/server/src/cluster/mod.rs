//! A whole cluster in this process: a thread for each node, which can be killed, stopped, paused and started again.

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

/// A broker may hand over its leadership for so long before it is ended.
const STOP: Duration = Duration::from_secs(30);
/// A started node is waited for so long; it goes on starting after that.
const READY: Duration = Duration::from_secs(30);

/// A node answers between two inputs.
const MEASURE: Duration = Duration::from_secs(1);

/// What `highwater up` decides itself.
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

/// Which cluster to run.
#[derive(Clone, Default)]
pub struct ClusterSpec {
    /// How many brokers; if absent, as many as the directory holds, or 3.
    pub brokers: Option<u32>,
    /// How many controllers; if absent, as many as the directory holds, or 1.
    pub controllers: Option<u32>,
    /// Where its files are; if absent, in a temporary directory that goes with it.
    pub dir: Option<PathBuf>,
    /// The first broker's port; the others follow. 0: any free ones.
    pub port: u16,
    /// Settings of all nodes.
    pub settings: SortedMap<String, String>,
    /// Hears what happens.
    pub observer: Option<Observer>,
    /// Whether its nodes count what they do, for [`crate::metrics`].
    pub measured: bool,
}

/// A node of a cluster.
struct Member {
    name: Arc<str>,
    broker: bool,
    /// One for each listener.
    ports: Vec<u16>,
    config: NodeConfig,
    /// The directory that its paths are relative to.
    root: PathBuf,
    medium: Arc<Medium>,
    running: Mutex<Option<Running>>,
}

/// A cluster that runs. Dropping it kills its nodes.
pub struct Cluster {
    members: Vec<Member>,
    board: Arc<Board>,
    clock: Clock,
    network: Arc<Network>,
    observer: Option<Observer>,
    measured: bool,
    dir: PathBuf,
    /// Nobody else may use its directory meanwhile.
    _lock: Option<File>,
    /// Removed last, when no node writes any more.
    temporary: Option<TempDir>,
}

/// What people see of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// `broker-1`.
    pub name: Arc<str>,
    /// Its port on `localhost`.
    pub port: u16,
    /// Where it stands.
    pub phase: Phase,
}

impl Cluster {
    /// Starts all nodes. Whatever can be refused is refused before anything is written.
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

    /// The links between its nodes.
    pub fn network(&self) -> &Arc<Network> {
        &self.network
    }

    /// Where its files are.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// All nodes, brokers first.
    pub fn status(&self) -> Vec<NodeStatus> {
        let status = |(at, member): (usize, &Member)| NodeStatus {
            name: member.name.clone(),
            port: member.ports[0],
            phase: self.board.get(at),
        };
        self.members.iter().enumerate().map(status).collect()
    }

    /// Ends a node as kill -9 does: nothing is handed over, nothing more is written.
    pub fn kill(&self, name: &str) -> Result<(), NodeError> {
        self.end_at_once(name, |_| Ok(()))
    }

    /// Takes the power from a node: it is killed, and what it had not synced is lost.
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

    /// Kills a node, and does something before anybody can start it again.
    fn end_at_once(&self, name: &str, then: fn(&Member) -> Result<(), NodeError>) -> Result<(), NodeError> {
        let at = self.find(name)?;
        // Held until its files are closed: nobody starts it again before.
        let mut running = self.running(at);
        let node = running.take().filter(|_| !self.board.get(at).has_ended());
        let node = node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?;
        node.tell(Command::Kill);
        node.join();
        then(&self.members[at])
    }

    /// Stops a node as SIGTERM does: a broker hands its leadership over first. One that cannot is ended after half a minute.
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

    /// Starts a node that does not run, and waits until it serves.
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

    /// Starts a node that does not run, and waits for nothing.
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

    /// Lets a node stand still, as SIGSTOP does: connections to it stand, and nothing is answered.
    pub fn pause(&self, name: &str) -> Result<(), NodeError> {
        self.signal(name, Command::Pause, |phase| *phase == Phase::Paused)
    }

    /// Lets a paused node go on.
    pub fn resume(&self, name: &str) -> Result<(), NodeError> {
        if self.board.get(self.find(name)?) != Phase::Paused {
            return Err(NodeError::NotPaused(name.to_owned()));
        }
        self.signal(name, Command::Resume, |phase| *phase != Phase::Paused)
    }

    /// Stops all nodes in order: brokers first, then the controllers that they need for it.
    pub fn stop_all(&self) {
        for brokers in [true, false] {
            let members = self.members.iter().enumerate().filter(|(_, member)| member.broker == brokers);
            let all: Vec<(usize, Running)> =
                members.filter_map(|(at, _)| Some((at, self.running(at).take()?))).collect();
            self.end(all);
        }
    }

    /// Whoever is being stopped is ended now.
    pub fn hurry(&self) {
        self.board.hurry();
    }

    /// Stops nodes together, and ends those that take too long.
    fn end(&self, nodes: Vec<(usize, Running)>) {
        for (at, node) in &nodes {
            // A paused node would not hear it.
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
        // A panic while it was held leaves a node or none: both are right.
        self.members[at].running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn launch(&self, at: usize, bound: Vec<Bound>) -> std::io::Result<Running> {
        let Member { name, config, root, medium, .. } = &self.members[at];
        // Before its thread runs: whoever waits for it must not take it for ended.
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
        // Nobody waits here for a node that somebody stops.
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

/// Each replica keeps some files open: as many as the operating system allows.
pub(crate) fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    // Where this is refused, what there is must do.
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

/// The cluster's directory, by a path that does not depend on where this process stands.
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

/// Files in a temporary directory go with the cluster.
fn lasts(temporary: &Option<TempDir>) -> Lasts {
    if temporary.is_some() { Lasts::WithUs } else { Lasts::ForEver }
}

/// How others know the listeners of a node, and where they are.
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

/// What the node's `server.properties` would hold.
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
    // Kafka's default is 3, and 2 of them in sync.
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

/// Formats the directories that are new, as `kafka-storage format` does, and waits until all of it is durable.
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

/// An id that no command line takes for an option.
pub(crate) fn random_uuid() -> Uuid {
    let draw = || Uuid::from_random(seed()[..16].try_into().expect("half of it"));
    std::iter::repeat_with(draw)
        .find(|id| !id.to_text().starts_with('-'))
        .expect("one in 64 begins with a dash")
}
