//! The part of a journal about the input topics: fetches, commits, assignments and start positions.

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::handling::AcknowledgeType;
use checkers::history::Message;
use client::WholeRecord;
use scenario::program::{Delivery, InputFilter};
use wire::batch::Batches;
use wire::sorted::{SortedMap, SortedSet};
use wire::{ErrorCode, TopicPartition};

use super::share::ShareRecords;
use super::{Act, Answer, MAX_REPEATS, RunId, Shared, Stamp};
use crate::verdict::frames::{FetchedPartition, batch_end, whole_records};

/// The timestamps with which ListOffsets asks for the end and the start of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// A partition of an input topic, in less space than its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionId {
    /// An index into [`Input::topics`].
    topic: u32,
    index: i32,
}

impl PartitionId {
    const MIN: PartitionId = PartitionId { topic: 0, index: i32::MIN };
    const MAX: PartitionId = PartitionId { topic: u32::MAX, index: i32::MAX };
}

#[derive(Clone, Debug)]
pub struct Input {
    pub topics: Vec<Arc<str>>,
    only: Option<InputFilter>,
    pub partitions: SortedMap<PartitionId, InputPartition>,
    /// The records that Fetch responses had, by message, partition and offset. A client may have discarded one before
    /// the application saw it. Aborted records that a `read_committed` client must skip are left out.
    pub fetched: BTreeMap<(Message, PartitionId, i64), Fetched>,
    /// The records and HTTP requests that `only` selects, in the order in which they first came. Outside clients are
    /// not waited for, and have none.
    pub arrivals: Vec<Arrival>,
    /// The first Fetch response that had transactional records, at the level `read_uncommitted`.
    pub first_dirty_read: Option<(PartitionId, Act)>,
    readers: SortedMap<(RunId, PartitionId), Reader>,
}

/// An input that a program has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Arrival {
    /// The partition and the offset, or `None` for an HTTP request.
    pub place: Option<(PartitionId, i64)>,
    pub message: Message,
}

#[derive(Clone, Debug, Default)]
pub struct Fetched {
    /// The first and the latest fetches. The records that only one response had share their list.
    pub acts: Arc<[Act]>,
    pub count: u32,
    /// Whether the record is transactional and was fetched with `read_uncommitted`.
    pub dirty: bool,
    /// Whether the delivery's `only` leaves the record out.
    pub is_filtered: bool,
}

#[derive(Clone, Debug)]
pub struct InputPartition {
    /// In the order of their requests. A repeated commit is left out, unless its records were read again.
    pub commits: Vec<Commit>,
    pub groups: SortedSet<Arc<str>>,
    /// The assignments that had this partition.
    pub owners: Vec<Act>,
    pub jumps: Vec<Jump>,
    /// The ranges of offsets that were fetched or deleted: disjoint, as ends by starts.
    covered: BTreeMap<i64, i64>,
    /// The last Fetch that named this partition.
    pub last_request: Option<Act>,
    /// The first range of offsets that was deleted before it was fetched.
    pub deleted: Option<(i64, i64)>,
    /// Set if a share group reads the partition.
    pub share: Option<ShareRecords>,
}

static UNTOUCHED: InputPartition = InputPartition::new();

#[derive(Clone, Debug)]
pub struct Commit {
    pub act: Act,
    pub group: Arc<str>,
    pub offset: i64,
    /// Set for the acknowledgement of a share group, which concerns only the record before `offset`.
    pub acknowledge_type: Option<AcknowledgeType>,
    /// An index into the journal's transactions.
    pub transaction: Option<usize>,
    pub answer: Answer,
    /// Whether an OffsetFetch response has shown this offset.
    pub confirmed: bool,
    /// The offset after the last one that the run had fetched, if the commit is beyond that.
    pub beyond_fetched: Option<i64>,
    /// The offset of the last record that the run had fetched.
    pub last_fetched: Option<i64>,
}

