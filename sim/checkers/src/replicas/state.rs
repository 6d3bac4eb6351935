//! The model that the replica checkers derive from events: each replica's log, and the committed prefix.

use std::collections::VecDeque;
use std::ops::Range;

use broker_core::event::{BatchMark, PartitionState};
use wire::Uuid;
use wire::sorted::SortedMap;
use world::SimTime;

use super::contiguous_sequences::Producers;
use super::lineage::Lineage;
use super::losses::Evidence;
use super::terms::{Term, epoch_at};
use crate::evidence::clock::Moment;
use crate::evidence::copies::DiskFault;

/// The way in which a broker's last process ended. A later variant can lose more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownKind {
    /// The process ended, and the page cache survived.
    Process,
    /// The host lost power.
    Power,
    /// The disk was replaced, has failed, or has corrupt files.
    Disk,
}

/// The model of one replica.
#[derive(Clone, Debug, Default)]
pub struct Replica {
    pub log_end: i64,
    pub high_watermark: i64,
    /// Pairs of leader epoch and start offset, in the order of the log. Only epochs that have records are listed. They
    /// ascend unless the log violates `MonotonicEpoch`.
    pub epochs: Vec<(i32, i64)>,
    /// The epoch of the record before the log end offset, while `epochs` is empty because all records are removed.
    pub expired_epoch: Option<i32>,
    /// The leader epoch, if this replica is the leader.
    pub leader_epoch: Option<i32>,
    /// The time at which it last became the leader.
    pub leads_since: SimTime,
    pub appended_at: SimTime,
    /// The offset below which the broker reported the log as flushed.
    pub flushed: i64,
    /// The offset to which the log was last truncated.
    pub truncated_to: i64,
    /// Offsets without records. A truncation into a batch removes all of it, and still ends the log where it was asked to.
    pub gap: Range<i64>,
    /// The offset at which the log began again, because its leader had removed the records before.
    pub copied_from: i64,
    /// Set from the end of the broker's process until the log is opened again.
    pub shutdown: Option<ShutdownKind>,
    /// The disk fault since the log was last opened.
    pub fault: Option<DiskFault>,
    /// The end of the last process that had this log open.
    pub closed: Option<Moment>,
    /// True if the broker was removed as a replica and added again. It may have deleted this log and will
    /// then open a new one; if it applied both changes at once, it keeps this one.
    pub readded: bool,
}

impl Replica {
    pub fn append(&mut self, mark: &BatchMark) {
        if self.epochs.last().is_none_or(|(epoch, _)| *epoch != mark.epoch) {
            self.epochs.push((mark.epoch, mark.base_offset));
        }
        self.log_end = mark.last_offset + 1;
    }

    pub fn truncate(&mut self, to: i64) {
        self.expired_epoch = self.expired_epoch.filter(|_| to == self.log_end);
        self.gap = self.gap.start.min(to)..self.gap.end.min(to);
        // A follower that is behind its leader's log start offset discards its whole log.
        if to > self.log_end {
            self.epochs.clear();
            self.copied_from = to;
        }
        self.copied_from = self.copied_from.min(to);
        self.epochs.truncate(self.epochs.partition_point(|(_, start)| *start < to));
        (self.log_end, self.truncated_to) = (to, to);
        self.high_watermark = self.high_watermark.min(to);
        self.flushed = self.flushed.min(to);
    }

    pub(super) fn has(&self, offset: i64, epoch: i32) -> bool {
        offset < self.log_end && epoch_at(&self.epochs, offset) == Some(epoch)
    }

    pub(super) fn last_epoch(&self) -> Option<i32> {
        self.epochs.last().map(|(epoch, _)| *epoch).or(self.expired_epoch)
    }

    /// Returns the offset below which the records must survive the end of the broker's process.
    pub(super) fn promised_end(&self) -> i64 {
        match self.shutdown {
            Some(ShutdownKind::Power) => self.flushed.min(self.log_end),
            _ => self.log_end,
        }
    }

