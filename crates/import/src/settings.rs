//! Decides which of a server's settings its node keeps, and applies Kafka's defaults where a scenario's differ.

use broker_core::config::{Kind, STANDARD_AUTHORIZER, node_key, topic_key};

use super::model::{ANONYMOUS, SECURITY_REASON, Server, Setting, ZOOKEEPER_REASON};
use super::remark::{RemarkKind, Remarks};

const ADDRESS_REASON: &str =
    "each simulated node has one address; any problem with the real addresses is a defect or a difference";

/// Settings that are dropped because the scenario determines them, with the reason shown to the user.
const DROPPED: &[(&str, &str)] = &[
    ("advertised.host.name", ADDRESS_REASON),
    ("advertised.listeners", ADDRESS_REASON),
    ("advertised.port", ADDRESS_REASON),
    ("host.name", ADDRESS_REASON),
    ("listeners", ADDRESS_REASON),
    ("port", ADDRESS_REASON),
    ("controller.listener.names", ADDRESS_REASON),
    ("controller.quorum.bootstrap.servers", ADDRESS_REASON),
    ("controller.quorum.voters", ADDRESS_REASON),
    ("inter.broker.listener.name", ADDRESS_REASON),
    ("zookeeper.connect", ZOOKEEPER_REASON),
    ("listener.security.protocol.map", ADDRESS_REASON),
    ("security.inter.broker.protocol", SECURITY_REASON),
    // A trailing dot matches every setting with this prefix.
    ("confluent.", "specific to Confluent and unknown to Apache Kafka"),
];
/// Settings that become attributes of the node and need no remark.
const NODE_ATTRIBUTES: [&str; 4] = ["node.id", "broker.id", "process.roles", "broker.rack"];
const AUTHORIZER_SETTINGS: [&str; 3] =
    ["authorizer.class.name", "allow.everyone.if.no.acl.found", "super.users"];
const ZOOKEEPER_AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// Kafka's defaults that a scenario does not have, each with the fewest brokers from which both agree.
const KAFKA_DEFAULTS: [(&str, &str, usize); 4] = [
    ("auto.create.topics.enable", "true", usize::MAX),
    ("offsets.topic.replication.factor", "3", 3),
    ("transaction.state.log.replication.factor", "3", 3),
    ("transaction.state.log.min.isr", "2", 2),
];
/// Prefixes of settings that the simulator may reject, but that have no bearing on what survives a fault.
const WITHOUT_BEARING: [&str; 14] = [
    "alter.config.policy.",
    "authorizer.",
    "client.quota.",
    "config.providers",
    "create.topic.policy.",
    "early.start.",
    "group.coordinator.append.",
    "kafka.metrics.",
    "listener.",
    "max.connection",
    "metric.",
    "principal.",
    "replica.selector.",
    "security.",
];
/// Settings of older releases that decide durability, unless they have their defaults of false and -1.
const REMOVED_WITH_BEARING: [&str; 2] = ["eligible.leader.replicas.enable", "offsets.commit.required.acks"];

/// Returns the settings of a server that go into a scenario with this many `brokers`; the others become remarks.
pub fn of_node(server: &Server, is_broker: bool, brokers: usize, remarks: &mut Remarks) -> Vec<Setting> {
    let mut kept = Vec::new();
    for setting in server.effective_settings() {
        let Setting { name, value, written, location } = setting;
        match drop_reason(setting, server) {
            Some(reason) => remarks.harmless(location, written, reason),
            None if value.trim().is_empty() => {
                let reason = "empty, so Kafka's default applies".to_owned();
                remarks.add(kind_of_rejection(setting), location, written.clone(), reason);
            }
            None if NODE_ATTRIBUTES.contains(&name.as_str()) => {}
            None if ZOOKEEPER_AUTHORIZERS.contains(&value.trim()) => {
                remarks.harmless(
                    location,
                    written,
                    "StandardAuthorizer replaces the authorizer of ZooKeeper",
                );
                kept.push(Setting { value: STANDARD_AUTHORIZER.to_owned(), ..setting.clone() });
            }
            None => kept.push(setting.clone()),
        }
    }
    for setting in kept.iter().filter(|setting| is_broker && setting.is_from_image()) {
        let subject = format!("{}={}", setting.name, setting.value);
        remarks.harmless(
            &setting.location,
            subject,
            "not in the files, but a default of the image or service",
        );
    }
    for (name, value, agrees_from) in KAFKA_DEFAULTS {
        if brokers < agrees_from && !server.has_unknown_settings && server.value(name).is_none() {
            kept.push(Setting::new(name, value, &server.location));
        }
    }
    kept
}

