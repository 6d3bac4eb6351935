//! Error responses of the APIs that address topics and partitions.

use wire::ErrorCode;
use wire::messages::*;

use super::{each, with};
use crate::intercept::request::FetchSession;

pub(super) fn response<'a>(request: &'a AnyRequest<'a>, error_code: i16) -> Option<AnyResponse<'a>> {
    Some(match request {
        AnyRequest::Produce(r) => AnyResponse::Produce(produce(r, error_code)),
        AnyRequest::DescribeProducers(r) => {
            use describe_producers_response::*;
            let topics = each(&r.topics, |topic| TopicResponse {
                name: topic.name.clone(),
                partitions: each(&topic.partition_indexes, |index| {
                    with!(PartitionResponse { partition_index: *index, error_code })
                }),
            });
            AnyResponse::DescribeProducers(with!(DescribeProducersResponse { topics }))
        }
        AnyRequest::DescribeTopicPartitions(r) if !r.topics.is_empty() => {
            use describe_topic_partitions_response::*;
            let topics = each(&r.topics, |topic| {
                with!(DescribeTopicPartitionsResponseTopic { error_code, name: Some(topic.name.clone()) })
            });
            AnyResponse::DescribeTopicPartitions(with!(DescribeTopicPartitionsResponse { topics }))
        }
        _ => return None,
    })
}

fn produce<'a>(request: &'a ProduceRequest<'a>, error_code: i16) -> ProduceResponse<'a> {
    use produce_response::*;
    let responses = each(&request.topic_data, |topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: each(&topic.partition_data, |partition| {
            with!(PartitionProduceResponse { index: partition.index, error_code, base_offset: -1 })
        }),
    });
    with!(ProduceResponse { responses })
}

/// Errors of the session are in the response itself, and all others in each partition. The session id is 0 in both
/// cases, which ends the session: the broker has not seen this epoch.
pub(super) fn fetch(session: &FetchSession, version: i16, code: ErrorCode) -> Option<FetchResponse<'_>> {
    use fetch_response::*;
    let error_code = code.0;
    let of_session = [
        ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
        ErrorCode::INVALID_FETCH_SESSION_EPOCH,
        ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR,
    ];
    if of_session.contains(&code) {
        return (version >= 7).then(|| with!(FetchResponse { error_code }));
    }
    let partition = |index: &i32| {
        with!(PartitionData {
            partition_index: *index,
            error_code,
            high_watermark: -1,
            records: Some(wire::Rope::new())
        })
    };
    let topics = session.topics.iter().map(|((name, id), partitions)| FetchableTopicResponse {
        topic: name.into(),
        topic_id: *id,
        partitions: partitions.iter().map(partition).collect(),
    });
    (!session.topics.is_empty()).then(|| with!(FetchResponse { responses: topics.collect() }))
}

/// REBOOTSTRAP_REQUIRED is in the response itself (KIP-1102), and all other errors in each requested topic.
pub(super) fn metadata<'a>(
    request: &'a MetadataRequest<'a>,
    version: i16,
    code: ErrorCode,
    cluster: Option<&MetadataResponse<'static>>,
) -> Option<MetadataResponse<'a>> {
    let error_code = code.0;
    if code == ErrorCode::REBOOTSTRAP_REQUIRED {
        return (version >= 13).then(|| with!(MetadataResponse { error_code }));
    }
    let topics = each(request.topics.as_ref().filter(|topics| !topics.is_empty())?, |topic| {
        let name = Some(topic.name.clone().unwrap_or_default());
        with!(metadata_response::MetadataResponseTopic { error_code, name, topic_id: topic.topic_id })
    });
    Some(MetadataResponse { topics, ..cluster.cloned().unwrap_or_default() })
}