/// A run looked up the end of the log, and began to fetch there.
#[derive(Clone, Copy, Debug)]
pub struct Jump {
    pub act: Act,
    pub to: i64,
    pub reason: JumpReason,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum JumpReason {
    NoCommittedOffset,
    OutOfRange,
    #[default]
    Unknown,
}

/// The state of one run in one partition.
#[derive(Clone, Debug, Default)]
struct Reader {
    /// The offset of the last Fetch to each broker, which a fetch session need not repeat.
    sessions: SortedMap<i32, i64>,
    /// The highest offset that was asked for or that follows a fetched batch.
    reach: Option<i64>,
    last_record: Option<i64>,
    /// The time at which it last received records from below the partition's latest commit.
    reread_at: Option<Stamp>,
    /// The committed offset that the coordinator returned last.
    committed: Option<i64>,
    /// Set while the run needs a position, until its next Fetch.
    lookup: Option<Lookup>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Lookup {
    reason: JumpReason,
    latest: Option<i64>,
    earliest: Option<i64>,
}

/// A Fetch that waits for its response.
#[derive(Clone, Debug)]
pub struct OpenFetch {
    broker: i32,
    pub read_committed: bool,
    offsets: Vec<(PartitionId, i64)>,
}

impl Commit {
    /// Returns a predicate such as "committed offset 213" or "accepted offset 212".
    pub(crate) fn predicate(&self) -> String {
        match self.acknowledge_type {
            Some(how) => format!("{} offset {}", how.past_tense(), self.offset - 1),
            None => format!("committed offset {}", self.offset),
        }
    }
}

impl InputPartition {
    const fn new() -> InputPartition {
        InputPartition {
            commits: Vec::new(),
            groups: SortedSet::new(),
            owners: Vec::new(),
            jumps: Vec::new(),
            covered: BTreeMap::new(),
            last_request: None,
            deleted: None,
            share: None,
        }
    }

    /// Returns the lowest offset that was neither fetched nor deleted.
    pub(crate) fn first_unfetched(&self) -> i64 {
        self.covered.get(&0).copied().unwrap_or(0)
    }

    /// Returns the run that the partition was last assigned to before `at`.
    pub(crate) fn owner_at(&self, at: Stamp) -> Option<Act> {
        self.owners.iter().rfind(|owner| owner.at < at).copied()
    }

    /// Returns whether all offsets from the lowest fetched one up to `end` were fetched.
    pub(crate) fn is_fetched_up_to(&self, end: i64) -> bool {
        self.covered.values().next().is_some_and(|covered| *covered >= end)
    }

    pub(super) fn cover(&mut self, mut start: i64, mut end: i64) {
        while let Some((&from, &to)) = self.covered.range(..=end).next_back().filter(|(_, to)| **to >= start)
        {
            self.covered.remove(&from);
            (start, end) = (start.min(from), end.max(to));
        }
        self.covered.insert(start, end);
    }
}

impl Input {
    pub(super) fn new(delivery: Option<&Delivery>) -> Input {
        Input {
            topics: delivery.into_iter().flat_map(Delivery::input_topics).map(Arc::from).collect(),
            only: delivery.and_then(|delivery| delivery.only.clone()),
            partitions: SortedMap::new(),
            fetched: BTreeMap::new(),
            arrivals: Vec::new(),
            first_dirty_read: None,
            readers: SortedMap::new(),
        }
    }

    pub fn partition(&self, partition: PartitionId) -> &InputPartition {
        self.partitions.get(&partition).unwrap_or(&UNTOUCHED)
    }

    /// Returns the offset up to which a run has fetched a partition, or has skipped it.
    pub fn reach(&self, run: RunId, partition: PartitionId) -> Option<i64> {
        self.readers.get(&(run, partition))?.reach
    }

    /// Returns whether the delivery's `only` leaves out an input with this value.
    pub fn filters(&self, value: &[u8]) -> bool {
        self.only.as_ref().is_some_and(|only| !only.matches(value))
    }

    /// Returns the message, the partition and the offset of each fetched record that needs a result.
    pub fn required(&self) -> impl DoubleEndedIterator<Item = &(Message, PartitionId, i64)> {
        self.fetched.iter().filter(|(_, fetched)| !fetched.is_filtered).map(|(place, _)| place)
    }

    /// Returns the fetched records that are this message, with their partitions and offsets.
    pub fn copies(&self, message: Message) -> impl Iterator<Item = (PartitionId, i64, &Fetched)> + Clone {
        let copies =
            self.fetched.range((message, PartitionId::MIN, i64::MIN)..=(message, PartitionId::MAX, i64::MAX));
        copies.map(|((_, partition, offset), fetched)| (*partition, *offset, fetched))
    }

    /// Returns `None` unless the partition is of an input topic.
    pub fn index_of(&self, partition: &TopicPartition) -> Option<PartitionId> {
        let topic = self.topics.iter().position(|topic| *topic == partition.topic)?;
        Some(PartitionId { topic: topic as u32, index: partition.partition })
    }

    pub fn name_of(&self, partition: PartitionId) -> TopicPartition {
        TopicPartition { topic: self.topics[partition.topic as usize].clone(), partition: partition.index }
    }

    pub(super) fn commits_mut(&mut self, partition: PartitionId) -> &mut Vec<Commit> {
        &mut self.partition_mut(partition).commits
    }

