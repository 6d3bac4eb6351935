//! Cross-validation of a node's parsed settings (`KafkaConfig.validateValues`,
//! `GroupCoordinatorConfig.validate`, `ShareGroupConfig.validate`).

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::listeners::protocols;
use super::{ConfigError, NodeConfig, Voter, conflict};

type Settings = &'static [&'static str];

/// Rejects conflicting settings.
pub(super) fn check(config: &NodeConfig, controller_names: &[String]) -> Result<(), ConfigError> {
    lists(config)?;
    logs(config)?;
    replication(config)?;
    quorum(config)?;
    roles(config, controller_names)?;
    listeners(config, controller_names)?;
    connections(config)?;
    groups(config)
}

fn require(condition: bool, settings: Settings, text: &str) -> Result<(), ConfigError> {
    if condition { Ok(()) } else { Err(conflict(settings, text)) }
}

/// Returns a numeric setting, which may be derived from a synonym in another unit.
fn number(config: &NodeConfig, name: &str) -> i64 {
    config.static_number(name)
}

/// List settings that must not be empty.
const NON_EMPTY_LISTS: Settings = &[
    "advertised.listeners",
    "controller.listener.names",
    "group.consumer.assignors",
    "group.coordinator.rebalance.protocols",
    "group.share.assignors",
    "listeners",
    "log.dir",
    "log.dirs",
];

fn lists(config: &NodeConfig) -> Result<(), ConfigError> {
    for name in NON_EMPTY_LISTS {
        let Some(list) = config.given.get(*name) else { continue };
        let settings = core::slice::from_ref(name);
        if list.trim().is_empty() {
            let text = format!(
                "Configuration '{name}' must not be empty. Valid values include: any non-empty value"
            );
            return Err(conflict(settings, text));
        }
        if list.split(',').any(|element| element.trim().is_empty()) {
            return Err(conflict(settings, format!("Configuration '{name}' values must not be empty.")));
        }
    }
    Ok(())
}

fn logs(config: &NodeConfig) -> Result<(), ConfigError> {
    const RETENTION: Settings = &["log.retention.ms", "log.retention.minutes", "log.retention.hours"];
    let retention = RETENTION.iter().find(|name| config.given.contains_key(**name));
    let retention = retention.map_or(1, |name| number(config, name));
    require(
        retention != 0,
        RETENTION,
        "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
    )?;
    let at_least = |name: &str, low| !config.given.contains_key(name) || number(config, name) >= low;
    require(at_least("log.roll.ms", 1), &["log.roll.ms"], "log.roll.ms must be greater than or equal to 1")?;
    require(
        at_least("log.roll.jitter.ms", 0),
        &["log.roll.jitter.ms"],
        "log.roll.jitter.ms must be greater than or equal to 0",
    )?;
    // Kafka divides by the thread count without checking for zero.
    let threads = number(config, "log.cleaner.threads").max(1);
    require(
        number(config, "log.cleaner.dedupe.buffer.size") / threads > 1 << 20,
        &["log.cleaner.dedupe.buffer.size", "log.cleaner.threads"],
        "log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.",
    )
}

fn replication(config: &NodeConfig) -> Result<(), ConfigError> {
    let wait = i64::from(config.replica.fetch_wait_max_ms);
    require(
        wait <= number(config, "replica.socket.timeout.ms"),
        &["replica.socket.timeout.ms", "replica.fetch.wait.max.ms"],
        "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms to prevent unnecessary socket \
         timeouts",
    )?;
    require(
        wait <= number(config, "replica.lag.time.max.ms"),
        &["replica.lag.time.max.ms", "replica.fetch.wait.max.ms"],
        "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms to prevent frequent \
         changes in ISR",
    )
}

fn quorum(config: &NodeConfig) -> Result<(), ConfigError> {
    const VOTERS: Settings = &["controller.quorum.voters", "node.id"];
    let voters = &config.quorum.voters;
    let id = config.node_id;
    let given = config.given.get("broker.id").and_then(|id| id.trim().parse::<i32>().ok());
    require(
        given.is_none_or(|given| given == id),
        &["broker.id", "node.id"],
        "You must set `node.id` to the same value as `broker.id`.",
    )?;
    require(
        !voters.is_empty() || !config.quorum.bootstrap_servers.is_empty(),
        &["controller.quorum.bootstrap.servers", "controller.quorum.voters"],
        "If using process.roles, either controller.quorum.bootstrap.servers must contain the set of bootstrap \
         controllers or controller.quorum.voters must contain a parseable set of controllers.",
    )?;
    let voter_list = || voters.iter().map(Voter::to_string).collect::<Vec<_>>().join(",");
    let is_voter = voters.iter().any(|v| v.id == id);
    if config.roles.controller && !voters.is_empty() && !is_voter {
        let text = format!(
            "If process.roles contains the 'controller' role, the node id {id} must be included in the set of voters \
             controller.quorum.voters={}",
            voter_list()
        );
        return Err(conflict(VOTERS, text));
    }
    if !config.roles.controller && is_voter {
        let text = format!(
            "If process.roles contains just the 'broker' role, the node id {id} must not be included in the set of \
             voters controller.quorum.voters={}",
            voter_list()
        );
        return Err(conflict(VOTERS, text));
    }
    require(
        config.roles.controller || !config.quorum.auto_join,
        &["controller.quorum.auto.join.enable"],
        "controller.quorum.auto.join.enable is only supported when process.roles contains the 'controller' role.",
    )
}

