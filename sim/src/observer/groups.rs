//! Tracks, in virtual time, which records the consumers and their groups have processed.
//!
//! A record counts once its processing has finished: record `i` of a poll counts at `processing_from +
//! (i + 1) · per_record`, if its process is still alive then. Records that a killed consumer had polled but
//! not processed do not count, regardless of what it had committed. That lets `processed`, `reprocessed` and
//! `missed` distinguish at-most-once from at-least-once delivery.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};
use checkers::history::PartitionIndex;
use client::{Polled, TopicPartition};
use scenario::{ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};

/// The records of one poll and one partition, while they are being processed.
#[derive(Clone, Debug)]
struct PendingRecords {
    /// `None` if the topic has been deleted in the meantime.
    partition: Option<PartitionIndex>,
    offsets: Vec<i64>,
    /// Number of records that are finished.
    done: usize,
    /// Start time of the first record, in nanoseconds, like `per_record`.
    from: u64,
    per_record: u64,
}

impl PendingRecords {
    /// Returns the time at which the next record is finished.
    fn next(&self) -> u64 {
        self.from.saturating_add(self.per_record.saturating_mul(self.done as u64 + 1))
    }
}

/// The records that one group has processed.
#[derive(Clone, Debug, Default)]
pub struct Processed {
    /// Number of processed records, including repeats.
    pub records: u64,
    /// Number of those that had been processed before.
    pub reprocessed: u64,
    seen: SortedMap<PartitionIndex, Vec<u64>>,
    /// Offsets that retention deleted before they were processed.
    expired: BTreeMap<PartitionIndex, BTreeSet<i64>>,
}

impl Processed {
    fn add(&mut self, partition: Option<PartitionIndex>, offset: i64) {
        self.records += 1;
        let Some((partition, offset)) = partition.zip(usize::try_from(offset).ok()) else { return };
        let bits = self.seen.entry(partition).or_default();
        let (word, bit) = (offset / 64, 1u64 << (offset % 64));
        if word >= bits.len() {
            bits.resize(word + 1, 0);
        }
        self.reprocessed += u64::from(bits[word] & bit != 0);
        bits[word] |= bit;
    }

    /// Returns true if any member processed the record at `offset`.
    pub fn has(&self, partition: PartitionIndex, offset: i64) -> bool {
        let Ok(offset) = usize::try_from(offset) else { return false };
        let word = self.seen.get(&partition).and_then(|bits| bits.get(offset / 64));
        word.is_some_and(|word| word & (1 << (offset % 64)) != 0)
    }

    /// Returns the number of records below `end` that retention deleted before they were processed.
    pub fn expired(&self, partition: PartitionIndex, end: i64) -> u64 {
        let expired = self.expired.get(&partition).into_iter().flat_map(|offsets| offsets.range(..end));
        expired.filter(|offset| !self.has(partition, **offset)).count() as u64
    }

    /// Returns true if all offsets of a partition below `end` were processed.
    pub(crate) fn has_all(&self, partition: PartitionIndex, end: i64) -> bool {
        (0..end).all(|offset| self.has(partition, offset))
    }
}

/// A consumer process's group and its unfinished records.
#[derive(Clone, Debug, Default)]
struct Worker {
    group: Option<String>,
    pending: VecDeque<PendingRecords>,
}

/// Processing state of all consumers and groups.
#[derive(Clone, Debug, Default)]
pub struct Processing {
    /// Keyed by client index.
    workers: SortedMap<usize, Worker>,
    groups: SortedMap<String, Processed>,
    /// Earliest time at which a record is finished.
    due: Option<u64>,
}

impl Processing {
    /// Registers a consumer process with its group, if it has one.
    pub fn register(&mut self, client_index: usize, group: Option<&str>) {
        self.workers.entry(client_index).or_default().group = group.map(str::to_owned);
    }

    pub fn group(&self, group: &str) -> Option<&Processed> {
        self.groups.get(group)
    }

    /// Starts processing the result of a poll.
    pub fn start(&mut self, client_index: usize, partition: PartitionIndex, polled: &Polled) {
        let records = PendingRecords {
            partition: Some(partition),
            offsets: polled.records.iter().map(|record| record.offset).collect(),
            done: 0,
            from: polled.processing_from.0,
            per_record: polled.per_record.0,
        };
        self.due = Some(self.due.map_or(records.next(), |due| due.min(records.next())));
        self.workers.entry(client_index).or_default().pending.push_back(records);
    }