    /// Returns whether the promised records end where the log was truncated, and compaction may have removed those before
    /// that end. Recovery then finds the end after the last record that is left.
    pub(crate) fn may_end_in_gap(&self, cleaned: i64) -> bool {
        self.promised_end() == self.truncated_to && (1..=cleaned).contains(&self.truncated_to)
    }

    /// Returns the epochs of the records below `offset`.
    pub(crate) fn epochs_below(&self, offset: i64) -> &[(i32, i64)] {
        &self.epochs[..self.epochs.partition_point(|(_, start)| *start < offset)]
    }
}

/// A prefix of a log, described by its end offset and its leader epochs.
#[derive(Clone, Debug, Default)]
pub struct Prefix {
    pub end: i64,
    /// The epochs of its records, with their start offsets.
    pub epochs: Vec<(i32, i64)>,
}

impl Prefix {
    /// Sets the prefix to the records of `replica` below `end`.
    pub fn set(&mut self, replica: &Replica, end: i64) {
        let epochs = replica.epochs_below(end);
        // Nearly always only the end moves.
        if self.epochs.len() != epochs.len() || self.epochs.last() != epochs.last() {
            self.epochs.clear();
            self.epochs.extend_from_slice(epochs);
        }
        self.end = end;
    }

    /// Sets the prefix to the records of `other` below `end`.
    pub fn follow(&mut self, other: &Prefix, end: i64) {
        let epochs = &other.epochs[..other.epochs.partition_point(|(_, start)| *start < end)];
        if self.epochs != epochs {
            self.epochs.clear();
            self.epochs.extend_from_slice(epochs);
        }
        self.end = end;
    }

    /// Returns the offset up to which a replica has the same records. Records below `start` are not compared.
    pub(crate) fn common_end(&self, replica: &Replica, start: i64) -> i64 {
        let end = self.end.min(replica.log_end);
        let epoch_at =
            |epochs: &[(i32, i64)], offset: i64| above(epochs, offset).first().map(|(epoch, _)| *epoch);
        let epoch_starts = self.epochs.iter().chain(&replica.epochs).map(|(_, offset)| start.max(*offset));
        let differs = |offset: &i64| {
            *offset < end && epoch_at(&self.epochs, *offset) != epoch_at(&replica.epochs, *offset)
        };
        epoch_starts.filter(differs).min().unwrap_or(end)
    }

    /// Returns true if a replica has all records of the prefix from `start` on. By `LogMatching`, equal
    /// epochs up to an offset imply equal records.
    pub(crate) fn is_contained_in(&self, replica: &Replica, start: i64) -> bool {
        if self.end <= start {
            return true;
        }
        if replica.log_end < self.end {
            return false;
        }
        let (a, b) = (above(replica.epochs_below(self.end), start), above(&self.epochs, start));
        a.len() == b.len()
            && a.iter().zip(b).all(|(x, y)| x.0 == y.0 && (x.1 == y.1 || x.1.max(y.1) <= start))
    }
}

/// Returns the epochs of the records at and above `start`.
fn above(epochs: &[(i32, i64)], start: i64) -> &[(i32, i64)] {
    let first = epochs.partition_point(|(_, s)| *s <= start).saturating_sub(1);
    &epochs[first..]
}

