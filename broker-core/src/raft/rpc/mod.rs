//! Raft requests and responses, independent of the wire format.
//!
//! Messages are small owned values, so that an input can be queued while the election state is being
//! persisted, and so that the protocol logic is free of the nesting of topics and partitions. This module
//! converts them to and from Kafka's messages, and rejects messages for another cluster or partition.

mod write;

use alloc::string::String;
use alloc::vec::Vec;
use wire::error::ErrorCode;
use wire::messages as m;
use wire::{Rope, Uuid};

use super::change_rpc::{AddVoter, RemoveVoter, SupportedVersions, UpdateVoter};
use super::state::OffsetAndEpoch;
use super::voters::ReplicaKey;
pub(super) use write::MessageWriter;

/// The topic of the metadata log.
pub const METADATA_TOPIC: &str = "__cluster_metadata";

/// A request to a replica of the metadata log.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Request {
    Vote(Vote),
    BeginQuorumEpoch(BeginQuorumEpoch),
    EndQuorumEpoch(EndQuorumEpoch),
    Fetch(Fetch),
    FetchSnapshot(FetchSnapshot),
    /// Sent by clients, and by brokers on their behalf.
    DescribeQuorum,
    /// Sent by clients, by brokers on their behalf, and by a controller that auto-joins.
    AddVoter(AddVoter),
    RemoveVoter(RemoveVoter),
    UpdateVoter(UpdateVoter),
    /// Sent to a node that is about to become a voter.
    ApiVersions,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Vote {
    /// The intended recipient.
    pub(super) voter: Option<ReplicaKey>,
    pub(super) replica: ReplicaKey,
    /// The candidate's new epoch, or its current epoch in a pre-vote.
    pub(super) epoch: i32,
    /// The end of the candidate's log.
    pub(super) last: OffsetAndEpoch,
    pub(super) pre_vote: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct BeginQuorumEpoch {
    /// The intended recipient.
    pub(super) voter: Option<ReplicaKey>,
    pub(super) leader: i32,
    pub(super) epoch: i32,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct EndQuorumEpoch {
    pub(super) leader: i32,
    pub(super) epoch: i32,
    pub(super) preferred_candidates: Vec<ReplicaKey>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Fetch {
    pub(super) replica: ReplicaKey,
    pub(super) epoch: i32,
    /// The end of the fetching replica's log.
    pub(super) from: OffsetAndEpoch,
    /// The replica's high watermark, or -1 if unknown. Replicas that predate KIP-1166 appear to be fully up
    /// to date.
    pub(super) high_watermark: i64,
    pub(super) max_bytes: i32,
    pub(super) max_wait_ms: i32,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct FetchSnapshot {
    pub(super) replica: ReplicaKey,
    pub(super) epoch: i32,
    pub(super) snapshot: OffsetAndEpoch,
    pub(super) position: i64,
    pub(super) max_bytes: i32,
}

/// The response to a [`Request`].
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Response {
    /// A top-level error.
    Rejected(ErrorCode),
    Vote(LeaderAndEpoch, bool),
    BeginQuorumEpoch(LeaderAndEpoch),
    EndQuorumEpoch(LeaderAndEpoch),
    Fetch(LeaderAndEpoch, FetchData),
    FetchSnapshot(LeaderAndEpoch, SnapshotChunk),
    DescribeQuorum(ErrorCode, Option<QuorumDescription>),
    /// The string replaces the error code's default message.
    AddVoter(ErrorCode, Option<String>),
    RemoveVoter(ErrorCode, Option<String>),
    UpdateVoter(LeaderAndEpoch),
    Versions(SupportedVersions),
}

/// The responder's leader and epoch, with the error code. Every response carries them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LeaderAndEpoch {
    pub(super) error: ErrorCode,
    pub(super) leader: Option<i32>,
    pub(super) epoch: i32,
}

/// Payload of a Fetch response.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct FetchData {
    pub(super) high_watermark: Option<i64>,
    pub(super) log_start_offset: i64,
    pub(super) diverging: Option<OffsetAndEpoch>,
    pub(super) snapshot: Option<OffsetAndEpoch>,
    pub(super) records: Rope,
}

/// Payload of a FetchSnapshot response.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct SnapshotChunk {
    /// `None` if the leader does not have the snapshot.
    pub(super) snapshot: Option<OffsetAndEpoch>,
    pub(super) size: i64,
    pub(super) position: i64,
    pub(super) bytes: Rope,
}

/// Payload of a DescribeQuorum response.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct QuorumDescription {
    pub(super) leader: i32,
    pub(super) epoch: i32,
    pub(super) high_watermark: Option<i64>,
    pub(super) voters: Vec<ReplicaDescription>,
    pub(super) observers: Vec<ReplicaDescription>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct ReplicaDescription {
    pub(super) key: ReplicaKey,
    pub(super) log_end_offset: i64,
    pub(super) last_fetch_ms: i64,
    pub(super) last_caught_up_ms: i64,
}

// --- parsing requests

/// Returns the single partition of a message, which must be that of the metadata log.
fn metadata_partition<'t, T, P>(
    topics: &'t [T],
    is_metadata: impl Fn(&'t T) -> bool,
    partitions: impl Fn(&'t T) -> &'t [P],
    index: impl Fn(&P) -> i32,
) -> Result<&'t P, ErrorCode> {
    match topics {
        [topic] if is_metadata(topic) => match partitions(topic) {
            [partition] if index(partition) == 0 => Ok(partition),
            _ => Err(ErrorCode::INVALID_REQUEST),
        },
        _ => Err(ErrorCode::INVALID_REQUEST),
    }
}

/// Like [`metadata_partition`], for the APIs that name the topic. `parts` returns its name and its partitions.
fn named_partition<'t, T, P>(
    topics: &'t [T],
    parts: impl Fn(&'t T) -> (&'t str, &'t [P]),
    index: impl Fn(&P) -> i32,
) -> Result<&'t P, ErrorCode> {
    metadata_partition(topics, |t| parts(t).0 == METADATA_TOPIC, |t| parts(t).1, index)
}

