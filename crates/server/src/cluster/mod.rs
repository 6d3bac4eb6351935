//! A whole cluster in this process, with one thread per node. Nodes can be killed, stopped, paused and
//! restarted.

mod cleanup;
mod custom;
mod inspect;
mod ports;
mod security;

use std::fs::{File, Permissions};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use broker_core::config::{ListenerSpec, NodeConfig};
use broker_core::disk::{Disk as _, Ticket};
use broker_core::node::{NewCluster, Node};
use codecs::StdCodecs;
use tempfile::TempDir;
use wire::Uuid;
use wire::sans_io::Endpoint;
use wire::security::SecurityProtocol;
use wire::sorted::SortedMap;

use crate::clock::Clock;
use crate::disk::{self, FileDisk, SyncMode, SyncedLengths};
use crate::layout::{self, Layout, PlannedNode};
use crate::metrics::{Sample, Source};
use crate::net::BoundPort;
use crate::network::Network;
use crate::node::{Command, CommandSender, NodeHandle, NodeParams, start};
use crate::status::{Phase, StatusTable};
use crate::tap::Tap;
use crate::tls::NodeTls;
use crate::{NodeError, NodeFailure, Observer, StorageError, UpError, descriptors, lock, seed};
pub use custom::NodeSpec;
use ports::ReservedPort;
pub(crate) use security::DIR_NAME;
pub use security::{Security, SecurityError, SecuritySpec, random_text};

/// Time that a broker gets to hand over its leadership before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time to wait for a started node; it continues to start after that.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum time to wait for a node's metrics; it responds between two inputs.
const METRICS_TIMEOUT: Duration = Duration::from_secs(1);

/// Settings that `highwater up` manages and users cannot override.
const MANAGED_SETTINGS: [&str; 12] = [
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
    /// Settings of single nodes, by their names. They take precedence.
    pub node_settings: SortedMap<String, SortedMap<String, String>>,
    pub security: SecuritySpec,
    /// Receives the events of all nodes.
    pub observer: Option<Observer>,
    /// Whether the nodes collect counters for [`crate::metrics`].
    pub collects_metrics: bool,
}

/// A node of a cluster.
struct Member {
    name: Arc<str>,
    broker: bool,
    /// One for each listener.
    ports: Vec<ReservedPort>,
    config: NodeConfig,
    /// Directory that the node's paths are relative to.
    root: PathBuf,
    synced_lengths: Arc<SyncedLengths>,
    running: Mutex<Option<NodeHandle>>,
    /// Reaches the latest incarnation while `running` is locked.
    commands: Mutex<Option<CommandSender>>,
}