/// The model of one partition.
#[derive(Clone, Debug, Default)]
pub struct Partition {
    /// Zero until a broker has opened a log.
    pub topic_id: Uuid,
    /// The time at which the first broker opened a log.
    pub opened_at: SimTime,
    /// Keyed by broker id.
    pub replicas: SortedMap<i32, Replica>,
    /// The batches that are in any replica's log.
    pub batches: Batches,
    /// The records that a leader's high watermark has passed.
    pub committed: Prefix,
    /// The log of the newest leader, including records that its disk has lost since. Its epochs cover the records that
    /// were removed on purpose too.
    pub leader_log: Prefix,
    /// The faults, elections and dropped records; `None` while there are none.
    pub evidence: Option<Box<Evidence>>,
    /// The records that consumers have read.
    pub read: Prefix,
    /// The producers in the newest leader's log.
    pub producers: Producers,
    /// Records below this offset were deleted intentionally.
    pub log_start: i64,
    /// Some replica's log was compacted below this offset.
    pub cleaned: i64,
    /// Below this offset, `batches` is incomplete because the records were removed long ago.
    pub forgotten_below: i64,
    /// The leader of each leader epoch.
    pub leaders: SortedMap<i32, i32>,
    pub(super) lineage: Lineage,
    /// The latest terms of leaders that have ended, oldest first.
    pub terms: VecDeque<Term>,
    /// The last state that the controller committed.
    pub state: Option<PartitionState>,
    /// The time at which `state` was set.
    pub changed_at: SimTime,
    /// The epoch of the last unclean election, whose leader's log is authoritative.
    pub unclean_epoch: Option<i32>,
    /// True if a loss of committed records has already been reported.
    pub loss_reported: bool,
}

impl Partition {
    /// Returns the offset below which neither records nor epochs are compared, because they were deleted or
    /// compacted.
    pub fn start(&self) -> i64 {
        self.log_start.max(self.cleaned.min(self.committed.end))
    }

    /// Returns the offset from which every replica has all the leader epochs of its log.
    pub(super) fn intact_from(&self) -> i64 {
        self.log_start.max(self.cleaned)
    }

    /// Returns the first committed offset that a log ending at `end` lacks, or the last committed offset if
    /// the log is long enough but diverges.
    pub fn first_missing(&self, end: i64) -> i64 {
        end.max(self.start()).min(self.committed.end - 1)
    }

    /// Returns an offset above all records that the partition has had.
    pub(crate) fn highest_offset(&self) -> i64 {
        let dropped = self.evidence.iter().flat_map(|evidence| evidence.drops.newest_first());
        let ends =
            self.replicas.values().map(|replica| replica.log_end).chain(dropped.map(|drop| drop.offsets.end));
        ends.fold(self.leader_log.end, i64::max)
    }

    /// Returns the newest leader epoch and its leader.
    pub fn newest(&self) -> Option<(i32, i32)> {
        self.leaders.last_key_value().map(|(epoch, node)| (*epoch, *node))
    }

    /// Returns a broker's replica, and adds it if it is new.
    #[inline(always)]
    pub fn replica(&mut self, node: i32) -> &mut Replica {
        self.replicas.get_or_default(node)
    }

    /// Returns true if a replica holds all committed records, with the same leader epochs.
    pub(crate) fn has_committed(&self, node: i32) -> bool {
        self.committed.end <= self.log_start
            || self.replicas.get(&node).is_some_and(|r| self.committed.is_contained_in(r, self.start()))
    }
}

/// The batches that any replica has appended, sorted by base offset and leader epoch.
///
/// Nearly every batch is inserted at or near the end, and those of removed records are forgotten from the front.
#[derive(Clone, Debug, Default)]
pub struct Batches(VecDeque<BatchSummary>);

/// The properties of a batch by which two logs are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchSummary {
    pub base_offset: i64,
    pub last_offset: i64,
    pub epoch: i32,
    /// Size in bytes.
    pub size: u32,
    /// CRC-32C of the batch.
    pub crc: u32,
    /// -1 if the batch has none.
    pub producer_id: i64,
    /// True for the marker of a transaction, in a topic that no coordinator writes.
    pub is_marker: bool,
    /// The broker that appended it first.
    pub node: i32,
}

impl BatchSummary {
    pub fn offsets(&self) -> Range<i64> {
        self.base_offset..self.last_offset + 1
    }

