//! A run is identical under madsim and under the plain runtime.
#![cfg(madsim)]

use std::path::Path;

use sim::runner::{self, RunOptions};
use world::Runtime;

#[test]
fn every_lab_has_one_digest_in_both_runtimes() {
    let labs = Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the crate is inside the workspace")
        .join("scenarios/labs");
    let mut compared = 0;
    for entry in std::fs::read_dir(labs).expect("the labs directory is readable") {
        let path = entry.expect("the directory entry is readable").path();
        let file = scenario::load(&path).unwrap_or_else(|e| panic!("{e}"));
        let scenario = file.variant(None).expect("the base scenario is valid");
        let options = RunOptions::of_seed(3);
        let digest = |runtime| {
            runner::run(&scenario, &RunOptions { runtime, ..options.clone() })
                .expect("the scenario runs")
                .report
                .digest
        };
        assert_eq!(digest(Runtime::Plain), digest(Runtime::Madsim), "{}", path.display());
        compared += 1;
    }
    assert!(compared > 30, "only {compared} labs were found");
}
