//! The state that the threads of a session share, and the delivery of events to it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use broker_core::event::Event as NodeEvent;
use broker_core::metadata::MetadataImage;
use reports::VerbKind;
use scenario::{NodeDef, Scenario};
use server::{Clock, Cluster, Observer};
use sim::observer::narrator;
use sim::runner::ScenarioRunner;
use wire::sorted::SortedSet;
use world::intercept::Hit;
use world::{ProcEvent, ProcId, ProcState, SimEvent, SimEventKind, SimTime};

use super::check::Recording;
use super::events::{Event, EventKind, EventStream};
use super::filter::{self, Rules};
use super::producers::Producers;
use super::{SessionError, SessionSpec, spec};
use crate::clients::ClientContext;
use crate::highwater::HighwaterNodes;
use crate::lock;
use crate::processes::{EventSender, ProcessTable};

/// The interval at which a state is looked at that changes without an event.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time for which events gather after a delivery, so that a busy cluster does not wake a thread for each.
const BATCH_INTERVAL: Duration = Duration::from_millis(5);
/// The size at which the older half of a command's output is dropped, in bytes.
const MAX_OUTPUT_BYTES: usize = 16 << 20;

pub(super) struct Engine {
    /// Declared before `cluster`, so that commands end first.
    core: Mutex<Core>,
    /// Signals that events were delivered to the core.
    pub delivered: Condvar,
    pub cluster: Arc<Cluster>,
    /// Has the nodes in the order of the cluster, and their common settings.
    pub scenario: Arc<Scenario>,
    pub clock: Clock,
    pub recording: Arc<Recording>,
    pub events: Arc<EventStream>,
    pub rules: Rules,
    pub producers: Option<Arc<Producers>>,
    /// The newest metadata so far, for when the nodes that have it are down.
    pub last_image: Mutex<MetadataImage>,
    inbox: Arc<Inbox>,
    is_shut_down: AtomicBool,
}

/// What a step needs for itself while it does not wait.
pub(super) struct Core {
    pub runner: ScenarioRunner,
    pub processes: ProcessTable,
    /// The names of the commands that were started in the background.
    pub background: SortedSet<String>,
    /// The outside clients that a fault of links has named, as hosts.
    pub named_clients: SortedSet<u32>,
}

/// The events that were not delivered yet. A node must never wait for the core, whose holder may wait for the node.
#[derive(Default)]
struct Inbox {
    queue: Mutex<Vec<Delivery>>,
    filled: Condvar,
}

enum Delivery {
    Node {
        at: SimTime,
        node: String,
        event: NodeEvent,
    },
    /// Of a process, or a hit of an intercept.
    Other(SimEvent),
}

impl Inbox {
    fn push(&self, delivery: Delivery) {
        let mut queue = lock(&self.queue);
        queue.push(delivery);
        if queue.len() == 1 {
            self.filled.notify_one();
        }
    }
}

impl Engine {
    pub(super) fn start(session: &SessionSpec) -> Result<Engine, SessionError> {
        let (mut spec, history_limit) = (session.cluster_spec()?, session.history_limit);
        let producers = session.counts_producers.then(Arc::<Producers>::default);
        let (clock, inbox) = (Clock::default(), Arc::<Inbox>::default());
        let (recording, events) = (Arc::new(Recording::new(history_limit)), Arc::<EventStream>::default());
        spec.observer = Some(observer(clock, recording.clone(), inbox.clone(), spec.observer.take()));
        let settings = spec.settings.clone();
        let cluster = Arc::new(Cluster::up(spec)?);
        let mut scenario = scenario_of(&cluster);
        scenario.cluster.config = settings;
        let scenario = Arc::new(scenario);

        let sender = event_sender(clock, &scenario, recording.clone(), inbox.clone());
        let rules = filter::attach(&cluster, recording.clone(), producers.clone(), sender.clone());
        let (network, default_ports) = (cluster.network().clone(), Default::default());
        let context = ClientContext {
            seed: clock.now().wall_ms as u64,
            network,
            events: sender,
            traffic: None,
            default_ports,
            command_settings: cluster.security().own_client_settings(),
        };
        let mut runner = ScenarioRunner::new(scenario.clone(), context.seed);
        let processes = ProcessTable::new(&scenario, Arc::new(HighwaterNodes(cluster.clone())), context);
        let (log, stream) = (recording.clone(), events.clone());
        runner.step_listener =
            Some(Arc::new(move |verb, text| announce_step(clock, &log, &stream, verb, text)));
        let core = Core { runner, processes, background: SortedSet::new(), named_clients: SortedSet::new() };
        Ok(Engine {
            core: Mutex::new(core),
            delivered: Condvar::new(),
            cluster,
            scenario,
            clock,
            recording,
            events,
            rules,
            producers,
            last_image: Mutex::default(),
            inbox,
            is_shut_down: AtomicBool::new(false),
        })
    }

