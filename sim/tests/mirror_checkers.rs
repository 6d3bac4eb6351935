//! Mirrors in scenarios: their properties, their figures, and what the other checkers make of their copies.

use std::path::Path;

use reports::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

/// Returns two clusters of one node each, with a mirror of `orders` and no other client.
fn document(properties: Value) -> Value {
    let mut all = json!({ "clusters": "dc1, dc2", "dc1->dc2.enabled": true, "offset.storage.partitions": 1 });
    let internal = ["checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic."];
    for prefix in ["", "offset.storage.", "status.storage.", "config.storage."].into_iter().chain(internal) {
        all[format!("{prefix}replication.factor")] = json!(1);
    }
    all.as_object_mut().unwrap().extend(properties.as_object().unwrap().clone());
    let config = json!({ "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 });
    let cluster = json!({ "brokers": 1, "controllers": "combined", "config": config, "topics": [{ "name": "orders" }] });
    json!({
        "title": "Test",
        "clusters": { "dc1": cluster, "dc2": cluster },
        "clients": { "mm": { "mirror": { "properties": all } } },
        "steps": [{ "wait": "1s" }],
    })
}

fn shop(count: u64) -> Value {
    json!({ "producer": { "cluster": "dc1", "topic": "orders", "rate": "100/s", "count": count } })
}

fn parse(document: &Value) -> Result<scenario::ScenarioFile, scenario::LoadError> {
    scenario::parse(Path::new("test.json"), serde_json::to_string_pretty(document).unwrap())
}

fn passes(document: &Value) -> RunReport {
    let scenario =
        parse(document).and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    let report = runner::run(&scenario, &RunOptions::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

fn findings(report: &RunReport) -> Vec<(&str, &str, u64)> {
    report.violations.iter().map(|v| (v.name.as_str(), v.subject.as_str(), v.count)).collect()
}

#[test]
fn bad_properties_are_refused_at_their_place() {
    for (properties, place, problem) in [
        (json!({ "offset.lag.max": "many" }), "offset.lag.max", "many"),
        (json!({ "clusters": "dc1, west" }), "dc1, west", "the alias \"west\" leads to no cluster"),
        (json!({ "dc1->dc2.enabled": false }), "mirror", "no direction is enabled"),
    ] {
        let scenario::LoadError::Invalid { diagnostic, rendered, .. } =
            parse(&document(properties)).unwrap_err()
        else {
            panic!("{place}: the file can be read");
        };
        let line =
            rendered.lines().find(|line| line.contains(" | ") && line.contains('"')).unwrap_or_default();
        assert!(diagnostic.text.contains(problem) && line.contains(place), "{rendered}");
    }
}

#[test]
fn properties_come_from_a_file_beside_the_scenario() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("mirror-properties");
    std::fs::create_dir_all(&folder).unwrap();
    let mut file = document(json!({}));
    file["clients"]["mm"]["mirror"] = json!({ "file": "mm2.properties" });
    std::fs::write(folder.join("test.json"), file.to_string()).unwrap();
    let text = "# A comment\nclusters = A, \\\n  B\nA.bootstrap.servers = dc2:9092\nB.bootstrap.servers = dc1-broker-1:9092\nA->B.enabled = true\n";
    std::fs::write(folder.join("mm2.properties"), text).unwrap();
    let loaded = scenario::load(&folder.join("test.json")).unwrap().variant(None).unwrap();
    let scenario::ClientKind::Mirror(mirror) = &loaded.clients[0].kind else {
        panic!("{:?}", loaded.clients)
    };
    assert_eq!(
        mirror.aliases,
        [("A", 1), ("B", 0)].map(|(alias, id)| (alias.to_owned(), scenario::ClusterId(id)))
    );
}

#[test]
fn copies_in_a_written_topic_are_no_duplicates_of_its_producer() {
    let policy = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy";
    let mut file = document(json!({ "replication.policy.class": policy }));
    file["clients"]["shop"] = shop(50);
    file["clients"]["local"] = json!({ "producer": { "cluster": "dc2", "topic": "orders", "count": 20 } });
    file["steps"] = json!([{ "wait": "5s" }, { "kill": "mm" }, { "start": "mm" }, { "wait": "5s" }]);
    let report = passes(&file);
    assert_eq!(findings(&report), [("mirror-duplicate", "dc2/orders-0", 50)]);
    let json = reports::json::document(&report);
    assert_eq!((&json["mirrors"][0]["copied"], &json["mirrors"][0]["duplicated"]), (&json!(50), &json!(50)));
    assert_eq!(json["clients"]["shop"]["duplicated"], 0);
}

#[test]
fn a_topic_that_the_mirror_has_not_found_is_missing() {
    let mut file = document(json!({}));
    file["steps"] = json!([
        { "wait": "5s" },
        { "command": "kafka-topics --bootstrap-server dc1:9092 --create --topic late" },
        { "command": "kafka-console-producer --bootstrap-server dc1:9092 --topic late", "stdin": ["a", "a", "b"] },
        { "kill": "dc1" },
        { "expect": { "mirror": "dc1->dc2", "topic": "late", "copied": 0, "missing": 3 } },
    ]);
    passes(&file);
}

#[test]
fn a_console_consumer_that_starts_at_the_end_skips_the_rest() {
    let mut file = document(json!({}));
    file["clients"]["shop"] = shop(50);
    let consume = |cluster: &str, options: &str| json!({ "command": format!("kafka-console-consumer --bootstrap-server {cluster}:9092 --group g {options}") });
    file["steps"] = json!([
        { "wait": "3s" },
        consume("dc1", "--topic orders --from-beginning --max-messages 20"),
        consume("dc2", "--topic dc1.orders --timeout-ms 8000"),
        { "expect": { "mirror": "dc1->dc2", "group": "g", "reread": 0, "skipped": 30, "missing_at_failover": 0 } },
    ]);
    let page = reports::terminal::render(&passes(&file));
    assert!(page.contains("Group g read 0 messages again and skipped 30."), "{page}");
}
