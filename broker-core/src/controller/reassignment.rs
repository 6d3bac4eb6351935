//! Moving partitions to other brokers: AlterPartitionReassignments (45), ListPartitionReassignments (46), KIP-455.
//!
//! A reassignment goes through these stages:
//!
//! 1. a record sets the replicas to the target followed by the outgoing ones, and lists the adding and
//!    removing replicas;
//! 2. the new replicas catch up and the leader adds them to the ISR;
//! 3. the AlterPartition that completes the ISR also removes the old replicas (see `PartitionChangeBuilder`).

use alloc::format;
use alloc::vec::Vec;
use core::cell::Cell;
use wire::ErrorCode;
use wire::Uuid;
use wire::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use wire::messages::*;
use wire::records::MetadataRecord;
use wire::sorted::SortedMap;

use super::ControllerResult;
use super::partition_change::Election;
use super::state::{Env, State};
use crate::config::NodeConfig;
use crate::error::{ApiError, code_and_message, owned};
use crate::event::ChangeReason;
use crate::metadata::{PartitionRegistration, Replicas, TopicIdPartition, TopicImage};

impl State {
    /// AlterPartitionReassignments (45).
    pub fn alter_partition_reassignments(
        &mut self,
        env: &Env<'_>,
        request: &AlterPartitionReassignmentsRequest<'_>,
    ) -> ControllerResult {
        let mut records = Vec::new();
        let mut responses = Vec::new();
        for topic in &request.topics {
            let result = |requested: &alter_partition_reassignments_request::ReassignablePartition| {
                let allow = request.allow_replication_factor_change;
                let outcome = self.reassign(env.config, &topic.name, requested, allow, &mut records);
                let (error_code, error_message) = code_and_message(&outcome);
                let partition_index = requested.partition_index;
                alter_partition_reassignments_response::ReassignablePartitionResponse {
                    partition_index,
                    error_code,
                    error_message,
                }
            };
            let partitions = topic.partitions.iter().map(result).collect();
            let name = owned(&topic.name);
            responses
                .push(alter_partition_reassignments_response::ReassignableTopicResponse { name, partitions });
        }
        let response = AlterPartitionReassignmentsResponse {
            allow_replication_factor_change: request.allow_replication_factor_change,
            error_message: None,
            responses,
            ..Default::default()
        };
        let result = AnyResponse::AlterPartitionReassignments(response);
        ControllerResult { reason: ChangeReason::Reassignment, ..ControllerResult::new(records, result) }
    }

