//! Committed offsets of groups, and offsets pending in open transactions.
//!
//! Follows Kafka's `OffsetMetadataManager`. Fetches return only what is committed in the log, so each offset
//! keeps its newest value below the high watermark alongside the uncommitted ones.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use smallvec::SmallVec;
use wire::codec::{DecodeError, Record as _, Writer};
use wire::records::OffsetCommitValue;
use wire::sorted::{SortedMap, SortedSet};
use wire::{Reader, Uuid};

use super::super::runtime::{BatchInfo, Records};
use crate::event::TopicPartition;

/// Record key type of an offset, as Kafka 4.3 writes it.
const OFFSET_KEY: i16 = 1;
const LEGACY_OFFSET_KEY: i16 = 0;

/// A committed offset with its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record to read.
    pub offset: i64,
    /// Leader epoch of the last consumed record; -1 if unknown.
    pub leader_epoch: i32,
    /// Client-supplied metadata.
    pub metadata: Arc<str>,
    /// Wall-clock time in milliseconds.
    pub commit_timestamp: i64,
    /// Explicit expiry time, which versions before 5 can set.
    pub expire_timestamp: Option<i64>,
    /// Zero if unknown.
    pub topic_id: Uuid,
}

impl Committed {
    /// Returns true if this offset was committed for a deleted topic of the same name
    /// (`isMismatchedTopicId`). Always false if either id is zero.
    pub fn is_mismatched_topic_id(&self, id: Uuid) -> bool {
        !id.is_zero() && !self.topic_id.is_zero() && self.topic_id != id
    }
}

/// Log offset of a record, and its value (`None` for a tombstone).
type Version = (i64, Option<Committed>);

/// The newest committed value of one offset, followed by the uncommitted ones. There are usually two while a
/// commit is in flight.
#[derive(Clone, Debug, Default)]
struct Versions(SmallVec<Version, 2>);

impl Versions {
    fn put(&mut self, log_offset: i64, value: Option<Committed>, committed_to: i64) {
        self.0.push((log_offset, value));
        if let Some(newest) = self.0.iter().rposition(|(log_offset, _)| *log_offset < committed_to) {
            self.0.drain(..newest);
        }
    }

    fn latest(&self) -> Option<&Committed> {
        self.0.last().and_then(|(_, value)| value.as_ref())
    }

    fn stable(&self, committed_to: i64) -> Option<&Committed> {
        self.0
            .iter()
            .rev()
            .find(|(log_offset, _)| *log_offset < committed_to)
            .and_then(|(_, value)| value.as_ref())
    }

    fn is_deleted(&self, committed_to: i64) -> bool {
        self.latest().is_none() && self.stable(committed_to).is_none()
    }
}

/// One group's offsets by topic and partition.
type GroupOffsets = SortedMap<Arc<str>, SortedMap<i32, Versions>>;

/// One group's offsets in an open transaction, by topic and partition.
type PendingOffsets = SortedMap<Arc<str>, SortedMap<i32, Committed>>;

/// The offsets of all groups in one `__consumer_offsets` partition.
#[derive(Clone, Debug, Default)]
pub struct Offsets {
    by_group: BTreeMap<Arc<str>, GroupOffsets>,
    /// By producer id, then by group.
    pending: BTreeMap<i64, SortedMap<Arc<str>, PendingOffsets>>,
    committed_to: i64,
}

impl Offsets {
    /// Marks everything below `high_watermark` as committed.
    pub fn on_commit(&mut self, high_watermark: i64) {
        self.committed_to = self.committed_to.max(high_watermark);
    }

    // --- queries

