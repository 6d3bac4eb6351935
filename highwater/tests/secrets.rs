//! No output of a run contains a password.

use std::path::Path;
use std::process::Command;

use serde_json::json;

/// Every password of the scenario contains this.
const MARK: &str = "hunter";

fn scenario(mechanism: &str) -> String {
    let topics = "kafka-topics --bootstrap-server broker-1:9092 --list";
    let alter = "kafka-configs --bootstrap-server broker-1:9092 --alter --user carol --add-config";
    let module = if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    let jaas = format!(
        "org.apache.kafka.common.security.{module} required username=\"alice\" password=\"hunter 1\";"
    );
    let own = json!({ "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism, "sasl.jaas.config": jaas });
    let scenario = json!({
        "title": "Passwords everywhere",
        "cluster": { "brokers": 1, "security": { "mechanism": mechanism, "users": { "alice": "hunter 1", "bob": "hunter0", "admin": "hunter2" } } },
        "topics": [{ "name": "t" }],
        "clients": {
            "short": { "producer": { "topic": "t", "user": "bob", "count": 2 } },
            "long": { "producer": { "topic": "t", "config": own, "count": 2 } },
            "wrong": { "producer": { "topic": "t", "user": "alice", "password": "hunter3", "count": 1 } },
        },
        "steps": [
            { "command": format!("{alter} 'SCRAM-SHA-256=[password=hunter 4]'") },
            { "command": format!("{alter} SCRAM-SHA-256=[password=hunter5],SCRAM-SHA-512=[password=hunter6]"), "exit": 1 },
            { "command": format!("{topics} --command-config c"), "files": { "c": format!("sasl.jaas.config={jaas}\n") } },
            { "command": format!("kafka-console-producer --bootstrap-server broker-1:9092 --topic t --command-property 'sasl.jaas.config={jaas}'") },
            { "command": "kafka-configs --bootstrap-server broker-1:9092 --describe --all --broker 1" },
            { "expect": { "client": "short", "acked": 2 }, "within": "5s" },
            // The run fails here, so that the reports of failures are covered too.
            { "command": format!("{alter} SCRAM-SHA-256=[password=hunter7]"), "user": "alice", "password": "hunter8" },
        ],
    });
    serde_json::to_string_pretty(&scenario).unwrap()
}

/// Runs the command line and returns its exit code, after checking both streams.
fn highwater(folder: &Path, args: &str) -> Option<i32> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_highwater"));
    let set = ["--set", "/cluster/security/users/bob=hunter 9"];
    let done = command.args(args.split(' ')).args(set).current_dir(folder).output().unwrap();
    assert_clean(args, &[done.stdout, done.stderr].concat());
    done.status.code()
}

fn assert_clean(what: &str, bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    assert!(!text.is_empty(), "{what} is empty");
    let leak =
        text.match_indices(MARK).next().map(|(at, _)| text[..at].chars().rev().take(120).collect::<Vec<_>>());
    assert_eq!(
        leak.map(|before| before.into_iter().rev().collect::<String>()),
        None,
        "{what} has a password after this"
    );
}

#[test]
fn no_output_contains_a_password() {
    const FILES: [&str; 8] = ["film", "html", "svg", "pcap", "trace", "edn", "junit", "sarif"];
    for mechanism in ["PLAIN", "SCRAM-SHA-256"] {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("secrets-{mechanism}"));
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).unwrap();
        let text = scenario(mechanism);
        std::fs::write(folder.join("s.json"), &text).unwrap();
        let files: String = FILES.iter().map(|kind| format!(" --{kind} out.{kind}")).collect();
        assert_eq!(highwater(&folder, &format!("run s.json --seed 1 --github{files}")), Some(1));
        for kind in FILES {
            assert_clean(kind, &std::fs::read(folder.join(format!("out.{kind}"))).unwrap());
        }
        assert_eq!(highwater(&folder, "run s.json --seed 1 --json"), Some(1));
        assert_eq!(highwater(&folder, "sweep s.json --seeds 1..1 --json"), Some(1));

        // Errors quote the file: here a line with all passwords, before and after it could be parsed.
        let one_line = text.replace('\n', " ");
        for broken in [one_line.replace("\"hunter2\"", "hunter2"), one_line.replace("\"alice\":", "\"\":")] {
            std::fs::write(folder.join("s.json"), broken).unwrap();
            assert_eq!(highwater(&folder, "run s.json --json"), Some(2));
        }
    }
}
