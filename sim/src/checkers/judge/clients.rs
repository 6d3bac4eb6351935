//! What clients tell: what was written, read, committed and owned.

use std::sync::Arc;

use client::event::PolledRecord;
use client::event::TransactionEnd;
use client::{ClientEvent, Made, MessageId, Polled, ResetReason, TopicPartition};

use super::Judge;
use crate::checkers::history::{FinalRead, Message, PartitionIndex};
use crate::checkers::transactions::{Fate, Reader};

/// A client's process, as far as checkers care.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Who {
    /// Its place among all clients.
    pub place: usize,
    /// Its index among the producers.
    pub producer: Option<u32>,
    /// It writes in transactions.
    pub transactional: bool,
    /// It reads committed transactions only.
    pub reads_committed: bool,
}

const NOT_READ: FinalRead = FinalRead { start: 0, end: 0, complete: false };

/// The messages of the scenario's producers among records, with their offsets.
fn messages(records: &[PolledRecord]) -> impl Iterator<Item = (i64, Message)> + Clone {
    let known = records.iter().filter(|r| r.message.client != MessageId::FOREIGN);
    known.map(|r| (r.offset, Message { client: r.message.client, number: r.message.number }))
}

impl Judge {
    /// Hears what a client said.
    #[inline(always)]
    pub fn client_event(&mut self, who: Who, event: &ClientEvent) {
        match event {
            ClientEvent::BatchAcked { partition, base_offset, records } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                if who.transactional {
                    self.transactions.written(who.place, at, *base_offset, records.len());
                } else if let Some(producer) = who.producer {
                    self.acked(at, *base_offset, producer, records);
                    self.positions.acked(who.place, at, *base_offset, records, &self.history);
                }
            }
            ClientEvent::BatchRetried { partition, error: "OUT_OF_ORDER_SEQUENCE_NUMBER", .. } => {
                let leader =
                    self.replicas.led(&partition.topic, partition.partition).map(|(leader, _)| leader);
                self.promise.renumbered.came_too_early(&partition.topic, leader);
            }
            ClientEvent::TransactionBegan { transactional_id, number } => {
                self.transactions.began(who.place, transactional_id, *number);
            }
            ClientEvent::TransactionEnded { end, offsets, .. } => {
                self.transaction_ended(who.place, *end, offsets)
            }
            ClientEvent::Polled(polled) => self.polled(who, polled),
            ClientEvent::GroupJoined { group, generation, .. } => {
                self.groups.joined(who.place, group, *generation);
            }
            ClientEvent::PartitionsAssigned { group, owned, outdated, .. } => {
                self.groups.owns(who.place, group, owned, outdated);
            }
            ClientEvent::PartitionsRevoked { group, partitions }
            | ClientEvent::PartitionsLost { group, partitions } => {
                self.groups.gives_up(who.place, group, partitions);
            }
            ClientEvent::CommitUnanswered { group, offsets } => self.groups.unanswered(group, offsets),
            ClientEvent::PositionReset { partition, reason, .. } => self.reset(who, partition, *reason),
            _ => {}
        }
    }

    /// A client's process is gone: nobody will hear how its transaction ended.
    pub fn client_gone(&mut self, place: usize) {
        self.transactions.ended(place, Fate::Open);
        self.groups.gone(place);
        self.positions.gone(place);
    }

    fn transaction_ended(&mut self, place: usize, end: TransactionEnd, offsets: &[(TopicPartition, i64)]) {
        let fate = match end {
            TransactionEnd::Committed => Fate::Committed,
            TransactionEnd::Aborted => Fate::Aborted,
            TransactionEnd::Indefinite => Fate::Open,
        };
        if fate == Fate::Committed {
            self.groups.transaction_committed(place, offsets);
        }
        self.transactions.ended(place, fate);
        self.positions.transaction_ended(place, fate == Fate::Committed);
    }

    fn reset(&mut self, who: Who, partition: &TopicPartition, reason: ResetReason) {
        let at = self.history.partition(&partition.topic, partition.partition);
        match reason {
            ResetReason::Start | ResetReason::Committed => self.positions.set(who.place, at),
            ResetReason::OutOfRange => {
                self.groups.set_back(partition);
                self.promise.out_of_range(&partition.topic);
            }
            ResetReason::Truncation => self.groups.set_back(partition),
        }
    }

    #[inline(never)]
    fn acked(&mut self, at: PartitionIndex, base: i64, producer: u32, records: &Arc<[Made]>) {
        if self.unchecked {
            return;
        }
        self.history.acked(at, base, producer, records.iter().map(|made| made.number as u32));
    }

    #[inline(never)]
    fn polled(&mut self, who: Who, polled: &Polled) {
        let (topic, partition) = (&polled.partition.topic, polled.partition.partition);
        let at = self.history.partition(topic, partition);
        if !self.unchecked {
            if let Some(last) = polled.records.last() {
                self.replicas.read(&polled.partition, last.offset + 1);
            }
            let transactions = &self.transactions;
            // Of a record that nobody lived to hear acknowledged, who wrote it is not known.
            let unknown = !transactions.writes_to(topic);
            let matters =
                |offset| !who.reads_committed || transactions.is_committed(at, offset).unwrap_or(unknown);
            self.positions.polled(who.place, at, &polled.records, &self.history, matters);
        }
        let reader = if who.reads_committed { Reader::Committed } else { Reader::Uncommitted };
        let program = who.transactional.then_some(who.place);
        if self.transactions.has_records() {
            for record in &polled.records {
                self.transactions.read(at, record.offset, reader, program);
            }
        }
        if self.unchecked {
            return;
        }
        self.history.read_all(at, messages(&polled.records));
    }

    /// Hears what the reader at the end said.
    pub fn reader_event(&mut self, event: &ClientEvent) {
        match event {
            ClientEvent::PositionReset { partition, to, .. } => {
                let read = self.final_read(partition);
                (read.start, read.end) = (*to, *to);
            }
            ClientEvent::Polled(polled) => {
                self.final_records(&polled.partition.topic, polled.partition.partition, &polled.records);
                if let Some(last) = polled.records.last() {
                    self.final_read(&polled.partition).end = last.offset + 1;
                }
            }
            ClientEvent::EndReached { partition, position } => {
                let read = self.final_read(partition);
                (read.end, read.complete) = (*position, true);
            }
            _ => {}
        }
    }

    fn final_records(&mut self, topic: &str, partition: i32, records: &[PolledRecord]) {
        let at = self.history.partition(topic, partition);
        if self.transactions.has_records() {
            for record in records {
                self.transactions.read(at, record.offset, Reader::Final, None);
            }
        }
        self.history.finally_read_all(at, messages(records));
    }

    /// A partition holds these records now: as if the reader at the end had read it.
    pub fn finally_holds(&mut self, topic: &str, partition: i32, records: &[PolledRecord], read: FinalRead) {
        self.final_records(topic, partition, records);
        self.final_reads.insert((topic.to_owned(), partition), read);
    }

    /// What producers that run have sent without waiting for an answer is not judged before it can have arrived.
    pub fn leave_out_on_the_way(&mut self, runs: impl Fn(&str) -> bool) {
        let producers = &self.producers;
        self.history.leave_out_on_the_way(|client| producers.get(client as usize).is_some_and(|p| runs(p)));
    }

    fn final_read(&mut self, at: &TopicPartition) -> &mut FinalRead {
        self.final_reads.entry((at.topic.to_string(), at.partition)).or_insert(NOT_READ)
    }

    /// How far the reader at the end has come in a partition.
    pub fn finally_read(&self, topic: &str, partition: i32) -> Option<FinalRead> {
        self.final_reads.get(&(topic.to_owned(), partition)).copied()
    }

    /// What was not read to its high watermark was not read to its end, whatever the reader could see.
    pub fn finally_cut_short(&mut self, topic: &str, partition: i32) {
        if let Some(read) = self.final_reads.get_mut(&(topic.to_owned(), partition)) {
            read.complete = false;
        }
    }

    /// Judges the history by what the reader at the end has found.
    pub fn judge_history(&mut self) {
        let reads = std::mem::take(&mut self.final_reads);
        let read = |partition: (String, i32)| reads.get(&partition).copied().unwrap_or(NOT_READ);
        for (at, offset) in self.transactions.aborted_records() {
            self.history.aborted(at, offset);
        }
        self.history.judge(|topic, partition| read((topic.to_owned(), partition)));
        let history = &self.history;
        self.transactions.judge(history, |place| read(history.name(place)));
        self.final_reads = reads;
    }

    /// The acknowledged messages that the final read missed.
    pub fn lost_messages(&self) -> Vec<Message> {
        let read = |topic: &str, partition| self.finally_read(topic, partition).unwrap_or(NOT_READ);
        self.history.lost_messages(read)
    }

    /// How many of a producer's messages are lost, and how many are there again.
    pub fn lost_and_duplicated(&self, producer: u32) -> (u64, u64) {
        (self.history.lost(producer), self.history.duplicated(producer))
    }
}
