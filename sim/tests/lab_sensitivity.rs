//! Every step of a lab that changes something matters: without it, some expectation of the lab fails.
//! Otherwise the lab would pass just as well on a cluster to which nothing happened.

use std::path::Path;
use std::sync::Arc;

use scenario::{Scenario, Step, Target, Verb};
use sim::build;
use sim::runner::script::NoScript;
use sim::runner::{RunFailure, ScenarioRunner};

/// Steps that exist only for demonstration, as their notes say: the lab and the step's action.
const DEMONSTRATION_STEPS: &[(&str, &str)] = &[
    ("consumer-group-of-two", "stop shop"),
    ("coordinator-fails-over", "stop shop"),
    ("failover-at-1000-per-second", "stop shop"),
    ("grow-partitions", "stop shop"),
    ("lag-grows-and-shrinks", "stop shop"),
    ("more-consumers-than-partitions", "stop shop"),
    ("preferred-leader-returns", "kafka-leader-election --topic purchases"),
    ("preferred-leaders-return", "stop shop"),
    ("rack-reads-from-follower", "stop shop"),
    ("reassign-under-load", "stop shop"),
    ("retention-by-age", "stop shop"),
    ("single-broker", "stop shop"),
    ("throttled-reassignment", "stop shop"),
    ("truncation", "stop shop"),
];

/// Arguments that mark a command as changing something.
const CHANGES: &[&str] = &[
    "--create",
    "--alter",
    "--delete",
    "--execute",
    "--cancel",
    "--reset-offsets",
    "--add",
    "--remove",
    "add-controller",
    "remove-controller",
    "kafka-leader-election",
    "kafka-delete-records",
    "upgrade",
    "downgrade",
    "abort",
    "kafka-console-producer",
    "kafka-producer-perf-test",
];

/// Summarizes a step's effect on the cluster or its clients. Returns `None` if the step only waits, only
/// inspects, or is expected to be rejected.
fn effect(step: &Step) -> Option<String> {
    let names = |targets: &[Target]| targets.iter().map(Target::to_string).collect::<Vec<_>>().join(", ");
    match &step.verb {
        Verb::Wait(_) | Verb::Expect(_) | Verb::Repeat(_) => None,
        Verb::Command(command) => {
            let changes = command.words.iter().any(|word| CHANGES.contains(&word.as_str()));
            let topic = command.words.iter().skip_while(|word| *word != "--topic").take(2).cloned();
            let told = std::iter::once(command.words[0].clone()).chain(topic).collect::<Vec<_>>().join(" ");
            (changes && command.exit.unwrap_or(0) == 0).then_some(told)
        }
        Verb::Stop(targets, _) => Some(format!("stop {}", names(targets))),
        verb => Some(verb.word().to_owned()),
    }
}

/// Returns the targets that a step takes down.
fn takes_down(step: &Step) -> &[Target] {
    match &step.verb {
        Verb::Kill(targets) | Verb::Stop(targets, _) | Verb::PowerOff(targets, _) | Verb::Pause(targets) => {
            targets
        }
        _ => &[],
    }
}

/// Returns the lab without one of its steps, and without the later start of any process that this step takes
/// down.
fn without(scenario: &Scenario, at: usize) -> Scenario {
    let mut less = scenario.clone();
    let taken = less.steps.remove(at);
    let mut targets = takes_down(&taken).to_vec();
    targets.extend(taken.alias.clone().map(Target::Name).filter(|_| !targets.is_empty()));
    let mut later = at;
    while later < less.steps.len() && !targets.is_empty() {
        if let Verb::Start(back) | Verb::Resume(back) = &mut less.steps[later].verb {
            let before = back.len();
            back.retain(|target| !targets.contains(target));
            if back.is_empty() {
                less.steps.remove(later);
                return less;
            }
            if back.len() < before {
                return less;
            }
        }
        later += 1;
    }
    less
}

/// Returns true if a run ends as the lab expects.
fn holds(scenario: &Scenario, seed: u64) -> bool {
    let runner = ScenarioRunner::new(Arc::new(scenario.clone()), seed);
    let world = build::world(scenario, seed).unwrap();
    let (_, (runner, ended)) = world::run(world, async move |sim| {
        let mut runner = runner;
        let ended = runner.run_to_end(sim, &mut NoScript).await;
        (runner, ended)
    })
    .unwrap();
    match ended {
        Ok(()) => runner.mismatches().is_empty(),
        Err(RunFailure::Expectation(_)) => false,
        Err(other) => panic!("{}: {other:?}", scenario.name),
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_step_of_a_lab_matters() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/labs");
    let mut paths: Vec<_> = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path()).collect();
    paths.sort();
    let mut known: Vec<_> = DEMONSTRATION_STEPS.to_vec();
    let mut redundant = Vec::new();
    let running = crate::sweeps::one_in(15, paths.clone());
    for path in paths {
        let scenario_file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
        let variants = std::iter::once(None).chain(scenario_file.variants.iter().map(|v| Some(v.as_str())));
        for variant in variants {
            let scenario = scenario_file.variant(variant).unwrap();
            for (at, step) in scenario.steps.iter().enumerate() {
                let Some(effect) = effect(step) else { continue };
                // The end of every run stops the clients.
                let last = at + 1 == scenario.steps.len() && matches!(step.verb, Verb::Stop(..));
                let demonstration = DEMONSTRATION_STEPS.contains(&(scenario.name.as_str(), effect.as_str()));
                if demonstration {
                    assert!(
                        step.note.is_some(),
                        "{}: \"{effect}\" needs a note that explains its purpose",
                        scenario.name
                    );
                    known.retain(|known| *known != (scenario.name.as_str(), effect.as_str()));
                }
                if running.contains(&path) && !last && !demonstration && holds(&without(&scenario, at), 1) {
                    redundant.push(format!("{} {variant:?}, line {}: {effect}", scenario.name, step.line));
                }
            }
        }
    }
    assert!(redundant.is_empty(), "these labs still pass without the listed step:\n{}", redundant.join("\n"));
    assert!(known.is_empty(), "no lab has these steps any more: {known:?}");
}
