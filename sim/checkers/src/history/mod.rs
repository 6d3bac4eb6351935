//! The clients' history: the offsets at which messages were acknowledged and read.
//!
//! One array per partition maps offsets to messages, filled from acknowledgements and reads. That suffices to
//! detect an offset that held two messages ([`Anomaly::InconsistentOffset`]). Bit sets record whether each
//! message was acknowledged and whether the final read found it, which detects duplicates, and
//! shows the ledger which messages are missing. The
//! anomalies are named as in Jepsen's Kafka workload. Offsets that all replicas have removed are
//! discarded, so memory is proportional to the log and not to time. In a compacted log, a message does not
//! count as lost if a later message with the same key is known.

mod contents;
mod drops;
mod key_templates;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use scenario::NamedMessage;
use wire::sorted::SortedMap;

pub use contents::{Conflict, Content, Witness};
pub(crate) use key_templates::KeyTemplates;

/// Identifies a message by its producer and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Message {
    /// Index of the client among the scenario's producers.
    pub client: u32,
    /// `N` of `NAME-N`.
    pub number: u32,
}

/// An anomaly in the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// One offset held two messages.
    InconsistentOffset {
        partition: (String, i32),
        offset: i64,
        /// The message that was seen first.
        first: Message,
        /// The message that was seen later.
        second: Message,
    },
    /// A message that is in the log more than once.
    Duplicate {
        /// The partition of a later copy.
        partition: (String, i32),
        /// The offset of a later copy.
        offset: i64,
        message: Message,
    },
    /// An acknowledged message beyond the offset that the final read could reach.
    Unseen {
        partition: (String, i32),
        /// The acknowledged offset.
        offset: i64,
        message: Message,
    },
}

/// Marks an empty entry of [`Slots`].
const EMPTY_SLOT: Message = Message { client: u32::MAX, number: u32::MAX };

/// Maps the offsets of a partition to messages.
#[derive(Clone, Debug, Default)]
struct Slots {
    base: i64,
    slots: VecDeque<Message>,
    /// Offsets whose first conflict has been reported. Later conflicts at the same offset are not reported.
    conflicts: BTreeMap<i64, Message>,
}

/// Far more records than a run can produce in one partition. A larger offset indicates a bug.
const MAX_SPAN: i64 = 1 << 32;

impl Slots {
    /// Returns true only if each message is already stored at its offset. For speed, it looks only at the first slice of
    /// the ring buffer.
    #[inline(always)]
    fn are_known(&self, mut messages: impl Iterator<Item = (i64, Message)>) -> bool {
        let (known, _) = self.slots.as_slices();
        messages.all(|(offset, message)| known.get(self.index(offset)) == Some(&message))
    }

    /// Returns the index of an offset. It is beyond all slots for a forgotten offset.
    #[inline(always)]
    fn index(&self, offset: i64) -> usize {
        usize::try_from(offset.wrapping_sub(self.base).cast_unsigned()).unwrap_or(usize::MAX)
    }

    /// Stores `message` at `offset`. Returns the previous message if it was a different one.
    #[inline(always)]
    fn record(&mut self, offset: i64, message: Message) -> Option<Message> {
        let index = self.index(offset);
        if index == self.slots.len() {
            self.slots.push_back(message);
        } else if self.slots.get(index) != Some(&message) {
            return self.record_slow(offset, message);
        }
        None
    }

    #[inline(never)]
    fn record_slow(&mut self, offset: i64, message: Message) -> Option<Message> {
        if offset < self.base {
            return None;
        }
        let index = offset - self.base;
        assert!(index < MAX_SPAN, "offset {offset} is far beyond any log end that a run can reach");
        let index = index as usize;
        if index >= self.slots.len() {
            self.slots.resize(index + 1, EMPTY_SLOT);
        }
        let known = &mut self.slots[index];
        if *known == message {
            return None;
        }
        Some(std::mem::replace(known, message)).filter(|known| *known != EMPTY_SLOT)
    }

    fn forget_below(&mut self, offset: i64) {
        while self.base < offset && self.slots.pop_front().is_some() {
            self.base += 1;
        }
        self.base = self.base.max(offset);
        self.conflicts = self.conflicts.split_off(&offset);
    }
}

/// A growing set of message numbers.
#[derive(Clone, Debug, Default)]
pub struct Bits(Vec<u64>);

