//! Checks the atomicity and isolation of transactions as clients observe them.
//!
//! A transactional client or the frames of a program show when a transaction starts, at which offsets its records were acknowledged,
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
//! An election can drop records and markers, and another one can bring them back, so each is kept with its leader epoch.
//!
//! [`OpenTransactions`] inspects the brokers at the end of a run: every transaction that is open in a log
//! must be known to a coordinator, which will end it.

mod fetched;
mod markers;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

use crate::evidence::Exemption;
use crate::history::{FinalRead, History, PartitionIndex, Witness};
use crate::{Checker, ExemptionKind};
pub use fetched::FetchedRecord;
pub use markers::Branch;
use markers::Markers;

/// The partition, the offset and the leader epoch of a record.
type Record = (PartitionIndex, i64, i32);

/// Returns the bounds of the records at these offsets, in any epoch.
fn at_offsets(at: PartitionIndex, offsets: Range<i64>) -> Range<Record> {
    (at, offsets.start, i32::MIN)..(at, offsets.end, i32::MIN)
}

/// The transaction of a record.
#[derive(Clone, Copy, Debug)]
struct Written {
    /// The key in [`Transactions::all`].
    transaction: usize,
    /// True while the newest leader lacks the record.
    is_dropped: bool,
}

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
    /// The records of the transaction that the final read has found, although a marker aborts this one.
    pub committed_others: Vec<(PartitionIndex, i64)>,
    /// See `Transactions::follows_unanswered_end`.
    pub unanswered_end: Option<SimTime>,
}

/// Exempts the wrong end of a transaction. `began` is the start of an earlier one, whose EndTxn got no response.
pub fn ended_by_late_request(began: &str) -> Exemption {
    ExemptionKind::SharedTransactionEpoch.because(format!(
        "An EndTxn request for the transaction that began at {began} got no response. The record's transaction has the same epoch, so that request can end it."
    ))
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
    unanswered_end: Option<SimTime>,
    /// The transaction's records, with their reads.
    records: BTreeMap<Record, RecordReads>,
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
    by_record: BTreeMap<Record, Written>,
    /// The producer id of each transactional id.
    producers: SortedMap<String, i64>,
    /// The transactional id of each producer id, including producer ids that have since been replaced.
    ids: BTreeMap<i64, String>,
    /// The start time of each transactional id's last committed transaction.
    last_committed: SortedMap<String, SimTime>,
    markers: Markers,
    /// The transactional records that Fetch responses have had, with the first response for each.
    fetched: BTreeMap<FetchedRecord, Arc<Witness>>,
    anomalies: Vec<TransactionAnomaly>,
}

impl Transactions {
    /// Creates the checker for clients that write to these topics.
    pub fn new(topics: impl IntoIterator<Item = String>) -> Transactions {
        Transactions { topics: topics.into_iter().collect(), ..Transactions::default() }
    }

