//! What mirrors have reported about one partition and its copy.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use client::{RecordId, SubmittedMessage, TopicEpoch};
use wire::sans_io::Nanos;
use wire::sorted::SortedMap;
use wire::{ErrorCode, Uuid};
use world::SimTime;

use super::invariants::Defect;
use crate::ledger::{Ack, LogChange, Reader};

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
    /// The record whose offset the task found in its stored position.
    pub stored: Option<RecordId>,
    pub exactly_once: bool,
}

/// The longest time that one [`Read`] spans. Exemptions need the time of a read no more exactly.
const READ_SPAN: Nanos = Nanos::from_millis(1_000);

/// Source records of one epoch that a mirror has polled one after the other.
#[derive(Clone, Debug)]
pub(super) struct Read {
    /// Index in [`Journal::passes`].
    pub pass: usize,
    /// The time of the first poll.
    pub at: SimTime,
    pub epoch: TopicEpoch,
    pub offsets: Range<i64>,
    /// True if the last offset became the position to store. Such a read is a single poll.
    sets_position: bool,
}

/// The source record of a copy.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    offset: i64,
    /// Index in [`Journal::reads`].
    read: usize,
}

impl Read {
    pub fn last(&self) -> RecordId {
        RecordId { epoch: self.epoch, offset: self.offsets.end - 1 }
    }
}

/// A batch that was sent again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Retry {
    /// The epoch of its first record.
    pub epoch: TopicEpoch,
    pub origins: RangeInclusive<i64>,
}

/// An acknowledged batch of copies.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    /// Index in [`Journal::passes`].
    pub pass: usize,
    pub at: SimTime,
    /// The time of the request that was acknowledged.
    pub sent: SimTime,
    /// The target offset of the first copy.
    pub base_offset: i64,
    /// The source records, as a range of [`Journal::origins`].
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
    pub(super) origins: Vec<Origin>,
    /// Oldest first.
    pub(super) reads: Vec<Read>,
    pub(super) retries: Vec<Retry>,
    /// Source offsets that `auto.offset.reset` has passed over, each with the index of its pass.
    pub(super) jumps: Vec<(usize, Range<i64>)>,
    pub(super) checkpoints: Vec<Checkpoint>,
    /// The source records that the producer has given up, with its error.
    pub(super) failures: BTreeMap<RecordId, ErrorCode>,
    /// The records with an acknowledged copy, and those that the source has removed without one. The logs no longer show
    /// these.
    pub(super) account: Reader,
    /// The ids of the deleted topics that have had the source's name.
    pub(super) deleted_sources: Vec<Uuid>,
    /// The source offset after that of the last copy.
    next_origin: i64,
    /// The number of events that can be part of a defect. A mirror that copies offset after offset has none.
    pub irregularities: u64,
}

impl Journal {
    /// Records that the task of a process starts to read at `from`, after it has found the offset `stored`.
    pub fn started(
        &mut self,
        process: u32,
        at: SimTime,
        from: Option<i64>,
        stored: Option<i64>,
        exactly_once: bool,
    ) {
        let stored = stored.map(|offset| self.record_of_position(offset));
        self.current.insert(process, self.passes.len());
        self.passes.push(Pass { start: PassStart::Task, at, from, stored, exactly_once });
        if let Some(stored) = stored.filter(|_| exactly_once) {
            self.committed_until(stored);
        }
    }

    /// Records that a transaction has stored the position after `last`. It has also committed the copies up to that record,
    /// which a mirror that was killed during the commit has not reported.
    fn committed_until(&mut self, last: RecordId) {
        let has_last = |read: &Read| read.epoch == last.epoch && read.offsets.contains(&last.offset);
        let Some(index) = self.reads.iter().rposition(has_last) else { return };
        let pass = self.reads[index].pass;
        for read in self.reads[..=index].iter().filter(|read| read.pass == pass) {
            let offsets = read.offsets.start..read.offsets.end.min(last.offset + 1);
            // With `errors.tolerance=all`, the mirror goes on without the records that it has given up.
            for offset in offsets.filter(|offset| {
                !self.failures.contains_key(&RecordId { epoch: read.epoch, offset: *offset })
            }) {
                self.account.process(read.epoch, offset..offset + 1);
            }
        }
    }

