//! The rules of invariants, and of checks that have nothing to measure. `judge_of_invariants` compares drawn runs with
//! their films.

use account::{InvariantOutcome, RunReport, Side, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::{load, step_at_onset};

fn run(changes: Value) -> RunReport {
    runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report
}

/// Returns when the breach began, and when the invariant broke.
fn broken(report: &RunReport, index: usize) -> (f64, f64) {
    match report.invariants[index].outcome {
        InvariantOutcome::Broken { since_seconds, at_seconds, .. } => (since_seconds, at_seconds),
        ref other => panic!("invariant {index}: {other:?}"),
    }
}

#[test]
fn a_broken_invariant_has_its_value_and_its_wait_and_the_run_goes_on() {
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
    assert_eq!(step_at_onset(&report, causes)[0], "kill broker-2");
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
fn an_invariant_has_not_held_if_a_step_fails() {
    let report = run(json!({
        "invariants": [{ "always": { "node": 2, "state": "running" }, "grace": "1m" }],
        "steps": [{ "wait": "1s" }, { "expect": { "client": "shop", "acked": 0 } }, { "wait": "1s" }],
    }));
    assert!(matches!(report.invariants[0].outcome, InvariantOutcome::Undecided { .. }));
}

#[test]
fn the_run_goes_on_until_each_open_grace_is_decided() {
    let report = run(json!({
        "invariants": [
            { "always": { "node": 2, "state": "running" }, "grace": "15s" },
            { "always": { "topic": "orders", "isr": { "lacks": [2] } }, "grace": "14s" },
            { "always": { "topic": "orders", "isr_size": 2 } },
        ],
        "steps": [{ "wait": "1s" }, { "kill": 2 }, { "wait": "1s" }],
        "finally": { "restore": true },
    }));

    // The restoration has not mended the first. The ISR shrinks after the steps, which ends only the second breach.
    assert_eq!(broken(&report, 0), (1.0, 16.0));
    let mended = &report.invariants[1];
    assert!(mended.outcome == InvariantOutcome::Held && mended.longest_breach_seconds > 2.0, "{mended:?}");
    assert_eq!(report.invariants[2].outcome, InvariantOutcome::Held);
}

#[test]
fn a_time_without_a_measurement_counts_against_a_grace() {
    let invariant =
        |grace| json!({ "always": { "topic": "orders", "log_end": { "at_most": 900 } }, "grace": grace });
    let report = run(json!({
        "invariants": [invariant("2s"), invariant("20s")],
        "steps": [{ "wait": "1s" }, { "kill": 1 }],
    }));
    assert_eq!(broken(&report, 0), (1.0, 3.0));
    assert_eq!(report.invariants[1].outcome, InvariantOutcome::Held);
}

#[test]
fn the_extremes_are_those_of_the_whole_run() {
    let report = run(json!({
        "invariants": [
            { "always": { "client": "shop", "longest_outage": "1500ms" } },
            { "always": { "topic": "orders", "log_end": { "at_most": 2 } } },
        ],
        "steps": [{ "wait": "1s" }, { "pause": 1 }, { "wait": "4s" }, { "resume": 1 }, { "wait": "1s" }],
    }));

    let [outage, log_end] = [0, 1].map(|index| report.invariants[index].closest[0].value);
    assert!(broken(&report, 0).1 < 3.0 && broken(&report, 1).1 < 1.0);
    assert_eq!(outage, (report.outages[0].seconds() * 1e3).round());
    assert!(outage > 3_500.0 && log_end >= 29.0, "{outage}, {log_end}");
}

fn member(keys: Value) -> Value {
    let mut consumer =
        json!({ "topics": ["orders"], "group": "g", "config": { "auto.offset.reset": "earliest" } });
    consumer.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
    json!({ "consumer": consumer })
}

#[test]
fn a_group_has_a_lag_without_its_coordinator_and_its_leader() {
    let copier = json!({ "transactional": {
        "from": "orders", "to": "copies", "group": "g", "transaction_size": 1, "config": { "auto.offset.reset": "earliest" },
    } });
    for app in [member(json!({ "commit": "after" })), copier] {
        let report = run(json!({
            "cluster": { "config": { "transaction.state.log.replication.factor": 2 } },
            "topics": [{ "name": "orders", "assignment": [[1]] }, { "name": "copies", "assignment": [[1]] }],
            "clients": { "app": app },
            "steps": [
                { "wait": "6s" }, { "pause": "shop" }, { "expect": { "group": "g", "lag": 0 }, "within": "2s" },
                { "kill": "app" }, { "kill": "shop" },
                { "command": "kafka-console-producer --bootstrap-server broker-1:9092 --topic orders", "stdin": "a\nb\nc\n" },
                { "expect": { "group": "g", "lag": 3 }, "within": "2s" },
                { "kill": "brokers" },
                { "expect": { "group": "g", "lag": 3, "missed": 0, "reprocessed": 0 }, "for": "1s" },
            ],
        }));
        assert!(report.steps.iter().all(|step| step.held != Some(false)), "{app}: {:?}", report.reason);
        assert_eq!(report.steps.last().unwrap().held, Some(true));
    }
}

#[test]
fn a_message_is_missed_only_when_the_member_that_holds_it_ends() {
    let report = run(json!({
        "clients": { "app": member(json!({ "commit": "before", "processing": "300ms" })) },
        "invariants": [{ "always": { "group": "g", "missed": 0 } }],
        "steps": [
            { "wait": "1s" }, { "link": { "from": "brokers", "to": "app", "latency": "200ms" } },
            { "wait": "14s" }, { "kill": "app" }, { "kill": "brokers" }, { "wait": "1s" },
            { "expect": { "group": "g", "missed": { "at_least": 1 } } },
        ],
    }));
    // The count is taken at most ten times a second.
    assert!((15.0..15.2).contains(&broken(&report, 0).1), "{:?}", report.invariants);
    assert_eq!(report.steps.last().unwrap().held, Some(true), "{:?}", report.reason);
}

#[test]
fn a_crashed_member_is_an_outage_of_its_group_only_without_a_successor() {
    let config = json!({ "auto.offset.reset": "earliest", "group.instance.id": "pod" });
    let longest = |last: Value| {
        let report = run(json!({
            "clients": {
                "old": member(json!({ "config": config })),
                "new": member(json!({ "config": config, "start": "later" })),
            },
            "invariants": [{ "always": { "group": "g", "longest_outage": "1m" } }],
            "steps": [{ "wait": "4s" }, { "start": "new" }, { "wait": "5s" }, last, { "wait": "6s" }],
        }));
        report.invariants[0].closest[0].value
    };
    assert_eq!(longest(json!({ "wait": "1ms" })), 0.0);
    assert!((5_700.0..6_500.0).contains(&longest(json!({ "stop": "new" }))));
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
