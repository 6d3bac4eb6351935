//! A run that fails in several ways has each of them red in its reports, and the exit code of the worst.

use serde_json::{Value, json};

use crate::project::{Project, loses_ten_messages};

/// The cases of JUnit, or the rules of SARIF.
type Names = &'static [&'static str];

/// Returns the names of the failed cases of a JUnit report.
fn failed_cases(junit: &str) -> Vec<&str> {
    let failed = junit.split("<testcase name=\"").skip(1).filter(|case| case.contains("<failure "));
    failed.map(|case| case.split_once('"').unwrap().0).collect()
}

#[test]
fn every_failed_check_is_red() {
    const INVARIANT: &str = "invariant &quot;own&quot;";
    let broken = json!([{ "name": "own", "always": { "topic": "orders", "isr_size": 2 } }]);
    let unmeasured = json!([{ "name": "own", "always": { "client": "idle", "latency": { "p99": "1s" } } }]);
    let allowed = json!({ "violations": { "allow": ["lost-write"] } });
    let unmet = json!({ "expect": [{ "partition": "orders-0", "leader": 1 }] });
    let lacking = json!({ "violations": { "has": ["duplicate"], "allow": ["lost-write"] } });

    let rows: [(&Value, Value, i32, Names, Names); 5] = [
        (&broken, allowed, 3, &[INVARIANT], &["invariant"]),
        (&broken, json!({}), 3, &["checkers", INVARIANT], &["lost-write", "invariant"]),
        (&broken, lacking, 3, &["checkers", INVARIANT], &["violation", "invariant"]),
        (&unmeasured, json!({}), 3, &["checkers", INVARIANT], &["lost-write", "expectation"]),
        // The failure that ends a run names its verdict.
        (&broken, unmet, 1, &["checkers", "the end", INVARIANT], &["lost-write", "expectation", "invariant"]),
    ];
    for (invariants, finally, code, cases, rules) in rows {
        let mut scenario = loses_ten_messages();
        scenario["clients"]["idle"] = json!({ "producer": { "topic": "orders", "start": "later" } });
        scenario["invariants"] = invariants.clone();
        scenario["finally"] = finally;

        let project = Project::with(&[("a.json", scenario)]);
        project.highwater("run a.json --seed 1 -q --junit a.xml --sarif a.sarif").assert(code, &[]);
        let junit = project.read("a.xml");
        assert_eq!(failed_cases(&junit), cases, "{junit}");

        let sarif = project.read_json("a.sarif");
        let errors =
            sarif["runs"][0]["results"].as_array().unwrap().iter().filter(|it| it["level"] == "error");
        assert_eq!(Vec::from_iter(errors.map(|it| it["ruleId"].as_str().unwrap())), rules, "{junit}");
    }
}
