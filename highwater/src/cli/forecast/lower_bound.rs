//! The memory without which a run cannot reach a verdict.
//!
//! A run is refused only on this bound, so it counts nothing that a seed, a fault or a setting could avoid. That leaves
//! the partitions with which a cluster starts, and the values that a healthy cluster stores during the opening waits.
//! `highwater/tests/forecast.rs` compares the bound with the memory of real runs.

use scenario::{Client, ClientKind, Cluster, LinkSettings, Scenario};
use wire::sorted::SortedMap;

use super::estimate::{BATCH_BYTES, ClusterSize, WEEK_SECONDS};
use super::steps;

/// About three quarters of the bytes that were measured for each.
const PARTITION_BYTES: f64 = 3700.0;
const REPLICA_BYTES: f64 = 2700.0;
const PARTITION_ON_NODE_BYTES: f64 = 100.0;
/// The young generation of a JVM and Kafka's classes. A whole node takes more than twice as much.
const JVM_BYTES: f64 = 60e6;

/// Half of what default links and hosts carry in a virtual second: batches to one leader, and bytes in all.
const BATCH_RATE: f64 = 450.0;
const BYTE_RATE: f64 = 90e6;
/// The number of leaders up to which a producer's throughput was measured to grow with them.
const MAX_LEADERS: f64 = 9.0;
/// The default costs of a host, in nanoseconds.
const REQUEST_NANOS: u64 = 10_000;
const PER_KIB_NANOS: u64 = 1_000;
/// The most that a generated key and a record's framing add to a value.
const RECORD_OVERHEAD_BYTES: f64 = 64.0;
/// A larger value may exceed `max.request.size`.
const MAX_VALUE_BYTES: u32 = 1_000_000;
/// The virtual time that a producer gets for its first request.
const START_SECONDS: f64 = 1.0;

/// Settings that do not slow, shrink or delete messages. Any other may, such as a quota, a codec or a retention.
const HARMLESS_SETTINGS: [&str; 8] = [
    "acks",
    "broker.rack",
    "client.id",
    "enable.idempotence",
    "linger.ms",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "unclean.leader.election.enable",
];

/// Returns the bytes that a run on Highwater's nodes needs in this process.
pub(super) fn in_process(scenario: &Scenario) -> f64 {
    // The two need not peak at the same time.
    let partitions: f64 = scenario.clusters().map(|cluster| partition_bytes(scenario, cluster)).sum();
    partitions.max(log_bytes(scenario))
}

/// Returns the bytes that the nodes of Apache Kafka need in their own processes.
pub(super) fn in_jvms(scenario: &Scenario) -> f64 {
    let running = scenario.all_nodes().filter(|node| !node.starts_later);
    JVM_BYTES * running.count() as f64
}

fn partition_bytes(scenario: &Scenario, cluster: &Cluster) -> f64 {
    let size = ClusterSize::at_start(scenario, cluster);
    size.partitions * (PARTITION_BYTES + PARTITION_ON_NODE_BYTES * size.nodes) + size.replicas * REPLICA_BYTES
}

fn log_bytes(scenario: &Scenario) -> f64 {
    if !stores_all_messages(scenario) {
        return 0.0;
    }

    let seconds = (steps::undisturbed_seconds(&scenario.steps) - START_SECONDS).clamp(0.0, WEEK_SECONDS);
    let sent: f64 = scenario.clients.iter().filter_map(|client| value_bytes(scenario, client, seconds)).sum();
    sent.min(BYTE_RATE * seconds)
}

/// Returns true if only a step can keep the cluster from storing messages at its default speed.
fn stores_all_messages(scenario: &Scenario) -> bool {
    let Cluster { nodes, config, network, host, mutants, security, .. } = &scenario.cluster;
    let is_fast = *network == LinkSettings::default()
        && host.request.0 <= REQUEST_NANOS
        && host.per_kib.0 <= PER_KIB_NANOS
        && host.bandwidth.is_none();
    let accepts_all = host.disk.is_none() && mutants.is_empty() && security.is_none();
    let has_defaults =
        are_harmless(config) && nodes.iter().all(|it| !it.starts_later && are_harmless(&it.config));

    // An admin client or a program could delete a topic.
    let is_passive =
        |client: &Client| matches!(client.kind, ClientKind::Producer { .. } | ClientKind::Consumer { .. });
    let is_left_alone = scenario.other_clusters.is_empty() && scenario.clients.iter().all(is_passive);
    is_fast && accepts_all && has_defaults && is_left_alone
}

/// Returns the bytes of the values that a client is certain to have stored after `seconds`.
fn value_bytes(scenario: &Scenario, client: &Client, seconds: f64) -> Option<f64> {
    let ClientKind::Producer { topic, rate, count, keys, size, template: None, partition } = &client.kind
    else {
        return None;
    };
    let topic = scenario.topics.iter().find(|declared| declared.name == *topic)?;

    let of_nodes = scenario.cluster.nodes.iter().map(|node| &node.config);
    let configs = of_nodes.chain([&scenario.cluster.config, &topic.config]);
    let mut min_isrs = configs.filter_map(|config| config.get("min.insync.replicas"));
    let is_accepted = *size <= MAX_VALUE_BYTES
        && partition.is_none_or(|partition| partition < topic.partitions)
        && min_isrs.all(|min| min.parse::<i16>().is_ok_and(|min| min <= topic.replication_factor));
    let keeps_sending = !client.starts_later && client.poison.is_empty();
    if !(is_accepted && keeps_sending && are_harmless(&client.config) && are_harmless(&topic.config)) {
        return None;
    }

    let is_spread = *keys == 0 && partition.is_none() && topic.assignment.is_none();
    let brokers = scenario.cluster.brokers().len() as f64;
    let leaders = if is_spread { f64::from(topic.partitions).min(brokers).min(MAX_LEADERS) } else { 1.0 };
    let in_batch = (BATCH_BYTES / (f64::from(*size) + RECORD_OVERHEAD_BYTES)).floor().max(1.0);
    let messages =
        (rate.min(BATCH_RATE * leaders * in_batch) * seconds).min(count.unwrap_or(u64::MAX) as f64);
    Some(messages.floor() * f64::from(*size) * f64::from(client.instances))
}

fn are_harmless(settings: &SortedMap<String, String>) -> bool {
    settings.iter().all(|(key, _)| HARMLESS_SETTINGS.contains(&key.as_str()))
}
