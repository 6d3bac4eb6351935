//! Tests of the anomalies that `History` detects.

use super::*;

fn m(number: u32) -> Message {
    Message { client: 0, number }
}

fn whole(_: &str, _: i32) -> FinalRead {
    FinalRead { start: 0, end: 100, complete: true }
}

fn p() -> (String, i32) {
    ("t".to_owned(), 0)
}

#[test]
fn another_topic_of_the_same_name_is_another_one() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 0, 0, [0].into_iter());
    h.acked(t, 1, 0, [1].into_iter());
    h.acked(t, -1, 0, [2].into_iter());
    assert_eq!(h.holds_between(t, 0, 9, |offset| offset > 0), Some(1));
    h.topic_deleted("t");
    assert_eq!(h.holds_between(t, 0, 9, |_| true), None);
    h.acked(t, 0, 0, [3].into_iter());
    h.finally_read(t, 0, m(3));
    h.judge(whole);
    assert_eq!(h.take_anomalies(), []);
}

#[test]
fn a_clean_history_has_no_anomaly() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    for n in 0..10 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
        h.read(t, i64::from(n), m(n));
        h.finally_read(t, i64::from(n), m(n));
    }
    h.judge(whole);
    assert_eq!(h.take_anomalies(), []);
}

#[test]
fn acknowledged_and_not_found_is_lost() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 0, 0, [0].into_iter());
    h.acked(t, 1, 0, [1].into_iter());
    h.finally_read(t, 0, m(0));
    h.judge(whole);
    assert_eq!(h.take_anomalies(), [Anomaly::LostWrite { partition: p(), offset: 1, message: m(1) }]);
    assert_eq!(h.lost(0), 1);
}

#[test]
fn what_could_not_be_read_is_unseen() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.acked(t, 7, 0, [1].into_iter());
    h.judge(|_, _| FinalRead { start: 0, end: 5, complete: false });
    assert_eq!(h.take_anomalies(), [Anomaly::Unseen { partition: p(), offset: 7, message: m(1) }]);
}

#[test]
fn an_offset_with_two_messages_is_told_once() {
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
fn a_message_at_two_places_is_a_duplicate() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    h.finally_read(t, 3, m(3));
    let t1 = h.partition("t", 1);
    h.finally_read(t1, 9, m(3));
    let partition = ("t".to_owned(), 1);
    assert_eq!(h.take_anomalies(), [Anomaly::Duplicate { partition, offset: 9, message: m(3) }]);
    assert_eq!(h.duplicated(0), 1);
}

#[test]
fn a_copy_in_another_topic_is_another_message() {
    let mut h = History::default();
    let (t, u) = (h.partition("t", 0), h.partition("u", 0));
    h.acked(t, 0, 0, [3].into_iter());
    h.finally_read(t, 0, m(3));
    h.finally_read(u, 0, m(3));
    h.judge(whole);
    assert_eq!(h.take_anomalies(), []);
    h.finally_read(u, 1, m(3));
    let partition = ("u".to_owned(), 0);
    assert_eq!(h.take_anomalies(), [Anomaly::Duplicate { partition, offset: 1, message: m(3) }]);
}

#[test]
fn what_compaction_overwrote_is_not_lost() {
    let mut h = History::default();
    h.keys(0, 2);
    let t = h.partition("t", 0);
    for n in 0..6 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.cleaned(t, 3);
    // Messages 4 and 5 are the last ones of keys 0 and 1; message 3 was not compacted.
    h.finally_read(t, 4, m(4));
    h.finally_read(t, 5, m(5));
    h.judge(whole);
    assert_eq!(h.take_anomalies(), [Anomaly::LostWrite { partition: p(), offset: 3, message: m(3) }]);
}

#[test]
fn the_last_of_a_key_is_lost_compacted_or_not() {
    let mut h = History::default();
    h.keys(0, 2);
    let t = h.partition("t", 0);
    for n in 0..4 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.cleaned(t, 4);
    h.finally_read(t, 2, m(2));
    h.judge(whole);
    assert_eq!(h.take_anomalies(), [Anomaly::LostWrite { partition: p(), offset: 3, message: m(3) }]);
}

#[test]
fn what_retention_deleted_is_not_lost() {
    let mut h = History::default();
    let t = h.partition("t", 0);
    for n in 0..10 {
        h.acked(t, i64::from(n), 0, [n].into_iter());
    }
    h.log_start(t, 4);
    for n in 6..10 {
        h.finally_read(t, i64::from(n), m(n));
    }
    h.judge(|_, _| FinalRead { start: 6, end: 10, complete: true });
    assert_eq!(h.take_anomalies(), []);
    assert_eq!(h.partitions[t.0].slots.slots.len(), 6);
}
