//! Strings and numbers at the limits of their ranges either work or are rejected, and never cause a panic.

use account::Verdict;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Builds a small scenario with one value overridden.
fn with(pointer: &str, value: Value) -> Result<Scenario, String> {
    let mut file = json!({
        "title": "Extremes",
        "cluster": { "brokers": 2, "controllers": 1, "config": {} },
        "topics": [{ "name": "t", "replication_factor": 2, "config": {} }],
        "clients": { "c": { "producer": { "topic": "t", "count": 3, "config": {} } } },
        "steps": [{ "wait": "1s" }, { "wait": "1s" }],
    });
    *file.pointer_mut(pointer).unwrap() = value;
    let scenario_file = scenario::parse("extremes.json".as_ref(), file.to_string());
    scenario_file.and_then(|scenario_file| scenario_file.variant(None)).map_err(|error| error.to_string())
}

fn passes(pointer: &str, value: Value) {
    let report = runner::run(&with(pointer, value).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason);
}

fn assert_rejected(pointer: &str, value: Value, message: &str) {
    let output = with(pointer, value).unwrap_err();
    assert!(output.contains(message) && output.contains("extremes.json:1:"), "{output}");
}

fn command_fails(line: &str, message: &str) {
    let line = format!("{line} --bootstrap-server broker-1:9092");
    passes("/steps/1", json!({ "command": line, "exit": 1, "prints_error": [message] }));
}

#[test]
fn node_survives_a_name_that_fits_the_request_but_not_the_response() {
    let name = "a".repeat(32_760);
    command_fails(&format!("kafka-topics --create --topic {name}"), "UnknownServerException");
    command_fails(
        &format!("kafka-configs --alter --topic t --add-config retention.ms={name}"),
        "UnknownServerException",
    );
    for line in [
        format!("kafka-consumer-groups --describe --group {name}"),
        format!("kafka-console-consumer --topic t --command-property client.id={name}"),
    ] {
        let command = json!({ "command": line + " --bootstrap-server broker-1:9092", "background": "long" });
        passes("/steps", json!([command, { "wait": "5s" }, { "expect": { "topic": "t", "isr_size": 2 } }]));
    }
}

#[test]
fn command_fails_on_a_string_too_long_for_a_request() {
    for line in [
        "kafka-configs --alter --topic t --add-config retention.ms=",
        "kafka-console-consumer --topic ",
        "kafka-console-consumer --topic t --command-property client.id=",
    ] {
        command_fails(&(line.to_owned() + &"1".repeat(32_768)), "too long to be serialized");
    }
}

#[test]
fn tool_rejects_a_record_size_of_gigabytes() {
    for tool in ["kafka-producer-perf-test --throughput 1", "kafka-e2e-latency --producer-acks 1"] {
        command_fails(
            &format!("{tool} --topic t --num-records 1 --record-size 2147483647"),
            "Java heap space",
        );
    }
}

#[test]
fn scenario_string_too_long_for_a_request_is_rejected() {
    let long = "a".repeat(32_768);
    for (pointer, value) in [
        ("/cluster/config", json!({ "broker.rack": long })),
        ("/cluster/brokers", json!({ "1": { "rack": long }, "2": {} })),
        ("/clients/c/producer/config", json!({ "client.id": long })),
        ("/clients/c", json!({ "consumer": { "topics": ["t"], "group": long } })),
    ] {
        assert_rejected(pointer, value, "found a string of 32768 bytes");
    }
}

#[test]
fn ineffective_commands_and_settings_are_rejected() {
    let admin = |line: &str| json!({ "admin": { "every": "1s", "command": line } });
    assert_rejected(
        "/clients/c",
        admin("kafka-topics --bootstrap-server broker-1:9092 --lsit"),
        "not a recognized option",
    );
    assert_rejected(
        "/clients/c",
        admin("kafka-topics --bootstrap-server broker-3:9092 --list"),
        "No resolvable",
    );
    assert_rejected(
        "/clients/c/producer/config",
        json!({ "interceptor.classes": "my.Own" }),
        "has no effect",
    );
    assert_rejected(
        "/cluster/config",
        json!({ "group.consumer.assignors": "range,my.Own" }),
        "has no effect",
    );
}

#[test]
fn periods_may_be_zero_or_unbounded() {
    for name in [
        "connections.max.idle.ms",
        "leader.imbalance.check.interval.seconds",
        "offsets.retention.check.interval.ms",
    ] {
        passes("/cluster/config", json!({ name: i64::MAX.to_string() }));
    }
    passes("/cluster/config", json!({ "replica.high.watermark.checkpoint.interval.ms": 0 }));
}

#[test]
fn invalid_dates_are_rejected() {
    for date in ["9223372036854775807-01-01T00:00:00.000", "2026-01-01T00:00:00.000+0€"] {
        let line = "kafka-consumer-groups --bootstrap-server broker-1:9092 --reset-offsets --group g --topic t --execute";
        passes(
            "/steps/1",
            json!({ "command": format!("{line} --to-datetime {date}"), "lacks": ["NEW-OFFSET"] }),
        );
    }
}
