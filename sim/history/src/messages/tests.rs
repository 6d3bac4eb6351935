use wire::sans_io::Instant;

use super::*;

fn batch(numbers: Range<u64>) -> Vec<SubmittedMessage> {
    numbers.map(|number| SubmittedMessage { number, at: Instant(0) }).collect()
}

#[test]
fn messages_wait_until_they_end_in_any_order() {
    let mut history = MessageHistory::default();
    history.add(&"orders".into(), 5..7, SimTime(10));
    history.add(&"orders".into(), 7..10, SimTime(20));
    assert_eq!(history.on_acked([6, 8].into_iter()).acked, 2);
    assert_eq!([10, 11, 21].map(|time| history.count_waiting_before(SimTime(time))), [0, 1, 3]);

    assert_eq!(history.on_failed(5..10, FailureOutcome::Failed).failed, 3, "the first outcome stands");
    let waits = [EndedWait { due: SimTime(10), count: 1 }, EndedWait { due: SimTime(20), count: 2 }];
    assert_eq!(history.ended_waits(), waits);
    assert!(history.entries.is_empty());
}

#[test]
fn an_exit_leaves_in_doubt_only_what_may_have_been_appended() {
    use FailureOutcome::{Failed, Indefinite};

    let mut history = MessageHistory::default();
    history.add(&"orders".into(), 0..5, SimTime(10));
    history.on_sent(&batch(0..4), 0);
    history.on_acked(0..1);
    history.on_requeued(&batch(1..2), true);
    history.on_requeued(&batch(2..3), false);

    let outcomes: Vec<_> = history.outcomes_at_exit().collect();
    assert_eq!(outcomes, [(1, Indefinite), (2, Failed), (3, Indefinite), (4, Failed)]);
    assert_eq!(history.on_exit(), MessageCounts { failed: 2, indefinite: 2, ..MessageCounts::default() });
    assert_eq!(history.on_acked(3..4), MessageCounts::default());
}

#[test]
fn a_transaction_decides_the_messages_that_have_not_failed() {
    let mut history = MessageHistory { is_transactional: true, ..MessageHistory::default() };
    assert_eq!(history.add(&"copies".into(), 0..1, SimTime(10)), 1);
    assert_eq!(history.add(&"copies".into(), 0..3, SimTime(20)), 2);

    assert_eq!(history.on_acked(0..2), MessageCounts::default());
    assert_eq!(history.on_failed(2..3, FailureOutcome::Indefinite).indefinite, 1);
    assert!(history.oldest_waiting().is_none());
    assert_eq!(history.on_transaction_end(TransactionEnd::Indefinite).indefinite, 2);
}

#[test]
fn memory_follows_the_backlog() {
    let mut history = MessageHistory::default();
    history.add(&"orders".into(), 0..10, SimTime(0));
    for number in 0..1_000 {
        history.add(&"orders".into(), number + 10..number + 11, SimTime(number));
        history.on_acked(number..number + 1);
        assert!(history.entries.len() <= 20);
    }
}
