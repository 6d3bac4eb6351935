//! The command line prints the chain of a failure and the advice on `within`, in each of its formats.

use std::process::Command;

use serde_json::{Value, json};

/// Runs a subcommand on a scenario with two brokers. Returns the exit code, and the output with its white space folded.
fn highwater(name: &str, steps: Value, args: &[&str]) -> (i32, String) {
    let scenario = json!({
        "cluster": { "brokers": 2, "controllers": 1 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
        "steps": steps,
    });
    let path = format!("{}/causes-{name}.json", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&path, scenario.to_string()).unwrap();

    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.arg(args[0]).arg(&path).args(&args[1..]).env("NO_COLOR", "1").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    (output.status.code().unwrap(), text)
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_expectation_that_is_checked_too_early_names_its_cause_and_within() {
    let steps = json!([
        { "stop": "broker-2" }, { "start": "broker-2" }, { "expect": { "topic": "orders", "isr_size": 2 } },
    ]);
    for args in
        [&["run", "--seed", "1"][..], &["run", "--seed", "1", "--quiet"], &["sweep", "--seeds", "1..2"]]
    {
        let (code, text) = highwater("early", steps.clone(), args);
        assert_eq!(code, 1, "{text}");
        assert!(text.contains(": broker-2 is not in the ISR of orders-0"), "{text}");
        assert!(text.contains("s later: add \"within\": \""), "{text}");
    }

    let (_, text) = highwater("early", steps, &["run", "--seed", "1", "--json"]);
    let report: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(report["causes"][0]["kind"], "out_of_sync");
    assert!(report["advice"].as_str().unwrap().contains("within"));
}

#[test]
fn a_run_that_passes_names_a_replica_that_stays_out_of_sync() {
    let steps = json!([
        { "names": { "fault": "unknown", "of": ["broker-1"], "at": ["broker-2"] } },
        { "stop": "broker-2" }, { "start": "broker-2" }, { "wait": "15s" },
    ]);
    let (code, text) = highwater("out", steps, &["run", "--seed", "1"]);

    let expected = "At the end, broker-2 is not in the ISR of orders-0, because broker-2 cannot resolve the name of broker-1";
    assert!(code == 0 && text.contains(expected), "{text}");
}
