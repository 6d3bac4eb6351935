//! A broker with more logs than it opens or closes in one call.

use alloc::vec::Vec;

use wire::messages::CreateTopicsRequest;
use wire::messages::create_topics_request::CreatableTopic;

use super::lab::TestCluster;
use crate::event::Event;
use crate::io::Listener;
use crate::replica::ReplicaRole;

const LOGS: i32 = 450;

/// Returns a broker with `LOGS` logs.
fn full() -> TestCluster {
    let mut lab = TestCluster::new(1, 1, &[]);
    lab.start_all();
    lab.run_until(20_000, "every node serves", TestCluster::all_running);
    let topic = CreatableTopic {
        name: "clicks".into(),
        num_partitions: LOGS,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest { topics: [topic].into(), timeout_ms: 30_000, validate_only: false };
    let mut client = lab.dial("broker-1", Listener::Broker);
    assert_eq!(lab.call(&mut client, 7, &request, |r| r.topics[0].error_code), 0);
    lab.run_until(10_000, "it leads all", leads_all);
    lab
}

fn leads_all(lab: &TestCluster) -> bool {
    let replicas = lab.node("broker-1").replicas().expect("broker-1 has the broker role");
    replicas.partitions().filter(|r| r.role == ReplicaRole::Leader).count() == LOGS as usize
}

/// Restarts the broker.
fn start(lab: &mut TestCluster) {
    lab.events.clear();
    lab.start("broker-1");
    assert!(lab.node("broker-1").replicas().unwrap().is_loading(), "the logs are still loading");
}

fn opened(lab: &TestCluster) -> usize {
    lab.events.iter().filter(|(_, _, event)| matches!(event, Event::LogOpened { .. })).count()
}

/// Returns, for each start, whether the clean shutdown marker was present.
fn clean(lab: &TestCluster) -> Vec<bool> {
    let clean = lab.events.iter().filter_map(|(_, _, event)| match event {
        Event::Started { clean } => Some(*clean),
        _ => None,
    });
    clean.collect()
}

fn stop(lab: &mut TestCluster) {
    lab.stopped.clear();
    lab.stop("broker-1");
    lab.run_until(10_000, "it stops", |lab| !lab.stopped.is_empty());
}

#[test]
fn logs_are_opened_in_steps_and_all_are_led_again() {
    let mut lab = full();
    lab.kill("broker-1");
    start(&mut lab);
    lab.run_until(20_000, "it serves again", TestCluster::all_running);
    lab.run_until(1_000, "it leads all", leads_all);
    assert_eq!((opened(&lab), clean(&lab)), (LOGS as usize, [false].into()));
    assert!(lab.disk("broker-1").files().iter().all(|file| !file.contains("-stray")));
    lab.check_invariants();
}

#[test]
fn logs_are_closed_in_steps_before_the_clean_shutdown_marker() {
    let mut lab = full();
    stop(&mut lab);
    // SIGTERM arrives before all logs are open. The marker also covers the unopened ones.
    start(&mut lab);
    stop(&mut lab);
    assert_eq!((opened(&lab), clean(&lab)), (LOGS as usize, [true].into()));
    start(&mut lab);
    lab.run_until(20_000, "it serves again", TestCluster::all_running);
    lab.run_until(1_000, "it leads all", leads_all);
    assert_eq!((clean(&lab), &*lab.halts), ([true].into(), &[][..]));
    lab.check_invariants();
}
