//! End-to-end tests of `highwater run --live`.

use std::path::Path;
use std::process::{Command, Output};

/// A broker is killed and restarted. The settings keep the test fast. But with a short session timeout, healthy brokers
/// could be fenced on a busy machine, which would change the leader epoch.
const SCENARIO: &str = r#"{
  "title": "Kill a broker",
  "cluster": {
    "brokers": 3,
    "controllers": 1,
    "config": {
      "broker.heartbeat.interval.ms": 300, "offsets.topic.num.partitions": 3, "group.initial.rebalance.delay.ms": 0
    }
  },
  "topics": [{ "name": "t", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
  "clients": {
    "shop": { "producer": { "topic": "t", "rate": "100/s" } },
    "billing": { "consumer": { "topics": ["t"], "group": "billing", "config": { "auto.offset.reset": "earliest" } } }
  },
  "steps": [
    { "expect": { "client": "billing", "received": { "at_least": 20 } }, "within": "60s" },
    { "kill": { "leader_of": "t-0" }, "as": "victim" },
    { "expect": { "partition": "t-0", "leader": 2, "isr": [2, 3], "leader_epoch": 1 }, "within": "60s" },
    { "command": "kafka-topics --bootstrap-server broker-2:9092 --describe --topic t", "prints": ["Isr: 2,3"] },
    { "expect": { "node": "broker-1", "state": "down" } },
    { "start": "victim" },
    { "expect": { "topic": "t", "isr_size": 3 }, "within": "60s" },
    { "cut": { "between": [["broker-3"], ["rest"]] } },
    { "expect": { "partition": "t-0", "isr": { "lacks": [3] } }, "within": "60s" },
    { "heal": "all" },
    { "expect": { "topic": "t", "isr_size": 3 }, "within": "60s" },
    { "stop": "shop" },
    { "expect": { "group": "billing", "lag": 0, "missed": 0 }, "within": "60s" }
  ],
  "finally": { "violations": [] }
}"#;

fn run(dir: &Path, text: &str, more: &[&str]) -> Output {
    let file = dir.join("s.json");
    std::fs::write(&file, text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.arg("run").arg(&file).args(["--seed", "7", "--live"]).args(more).env("NO_COLOR", "1");
    command.output().expect("the binary starts")
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_scenario_has_its_verdict_on_real_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let output = run(dir.path(), SCENARIO, &["--json"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{text}{}", String::from_utf8_lossy(&output.stderr));
    let report: serde_json::Value = serde_json::from_str(&text).unwrap();
    assert_eq!(report["verdict"], "pass");
    assert!(report["digest"].is_null(), "a live run has no digest");
    assert_eq!(report["options"]["nodes"], "real nodes of Highwater");
    let shop = &report["clients"]["shop"];
    assert!(shop["acked"].as_u64() >= Some(20) && shop["lost"] == 0, "{shop}");
}

#[test]
fn failed_expectations_fail_and_unsupported_steps_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let steps = |step: &str| {
        format!(
            r#"{{ "title": "t", "cluster": {{ "brokers": 1, "controllers": 1 }},
  "topics": [{{ "name": "t", "partitions": 1, "replication_factor": 1 }}],
  "steps": [
    {step}
  ] }}"#
        )
    };
    let wrong = steps(r#"{ "expect": { "partition": "t-0", "leader": "none" } }"#);
    let output = run(dir.path(), &wrong, &[]);
    let page = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{page}");
    assert!(page.contains("EXPECTATION NOT MET") && page.contains("found leader 1"), "{page}");
    let output = run(dir.path(), &steps(r#"{ "wipe": "broker-1" }"#), &[]);
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains("s.json:4:") && printed.contains("leave out --live"), "{printed}");
    let output = run(dir.path(), &wrong, &["--kafka-home", dir.path().to_str().unwrap()]);
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    #[cfg(unix)]
    assert!(printed.contains("is not Apache Kafka's directory"), "{printed}");
}

/// Runs an unclean election that keeps the 3 messages of `kept` and loses the 5 of `shop`, and then these steps. Returns
/// the summary.
fn summary_after_loss(steps: &str) -> String {
    let text = r#"{
      "title": "t",
      "cluster": { "brokers": 2, "controllers": 1,
                   "config": { "log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0 } },
      "topics": [{ "name": "t", "assignment": [[1, 2]], "config": { "unclean.leader.election.enable": true } }],
      "clients": {
        "kept": { "producer": { "topic": "t", "rate": "100/s", "count": 3 } },
        "shop": { "producer": { "topic": "t", "rate": "100/s", "count": 5, "start": "later" } }
      },
      "steps": [
        { "expect": { "client": "kept", "acked": 3 }, "within": "60s" },
        { "command": "kafka-console-producer --topic t SERVER", "stdin": "unnamed\n" },
        { "stop": "broker-2" },
        { "start": "shop" },
        { "expect": { "client": "shop", "acked": 5 }, "within": "60s" },
        { "stop": "broker-1" },
        { "start": "broker-2" },
        { "expect": { "partition": "t-0", "leader": 2, "high_watermark": 4 }, "within": "60s" },
        STEPS
      ]
    }"#;
    let text = text.replace("STEPS", steps).replace("SERVER", "--bootstrap-server broker-2:9092");
    let output = run(tempfile::tempdir().unwrap().path(), &text, &["--github"]);
    let page = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{page}{}", String::from_utf8_lossy(&output.stderr));
    let notice = page.lines().find_map(|line| line.strip_prefix("::notice title=s::")).unwrap();
    notice.split(';').next().unwrap().to_owned()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_deletion_of_a_topic_hides_no_loss() {
    let steps = r#"{ "command": "kafka-topics --delete --topic t SERVER" },
        { "command": "kafka-topics --create --topic t --replica-assignment 2 SERVER" }"#;
    assert_eq!(summary_after_loss(steps), "9 acknowledged, 5 lost, 1 not checked, 3 deleted");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn retention_hides_no_loss() {
    let steps = r#"{ "command": "kafka-configs --alter --topic t --add-config retention.ms=1 SERVER" },
        { "expect": { "node": "broker-2", "event": "LogStartOffsetAdvanced" }, "within": "60s" }"#;
    assert_eq!(summary_after_loss(steps), "9 acknowledged, 5 lost, 1 not checked, 3 expired");
}

#[test]
fn compacted_messages_are_not_lost() {
    let text = r#"{
      "title": "t",
      "cluster": { "brokers": 1, "controllers": 1, "config": { "log.cleaner.backoff.ms": 200 } },
      "topics": [{ "name": "t", "config": { "cleanup.policy": "compact", "segment.ms": 300 } }],
      "clients": { "shop": { "producer": { "topic": "t", "rate": "100/s", "keys": 2 } } },
      "steps": [{ "expect": { "node": "broker-1", "event": "LogCleaned" }, "within": "60s" }]
    }"#;
    let output = run(tempfile::tempdir().unwrap().path(), text, &[]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}
