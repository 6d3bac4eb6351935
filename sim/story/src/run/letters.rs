//! The messages of a small run by name: their records in the logs, and who has read them.

use history::film::format::{Document, FilmError};

use super::group::batches;
use super::{Message, Run};
use crate::spans::Micros;
use crate::words::shortened;

/// A run with more messages than the alphabet has letters is told in counts.
const MAX_MESSAGES: usize = 26;
/// Retries can put a message into the logs several times.
const MAX_RECORDS: usize = 8 * MAX_MESSAGES;
/// A longer name is shortened, as it is in a cell of the picture.
const MAX_NAME_CHARS: usize = 11;
/// The name of a record without a value.
const NO_VALUE: &str = "∅";

/// Each list only grows at its end while a run goes on, so an index means the same in a later film of that run.
#[derive(Debug, Default)]
pub(crate) struct Letters {
    /// By producer and number. This list is the exception: use [`Letter::id`].
    pub messages: Vec<Letter>,
    pub records: Vec<Record>,
    pub readings: Vec<Reading>,
}

#[derive(Debug)]
pub(crate) struct Letter {
    pub name: String,
    pub message: Message,
}

/// The index of a message's producer, and its number there.
pub(crate) type MessageId = (usize, i64);

impl Letter {
    pub fn id(&self) -> MessageId {
        (self.message.producer, self.message.number)
    }
}

/// A record as a leader has appended it.
#[derive(Debug)]
pub(crate) struct Record {
    pub name: String,
    pub partition: usize,
    pub offset: i64,
    pub epoch: i64,
    pub appended: Micros,
    /// `None` if no producer of the film is known to have sent it.
    pub message: Option<MessageId>,
}

/// A record that a consumer has processed.
#[derive(Debug)]
pub(crate) struct Reading {
    pub process: usize,
    pub record: usize,
    pub at: Micros,
}

impl Letters {
    pub fn message(&self, id: MessageId) -> Option<&Letter> {
        self.messages.iter().find(|letter| letter.id() == id)
    }

    /// Returns true if two records are the same, or are copies of one message.
    pub fn are_alike(&self, one: usize, other: usize) -> bool {
        let message = self.records[one].message;
        one == other || message.is_some() && message == self.records[other].message
    }
}

impl Run {
    /// Returns true if a broker's log has a record. An offset and a leader epoch identify a record of a partition.
    pub(crate) fn has_record(&self, broker: i32, record: &Record, at: Micros) -> bool {
        let partition = &self.partitions[record.partition];
        // A topic that is created again uses the same offsets and epochs.
        let exists = record.appended <= at && partition.deleted(at).is_none_or(|it| it < record.appended);
        let pieces = partition.logs.get(&broker).filter(|_| exists).map(|log| log.pieces(at));
        pieces.iter().flatten().any(|piece| piece.has(record.offset, record.epoch))
    }

    /// Returns `None` if the run has too many messages to name them, or has transactions, which can take them back.
    pub(super) fn read_letters(&self, document: &Document) -> Result<Option<Letters>, FilmError> {
        let messages = self.topics.iter().flat_map(|topic| &topic.messages);
        let Some(record_count) = document.records.get("at").map(<[i64]>::len) else { return Ok(None) };
        let has_transactions = self.partitions.iter().any(|partition| partition.transactions.is_some());
        if messages.clone().count() > MAX_MESSAGES || record_count > MAX_RECORDS || has_transactions {
            return Ok(None);
        }

        let mut records = read_records(document)?;
        let mut messages =
            Vec::from_iter(messages.map(|message| Letter {
                name: self.name_of(message, &records, document),
                message: *message,
            }));
        messages.sort_by_key(Letter::id);
        for record in &mut records {
            record.message = sender_of(record, &messages);
        }

        for letter in messages.iter_mut().filter(|letter| letter.message.offset.is_none()) {
            let takeover = self.takeover_without(letter, &records);
            letter.message.lost = letter.message.lost.map(|found| takeover.map_or(found, |at| at.min(found)));
        }

        // Whole names have matched the records with their messages, and short ones go into sentences.
        let names =
            messages.iter_mut().map(|it| &mut it.name).chain(records.iter_mut().map(|it| &mut it.name));
        names.for_each(|name| *name = shortened(name, MAX_NAME_CHARS));

        let readings = self.read_readings(document, &records)?;
        Ok(Some(Letters { messages, records, readings }))
    }

