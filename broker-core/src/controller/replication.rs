//! Leader and ISR management: broker state changes, AlterPartition, requested and periodic elections, and log
//! directory assignment. Follows `ReplicationControlManager`.

use alloc::format;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::Uuid;
use wire::messages::*;
use wire::records::MetadataRecord;
use wire::sorted::SortedSet;

use super::ControllerResult;
use super::partition_change::Election;
use super::state::{Env, State};
use crate::config::NodeConfig;
use crate::error::{ApiError, code_and_message, owned};
use crate::event::ChangeReason;
use crate::metadata::{
    LeaderRecoveryState, NO_LEADER_CHANGE, PartitionRegistration, Replicas, TopicIdPartition, TopicImage,
};
use crate::mutant::Mutant;

/// Maximum number of elections in one run of a periodic task.
const MAX_ELECTIONS_PER_IMBALANCE: usize = 1_000;

/// The broker whose state is changing. While its records are generated, the image still shows the old state.
#[derive(Clone, Copy, Default)]
pub(super) struct BrokerChange {
    /// Leaves the ISR and may not lead, although the image still shows it unfenced.
    pub removed: Option<i32>,
    /// May lead, although the image still shows it fenced.
    pub added: Option<i32>,
    /// Leaves the ISR and the ELR and may not lead, because it may have lost data.
    pub unclean_shutdown: Option<i32>,
}

impl State {
    /// Generates the leader and ISR changes of `partitions` that follow from a broker's state change.
    pub fn leader_and_isr_updates(
        &self,
        config: &NodeConfig,
        affected: BrokerChange,
        partitions: &[TopicIdPartition],
        records: &mut Vec<MetadataRecord>,
    ) {
        let is_leaving = |r: i32| affected.removed == Some(r) || affected.unclean_shutdown == Some(r);
        let is_active = |r: i32| !is_leaving(r) && (affected.added == Some(r) || self.image.is_active(r));
        for &id in partitions {
            let topic = self.image.topics.topic(id.topic_id).expect("every indexed topic is in the image");
            let partition = self.image.partition(id).expect("every indexed partition is in the image");
            let may_lead = |r: i32| is_active(r) && self.has_online_replica(partition, r);
            let default_directory = |r: i32| self.default_directory(r);
            let mut change =
                self.change_builder(config, &topic.name, partition, id, &may_lead, &default_directory);
            let unclean = self.mutants.has(Mutant::UncleanAlthoughDisabled);
            if unclean || self.unclean_election_enabled(config, &topic.name) {
                change.election = Election::Unclean;
            }
            change.unclean_shutdown = affected.unclean_shutdown;
            change.isr.retain(|r| !is_leaving(*r));
            records.extend(change.build().map(MetadataRecord::from));
        }
    }

    /// AlterPartition (56): a leader requests an ISR change.
    pub fn alter_partition(
        &mut self,
        env: &Env<'_>,
        request: &AlterPartitionRequest,
        version: i16,
    ) -> Result<ControllerResult, ApiError> {
        self.check_broker_epoch(request.broker_id, request.broker_epoch)?;
        let mut response = AlterPartitionResponse::default();
        let mut records = Vec::new();
        for requested in &request.topics {
            let topic = self.image.topics.topic(requested.topic_id);
            let alter = |requested: &alter_partition_request::PartitionData| match topic {
                Some(topic) => self.alter_one_partition(
                    env.config,
                    topic,
                    request.broker_id,
                    requested,
                    version,
                    &mut records,
                ),
                None => partition_error(requested.partition_index, ErrorCode::UNKNOWN_TOPIC_ID),
            };
            let partitions = requested.partitions.iter().map(alter).collect();
            response
                .topics
                .push(alter_partition_response::TopicData { topic_id: requested.topic_id, partitions });
        }
        Ok(ControllerResult {
            reason: ChangeReason::AlterPartition,
            ..ControllerResult::new(records, AnyResponse::AlterPartition(response))
        })
    }

