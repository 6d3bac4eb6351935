//! Every record that a broker has ever had on its disk, and what has become of it.
//!
//! A replica's files are read again whenever its broker emits an event about it. The log of a partition is that of the
//! replica which leads in the highest epoch so far.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use broker_core::event::{BatchMark, Event};
use bytes::Bytes;
use client::TopicEpoch;
use codecs::StdCodecs;
use wire::batch::{Batches, ControlRecord};
use wire::{Rope, TopicPartition, Uuid};
use world::{NodeView, ProcId, ProcState, SimTime, World};

/// An index into [`Logs::records`].
pub type RecordId = usize;

/// A topic's id and the number of a partition. A topic that is created again has another id.
type PartitionId = (Uuid, i32);

/// A record's partition, offset and leader epoch.
type Identity = (PartitionId, i64, i32);

/// A record in a log. Two of them are the same if they have the same topic id, partition, offset and leader epoch.
pub struct Stored {
    pub partition: TopicPartition,
    pub topic_id: Uuid,
    pub offset: i64,
    pub leader_epoch: i32,
    /// Without its padding, such as `shop-12`.
    pub value: String,
    key: Option<Vec<u8>>,
    /// The producer id, if the record belongs to a transaction or ends one.
    pub transaction_of: Option<i64>,
    /// The outcome that a transaction's marker records. `None` for a data record.
    marker: Option<Visibility>,
    /// What the next marker of the record's producer said, in the last leader's log that had the record.
    pub visibility: Visibility,
    /// The CRC of the batch in which the record was first written.
    pub crc: u32,
    /// The nodes that have ever had the record.
    pub nodes: BTreeSet<ProcId>,
    pub fate: Fate,
    /// The last time at which the record left the log of its partition.
    left_at: Option<SimTime>,
    pub written_at: SimTime,
    /// True if the record entered the partition's log when an equal value had been written there, and was not lost.
    pub is_repeat: bool,
    /// True if the record was compacted, and an election or a disk fault has also taken its offset, before or after.
    pub is_disowned: bool,
    /// True if any replica has ever removed the record on purpose.
    pub was_removed: bool,
    was_compacted: bool,
    /// True if the record's transaction had no marker when the record last left the log of its partition.
    pub has_left_open: bool,
    /// True if the record is lost, and a power loss has left later ones of its epoch in the log.
    pub is_in_hole: bool,
}

impl Stored {
    /// Returns a data record without contents, which is in no log yet.
    fn new(
        partition: &TopicPartition,
        identity: Identity,
        transaction_of: Option<i64>,
        crc: u32,
        now: SimTime,
    ) -> Stored {
        let ((topic_id, _), offset, leader_epoch) = identity;
        Stored {
            partition: partition.clone(),
            topic_id,
            offset,
            leader_epoch,
            value: String::new(),
            key: None,
            transaction_of,
            marker: None,
            visibility: if transaction_of.is_some() { Visibility::Open } else { Visibility::Committed },
            crc,
            nodes: BTreeSet::new(),
            fate: Fate::Lost,
            left_at: None,
            written_at: now,
            is_repeat: false,
            is_disowned: false,
            was_removed: false,
            was_compacted: false,
            has_left_open: false,
            is_in_hole: false,
        }
    }

    pub fn partition_id(&self) -> PartitionId {
        (self.topic_id, self.partition.partition)
    }

