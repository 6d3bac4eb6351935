//! Clusters beyond Kafka's limit of 10,000 records in a controller batch, and the reports of large runs.

use account::{RunReport, Verdict};
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn load(file: &Value) -> Result<Scenario, String> {
    let scenario_file = scenario::parse("large.json".as_ref(), file.to_string());
    scenario_file.and_then(|scenario_file| scenario_file.variant(None)).map_err(|error| error.to_string())
}

fn passes(file: &Value) -> RunReport {
    let report = runner::run(&load(file).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason);
    report
}

/// The first request of `a` has exactly 10,000 records, and fencing the broker changes more partitions than that.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_topic_beyond_one_batch_is_created_and_its_broker_is_fenced() {
    let report = passes(&json!({
        "title": "Beyond one batch",
        "cluster": {
            "brokers": 1,
            "controllers": 1,
            "config": { "broker.session.timeout.ms": 2000, "broker.heartbeat.interval.ms": 300 },
        },
        "topics": [
            { "name": "a", "partitions": 10_001, "config": { "min.insync.replicas": 1 } },
            { "name": "b", "partitions": 2 },
        ],
        "steps": [
            { "kill": "broker-1" },
            { "expect": { "topic": "a", "leader": "none" }, "within": "10s" },
        ],
    }));
    assert_eq!(report.partitions.len(), 10_003);
    assert_eq!(reports::json::document(&report)["partitions"]["a-10000"]["leader"], Value::Null);
    let text = reports::terminal::render(&report);
    assert!(text.lines().count() < 60, "{} lines", text.lines().count());
    assert!(text.contains("9991 more partitions: all without a leader"), "{text}");
}

#[test]
fn an_internal_topic_beyond_one_batch_is_refused_if_a_client_needs_it() {
    let file = |partitions: i32, clients: Value| {
        load(&json!({
            "title": "Many coordinators",
            "cluster": { "brokers": 1, "config": { "offsets.topic.num.partitions": partitions } },
            "topics": [{ "name": "t" }],
            "clients": clients,
            "steps": [{ "wait": "1s" }],
        }))
    };
    let consumer = json!({ "c": { "consumer": { "topics": ["t"], "group": "g" } } });
    assert!(file(9996, consumer.clone()).is_ok() && file(9997, json!({})).is_ok());
    let error = file(9997, consumer).unwrap_err();
    assert!(error.contains("large.json:1:") && error.contains("expected at most 9996"), "{error}");
}

#[test]
fn names_that_collide_across_requests_are_refused() {
    let error = load(&json!({
        "title": "Collision",
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "a.b", "partitions": 6000 }, { "name": "a_b", "partitions": 6000 }],
        "steps": [{ "wait": "1s" }],
    }));
    assert!(error.unwrap_err().contains("topic \"a_b\" collides with topic \"a.b\""));
}
