//! Decides at the end of a run, after all faults are healed, how long a program must be left running.
//!
//! Waiting costs real time, so the wait ends as soon as nothing more can change the verdict. A program that lacks a
//! result gets all of `finally.within`, counted from the time at which nothing outside the program holds it up. A slow
//! program gets that time again with each new result.

use std::collections::BTreeMap;

use wire::sans_io::Nanos;
use wire::{ApiKey, TopicPartition};
use world::SimTime;

use super::journal::{Journal, PartitionId};
use crate::history::Message;

/// The time without activity after which a program that has committed everything is taken to repeat nothing more.
const QUIET_AFTER_COMMIT: Nanos = Nanos::from_millis(500);
/// The time without activity for a program that has fetched everything, but not committed it.
const QUIET_AFTER_FETCH: Nanos = Nanos::from_millis(2_000);
/// The time that a producer without any acknowledgement since the end of the faults is given to reconnect.
const RECONNECT_TIME: Nanos = Nanos::from_millis(5_000);
/// The longest wait for a client to give up a request that a fault has swallowed: that for JoinGroup, by default.
const MAX_REQUEST_TIMEOUT: Nanos = Nanos::from_millis(330_000);
/// Kafka's default for `transaction.abort.timed.out.transaction.cleanup.interval.ms`, and time for the markers.
const ABORT_DELAY: Nanos = Nanos::from_millis(12_000);
/// Kafka's default for `transaction.max.timeout.ms`, which also bounds the sessions that are waited for.
const MAX_TIMEOUT: Nanos = Nanos::from_millis(900_000);
/// The time after which the transaction of a simulated client that was killed has ended.
const FOREIGN_TRANSACTION_TIME: Nanos = Nanos::from_millis(72_000);
/// The number of crashes of each instance on a healthy cluster after which more time would not help.
const MAX_CRASHES: usize = 10;

/// The reason why the wait for a program has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    CaughtUp,
    /// The program had the time from the end of the faults, at `since`, to `until`.
    TimedOut {
        since: SimTime,
        until: SimTime,
    },
    /// No instance runs or will be restarted.
    NotRunning,
    ClusterUnavailable,
    /// The clients are outside ones, and go on while they are checked.
    Ongoing,
}

/// The state of the cluster and of a program's processes at one time.
#[derive(Clone, Debug, Default)]
pub struct Situation {
    pub now: SimTime,
    /// The end offset of each input partition that has a leader.
    pub ends: BTreeMap<TopicPartition, i64>,
    /// Whether all input partitions have one.
    pub has_all_ends: bool,
    /// Whether all partitions have a leader and their full ISR, and no transaction is open in the input topic.
    pub is_available: bool,
    pub is_running: bool,
}

impl Situation {
    fn input_ends(&self, journal: &Journal) -> BTreeMap<PartitionId, i64> {
        self.ends.iter().filter_map(|(at, end)| Some((journal.input.index_of(at)?, *end))).collect()
    }
}

/// The wait for one program.
#[derive(Clone, Debug)]
pub struct Wait {
    healed: SimTime,
    within: Nanos,
    available_since: Option<SimTime>,
    /// The last time at which a request from before the end of the faults was still open.
    stale_request: SimTime,
    /// The input that had no result at the last poll, which usually still has none.
    unresolved: Option<Message>,
    /// The number of inputs with a result, and the time at which it last grew.
    progress: (usize, SimTime),
    wants_results: bool,
}

impl Wait {
    pub fn new(healed: SimTime, within: Nanos) -> Wait {
        Wait {
            healed,
            within,
            available_since: None,
            stale_request: healed,
            unresolved: None,
            progress: (0, healed),
            wants_results: false,
        }
    }

    /// Returns whether the last poll has asked for a run of the program's results commands.
    pub fn wants_results(&self) -> bool {
        self.wants_results
    }

    pub fn has_seen_cluster_available(&self) -> bool {
        self.available_since.is_some()
    }

