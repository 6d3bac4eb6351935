//! The processor time and the memory of searches of plans. Seeds of `chaos-small` are the yardstick between machines.

use std::path::Path;

use cpu_time::ProcessTime;
use search::plans::{Entrance, PlanSearch, SearchOptions};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CHAOS_SEEDS: u64 = 100;
const PRODUCTION: &str = include_str!("../../examples/production.json");
/// A prime, so that the shard has all kinds of faults.
const SHARDS_OF_THREE_FAULTS: u64 = 17;

fn main() {
    let seed = seconds_of_a_chaos_seed();
    let production: Value = serde_json::from_str(PRODUCTION).unwrap();
    let one_partition = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "replication_factor": 3, "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "10/s" } } },
        "steps": [{ "wait": "2s" }],
    });

    for (name, document, faults, shards) in [
        ("production", production.clone(), 1, 1),
        ("production", production.clone(), 2, 1),
        ("production with ten times the topics", with_more_topics(production, 10), 2, 1),
        ("one partition", one_partition, 3, SHARDS_OF_THREE_FAULTS),
    ] {
        let (plans, seconds) = search(&document, faults, shards);
        println!(
            "{name}, up to {faults} faults: {plans} plans in {seconds:.0} s, like {:.0} seeds of chaos-small; peak so far {}",
            seconds / seed,
            peak_memory()
        );
    }
}

fn seconds_of_a_chaos_seed() -> f64 {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/chaos/chaos-small.json");
    let chaos = scenario::load(&path).unwrap().variant(None).unwrap();

    let started = ProcessTime::now();
    for seed in 1..=CHAOS_SEEDS {
        runner::run(&chaos, &Setup::of_seed(seed)).unwrap();
    }
    started.elapsed().as_secs_f64() / CHAOS_SEEDS as f64
}

/// Adds copies of each topic, each with a copy of its producer.
fn with_more_topics(mut document: Value, factor: usize) -> Value {
    let original = document.clone();
    for copy in 1..factor {
        let renamed = |name: &Value| json!(format!("{}{copy}", name.as_str().unwrap()));
        for mut topic in original["topics"].as_array().unwrap().iter().cloned() {
            topic["name"] = renamed(&topic["name"]);
            document["topics"].as_array_mut().unwrap().push(topic);
        }
        for (name, mut client) in original["clients"].as_object().unwrap().clone() {
            if let Some(topic) = client.pointer_mut("/producer/topic") {
                *topic = renamed(topic);
                document["clients"][format!("{name}{copy}")] = client;
            }
        }
    }
    document
}

/// Returns the number of plans, and their processor seconds. Of the deepest plans, one shard stands for all.
fn search(document: &Value, max_faults: u32, shards: u64) -> (u64, f64) {
    let scenario =
        scenario::parse(Path::new("cluster.json"), document.to_string()).unwrap().variant(None).unwrap();
    let mut started = ProcessTime::now();
    let search =
        PlanSearch::new(&scenario, &Default::default(), 0, 1, &SearchOptions::of(Entrance::Sweep)).unwrap();

    let (mut plans, mut seconds) = (0, 0.0);
    for faults in 0..=max_faults {
        let shards = if faults == max_faults { shards } else { 1 };
        let level = search.level(faults, (1, shards), &|| false).unwrap();
        for position in 0..level.batches() {
            // The first batch includes what a shard prepares for all.
            let weight = if position == 0 { 1 } else { shards };
            plans += weight * level.run(position, &|| false).unwrap().results.len() as u64;
            seconds +=
                weight as f64 * std::mem::replace(&mut started, ProcessTime::now()).elapsed().as_secs_f64();
        }
    }
    (plans, seconds)
}

fn peak_memory() -> String {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().find_map(|line| line.strip_prefix("VmHWM:")).map_or("unknown", str::trim).to_owned()
}
