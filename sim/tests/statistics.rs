//! Client and group statistics are up to date whenever an expectation reads them, and a run in which nothing
//! happens does not pass.

use account::{RunReport, Verdict};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

fn run(document: &Value) -> RunReport {
    let scenario_json =
        scenario::parse("figures.json".as_ref(), document.to_string()).unwrap_or_else(|e| panic!("{e}"));
    let options = Setup::of_seed(1);
    runner::run(&scenario_json.variant(None).unwrap(), &options).unwrap().report
}

fn passes(document: &Value) {
    let report = run(document);
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
}

fn fails(document: &Value, message: &str) {
    let report = run(document);
    assert_eq!(report.verdict, Verdict::Expectation, "{}", reports::terminal::render(&report));
    let message_text = report.reason.unwrap_or_default();
    assert!(message_text.contains(message), "{message_text}");
}

fn scenario_json(topic: Value, clients: Value, steps: Value) -> Value {
    json!({
        "title": "Figures", "cluster": { "brokers": 2, "controllers": 1 },
        "topics": [topic], "clients": clients, "steps": steps,
    })
}

fn shop(rate: &str) -> Value {
    json!({ "shop": { "producer": { "topic": "orders", "rate": rate } } })
}

#[test]
fn a_rate_is_measured_as_soon_as_its_window_fits() {
    let topic = json!({ "name": "orders", "assignment": [[1, 2]], "config": { "min.insync.replicas": 2 } });
    let rate = |bounds: Value| json!({ "client": "shop", "acked_rate": bounds });
    passes(&scenario_json(
        topic,
        shop("50/s"),
        json!([
            { "wait": "3s" },
            { "expect": rate(json!({ "at_least": 45, "over": "2s" })) },
            { "expect": { "client": "shop", "latency": { "max": "500ms" } } },
            { "kill": "broker-2" },
            { "wait": "3s" },
            { "expect": rate(json!({ "at_most": 0, "over": "2s" })), "for": "10s" },
            // The messages since the kill still wait.
            { "expect": { "client": "shop", "latency": { "max": { "not": "12s" } } } },
        ]),
    ));
}

