//! Causes that are proved by running the same seed without faults.

use std::sync::Arc;

use account::proof::{ExperimentReport, ProofStep, ProofStepKind, Seen};
use account::{Cause, OutageKind, Proof, RunReport, Unproved, Verdict};
use reports::terminal::Verbosity;
use scenario::{Scenario, Verb};
use search::{Effort, ExperimentRequest};
use serde_json::{Value, json};
use sim::runner::experiment::{Experiment, Timing};
use sim::runner::handle::Handle;
use sim::runner::{self, Outcome, Setup};

use crate::outages::load;

fn run(scenario: &Scenario) -> Outcome {
    runner::run(scenario, &Setup::of_seed(1)).unwrap()
}

fn investigated(changes: Value) -> RunReport {
    investigated_with(Effort::Budgeted, changes)
}

fn investigated_with(effort: Effort, changes: Value) -> RunReport {
    crate::outages::investigated(&load(changes), effort)
}

fn faults(proof: &Option<Proof>) -> Vec<&str> {
    proof.as_ref().expect("there is a proof").faults.iter().map(|fault| fault.text.as_str()).collect()
}

fn sentence(proof: &Option<Proof>) -> String {
    proof.as_ref().expect("there is a proof").sentence()
}

fn without(scenario: &Scenario, original: &Outcome, omitted: usize) -> RunReport {
    let experiment =
        Experiment { original: Arc::new(original.steps.clone()), omitted: vec![omitted], timing: None };
    runner::run(scenario, &Setup { experiment: Some(experiment), ..Setup::of_seed(1) }).unwrap().report
}

#[test]
fn omitting_a_step_without_an_effect_repeats_the_run() {
    let steps = json!([
        { "expect": { "partition": "orders-0", "leader": 1 } },
        { "wait": "1s" },
        { "command": "kafka-topics --bootstrap-server broker-1:9092 --list" },
        { "chaos": { "for": "10s", "every": "200ms..1s" } },
    ]);
    let topics = json!([{ "name": "orders", "assignment": [[1, 2, 3]] }]);
    let scenario = load(json!({ "cluster": { "brokers": 3 }, "topics": topics, "steps": steps }));
    let original = run(&scenario);
    assert!(original.steps.steps.len() > 4);
    assert_eq!(without(&scenario, &original, 0).digest, original.report.digest);
}

/// Otherwise, what an experiment has forgotten would be put down to the step that it omits.
#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_recorded_steps_repeat_any_run() {
    crate::draws::for_all(8, |draw| {
        let (scenario, options) = (draw.scenario().unwrap(), Setup::of_seed(draw.seed));
        let Outcome { report, steps, .. } = runner::run(&scenario, &options).unwrap();
        let timing = Some(Timing { from_step: draw.below(steps.steps.len().div_ceil(2).max(1)), salt: 0 });
        let experiment = Some(Experiment { original: Arc::new(steps), omitted: Vec::new(), timing });
        let repeated = runner::run(&scenario, &Setup { experiment, ..options }).unwrap().report;
        assert_eq!((repeated.digest, repeated.ledger), (report.digest, report.ledger));
    });
}

