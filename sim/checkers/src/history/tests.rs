//! Tests of the anomalies that `History` detects.

use super::*;

fn m(number: u32) -> Message {
    Message { client: 0, number }
}

/// Returns the missing messages that compaction cannot have replaced.
fn missing(history: &History, at: PartitionIndex) -> Vec<(i64, Message)> {
    history
        .missing_messages(at)
        .into_iter()
        .filter(|(_, is_replaced)| !is_replaced)
        .map(|(it, _)| it)
        .collect()
}

fn p() -> (String, i32) {
    ("t".to_owned(), 0)
}

impl History {
    fn record_final_read(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.record_final_reads(at, [(offset, message)].into_iter());
    }
}

#[test]
fn recreated_topic_starts_with_an_empty_history() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 0, 0, [0].into_iter());
    h.acked(t, 1, 0, [1].into_iter());
    assert_eq!(h.first_message_between(t, 0, 9, |offset| offset > 0), Some(1));
    h.topic_deleted("t");
    assert_eq!(h.first_message_between(t, 0, 9, |_| true), None);
    h.acked(t, 0, 0, [3].into_iter());
    h.record_final_read(t, 0, m(3));
    assert_eq!(missing(&h, t), []);
    assert_eq!(h.take_anomalies(), []);
}

#[test]
fn a_clean_history_has_no_anomaly() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    for n in 0..10 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
        h.read(t, i64::from(n), m(n));
        h.record_final_read(t, i64::from(n), m(n));
    }
    assert_eq!(missing(&h, t), []);
    assert_eq!(h.take_anomalies(), []);
}

#[test]
fn acknowledged_and_not_found_is_lost() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 0, 0, [0].into_iter());
    h.acked(t, 1, 0, [1].into_iter());
    h.record_final_read(t, 0, m(0));
    assert_eq!(missing(&h, t), [(1, m(1))]);
}

#[test]
fn offset_with_two_messages_is_reported_once() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 3, 0, [3].into_iter());
    h.acked(t, 3, 0, [4].into_iter());
    h.read(t, 3, m(4));
    h.read(t, 3, m(3));
    let second = m(4);
    assert_eq!(
        h.take_anomalies(),
        [Anomaly::InconsistentOffset { partition: p(), offset: 3, first: m(3), second }]
    );
}

#[test]
fn message_at_two_offsets_is_a_duplicate() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.record_final_read(t, 3, m(3));
    let t1 = h.partition("t", 1);
    h.record_final_read(t1, 9, m(3));
    let partition = ("t".to_owned(), 1);
    assert_eq!(h.take_anomalies(), [Anomaly::Duplicate { partition, offset: 9, message: m(3) }]);
    assert_eq!(h.duplicated(0), 1);
}

#[test]
fn a_copy_in_another_topic_is_another_message() {
    let mut h = History::default();
    let (t, u) = (h.partition("t", 0), h.partition("u", 0));
    h.acked(t, 0, 0, [3].into_iter());
    h.record_final_read(t, 0, m(3));
    h.record_final_read(u, 0, m(3));
    assert_eq!(missing(&h, t), []);
    assert_eq!(h.take_anomalies(), []);
    h.record_final_read(u, 1, m(3));
    let partition = ("u".to_owned(), 0);
    assert_eq!(h.take_anomalies(), [Anomaly::Duplicate { partition, offset: 1, message: m(3) }]);
}

#[test]
fn compacted_message_is_not_lost() {
    let mut h = History::default();
    h.keys(0, 2);
    let t = h.partition("t", 0);
    for n in 0..6 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.cleaned(t, 3);
    // Messages 4 and 5 are the last ones of keys 0 and 1; message 3 was not compacted.
    h.record_final_read(t, 4, m(4));
    h.record_final_read(t, 5, m(5));
    assert_eq!(missing(&h, t), [(3, m(3))]);
}

#[test]
fn missing_last_message_of_a_key_is_lost_despite_compaction() {
    let mut h = History::default();
    h.keys(0, 2);
    let t = h.partition("t", 0);
    for n in 0..4 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.cleaned(t, 4);
    h.record_final_read(t, 2, m(2));
    assert_eq!(missing(&h, t), [(3, m(3))]);
}

#[test]
fn a_dropped_record_replaces_a_message_only_if_a_cleaner_has_passed_it() {
    // Whether the replica that is cleaned has the dropped record, before and after the election.
    let cases = [(true, false, vec![]), (false, true, vec![]), (false, false, vec![(0, m(0))])];
    for (before, after, lost) in cases {
        for is_offset_cleared in [false, true] {
            let mut h = History::default();
            h.keys(0, 1);
            let t = h.partition("t", 0);
            h.acked(t, 0, 0, 0..2);
            if before {
                h.replica_cleaned(t, 2, |_, _| true);
            }
            h.dropped(t, 1..2, 0);
            if is_offset_cleared {
                h.aborted(t, 1);
            }
            h.replica_cleaned(t, 2, |_, _| after);

            assert_eq!(missing(&h, t), lost, "{before} {after} {is_offset_cleared}");
        }
    }
}

#[test]
fn a_record_of_a_command_replaces_only_earlier_messages_with_its_key() {
    let mut h = History::default();
    h.keys(0, 3);
    let t = h.partition("t", 0);
    h.acked(t, 1, 0, 0..3);
    h.cleaned(t, 6);
    for (key, offset) in [("k1", 0), ("k0", 4), ("other", 5)] {
        h.kept_by_cleaner(t, key, offset);
    }

    assert_eq!(missing(&h, t), [(2, m(1)), (3, m(2))]);
    assert_eq!(h.replaced_below(t, 6), [1]);
}

#[test]
fn message_deleted_by_retention_is_not_lost() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    for n in 0..10 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.forget_below(t, 4);
    for n in 4..10 {
        h.record_final_read(t, i64::from(n), m(n));
    }
    assert_eq!(missing(&h, t), []);
    assert_eq!(h.take_anomalies(), []);
    assert_eq!(h.partitions[t.0].slots.slots.len(), 6);
}

#[test]
fn a_second_read_does_not_count_duplicates_again() {
    let mut history = History::default();
    let at = history.partition("t", 0);
    let message = Message { client: 0, number: 0 };
    for _ in 0..2 {
        history.forget_final_read();
        history.record_final_reads(at, [(0, message), (1, message)].into_iter());
        assert_eq!(history.duplicated(0), 1);
    }
}
