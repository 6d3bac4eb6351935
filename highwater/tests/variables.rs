//! Every value of `highwater test --env` is a secret.

use std::fs;
use std::path::Path;

use serde_json::json;

use crate::project::{Printed, Project};

const VALUE: &str = "madeup4711value";
const SERVICE: &str =
    r#"echo "starting with $PAYMENT_KEY"; echo "debug: PIN=$PIN, 1 of 1, $PAYMENT_KEY" >&2; exit 3"#;
const REPEAT: &str = "run service-seed-1.json --allow-programs --seed 1 --json";

/// Runs a test that fails, and saves `service-seed-1.json`.
fn failed_test(options: &str) -> (Project, Printed) {
    let project = Project::with(&[]);
    project.write("service.sh", SERVICE);
    let variables = format!("--env PAYMENT_KEY={VALUE} --env PIN=x7Qz --env COUNT=1 --env LEVEL=debug");
    let printed = project
        .highwater(&format!("test --from in --to out --jobs 1 {variables} {options} -- sh service.sh"));
    printed.assert(1, &[]);
    (project, printed)
}

#[track_caller]
fn assert_clean(what: &str, text: &str) {
    assert!(!text.contains(VALUE) && !text.contains("x7Qz"), "{what} has a value: {text}");
}

fn assert_files_clean(dir: &Path) {
    for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            assert_files_clean(&path);
        } else {
            assert_clean(&path.to_string_lossy(), &String::from_utf8_lossy(&fs::read(&path).unwrap()));
        }
    }
}

#[test]
fn no_report_and_no_file_has_a_value() {
    let reports = "--junit report.xml --sarif report.sarif --html pages";
    for options in ["--github", "--json", "--seeds 1..1 --shard 1/1 --jsonl lines"] {
        let (project, printed) = failed_test(&format!("{reports} {options}"));
        assert_clean(options, &printed.text());
        assert_files_clean(&project.path(""));
        assert!(project.read("report.xml").contains("debug: PIN=[hidden], 1 of 1, [hidden]"), "{printed:#?}");
    }
}

#[test]
fn a_saved_failure_takes_its_values_from_the_options_or_the_environment() {
    let (project, test) = failed_test("--seeds 1..1 --json");
    let digest = test.json()["runs"][0]["digest"].clone();
    let repeat = |variables: &[(&str, &str)]| -> Printed {
        let mut command = project.command(REPEAT.split(' '));
        command.env_remove("PIN").env_remove("PAYMENT_KEY").envs([("COUNT", "1"), ("LEVEL", "debug")]);
        command.envs(variables.iter().copied()).output().unwrap().into()
    };
    let assert_repeats = |printed: Printed| {
        assert_eq!((printed.code, &printed.json()["digest"]), (1, &digest), "{printed:#?}");
        assert_clean("the report", &printed.text());
    };

    repeat(&[("PIN", "x7Qz")]).assert(2, &["no value for PAYMENT_KEY, and"]);
    assert_repeats(repeat(&[("PIN", "x7Qz"), ("PAYMENT_KEY", VALUE)]));

    project.write("highwater.args", &format!("--env PAYMENT_KEY=old --env=PAYMENT_KEY={VALUE}"));
    assert_repeats(repeat(&[("PIN", "x7Qz")]));

    project.write("highwater.args", "--env PAYMENT_KEY=another");
    repeat(&[("PIN", "x7Qz")]).assert(1, &["PAYMENT_KEY from highwater.args", "PIN from your environment"]);
    let overridden = repeat(&[("PIN", "x7Qz"), ("HIGHWATER_ENV_PAYMENT_KEY", VALUE)]);
    overridden.assert(1, &["PAYMENT_KEY from HIGHWATER_ENV_PAYMENT_KEY"]);
    assert_repeats(overridden);

    // Version 0.1.0 saved the values.
    project.write("highwater.args", "");
    let mut saved = project.read_json("service-seed-1.json");
    saved["clients"]["service"]["program"]["env"] =
        json!({ "PAYMENT_KEY": VALUE, "PIN": "x7Qz", "COUNT": "1", "LEVEL": "debug" });
    project.write("service-seed-1.json", &saved.to_string());
    assert_repeats(repeat(&[]));
}

#[test]
fn a_test_names_the_values_that_a_repetition_would_change() {
    let project = Project::with(&[]);
    project.write("service.sh", SERVICE);
    project.write(
        "highwater.args",
        "--from in --to out --jobs 1 --env MODE=safe --env PIN=x7Qz -- sh service.sh",
    );
    project.highwater("test --env MODE=buggy").assert(1, &["put HIGHWATER_ENV_MODE=… before the command"]);
}

#[test]
fn a_value_does_not_hide_that_a_file_is_missing() {
    let project = Project::with(&[]);
    let printed = project.highwater(
        "test --from in --to out --jobs 1 --env REASON=directory --env FILE=gone.conf -- cat gone.conf",
    );
    printed.assert(2, &["cannot find \"[hidden]\""]);
    assert!(!printed.text().contains("gone.conf"), "{printed:#?}");
}