    /// Returns the first time at which a broker begins to lead without a message that has been sent. With acks=0 a message
    /// has no offset, so only its name can show that.
    fn takeover_without(&self, letter: &Letter, records: &[Record]) -> Option<Micros> {
        let partition = &self.partitions[letter.message.partition?];
        let sent = letter.message.answered?;
        let copies = records.iter().filter(|record| record.message == Some(letter.id()));

        partition.commits.iter().filter(|commit| commit.at > sent).find_map(|commit| {
            let leader = commit.after.leader.filter(|_| commit.after.leader != commit.before.leader)?;
            let is_up = !self.broker(&partition.cluster, leader).at(commit.at).value.is_down();
            let has_it = copies.clone().any(|record| self.has_record(leader, record, commit.at));
            (is_up && !has_it).then_some(commit.at)
        })
    }

    fn name_of(&self, message: &Message, records: &[Record], document: &Document) -> String {
        let id = (message.producer as u64, message.number as u64);
        if let Some(named) = document.names.iter().find(|it| (u64::from(it.process), it.number) == id) {
            return named.name.clone();
        }
        if let Some(record) = records.iter().find(|it| is_at(message, it) && it.appended >= message.made) {
            return record.name.clone();
        }

        // A film lacks the value of a command's message that no broker has confirmed.
        let producer = &self.processes[message.producer].name;
        if document.command_acks.contains_key(producer) {
            format!("#{}", message.number + 1)
        } else {
            format!("{producer}-{}", message.number)
        }
    }

    fn read_readings(&self, document: &Document, records: &[Record]) -> Result<Vec<Reading>, FilmError> {
        let mut readings = Vec::new();
        for batch in batches(document)? {
            let Some(partition) = self.partitions.get(batch.partition) else { continue };
            let served_by = |broker: &i32| {
                let is_served = |(_, record): &(usize, &Record)| {
                    record.partition == batch.partition
                        && batch.offsets.contains(&record.offset)
                        && self.has_record(*broker, record, batch.polled)
                };
                Vec::from_iter(records.iter().enumerate().filter(is_served))
            };

            // A film does not say which broker has served a read. It is the leader, unless that lacks the offsets.
            let leader = partition.at(batch.polled).leader;
            let size = batch.offsets.end() - batch.offsets.start() + 1;
            let mut candidates = leader.iter().chain(&partition.brokers).map(served_by);
            let served = candidates.find(|served| served.len() as i64 == size).unwrap_or_default();

            let exit = self.processes[batch.process].next_exit(batch.polled).unwrap_or(Micros::MAX);
            for (index, record) in served {
                let at = batch.at + (record.offset - batch.offsets.start() + 1) * batch.each;
                readings.extend((at <= exit).then_some(Reading {
                    process: batch.process,
                    record: index,
                    at,
                }));
            }
        }
        Ok(readings)
    }
}

fn read_records(document: &Document) -> Result<Vec<Record>, FilmError> {
    let columns = ["at", "partition", "offset", "epoch", "value", "value_number"];
    let record = |[appended, partition, offset, epoch, value, number]: [i64; 6]| {
        let text = usize::try_from(value).ok().and_then(|index| document.texts.get(index));
        let name = match text {
            Some(text) if number >= 0 => format!("{text}{number}"),
            Some(text) => text.clone(),
            None => NO_VALUE.to_owned(),
        };
        Some(Record {
            name,
            partition: usize::try_from(partition).ok()?,
            offset,
            epoch,
            appended,
            message: None,
        })
    };
    Ok(document.rows(&document.records, columns)?.into_iter().filter_map(record).collect())
}

fn is_at(message: &Message, record: &Record) -> bool {
    message.partition == Some(record.partition) && message.offset == Some(record.offset)
}

/// Returns the message that was acknowledged at a record's offset, or else the latest one of the same name.
fn sender_of(record: &Record, letters: &[Letter]) -> Option<MessageId> {
    let namesakes = letters.iter().filter(|it| it.name == record.name && it.message.made <= record.appended);
    namesakes.max_by_key(|it| (is_at(&it.message, record), it.message.made)).map(Letter::id)
}
