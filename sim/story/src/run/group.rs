//! Consumer groups over time: the owner of each partition, and the messages that wait, are repeated or are missed.

use std::collections::{BTreeMap, BTreeSet};

use history::film::Fate;
use history::film::format::{Document, FilmError, Kind};

use super::{Owner, Run};
use crate::curve::{Count, Curve};
use crate::spans::{self, Micros, Span};

/// The reason why a group never processed a message.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Skipped {
    /// This member had received it, and ended before it had processed it.
    Dropped(String),
    Deleted,
    /// It is before the first offset that the group has read or committed.
    BeforeStart,
}

#[derive(Clone, Debug, Default)]
pub struct Group {
    pub name: String,
    /// The processes that had an assignment at some time.
    pub members: Vec<String>,
    /// Each partition with its owner over time.
    pub rows: Vec<(usize, Vec<Span<Owner>>)>,
    /// Kafka's name of the state.
    pub states: Vec<Span<String>>,
    /// The members that the last assignment left without a partition, until the next rebalance.
    pub spares: Vec<Span<Vec<String>>>,
    pub coordinators: Vec<Span<Option<String>>>,
    /// The facts about the group.
    pub facts: Vec<usize>,
    /// Acknowledged messages that the group has yet to process: all, and those of each row. `lags` is empty if they are
    /// unknown.
    pub lag: Count,
    pub lags: Vec<Count>,
    pub repeated: Count,
    /// The members that had processed the repeated messages, if each of them ended before the repetition.
    pub repeated_after: Vec<String>,
    pub missed: Count,
    /// The reason, if it is the same for all missed messages.
    pub skipped: Option<Skipped>,
    /// The time and the offset of the first commit beyond a message that its member then dropped.
    pub early_commit: Option<(Micros, i64)>,
}

/// What a group did with one offset.
#[derive(Clone, Copy, Debug, Default)]
struct Handling {
    /// The first time at which it was processed, and the process.
    processed: Option<(Micros, usize)>,
    /// The last time at which a process ended that had received it but not processed it.
    dropped: Option<(Micros, usize)>,
}

/// Consecutive records of a poll.
pub(super) struct Batch {
    pub polled: Micros,
    /// The time at which their processing began, which takes `each` for a record.
    pub at: Micros,
    pub process: usize,
    pub partition: usize,
    pub offsets: std::ops::RangeInclusive<i64>,
    pub each: Micros,
}

impl Run {
    pub(super) fn read_groups(&mut self, document: &Document) -> Result<(), FilmError> {
        let mut facts: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (index, fact) in self.facts.iter().enumerate() {
            if let Kind::Group { group, .. }
            | Kind::Joined { group, .. }
            | Kind::Left { group, .. }
            | Kind::Assigned { group, .. } = &fact.kind
            {
                facts.entry(group).or_default().push(index);
            }
        }
        let coordinators = document.rows(&document.coordinators, ["at", "group", "process"])?;
        let group = |(name, facts): (&str, Vec<usize>)| {
            let moves = coordinators.iter().filter(|[_, of, _]| document.groups[*of as usize] == name);
            let moves =
                moves.map(|[at, _, process]| (*at, Some(document.processes[*process as usize].clone())));
            let moves: Vec<_> = [(0, None)].into_iter().chain(moves).collect();
            self.read_group(name, facts, spans::spans(&moves, self.end))
        };
        let mut groups: Vec<Group> = facts.into_iter().map(group).collect();
        groups.retain(|group| !group.rows.is_empty());
        groups.sort_by_key(|group| group.facts[0]);
        let batches = batches(document)?;
        let commits = document.rows(&document.commits, ["at", "group", "partition", "offset"])?;
        let compactions = document.rows(&document.compactions, ["at", "partition", "first", "last"])?;
        let mut compacted: BTreeMap<(i64, i64), Micros> = BTreeMap::new();
        for [at, partition, first, last] in compactions.into_iter().filter(|_| !groups.is_empty()) {
            let Some(base) = self.partitions.get(partition as usize).map(|it| it.base(at)) else { continue };
            (first..=last).for_each(|offset| _ = compacted.entry((partition, base + offset)).or_insert(at));
        }
        for group in &mut groups {
            let is_own = |index: i64| document.groups[index as usize] == group.name;
            let commits: Vec<_> = commits.iter().filter(|[_, of, ..]| is_own(*of)).copied().collect();
            let handled = self.handle(group, &batches);
            if group.members.iter().all(|name| self.is_simulated_consumer(name)) {
                self.count_unprocessed(group, &handled, &commits, &compacted);
            }
        }
        self.groups = groups;
        Ok(())
    }

