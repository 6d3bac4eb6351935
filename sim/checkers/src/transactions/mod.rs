//! Checks the atomicity and isolation of transactions as clients observe them.
//!
//! A transactional client reports when a transaction starts, at which offsets its records were acknowledged,
//! and how it ended. A read of an aborted record is Jepsen's `G1a`; it is reported but exempt for a
//! `read_uncommitted` consumer. A client that reads records of its own open transaction is Jepsen's
//! `precommitted-read`. The final `read_committed` read must find all or none of the records of a
//! transaction with an unknown outcome; those of a committed one are in the ledger. Records removed by compaction
//! do not count as missing.
//!
//! A `read_committed` consumer must not receive a record before its transaction is decided (`ReadCommitted`).
//! A commit becomes visible before its producer gets the response, so reads are checked against the markers
//! that brokers have appended ([`Transactions::marker`]): a commit marker must follow the record, or the read
//! was too early. If the producer id is unknown, the read is checked when the transaction ends.
//!
//! [`OpenTransactions`] inspects the brokers at the end of a run: every transaction that is open in a log
//! must be known to a coordinator, which will end it.

use std::collections::BTreeMap;

use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

use crate::Checker;
use crate::history::{FinalRead, History, PartitionIndex};

/// The kind of consumer that reads a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A consumer with `isolation.level=read_committed`.
    Committed,
    /// A consumer with `isolation.level=read_uncommitted`.
    Uncommitted,
    /// The `read_committed` reader at the end of the run.
    Final,
}

/// The end of a transaction, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The transaction is still open, or its outcome is unknown.
    Open,
    /// The commit was acknowledged.
    Committed,
    /// The transaction was aborted.
    Aborted,
}

/// An anomaly that involves a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionAnomaly {
    pub checker: Checker,
    pub at: PartitionIndex,
    /// The offset of the record that was read, or that is missing.
    pub offset: i64,
    /// The transactional id and the number of the transaction.
    pub transaction: (String, u64),
    /// True if the reader has `isolation.level=read_uncommitted`.
    pub uncommitted: bool,
    /// The outcome of that transaction. After a loss, the offset can belong to another one too.
    pub outcome: Outcome,
}

/// The outcome of a transaction for one of its records, according to its client and to the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The transactional id.
    pub id: String,
    /// The time at which the transaction began.
    pub began: SimTime,
    /// The start of the id's last transaction that had been committed by then. A coordinator that loses its
    /// state after this time can still end the wrong transaction.
    pub since: SimTime,
    /// The outcome that the client saw.
    pub fate: Fate,
    /// The offset of the producer's next marker after the record, and whether it commits.
    pub marker: Option<(i64, bool)>,
}

#[derive(Clone, Debug)]
struct Transaction {
    transactional_id: String,
    began: SimTime,
    since: SimTime,
    number: u64,
    fate: Fate,
    /// The producer id, once a coordinator has reported it.
    producer: Option<i64>,
    /// The transaction's records, with their reads.
    records: BTreeMap<(PartitionIndex, i64), RecordReads>,
}

#[derive(Clone, Copy, Debug, Default)]
struct RecordReads {
    /// Reads by `read_committed` consumers.
    committed: ReadState,
    /// Reads by `read_uncommitted` consumers.
    uncommitted: ReadState,
    /// True if the final read found the record.
    final_read: bool,
    /// True if a premature read has been reported.
    early_reported: bool,
}

/// The reads of one record at one isolation level.
#[derive(Clone, Copy, Debug, Default)]
struct ReadState {
    read: bool,
    /// True if an aborted read has been reported.
    reported: bool,
}

/// The transactions of a run.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    /// The topics that transactional clients write to.
    topics: SortedSet<String>,
    /// The transactions by index, except finished ones that have no records left.
    all: BTreeMap<usize, Transaction>,
    next: usize,
    /// The open transaction of each client, by client index.
    current: SortedMap<usize, usize>,
    /// The transaction of the record at each partition and offset.
    by_record: BTreeMap<(PartitionIndex, i64), usize>,
    /// The producer id of each transactional id.
    producers: SortedMap<String, i64>,
    /// The transactional id of each producer id, including producer ids that have since been replaced.
    ids: BTreeMap<i64, String>,
    /// The start time of each transactional id's last committed transaction.
    last_committed: SortedMap<String, SimTime>,
    /// For each partition and producer: the offsets of its markers in ascending order, and whether each
    /// commits.
    markers: BTreeMap<(PartitionIndex, i64), Vec<(i64, bool)>>,
    anomalies: Vec<TransactionAnomaly>,
}

