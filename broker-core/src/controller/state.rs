//! State of the active controller: the image including uncommitted records, its indexes, and the broker
//! sessions.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use rand_core::Rng as _;
use wire::ErrorCode;
use wire::Uuid;
use wire::records::MetadataRecord;
use wire::sans_io::{Instant, Now};
use wire::sorted::{SortedMap, SortedSet};

use super::heartbeat::HeartbeatManager;
use super::index::PartitionIndex;
use super::partition_change::PartitionChangeBuilder;
use super::placement::UsableBroker;
use crate::Rng;
use crate::config::{Dynamic, NodeConfig};
use crate::error::ApiError;
use crate::metadata::{
    BrokerRegistration, ImageDelta, MetadataImage, NO_LEADER, PartitionRegistration, TopicIdPartition,
    directory,
};
use crate::mutant::Mutants;
use crate::quota::clients::MutationQuota;

/// Context of an operation, other than the controller's state.
pub(super) struct Env<'a> {
    pub now: Now,
    pub config: &'a NodeConfig,
    pub rng: &'a mut Rng,
    /// The offset that the next appended record will have.
    pub next_offset: i64,
    /// The client's quota for creating and deleting partitions.
    pub mutations: MutationQuota<'a>,
}

impl Env<'_> {
    /// Charges `count` created or deleted partitions to the client's mutation quota.
    pub fn record_mutations(&mut self, count: usize) -> Result<(), ApiError> {
        // Clients show the code's default message.
        self.mutations
            .record(count)
            .map_err(|_| ApiError::without_message(ErrorCode::THROTTLING_QUOTA_EXCEEDED))
    }

    /// Returns a uniformly random number below `bound`.
    pub fn random_below(&mut self, bound: usize) -> usize {
        assert!(bound > 0, "the bound of a random number must be positive");
        ((u128::from(self.rng.next_u64()) * bound as u128) >> 64) as usize
    }

    /// Returns a random UUID that is not reserved and whose string form does not start with a dash.
    pub fn random_uuid(&mut self) -> Uuid {
        loop {
            let mut bytes = [0; 16];
            self.rng.fill_bytes(&mut bytes);
            let random_uuid = Uuid::from_random(bytes);
            // A leading dash would look like an option on a command line: base64 writes 62 as a dash.
            if random_uuid.0[0] >> 2 != 62 {
                return random_uuid;
            }
        }
    }
}

/// A partition before and after a record.
pub(super) struct PartitionTransition {
    pub id: TopicIdPartition,
    pub topic: Arc<str>,
    pub before: Option<PartitionRegistration>,
    pub after: PartitionRegistration,
}

/// State of the active controller. Records are applied as they are appended, so that every decision sees all
/// earlier ones. It is not visible outside until committed.
#[derive(Clone)]
pub(super) struct State {
    pub node_id: i32,
    pub cluster_id: Arc<str>,
    pub image: MetadataImage,
    pub index: PartitionIndex,
    pub heartbeats: HeartbeatManager,
    /// Topic names that differ only in `.` and `_`, by the name with `_` alone: they would collide in metrics.
    pub collisions: SortedMap<String, SortedSet<Arc<str>>>,
    scratch: ImageDelta,
    pub mutants: Mutants,
}

impl State {
    /// Creates the state of a controller that becomes active with `image`. All sessions start now.
    pub fn new(
        node_id: i32,
        cluster_id: Arc<str>,
        image: MetadataImage,
        config: &NodeConfig,
        now: Instant,
    ) -> State {
        let mut heartbeats = HeartbeatManager::new(config.controller.session_timeout, config.release);
        for broker in image.brokers.values() {
            heartbeats.register(broker.id, broker.fenced);
            if !broker.fenced {
                heartbeats.touch_session(broker.id, broker.epoch, now);
            }
        }
        let index = PartitionIndex::from_image(&image);
        let mut collisions: SortedMap<String, SortedSet<Arc<str>>> = SortedMap::new();
        for topic in image.topics.iter().filter(|t| has_collision_chars(&t.name)) {
            collisions.entry(unify_collision_chars(&topic.name)).or_default().insert(topic.name.clone());
        }
        State {
            node_id,
            cluster_id,
            image,
            index,
            heartbeats,
            collisions,
            scratch: ImageDelta::default(),
            mutants: config.mutants,
        }
    }

