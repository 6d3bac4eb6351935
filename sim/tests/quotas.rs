//! End-to-end tests of client quotas: `kafka-configs` sets them, and they limit the throughput of a producer
//! and a consumer.

use std::path::Path;

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Bytes per second.
const QUOTA: f64 = 10_240.0;
/// Number of messages; `SIZE` is about the size of each on the wire.
const COUNT: u32 = 600;
const SIZE: u32 = 1_000;

fn run(clients: &Value, steps: &Value) -> RunReport {
    let file = json!({
        "title": "A client with a quota",
        "cluster": { "brokers": 1, "controllers": 1 },
        "topics": [{ "name": "t", "partitions": 1, "replication_factor": 1 }],
        "clients": clients,
        "steps": steps,
        "finally": { "violations": [] },
    });
    let file = scenario::parse(Path::new("quota.json"), file.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(1);
    let report = runner::run(&file.variant(None).expect("the base scenario is valid"), &options)
        .expect("the scenario runs")
        .report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    let entries = report.timeline.iter().filter(|entry| entry.text.contains("_byte_rate, throttled for "));
    assert_eq!(entries.count(), 1, "the timeline has exactly one entry for the throttling");
    report
}

fn quota_of(key: &str, client: &str) -> Value {
    let line = format!(
        "kafka-configs --bootstrap-server broker-1:9092 --alter --add-config {key}={QUOTA} --entity-type clients \
         --entity-name {client}"
    );
    json!({ "command": line, "prints": [format!("Completed updating config for client {client}.")] })
}

/// Returns the virtual seconds from the end of one step to the end of another.
fn between(report: &RunReport, from: usize, to: usize) -> f64 {
    report.steps[to].at_seconds - report.steps[from].at_seconds
}

/// One full window's worth of bytes may pass at once. The rest passes at the quota's rate, within one sample.
/// Kafka 4.3.1 takes 63 s for this producer's workload.
fn assert_matches_quota(seconds: f64) {
    let all = f64::from(COUNT * SIZE) / QUOTA;
    assert!((all - 11.0..=all * 1.1).contains(&seconds), "{seconds} s, with a quota worth {all} s");
}

#[test]
fn throttle_time_does_not_count_against_the_request_timeout() {
    // Each message uses five seconds of the quota, and five requests are in flight.
    let clients = json!({ "shop": { "producer": {
        "topic": "t", "rate": "20/s", "count": 10, "size": "50KiB", "start": "later",
        "config": { "client.id": "shop", "enable.idempotence": false, "request.timeout.ms": 10000 },
    } } });
    let steps = json!([
        quota_of("producer_byte_rate", "shop"),
        { "wait": "8s" },
        { "start": "shop" },
        { "expect": { "client": "shop", "acked": 10 }, "within": "150s" },
        { "expect": { "partition": "t-0", "log_end": 10 } },
    ]);
    let report = run(&clients, &steps);
    assert!(!report.timeline.iter().any(|entry| entry.text.contains("request timeout")));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn producer_is_throttled_to_its_quota() {
    let producer = |start: &str| {
        json!({ "producer": {
            "topic": "t", "rate": "100/s", "count": COUNT, "size": SIZE, "start": start,
            "config": { "batch.size": 4096 },
        } })
    };
    let clients = json!({ "shop": producer("later"), "free": producer("later") });
    let steps = json!([
        quota_of("producer_byte_rate", "shop"),
        { "wait": "1s" },
        { "start": "free" },
        { "expect": { "client": "free", "acked": COUNT }, "within": "10s" },
        { "start": "shop" },
        { "expect": { "client": "shop", "acked": COUNT }, "within": "100s" },
        { "expect": { "node": "broker-1", "event": "ClientThrottled" } },
    ]);
    let report = run(&clients, &steps);
    assert!(between(&report, 2, 3) < 7.0, "a client without a quota is not throttled");
    assert_matches_quota(between(&report, 4, 5));
}

#[test]
fn consumer_is_throttled_to_its_quota() {
    let clients = json!({
        "shop": { "producer": { "topic": "t", "rate": "200/s", "count": COUNT, "size": SIZE } },
        "billing": { "consumer": {
            "partitions": ["t-0"], "from": "beginning", "start": "later",
            "config": { "max.partition.fetch.bytes": 4096 },
        } },
    });
    let steps = json!([
        quota_of("consumer_byte_rate", "billing"),
        { "expect": { "client": "shop", "acked": COUNT }, "within": "10s" },
        { "start": "billing" },
        { "expect": { "client": "billing", "received": COUNT }, "within": "100s" },
    ]);
    let report = run(&clients, &steps);
    assert_matches_quota(between(&report, 2, 3));
}
