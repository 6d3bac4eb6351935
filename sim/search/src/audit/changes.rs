//! Applies the changes of remedies, of which there may be one for each of thousands of topics.

use std::collections::BTreeMap;

use scenario::{Scenario, Topic};

use crate::audit::plan::Audit;
use crate::remedy::{Applied, Change, Scope};

/// An audit's cluster after changes.
pub struct Changed<'a> {
    /// It has no topics and no clients.
    pub scenario: Scenario,
    /// The topics that the changes name, by their index in the audit.
    pub topics: BTreeMap<usize, Topic>,
    /// The changes that had an effect.
    pub applied: Vec<(&'a Change, Applied)>,
}

impl<'a> Changed<'a> {
    pub fn new(audit: &Audit, mut changes: Vec<&'a Change>) -> Changed<'a> {
        let mut scenario = audit.bare.clone();
        let mut topics = BTreeMap::new();
        let mut applied = Vec::new();

        changes.sort_by_key(|change| rank(change));
        for change in changes {
            // A change searches the scenario for its topic, so the scenario gets no other.
            let index = topic_of(change).and_then(|name| audit.topic_indexes.get(name)).copied();
            let topic = index
                .map(|index| topics.remove(&index).unwrap_or_else(|| audit.scenario.topics[index].clone()));
            scenario.topics.extend(topic);
            applied.extend(change.apply(&mut scenario).map(|words| (change, words)));
            topics.extend(index.zip(scenario.topics.pop()));
        }
        Changed { scenario, topics, applied }
    }
}

/// Returns the topic that a change is limited to.
pub fn topic_of(change: &Change) -> Option<&String> {
    match change {
        Change::Reassign { topic, .. } | Change::Set { scope: Scope::Topic(topic), .. } => Some(topic),
        _ => None,
    }
}

/// Orders changes so that nodes exist and have their zones before replicas are assigned to them.
fn rank(change: &Change) -> u8 {
    match change {
        Change::Brokers(_) => 0,
        Change::Controllers(_) => 1,
        Change::SpreadOverZones => 2,
        Change::RackAwareness => 3,
        _ => 4,
    }
}
