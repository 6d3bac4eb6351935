//! End-to-end tests of `intercept` and `release`. `scenarios/single-faults` shows their effects on clients.

use std::path::Path;

use account::{RunReport, Verdict};
use scenario::{LoadError, Scenario};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn load(steps: Value) -> Result<Scenario, LoadError> {
    load_with(json!({}), json!({}), steps)
}

fn load_with(producer: Value, consumer: Value, steps: Value) -> Result<Scenario, LoadError> {
    let file = json!({
        "title": "Intercepts",
        "cluster": { "brokers": 2, "config": { "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
                                               "group.initial.rebalance.delay.ms": 0 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "rate": "20/s", "instances": 2, "config": producer } },
            "billing": { "consumer": { "topics": ["orders"], "group": "billing", "commit": "after", "config": consumer } },
        },
        "steps": steps,
    });
    scenario::parse(Path::new("intercepts.json"), file.to_string())?.variant(None)
}

fn run(steps: Value) -> RunReport {
    let scenario = load(steps).unwrap_or_else(|error| panic!("{error}"));
    runner::run(&scenario, &Setup::of_seed(1)).unwrap().report
}

fn assert_passes(report: &RunReport) {
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(report));
}

/// Returns the processes for which the timeline has this text, in order.
fn actors<'a>(report: &'a RunReport, text: &str) -> Vec<&'a str> {
    report.timeline.iter().filter(|entry| entry.text == text).map(|entry| entry.actor.as_str()).collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn proxy_does_not_change_the_digest() {
    let rest = [
        json!({ "wait": "1s" }),
        json!({ "kill": ["broker-2", "shop.1"] }),
        json!({ "start": "broker-2" }),
        json!({ "wait": "12s" }),
    ];
    let idle = json!({ "intercept": { "api": "EndTxn", "do": "hold", "optional": true } });
    let (with, without) = (run(json!([&[idle][..], &rest].concat())), run(json!(rest)));
    assert_passes(&with);
    assert_eq!(with.digest, without.digest);
}

#[test]
fn intercept_that_never_fires_fails_the_run() {
    let intercept = json!({ "api": "Produce", "to": "broker-2", "do": "drop_request" });
    let report = run(json!([{ "intercept": intercept, "as": "lost" }, { "wait": "1s" }]));
    assert_eq!(report.verdict, Verdict::Expectation);
    assert!(report.reason.unwrap().starts_with("the intercept lost of Produce to broker-2 never fired"));
}

#[test]
fn optional_expectation_only_waits() {
    assert_passes(&run(json!([
        { "intercept": { "api": "EndTxn", "do": "hold", "optional": true }, "as": "never" },
        { "expect": { "intercept": "never", "hits": 1 }, "within": "1s", "optional": true },
    ])));
}

#[test]
fn signals_reach_the_instance_that_sent_the_request() {
    let signal = |action| json!({ "intercept": { "api": "Produce", "from": "shop.2", "do": action } });
    let report = run(json!([
        signal(json!({ "pause": "sender", "for": "500ms" })),
        { "wait": "1s" },
        signal(json!({ "kill": "sender", "when": "after" })),
        { "wait": "1s" },
        { "start": "shop.2" },
        signal(json!({ "stop": "sender" })),
        { "wait": "1s" },
    ]));
    assert_passes(&report);
    for text in ["paused", "resumed", "killed"] {
        assert_eq!(actors(&report, text), ["shop.2"], "{text}");
    }
    assert_eq!(actors(&report, "asked to stop"), ["shop.2", "shop.1", "billing"]);
}

#[test]
fn later_steps_reach_the_ends_of_the_first_hit() {
    let report = run(json!([
        { "intercept": { "api": "Produce", "from": "shop.2", "do": "hold" }, "as": "w" },
        { "expect": { "intercept": "w", "hits": 1 } },
        { "release": "w" },
        { "cut": { "between": [{ "receiver_of": "w" }, "brokers"] } },
        { "wait": "200ms" },
        { "heal": "all" },
        { "kill": [{ "sender_of": "w" }, { "receiver_of": "w" }] },
        { "start": { "receiver_of": "w" } },
    ]));
    assert_passes(&report);
    assert_eq!(actors(&report, "killed"), ["shop.2", "broker-1"]);
    assert_eq!(report.scope.applied_faults, 3);
}

