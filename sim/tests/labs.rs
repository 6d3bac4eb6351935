//! Tests of single labs through the library. `shipped.rs` runs all of them.

use std::path::Path;
use std::sync::Arc;

use account::Verdict;
use scenario::{Client, ClientKind, Scenario};
use sim::build;
use sim::runner::{self, Setup};
use sim::runner::{RunFailure, ScenarioRunner};

fn load_lab(name: &str) -> scenario::ScenarioFile {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/labs/{name}.json"));
    scenario::load(&path).unwrap_or_else(|e| panic!("{e}"))
}

fn options(seed: u64) -> Setup {
    Setup::of_seed(seed)
}

fn passes(scenario: &Scenario, seed: u64) {
    let report = runner::run(scenario, &options(seed)).unwrap().report;
    let variant = scenario.variant.as_deref().unwrap_or("as it stands");
    let page = reports::terminal::render(&report);
    assert_eq!(report.verdict, Verdict::Pass, "{} ({variant}), seed {seed}:\n{page}", scenario.name);
    assert_no_burst(scenario, &report);
}

/// A rate above the producers' own is a backlog being flushed, which does not show that traffic continues.
pub fn assert_no_burst(scenario: &Scenario, report: &account::RunReport) {
    let rate = |client: &Client| match client.kind {
        ClientKind::Producer { rate, .. } => rate * client.processes().len() as f64,
        _ => 0.0,
    };
    let offered: f64 = scenario.clients.iter().map(rate).sum();
    for step in report.steps.iter().filter(|step| step.verb == scenario::VerbKind::Expect) {
        let Some((_, rest)) = step.detail.split_once(" rate ") else { continue };
        let measured: f64 = rest.split_once("/s").unwrap().0.parse().unwrap();
        assert!(measured <= 1.1 * offered, "{}, line {}: {}", scenario.name, step.line, step.detail);
    }
}

/// Runs the example with which the manual explains the scenario format.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn format_example_passes() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/example.json");
    let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
    for seed in 1..=3 {
        passes(&file.variant(None).unwrap(), seed);
    }
}

/// Returns the virtual seconds from a step to the first timeline entry that contains `text`.
fn seconds_from(report: &account::RunReport, step: &str, text: &str) -> f64 {
    let at = |t: &str| {
        report
            .timeline
            .iter()
            .find(|e| e.text.contains(t))
            .unwrap_or_else(|| panic!("no timeline entry contains {t}"))
            .at_seconds
    };
    at(text) - at(step)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_kill_takes_nine_seconds_and_a_stop_less_than_one() {
    for seed in 1..=3 {
        let killed =
            runner::run(&load_lab("kill-broker-1").variant(None).unwrap(), &options(seed)).unwrap().report;
        let failover = seconds_from(&killed, "kill broker-1", "purchases-0: leader 1 -> 2");
        assert!((8.5..=10.5).contains(&failover), "seed {seed}: {failover} s");
        let on_two_replicas = seconds_from(&killed, "purchases-0: leader 1 -> 2", "start broker-1");
        assert!(on_two_replicas >= 8.0, "seed {seed}: {on_two_replicas} s");
        let stopped =
            runner::run(&load_lab("stop-broker-1").variant(None).unwrap(), &options(seed)).unwrap().report;
        let handover = seconds_from(&stopped, "stop broker-1", "purchases-0: leader 1 -> 2");
        assert!(handover < 1.0, "seed {seed}: {handover} s");
    }
}

/// Runs a scenario up to a step, clones the world and the runner there, and runs both to the end.
fn digests_of_a_clone(scenario: &Scenario, seed: u64, at: usize) -> (String, String) {
    let scenario = Arc::new(scenario.clone());
    let runner = ScenarioRunner::new(scenario.clone(), seed);
    let world = build::world(&scenario, seed).unwrap();
    let (world, runner) = world::run(world, async move |sim| {
        let mut runner = runner;
        runner.begin(sim).await?;
        while runner.steps_executed() < at && runner.step(sim).await? {}
        Ok::<ScenarioRunner, RunFailure>(runner)
    })
    .unwrap();
    let runner = runner.unwrap();
    let rest = |world: world::World, runner: ScenarioRunner| {
        let (world, ended) = world::run(world, async move |sim| {
            let mut runner = runner;
            while runner.step(sim).await? {}
            runner.finish(sim).await
        })
        .unwrap();
        ended.unwrap();
        world.digest().end
    };
    (rest(world.clone(), runner.clone()), rest(world, runner))
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_world_that_was_cloned_at_any_step_ends_with_the_same_digest() {
    let scenario = load_lab("kill-broker-1").variant(None).unwrap();
    let never_cloned = runner::run(&scenario, &options(7)).unwrap().trail.end;
    let steps = ScenarioRunner::new(Arc::new(scenario.clone()), 7).step_count();
    assert!(steps >= 10);
    for at in 0..10 {
        let (clone, original) = digests_of_a_clone(&scenario, 7, at);
        assert_eq!(clone, never_cloned, "cloned before step {at}");
        assert_eq!(original, never_cloned, "original continued after being cloned before step {at}");
    }
}
