//! A minimal simulator for node tests: in-memory disks, links with a fixed latency, and one clock. Events run
//! in order of time and then insertion, so a run is a deterministic function of the test.

use alloc::collections::BinaryHeap;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Reverse;

use wire::frame::{ResponseHeader, encode_request};
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Nanos, Now};
use wire::sorted::{SortedMap, SortedSet};
use wire::{Message, Reader, Request, Rope, Uuid};

use crate::config::NodeConfig;
use crate::event::Event;
use crate::io::{Input, Listener, Output, Outputs};
use crate::node::{NewCluster, Node, NodeState};
use crate::raft::{ReplicaKey, VoterNode, VoterSet};
use crate::testing::{MemDisk, Unsynced};

/// One-way network latency.
const LATENCY: Nanos = Nanos::from_micros(500);
/// Duration of an fsync.
const SYNC: Nanos = Nanos::from_millis(1);
/// Wall-clock time at the start, in milliseconds.
const EPOCH_MS: i64 = 1_795_209_600_000;
/// The client's name on the network.
const CLIENT: &str = "client";

/// One end of a connection.
type End = (String, ConnId);

struct Host {
    config: NodeConfig,
    disk: MemDisk,
    node: Option<Node>,
    out: Outputs,
    incarnation: u64,
    /// The earliest timer in the heap.
    armed: Option<u64>,
}

enum Action {
    Input(String, u64, Input),
    Timer(String, u64),
    Connect { from: End, to: String, port: u16 },
    ToClient(ConnId, Rope),
    ClientClosed(ConnId),
}

pub struct TestCluster {
    /// Initial voters of a dynamic quorum.
    voters: Option<VoterSet>,
    now: u64,
    sequence: u64,
    heap: BinaryHeap<Reverse<(u64, u64)>>,
    actions: SortedMap<u64, Action>,
    hosts: SortedMap<String, Host>,
    /// Maps each end of a connection to the other end.
    pub links: SortedMap<End, End>,
    paused: SortedMap<End, Vec<Rope>>,
    /// Steps taken at this instant.
    steps_at_instant: u32,
    cut: SortedSet<String>,
    client_conns: u64,
    responses: SortedMap<ConnId, Vec<Rope>>,
    closed: SortedSet<ConnId>,
    /// Emitted events: time in milliseconds, node, event.
    pub events: Vec<(u64, String, Event)>,
    /// Halted nodes, with the reason.
    pub halts: Vec<(String, String)>,
    /// Nodes that have completed a clean shutdown.
    pub stopped: Vec<String>,
    /// A running hash of all outputs of all nodes.
    pub digest: u64,
    /// Frames delivered to nodes.
    pub frames: u64,
    /// Time and name of the node that is scheduled to be killed.
    scheduled_kill: Option<(u64, String)>,
}

impl TestCluster {
    /// Creates brokers `1..=brokers` and controllers from 101.
    pub fn new(brokers: i32, controllers: i32, extra: &[(&str, &str)]) -> TestCluster {
        let mut lab = TestCluster::empty();
        let voters: Vec<String> =
            (101..101 + controllers).map(|id| format!("{id}@controller-{id}:9093")).collect();
        for id in 101..101 + controllers {
            let listeners = format!("CONTROLLER://controller-{id}:9093");
            lab.add(&format!("controller-{id}"), id, "controller", &listeners, &voters.join(","), extra);
        }
        for id in 1..=brokers {
            let listeners = format!("PLAINTEXT://broker-{id}:9092");
            lab.add(&format!("broker-{id}"), id, "broker", &listeners, &voters.join(","), extra);
        }
        lab
    }

    /// Nodes 1..=count with both roles.
    pub fn combined(count: i32, extra: &[(&str, &str)]) -> TestCluster {
        let mut lab = TestCluster::empty();
        let voters: Vec<String> = (1..=count).map(|id| format!("{id}@broker-{id}:9093")).collect();
        for id in 1..=count {
            let listeners = format!("PLAINTEXT://broker-{id}:9092,CONTROLLER://broker-{id}:9093");
            lab.add(&format!("broker-{id}"), id, "broker,controller", &listeners, &voters.join(","), extra);
        }
        lab
    }

