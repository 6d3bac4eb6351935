//! The clients' history: what was sent, what was acknowledged at which offset, what was read where.
//!
//! One array per partition says which message lies at which offset, as acknowledgements and reads tell; it is enough
//! to find an offset that held two messages ([`Anomaly::InconsistentOffset`]). A bit per message says whether it was
//! acknowledged, and, after the final read, whether it was found, and found again. The names are those of Jepsen's
//! Kafka workload. Offsets below a partition's log start are folded away, so that memory follows the log, not time.
//! Where a log was compacted, a message is not missed if a later one of the same key is known behind it.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// A message: the index of its client's name, and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Message {
    /// Index of the client among the scenario's producers.
    pub client: u32,
    /// `N` of `NAME-N`.
    pub number: u32,
}

/// What the history shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// One offset held two messages.
    InconsistentOffset {
        /// The partition.
        partition: (String, i32),
        /// The offset.
        offset: i64,
        /// What was known there.
        first: Message,
        /// What was told later.
        second: Message,
    },
    /// Acknowledged, and gone: the final read passed the place and did not find it.
    LostWrite {
        /// The partition.
        partition: (String, i32),
        /// Where it was acknowledged; -1 if the leader did not tell.
        offset: i64,
        /// The message.
        message: Message,
    },
    /// In the log more than once.
    Duplicate {
        /// The partition of a later copy.
        partition: (String, i32),
        /// The offset of a later copy.
        offset: i64,
        /// The message.
        message: Message,
    },
    /// Acknowledged, and nobody could read that far.
    Unseen {
        /// The partition.
        partition: (String, i32),
        /// Where it was acknowledged.
        offset: i64,
        /// The message.
        message: Message,
    },
}

/// No message, in a [`Slots`] entry.
const NOTHING: Message = Message { client: u32::MAX, number: u32::MAX };

/// Which message lies at which offset of a partition.
#[derive(Clone, Debug, Default)]
struct Slots {
    base: i64,
    slots: VecDeque<Message>,
    /// The first contradiction of each offset is told, later ones of the same offset are not.
    contradicted: BTreeMap<i64, Message>,
}

/// Far more records than one run makes lie in a partition beyond this: an offset above it is a bug, not a place.
const LARGEST_SPAN: i64 = 1 << 32;

impl Slots {
    /// Notes that `message` lies at `offset`; tells what was known there if it was another one.
    #[inline(always)]
    fn note(&mut self, offset: i64, message: Message) -> Option<Message> {
        let index = usize::try_from(offset.wrapping_sub(self.base)).unwrap_or(usize::MAX);
        if index == self.slots.len() {
            self.slots.push_back(message);
        } else if self.slots.get(index) != Some(&message) {
            return self.note_anywhere(offset, message);
        }
        None
    }

    #[inline(never)]
    fn note_anywhere(&mut self, offset: i64, message: Message) -> Option<Message> {
        if offset < self.base {
            return None;
        }
        let index = offset - self.base;
        assert!(index < LARGEST_SPAN, "offset {offset} is out of all proportion");
        let index = index as usize;
        if index >= self.slots.len() {
            self.slots.resize(index + 1, NOTHING);
        }
        let known = &mut self.slots[index];
        if *known == message {
            return None;
        }
        Some(std::mem::replace(known, message)).filter(|known| *known != NOTHING)
    }

    fn forget_below(&mut self, offset: i64) {
        while self.base < offset && self.slots.pop_front().is_some() {
            self.base += 1;
        }
        self.base = self.base.max(offset);
        self.contradicted = self.contradicted.split_off(&offset);
    }
}

/// A growing set of message numbers.
#[derive(Clone, Debug, Default)]
pub struct Bits(Vec<u64>);

impl Bits {
    /// Adds a number; whether it was new.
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

    fn is_within(&self, other: &Bits) -> bool {
        let others = other.0.iter().chain(std::iter::repeat(&0));
        self.0.iter().zip(others).all(|(own, other)| own & !other == 0)
    }
}

