//! Compares the open messages with the logs. A message is present only if a log was seen to have it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use account::ledger::{Removal, Unchecked};
use wire::TopicPartition;
use world::{ProcId, SimTime};

use super::{Checkers, by_offset};
use crate::evidence::real_nodes::ReadLog;
use crate::history::{Compaction, FinalRead, Message, PartitionIndex};
use crate::ledger::{Absence, Entry, Loss, Offsets, ProgramWrites, State, Unplaced, WriterKind};
use crate::suite::clients::NOT_READ;
use crate::{Checker, Detail, Observation};

pub(in crate::suite) const NOT_IN_LOG: &str = "the leader's log does not have it";

/// What is known about a partition, besides the final read.
#[derive(Clone, Debug)]
pub enum LogState {
    Deleted,
    NoLeader,
    /// With the leader's records if a command or a mirror has written there. The final read leaves out their topics,
    /// and a command goes on writing after it.
    Led(Option<(FinalRead, Offsets)>),
}

/// The circumstances under which the ledger is closed.
#[derive(Clone, Debug, Default)]
pub struct Settlement {
    pub logs: BTreeMap<PartitionIndex, LogState>,
    /// The writers whose messages may be in flight.
    pub running: BTreeSet<ProcId>,
}

/// The evidence about the records of one partition.
pub(super) struct Comparison<'a> {
    checkers: &'a Checkers,
    at: PartitionIndex,
    log: &'a LogState,
    read: FinalRead,
    files: Option<&'a ReadLog>,
    compaction: &'a Compaction<'a>,
    programs: Option<&'a ProgramWrites>,
    /// See [`crate::history::History::missing_messages`].
    missing: BTreeMap<(i64, Message), bool>,
}

/// Records with the same state. The message is that of a single record which was not found.
pub(super) type Decision = (Entry, State, Option<Message>);

impl Checkers {
    /// Returns the partitions of the ledger, and whether [`LogState::Led`] needs their records.
    pub fn ledger_partitions(&self) -> impl Iterator<Item = (PartitionIndex, (&str, i32), bool)> {
        let describe =
            |at| (at, self.history.topic_and_number(at), self.ledger.has_writer(at, WriterKind::Tool));
        self.ledger.partitions().map(describe)
    }

    /// Returns whether the controller has elected a leader that has not taken over yet. What it drops is not decided.
    pub fn awaits_takeover(&self, topic: &str, partition: i32) -> bool {
        let model = self.replicas.partitions(topic).get(partition as usize);
        model.and_then(|model| Some((model, model.state.as_ref()?))).is_some_and(|(model, state)| {
            model.newest().is_none_or(|(epoch, _)| epoch < state.leader_epoch)
                && model.held_by(state.leader) < model.leader_log.end
        })
    }

    /// Closes the records that only another election could have brought back.
    pub(in crate::suite) fn lose_all_unreachable(&mut self) {
        self.ledger.partitions().for_each(|at| self.lose_unreachable(at));
    }

    /// Gives every open message its final state. This follows [`check_history`](Self::check_history).
    ///
    /// With `programs`, their losses are left to `awaiting_advice`.
    pub fn settle(&mut self, settlement: &Settlement, programs: Option<&ProgramWrites>) {
        if std::mem::replace(&mut self.ledger.is_closed, true) {
            return;
        }
        self.settle_unconfirmed(settlement);

        let compaction = self.history.compaction();
        let decide = |(at, log): (&PartitionIndex, &LogState)| {
            let mut comparison = self.comparison(*at, log, &compaction, programs);
            (*at, comparison.entries(), comparison.unplaced(|it| settlement.running.contains(&it.writer)))
        };
        for (at, entries, unplaced) in settlement.logs.iter().map(decide).collect::<Vec<_>>() {
            self.settle_unplaced_of_programs(at, programs);
            let book = self.ledger.book_mut(at);
            book.entries = Default::default();
            book.unplaced.clear();
            let overwritten =
                std::mem::take(&mut book.overwritten).into_iter().map(|it| (it, State::Lost, None));
            overwritten.chain(entries).for_each(|decision| self.apply(at, decision, programs));
            for (client, unplaced, state) in unplaced {
                if matches!(state, State::Unchecked(Unchecked::NoLeader | Unchecked::Unreadable)) {
                    self.history.unseen(at, -1, Message { client, number: unplaced.numbers.start });
                }
                self.close_unplaced(at, client, &unplaced, state);
            }
        }

        // A run that has ended early has no advice for its programs.
        if programs.is_none() {
            let waiting = self.ledger.lost_records.iter().filter(|(_, loss)| self.ledger.awaits_advice(loss));
            let waiting: Vec<_> = waiting.cloned().collect();
            self.ledger.unreported.extend(waiting);
        }
    }

