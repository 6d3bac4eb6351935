//! CreateTopics, DeleteTopics and CreatePartitions.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::Uuid;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_topics_request::CreatableTopic;
use wire::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::*;
use wire::records::{MetadataRecord, RemoveTopicRecord, TopicRecord};
use wire::sorted::{SortedMap, SortedSet};

use super::ControllerResult;
use super::configs::ConfigOp;
use super::placement::{PlacementError, place};
use super::replication::active_replicas;
use super::state::{Env, State, has_collision_chars, unify_collision_chars};
use crate::config::{Dynamic, NodeConfig, Overrides};
use crate::error::{ApiError, code_and_message, owned};
use crate::event::ChangeReason;
use crate::metadata::{ConfigKey, PartitionRegistration, Replicas, TopicIdPartition};
use crate::raft::METADATA_TOPIC;

/// Maximum number of records, and of new partitions, for one request.
pub(super) const MAX_RECORDS_PER_USER_OP: usize = 10_000;

type Created = (CreatableTopicResult<'static>, Vec<MetadataRecord>);

impl State {
    /// CreateTopics (19).
    pub fn create_topics(
        &mut self,
        env: &mut Env<'_>,
        request: &CreateTopicsRequest<'_>,
    ) -> Result<ControllerResult, ApiError> {
        if self.requested_partition_count(env.config, request) > MAX_RECORDS_PER_USER_OP as i64 {
            let message = "Excessively large number of partitions per request.";
            return Err(ApiError::new(ErrorCode::POLICY_VIOLATION, message));
        }
        let names: Vec<&str> = request.topics.iter().map(|t| &*t.name).collect();
        let duplicates = duplicates(&names);
        let (mut records, mut results) = (Vec::new(), Vec::new());
        for topic in request.topics.iter().filter(|t| !duplicates.contains(&*t.name)) {
            let created = if topic.name == METADATA_TOPIC {
                let message = format!("Creation of internal topic {METADATA_TOPIC} is prohibited.");
                Err(ApiError::new(ErrorCode::INVALID_REQUEST, message))
            } else {
                self.create_topic(env, topic)
            };
            results.push(match created {
                Ok((result, more)) => {
                    records.extend(more);
                    result
                }
                Err(error) => error_result(&topic.name, &error),
            });
        }
        let duplicate_error = ApiError::new(ErrorCode::INVALID_REQUEST, "Duplicate topic name.");
        results.extend(duplicates.iter().map(|name| error_result(name, &duplicate_error)));
        if request.validate_only {
            records.clear();
        }
        let response = CreateTopicsResponse { topics: results, ..Default::default() };
        let records = check_record_limit(records)?;
        let any_response = AnyResponse::CreateTopics(response);
        Ok(ControllerResult { reason: ChangeReason::Created, ..ControllerResult::new(records, any_response) })
    }

    fn requested_partition_count(&self, config: &NodeConfig, request: &CreateTopicsRequest<'_>) -> i64 {
        let partition_count = |topic: &CreatableTopic<'_>| match topic.num_partitions {
            _ if !topic.assignments.is_empty() => topic.assignments.len() as i64,
            -1 => i64::from(config.controller.num_partitions),
            n => i64::from(n.max(0)),
        };
        request.topics.iter().map(partition_count).sum()
    }

    fn create_topic(&mut self, env: &mut Env<'_>, topic: &CreatableTopic<'_>) -> Result<Created, ApiError> {
        let name = &*topic.name;
        if self.image.topics.id_of(name).is_some() {
            let message = format!("Topic '{name}' already exists.");
            return Err(ApiError::new(ErrorCode::TOPIC_ALREADY_EXISTS, message));
        }
        validate_topic_name(name)?;
        if has_collision_chars(name)
            && let Some(other) = self.collisions.get(&unify_collision_chars(name)).and_then(SortedSet::first)
        {
            let message = format!("Topic '{name}' collides with existing topic: {other}");
            return Err(ApiError::new(ErrorCode::INVALID_TOPIC_EXCEPTION, message));
        }
        let configs = creation_configs(topic)?;
        let ops: Vec<_> = configs.iter().map(|(&name, &value)| (name, ConfigOp::Set, Some(value))).collect();
        let mut config_records = self.alter_resource(env.config, &ConfigKey::topic(name), &ops, true)?;
        self.add_clear_elr_records(&mut config_records);

        let partitions = self.new_partitions(env, topic)?;
        env.record_mutations(partitions.len())?;
        let topic_id = env.random_uuid();
        let mut records: Vec<MetadataRecord> = Vec::new();
        records.push(TopicRecord { name: name.to_string(), topic_id }.into());
        records.extend(config_records);
        let result = CreatableTopicResult {
            name: owned(name),
            topic_id,
            error_code: ErrorCode::NONE.0,
            error_message: None,
            topic_config_error_code: ErrorCode::NONE.0,
            num_partitions: partitions.len() as i32,
            replication_factor: partitions[0].replicas.len() as i16,
            configs: Some(self.effective_configs(env.config, &configs)),
        };
        records.extend(partitions.iter().enumerate().map(|(i, partition)| {
            partition.to_record(TopicIdPartition { topic_id, partition: i as i32 }).into()
        }));
        Ok((result, records))
    }

    /// Returns a new topic's partitions, from the request's manual assignment or from the placer.
    fn new_partitions(
        &self,
        env: &mut Env<'_>,
        topic: &CreatableTopic<'_>,
    ) -> Result<Vec<PartitionRegistration>, ApiError> {
        if !topic.assignments.is_empty() {
            return self.assigned_partitions(topic);
        }
        let config = &env.config.controller;
        let replication_factor = match topic.replication_factor {
            -1 => config.default_replication_factor,
            rf if rf <= 0 => {
                let message = "Replication factor must be larger than 0, or -1 to use the default value.";
                return Err(ApiError::new(ErrorCode::INVALID_REPLICATION_FACTOR, message));
            }
            rf => rf,
        };
        let partitions = match topic.num_partitions {
            -1 => config.num_partitions,
            n if n <= 0 => {
                let message = "Number of partitions was set to an invalid non-positive value.";
                return Err(ApiError::new(ErrorCode::INVALID_PARTITIONS, message));
            }
            n => n,
        };
        self.place_partitions(env, partitions, replication_factor)
            .map_err(|reason| cannot_replicate(replication_factor, reason))
    }

    /// Places partitions. The error is what follows `Unable to replicate the partition N time(s): `.
    fn place_partitions(
        &self,
        env: &mut Env<'_>,
        partitions: i32,
        replication_factor: i16,
    ) -> Result<Vec<PartitionRegistration>, PlacementError> {
        // Bound the memory that one request can use. One partition over the limit is enough to reject it.
        let partitions = (partitions as usize).min(MAX_RECORDS_PER_USER_OP + 1);
        let brokers = self.usable_brokers();
        let mut random = |bound| env.random_below(bound);
        let placed = place(partitions, i32::from(replication_factor), &brokers, &mut random)?;
        let register =
            |replicas: Replicas| self.registration(replicas).ok_or(PlacementError::NoActiveReplica);
        placed.into_iter().map(register).collect()
    }

    /// Returns a new partition with these replicas, or `None` if none of them can lead.
    fn registration(&self, replicas: Replicas) -> Option<PartitionRegistration> {
        let isr = active_replicas(self, &replicas);
        let directories = replicas.iter().map(|&r| self.default_directory(r)).collect();
        (!isr.is_empty()).then(|| PartitionRegistration::new(replicas, directories, isr))
    }

    fn assigned_partitions(
        &self,
        topic: &CreatableTopic<'_>,
    ) -> Result<Vec<PartitionRegistration>, ApiError> {
        let invalid_request = |message: &str| Err(ApiError::new(ErrorCode::INVALID_REQUEST, message));
        if topic.replication_factor != -1 {
            return invalid_request(
                "A manual partition assignment was specified, but replication factor was not set to -1.",
            );
        }
        if topic.num_partitions != -1 {
            return invalid_request(
                "A manual partition assignment was specified, but numPartitions was not set to -1.",
            );
        }
        let invalid_assignment =
            |message: String| ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, message);
        let mut partitions: SortedMap<i32, PartitionRegistration> = SortedMap::new();
        let mut replication_factor = None;
        for assigned in &topic.assignments {
            let partition_id = assigned.partition_index;
            if partitions.contains_key(&partition_id) {
                let message =
                    format!("Found multiple manual partition assignments for partition {partition_id}");
                return Err(invalid_assignment(message));
            }
            self.validate_assignment(&assigned.broker_ids, replication_factor)?;
            replication_factor = Some(assigned.broker_ids.len());
            partitions.insert(partition_id, self.manual_registration(partition_id, &assigned.broker_ids)?);
        }
        if !partitions.keys().copied().eq(0..partitions.len() as i32) {
            return Err(invalid_assignment(
                "partitions should be a consecutive 0-based integer sequence".to_string(),
            ));
        }
        Ok(partitions.into_values().collect())
    }

    fn manual_registration(
        &self,
        partition_id: i32,
        brokers: &[i32],
    ) -> Result<PartitionRegistration, ApiError> {
        self.registration(Replicas::from(brokers)).ok_or_else(|| {
            let message = format!(
                "All brokers specified in the manual partition assignment for partition {partition_id} are fenced or in \
                 controlled shutdown."
            );
            ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, message)
        })
    }

    /// Validates a manual assignment: registered, distinct brokers, as many as the other partitions have.
    pub(super) fn validate_assignment(
        &self,
        brokers: &[i32],
        replication_factor: Option<usize>,
    ) -> Result<(), ApiError> {
        let invalid = |message: String| Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, message));
        if brokers.is_empty() {
            return invalid("The manual partition assignment includes an empty replica list.".to_string());
        }
        let mut sorted = brokers.to_vec();
        sorted.sort_unstable();
        let mut previous = None;
        for broker in sorted {
            if self.image.broker(broker).is_none() {
                return invalid(format!(
                    "The manual partition assignment includes broker {broker}, but no such broker is registered."
                ));
            }
            if previous == Some(broker) {
                return invalid(format!(
                    "The manual partition assignment includes the broker {broker} more than once."
                ));
            }
            previous = Some(broker);
        }
        match replication_factor.filter(|&rf| rf != brokers.len()) {
            Some(rf) => invalid(format!(
                "The manual partition assignment includes a partition with {} replica(s), but this is not consistent \
                 with previous partitions, which have {rf} replica(s).",
                brokers.len()
            )),
            None => Ok(()),
        }
    }

    /// Returns the effective settings of a new topic, for the response.
    fn effective_configs(
        &self,
        config: &NodeConfig,
        configs: &SortedMap<&str, &str>,
    ) -> Vec<CreatableTopicConfigs<'static>> {
        let overrides: Overrides =
            configs.iter().map(|(&name, &value)| (name.into(), value.into())).collect();
        let dynamic =
            Dynamic { topic: Some(&overrides), ..Dynamic::for_broker(&self.image.configs, self.node_id) };
        let described = config.describe_topic(dynamic);
        let described = described.into_iter().map(|d| CreatableTopicConfigs {
            name: Cow::Borrowed(d.name),
            value: d.value.filter(|_| !d.sensitive).map(Cow::Owned),
            read_only: d.read_only,
            config_source: d.source as i8,
            is_sensitive: d.sensitive,
        });
        described.collect()
    }

    /// DeleteTopics (20).
    pub fn delete_topics(
        &mut self,
        env: &mut Env<'_>,
        request: &DeleteTopicsRequest<'_>,
        version: i16,
    ) -> ControllerResult {
        let by_name = request.topic_names.iter().map(|name| (Some(&**name), Uuid::ZERO));
        let by_either = request.topics.iter().map(|t| (t.name.as_deref(), t.topic_id));
        let requested: Vec<(Option<&str>, Uuid)> = by_name.chain(by_either).collect();
        let mut responses: Vec<DeletableTopicResult<'static>> = Vec::new();
        let mut records: Vec<MetadataRecord> = Vec::new();
        let mut deleted = SortedSet::new();
        for &(name, topic_id) in &requested {
            let times = requested.iter().filter(|&&other| other == (name, topic_id)).count();
            let found = match self.topic_to_delete(env, name, topic_id, times > 1, version) {
                Ok(id) if !deleted.insert(id) => Err(ApiError::new(
                    ErrorCode::INVALID_REQUEST,
                    "The provided topic name maps to an ID that was already supplied.",
                )),
                other => other,
            };
            let topic = found.as_ref().ok().and_then(|&id| self.image.topics.topic(id));
            let partitions = topic.map_or(0, |topic| topic.partitions.len());
            let outcome = found.and_then(|id| env.record_mutations(partitions).map(|()| id));
            let (error_code, error_message) =
                code_and_message(&outcome.as_ref().map(|_| ()).map_err(Clone::clone));
            let name = topic.map(|t| &*t.name).or(name).map(owned);
            let topic_id = topic.map_or(topic_id, |t| t.id);
            let response = DeletableTopicResult { name, topic_id, error_code, error_message };
            if !responses.contains(&response) {
                responses.push(response);
            }
            if let Ok(topic_id) = outcome {
                records.push(RemoveTopicRecord { topic_id }.into());
            }
        }
        let response = DeleteTopicsResponse { responses, ..Default::default() };
        ControllerResult::new(records, AnyResponse::DeleteTopics(response))
    }

    fn topic_to_delete(
        &self,
        env: &Env<'_>,
        name: Option<&str>,
        topic_id: Uuid,
        is_duplicate: bool,
        version: i16,
    ) -> Result<Uuid, ApiError> {
        let invalid = |message: &str| Err(ApiError::new(ErrorCode::INVALID_REQUEST, message));
        if !env.config.controller.delete_topic_enable {
            return Err(if version < 3 {
                ApiError::new(ErrorCode::INVALID_REQUEST, "Topic deletion is disabled.")
            } else {
                ApiError::without_message(ErrorCode::TOPIC_DELETION_DISABLED)
            });
        }
        match (name, topic_id.is_zero()) {
            (None, true) => invalid("Neither topic name nor id were specified."),
            (Some(_), false) => invalid("You may not specify both topic name and topic id."),
            (None, false) if is_duplicate => invalid("Duplicate topic id."),
            (Some(_), true) if is_duplicate => invalid("Duplicate topic name."),
            (None, false) => match self.image.topics.topic(topic_id) {
                Some(_) => Ok(topic_id),
                None => Err(ApiError::with_default_message(ErrorCode::UNKNOWN_TOPIC_ID)),
            },
            (Some(name), true) => {
                let known = self.image.topics.id_of(name);
                known.ok_or_else(|| ApiError::with_default_message(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))
            }
        }
    }

    /// CreatePartitions (37).
    pub fn create_partitions(
        &mut self,
        env: &mut Env<'_>,
        request: &CreatePartitionsRequest<'_>,
    ) -> Result<ControllerResult, ApiError> {
        let names: Vec<&str> = request.topics.iter().map(|t| &*t.name).collect();
        let duplicates = duplicates(&names);
        let mut records = Vec::new();
        let mut results = Vec::new();
        let mut result = |name: &str, outcome: &Result<(), ApiError>| {
            let (error_code, error_message) = code_and_message(outcome);
            let name = owned(name);
            results.push(create_partitions_response::CreatePartitionsTopicResult {
                name,
                error_code,
                error_message,
            });
        };
        for name in &duplicates {
            result(name, &Err(ApiError::new(ErrorCode::INVALID_REQUEST, "Duplicate topic name.")));
        }
        for topic in request.topics.iter().filter(|t| !duplicates.contains(&*t.name)) {
            // Past the record limit the whole request fails, so skip the remaining topics.
            let outcome = match records.len() > MAX_RECORDS_PER_USER_OP {
                true => Ok(()),
                false => self.added_partitions(env, topic).map(|more| records.extend(more)),
            };
            result(&topic.name, &outcome);
        }
        if request.validate_only {
            records.clear();
        }
        let response = CreatePartitionsResponse { results, ..Default::default() };
        let records = check_record_limit(records)?;
        let result = AnyResponse::CreatePartitions(response);
        Ok(ControllerResult { reason: ChangeReason::Created, ..ControllerResult::new(records, result) })
    }

    fn added_partitions(
        &self,
        env: &mut Env<'_>,
        request: &CreatePartitionsTopic<'_>,
    ) -> Result<Vec<MetadataRecord>, ApiError> {
        let topic = self.image.topics.topic_named(&request.name);
        let topic = topic.ok_or_else(|| ApiError::without_message(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION))?;
        let current = topic.partitions.len() as i32;
        if request.count == current {
            let message = format!("Topic already has {current} partition(s).");
            return Err(ApiError::new(ErrorCode::INVALID_PARTITIONS, message));
        }
        if request.count < current {
            let message = format!(
                "The topic {} currently has {current} partition(s); {} would not be an increase.",
                request.name, request.count
            );
            return Err(ApiError::new(ErrorCode::INVALID_PARTITIONS, message));
        }
        let additional = request.count - current;
        let first = topic.partitions.first_key_value().map(|(_, p)| p.replicas.len());
        let replication_factor =
            first.ok_or_else(|| ApiError::without_message(ErrorCode::UNKNOWN_SERVER_ERROR))?;
        if let Some(assignments) = &request.assignments
            && assignments.len() != additional as usize
        {
            let message = format!(
                "Attempted to add {additional} additional partition(s), but only {} assignment(s) were specified.",
                assignments.len()
            );
            return Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, message));
        }
        env.record_mutations(additional as usize)?;
        let partitions = match &request.assignments {
            Some(assignments) => {
                let register =
                    |(i, assigned): (usize, &create_partitions_request::CreatePartitionsAssignment)| {
                        self.validate_assignment(&assigned.broker_ids, Some(replication_factor))?;
                        self.manual_registration(current + i as i32, &assigned.broker_ids)
                    };
                assignments.iter().enumerate().map(register).collect::<Result<Vec<_>, _>>()?
            }
            None => {
                let placed = self.place_partitions(env, additional, replication_factor as i16);
                placed.map_err(|reason| match reason {
                    PlacementError::NoActiveReplica => cannot_replicate(replication_factor as i16, reason),
                    _ => ApiError::new(ErrorCode::INVALID_REPLICATION_FACTOR, reason.to_string()),
                })?
            }
        };
        let record = |(partition, registration): (i32, PartitionRegistration)| {
            registration.to_record(TopicIdPartition { topic_id: topic.id, partition }).into()
        };
        Ok((current..).zip(partitions).map(record).collect())
    }
}

