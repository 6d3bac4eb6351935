//! Describes the wait of a client that cannot be inspected, from the state of the cluster and the network.

use std::sync::Arc;

use client::TopicPartition;
use scenario::ClientKind;
use world::{ProcId, SimTime};

use super::{Chain, Inspector};

const MAX_CHAINS: usize = 16;

/// A cluster at the time of a sample.
pub struct OutsideView<'a> {
    inspector: Inspector<'a>,
    /// False while no new outage may begin.
    pub may_open: bool,
}

/// The chains of a wait that may turn out to be an outage, each with the time from which it held.
#[derive(Clone, Default)]
pub struct WaitTrail(pub(crate) Arc<Vec<(SimTime, Chain)>>);

impl<'a> OutsideView<'a> {
    pub(crate) fn new(inspector: Inspector<'a>, may_open: bool) -> OutsideView<'a> {
        OutsideView { inspector, may_open }
    }

    pub fn partitions_of(&self, topic: &str) -> impl Iterator<Item = TopicPartition> {
        self.inspector.partitions_of(topic)
    }

    /// Returns true if a process can exchange no request with a partition's leader.
    pub fn is_out_of_reach(&self, proc: ProcId, at: &TopicPartition) -> bool {
        let Some(leader) = self.inspector.leader_of(at) else { return true };
        let world = self.inspector.world;
        let own = world.host_of(proc);
        let other = world.host_of(leader);
        world.links().blocked(own, other)
            || world.links().blocked(other, own)
            || self.inspector.unavailable(at).is_some()
    }

    /// Returns true if a broker responds to requests.
    pub fn is_serving(&self, broker: i32) -> bool {
        self.inspector.node_proc(broker).is_some_and(|proc| self.inspector.not_serving(proc).is_none())
    }

    /// Adds what a process now waits for, for a partition, to a trail.
    pub fn add_wait(&self, trail: &mut WaitTrail, proc: ProcId, at: &TopicPartition, since: SimTime) {
        let chain = self.inspector.opaque_wait(proc, at, since);
        if trail.0.len() < MAX_CHAINS && trail.0.last().is_none_or(|(_, last)| !last.is_like(&chain)) {
            Arc::make_mut(&mut trail.0).push((self.inspector.now, chain));
        }
    }
}

impl Inspector<'_> {
    /// Returns true for a user's program, whose messages are seen only when they leave it. A stand-in is none.
    pub(crate) fn is_declared_program(&self, proc: ProcId) -> bool {
        self.client_of(proc).is_some_and(|client| matches!(client.kind.declared(), ClientKind::Program(_)))
    }

    /// Describes a client whose timers cannot be seen, and whose messages for a partition have been waiting since a time.
    pub(crate) fn opaque_wait(&self, proc: ProcId, at: &TopicPartition, since: SimTime) -> Chain {
        let is_program = self.is_declared_program(proc);
        let replicas = self.partition_state(at).into_iter().flat_map(|state| &state.replicas);
        let absences = replicas.filter_map(|id| self.out_of_reach(proc, self.node_proc(*id)?));

        (self.not_running(proc).filter(|_| is_program))
            .or_else(|| self.intercepted(proc, since))
            .or_else(|| self.not_committing(at))
            .or_else(|| Chain::latest(absences))
            .unwrap_or_else(|| self.last_attempt(proc, since))
    }

    /// Describes a broker with which a client can exchange no request.
    pub(super) fn out_of_reach(&self, client: ProcId, broker: ProcId) -> Option<Chain> {
        self.not_serving(broker).or_else(|| self.unreachable(client, broker))
    }
}
