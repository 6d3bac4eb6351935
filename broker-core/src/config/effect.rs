//! Settings that Kafka has and that change nothing here, and those that Kafka had once.
//!
//! Whoever sets one of them expects something: it is refused where it stands. What has its default value, or cannot be
//! seen from outside in Kafka either (threads, buffers, metrics), is no such setting; nor are settings of TLS, SASL,
//! tiered storage and share groups, which Kafka ignores as long as nobody switches these on.

use super::listeners::protocols;
use super::{Assignor, node_key, topic_key};

/// A setting, the values that are carried out beside its default, and what is missing.
type Missing = (&'static str, &'static [&'static str], &'static str);

const CLASS: &str = "classes of Java cannot be loaded";
const ASSIGNORS: &str = "classes of Java cannot be loaded: there are the assignors uniform and range";
const TIERED: &str = "there is no tiered storage yet";
const PLAIN: &str = "there is no TLS and no SASL yet: use PLAINTEXT";
const CONNECTIONS: &str = "connections are not limited yet";

#[rustfmt::skip]
const NODE: &[Missing] = &[
    ("alter.config.policy.class.name", &[], CLASS),
    ("authorizer.class.name", &[], "there are no ACLs yet: everybody may do everything"),
    ("client.quota.callback.class", &[], CLASS),
    ("config.providers", &[], CLASS),
    ("cordoned.log.dirs", &[], "a broker does not tell the controller of cordoned log directories yet"),
    ("create.topic.policy.class.name", &[], CLASS),
    ("early.start.listeners", &[], "a broker opens its listeners once it is unfenced"),
    ("group.coordinator.append.linger.ms", &["0"], "what a group coordinator writes is written at once"),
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
    ("server.max.startup.time.ms", &[], "a broker takes the time that it needs to start"),
    ("transaction.two.phase.commit.enable", &[], "there is no two-phase commit yet"),
    ("unstable.feature.versions.enable", &[], "there are no unstable features"),
];

const TOPIC: &[Missing] = &[
    ("remote.log.copy.disable", &[], TIERED),
    ("remote.log.delete.on.disable", &[], TIERED),
    ("remote.storage.enable", &[], TIERED),
];

/// Why this value of a node's or a topic's setting would change nothing, though it does in Kafka.
pub fn without_effect(of_topic: bool, name: &str, value: &str) -> Option<&'static str> {
    if name == "listener.security.protocol.map" {
        let protocols = protocols(Some(value)).ok().flatten()?;
        return protocols.iter().any(|(_, protocol)| protocol != "PLAINTEXT").then_some(PLAIN);
    }
    if name == "group.consumer.assignors" {
        return value.split(',').any(|name| Assignor::configured(name).is_none()).then_some(ASSIGNORS);
    }
    let (table, key) = if of_topic { (TOPIC, topic_key(name)) } else { (NODE, node_key(name)) };
    let (_, fine, why) = table.iter().find(|(known, ..)| *known == name)?;
    let key = key?;
    let value = key.canonical(value);
    let default = key.default.map(|default| key.canonical(default)).unwrap_or_default();
    (value != default && !fine.contains(&value.as_str())).then_some(why)
}

const CONTROLLERS: &str = "controllers keep the metadata since Kafka 4.0: they are there without a setting";
const FEATURES: &str = "a cluster's features are levels now, which kafka-features changes";
const FORMAT: &str = "Kafka 4 writes one format and no longer converts";
const TIMESTAMPS: &str = "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms (of a topic: without log.)";
const QUOTAS: &str = "use the quotas of kafka-configs --entity-type clients";

/// Settings that Kafka 4.3 has no more, by their beginnings, with what took their place.
#[rustfmt::skip]
const GONE: &[(&str, &str)] = &[
    ("advertised.host.name", "use advertised.listeners"),
    ("advertised.port", "use advertised.listeners"),
    ("broker.id.generation.enable", "each node has an id of its own, node.id"),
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
    ("offsets.commit.required.acks", "offsets are always committed to all replicas in sync"),
    ("password.encoder.", "dynamic passwords are kept as they are in the metadata log"),
    ("port", "use listeners"),
    ("quota.consumer.default", QUOTAS),
    ("quota.producer.default", QUOTAS),
    ("replica.lag.max.messages", "use replica.lag.time.max.ms"),
    ("reserved.broker.max.id", "each node has an id of its own, node.id"),
    ("unstable.metadata.versions.enable", "use unstable.feature.versions.enable"),
    ("zookeeper.", CONTROLLERS),
];

/// What took the place of a setting that Kafka no longer has.
pub fn gone(name: &str) -> Option<&'static str> {
    let is = |known: &str| if known.ends_with('.') { name.starts_with(known) } else { name == known };
    GONE.iter().find(|(known, _)| is(known)).map(|(_, instead)| *instead)
}