    /// The groups that have offsets.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<str>> {
        self.by_group.keys()
    }

    /// Returns the groups that have offsets, including offsets in open transactions.
    pub fn all_groups(&self) -> SortedSet<Arc<str>> {
        self.groups().chain(self.pending.values().flat_map(SortedMap::keys)).cloned().collect()
    }

    pub fn has_offsets(&self, group: &str) -> bool {
        self.by_group.get(group).is_some_and(|topics| {
            topics.values().flat_map(SortedMap::values).any(|versions| versions.latest().is_some())
        })
    }

    /// Returns true if an open transaction has offsets for the group.
    pub fn has_pending(&self, group: &str) -> bool {
        self.pending.values().any(|groups| groups.contains_key(group))
    }

    /// Returns a partition's newest offset below the high watermark.
    pub fn stable(&self, group: &str, topic: &str, partition: i32) -> Option<&Committed> {
        self.by_group.get(group)?.get(topic)?.get(&partition)?.stable(self.committed_to)
    }

    /// Returns a partition's newest offset, committed or not. It may only be exposed after the commit.
    pub fn newest(&self, group: &str, topic: &str, partition: i32) -> Option<&Committed> {
        self.by_group.get(group)?.get(topic)?.get(&partition)?.latest()
    }

    /// Returns true if the partition's newest offset is not below the high watermark yet.
    pub fn has_uncommitted(&self, group: &str, topic: &str, partition: i32) -> bool {
        let known = self.by_group.get(group).and_then(|topics| topics.get(topic)?.get(&partition));
        known.is_some_and(|versions| {
            versions.0.last().is_some_and(|(log_offset, _)| *log_offset >= self.committed_to)
        })
    }

    /// Returns true if an open transaction has an offset for this partition.
    pub fn is_unstable(&self, group: &str, topic: &str, partition: i32) -> bool {
        let partitions = |offsets: &PendingOffsets| {
            offsets.get(topic).is_some_and(|partitions| partitions.contains_key(&partition))
        };
        self.pending.values().any(|groups| groups.get(group).is_some_and(partitions))
    }

    /// Returns, in order, the partitions for which a group has a committed offset or one in an open
    /// transaction.
    pub fn partitions(&self, group: &str) -> Vec<(Arc<str>, i32)> {
        let mut all: SortedSet<(Arc<str>, i32)> = SortedSet::new();
        for (topic, partitions) in self.by_group.get(group).into_iter().flatten() {
            all.extend(
                (partitions.iter())
                    .filter(|(_, v)| v.stable(self.committed_to).is_some())
                    .map(|(p, _)| (topic.clone(), *p)),
            );
        }
        for offsets in self.pending.values().filter_map(|groups| groups.get(group)) {
            all.extend(
                offsets.iter().flat_map(|(topic, partitions)| partitions.keys().map(|p| (topic.clone(), *p))),
            );
        }
        all.into_iter().collect()
    }

    /// Returns all of a group's offsets below the high watermark.
    pub fn all_stable(&self, group: &str) -> SortedMap<TopicPartition, i64> {
        let topic_offsets = |(topic, partitions): (&Arc<str>, &SortedMap<i32, Versions>)| {
            let entry = |(partition, versions): (&i32, &Versions)| {
                let offset = versions.stable(self.committed_to)?.offset;
                Some((TopicPartition { topic: topic.clone(), partition: *partition }, offset))
            };
            partitions.iter().filter_map(entry).collect::<Vec<_>>()
        };
        self.by_group.get(group).into_iter().flatten().flat_map(topic_offsets).collect()
    }

    /// Iterates in order over the latest value of each of a group's offsets, committed or not.
    pub fn latest(&self, group: &str) -> impl Iterator<Item = (&Arc<str>, i32, &Committed)> {
        self.by_group.get(group).into_iter().flatten().flat_map(|(topic, partitions)| {
            partitions.iter().filter_map(move |(p, versions)| Some((topic, *p, versions.latest()?)))
        })
    }

    /// Iterates over a group's offsets in open transactions.
    pub fn pending(&self, group: &str) -> impl Iterator<Item = (&Arc<str>, i32, &Committed)> {
        let group_offsets = self.pending.values().filter_map(move |groups| groups.get(group));
        group_offsets.flatten().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(p, committed)| (topic, *p, committed))
        })
    }

    // --- records

    /// Replays an offset record. A tombstone also removes the offset from open transactions.
    pub fn replay(&mut self, batch: &BatchInfo, key: &OffsetKey<'_>, value: Option<&OffsetCommitValue>) {
        let value = value.map(|value| Committed {
            offset: value.offset,
            leader_epoch: value.leader_epoch,
            metadata: intern_metadata(&value.metadata),
            commit_timestamp: value.commit_timestamp,
            expire_timestamp: (value.expire_timestamp >= 0).then_some(value.expire_timestamp),
            topic_id: value.topic_id,
        });
        let (group, topic) = self.intern_names(batch.producer_id, &key.group, &key.topic);
        match value {
            Some(value) if batch.transactional => {
                let topics = self.pending.entry(batch.producer_id).or_default().entry(group).or_default();
                topics.entry(topic).or_default().insert(key.partition, value);
            }
            Some(value) => self.put(&group, topic, key.partition, batch.offset, Some(value)),
            None => {
                self.remove_pending(&group, &topic, key.partition);
                self.put(&group, topic, key.partition, batch.offset, None);
            }
        }
    }

    fn remove_pending(&mut self, group: &str, topic: &str, partition: i32) {
        for groups in self.pending.values_mut() {
            let Some(topics) = groups.get_mut(group) else { continue };
            if let Some(partitions) = topics.get_mut(topic) {
                partitions.remove(&partition);
            }
            topics.retain(|_, partitions| !partitions.is_empty());
            groups.retain(|_, topics| !topics.is_empty());
        }
    }

    /// Returns the group and topic names, reusing existing allocations where possible.
    fn intern_names(&self, producer_id: i64, group: &str, topic: &str) -> (Arc<str>, Arc<str>) {
        let committed = self.by_group.get_key_value(group);
        let pending = self.pending.get(&producer_id).and_then(|groups| groups.get_key_value(group));
        let known_group = committed.map(|(name, _)| name).or(pending.map(|(name, _)| name));
        let committed_topic =
            committed.and_then(|(_, topics)| topics.get_key_value(topic)).map(|(name, _)| name);
        let pending_topic =
            || pending.and_then(|(_, topics)| topics.get_key_value(topic)).map(|(name, _)| name);
        let known_topic = committed_topic.or_else(pending_topic);
        let name = |known: Option<&Arc<str>>, text: &str| known.cloned().unwrap_or_else(|| Arc::from(text));
        (name(known_group, group), name(known_topic, topic))
    }

    fn put(
        &mut self,
        group: &Arc<str>,
        topic: Arc<str>,
        partition: i32,
        log_offset: i64,
        value: Option<Committed>,
    ) {
        let committed_to = self.committed_to;
        let is_tombstone = value.is_none();
        let topics = self.by_group.entry(group.clone()).or_default();
        let partitions = topics.entry(topic.clone()).or_default();
        partitions.entry(partition).or_default().put(log_offset, value, committed_to);
        if is_tombstone {
            partitions.retain(|_, versions| !versions.is_deleted(committed_to));
            if partitions.is_empty() {
                topics.remove(&topic);
            }
            if topics.is_empty() {
                self.by_group.remove(group);
            }
        }
    }

    /// Applies a transaction's offsets if it committed, and discards them otherwise.
    pub fn end_transaction(&mut self, producer_id: i64, commit: bool, log_offset: i64) {
        let Some(groups) = self.pending.remove(&producer_id) else { return };
        if !commit {
            return;
        }
        for (group, offsets) in groups {
            for (topic, partitions) in offsets {
                for (partition, value) in partitions {
                    self.put(&group, topic.clone(), partition, log_offset, Some(value));
                }
            }
        }
    }
}

