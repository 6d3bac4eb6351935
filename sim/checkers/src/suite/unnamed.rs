//! Checks the records that clients know only by their content, as the frames of a program show them.
//!
//! Their findings wait for the end of the run. Only then does the ledger know which of them are lost, and their client's
//! advice depends on that.

use std::sync::Arc;

use wire::TopicPartition;
use world::SimTime;

use super::Checkers;
use crate::evidence::Exemption;
use crate::evidence::terms::Acknowledgement;
use crate::history::{Conflict, Content, Message, Witness};
use crate::ledger::{Ack, Entry};
use crate::transactions::FetchedRecord;
use crate::{Checker, Detail, ExemptionKind, Observation, Violation};

/// The fetch of a batch that belongs to a transaction.
#[derive(Clone, Copy, Debug)]
pub struct TransactionalFetch {
    /// The leader epoch in the batch's header.
    pub leader_epoch: i32,
    /// True if the request had `isolation.level=read_committed`.
    pub read_committed: bool,
}

impl Checkers {
    /// Records that a batch was sent to a topic, whose records quote the messages `names`.
    pub(crate) fn on_unnamed_batch(&mut self, topic: Arc<str>, is_transactional: bool, names: Vec<Message>) {
        if is_transactional {
            self.transactions.add_topic(&topic);
        }
        self.program_writes.entry(topic).or_default().extend(names);
    }

    /// Records that a client's transaction has the epoch of the one that `began` then, whose EndTxn got no response.
    pub(crate) fn on_unanswered_end(&mut self, client: usize, began: SimTime) {
        self.transactions.follows_unanswered_end(client, began);
    }

    /// Records the contents that an acknowledgement has placed at its offsets.
    pub(crate) fn on_contents_acked(
        &mut self,
        partition: &TopicPartition,
        ack: Ack,
        client: Arc<str>,
        contents: &[Content],
    ) {
        if self.is_ack_of_deleted_topic(partition, ack) {
            return;
        }
        let at = self.history.partition(&partition.topic, partition.partition);
        let witness = Arc::new(Witness {
            client,
            broker: ack.receipt.broker,
            at: ack.at,
            acks: Some(ack.receipt.acks),
        });
        for (offset, content) in (ack.base_offset..i64::MAX).zip(contents) {
            self.history.saw(at, offset, *content, &witness);
        }
    }

    /// Records the contents of a batch in a Fetch response.
    pub(crate) fn on_contents_fetched(
        &mut self,
        partition: &TopicPartition,
        witness: &Arc<Witness>,
        transactional: Option<TransactionalFetch>,
        records: &[(i64, Content)],
    ) {
        let at = self.history.partition(&partition.topic, partition.partition);
        for &(offset, content) in records {
            self.history.saw(at, offset, content, witness);
            if let Some(TransactionalFetch { leader_epoch, read_committed }) = transactional {
                self.transactions
                    .fetched(FetchedRecord { at, offset, leader_epoch, read_committed }, witness);
            }
        }
    }

    /// Records the contents that a partition has in the end, in the order of their offsets.
    pub(crate) fn on_final_contents(
        &mut self,
        partition: &TopicPartition,
        records: impl Iterator<Item = (i64, Content)>,
    ) {
        let at = self.history.partition(&partition.topic, partition.partition);
        // A recording has no final reader to fill `final_offsets`.
        let is_recording = self.is_recording();
        for (offset, content) in records {
            self.history.found(at, offset, content);
            if is_recording {
                self.final_offsets.entry(at).or_default().push(offset..offset.saturating_add(1));
            }
        }
    }

    /// Frees the records that only [`witnessed_violations`](Self::witnessed_violations) reads.
    pub fn forget_contents(&mut self) {
        self.history.forget_contents();
        self.transactions.forget_fetches();
    }

    /// Returns whether programs write to a topic, and no simulated client does. A message in it is then a program's
    /// result, which only that program's guarantee limits.
    pub(super) fn has_only_results(&self, topic: &str) -> bool {
        self.program_writes.contains_key(topic) && !self.has_named_messages(topic)
    }

    pub(super) fn has_named_messages(&self, topic: &str) -> bool {
        self.settings.producers.iter().any(|producer| producer.topic == topic)
            || self.topology.copies_into(topic).next().is_some()
    }

