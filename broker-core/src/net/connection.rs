//! A channel's connection to one peer (`NetworkClient` and `ClusterConnectionStates`).
//!
//! A connection is opened on demand. It is ready after SASL and ApiVersions, and then carries one request at a time.
//! A frozen peer accepts the connection and never responds to ApiVersions, so it does not get the request either.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;

use wire::fast_path::fetch;
use wire::frame::{ResponseHeader, encode_request};
use wire::messages::ApiVersionsRequest;
use wire::sans_io::{ConnId, Instant, Nanos};
use wire::security::{ClientSession, Mechanism};
use wire::{ApiKey, ErrorCode, Reader, Rope};

use super::channel_table::{ChannelId, Policy};
use super::outbound::Io;
use super::{Call, Conn, Peer};
use crate::io::Output;

/// Up to version 3, a node omits features whose minimum level is 0, such as `kraft.version`.
pub(crate) const API_VERSIONS_VERSION: i16 = 4;
/// ApiVersions is the only request in flight on a new connection, so it needs no id of its own.
const API_VERSIONS_CORRELATION_ID: i32 = 0;

pub(crate) fn api_versions_request() -> ApiVersionsRequest<'static> {
    ApiVersionsRequest {
        client_software_name: "apache-kafka-java".into(),
        client_software_version: "4.3.1".into(),
        ..ApiVersionsRequest::default()
    }
}

/// A request that has no outcome yet.
#[derive(Clone)]
pub(super) struct PendingRequest {
    pub call: Call,
    pub key: ApiKey,
    pub version: i16,
    pub correlation_id: i32,
    /// The encoded request. Only a channel that repeats requests keeps it after sending it.
    pub frame: Option<Rope>,
    pub created: Instant,
    /// The end of the wait for the connection or, once the request is sent, for the response.
    pub deadline: Instant,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    /// The next request opens a connection.
    #[default]
    Idle,
    /// The connection has failed. Requests that arrive before `until` fail then, so that no sender can spin.
    Backoff {
        until: Instant,
    },
    /// Connecting or authenticating.
    Connecting {
        conn: ConnId,
        timeout: Nanos,
        deadline: Instant,
    },
    AwaitingVersions {
        conn: ConnId,
        deadline: Instant,
    },
    Ready {
        conn: ConnId,
    },
}

#[derive(Clone, Default)]
pub(super) struct Connection {
    state: State,
    pub unsent: VecDeque<PendingRequest>,
    pub in_flight: Option<PendingRequest>,
    /// The number of failures since the connection was last ready.
    failures: u32,
    /// Consecutive attempts to connect that were refused or timed out.
    failed_connects: u32,
    /// True from a rejected login until the connection is ready again.
    pub has_failed_authentication: bool,
    pub last_active: Instant,
    /// The SASL session. A frame that it holds back during a re-authentication counts as in flight.
    pub session: Option<Box<ClientSession>>,
}

impl Connection {
    pub fn conn(&self) -> Option<ConnId> {
        match self.state {
            State::Connecting { conn, .. } | State::AwaitingVersions { conn, .. } | State::Ready { conn } => {
                Some(conn)
            }
            State::Idle | State::Backoff { .. } => None,
        }
    }

    /// Returns true if a request could be sent now.
    #[inline(always)]
    pub fn is_free(&self) -> bool {
        matches!(self.state, State::Ready { .. }) && self.in_flight.is_none()
    }

    /// Returns true if the connection waits for nothing.
    #[inline(always)]
    pub fn is_quiet(&self) -> bool {
        self.in_flight.is_none()
            && self.unsent.is_empty()
            && !matches!(self.state, State::Connecting { .. } | State::AwaitingVersions { .. })
    }

    // --- connecting

