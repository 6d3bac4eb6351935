//! A link of a chain, the name of an error and the reason under a headline account for most of what they explain.
//!
//! Where it is cheap, a second run with another value of the setting that is named, or not named, is the judge.

use account::{OutageKind, OutageReport, RunReport};
use serde_json::{Value, json};
use sim::runner::{self, Setup};
use story::{Story, Subject};

use crate::outages::load;

fn run(changes: Value, seed: u64) -> RunReport {
    runner::run(&load(changes), &Setup::of_seed(seed)).unwrap().report
}

fn kinds(outage: &OutageReport) -> Vec<&'static str> {
    outage.causes().iter().map(|cause| cause.kind.name()).collect()
}

fn longest(report: &RunReport, kind: OutageKind) -> Option<&OutageReport> {
    let outages = report.outages.iter().filter(|outage| outage.kind == kind);
    outages.max_by(|a, b| a.seconds().total_cmp(&b.seconds()))
}

/// Members that are often busy for a moment lose one of them at 16 s.
fn deployment(heartbeat_ms: u32) -> Value {
    let config = json!({
        "partition.assignment.strategy": "org.apache.kafka.clients.consumer.RangeAssignor",
        "heartbeat.interval.ms": heartbeat_ms,
    });
    json!({
        "topics": [{ "name": "orders", "partitions": 6, "replication_factor": 2 }],
        "clients": {
            "shop": { "producer": { "rate": "30/s", "keys": 100 } },
            "worker": { "consumer": {
                "topics": ["orders"], "group": "workers", "instances": 3, "processing": "20ms", "config": config,
            } },
        },
        "steps": [{ "wait": "16s" }, { "stop": "worker.1" }, { "wait": "9s" }],
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_rebalance_waits_for_a_heartbeat_and_not_for_a_short_poll() {
    let report = run(deployment(9_000), 1);
    let stall = longest(&report, OutageKind::Stalled).unwrap();
    assert_eq!(
        stall.causes()[0].setting,
        Some(account::Setting::new("heartbeat.interval.ms", "9000")),
        "{stall:#?}"
    );
    // The backlog is processed after the rebalance.
    let is_processing =
        |phase: &&account::OutagePhase| phase.causes.iter().any(|it| it.kind.name() == "processing");
    assert!(stall.phases.iter().filter(is_processing).all(|it| it.from_seconds > 24.0), "{stall:#?}");

    assert_eq!(run(deployment(200), 1).outages, []);
}

#[test]
fn a_short_delay_does_not_explain_the_failover_after_it() {
    let delay = json!({ "intercept": { "api": "Produce", "do": { "delay": "100ms" } } });
    let steps =
        json!([{ "wait": "1s" }, delay, { "wait": "500ms" }, { "kill": "broker-1" }, { "wait": "12s" }]);
    let report = run(json!({ "steps": steps }), 1);

    let stall = longest(&report, OutageKind::Stalled).unwrap();
    assert_eq!(kinds(stall), ["leader_session", "down"]);
    assert_eq!(stall.error, None, "one lost connection does not account for nine seconds");
}

#[test]
fn a_short_rebalance_does_not_explain_a_long_backlog() {
    let consumer = json!({ "topics": ["orders"], "group": "billing", "processing": "1s",
        "config": { "auto.offset.reset": "earliest", "max.poll.records": 1 } });
    let clients = json!({ "shop": { "producer": { "rate": "50/s", "count": 50 } }, "billing": { "consumer": consumer } });
    let report = run(json!({ "clients": clients, "steps": [{ "wait": "50s" }] }), 1);

    let behind = longest(&report, OutageKind::Behind).unwrap();
    assert_eq!(
        behind.causes().last().unwrap().setting,
        Some(account::Setting::new("processing", "1s")),
        "{behind:#?}"
    );
}

#[test]
fn messages_that_expire_without_a_leader_do_not_get_the_error_of_another_partition() {
    let report = run(
        json!({
            "topics": [{ "name": "orders", "assignment": [[1]] }],
            "clients": { "shop": { "producer": { "config": { "delivery.timeout.ms": 6000, "request.timeout.ms": 3000 } } } },
            "steps": [
                { "wait": "1s" },
                { "intercept": { "api": "Produce", "times": 2, "do": { "error": "NOT_ENOUGH_REPLICAS" } } },
                { "wait": "300ms" }, { "kill": "broker-1" }, { "wait": "15s" },
            ],
        }),
        1,
    );
    assert_eq!(longest(&report, OutageKind::Refused).unwrap().error.as_deref(), Some("REQUEST_TIMED_OUT"));

    // One of two voters is dead. One partition keeps its dead leader, and the other its dead follower.
    let report = run(
        json!({
            "cluster": { "controllers": "combined" },
            "topics": [{ "name": "orders", "assignment": [[1, 2], [2, 1]] }],
            "clients": { "shop": { "producer": { "keys": 20 } } },
            "steps": [{ "wait": "10s" }, { "kill": "broker-1" }, { "wait": "150s" }],
        }),
        1,
    );
    assert_eq!(longest(&report, OutageKind::Refused).unwrap().error.as_deref(), Some("REQUEST_TIMED_OUT"));
}

#[test]
fn a_chain_that_is_only_a_part_of_an_outage_says_so() {
    let phase = |setting: &str, total_seconds| account::OutagePhase {
        total_seconds,
        causes: vec![account::Cause {
            kind: account::CauseKind::Backoff,
            text: "it waits".into(),
            setting: Some(account::Setting::new(setting, 1)),
            ..Default::default()
        }],
        ..Default::default()
    };
    let render = |phases| reports::terminal::render_outages(&[OutageReport { phases, ..Default::default() }]);

    let text = render(vec![phase("a", 4.0), phase("b", 3.0), phase("c", 3.0)]);
    assert!(text.contains("what:  For 4.0 s of it, it waits (a=1)"), "{text}");
    let text = render(vec![phase("a", 9.0), phase("b", 1.0)]);
    assert!(text.contains("what:  it waits (a=1)"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_transaction_that_its_coordinator_has_aborted_names_its_timeout_with_every_seed() {
    let job = json!({ "from": "orders", "to": "out", "group": "copy", "transaction_size": 50, "processing": "300ms",
        "config": { "auto.offset.reset": "earliest", "transaction.timeout.ms": 2000 } });
    let scenario = json!({
        "cluster": { "config": { "transaction.state.log.replication.factor": 2 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }, { "name": "out", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "rate": "50/s", "count": 100 } }, "job": { "transactional": job } },
        "steps": [{ "wait": "14s" }, { "kill": "job" }],
    });
    for seed in 1..=6 {
        let report = run(scenario.clone(), seed);
        let refused = longest(&report, OutageKind::Refused).unwrap();
        let setting = refused.causes()[0].setting.clone();
        assert_eq!(
            setting,
            Some(account::Setting::new("transaction.timeout.ms", "2000")),
            "seed {seed}: {refused:#?}"
        );
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn brokers_that_halt_because_the_controllers_have_lost_their_disks_are_in_the_chain() {
    let controllers = json!(["controller-101", "controller-102", "controller-103"]);
    let report = run(
        json!({
            "cluster": { "brokers": 3, "controllers": 3, "version": "3.9" },
            "topics": [{ "name": "orders", "partitions": 3, "replication_factor": 3 }],
            "clients": { "shop": { "producer": { "keys": 20 } } },
            "steps": [
                { "wait": "20s" }, { "power_off": controllers },
                { "wipe": controllers[0] }, { "wipe": controllers[1] }, { "wipe": controllers[2] },
                { "wait": "30s" }, { "start": controllers }, { "wait": "30s" },
            ],
        }),
        1,
    );
    let outage = account::outage::grouped(&report.outages)[0][0];
    assert!(kinds(outage).ends_with(&["halted", "metadata_lost",]), "{outage:#?}");
}

/// Returns the sentences under the headline of the first partition at the end of a run with three replicas.
fn last_reasons(config: Value, steps: Value) -> String {
    let scenario = load(json!({
        "cluster": { "brokers": 3, "config": { "replica.lag.time.max.ms": 2000 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": config }],
        "steps": steps,
        "finally": { "violations": { "allow": ["lost-write"] } },
    }));
    let outcome = runner::run(&scenario, &Setup::of_seed(1).filmed()).unwrap();
    let story = Story::of(
        outcome.film.as_ref().unwrap(),
        &scenario,
        &outcome.report,
        &reports::json::document(&outcome.report),
    );

    let [_, _, detail] = story.told(Subject::Isr(0)).headline(story.run.end).texts(&story.run, story.run.end);
    detail
}

#[test]
fn the_reason_under_a_loss_is_its_election_and_not_a_later_change() {
    let reasons = last_reasons(
        json!({ "unclean.leader.election.enable": true }),
        json!([
            { "wait": "1s" }, { "cut": { "between": [["broker-1"], ["broker-2", "broker-3"]] } }, { "wait": "6s" },
            { "kill": "broker-1" }, { "wait": "12s" }, { "heal": "all" }, { "start": "broker-1" }, { "wait": "5s" },
        ]),
    );
    assert!(reasons.starts_with("An unclean election made broker-"), "{reasons}");
    assert!(!reasons.contains("caught up"), "{reasons}");
}

#[test]
fn the_reason_why_a_broker_is_out_is_not_the_return_of_another() {
    let reasons = last_reasons(
        json!({}),
        json!([
            { "wait": "1s" }, { "stop": "broker-3" }, { "stop": "broker-2" }, { "start": "broker-2" }, { "wait": "12s" },
        ]),
    );
    assert_eq!(reasons, "The controller fenced broker-3.");
}
