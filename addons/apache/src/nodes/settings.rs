//! Checks the settings of nodes against the releases of Apache Kafka that will run.
//!
//! Kafka ignores a setting that it does not know, so a run with one would test something else. Such a setting is refused,
//! with two exceptions, of which the report warns: the settings of plugins, and a cluster's `internal.segment.bytes`.

use std::borrow::Cow;
use std::collections::BTreeSet;

use broker_core::config::{
    NODE_KEYS, PATH_SETTINGS, Release, node_key, removed_setting_hint, topic_key, unsupported_reason,
    without_listener_prefix,
};
use scenario::diagnostic::Diagnostic;
use scenario::nearest::nearest;
use scenario::{
    BOOTSTRAP_SERVERS, SMALL_SEGMENTS, SMALL_SEGMENTS_SINCE, Scenario, SettingChanges, Step, Topic, Verb,
};
use sim::runner::environment::capabilities::span_of_key;
use world::ObservedNodes;

/// The endings of the settings that name Java classes.
const CLASS_SUFFIXES: [&str; 5] = [".class", ".class.name", ".reporters", ".providers", ".assignors"];

/// The first release whose voters can change (KIP-853). Kafka 3.8 already has [`BOOTSTRAP_SERVERS`].
const DYNAMIC_QUORUM_SINCE: (u32, u32) = (3, 9);

/// Returns the first setting that the nodes cannot have, as a diagnostic that points into `text`.
pub(super) fn check(scenario: &Scenario, nodes: &ObservedNodes, text: &str) -> Result<(), Diagnostic> {
    let refusal = |name: &str, problem: String| Diagnostic::new(span_of_key(text, 0, name), problem);
    let versions = Vec::from_iter(nodes.distributions().map(|release| release.version())).join(" or ");

    let is_too_old =
        |version: &&str| Release::parse_number(version).is_some_and(|it| it < DYNAMIC_QUORUM_SINCE);
    if scenario.clusters().any(|cluster| cluster.config.contains_key(BOOTSTRAP_SERVERS))
        && let Some(version) = nodes.distributions().map(|release| release.version()).find(is_too_old)
    {
        let problem = format!("Apache Kafka {version} has no dynamic quorum");
        return Err(
            refusal(BOOTSTRAP_SERVERS, problem).help("remove this setting, or use Apache Kafka 3.9 or later")
        );
    }

    if let Some(name) = unknown_names(scenario, nodes).into_iter().find(|name| !is_for_plugin(scenario, name))
    {
        let problem = format!("Apache Kafka {versions} has no setting \"{name}\"");
        return Err(refusal(name, problem).help(help_for_unknown(nodes, name)));
    }

    // The declared topics are created on the first release.
    if let Some(version) = nodes.distribution.as_ref().map(|release| release.version())
        && Release::parse_number(version).is_some_and(|it| it <= Release::NEWEST.number)
        && let Some(name) = later_topic_setting(scenario)
    {
        let problem = format!("Apache Kafka {version} has no topic setting \"{name}\"");
        let help = format!("remove it, or begin with a release after {}", Release::NEWEST);
        return Err(refusal(name, problem).help(help));
    }

    if has_small_segments(scenario) && segment_settings(nodes).len() > 1 {
        let problem = "no setting gives small segments both before and from Apache Kafka 4.1".to_owned();
        return Err(refusal(SMALL_SEGMENTS, problem).help("remove it, and roll segments with log.roll.ms"));
    }

    for (name, value) in settings(scenario).filter(|(name, _)| PATH_SETTINGS.contains(&name.as_str())) {
        if let Some(dir) = value.split(',').find(|dir| !is_plain_dir(dir)) {
            let problem = format!("Apache Kafka's nodes cannot have the directory \"{dir}\"");
            return Err(refusal(name, problem).help("give a path without . and .., such as /data"));
        }
    }
    Ok(())
}

/// Returns the declared topics of the selected cluster, as its nodes need them.
pub(super) fn topics<'a>(scenario: &'a Scenario, nodes: &ObservedNodes) -> Cow<'a, [Topic]> {
    let Some(name) = segment_settings(nodes).pop_first() else { return Cow::Borrowed(&scenario.topics) };

    let mut topics = scenario.topics.clone();
    for topic in &mut topics {
        let own = topic.config.remove(SMALL_SEGMENTS);
        if let Some(size) = own.or_else(|| scenario.cluster.config.get(SMALL_SEGMENTS).cloned()) {
            topic.config.insert(name.to_owned(), size);
        }
    }
    Cow::Owned(topics)
}

