//! Connections to brokers, requests over them, and the refresh of metadata (`NetworkClient.java`).
//!
//! One connection per broker, made when it is first needed. A connection begins with ApiVersions at version 4, or
//! what the broker says it has; each request then takes the latest version that both sides know. A request that is
//! not answered within its time-out closes the connection, as Java's client does, and everything that is in flight
//! on it comes back as timed out. A broker that cannot be reached is left alone for `reconnect.backoff.ms` to
//! `reconnect.backoff.max.ms`, and a connection that is not made within `socket.connection.setup.timeout.ms` is
//! given up.
//!
//! A broker that answers with a time to wait is sent nothing until that is over (KIP-219).
//!
//! What an owner sends carries a call of type `C`, which comes back exactly once in [`NetworkClient::next_done`].
//! After each input the owner takes these, sends what it now can, and stores [`NetworkClient::next_deadline`].

mod connections;
mod node;
mod refresh;
#[cfg(test)]
mod tests;
mod throttle;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::EncodeError;
use wire::drive::{Endpoint, Instant, Nanos};
use wire::frame::{decode_response, encode_request};
use wire::{ApiKey, DecodeError, Request, Rope, VersionRange};

use crate::Rng;
use crate::backoff::Backoff;
use crate::io::{Input, Output, Outputs};
use crate::metadata::{Metadata, MetadataSettings};
pub use node::Features;
use node::{InFlight, Kind, Node};

/// What a client says that finds none of its bootstrap servers by name.
pub const NO_BOOTSTRAP: &str = "No resolvable bootstrap urls given in bootstrap.servers";

/// How connections are made and kept.
#[derive(Clone, Debug)]
pub struct NetSettings {
    /// `client.id`.
    pub client_id: Arc<str>,
    /// `request.timeout.ms`.
    pub request_timeout: Nanos,
    /// `reconnect.backoff.ms`, `reconnect.backoff.max.ms`.
    pub reconnect_backoff: Backoff,
    /// `socket.connection.setup.timeout.ms`, `socket.connection.setup.timeout.max.ms`.
    pub setup_timeout: Backoff,
    /// `connections.max.idle.ms`.
    pub max_idle: Nanos,
    /// Requests in flight on one connection.
    pub max_in_flight: usize,
    /// `metadata.recovery.strategy` is `rebootstrap`.
    pub rebootstrap: bool,
}

/// The kind of nodes that controllers are, in DescribeCluster.
pub(crate) const CONTROLLERS: i8 = 2;

/// How a request ended.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// The frame of its response, header included.
    Answered(Rope),
    /// No answer is expected, and the request left.
    Sent,
    /// The connection broke, or was never made, after the request was handed over.
    Disconnected,
    /// The connection was closed because some request on it was not answered in time.
    TimedOut,
}

/// A request that ended.
#[derive(Clone, Debug)]
pub struct Done<C> {
    /// What the owner gave with it.
    pub call: C,
    /// The broker.
    pub node: i32,
    /// The API.
    pub key: ApiKey,
    /// The version in which it was sent.
    pub version: i16,
    /// Its correlation id.
    pub correlation: i32,
    /// How it ended.
    pub outcome: Outcome,
}

impl<C> Done<C> {
    /// Decodes the answer, if there is one.
    pub fn decode<'a, R: Request<'a>>(&self, frame: &'a Rope) -> Result<R::Response<'a>, DecodeError> {
        decode_response::<R>(frame, self.version).map(|(_, body)| body)
    }
}

/// Why a node cannot be sent to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotReady {
    /// A connection is being made, is full, or will be tried again when the backoff is over.
    Waits,
    /// There is no such broker in the metadata.
    Unknown,
}

/// Connections, requests in flight, and the metadata cache.
#[derive(Clone, Debug)]
pub struct NetworkClient<C> {
    settings: NetSettings,
    /// The cache. Kept up to date by this client.
    pub metadata: Metadata,
    metadata_version: u64,
    /// A metadata request is due and waits for a broker that it can be sent to.
    metadata_waits: bool,
    nodes: Vec<Node<C>>,
    features: Features,
    /// Whether some node is throttled.
    throttled: bool,
    next_correlation: i32,
    done: VecDeque<Done<C>>,
    rng: Rng,
}