    fn reassign(
        &self,
        config: &NodeConfig,
        name: &str,
        requested: &alter_partition_reassignments_request::ReassignablePartition,
        allow_replication_factor_change: bool,
        records: &mut Vec<MetadataRecord>,
    ) -> Result<(), ApiError> {
        let unknown = |message| ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, message);
        let topic = self.image.topics.topic_named(name);
        let topic = topic.ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
        let partition_id = requested.partition_index;
        let partition = topic.partitions.get(&partition_id);
        let partition =
            partition.ok_or_else(|| unknown(format!("Unable to find partition {name}:{partition_id}.")))?;
        let record = match &requested.replicas {
            None => self.cancel_reassignment(config, topic, partition_id, partition)?,
            Some(target) => {
                self.validate_assignment(target, None)?;
                let present = partition.replicas.len() - partition.removing_replicas().len();
                if !allow_replication_factor_change && target.len() != present {
                    let message =
                        format!("The replication factor is changed from {present} to {}", target.len());
                    return Err(ApiError::new(ErrorCode::INVALID_REPLICATION_FACTOR, message));
                }
                self.start_reassignment(config, topic, partition_id, partition, target)?
            }
        };
        records.extend(record);
        Ok(())
    }

    fn start_reassignment(
        &self,
        config: &NodeConfig,
        topic: &TopicImage,
        partition_id: i32,
        partition: &PartitionRegistration,
        target: &[i32],
    ) -> Result<Option<MetadataRecord>, ApiError> {
        let difference = |a: &[i32], b: &[i32]| -> Replicas {
            let mut difference: Replicas = a.iter().copied().filter(|r| !b.contains(r)).collect();
            difference.sort_unstable();
            difference
        };
        let removing = difference(&partition.replicas, target);
        let id = TopicIdPartition { topic_id: topic.id, partition: partition_id };
        // A removed replica can stay in the ELR. If the election considers an active broker that is not a replica yet,
        // Kafka's `LeaderAcceptor.test` throws "Replica N is not assigned to this partition", and nothing changes.
        let considered_non_replica = Cell::new(false);
        let may_lead = |r: i32| {
            if self.image.is_active(r) && !partition.replicas.contains(&r) {
                considered_non_replica.set(true);
            }
            self.may_lead(partition, r)
        };
        let default_directory = |r: i32| self.default_directory(r);
        let mut change =
            self.change_builder(config, &topic.name, partition, id, &may_lead, &default_directory);
        change.replicas = target.iter().chain(&removing).copied().collect();
        let adding = difference(target, &partition.replicas);
        if !removing.is_empty() {
            change.removing = removing;
        }
        if !adding.is_empty() {
            change.adding = adding;
        }
        let record = change.build().map(MetadataRecord::from);
        if considered_non_replica.get() {
            return Err(ApiError::without_message(ErrorCode::UNKNOWN_SERVER_ERROR));
        }
        Ok(record)
    }

    /// Reverts to the original replicas. This loses records if only the replicas being added are in sync.
    fn cancel_reassignment(
        &self,
        config: &NodeConfig,
        topic: &TopicImage,
        partition_id: i32,
        partition: &PartitionRegistration,
    ) -> Result<Option<MetadataRecord>, ApiError> {
        if !partition.is_reassigning() {
            return Err(ApiError::without_message(ErrorCode::NO_REASSIGNMENT_IN_PROGRESS));
        }
        let unclean_allowed = self.unclean_election_enabled(config, &topic.name);
        let kept = |replicas: &Replicas| -> Replicas {
            replicas.iter().copied().filter(|r| !partition.adding_replicas().contains(r)).collect()
        };
        let (replicas, mut isr) = (kept(&partition.replicas), kept(&partition.isr));
        let invalid = |message| Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, message));
        if isr.is_empty() {
            let Some(&first) = replicas.first() else {
                return invalid("Invalid replica assignment: addingReplicas contains all replicas.".into());
            };
            if !unclean_allowed {
                return invalid(format!(
                    "Unable to revert partition assignment for {}:{partition_id} because it would require an unclean \
                     leader election.",
                    topic.name
                ));
            }
            isr.push(first);
        }
        let id = TopicIdPartition { topic_id: topic.id, partition: partition_id };
        let may_lead = |r: i32| self.may_lead(partition, r);
        let default_directory = |r: i32| self.default_directory(r);
        let mut change =
            self.change_builder(config, &topic.name, partition, id, &may_lead, &default_directory);
        if unclean_allowed {
            change.election = Election::Unclean;
        }
        change.isr = isr;
        change.replicas = replicas;
        change.removing.clear();
        change.adding.clear();
        Ok(change.build().map(MetadataRecord::from))
    }

    /// ListPartitionReassignments (46).
    pub fn list_partition_reassignments(
        &self,
        request: &ListPartitionReassignmentsRequest<'_>,
    ) -> ControllerResult {
        let mut ongoing: SortedMap<Uuid, Vec<i32>> = SortedMap::new();
        for id in self.index.reassigning() {
            ongoing.entry(id.topic_id).or_default().push(id.partition);
        }
        if let Some(topics) = &request.topics {
            let requested =
                |t: &list_partition_reassignments_request::ListPartitionReassignmentsTopics<'_>| {
                    Some((self.image.topics.id_of(&t.name)?, t.partition_indexes.clone()))
                };
            ongoing = topics.iter().filter_map(requested).collect();
        }
        let describe_topic = |(id, partition_ids): (Uuid, Vec<i32>)| {
            let topic = self.image.topics.topic(id)?;
            let describe_partition = |partition_id: i32| {
                let p = topic.partitions.get(&partition_id).filter(|p| p.is_reassigning())?;
                Some(OngoingPartitionReassignment {
                    partition_index: partition_id,
                    replicas: p.replicas.to_vec(),
                    adding_replicas: p.adding_replicas().to_vec(),
                    removing_replicas: p.removing_replicas().to_vec(),
                })
            };
            let partitions: Vec<_> = partition_ids.into_iter().filter_map(describe_partition).collect();
            let name = owned(&topic.name);
            (!partitions.is_empty()).then_some(OngoingTopicReassignment { name, partitions })
        };
        let topics = ongoing.into_iter().filter_map(describe_topic).collect();
        let response =
            ListPartitionReassignmentsResponse { error_message: None, topics, ..Default::default() };
        ControllerResult::new(Vec::new(), AnyResponse::ListPartitionReassignments(response))
    }
}
