//! Settings that nothing reads, or that another value replaces.

use account::condense;
use broker_core::config::no_effect_reason;
use broker_core::metadata::ResourceType;
use client::config::SETTINGS;
use wire::sorted::{SortedMap, SortedSet};

use super::changes::loses_to_all_topics;
use super::{Warnings, is_in_file, is_marked, items};
use crate::format::build::short_forms;
use crate::format::named_settings::finer_units;
use crate::syntax::tree::Tree;
use crate::{
    Client, ClientKind, Cluster, Commit, Implementation, NodeDef, Scenario, Step, Target, Topic, Verb,
};

pub(super) const TOPICS_WIN: &str = "each declared topic has its own value, which wins";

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
    if scenario.programs().next().is_none() && scenario.cluster.implementation == crate::Implementation::Core
    {
        warnings.of_key(Some(root), "cpu_limit", "it limits programs, and the scenario has none");
    }

    check_ignored(root, scenario, warnings);

    let are_topics_fixed = !may_change_topics(scenario);
    for (cluster, root) in scenario.clusters().zip(short_forms(root)) {
        if let Some(tree) = root.field("cluster") {
            check_cluster(cluster, tree, warnings);
        }
        for (topic, tree) in scenario.topics_of(cluster.id).iter().zip(items(&root, "topics")) {
            check_ignored_overrides(&topic.config, tree, warnings, |name, value| {
                let reason = no_effect_reason(ResourceType::Topic, name, value)?;
                (cluster.implementation == Implementation::Core)
                    .then(|| format!("{reason}. It needs --kafka"))
            });
            if are_topics_fixed {
                check_topic(cluster, topic, tree.field("config"), warnings);
            }
        }
    }

    let entries = root.field("clients").map_or(&[][..], Tree::entries);
    let trees: SortedMap<&str, &Tree> =
        entries.iter().map(|entry| (entry.key.as_str(), &entry.value)).collect();
    for client in &scenario.clients {
        let kind = trees.get(client.name.as_str()).and_then(|tree| tree.entries().first());
        if let Some(kind) = kind {
            check_ignored_overrides(&client.config, &kind.value, warnings, |name, value| {
                let setting = SETTINGS.iter().find(|setting| setting.name == name && setting.is_ignored())?;
                (setting.default != Some(value)).then(|| "Highwater's clients ignore this setting".to_owned())
            });
            check_client(client, &kind.value, warnings);
        }
    }
}

/// Gives one warning for all settings that tune what Highwater's nodes lack, because a real cluster has many of them.
fn check_ignored(root: &Tree, scenario: &Scenario, warnings: &mut Warnings<'_>) {
    let mut names = SortedSet::new();
    for (cluster, root) in scenario.clusters().zip(short_forms(root)) {
        let Some(tree) = root.field("cluster") else { continue };
        let of_nodes = cluster.nodes.iter().map(|node| (&node.config, tree_of_node(tree, node)));

        for (config, owner) in of_nodes.chain([(&cluster.config, Some(tree))]) {
            for (name, value) in config {
                let Some(reason) = why_ignored(cluster, name, value) else { continue };
                match owner.and_then(|owner| owner.field("config")?.field(name)).filter(|it| is_marked(it)) {
                    Some(value) => warnings.add(value, name, format_args!("{reason}. It needs --kafka")),
                    None => _ = names.insert(name),
                }
            }
        }
    }

    if !names.is_empty() {
        let names = condense::list(names.iter(), ", ");
        warnings
            .list
            .push(format!("these settings have no effect on Highwater's nodes, and need --kafka: {names}"));
    }
}

/// Finds the overrides of a topic or a client that it ignores. The file's own values get no warning, since they are often
/// copied from a real configuration.
fn check_ignored_overrides(
    config: &SortedMap<String, String>,
    owner: &Tree,
    warnings: &mut Warnings<'_>,
    why_ignored: impl Fn(&str, &str) -> Option<String>,
) {
    let entries = owner.field("config").map_or(&[][..], Tree::entries);
    for entry in entries.iter().filter(|entry| is_marked(&entry.value)) {
        if let Some(reason) = config.get(&entry.key).and_then(|value| why_ignored(&entry.key, value)) {
            warnings.add(&entry.value, &entry.key, reason);
        }
    }
}

fn why_ignored(cluster: &Cluster, name: &str, value: &str) -> Option<&'static str> {
    /// The settings of listeners are ignored only by a node that runs already. The world simulates the threads of recovery.
    const USED_AT_START: [&str; 5] = ["listener.", "sasl.", "ssl.", "connection", "num.recovery.threads."];

    let is_used = cluster.implementation == Implementation::Kafka
        || USED_AT_START.iter().any(|prefix| name.starts_with(prefix));
    if is_used { None } else { no_effect_reason(ResourceType::Broker, name, value) }
}