impl Bits {
    /// Adds a number and returns true if it was new.
    #[inline(always)]
    pub fn add(&mut self, number: u32) -> bool {
        let (word, bit) = (number as usize / 64, 1u64 << (number % 64));
        if word >= self.0.len() {
            self.0.resize(word + 1, 0);
        }
        let new = self.0[word] & bit == 0;
        self.0[word] |= bit;
        new
    }

    /// Returns whether a number was added.
    pub fn has(&self, number: u32) -> bool {
        self.0.get(number as usize / 64).is_some_and(|w| w & (1 << (number % 64)) != 0)
    }

    fn remove(&mut self, number: u32) {
        if let Some(word) = self.0.get_mut(number as usize / 64) {
            *word &= !(1 << (number % 64));
        }
    }

    fn is_subset(&self, other: &Bits) -> bool {
        let others = other.0.iter().chain(std::iter::repeat(&0));
        self.0.iter().zip(others).all(|(own, other)| own & !other == 0)
    }
}

/// The progress of the final read in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalRead {
    /// The log start offset when the read started.
    pub start: i64,
    /// All offsets below this one were read.
    pub end: i64,
    /// True if the read reached the end of the partition.
    pub complete: bool,
}

impl FinalRead {
    /// Returns true if a message that was not found at `offset` is known to be lost.
    pub(crate) fn covers(self, offset: i64) -> bool {
        self.complete || (0..self.end).contains(&offset)
    }
}

/// Index of a partition in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionIndex(pub(crate) usize);

#[derive(Clone, Debug)]
struct Partition {
    topic: String,
    /// Index of the topic among the topics of the history.
    topic_number: usize,
    partition: i32,
    slots: Slots,
    /// The records that clients have seen without a name. Their offsets come from frames, and so may be sparse.
    contents: BTreeMap<i64, contents::Slot>,
    /// Messages that another one displaced from their offset.
    displaced: BTreeSet<(i64, Message)>,
    /// The messages in `slots` and `displaced` that the newest leader does not have at those offsets, each with the
    /// leader epoch of its record.
    dropped: BTreeMap<(i64, Message), i32>,
    /// The dropped records that a cleaner has passed, and so may have replaced earlier ones with their keys.
    dropped_and_cleaned: BTreeSet<(i64, Message)>,
    /// The highest log start offset of any replica.
    start: i64,
    /// A replica's log was compacted below this offset.
    cleaned: i64,
    /// Below this offset, a leader may have replaced any record by one that it has truncated since, and no client has seen.
    replaced_blindly: i64,
    /// The highest offset at which a cleaner has kept each key. Only this shows the keys of commands and programs.
    kept_keys: BTreeMap<u64, i64>,
}

impl Partition {
    fn new(topic: &str, topic_number: usize, partition: i32) -> Partition {
        Partition {
            topic: topic.to_owned(),
            topic_number,
            partition,
            slots: Slots::default(),
            contents: BTreeMap::new(),
            displaced: BTreeSet::new(),
            dropped: BTreeMap::new(),
            dropped_and_cleaned: BTreeSet::new(),
            start: 0,
            cleaned: 0,
            replaced_blindly: 0,
            kept_keys: BTreeMap::new(),
        }
    }

    #[inline]
    fn is(&self, topic: &str, partition: i32) -> bool {
        self.partition == partition && wire::same_name(self.topic.as_bytes(), topic.as_bytes())
    }
}

/// The clients' history, built incrementally from events.
#[derive(Clone, Debug, Default)]
pub struct History {
    partitions: Vec<Partition>,
    topic_numbers: SortedMap<String, usize>,
    /// Keyed by topic number and partition.
    index: SortedMap<(usize, i32), PartitionIndex>,
    /// Cache of the most recently used indexes, keyed by the low bits of the partition number.
    recent: [usize; 8],
    /// Indexed by topic and client, because a transactional client copies the same messages into another
    /// topic.
    acked: Vec<Vec<Bits>>,
    seen: Vec<Vec<Bits>>,
    duplicated: Vec<u64>,
    /// For each client: the number of keys that its messages cycle through; 0 if they have no keys.
    keys: Vec<u64>,
    pub(crate) key_templates: KeyTemplates,
    /// The messages that have a name of their own.
    pub(crate) named: BTreeMap<Message, NamedMessage>,
    anomalies: Vec<Anomaly>,
    /// The offsets that have held several records without names. Only the closed ledger shows which of those are lost.
    pub(crate) conflicts: Vec<Conflict>,
}