#[test]
fn steps_that_aim_at_an_intercept_without_a_hit_do_nothing() {
    let report = run(json!([
        { "intercept": { "api": "EndTxn", "do": "hold", "optional": true }, "as": "w" },
        { "kill": { "receiver_of": "w" }, "as": "victim" },
        { "cut": { "between": [{ "receiver_of": "w" }, "rest"] } },
        { "names": { "fault": "unknown", "of": { "receiver_of": "w" } } },
        { "intercept": { "api": "Produce", "from": { "sender_of": "w" }, "do": "hold" }, "as": "next" },
        { "wait": "1s" },
        { "release": "next" },
        { "heal": "all" },
        { "start": "victim" },
        { "start": { "sender_of": "w" } },
    ]));
    assert_passes(&report);
    assert_eq!(report.scope.applied_faults, 0);
    assert_eq!(report.scope.unapplied_faults.len(), 5);
    assert!(report.warnings.is_empty(), "{:?}", report.warnings);
}

#[test]
fn retries_are_the_requests_to_the_same_broker() {
    let error = json!({ "error": "NOT_ENOUGH_REPLICAS" });
    assert_passes(&run(json!([
        { "intercept": { "api": "Produce", "times": "retries", "do": error } },
        { "expect": { "client": "shop", "acked": 0 }, "for": "1s" },
        { "stop": "broker-1" },
        { "expect": { "client": "shop", "acked": { "at_least": 1 } }, "within": "5s" },
    ])));
}

#[test]
fn heal_and_the_end_of_the_steps_deliver_what_is_held() {
    let hold = json!({ "intercept": { "api": "Produce", "times": "always", "do": "hold" } });
    let report = run(json!([
        hold,
        { "expect": { "client": "shop", "acked": 0 }, "for": "1s" },
        { "heal": "everything" },
        { "expect": { "client": "shop", "acked": { "at_least": 40 } }, "within": "500ms" },
        hold,
        { "wait": "1s" },
    ]));
    assert_passes(&report);
    assert!(report.virtual_seconds < 5.0, "no request timed out");
}

#[test]
fn impossible_intercepts_are_refused_at_load() {
    for (intercept, expected) in [
        (json!({ "api": "produce", "do": "hold" }), "did you mean \"Produce\"?"),
        (json!({ "api": "LeaderAndIsr", "do": "hold" }), "not an API that a node serves"),
        (
            json!({ "api": "Produce", "do": { "error": "DUPLICATE_SEQUENCE_NUMBER" } }),
            "never answers Produce with DUPLICATE_SEQUENCE_NUMBER",
        ),
        (json!({ "api": [], "do": "hold" }), "empty list"),
        (
            json!({ "api": ["Produce", "EndTxn"], "topic": "orders", "do": "hold" }),
            "EndTxn requests cannot be selected by topic",
        ),
        (
            json!({ "api": "Fetch", "group": "billing", "do": "hold" }),
            "Fetch requests cannot be selected by group",
        ),
        (json!({ "api": "Fetch", "from": "brokr-1", "do": "hold" }), "did you mean the node \"broker-1\"?"),
        (json!({ "api": "Fetch", "to": "shop", "do": "hold" }), "\"shop\" is a client"),
        (json!({ "api": "Fetch", "to": "controller-101", "do": "hold" }), "is not a broker"),
        (json!({ "api": "Fetch", "do": "hold", "close": false }), "goes only with drop_request"),
        (
            json!({ "api": "Fetch", "do": "drop_request", "close": "never" }),
            "only with requests between programs",
        ),
        (json!({ "api": "Fetch", "do": { "sqlstate": "40P01" } }), "cannot be answered with an SQLSTATE"),
        (
            json!({ "api": "Fetch", "to": { "receiver_of": "w" }, "do": "hold" }),
            "no earlier step has an intercept",
        ),
        (json!({ "api": "Fetch", "do": {} }), "does nothing"),
        (
            json!({ "api": "Fetch", "do": { "delay": "1s", "kill": "sender" } }),
            "\"kill\" does not go with \"delay\"",
        ),
        (json!({ "api": "Fetch", "do": { "pause": "sender" } }), "needs the key \"for\""),
        (
            json!({ "api": "Fetch", "do": { "error": "NOT_ENOUGH_REPLICA" } }),
            "did you mean \"NOT_ENOUGH_REPLICAS\"?",
        ),
        (
            json!({ "api": "WriteTxnMarkers", "do": { "error": "NOT_COORDINATOR" } }),
            "cannot be answered with an error",
        ),
    ] {
        let message = load(json!([{ "intercept": intercept }])).unwrap_err().to_string();
        assert!(message.contains(expected), "{intercept}: {message}");
    }
    let message = load(json!([{ "release": "lost-ack" }])).unwrap_err().to_string();
    assert!(message.contains("no earlier step has an intercept \"lost-ack\""), "{message}");
}

