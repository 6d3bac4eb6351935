//! Follows how a program reacts to a fault while the run goes on, for the condition `reacts`.
//!
//! The answers only end waits, and decide no verdict. A wait can last minutes and follow thousands of inputs, so a
//! [`ReactionWatch`] never returns to an input that it has found finished or safe.

use std::collections::BTreeMap;

use account::PlaceRole;
use checkers::history::Message;
use wire::TopicPartition;
use wire::sans_io::Nanos;
use world::SimTime;

use super::Programs;
use super::journal::{Arrival, Journal, PartitionId, Stamp};
use super::progress::Progress;

/// A committed input that has lacked a result for this long is held back, even if no request shows where.
const HELD_BACK_AFTER: Nanos = Nanos::from_secs(1);

/// The number of later inputs that are searched for a result which shows that an input was filtered.
const LOOKAHEAD: usize = 256;

/// Follows one program from the moment of its creation.
#[derive(Clone, Debug)]
pub struct ReactionWatch {
    program: usize,
    /// The number of runs that had a successor already when the watch began.
    earlier_ends: usize,
    /// The last event of any program that the watch has seen.
    seen: Option<Stamp>,
    seen_arrivals: usize,
    seen_attempts: usize,
    /// The number of arrivals before the first unfinished one.
    finished: usize,
    /// The inputs that a crash could lose once they are committed, by partition and offset. Each has the time at which
    /// it was found committed. HTTP requests have no partition.
    exposed: BTreeMap<Option<PartitionId>, BTreeMap<Arrival, Option<SimTime>>>,
    /// The latest attempt of each record that was seen without an acknowledgement, by input and fingerprint.
    open_writes: BTreeMap<(Message, u64), usize>,
    /// The first committed input that counts as held back, and the time from which it does.
    early_commit: Option<(SimTime, Message)>,
}

impl ReactionWatch {
    /// Returns `None` unless `name` is a program with a delivery that has been started.
    pub fn new(programs: &Programs, name: &str) -> Option<ReactionWatch> {
        let is_it = |it: &Journal| it.name == name && it.delivery.is_some() && !it.runs.is_empty();
        let program = programs.journals.iter().position(is_it)?;
        let journal = &programs.journals[program];
        Some(ReactionWatch {
            program,
            earlier_ends: journal.runs.len() - journal.latest.len(),
            seen: None,
            seen_arrivals: 0,
            seen_attempts: 0,
            finished: 0,
            exposed: BTreeMap::new(),
            open_writes: BTreeMap::new(),
            early_commit: None,
        })
    }

    /// Returns the number of instances that have been started.
    pub fn instances(&self, programs: &Programs) -> usize {
        programs.journals[self.program].latest.len()
    }

    /// Returns how often instances have ended since the watch began. One that was down then counts too.
    pub fn ends(&self, programs: &Programs) -> usize {
        let journal = &programs.journals[self.program];
        let running = journal.latest.values().filter(|run| journal.is_alive(**run)).count();
        journal.runs.len() - running - self.earlier_ends
    }

    /// Returns whether all inputs that the program has received are finished.
    pub fn has_finished(&mut self, programs: &Programs) -> bool {
        self.update(programs);
        self.sees_all_results(programs) && self.finished == self.seen_arrivals
    }

    /// Returns false if only the end of the run shows some of the program's results.
    pub fn sees_all_results(&self, programs: &Programs) -> bool {
        let journal = &programs.journals[self.program];
        let delivery = journal.delivery.as_ref().expect("only a program with a delivery is watched");
        delivery.commands().next().is_none() && delivery.state.is_empty() && delivery.response_id.is_none()
    }

    /// Returns whether the program has received an input partition up to the offset `end`, or has skipped to there.
    pub fn has_reached(&self, programs: &Programs, partition: &TopicPartition, end: i64) -> bool {
        let journal = &programs.journals[self.program];
        let index = journal.input.index_of(partition).expect("the partition is of an input topic");
        end == 0
            || journal.input.partition(index).is_fetched_up_to(end)
            || journal.latest.values().any(|run| journal.input.reach(*run, index) >= Some(end))
    }

    /// Returns the name of a committed input whose result is held back, so that a crash at `now` could lose it.
    pub fn early_commit(&mut self, programs: &Programs, now: SimTime) -> Option<String> {
        self.update(programs);
        let (_, message) = self.early_commit.filter(|(from, _)| *from <= now)?;
        Some(programs.shared.names.format(message))
    }