    pub(super) fn partition_mut(&mut self, partition: PartitionId) -> &mut InputPartition {
        self.partitions.entry(partition).or_insert_with(InputPartition::new)
    }

    fn reader(&mut self, run: RunId, partition: PartitionId) -> &mut Reader {
        let first = || Reader { lookup: Some(Lookup::default()), ..Reader::default() };
        self.readers.entry((run, partition)).or_insert_with(first)
    }

    pub(super) fn on_fetch(
        &mut self,
        act: Act,
        broker: i32,
        read_committed: bool,
        offsets: &[(TopicPartition, i64)],
    ) -> OpenFetch {
        let mut fetch = OpenFetch { broker, read_committed, offsets: Vec::new() };
        for (partition, offset) in offsets {
            let Some(index) = self.index_of(partition) else {
                continue;
            };
            fetch.offsets.push((index, *offset));
            let reader = self.reader(act.run, index);
            reader.sessions.insert(broker, *offset);
            reader.reach = reader.reach.max(Some(*offset));
            // A client also looks up both ends of a log to compute its lag.
            let is_jump = |lookup: &Lookup| {
                lookup.latest == Some(*offset)
                    && lookup.earliest != Some(*offset)
                    && reader.committed != Some(*offset)
            };
            let jump =
                reader.lookup.filter(is_jump).map(|lookup| Jump { act, to: *offset, reason: lookup.reason });
            reader.lookup = None;
            let partition = self.partition_mut(index);
            partition.last_request = Some(act);
            let last = partition.jumps.last().map(|last| last.to);
            partition.jumps.extend(jump.filter(|jump| Some(jump.to) != last));
        }
        fetch
    }

    pub(super) fn on_fetched(
        &mut self,
        shared: &mut Shared,
        act: Act,
        fetch: &OpenFetch,
        data: &FetchedPartition,
    ) {
        let Some(index) = self.index_of(&data.partition) else {
            let headers = Batches::new(&data.batches).map_while(Result::ok).map(|batch| batch.header);
            let counts = headers.filter(|header| !header.is_control()).map(|header| header.record_count);
            shared.effects.received += counts.map(|count| u64::try_from(count).unwrap_or(0)).sum::<u64>();
            return;
        };
        let reader = self.reader(act.run, index);
        if data.error == ErrorCode::OFFSET_OUT_OF_RANGE {
            reader.lookup = Some(Lookup { reason: JumpReason::OutOfRange, ..Lookup::default() });
            (reader.committed, reader.reach) = (None, None);
        }
        if data.error.is_error() {
            return;
        }
        let explicit =
            fetch.offsets.iter().find(|(partition, _)| *partition == index).map(|(_, offset)| *offset);
        let Some(from) = explicit.or_else(|| reader.sessions.get(&fetch.broker).copied()) else { return };
        let end = self.record_batches(shared, act, (index, from), fetch.read_committed, data);
        let latest_commit = self.partition(index).commits.last().map_or(0, |commit| commit.offset);
        let reader = self.reader(act.run, index);
        reader.reach = reader.reach.max(Some(end));
        if from < end.min(latest_commit) {
            reader.reread_at = Some(act.at);
        }
        let partition = self.partition_mut(index);
        if partition.first_unfetched() < data.log_start {
            partition.deleted.get_or_insert((partition.first_unfetched(), data.log_start));
            partition.cover(0, data.log_start);
        }
        if 0 <= from && from < end {
            partition.cover(from, end);
        }
    }

    /// Records the messages from the offset `from` on, and returns the offset after the last batch.
    fn record_batches(
        &mut self,
        shared: &mut Shared,
        act: Act,
        (index, from): (PartitionId, i64),
        read_committed: bool,
        data: &FetchedPartition,
    ) -> i64 {
        let only_this: Arc<[Act]> = Arc::new([act]);
        for batch in data.visible_batches(read_committed) {
            let header = batch.header;
            self.reader(act.run, index).last_record = Some(batch_end(&header).max(from).saturating_sub(1));
            let dirty = header.is_transactional() && !read_committed;
            if dirty {
                self.first_dirty_read.get_or_insert((index, act));
            }
            for record in whole_records(&batch).iter().filter(|record| record.offset >= from) {
                shared.effects.received += 1;
                self.add_fetch(shared, &only_this, index, record, dirty);
            }
        }
        data.end().map_or(from, |end| end.max(from))
    }

