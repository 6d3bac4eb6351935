//! Validates the Kafka settings in a scenario. It rejects unknown names, invalid values, conflicting node
//! settings, and settings that have an effect in Kafka but none on the nodes that will run.
//!
//! A conflict within a client's configuration, such as `acks=1` with idempotence, is reported at the
//! offending setting.

use std::sync::Arc;

use broker_core::config::{
    ConfigError, NODE_KEYS, NodeConfig, Overrides, TOPIC_KEYS, node_key, real_node_reason,
    removed_setting_hint, topic_key, unsupported_reason, validate_topic, validate_topic_values,
    without_listener_prefix,
};
use broker_core::io::Listener;
use client::config::{AdminConfig, ClientKind, ConfigError as ClientError, ProducerConfig};
use client::workload::{consumer_config, transactional_config};
use wire::sorted::SortedMap;

use crate::diagnostic::Diagnostic;
use crate::syntax::nearest::nearest;
use crate::syntax::read;
use crate::syntax::schema::ObjectId;
use crate::syntax::tree::{Entry, Tree};
use crate::{Client, Commit, Implementation, NodeDef, Scenario, node_config, parse_node_config};

/// The settings that can turn TLS on. It would hide the frames of any kind of node from the simulator.
const PROTOCOL_SETTINGS: [&str; 2] = ["listener.security.protocol.map", "security.inter.broker.protocol"];

/// The settings of topics that Apache Kafka has since 4.4, and the core lacks.
const LATER_TOPIC_SETTINGS: [&str; 4] = [
    "errors.deadletterqueue.group.enable",
    "max.decompressed.message.bytes",
    "remote.copy.lag.bytes",
    "remote.copy.lag.ms",
];

/// The component that a `config` object configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConfigScope {
    /// One node or all nodes.
    Node,
    Topic,
    Client(ClientKind),
    /// A client with both a producer and a consumer. Each setting goes to the one that supports it.
    ProducerAndConsumer,
}

impl ConfigScope {
    /// Returns what the `config` of an object configures, if it has one.
    pub fn of(object: ObjectId) -> Option<ConfigScope> {
        match object {
            ObjectId::Cluster | ObjectId::Node => Some(ConfigScope::Node),
            ObjectId::Topic => Some(ConfigScope::Topic),
            ObjectId::Producer => Some(ConfigScope::Client(ClientKind::Producer)),
            ObjectId::Consumer => Some(ConfigScope::Client(ClientKind::Consumer)),
            ObjectId::AdminClient => Some(ConfigScope::Client(ClientKind::Admin)),
            ObjectId::TransactionalClient => Some(ConfigScope::ProducerAndConsumer),
            _ => None,
        }
    }

    /// Returns the names of the component's settings.
    pub fn names(self) -> Vec<&'static str> {
        match self {
            ConfigScope::Node => NODE_KEYS.iter().map(|key| key.name).collect(),
            ConfigScope::Topic => TOPIC_KEYS.iter().map(|key| key.name).collect(),
            ConfigScope::Client(kind) => client::config::names(kind).collect(),
            ConfigScope::ProducerAndConsumer => [ClientKind::Producer, ClientKind::Consumer]
                .into_iter()
                .flat_map(client::config::names)
                .collect(),
        }
    }
}

/// Validates each setting and returns the values as strings.
pub(crate) fn settings(
    tree: Option<&Tree>,
    scope: ConfigScope,
    implementation: Implementation,
) -> Result<SortedMap<String, String>, Diagnostic> {
    let mut settings = SortedMap::new();
    for entry in tree.map_or(&[][..], Tree::entries) {
        settings.insert(entry.key.clone(), setting(entry, scope, implementation)?);
    }
    Ok(settings)
}

