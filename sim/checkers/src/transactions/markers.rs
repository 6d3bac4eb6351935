//! The markers with which leaders have ended transactions, including those that an election has dropped.

use std::collections::BTreeMap;

use crate::history::PartitionIndex;

/// The place of a record or a marker among the diverging logs of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Branch {
    /// The leader epoch in which it was appended; -1 if the nodes do not show it.
    pub epoch: i32,
    /// True while the newest leader lacks it.
    pub is_dropped: bool,
}

impl Branch {
    /// Somewhere in the newest leader's log.
    pub const UNKNOWN: Branch = Branch { epoch: -1, is_dropped: false };
}

#[derive(Clone, Copy, Debug)]
struct Marker {
    offset: i64,
    commits: bool,
    branch: Branch,
}

/// The markers of each partition and producer id, in the order of their offsets.
#[derive(Clone, Debug, Default)]
pub(super) struct Markers(BTreeMap<(PartitionIndex, i64), Vec<Marker>>);

impl Markers {
    /// Adds a marker. Returns the offset after the producer's previous marker in the newest leader's log.
    pub fn add(
        &mut self,
        at: PartitionIndex,
        producer: i64,
        offset: i64,
        commits: bool,
        branch: Branch,
    ) -> i64 {
        let markers = self.0.entry((at, producer)).or_default();
        let index = markers.partition_point(|known| known.offset < offset);
        // A leader appends at its end, so it has none of the markers from there on.
        if !branch.is_dropped {
            markers[index..].iter_mut().for_each(|later| later.branch.is_dropped = true);
        }
        markers.insert(index, Marker { offset, commits, branch });

        let previous = markers[..index].iter().rfind(|known| !known.branch.is_dropped);
        previous.map_or(i64::MIN, |previous| previous.offset + 1)
    }

    /// Returns the offset of the marker that follows a record, and whether it commits.
    pub fn next(
        &self,
        at: PartitionIndex,
        producer: i64,
        offset: i64,
        record: Branch,
    ) -> Option<(i64, bool)> {
        let markers = self.0.get(&(at, producer))?;
        let later = markers[markers.partition_point(|known| known.offset <= offset)..].iter();
        // A leader that lacks a record also lacks all that followed it.
        let mut later = later.filter(|marker| marker.branch.is_dropped == record.is_dropped);
        let marker = match record.is_dropped {
            false => later.next(),
            true => later.filter(|it| it.branch.epoch >= record.epoch).min_by_key(|it| it.branch.epoch),
        };
        marker.map(|marker| (marker.offset, marker.commits))
    }

    /// See [`super::Transactions::follow_leader`].
    pub fn follow_leader(&mut self, at: PartitionIndex, fork: i64, has: impl Fn(i64, i32) -> bool) {
        for markers in self.of_partition(at) {
            for marker in markers.iter_mut().rev().take_while(|marker| marker.offset >= fork) {
                marker.branch.is_dropped = !has(marker.offset, marker.branch.epoch);
            }
        }
    }

    pub fn forget_below(&mut self, at: PartitionIndex, offset: i64) {
        for markers in self.of_partition(at) {
            markers.drain(..markers.partition_point(|known| known.offset < offset));
        }
    }

    /// Returns the partitions that have had a marker, once for each producer.
    pub fn partitions(&self) -> impl Iterator<Item = PartitionIndex> {
        self.0.keys().map(|(at, _)| *at)
    }

    fn of_partition(&mut self, at: PartitionIndex) -> impl Iterator<Item = &mut Vec<Marker>> {
        self.0.range_mut((at, i64::MIN)..=(at, i64::MAX)).map(|(_, markers)| markers)
    }
}