    fn leave(&mut self, fate: Fate, now: SimTime) {
        self.fate = fate;
        self.left_at = Some(now);
        self.has_left_open = self.visibility == Visibility::Open;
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
    log_end: i64,
    /// The records that this replica has removed on purpose, or left out because its leader had. It may lead later.
    removed: BTreeMap<RecordId, Fate>,
}

struct Leader {
    node: ProcId,
    epoch: i32,
    log_start: i64,
    log_end: i64,
    log: Vec<RecordId>,
}

#[derive(Default)]
pub struct Logs {
    /// In the order in which they were first written.
    pub records: Vec<Stored>,
    ids: BTreeMap<Identity, RecordId>,
    replicas: BTreeMap<(ProcId, PartitionId), Replica>,
    leaders: BTreeMap<PartitionId, Leader>,
    /// With the time of the deletion.
    deleted_topics: BTreeMap<Uuid, SimTime>,
    /// With the time of the last deletion.
    deleted_names: BTreeMap<String, SimTime>,
    /// The topic of each record that a leader has appended in the very step in which it deleted that topic's files.
    pub unreadable: Vec<String>,
    now: SimTime,
    /// The partitions that have a running leader at the end.
    pub led: BTreeSet<PartitionId>,
    /// The topics that a running controller knows at the end.
    pub known_topics: BTreeSet<Uuid>,
}

impl Logs {
    pub fn on_event(&mut self, world: &World, node: ProcId, event: &Event) {
        self.now = world.now();
        match (event, event.replica()) {
            (Event::TopicDeleted { topic_id, topic }, _) => {
                self.deleted_names.insert(topic.to_string(), self.now);
                self.deleted_topics.insert(*topic_id, self.now);
            }
            (Event::HighWatermarkAdvanced { .. }, _) | (_, None) => {}
            (_, Some(partition)) if is_internal(&partition.topic) => {}
            (Event::LogStartOffsetAdvanced { from, to, expired: true, .. }, Some(partition)) => {
                self.read_replica(world, node, partition);
                self.on_expiry(node, partition, *from..*to);
            }
            (
                Event::RecordsAppended { base_offset, log_end_offset, as_leader: true, batches, .. },
                Some(partition),
            ) => {
                self.read_replica_after(world, node, partition, batches);
                let log =
                    world.node_view(node).and_then(|view| view.log(&partition.topic, partition.partition));
                if log.is_none() {
                    self.unreadable
                        .extend((*base_offset..*log_end_offset).map(|_| partition.topic.to_string()));
                }
            }
            (Event::LogOpened { .. }, Some(partition)) => {
                self.read_replica(world, node, partition);
                self.lose_records_without_copy();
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
                    if leads && record.fate == Fate::Deleted {
                        record.fate = Fate::Expired;
                    }
                }
            }
        }
    }

    /// Forgets a node's disk.
    pub fn on_wipe(&mut self, node: ProcId) {
        self.replicas.retain(|(owner, _), _| *owner != node);
        self.lose_records_without_copy();
    }