/// Determines which records compaction may have removed from the logs.
#[derive(Clone, Debug)]
pub struct Compaction<'a> {
    history: &'a History,
    /// The highest offset of each key, for each partition.
    last: Vec<BTreeMap<u64, i64>>,
}

impl Compaction<'_> {
    /// Returns true if compaction may have removed the record at `offset`. In the cleaned range, that applies
    /// to every record but the last of its key, and to every record that no client has seen.
    pub(crate) fn may_have_removed(&self, at: PartitionIndex, offset: i64) -> bool {
        let Some(partition) = self.history.partitions.get(at.0).filter(|p| offset < p.cleaned) else {
            return false;
        };
        let message =
            self.history.message_at(at, offset).filter(|it| !partition.dropped.contains_key(&(offset, *it)));
        let Some(key) = message.and_then(|message| self.history.key(message)) else { return true };
        offset < partition.replaced_blindly || self.last[at.0].get(&key).is_none_or(|last| *last > offset)
    }
}

impl History {
    /// Returns the index of a partition, if it is known.
    pub fn find(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        if self.partitions.len() <= 16 {
            return self.partitions.iter().position(|p| p.is(topic, partition)).map(PartitionIndex);
        }
        self.index.get(&(*self.topic_numbers.get(topic)?, partition)).copied()
    }

    /// Returns the index of a partition, and adds the partition if it is new.
    #[inline]
    pub fn partition(&mut self, topic: &str, partition: i32) -> PartitionIndex {
        let hint = partition as usize % self.recent.len();
        if !self.partitions.get(self.recent[hint]).is_some_and(|known| known.is(topic, partition)) {
            self.recent[hint] = self.find_or_add(topic, partition).0;
        }
        PartitionIndex(self.recent[hint])
    }

    #[inline(never)]
    fn find_or_add(&mut self, topic: &str, partition: i32) -> PartitionIndex {
        self.find(topic, partition).unwrap_or_else(|| {
            let next = self.topic_numbers.len();
            let topic_number = *self.topic_numbers.entry(topic.to_owned()).or_insert(next);
            self.index.insert((topic_number, partition), PartitionIndex(self.partitions.len()));
            self.partitions.push(Partition::new(topic, topic_number, partition));
            PartitionIndex(self.partitions.len() - 1)
        })
    }

    /// Records that a client's messages were acknowledged starting at offset `base`.
    pub fn acked(
        &mut self,
        at: PartitionIndex,
        base: i64,
        client: u32,
        numbers: impl Iterator<Item = u32> + Clone,
    ) {
        let topic = self.partitions[at.0].topic_number;
        let acked = bits(&mut self.acked, topic, client);
        for number in numbers.clone() {
            acked.add(number);
        }
        let records = (base..).zip(numbers.map(|number| Message { client, number }));
        let dropped = &mut self.partitions[at.0].dropped;
        if !dropped.is_empty() {
            records.clone().for_each(|record| _ = dropped.remove(&record));
        }
        self.read_all(at, records);
    }

    /// Sets whether the final read should find an acknowledged message.
    pub(crate) fn set_expected(&mut self, at: PartitionIndex, message: Message, is_expected: bool) {
        let acked = bits(&mut self.acked, self.partitions[at.0].topic_number, message.client);
        match is_expected {
            true => _ = acked.add(message.number),
            false => acked.remove(message.number),
        }
    }

    pub(crate) fn is_expected(&self, at: PartitionIndex, message: Message) -> bool {
        has(&self.acked, self.partitions[at.0].topic_number, message)
    }

    /// Returns whether the final read has found a message anywhere in the partition's topic.
    pub(crate) fn was_found(&self, at: PartitionIndex, message: Message) -> bool {
        has(&self.seen, self.partitions[at.0].topic_number, message)
    }

    pub(crate) fn forget_final_read(&mut self) {
        self.seen.clear();
        self.duplicated.clear();
        self.anomalies.clear();
    }

    /// Records that a consumer read a message at an offset.
    pub fn read(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.record(at, offset, message);
    }

    /// Like `read`, for all messages of a batch or a poll.
    pub(crate) fn read_all(
        &mut self,
        at: PartitionIndex,
        messages: impl Iterator<Item = (i64, Message)> + Clone,
    ) {
        let mut slots = &mut self.partitions[at.0].slots;
        // Fast path: most messages were stored when they were acknowledged.
        if slots.are_known(messages.clone()) {
            return;
        }

        for (offset, message) in messages {
            if let Some(first) = slots.record(offset, message) {
                self.report_conflict(at, offset, first, message);
                slots = &mut self.partitions[at.0].slots;
            }
        }
    }

