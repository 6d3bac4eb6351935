//! Tests of a consumer against a scripted cluster.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use wire::error::ErrorCode;
use wire::sans_io::Nanos;
use wire::sorted::SortedMap;
use wire::{ApiKey, Uuid};

use crate::Process;
use crate::event::{ClientEvent, MessageId, ResetReason, TopicPartition};
use crate::mutant::Mutants;
use crate::testing::{FakeCluster, RequestAction, TOPIC, bootstrap, ms, rng, settings};
use crate::workload::{
    Assignment, Commit, ConsumerClient, ConsumerSpec, From, Names, ReaderClient, ReaderSpec,
};

fn spec(from: From, config: &[(&str, &str)]) -> ConsumerSpec {
    ConsumerSpec {
        name: "billing".into(),
        bootstrap: bootstrap(),
        assignment: Assignment::Topics(vec![TOPIC.into()]),
        from,
        processing: Nanos::ZERO,
        commit: Commit::Auto,
        names: Names::new(vec!["shop".into()]),
        config: settings(config),
        mutants: Mutants::NONE,
    }
}

fn process(spec: ConsumerSpec) -> Process {
    Process::Consumer(Box::new(ConsumerClient::new(spec, rng(1)).unwrap()))
}

fn resets(fake: &FakeCluster) -> Vec<(Option<i64>, i64, ResetReason)> {
    let reset = |event: &ClientEvent| match event {
        ClientEvent::PositionReset { from, to, reason, .. } => Some((*from, *to, *reason)),
        _ => None,
    };
    fake.events.iter().filter_map(|(_, event)| reset(event)).collect()
}

fn failure(fake: &FakeCluster) -> Option<(&'static str, alloc::string::String)> {
    fake.events.iter().find_map(|(_, event)| match event {
        ClientEvent::ConsumerFailed { error, message } => Some((error.name(), message.clone())),
        _ => None,
    })
}

#[test]
fn reads_everything_in_order_from_all_leaders() {
    for sessions in [true, false] {
        let mut fake = FakeCluster::new(3, 3);
        fake.sessions = sessions;
        for partition in 0..3 {
            fake.produce(partition, &["shop-0", "shop-1"]);
        }
        let mut billing = process(spec(From::Beginning, &[]));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(500));
        fake.produce(1, &["shop-2", "shop-3"]);
        fake.run(&mut billing, ms(2000));
        assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)], "sessions: {sessions}");
        assert_eq!(fake.polled(1), vec![(0, 0), (1, 1), (2, 2), (3, 3)]);
        assert_eq!(fake.polled(2), vec![(0, 0), (1, 1)]);
        // Long polling keeps the number of fetches low.
        assert!(fake.count(ApiKey::Fetch) < 40, "{}", fake.count(ApiKey::Fetch));
    }
}

#[test]
fn starts_at_the_configured_position() {
    let at = |offset: i64| From::Offsets(SortedMap::from([(TopicPartition::new(TOPIC, 0), offset)]));
    let earliest: &[(&str, &str)] = &[("auto.offset.reset", "earliest")];
    type Case<'a> = (From, &'a [(&'a str, &'a str)], Vec<i64>);
    let cases: Vec<Case<'_>> = vec![
        (From::Beginning, &[], vec![0, 1, 2, 3]),
        (From::End, earliest, vec![3]),
        (From::Reset, &[], vec![3]),
        (From::Reset, earliest, vec![0, 1, 2, 3]),
        // The batch starts at 0; records below the position are dropped.
        (at(1), &[], vec![1, 2, 3]),
        (at(3), &[], vec![3]),
    ];
    for (from, config, offsets) in cases {
        let mut fake = FakeCluster::new(1, 1);
        fake.produce(0, &["shop-0", "shop-1", "shop-2"]);
        let reported = alloc::format!("{from:?} {config:?}");
        let mut billing = process(spec(from, config));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(1000));
        fake.produce(0, &["shop-3"]);
        fake.run(&mut billing, ms(3000));
        assert_eq!(fake.polled(0).iter().map(|polled| polled.0).collect::<Vec<_>>(), offsets, "{reported}");
    }
}