/// How far the final read came in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinalRead {
    /// The log start offset when it began.
    pub start: i64,
    /// Everything below was read.
    pub end: i64,
    /// Whether it reached the end of the partition.
    pub complete: bool,
}

impl FinalRead {
    /// Whether what was not found at an offset is known to be gone.
    fn tells_of(self, offset: i64) -> bool {
        self.complete || (0..self.end).contains(&offset)
    }
}

/// A partition of the history, by its place in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartitionIndex(usize);

#[derive(Clone, Debug)]
struct Partition {
    topic: String,
    /// Which of the topics that have a place.
    topic_number: usize,
    partition: i32,
    slots: Slots,
    /// Messages that another one displaced from their offset.
    displaced: Vec<(i64, Message)>,
    /// Acknowledged without an offset (acks=0).
    unplaced: Vec<Message>,
    /// Below this, a replica's log was compacted.
    cleaned: i64,
}

impl Partition {
    #[inline]
    fn is(&self, topic: &str, partition: i32) -> bool {
        self.partition == partition && wire::same_name(self.topic.as_bytes(), topic.as_bytes())
    }
}

/// The clients' history, told event by event.
#[derive(Clone, Debug, Default)]
pub struct History {
    partitions: Vec<Partition>,
    topic_numbers: BTreeMap<String, usize>,
    /// By topic number and partition.
    index: BTreeMap<(usize, i32), PartitionIndex>,
    /// By the last bits of a partition's number: the place that was asked for last.
    recent: [usize; 8],
    /// By topic and client: a program that copies puts the same messages into another topic.
    acked: Vec<Vec<Bits>>,
    seen: Vec<Vec<Bits>>,
    duplicated: Vec<u64>,
    lost: Vec<u64>,
    /// By client: how many keys its messages have in turn; 0: none.
    keys: Vec<u64>,
    anomalies: Vec<Anomaly>,
}

/// What compaction may have taken away from the logs of a history.
#[derive(Clone, Debug)]
pub struct Compaction<'a> {
    history: &'a History,
    /// By partition and key: the highest offset.
    last: Vec<BTreeMap<u64, i64>>,
}

impl Compaction<'_> {
    /// Whether it may have taken the record at an offset: any but the last of a key, and whatever nobody has read.
    pub fn may_have_taken(&self, at: PartitionIndex, offset: i64) -> bool {
        let Some(partition) = self.history.partitions.get(at.0).filter(|p| offset < p.cleaned) else {
            return false;
        };
        let place = usize::try_from(offset - partition.slots.base).ok();
        let message = place.and_then(|place| partition.slots.slots.get(place)).filter(|m| **m != NOTHING);
        let Some(key) = message.and_then(|message| self.history.key(*message)) else { return true };
        self.last[at.0].get(&key).is_none_or(|last| *last > offset)
    }
}

impl History {
    /// The place of a partition, if it has one.
    pub fn find(&self, topic: &str, partition: i32) -> Option<PartitionIndex> {
        if self.partitions.len() <= 16 {
            return self.partitions.iter().position(|p| p.is(topic, partition)).map(PartitionIndex);
        }
        self.index.get(&(*self.topic_numbers.get(topic)?, partition)).copied()
    }