    /// Like [`TestCluster::new`], but with a dynamic quorum (KIP-853): nodes know only the bootstrap servers.
    pub fn dynamic(brokers: i32, controllers: i32) -> TestCluster {
        TestCluster::growing(brokers, controllers, 0)
    }

    /// Like [`TestCluster::dynamic`], with `more` additional controllers that are not voters.
    pub fn growing(brokers: i32, controllers: i32, more: i32) -> TestCluster {
        let mut lab = TestCluster::empty();
        let ids: Vec<i32> = (101..101 + controllers).collect();
        let voter = |id: &i32| VoterNode {
            key: ReplicaKey::new(*id, Uuid([*id as u8; 16])),
            listeners: vec![("CONTROLLER".into(), Endpoint::new(format!("controller-{id}"), 9093))],
            supported_kraft_versions: (0, 1),
        };
        lab.voters = Some(VoterSet::new(ids.iter().map(voter).collect()));
        let servers: Vec<String> = ids.iter().map(|id| format!("controller-{id}:9093")).collect();
        let servers = servers.join(",");
        let extra = [("controller.quorum.bootstrap.servers", &*servers)];
        for id in ids.iter().copied().chain(101 + controllers..101 + controllers + more) {
            let listeners = format!("CONTROLLER://controller-{id}:9093");
            lab.add(&format!("controller-{id}"), id, "controller", &listeners, "", &extra);
        }
        for id in 1..=brokers {
            let listeners = format!("PLAINTEXT://broker-{id}:9092");
            lab.add(&format!("broker-{id}"), id, "broker", &listeners, "", &extra);
        }
        lab
    }

    fn empty() -> TestCluster {
        TestCluster {
            voters: None,
            now: 1_000_000_000,
            sequence: 0,
            heap: BinaryHeap::new(),
            actions: SortedMap::new(),
            hosts: SortedMap::new(),
            links: SortedMap::new(),
            paused: SortedMap::new(),
            steps_at_instant: 0,
            cut: SortedSet::new(),
            client_conns: 0,
            responses: SortedMap::new(),
            closed: SortedSet::new(),
            events: Vec::new(),
            halts: Vec::new(),
            stopped: Vec::new(),
            digest: 0xcbf2_9ce4_8422_2325,
            frames: 0,
            scheduled_kill: None,
        }
    }

    fn add(
        &mut self,
        name: &str,
        id: i32,
        roles: &str,
        listeners: &str,
        voters: &str,
        extra: &[(&str, &str)],
    ) {
        let dir = format!("data/{name}");
        let id_text = id.to_string();
        let mut given = vec![
            ("process.roles", roles),
            ("node.id", &id_text),
            ("listeners", listeners),
            ("controller.listener.names", "CONTROLLER"),
            ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"),
            ("controller.quorum.voters", voters),
            ("log.dirs", &dir),
            ("auto.create.topics.enable", "false"),
        ];
        given.extend_from_slice(extra);
        let given = given.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect();
        let config = NodeConfig::parse(&given).unwrap();
        let mut disk = MemDisk::new();
        let voters = self.voters.clone().filter(|voters| voters.node(id).is_some());
        let cluster = NewCluster { id: "4L6g3nShT-eMCtK--X86sw".into(), voters };
        Node::format(&config, &cluster, [id as u8; 32], self.time(), &codecs::StdCodecs, &mut disk).unwrap();
        disk.take_synced();
        let mut out = Outputs::new(0);
        out.events_wanted = true;
        self.hosts.insert(name.into(), Host { config, disk, node: None, out, incarnation: 0, armed: None });
    }

    pub fn time(&self) -> Now {
        Now { mono: Instant(self.now), wall_ms: EPOCH_MS + (self.now / 1_000_000) as i64 }
    }

    /// Returns the elapsed time in milliseconds.
    pub fn ms(&self) -> u64 {
        self.now / 1_000_000 - 1_000
    }

