//! Links each fact of a film to the fact that caused it.
//!
//! The rules follow Kafka's own causal chain: a process is killed, its heartbeats stop, its session expires,
//! it is fenced, another replica becomes leader, the ISR shrinks, and pending writes are acknowledged. A fact
//! has no cause if the rules find no single one. The frame that triggered a fact is recorded separately, in
//! [`Fact::frame`].

use std::sync::Arc;

use broker_core::event::{ChangeReason, FenceReason, PartitionState};
use reports::VerbKind;
use wire::sorted::SortedMap;

use super::Film;
use super::fact::{Fact, Told};
use crate::world::{ProcEvent, SimTime};

/// A category whose latest fact is remembered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Step,
    /// A step that breaks links, names or disks.
    Fault,
    /// A step that repairs them.
    Healed,
    Process(u32),
    /// A process stopped responding.
    Silent(u32),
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
    /// The last change of any group.
    Groups,
    Transaction(Arc<str>),
    /// The last abort of any transaction.
    Aborted,
}

/// The state of one pass over the facts.
struct Causes<'a> {
    film: &'a Film,
    nodes: &'a SortedMap<i32, u32>,
    latest: SortedMap<Key, usize>,
}

impl Film {
    /// Finds the cause of each fact. `nodes` maps node ids to processes.
    pub(super) fn find_causes(&mut self, nodes: &SortedMap<i32, u32>) {
        let mut causes = Causes { film: self, nodes, latest: SortedMap::new() };
        let mut found = Vec::with_capacity(self.facts.len());
        for at in 0..self.facts.len() {
            found.push(causes.of(at).filter(|cause| *cause != at));
            causes.learn(at);
        }
        for (fact, cause) in self.facts.iter_mut().zip(found) {
            fact.cause = cause;
        }
    }
}