    /// Applies an appended record, and calls `changed` for each partition that it creates or changes.
    ///
    /// Panics if the record cannot be applied: the controller generated it, so that is a bug.
    pub fn apply(
        &mut self,
        record: &MetadataRecord,
        offset: i64,
        changed: &mut dyn FnMut(PartitionTransition),
    ) {
        use MetadataRecord as R;
        let affected: Vec<TopicIdPartition> = match record {
            R::PartitionChange(c) => {
                alloc::vec![TopicIdPartition { topic_id: c.topic_id, partition: c.partition_id }]
            }
            R::Partition(p) => {
                alloc::vec![TopicIdPartition { topic_id: p.topic_id, partition: p.partition_id }]
            }
            R::RemoveTopic(t) => self.topic_partitions(t.topic_id),
            R::ClearElr(clear) => self.partitions_with_elr(&clear.topic_name),
            _ => Vec::new(),
        };
        let before: Vec<_> = affected.iter().map(|&id| self.image.partition(id).cloned()).collect();
        let removed = match record {
            R::RemoveTopic(t) => self.image.topics.topic(t.topic_id).map(|t| t.name.clone()),
            _ => None,
        };

        self.scratch.clear();
        let applied = self.image.apply(record, offset, &mut self.scratch);
        applied.unwrap_or_else(|e| panic!("the controller's own record cannot be applied: {e}"));

        for (id, before) in affected.into_iter().zip(before) {
            let after = self.image.partition(id);
            self.index.update(id, before.as_ref(), after);
            if let Some(after) = after.cloned() {
                let topic = self
                    .image
                    .topics
                    .topic(id.topic_id)
                    .expect("the topic of an existing partition is in the image")
                    .name
                    .clone();
                changed(PartitionTransition { id, topic, before, after });
            }
        }
        match record {
            R::Topic(topic) if has_collision_chars(&topic.name) => {
                let names = self.collisions.entry(unify_collision_chars(&topic.name)).or_default();
                names.insert(Arc::from(&*topic.name));
            }
            R::RemoveTopic(_) => {
                self.forget_collision(&removed.expect("the topic existed, since its removal was applied"))
            }
            R::RegisterBroker(broker) => {
                self.heartbeats.remove(broker.broker_id);
                self.heartbeats.register(broker.broker_id, broker.fenced);
            }
            R::BrokerRegistrationChange(change) => {
                let fenced = self.image.broker(change.broker_id).is_none_or(|b| b.fenced);
                self.heartbeats.register(change.broker_id, fenced);
            }
            R::UnregisterBroker(broker) => {
                self.heartbeats.remove(broker.broker_id);
                self.heartbeats.remove_session(broker.broker_id, broker.broker_epoch);
            }
            R::AbortTransaction(_) => self.index = PartitionIndex::from_image(&self.image),
            _ => {}
        }
    }

    fn forget_collision(&mut self, name: &Arc<str>) {
        let unified = unify_collision_chars(name);
        if let Some(names) = self.collisions.get_mut(&unified) {
            names.remove(name);
            if names.is_empty() {
                self.collisions.remove(&unified);
            }
        }
    }

    fn topic_partitions(&self, topic_id: Uuid) -> Vec<TopicIdPartition> {
        let topic = self.image.topics.topic(topic_id).into_iter();
        topic
            .flat_map(|t| t.partitions.keys().map(|&partition| TopicIdPartition { topic_id, partition }))
            .collect()
    }

    fn partitions_with_elr(&self, topic_name: &str) -> Vec<TopicIdPartition> {
        let topics = self.image.topics.iter().filter(|t| topic_name.is_empty() || &*t.name == topic_name);
        let all = topics.flat_map(|t| t.partitions.iter().map(|(&partition, p)| (t.id, partition, p)));
        let with_elr = all.filter(|(_, _, p)| !p.elr().is_empty() || !p.last_known_elr().is_empty());
        with_elr.map(|(topic_id, partition, _)| TopicIdPartition { topic_id, partition }).collect()
    }

    // --- queries

    /// Returns a broker's registration if `epoch` is its current epoch.
    pub fn check_broker_epoch(&self, broker: i32, epoch: i64) -> Result<&BrokerRegistration, ApiError> {
        let Some(registration) = self.image.broker(broker) else {
            let message = alloc::format!("No broker registration found for broker id {broker}");
            return Err(ApiError::new(ErrorCode::STALE_BROKER_EPOCH, message));
        };
        if registration.epoch != epoch {
            let message =
                alloc::format!("Expected broker epoch {}, but got broker epoch {epoch}", registration.epoch);
            return Err(ApiError::new(ErrorCode::STALE_BROKER_EPOCH, message));
        }
        Ok(registration)
    }

    /// Returns true if the replica's broker is active and its log directory is online.
    pub fn may_lead(&self, partition: &PartitionRegistration, replica: i32) -> bool {
        self.image.is_active(replica) && self.has_online_replica(partition, replica)
    }

    /// Returns true if the replica's log directory is online.
    pub fn has_online_replica(&self, partition: &PartitionRegistration, replica: i32) -> bool {
        let directory = partition.directory_of(replica);
        let online = |d| self.image.broker(replica).is_some_and(|b| b.has_online_directory(d));
        directory.is_some_and(online)
    }

