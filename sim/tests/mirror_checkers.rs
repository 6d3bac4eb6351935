//! Mirrors in scenarios: their properties, their figures, and what the other checkers make of their copies.

use std::path::Path;

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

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

fn run(document: &Value) -> RunReport {
    let scenario =
        parse(document).and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

fn passes(document: &Value) -> RunReport {
    let report = run(&crate::harm::allowed(document));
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

/// Returns a scenario in which the mirror stops while `shop` sends its 400 messages, followed by `steps`.
fn interrupted(properties: Value, steps: &[Value]) -> Value {
    let mut file = document(properties);
    file["clients"]["shop"] = shop(400);
    for cluster in ["dc1", "dc2"] {
        file["clusters"][cluster]["config"]["log.retention.check.interval.ms"] = json!(1000);
        file["clusters"][cluster]["config"]["log.initial.task.delay.ms"] = json!(0);
    }
    file["steps"] =
        json!([&[json!({ "wait": "3s" }), json!({ "stop": "mm" }), json!({ "wait": "2s" })], steps].concat());
    file
}

fn delete_orders() -> Value {
    json!({ "command": "kafka-topics --bootstrap-server dc1:9092 --delete --topic orders" })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn records_that_are_removed_before_their_copy_are_missed() {
    let wait = || json!({ "wait": "15s" });
    for steps in [vec![wait()], vec![wait(), json!({ "start": "mm" }), wait()], vec![delete_orders(), wait()]]
    {
        let mut file = interrupted(json!({}), &steps);
        file["clusters"]["dc1"]["topics"][0]["config"] = json!({ "retention.ms": 8000 });
        let report = passes(&file);
        let copy = report.partitions.iter().find(|it| it.partition == "dc2/dc1.orders-0").unwrap();
        let missed = 400 - copy.log_end.unwrap() as u64;
        assert!(missed > 0);
        assert_eq!((report.mirrors[0].counts.missing, report.counts().missed), (missed, missed), "{steps:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(feature = "mutants")]
fn nothing_that_follows_a_skip_hides_it() {
    let large = json!({ "command": "kafka-console-producer --bootstrap-server dc1:9092 --topic orders", "stdin": ["x".repeat(60_000)] });
    let wipe = vec![json!({ "kill": "dc2" }), json!({ "wipe": "dc2" })];
    for later in [vec![json!({ "wait": "30s" })], vec![delete_orders()], vec![large], wipe] {
        let steps =
            [&[json!({ "start": "mm" }), json!({ "wait": "3s" })], &later[..], &[json!({ "wait": "1s" })]]
                .concat();
        let mut file = interrupted(json!({ "dc2.producer.max.request.size": 50_000 }), &steps);
        file["clusters"]["dc1"]["topics"][0]["config"] = json!({ "retention.ms": 20_000 });
        file["clusters"]["dc1"]["mutants"] = json!(["resume-skips-record"]);
        file["clusters"]["dc2"]["mutants"] = json!(["resume-skips-record"]);
        file["finally"] = json!({ "within": "1s" });
        let report = run(&file);
        let page = reports::terminal::render(&report);
        assert_eq!(report.verdict, Verdict::Violation, "{page}");
        assert!(findings(&report).contains(&("mirror-skip", "dc2/dc1.orders-0", 1)), "{page}");
        assert!(report.mirrors[0].counts.missing > 0, "{page}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(feature = "mutants")]
fn a_deleted_topic_excuses_no_bug_in_the_next_one() {
    let command =
        |line: &str| json!({ "command": format!("kafka-topics --bootstrap-server dc1:9092 {line}") });
    let restart =
        [json!({ "stop": "mm" }), json!({ "wait": "1s" }), json!({ "start": "mm" }), json!({ "wait": "3s" })];
    let mut file = document(json!({ "refresh.topics.interval.seconds": 1 }));
    file["clients"]["shop"] = shop(2_000);
    file["clusters"]["dc1"]["config"]["auto.create.topics.enable"] = json!(false);
    let again = [
        json!({ "wait": "10s" }),
        delete_orders(),
        command("--create --topic orders"),
        json!({ "wait": "4s" }),
    ];
    file["steps"] = json!([again, restart].concat());
    assert_eq!(passes(&file).mirrors[0].counts.missed.skipped, 0);

    for cluster in ["dc1", "dc2"] {
        file["clusters"][cluster]["mutants"] = json!(["resume-skips-record"]);
    }
    let report = run(&file);
    assert_eq!(report.verdict, Verdict::Violation, "{}", reports::terminal::render(&report));
    assert!(findings(&report).contains(&("mirror-skip", "dc2/dc1.orders-0", 1)));
    assert_eq!((report.mirrors[0].counts.behind, report.mirrors[0].counts.missed.skipped), (0, 1));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn copies_that_are_deleted_with_their_topic_were_not_missed() {
    let mut file = document(json!({}));
    file["clients"]["shop"] = shop(600);
    let delete = json!({ "command": "kafka-topics --bootstrap-server dc2:9092 --delete --topic dc1.orders" });
    file["steps"] = json!([{ "wait": "3s" }, delete, { "wait": "10s" }]);
    let counts = passes(&file).mirrors[0].counts;
    assert_eq!((counts.copied, counts.missing, counts.missed.total()), (0, 600, 0));
    assert!((290..310).contains(&counts.behind), "half of them had been copied: {counts:?}");
}

#[test]
fn a_tolerated_error_exempts_its_own_record() {
    let mut file =
        document(json!({ "dc2.producer.max.request.size": 50_000, "dc1->dc2.errors.tolerance": "all" }));
    let command = "kafka-console-producer --bootstrap-server dc1:9092 --topic orders";
    file["steps"] =
        json!([{ "command": command, "stdin": ["a", "x".repeat(60_000), "b"] }, { "wait": "5s" }]);
    let evidence = passes(&file).violations.remove(0).evidence;
    assert_eq!(evidence.unwrap(), "The mirror could not write offset 1: MESSAGE_TOO_LARGE.");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_mirror_that_copies_nothing_says_why() {
    for (properties, reason) in [
        (
            json!({ "offset.storage.replication.factor": 3 }),
            "cannot create its topic mm2-offsets.dc1.internal",
        ),
        (json!({ "replication.factor": 3 }), "replication factor"),
        (json!({ "topics": "other" }), "select no topic"),
    ] {
        let mut file = document(properties);
        file["clients"]["shop"] = shop(5);
        file["clusters"]["dc2"]["config"]["auto.create.topics.enable"] = json!(false);
        file["steps"] = json!([{ "wait": "3s" }]);
        let report = passes(&file);
        assert!(report.summary().contains("; mm copied nothing;"), "{}", report.summary());
        assert!(report.scope.idle[0].reason.as_ref().unwrap().contains(reason), "{:?}", report.scope);
    }
}