    /// Returns the reason to stop waiting for the program `index`, if there is one.
    pub(super) fn poll(
        &mut self,
        journals: &[Journal],
        index: usize,
        situation: &Situation,
    ) -> Option<Ending> {
        let (journal, now) = (&journals[index], situation.now);
        if situation.is_available {
            self.available_since.get_or_insert(now);
        }
        if now <= self.healed + MAX_REQUEST_TIMEOUT
            && journal.open_requests().any(|(_, sent)| sent < self.healed)
        {
            self.stale_request = now;
        }
        if !situation.is_running {
            return Some(Ending::NotRunning);
        }
        let is_done = match journal.input.topics.first() {
            Some(_) => self.consumer_is_done(journals, index, situation),
            None => self.producer_is_done(journal, now),
        };
        self.wants_results = journal.rows.is_empty() && is_drained(journals, index, situation, true);
        if is_done {
            return Some(Ending::CaughtUp);
        }
        let Some(available) = self.available_since else {
            return (now >= self.healed + self.within + FOREIGN_TRANSACTION_TIME)
                .then_some(Ending::ClusterUnavailable);
        };
        let crashes = journal.runs.iter().filter_map(|run| run.end).filter(|end| end.at.time > available);
        if crashes.count() >= MAX_CRASHES * journal.latest.len() {
            return Some(Ending::TimedOut { since: self.healed, until: now });
        }
        let results = count_results(journals, index);
        if results > self.progress.0 && !journal.input.topics.is_empty() {
            self.progress = (results, now);
        }
        let is_over = now >= available.max(self.stale_request).max(self.progress.1) + self.within
            && (!has_backlog(journals, index, situation) || now >= self.timeouts_end(journal) + self.within);
        is_over.then_some(Ending::TimedOut { since: self.healed, until: now })
    }

    /// A producer may never be idle. It is stopped once it has had the chance to send what the faults held up.
    fn producer_is_done(&self, journal: &Journal, now: SimTime) -> bool {
        let Some(available) = self.available_since else { return false };
        let is_held_up =
            journal.open_requests().any(|(api, sent)| api == ApiKey::Produce && sent < available);
        !is_held_up && now >= available + RECONNECT_TIME
    }

    fn consumer_is_done(&mut self, journals: &[Journal], index: usize, situation: &Situation) -> bool {
        let journal = &journals[index];
        let lacks_result = |message: &Message| !has_result(journals, index, *message);
        let is_in_transaction = journal.output.undecided().any(|open| journal.is_alive(open.began.run));
        if !situation.has_all_ends || is_in_transaction {
            return false;
        }
        if journal.forbids_loss() {
            if situation
                .input_ends(journal)
                .iter()
                .any(|(at, end)| journal.input.partition(*at).first_unfetched() < *end)
            {
                return false;
            }
            let mut fetched = journal
                .input
                .required()
                .map(|(message, ..)| *message)
                .chain(journal.accepted.iter().copied());
            self.unresolved = self.unresolved.filter(lacks_result).or_else(|| fetched.rfind(lacks_result));
            if self.unresolved.is_some() {
                return false;
            }
            // A result with weak acks may be lost, and be made again by an instance that has yet to fetch its input.
            if !journal.forbids_duplicates() && !journal.output.has_weak_acks {
                return true;
            }
        }
        let quiet = situation.now.since(journal.last_activity.max(self.healed));
        quiet >= QUIET_AFTER_COMMIT && is_drained(journals, index, situation, quiet >= QUIET_AFTER_FETCH)
    }

    /// Returns the time by which Kafka has removed the members and aborted the transactions that the faults left.
    ///
    /// An instance may also crash because of a fault that has ended. Crashes count only for a while, so that a crash
    /// loop does not extend the wait for ever.
    fn timeouts_end(&self, journal: &Journal) -> SimTime {
        let session = journal
            .runs
            .iter()
            .filter_map(|run| run.session_timeout)
            .max()
            .unwrap_or(Nanos::ZERO)
            .min(MAX_TIMEOUT);
        let counts = |at: &SimTime| *at <= self.stale_request + session + self.within;
        let ends = journal.runs.iter().filter_map(|run| Some(run.end?.at.time));
        let sessions_end = ends.filter(counts).fold(self.stale_request, SimTime::max) + session;
        let open = journal.output.undecided().filter(|open| counts(&open.began.at.time));
        open.map(|open| abort_time(open.began.at.time, open.timeout)).fold(sessions_end, SimTime::max)
    }
}

