//! Finds the duplicates and the reordering that the retries of a command cause.
//!
//! A command's records have no names by which the history could recognise them. But the producer numbers its records,
//! and each attempt to send a batch has a checksum.

use std::collections::BTreeMap;
use std::ops::Range;

use client::{ClientEvent, SubmittedMessage};
use wire::ErrorCode;
use wire::sorted::SortedMap;
use world::{ProcId, SimTime};

use super::Checkers;
use super::unconfirmed::Unconfirmed;
use crate::evidence::Exemption;
use crate::history::PartitionIndex;
use crate::ledger::Ack;
use crate::replicas::terms::epoch_at;
use crate::{Checker, Observation, Violation};

#[derive(Clone, Debug, Default)]
pub struct CommandBatches {
    /// The checksums of the attempts of each batch that has no outcome yet, by the number of its first record.
    attempts: BTreeMap<(ProcId, u64), Vec<u32>>,
    producer_ids: SortedMap<ProcId, i64>,
    pub(super) unconfirmed: Unconfirmed,
    /// The acknowledged retries of which no copy has been found yet.
    retried: Vec<Batch>,
    /// The number of each command's newest acknowledged record in a partition, and the offset of its batch.
    newest: SortedMap<(ProcId, PartitionIndex), (u64, i64)>,
    /// What was found before the end of the run, with the number of records.
    found: Vec<(Violation, Option<Exemption>, u64)>,
}

#[derive(Clone, Debug)]
struct Batch {
    command: ProcId,
    at: PartitionIndex,
    offsets: Range<i64>,
    epoch: i32,
    /// -1 without idempotence.
    producer_id: i64,
    /// The time at which the command was given its first record.
    sent: SimTime,
    last_sent: SimTime,
    /// The checksums of the earlier attempts that had other sequence numbers.
    renumbered: Vec<u32>,
}

impl Checkers {
    /// Follows each batch of a command from its first attempt to its outcome.
    pub(in crate::suite) fn follow_command_batches(&mut self, command: ProcId, event: &ClientEvent) {
        let key = |records: &[SubmittedMessage]| (command, records.first().map_or(0, |first| first.number));
        match event {
            ClientEvent::ProducerIdentity { producer_id, .. } => {
                self.commands.producer_ids.insert(command, *producer_id);
            }
            ClientEvent::BatchSent { crc, records, .. } => {
                let attempts = self.commands.attempts.entry(key(records)).or_default();
                if attempts.last() != Some(crc) {
                    attempts.push(*crc);
                }
            }
            ClientEvent::BatchRetried {
                partition,
                error: ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
                records,
                ..
            } => {
                if let Some((&producer_id, first)) =
                    self.commands.producer_ids.get(&command).zip(records.first())
                {
                    self.on_retry_refused(partition, producer_id, SimTime(first.at.0));
                }
            }
            ClientEvent::BatchSplit { records } | ClientEvent::BatchFailed { records, .. } => {
                self.commands.attempts.remove(&key(records));
            }
            ClientEvent::BatchAcked { partition, base_offset, receipt, records } => {
                let mut attempts = self.commands.attempts.remove(&key(records)).unwrap_or_default();
                let (Some(crc), Some(first)) = (attempts.pop(), records.first()) else { return };

                let at = self.history.partition(&partition.topic, partition.partition);
                let now = self.replicas.clock.now;
                let ack = Ack { base_offset: *base_offset, count: records.len(), receipt: *receipt, at: now };
                if receipt.acks == 0 {
                    self.await_append(command, at, ack, crc);
                } else if *base_offset >= 0 {
                    self.on_command_batch(command, at, ack, *first, attempts);
                }
            }
            _ => {}
        }
    }

