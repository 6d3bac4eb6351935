//! What `highwater run` prints before its experiments have ended.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Stdio};

use serde_json::json;

use crate::project::Project;

/// Starts a short run with so many outages to prove that its experiments take minutes.
fn run_with_long_experiments(project: &Project) -> Child {
    let round = json!([{ "kill": "broker-1" }, { "wait": "12s" }, { "start": "broker-1" }, { "wait": "2s" }]);
    let scenario = json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "200/s" } } },
        "steps": [{ "repeat": { "times": 100, "steps": round } }, { "stop": "shop" }],
    });
    project.write("kills.json", &scenario.to_string());

    let mut command = project.command("run kills.json --seed 1 --verify-remedy".split(' '));
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_seed_and_the_verdict_precede_the_experiments() {
    let project = Project::with(&[]);
    let mut run = run_with_long_experiments(&project);

    let mut progress = String::new();
    BufReader::new(run.stderr.as_mut().unwrap()).read_line(&mut progress).unwrap();
    run.kill().unwrap();
    let mut report = String::new();
    run.stdout.take().unwrap().read_to_string(&mut report).unwrap();
    run.wait().unwrap();

    assert!(progress.contains(" s: PASS  ") && progress.contains("looking for causes"), "{progress}");
    assert!(report.starts_with("kills, seed 1") && !report.contains("PASS"), "{report}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_report_is_the_same_when_all_remedies_are_tried() {
    let project = Project::with(&[]);
    for name in ["kill-broker-1", "consumer-group", "idle-connection"] {
        let line = format!("run {name} --seed 7");
        let plain = project.highwater(&line).stdout;
        assert!(plain.contains("\n  fix: "), "{plain}");
        assert_eq!(plain, project.highwater(&format!("{line} --film film.json")).stdout);
    }
}
