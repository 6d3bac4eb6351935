//! AlterPartition: validation order and responses.

use alloc::vec;
use alloc::vec::Vec;
use wire::ErrorCode;
use wire::Uuid;
use wire::messages::alter_partition_request::{BrokerState, PartitionData, TopicData};
use wire::messages::*;
use wire::records::{MetadataRecord, PartitionChangeRecord};

use super::harness::Cluster;
use crate::metadata::{ImageDelta, TopicIdPartition};

struct Fixture {
    cluster: Cluster,
    topic_id: Uuid,
}

/// Broker 1 leads `t-0` in leader epoch 1, partition epoch 3; 1, 2, 3 are its replicas, 4 is another broker.
fn fixture() -> Fixture {
    let mut cluster = Cluster::with_brokers(4, &[]);
    cluster.topic("t", &[&[1, 2, 3]], "");
    let topic_id = cluster.committed.topics.id_of("t").unwrap();
    assert_eq!(cluster.alter_isr("t", 0, &[1, 2]).error_code, 0);
    cluster.alter_isr("t", 0, &[1, 2, 3]);
    Fixture { cluster, topic_id }
}

impl Fixture {
    fn request(&self) -> AlterPartitionRequest {
        let p = self.cluster.partition("t", 0);
        let member = |&broker_id: &i32| BrokerState {
            broker_id,
            broker_epoch: self.cluster.broker_epochs[&broker_id],
        };
        let partition = PartitionData {
            partition_index: 0,
            leader_epoch: p.leader_epoch,
            partition_epoch: p.partition_epoch,
            new_isr_with_epochs: [1, 2].iter().map(member).collect(),
            ..Default::default()
        };
        AlterPartitionRequest {
            broker_id: 1,
            broker_epoch: self.cluster.broker_epochs[&1],
            topics: vec![TopicData { topic_id: self.topic_id, partitions: vec![partition] }],
        }
    }

    /// Returns the top-level error and the partition's error.
    fn send(
        &mut self,
        version: i16,
        change: impl FnOnce(&mut AlterPartitionRequest),
    ) -> (ErrorCode, ErrorCode) {
        let mut request = self.request();
        change(&mut request);
        let pending = self.cluster.send(&request, version);
        self.cluster.commit();
        let response: AlterPartitionResponse = self.cluster.response(&pending);
        let partition_error = response.topics.first().map_or(0, |t| t.partitions[0].error_code);
        (ErrorCode(response.error_code), ErrorCode(partition_error))
    }

    fn assert_rejected(&mut self, label: &str, code: ErrorCode, change: impl FnOnce(&mut PartitionData)) {
        let before = self.cluster.partition("t", 0).clone();
        let response = self.send(3, |r| change(&mut r.topics[0].partitions[0]));
        assert_eq!(response, (ErrorCode::NONE, code), "{label}");
        assert_eq!(*self.cluster.partition("t", 0), before, "{label}: nothing changed");
    }
}

#[test]
fn first_failed_check_determines_the_error() {
    let mut s = fixture();
    let stale = s.send(3, |r| r.broker_epoch -= 1);
    assert_eq!(stale.0, ErrorCode::STALE_BROKER_EPOCH);
    let unknown = s.send(3, |r| r.topics[0].topic_id = Uuid([9; 16]));
    assert_eq!(unknown, (ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_ID));
    s.assert_rejected("partition", ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, |p| p.partition_index = 7);

    // Each case also fails every later check.
    let later = |p: &mut PartitionData| {
        p.new_isr_with_epochs.clear();
        p.leader_recovery_state = 1;
    };
    s.assert_rejected("leader epoch ahead", ErrorCode::NOT_CONTROLLER, |p| {
        later(p);
        (p.leader_epoch, p.partition_epoch) = (p.leader_epoch + 1, 0);
    });
    s.assert_rejected("partition epoch ahead", ErrorCode::NOT_CONTROLLER, |p| {
        later(p);
        (p.leader_epoch, p.partition_epoch) = (p.leader_epoch - 1, p.partition_epoch + 1);
    });
    s.assert_rejected("leader epoch behind", ErrorCode::FENCED_LEADER_EPOCH, |p| {
        later(p);
        (p.leader_epoch, p.partition_epoch) = (p.leader_epoch - 1, 0);
    });
    let epoch = s.cluster.broker_epochs[&2];
    let not_leader = s.send(3, |r| {
        (r.broker_id, r.broker_epoch) = (2, epoch);
        r.topics[0].partitions[0].partition_epoch = 0;
    });
    assert_eq!(not_leader.1, ErrorCode::INVALID_REQUEST);
    s.assert_rejected("partition epoch behind", ErrorCode::INVALID_UPDATE_VERSION, |p| {
        later(p);
        p.partition_epoch = 0;
    });
    let member = |broker_id| BrokerState { broker_id, broker_epoch: -1 };
    s.assert_rejected("nobody", ErrorCode::INVALID_REQUEST, |p| p.new_isr_with_epochs.clear());
    s.assert_rejected("twice", ErrorCode::INVALID_REQUEST, |p| p.new_isr_with_epochs.push(member(2)));
    s.assert_rejected("no replica", ErrorCode::INVALID_REQUEST, |p| p.new_isr_with_epochs.push(member(4)));
    s.assert_rejected("not itself", ErrorCode::INVALID_REQUEST, |p| {
        p.new_isr_with_epochs.remove(0);
    });
    s.assert_rejected("recovering with two", ErrorCode::INVALID_REQUEST, |p| p.leader_recovery_state = 1);
    s.assert_rejected("recovered to recovering", ErrorCode::INVALID_REQUEST, |p| {
        p.new_isr_with_epochs.truncate(1);
        p.leader_recovery_state = 1;
    });
    s.assert_rejected("no such state", ErrorCode::INVALID_REQUEST, |p| p.leader_recovery_state = 2);
    s.assert_rejected("another epoch", ErrorCode::INELIGIBLE_REPLICA, |p| {
        p.new_isr_with_epochs[1].broker_epoch -= 1
    });
    assert_eq!(s.send(3, |_| {}), (ErrorCode::NONE, ErrorCode::NONE));
}

