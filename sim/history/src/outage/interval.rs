//! An outage while it is open, and the list of those that have ended.

use std::collections::BTreeSet;

use account::{OutageKind, OutagePhase, OutageReport};
use client::{FailureOutcome, ReportedError, TopicPartition};
use wire::ErrorCode;
use wire::sans_io::Nanos;
use world::SimTime;

use super::MIN_OUTAGE;
pub(super) use crate::run::seconds;
use crate::run::{ErrorShares, FailedBatch, Period};
use crate::wait::Chain;

/// Limits for runs of any length. Beyond them, the shortest phase or outage is dropped.
const MAX_PHASES: usize = 16;
const MAX_OUTAGES: usize = 2_000;
/// Commits fail for a moment whenever a coordinator moves or a group rebalances, and the next one makes up for it.
const MIN_COMMIT_FAILURES: Nanos = Nanos::from_secs(4);

/// How outages are sampled at present.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// True if there are so many clients that causes are looked up less often.
    pub is_relaxed: bool,
    /// False while no new outage may begin.
    pub may_open: bool,
}

/// Who has an outage.
#[derive(Clone)]
pub(super) struct Subject {
    pub client: String,
    pub group: Option<String>,
}

#[derive(Clone)]
pub(super) struct Interval {
    pub kind: OutageKind,
    pub from: SimTime,
    pub to: SimTime,
    pub messages: u64,
    /// Those of a reader's messages that have only queued behind earlier ones.
    pub behind: u64,
    pub failed: u64,
    indefinite: u64,
    pub longest_wait: Nanos,
    /// The error of a crash or a reset, which has only one.
    pub error: Option<ReportedError>,
    errors: Errors,
    pub last_failure: Option<SimTime>,
    /// The prefix of partitions, if the scenario has several clusters.
    pub cluster_prefix: String,
    partitions: Vec<TopicPartition>,
    phases: Vec<Phase>,
    /// The time of the last diagnosis, and the index of its phase.
    current: Option<(SimTime, usize)>,
    /// The causes since the last failed commit. They count only if another commit fails.
    provisional: Vec<(SimTime, Chain)>,
}

/// The part of an outage in which the client has waited for one thing. Other phases can interrupt it.
#[derive(Clone)]
struct Phase {
    from: SimTime,
    to: SimTime,
    total: Nanos,
    refused: u64,
    chain: Chain,
}

/// The errors of an outage, by what they account for.
#[derive(Clone, Default)]
struct Errors {
    /// The failed messages by the error that the application got.
    reported: ErrorShares,
    /// The failed messages or commits by the error behind their failure.
    failed: ErrorShares,
    indefinite: ErrorShares,
    /// The nanoseconds of the wait.
    waited: ErrorShares,
}

impl Interval {
    pub fn new(kind: OutageKind, from: SimTime) -> Interval {
        Interval {
            kind,
            from,
            to: from,
            messages: 0,
            behind: 0,
            failed: 0,
            indefinite: 0,
            longest_wait: Nanos::ZERO,
            error: None,
            errors: Errors::default(),
            last_failure: None,
            cluster_prefix: String::new(),
            partitions: Vec::new(),
            phases: Vec::new(),
            current: None,
            provisional: Vec::new(),
        }
    }

    pub(crate) fn add_partition(&mut self, partition: &TopicPartition) {
        if self.partitions.len() < OutageReport::MAX_PARTITIONS && !self.partitions.contains(partition) {
            self.partitions.push(partition.clone());
        }
    }

    pub fn partitions(&self) -> &[TopicPartition] {
        &self.partitions
    }

    /// Returns true if the cause has been looked up.
    pub fn has_cause(&self) -> bool {
        self.current.is_some()
    }

    /// Takes over what was looked up for a wait before it became this outage.
    pub fn adopt_causes(&mut self, wait: Interval) {
        assert!(!self.has_cause(), "no cause is overwritten");
        self.cluster_prefix = wait.cluster_prefix;
        self.errors.waited = wait.errors.waited;
        self.phases = wait.phases;
        self.current = wait.current;
    }

