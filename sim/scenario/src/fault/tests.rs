//! Checks that the parser of scenarios accepts each form of a generated step.

use wire::ErrorCode;
use wire::sorted::SortedSet;
use world::{Between, CorruptionTarget, FaultKind as DiskFaultKind};

use super::*;
use crate::condition::Reaction;
use crate::{Direction, Duration, DurationRange, parse_step};

const SECOND: Duration = Duration::from_secs(1);
const RANGE: DurationRange = DurationRange::millis(10, 1_500);

const ONE_CLUSTER: &str = r#"{
    "title": "t", "cluster": { "brokers": 3, "controllers": 1 },
    "topics": [{ "name": "orders", "partitions": 1, "replication_factor": 3 }],
    "clients": {
        "shop": { "producer": { "topic": "orders", "rate": "5/s" } },
        "billing": { "consumer": { "topics": ["orders"], "group": "billing" } },
        "service": { "program": {
            "command": ["true"],
            "delivery": { "from": "orders", "to": "stdout", "guarantee": "at_least_once" }
        } },
        "database": { "program": { "command": ["true"] } }
    },
    "steps": []
}"#;

const TWO_CLUSTERS: &str = r#"{
    "title": "t",
    "clusters": {
        "dc1": { "brokers": 3, "topics": [{ "name": "orders", "partitions": 1, "replication_factor": 3 }] },
        "dc2": { "brokers": 3, "topics": [{ "name": "orders", "partitions": 1, "replication_factor": 3 }] }
    },
    "links": [{ "between": ["dc1", "dc2"], "latency": "1ms" }],
    "clients": {
        "billing": { "consumer": { "cluster": "dc1", "topics": ["orders"], "group": "billing" } },
        "mm": { "mirror": { "location": "dc2", "properties": { "clusters": "dc1, dc2", "dc1->dc2.enabled": true } } }
    },
    "steps": []
}"#;

fn assert_parsed(scenario: &str, steps: impl IntoIterator<Item = impl Into<GeneratedStep>>) {
    let file = crate::parse("t.json".as_ref(), scenario.to_owned()).unwrap_or_else(|error| panic!("{error}"));
    let scenario = file.variant(None).unwrap();
    let defined = SortedSet::from(["earlier".to_owned()]);

    for step in steps {
        let json = step.into().to_json();
        parse_step(&scenario, 0, &json, &defined).unwrap_or_else(|error| panic!("{json}: {error}"));
    }
}

fn broker() -> Hosts {
    "broker-1".into()
}

fn links(direction: Direction) -> Links {
    Links { sides: [Hosts::list(["broker-1"]), "rest".into()], direction }
}

#[test]
fn each_fault_and_its_repair_are_valid_steps() {
    let settings = LinkSettings {
        latency: Some(RANGE),
        bandwidth: Some(256 * 1024),
        loss: Some(0.01),
        tail: Some((0.02, RANGE)),
        connect: Some(RANGE),
        idle_timeout: Some(SECOND),
    };
    let disk = |kind| FaultyDisk::whole(broker(), kind);
    let faults = [
        Fault::Kill(Hosts::ActiveController),
        Fault::Stop { processes: Hosts::LeaderOf("orders-0".into()), waits: true },
        Fault::Stop { processes: Hosts::FollowerOf("orders-0".into()), waits: false },
        Fault::Pause(Hosts::SenderOf("earlier".into())),
        Fault::Pause(Hosts::ReceiverOf("earlier".into())),
        Fault::PowerOff(broker(), Unsynced::ByChance),
        Fault::PowerOff(broker(), Unsynced::Lost),
        Fault::PowerOff(broker(), Unsynced::Kept),
        Fault::Wipe(vec![broker(), "broker-2".into()]),
        Fault::Cut([broker(), "controllers".into()]),
        Fault::CutLinks { links: links(Direction::Forth), resets: true, jams: true },
        Fault::Link(links(Direction::Back), settings),
        Fault::UnknownHost(Lookups::default()),
        Fault::UnknownHost(Lookups { at: Some("shop".into()), of: Some(broker()) }),
        Fault::Disk(FaultyDisk { partition: Some("orders-0".into()), ..disk(DiskFaultKind::Full) }),
        Fault::Disk(disk(DiskFaultKind::Slow(Between::micros(5_000, 50_000)))),
        Fault::Disk(disk(DiskFaultKind::BitFlip(2, CorruptionTarget::Cache))),
        Fault::Clock(broker(), Skew::Ahead(SECOND)),
        Fault::Clock(broker(), Skew::Behind(SECOND)),
        Fault::Clock(broker(), Skew::DriftPpm(-100)),
    ];

    for fault in faults {
        let steps = fault.steps().into_iter().chain([fault.repair().into()]);
        assert_parsed(ONE_CLUSTER, steps.map(GeneratedStep::covered));
    }
}

