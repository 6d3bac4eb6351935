//! `highwater test` with commands that need no Kafka library. `tests/interop/programs` tests real services.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

fn highwater(dir: &Path, words: &str, last: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.args(words.split(' ')).args(last).current_dir(dir).env("NO_COLOR", "1").output().unwrap()
}

#[test]
fn a_missing_command_is_one_error_and_leaves_no_scenario() {
    let dir = TempDir::new().unwrap();
    let output = highwater(dir.path(), "test --from a --to b --json -- ./missing", &[]);
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{error}");
    assert_eq!(error.matches("error:").count(), 1, "{error}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_missing_script_or_file_is_one_error_and_leaves_no_scenario() {
    for command in ["sh missing.sh", "env A=b sh ./src/missing.sh --fast", "cat missing.conf"] {
        let dir = TempDir::new().unwrap();
        let output = highwater(dir.path(), &format!("test --from a --to b --jobs 1 -- {command}"), &[]);
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{error}");
        assert_eq!(error.matches("cannot find \"").count(), 1, "{error}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_first_failure_is_shrunk_saved_and_reported() {
    let dir = TempDir::new().unwrap();
    let words = "test --from a --to b --env CODE=3 --seeds 7..50 --json --junit j.xml --html pages -- sh -c";
    let output = highwater(dir.path(), words, &["echo broken $CODE >&2; exit $CODE"]);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    let [run] = &document["runs"].as_array().unwrap()[..] else { panic!("{document}") };
    assert!(run["why"].as_str().unwrap().contains("broken 3"), "{run}");
    assert_eq!(document["file"], "sh-seed-7.json");

    let read = |name: &str| std::fs::read_to_string(dir.path().join(name)).unwrap();
    let overview = read("pages/index.html");
    assert!(overview.contains("broken 3") && overview.contains("href=\"sh-seed-7.html\""), "{overview}");
    let saved = read("sh-seed-7.json");
    assert!(!saved.contains("intercept"), "{saved}");
    let reproduce = run["reproduce"].as_str().unwrap();
    assert!(
        read("j.xml").contains(reproduce)
            && dir.path().join(document["pages"][0]["file"].as_str().unwrap()).is_file()
    );

    std::fs::write(dir.path().join("highwater.args"), "--env CODE=3").unwrap();
    let again = highwater(dir.path(), reproduce.strip_prefix("highwater ").unwrap(), &["--json"]);
    let report: Value = serde_json::from_slice(&again.stdout).unwrap();
    assert_eq!((again.status.code(), &report["digest"]), (Some(1), &run["digest"]));
}

/// Python lists the folder of its script. This program prints the listing, so that any entry changes its digest.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_saved_files_do_not_change_the_run_that_repeats_a_failure() {
    let dir = TempDir::new().unwrap();
    std::fs::write(dir.path().join("app.sh"), "ls -A >&2; exit 3").unwrap();
    let output = highwater(dir.path(), "test --from a --to b --seeds 7..7 --json -- sh app.sh", &[]);
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    let run = &document["runs"][0];
    assert!(
        ["app-seed-7.json", "app-seed-7.log"].iter().all(|name| dir.path().join(name).is_file()),
        "{run}"
    );

    // Another failure is being saved at this moment.
    std::fs::write(dir.path().join(".highwater-0.tmp"), "").unwrap();
    let reproduce = run["reproduce"].as_str().unwrap().strip_prefix("highwater ").unwrap();
    let digest = || {
        let again = highwater(dir.path(), reproduce, &["--json"]);
        serde_json::from_slice::<Value>(&again.stdout).unwrap()["digest"].clone()
    };
    assert_eq!(digest(), run["digest"]);

    std::fs::write(dir.path().join("notes.txt"), "").unwrap();
    assert_ne!(digest(), run["digest"]);
}

/// The faults of `test` name several errors in this way.
#[test]
fn a_request_gets_the_first_error_that_is_possible() {
    let dir = TempDir::new().unwrap();
    for (errors, code, expected) in [
        (
            &["NOT_ENOUGH_REPLICAS", "NOT_LEADER_OR_FOLLOWER"][..],
            0,
            "intercepted: respond with NOT_LEADER_OR_FOLLOWER",
        ),
        (&["NOT_ENOUGH_REPLICAS"], 1, "only with acks=all"),
        (&["DUPLICATE_SEQUENCE_NUMBER"], 2, "never answers Produce"),
    ] {
        let file = serde_json::json!({
            "title": "t",
            "cluster": { "brokers": 1 },
            "topics": [{ "name": "orders", "assignment": [[1]] }],
            "clients": { "shop": { "producer": { "topic": "orders", "config": { "acks": 1 } } } },
            "steps": [{ "intercept": { "api": "Produce", "do": { "error": errors } } }, { "wait": "1s" }],
        });
        std::fs::write(dir.path().join("t.json"), file.to_string()).unwrap();
        let output = highwater(dir.path(), "run t.json --seed 1", &[]);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected), "{text}");
    }
}