/// Injects one error. `config` is for the client that sends requests of this API.
fn inject(api: &str, error: &str, config: Value) -> RunReport {
    let steps = json!([{ "wait": "1s" }, { "intercept": { "api": api, "do": { "error": error } } }, { "wait": "7s" }]);
    let (producer, consumer) = if api == "Produce" { (config, json!({})) } else { (json!({}), config) };
    runner::run(&load_with(producer, consumer, steps).unwrap(), &Setup::of_seed(1)).unwrap().report
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn error_after_an_append_doubles_a_message_without_idempotence() {
    for (error, idempotent, doubles) in [
        ("NOT_ENOUGH_REPLICAS_AFTER_APPEND", false, true),
        ("REQUEST_TIMED_OUT", false, true),
        ("REQUEST_TIMED_OUT", true, false),
        ("NOT_ENOUGH_REPLICAS", false, false),
    ] {
        let report = inject("Produce", error, json!({ "enable.idempotence": idempotent }));
        assert_eq!(report.verdict, if doubles { Verdict::Violation } else { Verdict::Pass }, "{error}");
        assert!(report.violations.iter().all(|it| !it.guaranteed), "{error}");
        assert_eq!(report.violations.iter().any(|it| it.name == "duplicate"), doubles, "{error}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn error_is_injected_only_for_a_sender_that_can_get_it() {
    for (api, error, setting, possible, impossible) in [
        ("Produce", "NOT_ENOUGH_REPLICAS", "acks", "all", "1"),
        ("Produce", "OUT_OF_ORDER_SEQUENCE_NUMBER", "enable.idempotence", "true", "false"),
        ("OffsetCommit", "ILLEGAL_GENERATION", "group.protocol", "classic", "consumer"),
        ("OffsetCommit", "STALE_MEMBER_EPOCH", "group.protocol", "consumer", "classic"),
    ] {
        assert_passes(&inject(api, error, json!({ setting: possible })));
        let report = inject(api, error, json!({ setting: impossible }));
        let why = format!("Kafka answers {api} with {error} only ");
        assert_eq!(report.verdict, Verdict::Expectation, "{error}");
        assert!(report.reason.unwrap().contains(&why) && report.warnings.concat().contains(&why), "{error}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn retry_that_is_overtaken_is_not_blamed_on_an_earlier_loss_of_its_offset() {
    let steps = json!([
        { "wait": "6s" }, { "kill": ["shop", "billing"] },
        { "power_off": ["broker-1", "broker-2"], "unsynced": "lost" }, { "start": ["broker-1", "broker-2"] }, { "wait": "12s" },
        { "start": "shop.1" }, { "wait": "1s" },
        { "intercept": { "api": "Produce", "do": "hold" }, "as": "slow" }, { "wait": "500ms" },
        { "intercept": { "api": "Produce", "do": { "error": "NOT_ENOUGH_REPLICAS" } } }, { "release": "slow" }, { "wait": "1s" },
    ]);
    let scenario = load_with(json!({ "enable.idempotence": false }), json!({}), steps).unwrap();
    let report = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report;
    let reorderings = report.violations.iter().filter(|it| it.name == "nonmonotonic-send");
    let reasons: Vec<_> = reorderings.map(|it| it.reason.as_deref()).collect();
    assert_eq!(reasons, [Some("power loss without fsync"), Some("retries without idempotence")]);
}