/// Checks the settings that a `start` or `roll` step changes. `tree` is that step.
pub(super) fn check_step(
    root: &Tree,
    scenario: &Scenario,
    step: &Step,
    tree: &Tree,
    warnings: &mut Warnings<'_>,
) {
    let Some(changes) = &step.setting_changes else { return };
    let may_select = |target: &Target, node: &NodeDef| match target {
        Target::Name(name) if name == "brokers" => node.broker,
        Target::Name(name) if name == "controllers" => node.controller,
        Target::Name(name) if scenario.cluster_of_node(name).is_some() => *name == node.name,
        _ => true,
    };
    let nodes = || {
        scenario.all_nodes().filter(|node| step.verb.started_targets().iter().any(|it| may_select(it, node)))
    };

    let config = tree.field("config");
    for (name, value) in &changes.set {
        if let Some(reason) = why_ignored(&scenario.cluster, name, value) {
            warnings.of_key(config, name, reason);
        } else if !nodes().any(|node| reads(node, name)) {
            let readers = if READ_BY_BROKERS.contains(&name.as_str()) { "brokers" } else { "controllers" };
            warnings.of_key(config, name, format_args!("only {readers} read it, and this step starts none"));
        } else if loses_to_all_topics(root, &scenario.cluster, name, value)
            && !scenario.any_command(&|_| true)
        {
            warnings.of_key(config, name, format_args!("{TOPICS_WIN}. Change that with a command"));
        }
    }

    for name in &changes.unset {
        let sets = |step: &Step| step.setting_changes.as_ref().is_some_and(|it| it.set.contains_key(name));
        let is_initial = scenario.clusters().any(|cluster| {
            let scenario = scenario.seen_from(cluster.id);
            cluster.nodes.iter().any(|node| crate::node_config(&scenario, node).contains_key(name))
        });
        if !is_initial && !scenario.any_step(&sets) {
            warnings.of_key(Some(tree), "unset", format_args!("no node has the setting {name}"));
        }
    }
}

/// Returns true if a topic may get other settings or replicas than the file gives it.
pub(super) fn may_change_topics(scenario: &Scenario) -> bool {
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
            // An override in a finer unit is meant to win over the file.
            let is_written = |key: &str| config.and_then(|config| config.field(key)).is_some_and(is_in_file);
            if (is_written(&finer) || !is_written(name))
                && cluster.config.contains_key(&finer)
                && cluster.config.get(&finer) != Some(&wanted)
            {
                warnings.of_key(config, name, format_args!("{finer} wins. Keep only one of the two"));
            }
        }
    }

    for node in cluster.nodes.iter().filter(|node| !node.config.is_empty() || node.rack.is_some()) {
        let own = tree_of_node(tree, node);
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

fn tree_of_node<'t>(cluster: &'t Tree, node: &NodeDef) -> Option<&'t Tree> {
    let id = node.id.to_string();
    ["brokers", "controllers"].iter().find_map(|role| cluster.field(role)?.field(&id))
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

    let replicas = topic.replication_factor;
    let min_isr = topic.config.get("min.insync.replicas").and_then(|min| min.parse::<i16>().ok());
    if let Some(min_isr) = min_isr.filter(|min_isr| *min_isr > replicas) {
        let reason = format!(
            "Kafka uses {replicas}, the replication factor of {}, in place of {min_isr}. Write {replicas}, or add replicas",
            topic.name
        );
        // An override may still have raised the value that Kafka uses.
        if let Some(value) = config.and_then(|config| config.field("min.insync.replicas")) {
            warnings.warn(value, "min.insync.replicas", reason);
        }
    }
}

fn check_client(client: &Client, tree: &Tree, warnings: &mut Warnings<'_>) {
    let config = tree.field("config");
    for (name, value, reason) in imposed_settings(client) {
        if client.config.get(name).is_some_and(|own| !own.eq_ignore_ascii_case(&value)) {
            warnings.of_key(config, name, reason);
        }
    }

    for name in client.config.keys() {
        let codec = name.strip_prefix("compression.").and_then(|rest| rest.strip_suffix(".level"));
        if let Some(codec) =
            codec.filter(|codec| client.config.get("compression.type").is_none_or(|used| used != codec))
        {
            warnings.of_key(config, name, format_args!("it needs compression.type={codec}"));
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
