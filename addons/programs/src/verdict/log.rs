//! The committed records that the final reader found, and the Produce request that wrote each of them.
//!
//! A check of outside clients has millions of records, so what is kept for each is small and in flat arrays.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use checkers::evidence::terms::Acknowledgement;
use checkers::history::{Content, Message};
use checkers::suite::Checkers;
use checkers::translation::CheckerInput;
use client::WholeRecord;
use wire::{ErrorCode, TopicPartition};

use super::journal::{Answer, Attempt, Journal, SentRecord, fingerprint, key_hash, quotation};
use super::last_values::LastValues;
use super::names::MessageNames;

const RESTAMPED: i64 = i64::MIN;

#[derive(Clone, Debug, Default)]
pub struct FinalLog {
    /// The records of each partition, in the order of their offsets.
    partitions: BTreeMap<TopicPartition, Vec<LogRecord>>,
    pub last_values: LastValues,
}

#[derive(Clone, Debug)]
pub struct LogRecord {
    pub offset: i64,
    pub fingerprint: u64,
    /// `RESTAMPED` if the broker has replaced the timestamp. An `Option` would take eight more bytes.
    create_time: i64,
    key: Option<NonZeroU64>,
    role: Role,
}

// Together with the tables of `Placement`, these sizes are the memory of a check for each message.
const _: () = assert!(size_of::<LogRecord>() <= 48 && size_of::<SentRecord>() <= 48);

/// The meaning of a record for the guarantees.
#[derive(Clone, Debug)]
enum Role {
    None,
    /// The usual case, which needs no allocation.
    One {
        message: Message,
        is_name: bool,
        is_identity: bool,
    },
    Any(Box<FullRole>),
}

#[derive(Clone, Debug)]
struct FullRole {
    /// The record's names, followed by its identity.
    messages: Box<[Message]>,
    name_count: usize,
    key: Option<(u64, String)>,
    filtered_by: Box<[usize]>,
}

impl LogRecord {
    /// Returns the record without a role.
    pub fn new(record: &WholeRecord) -> LogRecord {
        LogRecord {
            offset: record.offset,
            fingerprint: fingerprint(record),
            create_time: record.create_time.unwrap_or(RESTAMPED),
            key: key_hash(&record.key),
            role: Role::None,
        }
    }

    /// Returns the producer's timestamp, unless the broker has replaced it.
    pub fn create_time(&self) -> Option<i64> {
        (self.create_time != RESTAMPED).then_some(self.create_time)
    }

    pub fn content(&self) -> (i64, Content) {
        (self.offset, Content { fingerprint: self.fingerprint, create_time: self.create_time() })
    }

    /// Returns the messages that the record names as a result.
    pub fn names(&self) -> &[Message] {
        match &self.role {
            Role::One { message, is_name: true, .. } => std::slice::from_ref(message),
            Role::Any(role) => &role.messages[..role.name_count],
            _ => &[],
        }
    }

    /// Returns the messages that the record is as an input.
    pub fn identity(&self) -> &[Message] {
        match &self.role {
            Role::One { message, is_identity: true, .. } => std::slice::from_ref(message),
            Role::Any(role) => &role.messages[role.name_count..],
            _ => &[],
        }
    }

    /// Returns the key's hash and its beginning as text, if the record is an input of an `ordered` delivery.
    pub fn ordering_key(&self) -> Option<&(u64, String)> {
        if let Role::Any(role) = &self.role { role.key.as_ref() } else { None }
    }

    /// Returns whether a program needs no result for the record, because of its `only`.
    pub fn is_filtered_by(&self, program: usize) -> bool {
        matches!(&self.role, Role::Any(role) if role.filtered_by.contains(&program))
    }

    pub fn is(&self, sent: &SentRecord) -> bool {
        self.fingerprint == sent.fingerprint
            && self.create_time().is_none_or(|time| sent.create_time == Some(time))
    }
}

