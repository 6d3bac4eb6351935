//! The waits of consumers' messages in whole runs, and the messages that a group skips.

use account::{CauseKind, OutageKind, RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

/// Runs a scenario on two brokers, which have the topics `orders` and `copies`.
fn run(mut document: Value) -> RunReport {
    let config = json!({ "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 });
    document["cluster"] = json!({ "brokers": 2, "controllers": 1, "config": config });
    document["topics"] =
        json!([{ "name": "orders", "assignment": [[1, 2]] }, { "name": "copies", "assignment": [[1, 2]] }]);
    document["clients"]["shop"]["producer"]["topic"] = json!("orders");

    let scenario = scenario::parse("t.json".as_ref(), document.to_string()).unwrap().variant(None).unwrap();
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

#[test]
fn an_outage_has_ended_if_its_messages_are_read_after_the_last_step() {
    let config =
        json!({ "auto.offset.reset": "earliest", "fetch.min.bytes": 1_000_000, "fetch.max.wait.ms": 8000 });
    let reader = json!({ "topics": ["orders"], "group": "billing", "config": config });
    let report =
        run(json!({ "clients": { "reader": { "consumer": reader } }, "steps": [{ "wait": "16s" }] }));

    assert_eq!(report.outages.len(), 2, "{:#?}", report.outages);
    for outage in &report.outages {
        let causes: Vec<_> = outage.phases.iter().flat_map(|it| &it.causes).map(|it| it.kind).collect();
        assert_eq!(causes, [CauseKind::FetchMinBytes]);
        assert!(outage.ended && (7.8..8.1).contains(&outage.seconds()), "{outage:#?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_older_backlog_does_not_hide_the_cause_of_a_stall() {
    let config = json!({ "auto.offset.reset": "earliest", "max.poll.records": 1 });
    let report = run(json!({
        "clients": {
            "till": { "producer": { "topic": "copies" } },
            "slow": { "consumer": { "topics": ["orders"], "group": "billing", "processing": "60s", "config": config } },
            "fast": { "consumer": { "topics": ["copies"], "group": "billing", "config": config } },
        },
        "steps": [{ "wait": "14s" }, { "stop": "fast" }, { "start": "fast" }, { "wait": "25s" }],
    }));

    let [outage] = &report.outages[..] else { panic!("{:#?}", report.outages) };
    assert_eq!(outage.phases[0].causes[0].kind, CauseKind::TooSlow, "{outage:#?}");
    assert!(outage.causes()[0].text.contains("rebalance of group billing waits for slow"), "{outage:#?}");
}

#[test]
fn a_group_that_never_commits_misses_what_it_skips() {
    for (reset, missed) in [("latest", 1), ("earliest", 0)] {
        let reader = json!({ "topics": ["orders"], "group": "billing", "commit": "none", "config": { "auto.offset.reset": reset } });
        let report = run(json!({
            "clients": { "shop": { "producer": { "count": 0 } }, "reader": { "consumer": reader } },
            "steps": [
                { "wait": "5s" }, { "send": ["m1", "m2", "m3"] }, { "wait": "1s" },
                { "stop": "reader" }, { "send": "m4" }, { "start": "reader" }, { "wait": "5s" },
                { "send": "m5" }, { "wait": "1s" }, { "expect": { "group": "billing", "missed": missed } },
            ],
        }));

        assert_eq!(report.verdict, if missed > 0 { Verdict::Violation } else { Verdict::Pass }, "{reset}");
        let resets = report.outages.iter().filter(|outage| outage.kind == OutageKind::Reset);
        assert_eq!(resets.map(|outage| outage.failed).collect::<Vec<_>>(), [missed]);
    }
}

#[test]
fn a_tool_that_exits_with_its_late_message_has_recovered() {
    for tool in [
        "kcat -C -b broker-1:9092 -t orders -c 1",
        "kafka-console-consumer --bootstrap-server broker-1:9092 --topic orders --max-messages 1",
        "kafka-verifiable-consumer --bootstrap-server broker-1:9092 --topic orders --group-id g --max-messages 1",
        "kafka-consumer-perf-test --bootstrap-server broker-1:9092 --topic orders --num-records 1",
    ] {
        // The message is appended at once, and stays above the high watermark while the follower is paused.
        let report = run(json!({
            "clients": { "shop": { "producer": { "count": 0, "config": { "acks": 1, "enable.idempotence": false } } } },
            "steps": [
                { "command": tool, "background": "tool" }, { "wait": "5s" },
                { "pause": "broker-2" }, { "send": "m1" }, { "wait": "1100ms" }, { "resume": "broker-2" }, { "wait": "2s" },
            ],
        }));

        let [outage] = &report.outages[..] else { panic!("{tool}: {:#?}", report.outages) };
        assert_eq!((outage.kind, outage.messages, outage.ended), (OutageKind::Stalled, 1, true), "{tool}");
        assert!((1.09..1.13).contains(&outage.seconds()), "{tool}: {outage:#?}");
        assert_eq!(outage.causes().last().unwrap().text, "broker-2 is paused", "{tool}");
    }
}

#[test]
fn records_that_wait_for_a_transaction_to_fill_are_not_late() {
    let copier = json!({ "from": "orders", "to": "copies", "group": "copiers", "transaction_size": 30, "abort_every": 2 });
    let reader = json!({ "partitions": ["copies-0"], "config": { "isolation.level": "read_committed" } });
    let report = run(json!({
        "clients": { "shop": { "producer": { "rate": "10/s" } }, "copier": { "transactional": copier }, "reader": { "consumer": reader } },
        "steps": [{ "wait": "12s" }, { "expect": { "client": "reader", "received": { "at_least": 60 } } }],
    }));
    assert_eq!((report.verdict, report.outages), (Verdict::Pass, vec![]));
}
