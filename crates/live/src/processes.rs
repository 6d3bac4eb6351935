//! The processes of a run on real nodes: the nodes, and a thread for each client and command.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread::JoinHandle;

use client::Input;
use server::Clock;
use server::client::{ClientDriver, ClientHandle, ClientOutput};
use sim::runner::RunFailure;
use sim::runner::capabilities::Unsupported;
use sim::runner::environment::{EnvironmentError, ProcessAction};
use sim::scenario::{LAB, Scenario};
use sim::world::rng::{derive, derive_seed};
use sim::world::{
    ClientBoot, ProcEvent, ProcId, ProcSpec, ProcState, ProcessFactory, SimEvent, SimEventKind, SimTime,
    Unsynced, VerbError,
};

use crate::NodeKind;
use crate::nodes::{NodeState, Nodes};

/// The exit status of a killed client: 128 + SIGKILL.
const KILLED: i32 = 137;

/// Sends events from any thread to the environment.
#[derive(Clone)]
pub(crate) struct EventSender {
    pub clock: Clock,
    pub sender: Sender<SimEvent>,
}

impl EventSender {
    pub(crate) fn now(&self) -> SimTime {
        SimTime(self.clock.mono().0)
    }

    pub(crate) fn send(&self, proc: ProcId, kind: SimEventKind) {
        // This fails only after the run has ended.
        self.sender.send(SimEvent { at: self.now(), proc: Some(proc), frame: None, kind }).ok();
    }
}

struct NodeProcess {
    name: String,
    incarnation: u32,
    /// The thread that waits for the node's shutdown.
    shutdown: Option<JoinHandle<()>>,
    /// SIGTERM arrived while the node was paused, and takes effect when it is resumed.
    stop_pending: bool,
}

struct ClientProcess {
    spec: ProcSpec,
    incarnation: u32,
    /// Never `Paused`: see `paused`. The end of a process shows here only once its event was received.
    state: ProcState,
    paused: bool,
    exit_code: Option<i32>,
    thread: Option<(ClientHandle, JoinHandle<()>)>,
}

#[derive(Debug, thiserror::Error)]
#[error("{name} cannot be started: {error}")]
struct SpawnError {
    name: String,
    error: io::Error,
}

/// All processes and hosts. The [`ProcId`]s of nodes come first, in the order of the scenario.
pub(crate) struct ProcessTable {
    nodes: Arc<dyn Nodes>,
    node_processes: Vec<NodeProcess>,
    clients: Vec<ClientProcess>,
    /// Indexed by host number.
    pub hosts: Vec<String>,
    events: EventSender,
    seed: u64,
}

impl ProcessTable {
    /// Creates the table for nodes that were just started.
    pub(crate) fn new(
        scenario: &Scenario,
        nodes: Arc<dyn Nodes>,
        events: EventSender,
        seed: u64,
    ) -> ProcessTable {
        let names = scenario.cluster.nodes.iter().map(|node| node.name.clone());
        let started = |name| NodeProcess { name, incarnation: 1, shutdown: None, stop_pending: false };
        ProcessTable {
            nodes,
            node_processes: names.clone().map(started).collect(),
            clients: Vec::new(),
            hosts: names.chain([LAB.to_owned()]).collect(),
            events,
            seed,
        }
    }

    pub(crate) fn add(&mut self, spec: ProcSpec) -> ProcId {
        if !self.hosts.contains(&spec.host) {
            self.hosts.push(spec.host.clone());
        }
        let state = ProcState::Down;
        self.clients.push(ClientProcess {
            spec,
            incarnation: 0,
            state,
            paused: false,
            exit_code: None,
            thread: None,
        });
        ProcId((self.node_processes.len() + self.clients.len() - 1) as u32)
    }

    pub(crate) fn find(&self, name: &str) -> Option<ProcId> {
        let nodes = self.node_processes.iter().map(|node| &node.name);
        let mut names = nodes.chain(self.clients.iter().map(|client| &client.spec.name));
        names.position(|known| known == name).map(|index| ProcId(index as u32))
    }

    pub(crate) fn node_name(&self, proc: ProcId) -> Option<&str> {
        self.node_processes.get(proc.0 as usize).map(|node| node.name.as_str())
    }

    /// Returns the index in `clients`, or `None` for a node.
    fn client_index(&self, proc: ProcId) -> Option<usize> {
        (proc.0 as usize).checked_sub(self.node_processes.len())
    }

    pub(crate) fn state(&self, proc: ProcId) -> ProcState {
        if let Some(index) = self.client_index(proc) {
            let client = &self.clients[index];
            return if client.paused { ProcState::Paused } else { client.state };
        }
        let node = &self.node_processes[proc.0 as usize];
        match self.nodes.state(&node.name) {
            NodeState::Paused => ProcState::Paused,
            _ if node.shutdown.is_some() => ProcState::Stopping,
            NodeState::Down => ProcState::Down,
            NodeState::Starting => ProcState::Starting,
            NodeState::Up => ProcState::Running,
            NodeState::Halted(_) | NodeState::Crashed(_) => ProcState::Halted,
        }
    }

