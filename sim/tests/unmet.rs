//! An unmet expectation, a roll that times out and a replica that stays out of sync have causes, even if no client
//! waits. An expectation that was checked too early says what to write.

use account::{Cause, RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::load;

fn run(changes: Value) -> RunReport {
    runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report
}

/// Returns the kinds of a chain's links, and the second at which its last condition began.
fn outline(causes: &[Cause]) -> (Vec<&'static str>, Option<f64>) {
    let onset = causes.last().and_then(|last| last.onsets.first());
    (causes.iter().map(|cause| cause.kind.name()).collect(), onset.map(|seconds| seconds.round()))
}

/// In step 1, broker-2 loses the name of its leader. It notices that when it restarts.
fn without_a_name(rest: Value) -> Value {
    let names = json!({ "names": { "fault": "unknown", "of": ["broker-1"], "at": ["broker-2"] } });
    let steps = [vec![json!({ "wait": "1s" }), names], rest.as_array().unwrap().clone()].concat();
    json!({ "steps": steps })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_follower_that_cannot_resolve_its_leader_explains_whatever_waits_for_it() {
    let expected = (vec!["out_of_sync", "unresolved"], Some(1.0));
    let after_restart =
        |last: Value| without_a_name(json!([{ "stop": "broker-2" }, { "start": "broker-2" }, last]));

    for scenario in [
        after_restart(json!({ "expect": { "topic": "orders", "isr_size": 2 }, "within": "12s" })),
        after_restart(json!({ "expect": { "partition": "orders-0", "isr": [1, 2] }, "within": "12s" })),
        after_restart(json!({ "expect": { "partition": "orders-0", "leader": 2 }, "within": "12s" })),
        without_a_name(json!([{ "roll": ["broker-2"], "within": "12s" }])),
    ] {
        let report = run(scenario);
        assert_eq!(report.verdict, Verdict::Expectation);
        assert_eq!(outline(&report.unsettled.causes), expected, "{:?}", report.reason);
    }

    let report = run(after_restart(json!({ "wait": "15s" })));
    assert_eq!((report.verdict, report.outages.len()), (Verdict::Pass, 0));
    assert_eq!(outline(&report.unsettled.out_of_sync), expected);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_missing_replica_does_not_explain_an_expectation_that_it_would_not_meet() {
    for field in [json!({ "isr_size": 3 }), json!({ "isr": [2] }), json!({ "leader_epoch": 99 })] {
        let mut expect = field.clone();
        expect["partition"] = json!("orders-0");
        let report = run(json!({ "steps": [{ "stop": "broker-2" }, { "expect": expect, "within": "1s" }] }));
        assert_eq!((report.verdict, report.unsettled.causes), (Verdict::Expectation, Vec::new()), "{field}");
    }
}

#[test]
fn a_broker_that_is_stopped_or_has_just_started_does_not_stay_out_of_sync() {
    let stopped = json!([{ "stop": "broker-2" }, { "wait": "15s" }]);
    let started = json!([{ "stop": "broker-2" }, { "wait": "15s" }, { "start": "broker-2" }]);
    for steps in [stopped, started] {
        assert_eq!(run(json!({ "steps": steps })).unsettled.out_of_sync, []);
    }
}

/// broker-2 needs a minute to recover its logs after the kill in step 1.
fn slow_recovery(rest: Value) -> Value {
    let steps =
        [vec![json!({ "wait": "3s" }), json!({ "kill": "broker-2" })], rest.as_array().unwrap().clone()];
    json!({
        "cluster": { "host": { "recovery": "1KiB/s" } },
        "clients": { "shop": { "producer": { "size": "4KiB", "count": 15 } } },
        "steps": steps.concat(),
    })
}

#[test]
fn each_kill_restarts_a_log_recovery() {
    let again = json!([{ "start": "broker-2" }, { "wait": "12s" }, { "kill": "broker-2" }]);
    let report = run(slow_recovery(json!([
        { "wait": "10s" }, { "repeat": { "times": 2, "steps": again } }, { "start": "broker-2" },
        { "expect": { "topic": "orders", "isr_size": 2 }, "within": "12s" },
    ])));

    assert_eq!(outline(&report.unsettled.causes), (vec!["out_of_sync", "log_recovery"], Some(37.0)));
}

#[test]
fn a_cluster_that_does_not_recover_has_a_cause() {
    let mut scenario = slow_recovery(json!([{ "wait": "10s" }]));
    scenario["finally"] = json!({ "restore": true, "within": "10s" });
    let report = run(scenario);

    assert_eq!(report.verdict, Verdict::Liveness);
    assert_eq!(outline(&report.unsettled.causes), (vec!["log_recovery"], Some(3.0)));
}

#[test]
fn an_expectation_that_would_have_held_later_names_a_within_that_is_enough() {
    let scenario = |last: &Value| json!({ "steps": [{ "wait": "1s" }, { "kill": "broker-1" }, last] });
    let mut expect = json!({ "expect": { "partition": "orders-0", "leader": 2 } });
    let early = run(scenario(&expect));
    let advice = early.unsettled.advice.clone().unwrap();

    // The run itself is the same as one that has nothing to look ahead for.
    let hopeless = run(scenario(&json!({ "expect": { "client": "shop", "acked": 0 } })));
    assert_eq!((early.verdict, &early.digest), (Verdict::Expectation, &hopeless.digest));
    assert_eq!((early.virtual_seconds, hopeless.unsettled.advice), (hopeless.virtual_seconds, None));

    expect["within"] = json!(advice.split('"').nth_back(1).unwrap());
    let patient = run(scenario(&expect));
    let waited = patient.steps[2].at_seconds - patient.steps[1].at_seconds;
    assert_eq!(patient.verdict, Verdict::Pass);
    assert!(
        advice.contains(&format!("held {:.1} s later", (waited * 10.0).ceil() / 10.0)),
        "{advice}: {waited}"
    );

    expect["within"] = json!("2s");
    let late = run(scenario(&expect));
    let advice = late.unsettled.advice.unwrap();
    assert_eq!((late.verdict, late.virtual_seconds), (Verdict::Expectation, 3.0));
    assert!(advice.contains(&format!("after {:.1} s in all", (waited * 10.0).ceil() / 10.0)), "{advice}");
}

#[test]
fn an_expectation_that_waiting_would_not_meet_gets_no_advice() {
    for step in [
        json!({ "expect": { "partition": "orders-0", "isr_size": 3 } }),
        json!({ "expect": { "client": "shop", "acked": 8 }, "for": "5s" }),
        json!({ "expect": { "client": "shop", "acked": { "at_most": 8 } }, "for": "5s" }),
    ] {
        let report = run(json!({ "steps": [{ "wait": "1s" }, step] }));
        assert_eq!((report.verdict, report.unsettled.advice), (Verdict::Expectation, None), "{step}");
    }
}

/// A busy run uses the frames of its copy within a moment, so looking ahead would show nothing.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_figure_that_only_grows_gets_advice_only_below_its_bound() {
    let advice = |bound: Value| {
        let report = run(json!({
            "clients": { "shop": { "producer": { "rate": "2000/s", "config": { "linger.ms": 0 } } } },
            "steps": [{ "wait": "200ms" }, { "pause": "broker-1" }, { "wait": "2s" }, { "resume": "broker-1" },
                { "wait": "100ms" }, { "expect": bound }],
        }));
        assert_eq!(report.verdict, Verdict::Expectation);
        report.unsettled.advice
    };
    assert_eq!(advice(json!({ "client": "shop", "longest_outage": { "at_most": "1s" } })), None);
    assert!(advice(json!({ "client": "shop", "failed": 1 })).is_some());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn last_error_is_the_error_that_ended_a_client() {
    let copy = json!({ "transactional": { "from": "orders", "to": "out", "group": "g", "config": { "transactional.id": "t" } } });
    let mut twin = copy.clone();
    twin["transactional"]["start"] = json!("later");
    let reader = json!({ "consumer": { "topics": ["orders"], "group": "h", "config": { "auto.offset.reset": "none" } } });
    let report = run(json!({
        "cluster": { "config": { "transaction.state.log.replication.factor": 2 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }, { "name": "out", "assignment": [[1, 2]] }],
        "clients": { "copy": copy, "twin": twin, "reader": reader },
        "steps": [{ "wait": "6s" }, { "start": "twin" }, { "wait": "3s" }, { "expect": { "client": "copy", "last_error": "none" } }],
    }));

    assert_eq!(report.verdict, Verdict::Expectation);
    for name in ["copy", "reader"] {
        let crash =
            report.outages.iter().find(|it| it.client == name && it.kind == account::OutageKind::Crashed);
        assert_eq!(report.clients[name].last_error, crash.unwrap().error, "{name}");
        assert!(report.clients[name].last_error.is_some(), "{name}");
    }
    assert_eq!(report.clients["shop"].last_error, None);
}
