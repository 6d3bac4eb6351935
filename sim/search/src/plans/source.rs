//! What a search takes from the user's file. Fixes are changes of this.

use std::collections::BTreeMap;

use scenario::{InvariantKind, Scenario, Topic};
use serde_json::{Value, json};
use sim::runner::{self, Setup};

use super::base::{list, load, remove};
use super::error::SearchError;
use super::options::SearchOptions;
use super::probes::DefaultTopic;

/// The keys of a scenario that an audit keeps. The others describe its steps.
const AUDITED_KEYS: [&str; 8] =
    ["title", "cluster", "topics", "clients", "schemas", "invariants", "differences", "defects"];
/// The time for which an audit's clients run before the first fault, so that each partition has records.
const AUDIT_WARM_UP: &str = "5s";

pub struct Source {
    /// With the values that the seed has drawn.
    pub scenario: Scenario,
    pub document: Value,
    pub default_topic: Option<DefaultTopic>,
    /// The clients and invariants of the file that an audit cannot use.
    pub left_out: Vec<String>,
    /// False if the steps are those of an audit, and so have no lines in the user's file.
    pub has_own_steps: bool,
    /// The position of each topic in `scenario`.
    indexes: BTreeMap<String, usize>,
}

impl Source {
    pub fn of(original: &Scenario, setup: &Setup, options: &SearchOptions) -> Result<Source, SearchError> {
        if !original.other_clusters.is_empty() {
            return Err(SearchError::SeveralClusters);
        }
        let mut scenario = runner::drawn(original, setup)?;
        let drawn =
            Vec::from_iter(scenario.drawn.iter().map(|(pointer, value)| format!("{pointer}={value}")));
        let document = match drawn[..] {
            [] => original.document(),
            _ => original.with_changes(&drawn).map_err(SearchError::Invalid)?.document(),
        };
        let mut document = document.expect("the scenario has been built from its file");
        remove(&mut document, "swarm");

        let mut left_out = Vec::new();
        if options.is_audit() {
            let parts = |scenario: &Scenario| {
                let clients = scenario.clients.iter().map(|it| format!("the client {}", it.name));
                Vec::from_iter(
                    clients.chain(scenario.invariants.iter().map(|it| account::invariant_title(&it.name, 0))),
                )
            };
            left_out = parts(&scenario);
            scenario = audited(&scenario, &mut document)?;
            let kept = parts(&scenario);
            left_out.retain(|part| !kept.contains(part));
        }
        Ok(Source {
            left_out,
            has_own_steps: !options.is_audit(),
            default_topic: DefaultTopic::of(&scenario, options),
            indexes: scenario.topics.iter().map(|topic| topic.name.clone()).zip(0..).collect(),
            scenario,
            document,
        })
    }

    /// A secret is known by its place, so the document is searched as a whole.
    pub fn without_secrets(&self, document: &Value) -> Value {
        serde_json::from_str(&self.scenario.secrets.hide(&document.to_string()))
            .expect("valid JSON stays valid")
    }

    /// Returns the declared topics, and then the default topic.
    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.scenario.topics.iter().chain(self.default_topic.as_ref().map(|default| &default.topic))
    }

    pub fn topic(&self, name: &str) -> Option<&Topic> {
        let default = self.default_topic.as_ref().map(|default| &default.topic).filter(|it| it.name == name);
        self.index_of(name).map(|index| &self.scenario.topics[index]).or(default)
    }

    /// Returns the position of a declared topic.
    pub fn index_of(&self, topic: &str) -> Option<usize> {
        self.indexes.get(topic).copied()
    }

    pub fn is_default_topic(&self, name: &str) -> bool {
        self.default_topic.as_ref().is_some_and(|default| default.topic.name == name)
    }
}

/// Removes from a document what an audit does not use, and returns its scenario.
fn audited(scenario: &Scenario, document: &mut Value) -> Result<Scenario, SearchError> {
    let allowed = scenario.finally.violations.allow.iter().map(|it| match &it.scope {
        Some(scope) => json!({ &it.name: scope }),
        None => json!(it.name),
    });
    document
        .as_object_mut()
        .expect("a scenario is an object")
        .retain(|key, _| AUDITED_KEYS.contains(&key.as_str()));
    document["steps"] = json!([{ "wait": AUDIT_WARM_UP }]);

    // Authentication does not affect what survives a fault, and no supervisor restarts a machine that has died.
    let cluster = &mut document["cluster"];
    ["security", "restart"].into_iter().for_each(|key| remove(cluster, key));
    for role in ["brokers", "controllers"] {
        let nodes = cluster.get_mut(role).and_then(Value::as_object_mut);
        nodes.into_iter().flat_map(|nodes| nodes.values_mut()).for_each(|node| remove(node, "restart"));
    }
    if let Some(clients) = document.get_mut("clients").and_then(Value::as_object_mut) {
        clients.retain(|_, client| run_throughout(client));
    }

    // A check may name a step, or a client that is gone.
    let mut written = document.get("invariants").cloned().unwrap_or_default();
    remove(document, "invariants");
    let invariants = list(&mut written)
        .iter()
        .zip(&scenario.invariants)
        .filter(|(_, it)| it.kind != InvariantKind::Sometimes);
    let invariants = invariants.map(|(json, _)| (&["invariants"][..], json.clone()));
    for (path, check) in
        invariants.chain(allowed.map(|entry| (&["finally", "violations", "allow"][..], entry)))
    {
        let mut checked = document.clone();
        list(path.iter().fold(&mut checked, |owner, key| &mut owner[key])).push(check);
        if load(scenario, &checked).is_ok() {
            *document = checked;
        }
    }
    load(scenario, document)
}

/// Makes a simulated client run from the start, and for as long as the run. Returns false for any other client.
fn run_throughout(client: &mut Value) -> bool {
    let kinds = ["producer", "consumer", "transactional"];
    let Some(kind) = kinds.into_iter().find(|kind| client.get(kind).is_some()) else { return false };
    let body = &mut client[kind];
    let is_idle = body["count"] == 0;
    ["start", "count", "user", "password", "poison"].into_iter().for_each(|key| remove(body, key));

    // An imported group has no settings, and would otherwise skip what is written while it joins.
    if kind == "consumer" && body.get("group").is_some() && body.get("config").is_none() {
        body["config"] = json!({ "auto.offset.reset": "earliest" });
    }
    !is_idle
}
