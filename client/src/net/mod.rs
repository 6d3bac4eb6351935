//! Connections to brokers, requests over them, and metadata refreshes (`NetworkClient.java`).
//!
//! There is one connection per broker, opened on first use. It starts with ApiVersions at version 4, or a
//! lower one that the broker supports; each later request uses the latest version common to both sides. As in
//! Java, a request timeout closes the connection, and all requests in flight on it complete as timed out.
//! Reconnects back off from `reconnect.backoff.ms` to `reconnect.backoff.max.ms`, and a connection attempt is
//! abandoned after `socket.connection.setup.timeout.ms`.
//!
//! With SASL, a session below the requests authenticates each connection first: see [`wire::security::ClientSession`].
//! That login is part of the connection attempt.
//!
//! After a response with a throttle time, nothing is sent to that broker until the time has passed (KIP-219).
//!
//! Each request carries a context of type `C`, which [`NetworkClient::next_completion`] returns exactly once.
//! After each input, the owner takes the completions, sends what it can, and stores
//! [`NetworkClient::next_deadline`].

mod authentication;
mod connections;
mod inspect;
mod node;
mod refresh;
mod sleep;
#[cfg(test)]
mod tests;
mod throttle;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use wire::EncodeError;
use wire::frame::{decode_response, encode_request};
use wire::sans_io::{Endpoint, Instant, Nanos};
use wire::timer::{Timer, TimerSetting};
use wire::{ApiKey, DecodeError, Request, Rope, VersionRange};

use crate::Rng;
use crate::config::NetSettings;
use crate::error::ClientError;
use crate::io::{Input, Output, Outputs};
use crate::metadata::{Metadata, MetadataSettings};
pub use authentication::AuthenticationFailure;
pub use inspect::{ConnectionView, EndedRequest};
pub use node::Features;
use node::{InFlight, Node, RequestKind};

/// Error message of a client that can resolve none of its bootstrap servers.
pub const NO_BOOTSTRAP: &str = "No resolvable bootstrap urls given in bootstrap.servers";

/// Endpoint type of controllers in DescribeCluster.
pub(crate) const CONTROLLER_ENDPOINT_TYPE: i8 = 2;

/// Outcome of a request.
#[derive(Clone, Debug)]
pub enum Outcome {
    /// The response frame, including its header.
    Response(Rope),
    /// The request was sent and expects no response.
    Sent,
    /// The connection was lost or never established after the request was submitted.
    Disconnected,
    /// The connection was closed because one of its requests timed out.
    TimedOut,
}

/// A completed request.
#[derive(Clone, Debug)]
pub struct Completion<C> {
    /// Context that the owner passed to `send`.
    pub call: C,
    /// Id of the broker.
    pub node: i32,
    pub key: ApiKey,
    pub version: i16,
    pub correlation: i32,
    pub outcome: Outcome,
}

impl<C> Completion<C> {
    /// Decodes the response frame at the request's version.
    pub fn decode<'a, R: Request<'a>>(&self, frame: &'a Rope) -> Result<R::Response<'a>, DecodeError> {
        decode_response::<R>(frame, self.version).map(|(_, body)| body)
    }
}

/// Reason why a node cannot take a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotReady {
    /// The connection is being established, is full, or is in its reconnect backoff.
    Pending,
    /// There is no such broker in the metadata.
    Unknown,
}

/// Connections, requests in flight, and the metadata cache.
#[derive(Clone, Debug)]
pub struct NetworkClient<C> {
    settings: NetSettings,
    /// Metadata cache, kept up to date by this client.
    pub metadata: Metadata,
    metadata_version: u64,
    /// True while a due metadata request is waiting for a ready broker.
    metadata_awaits_broker: bool,
    nodes: Vec<Node<C>>,
    /// True if a broker can still be connected to after it has left the metadata.
    keeps_removed_brokers: bool,
    features: Features,
    /// True if any node is throttled.
    throttled: bool,
    /// End of the sleep in which no timeout is noticed; `None` while awake.
    sleeps_until: Option<Instant>,
    next_correlation: i32,
    completions: VecDeque<Completion<C>>,
    rng: Rng,
    /// The last failed authentication that the owner has not taken, until a connection succeeds.
    authentication_failure: Option<Box<AuthenticationFailure>>,
    fatal_metadata_error: Option<Box<ClientError>>,
}

