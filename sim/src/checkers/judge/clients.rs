//! Handles client events: writes, reads, commits and assignments.

use std::sync::Arc;

use client::event::PolledRecord;
use client::event::TransactionEnd;
use client::{ClientEvent, Made, MessageId, Polled, TopicPartition};

use super::Judge;
use super::retries::first_message;
use crate::checkers::evidence::resends::Reset;
use crate::checkers::history::{FinalRead, Message, PartitionIndex};
use crate::checkers::transactions::{Fate, Reader};

/// The properties of a client process that the checkers need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Who {
    /// Index among all client processes.
    pub place: usize,
    /// Index among the producers.
    pub producer: Option<u32>,
    /// True if the client writes in transactions.
    pub transactional: bool,
    /// True for `isolation.level=read_committed`.
    pub reads_committed: bool,
}

const NOT_READ: FinalRead = FinalRead { start: 0, end: 0, complete: false };

/// Returns the offsets and messages of the records that the scenario's producers wrote.
fn messages(records: &[PolledRecord]) -> impl Iterator<Item = (i64, Message)> + Clone {
    let known = records.iter().filter(|r| r.message.client != MessageId::FOREIGN);
    known.map(|r| (r.offset, Message { client: r.message.client, number: r.message.number }))
}

impl Judge {
    /// Handles an event of a client.
    #[inline(always)]
    pub fn client_event(&mut self, who: Who, event: &ClientEvent) {
        match event {
            ClientEvent::BatchAcked { partition, base_offset, records } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                if who.transactional {
                    self.transactions.written(who.place, at, *base_offset, records.len());
                } else if let Some(producer) = who.producer {
                    self.acked(partition, at, *base_offset, producer, records);
                    self.positions.acked(producer, at, *base_offset, records, &self.history);
                }
            }
            ClientEvent::MessagesMade { first, count, .. } => {
                if let Some(producer) = who.producer {
                    self.replicas.clock.created(producer, first + u64::from(*count));
                }
            }
            ClientEvent::BatchSent { partition, node, records, .. } => {
                let now = self.replicas.clock.now;
                if let Some((producer, drops)) = who.producer.zip(self.replicas.drops_mut(partition)) {
                    drops.sent(first_message(producer, records), *node, now);
                }
            }
            ClientEvent::Polled(polled) => self.polled(who, polled),
            _ => self.rare_client_event(who, event),
        }
    }

    /// Handles the events that do not come with every batch or poll.
    #[inline(never)]
    fn rare_client_event(&mut self, who: Who, event: &ClientEvent) {
        let now = self.replicas.clock.now;
        self.note_owners_across_deletion();
        if let Some(producer) = who.producer {
            return self.producer_event(producer, event);
        }
        match event {
            ClientEvent::TransactionBegan { transactional_id, number } => {
                self.transactions.began(who.place, transactional_id, *number, now);
                if let Some(group) = self.groups.group_of(who.place) {
                    self.transactional_ids.entry(group.clone()).or_default().insert(transactional_id.clone());
                }
            }
            ClientEvent::TransactionEnded { end, offsets, .. } => {
                self.transaction_ended(who.place, *end, offsets)
            }
            ClientEvent::GroupJoined { group, generation, .. } => {
                self.groups.joined(who.place, group, *generation);
            }
            ClientEvent::PartitionsAssigned { group, owned, outdated, .. } => {
                self.groups.owns(who.place, group, owned, outdated);
                self.note_owners_across_deletion();
            }
            ClientEvent::PartitionsRevoked { group, partitions }
            | ClientEvent::PartitionsLost { group, partitions } => {
                self.groups.gives_up(who.place, group, partitions);
            }
            ClientEvent::CommitUnanswered { group, offsets } => {
                self.groups.unanswered(who.place, group, offsets)
            }
            ClientEvent::PositionReset { partition, from, to, reason } => {
                let reset = Reset { from: from.unwrap_or(*to), to: *to, reason: *reason, at: now };
                self.position_reset(who, partition, reset);
            }
            _ => {}
        }
    }

    fn producer_event(&mut self, producer: u32, event: &ClientEvent) {
        match event {
            ClientEvent::ProducerIdentity { producer_id, .. } => {
                _ = self.producer_ids.insert(*producer_id, producer)
            }
            ClientEvent::BatchRetried { partition, error, records } => {
                self.retried(producer, partition, error, records)
            }
            ClientEvent::BatchFailed { topic, partition: Some(partition), records, .. } => {
                let at = TopicPartition { topic: topic.clone(), partition: *partition };
                if let Some(drops) = self.replicas.drops_mut(&at) {
                    drops.failed(first_message(producer, records));
                }
            }
            _ => {}
        }
    }

    /// Records the exit of a client process. The outcome of its open transaction stays unknown.
    pub fn client_gone(&mut self, place: usize) {
        self.note_owners_across_deletion();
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

    #[inline(never)]
    fn acked(
        &mut self,
        partition: &TopicPartition,
        at: PartitionIndex,
        base: i64,
        producer: u32,
        records: &Arc<[Made]>,
    ) {
        if self.unchecked {
            return;
        }
        let numbers = records.iter().map(|made| made.number as u32);
        if let Some(drops) = self.replicas.drops_mut(partition) {
            drops.acked(base, numbers.clone().map(|number| Message { client: producer, number }));
        }
        self.history.acked(at, base, producer, numbers);
    }

    #[inline(never)]
    fn polled(&mut self, who: Who, polled: &Polled) {
        let (topic, partition) = (&polled.partition.topic, polled.partition.partition);
        let at = self.history.partition(topic, partition);
        if !self.unchecked {
            self.note_owners_across_deletion();
            let deletion = self.deletions.of(topic);
            // A record of a deleted topic says nothing about the log of the next topic of that name.
            let is_current = |last: &&PolledRecord| {
                let message = messages(std::slice::from_ref(*last)).next().map(|(_, message)| message);
                deletion.is_none_or(|deletion| !deletion.may_have_held(partition, last.offset, message))
            };
            if let Some(last) = polled.records.last().filter(is_current) {
                self.replicas.read(&polled.partition, last.offset + 1);
            }
            let transactions = &self.transactions;
            // If a producer exited before the acknowledgement, the transaction of its record is unknown.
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

    /// Handles an event of the final reader.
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

    /// Records the contents of a partition as if the final reader had read them.
    pub fn finally_holds(&mut self, topic: &str, partition: i32, records: &[PolledRecord], read: FinalRead) {
        self.final_records(topic, partition, records);
        self.final_reads.insert((topic.to_owned(), partition), read);
    }

    /// Excludes `acks=0` messages of running producers that may still be in flight.
    pub fn leave_out_on_the_way(&mut self, runs: impl Fn(&str) -> bool) {
        let producers = &self.settings.producers;
        self.history
            .leave_out_on_the_way(|client| producers.get(client as usize).is_some_and(|p| runs(&p.name)));
    }

    fn final_read(&mut self, at: &TopicPartition) -> &mut FinalRead {
        self.final_reads.entry((at.topic.to_string(), at.partition)).or_insert(NOT_READ)
    }

    /// Returns the progress of the final read in a partition.
    pub fn finally_read(&self, topic: &str, partition: i32) -> Option<FinalRead> {
        self.final_reads.get(&(topic.to_owned(), partition)).copied()
    }

    /// Marks a final read as incomplete because it stopped below the high watermark, even if the reader saw
    /// an end.
    pub fn finally_cut_short(&mut self, topic: &str, partition: i32) {
        if let Some(read) = self.final_reads.get_mut(&(topic.to_owned(), partition)) {
            read.complete = false;
        }
    }

    /// Checks the history against the results of the final read.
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

    /// Returns the acknowledged messages that the final read did not find.
    pub fn lost_messages(&self) -> Vec<Message> {
        let read = |topic: &str, partition| self.finally_read(topic, partition).unwrap_or(NOT_READ);
        self.history.lost_messages(read)
    }

    /// Returns the numbers of lost and of duplicated messages of a producer.
    pub fn lost_and_duplicated(&self, producer: u32) -> (u64, u64) {
        (self.history.lost(producer), self.history.duplicated(producer))
    }
}
