//! What an operator does to a cluster: rolling restarts, racks, nodes that join or move, supervisors and poisoned records.

use account::{RunReport, Verdict};
use scenario::Scenario;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Returns a scenario with one broker and a producer, in which the keys of `changes` are replaced.
fn document(changes: Value) -> String {
    let mut document = json!({
        "title": "t",
        "cluster": { "brokers": 1, "config": { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 } },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
        "steps": [],
    });
    let map = document.as_object_mut().unwrap();
    map.extend(changes.as_object().unwrap().clone());
    map.retain(|_, value| !value.is_null());
    document.to_string()
}

fn load(changes: Value) -> Result<Scenario, scenario::LoadError> {
    scenario::parse("t.json".as_ref(), document(changes))?.variant(None)
}

fn run(changes: Value) -> RunReport {
    let scenario = load(changes).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

fn passes(changes: Value) -> RunReport {
    let report = run(changes);
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

/// Returns the timeline as `actor: text`.
fn lines(report: &RunReport) -> Vec<String> {
    report.timeline.iter().map(|entry| format!("{}: {}", entry.actor, entry.text)).collect()
}

fn count(report: &RunReport, text: &str) -> usize {
    lines(report).iter().filter(|line| line.contains(text)).count()
}

#[test]
fn a_roll_ends_a_node_only_after_the_previous_one_is_in_sync() {
    let report = passes(json!({
        "cluster": { "brokers": 2, "controllers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "steps": [
            { "roll": ["brokers", "controllers"], "signal": "kill", "config": { "num.partitions": 7 } },
            { "command": "kafka-configs --bootstrap-server broker-2:9092 --describe --all --broker 2", "prints": ["num.partitions=7"] },
        ],
    }));
    let position = |text: &str| lines(&report).iter().position(|line| line.contains(text)).unwrap();
    assert!(position("ISR 2 -> 1,2") < position("broker-2: killed"));
    assert_eq!((count(&report, ": killed"), count(&report, "is in sync after")), (5, 5));
}

#[test]
fn a_roll_fails_at_a_node_that_does_not_come_back() {
    let report = run(json!({
        "cluster": { "brokers": 2 },
        "steps": [
            { "cut": { "between": ["broker-1", "controllers"] } },
            { "roll": "brokers", "signal": "kill", "within": "5s" },
        ],
    }));
    assert_eq!(report.verdict, Verdict::Expectation);
    assert!(report.reason.as_ref().unwrap().contains("expected broker-1 to be in sync within 5s"));
    assert_eq!(count(&report, "broker-2: killed"), 0);
}

#[test]
fn a_rack_has_nodes_of_all_clusters_unless_it_names_one() {
    let cluster = json!({ "brokers": { "1": { "rack": "a" }, "2": { "rack": "b" } } });
    let report = passes(json!({
        "cluster": null, "topics": null, "clients": null,
        "clusters": { "east": cluster, "west": cluster },
        "steps": [{ "kill": { "rack": "a" } }, { "pause": { "rack": "west/b" } }, { "roll": { "rack": "east/b" } }],
    }));
    let targets: Vec<&str> = report.steps.iter().map(|step| step.detail.as_str()).collect();
    assert_eq!(targets, ["east-broker-1, west-broker-1", "west-broker-2", "east-broker-2"]);
}

#[test]
fn a_node_is_no_part_of_the_cluster_until_it_is_started() {
    passes(json!({
        "cluster": { "brokers": { "1": { "start": "later" }, "2": {}, "3": { "start": "later" } } },
        "steps": [
            { "pause": "brokers" }, { "resume": "brokers" },
            { "expect": { "node": "broker-1", "state": "down" } },
            { "start": "broker-1" },
            { "expect": { "node": "brokers", "state": "running" }, "within": "5s" },
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --create --topic wide --replication-factor 2" },
        ],
        "finally": { "restore": true, "expect": [{ "node": "broker-3", "state": "down" }] },
    }));
}

#[test]
fn a_supervisor_restarts_a_killed_node_but_not_after_stop_or_power_off() {
    let report = passes(json!({
        "cluster": { "brokers": { "1": {}, "2": { "restart": "1s" }, "3": {} }, "restart": "2s" },
        "topics": null, "clients": null,
        "steps": [
            { "kill": ["broker-2", "controller-101"] }, { "power_off": "broker-3" }, { "wait": "3s" },
            { "stop": "broker-1" }, { "wait": "3s" },
        ],
    }));
    let restarts = report.timeline.iter().filter(|entry| entry.text == "restarted");
    let restarts: Vec<_> = restarts.map(|entry| (entry.actor.as_str(), entry.at_seconds)).collect();
    assert_eq!(restarts, [("broker-2", 1.0), ("controller-101", 2.0)]);
}

#[test]
fn a_node_advertises_its_latest_address() {
    let describe = |at: &str, prints: &str| json!({ "command": format!("kafka-broker-api-versions --bootstrap-server {at}:9092"), "prints": [prints] });
    passes(json!({
        "cluster": { "brokers": { "1": { "address": "old" } }, "config": { "broker.session.timeout.ms": 4000 } },
        "steps": [
            describe("old", "old:9092"),
            { "stop": "broker-1" }, { "start": "broker-1", "address": "new" },
            { "expect": { "node": "broker-1", "state": "running" }, "within": "15s" },
            describe("broker-1", "new:9092"),
            { "expect": { "client": "shop", "acked": { "at_least": 30 } }, "within": "15s" },
        ],
    }));
}

#[test]
fn a_slow_record_delays_the_later_ones_and_a_fatal_one_ends_the_process() {
    let poison = json!({ "shop-2": "4s", "shop-6": "fatal" });
    let config = json!({ "auto.offset.reset": "earliest" });
    let consumer = json!({ "topics": ["orders"], "group": "g", "poison": poison, "config": config });
    let copier = json!({ "from": "orders", "to": "out", "group": "g", "transaction_size": 4, "poison": poison, "config": config });
    for client in [json!({ "consumer": consumer }), json!({ "transactional": copier })] {
        let report = passes(json!({
            "topics": [{ "name": "orders" }, { "name": "out" }],
            "clients": { "shop": { "producer": { "topic": "orders" } }, "app": client },
            "steps": [
                { "expect": { "client": "app", "processed": 2 }, "within": "5s", "for": "3900ms" },
                { "expect": { "client": "app", "processed": 6 }, "within": "1s", "for": "2s" },
            ],
            "finally": { "within": "1s" },
        }));
        assert_eq!(count(&report, "app: shop-2 at offset 2 of orders-0 takes 4 s to process"), 1);
        assert_eq!(
            count(&report, "app: failed: FATAL_RECORD: it crashed on shop-6 at offset 6 of orders-0"),
            1
        );
    }
}

#[test]
fn the_timeline_names_what_expires() {
    let report = passes(json!({
        "cluster": { "brokers": 1, "config": {
            "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
            "offsets.retention.check.interval.ms": 1000, "transaction.remove.expired.transaction.cleanup.interval.ms": 1000,
        } },
        "topics": [{ "name": "orders" }, { "name": "out" }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "count": 5 } },
            "copy": { "transactional": { "from": "orders", "to": "out", "group": "g", "config": { "auto.offset.reset": "earliest" } } },
            "app": { "consumer": { "topics": ["orders"], "group": "h", "config": { "group.protocol": "consumer", "auto.offset.reset": "earliest" } } },
        },
        "steps": [
            { "wait": "5s" }, { "stop": "app" }, { "clock": { "node": "broker-1", "step": "8d" } }, { "wait": "2s" },
        ],
        "finally": { "within": "1s" },
    }));
    for line in
        ["group h: app is out", "group h: its offsets of orders-0 expired", "transactional id copy expired"]
    {
        assert_eq!(count(&report, line), 1, "{line} in {:#?}", lines(&report));
    }
}

