//! Transaction calls that a partition's leader serves: describeProducers and abortTransaction.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use wire::messages::metadata_request::MetadataRequest;
use wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use wire::sorted::SortedMap;

use super::super::{AdminResult, Answer, Each, Link, NextRequest, Op, Route, Step, all_failed, leaders};
use super::{AbortSpec, ProducerInfo};
use crate::error::ClientError;
use crate::event::TopicPartition;

/// An operation that the partition's leader handles.
#[derive(Clone)]
pub(super) enum ByLeader {
    Producers { broker: Option<i32> },
    Abort(AbortSpec),
}

impl ByLeader {
    pub(super) fn name(&self, api: &str) -> String {
        match self {
            ByLeader::Producers { .. } => format!("describeProducers(api={api})"),
            ByLeader::Abort(_) => format!("abortTransaction(api={api})"),
        }
    }

    pub(super) fn lookup(&self, partitions: Vec<TopicPartition>) -> NextRequest {
        let op = Box::new(FindLeaders { wanted: self.clone(), partitions });
        NextRequest { name: self.name("METADATA"), route: Route::Any, op }
    }

    pub(super) fn fulfil(&self, node: i32, partitions: Vec<TopicPartition>) -> NextRequest {
        let (name, op): (String, Box<dyn Op>) = match self {
            ByLeader::Producers { broker } => {
                (self.name("DESCRIBE_PRODUCERS"), Box::new(Producers { broker: *broker, partitions }))
            }
            ByLeader::Abort(spec) => (self.name("WRITE_TXN_MARKERS"), Box::new(Abort { spec: spec.clone() })),
        };
        NextRequest { name, route: Route::Node(node), op }
    }

    fn all_failed(&self, partitions: &[TopicPartition], error: &ClientError) -> AdminResult {
        let partitions = partitions.iter().cloned();
        match self {
            ByLeader::Producers { .. } => AdminResult::Producers(all_failed(partitions, error)),
            ByLeader::Abort(_) => AdminResult::Partitions(Ok(all_failed(partitions, error))),
        }
    }
}

/// Looks up the leaders of partitions.
#[derive(Clone)]
struct FindLeaders {
    wanted: ByLeader,
    partitions: Vec<TopicPartition>,
}

impl Op for FindLeaders {
    fn key(&self) -> ApiKey {
        ApiKey::Metadata
    }

    fn send(&self, link: Link<'_>) {
        leaders::ask(self.partitions.iter(), link);
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<MetadataRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        let mut by_leader: SortedMap<i32, Vec<TopicPartition>> = SortedMap::new();
        for partition in &self.partitions {
            match leaders::leader_of(&response, partition) {
                Ok(leader) => by_leader.entry(leader).or_default().push(partition.clone()),
                // The error may be transient, so repeat the lookup for all partitions.
                Err(code) => return Step::Failed(ClientError::from_code(code, None)),
            }
        }
        let next = by_leader.into_iter().map(|(leader, of_it)| self.wanted.fulfil(leader, of_it)).collect();
        Step::Next { known: None, next, after_error: false }
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        self.wanted.all_failed(&self.partitions, &error)
    }
}

#[derive(Clone)]
struct Producers {
    broker: Option<i32>,
    partitions: Vec<TopicPartition>,
}

impl Producers {
    /// Converts the response for one partition. Returns `None` if the partition must be retried.
    fn told(
        &self,
        partition: &TopicPartition,
        told: &wire::messages::describe_producers_response::PartitionResponse<'_>,
    ) -> Option<Result<Vec<ProducerInfo>, ClientError>> {
        let why = match (ErrorCode(told.error_code), self.broker) {
            (ErrorCode::NONE, _) => return Some(Ok(told.active_producers.iter().map(producer).collect())),
            (ErrorCode::NOT_LEADER_OR_FOLLOWER, Some(broker)) => format!(" on brokerId {broker}"),
            (ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, _) => return None,
            (ErrorCode::TOPIC_AUTHORIZATION_FAILED, _) => {
                format!(" due to authorization failure on topic `{}`", partition.topic)
            }
            _ => " due to unexpected error".into(),
        };
        let text = format!("Failed to describe active producers for partition {partition}{why}");
        Some(Err(ClientError::from_code(ErrorCode(told.error_code), Some(&text))))
    }
}

impl Op for Producers {
    fn key(&self) -> ApiKey {
        ApiKey::DescribeProducers
    }

