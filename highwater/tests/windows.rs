//! Tests of paths, wildcards and refusals on Windows.

use serde_json::json;

use crate::project::{Project, expects_leader};

#[test]
fn path_with_a_drive_and_a_space_is_printed_for_powershell() {
    let project = Project::with(&[("Ann's labs/a.json", expects_leader(2))]);
    let path = project.path(r"Ann's labs\a.json");

    let printed = project.run(["run", path.to_str().unwrap(), "--seed", "1", "--sarif", "a.sarif"]);

    printed.assert(1, &[r"\Ann''s labs\a.json' --seed 1"]);
    let drive = &path.to_str().unwrap()[..2];
    let sarif = project.read("a.sarif");
    assert!(
        sarif.contains(&format!("file:///{drive}/")) && sarif.contains("/Ann%27s%20labs/a.json"),
        "{sarif}"
    );
}

#[test]
fn wildcards_are_expanded() {
    let project =
        Project::with(&[("labs[1]/a.json", expects_leader(1)), ("labs[1]/b.json", expects_leader(1))]);
    assert_eq!(project.highwater(r"sweep labs[1]\*.json --seeds 1..1 --json").json()["done"], 2);
    project.highwater("run *.json").assert(2, &["*.json: there is no such file"]);
}

#[test]
fn forbidden_names_are_refused_and_devices_are_written() {
    let project = Project::with(&[("a.json", expects_leader(1))]);
    project.highwater("run a.json --html run-10:30.html").assert(2, &["Windows allows no `:`"]);
    project.highwater("new why?.json").assert(2, &["Windows allows no `?`"]);
    project.highwater("run a.json --junit NUL --sarif NUL").assert(0, &["PASS"]);
}

#[test]
fn what_needs_unix_is_refused_with_a_pointer_to_wsl() {
    let mut with_program = expects_leader(1);
    with_program["clients"] = json!({ "app": { "program": { "command": ["cmd"] } } });
    let project = Project::with(&[("a.json", expects_leader(1)), ("program.json", with_program)]);

    for line in [
        "test --from a --to b -- cmd",
        "run program.json --allow-programs",
        "run program.json --allow-programs --live",
        "run a.json --kafka 4.3.1",
        "run a.json --live --kafka-home .",
        "compare a.json --kafka 4.3.1",
    ] {
        project.highwater(line).assert(2, &["WSL"]);
    }
}
