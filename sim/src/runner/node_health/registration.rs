//! Decides whether the scenario has kept a broker from registering, which Kafka answers with a halt.

use history::run::{Fault, How};
use scenario::NodeDef;
use wire::sans_io::Nanos;
use world::{ProcId, World};

use super::failures::{AFTERMATH, Incident};
use crate::runner::ScenarioRunner;
use crate::runner::recovery::bounds::LivenessBounds;

impl ScenarioRunner {
    /// Returns true if a broker has halted after `initial.broker.registration.timeout.ms`, and something was in its way.
    pub(super) fn was_kept_from_registering(
        &self,
        world: &World,
        (node, proc): (&NodeDef, ProcId),
        incident: Incident,
    ) -> bool {
        let Some(config) = world.node_config(proc).filter(|_| node.broker && incident.is_starting) else {
            return false;
        };
        let timeout = config.lifecycle.registration_timeout;
        // The broker measures the timeout with its own clock, which may be fast.
        if incident.at.since(incident.started_at) < Nanos(timeout.0 / 2) {
            return false;
        }

        LivenessBounds::of(self).for_registration().0 >= timeout.0
            || self.may_refuse_nodes(world)
            || self.was_quorum_out_of_reach(world, proc, incident)
    }

    fn was_quorum_out_of_reach(&self, world: &World, broker: ProcId, incident: Incident) -> bool {
        let history = &self.observer.outages.history;
        let defs = self.scenario.cluster.nodes.iter().filter(|def| def.controller);
        let controllers: Vec<ProcId> = defs.clone().filter_map(|def| world.proc(&def.name)).collect();

        let is_absent = |proc: &ProcId| self.observer.node_lives.start(*proc, incident.started_at).is_none();
        if controllers.iter().any(is_absent) || defs.into_iter().any(|def| self.may_have_moved(&def.name)) {
            return true;
        }

        // The end of the broker's own earlier process delays it only by a session.
        let is_own_end = |fault: &Fault| matches!(fault.how, How::Killed | How::Failed | How::Stopped);
        let mut faults = Vec::from_iter(history.faults_of(broker).filter(|fault| !is_own_end(fault)));
        for &controller in &controllers {
            faults.extend(history.faults_of(controller).filter(|_| controller != broker));
            for &peer in controllers.iter().chain([&broker]) {
                faults.extend(history.faults_between(controller, peer));
            }
        }

        // A controller with another disk may never be a voter again.
        let lasts = |fault: &Fault| {
            fault.how == How::NewDisk || fault.until.is_none_or(|end| incident.started_at <= end + AFTERMATH)
        };
        faults.iter().any(|fault| fault.from <= incident.at && lasts(fault))
    }
}
