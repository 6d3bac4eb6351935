//! Steps that are appended to a lab, an incident or the run of a mutant remove no violation and lower no count of lost
//! messages. `PROPERTY_DRAWS` sets the number of draws.
#![cfg(feature = "mutants")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use reports::RunReport;
use scenario::mutants::catalogue::CATALOGUE;
use scenario::{ClientKind, Scenario};
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

use crate::mutants::{count_from_environment, parallel_map};

struct Draw {
    random: ChaCha8Rng,
    path: PathBuf,
    document: Value,
    seed: u64,
}

fn pick<'a, T>(random: &mut ChaCha8Rng, items: &'a [T]) -> &'a T {
    &items[random.next_u32() as usize % items.len()]
}

fn files(folder: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(folder));
    entries.unwrap().map(|entry| entry.unwrap().path()).collect::<BTreeSet<_>>().into_iter().collect()
}

impl Draw {
    fn new(number: u64) -> Draw {
        let mut random = ChaCha8Rng::seed_from_u64(number);
        let mutant = number.is_multiple_of(2).then(|| pick(&mut random, CATALOGUE));
        let (path, seed) = match mutant {
            Some(entry) => (search::hunt::path(entry.run.0), entry.run.1),
            None => (pick(&mut random, &[files("labs"), files("incidents")].concat()).clone(), number),
        };
        let mut document: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        if let Some(entry) = mutant {
            match document.get_mut("clusters").and_then(Value::as_object_mut) {
                Some(all) => all.values_mut().for_each(|each| each["mutants"] = json!([entry.mutant])),
                None => document["cluster"]["mutants"] = json!([entry.mutant]),
            }
        }
        Draw { random, path, document, seed }
    }

    fn scenario(&self) -> Scenario {
        let file = scenario::parse(&self.path, self.document.to_string());
        let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
        scenario.drawn(self.seed).unwrap()
    }

    fn run_with(&mut self, steps: &[Value]) -> RunReport {
        self.document["steps"].as_array_mut().unwrap().extend_from_slice(steps);
        let options = RunOptions { ignore_failed_expectations: true, ..RunOptions::of_seed(self.seed) };
        runner::run(&self.scenario(), &options).unwrap().report
    }

    /// Returns steps after which nothing new happens. A step may well prevent what would have happened after it.
    fn come_to_rest(&self) -> Vec<Value> {
        let mut clients = self.scenario().clients.clone();
        clients.sort_by_key(|client| !matches!(client.kind, ClientKind::Producer { .. }));
        let stops = clients.iter().map(|client| json!({ "stop": client.name }));
        stops.chain([json!({ "wait": "20s" })]).collect()
    }

    fn destructive_steps(&mut self, before: &RunReport) -> Vec<Value> {
        let scenario = self.scenario();
        let cluster = *pick(&mut self.random, &scenario.clusters().collect::<Vec<_>>());
        let brokers: Vec<&str> =
            cluster.nodes.iter().filter(|it| it.broker).map(|it| it.name.as_str()).collect();
        let servers = brokers.iter().map(|name| format!("{name}:9092")).collect::<Vec<_>>().join(",");
        let topics =
            before.ledger.accounts.iter().filter_map(|it| it.topic.strip_prefix(&cluster.qualify("")));
        let topics: BTreeSet<&str> = topics.collect();
        let on_topics = |line: &str| -> Vec<Value> {
            let command =
                |topic| json!({ "command": format!("{line} --topic {topic} --bootstrap-server {servers}") });
            topics.iter().map(command).collect()
        };
        let on_brokers =
            |verb: &str| -> Vec<Value> { brokers.iter().map(|name| json!({ verb: name })).collect() };
        let expire = on_topics("kafka-configs --alter --add-config retention.ms=1,cleanup.policy=delete");
        let choices = [
            vec![json!({ "kill": pick(&mut self.random, &brokers) }), json!({ "wait": "15s" })],
            on_brokers("kill"),
            on_topics("kafka-topics --delete"),
            [expire, vec![json!({ "wait": "310s" })]].concat(),
            [on_brokers("kill"), on_brokers("wipe")].concat(),
        ];
        pick(&mut self.random, &choices).clone()
    }
}

/// Returns the name and the topic of each finding, and whether it breaks a guarantee. `unseen` is a lack of knowledge.
fn findings(report: &RunReport) -> BTreeSet<(&str, &str, bool)> {
    let known = report.violations.iter().filter(|it| it.name != "unseen");
    known.map(|it| (it.name.as_str(), it.subject.trim_end_matches(char::is_numeric), it.guaranteed)).collect()
}

fn check(number: u64) -> Result<(), String> {
    let mut draw = Draw::new(number);
    draw.document["limit"] = "1000h".into();
    let before = draw.run_with(&draw.come_to_rest());
    let steps = draw.destructive_steps(&before);
    let after = draw.run_with(&steps);
    let hidden: Vec<_> = findings(&before).difference(&findings(&after)).copied().collect();
    let lowered = before.ledger.accounts.iter().find(|old| {
        let new = after
            .ledger
            .accounts
            .iter()
            .find(|new| (&new.producer, &new.topic) == (&old.producer, &old.topic));
        new.map_or(0, |new| new.balance.lost) < old.balance.lost
    });
    if hidden.is_empty() && lowered.is_none() {
        return Ok(());
    }
    Err(format!(
        "draw {number} hides {hidden:?} and lowers {lowered:?}, with seed {} of\n{}",
        draw.seed, draw.document
    ))
}

#[test]
fn appended_steps_hide_nothing() {
    let draws: Vec<u64> = (0..count_from_environment("PROPERTY_DRAWS", 8)).collect();
    let failed: Vec<String> =
        parallel_map(&draws, |draw| check(*draw)).into_iter().filter_map(Result::err).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
