//! End-to-end test of replication throttles: `kafka-reassign-partitions --throttle`, then `--verify`.

use std::path::Path;

use account::Verdict;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Builds a scenario that moves 500 KB from broker-1 to broker-3.
fn scenario(throttle: &str, expected_output: &[&str]) -> Value {
    let tool =
        "kafka-reassign-partitions --bootstrap-server broker-1:9092 --reassignment-json-file move.json";
    let topic = json!({ "topic": "purchases", "partition": 0, "replicas": [3, 2] });
    let files = json!({ "move.json": { "version": 1, "partitions": [topic] } });
    let prints = [expected_output, &["Successfully started partition reassignment for purchases-0"]].concat();
    let describe = "kafka-configs --bootstrap-server broker-1:9092 --describe --all --entity-type";
    json!({
        "title": "A throttled move",
        "cluster": { "brokers": 3, "controllers": 1, "config": { "replica.fetch.max.bytes": 16384 } },
        "topics": [{ "name": "purchases", "assignment": [[1, 2]] }],
        "clients": {
            "shop": { "producer": { "topic": "purchases", "rate": "100/s", "count": 500, "size": 1000 } }
        },
        "steps": [
            { "wait": "7s" },
            { "command": format!("{tool} --execute {throttle}"), "files": files, "prints": prints },
            { "expect": { "partition": "purchases-0", "leader": 3, "isr": [2, 3] }, "within": "60s" },
            { "command": format!("{tool} --verify"), "files": files, "prints": [
                "Reassignment of partition purchases-0 is completed.",
                "Clearing broker-level throttles on brokers 1,2,3",
                "Clearing topic-level throttles on topic purchases"
            ] },
            { "command": format!("{describe} brokers --entity-name 3"), "lacks": ["throttled.rate"] },
            { "command": format!("{describe} topics --entity-name purchases"), "prints": [
                "follower.replication.throttled.replicas= ", "leader.replication.throttled.replicas= "
            ] },
            { "expect": { "partition": "purchases-0", "same_log": true }, "within": "5s" }
        ],
        "finally": { "violations": [] }
    })
}

/// Returns the duration of the move, in virtual seconds.
fn move_seconds(document: &Value, seed: u64) -> f64 {
    let document = scenario::parse(Path::new("throttled-move.json"), document.to_string())
        .unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(seed);
    let report = runner::run(&document.variant(None).unwrap(), &options).unwrap().report;
    let page = reports::terminal::render(&report);
    assert_eq!(report.verdict, Verdict::Pass, "seed {seed}:\n{page}");
    report.steps[2].at_seconds - report.steps[1].at_seconds
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn half_a_megabyte_at_50_kilobytes_a_second_takes_ten_seconds() {
    for seed in 1..=3 {
        let warning = "Warning: You must run --verify periodically, until the reassignment completes, to ensure the \
                       throttle is removed.";
        let limit = "The inter-broker throttle limit was set to 50000 B/s";
        let throttled = move_seconds(&scenario("--throttle 50000", &[warning, limit]), seed);
        assert!((9.0..=12.5).contains(&throttled), "seed {seed}: {throttled} s");
        let unthrottled = move_seconds(&scenario("", &[]), seed);
        assert!(unthrottled < 1.0, "seed {seed}: {unthrottled} s");
    }
}