    /// Records the messages that a poll of the final read found, with their offsets.
    pub(crate) fn record_final_reads(
        &mut self,
        at: PartitionIndex,
        messages: impl Iterator<Item = (i64, Message)> + Clone,
    ) {
        let Partition { topic, topic_number, partition, .. } = &self.partitions[at.0];
        let (mut client, mut seen) = (0, bits(&mut self.seen, *topic_number, 0));
        for (offset, message) in messages.clone() {
            if message.client != client {
                (client, seen) = (message.client, bits(&mut self.seen, *topic_number, message.client));
            }
            if !seen.add(message.number) {
                *count(&mut self.duplicated, client) += 1;
                self.anomalies.push(Anomaly::Duplicate {
                    partition: (topic.clone(), *partition),
                    offset,
                    message,
                });
            }
        }
        self.read_all(at, messages);
    }

    /// Records that the records below `offset` were deleted intentionally (retention, DeleteRecords).
    pub fn log_start(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.start = partition.start.max(offset);
    }

    /// Forgets the records below an offset, which no election is expected to bring back.
    pub(crate) fn forget_below(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.slots.forget_below(offset);
        partition.displaced = partition.displaced.split_off(&first_at(offset));
        partition.dropped = partition.dropped.split_off(&first_at(offset));
        partition.dropped_and_cleaned = partition.dropped_and_cleaned.split_off(&first_at(offset));
        partition.kept_keys.retain(|_, kept| *kept >= offset);
    }

    /// Forgets the records of a deleted topic. A new topic of the same name starts at offset 0.
    pub fn topic_deleted(&mut self, topic: &str) {
        for partition in self.partitions.iter_mut().filter(|p| p.topic == topic) {
            *partition = Partition::new(topic, partition.topic_number, partition.partition);
        }
    }

    /// Returns the first offset in `from..to` that holds a known message, cannot have been compacted, and
    /// satisfies `matters`.
    pub(crate) fn first_message_between(
        &self,
        at: PartitionIndex,
        from: i64,
        to: i64,
        matters: impl Fn(i64) -> bool,
    ) -> Option<i64> {
        let partition = &self.partitions[at.0];
        let (base, end) = (partition.slots.base, partition.slots.base + partition.slots.slots.len() as i64);
        (from.max(base).max(self.intact_from(at))..to.min(end))
            .find(|offset| partition.slots.slots[(offset - base) as usize] != EMPTY_SLOT && matters(*offset))
    }

    /// Returns the message that clients saw last at an offset.
    pub(crate) fn message_at(&self, at: PartitionIndex, offset: i64) -> Option<Message> {
        let slots = &self.partitions[at.0].slots;
        let index = usize::try_from(offset - slots.base).ok()?;
        slots.slots.get(index).copied().filter(|message| *message != EMPTY_SLOT)
    }

