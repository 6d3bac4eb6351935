//! Rejects topics that Kafka's controller cannot create, however the requests are split.

use wire::sorted::SortedMap;

use crate::diagnostic::Diagnostic;
use crate::format::settings::find_setting;
use crate::syntax::tree::Tree;
use crate::topic_requests::MAX_RECORDS;
use crate::{ClientKind, Scenario, TopicRequest, node_config, topic_requests};

/// A topic that a broker creates in one request when a client first needs a coordinator.
struct InternalTopic {
    name: &'static str,
    /// Name of the setting for the number of partitions.
    setting: &'static str,
    /// Number of records besides those of the partitions: the topic, its settings, and the ClearElrRecord
    /// that `min.insync.replicas` causes.
    other_records: usize,
    is_needed_by: fn(&ClientKind) -> bool,
}

const INTERNAL_TOPICS: [InternalTopic; 2] = [
    InternalTopic {
        name: "__consumer_offsets",
        setting: "offsets.topic.num.partitions",
        other_records: 4,
        is_needed_by: |kind| {
            matches!(kind, ClientKind::Consumer { group: Some(_), .. } | ClientKind::Transactional { .. })
        },
    },
    InternalTopic {
        name: "__transaction_state",
        setting: "transaction.state.log.num.partitions",
        other_records: 7,
        is_needed_by: |kind| matches!(kind, ClientKind::Transactional { .. }),
    },
];

pub(crate) fn check(root: &Tree, scenario: &Scenario) -> Result<(), Diagnostic> {
    INTERNAL_TOPICS.iter().try_for_each(|topic| internal_topic_fits(root, scenario, topic))?;
    names_do_not_collide(root, scenario)
}

fn internal_topic_fits(root: &Tree, scenario: &Scenario, topic: &InternalTopic) -> Result<(), Diagnostic> {
    let Some(client) = scenario.local_clients().find(|client| (topic.is_needed_by)(&client.kind)) else {
        return Ok(());
    };
    let max = MAX_RECORDS - topic.other_records;
    for broker in scenario.cluster.nodes.iter().filter(|node| node.broker) {
        let Some(value) = find_setting(root, broker, topic.setting) else { continue };
        let config = node_config(scenario, broker);
        let partitions = config.get(topic.setting).and_then(|value| value.trim().parse::<usize>().ok());
        if let Some(partitions) = partitions.filter(|partitions| *partitions > max) {
            let text = format!(
                "{} needs {}, which cannot be created with {partitions} partitions: a broker creates it in one \
                 request, and the controller writes at most {MAX_RECORDS} records for a request",
                client.name, topic.name
            );
            return Err(Diagnostic::new(value.span.clone(), text).help(format!("expected at most {max}")));
        }
    }
    Ok(())
}

/// The controller rejects a name that differs from that of an existing topic only in `.` and `_`. It does not compare
/// the names within one request.
fn names_do_not_collide(root: &Tree, scenario: &Scenario) -> Result<(), Diagnostic> {
    let mut trees = root.field("topics").map_or(&[][..], Tree::one_or_many).iter();
    let mut existing: SortedMap<String, String> = SortedMap::new();
    for request in topic_requests(&scenario.topics) {
        let TopicRequest::CreateTopics(topics) = request else { continue };
        for (topic, tree) in topics.iter().zip(&mut trees) {
            if let Some(other) = existing.get(&topic.name.replace('.', "_")) {
                let text = format!("topic \"{}\" collides with topic \"{other}\"", topic.name);
                return Err(Diagnostic::new(tree.required("name")?.span.clone(), text).help(
                    "Kafka treats '.' and '_' in topic names as the same character: rename one of them",
                ));
            }
        }
        existing.extend(topics.into_iter().map(|topic| (topic.name.replace('.', "_"), topic.name)));
    }
    Ok(())
}