    fn on_command_batch(
        &mut self,
        command: ProcId,
        at: PartitionIndex,
        ack: Ack,
        SubmittedMessage { number, at: sent }: SubmittedMessage,
        renumbered: Vec<u32>,
    ) {
        let newest = self.commands.newest.get_or_default((command, at));
        let overtaken_at = (number < newest.0 && ack.base_offset > newest.1).then_some(newest.1);
        *newest = (number, ack.base_offset).max(*newest);
        if overtaken_at.is_none() && !ack.receipt.is_retry {
            return;
        }

        // Real nodes do not show their batches.
        let Some(batch) = self.batch_in_log(command, at, ack, SimTime(sent.0)) else { return };
        if let Some(other) = overtaken_at {
            let problem = format!("although it was sent before the record at offset {other}");
            self.keep_finding(Checker::NonmonotonicSend, &batch, &problem, 1);
        }
        if ack.receipt.is_retry {
            self.commands.retried.push(Batch { renumbered, ..batch });
        }
    }

    pub(super) fn report_retries_of_commands(&mut self, now: SimTime) {
        self.inspect_batches_of_commands(|_| true);
        for (violation, exemption, count) in std::mem::take(&mut self.commands.found) {
            self.add_occurrences(now, violation, exemption, count, std::iter::empty());
        }
    }

    /// Keeps what the leaders' logs of the selected partitions show, before they lose records.
    pub fn inspect_batches_of_commands(&mut self, selects: impl Fn(PartitionIndex) -> bool) {
        self.place_unconfirmed(&selects);
        self.keep_duplicates_of_commands(&selects);
    }

    /// Keeps the retried batches that the leader has more than once.
    fn keep_duplicates_of_commands(&mut self, selects: impl Fn(PartitionIndex) -> bool) {
        for batch in std::mem::take(&mut self.commands.retried) {
            let model = self.model(batch.at);
            if model.is_none_or(|it| batch.offsets.end <= it.log_start) {
                continue;
            }

            let model = model.filter(|_| selects(batch.at));
            let copies = model.iter().flat_map(|model| {
                let renumbered = batch
                    .renumbered
                    .iter()
                    .flat_map(|crc| model.leader_batches().filter(move |it| it.crc == *crc));
                let unchanged = model.copies_of_batch(&batch.offsets, batch.epoch, i64::MAX);
                renumbered.map(|it| it.offsets()).chain(unchanged)
            });
            // The same line can be sent twice in one millisecond, but then each copy has its own acknowledgement.
            let is_acknowledged = |copy: &Range<i64>| {
                self.resends
                    .command_offsets()
                    .any(|(at, known)| at == batch.at && known.contains(&copy.start))
            };
            let copies: Vec<Range<i64>> = copies.filter(|copy| !is_acknowledged(copy)).collect();

            let Some(first) = copies.first() else {
                self.commands.retried.push(batch);
                continue;
            };
            let problem = format!("and is also at offset {}", first.start);
            let count = copies.iter().map(|copy| copy.end.abs_diff(copy.start)).sum();
            self.keep_finding(Checker::Duplicate, &batch, &problem, count);
        }
    }

    fn batch_in_log(&self, command: ProcId, at: PartitionIndex, ack: Ack, sent: SimTime) -> Option<Batch> {
        let model = self.model(at)?;
        let epoch = epoch_at(&model.leader_log.epochs, ack.base_offset)?;
        let offsets = ack.base_offset..ack.base_offset + ack.count as i64;
        let producer_id = model.producer_of_batch(&offsets, epoch)?;
        let last_sent = SimTime(ack.receipt.sent.0);
        Some(Batch { command, at, offsets, epoch, producer_id, sent, last_sent, renumbered: Vec::new() })
    }

    fn keep_finding(&mut self, checker: Checker, batch: &Batch, problem: &str, count: u64) {
        let (topic, partition) = self.history.name(batch.at);
        let (command, offset) = (&self.ledger.writers[&batch.command].process, batch.offsets.start);
        let text = format!(
            "A record of {command} was acknowledged at offset {offset} of {topic}-{partition}, {problem}."
        );

        let producer_id = Some(batch.producer_id).filter(|id| *id >= 0);
        let sent = batch.sent..=batch.last_sent;
        let exemption = self.misplaced_retry(&self.partition_of(batch.at), command, producer_id, sent);
        let violation = Observation::at(checker, offset, text).on_partition(&topic, partition);
        self.commands.found.push((violation, exemption, count));
    }
}
