//! The settings that are in effect in a cluster, given the role on which its release reads each.

use broker_core::config::node_key;
use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use scenario::{NodeDef, Scenario, Topic};

use crate::remedy::MIN_ISR;

pub const UNCLEAN: &str = "unclean.leader.election.enable";
pub const DEFAULT_REPLICAS: &str = "default.replication.factor";
pub const TRANSACTION_MIN_ISR: &str = "transaction.state.log.min.isr";

/// Returns true for a topic to which no client may write.
pub fn is_internal(topic: &str) -> bool {
    [GROUP_TOPIC, TRANSACTION_TOPIC].contains(&topic)
}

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

/// Returns a setting of a topic, unless it inherits it. An internal topic need not be declared.
pub fn own<'a>(declared: Option<&'a Topic>, name: &str) -> Option<&'a str> {
    Some(declared?.config.get(name)?.trim())
}

/// The settings that topics inherit from the nodes. Looking them up for each topic would be slow.
pub struct TopicDefaults {
    /// Where nodes differ, the highest stops a topic first.
    min_isr: usize,
    transaction_min_isr: usize,
    allows_unclean: bool,
}

impl TopicDefaults {
    pub fn new(scenario: &Scenario) -> TopicDefaults {
        let role = if scenario.cluster.release.has_elr() { Role::Controller } else { Role::Broker };
        TopicDefaults {
            min_isr: highest(scenario, role, MIN_ISR),
            transaction_min_isr: highest(scenario, Role::Broker, TRANSACTION_MIN_ISR),
            allows_unclean: is_on_anywhere(scenario, Role::Controller, UNCLEAN),
        }
    }

    /// Returns the `min.insync.replicas` of a declared or an internal topic.
    pub fn min_isr(&self, name: &str, declared: Option<&Topic>) -> usize {
        if name == TRANSACTION_TOPIC {
            return self.transaction_min_isr;
        }
        own(declared, MIN_ISR).and_then(|value| value.parse().ok()).unwrap_or(self.min_isr)
    }

    /// Returns true if a topic is configured for unclean elections, whether or not the release holds any.
    pub fn allows_unclean(&self, topic: &Topic) -> bool {
        own(Some(topic), UNCLEAN).map_or(self.allows_unclean, |value| value.eq_ignore_ascii_case("true"))
    }
}
