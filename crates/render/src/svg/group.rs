//! A consumer group over time: the owner of each partition, the periods without a reader, and the unread
//! messages.

use std::sync::Arc;

use reports::Verdict;
use sim::film::fact::FactKind;
use sim::film::{Fate, Film};
use sim::world::SimTime;
use wire::sorted::{SortedMap, SortedSet};

use super::choice::Finding;
use super::run::{Liveness, Run, liveness_of};
use super::spans::{self, Micros, Span};
use super::waits::Curve;

/// More unread messages than this are an abnormal lag.
pub const HIGH_LAG: i64 = 100;

/// The member that a partition is assigned to, and whether it is reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    pub name: Option<Arc<str>>,
    /// The state of the owner's process.
    pub liveness: Liveness,
    /// True if the partition should have a reader but has none. False before the first member joins and after
    /// the last one leaves.
    pub idle: bool,
}

impl Owner {
    pub fn reads(&self) -> bool {
        self.name.is_some() && self.liveness == Liveness::Running
    }
}

/// A partition that a group reads.
#[derive(Clone, Debug)]
pub struct Row {
    /// The partition's name, such as `purchases-0`.
    pub name: String,
    pub number: i32,
    pub owners: Vec<Span<Owner>>,
}

/// A group over time.
#[derive(Clone, Debug)]
pub struct Group {
    pub name: Arc<str>,
    pub members: Vec<Arc<str>>,
    pub rows: Vec<Row>,
    /// The coordinator's group state over time.
    pub states: Vec<Span<&'static str>>,
    /// Acknowledged messages that no member has received yet.
    pub unread: Curve,
}

/// Member name by the partition's index in the film.
type Assignment = SortedMap<u32, Arc<str>>;

/// Returns the groups that had an assignment at some time.
pub fn groups(film: &Film, end: Micros, micros: &dyn Fn(SimTime) -> Micros) -> Vec<Group> {
    film.groups.iter().filter_map(|name| Group::new(film, name, end, micros)).collect()
}

impl Group {
    fn new(film: &Film, name: &Arc<str>, end: Micros, micros: &dyn Fn(SimTime) -> Micros) -> Option<Group> {
        let (mut states, mut assignments) = (vec![(0, "Empty")], vec![(0, Assignment::new())]);
        for fact in &film.facts {
            let at = micros(fact.at);
            match &fact.kind {
                FactKind::Group { group, state, .. } if group == name => {
                    states.push((at, *state));
                    if *state == "Empty" {
                        assignments.push((at, Assignment::new()));
                    }
                }
                FactKind::Assigned { group, members, .. } if group == name => {
                    let all = members
                        .iter()
                        .flat_map(|(owner, assigned)| assigned.iter().map(|of| (*of, owner.clone())));
                    assignments.push((at, all.collect()));
                }
                _ => {}
            }
        }
        let all = || assignments.iter().flat_map(|(_, assignments)| assignments);
        let partitions: SortedSet<u32> = all().map(|(partition, _)| *partition).collect();
        let members: SortedSet<Arc<str>> = all().map(|(_, member)| member.clone()).collect();
        if partitions.is_empty() {
            return None;
        }
        let liveness_spans: SortedMap<_, _> =
            members.iter().map(|name| (name.clone(), liveness_of(film, name, end, micros))).collect();
        let assignments = spans::spans(&assignments, end);
        let rows = partitions.iter().filter_map(|partition| {
            let of = film.partitions.get(*partition as usize)?;
            let owners = owners(&assignments, &liveness_spans, *partition, end);
            Some(Row { name: of.to_string(), number: of.partition, owners })
        });
        Some(Group {
            name: name.clone(),
            rows: rows.collect(),
            states: spans::spans(&states, end),
            unread: unread(film, &partitions, &members, micros),
            members: members.into_iter().collect(),
        })
    }

    /// Returns the longest period in which a partition had no live owner although it should have been read.
    fn longest_idle(&self) -> Option<&Span<Owner>> {
        let idle = self.rows.iter().flat_map(|row| &row.owners).filter(|span| span.value.idle);
        // The first one in case of a tie.
        idle.min_by_key(|span| span.from - span.to)
    }

    /// Scores how informative the group's picture is.
    pub fn score(&self, found: bool) -> f64 {
        match self.longest_idle() {
            _ if found => 12.0,
            None => (self.unread.max() as f64 / 100.0).min(4.0),
            Some(idle) => 5.0 + ((idle.to - idle.from) as f64 / 1e6).min(4.0),
        }
    }

