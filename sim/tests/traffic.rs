//! Per-batch events take the traffic fast path unless a film is recorded. The report is the same either way.

use std::path::Path;

use account::RunReport;
use sim::runner::{self, Setup};

#[test]
#[ignore = "slow: cargo slow-tests"]
fn report_is_the_same_on_the_fast_and_general_path() {
    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    for name in
        ["labs/acks-1-loses", "labs/consumer-group-of-two", "labs/transaction-torn", "chaos/chaos-small"]
    {
        let file = scenario::load(&scenarios.join(format!("{name}.json"))).unwrap_or_else(|e| panic!("{e}"));
        let scenario = file.variant(None).expect("the base scenario is valid");
        let report = |film| {
            let outcome =
                runner::run(&scenario, &if film { Setup::of_seed(3).filmed() } else { Setup::of_seed(3) })
                    .expect("the scenario runs");
            RunReport { wall_seconds: 0.0, ..outcome.report }
        };
        assert_eq!(report(false), report(true), "{name}");
    }
}
