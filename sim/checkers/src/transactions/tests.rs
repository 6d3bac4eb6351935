//! Tests of the transaction checker, with a single leader unless they say otherwise.

use super::*;
use crate::history::History;

const LEADER: Branch = Branch { epoch: 0, is_dropped: false };
const COMPLETE_READ: FinalRead = FinalRead { start: 0, end: 100, complete: true };

/// A finding without its outcome.
type Summary = (Checker, PartitionIndex, i64, (String, u64), bool);

fn found(checker: Checker, at: PartitionIndex, offset: i64, uncommitted: bool) -> Summary {
    (checker, at, offset, ("copier".to_owned(), 0), uncommitted)
}

fn taken(transactions: &mut Transactions) -> Vec<Summary> {
    transactions
        .take()
        .into_iter()
        .map(|f| (f.checker, f.at, f.offset, f.transaction, f.uncommitted))
        .collect()
}

/// Returns two partitions, to each of which a client wrote two records in its first transaction.
fn written() -> (Transactions, [PartitionIndex; 2]) {
    let mut history = History::default();
    let partitions = [history.partition("t", 0), history.partition("t", 1)];
    let mut transactions = Transactions::default();
    transactions.began(0, "copier", 0, SimTime::ZERO);
    for at in partitions {
        transactions.written(0, at, 10, 2, LEADER);
    }
    (transactions, partitions)
}

#[test]
fn committed_transaction_that_is_found_passes() {
    let (mut transactions, partitions) = written();
    transactions.ended(0, Fate::Committed);
    for at in partitions {
        transactions.read(at, 10, LEADER.epoch, Reader::Final, None);
        transactions.read(at, 11, LEADER.epoch, Reader::Final, None);
    }
    transactions.check(&History::default(), |_| COMPLETE_READ);
    assert_eq!(transactions.take(), []);
}

#[test]
fn deleted_records_are_forgotten_and_not_lost() {
    let (mut transactions, partitions) = written();
    transactions.forget_below(partitions[0], 12);
    assert_eq!(transactions.all.len(), 1, "the transaction is still open");
    transactions.ended(0, Fate::Open);
    transactions.forget_below(partitions[1], 11);
    transactions.read(partitions[1], 11, LEADER.epoch, Reader::Final, None);
    transactions.check(&History::default(), |at| FinalRead {
        start: if at == partitions[1] { 11 } else { 12 },
        ..COMPLETE_READ
    });
    assert_eq!(taken(&mut transactions), []);
    transactions.forget_below(partitions[1], 12);
    assert!(transactions.all.is_empty() && transactions.by_record.is_empty());
}

#[test]
fn records_beyond_the_final_read_are_not_checked() {
    let (mut transactions, partitions) = written();
    transactions.ended(0, Fate::Open);
    transactions.read(partitions[0], 11, LEADER.epoch, Reader::Final, None);
    transactions.check(&History::default(), |at| match at == partitions[0] {
        true => FinalRead { start: 11, end: 20, complete: true },
        false => FinalRead { start: 0, end: 10, complete: false },
    });
    assert_eq!(transactions.take(), []);
}

#[test]
fn aborted_read_is_reported_before_or_after_the_abort() {
    let (mut transactions, partitions) = written();
    transactions.read(partitions[1], 11, LEADER.epoch, Reader::Committed, None);
    assert_eq!(transactions.take(), [], "the transaction may still commit");
    transactions.ended(0, Fate::Aborted);
    assert_eq!(taken(&mut transactions), [found(Checker::AbortedRead, partitions[1], 11, false)]);
    transactions.read(partitions[0], 10, LEADER.epoch, Reader::Committed, None);
    assert_eq!(transactions.take().len(), 1);
}

#[test]
fn aborted_read_of_read_uncommitted_consumer_is_flagged() {
    for (fate, found) in [(Fate::Aborted, 1), (Fate::Committed, 0)] {
        let (mut transactions, partitions) = written();
        transactions.read(partitions[0], 10, LEADER.epoch, Reader::Uncommitted, None);
        transactions.ended(0, fate);
        transactions.read(partitions[0], 11, LEADER.epoch, Reader::Uncommitted, None);
        let all = transactions.take();
        assert_eq!(all.len(), 2 * found, "{fate:?}: {all:?}");
        assert!(all.iter().all(|f| f.checker == Checker::AbortedRead && f.uncommitted));
        transactions.read(partitions[0], 10, LEADER.epoch, Reader::Committed, None);
        let all = transactions.take();
        assert_eq!(all.len(), found, "{fate:?}: {all:?}");
        assert!(all.iter().all(|f| f.checker == Checker::AbortedRead && !f.uncommitted));
    }
}

#[test]
fn unknown_outcome_must_be_all_or_nothing() {
    for (seen, torn) in [(0, false), (3, true), (4, false)] {
        let (mut transactions, partitions) = written();
        transactions.ended(0, Fate::Open);
        let all = [(partitions[0], 10), (partitions[0], 11), (partitions[1], 10), (partitions[1], 11)];
        all.iter()
            .take(seen)
            .for_each(|(at, offset)| transactions.read(*at, *offset, LEADER.epoch, Reader::Final, None));
        transactions.check(&History::default(), |_| COMPLETE_READ);
        assert_eq!(!transactions.take().is_empty(), torn, "{seen} of 4");
    }
}

