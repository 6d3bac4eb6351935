//! End-to-end tests of the command line: output, exit codes and records.

use std::path::Path;
use std::process::{Command, Output};

fn highwater(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater"))
        .args(args)
        .env("NO_COLOR", "1")
        .output()
        .expect("the binary starts")
}

fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn no_arguments_prints_the_guide() {
    let output = highwater(&[]);
    assert_eq!(output.status.code(), Some(0));
    assert!(stdout(&output).contains("highwater run kill-broker-1"));
    assert!(stdout(&output).lines().all(|l| l.chars().count() <= 80));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_first_lab_report_fits_80_columns() {
    let output = highwater(&["run", "kill-broker-1", "--seed", "7", "-v"]);
    let page = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{page}");
    for line in page.lines() {
        // A command is never wrapped, so that it can be copied.
        assert!(line.chars().count() <= 80 || line.starts_with("  highwater "), "{line}");
    }
    for printed in [
        "kill broker-1",
        "broker-1 fenced",
        "leader 1 -> 2 in epoch 1",
        "ISR 1,2,3 -> 2,3",
        "ISR 2,3 -> 1,2,3",
        "No checker found a violation.",
        "outage: shop was stalled for 9.",
        "fix:   with broker.session.timeout.ms=4000, ",
        "tried: with stop instead of kill",
    ] {
        assert!(page.contains(printed), "{printed} is not in\n{page}");
    }
    assert_eq!(page.lines().last(), Some("highwater run kill-broker-1 --seed 7"));
    assert!(!page.contains('\u{1b}'), "colours are used only on a terminal");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn json_output_is_one_document_with_the_documented_keys() {
    let output = highwater(&["run", "stop-broker-1", "--seed", "7", "--json"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(document["scenario"], "stop-broker-1");
    assert_eq!(document["verdict"], "pass");
    assert_eq!(document["seed"], 7);
    assert!(document["digest"].as_str().unwrap().starts_with("b3"));
    assert_eq!(document["steps"][0]["verb"], "wait");
    assert_eq!(document["steps"][0]["held"], true);
    assert!(document["clients"]["shop"]["acked"].as_u64().unwrap() > 1_000);
    assert!(document["clients"]["shop"]["latency_ms"]["p99"].as_f64().unwrap() > 0.0);
}

#[test]
fn invalid_scenarios_exit_with_2_and_a_location() {
    let broken = Path::new(env!("CARGO_MANIFEST_DIR")).join("../sim/tests/broken/unknown-verb.json");
    let output = highwater(&["run", broken.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(2));
    assert!(stderr(&output).contains("did you mean \"kill\"?"), "{}", stderr(&output));
    assert!(stderr(&output).contains("unknown-verb.json:8:7"), "{}", stderr(&output));
    let output = highwater(&["run", "kill-broker-9"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(stderr(&output).contains("did you mean \"kill-broker-1\"?"), "{}", stderr(&output));
    assert_eq!(highwater(&["run"]).status.code(), Some(2));
    assert_eq!(highwater(&["sweep", "kill-broker-1", "--seeds", "5..1"]).status.code(), Some(2));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_failed_expectation_exits_with_1_and_skips_later_steps() {
    let output =
        highwater(&["run", "stop-broker-1", "--seed", "7", "--json", "--set", "/steps/1/expect/isr_size=2"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(document["verdict"], "expectation");
    assert_eq!(document["steps"][1]["held"], false);
    assert_eq!(document["steps"][2]["held"], serde_json::Value::Null);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_disallowed_violation_exits_with_3() {
    let output =
        highwater(&["run", "acks-1-loses", "--seed", "7", "--json", "--set", "/finally/violations=[]"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(3));
    assert_eq!(document["verdict"], "violation");
    assert_eq!(document["violations"][0]["promised"], false);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_record_replays_and_an_altered_one_is_refused() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("replayed.record");
    let path = file.to_str().unwrap();
    assert_eq!(highwater(&["run", "stop-broker-1", "--seed", "7", "--record", path]).status.code(), Some(0));
    let replayed = highwater(&["replay", path]);
    assert_eq!(replayed.status.code(), Some(0));
    assert!(stderr(&replayed).contains("the digest matches the record"));
    let text = std::fs::read_to_string(&file).unwrap();
    // Change one byte of the scenario's text.
    std::fs::write(&file, text.replacen("Stop broker-1", "Stop broker-2", 1)).unwrap();
    let damaged = highwater(&["replay", path]);
    assert_eq!(damaged.status.code(), Some(2));
    assert!(stderr(&damaged).contains("line 2 is damaged"), "{}", stderr(&damaged));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_record_of_another_build_gets_the_verdict_of_the_new_run() {
    // The first requires `precommitted-read` of a consumer that reads aborted records, which is `G1a`.
    for (commit, code, verdict) in [("59ac24d", 3, "VIOLATION"), ("c284c01", 0, "PASS")] {
        let output =
            highwater(&["replay", &format!("{}/tests/records/{commit}.rec", env!("CARGO_MANIFEST_DIR"))]);
        let (page, notes) = (stdout(&output), stderr(&output));
        assert_eq!(output.status.code(), Some(code), "{commit}: {page}{notes}");
        assert!(
            notes.contains("Another build wrote this record") && notes.contains("highwater 0.1.0\n"),
            "{notes}"
        );
        assert!(page.contains(verdict) && !page.contains("NOT DETERMINISTIC"), "{page}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn only_a_record_of_the_same_build_reports_nondeterminism() {
    let path = temp("build.record");
    assert_eq!(
        highwater(&["run", "sticky-partitioner", "--seed", "7", "--record", &path]).status.code(),
        Some(0)
    );
    let text = std::fs::read_to_string(&path).unwrap();
    let version = stdout(&highwater(&["--version"]));
    assert!(version.contains(" (build ") && text.contains(version.trim_end()), "{version}");
    let replay_with = |build: &str| {
        let line = |line: &str| {
            let json = line[9..].replace("\"digest\":\"b3", "\"digest\":\"b4").replace("(build ", build);
            format!("{:08x} {json}\n", wire::Codecs::crc32c(&codecs::StdCodecs, 0, json.as_bytes()))
        };
        std::fs::write(&path, text.lines().map(line).collect::<String>()).unwrap();
        highwater(&["replay", &path]).status.code()
    };
    assert_eq!(replay_with("(build "), Some(5));
    assert_eq!(replay_with("(build 0"), Some(0));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_counts_every_variant() {
    let output = highwater(&["sweep", "acks-1-loses", "--seeds", "1..3", "--jobs", "2", "--json"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0), "{document}");
    assert_eq!(document["done"], 6);
    let again = highwater(&["sweep", "acks-1-loses", "--seeds", "1..3", "--jobs", "1", "--json"]);
    let again: serde_json::Value = serde_json::from_slice(&again.stdout).unwrap();
    assert_eq!(document["digest"], again["digest"], "the digest does not depend on the number of jobs");
}

fn temp(name: &str) -> String {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(name).to_str().unwrap().to_owned()
}

/// Writes a scenario that runs quickly: one broker is killed.
fn small(name: &str, steps: &str) -> String {
    let text = format!(
        r#"{{ "title": "{name}", "cluster": {{ "brokers": 2, "controllers": 1 }},
  "topics": [{{ "name": "t", "assignment": [[1, 2]], "config": {{ "retention.ms": 500 }} }}],
  "steps": [ {steps} ],
  "sometimes": ["IsrShrunk", "LogCleaned"],
  "variants": {{ "two": {{ "set": {{ "/topics/0/config/min.insync.replicas": 2 }} }} }} }}"#
    );
    let path = temp(&format!("{name}.json"));
    std::fs::write(&path, text).unwrap();
    path
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn merged_shards_have_the_digest_of_the_full_sweep() {
    let scenario = small("merged", r#"{ "kill": "broker-2" }, { "wait": "12s" }"#);
    let matrix = ["--matrix", "/topics/0/config/retention.ms=1000,2000"];
    let sweep = |more: &[&str]| {
        highwater(&[&["sweep", &scenario, "--seeds", "1..5"], matrix.as_slice(), more].concat())
    };
    let whole = sweep(&["--jobs", "2", "--json"]);
    let whole: serde_json::Value = serde_json::from_slice(&whole.stdout).unwrap();
    assert_eq!((&whole["done"], &whole["planned"]), (&20.into(), &20.into()), "{whole}");
    assert_eq!(whole["runs"].as_array().unwrap().len(), 20);
    assert_eq!(whole["coverage"]["sometimes_missed"], serde_json::json!(["LogCleaned"]));
    assert!(whole["coverage"]["states"].as_u64().unwrap() >= 3);
    let files = [temp("part-1.jsonl"), temp("part-2.jsonl"), temp("part-3.jsonl")];
    for (i, file) in files.iter().enumerate() {
        let output = sweep(&["--shard", &format!("{}/3", i + 1), "--jsonl", file]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        assert!(stdout(&output).lines().all(|l| l.chars().count() <= 80), "{}", stdout(&output));
    }
    let lines = stdout(&sweep(&["--jobs", "1", "--jsonl", "-"]));
    let seeds: Vec<u64> = lines
        .lines()
        .map(|l| serde_json::from_str::<serde_json::Value>(l).unwrap()["seed"].as_u64().unwrap())
        .collect();
    assert_eq!(seeds, [1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 5, 5]);

    let [a, b, c] = files.each_ref().map(String::as_str);
    // A shard that was run twice is counted once.
    let merged = sweep(&["--json", "--merge", c, a, b, a]);
    assert_eq!(merged.status.code(), Some(0), "{}", stderr(&merged));
    let merged: serde_json::Value = serde_json::from_slice(&merged.stdout).unwrap();
    for key in ["digest", "done", "coverage", "verdicts", "cases", "virtual_seconds"] {
        assert_eq!(merged[key], whole[key], "{key}");
    }
    let missing = sweep(&["--merge", a, b]);
    assert_eq!(missing.status.code(), Some(2));
    assert!(stderr(&missing).contains("4 of 20 runs are missing from these files; the first is seed 3"));
    let text = std::fs::read_to_string(c).unwrap();
    std::fs::write(c, &text[..text.len() - 7]).unwrap();
    let cut = sweep(&["--merge", a, b, c]);
    assert_eq!(cut.status.code(), Some(2));
    assert!(
        stderr(&cut).contains("part-3.jsonl:4: the last line is incomplete: the file is cut off"),
        "{}",
        stderr(&cut)
    );
    // One run appears with two different digests.
    let digest = serde_json::from_str::<serde_json::Value>(text.lines().next().unwrap()).unwrap();
    let digest = digest["digest"].as_str().unwrap().to_owned();
    std::fs::write(c, text.clone() + &text.replace(&digest, &digest.replace("b3", "b4"))).unwrap();
    assert_eq!(sweep(&["--merge", a, b, c]).status.code(), Some(5));
    // Two digests again, but the second one comes from another build.
    let other = text.replace(&digest, &digest.replace("b3", "b4")).replace("(build ", "(build 0");
    std::fs::write(c, text.clone() + &other).unwrap();
    let mixed = sweep(&["--merge", a, b, c]);
    assert!(
        mixed.status.code() == Some(2) && stderr(&mixed).contains("run all parts with the same build"),
        "{}",
        stderr(&mixed)
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_sweep_stops_at_the_first_run_that_does_not_pass() {
    let sweep = |jobs| {
        let set = "/finally/violations=[\"lost-write\"]";
        highwater(&[
            "sweep",
            "stop-broker-1",
            "--seeds",
            "3..9",
            "-v",
            "--until-violation",
            "--jobs",
            jobs,
            "--set",
            set,
            "--github",
        ])
    };
    let (one, two) = (sweep("1"), sweep("2"));
    assert_eq!(one.status.code(), Some(3), "{}", stderr(&one));
    let page = stdout(&one);
    assert!(page.contains("highwater run stop-broker-1 --seed 3 --set"), "{page}");
    assert!(page.contains("1 of 7 runs"), "{page}");
    let digest = |page: &str| page.lines().find(|l| l.starts_with("digest")).unwrap().to_owned();
    assert_eq!(
        digest(&page),
        digest(&stdout(&two)),
        "the first failing run does not depend on the number of jobs"
    );
    assert!(page.contains("::error file=scenarios/labs/stop-broker-1.json,line="), "{page}");
}

#[cfg(unix)]
#[test]
fn an_interrupted_sweep_prints_partial_results() {
    let scenario = small("interrupted", r#"{ "wait": "10s" }"#);
    let file = temp("interrupted.jsonl");
    // Lines left by an earlier test run would be mistaken for this one's.
    let _ = std::fs::remove_file(&file);
    let child = Command::new(env!("CARGO_BIN_EXE_highwater"))
        .args(["sweep", &scenario, "--seeds", "1..1000000", "--jsonl", &file, "--jobs", "1", "-v"])
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    while std::fs::read_to_string(&file).unwrap_or_default().lines().count() < 3 {
        std::thread::yield_now();
    }
    let kill = Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
    assert!(kill.success());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130));
    assert!(stdout(&output).contains("of 2000000 runs"), "{}", stdout(&output));
    assert!(stdout(&output).contains("interrupted: the digest covers only the runs that were made"));
    assert!(stdout(&output).lines().last().unwrap().starts_with("INTERRUPTED  "));
}

#[cfg(unix)]
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_failed_run_proves_its_cause_and_keeps_its_verdict_if_the_trials_are_interrupted() {
    let steps = r#"{ "kill": "broker-2" }, { "wait": "10m" }, { "expect": { "topic": "t", "isr_size": 2 } }"#;
    let scenario = small("proved", steps);
    let output = stdout(&highwater(&["run", &scenario, "--seed", "1"]));
    assert!(output.contains("cause: step 0 at 0.0 s (kill broker-2)"), "{output}");

    // The disks are written between the run and its trials.
    let dir = tempfile::tempdir().unwrap();
    let disks = dir.path().join("disks");
    let mut child = Command::new(env!("CARGO_BIN_EXE_highwater"))
        .args(["run", &scenario, "--seed", "1", "--keep-disks", disks.to_str().unwrap()])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    while !disks.join("broker-1").exists() {
        assert!(child.try_wait().unwrap().is_none() || disks.join("broker-1").exists());
        std::thread::yield_now();
    }
    Command::new("kill").args(["-TERM", &child.id().to_string()]).status().unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(stdout(&output).contains("EXPECTATION NOT MET"), "{}", stdout(&output));
}

#[test]
fn a_budget_ends_a_sweep() {
    let scenario = small("budget", r#"{ "wait": "10s" }"#);
    let output = highwater(&[
        "sweep",
        &scenario,
        "--seeds",
        "1..1000000",
        "--budget",
        "300ms",
        "--jobs",
        "2",
        "--json",
        "--github",
    ]);
    assert_eq!(output.status.code(), Some(7), "{}", stderr(&output));
    assert!(stderr(&output).contains("of 2000000 runs were made: stopped early"), "{}", stderr(&output));
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(document["ended"], "budget");
    let runs = document["runs"].as_array().unwrap();
    assert_eq!(document["done"], runs.len());
    assert_eq!(runs.last().unwrap()["seed"].as_u64().unwrap(), runs.len().div_ceil(2) as u64);
}

#[test]
fn until_violation_may_exhaust_its_budget() {
    let scenario = small("search", r#"{ "wait": "10s" }"#);
    let sweep = ["sweep", &scenario, "--seeds", "1..1000000", "--budget", "300ms", "--until-violation"];
    let output = highwater(&sweep);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(
        stdout(&output).contains("stopped early: the time budget (--budget) ran out"),
        "{}",
        stdout(&output)
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_writes_ci_reports() {
    let (junit, sarif) = (temp("run.xml"), temp("run.sarif"));
    let output = highwater(&[
        "run",
        "stop-broker-1",
        "--seed",
        "7",
        "--set",
        "/steps/1/expect/isr_size=2",
        "--junit",
        &junit,
        "--sarif",
        &sarif,
        "--github",
        "--json",
    ]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        serde_json::from_slice::<serde_json::Value>(&output.stdout).is_ok(),
        "stdout is exactly one JSON document"
    );
    let annotations = stderr(&output);
    assert!(annotations.starts_with("::error file=scenarios/labs/stop-broker-1.json,line="), "{annotations}");
    let junit = std::fs::read_to_string(junit).unwrap();
    assert!(
        junit.contains("failures=\"1\"")
            && junit.contains("<failure message=\"expected purchases: ISR size 2"),
        "{junit}"
    );
    let sarif: serde_json::Value = serde_json::from_str(&std::fs::read_to_string(sarif).unwrap()).unwrap();
    assert_eq!(sarif["runs"][0]["results"][0]["ruleId"], "expectation");
    let nowhere = highwater(&["run", "stop-broker-1", "--seed", "7", "--junit", "/no/such/dir/a.xml"]);
    assert_eq!(nowhere.status.code(), Some(2));
}

#[test]
fn a_wrong_matrix_or_event_is_refused_with_a_remedy() {
    let refused = |args: &[&str]| {
        let output = highwater(args);
        assert_eq!(output.status.code(), Some(2), "{args:?}");
        stderr(&output)
    };
    let sweep = ["sweep", "stop-broker-1", "--seeds", "1..2"];
    assert!(refused(&[&sweep[..], &["--matrix", "x"]].concat()).contains("such as acks=1,all"));
    assert!(refused(&[&sweep[..], &["--matrix", "ack=1"]].concat()).contains("did you mean"));
    assert!(refused(&[&sweep[..], &["--matrix", "/no/such=1,2"]].concat()).contains("does not exist"));
    assert!(refused(&[&sweep[..], &["--matrix", "/limit=1h,1h"]].concat()).contains("the same case twice"));
    assert!(
        refused(&[&sweep[..], &["--set", "/sometimes=[\"LogTruncatd\"]"]].concat()).contains("LogTruncated")
    );
    assert!(refused(&[&sweep[..], &["--jsonl", "/no/such/dir/x"]].concat()).contains("help"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_truncated_record_is_refused() {
    let path = temp("cut.record");
    let output = highwater(&["run", "stop-broker-1", "--seed", "7", "--record", &path]);
    assert_eq!(output.status.code(), Some(0));
    let bytes = std::fs::read(&path).unwrap();
    // A record that lacks only its final newline is valid.
    for length in [0, 1, bytes.len() / 2, bytes.len() - 80, bytes.len() - 2] {
        std::fs::write(&path, &bytes[..length]).unwrap();
        let output = highwater(&["replay", &path]);
        assert_eq!(output.status.code(), Some(2), "{length}");
        let printed = stderr(&output);
        assert!(printed.contains("cut.record: ") && printed.contains("help: "), "{length}: {printed}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn schema_and_scenario_list_are_printed() {
    let schema: serde_json::Value = serde_json::from_slice(&highwater(&["schema"]).stdout).unwrap();
    assert_eq!(schema["$schema"], "http://json-schema.org/draft-07/schema#");
    let list = stdout(&highwater(&["scenarios"]));
    let position = |name| list.find(name).unwrap();
    assert!(
        position("kill-broker-1") < position("grow-the-cluster")
            && position("grow-the-cluster") < position("chaos-small")
    );
    let all = stdout(&highwater(&["scenarios", "--all"]));
    for name in ["A01", "woken-for-nothing", "hundred-brokers"] {
        assert!(all.contains(name) && !list.contains(name), "{name}");
    }
    assert!(list.lines().all(|l| l.chars().count() <= 80), "{list}");
}

/// Returns a lab's finding as JSON, with its remedy verified, and checks the width of the terminal report.
fn explained(lab: &str, name: &str) -> serde_json::Value {
    let output = highwater(&["run", lab, "--seed", "7", "--verify-remedy", "--json"]);
    let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let found = document["violations"].as_array().unwrap().iter().find(|v| v["name"] == name);
    let found = found.unwrap_or_else(|| panic!("{lab} has no {name}: {document}")).clone();
    let text = found["explanation"].as_str().unwrap();
    assert!(text.matches(". ").count() < 5, "at most five sentences: {text}");
    assert_eq!(found["remedy"]["helps"], true, "{lab}: {found}");
    let offset = found["events"].as_array().unwrap().last().unwrap()["offsets"].as_str().unwrap();
    assert!(text.contains(&format!("at offset {offset}")), "{text}");
    found
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_under_acks_1_is_explained_and_its_remedy_helps() {
    let found = explained("acks-1-loses", "lost-write");
    let text = found["explanation"].as_str().unwrap();
    for printed in
        ["was appended by broker-1", "nobody had copied it", "(acks=1)", "broker-1 was killed", "was elected"]
    {
        assert!(text.contains(printed), "{printed} is not in: {text}");
    }
    assert_eq!(found["remedy"]["settings"][0], "shop: acks=all");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_unclean_election_is_explained_and_its_remedy_helps() {
    let found = explained("unclean-election", "lost-write");
    let text = found["explanation"].as_str().unwrap();
    for printed in
        ["broker-1 was killed", "broker-2 was elected", "an unclean election: it was not in the ISR"]
    {
        assert!(text.contains(printed), "{printed} is not in: {text}");
    }
    let setting = "topic purchases: unclean.leader.election.enable=false";
    assert_eq!(found["remedy"]["settings"][0], setting);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_power_loss_is_explained_and_its_remedy_helps() {
    let found = explained("power-loss", "lost-write");
    let text = found["explanation"].as_str().unwrap();
    for printed in ["broker-2 and broker-3 copied it", "lost power", "found its log ending at"] {
        assert!(text.contains(printed), "{printed} is not in: {text}");
    }
    assert_eq!(found["remedy"]["settings"][0], "topic purchases: flush.messages=1");
}

#[test]
fn kafka_command_errors_match_kafka_exactly() {
    let output = highwater(&["kafka-topics", "--list"]);
    let reason = "--bootstrap-server must be specified";
    assert_eq!(stderr(&output), format!("{reason}\njava.lang.IllegalArgumentException: {reason}\n\n"));
    let output = highwater(&["kafka-topics"]);
    assert!(stderr(&output).ends_with("Display Kafka version.                 \n"));
    for words in [&["kafka-dump-log"][..], &["kafka-dump-log", "--print-data-log"]] {
        let output = highwater(words);
        assert_eq!(output.status.code(), Some(1), "{words:?}");
        assert!(stderr(&output).contains("\n--files <String: file1, file2, ...>"), "{words:?}");
    }
}
