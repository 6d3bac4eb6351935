//! Regression tests for bugs that the simulator found in Highwater: each file in `scenarios/faults` must pass with the
//! seeds that showed its bug.

use std::path::{Path, PathBuf};

use account::Verdict;
use serde_json::Value;
use sim::runner::{self, Setup};

fn scenario_paths() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/faults");
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<PathBuf> =
        paths.filter(|path| path.extension().is_some_and(|e| e == "json")).collect();
    paths.sort();
    paths
}

/// Parses the seeds at the end of a scenario's `from`: "…, seed 4" or "…, seeds 3, 4, 92".
fn parse_seeds(from: &str) -> Option<Vec<u64>> {
    let (_, seeds) = from.rsplit_once(" seed ").or_else(|| from.rsplit_once(" seeds "))?;
    seeds.split(", ").map(|seed| seed.parse().ok()).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn former_bugs_stay_fixed() {
    let paths = scenario_paths();
    assert!(!paths.is_empty(), "scenarios/faults has no scenarios");
    for path in paths {
        let name = path.display();
        let file = scenario::load(&path).unwrap();
        let document: Value = file.document(None, &[]).unwrap();
        let about = document["about"].as_str().unwrap_or_else(|| panic!("{name}: \"about\" is missing"));
        let seeds = document["from"].as_str().and_then(parse_seeds);
        let scenario = file.variant(None).unwrap();
        for seed in seeds.unwrap_or_else(|| panic!("{name}: \"from\" must end with its seeds")) {
            let outcome = runner::run(&scenario, &Setup::of_seed(seed));
            let report =
                outcome.unwrap_or_else(|error| panic!("{name}, seed {seed}: {about}\n{error}")).report;
            assert_eq!(report.verdict, Verdict::Pass, "{name}, seed {seed}: {about}\n{:?}", report.reason);
        }
    }
}
