//! The tree of plans: where plans go, which ones there are, and that a clone is the run of the saved file.

use std::sync::Arc;

use scenario::Scenario;
use search::plans::{FaultKind, MomentKind, PlanResult, PlanSearch, Question, SearchError, SearchOptions};
use serde_json::{Value, json};
use sim::runner::{self, RunOptions};

const SEED: u64 = 1;

/// The timers are short, so that a run settles after eight seconds.
fn orders() -> Value {
    json!({
        "cluster": { "brokers": 3, "config": {
            "broker.session.timeout.ms": 1500, "broker.heartbeat.interval.ms": 500, "replica.lag.time.max.ms": 2000,
            "controller.socket.timeout.ms": 4000,
        } },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]], "config": { "min.insync.replicas": 2 } }],
        "clients": { "shop": { "producer": { "topic": "orders", "rate": "4/s", "config": { "request.timeout.ms": 4000 } } } },
        "steps": [{ "wait": "1s" }],
    })
}

fn load(text: String) -> Scenario {
    scenario::parse("orders.json".as_ref(), text).unwrap().variant(None).unwrap()
}

fn only(faults: &[FaultKind], repairs: MomentKind) -> SearchOptions {
    SearchOptions {
        faults: faults.to_vec(),
        moments: vec![MomentKind::Isr],
        repairs: vec![repairs],
        ..SearchOptions::default()
    }
}

fn try_search(document: &Value, options: &SearchOptions) -> Result<Arc<PlanSearch>, SearchError> {
    PlanSearch::new(&load(document.to_string()), 0, SEED, options)
}

fn kills(document: &Value) -> Arc<PlanSearch> {
    try_search(document, &only(&[FaultKind::Kill], MomentKind::AtOnce)).unwrap()
}

fn results(search: &PlanSearch, faults: u32, shard: (u64, u64)) -> impl Iterator<Item = PlanResult> {
    let level = search.level(faults, shard);
    (0..).map_while(move |position| level.run(position).unwrap()).flat_map(|batch| batch.results)
}

