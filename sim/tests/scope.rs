//! What a verdict says about faults without an effect, and about clients that achieved nothing.

use std::path::Path;

use reports::RunReport;
use reports::scope::Unapplied::{self, AlreadyDown, Failed, NeverFired, NotReached};
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

fn run(steps: &Value) -> RunReport {
    let file = json!({
        "title": "Scope",
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "20/s", "restart": "5s" } },
            "late": { "producer": { "topic": "orders", "start": "later" } },
        },
        "steps": steps,
    });
    let scenario =
        scenario::parse(Path::new("scope.json"), file.to_string()).and_then(|file| file.variant(None));
    runner::run(&scenario.unwrap_or_else(|error| panic!("{error}")), &RunOptions::of_seed(1)).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_faults_that_take_effect_are_applied() {
    let wait = json!({ "wait": "1s" });
    let intercept = |api| json!({ "intercept": { "api": api, "do": "hold", "optional": true } });
    let slow = |after| json!({ "disk": { "node": "broker-2", "fault": "slow", "stall": "1ms..2ms", "after": after } });
    let kill = |name| json!({ "kill": name });
    let pause = json!([{ "pause": "broker-2" }, { "resume": "broker-2" }]);
    let table: [(Value, u64, &[Unapplied]); 6] = [
        (json!([intercept("Produce"), intercept("EndTxn"), wait]), 1, &[NeverFired]),
        (json!([slow("100ms"), slow("1h"), wait, { "heal": "everything" }]), 1, &[NeverFired]),
        (json!([wait, kill("shop"), kill("shop")]), 1, &[AlreadyDown]),
        (json!([{ "wipe": "broker-2" }, kill("broker-1")]), 0, &[Failed, NotReached]),
        (json!([{ "repeat": { "times": 3, "steps": pause } }, wait]), 3, &[]),
        (json!([{ "roll": "brokers" }, { "stop": "shop" }]), 1, &[]),
    ];
    for (steps, applied, unapplied) in table {
        let scope = run(&steps).scope;
        let reasons: Vec<Unapplied> = scope.unapplied_faults.iter().map(|fault| fault.reason).collect();
        assert_eq!((scope.applied_faults, &reasons[..]), (applied, unapplied), "{steps}");
    }
}

#[test]
fn a_client_that_never_started_is_named() {
    let document = reports::json::document(&run(&json!([{ "wait": "1s" }])));
    assert_eq!(
        document["idle"],
        json!([{ "name": "late", "work": "write", "reason": "it was never started" }])
    );
}
