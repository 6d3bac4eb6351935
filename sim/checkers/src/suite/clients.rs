//! Handles client events: writes, reads, commits and assignments.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use client::event::PolledRecord;
use client::event::TransactionEnd;
use client::{ClientEvent, MessageId, Polled, SubmittedMessage, TopicPartition};
use world::ProcId;

use super::Checkers;
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::evidence::resends::Reset;
use crate::history::{FinalRead, Message, PartitionIndex};
use crate::ledger::Ack;
use crate::transactions::{Fate, Reader};

/// The properties of a client process that the checkers need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientInfo {
    pub proc: ProcId,
    /// Index among all client processes.
    pub index: usize,
    /// Index among the producers.
    pub producer: Option<u32>,
    /// True if the client writes in transactions.
    pub transactional: bool,
    /// True for `isolation.level=read_committed`.
    pub reads_committed: bool,
}

/// Records that a transactional client has polled for its open transaction.
#[derive(Clone, Debug)]
pub(super) struct TransactionPoll {
    at: PartitionIndex,
    topic_id: wire::Uuid,
    offsets: RangeInclusive<i64>,
}

pub(super) const NOT_READ: FinalRead = FinalRead { start: 0, end: 0, complete: false };

/// Returns the offsets and messages of the records that the scenario's producers wrote.
fn messages(records: &[PolledRecord]) -> impl Iterator<Item = (i64, Message)> + Clone {
    let known = records.iter().filter(|r| r.message.client != MessageId::FOREIGN);
    known.map(|r| (r.offset, Message { client: r.message.client, number: r.message.number }))
}

impl Checkers {
    /// Handles an event of a client.
    #[inline(always)]
    pub fn on_client_event(&mut self, client: ClientInfo, event: &ClientEvent) {
        match event {
            ClientEvent::BatchAcked { partition, base_offset, receipt, records } => {
                let at = self.history.partition(&partition.topic, partition.partition);
                let now = self.replicas.clock.now;
                let ack = Ack { base_offset: *base_offset, count: records.len(), receipt: *receipt, at: now };
                match client.producer {
                    Some(producer) => self.acked((client.proc, producer), partition, at, ack, records),
                    None => {
                        if client.transactional
                            && let Some(branch) = self.branch_of(partition, at, ack)
                        {
                            self.transactions.written(client.index, at, *base_offset, records.len(), branch);
                        }
                        self.on_writer_event(client.proc, client.index, event);
                    }
                }
            }
            ClientEvent::MessagesMade { first, count, .. } => {
                if let Some(producer) = client.producer {
                    self.replicas.clock.created(producer, first + u64::from(*count));
                }
            }
            ClientEvent::BatchSent { .. } | ClientEvent::RecordsBuffered { .. } => {}
            ClientEvent::Polled(polled) => self.polled(client, polled),
            _ => self.on_rare_client_event(client, event),
        }
    }

    /// Handles the events that do not come with every batch or poll.
    #[inline(never)]
    fn on_rare_client_event(&mut self, client: ClientInfo, event: &ClientEvent) {
        let now = self.replicas.clock.now;
        self.record_owners_across_deletion();
        if let Some(producer) = client.producer {
            return self.on_producer_event(producer, event);
        }
        match event {
            ClientEvent::TransactionBegan { transactional_id, number } => {
                self.transactions.began(client.index, transactional_id, *number, now);
                if let Some(group) = self.groups.group_of(client.index) {
                    self.transactional_ids.entry(group.clone()).or_default().insert(transactional_id.clone());
                }
            }
            ClientEvent::TransactionEnded { end, offsets, .. } => {
                self.transaction_ended(client.index, *end, offsets)
            }
            ClientEvent::GroupJoined { group, member, generation } => {
                self.groups.on_joined(client.index, group, member, *generation);
            }
            ClientEvent::PartitionsAssigned { group, owned, outdated, .. } => {
                self.groups.on_assignment(client.index, group, owned, outdated);
                self.record_owners_across_deletion();
            }
            ClientEvent::PartitionsRevoked { group, partitions } => {
                self.groups.on_revoked(client.index, group, partitions);
            }
            ClientEvent::PartitionsLost { group, partitions } => {
                self.groups.on_lost(client.index, group, partitions);
            }
            // The commits of real nodes are no events of the run.
            ClientEvent::OffsetsCommitted { group, offsets } if self.real_nodes.is_some() => {
                self.note_commits(group, offsets);
            }
            ClientEvent::CommitUnanswered { group, offsets } => {
                self.groups.on_commit_unacknowledged(client.index, group, offsets)
            }
            ClientEvent::PositionReset { partition, from, to, reason } => {
                let reset = Reset { from: from.unwrap_or(*to), to: *to, reason: *reason, at: now };
                self.position_reset(client, partition, reset);
            }
            _ => {}
        }
        self.on_writer_event(client.proc, client.index, event);
    }

