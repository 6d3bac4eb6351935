//! Decodes what a request is about, and the errors in its response.

use std::sync::Arc;

use wire::frame::{RequestHeader, ResponseHeader};
use wire::messages::{AnyRequest, AnyResponse, MetadataRequest};
use wire::{ApiKey, ErrorCode, Reader, Rope, TopicPartition, Uuid};

use super::frames::{Decoder, Header};

/// Stands for the index of a partition where a whole topic is meant.
const WHOLE_TOPIC: i32 = -1;

/// Something on which a client makes progress through a series of requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concern {
    Read(TopicPartition),
    Write(TopicPartition),
    /// A transactional id.
    Transaction(Arc<str>),
    Group,
    /// The committed offsets at which to continue.
    Offsets,
    /// The search for any coordinator.
    Coordinator,
    /// The partitions and leaders of a topic.
    Metadata(Arc<str>),
}

#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub concerns: Vec<Concern>,
    /// For an incremental Fetch: the id of its session, and the partitions that leave it.
    pub session: Option<(i32, Vec<Concern>)>,
    /// True for a Metadata request that is about all topics, and names none.
    pub has_all_topics: bool,
}

#[derive(Clone, Debug)]
pub struct Errors {
    overall: ErrorCode,
    partitions: Vec<(TopicPartition, ErrorCode)>,
    /// The id of a fetch session, or 0.
    pub session_id: i32,
}

impl Errors {
    pub fn of(&self, concern: &Concern) -> ErrorCode {
        let applies = |(at, _): &&(TopicPartition, ErrorCode)| match concern {
            Concern::Read(partition) | Concern::Write(partition) => partition == at,
            Concern::Metadata(topic) => *topic == at.topic,
            _ => true,
        };
        let of_partition = self.partitions.iter().find(applies).filter(|_| self.overall.is_none());
        of_partition.map_or(self.overall, |(_, error)| *error)
    }
}

impl Decoder {
    /// Returns `None` if a request has no concern, gets no response, or is malformed.
    pub fn scope(&self, header: Header, frame: &Rope) -> Option<Scope> {
        use ApiKey::*;
        let only = |concern| Some(Scope { concerns: vec![concern], ..Scope::default() });
        match header.api {
            JoinGroup | SyncGroup | Heartbeat | ConsumerGroupHeartbeat | LeaveGroup | OffsetCommit => {
                return only(Concern::Group);
            }
            OffsetFetch => return only(Concern::Offsets),
            FindCoordinator => return only(Concern::Coordinator),
            Produce | Fetch | ListOffsets | OffsetForLeaderEpoch | Metadata => {}
            InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | EndTxn => {}
            _ => return None,
        }
        let mut reader = Reader::new(frame);
        RequestHeader::decode(&mut reader).ok()?;
        let transaction = |id: &str| only(Concern::Transaction(id.into()));
        match AnyRequest::decode(header.api, header.version, &mut reader).ok()? {
            AnyRequest::InitProducerId(request) => transaction(request.transactional_id.as_deref()?),
            AnyRequest::AddPartitionsToTxn(request) => transaction(&request.v3_and_below_transactional_id),
            AnyRequest::AddOffsetsToTxn(request) => transaction(&request.transactional_id),
            AnyRequest::TxnOffsetCommit(request) => transaction(&request.transactional_id),
            AnyRequest::EndTxn(request) => transaction(&request.transactional_id),
            AnyRequest::Metadata(request) => Some(self.metadata_scope(&request)),
            request => self.partition_scope(&request),
        }
    }

    fn metadata_scope(&self, request: &MetadataRequest<'_>) -> Scope {
        let topics = request.topics.iter().flatten();
        let named = topics
            .filter_map(|it| self.partition(it.name.as_deref().unwrap_or(""), it.topic_id, WHOLE_TOPIC));
        let concerns = named.map(|at| Concern::Metadata(at.topic)).collect();
        Scope { concerns, session: None, has_all_topics: request.topics.is_none() }
    }

