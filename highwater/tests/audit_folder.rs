//! `highwater audit` and `highwater import` on folders.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

const COMPOSE: &str = "services:\n  kafka:\n    image: apache/kafka:4.1.0\n";

/// Returns the exit code, standard output and standard error of a line that begins with `highwater`.
pub fn run(dir: &Path, line: &str) -> (i32, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let output = command.args(line.split_whitespace().skip(1)).current_dir(dir).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), stdout, stderr)
}

pub fn folder(files: &[(&str, &str)]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    dir
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_listed_command_audits_its_cluster_and_reports_point_at_its_file() {
    let dir = folder(&[
        ("dev/compose.yaml", COMPOSE),
        ("prod/kafka.yaml", include_str!("../../examples/kafka.yaml")),
        ("node_modules/a/compose.yaml", COMPOSE),
    ]);
    let (code, _, listing) = run(dir.path(), "highwater audit .");
    assert!(code == 2 && listing.contains("found 2 clusters"), "{listing}");

    let command = listing.lines().last().unwrap().trim();
    let (code, json, notes) = run(dir.path(), &format!("{command} --json --sarif a.sarif"));
    // The report is one of these files, since it is written first as "unfinished".
    assert!(code == 1 && notes.contains("Skipped 2 files and 1 other cluster"), "{notes}");
    let report: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(report["findings"][0]["file"], "prod/kafka.yaml");
    assert!(
        std::fs::read_to_string(dir.path().join("a.sarif")).unwrap().contains("\"uri\": \"prod/kafka.yaml\"")
    );

    let replay = report["findings"][0]["reproduce"].as_str().unwrap();
    assert!(replay.starts_with(command), "{replay}");
    assert_eq!(run(dir.path(), replay).0, 1);

    assert_eq!(run(dir.path(), "highwater audit dev --junit dev/compose.yaml").0, 2);
    assert_eq!(std::fs::read_to_string(dir.path().join("dev/compose.yaml")).unwrap(), COMPOSE);
}

#[test]
fn a_file_outside_the_folder_is_read_only_if_it_is_named() {
    let compose = format!("{COMPOSE}    env_file: ../outside/kafka.env\n");
    let dir = folder(&[("repo/compose.yaml", &compose), ("outside/kafka.env", "KAFKA_NUM_PARTITIONS=77\n")]);
    let (_, scenario, notes) = run(dir.path(), "highwater import repo");
    assert!(!scenario.contains("77") && notes.contains("leads out of the folder"), "{notes}");
    assert!(run(dir.path(), "highwater import repo outside").1.contains("77"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_listed_command_keeps_the_profiles() {
    let dir = folder(&[("a/compose.yaml", COMPOSE), ("b/compose.yaml", COMPOSE)]);
    let (_, _, listing) = run(dir.path(), "highwater import . --profile x");
    assert!(listing.contains("highwater import . --profile x --cluster a/compose.yaml"), "{listing}");
}

#[cfg(unix)]
#[test]
fn links_out_of_the_folder_and_pipes_are_differences_and_loops_end() {
    let dir = folder(&[("repo/compose.yaml", COMPOSE), ("outside/compose.yaml", COMPOSE)]);
    let links =
        [("up", "../outside"), ("other.yaml", "../outside/compose.yaml"), ("again", "."), ("self", "self")];
    for (name, target) in links {
        std::os::unix::fs::symlink(target, dir.path().join("repo").join(name)).unwrap();
    }
    assert!(Command::new("mkfifo").arg(dir.path().join("repo/.env")).status().unwrap().success());

    let (code, _, notes) = run(dir.path(), "highwater import repo");
    assert_eq!(code, 0, "{notes}");
    assert!(
        notes.contains("other.yaml, up: not read: it leads out") && notes.contains(".env: not read"),
        "{notes}"
    );
    assert!(run(dir.path(), "highwater import repo repo/up").2.contains("clusters, expected one"));
}