/// Checks that the listeners suit the node's roles.
fn roles(config: &NodeConfig, controller_names: &[String]) -> Result<(), ConfigError> {
    const NAMES: Settings = &["controller.listener.names", "listeners"];
    require(
        !controller_names.is_empty(),
        NAMES,
        "controller.listener.names must contain at least one value",
    )?;
    let has_controller_listener = config.listeners.iter().any(|l| l.controller);
    require(
        !config.roles.controller || has_controller_listener,
        NAMES,
        "controller.listener.names must contain at least one value appearing in the 'listeners' configuration when \
         running the KRaft controller role",
    )?;
    require(
        config.roles.controller || !has_controller_listener,
        NAMES,
        "controller.listener.names must not contain a value appearing in the 'listeners' configuration when running \
         KRaft with just the broker role",
    )?;
    require(
        config.roles.broker || config.listeners.iter().all(|l| l.controller),
        NAMES,
        "The listeners config must only contain KRaft controller listeners from controller.listener.names when \
         process.roles=controller",
    )
}

fn listeners(config: &NodeConfig, controller_names: &[String]) -> Result<(), ConfigError> {
    const MAP: Settings = &["listener.security.protocol.map"];
    let protocols = protocols(config.given.get("listener.security.protocol.map").map(String::as_str))?;
    let mapped = |name: &str| protocols.as_ref().is_none_or(|all| all.iter().any(|(known, _)| known == name));
    if let Some(name) = controller_names.iter().find(|name| !mapped(name)) {
        return Err(unmapped_controller_listener(name));
    }
    if let Some(listener) = config.listeners.iter().find(|l| !mapped(&l.name)) {
        return Err(conflict(MAP, format!("No security protocol defined for listener {}", listener.name)));
    }
    for (i, listener) in config.listeners.iter().enumerate() {
        let port = listener.endpoint.port;
        if port != 0 && config.listeners[..i].iter().any(|other| other.endpoint.port == port) {
            let text = format!("Each listener must have a different port, listeners: {}", listener.endpoint);
            return Err(conflict(&["listeners"], text));
        }
    }
    if config.advertised.iter().any(|l| &*l.endpoint.host == "0.0.0.0") {
        let text = "advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address.";
        return Err(conflict(&["advertised.listeners", "listeners"], text));
    }
    if config.roles.broker { inter_broker(config) } else { Ok(()) }
}

pub(super) fn unmapped_controller_listener(name: &str) -> ConfigError {
    let text = format!(
        "Controller listener with name {name} defined in controller.listener.names not found in \
         listener.security.protocol.map  (an explicit security mapping for each controller listener is required if \
         listener.security.protocol.map is non-empty, or if there are security protocols other than PLAINTEXT in \
         use)"
    );
    conflict(&["listener.security.protocol.map"], text)
}

/// Checks the inter-broker listener.
fn inter_broker(config: &NodeConfig) -> Result<(), ConfigError> {
    let names: Vec<&str> =
        config.advertised.iter().filter(|l| !l.controller).map(|l| l.name.as_str()).collect();
    require(
        !names.is_empty(),
        &["advertised.listeners", "listeners"],
        "There must be at least one broker advertised listener. Perhaps all listeners appear in \
         controller.listener.names?",
    )?;
    let given = |name: &str| config.given.contains_key(name);
    require(
        !given("inter.broker.listener.name") || !given("security.inter.broker.protocol"),
        &["security.inter.broker.protocol", "inter.broker.listener.name"],
        "Only one of inter.broker.listener.name and security.inter.broker.protocol should be set.",
    )?;
    if config.broker_listener().is_none() {
        let text = format!(
            "inter.broker.listener.name must be a listener name defined in advertised.listeners. The valid options based \
             on currently configured listeners are {}",
            names.join(",")
        );
        return Err(conflict(&["inter.broker.listener.name", "advertised.listeners", "listeners"], text));
    }
    Ok(())
}