/// A running cluster. Dropping it [closes](Cluster::close) it.
pub struct Cluster {
    members: Vec<Member>,
    status_table: Arc<StatusTable>,
    clock: Clock,
    network: Arc<Network>,
    tap: Arc<Tap>,
    observer: Option<Observer>,
    collects_metrics: bool,
    dir: PathBuf,
    security: Security,
    is_new: bool,
    /// Keeps other processes out of the directory.
    _lock: Option<File>,
    sync_mode: SyncMode,
    /// Set by [`Cluster::close`].
    is_closed: AtomicBool,
    /// Taken when it is removed.
    temporary: Mutex<Option<TempDir>>,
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
        let is_set = |name: &str| {
            spec.node_settings.values().chain([&spec.settings]).any(|all| all.contains_key(name))
        };
        if let Some(name) = MANAGED_SETTINGS.iter().find(|name| is_set(name)) {
            return Err(UpError::ManagedSetting(name));
        }
        let layout = layout::plan(spec.dir.as_deref(), spec.brokers, spec.controllers)?;
        descriptors::prepare_for(layout.nodes.len())?;
        let (ports, bound) = reserve_ports(&layout, spec.port)?;
        let (dir, temporary) = directory(spec.dir.as_deref())?;
        let security = Security::plan(&spec.security, &dir)?;
        let members = members(&layout, ports, &dir, &spec, &security)?;
        let unusable = |error| UpError::Dir { dir: dir.clone(), error };
        let Some(lock) = lock::cluster_dir(&dir).map_err(unusable)? else {
            return Err(UpError::InUse(dir));
        };
        let clock = Clock::default();
        let sync_mode = sync_mode(&temporary);
        security.save(temporary.is_none())?;
        format(&layout, &members, sync_mode, clock)
            .map_err(|error| UpError::Format { dir: dir.clone(), error })?;
        let cluster = Cluster {
            status_table: Arc::new(StatusTable::new(members.len())),
            network: Arc::new(Network::new(members.iter().flat_map(listener_addresses))),
            tap: Arc::new(Tap::new(clock)),
            members,
            clock,
            observer: spec.observer,
            collects_metrics: spec.collects_metrics,
            dir,
            security,
            is_new: layout.cluster_id.is_none(),
            _lock: Some(lock),
            sync_mode,
            is_closed: AtomicBool::new(false),
            temporary: Mutex::new(temporary),
        };
        for (index, bound) in bound.into_iter().enumerate() {
            let running = cluster.launch(index, vec![bound]).map_err(UpError::Thread)?;
            *cluster.running(index) = Some(running);
        }
        Ok(cluster)
    }

    /// Waits until all nodes serve.
    pub fn wait_ready(&self) -> Result<(), NodeError> {
        let is_done = |phases: &[Phase]| {
            phases.iter().all(|p| *p == Phase::Running) || phases.iter().any(Phase::has_ended)
        };
        self.status_table.wait(READY_TIMEOUT, is_done);
        let not_running = self.status().into_iter().find(|node| node.phase != Phase::Running);
        not_running.map_or(Ok(()), |node| {
            Err(NodeError::NotReady { name: node.name.to_string(), phase: node.phase })
        })
    }

    /// Calls `observer` with the name of each node that fails from now on, on that node's thread. Panics if it is
    /// called twice.
    pub fn on_failure(&self, observer: impl Fn(&str, &NodeFailure) + Send + Sync + 'static) {
        let names: Vec<Arc<str>> = self.members.iter().map(|member| member.name.clone()).collect();
        self.status_table.on_failure(Box::new(move |index, failure| observer(&names[index], failure)));
    }

    /// Returns the network between the nodes.
    pub fn network(&self) -> &Arc<Network> {
        &self.network
    }

    /// Returns the tap on the connections of outside clients.
    pub fn tap(&self) -> &Arc<Tap> {
        &self.tap
    }

    /// Returns the data directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub fn security(&self) -> &Security {
        &self.security
    }

    /// True if this start has created the cluster. Only then are the SCRAM credentials of its users in its metadata from
    /// the beginning.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Returns the status of all nodes, brokers first.
    pub fn status(&self) -> Vec<NodeStatus> {
        let status = |(index, member): (usize, &Member)| NodeStatus {
            name: member.name.clone(),
            port: member.ports[0].number,
            phase: self.status_table.get(index),
        };
        self.members.iter().enumerate().map(status).collect()
    }

    /// Terminates a node like kill -9: no leadership handover and no further writes.
    pub fn kill(&self, name: &str) -> Result<(), NodeError> {
        self.kill_then(name, |_| Ok(()))
    }

    /// Simulates a power loss: kills a node and discards its unsynced data.
    pub fn power_off(&self, name: &str) -> Result<(), NodeError> {
        self.kill_then(name, |member| {
            let Member { config, root, synced_lengths, .. } = member;
            let metadata = Some(&config.metadata.dir).filter(|dir| !config.log_dirs.contains(dir));
            let mut dirs = config.log_dirs.iter().chain(metadata).map(|dir| disk::resolve_path(root, dir));
            dirs.try_for_each(|dir| {
                synced_lengths.lose_power(&dir).map_err(|error| NodeError::PowerOff { dir, error })
            })
        })
    }

    /// Kills a node and runs `then` before the node can be started again.
    fn kill_then(&self, name: &str, then: fn(&Member) -> Result<(), NodeError>) -> Result<(), NodeError> {
        let index = self.find(name)?;
        // Held until the node's files are closed, so that it cannot be restarted earlier.
        let mut running = self.running(index);
        let node = running.take().filter(|_| !self.status_table.get(index).has_ended());
        let node = node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?;
        node.send(Command::Kill);
        node.join();
        then(&self.members[index])
    }

    /// Stops a node like SIGTERM: a broker first hands over its leadership, and is killed if that takes over
    /// 30 seconds.
    pub fn stop(&self, name: &str) -> Result<(), NodeError> {
        let index = self.find(name)?;
        let mut running = self.running(index);
        if self.status_table.get(index) == Phase::Paused {
            return Err(NodeError::Paused(name.to_owned()));
        }
        let node = running.take().filter(|_| !self.status_table.get(index).has_ended());
        self.stop_nodes(vec![(index, node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?)]);
        Ok(())
    }

    /// Starts a stopped node and waits until it is serving.
    pub fn start(&self, name: &str) -> Result<(), NodeError> {
        let index = self.find(name)?;
        self.start_no_wait(name)?;
        let is_done = |phases: &[Phase]| phases[index] == Phase::Running || phases[index].has_ended();
        if !self.status_table.wait(READY_TIMEOUT, is_done) {
            return Err(NodeError::StartTimeout {
                name: name.to_owned(),
                phase: self.status_table.get(index),
            });
        }
        match self.status_table.get(index) {
            Phase::Failed(failure) => Err(NodeError::Failed { name: name.to_owned(), failure }),
            _ => Ok(()),
        }
    }

    /// Starts a stopped node without waiting for it.
    pub fn start_no_wait(&self, name: &str) -> Result<(), NodeError> {
        let index = self.find(name)?;
        let mut running = self.running(index);
        if self.is_closed.load(Ordering::SeqCst) {
            return Err(NodeError::Closed);
        }
        if running.is_some() && !self.status_table.get(index).has_ended() {
            return Err(NodeError::AlreadyRunning(name.to_owned()));
        }
        if let Some(ended) = running.take() {
            ended.join();
        }
        let bound: Result<Vec<_>, _> = self.members[index].ports.iter().map(ReservedPort::listen).collect();
        let bound = bound.map_err(|error| NodeError::Bind(Box::new(error)))?;
        *running = Some(self.launch(index, bound).map_err(NodeError::Thread)?);
        Ok(())
    }

    /// Pauses a node like SIGSTOP: its connections stay open, but it does not respond.
    pub fn pause(&self, name: &str) -> Result<(), NodeError> {
        self.signal(name, Command::Pause, |phase| *phase == Phase::Paused)
    }

    /// Resumes a paused node.
    pub fn resume(&self, name: &str) -> Result<(), NodeError> {
        if self.status_table.get(self.find(name)?) != Phase::Paused {
            return Err(NodeError::NotPaused(name.to_owned()));
        }
        self.signal(name, Command::Resume, |phase| *phase != Phase::Paused)
    }

    /// Stops all nodes gracefully: first the brokers, then the controllers that they need for their shutdown.
    /// Without a majority of controllers no broker can hand over its leadership, so all nodes are killed.
    pub fn stop_all(&self) {
        let controllers = (0..self.members.len()).filter(|index| !self.members[*index].broker);
        let phases: Vec<Phase> = controllers.map(|index| self.status_table.get(index)).collect();
        let unavailable = phases.iter().filter(|phase| phase.has_ended() || **phase == Phase::Paused).count();
        if unavailable > 0 && 2 * unavailable >= phases.len() {
            self.force_stop();
        }
        for brokers in [true, false] {
            let members = self.members.iter().enumerate().filter(|(_, member)| member.broker == brokers);
            let all: Vec<(usize, NodeHandle)> =
                members.filter_map(|(index, _)| Some((index, self.running(index).take()?))).collect();
            self.stop_nodes(all);
        }
    }

    /// Kills the nodes that are being stopped, without waiting for their graceful shutdown.
    pub fn force_stop(&self) {
        self.status_table.interrupt();
    }

    /// Kills all nodes and removes a temporary directory, although other threads may still use the cluster. No node
    /// starts afterwards.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        // A thread that is stopping a node holds that node's lock.
        self.force_stop();
        // Held to the end, so that a second caller also returns only after the removal.
        let mut temporary = self.temporary.lock().unwrap_or_else(PoisonError::into_inner);
        let nodes = (0..self.members.len()).filter_map(|index| self.running(index).take());
        let killed: Vec<NodeHandle> = nodes.inspect(|node| node.send(Command::Kill)).collect();
        killed.into_iter().for_each(NodeHandle::join);
        temporary.take().into_iter().for_each(cleanup::remove);
    }

    /// Stops nodes concurrently, and kills those that exceed the timeout.
    fn stop_nodes(&self, nodes: Vec<(usize, NodeHandle)>) {
        for (index, node) in &nodes {
            // A paused node would not process the signal.
            node.send(if self.status_table.get(*index) == Phase::Paused {
                Command::Kill
            } else {
                Command::Stop
            });
        }
        self.status_table.wait_interruptible(STOP_TIMEOUT, |phases| {
            nodes.iter().all(|(index, _)| phases[*index].has_ended())
        });
        for (_, node) in nodes {
            node.send(Command::Kill);
            node.join();
        }
    }

    fn signal(&self, name: &str, command: Command, done: fn(&Phase) -> bool) -> Result<(), NodeError> {
        let index = self.find(name)?;
        let running = self.running(index);
        let node = running.as_ref().filter(|_| !self.status_table.get(index).has_ended());
        node.ok_or_else(|| NodeError::NotRunning(name.to_owned()))?.send(command);
        self.status_table.wait(READY_TIMEOUT, |phases| done(&phases[index]) || phases[index].has_ended());
        Ok(())
    }

    /// Returns the position of a node in [`Cluster::status`].
    pub fn find(&self, name: &str) -> Result<usize, NodeError> {
        self.members.iter().position(|member| *member.name == *name).ok_or_else(|| {
            let known = self.members.iter().map(|member| member.name.to_string()).collect();
            NodeError::Unknown { name: name.to_owned(), known }
        })
    }

    fn running(&self, index: usize) -> MutexGuard<'_, Option<NodeHandle>> {
        // A panic under this lock leaves either `Some` or `None`, both valid, so poisoning is ignored.
        self.members[index].running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn launch(&self, index: usize, bound: Vec<BoundPort>) -> std::io::Result<NodeHandle> {
        let Member { name, config, root, synced_lengths, .. } = &self.members[index];
        // Set before the thread runs, so that a waiter does not mistake the node for terminated.
        self.status_table.set(index, Phase::Starting);
        let params = NodeParams {
            index,
            name: name.clone(),
            config: config.clone(),
            root: root.clone(),
            sync_mode: self.sync_mode,
            synced_lengths: synced_lengths.clone(),
            ports: bound
                .into_iter()
                .enumerate()
                .map(|(index, bound)| (config.listener_at(index), bound))
                .collect(),
            clock: self.clock,
            network: self.network.clone(),
            tap: Some(self.tap.clone()),
            observer: self.observer.clone(),
            collects_metrics: self.collects_metrics,
        };
        let node = start(params, self.status_table.clone())?;
        *crate::network::lock(&self.members[index].commands) = Some(node.commands.clone());
        Ok(node)
    }
}