    /// Returns the lost writes that are no findings yet, each with the process and the records that it concerns.
    pub fn awaiting_advice(&self) -> impl Iterator<Item = (Violation, Option<Exemption>, &Arc<str>, &Entry)> {
        let losses = self.ledger.lost_records.iter().filter(|(_, loss)| self.ledger.awaits_advice(loss));
        losses.map(|(at, loss)| {
            let process = &self.ledger.writers[&loss.entry.writer].process;
            (self.lost_write(*at, loss), loss.exemption.clone(), process, &loss.entry)
        })
    }

    /// Judges what responses have stated about offsets, after [`settle`](Self::settle).
    pub fn witnessed_violations(&self) -> impl Iterator<Item = (Violation, Option<Exemption>)> {
        let reused = self.history.conflicts.iter().map(|conflict| self.reused_offset(conflict));
        let aborted = self.transactions.aborted_fetches(|record, witness| self.is_missing(record, witness));
        let aborted = aborted.map(|(record, witness)| self.aborted_fetch(record, witness));
        let commits =
            self.groups.returned.violations(&self.replicas.clock, |group| self.sees_all_commits(group));

        reused.chain(aborted).chain(commits).map(|violation| self.judged(violation))
    }

    /// Returns whether the frames have every commit of a group, and a loss of its offsets would have evidence.
    fn sees_all_commits(&self, group: &str) -> bool {
        (self.real_nodes.is_none() || self.is_recording())
            && self.groups.is_left_to_programs(group)
            && !self.settings.has_hostile_client
    }

    /// Returns whether the final read has passed a record without finding it, and only an abort explains that.
    fn is_missing(&self, &FetchedRecord { at, offset, .. }: &FetchedRecord, witness: &Witness) -> bool {
        if self.final_offsets.get(&at).is_some_and(|found| found.covers(&(offset..offset.saturating_add(1))))
        {
            return false;
        }
        let partition = self.partition_of(at);
        self.final_read(&partition).is_some_and(|read| (read.start..read.end).contains(&offset))
            && !self.may_compact(&partition.topic)
            && !self.was_dropped(&Acknowledgement {
                partition,
                offset,
                broker: witness.broker,
                at: witness.at,
            })
    }

    fn reused_offset(&self, conflict: &Conflict) -> Violation {
        let Conflict { at, offset, .. } = conflict;
        let (first, second) = conflict.witnesses();
        let partition = self.partition_of(*at);
        let Witness { client, broker, .. } = &**first;
        let seen = self.format_time(first.at);
        let earlier = match first.acks {
            Some(_) => format!("broker-{broker} acknowledged a record of {client} there at {seen}."),
            None => format!("{client} fetched a record there from broker-{broker} at {seen}."),
        };
        let later = match second.map(|it| &**it) {
            Some(Witness { client, broker, at, .. }) => {
                format!(
                    "At {}, broker-{broker} named another record there to {client}.",
                    self.format_time(*at)
                )
            }
            None => "The log has another record there now.".to_owned(),
        };

        let text = format!("Offset {offset} of {partition} held two records. {earlier} {later}");
        Observation::at(Checker::InconsistentOffsets, *offset, text)
            .with(Detail::Witnessed([first].into_iter().chain(second).cloned().collect()))
            .on_partition(&partition.topic, partition.partition)
    }

    fn aborted_fetch(&self, record: &FetchedRecord, witness: &Arc<Witness>) -> Violation {
        let partition = self.partition_of(record.at);
        let level = if record.read_committed { "read_committed" } else { "read_uncommitted" };
        let text = format!(
            "The transaction of the record at offset {} of {partition} was aborted. {} fetched it from broker-{} at {}, with isolation.level={level}.",
            record.offset,
            witness.client,
            witness.broker,
            self.format_time(witness.at)
        );

        let violation = Observation::at(Checker::AbortedRead, record.offset, text)
            .with(Detail::Witnessed(vec![witness.clone()]))
            .on_partition(&partition.topic, partition.partition);
        if record.read_committed { violation } else { violation.allowed_by(ExemptionKind::ReadsUncommitted) }
    }
}
