//! A cluster that waits for a timer or works off a backlog recovers, and one that has stalled does not.

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::load;

fn run(mut changes: Value) -> RunReport {
    changes["finally"]["restore"] = json!(true);
    runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report
}

#[track_caller]
fn assert_recovers_after(seconds: f64, changes: Value) {
    let report = run(changes);
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.reason);
    assert!(report.virtual_seconds > seconds, "{}", report.virtual_seconds);
    assert!(report.timeline.iter().any(|entry| entry.text.starts_with("recovered only after")));
}

fn billing(processing: &str, mut config: Value) -> Value {
    config["auto.offset.reset"] = json!("earliest");
    let consumer =
        json!({ "topics": ["orders"], "group": "billing", "processing": processing, "config": config });
    json!({ "billing": { "consumer": consumer } })
}

/// The group waits for the session of a killed member.
fn dead_member(session_ms: u64) -> Value {
    json!({
        "cluster": { "config": { "group.max.session.timeout.ms": session_ms } },
        "clients": billing("0s", json!({ "session.timeout.ms": session_ms, "max.poll.interval.ms": session_ms })),
        "steps": [{ "wait": "5s" }, { "kill": "billing" }, { "start": "billing" }],
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_timer_may_outlast_the_default_limit_but_not_a_given_one() {
    let mut scenario = dead_member(3_700_000);
    assert_recovers_after(3_600.0, scenario.clone());

    scenario["limit"] = json!("2m");
    assert!(run(scenario).reason.unwrap().contains("exceeded its limit of 2m"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_slow_consumer_gets_time_while_it_makes_progress() {
    let clients = billing("20s", json!({ "max.poll.records": 1 }));
    assert_recovers_after(1_400.0, json!({ "clients": clients, "steps": [{ "wait": "15s" }] }));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_broker_gets_the_time_to_check_its_logs() {
    let scenario = json!({
        "cluster": { "host": { "recovery": "1KiB/s" } },
        "clients": { "shop": { "producer": { "size": "40KiB", "count": 15 } } },
        "steps": [{ "wait": "4s" }, { "kill": "broker-2" }, { "wait": "10s" }],
    });
    assert_recovers_after(600.0, scenario);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_consumer_that_repeats_its_records_forever_does_not_recover() {
    let clients = billing("2s", json!({ "max.poll.records": 10, "max.poll.interval.ms": 10_000 }));
    let mut scenario = json!({ "clients": clients, "steps": [{ "wait": "15s" }] });
    let report = run(scenario.clone());
    assert_eq!(report.verdict, Verdict::Liveness);
    assert!(report.reason.unwrap().contains("did not come to rest"));

    // That retention deletes its backlog is no recovery.
    let mut expiring = scenario.clone();
    expiring["topics"] =
        json!([{ "name": "orders", "assignment": [[1, 2]], "config": { "retention.ms": 300_000 } }]);
    assert_eq!(run(expiring).verdict, Verdict::Liveness);

    scenario["finally"]["within"] = json!("5s");
    assert!(run(scenario).unsettled.advice.unwrap().contains("would not have recovered"));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_slow_recovery_is_one_long_outage() {
    let restart = json!([{ "wait": "5s" }, { "kill": "billing" }, { "start": "billing" }]);
    // The first outage begins too late to be noticed during the steps, and the second one spans a restart.
    for times in [1, 2] {
        let mut scenario = dead_member(90_000);
        scenario["steps"] = json!([{ "repeat": { "times": times, "steps": restart } }, { "wait": "500ms" }]);

        let outages = run(scenario).outages;
        assert!(matches!(&outages[..], [only] if only.ended && only.seconds() > 80.0), "{outages:#?}");
    }
}

#[test]
fn a_missed_deadline_fails_and_names_the_time_that_is_enough() {
    let run_within = |seconds: u64| {
        let mut scenario = dead_member(10_000);
        scenario["finally"]["within"] = json!(format!("{seconds}s"));
        run(scenario)
    };
    let report = run_within(2);
    assert_eq!(report.verdict, Verdict::Liveness);
    assert!(report.virtual_seconds < 8.0, "the run itself ends at its deadline");

    let advice = report.unsettled.advice.unwrap();
    let (needed, _) = advice.split_once("recovered after ").unwrap().1.split_once('s').unwrap();
    let needed: u64 = needed.parse().unwrap();
    assert_eq!(run_within(needed).verdict, Verdict::Pass);
    assert_eq!(run_within(needed - 2).verdict, Verdict::Liveness);
}

#[test]
#[cfg(feature = "mutants")]
#[ignore = "slow: cargo slow-tests"]
fn a_mutant_that_stalls_a_sound_cluster_fails() {
    let sound = include_str!("../../scenarios/chaos/sound-transactions.json");
    for mutant in ["partition-not-added", "marker-left-out"] {
        let mut document: Value = serde_json::from_str(sound).unwrap();
        document["cluster"]["mutants"] = json!([mutant]);
        let file = scenario::parse("sound.json".as_ref(), document.to_string()).unwrap();

        let report = runner::run(&file.variant(None).unwrap(), &Setup::of_seed(1)).unwrap().report;
        assert_eq!(report.verdict, Verdict::Liveness, "{mutant}");
        assert!(report.reason.unwrap().contains("waits for the end of the transaction"), "{mutant}");
    }
}

#[test]
fn a_producer_that_never_gets_an_id_still_closes() {
    let report = run(json!({
        "clients": { "late": { "producer": { "topic": "orders", "rate": "1/s", "start": "later" } } },
        "steps": [
            { "intercept": { "api": "InitProducerId", "times": "always", "do": { "error": "COORDINATOR_LOAD_IN_PROGRESS" } } },
            { "start": "late" }, { "wait": "2s" }, { "stop": "late" },
        ],
    }));

    let late = &report.clients["late"];
    assert!(late.sent > 0 && late.failed == late.sent, "{late:?} {:?}", report.reason);
}