#[test]
fn the_command_line_overrides_the_options_file() {
    let (dir, empty) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let text = "# billing's test\n--from a --to b --to c \\\n  --env A=1 --env=B=2\n--without pause --seeds 1..9\n-- ./billing '#1'\n";
    std::fs::write(dir.path().join("highwater.args"), text).unwrap();
    std::fs::write(dir.path().join("other.args"), "--rate 7").unwrap();
    for (given, meant, note) in [
        (
            "--rate 5",
            "--rate 5 --from a --to b --to c --env A=1 --env B=2 --skip pause -- ./billing #1",
            "read from",
        ),
        (
            "--to d --env B=3 --faults pause",
            "--from a --to d --env A=1 --env B=3 --faults pause -- ./billing #1",
            "read from",
        ),
        ("-- ./fixed", "--from a --to b --to c --env A=1 --env B=2 --skip pause -- ./fixed", "read from"),
        ("--from x --to y -- ./fixed", "--from x --to y -- ./fixed", "not read"),
        (
            "--options other.args --from x --to y -- ./fixed",
            "--rate 7 --from x --to y -- ./fixed",
            "other.args",
        ),
    ] {
        let output = highwater(dir.path(), &format!("test --print 12 {given}"), &[]);
        assert!(
            output.status.success() && String::from_utf8_lossy(&output.stderr).contains(note),
            "{output:?}"
        );
        assert!(
            output.stdout == highwater(empty.path(), &format!("test --print 12 {meant}"), &[]).stdout,
            "{given}"
        );
    }
}

#[test]
fn an_error_in_the_options_file_names_its_line() {
    let dir = TempDir::new().unwrap();
    for (text, expected) in [
        ("--from a\n\n--rate 0\n-- true", "highwater.args:3: invalid value '0'"),
        ("--from a\n--rates 1", "highwater.args:2: unexpected argument '--rates'"),
        ("--to\n--from a", "highwater.args:1: a value is required"),
        ("--json\n--quiet", "highwater.args:2: the argument '--json' cannot be used"),
        ("--from a\n--value '{\n-- true", "highwater.args:2: a quotation mark is not closed"),
        ("--from a\npython3 billing.py", "highwater.args:2: expected an option, found 'python3'"),
        ("--options highwater.args", "highwater.args:1: --options works only on the command line"),
        ("--from a", "command is missing"),
        (&"#".repeat(300_000), "more than 256 KiB"),
    ] {
        std::fs::write(dir.path().join("highwater.args"), text).unwrap();
        let output = highwater(dir.path(), "test", &[]);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(2) && error.contains(expected), "{expected}: {error}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_crash_without_faults_is_quoted_once_and_blamed_on_no_fault() {
    let dir = TempDir::new().unwrap();
    let script = ["echo No module named $((6 * 7)) >&2; exit 1"];
    let output = highwater(dir.path(), "test --from a --to b --junit j.xml -- sh -c", &script);
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(text.matches("| No module named 42").count(), 1, "{text}");
    assert!(!text.contains("all present"), "{text}");

    let junit = std::fs::read_to_string(dir.path().join("j.xml")).unwrap();
    assert!(!text.contains("retriable") && !junit.contains("retriable"), "{text}{junit}");
}
