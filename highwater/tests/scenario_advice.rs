//! A scenario that a newcomer has guessed is refused with the way out.

use highwater::{Scenario, Value, json};

fn valid() -> Value {
    json!({
        "cluster": { "brokers": { "1": { "rack": "a" }, "2": { "rack": "b" } } },
        "topics": [{ "name": "payments", "partitions": 3 }, { "name": "orders", "config": {} }],
        "clients": {
            "api": { "producer": { "topic": "payments" } },
            "billing": { "consumer": { "topics": ["payments"], "group": "bills" } },
        },
        "steps": [{ "expect": { "partition": "payments-0", "isr_size": 2 } }],
    })
}

/// Returns the help of the first error, if the scenario is refused.
fn help(document: &Value) -> Option<String> {
    let error = Scenario::from_json(&format!("{document:#}")).err()?;
    Some(error.diagnostics()[0].help.clone().unwrap_or_default())
}

fn with_step(step: Value) -> Value {
    let mut document = valid();
    document["steps"] = json!([step]);
    document
}

fn with_key(pointer: &str, key: &str, value: Value) -> Value {
    let mut document = valid();
    document.pointer_mut(pointer).unwrap()[key] = value;
    document
}

#[track_caller]
fn assert_helps(document: &Value, expected: &str) {
    let help = help(document).unwrap_or_else(|| panic!("accepted: {document}"));
    assert!(help.contains(expected), "{expected} is not in: {help}");
}

