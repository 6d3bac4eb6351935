//! Links each fact of a film to the fact that caused it.
//!
//! The rules follow Kafka's own causal chain: a process is killed, its heartbeats stop, its session expires,
//! it is fenced, another replica becomes leader, the ISR shrinks, and pending writes are acknowledged. A fact
//! has no cause if the rules find no single one. The frame that triggered a fact is recorded separately, in
//! [`Fact::frame`].

use std::sync::Arc;

use broker_core::event::{ChangeReason, FenceReason, PartitionState, SESSION_EXPIRED};
use reports::VerbKind;
use scenario::ClusterId;
use wire::sorted::SortedMap;
use world::{ProcEvent, SimTime};

use super::Film;
use super::fact::{Fact, FactKind};

/// A category whose latest fact is remembered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Step,
    /// A step that breaks links, names or disks.
    Fault,
    /// A step that repairs them.
    Healed,
    /// A step that starts an intercept.
    Intercept,
    /// An intercept acted on a request.
    Hit,
    Process(u32),
    /// A process stopped responding.
    Unresponsive(u32),
    Disk(u32),
    Registered(i32),
    Fenced(i32),
    Unfenced(i32),
    Leaving(i32),
    Partition(u32),
    Role(u32, u32),
    Truncated(u32),
    Elected,
    Members(Arc<str>),
    Group(Arc<str>),
    Assigned(Arc<str>),
    /// The last change of any group.
    Groups,
    Transaction(Arc<str>),
    /// The last abort of any transaction.
    Aborted,
}

/// The state of one pass over the facts.
struct CauseFinder<'a> {
    film: &'a Film,
    nodes: &'a SortedMap<i32, u32>,
    latest: SortedMap<Key, usize>,
}

impl Film {
    /// Finds the cause of each fact, among those of its own cluster and those of none. `nodes` maps node ids to processes.
    pub(super) fn find_causes(&mut self, nodes: &SortedMap<(ClusterId, i32), u32>) {
        let mut found = vec![None; self.facts.len()];
        for cluster in (0..self.clusters.len().max(1) as u8).map(ClusterId) {
            let own = nodes.iter().filter(|((of, _), _)| *of == cluster);
            let nodes = &own.map(|((_, id), proc)| (*id, *proc)).collect();
            let mut causes = CauseFinder { film: self, nodes, latest: SortedMap::new() };
            for (index, fact) in self.facts.iter().enumerate() {
                if fact.cluster.is_none_or(|of| of == cluster) {
                    found[index] = found[index].or(causes.cause_of(index).filter(|cause| *cause != index));
                    causes.remember(index);
                }
            }
        }
        for (fact, cause) in self.facts.iter_mut().zip(found) {
            fact.cause = cause;
        }
    }
}

