use super::batch::Marker;
use super::*;
use codecs::StdCodecs;

fn batch(epoch: i16, first: i32, last: i32) -> ProducerBatch {
    ProducerBatch {
        id: 7,
        epoch,
        first_sequence: first,
        last_sequence: last,
        timestamp: 1000,
        transactional: false,
        control: false,
        marker: None,
    }
}

fn marker(epoch: i16, commit: bool, coordinator_epoch: i32) -> ProducerBatch {
    let marker = Some(Marker { commit, coordinator_epoch });
    ProducerBatch { control: true, transactional: true, marker, ..batch(epoch, -1, -1) }
}

/// Appends batches of one record each, sequence = offset.
fn after(epoch: i16, sequences: core::ops::RangeInclusive<i32>) -> ProducerStateManager {
    let mut producers = ProducerStateManager::default();
    for s in sequences {
        producers.on_append(&batch(epoch, s, s), i64::from(s), i64::from(s));
    }
    producers
}

#[test]
fn sequence_validation_matches_kafka() {
    let known = after(3, 0..=9);
    let duplicate = |n: i64| Ok(Some(Duplicate { first_offset: n, last_offset: n, timestamp: 1000 }));
    for (case, epoch, first, expected) in [
        ("the next", 3, 10, Ok(None)),
        ("the last again", 3, 9, duplicate(9)),
        ("the fifth last again", 3, 5, duplicate(5)),
        ("older than five", 3, 4, Err(ProducerError::OutOfOrder { last: 9 })),
        ("a gap", 3, 11, Err(ProducerError::OutOfOrder { last: 9 })),
        ("a new epoch at 0", 4, 0, Ok(None)),
        ("a new epoch elsewhere", 4, 1, Err(ProducerError::NewEpochNotAtZero { known: 3 })),
        ("an old epoch", 2, 10, Err(ProducerError::StaleEpoch { known: 3 })),
        ("an old epoch with a known sequence", 2, 9, Err(ProducerError::StaleEpoch { known: 3 })),
    ] {
        assert_eq!(known.check(&batch(epoch, first, first), Verification::Off), expected, "{case}");
    }
    assert_eq!(
        ProducerStateManager::default().check(&batch(3, 42, 42), Verification::Off),
        Ok(None),
        "without producer state, any sequence is accepted (KIP-360)"
    );
    let mut wrapped = ProducerStateManager::default();
    wrapped.on_append(&batch(0, i32::MAX - 1, i32::MAX), 0, 1);
    assert_eq!(wrapped.check(&batch(0, 0, 4), Verification::Off), Ok(None), "sequences wrap to 0");
}

#[test]
fn producers_expire_but_not_inside_a_transaction() {
    let mut producers = after(0, 0..=3);
    producers.on_append(&ProducerBatch { id: 8, transactional: true, ..batch(0, 0, 0) }, 4, 4);
    producers.expire(1000 + 86_400_000, 86_400_000);
    assert_eq!(producers.ids(), [(8, 0, 0)]);
    producers.on_append(&ProducerBatch { id: 8, ..marker(0, true, 0) }, 5, 5);
    producers.expire(1000 + 86_400_000, 86_400_000);
    assert_eq!(producers.ids(), []);
}

#[test]
fn snapshot_bytes_match_kafka_format() {
    let mut producers = ProducerStateManager::default();
    let last = ProducerBatch { id: 1000, timestamp: 1_700_000_000_005, ..batch(0, 0, 1) };
    producers.on_append(&last, 7, 8);
    let bytes = producers.snapshot(&StdCodecs);
    let hex: alloc::string::String = bytes.iter().map(|b| alloc::format!("{b:02x}")).collect();
    let golden = "000155d5deb10000000100000000000003e80000000000010000000000000008000000010000018bcfe56805ffffffffffffffffffffffff";
    assert_eq!(hex, golden);
    let restored = ProducerStateManager::restore(&bytes, 9, &StdCodecs).unwrap();
    assert_eq!(restored.by_id, producers.by_id);
    for i in 0..bytes.len() {
        let mut damaged = bytes.to_vec();
        damaged[i] ^= 4;
        assert!(ProducerStateManager::restore(&damaged, 9, &StdCodecs).is_none(), "byte {i}");
        assert!(ProducerStateManager::restore(&bytes[..i], 9, &StdCodecs).is_none(), "truncated at {i}");
    }
}