#[test]
fn members_must_be_unfenced_and_not_shutting_down() {
    let mut s = fixture();
    s.cluster.alter_isr("t", 0, &[1]);
    s.cluster.heartbeat(2, |r| r.want_fence = true);
    s.assert_rejected("fenced", ErrorCode::INELIGIBLE_REPLICA, |_| {});
    s.cluster.heartbeat(2, |_| {});
    s.cluster.topic("led-by-2", &[&[2, 3]], "");
    s.cluster.heartbeat(2, |r| r.want_shut_down = true);
    assert!(s.cluster.committed.broker(2).unwrap().in_controlled_shutdown);
    s.assert_rejected("shutting down", ErrorCode::INELIGIBLE_REPLICA, |_| {});
    // An unknown epoch is not compared, and version 2 has none.
    s.cluster.stop(2, &[1, 3, 4]);
    s.cluster.advance_with_heartbeats(10_000, &[1, 3, 4]);
    let epoch = s.cluster.broker_epochs[&2];
    s.cluster.register(2, epoch).unwrap();
    s.cluster.heartbeat(2, |_| {});
    let unknown = s.send(3, |r| r.topics[0].partitions[0].new_isr_with_epochs[1].broker_epoch = -1);
    assert_eq!(unknown, (ErrorCode::NONE, ErrorCode::NONE));
    let version_2 = s.send(2, |r| {
        let partition = &mut r.topics[0].partitions[0];
        partition.new_isr_with_epochs.clear();
        partition.new_isr = vec![1, 2];
    });
    assert_eq!(version_2, (ErrorCode::NONE, ErrorCode::NONE));
}

#[test]
fn the_isr_shrinks_into_the_elr_and_grows_out_of_it() {
    let mut cluster = Cluster::with_brokers(3, &[]);
    cluster.topic("t", &[&[1, 2, 3]], "min.insync.replicas=2");
    let response = cluster.alter_isr("t", 0, &[1]);
    assert_eq!(
        (response.leader_id, response.leader_epoch, response.partition_epoch, response.isr),
        (1, 0, 1, vec![1])
    );
    assert_eq!(cluster.show("t", 0), "leader 1 epoch 0 isr [1] elr [2,3] last []");
    cluster.alter_isr("t", 0, &[1, 3]);
    assert_eq!(cluster.show("t", 0), "leader 1 epoch 0 isr [1,3] elr [] last []");
    // An unchanged ISR gets a response, but no record.
    let appended = cluster.log.records.len();
    let again = cluster.alter_isr("t", 0, &[1, 3]);
    assert_eq!((again.error_code, again.partition_epoch, cluster.log.records.len()), (0, 2, appended));
}