impl<C> NetworkClient<C> {
    /// A client that knows its bootstrap servers.
    pub fn new(
        bootstrap: Vec<Endpoint>,
        settings: NetSettings,
        metadata: MetadataSettings,
        rng: Rng,
    ) -> NetworkClient<C> {
        let metadata = Metadata::new(bootstrap, metadata);
        let mut client = NetworkClient {
            settings,
            metadata_version: metadata.version(),
            metadata,
            metadata_waits: false,
            nodes: Vec::new(),
            features: Features::default(),
            throttled: false,
            next_correlation: 0,
            done: VecDeque::new(),
            rng,
        };
        client.take_nodes();
        client
    }

    /// The client's only randomness, for its owner.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    /// `request.timeout.ms`.
    pub fn request_timeout(&self) -> Nanos {
        self.settings.request_timeout
    }

    /// `client.id`.
    pub fn client_id(&self) -> &Arc<str> {
        &self.settings.client_id
    }

    // --- inputs

    /// Takes what concerns connections; everything else is the owner's.
    pub fn handle(&mut self, now: Instant, input: &Input, out: &mut Outputs) {
        self.take(now, input.clone(), out);
    }

    /// The same for an input that nobody else needs.
    #[inline]
    pub fn take(&mut self, now: Instant, input: Input, out: &mut Outputs) {
        if self.throttled {
            self.end_throttles(now);
        }
        match input {
            Input::Connected { conn } => self.connected(now, conn, out),
            Input::ConnectFailed { conn, why } => self.closed(now, conn, why, out),
            Input::Closed { conn, why } => self.closed(now, conn, why, out),
            Input::Frame { conn, frame } => self.frame(now, conn, frame, out),
            // Mostly it is the owner's time that has come.
            Input::Timer if self.nodes.iter().all(|node| node.is_calm(now, self.settings.max_idle)) => {}
            Input::Timer => self.time_out(now, out),
            Input::Start | Input::Stop | Input::Stdin { .. } | Input::StdinClosed => {}
        }
    }

    /// The next request that ended.
    #[inline]
    pub fn next_done(&mut self) -> Option<Done<C>> {
        self.done.pop_front()
    }

    /// When the client wants [`Input::Timer`], its metadata included.
    pub fn next_deadline(&self) -> Option<Instant> {
        let nodes = self.nodes.iter().map(|node| node.deadline(self.settings.max_idle));
        nodes.fold(Instant::NEVER, Instant::min).or_sooner(self.metadata_deadline()).if_ever()
    }

    /// The same for an owner that does not wake up because of a request's time, and only looks at it when it is awake.
    pub fn next_deadline_of_connections(&self) -> Option<Instant> {
        let nodes = self.nodes.iter().map(|node| node.deadline_of_connection(self.settings.max_idle));
        nodes.fold(Instant::NEVER, Instant::min).or_sooner(self.metadata_deadline()).if_ever()
    }

    fn metadata_deadline(&self) -> Option<Instant> {
        // An update that waits for a connection is woken by the connection, or by the end of a node's backoff.
        if self.metadata_waits {
            self.metadata.rebootstrap_at().filter(|_| self.settings.rebootstrap)
        } else {
            self.metadata.next_update()
        }
    }

    // --- sending

    /// Whether a request may be sent to the broker now; begins to connect if it may be tried.
    pub fn ready(&mut self, now: Instant, id: i32, out: &mut Outputs) -> Result<(), NotReady> {
        let max_in_flight = self.settings.max_in_flight;
        let at = self.position(id).ok_or(NotReady::Unknown)?;
        if self.nodes[at].can_send(max_in_flight) {
            return Ok(());
        }
        if self.nodes[at].can_connect(now) {
            self.connect(now, at, out);
        } else {
            self.nodes[at].wanted = true;
        }
        Err(NotReady::Waits)
    }

    /// Whether a request may be sent to the broker now.
    pub fn is_ready(&self, id: i32) -> bool {
        self.position(id).is_some_and(|at| self.nodes[at].can_send(self.settings.max_in_flight))
    }