    fn on_producer_event(&mut self, producer: u32, event: &ClientEvent) {
        match event {
            ClientEvent::ProducerIdentity { producer_id, .. } => {
                _ = self.producer_ids.insert(*producer_id, producer)
            }
            ClientEvent::MessageNamed { number, message } => {
                self.history
                    .named
                    .insert(Message { client: producer, number: *number as u32 }, message.clone());
            }
            ClientEvent::BatchSplit { records } => {
                self.resends.split(producer, records.iter().map(|record| record.number as u32))
            }
            ClientEvent::BatchRetried { partition, error, records, .. } => {
                self.retried(producer, partition, *error, records)
            }
            _ => {}
        }
    }

    /// Records the exit of a client process. The outcome of its open transaction stays unknown.
    pub fn on_client_exit(&mut self, index: usize) {
        self.record_owners_across_deletion();
        self.transactions.ended(index, Fate::Open);
        self.transaction_polls.remove(&index);
        self.groups.on_exit(index);
        self.positions.on_exit(index);
    }

    fn transaction_ended(&mut self, index: usize, end: TransactionEnd, offsets: &[(TopicPartition, i64)]) {
        let fate = match end {
            TransactionEnd::Committed => Fate::Committed,
            TransactionEnd::Aborted => Fate::Aborted,
            TransactionEnd::Indefinite => Fate::Open,
        };
        let polls = self.transaction_polls.remove(&index).unwrap_or_default();
        if fate == Fate::Committed {
            let consumed = self.consumed_in_present_topics(&polls, offsets);
            self.groups.transaction_committed(index, offsets, &consumed);
            if let Some(group) = self.groups.group_of(index).cloned() {
                self.note_commits(&group, &consumed);
            }
        }
        self.transactions.ended(index, fate);
        self.positions.transaction_ended(index, fate == Fate::Committed);
    }

    /// Leaves out the records that a transaction has read in a deleted topic. `offsets` has the offset after each record.
    fn consumed_in_present_topics(
        &self,
        polls: &[TransactionPoll],
        offsets: &[(TopicPartition, i64)],
    ) -> Vec<(TopicPartition, i64)> {
        let is_deleted = |poll: &TransactionPoll| self.incarnations.is_deleted(poll.topic_id);
        if !polls.iter().any(is_deleted) {
            return offsets.to_vec();
        }
        let is_present = |(partition, next): &&(TopicPartition, i64)| {
            let at = self.history.find(&partition.topic, partition.partition);
            polls
                .iter()
                .any(|poll| Some(poll.at) == at && !is_deleted(poll) && poll.offsets.contains(&(next - 1)))
        };
        // Both topics may have given it a record with the same offset.
        let present: BTreeSet<_> = offsets.iter().filter(is_present).cloned().collect();
        present.into_iter().collect()
    }

    #[inline(never)]
    fn acked(
        &mut self,
        (writer, producer): (ProcId, u32),
        partition: &TopicPartition,
        at: PartitionIndex,
        ack: Ack,
        records: &Arc<[SubmittedMessage]>,
    ) {
        // A record of a deleted topic says nothing about the log of the next topic of that name.
        if self.is_ack_of_deleted_topic(partition, ack) {
            return self.enter(writer, partition, at, ack, records);
        }
        if !self.unchecked && ack.base_offset >= 0 {
            self.history.acked(
                at,
                ack.base_offset,
                producer,
                records.iter().map(|record| record.number as u32),
            );
        }
        self.enter(writer, partition, at, ack, records);
        self.positions.acked(producer, at, ack.base_offset, records, &self.history);
    }

