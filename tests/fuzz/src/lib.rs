//! A single-node cluster on an in-memory disk, with untrusted clients. Its behaviour depends only on what
//! they send.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

use std::collections::VecDeque;
use std::sync::Arc;

use broker_core::config::NodeConfig;
use broker_core::io::{Input, Listener, Output, Outputs};
use broker_core::node::{NewCluster, Node, NodeState};
use broker_core::testing::MemDisk;
use codecs::StdCodecs;
use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Nanos, Now};
use wire::security::scram::Credential;
use wire::sorted::{SortedMap, SortedSet};

/// More inputs than this at one instant indicate a livelock.
const MAX_INPUTS_PER_INSTANT: u32 = 10_000;

/// The node and its pending inputs.
#[derive(Clone)]
pub struct FuzzNode {
    node: Node,
    disk: MemDisk,
    now: Now,
    out: Outputs,
    inputs: VecDeque<Input>,
    /// The node's connections to itself.
    other_end: SortedMap<ConnId, ConnId>,
    clients: SortedSet<ConnId>,
    /// The last frame sent to a client.
    pub response: Option<Rope>,
}

impl FuzzNode {
    /// Starts a node and runs it until it is ready.
    pub fn start() -> FuzzNode {
        FuzzNode::start_with(&[], Vec::new())
    }

    /// Like [`FuzzNode::start`], with changed settings and SCRAM users.
    pub fn start_with(changes: &[(&str, &str)], users: Vec<Credential>) -> FuzzNode {
        let settings = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("log.dirs", "data"),
            ("listeners", "PLAINTEXT://node-1:9092,CONTROLLER://node-1:9093"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.voters", "1@node-1:9093"),
            ("offsets.topic.replication.factor", "1"),
            ("offsets.topic.num.partitions", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.num.partitions", "1"),
        ];
        let mut given = SortedMap::new();
        for (name, value) in settings.iter().chain(changes) {
            given.insert(name.to_string(), value.to_string());
        }
        let mut config = NodeConfig::parse(&given).expect("the settings are valid");
        config.security.initial_users = users;
        let cluster = NewCluster { id: "4L6g3nShT-eMCtK--X86sw".into(), voters: None };
        let (now, mut disk) = (Now::default(), MemDisk::new());
        Node::format(&config, &cluster, [1; 32], now, &StdCodecs, &mut disk).expect("the disk is new");
        disk.take_synced();
        let node = Node::open(config, [2; 32], now, Arc::new(StdCodecs), &mut disk)
            .expect("the disk was formatted above");
        let mut fixture = FuzzNode {
            node,
            disk,
            now,
            out: Outputs::new(0),
            inputs: VecDeque::new(),
            other_end: SortedMap::new(),
            clients: SortedSet::new(),
            response: None,
        };
        while fixture.node.state() != NodeState::Running {
            fixture.run(Nanos::from_millis(10));
        }
        fixture
    }

    /// Connects a client.
    pub fn connect(&mut self, listener: Listener) -> ConnId {
        let conn = self.out.next_conn();
        self.clients.insert(conn);
        self.inputs.push_back(Input::Accepted { conn, listener, peer: "127.0.0.1".into(), principal: None });
        conn
    }

    /// Returns true unless the node has closed a client's connection.
    pub fn is_connected(&self, conn: ConnId) -> bool {
        self.clients.contains(&conn)
    }

    /// Delivers a frame from a client, unless the node has closed the connection.
    pub fn deliver(&mut self, conn: ConnId, frame: Rope) {
        if self.clients.contains(&conn) {
            self.inputs.push_back(Input::Frame { conn, frame });
        }
    }

    /// Processes all events that are due within `time`.
    pub fn run(&mut self, time: Nanos) {
        let end = self.now.mono + time;
        let mut inputs_at_instant = 0;
        loop {
            let synced = self.disk.take_synced().into_iter();
            self.inputs.extend(synced.map(|(ticket, result)| Input::Synced { ticket, result }));
            let input = match self.inputs.pop_front() {
                Some(input) => input,
                None => match self.node.deadline() {
                    Some(due) if due <= end => {
                        inputs_at_instant = if due > self.now.mono { 0 } else { inputs_at_instant };
                        self.wait_until(due.max(self.now.mono));
                        Input::Timer
                    }
                    _ => break,
                },
            };
            inputs_at_instant += 1;
            assert!(inputs_at_instant < MAX_INPUTS_PER_INSTANT, "livelock at one instant: {input:?}");
            self.node.handle(self.now, input, &mut self.disk, &mut self.out);
            for output in std::mem::take(&mut self.out.items) {
                self.on_output(output);
            }
        }
        self.wait_until(end);
    }

    fn wait_until(&mut self, at: wire::sans_io::Instant) {
        self.now.mono = at;
        self.now.wall_ms = 1_795_209_600_000 + (at.0 / 1_000_000) as i64;
    }

    fn on_output(&mut self, output: Output) {
        match output {
            Output::Connect { conn, to } => {
                let other = self.out.next_conn();
                self.other_end.extend([(conn, other), (other, conn)]);
                let listener = if to.port == 9093 { Listener::Controller } else { Listener::Broker };
                self.inputs.push_back(Input::Accepted {
                    conn: other,
                    listener,
                    peer: "127.0.0.1".into(),
                    principal: None,
                });
                self.inputs.push_back(Input::Connected { conn });
            }
            Output::Send { conn, frame } if self.clients.contains(&conn) => self.response = Some(frame),
            Output::Send { conn, frame } => {
                let frame = frame.slice(4, frame.len() - 4);
                self.inputs.push_back(Input::Frame { conn: self.other_end[&conn], frame });
            }
            Output::Close { conn, .. } if self.clients.remove(&conn) => {}
            Output::Close { conn, .. } => {
                self.inputs
                    .push_back(Input::Closed { conn: self.other_end[&conn], reason: ConnError::Closed });
            }
            Output::Halt { reason } => panic!("a client has halted the node: {reason}"),
            Output::Event(_) | Output::Pause { .. } | Output::Resume { .. } | Output::Stopped => {}
        }
    }
}
