//! Lets the detection of outages look at the run, and asks it why the cluster has not reached a state.

use account::{Cause, Unsettled};
use checkers::suite::Checkers;
use history::ClusterState;
use history::wait::{Awaited, RunView};
use scenario::{ClusterId, Scenario};
use world::{ProcId, World};

use super::environment::ClusterProbe;
use super::{RunFailure, ScenarioRunner};
use crate::observer::translation::OutageInput;

impl ScenarioRunner {
    #[inline]
    pub(crate) fn sample_outages_if_due(&mut self, world: &World) {
        if self.observer.outages.sample_is_due(world.now()) {
            self.sample_outages(world);
        }
        if self.observer.recorder.is_recording() {
            self.sample_film_if_due(world);
        }
    }

    #[inline(never)]
    fn sample_outages(&mut self, world: &World) {
        // The view borrows the whole runner, of which the outages and the follower are parts.
        let mut outages = std::mem::take(&mut self.observer.outages);
        if let Some((mut follower, cluster)) = self.observer.lend_follower() {
            follower.sample(OutageInput(&mut outages), self, world);
            self.observer.follow(follower, cluster);
        }
        outages.sample(self, world);
        self.observer.outages = outages;
    }

    /// Records what keeps the selected cluster from these states, which is why the run fails. Returns the failure.
    pub(super) fn explain_failure(
        &mut self,
        probe: &impl ClusterProbe,
        failure: RunFailure,
        awaited: &[Awaited],
    ) -> RunFailure {
        let unsettled = Unsettled { causes: self.causes_of(probe, awaited), ..Unsettled::default() };
        self.explained = Some((failure.clone(), unsettled));
        self.late_expectation = None;
        failure
    }

    /// Returns why the selected cluster has not reached these states.
    pub(super) fn causes_of(&self, probe: &impl ClusterProbe, awaited: &[Awaited]) -> Vec<Cause> {
        let explain = |world| self.observer.outages.explain(self, world, self.selected(), awaited);
        self.since_origin(inspectable_world(probe).map_or_else(Vec::new, explain))
    }

    /// Returns what the cluster was still waiting for in a run that has ended with `result`.
    pub(super) fn unsettled(&self, probe: &impl ClusterProbe, result: &Result<(), RunFailure>) -> Unsettled {
        match (result, &self.explained) {
            // A run that tolerates a failure may end with another.
            (Err(failure), Some((explained, unsettled))) if failure == explained => unsettled.clone(),
            (Err(_), _) => Unsettled::default(),
            (Ok(()), _) => {
                let explain = |world| self.observer.outages.out_of_sync(self, world);
                let causes = inspectable_world(probe).map_or_else(Vec::new, explain);
                Unsettled { out_of_sync: self.since_origin(causes), ..Unsettled::default() }
            }
        }
    }

    /// Converts the onsets of conditions to the times of the report.
    fn since_origin(&self, mut causes: Vec<Cause>) -> Vec<Cause> {
        let origin = self.observer.origin.0 as f64 / 1e9;
        causes.iter_mut().flat_map(|cause| &mut cause.onsets).for_each(|onset| *onset -= origin);
        causes
    }
}

/// Causes come from the inner state of nodes, which real nodes and those of Apache Kafka do not show.
fn inspectable_world(probe: &impl ClusterProbe) -> Option<&World> {
    probe.world().filter(|world| !world.has_observed_nodes())
}

impl RunView for ScenarioRunner {
    fn cluster_count(&self) -> u8 {
        self.scenarios.len() as u8
    }

    fn cluster_of(&self, proc: ProcId) -> ClusterId {
        self.observer.cluster_of(proc)
    }

    fn scenario_of(&self, cluster: ClusterId) -> &Scenario {
        ScenarioRunner::scenario_of(self, cluster)
    }

    fn state_of(&self, cluster: ClusterId) -> &ClusterState {
        self.observer.state_of(cluster)
    }

    fn checkers_of(&self, cluster: ClusterId) -> &Checkers {
        self.observer.checkers_of(cluster)
    }

    fn restart_is_pending(&self, process: &str) -> bool {
        self.observer.restarts.is_pending(process)
    }
}
