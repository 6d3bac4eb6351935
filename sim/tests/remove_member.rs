//! End-to-end tests of `remove_member`.

use std::path::Path;

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Runs the steps once two consumers with this `group.protocol` share a topic.
fn run(protocol: &str, steps: &[Value]) -> RunReport {
    let stable = json!({ "expect": { "group": "g", "state": "Stable", "members": 2 }, "within": "60s" });
    let file = json!({
        "title": "Removal of members",
        "cluster": { "brokers": 1, "config": { "offsets.topic.num.partitions": 1 } },
        "topics": [{ "name": "orders", "partitions": 2 }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "10/s", "keys": 8 } },
            "billing": { "consumer": { "topics": ["orders"], "group": "g", "instances": 2,
                                       "config": { "group.protocol": protocol } } },
        },
        "steps": ([&[stable.clone(), json!({ "wait": "7s" })], steps, &[stable]].concat()),
    });
    let scenario =
        scenario::parse(Path::new("removal.json"), file.to_string()).unwrap().variant(None).unwrap();
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn removed_members_join_again() {
    for protocol in ["classic", "consumer"] {
        for (client, left) in [("billing.2", 1), ("billing", 0)] {
            let removal = json!({ "remove_member": { "group": "g", "client": client } });
            let report = run(protocol, &[removal, json!({ "expect": { "group": "g", "members": left } })]);
            assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
        }
    }
}

#[test]
fn removal_fails_if_it_selects_no_member() {
    let report = run("classic", &[json!({ "remove_member": { "group": "g", "client": "shop" } })]);
    assert_eq!(report.verdict, Verdict::Expectation);
    let reason = report.reason.unwrap();
    assert!(reason.contains("no member of group g has the client.id shop; it has billing."), "{reason}");
}