/// Fails the whole request if it generated too many records.
pub(super) fn check_record_limit(records: Vec<MetadataRecord>) -> Result<Vec<MetadataRecord>, ApiError> {
    if records.len() <= MAX_RECORDS_PER_USER_OP {
        return Ok(records);
    }
    let message = "Unable to perform excessively large batch operation.";
    Err(ApiError::new(ErrorCode::POLICY_VIOLATION, message))
}

fn cannot_replicate(replication_factor: i16, reason: PlacementError) -> ApiError {
    let message = format!("Unable to replicate the partition {replication_factor} time(s): {reason}");
    ApiError::new(ErrorCode::INVALID_REPLICATION_FACTOR, message)
}

fn error_result(name: &str, error: &ApiError) -> CreatableTopicResult<'static> {
    CreatableTopicResult {
        name: owned(name),
        error_code: error.code.0,
        error_message: error.response_message(),
        ..Default::default()
    }
}

/// Returns the names that occur more than once.
fn duplicates<'a>(names: &[&'a str]) -> SortedSet<&'a str> {
    let mut seen = SortedSet::new();
    names.iter().copied().filter(|name| !seen.insert(*name)).collect()
}

fn creation_configs<'a>(topic: &'a CreatableTopic<'_>) -> Result<SortedMap<&'a str, &'a str>, ApiError> {
    let absent: Vec<&str> = topic.configs.iter().filter(|c| c.value.is_none()).map(|c| &*c.name).collect();
    if !absent.is_empty() {
        let message = format!("Null value not supported for topic configs: {}", absent.join(","));
        return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
    }
    Ok(topic.configs.iter().filter_map(|c| Some((&*c.name, c.value.as_deref()?))).collect())
}

pub(super) fn validate_topic_name(name: &str) -> Result<(), ApiError> {
    wire::topic_name::validate("Topic name", name)
        .map_err(|message| ApiError::new(ErrorCode::INVALID_TOPIC_EXCEPTION, message))
}