#[test]
fn record_is_readable_after_its_commit_marker() {
    let mut history = History::default();
    let at = history.partition("t", 0);
    let reported = |marker: Option<bool>| {
        let mut transactions = Transactions::default();
        transactions.began(0, "copier", 0, SimTime::ZERO);
        transactions.producer("copier", 4000);
        transactions.written(0, at, 10, 2, LEADER);
        transactions.marker(at, 4000, 9, true, LEADER);
        transactions.marker(at, 4001, 12, true, LEADER);
        if let Some(commits) = marker {
            transactions.marker(at, 4000, 13, commits, LEADER);
        }
        transactions.read(at, 11, LEADER.epoch, Reader::Committed, None);
        transactions.read(at, 11, LEADER.epoch, Reader::Final, None);
        transactions.ended(0, if marker == Some(true) { Fate::Committed } else { Fate::Aborted });
        taken(&mut transactions)
    };
    assert_eq!(reported(Some(true)), []);
    let aborted = found(Checker::AbortedRead, at, 11, false);
    assert_eq!(reported(None), [found(Checker::ReadCommitted, at, 11, false), aborted.clone()]);
    assert_eq!(reported(Some(false)), [aborted]);
}

#[test]
fn reading_the_own_open_transaction_is_a_precommitted_read() {
    for (client, checkers) in [(Some(0), vec![Checker::PrecommittedRead]), (Some(1), vec![]), (None, vec![])]
    {
        let (mut transactions, partitions) = written();
        transactions.read(partitions[0], 10, LEADER.epoch, Reader::Uncommitted, client);
        transactions.ended(0, Fate::Committed);
        transactions.read(partitions[0], 10, LEADER.epoch, Reader::Uncommitted, client);
        let found: Vec<Checker> = transactions.take().iter().map(|finding| finding.checker).collect();
        assert_eq!(found, checkers, "{client:?}");
    }
}

#[test]
fn compacted_records_are_not_lost() {
    let mut history = History::default();
    let partitions = [history.partition("t", 0), history.partition("t", 1)];
    let (mut transactions, _) = written();
    transactions.ended(0, Fate::Open);
    history.cleaned(partitions[0], 12);
    transactions.read(partitions[1], 10, LEADER.epoch, Reader::Final, None);
    transactions.check(&history, |_| COMPLETE_READ);
    assert_eq!(taken(&mut transactions), [found(Checker::TornTransaction, partitions[1], 11, false)]);
}

#[test]
fn truncated_marker_is_replaced_by_the_next_one() {
    let at = History::default().partition("t", 0);
    let mut transactions = Transactions::default();
    transactions.began(0, "copier", 0, SimTime::ZERO);
    transactions.producer("copier", 7);
    transactions.written(0, at, 3, 1, LEADER);
    for offset in [5, 9, 4] {
        transactions.marker(at, 7, offset, true, LEADER);
    }
    assert_eq!(transactions.outcome(at, 3).unwrap().marker, Some((4, true)));
    transactions.read(at, 3, LEADER.epoch, Reader::Committed, None);
    assert_eq!(transactions.take(), []);
}

#[test]
fn transaction_unknown_to_coordinators_is_hanging() {
    let mut hanging = OpenTransactions::default();
    hanging.open(("t".to_owned(), 0), 7, 3);
    hanging.open(("t".to_owned(), 1), 8, 5);
    hanging.unfinished(8);
    hanging.unfinished(9);
    let found: Vec<_> = hanging.hanging().collect();
    assert_eq!(found, [&(("t".to_owned(), 0), 7, 3)]);
}

#[test]
fn a_record_is_judged_by_the_transaction_and_the_marker_of_its_own_epoch() {
    let at = History::default().partition("t", 0);
    let mut transactions = Transactions::default();
    transactions.producer("copier", 7);
    for (epoch, fate) in [(0, Fate::Committed), (1, Fate::Aborted)] {
        let branch = Branch { epoch, is_dropped: false };
        transactions.follow_leader(at, 0, |_, written_in| written_in == epoch);
        transactions.began(0, "copier", epoch as u64, SimTime::ZERO);
        transactions.written(0, at, 3, 1, branch);
        transactions.marker(at, 7, 4, fate == Fate::Committed, branch);
        transactions.ended(0, fate);
    }
    assert_eq!(transactions.is_committed(at, 3), Some(false));

    transactions.read(at, 3, 0, Reader::Committed, None);
    transactions.follow_leader(at, 0, |_, epoch| epoch == 0);
    transactions.read(at, 3, -1, Reader::Final, None);
    assert_eq!(transactions.take(), []);
    assert_eq!(transactions.is_committed(at, 3), Some(true));

    transactions.read(at, 3, 1, Reader::Committed, None);
    assert_eq!(transactions.take().len(), 1);
}