    fn alter_one_partition(
        &self,
        config: &NodeConfig,
        topic: &TopicImage,
        sender: i32,
        requested: &alter_partition_request::PartitionData,
        version: i16,
        records: &mut Vec<MetadataRecord>,
    ) -> alter_partition_response::PartitionData {
        let partition_id = requested.partition_index;
        // Version 2 has no broker epochs; -1 means unknown.
        let new_isr: Vec<(i32, i64)> = if version < 3 {
            requested.new_isr.iter().map(|&id| (id, -1)).collect()
        } else {
            requested.new_isr_with_epochs.iter().map(|b| (b.broker_id, b.broker_epoch)).collect()
        };
        let Some(partition) = topic.partitions.get(&partition_id) else {
            return partition_error(partition_id, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        };
        let recovery_state = match self.validate_alter_partition(partition, sender, requested, &new_isr) {
            Ok(recovery_state) => recovery_state,
            Err(code) => return partition_error(partition_id, code),
        };
        let id = TopicIdPartition { topic_id: topic.id, partition: partition_id };
        let may_lead = |r: i32| self.may_lead(partition, r);
        let default_directory = |r: i32| self.default_directory(r);
        let mut change =
            self.change_builder(config, &topic.name, partition, id, &may_lead, &default_directory);
        if self.unclean_election_enabled(config, &topic.name) {
            change.election = Election::Unclean;
        }
        change.isr = new_isr.iter().map(|&(id, _)| id).collect();
        change.leader_recovery_state = recovery_state;
        let Some(record) = change.build() else { return partition_response(partition_id, partition) };
        let after =
            partition.merge(&record).expect("a change record merges into the partition it was built for");
        let leader = record.leader;
        records.push(record.into());
        // A leader's request removes its own leadership only if it completes a reassignment that removes the
        // leader. The change is applied, and the response is NEW_LEADER_ELECTED.
        if leader != NO_LEADER_CHANGE && leader != sender {
            return partition_error(partition_id, ErrorCode::NEW_LEADER_ELECTED);
        }
        partition_response(partition_id, &after)
    }

    /// Validates an AlterPartition entry. The checks are in Kafka's order, which decides the error code.
    fn validate_alter_partition(
        &self,
        partition: &PartitionRegistration,
        sender: i32,
        requested: &alter_partition_request::PartitionData,
        new_isr: &[(i32, i64)],
    ) -> Result<LeaderRecoveryState, ErrorCode> {
        // An epoch ahead of this controller's means that a newer controller exists.
        if requested.leader_epoch > partition.leader_epoch
            || requested.partition_epoch > partition.partition_epoch
        {
            return Err(ErrorCode::NOT_CONTROLLER);
        }
        if requested.leader_epoch < partition.leader_epoch {
            return Err(ErrorCode::FENCED_LEADER_EPOCH);
        }
        if sender != partition.leader {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        if requested.partition_epoch < partition.partition_epoch {
            return Err(ErrorCode::INVALID_UPDATE_VERSION);
        }
        let members: SortedSet<i32> = new_isr.iter().map(|&(id, _)| id).collect();
        let is_replica = |id: &i32| partition.replicas.contains(id);
        if members.is_empty() || members.len() != new_isr.len() || !members.iter().all(is_replica) {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        if !members.contains(&partition.leader) {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let Some(state) = LeaderRecoveryState::from_value(requested.leader_recovery_state) else {
            return Err(ErrorCode::INVALID_REQUEST);
        };
        if state == LeaderRecoveryState::Recovering
            && (members.len() > 1 || partition.leader_recovery_state == LeaderRecoveryState::Recovered)
        {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let skip_eligibility_check = self.mutants.has(Mutant::StaleReplicaJoins);
        if !skip_eligibility_check && new_isr.iter().any(|&(id, epoch)| !self.is_eligible_for_isr(id, epoch))
        {
            return Err(ErrorCode::INELIGIBLE_REPLICA);
        }
        Ok(state)
    }

    /// Returns true if a broker may join an ISR (KIP-841) in the given broker epoch (KIP-903).
    ///
    /// The epoch guards against this race: broker 2 catches up, is killed, loses its disk and registers
    /// again, and only then does the leader's request to add it arrive. Without the epoch, the empty replica
    /// would join the ISR.
    fn is_eligible_for_isr(&self, broker: i32, epoch: i64) -> bool {
        let eligible =
            |b: &crate::metadata::BrokerRegistration| b.is_active() && (epoch == -1 || epoch == b.epoch);
        self.image.broker(broker).is_some_and(eligible)
    }

    /// ElectLeaders (43).
    pub fn elect_leaders(
        &mut self,
        env: &Env<'_>,
        request: &ElectLeadersRequest<'_>,
    ) -> Result<ControllerResult, ApiError> {
        let election = match request.election_type {
            0 => Election::Preferred,
            1 => Election::Unclean,
            other => {
                let error = format!("Unknown election type {other}");
                return Err(ApiError::new(ErrorCode::INVALID_REQUEST, error));
            }
        };
        let mut records = Vec::new();
        let mut results: Vec<elect_leaders_response::ReplicaElectionResult<'static>> = Vec::new();
        let result = |partition_id: i32, outcome: &Result<(), ApiError>| {
            let (error_code, error_message) = code_and_message(outcome);
            elect_leaders_response::PartitionResult { partition_id, error_code, error_message }
        };
        match &request.topic_partitions {
            // When electing for all partitions, those that need no election are omitted from the response.
            None => {
                for topic in self.image.topics.iter_by_name() {
                    let elect = |&partition_id| {
                        let outcome =
                            self.elect_leader(env.config, &topic.name, partition_id, election, &mut records);
                        let needed =
                            outcome.as_ref().err().map(|e| e.code) != Some(ErrorCode::ELECTION_NOT_NEEDED);
                        needed.then(|| result(partition_id, &outcome))
                    };
                    let partition_result = topic.partitions.keys().filter_map(elect).collect();
                    let topic = owned(&topic.name);
                    results.push(elect_leaders_response::ReplicaElectionResult { topic, partition_result });
                }
            }
            Some(topics) => {
                for requested in topics {
                    let elect = |&partition_id| {
                        let outcome = self.elect_leader(
                            env.config,
                            &requested.topic,
                            partition_id,
                            election,
                            &mut records,
                        );
                        result(partition_id, &outcome)
                    };
                    let partition_result = requested.partitions.iter().map(elect).collect();
                    let topic = owned(&requested.topic);
                    results.push(elect_leaders_response::ReplicaElectionResult { topic, partition_result });
                }
            }
        }
        let response = ElectLeadersResponse { replica_election_results: results, ..Default::default() };
        let any_response = AnyResponse::ElectLeaders(response);
        Ok(ControllerResult {
            reason: change_reason(election),
            ..ControllerResult::new(records, any_response)
        })
    }

    fn elect_leader(
        &self,
        config: &NodeConfig,
        topic_name: &str,
        partition_id: i32,
        election: Election,
        records: &mut Vec<MetadataRecord>,
    ) -> Result<(), ApiError> {
        let unknown = |message| ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, message);
        let topic = self.image.topics.topic_named(topic_name);
        let topic = topic.ok_or_else(|| unknown(format!("No such topic as {topic_name}")))?;
        let partition = topic.partitions.get(&partition_id);
        let partition =
            partition.ok_or_else(|| unknown(format!("No such partition as {topic_name}-{partition_id}")))?;
        let needed = match election {
            Election::Preferred => !partition.has_preferred_leader(),
            Election::Online | Election::Unclean => !partition.has_leader(),
        };
        if !needed {
            return Err(ApiError::with_default_message(ErrorCode::ELECTION_NOT_NEEDED));
        }
        let id = TopicIdPartition { topic_id: topic.id, partition: partition_id };
        let may_lead = |r: i32| self.may_lead(partition, r);
        let default_directory = |r: i32| self.default_directory(r);
        let mut change =
            self.change_builder(config, topic_name, partition, id, &may_lead, &default_directory);
        change.election = election;
        match change.build() {
            Some(record) => {
                records.push(record.into());
                Ok(())
            }
            None if election == Election::Preferred => {
                Err(ApiError::with_default_message(ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE))
            }
            None => Err(ApiError::with_default_message(ErrorCode::ELIGIBLE_LEADERS_NOT_AVAILABLE)),
        }
    }

    /// Moves leadership back to preferred replicas; runs every `leader.imbalance.check.interval.seconds`. The
    /// flag is true if more work may remain.
    pub fn balance_leaders(&self, env: &Env<'_>) -> (ControllerResult, bool) {
        let mut records = Vec::new();
        for id in self.index.imbalanced() {
            if records.len() >= MAX_ELECTIONS_PER_IMBALANCE {
                break;
            }
            let topic = self.image.topics.topic(id.topic_id).expect("every indexed topic is in the image");
            let partition = self.image.partition(id).expect("every indexed partition is in the image");
            let may_lead = |r: i32| self.may_lead(partition, r);
            let default_directory = |r: i32| self.default_directory(r);
            let mut change =
                self.change_builder(env.config, &topic.name, partition, id, &may_lead, &default_directory);
            change.election = Election::Preferred;
            records.extend(change.build().map(MetadataRecord::from));
        }
        let more = records.len() >= MAX_ELECTIONS_PER_IMBALANCE;
        let reason = ChangeReason::PreferredElection;
        (ControllerResult { reason, ..ControllerResult::without_response(records) }, more)
    }

    /// Elects leaders for leaderless partitions of topics that allow unclean elections; runs every
    /// `unclean.leader.election.interval.ms`. The flag is true if more work may remain.
    pub fn elect_unclean_leaders(&self, env: &Env<'_>) -> (ControllerResult, bool) {
        let mut records = Vec::new();
        for id in self.index.leaderless() {
            if records.len() >= MAX_ELECTIONS_PER_IMBALANCE {
                break;
            }
            let topic = self.image.topics.topic(id.topic_id).expect("every indexed topic is in the image");
            if self.unclean_election_enabled(env.config, &topic.name) {
                // There is no request to report a failed election to.
                let elected =
                    self.elect_leader(env.config, &topic.name, id.partition, Election::Unclean, &mut records);
                drop(elected);
            }
        }
        let more = records.len() >= MAX_ELECTIONS_PER_IMBALANCE;
        let reason = ChangeReason::UncleanElection;
        (ControllerResult { reason, ..ControllerResult::without_response(records) }, more)
    }

    /// AssignReplicasToDirs (73): a broker reports the log directories of its replicas (KIP-858).
    pub fn assign_replicas_to_dirs(
        &mut self,
        env: &Env<'_>,
        request: &AssignReplicasToDirsRequest,
    ) -> Result<ControllerResult, ApiError> {
        let broker = self.check_broker_epoch(request.broker_id, request.broker_epoch)?;
        let mut response = AssignReplicasToDirsResponse::default();
        let mut records = Vec::new();
        let mut went_offline = SortedSet::new();
        for requested in &request.directories {
            let offline = !broker.has_online_directory(requested.id);
            let mut topics = Vec::new();
            for topic in &requested.topics {
                let result = |partition: &assign_replicas_to_dirs_request::PartitionData| {
                    let id =
                        TopicIdPartition { topic_id: topic.topic_id, partition: partition.partition_index };
                    let outcome = self.assign_replica(env.config, id, broker.id, requested.id, &mut records);
                    if offline && outcome.is_none() {
                        went_offline.insert(id);
                    }
                    assign_replicas_to_dirs_response::PartitionData {
                        partition_index: id.partition,
                        error_code: outcome.unwrap_or(ErrorCode::NONE).0,
                    }
                };
                let partitions = topic.partitions.iter().map(result).collect();
                topics.push(assign_replicas_to_dirs_response::TopicData {
                    topic_id: topic.topic_id,
                    partitions,
                });
            }
            response
                .directories
                .push(assign_replicas_to_dirs_response::DirectoryData { id: requested.id, topics });
        }
        let went_offline: Vec<_> = went_offline.into_iter().collect();
        let affected = BrokerChange { removed: Some(broker.id), ..BrokerChange::default() };
        self.leader_and_isr_updates(env.config, affected, &went_offline, &mut records);
        let result = AnyResponse::AssignReplicasToDirs(response);
        let failed = !went_offline.is_empty();
        let reason = if failed { ChangeReason::LogDirFailure } else { ChangeReason::DirectoryAssigned };
        Ok(ControllerResult { reason, ..ControllerResult::new(records, result) })
    }

    fn assign_replica(
        &self,
        config: &NodeConfig,
        id: TopicIdPartition,
        broker: i32,
        directory: Uuid,
        records: &mut Vec<MetadataRecord>,
    ) -> Option<ErrorCode> {
        let Some(topic) = self.image.topics.topic(id.topic_id) else {
            return Some(ErrorCode::UNKNOWN_TOPIC_ID);
        };
        let Some(partition) = topic.partitions.get(&id.partition) else {
            return Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        };
        if !partition.replicas.contains(&broker) {
            return Some(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let may_lead = |r: i32| self.may_lead(partition, r);
        let default_directory = |r: i32| self.default_directory(r);
        let mut change =
            self.change_builder(config, &topic.name, partition, id, &may_lead, &default_directory);
        change.directory = Some((broker, directory));
        records.extend(change.build().map(MetadataRecord::from));
        None
    }
}

/// Returns the reason that events report for a change made by this kind of election.
fn change_reason(election: Election) -> ChangeReason {
    match election {
        Election::Preferred => ChangeReason::PreferredElection,
        Election::Online | Election::Unclean => ChangeReason::UncleanElection,
    }
}

fn partition_error(partition_index: i32, code: ErrorCode) -> alter_partition_response::PartitionData {
    alter_partition_response::PartitionData { partition_index, error_code: code.0, ..Default::default() }
}

fn partition_response(
    partition_index: i32,
    partition: &PartitionRegistration,
) -> alter_partition_response::PartitionData {
    alter_partition_response::PartitionData {
        partition_index,
        error_code: ErrorCode::NONE.0,
        leader_id: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: partition.isr.to_vec(),
        leader_recovery_state: partition.leader_recovery_state.value(),
        partition_epoch: partition.partition_epoch,
    }
}

/// Returns the active replicas, in order: the ISR of a new partition.
pub(super) fn active_replicas(state: &State, replicas: &[i32]) -> Replicas {
    replicas.iter().copied().filter(|&r| state.image.is_active(r)).collect()
}
