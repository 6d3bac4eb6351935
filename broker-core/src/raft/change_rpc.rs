//! Requests and responses for voter changes (KIP-853), and their conversion to and from the wire format.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use wire::Uuid;
use wire::error::ErrorCode;
use wire::messages as m;
use wire::sans_io::Endpoint;

use super::rpc::{LeaderAndEpoch, MessageWriter, Request, Response};
use super::voters::{ReplicaKey, VoterNode};

/// Name of the feature that versions the quorum's control records.
const KRAFT_VERSION: &str = "kraft.version";

/// Listeners, by name.
pub(super) type Listeners = Vec<(Arc<str>, Endpoint)>;

/// AddRaftVoter: promotes an observer to a voter.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct AddVoter {
    pub(super) cluster_id: Option<String>,
    /// `None` if the id is negative.
    pub(super) voter: Option<ReplicaKey>,
    pub(super) listeners: Listeners,
    /// True if the response waits for the commit, false if only for the append.
    pub(super) ack_when_committed: bool,
}

/// RemoveRaftVoter: demotes a voter to an observer.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct RemoveVoter {
    pub(super) cluster_id: Option<String>,
    /// `None` if the id is negative.
    pub(super) voter: Option<ReplicaKey>,
}

/// UpdateRaftVoter: a voter reports its current listeners and supported versions.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct UpdateVoter {
    pub(super) cluster_id: Option<String>,
    pub(super) epoch: i32,
    pub(super) node: VoterNode,
}

/// The relevant parts of a new voter's ApiVersions response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct SupportedVersions {
    pub(super) error: ErrorCode,
    /// Minimum and maximum supported kraft.version.
    pub(super) kraft: Option<(i16, i16)>,
}

fn owned(text: &Option<Cow<'_, str>>) -> Option<String> {
    text.as_deref().map(str::to_string)
}

fn key(id: i32, directory_id: Uuid) -> Option<ReplicaKey> {
    (id >= 0).then(|| ReplicaKey::new(id, directory_id))
}

/// Listener names are case-insensitive, and normalized to upper case.
fn listener(name: &str, host: &str, port: u16) -> (Arc<str>, Endpoint) {
    (Arc::from(name.to_uppercase()), Endpoint::new(host, port))
}

// --- parsing requests

pub(super) fn read_add_voter(request: &m::AddRaftVoterRequest<'_>) -> Request {
    Request::AddVoter(AddVoter {
        cluster_id: owned(&request.cluster_id),
        voter: key(request.voter_id, request.voter_directory_id),
        listeners: request.listeners.iter().map(|l| listener(&l.name, &l.host, l.port)).collect(),
        ack_when_committed: request.ack_when_committed,
    })
}

pub(super) fn read_remove_voter(request: &m::RemoveRaftVoterRequest<'_>) -> Request {
    Request::RemoveVoter(RemoveVoter {
        cluster_id: owned(&request.cluster_id),
        voter: key(request.voter_id, request.voter_directory_id),
    })
}

pub(super) fn read_update_voter(request: &m::UpdateRaftVoterRequest<'_>) -> Request {
    let feature = &request.kraft_version_feature;
    Request::UpdateVoter(UpdateVoter {
        cluster_id: owned(&request.cluster_id),
        epoch: request.current_leader_epoch,
        node: VoterNode {
            key: ReplicaKey::new(request.voter_id, request.voter_directory_id),
            listeners: request.listeners.iter().map(|l| listener(&l.name, &l.host, l.port)).collect(),
            supported_kraft_versions: (feature.min_supported_version, feature.max_supported_version),
        },
    })
}

// --- building requests and responses

impl<'a> MessageWriter<'a> {
    pub(super) fn add_voter<'r>(&self, add: &'r AddVoter, timeout_ms: i32) -> m::AddRaftVoterRequest<'r> {
        use m::add_raft_voter_request::Listener;
        let (id, directory) = parts(add.voter);
        let listener = |(name, endpoint): &'r (Arc<str>, Endpoint)| Listener {
            name: Cow::Borrowed(name),
            host: Cow::Borrowed(&endpoint.host),
            port: endpoint.port,
        };
        m::AddRaftVoterRequest {
            cluster_id: add.cluster_id.as_deref().map(Cow::Borrowed),
            timeout_ms,
            voter_id: id,
            voter_directory_id: directory,
            listeners: add.listeners.iter().map(listener).collect(),
            ack_when_committed: add.ack_when_committed,
        }
    }

    pub(super) fn remove_voter<'r>(&self, remove: &'r RemoveVoter) -> m::RemoveRaftVoterRequest<'r> {
        let (voter_id, voter_directory_id) = parts(remove.voter);
        let cluster_id = remove.cluster_id.as_deref().map(Cow::Borrowed);
        m::RemoveRaftVoterRequest { cluster_id, voter_id, voter_directory_id }
    }

    pub(super) fn update_voter<'r>(&self, update: &'r UpdateVoter) -> m::UpdateRaftVoterRequest<'r> {
        use m::update_raft_voter_request::{KRaftVersionFeature, Listener};
        let listener = |(name, endpoint): &'r (Arc<str>, Endpoint)| Listener {
            name: Cow::Borrowed(name),
            host: Cow::Borrowed(&endpoint.host),
            port: endpoint.port,
        };
        let (min_supported_version, max_supported_version) = update.node.supported_kraft_versions;
        m::UpdateRaftVoterRequest {
            cluster_id: update.cluster_id.as_deref().map(Cow::Borrowed),
            current_leader_epoch: update.epoch,
            voter_id: update.node.key.id,
            voter_directory_id: update.node.key.directory_id,
            listeners: update.node.listeners.iter().map(listener).collect(),
            kraft_version_feature: KRaftVersionFeature { min_supported_version, max_supported_version },
        }
    }

    pub(super) fn update_voter_response(&self, status: LeaderAndEpoch) -> m::UpdateRaftVoterResponse<'a> {
        use m::update_raft_voter_response::CurrentLeader;
        let endpoint = self.find_leader_endpoint(status.leader);
        m::UpdateRaftVoterResponse {
            throttle_time_ms: 0,
            error_code: status.error.0,
            current_leader: CurrentLeader {
                leader_id: status.leader.unwrap_or(-1),
                leader_epoch: status.epoch,
                host: endpoint.map_or(Cow::Borrowed(""), |endpoint| Cow::Borrowed(&*endpoint.host)),
                port: endpoint.map_or(0, |endpoint| i32::from(endpoint.port)),
            },
        }
    }
}

fn parts(key: Option<ReplicaKey>) -> (i32, Uuid) {
    key.map_or((-1, Uuid::ZERO), |key| (key.id, key.directory_id))
}

// --- parsing responses

pub(super) fn read_api_versions_response(response: &m::ApiVersionsResponse<'_>) -> Response {
    let kraft = response.supported_features.iter().find(|feature| feature.name == KRAFT_VERSION);
    Response::Versions(SupportedVersions {
        error: ErrorCode(response.error_code),
        kraft: kraft.map(|feature| (feature.min_version, feature.max_version)),
    })
}

pub(super) fn read_update_voter_response(response: &m::UpdateRaftVoterResponse<'_>) -> Response {
    let leader = response.current_leader.leader_id;
    Response::UpdateVoter(LeaderAndEpoch {
        error: ErrorCode(response.error_code),
        leader: (leader >= 0).then_some(leader),
        epoch: response.current_leader.leader_epoch,
    })
}
