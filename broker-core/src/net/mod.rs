//! A node's connections. Inbound requests are handled in order, one at a time per connection; outbound
//! requests are tracked until they have an outcome.
//!
//! Inbound connections follow `SocketServer`: a connection is muted while one of its requests is being
//! handled, later frames wait in a short queue, and the driver is paused when that queue is full or responses
//! back up. Each outbound request belongs to a `channel`, and `channel_table` has the timeouts and retries of all
//! channels.
//!
//! No work here is proportional to the number of connections, except when a timer is due. The deadline is a lower bound:
//! it may fire early, never late.

mod amendment;
mod authenticator;
mod authorization;
mod call;
mod channel;
mod channel_table;
mod connection;
mod inbound;
mod outbound;
mod security;
mod throttle;
mod token;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{BuildHasherDefault, Hasher};

use hashbrown::HashMap;
use wire::frame::{encode_any_response, encode_response, encode_response_at};
use wire::messages::{AnyResponse, EnvelopeResponse};
use wire::sans_io::{ConnError, ConnId, Endpoint, Instant, Nanos, Now};
use wire::sorted::{DueSet, SortedMap};
use wire::{ApiKey, EncodeError, Message, Rope};

pub(crate) use amendment::{Amendment, Changes};
pub(crate) use authenticator::is_valid_api_versions;
pub(crate) use authorization::WriteGrants;
pub use call::{
    AlterPartitionCall, Call, CallOutcome, FetchCall, ForwardCall, LifecycleCall, Peer, RaftCall,
    TransactionCall, VerifyCall,
};
pub(crate) use call::{FetchCallKind, RaftApi};
pub use channel_table::ChannelId;
pub(crate) use connection::{API_VERSIONS_VERSION, api_versions_request};
pub use token::{EnvelopeToken, RequestToken};

use crate::Rng;
use crate::config::NodeConfig;
use crate::denial::DenialLog;
use crate::event::Event;
use crate::io::{Listener, Output, Outputs};
use crate::quota::clients::ClientQuotas;
use channel::Channel;
use channel_table::Policy;
use inbound::Inbound;

/// Deterministic hasher for connection ids. They are sequential, so one multiplication spreads them well.
#[derive(Clone, Copy, Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn finish(&self) -> u64 {
        self.0
    }
    fn write(&mut self, bytes: &[u8]) {
        for &b in bytes {
            self.write_u64(u64::from(b));
        }
    }
    fn write_u64(&mut self, n: u64) {
        self.0 = (self.0 ^ n).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    }
}

/// Connection state by id. Iteration uses `slots`, never the hash order.
#[derive(Clone, Default)]
struct Conns {
    index: HashMap<ConnId, u32, BuildHasherDefault<IdHasher>>,
    slots: Vec<Option<(ConnId, Conn)>>,
    free: Vec<u32>,
}

#[derive(Clone)]
enum Conn {
    In(Inbound),
    Out(ChannelId, Peer),
}

impl Conns {
    fn insert(&mut self, id: ConnId, conn: Conn) {
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None => {
                self.slots.push(None);
                self.slots.len() as u32 - 1
            }
        };
        self.slots[slot as usize] = Some((id, conn));
        let before = self.index.insert(id, slot);
        assert!(before.is_none(), "connection {} is opened twice", id.0);
    }

    fn remove(&mut self, id: ConnId) -> Option<Conn> {
        let slot = self.index.remove(&id)?;
        self.free.push(slot);
        self.slots[slot as usize].take().map(|(_, conn)| conn)
    }

    #[inline]
    fn get(&self, id: ConnId) -> Option<&Conn> {
        self.slots[*self.index.get(&id)? as usize].as_ref().map(|(_, conn)| conn)
    }

    #[inline(always)]
    fn get_mut(&mut self, id: ConnId) -> Option<&mut Conn> {
        let slot = *self.index.get(&id)?;
        self.slots[slot as usize].as_mut().map(|(_, conn)| conn)
    }

    #[inline(always)]
    fn inbound(&mut self, id: ConnId) -> Option<&mut Inbound> {
        match self.get_mut(id)? {
            Conn::In(inbound) => Some(inbound),
            Conn::Out(..) => None,
        }
    }
}