impl Causes<'_> {
    fn last(&self, key: Key) -> Option<usize> {
        self.latest.get(&key).copied()
    }

    fn later(&self, a: Key, b: Key) -> Option<usize> {
        self.last(a).max(self.last(b))
    }

    /// Finds a matching fact at the same instant, or else the latest one for `key`. The controller commits
    /// several changes at once, and their events come in any order.
    fn beside(&self, at: usize, key: Key, is: impl Fn(&Told) -> bool) -> Option<usize> {
        let now = self.film.facts[at].at;
        let next = self.film.facts[at..].iter().take_while(|fact| fact.at == now);
        next.enumerate().find(|(_, fact)| is(&fact.told)).map(|(i, _)| at + i).or_else(|| self.last(key))
    }

    /// Returns the step that is executing at this fact, if it has one of these verbs.
    fn step(&self, at: usize, verb: VerbKind) -> Option<usize> {
        self.last(Key::Step).filter(|step| {
            let step = &self.film.facts[*step];
            step.at == self.film.facts[at].at && step.told == Told::Step { verb }
        })
    }

    /// Returns the reason why a node is unreachable: its process stopped responding, or a step broke the
    /// network.
    fn silence(&self, broker: i32) -> Option<usize> {
        let proc = self.nodes.get(&broker)?;
        let silent = self.last(Key::Silent(*proc)).filter(|silent| {
            // If the process has come back since, it is unreachable for another reason.
            self.last(Key::Process(*proc)).is_none_or(|last| last <= *silent)
        });
        silent.or_else(|| self.last(Key::Fault))
    }

    fn of(&self, at: usize) -> Option<usize> {
        let fact = &self.film.facts[at];
        let proc = fact.proc.unwrap_or(u32::MAX);
        match &fact.told {
            Told::Note | Told::Output => self.last(Key::Step),
            Told::Process(event) => self.of_process(at, proc, event),
            Told::Disk => self.step(at, VerbKind::Disk),
            Told::Clock => self.step(at, VerbKind::Clock),
            Told::Line { event: "Started" } => self.last(Key::Process(proc)),
            Told::Line { event: "Warning" } if !self.nodes.values().any(|node| *node == proc) => {
                self.missed()
            }
            Told::Registered { broker, .. } => self.last(Key::Process(*self.nodes.get(broker)?)),
            Told::Unfenced { broker } => self.last(Key::Registered(*broker)),
            Told::Leaving { broker } => self.last(Key::Process(*self.nodes.get(broker)?)),
            Told::Fenced { broker, reason } => match reason {
                FenceReason::SessionExpired => self.silence(*broker),
                FenceReason::Requested => self.last(Key::Registered(*broker)),
                FenceReason::ShutDown => self.last(Key::Leaving(*broker)),
                FenceReason::Unregistered => self.last(Key::Step),
            },
            Told::Partition { partition, before, state, reason } => {
                self.of_partition(at, *partition, before.as_ref(), state, *reason)
            }
            Told::Leads { partition, .. } | Told::Follows { partition, .. } => {
                self.last(Key::Partition(*partition))
            }
            Told::Truncated { partition, .. } => self.last(Key::Role(proc, *partition)),
            Told::Position { partition, .. } => self.last(Key::Truncated(*partition)),
            Told::Violation { number } => {
                let partition = self.film.subjects.get(*number).copied().flatten()?;
                let changed = self.last(Key::Partition(partition)).filter(|at| !self.is_new(*at));
                self.later(Key::Truncated(partition), Key::Aborted).or(changed)
            }
            Told::Elected { .. } => self.of_election(),
            Told::Controller { .. } => self.last(Key::Elected),
            Told::Acknowledged { partition, since, .. } => self.of_acknowledgement(*partition, *since),
            Told::Owns { .. } => self.later(Key::Groups, Key::Process(proc)),
            told => self.of_group(told),
        }
    }

    fn of_process(&self, at: usize, proc: u32, event: &ProcEvent) -> Option<usize> {
        match event {
            ProcEvent::Started { .. } => self.step(at, VerbKind::Start),
            ProcEvent::Killed => self.step(at, VerbKind::Kill),
            ProcEvent::AskedToStop => self.step(at, VerbKind::Stop),
            ProcEvent::PowerLost { .. } => self.step(at, VerbKind::PowerOff),
            ProcEvent::Paused => self.step(at, VerbKind::Pause),
            ProcEvent::Resumed => self.step(at, VerbKind::Resume),
            ProcEvent::Wiped => self.step(at, VerbKind::Wipe),
            ProcEvent::Restored { .. } => self.step(at, VerbKind::Restore),
            ProcEvent::Running | ProcEvent::Exited { .. } => self.last(Key::Process(proc)),
            ProcEvent::Halted { .. } | ProcEvent::OpenFailed { .. } => self.last(Key::Disk(proc)),
        }
    }

    fn of_partition(
        &self,
        at: usize,
        partition: u32,
        before: Option<&PartitionState>,
        state: &PartitionState,
        reason: ChangeReason,
    ) -> Option<usize> {
        let before = before?;
        let gone = before.isr.iter().copied().find(|id| !state.isr.contains(id));
        let came = state.isr.iter().copied().find(|id| !before.isr.contains(id));
        let broker = gone.or(came).unwrap_or(if state.leader >= 0 { state.leader } else { before.leader });
        match reason {
            ChangeReason::BrokerFenced => {
                self.beside(at, Key::Fenced(broker), |told| matches!(told, Told::Fenced { .. }))
            }
            ChangeReason::BrokerUnfenced => {
                self.beside(at, Key::Unfenced(broker), |told| matches!(told, Told::Unfenced { .. }))
            }
            ChangeReason::ControlledShutdown => {
                self.beside(at, Key::Leaving(broker), |told| matches!(told, Told::Leaving { .. }))
            }
            ChangeReason::BrokerRegistered => {
                self.beside(at, Key::Registered(broker), |told| matches!(told, Told::Registered { .. }))
            }
            ChangeReason::AlterPartition => match (gone, came) {
                (Some(gone), _) => self.silence(gone),
                (None, Some(came)) => self.later(Key::Unfenced(came), Key::Process(*self.nodes.get(&came)?)),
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
                matches!(self.film.facts[step].told, Told::Step { verb: VerbKind::Command }).then_some(step)
            }
            ChangeReason::Created | ChangeReason::DirectoryAssigned => None,
        }
    }

    /// The quorum holds an election when its leader stops responding.
    fn of_election(&self) -> Option<usize> {
        let leader = self.film.facts[self.last(Key::Elected)?].proc?;
        self.last(Key::Silent(leader)).max(self.last(Key::Fault))
    }

    /// A delayed write is acknowledged because its partition got a new leader or a smaller ISR, or else
    /// because a node came back or a step healed a fault.
    fn of_acknowledgement(&self, partition: Option<u32>, since: SimTime) -> Option<usize> {
        let changed = partition.and_then(|partition| self.last(Key::Partition(partition)));
        let back = self.nodes.values().filter_map(|node| self.last(Key::Process(*node))).max();
        let within = |at: &usize| self.film.facts[*at].at >= since;
        changed.filter(within).or(back.max(self.last(Key::Healed)).filter(within))
    }

    /// Returns the cause of a client's warning: the latest failure among the nodes that are still
    /// unreachable.
    fn missed(&self) -> Option<usize> {
        self.nodes.keys().filter_map(|node| self.silence(*node)).max()
    }

    /// Returns true if a fact is the creation of a partition.
    fn is_new(&self, at: usize) -> bool {
        matches!(self.film.facts[at].told, Told::Partition { before: None, .. })
    }

    fn of_group(&self, told: &Told) -> Option<usize> {
        match told {
            Told::Joined { client, .. } => self.last(Key::Process(self.process(client)?)),
            Told::Left { member, .. } => {
                let is = |name: &&Arc<str>| member.strip_prefix(&***name).is_some_and(|m| m.starts_with('-'));
                let name = self.film.processes.iter().filter(is).max_by_key(|name| name.len())?;
                self.last(Key::Process(self.process(name)?))
            }
            Told::Group { group, .. } => self.later(Key::Members(group.clone()), Key::Group(group.clone())),
            Told::Assigned { group, .. } => self.last(Key::Group(group.clone())),
            // A client that exits or restarts ends its open transaction.
            Told::Transaction { id, .. } => {
                let program = self.process(id).and_then(|proc| self.last(Key::Process(proc)));
                program.max(self.last(Key::Transaction(id.clone())))
            }
            _ => None,
        }
    }

    fn process(&self, name: &str) -> Option<u32> {
        self.film.processes.iter().position(|known| **known == *name).map(|at| at as u32)
    }

    fn learn(&mut self, at: usize) {
        let Fact { told, proc, .. } = &self.film.facts[at];
        let proc = proc.unwrap_or(u32::MAX);
        let mut keep = |key| self.latest.insert(key, at);
        match told {
            Told::Step { verb } => {
                keep(Key::Step);
                if verb.can_break_io() {
                    keep(Key::Fault);
                }
                if verb.can_repair_io() {
                    keep(Key::Healed);
                }
            }
            Told::Process(event) => {
                keep(Key::Process(proc));
                if !matches!(event, ProcEvent::Started { .. } | ProcEvent::Running | ProcEvent::Resumed) {
                    keep(Key::Silent(proc));
                }
            }
            Told::Disk | Told::Line { event: "LogDirOffline" } => _ = keep(Key::Disk(proc)),
            Told::Partition { partition, .. } => _ = keep(Key::Partition(*partition)),
            Told::Leads { partition, .. } | Told::Follows { partition, .. } => {
                keep(Key::Role(proc, *partition));
            }
            Told::Truncated { partition, .. } => _ = keep(Key::Truncated(*partition)),
            Told::Fenced { broker, .. } => _ = keep(Key::Fenced(*broker)),
            Told::Unfenced { broker } => _ = keep(Key::Unfenced(*broker)),
            Told::Registered { broker, .. } => _ = keep(Key::Registered(*broker)),
            Told::Leaving { broker } => _ = keep(Key::Leaving(*broker)),
            Told::Elected { .. } => _ = keep(Key::Elected),
            Told::Joined { group, .. } | Told::Left { group, .. } => _ = keep(Key::Members(group.clone())),
            Told::Group { group, .. } | Told::Assigned { group, .. } => {
                keep(Key::Group(group.clone()));
                keep(Key::Groups);
            }
            Told::Transaction { id, state } => {
                keep(Key::Transaction(id.clone()));
                if *state == "PrepareAbort" {
                    keep(Key::Aborted);
                }
            }
            _ => {}
        }
    }
}
