//! Settings that nothing reads, or that another value replaces.

use super::{Warnings, items};
use crate::format::build::short_forms;
use crate::format::override_warnings::finer_units;
use crate::syntax::tree::Tree;
use crate::{Client, ClientKind, Cluster, Commit, NodeDef, Scenario, Topic, Verb};

/// Settings that decide a failover, and that are easily given to a node of the wrong role.
const READ_BY_CONTROLLERS: [&str; 4] = [
    "broker.session.timeout.ms",
    "unclean.leader.election.enable",
    "auto.leader.rebalance.enable",
    "leader.imbalance.check.interval.seconds",
];
const READ_BY_BROKERS: [&str; 6] = [
    "replica.lag.time.max.ms",
    "replica.fetch.wait.max.ms",
    "broker.heartbeat.interval.ms",
    "controlled.shutdown.enable",
    "group.initial.rebalance.delay.ms",
    "offsets.topic.replication.factor",
];

/// Each value of `cleanup.policy`, with the settings of a topic that need it.
const OF_POLICIES: [(&str, &[&str]); 2] = [
    ("delete", &["retention.ms", "retention.bytes"]),
    ("compact", &["min.cleanable.dirty.ratio", "min.compaction.lag.ms", "delete.retention.ms"]),
];

/// The settings that a consumer uses only as a member of a group.
const OF_MEMBERS: [&str; 4] =
    ["session.timeout.ms", "heartbeat.interval.ms", "max.poll.interval.ms", "partition.assignment.strategy"];

pub(super) fn check(root: &Tree, scenario: &Scenario, warnings: &mut Warnings<'_>) {
    if scenario.programs().next().is_none() && scenario.observed_nodes.is_none() {
        warnings.of_key(Some(root), "cpu_limit", "it limits programs, and the scenario has none");
    }

    let are_topics_fixed = !may_change_topics(scenario);
    for (cluster, root) in scenario.clusters().zip(short_forms(root)) {
        if let Some(tree) = root.field("cluster") {
            check_cluster(cluster, tree, warnings);
        }
        if are_topics_fixed {
            for (topic, tree) in scenario.topics_of(cluster.id).iter().zip(items(&root, "topics")) {
                check_topic(cluster, topic, tree.field("config"), warnings);
            }
        }
    }

    for client in &scenario.clients {
        let kind = root.field("clients").and_then(|all| all.field(&client.name)?.entries().first());
        if let Some(kind) = kind {
            check_client(client, &kind.value, warnings);
        }
    }
}

/// Returns true if a topic may get other settings or replicas than the file gives it.
fn may_change_topics(scenario: &Scenario) -> bool {
    let alters = |words: &[String]| words.iter().any(|word| word == "--alter" || word == "--execute");
    scenario.swarm.is_some()
        || scenario.any_command(&alters)
        || scenario.any_step(&|step| step.reconfigures() || matches!(step.verb, Verb::Chaos(_)))
}

fn check_cluster(cluster: &Cluster, tree: &Tree, warnings: &mut Warnings<'_>) {
    let config = tree.field("config");
    for (name, value) in &cluster.config {
        let mut readers = cluster.nodes.iter().filter(|node| reads(node, name));
        if readers.all(|node| node.config.get(name).is_some_and(|own| own != value)) {
            warnings.of_key(config, name, "every node that reads it has its own value, which wins");
        }
        for (finer, wanted) in finer_units(name, value) {
            // `--set` has a warning of its own for this, with the option to add.
            let is_in_file =
                |key: &str| config.and_then(|config| config.field(key)).is_some_and(|it| it.span.start > 0);
            if is_in_file(name) && is_in_file(&finer) && cluster.config.get(&finer) != Some(&wanted) {
                warnings.of_key(config, name, format_args!("{finer} wins. Keep only one of the two"));
            }
        }
    }

    for node in cluster.nodes.iter().filter(|node| !node.config.is_empty() || node.rack.is_some()) {
        let id = node.id.to_string();
        let own = ["brokers", "controllers"].iter().find_map(|role| tree.field(role)?.field(&id));
        let readers = if node.broker { "controllers" } else { "brokers" };
        for name in node.config.keys().filter(|name| !reads(node, name)) {
            let reason = format!("only {readers} read it. Move it to the cluster's \"config\"");
            warnings.of_key(own.and_then(|own| own.field("config")), name, reason);
        }
        if cluster.rack_of(node) != node.rack.as_deref() {
            warnings.of_key(own, "rack", "broker.rack wins. Keep only one of the two");
        }
    }
}

