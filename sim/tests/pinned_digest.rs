//! Pins one digest, so that runs change only on purpose.

use std::path::Path;

use sim::runner::{self, RunOptions};

/// Digest of `highwater run stop-broker-1 --seed 7`.
const PINNED: &str = "b374ef0d21dc6f0df62e27687f62e37f08";

#[test]
#[ignore = "slow: cargo slow-tests"]
fn pinned_digest_is_unchanged() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is inside the workspace");
    let file = scenario::load(&root.join("scenarios/labs/stop-broker-1.json")).expect("the scenario loads");
    let scenario = file.variant(None).expect("the base scenario is valid");
    let options = RunOptions::of_seed(7);
    let digest = runner::run(&scenario, &options).expect("the scenario runs").report.digest;
    assert_eq!(
        digest, PINNED,
        "stop-broker-1 with seed 7 has a different digest. If that is intended, pin the new digest here and \
         check that CHANGELOG.md tells users to replace their digests"
    );
}
