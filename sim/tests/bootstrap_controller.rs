//! The tools with `--bootstrap-controller` (KIP-919). The expected texts are those of Kafka 4.3.1.

use std::path::Path;

use account::Verdict;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn check(steps: &[Value]) {
    let file = json!({
        "cluster": { "brokers": 2, "controllers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1]] }],
        "steps": steps,
    });
    let file = scenario::parse(Path::new("tools.json"), file.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let report = runner::run(&file.variant(None).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
}

/// Returns the step for a command line, in which `$C` stands for the option and a controller's address.
fn command(line: &str, exit: i32, prints: &str) -> Value {
    let line = line.replace("$C", "--bootstrap-controller controller-102:9093");
    let stream = if exit == 0 { "prints" } else { "prints_error" };
    json!({ "command": line, "exit": exit, stream: [prints] })
}

#[test]
fn tools_work_while_all_brokers_are_down() {
    check(&[
        json!({ "kill": "broker-1" }),
        json!({ "kill": "broker-2" }),
        command("kafka-features $C describe --node-id 103", 0, "metadata.version"),
        command("kafka-features $C disable --feature group.version", 0, "group.version was disabled."),
        command("kafka-cluster cluster-id -C controller-101:9093", 0, "Cluster ID: "),
        command(
            "kafka-cluster list-endpoints $C",
            0,
            "103        controller-103 9093       null       controller",
        ),
        command("kafka-configs $C --alter --topic orders --add-config retention.ms=77000", 0, "Completed"),
        command("kafka-configs $C --describe --all --topic orders", 0, "retention.ms=77000"),
        command("kafka-configs $C --alter --broker 1 --add-config log.cleaner.threads=2", 0, "Completed"),
        command("kafka-configs $C --describe --all --broker 103", 0, "node.id=103"),
        command("kafka-cluster unregister $C --id 2", 0, "Broker 2 is no longer registered."),
        json!({ "start": "broker-1" }),
    ]);
}

#[test]
fn reassignment_is_listed_and_cancelled() {
    let plan =
        json!({ "version": 1, "partitions": [{ "topic": "orders", "partition": 0, "replicas": [2] }] });
    let with_plan = |options: &str, prints: &str| {
        let line = format!("kafka-reassign-partitions {options} --reassignment-json-file plan.json");
        let mut step = command(&line, 0, prints);
        step["files"] = json!({ "plan.json": plan });
        step
    };
    check(&[
        json!({ "cut": { "between": [["broker-1"], ["broker-2"]] } }),
        with_plan("--bootstrap-server broker-1:9092 --execute", "Successfully started"),
        command("kafka-reassign-partitions $C --list", 0, "adding: 2"),
        with_plan("$C --cancel", "Successfully cancelled"),
        command("kafka-reassign-partitions $C --list", 0, "No partition reassignments found."),
    ]);
}

#[test]
fn what_needs_the_other_kind_of_node_is_refused() {
    let unsupported = "UnsupportedEndpointTypeException: This Admin API is not yet supported";
    check(&[
        command("kafka-configs $C --describe --topic orders", 1, unsupported),
        command("kafka-configs $C --alter --user ann --add-config producer_byte_rate=1", 1, unsupported),
        command("kafka-cluster list-endpoints $C --include-fenced-brokers", 1, "only supported with"),
        command("kafka-cluster cluster-id -C broker-1:9092", 1, "MismatchedEndpointTypeException"),
        command("kafka-cluster cluster-id -b controller-101:9093", 1, "The node does not support METADATA"),
    ]);
}
