//! Warns of the subjects of a lesson that the picture cannot show.
//!
//! The matches here are exhaustive, so whoever adds a verb, a kind of client or a measurement must say whether it is
//! drawn. A subject that is not drawn can often be shown with one of Kafka's tools. A lesson that does so gets no warning.

use scenario::condition::{Figure, NodeList, Test};
use scenario::{ClientKind, Command, Condition, Scenario, ScenarioFile, Step, Verb};
use serde_json::Value;

use super::Warning;

/// Something that the picture does not show.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Undrawn {
    what: &'static str,
    /// The tool whose output shows it.
    tool: Option<&'static str>,
}

const fn shown_by(tool: &'static str, what: &'static str) -> Undrawn {
    Undrawn { what, tool: Some(tool) }
}

const fn without_tool(what: &'static str) -> Undrawn {
    Undrawn { what, tool: None }
}

const ACLS: Undrawn = shown_by("kafka-acls", "users and ACLs");
const QUOTAS: Undrawn = shown_by("kafka-configs", "quotas");
const SEGMENTS: Undrawn = shown_by("kafka-dump-log", "segments and batches");
const LOG_DIRS: Undrawn = shown_by("kafka-log-dirs", "log directories");
const METADATA_LOG: Undrawn = shown_by("kafka-metadata-quorum", "the controllers' log");

/// Returns a warning for the first place of each such subject in one run of a lesson.
pub fn warnings(chapter: &ScenarioFile, scenario: &Scenario) -> Vec<Warning> {
    let mut found: Vec<(Option<usize>, Undrawn)> = Vec::new();
    in_steps(&scenario.steps, &mut found);
    for invariant in &scenario.invariants {
        found.extend(in_condition(&invariant.condition).map(|subject| (Some(invariant.line), subject)));
    }
    in_cluster(chapter, scenario, &mut found);

    let shown = shown_commands(chapter, scenario);
    let mut warned = Vec::new();
    let mut warnings = Vec::new();
    for (line, subject) in found {
        if warned.contains(&subject) || subject.tool.is_some_and(|tool| shown.contains(tool)) {
            continue;
        }
        let help = match subject.tool {
            Some(tool) => format!(
                "run {tool} in a \"command\" step before a step with \"metric\", or in a prompt of \"type\""
            ),
            None => "students see only the effects, so describe the cause in a step's \"note\"".to_owned(),
        };
        warnings.push(Warning::new(line, format!("the picture does not show {}", subject.what), help));
        warned.push(subject);
    }
    warnings
}

/// Returns the commands whose output a student sees, one on each line.
fn shown_commands(chapter: &ScenarioFile, scenario: &Scenario) -> String {
    let runs = [scenario.variant.as_deref()].into_iter().chain(chapter.answers().map(Some));
    let documents: Vec<Value> = runs.filter_map(|variant| chapter.document(variant, &[]).ok()).collect();

    let mut commands: Vec<&str> = Vec::new();
    for steps in documents.iter().filter_map(|document| document["steps"].as_array()) {
        let last_chart = steps.iter().rposition(|step| step.get("metric").is_some()).unwrap_or(0);
        commands.extend(steps[..last_chart].iter().filter_map(|step| step["command"].as_str()));
    }

    let prompts = chapter.chapter().typing.iter().flat_map(|tab| &tab.prompts);
    commands.extend(prompts.map(|prompt| prompt.typed.as_str()));
    commands.join("\n")
}

fn in_cluster(chapter: &ScenarioFile, scenario: &Scenario, found: &mut Vec<(Option<usize>, Undrawn)>) {
    let line_of = |section: &str, key: Option<&str>| {
        let section = chapter.field(section)?;
        let place = key.and_then(|key| section.field(key)).unwrap_or(section);
        Some(scenario::fragment::Place::in_text(&chapter.text, place.span.start).line)
    };

    if scenario.clusters().any(|cluster| cluster.security.is_some()) {
        found.push((line_of("cluster", Some("security")), ACLS));
    }
    if scenario.schemas != Default::default() {
        found.push((line_of("clients", None), without_tool("the schemas of messages")));
    }
    for topic in &scenario.topics {
        let subjects = topic.config.keys().filter_map(|name| in_setting(name));
        found.extend(subjects.map(|subject| (line_of("topics", None), subject)));
    }
    for client in &scenario.clients {
        let subjects =
            client.config.keys().filter_map(|name| in_setting(name)).chain(in_client(&client.kind));
        found.extend(subjects.map(|subject| (line_of("clients", Some(client.name.as_str())), subject)));
    }
}

