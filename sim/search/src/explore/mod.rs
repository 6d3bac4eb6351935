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
pub mod commands;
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
    file.insert("finally".to_owned(), json!({ "restore": true }));
    file.insert("limit".to_owned(), json!("24h"));

    let mut document = Value::Object(file);
    scenario::allow_possible_harm(&mut document);
    let (mut document, mut scenario) = prune_invalid::prune(document)?;
    if feasibility::correct(&mut document, &scenario) {
        (document, scenario) = prune_invalid::prune(document)?;
    }
    Some((document, scenario))
}