    fn send(&self, link: Link<'_>) {
        let mut topics: Vec<TopicRequest<'_>> = Vec::new();
        for partition in &self.partitions {
            match topics.iter_mut().find(|topic| topic.name == *partition.topic) {
                Some(topic) => topic.partition_indexes.push(partition.partition),
                None => topics.push(TopicRequest {
                    name: Cow::Borrowed(&*partition.topic),
                    partition_indexes: vec![partition.partition],
                }),
            }
        }
        link.send(&DescribeProducersRequest { topics });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<DescribeProducersRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        let mut known: Each<TopicPartition, Vec<ProducerInfo>> = SortedMap::new();
        for topic in &response.topics {
            for told in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_ref(), told.partition_index);
                if self.partitions.contains(&partition)
                    && let Some(result) = self.told(&partition, told)
                {
                    known.insert(partition, result);
                }
            }
        }
        self.partitions.retain(|partition| !known.contains_key(partition));
        let known = AdminResult::Producers(known);
        if self.partitions.is_empty() {
            return Step::Done(known);
        }
        let (wanted, left) = (ByLeader::Producers { broker: self.broker }, self.partitions.clone());
        let next = match self.broker {
            Some(broker) => wanted.fulfil(broker, left),
            None => wanted.lookup(left),
        };
        Step::Next { known: Some(known), next: vec![next], after_error: true }
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Producers(all_failed(self.partitions.iter().cloned(), &error))
    }
}

fn producer(told: &wire::messages::describe_producers_response::ProducerState) -> ProducerInfo {
    ProducerInfo {
        id: told.producer_id,
        epoch: told.producer_epoch,
        last_sequence: told.last_sequence,
        last_timestamp: told.last_timestamp,
        coordinator_epoch: (told.coordinator_epoch >= 0).then_some(told.coordinator_epoch),
        transaction_start: (told.current_txn_start_offset >= 0).then_some(told.current_txn_start_offset),
    }
}

#[derive(Clone)]
struct Abort {
    spec: AbortSpec,
}

impl Op for Abort {
    fn key(&self) -> ApiKey {
        ApiKey::WriteTxnMarkers
    }

    fn send(&self, link: Link<'_>) {
        let spec = &self.spec;
        let topic = WritableTxnMarkerTopic {
            name: Cow::Borrowed(&*spec.partition.topic),
            partition_indexes: vec![spec.partition.partition],
        };
        let marker = WritableTxnMarker {
            producer_id: spec.producer_id,
            producer_epoch: spec.producer_epoch,
            transaction_result: false,
            topics: vec![topic],
            coordinator_epoch: spec.coordinator_epoch,
            ..WritableTxnMarker::default()
        };
        link.send(&WriteTxnMarkersRequest { markers: vec![marker] });
    }

    fn answered(&mut self, answer: &Answer<'_>) -> Step {
        let response = match answer.decode::<WriteTxnMarkersRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        let spec = &self.spec;
        let told = response.markers.iter().flat_map(|marker| &marker.topics).find_map(|topic| {
            let own = topic.name == *spec.partition.topic;
            topic.partitions.iter().find(|p| own && p.partition_index == spec.partition.partition)
        });
        let Some(told) = told else {
            let text = format!("WriteTxnMarkers response does not contain the partition {}", spec.partition);
            return Step::Failed(ClientError::kafka(text));
        };
        let code = ErrorCode(told.error_code);
        let why = match code {
            ErrorCode::NONE => {
                let done = SortedMap::from([(spec.partition.clone(), Ok(()))]);
                return Step::Done(AdminResult::Partitions(Ok(done)));
            }
            ErrorCode::NOT_LEADER_OR_FOLLOWER
            | ErrorCode::REPLICA_NOT_AVAILABLE
            | ErrorCode::BROKER_NOT_AVAILABLE
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                let next = vec![ByLeader::Abort(spec.clone()).lookup(vec![spec.partition.clone()])];
                return Step::Next { known: None, next, after_error: true };
            }
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED => "due to cluster authorization error".into(),
            ErrorCode::INVALID_PRODUCER_EPOCH => "due an invalid producer epoch".into(),
            ErrorCode::TRANSACTION_COORDINATOR_FENCED => format!(
                "since the provided coordinator epoch {} has been fenced by the active coordinator",
                spec.coordinator_epoch
            ),
            code => format!("due to unexpected error: {}", code.message()),
        };
        let text = format!("WriteTxnMarkers request with {spec} failed {why}");
        Step::Failed(ClientError::from_code(code, Some(&text)))
    }

    fn failed(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Partitions(Ok(all_failed([self.spec.partition.clone()], &error)))
    }
}