fn check_cluster(cluster_id: &str, given: Option<&str>) -> Result<(), ErrorCode> {
    match given {
        Some(given) if given != cluster_id => Err(ErrorCode::INCONSISTENT_CLUSTER_ID),
        _ => Ok(()),
    }
}

fn voter_key(id: i32, directory_id: Uuid) -> Option<ReplicaKey> {
    (id >= 0).then(|| ReplicaKey::new(id, directory_id))
}

pub(super) fn read_vote(request: &m::VoteRequest<'_>, cluster_id: &str) -> Result<Request, ErrorCode> {
    check_cluster(cluster_id, request.cluster_id.as_deref())?;
    let p = named_partition(&request.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
    Ok(Request::Vote(Vote {
        voter: voter_key(request.voter_id, p.voter_directory_id),
        replica: ReplicaKey::new(p.replica_id, p.replica_directory_id),
        epoch: p.replica_epoch,
        last: OffsetAndEpoch::new(p.last_offset, p.last_offset_epoch),
        pre_vote: p.pre_vote,
    }))
}

pub(super) fn read_begin_quorum_epoch(
    request: &m::BeginQuorumEpochRequest<'_>,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(cluster_id, request.cluster_id.as_deref())?;
    let p = named_partition(&request.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
    let voter = voter_key(request.voter_id, p.voter_directory_id);
    Ok(Request::BeginQuorumEpoch(BeginQuorumEpoch { voter, leader: p.leader_id, epoch: p.leader_epoch }))
}

pub(super) fn read_end_quorum_epoch(
    request: &m::EndQuorumEpochRequest<'_>,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(cluster_id, request.cluster_id.as_deref())?;
    let p = named_partition(&request.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
    let candidates = p.preferred_candidates.iter().map(|c| (c.candidate_id, c.candidate_directory_id));
    let successors = p.preferred_successors.iter().map(|id| (*id, Uuid::ZERO));
    let preferred_candidates =
        candidates.chain(successors).map(|(id, dir)| ReplicaKey::new(id, dir)).collect();
    Ok(Request::EndQuorumEpoch(EndQuorumEpoch {
        leader: p.leader_id,
        epoch: p.leader_epoch,
        preferred_candidates,
    }))
}

pub(super) fn read_fetch(request: &m::FetchRequest<'_>, cluster_id: &str) -> Result<Request, ErrorCode> {
    check_cluster(cluster_id, request.cluster_id.as_deref())?;
    let is_metadata = |t: &m::fetch_request::FetchTopic<'_>| {
        t.topic_id == Uuid::METADATA_TOPIC || (t.topic_id.is_zero() && t.topic == METADATA_TOPIC)
    };
    let p = metadata_partition(&request.topics, is_metadata, |t| &t.partitions, |p| p.partition)?;
    let id = if request.replica_state.replica_id >= 0 {
        request.replica_state.replica_id
    } else {
        request.replica_id
    };
    Ok(Request::Fetch(Fetch {
        replica: ReplicaKey::new(id, p.replica_directory_id),
        epoch: p.current_leader_epoch,
        from: OffsetAndEpoch::new(p.fetch_offset, p.last_fetched_epoch),
        high_watermark: p.high_watermark,
        max_bytes: request.max_bytes,
        max_wait_ms: request.max_wait_ms,
    }))
}

pub(super) fn read_fetch_snapshot(
    request: &m::FetchSnapshotRequest<'_>,
    cluster_id: &str,
) -> Result<Request, ErrorCode> {
    check_cluster(cluster_id, request.cluster_id.as_deref())?;
    let p = metadata_partition(&request.topics, |_| true, |t| &t.partitions, |p| p.partition);
    let known = request.topics.first().is_some_and(|t| t.name == METADATA_TOPIC);
    let p = p.map_err(|error| if known { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION } else { error })?;
    if !known {
        return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    }
    Ok(Request::FetchSnapshot(FetchSnapshot {
        replica: ReplicaKey::new(request.replica_id, p.replica_directory_id),
        epoch: p.current_leader_epoch,
        snapshot: OffsetAndEpoch::new(p.snapshot_id.end_offset, p.snapshot_id.epoch),
        position: p.position,
        max_bytes: request.max_bytes,
    }))
}

pub(super) fn read_describe_quorum(request: &m::DescribeQuorumRequest<'_>) -> Result<Request, ErrorCode> {
    named_partition(&request.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)
        .map(|_| Request::DescribeQuorum)
        .map_err(|_| ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
}

// --- parsing responses

fn leader_and_epoch(error: i16, leader: i32, epoch: i32) -> LeaderAndEpoch {
    LeaderAndEpoch { error: ErrorCode(error), leader: (leader >= 0).then_some(leader), epoch }
}

/// Converts a response's top-level error code into a `Result`.
fn check_top_level_error(error_code: i16) -> Result<(), ErrorCode> {
    if error_code == 0 { Ok(()) } else { Err(ErrorCode(error_code)) }
}

/// Turns an error into [`Response::Rejected`].
fn or_rejected(response: Result<Response, ErrorCode>) -> Response {
    response.unwrap_or_else(Response::Rejected)
}

pub(super) fn read_vote_response(response: &m::VoteResponse<'_>) -> Response {
    or_rejected(check_top_level_error(response.error_code).and_then(|()| {
        let p = named_partition(&response.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
        Ok(Response::Vote(leader_and_epoch(p.error_code, p.leader_id, p.leader_epoch), p.vote_granted))
    }))
}

pub(super) fn read_begin_quorum_epoch_response(response: &m::BeginQuorumEpochResponse<'_>) -> Response {
    or_rejected(check_top_level_error(response.error_code).and_then(|()| {
        let p = named_partition(&response.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
        Ok(Response::BeginQuorumEpoch(leader_and_epoch(p.error_code, p.leader_id, p.leader_epoch)))
    }))
}

pub(super) fn read_end_quorum_epoch_response(response: &m::EndQuorumEpochResponse<'_>) -> Response {
    or_rejected(check_top_level_error(response.error_code).and_then(|()| {
        let p = named_partition(&response.topics, |t| (&t.topic_name, &t.partitions), |p| p.partition_index)?;
        Ok(Response::EndQuorumEpoch(leader_and_epoch(p.error_code, p.leader_id, p.leader_epoch)))
    }))
}

pub(super) fn read_fetch_response(response: m::FetchResponse<'_>) -> Response {
    let is_metadata = |t: &m::fetch_response::FetchableTopicResponse<'_>| {
        t.topic_id == Uuid::METADATA_TOPIC || (t.topic_id.is_zero() && t.topic == METADATA_TOPIC)
    };
    or_rejected(check_top_level_error(response.error_code).and_then(|()| {
        let p =
            metadata_partition(&response.responses, is_metadata, |t| &t.partitions, |p| p.partition_index)?;
        let status =
            leader_and_epoch(p.error_code, p.current_leader.leader_id, p.current_leader.leader_epoch);
        // A position with only one part missing is kept as it is, for the follower to reject.
        let point = |epoch: i32, offset: i64| {
            (epoch != -1 || offset != -1).then(|| OffsetAndEpoch::new(offset, epoch))
        };
        let fetched = FetchData {
            high_watermark: (p.high_watermark >= 0).then_some(p.high_watermark),
            log_start_offset: p.log_start_offset,
            diverging: point(p.diverging_epoch.epoch, p.diverging_epoch.end_offset),
            snapshot: point(p.snapshot_id.epoch, p.snapshot_id.end_offset),
            records: p.records.clone().unwrap_or_default(),
        };
        Ok(Response::Fetch(status, fetched))
    }))
}

pub(super) fn read_fetch_snapshot_response(response: m::FetchSnapshotResponse<'_>) -> Response {
    or_rejected(check_top_level_error(response.error_code).and_then(|()| {
        let p = named_partition(&response.topics, |t| (&t.name, &t.partitions), |p| p.index)?;
        let status =
            leader_and_epoch(p.error_code, p.current_leader.leader_id, p.current_leader.leader_epoch);
        let known = p.error_code == 0 && p.snapshot_id.end_offset >= 0 && p.snapshot_id.epoch >= 0;
        let chunk = SnapshotChunk {
            snapshot: known.then(|| OffsetAndEpoch::new(p.snapshot_id.end_offset, p.snapshot_id.epoch)),
            size: p.size,
            position: p.position,
            bytes: p.unaligned_records.clone().unwrap_or_default(),
        };
        Ok(Response::FetchSnapshot(status, chunk))
    }))
}