/// Returns a warning for each setting that may do less than the scenario says.
pub(super) fn warnings(scenario: &Scenario, nodes: &ObservedNodes) -> Vec<String> {
    let mut warnings = Vec::new();
    if nodes.distribution.is_none() {
        return warnings;
    }

    let unknown = Vec::from_iter(unknown_names(scenario, nodes)).join(", ");
    if !unknown.is_empty() {
        warnings
            .push(format!("Apache Kafka passes these settings to plugins without checking them: {unknown}"));
    }
    if scenario.clusters().any(|cluster| cluster.config.contains_key(SMALL_SEGMENTS)) {
        warnings.push(format!("on Apache Kafka, {SMALL_SEGMENTS} applies only to the declared topics"));
    }
    if settings(scenario)
        .any(|(name, value)| name == "remote.log.storage.system.enable" && value.eq_ignore_ascii_case("true"))
    {
        warnings.push(
            "messages in tiered storage are checked only by reading them, and no disk fault reaches them"
                .to_owned(),
        );
    }
    warnings
}

/// Returns the settings that any node has at any time, except those that [`topics`] takes over.
fn settings(scenario: &Scenario) -> impl Iterator<Item = (&String, &String)> {
    let of_clusters = scenario.clusters().flat_map(|cluster| &cluster.config);
    let of_nodes = scenario.all_nodes().flat_map(|node| &node.config);
    let of_steps = changes(&scenario.steps).into_iter().flat_map(|changes| &changes.set);
    of_clusters.filter(|(name, _)| *name != SMALL_SEGMENTS).chain(of_nodes).chain(of_steps)
}

fn changes(steps: &[Step]) -> Vec<&SettingChanges> {
    let mut all = Vec::new();
    for step in steps {
        all.extend(step.setting_changes.as_deref());
        if let Verb::Repeat(repeat) = &step.verb {
            all.extend(changes(&repeat.steps));
        }
    }
    all
}

fn is_known(nodes: &ObservedNodes, name: &str) -> bool {
    nodes.distributions().any(|release| release.has_setting(name))
}

fn unknown_names<'a>(scenario: &'a Scenario, nodes: &ObservedNodes) -> BTreeSet<&'a str> {
    let unset = changes(&scenario.steps).into_iter().flat_map(|changes| &changes.unset);
    let names = settings(scenario).map(|(name, _)| name).chain(unset);
    names.map(String::as_str).filter(|name| !is_known(nodes, name)).collect()
}

/// Returns whether some setting loads a plugin, and `name` is not a setting of another release.
fn is_for_plugin(scenario: &Scenario, name: &str) -> bool {
    let loads_plugin = |(name, value): (&String, &String)| {
        let name = without_listener_prefix(name);
        // The classes that the core imitates, such as the standard authorizer, have no settings of their own.
        let is_foreign = name.starts_with("remote.") || unsupported_reason(false, name, value).is_some();
        is_foreign && CLASS_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
    };
    node_key(name).is_none() && removed_setting_hint(name).is_none() && settings(scenario).any(loads_plugin)
}

fn help_for_unknown(nodes: &ObservedNodes, name: &str) -> String {
    let known = NODE_KEYS.iter().map(|key| key.name).filter(|name| is_known(nodes, name));
    if name == SMALL_SEGMENTS {
        "set it in the \"config\" of the cluster or of a topic".to_owned()
    } else if let Some(hint) = removed_setting_hint(name) {
        hint.to_owned()
    } else if node_key(name).is_some() {
        "remove it, or use the name that it has in this version".to_owned()
    } else if let Some(near) = nearest(name, known) {
        format!("did you mean \"{near}\"?")
    } else {
        "remove it, or also set the class of the plugin that reads it".to_owned()
    }
}

fn all_topics(scenario: &Scenario) -> impl Iterator<Item = &Topic> {
    scenario.topics.iter().chain(scenario.other_clusters.iter().flat_map(|(_, topics)| topics))
}

/// Returns a setting of a declared topic that only releases after the core's have. Parsing has refused unknown names.
fn later_topic_setting(scenario: &Scenario) -> Option<&str> {
    let mut names = all_topics(scenario).flat_map(|topic| &topic.config).map(|(name, _)| name.as_str());
    names.find(|name| topic_key(name).is_none() && removed_setting_hint(name).is_none())
}

fn has_small_segments(scenario: &Scenario) -> bool {
    let topics = all_topics(scenario);
    let mut configs =
        scenario.clusters().map(|cluster| &cluster.config).chain(topics.map(|topic| &topic.config));
    configs.any(|config| config.contains_key(SMALL_SEGMENTS))
}

/// Returns the settings of topics with which the scenario's releases get small segments.
fn segment_settings(nodes: &ObservedNodes) -> BTreeSet<&'static str> {
    let versions = nodes.distributions().filter_map(|release| Release::parse_number(release.version()));
    versions
        .map(|version| if version < SMALL_SEGMENTS_SINCE { "segment.bytes" } else { SMALL_SEGMENTS })
        .collect()
}

