//! The invariants of a source partition and its copy.

use std::collections::BTreeMap;

use wire::ErrorCode;

use super::comparison::{Comparison, Mirrored};
use super::journal::{Checkpoint, Pass};

/// A broken invariant. `origin` is an offset on the source, and `offset` one on the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Defect {
    /// A record has no copy, although a later one has.
    Skipped {
        origin: i64,
        /// The offset at which the target had acknowledged a copy, if it had.
        acknowledged: Option<i64>,
        /// True if `auto.offset.reset` moved the mirror past the record.
        jumped: bool,
        /// The error with which the mirror's producer gave up this record, if it did.
        failure: Option<ErrorCode>,
    },
    /// A copy is behind that of the later record `overtaken_by`.
    Reordered {
        origin: i64,
        offset: i64,
        overtaken_by: i64,
        /// True if the copy was sent again in a batch without that record.
        retried: bool,
    },
    /// A record has another committed copy at `first`.
    Duplicated { origin: i64, offset: i64, first: i64, cause: Option<Repetition> },
    /// A group that continues at the translated offset never gets the record `passed`. It is `None` if the offset is
    /// beyond the end of the target's log.
    TooHigh { checkpoint: Checkpoint, passed: Option<i64> },
}

/// Identifies a defect of a partition across comparisons.
pub type DefectKey = (u8, i64, i64);

impl Defect {
    pub fn key(&self) -> DefectKey {
        match *self {
            Defect::Skipped { origin, .. } => (0, origin, 0),
            Defect::Reordered { origin, offset, .. } => (1, offset, origin),
            Defect::Duplicated { origin, offset, .. } => (2, offset, origin),
            Defect::TooHigh { ref checkpoint, .. } => (3, checkpoint.upstream, checkpoint.downstream),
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

    fn skipped(&self) -> Vec<Defect> {
        let reached = self.certain().map(|copy| copy.origin).max().unwrap_or(0);
        let skipped = self.uncopied().take_while(|record| record.offset < reached);
        let mut acknowledged: BTreeMap<i64, Option<i64>> =
            skipped.map(|record| (record.offset, None)).collect();
        if !acknowledged.is_empty() {
            for (_, origin, offset) in self.journal.acknowledged() {
                acknowledged.entry(origin).and_modify(|known| *known = Some(offset));
            }
        }
        let jumped = |origin: i64| self.journal.jumps.iter().any(|jump| jump.contains(&origin));
        let defect = |(origin, acknowledged)| Defect::Skipped {
            origin,
            acknowledged,
            jumped: jumped(origin),
            failure: self.journal.failures.get(&origin).copied(),
        };
        acknowledged.into_iter().map(defect).collect()
    }

    fn reordered(&self) -> Vec<Defect> {
        let mut highest = vec![-1; self.journal.passes.len()];
        let mut defects = Vec::new();
        for copy in self.certain() {
            let Some(pass) = copy.pass else { continue };
            let (origin, overtaken_by) = (copy.origin, highest[pass]);
            if origin < overtaken_by {
                let mut retries = self.journal.retries.iter();
                let retried = retries.any(|batch| batch.contains(&origin) && !batch.contains(&overtaken_by));
                defects.push(Defect::Reordered { origin, offset: copy.record.offset, overtaken_by, retried });
            }
            highest[pass] = overtaken_by.max(origin);
        }
        defects
    }

    pub(super) fn duplicated(&self) -> Vec<Defect> {
        // The first copies of records that the source no longer has.
        let mut orphans: BTreeMap<(i64, u64), usize> = BTreeMap::new();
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
            // Another writer's record may look like a copy.
            if cause.is_some() || !self.is_shared || first.pass.and(copy.pass).is_some() {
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
        let was_retried = self.journal.retries.iter().any(|batch| {
            (self.source.position(*batch.start())..self.source.position(batch.end() + 1)).any(is_equal)
        });
        if was_retried {
            return Some(Repetition::Retry);
        }
        let covers = |pass: &&Pass| pass.from.is_none_or(|from| from <= second.origin);
        passes.iter().skip(1).rfind(covers).map(|pass| Repetition::Reread(*pass))
    }

    /// A translated offset is safe if the copy before it was committed by the group, or if the mirror starts again there
    /// with a record that is not beyond the group's offset.
    fn too_high(&self, checkpoint: &Checkpoint) -> Option<Defect> {
        let Checkpoint { upstream, downstream, .. } = *checkpoint;
        let defect = |passed| Some(Defect::TooHigh { checkpoint: checkpoint.clone(), passed });
        if self.target.end.is_some_and(|end| downstream > end) {
            return defect(None);
        }
        let (before, after) =
            self.copies.split_at(self.copies.partition_point(|c| c.record.offset < downstream));
        let previous = before.last().filter(|copy| copy.record.offset >= self.target.intact_from)?;
        let unread = self.source.records[self.source.position(upstream)..].iter();
        let first_unread =
            unread.filter(|record| self.is_wanted(record)).map(|record| record.offset).next()?;
        let starts_again = after.first().is_some_and(|copy| copy.origin <= first_unread);
        if previous.origin < first_unread || starts_again || previous.pass.is_none() {
            return None;
        }
        defect(Some(first_unread))
    }
}