    /// Returns the end of the longest idle period. Without one, returns the peak of unread messages or the
    /// time at which the last reader started.
    pub fn turning_point(&self, run: &Run<'_>) -> Option<Micros> {
        if let Some(idle) = self.longest_idle() {
            let event_times =
                run.film.facts.iter().filter(|fact| fact.line.is_some()).map(|fact| run.micros(fact.at));
            let event_times = event_times.filter(|at| idle.from < *at && *at < idle.to).max();
            return Some(event_times.unwrap_or(idle.from.max(idle.to - 1000)));
        }
        let reads: Vec<_> =
            self.rows.iter().flat_map(|row| &row.owners).filter(|span| span.value.reads()).collect();
        let peak = self.unread.peak_time(HIGH_LAG);
        let read = |at: &Micros| reads.iter().any(|span| span.from <= *at && *at < span.to);
        peak.filter(read).or_else(|| reads.iter().map(|span| span.from).max()).or(peak)
    }
}

impl Run<'_> {
    /// Returns the violations that mention a group.
    pub fn group_findings(&self, group: &Group) -> Vec<Finding<'_>> {
        let name = format!("group {} ", self.scenario.split_name(&group.name).1);
        let is_local = |cluster: &String| *cluster == self.scenario.cluster.name;
        self.findings_where(|found| {
            found.cluster.as_ref().is_none_or(is_local) && found.explanation.contains(&name)
        })
    }

    /// Returns the default time of a group's picture.
    pub fn group_default_time(&self, group: &Group) -> Micros {
        let found = self.group_findings(group);
        if let Some(broken) = found.iter().find(|found| found.guaranteed) {
            return broken.at;
        }
        if self.report.verdict != Verdict::Pass {
            return self.failure_time();
        }
        found.first().map(|found| found.at).or_else(|| group.turning_point(self)).unwrap_or(self.end)
    }
}

/// Returns the owner of a partition over time, and whether it is running.
fn owners(
    assignments: &[Span<Assignment>],
    liveness_spans: &SortedMap<Arc<str>, Vec<Span<Liveness>>>,
    partition: u32,
    end: Micros,
) -> Vec<Span<Owner>> {
    let mut changes = Vec::new();
    for span in assignments {
        let name = span.value.get(&partition);
        let owner = |liveness| Owner { name: name.cloned(), liveness, idle: false };
        let Some(liveness_spans) = name.and_then(|name| liveness_spans.get(name)) else {
            changes.push((span.from, owner(Liveness::Stopped)));
            continue;
        };
        let during =
            liveness_spans.iter().filter(|liveness| liveness.from < span.to && liveness.to > span.from);
        changes.extend(during.map(|liveness| (liveness.from.max(span.from), owner(liveness.value))));
    }
    let mut spans = spans::spans(&changes, end);
    let first = spans.iter().position(|span| span.value.reads());
    let last = spans.iter().rposition(|span| span.value.reads());
    if let Some((first, last)) = first.zip(last) {
        for (index, span) in spans.iter_mut().enumerate().skip(first) {
            let dies = span.value.name.is_some() && span.value.liveness == Liveness::Dead;
            span.value.idle = !span.value.reads() && (index < last || dies);
        }
    }
    spans
}

fn unread(
    film: &Film,
    partitions: &SortedSet<u32>,
    members: &SortedSet<Arc<str>>,
    micros: &dyn Fn(SimTime) -> Micros,
) -> Curve {
    let mut first: SortedMap<(i64, i64), Micros> = SortedMap::new();
    for [at, proc, partition, from, to] in &film.reads.0 {
        if film.processes.get(*proc as usize).is_some_and(|name| members.contains(name)) {
            for offset in *from..=*to {
                first.entry((*partition, offset)).or_insert_with(|| micros(SimTime(*at as u64)));
            }
        }
    }
    let (mut acknowledged, mut read) = (Vec::new(), Vec::new());
    for message in film.messages.values().flatten() {
        let Some((partition, acked_at)) = message.partition.zip(message.completed) else { continue };
        let failed = matches!(message.fate, Fate::Failed | Fate::Indefinite | Fate::Open);
        if failed || !partitions.contains(&partition) {
            continue;
        }
        let acked_at = micros(SimTime(acked_at));
        acknowledged.push(acked_at);
        let first_read = message.offset.and_then(|offset| first.get(&(partition.into(), offset)));
        read.extend(first_read.map(|at| acked_at.max(*at)));
    }
    Curve::new(acknowledged, read)
}