    /// Records one fetch of a record. `only_this` has just that fetch, and is shared by the records of its response.
    pub(super) fn add_fetch(
        &mut self,
        shared: &mut Shared,
        only_this: &Arc<[Act]>,
        index: PartitionId,
        record: &WholeRecord,
        dirty: bool,
    ) {
        let act = only_this[0];
        let topic = &self.topics[index.topic as usize];
        let is_filtered = self.only.is_some() && self.filters(&shared.decoding.decode(topic, record).value);
        for message in shared.names.in_input(record) {
            let fetched = self.fetched.entry((message, index, record.offset)).or_default();
            if fetched.count == 0 && !is_filtered && shared.names.ids().is_none() {
                self.arrivals.push(Arrival { place: Some((index, record.offset)), message });
            }
            fetched.acts = match fetched.acts.len() {
                0 => only_this.clone(),
                MAX_REPEATS => {
                    let (first, latest) = fetched.acts.split_at(MAX_REPEATS / 2);
                    [first, &latest[1..], &[act]].concat().into()
                }
                _ => [&fetched.acts[..], &[act]].concat().into(),
            };
            fetched.count = fetched.count.saturating_add(1);
            fetched.dirty |= dirty;
            fetched.is_filtered = is_filtered;
        }
    }

    pub(super) fn on_listed(
        &mut self,
        act: Act,
        timestamps: &[(TopicPartition, i64)],
        offsets: &[(TopicPartition, i64)],
    ) {
        for (partition, offset) in offsets {
            let Some(index) = self.index_of(partition) else { continue };
            let Some(lookup) = &mut self.reader(act.run, index).lookup else { continue };
            match timestamps.iter().find(|(asked, _)| asked == partition) {
                Some((_, LATEST)) => lookup.latest = Some(*offset),
                Some((_, EARLIEST)) => lookup.earliest = Some(*offset),
                _ => {}
            }
        }
    }

    pub(super) fn on_offset_found(&mut self, run: RunId, partition: PartitionId, offset: i64) {
        let reader = self.reader(run, partition);
        reader.committed = Some(offset).filter(|offset| *offset >= 0);
        if offset < 0 {
            reader.lookup.get_or_insert_default().reason = JumpReason::NoCommittedOffset;
        }
    }

    /// Returns the partition and the index of each commit that was added.
    pub(super) fn on_commit(
        &mut self,
        act: Act,
        group: &Arc<str>,
        transaction: Option<usize>,
        offsets: &[(TopicPartition, i64)],
    ) -> Vec<(PartitionId, usize)> {
        let mut added = Vec::new();
        for (partition, offset) in offsets.iter().filter(|(_, offset)| *offset >= 0) {
            let Some(index) = self.index_of(partition) else { continue };
            let reader = self.reader(act.run, index);
            let beyond_fetched =
                reader.reach.filter(|reach| offset > reach && reader.committed < Some(*offset));
            let last_fetched = reader.last_record;
            let reread_at = reader.reread_at;
            let partition = self.partition_mut(index);
            partition.groups.insert(group.clone());
            let is_same = |other: &&Commit| {
                (other.act.run, other.offset, other.transaction, &other.group)
                    == (act.run, *offset, transaction, group)
            };
            let repeats = partition.commits.iter().rev().take_while(is_same).count();
            // If the run has read the records again, the cluster may have lost the earlier commit, and this one counts.
            let still_holds = |last: &Commit| last.answer.is_acked() && Some(last.act.at) > reread_at;
            if repeats > 0 && partition.commits.last().is_some_and(still_holds) {
                continue;
            }
            if repeats < MAX_REPEATS {
                partition.commits.push(Commit {
                    act,
                    group: group.clone(),
                    offset: *offset,
                    acknowledge_type: None,
                    transaction,
                    answer: Answer::None,
                    confirmed: false,
                    beyond_fetched,
                    last_fetched,
                });
            } else if let Some(last) = partition.commits.last_mut() {
                (last.act, last.answer) = (act, Answer::None);
            }
            added.push((index, partition.commits.len() - 1));
        }
        added
    }

    pub(super) fn on_committed(
        &mut self,
        act: Act,
        commits: &[(PartitionId, usize)],
        errors: &[(TopicPartition, ErrorCode)],
    ) {
        for (partition, error) in errors {
            let index = self.index_of(partition);
            let Some(&(index, commit)) = commits.iter().find(|(sent, _)| Some(*sent) == index) else {
                continue;
            };
            self.commits_mut(index)[commit].answer = Answer::to_commit(act.at, *error);
        }
    }

    pub(super) fn on_assignment(&mut self, act: Act, partitions: &[TopicPartition]) {
        for partition in partitions {
            let Some(index) = self.index_of(partition) else { continue };
            self.partition_mut(index).owners.push(act);
        }
    }
}