/// Builds a scenario in which an unclean election makes a broker leader that lacks acknowledged records.
fn lossy_scenario(expect: Value) -> Value {
    let topic = json!({
        "name": "orders", "assignment": [[1, 2]], "config": { "unclean.leader.election.enable": true },
    });
    let mut steps = json!([
        { "wait": "2s" },
        { "expect": { "client": "shop", "lost": 0, "duplicated": 0 } },
        { "kill": "broker-2" },
        { "expect": { "partition": "orders-0", "isr": [1] }, "within": "20s" },
        { "wait": "2s" },
        { "stop": "shop" },
        { "kill": "broker-1" },
        { "expect": { "violation": { "not": "lost-write" } } },
        { "wait": "12s" },
        { "start": "broker-2" },
    ]);
    steps.as_array_mut().unwrap().extend(expect.as_array().unwrap().clone());
    let mut scenario_json = scenario_json(topic, shop("50/s"), steps);
    scenario_json["finally"] = json!({ "violations": ["lost-write"] });
    scenario_json
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn lost_count_is_available_as_soon_as_records_are_lost() {
    let report = run(&lossy_scenario(json!([
        { "expect": { "violation": "lost-write" }, "within": "20s" },
        { "expect": { "partition": "orders-0", "leader": 2 } },
        { "expect": { "client": "shop", "lost": { "at_least": 50 } } },
    ])));
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    let unclean = report
        .timeline
        .iter()
        .find(|line| line.text.contains("leader none -> 2"))
        .expect("broker 2 becomes leader");
    let known = report.steps.iter().rev().nth(2).unwrap().at_seconds;
    assert!((known - unclean.at_seconds).abs() < 0.1, "known at {known}, lost at {}", unclean.at_seconds);
    fails(
        &lossy_scenario(json!([
            { "expect": { "partition": "orders-0", "leader": 2 }, "within": "20s" },
            { "expect": { "client": "shop", "lost": 0 } },
        ])),
        "expected shop: lost 0; found lost ",
    );
}

#[test]
fn markers_are_not_missed_and_a_recreated_topic_is_not_reprocessed() {
    let clients = json!({
        "shop": { "producer": { "topic": "orders", "rate": "50/s", "count": 50 } },
        "later": { "producer": { "topic": "orders", "rate": "50/s", "count": 50, "start": "later" } },
        "copier": { "transactional": {
            "from": "orders", "to": "bills", "group": "copier", "transaction_size": 10, "abort_every": 3,
            "config": { "transactional.id": "copier", "auto.offset.reset": "earliest" },
        } },
        "audit": { "consumer": {
            "topics": ["bills"], "group": "audit", "commit": "after",
            "config": { "isolation.level": "read_committed", "auto.offset.reset": "earliest" },
        } },
        "billing": { "consumer": {
            "topics": ["orders"], "group": "billing", "config": { "auto.offset.reset": "earliest" },
        } },
    });
    let topics = "kafka-topics --bootstrap-server broker-1:9092";
    let mut scenario_json = scenario_json(
        json!({ "name": "orders" }),
        clients,
        json!([
            { "expect": { "client": "audit", "received": 50 }, "within": "30s" },
            { "wait": "1s" },
            { "expect": { "group": "audit", "processed": 50, "missed": 0 } },
            { "stop": ["copier", "audit", "billing"] },
            { "command": format!("{topics} --delete --topic orders") },
            { "wait": "2s" },
            { "command": format!("{topics} --create --topic orders") },
            { "start": ["later", "billing"] },
            { "expect": { "client": "billing", "received": 100 }, "within": "30s" },
            { "expect": { "group": "billing", "processed": 100, "reprocessed": 0 } },
        ]),
    );
    scenario_json["topics"].as_array_mut().unwrap().push(json!({ "name": "bills" }));
    passes(&scenario_json);
}

#[test]
fn records_whose_processing_takes_time_are_counted_when_they_are_done() {
    let clients = json!({
        "shop": { "producer": { "topic": "orders", "rate": "100/s", "count": 50 } },
        "billing": { "consumer": { "partitions": ["orders-0"], "from": "beginning", "processing": "7ms", "start": "later" } },
    });
    let report = run(&scenario_json(
        json!({ "name": "orders" }),
        clients,
        json!([
            { "wait": "2s" },
            { "start": "billing" },
            { "expect": { "client": "billing", "processed": 1 }, "within": "10s" },
            { "expect": { "client": "billing", "processed": 21 }, "within": "10s" },
        ]),
    ));
    assert_eq!(report.verdict, Verdict::Pass, "{}", reports::terminal::render(&report));
    let at = |step: usize| report.steps[step].at_seconds;
    assert!((at(3) - at(2) - 0.140).abs() < 1e-6, "{} s for 20 records", at(3) - at(2));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn run_without_progress_does_not_pass() {
    let (topic, steps) = (json!({ "name": "orders" }), json!([{ "wait": "3s" }]));
    let no_clients = json!({ "shop": { "producer": { "topic": "payments" } } });
    fails(&scenario_json(topic.clone(), no_clients.clone(), steps.clone()), "topic payments does not exist");
    // A scenario that intends this must say so explicitly.
    let intentional = json!([{ "wait": "3s" }, { "expect": { "client": "shop", "acked": 0 } }]);
    passes(&scenario_json(topic.clone(), no_clients.clone(), intentional));
    // Expecting no failures or losses proves nothing if nothing was sent.
    let vacuous = json!([{ "wait": "3s" }, { "expect": { "client": "shop", "failed": 0, "lost": 0 } }]);
    fails(&scenario_json(topic.clone(), no_clients, vacuous), "shop made no progress");
    let never_started = json!({ "shop": { "producer": { "topic": "orders", "start": "later" } } });
    passes(&scenario_json(topic.clone(), never_started, steps));
    let aborts = json!({ "from": "orders", "to": "orders", "group": "billing", "abort_every": 1 });
    let aborts =
        json!({ "shop": { "producer": { "topic": "orders" } }, "billing": { "transactional": aborts } });
    passes(&scenario_json(topic.clone(), aborts, json!([{ "wait": "10s" }])));
    let unreachable_client = json!({
        "shop": { "producer": { "topic": "orders" } },
        "billing": { "consumer": { "partitions": ["orders-0"], "from": "beginning" } },
    });
    let cut = json!([{ "cut": { "between": [["billing"], ["brokers"]] } }, { "wait": "3s" }]);
    fails(&scenario_json(topic, unreachable_client, cut), "billing made no progress");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn wrong_name_or_address_of_a_client_is_reported() {
    let beside_shop = |client: Value| {
        let clients = json!({ "shop": { "producer": { "topic": "orders" } }, "other": client });
        scenario_json(json!({ "name": "orders" }), clients, json!([{ "wait": "6s" }]))
    };
    let (no_topic, no_partition) = ("topic payments does not exist", "topic orders has no partition 1");
    let misdirected = json!({ "bootstrap.servers": "broker-1:1" });
    for (client, message) in [
        (json!({ "consumer": { "topics": ["payments"], "group": "g" } }), no_topic),
        (json!({ "consumer": { "partitions": ["orders-1"] } }), no_partition),
        (json!({ "producer": { "topic": "orders", "partition": 1 } }), no_partition),
        (
            json!({ "producer": { "topic": "orders", "config": misdirected } }),
            "it received no metadata for orders",
        ),
        (json!({ "transactional": { "from": "orders", "to": "payments", "group": "g" } }), no_topic),
        (json!({ "transactional": { "from": "payments", "to": "orders", "group": "g" } }), no_topic),
    ] {
        fails(&beside_shop(client), message);
    }
    passes(&beside_shop(json!({ "consumer": { "topics": ["payments"], "group": "g", "start": "later" } })));
    passes(&beside_shop(json!({ "consumer": { "topics": ["payments", "orders"], "group": "g" } })));
}

#[test]
fn copier_fails_on_a_record_that_it_can_never_send() {
    let copier =
        json!({ "from": "orders", "to": "orders", "group": "g", "config": { "max.request.size": 50 } });
    let clients =
        json!({ "shop": { "producer": { "topic": "orders" } }, "copier": { "transactional": copier } });
    fails(
        &scenario_json(json!({ "name": "orders" }), clients, json!([{ "wait": "6s" }])),
        "max.request.size",
    );
}

#[test]
fn partition_that_kafka_also_leaves_leaderless_is_exempt_with_a_reason() {
    let set = "kafka-configs --bootstrap-server broker-1:9092 --alter --topic orders --add-config min.insync.replicas=1";
    let steps = json!([{ "wait": "1s" }, { "stop": "shop" }, { "stop": "broker-2" }, { "command": set }]);
    let mut file = scenario_json(json!({ "name": "orders", "assignment": [[2]] }), shop("10/s"), steps);
    file["finally"] = json!({ "restore": true });
    let report = run(&file);
    let page = reports::terminal::render(&report);
    assert_eq!(report.verdict, Verdict::Undecided, "its messages cannot be read\n{page}");
    let message = "orders-0 does not recover by itself: min.insync.replicas was set";
    assert!(report.timeline.iter().any(|line| line.text.starts_with(message)), "{page}");
}
