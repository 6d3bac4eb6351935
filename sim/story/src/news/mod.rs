//! What has happened in a part of a run, and what waits at its end. `page/src/film/news.ts` has the type.
//!
//! News is data. Each kind of statement is the key of one of the page's labels, and its fields fill the placeholders.
//!
//! 1. `events` lists all that has happened in the run.
//! 2. [`Progress`] leaves out what has been reported before.
//! 3. `changes` turns the remaining events into statements that are true at the end of the part.
//! 4. `waits` chooses, for everything that waits then, the cause that a beginner should be given.

mod changes;
mod events;
mod statement;
mod waits;

use std::collections::BTreeMap;

use serde::Serialize;

use crate::run::Run;
use crate::spans::Micros;
use events::{Event, Total};
pub use statement::{Change, Rank, Statement, WaitReason};

/// The statements about a part of a run. Each list begins with the most important one.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct News {
    pub changes: Vec<RankedChange>,
    /// Who waits, in a few words.
    pub summary: Option<Statement<WaitReason>>,
    /// What each message waits for.
    pub reasons: Vec<Statement<WaitReason>>,
    /// What partitions and consumers wait for, the faults behind all waits, and the timers that run.
    pub details: Vec<Statement<WaitReason>>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RankedChange {
    pub rank: Rank,
    #[serde(flatten)]
    pub statement: Statement<Change>,
}

/// How often each event has happened, as far as a run has been reported.
///
/// While a run goes on, a time cannot separate old events from new ones:
///
/// 1. All brokers lose power at 5 s, and with it the last copy of B.
/// 2. The checkers find the loss at 20 s, when a leader is back. It is new then, but it is dated 5 s.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    events: BTreeMap<Event, usize>,
    totals: BTreeMap<Total, usize>,
}

impl Progress {
    /// Adds what `other` has. A loss is in doubt while its partition has no leader, and must not become new again.
    pub fn include(&mut self, other: Progress) {
        raise(&mut self.events, other.events);
        raise(&mut self.totals, other.totals);
    }

    /// Keeps only what `other` has too.
    pub fn limit_to(&mut self, other: &Progress) {
        lower(&mut self.events, &other.events);
        lower(&mut self.totals, &other.totals);
    }
}

fn raise<K: Ord>(counts: &mut BTreeMap<K, usize>, others: BTreeMap<K, usize>) {
    for (key, other) in others {
        let count = counts.entry(key).or_default();
        *count = other.max(*count);
    }
}

fn lower<K: Ord>(counts: &mut BTreeMap<K, usize>, others: &BTreeMap<K, usize>) {
    for (key, count) in counts {
        *count = count_of(others, key).min(*count);
    }
}

fn count_of<K: Ord>(counts: &BTreeMap<K, usize>, key: &K) -> usize {
    counts.get(key).copied().unwrap_or(0)
}

/// Returns what has happened up to a time beyond `reported`, and the progress that includes it.
pub(crate) fn until(run: &Run, reported: &Progress, until: Micros, target: Option<&str>) -> (News, Progress) {
    let (events, progress) = events_beyond(run, reported, until);
    let has_grown = |(total, count): &(&Total, &usize)| **count > count_of(&reported.totals, total);
    let totals = Vec::from_iter(progress.totals.iter().filter(has_grown).map(|(it, count)| (it, *count)));

    let changes = changes::of(run, &events, &totals, until, target);
    let ranked = |statement: Statement<Change>| RankedChange { rank: statement.what.rank(), statement };
    let news = News { changes: changes.into_iter().map(ranked).collect(), ..waits::at(run, until) };
    (news, progress)
}

/// Returns the events up to a time that `reported` lacks, in their order, and the progress of all events until then.
fn events_beyond(run: &Run, reported: &Progress, until: Micros) -> (Vec<Event>, Progress) {
    let mut progress = Progress { events: BTreeMap::new(), totals: events::totals(run, until) };
    let mut new = Vec::new();
    for event in events::until(run, until) {
        let count = progress.events.entry(event.clone()).or_default();
        *count += 1;
        if *count > count_of(&reported.events, &event) {
            new.push(event);
        }
    }
    (new, progress)
}

/// Returns the progress of having reported everything up to a time.
pub(crate) fn progress(run: &Run, until: Micros) -> Progress {
    events_beyond(run, &Progress::default(), until).1
}