    pub fn source_changed(&mut self, change: &LogChange) {
        self.account.apply(change);
    }

    pub fn source_deleted(&mut self, topic_id: Uuid) {
        self.deleted_sources.push(topic_id);
    }

    pub(super) fn is_of_deleted_source(&self, record: RecordId) -> bool {
        self.deleted_sources.contains(&record.epoch.topic_id)
    }

    /// Records that the consumer of a process has moved. `from` is `None` if it had no position.
    pub fn reset(&mut self, process: u32, at: SimTime, from: Option<i64>, to: i64) {
        let Some(mut pass) = self.current.get(&process).copied() else { return };
        let mut passed = from.unwrap_or(0)..to;
        if from.is_some_and(|from| to < from) {
            self.passes.push(Pass {
                start: PassStart::Reset,
                at,
                from: Some(to),
                stored: None,
                ..self.passes[pass]
            });
            pass = self.passes.len() - 1;
            self.current.insert(process, pass);
            // With `latest`, a step back can still pass over the records of a new topic or a new leader.
            passed = 0..to;
        }
        self.jumps.push((pass, passed));
    }

    /// Records the source records of a poll.
    pub fn polled(
        &mut self,
        process: u32,
        at: SimTime,
        epoch: TopicEpoch,
        offsets: Range<i64>,
        sets_position: bool,
    ) {
        let Some(&pass) = self.current.get(&process) else { return };
        match self.reads.last_mut() {
            Some(last)
                if (last.pass, last.epoch, last.offsets.end) == (pass, epoch, offsets.start)
                    && !sets_position
                    && at < last.at + READ_SPAN =>
            {
                last.offsets.end = offsets.end;
            }
            _ => self.reads.push(Read { pass, at, epoch, offsets, sets_position }),
        }
    }

    /// Returns the record that last made an offset the position to store. Having polled another one there does not count.
    fn record_of_position(&self, offset: i64) -> RecordId {
        let acknowledged =
            self.origins.iter().rfind(|origin| origin.offset == offset).map(|origin| origin.read);
        let polled = self.reads.iter().rposition(|read| read.sets_position && read.offsets.end == offset + 1);
        let epoch = acknowledged.max(polled).map_or(TopicEpoch::UNKNOWN, |read| self.reads[read].epoch);
        RecordId { epoch, offset }
    }

    /// Returns the source record of a copy, whose number is its source offset and whose time is that of its poll.
    fn origin(&self, copy: &SubmittedMessage) -> Origin {
        let offset = copy.number as i64;
        let earlier = &self.reads[..self.reads.partition_point(|read| read.at <= SimTime(copy.at.0))];
        let read = earlier.iter().rposition(|read| read.offsets.contains(&offset));
        Origin { offset, read: read.expect("a mirror reports a poll before the copies of its records") }
    }

    fn id(&self, origin: Origin) -> RecordId {
        RecordId { epoch: self.reads[origin.read].epoch, offset: origin.offset }
    }

    /// Returns the reads of a pass, oldest first.
    pub(super) fn reads_of(&self, pass: usize) -> impl Iterator<Item = &Read> {
        let first = self.reads.partition_point(|read| read.at < self.passes[pass].at);
        self.reads[first..].iter().filter(move |read| read.pass == pass)
    }

    /// Returns the source record of each acknowledged copy, with the pass in which it was read, oldest first.
    pub(super) fn copied_records(&self) -> impl Iterator<Item = (RecordId, usize)> {
        self.origins.iter().map(|origin| (self.id(*origin), self.reads[origin.read].pass))
    }

