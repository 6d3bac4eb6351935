//! Secures a share of the generated scenarios with users and ACLs.
//!
//! Each client gets the rights that it needs, in one of the forms that an ACL can have, so that it must still make
//! progress. The user `guest` has random rights, which change during the run, and runs some commands.
//! `AuthorizedAccess` checks what succeeds.

use scenario::fault::{Action, ToolRun};
use serde_json::{Map, Value, json};

use super::commands::{self, SCRATCH_TOPIC};
use super::generator::ScenarioGenerator;
use super::rng::GeneratorRng;

/// One scenario of this many is secured.
const ODDS: usize = 6;
const GUEST: &str = "guest";
const TOPIC_OPERATIONS: [&str; 8] =
    ["Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs"];

/// Adds `security` to a scenario with one cluster, for some seeds. Returns true if it did.
pub(crate) fn secure(seed: u64, generator: &mut ScenarioGenerator, file: &mut Value) -> bool {
    let rng = &mut GeneratorRng::for_purpose(seed, "acls");
    if file.get("cluster").is_none() || !rng.one_in(ODDS) {
        return false;
    }
    let mut topics: Vec<String> = generator.topics.iter().take(4).map(|topic| topic.name.clone()).collect();
    topics.push(SCRATCH_TOPIC.to_owned());
    let mut users = Map::from_iter([(GUEST.to_owned(), json!("guest-secret"))]);
    let mut acls = rules_of_guest(rng, &topics);
    for (name, client) in file["clients"].as_object_mut().into_iter().flatten() {
        let kinds = client.as_object_mut().into_iter().flatten();
        for (kind, keys) in
            kinds.filter(|(kind, _)| ["producer", "consumer", "transactional"].contains(&kind.as_str()))
        {
            acls.extend(rules_of_client(rng, &format!("User:{name}"), kind, keys));
            users.insert(name.clone(), json!("secret"));
            keys["user"] = json!(name);
        }
    }
    // SCRAM costs milliseconds for each user.
    let mechanism = if users.len() <= 4 && rng.one_in(3) { "SCRAM-SHA-256" } else { "PLAIN" };
    file["cluster"]["security"] = json!({ "mechanism": mechanism, "users": users, "acls": acls });
    generator.switch_stream(seed, "commands of the guest");
    if let Some(steps) = file["steps"].as_array_mut() {
        add_steps(rng, generator, &topics, steps);
    }
    true
}

fn rules_of_client(rng: &mut GeneratorRng, principal: &str, kind: &str, keys: &Value) -> Vec<Value> {
    let strings = |key: &str| -> Vec<&str> {
        let list = keys[key].as_array().map_or(std::slice::from_ref(&keys[key]), Vec::as_slice);
        list.iter().filter_map(Value::as_str).collect()
    };
    let mut rules = Vec::new();
    let mut allow = |operations: &[&str], resource: &str, name: &str| {
        let operations: &[&str] = if rng.one_in(6) { &["All"] } else { operations };
        let mut rule = json!({ "principal": principal, "allow": operations });
        rule[resource] = json!(name);
        match rng.below(6) {
            _ if name == "*" => {}
            0 => rule[resource] = json!("*"),
            1 => {
                (rule[resource], rule["pattern"]) = (json!(name.get(..1).unwrap_or(name)), json!("prefixed"))
            }
            _ => {}
        }
        rules.push(rule);
    };
    for topic in strings(if kind == "producer" { "topic" } else { "to" }) {
        allow(&["Write", "Create"], "topic", topic);
    }
    let of_partitions =
        strings("partitions").into_iter().filter_map(|partition| Some(partition.rsplit_once('-')?.0));
    for topic in of_partitions
        .chain(strings("topics"))
        .chain(strings("from").into_iter().filter(|_| kind == "transactional"))
    {
        allow(&["Read", "Create"], "topic", topic);
    }
    if kind != "producer" {
        allow(&["Read"], "group", keys["group"].as_str().unwrap_or("*"));
        // The leader of a classic group assigns the topics of the other members too.
        allow(&["Describe"], "topic", "*");
    }
    if kind == "transactional" {
        allow(&["Write"], "transactional_id", "*");
    }
    rules
}

fn rules_of_guest(rng: &mut GeneratorRng, topics: &[String]) -> Vec<Value> {
    let principal = format!("User:{GUEST}");
    let mut rules =
        vec![json!({ "principal": principal, "allow": ["Describe"], "topic": "*", "group": "*" })];
    for _ in 0..rng.below(12) {
        let mut rule = json!({ "principal": principal, "topic": rng.pick(topics) });
        let permission = if rng.one_in(4) { "deny" } else { "allow" };
        rule[permission] = json!(rng.pick(&TOPIC_OPERATIONS));
        rules.push(rule);
    }
    rules
}

/// Inserts commands of the guest, and changes of its rights.
fn add_steps(
    rng: &mut GeneratorRng,
    generator: &mut ScenarioGenerator,
    topics: &[String],
    steps: &mut Vec<Value>,
) {
    for number in 0..2 + rng.below(5) {
        let topic = rng.pick(topics);
        let template = match rng.below(5) {
            0 => format!("kafka-console-consumer {{B}} --topic {topic} --partition 0 --timeout-ms 5000 --max-messages 500"),
            1 => "kafka-producer-perf-test {B} --topic {scratch} --num-records 100 --record-size 100 --throughput 20".to_owned(),
            2 => "kafka-topics {B} --create --topic {scratch} --partitions {few} --replication-factor {replicas}".to_owned(),
            3 => format!("kafka-topics {{B}} --alter --topic {topic} --partitions {{many}}"),
            _ => "kafka-consumer-groups {B} --describe --all-groups".to_owned(),
        };
        let change = *rng.pick(&[
            "--add --allow-principal",
            "--add --deny-principal",
            "--remove --force --allow-principal",
        ]);
        let (operation, topic) = (*rng.pick(&["Read", "Write", "All"]), *rng.pick(&[topic.as_str(), "'*'"]));
        let change =
            format!("kafka-acls {{B}} {change} User:{GUEST} --operation {operation} --topic {topic}");
        let by_guest =
            ToolRun::in_background(commands::line(generator, &template), format!("guest-{number}"));
        let by_admin = ToolRun::in_background(commands::line(generator, &change), format!("acls-{number}"));
        for run in [ToolRun { user: Some(GUEST), ..by_guest }, by_admin] {
            steps.insert(rng.below(steps.len() + 1), Action::Command(run).to_json());
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::explore::generate;

    #[test]
    fn a_share_of_the_seeds_has_acls_and_keeps_its_clients() {
        let documents = (1..=90).map(|seed| generate(seed).document);
        let secured: Vec<_> =
            documents.filter(|file| file["cluster"]["security"]["acls"].is_array()).collect();
        assert!((5..30).contains(&secured.len()), "{}", secured.len());
        for file in &secured {
            assert!(
                file["clients"].to_string().contains("\"user\"")
                    && file["steps"].to_string().contains("kafka-acls")
            );
        }
    }
}
