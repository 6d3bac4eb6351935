//! Apache Kafka's nodes: one Java process for each, with the configuration that the scenario gives it.
//!
//! Each node has its own loopback address, so that all of them can listen on the scenario's ports. Java resolves their
//! names from a file (`jdk.net.hosts.file`) that contains nothing else, so no node can resolve another host.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use apache::installation::{InstallationError, installed_version, java_executable, kafka_properties};
use os::GroupSignal;
use os::process_group::ProcessGroup;
use scenario::{NodeDef, Scenario, node_config};
use server::Clock;
use server::network::Network;
use server::single::random_id;
use sim::runner::environment::capabilities::{Capabilities, Capability};
use sim::runner::environment::{ConditionInputs, EnvironmentError};
use tempfile::TempDir;
use wire::sans_io::Endpoint;
use wire::sorted::SortedSet;

use crate::nodes::{NodeState, Nodes};
use crate::poller::Poller;
use crate::snapshot::Snapshot;
use crate::{KafkaError, NodeKind};

/// Keeps each JVM small, since several share one machine.
const JVM_OPTIONS: [&str; 4] = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"];
/// A node that has not exited this long after SIGTERM is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(600);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(20);
/// The number of lines from the end of a node's log that an error quotes.
const LOG_TAIL_LINES: usize = 3;