impl CauseFinder<'_> {
    fn last(&self, key: Key) -> Option<usize> {
        self.latest.get(&key).copied()
    }

    fn latest_of(&self, a: Key, b: Key) -> Option<usize> {
        self.last(a).max(self.last(b))
    }

    /// Finds a matching fact at the same instant, or else the latest one for `key`. The controller commits
    /// several changes at once, and their events come in any order.
    fn at_same_instant(&self, index: usize, key: Key, is_match: impl Fn(&FactKind) -> bool) -> Option<usize> {
        let now = self.film.facts[index].at;
        let next = self.film.facts[index..].iter().take_while(|fact| fact.at == now);
        next.enumerate()
            .find(|(_, fact)| fact.cluster == self.film.facts[index].cluster && is_match(&fact.kind))
            .map(|(i, _)| index + i)
            .or_else(|| self.last(key))
    }

    /// Returns the step that is executing at this fact, if it has one of these verbs.
    fn step(&self, index: usize, verb: VerbKind) -> Option<usize> {
        self.last(Key::Step).filter(|step| {
            let step = &self.film.facts[*step];
            step.at == self.film.facts[index].at && step.kind == FactKind::Step { verb }
        })
    }

    /// Returns the reason why a node is unreachable: its process stopped responding, or a step broke the
    /// network.
    fn outage_cause(&self, broker: i32) -> Option<usize> {
        let proc = self.nodes.get(&broker)?;
        let unresponsive = self.last(Key::Unresponsive(*proc)).filter(|unresponsive| {
            // If the process has come back since, it is unreachable for another reason.
            self.last(Key::Process(*proc)).is_none_or(|last| last <= *unresponsive)
        });
        unresponsive.or_else(|| self.last(Key::Fault))
    }

    fn cause_of(&self, index: usize) -> Option<usize> {
        let fact = &self.film.facts[index];
        let proc = fact.proc.unwrap_or(u32::MAX);
        match &fact.kind {
            FactKind::Note | FactKind::Output => self.last(Key::Step),
            FactKind::Process(event) => self.process_cause(index, proc, event),
            FactKind::Disk => self.step(index, VerbKind::Disk),
            FactKind::Clock => self.step(index, VerbKind::Clock),
            FactKind::Line { event: "Intercepted" } => self.last(Key::Intercept),
            FactKind::Line { event: "Started" } => self.last(Key::Process(proc)),
            FactKind::Line { event: "Warning" } if !self.nodes.values().any(|node| *node == proc) => {
                let hit = self.last(Key::Hit).filter(|hit| self.film.facts[*hit].proc == fact.proc);
                self.latest_outage().max(hit)
            }
            FactKind::Registered { broker, .. } => self.last(Key::Process(*self.nodes.get(broker)?)),
            FactKind::Unfenced { broker } => self.last(Key::Registered(*broker)),
            FactKind::ShuttingDown { broker } => self.last(Key::Process(*self.nodes.get(broker)?)),
            FactKind::Fenced { broker, reason } => match reason {
                FenceReason::SessionExpired => self.outage_cause(*broker),
                FenceReason::Requested => self.last(Key::Registered(*broker)),
                FenceReason::ShutDown => self.last(Key::Leaving(*broker)),
                FenceReason::Unregistered => self.last(Key::Step),
            },
            FactKind::Partition { reason: None, .. } => self.last(Key::Elected),
            FactKind::Partition { partition, before, state, reason: Some(reason) } => {
                self.partition_cause(index, *partition, before.as_ref(), state, *reason)
            }
            FactKind::BecameLeader { partition, .. } | FactKind::BecameFollower { partition, .. } => {
                self.last(Key::Partition(*partition))
            }
            FactKind::Truncated { partition, .. } => self.last(Key::Role(proc, *partition)),
            FactKind::Position { partition, .. } => self.last(Key::Truncated(*partition)),
            FactKind::Violation { number } => {
                let partition = self.film.subjects.get(*number).copied().flatten()?;
                let changed = self.last(Key::Partition(partition)).filter(|index| !self.is_creation(*index));
                self.latest_of(Key::Truncated(partition), Key::Aborted).or(changed)
            }
            FactKind::Elected { .. } => self.election_cause(),
            FactKind::Controller { .. } => self.last(Key::Elected),
            FactKind::Acknowledged { partition, since, .. } => self.acknowledgement_cause(*partition, *since),
            FactKind::Owns { .. } => self.latest_of(Key::Groups, Key::Process(proc)),
            kind => self.group_cause(kind),
        }
    }

    fn process_cause(&self, index: usize, proc: u32, event: &ProcEvent) -> Option<usize> {
        let hit = || self.last(Key::Hit).filter(|hit| self.film.facts[*hit].at == self.film.facts[index].at);
        match event {
            ProcEvent::Started { .. } => self.step(index, VerbKind::Start),
            ProcEvent::Killed => self.step(index, VerbKind::Kill).or_else(hit),
            ProcEvent::AskedToStop => self.step(index, VerbKind::Stop).or_else(hit),
            ProcEvent::PowerLost { .. } => self.step(index, VerbKind::PowerOff),
            ProcEvent::Paused => self.step(index, VerbKind::Pause).or_else(hit),
            ProcEvent::Resumed => self.step(index, VerbKind::Resume),
            ProcEvent::Wiped => self.step(index, VerbKind::Wipe),
            ProcEvent::Restored { .. } => self.step(index, VerbKind::Restore),
            ProcEvent::Running | ProcEvent::Exited { .. } => self.last(Key::Process(proc)),
            ProcEvent::Halted { .. } | ProcEvent::OpenFailed { .. } => self.last(Key::Disk(proc)),
        }
    }

    fn partition_cause(
        &self,
        index: usize,
        partition: u32,
        before: Option<&PartitionState>,
        state: &PartitionState,
        reason: ChangeReason,
    ) -> Option<usize> {
        let before = before?;
        let removed = before.isr.iter().copied().find(|id| !state.isr.contains(id));
        let added = state.isr.iter().copied().find(|id| !before.isr.contains(id));
        let broker =
            removed.or(added).unwrap_or(if state.leader >= 0 { state.leader } else { before.leader });
        match reason {
            ChangeReason::BrokerFenced => self
                .at_same_instant(index, Key::Fenced(broker), |kind| matches!(kind, FactKind::Fenced { .. })),
            ChangeReason::BrokerUnfenced => self.at_same_instant(index, Key::Unfenced(broker), |kind| {
                matches!(kind, FactKind::Unfenced { .. })
            }),
            ChangeReason::ControlledShutdown => self.at_same_instant(index, Key::Leaving(broker), |kind| {
                matches!(kind, FactKind::ShuttingDown { .. })
            }),
            ChangeReason::BrokerRegistered => self.at_same_instant(index, Key::Registered(broker), |kind| {
                matches!(kind, FactKind::Registered { .. })
            }),
            ChangeReason::AlterPartition => match (removed, added) {
                (Some(removed), _) => self.outage_cause(removed),
                (None, Some(added)) => {
                    self.latest_of(Key::Unfenced(added), Key::Process(*self.nodes.get(&added)?))
                }
                _ => None,
            },
            ChangeReason::LogDirFailure => {
                self.nodes.get(&broker).and_then(|proc| self.last(Key::Disk(*proc)))
            }
            ChangeReason::UncleanElection => {
                self.last(Key::Unfenced(state.leader)).max(self.last(Key::Partition(partition)))
            }
            ChangeReason::PreferredElection | ChangeReason::Reassignment | ChangeReason::ConfigChange => {
                let step = self.last(Key::Step)?;
                matches!(self.film.facts[step].kind, FactKind::Step { verb: VerbKind::Command })
                    .then_some(step)
            }
            ChangeReason::Created | ChangeReason::DirectoryAssigned => None,
        }
    }

    /// The quorum holds an election when its leader stops responding.
    fn election_cause(&self) -> Option<usize> {
        let elected = self.last(Key::Elected)?;
        let leader = self.film.facts[elected].proc?;
        self.last(Key::Unresponsive(leader)).max(self.last(Key::Fault)).filter(|cause| *cause > elected)
    }

    /// A delayed write is acknowledged because its partition got a new leader or a smaller ISR, or else
    /// because a node came back or a step healed a fault.
    fn acknowledgement_cause(&self, partition: Option<u32>, since: SimTime) -> Option<usize> {
        let changed = partition.and_then(|partition| self.last(Key::Partition(partition)));
        let back = self.nodes.values().filter_map(|node| self.last(Key::Process(*node))).max();
        let within = |index: &usize| self.film.facts[*index].at >= since;
        changed.filter(within).or(back.max(self.last(Key::Healed)).filter(within))
    }

    /// Returns the cause of a client's warning: the latest failure among the nodes that are still
    /// unreachable.
    fn latest_outage(&self) -> Option<usize> {
        self.nodes.keys().filter_map(|node| self.outage_cause(*node)).max()
    }

    /// Returns true if a fact is the creation of a partition.
    fn is_creation(&self, index: usize) -> bool {
        matches!(self.film.facts[index].kind, FactKind::Partition { before: None, .. })
    }

    fn group_cause(&self, kind: &FactKind) -> Option<usize> {
        match kind {
            FactKind::Joined { client, .. } => self.last(Key::Process(self.process(client)?)),
            FactKind::Left { group, member, client, reason } => {
                let is_match =
                    |name: &&Arc<str>| member.strip_prefix(&***name).is_some_and(|m| m.starts_with('-'));
                let by_id = || self.film.processes.iter().filter(is_match).max_by_key(|name| name.len());
                let proc = self.process(client.as_ref().or_else(by_id)?)?;
                if **reason != *SESSION_EXPIRED {
                    return self.last(Key::Process(proc));
                }
                // The session is that of a process that has ended, even if it was started again since.
                let assigned = self.last(Key::Assigned(group.clone()));
                let ended = self.last(Key::Unresponsive(proc)).filter(|ended| Some(*ended) > assigned);
                ended.or_else(|| self.last(Key::Fault))
            }
            FactKind::Group { group, .. } => {
                self.latest_of(Key::Members(group.clone()), Key::Group(group.clone()))
            }
            FactKind::Assigned { group, .. } => self.last(Key::Group(group.clone())),
            // A client that exits or restarts ends its open transaction.
            FactKind::Transaction { id, .. } => {
                let program = self.process(id).and_then(|proc| self.last(Key::Process(proc)));
                program.max(self.last(Key::Transaction(id.clone())))
            }
            _ => None,
        }
    }

    fn process(&self, name: &str) -> Option<u32> {
        self.film.processes.iter().position(|known| **known == *name).map(|position| position as u32)
    }

    fn remember(&mut self, index: usize) {
        let Fact { kind, proc, .. } = &self.film.facts[index];
        let proc = proc.unwrap_or(u32::MAX);
        let mut keep = |key| self.latest.insert(key, index);
        match kind {
            FactKind::Step { verb } => {
                keep(Key::Step);
                if *verb == VerbKind::Intercept {
                    keep(Key::Intercept);
                }
                if verb.can_break_io() {
                    keep(Key::Fault);
                }
                if verb.can_repair_io() {
                    keep(Key::Healed);
                }
            }
            FactKind::Process(event) => {
                keep(Key::Process(proc));
                if !matches!(event, ProcEvent::Started { .. } | ProcEvent::Running | ProcEvent::Resumed) {
                    keep(Key::Unresponsive(proc));
                }
            }
            FactKind::Line { event: "Intercepted" } => _ = keep(Key::Hit),
            FactKind::Disk | FactKind::Line { event: "LogDirOffline" } => _ = keep(Key::Disk(proc)),
            FactKind::Partition { partition, .. } => _ = keep(Key::Partition(*partition)),
            FactKind::BecameLeader { partition, .. } | FactKind::BecameFollower { partition, .. } => {
                keep(Key::Role(proc, *partition));
            }
            FactKind::Truncated { partition, .. } => _ = keep(Key::Truncated(*partition)),
            FactKind::Fenced { broker, .. } => _ = keep(Key::Fenced(*broker)),
            FactKind::Unfenced { broker } => _ = keep(Key::Unfenced(*broker)),
            FactKind::Registered { broker, .. } => _ = keep(Key::Registered(*broker)),
            FactKind::ShuttingDown { broker } => _ = keep(Key::Leaving(*broker)),
            FactKind::Elected { .. } => _ = keep(Key::Elected),
            FactKind::Joined { group, .. } | FactKind::Left { group, .. } => {
                _ = keep(Key::Members(group.clone()))
            }
            FactKind::Group { group, .. } | FactKind::Assigned { group, .. } => {
                keep(Key::Group(group.clone()));
                keep(Key::Groups);
                if matches!(kind, FactKind::Assigned { .. }) {
                    keep(Key::Assigned(group.clone()));
                }
            }
            FactKind::Transaction { id, state } => {
                keep(Key::Transaction(id.clone()));
                if *state == "PrepareAbort" {
                    keep(Key::Aborted);
                }
            }
            _ => {}
        }
    }
}