    /// Schedules a node to be killed after `after_us` microseconds.
    pub fn schedule_kill(&mut self, name: &str, after_us: u64) {
        self.scheduled_kill = Some((self.now + after_us * 1_000, name.into()));
    }

    /// Cancels the scheduled kill.
    pub fn cancel_kill(&mut self) {
        self.scheduled_kill = None;
    }

    fn schedule(&mut self, after: Nanos, action: Action) {
        self.sequence += 1;
        self.heap.push(Reverse((self.now + after.0, self.sequence)));
        self.actions.insert(self.sequence, action);
    }

    // --- faults and control

    /// Starts every node.
    pub fn start_all(&mut self) {
        for name in self.hosts.keys().cloned().collect::<Vec<_>>() {
            self.start(&name);
        }
    }

    /// Starts a process.
    pub fn start(&mut self, name: &str) {
        let now = self.time();
        let host = self.hosts.get_mut(name).unwrap();
        assert!(host.node.is_none(), "{name} is already running");
        host.incarnation += 1;
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&host.incarnation.to_le_bytes());
        seed[8..12].copy_from_slice(&host.config.node_id.to_le_bytes());
        let node = Node::open(host.config.clone(), seed, now, Arc::new(codecs::StdCodecs), &mut host.disk);
        host.node = Some(node.unwrap_or_else(|e| panic!("{name}: {e}")));
        host.armed = None;
        self.execute_outputs(name);
    }

    /// kill -9.
    pub fn kill(&mut self, name: &str) {
        self.on_exit(name, ConnError::Reset);
        self.hosts.get_mut(name).unwrap().disk.crash();
    }

    /// Simulates a power failure, which loses unsynced data.
    pub fn power_off(&mut self, name: &str) {
        self.on_exit(name, ConnError::TimedOut);
        self.hosts.get_mut(name).unwrap().disk.power_loss(Unsynced::Lost);
    }

    /// SIGTERM.
    pub fn stop(&mut self, name: &str) {
        self.deliver(name, Input::Shutdown);
    }

    /// Partitions the host from the network in both directions. Its connections stay open.
    pub fn cut(&mut self, name: &str) {
        self.cut.insert(name.into());
    }

    pub fn heal(&mut self, name: &str) {
        self.cut.remove(name);
    }

    /// Breaks the connections of a process that has exited.
    fn on_exit(&mut self, name: &str, reason: ConnError) {
        let host = self.hosts.get_mut(name).unwrap();
        host.node = None;
        host.out.items.clear();
        let ends: Vec<(End, End)> =
            self.links.iter().filter(|(a, _)| a.0 == name).map(|(a, b)| (a.clone(), b.clone())).collect();
        for (mine, node_conn) in ends {
            self.links.remove(&mine);
            self.links.remove(&node_conn);
            self.notify_closed(node_conn, reason);
        }
    }

    fn notify_closed(&mut self, end: End, reason: ConnError) {
        if end.0 == CLIENT {
            self.schedule(LATENCY, Action::ClientClosed(end.1));
        } else {
            let incarnation = self.hosts[&end.0].incarnation;
            self.schedule(LATENCY, Action::Input(end.0, incarnation, Input::Closed { conn: end.1, reason }));
        }
    }

    // --- inspection

    pub fn node(&self, name: &str) -> &Node {
        self.hosts[name].node.as_ref().unwrap_or_else(|| panic!("{name} is down"))
    }

    pub fn disk(&mut self, name: &str) -> &mut MemDisk {
        &mut self.hosts.get_mut(name).unwrap().disk
    }

    pub fn is_up(&self, name: &str) -> bool {
        self.hosts[name].node.is_some()
    }

    /// Returns true if every live process is running.
    pub fn all_running(&self) -> bool {
        self.hosts.values().filter_map(|h| h.node.as_ref()).all(|n| n.state() == NodeState::Running)
    }

    /// The active controller's name.
    pub fn active_controller(&self) -> Option<String> {
        let active =
            |h: &Host| h.node.as_ref().is_some_and(|n| n.controller().is_some_and(|c| c.is_active()));
        self.hosts.iter().find(|(_, h)| active(h)).map(|(name, _)| name.clone())
    }

    /// Returns the time and node of the first matching event since `from` milliseconds.
    pub fn first(&self, from: u64, predicate: impl Fn(&Event) -> bool) -> Option<(u64, &str)> {
        self.events.iter().find(|(ms, _, e)| *ms >= from && predicate(e)).map(|(ms, name, _)| (*ms, &**name))
    }

    pub fn check_invariants(&self) {
        self.hosts.values().filter_map(|h| h.node.as_ref()).for_each(Node::check_invariants);
    }

    // --- time

    /// Runs for `ms` milliseconds.
    pub fn run(&mut self, ms: u64) {
        let until = self.now + ms * 1_000_000;
        while self.step(until) {}
        self.now = until;
    }

    /// Runs until the condition holds. Panics with the last events after `limit` milliseconds.
    pub fn run_until(&mut self, limit: u64, description: &str, condition: impl Fn(&TestCluster) -> bool) {
        let until = self.now + limit * 1_000_000;
        while !condition(self) {
            if !self.step(until) {
                let last: Vec<String> =
                    self.events.iter().rev().take(30).rev().map(|e| format!("{e:?}")).collect();
                panic!(
                    "timed out after {limit} ms waiting for: {description}\n{}\nhalts {:?}",
                    last.join("\n"),
                    self.halts
                );
            }
        }
    }

    /// Executes the next action if it is due before `until`.
    fn step(&mut self, until: u64) -> bool {
        let Some(&Reverse((at, sequence))) = self.heap.peek() else { return false };
        if at > until {
            return false;
        }
        if let Some((schedule_kill, name)) =
            self.scheduled_kill.take_if(|(schedule_kill, _)| *schedule_kill <= at)
        {
            self.now = self.now.max(schedule_kill);
            self.kill(&name);
            return true;
        }
        self.heap.pop();
        self.steps_at_instant = if at > self.now { 0 } else { self.steps_at_instant + 1 };
        self.now = self.now.max(at);
        let action = self.actions.remove(&sequence).unwrap();
        assert!(
            self.steps_at_instant < 20_000,
            "livelock at one instant: {} {}",
            self.ms(),
            describe(&action, self)
        );
        match action {
            Action::Input(name, incarnation, input) => {
                if self.hosts[&name].incarnation == incarnation && self.is_up(&name) {
                    self.input(&name, input);
                }
            }
            Action::Timer(name, incarnation) => self.timer(&name, incarnation, at),
            Action::Connect { from, to, port } => self.connect(from, &to, port),
            Action::ToClient(conn, frame) => self.responses.entry(conn).or_default().push(frame),
            Action::ClientClosed(conn) => {
                self.closed.insert(conn);
            }
        }
        true
    }

    fn input(&mut self, name: &str, input: Input) {
        if let Input::Frame { conn, frame } = &input {
            if self.cut.contains(name) {
                return;
            }
            self.frames += 1;
            if let Some(held) = self.paused.get_mut(&(name.into(), *conn)) {
                held.push(frame.clone());
                return;
            }
        }
        self.deliver(name, input);
    }

    /// Delivers an input to a node immediately.
    pub fn deliver(&mut self, name: &str, input: Input) {
        let now = self.time();
        let host = self.hosts.get_mut(name).unwrap();
        let Some(node) = &mut host.node else { return };
        node.handle(now, input, &mut host.disk, &mut host.out);
        self.execute_outputs(name);
    }

    fn timer(&mut self, name: &str, incarnation: u64, at: u64) {
        let host = self.hosts.get_mut(name).unwrap();
        if host.incarnation != incarnation || host.armed != Some(at) {
            return;
        }
        host.armed = None;
        let due = host.node.as_ref().and_then(Node::deadline);
        match due {
            Some(due) if due.0 <= self.now => self.deliver(name, Input::Timer),
            _ => self.arm(name),
        }
    }

    fn arm(&mut self, name: &str) {
        let host = self.hosts.get_mut(name).unwrap();
        let Some(due) = host.node.as_ref().and_then(Node::deadline) else { return };
        let due = due.0.max(self.now);
        if host.armed.is_none_or(|armed| due < armed) {
            host.armed = Some(due);
            let incarnation = host.incarnation;
            let after = Nanos(due - self.now);
            self.schedule(after, Action::Timer(name.into(), incarnation));
        }
    }

    /// Executes a node's outputs.
    fn execute_outputs(&mut self, name: &str) {
        let host = self.hosts.get_mut(name).unwrap();
        let incarnation = host.incarnation;
        let items = core::mem::take(&mut host.out.items);
        let synced = host.disk.take_synced();
        for item in items {
            self.hash(name, &item);
            self.output(name, incarnation, item);
        }
        for (ticket, result) in synced {
            self.schedule(SYNC, Action::Input(name.into(), incarnation, Input::Synced { ticket, result }));
        }
        self.arm(name);
    }

    fn hash(&mut self, name: &str, item: &Output) {
        let text = match item {
            Output::Send { conn, frame } => format!("{name} {} {conn:?} {:?}", self.now, frame.to_bytes()),
            other => format!("{name} {} {other:?}", self.now),
        };
        for b in text.bytes() {
            self.digest = (self.digest ^ u64::from(b)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    fn output(&mut self, name: &str, incarnation: u64, item: Output) {
        let end = |conn: ConnId| -> End { (name.to_string(), conn) };
        match item {
            Output::Connect { conn, to } => {
                self.schedule(
                    LATENCY,
                    Action::Connect { from: end(conn), to: to.host.to_string(), port: to.port },
                );
            }
            Output::Send { conn, frame } => {
                let Some((to, peer)) = self.links.get(&end(conn)).cloned() else { return };
                if self.cut.contains(name) {
                    return;
                }
                let frame = frame.slice(4, frame.len() - 4);
                if to == CLIENT {
                    self.schedule(LATENCY, Action::ToClient(peer, frame));
                } else {
                    let incarnation = self.hosts[&to].incarnation;
                    self.schedule(
                        LATENCY,
                        Action::Input(to, incarnation, Input::Frame { conn: peer, frame }),
                    );
                }
            }
            Output::Pause { conn } => {
                self.paused.entry(end(conn)).or_default();
            }
            Output::Resume { conn } => {
                for frame in self.paused.remove(&end(conn)).unwrap_or_default() {
                    self.schedule(
                        Nanos::ZERO,
                        Action::Input(name.into(), incarnation, Input::Frame { conn, frame }),
                    );
                }
            }
            Output::Close { conn, .. } => {
                if let Some(peer) = self.links.remove(&end(conn)) {
                    self.links.remove(&peer);
                    self.notify_closed(peer, ConnError::Closed);
                }
            }
            Output::Event(event) => self.events.push((self.ms(), name.into(), event)),
            Output::Halt { reason } => {
                self.halts.push((name.into(), reason));
                self.on_exit(name, ConnError::Reset);
            }
            Output::Stopped => {
                self.stopped.push(name.into());
                self.on_exit(name, ConnError::Closed);
            }
        }
    }

    fn connect(&mut self, from: End, to: &str, port: u16) {
        if self.cut.contains(to) || self.cut.contains(&from.0) {
            return; // the connection attempt is dropped
        }
        let listener =
            self.hosts.get(to).and_then(|h| h.node.as_ref()).and_then(|node| {
                node.listeners().find(|(_, l)| l.endpoint.port == port).map(|(kind, _)| kind)
            });
        let incarnation = self.hosts.get(&from.0).map_or(0, |h| h.incarnation);
        let Some(listener) = listener else {
            let reason = ConnError::Refused;
            let input = Input::ConnectFailed { conn: from.1, reason };
            self.schedule(LATENCY, Action::Input(from.0, incarnation, input));
            return;
        };
        let conn = self.accept(to, listener, None);
        self.links.insert((to.into(), conn), from.clone());
        self.links.insert(from.clone(), (to.into(), conn));
        self.schedule(LATENCY, Action::Input(from.0, incarnation, Input::Connected { conn: from.1 }));
    }

    fn accept(&mut self, to: &str, listener: Listener, principal: Option<crate::Principal>) -> ConnId {
        let conn = self.hosts.get_mut(to).unwrap().out.next_conn();
        self.deliver(to, Input::Accepted { conn, listener, peer: "10.0.0.7".into(), principal });
        conn
    }

    // --- client

    /// Connects to a listener of a node.
    pub fn dial(&mut self, to: &str, listener: Listener) -> Client {
        self.dial_as(to, listener, None)
    }

    /// Connects with the principal that a driver would take from a certificate.
    pub fn dial_as(&mut self, to: &str, listener: Listener, principal: Option<crate::Principal>) -> Client {
        self.client_conns += 1;
        let mine = ConnId(self.client_conns);
        let node_conn = self.accept(to, listener, principal);
        self.links.insert((to.into(), node_conn), (CLIENT.into(), mine));
        self.links.insert((CLIENT.into(), mine), (to.into(), node_conn));
        Client { conn: mine, to: to.into(), node_conn, next_id: 0 }
    }

    /// Sends a request and does not wait.
    pub fn send<'a, R: Request<'a>>(&mut self, client: &mut Client, version: i16, request: &R) -> i32 {
        let id = client.next_id;
        client.next_id += 1;
        let frame = encode_request(version, id, Some("test"), request).unwrap();
        self.send_raw(client, frame.slice(4, frame.len() - 4));
        id
    }

    /// Sends arbitrary bytes as a frame.
    pub fn send_raw(&mut self, client: &Client, frame: Rope) {
        let incarnation = self.hosts[&client.to].incarnation;
        let input = Input::Frame { conn: client.node_conn, frame };
        self.schedule(LATENCY, Action::Input(client.to.clone(), incarnation, input));
    }

    /// Waits up to `limit` milliseconds for the next response on a connection.
    pub fn next_response(&mut self, client: &Client, limit: u64) -> Option<Rope> {
        let until = self.now + limit * 1_000_000;
        loop {
            if let Some(responses) = self.responses.get_mut(&client.conn)
                && !responses.is_empty()
            {
                return Some(responses.remove(0));
            }
            if self.closed.contains(&client.conn) || !self.step(until) {
                return None;
            }
        }
    }

    /// Returns true if the node closed the connection.
    pub fn is_closed(&self, client: &Client) -> bool {
        self.closed.contains(&client.conn)
    }

    /// Sends a request, waits for the response and inspects it.
    pub fn call<'a, R: Request<'a>, T>(
        &mut self,
        client: &mut Client,
        version: i16,
        request: &R,
        inspect: impl FnOnce(R::Response<'_>) -> T,
    ) -> T {
        let id = self.send(client, version, request);
        let frame =
            self.next_response(client, 60_000).unwrap_or_else(|| panic!("{} got no response", R::NAME));
        let mut reader = Reader::new(&frame);
        let header = ResponseHeader::decode(&mut reader, R::KEY, version).unwrap();
        assert_eq!(header.correlation_id, id);
        let body = R::Response::decode(&mut reader, version).unwrap();
        reader.finish().unwrap();
        inspect(body)
    }
}

/// Describes an action, including the cause of a timer, for a livelock report.
fn describe(action: &Action, lab: &TestCluster) -> String {
    match action {
        Action::Input(name, _, input) => format!("{name} {input:?}"),
        Action::Timer(name, _) => {
            let due = lab.hosts[name].node.as_ref().and_then(Node::deadline);
            let raft = lab.node(name).raft();
            format!("{name} timer {due:?}, {:?} in epoch {}", raft.role(), raft.epoch())
        }
        Action::Connect { from, to, port } => format!("{from:?} connects to {to}:{port}"),
        Action::ToClient(..) | Action::ClientClosed(_) => "the client".into(),
    }
}

/// A client's connection.
pub struct Client {
    conn: ConnId,
    to: String,
    node_conn: ConnId,
    next_id: i32,
}

impl Client {
    /// Returns the connection's id on the node's side.
    pub fn conn_at_node(&self) -> ConnId {
        self.node_conn
    }
}
