//! The counts, latencies and outages of producers follow from their messages, whatever the batches.

use account::{OutageKind, OutageReport, RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::load;

const BATCH_SIZES: [u32; 3] = [200, 2_000, 1_000_000];

fn run(changes: Value) -> RunReport {
    runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report
}

#[track_caller]
fn only_outage(report: &RunReport) -> &OutageReport {
    assert_eq!(report.outages.len(), 1, "{}", reports::terminal::render_outages(&report.outages));
    &report.outages[0]
}

#[test]
fn the_messages_of_a_killed_producer_are_indefinite_only_if_a_broker_may_have_them() {
    for (fault, failed, indefinite) in [("kill", 3, 0), ("pause", 0, 3)] {
        let report = run(json!({
            "clients": { "shop": { "producer": { "count": 0, "rate": "10/s" } } },
            "steps": [
                { "send": ["a", "b"] }, { "wait": "1s" }, { fault: 1 }, { "wait": "1s" },
                { "send": ["c", "d", "e"] }, { "wait": "2s" }, { "kill": "shop" },
            ],
        }));

        let shop = &report.clients["shop"];
        assert_eq!(
            [shop.sent, shop.acked, shop.failed, shop.indefinite],
            [5, 2, failed, indefinite],
            "{fault}"
        );
        let outage = only_outage(&report);
        assert_eq!((outage.kind, outage.messages, outage.ended), (OutageKind::Stalled, 3, false));
        assert_eq!(outage.partitions, ["orders-0"]);
    }
}

#[test]
fn the_messages_behind_a_blocked_send_wait_too() {
    for size in BATCH_SIZES {
        let config = json!({ "bootstrap.servers": "broker-1:9092", "batch.size": size });
        let report = run(json!({
            "clients": { "shop": { "producer": { "start": "later", "config": config } } },
            "steps": [
                { "stop": 1 }, { "wait": "2s" }, { "start": "shop" }, { "wait": "20s" }, { "start": 1 }, { "wait": "5s" },
            ],
        }));

        // Five messages are due each second, and those of the last second are not late.
        let outage = only_outage(&report);
        let late = 5.0 * (outage.seconds() - 1.0);
        assert!(
            outage.seconds() > 20.0 && (outage.messages as f64 - late).abs() <= 1.0,
            "{size}: {outage:?}"
        );
        let [median_ms, ..] = report.clients["shop"].latency_ms.unwrap();
        assert!((7_000.0..11_000.0).contains(&median_ms), "{size}: {median_ms}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn neither_an_expiry_nor_another_partition_splits_an_outage() {
    for size in BATCH_SIZES {
        let config =
            json!({ "delivery.timeout.ms": 15_000, "request.timeout.ms": 5_000, "batch.size": size });
        let bound =
            |low: &str| json!({ "expect": { "client": "shop", "longest_outage": { "at_least": low } } });
        let report = run(json!({
            "topics": [{ "name": "orders", "assignment": [[1], [2], [2], [2], [2], [2]] }],
            "clients": { "shop": { "producer": { "keys": 12, "rate": "3/s", "config": config } } },
            "steps": [
                { "wait": "2s" }, { "kill": 1 }, { "wait": "27s" }, bound("23s"),
                { "start": 1 }, { "wait": "5s" }, bound("24s"),
            ],
        }));

        assert_eq!(report.verdict, Verdict::Pass, "{size}: {:?}", report.reason);
        let outage = only_outage(&report);
        assert!(outage.ended && outage.seconds() < 31.0, "{size}: {outage:?}");
        assert_eq!((outage.kind, outage.failed), (OutageKind::Refused, report.clients["shop"].failed));
    }
}

#[test]
fn a_blocked_send_of_a_transaction_is_an_outage() {
    let config = json!({ "max.block.ms": 3_000 });
    let copier =
        json!({ "from": "orders", "to": "copies", "group": "copiers", "start": "later", "config": config });
    let report = run(json!({
        "cluster": { "brokers": 3, "config": { "auto.create.topics.enable": false } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }, { "name": "copies", "assignment": [[1, 2]] }],
        "clients": { "copier": { "transactional": copier } },
        "steps": [
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --delete --topic copies" },
            { "wait": "1s" }, { "start": "copier" }, { "wait": "15s" },
        ],
    }));

    let copier = &report.clients["copier"];
    assert!(copier.failed > 0 && copier.sent >= copier.failed, "{copier:?}");
    let outage = report.outages.iter().find(|outage| outage.kind == OutageKind::Refused).unwrap();
    assert!(outage.longest_wait_seconds > 2.9, "{outage:?}");
}