/// Classification of a received frame.
pub enum Received {
    /// A request to handle now.
    Request { listener: Listener },
    /// The response to an outbound request. The header has been removed from the frame.
    Response {
        call: Call,
        /// The version of the request.
        version: i16,
    },
    /// Nothing to handle now: the frame was queued, or its connection is closed.
    Nothing,
}

/// A stream of the node's generator, which itself draws from stream 0.
const JITTER_STREAM: u64 = 1;

/// The connections of a node.
#[derive(Clone)]
pub struct Net {
    conns: Conns,
    /// Unmuted inbound connections that have a queued frame.
    ready: VecDeque<ConnId>,
    channels: SortedMap<ChannelId, Channel>,
    fetcher_policy: Policy,
    endpoints: SortedMap<Peer, Endpoint>,
    outcomes: VecDeque<(Call, CallOutcome)>,
    active_controller: Option<Peer>,
    max_idle: Option<Nanos>,
    /// Draws the jitter of the channels, which decides when each node returns after a long network partition.
    jitter: Box<Rng>,
    /// Lower bound on the time at which a channel wakes or an authentication expires.
    calls_due: Instant,
    /// Lower bound on the next idle timeout.
    idle_due: Option<Instant>,
    quotas: ClientQuotas,
    /// True once the authorizer has amended a response.
    amends_responses: bool,
    denial_log: DenialLog,
    /// Throttled inbound connections, ordered by the time at which they are unmuted.
    throttled: DueSet<(Instant, ConnId)>,
    sasl: Option<Box<security::Sasl>>,
}

impl Net {
    /// Creates the state without any connections. Voter endpoints are taken from the configuration.
    pub fn new(config: &NodeConfig, rng: &Rng) -> Net {
        // With a stream of its own, the number of connections does not change the node's other random numbers.
        let mut jitter = Box::new(rng.clone());
        jitter.set_stream(JITTER_STREAM);

        let voters = config.quorum.voters.iter().map(|v| (v.id, &v.endpoint));
        // The active controller also sends requests to itself. With a dynamic quorum, nothing else provides
        // that endpoint.
        let own = config.controller_listener().map(|own| (config.node_id, &own.endpoint));
        Net {
            conns: Conns::default(),
            ready: VecDeque::new(),
            channels: ChannelId::PERMANENT
                .into_iter()
                .map(|id| (id, Channel::new(id, Policy::of(id, config))))
                .collect(),
            // The fetchers of all leaders have the same row.
            fetcher_policy: Policy::of(ChannelId::Fetcher { leader: config.node_id }, config),
            endpoints: own
                .into_iter()
                .chain(voters)
                .map(|(id, at)| (Peer::Controller(id), at.clone()))
                .collect(),
            outcomes: VecDeque::new(),
            active_controller: None,
            max_idle: config.connections_max_idle,
            jitter,
            calls_due: Instant::NEVER,
            idle_due: None,
            quotas: ClientQuotas::new(config),
            amends_responses: false,
            denial_log: DenialLog::default(),
            throttled: DueSet::default(),
            sasl: None,
        }
    }

    /// Sets a peer's endpoint for future connections. Existing connections stay open.
    pub fn set_endpoint(&mut self, peer: Peer, endpoint: Endpoint) {
        self.endpoints.insert(peer, endpoint);
    }

    /// Removes a peer's endpoint, so that requests to it fail.
    pub fn remove_endpoint(&mut self, peer: Peer) {
        self.endpoints.remove(&peer);
    }

    pub fn endpoint(&self, peer: Peer) -> Option<&Endpoint> {
        self.endpoints.get(&peer)
    }

    // --- inbound requests

    /// Returns true if a client that is throttled or has disconnected still has queued requests.
    pub fn has_backlog(&self) -> bool {
        let mut conns = self.conns.slots.iter().flatten();
        conns.any(|(_, conn)| matches!(conn, Conn::In(inbound) if inbound.has_backlog()))
    }

