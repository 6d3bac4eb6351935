//! Each event occurs where its meaning says, both for conditions and for the top-level key `sometimes`.

use std::collections::BTreeSet;

use account::InvariantOutcome;
use scenario::events::{EVENTS, EventKind};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use crate::outages::load;

struct Story {
    /// The keys that are merged into the scenario of [`load`]: brokers 1 and 2, the topic `orders` and its producer `shop`.
    changes: &'static str,
    has: &'static str,
    /// The events that one could expect here, but that mean something else.
    lacks: &'static str,
}

/// The events that no report of this test can have. `tests/interop` has those that need Apache Kafka or a program, and
/// `value_templates.rs` has the error with which `MessageUnencodable` ends a run.
const TESTED_ELSEWHERE: &str = "SegmentRolled RecordRead MessageUnencodable";

const STORIES: &[Story] = &[
    // As in Kafka, the first request for a producer id fails while the broker gets its block of ids.
    Story {
        changes: r#"{ "steps": [{ "wait": "1s" }, { "stop": "shop" }] }"#,
        has: "MessagesMade ProducerIdentity BatchSent BatchAcked RecordsAppended HighWatermarkAdvanced ClientClosed \
              MetadataAppended MetadataCommitted EndOffset EndReached RequestFailed",
        lacks: "Polled BatchRetried BatchFailed MessageNamed",
    },
    // The controller shrinks the ISR, and no leader asks for it.
    Story {
        changes: r#"{ "steps": [{ "wait": "1s" }, { "kill": 1 }, { "wait": "11s" }] }"#,
        has: "TimerExpired BrokerFenced PartitionChanged LeaderChanged IsrShrunk BecameLeader",
        lacks: "ElectionWon LeaderResigned PartitionOffline UncleanElection ReplicasChanged ControlledShutdownStarted",
    },
    // The leader asks for both changes.
    Story {
        changes: r#"{ "cluster": { "config": { "replica.lag.time.max.ms": 1000 } },
            "steps": [{ "wait": "1s" }, { "pause": 2 }, { "wait": "3s" }, { "resume": 2 }, { "wait": "1s" }] }"#,
        has: "IsrShrunk IsrExpanded",
        lacks: "LeaderChanged BrokerFenced BecameLeader",
    },
    Story {
        changes: r#"{ "steps": [{ "wait": "1s" }, { "roll": 1 }] }"#,
        has: "ControlledShutdownStarted BrokerInControlledShutdown ControlledShutdownCompleted LogFlushed Started LogOpened \
              BrokerRegistered BrokerUnfenced BecameFollower",
        lacks: "RecoveryStarted LogRecovered LogTruncated ElectionWon VotersChanged TopicCreated ConfigChanged",
    },
    Story {
        changes: r#"{ "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "unclean.leader.election.enable": true } }],
            "steps": [{ "stop": 2 }, { "wait": "1s" }, { "stop": 1 }, { "start": 2 }, { "wait": "2s" },
                { "command": "kafka-leader-election --bootstrap-server broker-2:9092 --election-type unclean --all-topic-partitions" },
                { "start": 1 }, { "wait": "3s" }] }"#,
        has: "PartitionOffline UncleanElection LeaderChanged LogTruncated",
        lacks: "ElectionWon",
    },
    Story {
        changes: r#"{ "topics": [{ "name": "orders", "assignment": [[1]] }],
            "steps": [{ "command": "kafka-reassign-partitions --bootstrap-server broker-1:9092 --execute --reassignment-json-file plan",
                "files": { "plan": { "version": 1, "partitions": [{ "topic": "orders", "partition": 0, "replicas": [1, 2] }] } } },
                { "wait": "1s" }] }"#,
        has: "ReplicasChanged IsrExpanded",
        lacks: "LeaderChanged IsrShrunk LogMoved",
    },
    Story {
        changes: r#"{ "cluster": { "config": { "log.dirs": "/a,/b" } }, "steps": [{ "wait": "1s" },
            { "command": "kafka-reassign-partitions --bootstrap-server broker-1:9092 --execute --reassignment-json-file plan",
                "files": { "plan": { "version": 1, "partitions": [{ "topic": "orders", "partition": 0, "replicas": [1, 2], "log_dirs": ["/b", "/a"] }] } } },
            { "wait": "3s" }] }"#,
        has: "LogMoveStarted LogMoved",
        lacks: "ReplicasChanged PartitionChanged LogDirOffline",
    },
    Story {
        changes: r#"{ "steps": [{ "wait": "1s" }, { "disk": { "node": 2, "fault": "write_error", "partition": "orders-0" } }, { "wait": "1s" }] }"#,
        has: "LogDirOffline",
        lacks: "PartitionOffline",
    },
    Story {
        changes: r#"{ "cluster": { "host": { "recovery": "1KiB/s" } }, "steps": [{ "wait": "5s" }, { "kill": 2 },
            { "disk": { "node": 2, "fault": "bit_flip", "partition": "orders-0" } }, { "start": 2 }, { "wait": "12s" }] }"#,
        has: "RecoveryStarted LogRecovered",
        lacks: "LogTruncated",
    },
    Story {
        changes: r#"{ "steps": [{ "stop": 2 }, { "wait": "5s" }, { "disk": { "node": 1, "fault": "bit_flip", "partition": "orders-0" } },
            { "start": 2 }, { "wait": "2s" }] }"#,
        has: "FetchFailed",
        lacks: "ProduceRefused",
    },
    Story {
        changes: r#"{ "cluster": { "brokers": { "1": {}, "2": {}, "3": { "start": "later" } } },
            "steps": [{ "wipe": 3, "cluster_id": "other" }, { "start": 3 }, { "wait": "2s" }] }"#,
        has: "Warning",
        lacks: "BrokerRegistered",
    },
    Story {
        changes: r#"{ "steps": [{ "intercept": { "api": "Produce", "do": "drop_response", "close": true } }, { "wait": "1s" }] }"#,
        has: "BatchRetried",
        lacks: "BatchFailed ProduceRefused",
    },
    Story {
        changes: r#"{ "cluster": { "config": { "log.retention.check.interval.ms": 1000, "log.initial.task.delay.ms": 0,
                "producer.id.expiration.ms": 1000, "producer.id.expiration.check.interval.ms": 1000 } },
            "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "retention.ms": 4000 } }],
            "clients": { "shop": { "producer": { "count": 1 } } }, "steps": [{ "wait": "7s" }] }"#,
        has: "ProducerExpired SegmentsDeleted LogStartOffsetAdvanced",
        lacks: "LogTruncated LogCleaned",
    },
    Story {
        changes: r#"{ "cluster": { "config": { "log.cleaner.backoff.ms": 1000 } },
            "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "cleanup.policy": "compact", "segment.ms": 500 } }],
            "clients": { "shop": { "producer": { "keys": 1 } } }, "steps": [{ "wait": "3s" }] }"#,
        has: "LogCleaningBegan LogCleaned",
        lacks: "LogTruncated",
    },
    Story {
        changes: r#"{ "topics": [{ "name": "orders", "assignment": [[1, 2]], "config": { "max.message.bytes": 200 } }],
            "clients": { "shop": { "producer": { "size": 300, "count": 2, "config": { "linger.ms": 500, "delivery.timeout.ms": 2000, "request.timeout.ms": 1000 } } } },
            "steps": [{ "wait": "3s" }] }"#,
        has: "ProduceRefused BatchSplit BatchFailed",
        lacks: "BatchAcked ProducerFailed",
    },
    Story {
        changes: r#"{ "clients": { "shop": { "producer": { "count": 0, "rate": null } } }, "steps": [{ "send": "A" },
            { "command": "kafka-console-consumer --bootstrap-server broker-1:9092 --topic orders --partition 0 --offset 0 --max-messages 1" }] }"#,
        has: "MessageNamed RecordsPrinted",
        lacks: "Polled",
    },
    Story {
        changes: r#"{ "clients": { "shop": { "producer": { "size": 2000 } } }, "steps": [
            { "command": "kafka-configs --bootstrap-server broker-1:9092 --alter --entity-type clients --entity-name shop --add-config producer_byte_rate=100" },
            { "wait": "2s" }] }"#,
        has: "ClientThrottled",
        lacks: "ProduceRefused",
    },
    Story {
        changes: r#"{ "cluster": { "security": { "users": { "eve": "secret" }, "authorizer": true } },
            "clients": { "shop": { "producer": { "user": "eve", "password": "wrong" } },
                "tail": { "consumer": { "partitions": ["orders-0"], "user": "eve" } } },
            "steps": [{ "wait": "2s" }] }"#,
        has: "ConnectionRefused AuthorizationDenied ConsumerFailed",
        lacks: "Polled",
    },
    Story {
        changes: r#"{ "steps": [
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --create --topic refunds --config retention.ms=1000" },
            { "command": "kafka-topics --bootstrap-server broker-1:9092 --delete --topic refunds" }] }"#,
        has: "TopicCreated ConfigChanged TopicDeleted",
        lacks: "PartitionChanged LeaderChanged PartitionOffline IsrShrunk IsrExpanded",
    },
    Story {
        changes: r#"{ "cluster": { "controllers": 3 }, "steps": [{ "cut": { "between": [{ "controller": "active" }, "rest"] } },
            { "wait": "5s" }, { "heal": "all" }, { "wait": "3s" }] }"#,
        has: "LeaderResigned ControllerResigned RaftRoleChanged VoteGranted ElectionWon ControllerActivated MetadataTruncated",
        lacks: "LeaderChanged BecameLeader VotersChanged",
    },
    Story {
        changes: r#"{ "cluster": { "config": { "metadata.log.max.record.bytes.between.snapshots": 100 } },
            "steps": [{ "wait": "2s" }, { "roll": 2 }] }"#,
        has: "SnapshotWritten SnapshotLoaded",
        lacks: "MetadataTruncated",
    },
    Story {
        changes: r#"{ "cluster": { "controllers": { "101": {}, "102": { "voter": false } },
                "config": { "controller.quorum.bootstrap.servers": "controller-101:9093", "controller.quorum.auto.join.enable": true } },
            "steps": [{ "wait": "3s" }] }"#,
        has: "VotersChanged",
        lacks: "ElectionWon",
    },
    Story {
        changes: r#"{ "clients": { "billing": { "consumer": { "topics": ["orders"], "group": "bills", "commit": "after" } } },
            "steps": [{ "wait": "5s" }, { "stop": "billing" },
                { "command": "kafka-consumer-groups --bootstrap-server broker-1:9092 --delete-offsets --group bills --topic orders" },
                { "command": "kafka-consumer-groups --bootstrap-server broker-1:9092 --delete --group bills" }] }"#,
        has: "CoordinatorLoaded GroupMemberJoined GroupStateChanged GroupJoined GroupAssigned PartitionsAssigned PositionReset \
              Polled OffsetsCommitted PartitionsRevoked GroupMemberLeft OffsetsRemoved GroupDeleted",
        lacks: "ConfigChanged PartitionChanged PartitionsLost CommitFailed CoordinatorUnloaded",
    },
    Story {
        changes: r#"{ "clients": { "billing": { "consumer": { "topics": ["orders"], "group": "bills", "commit": "after",
                "config": { "request.timeout.ms": 1000 } } } },
            "steps": [{ "wait": "4s" }, { "intercept": { "api": "OffsetCommit", "do": "drop_response" } }, { "wait": "2s" },
                { "intercept": { "api": "OffsetCommit", "do": { "error": "UNKNOWN_MEMBER_ID" } } }, { "wait": "4s" },
                { "stop": { "coordinator_of": "bills" } }] }"#,
        has: "CommitUnanswered CommitFailed CoordinatorUnloaded",
        lacks: "OffsetsRemoved GroupDeleted",
    },
    Story {
        changes: r#"{ "clients": { "billing": { "consumer": { "topics": ["orders"], "group": "bills", "commit": "none" } } },
            "steps": [{ "wait": "4s" }, { "remove_member": { "group": "bills" } }, { "wait": "4s" }] }"#,
        has: "PartitionsLost",
        lacks: "CommitFailed ConsumerFailed",
    },
    Story {
        changes: r#"{ "topics": [{ "name": "orders" }, { "name": "invoices" }],
            "clients": { "cashier": { "transactional": { "from": "orders", "to": "invoices", "group": "tills" } } },
            "steps": [{ "wait": "5s" }] }"#,
        has: "RecordsBuffered TransactionBegan TransactionStateChanged TransactionMarkerAppended TransactionCommitted \
              TransactionEnded",
        lacks: "TransactionAborted ProducerFailed SendBlocked",
    },
    Story {
        changes: r#"{ "cluster": { "config": { "auto.create.topics.enable": false } },
            "clients": { "cashier": { "transactional": { "from": "orders", "to": "absent", "group": "tills",
                "config": { "max.block.ms": 2000 } } } },
            "steps": [{ "wait": "5s" }] }"#,
        has: "SendBlocked",
        lacks: "TransactionCommitted",
    },
    Story {
        changes: r#"{ "topics": [{ "name": "orders" }, { "name": "invoices" }],
            "clients": { "cashier": { "transactional": { "from": "orders", "to": "invoices", "group": "tills", "abort_every": 1 } } },
            "steps": [{ "wait": "5s" }, { "intercept": { "api": "EndTxn", "do": { "error": "PRODUCER_FENCED" } } }, { "wait": "1s" }] }"#,
        has: "TransactionAborted ProducerFailed",
        lacks: "TransactionCommitted",
    },
    Story {
        changes: r#"{ "cluster": null, "topics": null,
            "clusters": { "a": { "brokers": 1, "topics": [{ "name": "orders" }] }, "b": { "brokers": 1 } },
            "clients": { "shop": { "producer": { "cluster": "a" } },
                "mm": { "mirror": { "properties": { "clusters": "a, b", "a->b.enabled": true } } } },
            "steps": [{ "wait": "1s" }] }"#,
        has: "Mirror",
        lacks: "IsrShrunk",
    },
];

