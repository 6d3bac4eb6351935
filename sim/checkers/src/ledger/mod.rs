//! The ledger: what has become of every acknowledged message, whoever produced it.
//!
//! An acknowledgement is counted, and opens an `Entry` for its offsets. A message leaves its entry for a `State`, and only a
//! leader that has its record opens it again. The count and the entries are kept apart, so a message that is closed twice
//! or never fails the assertion in [`Ledger::balances`]. Most closed messages are only counts: memory follows the logs and
//! not the time.
//!
//! This module keeps the books. `suite/ledger` decides on the states.

mod contents;
mod entries;
mod lost_records;
mod offsets;
mod readers;
mod records;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use account::ledger::{Balance, Removal, Unchecked};
use client::{Receipt, TopicEpoch};
use wire::TopicPartition;
use wire::sorted::SortedMap;
use world::{ProcId, SimTime};

use crate::Detail;
use crate::evidence::Exemption;
use crate::history::{Message, PartitionIndex};
pub use contents::{Absence, ProgramWrites};
pub(crate) use entries::Entries;
pub use entries::Entry;
use lost_records::LostRecords;
pub use offsets::Offsets;
use readers::Readers;
pub use readers::{LogChange, Reader, UnreadCounts};
pub use records::Records;

/// A process that may produce.
#[derive(Clone, Debug)]
pub struct Writer {
    pub process: Arc<str>,
    /// The client of which the process is an instance, or the name of a command.
    pub client: Arc<str>,
    pub kind: WriterKind,
}

/// The kinds of writers, by the way in which their records are recognized in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriterKind {
    /// By their names. This is the index of [`Message::client`].
    Producer(u32),
    /// By their offsets among the committed records.
    Transactional,
    /// By their content: see [`ProgramWrites`].
    Program,
    /// A command or a mirror: by their offsets.
    Tool,
}

/// An acknowledged batch.
#[derive(Clone, Copy, Debug)]
pub struct Ack {
    /// -1 if the broker gave none.
    pub base_offset: i64,
    pub count: usize,
    pub receipt: Receipt,
    pub at: SimTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Present,
    Removed(Removal),
    Lost,
    Unchecked(Unchecked),
}

/// Records that their partition no longer has, with the judgement of the time at which this was seen.
#[derive(Clone, Debug)]
pub(crate) struct Loss {
    /// Its offsets are negative if the broker gave none.
    pub entry: Entry,
    /// The leader epoch in which the records were appended, if a leader has dropped them.
    pub epoch: Option<i32>,
    /// The names of the records, as far as they have any, with their offsets.
    pub messages: Vec<(i64, Message)>,
    pub detail: Detail,
    /// A clause that says how the loss shows.
    pub sign: String,
    pub exemption: Option<Exemption>,
}

/// Messages of a scenario's producer or a program that were acknowledged without an offset.
#[derive(Clone, Debug)]
pub(crate) struct Unplaced {
    pub writer: ProcId,
    pub acks: i16,
    pub numbers: Range<u32>,
    /// The time at which the last one was sent.
    pub sent: SimTime,
    /// The lowest log end offset that the leader had when one of them was sent.
    pub log_end: i64,
    /// True if the log was seen without them after they should have arrived.
    pub was_absent: bool,
}

/// The leader of the highest epoch that real nodes have shown.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownLeader {
    pub broker: i32,
    pub epoch: i32,
    /// True if the last acknowledgement came from another broker, which is a former leader or the next one.
    pub is_contested: bool,
}

/// Records that a leader has removed on purpose, and that may come back with another leader.
#[derive(Clone, Debug)]
pub struct Removed {
    pub entry: Entry,
    pub epoch: TopicEpoch,
    pub removal: Removal,
}

/// The ledger of one partition, across the topics that have had its name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Book {
    balances: SortedMap<ProcId, Balance>,
    /// The records that the newest leader should have.
    pub entries: Entries,
    pub unplaced: Vec<Unplaced>,
    /// Records that a leader was allowed to drop, while another replica has them. Its election would bring them back.
    pub stranded: Vec<Loss>,
    /// On real nodes: the records of commands whose offsets were acknowledged again.
    pub overwritten: Vec<Entry>,
    pub readers: Readers,
    pub topic: PresentTopic,
}

