//! An experiment that continues from a checkpoint equals one that runs from the start. A film can have a limit.

use std::path::Path;
use std::sync::Arc;

use scenario::{Duration, Scenario};
use sim::runner::experiment::Experiment;
use sim::runner::{self, Outcome, RunOptions};

const SECOND: u64 = 1_000_000_000;

fn load(name: &str) -> Scenario {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/{name}.json"));
    scenario::load(&path).unwrap().variant(None).unwrap()
}

/// Returns the report as JSON, without the real time.
fn document(mut outcome: Outcome) -> serde_json::Value {
    outcome.report.wall_seconds = 0.0;
    reports::json::document(&outcome.report)
}

/// Leaves out each step of a filmed run in turn. Returns the number of experiments that used the checkpoint.
fn compare_experiments(name: &str, time_limit: Duration) -> usize {
    let scenario = load(name);
    let options = RunOptions { checkpoint: true, film: true, ..RunOptions::of_seed(7) };
    let original = runner::run(&scenario, &options).unwrap();
    let checkpoint = original.checkpoint.expect("the scenario has a fault");
    let log = Arc::new(original.steps);

    let mut resumed_count = 0;
    for step in (0..log.steps.len()).take(crate::sweeps::size(6, usize::MAX)) {
        let experiment = Experiment { original: log.clone(), omitted: vec![step], timing: None };
        let Some(resumed) = checkpoint.run_experiment(&experiment, time_limit, None) else { continue };
        let options = RunOptions {
            experiment: Some(experiment),
            time_limit: Some(time_limit),
            ..RunOptions::of_seed(7)
        };
        let from_start = runner::run(&scenario, &options).unwrap();

        assert_eq!(document(resumed.unwrap()), document(from_start), "{name} without step {step}");
        resumed_count += 1;
    }
    resumed_count
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_resumed_experiment_has_the_same_report_and_digest() {
    let names = [
        "labs/kill-broker-1",
        "labs/unclean-election",
        "labs/transaction-torn",
        "labs/mirror-failover",
        "chaos/chaos-small",
    ];
    for name in names {
        assert!(compare_experiments(name, Duration(600 * SECOND)) > 0, "{name} has not used its checkpoint");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_time_limit_applies_after_the_checkpoint_and_rules_it_out_before() {
    // The lab kills its broker after ten seconds.
    assert!(compare_experiments("labs/kill-broker-1", Duration(12 * SECOND)) > 0);
    assert_eq!(compare_experiments("labs/kill-broker-1", Duration(9 * SECOND)), 0);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_film_is_dropped_beyond_its_limit_and_the_run_stays_the_same() {
    let scenario = load("labs/kill-broker-1");
    let plain = runner::run(&scenario, &RunOptions::of_seed(7)).unwrap();
    let frames = plain.report.frames;
    let expected = document(plain);

    for (max_frames, has_film) in [(frames, true), (frames / 2, false)] {
        let options = RunOptions { film: true, max_film_frames: Some(max_frames), ..RunOptions::of_seed(7) };
        let outcome = runner::run(&scenario, &options).unwrap();
        assert_eq!(outcome.film.is_some(), has_film);
        assert_eq!(document(outcome), expected);
    }
}
