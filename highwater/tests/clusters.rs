//! Scenarios with several clusters, through the command line.

use std::process::{Command, Output};

use serde_json::{Value, json};

const SCENARIO: &str = "data-centre-cut";

fn highwater(args: &[&str]) -> Output {
    let command = Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).env("NO_COLOR", "1").output();
    command.expect("the binary starts")
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_report_and_the_picture_name_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let svg = dir.path().join("run.svg");
    let picture = ["--svg", svg.to_str().unwrap(), "--svg-of", "dc2/orders-0"];
    let output = highwater(&[&["run", SCENARIO, "--seed", "1", "--json"], &picture[..]].concat());
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["clusters"], json!(["dc1", "dc2"]));
    let groups: Vec<&String> = report["groups"].as_object().unwrap().keys().collect();
    assert_eq!(groups, ["dc1/billing", "dc2/billing"]);
    let svg = std::fs::read_to_string(svg).unwrap();
    assert!(svg.contains("dc2-broker-1") && !svg.contains("dc1-broker"));
}

#[test]
fn real_nodes_refuse_several_clusters() {
    for (args, expected) in [
        (&["run", SCENARIO, "--live"][..], "real nodes run one cluster"),
        (&["up", SCENARIO, "--port", "0"], "it has the clusters dc1, dc2: choose one with --cluster NAME"),
    ] {
        let output = highwater(args);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(expected), "{args:?}: {error}");
    }
}
