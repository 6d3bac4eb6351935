//! Reduces the requests and responses of a program, in any version, to the facts that the verdict needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::WholeRecord;
use codecs::StdCodecs;
use wire::batch::{Batch, BatchHeader, Batches};
use wire::frame::{RequestHeader, ResponseHeader};
use wire::framing::decode_versioned_or_later;
use wire::messages::{
    AnyRequest, AnyResponse, FetchResponse, JoinGroupRequest, OffsetFetchResponse, ProduceRequest,
};
use wire::records::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use wire::sorted::SortedSet;
use wire::{ApiKey, ErrorCode, Reader, Rope, TopicPartition, Uuid};

use super::share_frames::{ShareRequest, ShareResponse};

/// The limit for the decompressed size of a batch.
const MAX_BATCH_BYTES: usize = 64 << 20;

/// The fields of a request's header that its response is decoded with.
#[derive(Clone, Copy, Debug)]
pub struct Header {
    pub api: ApiKey,
    pub version: i16,
    pub correlation_id: i32,
}

#[derive(Clone, Debug)]
pub enum Request {
    Produce {
        acks: i16,
        transactional_id: Option<String>,
        batches: Vec<ProducedBatch>,
    },
    /// In a fetch session, `offsets` has only the partitions whose offset has changed.
    Fetch {
        read_committed: bool,
        offsets: Vec<(TopicPartition, i64)>,
        /// The partitions that leave the session, if the request continues one.
        forgotten: Option<Vec<TopicPartition>>,
    },
    /// The timestamp for each partition.
    ListOffsets(Vec<(TopicPartition, i64)>),
    /// OffsetCommit, or TxnOffsetCommit if there is a transactional id.
    Commit {
        group: Arc<str>,
        transactional_id: Option<String>,
        offsets: Vec<(TopicPartition, i64)>,
    },
    InitTransactions {
        transactional_id: String,
        timeout_ms: i32,
    },
    EndTxn {
        transactional_id: String,
        commit: bool,
    },
    /// With KIP-848, the session timeout is the broker's.
    Join {
        group: Arc<str>,
        instance_id: Option<Arc<str>>,
        topics: Vec<Arc<str>>,
        session_timeout_ms: Option<i32>,
        max_poll_interval_ms: i32,
    },
    /// SyncGroup or ConsumerGroupHeartbeat for a group. The response may have an assignment.
    Sync(Arc<str>),
    /// A heartbeat of the classic protocol.
    Heartbeat(Arc<str>),
    Leave(Arc<str>),
    /// The topics that it names.
    Metadata(Vec<Arc<str>>),
    /// ShareFetch or ShareAcknowledge.
    Share(ShareRequest),
    /// OffsetFetch for one group.
    OffsetFetch(Arc<str>),
    /// ApiVersions, with the name and the version of the client's library. They are empty before version 3.
    Software {
        name: String,
        version: String,
    },
    Other,
}

#[derive(Clone, Debug)]
pub struct ProducedBatch {
    pub partition: TopicPartition,
    pub batch: Batch,
}

#[derive(Clone, Debug)]
pub enum Response {
    Produce {
        /// The error and the base offset for each partition.
        answers: Vec<(TopicPartition, ErrorCode, i64)>,
        is_throttled: bool,
    },
    Fetch(Vec<FetchedPartition>),
    Share(ShareResponse),
    /// The offsets that were found.
    ListOffsets(Vec<(TopicPartition, i64)>),
    Commit(Vec<(TopicPartition, ErrorCode)>),
    /// The committed offsets that were found; -1 if there is none.
    OffsetFetch(Vec<(TopicPartition, i64)>),
    EndTxn(ErrorCode),
    Heartbeat(ErrorCode),
    /// The member's whole assignment.
    Assignment(Vec<TopicPartition>),
    /// The number of partitions of each topic that has no error.
    Metadata(Vec<(Arc<str>, usize)>),
    Other,
}

