//! What the checkers know about the cluster, for the check of a guarantee that builds on Kafka's, such as a delivery.

use std::ops::{Range, RangeInclusive};

use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::Checkers;
use super::clients::NOT_READ;
use super::exemptions::PartitionView;
use super::ledger::NOT_IN_LOG;
use crate::ExemptionKind;
use crate::evidence::Exemption;
use crate::evidence::terms::Acknowledgement;
use crate::history::{FinalRead, Witness};

/// The output and the frames of a real process arrive through different threads.
const REAL_OUTPUT_DELAY: Nanos = Nanos::from_millis(100);

impl Checkers {
    /// Returns by how much a printed line may be observed later than a request that followed it.
    pub fn output_delay(&self) -> Nanos {
        if self.real_nodes.is_some() && !self.is_recording() { REAL_OUTPUT_DELAY } else { Nanos::ZERO }
    }

    /// Returns the progress of the final read in a partition, or `None` if there is no such partition.
    pub fn final_read(&self, partition: &TopicPartition) -> Option<FinalRead> {
        let unread =
            || self.partitions_of(&partition.topic).contains(&partition.partition).then_some(NOT_READ);
        self.final_read_progress(&partition.topic, partition.partition).or_else(unread)
    }

    /// Returns a partition of a topic that the final read has not read to its end.
    pub fn unread_partition(&self, topic: &str) -> Option<TopicPartition> {
        let is_read = |index: &i32| self.final_read_progress(topic, *index).is_some_and(|read| read.complete);
        let index = self.partitions_of(topic).into_iter().find(|index| !is_read(index))?;
        Some(TopicPartition::new(topic, index))
    }

    fn partitions_of(&self, topic: &str) -> Vec<i32> {
        let Some(nodes) = &self.real_nodes else {
            let models = (0..).zip(self.replicas.partitions(topic));
            return models.filter(|(_, model)| model.state.is_some()).map(|(index, _)| index).collect();
        };
        let polled = nodes.replicas.keys().filter(|(own, _)| own == topic).map(|(_, index)| *index);
        let read =
            nodes.logs.range(TopicPartition::new(topic, i32::MIN)..=TopicPartition::new(topic, i32::MAX));
        polled.chain(read.map(|(at, _)| at.partition)).collect()
    }

    pub fn may_compact(&self, topic: &str) -> bool {
        if self.is_recording() {
            let is_cleaned = |index| self.was_cleaned(&TopicPartition::new(topic, index), 0);
            return self.partitions_of(topic).into_iter().any(is_cleaned);
        }
        self.settings.may_compact(topic)
            || self.real_nodes.is_some() && !self.settings.declared_topics.contains(topic)
    }

    /// Returns true if the files of a partition were read, and compaction had passed an offset by then.
    pub fn was_cleaned(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.read_log(partition).is_some_and(|log| offset < log.cleaned)
    }

    /// Returns the offsets that were written while the clients were observed.
    pub fn observed_offsets(&self, partition: &TopicPartition) -> Range<i64> {
        self.read_log(partition).map_or(0..i64::MAX, |log| log.observed.clone())
    }

    /// Returns true if one of Highwater's own clients may write to a topic.
    pub fn has_simulated_writer(&self, topic: &str) -> bool {
        self.has_named_messages(topic) || self.settings.has_hostile_client
    }

    /// Returns true if a later leader is known to have lacked a record.
    pub fn was_dropped(&self, record: &Acknowledgement) -> bool {
        if let Some(log) = self.read_log(&record.partition) {
            return log.has_dropped(record);
        }
        let at = self.find(&record.partition.topic, record.partition.partition);
        let mut losses = at.into_iter().flat_map(|at| self.losses_of_programs_at(at, record.offset));
        // A record that only the final read has missed may never have been appended.
        losses.any(|loss| loss.entry.retry_at == Some(record.at) && loss.sign != NOT_IN_LOG)
    }

    /// Returns why the cluster may have lost the committed record that was at an offset at the time `since`.
    pub fn loss(&self, partition: &TopicPartition, offset: i64, since: SimTime) -> Option<Exemption> {
        self.view_of(partition).committed_record_lost(offset, since)
    }

    /// Returns why a record that was `sent` at that time may no longer be at its offset.
    pub fn loss_of_write(
        &self,
        partition: &TopicPartition,
        offset: i64,
        ack: &Witness,
        sent: SimTime,
    ) -> Option<Exemption> {
        self.view_of(partition).witnessed_record_gone(offset, ack, sent)
    }

    /// Returns why a leader may have appended a batch of an idempotent producer twice.
    pub fn forgotten_producer(&self, partition: &TopicPartition, producer_id: i64) -> Option<Exemption> {
        self.view_of(partition).forgotten_producer(producer_id)
    }

    /// Returns why a batch without names may be in a log twice or out of order. `sent` spans its attempts.
    pub fn misplaced_retry(
        &self,
        partition: &TopicPartition,
        writer: &str,
        producer_id: Option<i64>,
        sent: RangeInclusive<SimTime>,
    ) -> Option<Exemption> {
        let Some(producer_id) = producer_id else {
            return Some(
                ExemptionKind::NotIdempotent.because(format!("{writer} retried it without idempotence.")),
            );
        };
        self.view_of(partition).batch_written_again(producer_id, *sent.start(), *sent.end())
    }

    fn view_of<'a>(&'a self, partition: &'a TopicPartition) -> PartitionView<'a> {
        self.view(&partition.topic, partition.partition)
    }
}
