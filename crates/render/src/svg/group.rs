//! A consumer group over time: the owner of each partition, the periods without a reader, and the unread
//! messages.

use std::sync::Arc;

use reports::Verdict;
use sim::film::fact::Told;
use sim::film::{Fate, Film};
use sim::world::SimTime;
use wire::sorted::{SortedMap, SortedSet};

use super::choice::Found;
use super::run::{Life, Run, life_of};
use super::spans::{self, Micros, Span};
use super::waits::Curve;

/// More unread messages than this are an abnormal lag.
pub const MANY: i64 = 100;

/// The member that a partition is assigned to, and whether it is reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    pub name: Option<Arc<str>>,
    /// The state of the owner's process.
    pub life: Life,
    /// True if the partition should have a reader but has none. False before the first member joins and after
    /// the last one leaves.
    pub idle: bool,
}

impl Owner {
    pub fn reads(&self) -> bool {
        self.name.is_some() && self.life == Life::Runs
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
type Shares = SortedMap<u32, Arc<str>>;

/// Returns the groups that had an assignment at some time.
pub fn groups(film: &Film, end: Micros, micros: &dyn Fn(SimTime) -> Micros) -> Vec<Group> {
    film.groups.iter().filter_map(|name| Group::new(film, name, end, micros)).collect()
}

impl Group {
    fn new(film: &Film, name: &Arc<str>, end: Micros, micros: &dyn Fn(SimTime) -> Micros) -> Option<Group> {
        let (mut states, mut shares) = (vec![(0, "Empty")], vec![(0, Shares::new())]);
        for fact in &film.facts {
            let at = micros(fact.at);
            match &fact.told {
                Told::Group { group, state, .. } if group == name => {
                    states.push((at, *state));
                    if *state == "Empty" {
                        shares.push((at, Shares::new()));
                    }
                }
                Told::Assigned { group, members, .. } if group == name => {
                    let all =
                        members.iter().flat_map(|(who, theirs)| theirs.iter().map(|of| (*of, who.clone())));
                    shares.push((at, all.collect()));
                }
                _ => {}
            }
        }
        let all = || shares.iter().flat_map(|(_, shares)| shares);
        let partitions: SortedSet<u32> = all().map(|(partition, _)| *partition).collect();
        let members: SortedSet<Arc<str>> = all().map(|(_, member)| member.clone()).collect();
        if partitions.is_empty() {
            return None;
        }
        let lives: SortedMap<_, _> =
            members.iter().map(|name| (name.clone(), life_of(film, name, end, micros))).collect();
        let shares = spans::spans(&shares, end);
        let rows = partitions.iter().filter_map(|partition| {
            let of = film.partitions.get(*partition as usize)?;
            let owners = owners(&shares, &lives, *partition, end);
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
    pub fn drama(&self, found: bool) -> f64 {
        match self.longest_idle() {
            _ if found => 12.0,
            None => (self.unread.most() as f64 / 100.0).min(4.0),
            Some(idle) => 5.0 + ((idle.to - idle.from) as f64 / 1e6).min(4.0),
        }
    }

    /// Returns the end of the longest idle period. Without one, returns the peak of unread messages or the
    /// time at which the last reader started.
    pub fn turn(&self, run: &Run<'_>) -> Option<Micros> {
        if let Some(idle) = self.longest_idle() {
            let told =
                run.film.facts.iter().filter(|fact| fact.line.is_some()).map(|fact| run.micros(fact.at));
            let told = told.filter(|at| idle.from < *at && *at < idle.to).max();
            return Some(told.unwrap_or(idle.from.max(idle.to - 1000)));
        }
        let reads: Vec<_> =
            self.rows.iter().flat_map(|row| &row.owners).filter(|span| span.value.reads()).collect();
        let peak = self.unread.top(MANY);
        let read = |at: &Micros| reads.iter().any(|span| span.from <= *at && *at < span.to);
        peak.filter(read).or_else(|| reads.iter().map(|span| span.from).max()).or(peak)
    }
}

impl Run<'_> {
    /// Returns the violations that mention a group.
    pub fn found_in(&self, group: &Group) -> Vec<Found<'_>> {
        let name = format!("group {} ", group.name);
        self.found_where(|found| found.explanation.contains(&name))
    }

    /// Returns the default time of a group's picture.
    pub fn group_opening(&self, group: &Group) -> Micros {
        let found = self.found_in(group);
        if let Some(broken) = found.iter().find(|found| found.promised) {
            return broken.at;
        }
        if self.report.verdict != Verdict::Pass {
            return self.failure();
        }
        found.first().map(|found| found.at).or_else(|| group.turn(self)).unwrap_or(self.end)
    }
}

/// Returns the owner of a partition over time, and whether it is running.
fn owners(
    shares: &[Span<Shares>],
    lives: &SortedMap<Arc<str>, Vec<Span<Life>>>,
    partition: u32,
    end: Micros,
) -> Vec<Span<Owner>> {
    let mut changes = Vec::new();
    for span in shares {
        let name = span.value.get(&partition);
        let owner = |life| Owner { name: name.cloned(), life, idle: false };
        let Some(lives) = name.and_then(|name| lives.get(name)) else {
            changes.push((span.from, owner(Life::Stopped)));
            continue;
        };
        let during = lives.iter().filter(|life| life.from < span.to && life.to > span.from);
        changes.extend(during.map(|life| (life.from.max(span.from), owner(life.value))));
    }
    let mut spans = spans::spans(&changes, end);
    let first = spans.iter().position(|span| span.value.reads());
    let last = spans.iter().rposition(|span| span.value.reads());
    if let Some((first, last)) = first.zip(last) {
        for (place, span) in spans.iter_mut().enumerate().skip(first) {
            let dies = span.value.name.is_some() && span.value.life == Life::Dead;
            span.value.idle = !span.value.reads() && (place < last || dies);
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
        let Some((partition, answered)) = message.partition.zip(message.answered) else { continue };
        let failed = matches!(message.fate, Fate::Failed | Fate::Indefinite | Fate::Open);
        if failed || !partitions.contains(&partition) {
            continue;
        }
        let answered = micros(SimTime(answered));
        acknowledged.push(answered);
        let got = message.offset.and_then(|offset| first.get(&(partition.into(), offset)));
        read.extend(got.map(|at| answered.max(*at)));
    }
    Curve::new(acknowledged, read)
}
