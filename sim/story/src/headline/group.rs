//! The claims about a consumer group.

use std::collections::BTreeMap;

use history::film::format::{Kind, Link};

use super::{
    Headline, JUST_BEFORE, Narrator, Point, cut_claims, status_changes, status_since, violation_headline,
    violation_point,
};
use crate::claim::Claim;
use crate::curve::{Count, Episodes};
use crate::run::{Group, Owner, Partition, Run, Skipped, Topic, Violation};
use crate::spans::{self, Micros, Span};

/// A lag is abnormal from when it exceeds the first number until it is down to the second.
const LAG: (i64, i64) = (100, 20);

/// Events that are closer than this belong together, and a shorter gap between readers is not notable.
const MOMENT: Micros = 1_000_000;

pub(super) struct Readers<'a> {
    run: &'a Run,
    group: &'a Group,
    lagging: Episodes,
    cuts: Vec<&'a Link>,
    violations: Vec<&'a Violation>,
}

impl<'a> Readers<'a> {
    pub fn new(run: &'a Run, group: &'a Group) -> Readers<'a> {
        let cluster = &run.partitions[group.rows[0].0].cluster;
        // An explanation names a group without the prefix of its cluster.
        let local = group.name.strip_prefix(&format!("{cluster}/")).unwrap_or(&group.name);
        let named = format!("group {local} ");
        let nodes: Vec<String> = run.nodes.iter().map(|node| node.name.clone()).collect();
        Readers {
            run,
            group,
            lagging: run.curve(group.lag).episodes(LAG.0, LAG.1, 0),
            cuts: run.cuts_between(&group.members, &nodes),
            violations: run
                .violations
                .iter()
                .filter(|it| it.cluster == *cluster && it.explanation.contains(&named))
                // The group's own headlines tell of missed messages, and say how it came to that.
                .filter(|it| it.checker() != Some(scenario::Checker::Missed))
                .collect(),
        }
    }

    fn owners(&self, at: Micros) -> impl Iterator<Item = (&'a Partition, &'a Owner)> {
        let run = self.run;
        self.group
            .rows
            .iter()
            .map(move |(index, owners)| (&run.partitions[*index], &spans::at(owners, at).value))
    }

    fn spans(&self) -> impl Iterator<Item = &'a Span<Owner>> {
        self.group.rows.iter().flat_map(|(_, owners)| owners)
    }

    fn readers(&self, at: Micros) -> Vec<Claim> {
        let mut readers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (partition, owner) in self.owners(at).filter(|(_, owner)| owner.reads) {
            readers
                .entry(owner.name.as_deref().unwrap_or_default())
                .or_default()
                .push(partition.name.clone());
        }
        let rows = self.group.rows.len();
        match readers.len() {
            0 => vec![Claim::NoReader {
                any_more: self.spans().any(|span| span.from <= at && span.value.reads),
            }],
            1 => {
                let claim = |(member, partitions): (&str, Vec<String>)| Claim::Reads {
                    member: member.to_owned(),
                    everything: rows > 1 && partitions.len() == rows,
                    partitions,
                };
                readers.into_iter().map(claim).collect()
            }
            members => vec![Claim::Readers { members }],
        }
    }

    /// Returns why partitions have no reader: their owners are down, or a member was removed.
    fn absence(&self, at: Micros) -> Vec<Claim> {
        let mut held: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, owner) in self.owners(at).filter(|(_, owner)| owner.idle) {
            if let Some(name) = &owner.name {
                *held.entry(name).or_default() += 1;
            }
        }
        let still = held.into_iter().take(2).map(|(member, partitions)| {
            let (status, since) = status_since(self.run.process(member), at);
            Claim::StillAssigned { member: member.to_owned(), status, since, partitions }
        });
        still.chain(self.removed(at)).collect()
    }

    /// Returns the last removal of a member, unless the group has gone on since.
    fn removed(&self, at: Micros) -> Option<Claim> {
        let facts =
            self.group.facts.iter().rev().map(|index| &self.run.facts[*index]).filter(|fact| fact.at <= at);
        let mut unsettled =
            facts.take_while(|fact| !matches!(fact.kind, Kind::Assigned { .. } | Kind::Joined { .. }));
        unsettled.find_map(|fact| match &fact.kind {
            Kind::Left { member, why, .. } => {
                Some(Claim::Removed { member: member.clone(), at: fact.at, why: why.clone() })
            }
            _ => None,
        })
    }

    fn coordinator_down(&self, at: Micros) -> Option<Claim> {
        let broker = spans::at(&self.group.coordinators, at).value.as_ref()?;
        let process = self.run.process(broker);
        (!process.runs(at))
            .then(|| Claim::CoordinatorDown { broker: broker.clone(), status: process.at(at).value })
    }

    /// Returns the last move of the coordinator, unless that was before `since`.
    fn coordinator_moved(&self, since: Micros, at: Micros) -> Option<Claim> {
        let mut known = self.group.coordinators.iter().rev().filter(|span| span.from <= at);
        let to = known.next().filter(|span| span.from >= since)?.value.clone()?;
        let from = known.next()?.value.clone()?;
        Some(Claim::CoordinatorMoved { from, to })
    }

    /// Returns where most of a lag is, and the key that explains it.
    fn lag_detail(&self, at: Micros) -> Vec<Claim> {
        let Some(episode) = self.lagging.at(at).filter(|_| self.group.rows.len() > 1) else {
            return Vec::new();
        };
        let peak = self.run.curve(self.group.lag).peak_time(episode.from, episode.to);
        let is_most = |(_, lag): &(_, &Count)| {
            4 * self.run.value(**lag, peak) > 3 * self.run.value(self.group.lag, peak)
        };
        let Some(((index, _), lag)) = self.group.rows.iter().zip(&self.group.lags).find(is_most) else {
            return Vec::new();
        };
        let partition = &self.run.partitions[*index];
        let Topic { hot_key, acknowledged, .. } = self.run.topics[partition.topic];
        let hot = hot_key.filter(|(hot, _)| partition.keys.iter().any(|(_, key)| key == hot));
        let hot = hot.map(|(key, own)| Claim::HotKey { key, own, all: acknowledged });
        [Claim::LagIn { partition: partition.name.clone(), messages: *lag }].into_iter().chain(hot).collect()
    }

    /// Returns the claims about missed or else repeated messages, and their reason.
    fn delivery(&self, at: Micros) -> Option<(Claim, Option<Claim>)> {
        let Group { missed, skipped, repeated, repeated_after, .. } = self.group;
        if self.run.value(*missed, at) > 0 {
            return Some((
                Claim::Missed { messages: *missed },
                skipped.clone().map(|reason| Claim::MissedBecause { reason }),
            ));
        }
        let ended = repeated_after
            .iter()
            .filter(|name| self.run.process(name).exits.first().is_some_and(|exit| *exit <= at));
        let members: Vec<String> = ended.cloned().collect();
        let reason = (!members.is_empty()).then_some(Claim::RepeatedAfter { members });
        (self.run.value(*repeated, at) > 0).then_some((Claim::Repeated { messages: *repeated }, reason))
    }

    /// Returns the ends of the bursts in which a count rises.
    fn bursts(&self, count: Count) -> Vec<Micros> {
        let points = self.run.curve(count).points();
        points.chunk_by(|one, next| next.0 - one.0 < MOMENT).map(|burst| burst[burst.len() - 1].0).collect()
    }
}