    pub(crate) fn exit_code(&self, proc: ProcId) -> Option<i32> {
        self.clients[self.client_index(proc)?].exit_code
    }

    pub(crate) fn set_factory(&mut self, proc: ProcId, factory: ProcessFactory) {
        let index = self.client_index(proc).expect("only clients have a factory");
        self.clients[index].spec.factory = factory;
    }

    pub(crate) fn control(&mut self, proc: ProcId, action: ProcessAction) -> Result<(), EnvironmentError> {
        let state = self.state(proc);
        match self.client_index(proc) {
            Some(index) => {
                action.check(&self.clients[index].spec.name, state)?;
                self.control_client(proc, index, action)
            }
            None => {
                action.check(&self.node_processes[proc.0 as usize].name, state)?;
                self.control_node(proc, state, action)
            }
        }
    }

    fn control_node(
        &mut self,
        proc: ProcId,
        state: ProcState,
        action: ProcessAction,
    ) -> Result<(), EnvironmentError> {
        let (nodes, node) = (&self.nodes, &mut self.node_processes[proc.0 as usize]);
        if node.shutdown.is_some() && action != ProcessAction::Stop && nodes.kind() == NodeKind::Highwater {
            return Err(Unsupported("the shutdown of a real node of Highwater cannot be interrupted").into());
        }
        let event = match action {
            ProcessAction::Start => {
                nodes.start(&node.name)?;
                (node.incarnation, node.stop_pending) = (node.incarnation + 1, false);
                ProcEvent::Started { incarnation: node.incarnation }
            }
            ProcessAction::Kill => {
                nodes.kill(&node.name)?;
                node.join_shutdown();
                ProcEvent::Killed
            }
            ProcessAction::PowerOff(unsynced) => {
                // Real files are truncated as a whole, so chance decides between the two extremes.
                let mut rng = derive(self.seed, &format!("live/power/{}/{}", node.name, node.incarnation));
                match unsynced {
                    Unsynced::Kept => nodes.kill(&node.name)?,
                    Unsynced::ByChance if rng.below(2) == 0 => nodes.kill(&node.name)?,
                    Unsynced::ByChance | Unsynced::Lost => nodes.power_off(&node.name)?,
                }
                ProcEvent::PowerLost { unsynced }
            }
            ProcessAction::Stop => {
                node.stop_pending = node.shutdown.is_none();
                ProcEvent::AskedToStop
            }
            ProcessAction::Pause => nodes.pause(&node.name).map(|()| ProcEvent::Paused)?,
            ProcessAction::Resume => nodes.resume(&node.name).map(|()| ProcEvent::Resumed)?,
        };
        self.events.send(proc, SimEventKind::Proc(event));
        let handles_signals =
            action == ProcessAction::Resume || action == ProcessAction::Stop && state != ProcState::Paused;
        if handles_signals && std::mem::take(&mut node.stop_pending) {
            let (nodes, name) = (nodes.clone(), node.name.clone());
            // This fails only if the node has just ended by itself, which its state then shows.
            node.shutdown = Some(std::thread::spawn(move || drop(nodes.stop(&name))));
        }
        Ok(())
    }

    fn control_client(
        &mut self,
        proc: ProcId,
        index: usize,
        action: ProcessAction,
    ) -> Result<(), EnvironmentError> {
        let client = &mut self.clients[index];
        let event = match action {
            ProcessAction::Start => return self.start_client(proc, index),
            ProcessAction::PowerOff(_) => return Err(Unsupported("only nodes can lose power").into()),
            ProcessAction::Kill => {
                // The thread sends the event.
                client.kill();
                return Ok(());
            }
            ProcessAction::Stop => {
                if std::mem::replace(&mut client.state, ProcState::Stopping) != ProcState::Stopping {
                    client.send(Input::Stop);
                }
                ProcEvent::AskedToStop
            }
            ProcessAction::Pause | ProcessAction::Resume => {
                client.paused = action == ProcessAction::Pause;
                if let Some((handle, _)) = &client.thread {
                    handle.pause(client.paused);
                }
                if client.paused { ProcEvent::Paused } else { ProcEvent::Resumed }
            }
        };
        self.events.send(proc, SimEventKind::Proc(event));
        Ok(())
    }

