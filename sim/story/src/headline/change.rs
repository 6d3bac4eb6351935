//! Selects the change of a partition that has caused what a headline says.
//!
//! The latest change is often not that one. A follower that rejoins the ISR after an unclean election has lost nobody's
//! messages. If no change is the cause, the headline names none.

use std::collections::BTreeMap;

use account::outage::is_most;
use history::film::format::Kind;

use crate::claim::Claim;
use crate::run::{Commit, Leadership, Partition, Reason, Run};
use crate::spans::Micros;

/// The changes of one partition.
pub(super) struct Changes<'a> {
    run: &'a Run,
    partition: &'a Partition,
    /// The number of lost messages, by the time of their loss and the index of the election that has lost them.
    losses: BTreeMap<(Micros, Option<usize>), u64>,
    /// No record that a log has dropped before this time was an acknowledged message that is lost.
    pub first_lost_ack: Micros,
}

/// What a change is wanted for.
#[derive(Clone, Copy)]
pub(super) enum Effect<'a> {
    /// The present leader and ISR, with which nothing is wrong.
    State,
    Claim(&'a Claim),
    /// Messages that wait or fail from this time on.
    TroubleSince(Micros),
}

impl<'a> Changes<'a> {
    pub fn new(run: &'a Run, partition: &'a Partition) -> Changes<'a> {
        let mut changes = Changes { run, partition, losses: BTreeMap::new(), first_lost_ack: Micros::MAX };
        if run.curve(partition.lost).points().is_empty() {
            return changes;
        }

        let messages = run.topics[partition.topic].messages.iter();
        for message in messages.filter(|message| message.partition == Some(partition.index)) {
            let Some(lost_at) = message.lost else { continue };
            let acknowledged = message.answered.unwrap_or(0);
            // A leader that lacks a message does so from its election on. A deposed one can acknowledge after that.
            let election = partition.commits.iter().rposition(|it| it.at <= lost_at && is_election(it));
            let election =
                election.filter(|index| partition.commits[*index].at == lost_at || lost_at <= acknowledged);

            *changes.losses.entry((lost_at, election)).or_default() += 1;
            changes.first_lost_ack = changes.first_lost_ack.min(acknowledged);
        }
        changes
    }

    /// Returns the election that accounts for most of the messages that are lost by a time, if one does.
    pub fn behind_loss(&self, at: Micros) -> Option<Claim> {
        let mut by_election: BTreeMap<Option<usize>, u64> = BTreeMap::new();
        for ((_, election), count) in self.losses.iter().take_while(|((lost_at, _), _)| *lost_at <= at) {
            *by_election.entry(*election).or_default() += count;
        }
        let all = by_election.values().sum();
        let (election, _) = by_election.into_iter().find(|(_, count)| is_most(*count, all))?;

        let Commit { at, before, after, .. } = &self.partition.commits[election?];
        let leader = after.leader?;
        let unclean = !before.isr.contains(&leader) && !before.elr.contains(&leader);
        Some(Claim::ElectedWithout { at: *at, broker: self.name(leader), unclean })
    }

    /// Returns the times at which [`Changes::behind_loss`] may change.
    pub fn loss_times(&self) -> impl Iterator<Item = Micros> {
        self.losses.keys().map(|(at, _)| *at)
    }

    /// Returns the last commit up to a time that `selects` accepts, of the topic that exists then.
    pub fn last(&self, at: Micros, selects: impl Fn(&Commit) -> bool) -> Option<&'a Commit> {
        let commit = self.partition.commits.iter().rfind(|commit| commit.at <= at && selects(commit))?;
        self.partition.deleted(at).is_none_or(|deleted| deleted < commit.at).then_some(commit)
    }

    /// Returns the change that has brought an effect about.
    pub fn behind(&self, effect: Effect<'_>, at: Micros) -> Option<Claim> {
        let is_out = |state: &Leadership, id: &i32| state.replicas.contains(id) && !state.isr.contains(id);
        let deposes = |commit: &Commit, broker: &String| {
            commit.before.leader != commit.after.leader
                && commit.before.leader.is_some_and(|id| self.name(id) == *broker)
        };

        let commit = match effect {
            Effect::State | Effect::Claim(Claim::LeadsAgain { .. }) => self.last(at, |_| true),
            Effect::TroubleSince(since) => self.last(at, |commit| commit.at >= since && is_setback(commit)),
            Effect::Claim(Claim::Out { brokers } | Claim::CatchingUp { brokers }) => self
                .last(at, |commit| {
                    brokers.iter().any(|id| is_out(&commit.after, id) && !is_out(&commit.before, id))
                }),
            Effect::Claim(Claim::Leaderless) => self.last(at, |commit| commit.before.leader.is_some()),
            Effect::Claim(Claim::StaleLeader { broker } | Claim::LeadsNothing { broker, .. }) => {
                self.last(at, |commit| deposes(commit, broker))
            }
            Effect::Claim(Claim::Divergent { .. }) => self.last(at, is_election),
            Effect::Claim(Claim::Shortened { at, truncated: true, .. }) => self.last(*at, is_election),
            Effect::Claim(_) => None,
        };
        self.describe(commit?, at)
    }

    /// Returns the claim about a commit. It speaks of the leader in the present tense, so only while that lasts.
    fn describe(&self, commit: &Commit, now: Micros) -> Option<Claim> {
        // The controller may commit several changes at once.
        let is_same = |it: &&Commit| (it.at, it.reason) == (commit.at, commit.reason);
        let before = &self.partition.commits.iter().find(is_same)?.before;
        let Commit { at, after, reason, .. } = self.partition.commits.iter().rfind(is_same)?;

        let names = |ids: &[i32], without: &[i32]| {
            ids.iter().filter(|id| !without.contains(id)).map(|id| self.name(*id)).collect()
        };
        let facts = &self.run.facts[self.run.facts.partition_point(|fact| fact.at < *at)..];
        let has_expired = facts.iter().take_while(|fact| fact.at == *at).any(|fact| {
            matches!(&fact.kind, Kind::Fenced { broker, reason, .. } if reason == "SessionExpired" && before.isr.contains(broker))
        });

        let leader_lasts = self.partition.at(now).leader == after.leader;
        let removed: Vec<String> = names(&before.isr, &after.isr);
        let is_only_election = removed.is_empty() || *reason == Reason::UncleanElection;
        if is_only_election && is_election(commit) && !leader_lasts {
            return None;
        }
        Some(Claim::Changed {
            at: *at,
            reason: *reason,
            expired: has_expired,
            removed,
            added: names(&after.isr, &before.isr),
            leader: after
                .leader
                .filter(|id| leader_lasts && before.leader != Some(*id))
                .map(|id| self.name(id)),
            leaderless: leader_lasts && after.leader.is_none(),
            replicas: after.replicas.clone(),
        })
    }

    fn name(&self, id: i32) -> String {
        self.run.node_name(&self.partition.cluster, id)
    }
}

fn is_election(commit: &Commit) -> bool {
    commit.after.leader.is_some() && commit.after.leader != commit.before.leader
}

/// Returns true for a change that can hold messages up. A follower that joins the ISR does not.
fn is_setback(commit: &Commit) -> bool {
    commit.after.leader != commit.before.leader || commit.after.isr.len() < commit.before.isr.len()
}