const LOG4J_CONFIG: &str = "Configuration:
  Appenders:
    Console: {name: OUT, target: SYSTEM_OUT, PatternLayout: {pattern: \"[%d] %p %m (%c)%n\"}}
  Loggers: {Root: {level: INFO, AppenderRef: {ref: OUT}}}
";

struct Node {
    name: String,
    first_listener: SocketAddr,
    process: Mutex<Process>,
}

#[derive(Default)]
struct Process {
    /// `None` after the node was killed or stopped.
    child: Option<ProcessGroup>,
    paused: bool,
}

pub(crate) struct KafkaNodes {
    nodes: Vec<Node>,
    scenario: Arc<Scenario>,
    network: Arc<Network>,
    poller: Poller,
    classpath: String,
    version: String,
    /// Declared last, so that it is removed after the nodes have ended.
    dir: TempDir,
}

impl KafkaNodes {
    /// Formats the disks of the scenario's nodes and starts them. `home` is the directory of Kafka's installation.
    pub(crate) fn start(
        home: &Path,
        scenario: &Arc<Scenario>,
        clock: Clock,
    ) -> Result<KafkaNodes, KafkaError> {
        if !os::process_group::SUPPORTED {
            return Err(KafkaError::Platform);
        }

        let version =
            installed_version(home).ok_or_else(|| InstallationError::NotKafkaHome(home.to_owned()))?;
        // The nodes' properties have their passwords.
        let dir = os::permissions::private_temp_dir("highwater-kafka-").map_err(KafkaError::TempDir)?;
        let addresses = free_addresses(scenario).ok_or(KafkaError::NoLoopbackAddresses)?;
        let (mut nodes, mut routes) = (Vec::new(), Vec::new());
        for (node, &address) in scenario.cluster.nodes.iter().zip(&addresses) {
            let ports = listener_ports(scenario, node);
            let first_listener = (address, *ports.first().expect("every node has a listener")).into();
            nodes.push(Node { name: node.name.clone(), first_listener, process: Mutex::default() });
            for port in ports {
                let endpoint = Endpoint::new(&*node.name, port);
                routes.push((endpoint, node.name.as_str().into(), SocketAddr::from((address, port))));
            }
        }
        let network = Arc::new(Network::closed(routes));
        let poller = Poller::new(scenario.clone(), network.clone(), clock);
        let classpath = format!("{}/libs/*", home.display());
        let kafka =
            KafkaNodes { nodes, scenario: scenario.clone(), network, poller, classpath, version, dir };
        let written = kafka.write_config(scenario, &addresses);
        written.map_err(|error| KafkaError::Io { path: kafka.dir.path().to_owned(), error })?;
        kafka.format()?;
        kafka.nodes.iter().try_for_each(|node| kafka.launch(&node.name))?;
        Ok(kafka)
    }

    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    /// Returns the real path of a directory on a node's disk.
    fn disk_path(&self, node: &str, dir: &str) -> PathBuf {
        self.path(node).join(dir.trim().trim_start_matches('/'))
    }

    fn properties_path(&self, node: &str) -> String {
        self.path(&format!("{node}.properties")).display().to_string()
    }

    /// Writes the hosts file, the logging configuration and each node's properties.
    fn write_config(&self, scenario: &Scenario, addresses: &[Ipv4Addr]) -> io::Result<()> {
        let hostname = os::process::host_name();
        let mut hosts = format!("127.0.0.1 localhost {hostname}\n");
        for (node, address) in scenario.cluster.nodes.iter().zip(addresses) {
            hosts += &format!("{address} {}\n", node.name);
            let real = |dir: &str| self.disk_path(&node.name, dir).display().to_string();
            let properties = kafka_properties(&node_config(scenario, node), real);
            fs::create_dir_all(self.path(&node.name))?;
            fs::write(self.properties_path(&node.name), properties)?;
        }
        fs::write(self.path("hosts"), hosts)?;
        fs::write(self.path("log4j2.yaml"), LOG4J_CONFIG)
    }

    /// Starts a Java process whose output is appended to `log_file`.
    fn spawn_java(
        &self,
        log_file: &str,
        class: &str,
        arguments: &[&str],
    ) -> Result<ProcessGroup, KafkaError> {
        let java = java_executable();
        let log_error = |error| KafkaError::Io { path: self.path(log_file), error };
        let log = File::options().create(true).append(true).open(self.path(log_file)).map_err(log_error)?;
        let mut command = Command::new(&java);
        command
            .args(JVM_OPTIONS)
            .arg(format!("-Djdk.net.hosts.file={}", self.path("hosts").display()))
            .arg(format!("-Dlog4j2.configurationFile={}", self.path("log4j2.yaml").display()))
            .args(["-cp", &self.classpath, class])
            .args(arguments)
            .stdin(Stdio::null())
            .stderr(log.try_clone().map_err(log_error)?)
            .stdout(log);
        ProcessGroup::spawn(&mut command).map_err(|error| match error.kind() {
            ErrorKind::NotFound => InstallationError::NoJava.into(),
            _ => KafkaError::Io { path: java, error },
        })
    }

    /// Runs `kafka-storage format` for all nodes in parallel.
    fn format(&self) -> Result<(), KafkaError> {
        let id = random_id();
        let mut children = Vec::new();
        for Node { name, .. } in &self.nodes {
            let arguments = ["format", "--cluster-id", &id, "--config", &self.properties_path(name)];
            children.push((
                name,
                self.spawn_java(&format!("{name}.format"), "kafka.tools.StorageTool", &arguments)?,
            ));
        }
        // All children are reaped before the first failure is reported.
        children.iter().for_each(|(_, child)| child.exit_waiter().wait());
        let exits: Vec<_> = children.into_iter().map(|(name, mut child)| (name, child.end())).collect();
        let failed = exits.into_iter().find(|(_, exit)| !exit.as_ref().is_ok_and(|status| status.success()));
        failed.map_or(Ok(()), |(name, _)| {
            Err(KafkaError::Format { node: name.clone(), log_tail: self.log_tail(&format!("{name}.format")) })
        })
    }

    fn launch(&self, name: &str) -> Result<(), KafkaError> {
        self.poller.mark_stale(name);
        let child = self.spawn_java(&format!("{name}.log"), "kafka.Kafka", &[&self.properties_path(name)])?;
        *self.process(name) = Process { child: Some(child), paused: false };
        Ok(())
    }

    /// Returns the last lines of a log file, without stack frames.
    fn log_tail(&self, file: &str) -> String {
        let text = fs::read_to_string(self.path(file)).unwrap_or_default();
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("at ")).collect();
        lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join(" / ")
    }

    fn node(&self, name: &str) -> &Node {
        self.nodes.iter().find(|node| node.name == name).expect("callers pass the name of a scenario's node")
    }

    fn process(&self, name: &str) -> MutexGuard<'_, Process> {
        // Each update is a single assignment, so the value is valid after a panic.
        self.node(name).process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn signal(&self, name: &str, send: fn(&ProcessGroup)) -> Result<MutexGuard<'_, Process>, KafkaError> {
        let process = self.process(name);
        let child = process.child.as_ref().ok_or_else(|| KafkaError::NotRunning(name.to_owned()))?;
        send(child);
        Ok(process)
    }
}

impl Nodes for KafkaNodes {
    fn kind(&self) -> NodeKind {
        NodeKind::ApacheKafka
    }

    fn description(&self) -> String {
        format!("Apache Kafka {}", self.version)
    }

