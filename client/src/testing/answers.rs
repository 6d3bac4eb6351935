//! Responses of the scripted brokers: each API behaves as in Kafka, given the cluster's state and the rule's
//! action.

use alloc::borrow::Cow;
use alloc::string::ToString;
use alloc::vec::Vec;
use alloc::{format, vec};

use wire::batch::Batch;
use wire::error::ErrorCode;
use wire::frame::encode_response_at;
use wire::messages::InitProducerIdResponse;
use wire::messages::api_versions_response::{ApiVersion, ApiVersionsResponse, FinalizedFeatureKey};
use wire::messages::fetch_request::FetchRequest;
use wire::messages::fetch_response::{FetchResponse, FetchableTopicResponse, PartitionData};
use wire::messages::list_offsets_request::ListOffsetsRequest;
use wire::messages::list_offsets_response::*;
use wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use wire::messages::metadata_response::*;
use wire::messages::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest;
use wire::messages::offset_for_leader_epoch_response::*;
use wire::messages::produce_request::ProduceRequest;
use wire::messages::produce_response::{PartitionProduceResponse, ProduceResponse, TopicProduceResponse};
use wire::sans_io::{ConnId, Nanos};
use wire::sorted::SortedMap;
use wire::{ApiKey, Rope, Uuid};

use super::partition::Partition;
use super::{Due, FakeCluster, FetchedPartition, LATENCY, RequestAction, TOPIC};
use crate::io::Input;

impl FakeCluster {
    pub(super) fn api_versions(&mut self, conn: ConnId, version: i16, correlation: i32) {
        let range = |info: &wire::ApiInfo| {
            let range = info.broker_versions()?;
            let (min, max) = self.versions.get(&info.key).copied().unwrap_or((range.min, range.max));
            Some(ApiVersion { api_key: info.key as i16, min_version: min, max_version: max })
        };
        let finalized = |&(name, level): &(&'static str, i16)| FinalizedFeatureKey {
            name: Cow::Borrowed(name),
            max_version_level: level,
            min_version_level: level,
        };
        let mut response = ApiVersionsResponse {
            api_keys: wire::api::APIS.iter().filter_map(range).collect(),
            finalized_features: self.finalized.iter().map(finalized).collect(),
            // The brokers' metadata offset, which keeps growing.
            finalized_features_epoch: (self.now.0 / 1_000_000) as i64,
            ..ApiVersionsResponse::default()
        };
        let latest = self.versions.get(&ApiKey::ApiVersions).map_or(4, |&(_, max)| max);
        let body_version = if version > latest {
            response.error_code = ErrorCode::UNSUPPORTED_VERSION.0;
            0
        } else {
            version
        };
        let frame =
            encode_response_at(ApiKey::ApiVersions, version, body_version, correlation, &response).unwrap();
        let frame = frame.slice(4, frame.len() - 4);
        self.schedule(LATENCY, Due::ToClient { input: Input::Frame { conn, frame } });
    }

    pub(super) fn metadata(&self, request: &MetadataRequest<'_>, version: i16) -> MetadataResponse<'static> {
        let live = (1..=self.brokers).filter(|node| !self.down.contains(node) && !self.fenced.contains(node));
        let brokers = live.map(|node| MetadataResponseBroker {
            node_id: node,
            host: Cow::Owned(format!("broker-{node}")),
            port: 9092,
            rack: None,
        });
        let topic = |name: &str| {
            let exists = self.topic_exists && name == TOPIC;
            let error = if exists { ErrorCode::NONE } else { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION };
            let partition = |(i, p): (usize, &Partition)| MetadataResponsePartition {
                error_code: 0,
                partition_index: i as i32,
                leader_id: p.leader,
                leader_epoch: p.epoch,
                replica_nodes: (1..=self.brokers).collect(),
                isr_nodes: vec![p.leader],
                offline_replicas: Vec::new(),
            };
            MetadataResponseTopic {
                error_code: error.0,
                name: Some(Cow::Owned(name.to_string())),
                topic_id: if exists && version >= 10 { self.topic_id } else { Uuid::ZERO },
                partitions: self.partitions.iter().enumerate().filter(|_| exists).map(partition).collect(),
                ..MetadataResponseTopic::default()
            }
        };
        let all = [MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(Cow::Borrowed(TOPIC)) }];
        let requested =
            request.topics.as_deref().unwrap_or(if self.topic_exists { &all } else { &[] }).iter();
        MetadataResponse {
            brokers: brokers.collect(),
            cluster_id: Some(Cow::Borrowed("test")),
            controller_id: 1,
            topics: requested
                .map(|requested| match requested.name.as_deref() {
                    Some(name) => topic(name),
                    None if requested.topic_id == self.topic_id => topic(TOPIC),
                    None => MetadataResponseTopic {
                        error_code: ErrorCode::UNKNOWN_TOPIC_ID.0,
                        topic_id: requested.topic_id,
                        ..MetadataResponseTopic::default()
                    },
                })
                .collect(),
            ..MetadataResponse::default()
        }
    }

