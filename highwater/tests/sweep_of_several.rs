//! `highwater sweep` with several files and folders. The sweeps of the single files are the reference.

use serde_json::{Value, json};

use crate::project::{Project, expects_leader, loses_ten_messages};

/// Two scenarios in the folder fail at the same step, and one of them is a copy of the other.
fn project() -> Project {
    let mut with_variant = expects_leader(1);
    with_variant["variants"] = json!({ "same": {} });
    Project::with(&[
        ("all/a.json", expects_leader(2)),
        ("all/b.json", with_variant),
        ("all/deep/a.json", expects_leader(2)),
        ("all/package.json", json!({ "name": "no scenario" })),
        ("all/.hidden/c.json", expects_leader(2)),
        ("loss.json", loses_ten_messages()),
    ])
}

const FILES: [&str; 4] = ["all/a.json", "all/b.json", "all/deep/a.json", "loss.json"];

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_scenario_has_the_runs_of_its_own_sweep() {
    let project = project();
    let sweep = project.highwater("sweep all loss.json ./all/b.json --seeds 1..2 --json");
    sweep.assert(1, &["all/package.json is not a scenario"]);
    let document = sweep.json();
    assert_eq!(document["scenarios"], json!(FILES));
    assert_eq!(document["skipped"], json!(["all/package.json"]));

    for file in FILES {
        let mut runs = document["runs"].as_array().unwrap().clone();
        runs.retain_mut(|run| run.as_object_mut().unwrap().shift_remove("scenario").unwrap() == file);
        let alone = project.highwater(&format!("sweep {file} --seeds 1..2 --json")).json();
        assert_eq!(Value::from(runs), alone["runs"], "{file}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn there_is_one_verdict_and_each_report_names_the_failed_files() {
    let project = project();
    let sweep = project.highwater(
        "sweep all loss.json --seeds 1..12 --junit j.xml --sarif s --github --html out --html-runs 1",
    );
    sweep.assert(
        1,
        &["--> all/a.json:", "--> all/deep/a.json:", "12 ended in this way", "::error file=all/deep/a.json,"],
    );
    sweep.assert(1, &["FAIL 24 of 60 runs failed in 2 of 4 scenarios, seeds 1..12, 1 path skipped"]);
    sweep.assert(1, &["::warning file=all/package.json,"]);

    let junit = project.read("j.xml");
    assert!(
        junit.contains("<testsuites name=\"highwater\" tests=\"10\" skipped=\"0\" failures=\"2\""),
        "{junit}"
    );
    assert_eq!(
        junit.matches("<testsuite ").count(),
        FILES.len() + 1,
        "one has the warning about package.json"
    );
    let sarif = project.read_json("s");
    for file in ["all/a.json", "all/deep/a.json"] {
        let command = format!("highwater run {file} --seed 1");
        let mut rests = junit.split(command.as_str()).skip(1);
        assert!(rests.any(|rest| !rest.starts_with(|next: char| next.is_ascii_digit())), "{junit}");
        let results = sarif["runs"][0]["results"].as_array().unwrap().iter();
        let of_file =
            results.filter(|it| it["locations"][0]["physicalLocation"]["artifactLocation"]["uri"] == file);
        assert_eq!(of_file.count(), 1);
    }
    assert_eq!(project.read("out/index.html").matches("\">Open seed 1").count(), 2);
    assert_eq!(
        std::collections::BTreeSet::from_iter(sweep.stdout.lines().filter(|it| it.contains("seed 1: out/")))
            .len(),
        2
    );

    project
        .highwater("sweep all loss.json --seeds 1..1 --fail-on-loss -q")
        .assert(3, &["in 3 of 4 scenarios"]);
    project
        .highwater("sweep all/b.json loss.json --seeds 1..1 -q")
        .assert(0, &["PASS 3 runs passed in 2 scenarios"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn merged_shards_are_the_whole_sweep() {
    let project = project();
    let sweep = "sweep all --seeds 1..3 --matrix /limit=1h,2h";
    project.highwater(&format!("{sweep} --shard 1/2 --jsonl one"));
    project.highwater(&format!("{sweep} --shard 2/2 --jsonl two"));

    let whole = project.highwater(&format!("{sweep} --json")).json();
    let merged = project.highwater(&format!("{sweep} --json --merge two one")).json();
    for key in ["done", "digest", "verdicts", "cases"] {
        assert_eq!(merged[key], whole[key], "{key}");
    }
    let respelled = sweep.replace("all", "./all");
    assert_eq!(
        project.highwater(&format!("{respelled} --json --merge two one")).json()["done"],
        whole["done"]
    );
    project.highwater(&format!("{sweep} --merge one")).assert(2, &["the first is seed 2 of all/a.json"]);
}

#[test]
fn a_budget_that_runs_out_fails_every_suite() {
    let project = project();
    let sweep =
        project.highwater("sweep all/b.json loss.json --seeds 1..1000000 --budget 1ms --junit j.xml -q");
    sweep.assert(7, &["UNDECIDED"]);
    let junit = project.read("j.xml");
    let suites = junit.split("<testsuite ").skip(1);
    assert_eq!(suites.filter(|suite| suite.contains("type=\"unfinished\"")).count(), 2, "{junit}");
}

#[test]
fn nothing_runs_unless_everything_can() {
    let project = project();
    project.highwater("sweep all --variant same").assert(2, &["all/a.json: there is no variant"]);
    project.highwater("sweep all --set acks=all").assert(2, &["acks is a setting of clients"]);
    project
        .highwater("sweep all loss.json --set /clients/x/count=1")
        .assert(2, &["the scenario is all/b.json"]);
    project.highwater("sweep all --junit all/b.json").assert(2, &["would be overwritten"]);
    project.write("empty/notes.txt", "");
    project.highwater("sweep loss.json empty").assert(2, &["empty: this folder has no scenario"]);

    project.write("all/cut.json", "{ \"title\": ");
    project.write("all/typo.json", r#"{ "cluster": { "brokers": 1 }, "stpes": [] }"#);
    let sweep = project.highwater("sweep all --junit j.xml");
    sweep.assert(2, &["all/cut.json", "all/typo.json"]);
    assert_eq!(sweep.stdout, "");
    assert_eq!(project.read("j.xml").matches("type=\"invalid\"").count(), 2);
}

#[test]
fn a_broken_scenario_is_not_taken_for_another_kind_of_file() {
    let project = project();
    project.write("all/conflict.json", &format!("<<<<<<< HEAD\n{}\n=======\n", expects_leader(1)));
    project.write("all/capitals.json", r#"{ "Cluster": { "brokers": 3 }, "Steps": [] }"#);
    project.highwater("sweep all --junit j.xml").assert(2, &["all/conflict.json", "all/capitals.json"]);
    assert_eq!(project.read("j.xml").matches("type=\"invalid\"").count(), 2);
    project.highwater("run all/conflict.json").assert(2, &["not JSON"]);
}

#[cfg(unix)]
#[test]
fn a_link_to_a_folder_is_reported_as_skipped() {
    let project = Project::with(&[("own/a.json", expects_leader(1)), ("shared/b.json", expects_leader(2))]);
    project.link("own/shared", "../shared");
    let sweep = project.highwater("sweep own --seeds 1..1 -q --github");
    sweep.assert(7, &["in 1 scenario, seeds 1..1, 1 path skipped", "::error file=own/shared,"]);

    // What is named is swept, so nothing is left to report.
    let named = project.highwater("sweep own own/shared --seeds 1..1 -q");
    assert!(named.code == 1 && !named.text().contains("skipped"), "{named:?}");
}

#[test]
fn a_scenario_without_runs_is_not_counted_as_passed() {
    let project = project();
    project.highwater("sweep all/b.json loss.json --seeds 1..1 --jsonl lines");
    project.write("first", project.read("lines").lines().next().unwrap());
    let merged = project.highwater("sweep all/b.json loss.json --seeds 1..1 -q --merge first");
    merged.assert(2, &["1 run passed in 1 of 2 scenarios"]);
}
