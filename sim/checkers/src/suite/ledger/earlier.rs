//! Keeps the findings that only the content of a log shows, when the final read will not see that content.
//!
//! Before a step that destroys logs, a copy of the checkers reads them as the final reader would. What it finds is
//! reported at the end, unless the final read finds it too.

use std::collections::BTreeMap;

use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::{Checkers, LogState};
use crate::evidence::Exemption;
use crate::evidence::copies::FaultKind;
use crate::history::{Anomaly, Message, PartitionIndex};
use crate::ledger::{State, Unplaced, WriterKind};
use crate::replicas::terms::epoch_at;
use crate::suite::describe;
use crate::transactions::OpenTransactions;
use crate::{Checker, Detail, Subject, Violation};

/// The time after which a message with `acks=0` should be in the log. It is present all the same if it is found later.
pub const ARRIVAL_TIME: Nanos = Nanos::from_millis(1_000);

/// Identifies a finding across reads.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    /// Which copy is the second one depends on the order of reading.
    Duplicate(String, Message),
    Record(&'static str, Subject, Option<i64>),
}

impl Key {
    fn of(violation: &Violation) -> Key {
        match (violation.checker, &violation.subject, &violation.detail) {
            (Checker::Duplicate, Subject::Partition(topic, _), Detail::Message(message)) => {
                Key::Duplicate(topic.clone(), *message)
            }
            (checker, subject, _) => Key::Record(checker.name(), subject.clone(), violation.offset),
        }
    }
}

type Judged = (Violation, Option<Exemption>);

#[derive(Clone, Debug, Default)]
pub struct EarlierFindings(BTreeMap<Key, Vec<Judged>>);

impl EarlierFindings {
    /// Adds the findings of one read, as far as earlier reads have not had them.
    fn add(&mut self, findings: impl IntoIterator<Item = Judged>) {
        let mut counts = BTreeMap::<Key, usize>::new();
        for judged in findings {
            let key = Key::of(&judged.0);
            let count = counts.entry(key.clone()).or_default();
            *count += 1;
            let known = self.0.entry(key).or_default();
            if known.len() < *count {
                known.push(judged);
            }
        }
    }

    /// Removes a finding that has been made again. Returns true if it had no exemption at first.
    pub fn take(&mut self, violation: &Violation) -> bool {
        let known = (!self.0.is_empty()).then(|| self.0.get_mut(&Key::of(violation))?.pop());
        matches!(known.flatten(), Some((_, None)))
    }

    /// Forgets that a producer's transaction was hanging, because a marker has ended it.
    pub fn transaction_ended(&mut self, partition: &TopicPartition, producer_id: i64) {
        if self.0.is_empty() {
            return;
        }
        let subject = Subject::Partition(partition.topic.to_string(), partition.partition);
        let key = |offset| Key::Record(Checker::HangingTransaction.name(), subject.clone(), offset);
        for (_, known) in self.0.range_mut(key(None)..=key(Some(i64::MAX))) {
            known.retain(|(violation, _)| violation.detail != Detail::OpenTransaction(producer_id));
        }
    }
}

impl Checkers {
    /// Returns a copy that has not begun the final read.
    pub fn without_final_read(&self) -> Checkers {
        let mut copy = self.clone();
        copy.final_reads.clear();
        copy.final_offsets.clear();
        copy.history.forget_final_read();
        copy
    }

    /// Returns a broker whose disk has exactly the newest leader's log, and the start offset of that log.
    pub fn intact_copy(&self, topic: &str, partition: i32) -> Option<(i32, i64)> {
        let model = self.replicas.partitions(topic).get(partition as usize)?;
        let assigned = &model.state.as_ref()?.replicas;
        let mut candidates = [model.newest()?.1].into_iter().chain(assigned.iter().copied());
        let broker = candidates.find(|broker| self.has_intact_copy(*broker, topic, partition))?;
        Some((broker, self.log_start(broker, &TopicPartition::new(topic, partition))))
    }

    /// Returns whether a replica's disk has exactly the newest leader's log.
    pub fn has_intact_copy(&self, broker: i32, topic: &str, partition: i32) -> bool {
        let Some(model) = self.replicas.partitions(topic).get(partition as usize) else { return false };
        let flip = model.evidence.as_ref().and_then(|it| it.copies.fault(broker, FaultKind::Flipped));
        let replica = model.replicas.get(&broker).filter(|it| it.fault.is_none() && !it.readded);
        replica.is_some_and(|replica| replica.log_end == model.leader_log.end)
            && model.held_by(broker) == model.leader_log.end
            && model.state.as_ref().is_some_and(|state| state.replicas.contains(&broker))
            && flip.is_none()
    }