/// Converts offset metadata to an `Arc<str>`, without allocating in the usual case that it is empty.
pub fn intern_metadata(metadata: &str) -> Arc<str> {
    if metadata.is_empty() { Arc::default() } else { Arc::from(metadata) }
}

/// Appends an offset record.
pub fn push_offset(
    records: &mut Records,
    w: &mut OffsetWriter,
    group: &str,
    topic: &str,
    partition: i32,
    committed: &Committed,
) {
    w.key(group, topic, partition);
    w.value(committed);
    records.push(&w.key, Some(&w.bytes));
}

/// Appends an offset tombstone.
pub fn push_tombstone(records: &mut Records, w: &mut OffsetWriter, group: &str, topic: &str, partition: i32) {
    w.key(group, topic, partition);
    records.push(&w.key, None);
}

/// Key of an offset record, in the format of `OffsetCommitKey`. Read and written without allocating, because
/// a commit has one per partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetKey<'k> {
    pub group: Cow<'k, str>,
    pub topic: Cow<'k, str>,
    pub partition: i32,
}

impl OffsetKey<'_> {
    /// Parses a record key. Returns `None` if it is of another type.
    pub fn read(key: &[u8]) -> Option<Result<OffsetKey<'_>, DecodeError>> {
        let read = || {
            let mut reader = Reader::from_slice(&key[2..]);
            let (group, topic) = (reader.string(false)?, reader.string(false)?);
            let partition = reader.i32()?;
            reader.finish()?;
            Ok(OffsetKey { group, topic, partition })
        };
        // Before Kafka 0.9 the key had another type number but the same fields (`LegacyOffsetCommitKey`).
        let key_type = key.first_chunk().map(|key_type| i16::from_be_bytes(*key_type));
        key_type.is_some_and(|key_type| [LEGACY_OFFSET_KEY, OFFSET_KEY].contains(&key_type)).then(read)
    }
}

/// Reusable buffers for encoding keys and values.
#[derive(Debug, Default)]
pub struct OffsetWriter {
    key: Vec<u8>,
    bytes: Vec<u8>,
    value: OffsetCommitValue,
}

impl OffsetWriter {
    /// Encodes a key: type, group, topic and partition.
    fn key(&mut self, group: &str, topic: &str, partition: i32) {
        self.key.clear();
        self.key.extend_from_slice(&OFFSET_KEY.to_be_bytes());
        for text in [group, topic] {
            let len = i16::try_from(text.len()).expect("strings from a request fit in a record key");
            self.key.extend_from_slice(&len.to_be_bytes());
            self.key.extend_from_slice(text.as_bytes());
        }
        self.key.extend_from_slice(&partition.to_be_bytes());
    }

    /// Encodes a value, prefixed with its version.
    fn value(&mut self, committed: &Committed) {
        let value = &mut self.value;
        value.offset = committed.offset;
        value.leader_epoch = committed.leader_epoch;
        value.metadata.clear();
        value.metadata.push_str(&committed.metadata);
        value.commit_timestamp = committed.commit_timestamp;
        value.expire_timestamp = committed.expire_timestamp.unwrap_or(-1);
        value.topic_id = committed.topic_id;
        // Kafka writes version 1 for offsets with an explicit expiry time, and the latest version otherwise.
        let version = if value.expire_timestamp >= 0 { 1 } else { OffsetCommitValue::MAX_VERSION };
        let mut writer = Writer::reusing(core::mem::take(&mut self.bytes));
        writer.i16(version);
        value.encode(&mut writer, version).expect("strings from a request fit in a record value");
        self.bytes = writer.into_bytes().expect("the value was encoded without error above");
    }
}
