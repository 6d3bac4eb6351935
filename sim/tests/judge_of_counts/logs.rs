//! Every record that a broker has ever had on its disk, and what has become of it.
//!
//! A replica's files are read again whenever its broker emits an event about it. The log of a partition is that of the
//! replica which leads in the highest epoch so far.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use broker_core::event::Event;
use bytes::Bytes;
use codecs::StdCodecs;
use wire::batch::{Batches, ControlRecord};
use wire::{Rope, TopicPartition, Uuid};
use world::{ProcId, SimTime, World};

/// An index into [`Logs::records`].
pub type RecordId = usize;

/// A topic's id and the number of a partition. A topic that is created again has another id.
type PartitionId = (Uuid, i32);

/// A record in a log. Two of them are the same if they have the same topic id, partition, offset and leader epoch.
pub struct Stored {
    pub partition: TopicPartition,
    pub topic_id: Uuid,
    pub offset: i64,
    /// Without its padding, such as `shop-12`.
    pub value: String,
    key: Option<Vec<u8>>,
    /// The producer id, if the record belongs to a transaction or ends one.
    transaction_of: Option<i64>,
    /// The outcome that a transaction's marker records. `None` for a data record.
    marker: Option<Visibility>,
    /// The nodes that have ever had the record.
    pub nodes: BTreeSet<ProcId>,
    pub fate: Fate,
    /// The last time at which the record left the log of its partition.
    left_at: Option<SimTime>,
    written_at: SimTime,
    /// True if the record entered the partition's log when an equal value had been written there, and was not lost.
    pub is_repeat: bool,
    /// True if the record was compacted, and a later leader had not compacted it and may never have had it.
    pub is_disowned: bool,
}