impl Transactions {
    /// Creates the checker for clients that write to these topics.
    pub fn new(topics: impl IntoIterator<Item = String>) -> Transactions {
        Transactions { topics: topics.into_iter().collect(), ..Transactions::default() }
    }

    /// Adds a topic that a program writes to in transactions, whose outcomes this checker does not see.
    pub fn add_topic(&mut self, topic: &str) {
        if !self.writes_to(topic) {
            self.topics.insert(topic.to_owned());
        }
    }

    /// Returns true if a transactional client writes to the topic.
    pub(crate) fn writes_to(&self, topic: &str) -> bool {
        self.topics.contains(topic)
    }

    /// Returns true if any transactional record is known.
    pub fn has_records(&self) -> bool {
        !self.by_record.is_empty()
    }

    /// Records the start of a client's transaction.
    pub fn began(&mut self, client: usize, transactional_id: &str, number: u64, began: SimTime) {
        self.current.insert(client, self.next);
        let since = self.last_committed.get(transactional_id).copied().unwrap_or_default();
        let (transactional_id, fate, records) = (transactional_id.to_owned(), Fate::Open, BTreeMap::new());
        self.all.insert(
            self.next,
            Transaction { transactional_id, began, since, number, fate, producer: None, records },
        );
        self.next += 1;
    }

    /// Records the producer id that a coordinator assigned to a transactional id.
    pub fn producer(&mut self, transactional_id: &str, producer: i64) {
        if self.producers.get(transactional_id) != Some(&producer) {
            self.producers.insert(transactional_id.to_owned(), producer);
            self.ids.insert(producer, transactional_id.to_owned());
        }
    }

    /// Records the marker with which a leader ended a producer's transaction in a partition.
    pub fn marker(&mut self, at: PartitionIndex, producer: i64, offset: i64, commits: bool) {
        let markers = self.markers.entry((at, producer)).or_default();
        // A marker that was not replicated is written again by the next leader, possibly at another offset.
        markers.truncate(markers.partition_point(|(known, _)| *known < offset));
        let since = markers.last().map_or(i64::MIN, |(before, _)| before + 1);
        markers.push((offset, commits));
        if !commits {
            let records = self.by_record.range((at, since)..(at, offset));
            let aborted: Vec<(i64, usize)> = records.map(|((_, offset), index)| (*offset, *index)).collect();
            for (offset, index) in aborted {
                if self.all.get(&index).is_some_and(|transaction| transaction.producer == Some(producer)) {
                    self.aborted(index, at, offset);
                }
            }
        }
    }

    /// Reports the earlier reads of a record whose transaction has turned out to be aborted.
    fn aborted(&mut self, index: usize, at: PartitionIndex, offset: i64) {
        let transaction = self.all.get_mut(&index).expect("a transaction is kept while it has records");
        let Some(read) = transaction.records.get_mut(&(at, offset)) else { return };
        let is_new = |known: &mut ReadState| known.read && !std::mem::replace(&mut known.reported, true);
        for (is_new, uncommitted) in
            [(is_new(&mut read.committed), false), (is_new(&mut read.uncommitted), true)]
        {
            if is_new {
                self.anomalies.push(self.anomaly(Checker::AbortedRead, index, at, offset, uncommitted));
            }
        }
    }

    /// Records that `count` records of the client's transaction were acknowledged starting at `base`.
    pub fn written(&mut self, client: usize, at: PartitionIndex, base: i64, count: usize) {
        let Some(&transaction) = self.current.get(&client) else { return };
        let known = self.all.get_mut(&transaction).expect("an open transaction is never removed");
        known.producer = self.producers.get(&known.transactional_id).copied();
        for offset in (base..).take(if base < 0 { 0 } else { count }) {
            self.by_record.insert((at, offset), transaction);
            known.records.entry((at, offset)).or_default();
        }
    }

