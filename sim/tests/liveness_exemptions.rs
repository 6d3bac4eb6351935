//! The liveness exemptions of `explore` and of the end of a run are narrow: each applies after its sequence of events, and
//! not to the same configuration without that sequence.

use std::path::Path;
use std::sync::{Arc, Mutex};

use account::Verdict;
use scenario::Scenario;
use serde_json::{Value, json};
use sim::observer::group_history::GroupHistory;
use sim::runner::ScenarioRunner;
use sim::runner::environment::view::SimView;
use sim::runner::recovery::exemptions::{self, LivenessExemption, Subject};
use sim::runner::script::Script;
use sim::runner::{self, Setup};
use world::World;

/// Queries the exemptions of the given subjects after the last step.
#[derive(Clone, Default)]
struct Probe {
    subjects: Vec<Subject>,
    found: Vec<Option<LivenessExemption>>,
    /// The clients that would repeat a transaction forever.
    endless: Vec<String>,
}

impl Script for Probe {
    fn before_run(&mut self, player: &mut ScenarioRunner) {
        player.observer.group_history = Some(Box::new(GroupHistory::new(&player.scenario)));
    }

    fn add_steps(&mut self, runner: &mut ScenarioRunner, world: &World) -> bool {
        self.found =
            self.subjects.iter().map(|of| exemptions::find(of, &SimView { runner, world })).collect();
        let view = SimView { runner, world };
        let endless =
            runner.scenario.clients.iter().filter(|client| exemptions::repeats_forever(client, &view));
        self.endless = endless.map(|client| client.name.clone()).collect();
        false
    }
}

fn parse(document: &Value) -> Scenario {
    let file =
        scenario::parse(Path::new("test.json"), document.to_string()).unwrap_or_else(|e| panic!("{e}"));
    file.variant(None).unwrap_or_else(|e| panic!("{e}"))
}

fn exemptions(document: &Value, subjects: &[Subject]) -> Vec<Option<LivenessExemption>> {
    probe(document, subjects).found
}

fn probe(document: &Value, subjects: &[Subject]) -> Probe {
    let mut document = document.clone();
    document["finally"] = json!({ "within": "1s" });
    let probe = Arc::new(Mutex::new(Probe { subjects: subjects.to_vec(), ..Probe::default() }));
    let options = Setup { script: Some(probe.clone()), ..Setup::of_seed(1) };
    let outcome = runner::run(&parse(&document), &options).unwrap();
    let probe = probe.lock().unwrap();
    assert!(!probe.found.is_empty(), "{}", reports::terminal::render(&outcome.report));
    probe.clone()
}

fn lag_exemption(document: &Value) -> Option<LivenessExemption> {
    exemptions(document, &[Subject::Lag("billing".into())])[0]
}

fn stability_exemption(document: &Value) -> Option<LivenessExemption> {
    exemptions(document, &[Subject::StaysStable("billing".into())])[0]
}

fn anomaly(name: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../scenarios/anomalies/{name}.json"));
    scenario::load(&path).unwrap_or_else(|e| panic!("{e}")).document(None, &[]).unwrap()
}

fn with_steps(name: &str, steps: Value) -> Value {
    let mut document = anomaly(name);
    document["steps"] = steps;
    document
}

fn cut_off(client: &str) -> Value {
    json!({ "cut": { "between": [[client], "brokers"] } })
}