    pub(super) fn now(&self) -> SimTime {
        SimTime(self.clock.mono().0)
    }

    /// Returns each node with its port.
    pub(super) fn nodes(&self) -> impl Iterator<Item = (&NodeDef, u16)> {
        self.scenario.cluster.nodes.iter().zip(self.cluster.status().into_iter().map(|node| node.port))
    }

    pub(super) fn lock_core(&self) -> MutexGuard<'_, Core> {
        lock(&self.core)
    }

    /// Locks the core, and delivers all events so far to it.
    pub(super) fn current_core(&self) -> MutexGuard<'_, Core> {
        let mut core = self.lock_core();
        let Core { runner, processes, .. } = &mut *core;
        self.deliver(runner, processes);
        core
    }

    pub(super) fn is_shut_down(&self) -> bool {
        self.is_shut_down.load(Ordering::Relaxed)
    }

    pub(super) fn shut_down(&self) {
        // The pump tests the flag under this lock. A step that misses the signal sees the flag at its next poll.
        let queue = lock(&self.inbox.queue);
        self.is_shut_down.store(true, Ordering::Relaxed);
        drop(queue);
        self.inbox.filled.notify_all();
        self.delivered.notify_all();
        self.events.close();
    }

    /// Delivers events as they arrive, until the session shuts down.
    pub(super) fn pump(&self) {
        while !self.is_shut_down() {
            // The end of a node's shutdown is no event.
            let timeout =
                if self.current_core().processes.has_shutdowns() { POLL_INTERVAL } else { Duration::MAX };
            let filled = &self.inbox.filled;
            let queue =
                filled.wait_timeout_while(lock(&self.inbox.queue), BATCH_INTERVAL, |_| !self.is_shut_down());
            let (queue, _) = queue.unwrap_or_else(PoisonError::into_inner);
            drop(filled.wait_timeout_while(queue, timeout, |queue| queue.is_empty() && !self.is_shut_down()));
        }
    }

    /// Applies the pending events. The runner's subscribers do not get them: their memory would grow without bound, and
    /// a check replays the recording instead.
    pub(super) fn deliver(&self, runner: &mut ScenarioRunner, processes: &mut ProcessTable) {
        processes.reap_nodes();
        let deliveries = std::mem::take(&mut *lock(&self.inbox.queue));
        if !deliveries.is_empty() {
            self.delivered.notify_all();
        }
        for delivery in deliveries {
            match delivery {
                Delivery::Node { at, node, event } => self.on_node_event(runner, at, node, &event),
                Delivery::Other(SimEvent { at, proc: Some(proc), kind, .. }) => match kind {
                    SimEventKind::Proc(event) => {
                        processes.on_event(proc, &event);
                        self.events.publish(|| process_event(at, processes.node_name(proc)?, &event));
                    }
                    SimEventKind::Stdout(text) => {
                        append(&mut runner.observer.consoles.entry(proc).or_default().stdout, &text)
                    }
                    SimEventKind::Stderr(text) => {
                        append(&mut runner.observer.consoles.entry(proc).or_default().stderr, &text)
                    }
                    SimEventKind::Intercept(hit) => self.on_hit(runner, at, &hit),
                    _ => {}
                },
                Delivery::Other(_) => {}
            }
        }
    }

    fn on_node_event(&self, runner: &mut ScenarioRunner, at: SimTime, node: String, event: &NodeEvent) {
        let Some((name, partition)) = narrator::event_name(event) else { return };
        self.events.publish(|| {
            let (text, _) = narrator::node_event(event)?;
            Some(Event {
                partition: partition.map(ToString::to_string),
                ..Event::new(at, &node, EventKind::Node, Some(name), text)
            })
        });
        runner.observer.node_events.insert(&node, name, partition);
    }

    fn on_hit(&self, runner: &mut ScenarioRunner, at: SimTime, hit: &Hit) {
        let (intercepts, client) =
            (&mut runner.observer.intercepts, filter::client_id(&self.cluster, hit.client.0));
        if let Some(text) = intercepts.count(hit) {
            self.recording.on_hit(&client, &text);
        }
        self.events.publish(|| {
            let (name, text) = intercepts.describe(hit)?;
            Some(Event::new(at, &client, EventKind::Hit, name, text))
        });
    }

    /// Records and publishes a step that the runner does not execute.
    pub(super) fn announce_step(&self, verb: VerbKind, text: &str) {
        announce_step(self.clock, &self.recording, &self.events, verb, text);
    }

    /// Emits the event of a change of a node that the process table has not made.
    pub(super) fn announce_process(&self, proc: ProcId, event: ProcEvent) {
        self.recording.on_process_event(&self.scenario.cluster.nodes[proc.0 as usize].name, &event);
        let kind = SimEventKind::Proc(event);
        self.inbox.push(Delivery::Other(SimEvent { at: self.now(), proc: Some(proc), frame: None, kind }));
    }
}

