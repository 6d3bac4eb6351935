//! A channel: the requests of one kind that a node sends to other nodes, with their timeouts and retries.
//!
//! In Kafka, a channel is a thread with a `NetworkClient` (`InterBrokerSendThread`). It has no timer for a request. It
//! sleeps for a whole timeout, unless a new request or an event on a connection wakes it, and looks for timeouts each
//! time it wakes. So a second request can delay the timeout of the first. [`Channel::poll`] is one turn of that thread.

use alloc::collections::VecDeque;

use wire::messages as m;
use wire::sans_io::{Instant, Nanos};
use wire::sorted::SortedMap;
use wire::timer::select_slack;
use wire::{ApiKey, ErrorCode, Message, Reader, Rope};

use super::channel_table::{ChannelId, Policy, Route};
use super::connection::{Connection, PendingRequest};
use super::outbound::Io;
use super::{Call, CallOutcome, Peer, Received};

/// The interval at which a channel without a controller looks for the quorum's leader.
const NO_CONTROLLER_BACKOFF: Nanos = Nanos::from_millis(100);
/// Java compares whole milliseconds, and a timeout must be exceeded, not only reached.
const CLOCK_RESOLUTION: Nanos = Nanos::from_millis(1);

#[derive(Clone)]
pub(super) struct Channel {
    id: ChannelId,
    pub policy: Policy,
    connections: SortedMap<Peer, Connection>,
    /// The controller that the channel remembers. The quorum may have had another leader for a long time.
    controller: Option<Peer>,
    /// Requests for the controller that belong to no connection yet.
    queue: VecDeque<PendingRequest>,
    last_correlation_id: i32,
    /// The time at which the channel wakes by itself.
    pub wakes_at: Instant,
}

impl Channel {
    pub fn new(id: ChannelId, policy: Policy) -> Channel {
        Channel {
            id,
            policy,
            connections: SortedMap::new(),
            controller: None,
            queue: VecDeque::new(),
            last_correlation_id: 0,
            wakes_at: Instant::NEVER,
        }
    }

    /// Returns the connection that an open socket belongs to, and the channel's policy.
    #[inline(always)]
    pub fn connection(&mut self, peer: Peer) -> (&mut Connection, &Policy) {
        (self.connections.get_mut(&peer).expect("a socket belongs to a connection"), &self.policy)
    }

    /// Returns the time of the last traffic with a peer, if the channel closes idle connections.
    pub fn idle_since(&self, peer: Peer) -> Option<Instant> {
        self.connections.get(&peer).filter(|_| self.policy.closes_idle).map(|to| to.last_active)
    }

    /// Returns the remembered controller, if a request waits for it.
    pub fn awaited_controller(&self) -> Option<Peer> {
        self.controller.filter(|_| !self.is_quiet())
    }

    /// Takes a request for a peer, or for the controller if `to` is `None`. `encode` gets the correlation id and the
    /// client id.
    #[inline(always)]
    pub fn call(
        &mut self,
        io: &mut Io<'_>,
        to: Option<Peer>,
        (key, version): (ApiKey, i16),
        call: Call,
        encode: impl FnOnce(i32, &str) -> Rope,
    ) {
        let correlation_id = self.last_correlation_id.wrapping_add(1) & i32::MAX;
        self.last_correlation_id = correlation_id;
        let request = PendingRequest {
            call,
            key,
            version,
            correlation_id,
            frame: Some(encode(correlation_id, &self.policy.client_id)),
            created: io.now,
            deadline: io.now + self.policy.unsent_timeout,
        };

        // Most requests find an open connection, and nothing else that waits.
        if self.wakes_at == Instant::NEVER
            && let Some(connection) = to.or(self.controller).and_then(|peer| self.connections.get_mut(&peer))
            && connection.is_free()
        {
            connection.send(io, &self.policy, request);
            return self.sleep(io, self.policy.response_timeout);
        }
        self.enqueue(io, to, request);
    }

