//! Runs one set of scenarios in the simulator and on real nodes. Each step must have the same result in both.

use std::process::Command;

use serde_json::Value;

/// Returns the verdict of a run, and for each step whether it held.
fn results(name: &str, options: &[&str]) -> (Value, Vec<Value>) {
    let file = format!("{}/tests/data/environments/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.args(["run", &file, "--seed", "1", "--json"]).args(options).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    println!("{options:?}: {}", report["why"]);
    let held: Vec<Value> =
        report["steps"].as_array().unwrap().iter().map(|step| step["held"].clone()).collect();
    assert_eq!(held[0], true, "{report}");
    (report["verdict"].clone(), held)
}

fn assert_verdict_in_both(name: &str, verdict: &str) {
    let simulated = results(name, &[]);
    assert_eq!(simulated.0, verdict);
    assert_eq!(results(name, &["--live"]), simulated);
}

#[test]
fn heal_everything_ends_latency() {
    assert_verdict_in_both("heal-ends-latency", "pass");
}

#[test]
fn power_off_loses_no_replicated_message() {
    assert_verdict_in_both("power-off", "pass");
}

#[test]
fn paused_consumer_catches_up() {
    assert_verdict_in_both("paused-consumer", "pass");
}

#[test]
fn pause_of_a_failed_client_does_nothing() {
    assert_verdict_in_both("failed-client", "pass");
}

#[test]
fn unmet_expectation_fails_the_same_step() {
    assert_verdict_in_both("unmet-expectation", "expectation");
}
