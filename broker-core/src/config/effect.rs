//! Kafka settings that Highwater does not implement, and settings that Kafka has removed.
//!
//! There are two kinds. An *unsupported* setting would change what clients observe. A scenario or a request that sets one
//! is refused, and a real node warns of it. An *ignored* setting tunes something that does not exist here, such as a thread
//! pool or a disabled feature. It is accepted, and real nodes and the controller warn of it. A default value is neither.

use super::dynamic::without_listener_prefix;
use super::listeners::protocols;
use super::security::is_listener_setting;
use super::{Assignor, ConfigKey, NodeConfig, broker_key, group_key, node_key, topic_key};
use crate::metadata::ResourceType;

/// A setting's name, its supported values besides the default, and the reason why others are unsupported.
type Unsupported = (&'static str, &'static [&'static str], &'static str);

const CLASS: &str = "Java classes cannot be loaded";
const ASSIGNORS: &str = "Java classes cannot be loaded: the available assignors are uniform and range";
const TIERED: &str = "there is no tiered storage yet";
const TLS: &str = "TLS exists only on the real nodes of `highwater up` and `highwater broker`: use SASL_PLAINTEXT or PLAINTEXT";
const MECHANISMS: &str = "the only SASL mechanisms are PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512";
const AT_START: &str =
    "the security of listeners is read at the start: change server.properties and restart the node";
const CONNECTIONS: &str = "connections are not limited yet";

#[rustfmt::skip]
const NODE: &[Unsupported] = &[
    ("alter.config.policy.class.name", &[], CLASS),
    ("authorizer.class.name", &[super::STANDARD_AUTHORIZER], "Java classes cannot be loaded: use org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("client.quota.callback.class", &[], CLASS),
    ("config.providers", &[], CLASS),
    ("cordoned.log.dirs", &[], "brokers do not report cordoned log directories to the controller yet"),
    ("create.topic.policy.class.name", &[], CLASS),
    ("early.start.listeners", &[], "a broker opens its listeners once it is unfenced"),
    ("group.coordinator.append.linger.ms", &["0"], "the group coordinator appends its records immediately"),
    ("kafka.metrics.reporters", &[], CLASS),
    ("max.connection.creation.rate", &[], "the rate of new connections is not limited yet"),
    ("max.connections", &[], CONNECTIONS),
    ("max.connections.per.ip", &[], CONNECTIONS),
    ("max.connections.per.ip.overrides", &[], CONNECTIONS),
    ("metric.reporters", &[""], CLASS),
    ("principal.builder.class", &[], CLASS),
    ("remote.log.storage.system.enable", &[], TIERED),
    ("replica.selector.class", &["org.apache.kafka.common.replica.RackAwareReplicaSelector", "org.apache.kafka.common.replica.LeaderSelector"], CLASS),
    ("sasl.client.callback.handler.class", &[], CLASS),
    ("sasl.login.callback.handler.class", &[], CLASS),
    ("sasl.login.class", &[], CLASS),
    ("sasl.server.callback.handler.class", &[], CLASS),
    ("security.inter.broker.protocol", &["SASL_PLAINTEXT"], TLS),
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

const THREADS: &str = "a node has one thread";
const BUFFERS: &str = "the sizes of buffers and queues are fixed";
const METRICS: &str = "only counts and states are measured, with --metrics";
const PURGATORY: &str = "purgatories remove completed operations at once";
const SHARE: &str = "there are no share groups yet";
const STREAMS: &str = "there are no streams groups yet";
const TELEMETRY: &str = "clients cannot push their metrics yet";

/// Ignored settings of nodes, topics and groups. A name that ends in a dot is a prefix.
#[rustfmt::skip]
const IGNORED: &[(&str, &str)] = &[
    ("add.partitions.to.txn.retry.backoff.", "the retries of adding a partition to a transaction cannot be tuned"),
    ("background.threads", THREADS),
    ("controller.performance.", METRICS),
    ("delegation.token.", "there are no delegation tokens"),
    ("delete.records.purgatory.", PURGATORY),
    ("fetch.purgatory.", PURGATORY),
    ("follower.fetch.last.tiered.offset.enable", TIERED),
    ("group.coordinator.background.threads", THREADS),
    ("group.coordinator.cached.buffer.max.bytes", BUFFERS),
    ("group.coordinator.threads", THREADS),
    ("group.share.", SHARE),
    ("group.streams.", STREAMS),
    ("internal.metadata.delete.delay.millis", "the delay is fixed"),
    ("internal.metadata.max.batch.size.in.bytes", BUFFERS),
    ("kafka.metrics.polling.interval.secs", METRICS),
    ("local.retention.", TIERED),
    ("log.cleaner.threads", THREADS),
    ("log.local.retention.", TIERED),
    ("log.preallocate", "files grow as they are written"),
    ("metrics.", METRICS),
    ("num.io.threads", THREADS),
    ("num.network.threads", THREADS),
    ("num.recovery.threads.per.data.dir", "a node has one thread: only the simulated time of a recovery depends on this"),
    ("num.replica.alter.log.dirs.threads", THREADS),
    ("num.replica.fetchers", "a broker has one fetcher for each leader"),
    ("offsets.load.buffer.size", BUFFERS),
    ("preallocate", "files grow as they are written"),
    ("producer.purgatory.", PURGATORY),
    ("queued.max.", BUFFERS),
    ("remote.", TIERED),
    ("replica.socket.receive.buffer.bytes", BUFFERS),
    ("sasl.kerberos.", MECHANISMS),
    ("sasl.login.", MECHANISMS),
    ("sasl.oauthbearer.", MECHANISMS),
    ("share.", SHARE),
    ("socket.listen.backlog.size", BUFFERS),
    ("socket.receive.buffer.bytes", BUFFERS),
    ("socket.send.buffer.bytes", BUFFERS),
    ("streams.", STREAMS),
    ("telemetry.max.bytes", TELEMETRY),
    ("transaction.state.log.load.buffer.size", BUFFERS),
    ("unstable.api.versions.enable", "there are no unstable API versions"),
];

/// Returns true for the settings that are unsupported in the simulator, but enforced by the driver of a real node.
fn is_connection_limit(name: &str) -> bool {
    without_listener_prefix(name) == "max.connections"
        || matches!(name, "max.connections.per.ip" | "max.connections.per.ip.overrides")
}

/// Returns the text for a name from a table of names and prefixes.
fn look_up(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    let is_match = |known: &str| if known.ends_with('.') { name.starts_with(known) } else { name == known };
    table.iter().find(|(known, _)| is_match(known)).map(|(_, text)| *text)
}

fn is_default(key: &ConfigKey, value: &str) -> bool {
    key.canonical(value) == key.default.map(|default| key.canonical(default)).unwrap_or_default()
}

/// Returns why a setting is unsupported or ignored, whatever its value.
pub(super) fn reason_for_name(name: &str) -> Option<&'static str> {
    let unsupported = NODE.iter().find(|(known, ..)| *known == name);
    unsupported.map(|(.., reason)| *reason).or_else(|| look_up(IGNORED, name))
}

/// Returns why this value of a setting is accepted without effect, if it is.
pub fn no_effect_reason(resource: ResourceType, name: &str, value: &str) -> Option<&'static str> {
    let key = match resource {
        ResourceType::Topic => topic_key(name),
        ResourceType::Group => group_key(name),
        ResourceType::Broker | ResourceType::BrokerLogger => broker_key(without_listener_prefix(name)),
        ResourceType::ClientMetrics => return Some(TELEMETRY),
    };
    let Some(key) = key else { return Some("there is no such setting") };
    if is_listener_setting(key.name) {
        return (!is_default(key, value)).then_some(AT_START);
    }
    if key.name != name && !is_connection_limit(name) {
        return reason_for_name(key.name).or(Some("it cannot be set for a single listener"));
    }
    look_up(IGNORED, name).filter(|_| !is_default(key, value))
}

/// Returns why this line of `server.properties` has no effect on a real node, if it has none.
pub fn real_node_reason(name: &str, value: &str) -> Option<&'static str> {
    let setting = without_listener_prefix(name);
    // Only `connections.max.reauth.ms` and the JAAS entry can be set for a mechanism, and the entry must be.
    let has_mechanism = name.matches('.').count() == setting.matches('.').count() + 4;
    match (setting, has_mechanism) {
        ("sasl.jaas.config", false) => {
            return Some("a node needs it as listener.name.LISTENER.MECHANISM.sasl.jaas.config");
        }
        ("sasl.jaas.config" | "connections.max.reauth.ms", _) => return None,
        (_, true) => return reason_for_name(setting).or(Some("it cannot be set for a single mechanism")),
        (_, false) if is_listener_setting(setting) => return None,
        _ => {}
    }
    if is_connection_limit(name)
        || matches!(name, "listener.security.protocol.map" | "security.inter.broker.protocol")
    {
        return None;
    }
    unsupported_reason(false, name, value).or_else(|| no_effect_reason(ResourceType::Broker, name, value))
}

