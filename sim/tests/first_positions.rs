//! Records that a group never gets, because its first position in a partition is beyond them.

use account::{OutageKind, OutageReport};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Runs a producer and a consumer with these further keys, and returns the group's resets with their remedies.
fn resets(mut consumer: Value, steps: Value) -> Vec<OutageReport> {
    (consumer["topics"], consumer["group"]) = (json!(["orders"]), json!("billing"));
    let producer = json!({ "topic": "orders", "keys": 8, "count": 40, "start": "later", "config": { "metadata.max.age.ms": 500 } });
    let document = json!({
        "title": "t",
        "cluster": { "brokers": 1, "config": {
            "offsets.topic.num.partitions": 1, "log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 1000,
        } },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": producer }, "billing": { "consumer": consumer } },
        "steps": steps,
    });
    let scenario = scenario::parse("t.json".as_ref(), document.to_string()).unwrap().variant(None).unwrap();
    let options = Setup::of_seed(1);
    let mut outcome = runner::run(&scenario, &options).unwrap();
    search::investigate(&scenario, &options, &mut outcome, search::Effort::Budgeted).unwrap();
    outcome.report.outages.into_iter().filter(|outage| outage.kind == OutageKind::Reset).collect()
}

fn kinds(outage: &OutageReport) -> Vec<&str> {
    outage.causes().iter().map(|cause| cause.kind.name()).collect()
}

#[test]
fn a_group_that_starts_late_skips_the_earlier_records() {
    let steps = json!([{ "start": "shop" }, { "wait": "5s" }, { "start": "billing" }, { "wait": "5s" }]);
    let [found] = &resets(json!({ "start": "later" }), steps)[..] else { panic!("expected one reset") };
    assert_eq!((found.failed, kinds(found)), (40, vec!["first_position"]));
    assert!(found.remedy().unwrap().text.contains("auto.offset.reset=earliest"));

    assert_eq!(resets(json!({}), json!([{ "start": "shop" }, { "wait": "5s" }])), []);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_first_records_of_an_added_partition_are_skipped() {
    let alter = "kafka-topics --bootstrap-server broker-1:9092 --alter --topic orders --partitions 2";
    let steps = json!([{ "wait": "5s" }, { "command": alter }, { "start": "shop" }, { "wait": "15s" }]);
    let found = resets(json!({ "config": { "metadata.max.age.ms": 15000 } }), steps);
    assert_eq!(found[0].partitions, ["orders-1"]);
    assert!(found[0].causes_with_step().last().unwrap().text.contains("--alter"), "{found:?}");
}

#[test]
fn records_with_old_timestamps_are_deleted_before_they_are_read() {
    let clock = json!({ "clock": { "node": "shop", "step": "-30d" } });
    let steps =
        json!([clock, { "start": "shop" }, { "wait": "7s" }, { "start": "billing" }, { "wait": "5s" }]);
    let found = resets(json!({ "start": "later", "config": { "auto.offset.reset": "earliest" } }), steps);
    let expected = vec!["first_position", "retention", "old_timestamps", "wrong_clock"];
    assert_eq!((found[0].failed, kinds(&found[0])), (40, expected));
    assert!(found[0].remedy().unwrap().text.contains("LogAppendTime"));
}
