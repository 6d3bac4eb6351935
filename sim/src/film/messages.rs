//! Records the outcome of each message, from the events of its producer and of the readers.

use std::collections::BTreeMap;

use client::event::TransactionEnd;
use client::{ClientEvent, Made};

use super::Reel;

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
    /// The message was acknowledged, but the final read did not find it.
    Lost,
    /// The message's transaction was committed.
    Committed,
    /// The message's transaction was aborted.
    Aborted,
}

impl Fate {
    /// The names in the JSON document, indexed by discriminant.
    pub const WORDS: [&str; 7] =
        ["open", "acknowledged", "failed", "indefinite", "lost", "committed", "aborted"];
}

/// A produced message. Times are in nanoseconds of virtual time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Message {
    /// The time at which the message was passed to its producer.
    pub made: u64,
    /// The time at which the producer got the result.
    pub answered: Option<u64>,
    /// The partition, once one was chosen.
    pub partition: Option<u32>,
    /// The offset, if an acknowledgement or a read has revealed it.
    pub offset: Option<i64>,
    pub fate: Fate,
}

/// Maximum number of messages recorded for one producer. No scenario produces more.
const MOST: u64 = 1 << 28;

/// The messages of all producers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Messages(pub BTreeMap<u32, Vec<Message>>);

impl Messages {
    pub fn of(&mut self, proc: u32, number: u64) -> Option<&mut Message> {
        if number >= MOST {
            return None;
        }
        let (all, number) = (self.0.entry(proc).or_default(), number as usize);
        if all.len() <= number {
            all.resize(number + 1, Message::default());
        }
        all.get_mut(number)
    }

    fn each(&mut self, proc: u32, records: &[Made], mut change: impl FnMut(usize, &mut Message)) {
        for (at, made) in records.iter().enumerate() {
            if let Some(message) = self.of(proc, made.number) {
                message.made = made.at.0;
                change(at, message);
            }
        }
    }
}

impl Reel {
    /// Handles a producer's event about its messages.
    pub(super) fn producer_event(&mut self, now: u64, proc: u32, event: &ClientEvent) {
        match event {
            ClientEvent::MessagesMade { first, count, .. } => {
                for number in *first..first + u64::from(*count) {
                    if let Some(message) = self.messages.of(proc, number).filter(|m| m.made == 0) {
                        message.made = now;
                    }
                }
            }
            ClientEvent::BatchSent { partition, records, .. } => {
                let place = self.place(partition);
                self.messages.each(proc, records, |_, message| message.partition = place);
            }
            ClientEvent::BatchAcked { partition, base_offset, records } => {
                let place = self.place(partition);
                self.messages.each(proc, records, |at, message| {
                    message.offset = (*base_offset >= 0).then(|| base_offset + at as i64);
                    (message.partition, message.answered) = (place, Some(now));
                    message.fate = Fate::Acknowledged;
                });
            }
            ClientEvent::BatchFailed { fate, records, .. } => {
                let fate = match fate {
                    client::Fate::Failed => Fate::Failed,
                    client::Fate::Indefinite => Fate::Indefinite,
                };
                self.messages
                    .each(proc, records, |_, message| (message.answered, message.fate) = (Some(now), fate));
            }
            ClientEvent::TransactionEnded { end, messages, .. } => {
                let fate = match end {
                    TransactionEnd::Committed => Fate::Committed,
                    TransactionEnd::Aborted => Fate::Aborted,
                    TransactionEnd::Indefinite => Fate::Indefinite,
                };
                for number in messages {
                    if let Some(message) = self.messages.of(proc, *number) {
                        message.fate = fate;
                    }
                }
            }
            _ => {}
        }
    }
}