    /// Takes in a later outage of the same client, which a wait has joined to this one.
    pub fn absorb(&mut self, later: Interval) {
        assert!(self.to <= later.from, "the outages were apart");
        if later.current.is_some() {
            self.extend_phase(self.to);
            self.cluster_prefix = later.cluster_prefix;
        }

        self.to = later.to;
        self.messages += later.messages;
        self.behind += later.behind;
        self.failed += later.failed;
        self.indefinite += later.indefinite;
        self.longest_wait = self.longest_wait.max(later.longest_wait);
        self.last_failure = self.last_failure.max(later.last_failure);
        later.partitions.iter().for_each(|partition| self.add_partition(partition));

        self.errors.reported.absorb(&later.errors.reported);
        self.errors.failed.absorb(&later.errors.failed);
        self.errors.indefinite.absorb(&later.errors.indefinite);
        self.errors.waited.absorb(&later.errors.waited);

        // The current phase goes last, because adding a phase can drop another one and so shift the indexes.
        let mut phases = later.phases;
        let current = later.current.map(|(at, index)| (at, phases.remove(index)));
        for phase in phases {
            self.add_phase(phase);
        }
        if let Some((at, phase)) = current {
            self.current = Some((at, self.add_phase(phase)));
        }
    }

    pub fn on_failed_commit(&mut self, at: SimTime, error: ErrorCode) {
        (self.to, self.last_failure) = (at, Some(at));
        self.errors.failed.add(Some(error), 1);
        for (seen_at, chain) in std::mem::take(&mut self.provisional) {
            self.add_cause(seen_at, chain);
        }
    }

    /// Records the cause that keeps a commit from succeeding.
    pub fn add_commit_cause(&mut self, now: SimTime, chain: Chain) {
        if self.last_failure > self.current.map(|(at, _)| at) {
            self.add_cause(now, chain);
        } else {
            self.provisional.push((now, chain));
        }
    }

    /// Counts messages that their producer has given up on. If they have timed out, `refusal` is the error with which
    /// they were refused for most of their wait.
    pub fn on_failed_messages(
        &mut self,
        batch: &FailedBatch,
        refusal: Option<ErrorCode>,
        fate: FailureOutcome,
        count: u64,
    ) {
        self.last_failure = Some(batch.at);

        // The abort that follows a refusal fails the other batches of the transaction with a mere `KafkaException`.
        let is_consequence = batch.error == ErrorCode::UNKNOWN_SERVER_ERROR;
        let earlier = self.errors.reported.parts().last().filter(|_| is_consequence);
        let error = earlier.map_or(batch.error, |(error, _)| *error);

        if fate == FailureOutcome::Indefinite {
            self.indefinite += count;
            self.errors.indefinite.add(refusal.or(Some(error)), count);
        } else {
            self.failed += count;
            self.errors.failed.add(refusal.or(Some(error)), count);
            self.errors.reported.add(Some(error), count);
        }
    }

    /// Records the error, if any, that `find` returns for the time since the cause was last looked up. Call it before
    /// [`Interval::add_cause`].
    pub fn add_error(&mut self, now: SimTime, find: impl FnOnce(&Period) -> Option<ErrorCode>) {
        let since = self.current.map_or(self.from, |(at, _)| at);
        self.errors.waited.add(find(&(since..=now)), now.since(since).0);
    }

    /// Returns the error of most of what the outage's summary counts first.
    fn main_error(&self) -> Option<ErrorCode> {
        let Errors { reported, failed, indefinite, waited } = &self.errors;
        match self.last_failure {
            None => waited.majority(),
            Some(_) if self.failed == 0 && self.indefinite > 0 => indefinite.majority(),
            Some(_) => failed.majority().or(reported.majority()),
        }
    }

    /// Records the cause of the error with which `count` of the failed messages were refused.
    pub fn add_refusal(&mut self, now: SimTime, chain: Chain, count: u64) {
        self.add_cause(now, chain);
        let (_, index) = self.current.expect("a cause has a phase");
        // One refusal lasts through several phases, as while a replica is down, starts and catches up.
        let first = self.phases.iter().position(|it| it.chain.begins_like(&self.phases[index].chain));
        self.phases[first.unwrap_or(index)].refused += count;
    }

