//! End-to-end tests of verdicts: unrelated events exempt nothing, a cause belongs to the affected record,
//! restarts of large brokers raise no false alarm, and a passing run reports what it lost.

use std::process::{Command, Output};

use serde_json::{Value, json};

fn highwater(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).env("NO_COLOR", "1").output().unwrap()
}

/// Returns standard output with its line breaks folded.
fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Runs a scenario with seed 1. Returns the exit code and the violations.
fn run(name: &str, scenario: &Value) -> (i32, Vec<Value>) {
    let path = format!("{}/verdict-{name}.json", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&path, scenario.to_string()).unwrap();
    let output = highwater(&["run", &path, "--seed", "1", "--json"]);
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
    (output.status.code().unwrap(), report["violations"].as_array().unwrap().clone())
}

/// Returns the reasons of the findings of one checker; `null` is a broken guarantee.
fn reasons(violations: &[Value], checker: &str) -> Vec<Value> {
    violations.iter().filter(|v| v["name"] == checker).map(|v| v["reason"].clone()).collect()
}

/// The leader of `orders` is cut off from its followers, acknowledges messages, and dies.
fn isolated_leader(mutants: &[&str], before: Value) -> Value {
    let mut steps = before.as_array().unwrap().clone();
    steps.extend([
        json!({ "start": "shop" }),
        json!({ "expect": { "client": "shop", "acked": { "at_least": 20 } }, "within": "60s" }),
        json!({ "cut": { "between": [["broker-1"], ["broker-2", "broker-3"]] } }),
        json!({ "wait": "1s" }),
        json!({ "kill": "broker-1" }),
        json!({ "wait": "15s" }),
    ]);
    json!({
        "title": "An isolated leader dies",
        "cluster": { "brokers": 5, "controllers": 1, "mutants": mutants },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "20/s", "start": "later" } } },
        "steps": steps,
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_producer_gets_the_verdict_of_its_own_acks() {
    for (mutants, exit, expected) in [
        (&[][..], 3, vec![json!("acks=1")]),
        (&["ack-before-replication"], 3, vec![Value::Null, json!("acks=1")]),
    ] {
        let mut scenario = isolated_leader(mutants, json!([]));
        scenario["clients"]["metrics"] =
            json!({ "producer": { "topic": "orders", "rate": "20/s", "config": { "acks": 1 } } });
        let (code, violations) = run("two-producers", &scenario);
        let mut found = reasons(&violations, "lost-write");
        found.sort_by_key(Value::is_string);
        assert_eq!((code, found), (exit, expected));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn faults_before_the_first_message_exempt_no_loss() {
    let replicas = ["broker-1", "broker-2", "broker-3"];
    let elect = "kafka-leader-election --bootstrap-server broker-4:9092 --election-type preferred --all-topic-partitions";
    let before = json!([
        { "power_off": replicas },
        { "start": replicas },
        { "wait": "15s" },
        { "expect": { "topic": "orders", "isr_size": 3 }, "within": "60s" },
        { "command": elect },
    ]);
    let (code, violations) = run("early-power-loss", &isolated_leader(&["ack-before-replication"], before));
    assert_eq!((code, reasons(&violations, "lost-write")), (3, vec![Value::Null]));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_fault_of_the_replicas_exempts_only_what_it_destroyed() {
    let mut scenario = isolated_leader(&["ack-before-replication"], json!([]));
    let steps = scenario["steps"].as_array_mut().unwrap();
    steps.extend([
        json!({ "heal": "all" }),
        json!({ "power_off": ["broker-2", "broker-3"], "unsynced": "lost" }),
        json!({ "start": ["broker-1", "broker-2", "broker-3"] }),
        json!({ "wait": "30s" }),
    ]);
    let (code, violations) = run("late-power-loss", &scenario);
    let found = reasons(&violations, "lost-write");
    assert_eq!(code, 3, "{found:?}");
    assert!(found.contains(&Value::Null) && found.contains(&json!("power loss without fsync")), "{found:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_cause_is_the_election_if_the_old_leader_kept_the_records() {
    let elect = "kafka-leader-election --bootstrap-server broker-3:9092 --election-type unclean --topic orders --partition 0";
    let scenario = json!({
        "title": "An operator elects a replica that is behind",
        "cluster": { "brokers": 3, "controllers": 1 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "20/s" } } },
        "steps": [
            { "wait": "2s" }, { "stop": "broker-2" }, { "wait": "2s" },
            { "power_off": "broker-1", "unsynced": "kept" }, { "start": "broker-2" }, { "wait": "15s" },
            { "command": elect }, { "start": "broker-1" }, { "wait": "10s" },
        ],
    });
    let (code, violations) = run("election", &scenario);
    assert_eq!((code, reasons(&violations, "lost-write")), (3, vec![json!("unclean election")]));
    let evidence = violations.last().unwrap()["evidence"].as_str().unwrap();
    assert!(evidence.contains("kafka-leader-election --election-type unclean"), "{evidence}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_broker_with_more_logs_than_one_step_opens_restarts_without_a_finding() {
    let mut steps = vec![json!({ "wait": "2s" })];
    for verb in ["stop", "kill", "power_off"] {
        let healed = json!({ "expect": { "topic": "orders", "isr_size": 3 }, "within": "60s" });
        steps.extend([
            json!({ verb: "broker-2" }),
            json!({ "wait": "10s" }),
            json!({ "start": "broker-2" }),
            healed,
        ]);
    }
    let scenario = json!({
        "title": "A broker with 300 logs restarts",
        "cluster": { "brokers": 3, "controllers": 1 },
        "topics": [{ "name": "orders", "partitions": 300, "replication_factor": 3, "config": { "flush.messages": 1 } }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "500/s", "count": 900, "keys": 2000 } } },
        "steps": steps,
    });
    assert_eq!(run("many-logs", &scenario), (0, Vec::new()));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_passing_run_reports_its_losses_and_a_sweep_counts_them() {
    let page = text(&highwater(&["run", "acks-1-loses", "--seed", "7"]));
    for part in
        ["expected: 500 acknowledged messages are lost", "not guaranteed: acks=1", "PASS, with the loss"]
    {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/anomalies/A14.json");
    let sweep = text(&highwater(&["sweep", scenario, "--seeds", "1..3"]));
    assert!(
        sweep.contains("3 of the 3 runs that passed wrote duplicates") && !sweep.contains("passed lost"),
        "{sweep}"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_a_sweep_and_the_library_say_the_same_about_what_they_cover() {
    let report = ::highwater::Scenario::builtin("acks-1-loses").unwrap().seed(7).run().unwrap();
    let (summary, ledger) = (report.summary(), report.ledger());
    assert!(ledger.lost > 0 && ledger.lost + ledger.present == ledger.acknowledged, "{ledger:?}");
    let page = text(&highwater(&["run", "acks-1-loses", "--seed", "7"]));
    assert!(page.contains(&format!("PASS, with the loss that the scenario expects: {summary}")), "{page}");
    let sweep: Value =
        serde_json::from_slice(&highwater(&["sweep", "acks-1-loses", "--seeds", "7..7", "--json"]).stdout)
            .unwrap();
    let runs = sweep["runs"].as_array().unwrap();
    let lost: Vec<u64> = runs.iter().map(|run| run["counts"]["lost"].as_u64().unwrap()).collect();
    assert!(lost.contains(&ledger.lost), "{lost:?}");
    assert_eq!(sweep["counts"]["lost"], lost.iter().sum::<u64>());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_fails_the_run_although_no_broker_is_left_to_read_from() {
    let mut scenario = isolated_leader(&["ack-before-replication"], json!([]));
    scenario["steps"].as_array_mut().unwrap().push(json!({ "kill": ["broker-2", "broker-3"] }));
    let (exit, violations) = run("brokers-down", &scenario);
    assert_eq!((exit, reasons(&violations, "lost-write")), (3, vec![Value::Null]));
}

#[test]
fn the_verdict_and_the_expectation_agree_on_what_a_group_has_skipped() {
    let tool = |line: &str| format!("{line} --bootstrap-server broker-1:9092");
    let scenario = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders" }],
        "clients": { "app": { "consumer": { "topics": ["orders"], "group": "g" } } },
        "steps": [
            { "wait": "8s" },
            { "stop": "app" },
            { "command": tool("kafka-console-producer --topic orders"), "stdin": ["a", "b", "c"] },
            { "command": tool("kafka-consumer-groups --group g --topic orders --reset-offsets --to-latest --execute") },
            { "expect": { "group": "g", "missed": 0 } },
        ],
    });
    let path = format!("{}/verdict-skipped.json", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&path, scenario.to_string()).unwrap();

    let output = highwater(&["run", &path, "--seed", "1"]);
    let page = text(&output);
    assert_eq!(output.status.code(), Some(1), "{page}");
    for expected in [
        "found missed 3",
        "all present; 3 missed",
        "3 records of orders were never processed: group g skipped them.",
    ] {
        assert!(page.contains(expected), "{page}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn two_sessions_that_expire_in_turn_fail_only_a_given_deadline() {
    let restart = json!([{ "wait": "5s" }, { "kill": "reader" }, { "start": "reader" }]);
    let mut scenario = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "replication_factor": 3 }],
        "clients": {
            "shop": { "producer": { "topic": "orders" } },
            "reader": { "consumer": { "topics": ["orders"], "group": "billing", "config": { "auto.offset.reset": "earliest" } } },
        },
        "steps": [{ "repeat": { "times": 2, "steps": restart } }],
        "finally": { "restore": true },
    });
    assert_eq!(run("two-sessions", &scenario).0, 0);

    scenario["finally"]["within"] = json!("60s");
    assert_eq!(run("two-sessions-in-a-minute", &scenario).0, 4);
}