impl Source for Cluster {
    fn phases(&self) -> Vec<(Arc<str>, Phase)> {
        self.status().into_iter().map(|node| (node.name, node.phase)).collect()
    }

    fn samples(&self) -> Vec<Sample> {
        let runs = |phase: Phase| !phase.has_ended() && phase != Phase::Paused;
        let requests =
            self.members.iter().enumerate().filter(|(index, _)| runs(self.status_table.get(*index)));
        // Skip a node that is being stopped instead of waiting for its lock.
        let requests = requests.filter_map(|(_, member)| {
            let running = member.running.try_lock().ok()?;
            Some((member.name.clone(), running.as_ref()?.measure()))
        });
        let requests: Vec<_> = requests.collect();
        let responses = requests
            .into_iter()
            .filter_map(|(name, responses)| Some((name, responses.recv_timeout(METRICS_TIMEOUT).ok()?)));
        responses
            .flat_map(|(name, samples)| samples.into_iter().map(move |sample| sample.with("node", &name)))
            .collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.close();
    }
}

fn reserve_ports(layout: &Layout, first: u16) -> Result<(Vec<ReservedPort>, Vec<BoundPort>), UpError> {
    let last = usize::from(first) + layout.nodes.len() - 1;
    if last > usize::from(u16::MAX) {
        return Err(UpError::PortOutOfRange { last });
    }
    let port = |index: usize| if first == 0 { 0 } else { first + index as u16 };
    (0..layout.nodes.len()).map(|index| ReservedPort::new(port(index))).collect()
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
            let private = Permissions::from_mode(0o700);
            let created = tempfile::Builder::new().prefix("highwater-").permissions(private).tempdir();
            let created = created.map_err(|error| UpError::Dir { dir: std::env::temp_dir(), error })?;
            Ok((created.path().to_owned(), Some(created)))
        }
    }
}

