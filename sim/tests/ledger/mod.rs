//! Every acknowledged message has one state, whoever produced it and however the run ends.

mod appended;
mod damaged_ids;
mod groups;

use std::path::Path;

use account::ledger::{Balance, Reader, Removal, Unchecked};
use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn document(clients: Value, steps: &[Value]) -> Value {
    let config = json!({ "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "log.retention.check.interval.ms": 1000, "log.initial.task.delay.ms": 0 });
    let steps: Vec<&Value> = steps.iter().flat_map(|part| part.as_array().unwrap()).collect();
    json!({
        "title": "Test",
        "cluster": { "brokers": 3, "config": config },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": clients,
        "steps": steps,
    })
}

fn run(document: &Value) -> RunReport {
    run_seed(document, 1)
}

fn run_seed(document: &Value, seed: u64) -> RunReport {
    let file = scenario::parse(Path::new("test.json"), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(seed)).unwrap().report
}

fn passes(document: &Value) -> RunReport {
    let report = run(&crate::harm::allowed(document));
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    report
}

fn count(report: &RunReport, name: &str) -> u64 {
    report.violations.iter().filter(|it| it.name == name).map(|it| it.count).sum()
}

fn shop(config: Value) -> Value {
    json!({ "shop": { "producer": { "topic": "orders", "rate": "20/s", "count": 75, "config": config } } })
}

fn copier() -> Value {
    json!({ "transactional": {
        "from": "orders", "to": "copies", "group": "copier", "transaction_size": 5, "abort_every": 4,
        "config": { "transactional.id": "copier", "auto.offset.reset": "earliest" }
    } })
}

fn tool(line: &str) -> Value {
    json!([{ "command": format!("{line} --bootstrap-server broker-3:9092") }])
}

fn console_producer(lines: usize, options: &str) -> Value {
    let mut steps = tool(&format!("kafka-console-producer --topic orders {options}"));
    steps[0]["stdin"] = "line\n".repeat(lines).into();
    steps
}

fn wait(time: &str) -> Value {
    json!([{ "wait": time }])
}

/// The leader is cut off from its follower for two seconds, and is then replaced by it.
fn failover() -> Value {
    json!([
        { "wait": "2s" },
        { "cut": { "between": ["broker-1", "broker-2"] } },
        { "wait": "2s" },
        { "kill": "broker-1" },
        { "heal": "all" },
        { "wait": "14s" },
        { "start": "broker-1" },
        { "wait": "5s" },
    ])
}

/// Replaces the only running replica by the other one.
fn force_election(from: &str, to: &str) -> Value {
    let elect = tool("kafka-leader-election --election-type unclean --topic orders --partition 0");
    json!([{ "stop": from }, { "start": to }, { "wait": "15s" }, elect[0], { "wait": "2s" }])
}

fn expire() -> Value {
    json!([tool("kafka-configs --alter --topic orders --add-config retention.ms=1")[0], { "wait": "5s" }])
}

/// The last steps that leave the final reader nothing to read.
fn endings() -> [Value; 4] {
    [
        json!([{ "kill": "brokers" }]),
        tool("kafka-topics --delete --topic orders"),
        expire(),
        json!([{ "kill": "brokers" }, { "wipe": "broker-1" }, { "wipe": "broker-2" }]),
    ]
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_last_step_decides_only_on_messages_that_were_not_lost() {
    let lost = Balance { acknowledged: 75, lost: 35, ..Balance::default() };
    let expected = [
        Balance { present: 40, ..lost.clone() },
        Balance { removed: [(Removal::Deletion, 40)].into(), ..lost.clone() },
        Balance { removed: [(Removal::Retention, 40)].into(), ..lost.clone() },
        Balance { lost: 75, ..lost.clone() },
        Balance { present: 40, ..lost },
    ];
    for (ending, expected) in endings().into_iter().chain([json!([])]).zip(expected) {
        let report = passes(&document(shop(json!({ "acks": 1 })), &[failover(), ending]));
        assert_eq!(report.ledger.total(), expected);
        assert_eq!([report.clients["shop"].lost, count(&report, "lost-write")], [expected.lost; 2]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(feature = "mutants")]
fn no_last_step_excuses_a_broken_guarantee() {
    for ending in endings() {
        let mut document = document(shop(json!({})), &[failover(), ending]);
        document["cluster"]["mutants"] = json!(["ack-before-replication"]);
        let report = run(&document);
        let broken = report.violations.iter().find(|it| it.name == "lost-write" && it.guaranteed).unwrap();
        assert_eq!((report.verdict, broken.count), (Verdict::Violation, 35));
        assert!(broken.at_seconds < 18.0, "it is found at the election");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_last_step_hides_a_duplicate_or_a_loss_without_an_offset() {
    let intercept =
        |action| json!([{ "intercept": { "api": "Produce", "from": "shop", "skip": 5, "do": action } }]);
    let retries = json!({ "enable.idempotence": false, "request.timeout.ms": 1000 });
    // The last ending wipes every copy, so that all 75 messages are lost.
    for (config, action, name, after_wipe) in
        [(retries, "drop_response", "duplicate", 1), (json!({ "acks": 0 }), "drop_request", "lost-write", 75)]
    {
        let found = |ending| {
            count(&passes(&document(shop(config.clone()), &[intercept(action), wait("8s"), ending])), name)
        };
        assert_eq!(found(json!([])), 1, "{name}");
        assert_eq!(endings().map(found), [1, 1, 1, after_wipe], "{name}");
    }
}

#[test]
fn a_retry_is_a_duplicate_although_the_topic_expires_it() {
    let steps = json!([{ "intercept": { "api": "Produce", "from": "shop", "do": "drop_response" } }, { "wait": "20s" }]);
    let mut document =
        document(shop(json!({ "enable.idempotence": false, "request.timeout.ms": 1000 })), &[steps]);
    let kept = passes(&document).clients["shop"].duplicated;
    document["topics"][0]["config"] = json!({ "retention.ms": 5000 });
    let report = passes(&document);
    assert_eq!(report.ledger.total().removed, [(Removal::Retention, 75)].into());
    assert!(kept > 0 && report.clients["shop"].duplicated == kept);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_that_ends_early_has_its_losses() {
    let unmet = json!([{ "expect": { "client": "shop", "lost": 0 } }]);
    let report = run(&document(shop(json!({ "acks": 1 })), &[failover(), unmet]));
    assert_eq!((report.verdict, count(&report, "lost-write")), (Verdict::Expectation, 35));
    assert_eq!(
        report.ledger.total(),
        Balance { acknowledged: 75, present: 40, lost: 35, ..Balance::default() }
    );
}

#[test]
fn an_acknowledgement_that_arrives_after_the_election_is_lost() {
    let cut = json!([{ "wait": "1s" }, { "cut": { "between": [["broker-1"], ["broker-2", "broker-3", "controllers"]] } }]);
    let mut document =
        document(shop(json!({ "acks": 1 })), &[cut, wait("12s"), console_producer(500, ""), wait("5s")]);
    document["clients"]["shop"]["producer"]["count"] = 340.into();
    let report = passes(&document);
    let lost: Vec<_> =
        report.ledger.accounts.iter().map(|it| (it.producer.as_str(), it.balance.lost)).collect();
    assert_eq!(lost, [("command-1", 0), ("shop", 320)]);
}

fn console_loses_three() -> Vec<Value> {
    let stop = json!([{ "stop": "broker-2" }]);
    vec![console_producer(2, ""), stop, console_producer(3, ""), force_election("broker-1", "broker-2")]
}

#[test]
fn the_loss_of_a_command_is_judged_like_any_other() {
    for (violations, verdict) in [
        (json!([]), Verdict::Violation),
        (json!({ "lacks": ["lost-write"] }), Verdict::Violation),
        (json!({}), Verdict::Violation),
        (json!({ "has": ["lost-write"] }), Verdict::Pass),
    ] {
        let mut document =
            document(json!({}), &[console_loses_three(), vec![console_producer(4, "")]].concat());
        document["finally"] = json!({ "violations": violations });
        let report = run(&document);
        assert_eq!(report.verdict, verdict, "{violations}");
        assert_eq!(
            report.ledger.total(),
            Balance { acknowledged: 9, present: 6, lost: 3, ..Balance::default() }
        );
        assert_eq!(report.violations[0].reason.as_deref(), Some("unclean election"));
    }
}

#[test]
fn records_that_return_with_their_broker_are_not_lost() {
    let steps = [console_loses_three(), vec![force_election("broker-2", "broker-1")]].concat();
    let report = passes(&document(json!({}), &steps));
    assert_eq!(report.ledger.total(), Balance { acknowledged: 5, present: 5, ..Balance::default() });
}

#[test]
fn the_records_of_a_command_without_acknowledgements_are_found() {
    for options in ["", "--compression-codec gzip", "--command-property batch.size=1"] {
        let steps = [console_producer(3, &format!("--request-required-acks 0 {options}")), wait("1s")];
        let total = run(&document(json!({}), &steps)).ledger.total();
        assert_eq!(total, Balance { acknowledged: 3, present: 3, ..Balance::default() }, "{options}");
    }
}

#[test]
fn unacknowledged_records_are_not_lost_while_they_are_on_their_way() {
    let perf_test = "kafka-producer-perf-test --topic orders --num-records 300 --record-size 1000 --throughput -1 \
                     --producer-props bootstrap.servers=broker-1:9092 acks=0";
    let quota = "kafka-configs --bootstrap-server broker-1:9092 --alter --entity-type clients --entity-default \
                 --add-config producer_byte_rate=20000";
    let slow_link = |latency| json!({ "link": { "from": "lab", "to": "brokers", "latency": latency } });

    for obstacle in
        [json!({ "wait": "1s" }), json!({ "command": quota }), slow_link("1500ms"), slow_link("3s")]
    {
        let steps = json!([obstacle, { "wait": "1s" }, { "command": perf_test }]);
        let total = run(&document(json!({}), &[steps])).ledger.total();
        assert_eq!(total, Balance { acknowledged: 300, present: 300, ..Balance::default() }, "{obstacle}");
    }
}

#[test]
fn unacknowledged_records_that_the_last_step_has_lost_are_lost() {
    let mut document = document(json!({}), &[console_producer(3, "--request-required-acks 0")]);
    document["topics"][0]["config"] = json!({ "max.message.bytes": 10 });
    assert_eq!(run(&document).ledger.total(), Balance { acknowledged: 3, lost: 3, ..Balance::default() });
}

#[test]
fn a_deletion_does_not_hide_that_unacknowledged_records_never_arrived() {
    let deletion =
        json!([{ "command": "kafka-topics --bootstrap-server broker-1:9092 --delete --topic orders" }]);
    let steps = [console_producer(3, "--request-required-acks 0"), wait("5s"), deletion, wait("2s")];
    let mut document = document(json!({}), &steps);
    document["topics"][0]["config"] = json!({ "max.message.bytes": 10 });
    assert_eq!(run(&document).ledger.total().lost, 3);
}

#[test]
fn unacknowledged_records_of_a_command_that_are_gone_are_not_always_lost() {
    let total = |config: Value| {
        let steps = [console_producer(3, "--request-required-acks 0"), wait("10s")];
        let mut document = document(json!({}), &steps);
        document["topics"][0]["config"] = config;
        run(&document).ledger.total()
    };

    assert_eq!(total(json!({ "retention.ms": 2000 })).removed, [(Removal::Retention, 3)].into());
    assert_eq!(total(json!({ "max.message.bytes": 10 })).lost, 3);

    // The leader gives these batches other checksums.
    for config in [json!({ "compression.type": "lz4" }), json!({ "message.timestamp.type": "LogAppendTime" })]
    {
        assert_eq!(total(config).unchecked, [(Unchecked::NoOffset, 3)].into());
    }
}

#[test]
fn compaction_removes_the_records_of_a_command() {
    let keyed = || console_producer(5, "--property parse.key=true --property key.separator=i");
    let mut document = document(json!({}), &[keyed(), wait("2s"), keyed(), wait("40s")]);
    document["topics"][0]["config"] = json!({ "cleanup.policy": "compact", "segment.ms": 1000 });
    let total = passes(&document).ledger.total();
    assert_eq!((total.present, total.removed), (6, [(Removal::Compaction, 4)].into()));
}

#[test]
fn only_committed_transactions_are_acknowledged() {
    let perf = "kafka-producer-perf-test --topic copies --num-records 7 --record-size 9 --throughput 10 --transaction-duration-ms 200";
    let mut document = document(shop(json!({})), &[wait("20s"), tool(perf)]);
    document["topics"].as_array_mut().unwrap().push(json!({ "name": "copies" }));
    document["clients"]["copier"] = copier();
    let report = passes(&document);
    assert!(report.clients["copier"].aborted > 0);
    let counts = report.ledger.accounts.iter().map(|it| (it.balance.acknowledged, it.balance.present));
    assert_eq!(counts.collect::<Vec<_>>(), [(7, 7), (75, 75), (75, 75)]);
}

#[test]
fn a_group_misses_what_expires_while_it_is_away() {
    let read =
        tool("kafka-console-consumer --topic orders --group billing --from-beginning --max-messages 2");
    let report =
        passes(&document(json!({}), &[console_producer(2, ""), read, console_producer(3, ""), expire()]));
    let missed: Vec<_> =
        report.ledger.missed().into_iter().map(|(reader, _, records)| (reader, records)).collect();
    assert_eq!(missed, [(&Reader::Group("billing".to_owned()), 3)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(feature = "mutants")]
fn records_that_a_diverged_follower_has_copied_are_not_lost() {
    let mut document: Value =
        serde_json::from_str(include_str!("../../../scenarios/anomalies/A02.json")).unwrap();
    let losses =
        |document: &Value| Vec::from_iter(run(document).ledger.accounts.iter().map(|it| it.balance.lost));
    assert_eq!(losses(&document), [200, 0]);

    // The leader appends more, so the copied records are in the middle of the drop.
    document["clients"]["tail"] = json!({ "producer": {
        "topic": "purchases", "rate": "200/s", "count": 7, "start": "later", "config": { "acks": 1 }
    } });
    let steps = document["steps"].as_array_mut().unwrap();
    let stop = steps.iter().position(|step| step["stop"] == "broker-2").unwrap();
    let cut = json!({ "cut": { "between": ["broker-1", "broker-2"] } });
    steps.splice(stop..stop, [cut, json!({ "start": "tail" }), json!({ "wait": "1s" })]);
    assert_eq!(losses(&document), [200, 0, 7]);
}

/// Both replicas have their own records from offset 2 on, and the cleaner has passed those of broker-2.
#[test]
fn a_drop_is_seen_among_compacted_records() {
    let keyed = |lines| console_producer(lines, "--property parse.key=true --property key.separator=i");
    let steps = [
        keyed(2),
        json!([{ "stop": "broker-2" }]),
        keyed(3),
        force_election("broker-1", "broker-2"),
        keyed(5),
        wait("2s"),
        keyed(1),
        wait("40s"),
        force_election("broker-2", "broker-1"),
    ];
    let mut document = document(json!({}), &steps);
    document["topics"][0]["config"] = json!({ "cleanup.policy": "compact", "segment.ms": 1000 });
    let lost = Vec::from_iter(passes(&document).ledger.accounts.iter().map(|it| it.balance.lost));
    assert_eq!(lost, [0, 0, 5, 1]);
}

#[test]
fn records_below_the_log_start_of_a_diverged_leader_are_lost_and_not_expired() {
    let steps = [
        json!([{ "stop": "broker-2" }]),
        console_producer(9, ""),
        expire(),
        tool("kafka-configs --alter --topic orders --delete-config retention.ms"),
        force_election("broker-1", "broker-2"),
        console_producer(4, ""),
        force_election("broker-2", "broker-1"),
        json!([{ "start": "broker-2" }, { "wait": "5s" }]),
    ];
    let total = passes(&document(json!({}), &steps)).ledger.total();
    assert_eq!((total.lost, total.removed), (4, [(Removal::Retention, 9)].into()));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[cfg(feature = "mutants")]
fn no_last_step_hides_aborted_records_that_the_index_lacks() {
    for (mutants, is_found) in [(json!([]), false), (json!(["aborted-transaction-not-indexed"]), true)] {
        let steps =
            json!([{ "wait": "20s" }, { "stop": "copier" }, { "kill": "brokers" }, { "wipe": "broker-3" }]);
        let mut document = document(shop(json!({})), &[steps]);
        document["cluster"]["mutants"] = mutants;
        document["topics"].as_array_mut().unwrap().push(json!({ "name": "copies", "assignment": [[3]] }));
        document["clients"]["copier"] = copier();
        let report = run(&document);
        assert_eq!(["G1a", "duplicate"].map(|name| count(&report, name) > 0), [is_found; 2]);
    }
}

#[test]
fn a_message_that_a_command_has_replaced_is_compacted_and_not_lost() {
    let options = "--property parse.key=true --property key.separator=: --property null.marker=NULL";
    // The second pass of the cleaner removes the tombstone too.
    for (line, removed) in [("ann:new", 1), ("ann:NULL", 2)] {
        let mut replace = console_producer(0, options);
        replace[0]["stdin"] = json!([line]);
        let send = |name: &str, key: &str| json!([{ "send": name, "key": key }, { "wait": "4s" }]);
        let steps =
            [send("A", "ann"), replace, wait("2s"), send("B", "bob"), send("C", "cy"), send("D", "di")];

        let mut document =
            document(json!({ "shop": { "producer": { "topic": "orders", "count": 0 } } }), &steps);
        document["cluster"]["config"]["log.cleaner.backoff.ms"] = json!(1000);
        document["topics"][0]["config"] = json!({
            "cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0.01, "delete.retention.ms": 1000
        });

        let total = passes(&document).ledger.total();
        assert_eq!((total.lost, total.removed[&Removal::Compaction]), (0, removed), "{line}");
    }
}