fn stable() -> Value {
    json!({ "expect": { "group": "billing", "state": "Stable" }, "within": "30s" })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn new_partitions_are_exempt_only_if_the_static_leader_returned_after_they_were_added() {
    assert_eq!(lag_exemption(&anomaly("A53")), Some(LivenessExemption::AddedUnseen));
    // The member returns first. It is cut off when the partitions are added, so only they stay unread.
    let grow = anomaly("A53")["steps"][2].clone();
    let steps = json!([
        stable(), { "stop": "billing" }, { "start": "billing" }, { "stop": "shop" },
        { "expect": { "group": "billing", "lag": 0 }, "within": "30s" }, { "wait": "3s" },
        cut_off("billing"), grow, { "start": "shop" }, { "wait": "2s" }, { "stop": "shop" },
    ]);
    let mut document = with_steps("A53", steps);
    document["clients"]["shop"]["producer"]["keys"] = json!(1);
    document["steps"]
        .as_array_mut()
        .unwrap()
        .push(json!({ "expect": { "group": "billing", "lag": { "at_least": 1 } } }));
    assert_eq!(lag_exemption(&document), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_lost_rebalance_is_exempt_only_after_a_downgrade_and_a_move_of_the_coordinator() {
    let document = anomaly("A57");
    assert_eq!(lag_exemption(&document), Some(LivenessExemption::RebalanceForgotten));
    let steps = document["steps"].as_array().unwrap();
    // The downgrade's rebalance completes. The one that the coordinator's move interrupts is a later one.
    let mut later = steps[..3].to_vec();
    later.extend([
        json!({ "stop": "new" }),
        json!({ "wait": "15s" }),
        cut_off("old"),
        json!({ "start": "third" }),
        json!({ "expect": { "group": "billing", "state": "PreparingRebalance" }, "within": "10s" }),
        json!({ "kill": "third" }),
        json!({ "stop": { "coordinator_of": "billing" } }),
        json!({ "expect": { "group": "billing", "state": "Stable", "lag": { "at_least": 1 } }, "within": "10s" }),
    ]);
    let mut document = with_steps("A57", later.into());
    document["clients"]["third"] = document["clients"]["old"].clone();
    assert_eq!(lag_exemption(&document), None);
}

#[test]
fn a_rebalance_is_exempt_only_after_a_rebootstrap_of_the_leader() {
    let begins = json!({ "expect": { "group": "billing", "state": "PreparingRebalance" }, "within": "60s" });
    let first = anomaly("A55")["steps"][0].clone();
    let steps = json!([first, { "start": "billing" }, begins, stable(), begins]);
    assert_eq!(stability_exemption(&with_steps("A55", steps)), Some(LivenessExemption::Rebootstraps));
    assert_eq!(stability_exemption(&with_steps("A55", json!([first, { "start": "billing" }, begins]))), None);
}

#[test]
fn a_rebalance_on_an_unreliable_network_is_exempt_only_after_a_timeout() {
    let run = |verb: &str| {
        let consumer = json!({ "consumer": {
            "topics": ["purchases"], "group": "billing", "config": { "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000 },
        } });
        stability_exemption(&json!({
            "title": "Packet loss", "cluster": { "brokers": 1, "network": { "loss": 0.001 } },
            "topics": [{ "name": "purchases", "partitions": 2, "replication_factor": 1 }],
            "clients": { "one": consumer, "two": consumer },
            "steps": [
                stable(), { "wait": "15s" }, { verb: "two" },
                { "expect": { "group": "billing", "members": 1 }, "within": "20s" },
            ],
        }))
    };
    assert_eq!(run("pause"), Some(LivenessExemption::Unreliable));
    assert_eq!(run("stop"), None);
}

#[test]
fn a_loss_is_not_covered_by_removed_replicas_in_the_elr() {
    let mut document = anomaly("A61");
    let shop = json!({ "topic": "purchases", "partition": 1, "count": 5, "start": "later" });
    document["clients"] = json!({ "shop": { "producer": shop } });
    let steps = document["steps"].as_array_mut().unwrap();
    steps.splice(2..2, [json!({ "start": "shop" }), json!({ "wait": "2s" })]);
    steps.extend([json!({ "kill": "broker-1" }), json!({ "wipe": "broker-1", "covered": true })]);
    document["finally"] =
        json!({ "restore": true, "within": "20s", "violations": { "has": ["lost-write"] } });
    let report = runner::run(&parse(&document), &Setup::of_seed(1)).unwrap().report;
    let text = reports::terminal::render(&report);
    let is_explained = report.timeline.iter().any(|line| line.text.contains("only removed replicas"));
    assert!(report.verdict == Verdict::Pass && is_explained, "{text}");
}

/// `orders-0` is on broker-2 alone, and loses its last known leader as in A56. `payments-0` is on broker-1.
fn stranded(then: &[Value]) -> Value {
    let set = "kafka-configs --bootstrap-server broker-1:9092 --alter --topic orders --add-config min.insync.replicas=1";
    let mut steps = vec![json!({ "wait": "8s" }), json!({ "stop": "broker-2" }), json!({ "command": set })];
    steps.extend_from_slice(then);
    let quick = json!({ "delivery.timeout.ms": 3000, "request.timeout.ms": 1000 });
    json!({
        "title": "One partition needs an operator", "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[2]] }, { "name": "payments", "assignment": [[1]] }],
        "clients": {
            "shop": { "producer": { "topic": "orders", "config": quick } },
            "bank": { "producer": { "topic": "payments", "config": quick } },
            "billing": { "consumer": { "topics": ["orders", "payments"], "group": "billing" } },
        },
        "steps": steps,
        "finally": { "restore": true, "within": "20s" },
    })
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_damaged_partition_exempts_only_what_depends_on_it() {
    let subjects = [
        Subject::Producer("shop".into()),
        Subject::Producer("bank".into()),
        Subject::Group("billing".into()),
        Subject::Lag("billing".into()),
    ];
    let read = stranded(&[json!({ "stop": "bank" }), json!({ "wait": "12s" })]);
    assert_eq!(exemptions(&read, &subjects)[3], Some(LivenessExemption::Damaged));
    // The group has lag in payments-0 too, which nothing explains.
    let unread = stranded(&[cut_off("billing"), json!({ "wait": "2s" })]);
    assert_eq!(exemptions(&unread, &subjects), [Some(LivenessExemption::Damaged), None, None, None]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_partition_without_a_leader_is_exempt_only_if_its_last_leader_lost_its_disk() {
    let of_shop = |steps: Value| {
        let mut document = stranded(&[]);
        document["steps"] = steps;
        exemptions(&document, &[Subject::Producer("shop".into())])[0]
    };
    let off = json!({ "power_off": "broker-2", "unsynced": "lost" });
    let no_leader = json!({ "expect": { "partition": "orders-0", "leader": "none" }, "within": "20s" });
    let back = json!({ "expect": { "node": "broker-2", "state": "running" }, "within": "30s" });
    let wiped = json!([{ "wait": "1s" }, off, no_leader, { "wipe": "broker-2" }, { "start": "broker-2" }, back, { "wait": "1s" }]);
    assert_eq!(of_shop(wiped), Some(LivenessExemption::Damaged));
    assert_eq!(of_shop(json!([{ "wait": "1s" }, off, no_leader])), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_damaged_partition_of_the_offsets_topic_does_not_exempt_the_rest_of_the_cluster() {
    let verdict = |last: Value| {
        let set = "kafka-configs --bootstrap-server broker-1:9092 --alter --topic __consumer_offsets --add-config min.insync.replicas=1";
        let mut document = stranded(&[]);
        document["cluster"]["config"] =
            json!({ "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 3 });
        // This consumer has no group, and does not reach the end of its partition in time.
        document["clients"]["slow"] = json!({ "consumer": {
            "partitions": ["payments-0"], "from": "beginning", "processing": "2s", "start": "later",
            "config": { "max.poll.records": 1 },
        } });
        document["steps"] = json!([{ "wait": "8s" }, { "stop": "broker-3" }, { "command": set }, last]);
        runner::run(&parse(&document), &Setup::of_seed(1)).unwrap().report.verdict
    };
    assert_eq!(verdict(json!({ "wait": "1s" })), Verdict::Pass);
    assert_eq!(verdict(json!({ "start": "slow" })), Verdict::Liveness);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_bug_of_kafka_excuses_a_stall_with_a_warning_but_no_missed_deadline() {
    for name in ["A53", "A57"] {
        let run = |finally: Value| {
            let mut document = anomaly(name);
            document["finally"] = finally;
            runner::run(&parse(&document), &Setup::of_seed(1)).unwrap().report
        };

        let report = run(json!({ "restore": true }));
        assert_eq!(report.verdict, Verdict::Pass, "{name}: {:?}", report.reason);
        assert!(report.warnings.iter().any(|warning| warning.contains(name)), "{:?}", report.warnings);
        assert_eq!(run(json!({ "restore": true, "within": "5s" })).verdict, Verdict::Liveness);
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn exempt_damage_is_not_the_cause_of_a_failure() {
    let mut document = stranded(&[json!({ "start": "slow" })]);
    document["clients"]["slow"] = json!({ "consumer": {
        "partitions": ["payments-0"], "from": "beginning", "processing": "2s", "start": "later",
        "config": { "max.poll.records": 1 },
    } });

    let report = runner::run(&parse(&document), &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.verdict, Verdict::Liveness);
    let causes = format!("{:?}", report.unsettled.causes);
    assert!(!causes.contains("orders-0"), "{causes}");
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn lost_commits_exempt_only_the_records_that_had_been_committed() {
    let run = |last: Value| {
        let reader = json!({ "topics": ["purchases"], "group": "billing", "config": { "auto.offset.reset": "earliest" } });
        lag_exemption(&json!({
            "title": "Commits are lost", "cluster": { "brokers": 1 },
            "topics": [{ "name": "purchases", "assignment": [[1]], "config": { "flush.messages": 1 } }],
            "clients": {
                "shop": { "producer": { "topic": "purchases", "count": 20 } },
                "late": { "producer": { "topic": "purchases", "count": 5, "start": "later" } },
                "billing": { "consumer": reader },
            },
            "steps": [
                { "expect": { "group": "billing", "committed": 20 }, "within": "30s" }, { "wait": "1s" },
                cut_off("billing"), { "power_off": "broker-1", "unsynced": "lost" }, { "start": "broker-1" },
                { "wait": "20s" },
                // The group exists again, without the offsets.
                { "command": "kafka-consumer-groups --bootstrap-server broker-1:9092 --group billing --topic purchases --reset-offsets --to-earliest --execute" },
                last, { "wait": "3s" },
            ],
        }))
    };
    assert_eq!(run(json!({ "wait": "1s" })), Some(LivenessExemption::CommitsLost));
    assert_eq!(run(json!({ "start": "late" })), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_topic_without_a_reader_does_not_exempt_the_other_topics_of_its_group() {
    let run = |last: Value| {
        let reader = |topic: &str| json!({ "consumer": { "topics": [topic], "group": "billing", "config": { "auto.offset.reset": "earliest" } } });
        lag_exemption(&json!({
            "title": "Two subscriptions", "cluster": { "brokers": 1 },
            "topics": [{ "name": "orders", "replication_factor": 1 }, { "name": "payments", "replication_factor": 1 }],
            "clients": {
                "shop": { "producer": { "topic": "orders" } }, "bank": { "producer": { "topic": "payments" } },
                "one": reader("orders"), "two": reader("payments"),
            },
            "steps": [stable(), { "stop": "two" }, { "wait": "6s" }, last, { "wait": "12s" }],
        }))
    };
    assert_eq!(run(json!({ "stop": "shop" })), Some(LivenessExemption::NoSubscriber));
    assert_eq!(run(cut_off("one")), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_deadline_is_extended_only_while_a_commit_for_a_deleted_partition_is_retried() {
    let run = |mut steps: Vec<Value>| {
        steps.extend([
            json!({ "start": "shop" }),
            json!({ "wait": "25s" }),
            json!({ "expect": { "group": "billing", "lag": { "at_least": 20 } } }),
        ]);
        let mut document = with_steps("A59", steps.into());
        document["clients"]["shop"] =
            json!({ "producer": { "topic": "purchases", "rate": "10/s", "start": "later" } });
        lag_exemption(&document)
    };
    let recreate = anomaly("A59")["steps"].as_array().unwrap()[..4].to_vec();
    assert_eq!(run(recreate), Some(LivenessExemption::CommitRetried));
    assert_eq!(run(vec![stable(), cut_off("billing")]), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_idle_group_gets_more_time_only_while_a_member_retries_its_commit() {
    let recreate = anomaly("A59")["steps"].as_array().unwrap()[..4].to_vec();
    let run = |mut steps: Vec<Value>| {
        steps.push(json!({ "wait": "5s" }));
        stability_exemption(&with_steps("A59", steps.into()))
    };
    assert_eq!(run(recreate), Some(LivenessExemption::CommitRetried));
    assert_eq!(run(vec![stable(), cut_off("billing")]), None);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_copier_to_a_compacted_topic_is_exempt_only_at_a_record_without_a_key() {
    let mut document = json!({
        "title": "t",
        "cluster": { "brokers": 3 },
        "topics": [
            { "name": "in", "partitions": 1, "replication_factor": 3 },
            { "name": "out", "partitions": 1, "replication_factor": 3, "config": { "cleanup.policy": "compact" } },
        ],
        "clients": {
            "shop": { "producer": { "topic": "in", "keys": 3, "rate": "20/s" } },
            "copier": { "transactional": { "from": "in", "to": "out", "group": "billing", "processing": "200ms",
                "config": { "auto.offset.reset": "earliest" } } },
        },
        "steps": [{ "wait": "6s" }],
    });
    let probed = probe(&document, &[Subject::Lag("billing".into())]);
    assert_eq!((probed.found, probed.endless), (vec![None], vec![]));
    let command = "kafka-verifiable-producer --bootstrap-server broker-1:9092 --topic in --max-messages 1";
    document["steps"] = json!([{ "command": command }, { "wait": "6s" }]);
    let probed = probe(&document, &[Subject::Lag("billing".into())]);
    assert_eq!(probed.found, [Some(LivenessExemption::NoKeys)]);
    assert_eq!(probed.endless, ["copier"]);
}
