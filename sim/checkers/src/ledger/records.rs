//! A set of the records of one partition, by their identity.

use std::ops::Range;

use client::{RecordId, TopicEpoch};
use wire::Uuid;

use super::Offsets;

/// The epochs are in the order in which they were added, so the last one is the likely one.
#[derive(Clone, Debug, Default)]
pub struct Records(Vec<(TopicEpoch, Offsets)>);

impl Records {
    pub fn of(epoch: TopicEpoch, offsets: Range<i64>) -> Records {
        Records(vec![(epoch, Offsets::from_iter([offsets]))])
    }

    /// Adds records, and returns the number of those that were in the set already.
    #[inline]
    pub fn insert(&mut self, epoch: TopicEpoch, offsets: Range<i64>) -> u64 {
        match self.0.iter_mut().rfind(|(known, _)| *known == epoch) {
            Some((_, known)) => known.insert(offsets),
            None => {
                self.0.push((epoch, Offsets::from_iter([offsets])));
                0
            }
        }
    }

    pub fn extend(&mut self, epoch: TopicEpoch, ranges: impl IntoIterator<Item = Range<i64>>) {
        for offsets in ranges.into_iter().filter(|offsets| !offsets.is_empty()) {
            self.insert(epoch, offsets);
        }
    }

    pub fn insert_all(&mut self, other: &Records) {
        other.iter().for_each(|(epoch, offsets)| self.extend(epoch, offsets.ranges()));
    }

    /// Removes the records that may be these.
    pub fn remove(&mut self, epoch: TopicEpoch, offsets: Range<i64>) {
        for (_, known) in self.0.iter_mut().filter(|(known, _)| known.may_be(epoch)) {
            known.remove(offsets.clone());
        }
        self.0.retain(|(_, known)| !known.is_empty());
    }

    pub fn remove_all(&mut self, other: &Records) {
        for (epoch, offsets) in &mut self.0 {
            *offsets = other.lacks(*epoch, std::mem::take(offsets));
        }
        self.0.retain(|(_, offsets)| !offsets.is_empty());
    }

    /// Returns those of the given records that are certainly not in the set.
    pub fn lacks(&self, epoch: TopicEpoch, mut offsets: Offsets) -> Offsets {
        for (_, known) in self.0.iter().filter(|(known, _)| known.may_be(epoch)) {
            offsets.remove_all(known);
        }
        offsets
    }

    pub fn may_contain(&self, record: RecordId) -> bool {
        self.0.iter().any(|(epoch, known)| epoch.may_be(record.epoch) && known.contains(record.offset))
    }

    /// Returns the offset after the highest record of any topic but this one.
    pub fn end_in_other_topics(&self, topic_id: Uuid) -> Option<i64> {
        let others = self.0.iter().filter(|(epoch, _)| !epoch.may_be_of_topic(topic_id));
        others.filter_map(|(_, known)| known.end()).max()
    }

    pub fn count_from(&self, offset: i64) -> u64 {
        self.0.iter().map(|(_, known)| known.count_within(offset..i64::MAX)).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (TopicEpoch, &Offsets)> {
        self.0.iter().map(|(epoch, offsets)| (*epoch, offsets))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epoch(id: u8, leader_epoch: i32) -> TopicEpoch {
        TopicEpoch { topic_id: Uuid([id; 16]), leader_epoch }
    }

    #[test]
    fn a_reused_offset_is_another_record() {
        let mut records = Records::default();
        let inserted =
            [(epoch(1, 0), 0..10), (epoch(1, 1), 5..10), (epoch(2, 0), 0..10), (epoch(1, 0), 8..12)];
        assert_eq!(inserted.map(|(epoch, offsets)| records.insert(epoch, offsets)), [0, 0, 0, 2]);

        let lacking = |epoch| records.lacks(epoch, Offsets::from_iter([0..1, 2..14])).count();
        assert_eq!([epoch(1, 0), epoch(1, 1), epoch(1, 2), epoch(2, -1)].map(lacking), [2, 8, 13, 4]);
    }
}
