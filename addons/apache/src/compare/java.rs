//! Puts Kafka's Java client in the place of a scenario's producers and consumers.
//!
//! Each becomes a stand-in: a program that keeps the client's name, settings and place in the run. What such a program
//! cannot do is refused, and what it cannot show is left out on both sides of the comparison.
//!
//! A stand-in reports when it sends each message, and what its callbacks and polls return. A Java application cannot
//! tell a failed message from an indefinite one, so only their sum is compared.
//!
//! Stand-ins do not need `--allow-programs`, and do not allow a scenario's own programs.

use std::sync::Arc;

use account::{OutageKind, RunReport};
use programs::ProgramsAddon;
use scenario::condition::{ClientFigure, FieldCheck, FieldType, Figure, Named, Test};
use scenario::program::Program;
use scenario::{Checker, Client, ClientKind, Commit, Scenario, StartPosition, Subject, Verb};
use sim::runner::environment::capabilities::any_verb;

use super::OnRelease;
use super::outcomes::Outcomes;
use crate::release::JavaClient;

/// These need events from the inside of a client.
const CHECKERS_OF_CLIENTS: [Checker; 8] = [
    Checker::ConsistentRead,
    Checker::NonmonotonicSend,
    Checker::PollSkip,
    Checker::NonmonotonicPoll,
    Checker::IntPollSkip,
    Checker::IntNonmonotonicPoll,
    Checker::SingleOwnerPerGeneration,
    Checker::CommittedOffsetMonotonic,
];

/// The reason why a scenario cannot run with the Java client.
#[derive(Debug, thiserror::Error)]
pub enum JavaClientRefusal {
    #[error(
        "--java-client replaces producers and consumers, but the scenario has none\n  = help: leave the option out"
    )]
    NoClients,
    #[error(
        "--java-client does not support {0}\n  = help: remove that from the scenario, or leave the option out"
    )]
    Unsupported(String),
}

fn is_replaced(client: &Client) -> bool {
    matches!(client.kind.declared(), ClientKind::Producer { .. } | ClientKind::Consumer { .. })
}

/// Fails unless the Java client can do all that the scenario asks of its producers and consumers.
pub fn check_java_client(scenario: &Scenario) -> Result<(), JavaClientRefusal> {
    let unsupported = |part: String| Err(JavaClientRefusal::Unsupported(part));
    if !scenario.clients.iter().any(is_replaced) {
        return Err(JavaClientRefusal::NoClients);
    }
    if scenario.has_named_clusters() {
        return unsupported("the key \"clusters\"".to_owned());
    }
    if any_verb(&scenario.steps, &|verb| matches!(verb, Verb::Send(_))) {
        return unsupported("\"send\" steps".to_owned());
    }

    for client in &scenario.clients {
        if let Some(part) = unsupported_part(client) {
            return unsupported(format!("the {part} of the client {}", client.name));
        }
    }
    for condition in scenario.conditions() {
        if let Subject::Client(name) = &condition.subject
            && replaced_names(scenario).contains(name)
            && let Some(check) = condition.checks.iter().find(|check| !is_measurable(check))
        {
            return unsupported(format!("the condition on \"{}\" of the client {name}", check.field.key));
        }
        for (test, _) in condition.atoms() {
            if let Test::Violation(name) = test
                && needs_client(name)
            {
                return unsupported(format!("the condition on the checker {name}"));
            }
        }
    }
    Ok(())
}

fn unsupported_part(client: &Client) -> Option<&'static str> {
    match &client.kind {
        ClientKind::Transactional { .. } => Some("transactions"),
        ClientKind::Producer { .. } if client.config.contains_key("transactional.id") => Some("transactions"),
        ClientKind::Producer { template: Some(_), .. } => Some("templates, formats or schemas"),
        ClientKind::Consumer { .. } if !client.poison.is_empty() => Some("\"poison\""),
        // Its inputs must be the messages of a simulated producer.
        ClientKind::Program(program) if program.delivery.is_some() => Some("\"delivery\""),
        _ => None,
    }
}