    /// The place of a partition; new ones are added.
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
            let (slots, displaced, unplaced) = (Slots::default(), Vec::new(), Vec::new());
            let next = self.topic_numbers.len();
            let topic_number = *self.topic_numbers.entry(topic.to_owned()).or_insert(next);
            self.index.insert((topic_number, partition), PartitionIndex(self.partitions.len()));
            self.partitions.push(Partition {
                topic: topic.to_owned(),
                topic_number,
                partition,
                slots,
                displaced,
                unplaced,
                cleaned: 0,
            });
            PartitionIndex(self.partitions.len() - 1)
        })
    }

    /// Messages of a client were acknowledged from an offset on; -1 if the leader did not tell.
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
        let messages = numbers.map(|number| Message { client, number });
        if base < 0 {
            self.partitions[at.0].unplaced.extend(messages);
        } else {
            self.read_all(at, (base..).zip(messages));
        }
    }

    /// A consumer read a message at an offset.
    pub fn read(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.note(at, offset, message);
    }

    /// The same for all messages of a batch or a poll.
    pub fn read_all(&mut self, at: PartitionIndex, messages: impl Iterator<Item = (i64, Message)>) {
        let mut slots = &mut self.partitions[at.0].slots;
        for (offset, message) in messages {
            if let Some(first) = slots.note(offset, message) {
                self.contradicts(at, offset, first, message);
                slots = &mut self.partitions[at.0].slots;
            }
        }
    }

    /// The final read found a message at an offset.
    pub fn finally_read(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        self.finally_read_all(at, [(offset, message)].into_iter());
    }

    /// The same for all messages of a poll.
    pub fn finally_read_all(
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

    /// Everything below `offset` was deleted on purpose (retention, DeleteRecords).
    pub fn log_start(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.slots.forget_below(offset);
        partition.displaced.retain(|(o, _)| *o >= offset);
    }

    /// A topic was deleted: what lies in it is gone on purpose, and another one of its name begins at offset 0.
    pub fn topic_deleted(&mut self, topic: &str) {
        for partition in self.partitions.iter_mut().filter(|p| p.topic == topic) {
            (partition.slots, partition.cleaned) = (Slots::default(), 0);
            partition.displaced.clear();
            partition.unplaced.clear();
        }
    }

    /// The first offset from `from` on and below `to` at which a message is known that no compaction may have removed and
    /// that matters.
    pub fn holds_between(
        &self,
        at: PartitionIndex,
        from: i64,
        to: i64,
        matters: impl Fn(i64) -> bool,
    ) -> Option<i64> {
        let partition = &self.partitions[at.0];
        let (base, end) = (partition.slots.base, partition.slots.base + partition.slots.slots.len() as i64);
        let (from, to) = (from.max(base).max(partition.cleaned), to.min(end));
        (from..to)
            .find(|offset| partition.slots.slots[(offset - base) as usize] != NOTHING && matters(*offset))
    }

    /// The offsets from `from` on and below `to` at which a message is known.
    pub fn known_between(
        &self,
        at: PartitionIndex,
        from: i64,
        to: i64,
    ) -> impl Iterator<Item = i64> + Clone + '_ {
        let slots = &self.partitions[at.0].slots;
        let (from, to) = (from.max(slots.base), to.min(slots.base + slots.slots.len() as i64));
        (from..to).filter(|offset| slots.slots[(offset - slots.base) as usize] != NOTHING)
    }

    /// Returns the message that clients saw last at an offset.
    pub fn message_at(&self, at: PartitionIndex, offset: i64) -> Option<Message> {
        let slots = &self.partitions[at.0].slots;
        let index = usize::try_from(offset - slots.base).ok()?;
        slots.slots.get(index).copied().filter(|message| *message != NOTHING)
    }

    /// Returns all messages that clients saw at these offsets, including those that another one displaced.
    pub fn records_in(
        &self,
        at: PartitionIndex,
        offsets: Range<i64>,
    ) -> impl Iterator<Item = (i64, Message)> + '_ {
        let latest = offsets.clone().filter_map(move |offset| Some((offset, self.message_at(at, offset)?)));
        let displaced = self.partitions[at.0].displaced.iter().copied();
        latest.chain(displaced.filter(move |(offset, _)| offsets.contains(offset)))
    }

    /// Returns the offset below which retention has deleted a partition's records.
    pub fn start(&self, at: PartitionIndex) -> i64 {
        self.partitions[at.0].slots.base
    }

    /// Returns all positions of a message in a topic. This scans the whole topic.
    pub fn positions<'a>(
        &'a self,
        topic: &'a str,
        message: Message,
    ) -> impl Iterator<Item = (PartitionIndex, i64)> + 'a {
        let of_topic =
            self.partitions.iter().enumerate().filter(move |(_, partition)| partition.topic == topic);
        of_topic.flat_map(move |(at, Partition { slots, .. })| {
            let found = (slots.base..).zip(&slots.slots).filter(move |(_, known)| **known == message);
            found.map(move |(offset, _)| (PartitionIndex(at), offset))
        })
    }

    /// The messages of a client have so many keys, in turn.
    pub fn keys(&mut self, client: u32, keys: u64) {
        *count(&mut self.keys, client) = keys;
    }

    /// Below `offset` a log was compacted: of each key only the last record is kept for certain.
    pub fn cleaned(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.cleaned = partition.cleaned.max(offset);
    }

    /// What compaction may have taken away by now.
    pub fn compaction(&self) -> Compaction<'_> {
        let last = self.partitions.iter().map(|partition| self.last_of_keys(partition)).collect();
        Compaction { history: self, last }
    }

    /// Judges what was acknowledged by what the final read found. `read` says how far it came in a partition.
    pub fn judge(&mut self, read: impl Fn(&str, i32) -> FinalRead) {
        for at in 0..self.partitions.len() {
            let upto = read(&self.partitions[at].topic, self.partitions[at].partition);
            for (offset, message) in self.to_judge(at) {
                if offset < 0 || offset >= upto.start {
                    self.judge_one(PartitionIndex(at), offset, message, upto);
                }
            }
        }
    }

    /// What lies at this offset belongs to an aborted transaction: nobody misses it, and it replaces nothing.
    pub fn aborted(&mut self, at: PartitionIndex, offset: i64) {
        let partition = &mut self.partitions[at.0];
        partition.displaced.retain(|(other, _)| *other != offset);
        let slot = usize::try_from(offset - partition.slots.base).ok();
        if let Some(slot) = slot.and_then(|slot| partition.slots.slots.get_mut(slot)) {
            *slot = NOTHING;
        }
    }

    /// Acknowledged messages of a partition that the final read did not find, in offset order.
    fn to_judge(&self, at: usize) -> Vec<(i64, Message)> {
        let partition = &self.partitions[at];
        if self.all_were_seen(partition.topic_number) {
            return Vec::new();
        }
        let placed =
            partition.slots.slots.iter().enumerate().map(|(i, m)| (partition.slots.base + i as i64, *m));
        let unplaced = partition.unplaced.iter().map(|m| (-1, *m));
        let topic = partition.topic_number;
        let has = |all: &[Vec<Bits>], m: Message| {
            all.get(topic).and_then(|t| t.get(m.client as usize)).is_some_and(|b| b.has(m.number))
        };
        let missing = |(_, m): &(i64, Message)| *m != NOTHING && has(&self.acked, *m) && !has(&self.seen, *m);
        let last = self.last_of_keys(partition);
        let overwritten = |offset: i64, m: Message| {
            let key = self.key(m).filter(|_| offset < partition.cleaned);
            key.is_some_and(|key| last.get(&key).is_some_and(|last| *last > offset))
        };
        let mut all: Vec<(i64, Message)> = placed
            .chain(partition.displaced.iter().copied())
            .chain(unplaced)
            .filter(missing)
            .filter(|(offset, m)| !overwritten(*offset, *m))
            .collect();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Whether the final read found every message that was acknowledged for a topic.
    fn all_were_seen(&self, topic: usize) -> bool {
        let seen = |client: usize| self.seen.get(topic)?.get(client);
        let mut acked = self.acked.get(topic).into_iter().flatten().enumerate();
        acked.all(|(client, acked)| acked.is_within(seen(client).unwrap_or(&Bits::default())))
    }

    /// The key of a message.
    fn key(&self, message: Message) -> Option<u64> {
        let keys = self.keys.get(message.client as usize).copied().filter(|keys| *keys > 0)?;
        Some(u64::from(message.number) % keys)
    }

    /// By key: the highest offset at which a partition is known to have it. Of what was not compacted, nothing.
    fn last_of_keys(&self, partition: &Partition) -> BTreeMap<u64, i64> {
        let mut last = BTreeMap::new();
        let slots = if partition.cleaned > 0 { partition.slots.slots.iter() } else { Default::default() };
        for (i, message) in slots.enumerate() {
            if let Some(key) = self.key(*message) {
                last.insert(key, partition.slots.base + i as i64);
            }
        }
        last
    }

    /// The messages that [`History::judge`] found lost.
    pub fn lost_messages(&self, read: impl Fn(&str, i32) -> FinalRead) -> Vec<Message> {
        let mut all = Vec::new();
        for (at, partition) in self.partitions.iter().enumerate() {
            let upto = read(&partition.topic, partition.partition);
            let lost = |offset: i64| (offset < 0 || offset >= upto.start) && upto.tells_of(offset);
            all.extend(self.to_judge(at).into_iter().filter(|(offset, _)| lost(*offset)).map(|(_, m)| m));
        }
        all
    }

    fn judge_one(&mut self, at: PartitionIndex, offset: i64, message: Message, upto: FinalRead) {
        let partition = self.name(at);
        // What nobody could read up to is not known to be gone.
        if upto.tells_of(offset) {
            *count(&mut self.lost, message.client) += 1;
            self.anomalies.push(Anomaly::LostWrite { partition, offset, message });
        } else {
            self.anomalies.push(Anomaly::Unseen { partition, offset, message });
        }
    }

    /// What was sent without waiting for an answer may be on its way: of a client that `runs`, whatever follows on the
    /// last message that was found is not judged.
    pub fn leave_out_on_the_way(&mut self, runs: impl Fn(u32) -> bool) {
        for partition in &mut self.partitions {
            let seen = self.seen.get(partition.topic_number);
            let mut later = std::collections::BTreeSet::new();
            let mut arrived: Vec<Message> = partition.unplaced.drain(..).rev().collect();
            arrived.retain(|m| {
                let found = seen.and_then(|s| s.get(m.client as usize)).is_some_and(|b| b.has(m.number));
                found && later.insert(m.client) || later.contains(&m.client) || !runs(m.client)
            });
            partition.unplaced = arrived.into_iter().rev().collect();
        }
    }

    /// Whether [`History::take_anomalies`] has anything to give.
    pub fn has_anomalies(&self) -> bool {
        !self.anomalies.is_empty()
    }

    /// What was found since the last call.
    pub fn take_anomalies(&mut self) -> Vec<Anomaly> {
        std::mem::take(&mut self.anomalies)
    }

    /// Messages of a client that were acknowledged and are gone.
    pub fn lost(&self, client: u32) -> u64 {
        self.lost.get(client as usize).copied().unwrap_or(0)
    }

    /// Copies beyond the first that the final read found of a client's messages.
    pub fn duplicated(&self, client: u32) -> u64 {
        self.duplicated.get(client as usize).copied().unwrap_or(0)
    }

    /// Topic and partition of a place.
    pub fn name(&self, at: PartitionIndex) -> (String, i32) {
        (self.partitions[at.0].topic.clone(), self.partitions[at.0].partition)
    }

    #[inline(always)]
    fn note(&mut self, at: PartitionIndex, offset: i64, message: Message) {
        if let Some(first) = self.partitions[at.0].slots.note(offset, message) {
            self.contradicts(at, offset, first, message);
        }
    }

    #[cold]
    fn contradicts(&mut self, at: PartitionIndex, offset: i64, first: Message, message: Message) {
        let partition = &mut self.partitions[at.0];
        partition.displaced.push((offset, first));
        if partition.slots.contradicted.insert(offset, first).is_none() {
            let partition = self.name(at);
            self.anomalies.push(Anomaly::InconsistentOffset { partition, offset, first, second: message });
        }
    }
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

fn count(all: &mut Vec<u64>, client: u32) -> &mut u64 {
    let client = client as usize;
    if client >= all.len() {
        all.resize(client + 1, 0);
    }
    &mut all[client]
}

#[cfg(test)]
mod tests;