    /// Records the outcome of the client's transaction; `Fate::Open` if it will remain unknown.
    pub fn ended(&mut self, client: usize, fate: Fate) {
        let Some(index) = self.current.remove(&client) else { return };
        let ended = self.all.get_mut(&index).expect("an open transaction is never removed");
        ended.fate = fate;
        if fate == Fate::Committed {
            self.last_committed.insert(ended.transactional_id.clone(), ended.began);
        }
        if fate == Fate::Aborted {
            let records: Vec<(PartitionIndex, i64)> = ended.records.keys().copied().collect();
            records.into_iter().for_each(|(at, offset)| self.aborted(index, at, offset));
        }
        self.forget_if_empty(index);
    }

    /// Forgets the records below `offset`, which were deleted intentionally.
    pub fn log_start(&mut self, at: PartitionIndex, offset: i64) {
        let below = self.by_record.range((at, i64::MIN)..(at, offset));
        let below: Vec<_> = below.map(|(key, index)| (*key, *index)).collect();
        for (key, index) in below {
            self.by_record.remove(&key);
            if let Some(transaction) = self.all.get_mut(&index) {
                transaction.records.remove(&key);
            }
            self.forget_if_empty(index);
        }
        for (_, markers) in self.markers.range_mut((at, i64::MIN)..=(at, i64::MAX)) {
            markers.drain(..markers.partition_point(|(known, _)| *known < offset));
        }
    }

    /// Forgets the records of a deleted topic. A new topic of the same name starts at offset 0.
    pub fn topic_deleted(&mut self, topic: &str, history: &History) {
        let mut partitions: SortedSet<PartitionIndex> = self.by_record.keys().map(|(at, _)| *at).collect();
        partitions.extend(self.markers.keys().map(|(at, _)| *at));
        for at in partitions.into_iter().filter(|at| history.name(*at).0 == topic) {
            self.log_start(at, i64::MAX);
        }
    }

    /// Removes a finished transaction that has no records left, so that memory does not grow with deleted
    /// records.
    fn forget_if_empty(&mut self, index: usize) {
        let ended = !self.current.values().any(|current| *current == index);
        if ended && self.all.get(&index).is_some_and(|t| t.records.is_empty()) {
            self.all.remove(&index);
        }
    }

    /// Checks a read of a record. `client` is the reader's index if it is a transactional client.
    pub fn read(&mut self, at: PartitionIndex, offset: i64, reader: Reader, client: Option<usize>) {
        let Some(&index) = self.by_record.get(&(at, offset)) else { return };
        let marker = self.marker_after(index, at, offset);
        let fate = self.all[&index].fate;
        let aborted = fate == Fate::Aborted || marker == Some(Some(false));
        let own = client.is_some_and(|client| self.current.get(&client) == Some(&index));
        let transaction = self.all.get_mut(&index).expect("a transaction is kept while it has records");
        let read =
            transaction.records.get_mut(&(at, offset)).expect("an indexed record belongs to its transaction");
        let uncommitted = reader == Reader::Uncommitted;
        let early = own || !uncommitted && fate == Fate::Open && marker == Some(None);
        let known = if uncommitted { &mut read.uncommitted } else { &mut read.committed };
        known.read = true;
        read.final_read |= reader == Reader::Final;
        let checker = if aborted && !std::mem::replace(&mut known.reported, true) {
            Checker::AbortedRead
        } else if !aborted && early && !std::mem::replace(&mut read.early_reported, true) {
            if own { Checker::PrecommittedRead } else { Checker::ReadCommitted }
        } else {
            return;
        };
        self.anomalies.push(self.anomaly(checker, index, at, offset, uncommitted));
    }

    /// Returns whether the next marker after a record commits: `Some(None)` if there is no marker yet, and
    /// `None` if the producer id is unknown.
    fn marker_after(&self, index: usize, at: PartitionIndex, offset: i64) -> Option<Option<bool>> {
        let producer = self.all[&index].producer?;
        Some(self.next_marker(producer, at, offset).map(|(_, commits)| commits))
    }

    pub(crate) fn is_abort_marker(&self, at: PartitionIndex, producer: i64, offset: i64) -> bool {
        self.next_marker(producer, at, offset - 1) == Some((offset, false))
    }

    fn next_marker(&self, producer: i64, at: PartitionIndex, offset: i64) -> Option<(i64, bool)> {
        let markers = self.markers.get(&(at, producer))?;
        markers.get(markers.partition_point(|(known, _)| *known <= offset)).copied()
    }

    /// Returns the outcome for the record at an offset, if it was acknowledged to a transaction.
    pub fn outcome(&self, at: PartitionIndex, offset: i64) -> Option<Outcome> {
        self.by_record.get(&(at, offset)).map(|index| self.outcome_of(*index, at, offset))
    }

