//! End-to-end tests of authentication in scenarios.

use std::path::Path;

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn run(cluster: &Value, clients: &Value, steps: &Value) -> RunReport {
    let file = json!({
        "title": "A cluster with users",
        "cluster": cluster,
        "topics": [{ "name": "in", "assignment": [[1, 2]] }, { "name": "out", "assignment": [[2, 1]] }],
        "clients": clients,
        "steps": steps,
        "finally": { "violations": [] },
    });
    let file = scenario::parse(Path::new("users.json"), file.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let report = runner::run(&file.variant(None).unwrap(), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

fn secured(mechanism: &str) -> Value {
    json!({ "brokers": 2, "security": { "mechanism": mechanism, "users": { "alice": "a \"b\\", "bob": "b" } } })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn clients_and_nodes_log_in_and_renew_their_sessions() {
    for (mechanism, controllers) in
        [("PLAIN", json!(3)), ("SCRAM-SHA-256", json!("combined")), ("SCRAM-SHA-512", json!(1))]
    {
        let mut cluster = secured(mechanism);
        cluster["controllers"] = controllers;
        cluster["config"] = json!({
            "connections.max.reauth.ms": 10_000,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1,
        });
        let clients = json!({
            "shop": { "producer": { "topic": "in", "rate": "5/s", "count": 120, "user": "alice" } },
            "copier": { "transactional": { "from": "in", "to": "out", "group": "g", "user": "bob", "config": { "auto.offset.reset": "earliest" } } },
        });
        let port = if mechanism == "SCRAM-SHA-256" { "broker-1:9093" } else { "controller-101:9093" };
        let steps = json!([
            { "expect": { "client": "copier", "committed": 120 }, "within": "40s" },
            { "command": format!("kafka-metadata-quorum --bootstrap-controller {port} describe --status"), "prints": ["LeaderId"] },
            { "command": "kafka-configs --bootstrap-server broker-1:9092 --describe --all --broker 1",
              "prints": ["sasl.jaas.config=null sensitive=true"], "lacks": ["secret\"", "LoginModule"] },
        ]);
        let report = run(&cluster, &clients, &steps);
        let closed = report.timeline.iter().find(|entry| entry.text.contains("closed the connection"));
        assert!(closed.is_none(), "{mechanism}: {closed:?}");
    }
}

#[test]
fn wrong_credentials_fail_as_in_kafka() {
    let list = "kafka-topics --bootstrap-server broker-1:9092 --list";
    let invalid = "SaslAuthenticationException: Authentication failed: Invalid username or password";
    let scram = "sasl.mechanism=SCRAM-SHA-512\n\
                 sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=a password=b;";
    let clients = json!({ "shop": { "producer": { "topic": "in", "count": 1, "user": "alice", "password": "wrong" } } });
    let steps = json!([
        { "expect": { "client": "shop", "failed": 1, "last_error": "SASL_AUTHENTICATION_FAILED" }, "within": "2s" },
        { "command": list, "user": "alice", "prints": ["in", "out"] },
        { "command": list, "user": "alice", "password": "wrong", "exit": 1, "timeout": "2s", "prints_error": [invalid] },
        { "command": "kafka-console-consumer --bootstrap-server broker-1:9092 --topic in", "user": "eve", "password": "wrong",
          "timeout": "2s", "prints_error": [invalid, "Processed a total of 0 messages"] },
        { "command": "kafka-console-producer --bootstrap-server broker-1:9092 --topic in", "user": "eve", "password": "wrong",
          "stdin": "x\n", "timeout": "5s", "prints_error": [invalid] },
        { "command": format!("{list} --command-config c"), "files": { "c": scram }, "exit": 1,
          "prints": ["Client SASL mechanism 'SCRAM-SHA-512' not enabled in the server, enabled mechanisms are [PLAIN]"] },
        { "command": format!("{list} --command-config c"), "files": { "c": "sasl.mechanism=GSSAPI" }, "exit": 1,
          "prints_error": ["GSSAPI is not supported: use PLAIN"] },
        { "command": format!("{list} --command-config c"), "files": { "c": "security.protocol=SSL" }, "exit": 1,
          "prints_error": ["the simulator has no TLS"] },
        { "command": list, "user": "ANONYMOUS", "exit": 1, "prints": ["Timed out waiting for a node assignment"] },
    ]);
    run(&secured("PLAIN"), &clients, &steps);
}

#[test]
fn a_quota_applies_to_its_user_only() {
    let producer = |user| json!({ "producer": { "topic": "in", "rate": "20/s", "count": 60, "size": 1000, "user": user, "start": "later" } });
    let steps = json!([
        { "command": "kafka-configs --bootstrap-server broker-1:9092 --alter --add-config producer_byte_rate=1000 --user alice" },
        { "wait": "1s" },
        { "start": ["a", "b"] },
        { "expect": { "client": "b", "acked": 60 }, "within": "5s" },
        { "expect": { "client": "a", "acked": { "at_most": 40 } } },
    ]);
    run(&secured("PLAIN"), &json!({ "a": producer("alice"), "b": producer("bob") }), &steps);
}
