//! Loading at startup: gaps, strays, duplicates, future logs and damaged files.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::lab::TestCluster;
use super::lifecycle::{alter_config, client, create_topic, produce, started, topic_id};
use crate::disk::{Disk as _, DiskError};
use crate::event::Event;
use crate::log::{Log, checkpoint};
use crate::testing::{Fault, Op};

const BROKER: &str = "broker-1";
const TOPIC: i8 = 2;
const BROKERS: i8 = 4;

/// One broker with `t-0` in the directory `b`; the metadata log is in `m`.
fn with_topic() -> TestCluster {
    let mut lab = started(TestCluster::new(1, 1, &[("log.dirs", "b,a"), ("metadata.log.dir", "m")]));
    let mut c = client(&mut lab, 1);
    create_topic(&mut lab, &mut c, "t", 1, 1);
    lab.run(1_000);
    assert_eq!(log(&lab).dir(), "b/t-0");
    lab
}

fn set(lab: &mut TestCluster, kind: i8, name: &'static str, value: &'static str) {
    let mut c = client(lab, 1);
    assert_eq!(alter_config(lab, &mut c, kind, if kind == TOPIC { "t" } else { "" }, name, value).0, 0);
    lab.run(100);
}

fn send(lab: &mut TestCluster, batches: usize) {
    let (mut c, id) = (client(lab, 1), topic_id(lab, "t"));
    for _ in 0..batches {
        assert_eq!(produce(lab, &mut c, id, 0, -1, &["value"]).0, 0);
    }
}

fn log(lab: &TestCluster) -> &Log {
    lab.node(BROKER).replicas().unwrap().partition("t", 0).unwrap().log.unwrap()
}

fn start(lab: &mut TestCluster) {
    lab.events.clear();
    lab.start(BROKER);
    lab.run_until(20_000, "it serves or halts", |lab| !lab.halts.is_empty() || lab.all_running());
    lab.run(100);
}

fn names(lab: &mut TestCluster, dir: &str, suffix: &str) -> Vec<String> {
    lab.disk(BROKER).list(dir).unwrap().into_iter().filter(|name| name.ends_with(suffix)).collect()
}

/// Copies a partition's directory.
fn copy(lab: &mut TestCluster, from: &str, to: &str) {
    for name in names(lab, from, "") {
        let content = lab.disk(BROKER).read_file(&format!("{from}/{name}")).unwrap();
        lab.disk(BROKER).put(&format!("{to}/{name}"), content);
    }
}

/// Writes offsets 0 to 3 into two segments, kills the broker, and removes offset 1 as a cleaner does.
fn kill_with_gap(lab: &mut TestCluster) {
    set(lab, TOPIC, "internal.segment.bytes", "150");
    send(lab, 4);
    assert_eq!(log(lab).active_segment_base(), 2);
    lab.kill(BROKER);
    let disk = lab.disk(BROKER);
    let first = disk.read_file("b/t-0/00000000000000000000.log").unwrap();
    disk.put("b/t-0/00000000000000000000.log", first.slice(..first.len() / 2));
}

#[test]
fn a_gap_is_kept_if_the_topic_is_or_was_compacted() {
    let cases: [(i8, &str, &[&str], i64); 5] = [
        (TOPIC, "cleanup.policy", &["compact"], 4),
        (TOPIC, "cleanup.policy", &["delete,compact"], 4),
        (TOPIC, "cleanup.policy", &["compact", "delete"], 4),
        (BROKERS, "log.cleanup.policy", &["compact"], 4),
        (TOPIC, "cleanup.policy", &["delete"], 1),
    ];
    for (kind, name, values, end) in cases {
        let mut lab = with_topic();
        values.iter().for_each(|value| set(&mut lab, kind, name, value));
        kill_with_gap(&mut lab);
        start(&mut lab);
        assert_eq!(log(&lab).log_end_offset(), end, "{name}={values:?}");
    }
}

/// The gap may be a tail lost in a power failure, which only the leader can reveal.
#[test]
fn a_follower_fetches_again_from_a_gap_in_a_compacted_log() {
    let mut lab = started(TestCluster::new(2, 1, &[("log.dirs", "b")]));
    let mut c = client(&mut lab, 1);
    create_topic(&mut lab, &mut c, "t", 1, 2);
    lab.run(1_000);
    if lab.node(BROKER).replicas().unwrap().partition("t", 0).unwrap().leader != 1 {
        lab.kill("broker-2");
        lab.run(10_000);
        lab.start("broker-2");
        lab.run(5_000);
    }
    // The cleaner must not change either copy.
    set(&mut lab, TOPIC, "min.compaction.lag.ms", "3600000");
    set(&mut lab, TOPIC, "cleanup.policy", "compact");
    kill_with_gap(&mut lab);
    start(&mut lab);
    lab.run(2_000);
    let first =
        |lab: &mut TestCluster, node| lab.disk(node).read_file("b/t-0/00000000000000000000.log").unwrap();
    assert_eq!((log(&lab).log_end_offset(), first(&mut lab, BROKER)), (4, first(&mut lab, "broker-2")));
}