impl FinalLog {
    pub fn add(
        &mut self,
        names: &MessageNames,
        journals: &[Journal],
        partition: &TopicPartition,
        stored: &WholeRecord,
        record: &WholeRecord,
    ) {
        let reads = |journal: &Journal| journal.input.topics.contains(&partition.topic);
        let filters =
            |index: &usize| reads(&journals[*index]) && journals[*index].input.filters(&record.value);
        let orders =
            |journal: &Journal| reads(journal) && journal.delivery.as_ref().is_some_and(|it| it.ordered);
        // `record` is the decoded form, but requests are matched by the bytes that they had.
        let mut entry = LogRecord::new(stored);
        let (names, identity) = (names.in_result(&partition.topic, record), names.in_input(record));
        let messages = [&names[..], &identity].concat();
        if let Some(&message) = messages.first() {
            let hash = entry.key.filter(|_| journals.iter().any(orders));
            let key = hash.map(|hash| (hash.get(), quotation(&record.key)));
            let filtered_by: Box<[usize]> = (0..journals.len()).filter(filters).collect();
            let is_usual =
                key.is_none() && filtered_by.is_empty() && messages.iter().all(|it| *it == message);
            entry.role = if is_usual {
                Role::One { message, is_name: !names.is_empty(), is_identity: !identity.is_empty() }
            } else {
                Role::Any(Box::new(FullRole {
                    messages: messages.into(),
                    name_count: names.len(),
                    key,
                    filtered_by,
                }))
            };
        }
        self.last_values.add(partition, record);
        let records = self.partitions.entry(partition.clone()).or_default();
        match position(records, entry.offset) {
            Ok(index) => records[index] = entry,
            Err(index) => records.insert(index, entry),
        }
    }

    /// Sets all records of a partition.
    pub fn insert(&mut self, partition: TopicPartition, records: Vec<LogRecord>) {
        assert!(records.is_sorted_by_key(|record| record.offset));
        self.partitions.insert(partition, records);
    }

    /// Returns the records of a topic, by partition and offset.
    pub fn records<'a>(
        &'a self,
        topic: &str,
    ) -> impl Iterator<Item = (&'a TopicPartition, i64, &'a LogRecord)> + use<'a> {
        let partitions = self
            .partitions
            .range(TopicPartition::new(topic, i32::MIN)..=TopicPartition::new(topic, i32::MAX));
        partitions.flat_map(|(partition, records)| {
            records.iter().map(move |record| (partition, record.offset, record))
        })
    }

    /// Passes all records to the checkers.
    pub fn report(&self, checkers: &mut CheckerInput<'_>) {
        for (partition, records) in &self.partitions {
            checkers.on_final_contents(partition, records.iter().map(LogRecord::content));
        }
    }

    pub fn get(&self, partition: &TopicPartition, offset: i64) -> Option<&LogRecord> {
        let records = self.partitions.get(partition)?;
        Some(&records[position(records, offset).ok()?])
    }
}

fn position(records: &[LogRecord], offset: i64) -> Result<usize, usize> {
    records.binary_search_by_key(&offset, |record| record.offset)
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
    /// By journal, attempt and record. `None` only during the construction.
    fates: Vec<Vec<Vec<Option<Fate>>>>,
    /// The send of each record of the log, at the record's index.
    origins: BTreeMap<TopicPartition, Vec<Option<PackedId>>>,
}

/// A [`SendId`] in half the space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PackedId([u32; 3]);

impl PackedId {
    pub fn new(id: SendId) -> PackedId {
        let narrow = |index| u32::try_from(index).expect("four billion sends do not fit into memory");
        PackedId([id.journal, id.attempt, id.record].map(narrow))
    }

    pub fn unpack(self) -> SendId {
        let [journal, attempt, record] = self.0.map(|index| index as usize);
        SendId { journal, attempt, record }
    }
}

/// Returns all records that a program has sent.
pub fn sends(
    index: usize,
    journal: &Journal,
) -> impl Iterator<Item = (SendId, &Attempt, &SentRecord)> + Clone {
    (0..journal.output.attempts.len()).flat_map(move |number| sends_of(index, journal, number))
}