/// The part of a [`Book`] that ends with the topic.
#[derive(Clone, Debug, Default)]
pub(crate) struct PresentTopic {
    /// Only on real nodes.
    pub leader: Option<KnownLeader>,
    /// On real nodes: from the log start offset to the high watermark, when a leader was last polled.
    pub polled: Range<i64>,
    /// The last offset that each group is known to have committed.
    pub committed: SortedMap<Arc<str>, i64>,
    /// The highest log start offset of any replica, and what has moved it there.
    pub removal: Option<(i64, Removal)>,
    /// The log start offset of each broker, and what has moved it there.
    pub log_starts: SortedMap<i32, (i64, Removal)>,
    /// The offset below which the newest leader's records have been closed as removed.
    pub removed_below: i64,
    /// Oldest first.
    pub removed: Vec<Removed>,
    /// The records that were removed in an open transaction, by its producer id.
    pub undecided: SortedMap<i64, Records>,
    /// The offset below which each broker has compacted its log.
    pub cleaned: SortedMap<i32, i64>,
    /// The offset below which each broker has compacted with records that it has truncated since, and no client has seen.
    pub replaced_blindly: SortedMap<i32, i64>,
    /// Stranded records that were closed as lost when their last copy was truncated. A power loss can undo that.
    pub truncated: Vec<Loss>,
    /// Those that were opened again. A power loss may have undone their truncation in some segments only.
    pub returned: Vec<Loss>,
}

impl Book {
    #[inline]
    pub fn count(&mut self, writer: ProcId, acknowledged: usize) {
        self.balances.get_or_default(writer).acknowledged += acknowledged as u64;
    }

    /// Gives messages their final state. The caller has taken them out of the open ones.
    pub fn close(&mut self, writer: ProcId, count: u64, state: State) {
        add(self.balances.get_or_default(writer), count, state);
    }

    pub fn log_start(&self, broker: i32) -> i64 {
        self.topic.log_starts.get(&broker).map_or(0, |(start, _)| *start)
    }

    /// Opens records again that were closed as removed.
    pub fn reopen(&mut self, entry: Entry, removal: Removal) {
        let removed = &mut self.balances.get_or_default(entry.writer).removed;
        let count = removed.get_mut(&removal).expect("only removed records are opened again");
        *count -= entry.len();
        removed.retain(|_, count| *count > 0);
        self.entries.add(entry);
    }

    /// Opens records again that were closed for lack of an offset. The caller enters or closes them.
    pub fn reopen_without_offset(&mut self, writer: ProcId, count: u64) {
        let unchecked = &mut self.balances.get_or_default(writer).unchecked;
        *unchecked.get_mut(&Unchecked::NoOffset).expect("they were closed without an offset") -= count;
        unchecked.retain(|_, count| *count > 0);
    }

    pub fn close_entry(&mut self, entry: &Entry, state: State) {
        let state = match state {
            State::Removed(_) if entry.may_be_dropped => State::Unchecked(Unchecked::RealNodes),
            _ => state,
        };
        self.close(entry.writer, entry.len(), state);
    }

    /// Adds messages without an offset. Consecutive ones of the same second share a range.
    pub fn add_unplaced(&mut self, new: Unplaced) {
        let key = |it: &Unplaced| (it.writer, it.was_absent, it.sent.0 / 1_000_000_000);
        match self.unplaced.last_mut() {
            Some(last) if key(last) == key(&new) && last.numbers.end == new.numbers.start => {
                *last = Unplaced {
                    numbers: last.numbers.start..new.numbers.end,
                    log_end: last.log_end.min(new.log_end),
                    ..new
                };
            }
            _ => self.unplaced.push(new),
        }
    }

    fn balances(&self) -> SortedMap<ProcId, Balance> {
        let mut balances = self.balances.clone();
        let open = State::Unchecked(Unchecked::NotRead);
        let stranded = self.stranded.iter().map(|loss| &loss.entry);
        for entry in self.entries.iter().chain(&self.overwritten).chain(stranded) {
            add(balances.get_or_default(entry.writer), entry.len(), open);
        }
        for unplaced in &self.unplaced {
            add(balances.get_or_default(unplaced.writer), unplaced.numbers.len() as u64, open);
        }
        balances
    }
}

pub fn add(balance: &mut Balance, count: u64, state: State) {
    match state {
        _ if count == 0 => {}
        State::Present => balance.present += count,
        State::Lost => balance.lost += count,
        State::Removed(removal) => *balance.removed.entry(removal).or_default() += count,
        State::Unchecked(reason) => *balance.unchecked.entry(reason).or_default() += count,
    }
}

