//! Decides whether a claim is true, from the nodes, the network and the report of a run that is halted at its time. Of
//! the film, only names, times and the claim's own numbers are used.

use std::collections::BTreeMap;

use account::{ClientReport, PartitionReport, RunReport};
use broker_core::coordinator::group::GroupView;
use broker_core::replica::ReplicaView;
use scenario::{Client, ClientKind, Scenario};
use sim::observer::logs::LogContent;
use sim::runner::environment::ClusterProbe;
use story::curve::Count;
use story::run::{Run, Skipped, Status};
use story::{Claim, Reason, Subject};
use wire::TopicPartition;
use world::{ProcState, World};

/// A node changes its state when it begins to handle an input, and its events have the time at which it is done. This
/// many microseconds before an event, it has not begun.
pub const BEFORE: i64 = 3_000;

/// What is kept of each time at which the run was halted, for claims about the past.
pub struct Snapshot {
    pub partitions: Vec<PartitionReport>,
    pub states: BTreeMap<String, ProcState>,
    /// The log end offsets of the brokers that run, by broker and local name of the partition.
    pub ends: BTreeMap<(String, String), i64>,
}

impl Snapshot {
    /// `with_disks` adds the logs of brokers that have not opened them.
    pub fn of(world: &World, report: &RunReport, with_disks: bool) -> Snapshot {
        let mut ends = BTreeMap::new();
        for proc in world.procs() {
            for name in report.partitions.iter().map(|partition| local(&partition.partition)) {
                let (topic, number) = name.rsplit_once('-').unwrap();
                let (broker, number) = (world.name(proc), number.parse().unwrap());
                let live = world.node(proc).and_then(|node| node.replicas()?.partition(topic, number)?.log);
                let stored =
                    || world.stored_log(broker, &TopicPartition::new(topic, number), 0)?.last_batch_end();
                let end = live.map(|log| log.log_end_offset()).or_else(|| with_disks.then(stored)?);
                ends.extend(end.map(|end| ((broker.to_string(), name.to_owned()), end)));
            }
        }
        let states = world.procs().map(|proc| (world.name(proc).to_string(), world.state(proc))).collect();
        Snapshot { partitions: report.partitions.clone(), states, ends }
    }
}

/// Removes the prefix of a cluster.
fn local(name: &str) -> &str {
    name.split_once('/').map_or(name, |(_, name)| name)
}

pub struct Truth<'a> {
    pub world: &'a World,
    pub scenario: &'a Scenario,
    /// The report up to this time, and that of the whole run.
    pub now: &'a RunReport,
    pub last: &'a RunReport,
    pub past: &'a BTreeMap<i64, Snapshot>,
    pub run: &'a Run,
    pub subject: Subject,
    pub at: i64,
}

