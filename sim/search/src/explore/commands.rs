//! Command line templates for every `kafka-*` tool.
//!
//! Placeholders in braces are filled with random values from the generated cluster. A test fails if a tool
//! has no template here.

use scenario::BROKER_PORT;
use scenario::fault::{Action, ToolRun};
use serde_json::{Value, json};
use wire::sorted::SortedMap;

use super::generator::ScenarioGenerator;
use super::schema_values::ValueSource;
use super::settings;

/// The topic that commands create and delete, in addition to the initial topics.
pub(crate) const SCRATCH_TOPIC: &str = "x";

/// The feature that commands downgrade and upgrade.
pub(super) const TRANSACTION_VERSION: &str = "transaction.version";

/// The templates. Some that change state are listed twice to make them more likely.
const TEMPLATES: &[&str] = &[
    "kafka-topics {B} --create --if-not-exists --topic {scratch} --partitions {few} --replication-factor {replicas}",
    "kafka-topics {B} --create --if-not-exists --topic {scratch} --partitions {few} --replication-factor {replicas}",
    "kafka-topics {B} --delete --if-exists --topic {scratch}",
    "kafka-topics {B} --alter --if-exists --topic {any} --partitions {many}",
    "kafka-topics {B} --describe",
    "kafka-configs {B} --alter --entity-type topics --entity-name {any} --add-config {topic-setting}",
    "kafka-configs {B} --alter --entity-type topics --entity-name {any} --add-config {topic-setting}",
    "kafka-configs {B} --alter --entity-type topics --entity-name {any} --delete-config {topic-key}",
    "kafka-configs {B} --alter --entity-type brokers --entity-default --add-config {broker-setting}",
    "kafka-configs {B} --alter --entity-type brokers --entity-default --delete-config {broker-key}",
    "kafka-configs {B} --alter --entity-type clients --entity-default --add-config producer_byte_rate={rate}",
    "kafka-configs {B} --describe --entity-type topics --entity-name {topic} --all",
    "kafka-leader-election {B} --election-type preferred --all-topic-partitions",
    "kafka-leader-election {B} --election-type preferred --all-topic-partitions",
    "kafka-features {B} upgrade --feature transaction.version=2",
    "kafka-features {B} downgrade --feature transaction.version=1",
    "kafka-features {B} downgrade --feature transaction.version=0",
    "kafka-features {B} describe",
    "kafka-consumer-groups {B} --describe --all-groups",
    "kafka-consumer-groups {B} --list --state",
    "kafka-consumer-groups {B} --delete --group {group}",
    "kafka-consumer-groups {B} --delete-offsets --group {group} --topic {topic}",
    "kafka-consumer-groups {B} --reset-offsets --group {group} --to-earliest --all-topics --execute",
    "kafka-consumer-groups {B} --reset-offsets --group {group} --shift-by -{many} --topic {topic} --execute",
    "kafka-groups {B} --list",
    "kafka-metadata-quorum {B} describe --status",
    "kafka-metadata-quorum {B} describe --replication",
    "kafka-get-offsets {B} --topic {topic}",
    "kafka-reassign-partitions {B} --list",
    "kafka-delete-records {B} --offset-json-file records.json",
    "kafka-log-dirs {B} --describe",
    "kafka-acls {B} --list",
    "kafka-broker-api-versions {B}",
    "kafka-cluster list-endpoints {B}",
    "kafka-cluster cluster-id {B}",
    "kafka-transactions {B} list",
    "kafka-transactions {B} describe-producers --topic {topic} --partition 0",
    "kafka-console-consumer {B} --topic {topic} --from-beginning --max-messages {many}",
    "kafka-console-producer {B} --topic {scratch}",
    "kafka-producer-perf-test {B} --topic {scratch} --num-records {many} --record-size 100 --throughput 50",
    "kafka-consumer-perf-test {B} --topic {topic} --num-records {many} --timeout 3000",
    "kafka-e2e-latency {B} --topic {scratch} --num-records {few} --producer-acks all --record-size 10",
    "kafka-verifiable-producer {B} --topic {scratch} --max-messages {many} --throughput 20",
    "kafka-verifiable-consumer {B} --topic {topic} --group-id verifiable --max-messages {many}",
    "kafka-replica-verification --broker-list {servers} --topics-include {topic} --time -2 --report-interval-ms 1000",
    "kafka-dump-log --files 00000000000000000000.log",
];

/// Returns the templates that the nodes can execute.
fn templates(generator: &ScenarioGenerator) -> Vec<&'static str> {
    let is_available = |line: &&str| !generator.unavailable.iter().any(|name| line.contains(name));
    TEMPLATES.iter().copied().filter(is_available).collect()
}

/// Returns a random value for a placeholder.
fn placeholder_value(generator: &mut ScenarioGenerator, placeholder: &str) -> String {
    let servers: Vec<String> =
        generator.broker_names().iter().take(3).map(|name| format!("{name}:{BROKER_PORT}")).collect();
    let scratch = generator.rng().one_in(2);
    match placeholder {
        "servers" => servers.join(","),
        "B" => format!("--bootstrap-server {}", servers.join(",")),
        "scratch" => SCRATCH_TOPIC.to_owned(),
        "any" if scratch => SCRATCH_TOPIC.to_owned(),
        "any" | "topic" => generator.topic(),
        "group" => {
            let groups: Vec<String> =
                generator.clients.iter().filter_map(|client| client.group.clone()).collect();
            if groups.is_empty() { "none".to_owned() } else { generator.rng().pick(&groups).clone() }
        }
        "replicas" => generator.replicas().to_string(),
        "few" => generator.rng().between(1, 3).to_string(),
        "many" => generator.rng().between(4, 10).to_string(),
        "rate" => generator.rng().log_uniform(10_000, 1_000_000).to_string(),
        "topic-setting" | "topic-key" | "broker-setting" | "broker-key" => {
            let drawn = |generator: &mut ScenarioGenerator| {
                settings::dynamic(generator.rng(), placeholder.starts_with("topic"))
                    .filter(|(name, _)| !generator.unavailable.contains(&name.as_str()))
            };
            let size = generator.size;
            let (name, value) = (0..)
                .find_map(|_| drawn(generator).filter(|(name, _)| size.allows(name)))
                .expect("at least one dynamic setting can be generated");
            if placeholder.ends_with("key") { name } else { format!("{name}={value}") }
        }
        other => unreachable!("unknown placeholder {{{other}}} in a command template"),
    }
}

