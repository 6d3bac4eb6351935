//! An experiment that continues from a checkpoint has the results of one that runs from the start. A film can have a limit.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use scenario::{Duration, Scenario};
use sim::runner::experiment::Experiment;
use sim::runner::{self, Outcome, Setup};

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

/// Returns what a proof reads of an experiment. One that is resumed does not check the expectations that it passes.
fn results(outcome: Outcome) -> impl PartialEq + Debug {
    let report = outcome.report;
    let violations =
        Vec::from_iter(report.violations.into_iter().map(|it| (it.name, it.subject, it.reason, it.count)));
    (report.verdict, report.digest, report.ledger, report.outages, violations, outcome.failure)
}

/// Leaves out each step in turn, from the first checkpoint, from that of the step before it, and from the start.
fn compare_experiments(name: &str, time_limit: Duration) {
    let scenario = load(name);
    let log = Arc::new(runner::run(&scenario, &Setup::of_seed(7)).unwrap().steps);
    let steps = Vec::from_iter((0..log.steps.len()).take(crate::sweeps::size(6, usize::MAX)));
    let mut replay = Setup::of_seed(7).filmed();
    replay.recorders.checkpoints.clone_from(&steps);
    let checkpoints = runner::run(&scenario, &replay).unwrap().checkpoints;
    assert_eq!(Vec::from_iter(checkpoints.iter().map(|it| it.step)), steps);

    let is_in_time = |step: &&usize| log.steps[**step].place().at_seconds < time_limit.as_secs_f64();
    for step in steps.iter().filter(is_in_time).copied() {
        let experiment = Some(Experiment { original: log.clone(), omitted: vec![step], timing: None });
        let mut options = Setup { experiment, ..Setup::of_seed(7) };
        options.limits.time = Some(time_limit);

        let from_start = results(runner::run(&scenario, &options).unwrap());
        for start in BTreeSet::from([0, step.saturating_sub(1)]) {
            let resumed = checkpoints[start].run_experiment(&scenario, &options).unwrap();
            assert_eq!(results(resumed), from_start, "{name} without step {step}, from step {start}");
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_resumed_experiment_has_the_same_results_and_digest() {
    let names = [
        "labs/kill-broker-1",
        "labs/unclean-election",
        "labs/transaction-torn",
        "labs/mirror-failover",
        "chaos/chaos-small",
    ];
    for name in names {
        compare_experiments(name, Duration(600 * SECOND));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_time_limit_applies_after_the_checkpoint() {
    // The lab kills its broker after ten seconds.
    compare_experiments("labs/kill-broker-1", Duration(12 * SECOND));
}

#[test]
fn an_experiment_that_is_cut_short_leaves_checkpoints_for_longer_ones() {
    let chaos = serde_json::json!({ "chaos": { "for": "20s", "every": "500ms..1s" } });
    let scenario = crate::outages::load(serde_json::json!({ "cluster": { "brokers": 3 }, "steps": [chaos] }));
    let log = Arc::new(runner::run(&scenario, &Setup::of_seed(7)).unwrap().steps);
    let without = |step: usize| Setup {
        experiment: Some(Experiment { original: log.clone(), omitted: vec![step], timing: None }),
        ..Setup::of_seed(7)
    };
    let mut whole = without(1);
    whole.recorders.checkpoints = vec![1];
    let first = runner::run(&scenario, &whole).unwrap();

    let mut short = without(3);
    short.limits.time = Some(Duration((log.steps[3].place().at_seconds as u64 + 1) * SECOND));
    short.recorders.checkpoints = vec![3, 4];
    let second = first.checkpoints[0].run_experiment(&scenario, &short).unwrap();
    let [checkpoint] = &second.checkpoints[..] else { panic!("none may follow the omitted step") };

    let resumed = checkpoint.run_experiment(&scenario, &without(5)).unwrap();
    assert_eq!(results(resumed), results(runner::run(&scenario, &without(5)).unwrap()));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_film_is_dropped_beyond_its_limit_and_the_run_stays_the_same() {
    let scenario = load("labs/kill-broker-1");
    let plain = runner::run(&scenario, &Setup::of_seed(7)).unwrap();
    let frames = plain.report.frames;
    let expected = document(plain);

    for (max_frames, has_film) in [(frames, true), (frames / 2, false)] {
        let mut options = Setup::of_seed(7);
        options.recorders.film = runner::Filming::UpToFrames(max_frames);
        let outcome = runner::run(&scenario, &options).unwrap();
        assert_eq!(outcome.film.is_some(), has_film);
        assert_eq!(document(outcome), expected);
    }
}
