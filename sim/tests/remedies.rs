//! Remedies: the setting that a cause names is tried first, and its result and its risk are reported.

use account::{OutageKind, OutageReport, RunReport, Setting};
use scenario::Scenario;
use search::Effort;
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::{investigated, load};

fn run(scenario: &Scenario) -> RunReport {
    runner::run(scenario, &Setup::of_seed(1)).unwrap().report
}

fn worst(report: &RunReport) -> &OutageReport {
    account::outage::grouped(&report.outages)[0][0]
}

fn tried_on(scenario: &Scenario) -> OutageReport {
    worst(&investigated(scenario, Effort::Budgeted)).clone()
}

fn unwrapped(report: &RunReport) -> String {
    reports::terminal::render_with_width(report, 10_000)
}

fn incident(name: &str) -> Scenario {
    let path = format!("{}/../scenarios/incidents/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let file = scenario::parse(path.as_ref(), std::fs::read_to_string(&path).unwrap());
    file.and_then(|file| file.variant(None)).unwrap()
}

fn failover(config: Value) -> Scenario {
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "12s" }]);
    load(json!({ "cluster": { "config": config }, "steps": steps }))
}

#[test]
fn the_reported_seconds_are_those_of_the_file_with_the_new_value() {
    let scenario = failover(json!({}));
    let report = investigated(&scenario, Effort::Brief);
    let before = worst(&report).seconds();
    let after = worst(&run(&failover(json!({ "broker.session.timeout.ms": 4000 })))).seconds();

    let text = format!("with broker.session.timeout.ms=4000, {after:.1} s instead of {before:.1} s");
    let outage = &reports::json::document(&report)["outages"][0];
    assert_eq!(outage["remedy"]["text"], text);
    assert_eq!(outage["remedy"], outage["tried"][0]);

    let risk = outage["remedy"]["risk"].as_str().unwrap();
    assert!(unwrapped(&report).contains(&format!("{text}; then {risk}")));
}

#[test]
fn a_setting_that_does_not_move_the_wait_is_no_longer_blamed() {
    let scenario = failover(json!({}));
    let mut outcome = runner::run(&scenario, &Setup::of_seed(1)).unwrap();
    for phase in &mut outcome.report.outages[0].phases {
        phase.causes.truncate(1);
        phase.causes[0].setting = Some(Setting::new("group.initial.rebalance.delay.ms", 3000));
    }
    search::investigate(&scenario, &Setup::of_seed(1), &mut outcome, Effort::Brief).unwrap();
    let report = outcome.report;

    let text = unwrapped(&report);
    assert!(text.contains("with group.initial.rebalance.delay.ms=0, still "), "{text}");
    assert!(text.contains("did not shorten the outage") && !text.contains("=3000"), "{text}");

    let outage = &reports::json::document(&report)["outages"][0];
    assert_eq!(outage["causes"][0]["setting_refuted"], true);
    assert_eq!(outage["tried"][0]["helps"], false);
    assert_eq!(outage["remedy"]["settings"], json!(["step 1: stop instead of kill"]));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_outage_that_a_quicker_failover_brings_forward_is_not_said_to_be_gone() {
    let round = json!([
        { "kill": "broker-3" }, { "expect": { "topic": "idle", "isr_size": 1 }, "within": "20s" },
        { "start": "broker-3" }, { "expect": { "topic": "idle", "isr_size": 2 }, "within": "20s" },
    ]);
    let outage = tried_on(&load(json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }, { "name": "idle", "assignment": [[2, 3]] }],
        "steps": [{ "repeat": { "times": 4, "steps": round } }, { "kill": "broker-1" }, { "wait": "12s" }],
    })));
    let text = &outage.remedy().unwrap().text;
    assert!(text.starts_with("with broker.session.timeout.ms=") && text.contains(" s instead of "), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_session_of_a_dead_member_is_shortened_in_both_protocols() {
    for (protocol, expected) in [
        ("classic", "with session.timeout.ms=10000 for billing, "),
        (
            "consumer",
            "with group.consumer.session.timeout.ms=15000 and group.consumer.min.session.timeout.ms=15000, ",
        ),
    ] {
        let config = json!({ "group.protocol": protocol, "auto.offset.reset": "earliest" });
        let billing = json!({ "topics": ["orders"], "group": "billing", "instances": 2, "config": config });
        let outage = tried_on(&load(json!({
            "topics": [{ "name": "orders", "assignment": [[1], [2]] }],
            "clients": { "shop": { "producer": { "keys": 20 } }, "billing": { "consumer": billing } },
            "steps": [{ "wait": "20s" }, { "kill": "billing.1" }, { "wait": "55s" }],
        })));
        assert!(outage.remedy().is_some_and(|it| it.text.starts_with(expected)), "{:?}", outage.tried);
    }
}

#[test]
fn neither_leaving_out_a_stop_nor_fewer_copies_are_a_remedy() {
    let outage = tried_on(&load(json!({
        "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }],
        "steps": [{ "wait": "1s" }, { "stop": "broker-2" }, { "wait": "30s" }, { "start": "broker-2" }],
    })));
    assert_eq!(outage.tried, []);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_incident_gets_a_remedy_with_its_risk() {
    for (name, expected) in [
        ("expired-offsets", "offsets.retention.minutes=40320"),
        ("full-disk", "retention.bytes=786432 for topic clicks"),
        ("hasty-roll", "a roll that waits for the ISR"),
        ("idle-connection", "connections.max.idle.ms=30000"),
        ("offsets-on-one-broker", "3 replicas of topic __consumer_offsets"),
        ("orphaned-transaction", "transaction.timeout.ms=10000"),
        ("poison-record", "skips fatal records"),
        ("poll-too-slow", "max.poll.records=10 "),
        ("stale-address", "bootstrap.servers=broker-1:9092"),
        ("two-replicas-in-a-rack", "rack-aware replicas"),
        ("unthrottled-move", "--throttle"),
        ("wrong-cluster-id", "the cluster's own id"),
    ] {
        let tried = tried_on(&incident(name)).tried;
        let remedy = tried.iter().find(|change| change.text.contains(expected));
        assert!(remedy.is_some_and(|it| it.helps == Some(true) && it.risk.is_some()), "{name}: {tried:?}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_reset_that_happens_anyway_does_not_count_against_the_remedy_for_a_wait() {
    let report = investigated(&incident("expired-offsets"), Effort::Budgeted);

    let wait = report.outages.iter().find(|outage| outage.kind == OutageKind::Stalled).unwrap();
    assert!(wait.remedy().is_some_and(|it| it.text.contains("rebalance.delay.ms=0")), "{:?}", wait.tried);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_timer_that_has_only_run_beside_the_wait_is_no_fix() {
    let cut = json!({ "between": ["broker-1", "rest"] });
    let min_isr_2 =
        json!([{ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } }]);
    for (changes, timer) in [
        // The outage lasts until the repair anyway.
        (
            json!({ "topics": min_isr_2, "steps": [
                { "wait": "2s" }, { "kill": "broker-2" }, { "wait": "13s" }, { "start": "broker-2" }, { "wait": "5s" },
            ] }),
            "broker.session.timeout.ms",
        ),
        // A retry would go to the same leader.
        (
            json!({ "steps": [{ "wait": "2s" }, { "cut": cut }, { "wait": "5s" }, { "heal": cut }, { "wait": "5s" }] }),
            "request.timeout.ms",
        ),
    ] {
        let outage = tried_on(&load(changes));
        assert!(outage.tried[0].text.contains(timer), "{:?}", outage.tried);
        assert_eq!(outage.tried[0].helps, Some(false), "{timer}");
    }
}