    /// Records that the target has acknowledged copies. Their base offset is -1 with `acks=0`.
    ///
    /// Returns true if the logs should be compared now, before retention removes a defect from them: after the first
    /// copy from a new position, and after other irregular batches at growing intervals, since markers cause those too.
    pub fn copied(&mut self, process: u32, ack: Ack, copies: &[SubmittedMessage]) -> bool {
        let origins: Vec<Origin> = copies.iter().map(|copy| self.origin(copy)).collect();
        let mut is_regular = true;
        for origin in &origins {
            is_regular &= origin.offset == self.next_origin;
            self.next_origin = origin.offset + 1;
            self.account.process(self.reads[origin.read].epoch, origin.offset..origin.offset + 1);
        }

        let Ack { base_offset, at, receipt, .. } = ack;
        let Some(&pass) = self.current.get(&process).filter(|_| base_offset >= 0) else { return false };
        let resumes = pass > 0 && !self.batches.iter().rev().any(|batch| batch.pass == pass);
        let first = self.origins.len();
        self.origins.extend(origins);
        let sent = SimTime(receipt.sent.0);
        self.batches.push(Batch { pass, at, sent, base_offset, origins: first..self.origins.len() });

        self.irregularities += u64::from(resumes || !is_regular);
        resumes || !is_regular && self.irregularities == 8u64.pow(self.irregularities.ilog(8))
    }

    /// Records that the producer has given up these copies.
    pub fn failed(&mut self, error: ErrorCode, copies: &[SubmittedMessage]) {
        for copy in copies {
            self.failures.insert(self.id(self.origin(copy)), error);
        }
    }

    /// Returns whether a defect of a running mirror will stay. A record that is being sent again may yet get its copy.
    pub fn is_final(&self, defect: &Defect) -> bool {
        let Defect::Skipped { origin, acknowledged: None, .. } = defect else { return true };
        !self.may_be_resent(*origin)
    }

    /// Returns whether the last pass has sent the copy of a record again.
    pub(super) fn may_be_resent(&self, record: RecordId) -> bool {
        let since = self.passes.last().and_then(|pass| pass.from).unwrap_or(0);
        record.offset >= since && self.was_retried(record)
    }

    pub(super) fn was_retried(&self, record: RecordId) -> bool {
        self.retries_of(record.epoch).any(|batch| batch.contains(&record.offset))
    }

    /// Records that a batch with these copies is sent again.
    pub fn retried(&mut self, copies: &[SubmittedMessage]) {
        let origins = copies.iter().map(|copy| copy.number as i64);
        let Some((first, last)) = origins.clone().min().zip(origins.max()) else { return };
        let retry = Retry { epoch: self.id(self.origin(&copies[0])).epoch, origins: first..=last };
        if self.retries.last() != Some(&retry) {
            self.retries.push(retry);
        }
    }

    /// Returns the source offsets of each batch that was sent again, in the topic of this epoch.
    pub(super) fn retries_of(&self, epoch: TopicEpoch) -> impl Iterator<Item = &RangeInclusive<i64>> {
        let of_topic = self.retries.iter().filter(move |retry| retry.epoch.may_be_of_topic(epoch.topic_id));
        of_topic.map(|retry| &retry.origins)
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

    /// Returns the target offsets of the acknowledged copies that were sent after this time.
    pub fn target_offsets(&self, since: Option<SimTime>) -> impl Iterator<Item = Range<i64>> {
        let batches = self.batches.iter().filter(move |batch| Some(batch.sent) > since);
        batches.map(|batch| batch.base_offset..batch.base_offset + batch.origins.len() as i64)
    }

    /// Returns each acknowledged copy as its batch, source record and target offset, oldest first.
    pub(super) fn acknowledged(&self) -> impl Iterator<Item = (&Batch, RecordId, i64)> {
        self.batches.iter().flat_map(move |batch| {
            let origins = self.origins[batch.origins.clone()].iter();
            origins.zip(batch.base_offset..).map(move |(origin, offset)| (batch, self.id(*origin), offset))
        })
    }
}
