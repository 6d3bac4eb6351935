//! Generates random settings from Kafka's configuration tables.
//!
//! A value follows from the setting's type, default and bounds, so new settings are covered automatically.
//! `CONSTRAINTS` excludes the values that are valid but would make a cluster unusable.

use broker_core::config::{Check, ConfigKey, Kind, NODE_KEYS, TOPIC_KEYS, Update};
use client::config::{ClientKind, SETTINGS, Setting};
use serde_json::{Map, Value, json};

use super::rng::GeneratorRng;

/// The owner of a group of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All nodes.
    Node,
    Topic,
    Client(ClientKind),
}

/// The properties of a setting, independent of the table that defines it.
#[derive(Clone, Debug)]
struct SettingSpec {
    name: &'static str,
    default: Option<i64>,
    choices: Vec<&'static str>,
    bounds: (i64, i64),
}

/// A restriction on a setting's values beyond those of its table.
#[derive(Clone, Copy, Debug)]
enum Constraint {
    /// Never generated, because it defines the wiring of the simulation or would disable the behaviour under
    /// test.
    Never,
    /// A number in this inclusive range.
    Between(i64, i64),
    /// One of these values.
    OneOf(&'static [&'static str]),
}
use Constraint::{Between, Never, OneOf};

/// Keyed by a prefix of the setting's name; the longest match wins.
const CONSTRAINTS: &[(&str, Constraint)] = &[
    ("allow.everyone.if.no.acl.found", Never),
    ("broker.id", Never),
    ("node.id", Never),
    ("remote.", Never),
    ("local.retention", Never),
    ("delegation.", Never),
    ("group.share", Never),
    ("group.streams", Never),
    ("share.", Never),
    ("metrics.", Never),
    ("kafka.metrics", Never),
    ("telemetry", Never),
    ("socket.", Never),
    ("security.protocol", Never),
    ("connections.max.reauth.ms", Never),
    ("max.connection", Never),
    ("queued.", Never),
    ("transaction.two.phase.commit.enable", Never),
    ("controller.quorum.auto.join.enable", Never),
    // A client whose writes are rejected tests nothing. Messages are at most 5,000 bytes, and a batch above
    // the limit must be split.
    ("message.max.bytes", Between(6_000, 2_000_000)),
    ("max.message.bytes", Between(6_000, 2_000_000)),
    ("linger.ms", Between(1, 1_000)),
    ("max.request.size", Between(20_000, 2_000_000)),
    ("buffer.memory", Between(100_000, 40_000_000)),
    ("max.block.ms", Between(20_000, 120_000)),
    ("log.message.timestamp", Never),
    ("message.timestamp.before.max.ms", Never),
    ("message.timestamp.after.max.ms", Never),
    ("cleanup.policy", OneOf(&["delete", "compact", "compact,delete"])),
    ("min.insync.replicas", Between(1, 2)),
    ("transaction.state.log.min.isr", Between(1, 2)),
    ("default.replication.factor", Between(1, 3)),
    ("offsets.topic.replication.factor", Between(2, 3)),
    ("transaction.state.log.replication.factor", Between(2, 3)),
    ("offsets.topic.num.partitions", Between(1, 50)),
    ("transaction.state.log.num.partitions", Between(1, 50)),
    ("num.partitions", Between(1, 5)),
    ("group.max.size", Never),
    ("group.consumer.max.size", Never),
    ("offset.metadata.max.bytes", Never),
    // Retention periods must be longer than any fault.
    ("log.retention", Never),
    ("log.roll.hours", Never),
    ("retention.ms", Between(60_000, 600_000)),
    ("retention.bytes", Between(100_000, 10_000_000)),
    ("delete.retention.ms", Between(60_000, 600_000)),
    ("log.cleaner.delete.retention.ms", Between(60_000, 600_000)),
    ("metadata.max.retention.bytes", Between(1_000_000, 100_000_000)),
    ("metadata.max.retention.ms", Between(60_000, 600_000_000)),
    ("offsets.retention.minutes", Between(60, 10_080)),
    ("producer.id.expiration.ms", Between(600_000, 86_400_000)),
    ("transactional.id.expiration.ms", Between(600_000, 604_800_000)),
    ("transaction.max.timeout.ms", Never),
    // Small values trigger these actions within seconds. A batch that is larger than a segment is rejected.
    ("internal.segment.bytes", Between(40_000, 400_000)),
    ("segment.ms", Between(300, 60_000)),
    ("log.roll.ms", Between(300, 60_000)),
    ("max.compaction.lag.ms", Between(1_000, 60_000)),
    ("log.cleaner.max.compaction.lag.ms", Between(1_000, 60_000)),
    ("flush.messages", Between(1, 1_000)),
    ("log.flush.interval.messages", Between(1, 1_000)),
    ("flush.ms", Between(100, 10_000)),
    ("metadata.log.max.record.bytes.between.snapshots", Between(1_000, 1_000_000)),
    ("metadata.log.segment.bytes", Between(8 << 20, 1 << 30)),
    ("leader.imbalance.check.interval.seconds", Between(1, 300)),
    ("log.cleaner.dedupe.buffer.size", Between(1 << 20, 128 << 20)),
    ("controlled.shutdown.enable", OneOf(&["true"])),
    // Client settings.
    ("bootstrap", Never),
    ("client.id", Never),
    ("client.rack", Never),
    ("transactional.id", Never),
    ("group.id", Never),
    ("group.instance.id", Never),
    ("group.remote.assignor", Never),
    ("group.protocol", Never),
    ("allow.auto.create.topics", Never),
    ("auto.create.topics.enable", Never),
    ("retries", Between(5, 2_147_483_647)),
    ("request.timeout.ms", Between(1_500, 30_000)),
    ("delivery.timeout.ms", Between(60_000, 120_000)),
    ("default.api.timeout.ms", Between(20_000, 60_000)),
    ("transaction.timeout.ms", Between(5_000, 60_000)),
    ("max.poll.interval.ms", Between(10_000, 300_000)),
    ("max.poll.records", Between(1, 1_000)),
    ("auto.offset.reset", OneOf(&["earliest"])),
];

