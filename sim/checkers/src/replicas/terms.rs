//! Identifies the record behind an acknowledgement.
//!
//! Offsets are used again after a drop, and a response can arrive long after its leader was replaced. By `LogMatching`,
//! an offset and a leader epoch identify a record. The epoch is taken from the log that the responding broker had as leader.

use std::ops::Range;

use client::TopicEpoch;
use world::SimTime;

use super::state::{BatchSummary, Partition, Replica};

/// The number of ended terms that a partition keeps for responses in flight.
const RECENT_TERMS: usize = 32;

/// The time for which a broker was the leader of one epoch, and its log at the end.
#[derive(Clone, Debug)]
pub struct Term {
    broker: i32,
    ended: SimTime,
    replica: Replica,
}

/// Returns the leader epoch of the record at `offset`.
pub(crate) fn epoch_at(epochs: &[(i32, i64)], offset: i64) -> Option<i32> {
    epochs[..epochs.partition_point(|(_, start)| *start <= offset)].last().map(|(epoch, _)| *epoch)
}

impl Partition {
    /// Splits offsets of the newest leader's log by the epoch of their records.
    pub(crate) fn by_epoch(&self, offsets: Range<i64>) -> Vec<(TopicEpoch, Range<i64>)> {
        let epochs = &self.leader_log.epochs;
        // Apache Kafka's nodes do not show every takeover, so the first epochs may be unknown.
        let known_from = epochs.first().map_or(i64::MAX, |(_, start)| *start);
        let ends = epochs.iter().skip(1).map(|(_, start)| *start).chain([i64::MAX]);
        let known = epochs.iter().zip(ends).map(|((epoch, start), end)| (*epoch, *start..end));

        let mut parts = Vec::new();
        for (leader_epoch, range) in [(-1, 0..known_from)].into_iter().chain(known) {
            let part = range.start.max(offsets.start)..range.end.min(offsets.end);
            if !part.is_empty() {
                parts.push((TopicEpoch { topic_id: self.topic_id, leader_epoch }, part));
            }
        }
        parts
    }

    /// Records that a broker no longer leads, if it did.
    pub(super) fn end_term(&mut self, broker: i32, now: SimTime) {
        let Some(replica) = self.replicas.get_mut(&broker) else { return };
        if replica.leader_epoch.take().is_none() || replica.log_end == 0 {
            return;
        }
        if self.terms.len() == RECENT_TERMS {
            self.terms.pop_front();
        }
        self.terms.push_back(Term { broker, ended: now, replica: replica.clone() });
    }

    /// Returns the log in which `broker` has acknowledged `offset` to a request that was sent at `sent`.
    pub(crate) fn acknowledging_log(&self, broker: i32, sent: SimTime, offset: i64) -> Option<&Replica> {
        let ended = self.terms.range(self.terms.partition_point(|term| term.ended < sent)..);
        let ended = ended.filter(|term| term.broker == broker).map(|term| &term.replica);
        let current = self.replicas.get(&broker).filter(|replica| replica.leader_epoch.is_some());
        let mut logs = ended.chain(current).filter(|replica| offset < replica.log_end);
        // Only the retry of an idempotent producer is acknowledged without an append.
        logs.clone().find(|replica| replica.appended_at >= sent).or_else(|| logs.next())
    }

    /// Returns whether a record is in the history of the newest leader, which may have removed it on purpose.
    pub(crate) fn leader_has(&self, offset: i64, epoch: i32) -> bool {
        offset < self.leader_log.end
            && epoch_at(&self.leader_log.epochs, offset).is_none_or(|own| own == epoch)
    }

    /// Returns the offsets at which the newest leader has no records, because it has truncated their batch.
    pub(crate) fn leader_gap(&self) -> Range<i64> {
        let leader = self.newest().and_then(|(_, leader)| self.replicas.get(&leader));
        leader.map_or(0..0, |leader| leader.gap.clone())
    }

