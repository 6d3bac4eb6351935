//! Adds faults and clients to a scenario that cannot affect its records: they come before the first message, or they hit
//! two extra brokers and a topic of their own. None of them may exempt what a mutant does.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use serde_json::{Value, json};
use sim::hunt;
use sim::mutants::catalogue::Entry;
use sim::runner::ScenarioRunner;
use sim::runner::script::Script;
use sim::runner::{self, RunOptions, chaos};
use sim::scenario::{self, Scenario};
use sim::world::World;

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
        let (path, options) = (hunt::path(entry.run.0), RunOptions::of_seed(seed));
        let mut document: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        document["cluster"]["mutants"] = json!([entry.mutant]);
        let mut run = ProvingRun { seed, path, document };
        if run.document["steps"].as_array().unwrap().iter().any(|step| step.get("chaos").is_some()) {
            let report = runner::run(&run.scenario(&run.document), &options).unwrap().report;
            run.document =
                chaos::fixed(&chaos::with_drawn_options(&run.document, &report), &report.schedule).unwrap();
        }

        let mut start = run.document.clone();
        start["steps"] = json!([{ "wait": "1s" }]);
        let script = Arc::new(Mutex::new(Assignment::default()));
        runner::run(&run.scenario(&start), &RunOptions { script: Some(script.clone()), ..options }).unwrap();
        let assignment = std::mem::take(&mut *script.lock().unwrap());
        let declared = run.document["topics"].as_array().cloned().unwrap_or_default();
        let topic = |(name, replicas): (String, Vec<Vec<i32>>)| {
            let internal = json!({ "config": { "cleanup.policy": "compact", "min.insync.replicas": 2 } });
            let known = declared.iter().find(|topic| topic["name"] == name).unwrap_or(&internal);
            json!({ "name": name, "assignment": replicas, "config": known.get("config").unwrap_or(&json!({})) })
        };
        run.document["topics"] = assignment.0.into_iter().map(topic).collect();
        run
    }

    pub fn scenario(&self, document: &Value) -> Scenario {
        let file = scenario::parse(&self.path, document.to_string());
        file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns the scenario with unrelated faults and clients drawn from `seed`.
    pub fn with_unrelated(&self, seed: u64) -> Value {
        let brokers = self.document["cluster"]["brokers"].as_u64().unwrap();
        let mut draw =
            Draw { random: ChaCha8Rng::seed_from_u64(seed), document: self.document.clone(), brokers };
        let clients = draw.delay_clients();
        draw.add_extra_brokers();

        let mut steps = draw.faults_of_empty_logs();
        steps.extend(draw.other_writers());
        steps.extend(clients.iter().map(|client| json!({ "start": client })));
        let mut own = self.document["steps"].as_array().unwrap().clone();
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
        draw.document["steps"] = steps.into();
        draw.document["limit"] = "30m".into();
        draw.document
    }
}

struct Draw {
    random: ChaCha8Rng,
    document: Value,
    /// The scenario's own brokers are 1 to this number.
    brokers: u64,
}

fn command(tool: &str, arguments: &str) -> Value {
    json!({ "command": format!("{tool} --bootstrap-server broker-1:9092 {arguments}") })
}

fn wait_for_brokers(brokers: &[String]) -> impl Iterator<Item = Value> {
    brokers.iter().map(|broker| json!({ "expect": { "node": broker, "state": "running" }, "within": "2m" }))
}

impl Draw {
    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    fn extra_brokers(&self) -> [String; 2] {
        [1, 2].map(|extra| format!("broker-{}", self.brokers + extra))
    }

    fn topics(&self) -> Vec<Value> {
        self.document["topics"].as_array().cloned().unwrap_or_default()
    }

    /// Returns one of the scenario's own topics, if it has any.
    fn own_topic(&mut self) -> Option<Value> {
        let is_own = |name: &str| !name.starts_with("__") && name != SIDE_TOPIC;
        let own: Vec<Value> =
            self.topics().into_iter().filter(|t| is_own(t["name"].as_str().unwrap())).collect();
        (!own.is_empty()).then(|| own[self.below(own.len() as u64) as usize].clone())
    }

    /// Makes the scenario's clients wait for a `start` step, and returns their names.
    fn delay_clients(&mut self) -> Vec<String> {
        let Some(clients) = self.document.get_mut("clients").and_then(Value::as_object_mut) else {
            return Vec::new();
        };
        for kinds in clients.values_mut() {
            kinds.as_object_mut().unwrap().values_mut().for_each(|client| client["start"] = "later".into());
        }
        clients.keys().cloned().collect()
    }

