//! The single changes between two versions of a scenario, each of which can be undone alone.

use std::fmt;

use scenario::origin::{Item, Origin};
use serde_json::{Map, Value, json};

use super::edits::Origins;
use crate::plans::{list, remove};

/// The keys of a topic that are one change, because none is valid without regard to the others.
const PLACEMENT_KEYS: [&str; 4] = ["assignment", "replication_factor", "replicas", "partitions"];
const PLACEMENT: &str = "placement";
/// The parts of a scenario that can make a harm appear.
const COMPARED_KEYS: [&str; 5] = ["cluster", "topics", "clients", "invariants", "finally"];

/// A value that has changed. `Null` stands for a key that is absent.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// With the name of a topic in place of its index.
    pub path: Vec<String>,
    old: Value,
    new: Value,
}

pub fn between(old: &Value, new: &Value) -> Vec<Difference> {
    let [old, new] = [old, new].map(keyed);
    let mut all = Vec::new();
    for key in COMPARED_KEYS {
        add(&mut vec![key.to_owned()], &old[key], &new[key], &mut all);
    }
    // Without a new topic there is trivially no harm to it.
    all.retain(|it| !(it.path.len() <= 2 && it.path[0] == "topics"));
    all
}

fn add(path: &mut Vec<String>, old: &Value, new: &Value, all: &mut Vec<Difference>) {
    let last = path.last().expect("a path has a key");
    // A setting can come or go with its whole `config`.
    let is_object = |value: &Value| value.is_object() || value.is_null() && last == "config";
    if old == new {
        return;
    }
    if !is_object(old) || !is_object(new) || last == PLACEMENT {
        return all.push(Difference { path: path.clone(), old: old.clone(), new: new.clone() });
    }

    let keys = |value: &'_ Value| Vec::from_iter(value.as_object().into_iter().flat_map(Map::keys).cloned());
    for key in keys(new).into_iter().chain(keys(old).into_iter().filter(|key| new.get(key).is_none())) {
        path.push(key.clone());
        add(path, &old[&key], &new[&key], all);
        path.pop();
    }
}

/// Returns the document with its topics under their names.
fn keyed(document: &Value) -> Value {
    let mut document = document.clone();
    let entry = |topic: &mut Value| {
        let take = |key: &&str| topic.as_object_mut()?.shift_remove_entry(*key);
        topic[PLACEMENT] = PLACEMENT_KEYS.iter().filter_map(take).collect();
        (topic["name"].as_str().unwrap_or_default().to_owned(), topic.take())
    };
    let topics = list(&mut document["topics"]).iter_mut().filter(|it| it.is_object());
    document["topics"] = topics.map(entry).collect();
    document
}

impl Difference {
    /// Returns the newer document without this change.
    pub fn undo(&self, document: &Value) -> Value {
        let mut document = keyed(document);
        let (last, parents) = self.path.split_last().expect("a path has a key");
        let parent = parents.iter().fold(&mut document, |owner, key| &mut owner[key]);
        match self.old {
            Value::Null => remove(parent, last),
            _ => parent[last] = self.old.clone(),
        }

        let Value::Object(topics) = document["topics"].take() else {
            unreachable!("the topics have been keyed")
        };
        let flattened = topics.into_iter().map(|(_, mut topic)| {
            if let Some(Value::Object(placement)) =
                topic.as_object_mut().and_then(|keys| keys.shift_remove(PLACEMENT))
            {
                placement.into_iter().for_each(|(key, value)| topic[key] = value);
            }
            topic
        });
        document["topics"] = flattened.collect();
        document
    }

    /// Returns the key that has changed, and its old and new value.
    fn leaf(&self) -> (&str, &Value, &Value) {
        let last = self.path.last().expect("a path has a key");
        let differs = |key: &&&str| self.old[**key] != self.new[**key];
        let changed = || PLACEMENT_KEYS.iter().filter(differs).filter(|_| last == PLACEMENT);
        match changed().find(|key| !self.new[**key].is_null()).or_else(|| changed().next()) {
            Some(key) => (key, &self.old[key], &self.new[key]),
            None => (last, &self.old, &self.new),
        }
    }

    /// Returns its place in the user's files. Those of a deployment have no keys of a scenario, but the same items.
    pub fn origin(&self, origins: Origins<'_>) -> Option<Origin> {
        let words = Vec::from_iter(self.path.iter().map(String::as_str));
        let item = match words[..] {
            ["topics", topic, "config", name] => {
                Item::TopicSetting { topic: topic.to_owned(), name: name.to_owned() }
            }
            ["topics", topic, ..] => Item::Replicas(topic.to_owned()),
            ["cluster", .., "config", name] => Item::Setting(name.to_owned()),
            ["cluster", .., "rack" | "zone"] => Item::Zones,
            ["cluster", .., "storage"] => Item::Storage,
            ["cluster", "controllers", ..] => Item::Controllers,
            _ => Item::Brokers,
        };
        let path = [&self.path[..self.path.len() - 1], &[self.leaf().0.to_owned()]].concat();
        origins(&Item::Key(path)).into_iter().chain(origins(&item)).next()
    }
}

/// Writes a clause such as `acks of pay is now 1, and was "all"`.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// A longer value is a list or a whole client, and the line shows it better.
        const MAX_VALUE: usize = 40;
        let (key, old, new) = self.leaf();
        let words = Vec::from_iter(self.path.iter().map(String::as_str));
        match words[..] {
            ["topics", name, _, ..] | ["clients", name, _, ..] => write!(f, "{key} of {name}"),
            ["cluster", role @ ("brokers" | "controllers"), id, _, ..] => {
                write!(f, "{key} of {}-{id}", role.trim_end_matches('s'))
            }
            _ => f.write_str(key),
        }?;

        let short = |value: &Value| {
            Some(value.as_str().map_or_else(|| json!(value).to_string(), str::to_owned))
                .filter(|it| it.len() <= MAX_VALUE)
        };
        match (short(old), short(new)) {
            (_, Some(value)) if old.is_null() => write!(f, " is now {value}"),
            _ if old.is_null() => f.write_str(" is new"),
            (Some(value), _) if new.is_null() => write!(f, " is no longer {value}"),
            (Some(old), Some(new)) => write!(f, " is now {new}, and was {old}"),
            _ => f.write_str(" has changed"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_is_named_and_undone_alone() {
        let old = json!({ "topics": [{ "name": "a", "partitions": 3, "replication_factor": 3 }],
            "clients": { "pay": { "producer": { "topic": "a" } } } });
        let new = json!({ "topics": [{ "name": "b" }, { "name": "a", "assignment": [[1, 2]] }],
            "clients": { "pay": { "producer": { "topic": "a", "config": { "acks": 1 } } } } });

        let all = between(&old, &new);
        assert_eq!(
            Vec::from_iter(all.iter().map(ToString::to_string)),
            ["assignment of a is now [[1,2]]", "acks of pay is now 1"]
        );
        let undone = all[0].undo(&new);
        assert_eq!((&undone["topics"][1], &undone["clients"]), (&old["topics"][0], &new["clients"]));
        assert_eq!(all[1].undo(&new)["clients"]["pay"]["producer"]["config"], json!({}));
    }
}
