//! The refusal of runs that cannot fit into memory. The limits are small, so that a missed refusal does no harm.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};

fn write_scenario(dir: &Path, partitions: u32, producer: &Value) {
    let scenario = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "t", "partitions": partitions, "replication_factor": 3 }],
        "clients": { "p": { "producer": producer } },
        "steps": [{ "wait": "5s" }],
    });
    std::fs::write(dir.join("big.json"), scenario.to_string()).unwrap();
}

fn highwater(dir: &Path, line: &str, memory: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    command.current_dir(dir).args(line.split(' ')).env("HIGHWATER_MEMORY", memory);
    command
}

fn is_refusal(output: &Output) -> bool {
    output.status.code() == Some(2)
        && String::from_utf8_lossy(&output.stderr).contains("HIGHWATER_MEMORY=unlimited")
}

#[test]
fn each_command_refuses_a_run_that_cannot_fit() {
    let dir = tempfile::tempdir().unwrap();
    write_scenario(dir.path(), 5000, &json!({ "topic": "t" }));
    // An audit would simulate equal partitions only once.
    let topic = |count: u32| json!({ "name": format!("t{count}"), "partitions": count, "replication_factor": 3, "config": { "retention.ms": count } });
    let different =
        json!({ "cluster": { "brokers": 3 }, "topics": Vec::from_iter((1..=100).map(topic)), "steps": [] });
    std::fs::write(dir.path().join("different.json"), different.to_string()).unwrap();

    for line in [
        "run big.json",
        "run stop-broker-1 --seed 1 --what-if /topics/0={\"name\":\"purchases\",\"partitions\":9000}",
        "replay big.json",
        "sweep big.json --seed 1",
        "shrink big.json --seed 1",
        "audit different.json",
        "audit different.json --replay kill-broker-1",
        "matrix big.json --seed 1 --replicas 3",
        "compare big.json --kafka-home nowhere",
        "page big.json --out big.html",
        "shell big.json",
        "grade exercise-4 big.json --seed 1",
    ] {
        let output = highwater(dir.path(), line, "40MiB").output().unwrap();
        assert!(is_refusal(&output), "{line}: {output:?}");
    }
}

/// Fails when runs have become so much smaller that the lower bound has to follow.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_is_admitted_with_the_memory_that_it_has_used() {
    let dir = tempfile::tempdir().unwrap();
    let line = "run big.json --seed 1 -q";
    for (partitions, rate, size) in [(9000, "10/s", 100), (1, "1000/s", 50_000)] {
        write_scenario(dir.path(), partitions, &json!({ "topic": "t", "rate": rate, "size": size }));
        let peak = peak_kib(highwater(dir.path(), line, "unlimited"));

        let with_kib = |kib: u64| highwater(dir.path(), line, &format!("{kib}KiB")).output().unwrap();
        assert!(with_kib(peak).status.success(), "{peak} KiB");
        assert!(is_refusal(&with_kib(peak / 10)), "{peak} KiB");
    }
}

/// Runs a command, which must pass, and returns its peak resident memory.
#[cfg(target_os = "linux")]
#[expect(clippy::disallowed_methods, reason = "the test samples a real process")]
fn peak_kib(mut command: Command) -> u64 {
    let mut child = command.stdout(std::process::Stdio::null()).spawn().unwrap();
    let path = format!("/proc/{}/status", child.id());
    // The status of a process that has ended has no memory.
    let read = || {
        std::thread::sleep(std::time::Duration::from_millis(10));
        let status = std::fs::read_to_string(&path).ok()?;
        status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse::<u64>().ok()
    };
    let peak = std::iter::from_fn(read).max();

    assert!(child.wait().unwrap().success());
    peak.unwrap()
}