#[derive(Clone, Debug)]
pub struct FetchedPartition {
    pub partition: TopicPartition,
    pub error: ErrorCode,
    pub log_start: i64,
    /// The first offset and the producer id of each aborted transaction, sorted.
    pub aborted: Vec<(i64, i64)>,
    pub batches: Rope,
}

impl FetchedPartition {
    /// Returns the batches that a consumer passes on: no markers, and with `read_committed` no aborted records.
    pub(crate) fn visible_batches(&self, read_committed: bool) -> impl Iterator<Item = Batch> {
        let (mut aborted, mut aborting) = (self.aborted.iter().peekable(), SortedSet::new());
        Batches::new(&self.batches).map_while(Result::ok).filter(move |batch| {
            let header = &batch.header;
            while let Some((_, producer_id)) = aborted.next_if(|(first, _)| *first < batch_end(header)) {
                aborting.insert(*producer_id);
            }
            if header.is_control() {
                aborting.remove(&header.producer_id);
                return false;
            }
            !(read_committed && header.is_transactional() && aborting.contains(&header.producer_id))
        })
    }

    /// Returns the offsets that the batches span, if there are any.
    pub fn offsets(&self) -> Option<std::ops::Range<i64>> {
        let first = Batches::new(&self.batches).next()?.ok()?;
        Some(first.header.base_offset.max(0)..self.end()?.max(0))
    }

    /// Returns the offset after the last batch.
    pub fn end(&self) -> Option<i64> {
        Batches::new(&self.batches).map_while(Result::ok).map(|batch| batch_end(&batch.header)).max()
    }
}

/// Returns the offset after a batch, whose header may be nonsense.
pub(crate) fn batch_end(header: &BatchHeader) -> i64 {
    header.base_offset.saturating_add(i64::from(header.last_offset_delta) + 1)
}

/// Returns the records of a batch, up to the first malformed one.
pub(crate) fn whole_records(batch: &Batch) -> Vec<WholeRecord> {
    let Ok(records) = batch.records(&StdCodecs, MAX_BATCH_BYTES) else { return Vec::new() };
    records.iter().map_while(Result::ok).map(|record| WholeRecord::from(&record)).collect()
}

/// Decodes frames. It learns the ids of topics from Metadata responses, as the program does.
#[derive(Clone, Debug, Default)]
pub struct Decoder {
    pub topics: BTreeMap<Uuid, Arc<str>>,
    /// The topics that are left out of all requests and responses.
    pub hidden: BTreeSet<Arc<str>>,
}

impl Decoder {
    /// Returns `None` for a malformed request.
    pub fn request(&self, frame: &Rope) -> Option<(Header, Request)> {
        use ApiKey::*;
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let header =
            Header { api: header.key()?, version: header.api_version, correlation_id: header.correlation_id };
        let request = match header.api {
            Produce
            | Fetch
            | ListOffsets
            | OffsetCommit
            | OffsetFetch
            | ApiVersions
            | TxnOffsetCommit
            | InitProducerId
            | EndTxn
            | JoinGroup
            | SyncGroup
            | Heartbeat
            | Metadata
            | LeaveGroup
            | ShareFetch
            | ShareAcknowledge
            | ConsumerGroupHeartbeat => {
                self.reduce_request(AnyRequest::decode(header.api, header.version, &mut reader).ok()?)
            }
            _ => Request::Other,
        };
        Some((header, request))
    }

