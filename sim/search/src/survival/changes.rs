//! Applies the changes of remedies, of which there may be one for each of thousands of topics.

use std::collections::BTreeMap;

use scenario::{Scenario, Topic};

use serde_json::Value;

use crate::plans::Source;
use crate::remedy::{Applied, Change, Scope};
use crate::what_if::write_edits;

/// A cluster and its clients after changes.
pub struct Changed<'a> {
    /// It has no topics.
    scenario: Scenario,
    /// The topics that the changes name, by their index in the source.
    topics: BTreeMap<usize, Topic>,
    /// The changes that had an effect.
    pub applied: Vec<(&'a Change, Applied)>,
}

impl<'a> Changed<'a> {
    /// `bare` is the source's scenario without topics, which is cheap to copy.
    pub fn new(source: &Source, bare: &Scenario, mut changes: Vec<&'a Change>) -> Changed<'a> {
        let mut scenario = bare.clone();
        let mut topics = BTreeMap::new();
        let mut applied = Vec::new();

        changes.sort_by_key(|change| rank(change));
        for change in changes {
            // A change searches the scenario for its topic, so the scenario gets no other.
            let index = topic_of(change).and_then(|name| source.index_of(name));
            let topic = index
                .map(|index| topics.remove(&index).unwrap_or_else(|| source.scenario.topics[index].clone()));
            scenario.topics.extend(topic);
            applied.extend(change.apply(&mut scenario).map(|words| (change, words)));
            topics.extend(index.zip(scenario.topics.pop()));
        }
        Changed { scenario, topics, applied }
    }

    /// Returns the source's document with the changes.
    pub fn document(mut self, source: &Source) -> Option<Value> {
        let old = source.scenario.topics.iter().enumerate();
        self.scenario.topics =
            old.map(|(index, old)| self.topics.remove(&index).unwrap_or_else(|| old.clone())).collect();

        let mut document = source.document.clone();
        write_edits(&mut document, &source.scenario, &self.scenario)?;
        Some(document)
    }

    /// Returns the words for the changes that have an effect. Equal changes of several topics are named once.
    pub fn describe(&self, source: &Source) -> Option<String> {
        let mut phrases = Vec::new();
        for (change, Applied { new, place, old, method, .. }) in &self.applied {
            let is_of_declared_topic = topic_of(change).is_some_and(|name| source.topic(name).is_some());
            let place = if is_of_declared_topic { "" } else { place.as_str() };
            let old = old.as_ref().map_or_else(String::new, |old| format!(" instead of {old}"));
            let phrase = format!("{new}{place}{old}{method}");
            phrases.extend((!phrases.contains(&phrase)).then_some(phrase));
        }
        (!phrases.is_empty()).then(|| super::words::some(&phrases, " and "))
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
