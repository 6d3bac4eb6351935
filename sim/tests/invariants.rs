//! The rules of invariants, and of checks that have nothing to measure. `judge_of_invariants` compares drawn runs with
//! their films.

use reports::{InvariantOutcome, RunReport, Side, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

use crate::outages::load;

fn run(changes: Value) -> RunReport {
    runner::run(&load(changes), &RunOptions::of_seed(1)).unwrap().report
}

/// Returns when the breach began, and when the invariant broke.
fn broken(report: &RunReport, index: usize) -> (f64, f64) {
    match report.invariants[index].outcome {
        InvariantOutcome::Broken { since_seconds, at_seconds, .. } => (since_seconds, at_seconds),
        ref other => panic!("invariant {index}: {other:?}"),
    }
}

#[test]
fn a_broken_invariant_has_its_value_and_its_cause_and_the_run_goes_on() {
    let report = run(json!({
        "invariants": [
            { "name": "two copies", "always": { "topic": "orders", "isr_size": { "at_least": 2 } } },
            { "never": { "topic": "orders", "isr_size": 0 } },
            { "sometimes": { "event": "BrokerFenced" } },
        ],
        "steps": [{ "wait": "1s" }, { "kill": 2 }, { "wait": "11s" }],
    }));

    assert_eq!((report.verdict, report.steps[2].held), (Verdict::Violation, Some(true)));
    let InvariantOutcome::Broken { at_seconds, found, causes, .. } = &report.invariants[0].outcome else {
        panic!()
    };
    assert_eq!(found, "orders-0: ISR [1]");
    assert_eq!(causes.last().unwrap().step.as_ref().unwrap().index, 1);
    assert_eq!(report.invariants[2].outcome, InvariantOutcome::Reached { at_seconds: *at_seconds });

    let closest: Vec<_> = report.invariants[1].closest.iter().map(|it| (it.side, it.value)).collect();
    assert_eq!(closest, [(Side::Lowest, 1.0)]);
}

#[test]
fn a_grace_applies_to_each_breach_by_itself() {
    let invariant = |grace| json!({ "never": { "node": "brokers", "state": "paused" }, "grace": grace });
    let report = run(json!({
        "invariants": [invariant("2s"), invariant("1999ms")],
        "steps": [
            { "wait": "1s" }, { "pause": 1 }, { "wait": "1s" }, { "pause": 2 }, { "wait": "1s" }, { "resume": 1 },
            { "wait": "500ms" }, { "pause": 1 }, { "resume": 2 }, { "wait": "1s" }, { "resume": 1 },
        ],
    }));

    let held = &report.invariants[0];
    assert_eq!((&held.outcome, held.longest_breach_seconds), (&InvariantOutcome::Held, 2.0));
    assert_eq!(broken(&report, 1), (1.0, 2.999));
}

#[test]
fn a_breach_of_no_length_counts_and_an_alias_begins_with_its_step() {
    let report = run(json!({
        "invariants": [{ "always": { "node": "victim", "state": "running" } }],
        "steps": [{ "wait": "1s" }, { "pause": 2, "as": "victim" }, { "resume": 2 }],
    }));
    assert_eq!(broken(&report, 0), (1.0, 1.0));
}

#[test]
fn an_invariant_without_any_measurement_fails_the_run() {
    for invariant in [
        json!({ "always": { "group": "absent", "lag": 0 } }),
        json!({ "never": { "topic": "absent", "isr_size": 1 } }),
        json!({ "never": { "node": 1, "event": "BrokerFenced" } }),
        json!({ "never": { "event": "SegmentRolled" } }),
        json!({ "never": { "node": 101, "state": "fenced" } }),
        json!({ "never": { "topic": "orders", "leader": 101 } }),
        json!({ "always": { "topic": "orders", "isr_size": 7 }, "grace": "1m" }),
        json!({ "always": { "client": "late", "failed": 0 } }),
    ] {
        let report = run(json!({
            "clients": { "late": { "producer": { "topic": "orders", "start": "later" } } },
            "invariants": [invariant],
            "steps": [{ "wait": "500ms" }],
        }));
        assert_eq!(report.verdict, Verdict::Expectation, "{invariant}");
        assert!(report.reason.unwrap().contains("had nothing to measure"), "{invariant}");
    }
}

#[test]
fn a_later_time_without_a_measurement_is_reported() {
    let report = run(json!({
        "invariants": [{ "always": { "topic": "orders", "log_end": { "at_most": 100 } } }],
        "steps": [{ "wait": "1s" }, { "kill": 1 }, { "wait": "2s" }],
    }));
    let invariant = &report.invariants[0];
    assert_eq!((report.verdict, invariant.unmeasured_seconds), (Verdict::Pass, 2.0));
    assert_eq!(invariant.unmeasured_reason.as_deref(), Some("orders-0: the leader is not running"));
}

#[test]
fn windows_see_an_outage_while_it_lasts() {
    let report = run(json!({
        "invariants": [
            { "always": { "client": "shop", "latency": { "max": "1s" } } },
            { "never": { "client": "shop", "acked_rate": { "at_most": 0, "over": "1s" } } },
            { "never": { "client": "shop", "latency": { "max": { "at_least": "1s" } } } },
        ],
        "steps": [{ "wait": "2s" }, { "pause": 1 }, { "wait": "2s" }, { "expect": { "client": "shop", "latency": { "p99": "1s" } } }],
    }));

    // A message is due every 200 ms.
    assert!((3.0..3.22).contains(&broken(&report, 0).1), "{:?}", report.invariants);
    assert!((2.8..3.02).contains(&broken(&report, 1).1), "{:?}", report.invariants);
    assert_eq!(broken(&report, 2), broken(&report, 0));
    assert!(report.reason.unwrap().contains("still waiting"));
}

#[test]
fn no_leader_is_not_another_leader() {
    let verdict = |leader: Value| {
        let expect = json!({ "expect": { "partition": "alone-0", "leader": leader }, "for": "1ms" });
        let topics =
            json!([{ "name": "orders", "assignment": [[1]] }, { "name": "alone", "assignment": [[2]] }]);
        run(json!({ "topics": topics, "steps": [{ "stop": 2 }, { "wait": "1s" }, expect] })).verdict
    };
    assert_eq!(verdict(json!({ "not": 2 })), Verdict::Expectation);
    assert_eq!(verdict(json!(["none", { "not": 2 }])), Verdict::Pass);
}

#[test]
fn a_line_that_does_nothing_gets_a_warning() {
    for step in [
        json!({ "expect": { "client": "shop", "longest_outage": "2s" }, "within": "30s" }),
        json!({ "expect": { "node": 1, "event": { "not": "IsrShrunk" } }, "within": "30s" }),
        json!({ "expect": { "node": 1, "state": "running", "partition": "orders-0" } }),
        json!({ "expect": { "topic": "orders", "isr_size": { "at_least": 0 } } }),
        json!({ "expect": { "topic": "orders", "isr_size": { "not": 1.5 } } }),
        json!({ "expect": { "topic": "orders", "isr_size": 2, "isr": {} } }),
        json!({ "expect": { "topic": "orders", "isr_size": 2 }, "optional": true }),
    ] {
        assert_eq!(load(json!({ "steps": [{ "wait": "1s" }, step] })).override_warnings.len(), 1, "{step}");
    }
}

#[test]
fn an_invariant_that_cannot_mean_anything_is_refused() {
    let running = json!({ "node": 1, "state": "running" });
    for (invariants, message) in [
        (json!([running]), "put the condition under \"always\""),
        (json!([{ "always": running, "never": running }]), "write two invariants"),
        (json!([{ "always": running }, { "always": running }]), "is also called"),
        (json!([{ "always": { "event": "Started" } }]), "checks nothing"),
        (json!([{ "sometimes": { "event": { "not": "Started" } } }]), "checks nothing"),
        (json!([{ "never": { "event": "Started" }, "grace": "1s" }]), "lasts no time"),
        (json!([{ "never": { "violation": "lost-write" }, "grace": "1s" }]), "a breach never ends"),
        (json!([{ "never": { "node": { "controller": "active" }, "event": "Started" } }]), "could miss"),
        (json!([{ "sometimes": running, "grace": "1s" }]), "applies only to"),
        (json!([{ "never": { "event": "BrokerFenced", "topic": "orders" } }]), "not about a partition"),
    ] {
        let text = json!({ "cluster": { "brokers": 1 }, "invariants": invariants, "steps": [] }).to_string();
        let loaded = scenario::parse("t.json".as_ref(), text).and_then(|file| file.variant(None));
        let error = loaded.unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn an_invariant_has_not_held_if_the_run_ends_too_early() {
    for last in [json!({ "kill": 2 }), json!({ "expect": { "client": "shop", "acked": 0 } })] {
        let report = run(json!({
            "invariants": [{ "always": { "node": 2, "state": "running" }, "grace": "1m" }],
            "steps": [{ "wait": "1s" }, last, { "wait": "1s" }],
        }));
        assert!(matches!(report.invariants[0].outcome, InvariantOutcome::Undecided { .. }), "{last}");
    }
}

#[test]
fn a_loss_is_seen_when_the_new_leader_takes_over() {
    let report = run(json!({
        "clients": { "shop": { "producer": { "config": { "acks": 1 } } } },
        "invariants": [{ "always": { "client": "shop", "lost": 0 } }, { "never": { "event": "BecameLeader", "node": 2 } }],
        "steps": [{ "wait": "1s" }, { "cut": { "between": [1, 2] } }, { "wait": "1s" }, { "power_off": 1 }, { "wait": "12s" }],
    }));
    assert_eq!(broken(&report, 0), broken(&report, 1));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_saved_shell_session_may_describe_a_group_that_does_not_exist() {
    let verdict = |group: &str| {
        let command =
            "kafka-console-consumer --bootstrap-server broker-1:9092 --topic orders --max-messages 1";
        let describe = "kafka-consumer-groups --bootstrap-server broker-1:9092 --describe --group absent";
        let expect = json!({ "expect": { "group": group, "members": 0, "lag": 0 } });
        run(json!({ "steps": [{ "command": command }, { "command": describe, "background": "tool" }, expect] })).verdict
    };
    assert_eq!([verdict("absent"), verdict("misspelled")], [Verdict::Pass, Verdict::Expectation]);
}
