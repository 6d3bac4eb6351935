//! Storage: restarts, checkpoints, the clean-shutdown marker, deletion, stray logs, disk failures and
//! flushing.

use alloc::string::String;
use alloc::vec::Vec;
use wire::records::{MetadataRecord, RemoveTopicRecord};
use wire::sans_io::Nanos;
use wire::{ErrorCode, Uuid};

use super::super::ReplicaRole;
use super::cluster::{Cluster, TOPIC_ID, keyed, produce_request};
use crate::disk::{Disk as _, DiskError};
use crate::event::Event;
use crate::log::LogDir;
use crate::testing::{Fault, Op, Unsynced};

fn names(c: &mut Cluster, id: i32) -> Vec<String> {
    c.disk_mut(id).list("data").unwrap()
}

#[test]
fn clean_shutdown_makes_logs_and_checkpoints_durable() {
    let mut c = Cluster::new(1);
    c.create_topic(&[1], 1);
    c.produce_all(1, &["a", "b"]);
    let epoch = 0;
    c.stop(1);
    // Even if the power fails right after it.
    c.power_off(1, Unsynced::Lost);
    let mut disk = c.broker(1).disk.clone();
    let dir = LogDir::open("data", &mut disk).unwrap();
    assert_eq!((dir.clean, dir.clean_broker_epoch), (true, Some(epoch)));
    let state = dir.load_state("purchases", 0);
    assert_eq!((state.recovery_point, state.high_watermark), (2, 2));
    c.start(1);
    c.run_ms(10);
    assert_eq!((c.end(1), c.high_watermark(1)), (2, 2));
    assert_eq!(c.replica(1).role, ReplicaRole::Leader);
}

#[test]
fn the_high_watermark_is_written_every_five_seconds() {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    c.produce_all(1, &["a"]);
    c.run_ms(5_100);
    c.produce_all(1, &["b"]);
    c.kill(2);
    let mut disk = c.broker(2).disk.clone();
    let dir = LogDir::open("data", &mut disk).unwrap();
    assert_eq!(dir.load_state("purchases", 0).high_watermark, 1);
    assert!(!dir.clean);
}

/// The failure of an idle directory is detected by the periodic high watermark checkpoint.
#[test]
fn failure_of_idle_directory_is_detected() {
    let mut c = Cluster::configured(2, &[("log.dirs", "data,more")]);
    c.create_topic(&[1, 2], 1);
    c.add_partition(1, &[1, 2]);
    c.run_ms(6_000);
    let fault = Fault { op: Op::Sync, path_contains: "more".into(), error: DiskError::Io, times: 1 };
    c.disk_mut(1).inject(fault);
    c.run_ms(5_100);
    let offline = c.broker(1).manager.partitions().filter(|r| r.role == ReplicaRole::Offline).count();
    assert_eq!((offline, c.broker(1).stopped), (1, false), "the other directory has not failed");
}

/// Creating thousands of partitions at once must not block the broker until all logs exist.
#[test]
fn at_most_100_logs_are_created_per_call() {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    (1..=250).for_each(|partition| c.add_partition(partition, &[1 + partition % 2, 2 - partition % 2]));
    let replicas = |c: &Cluster| c.broker(1).manager.partitions().count();
    c.catch_up(1);
    assert_eq!(replicas(&c), 101);
    let mut half = c.clone();
    c.run_ms(100);
    assert_eq!(replicas(&c), 251);
    let leads = |c: &Cluster, id: i32| {
        c.broker(id)
            .manager
            .partitions()
            .filter(|r| r.role == ReplicaRole::Leader && r.isr.len() == 2)
            .count()
    };
    assert_eq!((leads(&c, 1), leads(&c, 2)), (126, 125));
    // The topic is deleted before the deferred partitions are created.
    half.publish(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC_ID }));
    half.catch_up(1);
    half.run_ms(100);
    assert_eq!(replicas(&half), 0);
    assert_eq!(names(&mut half, 1).iter().filter(|name| name.ends_with("-delete")).count(), 101);
}

#[test]
fn a_deleted_topic_is_renamed_and_removed_later() {
    let mut c = Cluster::new(1);
    c.create_topic(&[1], 1);
    c.produce_all(1, &["a"]);
    c.publish(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC_ID }));
    c.run_ms(10);
    assert_eq!(c.broker(1).manager.partitions().count(), 0);
    let left = names(&mut c, 1);
    assert!(left.iter().any(|n| n.starts_with("purchases-0.") && n.ends_with("-delete")), "{left:?}");
    assert!(!left.iter().any(|n| n == "purchases-0"));
    c.run_ms(61_000);
    let left = names(&mut c, 1);
    assert!(!left.iter().any(|n| n.starts_with("purchases")), "{left:?}");
}