#[test]
fn a_role_in_place_of_a_name_gets_a_reference_that_works() {
    for (name, reference) in [
        ("leader", r#"{ "leader_of": "payments-0" }"#),
        ("the leader of orders", r#"{ "leader_of": "orders-0" }"#),
        ("leader:payments-2", r#"{ "leader_of": "payments-2" }"#),
        ("payments-1", r#"{ "leader_of": "payments-1" }"#),
        ("Followers", r#"{ "follower_of": "payments-0" }"#),
        ("controller", r#"{ "controller": "active" }"#),
        ("activeController", r#"{ "controller": "active" }"#),
        ("group-coordinator", r#"{ "coordinator_of": "bills" }"#),
        ("zone-b", r#"{ "rack": "b" }"#),
    ] {
        for verb in ["kill", "pause"] {
            assert_helps(&with_step(json!({ verb: name })), reference);
        }
        let corrected = json!({ "kill": reference.parse::<Value>().unwrap() });
        assert_eq!(help(&with_step(corrected)), None, "{reference}");
    }
    assert_eq!(
        help(&with_step(json!({ "kill": "controller-1" }))).unwrap(),
        r#"did you mean "controller-101"?"#
    );
}

#[test]
fn an_unknown_verb_gets_the_right_one_or_all() {
    for (step, expected) in [
        (json!({ "sleep": "20s" }), r#"did you mean "wait"?"#),
        (json!({ "partition": ["broker-1"] }), r#"did you mean "cut"?"#),
        (json!({ "networkPartition": {} }), r#"did you mean "cut"?"#),
        (json!({ "crash": "broker-1" }), r#"did you mean "kill"?"#),
        (json!({ "kill_broker": 1 }), r#"did you mean "kill"?"#),
        (json!({ "assert": { "lost": 0 } }), r#"did you mean "expect"?"#),
        (json!({ "action": "kill" }), r#"write "kill" as the key"#),
        (json!({ "action": "restart" }), r#"write "roll" as the key"#),
        (json!({ "slow_disk": 1 }), r#"did you mean "disk"?"#),
        (json!({ "at": "10s", "kill": 1 }), r#"add { "wait": "10s" }"#),
        (json!({ "kill": 1, "for": "10s" }), r#"add { "wait": "10s" }"#),
        (json!({ "cut": [1, 2] }), r#"a cut needs the key "between""#),
        (json!({ "elephant": 1 }), "wait, command, type, send, kill"),
        (json!({ "kill": 1, "duration": "5s" }), r#"keys that go with "kill": note"#),
        (json!({ "repeat": { "times": 2, "steps": [{ "sleep": "1s" }] } }), r#"did you mean "wait"?"#),
    ] {
        assert_helps(&with_step(step), expected);
    }
}

#[test]
fn a_step_that_the_format_lacks_leads_to_what_does_the_same() {
    for (verb, expected) in [
        ("produce", r#"{ "producer": { "topic": "#),
        ("produce_messages", r#"{ "send": "A" }"#),
        ("consume", r#"{ "consumer": { "topics": "#),
        ("delay", r#"did you mean "wait"?"#),
        ("elect", "kafka-leader-election"),
        ("reassignPartition", "kafka-reassign-partitions"),
        ("add_broker", r#""start": "later""#),
        ("kill_consumer", r#"did you mean "kill"?"#),
        ("restart_consumer", r#"did you mean "roll"?"#),
    ] {
        assert_helps(&with_step(json!({ verb: "payments" })), expected);
    }
}

#[test]
fn a_suggested_verb_comes_without_the_lines_on_other_verbs() {
    let help = help(&with_step(json!({ "sleep": "5s" }))).unwrap();
    assert_eq!(help, r#"did you mean "wait"? Lets virtual time pass."#);
}

#[test]
fn a_key_that_the_format_lacks_leads_to_what_does_the_same() {
    for (pointer, key, expected) in [
        ("/cluster", "racks", r#""brokers": { "1": { "rack": "a" }"#),
        ("/cluster", "zookeeper", "KRaft"),
        ("/cluster", "voters", r#"did you mean "controllers"?"#),
        ("/cluster", "min_isr", r#""min.insync.replicas""#),
        ("/topics/0", "minIsr", r#""min.insync.replicas""#),
        ("/topics/0", "leader", r#"did you mean "assignment"?"#),
        ("", "seed", "--seed 7"),
    ] {
        assert_helps(&with_key(pointer, key, json!(3)), expected);
    }
}

#[test]
fn a_kafka_setting_is_sent_to_its_config() {
    for (pointer, key, expected) in [
        ("/clients/api/producer", "acks", r#"put it into "config", as in "config": { "acks": … }"#),
        ("/clients/api/producer", "linger_ms", r#""config": { "linger.ms": … }"#),
        ("/clients/api/producer", "idempotence", r#""config": { "enable.idempotence": … }"#),
        ("/clients/api", "acks", r#"write "config": { "acks": … } inside "producer""#),
        ("/clients/billing/consumer", "autoOffsetReset", r#""config": { "auto.offset.reset": … }"#),
        ("/topics/0", "min.insync.replicas", r#""config": { "min.insync.replicas": … }"#),
        ("/cluster", "num.partitions", r#""config": { "num.partitions": … }"#),
        ("/topics/0", "acks", r#"the "config" of a producer"#),
        ("/topics/1/config", "acks", r#"the "config" of a producer"#),
    ] {
        assert_helps(&with_key(pointer, key, json!(1)), expected);
    }
}

#[test]
fn a_key_at_the_wrong_level_is_sent_to_its_place() {
    for (pointer, key, value, expected) in [
        ("/clients/api", "start", json!("later"), r#"move it inside "producer""#),
        ("", "controllers", json!(3), r#"move it inside "cluster""#),
        ("", "partitions", json!(3), r#"move it inside "topics""#),
        ("/steps/0", "leader", json!(1), r#"move it inside "expect""#),
        (
            "/steps/0/expect",
            "within",
            json!("5s"),
            r#""within" is a key of a step: write it beside "expect""#,
        ),
        ("/steps/0/expect", "timeout", json!("5s"), r#""within" is a key of a step"#),
        ("/cluster", "limit", json!("5m"), r#"write it beside "cluster""#),
        ("/topics/1/config", "partitions", json!(3), r#"write it beside "config""#),
        ("/clients", "bare", json!({ "topic": "payments" }), r#"as in "producer": { "topic": … }"#),
    ] {
        assert_helps(&with_key(pointer, key, value), expected);
    }
}

#[test]
fn variants_and_overrides_get_the_same_advice() {
    let pointer = "/clients/api/producer/acks";
    assert_helps(&with_key("", "variants", json!({ "v": { "set": { pointer: 1 } } })), r#""config""#);

    let file = scenario::parse("a.json".as_ref(), valid().to_string()).unwrap();
    let error = file.with_overrides(None, &[format!("{pointer}=1")]).unwrap_err().to_string();
    assert!(error.contains(r#""config": { "acks": … }"#), "{error}");
}