/// Returns true if a node keeps the setting, so that its value must be known.
pub fn is_needed(setting: &Setting, server: &Server) -> bool {
    let is_attribute = NODE_ATTRIBUTES.contains(&setting.name.as_str());
    let has_bearing = kind_of_rejection(setting) != RemarkKind::Harmless;
    setting.name == "process.roles" || !is_attribute && has_bearing && drop_reason(setting, server).is_none()
}

/// Returns what it means for a verdict that the scenario lacks a setting of a node or a topic.
pub fn kind_of_rejection(Setting { name, value, .. }: &Setting) -> RemarkKind {
    let Some(key) = node_key(name).or_else(|| topic_key(name)) else {
        // Kafka ignores what it does not know.
        return if REMOVED_WITH_BEARING.contains(&name.as_str()) && !["-1", "false"].contains(&value.trim()) {
            RemarkKind::Difference
        } else {
            RemarkKind::Harmless
        };
    };
    // Older releases accept wider ranges, so only a value of the wrong type is certain to stop a server.
    let has_wrong_type = match key.kind {
        Kind::Int | Kind::Long | Kind::Short => value.trim().parse::<i64>().is_err(),
        Kind::Bool => !["true", "false"].contains(&value.trim().to_lowercase().as_str()),
        _ => false,
    };
    let is_placeholder = value.trim().is_empty() || value.contains(['$', '{', '%', '<', '_', '`']);
    // YAML takes this for a number, which an operator may write out in full.
    let has_exponent = value.contains('e') && value.trim().parse::<f64>().is_ok();
    if WITHOUT_BEARING.iter().any(|prefix| name.starts_with(prefix)) {
        return RemarkKind::Harmless;
    }
    if has_wrong_type && !is_placeholder && !has_exponent {
        RemarkKind::Defect
    } else {
        RemarkKind::Difference
    }
}

fn drop_reason(setting: &Setting, server: &Server) -> Option<&'static str> {
    let name = setting.name.as_str();
    let matches_name = |pattern: &str| pattern == name || pattern.ends_with('.') && name.starts_with(pattern);
    let is_secured = ["SASL", "SSL"].iter().any(|word| setting.value.contains(word));
    Some(match name {
        "listener.security.protocol.map" if is_secured && uses_security(server) => SECURITY_REASON,
        "metadata.log.dir" if setting.value.contains('$') => "each node has its own simulated disk",
        "log.dirs" | "log.dir" if !setting.value.contains(',') => "each node has its own simulated disk",
        _ if setting.is_for_security() => SECURITY_REASON,
        _ if AUTHORIZER_SETTINGS.contains(&name) && !allows_anonymous(server) => SECURITY_REASON,
        _ => DROPPED.iter().find(|(pattern, _)| matches_name(pattern))?.1,
    })
}

fn uses_security(server: &Server) -> bool {
    server.settings.iter().any(Setting::is_for_security)
}

/// Returns true if the server's ACLs have the same effect without authentication, and let its nodes work together.
fn allows_anonymous(server: &Server) -> bool {
    !uses_security(server)
        && (server.value("super.users").is_some_and(|users| users.contains(ANONYMOUS))
            || server.value("allow.everyone.if.no.acl.found") == Some("true"))
}
