//! Measures the overhead of the checkers: runs the reference failover and several minutes of chaos, with all
//! checkers and with none.
//!
//! Both configurations run back to back in this process, so that other load on the machine affects them
//! equally. The result is the best CPU time of several runs. `cargo bench -p highwater-sim --bench checkers`.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use scenario::{Scenario, load};
use sim::runner::script::Script;
use sim::runner::{ScenarioRunner, Setup, run};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Maximum share of a run's time that all checkers together may take.
const BUDGET: f64 = 0.25;
/// Number of chaos seeds to sum over, since each seed has a different cluster and different faults.
const CHAOS_SEEDS: u64 = 8;

/// Returns the name, scenario, seeds and number of repetitions of each benchmark case.
fn cases() -> Vec<(&'static str, Scenario, Vec<u64>, usize)> {
    let scenario = |path: &str, variant| {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(path);
        let file = load(&path).expect("the scenario loads");
        file.variant(variant).expect("the variant exists")
    };
    let failover = "bench/reference-failover.json";
    vec![
        ("failover", scenario(failover, None), vec![7], 12),
        ("failover, keys", scenario(failover, Some("keys")), vec![7], 12),
        ("minutes of chaos", scenario("chaos/everything.json", None), (1..=CHAOS_SEEDS).collect(), 4),
    ]
}

struct WithoutCheckers;

impl Script for WithoutCheckers {
    fn before_run(&mut self, runner: &mut ScenarioRunner) {
        runner.for_each_cluster(|runner| runner.observer.checkers.disable_checks());
    }
}

/// Returns the best time of a run with all checkers, and with none.
fn measure(scenario: &Scenario, seed: u64, repetitions: usize) -> (Duration, Duration) {
    let timed = |checked: bool| {
        let script = (!checked).then(|| Arc::new(Mutex::new(WithoutCheckers)) as _);
        let options = Setup { script, ..Setup::of_seed(seed) };
        let start = cpu_time::ProcessTime::now();
        let outcome = run(scenario, &options).expect("the scenario runs");
        (start.elapsed(), outcome.trail.end)
    };
    let (mut with, mut without) = (Duration::MAX, Duration::MAX);
    for _ in 0..repetitions {
        let ((a, first), (b, second)) = (timed(true), timed(false));
        assert_eq!(first, second, "checkers do not affect the run");
        (with, without) = (with.min(a), without.min(b));
    }
    (with, without)
}

fn main() {
    println!("{:<22}{:>12}{:>12}{:>10}", "", "checked ms", "without ms", "share");
    let mut within_budget = true;
    for (name, scenario, seeds, repetitions) in cases() {
        let (mut with, mut without) = (Duration::ZERO, Duration::ZERO);
        for seed in seeds {
            let (a, b) = measure(&scenario, seed, repetitions);
            (with, without) = (with + a, without + b);
        }
        let share = 1.0 - without.as_secs_f64() / with.as_secs_f64();
        within_budget &= share <= BUDGET;
        let ms = |taken: Duration| taken.as_secs_f64() * 1e3;
        println!("{name:<22}{:>12.1}{:>12.1}{:>9.1}%", ms(with), ms(without), share * 100.0);
    }
    assert!(within_budget, "all checkers together take more than {:.0} % of a run", BUDGET * 100.0);
}