    fn read_group(
        &self,
        name: &str,
        mut facts: Vec<usize>,
        coordinators: Vec<Span<Option<String>>>,
    ) -> Group {
        // A coordinator that has been replaced without knowing it still changes its own copy of the group.
        facts.retain(|index| {
            let fact = &self.facts[*index];
            spans::at(&coordinators, fact.at).value.as_ref().is_none_or(|name| *name == fact.who)
        });
        let (mut states, mut spares) = (vec![(0, "Empty".to_owned())], vec![(0, Vec::new())]);
        let (mut members, mut partitions) = (BTreeSet::new(), BTreeSet::new());
        for fact in facts.iter().map(|index| &self.facts[*index]) {
            match &fact.kind {
                Kind::Group { state, .. } => states.push((fact.at, state.clone())),
                Kind::Assigned { members: all, .. } => {
                    members.extend(all.iter().map(|member| member.client.clone()));
                    partitions.extend(all.iter().flat_map(|member| member.partitions.iter().copied()));
                    let idle = all.iter().filter(|member| member.partitions.is_empty());
                    spares.push((fact.at, idle.map(|member| member.client.clone()).collect()));
                }
                _ => spares.push((fact.at, Vec::new())),
            }
        }
        let mut group = Group {
            name: name.to_owned(),
            members: members.into_iter().collect(),
            states: spans::spans(&states, self.end),
            spares: spans::spans(&spares, self.end),
            coordinators,
            facts,
            ..Group::default()
        };
        group.rows = self.owners(&group, &partitions);
        group
    }

    /// Replays the members' processing, and counts the repetitions. Returns the result by partition and by offset
    /// plus base.
    fn handle(&mut self, group: &mut Group, batches: &[Batch]) -> BTreeMap<(usize, i64), Handling> {
        let is_member: Vec<bool> =
            self.processes.iter().map(|process| group.members.contains(&process.name)).collect();
        let is_own = |batch: &&Batch| {
            is_member[batch.process] && group.rows.iter().any(|(of, _)| *of == batch.partition)
        };
        let mut handled: BTreeMap<(usize, i64), Handling> = BTreeMap::new();
        let mut done = Vec::new();
        for Batch { polled, at, process, partition, offsets, each } in batches.iter().filter(is_own) {
            let exit = self.processes[*process].next_exit(*polled);
            let base = self.partitions[*partition].base(*polled);
            for (offset, position) in offsets.clone().map(|offset| base + offset).zip(1..) {
                let time = at.saturating_add(each.saturating_mul(position));
                match exit.filter(|exit| *exit < time) {
                    Some(exit) => {
                        handled.entry((*partition, offset)).or_default().dropped = Some((exit, *process))
                    }
                    None if time <= self.end => done.push((time, *process, (*partition, offset))),
                    None => {}
                }
            }
        }
        done.sort_by_key(|(time, ..)| *time);
        let (mut repeats, mut ended, mut all_ended) = (Vec::new(), BTreeSet::new(), true);
        for (time, process, record) in done {
            let handling = handled.entry(record).or_default();
            let Some((first, by)) = handling.processed else {
                handling.processed = Some((time, process));
                continue;
            };
            repeats.push(time);
            all_ended &= self.processes[by].next_exit(first).is_some_and(|exit| exit <= time);
            ended.insert(&self.processes[by].name);
        }
        group.repeated_after = ended.into_iter().filter(|_| all_ended).cloned().collect();
        let reported = self.results.reprocessed(&group.name);
        group.repeated = self.as_reported(repeats, reported);
        handled
    }

    /// Returns a running total of `times`. If the film does not account for the report's figure, as an old one may not,
    /// only that figure is used, at the end of the run.
    fn as_reported(&mut self, times: Vec<Micros>, reported: Option<i64>) -> Count {
        let reported = reported.unwrap_or(0);
        let agrees = times.len() as i64 == reported;
        self.add(if agrees { Curve::between(times, []) } else { Curve::of_values([(self.end, reported)]) })
    }

