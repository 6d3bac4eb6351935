//! The cost of a search of plans, in seeds of `chaos-small`, and how much of it cloning saves.

use std::path::Path;

use cpu_time::ProcessTime;
use scenario::Scenario;
use search::plans::{PlanSearch, SearchOptions};
use sim::runner::{self, RunOptions};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const CHAOS_SEEDS: u64 = 100;
const ORDERS: &str = r#"{
  "cluster": { "brokers": 3 },
  "topics": [{ "name": "orders", "replication_factor": 3, "config": { "min.insync.replicas": 2 } }],
  "clients": { "shop": { "producer": { "topic": "orders", "rate": "10/s" } } },
  "steps": [{ "wait": "2s" }]
}"#;

fn main() {
    let seed = seconds_of_a_chaos_seed();
    let orders = scenario::parse(Path::new("orders.json"), ORDERS.to_owned()).unwrap().variant(None).unwrap();

    for faults in 1..=2 {
        let (digests, cloned) = search(&orders, faults, true);
        let (digests_from_start, from_start) = search(&orders, faults, false);
        assert!(digests == digests_from_start, "cloning changes no run");

        println!(
            "{faults} faults: {} plans, {cloned:.1} s, as {:.0} seeds of chaos-small; {:.2} times that without cloning",
            digests.len(),
            cloned / seed,
            from_start / cloned
        );
    }
}

fn seconds_of_a_chaos_seed() -> f64 {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/chaos/chaos-small.json");
    let chaos = scenario::load(&path).unwrap().variant(None).unwrap();

    let started = ProcessTime::now();
    for seed in 1..=CHAOS_SEEDS {
        runner::run(&chaos, &RunOptions::of_seed(seed)).unwrap();
    }
    started.elapsed().as_secs_f64() / CHAOS_SEEDS as f64
}

/// Returns the digest of each plan, and the processor seconds of all.
fn search(scenario: &Scenario, faults: u32, clones: bool) -> (Vec<String>, f64) {
    let started = ProcessTime::now();
    let options = SearchOptions { clones, ..SearchOptions::default() };
    let level = PlanSearch::new(scenario, 0, 1, &options).unwrap().level(faults, (1, 1));

    let batches = (0..).map_while(|position| level.run(position).unwrap());
    let digests = batches.flat_map(|batch| batch.results).map(|result| result.summary.digest).collect();
    (digests, started.elapsed().as_secs_f64())
}
