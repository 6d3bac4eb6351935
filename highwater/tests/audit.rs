//! End-to-end tests of `highwater audit`, and of the import of a running cluster that it starts from.

use std::path::Path;
use std::process::{Command, Output};

use highwater::TestCluster;
use serde_json::{Value, json};

fn highwater(dir: &Path, line: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(line.split(' ')).current_dir(dir).output().unwrap()
}

fn words(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Writes a cluster of four brokers in three racks, which notices a dead broker within a second.
fn cluster(topics: Value) -> tempfile::TempDir {
    let rack = |name: &str| json!({ "rack": name });
    let document = json!({
        "title": "Test",
        "cluster": {
            "brokers": { "1": rack("a"), "2": rack("a"), "3": rack("b"), "4": rack("c") },
            "controllers": 3,
            "config": { "broker.session.timeout.ms": 1000, "broker.heartbeat.interval.ms": 250, "offsets.topic.num.partitions": 1 },
        },
        "topics": topics,
        "steps": [{ "wait": "1s" }],
    });
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("shop.json"), document.to_string()).unwrap();
    dir
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn weak_topics_are_named_with_remedies_that_were_tried() {
    let dir = cluster(json!([
        { "name": "sound", "partitions": 2, "replication_factor": 3, "config": { "min.insync.replicas": 2 } },
        { "name": "single", "assignment": [[3]] },
        { "name": "one-rack", "assignment": [[1, 2]] },
        { "name": "strict", "assignment": [[1, 3, 4]], "config": { "min.insync.replicas": 3 } },
    ]));
    let output = highwater(dir.path(), "audit shop.json --max-outage 8s --json --junit audit.xml");
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let failing: Vec<&Value> =
        report["subjects"].as_array().unwrap().iter().filter(|s| s["passed"] == false).collect();
    assert_eq!(failing.len(), 3, "{report:#}");
    assert!(failing.iter().all(|subject| subject["remedy"]["passed"] == true), "{report:#}");
    let topic = |name: &str| *failing.iter().find(|subject| subject["name"] == name).unwrap();
    assert_eq!((&failing[0]["name"], &failing[0]["fault"]), (&json!("single"), &json!("wipe-broker-3")));
    assert!(topic("single")["impact"]["lost"].as_u64() > Some(0));
    assert_eq!(topic("one-rack")["failing_faults"], json!(["kill-rack-a"]));
    assert_eq!(topic("strict")["remedy"]["change"], "min.insync.replicas=2 instead of 3");
    assert!(std::fs::read_to_string(dir.path().join("audit.xml")).unwrap().contains("topic one-rack"));

    // The figures of a finding are those of its replay.
    let printed = highwater(dir.path(), "audit shop.json --max-outage 8s --replay wipe-broker-3 --print");
    std::fs::write(dir.path().join("wipe.json"), printed.stdout).unwrap();
    let run: Value =
        serde_json::from_slice(&highwater(dir.path(), "run wipe.json --seed 1 --json").stdout).unwrap();
    let impact = &topic("single")["impact"];
    assert_eq!(impact["lost"], run["clients"]["to-single"]["lost"]);
    let outage = run["outages"].as_array().unwrap().iter().find(|it| it["client"] == "to-single").unwrap();
    let seconds = outage["to_seconds"].as_f64().unwrap() - outage["from_seconds"].as_f64().unwrap();
    assert!(
        seconds > 60.0 && (impact["down_seconds"].as_f64().unwrap() - seconds).abs() < 0.01,
        "{impact} {outage}"
    );

    let replay = topic("strict")["reproduce"].as_str().unwrap().strip_prefix("highwater ").unwrap();
    assert_eq!(highwater(dir.path(), replay).status.code(), Some(1));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sound_cluster_passes_and_offsets_with_one_replica_do_not() {
    let dir = cluster(json!([{ "name": "orders", "partitions": 2, "replication_factor": 3 }]));
    let sound = highwater(dir.path(), "audit shop.json --max-outage 8s");
    assert_eq!(sound.status.code(), Some(0), "{}", String::from_utf8_lossy(&sound.stdout));

    let weak = "audit shop.json --max-outage 8s --set /cluster/config/offsets.topic.replication.factor=1";
    let text = String::from_utf8(highwater(dir.path(), weak).stdout).unwrap();
    let words = words(&text);
    assert!(
        words.contains("group any-group can be without its coordinator") && !words.contains("topic orders"),
        "{text}"
    );
    assert!(
        words.contains(
            "fix: 3 replicas of topic __consumer_offsets instead of 1 (by kafka-reassign-partitions)"
        ),
        "{text}"
    );
    let is_for_copying =
        |line: &str| line.contains("  highwater audit ") || line.starts_with("  { \"audit\"");
    assert!(text.lines().all(|line| line.len() <= 80 || is_for_copying(line)), "{text}");

    let unknown = highwater(dir.path(), "audit shop.json --skip kill-broker-9");
    assert!(String::from_utf8_lossy(&unknown.stderr).contains("kill-broker-1, "));
    assert_eq!(unknown.status.code(), Some(2));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_remedy_for_a_single_controller_is_a_quorum_of_three() {
    let dir = cluster(json!([
        { "name": "orders", "partitions": 2, "replication_factor": 3 },
        { "name": "one-rack", "assignment": [[1, 2]] },
    ]));
    let output = highwater(dir.path(), "audit shop.json --max-outage 8s --set /cluster/controllers=1");
    let text = words(&String::from_utf8(output.stdout).unwrap());
    for part in [
        "the cluster loses data when controller-101 loses its disk",
        "the only metadata log, with all topics, settings and ACLs",
        "fix: 3 controllers instead of 1",
        "topic one-rack is down until the repair",
        "FAIL 2 findings",
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_weak_topic_is_found_among_many() {
    // Equal topics would be simulated once.
    let sound = (0..60).map(|index| {
        json!({ "name": format!("t{index}"), "assignment": [[1, 4]], "config": { "retention.ms": 7_200_000 + index } })
    });
    let dir = cluster(sound.chain([json!({ "name": "single", "assignment": [[3]] })]).collect());

    let others = ["broker-1", "broker-2", "broker-4", "controller-101", "controller-102", "controller-103"];
    let skips = others.map(|node| format!("--skip kill-{node},wipe-{node},power-off-{node}")).join(" ");
    let line =
        format!("audit shop.json --max-outage 20s --json {skips} --skip kill-rack-a --skip rolling-restart");
    let report: Value = serde_json::from_slice(&highwater(dir.path(), &line).stdout).unwrap();
    let (worst, next) = (&report["subjects"][0], &report["subjects"][1]);
    assert_eq!(
        worst["failing_faults"],
        json!(["kill-broker-3", "wipe-broker-3", "power-off-broker-3"]),
        "{worst:#}"
    );
    assert!(worst["longest_outage_seconds"].as_f64() > Some(60.0), "{worst:#}");
    assert_eq!((&worst["remedy"]["passed"], &next["passed"]), (&json!(true), &json!(true)), "{report:#}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_running_cluster_is_imported_with_its_topics_and_groups() {
    let running = TestCluster::builder().topic("orders", 2, 3).start().unwrap();
    let (dir, at) = (tempfile::tempdir().unwrap(), running.bootstrap());
    for line in [
        format!(
            "kafka-configs --bootstrap-server {at} --alter --topic orders --add-config retention.ms=7200000"
        ),
        format!(
            "kafka-consumer-groups --bootstrap-server {at} --group billing --topic orders --reset-offsets --to-earliest --execute"
        ),
        format!("import --bootstrap-server {at} --out shop.json"),
        "run shop.json --seed 1".to_owned(),
    ] {
        let output = highwater(dir.path(), &line);
        assert!(output.status.success(), "{line}: {output:?}");
    }
    let document = scenario::load(&dir.path().join("shop.json")).unwrap().document(None, &[]).unwrap();
    assert_eq!(document["topics"][0]["assignment"].as_array().map(Vec::len), Some(2), "{document:#}");
    assert_eq!(document["topics"][0]["config"], json!({ "retention.ms": 7200000 }));
    assert_eq!(document["clients"]["member-of-billing"]["consumer"]["topics"], json!(["orders"]));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_server_that_kafka_would_not_start_fails_the_audit() {
    let dir = tempfile::tempdir().unwrap();
    let settings = "inter.broker.listener.name=BROKER\nnode.id=1\nprocess.roles=broker,controller\n\
                    controller.quorum.voters=1@localhost:9093\ncontroller.listener.names=C\n\
                    listeners=PLAINTEXT://:9092,C://:9093\n";
    std::fs::write(dir.path().join("server.properties"), settings).unwrap();

    let output = highwater(dir.path(), "audit server.properties --json");
    let report = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{report}");
    assert!(report.contains("inter.broker.listener.name: Kafka does not start"), "{report}");
}