    /// Starts a client's thread. An invalid configuration is reported as an event, as in the simulator.
    fn start_client(&mut self, proc: ProcId, index: usize) -> Result<(), EnvironmentError> {
        let (client, events, network) = (&mut self.clients[index], self.events.clone(), self.nodes.network());
        let ProcSpec { name, host, factory: ProcessFactory::Client(factory), .. } = &client.spec else {
            return Err(Unsupported("only Kafka clients and tools run against real nodes").into());
        };
        let spawn_error =
            |error| EnvironmentError::Process(Box::new(SpawnError { name: name.clone(), error }));
        let driver = ClientDriver::in_network(host.as_str().into(), events.clock, network.clone())
            .map_err(spawn_error)?;
        let incarnation = client.incarnation + 1;
        events.send(proc, SimEventKind::Proc(ProcEvent::Started { incarnation }));
        let seed = derive_seed(self.seed, &format!("live/{name}/{incarnation}"));
        let resolves = |host: &str| network.resolves(host);
        client.thread =
            match factory(ClientBoot { seed, incarnation, now: events.clock.now(), resolves: &resolves }) {
                Ok(process) => {
                    let (handle, thread) = (driver.handle(), std::thread::Builder::new().name(name.clone()));
                    Some((
                        handle,
                        thread
                            .spawn(move || run_client(driver, process, proc, &events))
                            .map_err(spawn_error)?,
                    ))
                }
                Err(error) => {
                    events
                        .send(proc, SimEventKind::Proc(ProcEvent::OpenFailed { reason: error.to_string() }));
                    None
                }
            };
        (client.incarnation, client.state, client.exit_code) = (incarnation, ProcState::Running, None);
        Ok(())
    }

    /// Sends standard input, or its end, to a running command.
    pub(crate) fn send_input(&self, proc: ProcId, input: Input) -> Result<(), EnvironmentError> {
        let index = self.client_index(proc).ok_or(Unsupported("a node has no standard input"))?;
        let client = &self.clients[index];
        if matches!(client.state, ProcState::Down | ProcState::Halted) {
            return Err(VerbError::NotRunning { name: client.spec.name.clone(), state: client.state }.into());
        }
        client.send(input);
        Ok(())
    }

    /// Records the end of a client.
    pub(crate) fn on_event(&mut self, proc: ProcId, event: &ProcEvent) {
        let Some(index) = self.client_index(proc) else { return };
        let client = &mut self.clients[index];
        (client.state, client.exit_code) = match event {
            ProcEvent::Exited { code } => (ProcState::Down, Some(*code)),
            ProcEvent::Killed => (ProcState::Down, None),
            ProcEvent::Halted { .. } | ProcEvent::OpenFailed { .. } => (ProcState::Halted, None),
            _ => return,
        };
        client.paused = false;
    }

    /// Emits the exit of each node whose shutdown has ended.
    pub(crate) fn reap_nodes(&mut self) {
        for (index, node) in self.node_processes.iter_mut().enumerate() {
            if node.shutdown.as_ref().is_some_and(JoinHandle::is_finished) {
                node.join_shutdown();
                if self.nodes.state(&node.name) == NodeState::Down {
                    self.events.send(ProcId(index as u32), SimEventKind::Proc(ProcEvent::Exited { code: 0 }));
                }
            }
        }
    }

    /// Fails if a node or a client has ended on a failed assertion.
    pub(crate) fn check_crashes(&mut self) -> Result<(), RunFailure> {
        for NodeProcess { name, .. } in &self.node_processes {
            if let NodeState::Crashed(message) = self.nodes.state(name) {
                return Err(RunFailure::Crash(format!("{name}: {message}")));
            }
        }
        for client in &mut self.clients {
            let finished = client.thread.take_if(|(_, thread)| thread.is_finished());
            if finished.is_some_and(|(_, thread)| thread.join().is_err()) {
                return Err(RunFailure::Crash(format!("{} stopped on an assertion", client.spec.name)));
            }
        }
        Ok(())
    }
}

impl Drop for ProcessTable {
    fn drop(&mut self) {
        self.clients.iter_mut().for_each(ClientProcess::kill);
        // A shutdown thread keeps all nodes alive, since it shares them.
        for node in self.node_processes.iter_mut().filter(|node| node.shutdown.is_some()) {
            self.nodes.kill(&node.name).ok();
            node.join_shutdown();
        }
    }
}

impl NodeProcess {
    fn join_shutdown(&mut self) {
        if let Some(thread) = self.shutdown.take() {
            thread.join().expect("stopping a node does not panic");
        }
    }
}

impl ClientProcess {
    fn send(&self, input: Input) {
        // A thread that has just ended ignores it, and its exit event is already queued.
        if let Some((handle, _)) = &self.thread {
            handle.send(input);
        }
    }

    fn kill(&mut self) {
        if let Some((handle, thread)) = self.thread.take() {
            handle.kill();
            // The panic hook has already printed a panic of the thread.
            thread.join().ok();
        }
        (self.state, self.paused) = (ProcState::Down, false);
    }
}

/// The body of a client's thread.
fn run_client(driver: ClientDriver, process: client::Process, proc: ProcId, events: &EventSender) {
    let exit = driver.run(process, true, &mut |output| {
        let what = match output {
            ClientOutput::Stdout(text) => SimEventKind::Stdout(text),
            ClientOutput::Stderr(text) => SimEventKind::Stderr(text),
            ClientOutput::Event(event) => SimEventKind::Client(event),
        };
        events.send(proc, what);
    });
    let event = match exit {
        Ok(KILLED) => ProcEvent::Killed,
        Ok(code) => ProcEvent::Exited { code },
        Err(error) => ProcEvent::Halted { reason: error.to_string() },
    };
    events.send(proc, SimEventKind::Proc(event));
}
