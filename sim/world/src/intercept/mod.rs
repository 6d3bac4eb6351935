//! Faults on single requests: a proxy between clients and brokers, as a state machine without IO.
//!
//! The simulated world and the proxy in front of real nodes drive the same [`Interceptor`]:
//!
//! 1. Report each connection from a client to a broker with [`Input::Opened`], and pass in all of its frames. Without
//!    rules they come out unchanged and at once.
//! 2. Apply the outputs in order. Close a side of a connection only when an output says so, because a held request
//!    outlives its client.
//! 3. Pass [`Input::Timer`] at the [`deadline`](Interceptor::deadline).
//!
//! As on TCP, requests and responses of one connection keep their order: whatever follows a held frame waits for it, and
//! nothing follows a dropped one.
//!
//! The simulated world also reports the connections between nodes, with [`Input::NodeOpened`], those between programs,
//! with [`Input::StreamOpened`], and the writes of programs, with [`Input::Wrote`].

mod census;
mod connection;
mod effect;
mod error_response;
mod nodes;
mod possible;
mod request;
mod rule;
mod sqlstate;
mod stream;
#[cfg(test)]
mod tests;
mod writes;

use wire::Rope;
use wire::messages::MetadataResponse;
use wire::sorted::SortedMap;

use crate::{ProcId, SimTime};
pub use census::{CallKind, Calls, Census};
use connection::Connection;
pub use error_response::{all_errors, can_fail};
pub use nodes::{NODE_APIS, NodeRole, Obstruction};
pub use possible::{Impossible, can_return};
use request::Topics;
pub use request::{client_apis, names_group, names_topic};
use rule::Rules;
pub use rule::{Action, Api, Filter, Hit, ProcessFault, Receiver, Rule, RuleId, Stage, Victim};
pub use sqlstate::SqlState;
use stream::Stream;
pub(crate) use writes::NextWrite;

/// The size of the frames behind a held one at which the client is disconnected, in bytes. TCP would block the sender
/// instead, until its request timeout.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// Identifies a connection. The driver chooses it, and never reuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnKey(pub u64);

/// An input of the [`Interceptor`]. Frames have no size prefix. Inputs for an unknown connection are ignored.
#[derive(Clone, Debug)]
pub enum Input {
    Control(Control),
    /// The process `client` has connected to the node with the id `broker`.
    Opened {
        conn: ConnKey,
        client: ProcId,
        broker: i32,
    },
    /// The node `client` has a connection to the node `server`, which other inputs and outputs call the broker. The
    /// connection may have had frames already.
    NodeOpened {
        conn: ConnKey,
        client: ProcId,
        server: ProcId,
    },
    /// The program `client` has connected to the program `server`, which other inputs and outputs call the broker. A
    /// frame is any bytes, or none for a half-close. The last output is always [`Output::CloseBroker`].
    StreamOpened {
        conn: ConnKey,
        client: ProcId,
        server: ProcId,
    },
    Request {
        conn: ConnKey,
        frame: Rope,
    },
    Response {
        conn: ConnKey,
        frame: Rope,
    },
    ClientClosed {
        conn: ConnKey,
    },
    BrokerClosed {
        conn: ConnKey,
    },
    /// The program `client` has made `count` writes of one of [`Api::WRITES`]. A write on which a rule acts comes alone,
    /// while the program is stopped at it.
    Wrote {
        client: ProcId,
        api: Api,
        count: u64,
    },
    Timer,
}

/// A change of the rules.
#[derive(Clone, Debug, PartialEq)]
pub enum Control {
    Add(Box<Rule>),
    /// Ends a rule: delivers what it holds, closes the connections that it silenced, and resumes what it paused.
    /// An [`Action::Hang`] outlasts its rule.
    End(RuleId),
    EndAll,
}