#[test]
fn mistakes_are_refused_with_their_reason() {
    let poisoned = |name: &str| {
        json!({ "clients": {
            "shop": { "producer": { "topic": "orders", "count": 5 } },
            "app": { "consumer": { "partitions": ["orders-0"], "poison": { name: "fatal" } } },
        } })
    };
    let later = json!({ "brokers": { "1": {}, "2": { "start": "later" } } });
    for (changes, message) in [
        (json!({ "steps": [{ "kill": { "rack": "a" } }] }), "no node is in the rack \"a\""),
        (json!({ "steps": [{ "roll": "shop", "until": "isr" }] }), "but not for clients"),
        (json!({ "steps": [{ "roll": "shop", "config": { "num.partitions": 2 } }] }), "expected a node"),
        (json!({ "steps": [{ "start": "brokers", "address": "a" }] }), "belongs to one node"),
        (json!({ "steps": [{ "start": "broker-1", "address": "a:9092" }] }), "has no port"),
        (json!({ "steps": [{ "wipe": "broker-1", "cluster_id": "a\nb" }] }), "is not a cluster id"),
        (json!({ "steps": [{ "wait": "2d" }] }), "this takes 2d, but a run ends after 1h"),
        (json!({ "cluster": { "brokers": { "1": { "address": "shop" } } } }), "already means another host"),
        (
            json!({ "cluster": { "brokers": { "1": { "address": "a" }, "2": { "address": "a" } } } }),
            "same address",
        ),
        (json!({ "cluster": { "brokers": { "1": { "start": "later" } } } }), "all brokers start later"),
        (
            json!({ "cluster": { "brokers": 1, "controllers": { "101": { "start": "later" }, "102": {} } } }),
            "a majority",
        ),
        (
            json!({ "cluster": later, "topics": [{ "name": "orders", "assignment": [[2]] }] }),
            "starts later than",
        ),
        (
            json!({ "cluster": later, "topics": [{ "name": "orders", "replication_factor": 2 }] }),
            "do not count",
        ),
        (poisoned("shop"), "is not the name of a message"),
        (poisoned("shp-1"), "did you mean \"shop\""),
        (poisoned("shop-5"), "sends only 5 messages"),
    ] {
        let error = load(changes).map(drop).expect_err(message).to_string();
        assert!(error.contains(message), "{message} is not in\n{error}");
    }
}