    /// Adds a topic that a program or a mirror writes to in transactions.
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
        let transactional_id = transactional_id.to_owned();
        self.all.insert(
            self.next,
            Transaction {
                transactional_id,
                began,
                since,
                number,
                fate: Fate::Open,
                producer: None,
                unanswered_end: None,
                records: BTreeMap::new(),
            },
        );
        self.next += 1;
    }

    /// Records that the client's transaction has the epoch of the one that `began` then, whose EndTxn got no response. A
    /// program's library may keep its epoch under any `transaction.version`.
    pub(crate) fn follows_unanswered_end(&mut self, client: usize, began: SimTime) {
        if let Some(transaction) = self.current.get(&client).and_then(|index| self.all.get_mut(index)) {
            transaction.unanswered_end = Some(began);
        }
    }

    /// Records the producer id that a coordinator assigned to a transactional id.
    pub fn producer(&mut self, transactional_id: &str, producer: i64) {
        if self.producers.get(transactional_id) != Some(&producer) {
            self.producers.insert(transactional_id.to_owned(), producer);
            self.ids.insert(producer, transactional_id.to_owned());
        }
    }

    /// Records the marker with which a leader ended a producer's transaction in a partition.
    pub fn marker(&mut self, at: PartitionIndex, producer: i64, offset: i64, commits: bool, branch: Branch) {
        let since = self.markers.add(at, producer, offset, commits, branch);
        if commits || branch.is_dropped {
            return;
        }

        let is_ended = |(_, written): &(&Record, &Written)| {
            !written.is_dropped && self.all[&written.transaction].producer == Some(producer)
        };
        let records = self.by_record.range(at_offsets(at, since..offset)).filter(is_ended);
        let aborted: Vec<(Record, usize)> = records.map(|(record, it)| (*record, it.transaction)).collect();
        aborted.into_iter().for_each(|(record, index)| self.aborted(index, record));
    }

    /// Handles a new leader, whose log differs from its predecessor's from `fork` on. `has` takes an offset and an epoch.
    pub(crate) fn follow_leader(&mut self, at: PartitionIndex, fork: i64, has: impl Fn(i64, i32) -> bool) {
        for ((_, offset, epoch), written) in self.by_record.range_mut(at_offsets(at, fork..i64::MAX)) {
            written.is_dropped = !has(*offset, *epoch);
        }
        self.markers.follow_leader(at, fork, has);
    }

    /// Reports the earlier reads of a record whose transaction has turned out to be aborted.
    fn aborted(&mut self, index: usize, record: Record) {
        let transaction = self.all.get_mut(&index).expect("a transaction is kept while it has records");
        let Some(read) = transaction.records.get_mut(&record) else { return };
        let is_new = |known: &mut ReadState| known.read && !std::mem::replace(&mut known.reported, true);
        for (is_new, uncommitted) in
            [(is_new(&mut read.committed), false), (is_new(&mut read.uncommitted), true)]
        {
            if is_new {
                self.anomalies.push(self.anomaly(Checker::AbortedRead, index, record, uncommitted));
            }
        }
    }

    /// Records that `count` records of the client's transaction were acknowledged starting at `base`.
    pub fn written(&mut self, client: usize, at: PartitionIndex, base: i64, count: usize, branch: Branch) {
        let Some(&transaction) = self.current.get(&client) else { return };
        let known = self.all.get_mut(&transaction).expect("an open transaction is never removed");
        known.producer = self.producers.get(&known.transactional_id).copied();
        for offset in (base..).take(if base < 0 { 0 } else { count }) {
            let record = (at, offset, branch.epoch);
            self.by_record.insert(record, Written { transaction, is_dropped: branch.is_dropped });
            known.records.entry(record).or_default();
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
            let records: Vec<Record> = ended.records.keys().copied().collect();
            records.into_iter().for_each(|record| self.aborted(index, record));
        }
        self.forget_if_empty(index);
    }

    /// Forgets the records below `offset`, which were deleted intentionally.
    pub fn forget_below(&mut self, at: PartitionIndex, offset: i64) {
        let below = self.by_record.range(at_offsets(at, i64::MIN..offset));
        let below: Vec<_> = below.map(|(key, written)| (*key, written.transaction)).collect();
        for (key, index) in below {
            self.by_record.remove(&key);
            if let Some(transaction) = self.all.get_mut(&index) {
                transaction.records.remove(&key);
            }
            self.forget_if_empty(index);
        }
        self.markers.forget_below(at, offset);
    }

    /// Forgets the records of a deleted topic. A new topic of the same name starts at offset 0.
    pub fn topic_deleted(&mut self, topic: &str, history: &History) {
        self.fetched.retain(|record, _| history.topic_and_number(record.at).0 != topic);

        let mut partitions: SortedSet<PartitionIndex> = self.by_record.keys().map(|(at, ..)| *at).collect();
        partitions.extend(self.markers.partitions());
        for at in partitions.into_iter().filter(|at| history.name(*at).0 == topic) {
            self.forget_below(at, i64::MAX);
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

    /// Returns the record of `epoch` at an offset, and its transaction. With -1, it is the newest leader's record.
    fn find(&self, at: PartitionIndex, offset: i64, epoch: i32) -> Option<(Record, Written)> {
        let is_meant = |((.., own), written): &(&Record, &Written)| match epoch.min(*own) {
            ..0 => !written.is_dropped,
            _ => epoch == *own,
        };
        let found = self.by_record.range(at_offsets(at, offset..offset + 1)).rfind(is_meant);
        found.map(|(record, written)| (*record, *written))
    }

    /// Checks a read of a record, whose `epoch` may be -1. `client` is the reader's index if it is a transactional client.
    pub fn read(
        &mut self,
        at: PartitionIndex,
        offset: i64,
        epoch: i32,
        reader: Reader,
        client: Option<usize>,
    ) {
        let Some((record, written)) = self.find(at, offset, epoch) else { return };
        let index = written.transaction;
        let marker = self.marker_after(written, record).map(|marker| marker.map(|(_, commits)| commits));
        let fate = self.all[&index].fate;
        let aborted = fate == Fate::Aborted || marker == Some(Some(false));
        let own = client.is_some_and(|client| self.current.get(&client) == Some(&index));
        let transaction = self.all.get_mut(&index).expect("a transaction is kept while it has records");
        let read =
            transaction.records.get_mut(&record).expect("an indexed record belongs to its transaction");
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
        self.anomalies.push(self.anomaly(checker, index, record, uncommitted));
    }

    /// Returns the offset of the next marker after a record, and whether it commits: `Some(None)` if there is no marker
    /// yet, and `None` if the producer id is unknown.
    fn marker_after(&self, written: Written, (at, offset, epoch): Record) -> Option<Option<(i64, bool)>> {
        let producer = self.all[&written.transaction].producer?;
        Some(self.markers.next(at, producer, offset, Branch { epoch, is_dropped: written.is_dropped }))
    }

    /// Returns whether the next marker of a producer in the newest leader's log commits, if there is one after `offset`.
    pub(crate) fn next_marker_commits(&self, at: PartitionIndex, producer: i64, offset: i64) -> Option<bool> {
        self.markers.next(at, producer, offset, Branch::UNKNOWN).map(|(_, commits)| commits)
    }

    /// Returns whether a leader has ever ended a transaction in the partition.
    pub(crate) fn has_markers(&self, at: PartitionIndex) -> bool {
        self.markers.partitions().any(|known| known == at)
    }

    /// Returns the outcome for the newest leader's record at an offset, or else for the last one that was dropped there.
    pub fn outcome(&self, at: PartitionIndex, offset: i64) -> Option<Outcome> {
        let records = self.by_record.range(at_offsets(at, offset..offset + 1));
        let (record, written) = records.max_by_key(|(_, written)| !written.is_dropped)?;
        Some(self.outcome_of(written.transaction, *record))
    }

    fn outcome_of(&self, index: usize, record: Record) -> Outcome {
        let Transaction { transactional_id, began, since, fate, records, unanswered_end, .. } =
            &self.all[&index];
        let is_dropped = self.by_record.get(&record).is_some_and(|written| written.is_dropped);
        let marker = self.marker_after(Written { transaction: index, is_dropped }, record).flatten();
        let is_aborted = marker.is_some_and(|(_, commits)| !commits);
        let found = is_aborted
            .then_some(records)
            .into_iter()
            .flatten()
            .filter(|(other, reads)| reads.final_read && **other != record);
        Outcome {
            id: transactional_id.clone(),
            began: *began,
            since: *since,
            fate: *fate,
            marker,
            unanswered_end: *unanswered_end,
            committed_others: found.map(|((at, offset, _), _)| (*at, *offset)).collect(),
        }
    }

    /// Returns the transactional id of a producer id.
    pub(crate) fn id_of(&self, producer: i64) -> Option<&str> {
        self.ids.get(&producer).map(String::as_str)
    }

    /// Returns whether the newest leader's record at an offset is known to be committed; `None` if it belongs to no known
    /// transaction.
    pub fn is_committed(&self, at: PartitionIndex, offset: i64) -> Option<bool> {
        let (record, written) = self.find(at, offset, -1)?;
        let by_marker = self.marker_after(written, record).flatten().map(|(_, commits)| commits);
        Some(by_marker.unwrap_or_else(|| self.all[&written.transaction].fate == Fate::Committed))
    }

    /// Returns the newest leaders' transactional records that are not known to be committed. Those that the final read
    /// found are left out: the log has them as committed, so they can be the first copies of duplicates.
    pub(crate) fn aborted_records(&self) -> impl Iterator<Item = (PartitionIndex, i64)> + '_ {
        let was_found = |record: &Record, written: &Written| {
            let reads = self.all.get(&written.transaction).and_then(|it| it.records.get(record));
            reads.is_some_and(|reads| reads.final_read)
        };
        let records = self.by_record.iter().filter(move |(record, written)| !was_found(record, written));
        let records = records.map(|((at, offset, _), _)| (*at, *offset));
        records.filter(|(at, offset)| self.is_committed(*at, *offset) == Some(false))
    }

    fn anomaly(
        &self,
        checker: Checker,
        index: usize,
        record: Record,
        uncommitted: bool,
    ) -> TransactionAnomaly {
        let (at, offset, _) = record;
        let transaction = (self.all[&index].transactional_id.clone(), self.all[&index].number);
        TransactionAnomaly {
            checker,
            at,
            offset,
            transaction,
            uncommitted,
            outcome: self.outcome_of(index, record),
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
            let missing = records.find(|((at, offset, _), r)| !r.final_read && is_checked(*at, *offset));
            let Some((&record, _)) = missing else { continue };
            if transaction.records.values().any(|r| r.final_read) {
                self.anomalies.push(self.anomaly(Checker::TornTransaction, *index, record, false));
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
mod tests;