    fn update(&mut self, programs: &Programs) {
        let now = programs.shared.now;
        if self.seen.replace(now) == Some(now) {
            return;
        }
        let progress = Progress::new(&programs.journals, self.program, &programs.shared, BTreeMap::new());
        // Such results are tied to their inputs only after the last step.
        if progress.delivery.response_id.is_some() {
            return;
        }

        self.add_writes(progress.journal);
        let arrivals = &progress.journal.input.arrivals;
        for arrival in arrivals[self.seen_arrivals..].iter().filter(|it| !progress.is_secured(it.message)) {
            let partition = arrival.place.map(|(partition, _)| partition);
            self.exposed.entry(partition).or_default().insert(*arrival, None);
        }
        self.seen_arrivals = arrivals.len();

        while let Some((first, later)) = arrivals[self.finished..].split_first()
            && self.is_finished(&progress, *first, later)
        {
            self.finished += 1;
        }
        self.find_early_commit(&progress, now.time);
    }

    fn add_writes(&mut self, journal: &Journal) {
        for (index, attempt) in journal.output.attempts.iter().enumerate().skip(self.seen_attempts) {
            let is_open = !journal.output.is_confirmed(attempt);
            if journal.role_of(&attempt.partition.topic) == PlaceRole::Other {
                continue;
            }
            for record in &attempt.records {
                for key in record.names.iter().map(|message| (*message, record.fingerprint)) {
                    if is_open {
                        self.open_writes.insert(key, index);
                    } else {
                        self.open_writes.remove(&key);
                    }
                }
            }
        }
        self.seen_attempts = journal.output.attempts.len();
    }

    /// Returns whether a write or a call for an input has failed, or has no response yet.
    fn has_open_request(&self, journal: &Journal, message: Message) -> bool {
        let output = &journal.output;
        let mut writes = self.open_writes.range((message, 0)..=(message, u64::MAX));
        let mut stubs = journal.external.values();
        writes.any(|(_, attempt)| !output.is_confirmed(&output.attempts[*attempt]))
            || stubs.any(|stub| stub.refused.contains_key(&message) && stub.tally.of(message).0 == 0)
    }

    fn is_finished(&self, progress: &Progress<'_>, arrival: Arrival, later: &[Arrival]) -> bool {
        let journal = progress.journal;
        let message = arrival.message;
        if let Some(request) = journal.requests.all.get(&message).filter(|request| !request.is_accepted()) {
            return request.reply.is_some();
        }
        if progress.is_complete(message) {
            return true;
        }
        if !progress.may_lack_results(message) || self.has_open_request(journal, message) {
            return false;
        }

        // An input without a result was filtered only if the program has got past it.
        let Some((partition, offset)) = arrival.place else { return true };
        let has_overtaken = |other: &Arrival| {
            other.place.is_some_and(|place| place.0 == partition && place.1 > offset)
                && progress.has_result(other.message)
        };
        is_committed(journal, arrival) || later.iter().take(LOOKAHEAD).any(has_overtaken)
    }

    fn find_early_commit(&mut self, progress: &Progress<'_>, now: SimTime) {
        let journal = progress.journal;
        let mut early = Vec::new();
        for (partition, inputs) in &mut self.exposed {
            let has_offsets = partition.is_some_and(|at| journal.input.partition(at).share.is_none());
            let mut safe = Vec::new();
            for (arrival, since) in inputs.iter_mut() {
                let is_committed = is_committed(journal, *arrival);
                if has_offsets && !is_committed {
                    break;
                }
                let has_reply =
                    journal.requests.all.get(&arrival.message).is_some_and(|it| it.reply.is_some());
                if is_committed && !progress.is_secured(arrival.message) {
                    early.push((*since.get_or_insert(now), arrival.message));
                } else if is_committed || has_reply {
                    safe.push(*arrival);
                }
            }
            for arrival in &safe {
                inputs.remove(arrival);
            }
        }

        let held_from = |(since, message): (SimTime, Message)| match self.has_open_request(journal, message) {
            true => (since, message),
            false => (since + HELD_BACK_AFTER, message),
        };
        self.early_commit = early.into_iter().map(held_from).min();
    }
}

/// Returns whether a restarted program would not get an input again.
fn is_committed(journal: &Journal, arrival: Arrival) -> bool {
    let Some((partition, offset)) = arrival.place else {
        return journal.requests.all[&arrival.message].is_accepted();
    };
    // A transaction's records count only from the response to its commit, so its offsets must not count earlier.
    let transaction = journal.effective_commits(partition).next_back().and_then(|commit| commit.transaction);
    let is_answered = transaction.is_none_or(|index| journal.output.transactions[index].is_committed());
    is_answered && journal.committed(partition) > Some(offset) || journal.is_settled(partition, offset)
}