    fn partition_scope(&self, request: &AnyRequest<'_>) -> Option<Scope> {
        let read = |name: &str, id: Uuid, index: i32| self.partition(name, id, index).map(Concern::Read);
        let (mut concerns, mut session) = (Vec::new(), None);
        match request {
            AnyRequest::Produce(request) if request.acks != 0 => {
                for topic in &request.topic_data {
                    let partitions = topic.partition_data.iter();
                    let partitions =
                        partitions.filter_map(|p| self.partition(&topic.name, topic.topic_id, p.index));
                    concerns.extend(partitions.map(Concern::Write));
                }
            }
            AnyRequest::Fetch(request) => {
                for topic in &request.topics {
                    concerns.extend(
                        topic
                            .partitions
                            .iter()
                            .filter_map(|p| read(&topic.topic, topic.topic_id, p.partition)),
                    );
                }
                let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
                    topic.partitions.iter().filter_map(|index| read(&topic.topic, topic.topic_id, *index))
                });
                session = (request.session_epoch > 0).then(|| (request.session_id, forgotten.collect()));
            }
            AnyRequest::ListOffsets(request) => {
                for topic in &request.topics {
                    concerns.extend(
                        topic
                            .partitions
                            .iter()
                            .filter_map(|p| read(&topic.name, Uuid::ZERO, p.partition_index)),
                    );
                }
            }
            AnyRequest::OffsetForLeaderEpoch(request) => {
                for topic in &request.topics {
                    concerns.extend(
                        topic.partitions.iter().filter_map(|p| read(&topic.topic, Uuid::ZERO, p.partition)),
                    );
                }
            }
            _ => return None,
        }
        Some(Scope { concerns, session, has_all_topics: false })
    }

    /// Decodes the response to a request that has a [`Scope`]. Returns `None` if it is malformed.
    pub fn errors(&self, header: Header, frame: &Rope) -> Option<Errors> {
        let mut reader = Reader::new(frame);
        ResponseHeader::decode(&mut reader, header.api, header.version).ok()?;
        let response = AnyResponse::decode(header.api, header.version, &mut reader).ok()?;
        let mut partitions = Vec::new();
        for_each_partition(&response, &mut |name, id, index, error| {
            if error != 0 {
                partitions.extend(self.partition(name, id, index).map(|at| (at, error.into())));
            }
        });
        let session_id = if let AnyResponse::Fetch(fetch) = &response { fetch.session_id } else { 0 };
        Some(Errors { overall: overall_error(&response).into(), partitions, session_id })
    }
}

fn overall_error(response: &AnyResponse<'_>) -> i16 {
    match response {
        AnyResponse::Fetch(it) => it.error_code,
        AnyResponse::InitProducerId(it) => it.error_code,
        AnyResponse::AddOffsetsToTxn(it) => it.error_code,
        AnyResponse::EndTxn(it) => it.error_code,
        AnyResponse::JoinGroup(it) => it.error_code,
        AnyResponse::SyncGroup(it) => it.error_code,
        AnyResponse::Heartbeat(it) => it.error_code,
        AnyResponse::ConsumerGroupHeartbeat(it) => it.error_code,
        AnyResponse::LeaveGroup(it) => it.error_code,
        AnyResponse::Metadata(it) => it.error_code,
        // Later versions of these two have lists.
        AnyResponse::OffsetFetch(it) => it.groups.first().map_or(it.error_code, |group| group.error_code),
        AnyResponse::FindCoordinator(it) => {
            it.coordinators.first().map_or(it.error_code, |one| one.error_code)
        }
        _ => 0,
    }
}

/// Visits the topic's name and id, the index and the error code of each partition in a response.
fn for_each_partition(response: &AnyResponse<'_>, visit: &mut dyn FnMut(&str, Uuid, i32, i16)) {
    macro_rules! each {
        ($topics:expr, $partitions:ident, |$t:ident, $p:ident| $($field:expr),*) => {
            for $t in $topics {
                $t.$partitions.iter().for_each(|$p| visit($($field),*));
            }
        };
    }
    match response {
        AnyResponse::Produce(it) => {
            each!(&it.responses, partition_responses, |t, p| &t.name, t.topic_id, p.index, p.error_code)
        }
        AnyResponse::Fetch(it) => {
            each!(&it.responses, partitions, |t, p| &t.topic, t.topic_id, p.partition_index, p.error_code)
        }
        AnyResponse::ListOffsets(it) => {
            each!(&it.topics, partitions, |t, p| &t.name, Uuid::ZERO, p.partition_index, p.error_code)
        }
        AnyResponse::OffsetForLeaderEpoch(it) => {
            each!(&it.topics, partitions, |t, p| &t.topic, Uuid::ZERO, p.partition, p.error_code)
        }
        AnyResponse::OffsetCommit(it) => {
            each!(&it.topics, partitions, |t, p| &t.name, t.topic_id, p.partition_index, p.error_code)
        }
        AnyResponse::TxnOffsetCommit(it) => {
            each!(&it.topics, partitions, |t, p| &t.name, t.topic_id, p.partition_index, p.error_code)
        }
        AnyResponse::OffsetFetch(it) => {
            each!(&it.topics, partitions, |t, p| &t.name, Uuid::ZERO, p.partition_index, p.error_code);
            let topics = it.groups.iter().flat_map(|group| &group.topics);
            each!(topics, partitions, |t, p| &t.name, t.topic_id, p.partition_index, p.error_code);
        }
        AnyResponse::Metadata(it) => {
            for topic in &it.topics {
                let name = topic.name.as_deref().unwrap_or("");
                visit(name, topic.topic_id, WHOLE_TOPIC, topic.error_code);
                // This error is about a follower, and keeps no client from the leader.
                let failed = topic
                    .partitions
                    .iter()
                    .filter(|p| ErrorCode::from(p.error_code) != ErrorCode::REPLICA_NOT_AVAILABLE);
                failed.for_each(|p| visit(name, topic.topic_id, p.partition_index, p.error_code));
            }
        }
        AnyResponse::AddPartitionsToTxn(it) => {
            let topics = &it.results_by_topic_v3_and_below;
            each!(
                topics,
                results_by_partition,
                |t, p| &t.name,
                Uuid::ZERO,
                p.partition_index,
                p.partition_error_code
            )
        }
        _ => {}
    }
}