#[test]
fn unassigned_log_is_renamed_to_stray() {
    let mut c = Cluster::new(1);
    c.create_topic(&[1], 1);
    c.produce_all(1, &["a"]);
    c.kill(1);
    c.publish(MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC_ID }));
    c.start(1);
    c.run_ms(70_000);
    let left = names(&mut c, 1);
    assert!(left.iter().any(|n| n.starts_with("purchases-0.") && n.ends_with("-stray")), "{left:?}");
}

#[test]
fn a_failed_write_takes_the_log_directory_offline() {
    let mut c = Cluster::configured(2, &[("log.dirs", "data,more")]);
    c.create_topic(&[1, 2], 1);
    c.add_partition(1, &[1, 2]);
    c.run_ms(1_000);
    let waiting = {
        c.cut_both(1, 2);
        c.produce(1, -1, &["a"])
    };
    c.run_ms(20);
    let dir = String::from(c.replica(1).log.unwrap().dir().split('/').next().unwrap());
    let fault = Fault { op: Op::Append, path_contains: dir.clone(), error: DiskError::Io, times: 1 };
    c.disk_mut(1).inject(fault);
    let sent = c.produce(1, 1, &["b"]);
    c.run_ms(20);
    assert_eq!(c.produced(sent), Some((ErrorCode::KAFKA_STORAGE_ERROR, -1)));
    assert_eq!(c.produced(waiting), Some((ErrorCode::KAFKA_STORAGE_ERROR, 0)));
    assert_eq!(c.replica(1).role, ReplicaRole::Offline);
    let again = c.produce(1, 1, &["c"]);
    c.run_ms(20);
    assert_eq!(c.produced(again), Some((ErrorCode::KAFKA_STORAGE_ERROR, -1)));
    let offline = c.events_of(1, |e| match e {
        Event::LogDirOffline { dir, .. } => Some(dir.clone()),
        _ => None,
    });
    assert_eq!(offline, [dir]);
    assert_eq!(c.with(1, |m, _, _| m.take_failed_dirs()), [Uuid::ZERO]);
    let other = Uuid([201; 16]);
    assert_eq!(
        c.assignments,
        [(1, 1, other), (2, 1, other)],
        "the directory assignments were sent to the controller"
    );
    let online = c.broker(1).manager.partitions().filter(|r| r.role != ReplicaRole::Offline).count();
    assert_eq!(online, 1, "the partition in the other directory stays online");
}

#[test]
fn a_full_disk_halts_a_broker_with_one_directory() {
    let mut c = Cluster::new(1);
    c.create_topic(&[1], 1);
    c.produce_all(1, &["a"]);
    c.disk_mut(1).set_capacity(Some(1));
    let sent = c.produce(1, -1, &["b"]);
    c.run_ms(20);
    assert_eq!(c.produced(sent), Some((ErrorCode::KAFKA_STORAGE_ERROR, -1)));
    assert!(c.broker(1).stopped);
}

#[test]
fn nothing_is_appended_before_the_epoch_is_durable() {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    c.produce_all(1, &["a"]);
    c.disk_mut(2).set_manual(true);
    c.elect(2, &[1, 2]);
    c.run_ms(20);
    let sent = c.produce(2, 1, &["b"]);
    c.run_ms(50);
    assert_eq!((c.produced(sent), c.end(2)), (None, 1));
    c.disk_mut(2).set_manual(false);
    for (ticket, result) in c.disk_mut(2).complete_all() {
        c.with(2, |m, ctx, image| m.on_synced(ctx, image, ticket, result));
    }
    c.run_ms(20);
    assert_eq!(c.produced(sent), Some((ErrorCode::NONE, 1)));
}

const FOLLOWED_PARTITIONS: i32 = 10;

/// Returns a cluster whose follower gets the first record of each partition in one response, on a slow disk.
fn with_slow_follower(replace_time: Nanos) -> Cluster {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    (1..FOLLOWED_PARTITIONS).for_each(|partition| c.add_partition(partition, &[1, 2]));
    c.run_ms(1_000);
    c.disk_mut(2).set_replace_time(replace_time);

    let mut request = produce_request(1, 30_000, 0, keyed("a"));
    for partition in 1..FOLLOWED_PARTITIONS {
        let mut other = produce_request(1, 30_000, partition, keyed("a"));
        request.topic_data[0].partition_data.append(&mut other.topic_data[0].partition_data);
    }
    c.send_request(1, 12, &request);
    c
}