pub(super) fn line(generator: &mut ScenarioGenerator, template: &str) -> String {
    let mut line = String::new();
    for (index, part) in template.split(['{', '}']).enumerate() {
        line.push_str(&if index % 2 == 0 { part.to_owned() } else { placeholder_value(generator, part) });
    }
    line
}

/// Returns a command line that needs no input file, for an admin client.
pub(crate) fn without_files(generator: &mut ScenarioGenerator) -> String {
    let plain: Vec<&str> = templates(generator).into_iter().filter(|line| !line.contains("-file")).collect();
    let template = *generator.rng().pick(&plain);
    line(generator, template)
}

/// Returns a step that runs a command in the background. Its result is not checked, since a degraded cluster
/// may reject it.
pub fn step(generator: &mut ScenarioGenerator, name: &str) -> Action {
    if generator.rng().one_in(4) {
        return reassignment(generator, name);
    }
    let templates = templates(generator);
    let template = *generator.rng().pick(&templates);
    let mut run = ToolRun::in_background(line(generator, template), name);
    if template.contains("records.json") {
        let (topic, offset) = (generator.topic(), generator.rng().log_uniform(1, 200));
        let partition = json!({ "topic": topic, "partition": 0, "offset": offset });
        run.file = Some(("records.json", json!({ "partitions": [partition], "version": 1 })));
    }
    if template.contains("console-producer") {
        run.stdin = Some(vec!["one", "two"]);
    }
    Action::Command(run)
}

/// Returns a step that starts or cancels a partition reassignment.
fn reassignment(generator: &mut ScenarioGenerator, name: &str) -> Action {
    let mut moved = SortedMap::new();
    for _ in 0..=generator.rng().below(3) {
        let (partition, brokers, count) =
            (generator.partition(), generator.brokers.clone(), generator.replicas() as usize);
        let replicas: Vec<i64> = generator.rng().shuffled(&brokers).into_iter().take(count).collect();
        moved.insert(partition, replicas);
    }
    let moved = moved.into_iter().map(|(partition, replicas)| {
        let (topic, number) =
            partition.rsplit_once('-').expect("generated partitions have the form TOPIC-NUMBER");
        let number = number.parse::<i64>().expect("generated partitions end with a number");
        json!({ "topic": topic, "partition": number, "replicas": replicas })
    });
    let moved: Vec<Value> = moved.collect();
    let action =
        *generator.rng().weighted(&[(6, "--execute"), (1, "--execute --throttle 1000000"), (2, "--cancel")]);
    let line = line(generator, "kafka-reassign-partitions {B} --reassignment-json-file move.json ") + action;
    let file = Some(("move.json", json!({ "version": 1, "partitions": moved })));
    Action::Command(ToolRun { file, ..ToolRun::in_background(line, name) })
}

/// Returns two command steps: a change, and the one that reverts it.
pub(crate) fn change_and_revert(generator: &mut ScenarioGenerator, name: &str) -> [Action; 2] {
    let has_transactions = generator.clients.iter().any(|client| client.kind == "transactional");
    let has_feature = !generator.unavailable.contains(&TRANSACTION_VERSION);
    let lines = if has_feature && generator.rng().one_in(if has_transactions { 3 } else { 12 }) {
        toggle_transaction_version(generator)
    } else {
        recreate_topic(generator)
    };
    let [change, revert] = lines;
    [
        Action::Command(ToolRun::in_background(change, format!("{name}-there"))),
        Action::Command(ToolRun::in_background(revert, format!("{name}-back"))),
    ]
}

/// Returns the commands that delete a topic and create it again.
fn recreate_topic(generator: &mut ScenarioGenerator) -> [String; 2] {
    let topics = generator.topics.clone();
    let topic = generator.rng().pick(&topics);
    let delete = line(generator, "kafka-topics {B} --delete --if-exists --topic ") + &topic.name;
    let create =
        line(generator, "kafka-topics {B} --create --replication-factor {replicas} --if-not-exists --topic ");
    [delete, format!("{create}{} --partitions {}", topic.name, topic.partitions)]
}

/// Returns the commands that downgrade and upgrade `transaction.version`, so that transactional clients must
/// switch protocols twice.
fn toggle_transaction_version(generator: &mut ScenarioGenerator) -> [String; 2] {
    ["downgrade --feature transaction.version=1", "upgrade --feature transaction.version=2"]
        .map(|change| line(generator, "kafka-features {B} ") + change)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tool_has_a_template() {
        // The first needs two clusters, and the second makes the requests of kafka-consumer-groups and kafka-topics.
        let exempt = ["connect-mirror-maker", "kafka-streams-application-reset"];
        for tool in client::command::names().filter(|tool| !exempt.contains(tool)) {
            let has = TEMPLATES.iter().any(|line| line.split(' ').next() == Some(tool));
            assert!(has, "{tool} is never generated: add it to TEMPLATES");
        }
    }
}