    /// A record is lost with its last copy, even if no leader ever takes over.
    fn lose_records_without_copy(&mut self) {
        let replicas = self.replicas.values();
        let kept: BTreeSet<&RecordId> =
            replicas.flat_map(|it| it.log.iter().chain(it.removed.keys())).collect();
        for (id, record) in self.records.iter_mut().enumerate() {
            if self.deleted_topics.contains_key(&record.topic_id) || kept.contains(&id) {
                continue;
            }
            match record.fate {
                Fate::Present => record.fate = Fate::Lost,
                Fate::Compacted => record.is_disowned = true,
                Fate::Expired | Fate::Deleted | Fate::Lost => {}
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
            // The election of the replica that has compacted a lost record would have brought it back.
            if record.fate == Fate::Lost && record.was_compacted {
                record.fate = Fate::Compacted;
                record.is_disowned = true;
            }

            // After the deletion, it no longer matters which broker leads.
            let deleted_at = self.deleted_topics.get(&record.topic_id);
            if deleted_at.is_some_and(|at| record.fate == Fate::Present || *at <= record.written_at) {
                record.fate = Fate::Deleted;
            }

            let TopicPartition { topic, partition } = &record.partition;
            let has_topic = |view: &dyn NodeView| view.image().topics.id_of(topic) == Some(record.topic_id);
            // A broker can go on with its own copy of the metadata, after the controllers have lost theirs.
            let controllers = world.procs().filter(|proc| world.name(*proc).contains("controller"));
            let is_known = controllers.filter_map(|proc| world.node_view(proc)).any(has_topic);
            self.known_topics.extend(is_known.then_some(record.topic_id));

            let Some(leader) = self.leaders.get(&record.partition_id()) else {
                continue;
            };
            let Some(view) = world.node_view(leader.node) else {
                continue;
            };
            let leads = view.log(topic, *partition).is_some_and(|log| log.leads_in.is_some());
            if leads && has_topic(view) && is_known && world.state(leader.node) != ProcState::Paused {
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

    /// Returns the record that a consumer has got, after checking that a disk has had it with this value.
    pub fn polled(
        &self,
        partition: &TopicPartition,
        epoch: TopicEpoch,
        offset: i64,
        value: &str,
    ) -> RecordId {
        let identity = ((epoch.topic_id, partition.partition), offset, epoch.leader_epoch);
        let has_value =
            |id: &RecordId| self.records[*id].value == value || self.records[*id].value == unseen_value(*id);
        let id = self.ids.get(&identity).copied().filter(has_value);
        id.unwrap_or_else(|| panic!("a consumer has got {value} as {identity:?}, which no disk has had"))
    }

    /// Returns the time at which a record left the log of its partition, or its topic was deleted.
    pub fn left_at(&self, record: &Stored) -> Option<SimTime> {
        record.left_at.into_iter().chain(self.deleted_topics.get(&record.topic_id).copied()).min()
    }

    /// Returns the end of the log that a partition's latest record was written to.
    pub fn log_end(&self, partition: &TopicPartition) -> Option<i64> {
        let record =
            self.records.iter().rfind(|it| it.partition == *partition && !self.is_topic_deleted(it))?;
        Some(self.leaders.get(&record.partition_id())?.log_end)
    }

    pub fn is_topic_deleted(&self, record: &Stored) -> bool {
        self.deleted_topics.contains_key(&record.topic_id)
    }

    /// Returns true if a record's topic was deleted, or its log now starts above it.
    pub fn is_cut_off(&self, record: &Stored) -> bool {
        let leader = self.leaders.get(&record.partition_id());
        self.is_topic_deleted(record) || leader.is_some_and(|it| record.offset < it.log_start)
    }

    /// Returns true if the topic to which a message was sent at this time is deleted, and no later one can have got it.
    pub fn is_deleted_for(&self, topic: &str, sent: SimTime) -> bool {
        let is_new = |record: &Stored| !self.deleted_topics.contains_key(&record.topic_id);
        let has_successor = self.of_topic(topic).any(|(_, record)| is_new(record));
        self.deleted_names.get(topic).is_some_and(|deleted| sent <= *deleted || !has_successor)
    }

    /// Returns true if a record's partition has had another leader since the record was written.
    pub fn has_later_leader(&self, record: &Stored) -> bool {
        self.leaders.get(&record.partition_id()).is_some_and(|leader| leader.epoch > record.leader_epoch)
    }

    fn read_replica(&mut self, world: &World, node: ProcId, partition: &TopicPartition) {
        self.read_replica_after(world, node, partition, &[]);
    }

    fn read_replica_after(
        &mut self,
        world: &World,
        node: ProcId,
        partition: &TopicPartition,
        appended: &[BatchMark],
    ) {
        let Some(view) = world.node_view(node) else {
            return;
        };
        let Some(log) = view.log(&partition.topic, partition.partition) else {
            return;
        };
        let Some(topic_id) = view.image().topics.id_of(&partition.topic) else {
            return;
        };
        let partition_id = (topic_id, partition.partition);
        let mut replica = self.replicas.remove(&(node, partition_id)).unwrap_or_default();

        // After an append, only the new bytes need to be decoded.
        let bytes = world.log_segments(world.host_of(node), log.dir);
        if !bytes.starts_with(&replica.bytes) {
            replica.bytes.clear();
            replica.decoded.clear();
        }
        let known = self.records.len();
        replica.decoded.extend(self.decode(node, partition, topic_id, &bytes[replica.bytes.len()..]));
        // A leader may append a record and delete it in one step.
        for batch in appended.iter().filter(|batch| batch.last_offset < log.start) {
            self.add_unseen(node, partition, topic_id, batch);
        }
        replica.log.extend(known..self.records.len());
        if let Some(leader) = self.leaders.get_mut(&partition_id).filter(|leader| leader.node == node) {
            leader.log.extend((known..self.records.len()).filter(|id| self.records[*id].offset < log.start));
        }
        replica.bytes = bytes;

        let current: Vec<RecordId> =
            replica.decoded.iter().copied().filter(|id| self.records[*id].offset >= log.start).collect();
        self.note_removals(&mut replica, &current, log.start);
        if log.start > replica.log_end && log.leads_in.is_none() {
            replica.removed = self.removed_by_leader(partition_id);
        }
        // A truncation also drops the offsets whose records were removed before.
        replica.removed.retain(|id, _| self.records[*id].offset < log.end);
        // A crash can undo the deletion of records.
        if !replica.removed.is_empty() {
            current.iter().for_each(|id| _ = replica.removed.remove(id));
        }
        replica.removed.keys().for_each(|id| self.records[*id].was_removed = true);
        replica.log = current;
        replica.log_end = log.end;

        let highest_epoch = self.leaders.get(&partition_id).map_or(0, |leader| leader.epoch);
        if let Some(epoch) = log.leads_in.filter(|epoch| *epoch >= highest_epoch) {
            self.adopt(
                partition_id,
                Leader { node, epoch, log_start: log.start, log_end: log.end, log: replica.log.clone() },
                &replica.removed,
            );
        } else if self.leaders.get(&partition_id).is_some_and(|leader| leader.node == node) {
            self.follow_removals(partition_id, log.start, &replica.removed);
        }
        self.replicas.insert((node, partition_id), replica);
    }

    /// Notes the records that a replica has removed on purpose since it was last read.
    fn note_removals(&mut self, replica: &mut Replica, current: &[RecordId], log_start: i64) {
        for id in vanished(&replica.log, current) {
            let record = &self.records[id];
            // A truncation would have taken the later records too.
            let kept = replica.log.iter().filter(|other| current.contains(other));
            let mut later =
                kept.map(|other| &self.records[*other]).filter(|other| other.offset > record.offset);
            let is_aborted = record.visibility == Visibility::Aborted;
            if record.offset < log_start {
                replica.removed.insert(id, Fate::Deleted);
            } else if later.any(|other| is_aborted || other.key.is_some() && other.key == record.key) {
                replica.removed.insert(id, Fate::Compacted);
                self.records[id].was_compacted = true;
            }
        }
    }

    /// Returns what a follower leaves out when it starts again at its leader's log start offset.
    fn removed_by_leader(&self, partition_id: PartitionId) -> BTreeMap<RecordId, Fate> {
        let leader = self.leaders.get(&partition_id);
        let replica = leader.and_then(|leader| self.replicas.get(&(leader.node, partition_id)));
        replica.map(|replica| replica.removed.clone()).unwrap_or_default()
    }

    /// Applies what the last leader removes on purpose while it has no successor, although it no longer leads.
    fn follow_removals(
        &mut self,
        partition_id: PartitionId,
        log_start: i64,
        removed: &BTreeMap<RecordId, Fate>,
    ) {
        let leader = self.leaders.get_mut(&partition_id).expect("the partition has had a leader");
        leader.log_start = leader.log_start.max(log_start);
        for (id, fate) in leader.log.iter().filter_map(|id| Some((*id, removed.get(id)?))) {
            self.records[id].leave(*fate, self.now);
        }
        leader.log.retain(|id| !removed.contains_key(id));
    }

    /// Gives each record of a transaction the outcome of the next marker in a leader's log, with what it has removed.
    fn apply_markers(&mut self, log: &[RecordId], removed: &BTreeMap<RecordId, Fate>) {
        let is_transactional = |id: &&RecordId| self.records[**id].transaction_of.is_some();
        let mut ids: Vec<RecordId> = removed.keys().chain(log).filter(is_transactional).copied().collect();
        ids.sort_by_key(|id| self.records[*id].offset);

        let mut outcomes = BTreeMap::new();
        for id in ids.into_iter().rev() {
            let record = &mut self.records[id];
            match record.marker {
                Some(outcome) => _ = outcomes.insert(record.transaction_of, outcome),
                None if record.visibility != Visibility::Open && removed.contains_key(&id) => {}
                None => {
                    record.visibility = *outcomes.get(&record.transaction_of).unwrap_or(&Visibility::Open)
                }
            }
        }
    }

    /// Marks the lost records that a new leader lacks, although it has later ones of their epoch.
    fn find_holes(&mut self, partition_id: PartitionId, leader: &Leader) {
        let log = leader.log.iter().map(|id| &self.records[*id]);
        let last_of_epochs: BTreeMap<i32, i64> = log.map(|it| (it.leader_epoch, it.offset)).collect();

        for record in self.records.iter_mut().filter(|it| it.partition_id() == partition_id) {
            let last = last_of_epochs.get(&record.leader_epoch);
            let is_inside = last.is_some_and(|last| (leader.log_start..*last).contains(&record.offset));
            record.is_in_hole |= record.fate == Fate::Lost && is_inside;
        }
    }

    /// Makes a leader's log that of its partition.
    fn adopt(&mut self, partition_id: PartitionId, leader: Leader, removed: &BTreeMap<RecordId, Fate>) {
        let is_new = self.leaders.get(&partition_id).is_some_and(|it| it.epoch != leader.epoch);
        if is_new {
            let records = self.records.iter_mut().enumerate();
            for (id, record) in
                records.filter(|(_, it)| it.partition_id() == partition_id && it.fate == Fate::Compacted)
            {
                record.is_disowned |= !removed.contains_key(&id) && !leader.log.contains(&id);
            }
        }

        let before = self.leaders.remove(&partition_id).map(|it| it.log).unwrap_or_default();
        // A broker that replays the metadata can open a deleted topic again, with an empty log.
        let otherwise =
            if self.deleted_topics.contains_key(&partition_id.0) { Fate::Deleted } else { Fate::Lost };
        for id in vanished(&before, &leader.log) {
            self.records[id].leave(removed.get(&id).copied().unwrap_or(otherwise), self.now);
        }

        self.apply_markers(&leader.log, removed);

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
        if is_new {
            self.find_holes(partition_id, &leader);
        }
        self.leaders.insert(partition_id, leader);
    }

    /// Adds the data records of a batch whose segment is gone in the step of its append, as when it expires after a long
    /// pause. The event shows all but their contents.
    fn add_unseen(&mut self, node: ProcId, partition: &TopicPartition, topic_id: Uuid, batch: &BatchMark) {
        let is_marker = batch.producer_id >= 0 && batch.sequence < 0;
        if is_marker {
            return;
        }

        let transaction_of =
            self.records.iter().filter_map(|it| it.transaction_of).find(|id| *id == batch.producer_id);
        for offset in batch.base_offset..=batch.last_offset {
            let identity = ((topic_id, partition.partition), offset, batch.epoch);
            let id = *self.ids.entry(identity).or_insert(self.records.len());
            if id == self.records.len() {
                self.records.push(Stored {
                    value: unseen_value(id),
                    nodes: BTreeSet::from([node]),
                    ..Stored::new(partition, identity, transaction_of, batch.crc, self.now)
                });
            }
        }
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
                    let transaction_of = header.is_transactional().then_some(header.producer_id);
                    self.records.push(Stored {
                        value: value.clone(),
                        key: record.key.filter(|_| marker.is_none()).map(<[u8]>::to_vec),
                        marker,
                        ..Stored::new(partition, identity, transaction_of, header.crc, self.now)
                    });
                } else if self.records[id].value == unseen_value(id) {
                    // A follower has fetched it in time, or a power loss has brought its segment back.
                    self.records[id].value.clone_from(&value);
                }
                assert_eq!(self.records[id].value, value, "two records are {identity:?}");
                self.records[id].nodes.insert(node);
                found.push(id);
            }
        }
        found
    }
}

/// Stands for the value of a record that no file has shown, and equals no other value.
fn unseen_value(id: RecordId) -> String {
    format!("unseen-{id}")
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
