//! Reductions of a scenario other than its steps: nodes, topics, partitions, clients, messages and settings.
//!
//! Each candidate is a modified scenario file. Many are invalid (a replication factor above the number of
//! brokers, for example), which validation detects before the run.

use serde_json::{Map, Value, json};

/// Returns the candidates, largest reductions first. `keep_deadline` is for failures in which something does
/// not happen, since a shorter deadline would reproduce those trivially.
pub fn candidates(file: &Value, keep_deadline: bool) -> Vec<Value> {
    let mut all = Vec::new();
    invariants(file, &mut all);
    if keys(&file["clients"]).iter().any(|name| is_program(file, name)) {
        all.extend(candidates_with_programs(file));
        return all;
    }
    if !keep_deadline {
        shorter_deadlines(file, &mut all);
    }
    clients(file, &mut all);
    clusters(file, &mut all);
    in_each_cluster(file, &mut all, topics);
    in_each_cluster(file, &mut all, nodes);
    workloads(file, &mut all);
    in_each_cluster(file, &mut all, cluster_settings);
    settings(file, &mut all);
    all
}

/// Removes all invariants, or one. They go first, since each keeps the topic or the client that it names.
fn invariants(file: &Value, all: &mut Vec<Value>) {
    if file.get("invariants").is_some() {
        all.push(changed(file, |map| drop(map.shift_remove("invariants"))));
    }

    let Some(list) = file["invariants"].as_array().filter(|list| list.len() > 1) else { return };
    for index in 0..list.len() {
        let mut others = list.clone();
        others.remove(index);
        all.push(changed(file, |map| map["invariants"] = others.into()));
    }
}

/// Removes a cluster with its links, or the settings of a link.
fn clusters(file: &Value, all: &mut Vec<Value>) {
    let links = file["links"].as_array().map_or(&[][..], Vec::as_slice);
    for name in keys(&file["clusters"]) {
        let is_kept =
            |link: &&Value| link["between"].as_array().is_none_or(|ends| !ends.contains(&json!(name)));
        all.push(changed(file, |map| {
            map["clusters"]
                .as_object_mut()
                .expect("`clusters` has keys, so it is an object")
                .shift_remove(&name);
            if !links.is_empty() {
                map["links"] = links.iter().filter(is_kept).cloned().collect();
            }
        }));
    }
    if file.get("links").is_some() {
        all.push(changed(file, |map| drop(map.shift_remove("links"))));
    }
}

/// Applies reductions that are written for the keys `cluster` and `topics` to each of `clusters`.
fn in_each_cluster(file: &Value, all: &mut Vec<Value>, reduce: fn(&Value, &mut Vec<Value>)) {
    let Some(clusters) = file["clusters"].as_object() else { return reduce(file, all) };
    for (name, cluster) in clusters {
        let mut smaller = Vec::new();
        reduce(&json!({ "cluster": cluster, "topics": cluster["topics"] }), &mut smaller);
        for mut short_form in smaller {
            let mut cluster = short_form["cluster"].take();
            if short_form["topics"].is_array() {
                cluster["topics"] = short_form["topics"].take();
            }
            all.push(changed(file, |map| map["clusters"][name] = cluster));
        }
    }
}

/// Returns the candidates that reduce only the load. With fewer replicas, weaker settings, a shorter deadline or without
/// its Redis, a correct program would fail too.
fn candidates_with_programs(file: &Value) -> Vec<Value> {
    let mut all = Vec::new();
    clients(file, &mut all);
    let programs: Vec<String> =
        keys(&file["clients"]).into_iter().filter(|name| is_program(file, name)).collect();
    all.retain(|less| programs.iter().all(|name| is_program(less, name)));
    in_each_cluster(file, &mut all, partitions);
    workloads(file, &mut all);
    let has_keys = |file: &Value, name: &str| file["clients"][name]["producer"].get("keys").is_some();
    all.retain(|less| keys(&less["clients"]).iter().all(|name| has_keys(less, name) == has_keys(file, name)));
    all
}

fn partitions(file: &Value, all: &mut Vec<Value>) {
    for (index, topic) in file["topics"].as_array().into_iter().flatten().enumerate() {
        for less in smaller(topic["partitions"].as_u64().unwrap_or(1)) {
            all.push(changed(file, |map| map["topics"][index]["partitions"] = json!(less)));
        }
    }
}

/// Returns true if the client is an executable or a user's async function.
fn is_program(file: &Value, client: &str) -> bool {
    keys(&file["clients"][client])
        .iter()
        .any(|kind| kind == "function" || scenario::format::runs_executable(kind))
}

fn changed(file: &Value, change: impl FnOnce(&mut Map<String, Value>)) -> Value {
    let mut file = file.clone();
    if let Some(map) = file.as_object_mut() {
        change(map);
    }
    file
}

fn keys(value: &Value) -> Vec<String> {
    value.as_object().map_or_else(Vec::new, |map| map.keys().cloned().collect())
}

