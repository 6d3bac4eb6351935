//! Decides at the end of a run, after all faults are healed, how long a program must be left running.
//!
//! Waiting costs real time, so the wait ends as soon as nothing more can change the verdict. A program that lacks a
//! result gets all of `finally.within`, counted from the time at which nothing outside the program holds it up. A slow
//! program gets that time again with each new result. It does not matter how often the program exits meanwhile.

use std::collections::BTreeMap;

use checkers::history::Message;
use wire::sans_io::Nanos;
use wire::{ApiKey, TopicPartition};
use world::SimTime;

use super::journal::{Journal, Run};
use super::progress::Progress;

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
/// The longest default interval at which Kafka's libraries refresh their metadata. Most have half of it.
const MAX_METADATA_AGE: Nanos = Nanos::from_millis(600_000);
/// The time without activity after which no further results are awaited, if their number is not known in advance and
/// all inputs have equally many.
const QUIET_WHEN_UNIFORM: Nanos = Nanos::from_millis(10_000);
/// A state may change for ever, as a clock does. Its changes extend the wait by at most this many times `within`.
const MAX_EXTENSIONS: u64 = 10;
/// The time between two runs of a results command doubles from the first of these to the second.
const MIN_COMMAND_INTERVAL: Nanos = Nanos::from_millis(500);
const MAX_COMMAND_INTERVAL: Nanos = Nanos::from_millis(8_000);
/// The time in which a program that is cut off can finish a burst of results.
const CUTOFF_GRACE: Nanos = Nanos::from_millis(9_000);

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

/// A broker that stays down while programs catch up.
#[derive(Clone, Debug)]
pub struct DownBroker {
    pub id: i32,
    pub name: String,
}

/// The state of the cluster and of a program's processes at one time.
#[derive(Clone, Debug, Default)]
pub struct Situation {
    pub now: SimTime,
    /// The end offset of each input partition that has a leader.
    pub ends: BTreeMap<TopicPartition, i64>,
    /// Whether all input partitions have one.
    pub has_all_ends: bool,
    /// Whether all partitions have a leader and their full ISR, apart from brokers that stay down, and no transaction is
    /// open in the input topic.
    pub is_available: bool,
    /// Whether an instance runs or will be restarted.
    pub is_running: bool,
    pub awaits_restart: bool,
    /// Whether an instance has crashed several times in a row, and has not stayed up since.
    pub is_in_crash_loop: bool,
}

/// The wait for one program.
#[derive(Clone, Debug)]
pub struct Wait {
    healed: SimTime,
    within: Nanos,
    available_since: Option<SimTime>,
    /// The last time at which a request was still open that is from before the end of the faults, or to a broker that
    /// stays down.
    stale_request: SimTime,
    /// The last time at which only partitions were left that the program could not know yet.
    stale_metadata: SimTime,
    /// The input that had no result at the last poll, which usually still has none.
    unresolved: Option<Message>,
    /// The number of results, and the time at which it last grew.
    progress: (usize, SimTime),
    /// The [`Progress::version`], and the time at which it last changed.
    version: (u64, SimTime),
    /// The time at which the results commands were last asked for, and the interval until the next time.
    commands: (SimTime, Nanos),
    wants_results: bool,
    cutoff: Option<Nanos>,
    /// The first progress after the cutoff.
    late_progress: Option<SimTime>,
}

impl Wait {
    pub fn new(healed: SimTime, within: Nanos) -> Wait {
        Wait {
            healed,
            within,
            available_since: None,
            stale_request: healed,
            stale_metadata: healed,
            unresolved: None,
            progress: (0, healed),
            version: (0, healed),
            commands: (healed, Nanos::ZERO),
            wants_results: false,
            cutoff: None,
            late_progress: None,
        }
    }

    /// Ends the wait for a program that still makes progress this long after the end of the faults.
    pub fn with_cutoff(self, cutoff: Option<Nanos>) -> Wait {
        Wait { cutoff, ..self }
    }

    pub fn is_cut_off(&self, now: SimTime) -> bool {
        self.late_progress.is_some_and(|at| now >= at + CUTOFF_GRACE)
    }

    /// Returns whether the last poll has asked for a run of the program's results commands.
    pub fn wants_results(&self) -> bool {
        self.wants_results
    }