    #[inline(never)]
    fn polled(&mut self, client: ClientInfo, polled: &Polled) {
        let (topic, partition) = (&polled.partition.topic, polled.partition.partition);
        let at = self.history.partition(topic, partition);
        self.record_owners_across_deletion();
        if client.transactional
            && let Some((first, last)) = polled.records.first().zip(polled.records.last())
        {
            let poll =
                TransactionPoll { at, topic_id: polled.topic_id(), offsets: first.offset..=last.offset };
            self.transaction_polls.get_or_default(client.index).push(poll);
        }
        // A consumer can still have records of a deleted topic in its buffer, or get them from a broker that is behind.
        if self.incarnations.is_deleted(polled.topic_id()) {
            return;
        }
        // In a topic that was created again, a consumer can read on at its old position without any reset.
        if !self.deletions.is_empty()
            && let Some((group, first)) = self.groups.group_of(client.index).zip(polled.records.first())
        {
            self.ledger.book_mut(at).readers.positioned(group, first.offset);
        }

        if !self.unchecked {
            if let Some(last) = polled.records.last() {
                self.replicas.read(&polled.partition, last.offset + 1);
            }
            let transactions = &self.transactions;
            // If a producer exited before the acknowledgement, the transaction of its record is unknown.
            let unknown = !transactions.writes_to(topic);
            let matters =
                |offset| !client.reads_committed || transactions.is_committed(at, offset).unwrap_or(unknown);
            self.positions.polled(client.index, at, &polled.records, &self.history, matters);
        }
        if self.transactions.has_records() {
            let reader = if client.reads_committed { Reader::Committed } else { Reader::Uncommitted };
            let program = client.transactional.then_some(client.index);
            for (epoch, records) in polled.by_epoch() {
                for record in records {
                    self.transactions.read(at, record.offset, epoch.leader_epoch, reader, program);
                }
            }
        }
        if self.replicas.any_drop {
            self.note_dropped_reads(at, polled);
        }
        if !self.unchecked {
            self.history.read_all(at, messages(&polled.records));
        }
    }

    /// Tells the history which records of a poll have come from a former leader, or from the consumer's buffer.
    fn note_dropped_reads(&mut self, at: PartitionIndex, polled: &Polled) {
        let partitions = self.replicas.partitions(&polled.partition.topic);
        let Some(model) = partitions.get(polled.partition.partition as usize) else { return };
        for (epoch, records) in polled.by_epoch().filter(|(epoch, _)| epoch.leader_epoch >= 0) {
            let kept = records.partition_point(|record| model.leader_has(record.offset, epoch.leader_epoch));
            messages(&records[kept..]).for_each(|it| self.history.read_dropped(at, it, epoch.leader_epoch));
        }
    }

    /// Returns true if the newest leader is known not to have the record with this offset and leader epoch.
    pub fn leader_lacks(&self, partition: &TopicPartition, offset: i64, epoch: i32) -> bool {
        let model = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        self.real_nodes.is_none() && epoch >= 0 && model.is_some_and(|model| !model.leader_has(offset, epoch))
    }

    /// Follows the progress of the final reader. Records come through [`Self::set_final_contents`] alone.
    pub fn on_final_reader_event(&mut self, event: &ClientEvent) {
        match event {
            ClientEvent::PositionReset { partition, to, .. } => {
                let read = self.final_read_mut(partition);
                (read.start, read.end) = (*to, *to);
            }
            ClientEvent::Polled(polled) => {
                if let Some(last) = polled.records.last() {
                    self.final_read_mut(&polled.partition).end = last.offset + 1;
                }
            }
            ClientEvent::EndReached { partition, position } => {
                let read = self.final_read_mut(partition);
                (read.end, read.complete) = (*position, true);
            }
            _ => {}
        }
    }

