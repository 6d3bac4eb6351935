//! What mirrors have reported about one partition and its copy.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use wire::ErrorCode;
use wire::sorted::SortedMap;
use world::SimTime;

use super::backlog::Backlog;
use super::invariants::Defect;

/// The reason why a mirror reads from a new position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PassStart {
    /// Its task has started, at the stored position.
    Task,
    /// Its position was out of range, or in a truncated part of the log.
    Reset,
}

/// A period in which one process reads the source partition forwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass {
    pub start: PassStart,
    pub at: SimTime,
    /// The first source offset; `None` without a stored position.
    pub from: Option<i64>,
    pub exactly_once: bool,
}

/// An acknowledged batch of copies.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    /// Index in [`Journal::passes`].
    pub pass: usize,
    pub at: SimTime,
    /// The target offset of the first copy.
    pub base_offset: i64,
    /// The source offsets, as a range of [`Journal::origins`].
    pub origins: Range<usize>,
}

/// The translation of a group's committed offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    pub group: Arc<str>,
    /// The committed offset on the source.
    pub upstream: i64,
    /// Its translation for the target.
    pub downstream: i64,
}

/// The events of all mirrors that copy one source partition to one target partition.
#[derive(Clone, Debug, Default)]
pub struct Journal {
    pub(super) passes: Vec<Pass>,
    /// The current pass of each process.
    current: SortedMap<u32, usize>,
    pub(super) batches: Vec<Batch>,
    pub(super) origins: Vec<i64>,
    /// The source offsets of each batch that was sent again.
    pub(super) retries: Vec<RangeInclusive<i64>>,
    /// Source offsets that `auto.offset.reset` has passed over.
    pub(super) jumps: Vec<Range<i64>>,
    pub(super) checkpoints: Vec<Checkpoint>,
    /// The source offsets of the records that the producer has given up, with its error.
    pub(super) failures: BTreeMap<i64, ErrorCode>,
    pub backlog: Backlog,
    /// The number of events that can be part of a defect. A mirror that copies offset after offset has none.
    pub irregularities: u64,
}

impl Journal {
    /// Records that the task of a process starts to read at `from`.
    pub fn started(&mut self, process: u32, at: SimTime, from: Option<i64>, exactly_once: bool) {
        self.current.insert(process, self.passes.len());
        self.passes.push(Pass { start: PassStart::Task, at, from, exactly_once });
        if let Some(from) = from.filter(|_| exactly_once) {
            self.backlog.committed_until(from);
        }
    }

    /// Records that the consumer of a process has moved. `from` is `None` if it had no position.
    pub fn reset(&mut self, process: u32, at: SimTime, from: Option<i64>, to: i64) {
        self.backlog.moved(from.unwrap_or(0), to);
        match (from, self.current.get(&process)) {
            (Some(from), Some(&pass)) if to < from => {
                let pass = Pass { start: PassStart::Reset, at, from: Some(to), ..self.passes[pass] };
                self.current.insert(process, self.passes.len());
                self.passes.push(pass);
            }
            _ => self.jumps.push(from.unwrap_or(0)..to),
        }
    }

    /// Records that the target has acknowledged copies of these source offsets. `base_offset` is -1 with `acks=0`.
    ///
    /// Returns true if the logs should be compared now, before retention removes a defect from them: after the first
    /// copy from a new position, and after other irregular batches at growing intervals, since markers cause those too.
    pub fn copied(
        &mut self,
        process: u32,
        at: SimTime,
        base_offset: i64,
        origins: impl Iterator<Item = i64> + Clone,
    ) -> bool {
        let mut is_regular = true;
        for origin in origins.clone() {
            is_regular &= origin == self.backlog.reached;
            self.backlog.copied(origin);
        }
        let Some(&pass) = self.current.get(&process).filter(|_| base_offset >= 0) else { return false };
        let resumes = pass > 0 && !self.batches.iter().rev().any(|batch| batch.pass == pass);
        let first = self.origins.len();
        self.origins.extend(origins);
        self.batches.push(Batch { pass, at, base_offset, origins: first..self.origins.len() });
        self.irregularities += u64::from(resumes || !is_regular);
        resumes || !is_regular && self.irregularities == 8u64.pow(self.irregularities.ilog(8))
    }

    /// Records that the producer has given up the copies of these source offsets.
    pub fn failed(&mut self, error: ErrorCode, origins: impl Iterator<Item = i64>) {
        for origin in origins {
            self.failures.insert(origin, error);
            if origin >= self.backlog.reached || !self.origins.iter().rev().any(|copied| *copied == origin) {
                self.backlog.passed_over(origin);
            }
        }
    }

    /// Returns whether a defect of a running mirror will stay. A record that is being sent again may yet get its copy.
    pub fn is_final(&self, defect: &Defect) -> bool {
        let Defect::Skipped { origin, acknowledged: None, .. } = defect else { return true };
        let since = self.passes.last().and_then(|pass| pass.from).unwrap_or(0);
        *origin < since || !self.retries.iter().any(|batch| batch.contains(origin))
    }

    /// Records that a batch with copies of these source offsets is sent again.
    pub fn retried(&mut self, origins: impl Iterator<Item = i64> + Clone) {
        let range = origins.clone().min().zip(origins.max()).map(|(first, last)| first..=last);
        if range.as_ref() != self.retries.last() {
            self.retries.extend(range);
        }
    }

    pub fn checkpointed(&mut self, checkpoint: Checkpoint) {
        self.irregularities += 1;
        self.checkpoints.push(checkpoint);
    }

    /// Returns whether a mirror has ever been assigned the partition.
    pub fn has_started(&self) -> bool {
        !self.passes.is_empty()
    }

    /// Returns whether every mirror of the partition ran in exactly-once mode.
    pub fn is_exactly_once(&self) -> bool {
        self.has_started() && self.passes.iter().all(|pass| pass.exactly_once)
    }

    /// Returns the target offsets of all acknowledged copies.
    pub fn target_offsets(&self) -> impl Iterator<Item = Range<i64>> {
        self.batches.iter().map(|batch| batch.base_offset..batch.base_offset + batch.origins.len() as i64)
    }

    /// Returns each acknowledged copy as its batch, source offset and target offset, oldest first.
    pub(super) fn acknowledged(&self) -> impl Iterator<Item = (&Batch, i64, i64)> {
        self.batches.iter().flat_map(|batch| {
            let origins = self.origins[batch.origins.clone()].iter();
            origins.zip(batch.base_offset..).map(move |(origin, offset)| (batch, *origin, offset))
        })
    }
}