/// These are the actions that no [`Fault`] and no condition has.
#[test]
fn each_other_action_is_a_valid_step() {
    let list_topics = || "kafka-topics --bootstrap-server broker-1:9092 --list".to_owned();
    let with_input = ToolRun {
        file: Some(("move.json", serde_json::json!({ "version": 1 }))),
        stdin: Some(vec!["one"]),
        ..ToolRun::in_background(list_topics(), "listing")
    };
    let actions = [
        Action::Wait(SECOND),
        Action::Reset([broker(), "shop".into()]),
        Action::HealEverything,
        Action::Release("earlier".into()),
        Action::Snapshot { node: broker(), name: "old".into() },
        Action::Restore { node: broker(), snapshot: "earlier".into() },
        Action::CopyDisk { node: broker(), from: "broker-2".into() },
        Action::Command(ToolRun::new(list_topics())),
        Action::Command(with_input),
        Action::Repeat { times: 2, steps: vec![Action::Wait(SECOND).into()] },
        Action::Chaos { span: SECOND, every: RANGE, faults: vec![(FaultKind::PowerOff, 3)] },
    ];
    assert_parsed(ONE_CLUSTER, actions);

    let topics = Some(vec!["orders".to_owned()]);
    assert_parsed(
        TWO_CLUSTERS,
        [Action::StartOn { client: "billing".into(), cluster: "dc2".into(), topics }],
    );
}

#[test]
fn each_condition_is_valid() {
    let partition = || "orders-0".to_owned();
    let topic = || "orders".to_owned();
    let group = || "billing".to_owned();
    let conditions = [
        Until::Hits { intercept: "earlier".into(), at_least: 2 },
        Until::Event("LogTruncated"),
        Until::ActiveController,
        Until::Running(broker()),
        Until::NotStopping(broker()),
        Until::Leader { partition: partition(), leader: Some(broker()) },
        Until::Leader { partition: partition(), leader: None },
        Until::LedBy { partition: partition(), broker: 1 },
        Until::AnyLeader { partition: partition() },
        Until::TopicHasLeaders { topic: topic() },
        Until::IsrAtLeast { partition: partition(), size: 2 },
        Until::IsrAtMost { partition: partition(), size: 2 },
        Until::TopicIsrAtLeast { topic: topic(), size: 2 },
        Until::TopicIsr { topic: topic(), size: 3 },
        Until::SameLog { partition: partition(), is_same: true },
        Until::Written { partition: partition() },
        Until::Committed { group: group() },
        Until::Stable { group: group() },
        Until::LagAtMost { group: group(), lag: 0 },
        Until::Sent { client: "shop".into(), at_least: 1 },
        Until::Acked { client: "shop".into(), at_least: 1 },
        Until::GetsAcks { client: "shop".into() },
        Until::Received { client: "billing".into() },
        Until::Reacts { client: "service".into(), reactions: Reaction::ALL.to_vec() },
        Until::NoExit { client: "service".into() },
    ];
    assert_parsed(ONE_CLUSTER, conditions.map(|until| Action::Await(until, SECOND)));

    let running = || Until::Running(broker());
    assert_parsed(ONE_CLUSTER, [Action::Expect(running()), Action::ExpectFor(running(), SECOND)]);
    let mirrored = Until::Mirrored { flow: "dc1->dc2".into() };
    assert_parsed(TWO_CLUSTERS, [Action::ExpectWithin(mirrored, SECOND)]);
}

#[test]
fn each_intercept_is_valid() {
    use RequestAction::*;
    let write = |action| InterceptRule::next("Produce", "shop", action);
    let call = |api, action| InterceptRule::next(api, "service", action);
    let commits = InterceptRule::next_of(vec!["OffsetCommit", "Heartbeat"], "billing", Hold);
    let rules = [
        InterceptRule { skip: 1, times: Times::Count(2), ..write(DropResponse) },
        InterceptRule { times: Times::Always, after_drop: AfterDrop::Silence, ..write(DropRequest) },
        InterceptRule { times: Times::Retries, to: Some(broker()), ..write(Delay(SECOND)) },
        InterceptRule { topic: Some("orders".into()), ..write(DelayResponse(SECOND)) },
        InterceptRule { group: Some("billing".into()), ..commits },
        InterceptRule { after_drop: AfterDrop::LastingSilence, ..call("HttpRequest", DropRequest) },
        write(HoldResponse),
        write(Error(vec![ErrorCode::NOT_ENOUGH_REPLICAS])),
        write(Kill(Party::Receiver, When::After)),
        write(Stop(Party::Sender, When::Before)),
        call("HttpRequest", Pause(Party::Receiver, When::Answered, SECOND)),
        call("HttpRequest", Status(503)),
        call("SqlWrite", SqlState("40P01")),
    ];

    for rule in rules {
        assert_parsed(ONE_CLUSTER, Fault::Intercept { name: "new".into(), rule }.steps());
    }
}
