//! Collects the evidence that clients provide: retries, records of commands, and resets of positions.

use std::sync::Arc;

use client::{ClientEvent, ResetReason, SubmittedMessage, TopicPartition};
use wire::ErrorCode;
use world::{ProcId, SimTime};

use super::{Checkers, ClientInfo};
use crate::evidence::Exemption;
use crate::evidence::clock::Moment;
use crate::evidence::resends::{Reset, Unrecognized};
use crate::history::Message;
use crate::{Detail, ExemptionKind, Subject, Violation};

/// Returns the first message of a batch.
fn first_message(producer: u32, records: &[SubmittedMessage]) -> Message {
    Message { client: producer, number: records.first().map_or(0, |record| record.number as u32) }
}

impl Checkers {
    /// Records a retry. After OUT_OF_ORDER_SEQUENCE_NUMBER an idempotent producer starts a new epoch and sends all
    /// unacknowledged batches again (`TransactionManager.canRetry`), whether or not they are in the log.
    #[inline(never)]
    pub(super) fn retried(
        &mut self,
        producer: u32,
        partition: &TopicPartition,
        error: ErrorCode,
        records: &[SubmittedMessage],
    ) {
        self.resends.retried(producer, records.iter().map(|record| record.number as u32));
        if error != ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {
            return;
        }
        let first = first_message(producer, records);
        let at = self.history.partition(&partition.topic, partition.partition);
        let is_own = |producer_id| self.producer_ids.get(&producer_id) == Some(&producer);
        for (until, exemption) in self.causes_of_refusal(partition, is_own, |moment| moment.follows(first)) {
            self.resends.add_unrecognized(Unrecognized { partition: at, first, until, exemption });
        }
    }

    /// Records that the retry of a batch without names got OUT_OF_ORDER_SEQUENCE_NUMBER.
    pub(crate) fn on_retry_refused(
        &mut self,
        partition: &TopicPartition,
        producer_id: i64,
        first_sent: SimTime,
    ) {
        let at = self.history.partition(&partition.topic, partition.partition);
        let causes =
            self.causes_of_refusal(partition, |id| id == producer_id, |moment| moment.at >= first_sent);
        for (until, exemption) in causes {
            self.resends.add_unrecognized_batches((at, producer_id), first_sent..=until.at, exemption);
        }
    }

    /// Returns why the leader may have forgotten a batch whose retry it has just refused. Each cause also applies to the
    /// later messages up to its moment. `is_own` takes a producer id, and `existed` says whether the batch did by then.
    fn causes_of_refusal(
        &self,
        partition: &TopicPartition,
        is_own: impl Fn(i64) -> bool,
        existed: impl Fn(&Moment) -> bool,
    ) -> Vec<(Moment, Exemption)> {
        let (clock, mut causes) = (&self.replicas.clock, Vec::new());

        // A restarted broker knows only the last batch of each producer (`scenarios/anomalies/A52.json`).
        let state = self.replicas.partitions(&partition.topic).get(partition.partition as usize);
        let restarted = state.and_then(|state| state.evidence.as_ref()?.restarted_leader.clone());
        if let Some((broker, until)) = restarted.filter(|(_, closed)| existed(closed)) {
            let exemption = ExemptionKind::LastBatchOnly.because(format!(
                "The batch was unacknowledged when broker-{broker} went down at {}. After its restart it led the partition, and the retry got OUT_OF_ORDER_SEQUENCE_NUMBER at {}.",
                clock.format(until.at),
                clock.format(clock.now)
            ));
            causes.push((until, exemption));
        }

        let leader =
            self.replicas.leader_and_committed_end(&partition.topic, partition.partition).map(|(id, _)| id);
        let expiry = self.expiries.of_partition(partition).find(|expiry| {
            Some(expiry.broker) == leader && is_own(expiry.producer_id) && existed(&expiry.moment)
        });
        let view = self.view(&partition.topic, partition.partition);
        causes.extend(expiry.map(|expiry| (clock.moment(), view.producer_expired(expiry))));
        causes
    }

    /// Records that a leader appended a batch out of sequence, because the producer's state had expired.
    pub(super) fn accepted_after_expiry(&mut self, violation: &Violation, exemption: &Exemption) {
        let (Subject::Partition(topic, partition), Detail::Batch { producer_id, .. }) =
            (&violation.subject, &violation.detail)
        else {
            return;
        };
        let Some(&client) = self.producer_ids.get(producer_id) else { return };
        self.resends.add_unrecognized(Unrecognized {
            partition: self.history.partition(topic, *partition),
            // The batch does not say which messages it has. Only those that were retried can be duplicates.
            first: Message { client, number: 0 },
            until: self.replicas.clock.moment(),
            exemption: exemption.clone(),
        });
    }

    /// Records the offsets that a command's producer wrote.
    pub fn on_command_event(&mut self, command: ProcId, event: &ClientEvent) {
        self.on_writer_event(command, 0, event);
        self.on_console_event(command, event);
        self.follow_command_batches(command, event);
        match event {
            ClientEvent::BatchAcked { partition, base_offset, records, .. } if *base_offset >= 0 => {
                let at = self.history.partition(&partition.topic, partition.partition);
                self.resends.acked_to_command(at, *base_offset..base_offset + records.len() as i64);
            }
            ClientEvent::BatchAcked { partition: TopicPartition { topic, .. }, .. }
            | ClientEvent::BatchFailed { topic, fate: client::FailureOutcome::Indefinite, .. } => {
                self.resends.sent_by_command_without_offsets(topic)
            }
            _ => {}
        }
    }

    pub(super) fn position_reset(&mut self, client: ClientInfo, partition: &TopicPartition, reset: Reset) {
        let at = self.history.partition(&partition.topic, partition.partition);
        if let Some(group) = self.groups.group_of(client.index) {
            self.ledger.positioned(at, group, reset.to);
        }
        if reset.reason == ResetReason::Committed {
            if let Some(group) = self.groups.group_of(client.index).cloned() {
                self.note_commits(&group, &[(partition.clone(), reset.to)]);
            }
            self.groups.resumed(client.index, partition, reset.to);
        }
        if matches!(reset.reason, ResetReason::Start | ResetReason::Committed) {
            return self.positions.set(client.index, at);
        }
        self.groups.allow_rewind(client.index, partition);
        self.resends.reset(client.index, at, reset);
        let went_back = reset.reason == ResetReason::OutOfRange && reset.to < reset.from;
        if let Some(group) = self.groups.group_of(client.index).filter(|_| went_back).cloned() {
            let event =
                format!("A member's position in {partition} was out of range and moved back to {}", reset.to);
            self.reread(group, partition.topic.clone(), ExemptionKind::OutOfRange, &event);
        }
    }

    /// Records the groups in which two members consume one partition because its topic was deleted and created again.
    #[inline]
    pub(super) fn record_owners_across_deletion(&mut self) {
        if self.deletions.is_empty() {
            return;
        }
        for (group, topic) in self.groups.owned_across_deletion() {
            let event = format!(
                "One member kept a partition of the deleted topic {topic}, and another one owned it in the new topic"
            );
            self.reread(group, topic, ExemptionKind::TopicDeleted, &event);
        }
    }

    /// Records an event after which a group can consume the existing messages of a topic again.
    pub(super) fn reread(&mut self, group: Arc<str>, topic: Arc<str>, kind: ExemptionKind, event: &str) {
        let clock = &self.replicas.clock;
        let exemption = kind.because(format!("{event} (group {group}, at {}).", clock.format(clock.now)));
        self.resends.reread(group, topic, clock.moment(), exemption);
    }
}
