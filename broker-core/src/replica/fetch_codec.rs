//! Encodes a follower's Fetch requests and decodes their responses. The common form uses [`wire::fast_path`],
//! and all others use the message structs.

use alloc::vec::Vec;

use wire::fast_path::fetch::{self, FetchParams, PartitionRequest};
use wire::frame::encode_request;
use wire::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchRequest, FetchResponse};
use wire::{DecodeError, ErrorCode, Message, Reader, Rope, Uuid};

use crate::log::EpochEnd;
use crate::metadata::TopicIdPartition;

/// The Fetch version used between brokers at metadata.version 4.3.
pub(super) const VERSION: i16 = fetch::VERSION;

/// Encodes a request frame from the partitions to fetch and those to remove from the session.
pub(super) fn encode(
    correlation_id: i32,
    client_id: &str,
    params: &FetchParams,
    partitions: &[(Uuid, PartitionRequest)],
    forgotten: &[TopicIdPartition],
) -> Rope {
    let topic = partitions.first().map_or(Uuid::ZERO, |(topic, _)| *topic);
    let fits_fast_path = forgotten.is_empty() && partitions.iter().all(|(other, _)| *other == topic);
    let fast = || {
        fetch::request(
            correlation_id,
            client_id,
            params,
            topic,
            partitions.iter().map(|(_, partition)| *partition),
        )
    };
    fits_fast_path.then(fast).flatten().unwrap_or_else(|| {
        encode_request(
            VERSION,
            correlation_id,
            Some(client_id),
            &build_request(params, partitions, forgotten),
        )
        .unwrap_or_else(|e| panic!("cannot encode a Fetch request: {e}"))
    })
}

#[inline(never)]
fn build_request(
    params: &FetchParams,
    requested: &[(Uuid, PartitionRequest)],
    forgotten: &[TopicIdPartition],
) -> FetchRequest<'static> {
    let partition = |(_, p): &(Uuid, PartitionRequest)| FetchPartition {
        partition: p.partition,
        current_leader_epoch: p.current_leader_epoch,
        fetch_offset: p.fetch_offset,
        last_fetched_epoch: p.last_fetched_epoch,
        log_start_offset: p.log_start_offset,
        partition_max_bytes: p.max_bytes,
        ..FetchPartition::default()
    };
    let topic = |requested: &[(Uuid, PartitionRequest)]| FetchTopic {
        topic_id: requested[0].0,
        partitions: requested.iter().map(partition).collect(),
        ..FetchTopic::default()
    };
    let forgotten_topic = |ids: &[TopicIdPartition]| ForgottenTopic {
        topic_id: ids[0].topic_id,
        partitions: ids.iter().map(|id| id.partition).collect(),
        ..ForgottenTopic::default()
    };
    FetchRequest {
        replica_state: ReplicaState { replica_id: params.replica_id, replica_epoch: params.replica_epoch },
        max_wait_ms: params.max_wait_ms,
        min_bytes: params.min_bytes,
        max_bytes: params.max_bytes,
        isolation_level: params.isolation_level,
        session_id: params.session_id,
        session_epoch: params.session_epoch,
        topics: requested.chunk_by(|a, b| a.0 == b.0).map(topic).collect(),
        forgotten_topics_data: forgotten
            .chunk_by(|a, b| a.topic_id == b.topic_id)
            .map(forgotten_topic)
            .collect(),
        ..FetchRequest::default()
    }
}

/// A decoded fetch response.
pub(super) struct DecodedFetch {
    pub error: ErrorCode,
    pub session_id: i32,
    pub partitions: Vec<FetchedPartition>,
}

/// One partition of a fetch response.
pub(super) struct FetchedPartition {
    pub id: TopicIdPartition,
    pub error: ErrorCode,
    /// Set if the leader's log diverges from this one.
    pub diverging: Option<EpochEnd>,
    pub high_watermark: i64,
    pub log_start_offset: i64,
    pub records: Rope,
}

/// Decodes a response body.
#[inline(never)]
pub(super) fn decode(body: &Rope, version: i16) -> Result<DecodedFetch, DecodeError> {
    FetchResponse::decode(&mut Reader::new(body), version).map(from_message)
}

impl FetchedPartition {
    /// Converts a partition of a fast-path response, moving its records.
    #[inline]
    pub fn from_fast_path(topic_id: Uuid, partition: &mut fetch::Partition) -> FetchedPartition {
        FetchedPartition {
            id: TopicIdPartition { topic_id, partition: partition.index },
            error: ErrorCode::NONE,
            diverging: None,
            high_watermark: partition.high_watermark,
            log_start_offset: partition.log_start_offset,
            records: core::mem::take(&mut partition.records),
        }
    }
}

fn from_message(response: FetchResponse<'_>) -> DecodedFetch {
    let convert = |topic_id, data: PartitionData| {
        let end = data.diverging_epoch;
        FetchedPartition {
            id: TopicIdPartition { topic_id, partition: data.partition_index },
            error: ErrorCode(data.error_code),
            diverging: (end.epoch >= 0).then_some(EpochEnd { epoch: end.epoch, offset: end.end_offset }),
            high_watermark: data.high_watermark,
            log_start_offset: data.log_start_offset,
            records: data.records.unwrap_or_default(),
        }
    };
    let topics = response.responses.into_iter();
    DecodedFetch {
        error: ErrorCode(response.error_code),
        session_id: response.session_id,
        partitions: topics
            .flat_map(|topic| topic.partitions.into_iter().map(move |data| convert(topic.topic_id, data)))
            .collect(),
    }
}