    /// Adds two brokers, a topic on them that allows unclean elections, and a producer with weak settings.
    fn add_extra_brokers(&mut self) {
        self.document["cluster"]["brokers"] = (self.brokers + 2).into();
        let config = json!({ "min.insync.replicas": 1, "unclean.leader.election.enable": true });
        let topic = json!({ "name": SIDE_TOPIC, "assignment": [[self.brokers + 1, self.brokers + 2]], "config": config });
        self.document["topics"].as_array_mut().unwrap().push(topic);
        let config = json!({ "acks": self.below(2), "enable.idempotence": false });
        self.document["clients"]["side-writer"] =
            json!({ "producer": { "topic": SIDE_TOPIC, "count": 5, "config": config } });
    }

    /// Returns faults of the scenario's own brokers and topics, while those hold no record.
    fn faults_of_empty_logs(&mut self) -> Vec<Value> {
        let all: Vec<String> = (1..=self.brokers).map(|id| format!("broker-{id}")).collect();
        let mut steps = vec![json!({ "wait": "1s" })];
        if let Some(topic) = self.own_topic() {
            let name = topic["name"].as_str().unwrap();
            let alter = |change| command("kafka-configs", &format!("--alter --topic {name} {change}"));
            match self.below(3) {
                0 => steps.extend(recreate(&topic)),
                1 if topic["config"].get("unclean.leader.election.enable").is_none() => steps.extend([
                    alter("--add-config unclean.leader.election.enable=true"),
                    alter("--delete-config unclean.leader.election.enable"),
                ]),
                _ => {}
            }
        }
        match self.below(3) {
            0 => steps.push(json!({ "power_off": all })),
            1 => steps.push(json!({ "stop": all })),
            _ => {
                steps.push(json!({ "kill": all }));
                steps.extend(all.iter().map(|broker| json!({ "wipe": broker })));
            }
        }
        steps.push(json!({ "start": all }));
        steps.extend(wait_for_brokers(&all));
        if self.own_topic().is_some() {
            steps.push(json!({ "wait": "1s" }));
            steps.push(command("kafka-leader-election", "--election-type preferred --all-topic-partitions"));
        }
        steps
    }

    /// Returns faults that destroy the side topic's records.
    fn faults_of_the_extra_brokers(&mut self) -> Vec<Value> {
        let extra = self.extra_brokers();
        let mut steps = match self.below(3) {
            0 => vec![json!({ "disk": { "node": extra[0], "fault": "lying_sync" } })],
            1 => vec![json!({ "disk": { "node": extra[0], "fault": "bit_flip", "partition": "side-0" } })],
            _ => Vec::new(),
        };
        steps.push(json!({ "power_off": extra, "unsynced": "lost" }));
        if self.below(2) == 0 {
            steps.push(json!({ "wipe": extra[1] }));
        }
        steps.push(json!({ "start": extra }));
        steps
    }

    /// Returns a few messages of other writers to one of the scenario's topics. They are committed before its faults.
    fn other_writers(&mut self) -> Vec<Value> {
        let Some(topic) = self.own_topic() else { return Vec::new() };
        let name = topic["name"].as_str().unwrap();
        let config = json!({ "acks": self.below(2), "enable.idempotence": false });
        self.document["clients"]["weak-writer"] = json!({ "producer": { "topic": name, "count": 1, "keys": 1, "start": "later", "config": config } });
        let options =
            format!("--topic {name} --reader-property parse.key=true --reader-property key.separator=:");
        let mut by_command = command("kafka-console-producer", &options);
        by_command["stdin"] = json!(["key:value"]);
        vec![json!({ "start": "weak-writer" }), by_command, json!({ "wait": "1s" })]
    }
}

/// Returns the steps that delete a topic and create it again.
fn recreate(topic: &Value) -> [Value; 4] {
    let name = topic["name"].as_str().unwrap();
    let replicas = |partition: &Value| {
        partition.as_array().unwrap().iter().map(Value::to_string).collect::<Vec<_>>().join(":")
    };
    let assignment: Vec<String> = topic["assignment"].as_array().unwrap().iter().map(replicas).collect();
    let mut create = format!("--create --topic {name} --replica-assignment {}", assignment.join(","));
    for (key, value) in topic["config"].as_object().into_iter().flatten() {
        create += &format!(" --config {key}={}", value.to_string().trim_matches('"'));
    }
    let pause = || json!({ "wait": "500ms" });
    [
        command("kafka-topics", &format!("--delete --topic {name}")),
        pause(),
        command("kafka-topics", &create),
        pause(),
    ]
}
