//! `BrokerFollowsMetadata` and `ControllerRegisters`: the work that nodes do with the active controller.

use broker_core::raft::PARTITION_DIR;
use checkers::{Checker, Observation};
use history::run::How;
use wire::sans_io::Nanos;
use world::World;

use super::{
    InspectedNode, Inspection, USUAL_DELAY, UndoneWork, WORKING_TIME, age, batches, on_node, retries,
    segments,
};
use crate::runner::ScenarioRunner;
use crate::runner::recovery::bounds::LivenessBounds;

/// 3.7-IV0, the first metadata version in which controllers register (KIP-919).
const REGISTRATION_SINCE: i16 = 15;

/// A cluster with an active controller.
struct LedCluster<'a> {
    runner: &'a ScenarioRunner,
    world: &'a World,
    nodes: &'a [InspectedNode<'a>],
    leader: &'a InspectedNode<'a>,
    leader_end: i64,
}

pub(super) fn inspect(
    runner: &ScenarioRunner,
    world: &World,
    nodes: &[InspectedNode<'_>],
    inspection: &mut Inspection,
) {
    let Some(leader) = nodes.iter().find(|node| node.view.is_active_controller()) else { return };
    let cluster =
        LedCluster { runner, world, nodes, leader, leader_end: leader.view.quorum_member().log_end };
    if cluster.calm_time(leader).is_none() {
        return;
    }

    retries::inspect(runner, world, nodes, leader, inspection);

    inspection.checkers.push(Checker::BrokerFollowsMetadata);
    // A broker that has never been unfenced may have a wrong address or password.
    let brokers = nodes.iter().filter(|node| node.start.unfenced_at.is_some());
    inspection.undone.extend(brokers.filter_map(|broker| cluster.unfetched_metadata(broker)));

    if leader.view.image().features.metadata_version() >= REGISTRATION_SINCE {
        inspection.checkers.push(Checker::ControllerRegisters);
        let controllers = nodes.iter().filter(|node| node.def.controller);
        inspection.undone.extend(controllers.filter_map(|node| cluster.missing_registration(node)));
    }
}

impl LedCluster<'_> {
    fn unfetched_metadata(&self, broker: &InspectedNode<'_>) -> Option<UndoneWork> {
        let end = broker.view.quorum_member().log_end;
        if end >= self.leader_end {
            return None;
        }
        let calm = self.calm_time(broker)?;
        let lag = self.age_of_record(end)?;

        let text = format!(
            "{} has stopped fetching the metadata. Its copy ends at offset {end}, and that of {} at {}.",
            broker.def.name, self.leader.def.name, self.leader_end
        );
        let observation = Observation::at(Checker::BrokerFollowsMetadata, end, text);
        let timers = LivenessBounds::of(self.runner).for_metadata_fetch(lag);
        Some(self.undone(broker, observation, lag, calm, timers))
    }

    fn missing_registration(&self, controller: &InspectedNode<'_>) -> Option<UndoneWork> {
        let registration = self.leader.view.image().controllers.get(&controller.def.id);
        if registration.is_some_and(|it| Some(it.incarnation_id) != controller.start.stale_registration) {
            return None;
        }
        // A controller learns from the metadata that it has to register. One that gets none may have a wrong address.
        if controller.view.image().features.metadata_version() < REGISTRATION_SINCE {
            return None;
        }
        let calm = self.calm_time(controller)?;
        let uptime = self.world.now().since(controller.start.at);

        let text = format!(
            "{} has not registered with the active controller since its start at {:.1} s, so the cluster does not know \
             which features it supports.",
            controller.def.name,
            self.runner.observer.seconds(controller.start.at)
        );
        let observation = Observation::new(Checker::ControllerRegisters, text);
        let timers = LivenessBounds::of(self.runner).for_controller_registration(uptime);
        Some(self.undone(controller, observation, uptime, calm, timers))
    }

    /// `delay` is the time since the work arose, and `calm` the time for which nothing has hindered it.
    fn undone(
        &self,
        node: &InspectedNode<'_>,
        observation: Observation,
        delay: Nanos,
        calm: Nanos,
        timers: scenario::Duration,
    ) -> UndoneWork {
        let patience = Nanos(timers.0 + WORKING_TIME.0);
        // Runs on Apache Kafka are slow, so they end soon after their faults, and work would hardly ever be overdue.
        let is_overdue = match self.world.distribution_of(node.proc) {
            Some(_) => delay >= USUAL_DELAY,
            None => delay.min(calm) >= patience,
        };
        UndoneWork { proc: node.proc, violation: on_node(observation, node.def), patience, is_overdue }
    }

    /// Returns the age of the leader's first batch that a log with this end lacks.
    fn age_of_record(&self, offset: i64) -> Option<Nanos> {
        let proc = self.leader.proc;
        let files = self.world.page_cache(self.world.host_of(proc));
        let all = segments(files, &format!("{}/{PARTITION_DIR}", self.world.node_config(proc)?.metadata.dir));
        let (_, path) = all.iter().rfind(|(base, _)| *base <= offset).or(all.first())?;

        let batch = batches(files, path).into_iter().find(|batch| batch.header.next_offset() > offset)?;
        Some(age(self.world, proc, batch.header.max_timestamp))
    }

    /// Returns the time for which a node has been able to work with the quorum, unless it may still be unable to:
    ///
    /// 1. Any controller is down or disturbed. It may be the only one that the node can ask for the leader.
    /// 2. A controller has returned with another disk, address or listener, or the metadata is broken.
    /// 3. The controllers can refuse the node, since a step may have changed its password or its ACLs.
    fn calm_time(&self, node: &InspectedNode<'_>) -> Option<Nanos> {
        let LedCluster { runner, world, .. } = *self;
        let history = &runner.observer.outages.history;
        let cluster = &runner.scenario.cluster;
        if runner.may_refuse_nodes(world) || runner.is_metadata_broken(world.now()) {
            return None;
        }

        let mut faults = Vec::from_iter(history.faults_of(node.proc));
        for def in cluster.nodes.iter().filter(|def| def.controller && !runner.not_joined.contains(&def.name))
        {
            let proc = self.nodes.iter().find(|running| running.def.id == def.id)?.proc;
            if runner.may_have_moved(&def.name) || history.faults_of(proc).any(|it| it.how == How::NewDisk) {
                return None;
            }
            faults.extend(history.faults_of(proc));
            faults.extend(history.faults_between(proc, node.proc));
            faults.extend(history.faults_between(proc, self.leader.proc));
        }
        runner.calm_time(world, faults.into_iter())
    }
}