    fn start(&self, name: &str) -> Result<(), EnvironmentError> {
        Ok(self.launch(name)?)
    }

    fn kill(&self, name: &str) -> Result<(), EnvironmentError> {
        let mut process = self.process(name);
        let mut child = process.child.take().ok_or_else(|| KafkaError::NotRunning(name.to_owned()))?;
        child.end().map_err(|error| KafkaError::Signal { node: name.to_owned(), error })?;
        Ok(())
    }

    fn power_off(&self, _: &str) -> Result<(), EnvironmentError> {
        Err(self
            .kind()
            .supports(Capability::PowerLoss)
            .expect_err("Kafka's nodes lack this capability")
            .into())
    }

    fn stop(&self, name: &str) -> Result<(), EnvironmentError> {
        self.signal(name, ProcessGroup::terminate).map(drop)?;
        let started = Instant::now();
        while started.elapsed() < STOP_TIMEOUT {
            let mut process = self.process(name);
            // Another thread may have killed the node.
            let Some(child) = &process.child else { return Ok(()) };
            if child.has_ended() {
                process.child = None;
                return Ok(());
            }
            drop(process);
            std::thread::sleep(EXIT_POLL_INTERVAL);
        }
        self.kill(name)
    }

    fn pause(&self, name: &str) -> Result<(), EnvironmentError> {
        self.signal(name, |child| child.signal(GroupSignal::Stop))?.paused = true;
        Ok(())
    }

    fn resume(&self, name: &str) -> Result<(), EnvironmentError> {
        self.poller.mark_stale(name);
        self.signal(name, |child| child.signal(GroupSignal::Continue))?.paused = false;
        Ok(())
    }

    fn state(&self, name: &str) -> NodeState {
        let process = self.process(name);
        match process.child.as_ref().map(ProcessGroup::has_ended) {
            None => NodeState::Down,
            Some(false) if process.paused => NodeState::Paused,
            Some(false) => NodeState::Up,
            Some(true) => NodeState::Halted(self.log_tail(&format!("{name}.log"))),
        }
    }

    fn is_launching(&self, name: &str) -> bool {
        self.state(name) == NodeState::Up
            && TcpStream::connect_timeout(&self.node(name).first_listener, CONNECT_TIMEOUT).is_err()
    }

    fn network(&self) -> &Arc<Network> {
        &self.network
    }

    fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn log_dirs(&self, name: &str) -> Vec<PathBuf> {
        let cluster = &self.scenario.cluster;
        let dirs =
            cluster.nodes.iter().filter(|node| node.name == name).flat_map(|node| cluster.log_dirs(node));
        dirs.map(|dir| self.disk_path(name, &dir)).collect()
    }

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL
    }

    fn snapshot(&self, inputs: &ConditionInputs, running: &SortedSet<i32>) -> Snapshot {
        self.poller.snapshot(inputs, running, |name| !self.is_launching(name))
    }

    fn active_controller(&self, _: &Snapshot, running: &SortedSet<i32>) -> Option<i32> {
        self.poller.quorum_leader(running)
    }
}

fn listener_ports(scenario: &Scenario, node: &NodeDef) -> Vec<u16> {
    let config = node_config(scenario, node);
    let listeners = config.get("listeners").map_or("", String::as_str).split(',');
    listeners.filter_map(|listener| listener.rsplit_once(':')?.1.trim().parse().ok()).collect()
}

/// Returns a loopback address for each node at which its ports are free. The search starts from the process id, so
/// that concurrent runs choose different ones.
fn free_addresses(scenario: &Scenario) -> Option<Vec<Ipv4Addr>> {
    let nodes = &scenario.cluster.nodes;
    for attempt in 0..64 {
        let [_, _, second, third] = std::process::id().wrapping_mul(64).wrapping_add(attempt).to_be_bytes();
        // Other programs use 127.0.0.0/16.
        let address = |index: usize| Ipv4Addr::new(127, second.max(1), third, 1 + index as u8);
        let addresses: Vec<Ipv4Addr> = (0..nodes.len()).map(address).collect();
        let listeners = nodes.iter().zip(&addresses).flat_map(|(node, address)| {
            listener_ports(scenario, node).into_iter().map(|port| TcpListener::bind((*address, port)))
        });
        match listeners.collect::<io::Result<Vec<_>>>() {
            Ok(_) => return Some(addresses),
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => break,
            Err(_) => {}
        }
    }
    None
}
