//! Sends Raft requests and responses over the node's connections, and decodes incoming responses.

use alloc::borrow::Cow;

use wire::error::ErrorCode;
use wire::messages as m;
use wire::sans_io::Nanos;
use wire::{ApiKey, Message, Reader, Rope};

use super::Api;
use super::change_rpc::{read_api_versions_response, read_update_voter_response};
use super::rpc::{self, MessageWriter, Request, Response};
use crate::ctx::Ctx;
use crate::net::{API_VERSIONS_VERSION, Call, Peer, RaftCall, RequestToken, api_versions_request};

/// Sends the response to a peer's request, in the request's version.
pub(super) fn reply(ctx: &mut Ctx<'_>, token: RequestToken, response: &Response, w: &MessageWriter<'_>) {
    let v = token.version;
    match response {
        Response::Rejected(error) => reply_rejected(ctx, token, *error),
        Response::Vote(status, granted) => {
            ctx.net.respond(ctx.out, token, &w.vote_response(v, *status, *granted))
        }
        Response::BeginQuorumEpoch(status) => {
            ctx.net.respond(ctx.out, token, &w.begin_quorum_epoch_response(v, *status));
        }
        Response::EndQuorumEpoch(status) => {
            ctx.net.respond(ctx.out, token, &w.end_quorum_epoch_response(v, *status))
        }
        Response::Fetch(status, fetched) => {
            ctx.net.respond(ctx.out, token, &w.fetch_response(v, *status, fetched))
        }
        Response::FetchSnapshot(status, chunk) => {
            ctx.net.respond(ctx.out, token, &w.fetch_snapshot_response(v, *status, chunk));
        }
        Response::DescribeQuorum(error, described) => {
            // A broker that has forwarded the request must look for the new leader. Kafka tells it so only for this
            // API (`RequestChannel.shouldReturnNotController`), and not for a change of the voters.
            let is_former_leader = *error == ErrorCode::NOT_LEADER_OR_FOLLOWER;
            if !(is_former_leader && ctx.net.fail_envelope(ctx.out, token, ErrorCode::NOT_CONTROLLER.0)) {
                ctx.net.respond(ctx.out, token, &w.describe_quorum_response(v, *error, described.as_ref()));
            }
        }
        Response::AddVoter(error, text) => {
            let error_message = text.as_deref().map(Cow::Borrowed);
            let response =
                m::AddRaftVoterResponse { error_code: error.0, error_message, ..Default::default() };
            ctx.net.respond(ctx.out, token, &response);
        }
        Response::RemoveVoter(error, text) => {
            let error_message = text.as_deref().map(Cow::Borrowed);
            let response =
                m::RemoveRaftVoterResponse { error_code: error.0, error_message, ..Default::default() };
            ctx.net.respond(ctx.out, token, &response);
        }
        Response::UpdateVoter(status) => ctx.net.respond(ctx.out, token, &w.update_voter_response(*status)),
        Response::Versions(_) => panic!("the Raft client never responds to ApiVersions"),
    }
}

/// Sends a response that has only a top-level error.
fn reply_rejected(ctx: &mut Ctx<'_>, token: RequestToken, error: ErrorCode) {
    let error_code = error.0;
    match token.key {
        ApiKey::Vote => {
            ctx.net.respond(ctx.out, token, &m::VoteResponse { error_code, ..Default::default() })
        }
        ApiKey::BeginQuorumEpoch => {
            ctx.net.respond(
                ctx.out,
                token,
                &m::BeginQuorumEpochResponse { error_code, ..Default::default() },
            );
        }
        ApiKey::EndQuorumEpoch => {
            ctx.net.respond(ctx.out, token, &m::EndQuorumEpochResponse { error_code, ..Default::default() });
        }
        ApiKey::Fetch => {
            ctx.net.respond(ctx.out, token, &m::FetchResponse { error_code, ..Default::default() })
        }
        ApiKey::FetchSnapshot => {
            ctx.net.respond(ctx.out, token, &m::FetchSnapshotResponse { error_code, ..Default::default() });
        }
        key => panic!("{key:?} is not a Raft API"),
    }
}

