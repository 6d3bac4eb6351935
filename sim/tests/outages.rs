//! Outages: each kind is found, its wait leads to the right state or setting, and remedies are tried.

use account::{OutageKind, OutageReport, RunReport, Verdict};
use scenario::Scenario;
use search::Effort;
use search::sweep::outages::OutageDistribution;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Returns a scenario with two brokers and a producer. Objects in `changes` are merged into it, and `null` removes a key.
pub fn load(changes: Value) -> Scenario {
    fn merge(into: &mut Value, changes: Value) {
        match changes {
            Value::Object(keys) if into.is_object() => {
                for (key, value) in keys {
                    match value {
                        Value::Null => _ = into.as_object_mut().unwrap().remove(&key),
                        value => merge(&mut into[key], value),
                    }
                }
            }
            value => *into = value,
        }
    }
    let mut document = json!({
        "title": "t",
        "cluster": { "brokers": 2, "controllers": 1, "config": {
            "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 2, "transaction.state.log.num.partitions": 1,
        } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "5/s" } } },
    });
    merge(&mut document, changes);
    let file = scenario::parse("t.json".as_ref(), document.to_string());
    file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"))
}

/// Returns the report of seed 1 with its proofs and remedies.
pub fn investigated(scenario: &Scenario, effort: Effort) -> RunReport {
    let options = Setup::of_seed(1);
    let mut outcome = runner::run(scenario, &options).unwrap();
    search::investigate(scenario, &options, &mut outcome, effort).unwrap();
    outcome.report
}

fn run(changes: Value) -> RunReport {
    runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report
}

fn billing(consumer: Value) -> Value {
    let mut keys = json!({ "topics": ["orders"], "group": "billing" });
    keys.as_object_mut().unwrap().extend(consumer.as_object().unwrap().clone());
    keys["config"]["auto.offset.reset"] = json!("earliest");
    json!({ "billing": { "consumer": keys } })
}

/// Returns the texts of the steps at whose time the last condition of a wait began.
pub fn step_at_onset<'a>(report: &'a RunReport, wait: &[account::Cause]) -> Vec<&'a str> {
    let onset = wait.iter().rev().find_map(|link| link.onsets.first());
    let is_then = |at: f64| onset.is_some_and(|onset| (at - onset).abs() < 1e-6);
    let steps =
        report.timeline.iter().filter(|entry| entry.tone == account::Tone::Step && is_then(entry.at_seconds));
    steps.map(|entry| entry.text.as_str()).collect()
}

/// Returns the longest outage of a kind whose wait has these kinds of conditions. `root` must be in the last of them, or in
/// a step at its onset.
#[track_caller]
fn outage<'a>(report: &'a RunReport, kind: OutageKind, kinds: &[&str], root: &str) -> &'a OutageReport {
    let text = reports::terminal::render_outages(&report.outages);
    let matches = |outage: &&OutageReport| {
        let wait = outage.causes();
        let has_root = wait.last().is_some_and(|last| account::outage::describe(last).contains(root))
            || step_at_onset(report, wait).iter().any(|step| step.contains(root));
        outage.kind == kind
            && wait.iter().map(|cause| cause.kind.name()).eq(kinds.iter().copied())
            && has_root
    };
    let found = report.outages.iter().filter(matches).max_by(|a, b| a.seconds().total_cmp(&b.seconds()));
    found.unwrap_or_else(|| panic!("no {kind:?} outage with {kinds:?} and {root} in{text}"))
}

#[test]
fn a_long_takeover_is_traced_to_the_disk_of_the_new_leader() {
    let report = run(json!({
        "cluster": { "host": { "fsync": "100ms" } },
        "topics": [{ "name": "orders", "assignment": vec![[1, 2]; 30] }],
        "clients": { "shop": { "producer": { "rate": "20/s", "keys": 100 } } },
        "steps": [{ "wait": "1s" }, { "stop": "broker-1" }, { "wait": "10s" }],
    }));

    let text = reports::terminal::render_outages(&report.outages);
    let [outage] = &report.outages[..] else { panic!("not one outage:{text}") };
    assert!(outage.causes().iter().any(|cause| cause.kind.name() == "leader_disk"), "{text}");
    // Two syncs for each partition.
    assert!((5.5..7.5).contains(&outage.seconds()), "{text}");
}