    /// Starts to connect, or sends the next request, as far as the state allows.
    pub fn advance(&mut self, io: &mut Io<'_>, policy: &Policy, (channel, peer): (ChannelId, Peer)) {
        if self.is_free()
            && let Some(request) = self.unsent.pop_front()
        {
            return self.send(io, policy, request);
        }
        if self.state != State::Idle || self.unsent.is_empty() {
            return;
        }

        let Some(endpoint) = io.endpoints.get(&peer) else { return self.back_off(io, policy) };
        let conn = io.out.next_conn();
        io.out.items.push(Output::Connect { conn, to: endpoint.clone() });
        io.conns.insert(conn, Conn::Out(channel, peer));

        let timeout = policy.setup_timeout.after(self.failed_connects, io.jitter);
        self.state = State::Connecting { conn, timeout, deadline: io.now + timeout };
        self.last_active = io.now;
    }

    /// Handles the end of TCP's handshake, and logs in if there is a `mechanism`.
    pub fn on_connected(&mut self, io: &mut Io<'_>, policy: &Policy, mechanism: Option<Mechanism>) {
        let State::Connecting { conn, deadline, .. } = &mut self.state else {
            panic!("only an attempt to connect can succeed")
        };
        self.last_active = io.now;
        let Some(mechanism) = mechanism else { return self.on_authenticated(io, policy) };

        // Java counts a connection as established when it would send ApiVersions: after the login, or else now.
        if !policy.sends_api_versions {
            *deadline = Instant::NEVER;
        }
        let (session, frame) = ClientSession::start(mechanism, &policy.client_id);
        self.session = Some(Box::new(session));
        io.out.items.push(Output::Send { conn: *conn, frame });
    }

    /// Handles the end of a login, which changes nothing after a re-authentication.
    pub fn on_authenticated(&mut self, io: &mut Io<'_>, policy: &Policy) {
        let State::Connecting { conn, .. } = self.state else { return };
        self.failed_connects = 0;
        if !policy.sends_api_versions {
            return self.become_ready(conn);
        }

        let client_id = Some(&*policy.client_id);
        let request = api_versions_request();
        let frame = encode_request(API_VERSIONS_VERSION, API_VERSIONS_CORRELATION_ID, client_id, &request);
        self.state = State::AwaitingVersions { conn, deadline: io.now + policy.response_timeout };
        self.transmit(io, conn, frame.expect("the client id is short"));
    }

    fn become_ready(&mut self, conn: ConnId) {
        self.state = State::Ready { conn };
        self.failures = 0;
        self.has_failed_authentication = false;
    }

    /// Closes the connection, if it is still open, and starts the backoff.
    pub fn close(&mut self, io: &mut Io<'_>, policy: &Policy, reason: &str) {
        if let Some(conn) = self.conn()
            && io.conns.remove(conn).is_some()
        {
            io.out.items.push(Output::Close { conn, reason: reason.into() });
        }

        let was_connecting = matches!(self.state, State::Connecting { .. });
        self.failed_connects = if was_connecting && !policy.blocks { self.failed_connects + 1 } else { 0 };
        self.session = None;
        self.back_off(io, policy);
    }

    fn back_off(&mut self, io: &mut Io<'_>, policy: &Policy) {
        let pause = policy.reconnect_backoff.after(self.failures, io.jitter);
        self.failures = self.failures.saturating_add(1);
        self.state = State::Backoff { until: io.now + pause };
    }

    // --- requests

    /// Queues a request until the connection is free.
    pub fn queue(&mut self, policy: &Policy, mut request: PendingRequest) {
        if policy.blocks && matches!(self.state, State::Ready { .. }) {
            request.deadline = Instant::NEVER;
        }
        self.unsent.push_back(request);
    }

    #[inline(always)]
    pub fn send(&mut self, io: &mut Io<'_>, policy: &Policy, mut request: PendingRequest) {
        let State::Ready { conn } = self.state else { panic!("the connection is not ready") };
        assert!(self.in_flight.is_none(), "a connection carries one request at a time");

        let frame = if policy.repeats_requests() { request.frame.clone() } else { request.frame.take() };
        self.transmit(io, conn, frame.expect("a request has its frame until it is sent for the last time"));
        request.deadline = io.now + policy.response_timeout;
        self.in_flight = Some(request);
    }

    #[inline(always)]
    fn transmit(&mut self, io: &mut Io<'_>, conn: ConnId, frame: Rope) {
        self.last_active = io.now;
        match &mut self.session {
            None => io.out.items.push(Output::Send { conn, frame }),
            Some(session) => transmit_in_session(session, io, conn, frame),
        }
    }

