//! Partition calls: electLeaders, alterPartitionReassignments, listPartitionReassignments.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::vec::Vec;

use wire::ApiKey;
use wire::error::ErrorCode;
use wire::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use wire::messages::list_partition_reassignments_request::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
use wire::sans_io::Now;
use wire::sorted::SortedMap;

use super::{
    Admin, AdminResult, CallId, ElectionType, Op, RawResponse, Reassignment, RequestSender, ResultMap, Route,
    Step, to_result,
};
use crate::error::ClientError;
use crate::event::TopicPartition;

impl Admin {
    /// Elects leaders for the given partitions, or for all if `None`.
    pub fn elect_leaders(
        &mut self,
        now: Now,
        kind: ElectionType,
        partitions: Option<Vec<TopicPartition>>,
    ) -> CallId {
        self.start(now, "electLeaders", Route::Controller, Box::new(ElectLeaders { kind, partitions }))
    }

    /// Reassigns partitions. `None` cancels a partition's ongoing reassignment. The number of replicas may
    /// only change with `allow_replication_factor_change`.
    pub fn alter_partition_reassignments(
        &mut self,
        now: Now,
        partitions: SortedMap<TopicPartition, Option<Vec<i32>>>,
        allow_replication_factor_change: bool,
    ) -> CallId {
        if partitions.is_empty() {
            return self.start_completed(AdminResult::Partitions(Ok(SortedMap::new())));
        }
        self.start(
            now,
            "alterPartitionReassignments",
            Route::Controller,
            Box::new(AlterReassignments { partitions, allow_replication_factor_change }),
        )
    }

    /// Lists the ongoing reassignments of the given partitions, or of all if `None`.
    pub fn list_partition_reassignments(
        &mut self,
        now: Now,
        partitions: Option<Vec<TopicPartition>>,
    ) -> CallId {
        self.start(
            now,
            "listPartitionReassignments",
            Route::Controller,
            Box::new(ListReassignments { partitions }),
        )
    }
}

/// Groups partitions by topic, preserving their order.
fn group_by_topic<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> Vec<(&'a str, Vec<i32>)> {
    let mut topics: Vec<(&str, Vec<i32>)> = Vec::new();
    for partition in partitions {
        match topics.iter_mut().find(|(topic, _)| *topic == &*partition.topic) {
            Some((_, numbers)) => numbers.push(partition.partition),
            None => topics.push((&partition.topic, alloc::vec![partition.partition])),
        }
    }
    topics
}

#[derive(Clone)]
struct ElectLeaders {
    kind: ElectionType,
    partitions: Option<Vec<TopicPartition>>,
}

impl Op for ElectLeaders {
    fn api_key(&self) -> ApiKey {
        ApiKey::ElectLeaders
    }

    fn send(&self, link: RequestSender<'_>) {
        let topic = |(topic, partitions)| TopicPartitions { topic: Cow::Borrowed(topic), partitions };
        let request = ElectLeadersRequest {
            election_type: if link.version >= 1 { self.kind as i8 } else { 0 },
            topic_partitions: self
                .partitions
                .as_ref()
                .map(|all| group_by_topic(all).into_iter().map(topic).collect()),
            timeout_ms: link.timeout_ms(),
        };
        link.send(&request);
    }

    fn on_response(&mut self, raw: &RawResponse<'_>) -> Step {
        let response = match raw.decode::<ElectLeadersRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        if response.error_code != 0 {
            return Step::Failed(ClientError::from_code(ErrorCode(response.error_code), None));
        }
        let mut results: ResultMap<TopicPartition, ()> = SortedMap::new();
        for topic in &response.replica_election_results {
            for entry in &topic.partition_result {
                if ErrorCode(entry.error_code) == ErrorCode::NOT_CONTROLLER {
                    return Step::Failed(ClientError::from_code(ErrorCode::NOT_CONTROLLER, None));
                }
                let partition = TopicPartition::new(topic.topic.as_ref(), entry.partition_id);
                results.insert(partition, to_result(entry.error_code, entry.error_message.as_deref(), || ()));
            }
        }
        Step::Done(AdminResult::Partitions(Ok(results)))
    }