    fn final_records(&mut self, topic: &str, partition: i32, records: &[PolledRecord]) {
        let at = self.history.partition(topic, partition);
        let found = self.final_offsets.entry(at).or_default();
        match records {
            [first, .., last] if last.offset - first.offset + 1 == records.len() as i64 => {
                found.push(first.offset..last.offset + 1)
            }
            _ => records.iter().for_each(|record| found.push(record.offset..record.offset + 1)),
        }
        if self.transactions.has_records() {
            for record in records {
                self.transactions.read(at, record.offset, -1, Reader::Final, None);
            }
        }
        if self.has_only_results(topic) {
            return self.history.read_all(at, messages(records));
        }
        if self.mirrored.contains_key(&at) {
            let (copies, own): (Vec<_>, Vec<_>) =
                records.iter().copied().partition(|record| self.is_mirrored(at, record.offset));
            self.history.read_all(at, messages(&copies));
            return self.history.record_final_reads(at, messages(&own));
        }
        self.history.record_final_reads(at, messages(records));
    }

    /// Records what a partition contains in the end.
    pub fn set_final_contents(
        &mut self,
        topic: &str,
        partition: i32,
        records: &[PolledRecord],
        read: FinalRead,
    ) {
        self.final_records(topic, partition, records);
        self.final_reads.insert((topic.to_owned(), partition), read);
    }

    fn final_read_mut(&mut self, at: &TopicPartition) -> &mut FinalRead {
        self.final_reads.entry((at.topic.to_string(), at.partition)).or_insert(NOT_READ)
    }

    /// Returns the progress of the final read in a partition.
    pub fn final_read_progress(&self, topic: &str, partition: i32) -> Option<FinalRead> {
        self.final_reads.get(&(topic.to_owned(), partition)).copied()
    }

    /// Marks a final read as incomplete because it stopped below the high watermark, even if the reader saw
    /// an end.
    pub fn mark_final_read_incomplete(&mut self, topic: &str, partition: i32) {
        if let Some(read) = self.final_reads.get_mut(&(topic.to_owned(), partition)) {
            read.complete = false;
        }
    }

    /// Records that a partition has no leader although all its faults are repaired. Nothing excuses its unread messages.
    pub fn mark_offline_without_cause(&mut self, topic: &str, partition: i32) {
        self.offline_without_cause.insert(TopicPartition::new(topic, partition));
    }

    /// Returns the exemption for messages that the final read has not reached.
    pub(super) fn unreadable(&self, topic: &str, partition: i32) -> Option<Exemption> {
        if self.offline_without_cause.contains(&TopicPartition::new(topic, partition)) {
            return None;
        }
        let end = self.final_read_progress(topic, partition).map_or(0, |read| read.end);
        let evidence = format!("The final read stopped at offset {end}, so the message may still be there.");
        Some(ExemptionKind::Unreadable.because(evidence))
    }

    /// Checks the history against the results of the final read.
    pub fn check_history(&mut self) {
        self.lose_all_unreachable();
        self.check_transactions();
    }

    pub(super) fn check_transactions(&mut self) {
        let reads = std::mem::take(&mut self.final_reads);
        let read = |partition: (String, i32)| reads.get(&partition).copied().unwrap_or(NOT_READ);
        for (at, offset) in self.transactions.aborted_records() {
            self.history.aborted(at, offset);
        }
        let history = &self.history;
        self.transactions.check(history, |index| read(history.name(index)));
        self.final_reads = reads;
    }

    /// Returns the number of extra copies of a producer's messages.
    pub fn duplicated(&self, producer: u32) -> u64 {
        self.history.duplicated(producer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_excuses_a_partition_that_is_offline_without_a_cause() {
        let text = r#"{ "cluster": { "brokers": 1 }, "steps": [{ "wait": "1s" }] }"#;
        let file = scenario::parse(std::path::Path::new("offline.json"), text.to_owned()).unwrap();
        let mut checkers = Checkers::new(&file.variant(None).unwrap());

        checkers.mark_offline_without_cause("orders", 1);
        assert!(checkers.unreadable("orders", 0).is_some());
        assert!(checkers.unreadable("orders", 1).is_none());
    }
}