    /// Removes the header from a response, and returns its request unless that was the connection's own ApiVersions.
    /// An error is the reason to close the connection.
    #[inline(always)]
    pub fn on_response(&mut self, now: Instant, frame: &mut Rope) -> Result<Option<PendingRequest>, String> {
        const FETCH_HEADER_BYTES: usize = 5;

        self.last_active = now;
        let Some(request) = &self.in_flight else { return self.on_versions(frame).map(|()| None) };

        let header_bytes = match (request.key, request.version, frame.head()) {
            (ApiKey::Fetch, fetch::VERSION, &[a, b, c, d, 0, ..])
                if i32::from_be_bytes([a, b, c, d]) == request.correlation_id =>
            {
                FETCH_HEADER_BYTES
            }
            _ => read_header(frame, request.key, request.version, request.correlation_id)?.position(),
        };
        frame.advance(header_bytes);
        Ok(self.in_flight.take())
    }

    /// Handles the response to ApiVersions. Nodes send fixed versions, so only its error matters.
    #[cold]
    #[inline(never)]
    fn on_versions(&mut self, frame: &Rope) -> Result<(), String> {
        let State::AwaitingVersions { conn, .. } = self.state else {
            return Err("received a response with no request in flight".into());
        };

        let mut body =
            read_header(frame, ApiKey::ApiVersions, API_VERSIONS_VERSION, API_VERSIONS_CORRELATION_ID)?;
        match body.i16().map_or(ErrorCode::CORRUPT_MESSAGE, ErrorCode) {
            // Kafka before 3.9 does not know this version of ApiVersions.
            ErrorCode::NONE | ErrorCode::UNSUPPORTED_VERSION => self.become_ready(conn),
            error => return Err(format!("ApiVersions failed with {}", error.name())),
        }
        Ok(())
    }

    // --- time

    /// Returns the time after which the peer is given up, because it has not accepted the connection or not responded.
    pub fn peer_deadline(&self) -> Instant {
        match self.state {
            State::Connecting { deadline, .. } | State::AwaitingVersions { deadline, .. } => deadline,
            _ => self.in_flight.as_ref().map_or(Instant::NEVER, |request| request.deadline),
        }
    }

    /// Returns the next timeout of the peer or of an unsent request.
    pub fn next_deadline(&self) -> Instant {
        self.peer_deadline().or_sooner(self.unsent.front().map(|request| request.deadline))
    }

    /// Ends a backoff that has elapsed. Returns true if it did.
    pub fn end_backoff(&mut self, now: Instant) -> bool {
        let has_elapsed = matches!(self.state, State::Backoff { until } if until <= now);
        if has_elapsed {
            self.state = State::Idle;
        }
        has_elapsed
    }

    /// Returns how long the channel may sleep for the sake of the unsent requests (`connectionDelay`).
    pub fn longest_sleep(&self, now: Instant) -> Option<Nanos> {
        match self.state {
            _ if self.unsent.is_empty() => None,
            // This is the whole timeout, and not what is left of it.
            State::Connecting { timeout, .. } => Some(timeout),
            State::Backoff { until } => Some(until.since(now)),
            State::Idle | State::AwaitingVersions { .. } | State::Ready { .. } => None,
        }
    }
}

/// Checks the header of a response, and returns a reader of its body.
#[inline(never)]
fn read_header(frame: &Rope, key: ApiKey, version: i16, correlation_id: i32) -> Result<Reader<'_>, String> {
    let mut reader = Reader::new(frame);
    let header = ResponseHeader::decode(&mut reader, key, version)
        .map_err(|error| format!("invalid header in the {key} response: {error}"))?;

    if header.correlation_id != correlation_id {
        let found = header.correlation_id;
        return Err(format!(
            "Correlation id for response ({found}) does not match request ({correlation_id})"
        ));
    }
    Ok(reader)
}

#[inline(never)]
fn transmit_in_session(session: &mut ClientSession, io: &mut Io<'_>, conn: ConnId, frame: Rope) {
    io.out.items.extend(session.send(io.now, frame).map(|frame| Output::Send { conn, frame }));
}
