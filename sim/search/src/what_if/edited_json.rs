//! Repeats in the JSON of a scenario what a remedy has changed in its model. All else stays as the user wrote it.

use scenario::{Client, ClientKind, Cluster, Commit, NodeDef, Scenario, Step, Topic, Verb};
use serde_json::{Map, Value, json};
use wire::sorted::SortedMap;

/// The ids from which a number in `brokers` or `controllers` counts.
const FIRST_BROKER: i32 = 1;
const FIRST_CONTROLLER: i32 = 101;

type Settings = SortedMap<String, String>;

/// `root` is the JSON of `before`. Returns `None` if it lacks a part that has changed.
pub(crate) fn write_edits(root: &mut Value, before: &Scenario, after: &Scenario) -> Option<()> {
    for old in before.clusters() {
        cluster(root.pointer_mut(&old.pointer())?, old, after.cluster_by_id(old.id));

        let owner = if old.name.is_empty() { String::new() } else { old.pointer() };
        let topics = before.topics_of(old.id).iter().zip(after.topics_of(old.id)).enumerate();
        for (index, (old, new)) in topics.filter(|(_, (old, new))| old != new) {
            topic(root.pointer_mut(&format!("{owner}/topics/{index}"))?, old, new);
        }
    }

    for (old, new) in before.clients.iter().zip(&after.clients).filter(|(old, new)| old != new) {
        let kinds = root.get_mut("clients")?.get_mut(&old.name)?.as_object_mut()?;
        client(kinds.values_mut().find(|kind| kind.is_object())?, old, new);
    }
    steps(root, &before.steps, &after.steps)
}

fn cluster(object: &mut Value, old: &Cluster, new: &Cluster) {
    settings(object, &old.config, &new.config);
    if old.mutants != new.mutants {
        object["mutants"] = new.mutants.iter().map(ToString::to_string).collect();
    }

    let was_combined = object["controllers"] == "combined";
    let is_combined = was_combined && new.nodes.iter().all(|node| node.broker && node.controller);
    for (role, is_broker, first_id) in
        [("brokers", true, FIRST_BROKER), ("controllers", false, FIRST_CONTROLLER)]
    {
        let has_role = |node: &&NodeDef| node.broker == is_broker;
        let old_nodes: Vec<&NodeDef> = old.nodes.iter().filter(has_role).collect();
        let new_nodes: Vec<&NodeDef> = new.nodes.iter().filter(has_role).collect();
        if old_nodes == new_nodes && was_combined == is_combined {
            continue;
        }

        let entry = |new: &&NodeDef| (new.id.to_string(), node(&object[role], &old_nodes, new, is_combined));
        let nodes: Map<String, Value> = new_nodes.iter().map(entry).collect();
        let is_plain =
            !nodes.is_empty() && nodes.values().all(|node| node.as_object().is_some_and(Map::is_empty));
        let is_counted = new_nodes.iter().zip(first_id..).all(|(node, id)| node.id == id);
        object[role] = match (is_plain, is_counted) {
            (true, true) => nodes.len().into(),
            (true, false) => new_nodes.iter().map(|node| node.id).collect(),
            (false, _) => nodes.into(),
        };
    }
}

/// `written` and `old_nodes` are the nodes of the same role before the edit.
fn node(written: &Value, old_nodes: &[&NodeDef], new: &NodeDef, is_combined: bool) -> Value {
    // A node that is added begins as a copy of the last one.
    let old = old_nodes.iter().find(|old| old.id == new.id).or(old_nodes.last());
    let mut object =
        old.and_then(|old| written.get(old.id.to_string())).cloned().unwrap_or_else(|| json!({}));
    settings(&mut object, old.map_or(&Settings::new(), |old| &old.config), &new.config);

    for (key, value) in node_keys(new) {
        put(&mut object, key, value.filter(|_| !(is_combined && key == "controller")));
    }
    object
}