    pub fn has_seen_cluster_available(&self) -> bool {
        self.available_since.is_some()
    }

    /// Returns the reason to stop waiting for the program, if there is one.
    pub(super) fn poll(
        &mut self,
        progress: &Progress<'_>,
        situation: &Situation,
        down: &[DownBroker],
    ) -> Option<Ending> {
        let (journal, now) = (progress.journal, situation.now);
        if situation.is_available {
            self.available_since.get_or_insert(now);
        }
        // A host without power does not reset its connections.
        let is_swallowed = journal.open_requests().any(|(_, sent)| sent < self.healed)
            || down.iter().any(|broker| journal.awaits_broker(broker.id));
        if is_swallowed && now <= self.healed + MAX_REQUEST_TIMEOUT {
            self.stale_request = now;
        }
        self.wants_results = false;
        self.note_progress(progress, now);
        if !situation.is_running {
            // A relay may still be passing on the program's last results.
            let is_relaying = progress.has_running_writer()
                && now < self.progress.1 + self.within
                && self.has_unresolved(progress);
            return (!is_relaying).then_some(Ending::NotRunning);
        }
        let is_done = match progress.delivery.from.is_empty() {
            true => self.producer_is_done(journal, now),
            false => self.consumer_is_done(progress, situation),
        };
        if is_done && !situation.is_in_crash_loop {
            return Some(Ending::CaughtUp);
        }
        self.schedule_commands(progress, now);
        if self.awaits_metadata(progress, now) {
            self.stale_metadata = now;
        }
        let Some(available) = self.available_since else {
            return (now >= self.healed + self.within + FOREIGN_TRANSACTION_TIME)
                .then_some(Ending::ClusterUnavailable);
        };

        let start = [self.stale_request, self.stale_metadata, self.last_progress()]
            .into_iter()
            .fold(available, SimTime::max);
        if now < start + self.within && !self.is_cut_off(now) {
            return None;
        }
        let start = if progress.has_backlog() { start.max(self.timeouts_end(journal)) } else { start };
        let deadline = start + self.within;
        let is_over =
            self.is_cut_off(now) || now >= deadline && !self.awaits_last_start(journal, situation, deadline);
        is_over.then_some(Ending::TimedOut { since: self.healed, until: now })
    }

    /// The delay of a restart is not the program's choice. So each instance that keeps exiting gets one start after the
    /// deadline, and a process that has just been started gets all of `within`.
    fn awaits_last_start(&self, journal: &Journal, situation: &Situation, deadline: SimTime) -> bool {
        let instances = journal.latest.len();
        let late_starts = journal.runs.iter().filter(|run| run.started >= deadline).count();
        let has_time_left = |run: &Run| run.end.is_none() && situation.now < run.started + self.within;

        late_starts < instances && situation.awaits_restart
            || late_starts <= instances && journal.runs.iter().any(has_time_left)
    }

    fn note_progress(&mut self, progress: &Progress<'_>, now: SimTime) {
        let (results, version) = (progress.count_results(), progress.version());
        if results > self.progress.0 && !progress.delivery.from.is_empty() {
            self.progress = (results, now);
        }
        if version != self.version.0 && now.since(self.healed).0 / MAX_EXTENSIONS <= self.within.0 {
            self.version = (version, now);
        }
        if self.cutoff.is_some_and(|cutoff| self.last_progress() >= self.healed + cutoff) {
            self.late_progress.get_or_insert(now);
        }
    }

    fn last_progress(&self) -> SimTime {
        self.progress.1.max(self.version.1)
    }

    /// Returns whether the program has done all that it can until its next refresh of metadata, which is not overdue.
    fn awaits_metadata(&mut self, progress: &Progress<'_>, now: SimTime) -> bool {
        let needs_all_results = progress.journal.forbids_loss() && !progress.delivery.accepts_any();
        progress.awaited_metadata().is_some_and(|last| now < last + MAX_METADATA_AGE)
            && !(needs_all_results && self.has_unresolved(progress))
    }

