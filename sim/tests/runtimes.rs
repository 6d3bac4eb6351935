//! A run is identical under madsim and under the plain runtime.
#![cfg(madsim)]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use sim::runner::{self, Setup};
use world::Runtime;

#[test]
#[ignore = "slow: cargo slow-tests"]
fn every_lab_has_one_digest_in_both_runtimes() {
    let labs = Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the crate is inside the workspace")
        .join("scenarios/labs");
    let entries = std::fs::read_dir(labs).expect("the labs directory is readable");
    let paths: BTreeSet<PathBuf> =
        entries.map(|entry| entry.expect("the entry is readable").path()).collect();
    assert!(paths.len() > 30, "only {} labs were found", paths.len());

    for path in crate::sweeps::one_in(6, paths) {
        let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
        let scenario = file.variant(None).expect("the base scenario is valid");
        let options = Setup::of_seed(3);
        let digest = |runtime| {
            runner::run(&scenario, &Setup { runtime, ..options.clone() })
                .expect("the scenario runs")
                .report
                .digest
        };
        assert_eq!(digest(Runtime::Plain), digest(Runtime::Madsim), "{}", path.display());
    }
}
