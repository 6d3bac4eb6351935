//! State of an inbound connection.
//!
//! Requests are handled one at a time, as in Kafka, which mutes a channel from reading a request until
//! sending its response. Frames that arrive in the meantime wait in a short queue. The driver is asked to
//! pause when the queue is full or the peer does not read its responses. If a client exceeds a quota, its
//! connection stays muted for the throttle time after the response.
//!
//! Requests that a client sent before disconnecting are still handled, because Kafka reads a socket to its
//! end and a producer with acks=0 closes without waiting. After an orderly close, the first response appears
//! to succeed and the second fails. After a reset, the first fails. Kafka then drops the remaining requests.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;

use wire::Rope;
use wire::sans_io::{ConnError, ConnId, Instant};

use super::authenticator::Authenticator;
use crate::io::{Listener, Output, Outputs};
use crate::quota::limits::Tags;
use crate::{Principal, Requester};

/// Number of queued requests at which the connection is paused.
const MAX_QUEUED: usize = 16;
/// Number of queued bytes at which the connection is paused.
const MAX_QUEUED_BYTES: usize = 1 << 20;
/// Backpressure starts, and no more requests are taken, above this number of unsent bytes in the driver.
const BACKPRESSURE_START: usize = 256 << 10;
/// Backpressure ends at or below this number of unsent bytes.
const BACKPRESSURE_END: usize = 64 << 10;

const _: () =
    assert!(BACKPRESSURE_END < BACKPRESSURE_START, "the thresholds need a gap, or backpressure would flap");

#[derive(Clone)]
pub(super) struct Inbound {
    listener: Listener,
    pub peer: Requester,
    /// The client of the last request that the peer has forwarded.
    pub forwarded: Option<Box<Requester>>,
    /// Set on a SASL listener.
    pub authenticator: Option<Box<Authenticator>>,
    /// True while a request is being handled.
    muted: bool,
    /// True while unsent responses apply backpressure.
    backpressured: bool,
    /// True if the driver was asked to stop delivering frames.
    paused: bool,
    /// True if the peer has disconnected. No more responses are sent.
    disconnected: bool,
    /// True if the next write to the socket would fail, because the peer has answered with a reset.
    is_reset: bool,
    queue: VecDeque<Rope>,
    queued_bytes: usize,
    last_active: Instant,
    /// Sender of the current request. Recorded only while quotas are enabled.
    client: Option<RequestClient>,
    /// Time until which the connection stays muted after the current request.
    throttled_until: Option<Instant>,
    pub authorization: Option<alloc::boxed::Box<super::authorization::ConnAuthorization>>,
}

/// Client id and size of a request, for quota accounting.
#[derive(Clone)]
pub(super) struct RequestClient {
    pub id: Arc<str>,
    /// Size of header and body.
    pub request_bytes: usize,
}

impl Inbound {
    pub(super) fn new(listener: Listener, peer: String, now: Instant) -> Inbound {
        Inbound {
            listener,
            peer: Requester { principal: Principal::ANONYMOUS, host: peer },
            forwarded: None,
            authenticator: None,
            muted: false,
            backpressured: false,
            paused: false,
            disconnected: false,
            is_reset: false,
            queue: VecDeque::new(),
            queued_bytes: 0,
            last_active: now,
            client: None,
            throttled_until: None,
            authorization: None,
        }
    }

    pub(super) fn listener(&self) -> Listener {
        self.listener
    }

    pub(super) fn host(&self) -> &str {
        &self.peer.host
    }

    /// Returns the sender of the current request.
    #[inline]
    pub(super) fn requester(&self, is_forwarded: bool) -> Option<&Requester> {
        if is_forwarded { self.forwarded.as_deref() } else { Some(&self.peer) }
    }

