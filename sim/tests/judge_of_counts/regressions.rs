//! Rare draws that have each shown a wrong count or verdict. A change of the generator gives them other scenarios.

use rayon::prelude::*;

use super::generator::{FIRST_HARSH_DRAW, FIRST_WAITING_DRAW};

fn assert_accepted(numbers: &[u64]) {
    let is_rejected = |number: &u64| !super::judge(*number).errors.is_empty();
    let rejected: Vec<u64> = numbers.par_iter().copied().filter(is_rejected).collect();
    assert!(rejected.is_empty(), "these draws are rejected: {rejected:?}");
}

fn harsh(number: u64) -> u64 {
    FIRST_HARSH_DRAW + number
}

fn waiting(number: u64) -> u64 {
    FIRST_WAITING_DRAW + number
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_read_is_judged_by_the_transaction_of_its_own_record() {
    assert_accepted(&[3_309, 13_212, 13_469, 14_432, 17_179, 57_834]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_loss_is_taken_back_when_a_power_loss_undoes_the_truncation() {
    assert_accepted(&[3_149, 11_021, 18_505, harsh(1_407), harsh(7_034)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn another_attempt_stands_for_a_dropped_retry() {
    assert_accepted(&[2_513, 10_303, 12_039, 12_376, 16_275, harsh(1_702), harsh(5_292)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_truncation_takes_the_whole_batch() {
    assert_accepted(&[10_133, 18_369, 20_298, harsh(3_657)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn what_no_disk_has_is_lost_and_cannot_be_deleted() {
    assert_accepted(&[10_924, 11_299, 14_736, 14_742, 14_873, 14_946]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn retention_goes_on_during_the_final_read() {
    assert_accepted(&[11_697, 12_978, 13_650, 14_062]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn removed_records_are_known_by_their_own_epochs() {
    assert_accepted(&[13_590, 24_417, harsh(7_769), harsh(10_113)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn compaction_neither_hides_nor_invents_a_loss() {
    assert_accepted(&[2_623, 15_394, 28_671, 203_592, harsh(8_330)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_member_that_has_joined_again_may_commit_an_old_position() {
    assert_accepted(&[19_068, 24_278, 120_805, harsh(10_005), harsh(15_851), harsh(16_068)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_mirror_is_counted_right_when_a_source_or_a_copy_is_gone() {
    assert_accepted(&[19_507, 32_443, 35_446, 67_457, 109_643, 120_814, 125_420, 301_032]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_run_that_ends_early_counts_its_duplicates() {
    assert_accepted(&[54_798]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_deposed_leader_may_acknowledge_a_later_message_at_a_lower_offset() {
    assert_accepted(&[waiting(93)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_send_that_fails_without_a_partition_continues_the_outages_of_its_topic() {
    assert_accepted(&[waiting(112), waiting(404), waiting(410)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn an_acknowledged_record_may_expire_in_the_step_of_its_append() {
    assert_accepted(&[waiting(1_014)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn the_poll_of_an_expelled_member_does_not_move_its_group_back() {
    assert_accepted(&[waiting(2_037)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_wait_ends_when_the_quorum_loses_the_topic() {
    assert_accepted(&[400_550, 400_622]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_wait_ends_when_a_new_leader_has_an_older_record_at_its_offset() {
    assert_accepted(&[400_101, harsh(277), harsh(666)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_position_from_before_a_truncation_ends_no_wait() {
    assert_accepted(&[harsh(369)]);
}

#[test]
#[ignore = "slow: cargo slow-tests"]
fn a_wait_ends_when_an_empty_poll_passes_over_a_compacted_message() {
    assert_accepted(&[harsh(1_734)]);
}