    /// Returns true if the cause should be looked up again. The pauses grow with the outage.
    pub fn needs_cause(&self, now: SimTime, pace: Pace) -> bool {
        let age = now.since(self.from).0;
        let pause = match pace.is_relaxed {
            true => (age / 2).max(Nanos::from_secs(2).0),
            false => (age / 16).max(Nanos::from_millis(450).0),
        };
        let last_look = self.provisional.last().map(|(at, _)| *at).or(self.current.map(|(at, _)| at));
        last_look.is_none_or(|at| now.since(at).0 >= pause)
    }

    /// Like [`Interval::needs_cause`], if something has failed since the cause was last looked up.
    pub(crate) fn has_new_failure(&self, now: SimTime, pace: Pace) -> bool {
        self.last_failure > self.current.map(|(at, _)| at) && self.needs_cause(now, pace)
    }

    /// Records the cause that holds from `now` on. The first one also covers the time before.
    pub(crate) fn add_cause(&mut self, now: SimTime, chain: Chain) {
        let since = if self.current.is_some() { now } else { self.from };
        self.extend_phase(now);
        let total = now.since(since);
        let index = self.add_phase(Phase { from: since, to: now, total, refused: 0, chain });
        self.current = Some((now, index));
    }

    /// Records causes that were looked up before the outage was known. Each has held from its time on.
    pub fn add_past_causes(&mut self, causes: &[(SimTime, Chain)]) {
        let known_until = self.current.map_or(self.from, |(at, _)| at);
        for (at, chain) in causes {
            if !self.has_cause() || (known_until..=self.to).contains(at) {
                self.add_cause((*at).clamp(self.from, self.to), chain.clone());
            }
        }
    }

    /// Adds a phase, or prolongs the one with the same causes. Returns its index.
    fn add_phase(&mut self, phase: Phase) -> usize {
        if let Some(index) = self.phases.iter().position(|known| known.chain.is_like(&phase.chain)) {
            let known = &mut self.phases[index];
            known.to = known.to.max(phase.to);
            known.total = Nanos(known.total.0 + phase.total.0);
            known.refused += phase.refused;
            return index;
        }

        if self.phases.len() == MAX_PHASES {
            let shortest = (0..MAX_PHASES).min_by_key(|index| self.phases[*index].total);
            self.phases.remove(shortest.unwrap_or(0));
        }
        self.phases.push(phase);
        self.phases.len() - 1
    }

    fn extend_phase(&mut self, until: SimTime) {
        if let Some((at, index)) = self.current.filter(|(at, _)| *at < until) {
            let phase = &mut self.phases[index];
            (phase.to, phase.total) = (until, Nanos(phase.total.0 + until.since(at).0));
        }
    }

    /// Returns the chain of the longest phase.
    pub(crate) fn main_cause(&self) -> Option<&Chain> {
        let known = self.phases.iter().filter(|phase| !phase.chain.is_unknown());
        known.max_by_key(|phase| phase.total).map(|phase| &phase.chain)
    }

    /// Returns the report, with times since the start of the world, or `None` if the interval is too short to count.
    pub fn finish(mut self, subject: &Subject, ended: bool) -> Option<OutageReport> {
        let shortest = match self.kind {
            OutageKind::Uncommitted => MIN_COMMIT_FAILURES,
            OutageKind::Stalled | OutageKind::Behind if self.last_failure.is_none() => MIN_OUTAGE,
            _ => Nanos::ZERO,
        };
        if self.to.since(self.from) < shortest {
            return None;
        }
        self.extend_phase(self.to);

        // The last sample can follow the end of the outage, and find a fault that has come in between.
        for phase in self.phases.iter_mut().filter(|phase| phase.chain.onset() > Some(seconds(self.to))) {
            phase.chain = Chain::unknown();
        }
        // A sample that falls between the end of a condition and the client's next attempt finds nothing.
        if self.main_cause().is_some() {
            self.phases.retain(|phase| !phase.chain.is_unknown() || phase.total >= MIN_OUTAGE);
        }

        let error = self.error.or(self.main_error().map(ReportedError::Code));
        let phases = self.phases.into_iter().map(|phase| OutagePhase {
            from_seconds: seconds(phase.from.min(self.to)),
            to_seconds: seconds(phase.to.min(self.to)),
            total_seconds: seconds(SimTime(phase.total.0)),
            refused: phase.refused,
            causes: phase.chain.into_causes(),
        });
        Some(OutageReport {
            kind: if self.kind == OutageKind::Stalled && self.last_failure.is_some() {
                OutageKind::Refused
            } else {
                self.kind
            },
            client: subject.client.clone(),
            group: subject.group.clone(),
            partitions: self.partitions.iter().map(|at| format!("{}{at}", self.cluster_prefix)).collect(),
            from_seconds: seconds(self.from),
            to_seconds: seconds(self.to),
            ended,
            messages: self.messages,
            failed: self.failed,
            failed_by_error: self
                .errors
                .reported
                .parts()
                .iter()
                .map(|(error, count)| (error.name(), *count))
                .collect(),
            indefinite: self.indefinite,
            longest_wait_seconds: seconds(SimTime(self.longest_wait.0)),
            error: error.map(|error| error.name().to_owned()),
            phases: phases.collect(),
            proof: None,
            tried: Vec::new(),
        })
    }
}

