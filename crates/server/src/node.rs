//! One Kafka node on a thread of its own: the loop of `broker_core::io` with real sockets, files and clocks.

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

/// So many inputs are taken before timers and syncs are looked at again.
const ROUND: usize = 256;

/// A consumer gets so many bytes of messages at once, or one batch, however many it asks for: they are read into memory,
/// nobody else is served meanwhile, and consumers that do not take their answers make them wait there.
const ANSWER: i32 = 4 << 20;

/// What a node is asked for from outside.
#[derive(Clone, Debug)]
pub(crate) enum Command {
    /// What it counts and measures.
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

/// What a node is started with.
pub(crate) struct Start {
    /// Its place on the board.
    pub at: usize,
    pub name: Arc<str>,
    pub config: NodeConfig,
    /// The directory that its paths are relative to.
    pub root: PathBuf,
    /// How long its files are needed.
    pub lasts: Lasts,
    /// What a loss of power would leave of them.
    pub medium: Arc<Medium>,
    /// Its ports, in the order of its listeners.
    pub ports: Vec<(Listener, Bound)>,
    pub clock: Clock,
    /// Where the other nodes are.
    pub network: Arc<Network>,
    pub observer: Option<Observer>,
    /// Whether it counts what it does.
    pub measured: bool,
}

/// A node that runs.
pub(crate) struct Running {
    commands: Sender<Command>,
    waker: Arc<Waker>,
    thread: JoinHandle<()>,
}

impl Running {
    pub(crate) fn tell(&self, command: Command) {
        // A node that has ended by itself needs no telling.
        if self.commands.send(command).is_ok() {
            self.waker.wake().ok();
        }
    }

    /// Asks what it counts and measures. One that stands still does not answer.
    pub(crate) fn measure(&self) -> Receiver<Vec<Sample>> {
        let (tell, measured) = channel();
        self.tell(Command::Measure(tell));
        measured
    }

    /// Waits until nothing of it runs any more.
    pub(crate) fn join(self) {
        // The thread catches what the node panics with, and tells it.
        self.thread.join().ok();
    }
}

/// Starts a node. What becomes of it stands on the board.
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

/// What `server.properties` says of connections.
fn limits(config: &NodeConfig) -> Limits {
    let number = |name: &str| config.given.get(name).and_then(|text| text.trim().parse().ok());
    let all = Limits::default();
    Limits {
        connections: number("max.connections").unwrap_or(all.connections),
        per_address: number("max.connections.per.ip").unwrap_or(all.per_address),
        ..all
    }
}

/// A node's whole life. Returns how it ended; what it used is free again then.
fn live(start: Start, mut net: Wired, asked: &Receiver<Command>, board: &Board) -> Phase {
    let Start { at, name, mut config, root, lasts, medium, ports, clock, observer, measured, .. } = start;
    config.replica.client_fetch_max_bytes = config.replica.client_fetch_max_bytes.min(ANSWER);
    let waker = net.sockets.waker();
    let wake = Arc::new(move || {
        // Without it the node would hear of the sync with its next input.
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

/// Opens a node over its directories, which nobody else may use meanwhile.
fn open(
    config: NodeConfig,
    root: &Path,
    clock: Clock,
    files: &mut FileDisk,
) -> Result<(Node, Vec<File>), NodeFailure> {
    let told = |error: OpenError| error.with_dirs(|dir| disk::at(root, dir).display().to_string());
    // Nothing is written into directories of another node, not even the lock.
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
        // Nobody is left who could end it.
        Err(TryRecvError::Disconnected) => Some(Command::Kill),
    }
}

/// Waits while a node stands still. What comes back is whether SIGTERM came meanwhile, which a stopped process hears when
/// it goes on; `None` if it is killed.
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
    /// Waits, then takes what has happened.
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

    /// Gives the node one input and carries out what it wants.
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

    /// What it has counted, and what it is like now.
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