    /// Fast path: counts a poll's records immediately if processing takes no time and no other records are
    /// pending. Returns false if that does not apply.
    #[inline]
    pub(crate) fn try_process_immediately(
        &mut self,
        client_index: usize,
        partition: PartitionIndex,
        polled: &Polled,
        now: u64,
    ) -> bool {
        if polled.per_record.0 > 0 || polled.processing_from.0 > now || self.due.is_some() {
            return false;
        }
        if let Some(group) = self.workers.get(&client_index).and_then(|worker| worker.group.as_ref()) {
            let Some(processed) = self.groups.get_mut(group) else { return false };
            polled.records.iter().for_each(|record| processed.add(Some(partition), record.offset));
        }
        true
    }

    /// Advances to `now` and counts the finished records. Calls `done` with each client index and its number
    /// of newly finished records.
    pub fn advance_to(&mut self, now: u64, mut done: impl FnMut(usize, u64)) {
        if self.due.is_none_or(|due| due > now) {
            return;
        }
        self.due = None;
        for (client_index, worker) in &mut self.workers {
            let mut processed = match &worker.group {
                Some(name) if !worker.pending.is_empty() => {
                    Some(self.groups.entry(name.clone()).or_default())
                }
                _ => None,
            };
            let mut counted = 0;
            while let Some(records) = worker.pending.front_mut() {
                while records.done < records.offsets.len() && records.next() <= now {
                    if let Some(processed) = &mut processed {
                        processed.add(records.partition, records.offsets[records.done]);
                    }
                    records.done += 1;
                    counted += 1;
                }
                if records.done < records.offsets.len() {
                    let next = records.next();
                    self.due = Some(self.due.map_or(next, |due| due.min(next)));
                    break;
                }
                worker.pending.pop_front();
            }
            if counted > 0 {
                done(*client_index, counted);
            }
        }
    }

    /// Returns the time at which the next record is due to be finished, in nanoseconds.
    pub fn due(&self) -> Option<u64> {
        self.due
    }

    /// Records that retention deleted `messages` from a partition. Groups that consume the partition but have
    /// not reached them will never get them.
    pub(crate) fn expire(&mut self, partition: PartitionIndex, messages: impl Iterator<Item = i64> + Clone) {
        for group in self.groups.values_mut().filter(|group| group.seen.contains_key(&partition)) {
            let missed: Vec<i64> = messages.clone().filter(|offset| !group.has(partition, *offset)).collect();
            group.expired.entry(partition).or_default().extend(missed);
        }
    }

    /// Forgets the partitions of a deleted topic, since a new topic of the same name has different records.
    pub(crate) fn topic_deleted(&mut self, in_topic: impl Fn(PartitionIndex) -> bool) {
        for group in self.groups.values_mut() {
            group.seen.retain(|partition, _| !in_topic(*partition));
            group.expired.retain(|partition, _| !in_topic(*partition));
        }
        for records in self.workers.values_mut().flat_map(|worker| &mut worker.pending) {
            records.partition = records.partition.filter(|partition| !in_topic(*partition));
        }
    }

    /// Discards the unfinished records of a process that has exited.
    pub(crate) fn client_exited(&mut self, client_index: usize) {
        if let Some(worker) = self.workers.get_mut(&client_index) {
            worker.pending.clear();
        }
    }
}

/// The groups and transactional ids of a scenario, each of which has a coordinator.
#[derive(Clone, Debug, Default)]
pub struct CoordinatorKeys {
    groups: SortedSet<String>,
    transactional_ids: SortedSet<String>,
}

impl CoordinatorKeys {
    pub fn new(scenario: &Scenario) -> CoordinatorKeys {
        let mut all = CoordinatorKeys::default();
        for client in &scenario.clients {
            match &client.kind {
                ClientKind::Consumer { group: Some(group), .. } | ClientKind::Transactional { group, .. } => {
                    all.groups.insert(group.clone());
                }
                _ => {}
            }
            all.transactional_ids.extend(client.config.get("transactional.id").cloned());
        }
        all
    }

