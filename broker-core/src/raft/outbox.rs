//! Outgoing messages and peer endpoints. Nothing is sent before the election state is durable.

use wire::sans_io::Endpoint;

use super::open::FIRST_BOOTSTRAP_PEER;
use super::rpc::{MessageWriter, Request, Response};
use super::{Api, Io, Raft, transport};
use crate::ctx::Ctx;
use crate::net::{Peer, RaftCall, RequestToken};

/// A message waiting to be sent.
#[derive(Clone, Debug)]
pub(super) enum Effect {
    Reply(RequestToken, Response),
    Send(i32, RaftCall, Request),
}

impl Raft {
    /// Queues a request if the peer is ready for one. Returns true if it was queued.
    pub(super) fn send(&mut self, io: &Io<'_>, peer: i32, request: Request) -> bool {
        if !self.requests.is_ready(peer, io.now.mono) {
            return false;
        }
        let api = match &request {
            Request::Vote(_) => Api::Vote,
            Request::BeginQuorumEpoch(_) => Api::BeginQuorumEpoch,
            Request::EndQuorumEpoch(_) => Api::EndQuorumEpoch,
            Request::Fetch(_) => Api::Fetch,
            Request::FetchSnapshot(_) => Api::FetchSnapshot,
            Request::ApiVersions => Api::ApiVersions,
            Request::AddVoter(_) => Api::AddVoter,
            Request::RemoveVoter(_) => Api::RemoveVoter,
            Request::UpdateVoter(_) => Api::UpdateVoter,
            Request::DescribeQuorum => panic!("a replica never sends DescribeQuorum"),
        };
        let call = self.requests.on_request_sent(peer, io.now.mono);
        self.outbox.push(Effect::Send(peer, RaftCall { peer, call, api }, request));
        true
    }

    /// Returns a peer's endpoint: from the log for voters, from peers for the leader, and from the
    /// configuration for bootstrap servers.
    pub(super) fn peer_endpoint(&self, peer: i32) -> Option<&Endpoint> {
        if peer > FIRST_BOOTSTRAP_PEER {
            let joining = self.change.as_ref().and_then(|change| change.pending_listeners(peer)?.first());
            let known = self.quorum.voters.last().endpoint(peer).or(joining.map(|(_, endpoint)| endpoint));
            return known.or_else(|| self.learned_endpoints.get(&peer));
        }
        self.config.bootstrap_servers.get((FIRST_BOOTSTRAP_PEER - peer) as usize)
    }

    /// Records an endpoint reported by a peer. Voter endpoints in the log take precedence.
    pub(super) fn learn_endpoint(&mut self, id: i32, host: &str, port: u16) {
        let known =
            self.peer_endpoint(id).is_some_and(|endpoint| &*endpoint.host == host && endpoint.port == port);
        if id >= 0 && !known && self.quorum.voters.last().endpoint(id).is_none() {
            self.learned_endpoints.insert(id, Endpoint::new(host, port));
        }
    }

    pub(super) fn send_effects(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_persisting_election() || self.outbox.is_empty() {
            return;
        }
        let effects = core::mem::take(&mut self.outbox);
        let writer = self.writer();
        for effect in &effects {
            match effect {
                Effect::Reply(token, response) => transport::reply(ctx, *token, response, &writer),
                Effect::Send(peer, call, request) => {
                    let (to, endpoint) = (Peer::Controller(*peer), self.peer_endpoint(*peer));
                    if let Some(endpoint) =
                        endpoint.filter(|endpoint| ctx.net.endpoint(to) != Some(*endpoint))
                    {
                        ctx.net.set_endpoint(to, endpoint.clone());
                    }
                    transport::send(ctx, *peer, *call, request, &writer, self.config.request_timeout);
                }
            }
        }
    }

    pub(super) fn writer(&self) -> MessageWriter<'_> {
        let leader = self.quorum.leader();
        let own =
            self.config.listeners.first().map(|(_, endpoint)| endpoint).filter(|_| self.quorum.is_leader());
        let endpoint = own.or_else(|| leader.and_then(|id| self.peer_endpoint(id)));
        MessageWriter {
            cluster_id: &self.config.cluster_id,
            voters: self.quorum.voters.last(),
            local: &self.config.listeners,
            leader_endpoint: leader.zip(endpoint),
        }
    }
}