/// An effect that the driver must apply. Frames have no size prefix.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    ToBroker {
        conn: ConnKey,
        frame: Rope,
    },
    ToClient {
        conn: ConnKey,
        frame: Rope,
    },
    /// Closes the broker's side, after the frames that were sent to it.
    CloseBroker {
        conn: ConnKey,
    },
    /// Closes the client's side, after the frames that were sent to it.
    CloseClient {
        conn: ConnKey,
    },
    /// Has no effect on a process that is not in a state for it.
    Signal {
        proc: ProcId,
        signal: Signal,
    },
    Hit(Hit),
    ObstructionEnded(Obstruction),
    /// A rule has let a request pass, because Kafka cannot give it the rule's error. Comes once for each rule.
    NotInjected {
        rule: RuleId,
        client: ProcId,
        reason: Impossible,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Resume,
}

/// The rules, and the state of all connections.
#[derive(Clone, Debug, Default)]
pub struct Interceptor {
    connections: SortedMap<ConnKey, Connection>,
    streams: SortedMap<ConnKey, Stream>,
    shared: Shared,
}

/// The state that belongs to no single connection.
#[derive(Clone, Debug, Default)]
struct Shared {
    rules: Rules,
    topics: Topics,
    /// The times at which a delay ends, unordered. One may remain after its frame is gone.
    wakeups: Vec<SimTime>,
    pauses: Vec<Pause>,
    obstructions: Vec<Obstruction>,
    /// The rules that have had their [`Output::NotInjected`].
    not_injected: Vec<RuleId>,
    /// Whether connections may have had frames that did not pass.
    has_missed_frames: bool,
    census: Option<Census>,
}

/// A process that a rule has paused.
#[derive(Clone, Copy, Debug)]
struct Pause {
    rule: RuleId,
    proc: ProcId,
    until: SimTime,
}

/// Selects the holds, delays and pauses that are over.
#[derive(Clone, Copy, Debug)]
enum Expiry {
    DueAt(SimTime),
    Rule(RuleId),
    All,
}

impl Expiry {
    fn selects(self, rule: RuleId, until: Option<SimTime>) -> bool {
        match self {
            Expiry::DueAt(now) => until.is_some_and(|until| until <= now),
            Expiry::Rule(ended) => rule == ended,
            Expiry::All => true,
        }
    }
}

/// The context in which a connection handles one input.
struct Context<'a> {
    now: SimTime,
    shared: &'a mut Shared,
    out: &'a mut Vec<Output>,
}

impl Interceptor {
    /// Sets the process that has accepted an open connection, for [`Filter::receivers`].
    pub(crate) fn set_broker_process(&mut self, conn: ConnKey, process: ProcId) {
        if let Some(connection) = self.connections.get_mut(&conn) {
            connection.broker_process = Some(process);
        }
    }

    /// Starts to record the calls of all clients.
    pub(crate) fn start_census(&mut self) {
        self.shared.census = Some(Census::default());
    }

    pub(crate) fn census(&self) -> Option<&Census> {
        self.shared.census.as_ref()
    }

    /// Handles one input, and appends its effects to `out`.
    pub fn handle(&mut self, now: SimTime, input: Input, out: &mut Vec<Output>) {
        match input {
            Input::Control(Control::Add(rule)) => self.shared.rules.add(*rule),
            Input::Control(Control::End(rule)) => self.expire(now, Expiry::Rule(rule), out),
            Input::Control(Control::EndAll) => self.expire(now, Expiry::All, out),
            Input::Timer => self.expire(now, Expiry::DueAt(now), out),
            Input::Wrote { client, api, count } => {
                Context { now, shared: &mut self.shared, out }.on_writes(client, api, count);
            }
            Input::Opened { conn, client, broker } => self.open(conn, client, Receiver::Broker(broker)),
            Input::NodeOpened { conn, client, server } => self.open(conn, client, Receiver::Node(server)),
            Input::StreamOpened { conn, client, server } => {
                let previous = self.streams.insert(conn, Stream::new(conn, client, server));
                assert!(previous.is_none(), "the driver reused {conn:?}");
            }
            // A key is in at most one of the two tables.
            Input::Request { conn, frame } => {
                self.update_stream(now, conn, out, |stream| stream.on_request(&frame));
                self.update(now, conn, out, |c, cx| c.on_request(frame, cx));
            }
            Input::Response { conn, frame } => {
                self.update_stream(now, conn, out, |stream| stream.on_response(&frame));
                self.update(now, conn, out, |c, cx| c.on_response(frame, cx));
            }
            Input::ClientClosed { conn } => {
                self.update_stream(now, conn, out, Stream::on_client_closed);
                self.update(now, conn, out, Connection::on_client_closed);
            }
            Input::BrokerClosed { conn } => {
                self.update_stream(now, conn, out, Stream::on_server_closed);
                self.update(now, conn, out, Connection::on_broker_closed);
            }
        }
    }

