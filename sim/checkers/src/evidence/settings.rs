//! The settings that guarantees depend on: those of each producer, and those of topics and brokers as they change.

use broker_core::event::ConfigResource;
use broker_core::metadata::{MetadataImage, ResourceType};
use scenario::{Acks, Client, ClientKind, Scenario};
use wire::sorted::{SortedMap, SortedSet};
use world::SimTime;

use super::copies::Durability;
use super::min_isr_changes::MIN_ISR;
use crate::ExemptionKind;

/// A setting, by its name for a topic and its name for a broker.
type Key = (&'static str, &'static str);

const UNCLEAN: Key = ("unclean.leader.election.enable", "unclean.leader.election.enable");
const FLUSH: Key = ("flush.messages", "log.flush.interval.messages");
const COMPRESSION: Key = ("compression.type", "compression.type");
const TIMESTAMP_TYPE: Key = ("message.timestamp.type", "log.message.timestamp.type");
const MARKER_RETENTION: Key = ("delete.retention.ms", "log.cleaner.delete.retention.ms");

/// The settings of one producer process.
#[derive(Clone, Debug)]
pub struct Producer {
    pub name: String,
    /// The topic that it writes to.
    pub topic: String,
    /// `acks=0` or `acks=1`; `None` for `acks=all`.
    pub weak_acks: Option<ExemptionKind>,
    /// `enable.idempotence`, as it results from all settings.
    pub idempotent: bool,
    /// `enable.idempotence`, as it would be with `acks=all`.
    allows_idempotence: bool,
    /// `max.in.flight.requests.per.connection` is above 1.
    pub pipelined: bool,
    /// `delivery.timeout.ms`
    pub delivery_timeout_ms: u64,
}

impl Producer {
    fn new(name: String, topic: &str, client: &Client) -> Producer {
        let setting = |key: &str, default: &'static str| client.config.get(key).map_or(default, |v| v.trim());
        let weak_acks = Acks::from_name(setting("acks", "all")).and_then(weakness);
        let allows_idempotence = is_true(setting("enable.idempotence", "true"));
        Producer {
            name,
            topic: topic.to_owned(),
            weak_acks,
            idempotent: allows_idempotence && weak_acks.is_none(),
            allows_idempotence,
            pipelined: setting("max.in.flight.requests.per.connection", "5") != "1",
            delivery_timeout_ms: setting("delivery.timeout.ms", "120000").parse().unwrap_or(120_000),
        }
    }

    /// Returns the settings for a message to which a `send` step has given `acks`.
    pub(crate) fn with_acks(&self, acks: Acks) -> Producer {
        Producer {
            weak_acks: weakness(acks),
            idempotent: self.allows_idempotence && acks == Acks::All,
            ..self.clone()
        }
    }
}

fn weakness(acks: Acks) -> Option<ExemptionKind> {
    match acks {
        Acks::None => Some(ExemptionKind::AcksZero),
        Acks::Leader => Some(ExemptionKind::AcksOne),
        Acks::All => None,
    }
}

/// Returns whether a command line deletes topics or records.
pub fn deletes_records(args: &[String]) -> bool {
    let is = |tool: &str| args.first().is_some_and(|first| first.starts_with(tool));
    is("kafka-delete-records") || is("kafka-topics") && args.iter().any(|arg| arg == "--delete")
}

type Values = SortedMap<String, String>;

/// The settings of a run.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The producers, in the order in which messages number them.
    pub producers: Vec<Producer>,
    /// The `server.properties` of each node.
    nodes: SortedMap<i32, Values>,
    dynamic: SortedMap<ConfigResource, Values>,
    /// Topics that had records while `flush.messages` was not 1.
    unflushed: SortedSet<String>,
    /// The lowest `delete.retention.ms` that each resource has had.
    lowest_marker_retention: SortedMap<ConfigResource, u64>,
    /// The topics and partitions for which a command requested an unclean election; `None` matches all.
    unclean_requests: SortedSet<(Option<String>, Option<i32>)>,
    without_elr_until: Option<SimTime>,
    /// `transaction.version` has been below 2, so transactions of one producer may share an epoch (KIP-890).
    pub shared_transaction_epochs: bool,
    /// A command has asked to delete a topic or records. Real nodes give no other sign of it.
    pub deletion_requested: bool,
    /// A hostile client writes and commits anything, anywhere.
    pub has_hostile_client: bool,
    /// The topics that the scenario creates. Real nodes do not show the settings of any other.
    pub declared_topics: SortedSet<String>,
}

