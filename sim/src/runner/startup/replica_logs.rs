//! Waits until the brokers serve the declared topics.
//!
//! A new partition has its full ISR as soon as the controller has created it. But a broker then takes over its partitions
//! one by one, and waits for the disk each time. Until it has done so, it refuses clients.

use wire::sans_io::Nanos;
use world::{ProcId, World};

use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment};
use crate::runner::{RunFailure, ScenarioRunner};

struct Replica {
    topic: String,
    partition: i32,
    broker: ProcId,
}

impl Replica {
    fn has_log(&self, world: &World) -> bool {
        world.node_view(self.broker).is_some_and(|node| node.log(&self.topic, self.partition).is_some())
    }
}

impl ScenarioRunner {
    /// Waits until each replica of the declared topics has its log. With many partitions on a slow disk that takes
    /// minutes, so it fails only if no log at all is created within the timeout.
    pub(super) fn await_replica_logs<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        // Only simulated nodes can be inspected.
        if env.probe().world().is_none() {
            return Ok(());
        }

        let mut pending = self.declared_replicas();
        loop {
            let count_before = pending.len();
            let deadline = env.now() + Nanos(E::STARTUP_TIMEOUT.0);

            // This runs after every event, so it stops at the first replica without a log.
            env.advance(self, deadline, &ConditionInputs::default(), |_, probe| {
                let Some(world) = probe.world() else { return true };
                while pending.pop_if(|replica| replica.has_log(world)).is_some() {}
                pending.is_empty() || probe.startup_failure().is_some()
            })?;
            if let Some(failure) = env.probe().startup_failure() {
                return Err(failure);
            }

            let Some(world) = env.probe().world() else { return Ok(()) };
            pending.retain(|replica| !replica.has_log(world));
            let Some(Replica { topic, partition, broker }) = pending.first() else { return Ok(()) };
            if pending.len() == count_before {
                let broker = world.name(*broker);
                let seconds = E::STARTUP_TIMEOUT.0 / 1_000_000_000;
                let problem =
                    format!("{broker} did not create the log of {topic}-{partition} within {seconds} s");
                return Err(RunFailure::Liveness(problem));
            }
        }
    }

    fn declared_replicas(&self) -> Vec<Replica> {
        let cluster = &self.observer.cluster;
        let mut replicas = Vec::new();
        for topic in &self.scenario.topics {
            let keys = (topic.name.clone(), 0)..(topic.name.clone(), topic.partitions);
            for ((topic, partition), state) in cluster.partitions.range(keys) {
                let on =
                    |id| Replica { topic: topic.clone(), partition: *partition, broker: cluster.nodes[id] };
                replicas.extend(state.replicas.iter().map(on));
            }
        }
        replicas
    }
}