/// No record is that recent yet, so the lookup is retried, and records that arrived meanwhile are read.
#[test]
fn by_duration_reset_on_idle_topic_is_retried_after_request_timeout() {
    let mut fake = FakeCluster::new(1, 1);
    let mut billing = process(spec(From::Reset, &[("auto.offset.reset", "by_duration:PT25S")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(10_000));
    fake.produce(0, &["shop-0"]);
    fake.run(&mut billing, ms(29_000));
    assert_eq!((fake.polled(0), fake.count(ApiKey::ListOffsets)), (vec![], 1));
    fake.run(&mut billing, ms(31_000));
    assert_eq!((fake.polled(0), fake.count(ApiKey::ListOffsets)), (vec![(0, 0)], 2));
}

/// The new topic has the same leader and epoch as the deleted one; only the id differs.
#[test]
fn recreated_topic_is_read_from_the_reset_position() {
    for sessions in [true, false] {
        let mut fake = FakeCluster::new(1, 2);
        fake.sessions = sessions;
        fake.produce(0, &["shop-0", "shop-1"]);
        let mut billing = process(spec(From::Beginning, &[("auto.offset.reset", "earliest")]));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(1_000));
        fake.topic_id = Uuid([8; 16]);
        fake.partitions = FakeCluster::new(1, 2).partitions;
        fake.produce(0, &["shop-2"]);
        fake.run(&mut billing, ms(5_000));
        assert_eq!(fake.polled(0), vec![(0, 0), (1, 1), (0, 2)], "sessions: {sessions}");
    }
}

#[test]
fn foreign_values_are_returned_unchanged() {
    let mut fake = FakeCluster::new(1, 1);
    fake.produce(0, &["shop-0", "hello", "shop-1"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(500));
    let polled = fake.events.iter().find_map(|(_, event)| match event {
        ClientEvent::Polled(polled) => Some(polled.clone()),
        _ => None,
    });
    let polled = polled.unwrap();
    assert_eq!(polled.records[1].message, MessageId { client: MessageId::FOREIGN, number: 0 });
    assert_eq!(&polled.foreign[0][..], b"hello");
}

#[test]
fn a_position_out_of_range_is_reset_or_raised() {
    let from = || From::Offsets(SortedMap::from([(TopicPartition::new(TOPIC, 0), 99)]));
    for (policy, expected) in [("earliest", 0), ("latest", 2)] {
        let mut fake = FakeCluster::new(1, 1);
        fake.produce(0, &["shop-0", "shop-1"]);
        let mut billing = process(spec(from(), &[("auto.offset.reset", policy)]));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(500));
        assert_eq!(resets(&fake), vec![(Some(99), expected, ResetReason::OutOfRange)], "{policy}");
    }
    let mut fake = FakeCluster::new(1, 1);
    let mut billing = process(spec(from(), &[("auto.offset.reset", "none")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(500));
    let (error, text) = failure(&fake).unwrap();
    assert_eq!(error, "OFFSET_OUT_OF_RANGE");
    assert_eq!(
        text,
        "Fetch position FetchPosition{offset=99, offsetEpoch=Optional.empty, currentLeader=LeaderAndEpoch{leader=\
         Optional[broker-1:9092 (id: 1 rack: null isFenced: false)], epoch=0}} is out of range for partition t-0"
    );
    assert_eq!(fake.exit, Some(1));
}

#[test]
fn no_position_and_no_policy_is_an_exception() {
    let mut fake = FakeCluster::new(1, 1);
    let mut billing = process(spec(From::Reset, &[("auto.offset.reset", "none")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(500));
    let text = "Undefined offset with no reset policy for partitions: [t-0]";
    assert_eq!(failure(&fake).unwrap().1, text);
}

/// The consumer has read to 4 in epoch 0. In the next leader's log that epoch ends at 2, followed by other
/// records.
fn truncated(policy: &str) -> FakeCluster {
    let mut fake = FakeCluster::new(2, 1);
    fake.produce(0, &["shop-0", "shop-1"]);
    fake.produce(0, &["shop-2", "shop-3"]);
    let mut billing = process(spec(From::Beginning, &[("auto.offset.reset", policy)]));
    if policy == "none" {
        billing = process(spec(From::Beginning, &[("auto.offset.reset", policy)]));
    }
    fake.start(&mut billing);
    fake.run(&mut billing, ms(500));
    assert_eq!(fake.polled(0).len(), 4);
    fake.partitions[0].truncate(2);
    fake.partitions[0].elect(2);
    fake.produce(0, &["shop-7", "shop-8", "shop-9"]);
    fake.run(&mut billing, ms(3000));
    fake
}

#[test]
fn a_truncation_is_detected_by_the_leader_epoch() {
    let fake = truncated("latest");
    assert_eq!(fake.count(ApiKey::OffsetForLeaderEpoch), 1);
    assert!(resets(&fake).contains(&(Some(4), 2, ResetReason::Truncation)), "{:?}", resets(&fake));
    assert_eq!(fake.polled(0)[4..], [(2, 7), (3, 8), (4, 9)]);

    let fake = truncated("none");
    assert_eq!(
        failure(&fake).unwrap().1,
        "Truncated partitions detected with divergent offsets {t-0=OffsetAndMetadata{offset=2, leaderEpoch=0, \
         metadata=''}}"
    );
}

#[test]
fn position_is_kept_if_the_new_leader_log_matches() {
    let mut fake = FakeCluster::new(2, 1);
    fake.produce(0, &["shop-0", "shop-1"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(500));
    fake.partitions[0].elect(2);
    fake.produce(0, &["shop-2"]);
    fake.run(&mut billing, ms(3000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1), (2, 2)]);
    assert_eq!(fake.count(ApiKey::OffsetForLeaderEpoch), 1);
    let requested_from_old =
        fake.seen.iter().filter(|seen| seen.node == 1 && seen.key == ApiKey::Fetch).count();
    assert!(requested_from_old < 12, "{requested_from_old} fetches from the old leader");
}

#[test]
fn waits_for_a_leader_and_for_a_topic() {
    let mut fake = FakeCluster::new(2, 1);
    fake.topic_exists = false;
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(3000));
    fake.topic_exists = true;
    fake.partitions[0].leader = -1;
    fake.produce(0, &["shop-0"]);
    fake.run(&mut billing, ms(6000));
    assert!(fake.polled(0).is_empty());
    fake.partitions[0].elect(2);
    fake.run(&mut billing, ms(9000));
    assert_eq!(fake.polled(0), vec![(0, 0)]);
}

#[test]
fn resumes_after_broker_kill() {
    let mut fake = FakeCluster::new(3, 1);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(1000));
    fake.kill(1);
    fake.run(&mut billing, ms(5000));
    fake.partitions[0].elect(3);
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(10_000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
}

#[test]
fn preferred_read_replica_is_used_until_metadata_max_age() {
    let requested = |fake: &FakeCluster, node: i32| {
        fake.seen.iter().filter(|seen| seen.node == node && seen.key == ApiKey::Fetch).count()
    };
    let mut fake = FakeCluster::new(2, 1);
    fake.preferred_replica = Some(2);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(From::Beginning, &[("metadata.max.age.ms", "10000")]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(9_000));
    assert_eq!(fake.polled(0), vec![(0, 0)]);
    assert_eq!(requested(&fake, 1), 1, "one fetch goes to the leader");
    fake.run(&mut billing, ms(19_000));
    assert_eq!(requested(&fake, 1), 2, "another fetch goes to the leader when the preferred replica expires");
    fake.kill(2);
    fake.preferred_replica = None;
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(30_000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
}

#[test]
fn unresponsive_leader_costs_one_request_timeout() {
    let mut fake = FakeCluster::new(2, 1);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(1000));
    fake.unresponsive.push(1);
    fake.run(&mut billing, ms(2000));
    fake.partitions[0].elect(2);
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(28_000));
    assert_eq!(fake.polled(0).len(), 1, "the consumer has not detected the leader change yet");
    fake.run(&mut billing, ms(35_000));
    assert_eq!(fake.polled(0).len(), 2);
}

#[test]
fn polls_at_most_max_poll_records_and_processes_them_one_by_one() {
    let mut fake = FakeCluster::new(1, 1);
    let values: Vec<_> = (0..12).map(|n| alloc::format!("shop-{n}")).collect();
    let values: Vec<_> = values.iter().map(alloc::string::String::as_str).collect();
    fake.produce(0, &values);
    let spec = ConsumerSpec {
        processing: Nanos::from_millis(100),
        ..spec(From::Beginning, &[("max.poll.records", "5")])
    };
    let mut billing = process(spec);
    fake.start(&mut billing);
    fake.run(&mut billing, ms(5000));
    let polls: Vec<(usize, u64)> = fake
        .events
        .iter()
        .filter_map(|(at, event)| match event {
            ClientEvent::Polled(polled) => {
                assert_eq!(polled.processing_from, *at);
                Some((polled.records.len(), at.0 / 1_000_000))
            }
            _ => None,
        })
        .collect();
    assert_eq!(polls.iter().map(|poll| poll.0).collect::<Vec<_>>(), [5, 5, 2]);
    assert_eq!((polls[1].1 - polls[0].1, polls[2].1 - polls[1].1), (500, 500));
    assert_eq!(fake.polled(0).len(), 12);
}

/// If records of the old leader advanced the position during a fetch from the new one, the new session would
/// be stale. The processing time per record determines when the application polls.
#[test]
fn buffered_records_are_consumed_before_fetching_from_new_leader() {
    for millis in 5..25 {
        let mut fake = FakeCluster::new(2, 1);
        let values: Vec<_> = (0..300).map(|n| alloc::format!("shop-{n}")).collect();
        let values: Vec<_> = values.iter().map(alloc::string::String::as_str).collect();
        fake.produce(0, &values);
        let config = [("max.poll.records", "1"), ("metadata.max.age.ms", "1000")];
        let processing = Nanos::from_millis(millis);
        let mut billing = process(ConsumerSpec { processing, ..spec(From::Beginning, &config) });
        fake.start(&mut billing);
        fake.run(&mut billing, ms(700));
        fake.partitions[0].elect(2);
        fake.run(&mut billing, ms(8_000));
        fake.produce(0, &["shop-300"]);
        fake.run(&mut billing, ms(10_000));
        assert_eq!(fake.polled(0).len(), 301, "{millis} ms");
    }
}

#[test]
fn corrupt_batch_fails_the_poll() {
    let mut fake = FakeCluster::new(1, 1);
    fake.produce(0, &["shop-0"]);
    let mut bytes = fake.partitions[0].log[0].to_bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    fake.partitions[0].log[0] = wire::Rope::from(bytes::Bytes::from(bytes));
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(1000));
    let (_, text) = failure(&fake).unwrap();
    assert!(text.starts_with("Record batch for partition t-0 at offset 0 is invalid, cause:"), "{text}");
}

#[test]
fn evicted_fetch_session_is_recreated() {
    let mut fake = FakeCluster::new(1, 1);
    fake.produce(0, &["shop-0"]);
    let mut next = 0;
    fake.rule = Box::new(move |seen| {
        next += usize::from(seen.key == ApiKey::Fetch);
        if seen.key == ApiKey::Fetch && next == 2 {
            RequestAction::Reject(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)
        } else {
            RequestAction::Respond
        }
    });
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(300));
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(2000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
}

#[test]
fn survives_corrupt_responses() {
    for seed in 0..300 {
        let mut fake = FakeCluster::new(2, 2);
        fake.produce(0, &["shop-0", "shop-1"]);
        fake.produce(1, &["shop-2"]);
        fake.mangle = Some(rng(seed));
        let mut billing = process(spec(From::Beginning, &[]));
        fake.start(&mut billing);
        fake.run(&mut billing, ms(2000));
        fake.partitions[0].elect(2);
        fake.run(&mut billing, ms(5000));
    }
}

#[test]
fn stop_closes_sessions_and_exits() {
    let mut fake = FakeCluster::new(1, 1);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(300));
    fake.stop(&mut billing);
    fake.run(&mut billing, ms(1000));
    assert_eq!(fake.exit, Some(0));
    assert!(matches!(fake.events.last(), Some((_, ClientEvent::ClientClosed))));
}

/// A new leader rejects end offset lookups (KIP-207) but still serves fetches.
#[test]
fn reader_continues_after_end_offset_lookup_fails() {
    let mut fake = FakeCluster::new(1, 1);
    fake.produce(0, &["shop-0", "shop-1"]);
    let mut requested = 0;
    fake.rule = Box::new(move |seen| {
        requested += u32::from(seen.key == ApiKey::ListOffsets);
        let is_end = seen.key == ApiKey::ListOffsets && requested == 2;
        if is_end { RequestAction::Reject(ErrorCode::OFFSET_NOT_AVAILABLE) } else { RequestAction::Respond }
    });
    let mut reader = reader(vec![TOPIC.into()]);
    fake.start(&mut reader);
    fake.run(&mut reader, ms(60));
    assert_eq!(fake.polled(0).len(), 2);
    fake.produce(0, &["shop-2"]);
    fake.run(&mut reader, ms(5000));
    assert_eq!(fake.exit, Some(0));
    assert_eq!(fake.polled(0).len(), 3);
}

fn reader(topics: Vec<alloc::sync::Arc<str>>) -> Process {
    let spec = ReaderSpec {
        name: "reader".into(),
        bootstrap: bootstrap(),
        topics,
        names: Names::new(vec!["shop".into()]),
        config: settings(&[]),
    };
    Process::Reader(Box::new(ReaderClient::new(spec, rng(1)).unwrap()))
}

#[test]
fn reader_reads_to_the_end_and_exits() {
    let mut fake = FakeCluster::new(3, 3);
    fake.produce(0, &["shop-0", "shop-1"]);
    fake.produce(2, &["shop-2"]);
    let mut reader = reader(vec![TOPIC.into(), "nothing".into()]);
    fake.start(&mut reader);
    fake.run(&mut reader, ms(5000));
    assert_eq!(fake.exit, Some(0));
    assert_eq!((fake.polled(0).len(), fake.polled(1).len(), fake.polled(2).len()), (2, 0, 1));
}

/// Runs a consumer whose leader, broker 1, has closed its connections and is missing from the metadata.
fn after_leader_left_metadata() -> (FakeCluster, Process) {
    let mut fake = FakeCluster::new(2, 1);
    fake.produce(0, &["shop-0"]);
    let mut billing = process(spec(From::Beginning, &[]));
    fake.start(&mut billing);
    fake.run(&mut billing, ms(1_000));
    fake.fenced.push(1);
    fake.kill(1);
    fake.run(&mut billing, ms(5_000));
    (fake, billing)
}

#[test]
fn fetches_from_a_leader_that_has_left_the_metadata() {
    let (mut fake, mut billing) = after_leader_left_metadata();
    fake.down.clear();
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(8_000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
}

#[test]
fn leader_that_has_left_the_metadata_is_given_up_for_its_successor() {
    let (mut fake, mut billing) = after_leader_left_metadata();
    fake.partitions[0].elect(2);
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(9_000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);

    // Each further attempt to connect to broker 1 would request a metadata update.
    let requests = fake.count(ApiKey::Metadata);
    fake.run(&mut billing, ms(30_000));
    assert_eq!(fake.count(ApiKey::Metadata), requests);
}

#[test]
fn position_is_validated_by_a_leader_that_has_left_the_metadata() {
    let (mut fake, mut billing) = after_leader_left_metadata();
    fake.fenced.clear();
    fake.down.clear();
    fake.run(&mut billing, ms(7_000));

    // The lost connection makes the consumer refresh its metadata, which has a new leader epoch.
    fake.partitions[0].elect(1);
    fake.kill(1);
    fake.down.clear();
    fake.rule = Box::new(|seen| match seen.key {
        ApiKey::OffsetForLeaderEpoch if seen.at < ms(12_000) => RequestAction::Disconnect,
        _ => RequestAction::Respond,
    });
    fake.run(&mut billing, ms(8_000));
    assert!(fake.count(ApiKey::OffsetForLeaderEpoch) > 0);

    fake.fenced.push(1);
    fake.produce(0, &["shop-1"]);
    fake.run(&mut billing, ms(16_000));
    assert_eq!(fake.polled(0), vec![(0, 0), (1, 1)]);
}