    /// Asks for the results commands as soon as they may show all results, and until then only to see progress.
    fn schedule_commands(&mut self, progress: &Progress<'_>, now: SimTime) {
        if progress.delivery.commands().next().is_none() {
            return;
        }
        let longest = MAX_COMMAND_INTERVAL.min(Nanos(self.within.0 / 4));
        let (last, interval) = self.commands;
        let (due, next) = match progress.has_fetched_all() {
            true => (last + interval, Nanos(2 * interval.0).max(MIN_COMMAND_INTERVAL).min(longest)),
            false => (last + longest, interval),
        };
        self.wants_results = now >= due;
        if self.wants_results {
            self.commands = (now, next);
        }
    }

    /// A producer may never be idle. It is stopped once it has had the chance to send what the faults held up, and
    /// what has failed.
    fn producer_is_done(&self, journal: &Journal, now: SimTime) -> bool {
        let Some(available) = self.available_since else { return false };
        let is_held_up =
            journal.open_requests().any(|(api, sent)| api == ApiKey::Produce && sent < available);
        let may_retry = || {
            let is_owed = journal.forbids_loss() && now < available + self.within;
            is_owed && journal.unconfirmed_records().any(|(_, attempt)| attempt.act.at.time < available)
        };
        !is_held_up && now >= available + RECONNECT_TIME && !may_retry()
    }

    fn has_unresolved(&mut self, progress: &Progress<'_>) -> bool {
        let is_unresolved = |message: &Message| !progress.is_resolved(*message);
        self.unresolved =
            self.unresolved.filter(is_unresolved).or_else(|| progress.inputs().rfind(is_unresolved));
        self.unresolved.is_some()
    }

    fn consumer_is_done(&mut self, progress: &Progress<'_>, situation: &Situation) -> bool {
        let (journal, delivery) = (progress.journal, progress.delivery);
        let is_in_transaction = journal.output.undecided().any(|open| journal.is_alive(open.began.run));
        if !situation.has_all_ends || is_in_transaction {
            return false;
        }
        let quiet = situation.now.since(progress.last_activity().max(self.version.1));
        if delivery.accepts_any() {
            let is_settled = situation.now >= self.last_progress() + self.within
                || quiet >= QUIET_WHEN_UNIFORM && delivery.state.is_empty() && progress.is_uniform();
            return is_settled && progress.is_drained(true);
        }
        if journal.forbids_loss() {
            if !progress.has_fetched_all() || self.has_unresolved(progress) || progress.has_wrong_field() {
                return false;
            }
            // A result with weak acks may be lost, and be made again by an instance that has yet to fetch its input.
            let may_get_more = journal.output.has_weak_acks || journal.needs.has_optional_results;
            if !progress.minds_redelivery() && !may_get_more {
                return true;
            }
        }
        quiet >= QUIET_AFTER_COMMIT
            && progress.is_drained(quiet >= QUIET_AFTER_FETCH)
            && progress.has_expected_state()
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
        let last_counted = self.stale_request + session + self.within;
        let counts = |at: &SimTime| *at <= last_counted;
        let members = journal.runs.iter().filter(|run| run.session_timeout.is_some());
        let ends = members.filter_map(|run| Some(run.end?.at.time));
        let sessions_end = ends.filter(counts).fold(self.stale_request, SimTime::max) + session;
        let open = journal.output.undecided().filter(|open| counts(&open.began.at.time));
        open.map(|open| abort_time(open.began.at.time, open.timeout)).fold(sessions_end, SimTime::max)
    }
}

/// Returns an instance whose last `starts` starts have tried only brokers that are down, and got no response.
pub(super) fn stranded<'a>(journal: &'a Journal, down: &[DownBroker], starts: usize) -> Option<&'a str> {
    let is_stranded = |run: &&Run| {
        !run.has_response && run.dialed.iter().all(|id| down.iter().any(|broker| broker.id == *id))
    };
    let process = journal.latest.keys().find(|process| {
        let runs = journal.runs.iter().rev().filter(|run| run.process == **process);
        // The latest start may not have got as far as a connection yet.
        let runs = runs.filter(|run| run.end.is_some() || !run.dialed.is_empty());
        runs.take(starts).filter(|run| !run.dialed.is_empty()).filter(is_stranded).count() == starts
    })?;
    Some(process)
}

/// Returns the time by which a coordinator has aborted an abandoned transaction.
pub(crate) fn abort_time(began: SimTime, timeout: Nanos) -> SimTime {
    began + timeout.min(MAX_TIMEOUT) + ABORT_DELAY
}
