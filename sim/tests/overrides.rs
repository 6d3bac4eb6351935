//! What `--set` reaches, and its warnings about what it does not.

use scenario::{Scenario, ScenarioFile};
use serde_json::{Value, json};

fn parse(scenario: &Value) -> ScenarioFile {
    scenario::parse("t.json".as_ref(), scenario.to_string()).unwrap()
}

fn file() -> ScenarioFile {
    parse(&json!({
        "cluster": {
            "brokers": { "1": {}, "2": { "config": { "replica.lag.time.max.ms": 5000 } } },
            "config": { "log.roll.ms": 60000 },
        },
        "topics": [
            { "name": "plain" },
            { "name": "own", "partitions": 2, "replication_factor": 2, "config": { "retention.ms": 1000, "min.insync.replicas": 2 } },
        ],
        "clients": {
            "shop": { "producer": { "topic": "plain" } },
            "billing": { "consumer": { "topics": ["plain"], "group": "g", "config": { "request.timeout.ms": 20000 } } },
        },
        "steps": [],
    }))
}

fn with(file: &ScenarioFile, overrides: &[&str]) -> Result<Scenario, String> {
    let overrides: Vec<String> = overrides.iter().map(|it| (*it).to_owned()).collect();
    file.with_overrides(None, &overrides).map_err(|error| error.to_string())
}

#[test]
fn an_outranked_value_gets_a_warning_that_its_own_advice_ends() {
    for (set, owner, advice) in [
        ("min.insync.replicas=1", "topic own", "/topics/1/config/min.insync.replicas=1"),
        ("log.retention.ms=5000", "topic own", "/topics/1/config/retention.ms=5000"),
        ("log.retention.hours=1", "topic own", "/topics/1/config/retention.ms=3600000"),
        ("log.roll.hours=1", "the nodes", "/cluster/config/log.roll.ms=3600000"),
        ("num.partitions=3", "topic own", "/topics/1/partitions=3"),
        (
            "request.timeout.ms=9000",
            "client billing",
            "/clients/billing/consumer/config/request.timeout.ms=9000",
        ),
        (
            "/cluster/config={\"min.insync.replicas\":1}",
            "topic own",
            "/topics/1/config/min.insync.replicas=1",
        ),
        (
            "/cluster/brokers/1/config/log.retention.ms=5000",
            "topic own",
            "/topics/1/config/retention.ms=5000",
        ),
        (
            "/cluster/config/replica.lag.time.max.ms=9000",
            "broker-2",
            "/cluster/brokers/2/config/replica.lag.time.max.ms=9000",
        ),
    ] {
        let warnings = with(&file(), &[set]).unwrap().override_warnings;
        let [warning] = &warnings[..] else { panic!("{set}: {warnings:?}") };
        assert!(
            warning.contains(&format!("on {owner},")) && warning.ends_with(&format!("'{advice}'")),
            "{warning}"
        );
        assert_eq!(with(&file(), &[set, advice]).unwrap().override_warnings, [""; 0], "{set}");
    }
}

#[test]
fn a_value_that_takes_effect_gets_no_warning() {
    for set in
        ["min.insync.replicas=2", "replica.lag.time.max.ms=9000", "retention.ms=5", "acks=1", "/limit=1m"]
    {
        assert_eq!(with(&file(), &[set]).unwrap().override_warnings, [""; 0], "{set}");
    }
}

#[test]
fn the_name_of_a_setting_reaches_the_topics_or_clients_that_have_it() {
    let scenario = with(&file(), &["acks=1", "isolation.level=read_committed", "retention.ms=5"]).unwrap();
    assert!(scenario.topics.iter().all(|topic| topic.config["retention.ms"] == "5"));
    let values = |name: &str| {
        Vec::from_iter(scenario.clients.iter().map(|it| it.config.get(name).map(String::as_str)))
    };
    assert_eq!(values("acks"), [Some("1"), None]);
    assert_eq!(values("isolation.level"), [None, Some("read_committed")]);
}

#[test]
fn a_setting_that_reaches_nothing_is_refused() {
    let bare = parse(&json!({ "cluster": { "brokers": 1 }, "steps": [] }));
    for (set, help) in [
        ("acks=all", "acks is a setting of clients"),
        ("retention.ms=5", "set log.retention.ms"),
        ("ack=all", "did you mean \"acks\"?"),
        ("/clients/shop/producer/config/acks=1", "there is no key \"clients\""),
    ] {
        let error = with(&bare, &[set]).unwrap_err();
        assert!(error.contains(help), "{error}");
    }
}

#[test]
fn named_clusters_and_drawn_scenarios_keep_the_warning() {
    let topics = json!([{ "name": "t", "config": { "retention.ms": 1000 } }]);
    let file = parse(&json!({
        "clusters": { "east": { "brokers": 1 }, "west": { "brokers": 1, "topics": topics } },
        "swarm": { "/clusters/east/brokers": "1..2" },
        "steps": [],
    }));
    let warnings = with(&file, &["log.retention.ms=5"]).unwrap().drawn(1).unwrap().override_warnings;
    assert!(warnings[0].ends_with("'/clusters/west/topics/0/config/retention.ms=5'"), "{warnings:?}");

    let changed = with(&file, &["retention.ms=5"]).unwrap();
    assert_eq!(changed.other_clusters[0].1[0].config["retention.ms"], "5");
}