/// Settings that every consumer gets. Both group protocols are equally likely.
const CONSUMER_SETTINGS: &[(&str, &[&str])] = &[("group.protocol", &["classic", "consumer"])];

/// Prefixes of the settings for groups and transactions. They are few but consequential, so they are drawn
/// more often.
const COORDINATOR_PREFIXES: &[&str] = &["transaction.", "group.", "offsets."];
/// The number of extra entries that these settings get in the pool.
const COORDINATOR_WEIGHT: usize = 60;

impl SettingSpec {
    fn from_config_key(key: &ConfigKey) -> SettingSpec {
        let choices = match (key.kind, key.check) {
            (_, Check::OneOf(choices)) => choices.to_vec(),
            (Kind::Bool, _) => vec!["true", "false"],
            _ => Vec::new(),
        };
        let max = match key.kind {
            Kind::Int => i64::from(i32::MAX),
            Kind::Short => i64::from(i16::MAX),
            _ => i64::MAX,
        };
        let bounds = match key.check {
            Check::AtLeast(low) => (low, max),
            Check::Between(low, high) => (low, high),
            _ => (0, max),
        };
        let number = matches!(key.kind, Kind::Int | Kind::Long | Kind::Short);
        let default = key.default.and_then(|text| text.parse().ok()).filter(|_| number);
        SettingSpec { name: key.name, default, choices, bounds }
    }

    fn from_client_setting(setting: &Setting) -> SettingSpec {
        let default = setting.default.and_then(|text| text.parse().ok());
        let (choices, least) = (setting.allowed_values().to_vec(), setting.minimum());
        SettingSpec {
            name: setting.name,
            default: default.filter(|_| least.is_some()),
            choices,
            bounds: (least.unwrap_or(0), i64::from(i32::MAX)),
        }
    }