/// The application sees neither the errors that the client retries, nor whether a failed message may be in the log.
fn is_measurable(check: &FieldCheck) -> bool {
    !matches!(
        check.field.value,
        FieldType::Number(Figure::Client(ClientFigure::Failed | ClientFigure::Indefinite))
            | FieldType::Name(Named::LastError)
    )
}

fn needs_client(checker: &str) -> bool {
    CHECKERS_OF_CLIENTS.iter().any(|it| it.name() == checker)
}

/// Returns the names of the producers and consumers, and those of their instances.
fn replaced_names(scenario: &Scenario) -> Vec<String> {
    let clients = scenario.clients.iter().filter(|client| is_replaced(client));
    clients.flat_map(|client| client.processes().into_iter().chain([client.name.clone()])).collect()
}

/// Returns a scenario that has passed [`check_java_client`], with stand-ins for its producers and consumers.
pub fn with_java_client(on_release: OnRelease, java: &JavaClient) -> OnRelease {
    let OnRelease { ref scenario, mut addons } = on_release;
    // The permission that the stand-ins get must not extend to the programs of the file.
    assert!(addons.check_allowed(scenario).is_ok(), "the scenario has already run on the core");

    addons.host.get_or_insert_with(|| java.host.clone());
    addons.clients.get_or_insert_with(|| Arc::new(ProgramsAddon::default()));

    let mut changed = scenario.clone();
    for client in changed.clients.iter_mut().filter(|client| is_replaced(client)) {
        client.kind = ClientKind::Program(Box::new(Program {
            command: command(scenario, client, java),
            dir: Some(java.host.working_dir.display().to_string()),
            stands_in_for: Some(client.kind.clone()),
            ..Program::default()
        }));
    }

    changed.finally.violations.has.retain(|violation| !needs_client(&violation.name));
    OnRelease { scenario: changed, addons }
}

fn command(scenario: &Scenario, client: &Client, java: &JavaClient) -> Vec<String> {
    let mut properties = vec![("name", client.name.clone()), ("instances", client.instances.to_string())];
    let kind = match &client.kind {
        ClientKind::Producer { topic, rate, count, keys, size, partition, template: None } => {
            properties.extend([
                ("topic", topic.clone()),
                ("rate", rate.to_string()),
                ("keys", keys.to_string()),
                ("size", size.to_string()),
            ]);
            properties.extend(count.map(|count| ("count", count.to_string())));
            properties.extend(partition.map(|partition| ("partition", partition.to_string())));
            "producer"
        }
        ClientKind::Consumer { topics, group, partitions, from, processing, commit } => {
            let partitions =
                Vec::from_iter(partitions.iter().map(|(topic, index)| format!("{topic}-{index}")));
            properties.extend([
                ("topics", topics.join(",")),
                ("partitions", partitions.join(",")),
                ("from", start_position(from)),
                ("processing_nanos", processing.0.to_string()),
                ("commit", commit_mode(*commit).to_owned()),
            ]);
            properties.extend(group.clone().map(|group| ("group", group)));
            "consumer"
        }
        _ => unreachable!("other clients are refused, or are not replaced"),
    };

    let mut command = java.command(&properties);
    command.push(kind.to_owned());
    command.extend(client.config.iter().map(|(name, value)| match name.as_str() {
        "bootstrap.servers" => format!("{name}={}", scenario.expand_bootstrap(value)),
        _ => format!("{name}={value}"),
    }));
    command.extend(client.rack.iter().map(|rack| format!("client.rack={rack}")));
    command
}

fn start_position(from: &StartPosition) -> String {
    match from {
        StartPosition::Reset => String::new(),
        StartPosition::Beginning => "beginning".to_owned(),
        StartPosition::End => "end".to_owned(),
        StartPosition::Offsets(offsets) => {
            let each = offsets.iter().map(|((topic, index), offset)| format!("{topic}-{index}={offset}"));
            Vec::from_iter(each).join(",")
        }
    }
}

fn commit_mode(commit: Commit) -> &'static str {
    match commit {
        Commit::Auto => "auto",
        Commit::Before => "before",
        Commit::After => "after",
        Commit::None => "none",
    }
}