/// Shortens the final deadline, which dominates the duration of a short scenario and so the cost of every
/// later attempt.
fn shorter_deadlines(file: &Value, all: &mut Vec<Value>) {
    let current = file["finally"]["within"].as_str().and_then(scenario::units::duration);
    for less in ["1s", "5s", "20s"] {
        if current.is_none_or(|current| scenario::units::duration(less).unwrap_or_default() < current) {
            all.push(changed(file, |map| {
                let finally = map.entry("finally").or_insert_with(|| json!({}));
                finally["within"] = json!(less);
            }));
        }
    }
}

fn clients(file: &Value, all: &mut Vec<Value>) {
    for name in keys(&file["clients"]) {
        all.push(changed(file, |map| {
            map["clients"]
                .as_object_mut()
                .expect("`clients` has keys, so it is an object")
                .shift_remove(&name);
        }));
    }
    for key in ["sometimes", "limit"] {
        if file.get(key).is_some() {
            all.push(changed(file, |map| drop(map.shift_remove(key))));
        }
    }
    if file["finally"].get("expect").is_some() {
        all.push(changed(file, |map| {
            map["finally"]
                .as_object_mut()
                .expect("`finally` has a key, so it is an object")
                .shift_remove("expect");
        }));
    }
}

fn topics(file: &Value, all: &mut Vec<Value>) {
    let topics = file["topics"].as_array().map_or(&[][..], Vec::as_slice);
    for index in 0..topics.len() {
        all.push(changed(file, |map| {
            drop(
                map["topics"].as_array_mut().expect("`topics` has elements, so it is an array").remove(index),
            )
        }));
    }
    for (index, topic) in topics.iter().enumerate() {
        let set = |key: &str, value: Value| changed(file, |map| map["topics"][index][key] = value);
        for key in ["partitions", "replication_factor", "replicas"] {
            let current = topic[key].as_u64().unwrap_or(1);
            all.extend(smaller(current).into_iter().map(|less| set(key, json!(less))));
        }
        let rows = topic["assignment"].as_array().map_or(&[][..], Vec::as_slice);
        if rows.len() > 1 {
            all.push(set("assignment", json!(rows[..1])));
            all.push(set("assignment", json!(rows[..rows.len() - 1])));
            all.push(set("assignment", json!(rows[1..])));
        }
    }
}

/// Returns some smaller positive numbers, in ascending order.
fn smaller(current: u64) -> Vec<u64> {
    let mut less: Vec<u64> =
        [1, current / 2, current.saturating_sub(1)].into_iter().filter(|n| *n > 0 && *n < current).collect();
    less.dedup();
    less
}

fn nodes(file: &Value, all: &mut Vec<Value>) {
    for (role, first) in [("controllers", 101), ("brokers", 1)] {
        let current = &file["cluster"][role];
        match current {
            Value::Number(count) => {
                let count = count.as_u64().unwrap_or(1);
                for less in smaller(count) {
                    let removed: Vec<u64> = (first + less..first + count).collect();
                    all.push(without_nodes(file, role, json!(less), &removed));
                }
            }
            Value::Array(ids) => {
                for (index, id) in ids.iter().enumerate().rev() {
                    let mut rest = ids.clone();
                    rest.remove(index);
                    all.push(without_nodes(file, role, json!(rest), &[id.as_u64().unwrap_or(0)]));
                }
            }
            Value::Object(nodes) => {
                for id in keys(current).into_iter().rev() {
                    let mut rest = nodes.clone();
                    rest.shift_remove(&id);
                    all.push(without_nodes(file, role, json!(rest), &[id.parse().unwrap_or(0)]));
                }
            }
            _ => {}
        }
    }
}

/// Removes nodes, and lowers the assignments and replication factors that would need them.
fn without_nodes(file: &Value, role: &str, rest: Value, removed: &[u64]) -> Value {
    let mut file = file.clone();
    let left = match &rest {
        Value::Number(n) => n.as_u64().unwrap_or(1),
        Value::Array(list) => list.len() as u64,
        other => keys(other).len() as u64,
    };
    file["cluster"][role] = rest;
    if role == "brokers" {
        for topic in file.get_mut("topics").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(rows) = topic.get_mut("assignment").and_then(Value::as_array_mut) {
                for row in rows.iter_mut().filter_map(Value::as_array_mut) {
                    row.retain(|id| id.as_u64().is_none_or(|id| !removed.contains(&id)));
                }
                // All partitions must have the same number of replicas, even those that lost fewer nodes.
                let fewest = rows.iter().filter_map(|r| r.as_array().map(Vec::len)).min().unwrap_or(0);
                rows.iter_mut().filter_map(Value::as_array_mut).for_each(|row| row.truncate(fewest));
            }
            let key = if topic.get("replicas").is_some() { "replicas" } else { "replication_factor" };
            if topic[key].as_u64().is_some_and(|factor| factor > left) {
                topic[key] = json!(left);
            }
        }
    }
    file
}

