//! Decides which of a server's settings its node keeps, and applies Kafka's defaults where a scenario's differ.

use super::Location;
use super::model::{Remarks, SECURITY_REASON, Server, Setting};

const ADDRESS_REASON: &str = "each node has a single address, listed above";
const DERIVED_REASON: &str = "derived from the scenario's cluster";

/// Settings that are dropped because the scenario determines them, with the reason shown to the user.
const DROPPED: &[(&str, &str)] = &[
    ("advertised.host.name", ADDRESS_REASON),
    ("advertised.listeners", ADDRESS_REASON),
    ("advertised.port", ADDRESS_REASON),
    ("host.name", ADDRESS_REASON),
    ("listeners", ADDRESS_REASON),
    ("port", ADDRESS_REASON),
    ("controller.listener.names", DERIVED_REASON),
    ("controller.quorum.bootstrap.servers", DERIVED_REASON),
    ("controller.quorum.voters", DERIVED_REASON),
    ("inter.broker.listener.name", DERIVED_REASON),
    ("zookeeper.connect", "KRaft controllers replace ZooKeeper since Kafka 4.0"),
    ("listener.security.protocol.map", ADDRESS_REASON),
    ("security.inter.broker.protocol", SECURITY_REASON),
    // A trailing dot matches every setting with this prefix.
    ("confluent.", "specific to Confluent and unknown to Apache Kafka"),
];
/// Settings that become attributes of the node and need no remark.
const NODE_ATTRIBUTES: [&str; 4] = ["node.id", "broker.id", "process.roles", "broker.rack"];
const AUTHORIZER_SETTINGS: [&str; 3] =
    ["authorizer.class.name", "allow.everyone.if.no.acl.found", "super.users"];
const AUTO_CREATE: &str = "auto.create.topics.enable";

/// Returns the settings of a server that go into the scenario; the others become remarks.
pub fn of_node(server: &Server, is_broker: bool, remarks: &mut Remarks) -> Vec<Setting> {
    let mut kept = Vec::new();
    for setting in server.effective_settings() {
        match drop_reason(setting, server) {
            Some(reason) => remarks.add(&setting.location, setting.written.clone(), reason),
            None if NODE_ATTRIBUTES.contains(&setting.name.as_str()) => {}
            None => kept.push(setting.clone()),
        }
    }
    for setting in kept.iter().filter(|setting| is_broker && setting.is_from_image()) {
        let subject = format!("{}={}", setting.name, setting.value);
        remarks.add(&setting.location, subject, "not in the files, but a default of the image");
    }
    if server.value(AUTO_CREATE).is_none() {
        kept.push(Setting::new(AUTO_CREATE, "true", &server.location));
    }
    kept
}

fn drop_reason(setting: &Setting, server: &Server) -> Option<&'static str> {
    let name = setting.name.as_str();
    let matches_name = |pattern: &str| pattern == name || pattern.ends_with('.') && name.starts_with(pattern);
    let is_secured = ["SASL", "SSL"].iter().any(|word| setting.value.contains(word));
    Some(match name {
        "listener.security.protocol.map" if is_secured && uses_security(server) => SECURITY_REASON,
        "log.dirs" | "log.dir" if !setting.value.contains(',') => "each node has its own simulated disk",
        _ if setting.is_for_security() => SECURITY_REASON,
        _ if AUTHORIZER_SETTINGS.contains(&name) && !allows_anonymous(server) => SECURITY_REASON,
        _ => match DROPPED.iter().find(|(pattern, _)| matches_name(pattern)) {
            Some((_, reason)) => reason,
            None if setting.value.trim().is_empty() => "empty, so Kafka's default applies",
            None => return None,
        },
    })
}

fn uses_security(server: &Server) -> bool {
    server.settings.iter().any(Setting::is_for_security)
}

/// Returns true if the server's ACLs have the same effect without authentication, and let its nodes work together.
fn allows_anonymous(server: &Server) -> bool {
    !uses_security(server)
        && (server.value("super.users").is_some_and(|users| users.contains("User:ANONYMOUS"))
            || server.value("allow.everyone.if.no.acl.found") == Some("true"))
}

/// Says where the scenario works although the real cluster, with too few brokers for Kafka's defaults, does not.
pub fn remark_on_internal_topics(servers: &[Server], brokers: usize, remarks: &mut Remarks) {
    let location = Location::file(&servers[0].location.file);
    for (name, user) in [
        ("offsets.topic.replication.factor", "consumer group"),
        ("transaction.state.log.replication.factor", "transaction"),
    ] {
        if brokers < 3 && servers.iter().all(|server| server.value(name).is_none()) {
            let reason = format!(
                "not set, and with Kafka's default of 3 no {user} works on {brokers} of 3 brokers; the scenario uses {brokers}"
            );
            remarks.add(&location, name, reason);
        }
    }
}
