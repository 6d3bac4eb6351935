//! Highwater's brokers stand in for Kafka's. A cut link to the controller prolongs the moment after a pause in which a
//! broker serves stale metadata. The poller's own connections are not cut.

use std::path::Path;

use server::Cluster;

use super::*;
use crate::highwater::spec_of_run;

/// Generous, because the machine may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Fixture {
    cluster: Cluster,
    poller: Poller,
}

impl Fixture {
    /// Starts two brokers, and waits until both are polled and in the ISR of `orders-0`.
    fn start() -> Fixture {
        let text = r#"{
            "cluster": {
                "brokers": 2,
                "controllers": 1,
                "config": { "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 300 }
            },
            "topics": [{ "name": "orders", "assignment": [[1, 2]] }],
            "steps": [{ "wait": "1s" }]
        }"#;
        let file = scenario::parse(Path::new("poller.json"), text.to_owned()).unwrap();
        let scenario = Arc::new(file.variant(None).unwrap());
        let cluster = Cluster::up(spec_of_run(&scenario)).unwrap();
        cluster.wait_ready().unwrap();

        let poller = Poller::new(scenario.clone(), cluster.network().clone(), Clock::default());
        let session = AdminSession { settings: &[], ..poller.session(&[1, 2].into_iter().collect()) };
        session.create_topics(&scenario.topics).unwrap();

        let fixture = Fixture { cluster, poller };
        fixture.await_isr(&[1], &[1, 2]);
        fixture.await_isr(&[2], &[1, 2]);
        fixture
    }

    /// Returns a snapshot for which `brokers` and the controller count as running.
    fn snapshot(&self, brokers: &[i32]) -> Snapshot {
        let controllers = self.poller.scenario.cluster.nodes.iter().filter(|node| node.controller);
        let running = controllers.map(|node| node.id).chain(brokers.iter().copied()).collect();
        self.poller.snapshot(&ConditionInputs::metadata(), &running, |_| true)
    }

    fn isr(&self, brokers: &[i32]) -> Option<Vec<i32>> {
        let mut isr = self.snapshot(brokers).partitions?.remove(&("orders".to_owned(), 0))?.isr;
        isr.sort_unstable();
        Some(isr)
    }

    #[track_caller]
    fn await_isr(&self, brokers: &[i32], expected: &[i32]) {
        let started = Instant::now();
        while self.isr(brokers).as_deref() != Some(expected) {
            assert!(started.elapsed() < TIMEOUT, "the ISR did not become {expected:?}");
            std::thread::sleep(CATCH_UP_POLL_INTERVAL);
        }
    }

    fn set_cut(&self, is_cut: bool) {
        let controller = self.poller.scenario.cluster.nodes.iter().find(|node| node.controller).unwrap();
        let ends = ["broker-2", controller.name.as_str()];
        self.cluster.network().set(&ends, &ends, |fault| fault.cut = is_cut);
    }
}

#[test]
fn a_resumed_broker_is_polled_only_once_it_has_caught_up() {
    /// The admin client picks one of the two brokers at random.
    const POLLS: usize = 20;

    let fixture = Fixture::start();
    fixture.set_cut(true);
    fixture.await_isr(&[1], &[1]);
    fixture.poller.mark_stale("broker-2");

    for _ in 0..POLLS {
        assert_eq!(fixture.isr(&[1, 2]), Some(vec![1]));
    }

    let alone = fixture.snapshot(&[2]);
    assert_eq!(alone.partitions, None, "no metadata is better than stale metadata");
    assert!(alone.awaits_metadata);

    fixture.set_cut(false);
    fixture.await_isr(&[2], &[1, 2]);
}

#[test]
fn without_a_quorum_a_snapshot_is_never_older_than_an_earlier_one() {
    let fixture = Fixture::start();
    fixture.set_cut(true);
    fixture.await_isr(&[1], &[1]);
    fixture.poller.mark_stale("broker-1");
    fixture.poller.mark_stale("broker-2");

    let poll = |broker| {
        fixture.poller.snapshot(&ConditionInputs::metadata(), &[broker].into_iter().collect(), |_| true)
    };
    assert_eq!(poll(2).partitions, None);
    assert!(poll(1).partitions.is_some());
}
