//! Encodes a follower's Fetch requests and decodes their responses. The common form uses [`wire::fast_path`],
//! and all others use the message structs.

use alloc::vec::Vec;

use wire::direct::fetch::{self, Ask, Head};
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
    head: &Head,
    asks: &[(Uuid, Ask)],
    forgotten: &[TopicIdPartition],
) -> Rope {
    let topic = asks.first().map_or(Uuid::ZERO, |(topic, _)| *topic);
    let is_usual = forgotten.is_empty() && asks.iter().all(|(other, _)| *other == topic);
    let direct = || fetch::request(correlation_id, client_id, head, topic, asks.iter().map(|(_, ask)| *ask));
    is_usual.then(direct).flatten().unwrap_or_else(|| {
        encode_request(VERSION, correlation_id, Some(client_id), &message(head, asks, forgotten))
            .unwrap_or_else(|e| panic!("cannot encode a Fetch request: {e}"))
    })
}

#[inline(never)]
fn message(head: &Head, asks: &[(Uuid, Ask)], forgotten: &[TopicIdPartition]) -> FetchRequest<'static> {
    let partition = |(_, ask): &(Uuid, Ask)| FetchPartition {
        partition: ask.partition,
        current_leader_epoch: ask.current_leader_epoch,
        fetch_offset: ask.fetch_offset,
        last_fetched_epoch: ask.last_fetched_epoch,
        log_start_offset: ask.log_start_offset,
        partition_max_bytes: ask.max_bytes,
        ..FetchPartition::default()
    };
    let topic = |asks: &[(Uuid, Ask)]| FetchTopic {
        topic_id: asks[0].0,
        partitions: asks.iter().map(partition).collect(),
        ..FetchTopic::default()
    };
    let forgotten_topic = |ids: &[TopicIdPartition]| ForgottenTopic {
        topic_id: ids[0].topic_id,
        partitions: ids.iter().map(|id| id.partition).collect(),
        ..ForgottenTopic::default()
    };
    FetchRequest {
        replica_state: ReplicaState { replica_id: head.replica_id, replica_epoch: head.replica_epoch },
        max_wait_ms: head.max_wait_ms,
        min_bytes: head.min_bytes,
        max_bytes: head.max_bytes,
        isolation_level: head.isolation_level,
        session_id: head.session_id,
        session_epoch: head.session_epoch,
        topics: asks.chunk_by(|a, b| a.0 == b.0).map(topic).collect(),
        forgotten_topics_data: forgotten
            .chunk_by(|a, b| a.topic_id == b.topic_id)
            .map(forgotten_topic)
            .collect(),
        ..FetchRequest::default()
    }
}

/// A decoded fetch response.
pub(super) struct Answer {
    pub error: ErrorCode,
    pub session_id: i32,
    pub partitions: Vec<Arrived>,
}

/// One partition of a fetch response.
pub(super) struct Arrived {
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
pub(super) fn decode(body: &Rope, version: i16) -> Result<Answer, DecodeError> {
    FetchResponse::decode(&mut Reader::new(body), version).map(general)
}

impl Arrived {
    /// Converts a partition of a fast-path response, moving its records.
    #[inline]
    pub fn usual(topic_id: Uuid, partition: &mut fetch::Partition) -> Arrived {
        Arrived {
            id: TopicIdPartition { topic_id, partition: partition.index },
            error: ErrorCode::NONE,
            diverging: None,
            high_watermark: partition.high_watermark,
            log_start_offset: partition.log_start_offset,
            records: core::mem::take(&mut partition.records),
        }
    }
}

fn general(response: FetchResponse<'_>) -> Answer {
    let arrived = |topic_id, data: PartitionData| {
        let end = data.diverging_epoch;
        Arrived {
            id: TopicIdPartition { topic_id, partition: data.partition_index },
            error: ErrorCode(data.error_code),
            diverging: (end.epoch >= 0).then_some(EpochEnd { epoch: end.epoch, offset: end.end_offset }),
            high_watermark: data.high_watermark,
            log_start_offset: data.log_start_offset,
            records: data.records.unwrap_or_default(),
        }
    };
    let topics = response.responses.into_iter();
    Answer {
        error: ErrorCode(response.error_code),
        session_id: response.session_id,
        partitions: topics
            .flat_map(|topic| topic.partitions.into_iter().map(move |data| arrived(topic.topic_id, data)))
            .collect(),
    }
}
