//! End-to-end tests of `highwater up` with a low limit on open files.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

const HIGHWATER: &str = env!("CARGO_BIN_EXE_highwater");

struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

fn up(limit: u32, home: &tempfile::TempDir) -> Command {
    let script = format!(
        "ulimit -n {limit} && exec \"$0\" up --port 0 --quiet --set group.initial.rebalance.delay.ms=0"
    );
    let mut command = Command::new("sh");
    command.args(["-c", &script, HIGHWATER]).env("TMPDIR", home.path()).env("XDG_RUNTIME_DIR", home.path());
    command
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn replicas_may_outnumber_descriptors() {
    let home = tempfile::tempdir().unwrap();
    let mut up = KillOnDrop(up(256, &home).stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(up.0.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let printed: String =
        lines.by_ref().take_while(|line| !line.starts_with("ready")).collect::<Vec<_>>().join(" ");
    let bootstrap = printed.split_whitespace().find(|word| word.starts_with("localhost:")).unwrap();
    let kafka = |line: &str| {
        let output = Command::new(HIGHWATER)
            .args(line.split(' '))
            .args(["--bootstrap-server", bootstrap])
            .output()
            .unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    kafka("kafka-topics --create --topic t --partitions 50 --replication-factor 3");
    kafka("kafka-producer-perf-test --topic t --num-records 100 --record-size 10000 --throughput -1");
    let consumed =
        kafka("kafka-console-consumer --topic t --from-beginning --max-messages 100 --timeout-ms 60000");
    assert_eq!(consumed.lines().count(), 100);
    assert_eq!(kafka("kafka-log-dirs --describe").matches("\"error\":null").count(), 3);
}

#[test]
fn too_low_a_limit_is_refused_at_the_start() {
    let output = up(100, &tempfile::tempdir().unwrap()).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success());
    assert!(error.contains("may open only 100 files, and 4 nodes need 144"), "{error}");
}