/// Validates one setting and returns its value.
pub(crate) fn setting(
    entry: &Entry,
    scope: ConfigScope,
    implementation: Implementation,
) -> Result<String, Diagnostic> {
    let value = read::protocol_string(&entry.value)?;
    match scope {
        ConfigScope::Node if implementation == Implementation::Kafka => kafka_node(entry, &value)?,
        ConfigScope::Node => node(entry, &value)?,
        ConfigScope::Topic => topic(entry, &value, implementation)?,
        // The runner handles `bootstrap.servers` itself.
        ConfigScope::Client(_) | ConfigScope::ProducerAndConsumer if entry.key == "bootstrap.servers" => {}
        ConfigScope::Client(_) | ConfigScope::ProducerAndConsumer
            if entry.key == "interceptor.classes" && !value.trim().is_empty() =>
        {
            reject_if_ineffective(entry, Some("Java classes cannot be loaded"))?;
        }
        ConfigScope::Client(kind) => client_setting(entry, kind, &value)?,
        ConfigScope::ProducerAndConsumer => transactional_setting(entry, &value)?,
    }
    Ok(value)
}

fn unknown<'a>(entry: &Entry, component: &str, known: impl Iterator<Item = &'a str>) -> Diagnostic {
    if let Some(instead) = removed_setting_hint(&entry.key) {
        let text = format!("Kafka 4 no longer has the setting \"{}\"", entry.key);
        return entry.key_error(text).help(instead);
    }
    let diagnostic = entry.key_error(format!("unknown {component} setting \"{}\"", entry.key));
    match nearest(&entry.key, known) {
        Some(near) => diagnostic.help(format!("did you mean \"{near}\"?")),
        None => diagnostic.help(format!("expected the name of one of Kafka's {component} settings")),
    }
}

fn node(entry: &Entry, value: &str) -> Result<(), Diagnostic> {
    let base = without_listener_prefix(&entry.key);
    let has_sasl_prefix =
        base != entry.key && (base.starts_with("sasl.") || base == "connections.max.reauth.ms");
    let key = node_key(if has_sasl_prefix { base } else { &entry.key })
        .ok_or_else(|| unknown(entry, "broker", NODE_KEYS.iter().map(|k| k.name)))?;
    if has_sasl_prefix || base == "sasl.jaas.config" {
        reject_if_ineffective(entry, real_node_reason(&entry.key, value))?;
    }
    key.parse(value).map_err(|e| entry.value.error(e.to_string()))?;
    let result = reject_if_ineffective(entry, unsupported_reason(false, &entry.key, value));
    if PROTOCOL_SETTINGS.contains(&base) { result } else { result.map_err(suggest_kafka) }
}

fn kafka_node(entry: &Entry, value: &str) -> Result<(), Diagnostic> {
    if PROTOCOL_SETTINGS.contains(&entry.key.as_str()) {
        return node(entry, value);
    }
    // Another release or a plugin may have this setting.
    let Some(key) = node_key(without_listener_prefix(&entry.key)) else { return Ok(()) };
    key.parse(value).map(drop).map_err(|e| entry.value.error(e.to_string()))
}

fn topic(entry: &Entry, value: &str, implementation: Implementation) -> Result<(), Diagnostic> {
    let is_later = LATER_TOPIC_SETTINGS.contains(&entry.key.as_str());
    // A release that lacks the setting refuses to create the topic.
    if implementation == Implementation::Kafka && (is_later || removed_setting_hint(&entry.key).is_some()) {
        return Ok(());
    }
    reject_if_ineffective(entry, is_later.then_some("it needs Apache Kafka 4.4")).map_err(suggest_kafka)?;

    topic_key(&entry.key).ok_or_else(|| unknown(entry, "topic", TOPIC_KEYS.iter().map(|k| k.name)))?;
    validate_topic(&entry.key, value).map_err(|message| entry.value.error(message))?;
    let missing =
        unsupported_reason(true, &entry.key, value).filter(|_| implementation == Implementation::Core);
    reject_if_ineffective(entry, missing).map_err(suggest_kafka)
}

fn suggest_kafka(error: Diagnostic) -> Diagnostic {
    error.help("remove it, or use Apache Kafka's nodes, as in `highwater run --kafka VERSION`")
}