    #[inline(never)]
    fn enqueue(&mut self, io: &mut Io<'_>, to: Option<Peer>, request: PendingRequest) {
        assert_eq!(to.is_none(), self.policy.repeats_requests(), "{:?} has another route", self.id);

        self.notice_timeouts(io);
        match to {
            Some(peer) => self.connections.get_or_default(peer).queue(&self.policy, request),
            None => self.queue.push_back(request),
        }
        self.send_requests(io);
    }

    /// Handles a frame from a peer, and removes its header.
    #[inline(always)]
    pub fn on_response(&mut self, io: &mut Io<'_>, peer: Peer, frame: &mut Rope) -> Received {
        let request = match self.connection(peer).0.on_response(io.now, frame) {
            Ok(Some(request)) => request,
            Ok(None) => {
                self.poll(io);
                return Received::Nothing;
            }
            Err(reason) => {
                self.on_failure(io, peer, &reason);
                return Received::Nothing;
            }
        };

        if self.policy.repeats_requests() && is_not_controller(&request, frame) {
            self.connection(peer).0.in_flight = Some(request);
            self.on_failure(io, peer, "the peer is not the active controller");
            return Received::Nothing;
        }

        if self.is_quiet() {
            self.wakes_at = Instant::NEVER;
        } else {
            self.poll(io);
        }
        Received::Response { call: request.call, version: request.version }
    }

    /// Handles a connection that has failed or is given up.
    #[cold]
    #[inline(never)]
    pub fn on_failure(&mut self, io: &mut Io<'_>, peer: Peer, reason: &str) {
        self.disconnect(io, peer, reason);
        self.poll(io);
    }

    /// Remembers a new leader of the quorum, unless the channel has a controller or is about to look for one.
    pub fn on_quorum_leader(&mut self, leader: Option<Peer>) {
        if self.policy.repeats_requests() && self.controller.is_none() && self.queue.is_empty() {
            self.controller = leader;
        }
    }

    /// Closes all connections, and drops all requests without an outcome.
    pub fn shut_down(&mut self, io: &mut Io<'_>) {
        for (_, mut connection) in core::mem::take(&mut self.connections) {
            connection.close(io, &self.policy, "no longer needed");
        }
        self.queue.clear();
        self.wakes_at = Instant::NEVER;
    }

    /// Wakes the channel: it handles the timeouts that have expired, sends what it can, and sleeps again.
    #[inline(never)]
    pub fn poll(&mut self, io: &mut Io<'_>) {
        self.notice_timeouts(io);
        self.send_requests(io);
    }

    fn notice_timeouts(&mut self, io: &mut Io<'_>) {
        let exceeded = Instant(io.now.0.saturating_sub(CLOCK_RESOLUTION.0));
        for index in 0..self.connections.len() {
            let (&peer, connection) = self.connections.iter_mut().nth(index).expect("none is removed");

            // A fetcher closes its connection after any failure.
            let deadline =
                if self.policy.blocks { connection.next_deadline() } else { connection.peer_deadline() };
            if deadline <= exceeded {
                self.disconnect(io, peer, "a request timed out");
            } else if connection.end_backoff(io.now) {
                self.fail_unsent(io, peer, Instant::NEVER);
            } else {
                self.fail_unsent(io, peer, exceeded);
            }
        }
    }

    fn disconnect(&mut self, io: &mut Io<'_>, peer: Peer, reason: &str) {
        let (connection, policy) = self.connection(peer);
        connection.close(io, policy, reason);
        if let Some(request) = connection.in_flight.take() {
            connection.unsent.push_front(request);
        }
        self.fail_unsent(io, peer, Instant::NEVER);
    }

