//! What a file needs to stay as it is: the names that its checks use, and perhaps its load.

use std::collections::BTreeSet;

use scenario::condition::{ClientFigure, Figure, GroupFigure, Test};
use scenario::{Client, ClientKind, Condition, Subject, Target};
use serde_json::Value;

use crate::plans::base::Base;
use crate::plans::probes::{inputs_of, output_of};

/// A longer retention deletes nothing in any plan.
const LONGEST_RUN_MS: u64 = 3_600_000;
/// A reader that is busier than this needs a noticeable time for the backlog of an outage.
const MAX_UTILIZATION: f64 = 0.25;

/// The words that the steps, checks and ACLs of a file use.
pub struct NamesInUse(BTreeSet<String>);

impl NamesInUse {
    pub fn of(document: &Value) -> NamesInUse {
        let mut names = BTreeSet::new();
        let parts = ["/steps", "/invariants", "/finally", "/schemas", "/cluster/security"];
        let mut values = Vec::from_iter(parts.iter().filter_map(|part| document.pointer(part)));
        while let Some(value) = values.pop() {
            match value {
                Value::String(text) => _ = names.insert(text.clone()),
                Value::Array(items) => values.extend(items),
                Value::Object(entries) => {
                    names.extend(entries.keys().cloned());
                    values.extend(entries.values());
                }
                _ => {}
            }
        }
        NamesInUse(names)
    }

    /// Returns true if the name occurs, perhaps as that of a partition or an instance.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains(name) || self.has_part_of(name, '-') || self.has_part_of(name, '.')
    }

    pub fn has_partition_of(&self, topic: &str) -> bool {
        self.has_part_of(topic, '-')
    }

    fn has_part_of(&self, name: &str, separator: char) -> bool {
        let prefix = format!("{name}{separator}");
        let mut numbers = self.0.range(prefix.clone()..).map_while(|word| word.strip_prefix(&prefix));
        numbers.any(|number| number.parse::<u32>().is_ok())
    }
}

/// Returns true if a client uses only certain partitions of a topic.
pub fn chooses_partitions(client: &Client, topic: &str) -> bool {
    match &client.kind {
        ClientKind::Producer { topic: own, partition, .. } => own == topic && partition.is_some(),
        ClientKind::Consumer { partitions, .. } => partitions.iter().any(|(own, _)| own == topic),
        _ => false,
    }
}

/// Returns true if a check could have another result with fewer messages.
pub fn needs_load(base: &Base) -> bool {
    let scenario = &base.scenario;
    let counts_messages = |(atom, _): &(&Test, bool)| match atom {
        Test::Number(Figure::Partition(figure), _) => figure.is_of_leaders_log(),
        Test::Number(Figure::LongestOutage | Figure::QuorumEpoch | Figure::QuorumLag, _)
        | Test::Number(Figure::Group(GroupFigure::Members | GroupFigure::Rebalances), _) => false,
        // That there is no damage at all holds with any load, or with none.
        Test::Number(
            Figure::Client(
                ClientFigure::Lost
                | ClientFigure::Duplicated
                | ClientFigure::Failed
                | ClientFigure::Indefinite,
            )
            | Figure::Group(GroupFigure::Missed | GroupFigure::Reprocessed),
            bounds,
        ) => bounds.accepts(0.0) == bounds.accepts(1.0),
        Test::Number(..) => true,
        _ => false,
    };
    let names_messages = |client: &Client| {
        !client.poison.is_empty() || matches!(client.kind, ClientKind::Producer { count: Some(1..), .. })
    };

    // A disk or a network card that is too small, and limits on a log or a backlog, matter only under load.
    let host = &scenario.cluster.host;
    let is_limit = |(name, value): (&String, &String)| match name.as_str() {
        "retention.ms" | "log.retention.ms" => value.parse().is_ok_and(|ms: u64| ms < LONGEST_RUN_MS),
        "retention.bytes"
        | "log.retention.bytes"
        | "log.retention.minutes"
        | "buffer.memory"
        | "max.poll.interval.ms" => true,
        _ => false,
    };
    let configs = scenario.topics.iter().map(|topic| &topic.config).chain([&scenario.cluster.config]);
    base.is_rigid()
        || host.disk.or(host.bandwidth).or(scenario.cluster.network.bandwidth).is_some()
        || configs
            .chain(scenario.clients.iter().map(|it| &it.config))
            .any(|config| config.iter().any(is_limit))
        || scenario.clients.iter().any(|client| utilization(client, &scenario.clients) > MAX_UTILIZATION)
        || scenario.clients.iter().any(names_messages)
        || scenario.conditions().iter().any(|condition| condition.atoms().iter().any(counts_messages))
}

/// Returns true if a retry of a producer can overtake another batch, which takes a rate with several in flight.
pub fn can_reorder(producer: &Client) -> bool {
    let has = |name, values: &[&str]| producer.given_setting(name).is_some_and(|it| values.contains(&it));
    let is_idempotent = !has("enable.idempotence", &["false"]) && !has("acks", &["0", "1"]);
    !is_idempotent && !has("max.in.flight.requests.per.connection", &["1"])
}

/// Returns the share of its time in which a reader processes messages.
fn utilization(client: &Client, all: &[Client]) -> f64 {
    let (ClientKind::Consumer { processing, .. } | ClientKind::Transactional { processing, .. }) =
        &client.kind
    else {
        return 0.0;
    };
    let mut topics = inputs_of(&client.kind);
    let forwarders = all.iter().filter(|it| output_of(&it.kind).is_some_and(|topic| topics.contains(&topic)));
    topics.extend(Vec::from_iter(forwarders.flat_map(|it| inputs_of(&it.kind))));

    let rate_of = |writer: &Client| match &writer.kind {
        ClientKind::Producer { topic, rate, .. } if topics.contains(&topic) => rate * writer.instances as f64,
        _ => 0.0,
    };
    all.iter().map(rate_of).sum::<f64>() * processing.as_secs_f64() / client.instances as f64
}

/// Returns true if the file treats some node differently from others in the same role.
pub fn singles_out_nodes(base: &Base) -> bool {
    let is_group = |target: &Target| matches!(target, Target::Name(name) if ["none", "brokers", "controllers"].contains(&name.as_str()));
    let names_nodes = |condition: &&Condition| {
        let in_test = |(atom, _): &(&Test, bool)| match atom {
            Test::Leader(_, nodes) | Test::Nodes(_, _, nodes) => !nodes.iter().all(is_group),
            _ => false,
        };
        matches!(&condition.subject, Subject::Node(node) if !is_group(node))
            || condition.atoms().iter().any(in_test)
    };

    let scenario = &base.scenario;
    let prefers_nodes = scenario.clients.iter().any(|client| {
        client.rack.is_some()
            || ["bootstrap.servers", "client.rack"].iter().any(|key| client.config.contains_key(*key))
    });
    prefers_nodes || base.is_rigid() || base.has_own_faults() || scenario.conditions().iter().any(names_nodes)
}
