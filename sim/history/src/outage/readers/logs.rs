//! Follows the leaders' logs, and passes their changes to the cursors of their readers.

use std::ops::Range;
use std::sync::Arc;

use broker_core::event::{BatchMark, Event};
use client::{TopicEpoch, TopicPartition};
use scenario::ClusterId;
use wire::{Uuid, same_name};
use world::SimTime;

use super::cursor::{Delivery, ReadCursor};
use super::queue::{NO_PRODUCER, UnreadBatch};
use super::reader::Reader;
use super::{MemberId, Readers};

#[derive(Clone, Default)]
pub(super) struct LeaderLogs {
    /// By cluster and name.
    topics: Vec<TopicLogs>,
    /// The index of the topic of the last event, which is nearly always that of the next one.
    recent: usize,
}

#[derive(Clone)]
struct TopicLogs {
    cluster: ClusterId,
    name: Arc<str>,
    partitions: Vec<LeaderLog>,
}

/// The log of a partition's newest leader.
#[derive(Clone, Default)]
pub(super) struct LeaderLog {
    topic_id: Uuid,
    epoch: i32,
    epoch_start: i64,
    /// The leader's epochs with their start offsets, ascending. Empty if the node cannot be inspected.
    epochs: Vec<(i32, i64)>,
    /// From the start of the log to the end of its last message, which transaction markers may follow.
    messages: Range<i64>,
    pub end: i64,
    is_recreated: bool,
    pub cursors: Vec<ReadCursor>,
}

impl LeaderLogs {
    /// Returns the log of a partition. A new one gets a cursor for each reader that subscribes to its topic.
    #[inline(always)]
    pub fn log(
        &mut self,
        readers: &mut [Reader],
        cluster: ClusterId,
        partition: &TopicPartition,
    ) -> &mut LeaderLog {
        let number = partition.partition as usize;
        let has_it = |topic: &TopicLogs| {
            topic.cluster == cluster
                && same_name(topic.name.as_bytes(), partition.topic.as_bytes())
                && number < topic.partitions.len()
        };
        if !self.topics.get(self.recent).is_some_and(has_it) {
            self.select(readers, cluster, partition);
        }
        &mut self.topics[self.recent].partitions[number]
    }

    #[inline(never)]
    fn select(&mut self, readers: &mut [Reader], cluster: ClusterId, partition: &TopicPartition) {
        let name = &partition.topic;
        self.recent = self.find(cluster, name).unwrap_or_else(|index| {
            self.topics.insert(index, TopicLogs { cluster, name: name.clone(), partitions: Vec::new() });
            index
        });

        let partitions = &mut self.topics[self.recent].partitions;
        for number in partitions.len() as i32..partition.partition + 1 {
            let mut log = LeaderLog::default();
            for (index, reader) in readers.iter_mut().enumerate() {
                if reader.cluster == cluster && reader.subscribes_to(name) {
                    let added = TopicPartition { topic: name.clone(), partition: number };
                    log.cursor(index, &added).set_wanted(reader, SimTime::ZERO, true);
                }
            }
            partitions.push(log);
        }
    }

    fn find(&self, cluster: ClusterId, name: &str) -> Result<usize, usize> {
        self.topics.binary_search_by(|topic| (topic.cluster, &*topic.name).cmp(&(cluster, name)))
    }

    /// Returns the logs of a topic by their numbers.
    pub fn of_topic(&mut self, cluster: ClusterId, name: &str) -> &mut [LeaderLog] {
        match self.find(cluster, name) {
            Ok(index) => &mut self.topics[index].partitions,
            Err(_) => &mut [],
        }
    }

    /// Returns the log of a partition that a client names, and that need not exist.
    pub fn existing(&mut self, cluster: ClusterId, partition: &TopicPartition) -> Option<&mut LeaderLog> {
        self.of_topic(cluster, &partition.topic).get_mut(partition.partition as usize)
    }

    pub fn cursors(&self) -> impl Iterator<Item = &ReadCursor> {
        self.topics.iter().flat_map(|topic| &topic.partitions).flat_map(|log| &log.cursors)
    }

    pub fn cursors_mut(&mut self) -> impl Iterator<Item = &mut ReadCursor> {
        self.topics.iter_mut().flat_map(|topic| &mut topic.partitions).flat_map(|log| &mut log.cursors)
    }

    pub fn cursors_of(&mut self, reader: usize) -> impl Iterator<Item = &mut ReadCursor> {
        self.cursors_mut().filter(move |cursor| cursor.reader == reader)
    }

    pub fn remove_cursors_of(&mut self, reader: usize) {
        for log in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            log.cursors.retain(|cursor| cursor.reader != reader);
        }
    }
}

impl LeaderLog {
    /// Returns the cursor of a reader, and adds it if it is new.
    #[inline(always)]
    pub fn cursor(&mut self, reader: usize, partition: &TopicPartition) -> &mut ReadCursor {
        let known = self.cursors.iter().position(|cursor| cursor.reader == reader);
        let index = known.unwrap_or_else(|| self.add_cursor(reader, partition));
        &mut self.cursors[index]
    }

    #[cold]
    fn add_cursor(&mut self, reader: usize, partition: &TopicPartition) -> usize {
        self.cursors.push(ReadCursor::new(reader, partition.clone(), self.messages.clone()));
        self.cursors.len() - 1
    }