    pub(super) fn comparison<'a>(
        &'a self,
        at: PartitionIndex,
        log: &'a LogState,
        compaction: &'a Compaction<'a>,
        programs: Option<&'a ProgramWrites>,
    ) -> Comparison<'a> {
        let read = self.final_reads.get(&self.history.name(at)).copied().unwrap_or(NOT_READ);
        Comparison {
            checkers: self,
            at,
            log,
            read,
            files: self.read_log(&self.partition_of(at)),
            compaction,
            programs,
            missing: self.history.missing_messages(at),
        }
    }

    fn apply(
        &mut self,
        at: PartitionIndex,
        (entry, state, message): Decision,
        programs: Option<&ProgramWrites>,
    ) {
        let has_names = matches!(self.ledger.kind(entry.writer), WriterKind::Producer(_));
        match (state, message) {
            (State::Unchecked(_), Some(message)) => self.history.unseen(at, entry.offsets.start, message),
            (State::Unchecked(Unchecked::NoLeader | Unchecked::Unreadable), None) if !has_names => {
                self.unseen.push((at, entry.clone()));
            }
            _ => {}
        }
        if state != State::Lost {
            return self.ledger.book_mut(at).close_entry(&entry, state);
        }
        // Without drops and names, a loss cannot be told from a deletion, nor a bug from a wiped disk.
        let is_unsure = self.real_nodes.is_some() && self.ledger.kind(entry.writer) == WriterKind::Tool;
        for loss in self.losses_in_log(at, &entry, message, programs) {
            if is_unsure && (loss.exemption.is_none() || self.settings.deletion_requested) {
                self.ledger.book_mut(at).close(
                    entry.writer,
                    loss.entry.len(),
                    State::Unchecked(Unchecked::RealNodes),
                );
            } else {
                self.ledger.lose(at, loss);
            }
        }
    }

    /// Reports the records without names that could not be read.
    pub(in crate::suite) fn report_unseen(&mut self, now: SimTime) {
        for (at, entry) in std::mem::take(&mut self.unseen) {
            let (topic, partition) = self.history.name(at);
            let writer = &self.ledger.writers[&entry.writer].process;
            let offset = Some(entry.offsets.start).filter(|offset| *offset >= 0);
            let text = match offset {
                Some(offset) => format!(
                    "A record of {writer} was acknowledged at offset {offset} of {topic}-{partition}. At the end, the partition could not be read up to there."
                ),
                None => format!(
                    "A record of {writer} was sent to {topic}-{partition}, which could not be read at the end."
                ),
            };

            let observation = Observation { checker: Checker::Unseen, offset, detail: Detail::None, text };
            let violation = observation.on_partition(&topic, partition);
            let exemption = self.unreadable(&topic, partition);
            self.add_occurrences(now, violation, exemption, entry.len(), std::iter::empty());
        }
    }

    /// Judges records that a log lacks although no leader was seen to drop them.
    pub(super) fn losses_in_log(
        &self,
        at: PartitionIndex,
        entry: &Entry,
        message: Option<Message>,
        programs: Option<&ProgramWrites>,
    ) -> Vec<Loss> {
        let (topic, partition) = self.history.topic_and_number(at);
        let writer = &self.ledger.writers[&entry.writer];
        let view = self.view(topic, partition);
        let judge = |offset| {
            let of_transaction = match self.absence(at, entry, offset, programs) {
                Some(Absence::ReusedSequence) => return None,
                Some(Absence::InTransaction) => view.transaction_at(Checker::LostWrite, offset),
                Some(Absence::Unexplained) | None => None,
            };
            of_transaction
                .or_else(|| view.absent_write(offset, message, writer, entry.acks))
                .or_else(|| self.withdrawn_exemption(at, offset))
        };
        self.losses(at, entry, &by_offset(entry.offsets.clone().zip(message)), NOT_IN_LOG, judge)
    }

    /// Closes what programs have sent with `acks=0`. It was looked for by its content.
    fn settle_unplaced_of_programs(&mut self, at: PartitionIndex, programs: Option<&ProgramWrites>) {
        let mut sent = BTreeMap::<ProcId, u64>::new();
        for unplaced in &self.ledger.book_mut(at).unplaced {
            *sent.entry(unplaced.writer).or_default() += unplaced.numbers.len() as u64;
        }
        sent.retain(|writer, _| self.ledger.kind(*writer) == WriterKind::Program);
        for (writer, count) in sent {
            let writes = programs.and_then(|all| all.get(&self.program_key(at, writer)));
            let (found, gone) = writes.map_or((0, 0), |it| (it.found_without_offset, it.gone_without_offset));
            let book = self.ledger.book_mut(at);
            book.close(writer, found, State::Present);
            book.close(writer, count.saturating_sub(found + gone), State::Unchecked(Unchecked::NoOffset));
            if gone > 0 {
                self.ledger.lose(at, self.loss_without_offset(at, writer, 0, gone));
            }
        }
    }

    /// Returns what the frames show about a program's record, if the log has no such content.
    fn absence(
        &self,
        at: PartitionIndex,
        entry: &Entry,
        offset: i64,
        programs: Option<&ProgramWrites>,
    ) -> Option<Absence> {
        programs?.get(&self.program_key(at, entry.writer))?.gone.get(&(offset, entry.retry_at?)).copied()
    }

    fn program_key(&self, at: PartitionIndex, writer: ProcId) -> (Arc<str>, TopicPartition) {
        (self.ledger.writers[&writer].process.clone(), self.partition_of(at))
    }
}

