//! The invariants of a source partition and its copy.

use std::collections::BTreeMap;

use client::RecordId;
use wire::ErrorCode;
use world::SimTime;

use super::comparison::{Comparison, LogRecord, Mirrored};
use super::journal::{Checkpoint, Journal, Pass, Read};

/// A broken invariant. `origin` is a record of the source, and `offset` is on the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Defect {
    /// A record has no copy, although a later one has.
    Skipped {
        origin: RecordId,
        /// The offset at which the target had acknowledged a copy, and the time of that request.
        acknowledged: Option<(i64, SimTime)>,
        passage: Passage,
        /// The error with which the mirror's producer gave up this record, if it did.
        failure: Option<ErrorCode>,
    },
    /// A copy is behind that of the later record `overtaken_by`.
    Reordered {
        origin: RecordId,
        offset: i64,
        overtaken_by: i64,
        /// True if the copy was sent again in a batch without that record.
        retried: bool,
    },
    /// A record has another committed copy at `first`.
    Duplicated { origin: RecordId, offset: i64, first: i64, cause: Option<Repetition> },
    /// A group that continues at the translated offset never gets the record `passed`. It is `None` if the offset is
    /// beyond the end of the target's log.
    TooHigh {
        checkpoint: Checkpoint,
        passed: Option<i64>,
        /// True if the copy before the translated offset is of a deleted source topic.
        of_deleted_source: bool,
        /// True if a copy in a deleted target topic gives this translation.
        of_deleted_target: bool,
    },
}

/// How a mirror got beyond a record of the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passage {
    /// It polled the record, at about this time.
    Polled(SimTime),
    /// `auto.offset.reset` moved it.
    Reset,
    /// It went on from this record, which the source no longer has.
    AfterRecord(RecordId),
    Unexplained,
}

/// Identifies a defect of a partition across comparisons: its kind, its record, and offsets that tell it from others.
pub type DefectKey = (u8, Option<RecordId>, i64, i64);

impl Defect {
    pub fn key(&self) -> DefectKey {
        match *self {
            Defect::Skipped { origin, .. } => (0, Some(origin), 0, 0),
            Defect::Reordered { origin, offset, .. } => (1, Some(origin), offset, 0),
            Defect::Duplicated { origin, offset, .. } => (2, Some(origin), offset, 0),
            Defect::TooHigh { ref checkpoint, .. } => (3, None, checkpoint.upstream, checkpoint.downstream),
        }
    }
}

/// The reason why a mirror sent a record twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repetition {
    /// It read the record again in this pass.
    Reread(Pass),
    Retry,
}

