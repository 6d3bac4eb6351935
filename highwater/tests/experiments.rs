//! The experiments of proofs, as the command line prints and repeats them.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

/// Runs a command line as a report prints it, and returns the exit code and all output.
fn shell(dir: &Path, line: &str) -> (Option<i32>, String) {
    let words = shlex::split(line).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.args(&words[1..]).current_dir(dir).env("NO_COLOR", "1").output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Writes `s.json`, whose expectation fails only with three voters, of which two are dead.
fn folder() -> tempfile::TempDir {
    let kills = json!({ "repeat": { "each": ["controller-101", "controller-102"], "as": "voter", "steps": [{ "kill": "voter" }] } });
    let scenario = json!({
        "cluster": { "brokers": 2, "controllers": 5 },
        "steps": [{ "wait": "1s" }, { "kill": "broker-2" }, kills, { "wait": "9s" },
            { "expect": { "quorum": true, "leader": { "not": "none" } } }],
    });
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("s.json"), scenario.to_string()).unwrap();
    dir
}

const RUN: &str = "highwater run s.json --seed 1 --set /cluster/controllers=3";

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_printed_command_repeats_its_experiment() {
    let dir = folder();
    let document: Value = serde_json::from_str(&shell(dir.path(), &format!("{RUN} --json")).1).unwrap();
    assert_eq!(document["proof"]["needs"], json!([["2.0#2"], ["2.0#1"]]));

    let (_, verbose) = shell(dir.path(), &format!("{RUN} -v"));
    let experiments = document["proof"]["experiments"].as_array().unwrap();
    assert_eq!(experiments.len(), 3);
    for experiment in experiments {
        let command = experiment["command"].as_str().unwrap();
        assert!(verbose.contains(&format!("\n  {command}\n")), "{command} is not in\n{verbose}");

        let (code, page) = shell(dir.path(), command);
        assert_eq!(code, Some(if experiment["occurs"] == true { 1 } else { 0 }), "{page}");
        assert!(page.contains("left out: kill") && page.ends_with(&format!("{command}\n")), "{page}");
    }

    let (_, brief) = shell(dir.path(), RUN);
    assert!(brief.contains("cause: step 2.0 #1 at 1.0 s") && brief.contains("it needs both"), "{brief}");
}

#[test]
fn a_command_is_blamed_in_any_spelling() {
    let dir = tempfile::tempdir().unwrap();
    for action in ["--delete", "-delete"] {
        let scenario = json!({
            "cluster": { "brokers": 1 },
            "topics": [{ "name": "orders" }],
            "steps": [
                { "command": format!("kafka-topics --bootstrap-server broker-1:9092 {action} --topic orders") },
                { "wait": "1s" },
                { "expect": { "partition": "orders-0", "leader": 1 } },
            ],
        });
        std::fs::write(dir.path().join("s.json"), scenario.to_string()).unwrap();

        let (_, text) = shell(dir.path(), "highwater run s.json --seed 1");
        assert!(text.contains("cause: step 0 at 0.0 s"), "{text}");
    }
}

#[test]
fn an_experiment_has_its_own_answer() {
    let scenario = json!({
        "about": "Who leads?",
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "steps": [{ "wait": "1s" }, { "kill": "broker-1" }, { "wait": "15s" }],
    });
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("s.json"), scenario.to_string()).unwrap();

    let has_new_leader = |line: &str| shell(dir.path(), line).1.contains("broker-2 leads");
    assert!(has_new_leader("highwater run s.json --seed 1"));
    assert!(!has_new_leader("highwater run s.json --seed 1 --without 1"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_experiment_repeats_and_other_latencies_change_it() {
    let dir = folder();
    let digest = |options: &str| {
        let (code, text) = shell(dir.path(), &format!("{RUN} --json --without 2 {options}"));
        assert_eq!(code, Some(0), "{text}");
        serde_json::from_str::<Value>(&text).unwrap()["digest"].take()
    };
    assert_eq!(digest(""), digest("--check-determinism"));
    assert_ne!(digest(""), digest("--other-latencies 1:1"));
}

#[test]
fn a_mistaken_experiment_is_refused() {
    let dir = folder();
    for (line, words) in [
        (format!("{RUN} --without 3"), "the faults are 1 (kill broker-2), 2.0#1 "),
        (format!("{RUN} --other-latencies 1"), "such as 3:1"),
        (format!("{RUN} --without 1 --record r"), "cannot be used with"),
        (format!("{RUN} --without 1 --verify-remedy"), "cannot be used with"),
        ("highwater run s.json --without 1".to_owned(), "--seed"),
    ] {
        let (code, text) = shell(dir.path(), &line);
        assert!(code == Some(2) && text.contains(words), "{line}: {text}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_experiment_that_prevents_a_required_violation_passes() {
    let (code, text) = shell(folder().path(), "highwater run acks-1-loses --seed 7 --without 5 -q");
    assert!(code == Some(0) && text.contains("all present"), "{text}");
}

#[test]
fn an_experiment_does_not_excuse_a_violation_that_the_original_lacks() {
    let dir = folder();
    let scenario = json!({
        "cluster": { "brokers": 2 },
        "steps": [{ "wait": "1s" }, { "kill": "broker-2" }, { "wait": "1s" }],
        "finally": { "violations": ["lost-write"] },
    });
    std::fs::write(dir.path().join("lacks.json"), scenario.to_string()).unwrap();

    for options in ["", "--without 1", "--other-latencies 1:1"] {
        let (code, text) = shell(dir.path(), &format!("highwater run lacks.json --seed 1 -q {options}"));
        assert!(code == Some(3) && text.contains("was expected and not found"), "{options}: {text}");
    }
}
