//! The requests that a node sends to other nodes: it finds the channel of each request and of each socket.

use alloc::collections::VecDeque;

use wire::frame::encode_request;
use wire::sans_io::{ConnId, Endpoint, Instant, Nanos, Now};
use wire::sorted::SortedMap;
use wire::{ApiKey, Request, Rope};

use super::channel::Channel;
use super::{Call, CallOutcome, ChannelId, Conn, Conns, Net, Peer, Received};
use crate::Rng;
use crate::io::Outputs;

const HAS_CHANNEL: &str = "a channel lives as long as its requests and sockets";

/// The parts of a node that a channel borrows while it runs.
pub(super) struct Io<'a> {
    pub now: Instant,
    pub out: &'a mut Outputs,
    pub conns: &'a mut Conns,
    pub endpoints: &'a SortedMap<Peer, Endpoint>,
    pub outcomes: &'a mut VecDeque<(Call, CallOutcome)>,
    pub jitter: &'a mut Rng,
    pub quorum_leader: Option<Peer>,
    /// A lower bound on the time at which any channel wakes.
    pub due: &'a mut Instant,
}

impl Net {
    #[inline(always)]
    pub(super) fn channel<'a>(
        &'a mut self,
        now: Instant,
        out: &'a mut Outputs,
        id: ChannelId,
    ) -> (&'a mut Channel, Io<'a>) {
        let io = Io {
            now,
            out,
            quorum_leader: self.active_controller,
            conns: &mut self.conns,
            endpoints: &self.endpoints,
            outcomes: &mut self.outcomes,
            jitter: &mut self.jitter,
            due: &mut self.calls_due,
        };
        (self.channels.entry(id).or_insert_with(|| Channel::new(id, self.fetcher_policy.clone())), io)
    }

    /// Sends a request to a peer. Its outcome is delivered exactly once, unless its channel is shut down.
    pub fn call<'r, R: Request<'r>>(
        &mut self,
        now: Now,
        out: &mut Outputs,
        to: Peer,
        request: &R,
        version: i16,
        call: Call,
    ) {
        self.call_with(now, out, Some(to), (R::KEY, version), call, encoder(request, version));
    }

    /// Like [`Net::call`], for the controller that the request's channel remembers. The channel repeats the request,
    /// so the outcome is never NOT_CONTROLLER.
    pub fn call_controller<'r, R: Request<'r>>(
        &mut self,
        now: Now,
        out: &mut Outputs,
        request: &R,
        version: i16,
        call: Call,
    ) {
        self.call_with(now, out, None, (R::KEY, version), call, encoder(request, version));
    }

    /// Like [`Net::call`], or [`Net::call_controller`] if `to` is `None`. `encode` builds the size-prefixed frame from
    /// the correlation id and the client id.
    pub fn call_with(
        &mut self,
        now: Now,
        out: &mut Outputs,
        to: Option<Peer>,
        api: (ApiKey, i16),
        call: Call,
        encode: impl FnOnce(i32, &str) -> Rope,
    ) {
        let (channel, mut io) = self.channel(now.mono, out, call.channel());
        channel.call(&mut io, to, api, call, encode);
    }

    /// Returns how long a sender to the controller pauses after a failure, if it has had `earlier_failures` in a row.
    pub fn retry_backoff(&mut self, id: ChannelId, earlier_failures: u32) -> Nanos {
        self.channels.get(&id).expect(HAS_CHANNEL).policy.retry_backoff(earlier_failures, &mut self.jitter)
    }

    /// Closes the connections of a channel, and drops its requests without an outcome.
    #[cold]
    #[inline(never)]
    pub fn shut_down_channel(&mut self, now: Now, out: &mut Outputs, id: ChannelId) {
        let (channel, mut io) = self.channel(now.mono, out, id);
        channel.shut_down(&mut io);
    }

    /// Returns the next outcome of a request that ended without a response.
    pub fn next_outcome(&mut self) -> Option<(Call, CallOutcome)> {
        self.outcomes.pop_front()
    }

    /// Returns the active controller according to this node's quorum state.
    pub fn active_controller(&self) -> Option<Peer> {
        self.active_controller
    }

    pub(crate) fn awaited_controller(&self, id: ChannelId) -> Option<Peer> {
        self.channels.get(&id)?.awaited_controller()
    }

    /// Records a change of the quorum's leader. `None` means that it is unknown.
    pub fn set_active_controller(&mut self, leader: Option<i32>) {
        self.active_controller = leader.map(Peer::Controller);
        for channel in self.channels.values_mut() {
            channel.on_quorum_leader(self.active_controller);
        }
    }

    /// Returns the channel and the peer of an outbound connection.
    pub(crate) fn channel_of(&self, conn: ConnId) -> Option<(ChannelId, Peer)> {
        if let Conn::Out(id, peer) = self.conns.get(conn)? { Some((*id, *peer)) } else { None }
    }

    /// Handles the establishment of an outbound connection.
    pub fn on_connected(&mut self, now: Now, out: &mut Outputs, conn: ConnId) {
        let Some((id, peer)) = self.channel_of(conn) else { return };
        let mechanism = self.mechanism_for(peer);

        let (channel, mut io) = self.channel(now.mono, out, id);
        let (connection, policy) = channel.connection(peer);
        connection.on_connected(&mut io, policy, mechanism);
        channel.poll(&mut io);

        self.arm_idle(now.mono);
    }

    #[inline(always)]
    pub(super) fn on_response(
        &mut self,
        now: Now,
        out: &mut Outputs,
        (id, peer): (ChannelId, Peer),
        frame: &mut Rope,
    ) -> Received {
        if self.sasl.is_some() && self.handle_sasl_response(now, out, (id, peer), frame) {
            return Received::Nothing;
        }
        let (channel, mut io) = self.channel(now.mono, out, id);
        channel.on_response(&mut io, peer, frame)
    }

    /// Handles an outbound connection that has failed, or gives it up for `reason`.
    #[cold]
    #[inline(never)]
    pub(crate) fn fail_connection(
        &mut self,
        now: Instant,
        out: &mut Outputs,
        (id, peer): (ChannelId, Peer),
        reason: &str,
    ) {
        let (channel, mut io) = self.channel(now, out, id);
        channel.on_failure(&mut io, peer, reason);
    }

    /// Wakes the channels whose sleep has ended.
    pub(super) fn wake_channels(&mut self, now: Instant, out: &mut Outputs) {
        while let Some((&id, _)) = self.channels.iter().find(|(_, channel)| channel.wakes_at <= now) {
            let (channel, mut io) = self.channel(now, out, id);
            channel.poll(&mut io);
            assert!(channel.wakes_at > now, "{id:?} would wake for ever");
        }
        self.calls_due =
            self.channels.values().map(|channel| channel.wakes_at).fold(self.calls_due, Instant::min);
    }
}

fn encoder<'r, R: Request<'r>>(request: &R, version: i16) -> impl FnOnce(i32, &str) -> Rope {
    move |correlation_id, client_id| {
        encode_request(version, correlation_id, Some(client_id), request)
            .unwrap_or_else(|error| panic!("cannot encode a {} request: {error}", R::KEY))
    }
}