/// Returns the records of a program's attempt `number`.
pub fn sends_of(
    index: usize,
    journal: &Journal,
    number: usize,
) -> impl Iterator<Item = (SendId, &Attempt, &SentRecord)> + Clone {
    let attempt = &journal.output.attempts[number];
    let id = move |record| SendId { journal: index, attempt: number, record };
    attempt.records.iter().enumerate().map(move |(record, sent)| (id(record), attempt, sent))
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

/// A send without an acknowledged offset. The order is that in which sends are tied to equal records.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// The fingerprint and the timestamp of the records that it matches.
    content: (u64, Option<i64>),
    doubt: (bool, u8),
    id: PackedId,
    is_used: bool,
}

/// The sends to one partition, and its records.
struct PartitionSends<'a> {
    journals: &'a [Journal],
    cluster: &'a Checkers,
    partition: &'a TopicPartition,
    /// The indexes of the journal and of the attempt.
    attempts: Vec<(usize, usize)>,
    records: &'a [LogRecord],
}

impl PartitionSends<'_> {
    fn sends(&self) -> impl Iterator<Item = (SendId, &Attempt, &SentRecord)> + Clone {
        self.attempts.iter().flat_map(|&(index, number)| sends_of(index, &self.journals[index], number))
    }

    /// Returns the offset of the last record with each key, sorted by the keys.
    fn last_of_keys(&self) -> Vec<(NonZeroU64, i64)> {
        let acked = self.sends().filter_map(|(id, attempt, sent)| sent.key.zip(acked_offset(id, attempt)));
        // Offsets can go back, so it is the last acknowledgement that counts and not the highest.
        let mut last = Vec::from_iter(acked);
        last.reverse();
        last.sort_by_key(|(key, _)| *key);
        last.dedup_by_key(|(key, _)| *key);
        last.extend(self.records.iter().filter_map(|record| Some((record.key?, record.offset))));
        last.sort_unstable_by_key(|(key, offset)| (*key, std::cmp::Reverse(*offset)));
        last.dedup_by_key(|(key, _)| *key);
        last
    }

    /// Returns the sorted candidates.
    fn candidates(&self) -> Vec<Candidate> {
        let unplaced = self.sends().filter(|(id, attempt, _)| acked_offset(*id, attempt).is_none());
        // A record whose timestamp the broker has replaced matches a send with any timestamp.
        let is_restamped = self.records.iter().any(|record| record.create_time().is_none());
        let mut candidates = Vec::with_capacity(unplaced.clone().count());
        for (id, attempt, sent) in unplaced {
            let (doubt, id) = (doubt(&self.journals[id.journal], attempt), PackedId::new(id));
            let candidate = |time| Candidate { content: (sent.fingerprint, time), doubt, id, is_used: false };
            candidates.push(candidate(sent.create_time));
            candidates.extend(is_restamped.then(|| candidate(None)));
        }
        candidates.sort_unstable();
        candidates
    }
}

impl Placement {
    pub fn new(journals: &[Journal], log: &FinalLog, cluster: &Checkers) -> Placement {
        let mut placement = Placement::default();
        let mut partitions: BTreeMap<&TopicPartition, Vec<(usize, usize)>> = BTreeMap::new();
        for (index, journal) in journals.iter().enumerate() {
            let attempts = &journal.output.attempts;
            placement.fates.push(attempts.iter().map(|attempt| vec![None; attempt.records.len()]).collect());
            for (number, attempt) in attempts.iter().enumerate() {
                partitions.entry(&attempt.partition).or_default().push((index, number));
            }
        }
        for (partition, attempts) in partitions {
            let records = log.partitions.get(partition).map_or(&[][..], Vec::as_slice);
            let sends = PartitionSends { journals, cluster, partition, attempts, records };
            placement.tie(&sends);
            let has_records = log.records(&partition.topic).next().is_some();
            placement.settle(&sends, has_records && cluster.may_compact(&partition.topic));
        }
        placement
    }