    /// Encodes and sends a response, wrapped in an EnvelopeResponse if the request was forwarded, and unmutes
    /// the connection. Does nothing if the connection is closed.
    pub fn respond<'r, M: Message<'r>>(&mut self, out: &mut Outputs, token: RequestToken, response: &M) {
        if self.conns.inbound(token.conn).is_none() {
            return;
        }
        let frame = encode_response(token.key, token.version, token.correlation_id, response);
        self.respond_frame(out, token, frame);
    }

    /// Like [`Net::respond`], for a response whose type is known only at run time.
    pub fn respond_any(&mut self, out: &mut Outputs, token: RequestToken, response: &AnyResponse<'_>) {
        assert_eq!(response.key(), token.key, "a response must have the API key of its request");
        if self.conns.inbound(token.conn).is_some() {
            let frame = encode_any_response(token.version, token.correlation_id, response);
            self.respond_frame(out, token, frame);
        }
    }

    fn respond_frame(&mut self, out: &mut Outputs, token: RequestToken, frame: Result<Rope, EncodeError>) {
        let frame =
            if self.amends_responses { frame.and_then(|frame| self.amended(token, frame)) } else { frame };
        let frame = match frame {
            Ok(frame) => frame,
            Err(error) => return self.on_encode_error(out, token, &error),
        };
        match token.envelope {
            None => self.respond_encoded(out, token, frame),
            Some(envelope) => {
                let data = frame.slice(4, frame.len() - 4).to_bytes();
                let wrapped = EnvelopeResponse { response_data: Some((&data[..]).into()), error_code: 0 };
                self.respond_envelope(out, token, envelope, &wrapped);
            }
        }
    }

    /// Handles a response that cannot be encoded. An error message can be too long if it quotes a name that
    /// barely fit into the request.
    #[cold]
    #[inline(never)]
    fn on_encode_error(&mut self, out: &mut Outputs, token: RequestToken, error: &EncodeError) {
        let reason =
            alloc::format!("cannot encode the response to {} v{}: {error}", token.key, token.version);
        assert!(matches!(error, EncodeError::TooLong { .. }), "{reason}");
        if !self.fail_envelope(out, token, wire::error::ErrorCode::UNKNOWN_SERVER_ERROR.0) {
            self.close(out, token.conn, reason);
        }
    }

    /// Responds with a body of a different version than the request. Only ApiVersions needs this.
    pub fn respond_at<'r, M: Message<'r>>(
        &mut self,
        out: &mut Outputs,
        token: RequestToken,
        body_version: i16,
        response: &M,
    ) {
        let frame =
            encode_response_at(token.key, token.version, body_version, token.correlation_id, response);
        let frame = frame
            .unwrap_or_else(|e| panic!("cannot encode the response to {} v{}: {e}", token.key, body_version));
        self.complete(out, token.conn, Some(frame));
    }

    /// Fails the Envelope of a forwarded request. On NOT_CONTROLLER, the forwarding broker looks up the
    /// active controller and retries. Returns false and does nothing if the request was not forwarded.
    pub fn fail_envelope(&mut self, out: &mut Outputs, token: RequestToken, error_code: i16) -> bool {
        let Some(envelope) = token.envelope else { return false };
        let refused = EnvelopeResponse { response_data: None, error_code };
        self.respond_envelope(out, token, envelope, &refused);
        true
    }

    fn respond_envelope(
        &mut self,
        out: &mut Outputs,
        token: RequestToken,
        envelope: EnvelopeToken,
        response: &EnvelopeResponse<'_>,
    ) {
        let frame = encode_response(ApiKey::Envelope, envelope.version, envelope.correlation_id, response);
        self.complete(
            out,
            token.conn,
            Some(frame.expect("an EnvelopeResponse is limited only by the frame size")),
        );
    }

