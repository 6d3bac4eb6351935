//! Describes why the cluster has not reached a state that a step or the final recovery expects.

use account::CauseKind;
use broker_core::replica::isr::Follower;
use client::TopicPartition;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState, SimTime};

use super::{Chain, Inspector};
use crate::run::before;

/// A broker that has been running for this long without catching up stays out of sync. A healthy one needs a second
/// or two.
const TIME_TO_CATCH_UP: Nanos = Nanos::from_secs(10);

/// A state that the cluster has not reached. Nodes are given by their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// A node runs, and is not fenced.
    Node(i32),
    /// The quorum has a leader.
    Quorum,
    /// A partition has a leader that serves it.
    Leader(TopicPartition),
    /// These replicas are in the ISR of a partition.
    InSync(TopicPartition, Vec<i32>),
    /// A partition has no open transaction.
    Decided(TopicPartition),
    /// A group has a coordinator, and does not rebalance.
    Stable(String),
}

impl Inspector<'_> {
    /// Describes what keeps the cluster from a state.
    pub(crate) fn not_reached(&self, awaited: &Awaited) -> Option<Chain> {
        match awaited {
            Awaited::Node(id) => {
                let proc = self.node_proc(*id)?;
                let is_broker = self.brokers().any(|broker| broker == proc);
                if is_broker { self.not_eligible(*id) } else { self.not_running(proc) }
            }
            Awaited::Quorum => self.no_quorum(),
            Awaited::Leader(at) => self.unavailable(at),
            Awaited::InSync(at, ids) => {
                Chain::together(ids.iter().filter_map(|id| self.out_of_sync(at, *id)))
            }
            Awaited::Decided(at) => self.open_transaction(at),
            Awaited::Stable(group) => {
                self.no_group_coordinator(group).or_else(|| self.rebalance(group, &[], self.now))
            }
        }
    }

    /// Describes the first replica that is out of sync, although its broker has been running for long enough.
    pub(crate) fn staying_out_of_sync(&self) -> Option<Chain> {
        let partitions = self.cluster.partitions.iter();
        let mut incomplete: Vec<_> =
            partitions.filter(|(_, state)| state.isr.len() < state.replicas.len()).collect();
        // The user's own topics say more than internal ones.
        incomplete.sort_by_key(|((topic, _), _)| topic.starts_with("__"));

        incomplete.into_iter().find_map(|((topic, number), state)| {
            let at = TopicPartition::new(topic.as_str(), *number);
            let mut absent = state.replicas.iter().copied().filter(|id| !state.isr.contains(id));
            let id = absent.find(|id| self.has_had_time(&at, *id))?;
            self.out_of_sync(&at, id).filter(Chain::has_reason)
        })
    }

    /// Returns true if a replica's broker and its leader have been running for [`TIME_TO_CATCH_UP`], and it was not caught
    /// up in that time.
    fn has_had_time(&self, at: &TopicPartition, id: i32) -> bool {
        let since = before(self.now, TIME_TO_CATCH_UP);
        let has_run = |proc: ProcId| {
            self.world.state(proc) == ProcState::Running
                && self.past(proc).start.is_some_and(|(started, _)| started <= since)
        };
        let caught_up_at = self.follower(at, id).and_then(|(_, follower)| follower.last_caught_up_at);

        [self.node_proc(id), self.leader_of(at)].into_iter().all(|proc| proc.is_some_and(has_run))
            && caught_up_at.is_none_or(|at| SimTime(at.0) <= since)
    }

    /// Returns the leader of a partition, and what it knows about a follower.
    fn follower(&self, at: &TopicPartition, id: i32) -> Option<(ProcId, Follower)> {
        let leader = self.leader_of(at)?;
        let replica = self.replica(leader, at)?;
        Some((leader, replica.followers.iter().find(|follower| follower.id == id)?.clone()))
    }

    /// Describes a replica that is not in the ISR.
    fn out_of_sync(&self, at: &TopicPartition, id: i32) -> Option<Chain> {
        let proc = self.node_proc(id)?;
        // At the instant at which a leader is fenced, its successor does not lead yet. That is not why it is out.
        let is_leader_serving = self
            .partition_state(at)
            .and_then(|state| self.node_proc(state.leader))
            .is_some_and(|leader| self.not_serving(leader).is_none());
        let reason = (self.not_serving(proc))
            .or_else(|| {
                let unavailable = self.unavailable(at)?;
                Some(self.not_eligible(id).filter(|_| is_leader_serving).unwrap_or(unavailable))
            })
            .or_else(|| self.follower(at, id).and_then(|(leader, it)| self.not_rejoining(at, leader, &it)))
            .or_else(|| self.not_eligible(id));

        let name = self.name(proc);
        let text = format!("{name} is not in the ISR of {}", self.partition_name(at));
        Some(Chain::new(CauseKind::OutOfSync, text).about(name).because(reason))
    }
}