    /// Finds the sends that are in the log: by their acknowledged offsets, and the rest by their content.
    fn tie(&mut self, sends: &PartitionSends<'_>) {
        let PartitionSends { cluster, partition, records, .. } = *sends;
        let mut origins = vec![None; records.len()];
        for (id, attempt, sent) in sends.sends() {
            let Some(ack) = acknowledgement(id, attempt) else { continue };
            // An equal record may have taken the offset since, or retention may have passed it.
            if cluster.was_dropped(&ack) {
                *self.fate_mut(id) = Some(Fate::Absent);
            } else if let Ok(index) = position(records, ack.offset)
                && (records[index].is(sent)
                    || attempt.may_have_earlier_time() && records[index].fingerprint == sent.fingerprint)
            {
                *self.fate_mut(id) = Some(Fate::Found(ack.offset));
                origins[index] = Some(PackedId::new(id));
            }
        }
        let (mut candidates, written) = (sends.candidates(), cluster.observed_offsets(partition));
        for (record, origin) in records.iter().zip(&mut origins) {
            if origin.is_some() || !written.contains(&record.offset) {
                continue;
            }
            // Among the candidates with one content, the used ones come first.
            let content = (record.fingerprint, record.create_time());
            let first =
                candidates.partition_point(|it| it.content < content || it.content == content && it.is_used);
            for candidate in candidates[first..].iter_mut().take_while(|it| it.content == content) {
                candidate.is_used = true;
                if let fate @ None = self.fate_mut(candidate.id.unpack()) {
                    *fate = Some(Fate::Found(record.offset));
                    *origin = Some(candidate.id);
                    break;
                }
            }
        }
        self.origins.insert(partition.clone(), origins);
    }

    /// Decides the fates of the sends that are not in the log.
    fn settle(&mut self, sends: &PartitionSends<'_>, is_compacted: bool) {
        let PartitionSends { journals, cluster, partition, records, .. } = *sends;
        let last_of_keys = std::cell::LazyCell::new(|| sends.last_of_keys());
        let last_of = |key: NonZeroU64| {
            let index = last_of_keys.binary_search_by_key(&key, |(key, _)| *key).ok()?;
            Some(last_of_keys[index].1)
        };
        for (id, attempt, sent) in sends.sends() {
            let key = sent.key.filter(|_| is_compacted);
            let is_replaced = |offset: i64| {
                position(records, offset).is_err()
                    && (cluster.was_cleaned(partition, offset) || key.and_then(last_of) > Some(offset))
            };
            let is_confirmed = journals[id.journal].output.is_confirmed(attempt);
            self.fate_mut(id).get_or_insert_with(|| {
                match (cluster.final_read(partition), acked_offset(id, attempt)) {
                    (Some(read), Some(offset)) if offset < read.start || is_replaced(offset) => {
                        if is_confirmed {
                            Fate::Removed(offset)
                        } else {
                            Fate::Unknown
                        }
                    }
                    (Some(read), Some(offset)) if read.complete || offset < read.end => Fate::Absent,
                    (Some(read), None) if read.complete && read.start == 0 && key.is_none() => Fate::Absent,
                    // The final read leaves out a partition that does not exist.
                    (None, None) => Fate::Absent,
                    _ => Fate::Unknown,
                }
            });
        }
    }

    fn fate_mut(&mut self, id: SendId) -> &mut Option<Fate> {
        &mut self.fates[id.journal][id.attempt][id.record]
    }

    pub fn fate(&self, id: SendId) -> Fate {
        self.fates[id.journal][id.attempt][id.record].expect("every send is settled")
    }

    /// Returns the send that wrote a record of `log`, if a program did.
    pub fn origin(&self, log: &FinalLog, partition: &TopicPartition, offset: i64) -> Option<SendId> {
        let index = position(log.partitions.get(partition)?, offset).ok()?;
        self.origins.get(partition)?[index].map(PackedId::unpack)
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
