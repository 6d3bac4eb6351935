//! Lets the detection of outages look at the run.

use checkers::suite::Checkers;
use history::ClusterState;
use history::outage::RunView;
use scenario::{ClusterId, Scenario};
use world::{ProcId, World};

use super::ScenarioRunner;

impl ScenarioRunner {
    #[inline]
    pub(crate) fn sample_outages_if_due(&mut self, world: &World) {
        if self.observer.outages.sample_is_due(world.now()) {
            self.sample_outages(world);
        }
    }

    #[inline(never)]
    fn sample_outages(&mut self, world: &World) {
        // The view borrows the whole runner, of which the outages are a part.
        let mut outages = std::mem::take(&mut self.observer.outages);
        outages.sample(self, world);
        self.observer.outages = outages;
    }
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
