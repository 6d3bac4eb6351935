//! Estimates the processor time and the peak memory of one run, without running it.
//!
//! The estimate is a sum of counts, such as replicas and batches, each with its price. The prices were fitted to runs of
//! an optimised build that vary one count each, on a virtual machine with an AMD EPYC. The cost of a user's programs
//! is unknown, and is left out.

use std::iter::Sum;
use std::ops::{Add, Mul};

use scenario::{Client, ClientKind, Cluster, Scenario, Step, Topic};

use super::steps;

/// Processor time, and memory that stays in use.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    pub seconds: f64,
    pub bytes: f64,
}

/// The program itself, which parallel runs share.
pub(super) const PROCESS_BYTES: f64 = 30e6;

const NODE: Cost = Cost { seconds: 1e-3, bytes: 200e3 };
const JVM: Cost = Cost { seconds: 5.0, bytes: 170e6 };
const PARTITION: Cost = Cost { seconds: 40e-6, bytes: 5000.0 };
const REPLICA: Cost = Cost { seconds: 40e-6, bytes: 3800.0 };
/// Each node has the metadata of all partitions.
const PARTITION_ON_NODE: Cost = Cost { seconds: 1e-6, bytes: 175.0 };
const FRAME: Cost = Cost { seconds: 2e-6, bytes: 0.0 };
/// The extra cost of a frame in a run that is filmed, traced or captured.
const RECORDED_FRAME: Cost = Cost { seconds: 3e-6, bytes: 400.0 };
/// The extra cost of a frame on Apache Kafka.
const JVM_FRAME: Cost = Cost { seconds: 1e-3, bytes: 0.0 };
const BATCH: Cost = Cost { seconds: 0.0, bytes: 600.0 };
const MESSAGE: Cost = Cost { seconds: 0.5e-6, bytes: 40.0 };
/// The replicas of a partition share the bytes of its values.
const VALUE_BYTE: Cost = Cost { seconds: 3e-9, bytes: 1.0 };

/// The frames of heartbeats and empty fetches in a virtual second, for a node, a client, or a follower of another broker.
const IDLE_FRAMES: f64 = 5.0;
/// The defaults of `linger.ms` and `batch.size`.
const LINGER_MS: f64 = 5.0;
pub(super) const BATCH_BYTES: f64 = 16_384.0;
/// The round trip limits the batches of one producer to one partition in a virtual second.
const MAX_BATCH_RATE: f64 = 1000.0;
/// Generated values are mostly padding, so little is left of them after compression.
const COMPRESSED_SHARE: f64 = 0.03;
/// The default of `retention.ms` and `segment.ms`, and that of `segment.bytes`.
pub(super) const WEEK_SECONDS: f64 = 7.0 * 86_400.0;
const SEGMENT_BYTES: f64 = 1_073_741_824.0;
/// The default of `log.retention.check.interval.ms`.
const RETENTION_CHECK_MS: f64 = 300_000.0;

/// The cost of a run, by what a user can change.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Estimate {
    /// The nodes and their partitions.
    pub cluster: Cost,
    /// The requests and responses.
    pub frames: Cost,
    pub messages: Cost,
    pub recording: Cost,
    /// The nodes of Apache Kafka, which are processes of their own.
    pub jvms: Cost,
}

impl Estimate {
    pub fn of(scenario: &Scenario, is_recorded: bool, is_on_kafka: bool) -> Estimate {
        let mut estimate = Estimate::default();
        let mut idlers: f64 = scenario.clients.iter().map(|client| f64::from(client.instances)).sum();
        for cluster in scenario.clusters() {
            let mut size = ClusterSize::at_start(scenario, cluster);
            if cluster.id == scenario.cluster.id {
                size.add_created_topics(&scenario.steps);
            }
            estimate.cluster = estimate.cluster + size.cost();
            idlers += size.nodes + (size.replicas - size.partitions).min(size.brokers * (size.brokers - 1.0));
        }

        let mut frames = idlers * IDLE_FRAMES * steps::expected_seconds(&scenario.steps);
        estimate.messages = scenario.steps.iter().filter_map(perf_test).sum();
        for traffic in scenario.clients.iter().filter_map(|client| producer(scenario, client)) {
            estimate.messages = estimate.messages + traffic.messages;
            frames += traffic.frames;
        }

        estimate.frames = FRAME * frames;
        if is_recorded {
            estimate.recording = RECORDED_FRAME * frames;
        }
        if is_on_kafka {
            estimate.jvms = JVM * scenario.all_nodes().count() as f64 + JVM_FRAME * frames;
        }
        estimate
    }