fn reject_if_ineffective(entry: &Entry, missing: Option<&str>) -> Result<(), Diagnostic> {
    match missing {
        Some(message) => {
            let text = format!("\"{}\" has no effect here: {message}", entry.key);
            Err(entry.value.error(text).help("remove it"))
        }
        None => Ok(()),
    }
}

/// The settings of nodes, each with its parsed form.
#[derive(Debug, Default)]
pub(crate) struct NodeConfigs(SortedMap<String, (SortedMap<String, String>, Arc<NodeConfig>)>);

impl NodeConfigs {
    /// Parses the settings of a node, unless it has had exactly these before.
    fn parse(
        &self,
        node: &NodeDef,
        given: &SortedMap<String, String>,
        implementation: Implementation,
    ) -> Result<Arc<NodeConfig>, ConfigError> {
        match self.0.get(&node.name).filter(|(known, _)| known == given) {
            Some((_, config)) => Ok(config.clone()),
            None => parse_node_config(given, implementation).map(Arc::new),
        }
    }
}

/// Validates each node's complete `server.properties`, and each topic's settings on top of them, as Kafka
/// does. Adds the nodes' settings to `checked`.
pub(crate) fn check_combined(
    root: &Tree,
    scenario: &Scenario,
    known: &NodeConfigs,
    checked: &mut NodeConfigs,
) -> Result<(), Diagnostic> {
    let implementation = scenario.cluster.implementation;
    let mut controller = None;
    for node in &scenario.cluster.nodes {
        let given = node_config(scenario, node);
        check_identity(root, node, &given)?;
        let protocols = find_setting(root, node, "listener.security.protocol.map");
        if let Some(map) = protocols.filter(|_| scenario.cluster.security.is_some()) {
            let text = "\"security\" determines the protocol of every listener";
            return Err(map.error(text).help("remove this setting"));
        }
        let config = known.parse(node, &given, implementation).map_err(|error| {
            let settings = match error {
                ConfigError::Conflict { settings, .. } => settings,
                _ => &[],
            };
            let location = settings.iter().find_map(|name| find_setting(root, node, name));
            let location = location.map_or(root.span.start..root.span.start + 1, |value| value.span.clone());
            Diagnostic::new(location, error.to_string())
                .help(format!("{} does not start with these settings", node.name))
        })?;
        if let Some(map) = protocols.filter(|_| config.security.of(Listener::Broker).protocol.uses_sasl()) {
            let text = "Highwater's own clients use the inter-broker listener, and have no login for it";
            return Err(map
                .error(text)
                .help("use the key \"security\" of the cluster, or secure only an additional listener"));
        }
        checked.0.insert(node.name.clone(), (given, config.clone()));
        controller = controller.or(node.controller.then_some(config));
    }
    let Some(config) = controller else { return Ok(()) };
    for (tree, topic) in root.field("topics").map_or(&[][..], Tree::one_or_many).iter().zip(&scenario.topics)
    {
        // Kafka itself decides whether it has tiered storage.
        let judged = topic
            .config
            .iter()
            .filter(|(name, _)| implementation == Implementation::Core || *name != "remote.storage.enable");
        let overrides: Overrides =
            judged.map(|(name, value)| (name.as_str().into(), value.as_str().into())).collect();
        let span = tree.field("config").unwrap_or(tree).span.clone();
        validate_topic_values(&config, &overrides).map_err(|message| Diagnostic::new(span, message))?;
    }
    Ok(())
}

/// Rejects a `node.id` or `process.roles` that contradicts the node's definition in `cluster`.
fn check_identity(root: &Tree, node: &NodeDef, given: &SortedMap<String, String>) -> Result<(), Diagnostic> {
    let roles = [(node.broker, "broker"), (node.controller, "controller")];
    let mut roles: Vec<&str> = roles.iter().filter(|(has, _)| *has).map(|(_, role)| *role).collect();
    let mut found: Vec<&str> = given["process.roles"].split(',').map(str::trim).collect();
    roles.sort_unstable();
    found.sort_unstable();
    let id_differs = given["node.id"].trim().parse() != Ok(node.id);
    for (name, differs) in [("node.id", id_differs), ("process.roles", found != roles)] {
        if let Some(value) = find_setting(root, node, name).filter(|_| differs) {
            let text = format!("{name} of {} is determined by its entry in \"cluster\"", node.name);
            return Err(value.error(text).help("remove it"));
        }
    }
    Ok(())
}