fn reads(node: &NodeDef, setting: &str) -> bool {
    (node.controller || !READ_BY_CONTROLLERS.contains(&setting))
        && (node.broker || !READ_BY_BROKERS.contains(&setting))
}

fn check_topic(cluster: &Cluster, topic: &Topic, config: Option<&Tree>, warnings: &mut Warnings<'_>) {
    const DEFAULT_POLICY: &str = "log.cleanup.policy";
    if topic.config.is_empty() {
        return;
    }

    let has_policy = |wanted: &str| {
        cluster.nodes.iter().any(|node| {
            let default = || node.config.get(DEFAULT_POLICY).or(cluster.config.get(DEFAULT_POLICY));
            topic
                .config
                .get("cleanup.policy")
                .or_else(default)
                .map_or("delete", String::as_str)
                .contains(wanted)
        })
    };
    for (policy, names) in OF_POLICIES {
        for name in names.iter().filter(|name| topic.config.contains_key(**name) && !has_policy(policy)) {
            warnings.of_key(
                config,
                name,
                format_args!("the cleanup.policy of {} lacks \"{policy}\"", topic.name),
            );
        }
    }

    if topic.replication_factor == 1 && topic.config.get("min.insync.replicas").is_some_and(|min| min != "1")
    {
        let reason =
            format!("{} has one replica, and Kafka never requires more than all replicas", topic.name);
        warnings.of_key(config, "min.insync.replicas", reason);
    }
}

fn check_client(client: &Client, tree: &Tree, warnings: &mut Warnings<'_>) {
    let config = tree.field("config");
    for (name, value, reason) in imposed_settings(client) {
        if client.config.get(name).is_some_and(|own| !own.eq_ignore_ascii_case(&value)) {
            warnings.of_key(config, name, reason);
        }
    }

    match &client.kind {
        ClientKind::Producer { count, .. } => {
            warnings.of_key(
                config,
                "transaction.timeout.ms",
                "only a \"transactional\" client has transactions",
            );
            if *count == Some(0) {
                warnings.of_key(Some(tree), "rate", "with \"count\": 0, only \"send\" steps send messages");
            }
        }
        ClientKind::Consumer { topics, group, commit, .. } => {
            for name in OF_MEMBERS.iter().filter(|_| topics.is_empty()) {
                warnings.of_key(
                    config,
                    name,
                    "a consumer with \"partitions\" joins no group. Give it \"topics\"",
                );
            }
            if *commit != Commit::Auto {
                warnings.of_key(config, "auto.commit.interval.ms", "it needs \"commit\": \"auto\"");
            }
            if group.is_none() && *commit != Commit::None {
                warnings.of_key(Some(tree), "commit", "the consumer has no \"group\" to commit for");
            }
        }
        _ => {}
    }
}

/// Returns the settings that a client's other keys determine: the name, the value and the reason.
fn imposed_settings(client: &Client) -> Vec<(&'static str, String, &'static str)> {
    let of_group = |group: &String| ("group.id", group.clone(), "the client's \"group\" wins");
    let mut imposed =
        Vec::from_iter(client.rack.clone().map(|rack| ("client.rack", rack, "the client's \"rack\" wins")));

    match &client.kind {
        ClientKind::Consumer { group, commit, .. } => {
            imposed.extend(group.as_ref().map(of_group));
            if *commit != Commit::Auto {
                imposed.push(("enable.auto.commit", "false".to_owned(), "the client's \"commit\" wins"));
            }
        }
        ClientKind::Transactional { group, transaction_size, .. } => imposed.extend([
            of_group(group),
            ("enable.auto.commit", "false".to_owned(), "the client commits its offsets in its transactions"),
            (
                "isolation.level",
                "read_committed".to_owned(),
                "a transactional client always uses read_committed",
            ),
            ("max.poll.records", transaction_size.to_string(), "the client's \"transaction_size\" wins"),
        ]),
        _ => {}
    }
    imposed
}
