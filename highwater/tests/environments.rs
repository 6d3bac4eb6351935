//! Runs one set of scenarios in the simulator, on real nodes and in a session. Each step must have the same
//! result in all. A session has no declared clients, so it runs only the scenarios without them.

use std::process::Command;

use serde_json::Value;

use crate::control::Up;

fn file(name: &str) -> String {
    format!("{}/tests/data/environments/{name}.json", env!("CARGO_MANIFEST_DIR"))
}

/// Returns the verdict of a run, and for each step whether it held.
fn results(name: &str, options: &[&str]) -> (Value, Vec<Value>) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.args(["run", &file(name), "--seed", "1", "--json"]).args(options).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    println!("{options:?}: {}", report["why"]);
    let held: Vec<Value> =
        report["steps"].as_array().unwrap().iter().map(|step| step["held"].clone()).collect();
    assert_eq!(held[0], true, "{report}");
    (report["verdict"].clone(), held)
}

fn assert_verdict_in_both(name: &str, verdict: &str) -> Vec<Value> {
    let simulated = results(name, &[]);
    assert_eq!(simulated.0, verdict);
    assert_eq!(results(name, &["--live"]), simulated);
    simulated.1
}

/// Also sends the steps one by one to the cluster of `highwater up`, up to the first that fails.
fn assert_verdict_in_all(name: &str, verdict: &str) {
    let expected = assert_verdict_in_both(name, verdict);
    let scenario: Value = serde_json::from_slice(&std::fs::read(file(name)).unwrap()).unwrap();
    let up = Up::spawn(Up::command("--exit-on-stdin-close").arg(file(name)));
    for (step, held) in scenario["steps"].as_array().unwrap().iter().zip(expected) {
        let (code, text) = up.ctl(&["step", "-"], &step.to_string());
        assert_eq!(held, code == 0, "{step}: {text}");
        if code != 0 {
            break;
        }
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn combined_nodes_with_any_ids_fail_over() {
    assert_verdict_in_all("combined-nodes", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn users_and_acls_apply() {
    assert_verdict_in_all("users-and-acls", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn heal_everything_ends_latency() {
    assert_verdict_in_both("heal-ends-latency", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn power_off_loses_no_replicated_message() {
    assert_verdict_in_both("power-off", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn paused_consumer_catches_up() {
    assert_verdict_in_both("paused-consumer", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn pause_of_a_failed_client_does_nothing() {
    assert_verdict_in_both("failed-client", "pass");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn unmet_expectation_fails_the_same_step() {
    assert_verdict_in_all("unmet-expectation", "expectation");
}