impl Stored {
    pub fn partition_id(&self) -> PartitionId {
        (self.topic_id, self.partition.partition)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Present,
    Expired,
    Compacted,
    Deleted,
    /// The partition's log has dropped the record, or only a deposed leader ever had it.
    Lost,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visibility {
    /// Also a record outside of any transaction.
    Committed,
    Aborted,
    Open,
}

#[derive(Default)]
struct Replica {
    /// The segment files as they were last read, and the records in them.
    bytes: Vec<u8>,
    decoded: Vec<RecordId>,
    /// The decoded records from the log start offset on.
    log: Vec<RecordId>,
    /// The records that this replica has removed on purpose. It may lead later.
    removed: BTreeMap<RecordId, Fate>,
}

struct Leader {
    node: ProcId,
    epoch: i32,
    log_start: i64,
    log: Vec<RecordId>,
}

#[derive(Default)]
pub struct Logs {
    /// In the order in which they were first written.
    pub records: Vec<Stored>,
    ids: BTreeMap<(PartitionId, i64, i32), RecordId>,
    replicas: BTreeMap<(ProcId, PartitionId), Replica>,
    leaders: BTreeMap<PartitionId, Leader>,
    /// With the time of the deletion.
    deleted_topics: BTreeMap<Uuid, SimTime>,
    now: SimTime,
    /// The partitions that have a running leader at the end.
    pub led: BTreeSet<PartitionId>,
}

impl Logs {
    pub fn on_event(&mut self, world: &World, node: ProcId, event: &Event) {
        self.now = world.now();
        match (event, event.replica()) {
            (Event::TopicDeleted { topic_id, .. }, _) => {
                self.deleted_topics.insert(*topic_id, self.now);
            }
            (Event::HighWatermarkAdvanced { .. }, _) | (_, None) => {}
            (_, Some(partition)) if is_internal(&partition.topic) => {}
            (Event::LogStartOffsetAdvanced { from, to, expired: true, .. }, Some(partition)) => {
                self.read_replica(world, node, partition);
                self.on_expiry(node, partition, *from..*to);
            }
            (_, Some(partition)) => self.read_replica(world, node, partition),
        }
    }

    /// Corrects the fate of records below a log's start: the files do not show whether retention or a request took them.
    fn on_expiry(&mut self, node: ProcId, partition: &TopicPartition, offsets: Range<i64>) {
        let replicas = self.replicas.iter_mut().filter(|((owner, _), _)| *owner == node);
        for ((_, partition_id), replica) in
            replicas.filter(|((_, (topic_id, _)), _)| !self.deleted_topics.contains_key(topic_id))
        {
            let leads = self.leaders.get(partition_id).is_some_and(|leader| leader.node == node);
            for (id, fate) in replica.removed.iter_mut().filter(|(_, fate)| **fate == Fate::Deleted) {
                let record = &mut self.records[*id];
                if record.partition == *partition && offsets.contains(&record.offset) {
                    *fate = Fate::Expired;
                    // The record is still `Present` if the last leader has restarted, and has no successor.
                    if leads && matches!(record.fate, Fate::Deleted | Fate::Present) {
                        record.fate = Fate::Expired;
                        record.left_at = Some(self.now);
                    }
                }
            }
        }
    }

    /// Forgets a node's disk. A record is lost with its last copy, even if no leader ever takes over.
    pub fn on_wipe(&mut self, node: ProcId) {
        self.replicas.retain(|(owner, _), _| *owner != node);

        let kept: BTreeSet<&RecordId> = self.replicas.values().flat_map(|replica| &replica.log).collect();
        for (id, record) in self.records.iter_mut().enumerate() {
            let exists = !self.deleted_topics.contains_key(&record.topic_id);
            if record.fate == Fate::Present && exists && !kept.contains(&id) {
                record.fate = Fate::Lost;
            }
        }
    }

    /// Reads the final disks, and applies the deletions of topics.
    pub fn finish(&mut self, world: &World) {
        let partitions: BTreeSet<TopicPartition> =
            self.records.iter().map(|it| it.partition.clone()).collect();
        for partition in &partitions {
            world.procs().for_each(|node| self.read_replica(world, node, partition));
        }

        for record in &mut self.records {
            // After the deletion, it no longer matters which broker leads.
            let deleted_at = self.deleted_topics.get(&record.topic_id);
            if deleted_at.is_some_and(|at| record.fate == Fate::Present || *at <= record.written_at) {
                record.fate = Fate::Deleted;
            }

            let Some(leader) = self.leaders.get(&record.partition_id()) else { continue };
            let Some(view) = world.node_view(leader.node) else { continue };
            let TopicPartition { topic, partition } = &record.partition;
            let leads = view.log(topic, *partition).is_some_and(|log| log.leads_in.is_some());
            if leads && view.image().topics.id_of(topic) == Some(record.topic_id) {
                self.led.insert(record.partition_id());
            }
        }
    }

    /// Returns the data records of all topics that have had this name.
    pub fn of_topic<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = (RecordId, &'a Stored)> {
        let records = self.records.iter().enumerate();
        records.filter(move |(_, record)| &*record.partition.topic == topic && record.marker.is_none())
    }

    /// Returns the record that was last written at an offset, of those that `matches` accepts.
    pub fn latest_at(
        &self,
        partition: &TopicPartition,
        offset: i64,
        matches: impl Fn(&Stored) -> bool,
    ) -> RecordId {
        let found = self
            .records
            .iter()
            .rposition(|it| it.offset == offset && it.partition == *partition && matches(it));
        found.unwrap_or_else(|| panic!("a client knows {partition} at {offset}, which no disk has had"))
    }

    /// Returns the record that a consumer has got. A deposed leader may have an equal one at the same offset.
    pub fn polled_at(&self, partition: &TopicPartition, offset: i64, value: &str) -> RecordId {
        let is_equal = |it: &Stored| it.partition == *partition && it.offset == offset && it.value == value;
        let present = self.records.iter().rposition(|it| it.fate == Fate::Present && is_equal(it));
        present.unwrap_or_else(|| self.latest_at(partition, offset, is_equal))
    }

    /// Returns the time at which a record left the log of its partition, or its topic was deleted.
    pub fn left_at(&self, record: &Stored) -> Option<SimTime> {
        record.left_at.into_iter().chain(self.deleted_topics.get(&record.topic_id).copied()).min()
    }

    /// Returns true if a record's topic was deleted, or its log now starts above it.
    pub fn is_cut_off(&self, record: &Stored) -> bool {
        let leader = self.leaders.get(&record.partition_id());
        self.deleted_topics.contains_key(&record.topic_id)
            || leader.is_some_and(|it| record.offset < it.log_start)
    }

    /// Returns what the next marker of the record's producer says.
    pub fn visibility(&self, record: &Stored) -> Visibility {
        if record.transaction_of.is_none() {
            return Visibility::Committed;
        }
        let markers = self.records.iter().filter(|it| {
            it.marker.is_some()
                && it.fate != Fate::Lost
                && it.partition_id() == record.partition_id()
                && it.transaction_of == record.transaction_of
                && it.offset > record.offset
        });
        markers.min_by_key(|it| it.offset).and_then(|it| it.marker).unwrap_or(Visibility::Open)
    }

    fn read_replica(&mut self, world: &World, node: ProcId, partition: &TopicPartition) {
        let Some(view) = world.node_view(node) else { return };
        let Some(log) = view.log(&partition.topic, partition.partition) else { return };
        let Some(topic_id) = view.image().topics.id_of(&partition.topic) else { return };
        let partition_id = (topic_id, partition.partition);
        let mut replica = self.replicas.remove(&(node, partition_id)).unwrap_or_default();

        // After an append, only the new bytes need to be decoded.
        let bytes = world.log_segments(world.host_of(node), log.dir);
        if !bytes.starts_with(&replica.bytes) {
            replica.bytes.clear();
            replica.decoded.clear();
        }
        replica.decoded.extend(self.decode(node, partition, topic_id, &bytes[replica.bytes.len()..]));
        replica.bytes = bytes;

        let current: Vec<RecordId> =
            replica.decoded.iter().copied().filter(|id| self.records[*id].offset >= log.start).collect();
        for id in vanished(&replica.log, &current) {
            let record = &self.records[id];
            let replaces = |other: &RecordId| {
                let other = &self.records[*other];
                other.key.is_some() && other.key == record.key && other.offset > record.offset
            };
            if record.offset < log.start {
                replica.removed.insert(id, Fate::Deleted);
            } else if current.iter().any(replaces) {
                replica.removed.insert(id, Fate::Compacted);
            }
        }
        // A truncation also drops the offsets whose records were removed before.
        replica.removed.retain(|id, _| self.records[*id].offset < log.end);
        replica.log = current;

        let highest_epoch = self.leaders.get(&partition_id).map_or(0, |leader| leader.epoch);
        if let Some(epoch) = log.leads_in.filter(|epoch| *epoch >= highest_epoch) {
            self.adopt(
                partition_id,
                Leader { node, epoch, log_start: log.start, log: replica.log.clone() },
                &replica.removed,
            );
        }
        self.replicas.insert((node, partition_id), replica);
    }

    /// Makes a leader's log that of its partition.
    fn adopt(&mut self, partition_id: PartitionId, leader: Leader, removed: &BTreeMap<RecordId, Fate>) {
        if self.leaders.get(&partition_id).is_some_and(|it| it.epoch != leader.epoch) {
            let records = self.records.iter_mut().enumerate();
            for (id, record) in
                records.filter(|(_, it)| it.partition_id() == partition_id && it.fate == Fate::Compacted)
            {
                record.is_disowned |= !removed.contains_key(&id) && !leader.log.contains(&id);
            }
        }

        let before = self.leaders.remove(&partition_id).map(|it| it.log).unwrap_or_default();
        for id in vanished(&before, &leader.log) {
            self.records[id].fate = removed.get(&id).copied().unwrap_or(Fate::Lost);
            self.records[id].left_at = Some(self.now);
        }

        for &id in &leader.log {
            let record = &self.records[id];
            if record.fate == Fate::Present {
                continue;
            }
            let is_equal =
                |it: &Stored| it.value == record.value && it.partition.topic == record.partition.topic;
            let mut others = self.records.iter().enumerate().filter(|(other, _)| *other != id);
            let is_repeat = others.any(|(_, it)| it.fate != Fate::Lost && is_equal(it));
            self.records[id].is_repeat |= is_repeat;
            self.records[id].fate = Fate::Present;
            self.records[id].left_at = None;
        }
        self.leaders.insert(partition_id, leader);
    }

    /// Returns the records of some batches, and adds those that are new.
    fn decode(
        &mut self,
        node: ProcId,
        partition: &TopicPartition,
        topic_id: Uuid,
        bytes: &[u8],
    ) -> Vec<RecordId> {
        let rope = Rope::from(Bytes::copy_from_slice(bytes));
        let mut found = Vec::new();
        for batch in Batches::new(&rope).map(Result::unwrap) {
            let header = batch.header;
            for record in batch.records(&StdCodecs, usize::MAX).unwrap().iter().map(Result::unwrap) {
                let identity =
                    ((topic_id, partition.partition), record.offset, header.partition_leader_epoch);
                let id = *self.ids.entry(identity).or_insert(self.records.len());
                let value = String::from_utf8_lossy(record.value.unwrap_or_default()).trim_end().to_owned();
                if id == self.records.len() {
                    let marker =
                        header.is_control().then(|| match ControlRecord::from_record(&record).unwrap() {
                            ControlRecord::Commit(_) => Visibility::Committed,
                            _ => Visibility::Aborted,
                        });
                    self.records.push(Stored {
                        partition: partition.clone(),
                        topic_id,
                        offset: record.offset,
                        value: value.clone(),
                        key: record.key.filter(|_| marker.is_none()).map(<[u8]>::to_vec),
                        transaction_of: header.is_transactional().then_some(header.producer_id),
                        marker,
                        nodes: BTreeSet::new(),
                        fate: Fate::Lost,
                        left_at: None,
                        written_at: self.now,
                        is_repeat: false,
                        is_disowned: false,
                    });
                }
                assert_eq!(self.records[id].value, value, "two records are {identity:?}");
                self.records[id].nodes.insert(node);
                found.push(id);
            }
        }
        found
    }
}

/// Returns true for the topics of Kafka's coordinators and of MirrorMaker itself.
fn is_internal(topic: &str) -> bool {
    topic.starts_with("__") || topic.ends_with(".internal")
}

/// Returns the records of a log that its next state lacks.
fn vanished(before: &[RecordId], after: &[RecordId]) -> Vec<RecordId> {
    if after.starts_with(before) {
        return Vec::new();
    }
    before.iter().copied().filter(|id| !after.contains(id)).collect()
}
