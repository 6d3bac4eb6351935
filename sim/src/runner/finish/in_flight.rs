//! Waits for the messages with `acks=0` that are still on their way, since no response says when they have arrived.

use checkers::suite::ARRIVAL_TIME;
use wire::sans_io::Nanos;
use world::{ProcId, ProcState};

use crate::runner::environment::{ClusterProbe, ConditionInputs, Environment};
use crate::runner::{RunFailure, ScenarioRunner};

/// No event marks the arrival of a request, so the network is polled.
const POLL_INTERVAL: Nanos = Nanos::from_millis(100);

impl ScenarioRunner {
    /// Lets the leaders of the selected cluster handle such messages, for as long as consumers get to catch up.
    pub(super) fn await_messages_in_flight<E: Environment>(&mut self, env: &mut E) -> Result<(), RunFailure> {
        let deadline = env.now() + Nanos(self.scenario.finally.catch_up_time().0);
        let inputs = ConditionInputs::default();
        while env.now() < deadline
            && self.in_flight(env.probe()).any(|(_, leader)| is_working(env.probe(), leader))
        {
            self.advance(env, env.now() + POLL_INTERVAL, &inputs, |_, _| false)?;
        }

        // A leader may be appending a command's batch right now, and no final reader gives it time for that.
        if self.observer.checkers.has_unconfirmed_batch() {
            self.advance(env, env.now() + ARRIVAL_TIME, &inputs, |_, _| false)?;
            // The checkers take their time from events, and a quiet cluster has none.
            self.observer.checkers.set_time(env.now());
        }
        Ok(())
    }

    /// Returns the writers of such messages, each with a leader that has yet to handle its requests.
    pub(super) fn in_flight(&self, probe: &impl ClusterProbe) -> impl Iterator<Item = (ProcId, ProcId)> {
        let checkers = &self.observer.checkers;
        checkers.writers_without_acks().into_iter().filter_map(move |(writer, at)| {
            let partition = checkers.partition_of(at);
            let state =
                self.observer.cluster.partitions.get(&(partition.topic.to_string(), partition.partition))?;
            let leader = self.scenario.cluster.nodes.iter().find(|node| node.id == state.leader)?;
            let leader = probe.process(&leader.name)?;
            probe.world()?.may_have_requests_for(writer, leader).then_some((writer, leader))
        })
    }
}

fn is_working(probe: &impl ClusterProbe, node: ProcId) -> bool {
    probe.is_alive(node) && probe.process_state(node) != ProcState::Paused
}