    /// Sends an encoded response that includes its header, such as the result of a forwarded request.
    pub fn respond_bytes(&mut self, out: &mut Outputs, token: RequestToken, response: Rope) {
        assert!(token.envelope.is_none(), "a forwarded request must not be forwarded again");
        let mut frame = Rope::from(bytes::Bytes::copy_from_slice(&(response.len() as u32).to_be_bytes()));
        frame.append(response);
        self.complete(out, token.conn, Some(frame));
    }

    /// Sends an encoded response frame that includes its size prefix.
    #[inline]
    pub fn respond_encoded(&mut self, out: &mut Outputs, token: RequestToken, frame: Rope) {
        assert!(token.envelope.is_none(), "a request in an Envelope needs an EnvelopeResponse");
        match self.conns.inbound(token.conn) {
            Some(inbound) if !inbound.is_disconnected() && inbound.throttled_until().is_none() => {
                out.items.push(Output::Send { conn: token.conn, frame });
                if inbound.unmute() {
                    self.ready.push_back(token.conn);
                }
            }
            _ => self.complete(out, token.conn, Some(frame)),
        }
    }

    /// Completes a request that has no response (acks=0).
    pub fn complete_without_response(&mut self, out: &mut Outputs, token: RequestToken) {
        self.complete(out, token.conn, None);
    }

    #[inline(never)]
    fn complete(&mut self, out: &mut Outputs, conn: ConnId, frame: Option<Rope>) {
        let Some(inbound) = self.conns.inbound(conn) else { return };
        match frame {
            Some(_) if inbound.is_disconnected() => inbound.drop_response(),
            Some(frame) => out.items.push(Output::Send { conn, frame }),
            None => {}
        }
        if let Some(until) = inbound.throttled_until() {
            self.throttled.insert((until, conn));
        } else if inbound.unmute() {
            self.ready.push_back(conn);
        } else if inbound.is_disconnected() {
            self.conns.remove(conn);
        }
    }

    /// Returns true if the request's connection is still open.
    pub fn is_open(&self, token: &RequestToken) -> bool {
        self.conns.index.contains_key(&token.conn)
    }

    /// The address of the peer of an inbound connection, as Kafka prints it.
    pub fn peer_address(&mut self, conn: ConnId) -> Option<&str> {
        self.conns.inbound(conn).map(|inbound| inbound.host())
    }

    /// Closes a connection because of invalid data from the peer.
    #[cold]
    #[inline(never)]
    pub fn close(&mut self, out: &mut Outputs, conn: ConnId, reason: impl Into<String>) {
        let Some(state) = self.conns.remove(conn) else { return };
        if matches!(&state, Conn::In(inbound) if inbound.is_disconnected()) {
            return;
        }
        let reason = reason.into();
        let peer = match &state {
            Conn::In(inbound) => String::from(inbound.host()),
            Conn::Out(_, peer) => self.endpoints.get(peer).map(|e| alloc::format!("{e}")).unwrap_or_default(),
        };
        out.items.push(Output::Close { conn, reason: reason.clone() });
        out.event(|| Event::ConnectionRefused { peer, reason });
    }

    // --- inputs from the driver

    /// Registers an accepted connection.
    pub fn on_accepted(&mut self, now: Now, conn: ConnId, listener: Listener, peer: String) {
        self.conns.insert(conn, Conn::In(Inbound::new(listener, peer, now.mono)));
        self.arm_idle(now.mono);
    }

    /// Handles a received frame. If it has to be queued, it is moved out of `payload`.
    #[inline(always)]
    pub fn frame(&mut self, now: Now, out: &mut Outputs, conn: ConnId, payload: &mut Rope) -> Received {
        match self.conns.get_mut(conn) {
            Some(Conn::In(inbound)) => {
                let listener = inbound.listener();
                match inbound.on_frame(now.mono, conn, payload, out) {
                    true => Received::Request { listener },
                    false => Received::Nothing,
                }
            }
            Some(&mut Conn::Out(id, peer)) => self.on_response(now, out, (id, peer), payload),
            None => Received::Nothing,
        }
    }

