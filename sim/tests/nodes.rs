//! End-to-end tests of nodes, their settings and their listeners, which must behave as in Apache Kafka 4.3.1.

use std::path::Path;

use account::Verdict;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Runs steps on a cluster, and asserts that they pass.
fn play(cluster: &Value, topics: &Value, clients: &Value, steps: &Value) {
    let file = json!({
        "title": "Nodes", "cluster": cluster, "topics": topics, "clients": clients, "steps": steps,
    });
    let file = scenario::parse(Path::new("nodes.json"), file.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(1);
    let report = runner::run(&file.variant(None).expect("the base scenario is valid"), &options)
        .expect("the scenario runs")
        .report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
}

fn command(line: &str, prints: &[&str]) -> Value {
    json!({ "command": line, "prints": prints })
}

#[test]
fn restarted_broker_waits_for_its_old_session_to_expire() {
    let topics = json!([{ "name": "t", "assignment": [[1, 2, 3]] }]);
    let isr = |n: u32| json!({ "topic": "t", "isr_size": n });
    let cluster = json!({ "brokers": 3, "controllers": 1, "config": { "broker.session.timeout.ms": 20000 } });
    let killed = json!([
        { "wait": "5s" },
        { "kill": "broker-3" },
        { "start": "broker-3" },
        { "expect": isr(2), "within": "21s" },
        // The broker retries every two seconds, however often it was rejected.
        { "expect": isr(3), "within": "4s" },
    ]);
    let stopped = json!([
        { "wait": "5s" },
        { "stop": "broker-3" },
        { "start": "broker-3" },
        { "expect": isr(2), "for": "15s" },
        { "expect": isr(3), "within": "8s" },
    ]);
    for steps in [killed, stopped] {
        play(&cluster, &topics, &json!({}), &steps);
    }
}

/// Applies `faults` to a broker at 2 s, starts it at once, and runs `checks`. Broker 1 leads, and broker 2 follows.
fn quick_restart(version: &str, faults: &[&str], broker: &str, checks: &[Value]) {
    let cluster = json!({ "brokers": 2, "controllers": 1, "version": version });
    let topics = json!([{ "name": "t", "assignment": [[1, 2]] }]);
    let clients = json!({ "shop": { "producer": { "topic": "t", "rate": "10/s" } } });

    let mut steps = vec![json!({ "wait": "2s" })];
    steps.extend(faults.iter().map(|fault| json!({ *fault: broker })));
    steps.push(json!({ "start": broker }));
    steps.extend_from_slice(checks);
    // The logs of a broker count only once it has registered again.
    steps.push(json!({ "expect": { "topic": "t", "isr_size": 2, "same_log": true }, "within": "15s" }));
    steps.push(json!({ "expect": { "topic": "t", "isr_size": 2 }, "for": "10s" }));
    play(&cluster, &topics, &clients, &json!(steps));
}

/// `tests/interop/apache/quick-restart.json` shows the same on Apache Kafka.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn restarted_follower_fetches_before_it_has_registered() {
    let checks = [
        json!({ "expect": { "client": "shop", "acked": { "at_least": 25 } }, "within": "1s" }),
        json!({ "expect": { "topic": "t", "isr_size": 2 }, "for": "5s" }),
    ];
    quick_restart("4.3", &["kill"], "broker-2", &checks);
    quick_restart("4.3", &["power_off"], "broker-2", &checks);
    quick_restart("3.9", &["power_off"], "broker-2", &checks);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn restarted_leader_takes_no_writes_before_it_has_registered() {
    let checks = [json!({ "expect": { "client": "shop", "acked": { "at_most": 21 } }, "for": "6s" })];
    quick_restart("4.3", &["kill"], "broker-1", &checks);
    quick_restart("4.3", &["power_off"], "broker-1", &checks);
    quick_restart("3.8", &["kill", "wipe"], "broker-1", &checks);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn wiped_leader_is_replaced_as_soon_as_it_reports_its_new_directory() {
    let checks = [
        json!({ "expect": { "topic": "t", "leader": 2, "isr": [2] }, "within": "1s" }),
        json!({ "expect": { "topic": "t", "isr_size": 2 }, "within": "2s" }),
        // The old session expires.
        json!({ "expect": { "topic": "t", "isr": [2] }, "within": "10s" }),
    ];
    for version in ["3.9", "4.3"] {
        quick_restart(version, &["kill", "wipe"], "broker-1", &checks);
    }
}

/// The attempts that matter come 6.3 and 12.7 s after the first.
#[test]
fn refused_broker_backs_off_before_kafka_4() {
    let checks =
        [json!({ "wait": "10s" }), json!({ "expect": { "topic": "t", "isr": [1] }, "for": "2500ms" })];
    quick_restart("3.9", &["kill"], "broker-2", &checks);
}

#[cfg(feature = "mutants")]
#[test]
fn mutant_needs_a_version_with_the_mechanism_that_it_breaks() {
    for (mutant, too_old, first) in [
        ("pre-vote-left-out", "3.9", "4.0"),
        ("late-marker-accepted", "3.9", "4.0"),
        ("late-end-accepted", "3.7", "4.0"),
        ("given-before-revoked", "3.9", "4.0"),
        ("unclean-shutdown-keeps-isr", "4.0", "4.1"),
    ] {
        let error = |version: &str| {
            let cluster = json!({ "brokers": 1, "version": version, "mutants": [mutant] });
            let text =
                json!({ "title": "Nodes", "cluster": cluster, "steps": [{ "wait": "1s" }] }).to_string();
            scenario::parse(Path::new("nodes.json"), text).and_then(|file| file.variant(None)).err()
        };
        let refusal = error(too_old).expect(mutant).to_string();
        assert!(refusal.contains(&format!("\"{first}\" or later")), "{refusal}");
        assert!(error(first).is_none(), "{mutant}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn client_gets_the_advertised_address_of_its_listener() {
    let listeners = |id: u32| {
        json!({ "config": {
            "listeners": "INTERNAL://:9092,EXTERNAL://:8081",
            "advertised.listeners": format!("INTERNAL://broker-{id}:9092,EXTERNAL://localhost:8081"),
            "inter.broker.listener.name": "INTERNAL",
        } })
    };
    let cluster = json!({
        "controllers": 1,
        "config": { "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT" },
        "brokers": { "1": listeners(1), "2": listeners(2) },
    });
    let topics = json!([{ "name": "t", "partitions": 2, "replication_factor": 2 }]);
    let clients = json!({
        "inside": { "producer": { "topic": "t", "count": 20 } },
        "outside": { "producer": { "topic": "t", "config": { "bootstrap.servers": "broker-1:8081" } } },
    });
    let steps = json!([
        { "wait": "5s" },
        command(
            "docker compose exec broker-2 kafka-cluster list-endpoints --bootstrap-server localhost:8081",
            &["localhost", "8081"],
        ),
        command("kafka-cluster list-endpoints --bootstrap-server broker-2:9092", &["broker-1", "9092"]),
        { "expect": { "client": "inside", "acked": 20 } },
        { "expect": { "client": "outside", "acked": 0 } },
        { "stop": "outside" },
    ]);
    play(&cluster, &topics, &clients, &steps);
}

#[test]
fn localhost_listener_is_reachable_only_from_the_lab_host() {
    let listeners = |id: u32| {
        json!({ "config": {
            "listeners": "INTERNAL://:9092,HOST://:8080",
            "advertised.listeners": format!("INTERNAL://broker-{id}:9092,HOST://localhost:808{id}"),
            "inter.broker.listener.name": "INTERNAL",
        } })
    };
    let cluster = json!({
        "controllers": 1,
        "config": { "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,HOST:PLAINTEXT" },
        "brokers": { "1": listeners(1), "2": listeners(2) },
    });
    let clients = json!({
        "container": { "producer": { "topic": "t", "config": { "bootstrap.servers": "broker-1:8080" } } },
    });
    let fails = |line: &str| json!({ "command": line, "exit": 1 });
    let steps = json!([
        command("kafka-cluster list-endpoints --bootstrap-server broker-1:8080", &["localhost 8082"]),
        { "command": "kafka-console-producer --bootstrap-server localhost:8081 --topic t", "stdin": "one" },
        command("kafka-get-offsets --bootstrap-server 127.0.0.1:8081 --topic t", &["t:0:1"]),
        fails("docker compose exec broker-1 kafka-topics --bootstrap-server localhost:8082 --list"),
        { "cut": { "between": [["lab"], "brokers"] } },
        fails("kafka-topics --bootstrap-server localhost:8081 --list"),
        { "heal": "everything" },
        { "expect": { "client": "container", "acked": 0 } },
        { "kill": "container" },
    ]);
    play(&cluster, &json!([{ "name": "t", "assignment": [[2]] }]), &clients, &steps);
}

#[test]
fn command_runs_on_the_host_that_its_line_names() {
    let cluster = json!({ "brokers": 2, "controllers": 1, "config": { "default.replication.factor": 2 } });
    let steps = json!([
        command("docker compose exec broker-2 kafka-topics --bootstrap-server localhost:9092 --list", &["t"]),
        command("kafka-topics --bootstrap-server broker-1:9092 --describe --topic t", &["ReplicationFactor: 2"]),
        {
            "command": "kafka-topics --bootstrap-server broker-3:9092 --list",
            "exit": 1,
            "prints_error": ["No resolvable bootstrap urls given in bootstrap.servers"],
        },
    ]);
    play(&cluster, &json!([{ "name": "t" }]), &json!({}), &steps);
}

#[test]
fn records_of_a_topic_without_a_policy_can_be_deleted() {
    let cluster = json!({ "brokers": 1, "controllers": 1 });
    let topics = json!([{ "name": "t", "config": { "cleanup.policy": "" } }]);
    let clients = json!({ "p": { "producer": { "topic": "t", "rate": "100/s", "count": 20 } } });
    let offsets = json!({ "partitions": [{ "topic": "t", "partition": 0, "offset": 10 }], "version": 1 });
    let steps = json!([
        { "wait": "3s" },
        {
            "command": "kafka-delete-records --bootstrap-server broker-1:9092 --offset-json-file o.json",
            "files": { "o.json": offsets },
        },
        command("kafka-get-offsets --bootstrap-server broker-1:9092 --topic t --time -2", &["t:0:10"]),
    ]);
    play(&cluster, &topics, &clients, &steps);
}

#[test]
fn the_lag_of_the_quorum_includes_a_dead_voter_and_one_with_a_new_disk() {
    let servers = "controller-101:9093,controller-102:9093,controller-103:9093";
    let cluster = json!({ "brokers": 1, "controllers": 3, "config": { "controller.quorum.bootstrap.servers": servers } });
    let behind = json!({ "quorum": true, "lag": { "at_least": 10 } });
    let steps = json!([
        { "expect": { "quorum": true, "lag": 0 }, "within": "5s" },
        { "kill": "controller-101" },
        { "expect": behind, "within": "15s" },
        { "wipe": "controller-101" },
        { "start": "controller-101" },
        { "expect": behind, "for": "5s" },
    ]);
    play(&cluster, &json!([]), &json!({}), &steps);
}

#[test]
fn the_topics_of_coordinators_are_created_while_a_broker_is_down() {
    let topics =
        json!([{ "name": "in", "assignment": [[1, 2, 3]] }, { "name": "out", "assignment": [[1, 2, 3]] }]);
    let clients = json!({
        "shop": { "producer": { "topic": "in", "count": 5 } },
        "copier": { "transactional": {
            "from": "in", "to": "out", "group": "g", "start": "later", "config": { "auto.offset.reset": "earliest" },
        } },
    });
    let steps = json!([
        { "stop": "broker-3" },
        { "expect": { "topic": "in", "isr": [1, 2] }, "within": "15s" },
        { "start": "copier" },
        { "expect": { "group": "g", "processed": 5 }, "within": "30s" },
        { "expect": { "partition": "out-0", "log_end": { "at_least": 6 } }, "within": "10s" },
    ]);
    play(&json!({ "brokers": 3, "controllers": 1 }), &topics, &clients, &steps);
}

#[test]
fn an_automatic_topic_has_the_controllers_defaults_unless_the_broker_has_its_own() {
    let cluster = json!({
        "config": { "auto.create.topics.enable": true },
        "controllers": { "101": { "config": { "num.partitions": 4, "default.replication.factor": 2 } } },
        "brokers": { "1": {} },
    });
    let mut silent = cluster.clone();
    silent["brokers"]["2"] = json!({});
    let mut own = cluster;
    own["brokers"]["1"] = json!({ "config": { "num.partitions": 2, "default.replication.factor": 1 } });
    let cases = [
        (silent, "PartitionCount: 4\tReplicationFactor: 2"),
        (own, "PartitionCount: 2\tReplicationFactor: 1"),
    ];
    for (cluster, described) in cases {
        let steps = json!([
            command(
                "kafka-verifiable-producer --bootstrap-server broker-1:9092 --topic t --max-messages 1",
                &[]
            ),
            command("kafka-topics --bootstrap-server broker-1:9092 --describe --topic t", &[described]),
        ]);
        play(&cluster, &json!([]), &json!({}), &steps);
    }
}

#[test]
fn a_bootstrap_server_without_a_host_is_the_local_machine() {
    let line = "docker exec broker-1 kafka-topics --bootstrap-server :9092 --create --topic t";
    let steps = json!([command(line, &["Created topic t."])]);
    play(&json!({ "brokers": 1, "controllers": 1 }), &json!([]), &json!({}), &steps);
}

#[test]
fn a_step_on_links_names_its_first_set_of_hosts() {
    let topics = json!([{ "name": "t", "assignment": [[2, 1, 3]] }]);
    let leader = json!({ "leader_of": "t-0" });
    for mut step in [
        json!({ "cut": { "between": [[leader, "lab"], ["rest"]] } }),
        json!({ "cut": { "between": ["rest", ["broker-1", "broker-3", "controllers"]] } }),
        json!({ "reset": { "between": [leader, "broker-1"] } }),
        json!({ "link": { "from": leader, "to": "broker-1", "latency": "5ms" } }),
    ] {
        step["as"] = json!("old");
        let steps = json!([
            step,
            { "kill": "old" },
            { "expect": { "partition": "t-0", "leader": 1, "isr": [1, 3] }, "within": "15s" },
        ]);
        play(&json!({ "brokers": 3 }), &topics, &json!({}), &steps);
    }
}