pub fn has_java_client(scenario: &Scenario) -> bool {
    scenario.clients.iter().any(|client| client.kind.is_stand_in())
}

impl Outcomes {
    /// Reduces the report of either side to what both Highwater's client and the Java client show.
    pub fn leave_out_client_internals(&mut self, report: &mut RunReport, scenario: &Scenario) {
        self.leave_out(
            "with the Java client: a producer's errors, and whether a failed message is indefinite",
        );
        self.leave_out("with the Java client: outages of the kinds reset, uncommitted and crashed");
        self.leave_out("with the Java client: the checkers of polls, of the order of sends, and of groups");

        let names = replaced_names(scenario);
        for (_, client) in report.clients.iter_mut().filter(|(name, it)| names.contains(name) && it.sent > 0)
        {
            client.failed += std::mem::take(&mut client.indefinite);
            client.last_error = None;
        }
        report.programs.retain(|name, _| !names.contains(name));
        report.violations.retain(|violation| !needs_client(&violation.name));
        report.outages.retain(|outage| {
            matches!(outage.kind, OutageKind::Stalled | OutageKind::Behind | OutageKind::Refused)
        });
        // These count only the messages that are known not to be indefinite.
        report.outages.iter_mut().for_each(|outage| outage.failed_by_error.clear());
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::{Value, json};

    use super::*;

    fn scenario(client: &Value, step: &Value) -> Scenario {
        let document = json!({
            "cluster": { "brokers": 1 },
            "topics": [{ "name": "t" }, { "name": "u" }],
            "clients": { "shop": { "producer": { "topic": "t", "count": 0 } }, "other": client },
            "steps": [step],
        });
        let file = scenario::parse(Path::new("test.json"), document.to_string());
        file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn what_the_java_client_cannot_do_is_refused_by_name() {
        let wait = json!({ "wait": "1s" });
        let producer = json!({ "producer": { "topic": "t", "instances": 2 } });
        let cases = [
            (json!({ "producer": { "topic": "t", "value": "{number}" } }), wait.clone(), "templates"),
            (json!({ "transactional": { "from": "t", "to": "u", "group": "g" } }), wait, "transactions"),
            (producer.clone(), json!({ "send": "A" }), "\"send\" steps"),
            (
                producer,
                json!({ "expect": { "client": "other.2", "failed": 0 } }),
                "\"failed\" of the client other.2",
            ),
        ];
        for (client, step, expected) in cases {
            let refusal = check_java_client(&scenario(&client, &step)).unwrap_err().to_string();
            assert!(refusal.contains(expected), "{refusal}");
        }
    }

    #[test]
    fn a_stand_in_gets_the_keys_and_settings_of_its_client() {
        let consumer = json!({ "consumer": {
            "partitions": ["t-0"], "from": { "t-0": 5 }, "group": "g", "commit": "after", "processing": "2ms",
            "config": { "max.poll.records": 7 },
        } });
        let original = scenario(&consumer, &json!({ "wait": "1s" }));
        check_java_client(&original).unwrap();

        let host = Arc::new(programs::host(Path::new("highwater"), Path::new(".")));
        let on_release = OnRelease { scenario: original.clone(), addons: Default::default() };
        let changed =
            with_java_client(on_release, &JavaClient { jvm: vec!["java".to_owned()], host }).scenario;
        assert_eq!(
            Vec::from_iter(changed.programs().map(|(_, program)| program.command.join(" "))),
            [
                "java -Dname=shop -Dinstances=1 -Dtopic=t -Drate=10 -Dkeys=0 -Dsize=100 -Dcount=0 ScenarioClient producer",
                "java -Dname=other -Dinstances=1 -Dtopics= -Dpartitions=t-0 -Dfrom=t-0=5 -Dprocessing_nanos=2000000 \
                 -Dcommit=after -Dgroup=g ScenarioClient consumer max.poll.records=7",
            ]
        );
        assert_eq!(*changed.clients[1].kind.declared(), original.clients[1].kind);
    }
}
