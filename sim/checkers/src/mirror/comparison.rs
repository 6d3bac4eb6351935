//! Finds the source record of each record in the target's log.

use std::collections::BTreeMap;
use std::ops::Range;

use client::{RecordId, TopicEpoch};
use world::SimTime;

use super::journal::{Batch, Journal};

/// A record of a log. Transaction markers are none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogRecord {
    pub epoch: TopicEpoch,
    pub offset: i64,
    /// A hash of the key, the value and the headers.
    pub content: u64,
    /// False in a transaction that was aborted or is still open.
    pub committed: bool,
}

impl LogRecord {
    pub fn id(&self) -> RecordId {
        RecordId { epoch: self.epoch, offset: self.offset }
    }
}

/// The log of a partition.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// In offset order.
    pub records: Vec<LogRecord>,
    /// Retention or compaction may have removed records below this offset.
    pub intact_from: i64,
    /// The log end offset; `None` if a corrupt batch hides it.
    pub end: Option<i64>,
    /// The epoch at each offset, in offset order. Unlike `records`, this covers what was removed on purpose.
    pub epochs: Vec<(TopicEpoch, Range<i64>)>,
    /// The last time at which a deleted topic of this name took records.
    pub deleted_until: Option<SimTime>,
}

impl Log {
    /// Returns the index of the first record at or after `offset`.
    pub(super) fn position(&self, offset: i64) -> usize {
        // Most logs have no holes.
        let guess = self.records.first().and_then(|first| usize::try_from(offset - first.offset).ok());
        let is_exact = |index: &usize| self.records.get(*index).is_some_and(|record| record.offset == offset);
        guess
            .filter(is_exact)
            .unwrap_or_else(|| self.records.partition_point(|record| record.offset < offset))
    }

    pub(super) fn index_of(&self, offset: i64) -> Option<usize> {
        Some(self.position(offset))
            .filter(|index| self.records.get(*index).is_some_and(|r| r.offset == offset))
    }

    /// Returns the index of this very record, and not of another one at its offset.
    pub(super) fn find(&self, record: RecordId) -> Option<usize> {
        self.index_of(record.offset).filter(|index| self.records[*index].epoch.may_be(record.epoch))
    }

    /// Returns whether a record is in this log, or was until retention or compaction removed it.
    pub(super) fn has_had(&self, record: RecordId) -> bool {
        let part = self.epochs.get(self.epochs.partition_point(|(_, offsets)| offsets.end <= record.offset));
        part.is_some_and(|(epoch, _)| epoch.may_be(record.epoch))
    }

    /// Returns whether a batch of copies may have gone to a deleted topic of this name.
    pub(super) fn may_predate(&self, batch: &Batch) -> bool {
        Some(batch.sent) <= self.deleted_until
    }
}

/// A record on the target that a mirror has written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mirrored {
    pub record: LogRecord,
    pub origin: RecordId,
    /// The index of the source record; `None` if the source no longer has it.
    pub source: Option<usize>,
    /// The pass in which the copy was acknowledged; `None` if it is known only by its content.
    pub pass: Option<usize>,
}

/// A source partition and its copy.
#[derive(Debug)]
pub struct Comparison<'a> {
    pub(super) journal: &'a Journal,
    pub(super) source: &'a Log,
    pub(super) target: &'a Log,
    /// True if the mirror leaves out the source's uncommitted records.
    reads_committed: bool,
    /// True if others write to the target partition too, so that equal content alone proves little.
    pub(super) is_shared: bool,
    /// In the order of their target offsets.
    pub(super) copies: Vec<Mirrored>,
    /// For each source record, the index of its first committed copy.
    pub(super) first_copy: Vec<Option<usize>>,
    /// The number of times that the target has each content which no source record and no acknowledgement explains. Such a
    /// record is an unacknowledged copy of one that the source has removed. Empty if others write to the target too.
    pub(super) unexplained: BTreeMap<u64, u64>,
    /// The copies of source offsets below this one may have been removed from the target on purpose.
    expired_until: i64,
}

