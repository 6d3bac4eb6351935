//! Everything that waits at this moment, however briefly. An outage begins only after a second.

use client::{Process, TopicPartition};
use serde::{Deserialize, Serialize};
use world::{ProcId, SimTime};

use super::{Chain, Inspector};

/// The number of a producer's batches whose messages are listed.
const MAX_BATCHES: usize = 256;
/// The number of messages that are listed for one producer and partition.
const MAX_NUMBERS: usize = 32;

/// What waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WaitKind {
    Message,
    Consumer,
    Partition,
    Quorum,
    /// A kind that a later build has added. It is never written.
    #[serde(other)]
    Unread,
}

pub(crate) struct PresentWait {
    pub kind: WaitKind,
    pub process: Option<ProcId>,
    pub partition: Option<TopicPartition>,
    /// The first of the waiting messages.
    pub numbers: Vec<u64>,
    pub chain: Chain,
}

impl PresentWait {
    pub fn new(
        kind: WaitKind,
        process: Option<ProcId>,
        at: Option<&TopicPartition>,
        chain: Chain,
    ) -> PresentWait {
        PresentWait { kind, process, partition: at.cloned(), numbers: Vec::new(), chain }
    }
}

impl<'a> Inspector<'a> {
    /// Returns a part of each running client of the cluster that has that part.
    pub(super) fn local_clients<T>(&self, part: impl Fn(&'a Process) -> Option<T>) -> Vec<(ProcId, T)> {
        let world = self.world;
        let all = world.procs().filter_map(|proc| Some((proc, part(world.client(proc)?)?)));
        all.filter(|(proc, _)| self.run.cluster_of(*proc) == self.scenario.cluster.id).collect()
    }

    /// Returns the waits of producers, of consumers for their coordinators, of these partitions, and of the quorum.
    pub(crate) fn present_waits(&self, partitions: &[&TopicPartition]) -> Vec<PresentWait> {
        let mut waits = Vec::new();
        for (proc, process) in self.local_clients(Some) {
            waits.extend(self.message_waits(proc, process));
            let no_coordinator = process.group().and_then(|group| self.no_group_coordinator(group));
            waits.extend(
                no_coordinator.map(|chain| PresentWait::new(WaitKind::Consumer, Some(proc), None, chain)),
            );
        }
        for &at in partitions.iter().filter(|at| self.partition_state(at).is_some()) {
            waits.extend(
                self.not_committing(at)
                    .map(|chain| PresentWait::new(WaitKind::Partition, None, Some(at), chain)),
            );
        }
        waits.extend(self.no_quorum().map(|chain| PresentWait::new(WaitKind::Quorum, None, None, chain)));
        waits
    }

    /// Returns a wait for each partition with messages that have no outcome, and one for a `send` that blocks.
    fn message_waits(&self, proc: ProcId, process: &Process) -> Vec<PresentWait> {
        let Some(producer) = process.producer() else { return Vec::new() };
        let wait = |since: SimTime, at: Option<&TopicPartition>| {
            PresentWait::new(
                WaitKind::Message,
                Some(proc),
                at,
                self.producer_wait(proc, Some(producer), (since, at)),
            )
        };

        let mut waits = Vec::new();
        let batches: Vec<_> = producer.pending_batches().take(MAX_BATCHES).collect();
        for of_partition in batches.chunk_by(|a, b| a.0 == b.0) {
            let messages = of_partition.iter().flat_map(|(_, messages)| messages.iter()).take(MAX_NUMBERS);
            let since = messages.clone().map(|message| SimTime(message.at.0)).min().unwrap_or(self.now);
            let mut numbers: Vec<u64> = messages.map(|message| message.number).collect();
            numbers.sort_unstable();
            waits.push(PresentWait { numbers, ..wait(since, Some(of_partition[0].0)) });
        }

        // With batches of its own, a `send` that blocks may be waiting for their memory.
        if let Some(since) = producer.blocked_since().filter(|_| waits.is_empty()) {
            let number = if let Process::Producer(client) = process {
                client.next_message().checked_sub(1)
            } else {
                None
            };
            waits.push(PresentWait { numbers: Vec::from_iter(number), ..wait(SimTime(since.0), None) });
        }
        waits
    }
}