    /// Returns the user and client id to which the current request is charged, if the client id was recorded.
    pub(super) fn quota_tags(&self, is_forwarded: bool) -> Option<Tags<'_>> {
        let user = self.requester(is_forwarded).unwrap_or(&self.peer).principal.name();
        Some(Tags { user, client_id: &self.client.as_ref()?.id })
    }

    /// Returns the time of the last frame, or `None` while a request is being handled, since the connection
    /// is not idle then.
    pub(super) fn last_active(&self) -> Option<Instant> {
        (!self.muted && !self.disconnected).then_some(self.last_active)
    }

    /// Marks the peer as disconnected. Returns true if requests are still queued.
    pub(super) fn on_disconnect(&mut self, reason: ConnError) -> bool {
        self.is_reset |= reason != ConnError::Closed;
        (self.disconnected, self.backpressured, self.paused) = (true, false, false);
        !self.queue.is_empty()
    }

    /// Drops a response to a disconnected peer. A failed write discards the queued requests.
    pub(super) fn drop_response(&mut self) {
        if core::mem::replace(&mut self.is_reset, true) {
            self.queue.clear();
        }
    }

    #[inline]
    pub(super) fn is_disconnected(&self) -> bool {
        self.disconnected
    }

    /// Returns true if `frame` can be handled now. Otherwise moves it into the queue.
    #[inline(always)]
    pub(super) fn on_frame(
        &mut self,
        now: Instant,
        conn: ConnId,
        frame: &mut Rope,
        out: &mut Outputs,
    ) -> bool {
        self.last_active = now;
        if !self.muted && !self.backpressured && self.queue.is_empty() {
            self.muted = true;
            return true;
        }
        self.enqueue(conn, core::mem::take(frame), out);
        false
    }

    #[inline(never)]
    fn enqueue(&mut self, conn: ConnId, frame: Rope, out: &mut Outputs) {
        self.queued_bytes += frame.len();
        self.queue.push_back(frame);
        if !self.paused && (self.queue.len() >= MAX_QUEUED || self.queued_bytes >= MAX_QUEUED_BYTES) {
            self.paused = true;
            out.items.push(Output::Pause { conn });
        }
    }

    /// Records the client id and size of the request that is about to be handled.
    pub(super) fn set_client(&mut self, id: &str, request_bytes: usize) {
        match &mut self.client {
            Some(client) if *client.id == *id => client.request_bytes = request_bytes,
            client => *client = Some(RequestClient { id: id.into(), request_bytes }),
        }
    }

    /// Returns the sender of the current request, if it was recorded.
    pub(super) fn client(&self) -> Option<&RequestClient> {
        self.client.as_ref()
    }

    /// Keeps the connection muted until `until`. The response to the current request is still sent.
    pub(super) fn throttle(&mut self, until: Instant) {
        assert!(self.muted, "the channel of {} is throttled without a request in progress", self.host());
        self.throttled_until = self.throttled_until.max(Some(until));
    }

    /// Returns the time until which the connection stays muted after the response.
    #[inline]
    pub(super) fn throttled_until(&self) -> Option<Instant> {
        self.throttled_until
    }

    /// Ends throttling. Returns true if a queued request can be handled now.
    pub(super) fn end_throttle(&mut self) -> bool {
        assert!(self.throttled_until.take().is_some(), "the channel of {} is not throttled", self.host());
        self.unmute()
    }

    /// Completes the current request. Returns true if a queued request can be handled now.
    #[inline]
    pub(super) fn unmute(&mut self) -> bool {
        assert!(self.muted, "a request from {} got two responses", self.host());
        self.muted = false;
        self.has_ready_request()
    }

    /// Returns true if requests are queued, and their client is throttled or has disconnected.
    pub(super) fn has_backlog(&self) -> bool {
        !self.queue.is_empty() && (self.disconnected || self.throttled_until.is_some())
    }

    pub(super) fn has_ready_request(&self) -> bool {
        !self.muted && !self.backpressured && !self.queue.is_empty()
    }

    /// Takes the next queued frame if it can be handled now.
    pub(super) fn next(&mut self, conn: ConnId, out: &mut Outputs) -> Option<Rope> {
        if !self.has_ready_request() {
            return None;
        }
        let frame = self.queue.pop_front()?;
        self.queued_bytes -= frame.len();
        self.muted = true;
        if self.paused && self.queue.is_empty() {
            self.paused = false;
            out.items.push(Output::Resume { conn });
        }
        Some(frame)
    }

    /// Updates backpressure from the number of unsent response bytes. Returns true if this unblocks a queued
    /// request.
    pub(super) fn on_sent(&mut self, conn: ConnId, bytes_left: usize, out: &mut Outputs) -> bool {
        if !self.backpressured && bytes_left > BACKPRESSURE_START {
            self.backpressured = true;
            if !self.paused {
                self.paused = true;
                out.items.push(Output::Pause { conn });
            }
            return false;
        }
        if !self.backpressured || bytes_left > BACKPRESSURE_END {
            return false;
        }
        self.backpressured = false;
        if self.paused && self.queue.is_empty() {
            self.paused = false;
            out.items.push(Output::Resume { conn });
        }
        self.has_ready_request()
    }
}