    /// Whether the broker could not be reached and is left alone for a while.
    pub fn is_unavailable(&self, now: Instant, id: i32) -> bool {
        self.position(id).is_none_or(|at| self.nodes[at].is_blacked_out(now))
    }

    /// The requests in flight to a broker.
    pub fn in_flight(&self, id: i32) -> usize {
        self.position(id).map_or(0, |at| self.nodes[at].in_flight.len())
    }

    /// The requests in flight to all brokers.
    pub fn in_flight_total(&self) -> usize {
        self.nodes.iter().map(|node| node.in_flight.len()).sum()
    }

    /// The latest version, at most `latest`, of an API that both the broker and this crate know.
    #[inline]
    pub fn version(&self, id: i32, key: ApiKey, latest: i16) -> Option<i16> {
        let node = &self.nodes[self.position(id)?];
        let ours = key.info().stable()?;
        let ours = VersionRange { min: ours.min, max: ours.max.min(latest) };
        Some(node.versions.range(key)?.intersect(ours)?.max)
    }

    /// The versions of an API that the broker advertised.
    pub fn broker_versions(&self, id: i32, key: ApiKey) -> Option<VersionRange> {
        self.nodes[self.position(id)?].versions.range(key)
    }

    /// The latest features that any broker told of when it was connected to (`ApiVersions.java`): who keeps its
    /// connections hears of no change.
    pub fn features(&self) -> Features {
        self.features
    }

    /// Sends a request to a broker that is ready. `call` comes back when it ended.
    pub fn send<'r, R: Request<'r>>(
        &mut self,
        now: Instant,
        id: i32,
        request: &R,
        options: SendOptions,
        call: C,
        out: &mut Outputs,
    ) {
        let frame = self.encode(options.version, request, out);
        self.send_with(now, id, R::KEY, options, call, out, |_, _| frame);
    }

    /// The frame of the next request. A text of the user's that fits into none ends the process, as it does in Java.
    fn encode<'r, R: Request<'r>>(&self, version: i16, request: &R, out: &mut Outputs) -> Rope {
        encode_request(version, self.next_correlation, Some(&self.settings.client_id), request)
            .unwrap_or_else(|error| end_unsent(R::KEY, &error, out))
    }

    /// The same for a request that `encode` makes a frame of, size included, with its correlation id and the client's.
    #[allow(clippy::too_many_arguments, reason = "as `send`, with the API that its request would name")]
    pub fn send_with(
        &mut self,
        now: Instant,
        id: i32,
        key: ApiKey,
        options: SendOptions,
        call: C,
        out: &mut Outputs,
        encode: impl FnOnce(i32, &str) -> Rope,
    ) {
        let at = self.position(id).expect("a node that is ready is known");
        assert!(self.nodes[at].can_send(self.settings.max_in_flight), "send to a node that is not ready");
        let version = options.version;
        let correlation = self.transmit_frame(now, at, encode, out);
        if options.answered {
            let deadline = now + options.timeout.unwrap_or(self.settings.request_timeout);
            let kind = Kind::Call(call);
            self.nodes[at].sent(now, InFlight { correlation, key, version, deadline, kind });
        } else {
            let (node, outcome) = (id, Outcome::Sent);
            self.done.push_back(Done { call, node, key, version, correlation, outcome });
        }
    }

    /// Closes the connection to a broker, for example because of an answer that makes no sense. Requests in flight
    /// on it end as disconnected.
    pub fn disconnect(&mut self, now: Instant, id: i32, out: &mut Outputs) {
        if let Some(at) = self.position(id) {
            self.drop_connection(now, at, false, out);
        }
    }

    /// Keeps a connection of its own to a broker, under the id `id`, which is no broker's: where a consumer's group has
    /// its coordinator, commits and heartbeats do not wait behind a Fetch.
    pub fn pin(&mut self, now: Instant, id: i32, endpoint: Endpoint, out: &mut Outputs) {
        match self.nodes.binary_search_by_key(&id, |node| node.id) {
            Ok(at) if self.nodes[at].endpoint == endpoint => {}
            Ok(at) => {
                self.drop_connection(now, at, false, out);
                self.nodes[at].endpoint = endpoint;
            }
            Err(at) => {
                let backoffs = (self.settings.reconnect_backoff, self.settings.setup_timeout);
                let mut node = Node::new(id, endpoint, backoffs, &mut self.rng);
                (node.known, node.pinned) = (false, true);
                self.nodes.insert(at, node);
            }
        }
    }

