//! Loads a `__consumer_offsets` partition written by Apache Kafka 4.3.1.

use alloc::vec::Vec;

use bytes::Bytes;
use codecs::StdCodecs;
use wire::Rope;
use wire::sorted::SortedMap;

use wire::records::OffsetCommitValue;

use super::offsets::{OffsetKey, Offsets};
use super::{GroupShard, classic::State};
use crate::coordinator::runtime::{BatchInfo, replay};
use crate::event::TopicPartition;

/// The log comes from a session with a Java consumer of each protocol, a perf test, librdkafka and the admin
/// tools. Deleted groups are absent; empty groups keep their generation and offsets.
#[test]
fn groups_written_by_kafka_are_loaded() {
    let log = test_data::file("coordinators/broker-2/__consumer_offsets-0/00000000000000000000.log");
    let mut shard = GroupShard::empty();
    assert_eq!(replay(&mut shard, &StdCodecs, &Rope::from(Bytes::from(log)), None), Some(31));
    shard.offsets.on_commit(31);
    let classic: Vec<(&str, State, i32)> =
        shard.classic.iter().map(|group| (&*group.id, group.state, group.generation)).collect();
    assert_eq!(classic, [("kg", State::Empty, 2), ("perf-consumer-26498", State::Empty, 2)]);
    assert!(shard.consumer.get("live848").is_some(), "the empty KIP-848 group is loaded");
    let at = TopicPartition { topic: "purchases".into(), partition: 0 };
    let offsets = |group| shard.offsets.all_stable(group);
    assert_eq!(offsets("perf-consumer-26498"), SortedMap::from([(at.clone(), 15_419)]));
    assert_eq!(offsets("live848"), SortedMap::from([(at, 8)]));
    assert_eq!(offsets("live"), SortedMap::new(), "the offsets were deleted with the group");
}

/// Both offset key types have the same fields. A group's key is not an offset key.
#[test]
fn both_offset_key_types_are_parsed() {
    let bytes = |kind: u8| [&[0, kind][..], b"\0\x01g\0\x01t\0\0\0\x07"].concat();
    let key = OffsetKey { group: "g".into(), topic: "t".into(), partition: 7 };
    for kind in [0, 1] {
        assert_eq!(OffsetKey::read(&bytes(kind)), Some(Ok(key.clone())));
    }
    assert_eq!(OffsetKey::read(&bytes(2)), None);
    assert_eq!(OffsetKey::read(b"\0"), None);
    assert!(matches!(OffsetKey::read(&bytes(1)[..5]), Some(Err(_))));
}

/// A transaction's offset is applied when the marker is appended, and becomes visible when the marker is
/// committed.
#[test]
fn transactional_offset_is_uncommitted_until_its_marker_commits() {
    let mut offsets = Offsets::default();
    let key = OffsetKey { group: "g".into(), topic: "t".into(), partition: 0 };
    let put = |offsets: &mut Offsets, at: i64, offset: i64, transactional: bool| {
        let (producer_id, producer_epoch) = if transactional { (9, 1) } else { (-1, -1) };
        let batch = BatchInfo { producer_id, producer_epoch, transactional, offset: at, timestamp: 0 };
        offsets.replay(&batch, &key, Some(&OffsetCommitValue { offset, ..OffsetCommitValue::default() }));
    };
    let visible = |offsets: &Offsets| {
        let offset = |found: Option<&super::offsets::Committed>| found.map(|found| found.offset);
        let (stable, newest) = (offsets.stable("g", "t", 0), offsets.newest("g", "t", 0));
        let (unstable, uncommitted) =
            (offsets.is_unstable("g", "t", 0), offsets.has_uncommitted("g", "t", 0));
        (offset(stable), offset(newest), unstable, uncommitted)
    };
    put(&mut offsets, 0, 4, false);
    assert_eq!(visible(&offsets), (None, Some(4), false, true));
    offsets.on_commit(1);
    assert_eq!(visible(&offsets), (Some(4), Some(4), false, false));
    put(&mut offsets, 1, 7, true);
    offsets.on_commit(2);
    assert_eq!(visible(&offsets), (Some(4), Some(4), true, false));
    offsets.end_transaction(9, true, 2);
    assert_eq!(visible(&offsets), (Some(4), Some(7), false, true));
    offsets.on_commit(3);
    assert_eq!(visible(&offsets), (Some(7), Some(7), false, false));
}

/// Deleting a topic removes all its offsets, and a transaction that commits afterwards does not restore them.
#[test]
fn tombstone_removes_offsets_of_open_transactions() {
    let mut offsets = Offsets::default();
    let key = OffsetKey { group: "g".into(), topic: "t".into(), partition: 0 };
    let batch = |producer_id: i64, offset: i64| BatchInfo {
        producer_id,
        producer_epoch: 0,
        transactional: producer_id >= 0,
        offset,
        timestamp: 0,
    };
    offsets.replay(
        &batch(9, 0),
        &key,
        Some(&OffsetCommitValue { offset: 7, ..OffsetCommitValue::default() }),
    );
    assert!(offsets.has_pending("g"));
    offsets.replay(&batch(-1, 1), &key, None);
    assert!(!offsets.has_pending("g"));
    offsets.end_transaction(9, true, 2);
    offsets.on_commit(3);
    assert_eq!((offsets.stable("g", "t", 0), offsets.has_offsets("g")), (None, false));
}