    /// Returns the next queued request, in the order in which connections became ready.
    #[inline]
    pub fn next_request(&mut self, out: &mut Outputs) -> Option<(ConnId, Listener, Rope)> {
        while let Some(conn) = self.ready.pop_front() {
            let Some(inbound) = self.conns.inbound(conn) else { continue };
            let listener = inbound.listener();
            if let Some(frame) = inbound.next(conn, out) {
                return Some((conn, listener, frame));
            }
        }
        None
    }

    /// Handles a backpressure update: `bytes_left` bytes are still queued in the driver.
    pub fn on_sent(&mut self, out: &mut Outputs, conn: ConnId, bytes_left: usize) {
        if let Some(inbound) = self.conns.inbound(conn)
            && inbound.on_sent(conn, bytes_left, out)
        {
            self.ready.push_back(conn);
        }
    }

    pub fn on_closed(&mut self, now: Now, out: &mut Outputs, conn: ConnId, reason: ConnError) {
        if let Some(inbound) = self.conns.inbound(conn)
            && inbound.on_disconnect(reason)
        {
            if inbound.has_ready_request() {
                self.ready.push_back(conn);
            }
            return;
        }
        if let Some(Conn::Out(id, peer)) = self.conns.remove(conn) {
            self.fail_connection(now.mono, out, (id, peer), "the peer has closed the connection");
        }
    }

    /// Returns true if no outcome and no request is waiting to be handled.
    pub fn is_drained(&self) -> bool {
        self.outcomes.is_empty() && self.ready.is_empty()
    }

    // --- time

    /// Returns a lower bound on the time at which [`Net::on_timer`] has work.
    pub fn deadline(&self) -> Option<Instant> {
        self.due().as_deadline()
    }

    /// Like [`Net::deadline`], with [`Instant::NEVER`] instead of `None`.
    #[inline(always)]
    pub fn due(&self) -> Instant {
        let throttled = self.throttled.first().map(|(until, _)| *until);
        self.calls_due.or_sooner(self.idle_due).or_sooner(throttled)
    }

    /// Expires requests, reconnects after backoffs, closes idle connections, and unmutes clients whose
    /// throttle time has elapsed.
    pub fn on_timer(&mut self, now: Now, out: &mut Outputs) {
        self.end_throttles(now.mono);
        if self.calls_due <= now.mono {
            self.calls_due = Instant::NEVER;
            self.expire_authentications(now.mono, out);
            self.wake_channels(now.mono, out);
        }
        if self.idle_due.is_some_and(|due| due <= now.mono) {
            self.close_idle(now.mono, out);
        }
    }

    fn close_idle(&mut self, now: Instant, out: &mut Outputs) {
        self.idle_due = None;
        let Some(max_idle) = self.max_idle else { return };
        let mut idle = Vec::new();
        let mut next: Option<Instant> = None;
        for (id, conn) in self.conns.slots.iter().flatten() {
            let last_active = match conn {
                Conn::In(inbound) => inbound.last_active(),
                Conn::Out(channel, peer) => self.channels.get(channel).and_then(|it| it.idle_since(*peer)),
            };
            let Some(last_active) = last_active else { continue };
            let expiry = last_active + max_idle;
            if expiry <= now {
                idle.push(*id);
            } else {
                next = Some(next.map_or(expiry, |n| n.min(expiry)));
            }
        }
        for conn in idle {
            const REASON: &str = "idle for connections.max.idle.ms";
            if let Some(owner) = self.channel_of(conn) {
                self.fail_connection(now, out, owner, REASON);
            } else if self.conns.remove(conn).is_some() {
                out.items.push(Output::Close { conn, reason: REASON.into() });
            }
        }
        self.idle_due = match next {
            None if !self.conns.index.is_empty() => Some(now + max_idle),
            next => next,
        };
    }

    fn arm_calls(&mut self, due: Option<Instant>) {
        self.calls_due = self.calls_due.or_sooner(due);
    }

    fn arm_idle(&mut self, now: Instant) {
        if let (None, Some(max_idle)) = (self.idle_due, self.max_idle) {
            self.idle_due = Some(now + max_idle);
        }
    }
}

#[cfg(test)]
mod tests;