fn scenario_of(cluster: &Cluster) -> Scenario {
    let nodes = cluster.status();
    let ids = |prefix: &str| -> Vec<i32> {
        nodes.iter().filter_map(|node| node.name.strip_prefix(prefix)?.parse().ok()).collect()
    };
    spec::bare_scenario(&ids("broker-"), &ids("controller-"))
}

/// Returns the observer that records the events of the nodes, and queues those that are not part of every request.
fn observer(clock: Clock, recording: Arc<Recording>, inbox: Arc<Inbox>, next: Option<Observer>) -> Observer {
    Arc::new(move |node: &str, event: &NodeEvent| {
        recording.on_node_event(node, event);
        if narrator::event_name(event).is_some() {
            inbox.push(Delivery::Node {
                at: SimTime(clock.mono().0),
                node: node.to_owned(),
                event: event.clone(),
            });
        }
        if let Some(next) = &next {
            next(node, event);
        }
    })
}

fn event_sender(
    clock: Clock,
    scenario: &Arc<Scenario>,
    recording: Arc<Recording>,
    inbox: Arc<Inbox>,
) -> EventSender {
    let scenario = scenario.clone();
    let sink = move |event: SimEvent| {
        let node = event.proc.and_then(|proc| scenario.cluster.nodes.get(proc.0 as usize));
        match (&event.kind, node) {
            (SimEventKind::Client(_), _) => return,
            // A start is recorded before it happens, since the node's own events must follow it.
            (SimEventKind::Proc(ProcEvent::Started { .. }), _) => {}
            (SimEventKind::Proc(change), Some(node)) => recording.on_process_event(&node.name, change),
            _ => {}
        }
        inbox.push(Delivery::Other(event));
    };
    EventSender { clock, sink: Arc::new(sink) }
}

fn announce_step(clock: Clock, recording: &Recording, events: &EventStream, verb: VerbKind, text: &str) {
    recording.on_step(verb, text);
    let at = SimTime(clock.mono().0);
    events.publish(|| Some(Event::new(at, "step", EventKind::Step, Some(verb.word()), text.to_owned())));
}

fn process_event(at: SimTime, node: &str, event: &ProcEvent) -> Option<Event> {
    let state = match event {
        ProcEvent::Started { .. } => ProcState::Starting,
        ProcEvent::Running | ProcEvent::Resumed => ProcState::Running,
        ProcEvent::AskedToStop => ProcState::Stopping,
        ProcEvent::Paused => ProcState::Paused,
        ProcEvent::Killed | ProcEvent::Exited { .. } | ProcEvent::PowerLost { .. } => ProcState::Down,
        ProcEvent::Halted { .. } | ProcEvent::OpenFailed { .. } => ProcState::Halted,
        ProcEvent::Wiped | ProcEvent::Restored { .. } => return None,
    };
    Some(Event::new(at, node, EventKind::Process, Some(&state.to_string()), event.to_string()))
}

fn append(output: &mut String, text: &str) {
    output.push_str(text);
    if output.len() > MAX_OUTPUT_BYTES {
        let middle = (output.len() / 2..).find(|at| output.is_char_boundary(*at));
        output.replace_range(..middle.unwrap_or(0), "[earlier output was dropped]\n");
    }
}
