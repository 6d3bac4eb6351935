//! Kafka settings that Highwater does not implement, and settings that Kafka has removed.
//!
//! Setting one of these is rejected, because the user would expect an effect. Not rejected are default
//! values, settings without observable effect in Kafka either (threads, buffers, metrics), and TLS, SASL,
//! tiered storage and share group settings, which Kafka ignores while the feature is disabled.

use super::listeners::protocols;
use super::{Assignor, node_key, topic_key};

/// A setting's name, its supported values besides the default, and the reason why others are unsupported.
type Unsupported = (&'static str, &'static [&'static str], &'static str);

const CLASS: &str = "Java classes cannot be loaded";
const ASSIGNORS: &str = "Java classes cannot be loaded: the available assignors are uniform and range";
const TIERED: &str = "there is no tiered storage yet";
const PLAIN: &str = "there is no TLS and no SASL yet: use PLAINTEXT";
const CONNECTIONS: &str = "connections are not limited yet";

#[rustfmt::skip]
const NODE: &[Unsupported] = &[
    ("alter.config.policy.class.name", &[], CLASS),
    ("authorizer.class.name", &[], "there are no ACLs yet: all operations are allowed"),
    ("client.quota.callback.class", &[], CLASS),
    ("config.providers", &[], CLASS),
    ("cordoned.log.dirs", &[], "brokers do not report cordoned log directories to the controller yet"),
    ("create.topic.policy.class.name", &[], CLASS),
    ("early.start.listeners", &[], "a broker opens its listeners once it is unfenced"),
    ("group.coordinator.append.linger.ms", &["0"], "the group coordinator appends its records immediately"),
    ("kafka.metrics.reporters", &[], CLASS),
    ("max.connection.creation.rate", &[], CONNECTIONS),
    ("max.connections", &[], CONNECTIONS),
    ("max.connections.per.ip", &[], CONNECTIONS),
    ("max.connections.per.ip.overrides", &[], CONNECTIONS),
    ("metric.reporters", &[""], CLASS),
    ("principal.builder.class", &[], CLASS),
    ("remote.log.storage.system.enable", &[], TIERED),
    ("replica.selector.class", &["org.apache.kafka.common.replica.RackAwareReplicaSelector", "org.apache.kafka.common.replica.LeaderSelector"], CLASS),
    ("security.inter.broker.protocol", &[], PLAIN),
    ("security.providers", &[], CLASS),
    ("server.max.startup.time.ms", &[], "broker startup has no timeout"),
    ("transaction.two.phase.commit.enable", &[], "there is no two-phase commit yet"),
    ("unstable.feature.versions.enable", &[], "there are no unstable features"),
];

const TOPIC: &[Unsupported] = &[
    ("remote.log.copy.disable", &[], TIERED),
    ("remote.log.delete.on.disable", &[], TIERED),
    ("remote.storage.enable", &[], TIERED),
];

/// Returns the reason if this value of a node or topic setting has an effect in Kafka but none here.
pub fn unsupported_reason(is_topic: bool, name: &str, value: &str) -> Option<&'static str> {
    if name == "listener.security.protocol.map" {
        let protocols = protocols(Some(value)).ok().flatten()?;
        return protocols.iter().any(|(_, protocol)| protocol != "PLAINTEXT").then_some(PLAIN);
    }
    if name == "group.consumer.assignors" {
        return value.split(',').any(|name| Assignor::from_config(name).is_none()).then_some(ASSIGNORS);
    }
    let (table, key) = if is_topic { (TOPIC, topic_key(name)) } else { (NODE, node_key(name)) };
    let (_, supported, reason) = table.iter().find(|(known, ..)| *known == name)?;
    let key = key?;
    let value = key.canonical(value);
    let default = key.default.map(|default| key.canonical(default)).unwrap_or_default();
    (value != default && !supported.contains(&value.as_str())).then_some(reason)
}

const CONTROLLERS: &str = "KRaft controllers store the metadata since Kafka 4.0, and need no such setting";
const FEATURES: &str = "this is now a feature level: change it with kafka-features";
const FORMAT: &str = "Kafka 4 writes one format and no longer converts";
const TIMESTAMPS: &str = "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms (for a topic, omit the log. prefix)";
const QUOTAS: &str = "use the quotas of kafka-configs --entity-type clients";

/// Settings that Kafka 4.3 no longer has, each with a hint at its replacement. A name that ends in a dot is a
/// prefix.
#[rustfmt::skip]
const REMOVED: &[(&str, &str)] = &[
    ("advertised.host.name", "use advertised.listeners"),
    ("advertised.port", "use advertised.listeners"),
    ("broker.id.generation.enable", "each node has an explicit node.id"),
    ("control.plane.listener.name", "use controller.listener.names"),
    ("delegation.token.master.key", "use delegation.token.secret.key"),
    ("eligible.leader.replicas.enable", FEATURES),
    ("group.coordinator.new.enable", FEATURES),
    ("group.share.enable", FEATURES),
    ("host.name", "use listeners"),
    ("inter.broker.protocol.version", FEATURES),
    ("leader.imbalance.per.broker.percentage", "the controller moves every leader that is not the preferred one"),
    ("log.message.downconversion.enable", FORMAT),
    ("log.message.format.version", FORMAT),
    ("log.message.timestamp.difference.max.ms", TIMESTAMPS),
    ("message.downconversion.enable", FORMAT),
    ("message.format.version", FORMAT),
    ("message.timestamp.difference.max.ms", TIMESTAMPS),
    ("metadata.log.segment.min.bytes", "use internal.metadata.log.segment.bytes"),
    ("offsets.commit.required.acks", "offsets are always committed to all in-sync replicas"),
    ("password.encoder.", "dynamic passwords are stored unencrypted in the metadata log"),
    ("port", "use listeners"),
    ("quota.consumer.default", QUOTAS),
    ("quota.producer.default", QUOTAS),
    ("replica.lag.max.messages", "use replica.lag.time.max.ms"),
    ("reserved.broker.max.id", "each node has an explicit node.id"),
    ("unstable.metadata.versions.enable", "use unstable.feature.versions.enable"),
    ("zookeeper.", CONTROLLERS),
];

/// Returns a hint at the replacement of a setting that Kafka has removed.
pub fn removed_setting_hint(name: &str) -> Option<&'static str> {
    let is_match = |known: &str| if known.ends_with('.') { name.starts_with(known) } else { name == known };
    REMOVED.iter().find(|(known, _)| is_match(known)).map(|(_, hint)| *hint)
}