/// Files in a temporary directory do not outlive the cluster, so they need no fsync.
fn sync_mode(temporary: &Option<TempDir>) -> SyncMode {
    if temporary.is_some() { SyncMode::None } else { SyncMode::Fsync }
}

/// Returns the advertised endpoint, node name and real address of each listener.
fn listener_addresses(member: &Member) -> Vec<(Endpoint, Arc<str>, SocketAddr)> {
    let real = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let address = |(listener, port): (&ListenerSpec, &ReservedPort)| {
        (listener.endpoint.clone(), member.name.clone(), real(port.number))
    };
    member.config.listeners.iter().zip(&member.ports).map(address).collect()
}

fn members(
    layout: &Layout,
    ports: Vec<ReservedPort>,
    dir: &Path,
    spec: &ClusterSpec,
    security: &Security,
) -> Result<Vec<Member>, UpError> {
    let controllers = layout.nodes.iter().zip(&ports).filter(|(node, _)| !node.broker);
    let voters: Vec<String> =
        controllers.map(|(n, port)| format!("{}@localhost:{}", n.id, port.number)).collect();
    let brokers = layout.nodes.iter().filter(|node| node.broker).count();
    let credentials = if layout.cluster_id.is_none() { security.credentials() } else { Vec::new() };
    let member = |(node, port): (&PlannedNode, ReservedPort)| {
        let name = node.name();
        let path = dir.join(&name);
        let path = path.to_str().ok_or_else(|| UpError::NonUtf8Path(dir.to_owned()))?;
        let mut settings =
            properties(node, port.number, path, &voters.join(","), brokers, security.protocol());
        settings.extend(spec.settings.clone());
        settings.extend(spec.node_settings.get(&name).cloned().unwrap_or_default());
        security.configure(&mut settings)?;
        if security.is_on() {
            settings.insert("inter.broker.listener.name".to_owned(), security.protocol().name().to_owned());
        }
        let mut config = NodeConfig::parse(&settings)?;
        config.security.initial_users = credentials.clone();
        NodeTls::load(&config).map_err(UpError::Tls)?;
        Ok(Member {
            name: name.into(),
            broker: node.broker,
            ports: vec![port],
            config,
            root: "/".into(),
            synced_lengths: Arc::default(),
            running: Mutex::new(None),
            commands: Mutex::new(None),
        })
    };
    layout.nodes.iter().zip(ports).map(member).collect()
}