/// Returns whether a path has one spelling, stays on the node's disk, and hides nothing that a JVM needs.
fn is_plain_dir(path: &str) -> bool {
    let names: Vec<&str> = path.trim().trim_matches('/').split('/').collect();
    let is_system = matches!(names[..], ["etc" | "lib" | "lib64" | "usr"] | ["dev" | "proc" | "sys", ..]);
    !is_system
        && !names[0].starts_with("highwater-")
        && names.iter().all(|name| !["", ".", ".."].contains(name))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use broker_core::config::NodeConfig;
    use broker_core::node::NewCluster;
    use serde_json::{Value, json};
    use sim::runner::Addons;
    use world::program::node::{Distribution, LogLine, LoggedError};
    use world::{ClusterObserver, ProgramSpec};

    use super::*;

    /// A release that can only name its settings.
    struct Version(&'static str);

    impl Distribution for Version {
        fn version(&self) -> &str {
            self.0
        }

        fn fingerprint(&self) -> &str {
            self.0
        }

        fn added_jars(&self) -> &[String] {
            &[]
        }

        fn has_setting(&self, name: &str) -> bool {
            let is_old = self.0.starts_with('3') && name == "offsets.commit.required.acks";
            is_old || name != SMALL_SEGMENTS && node_key(name).is_some()
        }

        fn format(&self, _: &NodeConfig, _: &NewCluster, _: [u8; 32]) -> Vec<(String, bytes::Bytes)> {
            unreachable!()
        }

        fn program(&self, _: &NodeConfig) -> ProgramSpec {
            unreachable!()
        }

        fn log_level(&self) -> Option<&str> {
            None
        }

        fn errors(&self, _: &[LogLine]) -> Vec<LoggedError> {
            Vec::new()
        }

        fn last_error(&self, _: &[LogLine]) -> String {
            unreachable!()
        }
    }

    fn load(versions: &[&'static str], config: &Value) -> Result<(Scenario, ObservedNodes), String> {
        let mut releases = versions.iter().map(|version| Arc::new(Version(version)) as Arc<dyn Distribution>);
        let nodes = ObservedNodes {
            distribution: releases.next(),
            later_distributions: releases.collect(),
            new_observer: Arc::new(|| -> Box<dyn ClusterObserver> { unreachable!() }),
        };
        let document = json!({ "cluster": { "brokers": 1, "config": config }, "topics": [{ "name": "a" }], "steps": [] });

        let addons = Addons { nodes: Some(crate::nodes::addon(nodes.clone())), ..Addons::default() };
        let file = addons.parse_generated("a.json".as_ref(), document.to_string());
        let scenario =
            file.and_then(|file| addons.checked_scenario(&file)).map_err(|error| error.to_string())?;
        Ok((scenario, nodes))
    }

    #[test]
    fn settings_are_judged_by_the_release() {
        let standard = broker_core::config::STANDARD_AUTHORIZER;
        for (version, config, expected) in [
            ("4.3.1", json!({ "max.connections": 9 }), "accepted []"),
            ("4.3.1", json!({ "max.conections": 9 }), "did you mean \"max.connections\""),
            ("3.9.1", json!({ "offsets.commit.required.acks": 1 }), "accepted []"),
            ("4.3.1", json!({ "offsets.commit.required.acks": 1 }), "4.3.1 has no setting"),
            (
                "4.3.1",
                json!({ "authorizer.class.name": "a.B", "opa.url": "x" }),
                "without checking them: opa.url",
            ),
            ("4.3.1", json!({ "authorizer.class.name": "a.B", "zookeeper.connect": "x" }), "has no setting"),
            ("4.3.1", json!({ "authorizer.class.name": standard, "opa.url": "x" }), "has no setting"),
            ("3.9.1", json!({ BOOTSTRAP_SERVERS: "controller-101:9093" }), "accepted []"),
            ("3.8.1", json!({ BOOTSTRAP_SERVERS: "controller-101:9093" }), "3.8.1 has no dynamic quorum"),
            ("4.3.1", json!({ "security.inter.broker.protocol": "SSL" }), "TLS exists only"),
        ] {
            let result = load(&[version], &config)
                .map(|(scenario, nodes)| format!("accepted {:?}", warnings(&scenario, &nodes)));
            let (Ok(text) | Err(text)) = result;
            assert!(text.contains(expected), "{config} on {version}: {text}");
        }
    }

    #[test]
    fn small_segments_go_to_the_topics() {
        let config = json!({ SMALL_SEGMENTS: 8192 });
        for (version, name) in [("4.3.1", SMALL_SEGMENTS), ("3.9.1", "segment.bytes")] {
            let (scenario, nodes) = load(&[version], &config).unwrap();
            assert_eq!(topics(&scenario, &nodes)[0].config, [(name.to_owned(), "8192".to_owned())].into());
        }
        assert!(load(&["3.9.1", "4.3.1"], &config).unwrap_err().contains("both before and from"));
    }
}
