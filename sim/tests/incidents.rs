//! Each scenario of `scenarios/incidents` is explained by its cause, and its variant `repaired` has no such outage.

use std::path::{Path, PathBuf};

use account::{OutageReport, RunReport, Verdict};
use sim::runner::{self, Setup};

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/incidents")
}

fn run(name: &str, variant: Option<&str>) -> RunReport {
    let file =
        scenario::load(&folder().join(format!("{name}.json"))).unwrap_or_else(|error| panic!("{error}"));
    let report = runner::run(&file.variant(variant).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

/// Checks that `cause`, a kind of cause, is in the main chain of an outage, and in no chain of the repaired variant.
fn check(name: &str, cause: &str) {
    let incident = run(name, None);
    let is_explained = |outage: &OutageReport| outage.causes().iter().any(|it| it.kind.name() == cause);
    assert!(incident.outages.iter().any(is_explained), "{}", reports::terminal::render(&incident));
    let repaired = run(name, Some("repaired"));
    let mut phases = repaired.outages.iter().flat_map(|outage| &outage.phases);
    let remains = phases.any(|phase| phase.causes.iter().any(|it| it.kind.name() == cause));
    assert!(!remains, "{}", reports::terminal::render(&repaired));
}

macro_rules! incidents {
    ($($test:ident: $cause:literal,)*) => {
        $(
            #[test]
            #[ignore = "slow: cargo slow-tests"]
            fn $test() {
                check(&stringify!($test).replace('_', "-"), $cause);
            }
        )*

        #[test]
        fn every_incident_has_a_test() {
            assert_eq!(std::fs::read_dir(folder()).unwrap().count(), [$($cause),*].len());
        }
    };
}

incidents! {
    expired_offsets: "offsets_expired",
    full_disk: "disk_full",
    hasty_roll: "old_session",
    idle_connection: "idle_timeout",
    offsets_on_one_broker: "no_coordinator",
    orphaned_transaction: "open_transaction",
    poison_record: "fatal_record",
    poll_too_slow: "poll_interval",
    stale_address: "no_bootstrap",
    two_replicas_in_a_rack: "below_min_isr",
    unthrottled_move: "bandwidth",
    wrong_cluster_id: "cluster_id",
}