    pub(super) fn producer_id(&mut self, action: RequestAction) -> InitProducerIdResponse {
        if let RequestAction::Reject(error) = action {
            let error_code = error.0;
            return InitProducerIdResponse { error_code, producer_epoch: -1, ..Default::default() };
        }
        self.next_producer_id += 1;
        InitProducerIdResponse {
            producer_id: self.next_producer_id - 1,
            producer_epoch: self.first_producer_epoch,
            ..Default::default()
        }
    }

    pub(super) fn produce_response(
        &mut self,
        node: i32,
        request: &ProduceRequest<'_>,
        version: i16,
        action: RequestAction,
    ) -> ProduceResponse<'static> {
        let mut responses = Vec::new();
        for topic in &request.topic_data {
            let mut partition_responses = Vec::new();
            for data in &topic.partition_data {
                let partition = &mut self.partitions[data.index as usize];
                let mut response = PartitionProduceResponse {
                    index: data.index,
                    base_offset: -1,
                    log_start_offset: if self.reports_log_start { partition.start } else { -1 },
                    ..PartitionProduceResponse::default()
                };
                let rejected = match action {
                    RequestAction::Reject(error) => error,
                    _ if partition.leader != node => ErrorCode::NOT_LEADER_OR_FOLLOWER,
                    _ => ErrorCode::NONE,
                };
                response.error_code = rejected.0;
                if rejected == ErrorCode::NONE {
                    let records = data.records.as_ref().unwrap();
                    match partition.check_sequence(records) {
                        Ok(known) => {
                            response.base_offset = known.unwrap_or_else(|| partition.append(records));
                        }
                        Err(error) => response.error_code = error.0,
                    }
                    if let RequestAction::ApplyWithError(error) = action {
                        response.error_code = error.0;
                        response.base_offset = -1;
                    }
                }
                if rejected == ErrorCode::NOT_LEADER_OR_FOLLOWER && version >= 10 && partition.leader > 0 {
                    response.current_leader.leader_id = partition.leader;
                    response.current_leader.leader_epoch = partition.epoch;
                }
                partition_responses.push(response);
            }
            responses.push(TopicProduceResponse {
                name: Cow::Owned(topic.name.to_string()),
                topic_id: topic.topic_id,
                partition_responses,
            });
        }
        ProduceResponse { responses, ..ProduceResponse::default() }
    }

    pub(super) fn fetch(
        &mut self,
        conn: ConnId,
        node: i32,
        request: &FetchRequest<'_>,
        version: i16,
        correlation: i32,
        action: RequestAction,
    ) {
        let mut session = request.session_id;
        if request.session_epoch == 0 {
            self.fetch_sessions.remove(&session);
            session = if self.sessions { 100 + self.next as i32 } else { 0 };
            self.fetch_sessions.insert(session, SortedMap::new());
        }
        if request.session_epoch < 0 {
            self.fetch_sessions.remove(&session);
            return self.respond(conn, ApiKey::Fetch, version, correlation, &FetchResponse::default());
        }
        let Some(known) = self.fetch_sessions.get_mut(&session).filter(|_| action == RequestAction::Respond)
        else {
            let error = match action {
                RequestAction::Reject(error) => error,
                _ => ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
            };
            let response = FetchResponse { error_code: error.0, ..FetchResponse::default() };
            return self.respond(conn, ApiKey::Fetch, version, correlation, &response);
        };
        for partition in request.forgotten_topics_data.iter().flat_map(|topic| &topic.partitions) {
            known.remove(partition);
        }
        for topic in &request.topics {
            for partition in &topic.partitions {
                known.insert(partition.partition, (topic.topic_id, partition.fetch_offset));
            }
        }
        let wanted: Vec<FetchedPartition> =
            known.iter().map(|(&partition, &(id, at))| (partition, id, at)).collect();
        let response = self.fetch_response(node, version, &wanted, session);
        if response.responses.is_empty() {
            let wait = Nanos::from_millis(request.max_wait_ms as u64);
            self.held.insert(conn, Vec::new());
            self.schedule(wait, Due::Fetch { conn, node, version, correlation, wanted, session });
        } else {
            self.respond(conn, ApiKey::Fetch, version, correlation, &response);
        }
    }

    pub(super) fn fetch_response(
        &self,
        node: i32,
        version: i16,
        wanted: &[FetchedPartition],
        session_id: i32,
    ) -> FetchResponse<'static> {
        let mut partitions = Vec::new();
        for &(index, id, offset) in wanted {
            let partition = &self.partitions[index as usize];
            let mut data = PartitionData {
                partition_index: index,
                high_watermark: partition.end(),
                last_stable_offset: partition.end(),
                log_start_offset: partition.start,
                preferred_read_replica: -1,
                ..PartitionData::default()
            };
            if !id.is_zero() && id != self.topic_id {
                data.error_code = ErrorCode::UNKNOWN_TOPIC_ID.0;
            } else if partition.leader == node
                && self.preferred_replica.is_some_and(|closest| closest != node)
            {
                data.preferred_read_replica =
                    self.preferred_replica.expect("the preferred replica was checked above");
            } else if partition.leader != node && self.preferred_replica != Some(node) {
                data.error_code = ErrorCode::NOT_LEADER_OR_FOLLOWER.0;
            } else if offset > partition.end() || offset < partition.start {
                data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE.0;
            } else {
                let mut records = Rope::new();
                for batch in &partition.log {
                    if Batch::parse(batch).unwrap().header.next_offset() > offset {
                        records.append(batch.clone());
                    }
                }
                if records.is_empty() {
                    continue;
                }
                data.records = Some(records);
            }
            partitions.push(data);
        }
        let topic = FetchableTopicResponse {
            topic: if version <= 12 { Cow::Borrowed(TOPIC) } else { Cow::Borrowed("") },
            topic_id: if version > 12 {
                wanted.first().map_or(Uuid::ZERO, |requested| requested.1)
            } else {
                Uuid::ZERO
            },
            partitions,
        };
        let responses = if topic.partitions.is_empty() { Vec::new() } else { vec![topic] };
        FetchResponse { session_id, responses, ..FetchResponse::default() }
    }

    pub(super) fn list_offsets(
        &self,
        node: i32,
        request: &ListOffsetsRequest<'_>,
        action: RequestAction,
    ) -> ListOffsetsResponse<'static> {
        let result = |requested: &wire::messages::list_offsets_request::ListOffsetsPartition| {
            let partition = &self.partitions[requested.partition_index as usize];
            let error = match action {
                RequestAction::Reject(error) => error,
                _ if partition.leader != node => ErrorCode::NOT_LEADER_OR_FOLLOWER,
                _ => ErrorCode::NONE,
            };
            let is_recent = |batch: &&Rope| {
                Batch::parse(batch).is_ok_and(|batch| batch.header.max_timestamp >= requested.timestamp)
            };
            let found = partition.log.iter().find(is_recent);
            ListOffsetsPartitionResponse {
                partition_index: requested.partition_index,
                error_code: error.0,
                timestamp: -1,
                offset: match requested.timestamp {
                    -2 => partition.start,
                    -1 => partition.end(),
                    _ => found.map_or(-1, |batch| Batch::parse(batch).unwrap().header.base_offset),
                },
                leader_epoch: partition.epoch,
            }
        };
        let topic = |topic: &wire::messages::list_offsets_request::ListOffsetsTopic<'_>| {
            let partitions = topic.partitions.iter().map(result).collect();
            ListOffsetsTopicResponse { name: Cow::Owned(topic.name.to_string()), partitions }
        };
        ListOffsetsResponse { topics: request.topics.iter().map(topic).collect(), ..Default::default() }
    }

    pub(super) fn epoch_ends(
        &self,
        node: i32,
        request: &OffsetForLeaderEpochRequest<'_>,
    ) -> OffsetForLeaderEpochResponse<'static> {
        let mut topics = Vec::new();
        for topic in &request.topics {
            let mut partitions = Vec::new();
            for requested in &topic.partitions {
                let partition = &self.partitions[requested.partition as usize];
                let error = if partition.leader == node { 0 } else { ErrorCode::NOT_LEADER_OR_FOLLOWER.0 };
                let epoch =
                    partition.epochs.iter().rev().find(|&&(epoch, _)| epoch <= requested.leader_epoch);
                let next = partition.epochs.iter().find(|&&(epoch, _)| epoch > requested.leader_epoch);
                partitions.push(EpochEndOffset {
                    error_code: error,
                    partition: requested.partition,
                    leader_epoch: epoch.map_or(-1, |&(epoch, _)| epoch),
                    end_offset: match (epoch, next) {
                        (None, _) => -1,
                        (Some(_), Some(&(_, start))) => start,
                        (Some(_), None) => partition.end(),
                    },
                });
            }
            topics
                .push(OffsetForLeaderTopicResult { topic: Cow::Owned(topic.topic.to_string()), partitions });
        }
        OffsetForLeaderEpochResponse { topics, ..Default::default() }
    }
}
