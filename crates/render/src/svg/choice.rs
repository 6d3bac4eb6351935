//! Chooses the most informative picture of a run and the time to show, by the same rules as the page.

use broker_core::event::ChangeReason;
use reports::{Verdict, ViolationReport};
use sim::film::fact::FactKind;
use sim::film::{Fate, Message};

use super::group::Group;
use super::run::{Commit, Liveness, Partition, Run};
use super::spans::Micros;
use super::waits::{Curve, LONG_QUEUE};

/// The kind of picture of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The ISR over time.
    Isr,
    /// The contents of the replicas' logs at one time.
    Logs,
}

/// The subject of a picture.
#[derive(Clone, Copy, Debug)]
pub enum Subject<'a> {
    Partition(&'a Partition, Kind),
    /// A group's partition assignments over time.
    Group(&'a Group),
}

/// A violation, with its time in the film.
#[derive(Clone, Copy, Debug)]
pub struct Finding<'a> {
    pub at: Micros,
    pub guaranteed: bool,
    pub name: &'a str,
    pub explanation: &'a str,
}

impl Run<'_> {
    /// Returns the violations on a partition.
    pub fn findings(&self, partition: &Partition) -> Vec<Finding<'_>> {
        self.findings_where(|findings| findings.subject == partition.name)
    }

    pub fn findings_where(&self, predicate: impl Fn(&ViolationReport) -> bool) -> Vec<Finding<'_>> {
        let all = self.report.violations.iter().enumerate().filter(|(_, found)| predicate(found));
        all.map(|(index, found)| Finding {
            at: self.finding_time(index),
            guaranteed: found.guaranteed,
            name: &found.name,
            explanation: &found.explanation,
        })
        .collect()
    }

    /// Returns the time of a violation, to the microsecond if the film recorded it.
    fn finding_time(&self, index: usize) -> Micros {
        let is_it = |is_it: &FactKind| matches!(is_it, FactKind::Violation { number } if *number == index);
        let fact = self.film.facts.iter().find(|fact| is_it(&fact.kind));
        let seconds = self.report.violations[index].at_seconds;
        fact.map_or((seconds * 1e6) as Micros, |fact| self.micros(fact.at)).min(self.end)
    }

    /// Returns the time of the last truncation of any replica of the partition.
    fn last_truncation(&self, partition: &Partition) -> Option<Micros> {
        partition.brokers.iter().filter_map(|broker| self.log(partition, *broker).last_truncation()).max()
    }

    /// Scores how informative a picture is.
    fn score(&self, partition: &Partition, kind: Kind) -> f64 {
        let found = !self.findings(partition).is_empty();
        if kind == Kind::Logs {
            return match (found, self.last_truncation(partition).is_some()) {
                (true, true) => 40.0,
                (true, false) => 11.0,
                _ => -1.0,
            };
        }
        let mut leaders: Vec<i32> = partition.history.iter().map(|span| span.value.leader).collect();
        leaders.sort_unstable();
        leaders.dedup();
        let shrunk = partition.history.iter().any(|span| span.value.isr.len() < span.value.replicas.len());
        let messages = self.messages(partition).count() as f64;
        10.0 * (leaders.len() as f64 - 1.0)
            + if shrunk { 10.0 } else { 0.0 }
            + if found || preferred_election(partition).is_some() { 5.0 } else { 0.0 }
            + messages / (messages + 1e4)
    }

    /// Returns the highest score and its picture, the first one in case of a tie.
    pub fn best(&self) -> Option<(f64, Subject<'_>)> {
        let subjects =
            |kind| self.partitions.iter().map(move |partition| Subject::Partition(partition, kind));
        let pictures =
            subjects(Kind::Isr).chain(subjects(Kind::Logs)).chain(self.groups.iter().map(Subject::Group));
        let mut best: Option<(f64, Subject<'_>)> = None;
        for picture in pictures {
            let score = match picture {
                Subject::Partition(partition, kind) => self.score(partition, kind),
                Subject::Group(group) => group.score(!self.group_findings(group).is_empty()),
            };
            if best.is_none_or(|(best_score, _)| score > best_score) {
                best = Some((score, picture));
            }
        }
        best
    }

    /// Returns the default time of a picture: the failure of the run, or its turning point.
    pub fn default_time(&self, partition: &Partition, kind: Kind) -> Micros {
        let found = self.findings(partition);
        if let Some(broken) = found.iter().find(|found| found.guaranteed) {
            return broken.at;
        }
        if self.report.verdict != Verdict::Pass {
            return self.failure_time();
        }
        let turn = match kind {
            Kind::Logs => self.last_truncation(partition),
            Kind::Isr => self.isr_turn(partition),
        };
        let peak =
            || self.writers(partition).iter().filter_map(|writer| writer.curve.peak_time(LONG_QUEUE)).max();
        let found = found.first().map(|found| found.at);
        turn.or(found).or_else(|| peak().filter(|_| kind == Kind::Isr)).unwrap_or(self.end)
    }

    /// Returns the time at which the run failed: that of the first violation on any subject, or the end of
    /// the run. Violations of a guarantee take precedence.
    pub fn failure_time(&self) -> Micros {
        let all = &self.report.violations;
        let first = all.iter().position(|found| found.guaranteed).or((!all.is_empty()).then_some(0));
        let first = first.filter(|_| self.report.verdict == Verdict::Violation);
        first.map_or(self.end, |first| self.finding_time(first))
    }

    /// Returns the time of the most notable change of a partition's ISR.
    fn isr_turn(&self, partition: &Partition) -> Option<Micros> {
        // A replica that was out from the start is not notable. A leader that leaves the ISR is, and so is a
        // partition without a leader.
        let moved = partition.history.windows(2).find(|pair| {
            let leader = pair[0].value.leader;
            pair[1].from > 0
                && pair[1].value.replicas.contains(&leader)
                && !pair[1].value.isr.contains(&leader)
        });
        let shrunk = partition
            .history
            .iter()
            .find(|s| s.value.isr.len() < s.value.replicas.len() && s.value.leader >= 0);
        let first_down = partition.brokers.iter().flat_map(|broker| self.replica_states(partition, *broker));
        let first_down =
            first_down.filter(|span| span.value.liveness != Liveness::Running).map(|span| span.from).min();
        let moved = moved.map(|pair| pair[1].from);
        preferred_election(partition).or(moved).or(shrunk.map(|span| span.from)).or(first_down)
    }

    /// Returns the messages that were sent to a partition.
    pub fn messages(&self, partition: &Partition) -> impl Iterator<Item = &Message> {
        let index = partition.index;
        self.film.messages.values().flatten().filter(move |message| message.partition == Some(index))
    }

    /// Returns the producers of a partition's topic, those with the longest queue first.
    pub fn writers(&self, partition: &Partition) -> Vec<Writer<'_>> {
        let mut writers: Vec<Writer<'_>> = Vec::new();
        for (proc, messages) in &self.film.messages {
            let topics =
                messages.iter().filter_map(|message| self.film.partitions.get(message.partition? as usize));
            if topics.into_iter().any(|of| *of.topic == *partition.topic) {
                let name = self.film.processes.get(*proc as usize).map_or("", |name| &**name);
                writers.push(Writer { name, messages, curve: self.pending_curve(messages) });
            }
        }
        writers.sort_by_key(|writer| std::cmp::Reverse(writer.curve.max()));
        writers
    }

    /// Returns the number of a producer's messages that are awaiting a response, over time.
    fn pending_curve(&self, messages: &[Message]) -> Curve {
        let time = |at: u64| self.micros(sim::world::SimTime(at));
        let made = messages.iter().map(|message| time(message.created)).collect();
        Curve::new(made, messages.iter().filter_map(|message| message.completed.map(time)).collect())
    }

    /// Returns the number of acknowledged messages of a partition that are lost at `at`. A message is lost
    /// from the time at which the leader does not have it.
    pub fn lost_at(&self, partition: &Partition, at: Micros) -> usize {
        let lost = self.messages(partition).filter(|message| message.fate == Fate::Lost);
        let found = self
            .findings(partition)
            .iter()
            .find(|found| found.name == "lost-write")
            .map_or(self.end, |f| f.at);
        let logs: Vec<_> =
            partition.brokers.iter().map(|broker| (*broker, self.log(partition, *broker))).collect();
        lost.filter(|message| {
            let acked = message.completed.map_or(0, |at| self.micros(sim::world::SimTime(at)));
            let offset = message.offset.unwrap_or(-1);
            let missing_since = partition.history.iter().filter(|span| span.to > acked).find_map(|span| {
                let (_, log) = logs.iter().find(|(broker, _)| *broker == span.value.leader)?;
                log.first_missing(offset, span.from.max(acked), span.to)
            });
            missing_since.unwrap_or(found) <= at
        })
        .count()
    }
}

/// Returns the time of the last preferred leader election.
fn preferred_election(partition: &Partition) -> Option<Micros> {
    let elected = |commit: &&Commit| commit.at > 0 && commit.reason == ChangeReason::PreferredElection;
    partition.commits.iter().rfind(elected).map(|commit| commit.at)
}

/// A producer, its messages, and the length of its queue over time.
pub struct Writer<'a> {
    pub name: &'a str,
    pub messages: &'a [Message],
    pub curve: Curve,
}
