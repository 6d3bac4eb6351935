//! Exploration: each seed generates its own scenario and runs it.
//!
//! A sweep runs one scenario with many seeds, and finds only what that scenario can expose. Unforeseen bugs
//! need other clusters, settings, clients and event orders. [`schema_values`] generates them from the
//! scenario schema, [`settings`] from Kafka's configuration tables, and [`size`] chooses the scale.
//! [`generator`] creates the nodes, topics and clients, [`commands`] has templates for each tool,
//! [`schedule`] orders the faults, and [`prune_invalid`] removes what validation rejects. The result is an
//! ordinary scenario file. For a share of the seeds, [`mirrored`] generates two clusters with a mirror instead.
//!
//! A generated scenario expects only that the guarantees of its configuration hold, that clients make
//! progress after healing ([`liveness`]), and that the cluster settles at the end.

pub(crate) mod acls;
pub(crate) mod bounds;
pub mod commands;
pub mod excuse;
pub(crate) mod feasibility;
pub mod findings;
pub mod generator;
pub mod kafka;
pub mod liveness;
pub mod mirrored;
pub mod prune_invalid;
pub mod rng;
pub mod schedule;
pub mod schema_values;
pub mod settings;
pub mod size;

use scenario::Scenario;
use serde_json::{Map, Value, json};

use generator::ScenarioGenerator;

/// A scenario that was generated from a seed.
#[derive(Clone, Debug)]
pub struct GeneratedScenario {
    /// The scenario file as JSON.
    pub document: Value,
    /// The parsed scenario.
    pub scenario: Scenario,
    /// True if the liveness phase includes an idle period of many minutes.
    pub idle_period: bool,
}

/// Generates a seed's scenario. The result is deterministic.
pub fn generate(seed: u64) -> GeneratedScenario {
    let mut generated = generate_mirrored(seed).unwrap_or_else(|| first_valid(seed, try_generate));
    generated.scenario.name = name(seed);
    generated
}

fn first_valid(seed: u64, try_generate: impl Fn(u64) -> Option<GeneratedScenario>) -> GeneratedScenario {
    // A retry uses another seed, far from the range that users sweep.
    (0..)
        .find_map(|attempt: u64| try_generate(seed ^ attempt << 48))
        .expect("some attempt generates a valid scenario")
}

/// Returns the name of a seed's scenario.
pub fn name(seed: u64) -> String {
    format!("explore-{seed}")
}

/// Returns the file text for a name of the form that [`name`] returns. This runs the scenario, because its
/// final steps are generated at run time.
pub fn text_by_name(name: &str) -> Option<String> {
    let seed = name.strip_suffix(".json").unwrap_or(name).strip_prefix("explore-")?.parse().ok()?;
    findings::run(seed).ok().map(|run| run.text)
}

fn generate_mirrored(seed: u64) -> Option<GeneratedScenario> {
    let document = mirrored::generate(seed)?;
    let file = scenario::parse("drawn.json".as_ref(), crate::shrink::write::text(&document));
    let scenario =
        file.and_then(|file| file.variant(None)).expect("a scenario with a mirror is generated valid");
    Some(GeneratedScenario { document, scenario, idle_period: false })
}

fn try_generate(seed: u64) -> Option<GeneratedScenario> {
    let mut generator = ScenarioGenerator::new(seed);
    let (mut document, mut scenario) = draw_document(seed, &mut generator)?;
    if acls::secure(seed, &mut generator, &mut document) {
        (document, scenario) = prune_invalid::prune(document)?;
    }
    Some(GeneratedScenario { document, scenario, idle_period: generator.idle_period })
}

/// Draws a valid scenario with one cluster and without users.
fn draw_document(seed: u64, generator: &mut ScenarioGenerator) -> Option<(Value, Scenario)> {
    let mut file = Map::new();
    file.insert("title".to_owned(), json!("Drawn by explore"));
    file.insert("cluster".to_owned(), generator.cluster()?);
    generator.switch_stream(seed, "topics");
    file.insert("topics".to_owned(), generator.draw_topics()?);
    generator.switch_stream(seed, "clients");
    file.insert("clients".to_owned(), generator.draw_clients()?);
    generator.switch_stream(seed, "steps");
    file.insert("steps".to_owned(), generator.steps()?);
    file.insert("finally".to_owned(), json!({ "restore": true, "within": "10m" }));
    file.insert("limit".to_owned(), json!("24h"));
    let (mut document, mut scenario) = prune_invalid::prune(Value::Object(file))?;
    if feasibility::correct(&mut document, &scenario) {
        (document, scenario) = prune_invalid::prune(document)?;
    }
    Some((document, scenario))
}

#[cfg(test)]
mod tests {
    use scenario::{Client, ClientKind, Topic, parse};
    use sim::runner::{self, RunOptions};
    use wire::sorted::SortedSet;

    use super::*;
    use crate::shrink::write;

    #[test]
    fn generation_is_deterministic_and_yields_a_valid_file() {
        for seed in 1..20 {
            let generated = generate(seed);
            assert_eq!(generated.document, generate(seed).document);
            let text = write::text(&generated.document);
            let file = parse(format!("{}.json", name(seed)).as_ref(), text.clone()).unwrap();
            assert_eq!(file.variant(None).unwrap(), generated.scenario);
        }
        assert_ne!(generate(1).document, generate(2).document);
    }

