//! End-to-end tests of single faults: impossible steps are rejected with a message, and the hostile client is thorough.
//! `shipped.rs` runs `scenarios/single-faults`, which has a file for each kind of fault.

use std::path::Path;
use std::sync::Arc;

use account::RunReport;
use sim::build;
use sim::build::hostile::{Counts, Hostile};
use sim::runner::{self, Setup};
use sim::runner::{RunFailure, ScenarioRunner};

fn run(scenario: &scenario::Scenario, seed: u64) -> RunReport {
    let options = Setup::of_seed(seed);
    runner::run(scenario, &options).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn hostile_client_uses_every_attack() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/single-faults/hostile-client.json");
    let scenario = Arc::new(scenario::load(&path).unwrap().variant(None).unwrap());
    let mut runner = ScenarioRunner::new(scenario.clone(), 3);
    let world = build::world(&scenario, 3).unwrap();
    let (_, counts) = world::run(world, async move |sim| {
        runner.begin(sim).await?;
        while runner.steps_executed() < 3 && runner.step(sim).await? {}
        let mallory = sim.world().proc("mallory").expect("the client has a process");
        let machine = sim.world().machine::<Hostile>(mallory).expect("the client is running");
        Ok::<Counts, RunFailure>(machine.counts.clone())
    })
    .unwrap();
    let counts = counts.unwrap();
    assert_eq!(counts.sent.len(), scenario::Attack::ALL.len(), "{counts:?}");
    assert!(counts.responses > 100 && counts.closed > 100, "{counts:?}");
}

/// Runs one step on a small cluster, and describes how it ended.
fn step(step: &str) -> String {
    let text = format!(
        r#"{{
  "title": "One step",
  "cluster": {{ "brokers": 3, "config": {{ "log.dirs": "/disks/a,/disks/b" }} }},
  "topics": [ {{ "name": "orders", "assignment": [[1, 2]] }} ],
  "steps": [ {{ "wait": "1s" }}, {step} ]
}}"#
    );
    let scenario_file = scenario::parse(Path::new("step.json"), text).unwrap_or_else(|e| panic!("{e}"));
    let report = run(&scenario_file.variant(None).unwrap(), 1);
    report.reason.unwrap_or_default()
}

#[test]
fn impossible_steps_are_rejected_with_a_message() {
    for (played, expected) in [
        (
            r#"{ "disk": { "node": "broker-3", "fault": "bit_flip", "partition": "orders-0" } }"#,
            "orders-0 is not stored on broker-3 now; it is on broker-1, broker-2",
        ),
        (
            r#"{ "disk": { "node": "broker-1", "fault": "full", "partition": "orders-7" } }"#,
            "orders-7 is not stored on broker-1: no node has files of it",
        ),
        (
            r#"{ "disk": { "node": { "leader_of": "orders-0" }, "fault": "offline", "dir": "/disks/c" } }"#,
            "broker-1 has no log directory \"/disks/c\"; its log directories are /disks/a, /disks/b",
        ),
        (
            r#"{ "restore": { "node": "broker-1", "from": "broker-2" } }"#,
            "restore: broker-1 is running: only a node that is down can get another disk",
        ),
    ] {
        let message = step(played);
        assert!(message.contains(expected), "{played}: {message}");
    }
    assert_eq!(
        step(r#"{ "disk": { "node": "broker-2", "fault": "slow", "stall": "1ms", "dir": "disks/b" } }"#),
        ""
    );
}
