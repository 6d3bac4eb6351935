//! A wait names the timer that runs, and of two the one that matters.

use account::{CauseKind, OutageReport};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::load;

fn longest_outage(changes: Value) -> OutageReport {
    let report = runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report;
    report.outages.into_iter().max_by(|a, b| a.seconds().total_cmp(&b.seconds())).expect("there is an outage")
}

fn settings(outage: &OutageReport) -> Vec<String> {
    outage.causes().iter().filter_map(|cause| Some(cause.setting.as_ref()?.to_string())).collect()
}

fn billing(config: Value) -> Value {
    json!({ "billing": { "consumer": { "topics": ["orders"], "group": "billing", "config": config } } })
}

#[test]
fn a_follower_that_is_cut_off_leaves_by_the_timer_that_expires_first() {
    for (others, setting) in
        [("rest", "broker.session.timeout.ms=9000"), ("broker-1", "replica.lag.time.max.ms=12000")]
    {
        let outage = longest_outage(json!({
            "cluster": { "config": { "replica.lag.time.max.ms": 12000 } },
            "steps": [{ "wait": "2s" }, { "cut": { "between": ["broker-2", others] } }, { "wait": "20s" }],
        }));
        assert_eq!(settings(&outage), [setting]);
    }
}

#[test]
fn a_producer_whose_leader_loses_power_waits_for_the_timer_that_expires_last() {
    for (timeout, setting) in [(14000, "request.timeout.ms=14000"), (1000, "broker.session.timeout.ms=9000")]
    {
        let config = json!({ "request.timeout.ms": timeout, "socket.connection.setup.timeout.ms": 1000,
            "socket.connection.setup.timeout.max.ms": 1000 });
        let outage = longest_outage(json!({
            "clients": { "shop": { "producer": { "config": config } } },
            "steps": [{ "wait": "2s" }, { "power_off": "broker-1" }, { "wait": "20s" }],
        }));
        assert_eq!(settings(&outage), [setting]);
    }
}

#[test]
fn a_retry_backoff_above_its_maximum_is_not_what_a_producer_waits_for() {
    // The request for a producer id would wait for the whole backoff, as in Java.
    let config =
        json!({ "enable.idempotence": false, "retry.backoff.ms": 30_000, "retry.backoff.max.ms": 15_000 });
    let outage = longest_outage(json!({
        "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "config": config } } },
        "steps": [{ "wait": "2s" }, { "stop": "broker-2" }, { "wait": "1s" }, { "start": "broker-2" }, { "wait": "40s" }],
    }));
    assert_eq!(outage.seconds().round(), 15.0);
}

#[test]
fn a_leader_without_a_successor_is_not_said_to_get_one() {
    let outage = longest_outage(json!({
        "steps": [{ "stop": "broker-2" }, { "wait": "3s" }, { "kill": "broker-1" }, { "wait": "4s" }, { "kill": "shop" }],
    }));
    assert_eq!(outage.causes()[0].kind, CauseKind::LeaderNotReplaced);
    assert_eq!(settings(&outage), [""; 0]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lost_join_group_request_waits_for_the_poll_interval() {
    let outage = longest_outage(json!({
        "clients": billing(json!({ "max.poll.interval.ms": 100_000, "auto.offset.reset": "earliest" })),
        "steps": [{ "wait": "2s" }, { "power_off": { "coordinator_of": "billing" }, "as": "old" }, { "wait": "20s" },
            { "start": "old" }, { "wait": "100s" }],
    }));
    assert_eq!(settings(&outage), ["max.poll.interval.ms=100000"]);
    assert!((105.0..112.0).contains(&outage.seconds()), "{outage:#?}");
}