    /// Passes records of an epoch to the cursor of a member's reader.
    #[inline(always)]
    pub fn deliver(
        &mut self,
        readers: &mut [Reader],
        member: MemberId,
        at: SimTime,
        partition: &TopicPartition,
        epoch: &TopicEpoch,
        delivery: Delivery<'_>,
    ) {
        let end = self.end_of_epoch(epoch).min(delivery.end);
        let cursor = self.cursor(member.reader, partition);
        cursor.position = cursor.position.max(Some(delivery.end));
        cursor.receive(&mut readers[member.reader], at, &Delivery { end, ..delivery });
    }

    /// Returns the offset below which this log can have records of an epoch. A consumer may still get the records of a
    /// former leader or a deleted topic, whose offsets now belong to other messages.
    #[inline(always)]
    fn end_of_epoch(&self, epoch: &TopicEpoch) -> i64 {
        if self.is_recreated && !epoch.topic_id.is_zero() && epoch.topic_id != self.topic_id {
            return 0;
        }
        if (0..self.epoch).contains(&epoch.leader_epoch) { self.epoch_start } else { i64::MAX }
    }

    #[inline(never)]
    fn truncate(&mut self, readers: &mut [Reader], at: SimTime, offset: i64) {
        if offset < self.end {
            for cursor in &mut self.cursors {
                cursor.truncate(&mut readers[cursor.reader], at, offset);
            }
        }
        self.messages = self.messages.start.min(offset)..self.messages.end.min(offset);
        self.end = offset;
    }
}

/// Returns the offset from which the next leader lacks the records of the previous one, given the epochs of both.
fn divergence(previous: &[(i32, i64)], next: &[(i32, i64)]) -> Option<i64> {
    let is_shared = |epoch: &i32| previous.binary_search_by_key(epoch, |(epoch, _)| *epoch).is_ok();
    let Some(shared) = next.iter().map(|(epoch, _)| *epoch).rfind(is_shared) else {
        // A log that retention has emptied has only its new epoch, and shows no divergence.
        return previous.first().filter(|_| next.len() > 1).map(|(_, start)| *start);
    };
    previous.iter().chain(next).filter(|(epoch, _)| *epoch > shared).map(|(_, start)| *start).min()
}

impl Readers {
    /// Ends the waits of the messages that a new leader lacks. Its log end does not show them all: after two unclean
    /// elections, it can have older records at their offsets.
    pub fn on_leader_epochs(
        &mut self,
        at: SimTime,
        cluster: ClusterId,
        partition: &TopicPartition,
        epochs: Vec<(i32, i64)>,
    ) {
        let log = self.logs.log(&mut self.readers, cluster, partition);
        if epochs.last().is_none_or(|(epoch, _)| *epoch < log.epoch) {
            return;
        }

        if let Some(offset) = divergence(&log.epochs, &epochs).filter(|offset| *offset < log.end) {
            for cursor in &mut log.cursors {
                cursor.truncate(&mut self.readers[cursor.reader], at, offset);
            }
        }
        log.epochs = epochs;
    }

    /// Begins the waits of the messages that a leader has appended.
    #[inline(never)]
    pub fn on_append(
        &mut self,
        at: SimTime,
        cluster: ClusterId,
        partition: &TopicPartition,
        batches: &[BatchMark],
    ) {
        let log = self.logs.log(&mut self.readers, cluster, partition);
        for batch in batches {
            // What a deposed leader appends never reaches a consumer.
            if batch.epoch < log.epoch {
                continue;
            }
            log.end = batch.last_offset + 1;
            let is_marker = batch.sequence < 0 && batch.producer_id != NO_PRODUCER;
            if is_marker {
                continue;
            }

            log.messages.end = log.end;
            for cursor in &mut log.cursors {
                let unread = UnreadBatch::new(batch.base_offset..log.end, at, batch.producer_id);
                cursor.append(&self.readers[cursor.reader], unread);
            }
        }
    }

    /// Handles an event of a broker, which must not be about a deleted topic.
    pub fn on_node_event(&mut self, at: SimTime, cluster: ClusterId, event: &Event) {
        let readers = &mut self.readers;
        match *event {
            Event::RecordsAppended { ref partition, ref batches, as_leader: true, .. } => {
                self.on_append(at, cluster, partition, batches);
            }
            Event::LogOpened { ref partition, topic_id: Some(topic_id), .. } => {
                self.logs.log(readers, cluster, partition).topic_id = topic_id;
            }
            Event::BecameLeader { ref partition, epoch, start_offset, .. } => {
                let log = self.logs.log(readers, cluster, partition);
                if epoch >= log.epoch {
                    log.epoch = epoch;
                    log.epoch_start = start_offset;
                    log.truncate(readers, at, start_offset);
                }
            }
            // The removed messages go on waiting: a consumer may have fetched them, or else its position will be reset.
            Event::LogStartOffsetAdvanced { ref partition, to, .. } => {
                let log = self.logs.log(readers, cluster, partition);
                log.messages.start = log.messages.start.max(to);
            }
            Event::TransactionMarkerAppended { ref partition, producer_id, commit, offset, .. } => {
                for cursor in &mut self.logs.log(readers, cluster, partition).cursors {
                    let reader = &mut readers[cursor.reader];
                    if reader.reads_committed {
                        cursor.end_transaction(reader, at, producer_id, offset, commit);
                    }
                }
            }
            _ => {}
        }
    }

    /// Ends the waits of a deleted topic's messages. Its readers go on with the next topic of that name.
    pub fn on_topic_deleted(&mut self, at: SimTime, cluster: ClusterId, topic: &str) {
        for log in self.logs.of_topic(cluster, topic) {
            log.truncate(&mut self.readers, at, 0);
            *log = LeaderLog {
                cursors: std::mem::take(&mut log.cursors),
                is_recreated: true,
                ..LeaderLog::default()
            };
        }
    }
}
