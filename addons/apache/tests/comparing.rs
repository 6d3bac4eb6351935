//! Measures how sharp a comparison is, with the core on both sides. `FULL_SWEEPS=1` runs all scenarios and seeds.
//!
//! A planted difference must be noticed, and another seed alone must not be taken for one.

use std::path::Path;

use account::{StepReport, VerbKind};
use apache::compare::{self, Comparison, Options};
use rayon::prelude::*;
use scenario::{Scenario, ScenarioFile};
use serde_json::{Value, json};
use sim::runner::Setup;

/// The default of `--core-seeds`.
const CORE_SEEDS: u64 = 200;
/// Added to a seed, it gives one that the core's side never has.
const OTHER_SEEDS: u64 = 1_000_000;

/// A change of one side, as for `--set` or as the name of a mutant, and a part of the subject that must differ.
type Planted = (&'static str, &'static str);

fn is_full() -> bool {
    std::env::var_os("FULL_SWEEPS").is_some()
}

fn parse(text: String) -> ScenarioFile {
    scenario::parse(Path::new("test.json"), text).unwrap_or_else(|error| panic!("{error}"))
}

fn fix(file: &ScenarioFile, variant: Option<&str>, seed: u64) -> ScenarioFile {
    compare::fix(file, variant, &[], &Setup::of_seed(seed)).unwrap_or_else(|error| panic!("{error}"))
}

fn compare(fixed: &ScenarioFile, others: &[Scenario], seed: u64, max_seeds: u64) -> Comparison {
    let options = Options {
        addons: Default::default(),
        seed,
        seed_of_releases: seed + OTHER_SEEDS,
        max_seeds,
        handle: Default::default(),
    };
    let on_release =
        |scenario: &Scenario| compare::OnRelease { scenario: scenario.clone(), addons: Default::default() };
    let others = Vec::from_iter(others.iter().map(on_release));
    compare::compare(&fixed.variant(None).unwrap(), &others, &options).unwrap().unwrap()
}

fn cluster(brokers: u32, controllers: Value) -> Value {
    json!({ "brokers": brokers, "controllers": controllers, "config": {
        "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500,
        "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1, "group.initial.rebalance.delay.ms": 0,
        "transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
    } })
}