impl Narrator for Readers<'_> {
    fn headline(&self, at: Micros) -> Headline {
        if self.violations.iter().any(|found| found.at <= at)
            && let Some(headline) = violation_headline(&self.violations, &self.turns(), at)
        {
            return headline;
        }
        let down = self.coordinator_down(at);
        let state = Claim::GroupState { state: spans::at(&self.group.states, at).value.clone() };
        let has_begun = self.run.facts[self.group.facts[0]].at <= at;
        let state = (has_begun && down.is_none()).then_some(state);
        let idle = self.owners(at).filter(|(_, owner)| owner.idle);
        let idle: Vec<String> = idle.map(|(partition, _)| partition.name.clone()).collect();
        if !idle.is_empty() {
            let detail = self.absence(at).into_iter().chain(down).chain(state).take(3).collect();
            return Headline {
                summary: Vec::new(),
                warning: vec![Claim::Unread { partitions: idle }],
                detail,
            };
        }
        let mut headline = Headline { summary: self.readers(at), ..Headline::default() };
        let spare = &spans::at(&self.group.spares, at).value;
        let reads = |name: &String| self.owners(at).any(|(_, it)| it.reads && it.name.as_ref() == Some(name));
        let removed =
            self.removed(at).filter(|it| matches!(it, Claim::Removed { member, .. } if reads(member)));
        if let Some(claim) = down.or(removed) {
            headline.warning.push(claim);
        } else if let Some((claim, reason)) = self.delivery(at) {
            headline.warning.push(claim);
            // What the group does now has not made it miss or repeat messages.
            headline.detail.extend(reason);
            return headline;
        } else if self.lagging.contains(at) {
            headline.warning.push(Claim::Lag { messages: self.group.lag });
            headline.detail = self.lag_detail(at);
        } else if !spare.is_empty() {
            headline.warning.push(Claim::Spare { members: spare.clone() });
        }
        // A stable group explains no warning.
        let is_stable = spans::at(&self.group.states, at).value == "Stable";
        let state = state.filter(|_| !is_stable || headline.warning.is_empty());
        // Nor does a move of the coordinator, except for a lag that had begun by then.
        let moved = match headline.warning.first() {
            None => self.coordinator_moved(0, at),
            Some(Claim::Lag { .. }) => {
                self.lagging.at(at).and_then(|lag| self.coordinator_moved(lag.from, at))
            }
            Some(_) => None,
        };
        headline.detail.extend(cut_claims(&self.cuts, at).chain(moved).chain(state));
        headline.detail.truncate(3);
        headline
    }

    fn turns(&self) -> Vec<Micros> {
        let coordinators = self.group.coordinators.iter().skip(1).flat_map(|span| {
            let process = self.run.process(span.value.as_deref().unwrap_or_default());
            process.changes().filter(|at| (span.from..span.to).contains(at))
        });
        let moves = self.group.coordinators.iter().skip(2).map(|span| span.from);
        let cuts = self.cuts.iter().flat_map(|cut| cut.bounds());
        self.spans().map(|span| span.from).chain(coordinators).chain(moves).chain(cuts).collect()
    }

    fn onsets(&self) -> Vec<Micros> {
        let lag = self.run.curve(self.group.lag);
        let peaks = self.lagging.0.iter().map(|episode| lag.peak_time(episode.from, episode.to));
        let facts = self.group.facts.iter().map(|index| &self.run.facts[*index]);
        let removals = facts.filter(|fact| matches!(fact.kind, Kind::Left { .. })).map(|fact| fact.at);
        peaks
            .chain(removals)
            .chain(self.bursts(self.group.missed))
            .chain(self.bursts(self.group.repeated))
            .collect()
    }

    fn changes(&self) -> Vec<Micros> {
        let Group { facts, members, missed, repeated, coordinators, .. } = self.group;
        let facts = facts.iter().map(|index| self.run.facts[*index].at);
        let status = members.iter().flat_map(|name| status_changes(self.run.process(name)));
        let counts = [missed, repeated].into_iter().filter_map(|count| self.run.curve(*count).times().next());
        let moves = coordinators.iter().map(|span| span.from);
        facts.chain(status).chain(counts).chain(moves).chain(self.lagging.bounds()).collect()
    }

    fn is_abnormal(&self, at: Micros) -> bool {
        self.owners(at).any(|(_, owner)| owner.idle) || self.coordinator_down(at).is_some()
    }

    fn points(&self) -> Vec<(Point, Micros)> {
        let Group { missed, repeated, lag, spares, .. } = self.group;
        let mut turns = self.turns();
        turns.sort_unstable();
        // Members learn an assignment a moment after the coordinator has made it.
        let settled = |at: Micros| {
            turns
                .iter()
                .find(|turn| **turn > at)
                .map_or(at + MOMENT, |turn| at.midpoint(*turn).min(at + MOMENT))
        };
        // A count is told once every partition has a reader again.
        let told = |count: Count| {
            let since = *self.bursts(count).first()?;
            [since]
                .into_iter()
                .chain(turns.iter().copied().filter(|at| *at > since))
                .find(|at| !self.is_abnormal(*at))
        };
        let reading = self.spans().filter(|span| span.value.reads).map(|span| settled(span.from)).max();
        let idle = self.spans().filter(|span| span.value.idle && span.to - span.from >= MOMENT);
        let idle = idle.min_by_key(|span| span.from - span.to).map(|span| span.to - JUST_BEFORE);
        let peak = (!self.lagging.0.is_empty()).then(|| self.run.curve(*lag).peak_time(0, Micros::MAX));
        let spare = spares
            .iter()
            .filter(|span| !span.value.is_empty())
            .flat_map(|span| {
                [settled(span.from), span.from + MOMENT].into_iter().filter(move |at| *at < span.to)
            })
            .find(|at| !self.is_abnormal(*at));
        let down = turns
            .iter()
            .copied()
            .find(|at| self.run.targets_coordinator && self.coordinator_down(*at).is_some());
        let points = [
            (Point::Readers, reading),
            // Messages pile up before any first assignment.
            (
                Point::Lag,
                peak.filter(|at| self.spans().any(|span| span.value.reads && span.from + MOMENT < *at)),
            ),
            (Point::Unread, idle),
            (Point::Repeated, told(*repeated)),
            (Point::Spare, spare),
            (Point::Coordinator, down.map(settled)),
            (
                if self.group.skipped == Some(Skipped::BeforeStart) {
                    Point::StartedLate
                } else {
                    Point::Missed
                },
                told(*missed).map(settled),
            ),
        ];
        let points = points.into_iter().filter_map(|(point, at)| Some((point, at?)));
        points.chain(violation_point(&self.violations, Point::GroupFinding)).collect()
    }
}
