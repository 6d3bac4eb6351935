//! `cluster.version`. `tests/interop/releases versions` runs the same scenarios on each release of Apache Kafka.

use std::path::Path;

use sim::runner::{self, Setup};

/// Each behaviour, with the first release that has it.
const SINCE: [(&str, &str); 10] = [
    ("transactions", "4.0"),
    ("consumer protocol", "4.0"),
    ("the controller's default replicas", "4.3"),
    ("future timestamps", "4.0"),
    ("recovery threads", "4.0"),
    ("the controller's minimum", "4.1"),
    ("eligible leader replicas", "4.1"),
    ("unclean elections", "3.9"),
    ("sessions of fenced brokers", "4.0"),
    ("pre-vote", "4.0"),
];

fn run(file: &str, version: &str) -> account::RunReport {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/interop/apache").join(file);
    let scenario =
        scenario::load(&path).unwrap().with_overrides(None, &[format!("/cluster/version={version}")]);
    let options = Setup::of_seed(1).ignoring_failed_expectations();
    runner::run(&scenario.unwrap(), &options).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_release_has_its_own_behaviour() {
    for release in broker_core::config::RELEASES.map(ToString::to_string) {
        let reports = ["version.json", "version-quorum.json"].map(|file| run(file, &release));
        let held = reports
            .iter()
            .flat_map(|report| &report.steps)
            .filter(|step| step.held == Some(true))
            .filter_map(|step| step.note.as_deref());
        let expected = SINCE.iter().filter(|(_, since)| **since <= *release).map(|(name, _)| *name);
        assert_eq!(Vec::from_iter(held), Vec::from_iter(expected), "{release}");
        for report in &reports {
            assert!(
                report.scope.differences.is_empty() && report.violations.iter().all(|it| !it.guaranteed),
                "{release}"
            );
        }
    }
}

#[test]
fn an_older_version_runs_as_the_nearest_and_the_verdict_says_so() {
    let old = run("version.json", "2.8.1");
    let nearest = run("version.json", "3.7");
    assert_eq!(old.digest, nearest.digest);
    assert_eq!(old.scope.differences, ["Kafka 2.8 runs as 3.7, the nearest version that Highwater has"]);
    assert!(old.summary().ends_with("; 1 difference from the real cluster"), "{}", old.summary());
}
