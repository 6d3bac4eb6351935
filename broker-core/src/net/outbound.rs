//! An outbound connection of one class to one peer, and its requests.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;

use wire::backoff::Backoff;
use wire::fast_path::fetch;
use wire::frame::ResponseHeader;
use wire::sans_io::{ConnError, ConnId, Instant, Nanos};
use wire::security::{ClientSession, Mechanism};
use wire::{ApiKey, Reader, Rope};

use super::{Call, CallOutcome, ConnClass};
use crate::Rng;
use crate::io::{Output, Outputs};

/// Initial reconnect backoff.
const RECONNECT_BACKOFF: Nanos = Nanos::from_millis(50);
/// Maximum reconnect backoff of the Raft channel. Kafka uses a constant backoff for channels to the
/// controller, since their retries are bounded in other ways.
const RECONNECT_BACKOFF_MAX: Nanos = Nanos::from_millis(500);

#[derive(Clone)]
struct PendingRequest {
    correlation_id: i32,
    key: ApiKey,
    version: i16,
    deadline: Instant,
    call: Call,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Not connected. The next request opens a connection.
    Idle,
    /// Not connected, and waiting before the next attempt.
    Backoff {
        until: Instant,
    },
    Connecting {
        conn: ConnId,
        connect_deadline: Instant,
    },
    Connected {
        conn: ConnId,
    },
}

#[derive(Clone)]
pub(super) struct Channel {
    class: ConnClass,
    /// The `client.id` in this channel's requests.
    client_id: String,
    state: State,
    /// The number of backoffs since the last connection was established.
    backoffs: u32,
    /// Consecutive connection attempts that were refused or timed out.
    failed_connects: u32,
    next_correlation_id: i32,
    /// Sent requests, in order.
    in_flight: VecDeque<PendingRequest>,
    /// Encoded, waiting for the connection, in order.
    waiting: VecDeque<(PendingRequest, Rope)>,
    last_active: Instant,
    /// The SASL session of the last connection. Frames that it holds back count as in flight.
    pub session: Option<Box<ClientSession>>,
}

impl Channel {
    #[cold]
    #[inline(never)]
    pub(super) fn new(class: ConnClass, node_id: i32) -> Channel {
        Channel {
            class,
            client_id: match class {
                ConnClass::Raft => format!("raft-client-{node_id}"),
                ConnClass::Fetcher => format!("broker-{node_id}-fetcher-0"),
                ConnClass::Verification => format!("AddPartitionsToTxnManager-client-{node_id}"),
                ConnClass::Markers => format!("broker-{node_id}-txn-marker-sender"),
                ConnClass::AlterPartition | ConnClass::Lifecycle | ConnClass::Forwarding => {
                    format!("{node_id}")
                }
            },
            state: State::Idle,
            backoffs: 0,
            failed_connects: 0,
            next_correlation_id: 0,
            in_flight: VecDeque::new(),
            waiting: VecDeque::new(),
            last_active: Instant::default(),
            session: None,
        }
    }

    pub(super) fn conn(&self) -> Option<ConnId> {
        match self.state {
            State::Connecting { conn, .. } | State::Connected { conn } => Some(conn),
            State::Idle | State::Backoff { .. } => None,
        }
    }

    pub(super) fn last_active(&self) -> Instant {
        self.last_active
    }

    /// Sends a request, or queues it until the connection is established. Returns true if it was sent.
    #[inline(always)]
    pub(super) fn send(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        (key, version): (ApiKey, i16),
        deadline: Instant,
        call: Call,
        encode: impl FnOnce(i32, &str) -> Rope,
    ) -> bool {
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = self.next_correlation_id.wrapping_add(1) & i32::MAX;
        let frame = encode(correlation_id, &self.client_id);
        let pending = PendingRequest { correlation_id, key, version, deadline, call };
        match self.state {
            State::Connected { conn } => {
                self.last_active = now;
                self.transmit(now, conn, frame, out);
                self.in_flight.push_back(pending);
                true
            }
            _ => {
                self.waiting.push_back((pending, frame));
                false
            }
        }
    }