    /// Describes the groups or transactional ids that the leader of `partition` coordinates. `count` is the
    /// number of partitions of its internal topic.
    pub(crate) fn describe_for(&self, partition: &TopicPartition, count: i32) -> Vec<String> {
        let (kind, ids) = match &*partition.topic {
            GROUP_TOPIC => ("group", &self.groups),
            TRANSACTION_TOPIC => ("transactional id", &self.transactional_ids),
            _ => return Vec::new(),
        };
        let is_coordinated_here = |id: &&String| count > 0 && partition_for(id, count) == partition.partition;
        ids.iter()
            .filter(is_coordinated_here)
            .map(|id| format!("is the coordinator of {kind} {id}"))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::History;

    use super::*;

    fn polled(from_ms: u64, per_record_ms: u64, offsets: std::ops::Range<i64>) -> Polled {
        let message = client::MessageId { client: client::MessageId::FOREIGN, number: 0 };
        Polled {
            partition: client::TopicPartition::new("t", 0),
            poll: 1,
            records: offsets.map(|offset| client::PolledRecord { offset, message }).collect(),
            foreign: Vec::new(),
            processing_from: wire::sans_io::Instant(from_ms * 1_000_000),
            per_record: wire::sans_io::Nanos::from_millis(per_record_ms),
        }
    }

    fn count(processing: &mut Processing, ms: u64) -> u64 {
        let mut counted = 0;
        processing.advance_to(ms * 1_000_000, |_, n| counted += n);
        counted
    }

    #[test]
    fn record_counts_only_if_its_process_survives_the_processing() {
        let partition = History::default().partition("t", 0);
        let mut processing = Processing::default();
        processing.register(0, Some("billing"));
        processing.start(0, partition, &polled(1_000, 20, 0..100));
        assert_eq!(count(&mut processing, 1_019), 0);
        assert_eq!(count(&mut processing, 1_020), 1);
        assert_eq!(count(&mut processing, 1_999), 48);
        processing.client_exited(0);
        assert_eq!(count(&mut processing, 9_000), 0);
        let group = processing.group("billing").unwrap();
        assert_eq!((group.records, group.reprocessed), (49, 0));
        assert_eq!((0..100).filter(|offset| !group.has(partition, *offset)).count(), 51);
    }

    #[test]
    fn reprocessed_records_are_counted_separately() {
        let partition = History::default().partition("t", 0);
        let mut processing = Processing::default();
        processing.register(0, Some("billing"));
        processing.register(1, Some("billing"));
        processing.start(0, partition, &polled(0, 0, 0..70));
        processing.start(1, partition, &polled(0, 0, 64..130));
        assert_eq!(count(&mut processing, 0), 136);
        let group = processing.group("billing").unwrap();
        assert_eq!((group.records, group.reprocessed), (136, 6));
        assert!(group.has_all(partition, 130) && !group.has_all(partition, 131));
    }

    #[test]
    fn recreated_topic_starts_with_no_processed_records() {
        let partition = History::default().partition("t", 0);
        let mut processing = Processing::default();
        processing.register(0, Some("billing"));
        processing.start(0, partition, &polled(0, 0, 0..10));
        assert_eq!(count(&mut processing, 0), 10);
        processing.topic_deleted(|client_index| client_index == partition);
        processing.start(0, partition, &polled(1, 0, 0..10));
        assert_eq!(count(&mut processing, 1), 10);
        let group = processing.group("billing").unwrap();
        assert_eq!((group.records, group.reprocessed), (20, 0));
    }

    #[test]
    fn partition_leader_coordinates_the_groups_that_hash_to_it() {
        let all = CoordinatorKeys {
            groups: ["billing".to_owned(), "shipping".to_owned()].into(),
            transactional_ids: ["billing".to_owned()].into(),
        };
        let at = |topic: &str, partition| all.describe_for(&TopicPartition::new(topic, partition), 50);
        let of_billing = partition_for("billing", 50);
        assert_ne!(of_billing, partition_for("shipping", 50));
        assert_eq!(at(GROUP_TOPIC, of_billing), ["is the coordinator of group billing"]);
        assert_eq!(at(TRANSACTION_TOPIC, of_billing), ["is the coordinator of transactional id billing"]);
        assert_eq!(at(TRANSACTION_TOPIC, partition_for("shipping", 50)), [""; 0]);
        assert_eq!(at("purchases", of_billing), [""; 0]);
        assert_eq!(all.describe_for(&TopicPartition::new(GROUP_TOPIC, 0), 0), [""; 0]);
    }
}