    /// Closes all connections; nothing comes back any more.
    pub fn close(&mut self, out: &mut Outputs) {
        for node in &mut self.nodes {
            if let Some(conn) = node.conn.take() {
                out.items.push(Output::Close { conn });
            }
        }
        self.nodes.clear();
        self.done.clear();
    }

    /// The broker with the fewest requests in flight, connected ones first; begins to connect if it must.
    /// `None`: none can be sent to now.
    pub fn least_loaded(&mut self, now: Instant, out: &mut Outputs) -> Option<i32> {
        match self.choose(now) {
            Choice::Ready(at) => Some(self.nodes[at].id),
            Choice::Connecting => None,
            Choice::Nothing => {
                self.nodes.iter_mut().for_each(|node| node.wanted |= node.known);
                None
            }
            Choice::Connect(at) => {
                self.connect(now, at, out);
                None
            }
        }
    }

    fn transmit<'r, R: Request<'r>>(
        &mut self,
        now: Instant,
        at: usize,
        request: &R,
        version: i16,
        (deadline, kind): (Instant, Kind<C>),
        out: &mut Outputs,
    ) {
        let frame = self.encode(version, request, out);
        let correlation = self.transmit_frame(now, at, |_, _| frame, out);
        self.nodes[at].sent(now, InFlight { correlation, key: R::KEY, version, deadline, kind });
    }

    fn transmit_frame(
        &mut self,
        now: Instant,
        at: usize,
        encode: impl FnOnce(i32, &str) -> Rope,
        out: &mut Outputs,
    ) -> i32 {
        let correlation = self.correlation();
        let frame = encode(correlation, &self.settings.client_id);
        let node = &mut self.nodes[at];
        node.last_used = now;
        let conn = node.conn.expect("a node that is sent to has a connection");
        out.items.push(Output::Send { conn, frame });
        correlation
    }

    fn correlation(&mut self) -> i32 {
        let correlation = self.next_correlation;
        self.next_correlation = if correlation == i32::MAX { 0 } else { correlation + 1 };
        correlation
    }

    /// Takes over brokers that the owner told to the metadata.
    pub fn sync_nodes(&mut self) {
        if self.metadata_version != self.metadata.version() {
            self.take_nodes();
        }
    }
}

/// How a request is sent.
#[derive(Clone, Copy, Debug)]
pub struct SendOptions {
    /// Its version: one that [`NetworkClient::version`] gave.
    pub version: i16,
    /// Until when the answer must come; `request.timeout.ms` unless given.
    pub timeout: Option<Nanos>,
    /// Whether there will be an answer.
    pub answered: bool,
}

impl SendOptions {
    /// At a version, with an answer within `request.timeout.ms`.
    pub fn at(version: i16) -> SendOptions {
        SendOptions { version, timeout: None, answered: true }
    }
}

enum Choice {
    Ready(usize),
    Connecting,
    Connect(usize),
    Nothing,
}

/// The sooner of two deadlines.
pub(crate) fn sooner(a: Option<Instant>, b: Option<Instant>) -> Option<Instant> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (a, b) => a.or(b),
    }
}

/// Ends the process. The empty frame is never sent: a command drops what comes behind its end.
#[cold]
fn end_unsent(key: ApiKey, error: &EncodeError, out: &mut Outputs) -> Rope {
    let EncodeError::TooLong { len } = error else {
        panic!("a {key} request is built for the version in which it is sent: {error}")
    };
    out.items.push(Output::Stderr(alloc::format!(
        "java.lang.RuntimeException: a field of {key} is too long to be serialized: {len} bytes, expected at most 32767\n"
    )));
    out.items.push(Output::Exit { code: 1 });
    Rope::default()
}
