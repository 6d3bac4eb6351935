//! Generates scenarios for Apache Kafka's nodes.
//!
//! They have only what the release supports. They are also small and have no idle period, since each node is a JVM and
//! a virtual second costs about a real one.

use broker_core::config::Release;
use serde_json::Value;
use world::ObservedNodes;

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
pub fn generate(seed: u64, nodes: &ObservedNodes) -> GeneratedScenario {
    let mut generated = first_valid(seed, |seed| try_generate(seed, nodes));
    generated.scenario.name = name(seed);
    generated
}

fn try_generate(seed: u64, nodes: &ObservedNodes) -> Option<GeneratedScenario> {
    let mut generator = ScenarioGenerator::new(seed);
    if generator.brokers.len() > MAX_BROKERS || generator.controllers.len() > MAX_CONTROLLERS {
        return None;
    }
    generator.size = Size::default();
    generator.idle_period = false;
    generator.dynamic_quorum = false;
    generator.allows_hostile_clients = false;

    let (mut document, _) = draw_document(seed, &mut generator)?;
    let config = document["cluster"]["config"].as_object_mut()?;
    for name in ["offsets.topic.num.partitions", "transaction.state.log.num.partitions"] {
        config.entry(name).or_insert(INTERNAL_PARTITIONS.into());
    }
    let version = nodes.distribution.as_ref().and_then(|release| Release::parse_number(release.version()));
    if version.is_some_and(|version| version < CONSUMER_PROTOCOL_SINCE) {
        use_classic_groups(&mut document["clients"]);
    }

    let (document, scenario) = prune_invalid::prune_on(document, Some(nodes))?;
    Some(GeneratedScenario { document, scenario, idle_period: false })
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

    use sim::runner::environment::apache::ApacheNodes;
    use sim::runner::environment::capabilities;

    use super::*;

    #[test]
    fn scenarios_need_only_what_kafka_supports() {
        // Without a release nothing is pruned, so this tests the generator itself.
        let new_observer = Arc::new(|| -> Box<dyn world::ClusterObserver> { unreachable!("nothing runs") });
        let nodes = ObservedNodes { distribution: None, later_distributions: Vec::new(), new_observer };

        let mut with_chaos = 0;
        for seed in 1..=60 {
            let scenario = generate(seed, &nodes).scenario;
            assert_eq!(capabilities::check(&scenario, &ApacheNodes), Ok(()), "seed {seed}");
            assert!(scenario.cluster.nodes.len() <= MAX_BROKERS + MAX_CONTROLLERS, "seed {seed}");
            with_chaos += usize::from(scenario.steps.iter().any(|step| step.verb.word() == "chaos"));
        }
        assert!(with_chaos >= 20, "{with_chaos}");
    }
}
