//! End-to-end tests of intercepts between nodes. The anomalies A12, A25 and A35 use them too.

use std::path::Path;

use account::{RunReport, Verdict};
use scenario::{LoadError, Scenario};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn load(steps: Value) -> Result<Scenario, LoadError> {
    let file = json!({
        "cluster": { "brokers": 3, "controllers": 3, "config": { "replica.lag.time.max.ms": 4000 } },
        "topics": [
            { "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } },
            { "name": "idle", "assignment": [[3, 2]] },
        ],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
        "steps": steps,
    });
    scenario::parse(Path::new("nodes.json"), file.to_string())?.variant(None)
}

fn run_and_pass(steps: Value) -> RunReport {
    let scenario = load(steps).unwrap_or_else(|error| panic!("{error}"));
    let report = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

/// Returns the request and the receiver of each hit.
fn hits(report: &RunReport) -> Vec<&str> {
    report.timeline.iter().filter_map(|entry| Some(entry.text.split_once(" intercepted")?.0)).collect()
}

fn isr(members: &[i32]) -> Value {
    json!({ "expect": { "partition": "orders-0", "isr": members }, "within": "20s" })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn rules_without_hits_do_not_change_the_digest() {
    let run_with = |step: Value| {
        let steps = json!([{ "wait": "1s" }, step, { "kill": 1 }, { "start": 1 }, { "wait": "12s" }]);
        run_and_pass(steps).digest
    };
    let plain = run_with(isr(&[1, 2, 3]));

    for mut intercept in [
        json!({ "api": "FetchSnapshot" }),
        json!({ "api": "Fetch", "from": "broker-1", "topic": "idle" }),
        // Only the followers fetch, and they are no clients.
        json!({ "api": "Fetch" }),
    ] {
        intercept["do"] = json!("hold");
        intercept["optional"] = json!(true);
        assert_eq!(run_with(json!({ "intercept": intercept })), plain, "{intercept}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn fetches_are_told_apart_by_their_topic() {
    for (key, value, expected) in [
        ("from", "broker-3", "Fetch to broker-1"),
        // The requests of an idle session name no topic.
        ("topic", "idle", "Fetch to broker-3"),
        ("topic", "__cluster_metadata", "metadata Fetch to controller-"),
        ("from", "controllers", "metadata Fetch to controller-"),
    ] {
        let mut intercept = json!({ "api": "Fetch", "from": 2, "times": "always", "do": { "delay": "1ms" } });
        intercept[key] = json!(value);
        let report = run_and_pass(json!([{ "wait": "3s" }, { "intercept": intercept }, { "wait": "2s" }]));

        let hits = hits(&report);
        assert!(hits.len() > 1 && hits.iter().all(|hit| hit.starts_with(expected)), "{intercept}: {hits:?}");
    }
}

#[test]
fn late_request_is_applied_after_its_sender_has_died() {
    run_and_pass(json!([
        { "intercept": { "api": "AlterPartition", "topic": "orders", "do": "hold" }, "as": "late" },
        { "cut": { "between": [1, 2] } },
        { "expect": { "intercept": "late", "hits": 1 } },
        { "kill": "broker-1" },
        { "expect": { "partition": "orders-0", "isr": [1, 2, 3] }, "for": "1s" },
        { "release": "late" },
        isr(&[1, 3]),
    ]));
}

#[test]
fn outage_names_the_intercept_that_is_in_its_way() {
    let follower = json!({ "follower_of": "orders-0" });
    let report = run_and_pass(json!([
        { "wait": "1s" },
        { "intercept": { "api": "Fetch", "from": follower, "times": "always", "do": "hold" }, "as": "held" },
        { "intercept": { "api": "BrokerHeartbeat", "from": follower, "do": "drop_response" } },
        isr(&[1, 3]),
        { "release": "held" },
        isr(&[1, 2, 3]),
    ]));

    let outages = format!("{:?}", report.outages);
    assert!(outages.contains("the Fetch of broker-2 to broker-1 was intercepted"), "{outages}");
    assert!(!outages.contains("BrokerHeartbeat"), "{outages}");
}

#[test]
fn controller_is_killed_at_the_registration_of_an_alias() {
    let report = run_and_pass(json!([
        { "stop": { "leader_of": "orders-0" }, "as": "old" },
        { "intercept": { "api": "BrokerRegistration", "from": "old", "do": { "kill": "receiver" } }, "as": "crash" },
        { "start": "old" },
        { "expect": { "intercept": "crash", "hits": 1 } },
        { "start": "controllers" },
        { "expect": { "partition": "orders-0", "isr_size": 3 }, "within": "60s" },
    ]));
    assert!(report.timeline.iter().any(|it| it.text == "killed" && it.actor.starts_with("controller-")));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn chaos_hits_requests_between_nodes_if_it_lists_them() {
    for kind in ["node_request_drop", "node_request_delay"] {
        let report =
            run_and_pass(json!([{ "chaos": { "for": "30s", "every": "1s", "faults": { kind: 1 } } }]));
        assert!(!hits(&report).is_empty(), "{kind}");
    }
}

#[test]
fn what_no_network_could_do_is_refused() {
    for (mut intercept, expected) in [
        (
            json!({ "api": "Fetch", "from": 2, "do": { "error": "FENCED_LEADER_EPOCH" } }),
            "no network or crash",
        ),
        (json!({ "api": "Produce", "from": 2 }), "nodes do not send Produce"),
        (json!({ "api": "Fetch", "from": [2, "shop"] }), "\"shop\" is not a node"),
        (json!({ "api": "Vote", "from": "shop" }), "\"shop\" is not a node"),
        (json!({ "api": "Vote", "from": "brokers" }), "\"from\" has no controller"),
        (json!({ "api": "AlterPartition", "to": 2 }), "\"to\" has no controller"),
        (json!({ "api": "Fetch", "from": 101, "topic": "orders" }), "\"from\" has no broker"),
        (json!({ "api": "AlterPartition", "topic": "__cluster_metadata" }), "only Fetch"),
        (json!({ "api": "Fetch", "from": 2, "to": 2 }), "no network between them"),
    ] {
        if intercept["do"].is_null() {
            intercept["do"] = json!("hold");
        }
        let message = load(json!([{ "intercept": intercept }])).unwrap_err().to_string();
        assert!(message.contains(expected), "{intercept}: {message}");
    }
}
