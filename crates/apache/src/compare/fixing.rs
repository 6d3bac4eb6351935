//! Fixes what a scenario leaves to chance, and what Apache Kafka would choose differently than the core.

use history::film::Film;
use history::film::format::Kind;
use scenario::{LoadError, ScenarioFile};
use serde_json::{Value, json};
use sim::runner::steps::chaos::{self, ScheduleError};
use sim::runner::{self, RunError, RunOptions};

#[derive(Debug, thiserror::Error)]
pub enum FixError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("error: {0}")]
    Run(#[from] RunError),
    #[error("error: the faults of chaos cannot be converted to steps: {0}")]
    Schedule(#[from] ScheduleError),
}

/// A scenario in which nothing is left to chance that Kafka would choose differently.
pub struct Fixed {
    pub file: ScenarioFile,
    /// True if a step had `covered`.
    pub was_covered: bool,
}

/// Returns a file without variants, with the choices of one run of the core: the values of `swarm`, the faults of
/// `chaos`, and the replicas of the declared topics. `covered` is removed, since Kafka does not show what it needs.
pub fn fix(
    file: &ScenarioFile,
    variant: Option<&str>,
    overrides: &[String],
    options: &RunOptions,
) -> Result<Fixed, FixError> {
    let options = RunOptions { film: true, ignore_failed_expectations: true, ..options.clone() };
    let outcome = runner::run(&file.with_overrides(variant, overrides)?, &options)?;
    let document = chaos::with_drawn_options(&file.document(variant, overrides)?, &outcome.report);
    let mut document = chaos::fixed(&document, &outcome.report.schedule)?;
    let was_covered = remove_covered(&mut document["steps"]);
    let film = outcome.film.expect("the run was filmed");
    if let Some(topics) = document.get_mut("topics") {
        assign_replicas(topics, None, &film);
    }
    for (name, cluster) in document.get_mut("clusters").and_then(Value::as_object_mut).into_iter().flatten() {
        if let Some(topics) = cluster.get_mut("topics") {
            assign_replicas(topics, Some(name), &film);
        }
    }
    let text = serde_json::to_string_pretty(&document).expect("a JSON value always serializes");
    let mut fixed = scenario::parse_generated(&file.path, text + "\n")?;
    fixed.program_host.clone_from(&file.program_host);
    Ok(Fixed { file: fixed, was_covered })
}

/// Returns whether there was any.
fn remove_covered(steps: &mut Value) -> bool {
    let mut found = false;
    for step in steps.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        found |= step.shift_remove("covered").is_some();
        if let Some(repeated) = step.get_mut("repeat").and_then(|repeat| repeat.get_mut("steps")) {
            found |= remove_covered(repeated);
        }
    }
    found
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