impl Settings {
    /// Returns the settings at the start of a scenario.
    pub fn from_scenario(scenario: &Scenario) -> Settings {
        let mut settings = Settings::default();
        for node in &scenario.cluster.nodes {
            let values = scenario.cluster.config.iter().chain(&node.config);
            settings
                .nodes
                .insert(node.id, values.map(|(name, value)| (name.clone(), value.clone())).collect());
        }
        for topic in &scenario.topics {
            settings.dynamic.insert(ConfigResource::Topic(topic.name.as_str().into()), topic.config.clone());
            settings.declared_topics.insert(topic.name.clone());
        }
        for client in &scenario.clients {
            settings.has_hostile_client |= matches!(client.kind, ClientKind::Hostile { .. });
            match &client.kind {
                ClientKind::Producer { topic, .. } => {
                    let processes = client.processes().into_iter();
                    settings.producers.extend(processes.map(|name| Producer::new(name, topic, client)));
                }
                // A hostile client sends arbitrary requests, including ElectLeaders.
                ClientKind::Hostile { .. } if client.clusters.contains(&scenario.cluster.id) => {
                    _ = settings.unclean_requests.insert((None, None))
                }
                _ => {}
            }
        }
        settings
    }

    /// Returns whether a topic's own settings, or the defaults of any broker, ask for compaction.
    pub fn may_compact(&self, topic: &str) -> bool {
        let own = self
            .dynamic
            .get(&ConfigResource::Topic(topic.into()))
            .and_then(|values| values.get("cleanup.policy"));
        let defaults = self
            .nodes
            .values()
            .chain(self.dynamic.values())
            .filter_map(|values| values.get("log.cleanup.policy"));
        own.into_iter().chain(defaults.filter(|_| own.is_none())).any(|policy| policy.contains("compact"))
    }

    /// Returns whether a leader may change the batches of a topic before it appends them.
    pub(crate) fn may_rewrite_batches(&self, topic: &str) -> bool {
        let differs = |key, default| self.values(topic, key).flatten().any(|value| value != default);
        differs(COMPRESSION, "producer") || differs(TIMESTAMP_TYPE, "CreateTime")
    }

    /// Applies an edit of a node's `server.properties`.
    pub fn node_changed(&mut self, node: i32, changes: &scenario::SettingChanges) {
        changes.apply(self.nodes.entry(node).or_default());
    }

