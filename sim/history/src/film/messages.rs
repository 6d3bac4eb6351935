//! Records the outcome of each message, from the events of its producer and of the readers.

use std::collections::BTreeMap;
use std::ops::Range;

use client::event::TransactionEnd;
use client::{ClientEvent, FailureOutcome, SubmittedMessage, TopicPartition};
use scenario::ClusterId;
use world::ProcId;

use super::FilmBuilder;
use super::format::MessageName;

/// The outcome of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
#[repr(u8)]
pub enum Fate {
    /// The producer has no result yet.
    #[default]
    Open,
    /// The message was acknowledged.
    Acknowledged,
    /// The send failed, and the message is definitely in no log.
    Failed,
    /// The send failed, but the message may be in a log.
    Indefinite,
    /// The message was acknowledged, and the ledger has it as lost.
    Lost,
    /// The message's transaction was committed.
    Committed,
    /// The message's transaction was aborted.
    Aborted,
}

impl Fate {
    /// The names in the JSON document, indexed by discriminant.
    pub const NAMES: [&str; 7] =
        ["open", "acknowledged", "failed", "indefinite", "lost", "committed", "aborted"];
}

impl From<FailureOutcome> for Fate {
    fn from(outcome: FailureOutcome) -> Fate {
        match outcome {
            FailureOutcome::Failed => Fate::Failed,
            FailureOutcome::Indefinite => Fate::Indefinite,
        }
    }
}

/// A produced message. Times are in nanoseconds of virtual time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Message {
    /// The time at which the message was passed to its producer.
    pub created: u64,
    /// The time at which the producer got the result, or ended without one.
    pub completed: Option<u64>,
    /// The partition, once one was chosen.
    pub partition: Option<u32>,
    /// The offset, if an acknowledgement or a read has revealed it.
    pub offset: Option<i64>,
    pub fate: Fate,
}

/// Maximum number of messages recorded for one producer. No scenario produces more.
const MAX_MESSAGES: u64 = 1 << 28;

/// The messages of all producers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Messages(pub BTreeMap<u32, Vec<Message>>);

impl Messages {
    pub fn get_mut(&mut self, proc: u32, number: u64) -> Option<&mut Message> {
        if number >= MAX_MESSAGES {
            return None;
        }
        let (all, number) = (self.0.entry(proc).or_default(), number as usize);
        if all.len() <= number {
            all.resize(number + 1, Message::default());
        }
        all.get_mut(number)
    }

    pub(super) fn update_each(
        &mut self,
        proc: u32,
        records: &[SubmittedMessage],
        mut change: impl FnMut(usize, &mut Message),
    ) {
        for (index, record) in records.iter().enumerate() {
            if let Some(message) = self.get_mut(proc, record.number) {
                message.created = record.at.0;
                change(index, message);
            }
        }
    }
}

impl FilmBuilder {
    /// Marks the lost messages that the ledger knows only by their offsets. If a writer got an offset twice, the earlier
    /// message is the lost one.
    pub fn mark_lost(
        &mut self,
        cluster: ClusterId,
        records: impl Iterator<Item = (ProcId, TopicPartition, Range<i64>)>,
    ) {
        let mut lost = BTreeMap::<(u32, Option<u32>, Option<i64>), u32>::new();
        for (writer, partition, offsets) in records {
            let partition = self.partition_indexes.get(&(cluster, partition)).copied();
            for offset in offsets {
                *lost.entry((writer.0, partition, (offset >= 0).then_some(offset))).or_default() += 1;
            }
        }
        for (writer, messages) in &mut self.messages.0 {
            for message in
                messages.iter_mut().filter(|it| matches!(it.fate, Fate::Acknowledged | Fate::Committed))
            {
                if let Some(left @ 1..) = lost.get_mut(&(*writer, message.partition, message.offset)) {
                    *left -= 1;
                    message.fate = Fate::Lost;
                }
            }
        }
    }

    /// Records the outcomes of the messages that were pending when their process ended.
    pub fn on_producer_exit(&mut self, now: u64, proc: u32, outcomes: &[(u64, FailureOutcome)]) {
        let Some(messages) = self.messages.0.get_mut(&proc) else { return };
        for (number, outcome) in outcomes {
            if let Some(message) = messages.get_mut(*number as usize) {
                message.completed = Some(now);
                message.fate = Fate::from(*outcome);
            }
        }
    }

    /// Handles a producer's event about its messages.
    pub(super) fn on_producer_event(&mut self, now: u64, proc: u32, event: &ClientEvent) {
        match event {
            ClientEvent::MessagesMade { first, count, .. } => {
                for number in *first..first + u64::from(*count) {
                    if let Some(message) = self.messages.get_mut(proc, number).filter(|m| m.created == 0) {
                        message.created = now;
                    }
                }
            }
            ClientEvent::MessageNamed { number, message } => self.film.names.push(MessageName {
                process: proc,
                number: *number,
                name: message.name.to_string(),
                key: message.key.as_deref().map(str::to_owned),
            }),
            ClientEvent::BatchSent { partition, records, .. } => {
                let partition_index = self.partition_index(partition);
                self.messages.update_each(proc, records, |_, message| message.partition = partition_index);
            }
            ClientEvent::BatchAcked { partition, base_offset, records, .. } => {
                self.completed_batches += 1;
                let partition_index = self.partition_index(partition);
                self.messages.update_each(proc, records, |index, message| {
                    message.offset = (*base_offset >= 0).then(|| base_offset + index as i64);
                    (message.partition, message.completed) = (partition_index, Some(now));
                    message.fate = Fate::Acknowledged;
                });
            }
            ClientEvent::BatchFailed { fate, records, .. } => {
                self.completed_batches += 1;
                let fate = Fate::from(*fate);
                self.messages.update_each(proc, records, |_, message| {
                    (message.completed, message.fate) = (Some(now), fate)
                });
            }
            ClientEvent::TransactionEnded { end, messages, .. } => {
                let fate = match end {
                    TransactionEnd::Committed => Fate::Committed,
                    TransactionEnd::Aborted => Fate::Aborted,
                    TransactionEnd::Indefinite => Fate::Indefinite,
                };
                for number in messages {
                    let message = self.messages.get_mut(proc, *number);
                    // A message that has failed keeps that outcome, as in the counts of its client.
                    if let Some(message) =
                        message.filter(|it| !matches!(it.fate, Fate::Failed | Fate::Indefinite))
                    {
                        message.fate = fate;
                    }
                }
            }
            _ => {}
        }
    }
}