    #[test]
    fn saved_file_reproduces_the_explored_run() {
        for seed in 1..6 {
            let run = findings::run(seed).unwrap();
            assert_eq!(text_by_name(&name(seed)).as_ref(), Some(&run.text));
            let file = parse(format!("{}.json", name(seed)).as_ref(), run.text).unwrap();
            let scenario = file.variant(None).unwrap();
            assert!(
                scenario.has_named_clusters() || scenario.steps.len() > generate(seed).scenario.steps.len()
            );
            let again = runner::run(&scenario, &RunOptions::of_seed(seed)).unwrap().report;
            assert_eq!(
                (again.digest, again.verdict),
                (run.summary.digest, run.summary.verdict),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn scenarios_with_a_mirror_cover_its_modes() {
        let drawn = (1..200).map(generate).filter(|generated| generated.scenario.has_named_clusters());
        let texts: Vec<String> = drawn.map(|generated| generated.document.to_string()).collect();
        for word in ["exactly.once", "IdentityReplicationPolicy", "\"security\"", "power_off", "\"start\""] {
            let count = texts.iter().filter(|text| text.contains(word)).count();
            assert!((1..texts.len()).contains(&count), "{word} is in {count} of {} scenarios", texts.len());
        }
    }

    #[test]
    fn producers_of_compacted_topics_use_keys() {
        let mut without = 0;
        for scenario in (1..300).map(|seed| generate(seed).scenario) {
            let compacted = |name: &str| {
                let mut topics = scenario.topics.iter().filter(|topic| topic.name == *name);
                topics.any(|t| t.config.get("cleanup.policy").is_some_and(|p| p.contains("compact")))
            };
            for client in &scenario.clients {
                let ClientKind::Producer { topic, keys: 0, .. } = &client.kind else { continue };
                assert!(!compacted(topic), "{}: {}", scenario.name, client.name);
                without += 1;
            }
        }
        assert!(without > 0, "producers of other topics may have no keys");
    }

    #[test]
    fn most_transactional_clients_have_input() {
        let (mut copiers, mut fed, mut cycles) = (0, 0, 0);
        for scenario in (1..300).map(|seed| generate(seed).scenario) {
            let writes = |client: &Client, name: &str| match &client.kind {
                ClientKind::Producer { topic, .. } => **topic == *name,
                _ => false,
            };
            for client in &scenario.clients {
                let ClientKind::Transactional { from, to, .. } = &client.kind else { continue };
                copiers += 1;
                fed += usize::from(scenario.clients.iter().any(|other| writes(other, from)));
                cycles += usize::from(from == to);
            }
        }
        assert!(copiers > 50 && fed * 4 > copiers * 3 && cycles * 10 < copiers, "{copiers} {fed} {cycles}");
    }

    #[test]
    fn a_fifth_of_the_scenarios_has_the_size_of_a_production_cluster() {
        let scenarios: Vec<Scenario> = (1..=300).map(|seed| generate(seed).scenario).collect();
        let is_large = |scenario: &&Scenario| {
            let replicas = |topic: &Topic| i64::from(topic.partitions) * i64::from(topic.replication_factor);
            scenario.topics.iter().map(replicas).sum::<i64>()
                > size::LARGE * scenario.cluster.brokers().len() as i64
        };
        let large: Vec<&Scenario> = scenarios.iter().filter(is_large).collect();
        let single = scenarios.iter().filter(|scenario| !scenario.has_named_clusters()).count();
        assert!(large.len() * 5 >= single, "{}", large.len());
        assert!(large.iter().any(|scenario| scenario.topics.len() > 24 && scenario.clients.len() > 24));
    }

    #[test]
    fn seeds_cover_the_scenario_format() {
        let (mut seen, mut settings) = (SortedSet::new(), SortedSet::new());
        for seed in 1..300 {
            let scenario = generate(seed).scenario;
            seen.insert(match scenario.cluster.brokers().len() {
                1 => "one broker",
                2..=5 => "a few brokers",
                _ => "many brokers",
            });
            seen.extend(scenario.steps.iter().map(|step| step.verb.word()));
            seen.extend(scenario.clients.iter().map(|client| match client.kind {
                ClientKind::Producer { .. } => "producer",
                ClientKind::Consumer { .. } => "consumer",
                ClientKind::Transactional { .. } => "transactional",
                ClientKind::Admin { .. } => "admin",
                ClientKind::Hostile { .. } => "hostile",
                ClientKind::Program(_) => "program",
                ClientKind::Mirror(_) => "mirror",
            }));
            settings.extend(scenario.cluster.config.into_keys());
            settings.extend(scenario.topics.into_iter().flat_map(|topic| topic.config.into_keys()));
            settings.extend(scenario.clients.into_iter().flat_map(|client| client.config.into_keys()));
        }
        for word in [
            "one broker",
            "a few brokers",
            "many brokers",
            "producer",
            "consumer",
            "transactional",
            "admin",
            "hostile",
            "mirror",
            "chaos",
            "command",
            "repeat",
            "kill",
            "stop",
            "pause",
            "power_off",
            "wipe",
            "cut",
            "reset",
            "link",
            "names",
            "clock",
        ] {
            assert!(seen.contains(word), "{word} is never generated: {seen:?}");
        }
        assert!(!seen.contains("program"), "a generated scenario runs no program");
        assert!(settings.len() > 150, "{}: {settings:?}", settings.len());
    }
}