/// Returns the time by which a coordinator has aborted an abandoned transaction.
pub(crate) fn abort_time(began: SimTime, timeout: Nanos) -> SimTime {
    began + timeout.min(MAX_TIMEOUT) + ABORT_DELAY
}

/// Returns whether the records of the program `writer` in the result topic of the program `index` are results of the
/// latter. A program may hand its work to another one that has no guarantee of its own for that topic.
pub(crate) fn writes_results_of(journals: &[Journal], writer: usize, index: usize) -> bool {
    writer == index || journals[writer].result_topic() != journals[index].result_topic()
}

/// Returns whether a result for a message was printed, or acknowledged and committed.
fn has_result(journals: &[Journal], index: usize, message: Message) -> bool {
    let Some(topic) = journals[index].result_topic() else {
        return journals[index].output.printed.contains_key(&message);
    };
    let mut writers = (0..journals.len()).filter(|writer| writes_results_of(journals, *writer, index));
    writers.any(|writer| {
        journals[writer].output.durable.get(topic).is_some_and(|named| named.contains(&message))
    })
}

/// Returns a number that grows whenever an input gets its first result.
fn count_results(journals: &[Journal], index: usize) -> usize {
    match journals[index].result_topic() {
        Some(topic) => journals
            .iter()
            .filter_map(|writer| writer.output.durable.get(topic))
            .map(|named| named.len())
            .sum(),
        None => journals[index].output.printed.len(),
    }
}

/// Returns whether the group has yet to deliver an input: one that is not fetched, or lacks both result and commit.
fn has_backlog(journals: &[Journal], index: usize, situation: &Situation) -> bool {
    let journal = &journals[index];
    let committed: BTreeMap<PartitionId, Option<i64>> =
        situation.input_ends(journal).keys().map(|at| (*at, journal.committed(*at))).collect();
    let is_passed =
        |partition: &PartitionId, offset: i64| committed.get(partition).is_some_and(|c| *c > Some(offset));
    let is_unfetched = |(at, end): (&PartitionId, &i64)| {
        let furthest = (0..journal.runs.len()).filter_map(|run| journal.input.reach(run, *at)).max();
        furthest.unwrap_or(0) < *end && !is_passed(at, end - 1)
    };
    let is_open = |(message, at, offset): &(Message, PartitionId, i64)| {
        !is_passed(at, *offset) && (journal.forbids_duplicates() || !has_result(journals, index, *message))
    };
    situation.input_ends(journal).iter().any(is_unfetched) || journal.input.required().any(is_open)
}

/// Returns whether no partition has inputs that the program has yet to be given, for the first time or again.
fn is_drained(journals: &[Journal], index: usize, situation: &Situation, is_long_quiet: bool) -> bool {
    let journal = &journals[index];
    let mut last_inputs: BTreeMap<PartitionId, (i64, Message)> = BTreeMap::new();
    for (message, partition, offset) in journal.input.required() {
        let last = last_inputs.entry(*partition).or_insert((*offset, *message));
        *last = (*last).max((*offset, *message));
    }
    situation.input_ends(journal).iter().filter(|(_, end)| **end > 0).all(|(partition, end)| {
        let has_reached_end = |run: usize| journal.input.reach(run, *partition) >= Some(*end);
        let (last, committed) = (last_inputs.get(partition), journal.committed(*partition));
        let is_finished = last.is_none_or(|(_, message)| has_result(journals, index, *message));
        let is_committed = committed >= Some(*end)
            || last.is_some_and(|(offset, _)| committed > Some(*offset))
                && (0..journal.runs.len()).any(has_reached_end);
        // An instance that began beyond the last input will make no result for it.
        let has_last = |run: usize| {
            let mut copies = last.into_iter().flat_map(|(_, message)| journal.input.copies(*message));
            copies.any(|(.., copy)| copy.acts.iter().any(|act| act.run == run))
        };
        let is_done =
            |run: &usize| journal.is_alive(*run) && has_reached_end(*run) && (is_finished || !has_last(*run));
        is_committed && is_finished || is_long_quiet && (is_committed || journal.latest.values().any(is_done))
    })
}
