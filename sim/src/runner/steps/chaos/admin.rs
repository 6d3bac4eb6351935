//! Operator actions during chaos: commands that run in the background on the lab host. Their output is not
//! checked, because a degraded cluster may reject them.

use scenario::fault::{Action, ToolRun};
use serde_json::json;
use wire::sans_io::Nanos;
use world::rng::SimRng;

use super::draw::{Candidate, Draw, Recovery};
use super::keep::{FaultImpact, latest_raft, newest_image};
use super::keys;
use crate::build::bootstrap;

/// The topic that chaos creates, grows and deletes. It never does this to the clients' topics.
pub(crate) const SCRATCH: &str = "chaos-scratch";

const PREFERRED: &str = "kafka-leader-election --election-type preferred --all-topic-partitions";

/// Returns the operator actions that are possible at this moment.
pub fn candidates(draw: &Draw<'_>, rng: &mut SimRng) -> Vec<Candidate> {
    let (action, number) = (rng.below(9), rng.below(1 << 32));
    let brokers: Vec<String> =
        draw.runner.scenario.cluster.nodes.iter().filter(|n| n.broker).map(|n| n.name.clone()).collect();
    match action {
        0 => vec![rolling(draw.plan.order(draw.slot, &brokers))],
        1 | 2 => reassignments(draw, number),
        3 => vec![command(draw, &settings(draw, number))],
        4 => vec![command(draw, PREFERRED)],
        _ => vec![command(draw, &scratch(draw, action, number))],
    }
}

fn rolling(brokers: Vec<String>) -> Candidate {
    Candidate { keys: vec![keys::ROLLING.to_owned()], rolling: brokers, ..Candidate::default() }
}

/// Returns a run of a command in the background.
fn in_background(draw: &Draw<'_>, command_line: &str, suffix: &str) -> ToolRun {
    let servers: Vec<String> = bootstrap(&draw.runner.scenario).iter().map(ToString::to_string).collect();
    let (tool, rest) = command_line.split_once(' ').expect("the command line has a tool name and options");
    let line = format!("{tool} --bootstrap-server {} {rest}", servers.join(","));
    let name = format!("chaos-{}-{}{suffix}", draw.runner.chaos_count, draw.slot.number);
    ToolRun::in_background(line, name)
}

fn command(draw: &Draw<'_>, command_line: &str) -> Candidate {
    Candidate::once(Action::Command(in_background(draw, command_line, "")))
}

/// Removes a voter from a dynamic quorum and adds it back later. In between it counts as down, which protects
/// the other voters from faults.
pub fn voters(draw: &Draw<'_>, duration: Nanos) -> Vec<Candidate> {
    let Some(raft) = latest_raft(draw.runner, draw.world).filter(|raft| raft.is_dynamic) else {
        return Vec::new();
    };
    let nodes = draw.runner.scenario.cluster.nodes.iter();
    let voters = nodes.filter(|n| raft.voters.node(n.id).is_some());
    let names: Vec<String> = voters.map(|n| n.name.clone()).filter(|name| draw.is_running(name)).collect();
    if raft.voters.len() < 3 {
        return Vec::new();
    }
    let candidate = |name: String| {
        let remove = format!(
            "kafka-metadata-quorum remove-controller --controller-id {{{name}.id}} --controller-directory-id {{{name}.directory}}"
        );
        let add = format!("kafka-metadata-quorum --command-config {name}:server.properties add-controller");
        Candidate {
            inject: vec![Action::Command(in_background(draw, &remove, "")).into()],
            recovery: Recovery {
                steps: vec![Action::Command(in_background(draw, &add, "-back"))],
                ..Recovery::default()
            },
            impact: FaultImpact {
                down: draw.id(&name).into_iter().collect(),
                duration: duration.0,
                ..FaultImpact::default()
            },
            duration,
            keys: vec![keys::process(&name), keys::VOTERS.to_owned()],
            ..Candidate::default()
        }
    };
    draw.plan.order(draw.slot, &names).into_iter().map(candidate).collect()
}