#[test]
fn a_log_that_is_loaded_in_a_later_step_has_its_settings_too() {
    let mut lab = with_topic();
    let mut c = client(&mut lab, 1);
    create_topic(&mut lab, &mut c, "before-t", 450, 1);
    set(&mut lab, TOPIC, "cleanup.policy", "compact");
    kill_with_gap(&mut lab);
    start(&mut lab);
    assert_eq!(log(&lab).log_end_offset(), 4);
}

#[test]
fn a_gap_is_kept_without_a_recovery_point_or_without_the_metadata_log() {
    let damages: [fn(&mut TestCluster); 2] = [
        |lab| lab.disk(BROKER).put("b/recovery-point-offset-checkpoint", "0\n1\nt 0 q\n"),
        |lab| lab.disk(BROKER).remove("m/__cluster_metadata-0").unwrap(),
    ];
    for damage in damages {
        let mut lab = with_topic();
        kill_with_gap(&mut lab);
        damage(&mut lab);
        start(&mut lab);
        assert_eq!(log(&lab).log_end_offset(), 4);
    }
}

#[test]
fn indexes_are_rebuilt_with_the_interval_of_the_topic_also_after_a_power_loss() {
    let mut lab = with_topic();
    set(&mut lab, TOPIC, "index.interval.bytes", "1");
    set(&mut lab, TOPIC, "flush.messages", "1");
    send(&mut lab, 5);
    let index =
        |lab: &mut TestCluster| lab.disk(BROKER).read_file("b/t-0/00000000000000000000.index").unwrap();
    let before = index(&mut lab);
    lab.power_off(BROKER);
    start(&mut lab);
    assert_eq!((before.len(), index(&mut lab)), (4 * 8, before));
}

#[test]
fn a_log_without_partition_metadata_is_a_stray() {
    let mut lab = with_topic();
    send(&mut lab, 3);
    lab.kill(BROKER);
    lab.disk(BROKER).remove("b/t-0/partition.metadata").unwrap();
    start(&mut lab);
    assert_eq!((log(&lab).log_end_offset(), names(&mut lab, "b", "-stray").len()), (0, 1));
}

#[test]
fn a_log_that_cannot_be_read_takes_its_directory_offline() {
    let damages: [fn(&mut TestCluster); 2] = [
        |lab| lab.disk(BROKER).put("b/t-0/partition.metadata", "version: 0\ntopic_id: ?"),
        |lab| {
            let fault = Fault { op: Op::Read, path_contains: "b/t-0".into(), error: DiskError::Io, times: 1 };
            lab.disk(BROKER).inject(fault);
        },
    ];
    for damage in damages {
        let mut lab = with_topic();
        send(&mut lab, 3);
        lab.kill(BROKER);
        damage(&mut lab);
        start(&mut lab);
        let offline = |e: &Event| matches!(e, Event::LogDirOffline { dir, reason } if dir == "b" && reason.contains("b/t-0"));
        assert!(lab.first(0, offline).is_some());
        assert!(lab.node(BROKER).replicas().unwrap().partition("t", 0).is_none());
        assert_eq!((names(&mut lab, "a", "t-0").len(), names(&mut lab, "b", "t-0").len()), (0, 1));
    }
}

#[test]
fn a_damaged_checkpoint_takes_its_directory_offline() {
    for (name, content, is_offline) in [
        (checkpoint::RECOVERY_POINTS, "0\n2\nt 0 3\n", true),
        (checkpoint::LOG_STARTS, "1\n0\n", true),
        (checkpoint::CLEANER_OFFSETS, "0\n1\nt 0\n", true),
        (checkpoint::HIGH_WATERMARKS, "0\n1\nt 0 q\n", true),
        (checkpoint::LOG_STARTS, "0\n1\nt 0 q\n", false),
        (checkpoint::HIGH_WATERMARKS, "", false),
    ] {
        let mut lab = with_topic();
        lab.kill(BROKER);
        let path = format!("b/{name}");
        lab.disk(BROKER).put(&path, content);
        start(&mut lab);

        let offline = |e: &Event| matches!(e, Event::LogDirOffline { dir, reason } if dir == "b" && reason.contains(&path));
        let has_replica = lab.node(BROKER).replicas().unwrap().partition("t", 0).is_some();
        assert_eq!(
            (lab.first(0, offline).is_some(), has_replica),
            (is_offline, !is_offline),
            "{name}: {content}"
        );
        assert!(lab.halts.is_empty(), "the directory `a` is left");
    }
}

