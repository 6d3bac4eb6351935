//! Runs one Kafka node on its own thread: the loop of `broker_core::io` with real sockets, files and clocks.

use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::JoinHandle;

use broker_core::config::NodeConfig;
use broker_core::event::Event;
use broker_core::io::{Input, Listener, Output, Outputs};
use broker_core::node::{Node, NodeState, OpenError};
use codecs::StdCodecs;
use mio::Waker;

use crate::board::{Board, Phase};
use crate::clock::Clock;
use crate::disk::{self, FileDisk, Lasts, Medium};
use crate::metrics::{self, Counters, Sample};
use crate::net::{Bound, Limits, News};
use crate::network::Network;
use crate::wired::Wired;
use crate::{NodeFailure, Observer, lock, seed};

/// Maximum number of socket events handled before timers and syncs are checked again.
const ROUND: usize = 256;

/// Maximum number of record bytes in a response to a consumer (but at least one batch), regardless of what it
/// requests. The records are read into memory, which blocks the node, and stay there until the consumer reads
/// them.
const ANSWER: i32 = 4 << 20;

/// A command from another thread to a node.
#[derive(Clone, Debug)]
pub(crate) enum Command {
    /// Requests the node's metrics.
    Measure(Sender<Vec<Sample>>),
    /// SIGTERM.
    Stop,
    /// kill -9.
    Kill,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Resume,
}

/// Parameters for starting a node.
pub(crate) struct Start {
    /// Index of this node in the status table.
    pub at: usize,
    pub name: Arc<str>,
    pub config: NodeConfig,
    /// Directory that the node's paths are relative to.
    pub root: PathBuf,
    pub lasts: Lasts,
    /// Durable length of each file, for simulating a power loss.
    pub medium: Arc<Medium>,
    /// Bound ports, in the order of the listeners.
    pub ports: Vec<(Listener, Bound)>,
    pub clock: Clock,
    /// Addresses of the other nodes, and link faults.
    pub network: Arc<Network>,
    pub observer: Option<Observer>,
    /// Whether the node collects counters.
    pub measured: bool,
}

pub(crate) struct Running {
    commands: Sender<Command>,
    waker: Arc<Waker>,
    thread: JoinHandle<()>,
}

impl Running {
    pub(crate) fn tell(&self, command: Command) {
        // The send fails if the node has already terminated, which is fine.
        if self.commands.send(command).is_ok() {
            self.waker.wake().ok();
        }
    }

    /// Requests the node's metrics. A paused node does not respond.
    pub(crate) fn measure(&self) -> Receiver<Vec<Sample>> {
        let (tell, measured) = channel();
        self.tell(Command::Measure(tell));
        measured
    }

    /// Waits until the node's thread has exited.
    pub(crate) fn join(self) {
        // The thread catches and reports the node's panics.
        self.thread.join().ok();
    }
}

/// Starts a node, which reports its phase in the status table.
pub(crate) fn start(start: Start, board: Arc<Board>) -> std::io::Result<Running> {
    let net = Wired::new(start.name.clone(), start.network.clone(), start.clock, limits(&start.config))?;
    let waker = net.sockets.waker();
    let (commands, asked) = channel();
    let name = start.name.to_string();
    let run = move || {
        let at = start.at;
        let lived = catch_unwind(AssertUnwindSafe(|| live(start, net, &asked, &board)));
        board.set(at, lived.unwrap_or_else(|panic| Phase::Failed(NodeFailure::Assertion(text(&*panic)))));
    };
    let thread = std::thread::Builder::new().name(name).spawn(run)?;
    Ok(Running { commands, waker, thread })
}

fn text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|t| (*t).to_owned()))
        .unwrap_or_else(|| "a panic".to_owned())
}

/// Returns the connection limits from `server.properties`.
fn limits(config: &NodeConfig) -> Limits {
    let number = |name: &str| config.given.get(name).and_then(|text| text.trim().parse().ok());
    let all = Limits::default();
    Limits {
        connections: number("max.connections").unwrap_or(all.connections),
        per_address: number("max.connections.per.ip").unwrap_or(all.per_address),
        ..all
    }
}

