//! Tracks how long replicas were out of the ISR, during which they can miss transaction markers that
//! compaction removes.
//!
//! Kafka deletes a transaction marker `delete.retention.ms` after the last record of the transaction was
//! compacted away (`CleanedTransactionMetadata.onControlBatchRead`, and the delete horizon in
//! `Cleaner.cleanInto`), even if a replica still needs it. A replica that returns later still has those
//! records and considers their transaction open. An interval therefore counts up to the last time that
//! another replica of the partition was cleaned.

use broker_core::event::PartitionState;
use wire::sorted::SortedMap;
use world::SimTime;

/// The compaction that a replica may have missed.
#[derive(Clone, Copy, Debug, Default)]
struct MissedCompaction {
    /// Time that the replica had been out of the ISR when another replica was last cleaned, in milliseconds.
    millis: u64,
    /// The offset up to which the other replica was cleaned. Markers below it may be gone, along with their
    /// transactions' records.
    below: i64,
}

/// The replicas that are out of the ISR, and the compaction that returned replicas have missed.
#[derive(Clone, Debug, Default)]
pub struct OutOfIsrIntervals {
    /// For each replica outside the ISR: the time at which it left, and the compaction that it has missed so
    /// far.
    out_of_isr: SortedMap<(String, i32, i32), (SimTime, MissedCompaction)>,
    /// For each partition: the maximum over the replicas that have rejoined the ISR.
    missed: SortedMap<(String, i32), MissedCompaction>,
}

impl OutOfIsrIntervals {
    /// Applies a change of a partition's state.
    pub fn on_partition_change(
        &mut self,
        at: SimTime,
        topic: &str,
        partition: i32,
        before: &PartitionState,
        after: &PartitionState,
    ) {
        for removed in before.isr.iter().filter(|id| !after.isr.contains(id)) {
            self.out_of_isr
                .entry((topic.to_owned(), partition, *removed))
                .or_insert((at, MissedCompaction::default()));
        }
        for rejoined in after.isr.iter().filter(|id| !before.isr.contains(id)) {
            let Some((_, missed)) = self.out_of_isr.remove(&(topic.to_owned(), partition, *rejoined)) else {
                continue;
            };
            if missed.below > 0 {
                let worst = self.missed.entry((topic.to_owned(), partition)).or_default();
                worst.millis = worst.millis.max(missed.millis);
                worst.below = worst.below.max(missed.below);
            }
        }
    }

    /// Records that a broker has compacted its log of a partition below an offset.
    pub(crate) fn on_cleaned(&mut self, at: SimTime, topic: &str, partition: i32, broker: i32, below: i64) {
        let key = |replica: i32| (topic.to_owned(), partition, replica);
        for ((.., replica), (since, missed)) in self.out_of_isr.range_mut(key(i32::MIN)..=key(i32::MAX)) {
            if *replica != broker {
                missed.millis = at.since(*since).0 / 1_000_000;
                missed.below = missed.below.max(below);
            }
        }
    }

    /// Returns the longest time, in milliseconds, that a replica was out of the ISR while others were
    /// cleaned. Returns `None` if no such replica has rejoined, or if `offset` was not cleaned in the
    /// meantime.
    pub fn longest(&self, topic: &str, partition: i32, offset: Option<i64>) -> Option<u64> {
        let missed = self.missed.get(&(topic.to_owned(), partition))?;
        offset.is_none_or(|offset| offset < missed.below).then_some(missed.millis)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn isr(isr: &[i32]) -> PartitionState {
        PartitionState {
            leader: 1,
            leader_epoch: 0,
            partition_epoch: 0,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
        }
    }

    #[test]
    fn interval_counts_after_rejoin_up_to_the_last_cleaning() {
        let mut intervals = OutOfIsrIntervals::default();
        let mut change = |ms: u64, before: &[i32], after: &[i32], on_cleaned: &[(u64, i32)]| {
            for (ms, broker) in on_cleaned {
                intervals.on_cleaned(SimTime(ms * 1_000_000), "t", 0, *broker, 40);
            }
            intervals.on_partition_change(SimTime(ms * 1_000_000), "t", 0, &isr(before), &isr(after));
            assert_eq!(intervals.longest("t", 1, None), None, "another partition");
            assert_eq!(
                intervals.longest("t", 0, Some(40)),
                None,
                "the marker at offset 40 has not been cleaned"
            );
            assert_eq!(intervals.longest("t", 0, Some(39)), intervals.longest("t", 0, None));
            intervals.longest("t", 0, None)
        };
        assert_eq!(change(100, &[1, 2, 3], &[1, 2], &[(50, 1)]), None);
        assert_eq!(change(200, &[1, 2], &[1], &[]), None);
        assert_eq!(change(250, &[1], &[1, 2], &[(240, 2)]), None, "the replica cleaned its own log");
        assert_eq!(change(900, &[1, 2], &[1, 2, 3], &[(700, 1)]), Some(600));
    }
}
