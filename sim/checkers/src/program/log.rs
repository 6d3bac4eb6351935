//! The committed records that the final reader found, and the Produce request that wrote each of them.

use std::collections::{BTreeMap, VecDeque};

use client::WholeRecord;
use wire::sorted::{ColdSort, SortedSet};
use wire::{ErrorCode, TopicPartition};
use world::SimTime;

use super::ClusterEvidence;
use super::journal::{Answer, Attempt, Journal, SentRecord, fingerprint, key_hash, quotation};
use super::names::MessageNames;
use crate::history::Message;

#[derive(Clone, Debug, Default)]
pub struct FinalLog(BTreeMap<TopicPartition, BTreeMap<i64, LogRecord>>);

#[derive(Clone, Debug)]
pub struct LogRecord {
    pub fingerprint: u64,
    pub create_time: Option<i64>,
    /// The key's hash, and its beginning as text.
    pub key: Option<(u64, String)>,
    /// The messages that the record names as a result.
    pub names: Vec<Message>,
    /// The messages that the record is as an input.
    pub identity: Vec<Message>,
    /// The programs that need no result for it, because of their `only`.
    pub filtered_by: Vec<usize>,
}

impl LogRecord {
    fn is(&self, sent: &SentRecord) -> bool {
        self.fingerprint == sent.fingerprint
            && self.create_time.is_none_or(|time| sent.create_time == Some(time))
    }
}

impl FinalLog {
    pub fn add(
        &mut self,
        names: &MessageNames,
        journals: &[Journal],
        partition: &TopicPartition,
        record: &WholeRecord,
    ) {
        let filters = |index: &usize| {
            let input = &journals[*index].input;
            input.topic.as_ref() == Some(&partition.topic) && input.filters(&record.value)
        };
        let entry = LogRecord {
            fingerprint: fingerprint(record),
            create_time: record.create_time,
            key: key_hash(record).map(|hash| (hash, quotation(&record.key))),
            names: names.in_result(record),
            identity: names.in_input(record),
            filtered_by: (0..journals.len()).filter(filters).collect(),
        };
        self.0.entry(partition.clone()).or_default().insert(record.offset, entry);
    }

    /// Returns the records of a topic, by partition and offset.
    pub fn records<'a>(
        &'a self,
        topic: &str,
    ) -> impl Iterator<Item = (&'a TopicPartition, i64, &'a LogRecord)> + use<'a> {
        let partitions =
            self.0.range(TopicPartition::new(topic, i32::MIN)..=TopicPartition::new(topic, i32::MAX));
        partitions.flat_map(|(partition, records)| {
            records.iter().map(move |(offset, record)| (partition, *offset, record))
        })
    }

    pub fn get(&self, partition: &TopicPartition, offset: i64) -> Option<&LogRecord> {
        self.0.get(partition)?.get(&offset)
    }
}

/// One record of one attempt of one program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SendId {
    pub journal: usize,
    pub attempt: usize,
    pub record: usize,
}

/// The state in the final log of a record that a program sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The final read found it at this offset.
    Found(i64),
    /// The record was written at this offset, where retention or compaction may have removed it.
    Removed(i64),
    /// The final read cannot show whether it was written.
    Unknown,
    /// The record is not among the committed records.
    Absent,
}

/// The ties between the records that programs sent and those in the log.
#[derive(Debug, Default)]
pub struct Placement {
    fates: BTreeMap<SendId, Fate>,
    origins: BTreeMap<(TopicPartition, i64), SendId>,
}

/// Returns all records that a program has sent.
pub fn sends(
    index: usize,
    journal: &Journal,
) -> impl Iterator<Item = (SendId, &Attempt, &SentRecord)> + Clone {
    journal.output.attempts.iter().enumerate().flat_map(move |(number, attempt)| {
        let id = move |record| SendId { journal: index, attempt: number, record };
        attempt.records.iter().enumerate().map(move |(record, sent)| (id(record), attempt, sent))
    })
}

pub(crate) fn all_sends(journals: &[Journal]) -> impl Iterator<Item = (SendId, &Attempt, &SentRecord)> {
    journals.iter().enumerate().flat_map(|(index, journal)| sends(index, journal))
}

/// A broker's statement that a record is at an offset: the response to a Produce or to a Fetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    pub partition: TopicPartition,
    pub offset: i64,
    pub broker: i32,
    /// The time of the response.
    pub at: SimTime,
}

pub fn acknowledgement(id: SendId, attempt: &Attempt) -> Option<Acknowledgement> {
    let Answer::Acked { at, .. } = attempt.answer else { return None };
    let (partition, offset) = (attempt.partition.clone(), acked_offset(id, attempt)?);
    Some(Acknowledgement { partition, offset, broker: attempt.broker, at: at.time })
}

/// Returns the offset at which a record was acknowledged.
pub(crate) fn acked_offset(id: SendId, attempt: &Attempt) -> Option<i64> {
    match attempt.answer {
        Answer::Acked { offset: base @ 0.., .. } => base.checked_add(id.record as i64),
        _ => None,
    }
}

/// The offset of the last record with each key, by partition.
type LastOfKey<'a> = BTreeMap<(&'a TopicPartition, Option<u64>), i64>;

