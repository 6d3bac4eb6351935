//! The checkers of the nodes' health notice a node that has failed. Highwater's nodes have no such bug, so the observer
//! shows one whose state no longer changes.

use std::path::Path;
use std::sync::Arc;

use account::RunReport;
use apache::observer::PassiveObserver;
use broker_core::event::Event;
use serde_json::{Value, json};
use sim::runner::{self, Setup};
use wire::sans_io::Nanos;
use world::disk::Files;
use world::{ClusterObserver, NodeView, Observation, ObservedNodes, SimTime};

#[derive(Clone)]
struct FrozenNode {
    observer: PassiveObserver,
    node: i32,
    from: SimTime,
}

impl ClusterObserver for FrozenNode {
    fn observe(
        &mut self,
        at: SimTime,
        node: i32,
        observation: Observation<'_>,
        files: Files<'_>,
    ) -> Vec<Event> {
        if node == self.node && at >= self.from {
            return Vec::new();
        }
        self.observer.observe(at, node, observation, files)
    }

    fn node(&self, id: i32) -> &dyn NodeView {
        self.observer.node(id)
    }

    fn box_clone(&self) -> Box<dyn ClusterObserver> {
        Box::new(self.clone())
    }
}

fn run(frozen_from: SimTime, steps: Value) -> RunReport {
    run_on(json!({ "brokers": 2, "controllers": 1 }), (1, frozen_from), steps)
}

fn run_on(cluster: Value, (node, from): (i32, SimTime), steps: Value) -> RunReport {
    let text = json!({ "cluster": cluster, "steps": steps }).to_string();
    let file = scenario::parse(Path::new("frozen.json"), text).unwrap();
    let new_observer =
        Arc::new(move || FrozenNode { observer: PassiveObserver::default(), node, from }.box_clone());
    let nodes = ObservedNodes { distribution: None, later_distributions: Vec::new(), new_observer };

    let mut setup = Setup::of_seed(1);
    setup.addons.nodes = Some(apache::nodes::addon(nodes));
    runner::run(&file.variant(None).unwrap(), &setup).unwrap().report
}

fn violations(report: &RunReport) -> Vec<(&str, &str)> {
    report.violations.iter().map(|it| (it.name.as_str(), it.subject.as_str())).collect()
}

#[test]
fn only_its_own_fault_excuses_a_broker_without_new_metadata() {
    for (paused, expected) in
        [("broker-1", vec![]), ("broker-2", vec![("BrokerFollowsMetadata", "broker-1")])]
    {
        let report =
            run(SimTime::ZERO + Nanos::from_secs(10), json!([{ "pause": paused }, { "wait": "70s" }]));

        assert_eq!(violations(&report), expected);
    }
}

#[test]
fn a_sound_run_is_checked_without_a_wait() {
    let report = run(
        SimTime::END,
        json!([{ "kill": "controller-101" }, { "start": "controller-101" }, { "wait": "200s" }]),
    );

    assert!(report.violations.is_empty(), "{:?}", report.violations);
    assert!(report.scope.checkers.contains(&"ControllerRegisters"));
    assert!(report.virtual_seconds < 201.0, "{}", report.virtual_seconds);
}

/// The controller refuses the heartbeats of an unregistered broker. If it is frozen, that seems to have no reason.
#[test]
fn endless_refusals_fail_a_run_unless_an_operator_has_caused_them() {
    let unregister = "kafka-cluster unregister --bootstrap-server broker-1:9092 --id 2";
    let steps = json!([{ "wait": "20s" }, { "command": unregister }, { "wait": "10s" }]);
    let before_the_command = SimTime::ZERO + Nanos::from_secs(15);

    for (frozen_from, expected) in
        [(SimTime::END, vec![]), (before_the_command, vec![("NoEndlessRetry", "broker-2")])]
    {
        let report = run_on(json!({ "brokers": 2, "controllers": 1 }), (101, frozen_from), steps.clone());
        assert_eq!(violations(&report), expected);
    }
}

/// A broker with a wrong address of the controller cannot register, and halts.
#[test]
fn only_a_fault_in_its_way_explains_the_halt_of_a_broker() {
    let lost =
        json!({ "start": "later", "config": { "controller.quorum.voters": "101@controller-101:9999" } });
    let cluster = json!({ "brokers": { "1": {}, "2": lost }, "controllers": 1 });
    let halt = vec![("NoUnexplainedHalt", "broker-2")];

    for (fault, expected) in [
        (json!({ "cut": { "between": ["broker-2", "controller-101"] } }), vec![]),
        (json!({ "kill": "controller-101" }), vec![]),
        (json!({ "cut": { "between": ["broker-2", "broker-1"] } }), halt.clone()),
        (json!({ "kill": "broker-1" }), halt),
    ] {
        let has_halted = json!({ "expect": { "node": "broker-2", "state": "halted" }, "within": "70s" });
        let report =
            run_on(cluster.clone(), (1, SimTime::END), json!([{ "start": "broker-2" }, fault, has_halted]));

        assert_eq!(violations(&report), expected, "{fault}");
        assert_eq!(report.verdict == account::Verdict::Pass, expected.is_empty(), "{fault}");
    }
}