    /// Returns the effective `min.insync.replicas` of a topic, capped at its replication factor.
    pub fn min_isr(&self, config: &NodeConfig, topic: &str) -> usize {
        let dynamic = Dynamic::for_topic(&self.image.configs, self.node_id, topic);
        let min_isr = config.topic_number(dynamic, "min.insync.replicas").max(1) as usize;
        let topic = self.image.topics.topic_named(topic);
        let replication_factor =
            topic.and_then(|t| t.partitions.first_key_value()).map(|(_, p)| p.replicas.len());
        min_isr.min(replication_factor.unwrap_or(min_isr))
    }

    /// Returns a topic's `unclean.leader.election.enable`.
    pub fn unclean_election_enabled(&self, config: &NodeConfig, topic: &str) -> bool {
        let dynamic = Dynamic::for_topic(&self.image.configs, self.node_id, topic);
        config.release.elects_uncleanly && config.topic_flag(dynamic, "unclean.leader.election.enable")
    }

    /// Returns the directory for a new replica on a broker: its only uncordoned directory, or `UNASSIGNED` to
    /// let the broker choose.
    pub fn default_directory(&self, broker: i32) -> Uuid {
        let Some(registration) = self.image.broker(broker) else { return directory::UNASSIGNED };
        if registration.directories.is_empty() {
            return directory::MIGRATING;
        }
        let cordoned = registration.cordoned_directories.as_deref().unwrap_or_default();
        let mut uncordoned = registration.directories.iter().filter(|d| !cordoned.contains(d));
        match (uncordoned.next(), uncordoned.next()) {
            (Some(&only), None) => only,
            _ => directory::UNASSIGNED,
        }
    }

    /// The brokers on which replicas can be placed.
    pub fn usable_brokers(&self) -> Vec<UsableBroker> {
        let usable = self.image.brokers.values().filter(|b| b.fenced || !b.in_controlled_shutdown);
        let usable = usable.filter(|b| {
            let cordoned = b.cordoned_directories.as_deref().unwrap_or_default();
            b.directories.is_empty() || b.directories.iter().any(|d| !cordoned.contains(d))
        });
        usable.map(|b| UsableBroker { id: b.id, rack: b.rack.clone(), fenced: b.fenced }).collect()
    }

    /// Creates a change builder for a partition, configured from its topic's settings.
    pub fn change_builder<'a>(
        &self,
        config: &NodeConfig,
        topic: &str,
        partition: &'a PartitionRegistration,
        id: TopicIdPartition,
        may_lead: &'a dyn Fn(i32) -> bool,
        default_directory: &'a dyn Fn(i32) -> Uuid,
    ) -> PartitionChangeBuilder<'a> {
        let mut change = PartitionChangeBuilder::new(partition, id, may_lead, default_directory);
        change.min_isr = self.min_isr(config, topic);
        change.elr_enabled = self.image.features.elr_enabled();
        change.mutants = self.mutants;
        change
    }

    /// Checks by a full scan that the image, the index and the sessions are consistent.
    pub fn check_invariants(&self) {
        assert_eq!(
            self.index,
            PartitionIndex::from_image(&self.image),
            "the partition index must match the image"
        );
        for topic in self.image.topics.iter() {
            for (partition_id, p) in &topic.partitions {
                let name = (&topic.name, partition_id);
                assert_eq!(
                    p.replicas.len(),
                    p.directories.len(),
                    "{name:?}: each replica must have one directory"
                );
                assert!(!p.isr.iter().any(|r| p.elr().contains(r)), "{name:?}: ISR and ELR overlap");
                assert!(
                    p.leader == NO_LEADER || p.isr.contains(&p.leader),
                    "{name:?}: the leader must be in the ISR"
                );
                assert!(
                    p.partition_epoch >= p.leader_epoch,
                    "{name:?}: the leader epoch exceeds the partition epoch"
                );
                let fenced = |r: &i32| self.image.broker(*r).is_none_or(|b| b.fenced);
                assert!(p.leader == NO_LEADER || !fenced(&p.leader), "{name:?}: the leader is fenced");
                let unfenced_isr = !self.image.features.elr_enabled() || !p.isr.iter().any(fenced);
                assert!(unfenced_isr, "{name:?}: a fenced broker is in the ISR");
            }
        }
    }
}

/// Returns true if a topic name contains `.` or `_`, which collide in metric names.
pub(super) fn has_collision_chars(name: &str) -> bool {
    name.contains(['.', '_'])
}

/// Returns a topic's name as it appears in metrics.
pub(super) fn unify_collision_chars(name: &str) -> String {
    name.replace('.', "_")
}
