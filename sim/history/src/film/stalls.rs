//! Finds producer stalls: periods of a second or more without a response while messages were in flight.

use world::SimTime;

use super::fact::Fact;
use super::format::Kind;
use super::{Fate, Film, Message};

/// Minimum duration of a stall, in nanoseconds. Shorter pauses are normal.
const MIN_STALL_NANOS: u64 = 1_000_000_000;

/// A stall that ended with an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stall {
    since: u64,
    until: u64,
    /// The number of outstanding messages at the end of the stall.
    count: u64,
    /// The partition whose leader responded first.
    partition: Option<u32>,
}

impl Film {
    /// Adds a fact for the end of each stall.
    pub fn add_stalls(&mut self) {
        for (proc, messages) in &self.messages {
            for stall in stalls(messages) {
                let kind = Kind::Acknowledged {
                    partition: stall.partition,
                    count: stall.count,
                    since: self.micros(SimTime(stall.since)),
                };
                let cluster = stall.partition.map(|index| self.partition_clusters[index as usize]);
                self.facts.push(Fact { cluster, ..Fact::new(SimTime(stall.until), Some(*proc), kind) });
            }
        }
        self.facts.sort_by_key(|fact| fact.at);
    }
}

fn stalls(messages: &[Message]) -> Vec<Stall> {
    let mut responses: Vec<(u64, bool)> = messages
        .iter()
        .filter_map(|m| Some((m.completed?, !matches!(m.fate, Fate::Failed | Fate::Indefinite))))
        .collect();
    responses.sort_unstable();
    responses.dedup_by_key(|(at, _)| *at);
    let mut stalls = Vec::new();
    let mut previous = 0;
    for (until, acknowledged) in responses {
        if until - previous >= MIN_STALL_NANOS {
            let waiting = messages
                .iter()
                .filter(|m| m.created < until && m.created > 0 && m.completed.is_some_and(|at| at >= until));
            let since = waiting.clone().map(|m| m.created).min().unwrap_or(until).max(previous);
            if acknowledged && until - since >= MIN_STALL_NANOS {
                let partition =
                    waiting.clone().find(|m| m.completed == Some(until)).and_then(|m| m.partition);
                stalls.push(Stall { since, until, count: waiting.count() as u64, partition });
            }
        }
        previous = until;
    }
    stalls
}