    /// Returns all messages that clients saw at these offsets, except those that a leader is known to have dropped.
    pub(crate) fn records_in(
        &self,
        at: PartitionIndex,
        offsets: Range<i64>,
    ) -> impl Iterator<Item = (i64, Message)> + '_ {
        let Partition { slots, displaced, dropped, .. } = &self.partitions[at.0];
        let remembered =
            offsets.start.max(slots.base)..offsets.end.min(slots.base + slots.slots.len() as i64);
        let latest = remembered.filter_map(move |offset| Some((offset, self.message_at(at, offset)?)));
        let displaced =
            displaced.range(first_at(offsets.start)..first_at(offsets.end.max(offsets.start))).copied();
        latest.chain(displaced).filter(|record| !dropped.contains_key(record))
    }

    /// Returns the offset below which some replica has deleted a partition's records.
    pub fn start(&self, at: PartitionIndex) -> i64 {
        self.partitions[at.0].start
    }

    /// Returns the offset from which the messages at the offsets are remembered.
    pub(crate) fn remembered_from(&self, at: PartitionIndex) -> i64 {
        self.partitions[at.0].slots.base
    }

    /// Returns all positions of a message in a topic. This scans the whole topic.
    pub fn positions<'a>(
        &'a self,
        topic: &'a str,
        message: Message,
    ) -> impl Iterator<Item = (PartitionIndex, i64)> + 'a {
        let topic_partitions =
            self.partitions.iter().enumerate().filter(move |(_, partition)| partition.topic == topic);
        topic_partitions.flat_map(move |(at, Partition { slots, .. })| {
            let found = (slots.base..).zip(&slots.slots).filter(move |(_, known)| **known == message);
            found.map(move |(offset, _)| (PartitionIndex(at), offset))
        })
    }

    /// Sets the number of keys that a client's messages cycle through.
    pub fn keys(&mut self, client: u32, key_count: u64) {
        *count(&mut self.keys, client) = key_count;
    }

    /// Records that a log was compacted below `offset`, so only the last record of each key is certain to
    /// remain.
    pub fn cleaned(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.cleaned = partition.cleaned.max(offset);
    }

    /// Records that a cleaner has kept a record, which replaces the earlier ones with its key.
    pub(crate) fn kept_by_cleaner(&mut self, at: PartitionIndex, key: &str, offset: i64) {
        let highest = self.partitions[at.0].kept_keys.entry(key_templates::key_number(key)).or_insert(offset);
        *highest = (*highest).max(offset);
    }

    /// Returns the offset below which retention or compaction may have removed records.
    pub fn intact_from(&self, at: PartitionIndex) -> i64 {
        self.start(at).max(self.partitions[at.0].cleaned)
    }

    /// Returns a view of the records that compaction may have removed so far.
    pub fn compaction(&self) -> Compaction<'_> {
        let last = self.partitions.iter().map(|partition| self.last_of_keys(partition)).collect();
        Compaction { history: self, last }
    }

    /// Forgets the record at `offset` because its transaction was aborted: it can neither be lost nor
    /// displace another record.
    pub fn aborted(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.displaced.retain(|(other, _)| *other != offset);
        let slot = usize::try_from(offset - partition.slots.base).ok();
        if let Some(slot) = slot.and_then(|slot| partition.slots.slots.get_mut(slot)) {
            *slot = EMPTY_SLOT;
        }
    }

    /// Returns the expected messages of a partition that the final read did not find, with their offsets. The value is
    /// true if compaction may have replaced the message.
    pub(crate) fn missing_messages(&self, at: PartitionIndex) -> BTreeMap<(i64, Message), bool> {
        let partition = &self.partitions[at.0];
        if self.all_were_seen(partition.topic_number) {
            return BTreeMap::new();
        }
        let last = self.last_of_keys(partition);
        let is_replaced = |(offset, message): (i64, Message)| {
            let key = self.key(message).filter(|_| offset < partition.cleaned);
            let has_successor = |key| last.get(&key).is_some_and(|last| *last > offset);
            key.is_some_and(|key| offset < partition.replaced_blindly || has_successor(key))
        };
        self.records_in(at, 0..i64::MAX)
            .filter(|(_, message)| self.is_expected(at, *message) && !self.was_found(at, *message))
            .map(|record| (record, is_replaced(record)))
            .collect()
    }

    /// Returns the offsets of the known records that a cleaner has removed if it has come as far as `cleaned`.
    pub(crate) fn replaced_below(&self, at: PartitionIndex, cleaned: i64) -> Vec<i64> {
        let mut last = BTreeMap::new();
        let known: BTreeMap<i64, Message> = self.records_in(at, 0..cleaned).collect();
        let records = known.into_iter().filter_map(|(offset, message)| Some((self.key(message)?, offset)));
        let mut replaced: Vec<i64> = records.filter_map(|(key, offset)| last.insert(key, offset)).collect();

        let kept_keys = &self.partitions[at.0].kept_keys;
        for (key, offset) in last {
            if kept_keys.get(&key).is_some_and(|kept| (offset + 1..cleaned).contains(kept)) {
                replaced.push(offset);
            }
        }
        replaced.sort_unstable();
        replaced
    }

    /// Returns the offset below which a replica's log was compacted.
    pub(crate) fn cleaned_below(&self, at: PartitionIndex) -> i64 {
        self.partitions[at.0].cleaned
    }

    /// Returns true if the final read found every message that was acknowledged for a topic.
    fn all_were_seen(&self, topic: usize) -> bool {
        let seen = |client: usize| self.seen.get(topic)?.get(client);
        let mut acked = self.acked.get(topic).into_iter().flatten().enumerate();
        acked.all(|(client, acked)| acked.is_subset(seen(client).unwrap_or(&Bits::default())))
    }

    /// Returns the key of a message, if its producer uses keys.
    fn key(&self, message: Message) -> Option<u64> {
        let keys = *self.keys.get(message.client as usize)?;
        let of_named = || self.named.get(&message)?.key.as_deref().map(key_templates::key_number);
        u64::from(message.number)
            .checked_rem(keys)
            .or_else(|| self.key_templates.key(message))
            .or_else(of_named)
    }

    /// Returns the highest known offset of each key. The map is empty if the partition was never compacted.
    fn last_of_keys(&self, partition: &Partition) -> BTreeMap<u64, i64> {
        let mut last = BTreeMap::new();
        if partition.cleaned == 0 {
            return last;
        }

        let latest = (partition.slots.base..).zip(partition.slots.slots.iter().copied());
        let displaced = partition.displaced.iter().copied().filter(|(offset, _)| *offset < partition.cleaned);
        let kept = latest.chain(displaced).filter(|record| !partition.dropped.contains_key(record));
        // A record that an election has dropped has replaced earlier ones only on a replica whose cleaner passed it.
        for (offset, message) in kept.chain(partition.dropped_and_cleaned.iter().copied()) {
            if let Some(key) = self.key(message) {
                let highest = last.entry(key).or_insert(offset);
                *highest = (*highest).max(offset);
            }
        }
        for (key, offset) in &partition.kept_keys {
            last.entry(*key).and_modify(|highest| *highest = (*highest).max(*offset));
        }
        last
    }

    /// Reports an acknowledged message beyond the end of the final read.
    pub(crate) fn unseen(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.anomalies.push(Anomaly::Unseen { partition: self.name(at), offset, message });
    }

    /// Returns true if [`History::take_anomalies`] would return anything.
    pub(crate) fn has_anomalies(&self) -> bool {
        !self.anomalies.is_empty()
    }

    /// Returns the anomalies found since the last call.
    pub fn take_anomalies(&mut self) -> Vec<Anomaly> {
        std::mem::take(&mut self.anomalies)
    }

    /// Counts an extra copy that was removed before the final read.
    pub(crate) fn count_duplicate(&mut self, client: u32) {
        *count(&mut self.duplicated, client) += 1;
    }

    /// Returns the number of extra copies of a client's messages that the final read found.
    pub fn duplicated(&self, client: u32) -> u64 {
        self.duplicated.get(client as usize).copied().unwrap_or(0)
    }

    pub(crate) fn topic_and_number(&self, at: PartitionIndex) -> (&str, i32) {
        (&self.partitions[at.0].topic, self.partitions[at.0].partition)
    }

    /// Returns the topic name and partition number for an index.
    pub fn name(&self, at: PartitionIndex) -> (String, i32) {
        (self.partitions[at.0].topic.clone(), self.partitions[at.0].partition)
    }

    #[inline(always)]
    fn record(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        if let Some(first) = self.partitions[at.0].slots.record(offset, message) {
            self.report_conflict(at, offset, first, message);
        }
    }

    #[cold]
    fn report_conflict(&mut self, at: PartitionIndex, offset: i64, first: Message, message: Message) {
        let partition = &mut self.partitions[at.0];
        partition.displaced.insert((offset, first));
        // As in the invariants of replicas, removed records are not compared.
        if partition.slots.conflicts.insert(offset, first).is_none() && offset >= partition.start {
            let partition = self.name(at);
            self.anomalies.push(Anomaly::InconsistentOffset { partition, offset, first, second: message });
        }
    }
}

/// Returns the lower bound of the records at an offset.
fn first_at(offset: i64) -> (i64, Message) {
    (offset, Message { client: 0, number: 0 })
}

#[inline(always)]
fn bits(all: &mut Vec<Vec<Bits>>, topic: usize, client: u32) -> &mut Bits {
    if topic >= all.len() {
        all.resize_with(topic + 1, Vec::new);
    }
    let (all, client) = (&mut all[topic], client as usize);
    if client >= all.len() {
        all.resize_with(client + 1, Bits::default);
    }
    &mut all[client]
}

fn has(all: &[Vec<Bits>], topic: usize, message: Message) -> bool {
    all.get(topic).and_then(|all| all.get(message.client as usize)).is_some_and(|it| it.has(message.number))
}

fn count(all: &mut Vec<u64>, client: u32) -> &mut u64 {
    let client = client as usize;
    if client >= all.len() {
        all.resize(client + 1, 0);
    }
    &mut all[client]
}

#[cfg(test)]
mod tests;
