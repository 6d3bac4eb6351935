//! Whom a step means: names, and roles that change hands.

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC, partition_for};

use super::build;
use super::play::{Player, Stop};
use crate::scenario::{Client, Who};
use crate::world::{ProcId, Stage, World};

impl Player {
    /// The names of the processes that somebody stands for.
    pub fn names_of(&self, world: &World, who: &Who) -> Result<Vec<String>, String> {
        self.names_by(who, || {
            let mut controllers = self.scenario.cluster.nodes.iter().filter(|n| n.controller);
            let active = controllers.find(|n| {
                let node = world.proc(&n.name).and_then(|p| world.node(p));
                node.and_then(|n| n.controller()).is_some_and(|c| c.is_active())
            });
            active.map(|n| n.name.clone())
        })
    }

    /// The same in any world, which says who the active controller is.
    pub fn names_by(
        &self,
        who: &Who,
        active_controller: impl Fn() -> Option<String>,
    ) -> Result<Vec<String>, String> {
        let nodes = &self.scenario.cluster.nodes;
        let name_of = |id: i32, broker: bool| {
            let node = nodes.iter().find(|n| n.id == id && (n.broker || !broker));
            node.map(|n| n.name.clone()).ok_or_else(|| format!("there is no node with the id {id}"))
        };
        match who {
            Who::Name(n) if n == "brokers" => {
                Ok(nodes.iter().filter(|n| n.broker).map(|n| n.name.clone()).collect())
            }
            Who::Name(n) if n == "controllers" => {
                Ok(nodes.iter().filter(|n| n.controller).map(|n| n.name.clone()).collect())
            }
            Who::Name(n) => {
                if let Some(names) = self.kept.get(n) {
                    return Ok(names.clone());
                }
                if let Some(client) = self.scenario.clients.iter().find(|c| c.name == *n) {
                    return Ok(client.processes());
                }
                if let Ok(id) = n.parse::<i32>() {
                    return Ok(vec![name_of(id, false)?]);
                }
                Ok(vec![n.clone()])
            }
            Who::LeaderOf(topic, partition) => {
                let state = self.partition(topic, *partition)?;
                if state.leader < 0 {
                    return Err(format!("{topic}-{partition} has no leader"));
                }
                Ok(vec![name_of(state.leader, true)?])
            }
            Who::FollowerOf(topic, partition) => {
                let state = self.partition(topic, *partition)?;
                let follower = state.replicas.iter().find(|r| **r != state.leader);
                let follower = follower.ok_or_else(|| format!("{topic}-{partition} has no follower"))?;
                Ok(vec![name_of(*follower, true)?])
            }
            Who::CoordinatorOf(id) => {
                let topic = if self.is_transactional_id(id) { TRANSACTION_TOPIC } else { GROUP_TOPIC };
                let partitions = self.observer.cluster.partitions.keys().filter(|(t, _)| t == topic).count();
                if partitions == 0 {
                    return Err(format!("{id} has no coordinator: there is no {topic} yet"));
                }
                let state = self.partition(topic, partition_for(id, partitions as i32))?;
                if state.leader < 0 {
                    return Err(format!("{id} has no coordinator: its partition of {topic} has no leader"));
                }
                Ok(vec![name_of(state.leader, true)?])
            }
            Who::ActiveController => active_controller()
                .map(|name| vec![name])
                .ok_or_else(|| "there is no active controller".to_owned()),
        }
    }

    /// Whether a transactional client has this id, and no client a group of this name.
    fn is_transactional_id(&self, id: &str) -> bool {
        let clients = &self.scenario.clients;
        let is_group = !self.scenario.topics_of_group(id).is_empty();
        let has =
            |c: &Client| c.processes().iter().any(|p| build::transactional_id(c, p).is_some_and(|t| t == id));
        !is_group && clients.iter().any(has)
    }

    fn partition(&self, topic: &str, partition: i32) -> Result<&broker_core::event::PartitionState, String> {
        self.observer
            .cluster
            .partitions
            .get(&(topic.to_owned(), partition))
            .ok_or_else(|| format!("there is no partition {topic}-{partition}"))
    }
}

/// The process of a name.
pub(super) fn proc_of(stage: &Stage, name: &str) -> Result<ProcId, Stop> {
    stage.world().proc(name).ok_or_else(|| Stop::Expectation(format!("{name} has not started yet")))
}