    /// Returns true if `mark` describes the same batch.
    pub fn matches(&self, mark: &BatchMark) -> bool {
        (self.last_offset, self.size, self.crc) == (mark.last_offset, mark.size, mark.crc)
    }
}

impl Batches {
    /// Records a batch, or returns the one already known at its offset and epoch.
    #[inline(always)]
    pub fn record(&mut self, mark: &BatchMark, node: i32) -> Option<BatchSummary> {
        let BatchMark { base_offset, last_offset, epoch, size, crc, producer_id, sequence, .. } = *mark;
        let is_marker = producer_id >= 0 && sequence < 0;
        let new = BatchSummary { base_offset, last_offset, epoch, size, crc, producer_id, is_marker, node };
        let key = |known: &BatchSummary| (known.base_offset, known.epoch);
        match self.0.back() {
            Some(last) if key(last) == key(&new) => Some(*last),
            Some(last) if key(last) > key(&new) => self.record_earlier(new),
            _ => {
                self.0.push_back(new);
                None
            }
        }
    }

    #[inline(never)]
    fn record_earlier(&mut self, new: BatchSummary) -> Option<BatchSummary> {
        let key = |known: &BatchSummary| (known.base_offset, known.epoch);
        // A follower that is in sync appends what its leader has just appended.
        for (behind, known) in self.0.iter().rev().take(8).enumerate() {
            match key(known).cmp(&key(&new)) {
                std::cmp::Ordering::Equal => return Some(*known),
                std::cmp::Ordering::Greater => {}
                std::cmp::Ordering::Less => {
                    self.0.insert(self.0.len() - behind, new);
                    return None;
                }
            }
        }
        match self.0.binary_search_by_key(&key(&new), key) {
            Ok(at) => Some(self.0[at]),
            Err(at) => {
                self.0.insert(at, new);
                None
            }
        }
    }

    /// Returns the offsets and the epochs of the other batches below an offset with the content of this one.
    pub(super) fn equal_to(
        &self,
        offsets: &Range<i64>,
        epoch: i32,
        below: i64,
    ) -> impl Iterator<Item = (Range<i64>, i32)> {
        let index = self.0.binary_search_by_key(&(offsets.start, epoch), |it| (it.base_offset, it.epoch));
        let own = index.ok().map(|index| &self.0[index]).filter(|own| own.last_offset + 1 == offsets.end);
        let content = |it: &BatchSummary| (it.crc, it.size, it.last_offset - it.base_offset);
        let candidates = move || self.0.iter().take_while(move |it| it.base_offset < below);
        let equal = own
            .into_iter()
            .flat_map(move |own| candidates().filter(move |it| content(it) == content(own) && *it != own));
        equal.map(|it| (it.base_offset..it.last_offset + 1, it.epoch))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &BatchSummary> {
        self.0.iter()
    }

    /// Returns the last batch of an epoch that starts below an offset.
    pub(super) fn last_below(&self, offset: i64, epoch: i32) -> Option<&BatchSummary> {
        let below = self.0.range(..self.0.partition_point(|batch| batch.base_offset < offset));
        below.rev().find(|batch| batch.epoch == epoch)
    }

    /// Returns the batches that have a record among these offsets, in any epoch.
    pub(crate) fn within(&self, offsets: Range<i64>) -> impl Iterator<Item = &BatchSummary> {
        let below_end = self.0.range(..self.0.partition_point(|batch| batch.base_offset < offsets.end));
        below_end.filter(move |batch| batch.last_offset >= offsets.start)
    }

    /// Drops the oldest batch if there are more than `count`.
    pub(crate) fn limit_to(&mut self, count: usize) {
        if self.0.len() > count {
            self.0.pop_front();
        }
    }

    /// Forgets the batches below an offset.
    pub(crate) fn forget_below(&mut self, offset: i64) {
        while self.0.front().is_some_and(|known| known.base_offset < offset) {
            self.0.pop_front();
        }
    }
}