fn file_without_faults(document: &Value) -> Value {
    let search = kills(document);
    let plan = results(&search, 0, (1, 1)).next().unwrap().plan;
    serde_json::from_str(&search.counter_example(&plan, &[])).unwrap()
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn plans_replace_the_chaos_or_else_all_steps_from_the_first_fault() {
    let wait = |time: &str| json!({ "wait": time });
    for (middle, expected) in [
        (json!({ "chaos": { "for": "1s" } }), vec!["1s", "32s", "3s"]),
        (json!({ "kill": "broker-1" }), vec!["1s", "32s"]),
        (wait("2s"), vec!["1s", "2s", "3s", "32s"]),
    ] {
        let mut document = orders();
        document["steps"] = json!([wait("1s"), middle, wait("3s")]);
        assert_eq!(file_without_faults(&document)["steps"], Value::from_iter(expected.into_iter().map(wait)));
    }
}

#[test]
fn only_expectations_against_damage_outlive_their_steps() {
    let mut document = orders();
    document["steps"] = json!([{ "wait": "1s" }, { "kill": "broker-1" }]);
    document["finally"] = json!({
        "expect": [{ "client": "shop", "acked": 4, "lost": 0 }, { "partition": "orders-0", "leader": 2 }],
        "violations": { "has": ["lost-write"], "lacks": ["duplicate"] },
    });
    let expected = json!({ "expect": [{ "client": "shop", "lost": 0 }], "violations": { "lacks": ["duplicate"], "allow": ["lost-write"] }, "restore": true });
    assert_eq!(file_without_faults(&document)["finally"], expected);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn followers_are_one_target_until_something_tells_them_apart() {
    let targets = |change: &dyn Fn(&mut Value)| {
        let mut document = orders();
        change(&mut document);
        kills(&document).count_batches(1, &|| false).unwrap().unwrap()
    };
    // The leader, a follower and the controller.
    assert_eq!(targets(&|_| {}), 3);
    assert_eq!(targets(&|it| it["cluster"]["controllers"] = 3.into()), 4);
    assert_eq!(
        targets(&|it| it["invariants"] = json!([{ "never": { "node": "broker-3", "state": "down" } }])),
        4
    );

    let racks = json!({ "1": { "rack": "a" }, "2": { "rack": "b" }, "3": { "rack": "a" } });
    assert_eq!(targets(&|it| it["cluster"]["brokers"] = racks.clone()), 4);

    // Each broker leads one partition and follows the other, but their producers differ.
    let two_writers = |it: &mut Value| {
        it["topics"][0]["assignment"] = json!([[1, 2, 3], [2, 1, 3]]);
        it["clients"]["hasty"] = it["clients"]["shop"].clone();
        it["clients"]["shop"]["producer"]["partition"] = 0.into();
        it["clients"]["hasty"]["producer"]["partition"] = 1.into();
    };
    assert_eq!(targets(&two_writers), 4);
}

#[test]
fn plans_have_the_values_that_the_swarm_has_drawn() {
    let mut document = orders();
    document["topics"] = json!([{ "name": "orders" }]);
    document["swarm"] = json!({ "/topics/0/config/flush.messages": [1] });

    let file = file_without_faults(&document);
    assert_eq!(file["topics"][0]["config"], json!({ "flush.messages": 1 }));
    assert_eq!(file.get("swarm"), None);
}

#[test]
fn traffic_must_outlast_the_faults() {
    let mut document = orders();
    document["clients"]["shop"]["producer"]["count"] = 3.into();
    assert!(matches!(try_search(&document, &SearchOptions::default()), Err(SearchError::NoTraffic { .. })));
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn fault_outlasts_the_grace_of_an_invariant() {
    let mut document = orders();
    document["invariants"] =
        json!([{ "name": "full", "always": { "topic": "orders", "isr_size": 3 }, "grace": "12s" }]);
    let search = try_search(&document, &only(&[FaultKind::Kill], MomentKind::Settled)).unwrap();
    assert_eq!(results(&search, 1, (1, 1)).next().unwrap().broken, [Question::Invariant("full".to_owned())]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn last_replica_of_an_isr_loses_messages_with_its_power() {
    let mut document = orders();
    document["topics"][0]["config"]["min.insync.replicas"] = 1.into();
    let search =
        try_search(&document, &only(&[FaultKind::Cut, FaultKind::PowerOff], MomentKind::AtOnce)).unwrap();
    let first_loss = |faults| results(&search, faults, (1, 1)).find(|it| it.broken.contains(&Question::Loss));

    assert!(first_loss(1).is_none());
    assert_eq!(
        first_loss(2).unwrap().plan.description,
        "cut broker-1 off from the other brokers; once the ISR of orders-0 has shrunk to 1, power it off; at once, heal \
         the network and start broker-1"
    );
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn cloned_plan_is_the_run_of_its_file() {
    let mut document = orders();
    document["cluster"]["controllers"] = 3.into();
    document["topics"] = json!([{ "name": "orders", "replication_factor": 3 }]);
    let options = SearchOptions { faults: FaultKind::ALL.to_vec(), ..SearchOptions::default() };
    let search = try_search(&document, &options).unwrap();

    let sample: Vec<PlanResult> = results(&search, 1, (1, 3)).chain(results(&search, 2, (1, 151))).collect();
    assert!(sample.len() > 100, "{}", sample.len());
    for result in sample {
        let alone = load(search.counter_example(&result.plan, &[]));
        let report = runner::run(&alone, &RunOptions::of_seed(SEED)).unwrap().report;
        assert_eq!(report.digest, result.summary.digest, "{}", result.plan.description);
        assert_eq!(report.verdict, result.summary.verdict, "{}", result.plan.description);
        assert_eq!(Some(report.counts()), result.summary.counts, "{}", result.plan.description);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn no_wait_is_in_vain_after_a_controller_was_cut_off() {
    let mut document = orders();
    document["cluster"]["config"]["initial.broker.registration.timeout.ms"] = 6000.into();
    let faults = only(&[FaultKind::Kill, FaultKind::Cut], MomentKind::Settled);
    let search =
        try_search(&document, &SearchOptions { moments: vec![MomentKind::Election], ..faults }).unwrap();

    // All brokers are fenced in one instant, and broker-1 halts because it cannot register.
    let description = "cut controller-101 off from everybody; once orders-0 has no leader, kill broker-1; after 8s, \
                       start broker-1; after 8s, heal the network";
    let result = results(&search, 2, (1, 1)).find(|it| it.plan.description == description).unwrap();
    let alone = load(search.counter_example(&result.plan, &[]));
    let report = runner::run(&alone, &RunOptions::of_seed(SEED)).unwrap().report;

    assert!(result.plan.steps.contains(&json!({ "start": "brokers" })));
    assert!(report.steps.iter().all(|step| !step.gave_up), "{:?}", report.steps);
}