#[test]
fn completing_a_reassignment_may_replace_the_leader() {
    let mut cluster = Cluster::with_brokers(3, &[]);
    cluster.topic("p2", &[&[1, 2], &[1, 2]], "");
    cluster.reassign("p2", 0, Some(&[3, 1])).unwrap();
    cluster.reassign("p2", 1, Some(&[2, 3])).unwrap();
    let p = cluster.partition("p2", 1);
    assert_eq!(
        (&p.replicas[..], p.adding_replicas(), p.removing_replicas()),
        (&[2, 3, 1][..], &[3][..], &[1][..])
    );
    assert_eq!(cluster.ongoing(), [(0, vec![3, 1, 2]), (1, vec![2, 3, 1])]);

    // The leader stays: a normal response with a new leader epoch.
    let stays = cluster.alter_isr("p2", 0, &[1, 2, 3]);
    assert_eq!(
        (ErrorCode(stays.error_code), stays.isr, stays.leader_epoch),
        (ErrorCode::NONE, vec![1, 3], 1)
    );
    // The leader is removed: it gets NEW_LEADER_ELECTED, and the change is applied.
    let goes = cluster.alter_isr("p2", 1, &[1, 2, 3]);
    assert_eq!(ErrorCode(goes.error_code), ErrorCode::NEW_LEADER_ELECTED);
    assert_eq!(cluster.show("p2", 1), "leader 2 epoch 1 isr [2,3] elr [] last []");
    assert_eq!(&cluster.partition("p2", 1).replicas[..], [2, 3]);
    assert_eq!(cluster.ongoing(), []);
}

#[test]
fn reassignment_can_be_cancelled() {
    let mut cluster = Cluster::with_brokers(3, &[]);
    cluster.topic("t", &[&[1, 2]], "");
    assert_eq!(cluster.reassign("t", 0, None), Err(ErrorCode::NO_REASSIGNMENT_IN_PROGRESS));
    cluster.reassign("t", 0, Some(&[3, 1])).unwrap();
    cluster.reassign("t", 0, None).unwrap();
    let p = cluster.partition("t", 0);
    assert_eq!((&p.replicas[..], &p.isr[..], p.is_reassigning()), (&[1, 2][..], &[1, 2][..], false));
    assert_eq!(cluster.reassign("t", 0, Some(&[9])), Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT));
    assert_eq!(cluster.reassign("t", 9, Some(&[1])), Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
    assert_eq!(cluster.reassign("t", 0, Some(&[1, 2, 3])), Ok(()), "a reassignment may add replicas");
}

#[test]
fn a_removed_replica_that_is_still_eligible_cannot_return_to_a_partition_without_a_leader() {
    let mut cluster = Cluster::with_brokers(3, &[]);
    cluster.topic("t", &[&[1, 2, 3], &[1, 2, 3]], "min.insync.replicas=2");
    cluster.reassign("t", 1, Some(&[1])).unwrap();
    cluster.kill(1);
    let before = cluster.partition("t", 1).clone();
    assert_eq!((before.leader, before.elr()), (-1, &[1, 2, 3][..]));
    assert_eq!(cluster.reassign("t", 1, Some(&[1, 2, 3])), Err(ErrorCode::UNKNOWN_SERVER_ERROR));
    assert_eq!(*cluster.partition("t", 1), before);
    // Kafka looks up the directory only for an active broker.
    cluster.kill(2);
    assert_eq!(cluster.reassign("t", 1, Some(&[1, 2])), Ok(()));
}

/// The records of Kafka 4.3.1 in the failover session, for a partition of two replicas and min.insync.replicas 1.
#[test]
fn kafka_records_produce_kafka_partition_states() {
    let mut cluster = Cluster::with_brokers(3, &[]);
    cluster.topic("p2", &[&[1, 2]], "min.insync.replicas=1");
    let topic_id = cluster.committed.topics.id_of("p2").unwrap();
    let id = TopicIdPartition { topic_id, partition: 0 };
    let change = |set: &dyn Fn(&mut PartitionChangeRecord)| {
        let mut record = PartitionChangeRecord { topic_id, partition_id: 0, ..Default::default() };
        set(&mut record);
        MetadataRecord::from(record)
    };
    let captured: Vec<MetadataRecord> = vec![
        change(&|r| (r.isr, r.leader) = (Some(vec![2]), 2)),
        change(&|r| {
            (r.isr, r.leader) = (Some(vec![]), -1);
            (r.eligible_leader_replicas, r.last_known_elr) = (Some(vec![2]), Some(vec![2]));
        }),
        change(&|r| {
            (r.isr, r.leader) = (Some(vec![2]), 2);
            (r.eligible_leader_replicas, r.last_known_elr) = (Some(vec![]), Some(vec![]));
        }),
    ];
    let mut expected = cluster.committed.clone();
    let from = cluster.log.next_offset_for_test();
    cluster.kill(1);
    cluster.stop(2, &[3]);
    cluster.advance_with_heartbeats(10_000, &[3]);
    let epoch = cluster.broker_epochs[&2];
    cluster.register(2, epoch).unwrap();
    cluster.heartbeat(2, |_| {});
    let ours: Vec<MetadataRecord> = cluster.changes_since(from);
    assert_eq!(ours, captured);
    for record in &captured {
        expected.apply(record, 1000, &mut ImageDelta::default()).unwrap();
    }
    assert_eq!(expected.partition(id), cluster.committed.partition(id));
}
