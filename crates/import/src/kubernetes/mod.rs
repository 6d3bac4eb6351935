//! Clusters on Kubernetes: Strimzi's resources, plain workloads, and the values of Bitnami's Helm chart.

mod environment;
pub mod helm;
mod identity;
mod network;
mod placement;
mod strimzi;
mod workload;

use std::rc::Rc;

pub use placement::place_spread_pods;

use super::model::{Inventory, Server, Setting};
use super::remark::Remarks;
use super::yaml::{Node, Value};
use super::{ImportError, Location};

/// Maximum number of pods in a node pool or a stateful set.
const MAX_REPLICAS: u32 = 100;
const KUBERNETES_REASON: &str = "has no counterpart in the simulated cluster";

/// Returns true for a resource of Kubernetes.
pub fn is_resource(document: &Node) -> bool {
    document.field("apiVersion").is_some() && document.field("kind").is_some()
}

/// Reads the resources of all files. They must describe one cluster.
pub fn read(documents: &[Rc<Node>], inventory: &mut Inventory) -> Result<(), ImportError> {
    // `kubectl get -o yaml` wraps its results in a list.
    let flatten = |document: &Rc<Node>| document.field("items").map_or(vec![document.clone()], Node::items);
    let resources: Vec<Rc<Node>> = documents.iter().flat_map(flatten).collect();
    match resources.iter().any(|resource| kind(resource) == "Kafka") {
        true => strimzi::read(&resources, inventory),
        false => workload::read(&resources, inventory),
    }
}

fn kind(resource: &Node) -> &str {
    resource.field("kind").and_then(|kind| kind.text()).unwrap_or_default()
}

/// Returns the items of the list at a path of keys.
fn list(node: &Rc<Node>, path: &str) -> Vec<Rc<Node>> {
    at(node, path).map_or(Vec::new(), Node::items)
}

/// Returns the value at a path of keys with its place. If it is absent, its value is empty.
fn key(node: &Rc<Node>, path: &str) -> Setting {
    let mut nearest = node;
    for part in path.split('.') {
        nearest = nearest.field(part).unwrap_or(nearest);
    }
    let value = at(node, path).and_then(|found| found.text());
    Setting::new(path, value.unwrap_or_default(), &nearest.location())
}

/// Returns the node at a path of keys, unless it is null.
fn at<'a>(node: &'a Rc<Node>, path: &str) -> Option<&'a Rc<Node>> {
    let found = path.split('.').filter(|key| !key.is_empty()).try_fold(node, |node, key| node.field(key))?;
    (!matches!(found.value, Value::Null)).then_some(found)
}

/// Returns the text at a path of keys.
fn text<'a>(node: &'a Rc<Node>, path: &str) -> Result<Option<&'a str>, ImportError> {
    at(node, path).map(|found| scalar(found, path)).transpose()
}

fn scalar<'a>(node: &'a Node, name: &str) -> Result<&'a str, ImportError> {
    match node.text() {
        Some(text) if text.contains("{{") => Err(unrendered(node.location())),
        Some(text) => Ok(text),
        None => Err(ImportError::new(
            node.location(),
            format!("{name}: found a list or a map, expected a single value"),
            "correct the value",
        )),
    }
}

/// Returns the switch at a path of keys, in the spellings of YAML 1.1, which Helm reads. A missing one is off.
fn switch(node: &Rc<Node>, path: &str) -> Result<bool, ImportError> {
    let (Some(found), Some(text)) = (at(node, path), text(node, path)?) else { return Ok(false) };
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" => Ok(true),
        "false" | "no" | "n" | "off" | "" => Ok(false),
        _ => {
            let message = format!("{path}: found \"{text}\", expected true or false");
            Err(ImportError::new(found.location(), message, "correct the value"))
        }
    }
}

/// Returns the number at a path of keys.
fn number(node: &Rc<Node>, path: &str, max: u32) -> Result<Option<u32>, ImportError> {
    let (Some(found), Some(text)) = (at(node, path), text(node, path)?) else { return Ok(None) };
    text.parse().ok().filter(|number| *number <= max).map(Some).ok_or_else(|| {
        let message = format!("{path}: found \"{text}\", expected a number from 0 to {max}");
        ImportError::new(found.location(), message, "correct the value")
    })
}

/// Returns the settings in the map at a path of keys.
fn settings(node: &Rc<Node>, path: &str) -> Result<Vec<Setting>, ImportError> {
    let mut all = Vec::new();
    for entry in at(node, path).map_or(&[][..], |map| map.entries()) {
        let items = entry.node.items();
        let values: Result<Vec<&str>, _> = items.iter().map(|item| scalar(item, &entry.key)).collect();
        all.push(Setting::new(
            &entry.key,
            &values?.join(","),
            &Location::line(&entry.node.origin.file, entry.line),
        ));
    }
    Ok(all)
}

/// Adds a remark for each key of the map at `path` that is not in `read`.
fn remark_on_other_keys(node: &Rc<Node>, path: &str, read: &[&str], remarks: &mut Remarks) {
    let map = if path.is_empty() { Some(node) } else { at(node, path) };
    for entry in
        map.map_or(&[][..], |map| map.entries()).iter().filter(|entry| !read.contains(&entry.key.as_str()))
    {
        let subject = [path, &entry.key].join(".");
        let location = Location::line(&entry.node.origin.file, entry.line);
        remarks.harmless(&location, subject.trim_start_matches('.'), KUBERNETES_REASON);
    }
}

/// Creates the server of a pod.
fn pod(name: String, id: u32, roles: &str, location: Location) -> Server {
    let settings = vec![
        Setting::new("node.id", &id.to_string(), &location),
        Setting::new("process.roles", roles, &location),
    ];
    Server { names: vec![name.clone()], service: Some(name), location, settings, ..Server::default() }
}

/// Returns the error for a Helm template.
pub fn unrendered(location: Location) -> ImportError {
    let help = "render it first: helm template NAME CHART > rendered.yaml";
    ImportError::new(location, "found {{ … }}, so this is a template that was not rendered", help)
}