/// Returns why a broker setting cannot be given this value at run time, although Kafka allows it.
pub fn override_refusal(config: &NodeConfig, name: &str, value: &str) -> Option<&'static str> {
    match name {
        "listeners" | "listener.security.protocol.map" => {
            Some("listeners are opened at the start: change server.properties and restart the node")
        }
        _ if is_listener_setting(without_listener_prefix(name))
            && (config.security.uses_sasl() || config.security.uses_tls()) =>
        {
            Some(AT_START)
        }
        _ if config.limits_connections && is_connection_limit(name) => None,
        _ => unsupported_reason(false, without_listener_prefix(name), value),
    }
}

/// Returns the reason if this value of a node or topic setting is unsupported.
pub fn unsupported_reason(is_topic: bool, name: &str, value: &str) -> Option<&'static str> {
    if name == "listener.security.protocol.map" {
        let protocols = protocols(Some(value)).ok().flatten()?;
        return protocols.iter().any(|(_, protocol)| protocol.ends_with("SSL")).then_some(TLS);
    }
    if name == "group.consumer.assignors" {
        return value.split(',').any(|name| Assignor::from_config(name).is_none()).then_some(ASSIGNORS);
    }
    let (table, key) = if is_topic { (TOPIC, topic_key(name)) } else { (NODE, node_key(name)) };
    let (_, supported, reason) = table.iter().find(|(known, ..)| *known == name)?;
    let key = key?;
    (!is_default(key, value) && !supported.contains(&key.canonical(value).as_str())).then_some(reason)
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
    look_up(REMOVED, name)
}