#[test]
fn a_healthy_run_has_none_although_its_group_needs_time_to_start() {
    for protocol in ["classic", "consumer"] {
        let clients = billing(json!({ "instances": 2, "config": { "group.protocol": protocol } }));
        let topics = json!([{ "name": "orders", "partitions": 4, "replication_factor": 2 }]);
        let report = run(json!({ "topics": topics, "clients": clients, "steps": [{ "wait": "15s" }] }));
        assert_eq!(report.outages, [], "{protocol}");
    }
    let clients = json!({ "shop": { "producer": { "config": { "linger.ms": 3000 } } } });
    assert_eq!(run(json!({ "clients": clients, "steps": [{ "wait": "8s" }] })).outages, []);
}

fn remedies(changes: Value) -> Vec<String> {
    let report = investigated(&load(changes), Effort::Unlimited);
    report.outages.into_iter().filter_map(|outage| Some(outage.remedy()?.text.clone())).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_remedy_names_a_value_that_holds_on_apache_kafka() {
    // Fewer replicas would end the first outage too, at the cost of durability.
    let cases = [
        (json!({ "offsets.topic.replication.factor": 3 }), json!({}), "with 3 brokers,"),
        (
            json!({}),
            json!({ "fetch.min.bytes": 1 << 20, "fetch.max.wait.ms": 15_000 }),
            "fetch.min.bytes=1 for billing",
        ),
    ];
    for (nodes, consumer, expected) in cases {
        let clients = billing(json!({ "config": consumer }));
        let found = remedies(
            json!({ "cluster": { "config": nodes }, "clients": clients, "steps": [{ "wait": "25s" }] }),
        );
        assert!(found.iter().any(|text| text.contains(expected)), "{expected}: {found:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_offsets_topic_that_exists_needs_a_reassignment() {
    let found = remedies(json!({
        "cluster": { "config": { "offsets.topic.replication.factor": 1 } },
        "clients": billing(json!({ "commit": "after" })),
        "steps": [{ "wait": "6s" }, { "stop": { "coordinator_of": "billing" } }, { "wait": "30s" }],
    }));
    let expected = "with 2 replicas of topic __consumer_offsets (by kafka-reassign-partitions),";
    assert!(found.iter().any(|text| text.starts_with(expected)), "{found:?}");
}

#[test]
fn a_killed_leader_stalls_its_producer_for_the_session_and_stop_is_the_remedy() {
    let scenario = load(json!({ "steps": [{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "12s" }] }));
    let report = investigated(&scenario, Effort::Brief);
    let found = outage(&report, OutageKind::Stalled, &["leader_session", "down"], "kill broker-1");
    let slowest = report.clients["shop"].latency_ms.unwrap()[2] / 1e3;
    assert!((found.seconds() - slowest).abs() < 0.05 && found.ended, "{found:?}, {slowest}");
    // The messages of the last second are not late.
    assert!((found.messages as f64 - 5.0 * (slowest - 1.0)).abs() <= 1.0 && found.failed == 0, "{found:?}");
    assert!(found.tried[1].text.starts_with("with stop instead of kill in step 1"), "{found:?}");
    assert_eq!(reports::json::document(&report)["outages"][0]["causes"][2]["step"]["index"], 1);
}

#[test]
fn an_unrelated_step_is_not_blamed() {
    let topics =
        json!([{ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }]);
    let clients = json!({ "shop": { "producer": { "config": { "delivery.timeout.ms": 3000, "request.timeout.ms": 2000 } } } });
    let steps = json!([{ "wait": "1s" }, { "stop": "broker-2" }, { "kill": "broker-3" }, { "wait": "8s" }]);
    let report =
        run(json!({ "cluster": { "brokers": 3 }, "topics": topics, "clients": clients, "steps": steps }));
    let found = outage(&report, OutageKind::Refused, &["below_min_isr", "down"], "stop broker-2");
    let shop = &report.clients["shop"];
    assert_eq!((found.error.as_deref(), found.ended), (Some("NOT_ENOUGH_REPLICAS"), false));
    assert_eq!(found.failed, shop.failed + shop.indefinite);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_wait_after_a_long_cut_is_not_blamed_on_a_later_fault() {
    let pause = |node| json!([{ "pause": node }, { "wait": "60ms" }, { "resume": node }]);
    for (side, replicas, later) in [
        ("shop", json!([1, 2]), pause("broker-1")),
        ("broker-2", json!([1, 2]), pause("broker-2")),
        // With this seed, it is a standby.
        ("rest", json!([1]), json!([{ "kill": "controller-103" }])),
    ] {
        let cut = json!([{ "wait": "2s" }, { "cut": { "between": ["broker-1", side] } }, { "wait": "14s" },
            { "heal": "everything" }]);
        let steps =
            [cut, later, json!([{ "wait": "20s" }])].map(|it| it.as_array().unwrap().clone()).concat();
        let topics = json!([{ "name": "orders", "assignment": [replicas] }]);
        let scenario = load(json!({ "cluster": { "controllers": 3 }, "topics": topics, "steps": steps }));
        let report = investigated(&scenario, Effort::Budgeted);
        let phases = &report.outages[0].phases;
        assert!(phases.iter().any(|it| it.from_seconds >= 16.0), "{phases:#?}");
        let faults = &report.outages[0].proof.as_ref().unwrap().faults;
        assert!(faults.len() == 1 && faults[0].text.starts_with("cut "), "{faults:#?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn waits_of_producers_end_at_their_fault() {
    let quota = "kafka-configs --bootstrap-server broker-1:9092 --alter --entity-type clients --entity-name shop --add-config producer_byte_rate=100";
    for (faults, kinds, root) in [
        (
            json!([{ "kill": "controller-101" }, { "kill": "broker-1" }]),
            &["leader_not_replaced", "no_quorum", "down"][..],
            "kill controller-101",
        ),
        (json!([{ "pause": "broker-2" }]), &["follower_session", "paused"], "pause broker-2"),
        (json!([{ "cut": { "between": ["broker-1", "broker-2"] } }]), &["follower_lag", "cut"], "cut"),
        (json!([{ "cut": { "between": ["shop", "broker-1"] } }]), &["no_response", "cut"], "cut"),
        (
            json!([{ "disk": { "node": "broker-1", "fault": "slow", "stall": "2s" } }]),
            &["leader_disk", "slow_disk"],
            "disk slow",
        ),
        (json!([{ "command": quota }]), &["quota"], "producer_byte_rate"),
    ] {
        let steps = [&[json!({ "wait": "1s" })], &faults.as_array().unwrap()[..], &[json!({ "wait": "6s" })]]
            .concat();
        let report = run(json!({ "steps": steps, "limit": "8s" }));
        outage(&report, OutageKind::Stalled, kinds, root);
    }
}

#[test]
fn refusals_end_at_their_setting() {
    let steps = json!([{ "wait": "2s" }]);
    let topic = |config| json!([{ "name": "orders", "assignment": [[1, 2]], "config": config }]);
    let producer = |keys| json!({ "shop": { "producer": keys } });
    let report = run(
        json!({ "topics": topic(json!({ "max.message.bytes": 500 })), "clients": producer(json!({ "size": 900 })), "steps": steps }),
    );
    outage(&report, OutageKind::Refused, &["too_large"], "max.message.bytes=500");
    let report = run(
        json!({ "clients": producer(json!({ "size": 900, "config": { "max.request.size": 500 } })), "steps": steps }),
    );
    let found = outage(&report, OutageKind::Refused, &["request_too_large"], "max.request.size=500");
    assert_eq!((found.messages, found.error.as_deref()), (found.failed, Some("MESSAGE_TOO_LARGE")));
    let report = run(json!({ "topics": topic(json!({ "cleanup.policy": "compact" })), "steps": steps }));
    outage(&report, OutageKind::Refused, &["no_key"], "cleanup.policy=compact");
    let report = run(json!({ "steps": [{ "clock": { "node": "shop", "step": "2h" } }, { "wait": "2s" }] }));
    outage(&report, OutageKind::Refused, &["invalid_timestamp", "wrong_clock"], "clock of shop");
}

#[test]
fn a_group_waits_for_the_session_of_a_killed_member() {
    let clients = billing(json!({ "instances": 2, "config": { "session.timeout.ms": 8000 } }));
    let report = run(
        json!({ "clients": clients, "steps": [{ "wait": "8s" }, { "kill": "billing.1" }, { "wait": "15s" }] }),
    );
    let found = outage(&report, OutageKind::Stalled, &["member_session", "down"], "kill billing.1");
    assert!(found.group.as_deref() == Some("billing") && (5.0..12.0).contains(&found.seconds()), "{found:?}");
}

#[test]
fn a_slow_consumer_is_behind_and_a_fatal_record_keeps_one_down() {
    let report = run(
        json!({ "clients": billing(json!({ "processing": "500ms" })), "steps": [{ "wait": "20s" }], "limit": "21s" }),
    );
    let behind = outage(&report, OutageKind::Behind, &["too_slow", "processing"], "processing=500ms");
    assert!(behind.seconds() > 15.0 && !behind.ended, "{behind:?}");
    let report = run(
        json!({ "clients": billing(json!({ "poison": { "shop-20": "fatal" } })), "steps": [{ "wait": "8s" }] }),
    );
    assert!(!outage(&report, OutageKind::Crashed, &["crashed", "fatal_record"], "poison").ended);
}

const TOPICS: &str = "kafka-topics --bootstrap-server broker-1:9092";

/// Returns the changes for a client that copies `orders` to the topic `a`, one record in each transaction.
fn copier(config: Value, steps: Value, limit: &str) -> Value {
    let mut keys =
        json!({ "from": "orders", "to": "a", "group": "copiers", "transaction_size": 1, "config": config });
    keys["config"]["auto.offset.reset"] = json!("earliest");
    json!({
        "cluster": { "config": {
            "transaction.state.log.replication.factor": 2, "transaction.state.log.min.isr": 1, "group.initial.rebalance.delay.ms": 0,
        } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }, { "name": "a", "assignment": [[1, 2]] }],
        "clients": { "copier": { "transactional": keys } }, "steps": steps, "limit": limit,
    })
}

#[test]
fn a_fetch_that_a_power_loss_has_swallowed_is_not_blamed_on_an_ample_bandwidth() {
    let report = run(json!({
        "cluster": { "network": { "bandwidth": "10MiB/s" } },
        "clients": { "reader": { "consumer": { "partitions": ["orders-0"], "from": "beginning" } } },
        "steps": [{ "wait": "2s" }, { "power_off": "broker-1" }, { "wait": "1s" }, { "start": "broker-1" }, { "wait": "16s" }],
        "limit": "20s",
    }));
    let kinds = ["stale_client", "no_response", "half_open"];
    outage(&report, OutageKind::Stalled, &kinds, "power off broker-1");
}

#[test]
fn commits_wait_for_a_deleted_topic() {
    let topics =
        json!([{ "name": "orders", "assignment": [[1, 2]] }, { "name": "a", "assignment": [[1, 2]] }]);
    let delete = |topic| json!({ "command": format!("{TOPICS} --delete --topic {topic}") });
    let steps = json!([
        { "wait": "7s" }, { "pause": "billing" }, { "wait": "2s" }, delete("a"), delete("orders"), { "resume": "billing" }, { "wait": "6s" },
    ]);
    let mut clients = billing(json!({ "topics": ["a"] }));
    clients["shop"] = json!({ "producer": { "topic": "a" } });
    let report = run(json!({ "topics": topics, "clients": clients, "steps": steps, "limit": "16s" }));
    let found = outage(&report, OutageKind::Uncommitted, &["no_topic"], "topic a was deleted");
    let stall = outage(&report, OutageKind::Stalled, &["paused"], "pause billing");
    assert!(stall.ended && stall.seconds() < 2.1, "deleted messages wait no longer: {stall:?}");
    assert_eq!(found.group.as_deref(), Some("billing"));
}

#[test]
fn a_topic_that_a_client_has_created_again_lacks_partitions() {
    let report = run(json!({
        "cluster": { "config": { "auto.create.topics.enable": true } },
        "topics": [{ "name": "orders", "assignment": [[1, 2], [1, 2]] }], "clients": billing(json!({})),
        "steps": [{ "wait": "8s" }, { "command": format!("{TOPICS} --delete --topic orders") }, { "wait": "8s" }],
        "limit": "17s",
    }));
    let found = outage(&report, OutageKind::Uncommitted, &["no_partition", "recreated"], "created again");
    assert_eq!(found.causes()[1].setting, Some(account::Setting::new("auto.create.topics.enable", "true")));
}

#[test]
fn a_rebalance_waits_for_a_member_that_was_killed_while_it_joined() {
    let clients = billing(json!({ "config": { "session.timeout.ms": 8000 } }));
    let steps =
        json!([{ "wait": "1500ms" }, { "kill": "billing" }, { "start": "billing" }, { "wait": "14s" }]);
    let report = run(json!({ "clients": clients, "steps": steps }));
    outage(&report, OutageKind::Stalled, &["member_session", "abandoned_member"], "kill billing");
}

#[test]
fn a_group_waits_for_a_tool_that_has_exited_without_leaving() {
    let tool = "kafka-verifiable-consumer --bootstrap-server broker-1:9092 --topic orders --group-id g --group-instance-id";
    let steps = json!([
        { "command": format!("{tool} one --max-messages 3") },
        { "command": format!("{tool} two"), "background": "second" },
        { "wait": "7s" },
    ]);
    let report = run(json!({ "steps": steps, "limit": "14s" }));
    outage(&report, OutageKind::Stalled, &["member_session", "exited"], "has finished");
}

#[test]
fn a_clock_that_is_set_back_postpones_the_next_assignment() {
    let back = |node| json!({ "clock": { "node": node, "step": "-1m" } });
    let steps = json!([
        { "wait": "3s" }, back("broker-1"), back("broker-2"), { "stop": "billing" }, { "start": "billing" }, { "wait": "6s" },
    ]);
    let clients = billing(json!({ "config": { "group.protocol": "consumer" } }));
    let report = run(json!({ "clients": clients, "steps": steps, "limit": "10s" }));
    outage(&report, OutageKind::Stalled, &["assignment_interval", "wrong_clock"], "clock of broker-");
}

#[test]
fn a_consumer_that_is_busy_with_other_partitions_is_not_too_slow() {
    let reader = json!({ "partitions": ["orders-0", "orders-1"], "from": "beginning", "processing": "20ms" });
    let report = run(json!({
        "topics": [{ "name": "orders", "assignment": [[1], [2]] }],
        "clients": { "shop": { "producer": { "rate": "20/s", "keys": 20 } }, "reader": { "consumer": reader } },
        "steps": [{ "wait": "2s" }, { "cut": { "between": ["reader", "broker-2"] } }, { "wait": "8s" }], "limit": "11s",
    }));
    outage(&report, OutageKind::Stalled, &["no_response", "cut"], "cut reader");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn small_transactions_do_not_keep_up() {
    let mut changes = copier(json!({}), json!([{ "wait": "13s" }]), "14s");
    changes["cluster"]["network"] = json!({ "latency": "20ms" });
    changes["clients"]["shop"] = json!({ "producer": { "rate": "10/s" } });
    let report = run(changes);
    outage(&report, report.outages[0].kind, &["transaction_pace"], "transaction_size=1");
}

#[test]
fn a_call_that_times_out_has_the_cause_of_its_wait() {
    let steps = json!([{ "wait": "3s" }, { "kill": "broker-3" }, { "wait": "5s" }]);
    let mut changes = copier(json!({ "max.block.ms": 3000 }), steps, "9s");
    changes["cluster"]["brokers"] = json!(3);
    changes["cluster"]["config"]["transaction.state.log.replication.factor"] = json!(1);
    changes["cluster"]["config"]["offsets.topic.replication.factor"] = json!(1);
    changes["topics"][1]["assignment"] = json!([[3]]);
    let kinds = ["crashed", "transaction_call", "only_replica", "down"];
    outage(&run(changes), OutageKind::Crashed, &kinds, "kill broker-3");
}

#[test]
fn a_client_is_shut_out_by_a_missing_login_or_by_the_first_acl() {
    let report = run(json!({
        "cluster": { "security": { "users": { "alice": "a" } } },
        "clients": { "shop": { "producer": { "user": "ANONYMOUS" } } }, "steps": [{ "wait": "3s" }], "limit": "4s",
    }));
    outage(
        &report,
        OutageKind::Refused,
        &["no_metadata", "no_bootstrap", "no_login"],
        "security.protocol=PLAINTEXT",
    );
    let acl = "kafka-acls --bootstrap-server broker-1:9092 --add --allow-principal User:alice --operation Write --topic orders";
    let report = run(json!({
        "cluster": { "config": {
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": true,
        } },
        "steps": [{ "wait": "1s" }, { "command": acl }, { "wait": "2s" }], "limit": "4s",
    }));
    outage(&report, OutageKind::Refused, &["denied", "first_acl"], "allow.everyone.if.no.acl.found=true");
}

#[test]
fn a_write_waits_for_the_verification_by_a_former_coordinator() {
    let steps = json!([{ "wait": "3s" }, { "pause": "broker-3" }, { "wait": "9s" }]);
    let mut changes = copier(json!({}), steps, "13s");
    changes["cluster"]["brokers"] = json!(3);
    changes["cluster"]["config"]["broker.session.timeout.ms"] = json!(2000);
    changes["cluster"]["config"]["broker.heartbeat.interval.ms"] = json!(500);
    changes["topics"] = json!([
        { "name": "orders", "assignment": [[1, 2]] }, { "name": "a", "assignment": [[1, 2]] },
        { "name": "__transaction_state", "assignment": [[3, 1]] }, { "name": "__consumer_offsets", "assignment": [[2, 1]] },
    ]);
    outage(&run(changes), OutageKind::Stalled, &["transaction_call", "no_response"], "request.timeout.ms");
}

#[test]
fn an_admin_client_that_writes_to_a_missing_topic_has_a_cause() {
    let tool = "kafka-producer-perf-test --bootstrap-server broker-1:9092 --topic x --num-records 1 --record-size 1 --throughput 1 --command-property max.block.ms=2000";
    let clients = json!({ "load": { "admin": { "command": tool, "every": "5s" } } });
    let cluster = json!({ "config": { "auto.create.topics.enable": false } });
    let report =
        run(json!({ "cluster": cluster, "clients": clients, "steps": [{ "wait": "4s" }], "limit": "5s" }));
    outage(&report, OutageKind::Refused, &["no_topic"], "auto.create.topics.enable=false");
}

#[test]
fn a_paused_member_ends_because_its_group_has_become_a_classic_one() {
    let mut clients = billing(json!({ "config": { "group.protocol": "consumer" } }));
    clients["classic"] = billing(json!({}))["billing"].take();
    let timeouts = json!({
        "group.consumer.min.session.timeout.ms": 2000, "group.consumer.session.timeout.ms": 2000,
        "group.consumer.min.heartbeat.interval.ms": 500, "group.consumer.heartbeat.interval.ms": 500,
        "group.initial.rebalance.delay.ms": 0,
    });
    let steps = json!([{ "wait": "7s" }, { "pause": "billing" }, { "wait": "4s" }, { "resume": "billing" }, { "wait": "1s" }]);
    let report =
        run(json!({ "cluster": { "config": timeouts }, "clients": clients, "steps": steps, "limit": "13s" }));
    outage(&report, OutageKind::Crashed, &["crashed", "member_left"], "billing is out of the group");
}

#[test]
fn a_member_keeps_its_partitions_while_it_commits_for_a_deleted_one() {
    let topics =
        json!([{ "name": "orders", "assignment": [[1, 2]] }, { "name": "a", "assignment": [[1, 2]] }]);
    let mut clients = billing(json!({ "topics": ["orders", "a"] }));
    clients["other"] = json!({ "producer": { "topic": "a", "count": 5 } });
    let steps =
        json!([{ "wait": "7s" }, { "command": format!("{TOPICS} --delete --topic a") }, { "wait": "7s" }]);
    let report = run(json!({ "topics": topics, "clients": clients, "steps": steps, "limit": "15s" }));
    outage(&report, OutageKind::Stalled, &["revocation_commit", "no_topic"], "topic a was deleted");
}

#[test]
fn a_changed_password_and_a_denied_follower_stall_a_producer() {
    let acls = json!([
        { "principal": "User:alice", "allow": ["Write"], "topic": "orders" },
        { "principal": "User:broker", "allow": ["ClusterAction"], "cluster": true },
    ]);
    let security = json!({ "mechanism": "SCRAM-SHA-256", "users": { "alice": "a" }, "acls": acls });
    let stall = |command: &str| {
        let reset = json!({ "reset": { "between": ["shop", "brokers"] } });
        run(json!({
            "cluster": { "security": security, "config": { "super.users": "User:admin;User:node" } },
            "clients": { "shop": { "producer": { "user": "alice" } } },
            "steps": [{ "wait": "1s" }, { "command": command }, { "wait": "200ms" }, reset, { "wait": "3s" }], "limit": "5s",
        }))
    };
    let report = stall(
        "kafka-configs --bootstrap-server broker-1:9092 --alter --user alice --add-config SCRAM-SHA-256=[password=b]",
    );
    let causes = report.outages[0].causes();
    assert!(causes.last().unwrap().kind.name() == "authentication", "{causes:?}");
    let report = stall(
        "kafka-acls --bootstrap-server broker-1:9092 --remove --force --allow-principal User:broker --operation ClusterAction --cluster",
    );
    outage(&report, OutageKind::Stalled, &["follower_lag", "denied"], "ClusterAction");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_repeated_tool_cannot_commit_below_the_minimum_isr() {
    let command = "kafka-e2e-latency --bootstrap-server broker-1:9092 --topic orders --num-records 2 --producer-acks 1 --record-size 10";
    let offsets = json!({ "name": "__consumer_offsets", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } });
    let report = run(json!({
        "topics": [{ "name": "orders", "assignment": [[1]] }, offsets],
        "clients": { "shop": { "producer": { "start": "later" } }, "probe": { "admin": { "command": command, "every": "1s" } } },
        "steps": [{ "wait": "700ms" }, { "stop": "broker-2" }, { "wait": "20s" }],
    }));
    let uncommitted = report.outages.iter().find(|outage| outage.kind == OutageKind::Uncommitted).unwrap();
    assert_eq!(uncommitted.causes().last().unwrap().text, "broker-2 is down");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_expectation_bounds_the_longest_outage() {
    let verdict = |subject: &str, name: &str, bound: &str| {
        let expect = json!({ subject: name, "longest_outage": { "at_most": bound } });
        let steps = json!([{ "wait": "5s" }, { "pause": "broker-2" }, { "wait": "4s" }, { "expect": expect }, { "resume": "broker-2" }]);
        run(json!({ "clients": billing(json!({})), "steps": steps })).verdict
    };
    assert_eq!(verdict("client", "shop", "3s"), Verdict::Expectation);
    assert_eq!(verdict("client", "shop", "5s"), Verdict::Pass);
    assert_eq!(verdict("group", "billing", "2s"), Verdict::Expectation);
    assert_eq!(verdict("client", "billing", "2s"), Verdict::Expectation);
}

#[test]
fn a_sweep_has_the_quantiles_of_the_longest_outage() {
    let mut distribution = OutageDistribution::default();
    (1..=10).for_each(|seed| distribution.add(seed, None));
    assert_eq!(distribution.quantiles(), None);
    (11..=100).for_each(|seed| distribution.add(seed, Some(seed.min(99) as f64)));
    let found = distribution.quantiles().unwrap();
    assert_eq!((found.runs_with_outage, found.min, found.p50, found.p90), (90, 0.0, 50.0, 90.0));
    assert_eq!((found.max, found.max_seed), (99.0, 99));
}

#[test]
fn failed_messages_get_the_cause_of_their_own_error() {
    let report = run(json!({ "steps": [
        { "wait": "1s" },
        { "intercept": { "api": "Produce", "do": { "delay": "10s" } } },
        { "command": "kafka-configs --bootstrap-server broker-1:9092 --alter --topic orders --add-config cleanup.policy=compact" },
        { "wait": "12s" },
    ] }));
    let found = outage(&report, OutageKind::Refused, &["no_key"], "cleanup.policy=compact");
    assert_eq!(found.failed, report.clients["shop"].failed);
    assert_eq!((found.phases[0].causes[0].kind.name(), found.phases[0].refused), ("intercepted", 0));
}

#[test]
fn messages_are_counted_by_outcome_and_error() {
    let inject =
        |times, error| json!({ "intercept": { "api": "Produce", "times": times, "do": { "error": error } } });
    let report = run(json!({
        "clients": { "shop": { "producer": { "config": { "retries": 0, "enable.idempotence": false } } } },
        "steps": [{ "wait": "1s" }, inject(4, "REQUEST_TIMED_OUT"), inject(3, "NOT_ENOUGH_REPLICAS"), inject(2, "INVALID_RECORD"), { "wait": "5s" }],
    }));
    let (found, shop) = (&report.outages[0], &report.clients["shop"]);
    assert_eq!((found.failed, found.indefinite), (shop.failed, shop.indefinite));
    let summary = account::outage::summary(found);
    let counts =
        "failed (3 with NOT_ENOUGH_REPLICAS, 2 with INVALID_RECORD), and 4 more had an unknown outcome";
    assert!(summary.ends_with(counts), "{summary}");
}

#[test]
fn a_restarted_producer_has_recovered_once_it_gets_an_acknowledgement() {
    for (repair, ended) in [(json!({ "heal": "all" }), true), (json!({ "kill": "shop" }), false)] {
        let report = run(json!({
            "topics": [{ "name": "orders", "assignment": [[1], [2]] }],
            "clients": { "shop": { "producer": { "keys": 20 } } },
            "steps": [
                { "wait": "1s" }, { "cut": { "between": ["shop", "brokers"] } }, { "wait": "4s" },
                { "kill": "shop" }, { "wait": "1s" }, { "start": "shop" }, repair, { "wait": "3s" },
            ],
        }));
        assert_eq!((report.outages[0].ended, report.outages[0].partitions.len()), (ended, 2));
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_long_stall_is_worse_than_a_short_crash_and_names_all_its_partitions() {
    let report = run(json!({
        "topics": [{ "name": "in", "assignment": [[1], [1]] }, { "name": "out", "assignment": [[1]] }],
        "clients": {
            "shop": { "producer": { "topic": "in", "keys": 20 } },
            "copier": { "transactional": { "from": "in", "to": "out", "group": "copy", "restart": "1s", "config": { "max.block.ms": 5000 } } },
        },
        "cluster": { "config": { "transaction.state.log.replication.factor": 2, "transaction.state.log.min.isr": 2 } },
        "steps": [{ "wait": "8s" }, { "stop": "broker-2" }, { "wait": "30s" }],
        "finally": { "restore": true },
    }));
    assert!(report.outages.iter().any(|outage| outage.kind == OutageKind::Crashed));
    let waits: Vec<OutageReport> =
        report.outages.iter().filter(|it| it.unsuccessful() == 0).cloned().collect();
    let worst = account::outage::grouped(&waits)[0][0];
    assert_eq!((worst.kind, worst.partitions.len()), (OutageKind::Stalled, 2));
    assert!(worst.seconds() > 25.0 && worst.messages <= report.clients["shop"].acked, "{worst:?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_producer_that_is_too_fast_is_not_blamed_on_its_stop() {
    let config = json!({ "batch.size": 0, "linger.ms": 0, "max.in.flight.requests.per.connection": 1 });
    let clients = json!({ "shop": { "producer": { "rate": "1500/s", "config": config } } });
    let report = run(json!({ "clients": clients, "steps": [{ "wait": "2s" }] }));
    outage(&report, OutageKind::Stalled, &["request_pace"], "max.in.flight.requests.per.connection=1");
}

#[test]
fn an_unknown_wait_has_the_last_request() {
    let report = run(json!({
        "cluster": { "config": { "socket.request.max.bytes": 2000 } },
        "clients": { "shop": { "producer": { "size": 5000, "config": { "retries": 0, "enable.idempotence": false } } } },
        "steps": [{ "wait": "3s" }],
    }));
    outage(
        &report,
        OutageKind::Refused,
        &["unknown"],
        "the last Produce request of shop to broker-1 ended without a response at ",
    );
}
