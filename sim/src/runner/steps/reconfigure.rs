//! Starts nodes with edited settings, another address or another release.

use std::sync::Arc;

use scenario::mutants;
use scenario::{LAB, NodeDef, SettingChanges, Step, advertise, node_config};
use wire::sorted::SortedMap;
use world::World;

use super::release;
use crate::build;
use crate::runner::environment::ProcessAction;
use crate::runner::target::process_named;
use crate::runner::{RunFailure, ScenarioRunner, TargetError};

impl ScenarioRunner {
    /// Returns a node's `server.properties`, with the changes of all `start` steps so far.
    pub fn node_settings(&self, name: &str) -> Option<SortedMap<String, String>> {
        let scenario = self.scenario_of(self.scenario.cluster_of_node(name)?.id);
        let node = scenario.cluster.nodes.iter().find(|node| node.name == name)?;
        let mut settings = node_config(scenario, &NodeDef { address: None, ..node.clone() });
        let changes = self.setting_changes.iter().filter(|(node, _)| node == name);
        changes.for_each(|(_, changes)| changes.apply(&mut settings));
        if let Some(advertised) = settings.get_mut("advertised.listeners") {
            // Kafka substitutes the local host name for an empty one.
            *advertised = advertised.replace("://:", &format!("://{name}:"));
        }
        if let Some(address) = self.addresses.get(name).or(node.address.as_ref()) {
            advertise(&mut settings, name, address);
        }
        Some(settings)
    }

    /// Applies `config`, `unset`, `address` and `kafka` of a step to a node that is down.
    pub(crate) fn reconfigure(
        &mut self,
        world: &mut World,
        name: &str,
        step: &Step,
    ) -> Result<(), RunFailure> {
        let proc = process_named(world, name)?;
        let running = |error| RunFailure::in_verb("start", error);
        ProcessAction::Start.check(name, world.state(proc)).map_err(running)?;
        let release =
            release::of_step(self.addons.observed_nodes(), step).map_err(RunFailure::expectation)?.cloned();

        let before = (self.setting_changes.len(), self.addresses.clone());
        let changes = step.setting_changes.as_deref().cloned().unwrap_or_default();
        self.setting_changes.push((name.to_owned(), changes.clone()));
        self.addresses.extend(step.address.clone().map(|address| (name.to_owned(), address)));
        if let Err(failure) = self.install_settings(world, name, &changes) {
            // The shell goes on after a step that failed.
            self.setting_changes.truncate(before.0);
            self.addresses = before.1;
            return Err(failure);
        }
        if let Some(address) = &step.address {
            world.set_address(world.host_of(proc), address);
        }

        if let Some(release) = release {
            let version = release.version().to_owned();
            world.set_distribution(proc, release).map_err(|error| RunFailure::in_verb("start", error))?;
            let is_first = self.addons.distribution().is_some_and(|first| first.version() == version);
            if !is_first && !self.later_kafka_versions.contains(&version) {
                self.later_kafka_versions.push(version);
            }
        }
        Ok(())
    }

    /// Gives a node its [`Self::node_settings`], whose latest part is `changes`.
    fn install_settings(
        &mut self,
        world: &mut World,
        name: &str,
        changes: &SettingChanges,
    ) -> Result<(), RunFailure> {
        let not_a_node = || TargetError::NotANode(name.to_owned());
        let cluster = self.scenario.cluster_of_node(name).ok_or_else(not_a_node)?;
        let settings = self.node_settings(name).ok_or_else(not_a_node)?;
        let invalid = |error| {
            RunFailure::in_verb("start", format!("{name} does not start with these settings: {error}"))
        };
        let mut config = scenario::parse_node_config(&settings, cluster.implementation).map_err(invalid)?;
        config.mutants = mutants::node_mutants(&cluster.mutants);
        config.release = cluster.release;
        let (cluster, node) =
            (cluster.id, cluster.nodes.iter().find(|node| node.name == name).map(|node| node.id));
        let proc = process_named(world, name)?;
        if let Some(lab) = world.host(LAB) {
            for (outside, inside) in build::published_ports(&config) {
                world.publish((lab, outside), (world.host_of(proc), inside));
            }
        }
        world.reconfigure(proc, Arc::new(config)).map_err(|error| RunFailure::in_verb("start", error))?;
        self.observer.checkers_of_mut(cluster).settings.node_changed(node.ok_or_else(not_a_node)?, changes);
        Ok(())
    }
}