/// Runs an unclean election, which may choose replicas that lack committed records.
pub fn unclean_election(draw: &Draw<'_>) -> Candidate {
    command(draw, "kafka-leader-election --election-type unclean --all-topic-partitions")
}

/// Reorders or moves the replicas of a partition of a client's topic. Only fully replicated partitions
/// without an ongoing reassignment qualify, because abandoning a reassignment halfway could leave too few
/// replicas in sync.
fn reassignments(draw: &Draw<'_>, number: u64) -> Vec<Candidate> {
    let Some(image) = newest_image(draw.runner, draw.world) else { return Vec::new() };
    let brokers = draw.runner.scenario.cluster.brokers();
    let mut names: Vec<String> = Vec::new();
    for topic in &draw.runner.scenario.topics {
        names.extend((0..topic.partitions).map(|p| format!("{}-{p}", topic.name)));
    }
    let mut all = Vec::new();
    for name in draw.plan.order(draw.slot, &names) {
        let (topic, partition) =
            name.rsplit_once('-').expect("the name was formatted as topic-partition above");
        let partition_index: i32 =
            partition.parse().expect("the name was formatted as topic-partition above");
        let Some(state) = image.topics.topic_named(topic).and_then(|t| t.partitions.get(&partition_index))
        else {
            continue;
        };
        let fully_replicated = state.isr.len() == state.replicas.len() && !state.is_reassigning();
        if !fully_replicated {
            continue;
        }
        let first = number as usize % brokers.len();
        let mut target: Vec<i32> = (0..brokers.len()).map(|i| brokers[(first + i) % brokers.len()]).collect();
        target.truncate(state.replicas.len());
        if target[..] == state.replicas[..] {
            target.rotate_left(1);
        }
        let plan = json!({ "version": 1, "partitions": [
            { "topic": topic, "partition": partition_index, "replicas": target }] });
        let command_line = "kafka-reassign-partitions --reassignment-json-file move.json --execute";
        let run = ToolRun { file: Some(("move.json", plan)), ..in_background(draw, command_line, "") };
        all.push(Candidate::once(Action::Command(run)));
    }
    all
}

/// Changes a topic setting that affects storage but none of the topic's guarantees.
fn settings(draw: &Draw<'_>, number: u64) -> String {
    let settings = [
        "segment.bytes=1048576",
        "segment.ms=5000",
        "index.interval.bytes=256",
        "flush.messages=1",
        "flush.messages=1000",
        "max.message.bytes=2000000",
        "retention.ms=86400000",
    ];
    let topics = draw.runner.scenario.topics.iter().map(|t| t.name.as_str()).chain([SCRATCH]);
    let topics: Vec<&str> = topics.collect();
    let topic = topics[number as usize % topics.len()];
    let setting = settings[(number >> 8) as usize % settings.len()];
    let change = if number >> 16 & 3 == 0 {
        format!("--delete-config {}", setting.split('=').next().unwrap_or(setting))
    } else {
        format!("--add-config {setting}")
    };
    format!("kafka-configs --alter --entity-type topics --entity-name {topic} {change}")
}

/// Creates, grows or deletes the scratch topic, so that over time it is also recreated under the same name.
fn scratch(draw: &Draw<'_>, action: u64, number: u64) -> String {
    let factor = draw.runner.scenario.cluster.brokers().len().min(3);
    let (few, more) = (1 + number % 3, 4 + number % 5);
    match action {
        5 | 6 => format!(
            "kafka-topics --create --if-not-exists --topic {SCRATCH} --partitions {few} --replication-factor {factor}"
        ),
        7 => format!("kafka-topics --alter --if-exists --topic {SCRATCH} --partitions {more}"),
        _ => format!("kafka-topics --delete --if-exists --topic {SCRATCH}"),
    }
}
