//! The member of a group that reads each partition, over time.
//!
//! The coordinator and a member can disagree for long: a member that is cut off or busy keeps reading what the coordinator
//! has taken from it, and does not read what it was given. So a simulated member reads what it believes that it owns. Of
//! programs and tools, the film has only the coordinator's assignment.

use std::collections::BTreeSet;

use history::film::format::{Fact, Kind};

use super::{Group, Run, Status};
use crate::spans::{self, Micros, Span};

/// The member that reads a partition, or else the one that it is still assigned to.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Owner {
    #[serde(rename = "owner")]
    pub name: Option<String>,
    /// False if the owner does not run, or has been restarted since it got the partition.
    pub reads: bool,
    /// True if the partition should have a reader but has none. False before the first reader and after the last one
    /// has left.
    pub idle: bool,
    /// True if it has no owner because the members wait for an assignment.
    pub rebalancing: bool,
}

/// The coordinator's assignment of a partition, until the member gives it up or is removed.
#[derive(Clone, Copy, Default)]
struct Assignment<'a> {
    member: Option<&'a str>,
    /// The member has reported the partition as its own.
    confirmed: bool,
    /// The process that was given the partition has ended.
    stale: bool,
}

/// The views of one partition.
#[derive(Default)]
struct Views<'a> {
    assignment: Assignment<'a>,
    /// The processes that believe that they own it.
    claimants: BTreeSet<&'a str>,
}

impl<'a> Views<'a> {
    fn apply(&mut self, run: &Run, group: &Group, partition: usize, fact: &'a Fact) {
        let held = &mut self.assignment;
        let is_holder = held.member == Some(&fact.who);
        match &fact.kind {
            Kind::Assigned { members, .. } => {
                let member = members.iter().find(|member| member.partitions.contains(&partition));
                let member = member.map(|member| &*member.client);
                let stale = member.is_some_and(|name| run.process(name).at(fact.at).value.is_down());
                let confirmed = member.is_some_and(|name| self.claimants.contains(name));
                *held = Assignment { member, stale, confirmed };
            }
            Kind::Group { state, .. } if matches!(&**state, "Empty" | "Dead") => {
                *held = Assignment::default()
            }
            // In an old film, the id of a static member or of a member of the consumer protocol does not name its process.
            Kind::Left { member, .. }
                if held.member == Some(member) || held.stale && !group.members.contains(member) =>
            {
                *held = Assignment::default();
            }
            Kind::Owns { partitions, .. } if partitions.contains(&partition) => {
                self.claimants.insert(&fact.who);
                if is_holder {
                    (held.confirmed, held.stale) = (true, false);
                }
            }
            Kind::Owns { .. } => {
                self.claimants.remove(&*fact.who);
                if is_holder && held.confirmed {
                    *held = Assignment::default();
                }
            }
            Kind::Process { .. } if run.process(&fact.who).exits.contains(&fact.at) => {
                self.claimants.remove(&*fact.who);
                if is_holder {
                    (held.confirmed, held.stale) = (false, true);
                }
            }
            _ => {}
        }
    }

    fn owner(&self, run: &Run, at: Micros, is_rebalancing: bool) -> Owner {
        let Assignment { member, stale, .. } = self.assignment;
        let runs = |name: &&str| run.process(name).runs(at);
        let active = member.filter(|_| !stale).filter(runs);
        let reader = active
            .filter(|name| self.claimants.contains(name) || !run.is_simulated_consumer(name))
            .or_else(|| self.claimants.iter().copied().find(runs));
        let name = reader.or(member.filter(|_| active.is_none()));
        Owner {
            name: name.map(str::to_owned),
            reads: reader.is_some(),
            idle: false,
            rebalancing: name.is_none() && (is_rebalancing || active.is_some()),
        }
    }
}

impl Run {
    pub(super) fn owners(
        &self,
        group: &Group,
        partitions: &BTreeSet<usize>,
    ) -> Vec<(usize, Vec<Span<Owner>>)> {
        let is_relevant = |(index, fact): &(usize, &Fact)| match fact.kind {
            Kind::Process { .. } | Kind::Owns { .. } => group.members.contains(&fact.who),
            _ => group.facts.binary_search(index).is_ok(),
        };
        let facts: Vec<&Fact> = self.facts.iter().enumerate().filter(is_relevant).map(|(_, it)| it).collect();
        let row = |partition: &usize| {
            let (mut views, mut changes) = (Views::default(), vec![(0, Owner::default())]);
            for fact in &facts {
                views.apply(self, group, *partition, fact);
                let is_rebalancing =
                    !matches!(&*spans::at(&group.states, fact.at).value, "Empty" | "Dead" | "Stable");
                let owner = views.owner(self, fact.at, is_rebalancing);
                if changes[changes.len() - 1].1 != owner {
                    changes.push((fact.at, owner));
                }
            }
            (*partition, self.mark_idle(&changes))
        };
        partitions.iter().map(row).collect()
    }

    fn mark_idle(&self, changes: &[(Micros, Owner)]) -> Vec<Span<Owner>> {
        let mut spans = spans::spans(changes, self.end);
        let first = spans.iter().position(|span| span.value.reads).unwrap_or(spans.len());
        let last = spans.iter().rposition(|span| span.value.reads).unwrap_or(0);
        for (index, span) in spans.iter_mut().enumerate().skip(first) {
            let status = span.value.name.as_ref().map(|name| self.process(name).at(span.from).value);
            span.value.idle =
                !span.value.reads && (index < last || status.is_some_and(|it| it != Status::Stopped));
        }
        spans
    }
}
