//! What holds up a client whose state cannot be inspected, as far as the cluster and the network show it.

use std::sync::Arc;

use client::TopicPartition;
use scenario::ClientKind;
use world::{ProcId, SimTime};

use super::{Chain, Diagnosis};

const MAX_CAUSES: usize = 16;

/// A cluster at the time of a sample.
pub struct OutsideView<'a> {
    diagnosis: Diagnosis<'a>,
    /// False while no new outage may begin.
    pub may_open: bool,
}

/// The causes of a wait that may turn out to be an outage, each with the time from which it held.
#[derive(Clone, Default)]
pub struct CauseTrail(pub(in crate::outage) Arc<Vec<(SimTime, Chain)>>);

impl<'a> OutsideView<'a> {
    pub(in crate::outage) fn new(diagnosis: Diagnosis<'a>, may_open: bool) -> OutsideView<'a> {
        OutsideView { diagnosis, may_open }
    }

    pub fn partitions_of(&self, topic: &str) -> impl Iterator<Item = TopicPartition> {
        self.diagnosis.partitions_of(topic)
    }

    /// Returns true if a process can exchange no request with a partition's leader.
    pub fn is_out_of_reach(&self, proc: ProcId, at: &TopicPartition) -> bool {
        let Some(leader) = self.diagnosis.leader_of(at) else { return true };
        let world = self.diagnosis.world;
        let own = world.host_of(proc);
        let other = world.host_of(leader);
        world.links().blocked(own, other)
            || world.links().blocked(other, own)
            || self.diagnosis.unavailable(at).is_some()
    }

    /// Returns true if a broker responds to requests.
    pub fn is_serving(&self, broker: i32) -> bool {
        self.diagnosis.node_proc(broker).is_some_and(|proc| self.diagnosis.not_serving(proc).is_none())
    }

    /// Adds the present cause of a process's wait for a partition to a trail.
    pub fn add_cause(&self, trail: &mut CauseTrail, proc: ProcId, at: &TopicPartition, since: SimTime) {
        let chain = self.diagnosis.opaque_wait(proc, at, since);
        let causes = Arc::make_mut(&mut trail.0);
        if let Some((_, last)) = causes.last_mut().filter(|(_, last)| last.is_like(&chain)) {
            last.update(&chain);
        } else if causes.len() < MAX_CAUSES {
            causes.push((self.diagnosis.now, chain));
        }
    }
}

impl Diagnosis<'_> {
    /// Returns true for a user's program, whose messages are seen only when they leave it. A stand-in is none.
    pub(in crate::outage) fn is_declared_program(&self, proc: ProcId) -> bool {
        self.client_of(proc).is_some_and(|client| matches!(client.kind.declared(), ClientKind::Program(_)))
    }

    /// Explains a client whose timers cannot be seen, and whose messages for a partition have been waiting since a time.
    pub(in crate::outage) fn opaque_wait(&self, proc: ProcId, at: &TopicPartition, since: SimTime) -> Chain {
        (self.not_running(proc))
            .or_else(|| self.held_by_intercept(proc, since))
            .or_else(|| self.not_writable(at))
            .or_else(|| self.out_of_touch(proc, self.replicas_of(at), since))
            .unwrap_or_else(Chain::unknown)
    }
}