    /// Returns the time at which the next delay or pause ends.
    pub fn deadline(&self) -> Option<SimTime> {
        let pauses = self.shared.pauses.iter().map(|pause| pause.until);
        self.shared.wakeups.iter().copied().chain(pauses).min()
    }

    /// Prepares for connections whose earlier frames did not pass. `metadata` is what their clients may know already.
    ///
    /// The partitions of such a connection's fetch session are unknown. If a rule needs them, the client is told that
    /// its session was evicted, and so sends them again.
    pub fn catch_up(&mut self, metadata: &MetadataResponse<'_>) {
        self.shared.has_missed_frames = true;
        self.shared.topics.learn_for_all(metadata);
    }

    /// Returns true if all frames of Kafka pass unchanged and at once until a rule is added.
    pub fn is_idle(&self) -> bool {
        !self.shared.rules.any_active(|_| true) && self.connections.values().all(Connection::is_unaffected)
    }

    fn open(&mut self, conn: ConnKey, client: ProcId, receiver: Receiver) {
        let previous = self.connections.insert(conn, Connection::new(conn, client, receiver));
        assert!(previous.is_none(), "the driver reused {conn:?}");
    }

    fn update(
        &mut self,
        now: SimTime,
        conn: ConnKey,
        out: &mut Vec<Output>,
        change: impl FnOnce(&mut Connection, &mut Context<'_>),
    ) {
        let Some(connection) = self.connections.get_mut(&conn) else { return };
        let mut cx = Context { now, shared: &mut self.shared, out };
        change(connection, &mut cx);
        if !connection.advance(&mut cx) {
            self.connections.remove(&conn);
        }
    }

    fn update_stream(
        &mut self,
        now: SimTime,
        conn: ConnKey,
        out: &mut Vec<Output>,
        change: impl FnOnce(&mut Stream),
    ) {
        let Some(stream) = self.streams.get_mut(&conn) else { return };
        change(stream);
        if !stream.advance(&mut Context { now, shared: &mut self.shared, out }) {
            self.streams.remove(&conn);
        }
    }

    fn expire(&mut self, now: SimTime, expiry: Expiry, out: &mut Vec<Output>) {
        let shared = &mut self.shared;
        shared.rules.remove(|rule| expiry.selects(rule, None));
        shared.not_injected.retain(|rule| !expiry.selects(*rule, None));
        shared.wakeups.retain(|at| *at > now && !matches!(expiry, Expiry::All));
        let over = shared.pauses.extract_if(.., |pause| expiry.selects(pause.rule, Some(pause.until)));
        out.extend(over.map(|pause| Output::Signal { proc: pause.proc, signal: Signal::Resume }));
        let mut cx = Context { now, shared, out };
        cx.end_obstructions(|it| expiry.selects(it.rule, None));
        self.connections.retain(|_, connection| {
            // The wakeups up to `now` are gone, whatever the reason for this call.
            connection.expire(Expiry::DueAt(now), &mut cx);
            connection.expire(expiry, &mut cx);
            connection.advance(&mut cx)
        });
        self.streams.retain(|_, stream| {
            stream.expire(Expiry::DueAt(now));
            stream.expire(expiry);
            stream.advance(&mut cx)
        });
    }
}