#[test]
fn a_recorded_step_keeps_its_place_among_events_of_the_same_time() {
    let producer = json!({ "producer": { "topic": "orders", "rate": "10/s", "config": { "linger.ms": 0 } } });
    // Both producers send at the same instants, and the kill comes between them.
    for (first, second) in [("shop", "twin"), ("twin", "shop")] {
        let scenario = load(json!({ "clients": { "shop": producer, "twin": producer }, "steps": [
            { "expect": { "partition": "orders-0", "isr_size": { "at_least": 1 } } },
            { "expect": { "client": first, "sent": { "at_least": 20 } }, "within": "5s" },
            { "kill": second },
        ] }));
        let original = run(&scenario);
        assert_eq!(without(&scenario, &original, 0).digest, original.report.digest);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_repair_of_a_harmless_fault_sets_no_outage_off() {
    let sides = json!({ "between": ["broker-1", "rest"] });
    for [fault, repair] in [
        [json!({ "pause": "broker-1" }), json!({ "resume": "broker-1" })],
        [json!({ "cut": sides }), json!({ "heal": sides })],
    ] {
        // The worker is too slow for its max.poll.interval.ms.
        let worker = json!({
            "topics": ["orders"], "group": "work", "start": "later", "processing": "100ms", "commit": "after", "restart": "1s",
            "config": { "auto.offset.reset": "earliest", "max.poll.interval.ms": 6000, "max.poll.records": 100 },
        });
        let report = investigated(json!({
            "cluster": { "brokers": 1, "config": { "offsets.topic.replication.factor": 1 } },
            "topics": [{ "name": "orders", "assignment": [[1]] }],
            "clients": { "shop": { "producer": { "topic": "orders", "rate": "200/s", "count": 200 } }, "worker": { "consumer": worker } },
            "steps": [fault, repair, { "wait": "2s" }, { "start": "worker" }, { "wait": "20s" }],
        }));

        let crash =
            report.outages.iter().find(|it| it.kind == OutageKind::Crashed).expect("the worker fails");
        assert_eq!(faults(&crash.proof), [""; 0]);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_fault_before_a_roll_is_not_blamed_for_it() {
    let report = investigated(json!({ "cluster": { "brokers": 3 }, "steps": [
        { "kill": "broker-3" }, { "wait": "1s" }, { "roll": "broker-1", "signal": "kill" },
    ] }));
    assert_eq!(faults(&report.outages[0].proof), ["kill broker-1"]);
}

#[test]
fn later_steps_keep_their_times_and_select_their_roles_anew() {
    let scenario = load(json!({ "steps": [
        { "kill": { "leader_of": "orders-0" }, "as": "old" },
        { "expect": { "partition": "orders-0", "leader": 2 }, "within": "60s" },
        { "start": "old" },
        { "pause": { "leader_of": "orders-0" }, "as": "new" },
        { "resume": "new" },
    ] }));
    let original = run(&scenario);
    assert!(matches!(original.steps.steps[0].step.verb, Verb::Kill(_)));

    let trial = without(&scenario, &original, 0);
    let paused = &trial.steps[3];
    let resumed = &trial.steps[4];
    assert_eq!(paused.at_seconds, original.report.steps[3].at_seconds);
    assert_eq!(original.report.steps[3].detail, "broker-2");
    assert_eq!([&paused.detail, &resumed.detail], ["broker-1"; 2]);
    assert_eq!((trial.verdict, trial.partitions[0].leader), (Verdict::Pass, Some(1)));
}

#[test]
fn two_faults_that_are_each_enough_are_both_named() {
    let report = investigated(json!({ "steps": [
        { "wait": "1s" }, { "pause": "broker-1" }, { "pause": "broker-2" }, { "wait": "5s" }, { "resume": "brokers" },
    ] }));
    assert_eq!(faults(&report.outages[0].proof), ["pause broker-1", "pause broker-2"]);
    assert!(
        sentence(&report.outages[0].proof).ends_with("pause broker-2. Each of them alone causes the outage.")
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_is_not_put_down_to_the_nearest_fault() {
    let clients =
        json!({ "shop": { "producer": { "config": { "acks": "1", "enable.idempotence": false } } } });
    let cluster = json!({ "brokers": 3, "config": { "unclean.leader.election.enable": true } });
    let report = investigated(json!({ "cluster": cluster, "clients": clients, "steps": [
        { "wait": "1s" }, { "kill": "broker-2" }, { "wait": "2s" }, { "kill": "broker-1" },
        { "power_off": "broker-3" }, { "start": "broker-2" }, { "wait": "30s" },
    ] }));
    let loss = report.violations.iter().find(|finding| finding.name == "lost-write").unwrap();
    assert_eq!(faults(&loss.proof), ["kill broker-2", "kill broker-1"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_unmet_expectation_gets_its_fault_or_none() {
    let kills = [json!({ "kill": "broker-2" }), json!({ "kill": "broker-3" }), json!({ "wait": "12s" })];
    for (isr_size, expected) in [(2, &["kill broker-2"][..]), (3, &[])] {
        let condition = json!({ "partition": "orders-0", "isr_size": isr_size });
        let steps = [&kills[..], &[json!({ "expect": condition })]].concat();
        let report = investigated(json!({ "cluster": { "brokers": 3 }, "steps": steps }));
        assert_eq!((report.verdict, &faults(&report.proof)[..]), (Verdict::Expectation, expected));

        // The first expectation holds only with the fault.
        let finally = json!({ "expect": [{ "partition": "orders-0", "isr": [1] }, condition] });
        let report = investigated(json!({ "cluster": { "brokers": 3 }, "steps": kills, "finally": finally }));
        assert_eq!((report.verdict, &faults(&report.proof)[..]), (Verdict::Expectation, expected));
    }
}

#[test]
fn a_misleading_onset_only_changes_the_order_of_experiments() {
    let steps = json!([{ "kill": "broker-3" }, { "wait": "2s" }, { "kill": "broker-1" }, { "wait": "12s" }]);
    let scenario = load(json!({ "cluster": { "brokers": 3 }, "steps": steps }));
    let mut outcome = run(&scenario);
    for phase in outcome.report.outages.iter_mut().flat_map(|outage| &mut outage.phases) {
        phase.causes.last_mut().unwrap().onsets = vec![0.0];
    }
    search::investigate(&scenario, &Setup::of_seed(1), &mut outcome, Effort::Budgeted).unwrap();
    let chain = account::outage::because(&outcome.report.outages.last().unwrap().causes_with_step());
    assert!(chain.ends_with(", because of step 2 at 2.0 s: kill broker-1"), "{chain}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_loss_of_other_messages_is_not_the_same_loss() {
    let leads = |id: i32| json!({ "expect": { "partition": "orders-0", "leader": id }, "within": "6m" });
    let document = json!({
        "cluster": { "brokers": 2, "config": { "unclean.leader.election.enable": true } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
        "clients": { "shop": { "producer": { "topic": "orders", "count": 0 } } },
        "steps": [
            { "send": ["a0"] }, { "wait": "1s" }, { "stop": 2 }, { "send": ["b0", "b1", "b2"] }, { "wait": "1s" },
            { "kill": 1 }, { "wait": "12s" }, { "start": 2 }, leads(2), { "send": ["c0", "c1"] }, { "wait": "5s" },
            { "kill": 2 }, { "wait": "12s" }, { "start": 1 }, leads(1), { "start": 2 }, { "wait": "15s" },
        ],
    });
    let file = scenario::parse("t.json".as_ref(), document.to_string());
    let scenario = file.and_then(|file| file.variant(None)).unwrap();
    let mut outcome = run(&scenario);
    search::investigate(&scenario, &Setup::of_seed(1), &mut outcome, Effort::Budgeted).unwrap();

    // The second kill brings b0 to b2 back, at the cost of c0 and c1.
    let loss = outcome.report.violations.iter().find(|finding| finding.name == "lost-write").unwrap();
    let text = sentence(&loss.proof);
    assert_eq!(loss.count, 2);
    assert!(text.starts_with("Proved with this seed: it does not happen without step 11 "), "{text}");
    assert!(text.contains("it happens to 3 other messages instead"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_pause_that_only_renumbers_the_messages_is_no_cause_of_a_duplicate() {
    let config = json!({ "enable.idempotence": false, "request.timeout.ms": 1000 });
    let report =
        investigated(json!({ "clients": { "shop": { "producer": { "config": config } } }, "steps": [
        { "wait": "1100ms" }, { "pause": "shop" }, { "wait": "4s" }, { "resume": "shop" }, { "wait": "2s" },
        { "intercept": { "api": "Produce", "do": "drop_response" } }, { "wait": "5s" },
    ] }));
    let duplicate = report.violations.iter().find(|finding| finding.name == "duplicate").unwrap();
    assert_eq!(times(&duplicate.proof), [7.0]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_stop_during_a_backoff_is_not_said_to_cause_or_prolong_it() {
    let config = json!({ "retry.backoff.ms": 10_000, "retry.backoff.max.ms": 10_000 });
    let report = investigated(json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "config": config } } },
        "steps": [{ "wait": "3s" }, { "stop": 1 }, { "wait": "30s" }],
    }));
    assert_eq!(faults(&report.outages[0].proof), [""; 0]);

    let text = reports::terminal::render_with_width(&report, 10_000);
    assert!(!text.contains("cause: step"), "{text}");
}

#[test]
fn an_interruption_keeps_the_verdict_and_blames_nothing() {
    let scenario = load(json!({ "steps": [{ "wait": "2s" }, { "kill": "broker-1" }, { "wait": "12s" }] }));
    let mut outcome = run(&scenario);
    let before = outcome.report.clone();
    let handle = Arc::new(Handle::default());
    handle.stop();
    let options = Setup::of_seed(1).stoppable(&handle);
    search::investigate(&scenario, &options, &mut outcome, Effort::Unlimited).unwrap();
    assert_eq!(outcome.report, RunReport { unproved: Some(Unproved::Interrupted), ..before.clone() });
    assert!(before.findings().iter().all(|finding| finding.cause.is_none()));
    assert_eq!(reports::json::document(&before)["outages"][0]["proof"]["certainty"], "likely");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_slight_delay_that_matters_in_every_timing_is_proved() {
    let report = investigated(json!({ "clients": { "shop": { "producer": { "rate": "500/s" } } }, "steps": [
        { "wait": "1s" }, { "link": { "from": "shop", "to": "broker-1", "latency": "40ms" } }, { "wait": "1s" },
        { "expect": { "client": "shop", "acked": { "at_least": 985 } } },
    ] }));
    assert_eq!(faults(&report.proof), ["link shop to broker-1: latency 40ms"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_remedy_changes_all_that_kafka_needs_for_it() {
    let remedy = |changes: Value| {
        let report = investigated(changes);
        report.violations[0].analysis.clone().unwrap().remedy.unwrap().settings
    };
    let config = json!({ "enable.idempotence": false, "max.in.flight.requests.per.connection": 9, "request.timeout.ms": 1000 });
    let steps = json!([{ "wait": "1s" }, { "intercept": { "api": "Produce", "do": "drop_response" } }, { "wait": "5s" }]);
    assert_eq!(
        remedy(json!({ "clients": { "shop": { "producer": { "config": config } } }, "steps": steps })),
        ["shop: enable.idempotence=true", "shop: max.in.flight.requests.per.connection=5"]
    );
    let steps = json!([{ "wait": "2s" }, { "kill": "broker-1" }, { "wipe": "broker-1" }, { "start": "broker-1" }, { "wait": "20s" }]);
    assert_eq!(
        remedy(
            json!({ "cluster": { "brokers": 3 }, "topics": [{ "name": "orders", "assignment": [[1]] }], "steps": steps })
        ),
        ["topic orders: 3 replicas", "topic orders: min.insync.replicas=2"]
    );
}

fn times(proof: &Option<Proof>) -> Vec<f64> {
    proof
        .as_ref()
        .unwrap()
        .faults
        .iter()
        .map(|fault| fault.step.as_ref().unwrap().at_seconds.round())
        .collect()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_finding_of_two_equal_faults_is_put_down_to_both_or_limited_to_the_first() {
    let lost_response =
        json!([{ "intercept": { "api": "Produce", "do": "drop_response" } }, { "wait": "20s" }]);
    let power_loss =
        json!([{ "power_off": "broker-1", "unsynced": "lost" }, { "start": "broker-1" }, { "wait": "20s" }]);
    for (steps, name) in [(lost_response, "duplicate"), (power_loss, "lost-write")] {
        let report = investigated(json!({
            "topics": [{ "name": "orders", "assignment": [[1]] }],
            "clients": { "shop": { "producer": { "config": { "enable.idempotence": false } } } },
            "steps": [{ "wait": "2s" }, { "repeat": { "times": 2, "steps": steps } }],
        }));
        let proof = &report.violations.iter().find(|finding| finding.name == name).unwrap().proof;
        let is_limited = sentence(proof).contains("later faults left out");
        assert_eq!(times(proof), if is_limited { &[2.0][..] } else { &[2.0, 22.0] }, "{name}");
    }
}

#[test]
fn refusals_that_are_close_in_time_each_get_their_own_fault() {
    let refusal = json!({ "intercept": { "api": "Produce", "do": { "error": "INVALID_RECORD" } } });
    let report = investigated(
        json!({ "steps": [{ "wait": "2s" }, refusal, { "wait": "3s" }, refusal, { "wait": "9s" }] }),
    );
    assert_eq!(report.outages.iter().map(|it| times(&it.proof)).collect::<Vec<_>>(), [[2.0], [5.0]]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_expectation_that_needs_one_fault_is_spoilt_by_another() {
    let report = investigated(json!({
        "cluster": { "brokers": 3 }, "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "steps": [{ "wait": "2s" }, { "kill": "broker-2" }, { "wait": "12s" }, { "kill": "broker-1" },
            { "expect": { "partition": "orders-0", "leader": 2 }, "within": "20s" }],
    }));
    assert_eq!(faults(&report.proof), ["kill broker-2"]);
}

#[test]
fn a_new_setting_is_blamed_before_the_stop_that_it_needs() {
    let report = investigated(json!({ "topics": [{ "name": "orders", "assignment": [[1]] }], "steps": [
        { "wait": "2s" }, { "roll": "broker-1", "config": { "message.max.bytes": 50 } }, { "wait": "5s" },
    ] }));
    let refusal = report.outages.iter().find(|outage| outage.unsuccessful() > 0).unwrap();
    let text = sentence(&refusal.proof);
    assert!(text.contains("without the changes of step 1 at "), "{text}");
    assert!(text.contains("start broker-1 (message.max.bytes=50)"), "{text}");
    assert_eq!(faults(&refusal.proof), ["stop broker-1", "start broker-1"]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_new_setting_is_blamed_before_the_later_stop_of_its_roll() {
    let report = investigated(json!({ "steps": [
        { "wait": "2s" }, { "roll": "brokers", "config": { "message.max.bytes": 50 } },
        { "expect": { "client": "shop", "failed": 0 } },
    ] }));
    let text = sentence(&report.proof);
    let (lead, _) = text.split_once("also needs").expect(&text);
    assert!(lead.contains("the changes of step 1") && lead.contains("(message.max.bytes=50)"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_reset_that_only_moves_is_neither_gone_nor_remedied() {
    let scenario = |last: &[Value]| {
        let steps = [&[json!({ "wait": "10s" }), json!({ "kill": "c.1" }), json!({ "wait": "10s" })], last];
        json!({
            "cluster": { "brokers": 3 },
            "topics": [{ "name": "orders", "partitions": 4, "replication_factor": 3 }],
            "clients": { "c": { "consumer": { "topics": ["orders"], "group": "g", "instances": 2 } } },
            "steps": steps.concat(),
        })
    };
    let reset =
        |report: RunReport| report.outages.into_iter().find(|it| it.kind == OutageKind::Reset).unwrap();
    let steps = [json!({ "stop": { "coordinator_of": "g" } }), json!({ "wait": "50s" })];

    let with_stop = reset(investigated_with(Effort::Unlimited, scenario(&steps)));
    let without_stop = reset(run(&load(scenario(&steps[1..]))).report);
    assert!(with_stop.from_seconds > without_stop.to_seconds + 10.0);
    assert_eq!(faults(&with_stop.proof), ["kill c.1"]);
    assert!(with_stop.tried.iter().all(|change| !change.text.contains("step 3")));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_remedy_inside_a_repeat_is_said_to_change_every_round() {
    let steps = json!([{ "kill": { "leader_of": "orders-0" }, "as": "x" }, { "wait": "12s" }, { "start": "x" }, { "wait": "3s" }]);
    let steps = json!([{ "wait": "1s" }, { "repeat": { "times": 2, "steps": steps } }]);
    let report = investigated(json!({ "steps": steps }));

    let text = &report.outages.iter().find_map(|outage| outage.tried.last()).unwrap().text;
    assert!(text.starts_with("with stop instead of kill in step 1.0 in every round, "), "{text}");
}

#[test]
fn a_replica_that_stays_out_of_sync_is_said_to_have_no_experiment() {
    let report = investigated(json!({ "steps": [
        { "stop": "broker-2" }, { "cut": { "between": [["broker-2"], ["broker-1"]] } }, { "start": "broker-2" },
        { "wait": "25s" },
    ] }));
    assert_eq!(reports::json::document(&report)["unproved"]["reason"], "out_of_sync");
    assert!(reports::terminal::render(&report).contains("No proof was attempted for this replica."));
}

#[test]
fn an_expectation_that_came_too_early_gets_advice_in_place_of_a_cause() {
    let report = investigated(json!({ "steps": [
        { "wait": "1s" }, { "kill": "broker-1" }, { "expect": { "partition": "orders-0", "leader": 2 } },
    ] }));
    let finding = &report.findings()[0];

    assert!(finding.help.as_ref().is_some_and(|help| help.contains("would have held")), "{finding:?}");
    assert_eq!(finding.cause, None);
    assert!(
        reports::terminal::render_at(Verbosity::Verbose, &report, None, 1000).contains("the expectation: ")
    );
}

#[test]
fn an_experiment_gives_no_advice_on_within() {
    let scenario = load(json!({ "steps": [
        { "kill": "broker-2" }, { "expect": { "partition": "orders-0", "isr_size": 3 } },
    ] }));
    let trial = without(&scenario, &run(&scenario), 0);
    assert_eq!((trial.verdict, trial.unsettled.advice), (Verdict::Expectation, None));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn one_of_three_voters_is_not_called_enough() {
    let report = investigated(json!({ "cluster": { "controllers": 3 }, "steps": [
        { "kill": "controller-101" }, { "kill": "controller-102" }, { "kill": "controller-103" }, { "wait": "5s" },
        { "expect": { "quorum": true, "leader": { "not": "none" } } },
    ] }));
    let text = sentence(&report.proof);
    assert_eq!(faults(&report.proof).len(), 2, "{text}");
    assert!(text.contains("the expectation holds if all of these are left out: step "), "{text}");

    let (_, other_pair) = text.split_once("Leaving out all of these works too: ").expect(&text);
    assert!(other_pair.contains("kill controller-101") && !text.contains("alone"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_proof_leads_with_the_removal_of_a_throttle_and_names_the_move_as_its_condition() {
    let tool = |name: &str, rest: &str| format!("{name} --bootstrap-server broker-1:9092 {rest}");
    let plan =
        json!({ "version": 1, "partitions": [{ "topic": "archive", "partition": 0, "replicas": [3, 4] }] });
    let throttles = "leader.replication.throttled.replicas,follower.replication.throttled.replicas";
    let scenario = load(json!({
        "cluster": { "brokers": 4, "host": { "bandwidth": "1MiB/s" } },
        "topics": [{ "name": "archive", "assignment": [[1, 2]] }, { "name": "orders", "assignment": [[1, 2, 3]] }],
        "clients": {
            "filler": { "producer": { "topic": "archive", "rate": "8/s", "size": "50KiB", "count": 200 } },
            "shop": { "producer": { "rate": "20/s", "size": "10KiB", "start": "later" } },
        },
        "steps": [
            { "wait": "28s" }, { "start": "shop" },
            { "command": tool("kafka-reassign-partitions", "--reassignment-json-file m --execute --throttle 100000"),
                "files": { "m": plan.to_string() } },
            { "wait": "10s" },
            { "command": tool("kafka-configs", &format!("--alter --topic archive --delete-config {throttles}")) },
            { "wait": "25s" },
        ],
    }));
    let mut outcome = run(&scenario);
    search::investigate(&scenario, &Setup::of_seed(1), &mut outcome, Effort::Budgeted).unwrap();

    let worst = account::outage::grouped(&outcome.report.outages)[0][0];
    let text = sentence(&worst.proof);
    let (lead, condition) = text.split_once("also needs").expect(&text);
    assert!(lead.contains("without step 4 at") && condition.starts_with(" step 2 at"), "{text}");
    assert_eq!(worst.causes_with_step().pop().unwrap().step.as_ref().unwrap().index, 4);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn wipes_that_replace_each_other_are_named_beside_the_power_loss() {
    let all = ["controller-101", "controller-102", "controller-103"];
    let report = investigated(json!({ "cluster": { "controllers": 3 }, "steps": [
        { "wait": "2s" }, { "power_off": all }, { "wipe": all[0] }, { "wipe": all[1] }, { "wipe": all[2] },
        { "wait": "2s" }, { "start": all }, { "wait": "20s" },
    ] }));
    let worst = account::outage::grouped(&report.outages)[0][0];
    let text = sentence(&worst.proof);
    let (wipes, earlier) = text.split_once("also needs").expect(&text);
    assert!(!wipes.contains("start ") && earlier.contains("It begins only with step 6 at"), "{text}");
    assert!(wipes.contains("wipe controller-") && earlier.contains("power off"), "{text}");
    assert!(worst.causes_with_step().pop().unwrap().text.starts_with("wipe "));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_name_that_a_restarted_follower_cannot_resolve_is_named_beside_the_restart() {
    let report = investigated(json!({ "steps": [
        { "wait": "1s" }, { "names": { "fault": "unknown", "of": ["broker-1"], "at": ["broker-2"] } },
        { "stop": "broker-2" }, { "start": "broker-2" },
        { "expect": { "topic": "orders", "isr_size": 2 }, "within": "15s" },
    ] }));
    let text = sentence(&report.proof);
    assert!(text.contains("holds without step 2 at") && text.contains("also needs step 1 at"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn kills_that_each_restart_a_recovery_are_all_named() {
    let report = investigated(json!({
        "cluster": { "host": { "recovery": "1KiB/s" } },
        "steps": [{ "wait": "20s" }, { "kill": "broker-2" },
            { "repeat": { "times": 2, "steps": [{ "start": "broker-2" }, { "wait": "2s" }, { "kill": "broker-2" }] } },
            { "start": "broker-2" }, { "wait": "10s" }, { "expect": { "topic": "orders", "isr_size": 2 } }],
    }));
    assert_eq!(times(&report.proof), [20.0, 22.0, 24.0]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_that_a_later_kill_of_the_leader_repeats_is_not_put_down_to_the_first_alone() {
    let leader = json!({ "leader_of": "orders-0" });
    let follower = json!({ "follower_of": "orders-0" });
    let episode = |seconds: &str| {
        [
            json!({ "cut": { "between": [[leader], [follower]] } }),
            json!({ "wait": seconds }),
            json!({ "kill": leader }),
            json!({ "heal": "all" }),
            json!({ "wait": "11s" }),
            json!({ "start": "brokers" }),
            json!({ "wait": "4s" }),
        ]
    };
    let steps = [&[json!({ "wait": "1s" })][..], &episode("1s"), &episode("4s")].concat();
    let config = json!({ "acks": "1", "enable.idempotence": false });
    let report =
        investigated(json!({ "clients": { "shop": { "producer": { "config": config } } }, "steps": steps }));

    let loss = report.violations.iter().find(|finding| finding.name == "lost-write").unwrap();
    let text = sentence(&loss.proof);
    assert_eq!(loss.count, 25, "five messages a second, for 1 s and 4 s");
    assert!(text.contains("later faults left out") && text.contains("still happens 20 times"), "{text}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_expected_loss_that_does_not_occur_is_not_said_to_happen() {
    let steps =
        json!([{ "kill": "broker-2" }, { "wait": "1s" }, { "expect": { "client": "shop", "lost": 1 } }]);
    let report = investigated(json!({ "steps": steps }));
    assert_eq!(sentence(&report.proof), "With this seed, the expectation is also unmet without any fault.");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_start_that_sets_off_an_outage_is_named() {
    let report = investigated_with(
        Effort::Unlimited,
        json!({
            "cluster": { "host": { "bandwidth": "200KiB/s" } },
            "clients": { "bulk": { "producer": { "topic": "orders", "rate": "10/s", "size": "50KiB", "count": 50, "start": "later" } } },
            "steps": [{ "wait": "2s" }, { "start": "bulk" }, { "wait": "30s" }],
        }),
    );
    let outage = report.outages.iter().find(|outage| outage.client == "shop").unwrap();
    assert_eq!(faults(&outage.proof), ["start bulk"]);
}

#[test]
fn a_report_says_why_it_has_no_experiment() {
    let chaos = json!({ "chaos": { "for": "15s", "every": "1s..2s", "faults": { "kill": 1 } } });
    let report = investigated(json!({ "steps": [chaos] }));
    assert!(!report.outages.is_empty());
    assert_eq!(reports::json::document(&report)["unproved"]["reason"], "chaos");
    assert!(reports::terminal::render(&report).contains("No proof was attempted, because chaos"));
}

#[test]
fn a_command_is_a_suspect_by_its_requests_and_not_by_its_spelling() {
    let topics =
        |rest: &str| json!({ "command": format!("kafka-topics --bootstrap-server broker-1:9092 {rest}") });
    let cluster = json!({ "config": { "auto.create.topics.enable": false } });
    let report = investigated(json!({ "cluster": cluster, "steps": [
        topics("-create --topic other"), topics("-describe"), { "wait": "1s" }, topics("-delete --topic orders"),
        { "wait": "5s" }, { "expect": { "partition": "orders-0", "isr_size": 2 } },
    ] }));

    let proof = report.proof.as_ref().unwrap();
    assert_eq!(Vec::from_iter(proof.steps.values().map(|step| &step.name)), ["3"]);
    assert_eq!(proof.faults.len(), 1);
    assert_eq!(report.outages[0].causes_with_step().pop().unwrap().step.unwrap().index, 3);
}

/// Returns a scenario in which a failover of 9 s breaks a bound on the producer's outages.
fn bounded_failover(bound: &str, fault: Value) -> Value {
    json!({
        "cluster": { "brokers": 3 },
        "invariants": [{ "always": { "client": "shop", "longest_outage": bound } }],
        "steps": [{ "wait": "2s" }, fault, { "wait": "12s" }],
    })
}

#[test]
fn a_broken_bound_has_the_proof_of_its_outage_and_a_fix_with_which_it_holds() {
    let report = investigated(bounded_failover("3s", json!({ "kill": "broker-1" })));
    let violation = &report.violations[0];
    let outage = &report.outages[0];
    assert_eq!(faults(&outage.proof), ["kill broker-1"]);
    assert_eq!(violation.proof, outage.proof);

    // The shorter session halves the outage, which is not enough.
    let [shorter, .., fix] = &outage.tried[..] else { panic!("{:?}", outage.tried) };
    assert!(
        shorter.text.contains("broker.session.timeout.ms") && shorter.helps == Some(false),
        "{shorter:?}"
    );
    assert!(fix.text.contains("stop instead of kill") && fix.helps == Some(true), "{fix:?}");
    assert_eq!(violation.analysis.as_ref().unwrap().remedy.as_ref(), Some(fix));
}

#[test]
fn messages_that_retention_removes_unread_have_a_longer_retention_as_their_fix() {
    let reader = json!({
        "topics": ["orders"], "group": "billing", "commit": "after", "poison": { "shop-20": "90s" },
        "config": { "auto.offset.reset": "earliest" },
    });
    let config = json!({ "retention.ms": 20_000, "segment.ms": 10_000 });
    let report = investigated(json!({
        "cluster": { "config": { "log.retention.check.interval.ms": 5000 } },
        "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": config }],
        "clients": { "shop": { "producer": { "rate": "2/s" } }, "reader": { "consumer": reader } },
        "steps": [{ "wait": "150s" }],
    }));
    let fix = report.findings().remove(0).fix.expect("a rerun shows a fix");
    assert!(fix.text.contains("retention.ms"), "{fix:?}");
}

#[test]
fn an_outage_of_chaos_is_proved_if_it_breaks_a_bound() {
    let chaos = json!({ "chaos": { "for": "40s", "every": "1s..2s", "faults": { "kill": 1 } } });
    let report = investigated(bounded_failover("1500ms", chaos));
    assert!(
        report.findings()[0].cause.as_ref().is_some_and(|it| it.contains("kill")),
        "{:?}",
        report.findings()
    );
}

#[test]
fn outages_that_the_default_report_only_counts_do_not_change_its_finding() {
    let changes = json!({ "cluster": { "brokers": 3 }, "steps": [
        { "wait": "1s" }, { "kill": "broker-1" }, { "wait": "12s" },
        { "pause": "broker-2" }, { "wait": "3s" }, { "resume": "broker-2" }, { "wait": "2s" },
    ] });
    let brief = investigated_with(Effort::Brief, changes.clone()).findings();
    let full = investigated_with(Effort::Budgeted, changes).findings();

    assert!(brief[0].cause.is_some() && brief[0].fix.is_some());
    assert_eq!(brief[0], full[0]);
    assert!(brief[1].cause.is_none() && full[1].cause.is_some());
}

#[test]
fn steps_are_named_with_their_rounds_and_parts() {
    let restart = json!([{ "kill": "broker-2" }, { "start": "broker-2" }]);
    let steps =
        json!([{ "repeat": { "times": 2, "steps": restart } }, { "wait": "1s" }, { "roll": "brokers" }]);
    let log = run(&load(json!({ "steps": steps }))).steps;
    let omitted = |word: &str| {
        let request = ExperimentRequest { without: vec![word.to_owned()], other_latencies: None };
        request.experiment(log.clone()).map(|experiment| experiment.omitted).ok()
    };
    for (word, indexes) in
        [("0", &[0, 1, 2, 3][..]), ("0.0", &[0, 2]), ("0.1#2", &[3]), ("2/3", &[6]), ("0.0#2..2", &[2, 4, 6])]
    {
        assert_eq!(omitted(word).as_deref(), Some(indexes), "{word}");
    }
    for word in ["1", "3", "", "0.", "2..0", "2/9", "kill"] {
        assert_eq!(omitted(word), None, "{word}");
    }
}

#[test]
fn a_sentence_claims_no_more_than_its_experiments() {
    let told = |experiments: &[ExperimentReport]| {
        let step = |index: usize| {
            let cause = Cause { text: ["a", "b", "c"][index].to_owned(), ..Cause::default() };
            (index, ProofStep { name: index.to_string(), cause, kind: ProofStepKind::Fault })
        };
        let proof = Proof {
            steps: (0..3).map(step).collect(),
            experiments: experiments.to_vec(),
            ..Proof::default()
        };
        proof
            .concluded()
            .map(|proof| proof.sentence().replace("Proved with this seed: it does not happen ", ""))
    };
    let gone = |without: &[usize]| experiment(without, Seen::Gone);
    let stays = |without: &[usize]| experiment(without, Seen::Outage(9.0));

    assert_eq!(told(&[stays(&[0]), gone(&[0, 1, 2])]), None);
    assert_eq!(
        told(&[gone(&[1])]).unwrap(),
        "without b. Reruns did not rule out 2 other faults, which may be necessary too."
    );
    assert_eq!(told(&[gone(&[0]), gone(&[2]), stays(&[1])]).unwrap(), "without c. It also needs a");

    let mut pair = vec![gone(&[0, 1]), stays(&[0]), stays(&[1]), stays(&[2]), stays(&[0, 2])];
    assert_eq!(told(&pair).unwrap(), "if all of these are left out: a; b");
    pair.push(stays(&[1, 2]));
    assert_eq!(
        told(&pair).unwrap(),
        "if all of these are left out: a; b. Each of them alone causes the outage."
    );

    let race = ExperimentReport { other_latencies: Some((2, 1)), ..stays(&[2]) };
    assert_eq!(
        told(&[gone(&[2]), race, gone(&[0]), stays(&[1])]).unwrap(),
        "without a. Not a cause, and needed only for the exact timing of this run: c"
    );
}

fn experiment(without: &[usize], seen: Seen) -> ExperimentReport {
    let without = without.iter().copied().collect();
    ExperimentReport {
        without,
        omits_later_faults: false,
        other_latencies: None,
        seen,
        arguments: String::new(),
    }
}