    /// Returns the parts of a drop that the newest leader lacks, each with its epoch in the former log.
    ///
    /// A drop reaches from the first difference to the end of that log. A follower that has failed to truncate has copied
    /// records above its own, and these are not missing (`scenarios/anomalies/A02.json`).
    pub(crate) fn missing_on_leader(
        &self,
        dropped: Range<i64>,
        epochs: &[(i32, i64)],
    ) -> Vec<(Range<i64>, i32)> {
        let log = &self.leader_log;
        let mut missing = Vec::<(Range<i64>, i32)>::new();
        for offset in dropped {
            let epoch = epoch_at(epochs, offset).unwrap_or(-1);
            if offset < log.end && epoch_at(&log.epochs, offset) == Some(epoch) {
                continue;
            }
            match missing.last_mut() {
                Some((last, same)) if last.end == offset && *same == epoch => last.end += 1,
                _ => missing.push((offset..offset + 1, epoch)),
            }
        }
        missing
    }

    /// Returns whether any disk has a record, also that of a broker that is down.
    pub(crate) fn any_replica_has(&self, offset: i64, epoch: i32) -> bool {
        self.replicas.values().any(|log| log.has(offset, epoch))
    }

    /// Returns whether a broker's disk has a record.
    pub(crate) fn replica_has(&self, broker: i32, offset: i64, epoch: i32) -> bool {
        self.replicas.get(&broker).is_some_and(|log| log.has(offset, epoch))
    }

    /// Returns the producer id of the batch that was appended at these offsets in an epoch.
    pub(crate) fn producer_of_batch(&self, offsets: &Range<i64>, epoch: i32) -> Option<i64> {
        let batch = self.batches.last_below(offsets.end, epoch)?;
        (batch.base_offset == offsets.start).then_some(batch.producer_id)
    }

    /// Returns the batches that the newest leader has, and some that it has removed on purpose.
    pub(crate) fn leader_batches(&self) -> impl Iterator<Item = &BatchSummary> {
        self.batches.iter().filter(|batch| self.leader_has(batch.base_offset, batch.epoch))
    }

    /// Returns the other places at which the newest leader has the bytes of a batch. A retry has the same bytes.
    pub(crate) fn copies_of_batch(
        &self,
        offsets: &Range<i64>,
        epoch: i32,
        below: i64,
    ) -> impl Iterator<Item = Range<i64>> {
        let copies = self.batches.equal_to(offsets, epoch, below);
        copies.filter(|(offsets, epoch)| self.leader_has(offsets.start, *epoch)).map(|(offsets, _)| offsets)
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::*;
    use super::*;

    #[test]
    fn a_late_acknowledgement_belongs_to_the_term_of_its_request() {
        let mut replicas = replay(&replicated());
        let events = [
            (1, append(10, 12, 0, 8)),
            (2, lead(1, 10, 10)),
            (2, append(10, 12, 1, 9)),
            (1, lead(2, 10, 10)),
            (1, append(10, 12, 2, 7)),
        ];
        for (time, (node, event)) in (1..).zip(events) {
            replicas.clock.now = SimTime(time);
            replicas.on_event(node, &event);
        }
        let partition = &replicas.partitions("t")[0];
        let epoch =
            |broker, sent| epoch_at(&partition.acknowledging_log(broker, SimTime(sent), 11)?.epochs, 11);
        assert_eq!([epoch(1, 1), epoch(2, 3), epoch(1, 5), epoch(3, 1)], [Some(0), Some(1), Some(2), None]);
        assert_eq!([0, 1, 2].map(|epoch| partition.any_replica_has(11, epoch)), [false, true, true]);
    }

    #[test]
    fn records_keep_their_epoch_behind_those_of_a_later_one() {
        for cleaned in [0, 5, 12, 15] {
            let mut replicas = replay(&replicated());
            replicas.partition_mut(&tp()).cleaned = cleaned;
            for event in [append(10, 12, 3, 8), append(13, 14, 0, 9), lead(4, 15, 10)] {
                replicas.on_event(2, &event);
            }

            let partition = &replicas.partitions("t")[0];
            assert_eq!(partition.leader_log.epochs, [(0, 0), (3, 10), (0, 13), (4, 15)]);
        }
    }
}