/// Removes the last item that matches, and returns whether there was one.
fn remove_last<T>(items: &mut Vec<T>, matches: impl Fn(&T) -> bool) -> bool {
    items.iter().rposition(matches).map(|index| items.remove(index)).is_some()
}

/// The ledger of one cluster.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    pub(crate) writers: SortedMap<ProcId, Writer>,
    books: Vec<Book>,
    /// The batches of open transactions, by process and client. They count as acknowledged when the commit is.
    pub(crate) uncommitted: SortedMap<(ProcId, usize), Vec<(TopicPartition, Ack)>>,
    /// The groups of commands that consume.
    pub(crate) groups: SortedMap<ProcId, Arc<str>>,
    /// The groups that have lost a member before they had any position, with the high watermarks of that moment.
    pub(crate) interrupted_starts: SortedMap<Arc<str>, SortedMap<PartitionIndex, i64>>,
    /// The losses that are no findings yet.
    pub(crate) unreported: Vec<(PartitionIndex, Loss)>,
    /// The losses that are findings, although their records have come back since.
    pub(crate) withdrawn: Vec<(PartitionIndex, Loss)>,
    lost_messages: Vec<Message>,
    /// The lost records that have no name: those of commands, mirrors, programs and transactions.
    pub(crate) lost_records: LostRecords,
    /// The changes that the observer has yet to pass on to the mirrors; `None` in a scenario that cannot have any.
    pub changes_for_mirrors: Option<Vec<(PartitionIndex, LogChange)>>,
    /// True once the open messages have been compared with the logs.
    pub is_closed: bool,
}

impl Ledger {
    pub(crate) fn new(may_have_mirrors: bool) -> Ledger {
        Ledger { changes_for_mirrors: may_have_mirrors.then(Vec::new), ..Ledger::default() }
    }

    pub fn register(&mut self, proc: ProcId, writer: Writer) {
        self.writers.insert(proc, writer);
    }

    #[inline]
    pub(crate) fn book_mut(&mut self, at: PartitionIndex) -> &mut Book {
        if at.0 >= self.books.len() {
            self.books.resize_with(at.0 + 1, Book::default);
        }
        &mut self.books[at.0]
    }

    pub(crate) fn book(&self, at: PartitionIndex) -> Option<&Book> {
        self.books.get(at.0)
    }

    pub(crate) fn partitions(&self) -> impl Iterator<Item = PartitionIndex> + use<> {
        (0..self.books.len()).map(PartitionIndex)
    }

    pub(crate) fn kind(&self, writer: ProcId) -> WriterKind {
        self.writers[&writer].kind
    }

    /// Returns whether a writer of this kind has had an acknowledgement in a partition.
    pub(crate) fn has_writer(&self, at: PartitionIndex, kind: WriterKind) -> bool {
        self.books[at.0].balances.keys().any(|writer| self.kind(*writer) == kind)
    }

    /// Closes records as lost.
    pub(crate) fn lose(&mut self, at: PartitionIndex, loss: Loss) {
        self.book_mut(at).close(loss.entry.writer, loss.entry.len(), State::Lost);
        self.lost_messages.extend(loss.messages.iter().map(|(_, message)| message));
        if loss.messages.is_empty() {
            self.lost_records.add(at, loss.clone());
        }
        if !self.awaits_advice(&loss) {
            self.unreported.push((at, loss));
        }
    }

    /// Returns true for a program's loss. It becomes a finding after the final read, on which the advice depends.
    pub(crate) fn awaits_advice(&self, loss: &Loss) -> bool {
        self.kind(loss.entry.writer) == WriterKind::Program
    }

    /// Takes back an allowed loss. The caller opens its records again.
    pub(crate) fn withdraw(&mut self, at: PartitionIndex, loss: &Loss) {
        assert!(loss.exemption.is_some(), "a broken guarantee stays broken");
        self.book_mut(at).balances.get_or_default(loss.entry.writer).lost -= loss.entry.len();

        let messages: BTreeSet<&Message> = loss.messages.iter().map(|(_, message)| message).collect();
        self.lost_messages.retain(|message| !messages.contains(message));
        if loss.messages.is_empty() {
            self.lost_records.remove(at, &loss.entry);
        }

        let is_same = |(partition, other): &(PartitionIndex, Loss)| {
            *partition == at && other.entry == loss.entry && other.epoch == loss.epoch
        };
        if !self.awaits_advice(loss) && !remove_last(&mut self.unreported, is_same) {
            self.withdrawn.push((at, loss.clone()));
        }
    }