/// Sends a request to a peer. The network layer delivers its outcome later.
pub(super) fn send(
    ctx: &mut Ctx<'_>,
    peer: i32,
    call: RaftCall,
    request: &Request,
    w: &MessageWriter<'_>,
    timeout: Nanos,
) {
    let (now, to, owner) = (ctx.now, Peer::Controller(peer), Call::Raft(call));
    match request {
        Request::Vote(request_body) => ctx.net.call(now, ctx.out, to, &w.vote(request_body), 2, owner),
        Request::BeginQuorumEpoch(request_body) => {
            ctx.net.call(now, ctx.out, to, &w.begin_quorum_epoch(request_body), 1, owner);
        }
        Request::EndQuorumEpoch(request_body) => {
            ctx.net.call(now, ctx.out, to, &w.end_quorum_epoch(request_body), 1, owner)
        }
        Request::Fetch(request_body) => ctx.net.call(now, ctx.out, to, &w.fetch(request_body), 18, owner),
        Request::FetchSnapshot(request_body) => {
            ctx.net.call(now, ctx.out, to, &w.fetch_snapshot(request_body), 1, owner)
        }
        Request::DescribeQuorum => panic!("a replica never sends DescribeQuorum"),
        Request::AddVoter(request_body) => {
            let ms = timeout.as_millis().min(i32::MAX as u64) as i32;
            ctx.net.call(now, ctx.out, to, &w.add_voter(request_body, ms), 1, owner);
        }
        Request::RemoveVoter(request_body) => {
            ctx.net.call(now, ctx.out, to, &w.remove_voter(request_body), 0, owner);
        }
        Request::UpdateVoter(request_body) => {
            ctx.net.call(now, ctx.out, to, &w.update_voter(request_body), 0, owner);
        }
        Request::ApiVersions => {
            ctx.net.call(now, ctx.out, to, &api_versions_request(), API_VERSIONS_VERSION, owner);
        }
    }
}

/// Decodes a response body, or returns `None` if it is malformed. Calls `learn` for each node endpoint in it.
pub(super) fn decode_response(
    api: Api,
    body: &Rope,
    version: i16,
    learn: &mut dyn FnMut(i32, &str, u16),
) -> Option<Response> {
    fn decode<'a, M: Message<'a>>(body: &'a Rope, version: i16) -> Option<M> {
        let mut reader = Reader::new(body);
        let message = M::decode(&mut reader, version).ok()?;
        reader.finish().ok()?;
        Some(message)
    }
    Some(match api {
        Api::Vote => {
            let response: m::VoteResponse<'_> = decode(body, version)?;
            response
                .node_endpoints
                .iter()
                .for_each(|endpoint| learn(endpoint.node_id, &endpoint.host, endpoint.port));
            rpc::read_vote_response(&response)
        }
        Api::BeginQuorumEpoch => {
            let response: m::BeginQuorumEpochResponse<'_> = decode(body, version)?;
            response
                .node_endpoints
                .iter()
                .for_each(|endpoint| learn(endpoint.node_id, &endpoint.host, endpoint.port));
            rpc::read_begin_quorum_epoch_response(&response)
        }
        Api::EndQuorumEpoch => {
            let response: m::EndQuorumEpochResponse<'_> = decode(body, version)?;
            response
                .node_endpoints
                .iter()
                .for_each(|endpoint| learn(endpoint.node_id, &endpoint.host, endpoint.port));
            rpc::read_end_quorum_epoch_response(&response)
        }
        Api::Fetch => {
            let response: m::FetchResponse<'_> = decode(body, version)?;
            let port = |port: i32| u16::try_from(port).unwrap_or(0);
            response
                .node_endpoints
                .iter()
                .for_each(|endpoint| learn(endpoint.node_id, &endpoint.host, port(endpoint.port)));
            rpc::read_fetch_response(response)
        }
        Api::FetchSnapshot => {
            let response: m::FetchSnapshotResponse<'_> = decode(body, version)?;
            response
                .node_endpoints
                .iter()
                .for_each(|endpoint| learn(endpoint.node_id, &endpoint.host, endpoint.port));
            rpc::read_fetch_snapshot_response(response)
        }
        Api::ApiVersions => {
            let response: m::ApiVersionsResponse<'_> = decode(body, version)?;
            read_api_versions_response(&response)
        }
        Api::AddVoter => {
            let response: m::AddRaftVoterResponse<'_> = decode(body, version)?;
            Response::AddVoter(ErrorCode(response.error_code), None)
        }
        Api::RemoveVoter => {
            let response: m::RemoveRaftVoterResponse<'_> = decode(body, version)?;
            Response::RemoveVoter(ErrorCode(response.error_code), None)
        }
        Api::UpdateVoter => {
            let response: m::UpdateRaftVoterResponse<'_> = decode(body, version)?;
            let endpoint = &response.current_leader;
            if !endpoint.host.is_empty() {
                learn(endpoint.leader_id, &endpoint.host, u16::try_from(endpoint.port).unwrap_or(0));
            }
            read_update_voter_response(&response)
        }
    })
}