    #[inline(always)]
    fn transmit(&mut self, now: Instant, conn: ConnId, frame: Rope, out: &mut Outputs) {
        match &mut self.session {
            None => out.items.push(Output::Send { conn, frame }),
            Some(session) => transmit_in_session(session, now, conn, frame, out),
        }
    }

    /// Returns true if a connection should be opened now.
    pub(super) fn wants_connection(&self, now: Instant) -> bool {
        let can_connect = match self.state {
            State::Idle => true,
            State::Backoff { until } => until <= now,
            State::Connecting { .. } | State::Connected { .. } => false,
        };
        can_connect && !self.waiting.is_empty()
    }

    /// Records the start of a connection attempt.
    pub(super) fn on_connecting(
        &mut self,
        now: Instant,
        conn: ConnId,
        setup_timeout: Backoff,
        rng: &mut Rng,
    ) {
        let timeout = setup_timeout.after(self.failed_connects, rng);
        self.last_active = now;
        self.state = State::Connecting { conn, connect_deadline: now + timeout };
    }

    /// Records that the connection is established, and sends the queued requests, after a login if there is a
    /// `mechanism`.
    pub(super) fn on_connected(
        &mut self,
        now: Instant,
        conn: ConnId,
        mechanism: Option<Mechanism>,
        out: &mut Outputs,
    ) {
        assert_eq!(self.conn(), Some(conn));
        self.state = State::Connected { conn };
        self.backoffs = 0;
        self.failed_connects = 0;
        self.last_active = now;
        if let Some(mechanism) = mechanism {
            let (session, frame) = ClientSession::start(mechanism, &self.client_id);
            self.session = Some(Box::new(session));
            out.items.push(Output::Send { conn, frame });
        }
        while let Some((pending, frame)) = self.waiting.pop_front() {
            self.transmit(now, conn, frame, out);
            self.in_flight.push_back(pending);
        }
    }

    /// Handles an unknown endpoint: starts a backoff, and fails the queued requests once it has elapsed.
    pub(super) fn on_unknown_endpoint(&mut self, now: Instant, outcomes: &mut VecDeque<(Call, CallOutcome)>) {
        if let State::Backoff { until } = self.state
            && until <= now
        {
            self.fail_waiting(ConnError::UnknownHost, outcomes);
            self.state = State::Idle;
            return;
        }
        self.back_off(now);
    }

    /// Handles a failed or lost connection.
    pub(super) fn on_connection_lost(
        &mut self,
        now: Instant,
        reason: ConnError,
        outcomes: &mut VecDeque<(Call, CallOutcome)>,
    ) {
        if matches!(self.state, State::Connecting { .. }) {
            self.failed_connects = self.failed_connects.saturating_add(1);
        }
        self.fail_all(reason, outcomes);
        self.back_off(now);
    }

    /// Fails all queued and in-flight requests as disconnected.
    pub(super) fn fail_all(&mut self, reason: ConnError, outcomes: &mut VecDeque<(Call, CallOutcome)>) {
        for pending in self.in_flight.drain(..) {
            outcomes.push_back((pending.call, CallOutcome::Disconnected(reason)));
        }
        self.fail_waiting(reason, outcomes);
    }

    fn fail_waiting(&mut self, reason: ConnError, outcomes: &mut VecDeque<(Call, CallOutcome)>) {
        for (pending, _) in self.waiting.drain(..) {
            outcomes.push_back((pending.call, CallOutcome::Disconnected(reason)));
        }
    }

    /// Returns to the idle state without a backoff. Kafka's next fetcher has a new client, and so the shortest timeout.
    pub(super) fn reset(&mut self, now: Instant) {
        self.failed_connects = 0;
        self.last_active = now;
        self.state = State::Idle;
    }