    fn outcome_of(&self, index: usize, at: PartitionIndex, offset: i64) -> Outcome {
        let Transaction { transactional_id, began, since, fate, producer, .. } = &self.all[&index];
        let marker = producer.and_then(|producer| self.next_marker(producer, at, offset));
        Outcome { id: transactional_id.clone(), began: *began, since: *since, fate: *fate, marker }
    }

    /// Returns the transactional id of a producer id.
    pub(crate) fn id_of(&self, producer: i64) -> Option<&str> {
        self.ids.get(&producer).map(String::as_str)
    }

    /// Returns whether the record at an offset is known to be committed; `None` if it belongs to no known
    /// transaction.
    pub fn is_committed(&self, at: PartitionIndex, offset: i64) -> Option<bool> {
        let &index = self.by_record.get(&(at, offset))?;
        let by_marker = self.marker_after(index, at, offset).flatten();
        Some(by_marker.unwrap_or(self.all[&index].fate == Fate::Committed))
    }

    /// Returns the transactional records that are not known to be committed.
    pub(crate) fn aborted_records(&self) -> impl Iterator<Item = (PartitionIndex, i64)> + '_ {
        self.by_record.keys().copied().filter(|(at, offset)| self.is_committed(*at, *offset) == Some(false))
    }

    fn anomaly(
        &self,
        checker: Checker,
        index: usize,
        at: PartitionIndex,
        offset: i64,
        uncommitted: bool,
    ) -> TransactionAnomaly {
        let transaction = (self.all[&index].transactional_id.clone(), self.all[&index].number);
        TransactionAnomaly {
            checker,
            at,
            offset,
            transaction,
            uncommitted,
            outcome: self.outcome_of(index, at, offset),
        }
    }

    /// Checks the transactions against the final read. `read` returns its progress in a partition, and
    /// `history` determines what compaction may have removed.
    pub fn check(&mut self, history: &History, read: impl Fn(PartitionIndex) -> FinalRead) {
        let compaction = history.compaction();
        let is_checked = |at: PartitionIndex, offset: i64| {
            let progress = read(at);
            let was_read = offset >= progress.start && (progress.complete || offset < progress.end);
            was_read && !compaction.may_have_removed(at, offset)
        };
        for (index, transaction) in self.all.iter().filter(|(_, it)| it.fate == Fate::Open) {
            let mut records = transaction.records.iter();
            let missing = records.find(|((at, offset), r)| !r.final_read && is_checked(*at, *offset));
            let Some((&(at, offset), _)) = missing else { continue };
            if transaction.records.values().any(|r| r.final_read) {
                self.anomalies.push(self.anomaly(Checker::TornTransaction, *index, at, offset, false));
            }
        }
    }

    /// Returns true if [`Transactions::take`] would return any anomalies.
    pub fn has_violations(&self) -> bool {
        !self.anomalies.is_empty()
    }

    /// Returns the anomalies found since the last call.
    pub fn take(&mut self) -> Vec<TransactionAnomaly> {
        std::mem::take(&mut self.anomalies)
    }
}

/// Compares the open transactions in logs with those that coordinators know. A transaction that no
/// coordinator will end hangs forever and blocks all `read_committed` consumers.
#[derive(Clone, Debug, Default)]
pub struct OpenTransactions {
    open: Vec<((String, i32), i64, i64)>,
    unfinished: SortedSet<i64>,
}

impl OpenTransactions {
    /// Records that a producer's transaction is open on a partition's leader since an offset.
    pub fn open(&mut self, partition: (String, i32), producer: i64, since: i64) {
        self.open.push((partition, producer, since));
    }

    /// Records that a coordinator has not yet completed a producer's transaction.
    pub fn unfinished(&mut self, producer: i64) {
        self.unfinished.insert(producer);
    }