impl Comparison<'_> {
    /// Returns all broken invariants.
    pub fn defects(&self) -> Vec<Defect> {
        let mut defects = self.skipped();
        defects.extend(self.reordered());
        defects.extend(self.duplicated());
        defects.extend(self.journal.checkpoints.iter().filter_map(|checkpoint| self.too_high(checkpoint)));
        defects
    }

    /// Returns the committed copies that are beyond doubt: acknowledged, and equal to their source record.
    fn certain(&self) -> impl Iterator<Item = &Mirrored> {
        self.copies
            .iter()
            .filter(|copy| copy.record.committed && copy.pass.is_some() && copy.source.is_some())
    }

    pub(super) fn skipped(&self) -> Vec<Defect> {
        let reached = self.certain().map(|copy| copy.origin.offset).max().unwrap_or(0);
        let skipped: Vec<RecordId> =
            self.uncopied().map(LogRecord::id).take_while(|record| record.offset < reached).collect();
        if skipped.is_empty() {
            return Vec::new();
        }

        let acknowledged = self.acknowledged_copies();
        // The first copy beyond a record never precedes the first copy beyond an earlier record.
        let mut copies =
            self.journal.copied_records().filter(|(copied, _)| self.source.has_had(*copied)).peekable();
        let defect = |origin: RecordId| {
            while copies.next_if(|(copied, _)| copied.offset <= origin.offset).is_some() {}
            Defect::Skipped {
                origin,
                acknowledged: acknowledged.get(&origin.offset).copied(),
                passage: copies.peek().map_or(Passage::Unexplained, |(_, pass)| self.passage(origin, *pass)),
                failure: self.journal.failures.get(&origin).copied(),
            }
        };
        skipped.into_iter().map(defect).collect()
    }

    /// Returns the target offset and the time of the last acknowledged copy of each source record, by its offset.
    pub(super) fn acknowledged_copies(&self) -> BTreeMap<i64, (i64, SimTime)> {
        let present =
            self.journal.acknowledged().filter(|(_, origin, _)| self.source.find(*origin).is_some());
        present.map(|(batch, origin, offset)| (origin.offset, (offset, batch.sent))).collect()
    }

    /// Explains how the mirror got beyond a record, in the first pass that copied a later one.
    ///
    /// That an earlier record had the same offset excuses nothing by itself:
    /// 1. The mirror copies the offsets 0 to 599, and the topic is deleted and created again.
    /// 2. Its position is out of range, so it goes back, and copies the new offsets 0 to 199.
    /// 3. It restarts at 201. That is a bug, although it has once copied a record with the offset 200.
    fn passage(&self, record: RecordId, pass: usize) -> Passage {
        let Journal { passes, jumps, .. } = self.journal;
        let has_record =
            |read: &&Read| read.epoch.may_be(record.epoch) && read.offsets.contains(&record.offset);
        let is_beyond = |read: &Read| {
            read.offsets.end > record.offset
                && self
                    .source
                    .has_had(RecordId { epoch: read.epoch, offset: read.offsets.start.max(record.offset) })
        };

        let mut previous = passes[pass].stored.filter(|stored| stored.offset >= record.offset);
        for read in self.journal.reads_of(pass) {
            if has_record(&read) {
                return Passage::Polled(read.at);
            }
            if is_beyond(read) {
                break;
            }
            previous = Some(read.last());
        }

        if jumps.iter().any(|(of, jump)| *of == pass && jump.contains(&record.offset)) {
            return Passage::Reset;
        }
        match previous.filter(|previous| !self.source.has_had(*previous)) {
            Some(previous) => Passage::AfterRecord(previous),
            None => self
                .journal
                .reads
                .iter()
                .find(has_record)
                .map_or(Passage::Unexplained, |read| Passage::Polled(read.at)),
        }
    }

    fn reordered(&self) -> Vec<Defect> {
        let mut highest = vec![-1; self.journal.passes.len()];
        let mut defects = Vec::new();
        for copy in self.certain() {
            let Some(pass) = copy.pass else { continue };
            let (origin, overtaken_by) = (copy.origin, highest[pass]);
            if origin.offset < overtaken_by {
                let mut retries = self.journal.retries_of(origin.epoch);
                let retried =
                    retries.any(|batch| batch.contains(&origin.offset) && !batch.contains(&overtaken_by));
                defects.push(Defect::Reordered { origin, offset: copy.record.offset, overtaken_by, retried });
            }
            highest[pass] = overtaken_by.max(origin.offset);
        }
        defects
    }

    pub(super) fn duplicated(&self) -> Vec<Defect> {
        // The first copies of records that the source no longer has.
        let mut orphans: BTreeMap<(RecordId, u64), usize> = BTreeMap::new();
        let mut defects = Vec::new();
        for (index, copy) in self.copies.iter().enumerate().filter(|(_, copy)| copy.record.committed) {
            let first = match copy.source {
                Some(source) => self.first_copy[source].unwrap_or(index),
                None => *orphans.entry((copy.origin, copy.record.content)).or_insert(index),
            };
            if first == index {
                continue;
            }
            let first = &self.copies[first];
            let cause = self.repetition(first, copy);
            // Another writer's record may look like a copy, and so may that of an equal record which is gone.
            let content_suffices = !self.is_shared && copy.source.is_some();
            if cause.is_some() || content_suffices || first.pass.and(copy.pass).is_some() {
                let (origin, offset, first) = (copy.origin, copy.record.offset, first.record.offset);
                defects.push(Defect::Duplicated { origin, offset, first, cause });
            }
        }
        defects
    }

    fn repetition(&self, first: &Mirrored, second: &Mirrored) -> Option<Repetition> {
        let passes = &self.journal.passes;
        if let Some((one, other)) = first.pass.zip(second.pass) {
            return (one != other).then(|| Repetition::Reread(passes[one.max(other)]));
        }
        // An unacknowledged copy may be that of any source record with the same content.
        let is_equal = |index: usize| self.source.records[index].content == second.record.content;
        let was_retried = self.journal.retries_of(second.origin.epoch).any(|batch| {
            second.source.is_none() && batch.contains(&second.origin.offset)
                || (self.source.position(*batch.start())..self.source.position(batch.end() + 1)).any(is_equal)
        });
        if was_retried {
            return Some(Repetition::Retry);
        }
        let covers = |pass: &&Pass| pass.from.is_none_or(|from| from <= second.origin.offset);
        passes.iter().skip(1).rfind(covers).map(|pass| Repetition::Reread(*pass))
    }

    /// A translated offset is safe if the copy before it was committed by the group, or if the mirror starts again there
    /// with a record that is not beyond the group's offset.
    fn too_high(&self, checkpoint: &Checkpoint) -> Option<Defect> {
        let Checkpoint { upstream, downstream, .. } = *checkpoint;
        let (before, after) =
            self.copies.split_at(self.copies.partition_point(|c| c.record.offset < downstream));
        let defect = |passed| {
            Some(Defect::TooHigh {
                checkpoint: checkpoint.clone(),
                passed,
                of_deleted_source: before
                    .last()
                    .is_some_and(|copy| self.journal.is_of_deleted_source(copy.origin)),
                of_deleted_target: self.is_translation_for_deleted_target(checkpoint),
            })
        };
        if self.target.end.is_some_and(|end| downstream > end) {
            return defect(None);
        }

        let previous = before.last().filter(|copy| copy.record.offset >= self.target.intact_from)?;
        let unread = self.source.records[self.source.position(upstream)..].iter();
        let first_unread =
            unread.filter(|record| self.is_wanted(record)).map(|record| record.offset).next()?;
        let starts_again = after.first().is_some_and(|copy| copy.origin.offset <= first_unread);
        if previous.origin.offset < first_unread || starts_again || previous.pass.is_none() {
            return None;
        }
        defect(Some(first_unread))
    }

    /// MirrorMaker translates to the offset of a copy if the group is at its source record, and otherwise to the next offset.
    fn is_translation_for_deleted_target(&self, checkpoint: &Checkpoint) -> bool {
        let mut deleted = self.journal.acknowledged().filter(|(batch, ..)| self.target.may_predate(batch));
        deleted.any(|(_, origin, offset)| {
            origin.offset <= checkpoint.upstream
                && checkpoint.downstream == offset + i64::from(origin.offset < checkpoint.upstream)
        })
    }
}