impl<'a> Comparison<'a> {
    /// Compares two logs. `foreign` are the target offsets that were acknowledged to other writers.
    pub fn new(
        journal: &'a Journal,
        source: &'a Log,
        target: &'a Log,
        reads_committed: bool,
        foreign: &[Range<i64>],
    ) -> Comparison<'a> {
        let mut comparison = Comparison {
            journal,
            source,
            target,
            reads_committed,
            is_shared: !foreign.is_empty(),
            copies: Vec::with_capacity(target.records.len()),
            first_copy: vec![None; source.records.len()],
            unexplained: BTreeMap::new(),
            expired_until: expired_until(journal, target),
        };
        if journal.has_started() {
            comparison.align(foreign);
        }
        comparison
    }

    /// Returns the target offsets of all copies.
    pub fn copy_offsets(&self) -> impl Iterator<Item = i64> {
        self.copies.iter().map(|copy| copy.record.offset)
    }

    /// Returns whether the mirror is meant to copy a source record.
    pub(super) fn is_wanted(&self, record: &LogRecord) -> bool {
        record.committed || !self.reads_committed
    }

    /// Returns the source records that are meant to have a copy and have none.
    pub(super) fn uncopied(&self) -> impl Iterator<Item = &LogRecord> {
        let all = self.source.records.iter().zip(&self.first_copy);
        let without_copy = all.filter(|(_, copy)| copy.is_none()).map(|(record, _)| record);
        without_copy.filter(|record| !self.has_expired_copy(record) && self.is_wanted(record))
    }

    /// Returns whether the target may have removed the copy of a source record on purpose.
    pub(super) fn has_expired_copy(&self, record: &LogRecord) -> bool {
        record.offset < self.expired_until && self.journal.account.processed.may_contain(record.id())
    }

    fn align(&mut self, foreign: &[Range<i64>]) {
        let (source, target) = (self.source, self.target);
        let mut claims = vec![None; target.records.len()];
        // After a truncation, a later claim replaces an earlier one.
        for (batch, origin, offset) in self.journal.acknowledged() {
            if let Some(index) = target.index_of(offset) {
                claims[index] = Some((origin, batch));
            }
        }
        let mut is_foreign = vec![false; target.records.len()];
        for offsets in foreign {
            is_foreign[target.position(offsets.start)..target.position(offsets.end)].fill(true);
        }
        let confirmed: Vec<Option<Mirrored>> = (target.records.iter().zip(claims))
            .map(|(record, claim)| claim.and_then(|(origin, batch)| self.confirm(record, origin, batch)))
            .collect();
        // A record that the source no longer has is known only by its acknowledged copy.
        let orphans = confirmed.iter().flatten().filter(|copy| copy.source.is_none());
        // Of several with equal content, one that was retried explains a further copy.
        let retried = orphans.clone().filter(|copy| self.journal.was_retried(copy.origin));
        let orphans: BTreeMap<u64, RecordId> =
            orphans.chain(retried).map(|copy| (copy.record.content, copy.origin)).collect();

        let mut by_content = None;
        // The index of the source record that would continue the previous copy.
        let mut next = 0;
        for ((record, confirmed), is_foreign) in target.records.iter().zip(confirmed).zip(is_foreign) {
            let copy = confirmed.or_else(|| {
                let by_content =
                    (!is_foreign).then(|| by_content.get_or_insert_with(|| index_by_content(source)))?;
                // The first attempt of a retried copy must not pass for the copy of an equal record that is left.
                let orphan = orphans.get(&record.content).copied();
                let is_attempt = orphan.is_some_and(|orphan| self.journal.was_retried(orphan));
                let equal = by_content.get(&record.content).filter(|_| !is_attempt);
                let index = equal.map(|equal| nearest(equal, next));
                let origin = index.map(|index| source.records[index].id()).or(orphan)?;
                Some(Mirrored { record: *record, origin, source: index, pass: None })
            });
            let Some(copy) = copy else {
                if record.committed && !self.is_shared {
                    *self.unexplained.entry(record.content).or_default() += 1;
                }
                continue;
            };
            if let Some(index) = copy.source {
                let skipped = source.records[index + 1..].iter().take_while(|later| !self.is_wanted(later));
                next = index + 1 + skipped.count();
                if record.committed {
                    self.first_copy[index].get_or_insert(self.copies.len());
                }
            }
            self.copies.push(copy);
        }
    }

    /// Returns the copy if a record of the target is what the mirror has reported at its offset.
    fn confirm(&self, record: &LogRecord, origin: RecordId, batch: &Batch) -> Option<Mirrored> {
        // The leader epoch may differ: after a loss, a producer's retry can put the same message at the same offset.
        let is_source = |index: &usize| {
            let source = &self.source.records[*index];
            source.content == record.content && source.epoch.may_be_of_topic(origin.epoch.topic_id)
        };
        let source = self.source.index_of(origin.offset).filter(is_source);

        // The copy of a record that is gone must not pass for a copy of another one with equal content.
        let is_gone = self.source.find(origin).is_none() && !self.target.may_predate(batch);
        (source.is_some() || is_gone).then_some(Mirrored {
            record: *record,
            origin,
            source,
            pass: Some(batch.pass),
        })
    }
}

fn index_by_content(log: &Log) -> BTreeMap<u64, Vec<usize>> {
    let mut by_content: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for (index, record) in log.records.iter().enumerate() {
        by_content.entry(record.content).or_default().push(index);
    }
    by_content
}

/// Chooses among source records with equal content. A mirror continues with `next`, or goes back to repeat records.
fn nearest(candidates: &[usize], next: usize) -> usize {
    candidates[candidates.partition_point(|index| *index <= next).saturating_sub(1)]
}

/// Returns the source offset below which copies lie in the part of the target that may have been removed.
fn expired_until(journal: &Journal, target: &Log) -> i64 {
    if target.intact_from <= 0 {
        return 0;
    }
    let copies = || {
        let all = journal.acknowledged();
        let present = all.filter(|(batch, origin, _)| {
            !target.may_predate(batch) && !journal.is_of_deleted_source(*origin)
        });
        present.map(|(_, origin, offset)| (origin.offset, offset))
    };
    let removed = copies().filter(|(_, offset)| *offset < target.intact_from);
    let after_removed = removed.map(|(origin, _)| origin + 1).max();
    // A mirror that is killed while it commits a transaction does not report the copies in it.
    let first_kept = copies().find(|(_, offset)| *offset >= target.intact_from);
    after_removed.max(first_kept.map(|(origin, _)| origin)).unwrap_or(0)
}