    pub fn total(&self) -> Cost {
        self.cluster + self.frames + self.messages + self.recording + self.jvms
    }
}

/// The counts with which the cost of an idle cluster grows.
pub(super) struct ClusterSize {
    pub nodes: f64,
    pub brokers: f64,
    pub partitions: f64,
    pub replicas: f64,
}

impl ClusterSize {
    pub fn at_start(scenario: &Scenario, cluster: &Cluster) -> ClusterSize {
        let running = cluster.nodes.iter().filter(|node| !node.starts_later);
        let topics = scenario.topics_of(cluster.id);
        ClusterSize {
            nodes: running.clone().count() as f64,
            brokers: running.filter(|node| node.broker).count() as f64,
            partitions: topics.iter().map(|topic| f64::from(topic.partitions)).sum(),
            replicas: topics
                .iter()
                .map(|it| f64::from(it.partitions) * f64::from(it.replication_factor))
                .sum(),
        }
    }

    fn add_created_topics(&mut self, steps: &[Step]) {
        /// The controller refuses a request for more.
        const MAX_PARTITIONS: f64 = 10_000.0;

        for step in steps {
            let option = |name| steps::option_of(step, "kafka-topics", name);
            if let Some(partitions) = option("--partitions").filter(|count| *count <= MAX_PARTITIONS) {
                self.partitions += partitions;
                self.replicas += partitions * option("--replication-factor").unwrap_or(1.0).min(self.brokers);
            }
        }
    }

    fn cost(&self) -> Cost {
        NODE * self.nodes
            + (PARTITION + PARTITION_ON_NODE * self.nodes) * self.partitions
            + REPLICA * self.replicas
    }
}

/// The load that all instances of a producer cause in a run.
struct ProducerTraffic {
    messages: Cost,
    frames: f64,
}

fn producer(scenario: &Scenario, client: &Client) -> Option<ProducerTraffic> {
    let ClientKind::Producer { topic: name, rate, count, keys, size, partition, .. } = &client.kind else {
        return None;
    };
    let cluster = scenario.cluster_by_id(*client.clusters.first()?);
    let topic = scenario.topics_of(cluster.id).iter().find(|topic| topic.name == *name);
    let partitions = topic.filter(|_| partition.is_none()).map_or(1.0, |topic| f64::from(topic.partitions));
    let setting = |key: &str| client.config.get(key).and_then(|value| number(value));

    // A batch is sent when it has lingered or is full. Without keys, only one partition's batch is open at a time.
    let is_compressed = client.config.get("compression.type").is_some_and(|codec| codec != "none");
    let value_bytes = f64::from(*size) * if is_compressed { COMPRESSED_SHARE } else { 1.0 };
    let open_batches = partitions.min(*keys as f64).max(1.0);
    let in_lingered_batch = 1.0 + rate / open_batches * setting("linger.ms").unwrap_or(LINGER_MS) / 1000.0;
    let in_full_batch =
        (setting("batch.size").unwrap_or(BATCH_BYTES) / value_bytes.max(1.0)).floor().max(1.0);
    let in_batch = in_lingered_batch.min(in_full_batch);

    let rate = rate.min(MAX_BATCH_RATE * partitions * in_full_batch);
    let sent = (rate * steps::running_seconds(&scenario.steps, client)).min(count.unwrap_or(u64::MAX) as f64);
    let instances = f64::from(client.instances);
    let retained = rate * retained_seconds(cluster, topic, instances * rate * value_bytes / partitions);

    // Each replica and each reader gets a batch with a request and a response.
    let readers = scenario.clients.iter().filter(|other| reads(other, name)).count() as f64;
    let frames = 2.0 * (topic.map_or(1.0, |topic| f64::from(topic.replication_factor)) + readers);
    let message = MESSAGE + VALUE_BYTE * value_bytes + BATCH * in_batch.recip();
    let logs = Cost { seconds: message.seconds * sent, bytes: message.bytes * sent.min(retained) };
    Some(ProducerTraffic { messages: logs * instances, frames: frames * sent / in_batch * instances })
}

