//! Settings of single groups (KIP-848, `GroupConfig`). Each one that is set overrides a node setting.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{
    Check, ConfigEntry, ConfigKey, ConfigSource, Dynamic, Kind, NodeConfig, Overrides, Synonym, Update,
    node_key,
};
use crate::metadata::{ConfigurationsImage, FeaturesImage, ResourceType};

/// A group setting with the node settings that give its default and its bounds.
#[derive(Clone, Copy, Debug)]
pub struct GroupSetting {
    name: &'static str,
    default: &'static str,
    min: &'static str,
    max: &'static str,
}

impl GroupSetting {
    pub const SESSION_TIMEOUT: GroupSetting = GroupSetting {
        name: "consumer.session.timeout.ms",
        default: "group.consumer.session.timeout.ms",
        min: "group.consumer.min.session.timeout.ms",
        max: "group.consumer.max.session.timeout.ms",
    };
    pub const HEARTBEAT_INTERVAL: GroupSetting = GroupSetting {
        name: "consumer.heartbeat.interval.ms",
        default: "group.consumer.heartbeat.interval.ms",
        min: "group.consumer.min.heartbeat.interval.ms",
        max: "group.consumer.max.heartbeat.interval.ms",
    };
    pub const ASSIGNMENT_INTERVAL: GroupSetting = GroupSetting {
        name: "consumer.assignment.interval.ms",
        default: "group.consumer.assignment.interval.ms",
        min: "group.consumer.min.assignment.interval.ms",
        max: "group.consumer.max.assignment.interval.ms",
    };

    /// Returns the value for a group, in milliseconds. The group's own value is clamped to the bounds of this broker,
    /// which may be narrower than those that the controller checked.
    pub fn effective_ms(self, config: &NodeConfig, configs: &ConfigurationsImage, group: &str) -> i64 {
        match self.own(configs.overrides(ResourceType::Group, group)) {
            Some(own) => own.max(config.static_number(self.min)).min(config.static_number(self.max)),
            None => config.node_number(Dynamic::for_broker(configs, config.node_id), self.default),
        }
    }

    fn own(self, group: Option<&Overrides>) -> Option<i64> {
        group?.get(self.name)?.trim().parse().ok()
    }
}

const fn number(name: &'static str, at_least: i64, node_setting: &'static str) -> ConfigKey {
    let check = Check::AtLeast(at_least);
    ConfigKey { default: None, check, server_synonym: Some(node_setting), ..plain(name, Kind::Int, "") }
}

const fn plain(name: &'static str, kind: Kind, default: &'static str) -> ConfigKey {
    wire::config::key(name, kind, Some(default), Check::Any, Update::ClusterWide)
}

/// The settings of a group, sorted by name.
#[rustfmt::skip]
pub static GROUP_KEYS: &[ConfigKey] = &[
    number(GroupSetting::ASSIGNMENT_INTERVAL.name, 0, GroupSetting::ASSIGNMENT_INTERVAL.default),
    number(GroupSetting::HEARTBEAT_INTERVAL.name, 1, GroupSetting::HEARTBEAT_INTERVAL.default),
    number(GroupSetting::SESSION_TIMEOUT.name, 1, GroupSetting::SESSION_TIMEOUT.default),
    number("share.assignment.interval.ms", 0, "group.share.assignment.interval.ms"),
    plain("share.auto.offset.reset", Kind::Str, "latest"),
    number("share.delivery.count.limit", 2, "group.share.delivery.count.limit"),
    number("share.heartbeat.interval.ms", 1, "group.share.heartbeat.interval.ms"),
    plain("share.isolation.level", Kind::Str, "read_uncommitted"),
    number("share.partition.max.record.locks", 100, "group.share.partition.max.record.locks"),
    number("share.record.lock.duration.ms", 1000, "group.share.record.lock.duration.ms"),
    plain("share.renew.acknowledge.enable", Kind::Bool, "true"),
    number("share.session.timeout.ms", 1, "group.share.session.timeout.ms"),
    number("streams.assignment.interval.ms", 0, "group.streams.assignment.interval.ms"),
    number("streams.heartbeat.interval.ms", 1, "group.streams.heartbeat.interval.ms"),
    number("streams.initial.rebalance.delay.ms", 0, "group.streams.initial.rebalance.delay.ms"),
    number("streams.num.standby.replicas", 0, "group.streams.num.standby.replicas"),
    number("streams.session.timeout.ms", 1, "group.streams.session.timeout.ms"),
];

/// Looks up a group setting.
pub fn group_key(name: &str) -> Option<&'static ConfigKey> {
    GROUP_KEYS.iter().find(|key| key.name == name)
}

/// Validates all settings of a group (`GroupConfig.validate`). The error is Kafka's message for INVALID_CONFIG.
pub fn validate_group(config: &NodeConfig, group: &Overrides) -> Result<(), String> {
    if let Some(unknown) = group.keys().find(|name| group_key(name).is_none()) {
        return Err(format!("Unknown group config name: {unknown}"));
    }
    for key in GROUP_KEYS {
        if let Some(value) = group.get(key.name) {
            key.parse(value).map_err(|error| error.to_string())?;
        }
    }
    let (session, heartbeat) = (GroupSetting::SESSION_TIMEOUT, GroupSetting::HEARTBEAT_INTERVAL);
    for setting in [heartbeat, session, GroupSetting::ASSIGNMENT_INTERVAL] {
        let Some(value) = setting.own(Some(group)) else { continue };
        if value < config.static_number(setting.min) {
            return Err(format!("{} must be greater than or equal to {}", setting.name, setting.min));
        }
        if value > config.static_number(setting.max) {
            return Err(format!("{} must be less than or equal to {}", setting.name, setting.max));
        }
    }
    let value = |s: GroupSetting| s.own(Some(group)).unwrap_or_else(|| config.static_number(s.default));
    if value(session) <= value(heartbeat) {
        return Err(format!("{} must be greater than {}", session.name, heartbeat.name));
    }
    Ok(())
}

impl NodeConfig {
    /// Describes every setting of a group, sorted by name. The group need not exist.
    pub fn describe_group(&self, configs: &ConfigurationsImage, group: &str) -> Vec<ConfigEntry> {
        let dynamic = Dynamic::for_broker(configs, self.node_id);
        let describe = |key: &'static ConfigKey| {
            let synonym =
                |value: &str, source| Synonym { name: key.name, value: Some(key.canonical(value)), source };
            let own = configs.value(ResourceType::Group, group, key.name);
            let mut synonyms = Vec::from_iter(own.map(|value| synonym(value, ConfigSource::Group)));
            match key.server_synonym.and_then(node_key) {
                Some(server) => synonyms.extend(self.node_synonyms(server, dynamic)),
                None => synonyms.extend(key.default.map(|value| synonym(value, ConfigSource::Default))),
            }
            let first = synonyms.first().expect("every group setting has a default");
            ConfigEntry {
                name: key.name,
                value: first.value.clone(),
                source: first.source,
                read_only: false,
                sensitive: false,
                kind: key.kind,
                synonyms,
            }
        };
        GROUP_KEYS.iter().map(describe).collect()
    }
}

impl NodeConfig {
    /// Returns true if the consumer protocol is enabled both in the cluster and on this broker.
    pub(crate) fn enables_consumer_protocol(&self, features: &FeaturesImage) -> bool {
        let protocols = self.node_value(Default::default(), "group.coordinator.rebalance.protocols");
        let offered = protocols.is_none_or(|protocols| protocols.split(',').any(|p| p.trim() == "consumer"));
        offered && features.level("group.version") >= 1
    }
}