    fn reduce_request(&self, request: AnyRequest<'_>) -> Request {
        let mut offsets = Vec::new();
        let mut add = |name: &str, id: Uuid, index: i32, offset: i64| {
            offsets.extend(self.partition(name, id, index).map(|partition| (partition, offset)));
        };
        match request {
            AnyRequest::Produce(request) => self.produce(&request),
            AnyRequest::Fetch(request) => {
                for topic in &request.topics {
                    topic
                        .partitions
                        .iter()
                        .for_each(|p| add(&topic.topic, topic.topic_id, p.partition, p.fetch_offset));
                }
                let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .filter_map(|index| self.partition(&topic.topic, topic.topic_id, *index))
                });
                let forgotten = (request.session_epoch > 0).then(|| forgotten.collect());
                Request::Fetch { read_committed: request.isolation_level == 1, offsets, forgotten }
            }
            AnyRequest::ShareFetch(request) => Request::Share(self.share_fetch(&request)),
            AnyRequest::ShareAcknowledge(request) => Request::Share(self.share_acknowledge(&request)),
            AnyRequest::ListOffsets(request) => {
                for topic in &request.topics {
                    topic
                        .partitions
                        .iter()
                        .for_each(|p| add(&topic.name, Uuid::ZERO, p.partition_index, p.timestamp));
                }
                Request::ListOffsets(offsets)
            }
            AnyRequest::OffsetCommit(request) => {
                for topic in &request.topics {
                    topic.partitions.iter().for_each(|p| {
                        add(&topic.name, topic.topic_id, p.partition_index, p.committed_offset)
                    });
                }
                Request::Commit { group: (*request.group_id).into(), transactional_id: None, offsets }
            }
            AnyRequest::TxnOffsetCommit(request) => {
                for topic in &request.topics {
                    topic.partitions.iter().for_each(|p| {
                        add(&topic.name, topic.topic_id, p.partition_index, p.committed_offset)
                    });
                }
                let transactional_id = Some(request.transactional_id.to_string());
                Request::Commit { group: (*request.group_id).into(), transactional_id, offsets }
            }
            AnyRequest::InitProducerId(request) => match &request.transactional_id {
                Some(id) => Request::InitTransactions {
                    transactional_id: id.to_string(),
                    timeout_ms: request.transaction_timeout_ms,
                },
                None => Request::Other,
            },
            // Versions up to 7 have one group, and later ones a list.
            AnyRequest::OffsetFetch(request) => match &request.groups[..] {
                [] => Request::OffsetFetch((*request.group_id).into()),
                [group] => Request::OffsetFetch((*group.group_id).into()),
                _ => Request::Other,
            },
            AnyRequest::ApiVersions(request) => Request::Software {
                name: request.client_software_name.to_string(),
                version: request.client_software_version.to_string(),
            },
            AnyRequest::EndTxn(request) => Request::EndTxn {
                transactional_id: request.transactional_id.to_string(),
                commit: request.committed,
            },
            AnyRequest::Metadata(request) => {
                let names = request.topics.iter().flatten().filter_map(|topic| topic.name.as_deref());
                Request::Metadata(names.map(Arc::from).collect())
            }
            AnyRequest::SyncGroup(request) => Request::Sync((*request.group_id).into()),
            AnyRequest::Heartbeat(request) => Request::Heartbeat((*request.group_id).into()),
            AnyRequest::LeaveGroup(request) => Request::Leave((*request.group_id).into()),
            AnyRequest::JoinGroup(request) => Request::Join {
                group: (*request.group_id).into(),
                instance_id: request.group_instance_id.as_deref().map(Arc::from),
                topics: subscribed_topics(&request),
                session_timeout_ms: Some(request.session_timeout_ms),
                max_poll_interval_ms: request.rebalance_timeout_ms,
            },
            AnyRequest::ConsumerGroupHeartbeat(request) => match request.member_epoch {
                0 => Request::Join {
                    group: (*request.group_id).into(),
                    topics: request
                        .subscribed_topic_names
                        .iter()
                        .flatten()
                        .map(|it| Arc::from(&**it))
                        .collect(),
                    instance_id: request.instance_id.as_deref().map(Arc::from),
                    session_timeout_ms: None,
                    max_poll_interval_ms: request.rebalance_timeout_ms,
                },
                ..0 => Request::Leave((*request.group_id).into()),
                _ => Request::Sync((*request.group_id).into()),
            },
            _ => Request::Other,
        }
    }

    fn produce(&self, request: &ProduceRequest<'_>) -> Request {
        let mut batches = Vec::new();
        for topic in &request.topic_data {
            for data in &topic.partition_data {
                // A broker accepts exactly one batch for a partition.
                let batch = data.records.as_ref().and_then(|records| Batches::new(records).next()?.ok());
                if let Some((partition, batch)) =
                    self.partition(&topic.name, topic.topic_id, data.index).zip(batch)
                {
                    batches.push(ProducedBatch { partition, batch });
                }
            }
        }
        let transactional_id = request.transactional_id.as_ref().map(ToString::to_string);
        Request::Produce { acks: request.acks, transactional_id, batches }
    }

    /// Decodes the response to the request with this header. Returns `None` if it is malformed.
    pub fn response(&mut self, header: Header, frame: &Rope) -> Option<Response> {
        let mut reader = Reader::new(frame);
        ResponseHeader::decode(&mut reader, header.api, header.version).ok()?;
        let response = AnyResponse::decode(header.api, header.version, &mut reader).ok()?;
        if let AnyResponse::Metadata(metadata) = &response {
            let known = metadata.topics.iter().filter(|topic| !topic.topic_id.is_zero());
            let named = known.filter_map(|topic| Some((topic.topic_id, topic.name.as_deref()?)));
            self.topics
                .extend(named.filter(|(_, name)| !name.is_empty()).map(|(id, name)| (id, name.into())));
        }
        Some(self.reduce_response(response))
    }

    fn reduce_response(&self, response: AnyResponse<'_>) -> Response {
        let mut answers = Vec::new();
        let mut add = |name: &str, id: Uuid, index: i32, error: i16, offset: i64| {
            answers.extend(self.partition(name, id, index).map(|at| (at, ErrorCode::from(error), offset)));
        };
        match response {
            AnyResponse::Produce(response) => {
                for topic in &response.responses {
                    topic
                        .partition_responses
                        .iter()
                        .for_each(|p| add(&topic.name, topic.topic_id, p.index, p.error_code, p.base_offset));
                }
                Response::Produce { answers, is_throttled: response.throttle_time_ms > 0 }
            }
            AnyResponse::ListOffsets(response) => {
                for topic in &response.topics {
                    topic.partitions.iter().for_each(|p| {
                        add(&topic.name, Uuid::ZERO, p.partition_index, p.error_code, p.offset)
                    });
                }
                Response::ListOffsets(without_errors(answers))
            }
            AnyResponse::OffsetCommit(response) => {
                for topic in &response.topics {
                    topic
                        .partitions
                        .iter()
                        .for_each(|p| add(&topic.name, topic.topic_id, p.partition_index, p.error_code, -1));
                }
                Response::Commit(answers.into_iter().map(|(at, error, _)| (at, error)).collect())
            }
            AnyResponse::TxnOffsetCommit(response) => {
                for topic in &response.topics {
                    topic
                        .partitions
                        .iter()
                        .for_each(|p| add(&topic.name, topic.topic_id, p.partition_index, p.error_code, -1));
                }
                Response::Commit(answers.into_iter().map(|(at, error, _)| (at, error)).collect())
            }
            AnyResponse::Metadata(response) => {
                let topics =
                    response.topics.iter().filter(|it| it.error_code == 0 && !it.partitions.is_empty());
                let counts = topics.filter_map(|it| Some((it.name.as_deref()?.into(), it.partitions.len())));
                Response::Metadata(counts.collect())
            }
            AnyResponse::Fetch(response) => Response::Fetch(self.fetched(&response)),
            AnyResponse::ShareFetch(response) => Response::Share(self.share_fetched(&response)),
            AnyResponse::ShareAcknowledge(response) => Response::Share(self.share_acknowledged(&response)),
            AnyResponse::OffsetFetch(response) => Response::OffsetFetch(self.committed_offsets(&response)),
            AnyResponse::Heartbeat(response) => Response::Heartbeat(response.error_code.into()),
            AnyResponse::EndTxn(response) => Response::EndTxn(response.error_code.into()),
            AnyResponse::SyncGroup(response) if response.error_code == 0 => {
                let decoded = decode_versioned_or_later::<ConsumerProtocolAssignment>(&response.assignment);
                for topic in decoded.iter().flat_map(|(assignment, _)| &assignment.assigned_partitions) {
                    topic.partitions.iter().for_each(|index| add(&topic.topic, Uuid::ZERO, *index, 0, -1));
                }
                Response::Assignment(answers.into_iter().map(|(at, ..)| at).collect())
            }
            AnyResponse::ConsumerGroupHeartbeat(response) if response.error_code == 0 => {
                let Some(assignment) = &response.assignment else { return Response::Other };
                for topic in &assignment.topic_partitions {
                    topic.partitions.iter().for_each(|index| add("", topic.topic_id, *index, 0, -1));
                }
                Response::Assignment(answers.into_iter().map(|(at, ..)| at).collect())
            }
            _ => Response::Other,
        }
    }

    fn fetched(&self, response: &FetchResponse<'_>) -> Vec<FetchedPartition> {
        let mut fetched = Vec::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                let Some(partition) = self.partition(&topic.topic, topic.topic_id, data.partition_index)
                else {
                    continue;
                };
                let aborted = data.aborted_transactions.iter().flatten();
                let mut aborted: Vec<_> = aborted.map(|each| (each.first_offset, each.producer_id)).collect();
                aborted.sort_unstable();
                let (error, batches) = (data.error_code.into(), data.records.clone().unwrap_or_default());
                fetched.push(FetchedPartition {
                    partition,
                    error,
                    log_start: data.log_start_offset,
                    aborted,
                    batches,
                });
            }
        }
        fetched
    }

    /// Versions up to 7 have one group, and later ones a list.
    fn committed_offsets(&self, response: &OffsetFetchResponse<'_>) -> Vec<(TopicPartition, i64)> {
        let mut answers = Vec::new();
        let mut add = |name: &str, id: Uuid, index: i32, error: i16, offset: i64| {
            answers.extend(self.partition(name, id, index).map(|at| (at, ErrorCode::from(error), offset)));
        };
        for topic in response.topics.iter().filter(|_| response.error_code == 0) {
            topic.partitions.iter().for_each(|p| {
                add(&topic.name, Uuid::ZERO, p.partition_index, p.error_code, p.committed_offset)
            });
        }
        for topic in
            response.groups.iter().filter(|group| group.error_code == 0).flat_map(|group| &group.topics)
        {
            topic.partitions.iter().for_each(|p| {
                add(&topic.name, topic.topic_id, p.partition_index, p.error_code, p.committed_offset)
            });
        }
        without_errors(answers)
    }

    /// Returns `None` for a hidden topic, and for a topic id that no Metadata response had.
    pub(super) fn partition(&self, name: &str, id: Uuid, partition: i32) -> Option<TopicPartition> {
        let topic = if name.is_empty() { self.topics.get(&id)?.clone() } else { name.into() };
        (!self.hidden.contains(&topic)).then_some(TopicPartition { topic, partition })
    }
}

fn subscribed_topics(request: &JoinGroupRequest<'_>) -> Vec<Arc<str>> {
    let Some(protocol) = request.protocols.first().filter(|_| request.protocol_type == "consumer") else {
        return Vec::new();
    };
    let decoded = decode_versioned_or_later::<ConsumerProtocolSubscription>(&protocol.metadata);
    decoded
        .iter()
        .flat_map(|(subscription, _)| &subscription.topics)
        .map(|topic| Arc::from(&**topic))
        .collect()
}

pub fn api(request: &Rope) -> Option<ApiKey> {
    ApiKey::from_i16(Reader::new(request).i16().ok()?)
}

/// Returns the correlation id of a response.
pub fn correlation_id(response: &Rope) -> Option<i32> {
    Reader::new(response).i32().ok()
}

fn without_errors(answers: Vec<(TopicPartition, ErrorCode, i64)>) -> Vec<(TopicPartition, i64)> {
    answers.into_iter().filter(|(_, error, _)| error.is_none()).map(|(at, _, offset)| (at, offset)).collect()
}
