//! Compares each row of the table of channels with Apache Kafka, in two scenarios for each kind of request: the request
//! is dropped silently, or its receiver freezes. Both scenarios measure the time until the sender's next attempt.

use broker_core::net::ChannelId;
use serde_json::{Value, json};

use crate::recordings::Pair;

/// How far the core's next attempt may be from Kafka's, if no election has a part in it.
/// A fetch in between can wait at the leader for half a second.
const TOLERANCE_SECONDS: f64 = 0.6;

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    Drop,
    Freeze,
}

/// A kind of request, and how to cause one.
struct Request {
    api: &'static str,
    from: &'static str,
    /// The node that gets the request. With `None`, the active controller does.
    to: Option<&'static str>,
    /// What the scenario needs beside a cluster with the topic `t`, as JSON pointers and values.
    parts: Vec<(&'static str, Value)>,
    before: Vec<Value>,
    trigger: Vec<Value>,
}

fn request(api: &'static str, from: &'static str, to: Option<&'static str>) -> Request {
    Request { api, from, to, parts: Vec::new(), before: Vec::new(), trigger: Vec::new() }
}

fn requests_of(channel: ChannelId) -> Vec<Request> {
    let two_brokers = || vec![("/cluster/brokers", json!(2)), ("/topics/0/assignment", json!([[1, 2]]))];
    let producer = json!({ "shop": { "producer": { "topic": "t", "count": 3, "start": "later" } } });
    let start_producer = json!({ "start": "shop" });
    let create_topic = json!({
        "command": "kafka-topics --bootstrap-server broker-1:9092 --create --topic u --replica-assignment 1",
        "background": "create",
    });

    // The coordinators are on broker-1, and the transactions write to broker-2.
    let transactions = |api, from, to| {
        let mut parts = two_brokers();
        parts[1].1 = json!([[1]]);
        parts.push(("/topics/1", json!({ "name": "u", "assignment": [[2]] })));
        parts.push((
            "/clients",
            json!({
                "shop": { "producer": { "topic": "t", "count": 1, "start": "later" } },
                "copier": { "transactional": {
                    "from": "t", "to": "u", "group": "copiers", "config": { "auto.offset.reset": "earliest" },
                } },
            }),
        ));
        parts.push(("/cluster/config/offsets.topic.replication.factor", json!(2)));
        parts.push(("/cluster/config/transaction.state.log.replication.factor", json!(2)));

        let moved = |topic: &str| json!({ "topic": topic, "partition": 0, "replicas": [1] });
        let moves = json!({ "version": 1, "partitions": [moved("__consumer_offsets"), moved("__transaction_state")] });
        let before = vec![
            json!({ "wait": "5s" }),
            json!({
                "command": "kafka-reassign-partitions --bootstrap-server broker-1:9092 --execute --reassignment-json-file m.json",
                "files": { "m.json": moves },
            }),
            json!({ "wait": "10s" }),
        ];
        Request { parts, before, trigger: vec![start_producer.clone()], ..request(api, from, Some(to)) }
    };

    match channel {
        ChannelId::Fetcher { .. } => {
            let mut parts = two_brokers();
            parts.push(("/clients", producer));
            let offsets =
                json!({ "version": 1, "partitions": [{ "topic": "t", "partition": 0, "offset": 3 }] });
            // The follower returns to a leader whose log begins after the end of its own.
            let before = vec![
                json!({ "stop": "broker-2" }),
                start_producer,
                json!({ "wait": "22s" }),
                json!({
                    "command": "kafka-delete-records --bootstrap-server broker-1:9092 --offset-json-file o.json",
                    "files": { "o.json": offsets },
                }),
            ];
            let trigger = vec![json!({ "start": "broker-2" })];
            vec![
                Request { parts: two_brokers(), ..request("Fetch", "broker-2", Some("broker-1")) },
                Request { parts, before, trigger, ..request("ListOffsets", "broker-2", Some("broker-1")) },
            ]
        }
        ChannelId::Quorum => vec![request("Fetch", "broker-1", None)],
        ChannelId::Heartbeat => vec![
            request("BrokerHeartbeat", "broker-1", None),
            Request {
                parts: vec![("/cluster/brokers", json!({ "1": {}, "2": { "start": "later" } }))],
                trigger: vec![json!({ "start": "broker-2" })],
                ..request("BrokerRegistration", "broker-2", None)
            },
        ],
        ChannelId::AlterPartition => {
            let mut parts = two_brokers();
            parts.push(("/cluster/config/replica.lag.time.max.ms", json!(2_000)));
            parts.push(("/clients", producer));
            let trigger = vec![json!({ "cut": { "between": ["broker-1", "broker-2"] } }), start_producer];
            vec![Request { parts, trigger, ..request("AlterPartition", "broker-1", None) }]
        }
        ChannelId::Forwarding => vec![
            Request { trigger: vec![create_topic], ..request("Envelope", "broker-1", None) },
            Request {
                parts: vec![("/clients", producer)],
                trigger: vec![start_producer],
                ..request("AllocateProducerIds", "broker-1", None)
            },
        ],
        ChannelId::DirectoryAssignments => vec![Request {
            parts: vec![(
                "/cluster/brokers",
                json!({ "1": { "config": { "log.dirs": "/disks/a,/disks/b" } } }),
            )],
            trigger: vec![create_topic],
            ..request("AssignReplicasToDirs", "broker-1", None)
        }],
        // A voter could be elected, and would then register with itself, where no intercept sees it.
        ChannelId::ControllerRegistration => vec![Request {
            parts: vec![
                ("/cluster/controllers", json!({ "101": {}, "102": { "voter": false, "start": "later" } })),
                ("/cluster/config/controller.quorum.bootstrap.servers", json!("controller-101:9093")),
            ],
            trigger: vec![json!({ "start": "controller-102" })],
            ..request("ControllerRegistration", "controller-102", Some("controller-101"))
        }],
        ChannelId::Verification => vec![transactions("AddPartitionsToTxn", "broker-2", "broker-1")],
        ChannelId::Markers => vec![transactions("WriteTxnMarkers", "broker-1", "broker-2")],
    }
}

/// The last steps are: the fault has acted, the next attempt has come, the release, and a wait.
fn document(request: &Request, fault: Fault) -> Value {
    let elects = fault == Fault::Freeze && request.to.is_none();
    // Each timeout has a length of its own, and a session outlasts them.
    let mut document = json!({
        "cluster": { "brokers": 1, "controllers": if elects { 3 } else { 1 }, "config": {
            "replica.socket.timeout.ms": 3_000, "request.timeout.ms": 7_000, "controller.socket.timeout.ms": 12_000,
            "broker.heartbeat.interval.ms": 1_000, "broker.session.timeout.ms": 20_000,
            "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "transaction.state.log.num.partitions": 1, "transaction.state.log.min.isr": 1,
        } },
        "topics": [{ "name": "t", "assignment": [[1]] }],
    });
    for (pointer, value) in &request.parts {
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        match document.pointer_mut(parent).unwrap() {
            Value::Array(items) => items.push(value.clone()),
            object => object[key] = value.clone(),
        }
    }

    let selector =
        json!({ "api": request.api, "from": request.from, "to": request.to.unwrap_or("controllers") });
    let mut first = selector.clone();
    match fault {
        Fault::Drop => (first["do"], first["close"]) = (json!("drop_request"), json!(false)),
        Fault::Freeze if elects => first["do"] = json!({ "pause": "receiver", "for": "2m" }),
        // Nobody replaces this peer, so it wakes just after the sender should have given up.
        Fault::Freeze => first["do"] = json!({ "pause": "receiver", "for": "7500ms" }),
    }
    let mut next = selector;
    next["do"] = json!({ "delay": "1ms" });

    let mut steps = vec![json!({ "wait": "1s" })];
    steps.extend_from_slice(&request.before);
    steps.push(json!({ "intercept": first, "as": "first" }));
    steps.extend_from_slice(&request.trigger);
    steps.extend([
        json!({ "expect": { "intercept": "first", "hits": 1 } }),
        json!({ "intercept": next, "as": "next" }),
        json!({ "expect": { "intercept": "next", "hits": 1 } }),
        json!({ "heal": "everything" }),
        json!({ "wait": "3s" }),
    ]);
    document["steps"] = steps.into();
    document
}

fn compare_row(channel: ChannelId, version: &str) {
    let mut problems = Vec::new();
    for request in requests_of(channel) {
        for (fault, word) in [(Fault::Drop, "dropped"), (Fault::Freeze, "frozen")] {
            let kind = if channel == ChannelId::Quorum { "QuorumFetch" } else { request.api };
            let name = format!("{kind}-{word}");
            let mut document = document(&request, fault);
            document["cluster"]["version"] = json!(version);

            let pair = Pair::load(&name, version, &document);
            problems.extend(pair.differences().into_iter().map(|problem| format!("{name}: {problem}")));

            let until_next_attempt = |seconds: &[f64]| seconds[seconds.len() - 3];
            let on_kafka = until_next_attempt(pair.kafka.step_seconds());
            let on_core = until_next_attempt(pair.run_core().step_seconds());
            println!("{name}: the next attempt comes after {on_core:.2} s, on Kafka after {on_kafka:.2} s");

            let has_election = fault == Fault::Freeze && request.to.is_none();
            if on_kafka < 1.0 || !has_election && (on_core - on_kafka).abs() > TOLERANCE_SECONDS {
                problems.push(format!("{name}: {on_core:.2} s on the core, {on_kafka:.2} s on Kafka"));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

macro_rules! rows {
    ($($name:ident: $channel:expr, $version:literal;)*) => {$(
        #[test]
        fn $name() {
            compare_row($channel, $version);
        }
    )*};
}

rows! {
    fetcher: ChannelId::Fetcher { leader: 1 }, "4.3.1";
    quorum: ChannelId::Quorum, "4.3.1";
    heartbeat: ChannelId::Heartbeat, "4.3.1";
    heartbeat_of_kafka_3: ChannelId::Heartbeat, "3.9.1";
    alter_partition: ChannelId::AlterPartition, "4.3.1";
    forwarding: ChannelId::Forwarding, "4.3.1";
    directory_assignments: ChannelId::DirectoryAssignments, "4.3.1";
    controller_registration: ChannelId::ControllerRegistration, "4.3.1";
    verification: ChannelId::Verification, "4.3.1";
    markers: ChannelId::Markers, "4.3.1";
    markers_of_kafka_3: ChannelId::Markers, "3.9.1";
}