/// Runs a node until it terminates, and returns its final phase. All its resources are released by then.
fn live(start: Start, mut net: Wired, asked: &Receiver<Command>, board: &Board) -> Phase {
    let Start { at, name, mut config, root, lasts, medium, ports, clock, observer, measured, .. } = start;
    config.replica.client_fetch_max_bytes = config.replica.client_fetch_max_bytes.min(ANSWER);
    let waker = net.sockets.waker();
    let wake = Arc::new(move || {
        // Otherwise the node would notice the completed sync only with its next input.
        waker.wake().ok();
    });
    let failed = |error: std::io::Error| Phase::Failed(NodeFailure::Start(error.into()));
    let mut disk = match FileDisk::new(&root, lasts, medium, wake) {
        Ok(disk) => disk,
        Err(error) => return failed(error),
    };
    let (node, _locks) = match open(config, &root, clock, &mut disk) {
        Ok(opened) => opened,
        Err(why) => return Phase::Failed(why),
    };
    for (listener, bound) in ports {
        if let Err(error) = net.sockets.listen(bound, listener, node.frame_limit(listener)) {
            return failed(error);
        }
    }
    let mut out = Outputs::new(0);
    out.events_wanted = observer.is_some() || measured;
    let counters = measured.then(Counters::default);
    let mut life = Life { name, node, disk, net, out, clock, observer, counters, ended: None };
    loop {
        life.wait_and_take();
        while let (None, Some(command)) = (&life.ended, next_command(asked)) {
            match command {
                Command::Kill => return Phase::Down,
                Command::Stop => life.take(Input::Shutdown),
                Command::Resume => {}
                Command::Measure(tell) => drop(tell.send(life.measure())),
                Command::Pause => {
                    board.set(at, Phase::Paused);
                    match paused(asked) {
                        Some(false) => {}
                        Some(true) => life.take(Input::Shutdown),
                        None => return Phase::Down,
                    }
                }
            }
        }
        if let Some(end) = life.ended {
            return end;
        }
        board.set(at, phase(&life.node));
    }
}

/// Locks a node's directories and opens the node.
fn open(
    config: NodeConfig,
    root: &Path,
    clock: Clock,
    files: &mut FileDisk,
) -> Result<(Node, Vec<File>), NodeFailure> {
    let told = |error: OpenError| error.with_dirs(|dir| disk::at(root, dir).display().to_string());
    // Check first, so that not even a lock file is written into another node's directories.
    lock::check_distinct(root, &config)?;
    Node::check_directories(&config, files).map_err(told)?;
    let locks = lock::log_dirs(root, &config)?;
    let written = Node::assign_directory_ids(&config, seed(), files).map_err(told)?;
    files.wait_for(&written).map_err(|error| NodeFailure::DirectoryId(files.explain(error)))?;
    let node = Node::open(config, seed(), clock.now(), Arc::new(StdCodecs), files).map_err(told)?;
    Ok((node, locks))
}

fn next_command(asked: &Receiver<Command>) -> Option<Command> {
    match asked.try_recv() {
        Ok(command) => Some(command),
        Err(TryRecvError::Empty) => None,
        // The handle was dropped, so nothing else could stop the node.
        Err(TryRecvError::Disconnected) => Some(Command::Kill),
    }
}

/// Blocks while a node is paused. Returns whether SIGTERM arrived meanwhile, which a stopped process handles
/// when it resumes; `None` if the node is killed.
fn paused(asked: &Receiver<Command>) -> Option<bool> {
    let mut stop = false;
    loop {
        match asked.recv() {
            Ok(Command::Stop) => stop = true,
            Ok(Command::Pause | Command::Measure(_)) => {}
            Ok(Command::Resume) => return Some(stop),
            Ok(Command::Kill) | Err(_) => return None,
        }
    }
}

fn phase(node: &Node) -> Phase {
    match node.state() {
        NodeState::Starting => Phase::Starting,
        NodeState::Running => Phase::Running,
        NodeState::Fenced => Phase::Fenced,
        NodeState::Stopping => Phase::Stopping,
    }
}

