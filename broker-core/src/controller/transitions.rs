//! Applies appended records to the active controller's state and derives events from them.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use wire::records::{BrokerRegistrationChangeRecord, ConfigRecord, MetadataRecord};

use super::state::PartitionTransition;
use super::{Active, ControllerResult};
use crate::config::no_effect_reason;
use crate::event::{ChangeReason, ConfigResource, Event, FenceReason, TopicPartition};
use crate::metadata::{LeaderRecoveryState, MetadataImage, NO_LEADER, PartitionRegistration, ResourceType};

impl Active {
    /// Applies the batch at `base_offset`. Its events are emitted once it is committed.
    pub(super) fn apply(
        &mut self,
        batch: &[MetadataRecord],
        base_offset: i64,
        outcome: &ControllerResult,
        events_wanted: bool,
    ) {
        for (offset, record) in (base_offset..).zip(batch) {
            let mut changed: Vec<PartitionTransition> = Vec::new();
            if events_wanted {
                let new_event =
                    record_event(&self.state.image, record, batch, outcome.clean_shutdown, outcome.fence);
                let warning = no_effect_warning(record).map(|text| Event::Warning { text });
                self.events.extend(new_event.into_iter().chain(warning).map(|event| (offset, event)));
                self.state.apply(record, offset, &mut |transition| changed.push(transition));
            } else {
                self.state.apply(record, offset, &mut |_| {});
            }
            for PartitionTransition { id, topic, before, after } in changed {
                let partition = TopicPartition { topic, partition: id.partition };
                self.events.push_back((
                    offset,
                    partition_changed(partition, before.as_ref(), &after, outcome.reason),
                ));
            }
        }
    }
}

/// Returns the event for a record, other than partition changes. `image` is the state before the record.
/// `clean` applies to a registration, and `fence` to a fencing.
pub fn record_event(
    image: &MetadataImage,
    record: &MetadataRecord,
    batch: &[MetadataRecord],
    clean: bool,
    fence: FenceReason,
) -> Option<Event> {
    match record {
        MetadataRecord::RegisterBroker(new) => {
            let before = image.broker(new.broker_id);
            if before.is_some_and(|b| b.incarnation_id == new.incarnation_id) {
                return None;
            }
            let (broker, broker_epoch) = (new.broker_id, new.broker_epoch);
            Some(Event::BrokerRegistered { broker, broker_epoch, clean })
        }
        MetadataRecord::BrokerRegistrationChange(change) => registration_change_event(image, change, fence),
        MetadataRecord::UnregisterBroker(removed) => {
            let unfenced = image.broker(removed.broker_id).is_some_and(|b| !b.fenced);
            unfenced.then_some(Event::BrokerFenced {
                broker: removed.broker_id,
                reason: FenceReason::Unregistered,
            })
        }
        MetadataRecord::Topic(topic) => {
            let in_topic = |r: &&MetadataRecord| matches!(r, MetadataRecord::Partition(p) if p.topic_id == topic.topic_id);
            let partitions = batch.iter().filter(in_topic).count() as i32;
            Some(Event::TopicCreated { topic: (*topic.name).into(), topic_id: topic.topic_id, partitions })
        }
        MetadataRecord::RemoveTopic(removed) => {
            let topic = image.topics.topic(removed.topic_id)?;
            Some(Event::TopicDeleted { topic: topic.name.clone(), topic_id: removed.topic_id })
        }
        MetadataRecord::Config(config) => Some(Event::ConfigChanged {
            resource: resource_of(config),
            name: config.name.clone(),
            value: config.value.clone(),
        }),
        _ => None,
    }
}

/// Returns a warning if a record stores a setting or a quota that has no effect.
fn no_effect_warning(record: &MetadataRecord) -> Option<String> {
    match record {
        MetadataRecord::Config(config) => {
            let resource = ResourceType::from_id(config.resource_type)?;
            let reason = no_effect_reason(resource, &config.name, config.value.as_deref()?)?;
            Some(format!("{} of {} has no effect: {reason}", config.name, resource_of(config)))
        }
        MetadataRecord::ClientQuota(quota)
            if !quota.remove && matches!(&*quota.key, "request_percentage" | "connection_creation_rate") =>
        {
            Some(format!("the quota {} has no effect: it is stored, but not enforced yet", quota.key))
        }
        _ => None,
    }
}

/// Returns the event for a registration change. A broker is fenced a second time when its session expires
/// after a clean shutdown; that yields no second event.
fn registration_change_event(
    image: &MetadataImage,
    change: &BrokerRegistrationChangeRecord,
    reason: FenceReason,
) -> Option<Event> {
    let broker = change.broker_id;
    let before = image.broker(broker)?;
    match change.fenced {
        1 if !before.fenced => Some(Event::BrokerFenced { broker, reason }),
        -1 if before.fenced => Some(Event::BrokerUnfenced { broker }),
        _ if change.in_controlled_shutdown == 1 && !before.in_controlled_shutdown => {
            Some(Event::BrokerInControlledShutdown { broker })
        }
        _ => None,
    }
}

/// Returns the event for a change of a partition. An unclean election replaces `reason`.
pub fn partition_changed(
    partition: TopicPartition,
    before: Option<&PartitionRegistration>,
    after: &PartitionRegistration,
    reason: ChangeReason,
) -> Event {
    // A leader can also change cleanly while the partition is recovering. The election is unclean only if the
    // new leader was in neither the ISR nor the ELR.
    let became_unclean = after.leader_recovery_state == LeaderRecoveryState::Recovering
        && after.leader != NO_LEADER
        && before.is_some_and(|b| {
            b.leader != after.leader && !b.isr.contains(&after.leader) && !b.elr().contains(&after.leader)
        });
    Event::PartitionChanged {
        partition,
        before: before.map(|b| Box::new(b.state())),
        after: Box::new(after.state()),
        reason: if became_unclean { ChangeReason::UncleanElection } else { reason },
    }
}

/// Formats a resource as `topic purchases`, `broker 1` or `broker default`.
fn resource_of(config: &ConfigRecord) -> ConfigResource {
    let name = config.resource_name.clone();
    match ResourceType::from_id(config.resource_type) {
        Some(ResourceType::Topic) => ConfigResource::Topic(name.into()),
        Some(ResourceType::Broker) if name.is_empty() => ConfigResource::BrokerDefault,
        Some(ResourceType::Broker) => ConfigResource::Broker(name),
        Some(ResourceType::Group) => ConfigResource::Other(format!("group {name}")),
        Some(other) => ConfigResource::Other(format!("{} {name}", other.name())),
        None => ConfigResource::Other(name),
    }
}
