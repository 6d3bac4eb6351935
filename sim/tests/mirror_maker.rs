//! `connect-mirror-maker` and `kafka-streams-application-reset`, seen through the other tools.

use std::path::Path;

use serde_json::{Value, json};
use sim::runner::{self, Setup};

const PROPERTIES: &str = "clusters = dc1, dc2
dc1.bootstrap.servers = dc1:9092
dc2.bootstrap.servers = dc2:9092
dc1->dc2.enabled = true
";

const ONE_REPLICA: &str = "replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.partitions = 2
";

/// Runs the steps on two clusters of one broker, of which dc1 has the topic `orders`. All steps must pass.
fn run(steps: &[Value]) {
    run_with(steps, |_| {});
}

/// Like `run`, after `change` has edited each cluster.
fn run_with(steps: &[Value], change: impl Fn(&mut Value)) {
    let config = json!({ "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "auto.create.topics.enable": true });
    let orders = json!({ "name": "orders", "partitions": 1, "replication_factor": 1 });
    let mut file = json!({
        "title": "MirrorMaker",
        "about": "What does a mirror copy?",
        "clusters": {
            "dc1": { "brokers": 1, "controllers": 1, "config": config, "topics": [orders] },
            "dc2": { "brokers": 1, "controllers": 1, "config": config },
        },
        "steps": steps,
    });
    ["dc1", "dc2"].into_iter().for_each(|name| change(&mut file["clusters"][name]));
    let file = scenario::parse(Path::new("mirror.json"), crate::harm::allowed(&file).to_string())
        .unwrap_or_else(|e| panic!("{e}"));
    let scenario = file.variant(None).unwrap_or_else(|e| panic!("{e}"));
    let report = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report;
    assert!(report.verdict == account::Verdict::Pass, "{}", reports::terminal::render(&report));
}

fn mirror(name: &str, extra: &str) -> Value {
    let files = json!({ "mm2.properties": format!("{PROPERTIES}{ONE_REPLICA}{extra}") });
    json!({ "command": "connect-mirror-maker mm2.properties", "files": files, "background": name })
}

/// A step that runs `kafka-LINE` against a cluster.
fn tool(cluster: &str, line: &str, prints: &[&str]) -> Value {
    json!({ "command": format!("kafka-{line} --bootstrap-server {cluster}:9092"), "prints": prints })
}

fn produce(topic: &str, numbers: std::ops::Range<u32>) -> Value {
    let mut step = tool("dc1", &format!("console-producer --topic {topic}"), &[]);
    step["stdin"] = numbers.map(|number| number.to_string()).collect();
    step
}

/// A step that reads a topic of dc2 to its end.
fn read(topic: &str, options: &str, prints: &[&str]) -> Value {
    let line = format!(
        "console-consumer --topic {topic} --partition 0 --offset earliest --timeout-ms 900 {options}"
    );
    tool("dc2", &line, prints)
}

fn end_is(topic: &str, offset: u32) -> Value {
    tool("dc2", &format!("get-offsets --topic {topic}"), &[&format!("{topic}:0:{offset}\n")])
}

fn commit(cluster: &str, topic: &str, offset: u32) -> Value {
    tool(
        cluster,
        &format!("consumer-groups --group g --topic {topic} --reset-offsets --to-offset {offset} --execute"),
        &[],
    )
}

fn wait(seconds: u32) -> Value {
    json!({ "wait": format!("{seconds}s") })
}

#[test]
fn records_settings_and_partitions_are_copied() {
    let properties = "--reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=-";
    let mut rich = tool("dc1", &format!("console-producer --topic orders {properties}"), &[]);
    rich["stdin"] = json!(["a:1,b:-\talice\tbook", "-\tbob\t-"]);
    let alter = |cluster, topic, config| {
        tool(cluster, &format!("configs --alter --topic {topic} --add-config {config}"), &[])
    };
    let mut described =
        tool("dc2", "topics --describe --topic dc1.orders", &["PartitionCount: 2", "retention.ms=7200000"]);
    described["lacks"] = json!(["segment.ms", "unclean"]);
    run(&[
        rich,
        mirror("mm", "refresh.topics.interval.seconds = 2\nsync.topic.configs.interval.seconds = 2"),
        wait(4),
        read(
            "dc1.orders",
            "--formatter-property print.key=true --formatter-property print.headers=true",
            &["a:1,b:null\talice\tbook\nNO_HEADERS\tbob\tnull\n"],
        ),
        alter("dc1", "orders", "retention.ms=7200000,unclean.leader.election.enable=true"),
        alter("dc2", "dc1.orders", "segment.ms=600000"),
        tool("dc1", "topics --alter --topic orders --partitions 2", &[]),
        produce("later", 0..3),
        wait(5),
        described,
        end_is("dc1.later", 3),
        end_is("dc1.orders", 2),
        read(
            "dc1.heartbeats",
            "--max-messages 1 --formatter org.apache.kafka.connect.mirror.formatters.HeartbeatFormatter",
            &["Heartbeat{sourceClusterAlias=dc2, targetClusterAlias=dc1, timestamp="],
        ),
    ]);
}

#[test]
fn kill_repeats_records_and_stop_does_not() {
    run(&[
        produce("orders", 0..10),
        mirror("first", ""),
        wait(3),
        json!({ "stop": "first" }),
        produce("orders", 10..15),
        mirror("second", ""),
        wait(3),
        end_is("dc1.orders", 15),
        json!({ "kill": "second" }),
        mirror("third", ""),
        wait(3),
        end_is("dc1.orders", 20),
    ]);
}

#[test]
fn exactly_once_survives_a_kill() {
    let exactly_once = "dc2.exactly.once.source.support = enabled";
    run(&[
        produce("orders", 0..3),
        mirror("first", exactly_once),
        wait(4),
        json!({ "kill": "first" }),
        produce("orders", 3..5),
        mirror("second", exactly_once),
        wait(4),
        read("dc1.orders", "--isolation-level read_committed", &["0\n1\n2\n3\n4\n"]),
        end_is("dc1.orders", 7),
        json!({ "command": "kafka-transactions --bootstrap-server dc2:9092 list", "prints": ["dc1-mm2-MirrorSourceConnector-0"] }),
    ]);
}

#[test]
fn group_offsets_are_translated_and_only_raised() {
    let intervals = "emit.checkpoints.interval.seconds = 1\nsync.group.offsets.enabled = true\n\
                     sync.group.offsets.interval.seconds = 1";
    let offset_is = |offset: u32| {
        tool("dc2", "consumer-groups --describe --group g", &[&format!("/dc1.orders +0 +{offset} /")])
    };
    run(&[
        produce("orders", 0..400),
        commit("dc1", "orders", 350),
        mirror("mm", intervals),
        wait(6),
        offset_is(304),
        commit("dc1", "orders", 0),
        wait(3),
        read(
            "dc1.checkpoints.internal",
            "--formatter org.apache.kafka.connect.mirror.formatters.CheckpointFormatter",
            &[
                "upstreamOffset=350, downstreamOffset=304, metadata=}\n",
                "upstreamOffset=0, downstreamOffset=0",
            ],
        ),
        offset_is(304),
    ]);
}

#[test]
fn large_record_stops_the_task_unless_errors_are_tolerated() {
    let mut large = produce("orders", 0..0);
    large["stdin"] = json!(["before", "x".repeat(2000), "after"]);
    let limit = "dc2.producer.max.request.size = 1000\n";
    run(&[
        large,
        mirror("strict", limit),
        wait(3),
        end_is("dc1.orders", 1),
        json!({ "stop": "strict" }),
        mirror("tolerant", &format!("{limit}errors.tolerance = all")),
        wait(3),
        read("dc1.orders", "", &["before\nafter\n"]),
        end_is("dc1.orders", 2),
    ]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn mirror_authenticates_and_copies_acls() {
    let login = "security.protocol = SASL_PLAINTEXT\nsasl.mechanism = SCRAM-SHA-256\nsasl.jaas.config = \
                 org.apache.kafka.common.security.scram.ScramLoginModule required username=\"mm\" password=\"one\";";
    let mut listed = tool("dc2", "acls --list --topic dc1.orders", &["User:bob, host=*, operation=READ"]);
    listed["lacks"] = json!(["WRITE", "operation=ALL"]);
    let steps = [
        tool("dc1", "acls --add --allow-principal User:alice --operation Write --topic orders", &[]),
        tool("dc1", "acls --add --allow-principal User:bob --operation All --topic orders", &[]),
        produce("orders", 0..3),
        mirror("mm", login),
        wait(4),
        end_is("dc1.orders", 3),
        listed,
    ];
    run_with(&steps, |cluster| {
        cluster["security"] = json!({ "users": { "mm": "one" } });
        cluster["config"]["authorizer.class.name"] =
            json!("org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        cluster["config"]["super.users"] = json!("User:admin;User:node;User:broker;User:mm");
    });
}

#[test]
fn start_fails_as_in_mirror_maker() {
    let failing = |properties: String, exit: i32, prints: &[&str]| {
        let files = json!({ "mm2.properties": properties });
        json!({ "command": "connect-mirror-maker mm2.properties", "files": files, "exit": exit, "prints": prints })
    };
    let retry = "'mm2-offsets.dc1.internal' topic creation failed due to 'Unable to create topic(s) \
                 'mm2-offsets.dc1.internal': Unable to replicate the partition 3 time(s)";
    let timeouts = "dc1.default.api.timeout.ms = 2000\ndc2.default.api.timeout.ms = 2000";
    run(&[
        failing(
            format!("{PROPERTIES}{timeouts}"),
            1,
            &[retry, "Timeout expired while trying to create topic(s)"],
        ),
        json!({ "kill": "dc1" }),
        failing(format!("{PROPERTIES}{timeouts}"), 2, &["Failed to connect to and describe Kafka cluster"]),
    ]);
}

#[test]
fn streams_application_is_reset() {
    let reset = |options: &str, prints: &[&str]| {
        tool("dc1", &format!("streams-application-reset --application-id g {options}"), prints)
    };
    let mut topics = tool("dc1", "topics --list", &["g-output"]);
    topics["lacks"] = json!(["changelog"]);
    run(&[
        produce("orders", 0..10),
        produce("g-counts-changelog", 0..1),
        produce("g-output", 0..1),
        commit("dc1", "orders", 8),
        reset(
            "--input-topics orders --dry-run",
            &["Partition: 0 Offset: 0\n", "topics [g-counts-changelog]"],
        ),
        reset("--input-topics orders --shift-by -3", &["Topic: orders Partition: 0 Offset: 5\nDone.\n"]),
        tool("dc1", "consumer-groups --describe --group g", &["/orders +0 +5 /"]),
        topics,
    ]);
}