impl<'a> Comparison<'a> {
    /// Decides on all open records with an offset.
    pub fn entries(&mut self) -> Vec<Decision> {
        let (ledger, mut decisions) = (&self.checkers.ledger, Vec::<Decision>::new());
        for entry in ledger.book(self.at).into_iter().flat_map(|book| book.entries.iter()) {
            let kind = ledger.kind(entry.writer);
            let is_whole = self.reading(kind).1.is_some_and(|found| found.covers(&entry.offsets));
            if is_whole && self.missing.is_empty() && kind != WriterKind::Program {
                decisions.push((entry.clone(), State::Present, None));
                continue;
            }
            let first = decisions.len();
            for offset in entry.offsets.clone() {
                let (state, message) = self.record(entry, kind, offset);
                match decisions[first..].last_mut() {
                    Some((last, same, None)) if *same == state && message.is_none() => last.offsets.end += 1,
                    _ => decisions.push((Entry { offsets: offset..offset + 1, ..*entry }, state, message)),
                }
            }
        }
        decisions
    }

    fn reading(&self, kind: WriterKind) -> (FinalRead, Option<&'a Offsets>) {
        match (kind, self.log) {
            (WriterKind::Tool, LogState::Led(Some((read, found)))) => (*read, Some(found)),
            (WriterKind::Tool, _) => (NOT_READ, None),
            _ => (self.read, self.checkers.final_offsets.get(&self.at)),
        }
    }

    fn record(&mut self, entry: &Entry, kind: WriterKind, offset: i64) -> (State, Option<Message>) {
        let (checkers, (read, found)) = (self.checkers, self.reading(kind));
        let missing = self.take_missing(kind, offset);
        let is_gone =
            kind == WriterKind::Program && checkers.absence(self.at, entry, offset, self.programs).is_some();
        let (removed_below, removal) = self.removal();
        let state = match missing {
            _ if is_gone => State::Lost,
            None if found.is_some_and(|found| found.covers(&(offset..offset + 1))) => State::Present,
            _ if offset < read.start.max(removed_below) => {
                State::Removed(self.files.and_then(|log| log.removal(offset)).unwrap_or(removal))
            }
            Some((_, true)) if read.covers(offset) => State::Removed(Removal::Compaction),
            Some((_, true)) => self.unread(),
            Some((message, _)) if read.covers(offset) => return (State::Lost, Some(message)),
            Some((message, _)) => return (self.unread(), Some(message)),
            None if read.covers(offset) => self.absent(kind, offset),
            None => self.unread(),
        };
        (state, None)
    }

    fn take_missing(&mut self, kind: WriterKind, offset: i64) -> Option<(Message, bool)> {
        let WriterKind::Producer(client) = kind else { return None };
        let key = |number| (offset, Message { client, number });
        let found = *self.missing.range(key(0)..=key(u32::MAX)).next()?.0;
        self.missing.remove(&found).map(|is_replaced| (found.1, is_replaced))
    }