impl Placement {
    pub fn new(journals: &[Journal], log: &FinalLog, cluster: &dyn ClusterEvidence) -> Placement {
        let mut placement = Placement::default();
        let last_of_key = placement.tie_all(journals, log, cluster);
        let compacted: SortedSet<&str> =
            log.0.keys().map(|at| &*at.topic).filter(|topic| cluster.may_compact(topic)).collect();
        for (id, attempt, sent) in all_sends(journals) {
            let partition = &attempt.partition;
            let may_be_replaced = sent.key.is_some() && compacted.contains(&*partition.topic);
            let is_replaced = |offset: i64| {
                let is_superseded =
                    may_be_replaced && last_of_key.get(&(partition, sent.key)) > Some(&offset);
                log.get(partition, offset).is_none()
                    && (is_superseded || cluster.was_cleaned(partition, offset))
            };
            let is_confirmed = journals[id.journal].output.is_confirmed(attempt);
            placement.fates.entry(id).or_insert_with(|| {
                match (cluster.final_read(partition), acked_offset(id, attempt)) {
                    (Some(read), Some(offset)) if offset < read.start || is_replaced(offset) => {
                        if is_confirmed {
                            Fate::Removed(offset)
                        } else {
                            Fate::Unknown
                        }
                    }
                    (Some(read), Some(offset)) if read.complete || offset < read.end => Fate::Absent,
                    (Some(read), None) if read.complete && read.start == 0 && !may_be_replaced => {
                        Fate::Absent
                    }
                    // The final read leaves out a partition that does not exist.
                    (None, None) => Fate::Absent,
                    _ => Fate::Unknown,
                }
            });
        }
        placement
    }

    /// Finds the sends that are in the log: by their acknowledged offsets, and the rest by their content.
    fn tie_all<'a>(
        &mut self,
        journals: &'a [Journal],
        log: &'a FinalLog,
        cluster: &dyn ClusterEvidence,
    ) -> LastOfKey<'a> {
        let (mut last_of_key, mut unplaced) = (LastOfKey::new(), Vec::new());
        for (id, attempt, sent) in all_sends(journals) {
            let partition = &attempt.partition;
            let Some(ack) = acknowledgement(id, attempt) else {
                unplaced.push((doubt(&journals[id.journal], attempt), id, partition, sent));
                continue;
            };
            last_of_key.insert((partition, sent.key), ack.offset);
            // An equal record may have taken the offset since, or retention may have passed it.
            if cluster.was_dropped(&ack) {
                self.fates.insert(id, Fate::Absent);
            } else if log.get(partition, ack.offset).is_some_and(|record| record.is(sent)) {
                self.tie(id, partition, ack.offset);
            }
        }
        unplaced.cold_sort_by_key(|(doubt, id, ..)| (*doubt, *id));
        // A record whose timestamp the broker has replaced matches a send with any timestamp, so each send is listed twice.
        let mut candidates: BTreeMap<_, VecDeque<SendId>> = BTreeMap::new();
        for (_, id, partition, sent) in unplaced {
            for time in [None, sent.create_time] {
                candidates.entry((partition, sent.fingerprint, time)).or_default().push_back(id);
            }
        }
        for (partition, records) in &log.0 {
            let written = cluster.observed_offsets(partition);
            for (offset, record) in records {
                let key = record.key.as_ref().map(|(hash, _)| *hash);
                let last = last_of_key.entry((partition, key)).or_insert(*offset);
                *last = (*last).max(*offset);
                if written.contains(offset)
                    && self.origin(partition, *offset).is_none()
                    && let Some(sends) =
                        candidates.get_mut(&(partition, record.fingerprint, record.create_time))
                    && let Some(id) =
                        std::iter::from_fn(|| sends.pop_front()).find(|id| !self.fates.contains_key(id))
                {
                    self.tie(id, partition, *offset);
                }
            }
        }
        last_of_key
    }

    fn tie(&mut self, id: SendId, partition: &TopicPartition, offset: i64) {
        self.fates.insert(id, Fate::Found(offset));
        self.origins.insert((partition.clone(), offset), id);
    }

    pub fn fate(&self, id: SendId) -> Fate {
        self.fates.get(&id).copied().unwrap_or(Fate::Unknown)
    }

    /// Returns the send that wrote a record, if a program did.
    pub fn origin(&self, partition: &TopicPartition, offset: i64) -> Option<SendId> {
        self.origins.get(&(partition.clone(), offset)).copied()
    }
}

/// Ranks attempts with the same record by how unlikely it is that they wrote a committed copy of it.
fn doubt(journal: &Journal, attempt: &Attempt) -> (bool, u8) {
    let is_aborted =
        attempt.transaction.is_some_and(|index| !journal.output.transactions[index].commit_requested);
    let rank = match attempt.answer {
        Answer::Error {
            error: ErrorCode::REQUEST_TIMED_OUT | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
            ..
        } => 0,
        Answer::Acked { .. } | Answer::None => 1,
        // A leader that resigns also gives this error for records that it has appended.
        Answer::Error { error: ErrorCode::NOT_LEADER_OR_FOLLOWER, .. } => 2,
        Answer::Error { .. } => 3,
    };
    (is_aborted, rank)
}