fn in_client(kind: &ClientKind) -> Option<Undrawn> {
    match kind {
        ClientKind::Hostile { .. } => Some(without_tool("the requests of a hostile client")),
        ClientKind::Program(_) => Some(without_tool("what a program does")),
        ClientKind::Admin { .. } => Some(without_tool("the commands of an admin client")),
        ClientKind::Producer { .. }
        | ClientKind::Consumer { .. }
        | ClientKind::Transactional { .. }
        | ClientKind::Mirror(_) => None,
    }
}

/// Most settings change what happens to messages or replicas, which is drawn. These change only bytes and times.
fn in_setting(name: &str) -> Option<Undrawn> {
    match name {
        "compression.type" => Some(shown_by("kafka-dump-log", "compression")),
        "message.timestamp.type" => Some(shown_by("kafka-console-consumer", "timestamps")),
        "producer_byte_rate" | "consumer_byte_rate" | "request_percentage" | "controller_mutation_rate" => {
            Some(QUOTAS)
        }
        _ => None,
    }
}

fn in_steps(steps: &[Step], found: &mut Vec<(Option<usize>, Undrawn)>) {
    for step in steps {
        let subject = match &step.verb {
            Verb::Repeat(repeat) => {
                in_steps(&repeat.steps, found);
                None
            }
            Verb::Expect(expect) => in_condition(&expect.condition),
            Verb::Command(command) => in_command(command),
            Verb::Names(_) => Some(without_tool("a failure of DNS")),
            Verb::Reset(_) => Some(without_tool("connections that are reset")),
            Verb::Snapshot(_) => Some(without_tool("the backup of a disk")),
            Verb::Start(_) if step.address.is_some() => {
                Some(shown_by("kafka-broker-api-versions", "the addresses of nodes"))
            }
            Verb::Wait(_)
            | Verb::Show(_)
            | Verb::Type(_)
            | Verb::Send(_)
            | Verb::Kill(_)
            | Verb::Stop(..)
            | Verb::PowerOff(..)
            | Verb::Pause(_)
            | Verb::Resume(_)
            | Verb::Start(_)
            | Verb::Roll(_)
            | Verb::Wipe(_)
            | Verb::Restore(_)
            | Verb::Cut(_)
            | Verb::Heal(_)
            | Verb::Link(_)
            | Verb::Intercept(_)
            | Verb::Release(_)
            | Verb::RemoveMember(_)
            | Verb::Disk(_)
            | Verb::Clock(_)
            | Verb::Chaos(_) => None,
        };
        found.extend(subject.map(|subject| (Some(step.line), subject)));
    }
}

fn in_command(command: &Command) -> Option<Undrawn> {
    match command.words.first()?.as_str() {
        "kafka-acls" => Some(ACLS),
        "kafka-dump-log" => Some(SEGMENTS),
        "kafka-log-dirs" => Some(LOG_DIRS),
        "kafka-features" => Some(shown_by("kafka-features", "the versions of features")),
        _ => command.words.iter().flat_map(|word| word.split([',', '='])).find_map(in_setting),
    }
}

fn in_condition(condition: &Condition) -> Option<Undrawn> {
    condition.atoms().into_iter().find_map(|(test, _)| match test {
        Test::Number(figure, _) => in_figure(figure),
        Test::Event(event, _) => in_event(event.name),
        Test::Nodes(NodeList::Elr, ..) => Some(shown_by("kafka-topics", "the eligible leader replicas")),
        Test::Nodes(NodeList::Isr | NodeList::Replicas | NodeList::Voters, ..)
        | Test::Leader(..)
        | Test::Name(..)
        | Test::SameLog
        | Test::Reacts(_)
        | Test::Printed(_)
        | Test::Assigned(_)
        | Test::Violation(_) => None,
        Test::OtherLeader(..) | Test::Not(_) | Test::All(_) | Test::Any(_) => {
            unreachable!("an atom has no parts")
        }
    })
}

fn in_figure(figure: &Figure) -> Option<Undrawn> {
    match figure {
        Figure::Latency(..) => Some(shown_by("kafka-producer-perf-test", "latency")),
        Figure::Rate(..) => Some(shown_by("kafka-producer-perf-test", "messages per second")),
        Figure::QuorumEpoch | Figure::QuorumLag => Some(METADATA_LOG),
        Figure::Partition(_)
        | Figure::Client(_)
        | Figure::LongestOutage
        | Figure::Group(_)
        | Figure::CommittedOffset(_)
        | Figure::InterceptHits
        | Figure::Mirror(_) => None,
    }
}

fn in_event(name: &str) -> Option<Undrawn> {
    match name {
        "AuthorizationDenied" => Some(ACLS),
        "ClientThrottled" => Some(QUOTAS),
        "LogMoveStarted" | "LogMoved" => Some(LOG_DIRS),
        "MetadataTruncated" | "SnapshotWritten" | "SnapshotLoaded" => Some(METADATA_LOG),
        "ProducerExpired" => Some(shown_by("kafka-transactions", "the ids of producers")),
        _ => None,
    }
}
