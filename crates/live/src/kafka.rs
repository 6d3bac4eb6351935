//! Apache Kafka's own nodes: a Java process for each, with the configuration that the scenario gives it.
//!
//! Each node has a loopback address of its own, so that all of them listen at the ports of the scenario. Java finds them
//! by their names in a file (`jdk.net.hosts.file`), in which nothing else is: no node reaches anything but the others.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use server::network::Network;
use server::single::random_id;
use sim::scenario::{NodeDef, Scenario, node_config};
use tempfile::TempDir;
use wire::drive::Endpoint;
use wire::sorted::SortedMap;

use crate::nodes::{Nodes, State};

/// Settings whose values are paths of a node's disk.
const DIRECTORIES: [&str; 3] = ["log.dir", "log.dirs", "metadata.log.dir"];
/// What a node of a lab needs, and no more: there are several on one machine.
const JAVA: [&str; 4] = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"];
/// A node may take so long to stop, as in the simulator.
const STOP: Duration = Duration::from_secs(600);
/// How often it is looked whether a process has ended.
const LOOK: Duration = Duration::from_millis(20);
/// So many lines of a log say why a node ended.
const LAST_LINES: usize = 3;

const LOGGING: &str = "Configuration:
  Appenders:
    Console: {name: OUT, target: SYSTEM_OUT, PatternLayout: {pattern: \"[%d] %p %m (%c)%n\"}}
  Loggers: {Root: {level: INFO, AppenderRef: {ref: OUT}}}
";

/// A node, and its process if it was not ended.
struct Node {
    name: String,
    /// Where it listens first.
    listens: SocketAddr,
    process: Mutex<Process>,
}

#[derive(Default)]
struct Process {
    child: Option<Child>,
    paused: bool,
}

/// A cluster of Apache Kafka's nodes.
pub(crate) struct Kafka {
    nodes: Vec<Node>,
    network: Arc<Network>,
    jars: String,
    version: String,
    /// Removed last, when no node writes any more.
    dir: TempDir,
}

impl Kafka {
    /// Formats the disks of the scenario's nodes and starts them.
    pub(crate) fn start(home: &Path, scenario: &Scenario) -> Result<Kafka, String> {
        let version = version(home)?;
        let dir = tempfile::Builder::new().prefix("highwater-kafka-").tempdir();
        let dir = dir.map_err(|e| format!("no temporary directory can be had: {e}"))?;
        let names: Vec<String> = scenario.cluster.nodes.iter().map(|node| node.name.clone()).collect();
        let addresses = free_addresses(scenario)?;
        let places = scenario.cluster.nodes.iter().zip(&addresses).flat_map(|(node, address)| {
            let place =
                |port| (Endpoint::new(&*node.name, port), node.name.as_str().into(), (*address, port));
            ports(scenario, node).into_iter().map(place).map(|(e, n, at)| (e, n, SocketAddr::from(at)))
        });
        let kafka = Kafka {
            network: Arc::new(Network::closed(places)),
            nodes: scenario
                .cluster
                .nodes
                .iter()
                .zip(&addresses)
                .map(|(n, at)| node(scenario, n, *at))
                .collect(),
            jars: format!("{}/libs/*", home.display()),
            version,
            dir,
        };
        kafka.write(scenario, &addresses).map_err(|e| format!("{}: {e}", kafka.dir.path().display()))?;
        kafka.format()?;
        names.iter().try_for_each(|name| kafka.start(name))?;
        Ok(kafka)
    }

    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    /// What the processes read: where the others are, how to log, and each node's own properties.
    fn write(&self, scenario: &Scenario, addresses: &[Ipv4Addr]) -> std::io::Result<()> {
        let here = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let mut hosts = format!("127.0.0.1 localhost {here}\n");
        for (node, address) in scenario.cluster.nodes.iter().zip(addresses) {
            hosts += &format!("{address} {}\n", node.name);
            let mut text = String::new();
            for (name, mut value) in node_config(scenario, node) {
                if DIRECTORIES.contains(&name.as_str()) {
                    let real = |dir: &str| self.path(&node.name).join(dir.trim().trim_start_matches('/'));
                    let dirs: Vec<String> = value.split(',').map(|d| real(d).display().to_string()).collect();
                    value = dirs.join(",");
                }
                text += &format!("{name}={}\n", value.replace('\\', "\\\\"));
            }
            fs::create_dir_all(self.path(&node.name))?;
            fs::write(self.path(&format!("{}.properties", node.name)), text)?;
        }
        fs::write(self.path("hosts"), hosts)?;
        fs::write(self.path("log4j2.yaml"), LOGGING)
    }

    /// A Java process whose output goes into a file.
    fn java(&self, output: &str, class: &str, words: &[&str]) -> Result<Child, String> {
        let java = std::env::var_os("JAVA_HOME").map(|home| PathBuf::from(home).join("bin/java"));
        let java = java.filter(|java| java.exists()).unwrap_or_else(|| "java".into());
        let failed = |e: std::io::Error| match e.kind() {
            ErrorKind::NotFound => "Apache Kafka needs Java: install it, or set JAVA_HOME".to_owned(),
            _ => format!("{}: {e}", java.display()),
        };
        let log = File::options().create(true).append(true).open(self.path(output)).map_err(failed)?;
        let mut command = Command::new(&java);
        command
            .args(JAVA)
            .arg(format!("-Djdk.net.hosts.file={}", self.path("hosts").display()))
            .arg(format!("-Dlog4j2.configurationFile={}", self.path("log4j2.yaml").display()))
            .args(["-cp", &self.jars, class])
            .args(words)
            .stdin(Stdio::null())
            .stderr(log.try_clone().map_err(failed)?)
            .stdout(log)
            // ^C is for us, and we end them.
            .process_group(0);
        command.spawn().map_err(failed)
    }

    /// `kafka-storage format`, for all nodes at once.
    fn format(&self) -> Result<(), String> {
        let id = random_id();
        let mut begun = Vec::new();
        for Node { name, .. } in &self.nodes {
            let config = self.path(&format!("{name}.properties")).display().to_string();
            let words = ["format", "--cluster-id", &id, "--config", &config];
            begun.push((name, self.java(&format!("{name}.format"), "kafka.tools.StorageTool", &words)?));
        }
        // All of them are waited for, whatever became of the first.
        let ended: Vec<_> = begun.into_iter().map(|(name, mut child)| (name, child.wait())).collect();
        let failed = ended.into_iter().find(|(_, ended)| !ended.as_ref().is_ok_and(|code| code.success()));
        failed.map_or(Ok(()), |(name, _)| {
            Err(format!("{name} cannot be formatted: {}", self.last_words(&format!("{name}.format"))))
        })
    }

    fn last_words(&self, file: &str) -> String {
        let text = fs::read_to_string(self.path(file)).unwrap_or_default();
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with("at ")).collect();
        lines[lines.len().saturating_sub(LAST_LINES)..].join(" / ")
    }

    fn process(&self, name: &str) -> Result<MutexGuard<'_, Process>, String> {
        let node = self.nodes.iter().find(|node| node.name == name);
        let node = node.ok_or_else(|| format!("there is no node {name}"))?;
        // A panic while it was held leaves a process or none: both are right.
        Ok(node.process.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn signal(&self, name: &str, signal: Signal) -> Result<MutexGuard<'_, Process>, String> {
        let process = self.process(name)?;
        let child = process.child.as_ref().ok_or_else(|| format!("{name} does not run"))?;
        kill_process(Pid::from_child(child), signal).map_err(|e| format!("{name}: {e}"))?;
        Ok(process)
    }
}

impl Nodes for Kafka {
    fn start(&self, name: &str) -> Result<(), String> {
        let mut process = self.process(name)?;
        if let Some(child) = &mut process.child
            && matches!(child.try_wait(), Ok(None))
        {
            return Err(format!("{name} runs already"));
        }
        let config = self.path(&format!("{name}.properties")).display().to_string();
        let child = self.java(&format!("{name}.log"), "kafka.Kafka", &[&config])?;
        *process = Process { child: Some(child), paused: false };
        Ok(())
    }

    fn kill(&self, name: &str) -> Result<(), String> {
        let mut process = self.process(name)?;
        let mut child = process.child.take().ok_or_else(|| format!("{name} does not run"))?;
        let killed = child.kill().and_then(|()| child.wait());
        killed.map(|_| ()).map_err(|e| format!("{name}: {e}"))
    }

    fn stop(&self, name: &str) -> Result<(), String> {
        drop(self.signal(name, Signal::TERM)?);
        let begun = Instant::now();
        while begun.elapsed() < STOP {
            let mut process = self.process(name)?;
            // Somebody may have killed it meanwhile.
            let Some(child) = &mut process.child else { return Ok(()) };
            if !matches!(child.try_wait(), Ok(None)) {
                process.child = None;
                return Ok(());
            }
            drop(process);
            std::thread::sleep(LOOK);
        }
        self.kill(name)
    }

    fn pause(&self, name: &str) -> Result<(), String> {
        self.signal(name, Signal::STOP)?.paused = true;
        Ok(())
    }

    fn resume(&self, name: &str) -> Result<(), String> {
        self.signal(name, Signal::CONT)?.paused = false;
        Ok(())
    }

    fn state(&self, name: &str) -> State {
        let Ok(mut process) = self.process(name) else { return State::Down };
        let paused = process.paused;
        match process.child.as_mut().map(Child::try_wait) {
            None => State::Down,
            Some(Ok(None)) if paused => State::Paused,
            Some(Ok(None)) => State::Up,
            Some(_) => State::Halted(self.last_words(&format!("{name}.log"))),
        }
    }

    fn has_begun(&self, name: &str) -> bool {
        let node = self.nodes.iter().find(|node| node.name == name);
        let listens = |node: &Node| TcpStream::connect_timeout(&node.listens, LOOK).is_ok();
        // One that has ended begins no more.
        self.state(name) != State::Up || node.is_none_or(listens)
    }

    fn network(&self) -> &Arc<Network> {
        &self.network
    }

    fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn speak(&self) -> bool {
        false
    }

    fn about(&self) -> String {
        format!("Apache Kafka {}", self.version)
    }
}

impl Drop for Kafka {
    fn drop(&mut self) {
        for node in &self.nodes {
            // One that does not run needs no end.
            self.kill(&node.name).ok();
        }
    }
}

fn node(scenario: &Scenario, node: &NodeDef, at: Ipv4Addr) -> Node {
    let port = ports(scenario, node).first().copied().expect("every node has a listener");
    Node { name: node.name.clone(), listens: (at, port).into(), process: Mutex::default() }
}

/// The version of the Kafka in a directory.
fn version(home: &Path) -> Result<String, String> {
    let none = || {
        let home = home.display();
        format!("{home} is not Apache Kafka's directory: there is no libs/kafka_2.13-VERSION.jar in it")
    };
    let files = fs::read_dir(home.join("libs")).map_err(|_| none())?;
    let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
    let version = |name: String| {
        let version = name.strip_prefix("kafka_2.13-")?.strip_suffix(".jar")?;
        version.starts_with(|c: char| c.is_ascii_digit()).then(|| version.to_owned())
    };
    names.filter_map(version).min().ok_or_else(none)
}

/// The ports at which a node listens, or is told to be found.
fn ports(scenario: &Scenario, node: &NodeDef) -> Vec<u16> {
    let config: SortedMap<String, String> = node_config(scenario, node);
    let listeners = config.get("listeners").map_or("", String::as_str).split(',');
    listeners.filter_map(|listener| listener.rsplit_once(':')?.1.trim().parse().ok()).collect()
}

/// An address for each node, at which its ports are free. Another run has others.
fn free_addresses(scenario: &Scenario) -> Result<Vec<Ipv4Addr>, String> {
    let nodes = &scenario.cluster.nodes;
    let process = std::process::id();
    for attempt in 0..64 {
        let run = process.wrapping_mul(64).wrapping_add(attempt);
        // 127.0.0 is everybody's.
        let [_, _, b, c] = run.to_be_bytes();
        let address = |at: usize| Ipv4Addr::new(127, b.max(1), c, 1 + at as u8);
        let all: Vec<Ipv4Addr> = (0..nodes.len()).map(address).collect();
        let bound = nodes.iter().zip(&all).flat_map(|(node, address)| {
            ports(scenario, node).into_iter().map(|port| TcpListener::bind((*address, port)))
        });
        match bound.collect::<std::io::Result<Vec<_>>>() {
            Ok(_) => return Ok(all),
            Err(e) if e.kind() == ErrorKind::AddrNotAvailable => break,
            Err(_) => {}
        }
    }
    Err("this machine has no loopback addresses for Apache Kafka's nodes, such as 127.1.0.1: Linux has them"
        .to_owned())
}