struct Life {
    name: Arc<str>,
    node: Node,
    disk: FileDisk,
    net: Wired,
    out: Outputs,
    clock: Clock,
    observer: Option<Observer>,
    counters: Option<Counters>,
    ended: Option<Phase>,
}

impl Life {
    /// Waits for events and handles them.
    fn wait_and_take(&mut self) {
        let longest = self.node.deadline().map(|at| self.clock.until(at));
        if let Err(error) = self.net.wait(longest, &mut || self.out.next_conn()) {
            self.ended = Some(Phase::Failed(NodeFailure::Poll(error.into())));
        }
        while let Some((ticket, result)) = self.disk.take_synced() {
            self.take(Input::Synced { ticket, result });
        }
        if self.node.deadline().is_some_and(|at| at <= self.clock.mono()) {
            self.take(Input::Timer);
        }
        for _ in 0..ROUND {
            let Some(news) = self.net.next() else { break };
            self.hear(news);
        }
    }

    fn hear(&mut self, news: News) {
        if let Some(counters) = &mut self.counters {
            match &news {
                News::Accepted { conn, .. } => counters.accepted(*conn),
                News::Frame(conn, frame) => counters.heard(*conn, frame, self.node.image()),
                News::Closed(conn, _) => counters.closed(*conn),
                _ => {}
            }
        }
        let input = match news {
            News::Accepted { conn, listener, peer } => {
                Input::Accepted { conn, listener, peer: peer.to_string() }
            }
            News::Connected(conn) => Input::Connected { conn },
            News::ConnectFailed(conn, why) => Input::ConnectFailed { conn, why },
            News::Frame(conn, frame) => Input::Frame { conn, frame },
            News::Oversized(conn, announced) => Input::Oversized { conn, announced },
            News::Sent(conn, bytes_left) => Input::Sent { conn, bytes_left },
            News::Closed(conn, why) => Input::Closed { conn, why },
            News::Note(text) => return self.observe(&Event::Warning { text }),
        };
        self.take(input);
    }

    /// Passes one input to the node and executes its outputs.
    fn take(&mut self, input: Input) {
        if self.ended.is_some() {
            return;
        }
        self.node.handle(self.clock.now(), input, &mut self.disk, &mut self.out);
        let mut items = std::mem::take(&mut self.out.items);
        for output in items.drain(..) {
            match output {
                Output::Send { conn, frame } => {
                    if let Some(counters) = &mut self.counters {
                        counters.sent(conn, &frame, self.node.image());
                    }
                    self.net.send(conn, frame);
                }
                Output::Connect { conn, to } => self.net.connect(conn, to),
                Output::Pause { conn } => self.net.sockets.pause(conn, true),
                Output::Resume { conn } => self.net.sockets.pause(conn, false),
                Output::Close { conn, why } => {
                    if let Some(counters) = &mut self.counters {
                        counters.closed(conn);
                    }
                    self.net.close(conn, &why);
                }
                Output::Event(event) => {
                    if let Some(counters) = &mut self.counters {
                        counters.event(&event);
                    }
                    self.observe(&event);
                }
                Output::Halt { why } => self.ended = Some(Phase::Failed(NodeFailure::Halted(why))),
                Output::Stopped => self.ended = Some(Phase::Down),
            }
        }
        self.out.items = items;
        self.net.sockets.flush();
        for text in self.disk.take_complaints() {
            self.observe(&Event::Warning { text });
        }
        let node = &self.node;
        self.net.sockets.open_ports(|listener| node.listeners().any(|(open, _)| open == listener));
    }

    /// Returns the node's counters and current gauges.
    fn measure(&self) -> Vec<Sample> {
        let mut samples = metrics::of_node(&self.node);
        samples.extend(self.counters.iter().flat_map(Counters::samples));
        samples
    }

    fn observe(&self, event: &Event) {
        if let Some(observer) = &self.observer {
            observer(&self.name, event);
        }
    }
}