    /// Decides on a record whose offset has none in the log, and that no check of content has missed.
    fn absent(&self, kind: WriterKind, offset: i64) -> State {
        let Checkers { history, settings, real_nodes, .. } = self.checkers;
        let may_compact = real_nodes.is_some() && settings.may_compact(history.topic_and_number(self.at).0);
        let is_compacted = match kind {
            WriterKind::Transactional => self.compaction.may_have_removed(self.at, offset),
            _ => offset < history.cleaned_below(self.at),
        };
        let is_aborted = || self.checkers.transactions.is_committed(self.at, offset) == Some(false);
        match kind {
            // Another attempt of the message was found.
            WriterKind::Producer(_) if offset >= history.remembered_from(self.at) => State::Present,
            // Its marker was lost, and its transaction was aborted later. The cleaner may have taken it too.
            WriterKind::Transactional if is_aborted() && !matches!(self.log, LogState::NoLeader) => {
                State::Lost
            }
            _ if is_compacted || may_compact => State::Removed(Removal::Compaction),
            _ if matches!(self.log, LogState::NoLeader) => self.unread(),
            WriterKind::Program if self.programs.is_some() => State::Present,
            WriterKind::Program => State::Unchecked(Unchecked::NotRead),
            _ => State::Lost,
        }
    }

    /// Returns the offset below which the newest leader has removed records on purpose, and the way in which it did.
    fn removal(&self) -> (i64, Removal) {
        let seen = self.checkers.ledger.book(self.at).and_then(|book| book.topic.removal);
        let is_requested = self.checkers.settings.deletion_requested;
        let likely = if is_requested { Removal::Deletion } else { Removal::Retention };

        let hidden = self.checkers.hidden_by_damaged_start(self.at);
        let start =
            hidden.map_or_else(|| self.checkers.leader_log_start(self.at), |(offsets, _)| offsets.start);
        (start, seen.map_or(likely, |(_, removal)| removal))
    }

    fn has_lost_metadata(&self) -> bool {
        let deletion = self.checkers.deletions.get(self.checkers.history.topic_and_number(self.at).0);
        deletion.is_some_and(|deletion| deletion.metadata_loss().is_some())
    }

    fn unread(&self) -> State {
        match self.log {
            LogState::Deleted if self.has_lost_metadata() => State::Unchecked(Unchecked::NoLeader),
            LogState::Deleted => State::Removed(Removal::Deletion),
            LogState::NoLeader => State::Unchecked(Unchecked::NoLeader),
            LogState::Led(_) => State::Unchecked(Unchecked::Unreadable),
        }
    }

    /// Decides on each named message without an offset. The number is the index of its producer.
    pub fn unplaced(&self, may_arrive: impl Fn(&Unplaced) -> bool) -> Vec<(u32, Unplaced, State)> {
        let Checkers { history, ledger, .. } = self.checkers;
        let intact_from = self.read.start.max(history.intact_from(self.at));
        let all = ledger.book(self.at).map_or(&[][..], |book| &book.unplaced);
        if all.is_empty() {
            return Vec::new();
        }

        // Retention goes on during the final read.
        let (log_start, removal) = self.removal();
        let removed: BTreeSet<Message> =
            history.records_in(self.at, 0..log_start).map(|(_, it)| it).collect();

        // A message is not in flight if a later one of its producer has arrived.
        let (mut decisions, mut overtaken) = (Vec::new(), BTreeSet::new());
        for unplaced in all.iter().rev() {
            let WriterKind::Producer(client) = ledger.kind(unplaced.writer) else { continue };
            let may_be_removed = unplaced.log_end < intact_from;
            for number in unplaced.numbers.clone().rev() {
                let message = Message { client, number };
                let state = if history.was_found(self.at, message) {
                    overtaken.insert(client);
                    if removed.contains(&message) { State::Removed(removal) } else { State::Present }
                } else if unplaced.was_absent {
                    State::Lost
                } else if may_be_removed {
                    State::Unchecked(Unchecked::NoOffset)
                } else if may_arrive(unplaced) && !overtaken.contains(&client) {
                    State::Unchecked(Unchecked::InFlight)
                } else if self.read.complete || self.checkers.are_all_logs_empty(self.at) {
                    State::Lost
                } else {
                    self.unread()
                };
                decisions.push((client, Unplaced { numbers: number..number + 1, ..*unplaced }, state));
            }
        }
        decisions.reverse();
        decisions
    }
}