    /// Returns the lost messages of the scenario's producers.
    pub fn lost_messages(&self) -> &[Message] {
        &self.lost_messages
    }

    /// Returns the balance of each writer in each partition. Messages that are still open are not checked.
    pub fn balances(&self) -> impl Iterator<Item = (PartitionIndex, &Writer, Balance)> {
        self.partitions().flat_map(move |at| {
            self.books[at.0].balances().into_iter().map(move |(writer, balance)| {
                let writer = &self.writers[&writer];
                assert!(balance.adds_up(), "each message of {} has one state: {balance:?}", writer.process);
                (at, writer, balance)
            })
        })
    }

    /// Records that one of the scenario's consumers has processed records. Returns how many its group had processed before.
    #[inline]
    pub fn processed(
        &mut self,
        at: PartitionIndex,
        group: &Arc<str>,
        epoch: TopicEpoch,
        offsets: Range<i64>,
    ) -> u64 {
        self.book_mut(at).readers.processed(group, epoch, offsets)
    }

    /// Records that one of the scenario's consumers has a position.
    pub(crate) fn positioned(&mut self, at: PartitionIndex, group: &Arc<str>, position: i64) {
        let interrupted = self.interrupted_starts.get(group).map(|ends| ends.get(&at).copied().unwrap_or(0));
        let readers = &mut self.book_mut(at).readers;
        if let Some(end) = interrupted {
            readers.open(group, end.min(position));
        }
        readers.positioned(group, position);
    }

    /// Returns whether anybody needs the [`LogChange`]s of a partition.
    pub(crate) fn has_readers(&self, at: PartitionIndex) -> bool {
        self.changes_for_mirrors.is_some() || self.book(at).is_some_and(|book| !book.readers.is_empty())
    }

    pub(crate) fn publish(&mut self, at: PartitionIndex, change: LogChange) {
        self.book_mut(at).readers.apply(&change);
        if let Some(changes) = &mut self.changes_for_mirrors {
            changes.push((at, change));
        }
    }

    /// Returns the account of a group in a partition, if a member has had a position there.
    pub fn reader(&self, at: PartitionIndex, group: &str) -> Option<&Reader> {
        self.book(at)?.readers.get(group)
    }

    /// Returns the account of a group in each partition in which a member has had a position.
    pub fn partitions_of<'a>(&'a self, group: &'a str) -> impl Iterator<Item = (PartitionIndex, &'a Reader)> {
        self.partitions().filter_map(move |at| Some((at, self.reader(at, group)?)))
    }

    /// Returns the groups that have an account.
    pub fn groups(&self) -> BTreeSet<&str> {
        self.books.iter().flat_map(|book| book.readers.groups()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: PartitionIndex = PartitionIndex(0);
    const DESK: ProcId = ProcId(0);

    fn with_ten_messages() -> Ledger {
        let mut ledger = Ledger::default();
        ledger
            .register(DESK, Writer { process: "desk".into(), client: "desk".into(), kind: WriterKind::Tool });
        ledger.book_mut(AT).count(DESK, 10);
        ledger.book_mut(AT).entries.add(Entry::new(DESK, -1, 0..10));
        ledger
    }

    #[test]
    fn a_removed_record_can_return() {
        let mut ledger = with_ten_messages();
        let book = ledger.book_mut(AT);
        for (end, removal) in [(4, Removal::Retention), (9, Removal::Deletion)] {
            book.entries
                .take(0..end)
                .iter()
                .for_each(|entry| book.close_entry(entry, State::Removed(removal)));
        }
        book.reopen(Entry::new(DESK, -1, 7..9), Removal::Deletion);
        let (_, _, balance) = ledger.balances().next().unwrap();
        assert_eq!(balance.removed, [(Removal::Retention, 4), (Removal::Deletion, 3)].into());
        assert_eq!(balance.unchecked, [(Unchecked::NotRead, 3)].into());
    }

    #[test]
    #[should_panic(expected = "each message of desk has one state")]
    fn a_message_without_a_state_fails_the_sum() {
        let mut ledger = with_ten_messages();
        ledger.book_mut(AT).entries.take(3..4);
        ledger.balances().for_each(drop);
    }
}
