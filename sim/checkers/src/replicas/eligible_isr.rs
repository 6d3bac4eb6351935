//! `EligibleIsr`: no leader is fenced, and no broker joins an ISR while it is fenced or in controlled shutdown.
//!
//! Under KIP-841, such a broker could otherwise lead or count towards `min.insync.replicas` although it is gone.
//!
//! Events only say where to look. The verdict comes from the committed metadata of the controller that has emitted them,
//! at the end of its step. So it depends neither on the reason for a change, nor on events that a crash has lost. One
//! decision can take several batches, but a controller moves the leaders before it writes the fencing.

use broker_core::event::{Event, PartitionState, TopicPartition};
use broker_core::metadata::{MetadataImage, PartitionRegistration};

use crate::{Checker, Observation, Violation};

/// A part of the metadata that an event has changed.
#[derive(Clone, Debug)]
pub(crate) enum MetadataChange {
    /// A partition has a new leader, or new members in its ISR.
    Partition { at: TopicPartition, partition_epoch: i32, joined: Vec<i32> },
    /// A broker is fenced, or has a new registration, which begins fenced.
    Broker(i32),
    /// A new controller has loaded changes that its predecessor may not have reported.
    Everything,
}

impl MetadataChange {
    /// Returns `None` for an event that cannot break the invariant.
    pub fn of(event: &Event) -> Option<MetadataChange> {
        match event {
            Event::PartitionChanged { partition, before, after, .. } => {
                let joined = new_members(before.as_deref(), after);
                let is_elected = before.as_ref().is_none_or(|before| before.leader != after.leader);
                (is_elected || !joined.is_empty()).then(|| MetadataChange::Partition {
                    at: partition.clone(),
                    partition_epoch: after.partition_epoch,
                    joined,
                })
            }
            Event::BrokerFenced { broker, .. } | Event::BrokerRegistered { broker, .. } => {
                Some(MetadataChange::Broker(*broker))
            }
            Event::ControllerActivated { .. } => Some(MetadataChange::Everything),
            _ => None,
        }
    }

    /// Checks the changed part of `image`, which includes the change.
    pub fn check(&self, image: &MetadataImage, violations: &mut Vec<Violation>) {
        match self {
            MetadataChange::Partition { at, partition_epoch, joined } => {
                let topic = image.topics.topic_named(&at.topic);
                let Some(partition) = topic.and_then(|topic| topic.partitions.get(&at.partition)) else {
                    return;
                };

                // After a further change in the same step, a member may have been fenced since it joined.
                let joined = if partition.partition_epoch == *partition_epoch { &joined[..] } else { &[] };
                let found =
                    fenced_leader(image, partition).or_else(|| inactive_member(image, partition, joined));
                violations.extend(found.map(|it| it.on_partition(&at.topic, at.partition)));
            }
            MetadataChange::Broker(broker) => check_leaders(image, |leader| leader == *broker, violations),
            MetadataChange::Everything => check_leaders(image, |_| true, violations),
        }
    }
}

/// Returns the brokers that have joined an ISR. Kafka keeps one member in an ISR without asking whether it is fenced:
///
/// 1. The ISR is empty, or has only the replicas that a reassignment adds.
/// 2. The reassignment is cancelled, and unclean elections are enabled.
/// 3. `PartitionReassignmentRevert` puts the first replica in their place. The partition has no leader until it is back.
fn new_members(before: Option<&PartitionState>, after: &PartitionState) -> Vec<i32> {
    let old_isr = before.map_or(&[][..], |before| &before.isr);
    let is_removed = |id: &i32| !after.replicas.contains(id);
    let is_cancelled = before.is_some_and(|before| before.replicas.iter().any(is_removed));
    if is_cancelled && old_isr.iter().all(is_removed) && after.leader < 0 {
        return Vec::new();
    }
    after.isr.iter().copied().filter(|id| !old_isr.contains(id)).collect()
}

fn check_leaders(image: &MetadataImage, selects: impl Fn(i32) -> bool, violations: &mut Vec<Violation>) {
    for topic in image.topics.iter() {
        for (index, partition) in topic.partitions.iter().filter(|(_, partition)| selects(partition.leader)) {
            violations.extend(fenced_leader(image, partition).map(|it| it.on_partition(&topic.name, *index)));
        }
    }
}

fn fenced_leader(image: &MetadataImage, partition: &PartitionRegistration) -> Option<Observation> {
    let PartitionRegistration { leader, leader_epoch, .. } = *partition;
    (leader >= 0 && image.broker(leader).is_none_or(|broker| broker.fenced)).then(|| {
        let text = format!("broker-{leader} is the leader in epoch {leader_epoch}, although it is fenced.");
        Observation::new(Checker::EligibleIsr, text)
    })
}