#[test]
fn a_follower_syncs_the_leader_epochs_of_its_partitions_in_turn() {
    let mut c = with_slow_follower(Nanos::from_millis(300));
    c.run_ms(100);
    let sent = c.produce(1, -1, &["b"]);
    c.run_ms(4_000);
    assert_eq!(c.latency_ms(sent) / 100, 29, "ten syncs take 3 s, and began 100 ms earlier");

    let sent = c.produce(1, -1, &["c"]);
    c.run_ms(100);
    assert!(c.produced(sent).is_some(), "only the first record of an epoch waits");
}

#[test]
fn a_follower_fetches_again_soon_after_its_disk_has_recovered() {
    let mut c = with_slow_follower(Nanos::from_secs(60));
    c.run_ms(2_000);
    assert_eq!(c.high_watermark(1), 0);

    c.disk_mut(2).set_replace_time(Nanos::ZERO);
    c.run_ms(600);
    assert_eq!(c.high_watermark(1), 1);
}

/// A follower removes the empty epoch from its time as leader, without truncating any record.
#[test]
fn empty_epoch_is_truncated_and_does_not_block_clean_shutdown() {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    c.produce_all(1, &["a"]);
    c.run_ms(600);
    c.elect(2, &[1, 2]);
    c.run_ms(20);
    c.elect(1, &[1, 2]);
    c.run_ms(600);
    let epochs = |c: &Cluster| c.replica(2).log.unwrap().epochs().len();
    assert_eq!((epochs(&c), c.end(2)), (1, 1));
    c.produce_all(1, &["b"]);
    c.stop(2);
}

#[test]
fn flush_messages_1_acknowledges_only_durable_records() {
    let mut c = Cluster::new(2);
    c.create_topic(&[1, 2], 1);
    c.set_topic_config("flush.messages", "1");
    c.run_ms(20);
    c.produce_all(1, &["a"]);
    for acks in [1, -1] {
        c.disk_mut(1).set_manual(true);
        let before = c.high_watermark(1);
        let sent = c.produce(1, acks, &["b"]);
        c.run_ms(1_000);
        assert_eq!((c.produced(sent), c.high_watermark(1)), (None, before), "acks={acks}");
        c.disk_mut(1).set_manual(false);
        for (ticket, result) in c.disk_mut(1).complete_all() {
            c.with(1, |m, ctx, image| m.on_synced(ctx, image, ticket, result));
        }
        c.run_ms(600);
        assert_eq!(c.produced(sent).unwrap().0, ErrorCode::NONE);
    }
    // A follower's fetch acknowledges its earlier records, so it waits for its own flush.
    c.disk_mut(2).set_manual(true);
    let sent = c.produce(1, -1, &["c"]);
    c.run_ms(1_000);
    assert_eq!(c.produced(sent), None);
    c.disk_mut(2).set_manual(false);
    for (ticket, result) in c.disk_mut(2).complete_all() {
        c.with(2, |m, ctx, image| m.on_synced(ctx, image, ticket, result));
    }
    c.run_ms(600);
    assert_eq!(c.produced(sent).unwrap().0, ErrorCode::NONE);
    c.power_off(1, Unsynced::Lost);
    c.power_off(2, Unsynced::Lost);
    c.start(1);
    c.start(2);
    assert_eq!((c.end(1), c.end(2)), (4, 4));
}

#[test]
fn compacted_logs_are_cleaned_in_steps_and_checkpointed() {
    let mut c = Cluster::configured(2, &[("log.cleaner.backoff.ms", "1000")]);
    c.create_topic(&[1, 2], 1);
    c.set_topic_config("cleanup.policy", "compact");
    c.set_topic_config("internal.segment.bytes", "200");
    c.run_ms(10);
    for i in 0..20 {
        let batch = keyed(&alloc::format!("key-{}", i % 3));
        let sent = c.send_request(1, 12, &produce_request(-1, 1_000, 0, batch));
        c.run_ms(20);
        assert_eq!(c.produced(sent).unwrap().0, ErrorCode::NONE);
    }
    c.run_ms(5_000);
    let cleaned = |c: &Cluster, id| {
        c.events_of(id, |event| match event {
            Event::LogCleaned { first_dirty, bytes_before, bytes_after, .. } => {
                Some((*first_dirty, bytes_after < bytes_before))
            }
            _ => None,
        })
    };
    for id in [1, 2] {
        let active = c.replica(id).log.unwrap().active_segment_base();
        assert_eq!(cleaned(&c, id).last(), Some(&(active, true)), "broker {id}");
        c.kill(id);
        let mut disk = c.broker(id).disk.clone();
        assert_eq!(LogDir::open("data", &mut disk).unwrap().cleaner_offset("purchases", 0), Some(active));
        c.start(id);
        c.run_ms(2_000);
        assert_eq!(c.end(id), 20);
    }
}