    /// Returns the hanging transactions as (partition, producer id, first offset).
    pub fn hanging(&self) -> impl Iterator<Item = &((String, i32), i64, i64)> {
        self.open.iter().filter(|(_, producer, _)| !self.unfinished.contains(producer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;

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
            transactions.written(0, at, 10, 2);
        }
        (transactions, partitions)
    }

    #[test]
    fn committed_transaction_that_is_found_passes() {
        let (mut transactions, partitions) = written();
        transactions.ended(0, Fate::Committed);
        for at in partitions {
            transactions.read(at, 10, Reader::Final, None);
            transactions.read(at, 11, Reader::Final, None);
        }
        transactions.check(&History::default(), |_| COMPLETE_READ);
        assert_eq!(transactions.take(), []);
    }

    #[test]
    fn deleted_records_are_forgotten_and_not_lost() {
        let (mut transactions, partitions) = written();
        transactions.log_start(partitions[0], 12);
        assert_eq!(transactions.all.len(), 1, "the transaction is still open");
        transactions.ended(0, Fate::Open);
        transactions.log_start(partitions[1], 11);
        transactions.read(partitions[1], 11, Reader::Final, None);
        transactions.check(&History::default(), |at| FinalRead {
            start: if at == partitions[1] { 11 } else { 12 },
            ..COMPLETE_READ
        });
        assert_eq!(taken(&mut transactions), []);
        transactions.log_start(partitions[1], 12);
        assert!(transactions.all.is_empty() && transactions.by_record.is_empty());
    }

    #[test]
    fn records_beyond_the_final_read_are_not_checked() {
        let (mut transactions, partitions) = written();
        transactions.ended(0, Fate::Open);
        transactions.read(partitions[0], 11, Reader::Final, None);
        transactions.check(&History::default(), |at| match at == partitions[0] {
            true => FinalRead { start: 11, end: 20, complete: true },
            false => FinalRead { start: 0, end: 10, complete: false },
        });
        assert_eq!(transactions.take(), []);
    }

    #[test]
    fn aborted_read_is_reported_before_or_after_the_abort() {
        let (mut transactions, partitions) = written();
        transactions.read(partitions[1], 11, Reader::Committed, None);
        assert_eq!(transactions.take(), [], "the transaction may still commit");
        transactions.ended(0, Fate::Aborted);
        assert_eq!(taken(&mut transactions), [found(Checker::AbortedRead, partitions[1], 11, false)]);
        transactions.read(partitions[0], 10, Reader::Committed, None);
        assert_eq!(transactions.take().len(), 1);
    }

    #[test]
    fn aborted_read_of_read_uncommitted_consumer_is_flagged() {
        for (fate, found) in [(Fate::Aborted, 1), (Fate::Committed, 0)] {
            let (mut transactions, partitions) = written();
            transactions.read(partitions[0], 10, Reader::Uncommitted, None);
            transactions.ended(0, fate);
            transactions.read(partitions[0], 11, Reader::Uncommitted, None);
            let all = transactions.take();
            assert_eq!(all.len(), 2 * found, "{fate:?}: {all:?}");
            assert!(all.iter().all(|f| f.checker == Checker::AbortedRead && f.uncommitted));
            transactions.read(partitions[0], 10, Reader::Committed, None);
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
                .for_each(|(at, offset)| transactions.read(*at, *offset, Reader::Final, None));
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
            transactions.written(0, at, 10, 2);
            transactions.marker(at, 4000, 9, true);
            transactions.marker(at, 4001, 12, true);
            if let Some(commits) = marker {
                transactions.marker(at, 4000, 13, commits);
            }
            transactions.read(at, 11, Reader::Committed, None);
            transactions.read(at, 11, Reader::Final, None);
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
        for (client, checkers) in
            [(Some(0), vec![Checker::PrecommittedRead]), (Some(1), vec![]), (None, vec![])]
        {
            let (mut transactions, partitions) = written();
            transactions.read(partitions[0], 10, Reader::Uncommitted, client);
            transactions.ended(0, Fate::Committed);
            transactions.read(partitions[0], 10, Reader::Uncommitted, client);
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
        transactions.read(partitions[1], 10, Reader::Final, None);
        transactions.check(&history, |_| COMPLETE_READ);
        assert_eq!(taken(&mut transactions), [found(Checker::TornTransaction, partitions[1], 11, false)]);
    }

    #[test]
    fn truncated_marker_is_replaced_by_the_next_one() {
        let at = History::default().partition("t", 0);
        let mut transactions = Transactions::default();
        transactions.began(0, "copier", 0, SimTime::ZERO);
        transactions.producer("copier", 7);
        transactions.written(0, at, 3, 1);
        for offset in [5, 9, 4] {
            transactions.marker(at, 7, offset, true);
        }
        assert_eq!(transactions.markers[&(at, 7)], [(4, true)]);
        transactions.read(at, 3, Reader::Committed, None);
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
}