    /// Applies a dynamic setting. `written` lists the topics that have records.
    pub fn changed<'a>(
        &mut self,
        resource: &ConfigResource,
        name: &str,
        value: Option<&str>,
        written: impl Iterator<Item = &'a str>,
    ) {
        if name == FLUSH.0 || name == FLUSH.1 {
            let unflushed: Vec<&str> = written.filter(|topic| !self.is_flushed(topic)).collect();
            self.unflushed.extend(unflushed.into_iter().map(str::to_owned));
        }
        let is_retention = name == MARKER_RETENTION.0 || name == MARKER_RETENTION.1;
        if let Some(millis) = value.filter(|_| is_retention).and_then(|value| value.parse().ok()) {
            let lowest = self.lowest_marker_retention.entry(resource.clone()).or_insert(millis);
            *lowest = millis.min(*lowest);
        }
        let values = self.dynamic.entry(resource.clone()).or_default();
        match value {
            Some(value) => values.insert(name.to_owned(), value.to_owned()),
            None => values.remove(name),
        };
    }

    /// Reloads the settings from a new controller's image: its predecessor may have committed changes without
    /// an event.
    pub fn refresh(&mut self, image: &MetadataImage, written: &[&str]) {
        let topics = image.topics.iter().map(|topic| (ResourceType::Topic, &*topic.name));
        for (kind, name) in topics.chain([(ResourceType::Broker, "")]) {
            let resource = if name.is_empty() {
                ConfigResource::BrokerDefault
            } else {
                ConfigResource::Topic(name.into())
            };
            for (topic_key, broker_key) in
                [UNCLEAN, FLUSH, COMPRESSION, TIMESTAMP_TYPE, MARKER_RETENTION, (MIN_ISR, MIN_ISR)]
            {
                let key = if name.is_empty() { broker_key } else { topic_key };
                let value = image.configs.value(kind, name, key).map(|value| &**value);
                if value != self.dynamic_value(&resource, key) {
                    self.changed(&resource, key, value, written.iter().copied());
                }
            }
        }
    }

    /// Forgets the settings of a deleted topic.
    pub fn topic_deleted(&mut self, topic: &str) {
        let resource = ConfigResource::Topic(topic.into());
        self.dynamic.remove(&resource);
        self.lowest_marker_retention.remove(&resource);
        self.unflushed.remove(topic);
    }

    /// Records the finalized features.
    pub fn features(&mut self, elr: bool, transaction_version: i16, now: SimTime) {
        self.without_elr_until =
            if elr { self.without_elr_until.map(|until| until.min(now)) } else { Some(SimTime(u64::MAX)) };
        self.shared_transaction_epochs |= transaction_version < 2;
    }

    /// Records a command line, if it requests an unclean election.
    pub fn command(&mut self, args: &[String]) {
        let option = |name: &str| {
            let joined = args.iter().find_map(|arg| arg.strip_prefix(name)?.strip_prefix('='));
            joined.or_else(|| args.iter().skip_while(|arg| *arg != name).nth(1).map(String::as_str))
        };
        self.deletion_requested |= deletes_records(args);
        let is_tool = args.iter().any(|arg| arg.contains("leader-election"));
        if is_tool && args.iter().any(|arg| arg.to_ascii_lowercase().ends_with("unclean")) {
            let partition = option("--partition").and_then(|number| number.parse().ok());
            self.unclean_requests.insert((option("--topic").map(str::to_owned), partition));
        }
    }

    /// Returns the setting or command that allows an unclean election in a partition now.
    pub(crate) fn unclean_election_allowed_by(&self, topic: &str, partition: i32) -> Option<&'static str> {
        if self.values(topic, UNCLEAN).any(|value| value.is_some_and(is_true)) {
            return Some("unclean.leader.election.enable=true");
        }
        let matches = |(named, number): &(Option<String>, Option<i32>)| {
            named.as_ref().is_none_or(|named| named == topic)
                && number.is_none_or(|number| number == partition)
        };
        self.unclean_requests.iter().any(matches).then_some("kafka-leader-election --election-type unclean")
    }

    /// Returns what a partition with this number of replicas must survive.
    pub fn durability(&self, topic: &str, replicas: usize) -> Durability {
        let min_isr = self.lowest(topic, (MIN_ISR, MIN_ISR), 1) as usize;
        Durability {
            min_isr: min_isr.min(replicas).max(1),
            flushed: self.is_flushed(topic) && !self.unflushed.contains(topic),
            without_elr_until: self.without_elr_until,
        }
    }

    /// Returns the shortest time for which a topic has kept transaction markers, in milliseconds.
    pub(crate) fn marker_retention_ms(&self, topic: &str) -> u64 {
        let own = ConfigResource::Topic(topic.into());
        let applies = |resource: &ConfigResource| {
            *resource == own || matches!(resource, ConfigResource::Broker(_) | ConfigResource::BrokerDefault)
        };
        let earlier = self.lowest_marker_retention.iter().filter(|(resource, _)| applies(resource));
        earlier.map(|(_, millis)| *millis).fold(self.lowest(topic, MARKER_RETENTION, 86_400_000), u64::min)
    }

    /// Returns the longest `replica.lag.time.max.ms` of any broker.
    pub(crate) fn replica_lag_ms(&self) -> u64 {
        self.numbers("", ("", "replica.lag.time.max.ms"), 30_000).max().unwrap_or(30_000)
    }

    /// Returns whether every broker has `transaction.partition.verification.enable`.
    pub(crate) fn verifies_transactions(&self) -> bool {
        self.values("", ("", "transaction.partition.verification.enable"))
            .all(|value| value.is_none_or(is_true))
    }

    fn is_flushed(&self, topic: &str) -> bool {
        self.values(topic, FLUSH).all(|value| value == Some("1"))
    }

    fn lowest(&self, topic: &str, key: Key, default: u64) -> u64 {
        self.numbers(topic, key, default).min().unwrap_or(default)
    }

    fn numbers(&self, topic: &str, key: Key, default: u64) -> impl Iterator<Item = u64> {
        self.values(topic, key).map(move |value| value.and_then(|text| text.parse().ok()).unwrap_or(default))
    }

    /// Returns a topic's value on each node, by Kafka's order of precedence; `None` is Kafka's default.
    fn values(&self, topic: &str, (topic_key, broker_key): Key) -> impl Iterator<Item = Option<&str>> {
        let own = self.dynamic_value(&ConfigResource::Topic(topic.into()), topic_key);
        let default = self.dynamic_value(&ConfigResource::BrokerDefault, broker_key);
        // A topic's own value is the same on every node.
        let nodes = self.nodes.iter().take(if own.is_some() { 1 } else { usize::MAX });
        nodes.map(move |(id, file)| {
            let node_value = || self.dynamic_value(&ConfigResource::Broker(id.to_string()), broker_key);
            own.or_else(node_value).or(default).or_else(|| file.get(broker_key).map(|value| value.trim()))
        })
    }

    fn dynamic_value(&self, resource: &ConfigResource, name: &str) -> Option<&str> {
        self.dynamic.get(resource)?.get(name).map(|value| value.trim())
    }
}