fn workloads(file: &Value, all: &mut Vec<Value>) {
    for name in keys(&file["clients"]) {
        for kind in keys(&file["clients"][&name]) {
            let client = &file["clients"][&name][&kind];
            let set =
                |key: &str, value: Value| changed(file, |map| map["clients"][&name][&kind][key] = value);
            let unset = |key: &str| {
                changed(file, |map| {
                    map["clients"][&name][&kind]
                        .as_object_mut()
                        .expect("a client's definition is an object")
                        .shift_remove(key);
                })
            };
            for key in ["count", "instances", "keys", "transaction_size"] {
                if let Some(current) = client[key].as_u64() {
                    if key != "count" {
                        all.push(unset(key));
                    }
                    all.extend(smaller(current).into_iter().map(|less| set(key, json!(less))));
                }
            }
            if let Some(rate) = client["rate"].as_str().and_then(scenario::units::rate) {
                for less in [1.0, 10.0, (rate / 2.0).ceil()] {
                    if less < rate {
                        all.push(set("rate", json!(format!("{less}/s"))));
                    }
                }
            }
            for key in ["size", "processing", "rack", "abort_every", "partition", "commit", "poison"] {
                if client.get(key).is_some() {
                    all.push(unset(key));
                }
            }
        }
    }
}

fn cluster_settings(file: &Value, all: &mut Vec<Value>) {
    for key in ["network", "host", "config", "restart"] {
        if file["cluster"].get(key).is_some() {
            all.push(changed(file, |map| {
                map["cluster"]
                    .as_object_mut()
                    .expect("`cluster` has a key, so it is an object")
                    .shift_remove(key);
            }));
        }
    }
}

fn settings(file: &Value, all: &mut Vec<Value>) {
    let mut paths = Vec::new();
    configs(file, &mut String::new(), &mut paths);
    for path in paths {
        for key in keys(file.pointer(&path).unwrap_or(&Value::Null)) {
            let mut less = file.clone();
            let config = less
                .pointer_mut(&path)
                .and_then(Value::as_object_mut)
                .expect("the pointer was collected from this document");
            config.shift_remove(&key);
            if config.is_empty() {
                let parent = path
                    .strip_suffix("/config")
                    .and_then(|p| less.pointer_mut(p))
                    .and_then(Value::as_object_mut);
                parent.expect("the parent of a `config` key is an object").shift_remove("config");
            }
            all.push(less);
        }
    }
}

/// Collects the JSON pointers of all objects named `config`.
fn configs(value: &Value, path: &mut String, paths: &mut Vec<String>) {
    let inner: Vec<(String, &Value)> = match value {
        Value::Object(map) => {
            map.iter().map(|(key, v)| (key.replace('~', "~0").replace('/', "~1"), v)).collect()
        }
        Value::Array(list) => list.iter().enumerate().map(|(index, v)| (index.to_string(), v)).collect(),
        _ => return,
    };
    for (key, value) in inner {
        let length = path.len();
        path.push('/');
        path.push_str(&key);
        if key == "config" && value.is_object() {
            paths.push(path.clone());
        } else if key != "steps" {
            configs(value, path, paths);
        }
        path.truncate(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_a_broker_removes_its_replicas() {
        let file = json!({
            "cluster": { "brokers": 3, "controllers": [101, 102] },
            "topics": [{ "name": "t", "assignment": [[1, 2, 3], [2, 3, 1]] }, { "name": "u", "replication_factor": 3 }],
        });
        let mut all = Vec::new();
        nodes(&file, &mut all);
        assert_eq!(all[0]["cluster"]["controllers"], json!([101]));
        let one = all.iter().find(|s| s["cluster"]["brokers"] == 1).unwrap();
        assert_eq!(one["topics"][0]["assignment"], json!([[1], [1]]));
        assert_eq!(one["topics"][1]["replication_factor"], 1);
        let two = all.iter().find(|s| s["cluster"]["brokers"] == 2).unwrap();
        assert_eq!(two["topics"][0]["assignment"], json!([[1, 2], [2, 1]]));
    }

    #[test]
    fn every_candidate_is_smaller() {
        let file = json!({
            "cluster": { "brokers": { "1": {}, "2": { "config": { "a": 1 } } }, "network": {}, "mutants": ["x"] },
            "topics": [{ "name": "t", "partitions": 4, "config": { "a": 1, "b": 2 } }],
            "clients": { "shop": { "producer": { "rate": "100/s", "keys": 5, "count": 100, "config": { "acks": "all" } } } },
            "finally": { "expect": [], "within": "60s" }, "limit": "1h",
        });
        let all = candidates(&file, false);
        let within = |all: &[Value]| all.iter().filter(|s| s["finally"]["within"] != "60s").count();
        assert_eq!((within(&all), within(&candidates(&file, true))), (3, 0));
        assert!(all.len() > 20, "{}", all.len());
        for one in &all {
            assert_ne!(one, &file);
            assert!(one.to_string().len() <= file.to_string().len(), "{one}");
            assert_eq!(one["cluster"]["mutants"], json!(["x"]), "shrinking keeps the mutants");
        }
    }
}
