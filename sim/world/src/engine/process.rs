//! Simulated processes: their specification, state and inputs.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::disk::{Disk, DiskError, Ticket};
use broker_core::io::{Input, Listener, Output, Outputs};
use broker_core::node::{NewCluster, Node};
use bytes::Bytes;
use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Instant, Nanos, Now};

use super::interception::Forwarded;
use super::observed::ObservedAs;
use super::program::node::{Distribution, NodeLog};
use super::program::{ProgramSlot, ProgramSpec, QueuedInput, StateDir};
use crate::net::EndRef;
use crate::time::{Between, SimTime};

/// Lifecycle state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ProcState {
    /// Not running: never started, killed, or exited.
    Down,
    /// Started, but not listening yet.
    Starting,
    Running,
    /// Running, and shutting down after SIGTERM.
    Stopping,
    /// Stopped by SIGSTOP.
    Paused,
    /// Halted by itself, as Kafka's fault handlers do.
    Halted,
}

impl fmt::Display for ProcState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ProcState::Down => "down",
            ProcState::Starting => "starting",
            ProcState::Running => "running",
            ProcState::Stopping => "stopping",
            ProcState::Paused => "paused",
            ProcState::Halted => "halted",
        })
    }
}

/// Virtual time that a process spends on its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkCost {
    /// Time per received frame.
    pub request: Nanos,
    /// Time per KiB received or sent.
    pub kib: Nanos,
}

impl WorkCost {
    /// Cost for a Kafka node: 10 µs per request and 1 µs per KiB.
    pub const NODE: WorkCost = WorkCost { request: Nanos::from_micros(10), kib: Nanos::from_micros(1) };
    /// No cost; used for clients.
    pub const NONE: WorkCost = WorkCost { request: Nanos::ZERO, kib: Nanos::ZERO };
}

/// Time from the start of a Kafka node until it is listening.
pub const NODE_START_TIME: Between = Between::micros(300_000, 600_000);

/// Context for creating a new incarnation of a [`Machine`].
pub struct Boot<'a> {
    /// Seed of the random stream, distinct for each process and incarnation.
    pub seed: [u8; 32],
    /// Starts at 1.
    pub incarnation: u32,
    pub now: Now,
    /// Disk of the process's host.
    pub disk: &'a mut dyn Disk,
}

/// A state machine of the test harness that runs in place of a node, with the same inputs and outputs.
pub trait Machine: Send {
    /// Handles one input.
    fn handle(&mut self, now: Now, input: Input, disk: &mut dyn Disk, out: &mut Outputs);
    /// Returns the time of the next [`Input::Timer`], if one is needed.
    fn deadline(&self) -> Option<Instant>;
    /// Returns the ports to listen on.
    fn listeners(&self) -> Vec<(u16, Listener)>;
    /// Returns the maximum accepted frame size, in bytes.
    fn frame_limit(&self) -> i32 {
        i32::MAX
    }
    fn box_clone(&self) -> Box<dyn Machine>;
    /// Allows tests to downcast and inspect the machine.
    fn as_any(&self) -> &dyn Any;
}

/// Creates the [`Machine`] of a new incarnation.
pub type MachineFactory = Arc<dyn Fn(Boot<'_>) -> Box<dyn Machine> + Send + Sync>;

/// Context for creating a new incarnation of a client.
#[derive(Clone, Copy)]
pub struct ClientBoot<'a> {
    /// Seed of the random stream, distinct for each process and incarnation.
    pub seed: [u8; 32],
    /// Starts at 1.
    pub incarnation: u32,
    pub now: Now,
    /// Returns true if the client's host can resolve a name.
    pub resolves: &'a dyn Fn(&str) -> bool,
}