fn is_true(value: &str) -> bool {
    value.eq_ignore_ascii_case("true")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one_broker() -> Settings {
        let mut settings = Settings::default();
        settings.nodes.insert(1, [(MIN_ISR.to_owned(), "2".to_owned())].into());
        settings
    }

    #[test]
    fn an_unclean_election_is_allowed_while_it_is_set_and_where_it_was_requested() {
        let mut settings = one_broker();
        let allowed = |settings: &Settings, topic, partition| {
            settings.unclean_election_allowed_by(topic, partition).is_some()
        };
        settings.changed(&ConfigResource::Topic("a".into()), UNCLEAN.0, Some("true"), [].into_iter());
        assert!(allowed(&settings, "a", 0) && !allowed(&settings, "b", 0));
        settings.changed(&ConfigResource::Topic("a".into()), UNCLEAN.0, None, [].into_iter());
        assert!(!allowed(&settings, "a", 0));
        for kind in ["preferred --topic a --partition 0", "UNCLEAN --topic=b --partition 1"] {
            let line = format!("kafka-leader-election --election-type {kind}");
            settings.command(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        }
        assert!(allowed(&settings, "b", 1) && !allowed(&settings, "b", 0) && !allowed(&settings, "a", 0));
    }

    #[test]
    fn a_topic_is_flushed_only_if_every_record_was() {
        let mut settings = one_broker();
        settings.changed(&ConfigResource::Topic("new".into()), FLUSH.0, Some("1"), ["old"].into_iter());
        settings.changed(
            &ConfigResource::Topic("old".into()),
            FLUSH.0,
            Some("1"),
            ["old", "new"].into_iter(),
        );
        assert!(settings.durability("new", 3).flushed && !settings.durability("old", 3).flushed);
    }

    #[test]
    fn min_insync_replicas_counts_no_more_replicas_than_there_are() {
        let mut settings = one_broker();
        settings.changed(&ConfigResource::Topic("strict".into()), MIN_ISR, Some("3"), [].into_iter());
        let min_isr = |topic, replicas| settings.durability(topic, replicas).min_isr;
        assert_eq!([min_isr("t", 3), min_isr("t", 1), min_isr("strict", 3)], [2, 1, 3]);
    }
}
