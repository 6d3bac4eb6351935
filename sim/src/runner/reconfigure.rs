//! Starts nodes with edited settings.

use std::sync::Arc;

use broker_core::config::NodeConfig;
use wire::sorted::SortedMap;

use super::target::process_named;
use super::{RunFailure, ScenarioRunner, TargetError};
use crate::mutants;
use crate::scenario::{SettingChanges, node_config};
use crate::world::World;

impl ScenarioRunner {
    /// Returns a node's `server.properties`, with the changes of all `start` steps so far.
    pub fn node_settings(&self, name: &str) -> Option<SortedMap<String, String>> {
        let scenario = self.scenario_of(self.scenario.cluster_of_node(name)?.id);
        let mut settings =
            node_config(scenario, scenario.cluster.nodes.iter().find(|node| node.name == name)?);
        let changes = self.setting_changes.iter().filter(|(node, _)| node == name);
        changes.for_each(|(_, changes)| changes.apply(&mut settings));
        Some(settings)
    }

    /// Changes the settings of a node that is down.
    pub(super) fn reconfigure(
        &mut self,
        world: &mut World,
        name: &str,
        changes: &SettingChanges,
    ) -> Result<(), RunFailure> {
        let not_a_node = || TargetError::NotANode(name.to_owned());
        let cluster = self.scenario.cluster_of_node(name).ok_or_else(not_a_node)?;
        let mut settings = self.node_settings(name).ok_or_else(not_a_node)?;
        changes.apply(&mut settings);
        let invalid = |error| {
            RunFailure::in_verb("start", format!("{name} does not start with these settings: {error}"))
        };
        let mut config = NodeConfig::parse(&settings).map_err(invalid)?;
        config.mutants = mutants::node_mutants(&cluster.mutants);
        let (cluster, node) =
            (cluster.id, cluster.nodes.iter().find(|node| node.name == name).map(|node| node.id));
        let proc = process_named(world, name)?;
        world.reconfigure(proc, Arc::new(config)).map_err(|error| RunFailure::in_verb("start", error))?;
        self.observer.checkers_of_mut(cluster).settings.node_changed(node.ok_or_else(not_a_node)?, changes);
        self.setting_changes.push((name.to_owned(), changes.clone()));
        Ok(())
    }
}
