//! Counts the results in one place by the messages that they name.

use std::collections::BTreeMap;

use checkers::history::Message;

use super::{RunId, Stamp};

/// The number of results for one message that are kept. Further ones are only counted.
const MAX_KEPT: usize = 64;

#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The number of results for each message, and the first ones.
    by_message: BTreeMap<Message, (u64, Vec<Tallied>)>,
    /// At index N, the number of messages with more than N results.
    levels: Vec<usize>,
    /// The number of results, including those that name no message.
    total: usize,
}

/// An acknowledged record, a line or a request.
#[derive(Clone, Copy, Debug)]
pub struct Tallied {
    pub at: Stamp,
    /// `None` if it is not known which run made it.
    pub run: Option<RunId>,
    pub fingerprint: u64,
    /// Its position among all results in the place, from 1.
    pub number: usize,
}

impl Tally {
    pub fn add(&mut self, names: &[Message], at: Stamp, run: Option<RunId>, fingerprint: u64) {
        self.total += 1;
        for message in names {
            let (count, kept) = self.by_message.entry(*message).or_insert_with(|| (0, Vec::with_capacity(1)));
            *count += 1;
            if kept.len() < MAX_KEPT {
                self.levels.resize(self.levels.len().max(kept.len() + 1), 0);
                self.levels[kept.len()] += 1;
                kept.push(Tallied { at, run, fingerprint, number: self.total });
            }
        }
    }

    /// Returns the number of results for a message, and the first ones.
    pub fn of(&self, message: Message) -> (u64, &[Tallied]) {
        self.by_message.get(&message).map_or((0, &[]), |(count, kept)| (*count, kept))
    }

    pub fn messages(&self) -> impl Iterator<Item = Message> {
        self.by_message.keys().copied()
    }

    pub fn messages_after(&self, first: Message) -> impl Iterator<Item = Message> {
        self.by_message.range(first..).map(|(message, _)| *message)
    }

    /// Returns the number of results, counting at most `limit` for each message.
    pub fn count_up_to(&self, limit: u64) -> usize {
        self.levels.iter().take(limit as usize).sum()
    }
}
