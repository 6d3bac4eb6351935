//! Links each fact of a film to the fact that caused it.
//!
//! Kafka's own mechanisms link facts about the same broker, partition or group: a broker is fenced, so another replica
//! leads, so a log is truncated. Where a fault comes in, [`RunHistory`] names it, or the fact has no cause.

use std::collections::{BTreeMap, BTreeSet};

use account::VerbKind;
use checkers::evidence::terms::Acknowledgement;
use checkers::{Checker, Violation};
use scenario::ClusterId;
use world::{ProcId, SimTime};

use super::fact::Fact;
use super::format::{Intercept, Kind, Loss, Reason};
use super::{Fate, Film, Message};
use crate::run::{Fault, How, Period, RunHistory};

/// What a fact is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key<'a> {
    Step,
    Process(ProcId),
    Broker(i32),
    Partition(usize),
    /// The removal of a broker from the ISR of a partition.
    Removed(usize, i32),
    Role(Option<u32>, usize),
    Elected,
    Group(&'a str),
    Joined(&'a str),
    Assigned(&'a str),
    Transaction(&'a str),
}

/// One pass over the facts of a cluster.
struct Linker<'a> {
    film: &'a Film,
    history: &'a RunHistory,
    cluster: ClusterId,
    /// The fact of each step of the history.
    steps: &'a [usize],
    latest: BTreeMap<Key<'a>, usize>,
}

impl Film {
    /// `findings` has each finding with the index of its partition.
    pub(super) fn find_causes(&mut self, history: &RunHistory, findings: &[(Option<u32>, &Violation)]) {
        let is_kept = |word: &str| VerbKind::ALL.iter().any(|it| it.word() == word && RunHistory::keeps(*it));
        let is_step =
            |index: &usize| matches!(&self.facts[*index].kind, Kind::Step { verb } if is_kept(verb));
        let steps = &(0..self.facts.len()).filter(is_step).collect::<Vec<_>>();
        let (mut causes, mut losses) = (vec![None; self.facts.len()], Vec::new());
        for cluster in (0..self.clusters.len().max(1) as u8).map(ClusterId) {
            let mut linker = Linker { film: self, history, cluster, steps, latest: BTreeMap::new() };
            let own =
                self.facts.iter().enumerate().filter(|(_, it)| it.cluster.is_none_or(|of| of == cluster));
            for (index, fact) in own {
                causes[index] = match (fact.fault, &fact.kind) {
                    (Some(fault), _) => linker.fact_of(fault),
                    (_, Kind::Violation { violation }) => {
                        findings.get(*violation).and_then(|it| linker.finding_cause(index, *it))
                    }
                    _ => linker.cause_of(index),
                };
                linker.remember(index);
            }
            losses.extend(linker.losses());
        }
        self.facts.iter_mut().zip(causes).for_each(|(fact, cause)| fact.cause = cause);
        self.losses = losses;
        self.intercepts = self.find_intercepts(history, steps);
    }

    fn find_intercepts(&self, history: &RunHistory, steps: &[usize]) -> Vec<Intercept> {
        let intercept = |fault: Fault| {
            let (How::Intercepted(api) | How::Obstructed(api, _)) = fault.how else { return None };
            Some(Intercept {
                fact: *steps.get(fault.step?)?,
                process: history.name(fault.proc).to_owned(),
                api: api.name().to_owned(),
                since: self.micros(fault.from),
                until: self.micros(fault.until.or(self.facts.last().map(|fact| fact.at.max(fault.from)))?),
            })
        };
        let processes = self.processes.iter().filter_map(|name| history.named(name));
        processes.flat_map(|proc| history.faults_of(proc)).filter_map(intercept).collect()
    }
}

impl<'a> Linker<'a> {
    fn last(&self, key: Key<'a>) -> Option<usize> {
        self.latest.get(&key).copied()
    }

    fn node(&self, id: i32) -> Option<ProcId> {
        self.history.node(self.cluster, id)
    }

    fn step(&self, id: Option<usize>) -> Option<usize> {
        self.steps.get(id?).copied()
    }

    /// Returns the last leader and ISR of a partition.
    fn state(&self, partition: usize) -> Option<(i32, &'a [i32])> {
        let Kind::Partition { leader, isr, .. } =
            &self.film.facts[self.last(Key::Partition(partition))?].kind
        else {
            return None;
        };
        Some((*leader, isr))
    }

    /// Returns the fact with which a fault begins: that of its process, or else its step.
    fn fact_of(&self, fault: Fault) -> Option<usize> {
        let (facts, step) = (&self.film.facts, self.step(fault.step));
        if matches!(fault.how, How::Link(..) | How::Disk(_) | How::Intercepted(_) | How::Obstructed(..)) {
            return step;
        }
        let first = facts.partition_point(|it| it.at < fault.from).max(step.unwrap_or(0));
        let is_own = |it: &Fact| it.proc == Some(fault.proc.0) && matches!(it.kind, Kind::Process { .. });
        let own = facts[first..].iter().take_while(|it| it.at == fault.from).position(is_own);
        own.map(|distance| first + distance).or(step)
    }

    fn repair(&self, from: ProcId, to: ProcId, wait: Period) -> Option<usize> {
        self.step(self.history.repair(from, to, wait))
    }

    fn cause_of(&self, index: usize) -> Option<usize> {
        let (facts, history) = (&self.film.facts, self.history);
        let (fact, at, proc) = (&facts[index], facts[index].at, facts[index].proc.map(ProcId));
        let process = |proc: Option<ProcId>| self.last(Key::Process(proc?));
        match &fact.kind {
            Kind::Note | Kind::Output => self.last(Key::Step),
            Kind::Line { event: Some(event) } if event == "Intercepted" => {
                let mut faults = history.faults_of(history.named(&self.film.processes[proc?.0 as usize])?);
                self.fact_of(faults.rfind(|it| {
                    matches!(it.how, How::Intercepted(_) | How::Obstructed(..)) && it.overlaps(&(at..=at))
                })?)
            }
            Kind::Process { event, .. } => self.process_cause(proc?, at, event),
            Kind::Registered { broker, .. } | Kind::Leaving { broker } => process(self.node(*broker)),
            Kind::Fenced { broker, silent_since: Some(_), .. } => {
                self.fact_of(history.behind_silence(self.node(*broker)?, proc?, at)?)
            }
            Kind::Fenced { broker, .. } | Kind::Unfenced { broker } => {
                let last = self.last(Key::Broker(*broker))?;
                match facts[last].kind {
                    Kind::Fenced { silent_since: Some(since), .. } => {
                        self.repair(self.node(*broker)?, proc?, self.film.instant(since)..=at)
                    }
                    Kind::Unfenced { .. } => None,
                    _ => Some(last),
                }
            }
            Kind::Partition { reason: Reason::Loaded, .. } | Kind::Controller { active: true, .. } => {
                self.last(Key::Elected)
            }
            Kind::Partition { .. } => self.partition_cause(index),
            Kind::Leads { partition, .. } | Kind::Follows { partition, .. } => {
                self.last(Key::Partition(*partition))
            }
            Kind::Truncated { partition, .. } => self.last(Key::Role(fact.proc, *partition)),
            Kind::Elected { votes, .. } => {
                let previous = &facts[self.last(Key::Elected)?];
                let voters = votes.iter().filter_map(|id| self.node(*id));
                self.fact_of(history.behind_election(ProcId(previous.proc?), voters, previous.at..=at)?)
            }
            Kind::Acknowledged { partition, since, .. } => {
                let (partition, since) = ((*partition)? as usize, self.film.instant(*since));
                let (leader, isr) = self.state(partition)?;
                let peers = isr.iter().filter_map(|id| self.node(*id)).chain(proc);
                let repairs = peers.filter_map(|peer| self.repair(peer, self.node(leader)?, since..=at));
                repairs.chain(self.last(Key::Partition(partition)).filter(|it| facts[*it].at >= since)).max()
            }
            Kind::Joined { client, .. } => {
                process(history.named(client)).filter(|it| Some(*it) > self.last(Key::Joined(client)))
            }
            Kind::Left { member, .. } => {
                let (client, joined) = self.film.members.get(member.as_str())?;
                self.fact_of(history.behind_departure(member, history.named(client)?, *joined..=at)?)
            }
            Kind::Group { group, .. } | Kind::Assigned { group, .. } => self.last(Key::Group(group)),
            Kind::Owns { lost: false, .. } => self.last(Key::Assigned(history.name(proc?))),
            // A client that ends or restarts ends its open transaction.
            Kind::Transaction { id, .. } => process(history.named(id)).max(self.last(Key::Transaction(id))),
            _ => None,
        }
    }

    fn process_cause(&self, proc: ProcId, at: SimTime, event: &str) -> Option<usize> {
        let mut faults = self.history.faults_of(proc);
        let step = |fault: Fault| self.step(fault.step);
        match event {
            "running" => self.last(Key::Process(proc)),
            "exited" => {
                // A client can fail for a reason of its own while it closes.
                let end = faults.rfind(|it| it.ends_process() && it.overlaps(&(at..=at)));
                self.fact_of(end.filter(|it| it.how == How::Stopped)?)
            }
            "halted" | "open_failed" => self.fact_of(self.history.broken_disk(proc, at)?),
            "started" | "resumed" => self.step(faults.rfind(|it| it.until == Some(at))?.ended_by),
            _ => faults
                .filter(|it| it.from == at)
                .filter_map(step)
                .rfind(|it| Some(*it) <= self.last(Key::Step)),
        }
    }

    fn partition_cause(&self, index: usize) -> Option<usize> {
        let (facts, at) = (&self.film.facts, self.film.facts[index].at);
        let Kind::Partition { partition, leader, ref isr, reason, .. } = facts[index].kind else {
            return None;
        };
        let (old_leader, old_isr) = self.state(partition)?;
        let removed = old_isr.iter().copied().find(|id| !isr.contains(id));
        let added = isr.iter().copied().find(|id| !old_isr.contains(id));
        let broker = removed.or(added).or((leader != old_leader).then_some(leader.max(old_leader)));
        // The controller commits several changes at once, and their events come in any order.
        let of_broker = || {
            let commit = facts.partition_point(|it| it.at < at)..facts.partition_point(|it| it.at <= at);
            commit.rev().find(|it| {
                facts[*it].cluster == Some(self.cluster)
                    && broker.is_some()
                    && broker_of(&facts[*it].kind) == broker
                    // A broker's next process can register in the commit that fences its previous one.
                    && !matches!((reason, &facts[*it].kind), (Reason::BrokerFenced, Kind::Registered { .. }))
            })
        };
        let election = || self.step(self.history.election_command(at));
        match reason {
            Reason::BrokerFenced
            | Reason::BrokerUnfenced
            | Reason::ControlledShutdown
            | Reason::BrokerRegistered => of_broker().or(self.last(Key::Broker(broker?))),
            Reason::AlterPartition if removed.is_some() => {
                self.fact_of(self.history.behind_lag(self.node(removed?)?, self.node(leader)?, at)?)
            }
            Reason::AlterPartition => {
                let left = facts[self.last(Key::Removed(partition, added?))?].at;
                let unfenced = self.last(Key::Broker(added?)).filter(|it| facts[*it].at > left);
                unfenced.max(self.repair(self.node(added?)?, self.node(leader)?, left..=at))
            }
            Reason::LogDirFailure => self.fact_of(self.history.broken_disk(self.node(broker?)?, at)?),
            Reason::UncleanElection => of_broker().or_else(election).or(self.last(Key::Partition(partition))),
            Reason::PreferredElection => election(),
            Reason::Reassignment => {
                self.step(self.history.command(at, wire::ApiKey::AlterPartitionReassignments))
            }
            _ => None,
        }
    }

    /// Returns what has made a producer repeat the record of a finding, or what has removed it.
    fn finding_cause(
        &self,
        index: usize,
        (partition, violation): (Option<u32>, &Violation),
    ) -> Option<usize> {
        let (own, offset) = (partition? as usize, violation.offset?);
        if violation.checker != Checker::Duplicate {
            let removes = |it: &Fact| matches!(it.kind, Kind::Truncated { partition, from, to, .. } if partition == own && (to..from).contains(&offset));
            return self.film.facts[..index].iter().position(removes);
        }
        let (producer, message) = self.film.messages.iter().find_map(|(proc, all)| {
            Some((proc, all.iter().find(|it| (it.partition, it.offset) == (partition, Some(offset)))?))
        })?;
        let (sent, answered) = (SimTime(message.created), SimTime(message.completed?));
        let leaders = self.history.leaders(self.cluster, &self.film.partitions[own], sent)?;
        let leader = self.node(leaders.terms.iter().rfind(|term| term.at <= sent)?.broker)?;
        let producer = self.history.named(&self.film.processes[*producer as usize])?;
        let wait = sent..=answered.min(self.film.facts[index].at);
        self.fact_of(self.history.behind_retry(producer, leader, wait)?)
    }

    /// Explains the first lost message of each term of each partition.
    fn losses(&self) -> Vec<Loss> {
        let (film, mut terms) = (self.film, BTreeSet::new());
        let mut lost: Vec<&Message> =
            film.messages.values().flatten().filter(|it| it.fate == Fate::Lost).collect();
        lost.sort_by_key(|message| message.completed);
        let loss = |message: &Message| {
            let index = message
                .partition
                .map(|it| it as usize)
                .filter(|it| film.partition_clusters[*it] == self.cluster)?;
            let (partition, offset, at) =
                (film.partitions[index].clone(), message.offset?, SimTime(message.completed?));
            let leaders = self.history.leaders(self.cluster, &partition, at)?;
            terms.insert((index, leaders.terms.iter().rfind(|term| term.at <= at)?.at)).then_some(())?;
            let appends = film.appends.iter().filter(|[_, _, of, first, last, _]| {
                *of == index as i64 && (*first..=*last).contains(&offset)
            });
            let [.., epoch] = appends.clone().rfind(|[time, ..]| *time <= at.0 as i64)?;
            let holders = appends.filter(|[.., of]| of == epoch).map(|[_, proc, ..]| ProcId(*proc as u32));
            let holders: Vec<ProcId> = holders.collect();
            let (_, broker) = self.history.process(holders[0]).node?;
            let record = Acknowledgement { partition, offset, broker, at };
            let faults = self.history.behind_loss((self.cluster, leaders), &record, &holders[1..], film.end);
            Some(Loss {
                partition: index,
                acknowledged: film.micros(at),
                causes: faults.into_iter().filter_map(|fault| self.fact_of(fault)).collect(),
                unclean: leaders.leader_without(&record).is_some_and(|term| leaders.is_unclean(term)),
            })
        };
        lost.into_iter().filter_map(loss).collect()
    }

    fn remember(&mut self, index: usize) {
        let Fact { kind, proc, .. } = &self.film.facts[index];
        let keys = match kind {
            Kind::Step { .. } => vec![Key::Step],
            // After a pause, a process goes on with what it was started for.
            Kind::Process { event, .. } if !matches!(&**event, "paused" | "resumed") => {
                Vec::from_iter(proc.map(|it| Key::Process(ProcId(it))))
            }
            Kind::Partition { partition, isr, .. } => {
                let removed = self
                    .state(*partition)
                    .into_iter()
                    .flat_map(|(_, old)| old)
                    .filter(|id| !isr.contains(id));
                removed.map(|id| Key::Removed(*partition, *id)).chain([Key::Partition(*partition)]).collect()
            }
            Kind::Leads { partition, .. } | Kind::Follows { partition, .. } => {
                vec![Key::Role(*proc, *partition)]
            }
            Kind::Elected { .. } => vec![Key::Elected],
            Kind::Joined { group, client } => vec![Key::Group(group), Key::Joined(client)],
            Kind::Left { group, .. } | Kind::Group { group, .. } => vec![Key::Group(group)],
            Kind::Assigned { members, .. } => members.iter().map(|it| Key::Assigned(&it.client)).collect(),
            Kind::Transaction { id, .. } => vec![Key::Transaction(id)],
            kind => Vec::from_iter(broker_of(kind).map(Key::Broker)),
        };
        self.latest.extend(keys.into_iter().map(|key| (key, index)));
    }
}

fn broker_of(kind: &Kind) -> Option<i32> {
    let (Kind::Fenced { broker, .. }
    | Kind::Unfenced { broker }
    | Kind::Registered { broker, .. }
    | Kind::Leaving { broker }) = kind
    else {
        return None;
    };
    Some(*broker)
}