fn inactive_member(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    joined: &[i32],
) -> Option<Observation> {
    let broker = joined.iter().find(|id| !image.is_active(**id))?;
    let isr = &partition.isr[..];
    let text = format!("broker-{broker} joined the ISR {isr:?}. It was fenced or in controlled shutdown.");
    Some(Observation::new(Checker::EligibleIsr, text))
}

#[cfg(test)]
mod tests {
    use broker_core::event::{ChangeReason, FenceReason};
    use wire::Uuid;
    use wire::records::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::super::fixtures::tp;
    use super::*;

    const ACTIVE: i32 = 1;
    const FENCED: i32 = 2;
    const SHUTTING_DOWN: i32 = 3;

    /// Returns metadata with one partition, which all three brokers replicate.
    fn image(leader: i32, isr: &[i32]) -> MetadataImage {
        let broker = |broker_id| RegisterBrokerRecord {
            broker_id,
            fenced: broker_id == FENCED,
            in_controlled_shutdown: broker_id == SHUTTING_DOWN,
            ..RegisterBrokerRecord::default()
        };
        let replicas = vec![ACTIVE, FENCED, SHUTTING_DOWN];
        let topic_id = Uuid::METADATA_TOPIC;

        let mut records: Vec<MetadataRecord> = replicas.iter().map(|id| broker(*id).into()).collect();
        records.push(TopicRecord { name: "t".into(), topic_id }.into());
        let isr = isr.to_vec();
        records.push(
            PartitionRecord {
                topic_id,
                partition_id: 0,
                replicas,
                isr,
                leader,
                ..PartitionRecord::default()
            }
            .into(),
        );
        MetadataImage::from_snapshot(&records, 0).unwrap()
    }

    fn state(image: &MetadataImage) -> Box<PartitionState> {
        Box::new(image.topics.topic_named("t").unwrap().partitions[&0].state())
    }

    fn fires(event: &Event, image: &MetadataImage) -> bool {
        let mut violations = Vec::new();
        MetadataChange::of(event).inspect(|change| change.check(image, &mut violations));
        !violations.is_empty()
    }

    #[test]
    fn a_change_is_judged_by_its_result_whatever_its_reason() {
        for (before, after, expected) in [
            (image(-1, &[]), image(FENCED, &[FENCED]), true),
            (image(-1, &[FENCED]), image(FENCED, &[FENCED]), true),
            (image(ACTIVE, &[ACTIVE]), image(ACTIVE, &[ACTIVE, FENCED]), true),
            (image(ACTIVE, &[ACTIVE]), image(ACTIVE, &[ACTIVE, SHUTTING_DOWN]), true),
            (image(-1, &[]), image(ACTIVE, &[ACTIVE]), false),
            (image(FENCED, &[FENCED]), image(-1, &[FENCED]), false),
        ] {
            for reason in [ChangeReason::AlterPartition, ChangeReason::BrokerUnfenced] {
                let before = Some(state(&before));
                let event = Event::PartitionChanged { partition: tp(), before, after: state(&after), reason };
                assert_eq!(fires(&event, &after), expected, "{event:?}");
            }
        }
    }

    #[test]
    fn a_leader_must_not_outlast_its_fencing() {
        let fenced = Event::BrokerFenced { broker: FENCED, reason: FenceReason::SessionExpired };
        for event in [fenced, Event::ControllerActivated { epoch: 2 }] {
            assert!(fires(&event, &image(FENCED, &[FENCED])));
            assert!(!fires(&event, &image(-1, &[FENCED])));
            assert!(!fires(&event, &image(SHUTTING_DOWN, &[SHUTTING_DOWN])));
        }
    }

    #[test]
    fn a_cancelled_reassignment_may_leave_a_fenced_broker_in_the_isr() {
        let reverted = image(-1, &[FENCED]);
        for (replicas, isr, expected) in [
            (vec![1, 2, 3, 4], vec![4], false),
            (vec![1, 2, 3, 4], vec![], false),
            (vec![1, 2, 3], vec![], true),
        ] {
            let before = Some(Box::new(PartitionState { replicas, isr, ..*state(&reverted) }));
            let reason = ChangeReason::Reassignment;
            let event = Event::PartitionChanged { partition: tp(), before, after: state(&reverted), reason };
            assert_eq!(fires(&event, &reverted), expected, "{event:?}");
        }
    }
}
