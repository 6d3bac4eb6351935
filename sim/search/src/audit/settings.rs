//! The settings that are in effect in a cluster, given the role on which its release reads each.

use broker_core::config::node_key;
use broker_core::coordinator::TRANSACTION_TOPIC;
use scenario::{NodeDef, Scenario};

pub(crate) use crate::plans::is_internal;
use crate::remedy::MIN_ISR;

pub const UNCLEAN: &str = "unclean.leader.election.enable";
pub const DEFAULT_REPLICAS: &str = "default.replication.factor";
pub const TRANSACTION_MIN_ISR: &str = "transaction.state.log.min.isr";

#[derive(Clone, Copy)]
pub enum Role {
    Broker,
    Controller,
}

/// Returns the value of each node with a role, or `None` where its file lacks the setting.
pub fn given(scenario: &Scenario, role: Role, name: &str) -> Vec<Option<String>> {
    let has_role = |node: &&NodeDef| if let Role::Broker = role { node.broker } else { node.controller };
    let nodes = scenario.cluster.nodes.iter().filter(has_role);
    nodes.map(|node| scenario::node_config(scenario, node).remove(name)).collect()
}

fn values(scenario: &Scenario, role: Role, name: &str) -> impl Iterator<Item = String> {
    let default = node_key(name).and_then(|key| key.default).unwrap_or_default();
    given(scenario, role, name)
        .into_iter()
        .map(move |value| value.unwrap_or(default.to_owned()).trim().to_lowercase())
}

pub fn numbers(scenario: &Scenario, role: Role, name: &str) -> impl Iterator<Item = usize> {
    values(scenario, role, name).filter_map(|value| value.parse().ok())
}

pub fn highest(scenario: &Scenario, role: Role, name: &str) -> usize {
    numbers(scenario, role, name).max().unwrap_or_default()
}

pub fn is_on_anywhere(scenario: &Scenario, role: Role, name: &str) -> bool {
    values(scenario, role, name).any(|value| value == "true")
}

/// Returns a setting of a declared topic, unless it inherits it.
pub fn own<'a>(scenario: &'a Scenario, topic: &str, name: &str) -> Option<&'a str> {
    Some(scenario.topics.iter().find(|it| it.name == topic)?.config.get(name)?.trim())
}

/// Returns the `min.insync.replicas` of a declared or an internal topic. Where nodes differ, the highest stops it first.
pub fn min_isr(scenario: &Scenario, topic: &str) -> usize {
    if topic == TRANSACTION_TOPIC {
        return highest(scenario, Role::Broker, TRANSACTION_MIN_ISR);
    }
    let role = if scenario.cluster.release.has_elr() { Role::Controller } else { Role::Broker };
    own(scenario, topic, MIN_ISR)
        .and_then(|value| value.parse().ok())
        .unwrap_or_else(|| highest(scenario, role, MIN_ISR))
}

/// Returns true if a topic is configured for unclean elections, whether or not the release holds any.
pub fn allows_unclean(scenario: &Scenario, topic: &str) -> bool {
    match own(scenario, topic, UNCLEAN) {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => is_on_anywhere(scenario, Role::Controller, UNCLEAN),
    }
}
