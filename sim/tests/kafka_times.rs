//! Failovers take as long as with Apache Kafka 4.3.1. `tests/interop/java-waits` measures Kafka's clients.
//!
//! After its leader loses power, a Java producer with default settings waits 55.0, 32.5 and 30.1 s at 0.2, 2 and 10
//! messages a second. On a real kernel, with the leader frozen by SIGSTOP, it waits 55.1, 32.6 and 30.4 s.

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn run(controllers: Value, clients: Value, steps: Value) -> RunReport {
    let document = json!({
        "cluster": { "brokers": 3, "controllers": controllers, "config": { "min.insync.replicas": 2 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "clients": clients,
        "steps": steps,
    });
    let file = scenario::parse("t.json".as_ref(), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

/// Returns the outages of a producer whose leader is cut off from `others`, in whole seconds.
fn outages_after_cut(rate: &str, others: Value) -> Vec<f64> {
    let clients = json!({ "shop": { "producer": { "topic": "orders", "rate": rate } } });
    let steps =
        json!([{ "wait": "12250ms" }, { "cut": { "between": ["broker-1", others] } }, { "wait": "72s" }]);
    run(json!(1), clients, steps).outages.iter().map(|outage| outage.seconds().round()).collect()
}

#[test]
fn a_quiet_producer_notices_a_silent_leader_late() {
    assert_eq!(outages_after_cut("0.2/s", json!("rest")), [55.0]);
}

#[test]
fn the_response_of_a_stale_leader_starts_another_sleep() {
    assert_eq!(outages_after_cut("2/s", json!(["broker-2", "broker-3", "controller-101"])), [60.0]);
}

/// The failover makes commits time out, and a consumer then closes its connection to the coordinator. If that caused a
/// metadata request, the request would be lost at the silent leader, and the consumer would connect there again.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn consumers_find_the_new_leader_when_their_fetch_times_out() {
    let mut clients = json!({ "shop": { "producer": { "topic": "orders", "rate": "10/s" } } });
    for number in 0..12 {
        let name = format!("c{number}");
        clients[&name] = json!({ "consumer": { "topics": ["orders"], "group": name } });
    }
    let steps =
        json!([{ "wait": "22250ms" }, { "cut": { "between": ["broker-1", "rest"] } }, { "wait": "45s" }]);

    let outages = run(json!(1), clients, steps).outages;
    let seconds: Vec<f64> = outages.iter().map(|outage| outage.seconds().round()).collect();
    assert_eq!(seconds, [30.0], "only the producer waits");
}

#[test]
fn a_new_controller_fences_a_dead_broker_after_one_session_timeout() {
    let steps = json!([
        { "wait": "3s" },
        { "kill": { "controller": "active" } },
        { "expect": { "quorum": true, "leader": "none" }, "within": "5s" },
        { "expect": { "quorum": true, "leader": { "not": "none" } }, "within": "10s" },
        { "wait": "8900ms" },
        { "expect": { "partition": "orders-0", "isr_size": 3 } },
        { "expect": { "partition": "orders-0", "isr_size": 2 }, "within": "600ms" },
    ]);
    assert_eq!(run(json!("combined"), json!({}), steps).verdict, Verdict::Pass);
}