    /// Returns a random value, if the setting can be generated. Times are divided by `speedup`.
    fn value(&self, rng: &mut GeneratorRng, speedup: i64) -> Option<Value> {
        let by_length = |(prefix, _): &&(&str, Constraint)| prefix.len();
        let constraint =
            CONSTRAINTS.iter().filter(|(prefix, _)| self.name.starts_with(prefix)).max_by_key(by_length);
        match constraint.map(|(_, constraint)| *constraint) {
            Some(Never) => None,
            Some(OneOf(choices)) => Some(json!(rng.pick(choices))),
            Some(Between(low, high)) => {
                Some(json!(rng.log_uniform(low, high).clamp(self.bounds.0, self.bounds.1)))
            }
            None if !self.choices.is_empty() => Some(json!(rng.pick(&self.choices))),
            None => {
                // Settings that are unlimited or disabled by default stay so.
                let default = self.default.filter(|n| (1..i64::from(i32::MAX)).contains(n))?;
                let default = if self.is_time() { (default / speedup).max(1) } else { default };
                let drawn = rng.log_uniform((default / 8).max(1), default.saturating_mul(2));
                Some(json!(drawn.clamp(self.bounds.0, self.bounds.1)))
            }
        }
    }

    fn is_time(&self) -> bool {
        self.name.ends_with(".ms")
    }

    /// Returns true for the timeouts and intervals that depend on each other and must be scaled together.
    fn is_scaled_timeout(&self) -> bool {
        let never = CONSTRAINTS
            .iter()
            .any(|(name, constraint)| self.name.starts_with(name) && matches!(constraint, Never));
        self.is_time() && !never && self.default.is_some_and(|ms| (200..=60_000).contains(&ms))
    }
}

fn all(scope: Scope) -> Vec<SettingSpec> {
    match scope {
        Scope::Node => NODE_KEYS.iter().map(SettingSpec::from_config_key).collect(),
        Scope::Topic => TOPIC_KEYS.iter().map(SettingSpec::from_config_key).collect(),
        Scope::Client(kind) => {
            SETTINGS.iter().filter(|s| s.belongs_to(kind)).map(SettingSpec::from_client_setting).collect()
        }
    }
}

/// Returns up to `count` random settings of a scope. Times are Kafka's divided by `speedup`.
pub fn random(rng: &mut GeneratorRng, scope: Scope, count: usize, speedup: i64) -> Map<String, Value> {
    let (mut drawn, mut spec) = (Map::new(), all(scope));
    let coordinated =
        |spec: &&SettingSpec| COORDINATOR_PREFIXES.iter().any(|name| spec.name.starts_with(name));
    let extra: Vec<SettingSpec> = spec.iter().filter(coordinated).cloned().collect();
    spec.extend(extra.into_iter().cycle().take(if scope == Scope::Node { COORDINATOR_WEIGHT } else { 0 }));
    for spec in rng.shuffled(&spec) {
        if drawn.len() >= count {
            break;
        }
        // Interdependent timeouts are only scaled together.
        if spec.is_scaled_timeout() && scope == Scope::Node {
            continue;
        }
        if let Some(value) = spec.value(rng, speedup) {
            drawn.insert(spec.name.to_owned(), value);
        }
    }
    if matches!(scope, Scope::Client(ClientKind::Consumer)) {
        for (name, choices) in CONSUMER_SETTINGS {
            drawn.insert((*name).to_owned(), json!(rng.pick(choices)));
        }
    }
    drawn
}

/// Returns the interdependent timeouts of a scope, each at Kafka's default divided by `speedup`.
pub(crate) fn scaled_timeouts(scope: Scope, speedup: i64) -> Map<String, Value> {
    let spec = all(scope).into_iter().filter(SettingSpec::is_scaled_timeout);
    let value = |spec: &SettingSpec| {
        (spec.default.expect("a scaled timeout has a numeric default") / speedup).max(spec.bounds.0).max(1)
    };
    spec.map(|spec| (spec.name.to_owned(), json!(value(&spec)))).collect()
}

/// Returns the name and value of a setting that `kafka-configs` can change at run time.
pub(crate) fn dynamic(rng: &mut GeneratorRng, topic: bool) -> Option<(String, String)> {
    let keys: Vec<&ConfigKey> = match topic {
        true => TOPIC_KEYS.iter().collect(),
        false => NODE_KEYS.iter().filter(|key| key.update == Update::ClusterWide).collect(),
    };
    let key: &&ConfigKey = rng.pick(&keys);
    let spec = SettingSpec::from_config_key(key);
    let value = spec.value(rng, 1)?;
    let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    // A comma separates settings, so a list needs brackets.
    let value = if value.contains(',') { format!("[{value}]") } else { value };
    Some((spec.name.to_owned(), value))
}
