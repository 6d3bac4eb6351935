//! The tree of plans: where plans go, which ones there are, and that a clone is the run of the saved file.

use scenario::Scenario;
use scenario::fault::{FaultKind, Use};
use search::plans::{
    Entrance, Harm, MomentKind, PlanResult, PlanSearch, Question, Scale, SearchError, SearchOptions, Subject,
};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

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
        ..SearchOptions::of(Entrance::Sweep)
    }
}

fn try_search(document: &Value, options: &SearchOptions) -> Result<PlanSearch, SearchError> {
    PlanSearch::new(&load(document.to_string()), &Default::default(), 0, SEED, options)
}

fn kills(document: &Value) -> PlanSearch {
    try_search(document, &only(&[FaultKind::Kill], MomentKind::AtOnce)).unwrap()
}

fn results(search: &PlanSearch, faults: u32, shard: (u64, u64)) -> impl Iterator<Item = PlanResult> {
    let level = search.level(faults, shard, &|| false).unwrap();
    (0..level.batches()).flat_map(move |position| level.run(position, &|| false).unwrap().results)
}

fn file_without_faults(document: &Value) -> Value {
    kills(document).run_single(None).unwrap().unwrap().document()
}

fn harms(search: &PlanSearch, faults: u32) -> Vec<(Subject, Harm)> {
    let impacts = results(search, faults, (1, 1)).flat_map(|result| result.impacts);
    let mut all = Vec::from_iter(
        impacts.flat_map(|(subject, it)| it.damages.into_iter().map(move |it| (subject.clone(), it.harm))),
    );
    all.sort();
    all.dedup();
    all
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
        kills(&document).level(1, (1, 1), &|| false).unwrap().batches()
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
    assert!(matches!(
        try_search(&document, &SearchOptions::of(Entrance::Sweep)),
        Err(SearchError::NoTraffic { .. })
    ));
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
    let options = SearchOptions {
        faults: Entrance::Sweep.faults(Use::OnRequest),
        ..SearchOptions::of(Entrance::Sweep)
    };
    let search = try_search(&document, &options).unwrap();

    let sample: Vec<PlanResult> = results(&search, 1, (1, 3)).chain(results(&search, 2, (1, 61))).collect();
    assert!(sample.len() > 100, "{}", sample.len());
    for result in sample {
        let alone = load(search.document_of(&result.plan).unwrap().to_string());
        let report = runner::run(&alone, &Setup::of_seed(SEED)).unwrap().report;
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
    let options = SearchOptions { moments: vec![MomentKind::Election], shortcuts: false, ..faults };
    let search = try_search(&document, &options).unwrap();

    // All brokers are fenced in one instant, and broker-1 halts because it cannot register.
    let description = "cut controller-101 off from everybody; once orders-0 has no leader, kill broker-1; after 8s, \
                       start broker-1; after 8s, heal the network";
    let result = results(&search, 2, (1, 1)).find(|it| it.plan.description == description).unwrap();
    let alone = load(search.document_of(&result.plan).unwrap().to_string());
    let report = runner::run(&alone, &Setup::of_seed(SEED)).unwrap().report;

    assert!(result.plan.steps.contains(&json!({ "start": "brokers" })));
    assert!(report.steps.iter().all(|step| !step.gave_up), "{:?}", report.steps);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn kill_finds_the_unreplicated_write_with_any_seed_and_rate() {
    let options = SearchOptions { faults: vec![FaultKind::Kill], ..SearchOptions::of(Entrance::Sweep) };
    for (seed, rate) in (1..).zip(["200/s", "4/s", "1/s", "20/m", "5/m"]) {
        let mut document = orders();
        document["clients"]["shop"]["producer"]["rate"] = rate.into();
        document["clients"]["shop"]["producer"]["config"]["acks"] = 1.into();
        let search =
            PlanSearch::new(&load(document.to_string()), &Default::default(), 0, seed, &options).unwrap();
        assert!(harms(&search, 1).contains(&(Subject::Topic("orders".to_owned()), Harm::Loss)), "{rate}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn leader_dies_while_a_follower_in_its_isr_lags() {
    let mut document = orders();
    document["cluster"]["config"]["replica.lag.time.max.ms"] = 6000.into();
    let options = SearchOptions {
        moments: vec![MomentKind::Lagging],
        ..only(&[FaultKind::Kill, FaultKind::Cut], MomentKind::AtOnce)
    };
    let search = try_search(&document, &options).unwrap();
    let plans = Vec::from_iter(results(&search, 2, (1, 1)).map(|it| it.plan.description));

    let start = "cut broker-2 off from the other brokers; once it lacks a write to orders-0, kill broker-1;";
    assert!(plans.iter().any(|plan| plan.starts_with(start)), "{plans:#?}");
    assert!(plans.iter().all(|plan| plan.starts_with("cut broker-2")), "{plans:#?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn shards_of_three_faults_have_the_plans_of_the_whole() {
    let search = kills(&orders());
    let plans = |shard| Vec::from_iter(results(&search, 3, shard).map(|it| it.plan.description));
    let [mut whole, mut sharded] = [plans((1, 1)), [plans((1, 2)), plans((2, 2))].concat()];
    whole.sort();
    sharded.sort();
    assert!(whole.len() > 10 && whole == sharded, "{whole:#?} {sharded:#?}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn client_dies_between_its_commit_and_its_work() {
    let missed = |commit: &str| {
        let mut document = orders();
        let config = json!({ "auto.offset.reset": "earliest", "session.timeout.ms": 6000 });
        document["clients"]["billing"] = json!({ "consumer": {
            "topics": ["orders"], "group": "billing", "commit": commit, "processing": "1ms", "restart": "1s", "config": config,
        } });
        let search = try_search(&document, &only(&[FaultKind::ClientKill], MomentKind::Settled)).unwrap();
        harms(&search, 1).contains(&(Subject::Group("billing".to_owned()), Harm::Missed))
    };
    assert_eq!([missed("before"), missed("after")], [true, false]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn counter_example_of_the_core_is_confirmed_on_the_whole_file() {
    let mut document = orders();
    document["cluster"]["brokers"] = 6.into();
    document["topics"] = json!([{ "name": "orders", "partitions": 6, "replication_factor": 3, "config": { "min.insync.replicas": 1 } }]);
    document["clients"]["shop"]["producer"]["keys"] = 60.into();
    let search =
        try_search(&document, &only(&[FaultKind::Cut, FaultKind::PowerOff], MomentKind::AtOnce)).unwrap();
    let is_lost = |result: &PlanResult| result.broken.contains(&Question::Loss);

    let found = results(&search, 2, (1, 1)).find(is_lost).unwrap().plan;
    let plan = (&search, &found, &Subject::Topic("orders".to_owned()));
    let whole = search.replay(Scale::Whole, plan, is_lost).unwrap().unwrap().document();

    let partitions = |document: &Value| document["topics"][0]["assignment"].as_array().unwrap().len();
    assert_eq!([partitions(&search.document_of(&found).unwrap()), partitions(&whole)], [1, 6]);
    assert_eq!(whole["clients"], document["clients"]);
}