/// Returns the equivalent of the node's `server.properties`.
fn properties(
    node: &PlannedNode,
    port: u16,
    dir: &str,
    voters: &str,
    brokers: usize,
    protocol: SecurityProtocol,
) -> SortedMap<String, String> {
    let protocol = protocol.name();
    let (role, listener) = if node.broker { ("broker", protocol) } else { ("controller", "CONTROLLER") };
    let own = [
        ("node.id", node.id.to_string()),
        ("process.roles", role.to_owned()),
        ("listeners", format!("{listener}://localhost:{port}")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("listener.security.protocol.map", format!("CONTROLLER:{protocol},{protocol}:{protocol}")),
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
    own.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Formats new directories like `kafka-storage format`, and waits until they are durable.
fn format(
    layout: &Layout,
    members: &[Member],
    sync_mode: SyncMode,
    clock: Clock,
) -> Result<(), StorageError> {
    let id = layout.cluster_id.clone().unwrap_or_else(|| random_uuid().to_text());
    let cluster = NewCluster { id, voters: None };
    let mut disk = FileDisk::new("/", sync_mode, Arc::default(), Arc::new(|| {}))?;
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
    let draw =
        || Uuid::from_random(seed()[..16].try_into().expect("a 16-byte slice converts to a 16-byte array"));
    std::iter::repeat_with(draw)
        .find(|id| !id.to_text().starts_with('-'))
        .expect("the iterator of random ids is infinite")
}
