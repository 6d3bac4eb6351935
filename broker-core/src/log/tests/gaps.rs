//! Gaps between segments after an unclean shutdown: gaps from compaction are kept, and a lost tail truncates
//! the log.

use super::*;

/// Recovers segments that have a batch of one record at each of these offsets. Returns the log end offset.
fn recovered_end_offset(segments: &[(i64, &[i64])], compaction: Compaction) -> i64 {
    let mut disk = MemDisk::new();
    for (base, offsets) in segments {
        let mut content = Vec::new();
        for offset in *offsets {
            content.extend(offset.to_be_bytes());
            content.extend(&batch(1, 5, T0).to_bytes()[8..]);
        }
        disk.put(&segment::path(DIR, *base, "log"), content);
    }
    let state = LoadState { clean: false, ..LoadState::NEW };
    let opened = Log::open_with(DIR, LogConfig::default(), state, compaction, at_s(0), &mut disk, &StdCodecs);
    opened.unwrap().0.log_end_offset()
}

const NEVER: Compaction = Compaction { possible: false, up_to: 0 };
const POSSIBLE: Compaction = Compaction { possible: true, up_to: 0 };

#[test]
fn gap_truncates_a_log_that_was_never_compacted() {
    let segments: [(i64, &[i64]); 3] = [(0, &[0, 1]), (5, &[5]), (9, &[9])];
    assert_eq!(recovered_end_offset(&segments, NEVER), 2);
    assert_eq!(recovered_end_offset(&segments, Compaction { up_to: 5, ..NEVER }), 6);
    assert_eq!(recovered_end_offset(&segments, POSSIBLE), 10);
}

#[test]
fn offsets_that_are_missing_within_a_segment_prove_compaction() {
    assert_eq!(recovered_end_offset(&[(0, &[0, 2]), (5, &[5])], NEVER), 6);
}

#[test]
fn a_gap_without_a_record_after_it_is_a_lost_tail() {
    assert_eq!(recovered_end_offset(&[(0, &[0]), (5, &[]), (9, &[])], POSSIBLE), 1);
    assert_eq!(recovered_end_offset(&[(0, &[0]), (5, &[]), (9, &[9]), (10, &[])], POSSIBLE), 10);
    assert_eq!(recovered_end_offset(&[(0, &[0]), (5, &[])], Compaction { up_to: 5, ..POSSIBLE }), 5);
}
