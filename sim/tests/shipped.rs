//! Runs every shipped scenario and variant with one seed, and compares its verdict and digest with `shipped.txt`.
//!
//! If runs change on purpose, `UPDATE_DIGESTS=1 cargo slow-tests shipped::` records the new digests, and adds new scenarios.
//! An update never changes a recorded verdict, and expects a new scenario to pass. To add one that should fail, first write
//! its line with the expected verdict and a placeholder for the digest.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rayon::prelude::*;
use scenario::Scenario;
use sim::runner::{self, Setup};

use crate::{labs, sweeps};

const RECORD: &str = "sim/tests/shipped.txt";
const SEED: u64 = 1;

/// A digest of users' programs depends on the installed interpreters and libraries. `tests/interop/programs` runs them.
const PROGRAMS: &str = "scenarios/programs";
/// Only Apache Kafka's nodes can change their release. `tests/interop/releases` tests upgrades.
const NEEDS_KAFKA: &str = "examples/upgrade.json";

/// Together, these runs take longer than all others, so only a full sweep makes them.
const LONG_RUNS: [&str; 6] = [
    "scenarios/bench/hundred-brokers.json",
    "scenarios/bench/large-group.json",
    "scenarios/bench/large-group.json:sticky",
    "scenarios/bench/reference-failover.json:ten-times-as-long",
    "scenarios/bench/soak.json",
    "scenarios/bench/soak.json:six-hours",
];

/// The folders whose expected rates are meant to show that clients have recovered.
const STEADY_TRAFFIC: [&str; 3] = ["scenarios/course/", "scenarios/kills/", "scenarios/labs/"];

#[derive(PartialEq)]
struct Ending {
    verdict: String,
    digest: String,
}

/// The key is the name of a run: the path of its file, followed by `:` and the variant if it has one.
type Endings = BTreeMap<String, Ending>;

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_scenario_has_its_recorded_verdict_and_digest() {
    let is_updating = std::env::var_os("UPDATE_DIGESTS").is_some();
    let mut recorded = read_record();
    let mut scenarios = load_all();

    if !is_updating {
        for name in sweeps::size(&LONG_RUNS[..], &[]) {
            scenarios.remove(*name).expect("each long run exists");
            recorded.remove(*name);
        }
    }
    let found: Endings =
        scenarios.par_iter().map(|(name, scenario)| (name.clone(), run(name, scenario))).collect();

    let other_verdicts: Vec<String> = found
        .iter()
        .filter_map(|(name, now)| {
            let expected = recorded.get(name).map_or("pass", |before| &before.verdict);
            (now.verdict != expected).then(|| format!("{name}: found {}, expected {expected}", now.verdict))
        })
        .collect();
    assert!(
        other_verdicts.is_empty(),
        "with seed {SEED}, these runs have another verdict than in {RECORD}:\n{}",
        other_verdicts.join("\n")
    );

    if is_updating {
        write_record(&found);
        return;
    }

    let names: BTreeSet<&String> = found.keys().chain(recorded.keys()).collect();
    let changed: Vec<&str> = names
        .into_iter()
        .filter(|name| found.get(*name) != recorded.get(*name))
        .map(String::as_str)
        .collect();
    assert!(
        changed.is_empty(),
        "these runs are new, are gone, or have another digest than in {RECORD}:\n{}\n\
         If that is intended, run `UPDATE_DIGESTS=1 cargo slow-tests shipped::`, and say why in the commit",
        changed.join("\n")
    );
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is inside the workspace")
}

/// Returns the paths of a folder's entries. All paths are relative to the root, and have slashes on Windows too.
fn entries(folder: &str) -> Vec<String> {
    let listing = std::fs::read_dir(root().join(folder)).expect("the folder is readable");
    let names = listing.map(|entry| entry.expect("the entry is readable").file_name());
    names.map(|name| format!("{folder}/{}", name.display())).collect()
}

/// Returns the scenario of each run by its name.
fn load_all() -> BTreeMap<String, Scenario> {
    let mut folders = entries("scenarios");
    folders.retain(|folder| root().join(folder).is_dir());
    folders.push("examples".to_owned());
    let paths = folders.iter().flat_map(|folder| entries(folder)).filter(|path| path.ends_with(".json"));

    let mut scenarios = BTreeMap::new();
    for path in paths {
        // A file that cannot run here must still be valid.
        let file = scenario::load(&root().join(&path)).unwrap_or_else(|error| panic!("{error}"));
        if path.starts_with(PROGRAMS) || path == NEEDS_KAFKA {
            continue;
        }

        let load = |variant: Option<&str>| file.variant(variant).unwrap_or_else(|error| panic!("{error}"));
        for variant in &file.variants {
            scenarios.insert(format!("{path}:{variant}"), load(Some(variant.as_str())));
        }
        scenarios.insert(path, load(None));
    }
    scenarios
}

fn run(name: &str, scenario: &Scenario) -> Ending {
    let outcome = runner::run(scenario, &Setup::of_seed(SEED));
    let report = outcome.unwrap_or_else(|error| panic!("{name}: {error}")).report;

    if STEADY_TRAFFIC.iter().any(|folder| name.starts_with(folder)) {
        labs::assert_no_burst(scenario, &report);
    }
    Ending { verdict: report.verdict.name().to_owned(), digest: report.digest }
}

fn read_record() -> Endings {
    let text = std::fs::read_to_string(root().join(RECORD)).expect("the record is readable");
    let parse = |line: &str| match line.splitn(3, ' ').collect::<Vec<_>>()[..] {
        [digest, verdict, name] => {
            (name.to_owned(), Ending { verdict: verdict.to_owned(), digest: digest.to_owned() })
        }
        _ => panic!("{RECORD}: found {line:?}, expected a digest, a verdict and a name"),
    };
    text.lines().map(parse).collect()
}

fn write_record(endings: &Endings) {
    let lines: Vec<String> = endings
        .iter()
        .map(|(name, Ending { verdict, digest })| format!("{digest} {verdict} {name}\n"))
        .collect();
    std::fs::write(root().join(RECORD), lines.concat()).expect("the record is writable");
}