/// The outages that have ended, with times since the start of the world.
#[derive(Clone, Default)]
pub(super) struct Log(Vec<OutageReport>);

impl Log {
    pub fn add(&mut self, outage: Option<OutageReport>) {
        self.0.extend(outage);
        if self.0.len() > MAX_OUTAGES {
            self.0.sort_by(|a, b| b.seconds().total_cmp(&a.seconds()));
            let shorter = self.0.split_off(MAX_OUTAGES * 3 / 4);

            // A bound needs the longest outage of its own client or group, however short that is.
            let subject = |outage: &OutageReport| (outage.client.clone(), outage.group.clone());
            let mut subjects: BTreeSet<_> = self.0.iter().map(subject).collect();
            self.0.extend(shorter.into_iter().filter(|outage| subjects.insert(subject(outage))));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes over the outages of a client that has recovered after all.
    pub fn add_recovered(&mut self, outages: Log) {
        for outage in outages.0 {
            self.add(Some(OutageReport { ended: true, ..outage }));
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &OutageReport> {
        self.0.iter()
    }

    /// Returns these outages and the `open` ones in the order of their start, with times since `origin`.
    pub fn reports(&self, open: Vec<OutageReport>, origin: SimTime) -> Vec<OutageReport> {
        let shift = |at: &mut f64| *at = (*at - seconds(origin)).max(0.0);
        let mut all: Vec<OutageReport> = self.0.iter().cloned().chain(open).collect();
        all.sort_by(|a, b| a.from_seconds.total_cmp(&b.from_seconds));
        for outage in &mut all {
            shift(&mut outage.from_seconds);
            shift(&mut outage.to_seconds);
            for phase in &mut outage.phases {
                shift(&mut phase.from_seconds);
                shift(&mut phase.to_seconds);
                phase.causes.iter_mut().flat_map(|cause| &mut cause.onsets).for_each(shift);
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_log_keeps_the_longest_outage_of_each_client() {
        let outage = |client: &str, to_seconds| {
            Some(OutageReport { client: client.to_owned(), to_seconds, ..Default::default() })
        };
        let mut log = Log::default();
        log.add(outage("till", 2.0));
        log.add(outage("till", 3.0));
        (0..MAX_OUTAGES).for_each(|_| log.add(outage("shop", 9.0)));

        let kept: Vec<f64> =
            log.0.iter().filter(|it| it.client == "till").map(OutageReport::seconds).collect();
        assert_eq!(kept, [3.0]);
    }

    #[test]
    fn a_fault_after_the_end_of_an_outage_is_not_what_it_waited_for() {
        let at = |seconds: u64| SimTime(seconds * 1_000_000_000);
        let down = |seconds| Chain::new(account::CauseKind::Down, "it is down").since(at(seconds));
        let mut interval = Interval::new(OutageKind::Stalled, at(1));
        interval.add_cause(at(2), down(1));
        interval.add_cause(at(7), down(6));
        interval.to = at(5);
        let report = interval.finish(&Subject { client: "shop".to_owned(), group: None }, true).unwrap();
        let chains: Vec<_> = report.phases.into_iter().map(|phase| phase.causes).collect();
        assert_eq!(chains, [down(1).into_causes()]);
    }
}