    /// Counts the messages that wait for the group, and those that it has passed without processing them.
    fn count_unprocessed(
        &mut self,
        group: &mut Group,
        handled: &BTreeMap<(usize, i64), Handling>,
        commits: &[[i64; 4]],
        compacted: &BTreeMap<(i64, i64), Micros>,
    ) {
        let (mut all, mut lags, mut missed, mut reasons) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (index, _) in &group.rows {
            let partition = &self.partitions[*index];
            let own = handled.range((*index, 0)..=(*index, i64::MAX));
            let processed = own.filter_map(|((_, offset), handling)| Some((handling.processed?.0, *offset)));
            let committed = commits.iter().filter(|[_, _, of, _]| *of == *index as i64);
            let with_base = |(at, offset): (Micros, i64)| (at, partition.base(at) + offset);
            let committed = committed.map(|[at, _, _, offset]| with_base((*at, *offset)));
            let progress = highest(committed.clone().chain(processed).collect());
            let committed = highest(committed.collect());
            let starts =
                highest(self.curve(partition.start).points().iter().copied().map(with_base).collect());
            let first_above = |points: &[(Micros, i64)], offset: i64| {
                points.get(points.partition_point(|(_, value)| *value <= offset)).map(|(at, _)| *at)
            };
            let mut changes = Vec::new();
            for message in
                self.topics[partition.topic].messages.iter().filter(|m| m.partition == Some(*index))
            {
                let Some((offset, since)) = message.offset.zip(message.acknowledged()) else { continue };
                if !matches!(message.fate, Fate::Acknowledged | Fate::Committed) {
                    continue;
                }
                let offset = partition.base(since) + offset;
                let topic_deleted = partition.deletions.iter().copied().find(|at| *at > since);
                let Handling { processed, dropped } =
                    handled.get(&(*index, offset)).copied().unwrap_or_default();
                let (deleted, compacted) =
                    (first_above(&starts, offset), compacted.get(&(*index as i64, offset)));
                let passed = first_above(&progress, offset).filter(|_| processed.is_none());
                let passed = passed.filter(|_| topic_deleted.is_none());
                let passed = passed.map(|at| at.max(dropped.map_or(0, |(at, _)| at)));
                if let Some(at) = passed.filter(|_| compacted.is_none()) {
                    missed.push(at);
                    let commit = committed.get(committed.partition_point(|(_, to)| *to <= offset));
                    let early = commit.filter(|(at, _)| dropped.is_some_and(|(exit, _)| *at <= exit));
                    let early = early.map(|(at, to)| (*at, to - partition.base(*at)));
                    group.early_commit = group.early_commit.into_iter().chain(early).min();
                    reasons.push(match dropped {
                        Some((_, process)) => Some(Skipped::Dropped(self.processes[process].name.clone())),
                        None if deleted.is_some_and(|deleted| deleted <= at) => Some(Skipped::Deleted),
                        None => (progress[0].0 == at).then_some(Skipped::BeforeStart),
                    });
                }
                let ends = [processed.map(|(at, _)| at), passed, deleted, compacted.copied(), topic_deleted];
                changes.push((since, 1));
                changes.extend(ends.into_iter().flatten().min().map(|at| (at.max(since), -1)));
            }
            all.extend(&changes);
            lags.push(Curve::sum(changes));
        }
        let reported = self.results.missed(&group.name);
        reasons.dedup();
        if reasons.len() == 1 && reported == Some(missed.len() as i64) {
            group.skipped = reasons.remove(0);
        }
        group.missed = self.as_reported(missed, reported);
        // The film has no messages of programs and mirrors, so a count of those that wait would always be 0.
        let is_unknown = |it: &super::Partition| {
            self.curve(it.watermark).max() > 0 && self.curve(it.acknowledged).max() == 0
        };
        if group.rows.iter().any(|(index, _)| is_unknown(&self.partitions[*index])) {
            return;
        }
        group.lags = lags.into_iter().map(|curve| self.add(curve)).collect();
        group.lag = self.add(Curve::sum(all));
    }
}

/// Sorts values by time, and keeps those that exceed all earlier ones.
fn highest(mut points: Vec<(Micros, i64)>) -> Vec<(Micros, i64)> {
    points.sort_unstable();
    let mut best = -1;
    points.retain(|(_, value)| {
        let is_higher = *value > best;
        best = best.max(*value);
        is_higher
    });
    points
}

/// Returns the polls, each at the time at which its processing began.
pub(super) fn batches(document: &Document) -> Result<Vec<Batch>, FilmError> {
    let slow =
        document.rows(&document.processing, ["at", "process", "partition", "offset", "delay", "each"])?;
    let times: BTreeMap<[i64; 4], (Micros, Micros)> = slow
        .into_iter()
        .map(|[at, process, partition, offset, delay, each]| {
            ([at, process, partition, offset], (at + delay, each))
        })
        .collect();
    let reads = document.rows(&document.reads, ["at", "process", "partition", "first", "last"])?;
    let batches = reads.into_iter().map(|[polled, process, partition, first, last]| {
        let (at, each) = times.get(&[polled, process, partition, first]).copied().unwrap_or((polled, 0));
        Batch {
            polled,
            at,
            process: process as usize,
            partition: partition as usize,
            offsets: first..=last,
            each,
        }
    });
    Ok(batches.collect())
}