    /// Fails or repeats the requests for a peer whose deadline is at most `limit`.
    fn fail_unsent(&mut self, io: &mut Io<'_>, peer: Peer, limit: Instant) {
        let connection = self.connections.get_mut(&peer).expect("the caller has found the connection");
        while let Some(request) = connection.unsent.pop_front_if(|request| request.deadline <= limit) {
            self.controller = None;
            if self.policy.repeats_requests() && !connection.has_failed_authentication {
                self.queue.push_back(request);
            } else {
                io.outcomes.push_back((request.call, CallOutcome::Disconnected));
            }
        }
    }

    fn send_requests(&mut self, io: &mut Io<'_>) {
        if let Route::Controller { retry_limit, .. } = self.policy.route {
            self.route_to_controller(io, retry_limit);
        }
        for (&peer, connection) in &mut self.connections {
            connection.advance(io, &self.policy, (self.id, peer));
        }

        if self.is_quiet() {
            self.wakes_at = Instant::NEVER;
            return;
        }
        let delays = self.connections.values().filter_map(|connection| connection.longest_sleep(io.now));
        let lookup = (!self.queue.is_empty()).then_some(NO_CONTROLLER_BACKOFF);
        let mut timeout = delays.chain(lookup).fold(self.policy.response_timeout, Nanos::min);
        if self.policy.blocks
            && let Some(deadline) = self.connections.values().map(Connection::next_deadline).min()
        {
            timeout = timeout.min(deadline.since(io.now));
        }
        self.sleep(io, timeout);
    }

    /// Passes the queue to the connection of the remembered controller, except for requests that are too old.
    fn route_to_controller(&mut self, io: &mut Io<'_>, retry_limit: Option<Nanos>) {
        self.controller = self.controller.or(io.quorum_leader);

        for mut request in core::mem::take(&mut self.queue) {
            if retry_limit.is_some_and(|limit| io.now.since(request.created) >= limit) {
                io.outcomes.push_back((request.call, CallOutcome::TimedOut));
            } else if let Some(peer) = self.controller {
                request.deadline = io.now + self.policy.unsent_timeout;
                self.connections.get_or_default(peer).unsent.push_back(request);
            } else {
                self.queue.push_back(request);
            }
        }
    }

    #[inline(always)]
    fn is_quiet(&self) -> bool {
        self.queue.is_empty() && self.connections.values().all(Connection::is_quiet)
    }

    /// The slack decides a race: a peer that gives up on a request after the same timeout still gets to respond.
    #[inline(always)]
    fn sleep(&mut self, io: &mut Io<'_>, timeout: Nanos) {
        self.wakes_at = io.now + timeout + select_slack(timeout).max(CLOCK_RESOLUTION);
        *io.due = (*io.due).min(self.wakes_at);
    }
}

/// Returns true if a response has NOT_CONTROLLER anywhere (`AbstractResponse.errorCounts`).
#[inline(never)]
fn is_not_controller(request: &PendingRequest, body: &Rope) -> bool {
    const CODE: i16 = ErrorCode::NOT_CONTROLLER.0;

    let reader = &mut Reader::new(body);
    let version = request.version;
    let found = match request.key {
        ApiKey::Envelope => m::EnvelopeResponse::decode(reader, version).map(|it| it.error_code == CODE),
        ApiKey::CreateTopics => m::CreateTopicsResponse::decode(reader, version)
            .map(|it| it.topics.iter().any(|topic| topic.error_code == CODE)),
        ApiKey::AlterPartition => m::AlterPartitionResponse::decode(reader, version).map(|it| {
            let mut partitions = it.topics.iter().flat_map(|topic| &topic.partitions);
            it.error_code == CODE || partitions.any(|partition| partition.error_code == CODE)
        }),
        // These responses begin with the throttle time and the error.
        ApiKey::BrokerHeartbeat
        | ApiKey::BrokerRegistration
        | ApiKey::ControllerRegistration
        | ApiKey::AllocateProducerIds
        | ApiKey::AssignReplicasToDirs => reader.i32().and_then(|_| reader.i16()).map(|code| code == CODE),
        key => panic!("no channel sends {key} to the controller"),
    };
    found.unwrap_or(false)
}
