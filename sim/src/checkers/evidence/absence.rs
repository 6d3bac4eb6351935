//! How long replicas were out of the ISR: of a compacted topic they never hear what was forgotten meanwhile.
//!
//! Kafka deletes the marker of a transaction `delete.retention.ms` after the last of its records was compacted away
//! (`CleanedTransactionMetadata.onControlBatchRead`, and the delete horizon in `Cleaner.cleanInto`), whoever still needs it.
//! A replica that comes back later still has such records, and takes their transaction for open. So an absence counts up
//! to the last time that another replica of the partition was cleaned.

use broker_core::event::PartitionState;
use wire::sorted::SortedMap;

use crate::world::SimTime;

/// What a replica may have missed.
#[derive(Clone, Copy, Debug, Default)]
struct Missed {
    /// How long it was out when another one was cleaned last, in milliseconds.
    millis: u64,
    /// So far that one was cleaned: markers below may be gone, and so what they ended.
    below: i64,
}

/// Replicas that are out of the ISR, and what others missed.
#[derive(Clone, Debug, Default)]
pub struct Absence {
    /// By replica that is out: since when, and what it has missed so far.
    out: SortedMap<(String, i32, i32), (SimTime, Missed)>,
    /// By partition: the most that a replica missed that came back.
    missed: SortedMap<(String, i32), Missed>,
}

impl Absence {
    /// A partition's state changed.
    pub fn changed(
        &mut self,
        at: SimTime,
        topic: &str,
        partition: i32,
        before: &PartitionState,
        after: &PartitionState,
    ) {
        for gone in before.isr.iter().filter(|id| !after.isr.contains(id)) {
            self.out.entry((topic.to_owned(), partition, *gone)).or_insert((at, Missed::default()));
        }
        for back in after.isr.iter().filter(|id| !before.isr.contains(id)) {
            let Some((_, missed)) = self.out.remove(&(topic.to_owned(), partition, *back)) else { continue };
            if missed.below > 0 {
                let known = self.missed.entry((topic.to_owned(), partition)).or_default();
                known.millis = known.millis.max(missed.millis);
                known.below = known.below.max(missed.below);
            }
        }
    }

    /// A broker has compacted its log of a partition below an offset.
    pub fn cleaned(&mut self, at: SimTime, topic: &str, partition: i32, broker: i32, below: i64) {
        let of = |replica: i32| (topic.to_owned(), partition, replica);
        for ((.., replica), (since, missed)) in self.out.range_mut(of(i32::MIN)..=of(i32::MAX)) {
            if *replica != broker {
                missed.millis = at.since(*since).0 / 1_000_000;
                missed.below = missed.below.max(below);
            }
        }
    }

    /// The longest that a replica of a partition was out of the ISR while others were cleaned, in milliseconds; `None` if
    /// none was that came back, or what is at `offset` was not cleaned meanwhile.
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
    fn an_absence_counts_once_it_is_over_as_far_as_others_were_cleaned() {
        let mut absence = Absence::default();
        let mut change = |ms: u64, before: &[i32], after: &[i32], cleaned: &[(u64, i32)]| {
            for (ms, broker) in cleaned {
                absence.cleaned(SimTime(ms * 1_000_000), "t", 0, *broker, 40);
            }
            absence.changed(SimTime(ms * 1_000_000), "t", 0, &isr(before), &isr(after));
            assert_eq!(absence.longest("t", 1, None), None, "another partition");
            assert_eq!(absence.longest("t", 0, Some(40)), None, "its marker is still there");
            assert_eq!(absence.longest("t", 0, Some(39)), absence.longest("t", 0, None));
            absence.longest("t", 0, None)
        };
        assert_eq!(change(100, &[1, 2, 3], &[1, 2], &[(50, 1)]), None);
        assert_eq!(change(200, &[1, 2], &[1], &[]), None);
        assert_eq!(change(250, &[1], &[1, 2], &[(240, 2)]), None, "its own log");
        assert_eq!(change(900, &[1, 2], &[1, 2, 3], &[(700, 1)]), Some(600));
    }
}