impl Truth<'_> {
    /// Returns `None` if the run lacks something that the claim presupposes, which makes it false as well.
    pub fn holds(&self, claim: &Claim) -> Option<bool> {
        use Claim::*;
        Some(match claim {
            Absent => self.state().is_none(),
            InSync { isr } => sorted(&self.state()?.isr) == *isr,
            DownInSync { brokers, status } => {
                let isr = &self.state()?.isr;
                brokers.iter().all(|id| isr.contains(id) && self.is(&self.broker(*id), *status, None))
            }
            Leaderless => self.state()?.leader.is_none(),
            Out { brokers } => brokers.iter().all(|id| self.is_out(*id)),
            CatchingUp { brokers } => {
                let was_in =
                    |id| self.past.keys().any(|at| self.state_at(*at).is_some_and(|it| it.isr.contains(id)));
                brokers.iter().all(|id| self.is_out(*id) && !was_in(id))
            }
            Unreplicated { records } => self.value(records) == self.gap(&self.state()?.isr)?,
            Behind { records } => self.value(records) == self.gap(&self.state()?.replicas)?,
            // The report has no offsets for a leader that has restarted, and has not registered yet.
            Watermark { offset } => self.value(offset) == self.replica(&self.leader()?)?.high_watermark,
            BelowMinIsr { in_sync, min } => {
                let state = self.state()?;
                // It is 0 in the moment before a new leader has the controller's decision.
                let required = self.replica(&self.leader()?)?.effective_min_isr;
                state.isr.len() == *in_sync
                    && in_sync < min
                    && [0, state.replicas.len().min(*min)].contains(&required)
            }
            NotFenced { broker, status, since } => {
                self.is(broker, *status, *since)
                    && self.state()?.isr.iter().any(|id| self.broker(*id) == *broker)
            }
            Changed { at, reason, removed, added, leader, leaderless, replicas, .. } => {
                let (before, after) =
                    (self.state_at(*self.past.range(..*at).next_back()?.0)?, self.state_at(*at)?);
                let has = |state: &PartitionReport, name: &String| {
                    state.isr.iter().any(|id| self.broker(*id) == *name)
                };
                let was_clean = leader.as_ref().is_some_and(|leader| has(before, leader));
                removed.iter().all(|name| has(before, name) && !has(after, name))
                    && added.iter().all(|name| !has(before, name) && has(after, name))
                    && (leader.is_none()
                        || *leader == after.leader.map(|id| self.broker(id)) && before.leader != after.leader)
                    && (leader.is_none() || self.state()?.leader == after.leader)
                    && *leaderless == (after.leader.is_none() && self.state()?.leader.is_none())
                    && *replicas == after.replicas
                    && !(*reason == Reason::UncleanElection && was_clean)
            }
            ElectedWithout { at, broker, unclean } => {
                let before = self.state_at(*self.past.range(..*at).next_back()?.0)?;
                let leader = self.state_at(*at)?.leader?;
                let was_eligible = before.isr.contains(&leader) || before.elr.contains(&leader);
                self.broker(leader) == *broker && before.leader != Some(leader) && *unclean != was_eligible
            }
            StaleLeader { broker } => {
                self.replica(broker)?.epoch_start_offset.is_some() && self.leader()? != *broker
            }
            Offline { broker } => self.replica(broker)?.log.is_none(),
            FetchFailed { broker, error } => self
                .has_line(broker, &format!("{}: fetch from the leader failed: {error}", local(self.name()))),
            LeadsAgain { broker } => {
                self.leader()? == *broker && self.broker(*self.state()?.replicas.first()?) == *broker
            }
            LeadsNothing { broker, topic } => {
                let is_own =
                    |it: &&PartitionReport| it.partition.rsplit_once('-').is_some_and(|(of, _)| of == topic);
                let mut leaders = self.now.partitions.iter().filter(is_own).filter_map(|it| it.leader);
                leaders.all(|id| self.broker(id) != *broker)
            }
            Faulty { process, fault } => match self.world.host(process)? {
                host if *fault == history::film::format::Fault::WrongClock => {
                    self.world.has_clock_fault(host)
                }
                host => self.world.disk(host).started_faults().next().is_some(),
            },
            UnderReplicated { partitions, of } => {
                let prefix = self.name().strip_suffix(local(self.name()))?;
                let is_own = |it: &&PartitionReport| {
                    it.partition.strip_prefix(prefix).is_some_and(|it| !it.starts_with("__"))
                };
                let all = || self.now.partitions.iter().filter(is_own);
                self.value(of) == all().count() as i64
                    && self.value(partitions)
                        == all().filter(|it| it.isr.len() < it.replicas.len()).count() as i64
            }
            Divergent { broker, records } => {
                let (own, leaders) = (self.stored(broker)?, self.stored(&self.leader()?)?);
                let records_of = |log: &LogContent| {
                    log.hashed_records(wire::Uuid::ZERO).into_iter().map(|it| (it.offset, it.content))
                };
                let leaders: BTreeMap<i64, u64> = records_of(&leaders).collect();
                // A retry may write an equal record at the same offset, but in another epoch. Markers are not listed.
                let differing =
                    records_of(&own).filter(|(offset, content)| leaders.get(offset) != Some(content));
                let differing: Vec<i64> = differing.map(|(offset, _)| offset).collect();
                let claimed = own.last_batch_end()? - self.value(records);
                differing.len() as i64 == self.value(records)
                    || differing.iter().all(|offset| *offset >= claimed)
                        && self.shares_epochs_up_to(broker, claimed)?
            }
            Shortened { broker, at, records, truncated, .. } => {
                let key = (broker.clone(), local(self.name()).to_owned());
                // The claim counts only the last removal, which can follow another one within `BEFORE`.
                let (_, log) = self.partition()?.logs.iter().find(|(id, _)| self.broker(**id) == *broker)?;
                let earlier = log.removals.iter().map(|removal| removal.at).filter(|time| time < at);
                let start = earlier.fold(at - BEFORE, i64::max);
                let before =
                    self.past.range(..=start).rev().find_map(|(_, snapshot)| snapshot.ends.get(&key))?;
                let after = self.past.range(*at..).find_map(|(_, snapshot)| snapshot.ends.get(&key));
                // A log may have grown between the last snapshot and a crash.
                after
                    .is_none_or(|after| before - after == *records || !truncated && before - after < *records)
            }
            Lost { messages } => {
                let all: i64 =
                    self.run.created_partitions().map(|it| self.run.value(it.lost, self.run.end)).sum();
                let lost: u64 = self.last.clients.values().map(|client| client.lost).sum();
                self.value(messages) > 0 && all == lost as i64
            }
            Compacted { records } => {
                let log = self.stored(&self.leader()?)?;
                (1..=self.state()?.log_end? - log.hashed_records(wire::Uuid::ZERO).len() as i64)
                    .contains(&self.value(records))
            }
            LogStart { offset } => {
                self.value(offset) == self.replica(&self.leader()?)?.log?.log_start_offset()
            }
            ReadFromFollower { client, broker } => {
                let rack = &self.scenario.all_nodes().find(|node| node.name == *broker)?.rack;
                self.leader().as_ref() != Some(broker) && self.client(client)?.rack == *rack
            }
            Cut { from, to, one_way } => {
                from.iter().flat_map(|a| to.iter().map(move |b| (a, b))).all(|(a, b)| {
                    let Some((a, b)) = self.world.host(a).zip(self.world.host(b)) else { return false };
                    a == b
                        || self.world.links().blocked(a, b) && (*one_way || self.world.links().blocked(b, a))
                })
            }
            _ => return self.holds_of_messages(claim),
        })
    }

    fn holds_of_messages(&self, claim: &Claim) -> Option<bool> {
        use Claim::*;
        // The report counts by client, so a sum is only a bound if a producer ended, or wrote to several topics.
        let agrees = |producers: &[String], count: &Count, field: fn(&ClientReport) -> u64| {
            let Some(total) = self.total(self.now, producers, field) else { return true };
            self.value(count) == total || self.value(count) < total && !self.are_plain(producers)
        };
        let producers = || self.partition().map(|partition| &self.run.topics[partition.topic].producers);
        Some(match claim {
            Waiting { producers, messages } => {
                agrees(producers, messages, |it| it.sent.saturating_sub(it.acked + it.failed + it.indefinite))
            }
            Failed { producers, messages } => agrees(producers, messages, |it| it.failed),
            Indefinite { producers, messages } => agrees(producers, messages, |it| it.indefinite),
            LastError { client, error } => self.client(client).is_none_or(|client| {
                client.instances > 1 || self.now.clients[&client.name].last_error.as_ref() == Some(error)
            }),
            LoginFailed { client } => self.has_line(client, "failed authentication"),
            LongestWait { producers, longest } => producers.iter().all(|name| {
                let latencies =
                    self.client(name).and_then(|client| self.last.clients[&client.name].latency_ms);
                // A report's latencies have three significant digits.
                latencies.is_some_and(|[.., max]| max * 999.0 <= *longest as f64)
            }),
            NoneLost { producers, .. } => self.total(self.last, producers, |it| it.lost)? == 0,
            Looped { messages, records } => {
                self.state()?.log_end? == *records
                    && self.value(messages) <= self.total(self.now, producers()?, |it| it.acked)?
            }
            Resent { producers, messages } => self
                .total(self.now, producers, |it| it.sent)
                .is_none_or(|sent| (1..=sent).contains(&self.value(messages))),
            Duplicated { producers, messages } => {
                self.total(self.last, producers, |it| it.duplicated)? == *messages
            }
            Share { own, all, .. } => {
                agrees(producers()?, all, |it| it.acked)
                    && self.value(own) <= self.value(all).min(self.state()?.log_end.unwrap_or(i64::MAX))
            }
            Keyless => producers()?.iter().all(|name| self.keys_of(name) == Some(0)),
            Keys { partition, keys } => keys.iter().all(|key| self.has_key(partition, *key)),
            KeysMoved { keys, from, to } => {
                keys.iter().all(|key| self.has_key(from, *key) && self.has_key(to, *key))
            }
            KeysStay => {
                let topic = &self.run.topics[self.partition()?.topic];
                let partitions = || topic.partitions.iter().map(|index| &self.run.partitions[*index]);
                // A message that is not acknowledged yet is not counted.
                let is_in = |key: i64, it: &story::run::Partition| {
                    self.run.value(it.acknowledged, self.at) > 0 && self.has_key(&it.name, key)
                };
                self.partition()?
                    .keys
                    .iter()
                    .all(|(_, key)| partitions().filter(|it| is_in(*key, it)).count() <= 1)
            }
            HotKey { key, own, .. } => {
                let of_key = |client: &Client| {
                    let keys = self.keys_of(&client.name).filter(|keys| *keys > *key as u64)?;
                    Some((self.now.clients[&client.name].acked + keys - 1 - *key as u64) / keys)
                };
                // Partitions acknowledge in any order.
                (self.scenario.clients.iter().filter_map(of_key).sum::<u64>() as i64 - self.value(own)).abs()
                    <= 2
            }
            Undecided { .. } | Decided { .. } | OpenSince { .. } | NoneOpen => {
                self.holds_of_transactions(claim)?
            }
            Down { process, status, since } => self.is(process, *status, *since),
            _ => return self.holds_of_group(claim),
        })
    }

    fn holds_of_transactions(&self, claim: &Claim) -> Option<bool> {
        let leader = self.leader()?;
        let log = self.stored(&leader)?;
        let committed =
            log.hashed_records(wire::Uuid::ZERO).iter().filter(|record| record.committed).count() as i64;
        let others = log.hashed_records(wire::Uuid::ZERO).len() as i64 - committed;
        let Some(live) = self.replica(&leader).and_then(|replica| replica.log) else { return Some(true) };
        let first_open = live.open_transactions().map(|(first, _)| first).min();
        Some(match claim {
            Claim::Undecided { records } => {
                first_open.is_some() && (1..=others).contains(&self.value(records))
            }
            Claim::Decided { committed: claimed, aborted } => {
                // Records without a transaction count as committed in a log, and a cleaner removes records.
                let is_whole =
                    log.offsets(false).first() == Some(&0) && self.partition()?.compacted == Count::default();
                !is_whole || self.value(claimed) <= committed && self.value(aborted) == others
            }
            Claim::OpenSince { offset } => first_open == Some(self.value(offset)),
            _ => first_open.is_none(),
        })
    }

    fn holds_of_group(&self, claim: &Claim) -> Option<bool> {
        use Claim::*;
        let Subject::Group(index) = self.subject else { return self.holds_of_run(claim) };
        let group = &self.run.groups[index];
        let view = || self.coordinator(&group.name).map(|(_, view)| view);
        let reading = |member: &str, partition: &str| {
            self.is(member, Status::Running, None) && self.owns(member, partition)
        };
        let is_read = |partition: &String| group.members.iter().any(|member| reading(member, partition));
        // Of a program or a tool, only the coordinator's view is known.
        let is_assigned = |member: &str, partition: &str| {
            let has = |view: GroupView| {
                let mut own =
                    view.members.iter().filter(|it| *it.client_id == *member).flat_map(|it| &it.partitions);
                own.any(|it| it.to_string() == local(partition))
            };
            if self.client(member).is_some_and(is_simulated) {
                self.owns(member, partition)
            } else {
                view().is_none_or(has)
            }
        };
        let rows = || group.rows.iter().map(|(index, _)| &self.run.partitions[*index].name);
        Some(match claim {
            Reads { member, partitions, .. } => {
                self.is(member, Status::Running, None) && partitions.iter().all(|it| is_assigned(member, it))
            }
            Readers { members } => {
                let reads = |member: &&String| {
                    self.is(member, Status::Running, None) && rows().any(|it| is_assigned(member, it))
                };
                group.members.iter().filter(reads).count() >= *members
            }
            NoReader { .. } => !rows().any(is_read),
            Unread { partitions } => !partitions.iter().any(is_read),
            StillAssigned { member, status, since, .. } => {
                self.is(member, *status, *since)
                    && view().is_none_or(|view| view.members.iter().any(|it| *it.client_id == **member))
            }
            Removed { member, why, .. } => {
                self.now.timeline.iter().any(|line| line.text.contains(&format!("{member} is out: {why}")))
            }
            // A coordinator describes a group that it does not know as dead.
            GroupState { state } => {
                view().is_none_or(|view| view.state == state || state == "Empty" && view.members.is_empty())
            }
            Spare { members } => view().is_none_or(|view| {
                members.iter().all(|name| {
                    view.members.iter().any(|it| *it.client_id == **name && it.partitions.is_empty())
                })
            }),
            CoordinatorDown { broker, status } => {
                self.is(broker, *status, None)
                    && self.coordinator(&group.name).is_none_or(|(name, _)| name == *broker)
            }
            CoordinatorMoved { from, to } => {
                from != to && self.coordinator(&group.name).is_none_or(|(name, _)| name == *to)
            }
            Lag { messages } | LagIn { messages, .. } => {
                let held = |name: &String| {
                    let state = self.now.partitions.iter().find(|it| it.partition == *name)?;
                    Some(
                        self.stored_of(&self.broker_of(name, state.leader?), name)?
                            .hashed_records(wire::Uuid::ZERO)
                            .len() as i64,
                    )
                };
                let Some(held) = rows().map(held).sum::<Option<i64>>() else { return Some(true) };
                let committed_lag = self.now.groups.get(&group.name).map_or(i64::MAX / 2, |it| it.lag);
                let members =
                    group.members.iter().filter_map(|name| self.now.clients.get(&self.client(name)?.name));
                let in_hand: i64 = members.map(|it| (it.received - it.processed) as i64).sum();
                self.value(messages) <= held.min(committed_lag + in_hand)
            }
            Repeated { messages } => self
                .now
                .groups
                .get(&group.name)
                .is_none_or(|it| it.reprocessed as i64 == self.value(messages)),
            RepeatedAfter { members } => members.iter().all(|member| self.has_ended(member)),
            Missed { messages } => {
                let missed = self.last.groups[&group.name].missed as i64;
                self.value(messages) <= missed && self.run.value(*messages, self.run.end) == missed
            }
            MissedBecause { reason: Skipped::Dropped(member) } => {
                let report = &self.now.clients[&self.client(member)?.name];
                self.has_ended(member) && report.received > report.processed
            }
            MissedBecause { reason } => {
                let start = |name: &String| {
                    let leader = self.now.partitions.iter().find(|it| it.partition == *name)?.leader?;
                    Some(self.replica_of(&self.broker_of(name, leader), name)?.log?.log_start_offset())
                };
                *reason != Skipped::Deleted || rows().any(|name| start(name) != Some(0))
            }
            _ => return self.holds_of_run(claim),
        })
    }

    fn holds_of_run(&self, claim: &Claim) -> Option<bool> {
        use Claim::*;
        let cluster = match self.subject {
            Subject::Quorum(index) => &self.run.quorums[index].cluster,
            _ => self.partition().map_or(&self.run.quorums[0].cluster, |partition| &partition.cluster),
        };
        let controllers = &self.run.quorum(cluster)?.controllers;
        let running = controllers.iter().filter(|name| self.is(name, Status::Running, None));
        let rafts: Vec<_> = running
            .filter_map(|name| Some((name, self.world.node(self.world.proc(name)?)?.raft())))
            .collect();
        let newest =
            rafts.iter().max_by_key(|(_, raft)| (raft.epoch(), raft.is_leader(), raft.log_end_offset()));
        let voters: Option<Vec<String>> =
            newest.map(|(_, raft)| raft.voters().ids().map(|id| self.run.node_name(cluster, id)).collect());
        let mirror = |source: &String, target: &String| {
            let flows = self.last.mirrors.iter().filter(|it| it.source == *source && it.target == *target);
            flows.into_iter().find(|it| local(self.name()).starts_with(&format!("{}-", it.topic)))
        };
        Some(match claim {
            QuorumLeader { leader: Some(leader) } => {
                rafts.iter().any(|(name, raft)| *name == leader && raft.is_leader())
            }
            QuorumLeader { leader: None } => newest.is_none_or(|(_, raft)| !raft.is_leader()),
            Running { running, of, .. } => voters.map_or(*running == 0, |voters| {
                voters.len() == *of
                    && voters.iter().filter(|name| self.is(name, Status::Running, None)).count() == *running
            }),
            VotersChanged { from, to } => from != to && voters?.len() == *to,
            Observers { controllers } => {
                voters.is_none_or(|voters| controllers.iter().all(|name| !voters.contains(name)))
            }
            Copied { source, target, copied, .. } => mirror(source, target)?.counts.copied as i64 == *copied,
            CopyDiffers { duplicated, aborted, shifted } => self.last.mirrors.iter().any(|it| {
                [it.counts.duplicated, it.counts.aborted, it.counts.shifted]
                    == [duplicated, aborted, shifted].map(|it| *it as u64)
            }),
            FailedOver { source, target, missing } => {
                mirror(source, target)?.failover.as_ref()?.missing as i64 == *missing
            }
            GroupMoved { group, source, target, reread, skipped } => {
                self.last.mirrors.iter().filter(|it| it.source == *source && it.target == *target).any(|it| {
                    let moved = it.failover.as_ref().and_then(|failover| failover.groups.get(group));
                    moved.is_some_and(|moved| {
                        (moved.reads.reread as i64, moved.reads.skipped as i64) == (*reread, *skipped)
                    })
                })
            }
            Finding { name, subject } => {
                self.last.violations.iter().zip(&self.run.violations).any(|(it, found)| {
                    let has_happened = it.at_seconds * 1e6 <= self.at as f64 + 1e3
                        || self.run.failure.is_some() && found.appended.is_some_and(|at| at <= self.at);
                    it.name == *name && it.subject == *subject && has_happened
                })
            }
            Unmet { expected, found } => {
                self.last.reason.as_ref().is_some_and(|why| why.contains(expected) && why.ends_with(found))
            }
            TopicLost { topic, messages } => self
                .last
                .ledger
                .accounts
                .iter()
                .any(|it| it.topic == *topic && it.balance.lost as i64 == *messages),
            OnlyReplica { .. } => self.state()?.replicas.len() == 1,
            OnlyController => self.scenario.clusters().any(|cluster| cluster.controllers().len() == 1),
            LostIn { messages, .. } => self.value(&self.partition()?.lost) == *messages,
            WritesDown { lasted, fail, .. } => self.last.outages.iter().any(|it| {
                (it.seconds() * 1e6 - *lasted as f64).abs() < 1e3 && (it.unsuccessful() > 0) == *fail
            }),
            Quote { quote } => {
                let mut texts =
                    self.last.outages.iter().map(account::outage::summary).chain(self.last.reason.clone());
                texts.any(|text| text.contains(quote.trim_end_matches('.')))
            }
            Explanation { name, quote } => {
                self.last.violations.iter().any(|it| it.name == *name && it.explanation.starts_with(quote))
            }
            RunFailed { .. } => self.last.verdict != account::Verdict::Pass,
            other => panic!("{other:?} needs a check for {:?}", self.subject),
        })
    }

    fn value(&self, count: &Count) -> i64 {
        self.run.value(*count, self.at)
    }

    fn partition(&self) -> Option<&story::run::Partition> {
        let (Subject::Isr(index) | Subject::Logs(index) | Subject::Transactions(index)) = self.subject else {
            return None;
        };
        Some(&self.run.partitions[index])
    }

    fn name(&self) -> &str {
        self.partition().map_or("", |partition| &partition.name)
    }

    fn state(&self) -> Option<&PartitionReport> {
        self.now.partitions.iter().find(|state| state.partition == self.name())
    }

    fn state_at(&self, at: i64) -> Option<&PartitionReport> {
        self.past.get(&at)?.partitions.iter().find(|state| state.partition == self.name())
    }

    fn is_out(&self, id: i32) -> bool {
        self.state().is_some_and(|state| state.replicas.contains(&id) && !state.isr.contains(&id))
    }

    fn broker(&self, id: i32) -> String {
        self.broker_of(self.name(), id)
    }

    fn broker_of(&self, partition: &str, id: i32) -> String {
        self.run.node_name(partition.split_once('/').map_or("", |(cluster, _)| cluster), id)
    }

    fn leader(&self) -> Option<String> {
        Some(self.broker(self.state()?.leader?))
    }

    fn replica(&self, broker: &str) -> Option<ReplicaView<'_>> {
        self.replica_of(broker, self.name())
    }

    fn replica_of(&self, broker: &str, partition: &str) -> Option<ReplicaView<'_>> {
        let (topic, number) = local(partition).rsplit_once('-')?;
        self.world.node(self.world.proc(broker)?)?.replicas()?.partition(topic, number.parse().ok()?)
    }

    fn stored(&self, broker: &str) -> Option<LogContent> {
        self.stored_of(broker, self.name())
    }

    fn stored_of(&self, broker: &str, partition: &str) -> Option<LogContent> {
        let (topic, number) = local(partition).rsplit_once('-')?;
        self.world.stored_log(broker, &TopicPartition::new(topic, number.parse().ok()?), 0)
    }

    fn gap(&self, brokers: &[i32]) -> Option<i64> {
        let end = |id: &i32| {
            let broker = self.broker(*id);
            let live = self.replica(&broker).and_then(|replica| replica.log).map(|log| log.log_end_offset());
            live.or_else(|| self.stored(&broker)?.last_batch_end()).unwrap_or(0)
        };
        Some((self.state()?.log_end? - brokers.iter().map(end).min()?).max(0))
    }

    /// Returns true if a broker's log and the leader's part at this offset: where the leader's ends, or an epoch begins.
    fn shares_epochs_up_to(&self, broker: &str, offset: i64) -> Option<bool> {
        let (state, logs) = (self.state()?, [self.stored(broker)?, self.stored(&self.leader()?)?]);
        let begins =
            |log: &LogContent| (0..=state.leader_epoch).any(|epoch| log.epoch_start(epoch) == offset);
        Some(state.log_end == Some(offset) || logs.iter().any(begins))
    }

    /// Returns true if a process has this status, and has had it since `since`.
    fn is(&self, process: &str, status: Status, since: Option<i64>) -> bool {
        let matches = |state: ProcState| match status {
            Status::Running => matches!(state, ProcState::Running | ProcState::Stopping),
            Status::Starting => matches!(state, ProcState::Starting | ProcState::Stopping),
            Status::Paused => state == ProcState::Paused,
            Status::Dead | Status::Stopped => matches!(state, ProcState::Down | ProcState::Halted),
        };
        // A member is known by its `client.id`, which for a tool is not the name of its process.
        if self.world.proc(process).is_none() {
            return status == Status::Running;
        }
        let was = |snapshot: &Snapshot| snapshot.states.get(process).is_some_and(|state| matches(*state));
        self.world.proc(process).is_some_and(|proc| matches(self.world.state(proc)))
            && since.is_none_or(|since| self.past.range(since..).all(|(_, it)| was(it)))
    }

    fn has_line(&self, actor: &str, words: &str) -> bool {
        self.now.timeline.iter().any(|line| line.actor == actor && line.text.contains(words))
    }

    fn has_ended(&self, process: &str) -> bool {
        self.world.proc(process).is_some_and(|proc| self.world.incarnation(proc) > 1)
            || self.is(process, Status::Dead, None)
    }

    fn client(&self, process: &str) -> Option<&Client> {
        self.scenario.clients.iter().find(|client| client.processes().iter().any(|name| name == process))
    }

    fn keys_of(&self, process: &str) -> Option<u64> {
        if let ClientKind::Producer { keys, .. } = self.client(process)?.kind { Some(keys) } else { None }
    }

    /// Sums a figure over the clients of some processes. `None` if one is a tool, which a report does not list.
    fn total(
        &self,
        report: &RunReport,
        processes: &[String],
        field: fn(&ClientReport) -> u64,
    ) -> Option<i64> {
        let mut names: Vec<&String> =
            processes.iter().map(|it| Some(&self.client(it)?.name)).collect::<Option<_>>()?;
        names.dedup();
        names.into_iter().map(|name| Some(field(report.clients.get(name)?) as i64)).sum()
    }

    fn are_plain(&self, producers: &[String]) -> bool {
        !self.scenario.has_named_clusters()
            && producers.iter().all(|it| self.keys_of(it).is_some() && !self.has_ended(it))
    }

    /// Returns true if the bytes of a partition's logs contain the key, after its length.
    fn has_key(&self, partition: &str, key: i64) -> bool {
        let key = format!("k{key}");
        let wanted = [&[2 * key.len() as u8], key.as_bytes()].concat();
        let folder = format!("/{}/", local(partition));
        let cluster = partition.split_once('/').map_or("", |(cluster, _)| cluster);
        let hosts = self
            .run
            .nodes
            .iter()
            .filter(|node| node.cluster == cluster)
            .filter_map(|node| self.world.host(&node.name));
        let mut files = hosts.flat_map(|host| {
            let paths = self
                .world
                .files(host)
                .into_iter()
                .filter(|path| path.contains(&folder) && path.ends_with(".log"));
            paths.filter_map(move |path| self.world.file(host, &path))
        });
        // A value of the usual size follows with a length of two bytes, and then its producer's name.
        let is_key = |bytes: &[u8]| {
            bytes.starts_with(&wanted) && bytes[wanted.len() + 2..].iter().all(u8::is_ascii_graphic)
        };
        files.any(|bytes| bytes.windows(wanted.len() + 5).any(is_key))
    }

    fn coordinator(&self, group: &str) -> Option<(String, GroupView)> {
        let cluster = group.split_once('/').map_or("", |(cluster, _)| cluster);
        let nodes = self.run.nodes.iter().filter(|node| node.cluster == cluster);
        let views = nodes.filter_map(|node| {
            Some((node, self.world.node(self.world.proc(&node.name)?)?.group(local(group))?))
        });
        views.max_by_key(|(_, (epoch, _))| *epoch).map(|(node, (_, view))| (node.name.clone(), view))
    }

    /// Returns true if a consumer takes a partition for its own.
    fn owns(&self, member: &str, partition: &str) -> bool {
        let consumer = match self.world.proc(member).and_then(|proc| self.world.client(proc)) {
            Some(client::Process::Consumer(process)) => process.consumer(),
            Some(client::Process::Transactional(process)) => process.consumer(),
            _ => return false,
        };
        // Topics of one name in two clusters are different topics.
        let is_of_cluster = partition.split_once('/').is_none_or(|(cluster, _)| {
            let mut hosts = consumer.metadata().brokers().iter().map(|broker| &*broker.endpoint.host);
            hosts.any(|host| host == cluster || host.starts_with(&format!("{cluster}-")))
        });
        is_of_cluster && consumer.assignment().any(|it| it.to_string() == local(partition))
    }
}

fn is_simulated(client: &Client) -> bool {
    matches!(client.kind, ClientKind::Consumer { .. } | ClientKind::Transactional { .. })
}

fn sorted(ids: &[i32]) -> Vec<i32> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids
}
