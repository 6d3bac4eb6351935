//! The key `restart` of simulated clients.

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};
use world::Runtime;

/// Runs the steps with a producer that restarts after two seconds, in both runtimes.
fn run(steps: Value) -> RunReport {
    let document = json!({
        "title": "t",
        "cluster": { "brokers": 1 },
        "topics": [{ "name": "orders" }],
        "clients": { "shop": { "producer": { "topic": "orders", "restart": "2s" } } },
        "steps": steps,
    });
    let scenario = scenario::parse("t.json".as_ref(), document.to_string()).unwrap().variant(None).unwrap();
    let [report, plain] = [Runtime::default(), Runtime::Plain]
        .map(|runtime| runner::run(&scenario, &Setup { runtime, ..Setup::of_seed(1) }).unwrap().report);
    assert_eq!(report.digest, plain.digest);
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason);
    report
}

/// Returns the times at which the producer began to run, in seconds.
fn starts(report: &RunReport) -> Vec<f64> {
    let running = report.timeline.iter().filter(|entry| entry.actor == "shop" && entry.text == "running");
    running.map(|entry| entry.at_seconds).collect()
}

#[test]
fn a_killed_client_starts_again_after_the_delay() {
    let report = run(json!([
        { "wait": "1s" }, { "kill": "shop" },
        { "wait": "3s" }, { "kill": "shop" },
        { "expect": { "client": "shop", "acked": { "at_least": 30 } }, "within": "10s" },
    ]));
    assert_eq!(starts(&report), [0.0, 3.0, 6.0]);
}

#[test]
fn stop_and_the_end_of_the_run_leave_a_client_down() {
    for steps in [
        json!([{ "wait": "1s" }, { "stop": "shop" }, { "wait": "5s" }]),
        json!([{ "wait": "1s" }, { "kill": "shop" }, { "stop": "shop" }, { "wait": "5s" }]),
        json!([{ "wait": "1s" }, { "kill": "shop" }]),
    ] {
        assert_eq!(starts(&run(steps)), [0.0]);
    }
}

#[test]
fn an_explicit_start_replaces_the_restart() {
    let report = run(json!([
        { "wait": "1s" }, { "kill": "shop" }, { "kill": "shop" },
        { "wait": "1s" }, { "start": "shop" },
        { "wait": "5s" }, { "start": "shop" },
    ]));
    assert_eq!(starts(&report), [0.0, 2.0]);
}

#[test]
fn start_waits_for_the_exit_of_a_client_that_is_stopping() {
    // The producer cannot close before its broker is back, so the step must start the broker first.
    let report = run(json!([
        { "wait": "1s" }, { "kill": "broker-1" },
        { "wait": "1s" }, { "stop": "shop", "wait": false }, { "start": ["shop", "broker-1"] },
        { "wait": "1s" },
    ]));
    let starts = starts(&report);
    assert!(matches!(starts[..], [0.0, second] if second > 2.0), "{starts:?}");
}

#[test]
fn start_waits_for_the_exit_of_a_node_that_is_stopping() {
    run(json!([
        { "wait": "1s" }, { "stop": "broker-1", "wait": false }, { "start": "broker-1" },
        { "expect": { "client": "shop", "acked": { "at_least": 50 } }, "within": "30s" },
    ]));
}