    fn back_off(&mut self, now: Instant) {
        let wait = match self.class {
            // The fetcher has its own backoff (replica.fetch.backoff.ms).
            ConnClass::Fetcher => Nanos::ZERO,
            ConnClass::Raft => {
                Nanos((RECONNECT_BACKOFF.0 << self.backoffs.min(8)).min(RECONNECT_BACKOFF_MAX.0))
            }
            ConnClass::AlterPartition
            | ConnClass::Lifecycle
            | ConnClass::Forwarding
            | ConnClass::Verification
            | ConnClass::Markers => RECONNECT_BACKOFF,
        };
        self.backoffs += 1;
        self.state = State::Backoff { until: now + wait };
    }

    /// Matches a response to the oldest in-flight request and returns that call and its version. An error is
    /// the reason to close the connection.
    #[inline(always)]
    pub(super) fn on_response(&mut self, now: Instant, frame: &mut Rope) -> Result<(Call, i16), String> {
        self.last_active = now;
        let start = match (self.in_flight.front(), frame.head()) {
            (
                Some(PendingRequest { key: ApiKey::Fetch, version: fetch::VERSION, correlation_id, .. }),
                &[a, b, c, d, 0, ..],
            ) if i32::from_be_bytes([a, b, c, d]) == *correlation_id => 5,
            _ => self.parse_response_header(frame)?,
        };
        frame.advance(start);
        let pending =
            self.in_flight.pop_front().expect("the response was matched to an in-flight request above");
        Ok((pending.call, pending.version))
    }

    /// Validates the response header against the oldest in-flight request and returns the position of the
    /// body.
    #[inline(never)]
    fn parse_response_header(&self, frame: &Rope) -> Result<usize, String> {
        let Some(pending) = self.in_flight.front() else {
            return Err("received a response with no request in flight".into());
        };
        let mut reader = Reader::new(frame);
        let header = ResponseHeader::decode(&mut reader, pending.key, pending.version)
            .map_err(|e| format!("invalid header in the {} response: {e}", pending.key))?;
        if header.correlation_id != pending.correlation_id {
            return Err(format!(
                "Correlation id for response ({}) does not match request ({})",
                header.correlation_id, pending.correlation_id
            ));
        }
        Ok(reader.position())
    }

    /// Expires timed-out requests. As in Kafka, the timeout of an in-flight request closes the connection and
    /// fails all other in-flight requests. Returns the connection to close, if any.
    pub(super) fn expire(
        &mut self,
        now: Instant,
        outcomes: &mut VecDeque<(Call, CallOutcome)>,
    ) -> Option<ConnId> {
        let conn = self.conn();
        let mut close = false;
        if let State::Connecting { connect_deadline, .. } = self.state
            && connect_deadline <= now
        {
            self.on_connection_lost(now, ConnError::TimedOut, outcomes);
            close = true;
        }
        if self.in_flight.iter().any(|p| p.deadline <= now) {
            for pending in self.in_flight.drain(..) {
                let outcome = if pending.deadline <= now {
                    CallOutcome::TimedOut
                } else {
                    CallOutcome::Disconnected(ConnError::TimedOut)
                };
                outcomes.push_back((pending.call, outcome));
            }
            self.back_off(now);
            close = true;
        }
        for _ in 0..self.waiting.len() {
            let (pending, frame) = self.waiting.pop_front().expect("the loop runs once per queued request");
            if pending.deadline <= now {
                outcomes.push_back((pending.call, CallOutcome::TimedOut));
            } else {
                self.waiting.push_back((pending, frame));
            }
        }
        conn.filter(|_| close)
    }

    /// Returns the next request timeout, connection timeout or end of a backoff.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let in_flight = self.in_flight.iter().map(|p| p.deadline).min();
        let waiting = self.waiting.iter().map(|(p, _)| p.deadline).min();
        let state = match self.state {
            State::Backoff { until } if !self.waiting.is_empty() => Some(until),
            State::Connecting { connect_deadline, .. } => Some(connect_deadline),
            _ => None,
        };
        [in_flight, waiting, state].into_iter().flatten().min()
    }
}

#[inline(never)]
fn transmit_in_session(
    session: &mut ClientSession,
    now: Instant,
    conn: ConnId,
    frame: Rope,
    out: &mut Outputs,
) {
    out.items.extend(session.send(now, frame).map(|frame| Output::Send { conn, frame }));
}
