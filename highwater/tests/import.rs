//! End-to-end tests of `highwater import`.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

fn highwater(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_highwater")).args(args).output().expect("the binary runs")
}

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("the directory can be created");
    folder
}

#[test]
fn a_compose_file_becomes_a_scenario_that_runs() {
    let folder = folder("import");
    let compose = folder.join("docker-compose.yml");
    let text = "services:\n  kafka:\n    image: apache/kafka:${TAG}\n    environment:\n      KAFKA_NUM_PARTITIONS: ${PARTITIONS}\n";
    std::fs::write(&compose, text).expect("the file can be written");
    std::fs::write(folder.join(".env"), "TAG=4.1.0\nPARTITIONS=7\n").expect("the file can be written");
    let (compose, out) = (compose.display().to_string(), folder.join("lab.json").display().to_string());

    let imported = highwater(&["import", &compose, "--out", &out]);
    let messages = String::from_utf8_lossy(&imported.stderr);
    assert!(
        imported.status.success() && messages.contains("broker-1") && messages.contains("highwater run"),
        "{messages}"
    );
    let scenario = std::fs::read_to_string(&out).expect("the scenario was written");
    assert!(scenario.contains("\"num.partitions\": 7"), "{scenario}");
    assert!(highwater(&["run", &out, "--seed", "1"]).status.success());

    // The scenario may have been edited since, so it is never overwritten.
    let again = highwater(&["import", &compose, "--out", &out]);
    assert_eq!(again.status.code(), Some(2));
    assert_eq!(std::fs::read_to_string(&out).expect("the scenario still exists"), scenario);
    assert_eq!(highwater(&["import", &compose]).stdout, scenario.as_bytes());
}
