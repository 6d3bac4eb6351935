//! The acknowledged records of a partition that were removed before a group had read them.

use std::ops::Range;
use std::sync::Arc;

use wire::sorted::SortedMap;

/// The number of removed ranges ahead of a group that a poll can still turn out to contain. Further ones are only counted.
const MAX_AHEAD: usize = 4_096;

/// The groups that have had a position in the partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Readers(SortedMap<Arc<str>, Reader>);

#[derive(Clone, Debug)]
struct Reader {
    /// The group has read or passed over everything below this offset.
    next: i64,
    missed: u64,
    /// The missed records from `next` on. A member may have fetched them before their removal.
    ahead: Vec<Range<i64>>,
}

impl Readers {
    /// Records that a group has received these offsets. An empty range is a position.
    #[inline]
    pub fn read(&mut self, group: &Arc<str>, offsets: Range<i64>) {
        let Some(reader) = self.0.get_mut(group) else {
            self.0.insert(group.clone(), Reader { next: offsets.end, missed: 0, ahead: Vec::new() });
            return;
        };
        reader.next = reader.next.max(offsets.end);
        reader.ahead.retain_mut(|removed| {
            let received = removed.end.min(offsets.end) - removed.start.max(offsets.start);
            reader.missed -= received.max(0).unsigned_abs();
            removed.start = removed.start.max(offsets.end);
            removed.start < removed.end
        });
    }

    /// Records a committed offset, which may be that of a member whose polls are not seen, or of an operator.
    pub fn committed(&mut self, group: &Arc<str>, offset: i64) {
        if let Some(reader) = self.0.get_mut(group) {
            reader.next = reader.next.max(offset);
        }
    }

    pub fn removed(&mut self, offsets: Range<i64>) {
        for reader in self.0.values_mut().filter(|reader| reader.next < offsets.end) {
            let unread = offsets.start.max(reader.next)..offsets.end;
            reader.missed += unread.end.abs_diff(unread.start);
            match reader.ahead.last_mut() {
                Some(last) if last.end == unread.start => last.end = unread.end,
                _ => reader.ahead.push(unread),
            }
            reader.ahead.truncate(MAX_AHEAD);
        }
    }

    /// Records that the offsets from `offset` on will have other records.
    pub fn truncated(&mut self, offset: i64) {
        for reader in self.0.values_mut() {
            reader.next = reader.next.min(offset);
            reader.ahead.retain(|removed| removed.end <= offset);
        }
    }

    pub fn missed(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().filter(|(_, reader)| reader.missed > 0).map(|(group, reader)| (&**group, reader.missed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_misses_what_is_removed_ahead_of_it_and_was_not_fetched() {
        let (mut readers, slow, late) = (Readers::default(), "slow".into(), "late".into());
        readers.read(&slow, 0..10);
        readers.read(&late, 50..50);
        readers.removed(0..40);
        assert_eq!(readers.missed().collect::<Vec<_>>(), [("slow", 30)]);
        readers.read(&slow, 10..15);
        readers.read(&slow, 40..60);
        readers.removed(40..52);
        assert_eq!(readers.missed().collect::<Vec<_>>(), [("late", 2), ("slow", 25)]);
    }
}
