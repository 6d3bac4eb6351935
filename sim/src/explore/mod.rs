//! Exploration: each seed generates its own scenario and runs it.
//!
//! A sweep runs one scenario with many seeds, and finds only what that scenario can expose. Unforeseen bugs
//! need other clusters, settings, clients and event orders. [`schema_values`] generates them from the
//! scenario schema, [`settings`] from Kafka's configuration tables, and [`size`] chooses the scale.
//! [`generator`] creates the nodes, topics and clients, [`commands`] has templates for each tool,
//! [`schedule`] orders the faults, and [`prune_invalid`] removes what validation rejects. The result is an
//! ordinary scenario file.
//!
//! A generated scenario expects only that the guarantees of its configuration hold, that clients make
//! progress after healing ([`liveness`]), and that the cluster settles at the end.

pub mod commands;
pub mod deeds;
pub mod dice;
pub mod ending;
pub mod excuse;
pub mod findings;
pub mod land;
pub mod patience;
pub mod settings;
pub mod settle;
pub mod shapes;
pub mod size;

use serde_json::{Map, Value, json};

use crate::scenario::Scenario;
use land::Land;

/// A scenario that was generated from a seed.
#[derive(Clone, Debug)]
pub struct Drawn {
    /// The scenario file as JSON.
    pub document: Value,
    /// The parsed scenario.
    pub scenario: Scenario,
    /// True if the liveness phase includes an idle period of many minutes.
    pub lull: bool,
}

/// Generates a seed's scenario. The result is deterministic.
pub fn draw(seed: u64) -> Drawn {
    // A retry uses another seed, far from the range that users sweep.
    let mut drawn =
        (0..).find_map(|attempt: u64| sketch(seed ^ attempt << 48)).expect("some attempt generates a valid scenario");
    drawn.scenario.name = name(seed);
    drawn
}

/// Returns the name of a seed's scenario.
pub fn name(seed: u64) -> String {
    format!("explore-{seed}")
}

/// Returns the file text for a name of the form that [`name`] returns. This runs the scenario, because its
/// final steps are generated at run time.
pub fn named(name: &str) -> Option<String> {
    let seed = name.strip_suffix(".json").unwrap_or(name).strip_prefix("explore-")?.parse().ok()?;
    findings::run(seed).ok().map(|run| run.text)
}

fn sketch(seed: u64) -> Option<Drawn> {
    let mut land = Land::of(seed);
    let mut file = Map::new();
    file.insert("title".to_owned(), json!("Drawn by explore"));
    file.insert("cluster".to_owned(), land.cluster()?);
    land.turn(seed, "topics");
    file.insert("topics".to_owned(), land.draw_topics()?);
    land.turn(seed, "clients");
    file.insert("clients".to_owned(), land.draw_clients()?);
    land.turn(seed, "steps");
    file.insert("steps".to_owned(), land.steps()?);
    file.insert("finally".to_owned(), json!({ "restore": true, "within": "10m" }));
    file.insert("limit".to_owned(), json!("24h"));
    let (document, scenario) = settle::settled(Value::Object(file))?;
    Some(Drawn { document, scenario, lull: land.lull })
}

#[cfg(test)]
mod tests {
    use wire::sorted::SortedSet;

    use super::*;
    use crate::runner::{self, RunOptions};
    use crate::scenario::{Client, ClientKind, Topic, parse};
    use crate::shrink::write;

    #[test]
    fn a_seed_draws_the_same_file_each_time_and_it_is_an_ordinary_one() {
        for seed in 1..20 {
            let drawn = draw(seed);
            assert_eq!(drawn.document, draw(seed).document);
            let text = write::text(&drawn.document);
            let sheet = parse(format!("{}.json", name(seed)).as_ref(), text.clone()).unwrap();
            assert_eq!(sheet.variant(None).unwrap(), drawn.scenario);
        }
        assert_ne!(draw(1).document, draw(2).document);
    }

    #[test]
    fn the_file_with_its_end_runs_as_the_drawing_did() {
        for seed in 1..6 {
            let run = findings::run(seed).unwrap();
            assert_eq!(named(&name(seed)).as_ref(), Some(&run.text));
            let sheet = parse(format!("{}.json", name(seed)).as_ref(), run.text).unwrap();
            let scenario = sheet.variant(None).unwrap();
            assert!(scenario.steps.len() > draw(seed).scenario.steps.len());
            let again = runner::run(&scenario, &RunOptions::of_seed(seed)).unwrap().report;
            assert_eq!((again.digest, again.verdict), (run.line.digest, run.line.verdict), "seed {seed}");
        }
    }

    #[test]
    fn who_writes_to_a_compacted_topic_has_keys() {
        let mut without = 0;
        for scenario in (1..300).map(|seed| draw(seed).scenario) {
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
        assert!(without > 0, "elsewhere they need none");
    }

    #[test]
    fn who_copies_mostly_has_something_to_copy() {
        let (mut copiers, mut fed, mut circles) = (0, 0, 0);
        for scenario in (1..300).map(|seed| draw(seed).scenario) {
            let writes = |client: &Client, name: &str| match &client.kind {
                ClientKind::Producer { topic, .. } => **topic == *name,
                _ => false,
            };
            for client in &scenario.clients {
                let ClientKind::Transactional { from, to, .. } = &client.kind else { continue };
                copiers += 1;
                fed += usize::from(scenario.clients.iter().any(|other| writes(other, from)));
                circles += usize::from(from == to);
            }
        }
        assert!(copiers > 50 && fed * 4 > copiers * 3 && circles * 10 < copiers, "{copiers} {fed} {circles}");
    }

    #[test]
    fn a_fifth_of_the_scenarios_has_the_size_of_a_production_cluster() {
        let scenarios: Vec<Scenario> = (1..=300).map(|seed| draw(seed).scenario).collect();
        let is_large = |scenario: &&Scenario| {
            let replicas = |topic: &Topic| i64::from(topic.partitions) * i64::from(topic.replication_factor);
            scenario.topics.iter().map(replicas).sum::<i64>()
                > size::LARGE * scenario.cluster.brokers().len() as i64
        };
        let large: Vec<&Scenario> = scenarios.iter().filter(is_large).collect();
        assert!(large.len() >= 60, "{}", large.len());
        assert!(large.iter().any(|scenario| scenario.topics.len() > 24 && scenario.clients.len() > 24));
    }

    #[test]
    fn many_seeds_draw_a_bit_of_everything() {
        let (mut seen, mut settings) = (SortedSet::new(), SortedSet::new());
        for seed in 1..300 {
            let scenario = draw(seed).scenario;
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
            assert!(seen.contains(word), "{word} is never drawn: {seen:?}");
        }
        assert!(settings.len() > 150, "{}: {settings:?}", settings.len());
    }
}
