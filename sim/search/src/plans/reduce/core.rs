//! The core of a cluster: one partition of each class, its coordinator, and only the brokers that those need.
//!
//! Partitions with the same pattern get the same brokers. So one run serves all classes, and its followers are equal
//! targets. What the core cannot show are effects between partitions that have different leaders.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use broker_core::coordinator::{GROUP_TOPIC, TRANSACTION_TOPIC};
use scenario::{Scenario, Topic};
use serde_json::{Value, json};

use super::placement::{Brokers, Pattern};
use crate::plans::base::list;
use crate::plans::probes::spread;
use crate::plans::settings::{TopicDefaults, is_internal};
use crate::remedy::{MIN_ISR, Scope, replicas};
use crate::what_if::write_edits;

const INTERNAL_PARTITIONS: [(&str, &str); 2] = [
    (GROUP_TOPIC, "offsets.topic.num.partitions"),
    (TRANSACTION_TOPIC, "transaction.state.log.num.partitions"),
];

/// Replaces the assignment of each topic by one partition for each of its patterns.
pub fn keep_one_of_each_pattern(topics: &mut [Topic], brokers: &Brokers) {
    let lists = BTreeSet::from_iter(topics.iter().flat_map(|it| it.assignment.iter().flatten()));
    let mut lowest: BTreeMap<Pattern, Vec<i32>> = BTreeMap::new();
    // With the beginnings of longer lists, a topic with fewer replicas needs no brokers of its own.
    let beginnings =
        lists.into_iter().flat_map(|list| (1..=list.len()).map(|length| brokers.ordered(&list[..length])));
    for list in BTreeSet::from_iter(beginnings) {
        lowest.entry(brokers.pattern(&list)).or_insert(list);
    }

    for topic in topics.iter_mut().filter(|topic| topic.assignment.is_some()) {
        let patterns =
            BTreeSet::from_iter(topic.assignment.iter().flatten().map(|list| brokers.pattern(list)));
        topic.partitions = patterns.len() as i32;
        topic.assignment = Some(patterns.iter().map(|pattern| lowest[pattern].clone()).collect());
    }
}

/// Returns the scenario with only the brokers that the topics and the coordinators need, and writes that into its document.
pub fn remove_brokers(document: &mut Value, scenario: &Scenario, topics: &[Topic]) -> Option<Scenario> {
    let lists = Vec::from_iter(topics.iter().flat_map(|it| it.assignment.iter().flatten()));
    let mut needed = Vec::from_iter(BTreeSet::from_iter(lists.into_iter().flatten().copied()));
    let for_coordinators =
        INTERNAL_PARTITIONS.iter().filter_map(|(topic, _)| replicas(scenario, topic)).max()?;
    let count = needed.len().max(for_coordinators);
    needed = spread(&scenario.cluster, needed, count);

    let mut core = scenario.clone();
    core.cluster.nodes.retain(|node| node.controller || needed.contains(&node.id));
    for (_, setting) in INTERNAL_PARTITIONS {
        Scope::Nodes.set(setting, 1).apply(&mut core);
    }
    write_edits(document, scenario, &core)?;
    Some(core)
}

/// Puts the coordinators on the commonest replicas. Elsewhere, they would tell the followers apart.
pub fn place_coordinators(document: &mut Value, core: &Scenario, topics: &[Topic]) {
    let lists = Vec::from_iter(topics.iter().flat_map(|it| it.assignment.iter().flatten()));
    let rank =
        |list: &&&Vec<i32>| (Reverse(list.len()), Reverse(lists.iter().filter(|it| it == list).count()));
    let commonest = lists.iter().min_by_key(rank).map_or(Vec::new(), |list| (*list).clone());

    // The document has the probes too.
    let clients = || document["clients"].as_object().into_iter().flat_map(|clients| clients.values());
    let has_transactions = clients().any(|client| client.get("transactional").is_some());
    let used =
        [has_transactions || clients().any(|it| it["consumer"].get("group").is_some()), has_transactions];

    let written = list(&mut document["topics"]);
    written.retain(|topic| !topic["name"].as_str().is_some_and(is_internal));
    for ((name, _), _) in INTERNAL_PARTITIONS.into_iter().zip(used).filter(|(_, is_used)| *is_used) {
        let declared = core.topics.iter().find(|topic| topic.name == name);
        let count = replicas(core, name).expect("an internal topic has a number of replicas");
        let assignment = spread(&core.cluster, commonest.clone(), count);
        // Kafka cannot create it on so few brokers, and so must not find it.
        if assignment.len() == count {
            let min_isr = TopicDefaults::new(core).min_isr(name, declared);
            let config = json!({ "cleanup.policy": "compact", MIN_ISR: min_isr });
            written.push(json!({ "name": name, "assignment": [assignment], "config": config }));
        }
    }
    for (_, setting) in INTERNAL_PARTITIONS {
        document["cluster"]["config"][setting] = 1.into();
    }
}