    fn on_failure(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Partitions(Err(error))
    }
}

#[derive(Clone)]
struct AlterReassignments {
    partitions: SortedMap<TopicPartition, Option<Vec<i32>>>,
    allow_replication_factor_change: bool,
}

impl Op for AlterReassignments {
    fn api_key(&self) -> ApiKey {
        ApiKey::AlterPartitionReassignments
    }

    fn send(&self, link: RequestSender<'_>) {
        let mut topics: Vec<ReassignableTopic<'_>> = Vec::new();
        for (partition, replicas) in &self.partitions {
            let reassignable =
                ReassignablePartition { partition_index: partition.partition, replicas: replicas.clone() };
            match topics.last_mut().filter(|topic| topic.name == *partition.topic) {
                Some(topic) => topic.partitions.push(reassignable),
                None => topics.push(ReassignableTopic {
                    name: Cow::Borrowed(&*partition.topic),
                    partitions: alloc::vec![reassignable],
                }),
            }
        }
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: link.timeout_ms(),
            // Version 0 lacks this field, and always allows the change.
            allow_replication_factor_change: self.allow_replication_factor_change || link.version < 1,
            topics,
        };
        link.send(&request);
    }

    fn on_response(&mut self, raw: &RawResponse<'_>) -> Step {
        let response = match raw.decode::<AlterPartitionReassignmentsRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        if response.error_code != 0 {
            let code = ErrorCode(response.error_code);
            return Step::Failed(ClientError::from_code(code, response.error_message.as_deref()));
        }
        let mut results: ResultMap<TopicPartition, ()> = SortedMap::new();
        for topic in &response.responses {
            for entry in &topic.partitions {
                let partition = TopicPartition::new(topic.name.as_ref(), entry.partition_index);
                results.insert(partition, to_result(entry.error_code, entry.error_message.as_deref(), || ()));
            }
        }
        Step::Done(AdminResult::Partitions(Ok(results)))
    }

    fn on_failure(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Partitions(Err(error))
    }
}

#[derive(Clone)]
struct ListReassignments {
    partitions: Option<Vec<TopicPartition>>,
}

impl Op for ListReassignments {
    fn api_key(&self) -> ApiKey {
        ApiKey::ListPartitionReassignments
    }

    fn send(&self, link: RequestSender<'_>) {
        let topic = |(name, partition_indexes): (&str, Vec<i32>)| ListPartitionReassignmentsTopics {
            name: Cow::Owned(name.to_string()),
            partition_indexes,
        };
        let request = ListPartitionReassignmentsRequest {
            timeout_ms: link.timeout_ms(),
            topics: self.partitions.as_ref().map(|all| group_by_topic(all).into_iter().map(topic).collect()),
        };
        link.send(&request);
    }

    fn on_response(&mut self, raw: &RawResponse<'_>) -> Step {
        let response = match raw.decode::<ListPartitionReassignmentsRequest<'_>>() {
            Ok(response) => response,
            Err(step) => return step,
        };
        if response.error_code != 0 {
            let code = ErrorCode(response.error_code);
            return Step::Failed(ClientError::from_code(code, response.error_message.as_deref()));
        }
        let mut ongoing = SortedMap::new();
        for topic in &response.topics {
            for entry in &topic.partitions {
                let reassignment = Reassignment {
                    replicas: entry.replicas.clone(),
                    adding: entry.adding_replicas.clone(),
                    removing: entry.removing_replicas.clone(),
                };
                ongoing.insert(TopicPartition::new(topic.name.as_ref(), entry.partition_index), reassignment);
            }
        }
        Step::Done(AdminResult::Reassignments(Ok(ongoing)))
    }

    fn on_failure(&mut self, error: ClientError) -> AdminResult {
        AdminResult::Reassignments(Err(error))
    }
}