impl<C> NetworkClient<C> {
    /// Creates a client that starts from the given bootstrap servers.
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
            metadata_awaits_broker: false,
            nodes: Vec::new(),
            keeps_removed_brokers: false,
            features: Features::default(),
            throttled: false,
            sleeps_until: None,
            next_correlation: 0,
            completions: VecDeque::new(),
            rng,
            authentication_failure: None,
            fatal_metadata_error: None,
        };
        client.update_nodes();
        client
    }

    /// Keeps the last endpoint of each broker that leaves the metadata, so that [`NetworkClient::ready`] still connects
    /// to it. Such a broker is never chosen for a request that any broker can handle.
    pub fn keep_removed_brokers(&mut self) {
        self.keeps_removed_brokers = true;
    }

    /// Returns the client's random generator, for use by its owner.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    /// `request.timeout.ms`.
    pub fn request_timeout(&self) -> Nanos {
        self.settings.request_timeout
    }

    fn request_timer(&self, now: Instant) -> Timer {
        Timer::starting(now, self.settings.request_timeout, TimerSetting::RequestTimeout)
    }

    /// `client.id`.
    pub fn client_id(&self) -> &Arc<str> {
        &self.settings.client_id
    }

    // --- inputs

    /// Handles connection events and timers; other inputs are left to the owner.
    pub fn handle(&mut self, now: Instant, input: &Input, out: &mut Outputs) {
        self.handle_owned(now, input.clone(), out);
    }

    /// Like [`NetworkClient::handle`], but consumes the input.
    #[inline]
    pub fn handle_owned(&mut self, now: Instant, input: Input, out: &mut Outputs) {
        if self.throttled {
            self.end_throttles(now);
        }
        match input {
            Input::Connected { conn } => self.on_connected(now, conn, out),
            Input::ConnectFailed { conn, reason } => self.on_closed(now, conn, reason, out),
            Input::Closed { conn, reason } => self.on_closed(now, conn, reason, out),
            Input::HandshakeFailed { conn, message } => self.on_handshake_failed(now, conn, message, out),
            Input::Frame { conn, frame } => self.received(now, conn, frame, out),
            Input::Timer if self.rebootstrap_at().is_some_and(|at| at <= now) => {
                self.disconnect_and_rebootstrap(now, out)
            }
            Input::Timer if self.sleeps_until.is_some() => {}
            // Fast path: most timers belong to the owner.
            Input::Timer
                if self.nodes.iter().all(|node| node.has_nothing_due(now, self.settings.max_idle)) => {}
            Input::Timer => self.handle_timeouts(now, now, out),
            Input::Start | Input::Stop | Input::Stdin { .. } | Input::StdinClosed => {}
        }
    }

    /// Takes the next completed request.
    #[inline]
    pub fn next_completion(&mut self) -> Option<Completion<C>> {
        self.completions.pop_front()
    }

    /// Returns the time at which the client needs [`Input::Timer`], including for metadata refreshes.
    pub fn next_deadline(&self) -> Option<Instant> {
        let nodes = self.nodes.iter().map(|node| node.deadline(self.settings.max_idle, self.sleeps_until));
        nodes.fold(Instant::NEVER, Instant::min).or_sooner(self.metadata_deadline()).as_deadline()
    }

    fn metadata_deadline(&self) -> Option<Instant> {
        // An update that waits for a connection is woken by a connection event or the end of a node's
        // backoff.
        let update = self.metadata.next_update().filter(|_| !self.metadata_awaits_broker);
        update.or_else(|| self.rebootstrap_at())
    }

    // --- sending

    /// Succeeds if a request can be sent to the broker now. Otherwise starts connecting if the backoff
    /// allows.
    pub fn ready(&mut self, now: Instant, id: i32, out: &mut Outputs) -> Result<(), NotReady> {
        let max_in_flight = self.settings.max_in_flight;
        let index = self.node_index(id).ok_or(NotReady::Unknown)?;
        if self.nodes[index].can_send(max_in_flight) {
            return Ok(());
        }
        if self.nodes[index].can_connect(now) {
            self.connect(now, index, out);
        } else {
            self.nodes[index].connect_requested = true;
        }
        Err(NotReady::Pending)
    }

    /// Returns true if a request can be sent to the broker now.
    pub fn is_ready(&self, id: i32) -> bool {
        self.node_index(id).is_some_and(|index| self.nodes[index].can_send(self.settings.max_in_flight))
    }

    /// Returns true if the broker is unknown or in its reconnect backoff.
    pub fn is_unavailable(&self, now: Instant, id: i32) -> bool {
        self.node_index(id).is_none_or(|index| self.nodes[index].is_blacked_out(now))
    }

    /// Returns the number of requests in flight to a broker.
    pub fn in_flight(&self, id: i32) -> usize {
        self.node_index(id).map_or(0, |index| self.nodes[index].in_flight.len())
    }

    /// Returns the number of requests in flight to all brokers.
    pub fn in_flight_total(&self) -> usize {
        self.nodes.iter().map(|node| node.in_flight.len()).sum()
    }

    /// Returns the highest version of an API, up to `latest`, that both the broker and this crate support.
    #[inline]
    pub fn version(&self, id: i32, key: ApiKey, latest: i16) -> Option<i16> {
        let node = &self.nodes[self.node_index(id)?];
        let supported = key.info().stable()?;
        let supported = VersionRange { min: supported.min, max: supported.max.min(latest) };
        Some(node.versions.range(key)?.intersect(supported)?.max)
    }

    /// Returns the version range that the broker advertised for an API.
    pub fn broker_versions(&self, id: i32, key: ApiKey) -> Option<VersionRange> {
        self.nodes[self.node_index(id)?].versions.range(key)
    }

    /// Returns the newest features reported during any connection setup (`ApiVersions.java`). A client that
    /// keeps its connections does not see later changes.
    pub fn features(&self) -> Features {
        self.features
    }

    /// Sends a request to a ready broker. `call` is returned with the completion.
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

    /// Encodes the next request. As in Java, a user-supplied string that is too long to encode terminates the
    /// process.
    fn encode<'r, R: Request<'r>>(&self, version: i16, request: &R, out: &mut Outputs) -> Rope {
        encode_request(version, self.next_correlation, Some(&self.settings.client_id), request)
            .unwrap_or_else(|error| exit_on_encode_error(R::KEY, &error, out))
    }

    /// Like [`NetworkClient::send`], but `encode` builds the frame, including its size, from the correlation
    /// id and the client id.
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
        let index = self.node_index(id).expect("a ready node is in the node list");
        assert!(
            self.nodes[index].can_send(self.settings.max_in_flight),
            "requests are sent only to ready nodes"
        );
        let version = options.version;
        let correlation = self.transmit_frame(now, index, encode, out);
        if options.expects_response {
            let timeout = match options.timeout {
                Some((length, setting)) => Timer::starting(now, length, setting),
                None => self.request_timer(now),
            };
            let kind = RequestKind::Call(call);
            self.nodes[index].on_sent(now, InFlight { correlation, key, version, timeout, kind });
        } else {
            let (node, outcome) = (id, Outcome::Sent);
            self.completions.push_back(Completion { call, node, key, version, correlation, outcome });
        }
    }

    /// Returns the contexts of the owner's requests in flight.
    pub fn calls_mut(&mut self) -> impl Iterator<Item = &mut C> {
        let requests = self.nodes.iter_mut().flat_map(|node| &mut node.in_flight);
        requests.filter_map(|request| match &mut request.kind {
            RequestKind::Call(call) => Some(call),
            RequestKind::Versions | RequestKind::Metadata => None,
        })
    }

    /// Closes the connection to a broker, for example after a coordinator has moved. Its requests in flight
    /// complete as disconnected. As in Java, this requests no metadata update, unlike the loss of a connection.
    pub fn disconnect(&mut self, now: Instant, id: i32, out: &mut Outputs) {
        if let Some(index) = self.node_index(id)
            && let Some(conn) = self.nodes[index].conn.take()
        {
            out.items.push(Output::Close { conn });
            self.fail_requests(now, index, false);
        }
    }

    /// Registers a separate connection to a broker under `id`, which is not a broker id. This keeps commits
    /// and heartbeats to a group coordinator from queuing behind a Fetch.
    pub fn pin(&mut self, now: Instant, id: i32, endpoint: Endpoint, out: &mut Outputs) {
        match self.nodes.binary_search_by_key(&id, |node| node.id) {
            Ok(index) if self.nodes[index].endpoint == endpoint => {}
            Ok(index) => {
                self.drop_connection(now, index, false, out);
                self.nodes[index].endpoint = endpoint;
            }
            Err(index) => {
                let backoffs = (self.settings.reconnect_backoff, self.settings.setup_timeout);
                let mut node = Node::new(id, endpoint, backoffs, &mut self.rng);
                (node.known, node.pinned) = (false, true);
                self.nodes.insert(index, node);
            }
        }
    }

    /// Closes all connections and discards pending completions.
    pub fn close(&mut self, out: &mut Outputs) {
        for node in &mut self.nodes {
            if let Some(conn) = node.conn.take() {
                out.items.push(Output::Close { conn });
            }
        }
        self.nodes.clear();
        self.completions.clear();
    }

    /// Returns the ready broker with the fewest requests in flight. If none is ready, starts connecting where
    /// necessary and returns `None`.
    pub fn least_loaded(&mut self, now: Instant, out: &mut Outputs) -> Option<i32> {
        match self.choose_node(now) {
            Choice::Ready(index) => Some(self.nodes[index].id),
            Choice::Connecting => None,
            Choice::Unavailable => {
                self.nodes.iter_mut().for_each(|node| node.connect_requested |= node.known);
                None
            }
            Choice::Connect(index) => {
                self.connect(now, index, out);
                None
            }
        }
    }

    fn transmit<'r, R: Request<'r>>(
        &mut self,
        now: Instant,
        index: usize,
        request: &R,
        version: i16,
        kind: RequestKind<C>,
        out: &mut Outputs,
    ) {
        let frame = self.encode(version, request, out);
        let correlation = self.transmit_frame(now, index, |_, _| frame, out);
        let timeout = self.request_timer(now);
        self.nodes[index].on_sent(now, InFlight { correlation, key: R::KEY, version, timeout, kind });
    }

    fn transmit_frame(
        &mut self,
        now: Instant,
        index: usize,
        encode: impl FnOnce(i32, &str) -> Rope,
        out: &mut Outputs,
    ) -> i32 {
        let correlation = self.correlation();
        let frame = encode(correlation, &self.settings.client_id);
        let node = &mut self.nodes[index];
        node.last_used = now;
        node.transmit(now, frame, out);
        correlation
    }

    fn correlation(&mut self) -> i32 {
        let correlation = self.next_correlation;
        self.next_correlation = if correlation == i32::MAX { 0 } else { correlation + 1 };
        correlation
    }

    /// Picks up brokers that the owner has added to the metadata.
    pub fn sync_nodes(&mut self) {
        if self.metadata_version != self.metadata.version() {
            self.update_nodes();
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct SendOptions {
    /// A version returned by [`NetworkClient::version`].
    pub version: i16,
    /// The request's timeout, and the setting that it follows from. `None` means `request.timeout.ms`.
    pub timeout: Option<(Nanos, TimerSetting)>,
    /// False for a request without a response (acks=0).
    pub expects_response: bool,
}

impl SendOptions {
    /// Returns options for a request at `version` that expects a response within `request.timeout.ms`.
    pub fn with_version(version: i16) -> SendOptions {
        SendOptions { version, timeout: None, expects_response: true }
    }
}

enum Choice {
    Ready(usize),
    Connecting,
    Connect(usize),
    Unavailable,
}

/// Returns the earlier of two optional deadlines.
pub(crate) fn min_deadline(a: Option<Instant>, b: Option<Instant>) -> Option<Instant> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (a, b) => a.or(b),
    }
}

/// Terminates the process. The empty frame is never sent, because a command drops all outputs after its exit.
#[cold]
fn exit_on_encode_error(key: ApiKey, error: &EncodeError, out: &mut Outputs) -> Rope {
    let EncodeError::TooLong { len } = error else {
        panic!("a {key} request is built for the version in which it is sent: {error}")
    };
    out.items.push(Output::Stderr(alloc::format!(
        "java.lang.RuntimeException: a field of {key} is too long to be serialized: {len} bytes, expected at most 32767\n"
    )));
    out.items.push(Output::Exit { code: 1 });
    Rope::default()
}
