//! Fixes what a scenario leaves to chance, and what Apache Kafka would choose differently than the core.

use std::collections::BTreeSet;

use account::{ScheduledStep, StepReport};
use history::film::Film;
use history::film::format::Kind;
use scenario::fault::{Action, GeneratedStep, Until};
use scenario::{Duration, LoadError, Scenario, ScenarioFile};
use serde_json::{Value, json};
use sim::runner::steps::chaos::{self, ScheduleError};
use sim::runner::{self, RunError, Setup};

/// Kafka gives up a controlled shutdown after five minutes.
const LONGEST_SHUTDOWN: Duration = Duration(6 * 60 * 1_000_000_000);

#[derive(Debug, thiserror::Error)]
pub enum FixError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("error: {0}")]
    Run(#[from] RunError),
    #[error("error: the faults of chaos cannot be converted to steps: {0}")]
    Schedule(#[from] ScheduleError),
}

/// Returns a file without variants, with the choices of one run of the core: the values of `swarm`, the lengths of
/// waits, the faults of `chaos`, and the replicas of the declared topics.
pub fn fix(
    file: &ScenarioFile,
    variant: Option<&str>,
    overrides: &[String],
    setup: &Setup,
) -> Result<ScenarioFile, FixError> {
    // The run is of this document, because a variant's steps have other indexes in the file.
    let document = file.document(variant, overrides)?;
    let mut setup = setup.clone().filmed().ignoring_failed_expectations();
    setup.limits.faults = Some(crate::nodes::SUPPORT);
    let with_document =
        |document: &Value| with_document(file, document).map(|it| setup.addons.with_secrets(it));
    let outcome = runner::run(&with_document(&document)?.variant(None)?, &setup)?;

    let mut document = chaos::with_drawn_options(&document, &outcome.report);
    if let Some(steps) = document.get_mut("steps") {
        fix_waits(steps, &mut durations(&outcome.report.steps));
    }
    let drawn = with_document(&document)?.variant(None)?;
    let mut document = chaos::fixed(&document, &awaiting_stops(&outcome.report.schedule, &drawn))?;

    let film = outcome.film.expect("the run was filmed");
    if let Some(topics) = document.get_mut("topics") {
        assign_replicas(topics, None, &film);
    }
    for (name, cluster) in document.get_mut("clusters").and_then(Value::as_object_mut).into_iter().flatten() {
        if let Some(topics) = cluster.get_mut("topics") {
            assign_replicas(topics, Some(name), &film);
        }
    }
    Ok(with_document(&document)?)
}

fn with_document(file: &ScenarioFile, document: &Value) -> Result<ScenarioFile, LoadError> {
    let text = serde_json::to_string_pretty(document).expect("a JSON value always serializes");
    scenario::parse_generated(&file.path, text + "\n")
}

/// Returns the nanoseconds that each step took, or `None` if it has failed or was not reached.
fn durations(steps: &[StepReport]) -> impl Iterator<Item = Option<u64>> {
    let starts = std::iter::once(0.0).chain(steps.iter().map(|step| step.at_seconds));
    steps.iter().zip(starts).map(|(step, start)| {
        (step.held == Some(true)).then(|| ((step.at_seconds - start) * 1e9).round() as u64)
    })
}

/// Replaces the range of each `wait` by the time that it took. In a `repeat`, the first round decides.
fn fix_waits(steps: &mut Value, durations: &mut impl Iterator<Item = Option<u64>>) {
    for step in steps.as_array_mut().into_iter().flatten() {
        if let Some(repeat) = step.get_mut("repeat") {
            let targets = repeat["each"].as_array().map(|each| each.len() as u64);
            for _ in 0..targets.or(repeat["times"].as_u64()).unwrap_or(0) {
                fix_waits(&mut repeat["steps"], durations);
            }
        } else if let Some(nanos) = durations.next().flatten()
            && step["wait"].as_str().is_some_and(|wait| wait.contains(".."))
        {
            step["wait"] = json!(format!("{nanos}ns"));
        }
    }
}

/// Chaos starts a node only if it has seen the node's shutdown end. In another run that may take a moment longer, and
/// the start would fail. So this adds a step that waits for the end.
fn awaiting_stops(schedule: &[ScheduledStep], scenario: &Scenario) -> Vec<ScheduledStep> {
    let mut stopping = BTreeSet::new();
    let mut steps = Vec::new();
    for scheduled in schedule {
        let is_node = |name: &&str| scenario.all_nodes().any(|node| node.name == *name);
        let node_of = |verb: &str| scheduled.step[verb].as_str().filter(is_node);

        stopping.extend(node_of("stop"));
        if let Some(node) = node_of("kill") {
            stopping.remove(node);
        }
        if let Some(node) = node_of("start")
            && stopping.remove(node)
        {
            let step =
                GeneratedStep::from(Action::ExpectWithin(Until::NotStopping(node.into()), LONGEST_SHUTDOWN))
                    .to_json();
            steps.push(ScheduledStep { step, ..*scheduled });
        }
        steps.push(scheduled.clone());
    }
    steps
}

fn assign_replicas(topics: &mut Value, cluster: Option<&str>, film: &Film) {
    let first_replicas = |topic: &str, number: i32| {
        // Steps can add partitions.
        let mut facts = film.facts.iter().take_while(|fact| fact.at <= film.origin);
        facts.find_map(|fact| {
            let Kind::Partition { partition, replicas, .. } = &fact.kind else { return None };
            let (at, its_cluster) = (&film.partitions[*partition], film.partition_clusters[*partition]);
            let is_it = *at.topic == *topic && at.partition == number;
            (is_it && film.clusters.get(its_cluster.index()).map(String::as_str) == cluster)
                .then_some(replicas)
        })
    };
    for topic in topics.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        let Some(name) =
            topic.get("name").and_then(Value::as_str).filter(|_| !topic.contains_key("assignment"))
        else {
            continue;
        };
        let assignment: Vec<_> = (0..).map_while(|number| first_replicas(name, number)).collect();
        if !assignment.is_empty() {
            topic.shift_remove("partitions");
            topic.shift_remove("replication_factor");
            topic.insert("assignment".to_owned(), json!(assignment));
        }
    }
}