#[test]
fn zeros_after_a_clean_shutdown_halt_the_broker_once() {
    let mut lab = with_topic();
    send(&mut lab, 3);
    lab.stop(BROKER);
    lab.run_until(10_000, "it stops", |lab| !lab.stopped.is_empty());
    let path = "b/t-0/00000000000000000000.log";
    let content = lab.disk(BROKER).read_file(path).unwrap();
    lab.disk(BROKER).put(path, [&content[..], &[0; 512]].concat());

    start(&mut lab);
    let (_, reason) = lab.halts.pop().unwrap();
    assert!(reason.starts_with(&format!("Error starting LogManager: {path}")), "{reason}");

    // The failed start has removed the clean shutdown marker.
    start(&mut lab);
    assert_eq!(log(&lab).log_end_offset(), 3);
}

/// `b/t-0` has 9 records, and `older` is a copy of it with 3. The broker is down.
fn with_older_copy(older: &str) -> TestCluster {
    let mut lab = with_topic();
    send(&mut lab, 3);
    copy(&mut lab, "b/t-0", older);
    send(&mut lab, 6);
    lab.kill(BROKER);
    lab
}

#[test]
fn duplicate_log_in_the_assigned_directory_is_used() {
    let mut lab = with_older_copy("a/t-0");
    start(&mut lab);
    assert_eq!((log(&lab).log_end_offset(), names(&mut lab, "a", "-stray").len()), (9, 1));
}

#[test]
fn duplicate_logs_in_unassigned_directories_are_rejected() {
    let mut lab = with_older_copy("a/t-0");
    let meta =
        "version=1\nnode.id=1\ncluster.id=4L6g3nShT-eMCtK--X86sw\ndirectory.id=wsvgy2wu-yYpHLVo713HPQ\n";
    lab.disk(BROKER).put("b/meta.properties", meta);
    start(&mut lab);
    let reason = &lab.halts[0].1;
    assert!(reason.contains("both b/t-0 (log end offset 9) and a/t-0 (log end offset 3)"), "{reason}");
}

#[test]
fn a_copy_of_a_deleted_topic_does_not_hide_the_log() {
    // Either may be found first.
    for (current, old) in [("b/t-0", "a/t-0"), ("a/t-0", "b/t-0")] {
        let mut lab = with_older_copy("older");
        lab.disk(BROKER).rename("b/t-0", current).unwrap();
        lab.disk(BROKER).rename("older", old).unwrap();
        let other_id = "version: 0\ntopic_id: A4KVwXePTNqMm_FxtPoFyw";
        lab.disk(BROKER).put(&format!("{old}/partition.metadata"), other_id);
        start(&mut lab);
        assert_eq!((log(&lab).dir(), log(&lab).log_end_offset()), (current, 9));
    }
}

#[test]
fn a_future_log_in_the_assigned_directory_becomes_the_current_one() {
    let mut lab = with_older_copy("a/t-0");
    lab.disk(BROKER).rename("b/t-0", &format!("b/t-0.{}-future", "0".repeat(32))).unwrap();
    start(&mut lab);
    assert_eq!((log(&lab).dir(), log(&lab).log_end_offset()), ("b/t-0", 9));
    assert_eq!((names(&mut lab, "b", "-future").len(), names(&mut lab, "a", "-delete").len()), (0, 1));
}

#[test]
fn a_future_log_beside_the_current_one_is_put_aside() {
    let mut lab = with_older_copy(&format!("b/t-0.{}-future", "0".repeat(32)));
    start(&mut lab);
    assert_eq!((log(&lab).log_end_offset(), names(&mut lab, "b", "-stray").len()), (9, 1));
}

#[test]
fn an_interrupted_move_starts_again() {
    let mut lab = with_older_copy(&format!("a/t-0.{}-future", "0".repeat(32)));
    start(&mut lab);
    lab.run_until(10_000, "the log is moved", |lab| log(lab).dir() == "a/t-0");
    assert_eq!((log(&lab).log_end_offset(), names(&mut lab, "a", "-future").len()), (9, 0));
}

#[test]
fn a_stop_is_clean_with_a_separate_metadata_directory() {
    let mut lab = with_topic();
    lab.stop(BROKER);
    lab.run_until(10_000, "it stops", |lab| !lab.stopped.is_empty());
    start(&mut lab);
    assert!(lab.first(0, |event| matches!(event, Event::Started { clean: true })).is_some());
}