#[test]
fn each_event_has_a_story() {
    let lists = STORIES.iter().map(|story| story.has).chain([TESTED_ELSEWHERE]);
    let told: BTreeSet<&str> = lists.flat_map(str::split_whitespace).collect();
    assert_eq!(told, EVENTS.iter().map(|kind| kind.name).collect());
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn each_story_has_its_events_and_lacks_the_others() {
    for story in STORIES {
        let names = |list: &'static str| list.split_whitespace().collect::<BTreeSet<&str>>();
        let (has, lacks) = (names(story.has), names(story.lacks));

        let occurred = occurring(story.changes, &has | &lacks);
        assert_eq!(occurred, has, "{}", story.changes);
    }
}

/// This also shows that the start of the cluster does not count.
#[test]
fn a_quiet_run_has_only_the_events_of_its_first_story() {
    let quiet = &STORIES[0];
    let occurred = occurring(quiet.changes, EVENTS.iter().map(|kind| kind.name).collect());
    assert_eq!(occurred, quiet.has.split_whitespace().collect());
}

#[test]
fn a_change_of_a_partition_counts_for_the_controller_and_for_both_leaders() {
    let of_node =
        |node: i32| json!({ "sometimes": { "node": node, "event": "IsrShrunk", "partition": "orders-0" } });
    let changes = json!({
        "cluster": { "brokers": 3 },
        "topics": [{ "name": "orders", "assignment": [[1, 2, 3]] }],
        "invariants": [of_node(101), of_node(1), of_node(2), of_node(3)],
        "steps": [{ "stop": 1 }],
    });

    let report = runner::run(&load(changes), &Setup::of_seed(1)).unwrap().report;
    let reached: Vec<bool> = report.invariants.iter().map(|it| is_reached(&it.outcome)).collect();
    assert_eq!(reached, [true, true, true, false]);
}

#[test]
fn a_report_says_that_an_election_is_the_quorums() {
    let scenario =
        load(json!({ "invariants": [{ "never": { "event": "ElectionWon" } }], "steps": [{ "stop": 1 }] }));
    let report = runner::run(&scenario, &Setup::of_seed(1)).unwrap().report;
    assert_eq!(report.invariants[0].name, "never event ElectionWon (in the controller quorum)");
}

/// Returns those of these events that occur in a story. Conditions and `sometimes` must agree on them.
fn occurring(changes: &str, names: BTreeSet<&'static str>) -> BTreeSet<&'static str> {
    let is_for_conditions = |name: &&str| EventKind::named(name).expect(name).is_for_conditions;
    let watched: Vec<&str> = names.iter().copied().filter(is_for_conditions).collect();
    let mut document: Value = serde_json::from_str(changes).expect(changes);
    document["invariants"] = watched.iter().map(|name| json!({ "sometimes": { "event": name } })).collect();

    let report = runner::run(&load(document), &Setup::of_seed(1)).expect(changes).report;
    assert_eq!(report.invariants.len(), watched.len());
    for (name, invariant) in watched.iter().zip(&report.invariants) {
        assert_eq!(
            is_reached(&invariant.outcome),
            report.coverage.events.contains(name),
            "{name} in {changes}"
        );
    }
    names.into_iter().filter(|name| report.coverage.events.contains(name)).collect()
}

fn is_reached(outcome: &InvariantOutcome) -> bool {
    matches!(outcome, InvariantOutcome::Reached { .. })
}