/// Requires that each change is noticed in its subject, both against the core and against an unchanged side.
fn assert_noticed(document: &Value, planted: &[Planted]) {
    let fixed = fix(&parse(document.to_string()), None, 1);
    let mut sides = vec![fixed.variant(None).unwrap()];
    for (change, _) in planted {
        let set = if change.contains('=') {
            (*change).to_owned()
        } else {
            format!("/cluster/mutants=[\"{change}\"]")
        };
        sides.push(fixed.with_overrides(None, &[set]).unwrap_or_else(|error| panic!("{error}")));
    }
    let comparison = compare(&fixed, &sides, 1, if is_full() { CORE_SEEDS } else { 24 });
    let subjects_of = |side: usize| {
        let differing = comparison.differences.iter().filter(|it| it.releases[side].differs);
        Vec::from_iter(differing.map(|it| it.subject.clone()))
    };

    let mut missed = Vec::new();
    for (index, (change, expected)) in planted.iter().enumerate() {
        let against_core = subjects_of(index + 1);
        let against_unchanged = &comparison.between_releases[index].subjects;
        println!("{change}: {against_core:?}");
        if ![&against_core, against_unchanged]
            .iter()
            .all(|found| found.iter().any(|it| it.contains(expected)))
        {
            missed.push(*change);
        }
    }
    assert_eq!(missed, [""; 0], "these were not noticed");
    assert_eq!(subjects_of(0), [""; 0], "the unchanged side differs");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_a_failover() {
    let document = json!({
        "cluster": cluster(2, json!(1)),
        "topics": [{ "name": "t", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "t", "rate": "4/s" } } },
        "steps": [{ "wait": "1s" }, { "kill": "broker-1" }, { "wait": "8s" }, { "start": "broker-1" }, { "wait": "4s" }],
    });
    let planted = [
        ("/cluster/config/broker.session.timeout.ms=6000", "until it is fenced"),
        ("/cluster/config/broker.session.timeout.ms=1500", "until it is fenced"),
        ("/cluster/config/leader.imbalance.check.interval.seconds=2", "leader epoch of t-0"),
        ("/cluster/config/min.insync.replicas=2", "longest outage of shop"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_replication() {
    let document = json!({
        "cluster": cluster(2, json!(1)),
        "topics": [{ "name": "t", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "topic": "t", "rate": "4/s" } } },
        "steps": [
            { "wait": "1s" }, { "kill": "broker-2" }, { "wait": "5s" },
            { "kill": "broker-1" }, { "start": "broker-2" }, { "wait": "5s" }, { "start": "broker-1" }, { "wait": "2s" },
        ],
    });
    let planted = [
        ("min-isr-ignored", "last error of shop"),
        ("unclean-although-disabled", "ELR of t-0"),
        ("/cluster/version=\"3.9\"", "ELR of t-0"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_errors_and_counts() {
    let document = json!({
        "cluster": cluster(1, json!("combined")),
        "topics": [
            { "name": "small", "config": { "max.message.bytes": 100 } },
            { "name": "t", "config": { "flush.messages": 8 } },
        ],
        "clients": {
            "large": { "producer": { "topic": "small", "rate": "2/s", "count": 2, "size": 200 } },
            "shop": { "producer": { "topic": "t", "rate": "10/s", "count": 18 } },
        },
        "steps": [{ "wait": "3s" }, { "power_off": 1, "unsynced": "lost" }, { "start": 1 }, { "wait": "5s" }],
    });
    let planted = [
        (r#"/topics/0/config={"cleanup.policy":"compact"}"#, "last error of large"),
        ("/topics/1/config/flush.messages=1000", "lost messages of shop"),
        ("recovery-drops-last-batch", "lost messages of shop"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_groups_and_transactions() {
    let config = json!({ "auto.offset.reset": "earliest", "isolation.level": "read_committed", "heartbeat.interval.ms": 500 });
    let document = json!({
        "cluster": cluster(1, json!("combined")),
        "topics": [{ "name": "in" }, { "name": "out" }],
        "clients": {
            "shop": { "producer": { "topic": "in", "rate": "10/s", "count": 12 } },
            "copier": { "transactional": {
                "from": "in", "to": "out", "group": "copier", "transaction_size": 2, "abort_every": 3, "config": config,
            } },
            "reader": { "consumer": { "topics": ["out"], "group": "reader", "config": config } },
        },
        "steps": [{ "expect": { "client": "reader", "received": { "at_least": 12 } }, "within": "10s" }, { "wait": "1s" }],
    });
    let planted = [
        ("aborted-transaction-not-indexed", "received messages of reader"),
        ("transaction-offsets-dropped", "committed offsets of group copier"),
        ("/cluster/config/group.initial.rebalance.delay.ms=4000", "duration of step 0"),
        ("/cluster/config/transaction.max.timeout.ms=1000", "last error of copier"),
        ("/cluster/config/group.max.session.timeout.ms=10000", "last error of reader"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_the_quorum() {
    let document = json!({
        "cluster": cluster(1, json!(3)),
        "steps": [
            { "cut": { "between": [{ "controller": "active" }, "rest"] } },
            { "wait": "20s" }, { "heal": "all" }, { "wait": "5s" },
        ],
    });
    let planted = [
        ("pre-vote-left-out", "epochs of the quorum"),
        ("/cluster/config/controller.quorum.fetch.timeout.ms=60000", "elections of the quorum"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn planted_in_the_output_of_commands() {
    let document = json!({
        "cluster": cluster(1, json!("combined")),
        "steps": [
            { "command": "kafka-features --bootstrap-server broker-1:9092 describe" },
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --create --topic t" },
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --describe --topic t" },
            { "command": "kafka-configs --bootstrap-server broker-1:9092 --describe --all --topic t" },
        ],
    });
    let planted = [
        ("/cluster/version=\"4.0\"", "output of step 0"),
        ("/cluster/config/num.partitions=2", "output of step 2"),
        ("/cluster/config/log.retention.hours=24", "output of step 3"),
    ];
    assert_noticed(&document, &planted);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_core_is_like_itself_with_other_seeds() {
    let scenarios: u64 = if is_full() { 100 } else { 6 };
    let file = parse(include_str!("drawn.json").to_owned());
    let compare_seed = |seed| {
        let fixed = fix(&file, None, seed);
        compare(&fixed, &[fixed.variant(None).unwrap()], seed, CORE_SEEDS)
    };
    let all: Vec<Comparison> = (1..=scenarios).into_par_iter().map(compare_seed).collect();

    let differing = Vec::from_iter(
        all.iter().filter(|it| !it.differences.is_empty()).map(|it| (it.seed, &it.differences)),
    );
    let undecided = all.iter().filter(|it| it.releases[0].undecided > 0).count();
    let varying = all.iter().filter(|it| it.core_seeds > 1).count();
    println!(
        "of {scenarios}: {varying} need several seeds, {undecided} leave a subject undecided, these differ: {differing:#?}"
    );
    assert!(differing.len() <= all.len() / 100);
    assert!(undecided <= all.len() / 20);
    assert!(varying >= all.len() / 3);
}

#[test]
fn the_waits_and_faults_of_a_variant_are_fixed() {
    let document = json!({
        "cluster": cluster(2, json!(1)),
        "variants": { "short": {}, "long": {} },
        "steps": [
            { "wait": "9s", "only": ["long"] },
            { "repeat": { "times": 2, "steps": [{ "wait": "100ms" }] } },
            { "repeat": { "times": 1, "steps": [{ "wait": "1s..2s" }] } },
            { "chaos": { "for": "2s", "every": "500ms", "swarm": false, "faults": { "kill": 1 } } },
            { "wait": "3s..4s" },
        ],
    });
    let fixed = fix(&parse(document.to_string()), Some("short"), 1);
    assert!(fixed.text.contains("\"kill\"") && !fixed.text.contains(".."), "{}", fixed.text);

    let steps = &serde_json::from_str::<Value>(&fixed.text).unwrap()["steps"];
    let seconds =
        |step: &Value| scenario::units::duration(step["wait"].as_str().unwrap()).unwrap().0 / 1_000_000_000;
    assert_eq!(seconds(&steps[1]["repeat"]["steps"][0]), 1);
    assert_eq!(seconds(steps.as_array().unwrap().last().unwrap()), 3);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_start_of_chaos_waits_for_a_slower_shutdown() {
    let document = json!({
        "cluster": cluster(2, json!(1)),
        "steps": [{ "chaos": { "for": "8s", "every": "1s", "swarm": false, "faults": { "stop": 1 }, "keep": { "quorum": true } } }],
    });
    let fixed = fix(&parse(document.to_string()), None, 1);
    let slow = fixed.with_overrides(None, &[r#"/cluster/host={"fsync":"300ms"}"#.to_owned()]).unwrap();
    let steps = sim::runner::run(&slow, &Setup::of_seed(1)).unwrap().report.steps;

    assert!(steps.iter().all(|step| step.held == Some(true)), "{steps:#?}");
    let has_waited =
        |pair: &[StepReport]| pair[1].verb == VerbKind::Expect && pair[1].at_seconds > pair[0].at_seconds;
    assert!(steps.windows(2).any(has_waited), "{}", fixed.text);
}