fn reads(client: &Client, topic: &str) -> bool {
    match &client.kind {
        ClientKind::Consumer { topics, partitions, .. } => {
            topics.iter().chain(partitions.iter().map(|(name, _)| name)).any(|name| name == topic)
        }
        ClientKind::Transactional { from, .. } => from == topic,
        _ => false,
    }
}

/// Returns the virtual seconds for which a partition keeps a message, if it grows by `byte_rate` in each of them.
fn retained_seconds(cluster: &Cluster, topic: Option<&Topic>, byte_rate: f64) -> f64 {
    let setting = |of_topic: &str, of_broker: &str| {
        topic.and_then(|topic| topic.config.get(of_topic)).or(cluster.config.get(of_broker))
    };
    let amount = |of_topic, of_broker| setting(of_topic, of_broker).and_then(|value| number(value));
    let seconds = |of_topic, of_broker| amount(of_topic, of_broker).map_or(WEEK_SECONDS, |ms| ms / 1000.0);

    let segment_bytes = amount("segment.bytes", "log.segment.bytes").unwrap_or(SEGMENT_BYTES);
    let until_rolled = seconds("segment.ms", "log.roll.ms").min(segment_bytes / byte_rate);
    if setting("cleanup.policy", "log.cleanup.policy").is_some_and(|policy| policy.contains("compact")) {
        return until_rolled;
    }

    let retention_bytes = amount("retention.bytes", "log.retention.bytes").unwrap_or(f64::INFINITY);
    let until_expired = seconds("retention.ms", "log.retention.ms").min(retention_bytes / byte_rate);
    let check_ms = cluster.config.get("log.retention.check.interval.ms").and_then(|value| number(value));
    until_rolled + until_expired + check_ms.unwrap_or(RETENTION_CHECK_MS) / 1000.0
}

/// Returns the cost of a step's messages, if it runs `kafka-producer-perf-test` to its end.
fn perf_test(step: &Step) -> Option<Cost> {
    if let Some(repeat) = step.verb.as_repeat() {
        return Some(repeat.steps.iter().filter_map(perf_test).sum::<Cost>() * steps::rounds(repeat));
    }

    let option = |name| steps::option_of(step, "kafka-producer-perf-test", name);
    let cost = (MESSAGE + VALUE_BYTE * option("--record-size")?) * option("--num-records")?;
    step.verb.as_command()?.background.is_none().then_some(cost)
}

/// Parses a setting, in which a negative number means no limit.
fn number(value: &str) -> Option<f64> {
    let number: i64 = value.trim().parse().ok()?;
    Some(if number < 0 { f64::INFINITY } else { number as f64 })
}

impl Add for Cost {
    type Output = Cost;

    fn add(self, other: Cost) -> Cost {
        Cost { seconds: self.seconds + other.seconds, bytes: self.bytes + other.bytes }
    }
}

impl Mul<f64> for Cost {
    type Output = Cost;

    fn mul(self, count: f64) -> Cost {
        Cost { seconds: self.seconds * count, bytes: self.bytes * count }
    }
}

impl Sum for Cost {
    fn sum<I: Iterator<Item = Cost>>(costs: I) -> Cost {
        costs.fold(Cost::default(), Cost::add)
    }
}
