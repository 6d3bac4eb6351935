//! Finite resources and moves between log directories, beyond the examples in `scenarios/single-faults`.

use std::path::Path;
use std::sync::Arc;

use account::Verdict;
use broker_core::replica::ReplicaRole;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::build;
use sim::runner::{self, RunFailure, ScenarioRunner, Setup};
use world::World;

fn parse(mut document: Value) -> Scenario {
    document["title"] = json!("Resources");
    let file = scenario::parse(Path::new("resources.json"), document.to_string());
    file.unwrap_or_else(|e| panic!("{e}")).variant(None).unwrap()
}

fn assert_passes(scenario: &Scenario) {
    let report = runner::run(scenario, &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
}

/// Executes all steps, and returns the world as they leave it.
fn world_after(document: Value) -> World {
    let scenario = Arc::new(parse(document));
    let mut runner = ScenarioRunner::new(scenario.clone(), 1);
    let (_, world) = world::run(build::world(&scenario, 1).unwrap(), async move |sim| {
        runner.begin(sim).await?;
        while runner.steps_executed() < scenario.steps.len() && runner.step(sim).await? {}
        Ok::<World, RunFailure>(sim.world().clone())
    })
    .unwrap();
    world.unwrap()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn slow_and_full_disks_do_what_they_did_on_apache_kafka() {
    for name in ["slow", "full"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/interop/disks/{name}.json"));
        assert_passes(&scenario::load(&path).unwrap().variant(None).unwrap());
    }
}

#[test]
fn a_disk_that_is_too_small_to_start_is_named() {
    let scenario =
        parse(json!({ "cluster": { "brokers": 1, "host": { "disk": 100 } }, "steps": [{ "wait": "1s" }] }));
    let reason = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report.reason.unwrap();
    assert!(
        reason.contains("broker-1 is halted, with ") && reason.contains(" of 100 bytes free"),
        "{reason}"
    );
}

/// Returns a scenario in which broker 2 has to take over 100 partitions, after the step `before`.
fn takeover(fsync: &str, before: Value, after: &[Value]) -> Value {
    let steps = [&[before, json!({ "stop": "broker-1", "wait": false })][..], after].concat();
    json!({
        "cluster": { "brokers": 2, "controllers": 1, "host": { "fsync": fsync } },
        "topics": [{ "name": "orders", "assignment": vec![[1, 2]; 100] }],
        "steps": steps,
    })
}

/// Returns the number of partitions in which broker 2 acts as the leader.
fn taken_over(document: Value) -> usize {
    let world = world_after(document);
    let replicas = world.node(world.proc("broker-2").unwrap()).unwrap().replicas().unwrap();
    replicas.partitions().filter(|replica| replica.role == ReplicaRole::Leader).count()
}

#[test]
fn a_new_leader_waits_for_two_syncs_for_each_partition() {
    let after =
        |wait: &str| taken_over(takeover("25ms", json!({ "wait": "1s" }), &[json!({ "wait": wait })]));

    let half = after("2600ms");
    assert!((46..=54).contains(&half), "{half}");
    assert_eq!(after("5500ms"), 100);
}

#[test]
fn a_takeover_on_a_hung_disk_goes_on_once_the_disk_is_healthy() {
    let hang = json!({ "disk": { "node": "broker-2", "fault": "slow", "stall": "1h" } });
    let heal = json!({ "disk": { "node": "broker-2", "fault": "none" } });
    let steps = [json!({ "wait": "5s" }), heal, json!({ "wait": "1s" })];

    assert_eq!(taken_over(takeover("1ms", hang.clone(), &steps[..1])), 1);
    assert_eq!(taken_over(takeover("1ms", hang, &steps)), 100);
}

#[test]
fn the_first_step_waits_for_the_logs_on_a_slow_disk() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/interop/apache/slow-logs.json");
    assert_passes(&scenario::load(&path).unwrap().variant(None).unwrap());
}

#[test]
fn a_hung_follower_leaves_the_isr_without_being_fenced() {
    assert_passes(&parse(json!({
        "cluster": { "brokers": 2, "config": { "replica.lag.time.max.ms": 4000, "request.timeout.ms": 1000 } },
        "topics": [{ "name": "a", "assignment": [[1, 2]] }, { "name": "b", "assignment": [[2]] }],
        "clients": { "shop": { "producer": { "topic": "a", "rate": "5/s" } } },
        "steps": [
            { "disk": { "node": "broker-2", "fault": "slow", "stall": "1h" } },
            { "expect": { "partition": "a-0", "isr": [1] }, "within": "7s" },
            { "expect": { "partition": "a-0", "isr": [1] }, "for": "12s" },
            { "expect": { "partition": "b-0", "leader": 2, "leader_epoch": 0 } },
            { "command": "kafka-topics --bootstrap-server broker-2:9092 --list", "prints": ["b"] },
            { "pause": "broker-2" },
            { "disk": { "node": "broker-2", "fault": "none" } },
            { "wait": "1s" },
            { "resume": "broker-2" },
            { "expect": { "partition": "a-0", "isr_size": 2 }, "within": "5s" }
        ]
    })));
}

#[test]
fn probes_name_what_a_process_waits_for() {
    let world = world_after(json!({
        "cluster": { "brokers": 3, "host": { "bandwidth": "100KiB/s", "disk": "1GiB" } },
        "topics": [
            { "name": "a", "assignment": [[1]] }, { "name": "b", "assignment": [[2]] }, { "name": "c", "assignment": [[3]] }
        ],
        "clients": {
            "stalled": { "producer": { "topic": "a", "rate": "1/s" } },
            "large": { "producer": { "topic": "b", "rate": "1/s", "size": "500KiB" } },
            "idle": { "producer": { "topic": "c", "rate": "0.25/s" } }
        },
        "steps": [
            { "link": { "from": "idle", "to": "brokers", "idle_timeout": "2s" } },
            { "wait": "2s" },
            { "disk": { "node": "broker-1", "fault": "slow", "stall": "1m" } },
            { "wait": "3s" }
        ]
    }));
    let proc = |name| world.proc(name).unwrap();
    let [one, two, three] = ["broker-1", "broker-2", "broker-3"].map(proc);
    let waits: Vec<_> = world.disk_waits(one).into_iter().map(|wait| (wait.peer, wait.path)).collect();
    assert_eq!(waits, [(Some(proc("stalled")), "var/lib/kafka/data/a-0".to_owned())]);
    assert!(world.slow_disk(world.host_of(one)).is_some() && world.slow_disk(world.host_of(two)).is_none());
    assert!(world.bandwidth_wait(world.host_of(two)).unwrap().receiving.as_millis() > 100);
    let peers = |name| world.forgotten_connections(proc(name)).iter().map(|it| it.peer).collect::<Vec<_>>();
    assert_eq!((peers("idle"), peers("stalled")), (vec![three], vec![]));
    let space = world.disk(world.host_of(three)).space("/var/lib/kafka/data").unwrap();
    assert!(space.total == 1 << 30 && (1..100_000).contains(&(space.total - space.usable)), "{space:?}");
}

#[test]
fn large_frames_share_a_host_with_its_heartbeats() {
    // Each record takes longer than a session of the broker that receives it.
    assert_passes(&parse(json!({
        "cluster": { "brokers": 1, "host": { "bandwidth": "1MiB/s" }, "config": {
            "message.max.bytes": 6_000_000, "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500
        } },
        "topics": [{ "name": "a" }],
        "clients": { "shop": { "producer": {
            "topic": "a", "rate": "1/s", "count": 1, "size": "4MiB", "config": { "max.request.size": 6_000_000 }
        } } },
        "steps": [
            { "expect": { "client": "shop", "acked": 1 }, "within": "5s" },
            { "expect": { "client": "shop", "latency": { "max": { "at_least": "4s" } } } },
            { "expect": { "partition": "a-0", "leader_epoch": 0 } }
        ]
    })));
}

/// Returns a step that runs `kafka-reassign-partitions` with a plan for `a-0`, and expects it to print `text`.
fn reassign(action: &str, replicas: &[(i32, &str)], text: &str) -> Value {
    let (ids, dirs): (Vec<i32>, Vec<&str>) = replicas.iter().copied().unzip();
    let partition = json!({ "topic": "a", "partition": 0, "replicas": ids, "log_dirs": dirs });
    let command =
        "kafka-reassign-partitions --bootstrap-server broker-1:9092 --reassignment-json-file p.json";
    json!({
        "command": format!("{command} {action}"),
        "files": { "p.json": json!({ "version": 1, "partitions": [partition] }).to_string() },
        "prints": [text]
    })
}

fn failing(mut step: Value) -> Value {
    step["exit"] = json!(1);
    step
}

#[test]
fn moves_are_started_verified_cancelled_and_refused() {
    let two_dirs = json!({ "config": { "log.dirs": "/a,/b", "replica.fetch.max.bytes": 100 } });
    assert_passes(&parse(json!({
        "cluster": { "brokers": { "1": two_dirs, "2": two_dirs, "3": {} } },
        "topics": [{ "name": "a", "assignment": [[1]] }],
        "clients": { "shop": { "producer": { "topic": "a", "rate": "20/s", "count": 20 } } },
        "steps": [
            { "wait": "2s" },
            failing(reassign("--execute", &[(1, "/c")], "LogDirNotFoundException")),
            reassign("--execute --replica-alter-log-dirs-throttle 1", &[(1, "/b")], "Successfully started moving"),
            { "wait": "2s" },
            reassign("--verify", &[(1, "/b")], "Reassignment of replica a-0-1 is still in progress."),
            reassign("--verify", &[(1, "/a")], "is being moved to log dir /b instead of /a."),
            reassign("--cancel", &[(1, "/b")], "Successfully started moving log directory to /a"),
            reassign("--verify", &[(1, "/b")], "is not being moved from log dir /a to /b."),
            reassign("--execute", &[(1, "/b"), (2, "/b")], "to /b for replica a-0 with broker 2"),
            { "wait": "3s" },
            reassign("--verify", &[(1, "/b"), (2, "/b")], "a-0-1 completed successfully"),
            reassign("--verify", &[(1, "/b"), (2, "/b")], "a-0-2 completed successfully"),
            reassign("--execute", &[(3, "/var/lib/kafka/data")], "for replica a-0 with broker 3"),
            { "wait": "3s" },
            failing(reassign("--execute", &[(3, "/b")], "LogDirNotFoundException"))
        ]
    })));
}

#[test]
fn a_copy_is_truncated_with_its_log() {
    // Broker 1 copies records that only it has. It cannot finish the move before it has truncated them.
    assert_passes(&parse(json!({
        "cluster": { "brokers": 2, "config": { "log.dirs": "/a,/b" } },
        "topics": [{ "name": "a", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "a", "rate": "10/s" } } },
        "steps": [
            { "wait": "1s" },
            reassign("--execute", &[(1, "/b"), (2, "any")], "Successfully started moving"),
            { "cut": { "between": [["broker-1"], ["broker-2", "controller-101"]], "reset": true } },
            { "expect": { "partition": "a-0", "leader": 2 }, "within": "15s" },
            { "heal": "all" },
            { "expect": { "node": "broker-1", "event": "LogTruncated" }, "within": "30s" },
            { "expect": { "node": "broker-1", "event": "LogMoved" }, "within": "30s" },
            { "stop": "shop" },
            { "expect": { "partition": "a-0", "isr_size": 2, "same_log": true }, "within": "30s" }
        ]
    })));
}

#[test]
fn a_move_ends_when_its_target_is_full() {
    assert_passes(&parse(json!({
        "cluster": { "brokers": 1, "config": { "log.dirs": "/a,/b" } },
        "topics": [{ "name": "a" }],
        "clients": { "shop": { "producer": { "topic": "a", "rate": "10/s", "size": "10KiB" } } },
        "steps": [
            { "disk": { "node": "broker-1", "dir": "/b", "size": "100KiB" } },
            { "wait": "2s" },
            reassign("--execute", &[(1, "/b")], "Successfully started moving"),
            { "expect": { "node": "broker-1", "event": "LogDirOffline" }, "within": "1s" },
            { "expect": { "partition": "a-0", "leader": 1 }, "for": "3s" }
        ]
    })));
}