/// Finds the value of a node's setting in the file: in the node's own `config`, or else in the cluster's.
pub(crate) fn find_setting<'a>(root: &'a Tree, node: &NodeDef, name: &str) -> Option<&'a Tree> {
    let cluster = root.field("cluster")?;
    let id = node.id.to_string();
    let own = ["brokers", "controllers"].iter().find_map(|list| cluster.field(list)?.field(&id));
    let lookup = |tree: Option<&'a Tree>| tree?.field("config")?.field(name);
    lookup(own).or_else(|| lookup(Some(cluster)))
}

fn transactional_setting(entry: &Entry, value: &str) -> Result<(), Diagnostic> {
    let supports = |kind| client::config::names(kind).any(|name| name == entry.key);
    if supports(ClientKind::Consumer) {
        client_setting(entry, ClientKind::Consumer, value)?;
    }
    match supports(ClientKind::Producer) || !supports(ClientKind::Consumer) {
        true => client_setting(entry, ClientKind::Producer, value),
        false => Ok(()),
    }
}

fn client_setting(entry: &Entry, kind: ClientKind, value: &str) -> Result<(), Diagnostic> {
    let component = match kind {
        ClientKind::Producer => "producer",
        ClientKind::Consumer => "consumer",
        ClientKind::Admin => "admin client",
    };
    client::config::check(kind, &entry.key, value).map_err(|error| match error {
        ClientError::Unknown { .. } => unknown(entry, component, client::config::names(kind)),
        ClientError::Unsupported { .. } => entry.key_error(error.to_string()),
        error => entry.value.error(error.to_string()),
    })
}

/// Validates a client's settings as a whole, as the client does when it starts.
pub(crate) fn check_client_config(tree: &Tree, client: &Client) -> Result<(), Diagnostic> {
    let mut given = client.config.clone();
    given.remove("bootstrap.servers");
    let checked = match &client.kind {
        crate::ClientKind::Producer { .. } => ProducerConfig::parse(&given).map(drop),
        crate::ClientKind::Consumer { topics, group, commit, .. } => {
            let group = group.as_deref().filter(|_| !topics.is_empty());
            consumer_config(&given, group, group.is_some() && *commit == Commit::Auto).map(drop)
        }
        crate::ClientKind::Transactional { group, transaction_size, .. } => {
            transactional_config(&given, &client.name, group, *transaction_size).map(drop)
        }
        crate::ClientKind::Admin { .. } => AdminConfig::parse(&given).map(drop),
        crate::ClientKind::Hostile { .. } | crate::ClientKind::Mirror(_) | crate::ClientKind::Program(_) => {
            Ok(())
        }
    };
    let config = tree.field("config");
    let entry_of = |name: &str| config.and_then(|config| config.entries().iter().find(|e| e.key == name));
    let Err(error) = checked else {
        return match (&client.kind, entry_of("transactional.id")) {
            (crate::ClientKind::Producer { .. }, Some(id)) => Err(transactional_id_error(id)),
            _ => Ok(()),
        };
    };
    let entry = entry_of(error.setting());
    let span = match (entry, config) {
        (Some(entry), _) => entry.key_span.start..entry.value.span.end,
        (None, Some(config)) => config.span.clone(),
        (None, None) => tree.span.start..tree.span.start + 1,
    };
    Err(Diagnostic::new(span, error.to_string()).help("Kafka's client does not start with these settings"))
}

/// A producer with a `transactional.id` can send only within a transaction, and a scenario's producer never
/// starts one.
fn transactional_id_error(id: &Entry) -> Diagnostic {
    let text = "a producer with a transactional.id would reject every message: this client never starts a transaction";
    Diagnostic::new(id.key_span.start..id.value.span.end, text)
        .help("remove it, or use a \"transactional\" client to copy from one topic to another")
}
