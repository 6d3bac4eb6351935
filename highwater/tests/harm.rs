//! Harm to a message fails a run by default, and `finally.violations` declares it.

use serde_json::{Value, json};

use crate::project::{Project, loses_ten_messages};

fn declaring(mut scenario: Value, violations: Value) -> Value {
    scenario["finally"] = json!({ "violations": violations });
    scenario
}

fn run(scenario: Value) -> crate::project::Printed {
    Project::with(&[("it.json", scenario)]).highwater("run it.json --seed 1 --json")
}

/// One broker, and a producer of ten messages with these settings.
fn one_broker(config: Value, steps: Value) -> Value {
    json!({
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders", "count": 10, "start": "later", "config": config } } },
        "steps": steps,
    })
}

fn writes_twice() -> Value {
    one_broker(
        json!({ "enable.idempotence": false, "request.timeout.ms": 500, "max.in.flight.requests.per.connection": 1 }),
        json!([
            { "intercept": { "api": "Produce", "do": "drop_response" } },
            { "start": "shop" },
            { "wait": "3s" },
        ]),
    )
}

/// The leader appends each attempt, and acknowledges none until its follower is back.
fn command_writes_twice() -> Value {
    let command = "kafka-console-producer --bootstrap-server broker-1:9092 --topic orders --request-required-acks -1 \
                   --command-property enable.idempotence=false --command-property request.timeout.ms=1000";
    json!({
        "cluster": { "brokers": 2 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "steps": [
            { "cut": { "between": [1, 2] } },
            { "command": command, "background": "shop", "stdin": ["a"] },
            { "wait": "1500ms" },
            { "heal": "all" },
            { "wait": "3s" },
        ],
    })
}

/// The reader is killed after it has committed ten messages, and before it has processed them.
fn skips_messages() -> Value {
    let mut scenario = one_broker(
        json!({}),
        json!([{ "start": "shop" }, { "wait": "2s" }, { "start": "reader" }, { "wait": "6s" }, { "kill": "reader" }]),
    );
    scenario["clients"]["reader"] = json!({ "consumer": {
        "topics": ["orders"], "group": "billing", "commit": "before", "processing": "1s", "start": "later",
        "config": { "auto.offset.reset": "earliest" },
    } });
    scenario
}

#[test]
fn harm_fails_unless_it_is_declared() {
    for (scenario, checker, scope, words) in [
        (loses_ten_messages(), "lost-write", "orders", "the loss"),
        (writes_twice(), "duplicate", "orders", "the duplicates"),
        (command_writes_twice(), "duplicate", "orders", "the duplicates"),
        (skips_messages(), "missed", "billing", "the missed messages"),
    ] {
        let with = |violations| run(declaring(scenario.clone(), violations));
        let advice = format!("add \\\"violations\\\": {{ \\\"allow\\\": [\\\"{checker}\\\"] }}");
        with(json!({})).assert(3, &[&advice]);

        with(json!({ "allow": [{ checker: scope }] }))
            .assert(0, &[&format!("with {words} that the scenario allows")]);
        with(json!({ "allow": [{ checker: "other" }] })).assert(3, &["but not by the scenario"]);
        with(json!({ "has": [checker] })).assert(0, &[&format!("with {words} that the scenario expects")]);
    }
}

#[test]
fn allow_neither_requires_harm_nor_excuses_a_broken_guarantee() {
    let mut scenario = declaring(loses_ten_messages(), json!({ "allow": ["lost-write"] }));
    scenario["clients"]["shop"]["producer"]["config"]["acks"] = json!("all");
    let sound = run(scenario.clone());
    assert!(sound.code == 0 && sound.json()["declared"].is_null(), "{sound:?}");

    scenario["cluster"]["mutants"] = json!(["ack-before-replication"]);
    run(scenario).assert(3, &["lost-write on orders-0 violates a guarantee"]);
}

#[test]
fn a_group_may_begin_at_the_end_of_the_log() {
    let mut scenario = skips_messages();
    scenario["clients"]["reader"]["consumer"]["config"] = json!({});
    scenario["finally"] = json!({ "expect": { "group": "billing", "missed": 10 } });
    run(scenario.clone()).assert(0, &["10 missed"]);

    // It has not begun when one of several members dies, but it has when the last one does.
    scenario["clients"]["spare"] = scenario["clients"]["reader"].clone();
    for (killed, code) in [(json!(["spare"]), 0), (json!(["spare", "reader"]), 3)] {
        scenario["steps"] = json!([
            { "start": ["reader", "spare"] }, { "kill": killed }, { "start": "shop" }, { "wait": "2s" },
            { "start": killed }, { "wait": "5s" },
        ]);
        run(scenario.clone()).assert(code, &["10 missed"]);
    }
}

#[test]
fn an_offline_partition_is_restored_and_read() {
    let ending = |fault: Value| {
        let mut scenario =
            one_broker(json!({}), json!([{ "start": "shop" }, { "wait": "2s" }, fault, { "wait": "12s" }]));
        // This is about the cluster as the steps leave it.
        scenario["finally"] = json!({ "expect": { "partition": "orders-0", "leader": "none" } });
        scenario
    };

    run(ending(json!({ "kill": "broker-1" }))).assert(0, &["10 acknowledged, all present"]);
    run(ending(json!({ "power_off": "broker-1", "unsynced": "lost" })))
        .assert(3, &["10 acknowledged, 10 lost"]);
}

#[test]
fn messages_that_cannot_be_checked_leave_a_run_undecided() {
    let command = "kafka-producer-perf-test --topic orders --num-records 10 --record-size 10 --throughput -1 \
                   --producer-props bootstrap.servers=broker-1:9092 acks=0";
    let mut scenario = one_broker(json!({}), json!([{ "command": command }, { "wait": "1s" }]));
    run(scenario.clone()).assert(0, &["10 acknowledged, all present"]);

    // A batch that the leader compresses cannot be recognized by its checksum.
    scenario["topics"][0]["config"] = json!({ "compression.type": "lz4" });
    run(scenario.clone()).assert(7, &["10 not checked", "unseen"]);

    let mut allowed = declaring(scenario, json!({ "allow": ["unseen"] }));
    run(allowed.clone()).assert(0, &["with the unchecked messages that the scenario allows"]);
    allowed["finally"]["fail_on_loss"] = json!(true);
    run(allowed).assert(7, &["--fail-on-loss"]);
}

#[test]
fn the_verdict_counts_failed_sends() {
    let scenario = one_broker(
        json!({ "retries": 0, "enable.idempotence": false }),
        json!([
            { "intercept": { "api": "Produce", "do": { "error": "NOT_ENOUGH_REPLICAS" } } },
            { "start": "shop" },
            { "wait": "3s" },
        ]),
    );
    run(scenario).assert(0, &["9 acknowledged, all present; 1 send failed"]);
}

#[test]
fn an_entry_of_allow_that_cannot_apply_is_refused() {
    for (violations, message) in [
        (json!({ "allow": ["duplicate"], "lacks": ["duplicate"] }), "but \"lacks\" forbids it"),
        (json!({ "allow": ["invariant"] }), "move it to"),
        (json!({ "allow": ["StrongIsr"] }), "takes only harm to messages"),
        (json!({ "allow": [{ "duplicate": "a", "lost-write": "a" }] }), "exactly one checker"),
        (json!({ "allow": [{ "name": "missed", "topic": "orders" }] }), "belongs to a group"),
    ] {
        run(declaring(loses_ten_messages(), violations)).assert(2, &[message]);
    }
}

#[test]
fn restoring_loses_nothing_that_the_last_leader_has() {
    let mut scenario = one_broker(
        json!({}),
        json!([{ "stop": "broker-2" }, { "start": "shop" }, { "wait": "2s" }, { "stop": "broker-1" }, { "wait": "1s" }]),
    );
    scenario["cluster"] = json!({ "brokers": 2 });
    scenario["topics"][0] = json!({ "name": "orders", "assignment": [[1, 2]], "config": { "unclean.leader.election.enable": true } });

    // broker-2 is stale for one topic, and has the only copy of another.
    scenario["topics"].as_array_mut().unwrap().push(json!({ "name": "logs", "assignment": [[2]] }));
    scenario["clients"]["logger"] = json!({ "producer": { "topic": "logs", "count": 5 } });
    scenario["steps"].as_array_mut().unwrap().insert(0, json!({ "wait": "1s" }));

    let project = Project::with(&[("it.json", scenario.clone())]);
    project.highwater("sweep it.json --seeds 1..4").assert(0, &["60 acknowledged, all present"]);

    // The stale replica is a controller too.
    scenario["cluster"] = json!({ "brokers": 3, "controllers": "combined" });
    let project = Project::with(&[("it.json", scenario)]);
    project.highwater("sweep it.json --seeds 1..4").assert(0, &["60 acknowledged, all present"]);
}

#[test]
fn a_field_that_needs_the_logs_does_not_delay_the_others() {
    let mut scenario = declaring(skips_messages(), json!({ "allow": ["missed"] }));
    scenario["steps"].as_array_mut().unwrap().push(json!({ "kill": "broker-1" }));
    scenario["finally"]["expect"] =
        json!({ "group": "billing", "members": { "at_least": 0 }, "missed": { "at_least": 1 } });
    run(scenario).assert(1, &["no coordinator"]);
}

#[test]
fn a_step_sees_missed_messages_and_a_misspelled_group_fails() {
    let mut scenario =
        declaring(skips_messages(), json!({ "allow": ["missed"], "lacks": [{ "missed": "biling" }] }));
    scenario["steps"]
        .as_array_mut()
        .unwrap()
        .push(json!({ "expect": { "violation": "missed" }, "within": "1s" }));
    run(scenario).assert(1, &["which this run does not have", "name one of: billing"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_plan_may_do_the_harm_that_its_scenario_requires() {
    let mut scenario = declaring(writes_twice(), json!({ "has": ["duplicate"] }));
    let producer = scenario["clients"]["shop"]["producer"].as_object_mut().unwrap();
    producer.retain(|key, _| key != "count" && key != "start");
    scenario["steps"] = json!([{ "wait": "2s" }]);

    let project = Project::with(&[("it.json", scenario)]);
    project
        .highwater("sweep it.json --max-faults 1 --faults request_drop")
        .assert(0, &["allowed: topic orders gets messages twice"]);
}

/// Each cluster runs without `finally`, so that only the defaults judge it.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn chaos_passes_sound_clusters_and_fails_their_weakened_twins() {
    for (name, weakening, harm) in [
        ("classic", r#"/clients/shop/producer/config={"enable.idempotence":false}"#, "nonmonotonic-send"),
        ("transactions", "/clients/billing/consumer/config/isolation.level=read_uncommitted", "G1a"),
        ("consumer-protocol", r#"/clients/shop/producer/config={"acks":1}"#, "lost-write"),
        ("two-groups", "/clients/billing/consumer/commit=before", "missed"),
    ] {
        let text = crate::docs::read(format!("scenarios/chaos/sound-{name}.json"));
        let mut scenario: Value = serde_json::from_str(&text).unwrap();
        scenario.as_object_mut().unwrap().remove("finally");
        let project = Project::with(&[("it.json", scenario)]);

        project.highwater("sweep it.json --seeds 1..100 -q").assert(0, &["100 runs passed"]);
        project.highwater(&format!("sweep it.json --seeds 1..100 --set {weakening}")).assert(3, &[harm]);
    }
}

#[test]
fn deleting_its_topic_does_not_hide_the_duplicate_of_a_command() {
    let mut scenario = command_writes_twice();
    let delete =
        json!({ "command": "kafka-topics --bootstrap-server broker-1:9092 --delete --topic orders" });
    scenario["steps"].as_array_mut().unwrap().push(delete);
    run(scenario).assert(3, &["duplicate on orders-0"]);
}