/// Returns the keys of a node that a remedy may change, besides `config`. `None` is the default.
fn node_keys(node: &NodeDef) -> [(&'static str, Option<Value>); 7] {
    [
        ("controller", (node.broker && node.controller).then(|| json!(true))),
        ("voter", (node.controller && !node.voter).then(|| json!(false))),
        ("rack", node.rack.as_ref().map(|rack| json!(rack))),
        ("zone", node.zone.as_ref().map(|zone| json!(zone))),
        ("storage", node.is_ephemeral.then(|| json!("ephemeral"))),
        ("start", node.starts_later.then(|| json!("later"))),
        ("address", node.address.as_ref().map(|address| json!(address))),
    ]
}

fn topic(object: &mut Value, old: &Topic, new: &Topic) {
    settings(object, &old.config, &new.config);
    if old.assignment != new.assignment {
        object["assignment"] = json!(new.assignment);
    } else if old.replication_factor != new.replication_factor {
        let key = if object.get("replicas").is_some() { "replicas" } else { "replication_factor" };
        object[key] = new.replication_factor.into();
    }
}

fn client(object: &mut Value, old: &Client, new: &Client) {
    settings(object, &old.config, &new.config);
    if old.instances != new.instances {
        object["instances"] = new.instances.into();
    }
    if old.kind != new.kind && matches!(new.kind, ClientKind::Consumer { commit: Commit::After, .. }) {
        object["commit"] = "after".into();
    }
    if let Some(Value::Object(poison)) = object.get_mut("poison") {
        poison.retain(|message, _| new.poison.iter().any(|(kept, _)| kept == message));
    }
}

/// `owner` is the scenario, or a `repeat`.
fn steps(owner: &mut Value, old: &[Step], new: &[Step]) -> Option<()> {
    for (old, new) in old.iter().zip(new).filter(|(old, new)| old != new) {
        let object = owner.get_mut("steps")?.get_mut(old.index)?;
        match (&old.verb, &new.verb) {
            (Verb::Repeat(old), Verb::Repeat(new)) => {
                steps(object.get_mut("repeat")?, &old.steps, &new.steps)?
            }
            (Verb::Kill(_), Verb::Stop(..)) => {
                let targets = object["kill"].take();
                object["stop"] = targets;
                remove_from_step(object, "kill");
            }
            (Verb::Wipe(_), _) => remove_from_step(object, "cluster_id"),
            (Verb::Roll(old), Verb::Roll(new)) => {
                if old.kills != new.kills {
                    object["signal"] = "stop".into();
                }
                if old.until != new.until {
                    object["until"] = "isr".into();
                }
            }
            (Verb::Command(old), Verb::Command(new)) => {
                let added = new.words.get(old.words.len()..)?.join(" ");
                object["command"] = format!("{} {added}", object["command"].as_str()?.trim_end()).into();
            }
            _ => return None,
        }
    }
    Some(())
}

/// The command must then spell out the whole step, so the texts that no run needs are removed too.
fn remove_from_step(step: &mut Value, key: &str) {
    for key in [key, "note", "ask", "section", "label", "only", "not_in"] {
        put(step, key, None);
    }
}

fn settings(owner: &mut Value, old: &Settings, new: &Settings) {
    for (name, value) in new.iter().filter(|(name, value)| old.get(*name) != Some(*value)) {
        let is_literal = |it: &Value| it.is_i64() || it.is_boolean();
        let literal = serde_json::from_str::<Value>(value).ok().filter(is_literal);
        owner["config"][name] = literal.unwrap_or_else(|| json!(value));
    }
    if let Some(Value::Object(config)) = owner.get_mut("config") {
        config.retain(|name, _| new.contains_key(name.as_str()) || !old.contains_key(name.as_str()));
    }
}

/// `None` removes the key.
fn put(object: &mut Value, key: &str, value: Option<Value>) {
    match value {
        Some(value) => object[key] = value,
        None => _ = object.as_object_mut().and_then(|map| map.shift_remove(key)),
    }
}
