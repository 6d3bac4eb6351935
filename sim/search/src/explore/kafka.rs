//! Generates scenarios for Apache Kafka's nodes.
//!
//! They have only what the release supports. They are also small and have no idle period, since each node is a JVM and
//! a virtual second costs about a real one.

use broker_core::config::{NODE_KEYS, Release, TOPIC_KEYS};
use scenario::{SMALL_SEGMENTS, SMALL_SEGMENTS_SINCE};
use serde_json::Value;
use sim::runner::Addons;

use super::commands::TRANSACTION_VERSION;
use super::generator::ScenarioGenerator;
use super::size::Size;
use super::{GeneratedScenario, draw_document, first_valid, prune_invalid};

/// Leaves one broker to which a partition with three replicas can move.
const MAX_BROKERS: usize = 4;
const MAX_CONTROLLERS: usize = 3;
/// Replaces Kafka's 50, and still gives each of three brokers a coordinator.
const INTERNAL_PARTITIONS: i64 = 3;
/// The first release in which `group.protocol=consumer` works by default (KIP-848).
const CONSUMER_PROTOCOL_SINCE: (u32, u32) = (4, 0);

/// Returns the name of a seed's scenario, which is not the one that the seed has on the core.
pub fn name(seed: u64) -> String {
    format!("explore-kafka-{seed}")
}

/// Generates a seed's scenario. It depends only on the seed and the release.
pub fn generate(seed: u64, addons: &Addons) -> GeneratedScenario {
    let mut generated = first_valid(seed, |seed| try_generate(seed, addons));
    generated.scenario.name = name(seed);
    generated
}

fn try_generate(seed: u64, addons: &Addons) -> Option<GeneratedScenario> {
    let mut generator = ScenarioGenerator::new(seed);
    if generator.brokers.len() > MAX_BROKERS || generator.controllers.len() > MAX_CONTROLLERS {
        return None;
    }
    generator.size = Size::default();
    generator.idle_period = false;
    generator.allows_hostile_clients = false;
    if let Some(release) = addons.distribution() {
        generator.unavailable = unavailable(release.version(), |name| release.has_setting(name));
    }

    let (mut document, _) = draw_document(seed, &mut generator)?;
    let config = document["cluster"]["config"].as_object_mut()?;
    for name in ["offsets.topic.num.partitions", "transaction.state.log.num.partitions"] {
        config.entry(name).or_insert(INTERNAL_PARTITIONS.into());
    }
    let version = addons.distribution().and_then(|release| Release::parse_number(release.version()));
    if version.is_some_and(|version| version < CONSUMER_PROTOCOL_SINCE) {
        use_classic_groups(&mut document["clients"]);
    }

    let (document, scenario) = prune_invalid::prune_on(document, addons)?;
    Some(GeneratedScenario { document, scenario, idle_period: false })
}

/// Returns the settings and features that a release lacks. It lacks a topic's setting if nodes have no default for it.
fn unavailable(version: &str, has_setting: impl Fn(&str) -> bool) -> Vec<&'static str> {
    let of_nodes = NODE_KEYS.iter().filter(|key| !has_setting(key.name));
    let of_topics = TOPIC_KEYS.iter().filter(|key| key.server_synonym.is_some_and(|name| !has_setting(name)));
    let mut names: Vec<&str> = of_nodes.chain(of_topics).map(|key| key.name).collect();

    let release = Release::parse_number(version).map_or(Release::NEWEST, Release::nearest);
    if release.number >= SMALL_SEGMENTS_SINCE {
        names.retain(|name| *name != SMALL_SEGMENTS);
    }
    if !release.feature_levels().any(|(name, _)| name == TRANSACTION_VERSION) {
        names.push(TRANSACTION_VERSION);
    }
    names
}

fn use_classic_groups(clients: &mut Value) {
    let clients = clients.as_object_mut().into_iter().flat_map(|clients| clients.values_mut());
    let kinds = clients.filter_map(Value::as_object_mut).flat_map(|client| client.values_mut());
    for protocol in kinds.filter_map(|kind| kind.pointer_mut("/config/group.protocol")) {
        *protocol = "classic".into();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use sim::runner::environment::capabilities;
    use world::ObservedNodes;

    use super::*;

    #[test]
    fn topics_and_commands_leave_out_what_a_release_lacks() {
        let drawn = |unavailable: Vec<&'static str>| -> String {
            let documents = (1..=60).filter_map(|seed| {
                let mut generator = ScenarioGenerator::new(seed);
                generator.size = Size::default();
                generator.unavailable.clone_from(&unavailable);
                draw_document(seed, &mut generator)
            });
            documents.flat_map(|(it, _)| ["topics", "steps"].map(|key| it[key].to_string())).collect()
        };

        let on_new = drawn(unavailable("4.3.1", |name| name != SMALL_SEGMENTS));
        let on_old = drawn(unavailable("3.7.0", |name| name != SMALL_SEGMENTS && !name.ends_with(".level")));
        for name in [TRANSACTION_VERSION, SMALL_SEGMENTS, ".level"] {
            assert!(on_new.contains(name) && !on_old.contains(name), "{name}");
        }
    }

    #[test]
    fn scenarios_need_only_what_kafka_supports() {
        // Without a release nothing is pruned, so this tests the generator itself.
        let new_observer = Arc::new(|| -> Box<dyn world::ClusterObserver> { unreachable!("nothing runs") });
        let nodes = ObservedNodes { distribution: None, later_distributions: Vec::new(), new_observer };
        let addons = Addons { nodes: Some(apache::nodes::addon(nodes)), ..Addons::default() };

        let mut with_chaos = 0;
        for seed in 1..=60 {
            let scenario = generate(seed, &addons).scenario;
            assert_eq!(capabilities::check(&scenario, &apache::nodes::SUPPORT), Ok(()), "seed {seed}");
            assert!(scenario.cluster.nodes.len() <= MAX_BROKERS + MAX_CONTROLLERS, "seed {seed}");
            with_chaos += usize::from(scenario.steps.iter().any(|step| step.verb.word() == "chaos"));
        }
        assert!(with_chaos >= 20, "{with_chaos}");
    }
}
