//! Finds producer stalls: periods of a second or more without a response while messages were in flight.

use super::fact::{Fact, Told};
use super::{Fate, Film, Message};
use crate::world::SimTime;

/// Minimum duration of a stall, in nanoseconds. Shorter pauses are normal.
const LONG: u64 = 1_000_000_000;

/// A stall that ended with an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Wait {
    since: u64,
    until: u64,
    /// The number of outstanding messages at the end of the stall.
    count: u64,
    /// The partition whose leader responded first.
    partition: Option<u32>,
}

impl Film {
    /// Adds a fact for the end of each stall.
    pub fn waits(&mut self) {
        for (proc, messages) in &self.messages {
            for wait in waits(messages) {
                let told = Told::Acknowledged {
                    partition: wait.partition,
                    count: wait.count,
                    since: SimTime(wait.since),
                };
                self.facts.push(Fact::new(SimTime(wait.until), Some(*proc), told));
            }
        }
        self.facts.sort_by_key(|fact| fact.at);
    }
}

fn waits(messages: &[Message]) -> Vec<Wait> {
    let mut answers: Vec<(u64, bool)> = messages
        .iter()
        .filter_map(|m| Some((m.answered?, !matches!(m.fate, Fate::Failed | Fate::Indefinite))))
        .collect();
    answers.sort_unstable();
    answers.dedup_by_key(|(at, _)| *at);
    let mut waits = Vec::new();
    let mut before = 0;
    for (until, acknowledged) in answers {
        if until - before >= LONG {
            let waiting = messages
                .iter()
                .filter(|m| m.made < until && m.made > 0 && m.answered.is_some_and(|at| at >= until));
            let since = waiting.clone().map(|m| m.made).min().unwrap_or(until).max(before);
            if acknowledged && until - since >= LONG {
                let partition = waiting.clone().find(|m| m.answered == Some(until)).and_then(|m| m.partition);
                waits.push(Wait { since, until, count: waiting.count() as u64, partition });
            }
        }
        before = until;
    }
    waits
}