/// Creates the client process of a new incarnation, or returns an error message.
pub type ClientFactory =
    Arc<dyn Fn(ClientBoot<'_>) -> Result<client::Process, ClientStartError> + Send + Sync>;

/// The reason why a client process cannot start.
#[derive(Debug, thiserror::Error)]
pub enum ClientStartError {
    /// None of the bootstrap servers resolves.
    #[error("{}", client::NO_BOOTSTRAP)]
    NoBootstrapServer,
    #[error(transparent)]
    Config(#[from] client::config::ConfigError),
}

/// Parameters for creating a Kafka node.
#[derive(Clone)]
pub struct NodeSetup {
    pub config: Arc<NodeConfig>,
    /// Cluster metadata with which the node's disk is formatted.
    pub cluster: NewCluster,
    /// Set if the node runs Apache Kafka instead of Highwater's core.
    pub distribution: Option<Arc<dyn Distribution>>,
}

/// Creates the incarnations of a process.
#[derive(Clone)]
pub enum ProcessFactory {
    /// A Kafka node, opened from its disk.
    Node(NodeSetup),
    Client(ClientFactory),
    /// A state machine of the test harness.
    Machine(MachineFactory),
    /// A user's executable.
    Program(Arc<ProgramSpec>),
}

/// Specification of a process.
#[derive(Clone)]
pub struct ProcSpec {
    /// For example `broker-1` or `shop.2`.
    pub name: String,
    /// Name of the host, which several processes may share.
    pub host: String,
    /// Time from the start until the process is running and listening.
    pub start: Between,
    pub cost: WorkCost,
    pub factory: ProcessFactory,
}

impl ProcSpec {
    /// Specifies a Kafka node with the default costs, on a host of the same name.
    pub fn node(name: &str, setup: NodeSetup) -> ProcSpec {
        let (name, host) = (name.to_owned(), name.to_owned());
        ProcSpec {
            name,
            host,
            start: NODE_START_TIME,
            cost: WorkCost::NODE,
            factory: ProcessFactory::Node(setup),
        }
    }

    /// Specifies a client process, which starts immediately and whose work takes no time.
    pub fn client(name: &str, host: &str, factory: ClientFactory) -> ProcSpec {
        ProcSpec::with_factory(name, host, ProcessFactory::Client(factory))
    }

    /// Like [`ProcSpec::client`], but for any factory.
    pub fn with_factory(name: &str, host: &str, factory: ProcessFactory) -> ProcSpec {
        let (name, host) = (name.to_owned(), host.to_owned());
        let start = Between::exactly(Nanos::ZERO);
        ProcSpec { name, host, start, cost: WorkCost::NONE, factory }
    }
}

/// The state machine that runs in a process.
pub(super) enum Slot {
    Empty,
    Node(Box<Node>),
    /// One of Highwater's nodes that is seen only through an observer.
    Observed(Box<Node>),
    Client(Box<client::Process>),
    /// A state machine of the test harness.
    Machine(Box<dyn Machine>),
    Program(Box<ProgramSlot>),
}

impl Clone for Slot {
    fn clone(&self) -> Slot {
        match self {
            Slot::Empty => Slot::Empty,
            Slot::Node(node) => Slot::Node(node.clone()),
            Slot::Observed(node) => Slot::Observed(node.clone()),
            Slot::Client(process) => Slot::Client(process.clone()),
            Slot::Machine(machine) => Slot::Machine(machine.box_clone()),
            Slot::Program(_) => panic!("a world with a running program cannot be cloned; run its seed again"),
        }
    }
}

impl Slot {
    pub(super) fn own_node(&self) -> Option<&Node> {
        match self {
            Slot::Node(node) | Slot::Observed(node) => Some(node),
            _ => None,
        }
    }

    /// Returns the open ports, each with its listener and its frame size limit.
    pub(super) fn listeners(&self) -> Vec<(u16, Listener, i32)> {
        match self {
            // A program registers each port when it opens it.
            Slot::Empty | Slot::Client(_) | Slot::Program(_) => Vec::new(),
            Slot::Node(node) | Slot::Observed(node) => {
                let limit = |listener| i32::try_from(node.frame_limit(listener)).unwrap_or(i32::MAX);
                node.listeners()
                    .map(|(listener, spec)| (spec.endpoint.port, listener, limit(listener)))
                    .collect()
            }
            Slot::Machine(machine) => {
                let limit = machine.frame_limit();
                machine.listeners().into_iter().map(|(port, listener)| (port, listener, limit)).collect()
            }
        }
    }

    /// Returns a value that changes whenever a node's open ports change. The ports of other processes never
    /// change.
    #[inline(never)]
    pub(super) fn ports_fingerprint(&self) -> u64 {
        match self {
            Slot::Node(node) | Slot::Observed(node) => node
                .listeners()
                .fold(1, |fingerprint, (_, spec)| fingerprint << 16 | u64::from(spec.endpoint.port)),
            Slot::Empty | Slot::Client(_) | Slot::Machine(_) | Slot::Program(_) => 0,
        }
    }

    /// Returns true if all ports that the process will ever open are open.
    pub(super) fn has_all_ports_open(&self) -> bool {
        match self {
            Slot::Node(node) | Slot::Observed(node) => {
                node.listeners().count() == node.all_listeners().count()
            }
            Slot::Empty | Slot::Client(_) | Slot::Machine(_) | Slot::Program(_) => true,
        }
    }

    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        match self {
            Slot::Empty => None,
            Slot::Node(node) | Slot::Observed(node) => node.deadline(),
            Slot::Client(process) => process.deadline(),
            Slot::Machine(machine) => machine.deadline(),
            Slot::Program(program) => program.deadline(),
        }
    }
}

/// An input that is waiting in a process's inbox.
#[derive(Clone, Debug)]
pub(super) enum InboxItem {
    Start,
    Accepted { conn: ConnId, listener: Listener, peer: String, from_host: u32, port: u16 },
    Connected { conn: ConnId },
    ConnectFailed { conn: ConnId, error: ConnError },
    Frame { conn: ConnId, end: EndRef, frame: Rope },
    Oversized { conn: ConnId, announced: i32 },
    Sent { conn: ConnId, bytes_left: usize },
    Closed { conn: ConnId, error: ConnError },
    Forwarded { conn: ConnId, item: Forwarded },
    Synced { ticket: Ticket, result: Result<(), DiskError> },
    Timer,
    Shutdown,
    Stdin { bytes: Bytes },
    StdinClosed,
}

impl InboxItem {
    /// Returns the connection that the input belongs to, if any.
    pub(super) fn conn(&self) -> Option<ConnId> {
        match self {
            InboxItem::Accepted { conn, .. }
            | InboxItem::Connected { conn }
            | InboxItem::ConnectFailed { conn, .. }
            | InboxItem::Frame { conn, .. }
            | InboxItem::Oversized { conn, .. }
            | InboxItem::Sent { conn, .. }
            | InboxItem::Forwarded { conn, .. }
            | InboxItem::Closed { conn, .. } => Some(*conn),
            InboxItem::Start
            | InboxItem::Synced { .. }
            | InboxItem::Timer
            | InboxItem::Shutdown
            | InboxItem::Stdin { .. }
            | InboxItem::StdinClosed => None,
        }
    }
}

/// Conversion to the input types of clients, nodes and programs.
pub(super) trait IntoInput {
    /// Converts to a client's input, or returns `None` if it does not apply to clients.
    fn for_client(self) -> Option<client::Input>;
    /// Converts to a node's input, or returns `None` if it does not apply to nodes.
    fn for_node(self) -> Option<Input>;
    fn for_program(self) -> QueuedInput;
}

/// Fast path for frames, the most common input.
impl IntoInput for (ConnId, Rope) {
    fn for_client(self) -> Option<client::Input> {
        Some(client::Input::Frame { conn: self.0, frame: self.1 })
    }

    fn for_node(self) -> Option<Input> {
        Some(Input::Frame { conn: self.0, frame: self.1 })
    }

    fn for_program(self) -> QueuedInput {
        QueuedInput::Frame(self.0, self.1)
    }
}

impl IntoInput for InboxItem {
    fn for_client(self) -> Option<client::Input> {
        Some(match self {
            InboxItem::Start => client::Input::Start,
            InboxItem::Connected { conn } => client::Input::Connected { conn },
            InboxItem::ConnectFailed { conn, error } => client::Input::ConnectFailed { conn, reason: error },
            InboxItem::Frame { conn, frame, .. } => client::Input::Frame { conn, frame },
            InboxItem::Closed { conn, error } => client::Input::Closed { conn, reason: error },
            InboxItem::Timer => client::Input::Timer,
            InboxItem::Shutdown => client::Input::Stop,
            InboxItem::Stdin { bytes } => client::Input::Stdin { bytes },
            InboxItem::StdinClosed => client::Input::StdinClosed,
            // Clients do not listen, wait for responses instead of filling buffers, and have no disk.
            InboxItem::Accepted { .. }
            | InboxItem::Oversized { .. }
            | InboxItem::Sent { .. }
            | InboxItem::Forwarded { .. }
            | InboxItem::Synced { .. } => {
                return None;
            }
        })
    }

    fn for_node(self) -> Option<Input> {
        Some(match self {
            InboxItem::Accepted { conn, listener, peer, .. } => {
                Input::Accepted { conn, listener, peer, principal: None }
            }
            InboxItem::Connected { conn } => Input::Connected { conn },
            InboxItem::ConnectFailed { conn, error } => Input::ConnectFailed { conn, reason: error },
            InboxItem::Frame { conn, frame, .. } => Input::Frame { conn, frame },
            InboxItem::Oversized { conn, announced } => Input::Oversized { conn, announced },
            InboxItem::Sent { conn, bytes_left } => Input::Sent { conn, bytes_left },
            InboxItem::Closed { conn, error } => Input::Closed { conn, reason: error },
            InboxItem::Synced { ticket, result } => Input::Synced { ticket, result },
            InboxItem::Timer => Input::Timer,
            InboxItem::Shutdown => Input::Shutdown,
            InboxItem::Start | InboxItem::Stdin { .. } | InboxItem::StdinClosed => return None,
            InboxItem::Forwarded { .. } => unreachable!("take_forwarded unwraps it"),
        })
    }

    fn for_program(self) -> QueuedInput {
        QueuedInput::Other(self)
    }
}

/// Runtime state of a process.
#[derive(Clone)]
pub(super) struct Proc {
    pub name: Arc<str>,
    pub host: u32,
    pub spec: ProcSpec,
    pub state: ProcState,
    pub paused: bool,
    /// The fault that began the latest pause, and its time.
    pub paused_by: Option<(crate::FaultId, SimTime)>,
    pub incarnation: u32,
    /// The last incarnation that the runtime has executed.
    pub executed: u32,
    pub slot: Slot,
    /// Set for a node that the inspector of the world checks.
    pub input_filter: Option<Box<crate::InputFilter>>,
    pub observed_as: Option<ObservedAs>,
    /// The output of a node of Apache Kafka.
    pub log: Option<Box<NodeLog>>,
    pub out: Outputs,
    pub client_out: client::Outputs,
    /// `Slot::ports_fingerprint` when the ports were last registered with the network.
    pub ports_fingerprint: u64,
    /// [`Slot::has_all_ports_open`] at that time.
    pub ports_open: bool,
    pub inbox: VecDeque<InboxItem>,
    /// Time at which the process's outputs are applied and it takes its next input.
    pub busy_until: Option<SimTime>,
    /// Set while anything waits for a slow disk.
    pub disk_waits: Option<Box<super::slow_disk::DiskWaits>>,
    /// True if the corresponding event became due while the process was paused.
    pub missed_wake: bool,
    pub missed_boot: bool,
    /// Times of this process's timer events in the queue, earliest last. When the deadline moves, the old
    /// event stays queued and is rechecked when it is due. A distant deadline thus needs only one event,
    /// however many nearer ones precede it.
    pub timers: Vec<SimTime>,
    pub timer_pending: bool,
    pub exit_code: Option<i32>,
    pub sent_requests: crate::SentRequests,
    /// Number of times that the disk was wiped.
    pub wiped: u32,
    /// The real processor time of all incarnations of a program, if the run limits it.
    pub processor_nanos: u64,
    /// A program's `HIGHWATER_DIR`. It is declared after `slot`, so the program has ended when it is removed.
    pub state_dir: Option<Arc<StateDir>>,
}

impl Proc {
    pub fn new(spec: ProcSpec, host: u32) -> Proc {
        Proc {
            name: spec.name.as_str().into(),
            host,
            spec,
            state: ProcState::Down,
            paused: false,
            paused_by: None,
            incarnation: 0,
            executed: 0,
            slot: Slot::Empty,
            input_filter: None,
            observed_as: None,
            log: None,
            out: Outputs::new(0),
            client_out: client::Outputs::new(0),
            ports_fingerprint: 0,
            ports_open: false,
            inbox: VecDeque::new(),
            busy_until: None,
            disk_waits: None,
            missed_wake: false,
            missed_boot: false,
            timers: Vec::new(),
            timer_pending: false,
            exit_code: None,
            sent_requests: crate::SentRequests::default(),
            wiped: 0,
            processor_nanos: 0,
            state_dir: None,
        }
    }

    /// Returns true if the process exists: it is starting, running or stopping.
    pub fn is_alive(&self) -> bool {
        matches!(self.state, ProcState::Starting | ProcState::Running | ProcState::Stopping)
    }

    /// Returns true if the process can take an input now.
    #[inline]
    pub fn is_free(&self) -> bool {
        self.busy_until.is_none() && !self.paused
    }

    /// Returns true if the open ports differ from those registered with the network. A node closes no port
    /// before it is asked to stop, so the comparison is skipped while a running node has all its ports open.
    #[inline]
    pub(crate) fn ports_changed(&self) -> bool {
        let stays_open = self.ports_open && self.state == ProcState::Running;
        !stays_open && self.slot.ports_fingerprint() != self.ports_fingerprint
    }

    /// Allocates a new connection id.
    pub fn next_conn(&mut self) -> ConnId {
        self.out.next_conn()
    }

    /// Returns the total size of the frames in the pending outputs.
    #[inline]
    pub(crate) fn bytes_to_send(&self) -> usize {
        let len = |output: &Output| if let Output::Send { frame, .. } = output { frame.len() } else { 0 };
        self.out.items.iter().map(len).sum()
    }

    /// Returns true if this is the process that uses its host's disk.
    pub(crate) fn owns_disk(&self) -> bool {
        match self.spec.factory {
            ProcessFactory::Node(_) | ProcessFactory::Machine(_) => true,
            ProcessFactory::Client(_) | ProcessFactory::Program(_) => false,
        }
    }

    /// Discards all state that does not survive the process.
    pub fn clear(&mut self, state: ProcState) {
        self.state = state;
        self.paused = false;
        self.slot = Slot::Empty;
        self.out.items.clear();
        self.client_out.items.clear();
        (self.ports_fingerprint, self.ports_open) = (0, false);
        self.inbox.clear();
        self.busy_until = None;
        self.disk_waits = None;
        self.missed_wake = false;
        self.missed_boot = false;
        self.timers.clear();
        self.timer_pending = false;
    }
}
