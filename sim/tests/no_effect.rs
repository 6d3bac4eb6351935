//! A line of a scenario that does nothing gets a warning, and a check that could match nothing is an error.

use std::path::Path;

use account::Verdict;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Loads a sound file, with a variant that sets one value.
fn changed(pointer: &str, value: &Value) -> Result<Scenario, String> {
    let file = json!({
        "cluster": { "brokers": { "1": {}, "2": {} }, "controllers": { "101": {} } },
        "topics": [{ "name": "t", "replication_factor": 2, "config": { "min.insync.replicas": 2 } }],
        "clients": {
            "shop": { "producer": { "topic": "t" } },
            "app": { "consumer": { "topics": ["t"], "group": "g", "commit": "after", "start": "later" } },
            "tail": { "consumer": { "partitions": ["t-0"], "from": "beginning" } },
        },
        "steps": [{ "wait": "1s" }],
        "variants": { "v": { "set": { pointer: value } } },
    });
    let file = scenario::parse(Path::new("t.json"), file.to_string()).map_err(|error| error.to_string())?;

    assert_eq!(file.variant(None).unwrap().override_warnings, [""; 0]);
    Ok(file.variant(Some("v")).unwrap())
}

#[test]
fn a_line_that_does_nothing_gets_one_warning() {
    let list = "kafka-topics --bootstrap-server broker-1:9092 --list";
    for (pointer, value, reason) in [
        ("/cluster/config/min.insync.replicas", json!(1), "each declared topic has its own value"),
        ("/topics/0/replication_factor", json!(2), "has that value already"),
        ("/swarm", json!({ "/cluster/config/min.insync.replicas": [1, 2] }), "each declared topic has"),
        ("/cluster/config", json!({ "log.roll.hours": 1, "log.roll.ms": 9000 }), "log.roll.ms wins"),
        ("/cluster/brokers/1/config/broker.session.timeout.ms", json!(5000), "only controllers"),
        ("/cluster/controllers/101/config/replica.lag.time.max.ms", json!(5000), "only brokers"),
        ("/cluster/brokers/1", json!({ "rack": "a", "config": { "broker.rack": "b" } }), "broker.rack wins"),
        ("/topics/0/config/min.compaction.lag.ms", json!(5), "lacks \"compact\""),
        ("/topics/0/config", json!({ "cleanup.policy": "compact", "retention.ms": 5 }), "lacks \"delete\""),
        ("/topics/0/replication_factor", json!(1), "Kafka uses 1"),
        ("/clients/shop/producer/config/transaction.timeout.ms", json!(5000), "has transactions"),
        ("/clients/app/consumer/config/group.id", json!("h"), "\"group\" wins"),
        ("/clients/app/consumer/config/enable.auto.commit", json!(true), "\"commit\" wins"),
        ("/clients/app/consumer/config/auto.commit.interval.ms", json!(5), "it needs \"commit\""),
        ("/clients/tail/consumer/config/session.timeout.ms", json!(9000), "joins no group"),
        ("/clients/tail/consumer/commit", json!("after"), "has no \"group\""),
        ("/clients/shop/producer/config/compression.gzip.level", json!(3), "needs compression.type=gzip"),
        ("/cluster/config/num.io.threads", json!(1), "need --kafka: num.io.threads"),
        ("/steps/0", json!({ "roll": 1, "config": { "min.insync.replicas": 1 } }), "has its own value"),
        ("/steps/0", json!({ "roll": 1, "config": { "broker.session.timeout.ms": 5000 } }), "starts none"),
        ("/steps/0", json!({ "roll": 1, "unset": ["log.roll.ms"] }), "no node has"),
        ("/steps/0", json!({ "intercept": { "api": "Fetch", "do": { "delay": "0s" } } }), "takes no time"),
        ("/steps/0", json!({ "command": list, "files": { "a.json": "{}" } }), "names none of them"),
        ("/cpu_limit", json!("1s"), "limits programs"),
        ("/steps/0/wait", json!("0s"), "no time passes"),
        ("/steps/0/as", json!("victim"), "selects no process"),
        ("/steps/0", json!({ "kill": 1, "only": ["v"], "not_in": ["v"] }), "never runs"),
        ("/steps/0", json!({ "repeat": { "times": 2, "steps": [] } }), "has no steps"),
        ("/steps/0", json!({ "snapshot": { "node": 1, "name": "old" } }), "no step restores"),
        ("/steps/0", json!({ "command": list, "prints": ["/x*/"] }), "any output"),
        ("/steps/0", json!({ "command": list, "background": "b", "timeout": "1s" }), "runs until it ends"),
        ("/finally/violations", json!({ "lacks": ["missing-result"] }), "checks programs"),
    ] {
        let warnings = changed(pointer, &value).unwrap_or_else(|error| panic!("{error}")).override_warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(reason)), "{pointer}: {warnings:?}");
    }
}

#[test]
fn a_violation_that_no_run_can_report_is_refused() {
    for (violation, reason) in [
        (json!("G1c"), "only `highwater check` finds it"),
        (json!({ "name": "ElectionSafety", "topic": "t" }), "has no topic"),
    ] {
        let error = changed("/finally/violations", &json!({ "lacks": [violation] })).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_violation_cannot_be_forbidden_on_a_topic_that_never_exists() {
    for (topic, verdict) in [("t", Verdict::Pass), ("typo", Verdict::Expectation)] {
        let lacks = json!({ "lacks": [{ "name": "lost-write", "topic": topic }] });
        let scenario = changed("/finally/violations", &lacks).unwrap();
        assert_eq!(runner::run(&scenario, &Setup::of_seed(1)).unwrap().report.verdict, verdict);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_node_a_poison_or_an_input_that_the_run_never_uses_gets_a_warning() {
    for (pointer, value, reason) in [
        ("/cluster/brokers/3", json!({ "start": "later" }), "broker-3 never ran"),
        (
            "/clients/tail/consumer/poison",
            json!({ "shop-1": "1ms", "shop-999": "1ms" }),
            "shop-999 has no effect",
        ),
        (
            "/clients/tail/consumer",
            json!({ "topics": ["t", "typo"], "group": "g" }),
            "topic typo does not exist",
        ),
        ("/clients/tail/consumer", json!({ "partitions": ["t-0", "t-9"] }), "topic t has no partition 9"),
    ] {
        let scenario = changed(pointer, &value).unwrap();
        let warnings = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report.warnings;
        assert!(matches!(&warnings[..], [only] if only.contains(reason)), "{warnings:?}");
    }
}