fn connections(config: &NodeConfig) -> Result<(), ConfigError> {
    let queued = number(config, "queued.max.request.bytes");
    require(
        queued <= 0 || queued >= i64::from(config.socket_request_max_bytes),
        &["queued.max.request.bytes", "socket.request.max.bytes"],
        "queued.max.request.bytes must be larger or equal to socket.request.max.bytes",
    )?;
    let (delay, idle) = (
        number(config, "connection.failed.authentication.delay.ms"),
        number(config, "connections.max.idle.ms"),
    );
    if idle >= 0 && delay >= idle {
        let text = format!(
            "connection.failed.authentication.delay.ms={delay} should always be less than connections.max.idle.ms={idle} \
             to prevent failed authentication responses from timing out"
        );
        return Err(conflict(
            &["connections.max.idle.ms", "connection.failed.authentication.delay.ms"],
            text,
        ));
    }
    Ok(())
}

/// Pairs of group settings where the first must be at least the second.
#[rustfmt::skip]
const AT_LEAST: &[[&str; 2]] = &[
    ["group.consumer.max.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms"],
    ["group.consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms"],
    ["group.consumer.max.session.timeout.ms", "group.consumer.min.session.timeout.ms"],
    ["group.consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms"],
    ["group.consumer.max.assignment.interval.ms", "group.consumer.min.assignment.interval.ms"],
    ["group.consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms"],
    ["group.share.max.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms"],
    ["group.share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms"],
    ["group.share.max.session.timeout.ms", "group.share.min.session.timeout.ms"],
    ["group.share.session.timeout.ms", "group.share.min.session.timeout.ms"],
    ["group.share.max.assignment.interval.ms", "group.share.min.assignment.interval.ms"],
    ["group.share.assignment.interval.ms", "group.share.min.assignment.interval.ms"],
    ["group.streams.max.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms"],
    ["group.streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms"],
    ["group.streams.max.session.timeout.ms", "group.streams.min.session.timeout.ms"],
    ["group.streams.session.timeout.ms", "group.streams.min.session.timeout.ms"],
    ["group.streams.max.assignment.interval.ms", "group.streams.min.assignment.interval.ms"],
    ["group.streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms"],
    ["group.share.max.delivery.count.limit", "group.share.delivery.count.limit"],
    ["group.share.delivery.count.limit", "group.share.min.delivery.count.limit"],
    ["group.share.max.partition.max.record.locks", "group.share.partition.max.record.locks"],
    ["group.share.partition.max.record.locks", "group.share.min.partition.max.record.locks"],
    ["group.share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms"],
    ["group.share.max.record.lock.duration.ms", "group.share.record.lock.duration.ms"],
    ["group.share.max.share.sessions", "group.share.max.size"],
];

/// Pairs where the first must be at most the second.
#[rustfmt::skip]
const AT_MOST: &[[&str; 2]] = &[
    ["group.consumer.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms"],
    ["group.consumer.session.timeout.ms", "group.consumer.max.session.timeout.ms"],
    ["group.consumer.assignment.interval.ms", "group.consumer.max.assignment.interval.ms"],
    ["group.share.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"],
    ["group.share.session.timeout.ms", "group.share.max.session.timeout.ms"],
    ["group.share.assignment.interval.ms", "group.share.max.assignment.interval.ms"],
    ["group.streams.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms"],
    ["group.streams.session.timeout.ms", "group.streams.max.session.timeout.ms"],
    ["group.streams.assignment.interval.ms", "group.streams.max.assignment.interval.ms"],
    ["group.streams.num.standby.replicas", "group.streams.max.standby.replicas"],
];

/// Pairs where the first must be less than the second.
#[rustfmt::skip]
const BELOW: &[[&str; 2]] = &[
    ["group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"],
    ["group.share.heartbeat.interval.ms", "group.share.session.timeout.ms"],
    ["group.streams.heartbeat.interval.ms", "group.streams.session.timeout.ms"],
];

fn groups(config: &NodeConfig) -> Result<(), ConfigError> {
    // The defaults are consistent, and parsing them for each node is a noticeable part of a short run.
    if !config.given.keys().any(|name| name.starts_with("group.")) {
        return Ok(());
    }
    type Comparison = fn(&i64, &i64) -> bool;
    let rules: [(&'static [[&str; 2]], Comparison, &str); 3] = [
        (AT_LEAST, i64::ge, "must be greater than or equal to"),
        (AT_MOST, i64::le, "must be less than or equal to"),
        (BELOW, i64::lt, "must be less than"),
    ];
    for (pairs, compare, words) in rules {
        for pair in pairs {
            if !compare(&number(config, pair[0]), &number(config, pair[1])) {
                return Err(conflict(pair, format!("{} {words} {}", pair[0], pair[1])));
            }
        }
    }
    let protocols = config.given.get("group.coordinator.rebalance.protocols");
    require(
        protocols.is_none_or(|all| all.split(',').any(|p| p.trim() == "classic")),
        &["group.coordinator.rebalance.protocols"],
        "Disabling the 'classic' protocol is not supported.",
    )
}