    /// Returns the offset from which the transaction indexes of an intact copy must be complete. Recovery and the cleaner
    /// rewrite them in several steps.
    pub fn indexed_from(&self, broker: i32, topic: &str, partition: i32) -> Option<i64> {
        let model = self.replicas.partitions(topic).get(partition as usize)?;
        self.loaded.contains(&broker).then_some(model.cleaned)
    }

    /// Keeps what a copy from [`without_final_read`](Self::without_final_read) has found in the logs.
    pub fn keep_findings_of(&mut self, mut reader: Checkers) {
        reader.check_transactions();
        let violations = reader.take_history_violations();
        self.earlier.add(violations.into_iter().map(|violation| reader.judged(violation)));
        let (compaction, now) = (reader.history.compaction(), self.replicas.clock.now);
        for at in self.ledger.partitions() {
            let mut comparison = reader.comparison(at, &LogState::Led(None), &compaction, None);
            self.ledger.book_mut(at).entries = Default::default();
            for (mut entry, state, message) in comparison.entries() {
                // A record without a name may be another one at the same offset.
                if state == State::Present
                    && matches!(self.ledger.kind(entry.writer), WriterKind::Producer(_))
                {
                    entry.may_be_dropped = false;
                }
                if state != State::Lost {
                    self.ledger.book_mut(at).entries.add(entry);
                    continue;
                }
                message.into_iter().for_each(|message| self.history.set_expected(at, message, false));
                reader
                    .losses_in_log(at, &entry, message, None)
                    .into_iter()
                    .for_each(|loss| self.ledger.lose(at, loss));
            }
            let book = self.ledger.book_mut(at);
            book.unplaced.retain(|unplaced| reader.ledger.kind(unplaced.writer) == WriterKind::Program);
            for (_, unplaced, state) in comparison.unplaced(|it| now < it.sent + ARRIVAL_TIME) {
                book.add_unplaced(Unplaced { was_absent: state == State::Lost, ..unplaced });
            }
        }
    }

    /// Keeps the transactions that hang now. Without their leader or a coordinator, this cannot be seen at the end.
    pub fn keep_hanging(&mut self, open: &OpenTransactions) {
        let hanging = open.hanging().map(|(at, producer, since)| describe::hanging(at, *producer, *since));
        let judged: Vec<Judged> = hanging.map(|violation| self.judged(violation)).collect();
        self.earlier.add(judged);
    }

    /// Keeps the duplicates from retries of which retention is about to remove a copy.
    pub(super) fn keep_duplicates_below(&mut self, at: PartitionIndex, offset: i64) {
        if self.model(at).is_some_and(|model| model.log_start < offset) {
            self.inspect_batches_of_commands(|other| other == at);
        }

        let model = self.model(at).filter(|model| model.log_start < offset);
        let Some((model, book)) = model.zip(self.ledger.book(at)) else { return };
        let mut found = Vec::new();
        for entry in book.entries.iter().filter(|entry| entry.retry_at.is_some()) {
            let start = entry.offsets.start;
            let WriterKind::Producer(client) = self.ledger.kind(entry.writer) else { continue };
            let Some(epoch) = epoch_at(&model.leader_log.epochs, start) else { continue };
            let below = if start < offset { i64::MAX } else { offset };
            let copies = self.unacknowledged_copies(at, entry, epoch, below).map(|copy| copy.start);
            let copies: Vec<i64> = copies.filter(|copy| *copy >= model.log_start).collect();
            if copies.is_empty() {
                continue;
            }
            for ((own, _), message) in
                self.names(at, entry.offsets.clone()).into_iter().filter(|(_, it)| it.client == client)
            {
                for copy in &copies {
                    let (partition, offset) = (self.history.name(at), own.max(own - start + copy));
                    found.push(self.judged(self.history_violation(&Anomaly::Duplicate {
                        partition,
                        offset,
                        message,
                    })));
                }
            }
        }
        self.earlier.add(found);
    }

    /// Reports the kept findings that the final read has not made again.
    pub fn report_earlier_findings(&mut self, at: SimTime) {
        self.report_retries_of_commands(at);
        for (key, findings) in std::mem::take(&mut self.earlier.0) {
            for (violation, exemption) in findings {
                if let Key::Duplicate(_, message) = key {
                    self.history.count_duplicate(message.client);
                }
                self.add_finding(at, violation, exemption);
            }
        }
    }

    pub(in crate::suite) fn judged(&self, violation: Violation) -> (Violation, Option<Exemption>) {
        let exemption = self.exemption(&violation);
        (violation, exemption)
    }
}
