//! Adds faults and clients to a scenario that cannot affect its records: they come before the first message, or they hit
//! two extra brokers and a topic of their own. None of them may exempt what a mutant does.

mod draw;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use draw::Draw;
use scenario::Scenario;
use scenario::mutants::catalogue::Entry;
use search::hunt;
use serde_json::{Value, json};
use sim::runner::ScenarioRunner;
use sim::runner::script::Script;
use sim::runner::steps::chaos;
use sim::runner::{self, Setup};
use world::World;

/// The topic on the extra brokers. Its losses are real, and allowed.
pub const SIDE_TOPIC: &str = "side";

/// The run that proves a mutant, with its faults and its replica assignment made explicit. The extra brokers
/// therefore get no replicas, and a draw changes little except the timing.
pub struct ProvingRun {
    pub seed: u64,
    path: PathBuf,
    document: Value,
}

/// The replicas of all topics at the end of a run.
#[derive(Default)]
struct Assignment(BTreeMap<String, Vec<Vec<i32>>>);

impl Script for Assignment {
    fn after_run(&mut self, runner: &ScenarioRunner, _: &World) {
        for ((topic, _), state) in runner.observer.cluster.partitions.iter() {
            self.0.entry(topic.clone()).or_default().push(state.replicas.clone());
        }
    }
}

impl ProvingRun {
    pub fn of(entry: &Entry, seed: u64) -> ProvingRun {
        let (path, options) = (hunt::path(entry.run.0), Setup::of_seed(seed));
        let mut document: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        match document.get_mut("clusters").and_then(Value::as_object_mut) {
            Some(clusters) => clusters.values_mut().for_each(|each| each["mutants"] = json!([entry.mutant])),
            None => document["cluster"]["mutants"] = json!([entry.mutant]),
        }
        let mut run = ProvingRun { seed, path, document };
        if run.document["steps"].as_array().unwrap().iter().any(|step| step.get("chaos").is_some()) {
            let report = runner::run(&run.scenario(&run.document), &options).unwrap().report;
            run.document =
                chaos::fixed(&chaos::with_drawn_options(&run.document, &report), &report.schedule).unwrap();
        }
        if run.document.get("clusters").is_none() {
            run.document["topics"] = run.assigned_topics();
        }
        run
    }

    /// Returns all topics, also the internal ones, with the replicas that they get in this run.
    fn assigned_topics(&self) -> Value {
        let mut start = self.document.clone();
        start["steps"] = json!([{ "wait": "1s" }]);
        let script = Arc::new(Mutex::new(Assignment::default()));
        let options = Setup { script: Some(script.clone()), ..Setup::of_seed(self.seed) };
        runner::run(&self.scenario(&start), &options).unwrap();
        let assignment = std::mem::take(&mut *script.lock().unwrap());
        let declared = self.document["topics"].as_array().cloned().unwrap_or_default();
        let topic = |(name, replicas): (String, Vec<Vec<i32>>)| {
            let internal = json!({ "config": { "cleanup.policy": "compact", "min.insync.replicas": 2 } });
            let known = declared.iter().find(|topic| topic["name"] == name).unwrap_or(&internal);
            json!({ "name": name, "assignment": replicas, "config": known.get("config").unwrap_or(&json!({})) })
        };
        assignment.0.into_iter().map(topic).collect()
    }

    pub fn scenario(&self, document: &Value) -> Scenario {
        let file = scenario::parse(&self.path, document.to_string());
        file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns the scenario with unrelated faults and clients drawn from `seed`.
    pub fn with_unrelated(&self, seed: u64) -> Value {
        let mut draw = Draw::new(seed, self.document.clone());
        let own = self.document["steps"].as_array().unwrap().clone();
        let steps = match self.document.get("clusters").and_then(Value::as_object) {
            Some(clusters) => steps_of_mirrored_clusters(&mut draw, clusters.keys().cloned().collect(), own),
            None => steps_of_one_cluster(&mut draw, own),
        };
        draw.document["steps"] = steps.into();
        draw.document["limit"] = "30m".into();
        draw.document
    }
}

fn steps_of_one_cluster(draw: &mut Draw, mut own: Vec<Value>) -> Vec<Value> {
    let starts = draw.delay_clients();
    let mut steps = draw.faults_of_empty_logs();
    steps.extend(draw.other_writers());
    steps.extend(starts);
    draw.add_extra_brokers();
    // These faults take no time, so the scenario's own steps keep theirs.
    let position = draw.below(own.len() as u64 / 4 + 1) as usize;
    own.splice(position..position, draw.faults_of_the_extra_brokers());
    steps.extend(own);
    if draw.document["cluster"].get("security").is_some() {
        for name in ["side-writer", "weak-writer"] {
            if let Some(client) = draw.document["clients"].get_mut(name) {
                client["producer"]["user"] = "admin".into();
            }
        }
    }
    steps
}

/// A mirror creates its topics on whichever brokers run. The extra brokers therefore join after the scenario's first
/// step, which waits for that.
fn steps_of_mirrored_clusters(draw: &mut Draw, mut clusters: Vec<String>, mut own: Vec<Value>) -> Vec<Value> {
    let starts = draw.delay_clients();
    let mut steps = Vec::new();
    for cluster in &clusters {
        draw.cluster = Some(cluster.clone());
        steps.extend(draw.faults_of_empty_logs());
        steps.extend(draw.other_writers());
    }
    steps.extend(starts);
    // In a cluster of combined nodes, the extra brokers would be voters.
    clusters.retain(|name| draw.document["clusters"][name]["controllers"] != "combined");
    draw.cluster = Some(clusters[draw.below(clusters.len() as u64) as usize].clone());
    let mut on_the_side = draw.join_extra_brokers();
    on_the_side.extend(draw.faults_of_the_extra_brokers());
    own.splice(1..1, on_the_side);
    steps.extend(own);
    steps
}
